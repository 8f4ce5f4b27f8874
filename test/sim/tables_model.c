/* The right result of a read, by a plain look at each row as of the read's revision. It follows the manual,
 * for the values of tables_draw.c, and reads JSON with jansson.
 *
 * It leaves to the twin: filters in the form of a URL, the order by score, and the order of groups. */
#include "tables.h"

#include "base/array.h"
#include "world_model.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <strings.h>

enum { TEXT_BYTES_MAX = 512, ELEMENTS_MAX = 4096, SORT_KEYS_MAX = 4 };

/* ---- Versions ---- */

void table_observe(void *table, const struct model_change *change) {
  struct table *t = table;
  const enum side side = slice_is(change->collection, "twin") ? TWIN : TABLE;
  if (side == TABLE && !slice_is(change->collection, "table")) return;
  const size_t letters = change->id.at[0] == 'r';
  uint64_t row;
  WORLD_CHECK(t->sim->world,
              slice_to_u64((struct slice){change->id.at + letters, change->id.n - letters}, &row));
  struct row_version *version = ARRAY_PUSH(t->rows[row].versions[side]);
  *version = (struct row_version){.revision = change->index};
  bytes_append_slice(&version->text, change->body);
}

void table_free_rows(struct table *t) {
  for (struct table_row *row = t->rows; row < t->rows + t->rows_n; row++) {
    for (enum side side = 0; side < SIDES; side++) {
      for (size_t i = 0; i < row->versions[side].n; i++) {
        bytes_close(&row->versions[side].at[i].text);
        json_decref(row->versions[side].at[i].json);
      }
      ARRAY_CLOSE(row->versions[side]);
    }
  }
  free(t->rows);
}

static struct row_version *version_at(const struct table *t, enum side side, unsigned row,
                                      uint64_t revision) {
  for (size_t n = t->rows[row].versions[side].n; n > 0; n--) {
    struct row_version *version = &t->rows[row].versions[side].at[n - 1];
    if (version->revision <= revision) return version->text.n > 0 ? version : NULL;
  }
  return NULL;
}

struct slice table_text_at(const struct table *t, enum side side, unsigned row, uint64_t revision) {
  const struct row_version *version = version_at(t, side, row, revision);
  return version != NULL ? slice_of_bytes(&version->text) : (struct slice){0};
}

bool table_row_differs(const struct table *t, unsigned row, uint64_t revision) {
  return !slice_equal(table_text_at(t, TABLE, row, revision), table_text_at(t, TWIN, row, revision));
}

json_t *table_parse(struct slice text) {
  return json_loadb(text.at, text.n, JSON_DECODE_INT_AS_REAL, NULL);
}

/* ---- Values ---- */

static bool is(const char *a, const char *b) {
  return a != NULL && a[0] == b[0] && strcmp(a, b) == 0;
}

static const char *text_in(json_t *object, const char *field) {
  return json_string_value(json_object_get(object, field));
}

struct values {
  size_t n;
  json_t *at[ELEMENTS_MAX];
};

enum path_rule { NO_WILDCARDS, WILDCARDS, ELEMENTS /* an array at the end stands for its elements too */ };

/* Adds the values at a path, which ends at a comma or a colon. */
static void find(json_t *value, const char *path, enum path_rule rule, struct values *found) {
  size_t n = 0;
  if (value == NULL) return;
  while (path[n] != '\0' && path[n] != '.' && path[n] != ',' && path[n] != ':') n++;
  const char *rest = path + n + (path[n] == '.');
  if (json_is_array(value) && (n == 0 ? rule == ELEMENTS : *path == '*' && rule != NO_WILDCARDS)) {
    for (size_t i = 0; i < json_array_size(value); i++)
      find(json_array_get(value, i), rest, n == 0 ? WILDCARDS : rule, found);
  } else if (n == 0) {
    found->at[found->n++] = value;
  } else {
    char name[16] = "";
    memcpy(name, path, n);
    find(*path == '0' ? json_array_get(value, 0) : json_object_get(value, name), rest, rule, found);
  }
}

