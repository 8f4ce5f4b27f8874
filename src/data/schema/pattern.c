/* Parses a pattern into a tree (ECMA-262, "Patterns"), and turns the tree into instructions.
 *
 * Three things that the flag u forbids are accepted, because many patterns have them and their meaning is
 * plain: a backslash before any punctuation, a lone ] or }, and a hyphen beside a class, as in [\w-.]. */
#include "schema/pattern.h"

#include "schema/schema.h"
#include "schema/tape.h"

#include <utf8proc.h>

_Static_assert((int)SCHEMA_LOOKAROUNDS_MAX <= (int)CONTEXT_BEGIN, "each lookaround has a bit of the context");
_Static_assert(SCHEMA_PATTERNS_STEPS_MAX < UINT16_MAX, "instructions have 16-bit numbers");

#define UNBOUNDED UINT32_MAX
#define NO_CHARACTER UINT32_MAX

/* Terms are known by their index; 0 is none. */
struct term {
  enum { TERM_SET, TERM_IF, TERM_UNLESS, TERM_SEQUENCE, TERM_CHOICE, TERM_REPEAT } kind;
  uint32_t argument;                    /* a set, or a bit of the context */
  uint32_t min, max;                    /* repetitions */
  uint32_t first, last, previous, next; /* its parts, and its neighbours in the enclosing term */
};

struct parser {
  struct patterns *patterns;
  const char *at, *end;
  struct bytes *problem;
  bool has_failed, has_boundary;
  unsigned depth;
  ARRAY_OF(struct term) terms;
  uint32_t literals[ASCII_END]; /* An ASCII character has 1 + the number of its set, or 0. */
  uint32_t n_lookarounds;
  struct lookaround {
    uint32_t term;
    bool is_ahead;
  } lookarounds[SCHEMA_LOOKAROUNDS_MAX]; /* Inner ones come first. */
  uint32_t steps, groups;                /* These count what has been emitted. */
};

/* Keeps the first problem, and skips the rest of the pattern, which ends all loops. */
static uint32_t fail(struct parser *p, const char *problem) {
  if (!p->has_failed) bytes_append_string(p->problem, problem);
  p->has_failed = true;
  p->at = p->end;
  return 0;
}

static uint32_t fail_limit(struct parser *p, const char *before, unsigned limit, const char *after) {
  if (!p->has_failed) bytes_printf(p->problem, "%s %s %s", before, GROUPED(limit), after);
  return fail(p, "");
}

/* ---- Characters ---- */

static bool sees(const struct parser *p, const char *characters) {
  if (p->at == p->end) return false;
  while (*characters != '\0' && *characters != *p->at) characters++;
  return *characters != '\0';
}

static bool take(struct parser *p, const char *text) {
  const size_t n = strlen(text);
  if ((size_t)(p->end - p->at) < n || memcmp(p->at, text, n) != 0) return false;
  p->at += n;
  return true;
}

static uint32_t take_character(struct parser *p) {
  utf8proc_int32_t point;
  p->at += utf8proc_iterate((const uint8_t *)p->at, p->end - p->at, &point);
  return (uint32_t)point;
}

/* Takes from `min` to `max` digits. A huge number becomes INT32_MAX. */
static bool take_number(struct parser *p, int base, size_t min, size_t max, uint32_t *number) {
  size_t n = 0;
  *number = 0;
  for (; n < max && p->at < p->end; n++, p->at++) {
    const int digit = hex_digit(*p->at);
    if (digit < 0 || digit >= base) break;
    *number = (uint32_t)smaller_of((uint64_t)*number * (uint64_t)base + (uint64_t)digit, INT32_MAX);
  }
  return n >= min;
}

static bool is_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static uint32_t parse_unicode_escape(struct parser *p) {
  enum { HIGH = 0xd800, LOW = 0xdc00, SURROGATES = 0x400 };
  static const char problem[] = "has a \\u without four hexadecimal digits or a code point in braces";
  uint32_t point, low;
  if (take(p, "{")) {
    if (!take_number(p, 16, 1, SIZE_MAX, &point) || point > CODE_POINT_MAX) return fail(p, problem);
    if (!take(p, "}")) return fail(p, problem);
    return point;
  }
  if (!take_number(p, 16, 4, 4, &point)) return fail(p, problem);
  const char *behind = p->at;
  /* Two escapes that form a surrogate pair of UTF-16 are one character. */
  const bool is_high = point >= HIGH && point < HIGH + SURROGATES;
  if (is_high && take(p, "\\u") && take_number(p, 16, 4, 4, &low)) {
    if (low >= LOW && low < LOW + SURROGATES) return 0x10000 + (point - HIGH) * SURROGATES + (low - LOW);
  }
  p->at = behind;
  return point;
}

