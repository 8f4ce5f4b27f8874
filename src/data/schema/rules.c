/* Runs the rules of a schema over a document's tape.
 *
 * A stack of frames takes the place of recursion, so that the work can pause anywhere. A frame applies one
 * node to one value. Most rules need all their subschemas to hold, so a violation simply ends their frames
 * too. Others, such as anyOf, *try* a subschema: their frame waits, and receives the verdict.
 *
 * Work is counted only where it makes progress, so the total is the same in slices of any size.
 *
 * The tape takes 16 bytes for each value and name. Numbers are compared as doubles where rounding cannot
 * change their order, and otherwise digit by digit; multipleOf takes the remainder of the digits. Arrays and
 * objects are compared by their 128-bit digests (digest.h). */
#include "schema/validator.h"

#include <assert.h>

/* The units of work in this file are rough estimates. They count towards the limit on work, so changing them
 * changes which documents a node refuses. */
enum { VALUE_UNITS = 6, RULE_UNITS = 2, NAME_UNITS = 6 };
#define UNTRACKED UINT32_MAX

static enum outcome violate(struct schema_validator *v, enum keyword keyword, uint32_t value,
                            uint32_t operand) {
  v->violation = (struct violation){.keyword = keyword, .value = value, .operand = operand};
  return BROKEN;
}

static inline enum outcome require(struct schema_validator *v, const struct frame *f, bool holds) {
  return holds ? HOLDS : violate(v, f->rule->keyword, f->value, f->rule->operand);
}

/* ---- Frames ---- */

static inline uint32_t tracking_words(const struct schema_validator *v, uint32_t value) {
  return tape_size(&v->tape, value) / 64 + 1;
}

static inline void mark_evaluated(struct schema_validator *v, const struct frame *f, uint32_t index) {
  if (f->tracking != UNTRACKED) v->evaluated.at[f->tracking + index / 64] |= UINT64_C(1) << index % 64;
}

static enum outcome check_other_type(struct schema_validator *v, const struct node *node, uint32_t value,
                                     enum keyword keyword) {
  if ((node->types & TYPE_INTEGER) != 0 && tape_type(&v->tape, value) == JSON_NUMBER) {
    const struct slice number = tape_text(&v->tape, value);
    if (!number_is_within_limits(number)) return exceed(v, VIOLATION_NUMBER_LIMIT, value);
    v->work += number.n;
    if (number_is_whole(number)) return HOLDS;
  }
  violate(v, node->types != 0 ? KEYWORD_TYPE : keyword, value, 0);
  v->violation.kind = node->types != 0 ? VIOLATION_RULE : VIOLATION_FORBIDDEN;
  v->violation.types = node->types;
  return BROKEN;
}

/* Applies a subschema to a value, for that keyword. Returns the verdict if it is known at once, as
 * for a node without rules. Otherwise it pushes a frame and returns AGAIN. */
static inline enum outcome apply(struct schema_validator *v, uint32_t subschema, uint32_t value,
                                 enum keyword keyword) {
  const struct node *node = schema_node(v->schema, subschema);
  const struct token *token = &v->tape.tokens.at[value];
  const unsigned type = 1U << token->type;
  v->work += VALUE_UNITS;
  if ((node->types & type) == 0 && check_other_type(v, node, value, keyword) == BROKEN) return BROKEN;
  if (node->n_rules == 0) return HOLDS;

  bool is_tracked = false;
  if (token->type >= JSON_ARRAY) {
    const struct frame *outer = v->frames.n > 0 ? &v->frames.at[v->frames.n - 1] : NULL;
    /* An outer frame that tracks the items needs more than a remembered verdict. */
    const bool reports_items = outer != NULL && outer->value == value && outer->tracking != UNTRACKED;
    is_tracked = reports_items || (node->tracked_types & type) != 0;
    /* A $ref may have applied this node to this value before; see schema_validator.failure. */
    if (v->failure.node == node && v->failure.value == value) {
      v->violation = v->failure.violation;
      return BROKEN;
    }
    if (token->satisfied == v->schema->meanings[subschema].node && !reports_items) return HOLDS;
  }
  struct frame *f = ARRAY_PUSH(v->frames);
  f->node = node;
  f->rule = &v->schema->rules.at[node->first_rule];
  f->rules_end = f->rule + node->n_rules;
  f->value = value;
  f->tracking = is_tracked ? v->evaluated.n : UNTRACKED;
  f->n_required = 0;
  f->progress = (struct progress){0};
  if (is_tracked) {
    /* The frame gets its own bits, since they count for the outer frame only if this one passes. */
    const uint32_t words = tracking_words(v, value);
    v->evaluated.n += words;
    ARRAY_RESERVE(v->evaluated, v->evaluated.n);
    memset(&v->evaluated.at[f->tracking], 0, words * sizeof *v->evaluated.at);
    v->work += words;
  }
  return AGAIN;
}

