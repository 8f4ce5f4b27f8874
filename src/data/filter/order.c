#include "filter/order.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/heap.h"
#include "base/utf8.h"
#include "filter/bound.h"
#include "filter/caseless.h"
#include "filter/derivation.h"
#include "filter/instants.h"
#include "filter/internal.h"
#include "filter/string_order.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>

_Static_assert(JSON_NULL < JSON_FALSE && JSON_FALSE < JSON_TRUE && JSON_TRUE < JSON_NUMBER &&
                   JSON_NUMBER < JSON_STRING && JSON_STRING < JSON_ARRAY,
               "the order of types");

static int rank_of(struct slice value) {
  const enum json_type type = json_type(value);
  return type == JSON_OBJECT ? JSON_ARRAY : (int)type;
}

static inline int compare_values(struct slice a, struct slice b, bool descends, bool is_caseless,
                                 size_t *budget) {
  if (a.at == NULL || b.at == NULL) return (a.at == NULL) - (b.at == NULL);
  if (a.at == b.at && a.n == b.n) return 0; /* the children of one parent share its value */
  const int rank = rank_of(a);
  int difference = rank - rank_of(b);
  if (difference == 0 && rank == JSON_NUMBER) difference = json_numbers_compare(a, b);
  if (difference == 0 && rank == JSON_STRING)
    difference = is_caseless ? strings_compare_folded(a, b, budget) : strings_compare(a, b, budget);
  return descends ? -difference : difference;
}

int order_compare_values(struct slice a, struct slice b, bool descends) {
  return compare_values(a, b, descends, false, &(size_t){0});
}

int order_compare_caseless(struct slice a, struct slice b, bool descends) {
  return compare_values(a, b, descends, true, &(size_t){0});
}

size_t order_caseless_units(struct slice value) {
  enum { UNITS_PER_BYTE = 3, USUAL_BYTES_MAX = 256 /* most comparisons and keys need no more */ };
  return UNITS_PER_BYTE * (size_t)smaller_of(value.n, USUAL_BYTES_MAX);
}

/* One of the values may be a time with a zone. */
static int compare_times(struct slice a, struct slice b, bool descends, bool is_caseless, size_t *budget) {
  enum { CONVERSION_UNITS = 128 };
  if (!values_sort_as_written(a, b)) {
    char storage[2][UTC_VALUE_BYTES];
    const int difference = compare_values(value_convert_to_utc(a, storage[0]),
                                          value_convert_to_utc(b, storage[1]), descends, is_caseless, budget);
    budget_spend(budget, CONVERSION_UNITS);
    if (difference != 0) return difference;
  } else if (!is_caseless) {
    const int difference =
        slice_compare((struct slice){a.at + 1, a.n - 2}, (struct slice){b.at + 1, b.n - 2});
    return descends ? -difference : difference;
  }
  return compare_values(a, b, descends, is_caseless, budget);
}

int order_compare_instants(struct slice a, struct slice b, bool descends) {
  if (!value_may_be_zoned(a) && !value_may_be_zoned(b)) return order_compare_values(a, b, descends);
  return compare_times(a, b, descends, false, &(size_t){0});
}

bool order_key_has_ids(const struct query *q, size_t key) {
  const size_t path = q->keys[key].path;
  if (q->keys[key].derived.n > 0) return (q->derivation->id_paths & bit_at(path)) != 0;
  return path_names_id(&q->paths.paths[path]);
}

/* Tests eight bytes at once. The XOR turns each backslash into a zero byte. Without a zero byte, subtracting
 * one from each byte sets no top bit that was clear. */
static inline bool has_backslash(uint64_t word) {
  const uint64_t ones = UINT64_MAX / UINT8_MAX, others = word ^ ones * '\\';
  return ((others - ones) & ~others & ones << 7) != 0;
}

/* The quickest case of values_sort_as_written(): two strings of one length, in the form that tables store.
 * One of the values may be a time with a zone. Returns false if they are not such strings. */
