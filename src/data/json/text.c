/* Reading of JSON text that json_check() has accepted: values and their ends, members and elements, strings,
 * and the names of members. */
#include "base/byte_search.h"
#include "json/internal.h"

#include <assert.h>
#include <sodium.h>
#include <utf8proc.h>

/* ---- Values ---- */

struct slice json_trim(struct slice text) {
  while (text.n > 0 && scan_is_white(text.at[0])) text = (struct slice){text.at + 1, text.n - 1};
  while (text.n > 0 && scan_is_white(text.at[text.n - 1])) text.n--;
  return text;
}

enum json_type json_type(struct slice value) {
  assert(value.n > 0);
  switch (value.at[0]) {
  case 'n':
    return JSON_NULL;
  case 'f':
    return JSON_FALSE;
  case 't':
    return JSON_TRUE;
  case '"':
    return JSON_STRING;
  case '[':
    return JSON_ARRAY;
  case '{':
    return JSON_OBJECT;
  default:
    return JSON_NUMBER;
  }
}

const char *scan_value(const char *at, const char *end) {
  struct json_skip skip = {0};
  json_skip(&skip, &at, end);
  return at < end ? at : end; /* a truncated text may end within an escape */
}

/* ---- Members and elements ---- */

struct json_cursor json_open(struct slice container) {
  assert(container.n >= 2 && (container.at[0] == '{' || container.at[0] == '['));
  const char *end = container.at + container.n - 1, *at = scan_white(container.at + 1, end);
  return (struct json_cursor){{at, (size_t)(end - at)}};
}

/* Returns the value at `at`, and moves the cursor behind the comma after it. */
static struct slice take_value(struct json_cursor *cursor, const char *at, const char *end) {
  const char *value_end = scan_value(at, end), *next = scan_white(value_end, end);
  if (next < end) next = scan_white(next + 1, end);
  cursor->rest = (struct slice){next, (size_t)(end - next)};
  return (struct slice){at, (size_t)(value_end - at)};
}

bool json_next_element(struct json_cursor *cursor, struct slice *value) {
  const char *at = cursor->rest.at;
  if (cursor->rest.n == 0) return false;
  *value = take_value(cursor, at, at + cursor->rest.n);
  return true;
}

bool json_next_member(struct json_cursor *cursor, struct slice *name, struct slice *value) {
  const char *at = cursor->rest.at, *end = at + cursor->rest.n;
  if (cursor->rest.n == 0) return false;
  const char *name_end = scan_value(at, end);
  const char *colon = scan_white(name_end, end);
  *name = (struct slice){at, (size_t)(name_end - at)};
  *value = take_value(cursor, scan_white(colon + 1, end), end);
  return true;
}

bool json_member(struct slice object, const char *name, struct slice *value) {
  struct json_cursor cursor = json_open(object);
  const struct slice wanted = slice_of(name);
  struct slice found;
  while (json_next_member(&cursor, &found, value))
    if (name_is(found, wanted)) return true;
  return false;
}

bool json_next_string(struct slice *rest, struct slice *string, bool *is_name) {
  if (rest->n == 0) return false; /* its pointer may be NULL, to which not even 0 may be added */
  const char *end = rest->at + rest->n, *at = memchr(rest->at, '"', rest->n);
  if (at == NULL) return false;
  const char *behind = scan_value(at, end), *next = scan_white(behind, end);
  *string = (struct slice){at, (size_t)(behind - at)};
  *is_name = next < end && *next == ':';
  *rest = (struct slice){next, (size_t)(end - next)};
  return true;
}

/* ---- Members and elements, in slices ----
 *
 * A walker stays within its container even if that is corrupt, since a search index reads every document. */

struct walker walker_of_elements(struct slice elements) {
  return (struct walker){.at = elements.at, .end = elements.at + elements.n};
}

struct walker walker_of(struct slice container) {
  struct walker walker = walker_of_elements((struct slice){container.at + 1, container.n - 2});
  walker.is_object = container.at[0] == '{';
  return walker;
}

