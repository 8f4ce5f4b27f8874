#include "relation/parts.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/list.h"
#include "relation/derived.h"
#include "relation/join_fields.h"
#include "relation/run.h"

enum {
  TEXT_BYTES_MAX = 2048, /* of a name or a list, as JSON */
  MEMORY_PER_BYTE = 32,  /* the most that a byte of a path takes once it is parsed */
  PART_UNITS = 512,
  SHOWN_BYTES_MAX = 64,
};

/* The kinds come first. */
enum option {
  OPTION_BY = PART_KINDS,
  OPTION_OF,
  OPTION_FILTER,
  OPTION_FIELDS,
  OPTION_JOIN,
  OPTION_SORT,
  OPTION_NULLS,
  OPTION_LIMIT,
  OPTIONS
};
static const char *const option_names[OPTIONS] = {
    "one", "many", "first",  "count",  "sum",  "avg",  "min",   "max",  "count_distinct",
    "by",  "of",   "filter", "fields", "join", "sort", "nulls", "limit"};
#define JOIN_KINDS "one, many, first, count, sum, avg, min, max or count_distinct"

static bool add_filter(struct part *, struct slice filter, struct bytes *fault);
static bool add_joins(struct part *, struct slice joins, struct bytes *fault);

const char *part_kind_name(enum part_kind kind) {
  return option_names[kind];
}

void part_append_label(const struct part *part, struct bytes *out) {
  if (part->implied_by != NULL) {
    part_append_label(part->implied_by, out);
    bytes_append_string(out, " (filter)");
    return;
  }
  if (part->level > 1) {
    part_append_label(part->outer, out);
    bytes_append_string(out, ".");
  }
  bytes_append_slice(out, part->is_has ? slice_of("$has") : slice_of_bytes(&part->name));
}

bool part_refuse(const struct part *part, struct bytes *fault, const char *format, ...) {
  char rest[256];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(rest, sizeof rest, format, arguments);
  va_end(arguments);
  bytes_append_string(fault, part->is_has ? "The condition \"" : "The join \"");
  part_append_label(part, fault);
  bytes_printf(fault, "\" %s", rest);
  return false;
}

/* Any part but the root shares one allocation with its selection. Freeing the part frees both. */
struct inner_part {
  struct part part;
  struct selection selection;
};

/* Takes over a part whose memory is unset. */
static struct part *append_part(struct relations *all, struct part *part, struct selection *selection) {
  memset(part, 0, offsetof(struct part, parent_paths));
  part->parent_paths.n = 0;
  part->all = all;
  part->selection = selection;
  all->parts[all->n++] = part;
  all->bytes += sizeof *part + sizeof *selection;
  return part;
}

static struct part *add_part(struct part *outer, struct bytes *fault) {
  if (outer->level == RELATION_LEVELS_MAX || outer->all->n > RELATION_PARTS_MAX) {
    bytes_printf(fault,
                 "A read can have at most %d joins and $has, in %d levels. Divide it into several reads.",
                 RELATION_PARTS_MAX, RELATION_LEVELS_MAX);
    return NULL;
  }
  struct inner_part *inner = memory_alloc(sizeof *inner);
  inner->selection = (struct selection){0};
  struct part *part = append_part(outer->all, &inner->part, &inner->selection);
  part->outer = outer;
  part->level = outer->level + 1;
  return part;
}

/* ---- Options ---- */

/* Appends the meaning of a short string. Returns false for any other value. */
static bool decode_text(const struct part *part, struct slice value, struct bytes *text) {
  if (value.at == NULL || json_type(value) != JSON_STRING || value.n > TEXT_BYTES_MAX) return false;
  bytes_reserve(text, value.n);
  json_decode(value, text);
  part->all->bytes += value.n * MEMORY_PER_BYTE;
  part->all->units += value.n;
  return true;
}

