#include "query/grouping.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/utf8.h"
#include "filter/instants.h"

const struct column_type column_types[COLUMN_KINDS] = {
    [COLUMN_GROUP] = {.name = "group"},
    [COLUMN_COUNT] = {.name = "count"},
    [COLUMN_SUM] = {"sum", KEEPS_SUM, decimal_write_sum, .numbers_min = 0},
    [COLUMN_MIN] = {"min", KEEPS_EXTREME, .descends = false},
    [COLUMN_MAX] = {"max", KEEPS_EXTREME, .descends = true},
    [COLUMN_AVG] = {"avg", KEEPS_SUM, decimal_write_average, .numbers_min = 1},
    [COLUMN_COUNT_DISTINCT] = {"count_distinct", .accumulator = KEEPS_VALUES},
};

void grouping_close(struct grouping *g) {
  for (size_t i = 0; i < g->columns_n; i++) {
    bytes_close(&g->columns[i].name);
    bytes_close(&g->columns[i].json_name);
  }
  if (g->having != NULL) query_close(g->having);
  free(g->having);
  json_paths_close(&g->paths);
  bytes_close(&g->edges_text);
  free(g->edges);
}

size_t grouping_memory_bytes(const struct grouping *g) {
  const size_t having_bytes = g->having != NULL ? sizeof *g->having + g->having->filter_bytes : 0;
  return sizeof *g + having_bytes + g->edges_text.capacity + g->edges_n * sizeof *g->edges;
}

bool grouping_has_column(const struct grouping *g, enum column_kind kind) {
  for (size_t i = 0; i < g->columns_n; i++)
    if (g->columns[i].kind == kind) return true;
  return false;
}

const struct json_path *grouping_plain_field(const struct grouping *g, size_t column) {
  const struct query_field *field = &g->columns[column].field;
  return field->rest.n == 0 ? &g->paths.paths[field->path] : NULL;
}

bool grouping_has_indexable_totals(const struct grouping *g, const struct json_path **extreme) {
  *extreme = NULL;
  for (size_t i = g->fields_n + 1; i < g->columns_n; i++) {
    const struct json_path *field = grouping_plain_field(g, i);
    if (field == NULL || !group_column_is_extreme(&g->columns[i])) return false;
    if (*extreme != NULL && !json_path_equal(*extreme, field)) return false;
    *extreme = field;
  }
  for (size_t i = 0; i < g->fields_n && *extreme != NULL; i++)
    if (g->columns[i].characters > 0 || g->edges_n > 0) return false;
  return true;
}

void group_column_label(const struct group_column *column, struct bytes *out) {
  if (column->kind != COLUMN_GROUP) bytes_append_string(out, column_types[column->kind].name);
  if (column->kind > COLUMN_COUNT) bytes_append_string(out, ".");
  bytes_append_slice(out, slice_of_bytes(&column->name));
}

void grouping_append_labels(const struct grouping *g, struct bytes *out) {
  for (size_t i = 0; i < g->columns_n; i++) {
    group_column_label(&g->columns[i], out);
    bytes_append_string(out, i + 1 < g->columns_n ? ", " : ".");
  }
}

/* Takes :N off the end of an item of ?group=. */
static bool read_characters(struct slice *item, size_t *characters, struct bytes *message) {
  const char *colon = item->n > 0 ? memrchr(item->at, ':', item->n) : NULL, *end = item->at + item->n;
  uint64_t n;
  if (colon == NULL || end[-1] == '"') return true;
  if (!slice_to_u64((struct slice){colon + 1, (size_t)(end - colon - 1)}, &n) || n < 1 ||
      n > GROUP_CHARACTERS_MAX) {
    bytes_printf(message,
                 "In group=%.*s, the colon must be followed by a number of characters from 1 to %d. For "
                 "example, created:7 is the month of an ISO 8601 date, and created:10 is its day. If the "
                 "field's name contains a colon, put it in quotes.",
                 (int)item->n, item->at, GROUP_CHARACTERS_MAX);
    return false;
  }
  *characters = (size_t)n;
  item->n = (size_t)(colon - item->at);
  return true;
}

/* Each field of a document is read by itself, so two fields of one array's elements would not be paired. */
static bool share_elements(const struct grouping *g, const struct group_column *a,
                           const struct group_column *b) {
  return a->field.rest.n > 0 && b->field.rest.n > 0 &&
         json_path_equal(&g->paths.paths[a->field.path], &g->paths.paths[b->field.path]);
}