static size_t find_all(json_t *value, const char *path, enum path_rule rule, struct values *found) {
  found->n = 0;
  find(value, path, rule, found);
  return found->n;
}

/* The only letter beyond ASCII is é. */
static const char *fold(const char *text, char folded[TEXT_BYTES_MAX]) {
  char *to = folded;
  for (; *text != '\0'; text++)
    if (*text != "é"[0]) *to++ = *text == "é"[1] ? 'e' : (char)tolower(*text);
  *to = '\0';
  return folded;
}

static int rank_of_type(json_t *value) {
  static const int ranks[] = {[JSON_NULL] = 0,   [JSON_FALSE] = 1, [JSON_TRUE] = 2,  [JSON_REAL] = 3,
                              [JSON_STRING] = 4, [JSON_ARRAY] = 5, [JSON_OBJECT] = 5};
  return ranks[json_typeof(value)];
}

static int compare(json_t *a, json_t *b, bool is_caseless) {
  char x[TEXT_BYTES_MAX], y[TEXT_BYTES_MAX];
  if (rank_of_type(a) != rank_of_type(b)) return rank_of_type(a) - rank_of_type(b);
  if (!json_is_string(a))
    return (json_real_value(a) > json_real_value(b)) - (json_real_value(a) < json_real_value(b));
  if (is_caseless) return strcmp(fold(json_string_value(a), x), fold(json_string_value(b), y));
  return strcmp(json_string_value(a), json_string_value(b));
}

/* ---- Filters ---- */

static bool matches(json_t *filter, json_t *document);

static bool passes(json_t *value, const char *test, json_t *operand) {
  if (is(test, "eq")) return json_equal(value, operand);
  if (test[0] == 'l' || test[0] == 'g') {
    const int order = compare(value, operand, false);
    return json_typeof(value) == json_typeof(operand) &&
           (order == 0 ? test[2] == 'e' : (order < 0) == (test[0] == 'l'));
  }
  if (is(test, "exists")) return true;
  if (is(test, "isNull")) return !json_is_null(value); /* the caller negates it */
  if (json_is_array(operand)) {
    const char *single = is(test, "in") ? "eq" : is(test, "inCaseless") ? "eqCaseless" : "contains";
    for (size_t i = 0; i < json_array_size(operand); i++)
      if (passes(value, single, json_array_get(operand, i))) return true;
    return false;
  }
  for (size_t i = 0; i < json_array_size(value); i++) {
    json_t *element = json_array_get(value, i);
    if (is(test, "any") ? matches(operand, element) : is(test, "contains") && json_equal(element, operand))
      return true;
  }
  const char *text = json_string_value(value), *part = json_string_value(operand);
  char x[TEXT_BYTES_MAX], y[TEXT_BYTES_MAX];
  if (text == NULL || part == NULL) return false;
  if (is(test, "contains")) return strstr(fold(text, x), fold(part, y)) != NULL;
  if (is(test, "prefix")) return strncmp(text, part, strlen(part)) == 0;
  if (is(test, "startsWith")) return strncasecmp(text, part, strlen(part)) == 0;
  if (is(test, "endsWith") && strlen(text) > strlen(part)) text += strlen(text) - strlen(part);
  return strcasecmp(text, part) == 0;
}

/* A negative test holds if no value passes its opposite. */
static bool holds(const struct values *values, const char *test, json_t *operand) {
  const bool is_negative = test[0] == 'n' || is(test, json_is_true(operand) ? "isNull" : "exists");
  if (test[0] == 'n') test = is(test, "ne") ? "eq" : is(test, "notIn") ? "in" : "contains";
  for (size_t i = 0; i < values->n; i++)
    if (passes(values->at[i], test, operand)) return !is_negative;
  return is_negative;
}

