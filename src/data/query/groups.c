#include "query/groups.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "base/memory.h"
#include "compute/unfit.h"
#include "filter/instants.h"

enum {
  BLOCK_BYTES = 64 * 1024,
  VALUE_UNITS = 8, /* cost of handling one value, apart from its bytes */
};

struct group_block {
  struct group_block *older;
  size_t used_bytes;
  _Alignas(struct group) char bytes[BLOCK_BYTES];
};

static size_t totals_n(const struct grouping *grouping) {
  return grouping_totals_n(grouping);
}

static const struct group_column *column_of_total(const struct grouping *grouping, size_t total) {
  return &grouping->columns[grouping->fields_n + 1 + total];
}

static struct slice key_of(const struct groups *g, const struct group *group) {
  return group_key(g->grouping, group);
}

static size_t group_bytes(const struct groups *g, size_t key_bytes) {
  return group_size(g->grouping, key_bytes);
}

static void end_current_group(struct groups *g, size_t *budget) {
  if (g->current == NULL) return;
  g->bytes -= group_order_add(&g->order, g->current, /* is_owned */ true, budget);
  g->current = NULL;
  g->latest.group = NULL;
  distinct_end_counts(&g->current_values);
}

/* ---- The table ----
 *
 * It uses linear hashing: each new group splits one chain, so that no turn has to move all groups. */

static struct group **chain_of(const struct groups *g, uint64_t hash) {
  const uint64_t mask = UINT64_MAX >> __builtin_clzll(g->chains.n);
  /* If that chain does not exist yet, its groups are still in the chain without the highest bit. */
  return &g->chains.at[(hash & mask) < g->chains.n ? hash & mask : hash & mask >> 1];
}

static void add_to_table(struct groups *g, struct group *group) {
  struct group **split = chain_of(g, g->chains.n);
  group->next = *split;
  *split = NULL;
  *ARRAY_PUSH(g->chains) = NULL;
  *ARRAY_PUSH(g->all) = group;
  assert(g->chains.n == g->all.n + 1);
  while (group != NULL) {
    struct group *next = group->next, **chain = chain_of(g, group->hash);
    group->next = *chain;
    *chain = group;
    group = next;
  }
}

static void *allocate_in_block(struct groups *g, size_t bytes) {
  if (g->block == NULL || g->block->used_bytes + bytes > BLOCK_BYTES) {
    struct group_block *block = memory_alloc(sizeof *block);
    block->older = g->block;
    block->used_bytes = 0;
    g->block = block;
  }
  g->block->used_bytes += bytes;
  return g->block->bytes + g->block->used_bytes - bytes;
}

static size_t values_bytes(const struct groups *g) {
  return g->table_values.bytes + g->current_values.bytes;
}

static bool has_space(const struct groups *g, size_t n, size_t bytes_of_each) {
  return g->bytes + values_bytes(g) + n * bytes_of_each <= g->bytes_max &&
         (g->order.wanted != UINT64_MAX || g->n + n <= GROUPS_MAX);
}

/* Sets g->error unless `n` more groups fit. */
static bool require_space(struct groups *g, size_t n, size_t bytes_of_each) {
  if (has_space(g, n, bytes_of_each)) return true;
  if (values_bytes(g) > g->bytes_max / 2) {
    bytes_printf(
        &g->error,
        "The values of count_distinct need more than %zu MiB. Add filters. Or ask for no other total, "
        "and declare an index on the grouped fields, followed by the counted one.",
        g->bytes_max / 1024 / 1024);
    return false;
  }
  if (g->order.wanted == UINT64_MAX)
    bytes_printf(&g->error,
                 "The result has more than %s groups, or needs more than %zu MiB. Add a limit or filters",
                 GROUPED(GROUPS_MAX), g->bytes_max / 1024 / 1024);
  else
    bytes_printf(&g->error,
                 "The groups need more than %zu MiB. Declare an index on their fields, add filters",
                 g->bytes_max / 1024 / 1024);
  bytes_append_string(
      &g->error, ", group by fewer fields, or by the first characters of a field, as in group=created:10.");
  return false;
}

/* Returns the group with this key, which is added if it is new. Returns NULL if it has set g->error. */
static struct group *find_or_add_group(struct groups *g, struct slice key, size_t *budget) {
  uint64_t hash;
  budget_spend(budget, 3 * (size_t)VALUE_UNITS + key.n);
  if (g->current != NULL && slice_equal(key_of(g, g->current), key)) return g->current;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)key.at, key.n, g->seed);
  for (struct group *group = *chain_of(g, hash); group != NULL; group = group->next)
    if (group->hash == (uint32_t)hash && slice_equal(key_of(g, group), key)) {
      g->repeats++;
      return group;
    }

  const size_t bytes = group_bytes(g, key.n);
  if (!require_space(g, 1, bytes)) return NULL;
  struct group *group =
      memset(g->are_consecutive ? memory_alloc(bytes) : allocate_in_block(g, bytes), 0, bytes);
  *group = (struct group){.hash = (uint32_t)hash, .key_bytes = (uint32_t)key.n};
  memcpy(&group->totals[totals_n(g->grouping)], key.at, key.n);
  g->bytes += bytes;
  g->n++;
  if (g->are_consecutive) {
    end_current_group(g, budget);
    g->current = group;
  } else {
    add_to_table(g, group);
  }
  return group;
}

