/* Reads a range group by group, with a stack that has one level for each sort key. */
#include "query/reader.h"

#include "base/array.h"
#include "query/key_filter.h"

#include <assert.h>

enum { PREFETCHED_MAX = 8 }; /* how many documents ahead of the current one are prefetched */

/* ---- Groups ---- */

static bool entry_has_key_prefix(struct range_reader *r, uint64_t rank, const struct field_key *prefix) {
  struct field_key key;
  field_cursor_run(&r->cursor, rank, &key);
  return key.n >= prefix->n && memcmp(key.bytes, prefix->bytes, prefix->n) == 0;
}

static uint64_t clamp(uint64_t rank, uint64_t least, uint64_t most) {
  return rank < least ? least : rank > most ? most : rank;
}

/* Returns the part of an index key that belongs to field number `field`. The key must have that part. */
static struct value_key key_part_of_field(const struct field_key *key, size_t field) {
  struct slice rest = field_key_slice(key);
  struct value_key part = {0};
  for (size_t i = 0; i <= field; i++) field_key_take_part(&rest, &part);
  return part;
}

static uint64_t count_ranks(struct ranks ranks) {
  return ranks.end - ranks.at;
}

/* Sets apart the entries of a new level that come last, although the tree has them first or is read
 * backwards. */
static void set_last_entries_apart(struct range_reader *r, struct reader_level *level, size_t field,
                                   bool descends) {
  const uint64_t end = level->end;
  struct field_key key;
  if (r->puts_nulls_last) {
    field_cursor_key(&r->cursor, level->at, &key);
    if (key_part_of_field(&key, field).bytes[0] == KEY_NULL) {
      field_key_keep_parts(&key, field + 1);
      level->nulls.at = level->at;
      level->nulls.end = clamp(field_tree_prefix_end(r->cursor.tree, field_key_slice(&key)), level->at, end);
      level->at = level->nulls.end;
      r->searches++;
    }
  }
  if (!descends && count_ranks(level->nulls) == 0) return;

  field_cursor_key(&r->cursor, end - 1, &key);
  if (key_part_of_field(&key, field).bytes[0] != KEY_MISSING) return;
  field_key_keep_parts(&key, field + 1);
  level->end = clamp(field_tree_prefix_begin(r->cursor.tree, field_key_slice(&key)), level->at, end);
  level->missing = (struct ranks){level->end, end};
  r->searches++;
}

/* Moves on to the entries [at, end), which have equal values in the fields of all open levels. Opens the next
 * level on them if they can be ordered further. Otherwise they become the current group. */
static void open_level_or_group(struct range_reader *r, uint64_t at, uint64_t end, bool is_exact) {
  if (!is_exact || r->depth == r->levels_n || at == end) {
    r->at = at;
    r->end = end;
    r->is_in_order = is_exact && r->decides_order;
    return;
  }
  const size_t field = r->range->fixed + r->depth;
  struct reader_level *level = &r->levels[r->depth];
  *level = (struct reader_level){.at = at, .end = end};
  set_last_entries_apart(r, level, field, r->descends[r->depth++]);
}

static bool has_nulls_and_missing(const struct reader_level *level) {
  return count_ranks(level->nulls) > 0 && count_ranks(level->missing) > 0;
}

/* Returns true if only their ids order the entries that tie in the deepest level. */
static bool orders_ties_by_id(const struct range_reader *r) {
  return r->decides_order && r->depth == r->levels_n;
}

/* Makes one group of the deepest level's nulls and missing values, and leaves that level empty. */
static void tie_nulls_with_missing(struct range_reader *r) {
  struct reader_level *level = &r->levels[r->depth - 1];
  r->tied = level->missing;
  open_level_or_group(r, level->nulls.at, level->nulls.end, false);
  *level = (struct reader_level){0};
}

