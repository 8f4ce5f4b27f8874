/* Which documents a list looks at, and which of them meet its conditions. */
#include "query/scan.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "query/id_prefix.h"
#include "json/order.h"

enum {
  /* what it takes to come to a document, beside judging it */
  WALK_UNITS = 24,    /* by walking on to it */
  LOOKUP_UNITS = 256, /* by looking it up */

  SCANNED_PER_LOOKUP = 8, /* documents that are looked at one after the other while an index finds one */
  RANGES_MAX = 256,       /* of a condition: more take too long to be found */
  RELEASED_AT_ONCE = 64,  /* records of a view */
};

/* ---- Indexes ----
 *
 * A condition on a member, or an order that begins with it, is a few stretches of the member's index. The
 * index counts, so the number of documents in them is known before any is looked at. An index may find more
 * documents than are wanted, and each is judged as any other. */

/* Entries of an index. */
struct stretch {
  uint64_t at, n;
};

static uint64_t place_before(const struct index *entries, struct slice key) {
  return index_rank(entries, &(struct index_key){.collection = key});
}

static uint64_t place_behind(const struct index *entries, struct slice key) {
  return index_rank(entries, &(struct index_key){.collection = key, .past_collection = true});
}

/* There must be an entry at `place`. */
static struct slice key_at(const struct index *entries, uint64_t place) {
  struct store_record *const *records;
  return index_run_at(entries, place, &records) > 0 ? store_record_collection(records[0]) : (struct slice){0};
}

static void add_stretch(struct lookup *l, uint64_t at, uint64_t end) {
  if (at < end) l->stretches[l->stretches_n++] = (struct stretch){at, end - at};
}

static int compare_stretches(const void *a, const void *b) {
  const struct stretch *x = a, *y = b;
  return x->at < y->at ? -1 : x->at > y->at;
}

/* Sorts the stretches, joins those that overlap, and counts their documents. */
static void finish_stretches(struct lookup *l) {
  size_t n = 0;
  qsort(l->stretches, l->stretches_n, sizeof *l->stretches, compare_stretches);
  for (size_t i = 0; i < l->stretches_n; i++) {
    const struct stretch next = l->stretches[i];
    struct stretch *last = n > 0 ? &l->stretches[n - 1] : NULL;
    if (last == NULL || last->at + last->n < next.at)
      l->stretches[n++] = next;
    else if (last->at + last->n < next.at + next.n)
      last->n = next.at + next.n - last->at;
  }
  l->stretches_n = n;
  l->documents = 0;
  for (size_t i = 0; i < n; i++) l->documents += l->stretches[i].n;
  l->is_by_id =
      l->documents == 0 || (n == 1 && slice_equal(key_at(l->entries, l->stretches[0].at),
                                                  key_at(l->entries, l->stretches[0].at + l->documents - 1)));
}

/* False: the index says nothing about the condition, or takes too long to. */
static bool look_up_condition(struct lookup *l, const struct condition *condition) {
  const size_t n = ranges_of_condition(condition);
  struct value_key unknown;
  if (n == 0 || n > RANGES_MAX) return false;
  l->stretches = memory_alloc((n + 1) * sizeof *l->stretches);
  value_key_first(&unknown, KEY_UNKNOWN); /* a value that the index does not know may meet any condition */
  add_stretch(l, place_before(l->entries, value_key_slice(&unknown)),
              place_behind(l->entries, value_key_slice(&unknown)));
  for (size_t i = 0; i < n; i++) {
    struct key_range range;
    range_of_condition(condition, i, &range);
    add_stretch(l, place_before(l->entries, value_key_slice(&range.from)),
                place_behind(l->entries, value_key_slice(&range.to)));
  }
  finish_stretches(l);
  return true;
}

/* Looks up the first `need` documents of an order by one member, and perhaps by others after it.
 *
 * The index has documents of one key in the order of their ids. The list wants them in this order too, unless
 * other members count, or the key does not tell all values apart. Then all documents of the key are taken. */