static inline bool compare_usual_times(struct slice a, struct slice b, int *difference) {
  enum { SEPARATOR_AT = 1 + ISO_DAY_BYTES };
  if (a.n != b.n || a.n >= UTC_VALUE_BYTES || a.at[0] != b.at[0]) return false;
  if (a.at[a.n - 2] != 'Z' || b.at[a.n - 2] != 'Z') return false;
  if (a.at[SEPARATOR_AT] != 'T' || b.at[SEPARATOR_AT] != 'T') return false;

  /* The last word may overlap the one before it. An escape behind the first difference does not matter. */
  const size_t last = a.n - sizeof(uint64_t);
  for (size_t at = 0;; at = (size_t)smaller_of(at + sizeof(uint64_t), last)) {
    uint64_t x, y;
    memcpy(&x, a.at + at, sizeof x);
    memcpy(&y, b.at + at, sizeof y);
    if (has_backslash(x)) return false;
    if (x == y && at < last) continue;
    *difference = (be64toh(x) > be64toh(y)) - (be64toh(x) < be64toh(y));
    return !has_backslash(y);
  }
}

static inline int compare_key(const struct query *q, size_t key, struct slice a, struct slice b,
                              bool is_caseless, size_t *budget) {
  if (value_may_be_zoned(a) || value_may_be_zoned(b)) {
    int difference;
    if (!is_caseless && compare_usual_times(a, b, &difference))
      return q->keys[key].descends ? -difference : difference;
    if (!order_key_has_ids(q, key)) return compare_times(a, b, q->keys[key].descends, is_caseless, budget);
  }
  return compare_values(a, b, q->keys[key].descends, is_caseless, budget);
}

int order_compare_key(const struct query *q, size_t key, struct slice a, struct slice b) {
  return compare_key(q, key, a, b, q->is_caseless, &(size_t){0});
}

/* Not inlined, so that the usual order does not pay for its registers. */
__attribute__((noinline)) static int compare_places_caseless(const struct query *q, const struct place *a,
                                                             const struct place *b, size_t *budget) {
  for (size_t i = 0; i < q->keys_n; i++) {
    const int difference = compare_key(q, i, a->values[i], b->values[i], true, budget);
    budget_spend(budget, order_caseless_units(a->values[i]) + order_caseless_units(b->values[i]));
    if (difference != 0) return difference;
  }
  return slice_compare(a->id, b->id);
}

static inline int compare_places(const struct query *q, const struct place *a, const struct place *b,
                                 size_t *budget) {
  if (query_is_ranked(q) && a->score != b->score) return a->score < b->score ? 1 : -1;
  if (q->is_caseless) return compare_places_caseless(q, a, b, budget);
  for (size_t i = 0; i < q->keys_n; i++) {
    const int difference = compare_key(q, i, a->values[i], b->values[i], false, budget);
    if (difference != 0) return difference;
  }
  return slice_compare(a->id, b->id);
}

int order_compare(const struct query *q, const struct place *a, const struct place *b) {
  size_t uncharged = 0;
  return compare_places(q, a, b, &uncharged);
}

void evaluator_place(const struct evaluator *e, struct place *place) {
  const struct query *q = e->query;
  for (size_t i = 0; i < q->keys_n; i++)
    place->values[i] = order_sorted_value(e->finder.found[q->keys[i].path], q->puts_nulls_last);
}

void order_write(const struct query *q, const struct place *place, struct bytes *out) {
  bytes_append_string(out, "[");
  for (size_t i = 0; i < q->keys_n; i++) {
    const struct slice value = place->values[i];
    if (value.at == NULL)
      bytes_append_string(out, "{}");
    else if (rank_of(value) == JSON_ARRAY)
      bytes_append_string(out, "[]");
    else
      bytes_append_slice(out, value);
    bytes_append_string(out, ",");
  }
  name_quote(place->id, out);
  bytes_append_string(out, "]");
}