/* Makes a group of the one null or missing value in the deepest level whose id comes next. */
static void merge_next_entry(struct range_reader *r) {
  struct reader_level *level = &r->levels[r->depth - 1];
  const bool descends = r->range->ids_descend;
  const uint64_t null = descends ? level->nulls.end - 1 : level->nulls.at;
  const uint64_t missing = descends ? level->missing.end - 1 : level->missing.at;
  const struct slice id_of_null = store_record_id(field_cursor_document(&r->cursor, null));
  const struct slice id_of_missing = store_record_id(field_cursor_document(&r->cursor, missing));
  r->searches += 2;

  struct ranks *next =
      (slice_compare(id_of_null, id_of_missing) < 0) != descends ? &level->nulls : &level->missing;
  const uint64_t rank = descends ? --next->end : next->at++;
  open_level_or_group(r, rank, rank + 1, true);
}

/* Moves on to the next entries that the deepest level has set apart, or else closes that level. */
static void advance_to_last_entries(struct range_reader *r) {
  struct reader_level *level = &r->levels[r->depth - 1];
  level->at = level->end;
  if (has_nulls_and_missing(level)) {
    if (orders_ties_by_id(r))
      merge_next_entry(r);
    else
      tie_nulls_with_missing(r);
    return;
  }

  const struct ranks last = count_ranks(level->nulls) > 0 ? level->nulls : level->missing;
  *level = (struct reader_level){0};
  if (last.at < last.end)
    open_level_or_group(r, last.at, last.end, true);
  else
    r->depth--;
}

/* Moves on to the entries that share a value with the one `distance` entries into the deepest level. Removes
 * them from that level, with all before them, and returns the number of those before them. */
static uint64_t advance_to_value(struct range_reader *r, uint64_t distance) {
  struct reader_level *level = &r->levels[r->depth - 1];
  const bool descends = r->descends[r->depth - 1];
  const uint64_t left = level->end - level->at;
  if (distance >= left) {
    advance_to_last_entries(r);
    return left;
  }
  uint64_t at = descends ? level->end - 1 - distance : level->at + distance, end = at + 1;
  struct field_key key;
  const struct field_run run = field_cursor_run(&r->cursor, at, &key);
  const size_t whole_bytes = key.n;
  key.is_exact = field_key_is_exact(field_key_slice(&key));
  field_key_keep_parts(&key, r->range->fixed + r->depth);
  /* Many values occur only once. The leaf shows that for a whole key, unless it is at the leaf's edge. For
   * others, checking the neighbouring entry first avoids a tree search. */
  const bool is_alone = key.n == whole_bytes && run.end - run.at == 1 && at > r->cursor.first &&
                        end < r->cursor.first + r->cursor.n;
  if (!is_alone && at > level->at && entry_has_key_prefix(r, at - 1, &key)) {
    at = clamp(field_tree_prefix_begin(r->cursor.tree, field_key_slice(&key)), level->at, at);
    r->searches++;
    r->group_searches++;
  }
  if (!is_alone && end < level->end && entry_has_key_prefix(r, end, &key)) {
    end = clamp(field_tree_prefix_end(r->cursor.tree, field_key_slice(&key)), end, level->end);
    r->searches++;
    r->group_searches++;
  }
  const uint64_t skipped = descends ? level->end - end : at - level->at;
  if (descends)
    level->end = at;
  else
    level->at = end;
  open_level_or_group(r, at, end, key.is_exact);
  return skipped;
}

uint64_t reader_skip(struct range_reader *r, uint64_t n) {
  uint64_t skipped = 0;
  assert(r->batch_n == 0);
  while (r->at == r->end && r->depth > 0) skipped += advance_to_value(r, n - skipped);
  if (!r->is_in_order) return skipped;
  const uint64_t in_group = smaller_of(n - skipped, r->end - r->at);
  reader_advance(r, in_group);
  return skipped + in_group;
}

uint64_t reader_count_with_ties(struct range_reader *r, uint64_t n) {
  enum { LARGE_GROUP_PAGES = 8 };
  const uint64_t of_cursor = r->end - r->at + count_ranks(r->tied);
  assert(n > 0);
  /* The cursor's position within its group is unknown. Most pages end in the same group if that is large. */
  if (!r->is_in_order && of_cursor >= LARGE_GROUP_PAGES * n) return of_cursor;
  const uint64_t known = r->is_in_order ? of_cursor : 0;
  if (known >= n) return n;
  r->at = r->end;
  r->tied = (struct ranks){0};
  const uint64_t before = of_cursor + reader_skip(r, n - 1 - known);
  return before + (r->is_in_order ? 1 : r->end - r->at + count_ranks(r->tied));
}

