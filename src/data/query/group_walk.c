#include "query/group_walk.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"

enum {
  RUN_UNITS = 32,      /* cost of finding a run, apart from the bytes of its key */
  DOCUMENT_UNITS = 64, /* cost of fetching the document of an entry */
  SHORT_RUN_MAX = 4,   /* reading so many documents is cheaper than searching for their extremes */
};

/* How one index can serve the grouping. The parts of its keys are numbered from 0. */
struct layout {
  struct source source;
  const struct field_tree *tree;
  size_t part_of[GROUP_FIELDS_MAX]; /* for each grouped field */
  unsigned grouped;                 /* bit i: part i is a grouped field */
  size_t parts_n;                   /* the entries of a run agree in so many leading parts */
  size_t characters;                /* if not 0, the last of these agrees only in its first characters */
  bool has_buckets;                 /* the last of these agrees only in its bucket */
  enum { TOTALS_NONE, TOTALS_AT_ENDS, TOTALS_IN_DOCUMENTS } totals;
  bool is_consecutive; /* no run of another group lies between two runs of a group */
  bool ascends;        /* the index has the fields in the grouping's order */
};

struct ranks {
  uint64_t at, end;
};

struct run {
  struct ranks ranks;
  struct field_key key;                     /* the leading parts of its first entry */
  struct value_key parts[INDEX_FIELDS_MAX]; /* the same, one by one */
  bool is_known;                            /* the parts tell the group, unless it has a container */
  bool has_container;                       /* a grouped field is an array or object */
};

struct group_walk {
  struct scan *scan;     /* not owned */
  struct groups *groups; /* not owned */
  enum {
    WALK_PLANS,
    WALK_SCANS,      /* adding the scan's matches: all, or those of the index's ranges that are not sure */
    WALK_CONTAINERS, /* an array may add to any group, so these come before the consecutive groups */
    WALK_RUNS,
    WALK_IS_OVER,
  } stage;

  size_t index; /* the next one to try, in the scan's plan */
  struct index_use use;
  struct index_search *search; /* fills tried.source; owned, or NULL */
  struct layout tried, best;   /* best.tree is NULL while no index serves */

  struct ranks *sure; /* the ranges of the best index that hold only matches, ascending; owned */
  size_t sure_n, sure_at;
  uint64_t at; /* the rank at which the last run has ended */
  struct field_cursor cursor;
  struct ranks unread[3]; /* the entries of the last run whose documents must still be added */
  size_t unread_n;
  bool is_adding;                        /* the budget ran out in the middle of a document */
  struct bytes values[GROUP_FIELDS_MAX]; /* scratch space; owned */
};

/* ---- Choosing an index ---- */

/* Returns index->fields_n if the index lacks the field, or `field` is NULL. */
static size_t find_part(const struct field_index *index, const struct json_path *field) {
  size_t part = 0;
  while (part < index->fields_n && (field == NULL || !json_path_equal(&index->fields[part], field))) part++;
  return part;
}

/* Fills the layout as far as the index's fields decide it. Returns false if they are of no use. */
static bool match_fields(struct layout *l, const struct field_index *index, const struct grouping *g) {
  const struct json_path *extreme;
  *l = (struct layout){.tree = index->values, .is_consecutive = g->edges_n == 0, .ascends = true};
  for (size_t i = 0; i < index->fields_n; i++) {
    struct json_path field = index->fields[i];
    if (json_path_split(&field).n > 0) return false;
  }
  for (size_t i = 0; i < g->fields_n; i++) {
    const size_t part = l->part_of[i] = find_part(index, grouping_plain_field(g, i));
    if (part == index->fields_n || l->grouped >> part & 1) return false;
    l->grouped |= 1U << part;
    if (part < l->parts_n) {
      l->ascends = false;
      continue;
    }
    l->parts_n = part + 1;
    l->characters = g->columns[i].characters;
    l->has_buckets = i == 0 && g->edges_n > 0;
  }
  for (size_t i = 0; i < g->fields_n; i++)
    if (g->columns[i].characters > 0 && l->part_of[i] + 1 < l->parts_n) l->is_consecutive = false;

  const bool is_indexable = grouping_has_indexable_totals(g, &extreme);
  if (is_indexable && extreme == NULL) return true;
  const size_t part = find_part(index, extreme);
  if (!is_indexable || part == index->fields_n || part < l->parts_n) {
    l->totals = TOTALS_IN_DOCUMENTS;
    return g->fields_n > 0;
  }
  l->totals = TOTALS_AT_ENDS;
  l->parts_n = part;
  return true;
}