/* False: there is more white space behind `stop`, and the walk will continue at `place`. */
static bool pass_white(struct walker *w, enum walker_place place, const char *stop) {
  if (w->at < stop && !scan_is_white(*w->at)) return true;
  w->at = scan_white(w->at, stop);
  if (w->at < stop || stop == w->end) return true;
  w->place = place;
  return false;
}

/* False: there is more of the name or value behind `stop`, and the walk will continue at `place`. */
static bool pass_value(struct walker *w, enum walker_place place, const char *stop, struct slice *value) {
  if (!json_skip(&w->skip, &w->at, stop) && stop < w->end) {
    w->place = place;
    return false;
  }
  w->skip = (struct json_skip){0};
  if (w->at > w->end) w->at = w->end;
  value->n = (size_t)(w->at - value->at);
  return true;
}

/* Continues the current item, as far as `stop`. */
static enum walked walk(struct walker *w, const char *stop) {
  struct item *item = &w->item;
  /* The cases are the parts of an item in their order, and a paused walk resumes at its part. */
  switch (w->place) {
  case WALKER_COMMA:
    /* There is no comma before the first item, or after the last. */
    if (item->end != NULL && w->at < w->end) w->at++;
    item->first = w->at;
    /* fallthrough */
  case WALKER_ITEM:
    if (!pass_white(w, WALKER_ITEM, stop)) return WALKED_MORE;
    if (w->at == w->end) {
      w->place = WALKER_ITEM;
      return WALKED_ALL;
    }
    item->value.at = w->at;
    if (!w->is_object) goto value; /* An element has no name and no colon. */
    item->name.at = w->at;
    /* fallthrough */
  case WALKER_NAME:
    if (!pass_value(w, WALKER_NAME, stop, &item->name)) return WALKED_MORE;
    /* fallthrough */
  case WALKER_COLON:
    if (!pass_white(w, WALKER_COLON, stop)) return WALKED_MORE;
    if (w->at < w->end) w->at++;
    /* fallthrough */
  case WALKER_BEHIND_COLON:
    if (!pass_white(w, WALKER_BEHIND_COLON, stop)) return WALKED_MORE;
    item->value.at = w->at;
    /* fallthrough */
  case WALKER_VALUE:
  value:
    if (!pass_value(w, WALKER_VALUE, stop, &item->value)) return WALKED_MORE;
    /* fallthrough */
  case WALKER_END:
    if (!pass_white(w, WALKER_END, stop)) return WALKED_MORE;
    item->end = w->at;
    w->place = WALKER_COMMA;
  }
  return WALKED_ITEM;
}

enum walked walker_next(struct walker *w, size_t *budget) {
  enum { RUN_BYTES = 4096 /* in one step */, STEP_UNITS = 3 };
  enum walked walked = WALKED_MORE;
  while (walked == WALKED_MORE && *budget > 0) {
    const char *from = w->at;
    walked = walk(w, w->end - from > RUN_BYTES ? from + RUN_BYTES : w->end);
    budget_spend(budget, STEP_UNITS + (size_t)(w->at - from) / 4);
  }
  return walked;
}

/* ---- Strings ---- */

int hex4_value(const char *at) {
  int value = 0;
  for (int i = 0; i < 4; i++) {
    const int digit = hex_digit(at[i]);
    if (digit < 0) return -1;
    value = value * 16 + digit;
  }
  return value;
}

size_t character_take(const char **at, uint8_t out[CHARACTER_BYTES_MAX]) {
  static const char letters[] = "bfnrt", meanings[] = "\b\f\n\r\t";
  const char *escape = *at;
  size_t n = 0;
  if (*escape != '\\') {
    do out[n++] = (uint8_t) * (*at)++;
    while (n < CHARACTER_BYTES_MAX && ((uint8_t) * *at & 0xc0) == 0x80);
    return n;
  }
  if (escape[1] != 'u') {
    const char *letter = strchr(letters, escape[1]);
    *out = (uint8_t)(letter != NULL ? meanings[letter - letters] : escape[1]);
    *at += 2;
    return 1;
  }
  uint32_t point = (uint32_t)hex4_value(escape + 2);
  *at += UNIT_BYTES;
  if (point >= SURROGATE_FIRST && point <= SURROGATE_LAST) {
    const uint32_t low = (uint32_t)hex4_value(escape + UNIT_BYTES + 2);
    *at += UNIT_BYTES;
    point = 0x10000 + ((point - SURROGATE_FIRST) << 10) + (low - SURROGATE_LOW_FIRST);
  }

  n = (size_t)utf8proc_encode_char((utf8proc_int32_t)point, out);
  if (n > 0) return n;

  /* A broken escape in a corrupt document can give a number beyond Unicode. A byte that UTF-8 never has keeps
   * such a string from being equal to a valid one. */
  *out = 0xff;
  return 1;
}

