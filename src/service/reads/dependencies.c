#include "reads/dependencies.h"

#include <endian.h>
#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/case_fold.h"
#include "reads/expansion.h"
#include "reads/page.h"
#include "relation/parts.h"

enum {
  KEY_OPERANDS_MAX = 500, /* as many as the check of an overlay's documents can have */
  HASHED_ROWS_MAX = 500,
  HASH_UNITS = 64, /* cost of computing and writing one hash, as bytes of JSON parsed */
};

/* Clients compare the hashes of different nodes only if the keys are equal. So a version that computes any
 * hash differently must have other seeds for its keys. */
enum { SEED_DOCUMENT_KEY = 2, SEED_COLLECTION, SEED_RELATED_KEY, SEED_LIST_KEY };

/* ---- Hashes ---- */

static uint64_t hash_of_text(struct slice text, uint64_t seed) {
  return XXH3_64bits_withSeed(text.at, text.n, seed);
}

static uint64_t hash_of_field(const struct condition *c) {
  uint64_t hash = 0;
  for (size_t i = 0; i < c->field.n; i++) hash = hash_of_text(c->field.steps[i].name, hash);
  return hash;
}

/* Long ids differ only in digits that a double drops, so these are hashed too. The text is in lower case. */
static uint64_t hash_of_number(const char *text, double number, uint64_t seed) {
  uint64_t bits = 0;
  if (number != 0) memcpy(&bits, &number, sizeof bits); /* -0 equals 0 */

  /* Every spelling of a number has the same digits between its leading and its trailing zeros. */
  struct bytes digits = {0};
  for (const char *at = text + strspn(text, "+-0."); *at != '\0' && *at != 'e'; at++)
    if (*at != '.') bytes_append(&digits, at, 1);
  while (digits.n > 0 && digits.data[digits.n - 1] == '0') digits.n--;

  bits = htole64(bits);
  seed = hash_of_text((struct slice){(const char *)&bits, sizeof bits}, seed);
  const uint64_t hash = hash_of_text(slice_of_bytes(&digits), seed);
  bytes_close(&digits);
  return hash;
}

/* All that a condition can take for equal must have one hash: 5, 5.0 and "5", or "Ada" and "ADA". The text is
 * a string's meaning, or the JSON of another value. */
static uint64_t hash_of_value(const struct condition *c, struct slice text, size_t *budget) {
  struct bytes lower = {0};
  if (text.n > 0) bytes_append_slice(&lower, json_trim(text));
  case_fold(&lower, 0);
  budget_spend(budget, HASH_UNITS + text.n);

  const char *begin = bytes_text(&lower);
  uint64_t hash = hash_of_text((struct slice){begin, lower.n}, hash_of_field(c));
  if (strspn(begin, "0123456789+-.e") == lower.n) {
    char *end;
    const double number = strtod(begin, &end);
    if (*end == '\0') hash = hash_of_number(begin, number, hash_of_field(c));
  }
  bytes_close(&lower);
  return hash;
}

static void add_hash(struct bytes *out, uint64_t hash) {
  enum { DROPPED_BITS = 24 }; /* the others make a needless request rare enough */
  assert(out->n > 0);
  if (out->data[out->n - 1] != '[') bytes_append_string(out, ",");
  bytes_printf(out, "\"%" PRIx64 "\"", hash >> DROPPED_BITS);
}

void dependencies_add_key(struct bytes *out, const struct read_key *key) {
  add_hash(out, key->hash);
}

void dependencies_add_collection(struct bytes *out, struct slice collection) {
  add_hash(out, hash_of_text(collection, SEED_COLLECTION));
}

void dependencies_add_document(struct bytes *out, struct slice collection, struct slice id) {
  add_hash(out, hash_of_text(id, hash_of_text(collection, SEED_COLLECTION)));
}

/* ---- Keys ---- */

enum { RELATED_COLLECTIONS_MAX = RELATION_PARTS_MAX + EXPANSIONS_MAX };

/* Lists the collections of the read's joins, $has and expansions. Returns their number. */
static size_t list_related(const struct named_read *read, struct slice collections[RELATED_COLLECTIONS_MAX]) {
  if (read->listing == NULL) return 0;
  const struct relations *related = read->listing->relations;
  const struct expansions *expansions = read->listing->expansions;
  size_t n = 0;
  for (size_t i = 1; related != NULL && i < related->n; i++)
    collections[n++] = part_collection(related->parts[i]);
  for (size_t i = 0; expansions != NULL && i < expansions->n; i++)
    collections[n++] = slice_of_bytes(&expansions->all[i].collection);
  return n;
}

bool read_key_covers(const struct read_key *key, struct slice collection, size_t *budget) {
  enum { NAME_UNITS = 4 };
  struct slice related[RELATED_COLLECTIONS_MAX];
  const size_t related_n = list_related(key->read, related);
  budget_spend(budget, (1 + related_n) * NAME_UNITS);
  for (size_t i = 0; i < related_n; i++)
    if (slice_equal(related[i], collection)) return true;
  return slice_equal(key->read->collection, collection);
}

