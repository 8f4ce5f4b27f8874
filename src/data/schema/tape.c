#include "schema/tape.h"

#include <assert.h>

#include "json/paths.h"
#include "json/scan.h"

enum { STEP_BYTES = 1024, TOKEN_UNITS = 4, ESCAPE_UNITS = 6 };

void tape_begin(struct tape *tape, struct slice text, bool hides_id) {
  tape->text = text;
  tape->at = text.at;
  tape->tokens.n = 0;
  tape->depth = 0;
  tape->items = 0;
  tape->decoded.n = 0;
  tape->is_in_text = false;
  tape->hides_id = hides_id && text.at[0] == '{';
  tape->has_hidden_id = false;
  tape->field = 1;
}

void tape_close(struct tape *tape) {
  free(tape->tokens.at);
  bytes_close(&tape->decoded);
  *tape = (struct tape){0};
}

static inline const char *read_number(struct tape *tape, struct token *token, const char *at,
                                      const char *stop) {
  const char *from = at;
  while (at < stop && *at != ',' && *at != '}' && *at != ']' && *at > ' ') at++;
  token->size += (uint32_t)(at - from);
  tape->is_in_text = at == stop;
  return at;
}

/* Counts the bytes that do not continue a character of UTF-8, eight at a time. */
static uint32_t count_characters(const char *at, const char *end) {
  uint64_t characters = (uint64_t)(end - at), eight;
  for (; (size_t)(end - at) >= sizeof eight; at += sizeof eight) {
    memcpy(&eight, at, sizeof eight);
    const uint64_t continuing = (eight & ~(eight << 1) & SCAN_HIGHS) >> 7;
    characters -= continuing * SCAN_ONES >> 56; /* the highest byte gets the sum of all */
  }
  for (; at < end; at++) characters -= ((uint8_t)*at & 0xc0) == 0x80;
  return (uint32_t)characters;
}

/* A string stays in the text until its first escape. */
static const char *read_string(struct tape *tape, struct token *token, const char *at, const char *stop,
                               size_t *units) {
  while (at < stop && *at != '"') {
    if (*at == '\\') {
      if (!token->is_decoded) {
        bytes_append(&tape->decoded, &token->offset, sizeof token->offset);
        const uint32_t offset = (uint32_t)tape->decoded.n;
        bytes_append(&tape->decoded, tape->text.at + token->offset, token->size);
        *units += token->size / 16;
        token->offset = offset;
        token->is_decoded = true;
      }
      struct slice rest = {at, (size_t)(tape->text.at + tape->text.n - at)};
      json_decode_step(&rest, 1, &tape->decoded);
      token->size = (uint32_t)tape->decoded.n - token->offset;
      token->characters++;
      *units += ESCAPE_UNITS;
      at = rest.at;
      continue;
    }
    const char *end = scan_unescaped(at, stop);
    if (token->is_decoded) bytes_append(&tape->decoded, at, (size_t)(end - at));
    token->characters += count_characters(at, end);
    token->size += (uint32_t)(end - at);
    at = end;
  }
  tape->is_in_text = at >= stop;
  return tape->is_in_text ? at : at + 1;
}

/* Ends a top-level field before token `end`. Returns false if it is the id. */
static bool keeps_field(struct tape *tape, uint32_t end) {
  const uint32_t name = tape->field;
  if (end != name && slice_is(tape_text(tape, name), "id")) {
    tape->hides_id = false; /* There is no second id to look for. */
    tape->has_hidden_id = true;
    return false;
  }
  tape->field = end;
  return true;
}

