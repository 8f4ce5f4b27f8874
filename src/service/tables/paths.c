#include "tables/paths.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/node.h"
#include "search/declaration.h"
#include "store/field_index.h"

const char *path_fill_text(struct json_path path, char text[PATH_TEXT_BYTES]) {
  struct bytes whole = {0};
  json_path_append(&path, 0, &whole);
  snprintf(text, PATH_TEXT_BYTES, "%s", bytes_text(&whole));
  bytes_close(&whole);
  return text;
}

bool path_refuse(const struct path_check *p, struct json_path path, unsigned kinds, const char *advice, ...) {
  if (p->error == NULL) return false;
  struct bytes words = {0};
  kinds_append(kinds, &words);
  const char *quote = path.n > 0 ? "\"" : "";
  error_set(p->error, PROBLEM_INVALID_FIELD, "In the strict schema of %.*s, %s%s%s is %s. ",
            (int)p->collection.n, p->collection.at, quote, path.n > 0 ? PATH_TEXT(path) : "the element",
            quote, kinds != 0 ? bytes_text(&words) : "unknown");
  bytes_close(&words);
  const size_t used = strlen(p->error->detail);
  va_list arguments;
  va_start(arguments, advice);
  vsnprintf(p->error->detail + used, sizeof p->error->detail - used, advice, arguments);
  va_end(arguments);
  return false;
}

/* Writes the path with the stars that it lacks, and with the nearest names. Returns false if that is no help.
 */
static bool correct(const struct schema *schema, const struct field_type *at, struct json_path path,
                    bool takes_stars, char text[PATH_TEXT_BYTES]) {
  enum { GUESSES_MAX = 3 };
  const struct json_step element =
      takes_stars ? (struct json_step){slice_of("*"), SIZE_MAX} : (struct json_step){slice_of("0"), 0};
  struct json_step steps[JSON_DEPTH_MAX];
  size_t n = 0, guesses = 0;
  for (size_t i = 0; i < path.n; n++) {
    struct json_step step = path.steps[i];
    bool is_inserted = false;
    if (field_type_of_step(schema, at, &step, takes_stars && n > 0)->kinds == 0) {
      const struct slice nearest = field_type_nearest_field(schema, at, step.name);
      /* Without a similar name, a step into an array may be missing. The given step is then tried again. */
      is_inserted = nearest.n == 0 && !slice_is(step.name, "*");
      step = nearest.n > 0 ? (struct json_step){nearest, SIZE_MAX} : element;
      guesses++;
    }
    if (!is_inserted) i++;
    at = field_type_of_step(schema, at, &step, takes_stars && n > 0);
    if (at->kinds == 0 || guesses > GUESSES_MAX || n == JSON_DEPTH_MAX) return false;
    steps[n] = step;
  }
  path_fill_text((struct json_path){steps, n}, text);
  return true;
}

/* The first `known_n` steps lead to `last`, and the next one leads nowhere. */
static void refuse_unknown(const struct path_check *p, const struct field_type *from, struct json_path path,
                           bool takes_stars, const struct field_type *last, size_t known_n) {
  const struct json_path known = {path.steps, known_n};
  char corrected[PATH_TEXT_BYTES];
  struct bytes names = {0};
  field_type_append_fields(p->schema, last, &names);
  if (p->lacks_field != NULL && last == schema_document_type(p->schema) && known_n == 0)
    *p->lacks_field = true;

  struct old_name old;
  if (last == schema_document_type(p->schema) &&
      schema_find_old_name(p->schema, path.steps[known_n].name, &old)) {
    if (old.is_renamed)
      path_refuse(p, path, 0, "The field was renamed to \"%.*s\". Use the new name.", (int)old.new_name.n,
                  old.new_name.at);
    else
      path_refuse(p, path, 0, "The field was removed from the table.");
  } else if (correct(p->schema, from, path, takes_stars, corrected)) {
    if ((last->kinds & KIND_OBJECT) != 0)
      path_refuse(p, path, 0, "Did you mean \"%s\"?", corrected);
    else
      path_refuse(p, known, last->kinds, "%s, write \"%s\".",
                  takes_stars ? "For its elements" : "To sort by its first element", corrected);
  } else if (names.n > 0) {
    path_refuse(p, path, 0, "Add it to the schema, or use one of the fields there: %s.", bytes_text(&names));
  } else if (known_n > 0) {
    path_refuse(p, known, last->kinds, "It has no \"%s\". Correct that path, or add it to the schema.",
                PATH_TEXT(path));
  } else {
    path_refuse(p, path, 0, "Correct that path, or add it to the schema.");
  }
  bytes_close(&names);
}