/* Applies a subschema, and has the frame wait for the verdict. */
static enum outcome try_subschema(struct schema_validator *v, struct frame *f, uint32_t subschema,
                                  uint32_t value) {
  f->progress.is_waiting = true;
  v->n_waiting++;
  v->has_passed = true;
  return apply(v, subschema, value, f->rule->keyword) == BROKEN ? BROKEN : AGAIN;
}

/* Returns true if the frame was waiting; validator.has_passed is then its verdict. */
static bool take_verdict(struct schema_validator *v, struct frame *f) {
  if (!f->progress.is_waiting) return false;
  f->progress.is_waiting = false;
  v->n_waiting--;
  return true;
}

static inline void pass_frame(struct schema_validator *v) {
  const struct frame *f = &v->frames.at[--v->frames.n];
  v->has_passed = true;
  if (f->node->is_target)
    v->tape.tokens.at[f->value].satisfied = (uint16_t)(f->node - v->schema->nodes.at + 1);
  if (f->tracking == UNTRACKED) return;
  if (v->frames.n > 0 && f[-1].value == f->value && f[-1].tracking != UNTRACKED)
    for (uint32_t i = 0; i < tracking_words(v, f->value); i++)
      v->evaluated.at[f[-1].tracking + i] |= v->evaluated.at[f->tracking + i];
  v->evaluated.n = f->tracking;
}

/* Ends the frames above the innermost one that waits. Returns false if the violation is final. */
static bool fail_frames(struct schema_validator *v) {
  if (v->n_waiting == 0 || v->violation.kind == VIOLATION_NUMBER_LIMIT) return false;
  for (const struct frame *f = &v->frames.at[v->frames.n - 1]; !f->progress.is_waiting; f--, v->frames.n--) {
    if (f->rule->keyword == KEYWORD_TAG) v->violation.tagged = f->value + 1;
    if (f->tracking != UNTRACKED) v->evaluated.n = f->tracking;
    if (!f->node->is_target || tape_type(&v->tape, f->value) < JSON_ARRAY) continue;
    v->failure.node = f->node;
    v->failure.value = f->value;
    v->failure.violation = v->violation;
  }
  v->has_passed = false;
  return true;
}

/* Returns false when the rule has been through all items of the frame's value. */
static inline bool has_item(const struct schema_validator *v, struct frame *f) {
  if (f->progress.item == 0) f->progress.item = f->value + 1;
  return f->progress.item < v->tape.tokens.at[f->value].end;
}

/* Returns the current element, or the current field's value, and moves on. */
static inline uint32_t take_item(struct schema_validator *v, struct frame *f, bool is_field) {
  const uint32_t value = f->progress.item + is_field;
  f->progress.item = tape_next(&v->tape, value);
  f->progress.index++;
  v->work++;
  return value;
}

