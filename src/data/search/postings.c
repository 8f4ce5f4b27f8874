#include "search/postings.h"

#include "base/memory.h"

#include <assert.h>

enum { RESTART_TERMS = 16, SUFFIX_BITS = 2, VARINT_BYTES_MAX = 5 };
/* The low bits of a skip say how far the posting begins after a multiple of POSTINGS_SKIPPED_BYTES. */
enum { SKIP_BYTES = 3, EXCESS_BITS = 4, DOCUMENTS_BYTES = 2 };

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

static void append_fixed(struct bytes *out, uint32_t value, size_t bytes) {
  assert(value >> 8 * bytes == 0);
  const uint8_t all[] = {(uint8_t)value, (uint8_t)(value >> 8), (uint8_t)(value >> 16)};
  bytes_append(out, all, bytes);
}

void dictionary_write_posting(struct dictionary_writer *w, uint32_t text, uint32_t count) {
  assert(count > 0 && (text > w->last_text || w->list.n == 0));
  const size_t skips_n = w->list.n / POSTINGS_SKIPPED_BYTES;
  w->documents_n += w->list.n == 0 || text >> w->field_bits != w->last_text >> w->field_bits;
  append_varint(&w->list, 2 * (text - w->last_text) + (count > 1));
  if (count > 1) append_varint(&w->list, count);
  w->last_text = text;
  if (w->list.n / POSTINGS_SKIPPED_BYTES > skips_n)
    append_fixed(&w->skips, text << EXCESS_BITS | (uint32_t)(w->list.n % POSTINGS_SKIPPED_BYTES), SKIP_BYTES);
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
  const uint8_t final = (uint8_t)term.at[term.n - 1], suffix = final <= TERM_COMPOUND ? final : 0;
  const uint32_t letters_n = (uint32_t)term.n - (suffix != 0);
  assert(letters_n > 0); /* two sizes of 0 would read as the zero byte */
  uint32_t shared = 0;
  while (shared < last->n && shared < letters_n && last->text[shared] == term.at[shared]) shared++;
  const uint32_t others = letters_n - shared;
  const bool is_short = shared < 16 && others < 16;
  const uint8_t sizes[] = {is_short ? (uint8_t)(shared << 4 | others) : 0, (uint8_t)shared, (uint8_t)others};
  bytes_append(data, sizes, is_short ? 1 : sizeof sizes);
  bytes_append(data, term.at + shared, others);
  append_varint(data, (uint32_t)w->list.n << SUFFIX_BITS | suffix);
  if (w->skips.n > 0) {
    bytes_append(data, w->skips.data, w->skips.n);
    append_fixed(data, w->documents_n, DOCUMENTS_BYTES);
  }
  bytes_append(data, w->list.data, w->list.n);
  memcpy(last->text, term.at, term.n);
  last->n = (uint8_t)term.n;
  w->list.n = 0;
  w->skips.n = 0;
  w->last_text = 0;
  w->documents_n = 0;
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
  bytes_close(&w->skips);
  *w = (struct dictionary_writer){.field_bits = w->field_bits};
  return d;
}

/* ---- Reading ---- */

static size_t header_bytes(size_t list_bytes) {
  const size_t skips_n = list_bytes / POSTINGS_SKIPPED_BYTES;
  return skips_n > 0 ? skips_n * SKIP_BYTES + DOCUMENTS_BYTES : 0;
}

uint32_t posting_list_documents(const struct posting_cursor *p) {
  assert(posting_list_is_long(p));
  return p->begin[-2] | (uint32_t)p->begin[-1] << 8;
}

struct posting_cursor posting_seek(struct posting_cursor p, uint32_t least, size_t *units) {
  const size_t list_bytes = (size_t)(p.end - p.begin);
  const uint8_t *skips = p.begin - header_bytes(list_bytes);
  for (size_t i = (size_t)(p.at - p.begin) / POSTINGS_SKIPPED_BYTES; i < list_bytes / POSTINGS_SKIPPED_BYTES;
       i++) {
    const uint8_t *at = skips + i * SKIP_BYTES;
    const uint32_t skip = at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16;
    if (skip >> EXCESS_BITS >= least) break;
    p.text = skip >> EXCESS_BITS;
    p.at = p.begin + (i + 1) * POSTINGS_SKIPPED_BYTES + skip % (1U << EXCESS_BITS);
    ++*units;
  }
  const uint8_t *from = p.at;
  while (p.count > 0 && p.text < least) posting_next(&p);
  *units += 2 * (size_t)(p.at - from);
  return p;
}

void term_cursor_next(struct term_cursor *c) {
  const struct bytes *data = &c->dictionary->data;
  if (c->next == data->n) {
    c->term.n = 0;
    return;
  }
  const uint8_t *at = data->data + c->next;
  const uint8_t sizes = *at++;
  const uint32_t shared = sizes != 0 ? sizes >> 4U : *at++;
  c->term.n = (uint8_t)(shared + (sizes != 0 ? sizes & 15U : *at++));
  for (size_t i = shared; i < c->term.n; i++) c->term.text[i] = (char)*at++;
  const uint32_t head = varint_take(&at), list_bytes = head >> SUFFIX_BITS;
  const char suffix = (char)(head % (1U << SUFFIX_BITS));
  c->term.text[c->term.n] = suffix;
  if (suffix != 0) c->term.n++;
  at += header_bytes(list_bytes);
  c->postings = (struct posting_cursor){.begin = at, .at = at, .end = at + list_bytes};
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
