/* Follows each path of a read through its joins, lists the fields that it needs, and refuses what has no
 * clear meaning. */
#include "relation/derived.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/list.h"

static const struct json_step id_step = {{"id", 2}, SIZE_MAX};
static const struct json_path id_path = {(struct json_step *)(uintptr_t)&id_step, 1};

/* The format continues a sentence whose subject is the path. Returns false. */
__attribute__((format(printf, 3, 4))) static bool refuse(struct json_path path, struct bytes *fault,
                                                         const char *format, ...) {
  char rest[512];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(rest, sizeof rest, format, arguments);
  va_end(arguments);
  bytes_append_string(fault, "The path \"");
  json_path_append(&path, 0, fault);
  bytes_printf(fault, "\" %s", rest);
  return false;
}

static bool refuse_too_many(struct bytes *fault) {
  bytes_printf(fault,
               "A read with joined or computed fields can use %d fields, counting the joins and the ids that "
               "lead to them. Divide it into several reads.",
               DERIVED_FIELDS_MAX);
  return false;
}

const struct computed_field *derived_find_computed(const struct derived *d, const struct json_path *path) {
  for (size_t i = 0; d != NULL && path->n > 0 && i < d->computed_n; i++)
    if (slice_equal(slice_of_bytes(&d->computed[i].name), path->steps[0].name)) return &d->computed[i];
  return NULL;
}

/* ---- The list of fields. A full list gives NO_FIELD. ---- */

static size_t add_field(struct derived *d, struct derived_field field) {
  if (d->fields_n == DERIVED_FIELDS_MAX) return NO_FIELD;
  field.needs |= bit_at(d->fields_n) | (field.owner != NO_FIELD ? d->fields[field.owner].needs : 0);
  d->fields[d->fields_n] = field;
  return d->fields_n++;
}

static size_t include_stored(struct derived *d, size_t owner, struct json_path path) {
  struct part *part = owner != NO_FIELD ? d->fields[owner].part : d->all->parts[0];
  for (size_t i = 0; i < d->fields_n; i++) {
    const struct derived_field *f = &d->fields[i];
    if (f->kind == DERIVED_STORED && f->part == part &&
        json_path_equal(&part->derived_paths->paths[f->number], &path))
      return i;
  }
  if (part->derived_paths == NULL) {
    part->derived_paths = memory_alloc(sizeof *part->derived_paths);
    part->derived_paths->n = 0;
    d->all->bytes += sizeof *part->derived_paths;
  }
  struct json_paths *paths = part->derived_paths;
  const size_t field =
      add_field(d, (struct derived_field){DERIVED_STORED, part, .owner = owner, .number = paths->n});
  if (field == NO_FIELD) return field;
  paths->paths[paths->n++] = path;
  if (owner == NO_FIELD) d->of_root |= bit_at(field);
  return field;
}

static size_t include_join(struct derived *d, size_t owner, struct part *join) {
  for (size_t i = 0; i < d->fields_n; i++)
    if (d->fields[i].kind == DERIVED_JOINED && d->fields[i].part == join) return i;
  const size_t id = include_stored(d, owner, join->kind == PART_ONE ? join->by_path : id_path);
  if (id == NO_FIELD) return id;
  return add_field(d, (struct derived_field){DERIVED_JOINED, join, d->fields[id].needs, owner, .number = id});
}

/* ---- Following a path ---- */

/* Where a path leads. */
struct target {
  size_t field;
  struct part *owner;    /* whose schema describes the value; NULL for a number or a whole document */
  struct json_path path; /* there, with all steps */
  bool is_through_one;   /* many documents may share the value */
};

static bool is_derived(const struct derived *d, const struct json_path *path) {
  return part_adds_field(d->all->parts[0], path);
}

static bool is_whole_document(const struct derived_field *f) {
  return f->kind == DERIVED_JOINED && part_gives_one_document(f->part);
}

/* A name looks into the elements of an array, so a * makes no difference. */
static bool path_begins_with(struct json_path path, struct json_path beginning) {
  size_t at = 0;
  for (const struct json_step *step = beginning.steps; step < beginning.steps + beginning.n; step++) {
    if (slice_is(step->name, "*")) continue;
    while (at < path.n && slice_is(path.steps[at].name, "*")) at++;
    if (at == path.n || !slice_equal(path.steps[at++].name, step->name)) return false;
  }
  return true;
}