/* Returns false when the rule has been through all elements or fields of an operand. */
static inline bool has_option(const struct schema_validator *v, struct frame *f, uint32_t operand) {
  if (f->progress.option == 0) f->progress.option = operand + 1;
  return f->progress.option < tape_next(&v->schema->tape, operand);
}

static inline uint32_t take_option(const struct schema_validator *v, struct frame *f) {
  const uint32_t option = f->progress.option;
  f->progress.option = tape_next(&v->schema->tape, option);
  return option;
}

/* Looks a string of the document up in a container of the schema. */
static inline uint32_t find(struct schema_validator *v, uint32_t container, uint32_t string) {
  const struct slice text = tape_text(&v->tape, string);
  v->work += NAME_UNITS + smaller_of(text.n, SCHEMA_BYTES_MAX) / 8;
  return schema_find(v->schema, container, text);
}

/* ---- Values ---- */

static enum outcome check_number(struct schema_validator *v, const struct frame *f) {
  const struct rule *rule = f->rule;
  const struct slice number = tape_text(&v->tape, f->value);
  if (!number_is_within_limits(number)) return exceed(v, VIOLATION_NUMBER_LIMIT, f->value);
  v->work += number.n;
  if (rule->keyword == KEYWORD_MULTIPLE_OF) {
    v->work += 4 * VALUE_UNITS + 2 * number.n;
    return require(v, f, number_is_multiple(number, rule->divisor));
  }
  /* If the estimates are equal, or one is NaN, the digits decide. */
  const double estimate = number_estimate(number);
  int order = (estimate > rule->estimate) - (estimate < rule->estimate);
  if (order == 0) {
    const struct slice limit = tape_text(&v->schema->tape, rule->operand);
    order = json_numbers_compare(number, limit);
    v->work += VALUE_UNITS + limit.n;
  }
  if (rule->keyword == KEYWORD_MINIMUM) return require(v, f, order >= 0);
  if (rule->keyword == KEYWORD_EXCLUSIVE_MINIMUM) return require(v, f, order > 0);
  if (rule->keyword == KEYWORD_MAXIMUM) return require(v, f, order <= 0);
  return require(v, f, order < 0);
}

/* HOLDS: the digest is in digester.result. The numbers of a schema are always within the limits. */
static enum outcome make_digest(struct schema_validator *v, const struct tape *tape, uint32_t value) {
  while (!is_paused(v)) {
    const enum digest_progress progress = digester_step(&v->digester, tape, value, &v->work);
    if (progress == DIGEST_DONE) return HOLDS;
    if (progress == DIGEST_BAD_NUMBER) return exceed(v, VIOLATION_NUMBER_LIMIT, v->digester.token);
  }
  return AGAIN;
}

/* Compares the value with a constant of its type. An array or object is digested once for all constants. */
static enum outcome compare(struct schema_validator *v, struct frame *f, uint32_t constant, bool *is_equal) {
  const struct tape *constants = &v->schema->tape;
  const enum json_type type = tape_type(constants, constant);
  if (type < JSON_ARRAY) {
    const struct slice value = tape_text(&v->tape, f->value), wanted = tape_text(constants, constant);
    if (type == JSON_NUMBER && !number_is_within_limits(value))
      return exceed(v, VIOLATION_NUMBER_LIMIT, f->value);
    *is_equal = type == JSON_NUMBER ? json_numbers_equal(value, wanted) : slice_equal(value, wanted);
    v->work += type == JSON_NUMBER ? value.n + wanted.n : wanted.n / 16;
    return HOLDS;
  }
  if (tape_size(&v->tape, f->value) != tape_size(constants, constant)) return HOLDS;
  if (!f->progress.is_evaluated) {
    const enum outcome outcome = make_digest(v, &v->tape, f->value);
    if (outcome != HOLDS) return outcome;
    v->digest = v->digester.result;
    f->progress.is_evaluated = true;
  }
  const enum outcome outcome = make_digest(v, constants, constant);
  *is_equal = digest_equal(v->digest, v->digester.result);
  return outcome;
}

