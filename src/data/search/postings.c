#include "search/postings.h"

#include "base/memory.h"

#include <assert.h>

enum { RESTART_TERMS = 16, VARINT_BYTES_MAX = 5 };

void dictionary_close(struct dictionary *d) {
  bytes_close(&d->data);
  bytes_close(&d->restarts);
}

/* ---- Writing ---- */

static inline void append_varint(struct bytes *out, uint32_t value) {
  uint8_t *at = bytes_reserve(out, VARINT_BYTES_MAX);
  for (; value >= 0x80; value >>= 7) *at++ = (uint8_t)(value | 0x80);
  *at++ = (uint8_t)value;
  out->n = (size_t)(at - out->data);
}

void dictionary_write_posting(struct dictionary_writer *w, uint32_t text, uint32_t count) {
  assert(count > 0 && (text > w->last_text || w->list.n == 0));
  append_varint(&w->list, 2 * (text - w->last_text) + (count > 1));
  if (count > 1) append_varint(&w->list, count);
  w->last_text = text;
}

void dictionary_write_term(struct dictionary_writer *w, struct slice term) {
  struct bytes *data = &w->dictionary.data;
  struct term *last = &w->last_term;
  if (w->list.n == 0) return;
  assert(term.n <= sizeof last->text && slice_compare(term, term_text(last)) > 0);
  if (w->terms_n++ % RESTART_TERMS == 0) {
    const uint32_t offset = (uint32_t)data->n;
    bytes_append(&w->dictionary.restarts, &offset, sizeof offset);
    last->n = 0;
  }
  uint32_t shared = 0;
  while (shared < last->n && last->text[shared] == term.at[shared]) shared++;
  append_varint(data, shared);
  append_varint(data, (uint32_t)term.n - shared);
  bytes_append(data, term.at + shared, term.n - shared);
  append_varint(data, (uint32_t)w->list.n);
  bytes_append(data, w->list.data, w->list.n);
  memcpy(last->text, term.at, term.n);
  last->n = (uint8_t)term.n;
  w->list.n = w->last_text = 0;
}

struct dictionary dictionary_finish(struct dictionary_writer *w) {
  struct dictionary d = w->dictionary;
  if (d.data.n > 0) {
    d.data.data = memory_realloc(d.data.data, d.data.n);
    d.data.capacity = d.data.n;
  } else {
    bytes_close(&d.data);
  }
  bytes_close(&w->list);
  *w = (struct dictionary_writer){0};
  return d;
}

/* ---- Reading ---- */

void term_cursor_next(struct term_cursor *c) {
  const struct bytes *data = &c->dictionary->data;
  if (c->next == data->n) {
    c->term.n = 0;
    return;
  }
  const uint8_t *at = data->data + c->next;
  const uint32_t shared = varint_take(&at);
  c->term.n = (uint8_t)(shared + varint_take(&at));
  for (size_t i = shared; i < c->term.n; i++) c->term.text[i] = (char)*at++;
  const uint32_t list_bytes = varint_take(&at);
  c->postings = (struct posting_cursor){.at = at, .end = at + list_bytes};
  c->next = (size_t)(c->postings.end - data->data);
  posting_next(&c->postings);
}

void term_cursor_seek(struct term_cursor *c, const struct dictionary *d, struct slice least) {
  const uint32_t *restarts = (const void *)d->restarts.data;
  size_t from = 0;
  c->dictionary = d;
  for (size_t low = 0, high = d->restarts.n / sizeof *restarts; low < high;) {
    const size_t middle = (low + high) / 2;
    c->next = restarts[middle];
    term_cursor_next(c);
    if (slice_compare(term_text(&c->term), least) > 0) {
      high = middle;
    } else {
      from = restarts[middle];
      low = middle + 1;
    }
  }
  c->next = from;
  do term_cursor_next(c);
  while (c->term.n > 0 && slice_compare(term_text(&c->term), least) < 0);
}
