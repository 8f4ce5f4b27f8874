#include "reads/change_check.h"

#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "filter/ambiguity.h"
#include "query/scan.h"
#include "reads/stored_names.h"
#include "tables/computation.h"

enum { NAMED_DOCUMENTS_MAX = 100 }; /* an error lists the names of so many documents, and of its match */

/* A field of a condition whose mark may need a search of the collection, or one that the patch reads. */
struct watched_field {
  const struct condition *condition; /* NULL for the patch */
  enum ambiguity kind;
  struct stored_names names; /* it owns the steps of its path, but not their names */
};

/* The search for any document that meets one condition. */
struct witness_search {
  struct selection selection;
  struct scan scan;
};

struct change_check {
  struct query *query;     /* not owned */
  struct store_view *view; /* not owned */
  struct slice collection; /* not owned */
  ARRAY_OF(struct watched_field) fields;
  struct read_paths patch_paths;

  /* The progress with the current match. */
  enum { STAGE_NEW, STAGE_EVALUATING, STAGE_NAMES, STAGE_SEARCHING, STAGE_LISTING } stage;
  size_t field;                     /* the number of the field that the last three stages work on */
  struct witness_search *search;    /* in STAGE_SEARCHING; owned, or NULL before its first step */
  const struct store_record *named; /* in STAGE_LISTING: the latest document of the view, or NULL */
  size_t named_n;

  struct evaluator evaluator; /* it comes last, since it has its own function to open it */
};

/* ---- The watched fields ---- */

/* `steps` lead to the document or element in which the condition's paths begin. */
static void watch_field(struct change_check *k, const struct condition *c, enum ambiguity kind,
                        const struct json_step *steps, size_t steps_n) {
  if ((c->ambiguities & kind) == 0) return;
  const struct json_path field = kind == AMBIGUITY_OTHER_MISSING ? c->other.field : c->field;
  const struct json_path path = {memory_alloc((steps_n + field.n) * sizeof *steps), steps_n + field.n};
  for (size_t i = 0; i < path.n; i++) path.steps[i] = i < steps_n ? steps[i] : field.steps[i - steps_n];
  *ARRAY_PUSH(k->fields) = (struct watched_field){c, kind, {.path = path}};
}

static void watch_fields(struct change_check *k, const struct filter *filter, struct json_step *steps,
                         size_t steps_n) {
  static const enum ambiguity kinds[] = {AMBIGUITY_MISSING, AMBIGUITY_OTHER_MISSING, AMBIGUITY_MISSPELT,
                                         AMBIGUITY_PERIOD};
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      size_t n = steps_n;
      if (n + c->field.n >= JSON_DEPTH_MAX) continue; /* such a condition has no mark */
      for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) watch_field(k, c, kinds[i], steps, steps_n);
      for (size_t i = 0; i < c->field.n; i++) steps[n++] = c->field.steps[i];
      if (c->op == OPERATOR_ANY) steps[n++] = (struct json_step){slice_of("*"), SIZE_MAX};
      watch_fields(k, c->filters, steps, n);
    }
  }
}

void change_check_add_patch(struct change_check *k, const struct exchange *x, struct slice patch) {
  enum { BYTES_PER_UNIT = 4, SEARCHED_BYTES_MAX = 16 * 1024 * 1024 };
  if (strict_schema_revision(x, k->collection) != 0) return; /* that checks the names itself */
  x->call->units += read_paths_of_patch(&k->patch_paths, patch, x->api->secret);

  for (size_t i = 0; i < k->patch_paths.all.n; i++) {
    const struct json_path *read = &k->patch_paths.all.at[i];
    /* This work cannot pause. Beyond the limit, a field counts as not written, which can only refuse more. */
    if (i * patch.n < SEARCHED_BYTES_MAX) {
      x->call->units += patch.n / BYTES_PER_UNIT;
      if (patch_writes_path(patch, *read)) continue;
    }
    const size_t bytes = read->n * sizeof *read->steps;
    const struct json_path path = {memcpy(memory_alloc(bytes), read->steps, bytes), read->n};
    *ARRAY_PUSH(k->fields) = (struct watched_field){NULL, AMBIGUITY_MISSPELT, {.path = path}};
  }
}

/* Returns k->fields.n if the ambiguity needs no search. */
static size_t find_field(const struct change_check *k, const struct found_ambiguity *found) {
  size_t i = 0;
  while (i < k->fields.n &&
         (k->fields.at[i].condition != found->condition || k->fields.at[i].kind != found->kind))
    i++;
  return i;
}

