#include "reads/expansion.h"

#include <stdlib.h>

#include "api/access.h"
#include "base/memory.h"
#include "reads/overlay.h"
#include "store/references.h"

static bool is_star(const struct json_step *step) {
  return slice_is(step->name, "*");
}

/* ---- Parsing ---- */

static bool add_expansion(struct expansions *all, struct slice item, struct error *error) {
  const char *colon = item.n > 0 ? memrchr(item.at, ':', item.n) : NULL;
  if (colon == NULL)
    return error_set(error, PROBLEM_INVALID_PARAMETER,
                     "The parameter expand has \"%.*s\"; it takes fields with the collections that their ids "
                     "refer to, as in expand=user:users,lines.*.product:products.",
                     (int)item.n, item.at);
  if (all->n == EXPANSIONS_MAX)
    return error_set(error, PROBLEM_INVALID_PARAMETER,
                     "The parameter expand has more than %d fields; give fewer fields.", EXPANSIONS_MAX);
  const struct slice field = {item.at, (size_t)(colon - item.at)},
                     collection = {colon + 1, item.n - field.n - 1};
  if (!collection_name_is_valid(collection))
    return error_set(error, PROBLEM_INVALID_COLLECTION,
                     "The parameter expand names an invalid collection. %s", invalid_collection_detail);

  struct expansion *added = &all->all[all->n++];
  struct bytes name = {0}, message = {0};
  const bool is_field = query_read_field(&all->paths, "expand", field, &added->field, &name, &message);
  if (!is_field) error_set(error, PROBLEM_INVALID_PARAMETER, "%s", bytes_text(&message));
  json_append_string(&added->name, slice_of_bytes(&name));
  bytes_append_slice(&added->collection, collection);
  bytes_close(&name);
  bytes_close(&message);
  if (!is_field) return false;

  size_t stars = 0;
  for (size_t i = 0; i < added->field.rest.n; i++)
    if (is_star(&added->field.rest.steps[i])) stars++;
  if (stars > EXPANSION_STARS_MAX)
    return error_set(error, PROBLEM_INVALID_PARAMETER,
                     "A field of the parameter expand can have at most %d *.", EXPANSION_STARS_MAX);
  for (const struct expansion *earlier = all->all; earlier < added; earlier++)
    if (slice_equal(slice_of_bytes(&earlier->name), slice_of_bytes(&added->name)))
      return error_set(error, PROBLEM_INVALID_PARAMETER,
                       "The parameter expand has the field %.*s twice; give it once.", (int)field.n,
                       field.at);
  return true;
}

struct expansions *expansions_parse(struct slice list, struct error *error) {
  struct expansions *all = memory_zalloc(sizeof *all);
  for (struct slice rest = list.n > 0 ? list : slice_of(""), item; query_next_item(&rest, &item);) {
    if (add_expansion(all, item, error)) continue;
    expansions_free(all);
    return NULL;
  }
  return all;
}

void expansions_free(struct expansions *all) {
  if (all == NULL) return;
  for (size_t i = 0; i < all->n; i++) {
    bytes_close(&all->all[i].name);
    bytes_close(&all->all[i].collection);
  }
  json_paths_close(&all->paths);
  free(all);
}

bool expansions_check_access(const struct expansions *all, const struct exchange *x, struct error *error) {
  for (size_t i = 0; all != NULL && i < all->n; i++)
    if (!access_check(x, NEED_READ, slice_of_bytes(&all->all[i].collection), error)) return false;
  return true;
}

/* ---- Expanding ---- */

void expander_begin(struct expander *e, const struct expansions *expansions,
                    const struct store_record *record, struct reading *r) {
  e->expansions = expansions;
  e->needs_checks = overlay_owns(record);
  e->at = 0;
  e->stage = EXPANDER_FINDS;
  if (e->finder == NULL) e->finder = memory_zalloc(sizeof *e->finder);
  json_finder_begin(e->finder, &expansions->paths, store_record_body(record));
  bytes_append_string(&r->text, ",\"expanded\":{");
}

/* Returns the id that e->value stands for, or an empty slice. */
static struct slice id_of_value(struct expander *e) {
  return reference_id_of_value(e->value, &e->id) == REFERENCE_ID ? slice_of_bytes(&e->id) : (struct slice){0};
}

