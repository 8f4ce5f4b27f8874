/* Draws a table, its rows and its reads. Most reads suit an index, and most filters name values that rows
 * have.
 *
 * No expression here rolls the dice twice, since compilers evaluate arguments in different orders. */
#include "tables.h"

#include <inttypes.h>

/* The columns before TAGS are fields with one value. */
enum column { STATE, SIZE, PRICE, NAME, DAY, NOTE, CITY, TAGS, SKU, QUANTITY, CODE, ID };
static const char *const paths[COLUMNS] = {"state",     "size", "price",       "name",      "day",  "note",
                                           "home.city", "tags", "lines.*.sku", "lines.*.n", "code", "id"};

static unsigned below(struct table *t, unsigned limit) {
  return (unsigned)sim_dice(t->sim, limit);
}

/* Small numbers are the more likely. */
static unsigned skewed_below(struct table *t, unsigned limit) {
  return below(t, 1 + below(t, limit));
}

static bool is_numeric(enum column column) {
  return column == SIZE || column == PRICE || column == QUANTITY;
}

/* Appends a comma, unless the object, array or string has just begun. */
static void separate(struct bytes *out) {
  const struct slice end = {(const char *)out->data + out->n - 2, 2};
  if (end.at[1] != '{' && end.at[1] != '[' && !slice_is(end, ":\"")) bytes_append_string(out, ",");
}

/* ---- The table ---- */

static void draw_columns(struct table *t, struct table_index *index, unsigned n) {
  *index = (struct table_index){.is_caseless = happens(t->sim, 25)};
  for (unsigned taken = 0; index->n < n;) {
    const unsigned column = below(t, happens(t->sim, 50) ? DAY : COLUMNS);
    if ((taken >> column & 1) == 0) index->columns[index->n++] = column;
    taken |= 1u << column;
  }
}

void table_draw(struct table *t, struct sim *s) {
  static const unsigned values[] = {2, 5, 20, 20, 100, 5000}, messy[] = {0, 0, 0, 2, 10, 50};
  *t = (struct table){.sim = s, .is_heavy = s->plan.workload == WORKLOAD_MEMORY, .tags_max = 4};
  t->rows_n = t->is_heavy ? 100 + below(t, 200) : 100 + skewed_below(t, s->plan.draws_constants ? 600 : 1500);
  t->rows = memory_zalloc(t->rows_n * sizeof *t->rows);
  t->numeric_ids_of_2 = skewed_below(t, 3);
  for (enum column c = 0; c <= ID; c++) {
    t->columns[c].values = c >= CODE ? t->rows_n : values[below(t, c <= SIZE ? 4 : 6)];
    t->columns[c].messy_percent = messy[below(t, 6)];
    t->columns[c].ascends = happens(s, 25);
  }
  for (size_t i = 0; i < TABLE_INDEXES; i++) draw_columns(t, &t->indexes[i], 1 + skewed_below(t, 4));
  if (!t->is_heavy) return;
  /* Each tag has an entry that repeats the row's long values. So small rows make large indexes. */
  t->tags_max = t->rows_n > 170 ? 32 : 48;
  t->unique_values_max = happens(s, 50) ? 128 : 0;
  t->columns[TAGS].values = 5000;
  t->indexes[0] = (struct table_index){{TAGS, NOTE, CITY, NAME}, 4, false};
  t->indexes[1] = (struct table_index){{TAGS, CITY, NAME, NOTE}, 4, false};
  t->indexes[2] = (struct table_index){{TAGS, NAME, NOTE, CITY}, 4, false};
}

static bool has_numeric_id(const struct table *t, unsigned row) {
  return row % 2 < t->numeric_ids_of_2;
}

void table_write_id(const struct table *t, unsigned row, struct bytes *out) {
  bytes_printf(out, has_numeric_id(t, row) ? "%u" : "r%04u", row);
}

void table_write_index(const struct table_index *index, struct bytes *out) {
  for (size_t i = 0; i < index->n; i++) bytes_printf(out, "%s%s", i > 0 ? "," : "", paths[index->columns[i]]);
}

/* ---- Values ---- */

