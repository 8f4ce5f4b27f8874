/* Decides whether a document meets the conditions of a query. Searches of strings come first. */
#include "base/memory.h"
#include "filter/ambiguity.h"
#include "filter/bound.h"
#include "filter/caseless.h"
#include "filter/derivation.h"
#include "filter/internal.h"
#include "filter/sieve.h"
#include "filter/two_fields.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Searching a string ---- */

void search_begin(struct search *s, enum search_place place, struct slice wanted, struct slice string) {
  s->place = place;
  s->wanted = wanted;
  s->rest = (struct slice){string.at + 1, string.n - 2};
  s->decoded.n = 0;
}

/* Returns the length of an incomplete character at the end of the text. */
static size_t broken_bytes(const uint8_t *text, size_t n) {
  size_t back = 1;
  while (back < n && back < 4 && (text[n - back] & 0xc0) == 0x80) back++;
  if (n == 0 || text[n - back] < 0xc0) return 0;
  const size_t whole = text[n - back] >= 0xf0 ? 4 : text[n - back] >= 0xe0 ? 3 : 2;
  return back < whole ? back : 0;
}

/* Decodes and folds the next piece of the string. Returns the number of characters that were not ASCII. */
static size_t decode_piece(struct search *s) {
  enum { PIECE_BYTES = 4096 };
  if (s->place == SEARCH_BEGINNING) return caseless_decode_step(&s->rest, s->wanted.n, &s->decoded);
  if (s->place == SEARCH_END) return caseless_decode_step(&s->rest, s->wanted.n + PIECE_BYTES, &s->decoded);
  const size_t before = s->decoded.n;
  json_decode_step(&s->rest, s->wanted.n + PIECE_BYTES, &s->decoded);
  if (s->rest.n > 0) { /* a character that the piece cuts goes to the next one; escapes are never cut */
    const size_t broken = broken_bytes(s->decoded.data + before, s->decoded.n - before);
    s->decoded.n -= broken;
    s->rest = (struct slice){s->rest.at - broken, s->rest.n + broken};
  }
  return search_fold(&s->decoded, before);
}

static bool is_there(const struct search *s) {
  const struct slice decoded = slice_of_bytes(&s->decoded), wanted = s->wanted;
  if (wanted.n == 0) return true;
  if (decoded.n < wanted.n) return false;
  switch (s->place) {
  case SEARCH_BEGINNING:
    return memcmp(decoded.at, wanted.at, wanted.n) == 0;
  case SEARCH_END:
    return s->rest.n == 0 && memcmp(decoded.at + decoded.n - wanted.n, wanted.at, wanted.n) == 0;
  case SEARCH_ANYWHERE:
    break;
  }
  /* A mark in the next piece may still change the last character. */
  const size_t unsettled = s->rest.n > 0 ? CHARACTER_BYTES_MAX : 0;
  return decoded.n > unsettled && memmem(decoded.at, decoded.n - unsettled, wanted.at, wanted.n) != NULL;
}

enum searched search_step(struct search *s, size_t *budget) {
  enum { STEP_UNITS = 6, BYTES_PER_UNIT = 4, OTHER_UNITS = 6 /* for a character that is not ASCII */ };
  for (;;) {
    if (*budget == 0) return SEARCHED_MORE;
    /* The end of the last piece stays: the text may begin there. */
    const size_t kept = s->wanted.n + CHARACTER_BYTES_MAX;
    if (s->decoded.n > kept) bytes_consume(&s->decoded, s->decoded.n - kept);
    const size_t before = s->rest.n;
    const size_t others = decode_piece(s);
    budget_spend(budget,
                 STEP_UNITS + (before - s->rest.n + s->wanted.n) / BYTES_PER_UNIT + others * OTHER_UNITS);
    if (is_there(s)) return SEARCHED_FOUND;
    if (s->rest.n == 0 || s->place == SEARCH_BEGINNING) return SEARCHED_NOT_FOUND;
  }
}

void search_close(struct search *s) {
  bytes_close(&s->decoded);
}

/* ---- Comparing a value with an operand ---- */

/* Compares the first `bytes` of a string's meaning with a text, and decodes no more than that. */
static int compare_beginning(struct slice string, size_t bytes, struct slice text) {
  struct slice inner = {string.at + 1, string.n - 2};
  const size_t n = inner.n < bytes ? inner.n : bytes;
  if (memchr(inner.at, '\\', n) == NULL) return slice_compare((struct slice){inner.at, n}, text);
  struct bytes decoded = {0};
  json_decode_step(&inner, bytes, &decoded);
  if (decoded.n > bytes) decoded.n = bytes;
  const int difference = slice_compare(slice_of_bytes(&decoded), text);
  bytes_close(&decoded);
  return difference;
}