/* A parent's id is that in `by`, so it is no secret. */
static bool join_shows(const struct part *join, struct json_path path) {
  const struct json_paths *fields = &join->selection->query.fields;
  bool shows = fields->n == 0 || (join->kind == PART_ONE && json_path_equal(&path, &id_path));
  for (size_t i = 0; i < fields->n && !shows; i++) shows = path_begins_with(path, fields->paths[i]);
  return shows;
}

/* `whole` has all steps. The last `rest_n` of them begin with a *. */
static bool follow(struct derived *d, struct json_path whole, size_t rest_n, struct target *t,
                   struct bytes *fault) {
  const struct computed_field *computed = derived_find_computed(d, &whole);
  if (computed != NULL) {
    *t = (struct target){.field = computed->field};
    if (computed->expression == NULL)
      return refuse(whole, fault,
                    "names a computed field that does not come earlier. Change their order. If you mean a "
                    "stored field, give the computed one another name.");
    return whole.n == 1 || refuse(whole, fault, "leads into a computed field, which is a number.");
  }

  /* Each round follows one join. Only a single document has fields of its own. */
  *t = (struct target){.field = NO_FIELD, .owner = d->all->parts[0], .path = whole};
  for (struct part *join; (join = part_find_join(t->owner, &t->path)) != NULL;) {
    if (part_gives_array(join))
      return refuse(whole, fault,
                    "leads into a join with many documents. Filter by them with $has, or join their count, "
                    "sum, avg, min, max, count_distinct or first. If you mean a stored field, give the join "
                    "another name.");
    t->is_through_one |= t->field != NO_FIELD && d->fields[t->field].part->kind == PART_ONE;
    t->field = include_join(d, t->field, join);
    if (t->field == NO_FIELD) return refuse_too_many(fault);
    if (t->path.n == 1) {
      const bool is_extreme = join->kind == PART_MIN || join->kind == PART_MAX;
      t->owner = is_extreme ? join : NULL;
      if (is_extreme) t->path = join->of_path;
      return true;
    }
    if (!part_gives_one_document(join) || t->path.n == 1 + rest_n)
      return refuse(whole, fault, "leads into the result of %s, which has no such field.",
                    part_kind_name(join->kind));
    t->owner = join;
    t->path = json_path_behind(t->path, 1);
  }

  /* A cursor or a group would show a field that the join leaves out. */
  if (t->owner->outer != NULL && !join_shows(t->owner, t->path))
    return refuse(whole, fault, "names a field that its join leaves out. Add it to %s.",
                  t->owner->has_outer_fields ? "fields" : "the fields of the join");
  t->is_through_one |= t->owner->outer != NULL && t->owner->kind == PART_ONE;
  t->field = include_stored(d, t->field, (struct json_path){t->path.steps, t->path.n - rest_n});
  return t->field != NO_FIELD || refuse_too_many(fault);
}

/* Follows a path that must lead to a value with an order. */
static bool follow_to_value(struct derived *d, struct json_path whole, size_t rest_n, struct target *t,
                            struct bytes *fault) {
  if (!follow(d, whole, rest_n, t, fault)) return false;
  assert(t->field < NO_FIELD);
  return !is_whole_document(&d->fields[t->field]) ||
         refuse(whole, fault, "is a whole document. Name one of its fields, such as its id.");
}

static struct path_use *add_use(struct derived *d, enum path_use_kind kind, const struct target *t) {
  struct path_use *use = ARRAY_PUSH(d->all->uses);
  *use = (struct path_use){.kind = kind, .owner = t->owner, .path = t->path};
  d->all->bytes += 2 * sizeof *use;
  return use;
}

/* ---- Conditions ---- */

/* Any other condition would hold for all documents, or for none. A number may also come as its text. */
static bool fit_to_number(struct condition *c, const uint8_t *seed) {
  struct json_error error;
  if (c->op == OPERATOR_EXISTS || c->op == OPERATOR_NOT_NULL) return true;
  if (c->op != OPERATOR_EQ && !condition_is_comparison(c)) return false;
  for (struct operand *o = c->operands; o < c->operands + c->operands_n; o++) {
    if (o->type == JSON_NUMBER || (o->type == JSON_NULL && c->op == OPERATOR_EQ)) continue;
    const struct slice text = json_trim(slice_of_bytes(&o->text));
    if (c->op == OPERATOR_EQ && slice_is(text, "null"))
      continue; /* the twin of a null; see tables/conditions.h */
    if (text.n == 0 || text.n > FILTER_NUMBER_BYTES_MAX || !json_check(text, seed, &error) ||
        json_type(text) != JSON_NUMBER)
      return false;
    o->type = JSON_NUMBER;
    o->scalar = text;
  }
  condition_refresh(c, seed);
  return true;
}