static void draw_words(struct table *t, unsigned n, struct bytes *out) {
  static const char *const words[] = {"boat", "oar",  "sail",   "river", "rope",   "row",
                                      "reed", "hide", "willow", "tar",   "salmon", "sailor"};
  for (unsigned i = 0; i < n; i++) {
    bytes_printf(out, "%s%s", i > 0 ? " " : "", words[skewed_below(t, sizeof words / sizeof *words)]);
    if (happens(t->sim, 10)) bytes_append_u64(out, below(t, 20));
  }
}

/* Appends the column's k-th value, in one of its spellings. */
static void write_value(struct table *t, enum column column, unsigned k, struct bytes *out) {
  static const char *const names[] = {"ada", "Ada", "ADAM", "b\\u006fb", "bob", "René", "rene"};
  if (column == SIZE || column == QUANTITY)
    bytes_printf(out, "%u%s", k, happens(t->sim, 90) ? "" : ONE_OF(t->sim, ".0", "e0", ".00"));
  else if (column == PRICE)
    bytes_printf(out, "%d.%02u", (int)k / 4 - 3, k % 4 * 25);
  else if (t->is_heavy && (column == NOTE || column == NAME || column == CITY))
    bytes_printf(out, "\"n%-120u\"", k);
  else if (column == NOTE)
    bytes_printf(out, "\"n%0*u\"", k % 3 > 0 ? 3 : 122 + (int)k % 8, k); /* keys hold 126 */
  else if (column == NAME)
    bytes_printf(out, "\"%s %u\"", names[k % 7], k / 7);
  else if (column == DAY)
    bytes_printf(out, "\"2026-%02u-%02uT%02u\"", 1 + k / 448, 1 + k / 16 % 28, k % 16);
  else if (column == ID)
    bytes_printf(out, has_numeric_id(t, k) ? "%u" : "\"r%04u\"", k);
  else
    bytes_printf(out,
                 column == TAGS && k % 5 == 4 ? "%u"
                 : column == CODE             ? "\"C%04uberth\""
                                              : "\"val%u\"",
                 k);
}

static void draw_odd_scalar(struct table *t, enum column column, struct bytes *out) {
  if (!is_numeric(column) && happens(t->sim, 5)) /* a sum would refuse it */
    bytes_printf(out, "%u%0254u", 1 + below(t, 2), 1);
  else
    bytes_append_string(out, ONE_OF(t->sim, "null", "null", "true", "false", "\"\"", "\"1\"", "1", "-0",
                                    "\"val1\"", "\"VAL1\"", "-7.5", "1e-50", "12345678901", "\"a\\\"b\""));
}

bool table_has_unfit_values(const struct table *t) {
  return t->columns[SIZE].messy_percent + t->columns[PRICE].messy_percent +
             t->columns[QUANTITY].messy_percent >
         0;
}

bool table_has_nested_values(const struct table *t) {
  return t->sim->plan.seed % 3 == 0;
}

static void draw_value(struct table *t, enum column column, unsigned row, struct bytes *out) {
  const unsigned values = t->columns[column].values;
  if (!happens(t->sim, t->columns[column].messy_percent)) {
    const bool ascends = t->columns[column].ascends && column != TAGS;
    write_value(t, column, ascends ? row * values / t->rows_n : skewed_below(t, values), out);
  } else if (happens(t->sim, 60) || (column == TAGS && !table_has_nested_values(t))) {
    draw_odd_scalar(t, column, out);
  } else if (happens(t->sim, 40)) {
    const bool nests = table_has_nested_values(t) && happens(t->sim, 50);
    bytes_append_string(out, nests ? ONE_OF(t->sim, "{\"x\":1}", "[[1]]", "{\"*\":1}")
                                   : ONE_OF(t->sim, "{}", "[]", "[1,1.0,\"1\"]"));
  } else {
    bytes_append_string(out, "[");
    write_value(t, column, skewed_below(t, values), out);
    bytes_append_string(out, "]");
  }
}

/* ---- Rows ---- */