static bool find_options(const struct part *part, struct slice object, struct slice options[OPTIONS],
                         struct bytes *fault) {
  struct slice name, value;
  struct bytes text = {0};
  size_t i = 0;
  for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
    struct slice plain = {name.at + 1, name.n - 2};
    text.n = 0;
    if (memchr(name.at, '\\', name.n) != NULL && decode_text(part, name, &text))
      plain = slice_of_bytes(&text);
    for (i = 0; i < OPTIONS && !slice_is(plain, option_names[i]);) i++;
    if (i == OPTIONS) break;
    /* Typed clients send null for an unset option. A null filter may be a bug, and would select all. */
    if (json_type(value) != JSON_NULL || i == OPTION_FILTER) options[i] = value;
  }
  bytes_close(&text);
  return i < OPTIONS ||
         part_refuse(part, fault, "has the unknown option %.*s. It takes %s.",
                     (int)smaller_of(name.n, SHOWN_BYTES_MAX), name.at,
                     part->is_has ? "one or many, by and filter"
                                  : JOIN_KINDS ", and by, of, filter, fields, sort, nulls, limit and join");
}

static bool read_kind(struct part *part, const struct slice options[OPTIONS], struct bytes *fault) {
  size_t given_n = 0;
  for (enum part_kind kind = 0; kind < PART_KINDS; kind++) {
    if (options[kind].at == NULL) continue;
    part->kind = kind;
    given_n++;
  }
  const bool has_kind = given_n == 1 && (!part->is_has || part->kind <= PART_MANY);
  return (has_kind && decode_text(part, options[part->kind], &part->collection)) ||
         part_refuse(part, fault,
                     "must name one collection with %s, as in {\"many\":\"cards\",\"by\":\"listId\"}.",
                     part->is_has ? "one or many" : JOIN_KINDS);
}

static bool read_by(struct part *part, struct slice value, struct bytes *fault) {
  if (!decode_text(part, value, &part->by))
    return part_refuse(part, fault, "needs the referring field in by, as in \"by\":\"listId\".");
  const struct slice by = slice_of_bytes(&part->by), name = slice_of_bytes(&part->name);
  struct json_paths parsed;
  parsed.n = 0;
  const char *wrong = json_paths_add(&parsed, by);
  if (wrong != NULL) return part_refuse(part, fault, "has a path in by that %s.", wrong);
  part->by_path = parsed.paths[0];
  struct json_path path = part->by_path;
  const bool is_id = path.n == 1 && slice_is(path.steps[0].name, "id");
  const bool hides_field = slice_is(name, "id") || slice_equal(name, path.steps[0].name);
  if (part->kind == PART_ONE && !part->is_has) {
    struct json_paths *paths = &part->outer->parent_paths;
    part->parent = (struct query_field){paths->n, json_path_split(&path)};
    paths->paths[paths->n++] = path;
  }
  if (hides_field && !part->is_has)
    return part_refuse(
        part, fault,
        "needs another name: its result stands in the document, so the name cannot be id or the "
        "field in by.");
  return part->kind == PART_ONE || is_id ||
         query_add_id_test(&part->selection->query, by, &part->refers, fault);
}

const struct expression *relations_read_expression(struct relations *all, struct slice json,
                                                   struct path_reader *reader, struct bytes *fault) {
  if (all->expressions == NULL) {
    all->expressions = expressions_new(all->seed);
    all->bytes += expressions_bytes();
  }
  const struct expression *expression = expression_read(all->expressions, json, reader, fault);
  all->bytes += reader->bytes;
  all->units += reader->units;
  return expression;
}

struct child_reader {
  struct path_reader reader;
  struct part *part;
};

/* Has the children's query find the path. */
static bool include_child_path(struct part *part, struct json_path path, size_t *field, struct bytes *fault) {
  *field = json_paths_include(&part->selection->query.paths, path);
  if (*field == JSON_PATHS_MAX) {
    bytes_append_string(fault, "It names too many fields.");
    return false;
  }
  return true;
}

static bool read_child_operand(struct path_reader *reader, struct json_path path, size_t *field,
                               struct bytes *fault) {
  struct part *part = CONTAINER_OF(reader, struct child_reader, reader)->part;
  *ARRAY_PUSH(part->all->uses) = (struct path_use){.kind = USE_OPERAND, .owner = part, .path = path};
  return include_child_path(part, path, field, fault);
}