bool reader_count_left(const struct range_reader *r, uint64_t *n) {
  *n = r->end - r->at + count_ranks(r->tied);
  for (const struct reader_level *level = r->levels; level < r->levels + r->depth; level++)
    *n += level->end - level->at + count_ranks(level->missing) + count_ranks(level->nulls);
  return r->at == r->end || r->is_in_order;
}

/* ---- Opening ---- */

static void open_range(struct range_reader *r, const struct store_view *view, const struct range *range,
                       const struct query *query) {
  r->range = range;
  r->documents = store_view_documents(view);
  r->cursor = (struct field_cursor){.tree = range->tree};
  r->levels_n = 0;
  r->depth = 0;
  r->batch_at = 0;
  r->batch_n = 0;
  r->at = 0;
  r->end = 0;
  r->tied = (struct ranks){0};
  r->puts_nulls_last = query->puts_nulls_last;
  r->prefetched_at = 0;
  r->prefetched_end = 0;
  r->decides_order = false;
  r->only_counts = false;
  r->keys = NULL;
  r->among = NULL;
  /* Ids and values often grow together, so this finds the best matches early and rejects the rest cheaply. */
  r->is_backwards = query->keys_n > 0 && query->keys[0].descends;
}

void reader_open_unordered(struct range_reader *r, const struct store_view *view, const struct range *range,
                           const struct query *query) {
  open_range(r, view, range, query);
  open_level_or_group(r, range->at, range->end, true);
}

/* Drops the entries before the cursor from the current group, which is in order. `rank` follows the cursor's
 * id.
 */
static void skip_to_id(struct range_reader *r, const struct query *query, const struct place *after,
                       uint64_t rank) {
  if (r->range->keys_n < query->keys_n) {
    /* The id is a sort key, and so its value in the cursor counts. That is a number if the id was one. */
    const struct slice value = after->values[r->range->keys_n];
    struct bytes text = {0};
    if (value.at != NULL && json_type(value) == JSON_STRING) json_decode(value, &text);
    const bool is_the_id = text.n > 0 && slice_equal(slice_of_bytes(&text), after->id);
    bytes_close(&text);
    if (!is_the_id) return;
    /* The cursor's own document stays, since a later sort key may have changed. */
    if (!r->range->ids_descend && rank > 0) rank--;
  }
  if (r->range->ids_descend)
    r->end = clamp(rank, r->at, r->end);
  else
    r->at = clamp(rank, r->at, r->end);
}

/* Drops the entries before the cursor from those that have only `type` behind the parts of `prefix`. */
static struct ranks skip_to_id_among(struct range_reader *r, const struct query *query,
                                     const struct place *after, struct field_key prefix, enum key_rank type,
                                     struct ranks entries) {
  struct value_key value;
  value_key_first(&value, type);
  field_key_append(&prefix, &value);
  r->at = entries.at;
  r->end = entries.end;
  skip_to_id(r, query, after, field_tree_rank(r->range->tree, field_key_slice(&prefix), after->id));
  r->searches++;

  entries = (struct ranks){r->at, r->end};
  r->at = r->end;
  return entries;
}

/* The cursor lacks the value of its sort key `key`, and the deepest level has both kinds that tie with it. */
static void skip_to_cursor_among_nulls(struct range_reader *r, const struct query *query,
                                       const struct place *after, size_t key,
                                       const struct field_key *prefix) {
  struct reader_level *level = &r->levels[r->depth - 1];
  level->at = level->end;
  /* A later key on a constant field may put all the entries before the cursor, or behind it. */
  if (!orders_ties_by_id(r) || key + 1 < r->range->keys_n) {
    tie_nulls_with_missing(r);
    return;
  }
  level->nulls = skip_to_id_among(r, query, after, *prefix, KEY_NULL, level->nulls);
  level->missing = skip_to_id_among(r, query, after, *prefix, KEY_MISSING, level->missing);
}