/* No character is longer decoded than escaped. */
void json_decode_step(struct slice *rest, size_t bytes, struct bytes *out) {
  const char *at = rest->at, *end = at + rest->n;
  const size_t room = rest->n < bytes ? rest->n : bytes;
  uint8_t *to = bytes_reserve(out, room + CHARACTER_BYTES_MAX), *begin = to, *full = to + room;
  while (at < end && to < full) {
    if (*at == '\\') {
      to += character_take(&at, to);
      continue;
    }
    const size_t most = (size_t)(end - at < full - to ? end - at : full - to);
    const char *escape = memchr(at, '\\', most);
    const size_t n = escape != NULL ? (size_t)(escape - at) : most;
    memcpy(to, at, n);
    to += n;
    at += n;
  }
  out->n += (size_t)(to - begin);
  *rest = (struct slice){at, (size_t)(end - at)};
}

void json_decode(struct slice string, struct bytes *out) {
  struct slice rest = {string.at + 1, string.n - 2};
  json_decode_step(&rest, SIZE_MAX, out);
}

bool json_strings_equal(struct slice a, struct slice b) {
  if (memchr(a.at, '\\', a.n) == NULL && memchr(b.at, '\\', b.n) == NULL) return slice_equal(a, b);
  struct bytes decoded_a = {0}, decoded_b = {0};
  json_decode(a, &decoded_a);
  json_decode(b, &decoded_b);
  const bool equal = slice_equal(slice_of_bytes(&decoded_a), slice_of_bytes(&decoded_b));
  bytes_close(&decoded_a);
  bytes_close(&decoded_b);
  return equal;
}

enum pair_result pair_compare(struct pair *pair, size_t *units) {
  enum { STEP_BYTES_MAX = 512, STEP_CHARACTERS_MAX = 128 };
  if (!pair->escaped) {
    const size_t n = pair->left < STEP_BYTES_MAX ? pair->left : STEP_BYTES_MAX;
    *units += n / 16;
    if (memcmp(pair->a, pair->b, n) != 0) return PAIR_DIFFERENT;
    pair->a += n;
    pair->b += n;
    pair->left -= n;
    return pair->left > 0 ? PAIR_MORE : PAIR_SAME;
  }
  for (int i = 0; i < STEP_CHARACTERS_MAX; i++) {
    uint8_t a[CHARACTER_BYTES_MAX], b[CHARACTER_BYTES_MAX];
    *units += 2;
    if (*pair->a == '"' || *pair->b == '"') return *pair->a == *pair->b ? PAIR_SAME : PAIR_DIFFERENT;
    const size_t n = character_take(&pair->a, a);
    if (character_take(&pair->b, b) != n || memcmp(a, b, n) != 0) return PAIR_DIFFERENT;
  }
  return PAIR_MORE;
}

/* ---- Names ---- */

/* Decodes a name only if its length allows a match: no character has an escape of more than six bytes. It
 * allocates nothing, since a check asks it for each name. */
bool name_is(struct slice name, struct slice wanted) {
  if (name.n < 2) return false; /* version 0.1.0 could store corrupt documents */
  struct slice inner = {name.at + 1, name.n - 2};
  /* An escape is longer than what it means, so a name of the same length must have none. */
  if (inner.n == wanted.n) return slice_equal(inner, wanted) && memchr(inner.at, '\\', inner.n) == NULL;
  if (inner.n < wanted.n || inner.n / 6 > wanted.n || memchr(inner.at, '\\', inner.n) == NULL) return false;
  if (!json_can_decode(name)) return false;
  for (const char *at = inner.at; at < inner.at + inner.n;) {
    uint8_t character[CHARACTER_BYTES_MAX];
    const size_t n = character_take(&at, character);
    if (n > wanted.n || memcmp(character, wanted.at, n) != 0) return false;
    wanted = (struct slice){wanted.at + n, wanted.n - n};
  }
  return wanted.n == 0;
}