static enum outcome check_constants(struct schema_validator *v, struct frame *f) {
  const struct tape *constants = &v->schema->tape;
  const uint32_t operand = f->rule->operand;
  const enum json_type type = tape_type(&v->tape, f->value);
  if (f->rule->keyword == KEYWORD_ENUM && type == JSON_STRING)
    return require(v, f, find(v, operand, f->value) != 0);
  if (f->rule->keyword == KEYWORD_CONST) f->progress.option = operand;
  for (; has_option(v, f, operand); take_option(v, f), v->work += RULE_UNITS) {
    if (is_paused(v)) return AGAIN;
    if (tape_type(constants, f->progress.option) != type) continue;
    bool is_equal = false;
    const enum outcome outcome = compare(v, f, f->progress.option, &is_equal);
    if (outcome != HOLDS || is_equal) return outcome;
  }
  return require(v, f, false);
}

static inline enum match match(struct schema_validator *v, uint32_t pattern, uint32_t string) {
  return matcher_step(&v->matcher, &v->schema->patterns, v->schema->meanings[pattern].pattern,
                      tape_text(&v->tape, string), &v->work);
}

/* ---- Arrays ---- */

static enum outcome check_items(struct schema_validator *v, struct frame *f) {
  const struct rule *rule = f->rule;
  while (has_item(v, f)) {
    if (is_paused(v)) return AGAIN;
    const bool is_prefix = rule->prefix != 0 && has_option(v, f, rule->prefix);
    const uint32_t subschema = is_prefix ? take_option(v, f) : rule->operand;
    if (subschema == 0) break;
    mark_evaluated(v, f, f->progress.index);
    const enum outcome outcome =
        apply(v, subschema, take_item(v, f, false), is_prefix ? KEYWORD_PREFIX_ITEMS : KEYWORD_ITEMS);
    if (outcome != HOLDS) return outcome;
  }
  return HOLDS;
}

static enum outcome check_contains(struct schema_validator *v, struct frame *f) {
  const uint32_t min = f->rule->contains.min, max = f->rule->contains.max;
  /* Each call tries one element, and the next call counts its verdict. */
  const bool has_verdict = take_verdict(v, f);
  if (has_verdict && v->has_passed) {
    f->progress.count++;
    mark_evaluated(v, f, f->progress.index - 1);
  }
  const uint32_t count = f->progress.count;
  /* maxContains and unevaluatedItems need to know of every match. */
  const bool needs_all_matches = max != UINT32_MAX || f->tracking != UNTRACKED;
  const bool is_decided = count > max || (count >= min && !needs_all_matches);
  if (!is_decided && has_item(v, f)) return try_subschema(v, f, f->rule->operand, take_item(v, f, false));
  if (count >= min && count <= max) return HOLDS;
  if (count > max) {
    violate(v, KEYWORD_MAX_CONTAINS, f->value, 0);
    v->violation.numbers[0] = max;
  } else {
    violate(v, min > 1 ? KEYWORD_MIN_CONTAINS : KEYWORD_CONTAINS, f->value, 0);
    v->violation.numbers[0] = min;
  }
  return BROKEN;
}

static enum outcome check_unique(struct schema_validator *v, struct frame *f) {
  const uint32_t count = tape_size(&v->tape, f->value);
  if (count < 2) return HOLDS;
  if (f->progress.item == 0) {
    digest_set_begin(&v->digests, count);
    v->work += count / 8;
  }
  for (uint32_t earlier; has_item(v, f); take_item(v, f, false)) {
    const enum outcome outcome = make_digest(v, &v->tape, f->progress.item);
    if (outcome != HOLDS) return outcome;
    v->work += 2 * NAME_UNITS;
    if (digest_set_add(&v->digests, v->digester.result, &earlier)) continue;
    require(v, f, false);
    v->violation.numbers[0] = earlier;
    v->violation.numbers[1] = f->progress.index;
    return BROKEN;
  }
  return HOLDS;
}