bool order_read(const struct query *q, struct slice text, struct place *place, struct bytes *id) {
  static const uint8_t no_seed[JSON_SEED_BYTES]; /* the text is short */
  struct json_error error;
  struct slice value;
  if (!json_check(text, no_seed, &error) || json_type(text = json_trim(text)) != JSON_ARRAY) return false;
  struct json_cursor cursor = json_open(text);
  for (size_t i = 0; i < q->keys_n; i++) {
    if (!json_next_element(&cursor, &value)) return false;
    place->values[i] =
        json_type(value) == JSON_OBJECT ? (struct slice){0} : order_sorted_value(value, q->puts_nulls_last);
  }
  if (!json_next_element(&cursor, &value) || json_type(value) != JSON_STRING) return false;
  id->n = 0;
  json_decode(value, id);
  place->id = slice_of_bytes(id);
  return !json_next_element(&cursor, &value);
}

/* ---- The first documents ---- */

/* Appends as many bytes as fit, and inverts them if `descends`. As in the key of an index, the bytes 0 and 1
 * are escaped and a 0 ends the part, so that it sorts before any longer one. */
static void append_to_head(struct place_head *head, struct slice part, bool descends) {
  const uint8_t inversion = descends ? UINT8_MAX : 0;
  size_t n = head->n;
  for (size_t i = 0; i < part.n && n < sizeof head->bytes; i++) {
    const uint8_t byte = (uint8_t)part.at[i];
    head->bytes[n++] = (byte > 1 ? byte : 1) ^ inversion;
    if (byte <= 1 && n < sizeof head->bytes) head->bytes[n++] = (uint8_t)(byte + 1) ^ inversion;
  }
  if (n < sizeof head->bytes) head->bytes[n++] = inversion;
  head->n = (uint8_t)n;
}

bool place_head_append(struct place_head *head, struct slice value, bool descends, bool is_caseless) {
  struct value_key key;
  if (value.at == NULL) { /* it is last in both directions; no rank is 0 or UINT8_MAX */
    append_to_head(head, slice_of("\xff"), false);
    return true;
  }
  value_key_in_order(&key, value, is_caseless);
  append_to_head(head, value_key_slice(&key), descends);
  return key.bytes[0] != KEY_NUMBER || value_key_is_exact(value_key_slice(&key));
}

/* Takes a value that may be a time with a zone, and returns what the head gets for it. A converted time fills
 * the head, so the spellings of one instant are left to compare_places(). */
static struct slice time_for_head(struct place_head *head, struct slice value,
                                  char storage[UTC_VALUE_BYTES]) {
  _Static_assert(UTC_VALUE_BYTES - sizeof "\"" >= sizeof head->bytes, "the key of a converted time");
  const size_t kept_bytes = value_bytes_before_utc(value);
  if (kept_bytes == 0) return value_convert_to_utc(value, storage);
  if (head->zone_at == 0)
    head->zone_at = (uint8_t)(head->n + 1 + kept_bytes); /* a second zone would not fit */
  return value;
}

static struct place_head head_of_place(const struct query *q, const struct place *place) {
  struct place_head head = {0};
  for (size_t i = 0; i < q->keys_n; i++) {
    char storage[UTC_VALUE_BYTES];
    struct slice value = place->values[i];
    if (value_may_be_zoned(value) && !order_key_has_ids(q, i)) value = time_for_head(&head, value, storage);
    if (!place_head_append(&head, value, q->keys[i].descends, q->is_caseless)) return head;
  }
  append_to_head(&head, place->id, false);
  return head;
}

static inline int compare_heads(const struct place_head *a, const struct place_head *b) {
  size_t n = (size_t)smaller_of(a->n, b->n);
  /* Most heads differ in their first word, which needs no call. */
  if (n >= sizeof(uint64_t)) {
    uint64_t x, y;
    memcpy(&x, a->bytes, sizeof x);
    memcpy(&y, b->bytes, sizeof y);
    if (x != y) return be64toh(x) > be64toh(y) ? 1 : -1;
  }
  if (a->zone_at != b->zone_at) {
    if (a->zone_at > 0) n = (size_t)smaller_of(n, a->zone_at);
    if (b->zone_at > 0) n = (size_t)smaller_of(n, b->zone_at);
  }
  return n > 0 ? memcmp(a->bytes, b->bytes, n) : 0;
}

