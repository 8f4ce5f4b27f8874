/* Digests of the values on a tape, in slices. Equal values have equal digests, whatever the spelling of their
 * numbers and strings or the order of their fields. A digest has 128 bits and a secret key, so we take values
 * with equal digests to be equal, as unique indexes do. */
#ifndef CORACLE_SCHEMA_DIGEST_H
#define CORACLE_SCHEMA_DIGEST_H

#include "schema/tape.h"

struct digest {
  uint64_t words[2];
};

static inline bool digest_equal(struct digest a, struct digest b) {
  return a.words[0] == b.words[0] && a.words[1] == b.words[1];
}

struct digester {
  uint8_t seed[JSON_SEED_BYTES];
  const struct tape *tape; /* NULL: no value is under way */
  struct digest result;
  uint32_t token, offset; /* The work continues at this token, and at this byte of a string. */
  uint32_t depth;
  struct digest_level {
    struct digest items, name;
    uint32_t container;
    bool has_name;
  } levels[JSON_DEPTH_MAX];
};

enum digest_progress {
  DIGEST_MORE,
  DIGEST_DONE,       /* See digester.result. */
  DIGEST_BAD_NUMBER, /* The number at digester.token is not within the limits. */
};

/* Does a short piece of work on the value, and adds its units to *work. The first call begins the value. */
enum digest_progress digester_step(struct digester *, const struct tape *, uint32_t value, uint64_t *work);

/* The digests of an array's elements so far. All zero before the first use. Unlike base/hash_table.h, it
 * never pauses to move its entries, and a free slot takes only four bytes. */
struct digest_set {
  ARRAY_OF(struct digest) digests;
  ARRAY_OF(uint32_t) slots; /* A slot has 1 + an index of `digests`, or 0. */
};

/* Empties the set, and prepares it for up to `count` digests. */
void digest_set_begin(struct digest_set *, uint32_t count);
/* Returns false if the set has the digest already; *earlier is then the number of digests added before it. */
bool digest_set_add(struct digest_set *, struct digest, uint32_t *earlier);
void digest_set_close(struct digest_set *);

#endif