/* A few arrays are so long that an index defers them, or leaves them out. */
static unsigned draw_length(struct table *t, unsigned usual_max) {
  if (happens(t->sim, 99)) return usual_max - skewed_below(t, usual_max + 1);
  return t->is_heavy || happens(t->sim, 97) ? 30 + below(t, 40) : 1020 + below(t, 10);
}

static void draw_field(struct table *t, enum column column, unsigned row, struct bytes *out) {
  bytes_printf(out, ",\"%.*s\":", (int)strcspn(paths[column], "."), paths[column]);
  if (column < CITY || happens(t->sim, t->columns[column].messy_percent / 2)) {
    draw_value(t, column, row, out);
  } else if (column == CITY) {
    bytes_append_string(out, "{ \"city\" : ");
    draw_value(t, CITY, row, out);
    bytes_append_string(out, "}");
  } else {
    bytes_append_string(out, "[");
    for (unsigned n = draw_length(t, column == TAGS ? t->tags_max : 2); n > 0; n--) {
      separate(out);
      if (column == SKU) bytes_append_string(out, "{\"sku\":");
      draw_value(t, column, row, out);
      if (column == TAGS) continue;
      bytes_append_string(out, ",\"n\":");
      draw_value(t, QUANTITY, row, out);
      bytes_append_string(out, "}");
    }
    bytes_append_string(out, "]");
  }
}

/* No two rows have the same code. */
static void draw_codes(struct table *t, unsigned row, struct bytes *out) {
  bytes_printf(out, t->unique_values_max > 0 ? ",\"code\":[\"C%04uberth\"" : ",\"code\":\"C%04uberth\"", row);
  if (t->unique_values_max == 0) return;
  for (uint64_t n = below(t, t->unique_values_max); n > 0; n--) {
    separate(out);
    bytes_append_u64(out, t->stamps * t->unique_values_max + n);
  }
  bytes_append_string(out, "]");
}

void table_draw_row(struct table *t, unsigned row, struct bytes *out) {
  bytes_append_string(out, "{\"id\":");
  write_value(t, ID, row, out);
  bytes_printf(out, ",\"w\":%" PRIu64, ++t->stamps);
  for (enum column column = 0; column <= SKU; column++)
    if (!happens(t->sim, t->columns[column].messy_percent / 2)) draw_field(t, column, row, out);
  draw_codes(t, row, out);
  bytes_append_string(out, ",\"text\":\"");
  draw_words(t, below(t, 8), out);
  bytes_append_string(out, "\"}");
}

void table_draw_patch(struct table *t, unsigned row, struct bytes *out) {
  bytes_printf(out, "{\"w\":%" PRIu64, ++t->stamps);
  if (happens(t->sim, 90)) draw_field(t, t->is_heavy ? NAME : below(t, SKU + 1), row, out);
  bytes_append_string(out, "}");
}

/* ---- Filters ---- */

static void draw_usual_value(struct table *t, enum column column, struct bytes *out) {
  write_value(t, column, skewed_below(t, t->columns[column].values + 1), out);
}

static void draw_operand(struct table *t, enum column column, struct bytes *out) {
  const size_t start = out->n;
  do { /* null is no value in a filter */
    out->n = start;
    (happens(t->sim, 92) ? draw_usual_value : draw_odd_scalar)(t, column, out);
  } while (strcmp(bytes_text(out) + start, "null") == 0);
}

static void draw_text(struct table *t, enum column column, bool may_cut, struct bytes *out) {
  struct bytes value = {0};
  draw_usual_value(t, column, &value);
  const char *text = bytes_text(&value) + (value.data[0] == '"');
  int n = (int)strcspn(text, "\"\\é");
  if (may_cut) n -= (int)skewed_below(t, (unsigned)n);
  bytes_printf(out, "\"%c%.*s\"", text[0] >= 'A' && happens(t->sim, 20) ? text[0] ^ ' ' : text[0], n - 1,
               text + 1);
  bytes_close(&value);
}

static void draw_list(struct table *t, enum column column, const char *name, struct bytes *out) {
  bytes_printf(out, "\"%s\":[", name);
  for (unsigned n = 1 + below(t, happens(t->sim, 90) ? 4 : 30); n > 0; n--) {
    separate(out);
    if (strcmp(name, "inCaseless") == 0)
      draw_text(t, column, false, out);
    else
      draw_operand(t, column, out);
  }
  bytes_append_string(out, "]");
}