/* Positions the reader at the cursor `after`, by dropping from each level the entries that sort before it. */
static void skip_to_cursor(struct range_reader *r, const struct query *query, const struct place *after) {
  const struct range *range = r->range;
  struct field_key key; /* the range's constant fields, then the cursor's value for each open level */
  field_cursor_key(&r->cursor, range->at, &key);
  field_key_keep_parts(&key, range->fixed);
  uint64_t at = range->at, end = range->end; /* the entries that equal the cursor in the keys so far */
  for (size_t i = 0; i < range->keys_n && at < end && key.is_exact; i++) {
    /* The bytes of a time do not show its place among times of another form, so any entry may follow it. */
    if (!tree_orders_key(range->tree, range->fields[i], query, i, after->values[i])) {
      open_level_or_group(r, at, end, false);
      return;
    }
    struct value_key value;
    value_key_in_order(&value, after->values[i], query->is_caseless);
    const bool is_missing = value.bytes[0] == KEY_MISSING;
    if (range->fields[i] < range->fixed + r->depth) { /* all these entries have the same value here */
      struct value_key own = key_part_of_field(&key, range->fields[i]);
      if (r->puts_nulls_last && own.bytes[0] == KEY_NULL) value_key_first(&own, KEY_MISSING);
      const int difference = slice_compare(value_key_slice(&own), value_key_slice(&value));
      if (difference == 0) continue;
      const bool is_reversed = query->keys[i].descends && !is_missing && own.bytes[0] != KEY_MISSING;
      /* The entries all sort after the cursor, or all before it. */
      if ((difference > 0) != is_reversed) open_level_or_group(r, at, end, true);
      return;
    }
    open_level_or_group(r, at, end, true);
    struct reader_level *level = &r->levels[r->depth - 1];
    if (is_missing && has_nulls_and_missing(level)) {
      skip_to_cursor_among_nulls(r, query, after, i, &key);
      return;
    }
    if (is_missing && count_ranks(level->nulls) > 0) value_key_first(&value, KEY_NULL);
    field_key_append(&key, &value);
    const uint64_t least = at, most = end;
    at = clamp(field_tree_prefix_begin(range->tree, field_key_slice(&key)), least, most);
    end = clamp(field_tree_prefix_end(range->tree, field_key_slice(&key)), least, most);
    r->searches += 2;
    /* The level keeps the values after that of the cursor. Missing values are last in both directions. */
    if (is_missing)
      *level = (struct reader_level){0};
    else if (query->keys[i].descends)
      level->end = at;
    else
      level->at = end;
  }
  open_level_or_group(r, at, end, key.is_exact);
  if (r->at < r->end && r->is_in_order)
    skip_to_id(r, query, after, field_tree_rank(range->tree, field_key_slice(&key), after->id));
}

/* Returns the number of listed documents up to this id. They are in id order. */
static uint64_t listed_rank_after(const struct range *range, struct slice id) {
  return FIRST_WHERE(i, range->at, range->end, slice_compare(store_record_id(range->listed[i]), id) > 0);
}

void reader_open_ordered(struct range_reader *r, const struct store_view *view, struct slice collection,
                         const struct range *range, const struct query *query, const struct place *after) {
  open_range(r, view, range, query);
  r->decides_order = range->decides_order;
  for (size_t i = 0; i < range->keys_n; i++)
    if (range->fields[i] == range->fixed + r->levels_n) r->descends[r->levels_n++] = query->keys[i].descends;
  if (after == NULL || !range_is_ordered(range)) {
    open_level_or_group(r, range->at, range->end, true);
  } else if (range->listed != NULL) {
    open_level_or_group(r, listed_rank_after(range, after->id), range->end, true);
  } else if (range->tree != NULL) {
    skip_to_cursor(r, query, after);
  } else {
    const uint64_t rank =
        record_tree_rank(r->documents, &(struct record_key){.collection = collection, .id = after->id});
    open_level_or_group(r, range->at, range->end, true);
    skip_to_id(r, query, after, rank);
  }
}

/* ---- Entries that fail ---- */

enum { MEMBER_UNITS = 2 }; /* for a look into the intersection */