/* ---- Objects ---- */

/* A schema may name the id in only some of its parts. The others must still allow it. */
static bool is_id(const struct schema_validator *v, const struct frame *f, uint32_t name) {
  return f->value == 0 && !v->is_part && slice_is(tape_text(&v->tape, name), "id");
}

static enum outcome check_tag(struct schema_validator *v, struct frame *f) {
  const struct slice wanted = tape_text(&v->schema->tape, f->rule->operand);
  while (v->n_waiting > 0 && !f->progress.is_evaluated && has_item(v, f)) {
    if (is_paused(v)) return AGAIN;
    const uint32_t value = take_item(v, f, true);
    v->work += wanted.n / 16;
    if (!slice_equal(tape_text(&v->tape, value - 1), wanted)) continue;
    f->progress.is_evaluated = true;
    /* An array or object would be checked twice, at each of its levels. */
    return tape_type(&v->tape, value) < JSON_ARRAY ? apply(v, f->rule->operand + 1, value, KEYWORD_PROPERTIES)
                                                   : HOLDS;
  }
  return HOLDS;
}

static enum outcome check_names(struct schema_validator *v, struct frame *f) {
  while (has_item(v, f)) {
    if (is_paused(v)) return AGAIN;
    const uint32_t name = take_item(v, f, true) - 1;
    const enum outcome outcome =
        is_id(v, f, name) ? HOLDS : apply(v, f->rule->operand, name, KEYWORD_PROPERTY_NAMES);
    if (outcome != HOLDS) return outcome;
  }
  return HOLDS;
}

/* Fields mostly come in the schema's order, so the name behind the last one is tried before the hash table.
 */
static inline uint32_t find_property(struct schema_validator *v, struct progress *p, uint32_t properties,
                                     uint32_t name) {
  const struct tape *tape = &v->schema->tape;
  const uint32_t guess = p->expected != 0 ? p->expected : properties + 1;
  const struct slice text = tape_text(&v->tape, name);
  const bool is_right = guess < tape->tokens.at[properties].end && slice_equal(tape_text(tape, guess), text);
  const uint32_t property = is_right ? guess : find(v, properties, name);
  if (is_right) v->work += 1 + text.n / 16;
  if (property != 0) p->expected = tape_next(tape, property + 1);
  return property;
}

/* Returns the next subschema of patternProperties for the current field. With 0, it has paused or is done. */
static uint32_t next_pattern_property(struct schema_validator *v, struct frame *f) {
  struct progress *p = &f->progress;
  while (p->option < tape_next(&v->schema->tape, f->rule->properties.patterns) && !is_paused(v)) {
    const uint32_t pattern = p->option;
    const enum match found = match(v, pattern, p->item);
    if (found != MATCH_MORE) p->option = tape_next(&v->schema->tape, pattern + 1);
    if (found == MATCH_FOUND) return pattern + 1;
  }
  return 0;
}

