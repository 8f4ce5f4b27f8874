/* Proposes the indexes that the advice tries for a selection. A proposal need not help: its trial decides.
 *
 * The fields that the filters test are found first. Once the caller has counted how many entries each of them
 * leaves, they are combined with the fields of the order and of the groups. */
#ifndef CORACLE_QUERY_PROPOSALS_H
#define CORACLE_QUERY_PROPOSALS_H

#include "query/advice.h"

enum {
  TESTED_FIELDS_MAX = 16,
  PROPOSALS_MAX = 24,
  PROPOSED_INDEXES_MAX = 6, /* of one proposal; each alternative may need its own */
};

/* A field that one filter tests, in a way that an index can serve. */
struct tested_field {
  struct advice index;                 /* on this field alone */
  const struct filter *filter;         /* the query's own, or an alternative */
  const struct condition *on_elements; /* NULL, or the condition that tests the field's elements */
  bool is_equality;                    /* the test names values, and no range */
  uint64_t entries;                    /* that the tests leave in the sample; the caller sets it */
};

/* Indexes that help only together. None of them is declared. */
struct proposal {
  struct advice indexes[PROPOSED_INDEXES_MAX];
  size_t n;
  size_t fields_n;       /* a measure of their size: all their fields, and one for each caseless order */
  bool has_order;        /* they have only fields that are tested for equality, and then the sort keys */
  bool lacks_order;      /* its one index is only the beginning of such an index */
  bool lacks_tested;     /* likewise of an index on all tested fields, and the matches are counted */
  bool needs_many_steps; /* it has an index for each alternative, and one more */
};

struct proposals {
  const struct selection *selection; /* not owned */
  bool has_text_ids;                 /* see store_view_has_text_ids() */
  struct advice declared[STORE_INDEXES_OF_ONE_MAX];
  size_t declared_n;
  uint64_t unrelated; /* bits: those of them that the selection cannot use */
  struct tested_field tested[TESTED_FIELDS_MAX];
  size_t tested_n;
  uint64_t documents; /* of the sample */
  struct proposal all[PROPOSALS_MAX];
  size_t n;
};

/* Fills `declared`, `unrelated` and `tested` of a zeroed struct. */
void proposals_begin(struct proposals *, const struct scan_report *, const struct store *);
/* Fills `all`. `counts` says that the matches are counted. */
void proposals_make(struct proposals *, uint64_t sample_documents, bool counts);
/* Returns the declared index of that name, or NULL. */
const struct advice *proposals_find_declared(const struct proposals *, const char *name);

#endif