static void parse_property(struct parser *p, bool is_negated) {
  enum { SHOWN_BYTES = 40 };
  const char *close = take(p, "{") ? memchr(p->at, '}', (size_t)(p->end - p->at)) : NULL;
  if (close == NULL) {
    fail(p, "has a \\p without a name in braces");
    return;
  }
  const struct slice name = {p->at, (size_t)(close - p->at)};
  p->at = close + 1;
  if (charset_add_property(&p->patterns->charsets, name, is_negated)) return;
  fail(p, "uses the Unicode property \"");
  text_append_cut(p->problem, name, SHOWN_BYTES);
  bytes_append_string(p->problem,
                      "\", which is not supported. Use a general category such as \\p{L}, or a range");
}

/* Parses what follows a backslash. A class such as \d is added to the current set, and gives NO_CHARACTER. */
static uint32_t parse_escape(struct parser *p) {
  static const char letters[] = "bfnrtv", meanings[] = "\b\f\n\r\t\v";
  uint32_t point;
  if (p->at == p->end) return fail(p, "ends with a backslash");
  /* Here \b is a backspace within brackets. Elsewhere parse_term() has taken it as a word boundary. */
  if (sees(p, letters)) {
    const char *letter = strchr(letters, *p->at);
    p->at++;
    return (uint32_t)meanings[letter - letters];
  }
  if (sees(p, "dDsSwW")) {
    charset_add_class(&p->patterns->charsets, *p->at++);
    return NO_CHARACTER;
  }
  if (sees(p, "pP")) {
    parse_property(p, *p->at++ == 'P');
    return NO_CHARACTER;
  }
  if (sees(p, "123456789k")) return fail(p, "has a backreference, which is not supported");
  if (take(p, "0")) return sees(p, "0123456789") ? fail(p, "has an octal escape. Use \\x instead") : 0;
  if (take(p, "u")) return parse_unicode_escape(p);
  if (take(p, "x")) {
    if (!take_number(p, 16, 2, 2, &point)) return fail(p, "has a \\x without two hexadecimal digits");
    return point;
  }
  if (take(p, "c")) {
    if (p->at == p->end || !is_letter(*p->at)) return fail(p, "has a \\c without a letter");
    /* \cA to \cZ, in either case, are the control characters 1 to 26. */
    return take_character(p) % 32;
  }
  /* Digits were handled above. Escaped punctuation and the space stand for themselves. */
  if (*p->at >= ' ' && *p->at <= '~' && !is_letter(*p->at)) return take_character(p);
  const char *escape = p->at - 1;
  take_character(p);
  const size_t n = (size_t)(p->at - escape);
  fail(p, "has the escape ");
  bytes_append(p->problem, escape, n);
  bytes_append_string(p->problem, ", which ECMAScript does not allow there");
  return 0;
}

static uint32_t parse_character(struct parser *p) {
  return take(p, "\\") ? parse_escape(p) : take_character(p);
}

static void add_character(struct parser *p, uint32_t point) {
  if (point != NO_CHARACTER) charset_add_range(&p->patterns->charsets, point, point);
}

static void parse_class(struct parser *p) {
  while (p->at < p->end && !sees(p, "]")) {
    const uint32_t first = parse_character(p);
    add_character(p, first);
    if (p->end - p->at < 2 || p->at[1] == ']' || !take(p, "-")) continue;
    const uint32_t last = parse_character(p);
    if (first == NO_CHARACTER || last == NO_CHARACTER) {
      add_character(p, '-');
      add_character(p, last);
    } else if (first <= last) {
      charset_add_range(&p->patterns->charsets, first, last);
    } else {
      fail(p, "has a range that ends before it begins");
    }
  }
  if (!take(p, "]")) fail(p, "has a [ without a ]");
}

