/* A reading is the state that all reads of one request share: their view of the store, the text of their
 * results, and the limits on both. It also digests what a read returns, for the read's etag. */
#ifndef CORACLE_READS_READING_H
#define CORACLE_READS_READING_H

#include <sodium.h>

#include "api/exchange.h"
#include "query/advice.h"

enum { READING_BYTES_MAX = 16 * 1024 * 1024, READING_LOOKUPS_MAX = 100000, READING_ETAG_DIGITS = 32 };

struct reading {
  struct store_view *view; /* owned */
  struct bytes text;       /* the response's body; owned */
  size_t sent_bytes;       /* how much of `text` has been sent in chunks */
  size_t lookups;          /* number of ids that expansions have looked up */
  unsigned disabled_plans; /* see scan_goal.disabled */
  struct advisor *advisor; /* of index_advice_make(); owned, or NULL */
  struct advice advice;    /* its result */
  struct overlay *overlay; /* of the current read (overlay.h), or NULL; not owned */
  bool names_dependencies; /* the results get that field (dependencies.h) */
  bool is_for_checks;      /* the run of a read (related.h) outlasts its result, to judge later writes */
  bool has_failed;         /* `error` says why; only reading_close() may follow */
  struct error error;
  bool has_digest; /* `digest` is under way */
  crypto_hash_sha256_state digest;
  struct bytes versions;              /* of joined documents, on their way into the digest; owned */
  char etag[READING_ETAG_DIGITS + 1]; /* the last digest that was ended, without quotes */
  /* Optionally learns of each document that an expansion looks up, also of a missing one. */
  void (*on_lookup)(struct reading *, struct slice collection, struct slice id);
};

/* Takes a view of the store. The struct must be all zero, except for `on_lookup` and `is_for_checks`. */
void reading_open(struct reading *, const struct exchange *);
/* Frees the view early, when all results are written. The replica is as for job_free_store_view(). */
void reading_free_view(struct reading *, struct replica *);
void reading_close(struct reading *, struct replica *);

/* Returns the collection's schema in the view, or NULL. */
const struct store_record *reading_schema(const struct reading *, const struct exchange *,
                                          struct slice collection);

/* Ends the reading with the problem invalid_parameter. Returns false. */
__attribute__((format(printf, 2, 3))) bool reading_fail(struct reading *, const char *detail, ...);
/* Returns true if the text is within its limit, and otherwise ends the reading. */
bool reading_require_space(struct reading *);
size_t reading_memory_bytes(const struct reading *);
/* Returns what the text may need next: it doubles when it is full, and is copied into the response. */
size_t reading_growth_bytes(const struct reading *);

/* Ends a response whose headers are written, with the text as its body. A long text is sent in chunks: this
 * sets x->call->streams, and must be called again while it returns API_WORKING. */
enum api_action reading_send(struct reading *, struct exchange *, size_t *budget);

/* ---- The etag ----
 *
 * The digest has no key and a fixed byte order, so every node computes the same. Between two etags, the
 * functions that add to it do nothing. */

void reading_begin_etag(struct reading *);
void reading_digest_number(struct reading *, uint64_t);
void reading_digest_text(struct reading *, struct slice, size_t *budget);
/* Adds a document's id and revision, which together identify its content. NULL is a missing document. */
void reading_digest_document(struct reading *, const struct store_record *, size_t *budget);
/* Appends the field "etag" to the text. It is null for a read with an overlay. */
void reading_end_etag(struct reading *);

#endif
