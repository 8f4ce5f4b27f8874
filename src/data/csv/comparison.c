#include "csv/comparison.h"

#include "csv/internal.h"
#include "csv/stored_fields.h"
#include "schema/times.h"

#include <ctype.h>

enum { KEY_UNITS = 64, KEY_BYTE_UNITS = 16, FIELD_UNITS = 32 };

/* ---- The names to look for ---- */

/* Appends what is left of a name without its spaces, _, - and capitals. No JSON pointer begins like it. */
static void append_letters(struct slice name, struct bytes *out) {
  bytes_append_string(out, "~");
  for (size_t i = 0; i < name.n; i++)
    if (name.at[i] != ' ' && name.at[i] != '_' && name.at[i] != '-')
      bytes_append(out, &(uint8_t){(uint8_t)tolower((uint8_t)name.at[i])}, 1);
}

/* Adds c->pointer to the names. */
static void seek(struct csv_comparison *c, enum sought role, size_t column) {
  struct sought_name *name = ARRAY_PUSH(c->names);
  *name = (struct sought_name){.role = role, .column = column};
  bytes_append_slice(&name->pointer, slice_of_bytes(&c->pointer));
}

/* True if stored values could change how the column is read. */
static bool depends_on_stored(const struct csv *csv, const struct csv_column *column) {
  if (column->member.n == 0 || column->is_left_out || column->filled == 0) return false;
  if (column->is_guessed_id || (column->path.n > 0 && !column->field.is_listed)) return true;
  /* A schema that lacks the field refuses the rows anyway. */
  const bool is_unknown = csv->options.schema != NULL && column->field.kinds == 0;
  return !column->is_declared && !column->may_be_json && !column->has_times && !is_unknown;
}

/* Seeks the two fields that column i may fill, in these roles: that with its whole name, which is then in
 * c->text, and that at its path. */
static void seek_fields(struct csv_comparison *c, size_t i, enum sought flat, enum sought nested) {
  const struct csv_column *column = &c->csv->columns.all[i];
  c->text.n = c->pointer.n = 0;
  if (column->is_guessed_id)
    bytes_append_slice(&c->text, slice_of_bytes(&column->name));
  else
    json_decode(slice_of_bytes(&column->member), &c->text);
  pointer_append_token(&c->pointer, slice_of_bytes(&c->text));
  seek(c, flat, i);

  c->pointer.n = 0;
  for (size_t step = 0; step < column->path.n; step++) {
    pointer_append_token(&c->pointer, column->path.steps[step].name);
    seek(c, step + 1 < column->path.n ? SOUGHT_PARENT : nested, i);
  }
}

static void seek_column(struct csv_comparison *c, size_t i) {
  const struct csv_column *column = &c->csv->columns.all[i];
  seek_fields(c, i, SOUGHT_FLAT, SOUGHT_NESTED);
  c->unseen_n++;

  /* A column Price would become a new field, and leave each stored price as it is. */
  if (!c->csv->options.changes_documents || column->is_id || column->is_renamed || column->field.is_listed)
    return;
  c->pointer.n = 0;
  append_letters(slice_of_bytes(&c->text), &c->pointer);
  seek(c, SOUGHT_SPELLING, i);
}

static int compare_names(const void *a, const void *b) {
  return slice_compare(slice_of_bytes(&((const struct sought_name *)a)->pointer),
                       slice_of_bytes(&((const struct sought_name *)b)->pointer));
}

/* ---- The key ---- */

/* Finds the columns of the key. Without one of them, no row can find a document. */
static bool find_key_columns(struct csv_comparison *c, const struct json_paths *key) {
  const struct csv_columns *columns = &c->csv->columns;
  assert(key->n <= CSV_KEY_FIELDS_MAX);
  for (size_t i = 0; i < key->n; i++) {
    const struct csv_column *column = csv_find_path(columns, &key->paths[i]);
    if (column == NULL) return false;
    c->keys.columns[i] = (size_t)(column - columns->all);
  }

  for (size_t i = 0; i < key->n; i++) {
    struct stored_field *field = &c->fields[c->keys.columns[i]];
    field->is_key = true;
    field->is_nested_key = field->nested.exists = key->paths[i].n > 1;
    field->flat.exists = key->paths[i].n == 1;
  }
  return true;
}