static inline bool is_behind(const void *query, const void *a, const void *b, size_t *budget) {
  enum { COMPARISON_UNITS = 16 };
  const struct ranked *one = a, *other = b;
  budget_spend(budget, COMPARISON_UNITS);
  const int difference = compare_heads(&one->head, &other->head);
  if (difference != 0) return difference > 0;
  return compare_places(query, &one->place, &other->place, budget) > 0;
}

static struct heap heap_of(const struct best *b, size_t *budget) {
  return (struct heap){b->ranked, sizeof *b->ranked, is_behind, b->query, budget, NULL};
}

/* A sorted array in reverse is a heap. */
static void turn_into_heap(struct best *b, size_t *budget) {
  for (size_t i = 0; i < b->n / 2; i++) {
    const struct ranked first = b->ranked[i];
    b->ranked[i] = b->ranked[b->n - 1 - i];
    b->ranked[b->n - 1 - i] = first;
  }
  budget_spend(budget, b->n);
  b->is_heap = true;
}

/* A small heap is cached, and its few comparisons do not pay for a head. Scores need none. */
static struct ranked with_head(const struct best *b, const struct ranked *ranked, size_t *budget) {
  enum { SMALL_HEAP = 128, KEY_UNITS = 16 };
  const struct query *q = b->query;
  struct ranked copy = *ranked;
  if (b->max <= SMALL_HEAP || query_is_ranked(q)) return copy;
  copy.head = head_of_place(q, &ranked->place);
  for (size_t i = 0; i < q->keys_n; i++)
    budget_spend(budget, KEY_UNITS + (q->is_caseless ? order_caseless_units(ranked->place.values[i]) : 0));
  return copy;
}

void best_add(struct best *b, const struct ranked *ranked, size_t *budget) {
  enum { CAPACITY_MIN = 32, SORTED_MAX = 1024 /* keeps turn_into_heap() short */ };
  if (b->n == 0) b->is_heap = false;
  if (b->n == b->max) {
    if (!is_behind(b->query, best_last(b), ranked, budget)) return;
    if (!b->is_heap) turn_into_heap(b, budget);
    const struct ranked kept = with_head(b, ranked, budget);
    heap_replace(heap_of(b, budget), b->n, 0, &kept);
    return;
  }
  if (b->n == b->capacity) {
    /* Unused capacity would count towards the memory limit of the request. */
    const size_t grown = array_next_capacity(b->capacity, CAPACITY_MIN, sizeof *b->ranked);
    b->capacity = (size_t)smaller_of(grown, b->max);
    b->ranked = memory_realloc(b->ranked, b->capacity * sizeof *b->ranked);
  }
  if (!b->is_heap && b->n > 0 && (b->n == SORTED_MAX || is_behind(b->query, best_last(b), ranked, budget)))
    turn_into_heap(b, budget);
  if (!b->is_heap) {
    b->ranked[b->n++] = *ranked;
    return;
  }
  const struct ranked kept = with_head(b, ranked, budget);
  heap_add(heap_of(b, budget), b->n++, &kept);
}

struct ranked best_take_last(struct best *b, size_t *budget) {
  assert(b->n > 0);
  const struct ranked last = *best_last(b);
  budget_spend(budget, 1);
  if (b->is_heap) heap_remove(heap_of(b, budget), b->n, 0);
  b->n--;
  return last;
}

/* Heapsort: the last document moves into the array element that the heap frees. */
bool best_sort(struct best *b, size_t *budget) {
  while (b->n > 0 && *budget > 0) {
    const struct ranked last = best_take_last(b, budget);
    b->ranked[b->n] = last;
  }
  return b->n == 0;
}