void reader_skip_failures(struct range_reader *r, const struct intersection *among) {
  if (r->range->is_sure || r->range->intersection != NULL) return;
  r->keys = r->range->keys;
  r->among = among;
}

static bool skips_failures(const struct range_reader *r) {
  return r->keys != NULL || r->among != NULL;
}

/* Sets *run to the entries around that rank, within [least, most), that one test covers. Returns false if
 * their key fails. */
static bool test_run(struct range_reader *r, uint64_t rank, uint64_t least, uint64_t most,
                     struct field_run *run) {
  struct field_key key;
  uint64_t met = r->range->met;
  field_key_clear(&key);
  *run = r->keys != NULL ? field_cursor_run(&r->cursor, rank, &key) : field_cursor_leaf(&r->cursor, rank);
  const uint64_t at = clamp(run->at, least, most);
  *run = (struct field_run){at, smaller_of(run->end, most), run->numbers + (at - run->at)};
  if (r->keys == NULL) return true;
  r->units += key_filter_units(r->keys);
  return key_filter_test(r->keys, field_key_slice(&key), &met);
}

static void count_tests(struct range_reader *r, size_t passed_n, size_t failed_n) {
  r->tested_n += passed_n + failed_n;
  r->failed_n += failed_n;
  r->units += MEMBER_UNITS * (passed_n + failed_n);
}

/* Drops some of the deepest level's next entries if they fail, which is much faster than making a group of
 * each. Returns false if the entry after them may fail too. */
static bool drop_next_failures(struct range_reader *r) {
  enum { RUNS_MAX = 16 };
  struct reader_level *level = &r->levels[r->depth - 1];
  const bool descends = r->descends[r->depth - 1];
  for (size_t i = 0; i < RUNS_MAX && level->at < level->end; i++) {
    struct field_run run;
    const bool passes = test_run(r, descends ? level->end - 1 : level->at, level->at, level->end, &run);
    const size_t n = (size_t)(run.end - run.at);
    size_t failed_n = passes ? 0 : n;
    while (r->among != NULL && failed_n < n &&
           !intersection_has(r->among, run.numbers[descends ? n - 1 - failed_n : failed_n]))
      failed_n++;
    count_tests(r, 0, failed_n);
    if (descends)
      level->end -= failed_n;
    else
      level->at += failed_n;
    if (failed_n < n) return true;
  }
  return level->at == level->end;
}

/* Puts the documents of those of n entries that pass into the batch, and returns their number. */
static size_t fetch_passing_entries(struct range_reader *r, uint64_t first, size_t n) {
  uint32_t numbers[READER_BATCH_MAX];
  size_t passed_n = 0;
  for (struct field_run run = {.end = first}; run.end < first + n;) {
    if (!test_run(r, run.end, run.end, first + n, &run)) continue;
    for (size_t i = 0; i < run.end - run.at; i++) {
      numbers[passed_n] = run.numbers[i];
      passed_n += r->among == NULL || intersection_has(r->among, run.numbers[i]);
    }
  }
  count_tests(r, passed_n, n - passed_n);
  number_table_get_several(r->range->tree->numbers, numbers, passed_n, r->batch);
  return passed_n;
}

/* Keeps the members among the batch's n documents, and returns their number. */
static size_t keep_members(struct range_reader *r, size_t n) {
  enum { RECORD_UNITS = 12 }; /* a record's number is seldom cached */
  size_t passed_n = 0;
  for (size_t i = 0; i < n; i++) __builtin_prefetch(&r->batch[i]->number);
  for (size_t i = 0; i < n; i++) {
    r->batch[passed_n] = r->batch[i];
    passed_n += !intersection_rules_out(r->among, r->batch[i]);
  }
  count_tests(r, passed_n, n - passed_n);
  r->units += RECORD_UNITS * n;
  return passed_n;
}

/* ---- Documents ---- */

/* A group is often a single document. So this prefetches from the groups that follow in the cursor's leaf,
 * for several at once: their lookups in the table of numbers then overlap too. */