static bool read_child_condition(struct path_reader *reader, struct condition *c, size_t fields[2],
                                 struct bytes *fault) {
  struct part *part = CONTAINER_OF(reader, struct child_reader, reader)->part;
  const struct json_path beginning = {c->field.steps, c->field.n - c->rest.n};
  *ARRAY_PUSH(part->all->uses) =
      (struct path_use){.kind = USE_CONDITION, .owner = part, .path = c->field, .condition = c};
  return include_child_path(part, beginning, &fields[0], fault) &&
         (c->op != OPERATOR_FIELDS || include_child_path(part, c->other.field, &fields[1], fault));
}

static bool read_of_expression(struct part *part, struct slice value, struct bytes *fault) {
  if (!part_sums(part))
    return part_refuse(part, fault, "needs a stored field in of. Only sum and avg take an expression there.");
  struct child_reader reader = {{.read = read_child_operand, .read_condition = read_child_condition}, part};
  const size_t fault_n = fault->n;
  part_refuse(part, fault, "has a wrong expression in of. ");
  part->of_expression = relations_read_expression(part->all, value, &reader.reader, fault);
  if (part->of_expression != NULL) fault->n = fault_n;
  return part->of_expression != NULL;
}

static bool read_of(struct part *part, struct slice value, struct bytes *fault) {
  bytes_append_slice(&part->of_json, value);
  part->all->bytes += value.n;
  if (value.at != NULL && json_type(value) == JSON_OBJECT) return read_of_expression(part, value, fault);
  struct json_paths *paths = &part->selection->query.paths;
  struct bytes text = {0};
  const bool has_text = decode_text(part, value, &text);
  const char *wrong = has_text ? json_paths_add(paths, slice_of_bytes(&text)) : NULL;
  if (has_text && path_looks_like_formula(slice_of_bytes(&text)))
    wrong = "looks like a formula. Write that as JSON, as in \"of\":{\"times\":[\"quantity\",\"price\"]}";
  bytes_close(&text);
  if (!has_text) return part_refuse(part, fault, "needs the children's field in of, as in \"of\":\"total\".");
  if (wrong != NULL) return part_refuse(part, fault, "has a path in of that %s.", wrong);

  part->of_path = paths->paths[paths->n - 1];
  part->of = (struct query_field){paths->n - 1, json_path_split(&paths->paths[paths->n - 1])};
  *ARRAY_PUSH(part->all->uses) = (struct path_use){.kind = USE_TOTAL, .owner = part, .path = part->of_path};
  return true;
}

static bool takes_option(const struct part *part, enum option option) {
  if (option == OPTION_OF) return false; /* a total has read it already */
  if (part->is_has || part->kind >= PART_COUNT) return option == OPTION_FILTER;
  if (option == OPTION_SORT || option == OPTION_NULLS) return part->kind != PART_ONE;
  return option != OPTION_LIMIT || part_gives_array(part);
}

/* Reads `fields` or `sort`. */
static bool read_list(struct part *part, enum option option, struct slice value, struct bytes *fault) {
  struct query *query = &part->selection->query;
  struct bytes list = {0};
  bool is_valid = value.n <= TEXT_BYTES_MAX;
  if (json_type(value) == JSON_ARRAY) {
    struct json_cursor cursor = json_open(value);
    for (struct slice item; is_valid && json_next_element(&cursor, &item);) {
      if (list.data != NULL) bytes_append_string(&list, ",");
      is_valid = decode_text(part, item, &list);
    }
  } else {
    is_valid = decode_text(part, value, &list);
  }
  if (!is_valid)
    part_refuse(part, fault, "needs a string or an array of strings in %s, of at most %s bytes.",
                option_names[option], GROUPED(TEXT_BYTES_MAX));
  else if (list.data != NULL)
    is_valid = option == OPTION_SORT ? query_set_order(query, slice_of_bytes(&list), fault)
                                     : query_set_fields(query, slice_of_bytes(&list), fault);
  bytes_close(&list);
  return is_valid;
}

