/* The check of a text: is it JSON (RFC 8259) and Unicode, and within the limits of this store? One pass over
 * the bytes in small steps, with the open brackets on a stack of its own. When an object ends, its names are
 * compared.
 *
 * In order: the causes of errors, characters, names, and the steps of the check itself. */
#include "json/internal.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/text_decoder.h"
#include "base/utf8.h"
#include "base/utf8_blocks.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Causes ----
 *
 * An error names the likely mistake and not only its place: spellings of Python and JavaScript, other
 * encodings, quotes that a shell has removed. These functions look at a few bytes only. */

struct cause {
  enum json_fault fault;
  const char *detail; /* as in json_error */
};

static struct cause syntax(const char *detail) {
  return (struct cause){JSON_SYNTAX, detail};
}

static bool begins_with(const char *at, const char *end, const char *wanted) {
  const size_t n = strlen(wanted);
  return (size_t)(end - at) >= n && memcmp(at, wanted, n) == 0;
}

static bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

static bool is_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '$' || (uint8_t)c >= 0x80;
}

/* JSON_FINE: the first bytes of the text may be UTF-8. */
static struct cause cause_of_encoding(const char *at, const char *end) {
  if (begins_with(at, end, "\xef\xbb\xbf"))
    return (struct cause){JSON_MARK, "the text starts with a byte order mark"};
  if (text_is_wide((struct slice){at, (size_t)(end - at)}))
    return (struct cause){JSON_UTF16, "the text is UTF-16, but must be UTF-8"};
  return (struct cause){JSON_FINE, ""};
}

/* Names bytes that JSON has nowhere outside of strings; NULL: there are none here. */
static const char *stray_detail(const char *at, const char *end) {
  static const struct {
    const char *bytes, *detail;
  } strays[] = {
      {"//", "JSON does not allow comments"},
      {"/*", "JSON does not allow comments"},
      {"#", "JSON does not allow comments"},
      {"\xe2\x80\x9c", "JSON needs straight quotes (\"), not typographic ones"},
      {"\xe2\x80\x9d", "JSON needs straight quotes (\"), not typographic ones"},
      {"\xe2\x80\x9e", "JSON needs straight quotes (\"), not typographic ones"},
      {"\xe2\x80\x98", "JSON needs straight quotes (\"), not typographic ones"},
      {"\xe2\x80\x99", "JSON needs straight quotes (\"), not typographic ones"},
      {"\xc2\xa0", "found a no-break space instead of a normal space"},
      {"```", "a Markdown fence is not JSON; remove its line"},
      {"\xef\xbb\xbf", "unexpected byte order mark inside the text"},
  };
  for (size_t i = 0; i < sizeof strays / sizeof strays[0]; i++)
    if (begins_with(at, end, strays[i].bytes)) return strays[i].detail;
  return at < end && *at == '\0' ? "unexpected NUL byte" : NULL;
}

/* Recognises the words for values in other languages, in any case; NULL: this is none of them. */
static const char *word_detail(const char *at, const char *end) {
  static const struct {
    const char *word, *detail;
  } words[] = {
      {"true", "true must be in lower case"},
      {"false", "false must be in lower case"},
      {"null", "null must be in lower case"},
      {"none", "write null instead of None"},
      {"nil", "write null instead of nil"},
      {"undefined", "JSON has no undefined; send null, or leave the field out"},
      {"nan", "JSON has no NaN; send null or a string"},
      {"inf", "JSON has no Infinity; send null or a string"},
      {"infinity", "JSON has no Infinity; send null or a string"},
  };
  enum { WORD_BYTES_MAX = 16 };
  struct slice word = {at, 0};
  while (word.n < WORD_BYTES_MAX && at + word.n < end && is_letter(at[word.n])) word.n++;
  for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
    if (slice_is_caseless(word, words[i].word)) return words[i].detail;
  return NULL;
}

/* A value is expected at `at`. `container` is the bracket of the innermost open object or array; 0: none is
 * open. */