/* Returns the number of the set that a character, an escape, a dot or a class stands for. */
static uint32_t parse_set(struct parser *p) {
  struct charsets *charsets = &p->patterns->charsets;
  const uint8_t c = (uint8_t)*p->at;
  const bool is_literal = c < ASCII_END && !sees(p, "\\.[");
  bool is_negated = false;
  if (is_literal && p->literals[c] != 0) {
    p->at++;
    return p->literals[c] - 1;
  }
  charset_begin(charsets);
  if (take(p, ".")) {
    charset_add_class(charsets, '.');
  } else if (take(p, "[")) {
    is_negated = take(p, "^");
    parse_class(p);
  } else {
    add_character(p, parse_character(p));
  }
  const uint32_t set = charset_end(charsets, is_negated);
  if (is_literal) p->literals[c] = set + 1;
  return set;
}

/* ---- Terms ---- */

static uint32_t add_term(struct parser *p, struct term term) {
  *ARRAY_PUSH(p->terms) = term;
  return p->terms.n - 1;
}

static void append_part(struct parser *p, uint32_t whole, uint32_t part) {
  struct term *terms = p->terms.at;
  terms[part].previous = terms[whole].last;
  if (terms[whole].last != 0)
    terms[terms[whole].last].next = part;
  else
    terms[whole].first = part;
  terms[whole].last = part;
}

static uint32_t add_condition(struct parser *p, uint32_t bit, bool is_negated) {
  return add_term(p, (struct term){.kind = is_negated ? TERM_UNLESS : TERM_IF, .argument = bit});
}

static uint32_t parse_choice(struct parser *);

static uint32_t parse_group(struct parser *p) {
  if (++p->depth > SCHEMA_GROUP_DEPTH_MAX)
    return fail_limit(p, "has groups more than", SCHEMA_GROUP_DEPTH_MAX, "levels deep");
  const uint32_t group = parse_choice(p);
  p->depth--;
  return take(p, ")") ? group : fail(p, "has a ( without a )");
}

static uint32_t parse_lookaround(struct parser *p, bool is_ahead) {
  const bool is_negated = p->at[-1] == '!';
  const uint32_t group = parse_group(p);
  if (p->n_lookarounds == SCHEMA_LOOKAROUNDS_MAX)
    return fail_limit(p, "has more than", SCHEMA_LOOKAROUNDS_MAX, "lookaheads and lookbehinds");
  p->lookarounds[p->n_lookarounds] = (struct lookaround){group, is_ahead};
  return add_condition(p, p->n_lookarounds++, is_negated);
}

static uint32_t parse_atom(struct parser *p) {
  if (sees(p, "*+?")) return fail(p, "has a *, + or ? with nothing to repeat");
  if (sees(p, "{")) return fail(p, "has a { with nothing to repeat. Put a backslash before it");
  if (!take(p, "(")) return add_term(p, (struct term){.kind = TERM_SET, .argument = parse_set(p)});
  /* Nothing is captured, so (?<name>x) and (?:x) mean the same as (x). parse_term() has taken lookarounds. */
  if (take(p, "?<")) {
    const char *name = p->at;
    while (p->at < p->end && (is_letter(*p->at) || (uint8_t)*p->at >= ASCII_END || sees(p, "_$0123456789")))
      p->at++;
    if (p->at == name || !take(p, ">")) return fail(p, "has a group with an invalid name");
  } else if (take(p, "?") && !take(p, ":")) {
    return fail(p, "has flags or an unknown kind of group after \"(?\", which is not supported");
  }
  return parse_group(p);
}

static uint32_t parse_term(struct parser *p) {
  /* Conditions read no character, and cannot be repeated. */
  if (take(p, "^")) return add_condition(p, CONTEXT_BEGIN, false);
  if (take(p, "$")) return add_condition(p, CONTEXT_END, false);
  if (take(p, "\\b") || take(p, "\\B")) {
    p->has_boundary = true;
    return add_condition(p, CONTEXT_BOUNDARY, p->at[-1] == 'B');
  }
  if (take(p, "(?=") || take(p, "(?!")) return parse_lookaround(p, true);
  if (take(p, "(?<=") || take(p, "(?<!")) return parse_lookaround(p, false);

  /* The counts begin as those of *. Without a quantifier, the atom itself is the term. */
  struct term repeat = {.kind = TERM_REPEAT, .first = parse_atom(p), .max = UNBOUNDED};
  if (take(p, "+")) {
    repeat.min = 1;
  } else if (take(p, "?")) {
    repeat.max = 1;
  } else if (take(p, "{")) {
    const bool has_min = take_number(p, 10, 1, SIZE_MAX, &repeat.min);
    if (!take(p, ","))
      repeat.max = repeat.min;
    else if (!take_number(p, 10, 1, SIZE_MAX, &repeat.max))
      repeat.max = UNBOUNDED;
    if (!has_min || repeat.max < repeat.min || !take(p, "}"))
      return fail(p, "has an invalid count. Write {2}, {2,} or {2,5}, or put a backslash before the {");
  } else if (!take(p, "*")) {
    return repeat.first;
  }
  take(p, "?"); /* A lazy repetition finds a match exactly if a greedy one does. */
  return add_term(p, repeat);
}

