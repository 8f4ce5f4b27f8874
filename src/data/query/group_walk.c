#include "query/group_walk.h"

#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/simulated.h"
#include "query/group_plan.h"

enum {
  RUN_UNITS = 32,            /* cost of finding a run, apart from the bytes of its key */
  KEY_UNITS = 16,            /* cost of a key within a run, and again of each of its totals */
  NUMBER_UNITS = 2,          /* cost of looking up the number of an entry */
  DOCUMENT_FETCH_UNITS = 64, /* cost of fetching the document of an entry */
  SHORT_RUN_MAX = 4,         /* reading so many documents is cheaper than searching for their extremes */
  NUMBERS_MAX = 1024,        /* so many are looked up without a pause */
};

struct run {
  struct ranks ranks;
  struct field_key key;                     /* the leading parts of its first entry */
  struct value_key parts[INDEX_FIELDS_MAX]; /* the same, one by one */
  struct slice spellings[INDEX_FIELDS_MAX]; /* the same, as they are in `key` */
  bool is_known;                            /* the parts tell the group, unless it has a container */
  bool has_container;                       /* a grouped field is an array or object */
};

/* The best value so far for a min or max, in one run. */
struct extreme {
  struct value_key value;
  struct ranks ranks; /* the entries that have it, and whose documents must still be read for its spelling */
};

struct group_walk {
  struct scan *scan;     /* not owned */
  struct groups *groups; /* not owned */
  enum walk_stage {
    WALK_OPENS,
    WALK_PLANS,
    WALK_SCANS, /* adding the scan's matches: all, or those that the index leaves uncertain */
    /* The tree of elements takes three passes. A document that has been added leaves `members`. */
    WALK_READS_ARRAYS,   /* those with an element that its key does not tell */
    WALK_COUNTS_ARRAYS,  /* the others */
    WALK_REMOVES_ARRAYS, /* from `members`, which must have them until all their elements are counted */
    WALK_CONTAINERS,     /* an array may add to any group, so these come before the consecutive groups */
    WALK_RUNS,
    WALK_IS_OVER,
  } stage;

  struct group_plan plan;
  const struct group_layout *layout; /* of plan.best */
  struct source uncertain;           /* what is left to the scan; it owns only its ranges */
  ARRAY_OF(struct ranks) ranges;     /* those that the walk takes of the index's values, ascending */
  unsigned summed;                   /* bits: the parts of its keys that a sum or avg takes */
  bool may_skip_groups;              /* no total can meet an unfit value in them */
  uint64_t *members;                 /* the bitmap of plan.intersection; NULL: all entries match */

  /* The current pass over a tree. */
  size_t range;
  uint64_t at; /* the rank at which the last run has ended */
  struct field_cursor cursor;
  struct run run;         /* the last one */
  struct group *group;    /* its group, once that is needed; else NULL */
  struct ranks unadded;   /* its entries whose keys or numbers must still be added */
  struct ranks unread[3]; /* its entries whose documents must still be added */
  size_t unread_n;
  struct extreme extremes[GROUP_TOTALS_MAX]; /* of its added keys */
  unsigned extremes_found;                   /* bit i: extremes[i] is set */
  uint64_t added_end;                        /* the rank that follows the last added entry */
  struct value_key counted;              /* with plan.best.counts_keys, the latest value that was counted */
  bool is_adding;                        /* the budget ran out in the middle of a document */
  struct bytes values[GROUP_FIELDS_MAX]; /* scratch space; owned */
};

/* ---- The numbers of the matches ---- */

static bool is_member(const uint64_t *members, uint32_t number) {
  return (members[number / 64] >> number % 64 & 1) != 0;
}

