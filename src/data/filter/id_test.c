#include "filter/id_test.h"

#include <stdlib.h>

#include "filter/internal.h"

/* No client can name these operators, so the table of operators.c lacks them. */
static const struct operator_row testing = {.name = "$has", .op = OPERATOR_ID_TEST, .flags = OP_PAUSES},
                                 listing = {.name = "$has", .op = OPERATOR_EQ, .flags = OP_LIST};

void filter_add_id_test(struct query *q, struct filter *into, struct query_field field,
                        struct id_test *test) {
  test->condition = filter_add_condition(q, into, OPERATOR_ID_TEST);
  test->condition->test = test;
  condition_set_field(test->condition, &q->paths, field);
  condition_set_operator(test->condition, &testing);
  q->has_id_test = true;
}

bool query_add_id_test(struct query *q, struct slice field, struct id_test *test, struct bytes *fault) {
  if (!query_add_path(&q->paths, "by", field, fault)) return false;
  const size_t path = q->paths.n - 1;
  query_add_id_test_at(q, (struct query_field){path, json_path_split(&q->paths.paths[path])}, test);
  return true;
}

void query_add_id_test_at(struct query *q, struct query_field field, struct id_test *test) {
  filter_add_id_test(q, query_filter(q), field, test);
}

void id_test_insert(struct id_test *test, struct condition *c, struct query *q, size_t path) {
  *c = (struct condition){
      .op = OPERATOR_ID_TEST, .test = test, .within = q->filter, .next = q->filter->conditions};
  condition_set_field(c, &q->paths, (struct query_field){.path = path});
  condition_set_operator(c, &testing);
  test->condition = c;
  q->filter->conditions = c;
  q->filter->conditions_n++;
}

void id_test_withdraw(struct id_test *test) {
  filter_remove_condition(test->condition);
  test->condition = NULL;
}

bool filter_move_id_tests_last(struct filter *filter) {
  struct condition *tests = NULL, **tests_end = &tests, **at = &filter->conditions;
  while (*at != NULL) {
    struct condition *c = *at;
    bool has_test = c->test != NULL;
    for (struct filter *inner = c->filters; inner != NULL; inner = inner->next)
      if (filter_move_id_tests_last(inner)) has_test = true;
    if (has_test) {
      *at = c->next;
      *tests_end = c;
      tests_end = &c->next;
    } else {
      at = &c->next;
    }
  }
  *tests_end = NULL;
  *at = tests;
  return tests != NULL;
}

void id_test_list_ids(struct id_test *test, struct operand *ids, size_t n,
                      const uint8_t seed[JSON_SEED_BYTES]) {
  struct condition *c = test->condition;
  c->row = &listing;
  c->op = listing.op;
  c->operands = ids;
  c->operands_n = n;
  for (size_t i = 0; i < n; i++)
    if (ids[i].text.n > c->text_bytes_max) c->text_bytes_max = ids[i].text.n;
  if (n > 1) c->set = operand_set_new(ids, n, seed);
}

void id_test_forget_ids(struct id_test *test) {
  struct condition *c = test->condition;
  free(c->set);
  c->set = NULL;
  c->row = &testing;
  c->op = testing.op;
  c->operands = NULL;
  c->operands_n = 0;
  c->text_bytes_max = 0;
}