/* Declared numbers, booleans and times have one spelling, unless a spreadsheet has cut their digits. */
static bool may_have_near_keys(const struct csv_comparison *c, size_t fields_n) {
  for (size_t i = 0; i < fields_n; i++) {
    const struct csv_column *column = &c->csv->columns.all[c->keys.columns[i]];
    if (!column->is_declared || column->kind == CSV_TEXT ||
        (column->kind == CSV_NUMBERS && column->may_lack_digits))
      return true;
  }
  return false;
}

static bool has_guessed_id(const struct csv_comparison *c) {
  return c->keys.fields_n > 0 && c->csv->columns.all[c->keys.columns[0]].is_guessed_id;
}

struct csv_comparison *csv_comparison_new(struct csv *csv, struct csv_key key, uint64_t stored_n) {
  struct csv_comparison *c = memory_zalloc(sizeof *c);
  c->csv = csv;
  c->stored_n = stored_n;
  /* A question may have ended the check before the rows. */
  if (csv->first.at == NULL) return c;
  c->fields_n = csv->columns.n;
  c->fields = memory_zalloc(c->fields_n * sizeof *c->fields);

  /* Rows that are meant to have a key never find documents by their ids. */
  json_paths_add(&c->id, slice_of("id"));
  const struct json_paths *paths = key.paths != NULL ? key.paths : &c->id;
  const bool has_key = (key.paths != NULL || csv->options.by == NULL) && find_key_columns(c, paths);
  for (size_t i = 0; i < csv->columns.n && stored_n > 0; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (depends_on_stored(csv, column) && (!c->fields[i].is_key || column->is_guessed_id)) seek_column(c, i);
    if (has_key && column->risks != 0 && !c->fields[i].is_key) seek_fields(c, i, SOUGHT_RISK, SOUGHT_RISK);
  }
  if (c->names.n > 0) qsort(c->names.at, c->names.n, sizeof *c->names.at, compare_names);
  if (!has_key) return c;

  const bool may_be_near = stored_n > 0 && may_have_near_keys(c, paths->n);
  if (!may_be_near && c->names.n == 0 && !csv->columns.all[c->keys.columns[0]].is_guessed_id) return c;
  c->key = paths;
  c->keys.fields_n = paths->n;
  c->keys.ignores_case = key.ignores_case;
  c->keys.refuses_near = may_be_near && csv->options.near_keys == CSV_NEAR_KEYS_REFUSE;
  memcpy(c->keys.seed, csv->options.seed, sizeof c->keys.seed);
  near_keys_reserve(&c->keys, csv->documents);
  if (stored_n > 0) overwrites_open(&c->overwrites, csv);
  csv_rewind(csv);
  return c;
}

void csv_comparison_free(struct csv_comparison *c) {
  if (c == NULL) return;
  for (size_t i = 0; i < c->fields_n; i++) bytes_close(&c->fields[i].other_spelling);
  for (size_t i = 0; i < c->names.n; i++) bytes_close(&c->names.at[i].pointer);
  free(c->fields);
  ARRAY_CLOSE(c->names);
  bytes_close(&c->pointer);
  bytes_close(&c->text);
  bytes_close(&c->repeated_id);
  json_paths_close(&c->id);
  near_keys_close(&c->keys);
  overwrites_close(&c->overwrites);
  free(c);
}

size_t csv_comparison_bytes(const struct csv_comparison *c) {
  enum { KEY_BYTES = 16, NAME_BYTES = 128 }; /* of a slot; estimate for a name */
  if (c == NULL) return 0;
  return c->fields_n * sizeof *c->fields + (size_t)c->names.capacity * NAME_BYTES +
         (size_t)c->keys.forms.capacity * KEY_BYTES + c->keys.near.capacity + c->keys.own.capacity +
         c->keys.other.capacity + c->keys.form.capacity + c->text.capacity + overwrites_bytes(&c->overwrites);
}