static void look_up_order(struct lookup *l, const struct selection *s, uint64_t need) {
  enum { STRETCHES_MAX = 5 };
  const struct index *entries = l->entries;
  const bool is_single = s->query.keys_n == 1, continues = s->after.n > 0;
  struct value_key key;
  l->stretches = memory_alloc(STRETCHES_MAX * sizeof *l->stretches);
  value_key_first(&key, KEY_UNKNOWN);
  const uint64_t known = place_behind(entries, value_key_slice(&key));
  value_key_first(&key, KEY_MISSING); /* documents without the member come last in both directions */
  const uint64_t missing = place_before(entries, value_key_slice(&key));
  add_stretch(l, 0, known);

  if (continues) value_key_of(&key, s->after_place.values[0]);
  const bool descends = s->query.keys[0].descends && !(continues && key.bytes[0] == KEY_MISSING);
  uint64_t from = descends ? missing : known;
  if (continues) { /* the rest of the documents with the key of the one that the list continues behind */
    const struct slice last = value_key_slice(&key);
    const uint64_t begin = place_before(entries, last), end = place_behind(entries, last);
    uint64_t rest = begin;
    if (is_single && value_key_is_exact(last)) {
      rest = index_rank(entries, &(struct index_key){.collection = last, .id = s->after_place.id});
      need -= end - rest < need ? end - rest : need;
    }
    add_stretch(l, rest, end);
    from = descends ? begin : end;
  }

  if (descends && need > 0 && need < from - known) { /* values get less, and the ids of one value greater */
    const struct slice last = key_at(entries, from - need);
    const uint64_t begin = place_before(entries, last);
    uint64_t end = place_behind(entries, last);
    if (end > from) end = from;
    add_stretch(l, end, from);
    add_stretch(l, begin, is_single && value_key_is_exact(last) ? begin + need - (from - end) : end);
    need = 0;
  } else if (descends && need > 0) {
    add_stretch(l, known, from);
    need -= from - known;
    from = missing;
  }
  if (need > 0) {
    uint64_t to = index_records(entries);
    if (need < to - from) {
      const struct slice last = key_at(entries, from + need - 1);
      to = is_single && value_key_is_exact(last) ? from + need : place_behind(entries, last);
    }
    add_stretch(l, from, to);
  }
  finish_stretches(l);
}

/* The condition whose index leaves the fewest documents; NULL: no index says anything about any. */
static const struct condition *best_condition(const struct lookup *none, const struct query *query) {
  const struct condition *best = NULL;
  uint64_t fewest = 0;
  for (size_t i = 0; i < query->conditions_n; i++) {
    const struct condition *condition = &query->conditions[i];
    struct lookup one = *none;
    one.entries = store_view_index(none->view, none->collection, &query->paths.paths[condition->path]);
    if (one.entries == NULL || !look_up_condition(&one, condition)) continue;
    if (best == NULL || one.documents < fewest) {
      best = condition;
      fewest = one.documents;
    }
    free(one.stretches);
  }
  return best;
}

/* Finding the documents by the index takes less than walking over the collection, which has `total` of them.
 */
static bool is_worth_it(const struct lookup *l, const struct selection *s, const struct reading *reading,
                        uint64_t total) {
  const struct query *query = &s->query;
  uint64_t looked_up = l->documents, scanned = total;
  if (reading->by_id && !l->is_by_id) return false;
  if (query->keys_n == 0 && reading->first < l->documents) {
    /* The list ends early. A walk finds what it needs as soon as if the matches were spread evenly. */
    scanned = reading->first * (total / l->documents);
    if (l->is_by_id && query->conditions_n == 1 && query->words_n == 0) looked_up = reading->first;
  }
  return looked_up <= scanned / SCANNED_PER_LOOKUP;
}

static void lookup_close(struct lookup *l) {
  free(l->stretches);
  *l = (struct lookup){0};
}

/* Decides which index the list uses. False: none, and the lookup remains all zero. */
static bool lookup_open(struct lookup *l, const struct store_view *view, struct slice collection,
                        const struct selection *s, const struct reading *reading) {
  const struct store_record *any = store_view_after(view, collection, (struct slice){0});
  const struct query *query = &s->query;
  *l = (struct lookup){0};
  if (any == NULL) return false;
  l->view = view;
  l->collection = store_record_collection(any);
  const struct condition *condition = best_condition(l, query);
  if (condition != NULL) {
    l->entries = store_view_index(view, l->collection, &query->paths.paths[condition->path]);
    if (!look_up_condition(l, condition)) l->entries = NULL;
  } else if (!query_selects(query) && query->keys_n > 0) {
    l->entries = store_view_index(view, l->collection, &query->paths.paths[query->keys[0].path]);
    if (l->entries != NULL) look_up_order(l, s, reading->first);
  }
  if (l->entries == NULL || !is_worth_it(l, s, reading, store_view_count(view, collection))) {
    lookup_close(l);
    return false;
  }
  if (reading->after.n > 0 && l->is_by_id && l->stretches_n > 0) {
    /* All documents have one key, so the ids up to `after` are passed over at once. */
    struct stretch *only = &l->stretches[0];
    const struct index_key last = {.collection = key_at(l->entries, only->at), .id = reading->after};
    const uint64_t passed = index_rank(l->entries, &last) - only->at;
    only->at += passed;
    only->n -= passed;
  }
  return true;
}