void groups_open(struct groups *g, const struct grouping *grouping, const uint8_t seed[JSON_SEED_BYTES]) {
  size_t uncharged = 0;
  *g = (struct groups){.grouping = grouping, .bytes_max = GROUPS_BYTES_MAX};
  group_order_open(&g->order, grouping);
  memcpy(g->seed, seed, sizeof g->seed);
  g->table_values.seed = g->seed;
  g->current_values.seed = g->seed;
  *ARRAY_PUSH(g->chains) = NULL;
  /* The group of all matches exists even without documents. */
  if (grouping->fields_n == 0) find_or_add_group(g, slice_of(""), &uncharged);
}

void groups_limit(struct groups *g, uint64_t offset, uint64_t limit, uint64_t memory_bytes) {
  assert(limit > 0);
  g->wants_all = limit >= UINT64_MAX - offset;
  const bool takes_any_number = !g->wants_all || g->grouping->having != NULL;
  if (takes_any_number) g->order.wanted = g->wants_all ? GROUPS_MAX : offset + limit;
  if (takes_any_number || grouping_has_column(g->grouping, COLUMN_COUNT_DISTINCT))
    g->bytes_max = groups_bytes_allowed(memory_bytes);
}

void groups_close(struct groups *g) {
  while (g->block != NULL) {
    struct group_block *older = g->block->older;
    free(g->block);
    g->block = older;
  }
  for (size_t i = 0; i < GROUP_FIELDS_MAX; i++) bytes_close(&g->texts[i]);
  bytes_close(&g->scratch);
  bytes_close(&g->error);
  json_values_close(&g->values);
  group_order_close(&g->order);
  distinct_close(&g->table_values);
  distinct_close(&g->current_values);
  free(g->counted.at);
  free(g->current);
  free(g->cache);
  free((void *)g->by_key);
  free(g->chains.at);
  free(g->all.at);
}

size_t groups_memory_bytes(const struct groups *g) {
  const size_t pointers = g->chains.capacity + g->all.capacity + bit_at(g->by_key_bits);
  size_t bytes =
      g->bytes + group_order_memory_bytes(&g->order) + sizeof *g->block + pointers * sizeof(struct group *);
  for (size_t i = 0; i < GROUP_FIELDS_MAX; i++) bytes += g->texts[i].capacity;
  bytes += values_bytes(g) + ARRAY_BYTES(g->counted);
  return bytes + g->scratch.capacity + (g->cache != NULL ? sizeof *g->cache << g->cache_bits : 0);
}

/* ---- The cache ----
 *
 * An entry has one slot, so a collision only costs a lookup in the table. The hash needs no secret. */

/* Only its highest bits are well mixed. */
static inline uint64_t quick_hash(const uint64_t words[], size_t n) {
  static const uint64_t multiplier = 0x9e3779b97f4a7c15; /* 2^64 divided by the golden ratio */
  uint64_t hash = 0;
  for (size_t i = 0; i < n && words[i] != 0; i++) hash = (hash ^ hash >> 32 ^ words[i]) * multiplier;
  return (hash ^ hash >> 32) * multiplier;
}

static struct group_cache_entry *slot_of_latest(const struct groups *g) {
  return &g->cache[quick_hash(g->latest.spellings, sizeof g->latest.spellings / sizeof(uint64_t)) >>
                   (64 - g->cache_bits)];
}

struct group *groups_recall(struct groups *g, const struct slice *spellings) {
  struct group_cache_entry wanted = {0};
  g->can_remember = false;
  for (size_t i = 0, at = 0; i < g->grouping->fields_n; at += spellings[i++].n + 1) {
    if (at + spellings[i].n > sizeof wanted.spellings) return NULL;
    if (spellings[i].n > 0) memcpy((char *)wanted.spellings + at, spellings[i].at, spellings[i].n);
  }
  g->can_remember = true;
  if (memcmp(g->latest.spellings, wanted.spellings, sizeof wanted.spellings) == 0) return g->latest.group;
  g->latest = wanted;
  const struct group_cache_entry *entry = g->cache != NULL ? slot_of_latest(g) : &wanted;
  if (memcmp(entry->spellings, wanted.spellings, sizeof wanted.spellings) == 0)
    g->latest.group = entry->group;
  return g->latest.group;
}