/* Sets *difference to <0, 0, >0 as the value is less or greater. False: they have different types, or a type
 * without an order: true, false, null, arrays and objects. */
static bool compare(const struct operand *o, struct slice value, int *difference) {
  const enum json_type type = json_type(value);
  if (type == JSON_NUMBER && o->type == JSON_NUMBER) {
    *difference = json_numbers_compare(value, o->scalar);
    return true;
  }
  if (type != JSON_STRING || !o->is_text) return false;
  *difference = compare_beginning(value, o->text.n + 1, slice_of_bytes(&o->text));
  return true;
}

static bool set_has(const struct condition *c, struct slice value, enum json_type type) {
  if (type != JSON_STRING) return operand_set_has_scalar(c->set, value);
  /* One byte more than the longest operand has is enough to tell a longer string from all of them. */
  struct bytes decoded = {0};
  struct slice inner = {value.at + 1, value.n - 2};
  struct slice text = {inner.at, (size_t)smaller_of(inner.n, c->text_bytes_max + 1)};
  if (memchr(text.at, '\\', text.n) != NULL) {
    json_decode_step(&inner, c->text_bytes_max + 1, &decoded);
    text = slice_of_bytes(&decoded);
  }
  const bool has = text.n <= c->text_bytes_max && operand_set_has_text(c->set, text);
  bytes_close(&decoded);
  return has;
}

enum { CONDITION_UNITS = 8, BYTES_PER_UNIT = 4 };

/* Returns the work of comparing a value with the operands. Of a string, only the length of the longest
 * operand is read. */
static size_t comparison_units(const struct condition *c, struct slice value) {
  enum { SET_COMPARISONS = 3, COMPARED_PER_UNIT = 16 };
  const size_t comparisons = c->set != NULL ? SET_COMPARISONS : c->operands_n > 0 ? c->operands_n : 1;
  const size_t bytes = c->text_bytes_max + (json_type(value) == JSON_NUMBER ? value.n : 0);
  return comparisons * (CONDITION_UNITS + bytes / COMPARED_PER_UNIT);
}

bool condition_has_operand(const struct condition *c, struct slice value) {
  const enum json_type type = json_type(value);
  if (c->set != NULL) return set_has(c, value, type);
  const bool is_word = type == JSON_NULL || type == JSON_TRUE || type == JSON_FALSE;
  for (size_t i = 0; i < c->operands_n; i++) {
    const struct operand *o = &c->operands[i];
    int difference;
    if (is_word ? type == o->type : compare(o, value, &difference) && difference == 0) return true;
  }
  return false;
}

static bool has_caseless_operand(const struct condition *c, struct slice value, size_t *budget) {
  enum { FOLDED_PER_UNIT = 8, OTHER_UNITS = 3 /* for a character that is not ASCII */ };
  if (json_type(value) != JSON_STRING) return false;
  struct bytes lower = {0};
  struct slice inner = {value.at + 1, value.n - 2};
  const size_t others = caseless_decode_step(&inner, c->text_bytes_max + 1, &lower);
  budget_spend(budget, lower.n / FOLDED_PER_UNIT + others * OTHER_UNITS);
  const struct slice text = slice_of_bytes(&lower);
  bool has = c->set != NULL && operand_set_has_text(c->set, text);
  for (size_t i = 0; c->set == NULL && i < c->operands_n; i++)
    has = has || slice_equal(text, slice_of_bytes(&c->operands[i].text));
  bytes_close(&lower);
  return has;
}

/* Returns true for the operators whose test of one value may have to pause. */
static bool takes_steps(const struct condition *c) {
  return operator_has(c->row, OP_PAUSES) || c->op == OPERATOR_EQ_CONTAINER;
}