static struct cause cause_of_no_value(const char *at, const char *end, char container) {
  if (at == end) return syntax("a value is missing");
  const char *stray = stray_detail(at, end);
  if (stray == NULL) stray = word_detail(at, end);
  if (stray != NULL) return syntax(stray);
  if (*at == '\'' || *at == '\\' || is_letter(*at))
    return (struct cause){JSON_UNQUOTED, "a string has to be in double quotes"};
  if (*at == ']' && container == '[') return syntax("a trailing comma before ] is not allowed");
  if (*at == ',' || (container != '\0' && (*at == ']' || *at == '}'))) return syntax("a value is missing");
  if (*at == '+' || *at == '.') return syntax("a number must start with a digit or a minus sign");
  return syntax("unexpected character at the start of a value");
}

/* A number has begun, and a digit is expected. */
static struct cause cause_of_no_digit(const char *at, const char *end) {
  const char *word = word_detail(at, end);
  return syntax(word != NULL ? word : "a digit is missing");
}

/* The name of a member is expected. `is_first`: it would be the first of its object. */
static struct cause cause_of_no_name(const char *at, const char *end, bool is_first) {
  const char *stray = stray_detail(at, end);
  if (stray != NULL) return syntax(stray);
  if (at < end && (*at == '\'' || *at == '\\' || is_letter(*at) || is_digit(*at)))
    return (struct cause){JSON_UNQUOTED, "a field name has to be in double quotes"};
  if (at < end && *at == '}' && !is_first) return syntax("a trailing comma before } is not allowed");
  return syntax("expected a field name in double quotes");
}

/* The end of the text is expected. */
static struct cause cause_of_no_end(const char *at, const char *end) {
  const char *stray = stray_detail(at, end);
  if (stray != NULL) return syntax(stray);
  if (strchr("{[\"-", *at) != NULL || is_digit(*at) || begins_with(at, end, "true") ||
      begins_with(at, end, "false") || begins_with(at, end, "null"))
    return (struct cause){JSON_SEVERAL, "a second JSON value follows the first"};
  return syntax("unexpected text after the JSON value");
}

/* ---- Characters of a string ---- */

static size_t fail_character(struct cause *cause, enum json_fault fault, const char *detail) {
  *cause = (struct cause){fault, detail};
  return 0;
}

/* The value of the escape \uXXXX at `at`; -1: it is none. */
static int unit_at(const char *at, const char *end) {
  return end - at >= UNIT_BYTES && at[0] == '\\' && at[1] == 'u' ? hex4_value(at + 2) : -1;
}

static size_t check_escape(const char *at, const char *end, struct cause *cause) {
  switch (end - at >= 2 ? at[1] : '\0') {
  case '"':
  case '\\':
  case '/':
  case 'b':
  case 'f':
  case 'n':
  case 'r':
  case 't':
    return 2;
  case 'u':
    break;
  default:
    return fail_character(cause, JSON_SYNTAX, "invalid escape sequence");
  }
  const int unit = unit_at(at, end);
  if (unit < 0) return fail_character(cause, JSON_SYNTAX, "four hexadecimal digits have to follow \\u");
  if (unit < SURROGATE_FIRST || unit > SURROGATE_LAST) return UNIT_BYTES;
  const int low = unit_at(at + UNIT_BYTES, end);
  if (unit < SURROGATE_LOW_FIRST && low >= SURROGATE_LOW_FIRST && low <= SURROGATE_LAST)
    return 2 * UNIT_BYTES;
  return fail_character(cause, JSON_SURROGATE, "unpaired UTF-16 surrogate in a \\u escape");
}

bool json_can_decode(struct slice string) {
  if (string.n < 2 || string.at[string.n - 1] != '"') return false;

  const char *at = string.at + 1, *end = string.at + string.n - 1;
  while ((at = memchr(at, '\\', (size_t)(end - at))) != NULL) {
    /* An unknown letter is invalid JSON, but it decodes as itself. */
    const bool is_short = end - at >= 2 && at[1] != 'u';
    const size_t escape_n = is_short ? 2 : check_escape(at, end, &(struct cause){0});
    if (escape_n == 0) return false;
    at += escape_n;
  }
  return true;
}