void best_close(struct best *b) {
  free(b->ranked);
  b->ranked = NULL;
  b->n = 0;
  b->capacity = 0;
}

/* ---- Keys for an index ---- */

void value_key_first(struct value_key *key, enum key_rank rank) {
  key->n = 1;
  key->bytes[0] = (uint8_t)rank;
}

void value_key_of_text(struct value_key *key, struct slice text) {
  const size_t n = text.n < VALUE_KEY_BYTES_MAX - 1 ? text.n : VALUE_KEY_BYTES_MAX - 1;
  value_key_first(key, KEY_STRING);
  if (n > 0) memcpy(key->bytes + 1, text.at, n);
  key->n = (uint8_t)(1 + n);
}

void value_key_of(struct value_key *key, struct slice value) {
  static const enum key_rank ranks[] = {
      [JSON_NULL] = KEY_NULL,       [JSON_FALSE] = KEY_FALSE,   [JSON_TRUE] = KEY_TRUE,
      [JSON_NUMBER] = KEY_NUMBER,   [JSON_STRING] = KEY_STRING, [JSON_ARRAY] = KEY_CONTAINER,
      [JSON_OBJECT] = KEY_CONTAINER};
  if (value.at == NULL) {
    value_key_first(key, KEY_MISSING);
    return;
  }
  const enum json_type type = json_type(value);
  if (type == JSON_STRING) { /* no more of it is decoded than there is room for */
    struct slice inner = {value.at + 1, value.n - 2};
    const size_t n = inner.n < VALUE_KEY_BYTES_MAX ? inner.n : VALUE_KEY_BYTES_MAX;
    if (memchr(inner.at, '\\', n) == NULL) {
      value_key_of_text(key, (struct slice){inner.at, n});
      return;
    }
    struct bytes decoded = {0};
    json_decode_step(&inner, VALUE_KEY_BYTES_MAX, &decoded);
    value_key_of_text(key, slice_of_bytes(&decoded));
    bytes_close(&decoded);
    return;
  }
  value_key_first(key, ranks[type]);
  if (type == JSON_NUMBER)
    key->n = (uint8_t)(1 + json_number_key(value, key->bytes + 1, VALUE_KEY_BYTES_MAX - 1));
}

void value_key_in_order(struct value_key *key, struct slice value, bool is_caseless) {
  if (!is_caseless || value.at == NULL || json_type(value) != JSON_STRING) {
    value_key_of(key, value);
    return;
  }
  struct bytes folded = {0};
  string_fold_beginning(value, VALUE_KEY_BYTES_MAX, &folded);
  value_key_of_text(key, slice_of_bytes(&folded));
  bytes_close(&folded);
}

/* Numbers out of all proportion have a power that no other number has: json_number_key(). */
bool value_key_is_exact(struct slice key) {
  const uint8_t *bytes = (const uint8_t *)key.at;
  if (key.n == VALUE_KEY_BYTES_MAX || bytes[0] <= KEY_UNKNOWN) return false;
  return bytes[0] != KEY_NUMBER || key.n < 4 || bytes[2] != bytes[3] ||
         (bytes[2] != 0 && bytes[2] != UINT8_MAX);
}

/* ---- Ranges of keys ---- */

/* Makes it the last key that begins like this one. */
static void go_to_end(struct value_key *key) {
  memset(key->bytes + key->n, UINT8_MAX, (size_t)(VALUE_KEY_BYTES_MAX - key->n));
  key->n = VALUE_KEY_BYTES_MAX;
}

/* An operand may be a text, a number or word, or both; the key is that of one or the other. Returns false if
 * the operand is not that. */
static bool key_of_operand(const struct operand *o, bool as_text, struct value_key *key) {
  if (as_text ? !o->is_text : o->type == JSON_STRING) return false;
  if (as_text)
    value_key_of_text(key, slice_of_bytes(&o->text));
  else
    value_key_of(key, o->scalar);
  return true;
}

