/* The table of filter operators. A row has all the properties of one operator.
 *
 * The rows name no fields, so the compiler reports one that is incomplete. It also reports each switch that
 * lacks a new value of enum query_operator. test/structure/test_operators.py compares the clients, the
 * console, openapi.json and the manual with this table. */
#include "filter/internal.h"

static const struct operator_row operators[] = {
    /* name, op, form, flags, refused, refused_under_not, elsewhere */
    {"eq", OPERATOR_EQ, TAKES_VALUE, OP_TEXT, BLANK_NONE, BLANK_NONE, "equals,is"},
    {"ne", OPERATOR_EQ, TAKES_VALUE, OP_NEGATES | OP_TEXT, BLANK_NONE, BLANK_NONE, "neq,not"},
    {"lt", OPERATOR_LT, TAKES_ORDERED, 0, BLANK_NONE, BLANK_ALL, "before"},
    {"lte", OPERATOR_LTE, TAKES_ORDERED, 0, BLANK_NONE, BLANK_ALL, "le"},
    {"gt", OPERATOR_GT, TAKES_ORDERED, 0, BLANK_INVISIBLE | BLANK_SPACES, BLANK_NONE, "after"},
    {"gte", OPERATOR_GTE, TAKES_ORDERED, 0, BLANK_ALL, BLANK_NONE, "ge"},
    {"in", OPERATOR_EQ, TAKES_SCALAR, OP_LIST | OP_TEXT, BLANK_NONE, BLANK_NONE, "oneOf"},
    {"notIn", OPERATOR_EQ, TAKES_SCALAR, OP_NEGATES | OP_LIST | OP_TEXT, BLANK_NONE, BLANK_NONE,
     "nin,not_in,not-in,not.in"},
    {"contains", OPERATOR_CONTAINS, TAKES_SCALAR, OP_PAUSES | OP_TEXT, BLANK_INVISIBLE,
     BLANK_EMPTY | BLANK_INVISIBLE, "like,ilike,has,includes,array-contains"},
    {"containsAny", OPERATOR_CONTAINS, TAKES_SCALAR, OP_LIST | OP_PAUSES | OP_TEXT, BLANK_ALL, BLANK_ALL,
     "any,hasSome,overlaps,contains_any,array-contains-any"},
    {"notContains", OPERATOR_CONTAINS, TAKES_SCALAR, OP_NEGATES | OP_PAUSES | OP_TEXT,
     BLANK_EMPTY | BLANK_INVISIBLE, BLANK_INVISIBLE, "ncontains,not_contains,notLike,excludes"},
    {"prefix", OPERATOR_PREFIX, TAKES_STRING, OP_TEXT, BLANK_EMPTY, BLANK_EMPTY, "beginsWith,begins_with"},
    {"startsWith", OPERATOR_STARTS_WITH, TAKES_STRING, OP_PAUSES | OP_TEXT, BLANK_EMPTY, BLANK_EMPTY,
     "starts_with"},
    {"endsWith", OPERATOR_ENDS_WITH, TAKES_STRING, OP_PAUSES | OP_TEXT, BLANK_EMPTY, BLANK_EMPTY,
     "ends_with,suffix"},
    {"exists", OPERATOR_EXISTS, TAKES_BOOLEAN, 0, BLANK_NONE, BLANK_NONE, "exist"},
    {"isNull", OPERATOR_NOT_NULL, TAKES_BOOLEAN, OP_NEGATES, BLANK_NONE, BLANK_NONE, "null,is_null"},
    {"eqCaseless", OPERATOR_EQ_CASELESS, TAKES_STRING, OP_TEXT, BLANK_NONE, BLANK_NONE, "ieq,eqi,iexact"},
    {"inCaseless", OPERATOR_EQ_CASELESS, TAKES_STRING, OP_LIST | OP_TEXT, BLANK_NONE, BLANK_NONE, "iin"},
    {"eqField", OPERATOR_FIELDS, TAKES_FIELD, OP_IF_EQUAL | OP_PAUSES, BLANK_NONE, BLANK_NONE, "eq_field"},
    {"neField", OPERATOR_FIELDS, TAKES_FIELD, OP_NEGATES | OP_IF_EQUAL | OP_PAUSES, BLANK_NONE, BLANK_NONE,
     "ne_field"},
    {"ltField", OPERATOR_FIELDS, TAKES_FIELD, OP_IF_LESS, BLANK_NONE, BLANK_NONE, "lt_field"},
    {"lteField", OPERATOR_FIELDS, TAKES_FIELD, OP_IF_LESS | OP_IF_EQUAL, BLANK_NONE, BLANK_NONE, "lte_field"},
    {"gtField", OPERATOR_FIELDS, TAKES_FIELD, OP_IF_GREATER, BLANK_NONE, BLANK_NONE, "gt_field"},
    {"gteField", OPERATOR_FIELDS, TAKES_FIELD, OP_IF_GREATER | OP_IF_EQUAL, BLANK_NONE, BLANK_NONE,
     "gte_field"},
    {"any", OPERATOR_ANY, TAKES_FILTER, OP_PAUSES, BLANK_NONE, BLANK_NONE, "elemMatch,some"},
};
enum { OPERATORS_N = sizeof operators / sizeof *operators };

const struct operator_row *operator_find(struct slice name) {
  for (size_t i = 0; i < OPERATORS_N; i++)
    if (slice_is(name, operators[i].name)) return &operators[i];
  return NULL;
}

const char *condition_operator_name(const struct condition *c, bool *is_inverted) {
  *is_inverted = c->is_negated != operator_has(c->row, OP_NEGATES);
  return c->row->name;
}

void operator_suggest(struct slice given, bool is_in_json, struct bytes *fault) {
  struct bytes names = {0};
  if (given.n > 0 && given.at[0] == '$') given = (struct slice){given.at + 1, given.n - 1};
  for (const struct operator_row *row = operators; row < operators + OPERATORS_N; row++) {
    if (row->form == TAKES_FILTER && !is_in_json) continue;
    bool is_meant = slice_is_caseless(given, row->name);
    for (struct slice list = slice_of(row->elsewhere), item; query_next_item(&list, &item);)
      if (slice_equal_caseless(given, item)) is_meant = true;
    if (is_meant) bytes_printf(fault, "Did you mean %s? ", row->name);
    bytes_printf(&names, "%s, ", row->name);
  }

  const size_t like_bytes = strlen("like");
  if (given.n >= like_bytes &&
      slice_is_caseless((struct slice){given.at + given.n - like_bytes, like_bytes}, "like"))
    bytes_append_string(fault,
                        "No operator has wildcards, so leave out each % or *. For the beginning or the end "
                        "of a text, use startsWith or endsWith. ");
  bytes_printf(fault, "The operators are %s", bytes_text(&names));
  bytes_close(&names);
}