/* Returns true if a value meets an operator that takes no steps. */
static bool meets(const struct condition *c, struct slice value, size_t *budget) {
  budget_spend(budget, comparison_units(c, value));
  const struct operand *o = c->operands;
  int difference;
  switch (c->op) {
  case OPERATOR_EQ:
    return condition_has_operand(c, value);
  case OPERATOR_EXISTS:
    return true;
  case OPERATOR_NOT_NULL:
    return json_type(value) != JSON_NULL;
  case OPERATOR_EQ_CASELESS:
    return has_caseless_operand(c, value, budget);
  case OPERATOR_PREFIX:
    return json_type(value) == JSON_STRING &&
           compare_beginning(value, o->text.n, slice_of_bytes(&o->text)) == 0;
  case OPERATOR_LT:
  case OPERATOR_LTE:
  case OPERATOR_GT:
  case OPERATOR_GTE:
    if (c->bound.rule != BOUND_BYTES && json_type(value) == JSON_STRING) return bound_is_met(c, value);
    /* A value that cannot be compared with the operand fails all four comparisons. */
    return compare(o, value, &difference) && comparison_holds(c->op, difference);
  case OPERATOR_CONTAINS:
  case OPERATOR_STARTS_WITH:
  case OPERATOR_ENDS_WITH:
  case OPERATOR_EQ_CONTAINER:
  case OPERATOR_FIELDS:
  case OPERATOR_ANY:
  case OPERATOR_ID_TEST:
  case OPERATOR_OR:
    break;
  }
  assert(false && "the operator takes steps");
  return false;
}

/* ---- Sifting ----
 *
 * Most documents of a scan fail, and their bytes often show that in a fraction of the time of a walk. These
 * functions return true only if they are sure. */

enum {
  SIFTED_BYTES_MAX = 4096,      /* of a document */
  SIFTED_FIELD_BYTES_MAX = 512, /* the same for a field: in a longer document, a walk may stop much earlier */
  SIFTED_WANTED_BYTES_MAX = 64,
  SIFTED_TESTS_MAX = 4, /* words, conditions, and alternatives of a choice */
  SIFTED_TRIES_MAX = 16,
  SIFTED_BYTES_PER_UNIT = 16,
};

static bool can_sift(struct slice document, struct slice wanted) {
  return wanted.n > 0 && wanted.n <= SIFTED_WANTED_BYTES_MAX && wanted.n + SIEVE_BYTES_MIN <= document.n;
}

/* Escapes and other scripts can spell a folded text in many ways, but plain ASCII only in two cases. */
__attribute__((hot)) static bool lacks_text(struct slice document, struct slice folded, size_t *budget) {
  size_t tries = SIFTED_TRIES_MAX;
  if (!can_sift(document, folded)) return false;
  budget_spend(budget, document.n / SIFTED_BYTES_PER_UNIT);
  return sieve_find_candidate(document, document.at, folded, &tries) == NULL &&
         sieve_needs_no_decoding(document, true);
}

/* A name that begins so cannot be the text between two strings, as `:` or `,` can. */
static bool begins_plainly(struct slice name) {
  const uint8_t first = (uint8_t)name.at[0];
  return first >= 0x80 || first == '_' || (uint8_t)((first | 0x20) - 'a') < 26;
}

/* Tests the value of every field that has the last name of the path, at any depth. A name that begins plainly
 * is no index of an array. */
static bool lacks_value(struct slice document, const struct json_path *path, const struct condition *c,
                        size_t *budget) {
  const struct slice name = path->steps[path->n - 1].name;
  if (!can_sift(document, name) || !begins_plainly(name)) return false;
  budget_spend(budget, document.n / SIFTED_BYTES_PER_UNIT);
  if (!sieve_needs_no_decoding(document, false)) return false;
  const char *end = document.at + document.n;
  size_t tries = SIFTED_TRIES_MAX;
  for (const char *at = document.at; (at = sieve_find_candidate(document, at + 1, name, &tries)) != NULL;) {
    if (tries == 0) return false;
    if (at[-1] != '"' || at + name.n == end || at[name.n] != '"') continue;
    if (scan_unescaped(at, at + name.n) != at + name.n) continue; /* it spans several strings */
    const char *colon = scan_white(at + name.n + 1, end);
    if (*colon != ':') continue;
    const char *value = scan_white(colon + 1, end);
    const struct slice found = {value, (size_t)(scan_value(value, end) - value)};
    if (meets(c, found, budget) || (c->ambiguities != 0 && condition_find_ambiguity(c, found) != 0))
      return false;
    at = value - 1;
  }
  return true;
}

static inline bool field_fails_by_bytes(const struct condition *c, struct slice document, bool is_far,
                                        size_t *budget) {
  if (c->is_negated || c->op == OPERATOR_FIELDS) return false;
  if (needs_text(c) && lacks_text(document, slice_of_bytes(&c->operands[0].folded), budget)) return true;
  if (document.n > SIFTED_FIELD_BYTES_MAX && !is_far) return false;
  return !takes_steps(c) && lacks_value(document, &c->field, c, budget);
}

