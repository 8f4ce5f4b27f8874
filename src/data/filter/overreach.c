#include "filter/overreach.h"

#include "filter/ambiguity.h"
#include "filter/internal.h"
#include "filter/remedies.h"

/* ---- Mistaken values ---- */

/* Returns true if the text has nothing but white space and, with `ignores_commas`, commas. */
static bool is_blank(struct slice text, bool ignores_commas) {
  for (size_t n; text.n > 0; text = (struct slice){text.at + n, text.n - n}) {
    n = ignores_commas && *text.at == ',' ? 1 : text_space_bytes(text);
    if (n == 0) return false;
  }
  return true;
}

/* Without quotes, commas and a pair of other quotes count as white space. */
static enum blank_kind blank_kind_of(const struct operand *o) {
  if (!o->is_text) return BLANK_NONE;
  if (o->text.n == 0) return BLANK_EMPTY;
  struct bytes folded = {0};
  bytes_append_slice(&folded, slice_of_bytes(&o->text));
  search_fold(&folded, 0);
  const struct slice text = slice_of_bytes(&folded);
  enum blank_kind kind = BLANK_NONE;
  if (text.n == 0)
    kind = BLANK_INVISIBLE;
  else if (is_blank(text, !o->is_quoted) ||
           (!o->is_quoted && (slice_is(text, "''") || slice_is(text, "\"\""))))
    kind = BLANK_SPACES;
  bytes_close(&folded);
  return kind;
}

/* Quotes show that a blank string is meant. That is not enough where such a string matches nearly all. */
static bool operand_is_blank(const struct condition *c, const struct operand *o, bool is_inverted) {
  unsigned refused = c->row->refused;
  if ((c->is_negated != is_inverted) != operator_has(c->row, OP_NEGATES)) refused = c->row->refused_under_not;
  if (!o->is_quoted) refused = BLANK_ALL;
  /* Folding a long list of ids would take time. */
  return refused != BLANK_NONE && (refused & blank_kind_of(o)) != 0;
}

static bool has_blank_operand(const struct condition *c, bool is_inverted, struct bytes *message) {
  for (size_t i = 0; i < c->operands_n; i++) {
    if (!operand_is_blank(c, &c->operands[i], is_inverted)) continue;
    bytes_append_string(message, "the filter on ");
    condition_append_field(c, message);
    bytes_printf(message,
                 " has an empty or blank %s, so it might select more documents than you mean. %s. To compare "
                 "with the empty string, write eq=\"\" or ne=\"\".",
                 c->operands_n > 1 ? "item" : "value",
                 c->operands_n > 1 ? "Remove that item and its comma" : "Give it a value");
    return true;
  }
  return false;
}

static bool excludes_no_id(const struct condition *c, struct bytes *message) {
  if (c->op != OPERATOR_EQ_CONTAINER || !c->is_negated || !condition_is_on_id(c)) return false;
  bytes_append_string(message,
                      "the filter compares id with a whole array or object, which no id equals, so it would "
                      "exclude nothing. For several ids, write {\"id\":{\"notIn\":[...]}}.");
  return true;
}

/* Only a URL has a string without quotes. */
static bool looks_like_list(const struct operand *o) {
  const struct slice text = slice_of_bytes(&o->text);
  if (!o->is_text || o->is_quoted || text.n == 0) return false;
  return memchr(text.at, ',', text.n) != NULL || (text.at[0] == '[' && text.at[text.n - 1] == ']');
}

static bool takes_list_for_value(const struct condition *c, struct bytes *message) {
  const bool is_ne = c->op == OPERATOR_EQ;
  if ((!is_ne && c->op != OPERATOR_CONTAINS) || !c->is_negated || operator_has(c->row, OP_LIST)) return false;
  if (!looks_like_list(&c->operands[0])) return false;
  const char *name = is_ne ? "ne" : "notContains";
  bytes_printf(message, "the value of %s on ", name);
  condition_append_field(c, message);
  bytes_printf(message,
               " has a comma or brackets, but %s takes only one value. For several values, %s. If these "
               "characters are a part of the value, put the value in double quotes.",
               name, is_ne ? "write notIn" : "repeat the filter with each");
  return true;
}

/* An element's field named id may be anything, unlike a document's id. A negated $has inverts its filter. */
static bool has_mistaken_value(const struct filter *filter, bool is_in_any, bool is_inverted,
                               struct bytes *message) {
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    if (has_blank_operand(c, is_inverted, message) || takes_list_for_value(c, message)) return true;
    if (!is_in_any && excludes_no_id(c, message)) return true;
    for (const struct filter *inner = c->filters; inner != NULL; inner = inner->next)
      if (has_mistaken_value(inner, is_in_any || c->op == OPERATOR_ANY, is_inverted, message)) return true;
  }
  return false;
}

static bool has_empty_contains(const struct filter *filter, struct bytes *message) {
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    if (condition_contains_empty_text(c)) {
      bytes_append_string(message, EMPTY_CONTAINS_ADVICE);
      return true;
    }
    for (const struct filter *inner = c->filters; inner != NULL; inner = inner->next)
      if (has_empty_contains(inner, message)) return true;
  }
  return false;
}

bool query_has_mistaken_value(const struct query *q, struct bytes *message) {
  return q->filter != NULL &&
         (has_mistaken_value(q->filter, false, false, message) || has_empty_contains(q->filter, message));
}

static bool has_blank_word(const struct query *q) {
  bool has_blank = q->has_empty_word;
  for (size_t i = 0; i < q->words_n; i++) has_blank = has_blank || is_blank(q->words[i], true);
  return has_blank;
}

/* ---- Alternatives that leave nothing out ---- */