/* Takes the first entries off `ranks`, as far as they are in one leaf. */
static struct field_run take_numbers(struct group_walk *w, struct ranks *ranks) {
  const struct field_run leaf = field_cursor_leaf(&w->cursor, ranks->at);
  const struct field_run taken = {ranks->at, smaller_of(leaf.end, ranks->end),
                                  leaf.numbers + (ranks->at - leaf.at)};
  ranks->at = taken.end;
  return taken;
}

static void charge_numbers(struct group_walk *w, uint64_t n, size_t *budget) {
  w->scan->report.keys_examined += n;
  budget_spend(budget, 1 + NUMBER_UNITS * (size_t)n);
}

/* Skips the first entries that do not match, within one leaf. Returns true if ranks->at is then a match. */
static bool skip_to_match(struct group_walk *w, struct ranks *ranks, size_t *budget) {
  if (w->members == NULL) return true;
  const struct field_run entries = take_numbers(w, ranks);
  size_t n = 0;
  while (entries.at + n < entries.end && !is_member(w->members, entries.numbers[n])) n++;
  ranks->at = entries.at + n;
  charge_numbers(w, n, budget);
  return ranks->at < entries.end;
}

/* Counts the matches in `ranks`. It may move their end forward, to limit its work. */
static uint64_t count_matches(struct group_walk *w, struct ranks *ranks, size_t *budget) {
  const uint64_t *members = w->members;
  uint64_t count = 0;
  if (members == NULL) return ranks->end - ranks->at;
  ranks->end = smaller_of(ranks->end, ranks->at + NUMBERS_MAX);
  charge_numbers(w, ranks->end - ranks->at, budget);
  for (struct ranks rest = *ranks; rest.at < rest.end;) {
    const struct field_run entries = take_numbers(w, &rest);
    for (size_t i = 0; i < entries.end - entries.at; i++) count += is_member(members, entries.numbers[i]);
  }
  return count;
}