static bool add_column(struct grouping *g, enum column_kind kind, struct slice item, struct bytes *message) {
  const char *parameter = column_types[kind].name;
  /* The columns are the fields, then the count, then the totals. */
  const bool is_full = kind == COLUMN_GROUP ? g->fields_n == GROUP_FIELDS_MAX
                                            : g->columns_n == g->fields_n + 1 + GROUP_TOTALS_MAX;
  if (is_full) {
    bytes_printf(
        message,
        "The parameter group takes up to %d fields, and sum, min, max, avg and count_distinct take up to %d "
        "together; give fewer fields.",
        GROUP_FIELDS_MAX, GROUP_TOTALS_MAX);
    return false;
  }
  uint64_t number;
  if (column_types[kind].accumulator == KEEPS_EXTREME && slice_to_u64(item, &number)) {
    bytes_printf(
        message,
        "The parameter %s takes the name of a field, as in %s=price. For a range of values, write "
        "price:gte=5&price:lte=9; for a number of documents, write limit=N. If a field is really named "
        "%.*s, put its name in double quotes.",
        parameter, parameter, (int)item.n, item.at);
    return false;
  }
  /* As a field's name, created:10 would give the count 0 in silence. */
  if (kind == COLUMN_COUNT_DISTINCT && item.n > 0 && item.at[item.n - 1] != '"' &&
      memchr(item.at, ':', item.n) != NULL) {
    bytes_printf(
        message,
        "The parameter count_distinct takes whole values. To count their beginnings, ask for "
        "group=%.*s, and take the number of groups. If the field's name contains a colon, put it in quotes.",
        (int)item.n, item.at);
    return false;
  }
  struct group_column *column = &g->columns[g->columns_n++];
  column->kind = kind;
  if (kind == COLUMN_GROUP) {
    g->fields_n++;
    if (!read_characters(&item, &column->characters, message)) return false;
  }
  if (!query_read_field(&g->paths, parameter, item, &column->field, &column->name, message)) return false;
  const struct slice name = slice_of_bytes(&column->name);
  if (!utf8_is_valid(name.at, name.n)) {
    bytes_printf(message, "The parameter %s has a field name that is not UTF-8.", parameter);
    return false;
  }
  const struct json_path *field = grouping_plain_field(g, g->columns_n - 1);
  column->is_id = field != NULL && field->n == 1 && slice_is(field->steps[0].name, "id");
  name_quote(name, &column->json_name);
  bytes_append_string(&column->json_name, ":");
  for (const struct group_column *earlier = g->columns; earlier < column; earlier++) {
    if (earlier->kind == kind && slice_equal(slice_of_bytes(&earlier->name), name)) {
      bytes_printf(message, "The parameter %s names %.*s twice; give it once.", parameter, (int)name.n,
                   name.at);
      return false;
    }
    if (earlier->kind == COLUMN_GROUP && share_elements(g, earlier, column)) {
      bytes_printf(message,
                   "group=%.*s cannot be combined with %s=%.*s: a group holds whole documents, so the fields "
                   "of one array element do not stay together. Store the elements as documents of their own.",
                   (int)earlier->name.n, earlier->name.data, parameter, (int)name.n, name.at);
      return false;
    }
  }
  return true;
}

/* The last column wins, so that "count" is the count even beside a field of that name, which is then
 * group.count. */
size_t grouping_find_column(const struct grouping *g, struct slice name) {
  size_t found = g->columns_n;
  struct bytes label = {0};
  for (size_t i = 0; i < g->columns_n; i++) {
    label.n = 0;
    if (g->columns[i].kind == COLUMN_GROUP && name.n > g->columns[i].name.n)
      bytes_append_string(&label, "group.");
    group_column_label(&g->columns[i], &label);
    if (slice_equal(slice_of_bytes(&label), name)) found = i;
  }
  bytes_close(&label);
  return found;
}

/* Takes the first item off `sort`. The minus is taken first, because a name in quotes may follow it. */
static bool add_sort_key(struct grouping *g, struct slice *sort, struct bytes *message) {
  const bool descends = sort->n > 0 && sort->at[0] == '-';
  struct slice item = {0};
  if (descends) *sort = (struct slice){sort->at + 1, sort->n - 1};
  query_next_item(sort, &item);
  if (item.n > 1 && item.at[0] == '"' && item.at[item.n - 1] == '"')
    item = (struct slice){item.at + 1, item.n - 2};
  const size_t column = grouping_find_column(g, item);
  if (column < g->columns_n && g->keys_n < QUERY_KEYS_MAX) {
    g->keys[g->keys_n++] = (struct group_sort_key){column, descends};
    return true;
  }
  bytes_printf(message, "In a request for groups, sort takes up to %d of these names: ", QUERY_KEYS_MAX);
  grouping_append_labels(g, message);
  bytes_append_string(message, " For example, sort=-count puts the largest group first.");
  return false;
}