/* Returns the length of the character at `at`, which is neither plain (scan_plain()) nor a quote; 0: it is
 * wrong, and *cause is set. */
static size_t check_character(const char *at, const char *end, struct cause *cause) {
  if (*at == '\\') return check_escape(at, end, cause);
  if ((uint8_t)*at < ' ')
    return fail_character(cause, JSON_SYNTAX, "a control character in a string has to be escaped");
  bool is_right;
  const size_t n = utf8_take(at, (size_t)(end - at), &is_right);
  return is_right ? n : fail_character(cause, JSON_UTF8, "invalid UTF-8");
}

/* ---- Names of members ----
 *
 * The checker keeps the names of all open objects. When an object ends, a search looks for a name that it has
 * twice. A few short names are compared with each other at once. All others are put into a hash table, which
 * goes in slices, and takes its memory a little at a time. */

enum {
  NAMES_CHUNK = 512, /* names */
  NAMES_FEW = 48,    /* so many are compared with each other */
  NAME_SHORT = 64,   /* bytes of such a name */
  SLOTS_MIN = 32,
  NAMES_PUT = 16, /* into the table, in one step */
  SLOTS_CLEARED = 4096,
  NUMBER_BITS = 17, /* of a slot */
};
_Static_assert(JSON_MEMBERS_MAX < 1 << NUMBER_BITS, "a slot has room for the number of a name");

struct name {
  uint32_t at;          /* in the text, behind the quote */
  uint32_t n : 31;      /* bytes in the text */
  uint32_t escaped : 1; /* it has escapes */
};

struct names {
  const char *text;              /* not owned */
  const uint8_t *seed;           /* not owned */
  uint32_t n;                    /* names */
  uint32_t chunks_n, chunks_max; /* without the first chunk, which is `few` */
  struct name **chunks;          /* owned */

  /* The search in the object that has ended. */
  uint32_t first, all; /* number of its first name; how many names it has */
  uint32_t next;       /* the name, counted from `first`, that is compared with those before it */
  bool compares;       /* `pair` is being compared */
  struct pair pair;

  /* The table of many names. A slot has the first bits of the hash, and the number of the name, from 1 on; 0:
   * free. */
  uint32_t *slots;             /* owned */
  uint32_t slots_n, slots_max; /* in use, a power of two; allocated */
  uint32_t cleared;            /* slots */
  struct name_hasher hasher;   /* of `next` */
  bool hashed;                 /* the hash of `next` is complete */
  uint32_t slot, mark;         /* where `next` may go; the bits of its hash that go there */

  struct name few[NAMES_CHUNK];
};

static struct name *name_at(struct names *names, uint32_t number) {
  return number < NAMES_CHUNK ? &names->few[number]
                              : &names->chunks[number / NAMES_CHUNK - 1][number % NAMES_CHUNK];
}

/* Inlined, this rare step would slow down the check of every string. */
static __attribute__((noinline)) void add_chunk(struct names *names) {
  struct name *chunk = memory_alloc(NAMES_CHUNK * sizeof *chunk);
  *ARRAY_APPEND(names->chunks, names->chunks_n, names->chunks_max) = chunk;
}

/* `name` is in quotes. */
static void push_name(struct names *names, struct slice name, bool escaped) {
  if (names->n == NAMES_CHUNK * (names->chunks_n + 1)) add_chunk(names);
  *name_at(names, names->n++) =
      (struct name){(uint32_t)(name.at + 1 - names->text), (name.n - 2) & INT32_MAX, escaped};
}