/* Only the first condition of each alternative is tested, and only if the alternatives are few. */
static bool choice_fails_by_bytes(const struct condition *choice, struct slice document, size_t *budget) {
  size_t n = 0;
  for (const struct filter *alternative = choice->filters; alternative != NULL;
       alternative = alternative->next) {
    const struct condition *c = alternative->conditions;
    if (++n > SIFTED_TESTS_MAX || c == NULL || c->op == OPERATOR_OR) return false;
    if (!field_fails_by_bytes(c, document, false, budget)) return false;
  }
  return true;
}

__attribute__((hot)) bool evaluator_fails_by_bytes(const struct evaluator *e, struct slice document,
                                                   size_t *budget) {
  const struct query *q = e->query;
  /* If the latest walk has passed much of its document, one search of the bytes is probably cheaper. */
  const bool is_far = e->finder.walked_bytes > SIFTED_FIELD_BYTES_MAX;
  if (document.n > SIFTED_BYTES_MAX) return false;
  for (size_t i = 0; i < q->words_n && i < SIFTED_TESTS_MAX; i++)
    if (lacks_text(document, q->words[i], budget)) return true;
  size_t n = 0;
  for (const struct condition *c = query_conditions(q); c != NULL && n++ < SIFTED_TESTS_MAX; c = c->next)
    if (c->op == OPERATOR_OR ? choice_fails_by_bytes(c, document, budget)
                             : field_fails_by_bytes(c, document, is_far && n == 1, budget))
      return true;
  return false;
}

/* Returns false if the document fails. Sifting is wasted on documents that pass, so it pauses after some. */
static bool sift(struct evaluator *e, size_t *budget) {
  enum { PASSED_MAX = 8, PAUSE = 56 };
  e->sifted_n++;
  if (e->passed < PASSED_MAX && evaluator_fails_by_bytes(e, e->document, budget)) {
    e->passed = 0;
    e->rejected_n++;
    return false;
  }
  e->passed = (e->passed + 1) % (PASSED_MAX + PAUSE);
  return true;
}

/* ---- Evaluating ---- */

static enum evaluation evaluation_of(bool holds) {
  return holds ? EVALUATION_HOLDS : EVALUATION_FAILS;
}

static enum evaluation evaluate_string(struct evaluator *e, const struct condition *c,
                                       enum search_place place, struct slice value, size_t *budget) {
  if (json_type(value) != JSON_STRING) return EVALUATION_FAILS;
  if (!e->is_within) e->operand = 0;
  for (; e->operand < c->operands_n; e->operand++) {
    if (!c->operands[e->operand].is_text) {
      budget_spend(budget, 1);
      continue;
    }
    if (!e->is_within)
      search_begin(&e->search, place, slice_of_bytes(&c->operands[e->operand].folded), value);
    const enum searched searched = search_step(&e->search, budget);
    e->is_within = searched == SEARCHED_MORE;
    if (searched != SEARCHED_NOT_FOUND) return e->is_within ? EVALUATION_MORE : EVALUATION_HOLDS;
  }
  return EVALUATION_FAILS;
}

/* An array contains an operand if one of its elements equals it. */
static enum evaluation evaluate_array(struct evaluator *e, const struct condition *c, struct slice value,
                                      size_t *budget) {
  struct slice element;
  if (!e->is_within) e->elements = json_open(value);
  e->is_within = false;
  while (json_next_element(&e->elements, &element)) {
    if (condition_has_operand(c, element)) return EVALUATION_HOLDS;
    budget_spend(budget, comparison_units(c, element) + element.n / BYTES_PER_UNIT);
    e->is_within = *budget == 0;
    if (e->is_within) return EVALUATION_MORE;
  }
  return EVALUATION_FAILS;
}

static enum evaluation evaluate_container(struct evaluator *e, const struct condition *c, struct slice value,
                                          struct slice wanted, size_t *budget) {
  bool is_equal;
  if (e->equality == NULL) e->equality = json_equality_new();
  /* An operand is short, but a second field may have any size. */
  if (c->op == OPERATOR_FIELDS) json_equality_set_seed(e->equality, c->other.seed);
  if (!e->is_within) json_equality_begin(e->equality, value, wanted);
  e->is_within = !json_equality_step(e->equality, budget, &is_equal);
  return e->is_within ? EVALUATION_MORE : evaluation_of(is_equal);
}

/* The state of an `any`. Its evaluator has an element in place of a document, and no query. */
struct element_evaluator {
  struct json_values elements;
  bool has_element; /* the evaluator has not finished with the current element */
  struct evaluator evaluator;
};

