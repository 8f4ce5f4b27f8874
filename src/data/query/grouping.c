#include "query/grouping.h"

#include "base/utf8.h"

const char *const column_kind_names[COLUMN_KINDS] = {"group", "count", "sum", "min", "max", "avg"};

void grouping_close(struct grouping *g) {
  for (size_t i = 0; i < g->columns_n; i++) bytes_close(&g->columns[i].name);
  json_paths_close(&g->paths);
}

void group_column_label(const struct group_column *column, struct bytes *out) {
  if (column->kind != COLUMN_GROUP) bytes_append_string(out, column_kind_names[column->kind]);
  if (column->kind > COLUMN_COUNT) bytes_append_string(out, ".");
  bytes_append_slice(out, slice_of_bytes(&column->name));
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
  const char *parameter = column_kind_names[kind];
  if (kind == COLUMN_GROUP ? g->fields_n == GROUP_FIELDS_MAX
                           : g->columns_n == g->fields_n + 1 + GROUP_TOTALS_MAX) {
    bytes_printf(message,
                 "The parameter group takes up to %d fields, and sum, min, max and avg take up to %d "
                 "together; give fewer fields.",
                 GROUP_FIELDS_MAX, GROUP_TOTALS_MAX);
    return false;
  }
  uint64_t number;
  if ((kind == COLUMN_MIN || kind == COLUMN_MAX) && slice_to_u64(item, &number)) {
    bytes_printf(
        message,
        "The parameter %s takes the name of a field, as in %s=price. For a range of values, write "
        "price:gte=5&price:lte=9; for a number of documents, write limit=N. If a field is really named "
        "%.*s, put its name in double quotes.",
        parameter, parameter, (int)item.n, item.at);
    return false;
  }
  struct group_column *column = &g->columns[g->columns_n++];
  column->kind = kind;
  if (kind == COLUMN_GROUP) g->fields_n++;
  if ((kind == COLUMN_GROUP && !read_characters(&item, &column->characters, message)) ||
      !query_read_field(&g->paths, parameter, item, &column->field, &column->name, message))
    return false;
  const struct slice name = slice_of_bytes(&column->name);
  bool is_utf8 = true;
  for (size_t at = 0; at < name.n && is_utf8;) at += utf8_take(name.at + at, name.n - at, &is_utf8);
  if (!is_utf8) {
    bytes_printf(message, "The parameter %s has a field name that is not UTF-8.", parameter);
    return false;
  }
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

/* Returns the column that `sort` means by this name, or columns_n. The last wins, so that "count" is the
 * count even beside a field of that name, which is then group.count. */
static size_t find_column(const struct grouping *g, struct slice name) {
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
  const size_t column = find_column(g, item);
  if (column < g->columns_n && g->keys_n < QUERY_KEYS_MAX) {
    g->keys[g->keys_n++] = (struct group_sort_key){column, descends};
    return true;
  }
  bytes_printf(message, "In a request for groups, sort takes up to %d of these names: ", QUERY_KEYS_MAX);
  for (size_t i = 0; i < g->columns_n; i++) {
    group_column_label(&g->columns[i], message);
    bytes_append_string(message, i + 1 < g->columns_n ? ", " : ". ");
  }
  bytes_append_string(message, "For example, sort=-count puts the largest group first.");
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