bool csv_comparison_read_keys(struct csv_comparison *c, size_t *budget) {
  while (c->key != NULL && !c->has_read_keys) {
    const enum csv_step step = csv_next_row(c->csv, budget);
    if (step == CSV_MORE) return false;
    if (step == CSV_END) {
      c->has_read_keys = true;
      csv_rewind(c->csv);
      break;
    }

    const bool is_new = near_keys_add_row(&c->keys, c->csv);
    if (c->keys.hash != 0) overwrites_add_row(&c->overwrites, c->csv, c->keys.hash);
    budget_spend(budget, KEY_UNITS + KEY_BYTE_UNITS * c->keys.own.n);
    if (is_new || c->repeated_line > 0 || !has_guessed_id(c)) continue;
    c->repeated_line = c->csv->row.line;
    bytes_append_slice(&c->repeated_id, slice_of_bytes(&c->keys.own));
  }
  return true;
}

enum csv_step csv_comparison_next_key(struct csv_comparison *c, struct slice texts[CSV_KEY_FIELDS_MAX],
                                      size_t *budget) {
  assert(c->has_read_keys);
  enum csv_step step;
  do step = csv_next_row(c->csv, budget);
  while (step == CSV_DOCUMENT && !near_keys_find_texts(&c->keys, c->csv, texts));
  return step;
}

const struct csv_column *csv_comparison_key_column(const struct csv_comparison *c, size_t field) {
  return &c->csv->columns.all[c->keys.columns[field]];
}

/* ---- Stored values ---- */

static bool looks_like_value(struct csv_comparison *c, const struct csv_column *column, struct slice string) {
  c->text.n = 0;
  json_decode(string, &c->text);
  struct bytes ignored = {0};
  const unsigned kinds = KIND_NUMBER | KIND_BOOLEAN | KIND_ARRAY | KIND_OBJECT;
  const bool is_value =
      csv_append_as_kind(c->csv, column, kinds, CSV_DECIMAL_POINT, slice_of_bytes(&c->text), &ignored) ||
      csv_number(slice_of_bytes(&c->text), CSV_DECIMAL_COMMA, false, &ignored);
  bytes_close(&ignored);
  return is_value;
}

static void add_value(struct csv_comparison *c, const struct csv_column *column, struct stored_values *values,
                      struct slice value) {
  const enum json_type type = json_type(value);
  values->kinds |= type == JSON_TRUE || type == JSON_FALSE ? KIND_BOOLEAN : 1U << type;
  if (type == JSON_NUMBER) values->numbers_n++;
  if (type != JSON_STRING) return;

  values->texts_n++;
  const struct slice text = {value.at + 1, value.n - 2};
  if (!values->has_other_text) values->has_other_text = !time_is_date(text) && !time_is_stored(text);
  /* Only a word as short as a boolean can be a value, which spares most strings the test. */
  const bool is_long_word = text.n > strlen("VERDADEIRO") && isalpha((uint8_t)*text.at);
  if (!values->has_value_as_text && text.n > 0 && !is_long_word)
    values->has_value_as_text = looks_like_value(c, column, value);
}

static bool has_values(const struct stored_field *field) {
  return field->flat.all.kinds != 0 || field->nested.all.kinds != 0;
}

/* The walk through one document. */
struct walk {
  struct slice document;
  bool is_matched; /* a row will change it */
  size_t *budget;
};

/* A schema may require a copy of the id under the column's name. Any other value shows a field of its own. */
static void note_id_field(struct csv_comparison *c, struct slice document, struct slice value) {
  struct slice id;
  if (c->has_id_field || !json_member(document, "id", &id)) return;
  if (json_type(id) == JSON_STRING) id = (struct slice){id.at + 1, id.n - 2};
  if (json_type(value) == JSON_STRING) value = (struct slice){value.at + 1, value.n - 2};
  c->has_id_field = !slice_equal(id, value);
  if (c->has_id_field) c->unseen_n--;
}