/* Returns true if the names from number `first` on are few and short, have no escapes, and all differ. */
static bool are_few_and_different(const struct names *names, uint32_t first, size_t *units) {
  if (names->n - first > NAMES_FEW || names->n > NAMES_CHUNK) return false;
  const struct name *begin = &names->few[first], *end = &names->few[names->n];
  uint64_t marks = 0;
  for (const struct name *name = begin; name < end; name++) {
    if (name->escaped || name->n > NAME_SHORT) return false;
    /* Equal names have equal marks, so a name with a new mark needs no comparison. The factors only spread
     * the marks; any odd ones would do. */
    const uint8_t *text = (const uint8_t *)names->text + name->at;
    const uint64_t mark = UINT64_C(1) << (text[0] + 5U * text[(int)name->n - 1] + 11U * name->n) % 64;
    for (const struct name *other = begin; (marks & mark) != 0 && other < name; other++, ++*units)
      if (other->n == name->n && memcmp(names->text + other->at, text, name->n) == 0) return false;
    marks |= mark;
  }
  *units += names->n - first;
  return true;
}

/* Begins the search among all names from number `first` on. */
static void begin_search(struct names *names, uint32_t first) {
  names->first = first;
  names->all = names->n - first;
  names->next = 0;
  names->compares = false;
  names->slots_n = SLOTS_MIN;
  while (names->slots_n < 2 * names->all) names->slots_n *= 2;
  if (names->slots_n > names->slots_max) {
    free(names->slots);
    names->slots = memory_alloc(names->slots_n * sizeof *names->slots);
    names->slots_max = names->slots_n;
  }
  names->cleared = 0;
  names->hasher.at = NULL;
  names->hashed = false;
}

/* Begins to compare two names. False: their lengths or their first bytes differ already. */
static inline bool begin_comparing(struct names *names, uint32_t number, uint32_t other) {
  const struct name *a = name_at(names, names->first + number), *b = name_at(names, names->first + other);
  const bool escaped = a->escaped || b->escaped;
  if (!escaped && (a->n != b->n || names->text[a->at] != names->text[b->at])) return false;
  names->compares = true;
  names->pair = (struct pair){names->text + a->at, names->text + b->at, escaped, a->n};
  return true;
}

enum pairing {
  PAIRING_MORE,
  PAIRING_FOUND, /* two names that may be the same; they are compared next */
  PAIRING_DONE,
};

/* Hashes a block of the next name. True: the hash is complete, and names->slot and names->mark are set. */
static bool hash_next(struct names *names, size_t *units) {
  struct name_hasher *hasher = &names->hasher;
  if (hasher->at == NULL) {
    const struct name *name = name_at(names, names->first + names->next);
    const char *at = names->text + name->at;
    *hasher = (struct name_hasher){at, at + name->n, name->escaped, 0};
  }
  const char *from = hasher->at;
  const bool more = name_hash_block(hasher, names->seed);
  *units += 4 + (size_t)(hasher->at - from) / 4;
  if (more) return false;
  hasher->at = NULL;
  names->hashed = true;
  names->slot = (uint32_t)hasher->hash & (names->slots_n - 1);
  names->mark = (uint32_t)(hasher->hash >> 32) << NUMBER_BITS;
  return true;
}

/* Puts each name into the first free slot from its hash on. A name with the same mark on the way may be the
 * same. */
static enum pairing pair_many(struct names *names, size_t *units) {
  if (names->cleared < names->slots_n) {
    const uint32_t left = names->slots_n - names->cleared, n = left < SLOTS_CLEARED ? left : SLOTS_CLEARED;
    memset(names->slots + names->cleared, 0, n * sizeof *names->slots);
    names->cleared += n;
    *units += n / 8;
    return PAIRING_MORE;
  }
  for (int i = 0; i < NAMES_PUT && names->next < names->all; i++) {
    if (!names->hashed && !hash_next(names, units)) return PAIRING_MORE;
    uint32_t *slot;
    while (*(slot = &names->slots[names->slot]) != 0) {
      const uint32_t differing = *slot ^ names->mark;
      names->slot = (names->slot + 1) & (names->slots_n - 1);
      if (differing >> NUMBER_BITS == 0 && begin_comparing(names, names->next, differing - 1))
        return PAIRING_FOUND;
    }
    *slot = names->mark | ++names->next;
    names->hashed = false;
  }
  return names->next < names->all ? PAIRING_MORE : PAIRING_DONE;
}