/* Each field meets `properties`, then patternProperties, and if neither knows it, additionalProperties. */
static enum outcome check_fields(struct schema_validator *v, struct frame *f) {
  const struct rule *rule = f->rule;
  const uint32_t patterns = rule->properties.patterns;
  struct progress *p = &f->progress;
  while (has_item(v, f)) {
    if (is_paused(v)) return AGAIN;
    const uint32_t name = p->item;
    enum keyword keyword = KEYWORD_PROPERTIES;
    uint32_t subschema = 0;
    /* A field takes one round of this loop for `properties`, with option 0. In its further rounds, `option`
     * is the next pattern to try. Each round applies at most one subschema. */
    if (p->option == 0) {
      const uint32_t property = rule->operand != 0 ? find_property(v, p, rule->operand, name) : 0;
      if (v->schema->meanings[property].is_required) f->n_required++;
      if (property != 0) subschema = property + 1;
      p->is_evaluated = false;
      p->option = patterns + 1;
    } else {
      keyword = KEYWORD_PATTERN_PROPERTIES;
      subschema = next_pattern_property(v, f);
    }
    if (subschema != 0) p->is_evaluated = true;
    const bool is_last = patterns == 0 || p->option == tape_next(&v->schema->tape, patterns);
    if (is_last && !p->is_evaluated && !is_id(v, f, name)) {
      keyword = KEYWORD_ADDITIONAL_PROPERTIES;
      subschema = rule->properties.additional;
    }
    if (subschema != 0) mark_evaluated(v, f, p->index);
    /* The progress is saved first, since apply() may move this frame. */
    if (is_last) {
      take_item(v, f, true);
      p->option = 0;
    }
    if (subschema == 0) continue;
    const enum outcome outcome = apply(v, subschema, name + 1, keyword);
    /* The message for a forbidden field suggests a similar name from `properties`. */
    if (outcome == BROKEN) v->violation.numbers[0] = rule->operand;
    if (outcome != HOLDS) return outcome;
  }
  return HOLDS;
}

/* Checks that the object has each field of an array of names. `trigger` is the name that requires them, or 0.
 */
static enum outcome check_present(struct schema_validator *v, const struct frame *f, uint32_t names,
                                  uint32_t trigger) {
  const struct tape *tape = &v->schema->tape;
  if (v->search_item == 0) {
    if (v->seen.n < tape->tokens.n) {
      ARRAY_RESERVE(v->seen, tape->tokens.n);
      memset(v->seen.at + v->seen.n, 0, (tape->tokens.n - v->seen.n) * sizeof *v->seen.at);
      v->seen.n = tape->tokens.n;
    }
    v->search++;
    v->search_item = f->value + 1;
  }
  for (; v->search_item < tape_next(&v->tape, f->value);
       v->search_item = tape_next(&v->tape, v->search_item + 1)) {
    if (is_paused(v)) return AGAIN;
    v->seen.at[find(v, names, v->search_item)] = v->search;
  }
  v->search_item = 0;
  for (uint32_t name = names + 1; name < tape_next(tape, names); name++) {
    v->work++;
    if (v->seen.at[name] == v->search) continue;
    v->work += NAME_UNITS + tape_size(tape, name) / 8;
    if (schema_find(v->schema, names, tape_text(tape, name)) != name) continue; /* The array repeats it. */
    violate(v, f->rule->keyword, f->value, name);
    v->violation.numbers[0] = trigger;
    return BROKEN;
  }
  return HOLDS;
}

static enum outcome check_dependents(struct schema_validator *v, struct frame *f) {
  struct progress *p = &f->progress;
  while (has_item(v, f)) {
    if (is_paused(v)) return AGAIN;
    if (p->option == 0) p->option = find(v, f->rule->operand, p->item);
    const uint32_t trigger = p->option;
    const bool has_schema = f->rule->keyword == KEYWORD_DEPENDENT_SCHEMAS;
    enum outcome outcome = trigger != 0 && !has_schema ? check_present(v, f, trigger + 1, trigger) : HOLDS;
    if (outcome != HOLDS) return outcome;
    p->option = 0;
    take_item(v, f, true);
    if (trigger != 0 && has_schema) outcome = apply(v, trigger + 1, f->value, KEYWORD_DEPENDENT_SCHEMAS);
    if (outcome != HOLDS) return outcome;
  }
  return HOLDS;
}

static enum outcome check_unevaluated(struct schema_validator *v, struct frame *f) {
  const bool is_field = f->rule->keyword == KEYWORD_UNEVALUATED_PROPERTIES;
  while (has_item(v, f)) {
    if (is_paused(v)) return AGAIN;
    const uint32_t index = f->progress.index, value = take_item(v, f, is_field);
    if ((v->evaluated.at[f->tracking + index / 64] >> index % 64 & 1) != 0 ||
        (is_field && is_id(v, f, value - 1)))
      continue;
    mark_evaluated(v, f, index);
    const enum outcome outcome = apply(v, f->rule->operand, value, f->rule->keyword);
    if (outcome != HOLDS) return outcome;
  }
  return HOLDS;
}