/* Appends an object of operators. */
static void draw_test(struct table *t, enum column column, bool is_equality, struct bytes *out) {
  struct sim *s = t->sim;
  const unsigned kind =
      column == CODE && happens(s, 60) ? 80 + below(t, 8) : below(t, is_equality ? 30 : 100);
  bytes_append_string(out, "{");
  if (kind < 18) {
    bytes_append_string(out, "\"eq\":");
    draw_operand(t, column, out);
  } else if (kind < 36) {
    draw_list(t, column, kind < 30 ? "in" : ONE_OF(s, "notIn", "containsAny"), out);
  } else if (kind < 66) {
    bytes_printf(out, "\"%s\":", kind < 56 ? ONE_OF(s, "gt", "gte") : ONE_OF(s, "lt", "lte"));
    draw_usual_value(t, column, out);
    if (kind < 44) bytes_append_string(out, ",\"lte\":");
    if (kind < 44) write_value(t, column, below(t, t->columns[column].values), out);
  } else if (kind < 76) {
    bytes_printf(out, "\"%s\":", ONE_OF(s, "ne", "ne", "ne", "contains", "notContains"));
    draw_operand(t, column, out);
  } else if (kind < 80) {
    bytes_printf(out, "\"%s\":%s", ONE_OF(s, "exists", "isNull"), kind % 2 == 0 ? "true" : "false");
  } else if (kind < 83) {
    draw_list(t, column, "inCaseless", out);
  } else if (kind < 99) {
    bytes_printf(out, "\"%s\":",
                 kind < 88
                     ? "eqCaseless"
                     : ONE_OF(s, "prefix", "prefix", "startsWith", "startsWith", "endsWith", "contains"));
    draw_text(t, column, kind >= 88, out);
  } else {
    bytes_append_string(out, ONE_OF(s, "\"eq\":[]", "\"ne\":{\"x\":1}", "\"in\":[]"));
  }
  bytes_append_string(out, "}");
}

static void draw_condition(struct table *t, enum column column, bool is_equality, struct bytes *out) {
  if (column == TAGS && happens(t->sim, 50)) {
    bytes_append_string(out, "{\"tags\":{");
    draw_list(t, TAGS, "containsAny", out);
    bytes_append_string(out, "}}");
  } else if (column == SKU && happens(t->sim, 50)) {
    bytes_printf(out, "{\"lines\":{\"any\":{\"%s\":[{\"sku\":", ONE_OF(t->sim, "$and", "$or"));
    draw_test(t, SKU, is_equality, out);
    const enum column other = SKU + below(t, 2);
    bytes_printf(out, "},{\"%s\":", other == SKU ? "sku" : "n");
    draw_test(t, other, false, out);
    bytes_append_string(out, "}]}}}");
  } else {
    bytes_printf(out, "{\"%s%s\":", paths[column],
                 column == TAGS ? ONE_OF(t->sim, ".*", ".*", ".0", "") : "");
    draw_test(t, column, is_equality, out);
    bytes_append_string(out, "}");
  }
}

static enum column draw_column(struct table *t) {
  return happens(t->sim, 80) ? t->indexes[below(t, TABLE_INDEXES)].columns[0] : below(t, COLUMNS);
}

static void draw_tree(struct table *t, unsigned depth, struct bytes *out) {
  if (depth == 0 || happens(t->sim, 65)) {
    draw_condition(t, draw_column(t), false, out);
  } else if (happens(t->sim, 15)) {
    bytes_append_string(out, "{\"$not\":");
    draw_tree(t, depth - 1, out);
    bytes_append_string(out, "}");
  } else {
    bytes_printf(out, "{\"%s\":[", ONE_OF(t->sim, "$or", "$or", "$and"));
    for (unsigned n = 2 + skewed_below(t, 2); n > 0; n--) {
      separate(out);
      draw_tree(t, depth - 1, out);
    }
    bytes_append_string(out, "]}");
  }
}