/* Completes the layout from its source. Returns false if a scan would do as well. */
static bool match_ranges(struct layout *l, const struct groups *groups, size_t *budget) {
  size_t leading = l->parts_n; /* number of parts up to the last one that is not grouped */
  while (leading > 0 && l->grouped >> (leading - 1) & 1) leading--;
  if (l->source.sure == 0) return false;
  budget_spend(budget, l->source.ranges_n + 2 * (size_t)TREE_SEARCH_UNITS);
  struct ranks all = {UINT64_MAX, 0};
  for (size_t i = 0; i < l->source.ranges_n; i++) {
    const struct range *range = &l->source.ranges[i];
    if (!range->is_sure) continue;
    assert(range->tree == l->tree && range->at >= all.end);
    /* Each value of another field would have its own extremes to read. */
    if (l->totals == TOTALS_AT_ENDS && range->fixed < leading) return false;
    all = (struct ranks){smaller_of(all.at, range->at), range->end};
  }
  struct field_key first;
  field_cursor_key(&(struct field_cursor){.tree = l->tree}, all.at, &first);
  field_key_keep_parts(&first, leading);
  if (!first.is_exact || field_tree_prefix_end(l->tree, field_key_slice(&first)) < all.end)
    l->is_consecutive = false;
  return l->totals != TOTALS_IN_DOCUMENTS || (l->is_consecutive && groups_keep_few(groups));
}

static uint64_t documents_to_read(const struct layout *l) {
  return l->source.candidates - (l->totals == TOTALS_IN_DOCUMENTS ? 0 : l->source.sure);
}

static bool is_better(const struct layout *a, const struct layout *b) {
  if (documents_to_read(a) != documents_to_read(b)) return documents_to_read(a) < documents_to_read(b);
  if (a->is_consecutive != b->is_consecutive) return a->is_consecutive;
  return a->parts_n < b->parts_n;
}

/* Searches the indexes that have the fields, and keeps the best. Returns false if the budget ran out. */
static bool search_indexes(struct group_walk *w, size_t *budget) {
  const struct plan *plan = &w->scan->plan;
  for (; w->index < plan->indexes_n; w->index++) {
    if (w->search == NULL) {
      w->use = (struct index_use){.index = &plan->indexes[w->index], .filter = plan->query->filter};
      if (!match_fields(&w->tried, w->use.index, w->groups->grouping)) continue;
      w->search = index_search_new(&w->tried.source, &w->use, plan->query);
    }
    if (!index_search_step(w->search, budget)) return false;
    index_search_free(w->search);
    w->search = NULL;
    w->tried.source.used_indexes = 1U << w->index;
    if (match_ranges(&w->tried, w->groups, budget) &&
        (w->best.tree == NULL || is_better(&w->tried, &w->best))) {
      const struct layout worse = w->best;
      w->best = w->tried;
      w->tried = worse;
    }
    source_close(&w->tried.source);
  }
  return true;
}

/* Takes the sure ranges of the best index, and leaves the others to the scan. */
static void divide_ranges(struct group_walk *w) {
  struct source *source = &w->best.source;
  size_t unsure_n = 0;
  w->sure = memory_alloc(source->ranges_n * sizeof *w->sure);
  for (size_t i = 0; i < source->ranges_n; i++) {
    const struct range range = source->ranges[i];
    if (range.is_sure)
      w->sure[w->sure_n++] = (struct ranks){range.at, range.end};
    else
      source->ranges[unsure_n++] = range;
  }
  source->ranges_n = unsure_n;
  w->cursor.tree = w->best.tree;
  scan_use_group_source(w->scan, source, false);
}