/* Each filter has one field. */
static bool matches(json_t *filter, json_t *document) {
  const char *name = json_object_iter_key(json_object_iter(filter)), *test;
  json_t *content = json_object_iter_value(json_object_iter(filter)), *operand;
  if (is(name, "$not")) return !matches(content, document);
  if (name[0] == '$') {
    const bool is_choice = is(name, "$or");
    for (size_t i = 0; i < json_array_size(content); i++)
      if (matches(json_array_get(content, i), document) == is_choice) return is_choice;
    return !is_choice;
  }
  struct values values;
  find_all(document, name, WILDCARDS, &values);
  json_object_foreach(content, test, operand) {
    if (!holds(&values, test, operand)) return false;
  }
  return true;
}

/* `mode` is the parameter `words`, or NULL for `q`. The words occur only in the field "text". */
static bool has_words(const char *text, const char *words, const char *mode) {
  const bool is_phrase = *words == '"';
  for (words += is_phrase; *words != '\0';) {
    const size_t n = strcspn(words, is_phrase ? "\"" : " ");
    const bool is_prefix = is(mode, "typing") && words[n] == '\0';
    bool has = false;
    for (const char *at = text; !has && (at = memmem(at, strlen(at), words, n)) != NULL; at++)
      has = mode == NULL || ((at == text || at[-1] == ' ') && (is_prefix || !isalnum(at[n])));
    if (has == is(mode, "any")) return has;
    words += n + (words[n] != '\0');
  }
  return !is(mode, "any");
}

/* ---- Pages ---- */

struct match {
  json_t *row, *keys[SORT_KEYS_MAX];
};

struct order {
  const char *paths[SORT_KEYS_MAX];
  size_t n;
  bool is_caseless, puts_nulls_last;
};

static const char *next_path(const char *paths) {
  const char *comma = strchr(paths, ',');
  return comma != NULL ? comma + 1 : NULL;
}

static void find_keys(struct match *match, const struct order *order) {
  struct values values;
  for (size_t i = 0; i < order->n; i++) {
    const char *path = order->paths[i] + (order->paths[i][0] == '-');
    match->keys[i] = find_all(match->row, path, NO_WILDCARDS, &values) > 0 ? values.at[0] : NULL;
    if (order->puts_nulls_last && json_is_null(match->keys[i])) match->keys[i] = NULL;
  }
}

static struct slice id_of(json_t *row, char digits[U64_DIGITS_MAX]) {
  json_t *id = json_object_iter_value(json_object_iter(row));
  return json_is_string(id) ? slice_of(json_string_value(id))
                            : slice_of_u64((uint64_t)json_real_value(id), digits);
}

static int compare_matches(const void *one, const void *other, void *context) {
  const struct match *a = one, *b = other;
  const struct order *order = context;
  char x[U64_DIGITS_MAX], y[U64_DIGITS_MAX];
  for (size_t i = 0; i < order->n; i++) {
    if (a->keys[i] == b->keys[i]) continue;
    if (a->keys[i] == NULL || b->keys[i] == NULL) return a->keys[i] == NULL ? 1 : -1;
    const int result = compare(a->keys[i], b->keys[i], order->is_caseless);
    if (result != 0) return order->paths[i][0] == '-' ? -result : result;
  }
  return slice_compare(id_of(a->row, x), id_of(b->row, y));
}

static bool is_version_of(json_t *document, json_t *row) {
  return json_equal(json_object_get(document, "id"), json_object_get(row, "id")) &&
         json_equal(json_object_get(document, "w"), json_object_get(row, "w"));
}

static size_t number_in(json_t *object, const char *field) {
  return (size_t)json_number_value(json_object_get(object, field));
}