static void begin_filter(struct evaluator *, const struct filter *);
static enum evaluation evaluate_filter(struct evaluator *, size_t *budget);

/* Keeps the latest ambiguity, but never replaces that of a period. A search of the collection may show the
 * period to be harmless, and the document may then match without the help of any other ambiguity. */
static void note_ambiguity(struct evaluator *e, struct found_ambiguity found) {
  if (e->ambiguity.condition == NULL || e->ambiguity.kind != AMBIGUITY_PERIOD) e->ambiguity = found;
}

static void begin_element(struct evaluator *e, const struct condition *any, struct slice element) {
  e->document = element;
  e->ambiguity.condition = NULL;
  e->is_within = false;
  e->has_values = false;
  begin_filter(e, any->filters);
  /* Other values than arrays and objects have no fields, like an empty object. */
  const bool has_fields = json_type(element) == JSON_OBJECT || json_type(element) == JSON_ARRAY;
  json_finder_begin(&e->finder, any->paths, has_fields ? element : slice_of("{}"));
}

static enum evaluation evaluate_elements(struct evaluator *e, const struct condition *c, struct slice array,
                                         size_t *budget) {
  if (e->element == NULL) e->element = memory_zalloc(sizeof *e->element);
  struct element_evaluator *any = e->element;
  if (!e->is_within) {
    json_values_begin(&any->elements, (struct json_path){c->field.steps, 0}, array, true);
    any->has_element = false;
    any->evaluator.is_strict = e->is_strict;
  }
  enum evaluation evaluation = EVALUATION_FAILS;
  while (evaluation == EVALUATION_FAILS) {
    if (!any->has_element) {
      const enum json_values_result next = json_values_next(&any->elements, budget);
      if (next == JSON_VALUES_MORE) evaluation = EVALUATION_MORE;
      if (next != JSON_VALUES_NEXT) break;
      begin_element(&any->evaluator, c, any->elements.value);
    }
    evaluation = json_finder_step(&any->evaluator.finder, budget) ? evaluate_filter(&any->evaluator, budget)
                                                                  : EVALUATION_MORE;
    any->has_element = evaluation == EVALUATION_MORE;
    if (any->evaluator.ambiguity.condition != NULL) note_ambiguity(e, any->evaluator.ambiguity);
  }
  e->is_within = evaluation == EVALUATION_MORE;
  return evaluation;
}

/* An ambiguous value first lets its document match, and counts against it in the strict evaluation. */
static enum evaluation evaluate_ambiguity(struct evaluator *e, struct found_ambiguity found, size_t *budget) {
  budget_spend(budget, CONDITION_UNITS);
  note_ambiguity(e, found);
  return evaluation_of(e->is_strict == found.condition->excludes);
}

/* Tests one value against the positive form of a condition. value.at is NULL for a missing field. */
static enum evaluation evaluate_value(struct evaluator *e, const struct condition *c, struct slice value,
                                      size_t *budget) {
  const enum ambiguity ambiguity =
      c->ambiguities != 0 && !e->is_within ? condition_find_ambiguity(c, value) : 0;
  if (ambiguity != 0)
    return evaluate_ambiguity(e, (struct found_ambiguity){c, ambiguity, .value = value}, budget);
  if (value.at == NULL) return EVALUATION_FAILS;

  /* Operators that walk through a string or a container may pause. meets() decides the others at once. */
  switch (c->op) {
  case OPERATOR_EQ_CONTAINER:
    if (json_type(value) != c->operands[0].type) return EVALUATION_FAILS;
    return evaluate_container(e, c, value, c->operands[0].scalar, budget);
  case OPERATOR_ANY:
    if (json_type(value) != JSON_ARRAY) return EVALUATION_FAILS;
    return evaluate_elements(e, c, value, budget);
  case OPERATOR_ID_TEST: {
    struct derivation *derivation = e->query->derivation;
    const enum evaluation evaluation = derivation != NULL && c->test == &derivation->test
                                           ? derivation->evaluate(derivation, e, !e->is_within, budget)
                                           : c->test->evaluate(c->test, value, budget);
    e->is_within = evaluation == EVALUATION_MORE;
    return evaluation;
  }
  case OPERATOR_CONTAINS:
    if (json_type(value) == JSON_ARRAY) return evaluate_array(e, c, value, budget);
    return evaluate_string(e, c, SEARCH_ANYWHERE, value, budget);
  case OPERATOR_STARTS_WITH:
    return evaluate_string(e, c, SEARCH_BEGINNING, value, budget);
  case OPERATOR_ENDS_WITH:
    return evaluate_string(e, c, SEARCH_END, value, budget);
  case OPERATOR_EQ:
  case OPERATOR_LT:
  case OPERATOR_LTE:
  case OPERATOR_GT:
  case OPERATOR_GTE:
  case OPERATOR_PREFIX:
  case OPERATOR_EXISTS:
  case OPERATOR_NOT_NULL:
  case OPERATOR_EQ_CASELESS:
  case OPERATOR_FIELDS:
  case OPERATOR_OR:
    break;
  }
  return evaluation_of(meets(c, value, budget));
}