size_t tape_step(struct tape *tape) {
  const char *text = tape->text.at, *at = tape->at, *end = text + tape->text.n;
  const char *stop = end - at > STEP_BYTES ? at + STEP_BYTES : end;
  /* Each token takes at least one byte of the text, so the array cannot move during this step. */
  ARRAY_RESERVE(tape->tokens, tape->tokens.n + (size_t)(stop - at));
  struct token *tokens = tape->tokens.at;
  uint32_t n = tape->tokens.n, items = tape->items;
  size_t units = 1, added = 0;
  if (tape->is_in_text) {
    struct token *last = &tokens[n - 1];
    if (last->type == JSON_STRING)
      at = read_string(tape, last, at, stop, &units);
    else
      at = read_number(tape, last, at, stop);
  }
  while (at < stop) {
    const char c = *at++;
    const uint32_t offset = (uint32_t)(at - text);
    if (c == '"') {
      const char *plain_end = scan_plain(at, stop);
      const uint32_t size = (uint32_t)(plain_end - at);
      tokens[n] = (struct token){.offset = offset, .size = size, .characters = size, .type = JSON_STRING};
      if (plain_end < stop && *plain_end == '"')
        at = plain_end + 1;
      else
        at = read_string(tape, &tokens[n], plain_end, stop, &units);
      if (at < stop && *at == ':') at++;
    } else if (c == ',' || c == '}' || c == ']') {
      if (tape->hides_id && tape->depth == 1 && !keeps_field(tape, n)) {
        /* The id's name and value, which are two items, are taken off the tape again. */
        n = tape->field;
        items -= 2;
      }
      if (c == ',') continue;
      struct token *container = &tokens[tape->open[--tape->depth]];
      const uint32_t outer_items = container->size;
      container->size = c == '}' ? items / 2 : items;
      container->end = n;
      container->offset = offset - 1;
      items = outer_items;
      continue;
    } else if (c == '-' || (c >= '0' && c <= '9')) {
      tokens[n] = (struct token){.offset = offset - 1, .size = 1, .type = JSON_NUMBER};
      at = read_number(tape, &tokens[n], at, stop);
    } else if (c == '{' || c == '[') {
      /* While a container is open, its size keeps the count of the outer one. */
      tokens[n] = (struct token){.size = items + 1, .type = c == '{' ? JSON_OBJECT : JSON_ARRAY};
      tape->open[tape->depth++] = n++;
      items = 0;
      added++;
      continue;
    } else if (c == 't' || c == 'n') {
      tokens[n] = (struct token){.offset = offset - 1, .type = c == 't' ? JSON_TRUE : JSON_NULL};
      at += strlen("true") - 1; /* "null" has the same length. */
    } else if (c == 'f') {
      tokens[n] = (struct token){.offset = offset - 1, .type = JSON_FALSE};
      at += strlen("false") - 1;
    } else {
      continue; /* The text is valid, so this is white space or a colon. */
    }
    n++;
    items++;
    added++;
  }
  const size_t bytes = (size_t)(at - tape->at);
  tape->tokens.n = n;
  tape->items = items;
  tape->at = at;
  return units + bytes / 4 + TOKEN_UNITS * added;
}

static struct slice value_at(const struct tape *tape, const char *begin) {
  const char *end = begin;
  json_skip(&(struct json_skip){0}, &end, tape->text.at + tape->text.n);
  return (struct slice){begin, (size_t)(end - begin)};
}

struct slice tape_source(const struct tape *tape, uint32_t token) {
  const struct token *t = &tape->tokens.at[token];
  if (t->type == JSON_NULL) return (struct slice){tape->text.at + t->offset, strlen("null")};
  assert(t->type == JSON_STRING);
  if (!t->is_decoded) return (struct slice){tape->text.at + t->offset - 1, t->size + 2};
  uint32_t offset;
  memcpy(&offset, tape->decoded.data + t->offset - sizeof offset, sizeof offset);
  return value_at(tape, tape->text.at + offset - 1);
}

struct slice tape_source_of_field(const struct tape *tape, uint32_t name) {
  const struct slice source = tape_source(tape, name);
  const char *at = source.at + source.n;
  while (*at == ':' || scan_is_white(*at)) at++;
  return value_at(tape, at);
}

/* ---- Trails ---- */

void text_append_cut(struct bytes *out, struct slice text, size_t bytes_max) {
  size_t n = smaller_of(text.n, bytes_max);
  while (n < text.n && ((uint8_t)text.at[n] & 0xc0) == 0x80) n--;
  bytes_append(out, text.at, n);
  if (n < text.n) bytes_append_string(out, "...");
}

void trail_begin(struct trail *trail, uint32_t target) {
  trail->pointer.n = 0;
  trail->dotted.n = 0;
  trail->ends_at_name = false;
  trail->target = target;
  trail->container = 0;
  trail->index = 0;
  trail->item = 1;
}

void trail_append(struct trail *trail, struct slice name) {
  enum { NAME_BYTES_MAX = 512 };
  if (trail->pointer.n > 0) bytes_append_string(&trail->dotted, ".");
  const size_t from = trail->dotted.n;
  text_append_cut(&trail->dotted, name, NAME_BYTES_MAX);
  pointer_append_token(&trail->pointer,
                       (struct slice){bytes_text(&trail->dotted) + from, trail->dotted.n - from});
}

bool trail_step(struct trail *trail, const struct tape *tape, size_t *budget) {
  while (trail->container < trail->target) {
    if (*budget == 0) return false;
    budget_spend(budget, 1);
    const bool is_field = tape_type(tape, trail->container) == JSON_OBJECT;
    const uint32_t value = trail->item + is_field, next = tape_next(tape, value);
    if (next <= trail->target) {
      trail->item = next;
      trail->index++;
      continue;
    }
    char digits[U64_DIGITS_MAX];
    const size_t before = trail->pointer.n;
    trail_append(trail, is_field ? tape_text(tape, trail->item) : slice_of_u64(trail->index, digits));
    budget_spend(budget, trail->pointer.n - before);
    trail->ends_at_name = value > trail->target;
    trail->container = value;
    trail->item = value + 1;
    trail->index = 0;
  }
  return true;
}

void trail_close(struct trail *trail) {
  bytes_close(&trail->pointer);
  bytes_close(&trail->dotted);
}