static const char *check_page(struct match *all, size_t n, json_t *read, json_t *result, json_t **last) {
  json_t *documents = json_object_get(result, "documents");
  struct order order = {.is_caseless = text_in(read, "collation") != NULL,
                        .puts_nulls_last = text_in(read, "nulls") != NULL};
  for (const char *path = text_in(read, "sort"); path != NULL; path = next_path(path))
    order.paths[order.n++] = path;
  const bool is_ranked = order.n == 0 && text_in(read, "match") != NULL;
  if (json_is_number(json_object_get(result, "count")) && number_in(result, "count") != n)
    return "the count is wrong";

  for (size_t i = 0; i < n; i++) find_keys(&all[i], &order);
  qsort_r(all, n, sizeof *all, compare_matches, &order);
  struct match previous = {.row = *last};
  find_keys(&previous, &order);
  size_t first = smaller_of(n, number_in(read, "offset"));
  while (*last != NULL && first < n && compare_matches(&all[first], &previous, &order) <= 0) first++;
  const size_t page_n = json_array_size(documents);
  if (!(is_ranked && *last != NULL) && page_n != smaller_of(n - first, number_in(read, "limit")))
    return "the page has the wrong length";
  if (!is_ranked && page_n > 0 && (text_in(result, "next") != NULL) != (first + page_n < n))
    return "the page is wrong about the next one";
  for (size_t i = 0; i < page_n; i++) {
    size_t at = is_ranked ? 0 : first + i;
    while (is_ranked && at < n && !is_version_of(json_array_get(documents, i), all[at].row)) at++;
    if (at == n || !is_version_of(json_array_get(documents, i), all[at].row))
      return "the page has a wrong document";
    *last = all[at].row;
    all[at].row = NULL; /* it may not come twice */
  }
  return NULL;
}

/* ---- Groups ---- */

/* Returns the lower edge of the value's bucket, or NULL. */
static json_t *bucket_of(json_t *value, json_t *edges) {
  for (size_t i = 0; i + 1 < json_array_size(edges); i++)
    if (passes(value, "gte", json_array_get(edges, i)) && passes(value, "lt", json_array_get(edges, i + 1)))
      return json_array_get(edges, i);
  return NULL;
}

/* `cut` is the number of characters that count, or 0 for all. */
static bool is_shown_as(json_t *value, json_t *shown, size_t cut) {
  if (cut == 0 || !json_is_string(value) || !json_is_string(shown)) return compare(value, shown, false) == 0;
  struct slice text = {json_string_value(value), 0};
  for (; cut > 0 && text.at[text.n] != '\0'; cut--) text.n += text.at[text.n] == "é"[0] ? 2 : 1;
  return slice_is(text, json_string_value(shown));
}

static bool is_in_group(json_t *row, const char *path, json_t *edges, json_t *group) {
  if (path == NULL) return true;
  const size_t n = strcspn(path, ",:"), cut = path[n] == ':' ? strtoul(path + n + 1, NULL, 10) : 0;
  char name[16] = "";
  json_t *shown = json_object_get(group, memcpy(name, path, n));
  struct values values;
  bool has_any = false, has_shown = false;
  for (size_t i = find_all(row, path, ELEMENTS, &values); i > 0; i--) {
    json_t *value = edges != NULL ? bucket_of(values.at[i - 1], edges) : values.at[i - 1];
    has_any |= value != NULL;
    has_shown |= value != NULL && shown != NULL && is_shown_as(value, shown, cut);
  }
  return (shown != NULL ? has_shown : !has_any) && is_in_group(row, next_path(path), NULL, group);
}

static size_t count_different_values(const char *path, const struct match *all, size_t n) {
  ARRAY_OF(json_t *) seen = {0};
  struct values values;
  for (size_t i = 0; i < n; i++) {
    for (size_t k = find_all(all[i].row, path, ELEMENTS, &values); k > 0; k--) {
      size_t at = 0;
      while (at < seen.n && compare(seen.at[at], values.at[k - 1], false) != 0) at++;
      if (at == seen.n && !json_is_null(values.at[k - 1])) *ARRAY_PUSH(seen) = values.at[k - 1];
    }
  }
  free(seen.at);
  return seen.n;
}

