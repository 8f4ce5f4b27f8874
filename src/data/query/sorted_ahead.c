#include "query/sorted_ahead.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/simulated.h"
#include "store/account.h"
#include "store/order_cache.h"

enum {
  GROWTH = 4,                        /* from one order of a list to the next */
  HASHED_FILTER_BYTES_MAX = 1 << 16, /* hashing a filter cannot pause */
  POSITION_UNITS = 64,               /* for finding the document at a position */
  FETCHED_MAX = 16,
};
/* A list of fewer pages gains too little. */
TUNABLE(SORTED_PAGES_MIN, 6, 1, 6);

struct sorted_ahead {
  struct order_cache *cache;           /* a reference */
  const struct record_tree *documents; /* the view's */
  struct slice collection;             /* not owned */
  const struct query *query;           /* not owned */
  struct order_key key;
  uint64_t first_rank; /* number of documents before the collection */

  /* The page that was found, or the order that is being saved. */
  uint32_t *positions; /* owned, or NULL */
  size_t n, done_n;
  const struct store_record *fetched[FETCHED_MAX]; /* the page's next documents; the view owns them */
};

struct sorted_ahead *sorted_ahead_new(const struct store_view *view, const struct store *store,
                                      struct slice collection, const struct query *query) {
  const bool needs_more_than_documents = query->derivation != NULL || query->has_id_test || query->has_match;
  if (query->keys_n == 0 || needs_more_than_documents || query->words_n > 0) return NULL;
  /* A match by accident ends such a list, even if it belongs to another page. */
  if (query->ends_at_ambiguity || query->filter_bytes > HASHED_FILTER_BYTES_MAX) return NULL;
  const uint64_t version = store_view_collection_version(view, store, collection);
  if (version == 0) return NULL;

  struct sorted_ahead *s = memory_alloc(sizeof *s);
  *s = (struct sorted_ahead){store_ref_order_cache(store), store_view_documents(view), collection, query,
                             .key.version = version};
  return s;
}

void sorted_ahead_free(struct sorted_ahead *s) {
  if (s == NULL) return;
  order_cache_unref(s->cache);
  free(s->positions);
  free(s);
}

size_t sorted_ahead_memory_bytes(const struct sorted_ahead *s) {
  return s != NULL ? sizeof *s + s->n * sizeof *s->positions : 0;
}

bool sorted_ahead_helps(const struct sorted_ahead *s, const struct plan_choice *choice,
                        const struct scan_goal *goal) {
  if (choice->page->ordered > 0 || choice->fallback != NULL || choice->intersection != NULL) return false;
  if (goal->first >= smaller_of(goal->sorted_max, order_cache_length_max(s->cache))) return false;
  return choice->page->candidates / SORTED_PAGES_MIN > goal->first &&
         record_tree_records(s->documents) <= UINT32_MAX;
}

/* ---- The key ----
 *
 * Each text and list has its length or an end mark, so different queries have different descriptions. */

static void describe_number(struct bytes *out, uint64_t n) {
  bytes_append(out, &n, sizeof n);
}

static void describe_text(struct bytes *out, struct slice text) {
  describe_number(out, text.n);
  bytes_append_slice(out, text);
}

static void describe_path(struct bytes *out, const struct json_path *path) {
  describe_number(out, path->n);
  for (size_t i = 0; i < path->n; i++) {
    describe_text(out, path->steps[i].name);
    describe_number(out, path->steps[i].index);
  }
}

static void describe_operand(struct bytes *out, const struct operand *o) {
  const uint8_t flags[] = {(uint8_t)o->type, o->is_text, o->is_quoted, o->has_added_type};
  bytes_append(out, flags, sizeof flags);
  describe_text(out, slice_of_bytes(&o->text));
  describe_text(out, o->scalar);
}

/* Describes a filter and its later alternatives. */
static void describe_filters(struct bytes *out, const struct filter *filter) {
  for (; filter != NULL; filter = filter->next) {
    bytes_append_string(out, "(");
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      const uint8_t flags[] = {'c', (uint8_t)c->op, c->is_negated, (uint8_t)c->bound.rule,
                               c->bound.covers_period};
      bool is_inverted = false;
      bytes_append(out, flags, sizeof flags);
      /* Only the name tells the comparisons of two fields apart. */
      if (c->op == OPERATOR_FIELDS) describe_text(out, slice_of(condition_operator_name(c, &is_inverted)));
      describe_path(out, &c->field);
      describe_path(out, &c->rest);
      describe_path(out, &c->other.field);
      describe_number(out, c->operands_n);
      for (size_t i = 0; i < c->operands_n; i++) describe_operand(out, &c->operands[i]);
      describe_filters(out, c->filters);
    }
    bytes_append_string(out, ")");
  }
  bytes_append_string(out, ".");
}