static bool tests_for_null(const struct condition *c) {
  for (const struct operand *o = c->operands; o < c->operands + c->operands_n; o++)
    if (o->type != JSON_NULL && !slice_is(slice_of_bytes(&o->text), "null")) return false;
  return c->op == OPERATOR_EXISTS || c->op == OPERATOR_NOT_NULL || c->op == OPERATOR_EQ;
}

static bool read_two_fields(struct derived *d, struct condition *c, size_t fields[2], struct bytes *fault) {
  struct target first, second;
  if (!follow_to_value(d, c->field, 0, &first, fault) ||
      !follow_to_value(d, c->other.field, 0, &second, fault))
    return false;
  fields[0] = first.field;
  fields[1] = second.field;
  struct path_use *use = add_use(d, USE_FIRST_SIDE, &first);
  use->condition = c;
  use->written = c->field;
  add_use(d, USE_SECOND_SIDE, &second)->written = c->other.field;
  c->field = first.path;
  c->other.field = second.path;
  return true;
}

/* Sets the fields of both sides, which are the same unless the condition compares two fields.
 * The condition's field becomes its path in the collection that has it, whose schema then checks it. */
static bool read_condition(struct derived *d, struct condition *c, size_t fields[2], struct bytes *fault) {
  struct target t;
  if (c->op == OPERATOR_FIELDS) return read_two_fields(d, c, fields, fault);
  if (c->test != NULL && is_derived(d, &c->field))
    return refuse(c->field, fault,
                  "cannot be the by of a $has. Put one $has inside another. If you mean a stored field, give "
                  "the join or the computed field another name.");
  if (!follow(d, c->field, c->rest.n, &t, fault)) return false;
  fields[0] = fields[1] = t.field;

  const struct derived_field *f = &d->fields[t.field];
  if (is_whole_document(f))
    return tests_for_null(c) ||
           refuse(c->field, fault, "is a whole document. Test it with isNull, or name one of its fields.");
  if (derived_field_is_number(f))
    return fit_to_number(c, d->all->seed) || refuse(c->field, fault,
                                                    "is a number. Compare it with a number, or with another "
                                                    "field by an operator such as ltField.");
  c->field = t.path;
  add_use(d, USE_CONDITION, &t)->condition = c;
  return true;
}

static void note_rest_path(struct derived *d, size_t path, size_t field) {
  assert(field < NO_FIELD);
  d->rest_paths |= bit_at(path);
  d->field_of_path[path] = (uint8_t)field;
  d->as_text |= bit_at(field);
  d->for_filter |= d->fields[field].needs;
}

static bool read_filter(struct derived *d, struct filter *filter, struct bytes *fault) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      size_t fields[2];
      if (c->op == OPERATOR_OR) {
        if (!read_filter(d, c->filters, fault)) return false;
        continue;
      }
      if (!read_condition(d, c, fields, fault)) return false;
      note_rest_path(d, c->path, fields[0]);
      if (c->op == OPERATOR_FIELDS) note_rest_path(d, c->other.path, fields[1]);
    }
  }
  return true;
}

/* ---- Computed fields ---- */

struct operand_reader {
  struct path_reader reader;
  struct derived *derived;
  uint64_t needs;
};

static bool read_operand(struct path_reader *reader, struct json_path path, size_t *field,
                         struct bytes *fault) {
  struct operand_reader *r = CONTAINER_OF(reader, struct operand_reader, reader);
  struct target t;
  if (!follow_to_value(r->derived, path, 0, &t, fault)) return false;
  add_use(r->derived, USE_OPERAND, &t);
  r->needs |= r->derived->fields[t.field].needs;
  *field = t.field;
  return true;
}

static bool read_condition_of_if(struct path_reader *reader, struct condition *c, size_t fields[2],
                                 struct bytes *fault) {
  struct operand_reader *r = CONTAINER_OF(reader, struct operand_reader, reader);
  struct derived *d = r->derived;
  if (!read_condition(d, c, fields, fault)) return false;
  r->needs |= d->fields[fields[0]].needs | d->fields[fields[1]].needs;
  d->as_text |= bit_at(fields[0]) | bit_at(fields[1]);
  return true;
}