size_t ranges_of_condition(const struct condition *c) {
  switch (c->op) {
  case OPERATOR_EQ:
    /* Each operand has one range as a text, and one as a number or a word such as true. */
    return 2 * c->operands_n;
  case OPERATOR_LT:
  case OPERATOR_LTE:
  case OPERATOR_GT:
  case OPERATOR_GTE:
    return condition_compares_bytes(c) ? COMPARISON_OPEN_TEXTS : COMPARISON_OPEN_TEXTS + 1;
  case OPERATOR_STARTS_WITH:
  case OPERATOR_EQ_CASELESS:
    if (c->operands_n != 1) return 0;
    return caseless_count_prefixes(slice_of_bytes(&c->operands[0].folded), VALUE_KEY_BYTES_MAX);
  case OPERATOR_PREFIX:
  case OPERATOR_EXISTS:
  case OPERATOR_NOT_NULL:
  case OPERATOR_EQ_CONTAINER:
    return 1;
  case OPERATOR_CONTAINS:
  case OPERATOR_ENDS_WITH:
  case OPERATOR_FIELDS:
  case OPERATOR_ANY:
  case OPERATOR_ID_TEST:
  case OPERATOR_OR:
    break;
  }
  return 0;
}

/* Makes the range of all keys whose rank is between these two, both included. */
static void range_of_ranks(enum key_rank first, enum key_rank last, struct key_range *range) {
  assert(last != KEY_NUMBER && last != KEY_STRING); /* every other rank has only one key */
  value_key_first(&range->from, first);
  value_key_first(&range->to, last);
}

/* Makes the range of the strings that begin with `text`. */
static void range_of_prefix(struct slice text, struct key_range *range) {
  value_key_of_text(&range->from, text);
  range->to = range->from;
  go_to_end(&range->to);
}

/* The operator ignores case, but the keys do not. Each `i` is one way to spell the first few letters. */
static void range_of_spelling(const struct condition *c, size_t i, struct key_range *range) {
  struct bytes prefix = {0};
  caseless_append_prefix(slice_of_bytes(&c->operands[0].folded), VALUE_KEY_BYTES_MAX, i, &prefix);
  range_of_prefix(slice_of_bytes(&prefix), range);
  bytes_close(&prefix);
}

bool range_spells_operand(const struct condition *c, const struct key_range *range) {
  const struct slice prefix = {(const char *)range->from.bytes + 1, range->from.n - 1U};
  return case_fold_compare(prefix, slice_of_bytes(&c->operands[0].folded)) == 0;
}

/* A comparison matches only values of its operand's type. Its strings depend on those that an index has, so
 * query/key_filter.c narrows their range. Even for < and >, the range of numbers includes the operand's key,
 * since long ones can differ and share a key. */
static bool range_of_comparison(const struct condition *c, size_t i, struct key_range *range) {
  const struct operand *operand = &c->operands[0];
  if (i == COMPARISON_OPEN_TEXTS) return false; /* the first range has all strings here */
  if (i == COMPARISON_NUMBERS ? operand->type != JSON_NUMBER : !operand->is_text) return false;
  value_key_first(&range->from, i == COMPARISON_NUMBERS ? KEY_NUMBER : KEY_STRING);
  range->to = range->from;
  go_to_end(&range->to);
  const bool is_lower_bound = c->op == OPERATOR_GT || c->op == OPERATOR_GTE;
  if (i == COMPARISON_NUMBERS) value_key_of(is_lower_bound ? &range->from : &range->to, operand->scalar);
  return true;
}

void value_key_of_prefix_end(struct value_key *key, struct slice prefix) {
  value_key_of_text(key, prefix);
  go_to_end(key);
}