/* ---- The checker ---- */

enum {
  RUN_BYTES = 1024, /* of a string, a number or white space, in one step */
  STEP_UNITS = 2,   /* the least that a step costs */
};

/* The next thing to check. */
enum step {
  /* White space may come before these. */
  STEP_VALUE,
  STEP_FIRST,  /* the first member or element, or the end of an empty object or array */
  STEP_MEMBER, /* the name of a member */
  STEP_COLON,
  STEP_AFTER, /* a value is complete */
  /* The rest of something that is longer than a step. */
  STEP_STRING,
  STEP_NAMES, /* the search for a name that an object has twice */
  STEP_INTEGER,
  STEP_FRACTION,
  STEP_EXPONENT,
  /* The check is over. */
  STEP_RIGHT,
  STEP_WRONG,
};

struct open {
  bool is_object;
  uint32_t first_name; /* number of an object's first name */
};

struct json_checker {
  uint8_t seed[JSON_SEED_BYTES];
  const char *begin, *at, *end;
  enum step step;
  size_t units;        /* that this call has taken */
  const char *name;    /* the opening quote of the current string, if it is a name; else NULL */
  bool escaped;        /* the current string has an escape */
  struct slice sought; /* the name of a member of the outermost object; at == NULL: none is sought */
  const char *found;   /* behind that name in the text; NULL: it has not come */
  struct names names;
  struct open open[JSON_SYNTAX_DEPTH_MAX]; /* outermost first */
  size_t depth, depth_max;
  bool checks_names; /* that they are unique, and not too many */
  struct json_error error;
};

static enum step fail_at(struct json_checker *c, const char *at, enum json_fault fault, const char *detail) {
  c->error = (struct json_error){fault, (size_t)(at - c->begin), detail};
  return STEP_WRONG;
}

static enum step fail(struct json_checker *c, struct cause cause) {
  return fail_at(c, c->at, cause.fault, cause.detail);
}

static enum step fail_value(struct json_checker *c) {
  const char container = c->depth == 0 ? '\0' : c->open[c->depth - 1].is_object ? '{' : '[';
  return fail(c, cause_of_no_value(c->at, c->end, container));
}

static bool is_next(const struct json_checker *c, char wanted) {
  return c->at < c->end && *c->at == wanted;
}

static bool is_digit_next(const struct json_checker *c) {
  return c->at < c->end && is_digit(*c->at);
}

/* Mostly false, and cheap. */
static bool may_be_white_next(const struct json_checker *c) {
  return c->at < c->end && (uint8_t)*c->at <= ' ';
}

static const char *run_end(const struct json_checker *c) {
  return c->end - c->at > RUN_BYTES ? c->at + RUN_BYTES : c->end;
}

/* c->at is the closing quote. */
static inline enum step end_string(struct json_checker *c) {
  c->at++;
  if (c->name == NULL) return STEP_AFTER;
  const struct slice name = {c->name, (size_t)(c->at - c->name)};
  push_name(&c->names, name, c->escaped);
  const bool may_be_sought = c->sought.at != NULL && (c->escaped || name.n - 2 == c->sought.n);
  if (may_be_sought && c->depth == 1 && name_is(name, c->sought)) c->found = c->at;
  return STEP_COLON;
}

