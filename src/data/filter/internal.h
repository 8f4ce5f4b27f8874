/* The functions that the files of filter/ share. */
#ifndef CORACLE_FILTER_INTERNAL_H
#define CORACLE_FILTER_INTERNAL_H

#include "base/protocol.h"
#include "filter/id_test.h"
#include "filter/query.h"
#include "json/scan.h"

/* ---- Building the tree: tree.c ---- */

/* Returns the query's filter, and creates it on first use. */
struct filter *query_filter(struct query *);
/* Each of these appends an item that is otherwise all zero. */
struct condition *filter_add_condition(struct query *, struct filter *, enum query_operator);
struct filter *choice_add_alternative(struct query *, struct condition *choice);
/* The caller then owns the condition. */
void filter_remove_condition(struct condition *);
/* Also negates the condition if the operator is a negative one. */
void condition_set_operator(struct condition *, const struct operator_row *);
/* The operand is a string with this meaning, until the caller changes its type. */
struct operand *condition_add_operand(struct query *, struct condition *, struct slice text);
/* `path` is the number of the field's path in `paths`, and `rest` was split off it. */
void condition_set_field(struct condition *, const struct json_paths *paths, struct query_field);
/* Sets the second field of a comparison, after its first. Returns false if one of the two has a *. */
bool condition_set_other_field(struct query *, struct condition *, const struct json_paths *paths,
                               struct query_field, struct bytes *fault);
/* Returns true if the condition compares with null. */
bool condition_has_null(const struct condition *, bool is_in_write);
/* Takes such a condition, once it has all its operands. Only `ne` and `notIn` take null, and this adds the
 * condition that their field exists. `may_enter_arrays` is as for remedy_for_null(). */
bool condition_accept_null(struct query *, struct condition *, bool may_enter_arrays, struct bytes *fault);
/* Replaces a choice that has one alternative with that alternative's conditions, if it has any. */
void choice_simplify(struct condition *choice);
void filter_free(struct filter *); /* with its later alternatives; accepts NULL */

/* ---- id_test.c ---- */

void filter_add_id_test(struct query *, struct filter *, struct query_field, struct id_test *);
/* Such tests may read other documents, so the cheaper conditions go first. Returns true if there is one. */
bool filter_move_id_tests_last(struct filter *);

/* ---- Sets of operands: operand_set.c ---- */

enum { OPERAND_SET_BYTES = 32 }; /* a set takes at most this for each operand */

/* The operands must stay in place. `seed` is secret, so that no client can choose values that collide. The
 * caller frees the set with free(). */
struct operand_set *operand_set_new(const struct operand *, size_t n, const uint8_t seed[JSON_SEED_BYTES]);
bool operand_set_has_text(const struct operand_set *, struct slice text);
/* `value` is JSON, and no string. */
bool operand_set_has_scalar(const struct operand_set *, struct slice value);

/* ---- The table of operators: operators.c ---- */

enum operand_form {
  TAKES_VALUE,   /* any JSON value */
  TAKES_SCALAR,  /* no array or object */
  TAKES_ORDERED, /* a number or a string */
  TAKES_STRING,
  TAKES_BOOLEAN, /* false negates the condition */
  TAKES_FIELD,   /* the path of a second field */
  TAKES_FILTER,
};

enum operator_flag {
  OP_NEGATES = 1, /* it holds where its `op` does not */
  OP_LIST = 2,    /* it takes a list of values */
  OP_PAUSES = 4,  /* testing one value may take several steps */
  OP_TEXT = 8,    /* a value that meets its `op` has the text of a string operand, in some case */

  /* OPERATOR_FIELDS holds if the first field is less than the second, equal to it, or greater. */
  OP_IF_LESS = 16,
  OP_IF_EQUAL = 32,
  OP_IF_GREATER = 64,
};

enum blank_kind {
  BLANK_NONE = 0,
  BLANK_EMPTY = 1,
  BLANK_INVISIBLE = 2, /* the string has only characters that a search ignores */
  BLANK_SPACES = 4,    /* it has white space, and otherwise only such characters */
  BLANK_ALL = BLANK_EMPTY | BLANK_INVISIBLE | BLANK_SPACES,
};

struct operator_row {
  const char *name;
  enum query_operator op;
  enum operand_form form;     /* of each value in a filter in JSON */
  unsigned flags;             /* bits of enum operator_flag */
  unsigned refused;           /* the kinds of blank strings that a change by filter refuses even in quotes */
  unsigned refused_under_not; /* the same, where $not negates the operator */
  const char *elsewhere;      /* what other systems call it; only for the error message */
};

static inline bool operator_has(const struct operator_row *row, enum operator_flag flag) {
  return (row->flags & flag) != 0;
}

/* Returns NULL if there is no such operator. */
const struct operator_row *operator_find(struct slice name);
/* Appends the operator that `given` may mean, and the list of all operators, which ends with a comma. */
void operator_suggest(struct slice given, bool is_in_json, struct bytes *fault);

/* Every string meets such a condition. */
static inline bool condition_contains_empty_text(const struct condition *c) {
  return c->op == OPERATOR_CONTAINS && c->operands_n == 1 && c->operands[0].text.n == 0;
}
#define EMPTY_CONTAINS_ADVICE                                                                                \
  "every string contains the empty string. Give contains a value. To find only empty elements of arrays, "   \
  "write FIELD.*:eq=\"\"."

/* ---- Fields: query.c ---- */

/* Adds a path, or explains what is wrong with it. `parameter` begins that sentence. */
bool query_add_path(struct json_paths *, const char *parameter, struct slice field, struct bytes *fault);

/* Takes the value of ltField and the like. Returns false if it looks like an expression, and not a field. */
bool operator_takes_as_field(const struct operator_row *, struct slice value, struct bytes *fault);

/* ---- evaluator.c ---- */

/* Tests the positive form of a condition, between two documents. `value` is at the condition's path, up to
 * its first *. EVALUATION_MORE means that the test was given up, as it is for an ambiguous value. */
enum evaluation evaluate_field(struct evaluator *, const struct condition *, struct slice value,
                               size_t *budget);

/* ---- Looking at bytes ---- */

/* Returns true if every match has the text of the first operand. A number does not count: 10 equals 1e1. */
static inline bool needs_text(const struct condition *c) {
  return operator_has(c->row, OP_TEXT) && c->operands_n == 1 &&
         (c->row->form == TAKES_STRING || c->operands[0].type == JSON_STRING);
}

#endif