/* NULL at the end. */
static const struct store_record *lookup_next(struct lookup *l) {
  while (l->run_n == 0) {
    if (l->next == l->stretches_n) return NULL;
    struct stretch *stretch = &l->stretches[l->next];
    if (stretch->n == 0) {
      l->next++;
      continue;
    }
    l->run_n = index_run_at(l->entries, stretch->at, &l->run);
    if (l->run_n > stretch->n) l->run_n = (size_t)stretch->n;
    stretch->at += l->run_n;
    stretch->n -= l->run_n;
  }
  l->run_n--;
  return store_view_get(l->view, l->collection, store_record_id(*l->run++));
}

/* ---- Documents to be looked at ---- */

static int compare_ids(const void *a, const void *b) {
  const struct store_record *const *x = a, *const *y = b;
  return slice_compare(store_record_id(*x), store_record_id(*y));
}

/* Continues at the document; NULL: there are no more. */
static void continue_at(struct matches *m, struct store_record *record) {
  m->first = record;
  m->run = &m->first;
  m->run_n = record != NULL;
  m->before = record;
}

void matches_open(struct matches *m, const struct exchange *x, const struct reading *reading) {
  const struct store *store = replica_store(x->replica);
  const struct selection *selection = x->call->selection;
  const struct condition *ids = query_ids(&selection->query);
  *m = (struct matches){.selection = selection,
                        .view = store_view_take_documents(store),
                        .judge = {.query = &selection->query}};
  if (ids == NULL) {
    if (lookup_open(&m->lookup, m->view, x->collection, selection, reading)) return;
    continue_at(m, store_view_after(m->view, x->collection, reading->after));
    m->beginning = query_id_beginning(&selection->query);
    return;
  }
  /* A condition names the documents by their ids. The view has all that the store has now, and keeps it. */
  size_t n = 0;
  m->chosen = memory_alloc((ids->operands_n + 1) * sizeof(struct store_record *));
  for (size_t i = 0; i < ids->operands_n; i++) {
    struct store_record *record = store_get(store, x->collection, slice_of_bytes(&ids->operands[i].text));
    if (record != NULL && slice_compare(store_record_id(record), reading->after) > 0) m->chosen[n++] = record;
  }
  qsort(m->chosen, n, sizeof(struct store_record *), compare_ids);
  for (size_t i = 0; i < n; i++)
    if (i == 0 || m->chosen[i] != m->chosen[i - 1]) m->chosen[m->run_n++] = m->chosen[i];
  m->run = m->chosen;
}

/* NULL at the end. */
static const struct store_record *next_record(struct matches *m) {
  if (m->lookup.entries != NULL) return lookup_next(&m->lookup);
  if (m->run_n == 0) {
    if (m->before == NULL) return NULL;
    m->run_n = store_view_records(m->view, m->before, &m->run);
    if (m->run_n == 0) return NULL;
    /* The view continues with the next collection. */
    const struct slice collection = store_record_collection(m->before);
    if (!slice_equal(store_record_collection(m->run[m->run_n - 1]), collection)) {
      m->run_n = 0;
      while (slice_equal(store_record_collection(m->run[m->run_n]), collection)) m->run_n++;
      if (m->run_n == 0) return NULL;
    }
  }
  const struct store_record *record = *m->run++;
  m->run_n--;
  if (m->before != NULL) m->before = record;
  m->has_jumped = m->beginning.n > 0 && !beginning_is_at(m->beginning, store_record_id(record));
  if (m->has_jumped) { /* its id begins otherwise: continue at the next one that may be wanted */
    const struct slice collection = store_record_collection(record);
    struct store_record *next = NULL;
    if (beginning_next(m->beginning, store_record_id(record), &m->target)) {
      const struct slice target = slice_of_bytes(&m->target);
      next = store_view_get(m->view, collection, target);
      if (next == NULL) next = store_view_after(m->view, collection, target);
    }
    continue_at(m, next);
  }
  return record;
}

enum matching matches_next(struct matches *m, size_t *budget) {
  while (*budget > 0) {
    if (!m->is_judging) {
      m->record = next_record(m);
      if (m->record == NULL) return MATCHING_END;
      judge_begin(&m->judge, store_record_body(m->record));
      budget_spend(budget, m->lookup.entries == NULL && !m->has_jumped ? WALK_UNITS : LOOKUP_UNITS);
    }
    const enum judgement judgement = judge_go_on(&m->judge, budget);
    m->is_judging = judgement == JUDGEMENT_MORE;
    if (judgement == JUDGEMENT_HOLDS) return MATCHING_ONE;
  }
  return MATCHING_MORE;
}

void matches_close(struct matches *m, struct replica *replica) {
  free(m->chosen);
  bytes_close(&m->target);
  lookup_close(&m->lookup);
  judge_close(&m->judge);
  /* The replica releases one view after the other, a little of it in each turn, while many short lists can be
   * answered in one. Most of their views have nothing of their own, and are released here. */
  if (replica == NULL)
    store_view_free(m->view);
  else if (!store_view_free_some(m->view, RELEASED_AT_ONCE))
    replica_retire_view(replica, m->view);
}