static void note_value(struct csv_comparison *c, const struct walk *walk, const struct sought_name *name,
                       struct slice value) {
  struct stored_field *field = &c->fields[name->column];
  const struct csv_column *column = &c->csv->columns.all[name->column];
  if (name->role == SOUGHT_RISK) {
    if (walk->is_matched) overwrites_add_stored(&c->overwrites, c->csv, c->keys.hash, name->column, value);
    return;
  }
  if (column->is_guessed_id) {
    if (json_type(value) != JSON_NULL) note_id_field(c, walk->document, value);
    return;
  }

  struct stored_place *place = name->role == SOUGHT_FLAT ? &field->flat : &field->nested;
  place->exists = true;
  if (json_type(value) == JSON_NULL) return;
  if (!has_values(field)) c->unseen_n--;
  /* The values of the rows' own documents decide, once there is one. */
  if (place->matched.kinds == 0) add_value(c, column, &place->all, value);
  if (walk->is_matched) add_value(c, column, &place->matched, value);
}

/* Returns the position of the first name that is c->pointer, if there is any. */
static size_t find_name(const struct csv_comparison *c) {
  const struct slice wanted = slice_of_bytes(&c->pointer);
  return FIRST_WHERE(i, 0, c->names.n, slice_compare(slice_of_bytes(&c->names.at[i].pointer), wanted) >= 0);
}

static bool is_name_at(const struct csv_comparison *c, size_t i) {
  return i < c->names.n && slice_equal(slice_of_bytes(&c->names.at[i].pointer), slice_of_bytes(&c->pointer));
}

/* Notes the stored name in c->text for the columns that spell it differently. */
static void note_spelling(struct csv_comparison *c, size_t *budget) {
  const struct slice stored = slice_of_bytes(&c->text);
  append_letters(stored, &c->pointer);
  for (size_t i = find_name(c); is_name_at(c, i); i++) {
    struct bytes *other = &c->fields[c->names.at[i].column].other_spelling;
    if (other->n > 0 || slice_is(stored, "id")) continue;
    budget_spend(budget, c->fields_n);
    /* A field that some column fills needs no other. */
    if (csv_find_field(&c->csv->columns, stored) == NULL) bytes_append_slice(other, stored);
  }
  c->pointer.n = 0;
}

/* Looks at the fields of the object at c->pointer. */
static void walk_object(struct csv_comparison *c, const struct walk *walk, struct slice object) {
  const size_t pointer_n = c->pointer.n;
  struct slice quoted, value;
  for (struct json_cursor rest = json_open(object); json_next_member(&rest, &quoted, &value);
       c->pointer.n = pointer_n) {
    budget_spend(walk->budget, FIELD_UNITS);
    c->text.n = 0;
    json_decode(quoted, &c->text);
    if (pointer_n == 0 && c->taken_n <= CSV_SAMPLE_DOCUMENTS) note_spelling(c, walk->budget);
    pointer_append_token(&c->pointer, slice_of_bytes(&c->text));

    bool is_parent = false;
    for (size_t i = find_name(c); is_name_at(c, i); i++) {
      const struct sought_name *name = &c->names.at[i];
      budget_spend(walk->budget, 1);
      if (name->role != SOUGHT_PARENT)
        note_value(c, walk, name, value);
      else if (json_type(value) == JSON_OBJECT)
        is_parent = true;
      else if (json_type(value) != JSON_NULL)
        c->fields[name->column].has_other_parent = true;
    }
    if (is_parent) walk_object(c, walk, value);
  }
}

/* Returns true if a row has the document's key. */
static bool take_key(struct csv_comparison *c, struct slice document, size_t *budget) {
  struct json_finder finder;
  if (c->key == &c->id) {
    finder.found[0] = (struct slice){0};
    if (!json_member(document, "id", &finder.found[0])) return false;
    budget_spend(budget, (size_t)(finder.found[0].at - document.at));
  } else {
    json_finder_begin(&finder, c->key, document);
    while (!json_finder_step(&finder, &(size_t){SIZE_MAX})) continue;
    budget_spend(budget, document.n);
  }

  /* A new key gets the type of most keys of the sample. */
  for (size_t i = 0; i < c->key->n && c->taken_n <= CSV_SAMPLE_DOCUMENTS; i++) {
    struct stored_field *field = &c->fields[c->keys.columns[i]];
    struct stored_values *values = field->is_nested_key ? &field->nested.all : &field->flat.all;
    if (finder.found[i].n > 0 && json_type(finder.found[i]) == JSON_STRING) values->texts_n++;
    if (finder.found[i].n > 0 && json_type(finder.found[i]) == JSON_NUMBER) values->numbers_n++;
  }
  const bool is_matched = near_keys_add_stored(&c->keys, finder.found);
  budget_spend(budget, KEY_UNITS + KEY_BYTE_UNITS * c->keys.other.n);
  return is_matched;
}