/* Checks a string from within: to its closing quote, or to the end of the run. */
static enum step check_string(struct json_checker *c) {
  const char *at = c->at, *limit = run_end(c);
  struct cause cause = {JSON_FINE, ""};
  size_t units = 0;
  bool escaped = false;
  while (at < limit) {
    at = scan_plain(at, limit);
    if (at == limit || *at == '"') break;
    const bool begins_run = (uint8_t)*at >= 0x80 && at - c->begin >= UTF8_FOLLOWING_BYTES_MAX;
    const char *behind = begins_run ? utf8_pass_blocks(at, limit, true) : at;
    if (behind > at) {
      units += (size_t)(behind - at) / 8;
      at = behind;
      continue;
    }
    const size_t n = check_character(at, c->end, &cause);
    if (n == 0) break;
    escaped |= *at == '\\';
    units += n / 2;
    at += n;
  }
  c->escaped |= escaped;
  c->units += units + (size_t)(at - c->at) / 16;
  c->at = at;
  if (at == c->end) return fail_at(c, at, JSON_SYNTAX, "a string has no closing quote");
  if (at >= limit) return STEP_STRING;
  if (*at != '"') return fail(c, cause);
  return end_string(c);
}

/* c->at is the opening quote. Most strings are short and plain, and end here. */
static inline enum step begin_string(struct json_checker *c, bool is_name) {
  c->name = is_name ? c->at : NULL;
  c->escaped = false;
  c->at++;
  const char *limit = run_end(c), *at = scan_plain(c->at, limit);
  c->units += (size_t)(at - c->at) / 16;
  c->at = at;
  return at < limit && *at == '"' ? end_string(c) : check_string(c);
}

/* Checks a number from within the digits of that part. */
static inline enum step check_number(struct json_checker *c, enum step part) {
  for (;;) {
    const char *at = c->at, *limit = run_end(c);
    while (at < limit && is_digit(*at)) at++;
    c->units += (size_t)(at - c->at) / 8;
    c->at = at;
    if (at == limit && at < c->end) return part;

    if (part == STEP_INTEGER && is_next(c, '.'))
      part = STEP_FRACTION;
    else if (part != STEP_EXPONENT && (is_next(c, 'e') || is_next(c, 'E')))
      part = STEP_EXPONENT;
    else
      return STEP_AFTER;
    c->at++;
    if (part == STEP_EXPONENT && (is_next(c, '+') || is_next(c, '-'))) c->at++;
    if (!is_digit_next(c)) return fail(c, cause_of_no_digit(c->at, c->end));
  }
}

static inline enum step begin_number(struct json_checker *c) {
  if (*c->at == '-') c->at++;
  if (is_next(c, '0')) {
    c->at++;
    if (is_digit_next(c)) return fail_at(c, c->at, JSON_SYNTAX, "a number must not have leading zeros");
  } else if (!is_digit_next(c)) {
    return fail(c, cause_of_no_digit(c->at, c->end));
  }
  return check_number(c, STEP_INTEGER);
}

static enum step check_word(struct json_checker *c, const char *word, size_t n) {
  if ((size_t)(c->end - c->at) < n || memcmp(c->at, word, n) != 0) return fail_value(c);
  c->at += n;
  return STEP_AFTER;
}

/* Checks a value, or as much of it as a step may take. */
static inline __attribute__((always_inline)) enum step begin_value(struct json_checker *c) {
  if (c->at == c->end)
    return c->depth > 0 ? fail_value(c) : fail_at(c, c->at, JSON_EMPTY, "the text contains no JSON value");
  switch (*c->at) {
  case '{':
  case '[':
    if (c->depth == c->depth_max)
      return fail_at(c, c->at, JSON_TOO_DEEP, "objects and arrays are nested too deeply");
    c->open[c->depth++] = (struct open){.is_object = *c->at == '{', .first_name = c->names.n};
    c->at++;
    return STEP_FIRST;
  case '"':
    return begin_string(c, false);
  case 't':
    return check_word(c, "true", 4);
  case 'f':
    return check_word(c, "false", 5);
  case 'n':
    return check_word(c, "null", 4);
  case '-':
    return begin_number(c);
  }
  return is_digit_next(c) ? begin_number(c) : fail_value(c);
}

static inline enum step begin_name(struct json_checker *c) {
  const uint32_t members = c->names.n - c->open[c->depth - 1].first_name;
  if (!is_next(c, '"')) return fail(c, cause_of_no_name(c->at, c->end, members == 0));
  if (members == JSON_MEMBERS_MAX && c->checks_names)
    return fail_at(c, c->at, JSON_TOO_MANY_MEMBERS, "the object has too many fields");
  return begin_string(c, true);
}