static uint32_t parse_choice(struct parser *p) {
  const uint32_t choice = add_term(p, (struct term){.kind = TERM_CHOICE});
  do {
    const uint32_t sequence = add_term(p, (struct term){.kind = TERM_SEQUENCE});
    append_part(p, choice, sequence);
    while (p->at < p->end && !sees(p, "|)")) append_part(p, sequence, parse_term(p));
  } while (take(p, "|"));
  return choice;
}

/* ---- Instructions ---- */

/* Groups count too, since they take time even without instructions, as in ((){999}){999}. */
static void count_steps(struct parser *p, uint32_t instructions, uint32_t groups) {
  enum { GROUPS_PER_STEP = 4 };
  p->steps += instructions;
  p->groups += groups;
  if (p->steps > SCHEMA_PATTERN_STEPS_MAX || p->groups > GROUPS_PER_STEP * SCHEMA_PATTERN_STEPS_MAX)
    fail_limit(
        p, "has more than", SCHEMA_PATTERN_STEPS_MAX,
        "steps when its counts are written out. Use * or + with \"maxLength\" instead of a large count");
}

static uint16_t add_instruction(struct parser *p, enum operation operation, uint32_t argument,
                                uint16_t next) {
  count_steps(p, 1, 0);
  if (p->patterns->program.n >= SCHEMA_PATTERNS_STEPS_MAX)
    fail_limit(p, "brings the schema's patterns to more than", SCHEMA_PATTERNS_STEPS_MAX,
               "steps. Use fewer patterns, or smaller counts");
  *ARRAY_PUSH(p->patterns->program) = (struct instruction){operation, (uint16_t)argument, next};
  return (uint16_t)(p->patterns->program.n - 1);
}

static uint16_t emit(struct parser *, uint32_t term, uint16_t next, bool is_backward);

/* x{2,4} becomes xx(x(x)?)?, in which few paths are alive at once. x{2,} becomes xx+. */
static uint16_t emit_repeat(struct parser *p, const struct term *term, uint16_t next, bool is_backward) {
  uint16_t entry = next;
  uint32_t copies = term->min;
  if (term->max == UNBOUNDED) {
    const uint16_t loop = add_instruction(p, OPERATION_FORK, 0, next);
    const uint16_t body = emit(p, term->first, loop, is_backward);
    p->patterns->program.at[loop].argument = body;
    entry = copies > 0 ? body : loop;
    if (copies > 0) copies--;
  } else {
    for (uint32_t i = term->min; i < term->max && !p->has_failed; i++)
      entry = add_instruction(p, OPERATION_FORK, emit(p, term->first, entry, is_backward), next);
  }
  for (; copies > 0 && !p->has_failed; copies--) entry = emit(p, term->first, entry, is_backward);
  return entry;
}

/* Returns the first instruction of a term that continues at `next`. So what is read last is emitted first. */
static uint16_t emit(struct parser *p, uint32_t index, uint16_t next, bool is_backward) {
  const struct term *terms = p->terms.at, *term = &terms[index];
  uint16_t entry = next;
  if (p->has_failed) return next;
  switch (term->kind) {
  case TERM_SET:
    return add_instruction(p, OPERATION_READ, term->argument, next);
  case TERM_IF:
    return add_instruction(p, OPERATION_IF, term->argument, next);
  case TERM_UNLESS:
    return add_instruction(p, OPERATION_UNLESS, term->argument, next);
  case TERM_SEQUENCE:
    if (is_backward) {
      for (uint32_t part = term->first; part != 0; part = terms[part].next)
        entry = emit(p, part, entry, is_backward);
    } else {
      for (uint32_t part = term->last; part != 0; part = terms[part].previous)
        entry = emit(p, part, entry, is_backward);
    }
    break;
  case TERM_CHOICE:
    /* All alternatives continue at `next`. Each further one adds a fork between itself and the earlier
     * ones. */
    entry = emit(p, term->first, next, is_backward);
    for (uint32_t part = terms[term->first].next; part != 0 && !p->has_failed; part = terms[part].next)
      entry = add_instruction(p, OPERATION_FORK, emit(p, part, next, is_backward), entry);
    break;
  case TERM_REPEAT:
    entry = emit_repeat(p, term, next, is_backward);
    break;
  }
  count_steps(p, 0, 1);
  return entry;
}