const struct field_type *path_follow_step(const struct schema *schema, const struct field_type *from,
                                          struct json_path path, size_t step, enum path_way way) {
  const struct json_step *next = &path.steps[step];
  if (way == PATH_BY_NAME && step > 0 && json_step_is_name(next))
    return field_type_of_name(schema, from, next->name);
  return field_type_of_step(schema, from, next, way != PATH_BY_POSITION && step > 0);
}

const struct field_type *path_follow(const struct path_check *p, const struct field_type *from,
                                     struct json_path path, enum path_way way) {
  const struct field_type *at = from;
  for (size_t i = 0; i < path.n; i++) {
    const struct field_type *last = at;
    at = path_follow_step(p->schema, last, path, i, way);
    if (at->kinds != 0) continue;
    if (p->error == NULL) break;

    /* A name looks into the elements of an array, so the array is not the mistake if they are objects. */
    const struct field_type *elements = field_type_of_element(p->schema, last, FIELD_TYPE_ANY_ELEMENT);
    const bool is_in_elements = way == PATH_BY_NAME && json_step_is_name(&path.steps[i]) &&
                                (last->kinds & KIND_OBJECT) == 0 && (elements->kinds & KIND_OBJECT) != 0;
    refuse_unknown(p, from, path, way != PATH_BY_POSITION, is_in_elements ? elements : last, i);
    break;
  }
  return at;
}

bool path_fits_operand(const struct path_check *p, struct json_path path, unsigned kinds) {
  if (kinds == 0) return false; /* path_follow() has refused the path. */
  return (kinds & KIND_NUMBER) != 0 || path_refuse(p, path, kinds, "An expression takes only numbers.");
}

/* ---- Indexes and searches ---- */

bool paths_fit_index(const struct path_check *p, struct slice name) {
  struct slice fields[INDEX_FIELDS_MAX];
  struct json_paths paths = {0};
  bool fits = true;
  if (slice_is(name, "*")) return true;
  for (size_t i = 0, n = index_name_fields(name, fields); i < n && fits; i++) {
    const char *syntax_error = json_paths_add(&paths, fields[i]);
    if (syntax_error != NULL) continue;
    fits =
        path_follow(p, schema_document_type(p->schema), paths.paths[paths.n - 1], PATH_BY_STAR)->kinds != 0;
  }
  json_paths_close(&paths);
  return fits;
}

bool paths_fit_search(const struct path_check *p, struct slice text) {
  struct search_declaration search;
  struct bytes fault = {0};
  const bool is_valid = search_declaration_parse(&search, text, &fault);
  bool fits = true;
  for (size_t i = 0; is_valid && i < search.paths.n && fits; i++)
    fits = path_follow(p, schema_document_type(p->schema),
                       path_joined(&search.paths.paths[i], search.rests[i]), PATH_BY_STAR)
               ->kinds != 0;
  search_declaration_close(&search);
  bytes_close(&fault);
  return fits;
}

enum schema_result paths_check_declared(struct strict_schema *strict, const struct exchange *x,
                                        struct slice collection, declared_paths_check *fit,
                                        struct slice declared, struct error *error) {
  size_t budget = NODE_TURN_UNITS;
  const enum schema_result loaded = strict_schema_load(strict, x, collection, &budget, error);
  x->call->units += NODE_TURN_UNITS - budget;
  if (loaded != SCHEMA_VALID || strict->held.schema == NULL) return loaded;
  return fit(&(struct path_check){strict->held.schema, collection, error, NULL}, declared) ? SCHEMA_VALID
                                                                                           : SCHEMA_INVALID;
}