bool grouping_read(struct grouping *g, const struct slice lists[COLUMN_KINDS], struct slice sort,
                   struct bytes *message) {
  struct slice item;
  for (enum column_kind kind = COLUMN_GROUP; kind < COLUMN_KINDS; kind++) {
    if (kind == COLUMN_COUNT) {
      g->columns[g->columns_n++].kind = kind;
      continue;
    }
    for (struct slice list = lists[kind]; query_next_item(&list, &item);)
      if (!add_column(g, kind, item, message)) return false;
  }
  while (sort.at != NULL)
    if (!add_sort_key(g, &sort, message)) return false;
  return true;
}

/* ---- Buckets ---- */

/* Appends a list as a JSON array. An item that is no JSON, such as 2026-01, is a string. */
static void append_list_as_array(struct slice list, const uint8_t seed[JSON_SEED_BYTES], struct bytes *out) {
  struct json_error error;
  struct slice item;
  bytes_append_string(out, "[");
  for (size_t n = 0; n <= BUCKET_EDGES_MAX && query_next_item(&list, &item); n++) {
    item = json_trim(item);
    if (n > 0) bytes_append_string(out, ",");
    if (item.n == 0 || item.at[0] == '"' || json_check(item, seed, &error))
      bytes_append_slice(out, item);
    else
      name_quote(item, out);
  }
  bytes_append_string(out, "]");
}

/* Sets the key at which the edge divides values. If its bucket also has a plain date, returns that date's
 * key, which points into *key. Otherwise it returns an empty slice. */
static struct slice read_edge(const struct grouping *g, size_t i, struct value_key *key) {
  enum { DATE_KEY_BYTES = 1 + ISO_DAY_BYTES, MARK_BYTES = sizeof BUCKET_DAY_MARK - 1 };
  value_key_of(key, g->edges[i]);
  if (key->bytes[0] == KEY_STRING && key->n > DATE_KEY_BYTES + MARK_BYTES &&
      key->bytes[DATE_KEY_BYTES] == 'T' &&
      memcmp(key->bytes + key->n - MARK_BYTES, BUCKET_DAY_MARK, MARK_BYTES) == 0) {
    key->n -= MARK_BYTES;
    return (struct slice){(const char *)key->bytes, DATE_KEY_BYTES};
  }

  /* Without its zone and the last zeros of its fraction, a time sorts before all its spellings in UTC. */
  if (value_key_convert_to_utc(key, FORMS_ZONED)) {
    key->n--;
    while (key->bytes[key->n - 1] == '0') key->n--;
    if (key->bytes[key->n - 1] == '.') key->n--;
  }
  return (struct slice){0};
}

/* Returns what is wrong with an edge, as the rest of a sentence, or NULL. */
static const char *check_edge(const struct grouping *g, size_t i) {
  const struct slice edge = g->edges[i];
  const enum json_type type = json_type(edge);
  struct value_key key, before;
  if (type != JSON_NUMBER && type != JSON_STRING) return "is neither a number nor a string";
  if (type != json_type(g->edges[0]))
    return "has another type than the first. Give only numbers, or only strings; \"2026\" in quotes is a "
           "string";
  read_edge(g, i, &key);
  if (!value_key_is_exact(value_key_slice(&key))) return "has a huge exponent. Give a smaller one";
  if (i == 0) return NULL;
  read_edge(g, i - 1, &before);
  if (slice_compare(value_key_slice(&before), value_key_slice(&key)) >= 0)
    return "is not greater than the one before it. Give the edges in ascending order, each once";
  return NULL;
}

/* Returns the forms of the times that a valid edge cannot divide by their bytes. */
static uint32_t forms_converted_for_edge(const struct grouping *g, size_t i) {
  struct value_key key;
  read_edge(g, i, &key);
  if (key.bytes[0] != KEY_STRING) return 0;
  /* A time with fewer digits than the edge has its Z where that has a digit, and so would sort after it. */
  const size_t digits_n =
      iso_time_read((struct slice){(const char *)key.bytes + 1, key.n - 1U}, false).fraction.n;
  return (uint32_t)(bit_at(FORM_ZONED) | bits_below(smaller_of(digits_n, FORM_DIGITS_MAX)) << FORM_Z);
}

static bool reject_size_of_edges(struct bytes *message) {
  bytes_printf(
      message,
      "The parameter buckets takes 2 to %s edges, as in buckets=0,10,100. They can have %d bytes each, and "
      "%d KiB together.",
      GROUPED(BUCKET_EDGES_MAX), BUCKET_EDGE_BYTES_MAX, BUCKETS_BYTES_MAX / 1024);
  return false;
}