/* It follows `sort`. */
static bool read_nulls(struct part *part, struct slice value, struct bytes *fault) {
  struct query *query = &part->selection->query;
  query->puts_nulls_last = json_type(value) == JSON_STRING && json_strings_equal(value, slice_of("\"last\""));
  if (!query->puts_nulls_last)
    return part_refuse(part, fault,
                       "takes only \"last\" in nulls. Without it, null sorts before all values.");
  return query->keys_n > 0 ||
         part_refuse(part, fault, "has nulls, which is for an order. Add sort, or leave it out.");
}

static bool read_option(struct part *part, enum option option, struct slice value, struct bytes *fault) {
  if (!takes_option(part, option))
    return part_refuse(part, fault, "takes no %s with %s. Leave it out.", option_names[option],
                       option_names[part->kind]);
  if (option == OPTION_FILTER) return add_filter(part, value, fault);
  if (option == OPTION_JOIN) return add_joins(part, value, fault);
  if (option == OPTION_NULLS) return read_nulls(part, value, fault);
  if (option == OPTION_LIMIT)
    return slice_to_u64(value, &part->limit) ||
           part_refuse(part, fault, "needs a whole number from 0 on in limit.");
  return read_list(part, option, value, fault);
}

static bool read_part(struct part *part, struct slice object, struct bytes *fault) {
  enum { SKIPPED_PER_UNIT = 32 };
  struct slice options[OPTIONS] = {{0}};
  struct query *query = &part->selection->query;
  if (json_type(object) == JSON_OBJECT && !find_options(part, object, options, fault)) return false;
  if (!read_kind(part, options, fault) || !read_by(part, options[OPTION_BY], fault)) return false;
  part->limit = part->is_has || part->kind == PART_FIRST ? 1 : UINT64_MAX;
  if (part_is_total(part) && !read_of(part, options[OPTION_OF], fault)) return false;
  for (enum option option = part_is_total(part) ? OPTION_FILTER : OPTION_OF; option < OPTIONS; option++)
    if (options[option].at != NULL && !read_option(part, option, options[option], fault)) return false;
  query_finish(query, part->all->seed);
  part->all->bytes += query->filter_bytes;
  part->all->units += PART_UNITS + query->filter_units + object.n / SKIPPED_PER_UNIT;
  return true;
}

/* ---- Filters and joins ---- */

struct part_reader {
  struct has_reader has;
  struct part *outer;
};

static struct id_test *read_has(struct has_reader *reader, struct slice object, struct slice *field,
                                struct bytes *fault) {
  struct part *part = add_part(CONTAINER_OF(reader, struct part_reader, has)->outer, fault);
  if (part == NULL) return NULL;
  part->is_has = true;
  if (!read_part(part, object, fault)) return NULL;
  *field = part->kind == PART_ONE ? slice_of_bytes(&part->by) : slice_of("id");
  return &part->has;
}

static bool add_filter(struct part *part, struct slice filter, struct bytes *fault) {
  struct part_reader reader = {{read_has, &part->all->values_n}, part};
  return query_add_json_with_has(&part->selection->query, filter, &reader.has, fault);
}

static bool add_joins(struct part *outer, struct slice joins, struct bytes *fault) {
  if (json_type(joins) != JSON_OBJECT) {
    bytes_append_string(fault, "The value of join must be an object with a name for each result, such as "
                               "{\"owner\":{\"one\":\"users\",\"by\":\"ownerId\"}}.");
    return false;
  }
  struct part **end = &outer->joins;
  struct slice name, value;
  for (struct json_cursor cursor = json_open(joins); json_next_member(&cursor, &name, &value);) {
    struct part *part = add_part(outer, fault);
    if (part == NULL) return false;
    *end = part;
    end = &part->next_join;
    if (!decode_text(part, name, &part->name) || part->name.n == 0) {
      bytes_append_string(
          fault, "The name of a join is empty or too long. Give it a short name, such as \"owner\".");
      return false;
    }
    name_quote(slice_of_bytes(&part->name), &part->quoted_name);
    if (!read_part(part, value, fault)) return false;
  }
  return true;
}

struct part *relations_add_implied(struct part *outer, const struct part *join, struct json_path by) {
  struct query *query = &outer->selection->query;
  const bool has_room = outer->level < RELATION_LEVELS_MAX && outer->all->n <= RELATION_PARTS_MAX;
  const size_t path = has_room ? json_paths_include(&query->paths, by) : JSON_PATHS_MAX;
  if (path == JSON_PATHS_MAX) return NULL;