static void close_field(struct watched_field *field) {
  stored_names_close(&field->names);
  free(field->names.path.steps);
}

/* Takes the current field's mark off its condition, since other documents have shown it to be harmless. */
static void drop_field(struct change_check *k) {
  struct watched_field *field = &k->fields.at[k->field];
  assert((field->kind & AMBIGUITIES_OF_COLLECTIONS) != 0);
  if (field->condition != NULL) query_drop_ambiguities(k->query, field->condition, field->kind);
  close_field(field);
  *field = k->fields.at[--k->fields.n];
}

/* ---- Refusals ---- */

void change_check_refuse_match(struct error *error, const struct store_record *record,
                               const struct found_ambiguity *ambiguity) {
  const struct slice id = store_record_id(record);
  struct bytes message = {0};
  ambiguity_explain(ambiguity, &message);
  error_set(error, PROBLEM_INVALID_PARAMETER, "Nothing was changed: in the document \"%.*s\", %s", (int)id.n,
            id.at, bytes_text(&message));
  bytes_close(&message);
}

/* Refuses a field that no document has. The error offers no isNull, which would take all with a wrong name.
 */
static enum check_verdict list_stored_names(struct change_check *k, const struct store_record *match,
                                            size_t *budget, struct error *error) {
  struct watched_field *field = &k->fields.at[k->field];
  field->names.lists_names = true;
  for (; k->named_n <= NAMED_DOCUMENTS_MAX; k->named_n++) {
    if (*budget == 0) return CHECK_MORE;
    const struct slice after = k->named != NULL ? store_record_id(k->named) : (struct slice){0};
    if (k->named_n > 0 && (k->named = store_view_after(k->view, k->collection, after)) == NULL) break;
    stored_names_search(&field->names, store_record_body(k->named_n > 0 ? k->named : match), budget);
  }

  struct bytes text = {0};
  json_path_append(&field->names.path, 0, &text);
  bytes_append_string(&text, ", which no document has.");
  stored_names_explain(&field->names, &text);
  const char *use = field->kind == AMBIGUITY_MISSPELT ? "filter asks for the absence of" : "filter negates";
  error_set(error, PROBLEM_INVALID_PARAMETER,
            "Nothing was changed: the %s the field %s If the name is right, first store that field in "
            "one document, even as null, or declare it in a table.",
            field->condition != NULL ? use : "patch reads", bytes_text(&text));
  bytes_close(&text);
  return CHECK_REFUSES;
}

/* ---- Searching the collection ---- */

/* Begins to search for a document that has the field, or that has the bound of the period in it. */
static void open_search(struct change_check *k, const struct store *store) {
  static const uint8_t no_seed[JSON_SEED_BYTES]; /* one operand needs no hash table */
  const struct watched_field *field = &k->fields.at[k->field];
  const bool is_period = field->kind == AMBIGUITY_PERIOD;
  struct bytes name = {0}, value = {0}, fault = {0};
  json_path_append(&field->names.path, 0, &name);
  bytes_append_string(&name, is_period ? ":eq" : ":exists");
  if (is_period)
    name_quote(slice_of_bytes(&field->condition->operands[0].text), &value);
  else
    bytes_append_string(&value, "true");

  /* Paths in several levels of `any` may be too long together. Any document is a witness then. */
  k->search = memory_zalloc(sizeof *k->search);
  struct selection *s = &k->search->selection;
  if (!query_add_condition(&s->query, slice_of_bytes(&name), slice_of_bytes(&value), &fault))
    query_close(&s->query);
  query_finish(&s->query, no_seed);
  scan_open_view(&k->search->scan, k->view, store, k->collection, s,
                 &(struct scan_goal){.first = 1, .is_unordered = true});
  bytes_close(&name);
  bytes_close(&value);
  bytes_close(&fault);
}

static void close_search(struct change_check *k) {
  if (k->search == NULL) return;
  const struct store_view *view = scan_close(&k->search->scan);
  assert(view == k->view);
  selection_close(&k->search->selection);
  free(k->search);
  k->search = NULL;
}