/* ---- Combinations ---- */

static enum outcome check_all(struct schema_validator *v, struct frame *f) {
  while (has_option(v, f, f->rule->operand)) {
    if (is_paused(v)) return AGAIN;
    const enum outcome outcome = apply(v, take_option(v, f), f->value, KEYWORD_ALL_OF);
    if (outcome != HOLDS) return outcome;
  }
  return HOLDS;
}

/* An alternative for another type, or with another tag, was hardly meant. If one other remains, its violation
 * says more than "no alternative matches". So does a list of the types, if all fail by their type. */
static void rank_violation(const struct schema_validator *v, struct frame *f) {
  enum { OTHER_TYPE = 1, OTHER_TAG, OTHER_FAULT };
  const struct violation *violation = &v->violation;
  const bool is_type = violation->value == f->value &&
                       (violation->keyword == KEYWORD_TYPE || violation->kind == VIOLATION_FORBIDDEN);
  uint8_t rank = OTHER_FAULT;
  if (is_type)
    rank = OTHER_TYPE;
  else if (violation->tagged == f->value + 1)
    rank = OTHER_TAG;
  if (f->progress.index == 1 || rank > f->nearest_rank) {
    f->nearest = *violation;
    f->nearest_rank = rank;
    f->is_tied = false;
  } else if (rank == f->nearest_rank && is_type && f->nearest.kind == VIOLATION_RULE) {
    f->nearest.types |= violation->types;
  } else if (rank == f->nearest_rank) {
    f->is_tied = true;
  }
}

static enum outcome check_alternatives(struct schema_validator *v, struct frame *f) {
  struct progress *p = &f->progress; /* `count` is the number of the alternative that has passed, from 1. */
  const bool is_one_of = f->rule->keyword == KEYWORD_ONE_OF;
  if (take_verdict(v, f)) {
    if (v->has_passed && is_one_of && p->count != 0) {
      require(v, f, false);
      v->violation.numbers[0] = p->count - 1;
      v->violation.numbers[1] = p->index - 1;
      return BROKEN;
    }
    /* One match settles anyOf, unless the items that other matches evaluate must be tracked too. */
    if (v->has_passed && !is_one_of && f->tracking == UNTRACKED) return HOLDS;
    if (v->has_passed) p->count = p->index;
    if (p->count == 0) rank_violation(v, f);
  }
  if (has_option(v, f, f->rule->operand)) {
    p->index++;
    return try_subschema(v, f, take_option(v, f), f->value);
  }
  if (p->count != 0) return HOLDS;
  /* All alternatives have failed. If one was most likely meant, its violation is reported. */
  if (f->is_tied) return require(v, f, false);
  v->violation = f->nearest;
  return BROKEN;
}

static enum outcome check_condition(struct schema_validator *v, struct frame *f) {
  const struct rule *rule = f->rule;
  if (f->progress.is_evaluated) return HOLDS;
  if (!take_verdict(v, f)) return try_subschema(v, f, rule->operand, f->value);
  if (rule->keyword == KEYWORD_NOT) return require(v, f, !v->has_passed);
  f->progress.is_evaluated = true;
  const uint32_t branch = v->has_passed ? rule->condition.then : rule->condition.otherwise;
  return branch != 0 ? apply(v, branch, f->value, v->has_passed ? KEYWORD_THEN : KEYWORD_ELSE) : HOLDS;
}

/* ---- The check ---- */