/* Replaces the cache by a larger, empty one, once enough misses have paid for that. */
static void grow_cache(struct groups *g, size_t *budget) {
  enum { REPEATS_MIN = 32, BITS_MIN = 9, BITS_MAX = 15, SLOTS_PER_GROUP = 4, SLOT_UNITS = 2 };
  const size_t slots_n = g->cache != NULL ? bit_at(g->cache_bits) : 0;
  if (g->repeats < REPEATS_MIN + slots_n || SLOTS_PER_GROUP * g->n <= slots_n || g->cache_bits == BITS_MAX)
    return;
  free(g->cache);
  g->cache_bits = g->cache_bits > 0 ? g->cache_bits + 2 : BITS_MIN;
  g->cache = memory_zalloc(sizeof *g->cache << g->cache_bits);
  budget_spend(budget, SLOT_UNITS * bit_at(g->cache_bits));
}

/* Notes the group of the spellings that groups_recall() has just missed. */
static void remember_group(struct groups *g, struct group *group, size_t *budget) {
  if (!g->can_remember) return;
  g->latest.group = group;
  if (group == g->current) return;
  grow_cache(g, budget);
  if (g->cache != NULL) *slot_of_latest(g) = g->latest;
}

/* ---- Collecting the values of a document ---- */

/* Begins g->error with the current column and document. The caller appends what is wrong. */
static struct bytes *begin_error(struct groups *g) {
  const struct group_column *column = &g->grouping->columns[g->column];
  bytes_printf(&g->error, "%s=%.*s: the document \"%.*s\" has ", column_types[column->kind].name,
               (int)column->name.n, column->name.data, (int)g->id.n, g->id.at);
  return &g->error;
}

static void add_number(struct groups *g, struct decimal *sum, struct slice number) {
  if (decimal_add_number(sum, number)) return;
  bytes_printf(begin_error(g),
               "a number with more than %d digits before the decimal point. Leave it out with a filter.",
               DECIMAL_DIGITS_MAX);
}

static void reject_value(struct groups *g, enum group_text_fault fault) {
  group_text_explain(fault, g->column < g->grouping->fields_n, begin_error(g));
}

/* Takes the number of the current column's values so far. Each goes with all those of the earlier fields. */
static void limit_combinations(struct groups *g, size_t values_n) {
  size_t combinations = values_n;
  for (size_t i = 0; i < g->column && i < g->grouping->fields_n; i++) combinations *= g->texts_n[i];
  if (combinations > GROUPS_OF_DOCUMENT_MAX && g->error.n == 0)
    bytes_printf(begin_error(g),
                 "more than %s elements, or combinations of elements, in its arrays. %s other fields, or "
                 "leave the document out with a filter.",
                 GROUPED(GROUPS_OF_DOCUMENT_MAX), g->column < g->grouping->fields_n ? "Group by" : "Count");
}

/* Adds a value to the current field's texts. */
static void collect_field_text(struct groups *g, struct slice value, size_t *budget) {
  struct bytes *out = &g->texts[g->column];
  const enum group_text_fault fault =
      group_text_append(value, g->grouping->columns[g->column].characters, &g->scratch, out, budget);
  if (fault != GROUP_TEXT_FINE) reject_value(g, fault);
  bytes_append(out, "", 1);
  limit_combinations(g, ++g->texts_n[g->column]);
}

static void collect_field_value(struct groups *g, struct slice value, size_t *budget) {
  if (g->column == 0 && g->grouping->edges_n > 0) {
    const size_t edges = grouping_count_edges(g->grouping, value, budget);
    if (edges == 0 || edges == g->grouping->edges_n) return;
    value = g->grouping->edges[edges - 1];
  }
  collect_field_text(g, value, budget);
}

/* A field without values gets an empty text. */
static void end_field(struct groups *g) {
  if (g->texts_n[g->column] > 0) return;
  bytes_append(&g->texts[g->column], "", 1);
  g->texts_n[g->column] = 1;
}

/* Of equal values, such as 1 and 1.0, the least text wins, so the order of the documents does not matter. */
static void keep_extreme(const struct group_column *column, union group_total *total, struct slice value) {
  if (value.at == NULL) return;
  const struct slice extreme = total_extreme(column, total);
  const bool descends = column_types[column->kind].descends;
  const int difference = column->is_id ? order_compare_values(value, extreme, descends)
                                       : order_compare_instants(value, extreme, descends);
  if (difference > 0 || (difference == 0 && slice_compare(value, extreme) >= 0)) return;
  if (!column->is_temporary) {
    total->extreme = value;
    return;
  }
  assert(value.n < sizeof total->text);
  memcpy(total->text, value.at, value.n);
  total->text[value.n] = '\0';
}

