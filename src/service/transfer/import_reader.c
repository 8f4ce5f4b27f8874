#include "transfer/import_reader.h"

#include <assert.h>

#include "api/content.h"

enum {
  LINE_BYTES_PER_UNIT = 16,  /* memchr() looks at them */
  VALUE_BYTES_PER_UNIT = 4,  /* ends_with() takes up to two nanoseconds for each */
  DECODED_BYTES = 16 * 1024, /* of the body, in one step */
  MARK_BYTES_MAX = 4,
};

static bool is_converted(const struct import_reader *r) {
  return r->decoding != NULL && r->decoding->decoder.is_converted;
}

static bool has_ended(const struct import_reader *r, const struct api_call *call) {
  return is_converted(r) ? r->decoding->has_ended : call->body_ended;
}

static struct slice rest_of(const struct import_reader *r, const struct api_call *call) {
  const struct slice body = slice_of_bytes(is_converted(r) ? &r->decoding->text : &call->body);
  return r->used < body.n ? (struct slice){body.at + r->used, body.n - r->used} : (struct slice){0};
}

static void drop(struct import_reader *r, size_t n) {
  r->used += n;
  r->scanned = 0;
}

static enum import_found find(struct import_reader *r, enum import_found found, size_t text_bytes,
                              size_t bytes) {
  r->text_bytes = text_bytes;
  r->bytes = bytes;
  r->found = found;
  return found;
}

