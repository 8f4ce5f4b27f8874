#include "base/bytes.h"

#include "base/memory.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  BYTES_CAPACITY_MIN = 64,
  QUEUE_CAPACITY_MIN = 32, /* items */
  WORD_BYTES_MAX = 40,     /* of nearest_word() */
};

/* ---- Buffers ---- */

void bytes_close(struct bytes *b) {
  free(b->data);
  *b = (struct bytes){0};
}

void bytes_grow(struct bytes *b, size_t more) {
  enum { LARGE_BYTES = 512 * 1024 };
  assert(more <= SIZE_MAX / 4 && b->n <= SIZE_MAX / 4);
  size_t capacity = b->capacity < BYTES_CAPACITY_MIN ? BYTES_CAPACITY_MIN : b->capacity * 2;
  /* Such a limit also counts memory that is never used. Growing a mapping copies nothing. */
  if (b->capacity >= LARGE_BYTES && memory_has_mapping_limit()) capacity = b->capacity + b->capacity / 8;
  if (capacity < b->n + more) capacity = b->n + more;
  b->data = memory_realloc(b->data, capacity);
  b->capacity = capacity;
}

void bytes_printf(struct bytes *b, const char *format, ...) {
  char text[256]; /* most texts fit, and are formatted only once */
  va_list args;
  va_start(args, format);
  int n = vsnprintf(text, sizeof text, format, args);
  va_end(args);
  assert(n >= 0);
  bytes_reserve(b, (size_t)n + 1);
  if ((size_t)n < sizeof text) {
    memcpy(b->data + b->n, text, (size_t)n + 1);
  } else {
    va_start(args, format);
    vsnprintf((char *)b->data + b->n, (size_t)n + 1, format, args);
    va_end(args);
  }
  b->n += (size_t)n;
}

void bytes_append_u64(struct bytes *b, uint64_t value) {
  char digits[U64_DIGITS_MAX];
  bytes_append_slice(b, slice_of_u64(value, digits));
}

void bytes_consume(struct bytes *b, size_t n) {
  assert(n <= b->n);
  if (n == 0) return;
  b->n -= n;
  memmove(b->data, b->data + n, b->n);
}

/* ---- Slices ---- */

int slice_compare(struct slice a, struct slice b) {
  size_t n = a.n < b.n ? a.n : b.n;
  int order = n > 0 ? memcmp(a.at, b.at, n) : 0;
  if (order != 0) return order;
  return a.n < b.n ? -1 : a.n > b.n;
}

static char lower(char c) {
  return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

bool slice_equal_caseless(struct slice a, struct slice b) {
  if (a.n != b.n) return false;
  if (slice_equal(a, b)) return true; /* most names come in their usual case */
  for (size_t i = 0; i < a.n; i++)
    if (lower(a.at[i]) != lower(b.at[i])) return false;
  return true;
}

bool word_list_has(const char *list, struct slice word) {
  for (;;) {
    const size_t n = strcspn(list, ",");
    if (slice_equal_caseless((struct slice){list, n}, word)) return true;
    if (list[n] == '\0') return false;
    list += n + 1;
  }
}

bool slice_to_u64(struct slice s, uint64_t *value) {
  uint64_t v = 0;
  if (s.n == 0 || s.n > 20) return false;
  for (size_t i = 0; i < s.n; i++) {
    if (s.at[i] < '0' || s.at[i] > '9') return false;
    uint64_t digit = (uint64_t)(s.at[i] - '0');
    if (v > (UINT64_MAX - digit) / 10) return false;
    v = v * 10 + digit;
  }
  *value = v;
  return true;
}

const char *number_grouped(uint64_t number, char text[NUMBER_GROUPED_BYTES]) {
  char storage[U64_DIGITS_MAX], *end = text;
  const struct slice digits = slice_of_u64(number, storage);
  for (size_t i = 0; i < digits.n; i++) {
    if (i > 0 && (digits.n - i) % 3 == 0) *end++ = ',';
    *end++ = digits.at[i];
  }
  *end = '\0';
  return text;
}

/* Counts the letters that must be added, dropped or changed to make one word of the other (Levenshtein's
 * distance). */
static unsigned edits_between(const char *a, const char *b) {
  unsigned row[WORD_BYTES_MAX + 1];
  size_t a_n = strlen(a), b_n = strlen(b);
  assert(b_n <= WORD_BYTES_MAX);
  for (unsigned j = 0; j <= b_n; j++) row[j] = j;
  for (size_t i = 1; i <= a_n; i++) {
    unsigned diagonal = row[0];
    row[0] = (unsigned)i;
    for (size_t j = 1; j <= b_n; j++) {
      const unsigned above = row[j], change = diagonal + (a[i - 1] != b[j - 1]);
      const unsigned add = (above < row[j - 1] ? above : row[j - 1]) + 1;
      row[j] = add < change ? add : change;
      diagonal = above;
    }
  }
  return row[b_n];
}

static bool has_swapped_letters(const char *word, const char *right) {
  while (*word != '\0' && *word == *right) {
    word++;
    right++;
  }
  if (*word == '\0' || *right == '\0') return false;
  return word[0] == right[1] && word[1] == right[0] && strcmp(word + 2, right + 2) == 0;
}

const char *nearest_word(const char *word, const char *const *words, size_t n) {
  size_t word_n = strlen(word);
  const char *nearest = NULL;
  unsigned edits_least = UINT32_MAX;
  if (word_n == 0 || word_n > WORD_BYTES_MAX) return NULL;
  for (size_t i = 0; i < n; i++) {
    /* "heartbeat" is four letters away from "heartbeat-ms", and yet nothing else can be meant. */
    bool abbreviates = word_n >= 3 && strncmp(word, words[i], word_n) == 0;
    unsigned edits = abbreviates ? 0 : edits_between(word, words[i]);
    /* A swap is one slip of the fingers, so "opne" is nearer to "open" than to "done". */
    if (has_swapped_letters(word, words[i])) edits = 1;
    if (edits < edits_least && edits <= 1 + word_n / 4) {
      edits_least = edits;
      nearest = words[i];
    }
  }
  return nearest;
}

/* ---- Queues ---- */

void queue_close(struct queue *q) {
  free(q->items);
  *q = (struct queue){.item_bytes = q->item_bytes};
}

void *queue_push(struct queue *q) {
  if (q->first + q->n == q->capacity) {
    if (q->first > q->capacity / 2) {
      /* Moving the items down is paid for by the pops that made the room: more than half of it is free. */
      memmove(q->items, q->items + q->first * q->item_bytes, q->n * q->item_bytes);
      q->first = 0;
    } else {
      q->capacity = q->capacity > 0 ? q->capacity * 2 : QUEUE_CAPACITY_MIN;
      q->items = memory_realloc(q->items, q->capacity * q->item_bytes);
    }
  }
  void *item = q->items + (q->first + q->n++) * q->item_bytes;
  memset(item, 0, q->item_bytes);
  return item;
}

void *queue_at(const struct queue *q, size_t i) {
  return i < q->n ? q->items + (q->first + i) * q->item_bytes : NULL;
}

void queue_pop(struct queue *q) {
  assert(q->n > 0);
  q->first++;
  if (--q->n == 0) q->first = 0;
}

void queue_pop_last(struct queue *q) {
  assert(q->n > 0);
  if (--q->n == 0) q->first = 0;
}