bool grouping_read_edges(struct grouping *g, struct slice list, const uint8_t seed[JSON_SEED_BYTES],
                         struct bytes *message) {
  struct json_error error;
  struct slice edge;
  if (g->fields_n == 0 || g->columns[0].characters > 0) {
    bytes_append_string(message,
                        "The parameter buckets divides the first field of group, as in "
                        "group=price&buckets=0,10,100. Name that field, without a number of characters.");
    return false;
  }
  if (list.n == 0 || list.n > BUCKETS_BYTES_MAX) return reject_size_of_edges(message);
  if (list.at[0] == '[')
    bytes_append_slice(&g->edges_text, list);
  else
    append_list_as_array(list, seed, &g->edges_text);
  const struct slice array = json_trim(slice_of_bytes(&g->edges_text));
  if (!json_check(array, seed, &error)) {
    bytes_append_string(message, "The parameter buckets must be a list such as 0,10,100 or 2026-01,2026-02, "
                                 "without empty items, or a JSON array.");
    return false;
  }
  /* The first pass checks the sizes before the edges are allocated. The second checks their values. */
  size_t n = 0;
  for (struct json_cursor all = json_open(array); json_next_element(&all, &edge); n++)
    if (n == BUCKET_EDGES_MAX || edge.n > BUCKET_EDGE_BYTES_MAX) return reject_size_of_edges(message);
  if (n < 2) return reject_size_of_edges(message);
  g->edges = memory_alloc(n * sizeof *g->edges);
  for (struct json_cursor all = json_open(array); json_next_element(&all, &edge); g->edges_n++) {
    g->edges[g->edges_n] = edge;
    const char *fault = check_edge(g, g->edges_n);
    if (fault != NULL) {
      bytes_printf(message, "In the parameter buckets, the edge %.*s %s.", (int)edge.n, edge.at, fault);
      return false;
    }
    g->converted_forms |= forms_converted_for_edge(g, g->edges_n);
  }
  return true;
}

static size_t count_edges_as_text(const struct grouping *g, struct slice key, size_t *budget) {
  enum { COMPARISON_UNITS = 16 };
  struct value_key edge;
  size_t low = 0, high = g->edges_n;
  while (low < high) {
    const size_t middle = (low + high) / 2;
    read_edge(g, middle, &edge);
    if (slice_compare(value_key_slice(&edge), key) <= 0)
      low = middle + 1;
    else
      high = middle;
    budget_spend(budget, COMPARISON_UNITS + g->edges[middle].n / 4);
  }
  return low;
}

size_t grouping_count_edges(const struct grouping *g, struct slice value, size_t *budget) {
  struct value_key key, edge;
  value_key_of(&key, value); /* a value may be long, so it is read only once */
  value_key_convert_to_utc(&key, g->converted_forms);
  const size_t n = count_edges_as_text(g, value_key_slice(&key), budget);
  return n + (n < g->edges_n && slice_equal(read_edge(g, n, &edge), value_key_slice(&key)));
}

uint64_t grouping_find_converted_rows(const struct grouping *g, struct json_columns columns, uint64_t rows,
                                      size_t *budget) {
  enum { TIME_UNITS = 8 };
  const struct json_column *column = columns.by_path[g->columns[0].field.path];
  rows &= g->converted_forms != 0 ? column->rows[ROWS_TEXTS] : 0;
  if ((g->converted_forms & FORMS_UTC) == 0) rows &= ~column->rows[ROWS_UTC];
  budget_spend(budget, TIME_UNITS * bits_count(rows));
  FOR_EACH_BIT (i, rows) {
    const struct slice string = column_value(column, columns.bases, i);
    if ((forms_of_text((struct slice){string.at + 1, string.n - 2}) & g->converted_forms) == 0)
      rows &= ~bit_at(i);
  }
  return rows;
}

struct compared_rows grouping_compare_with_edge(const struct grouping *g, size_t edge,
                                                const struct json_column *column, const void *bases,
                                                uint64_t rows) {
  struct value_key key;
  if (json_type(g->edges[edge]) == JSON_NUMBER)
    return column_compare_numbers(column, bases, rows, g->edges[edge]);
  const struct slice date = read_edge(g, edge, &key), text = {(const char *)key.bytes + 1, key.n - 1U};
  if (date.n > 0)
    rows &=
        ~column_compare_texts(column, bases, rows, (struct slice){date.at + 1, date.n - 1}, SIZE_MAX).equal;
  return column_compare_texts(column, bases, rows, text, SIZE_MAX);
}

bool grouping_find_end_of_bucket(const struct grouping *g, struct slice key, struct value_key *end,
                                 size_t *budget) {
  const size_t next = count_edges_as_text(g, key, budget);
  value_key_first(end, KEY_CONTAINER);
  const struct slice date = next < g->edges_n ? read_edge(g, next, end) : (struct slice){0};
  if (date.n > 0 && slice_compare(key, date) < 0) end->n = (uint8_t)date.n;
  return !slice_equal(key, date);
}