/* ---- Finding runs ---- */

/* Returns the run's first rank at which the part is at least `value`. The earlier parts must be exact. */
static uint64_t rank_of_value(const struct group_walk *w, const struct run *run, size_t part,
                              const struct value_key *value, size_t *budget) {
  struct field_key key;
  field_key_clear(&key);
  for (size_t i = 0; i < part; i++) field_key_append(&key, &run->parts[i]);
  assert(key.is_exact);
  field_key_append(&key, value);
  budget_spend(budget, TREE_SEARCH_UNITS);
  const uint64_t rank = field_tree_prefix_begin(w->best.tree, field_key_slice(&key));
  return rank < run->ranks.at ? run->ranks.at : smaller_of(rank, run->ranks.end);
}

static uint64_t rank_of_type(const struct group_walk *w, const struct run *run, size_t part,
                             enum key_rank type, size_t *budget) {
  struct value_key first;
  value_key_first(&first, type);
  return rank_of_value(w, run, part, &first, budget);
}

/* Cuts a string after so many characters. Returns false if it is no string, or may have fewer. */
static bool cut_string(struct value_key *part, size_t characters) {
  size_t seen = 0;
  if (part->bytes[0] != KEY_STRING) return false;
  for (uint8_t i = 1; i < part->n; i++)
    if ((part->bytes[i] & 0xc0) != 0x80 && seen++ == characters) part->n = i;
  return seen >= characters && value_key_is_exact(value_key_slice(part));
}

/* Returns the JSON of a grouped field in a known run, or a slice without text if the field is missing. */
static struct slice value_of_field(struct group_walk *w, const struct run *run, size_t field) {
  const struct value_key *part = &run->parts[w->best.part_of[field]];
  const struct slice content = {(const char *)part->bytes + 1, part->n - 1U};
  struct bytes *out = &w->values[field];
  out->n = 0;
  switch ((enum key_rank)part->bytes[0]) {
  case KEY_NULL:
    return slice_of("null");
  case KEY_FALSE:
    return slice_of("false");
  case KEY_TRUE:
    return slice_of("true");
  case KEY_NUMBER:
    json_number_of_key(content, out);
    return slice_of_bytes(out);
  case KEY_STRING:
    name_quote(content, out);
    return slice_of_bytes(out);
  default:
    assert(part->bytes[0] == KEY_MISSING);
    return (struct slice){0};
  }
}

/* Narrows run->ranks to the first run in them, and fills in the rest. */
static void find_run(struct group_walk *w, struct run *run, size_t *budget) {
  const struct layout *l = &w->best;
  field_cursor_key(&w->cursor, run->ranks.at, &run->key);
  budget_spend(budget, RUN_UNITS + run->key.n);
  struct slice rest = field_key_slice(&run->key);
  size_t n = 0;
  run->has_container = false;
  for (; n < l->parts_n && field_key_take_part(&rest, &run->parts[n]); n++)
    if (l->grouped >> n & 1 && run->parts[n].bytes[0] == KEY_CONTAINER) run->has_container = true;
  run->is_known = run->key.is_exact || rest.n > 0; /* only the last part of a key can be inexact */
  run->key.n = (uint16_t)(run->key.n - rest.n);

  if (n > 0 && n == l->parts_n && !run->has_container) {
    struct value_key *last = &run->parts[n - 1];
    if (l->characters > 0 && cut_string(last, l->characters)) {
      field_key_keep_parts(&run->key, n - 1);
      field_key_append(&run->key, last);
      run->key.n--; /* without the byte that ends the part, it is a prefix of longer strings too */
      run->is_known = true;
    }
    if (run->is_known && last->bytes[0] < KEY_CONTAINER) {
      /* Only the containers are wanted in that stage, so all other values of the last part are one run. */
      if (w->stage == WALK_CONTAINERS) {
        run->ranks.end = rank_of_type(w, run, n - 1, KEY_CONTAINER, budget);
        return;
      }
      struct value_key end;
      if (l->has_buckets &&
          grouping_find_end_of_bucket(w->groups->grouping, value_key_slice(last), &end, budget)) {
        run->ranks.end = rank_of_value(w, run, n - 1, &end, budget);
        return;
      }
    }
  }
  run->ranks.end = smaller_of(run->ranks.end,
                              field_cursor_prefix_end(&w->cursor, run->ranks.at, field_key_slice(&run->key)));
}