static void prefetch_next_groups(struct range_reader *r) {
  const struct reader_level *level = &r->levels[r->depth - 1];
  const bool descends = r->descends[r->depth - 1];
  const uint64_t next = descends ? level->end - 1 : level->at;
  if (next >= r->prefetched_at && next < r->prefetched_end) return;
  const uint64_t least = r->cursor.first, most = least + r->cursor.n;
  if (next < least || next >= most) return;
  r->prefetched_at = descends ? next - smaller_of(next - least, PREFETCHED_MAX - 1) : next;
  r->prefetched_end = descends ? next + 1 : smaller_of(next + PREFETCHED_MAX, most);
  const size_t n = (size_t)(r->prefetched_end - r->prefetched_at);
  const struct store_record *documents[PREFETCHED_MAX];
  field_cursor_documents(&r->cursor, r->prefetched_at, n, documents);
  for (size_t i = 0; i < n; i++) reader_prefetch(documents[i]);
}

/* Puts the documents of n entries into the batch, except those that fail. Returns their number. */
static size_t fetch_entries(struct range_reader *r, uint64_t first, size_t n) {
  if (r->range->tree != NULL) {
    if (skips_failures(r)) return fetch_passing_entries(r, first, n);
    field_cursor_documents(&r->cursor, first, n, r->batch);
  } else if (r->range->listed != NULL) {
    memcpy(r->batch, r->range->listed + first, n * sizeof *r->batch);
  } else {
    for (size_t done = 0, run_n; done < n; done += run_n) {
      struct store_record *const *run;
      run_n = (size_t)smaller_of(record_tree_run_at(r->documents, first + done, &run), n - done);
      memcpy(r->batch + done, run, run_n * sizeof *r->batch);
    }
  }
  return r->among != NULL ? keep_members(r, n) : n;
}

static size_t take_entries(struct range_reader *r) {
  const size_t entries = (size_t)smaller_of(r->end - r->at, READER_BATCH_MAX);
  const bool is_backwards = reader_goes_backwards(r);
  const size_t n = fetch_entries(r, is_backwards ? r->end - entries : r->at, entries);
  for (size_t i = 0; is_backwards && i < n / 2; i++) {
    const struct store_record *swapped = r->batch[i];
    r->batch[i] = r->batch[n - 1 - i];
    r->batch[n - 1 - i] = swapped;
  }
  reader_advance(r, entries);
  return n;
}

static size_t take_members(struct range_reader *r) {
  uint32_t numbers[READER_BATCH_MAX];
  const size_t n = intersection_take_numbers(r->range, &r->at, numbers, READER_BATCH_MAX);
  number_table_get_several(r->range->intersection->tree->numbers, numbers, n, r->batch);
  r->searches++;
  return n;
}

/* Moves the next entries of the group into the batch. */
static void fill_batch(struct range_reader *r) {
  const size_t n = r->range->intersection != NULL ? take_members(r) : take_entries(r);
  r->batch_at = 0;
  r->batch_n = n;
  if (r->only_counts) return;
  for (size_t i = 0; i < n && i < PREFETCHED_MAX; i++) reader_prefetch(r->batch[i]);
  if (r->depth > 0 && !skips_failures(r)) prefetch_next_groups(r);
}

__attribute__((hot)) const struct store_record *reader_next(struct range_reader *r) {
  if (r->batch_at == r->batch_n) {
    if (r->at == r->end && r->tied.at < r->tied.end) {
      open_level_or_group(r, r->tied.at, r->tied.end, false);
      r->tied = (struct ranks){0};
    }
    while (r->at == r->end) {
      if (r->depth == 0 || (skips_failures(r) && !drop_next_failures(r))) return NULL;
      advance_to_value(r, 0);
    }
    fill_batch(r);
    if (r->batch_n == 0) return NULL;
  }
  if (r->only_counts) return r->batch[r->batch_at++];
  if (r->batch_at + PREFETCHED_MAX < r->batch_n) reader_prefetch(r->batch[r->batch_at + PREFETCHED_MAX]);
  if (r->batch_at + 2 < r->batch_n) reader_prefetch_more(r->batch[r->batch_at + 2]);
  return r->batch[r->batch_at++];
}

void reader_stop_early(struct range_reader *r) {
  r->depth = 0;
  if (!r->is_in_order) return;
  r->at = r->end;
  r->batch_at = r->batch_n;
}