void table_draw_filter(struct table *t, struct bytes *out) {
  draw_tree(t, 2, out);
}

/* ---- Reads ---- */

static void draw_order(struct table *t, const unsigned *columns, unsigned n, struct bytes *out) {
  const bool descends = happens(t->sim, 40);
  bool has_id = false;
  bytes_append_string(out, ",\"sort\":\"");
  for (unsigned i = 0; i < n; i++) {
    separate(out);
    bytes_printf(out, "%s%s", descends != happens(t->sim, 10) ? "-" : "", paths[columns[i]]);
    has_id |= columns[i] == ID;
  }
  if (n == 0 || (n < INDEX_COLUMNS_MAX && !has_id && happens(t->sim, 10))) {
    separate(out);
    bytes_append_string(out, descends ? "-id" : "id");
  }
  bytes_append_string(out, "\"");
}

/* Groups by the first columns, and makes totals of the others. */
static void draw_groups(struct table *t, const unsigned *columns, unsigned n, struct bytes *out) {
  struct sim *s = t->sim;
  unsigned by_n = (unsigned)smaller_of(n, happens(s, 20) ? 0 : 1 + skewed_below(t, 2));
  if (by_n == 2 && columns[0] >= TAGS && columns[1] >= TAGS) by_n = 1; /* too many combinations */
  const bool has_buckets = by_n > 0 && happens(s, 15);
  bool has_lines = false;
  for (unsigned i = 0; i < by_n; i++) {
    bytes_printf(out, "%s%s", i == 0 ? ",\"group\":\"" : ",", paths[columns[i]]);
    if (!has_buckets && happens(s, 15)) bytes_printf(out, ":%u", 1 + below(t, 10));
    if (i + 1 == by_n) bytes_append_string(out, "\"");
    has_lines |= columns[i] == SKU || columns[i] == QUANTITY;
  }
  if (has_buckets)
    bytes_printf(out, ",\"buckets\":%s",
                 is_numeric(columns[0]) ? "[-2,0,1,3.5,50]" : "[\"2\",\"ada\",\"val1\",\"val3\"]");
  if (by_n == 0 || happens(s, 60)) {
    enum column of = by_n < n ? columns[by_n] : happens(s, 50) ? columns[0] : below(t, COLUMNS);
    if (of >= TAGS && of < ID && (has_lines || by_n > 0)) of = PRICE;
    if (by_n == 0 && happens(s, 20)) of = ID;
    const char *total = is_numeric(of) ? ONE_OF(s, "sum", "sum", "avg", "min", "max", "count_distinct")
                                       : ONE_OF(s, "min", "max", "count_distinct");
    bytes_printf(out, ",\"%s\":\"%s\"", total, paths[of]);
    if (strcmp(total, "max") != 0 && happens(s, 25)) bytes_printf(out, ",\"max\":\"%s\"", paths[of]);
    if (happens(s, 25)) {
      bytes_printf(out, ",\"sort\":\"%s%s.%s\"", ONE_OF(s, "", "-"), total, paths[of]);
      return;
    }
  }
  if (by_n > 0 && happens(s, 50))
    bytes_printf(out, ",\"sort\":\"-%s\"", ONE_OF(s, "count", paths[columns[0]]));
}

static void draw_search(struct table *t, struct bytes *out) {
  const bool is_ranked = happens(t->sim, 70);
  const char *quote = happens(t->sim, 20) ? "\\\"" : "";
  bytes_printf(out, ",\"%s\":\"%s", is_ranked ? "match" : "q", quote);
  draw_words(t, 1 + skewed_below(t, 2) + (*quote != '\0'), out);
  bytes_printf(out, "%s\"", quote);
  if (is_ranked) bytes_printf(out, ",\"words\":\"%s\"", ONE_OF(t->sim, "all", "any", "typing"));
}