static bool name_computed_field(struct derived *d, struct slice name, struct bytes *fault) {
  if (d->computed_n == COMPUTED_FIELDS_MAX) {
    bytes_printf(fault, "A read can compute at most %d fields. Divide it into several reads.",
                 COMPUTED_FIELDS_MAX);
    return false;
  }
  struct computed_field *c = &d->computed[d->computed_n++];
  if (name.n <= FILTER_NAME_BYTES_MAX) json_decode(name, &c->name);
  struct json_step step = {slice_of_bytes(&c->name), SIZE_MAX};
  name_quote(step.name, &c->quoted_name);
  if (c->name.n == 0 || memchr(c->name.data, '.', c->name.n) != NULL) {
    bytes_append_string(fault, "The name of a computed field is empty, is too long, or has a dot. Give it a "
                               "plain name, such as \"revenue\".");
    return false;
  }
  if (!slice_is(step.name, "id") && part_find_join(d->all->parts[0], &(struct json_path){&step, 1}) == NULL)
    return true;
  bytes_printf(
      fault,
      "The computed field %s needs another name: it stands in the document, so the name cannot be id "
      "or that of a join.",
      bytes_text(&c->quoted_name));
  return false;
}

static bool read_computed_fields(struct derived *d, struct slice object, struct bytes *fault) {
  if (json_type(object) != JSON_OBJECT) {
    bytes_append_string(fault, "The value of compute must be an object with a name for each expression, such "
                               "as {\"owed\":{\"minus\":[\"total\",\"paid\"]}}.");
    return false;
  }
  /* All names come first, so that a name means the same in every expression. */
  struct slice name, values[COMPUTED_FIELDS_MAX + 1];
  for (struct json_cursor cursor = json_open(object);
       json_next_member(&cursor, &name, &values[d->computed_n]);)
    if (!name_computed_field(d, name, fault)) return false;

  d->all->units += object.n;
  for (size_t i = 0; i < d->computed_n; i++) {
    struct computed_field *c = &d->computed[i];
    struct operand_reader r = {{.read = read_operand, .read_condition = read_condition_of_if}, d, 0};
    const size_t fault_n = fault->n;
    bytes_printf(fault, "The computed field %s is refused. ", bytes_text(&c->quoted_name));
    c->expression = relations_read_expression(d->all, values[i], &r.reader, fault);
    if (c->expression == NULL) return false;
    fault->n = fault_n;
    c->field = add_field(d, (struct derived_field){DERIVED_COMPUTED, NULL, r.needs, NO_FIELD, .number = i});
    if (c->field == NO_FIELD) return refuse_too_many(fault);
    d->for_rows |= d->fields[c->field].needs;
  }
  return true;
}

/* ---- The order and the groups ---- */

static bool read_keys(struct derived *d, struct query *query, uint64_t derived_paths, struct bytes *fault) {
  for (struct query_key *key = query->keys; key < query->keys + query->keys_n; key++) {
    struct target t;
    d->derivation.read_paths |= bit_at(key->path);
    if ((derived_paths & bit_at(key->path)) == 0) continue;
    key->derived = query->paths.paths[key->path];
    if (!follow_to_value(d, key->derived, 0, &t, fault)) return false;
    add_use(d, USE_KEY, &t);
    d->field_of_path[key->path] = (uint8_t)t.field;
    d->as_text |= bit_at(t.field);
    d->for_result |= d->fields[t.field].needs;
    const struct derived_field *field = &d->fields[t.field];
    if (field->kind != DERIVED_COMPUTED &&
        path_names_id(field->kind == DERIVED_STORED ? &t.path : &field->part->of_path))
      d->derivation.id_paths |= bit_at(key->path);
  }
  return true;
}

static bool groups_by_derived(const struct derived *d, const struct grouping *grouping) {
  for (size_t i = 0; grouping != NULL && i < grouping->paths.n; i++)
    if (is_derived(d, &grouping->paths.paths[i])) return true;
  return false;
}

/* The groups get all their values from here, so that one walk through a document finds them. */
static bool read_columns(struct derived *d, struct grouping *grouping, struct bytes *fault) {
  for (size_t i = 0; grouping != NULL && i < grouping->columns_n; i++) {
    struct group_column *column = &grouping->columns[i];
    if (column->kind == COLUMN_COUNT) continue;
    struct json_path whole = grouping->paths.paths[column->field.path];
    whole.n += column->field.rest.n;
    struct target t;
    if (!follow_to_value(d, whole, column->field.rest.n, &t, fault)) return false;
    if (t.is_through_one && group_column_sums(column))
      return refuse(whole, fault,
                    "leads to a parent, so %s would count that once for each of its children. Ask the "
                    "parent's collection. If you do mean each child, compute a field with that path, and "
                    "give %s its name.",
                    column_types[column->kind].name, column_types[column->kind].name);
    add_use(d, USE_COLUMN, &t)->column = i;
    column->is_temporary = derived_field_is_number(&d->fields[t.field]);
    if (!group_column_sums(column)) d->as_text |= bit_at(t.field);
    d->field_of_grouped[column->field.path] = (uint8_t)t.field;
    d->for_result |= d->fields[t.field].needs;
  }
  return true;
}