/* ---- Adding runs ---- */

/* Has the documents of these entries added one by one. Returns their number. */
static uint64_t read_entries(struct group_walk *w, uint64_t at, uint64_t end) {
  assert(at <= end && w->unread_n < sizeof w->unread / sizeof *w->unread);
  if (at < end) w->unread[w->unread_n++] = (struct ranks){at, end};
  return end - at;
}

/* Reads the entries of a run that may have its min or max, and returns their number. All entries that tie are
 * read, since equal values may be spelled differently, and long ones may differ beyond their keys. */
static uint64_t read_extremes(struct group_walk *w, const struct run *run, size_t *budget) {
  const struct grouping *g = w->groups->grouping;
  const size_t part = w->best.parts_n;
  struct field_key key;
  if (run->ranks.end - run->ranks.at <= SHORT_RUN_MAX) return read_entries(w, run->ranks.at, run->ranks.end);
  uint64_t at = rank_of_type(w, run, part, KEY_NUMBER, budget);
  const uint64_t end = rank_of_type(w, run, part, KEY_CONTAINER, budget);
  uint64_t n = read_entries(w, end, rank_of_type(w, run, part, KEY_MISSING, budget));
  budget_spend(budget, 2 * (size_t)TREE_SEARCH_UNITS);
  if (at < end && g->columns[g->fields_n + 1].kind == COLUMN_MIN) {
    field_cursor_key(&w->cursor, at, &key);
    field_key_keep_parts(&key, part + 1);
    const uint64_t ties_end = smaller_of(end, field_cursor_prefix_end(&w->cursor, at, field_key_slice(&key)));
    n += read_entries(w, at, ties_end);
    at = ties_end;
  }
  if (at < end && g->columns[g->columns_n - 1].kind == COLUMN_MAX) {
    field_cursor_key(&w->cursor, end - 1, &key);
    field_key_keep_parts(&key, part + 1);
    const uint64_t ties_at = field_tree_prefix_begin(w->best.tree, field_key_slice(&key));
    n += read_entries(w, ties_at < at ? at : ties_at, end);
  }
  return n;
}

static bool bypasses_table(const struct group_walk *w) {
  return w->best.is_consecutive && groups_keep_few(w->groups);
}

static void add_run(struct group_walk *w, const struct run *run, struct ranks range, size_t *budget) {
  const struct layout *l = &w->best;
  struct groups *groups = w->groups;
  if (bypasses_table(w) && run->has_container != (w->stage == WALK_CONTAINERS)) return;
  const bool is_one_group = run->is_known && !run->has_container;
  /* A group may continue in the next range. */
  const bool is_whole = range.at < run->ranks.at && run->ranks.end < range.end;
  uint64_t count = run->ranks.end - run->ranks.at;
  groups->are_consecutive = is_one_group && bypasses_table(w);
  if (groups->are_consecutive && is_whole && groups_skip(groups, count, l->ascends)) return;

  if (!is_one_group || l->totals == TOTALS_IN_DOCUMENTS)
    count -= read_entries(w, run->ranks.at, run->ranks.end);
  else if (l->totals == TOTALS_AT_ENDS)
    count -= read_extremes(w, run, budget);
  if (count == 0) return;
  struct slice values[GROUP_FIELDS_MAX];
  for (size_t i = 0; i < groups->grouping->fields_n; i++) values[i] = value_of_field(w, run, i);
  groups_add_count(groups, values, count, budget);
}