  struct part *part = add_part(outer, NULL);
  struct json_paths copy = {.n = 0};
  json_paths_include(&copy, by);
  part->by_path = copy.paths[0];
  json_path_append(&by, 0, &part->by);
  bytes_append_slice(&part->collection, part_collection(join));
  part->is_has = true;
  part->implied_by = join;
  part->limit = 1;
  query_add_id_test_at(query, (struct query_field){.path = path}, &part->has);
  return part;
}

/* ---- Paths that lead into a join ---- */

struct part *part_find_join(const struct part *part, const struct json_path *path) {
  if (part == NULL || path->n == 0) return NULL;
  struct part *join = part->joins;
  while (join != NULL && !slice_equal(slice_of_bytes(&join->name), path->steps[0].name))
    join = join->next_join;
  return join;
}

bool part_adds_field(const struct part *part, const struct json_path *path) {
  return part_find_join(part, path) != NULL ||
         (part != NULL && part->outer == NULL && derived_find_computed(part->all->derived, path) != NULL);
}

static bool check_paths(const struct part *part, struct bytes *fault) {
  const struct query *query = &part->selection->query;
  for (size_t i = 0; part->outer != NULL && i < query->paths.n; i++) {
    const struct part *join = part_find_join(part, &query->paths.paths[i]);
    if (join != NULL)
      return part_refuse(
          join, fault,
          "cannot be used to filter or sort within another join. Filter there with $has. If you "
          "mean a stored field, give the join another name.");
  }
  for (size_t i = 0; i < part->parent_paths.n; i++) {
    const struct part *join = part_find_join(part, &part->parent_paths.paths[i]);
    if (join != NULL)
      return part_refuse(
          join, fault,
          "cannot be used in the by of another join. Put the other join inside it. If you mean a "
          "stored field, give the join another name.");
  }
  return true;
}

bool relations_finish(struct relations *all, struct slice compute, bool names_columns, struct bytes *fault) {
  for (size_t i = 0; i < all->n; i++) {
    const struct part *part = all->parts[i];
    if (!check_paths(part, fault)) return false;
    if (names_columns && i > 0 && !part->is_has && part_gives_array(part))
      return part_refuse(
          part, fault,
          "has many documents, but a row of CSV has one value in each column. Export the children "
          "with their parent, join their count or sum, or export NDJSON.");
  }
  return join_fields_pass_down(all, names_columns, fault) &&
         derived_read(all, compute, names_columns, fault) && join_fields_require(all, names_columns, fault);
}

bool relations_extend_rows(const struct relations *all) {
  return all != NULL &&
         (all->parts[0]->joins != NULL || (all->derived != NULL && all->derived->computed_n > 0));
}

/* ---- The whole read ---- */

struct relations *relations_new(struct slice collection, struct selection *selection, const uint8_t *seed) {
  struct relations *all = memory_alloc(sizeof *all);
  *all = (struct relations){.seed = seed};
  struct part *root = append_part(all, memory_alloc(sizeof *root), selection);
  bytes_append_slice(&root->collection, collection);
  return all;
}

bool relations_add_filter(struct relations *all, struct slice filter, struct bytes *fault) {
  return add_filter(all->parts[0], filter, fault);
}

bool relations_add_joins(struct relations *all, struct slice joins, struct bytes *fault) {
  return add_joins(all->parts[0], json_trim(joins), fault);
}

void relations_free(struct relations *all) {
  if (all == NULL) return;
  relations_end(all);
  derived_free(all->derived);
  expressions_free(all->expressions);
  ARRAY_CLOSE(all->uses);
  for (size_t i = 0; i < all->n; i++) {
    struct part *part = all->parts[i];
    if (i > 0) selection_close(part->selection);
    free(part->by_path.steps);
    free(part->derived_paths);
    bytes_close(&part->name);
    bytes_close(&part->quoted_name);
    bytes_close(&part->collection);
    bytes_close(&part->by);
    bytes_close(&part->of_json);
    free(part);
  }
  free(all);
}