bool read_key_find(struct read_key *key, const struct named_read *read) {
  struct slice related[RELATED_COLLECTIONS_MAX];
  const size_t related_n = list_related(read, related);
  *key = (struct read_key){.read = read, .has_related = related_n > 0};
  if (key->has_related) {
    key->hash = hash_of_text(read->collection, SEED_RELATED_KEY);
    for (size_t i = 0; i < related_n; i++) key->hash = hash_of_text(related[i], key->hash);
    /* Scores and plans also depend on the node's indexes. */
    return !read->listing->selection.query.has_match && !read->listing->explains;
  }
  if (read->id.at != NULL) {
    key->hash = hash_of_text(read->collection, SEED_DOCUMENT_KEY);
    return true;
  }
  assert(read->listing != NULL);
  const struct selection *s = &read->listing->selection;
  /* Scores, plans and short cursors also depend on documents that do not match. */
  if (s->query.has_match || read->listing->explains || s->has_short_cursor) return false;

  /* Two conditions with several operands would need a hash for each pair. */
  const struct condition *with_several = NULL;
  for (const struct condition *c = query_conditions(&s->query); c != NULL; c = c->next) {
    const bool is_equality = condition_is(c, OPERATOR_EQ) || condition_is(c, OPERATOR_EQ_CASELESS);
    if (!is_equality || !condition_is_on_value(c) || c->operands_n > KEY_OPERANDS_MAX) continue;
    if (condition_may_enter_arrays(c)) continue; /* a document could have any number of values */
    if (c->operands_n != 1)
      with_several = c;
    else if (key->conditions_n < READ_KEY_FIELDS_MAX - 1)
      key->conditions[key->conditions_n++] = c;
  }
  if (with_several != NULL) key->conditions[key->conditions_n++] = with_several;

  key->hash = hash_of_text(read->collection, SEED_LIST_KEY);
  for (size_t i = 0; i < key->conditions_n; i++) key->hash += hash_of_field(key->conditions[i]);
  return true;
}

void dependencies_add_values(struct bytes *out, const struct read_key *key, struct slice document,
                             size_t *budget) {
  assert(key->read->id.at == NULL && !key->has_related && document.n > 0);
  if (key->conditions_n == 0) {
    add_hash(out, key->hash);
    return;
  }
  struct json_finder finder;
  size_t units_left = SIZE_MAX / 2;
  json_finder_begin(&finder, &key->read->listing->selection.query.paths, document);
  while (!json_finder_step(&finder, &units_left)) continue;
  budget_spend(budget, SIZE_MAX / 2 - units_left);

  uint64_t hash = key->hash;
  for (size_t i = 0; i < key->conditions_n; i++) {
    struct slice value = finder.found[key->conditions[i]->path];
    struct bytes decoded = {0};
    if (value.at == NULL) return; /* no read with this key matches the document */
    if (json_type(value) == JSON_STRING) {
      json_decode(value, &decoded);
      value = slice_of_bytes(&decoded);
    }
    hash += hash_of_value(key->conditions[i], value, budget);
    bytes_close(&decoded);
  }
  add_hash(out, hash);
}

/* ---- Results ---- */

static uint64_t hash_of_operand(const struct condition *c, size_t operand, size_t *budget) {
  return hash_of_value(c, slice_of_bytes(&c->operands[operand].text), budget);
}

/* Adds each hash that dependencies_add_values() can give for a match. */
static void add_matching_values(struct bytes *out, const struct read_key *key, size_t *budget) {
  if (key->conditions_n == 0) {
    add_hash(out, key->hash);
    return;
  }
  uint64_t hash = key->hash;
  for (size_t i = 0; i + 1 < key->conditions_n; i++) hash += hash_of_operand(key->conditions[i], 0, budget);
  const struct condition *last = key->conditions[key->conditions_n - 1];
  for (size_t i = 0; i < last->operands_n; i++) add_hash(out, hash + hash_of_operand(last, i, budget));
}

/* Returns true if no stored match bears on the result but the page's rows, and the one that follows them. */
static bool depends_only_on_rows(const struct named_read *read, const struct page *page) {
  const struct selection *s = &read->listing->selection;
  if (s->offset > 0 || page->written_n < page->rows_n) return false;
  return s->is_uncounted || page_total(page) == page->rows_n;
}

static void add_stored_matches(struct bytes *out, const struct named_read *read, const struct page *page,
                               size_t *budget) {
  if (page == NULL || page->rows_n > HASHED_ROWS_MAX || !depends_only_on_rows(read, page)) {
    dependencies_add_collection(out, read->collection);
    return;
  }
  for (size_t i = 0; i < page->rows_n; i++)
    dependencies_add_document(out, read->collection, store_record_id(page->rows[i].document));
  budget_spend(budget, page->rows_n * HASH_UNITS);
  /* The etag tells whether a page follows. The scan has ended at the match that proves it. */
  if (page_next_after(page) != NULL)
    dependencies_add_document(out, read->collection, page->scan.report.place.id);
}

static void open_hashes(struct bytes *out, const struct read_key *key) {
  field_name(out, "dependencies");
  bytes_printf(out, "{\"key\":\"%" PRIx64 "\",\"hashes\":[", key->hash);
}

void dependencies_write(struct bytes *out, const struct read_key *key, const struct page *page,
                        size_t *budget) {
  const struct named_read *read = key->read;
  open_hashes(out, key);
  if (key->has_related) {
    dependencies_add_key(out, key);
  } else if (read->id.at != NULL) {
    dependencies_add_document(out, read->collection, read->id);
  } else {
    add_matching_values(out, key, budget);
    add_stored_matches(out, read, page, budget);
  }
  bytes_append_string(out, "]}");
}

void dependencies_write_overlaid(struct bytes *out, const struct read_key *key, struct slice entries,
                                 size_t *budget) {
  open_hashes(out, key);
  add_matching_values(out, key, budget);
  bytes_append_string(out, "],\"overlay\":[");
  bytes_append_slice(out, entries);
  bytes_append_string(out, "]}");
}