/* A string counts by its meaning, since some clients escape every character that is not ASCII. */
static bool is_too_long(struct groups *g, struct slice value) {
  if (value.n <= GROUP_VALUE_BYTES_MAX || json_type(value) != JSON_STRING)
    return value.n > GROUP_VALUE_BYTES_MAX;
  struct slice rest = {value.at + 1, value.n - 2};
  g->scratch.n = 0;
  json_decode_step(&rest, GROUP_VALUE_BYTES_MAX + 1, &g->scratch);
  return g->scratch.n > GROUP_VALUE_BYTES_MAX;
}

static void reject_unfit_value(struct groups *g, struct slice value) {
  const struct group_column *column = &g->grouping->columns[g->column];
  const bool is_element = value.at != g->finder.found[column->field.path].at;
  struct unfit_value unfit = {.kind = is_element ? UNFIT_ELEMENT : unfit_kind_of(value),
                              .id = g->id,
                              .field = g->grouping->paths.paths[column->field.path],
                              .filter = "the filter"};
  unfit.field.n += column->field.rest.n;
  bytes_append_string(&g->error, column_types[column->kind].name);
  unfit_explain(&unfit, &g->error);
}

static void collect_total_value(struct groups *g, union group_total *totals, struct slice value) {
  const struct group_column *column = &g->grouping->columns[g->column];
  union group_total *total = &totals[g->column - g->grouping->fields_n - 1];
  const enum json_type type = json_type(value);
  switch (column_types[column->kind].accumulator) {
  case KEEPS_SUM:
    if (g->numbers != NULL && g->numbers[column->field.path] != NULL)
      number_add_to_sum(g->numbers[column->field.path], &total->sum);
    else if (type != JSON_NUMBER && type != JSON_NULL)
      reject_unfit_value(g, value);
    else if (type == JSON_NUMBER && !g->has_counted)
      add_number(g, &total->sum, value);
    break;
  case KEEPS_EXTREME:
    if (type != JSON_NUMBER && type != JSON_STRING) break;
    if (is_too_long(g, value))
      reject_value(g, GROUP_TEXT_LONG_VALUE);
    else
      keep_extreme(column, total, value);
    break;
  case KEEPS_VALUES: /* they need their group */
    *ARRAY_PUSH(g->counted) = (struct counted_value){value, g->column};
    limit_combinations(g, g->counted.n);
  }
}

void groups_count_value(struct groups *g, struct group *group, size_t column, struct slice value,
                        size_t *budget) {
  struct distinct_set *set = group == g->current ? &g->current_values : &g->table_values;
  struct distinct_count *count = &group->totals[column - g->grouping->fields_n - 1].distinct;
  const enum group_text_fault fault = distinct_add(set, count, value, budget);
  if (fault == GROUP_TEXT_FINE) {
    require_space(g, 0, 0);
    return;
  }
  g->column = column;
  reject_value(g, fault);
}

/* Takes a column whose path has met an array. */
static struct json_origin origin_of(const struct groups *g, const struct group_column *column) {
  return g->origins != NULL ? g->origins[column->field.path] : (struct json_origin){.text = g->document};
}

static void begin_values(struct groups *g, const struct group_column *column) {
  const struct query_field field = column->field;
  if ((g->finder.in_arrays >> field.path & 1) == 0) {
    json_values_begin_in_arrays(&g->values, field.rest, g->finder.found[field.path], true);
    return;
  }
  /* The finder has stopped at the array, so the walk starts again in the document. */
  const struct json_origin origin = origin_of(g, column);
  struct json_path whole = g->grouping->paths.paths[field.path];
  whole.n += field.rest.n;
  json_values_begin_in_arrays(&g->values, json_path_behind(whole, origin.steps_n), origin.text, true);
}

/* Returns the path to the array whose elements give a column its current value. It is empty if there is none.
 */
static struct json_path array_of_value(const struct groups *g, const struct group_column *column) {
  struct json_path path = g->grouping->paths.paths[column->field.path];
  if ((g->finder.in_arrays >> column->field.path & 1) != 0)
    path.n = origin_of(g, column).steps_n + lowest_bit(json_values_used_stars(&g->values));
  else if (column->field.rest.n == 0)
    path.n = 0;
  return path;
}

/* grouping.c refuses two paths with a * for the same array. Without the *, only a document shows the array.
 */
static void reject_shared_elements(struct groups *g) {
  for (size_t i = 0; i < g->grouping->fields_n && i < g->column && g->arrays[g->column].n > 0; i++) {
    if (!json_path_equal(&g->arrays[i], &g->arrays[g->column])) continue;
    const struct bytes *field = &g->grouping->columns[i].name;
    bytes_printf(
        begin_error(g),
        "an array there, which group=%.*s also looks into. A group holds whole documents, so the fields of "
        "one element do not stay together. Store the elements as documents of their own.",
        (int)field->n, field->data);
    return;
  }
}