bool range_of_condition(const struct condition *c, size_t i, struct key_range *range) {
  assert(i < ranges_of_condition(c));
  /* The 7 in a URL matches both "7" and 7. So an operand of an equality or a comparison has two ranges: the
   * even one takes it as a text, and the odd one as any other value. */
  const bool as_text = i % 2 == 0;
  switch (c->op) {
  case OPERATOR_EQ:
    if (!key_of_operand(&c->operands[i / 2], as_text, &range->from)) return false;
    range->to = range->from;
    return true;
  case OPERATOR_LT:
  case OPERATOR_LTE:
  case OPERATOR_GT:
  case OPERATOR_GTE:
    return range_of_comparison(c, i, range);
  case OPERATOR_PREFIX:
    range_of_prefix(slice_of_bytes(&c->operands[0].text), range);
    return true;
  case OPERATOR_STARTS_WITH:
  case OPERATOR_EQ_CASELESS:
    range_of_spelling(c, i, range);
    return true;
  /* The ranks ascend from null and false to the containers. All arrays and objects share one key. */
  case OPERATOR_EXISTS:
    range_of_ranks(KEY_NULL, KEY_CONTAINER, range);
    return true;
  case OPERATOR_NOT_NULL:
    range_of_ranks(KEY_FALSE, KEY_CONTAINER, range);
    return true;
  case OPERATOR_EQ_CONTAINER:
    range_of_ranks(KEY_CONTAINER, KEY_CONTAINER, range);
    return true;
  case OPERATOR_CONTAINS:
  case OPERATOR_ENDS_WITH:
  case OPERATOR_FIELDS:
  case OPERATOR_ANY:
  case OPERATOR_ID_TEST:
  case OPERATOR_OR:
    break; /* these have no ranges */
  }
  return false;
}

/* ---- Ranges of caseless keys ---- */

/* Returns true if a mark after this character cannot change how search_fold() writes it. Marks join <, = and
 * >, and otherwise only characters from the Indic scripts on. Accents are dropped. */
static bool is_settled(uint32_t character) {
  enum { DEVANAGARI = 0x900 };
  return character < DEVANAGARI && (character < '<' || character > '>');
}

/* Makes the key of the strings that equal the text, apart from case. With `is_prefix`, it makes the bytes
 * with which the keys of all strings begin that begin with the text. */
static void caseless_key_of_text(struct value_key *key, struct slice text, bool is_prefix) {
  struct bytes string = {0}, folded = {0};
  name_quote(text, &string);
  string_fold_beginning(slice_of_bytes(&string), VALUE_KEY_BYTES_MAX, &folded);
  bytes_close(&string);

  if (is_prefix && folded.n > 0) {
    size_t last = folded.n - 1;
    while (last > 0 && (folded.data[last] & 0xc0) == 0x80) last--;
    if (!is_settled(utf8_code_point((const char *)folded.data + last, folded.n - last))) folded.n = last;
  }
  value_key_of_text(key, slice_of_bytes(&folded));
  bytes_close(&folded);
}

size_t caseless_ranges_of_condition(const struct condition *c) {
  if (c->op == OPERATOR_EQ_CASELESS || c->op == OPERATOR_STARTS_WITH) return c->operands_n;
  return ranges_of_condition(c);
}

bool caseless_range_of_condition(const struct condition *c, size_t i, struct key_range *range) {
  if (c->op != OPERATOR_EQ_CASELESS) {
    if (!range_of_condition(c, i, range)) return false;
    if (range->from.bytes[0] != KEY_STRING) return true;
    i /= 2; /* an operand has one range for strings, and one for other values */
  }
  const bool is_equality = c->op == OPERATOR_EQ || c->op == OPERATOR_EQ_CASELESS;
  struct slice text = slice_of_bytes(&c->operands[i].text);
  const bool is_prefix = c->op == OPERATOR_PREFIX || c->op == OPERATOR_STARTS_WITH;
  if (!is_equality && !is_prefix) text.n = 0; /* comparisons go by bytes, so any string may meet them */
  caseless_key_of_text(&range->from, text, is_prefix);
  range->to = range->from;
  if (!is_equality) go_to_end(&range->to);
  return true;
}