static bool has_right_total(json_t *group, const char *total, const char *path, const struct match *all,
                            size_t n) {
  json_t *shown = json_object_get(json_object_get(group, total), path), *extreme = NULL;
  if (is(total, "count_distinct"))
    return json_is_number(shown) && (size_t)json_number_value(shown) == count_different_values(path, all, n);
  double sum = 0, numbers = 0;
  struct values values;
  for (size_t i = 0; i < n; i++) {
    for (size_t k = find_all(all[i].row, path, ELEMENTS, &values); k > 0; k--) {
      json_t *value = values.at[k - 1];
      if (!json_is_real(value) && !json_is_string(value)) continue;
      sum += json_real_value(value);
      numbers += json_is_real(value);
      if (extreme == NULL || (compare(value, extreme, false) < 0) == is(total, "min")) extreme = value;
    }
  }
  if (total[0] == 'm') return json_equal(shown, extreme != NULL ? extreme : json_null());
  if (is(total, "avg") && numbers == 0) return json_is_null(shown);
  return json_is_real(shown) && fabs(json_real_value(shown) - sum / (is(total, "avg") ? numbers : 1)) < 1e-5;
}

/* `path` may be NULL. */
static bool has_unfit_value(const struct match *all, size_t n, const char *path) {
  struct values values;
  for (size_t i = 0; path != NULL && i < n; i++)
    for (size_t k = find_all(all[i].row, path, ELEMENTS, &values); k > 0; k--)
      if (!json_is_real(values.at[k - 1]) && !json_is_null(values.at[k - 1])) return true;
  return false;
}

/* Checks up to four groups, spread over the page. */
static const char *check_groups(struct match *all, size_t n, json_t *read, json_t *groups) {
  static const char *const totals[] = {"sum", "avg", "min", "max", "count_distinct"};
  const char *paths = text_in(read, "group");
  json_t *edges = json_object_get(read, "buckets");
  if (has_unfit_value(all, n, text_in(read, "sum")) || has_unfit_value(all, n, text_in(read, "avg")))
    return "a total has passed over a value that is no number";
  for (size_t g = 0; g < json_array_size(groups); g += 1 + json_array_size(groups) / 4) {
    json_t *group = json_array_get(groups, g), *shown = json_object_get(group, "group");
    size_t members_n = 0;
    for (size_t i = 0; i < n; i++) {
      const struct match match = all[i];
      if (!is_in_group(match.row, paths, edges, shown)) continue;
      all[i] = all[members_n];
      all[members_n++] = match;
    }
    if (number_in(group, "count") != members_n) return "a group has the wrong count";
    for (size_t i = 0; i < sizeof totals / sizeof *totals; i++) {
      const char *path = text_in(read, totals[i]);
      if (path != NULL && !has_right_total(group, totals[i], path, all, members_n))
        return "a group has a wrong total";
    }
  }
  return NULL;
}

const char *table_check(struct table *t, uint64_t revision, json_t *read, json_t *result, json_t **last) {
  if (json_object_get(read, "where") != NULL) return NULL;
  const char *mode = text_in(read, "words"), *words = text_in(read, mode != NULL ? "match" : "q");
  json_t *filter = json_object_get(read, "filter");
  struct match *all = memory_alloc(t->rows_n * sizeof *all);
  size_t n = 0;
  for (unsigned row = 0; row < t->rows_n; row++) {
    struct row_version *version = version_at(t, TABLE, row, revision);
    if (version == NULL) continue;
    if (version->json == NULL) version->json = table_parse(slice_of_bytes(&version->text));
    if (matches(filter, version->json) &&
        (words == NULL || has_words(text_in(version->json, "text"), words, mode)))
      all[n++] = (struct match){.row = version->json};
  }
  const char *wrong = text_in(read, "fields") != NULL
                          ? check_page(all, n, read, result, last)
                          : check_groups(all, n, read, json_object_get(result, "documents"));
  free(all);
  t->sim->counts[COUNT_MODEL_READS]++;
  return wrong;
}