/* Collects the values of g->column. Returns false if the budget ran out. */
static bool collect_column(struct groups *g, size_t *budget) {
  const struct group_column *column = &g->grouping->columns[g->column];
  if (column->kind == COLUMN_COUNT) return true;
  if (*budget == 0) return false;
  if (!g->has_values) {
    g->arrays[g->column].n = 0;
    begin_values(g, column);
  }
  g->has_values = true;
  while (g->error.n == 0) {
    const enum json_values_result next = json_values_next(&g->values, budget);
    if (next == JSON_VALUES_MORE) return false;
    if (next == JSON_VALUES_END) break;
    const struct slice value = g->values.value;
    if (g->finder.in_arrays != 0) g->arrays[g->column] = array_of_value(g, column);
    if (column->kind == COLUMN_GROUP)
      collect_field_value(g, value, budget);
    else
      collect_total_value(g, g->totals, value);
    const size_t read_bytes = *value.at == '"' ? (size_t)smaller_of(value.n, GROUP_VALUE_BYTES_MAX) : value.n;
    budget_spend(budget, VALUE_UNITS + read_bytes);
  }
  g->has_values = false;
  if (g->error.n == 0) reject_shared_elements(g);
  if (column->kind == COLUMN_GROUP) end_field(g);
  return true;
}

/* ---- Adding a document to its groups ---- */

static void clear_values(struct groups *g) {
  for (size_t i = 0; i < g->grouping->fields_n; i++) {
    g->texts[i].n = 0;
    g->texts_n[i] = 0;
    g->at[i] = 0;
  }
}

void groups_begin_document(struct groups *g, struct slice id, struct slice document) {
  g->id = id;
  g->document = document;
  g->documents++;
  g->is_collecting = false;
  json_finder_begin(&g->finder, &g->grouping->paths, document);
}

void groups_begin_values(struct groups *g, struct slice id, const struct json_origin *origins,
                         const struct number *const *numbers) {
  g->id = id;
  g->numbers = numbers;
  g->origins = origins;
  g->documents++;
  g->is_collecting = false;
  g->finder.in_arrays = 0;
  json_finder_end(&g->finder);
}

/* Returns the part of a value that decides its group. A cut string loses its closing quote. */
static struct slice spelling_of(struct slice value, size_t characters) {
  if (characters == 0 || value.n <= characters + 2 || value.at[0] != '"') return value;
  for (size_t i = 1; i <= characters; i++)
    if ((uint8_t)value.at[i] >= 0x80 || value.at[i] == '\\') return value;
  return (struct slice){value.at, 1 + characters};
}

/* Adds a document that has at most one short value in each column, if the cache has its group. */
static bool add_to_cached_group(struct groups *g, size_t *budget) {
  enum { SHORT_BYTES_MAX = 128 };
  const struct grouping *grouping = g->grouping;
  struct slice values[GROUP_COLUMNS_MAX];
  size_t units = 0;
  values[grouping->fields_n] = (struct slice){0}; /* the count */
  g->can_remember = false;
  if (g->subtracts || g->finder.in_arrays != 0) return false;
  for (size_t i = 0; i < grouping->columns_n; i++) {
    const struct group_column *column = &grouping->columns[i];
    if (i == grouping->fields_n) continue;
    values[i] = spelling_of(g->finder.found[column->field.path], column->characters);
    if (column->field.rest.n > 0 || values[i].n > SHORT_BYTES_MAX ||
        (values[i].n > 0 && values[i].at[0] == '['))
      return false;
    units += 2 * (size_t)VALUE_UNITS + values[i].n;
  }
  struct group *group = groups_recall(g, values);
  if (group == NULL) return false;
  if (!g->has_counted) group->count++;
  for (g->column = grouping->fields_n + 1; g->column < grouping->columns_n && g->error.n == 0; g->column++) {
    if (values[g->column].at == NULL) continue;
    if (grouping->columns[g->column].kind == COLUMN_COUNT_DISTINCT)
      groups_count_value(g, group, g->column, values[g->column], budget);
    else
      collect_total_value(g, group->totals, values[g->column]);
  }
  budget_spend(budget, units);
  return true;
}

/* Makes the key of the next combination of values in g->scratch. Returns false if it is the last one. */
static bool take_combination(struct groups *g) {
  bool advances = true; /* the fields count like the digits of a number */
  g->scratch.n = 0;
  bytes_reserve(&g->scratch, 1);
  for (size_t i = 0; i < g->grouping->fields_n; i++) {
    const char *text = (const char *)g->texts[i].data + g->at[i];
    const size_t n = strlen(text) + 1;
    bytes_append(&g->scratch, text, n);
    if (!advances) continue;
    advances = g->at[i] + n == g->texts[i].n;
    g->at[i] = advances ? 0 : g->at[i] + n;
  }
  return !advances;
}