static void quote(struct slice decoded, bool has_short_escapes, struct bytes *out) {
  bytes_append(out, "\"", 1);
  for (size_t i = 0; i < decoded.n; i++) {
    const char *plain = decoded.at + i, *special = find_special_byte(plain, decoded.at + decoded.n, '"');
    bytes_append(out, plain, (size_t)(special - plain));
    i = (size_t)(special - decoded.at);
    if (i == decoded.n) break;

    const char c = *special;
    if (has_short_escapes && (c == '\n' || c == '\r' || c == '\t')) {
      bytes_append_string(out, c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\t");
    } else if ((uint8_t)c < ' ') {
      const char escape[] = {'\\', 'u', '0', '0', c < 16 ? '0' : '1', "0123456789abcdef"[c & 15]};
      bytes_append(out, escape, sizeof escape);
    } else {
      bytes_append(out, (char[]){'\\', c}, 2);
    }
  }
  bytes_append(out, "\"", 1);
}

void name_quote(struct slice decoded, struct bytes *out) {
  quote(decoded, false, out);
}

void json_quote(struct slice decoded, struct bytes *out) {
  quote(decoded, true, out);
}

_Static_assert((int)JSON_SEED_BYTES == (int)crypto_shorthash_KEYBYTES, "the key of SipHash-2-4");

bool name_hash_block(struct name_hasher *h, const uint8_t seed[JSON_SEED_BYTES]) {
  uint8_t decoded[NAME_BLOCK_BYTES + CHARACTER_BYTES_MAX], digest[crypto_shorthash_BYTES];
  const uint8_t *block = decoded;
  size_t n = 0;
  /* A block has NAME_BLOCK_BYTES and the rest of the last character, so it ends at the same place however the
   * name is spelled. */
  if (h->escaped) {
    while (h->at < h->end && n < NAME_BLOCK_BYTES) n += character_take(&h->at, decoded + n);
  } else {
    block = (const uint8_t *)h->at;
    n = (size_t)(h->end - h->at);
    if (n > NAME_BLOCK_BYTES) {
      n = NAME_BLOCK_BYTES;
      while (h->at + n < h->end && ((uint8_t)h->at[n] & 0xc0) == 0x80) n++;
    }
    h->at += n;
  }
  /* The hash so far goes into the key of this block. */
  uint64_t key[JSON_SEED_BYTES / sizeof(uint64_t)];
  memcpy(key, seed, sizeof key);
  key[0] ^= h->hash;
  crypto_shorthash(digest, block, n, (const uint8_t *)key);
  memcpy(&h->hash, digest, sizeof h->hash);
  return h->at < h->end;
}

static uint32_t hash(struct slice name, bool escaped, const uint8_t seed[JSON_SEED_BYTES]) {
  struct name_hasher hasher = {name.at, name.at + name.n, escaped, 0};
  while (name_hash_block(&hasher, seed)) continue;
  return (uint32_t)hasher.hash;
}

uint32_t name_hash(struct slice name, const uint8_t seed[JSON_SEED_BYTES]) {
  const struct slice inner = {name.at + 1, name.n - 2};
  return hash(inner, inner.n > 0 && memchr(inner.at, '\\', inner.n) != NULL, seed);
}

uint32_t name_hash_decoded(struct slice name, const uint8_t seed[JSON_SEED_BYTES]) {
  return hash(name.n > 0 ? name : slice_of(""), false, seed);
}

/* A line break can stand in JSON only where white space can (RFC 8259, section 2), so a space says the same.
 * Few texts have one, and memchr(3) finds that out faster than a loop does. */
void json_replace_line_breaks(uint8_t *text, size_t n) {
  for (const char *line_break = "\n\r"; *line_break != '\0'; line_break++)
    for (uint8_t *at = text; (at = memchr(at, *line_break, n - (size_t)(at - text))) != NULL;) *at++ = ' ';
}