/* Returns true if a name in the condition's path has met an array, whose elements it then tests. */
static bool has_entered_array(const struct evaluator *e, const struct condition *c) {
  return e->finder.in_arrays != 0 && c->field.n > 0 && (e->finder.in_arrays >> c->path & 1) != 0 &&
         c->test == NULL;
}

/* Tests the values of a field whose path leads through an array, until one meets the positive form of the
 * condition. */
static enum evaluation evaluate_any_value(struct evaluator *e, const struct condition *c, size_t *budget) {
  enum evaluation evaluation = EVALUATION_FAILS;
  if (!e->has_values) {
    e->has_met_value = false;
    if (has_entered_array(e, c))
      json_values_begin_in_arrays(&e->values, c->field,
                                  e->origins != NULL ? e->origins[c->path].text : e->document, false);
    else if (c->test == NULL)
      json_values_begin_in_arrays(&e->values, c->rest, e->finder.found[c->path], false);
    else
      json_values_begin(&e->values, c->rest, e->finder.found[c->path], false);
  }
  while (evaluation == EVALUATION_FAILS) {
    const enum json_values_result next =
        e->is_within ? JSON_VALUES_NEXT : json_values_next(&e->values, budget);
    if (next == JSON_VALUES_END) break;
    e->has_met_value |= next == JSON_VALUES_NEXT;
    evaluation = next == JSON_VALUES_MORE ? EVALUATION_MORE : evaluate_value(e, c, e->values.value, budget);
  }
  e->has_values = evaluation == EVALUATION_MORE;
  return e->has_values || e->has_met_value ? evaluation : evaluate_value(e, c, (struct slice){0}, budget);
}

/* Tests the positive form of a comparison of two fields. */
static enum evaluation evaluate_two_fields(struct evaluator *e, const struct condition *c, size_t *budget) {
  const struct slice value = e->finder.found[c->path], other = e->finder.found[c->other.path];
  if (c->ambiguities != 0) {
    const bool is_in_array = (e->finder.in_arrays & (bit_at(c->path) | bit_at(c->other.path))) != 0;
    const enum ambiguity ambiguity =
        is_in_array ? c->ambiguities & AMBIGUITY_IN_ARRAY : two_fields_find_ambiguity(c, value, other);
    if (ambiguity != 0)
      return evaluate_ambiguity(e, (struct found_ambiguity){c, ambiguity, value, other}, budget);
  }
  if (two_fields_are_containers(c, value, other)) return evaluate_container(e, c, value, other, budget);
  return evaluation_of(two_fields_meet(c, value, other, budget));
}

static enum evaluation evaluate_condition(struct evaluator *e, const struct condition *c, size_t *budget) {
  enum evaluation positive;
  if (c->op == OPERATOR_FIELDS)
    positive = evaluate_two_fields(e, c, budget);
  else if (c->rest.n > 0 || has_entered_array(e, c))
    positive = evaluate_any_value(e, c, budget);
  else
    positive = evaluate_value(e, c, c->field.n > 0 ? e->finder.found[c->path] : e->document, budget);
  if (positive == EVALUATION_MORE) return positive;
  return evaluation_of((positive == EVALUATION_HOLDS) != c->is_negated);
}

enum evaluation evaluate_field(struct evaluator *e, const struct condition *c, struct slice value,
                               size_t *budget) {
  assert(c->op != OPERATOR_FIELDS);
  if (value.n > SIFTED_BYTES_MAX) return EVALUATION_MORE;
  if (needs_text(c) && lacks_text(value, slice_of_bytes(&c->operands[0].folded), budget))
    return EVALUATION_FAILS;
  if (c->rest.n > 1 && value.at[0] == '[' && !takes_steps(c) && lacks_value(value, &c->field, c, budget))
    return EVALUATION_FAILS;
  evaluator_begin(e, (struct slice){0});
  e->finder.found[c->path] = value;
  e->finder.in_arrays = 0;
  budget_spend(budget, 1);
  const enum evaluation evaluation =
      c->rest.n > 0 ? evaluate_any_value(e, c, budget) : evaluate_value(e, c, value, budget);
  return e->ambiguity.condition == NULL ? evaluation : EVALUATION_MORE;
}