static void add_to_group(struct groups *g, struct group *group, size_t *budget) {
  if (g->subtracts)
    group->count--; /* it may wrap around until the document is added */
  else if (!g->has_counted)
    group->count++;
  group->last_document = g->documents;
  for (size_t i = 0; i < totals_n(g->grouping); i++) {
    const struct group_column *column = column_of_total(g->grouping, i);
    budget_spend(budget, VALUE_UNITS);
    switch (column_types[column->kind].accumulator) {
    case KEEPS_SUM:
      if (g->subtracts)
        decimal_subtract(&group->totals[i].sum, &g->totals[i].sum);
      else
        decimal_add(&group->totals[i].sum, &g->totals[i].sum);
      break;
    case KEEPS_EXTREME:
      assert(!g->subtracts);
      keep_extreme(column, &group->totals[i], total_extreme(column, &g->totals[i]));
      budget_spend(budget,
                   total_extreme(column, &g->totals[i]).n + total_extreme(column, &group->totals[i]).n);
      break;
    case KEEPS_VALUES: /* there may be many, so count_values() adds them in steps */
      assert(!g->subtracts);
      g->counting = group;
      g->counted_n = 0;
    }
  }
}

/* Gives the document's latest group its values for count_distinct. Returns false if the budget ran out. */
static bool count_values(struct groups *g, size_t *budget) {
  for (; g->counting != NULL && g->counted_n < g->counted.n && g->error.n == 0; g->counted_n++) {
    if (*budget == 0) return false;
    const struct counted_value *counted = &g->counted.at[g->counted_n];
    groups_count_value(g, g->counting, counted->column, counted->value, budget);
    budget_spend(budget, 1);
  }
  g->counting = NULL;
  return true;
}

bool groups_add_document(struct groups *g, size_t *budget) {
  if (!json_finder_step(&g->finder, budget)) return false;
  if (!g->is_collecting) {
    if (add_to_cached_group(g, budget)) return true;
    g->is_collecting = true;
    g->has_combination = true;
    g->column = 0;
    g->counted.n = 0;
    clear_values(g);
    memset(g->totals, 0, totals_n(g->grouping) * sizeof *g->totals);
  }
  for (; g->column < g->grouping->columns_n && g->error.n == 0; g->column++)
    if (!collect_column(g, budget)) return false;

  while (count_values(g, budget)) {
    if (g->error.n > 0 || !g->has_combination) return true;
    if (*budget == 0) break;
    g->has_combination = take_combination(g);
    struct group *group = find_or_add_group(g, slice_of_bytes(&g->scratch), budget);
    if (group != NULL && group->last_document != g->documents) add_to_group(g, group, budget);
    remember_group(g, group, budget);
  }
  return false;
}

struct group *groups_find(struct groups *g, const struct slice *values, size_t *budget) {
  clear_values(g);
  for (g->column = 0; g->column < g->grouping->fields_n; g->column++) {
    if (values[g->column].at != NULL) collect_field_value(g, values[g->column], budget);
    end_field(g);
  }
  take_combination(g);
  struct group *group = find_or_add_group(g, slice_of_bytes(&g->scratch), budget);
  remember_group(g, group, budget);
  return group;
}

void group_add_count(struct group *group, uint64_t count) {
  group->count += count;
}

struct decimal *group_sum(struct group *group, size_t total) {
  return &group->totals[total].sum;
}

bool groups_skip(struct groups *g, uint64_t count, bool is_greatest, size_t *budget) {
  /* The table may have a part of this group. */
  return g->all.n == 0 && group_order_skip(&g->order, count, is_greatest, budget);
}

/* ---- Adding the rows of columns ----
 *
 * Most values are already spelled as in a group's key. Each loop does one thing for all rows. */

enum { ROW_KEY_WORDS = 16, ROW_KEY_BYTES = 8 * ROW_KEY_WORDS };

struct row_keys {
  size_t bytes[COLUMN_ROWS_MAX];
  uint64_t words[COLUMN_ROWS_MAX][ROW_KEY_WORDS + 1]; /* zeros fill the last word, as in a group */
};

/* Returns the rows in which each column has no value, or one that is no array and cannot cause an error. */
static uint64_t find_simple_rows(const struct grouping *grouping, struct json_columns columns,
                                 uint64_t rows) {
  _Static_assert((int)COLUMN_WIDTH_MAX <= (int)DECIMAL_DIGITS_MAX, "a sum takes any short number");
  for (size_t c = 0; c < grouping->columns_n; c++) {
    if (c == grouping->fields_n) continue;
    if (grouping->columns[c].field.rest.n > 0) return 0;
    const struct json_column *column = columns.by_path[grouping->columns[c].field.path];
    if (column == NULL) continue; /* the caller has left out the open rows of results */
    rows = group_column_sums(&grouping->columns[c]) ? unfit_drop_rows(column, columns, rows)
                                                    : group_text_keep_simple_rows(column, rows);
  }
  return rows;
}

