/* A condition on the ids in a field, which another module decides. $has is such a condition:
 *
 *     {"$has": {"one": "users", "by": "ownerId"}}       tests the field ownerId
 *     {"$has": {"many": "cards", "by": "listId"}}       tests the field id
 *
 * filter/ knows no other collection, so it parses $has only for a caller that gives it a reader. */
#ifndef CORACLE_FILTER_ID_TEST_H
#define CORACLE_FILTER_ID_TEST_H

#include "filter/query.h"

struct id_test {
  /* Tests one JSON value. After EVALUATION_MORE, the next call may have the same value or another. */
  enum evaluation (*evaluate)(struct id_test *, struct slice value, size_t *budget);
  bool is_quick;               /* `evaluate` reads no document now, so a scan of columns may call it */
  bool has_filter;             /* the client has given its $has a filter, which may be empty */
  struct condition *condition; /* the query owns it */
};

struct has_reader {
  /* Parses the value of a $has, and sets *field to the path that it tests. Returns NULL after a fault. */
  struct id_test *(*read)(struct has_reader *, struct slice object, struct slice *field, struct bytes *fault);
  size_t *values_n; /* of all filters of the read, which share FILTER_VALUES_MAX */
};

/* Like query_add_json(), which refuses $has. */
bool query_add_json_with_has(struct query *, struct slice filter, struct has_reader *, struct bytes *fault);
/* Adds a test that every match must pass. It must outlive the query's evaluators. */
bool query_add_id_test(struct query *, struct slice field, struct id_test *, struct bytes *fault);
/* Likewise for a field among the query's paths. */
void query_add_id_test_at(struct query *, struct query_field, struct id_test *);

/* Puts a test before all conditions of a finished query, until id_test_withdraw(). The query must have a
 * filter. The caller owns the memory of the condition. No plan or evaluation may continue across these calls.
 */
void id_test_insert(struct id_test *, struct condition *, struct query *, size_t path);
void id_test_withdraw(struct id_test *);

/* Turns the condition into `in` with these operands, so that the planner can use indexes for it. The operands
 * stay the caller's. No plan or evaluation may continue across this call or the next. */
void id_test_list_ids(struct id_test *, struct operand *, size_t n, const uint8_t seed[JSON_SEED_BYTES]);
/* Turns it back, which must happen before the query is closed. */
void id_test_forget_ids(struct id_test *);

#endif
