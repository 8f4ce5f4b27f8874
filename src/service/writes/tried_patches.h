/* Keeps what the trial of a bulk update has made of its matches, so that their writes need not patch and
 * check them again. A patch always gives the same result for one version of a document under one schema.
 *
 * Only the changed bytes are kept, and only if they are few. A match without a result is simply patched
 * again. */
#ifndef CORACLE_WRITES_TRIED_PATCHES_H
#define CORACLE_WRITES_TRIED_PATCHES_H

#include "api/exchange.h"
#include "base/array.h"

/* The result is the version's text, with other bytes between its head and its tail. */
struct tried_patch {
  uint64_t number, revision; /* of the match */
  uint64_t stamp;            /* of the schemas during the trial (tables/conformance.h) */
  bool is_final;             /* the schema would leave the result as it is, at any time */
  size_t head_bytes, tail_bytes;
  size_t offset, id_bytes, changed_bytes; /* in `texts`, which has the id and then the changed bytes */
};

/* An all-zero struct is empty. */
struct tried_patches {
  ARRAY_OF(struct tried_patch) all; /* by their numbers */
  struct bytes texts;               /* owned */
};

/* Takes a result that has passed its schema. The caller sets `number`, `stamp` and `is_final`. */
void tried_patches_add(struct tried_patches *, const struct exchange *, struct tried_patch,
                       const struct store_record *match, struct slice result);
/* Returns NULL unless this version was tried with that number, and under the current schemas. Otherwise it
 * also replaces *result. */
const struct tried_patch *tried_patches_find(const struct tried_patches *, const struct exchange *,
                                             uint64_t number, const struct store_record *,
                                             struct bytes *result);
size_t tried_patches_memory_bytes(const struct tried_patches *);
void tried_patches_close(struct tried_patches *);

#endif