/* Appends a field to the keys. Returns the rows for which that was possible. */
static uint64_t append_to_keys(struct row_keys *keys, const struct group_column *field,
                               struct json_columns columns, uint64_t rows) {
  const struct json_column *column = columns.by_path[field->field.path];
  FOR_EACH_BIT (i, rows) {
    const struct slice value = group_text_of_row(column, columns.bases, i);
    const bool is_cut = field->characters > 0 && value.n > field->characters + 2 && value.at[0] == '"';
    const size_t n = is_cut ? field->characters + 2 : value.n;
    const uint64_t first_word = column_read_word(value.at, n);
    /* groups_add_document() handles long keys, -0, and cuts after escapes or characters beyond ASCII. */
    if (keys->bytes[i] + n >= ROW_KEY_BYTES || first_word == ('-' | '0' << 8) ||
        (is_cut && spelling_of(value, field->characters).n >= n)) {
      rows &= ~bit_at(i);
      continue;
    }
    char *to = (char *)keys->words[i] + keys->bytes[i];
    memcpy(to, &(uint64_t){htole64(first_word)}, 8);
    for (size_t at = 8; at < n; at += 8)
      memcpy(to + at, &(uint64_t){htole64(column_read_word(value.at + at, n - at))}, 8);
    if (is_cut) to[n - 1] = '"';
    memset(to + n, 0, 8);
    keys->bytes[i] += n + 1;
  }
  return rows;
}

/* Begins the keys with the buckets of the rows, which have from `low` to `high` edges at or before them.
 * Returns the rows for which that was possible. */
static uint64_t begin_keys_with_buckets(struct groups *g, struct row_keys *keys, struct json_columns columns,
                                        uint64_t rows, size_t low, size_t high, size_t *budget) {
  const struct grouping *grouping = g->grouping;
  if (rows == 0) return 0;
  budget_spend(budget, 2 * (VALUE_UNITS + bits_count(rows)));
  if (low < high) {
    const size_t middle = (low + high) / 2;
    const struct compared_rows c = grouping_compare_with_edge(
        grouping, middle, columns.by_path[grouping->columns[0].field.path], columns.bases, rows);
    rows = begin_keys_with_buckets(g, keys, columns, c.less, low, middle, budget);
    return rows | begin_keys_with_buckets(g, keys, columns, c.equal | c.greater, middle + 1, high, budget);
  }
  clear_values(g);
  g->column = 0;
  if (low > 0 && low < grouping->edges_n) collect_field_text(g, grouping->edges[low - 1], budget);
  end_field(g);
  if (g->texts[0].n > ROW_KEY_BYTES) return 0;
  FOR_EACH_BIT (i, rows) {
    keys->bytes[i] = g->texts[0].n;
    keys->words[i][keys->bytes[i] / 8] = 0;
    memcpy(keys->words[i], g->texts[0].data, keys->bytes[i]);
  }
  return rows;
}

static bool has_key(const struct groups *g, const struct group *group, const uint64_t words[], size_t bytes) {
  if (group == NULL || group->key_bytes != bytes) return false;
  for (size_t at = 0; at < bytes; at += 8)
    if (memcmp(key_of(g, group).at + at, &words[at / 8], 8) != 0) return false;
  return true;
}

/* A key has two slots in g->by_key, so a collision only costs a lookup in the table. */
static void find_groups_of_rows(struct groups *g, const struct row_keys *keys, uint64_t rows,
                                struct group *found[], size_t *budget) {
  enum { BITS_MIN = 9, BITS_MAX = 17, SLOTS_PER_GROUP = 4 };
  if (g->by_key == NULL || (g->by_key_bits < BITS_MAX && SLOTS_PER_GROUP * g->n > bit_at(g->by_key_bits))) {
    free((void *)g->by_key);
    g->by_key_bits = g->by_key_bits > 0 ? g->by_key_bits + 2 : BITS_MIN;
    g->by_key = (struct group **)memory_zalloc(sizeof(struct group *) << g->by_key_bits);
    budget_spend(budget, bit_at(g->by_key_bits));
  }
  struct group **slots[COLUMN_ROWS_MAX];
  FOR_EACH_BIT (i, rows) {
    /* The highest by_key_bits - 1 bits of the hash choose a pair of slots. */
    slots[i] =
        &g->by_key[2 * (quick_hash(keys->words[i], (keys->bytes[i] + 7) / 8) >> (65 - g->by_key_bits))];
    __builtin_prefetch(slots[i]);
  }
  FOR_EACH_BIT (i, rows) {
    const struct group *likely = slots[i][0];
    if (likely == NULL) continue;
    __builtin_prefetch(likely);
    __builtin_prefetch(likely->totals);
    __builtin_prefetch(&likely->totals[totals_n(g->grouping)]); /* its key */
  }
  FOR_EACH_BIT (i, rows) {
    found[i] = slots[i][0];
    if (has_key(g, found[i], keys->words[i], keys->bytes[i])) continue;
    found[i] = slots[i][1];
    if (!has_key(g, found[i], keys->words[i], keys->bytes[i]))
      found[i] = find_or_add_group(g, (struct slice){(const char *)keys->words[i], keys->bytes[i]}, budget);
    assert(found[i] != NULL);
    slots[i][1] = slots[i][0];
    slots[i][0] = found[i];
  }
}

