/* A column such as address.city fills the field city within the object address, since filters, indexes and
 * exports mean that by the name. Abbreviations have dots too, as in Art.-Nr., so a name nests only if each of
 * its parts is a word. The schema, the stored documents and the key's index come before that rule. */
#include "csv/internal.h"
#include "csv/stored_fields.h"

#include "base/utf8.h"

#include <utf8proc.h>

/* ---- Names ---- */

enum name_form { NAME_OF_FIELD, NAME_OF_PATH, NAME_OF_ELEMENTS };

/* True for a letter that only letters, accents, digits, _ and - follow. */
static bool is_word(struct slice text) {
  for (size_t i = 0, n; i < text.n; i += n) {
    bool is_valid;
    n = utf8_take(text.at + i, text.n - i, &is_valid);
    if (!is_valid) return false;
    const utf8proc_category_t category = utf8proc_category((utf8proc_int32_t)utf8_code_point(text.at + i, n));
    const bool is_letter = category >= UTF8PROC_CATEGORY_LU && category <= UTF8PROC_CATEGORY_LO;
    const bool is_mark_or_digit = category >= UTF8PROC_CATEGORY_MN && category <= UTF8PROC_CATEGORY_ND;
    if (!is_letter && (i == 0 || !(is_mark_or_digit || text.at[i] == '_' || text.at[i] == '-'))) return false;
  }
  return text.n > 0;
}

/* Returns the steps of a dotted name or a JSON pointer, which the caller frees. n is 0 if it is neither. */
static struct json_path parse_path(struct slice name) {
  struct json_paths paths;
  paths.n = 0;
  return json_paths_add(&paths, name) == NULL ? paths.paths[0] : (struct json_path){0};
}

static enum name_form form_of_dotted(const struct json_path *path) {
  if (path->n < 2 || !is_word(path->steps[0].name)) return NAME_OF_FIELD;
  enum name_form form = NAME_OF_PATH;
  for (size_t i = 1; i < path->n; i++) {
    if (!json_step_is_name(&path->steps[i]))
      form = NAME_OF_ELEMENTS;
    else if (!is_word(path->steps[i].name))
      return NAME_OF_FIELD;
  }
  return form;
}

bool csv_name_looks_like_path(struct slice name) {
  const struct json_path path = parse_path(name);
  const bool is_path = path.n > 1 && (*name.at == '/' || form_of_dotted(&path) != NAME_OF_FIELD);
  free(path.steps);
  return is_path;
}

void csv_set_renamed_field(struct csv_column *column, struct slice field) {
  const struct json_path path = *field.at == '/' ? parse_path(field) : (struct json_path){0};
  column->is_one_field = path.n == 1;
  csv_set_field(column, column->is_one_field ? path.steps[0].name : field);
  free(path.steps);
}

struct csv_column *csv_find_path(const struct csv_columns *columns, const struct json_path *path) {
  if (path->n == 1) return csv_find_field(columns, path->steps[0].name);
  for (size_t i = 0; i < columns->n; i++)
    if (json_path_equal(&columns->all[i].path, path)) return &columns->all[i];
  return NULL;
}

/* ---- Questions ---- */

static void offer_renaming(const struct csv *csv, struct csv_question *question, size_t i, struct slice field,
                           const char *effect) {
  struct bytes *value = &csv_offer(question, "rename", CSV_ADDS, (struct slice){0}, "%s", effect)->value;
  csv_append_column_name(csv, i, value);
  bytes_append_string(value, "=");
  bytes_append_slice(value, field);
}

/* Starts a question about column i, which has a path, and offers to keep its values out of objects. */
static struct csv_question *ask_about_path(struct csv *csv, size_t i, const char *reason) {
  const struct csv_column *column = &csv->columns.all[i];
  struct csv_question *question = csv_ask(csv, csv->columns.line, "has the column %s, %s",
                                          csv_show(slice_of_bytes(&column->name)).text, reason);
  bytes_append_slice(&question->column, slice_of_bytes(&column->name));

  /* Filters take a name with dots for a path, so the first choice has none. */
  struct bytes field = {0};
  for (size_t step = 0; step < column->path.n; step++) {
    const struct slice name = column->path.steps[step].name;
    if (slice_is(name, "*")) continue;
    if (field.n > 0) bytes_append_string(&field, "_");
    bytes_append_slice(&field, name);
  }
  if (csv_find_field(&csv->columns, slice_of_bytes(&field)) == NULL)
    offer_renaming(csv, question, i, slice_of_bytes(&field),
                   "store it in one field, with a name without dots");

  field.n = csv->cell.n = 0;
  json_decode(slice_of_bytes(&column->member), &csv->cell);
  pointer_append_token(&field, slice_of_bytes(&csv->cell));
  offer_renaming(csv, question, i, slice_of_bytes(&field),
                 "store it in one field, and keep the dots in its name");
  csv_offer_column(csv, question, "skip", i, "leave this column out");
  bytes_close(&field);
  return question;
}

/* ---- The decision ---- */