/* Looks for a name that the object has twice, and drops its names when there is none. */
static enum step search_names(struct json_checker *c) {
  struct names *names = &c->names;
  for (;;) {
    if (names->compares) {
      const enum pair_result result = pair_compare(&names->pair, &c->units);
      if (result == PAIR_MORE) return STEP_NAMES;
      if (result == PAIR_SAME) {
        const struct name *twice = name_at(names, names->first + names->next);
        return fail_at(c, names->text + twice->at - 1, JSON_NAME_TWICE, "duplicate field name in the object");
      }
      names->compares = false;
    }
    switch (pair_many(names, &c->units)) {
    case PAIRING_MORE:
      return STEP_NAMES;
    case PAIRING_FOUND:
      continue;
    case PAIRING_DONE:
      names->n = names->first;
      return STEP_AFTER;
    }
  }
}

static enum step close_container(struct json_checker *c) {
  const uint32_t first_name = c->open[--c->depth].first_name;
  c->at++;
  if (c->names.n - first_name > 1 && c->checks_names &&
      !are_few_and_different(&c->names, first_name, &c->units)) {
    begin_search(&c->names, first_name);
    return search_names(c);
  }
  c->names.n = first_name;
  return STEP_AFTER;
}

/* A value is complete: a comma, a closing bracket, or the end of the text has to come. */
static inline enum step end_value(struct json_checker *c) {
  if (c->depth == 0) return c->at == c->end ? STEP_RIGHT : fail(c, cause_of_no_end(c->at, c->end));
  const bool is_object = c->open[c->depth - 1].is_object;
  if (is_next(c, ',')) {
    c->at++;
    return is_object ? STEP_MEMBER : STEP_VALUE;
  }
  if (is_next(c, is_object ? '}' : ']')) return close_container(c);
  const char *stray = stray_detail(c->at, c->end);
  if (stray == NULL) stray = is_object ? "a comma or } is missing" : "a comma or ] is missing";
  return fail(c, syntax(stray));
}

static enum step take_step(struct json_checker *c) {
  if (c->step <= STEP_AFTER && may_be_white_next(c)) {
    const char *from = c->at, *limit = run_end(c);
    c->at = scan_white(from, limit);
    c->units += (size_t)(c->at - from) / 4;
    if (c->at == limit && limit != c->end) return c->step;
  }
  switch (c->step) {
  case STEP_FIRST:
    if (is_next(c, c->open[c->depth - 1].is_object ? '}' : ']')) return close_container(c);
    return c->open[c->depth - 1].is_object ? STEP_MEMBER : STEP_VALUE;
  case STEP_VALUE:
    return begin_value(c);
  case STEP_MEMBER:
    return begin_name(c);
  case STEP_COLON:
    if (!is_next(c, ':')) return fail_at(c, c->at, JSON_SYNTAX, "a colon is missing");
    c->at++;
    return STEP_VALUE;
  case STEP_AFTER:
    return end_value(c);
  case STEP_STRING:
    return check_string(c);
  case STEP_NAMES:
    return search_names(c);
  case STEP_INTEGER:
  case STEP_FRACTION:
  case STEP_EXPONENT:
    return check_number(c, c->step);
  case STEP_RIGHT:
  case STEP_WRONG:
    break;
  }
  return c->step;
}