/* Returns true if `low` is gt or gte, `high` is lt or lte, and no value lies between their bounds. */
static bool bounds_overlap(const struct condition *low, const struct condition *high) {
  if ((!condition_is(low, OPERATOR_GT) && !condition_is(low, OPERATOR_GTE)) ||
      (!condition_is(high, OPERATOR_LT) && !condition_is(high, OPERATOR_LTE)))
    return false;
  const struct operand *from = &low->operands[0], *to = &high->operands[0];
  const int difference = from->type == JSON_NUMBER && to->type == JSON_NUMBER
                             ? json_numbers_compare(from->scalar, to->scalar)
                             : slice_compare(slice_of_bytes(&from->text), slice_of_bytes(&to->text));
  return difference < 0 || (difference == 0 && (low->op == OPERATOR_GTE || high->op == OPERATOR_LTE));
}

/* Finds "or" where "and" is meant, as in state:ne:or=a&state:ne:or=b, or n:gt:or=1&n:lt:or=9. */
static bool alternatives_cover_all(const struct condition *a, const struct filter *other) {
  const struct condition *b = other->conditions;
  if (!condition_is_on_value(a)) return false;
  const bool tests_presence = a->op == OPERATOR_EXISTS || a->op == OPERATOR_NOT_NULL;
  /* Every document has an id, so this alternative covers all by itself. */
  if (tests_presence && !a->is_negated && condition_is_on_id(a)) return true;
  if (other->conditions_n != 1 || !json_path_equal(&a->field, &b->field)) return false;
  if (a->op != b->op) return bounds_overlap(a, b);
  if (tests_presence) return a->is_negated != b->is_negated;
  return (a->op == OPERATOR_EQ || a->op == OPERATOR_EQ_CASELESS) && a->is_negated && b->is_negated;
}

static bool has_covering_alternatives(const struct condition *choice, struct bytes *message) {
  for (const struct filter *a = choice->filters; a != NULL; a = a->next) {
    for (const struct filter *b = choice->filters; b != NULL && a->conditions_n == 1; b = b->next) {
      if (a == b || !alternatives_cover_all(a->conditions, b)) continue;
      bytes_append_string(message, "the alternatives on ");
      condition_append_field(a->conditions, message);
      bytes_append_string(message, " match nearly every document. If all these filters must match, leave out "
                                   ":or, or write $and. To select all documents, write only id:exists=true.");
      return true;
    }
  }
  return false;
}

/* ---- Empty filters and lists ---- */

enum truth { NEVER, SOMETIMES, ALWAYS };

static enum truth truth_of_filter(const struct filter *);

static enum truth truth_of_condition(const struct condition *c) {
  enum truth truth = c->op == OPERATOR_OR || condition_is_empty(c) ? NEVER : SOMETIMES;
  if (c->op == OPERATOR_ANY && truth_of_filter(c->filters) == NEVER) truth = NEVER;
  for (const struct filter *f = c->op == OPERATOR_OR ? c->filters : NULL; f != NULL; f = f->next) {
    const enum truth own = truth_of_filter(f);
    if (own > truth) truth = own;
  }
  return c->is_negated && truth == NEVER ? ALWAYS : truth;
}

static enum truth truth_of_filter(const struct filter *filter) {
  enum truth truth = ALWAYS;
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    const enum truth own = truth_of_condition(c);
    if (own < truth) truth = own;
  }
  return truth;
}

static bool explain_empty_part(struct bytes *message) {
  bytes_append_string(message,
                      "the filter has an empty part, such as {}, \"$and\":[], \"$not\":{} or \"notIn\":[], "
                      "so it might select more documents than you mean. Give that part a value, or "
                      "leave it out. To select all documents, write {\"id\":{\"exists\":true}}.");
  return true;
}

/* An empty part is harmless beside other conditions, since these still select. It is not where it makes an
 * alternative, or the filter of an `any`, match everything. */
static bool filter_overreaches(const struct filter *filter, struct bytes *message) {
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    if (c->op == OPERATOR_OR && has_covering_alternatives(c, message)) return true;
    /* With an unset variable, ne would spare none of the documents that its author has meant. */
    if (condition_has_null(c, true)) {
      remedy_for_null(c, true, message);
      return true;
    }
    for (const struct filter *inner = c->filters; inner != NULL; inner = inner->next) {
      if (truth_of_filter(inner) == ALWAYS) return explain_empty_part(message);
      if (filter_overreaches(inner, message)) return true;
    }
  }
  return false;
}

bool related_query_overreaches(const struct query *q, const struct condition *link, bool is_negated,
                               struct bytes *message) {
  enum truth truth = ALWAYS;
  for (const struct condition *c = q->filter->conditions; c != NULL; c = c->next)
    if (c != link && truth_of_condition(c) < truth) truth = truth_of_condition(c);
  if (q->has_empty_not || truth == (is_negated ? NEVER : ALWAYS)) {
    bytes_append_string(message,
                        "the filter of a $has is empty, or has an empty list, so the change might select "
                        "more documents than you mean. Give it a value, or leave that filter out.");
    return true;
  }
  return has_mistaken_value(q->filter, false, is_negated, message) || filter_overreaches(q->filter, message);
}

bool query_overreaches(const struct query *q, struct bytes *message) {
  if (q->filter != NULL) {
    if (q->has_empty_not || (q->words_n == 0 && truth_of_filter(q->filter) == ALWAYS))
      return explain_empty_part(message);
    if (has_mistaken_value(q->filter, false, false, message) || filter_overreaches(q->filter, message))
      return true;
  }
  if (!has_blank_word(q)) return false;
  bytes_append_string(message,
                      "the search q has an empty or blank word, so it might select more documents than you "
                      "mean. Write one space between words, and none before or after them.");
  return true;
}