static void begin_filter(struct evaluator *e, const struct filter *filter) {
  e->filter = filter;
  e->condition = filter != NULL ? filter->conditions : NULL;
}

/* Walks through the tree, and stops at the first alternative that holds and the first condition that fails.
 * The current condition is all that it needs to continue after a pause. */
static enum evaluation evaluate_filter(struct evaluator *e, size_t *budget) {
  for (;;) {
    const struct filter *filter = e->filter;
    const struct condition *c = e->condition;
    if (c == NULL) {
      /* All conditions of this filter hold. If it is an alternative, its choice holds too. */
      if (filter->choice == NULL) return EVALUATION_HOLDS;
      if (!e->is_strict) e->held[filter->number / 64] |= UINT64_C(1) << filter->number % 64;
      e->filter = filter->choice->within;
      e->condition = filter->choice->next;
      continue;
    }
    if (c->op == OPERATOR_OR && c->filters != NULL) {
      begin_filter(e, c->filters);
      continue;
    }
    if (*budget == 0) return EVALUATION_MORE;
    /* A choice that gets here has no alternatives. */
    const enum evaluation evaluation =
        c->op == OPERATOR_OR ? EVALUATION_FAILS : evaluate_condition(e, c, budget);
    if (evaluation == EVALUATION_MORE) return evaluation;
    budget_spend(budget, 1); /* a missing field costs nothing else */
    if (evaluation == EVALUATION_HOLDS) {
      e->condition = c->next;
      continue;
    }
    /* This filter fails. If it is the last alternative, the filter around its choice fails too. */
    while (filter->choice != NULL && filter->next == NULL) filter = filter->choice->within;
    if (filter->choice == NULL) return EVALUATION_FAILS;
    begin_filter(e, filter->next);
  }
}

/* Moves e->rest on to the next value of the fields that the search is limited to. */
static enum json_values_result next_searched_value(struct evaluator *e, size_t *budget) {
  for (;;) {
    const enum json_values_result next =
        e->searched > 0 ? json_values_next(&e->values, budget) : JSON_VALUES_END;
    e->rest = next == JSON_VALUES_NEXT ? e->values.value : (struct slice){0};
    if (next != JSON_VALUES_END || e->searched == e->query->searched_n) return next;
    const struct query_field *field = &e->query->searched[e->searched++];
    json_values_begin_found(&e->values, &e->finder, &e->query->paths, field->path, field->rest, e->document,
                            false);
  }
}

/* Is the current word of the query in a string of the document, or of the searched fields? */
static enum evaluation evaluate_word(struct evaluator *e, size_t *budget) {
  const struct slice word = e->query->words[e->word];
  if (!e->is_likely && e->query->searched_n > 0) { /* the fields are found already, and mostly shorter */
    e->is_likely = true;
    e->rest = (struct slice){0};
    e->searched = 0;
  } else if (!e->is_likely) {
    /* Escapes are in strings only, so the whole document can be searched as if it were one string. Most
     * documents do not have the word, and need no closer look. */
    if (!e->is_within) search_begin(&e->search, SEARCH_ANYWHERE, word, e->document);
    const enum searched searched = search_step(&e->search, budget);
    e->is_within = searched == SEARCHED_MORE;
    e->is_likely = searched == SEARCHED_FOUND;
    e->rest = e->document;
    e->searched = 0;
    if (!e->is_likely) return e->is_within ? EVALUATION_MORE : EVALUATION_FAILS;
  }
  /* Search the strings one by one, since a word in the name of a field does not count. */
  for (;;) {
    if (*budget == 0) return EVALUATION_MORE;
    if (e->is_within) {
      const enum searched searched = search_step(&e->search, budget);
      if (searched == SEARCHED_FOUND) return EVALUATION_HOLDS;
      e->is_within = searched == SEARCHED_MORE;
      continue;
    }
    const size_t before = e->rest.n;
    struct slice string;
    bool is_name;
    if (!json_next_string(&e->rest, &string, &is_name)) {
      if (next_searched_value(e, budget) == JSON_VALUES_END) return EVALUATION_FAILS;
      continue;
    }
    budget_spend(budget, (before - e->rest.n) / BYTES_PER_UNIT);
    if (!is_name) search_begin(&e->search, SEARCH_ANYWHERE, word, string);
    e->is_within = !is_name;
  }
}