static void add_total_of_rows(struct groups *g, size_t total, const struct operand_columns *operands,
                              uint64_t rows, struct group *const groups[], size_t *budget) {
  const struct json_columns columns = operands->columns;
  const struct group_column *of = column_of_total(g->grouping, total);
  const struct json_column *column = columns.by_path[of->field.path];
  switch (column_types[of->kind].accumulator) {
  case KEEPS_SUM:
    if (column == NULL) {
      const struct row_numbers *results = operands->results[of->field.path];
      FOR_EACH_BIT (i, rows & results->numbers)
        number_add_to_sum(&results->at[i], &groups[i]->totals[total].sum);
      break;
    }
    FOR_EACH_BIT (i, rows & column_numbers(column))
      decimal_add_from_column(&groups[i]->totals[total].sum, column_value(column, columns.bases, i));
    break;
  case KEEPS_EXTREME:
    FOR_EACH_BIT (i, rows & (column_numbers(column) | column->rows[ROWS_TEXTS])) {
      struct slice *extreme = &groups[i]->totals[total].extreme;
      const struct slice value = column_value(column, columns.bases, i);
      budget_spend(budget, VALUE_UNITS + extreme->n / 4);
      keep_extreme(of, &groups[i]->totals[total], value);
      if (extreme->at == value.at)
        *extreme = value_at_position(column_base(columns.bases, i),
                                     column->positions[i]); /* a copy may be evicted */
    }
    break;
  case KEEPS_VALUES: {
    struct distinct_count *counts[COLUMN_ROWS_MAX];
    FOR_EACH_BIT (i, rows) counts[i] = &groups[i]->totals[total].distinct;
    distinct_add_rows(&g->table_values, counts, column, columns.bases, rows, budget);
  }
  }
}

uint64_t groups_add_rows(struct groups *g, const struct operand_columns *operands, uint64_t rows,
                         size_t *budget) {
  enum { ROW_UNITS = 3 };
  const struct json_columns columns = operands->columns;
  const struct grouping *grouping = g->grouping;
  assert(!g->are_consecutive && !g->has_counted);
  if (rows == 0 || !has_space(g, COLUMN_ROWS_MAX, group_bytes(g, ROW_KEY_BYTES))) return 0;
  rows = find_simple_rows(grouping, columns, rows);
  for (size_t i = 0; i < grouping->paths.n; i++)
    if (columns.by_path[i] != NULL) column_prefetch(columns.by_path[i], columns.bases, rows, budget);
  budget_spend(budget, bits_count(rows) * grouping->columns_n * ROW_UNITS);

  struct group *groups[COLUMN_ROWS_MAX];
  if (grouping->fields_n == 0) {
    for (size_t i = 0; i < COLUMN_ROWS_MAX; i++) groups[i] = g->all.at[0];
    groups[0]->count += bits_count(rows);
  } else {
    struct row_keys keys;
    memset(keys.bytes, 0, sizeof keys.bytes);
    if (grouping->edges_n > 0) {
      rows &= ~grouping_find_converted_rows(grouping, columns, rows, budget);
      rows = begin_keys_with_buckets(g, &keys, columns, rows, 0, grouping->edges_n, budget);
    }
    const size_t first_plain_field = grouping->edges_n > 0 ? 1 : 0;
    for (size_t i = first_plain_field; i < grouping->fields_n; i++)
      rows = append_to_keys(&keys, &grouping->columns[i], columns, rows);
    find_groups_of_rows(g, &keys, rows, groups, budget);
    FOR_EACH_BIT (i, rows) groups[i]->count++;
  }
  for (size_t i = 0; i < totals_n(grouping); i++) add_total_of_rows(g, i, operands, rows, groups, budget);
  return rows;
}

/* ---- The result ---- */

bool groups_sort(struct groups *g, size_t *budget) {
  end_current_group(g, budget);
  for (; g->ended_n < g->all.n; g->ended_n++) {
    if (*budget == 0) return false;
    struct group *group = g->all.at[g->ended_n];
    budget_spend(budget, VALUE_UNITS);
    /* A subtraction may have emptied it. */
    if (group->count > 0 || g->grouping->fields_n == 0)
      group_order_add(&g->order, group, /* is_owned */ false, budget);
  }
  if (g->wants_all && g->order.n > GROUPS_MAX) {
    bytes_printf(&g->error, "More than %s groups pass having. Add a limit, or narrow having or the filters.",
                 GROUPED(GROUPS_MAX));
    return true;
  }
  return group_order_sort(&g->order, budget);
}