void csv_decide_nesting(struct csv *csv, size_t i, size_t *budget) {
  struct csv_column *column = &csv->columns.all[i];
  if (column->member.n == 0 || column->is_left_out || column->is_one_field) return;
  budget_spend(budget, column->member.n);
  csv->cell.n = 0;
  json_decode(slice_of_bytes(&column->member), &csv->cell);
  const struct slice name = {bytes_text(&csv->cell), csv->cell.n};

  /* Without this, the export's a.b would come back as a field whose name begins with an apostrophe. */
  if (*name.at == '\'' && !csv->options.exported && !column->is_renamed &&
      csv_name_looks_like_path((struct slice){name.at + 1, name.n - 1})) {
    struct csv_question *question =
        csv_ask(csv, csv->columns.line, "has the column %s, with an apostrophe as Coracle's exports add it",
                csv_show(name).text);
    csv_offer(question, "exported", CSV_SETS, slice_of("true"),
              "Coracle exported this file; remove such apostrophes");
    offer_renaming(csv, question, i, name, "keep the apostrophe in the field's name");
    return;
  }

  /* Only an export or the option `rename` means a JSON pointer by a name such as /a/b. */
  const bool is_pointer = *name.at == '/';
  if (is_pointer ? !csv->options.exported && !column->is_renamed : memchr(name.at, '.', name.n) == NULL)
    return;
  column->path = parse_path(name);
  if (column->path.n < 2) {
    free(column->path.steps);
    column->path = (struct json_path){0};
    return;
  }

  const struct schema *schema = csv->options.schema;
  const struct stored_field *stored = csv_stored_field(csv, i);
  if (schema != NULL && schema_summarize_field(schema, name, budget).is_listed) return;
  if (stored != NULL && stored_field_is_flat(stored)) return;
  const bool is_known = (stored != NULL && stored->nested.exists) ||
                        (schema != NULL && schema_summarize_path(schema, &column->path, budget).is_listed);

  const enum name_form form = is_pointer || is_known ? NAME_OF_PATH : form_of_dotted(&column->path);
  if (form == NAME_OF_ELEMENTS)
    ask_about_path(csv, i, "which names elements of an array, but a column cannot fill those");
  else if (form == NAME_OF_PATH && stored != NULL && stored->has_other_parent)
    ask_about_path(csv, i,
                   "which names a field within an object, but stored documents have another value in place "
                   "of that object");
  else
    column->is_nested = form == NAME_OF_PATH;
}

/* ---- The tree ---- */

/* Returns the child of that name, which is added as the last one if it is new or has no name. */
static uint32_t find_child(struct csv_columns *columns, uint32_t parent, struct slice name, size_t column,
                           size_t *budget) {
  uint32_t last = 0;
  for (uint32_t child = columns->tree.at[parent].first_child; child != 0;
       child = columns->tree.at[child].next_sibling) {
    budget_spend(budget, 1);
    const struct slice other = columns->tree.at[child].name;
    if (name.at != NULL && other.at != NULL && slice_equal(other, name)) return child;
    last = child;
  }

  const uint32_t added = columns->tree.n;
  *ARRAY_PUSH(columns->tree) = (struct csv_branch){.name = name, .column = column};
  if (last == 0)
    columns->tree.at[parent].first_child = added;
  else
    columns->tree.at[last].next_sibling = added;
  return added;
}

/* True if the field of the first path is that of the second, or has it within. */
static bool leads_to(const struct json_path *path, const struct json_path *longer) {
  return path->n <= longer->n && json_path_equal(path, &(struct json_path){longer->steps, path->n});
}

/* Asks, and returns true, if another column or the id fills an object on the path of the nested column i. */
static bool ask_about_parent(struct csv *csv, size_t i, size_t *budget) {
  const struct csv_columns *columns = &csv->columns;
  const struct json_path *path = &columns->all[i].path;
  budget_spend(budget, 2 * columns->n);
  const struct csv_column *parent = csv_find_field(columns, path->steps[0].name);
  for (size_t j = 0; j < columns->n && parent == NULL; j++)
    if (j != i && columns->all[j].is_nested && leads_to(&columns->all[j].path, path))
      parent = &columns->all[j];

  if (parent != NULL) {
    struct csv_question *question = ask_about_path(csv, i, "which names a field within the column ");
    bytes_append_string(&question->sentence, csv_show(slice_of_bytes(&parent->name)).text);
    return true;
  }
  if (!slice_is(path->steps[0].name, "id")) return false;
  ask_about_path(csv, i, "which names a field within the id, but an id cannot be an object");
  return true;
}

void csv_build_tree(struct csv *csv, size_t *budget) {
  struct csv_columns *columns = &csv->columns;
  bool has_nested = false;
  for (size_t i = 0; i < columns->n; i++) {
    if (columns->all[i].is_nested && ask_about_parent(csv, i, budget)) columns->all[i].is_nested = false;
    if (columns->all[i].is_nested) has_nested = true;
  }
  if (!has_nested) return;

  *ARRAY_PUSH(columns->tree) = (struct csv_branch){0};
  for (size_t i = 0; i < columns->n; i++) {
    const struct csv_column *column = &columns->all[i];
    if (!column->is_nested) find_child(columns, 0, (struct slice){0}, i, budget);
    uint32_t parent = 0;
    for (size_t step = 0; column->is_nested && step < column->path.n; step++)
      parent = find_child(columns, parent, column->path.steps[step].name, i, budget);
  }
}