static void add_next_run(struct group_walk *w, size_t *budget) {
  if (w->sure_at == w->sure_n) {
    w->stage = w->stage == WALK_CONTAINERS ? WALK_RUNS : WALK_IS_OVER;
    w->sure_at = 0;
    w->at = 0;
    return;
  }
  const struct ranks range = w->sure[w->sure_at];
  struct run run;
  run.ranks = range;
  if (w->at > range.at) run.ranks.at = w->at;
  find_run(w, &run, budget);
  assert(run.ranks.at < run.ranks.end);
  add_run(w, &run, range, budget);
  if (w->stage == WALK_RUNS && !run.has_container && w->unread_n == 0) w->scan->counted_runs++;
  w->at = run.ranks.end;
  if (w->at == range.end) w->sure_at++;
}

/* ---- The walk ---- */

static void begin_document(struct group_walk *w, const struct store_record *record) {
  groups_begin_document(w->groups, store_record_id(record), store_record_body(record));
  w->is_adding = true;
}

static void begin_unread_document(struct group_walk *w, size_t *budget) {
  enum { PREFETCH_DISTANCE = 4 };
  struct ranks *unread = &w->unread[w->unread_n - 1];
  begin_document(w, field_cursor_document(&w->cursor, unread->at));
  const uint64_t ahead = unread->at + PREFETCH_DISTANCE - w->cursor.first;
  if (ahead < w->cursor.n)
    __builtin_prefetch(field_cursor_document(&w->cursor, w->cursor.first + ahead)->data);
  if (++unread->at == unread->end) w->unread_n--;
  w->scan->examined++;
  w->scan->given++;
  budget_spend(budget, DOCUMENT_UNITS);
}

struct group_walk *group_walk_new(struct scan *scan, struct groups *groups) {
  struct group_walk *w = memory_zalloc(sizeof *w);
  w->scan = scan;
  w->groups = groups;
  return w;
}

bool group_walk_step(struct group_walk *w, size_t *budget) {
  struct scan *scan = w->scan;
  if (w->stage == WALK_PLANS) {
    if (!search_indexes(w, budget) || !scan_plan(scan, budget)) return false;
    if (w->best.tree != NULL && w->best.source.candidates <= scan->plan.page->candidates) divide_ranges(w);
    w->stage = WALK_SCANS;
  }
  while (w->stage != WALK_IS_OVER && w->groups->error.n == 0) {
    if (*budget == 0) return false;
    if (w->is_adding) {
      w->is_adding = !groups_add_document(w->groups, budget);
      scan->has_grouped_array = w->groups->has_array;
    } else if (w->stage == WALK_SCANS) {
      const enum scan_result matching = scan_next(scan, budget);
      if (matching == SCAN_MATCH) begin_document(w, scan->record);
      if (matching == SCAN_END) w->stage = bypasses_table(w) ? WALK_CONTAINERS : WALK_RUNS;
    } else if (w->unread_n > 0) {
      begin_unread_document(w, budget);
    } else {
      add_next_run(w, budget);
    }
  }
  return true;
}

size_t group_walk_memory_bytes(const struct group_walk *w) {
  return sizeof *w + source_memory_bytes(&w->tried.source) + source_memory_bytes(&w->best.source) +
         w->sure_n * (sizeof *w->sure + 2 * sizeof(struct range));
}

void group_walk_free(struct group_walk *w) {
  index_search_free(w->search);
  source_close(&w->tried.source);
  source_close(&w->best.source);
  for (size_t i = 0; i < GROUP_FIELDS_MAX; i++) bytes_close(&w->values[i]);
  free(w->sure);
  free(w);
}
