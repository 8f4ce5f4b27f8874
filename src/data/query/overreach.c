#include "query/overreach.h"

/* ---- Blank values ---- */

/* Returns true if the text has nothing but white space and, with `ignores_commas`, commas. */
static bool is_blank(struct slice text, bool ignores_commas) {
  for (size_t n; text.n > 0; text = (struct slice){text.at + n, text.n - n}) {
    n = ignores_commas && *text.at == ',' ? 1 : text_space_bytes(text);
    if (n == 0) return false;
  }
  return true;
}

/* Quotes show that a blank string is meant. That is not enough where such a string matches nearly all. */
static bool operand_is_blank(enum query_operator op, const struct operand *o) {
  if (o->is_quoted && (op == OPERATOR_PREFIX || op == OPERATOR_STARTS_WITH || op == OPERATOR_ENDS_WITH))
    return o->text.n == 0;
  if (o->is_quoted && op != OPERATOR_CONTAINS && op != OPERATOR_NOT_CONTAINS && op != OPERATOR_GT &&
      op != OPERATOR_GTE)
    return false;
  struct bytes folded = {0};
  bytes_append_slice(&folded, slice_of_bytes(&o->text));
  search_fold(&folded, 0);
  const struct slice text = slice_of_bytes(&folded);
  const bool blank =
      is_blank(text, !o->is_quoted) || (!o->is_quoted && (slice_is(text, "''") || slice_is(text, "\"\"")));
  bytes_close(&folded);
  return blank;
}

static void append_field(const struct query *q, const struct condition *c, struct bytes *out) {
  const struct json_path *path = &q->paths.paths[c->path];
  for (size_t i = 0; i < path->n + c->rest.n; i++) {
    if (i > 0) bytes_append_string(out, ".");
    bytes_append_slice(out, i < path->n ? path->steps[i].name : c->rest.steps[i - path->n].name);
  }
}

static bool has_blank_operand(const struct query *q, const struct condition *c, struct bytes *message) {
  for (const struct operand *o = c->operands; o < c->operands + c->operands_n; o++) {
    if (!operand_is_blank(c->op, o)) continue;
    bytes_append_string(message, "the filter on ");
    append_field(q, c, message);
    bytes_printf(message,
                 " has an empty or blank %s, so it might select more documents than you mean. %s. To compare "
                 "with the empty string, write eq=\"\" or ne=\"\".",
                 c->operands_n > 1 ? "item" : "value",
                 c->operands_n > 1 ? "Remove that item and its comma" : "Give it a value");
    return true;
  }
  return false;
}

static bool has_blank_word(const struct query *q) {
  bool has_blank = q->has_empty_word;
  for (size_t i = 0; i < q->words_n; i++) has_blank = has_blank || is_blank(q->words[i], true);
  return has_blank;
}

/* ---- Alternatives that leave nothing out ---- */

/* Returns true if `low` is gt or gte, `high` is lt or lte, and no value lies between their bounds. */
static bool bounds_overlap(const struct condition *low, const struct condition *high) {
  if ((low->op != OPERATOR_GT && low->op != OPERATOR_GTE) ||
      (high->op != OPERATOR_LT && high->op != OPERATOR_LTE))
    return false;
  const struct operand *from = &low->operands[0], *to = &high->operands[0];
  const int difference = from->type == JSON_NUMBER && to->type == JSON_NUMBER
                             ? json_numbers_compare(from->scalar, to->scalar)
                             : slice_compare(slice_of_bytes(&from->text), slice_of_bytes(&to->text));
  return difference < 0 || (difference == 0 && (low->op == OPERATOR_GTE || high->op == OPERATOR_LTE));
}

/* Finds "or" where "and" is meant, as in state:ne:or=a&state:ne:or=b, or n:gt:or=1&n:lt:or=9. */
static bool alternatives_cover_all(const struct query *q, const struct condition *a,
                                   const struct condition *b) {
  if (a == b || !a->is_alternative || !b->is_alternative || a->rest.n > 0) return false;
  if (a->op == OPERATOR_EXISTS && a->exists && query_is_about_id(q, a->path)) return true;
  if (b->rest.n > 0 || !json_path_equal(&q->paths.paths[a->path], &q->paths.paths[b->path])) return false;
  if (a->op == OPERATOR_EXISTS && b->op == OPERATOR_EXISTS) return a->exists != b->exists;
  return (a->op == OPERATOR_NE && b->op == OPERATOR_NE) || bounds_overlap(a, b);
}

bool query_overreaches(const struct query *q, struct bytes *message) {
  for (size_t i = 0; i < q->conditions_n; i++)
    if (has_blank_operand(q, &q->conditions[i], message)) return true;
  for (const struct condition *a = q->others; a < q->others + q->others_n; a++) {
    if (has_blank_operand(q, a, message)) return true;
    for (const struct condition *b = q->others; b < q->others + q->others_n; b++) {
      if (!alternatives_cover_all(q, a, b)) continue;
      bytes_append_string(message, "the alternatives on ");
      append_field(q, a, message);
      bytes_append_string(message, " match nearly every document. If all these filters must match, leave out "
                                   ":or. To select all documents, write only id:exists=true.");
      return true;
    }
  }
  if (!has_blank_word(q)) return false;
  bytes_append_string(message,
                      "the search q has an empty or blank word, so it might select more documents than you "
                      "mean. Write one space between words, and none before or after them.");
  return true;
}