/* Returns true if each match of the term must begin at the beginning of the text. */
static bool is_anchored(const struct term *terms, uint32_t index) {
  const struct term *term = &terms[index];
  if (term->kind == TERM_SEQUENCE) return term->first != 0 && is_anchored(terms, term->first);
  if (term->kind != TERM_CHOICE) return term->kind == TERM_IF && term->argument == CONTEXT_BEGIN;
  for (uint32_t part = term->first; part != 0; part = terms[part].next)
    if (!is_anchored(terms, part)) return false;
  return true;
}

/* A pass that is not anchored begins with a loop over any character, so that a match may begin anywhere. */
static void emit_pass(struct parser *p, uint32_t term, bool is_backward, bool begins_anywhere) {
  uint16_t entry = emit(p, term, add_instruction(p, OPERATION_ACCEPT, 0, 0), is_backward);
  if (begins_anywhere) {
    charset_begin(&p->patterns->charsets);
    const uint16_t skip = add_instruction(p, OPERATION_READ, charset_end(&p->patterns->charsets, true), 0);
    entry = add_instruction(p, OPERATION_FORK, entry, skip);
    p->patterns->program.at[skip].next = entry;
  }
  *ARRAY_PUSH(p->patterns->passes) = (struct pass){.entry = entry, .is_backward = is_backward};
}

/* Each set splits the classes that it has only a part of. */
static void find_classes(const struct charsets *charsets, uint32_t first_set, uint8_t classes[ASCII_END]) {
  uint64_t members[ASCII_END][2] = {{UINT64_MAX, UINT64_MAX}};
  size_t n = 1;
  for (uint32_t set = first_set; set < charsets->sets.n; set++) {
    const uint64_t *ascii = charsets->sets.at[set].ascii;
    for (size_t i = n; i-- > 0;) {
      const uint64_t low = members[i][0] & ascii[0], high = members[i][1] & ascii[1];
      if ((low | high) == 0 || (low == members[i][0] && high == members[i][1])) continue;
      members[i][0] ^= members[n][0] = low;
      members[i][1] ^= members[n++][1] = high;
    }
  }
  for (size_t i = 0; i < n; i++)
    for (size_t half = 0; half < 2; half++)
      for (uint64_t bits = members[i][half]; bits != 0; bits &= bits - 1)
        classes[64 * half + (size_t)__builtin_ctzll(bits)] = (uint8_t)i;
}

bool patterns_add(struct patterns *patterns, struct slice source, struct bytes *problem, uint64_t *work) {
  enum { PATTERN_UNITS = 256, BYTE_UNITS = 48, STEP_UNITS = 4 };
  struct parser p = {.patterns = patterns, .at = source.at, .end = source.at + source.n, .problem = problem};
  const uint32_t first_set = patterns->charsets.sets.n, first_pass = patterns->passes.n;
  if (source.n > SCHEMA_PATTERN_BYTES_MAX) fail_limit(&p, "has more than", SCHEMA_PATTERN_BYTES_MAX, "bytes");
  add_term(&p, (struct term){0});
  const uint32_t root = parse_choice(&p);
  if (p.at < p.end) fail(&p, "has a ) without a (");
  for (uint32_t i = 0; i < p.n_lookarounds && !p.has_failed; i++)
    emit_pass(&p, p.lookarounds[i].term, p.lookarounds[i].is_ahead, true);
  if (!p.has_failed) emit_pass(&p, root, false, !is_anchored(p.terms.at, root));
  free(p.terms.at);

  struct pattern *pattern = ARRAY_PUSH(patterns->list);
  *pattern = (struct pattern){
      .first_pass = first_pass, .n_lookarounds = p.n_lookarounds, .has_boundary = p.has_boundary};
  find_classes(&patterns->charsets, first_set, pattern->classes);
  *work += PATTERN_UNITS + BYTE_UNITS * smaller_of(source.n, SCHEMA_PATTERN_BYTES_MAX) +
           STEP_UNITS * (uint64_t)(p.steps + p.groups);
  return !p.has_failed;
}