void evaluator_open(struct evaluator *e, const struct query *query) {
  memset(e, 0, offsetof(struct evaluator, finder));
  e->query = query;
  /* Only these are read before the first walk: by the sieve, and after evaluator_begin_with_fields(). */
  e->finder.walked_bytes = 0;
  e->finder.depth = 0;
}

__attribute__((hot)) void evaluator_begin(struct evaluator *e, struct slice document) {
  e->document = document;
  e->word = 0;
  e->is_within = false;
  e->is_likely = false;
  e->is_sifted = false;
  e->has_values = false;
  e->is_strict = false;
  e->ambiguity.condition = NULL;
}

void evaluator_begin_match(struct evaluator *e, struct slice document) {
  evaluator_begin(e, document);
  e->is_sifted = true;
  e->condition = NULL;
  e->word = e->query->words_n;
  json_finder_begin(&e->finder, &e->query->paths, document);
}

void evaluator_begin_at(struct evaluator *e, struct slice document, const struct condition *first) {
  uint64_t paths = e->query->derivation != NULL ? e->query->derivation->read_paths : 0;
  assert(first->within == e->query->filter && e->query->words_n == 0);
  for (const struct condition *c = first; c != NULL; c = c->next) {
    assert(c->op != OPERATOR_OR);
    paths |= bit_at(c->path);
    if (c->op == OPERATOR_FIELDS) paths |= bit_at(c->other.path);
  }
  evaluator_begin_with_fields(e, document);
  e->condition = first;
  json_finder_begin(&e->finder, &e->query->paths, document);
  json_finder_restrict(&e->finder, paths);
}

void evaluator_begin_with_fields(struct evaluator *e, struct slice document) {
  evaluator_begin(e, document);
  e->is_sifted = true;
  begin_filter(e, e->query->filter);
}

void evaluator_begin_derivation(struct evaluator *e, struct slice document) {
  evaluator_begin_with_fields(e, document);
  e->condition = e->query->derivation->test.condition;
  e->word = e->query->words_n;
}

/* Begins or continues the strict evaluation of a match. */
static enum evaluation evaluate_strictly(struct evaluator *e, size_t *budget) {
  if (!e->is_strict) {
    e->is_strict = true;
    e->ambiguity.condition = NULL;
    begin_filter(e, e->query->filter);
  }
  const enum evaluation strictly = evaluate_filter(e, budget);
  if (strictly == EVALUATION_MORE) return EVALUATION_MORE;
  assert(strictly == EVALUATION_HOLDS || e->ambiguity.condition != NULL);
  if (strictly == EVALUATION_HOLDS) e->ambiguity.condition = NULL;
  return EVALUATION_HOLDS;
}

__attribute__((hot)) enum evaluation evaluator_step(struct evaluator *e, size_t *budget) {
  const struct query *q = e->query;
  if (e->is_strict) return evaluate_strictly(e, budget);
  if (!e->is_sifted) {
    if (!sift(e, budget)) return EVALUATION_FAILS;
    e->is_sifted = true;
    json_finder_begin(&e->finder, &q->paths, e->document);
    begin_filter(e, q->filter);
    if (q->alternatives_n > 0) memset(e->held, 0, sizeof e->held);
  }
  if (!json_finder_step(&e->finder, budget)) return EVALUATION_MORE;
  const enum evaluation filtered = e->condition != NULL ? evaluate_filter(e, budget) : EVALUATION_HOLDS;
  if (filtered != EVALUATION_HOLDS) return filtered;
  for (; e->word < q->words_n; e->word++) {
    const enum evaluation evaluation = evaluate_word(e, budget);
    if (evaluation != EVALUATION_HOLDS) return evaluation;
    e->is_within = false;
    e->is_likely = false;
  }
  if (e->checks_ambiguities && e->ambiguity.condition != NULL) return evaluate_strictly(e, budget);
  return EVALUATION_HOLDS;
}

bool evaluator_chose(const struct evaluator *e, const struct filter *filter) {
  for (; filter->choice != NULL; filter = filter->choice->within)
    if ((e->held[filter->number / 64] >> filter->number % 64 & 1) == 0) return false;
  return true;
}

void evaluator_close(struct evaluator *e) {
  search_close(&e->search);
  json_values_close(&e->values);
  json_equality_free(e->equality);
  if (e->element != NULL) {
    json_values_close(&e->element->elements);
    evaluator_close(&e->element->evaluator);
  }
  free(e->element);
  e->equality = NULL;
  e->element = NULL;
}