void csv_comparison_take(struct csv_comparison *c, struct slice document, size_t *budget) {
  assert(c->key == NULL || c->has_read_keys);
  c->taken_n++;
  budget_spend(budget, 1);
  const struct walk walk = {document, c->key != NULL && take_key(c, document, budget), budget};
  const bool is_wanted = walk.is_matched || c->unseen_n > 0 || c->taken_n <= CSV_SAMPLE_DOCUMENTS;
  if (c->names.n == 0 || !is_wanted) return;
  budget_spend(budget, document.n);
  c->pointer.n = 0;
  walk_object(c, &walk, document);
}

/* ---- What it lacks ---- */

bool csv_comparison_lacks_matches(const struct csv_comparison *c) {
  return c->stored_n > 0 && c->keys.unmatched_n > 0 && c->csv->options.changes_documents;
}

bool csv_comparison_lacks_keys(const struct csv_comparison *c) {
  return c->keys.refuses_near && c->keys.unmatched_n > 0;
}

bool csv_comparison_lacks_values(const struct csv_comparison *c) {
  return c->unseen_n > 0;
}

struct slice csv_comparison_next_field(const struct csv_comparison *c, enum csv_fields which,
                                       size_t *position) {
  while (*position < c->names.n) {
    const struct sought_name *name = &c->names.at[(*position)++];
    if (name->role == SOUGHT_SPELLING) continue;
    const bool is_seen = c->csv->columns.all[name->column].is_guessed_id
                             ? c->has_id_field
                             : has_values(&c->fields[name->column]);
    /* A parent has the nested fields within it, and shows whether it is an object. */
    const bool is_top_level = memchr(name->pointer.data + 1, '/', name->pointer.n - 1) == NULL;
    const bool gives_type = name->role == SOUGHT_FLAT || name->role == SOUGHT_NESTED;
    if (which == CSV_ALL_FIELDS ? is_top_level : !is_seen && gives_type)
      return slice_of_bytes(&name->pointer);
  }
  return (struct slice){0};
}

/* ---- The result ---- */

/* True if the first check may have named the column's field otherwise than the stored documents do. */
static bool may_change_name(const struct csv_column *column, const struct stored_field *field) {
  if (field->other_spelling.n > 0 && !has_values(field)) return true;
  if (column->path.n == 0) return false;
  return column->is_nested ? stored_field_is_flat(field) || field->has_other_parent : field->nested.exists;
}

void csv_comparison_apply(struct csv_comparison *c) {
  struct csv *csv = c->csv;
  csv->options.comparison = c;
  csv_rewind(csv);

  /* Most files agree with the stored documents, and need no second check. But a question may have other
   * answers now, or none. */
  bool is_unchanged = c->repeated_line == 0 && !c->has_id_field && !c->overwrites.is_any_found;
  if (csv_count_all_questions(csv) > 0 && c->fields_n > 0 && (c->stored_n > 0 || csv->options.by != NULL))
    is_unchanged = false;
  for (size_t i = 0; i < c->fields_n && is_unchanged; i++)
    is_unchanged = !may_change_name(&csv->columns.all[i], &c->fields[i]) && csv_follow_stored_late(csv, i);
  if (!is_unchanged) csv_restart(csv, c);
}

struct slice csv_refusal(const struct csv *csv) {
  return csv->options.comparison != NULL ? slice_of_bytes(&csv->options.comparison->keys.refusal)
                                         : (struct slice){0};
}