/* Begins or continues the frame's current rule, which applies to the type of the value. */
static inline enum outcome check_rule(struct schema_validator *v, struct frame *f,
                                      const struct token *value) {
  const struct rule *rule = f->rule;
  switch (rule->keyword) {
  case KEYWORD_TAG:
    return check_tag(v, f);
  case KEYWORD_CONST:
  case KEYWORD_ENUM:
    return check_constants(v, f);
  case KEYWORD_MINIMUM:
  case KEYWORD_EXCLUSIVE_MINIMUM:
  case KEYWORD_MAXIMUM:
  case KEYWORD_EXCLUSIVE_MAXIMUM:
  case KEYWORD_MULTIPLE_OF:
    return check_number(v, f);
  case KEYWORD_UUID:
    return require(v, f, uuid_is_stored(tape_text(&v->tape, f->value)));
  case KEYWORD_MIN_LENGTH:
    return require(v, f, value->characters >= rule->count);
  case KEYWORD_MAX_LENGTH:
    return require(v, f, value->characters <= rule->count);
  case KEYWORD_PATTERN: {
    const enum match found = match(v, rule->operand, f->value);
    return found == MATCH_MORE ? AGAIN : require(v, f, found == MATCH_FOUND);
  }
  case KEYWORD_MIN_ITEMS:
  case KEYWORD_MIN_PROPERTIES:
    return require(v, f, value->size >= rule->count);
  case KEYWORD_MAX_ITEMS:
  case KEYWORD_MAX_PROPERTIES:
    return require(v, f, value->size <= rule->count);
  case KEYWORD_ITEMS:
    return check_items(v, f);
  case KEYWORD_CONTAINS:
    return check_contains(v, f);
  case KEYWORD_UNIQUE_ITEMS:
    return check_unique(v, f);
  case KEYWORD_PROPERTY_NAMES:
    return check_names(v, f);
  case KEYWORD_PROPERTIES:
    return check_fields(v, f);
  case KEYWORD_REQUIRED:
    /* `properties` has run before. If it has met all required fields, they need no search. */
    if (f->n_required == rule->count || (f->value == 0 && v->is_excerpt)) return HOLDS;
    return check_present(v, f, rule->operand, 0);
  case KEYWORD_DEPENDENT_REQUIRED:
  case KEYWORD_DEPENDENT_SCHEMAS:
    return check_dependents(v, f);
  case KEYWORD_REF:
    /* A second call means that the target has passed: its violation would have ended this frame. */
    if (f->progress.is_evaluated) return HOLDS;
    f->progress.is_evaluated = true;
    return apply(v, rule->target, f->value, KEYWORD_REF);
  case KEYWORD_ALL_OF:
    return check_all(v, f);
  case KEYWORD_ANY_OF:
  case KEYWORD_ONE_OF:
    return check_alternatives(v, f);
  case KEYWORD_NOT:
  case KEYWORD_IF:
    return check_condition(v, f);
  default:
    assert(rule->keyword == KEYWORD_UNEVALUATED_ITEMS || rule->keyword == KEYWORD_UNEVALUATED_PROPERTIES);
    return check_unevaluated(v, f);
  }
}

enum outcome rules_begin(struct schema_validator *v) {
  return apply(v, v->subschema, 0, KEYWORD_NOT);
}

enum outcome rules_run(struct schema_validator *v) {
  while (v->frames.n > 0) {
    if (is_paused(v)) return AGAIN;
    struct frame *f = &v->frames.at[v->frames.n - 1];
    const struct token *value = &v->tape.tokens.at[f->value];
    const enum outcome outcome = (f->rule->types >> value->type & 1) != 0 ? check_rule(v, f, value) : HOLDS;
    if (outcome == BROKEN && !fail_frames(v)) return BROKEN;
    if (outcome != HOLDS) continue;
    v->work += RULE_UNITS;
    f->rule++;
    if (f->rule < f->rules_end)
      f->progress = (struct progress){0};
    else
      pass_frame(v);
  }
  return HOLDS;
}