static void make_digest(struct sorted_ahead *s, bool counts, size_t *budget) {
  const struct query *query = s->query;
  struct bytes text = {0};
  describe_text(&text, s->collection);
  describe_filters(&text, query->filter);
  describe_number(&text, counts);
  describe_number(&text, query->is_caseless);
  describe_number(&text, query->puts_nulls_last);
  for (size_t i = 0; i < query->keys_n; i++) {
    describe_path(&text, &query->paths.paths[query->keys[i].path]);
    describe_number(&text, query->keys[i].descends);
  }

  crypto_generichash(s->key.digest, sizeof s->key.digest, text.data, text.n, NULL, 0);
  budget_spend(budget, text.n);
  bytes_close(&text);
}

/* ---- Pages ---- */

/* The first document has position 1. An id without a document gets the position before it. */
static uint32_t position_of(const struct sorted_ahead *s, struct slice id, size_t *budget) {
  const struct record_key key = {.collection = s->collection, .id = id};
  budget_spend(budget, TREE_SEARCH_UNITS);
  return (uint32_t)(record_tree_rank(s->documents, &key) - s->first_rank);
}

struct cached_page sorted_ahead_find(struct sorted_ahead *s, const struct scan_goal *goal, struct slice id,
                                     size_t *budget) {
  assert(s->positions == NULL);
  make_digest(s, goal->counts, budget);
  s->first_rank = record_tree_rank(s->documents, &(struct record_key){.collection = s->collection});
  size_t at;
  struct cached_order *order = order_cache_find(s->cache, &s->key, position_of(s, id, budget), &at, budget);
  if (order == NULL) return (struct cached_page){0};

  const size_t following = order->n - at - 1;
  if (following < goal->first && !order->has_last_match) {
    RARE("a list sorts ahead of its page");
    const uint64_t most = smaller_of(goal->sorted_max, order_cache_length_max(s->cache));
    const uint64_t sorted = smaller_of(GROWTH * (uint64_t)order->n, most);
    order_cache_remove(order);
    return (struct cached_page){.ahead = (size_t)saturating_sub(sorted, goal->first)};
  }

  /* The page is copied, since the cache may drop the order in any turn. */
  s->n = 1 + (size_t)smaller_of(following, goal->first);
  s->positions = memory_alloc(s->n * sizeof *s->positions);
  memcpy(s->positions, order->positions + at, s->n * sizeof *s->positions);
  return (struct cached_page){.is_found = true, .total = order->total};
}

/* Finds several documents at once, so that their cache misses overlap. */
static void fetch_documents(struct sorted_ahead *s, size_t *budget) {
  for (size_t i = 0; i < FETCHED_MAX && s->done_n + i < s->n; i++) {
    const uint64_t place = s->first_rank + s->positions[s->done_n + i] - 1;
    const struct record_leaf leaf = record_tree_leaf_at(s->documents, place);
    s->fetched[i] = leaf.records[place - leaf.first];
    __builtin_prefetch(s->fetched[i]);
    budget_spend(budget, POSITION_UNITS);
  }
}

const struct store_record *sorted_ahead_next(struct sorted_ahead *s, size_t *budget) {
  if (s->done_n == s->n) return NULL;
  if (s->done_n % FETCHED_MAX == 0) fetch_documents(s, budget);
  return s->fetched[s->done_n++ % FETCHED_MAX];
}

bool sorted_ahead_save(struct sorted_ahead *s, const struct ranked sorted[], size_t n, bool has_last_match,
                       uint64_t total, size_t *budget) {
  if (s->positions == NULL) {
    s->positions = memory_alloc(n * sizeof *s->positions);
    s->n = n;
  }
  assert(n > 0 && n == s->n);
  for (; s->done_n < n; s->done_n++) {
    if (*budget == 0) return false;
    const struct place *place = &sorted[s->done_n].place;
    s->positions[s->done_n] =
        place->rank > 0 ? (uint32_t)(place->rank - s->first_rank) : position_of(s, place->id, budget);
    budget_spend(budget, 1);
  }

  order_cache_add(s->cache, (struct cached_order){s->key, s->positions, n, has_last_match, total});
  s->positions = NULL;
  s->n = 0;
  s->done_n = 0;
  return true;
}
