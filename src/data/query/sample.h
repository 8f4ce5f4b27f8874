/* A sample is a small store of its own, with copies of some documents of one collection. The advice declares
 * indexes there, and counts the work of real scans. So it needs no rules for what an index can do.
 *
 * The same documents always give the same sample, and the same costs. */
#ifndef CORACLE_QUERY_SAMPLE_H
#define CORACLE_QUERY_SAMPLE_H

#include "query/group_walk.h"

enum {
  SAMPLE_DOCUMENTS_MAX = 2048,
  SAMPLE_BYTES = 1024 * 1024,                /* larger documents make the sample smaller */
  SAMPLE_STORE_BYTES_MAX = 3 * SAMPLE_BYTES, /* with its indexes; a sample that exceeds this must shrink */
  SAMPLE_GROUPS_BYTES_MAX = SAMPLE_BYTES,
  SAMPLE_STEP_BYTES = SAMPLE_BYTES, /* for buffers, and for the step that exceeds one of these limits */
  SAMPLE_MEMORY_BYTES_MAX = SAMPLE_STORE_BYTES_MAX + SAMPLE_GROUPS_BYTES_MAX + SAMPLE_STEP_BYTES,
};

/* One scan of the sample. */
struct sample_scan {
  bool is_open, is_planned;
  struct scan scan;
  struct groups groups;    /* only if the selection has a grouping */
  struct group_walk *walk; /* likewise; owned */
};

/* The scans from which a cost is estimated. */
enum sample_run { RUN_FIRST_MATCH, RUN_MORE_MATCHES, RUN_WITH_COUNT, RUN_SCALED, SAMPLE_RUNS };

struct sample {
  struct store *store;     /* owned; NULL once it is freed */
  struct slice collection; /* points to `name` */
  char name[COLLECTION_BYTES_MAX];
  uint64_t all_n;               /* documents of the collection, when the sample was begun */
  uint64_t parts_n, parts_done; /* the collection is cut into equal parts, and each gives one document */
  uint64_t n, bytes;            /* of the documents that were copied */
  uint64_t store_bytes;         /* the memory of `store`, after the last step of sample_prepare() */
  struct bytes search;          /* the declaration of the search, if the scans need one; owned */
  struct bytes command;         /* scratch space; owned */
  uint8_t seed[JSON_SEED_BYTES];

  enum sample_run run; /* the current one */
  struct sample_scan current;
  struct run_result {
    uint64_t planning_units, units;
    uint64_t matches; /* behind the offset */
    size_t indexes_n;
  } results[SAMPLE_RUNS];
};

/* Begins a sample of the scan's collection, which must have documents. The struct must not move afterwards.
 * `seed` is secret and random. */
void sample_open(struct sample *, const struct scan_report *, const struct store *, size_t documents_max,
                 const uint8_t seed[JSON_SEED_BYTES]);
/* Copies documents as they are now, and builds what was declared. Returns false if the budget ran out, or if
 * the sample is too large. */
bool sample_prepare(struct sample *, const struct store *, size_t *budget);
static inline bool sample_is_too_large(const struct sample *s) {
  return s->store_bytes > SAMPLE_STORE_BYTES_MAX;
}
/* Begins again with a quarter of the documents, and without indexes. Returns false if the budget ran out;
 * then call it again. */
MUST_CHECK bool sample_shrink_step(struct sample *, size_t *budget);
void sample_declare_index(struct sample *, struct slice name, bool is_caseless);
void sample_remove_index(struct sample *, struct slice name);

/* Returns the number of documents that each document of the sample stands for. */
static inline double sample_scale(const struct sample *s) {
  return (double)s->all_n / (double)s->n;
}

struct estimate {
  double units;         /* the work of a scan of the whole collection */
  bool has_few_matches; /* the sample has too few to tell what a page of them costs */
  size_t indexes_n;     /* that the scan uses, on fields, for the first match or for all */
};
/* Estimates a scan with the indexes of a prepared sample. The selection has no cursor. Returns false if the
 * budget ran out; then call it again. */
bool sample_estimate(struct sample *, const struct selection *, const struct scan_goal *, struct estimate *,
                     size_t *budget);

size_t sample_memory_bytes(const struct sample *);
/* Frees the sample. Returns false if the budget ran out; then call it again. */
MUST_CHECK bool sample_close_step(struct sample *, size_t *budget);

#endif