/* Appends the document that e->value refers to, or null. Returns false if the reading has failed. */
static bool look_up(struct expander *e, struct reading *r, const struct exchange *x, size_t *budget) {
  enum { LOOKUP_UNITS = 256, COPIED_PER_UNIT = 16 };
  const struct slice collection = slice_of_bytes(&e->expansions->all[e->at].collection), id = id_of_value(e);
  if (++r->lookups > READING_LOOKUPS_MAX)
    return reading_fail(r, "The request expands more than %s values. Ask for fewer documents or expansions.",
                        GROUPED(READING_LOOKUPS_MAX));
  if (id.n > 0 && r->on_lookup != NULL) r->on_lookup(r, collection, id);
  const struct store_record *record =
      id.n > 0 ? overlay_get(r, x, collection, id, e->needs_checks, budget) : NULL;
  const struct slice text = record != NULL ? store_record_body(record) : slice_of("null");
  bytes_append_slice(&r->text, text);
  reading_digest_document(r, record, budget);
  budget_spend(budget, LOOKUP_UNITS + id.n + text.n / COPIED_PER_UNIT);
  return !r->has_failed;
}

/* Opens the array for the * that e->value has reached. It stays empty if that value is no array. */
static void open_array(struct expander *e, const struct json_path *rest, struct bytes *out) {
  const bool is_array = e->value.at != NULL && json_type(e->value) == JSON_ARRAY;
  json_values_begin(&e->arrays[e->depth].elements, (struct json_path){rest->steps, 0},
                    is_array ? e->value : (struct slice){0}, true);
  e->arrays[e->depth++].step = e->step + 1;
  bytes_append_string(out, "[");
}

/* Goes to the next element of the innermost array, or closes that array. */
static void move_in_array(struct expander *e, const struct json_path *rest, struct bytes *out,
                          size_t *budget) {
  struct json_values *elements = &e->arrays[e->depth - 1].elements;
  const size_t from = e->arrays[e->depth - 1].step;
  const enum json_values_result result = json_values_next(elements, budget);
  if (result == JSON_VALUES_END) {
    bytes_append_string(out, "]");
    e->depth--;
  } else if (result == JSON_VALUES_NEXT) {
    if (out->data[out->n - 1] != '[') bytes_append_string(out, ",");
    for (e->step = from; e->step < rest->n && !is_star(&rest->steps[e->step]);) e->step++;
    json_values_begin(&e->within, (struct json_path){rest->steps + from, e->step - from}, elements->value,
                      false);
    e->stage = EXPANDER_FOLLOWS;
  }
}

bool expander_step(struct expander *e, struct reading *r, const struct exchange *x, size_t *budget) {
  enum { STAGE_UNITS = 4 };
  while (e->at < e->expansions->n) {
    if (*budget == 0 || !reading_require_space(r)) return false;
    const struct expansion *expansion = &e->expansions->all[e->at];
    const struct json_path *rest = &expansion->field.rest;
    switch (e->stage) {
    case EXPANDER_FINDS:
      if (json_finder_step(e->finder, budget)) e->stage = EXPANDER_BEGINS;
      break;
    case EXPANDER_BEGINS:
      if (e->at > 0) bytes_append_string(&r->text, ",");
      bytes_append_slice(&r->text, slice_of_bytes(&expansion->name));
      bytes_append_string(&r->text, ":");
      e->value = e->finder->found[expansion->field.path];
      e->step = 0;
      e->stage = EXPANDER_ARRIVES;
      break;
    case EXPANDER_ARRIVES:
      if (e->step < rest->n)
        open_array(e, rest, &r->text);
      else if (!look_up(e, r, x, budget))
        return false;
      /* An array was opened or an id was expanded. Either way, the innermost array's next element is due. */
      e->stage = EXPANDER_MOVES;
      break;
    case EXPANDER_MOVES:
      if (e->depth > 0) {
        move_in_array(e, rest, &r->text, budget);
      } else {
        /* No array is open, so this expansion is complete. */
        e->at++;
        e->stage = EXPANDER_BEGINS;
      }
      break;
    case EXPANDER_FOLLOWS: {
      const enum json_values_result result = json_values_next(&e->within, budget);
      if (result == JSON_VALUES_MORE) break;
      e->value = result == JSON_VALUES_NEXT ? e->within.value : (struct slice){0};
      e->stage = EXPANDER_ARRIVES;
      break;
    }
    }
    budget_spend(budget, STAGE_UNITS);
  }
  bytes_append_string(&r->text, "}");
  return true;
}

void expander_close(struct expander *e) {
  for (size_t i = 0; i < EXPANSION_STARS_MAX; i++) json_values_close(&e->arrays[i].elements);
  json_values_close(&e->within);
  bytes_close(&e->id);
  free(e->finder);
  e->finder = NULL;
}