static enum check_verdict search_collection(struct change_check *k, const struct store *store,
                                            const struct store_record *match, size_t *budget,
                                            struct error *error) {
  if (k->search == NULL) open_search(k, store);
  const enum scan_result found = scan_next(&k->search->scan, budget);
  if (found == SCAN_MORE) return CHECK_MORE;
  close_search(k);

  const enum ambiguity kind = k->fields.at[k->field].kind;
  if (found == SCAN_END && kind != AMBIGUITY_PERIOD) {
    k->stage = STAGE_LISTING;
    return CHECK_MORE;
  }
  if (found == SCAN_MATCH && kind != AMBIGUITY_MISSPELT) {
    change_check_refuse_match(error, match, &k->evaluator.ambiguity);
    return CHECK_REFUSES;
  }

  /* The match is checked again, since the harmless ambiguity may have hidden another. */
  drop_field(k);
  k->stage = STAGE_NEW;
  return CHECK_MORE;
}

/* ---- The check ---- */

struct change_check *change_check_new(struct query *query, struct store_view *view, struct slice collection) {
  struct change_check *k = memory_alloc(sizeof *k);
  struct json_step steps[JSON_DEPTH_MAX];
  memset(k, 0, offsetof(struct change_check, evaluator));
  k->query = query;
  k->view = view;
  k->collection = collection;
  evaluator_open(&k->evaluator, query);
  k->evaluator.checks_ambiguities = true;
  watch_fields(k, query->filter, steps, 0);
  return k;
}

static enum check_verdict evaluate_match(struct change_check *k, const struct store_record *match,
                                         size_t *budget, struct error *error) {
  const struct found_ambiguity *found = &k->evaluator.ambiguity;
  const enum evaluation evaluation = evaluator_step(&k->evaluator, budget);
  if (evaluation == EVALUATION_MORE) return CHECK_MORE;
  if (evaluation == EVALUATION_FAILS || found->condition == NULL) {
    k->stage = STAGE_NAMES;
    return CHECK_MORE;
  }

  k->field = find_field(k, found);
  if (k->field < k->fields.n) {
    k->stage = STAGE_SEARCHING;
    return CHECK_MORE;
  }
  change_check_refuse_match(error, match, found);
  return CHECK_REFUSES;
}

/* Looks for the next field whose absence the filter asks for, and for a similar name. */
static enum check_verdict compare_names(struct change_check *k, const struct store_record *match,
                                        size_t *budget) {
  while (k->field < k->fields.n && k->fields.at[k->field].kind != AMBIGUITY_MISSPELT) k->field++;
  if (k->field == k->fields.n) {
    k->stage = STAGE_NEW;
    return CHECK_PASSES;
  }

  struct stored_names *names = &k->fields.at[k->field].names;
  if (stored_names_search(names, store_record_body(match), budget))
    drop_field(k);
  else if (names->similar[0] != '\0')
    k->stage = STAGE_SEARCHING;
  else
    k->field++;
  return CHECK_MORE;
}

enum check_verdict change_check_match(struct change_check *k, const struct store *store,
                                      const struct store_record *match, size_t *budget, struct error *error) {
  enum check_verdict verdict = CHECK_MORE;
  while (verdict == CHECK_MORE && *budget > 0) {
    switch (k->stage) {
    case STAGE_NEW:
      /* No value shows a misspelt absence, so that mark alone needs no evaluation. */
      k->stage =
          (k->query->ambiguities & ~(unsigned)AMBIGUITY_MISSPELT) != 0 ? STAGE_EVALUATING : STAGE_NAMES;
      k->field = 0;
      evaluator_begin(&k->evaluator, store_record_body(match));
      break;
    case STAGE_EVALUATING:
      verdict = evaluate_match(k, match, budget, error);
      break;
    case STAGE_NAMES:
      verdict = compare_names(k, match, budget);
      break;
    case STAGE_SEARCHING:
      verdict = search_collection(k, store, match, budget, error);
      break;
    case STAGE_LISTING:
      verdict = list_stored_names(k, match, budget, error);
      break;
    }
  }
  return verdict;
}

size_t change_check_memory_bytes(const struct change_check *k) {
  if (k == NULL) return 0;
  size_t bytes =
      sizeof *k + (k->search != NULL ? sizeof *k->search + scan_memory_bytes(&k->search->scan) : 0);
  return bytes + k->fields.n * (sizeof *k->fields.at + sizeof(struct json_step[JSON_DEPTH_MAX]));
}

void change_check_free(struct change_check *k) {
  if (k == NULL) return;
  close_search(k);
  for (size_t i = 0; i < k->fields.n; i++) close_field(&k->fields.at[i]);
  free(k->fields.at);
  read_paths_close(&k->patch_paths);
  evaluator_close(&k->evaluator);
  free(k);
}