static bool is_white(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* ---- The form ---- */

/* Returns the position behind the white space at `from`, but stops at the end of the line. */
static size_t skip_blanks(struct slice text, size_t from) {
  size_t i = from;
  while (i < text.n && is_white(text.at[i]) && text.at[i] != '\n') i++;
  return i;
}

/* Decides on the form by the first line that is not blank. An array, or a brace alone, begins a value that
 * may go over several lines. Returns PART or NOT_TEXT, or MORE to go on: a blank line may come first, which
 * is taken as a line, and the form stays open. */
static enum import_found find_form(struct import_reader *r, const struct api_call *call, size_t bytes_max) {
  const struct slice rest = rest_of(r, call), text = body_without_bom(rest);
  const bool is_all = has_ended(r, call) || rest.n > bytes_max;
  /* So little may still become a byte order mark. */
  if (!is_all && (rest.n < 2 || (rest.n == 2 && memcmp(rest.at, "\xef\xbb", 2) == 0))) return IMPORT_PART;
  if (r->number == 0 && r->decoding == NULL && text_is_wide(rest)) return IMPORT_NOT_TEXT;
  size_t i = skip_blanks(text, 0);
  if (i == text.n && !is_all) return IMPORT_PART;
  if (i < text.n && text.at[i] == '\n') return IMPORT_MORE;
  enum import_form form = i < text.n && text.at[i] == '[' ? IMPORT_VALUES : IMPORT_LINES;
  if (i < text.n && text.at[i] == '{') {
    i = skip_blanks(text, i + 1);
    if (i == text.n && !is_all) return IMPORT_PART;
    if (i < text.n && text.at[i] == '\n') form = IMPORT_VALUES;
  }
  r->form = form;
  if (form == IMPORT_VALUES) {
    r->number = 0;
    drop(r, rest.n - text.n); /* the mark */
  }
  return IMPORT_MORE;
}

/* ---- Lines ---- */

static enum import_found next_line(struct import_reader *r, const struct api_call *call, size_t bytes_max,
                                   size_t *budget) {
  for (;;) {
    const struct slice rest = rest_of(r, call);
    assert(r->scanned <= rest.n);
    /* Earlier calls have found no line break in the first `scanned` bytes. */
    const size_t unseen = rest.n - r->scanned;
    const char *end = unseen > 0 ? memchr(rest.at + r->scanned, '\n', unseen) : NULL;
    const size_t n = end != NULL ? (size_t)(end - rest.at) : rest.n, bytes = end != NULL ? n + 1 : n;
    const bool is_whole = end != NULL || has_ended(r, call);
    budget_spend(budget, (n - r->scanned) / LINE_BYTES_PER_UNIT);
    r->scanned = n;
    if (!r->is_skipping) {
      const size_t text_bytes = n > 0 && rest.at[n - 1] == '\r' ? n - 1 : n;
      if (text_bytes > bytes_max) return find(r, IMPORT_LONG, text_bytes, 0);
      if (!is_whole) return IMPORT_PART;
      return bytes > 0 ? find(r, IMPORT_DOCUMENT, text_bytes, bytes) : find(r, IMPORT_END, 0, 0);
    }
    /* This line was already reported as too long, so it is discarded as it arrives. */
    drop(r, bytes);
    if (!is_whole) return IMPORT_PART;
    r->is_skipping = false;
  }
}

/* ---- Values ---- */

/* Skips white space, commas, and the brackets of arrays around the documents, up to the next value. */
static void skip_between(struct import_reader *r, const struct api_call *call, size_t *budget) {
  const struct slice rest = rest_of(r, call);
  size_t i = 0;
  for (; i < rest.n && i / VALUE_BYTES_PER_UNIT < *budget; i++) {
    const char c = rest.at[i];
    if (c == (r->is_in_array ? ']' : '['))
      r->is_in_array = !r->is_in_array;
    else if (!is_white(c) && c != ',')
      break;
  }
  drop(r, i);
  budget_spend(budget, i / VALUE_BYTES_PER_UNIT);
  if (i == rest.n || *budget == 0) return;
  r->is_in_value = true;
  r->is_in_string = false;
  r->is_escaped = false;
  r->depth = 0;
}

/* The value ends with this byte, or before it (*is_before). A string cannot contain a line end, so an open
 * string ends there: a mistake costs one document, and not all that follow. */
static bool ends_with(struct import_reader *r, char c, bool *is_before) {
  *is_before = false;
  if (r->is_in_string) {
    const bool was_escaped = r->is_escaped;
    r->is_escaped = c == '\\' && !was_escaped;
    r->is_in_string = c != '\n' && (c != '"' || was_escaped);
    return !r->is_in_string && r->depth == 0;
  }
  switch (c) {
  case '"':
    r->is_in_string = true;
    return false;
  case '{':
  case '[':
    r->depth++;
    return false;
  case '}':
  case ']':
    if (r->depth == 0) break;
    r->depth--;
    return r->depth == 0;
  default:
    break;
  }
  /* A value without brackets or quotes, such as a number, ends before the next separator. */
  *is_before = r->depth == 0 && (is_white(c) || c == ',' || (c == ']' && r->is_in_array));
  return *is_before;
}

/* Returns the first position from `i` on whose byte may matter to ends_with(), or `end`. */
static size_t skip_plain_bytes(const struct import_reader *r, const char *text, size_t i, size_t end) {
  static const bool matters[UINT8_MAX + 1] = {
      ['"'] = true, ['\\'] = true, ['\n'] = true, ['{'] = true, ['}'] = true, ['['] = true, [']'] = true};
  if (r->is_escaped || r->depth == 0) return i;
  while (i < end && !matters[(uint8_t)text[i]]) i++;
  return i;
}

static enum import_found next_value(struct import_reader *r, const struct api_call *call, size_t bytes_max,
                                    size_t *budget) {
  while (*budget > 0) {
    if (!r->is_in_value) skip_between(r, call, budget);
    const struct slice rest = rest_of(r, call);
    if (!r->is_in_value) {
      if (rest.n > 0) continue; /* the budget is used up */
      if (!has_ended(r, call)) return IMPORT_PART;
      return find(r, r->is_in_array ? IMPORT_OPEN_END : IMPORT_END, 0, 0);
    }
    const size_t first = r->scanned, end = first + smaller_of(rest.n - first, *budget * VALUE_BYTES_PER_UNIT);
    size_t i = first;
    bool is_over = false, is_before = false;
    while (!is_over && (i = skip_plain_bytes(r, rest.at, i, end)) < end)
      is_over = ends_with(r, rest.at[i++], &is_before);
    budget_spend(budget, (i - first) / VALUE_BYTES_PER_UNIT + 1);
    const size_t n = is_before ? i - 1 : i; /* the value's bytes so far */
    r->scanned = n;
    if (n == rest.n && has_ended(r, call)) is_over = true;
    r->is_in_value = !is_over;
    if (r->is_skipping) {
      drop(r, n);
      r->is_skipping = !is_over;
    } else if (n > bytes_max) {
      /* A length of 0 makes import_reader_take() skip the value until it ends. */
      return find(r, IMPORT_LONG, n, is_over ? n : 0);
    } else if (is_over) {
      return find(r, IMPORT_DOCUMENT, n, n);
    }
    if (!is_over && n == rest.n) return IMPORT_PART;
  }
  return IMPORT_MORE;
}

/* ---- The encoding ---- */

/* Lets the decoder choose the encoding by the body's first bytes. Returns PART, NOT_TEXT, or MORE to go on.
 */
static enum import_found begin_decoding(struct import_reader *r, const struct api_call *call) {
  struct import_decoding *d = r->decoding;
  if (call->body.n < 2 && !call->body_ended) return IMPORT_PART;
  struct slice rest = {(const char *)call->body.data, smaller_of(call->body.n, MARK_BYTES_MAX)};
  const size_t n = rest.n;
  const struct slice text = text_decode(&d->decoder, &rest, call->body_ended && n == call->body.n);
  if (!d->decoder.has_begun) return IMPORT_PART;
  if (is_converted(r)) {
    bytes_append_slice(&d->text, text);
    d->taken = n - rest.n;
    return IMPORT_MORE;
  }
  /* An invalid byte costs only its document. But a NUL in the first two bytes shows UTF-16 without a mark.
   * Later bytes must not count, since the network decides whether they have come yet. */
  const enum text_fault fault = d->decoder.fault;
  const bool is_wide = fault == TEXT_NUL && n >= 2 && memchr(call->body.data, '\0', 2) != NULL;
  const bool is_text =
      !is_wide && fault != TEXT_SPREADSHEET && fault != TEXT_COMPRESSED && fault != TEXT_UNKNOWN_ENCODING;
  return is_text ? IMPORT_MORE : find(r, IMPORT_NOT_TEXT, 0, 0);
}

/* Decodes the next piece, once the text so far has no whole document. Returns MORE if that has made progress.
 */
static enum import_found decode_more(struct import_reader *r, const struct api_call *call, size_t *budget) {
  struct import_decoding *d = r->decoding;
  if (d->decoder.fault != TEXT_FINE) return find(r, IMPORT_NOT_TEXT, 0, 0);
  const size_t left = call->body.n - d->taken, n = smaller_of(left, DECODED_BYTES);
  const bool is_last = call->body_ended && n == left;
  struct slice rest = {n > 0 ? (const char *)call->body.data + d->taken : "", n};
  bytes_append_slice(&d->text, text_decode(&d->decoder, &rest, is_last));
  budget_spend(budget, n);
  d->taken += n - rest.n;
  d->has_ended = is_last && d->decoder.fault == TEXT_FINE;
  return rest.n < n || is_last || d->decoder.fault != TEXT_FINE ? IMPORT_MORE : IMPORT_PART;
}

void import_decoding_close(struct import_decoding *d) {
  text_decoder_close(&d->decoder);
  bytes_close(&d->text);
}

/* ---- Both forms ---- */

enum import_found import_reader_next(struct import_reader *r, const struct api_call *call, size_t bytes_max,
                                     size_t *budget, struct slice *text) {
  enum import_found found = r->found;
  if (r->is_discarding) found = call->body_ended ? IMPORT_END : IMPORT_PART;
  if (found == IMPORT_MORE && r->decoding != NULL && !r->decoding->decoder.has_begun)
    found = begin_decoding(r, call);
  if (found == IMPORT_MORE && r->form == IMPORT_BEGINS) found = find_form(r, call, bytes_max);
  if (found == IMPORT_MORE)
    found = r->form == IMPORT_VALUES ? next_value(r, call, bytes_max, budget)
                                     : next_line(r, call, bytes_max, budget);
  if (found == IMPORT_PART && is_converted(r) && !r->is_discarding) found = decode_more(r, call, budget);
  *text = (struct slice){rest_of(r, call).at, r->text_bytes};
  return found;
}

void import_reader_take(struct import_reader *r) {
  assert(r->found == IMPORT_DOCUMENT || r->found == IMPORT_LONG || r->found == IMPORT_OPEN_END ||
         r->found == IMPORT_NOT_TEXT);
  r->number++;
  r->is_discarding = r->found == IMPORT_NOT_TEXT;
  if (r->found == IMPORT_OPEN_END) r->is_in_array = false;
  if (r->found == IMPORT_LONG && r->bytes == 0)
    r->is_skipping = true;
  else
    drop(r, r->bytes);
  r->found = IMPORT_MORE;
}

void import_reader_make_room(struct import_reader *r, struct api_call *call, bool all) {
  if (r->is_discarding) {
    call->body.n = 0;
    return;
  }
  struct bytes *text = is_converted(r) ? &r->decoding->text : &call->body;
  if (all || r->used > text->n / 2) {
    bytes_consume(text, r->used);
    r->used = 0;
  }
  if (is_converted(r) && (all || r->decoding->taken > call->body.n / 2)) {
    bytes_consume(&call->body, r->decoding->taken);
    r->decoding->taken = 0;
  }
}