/* Leaves most of *c uninitialised: it is large, and small texts are common. */
static void open_checker(struct json_checker *c, struct slice text, const uint8_t seed[JSON_SEED_BYTES]) {
  static const char nothing[1] = "";
  assert(text.n < INT32_MAX);
  memcpy(c->seed, seed, sizeof c->seed);
  c->begin = c->at = text.n > 0 ? text.at : nothing;
  c->end = c->begin + text.n;
  c->depth = 0;
  c->depth_max = JSON_DEPTH_MAX;
  c->checks_names = true;
  c->sought = (struct slice){0};
  c->found = NULL;
  c->error = (struct json_error){JSON_FINE, 0, ""};
  c->names.text = c->begin;
  c->names.seed = c->seed;
  c->names.n = c->names.chunks_n = c->names.chunks_max = c->names.slots_max = 0;
  c->names.chunks = NULL;
  c->names.slots = NULL;
  const struct cause encoding = cause_of_encoding(c->at, c->end);
  c->step = encoding.fault == JSON_FINE ? STEP_VALUE : fail(c, encoding);
}

static void close_checker(struct json_checker *c) {
  for (uint32_t i = 0; i < c->names.chunks_n; i++) free(c->names.chunks[i]);
  free(c->names.chunks);
  free(c->names.slots);
}

struct json_checker *json_checker_new(struct slice text, const uint8_t seed[JSON_SEED_BYTES]) {
  struct json_checker *c = memory_alloc(sizeof *c);
  open_checker(c, text, seed);
  return c;
}

void json_checker_free(struct json_checker *c) {
  if (c == NULL) return;
  close_checker(c);
  free(c);
}

enum json_checking json_checker_step(struct json_checker *c, size_t *budget, struct json_error *error) {
  c->units = 0;
  while (c->step < STEP_RIGHT && c->units < *budget) {
    c->units += STEP_UNITS;
    c->step = take_step(c);
    /* A compact member takes one step, with its name, value and comma. */
    if (c->step == STEP_COLON && is_next(c, ':')) {
      c->at++;
      c->units += 2 * STEP_UNITS;
      c->step = may_be_white_next(c) ? STEP_VALUE : begin_value(c);
    }
    if (c->step == STEP_AFTER && !may_be_white_next(c)) c->step = end_value(c);
  }
  budget_spend(budget, c->units);
  if (c->step < STEP_RIGHT) return JSON_CHECK_MORE;
  *error = c->error;
  return c->step == STEP_RIGHT ? JSON_CHECK_RIGHT : JSON_CHECK_WRONG;
}

void json_checker_seek(struct json_checker *c, const char *name) {
  assert(c->at == c->begin);
  c->sought = slice_of(name);
}

struct slice json_checker_found(const struct json_checker *c) {
  assert(c->step >= STEP_RIGHT);
  if (c->step == STEP_WRONG || c->found == NULL) return (struct slice){0};
  const char *colon = scan_white(c->found, c->end), *value = scan_white(colon + 1, c->end);
  return (struct slice){value, (size_t)(scan_value(value, c->end) - value)};
}

bool json_check_and_find(struct slice text, const uint8_t seed[JSON_SEED_BYTES], const char *name,
                         struct slice *value, struct json_error *error) {
  struct json_checker c;
  size_t budget = SIZE_MAX;
  open_checker(&c, text, seed);
  json_checker_seek(&c, name);
  const enum json_checking checking = json_checker_step(&c, &budget, error);
  *value = json_checker_found(&c);
  close_checker(&c);
  return checking == JSON_CHECK_RIGHT;
}

bool json_check(struct slice text, const uint8_t seed[JSON_SEED_BYTES], struct json_error *error) {
  struct json_checker c;
  size_t budget = SIZE_MAX;
  open_checker(&c, text, seed);
  const enum json_checking checking = json_checker_step(&c, &budget, error);
  close_checker(&c);
  return checking == JSON_CHECK_RIGHT;
}

bool json_check_syntax(struct slice text) {
  static const uint8_t unused_seed[JSON_SEED_BYTES]; /* no name is hashed */
  struct json_checker c;
  struct json_error error;
  size_t budget = SIZE_MAX;
  open_checker(&c, text, unused_seed);
  c.depth_max = JSON_SYNTAX_DEPTH_MAX;
  c.checks_names = false;

  const enum json_checking checking = json_checker_step(&c, &budget, &error);
  close_checker(&c);
  return checking == JSON_CHECK_RIGHT;
}