/* ---- The whole read ---- */

/* Has the scan find the root's stored fields, and call the derivation. */
static bool attach_to_query(struct derived *d, struct query *query, uint64_t derived_paths,
                            struct bytes *fault) {
  const struct json_paths *stored = d->all->parts[0]->derived_paths;
  FOR_EACH_BIT (i, derived_paths) query->paths.paths[i].n = 0;
  const size_t id = json_paths_include(&query->paths, id_path);
  if (id == JSON_PATHS_MAX) return refuse_too_many(fault);
  FOR_EACH_BIT (i, d->of_root & (d->for_filter | d->for_result)) {
    struct derived_field *f = &d->fields[i];
    f->scan_path = json_paths_include(&query->paths, stored->paths[f->number]);
    if (f->scan_path == JSON_PATHS_MAX) return refuse_too_many(fault);
    d->derivation.read_paths |= bit_at(f->scan_path);
  }
  query_finish(&d->rest, d->all->seed);
  derived_add_implied_parts(d);
  query_set_derivation(query, &d->derivation, id);
  query_finish(query, d->all->seed);
  query->filter_bytes += d->rest.filter_bytes;
  return true;
}

static bool read_selection(struct derived *d, struct selection *s, struct bytes *fault) {
  struct query *query = &s->query;
  uint64_t derived_paths = 0;
  for (size_t i = 0; i < query->paths.n; i++)
    if (is_derived(d, &query->paths.paths[i])) derived_paths |= bit_at(i);
  for (size_t i = 0; i < query->searched_n; i++)
    if ((derived_paths & bit_at(query->searched[i].path)) != 0)
      return refuse(query->paths.paths[query->searched[i].path], fault,
                    "is joined or computed, but search takes only stored fields. Filter it with contains.");
  if (derived_paths == 0 && !groups_by_derived(d, s->grouping)) return true;

  query_move_conditions(query, derived_paths, &d->rest);
  return read_filter(d, d->rest.filter, fault) && read_keys(d, query, derived_paths, fault) &&
         read_columns(d, s->grouping, fault) && attach_to_query(d, query, derived_paths, fault);
}

/* A column of CSV may name any value that a row has. */
static bool read_csv_columns(struct derived *d, const struct json_paths *columns, struct bytes *fault) {
  for (size_t i = 0; i < columns->n; i++) {
    struct target t;
    struct json_path beginning = columns->paths[i];
    if (!is_derived(d, &beginning)) continue;
    if (!follow(d, columns->paths[i], json_path_split(&beginning).n, &t, fault)) return false;
    if (d->fields[t.field].kind == DERIVED_STORED) add_use(d, USE_SHOWN, &t);
  }
  return true;
}

static bool names_join(const struct part *root, const struct json_paths *paths) {
  for (size_t i = 0; i < paths->n; i++)
    if (part_find_join(root, &paths->paths[i]) != NULL) return true;
  return false;
}

bool derived_read(struct relations *all, struct slice compute, bool names_columns, struct bytes *fault) {
  struct part *root = all->parts[0];
  struct selection *s = root->selection;
  if (compute.at == NULL && !names_join(root, &s->query.paths) &&
      !(names_columns && names_join(root, &s->query.fields)) &&
      (s->grouping == NULL || !names_join(root, &s->grouping->paths)))
    return true;

  struct derived *d = all->derived = memory_zalloc(sizeof *d);
  d->all = all;
  all->bytes += sizeof *d;
  return (compute.at == NULL || read_computed_fields(d, json_trim(compute), fault)) &&
         (!names_columns || read_csv_columns(d, &s->query.fields, fault)) && read_selection(d, s, fault);
}

void derived_free(struct derived *d) {
  if (d == NULL) return;
  for (size_t i = 0; i < d->computed_n; i++) {
    bytes_close(&d->computed[i].name);
    bytes_close(&d->computed[i].quoted_name);
  }
  query_close(&d->rest);
  free(d);
}