/* Takes the first entries off `ranks`, and their documents out of the members. */
static void remove_members(struct group_walk *w, struct ranks *ranks, size_t *budget) {
  const struct field_run entries = take_numbers(w, ranks);
  uint64_t *members = w->members;
  for (size_t i = 0; i < entries.end - entries.at; i++)
    members[entries.numbers[i] / 64] &= ~(UINT64_C(1) << entries.numbers[i] % 64);
  charge_numbers(w, entries.end - entries.at, budget);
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
  const uint64_t rank = field_tree_prefix_begin(w->cursor.tree, field_key_slice(&key));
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

/* Returns the JSON of an exact part that is no container, or a slice without text if the field is missing. It
 * may be in `out`. */
static struct slice value_of_part(const struct value_key *part, struct bytes *out) {
  const struct slice content = {(const char *)part->bytes + 1, part->n - 1U};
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

/* Shortens run->key to the leading parts in which a run's entries agree, and reads these parts. Returns their
 * number. It is less than the layout's if a long value has ended the key early. */
static size_t read_leading_parts(const struct group_layout *layout, struct run *run) {
  struct slice rest = field_key_slice(&run->key);
  size_t n = 0;
  run->has_container = false;
  for (; n < layout->parts_n; n++) {
    const char *at = rest.at;
    if (!field_key_take_part(&rest, &run->parts[n])) break;
    run->spellings[n] = (struct slice){at, (size_t)(rest.at - at) - 1}; /* without the byte that ends it */
    const bool is_grouped = layout->grouped >> n & 1;
    if (is_grouped && run->parts[n].bytes[0] == KEY_CONTAINER) run->has_container = true;
  }
  /* Only the last part of a key can be inexact. */
  run->key.is_exact = rest.n > 0 || value_key_is_exact(value_key_slice(&run->parts[n - 1]));
  run->is_known = run->key.is_exact;
  run->key.n = (uint16_t)(run->key.n - rest.n);
  return n;
}

/* Cuts the run's last part, and its key with it, to the characters that are grouped. These tell the group
 * even if the whole string was too long for the key. A shorter string, or another value, stays as it is. */
static void keep_grouped_characters(const struct group_layout *layout, struct run *run) {
  const size_t last = layout->parts_n - 1;
  if (!cut_string(&run->parts[last], layout->characters)) return;
  field_key_keep_parts(&run->key, last);
  field_key_append(&run->key, &run->parts[last]);
  run->key.n--; /* without the byte that ends the part, it is a prefix of longer strings too */
  const char *key_end = (const char *)run->key.bytes + run->key.n;
  run->spellings[last].n = (size_t)(key_end - run->spellings[last].at);
  run->is_known = true;
}

/* Finds the run that begins at run->ranks.at: the neighbouring entries that can be handled together. Lowers
 * run->ranks.end to its end, and fills in the run's other fields from its first key. */
static void find_run(struct group_walk *w, struct run *run, size_t *budget) {
  const struct group_layout *layout = w->layout;
  const uint64_t equal_keys_end =
      field_cursor_run(&w->cursor, run->ranks.at, &run->key).end; /* in its leaf */
  const size_t whole_key_bytes = run->key.n;
  budget_spend(budget, RUN_UNITS + whole_key_bytes);

  /* The key is reduced to the prefix that names the group. */
  const size_t parts_n = read_leading_parts(layout, run);
  const bool has_plain_parts = parts_n > 0 && parts_n == layout->parts_n && !run->has_container;
  if (has_plain_parts && layout->characters > 0) keep_grouped_characters(layout, run);

  /* In two cases, a run spans several values of its last part. Both need a scalar there, and scalars sort
   * before containers. */
  if (has_plain_parts && run->is_known && run->parts[parts_n - 1].bytes[0] < KEY_CONTAINER) {
    const size_t last = parts_n - 1;
    /* The pass that looks for containers skips all scalars as one run. */
    if (w->stage == WALK_CONTAINERS) {
      run->ranks.end = rank_of_type(w, run, last, KEY_CONTAINER, budget);
      return;
    }
    /* All values of a bucket are one group. */
    struct value_key bucket_end;
    if (layout->has_buckets &&
        grouping_find_end_of_bucket(w->groups->grouping, value_key_slice(&run->parts[last]), &bucket_end,
                                    budget)) {
      run->ranks.end = rank_of_value(w, run, last, &bucket_end, budget);
      return;
    }
  }

  /* Any other run has all keys that begin with the prefix. If the prefix is the whole key, and another key
   * follows in the same leaf, the cursor has already found the end. */
  const uint64_t leaf_end = w->cursor.first + w->cursor.n;
  uint64_t end = equal_keys_end;
  if (run->key.n < whole_key_bytes || equal_keys_end >= leaf_end)
    end = field_cursor_prefix_end(&w->cursor, run->ranks.at, field_key_slice(&run->key));
  run->ranks.end = smaller_of(run->ranks.end, end);
}

/* ---- Adding runs ---- */

/* Has the documents of these entries added one by one. Returns their number. */
static uint64_t read_entries(struct group_walk *w, uint64_t at, uint64_t end) {
  w->groups->has_counted = false;
  assert(at <= end && w->unread_n < sizeof w->unread / sizeof *w->unread);
  if (at < end) w->unread[w->unread_n++] = (struct ranks){at, end};
  return end - at;
}

/* Reads the entries of a run that may have its min or max, and returns their number. All entries that tie are
 * read, since equal values may be spelled differently, and long ones may differ beyond their keys. */
static uint64_t read_extremes(struct group_walk *w, const struct run *run, size_t *budget) {
  const struct grouping *g = w->groups->grouping;
  const size_t part = w->layout->parts_n;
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
    const uint64_t ties_at = field_tree_prefix_begin(w->cursor.tree, field_key_slice(&key));
    n += read_entries(w, ties_at < at ? at : ties_at, end);
  }
  return n;
}

/* Counts documents for the run's group, and returns it. Returns NULL if a limit is exceeded. */
static struct group *add_count(struct group_walk *w, uint64_t count, size_t *budget) {
  const size_t fields_n = w->groups->grouping->fields_n;
  struct slice values[GROUP_FIELDS_MAX] = {0};
  if (w->group == NULL) {
    for (size_t i = 0; i < fields_n; i++) values[i] = w->run.spellings[w->layout->part_of[i]];
    w->group = groups_recall(w->groups, values);
  }
  if (w->group == NULL) {
    for (size_t i = 0; i < fields_n; i++)
      values[i] = value_of_part(&w->run.parts[w->layout->part_of[i]], &w->values[i]);
    w->group = groups_find(w->groups, values, budget);
  }
  if (w->group != NULL) group_add_count(w->group, count);
  return w->group;
}

static struct slice number_of_part(const struct value_key *part) {
  return (struct slice){(const char *)part->bytes + 1, part->n - 1U};
}

/* Reads the parts with totals of the first entry, and narrows `ranks` to entries that have the same. Returns
 * false if their documents are needed: for an array, a rounded key, or the id in an error. */
static bool read_totalled_parts(struct group_walk *w, struct ranks *ranks, struct value_key parts[],
                                size_t *budget) {
  const struct group_layout *l = w->layout;
  struct field_key key;
  const uint64_t end = ranks->end;
  ranks->end = smaller_of(end, field_cursor_run(&w->cursor, ranks->at, &key).end);
  budget_spend(budget, KEY_UNITS + key.n / 2);
  struct slice rest = field_key_slice(&key);
  for (size_t i = 0; l->totalled >> i != 0; i++) {
    if (rest.n == 0) return false;
    if ((l->totalled >> i & 1) == 0) {
      const size_t n = (size_t)((const char *)memchr(rest.at, 0, rest.n) - rest.at) + 1;
      rest = (struct slice){rest.at + n, rest.n - n};
      continue;
    }
    field_key_take_part(&rest, &parts[i]);
    const uint8_t type = parts[i].bytes[0];
    if ((w->summed >> i & 1) != 0 && !key_rank_is_summable(type)) return false;
    if (type == KEY_CONTAINER || (rest.n == 0 && !value_key_is_exact(value_key_slice(&parts[i]))) ||
        (type == KEY_NUMBER && !decimal_takes_key(number_of_part(&parts[i]))))
      return false;
  }
  if (rest.n == 0) return true;
  key.n = (uint16_t)(key.n - rest.n);
  ranks->end = smaller_of(end, field_cursor_prefix_end(&w->cursor, ranks->at, field_key_slice(&key)));
  if (ranks->end >= w->cursor.first + w->cursor.n) budget_spend(budget, TREE_SEARCH_UNITS);
  return true;
}

static void read_spellings(struct group_walk *w, struct ranks ranks) {
  read_entries(w, ranks.at, ranks.end);
  w->groups->has_counted = true;
}

/* Notes the entries if their value is the best so far. Returns true if they tie with other entries that are
 * noted, so that they must be read at once. */
static bool note_extreme(struct group_walk *w, size_t total, bool is_max, const struct value_key *value,
                         struct ranks ranks) {
  struct extreme *best = &w->extremes[total];
  if (value->bytes[0] != KEY_NUMBER && value->bytes[0] != KEY_STRING) return false;
  if (w->extremes_found >> total & 1) {
    const int order = slice_compare(value_key_slice(value), value_key_slice(&best->value));
    if (order == 0 && best->ranks.end != w->added_end) return true;
    if (order == 0) best->ranks.end = ranks.end;
    if (order == 0 || (order > 0) != is_max) return false;
  }
  w->extremes_found |= 1U << total;
  *best = (struct extreme){*value, ranks};
  return false;
}

/* Adds a part of a key to a count_distinct. */
static void count_part(struct group_walk *w, struct group *group, size_t column, const struct value_key *part,
                       size_t *budget) {
  if (part->bytes[0] == KEY_MISSING || part->bytes[0] == KEY_NULL || w->groups->error.n > 0) return;

  /* If the scan has added documents to this group, only the set of their values knows whether this one is
   * new. The walk itself reads only documents with inexact keys, whose values differ from all that come here.
   */
  struct distinct_count *count = &group->totals[column - w->groups->grouping->fields_n - 1].distinct;
  if (w->plan.best.counts_keys && count->number == 0) {
    /* The entries of one value may come in several pieces. */
    if (count->n == 0 || !slice_equal(value_key_slice(part), value_key_slice(&w->counted))) count->n++;
    w->counted = *part;
    return;
  }
  groups_count_value(w->groups, group, column, value_of_part(part, &w->values[0]), budget);
}

/* Adds the next entries of the run that agree in all their totals. */
static void add_entries(struct group_walk *w, size_t *budget) {
  const struct grouping *g = w->groups->grouping;
  struct value_key parts[INDEX_FIELDS_MAX];
  if (!skip_to_match(w, &w->unadded, budget)) return;
  struct ranks ranks = w->unadded;
  if (w->layout->totals == TOTALS_IN_KEYS && !read_totalled_parts(w, &ranks, parts, budget)) {
    w->unadded.at += read_entries(w, ranks.at, ranks.end);
    w->added_end = ranks.end;
    return;
  }
  const uint64_t count = count_matches(w, &ranks, budget);
  w->unadded.at = ranks.end;
  w->scan->report.keys_examined += w->members == NULL;
  struct group *group = add_count(w, count, budget);
  bool ties = false;
  for (size_t column = g->fields_n + 1, total = 0; column < g->columns_n && group != NULL;
       column++, total++) {
    const struct value_key *part = &parts[w->layout->part_of[column]];
    const struct column_type *type = &column_types[g->columns[column].kind];
    switch (type->accumulator) {
    case KEEPS_EXTREME:
      ties |= note_extreme(w, total, type->descends, part, ranks);
      break;
    case KEEPS_SUM:
      if (part->bytes[0] == KEY_NUMBER)
        decimal_add_key(group_sum(group, total), number_of_part(part), (uint32_t)count);
      break;
    case KEEPS_VALUES:
      count_part(w, group, column, part, budget);
    }
    budget_spend(budget, KEY_UNITS + part->n);
  }
  w->added_end = ranks.end;
  if (ties) read_spellings(w, ranks);
}

static bool bypasses_table(const struct group_walk *w) {
  return w->layout->is_consecutive && groups_keep_few(w->groups);
}

static void add_run_of_values(struct group_walk *w, struct ranks range, size_t *budget) {
  const struct group_layout *l = w->layout;
  const struct run *run = &w->run;
  struct groups *groups = w->groups;
  /* If groups bypass the table, the runs with containers have a stage of their own. */
  if (bypasses_table(w) && run->has_container != (w->stage == WALK_CONTAINERS)) return;
  const bool is_one_group = run->is_known && !run->has_container;
  /* A group may continue in the next range. */
  const bool is_whole = w->members == NULL && range.at < run->ranks.at && run->ranks.end < range.end;
  uint64_t count = run->ranks.end - run->ranks.at;
  groups->are_consecutive = is_one_group && bypasses_table(w);
  const bool may_skip = w->may_skip_groups && groups->are_consecutive && is_whole;
  if (may_skip && groups_skip(groups, count, l->ascends, budget)) return;

  RARE_IF(w->members != NULL, "groups come from an intersection");
  RARE_IF(groups->are_consecutive, "groups bypass the table");
  /* The run is added from its documents, from its entries, or at best by its length alone. */
  if (!is_one_group || l->totals == TOTALS_IN_DOCUMENTS) {
    read_entries(w, run->ranks.at, run->ranks.end);
  } else if (l->totals == TOTALS_IN_KEYS || w->members != NULL) {
    w->unadded = run->ranks;
  } else {
    if (l->totals == TOTALS_AT_ENDS) count -= read_extremes(w, run, budget);
    if (count > 0) add_count(w, count, budget);
  }
}

/* A path with * leads into the arrays at its end too, which the tree of elements does not. */
static void add_run_of_elements(struct group_walk *w) {
  const struct run *run = &w->run;
  if (!run->is_known || run->has_container)
    read_entries(w, run->ranks.at, run->ranks.end);
  else if (w->stage == WALK_COUNTS_ARRAYS)
    w->unadded = run->ranks;
}

static bool is_at_elements(const struct group_walk *w) {
  return w->stage >= WALK_READS_ARRAYS && w->stage <= WALK_REMOVES_ARRAYS;
}

/* Goes to the next stage that the plan needs. */
static void begin_next_pass(struct group_walk *w) {
  const struct group_source *source = &w->plan.best;
  w->stage++;
  if (is_at_elements(w) && source->method != GROUPS_BY_ELEMENTS) w->stage = WALK_CONTAINERS;
  if (w->stage == WALK_CONTAINERS && !bypasses_table(w)) w->stage = WALK_RUNS;
  w->cursor =
      (struct field_cursor){.tree = is_at_elements(w) ? source->index->elements : source->index->values};
  w->range = 0;
  w->at = 0;
  /* Only a scalar in the place of an array could add to the group of an element later. */
  if (w->stage == WALK_COUNTS_ARRAYS)
    w->groups->are_consecutive =
        bypasses_table(w) && index_count_types(source->index, KEY_NULL, KEY_STRING) == 0;
}

static void add_next_run(struct group_walk *w, size_t *budget) {
  struct run *run = &w->run;
  if (w->range == (is_at_elements(w) ? 1 : w->ranges.n)) {
    begin_next_pass(w);
    return;
  }
  const struct ranks range =
      is_at_elements(w) ? (struct ranks){0, field_tree_entry_count(w->cursor.tree)} : w->ranges.at[w->range];
  run->ranks = (struct ranks){w->at > range.at ? w->at : range.at, range.end};
  if (w->stage == WALK_REMOVES_ARRAYS) {
    RARE("groups come from the elements of arrays");
    remove_members(w, &run->ranks, budget);
    w->at = run->ranks.at;
  } else if (!skip_to_match(w, &run->ranks, budget)) {
    w->at = run->ranks.at;
  } else {
    find_run(w, run, budget);
    assert(run->ranks.at < run->ranks.end);
    w->group = NULL;
    if (is_at_elements(w))
      add_run_of_elements(w);
    else
      add_run_of_values(w, range, budget);
    if (w->stage != WALK_CONTAINERS && !run->has_container && w->unread_n == 0)
      w->scan->report.counted_runs++;
    w->at = run->ranks.end;
  }
  if (w->at == range.end) w->range++;
}

/* ---- Dividing the work with the scan ---- */

/* Begins w->uncertain as a source without ranges, which `explain` shows in the place of `source`. */
static void begin_uncertain(struct group_walk *w, const struct source *source) {
  w->uncertain = *source;
  w->uncertain.ranges = NULL;
  w->uncertain.ranges_n = 0;
  w->uncertain.ranges_capacity = 0;
}

static void leave_to_scan(struct group_walk *w, struct range range) {
  *ARRAY_APPEND(w->uncertain.ranges, w->uncertain.ranges_n, w->uncertain.ranges_capacity) = range;
}

/* An unfit value fails a scan in any group. So the walk may skip the groups beyond the page only if the index
 * shows that they have none. */
static void find_summed_parts(struct group_walk *w) {
  const struct grouping *g = w->groups->grouping;
  w->may_skip_groups = true;
  for (size_t column = g->fields_n + 1; column < g->columns_n; column++) {
    if (g->columns[column].kind == COLUMN_COUNT_DISTINCT) w->may_skip_groups = false; /* it refuses objects */
    if (!group_column_sums(&g->columns[column])) continue;
    if (w->layout->totals == TOTALS_IN_KEYS)
      w->summed |= 1U << w->layout->part_of[column];
    else
      w->may_skip_groups = false;
  }
  if ((w->summed & w->plan.best.index->values->types.unsummable) != 0) w->may_skip_groups = false;
}

static void divide_ranges(struct group_walk *w, size_t *budget) {
  const struct source *source = &w->plan.source;
  const bool has_members = w->plan.best.method != GROUPS_BY_RANKS;
  const bool walks = !has_members || group_plan_prefers_walk(&w->plan);
  find_summed_parts(w);
  begin_uncertain(w, source);
  for (const struct range *range = source->ranges; range < source->ranges + source->ranges_n; range++) {
    if (range->is_sure || has_members)
      *ARRAY_PUSH(w->ranges) = (struct ranks){range->at, range->end};
    else
      leave_to_scan(w, *range);
  }
  budget_spend(budget, source->ranges_n * RANGE_COPY_UNITS);
  if (has_members) {
    struct source members;
    source_open_intersection(&members, &w->plan.intersection, w->plan.plan->query);
    for (size_t i = 0; i < members.ranges_n; i++)
      if (!members.ranges[i].is_sure || !walks) leave_to_scan(w, members.ranges[i]);
    source_close(&members);
  }
  if (!walks) w->plan.best.index = NULL;
  scan_follow(w->scan, (struct plan_choice){.page = &w->uncertain,
                                            .is_for_groups = true,
                                            .intersection = has_members ? &w->plan.intersection : NULL});
}

/* The scan has added the uncertain members, as far as they match. */
static void keep_sure_members(struct group_walk *w, size_t *budget) {
  const struct intersection *x = &w->plan.intersection;
  w->members = x->members;
  if (x->uncertain == NULL) return;
  for (size_t i = 0; i < x->words_n; i++) w->members[i] &= ~x->uncertain[i];
  budget_spend(budget, x->words_n);
}

static bool wants_only_extreme_ids(const struct grouping *g) {
  const struct json_path *field;
  return g->fields_n == 0 && grouping_has_indexable_totals(g, &field) && field != NULL &&
         g->columns[g->columns_n - 1].is_id;
}

/* If all ids are strings, the collection is in their order. So the scan needs only the ends of a sure range.
 */
static void leave_ends_to_scan(struct group_walk *w, size_t *budget) {
  const struct source *source = w->plan.plan->choice.page;
  uint64_t between = 0;
  begin_uncertain(w, source);
  for (size_t i = 0; i < source->ranges_n; i++) {
    struct range first = source->ranges[i], last = first;
    if (first.is_sure && first.end - first.at > 2) {
      first.end = first.at + 1;
      last.at = last.end - 1;
      between += last.at - first.end;
      leave_to_scan(w, first);
    }
    leave_to_scan(w, last);
  }
  budget_spend(budget, source->ranges_n * RANGE_COPY_UNITS);
  add_count(w, between, budget);
  scan_follow(w->scan, (struct plan_choice){.page = &w->uncertain, .is_for_groups = true});
}

/* Returns false if the budget ran out. */
static bool prepare(struct group_walk *w, size_t *budget) {
  const struct plan *plan = scan_prepare(w->scan, budget);
  if (plan == NULL) return false;
  const struct source *page = plan->choice.page; /* NULL for a search */
  const struct group_source *best = &w->plan.best;
  if (w->stage == WALK_OPENS) {
    group_plan_open(&w->plan, plan, w->groups->grouping, groups_keep_few(w->groups), budget);
    w->stage = WALK_PLANS;
  }
  if (!group_plan_step(&w->plan, budget)) return false;
  if (best->method != GROUPS_BY_RANKS) {
    if (!intersection_step(&w->plan.intersection, &w->scan->report.keys_examined, budget)) return false;
  }
  w->stage = WALK_SCANS;
  if (best->index != NULL)
    divide_ranges(w, budget);
  else if (page != NULL && plan->has_text_ids && wants_only_extreme_ids(w->groups->grouping) &&
           (page->type == SOURCE_COLLECTION || page->type == SOURCE_ID_RANGES) && page->sure > 0)
    leave_ends_to_scan(w, budget);
  return true;
}

/* ---- The walk ---- */

static void begin_document(struct group_walk *w, const struct store_record *record) {
  groups_begin_document(w->groups, store_record_id(record), store_record_body(record));
  w->is_adding = true;
}

static void begin_unread_document(struct group_walk *w, size_t *budget) {
  enum { PREFETCH_DISTANCE = 4 };
  struct ranks *unread = &w->unread[w->unread_n - 1];
  if (!skip_to_match(w, unread, budget)) {
    if (unread->at == unread->end) w->unread_n--;
    return;
  }
  if (w->members != NULL) remove_members(w, &(struct ranks){unread->at, unread->at + 1}, budget);
  begin_document(w, field_cursor_document(&w->cursor, unread->at));
  const uint64_t ahead = unread->at + PREFETCH_DISTANCE - w->cursor.first;
  if (ahead < w->cursor.n)
    __builtin_prefetch(field_cursor_document(&w->cursor, w->cursor.first + ahead)->data);
  if (++unread->at == unread->end) w->unread_n--;
  w->scan->report.examined++;
  w->scan->report.given++;
  budget_spend(budget, DOCUMENT_FETCH_UNITS);
}

static void add_next_match(struct group_walk *w, size_t *budget) {
  const enum scan_result result = scan_next_for_groups(w->scan, w->groups, budget);
  w->is_adding = result == SCAN_MATCH;
  if (result != SCAN_END) return;
  if (w->plan.best.index == NULL) {
    w->stage = WALK_IS_OVER;
    return;
  }
  if (w->plan.best.method != GROUPS_BY_RANKS) keep_sure_members(w, budget);
  begin_next_pass(w);
}

struct group_walk *group_walk_new(struct scan *scan, struct groups *groups) {
  struct group_walk *w = memory_zalloc(sizeof *w);
  w->scan = scan;
  w->groups = groups;
  w->layout = &w->plan.best.layout;
  return w;
}

bool group_walk_step(struct group_walk *w, size_t *budget) {
  if (w->stage < WALK_SCANS && !prepare(w, budget)) return false;
  while (w->stage != WALK_IS_OVER && w->groups->error.n == 0) {
    if (*budget == 0) return false;
    if (w->is_adding) {
      w->is_adding = !groups_add_document(w->groups, budget);
    } else if (w->stage == WALK_SCANS) {
      add_next_match(w, budget);
    } else if (w->unread_n > 0) {
      begin_unread_document(w, budget);
    } else if (w->unadded.at < w->unadded.end) {
      add_entries(w, budget);
    } else if (w->extremes_found != 0) {
      read_spellings(w, w->extremes[__builtin_ctz(w->extremes_found)].ranks);
      w->extremes_found &= w->extremes_found - 1;
    } else {
      add_next_run(w, budget);
    }
  }
  return true;
}

size_t group_walk_memory_bytes(const struct group_walk *w) {
  return sizeof *w + group_plan_memory_bytes(&w->plan) + source_memory_bytes(&w->uncertain) +
         ARRAY_BYTES(w->ranges);
}

void group_walk_free(struct group_walk *w) {
  group_plan_close(&w->plan);
  for (size_t i = 0; i < GROUP_FIELDS_MAX; i++) bytes_close(&w->values[i]);
  free(w->uncertain.ranges);
  free(w->ranges.at);
  free(w);
}