/* Alternatives with nearly the same matches. The planner expects too many, and then changes its plan. */
static void draw_overlap(struct table *t, struct bytes *out) {
  const unsigned n = 3 + below(t, 5), width = t->rows_n / n / (3 + below(t, 4)), first = below(t, t->rows_n);
  bytes_append_string(out, "\"filter\":{\"$or\":[");
  for (unsigned i = 0; i < n; i++) {
    separate(out);
    bytes_printf(out, "{\"code\":{\"gte\":\"C%04uberth\",\"lte\":\"C%04uberth\"}}", first,
                 first + width + i % 2);
  }
  /* An index knows only the first letters in any case, so this match stays doubtful. */
  bytes_printf(out, ",{\"$and\":[{\"code\":{\"startsWith\":\"c%04uberth\"}},{\"w\":{\"gt\":1}}]}",
               below(t, first + 1));
  bytes_printf(out, "]},\"fields\":\"id,w\",\"limit\":%u", 1 + below(t, width));
}

/* A late page of two ranges of an index. */
static void draw_merge(struct table *t, const struct table_index *index, struct bytes *out) {
  bytes_printf(out, "\"filter\":{\"%s\":{\"in\":[", paths[index->columns[0]]);
  for (unsigned k = 0; k <= 2; k += 2) {
    separate(out);
    write_value(t, index->columns[0], k, out);
  }
  bytes_printf(out, "]}},\"fields\":\"id,w\",\"limit\":3,\"offset\":%u", below(t, t->rows_n * 2 / 3));
  if (index->n > 1) draw_order(t, index->columns + 1, index->n - 1, out);
}

void table_draw_read(struct table *t, struct bytes *out) {
  struct sim *s = t->sim;
  struct table_index index = t->indexes[below(t, TABLE_INDEXES)];
  const unsigned kind = below(t, 100);
  if (kind < 7)
    draw_overlap(t, out);
  else if (kind < 16)
    draw_merge(t, &index, out);
  if (kind < 16) return;
  if (happens(s, 20)) draw_columns(t, &index, 1 + below(t, 3));
  /* The first columns are mostly fixed. The rest may have conditions too, and gives the order or the groups.
   */
  const bool is_exact = happens(s, 20); /* the index has just the matches, so ranks can find an offset */
  const unsigned fixed_n = is_exact ? index.n / 2 : below(t, index.n), rest_n = index.n - fixed_n;
  bytes_append_string(out, "\"filter\":{\"$and\":[");
  for (unsigned i = 0; i < index.n; i++) {
    if (is_exact ? i >= fixed_n : !happens(s, i < fixed_n ? 75 : 25)) continue;
    separate(out);
    draw_condition(t, index.columns[i], i < fixed_n, out);
  }
  for (unsigned n = is_exact ? 0 : skewed_below(t, 5); n > 0; n--) {
    separate(out);
    table_draw_filter(t, out);
  }
  bytes_append_string(out, "]}");
  if (happens(s, 5)) {
    bytes_printf(out, ",\"where\":[\"%s:", paths[draw_column(t)]);
    bytes_printf(out, "%s\"]",
                 ONE_OF(s, "eq=1", "lt=5", "gte=2", "ne=1", "in=1,val1,true", "ne=null", "contains=4"));
  }
  if (happens(s, 25)) draw_search(t, out);
  if (happens(s, 35)) {
    draw_groups(t, index.columns + fixed_n, rest_n, out);
  } else {
    if (happens(s, 70)) {
      draw_order(t, index.columns + fixed_n, rest_n - skewed_below(t, rest_n + 1), out);
      if (happens(s, index.is_caseless ? 60 : 5)) bytes_append_string(out, ",\"collation\":\"caseless\"");
      if (happens(s, 30)) bytes_append_string(out, ",\"nulls\":\"last\"");
    }
    bytes_append_string(out, ",\"fields\":\"id,w\"");
  }
  const unsigned limit = happens(s, 10) ? 0 : 1 + skewed_below(t, happens(s, 90) ? 30 : t->rows_n);
  bytes_printf(out, ",\"limit\":%u", limit);
  if (limit > 0 && happens(s, 25)) bytes_append_string(out, ",\"count\":false");
  if (limit > 0 && happens(s, is_exact ? 60 : 15))
    bytes_printf(out, ",\"offset\":%u", skewed_below(t, t->rows_n / 2));
}
