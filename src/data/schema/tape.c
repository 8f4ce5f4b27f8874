#include "schema/tape.h"

#include "json/scan.h"

enum { STEP_BYTES = 1024, TOKEN_UNITS = 4, ESCAPE_UNITS = 6 };

void tape_begin(struct tape *tape, struct slice text, bool hides_id) {
  tape->text = text;
  tape->at = text.at;
  tape->tokens.n = tape->depth = 0;
  tape->decoded.n = 0;
  tape->is_in_text = false;
  tape->hides_id = hides_id && text.at[0] == '{';
  tape->field = 1;
}

void tape_close(struct tape *tape) {
  free(tape->tokens.at);
  bytes_close(&tape->decoded);
  *tape = (struct tape){0};
}

/* Until an object is closed, its size counts both names and values. */
static inline struct token *add_token(struct tape *tape, enum json_type type, const char *at) {
  if (tape->depth > 0) tape->tokens.at[tape->open[tape->depth - 1]].size++;
  struct token *token = ARRAY_PUSH(tape->tokens);
  *token = (struct token){.offset = (uint32_t)(at - tape->text.at), .type = (uint8_t)type};
  return token;
}

static inline const char *read_number(struct tape *tape, struct token *token, const char *at,
                                      const char *stop) {
  const char *from = at;
  while (at < stop && *at != ',' && *at != '}' && *at != ']' && *at > ' ') at++;
  token->size += (uint32_t)(at - from);
  tape->is_in_text = at == stop;
  return at;
}

/* A string stays in the text until its first escape. */
static const char *read_string(struct tape *tape, struct token *token, const char *at, const char *stop,
                               size_t *units) {
  while (at < stop && *at != '"') {
    if (*at == '\\') {
      if (!token->is_decoded) {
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
    const char *from = at, *end = scan_unescaped(at, stop);
    uint32_t characters = 0;
    for (; at < end; at++) characters += ((uint8_t)*at & 0xc0) != 0x80;
    if (token->is_decoded) bytes_append(&tape->decoded, from, (size_t)(end - from));
    token->characters += characters;
    token->size += (uint32_t)(end - from);
  }
  tape->is_in_text = at >= stop;
  return tape->is_in_text ? at : at + 1;
}

static inline void end_top_field(struct tape *tape) {
  if (tape->tokens.n > tape->field && slice_is(tape_text(tape, tape->field), "id")) {
    tape->tokens.n = tape->field;
    tape->tokens.at[0].size -= 2;
    tape->hides_id = false;
  }
  tape->field = tape->tokens.n;
}

size_t tape_step(struct tape *tape) {
  const char *at = tape->at, *end = tape->text.at + tape->text.n;
  const char *stop = end - at > STEP_BYTES ? at + STEP_BYTES : end;
  size_t units = 1;
  struct token *token;
  if (tape->is_in_text) {
    token = &tape->tokens.at[tape->tokens.n - 1];
    at = token->type == JSON_STRING ? read_string(tape, token, at, stop, &units)
                                    : read_number(tape, token, at, stop);
  }
  while (at < stop) {
    const char c = *at++;
    if (c == '"') {
      const char *plain_end = scan_plain(at, stop);
      token = add_token(tape, JSON_STRING, at);
      token->size = token->characters = (uint32_t)(plain_end - at);
      if (plain_end < stop && *plain_end == '"')
        at = plain_end + 1;
      else
        at = read_string(tape, token, plain_end, stop, &units);
      if (at < stop && *at == ':') at++;
    } else if (c == ',') {
      if (tape->hides_id && tape->depth == 1) end_top_field(tape);
      continue;
    } else if (c == '-' || (c >= '0' && c <= '9')) {
      at = read_number(tape, add_token(tape, JSON_NUMBER, at - 1), at - 1, stop);
    } else if (c == '{' || c == '[') {
      add_token(tape, c == '{' ? JSON_OBJECT : JSON_ARRAY, at);
      tape->open[tape->depth++] = tape->tokens.n - 1;
    } else if (c == '}' || c == ']') {
      if (tape->hides_id && tape->depth == 1) end_top_field(tape);
      token = &tape->tokens.at[tape->open[--tape->depth]];
      token->end = tape->tokens.n;
      if (c == '}') token->size /= 2;
    } else if (c == 't' || c == 'f' || c == 'n') {
      add_token(tape, c == 't' ? JSON_TRUE : c == 'f' ? JSON_FALSE : JSON_NULL, at);
      at += c == 'f' ? strlen("alse") : strlen("rue");
    } else {
      continue;
    }
    units += TOKEN_UNITS;
  }
  units += (size_t)(at - tape->at) / 4;
  tape->at = at;
  return units;
}

/* ---- Trails ---- */

void text_append_cut(struct bytes *out, struct slice text, size_t bytes_max) {
  size_t n = smaller_of(text.n, bytes_max);
  while (n < text.n && ((uint8_t)text.at[n] & 0xc0) == 0x80) n--;
  bytes_append(out, text.at, n);
  if (n < text.n) bytes_append_string(out, "...");
}

void trail_begin(struct trail *trail, uint32_t target) {
  trail->pointer.n = trail->dotted.n = 0;
  trail->ends_at_name = false;
  trail->target = target;
  trail->container = trail->index = 0;
  trail->item = 1;
}

void trail_append(struct trail *trail, struct slice name) {
  enum { NAME_BYTES_MAX = 256 };
  if (trail->pointer.n > 0) bytes_append_string(&trail->dotted, ".");
  const size_t from = trail->dotted.n;
  text_append_cut(&trail->dotted, name, NAME_BYTES_MAX);
  bytes_append_string(&trail->pointer, "/");
  for (size_t i = from; i < trail->dotted.n; i++) {
    const uint8_t c = trail->dotted.data[i];
    if (c == '~' || c == '/')
      bytes_append_string(&trail->pointer, c == '~' ? "~0" : "~1");
    else
      bytes_append(&trail->pointer, &c, 1);
  }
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
