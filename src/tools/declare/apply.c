/* Carries out a plan: dry runs first, then the steps by their phases, and the wait for the builds. */
#include "declare/declarations.h"
#include "requests/references.h"
#include "requests/schemas.h"
#include "schema/completion.h"
#include "schema/extensions.h"
#include "store/field_index.h"
#include "tables/paths.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <stdio.h>

enum { POLL_STEP_MS = 10, POLL_MAX_MS = 500, NOTICE_AFTER_POLLS = 20 };

struct applier {
  struct client *client;
  const struct document_options *options;
  const struct plan *plan;
  struct bytes path, title;              /* of the declaration at hand; owned */
  size_t done_n;                         /* steps */
  bool is_skipped[CLIENT_NODES_MAX + 1]; /* for each address: a warning has named it */
};

static bool is_allowed(const struct applier *a, const struct step *step) {
  return step->phase != PHASE_NEVER && (a->options->prune || !step->needs_prune);
}

static void turn_to(struct applier *a, const struct declared *item) {
  a->path.n = a->title.n = 0;
  if (item->kind == DECLARED_INDEX)
    append_index_path(slice_of(item->collection), slice_of(item->name), &a->path);
  if (item->kind == DECLARED_SEARCH) append_search_path(slice_of(item->collection), &a->path);
  if (item->kind == DECLARED_REFERENCE)
    append_reference_path(slice_of(item->collection), slice_of(item->name), &a->path);
  declared_append_title(item, &a->title);
  bytes_printf(&a->title, " of %s", item->collection);
}

static enum outcome send_request(struct applier *a, const char *method, const char *json) {
  const struct http_client_call call = {
      .method = method, .url = bytes_text(&a->path), .json = json, .timeout_ms = RETRY_ATTEMPT_MS};
  return retry_request(a->client, call, a->options->timeout_ms);
}

struct schema_request step_schema_request(const struct document_options *options, const struct step *step) {
  const struct declared *wanted = step->wanted, *present = step->present;
  const bool is_table = will_be_table(wanted, present, options->prune);
  /* A table whose keywords are only notes stays so without a parameter. */
  const bool sets_extended =
      wanted->names_extended && schema_text_has_extensions(slice_of_bytes(&wanted->json));
  /* Only --prune may make a strict schema plain. */
  const bool is_present_strict = present != NULL && present->is_strict;
  return (struct schema_request){
      .collection = wanted->collection,
      .keep_existing = options->keep_existing || wanted->keeps_existing,
      .fill = options->fill && is_table && !wanted->keeps_existing,
      .strict = wanted->is_strict,
      .no_strict = !wanted->is_strict && (is_present_strict ? options->prune : wanted->names_plain),
      .table = wanted->is_table,
      .no_table = !is_table && present != NULL && present->is_table,
      .extended = sets_extended && wanted->is_extended,
      .no_extended = sets_extended && !wanted->is_extended && !has_keywords_as_notes(present),
      .formats = wanted->names_formats && wanted->has_formats,
      .no_formats = wanted->names_formats && !wanted->has_formats,
      .was_stored = wanted->was_stored,
  };
}

/* The node's advice names parameters, which the file has as fields. */
static void name_fields(struct client *client) {
  static const char *const fields[][2] = {{"table=true", "\"table\": true"},
                                          {"strict=true", "\"strict\": true"},
                                          {"strict=false", "\"strict\": false"},
                                          {"formats=true", "\"formats\": true"},
                                          {"formats=false", "\"formats\": false"}};
  if (!reply_has_error_code(&client->reply, "invalid_schema")) return;
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
    reword_error(client, fields[i][0], fields[i][1]);
}

/* Appends the reason why a dry run has found no room for the filling. Returns false if it has room. */
static bool append_lack_of_room(struct slice check, struct bytes *out) {
  if (json_type(field_of(check, "no_room")) != JSON_STRING) return false;
  struct bytes text = {0};
  terminal_show(text_of(check, "no_room", &text), SIZE_MAX, out);
  bytes_close(&text);
  return true;
}

void step_describe_filling(struct client *client, const struct document_options *options,
                           const struct step *step, struct bytes *out) {
  if (step->phase != PHASE_STRICT || !will_be_table(step->wanted, step->present, options->prune)) return;
  struct schema_request request = step_schema_request(options, step);
  request.dry_run = true;
  request.fill = true;
  if (declare_schema(client, &request, slice_of_bytes(&step->wanted->json), options->timeout_ms) !=
      OUTCOME_DONE) {
    name_fields(client);
    bytes_printf(out, "    warning: the documents to fill were not counted: %s\n", client->error);
    client->error[0] = '\0';
    return;
  }
  const struct slice check = response_of(client, JSON_OBJECT);
  if (number_of(check, "incomplete") > 0) {
    bytes_append_string(out, "    fill ");
    append_incomplete_documents(check, out);
    bytes_append_string(out, "; with --fill\n");
  }
  append_old_values(check, "    ", false, out);
  struct bytes reason = {0};
  if (append_lack_of_room(check, &reason))
    bytes_printf(out, "    warning: the backfill would be refused now. %s\n", bytes_text(&reason));
  bytes_close(&reason);
  if (number_of(check, "violations") > 0)
    bytes_printf(out, "    warning: it rejects %s of %s documents\n", GROUPED(number_of(check, "violations")),
                 GROUPED(number_of(check, "checked")));
}

static enum outcome require_room(struct client *client, struct slice check) {
  struct bytes reason = {0};
  if (!append_lack_of_room(check, &reason)) return OUTCOME_DONE;
  client_fail(client, "nothing was changed. %s", bytes_text(&reason));
  bytes_close(&reason);
  return OUTCOME_FAILED;
}

static enum outcome put_schema(struct applier *a, const struct step *step, bool is_dry_run) {
  struct client *client = a->client;
  struct schema_request request = step_schema_request(a->options, step);
  request.dry_run = is_dry_run;
  const enum outcome outcome =
      declare_schema(client, &request, slice_of_bytes(&step->wanted->json), a->options->timeout_ms);
  name_fields(client);
  const struct slice check = response_of(client, JSON_OBJECT);
  if (outcome == OUTCOME_DONE && !is_dry_run && !a->plan->is_quiet) print_filling(&request, check);
  if (number_of(check, "violations") == 0)
    return outcome == OUTCOME_DONE ? require_room(client, check) : outcome;
  if (!a->plan->is_quiet) print_schema_violations(check);
  client_fail(client, "it rejects %s of %s documents; correct them%s",
              GROUPED(number_of(check, "violations")), GROUPED(number_of(check, "checked")),
              advice_on_violations(check));
  return OUTCOME_CONFLICT;
}

static enum outcome put_search(struct applier *a, const struct declared *search) {
  char *json = memory_strndup((const char *)search->json.data, search->json.n);
  const enum outcome outcome = send_request(a, "PUT", json);
  free(json);
  if (outcome == OUTCOME_DONE) print_index_warning(a->client);
  return outcome;
}

static struct reference reference_of(const struct declared *item) {
  return (struct reference){.collection = slice_of(item->collection),
                            .field = slice_of(item->name),
                            .to = slice_of(item->to),
                            .on_delete = item->on_delete};
}

static enum outcome put_reference(struct applier *a, const struct declared *item, bool is_dry_run) {
  const struct reference reference = reference_of(item);
  const enum outcome outcome =
      declare_reference(a->client, a->options->timeout_ms, &reference, item->was_stored, is_dry_run);
  /* The node warns of an unknown collection, but one that the file names is no misspelling. */
  if (outcome == OUTCOME_DONE && !is_dry_run && !declarations_name_collection(a->plan->file, reference.to))
    print_reference_warnings(a->client);
  return outcome;
}

/* The check for duplicates may outlast --timeout, as long as it advances. */
static enum outcome put_index(struct applier *a, const struct declared *index, bool is_unique,
                              bool has_caseless_order) {
  const struct unique_request unique = is_unique ? declared_uniqueness(index) : (struct unique_request){0};
  for (uint64_t left_before = UINT64_MAX;;) {
    const enum outcome outcome = index_declare(a->client, a->options, slice_of(index->collection),
                                               slice_of(index->name), unique, has_caseless_order);
    if (outcome == OUTCOME_DONE) print_index_warning(a->client);
    /* The message of index_declare() says that nothing was changed, which ignores the earlier steps. */
    if (json_type(field_of(response_of(a->client, JSON_OBJECT), "documents")) == JSON_ARRAY)
      client_fail(a->client, "the index cannot be unique. Change or delete these documents, and repeat the "
                             "command; there may be more");
    const struct slice check = field_of(response_of(a->client, JSON_OBJECT), "check");
    const uint64_t left = number_of(check, "documents_left");
    if (outcome != OUTCOME_UNAVAILABLE || json_type(check) != JSON_OBJECT || left >= left_before)
      return outcome;
    fprintf(a->plan->is_quiet ? stderr : stdout, "Checking %s for duplicates: %s documents are left.\n",
            bytes_text(&a->title), GROUPED(left));
    fflush(stdout);
    left_before = left;
  }
}

/* It may be gone already, since an attempt whose response was lost may have removed it. */
static enum outcome remove_declared(struct applier *a, const struct declared *item) {
  static const char *const codes[] = {"index_not_found", "schema_not_found", "search_not_found",
                                      "reference_not_found"};
  const enum outcome outcome =
      item->kind == DECLARED_SCHEMA
          ? request_schema(a->client, item->collection, a->options->timeout_ms, "DELETE", "", NULL)
          : send_request(a, "DELETE", NULL);
  return reply_has_error_code(&a->client->reply, codes[item->kind]) ? OUTCOME_DONE : outcome;
}

static enum outcome put_plain_index(struct applier *a, const struct declared *index) {
  turn_to(a, index);
  return put_index(a, index, false, false);
}

static enum outcome replace_index(struct applier *a, const struct declared *old,
                                  const struct declared *successor) {
  const enum outcome outcome = put_plain_index(a, successor);
  turn_to(a, old);
  return outcome == OUTCOME_DONE ? remove_declared(a, old) : outcome;
}

/* If a reference needs the index, a plain one on its first field takes its place. Where that has the same
 * name, a third index stands in meanwhile. */
static enum outcome remove_index(struct applier *a, const struct declared *index) {
  enum outcome outcome = remove_declared(a, index);
  if (!reply_has_error_code(&a->client->reply, "reference_conflict")) return outcome;
  struct slice fields[INDEX_FIELDS_MAX];
  const bool is_compound = index_name_fields(slice_of(index->name), fields) > 1;
  struct declared other = *index;
  snprintf(other.name, sizeof other.name, "%.*s%s", (int)fields[0].n, fields[0].at, is_compound ? "" : ",id");
  outcome = replace_index(a, index, &other);
  if (outcome == OUTCOME_DONE && !is_compound) outcome = replace_index(a, &other, index);
  turn_to(a, index);
  return outcome;
}

static enum outcome take_step(struct applier *a, const struct step *step) {
  const struct declared *wanted = step->wanted;
  if (step->action == STEP_REMOVE)
    return step->present->kind == DECLARED_INDEX ? remove_index(a, step->present)
                                                 : remove_declared(a, step->present);
  if (wanted->kind == DECLARED_REFERENCE) return put_reference(a, wanted, false);
  if (wanted->kind == DECLARED_SCHEMA) return put_schema(a, step, false);
  if (wanted->kind == DECLARED_SEARCH) return put_search(a, wanted);
  if (step->action == STEP_ADD) return put_index(a, wanted, true, wanted->has_caseless_order);
  if (step->action == STEP_SET_UNIQUE) return put_index(a, wanted, true, false);
  const enum outcome outcome = step->action == STEP_RECREATE ? remove_index(a, step->present) : OUTCOME_DONE;
  return outcome == OUTCOME_DONE ? put_index(a, wanted, false, wanted->has_caseless_order) : outcome;
}

static enum outcome run_phase(struct applier *a, enum phase phase) {
  for (size_t i = 0; i < a->plan->steps.n; i++) {
    const struct step *step = &a->plan->steps.at[i];
    if (step->phase != phase || !is_allowed(a, step)) continue;
    turn_to(a, step_subject(step));
    const enum outcome outcome = take_step(a, step);
    if (outcome != OUTCOME_DONE) return outcome;
    a->done_n++;
  }
  return OUTCOME_DONE;
}

static enum outcome try_schemas(struct applier *a) {
  enum outcome outcome = OUTCOME_DONE;
  for (size_t i = 0; i < a->plan->steps.n && outcome == OUTCOME_DONE; i++) {
    const struct declared *wanted = a->plan->steps.at[i].wanted;
    if (wanted == NULL || wanted->kind != DECLARED_SCHEMA) continue;
    turn_to(a, wanted);
    outcome = put_schema(a, &a->plan->steps.at[i], true);
  }
  return outcome;
}

static bool changes_schema_of(const struct applier *a, const char *collection) {
  for (size_t i = 0; i < a->plan->steps.n; i++) {
    const struct declared *subject = step_subject(&a->plan->steps.at[i]);
    if (subject->kind == DECLARED_SCHEMA && strcmp(subject->collection, collection) == 0) return true;
  }
  return false;
}

/* Looks for orphans before anything is changed, unless a new schema may first add, fill or rename the field.
 */
static enum outcome try_reference(struct applier *a, const struct step *step) {
  const struct declared *wanted = step->wanted;
  if (wanted == NULL || wanted->kind != DECLARED_REFERENCE || changes_schema_of(a, wanted->collection))
    return OUTCOME_DONE;
  turn_to(a, wanted);
  return put_reference(a, wanted, true);
}

static enum outcome require_free_field(struct applier *a, const struct step *step) {
  if (is_allowed(a, step) || !step->present->uses_removed_field) return OUTCOME_DONE;
  turn_to(a, step->present);
  client_fail(
      a->client,
      "nothing was changed, because the table removes a field that %s uses; --prune removes that first",
      bytes_text(&a->title));
  return OUTCOME_CONFLICT;
}

/* Returns the strict schema that the item's collection will have, compiled, or NULL. */
static struct schema *future_strict_schema(const struct applier *a, const struct declared *item) {
  const struct declared *wanted = declarations_find_schema(a->plan->file, item->collection),
                        *present = declarations_find_schema(a->plan->cluster, item->collection);
  const bool stays_strict = present != NULL && present->is_strict && !a->options->prune;
  if (!stays_strict && (wanted == NULL || !wanted->is_strict)) return NULL;
  const struct declared *future = wanted != NULL ? wanted : present;
  const struct slice text = slice_of_bytes(&future->json);
  struct schema *schema;
  if (!will_be_table(wanted, present, a->options->prune))
    schema = schema_new_strict(text);
  else
    schema = future->is_extended ? schema_new_extended_table(text) : schema_new_table(text);
  if (schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID) return schema;
  schema_release(schema);
  return NULL;
}

static void print_warning(const char *collection, struct slice text) {
  struct bytes shown = {0};
  terminal_show(text, SIZE_MAX, &shown);
  fprintf(stderr, "coracle declarations: warning: %s: %s\n", collection, bytes_text(&shown));
  bytes_close(&shown);
}

/* Runs the node's checks of a strict schema's fields. An index that stays is not checked. */
static enum outcome try_fields(struct applier *a, const struct step *step) {
  if (!is_allowed(a, step) ||
      (step->action != STEP_ADD && step->action != STEP_REPLACE && step->action != STEP_RECREATE))
    return OUTCOME_DONE;
  const struct declared *item = step->wanted;
  struct schema *schema = future_strict_schema(a, item);
  if (schema == NULL) return OUTCOME_DONE;
  struct error error;
  const struct path_check check = {schema, slice_of(item->collection), &error, NULL};
  struct bytes warning = {0}, shown = {0};
  bool fits = true;
  turn_to(a, item);
  if (item->kind == DECLARED_INDEX || item->kind == DECLARED_REFERENCE) {
    fits = paths_fit_index(&check, slice_of(item->name));
  } else if (item->kind == DECLARED_SEARCH) {
    fits = paths_fit_search(&check, slice_of_bytes(&item->json));
  } else {
    struct slice path, detail;
    for (size_t i = 0; schema_warning(schema, i, &path, &detail); i++)
      print_warning(item->collection, detail);
    if (schema_warn_of_lost_time(schema, &warning)) print_warning(item->collection, slice_of_bytes(&warning));
  }
  if (!fits) {
    terminal_show(slice_of(error.detail), SIZE_MAX, &shown);
    client_fail(a->client, "nothing was changed. %s", bytes_text(&shown));
  }
  bytes_close(&warning);
  bytes_close(&shown);
  schema_release(schema);
  return fits ? OUTCOME_DONE : OUTCOME_INVALID;
}

static enum outcome await_build(struct applier *a, bool must_be_ready) {
  for (uint64_t polls = 1;; polls++) {
    const enum outcome outcome = get_path(a->client, a->options, bytes_text(&a->path));
    if (outcome != OUTCOME_DONE) return outcome;
    const struct slice index = response_of(a->client, JSON_OBJECT), state = field_of(index, "state");
    if (json_type(state) != JSON_STRING) return fail_on_response(a->client);
    if (!slice_is(state, "\"building\"")) {
      if (slice_is(state, "\"ready\"") || !must_be_ready) return OUTCOME_DONE;
      struct bytes text = {0};
      append_index_state(index, &text);
      client_fail(a->client, "it is declared, but at %s it is %s", a->client->current, bytes_text(&text));
      bytes_close(&text);
      return OUTCOME_FAILED;
    }
    if (polls == NOTICE_AFTER_POLLS)
      printf("Waiting for %s to build %s.\n", a->client->current, bytes_text(&a->title));
    fflush(stdout);
    clock_pause_ms((long)smaller_of(polls * POLL_STEP_MS, POLL_MAX_MS));
  }
}

/* Each node builds for itself, so this asks every address of --node; the next one stands in for one that is
 * down. It covers the whole file, since an earlier run may have ended during a build. */
static enum outcome await_builds(struct applier *a, bool must_be_ready) {
  const struct declarations *file = a->plan->file;
  enum outcome outcome = OUTCOME_DONE;
  for (size_t node = 0; node < a->client->nodes_n; node++) {
    do client_next_node(a->client);
    while (a->client->node_at != node);
    for (size_t i = 0; i < file->items.n && outcome == OUTCOME_DONE; i++) {
      if (file->items.at[i].kind == DECLARED_SCHEMA || file->items.at[i].kind == DECLARED_REFERENCE) continue;
      turn_to(a, &file->items.at[i]);
      outcome = await_build(a, must_be_ready);
      if (outcome != OUTCOME_DONE || a->client->node_at == node || a->is_skipped[node]) continue;
      a->is_skipped[node] = true;
      fflush(stdout);
      fprintf(stderr,
              "coracle declarations: warning: %s is not available, so its indexes may not be built yet\n",
              a->client->nodes[node]);
    }
  }
  return outcome;
}

/* Prints up to `max` steps in their order, and returns their number. */
static size_t print_steps(const struct applier *a, bool allowed, size_t max, const char *heading) {
  size_t n = 0;
  for (enum phase phase = 0; phase <= PHASE_NEVER; phase++)
    for (size_t i = 0; i < a->plan->steps.n && n < max; i++) {
      const struct step *step = &a->plan->steps.at[i];
      if (step->phase != phase || is_allowed(a, step) != allowed) continue;
      if (n++ == 0) puts(heading);
      step_print(step);
    }
  return n;
}

enum outcome plan_apply(struct client *client, const struct document_options *options, struct plan *plan) {
  if (!plan_fit_limits(client, plan, options->prune)) return OUTCOME_CONFLICT;
  struct applier a = {.client = client, .options = options, .plan = plan};
  const size_t planned_n = print_steps(&a, true, SIZE_MAX, "Plan:");
  enum outcome outcome = OUTCOME_DONE;
  for (size_t i = 0; i < plan->steps.n && outcome == OUTCOME_DONE; i++)
    outcome = try_fields(&a, &plan->steps.at[i]);
  for (size_t i = 0; i < plan->steps.n && outcome == OUTCOME_DONE; i++)
    outcome = require_free_field(&a, &plan->steps.at[i]);
  if (outcome == OUTCOME_DONE) outcome = try_schemas(&a);
  for (size_t i = 0; i < plan->steps.n && outcome == OUTCOME_DONE; i++)
    outcome = try_reference(&a, &plan->steps.at[i]);
  for (enum phase phase = 0; phase < PHASE_NEVER && outcome == OUTCOME_DONE; phase++) {
    /* An index that lacks memory may get it from the removals. */
    if (phase == PHASE_REMOVE && a.done_n < planned_n) outcome = await_builds(&a, false);
    if (outcome == OUTCOME_DONE) outcome = run_phase(&a, phase);
  }
  if (outcome == OUTCOME_DONE) outcome = await_builds(&a, true);
  plan->done_n = a.done_n;

  if (outcome != OUTCOME_DONE) {
    print_steps(&a, true, a.done_n, "Done so far:");
    fflush(stdout);
    fprintf(stderr, "coracle declarations: stopped at %s, after %zu of %zu changes\n", bytes_text(&a.title),
            a.done_n, planned_n);
  } else {
    if (planned_n > 0) printf("Made %zu change%s.\n", planned_n, planned_n == 1 ? "" : "s");
    bool is_in_force = true;
    for (size_t i = 0; i < plan->steps.n; i++)
      is_in_force &= is_allowed(&a, &plan->steps.at[i]) || step_removes_extra(&plan->steps.at[i]);
    if (print_steps(&a, false, SIZE_MAX, "Left as it is:") > 0 && !(is_in_force && options->allow_extra)) {
      client_fail(client, "the cluster still differs from the file%s",
                  is_in_force && !options->prune
                      ? ". All of the file is in force; --allow-extra accepts the rest"
                      : "");
      outcome = OUTCOME_CONFLICT;
    }
  }
  bytes_close(&a.path);
  bytes_close(&a.title);
  return outcome;
}

static enum outcome end_part(struct applier *a, enum outcome outcome) {
  if (outcome != OUTCOME_DONE) client_fail(a->client, "%s: %s", bytes_text(&a->title), a->client->error);
  bytes_close(&a->path);
  bytes_close(&a->title);
  return outcome;
}

enum outcome plan_try_schemas(struct client *client, const struct document_options *options,
                              const struct plan *plan) {
  struct applier a = {.client = client, .options = options, .plan = plan};
  return end_part(&a, try_schemas(&a));
}

enum outcome plan_take_step(struct client *client, const struct document_options *options,
                            const struct plan *plan, const struct step *step) {
  struct applier a = {.client = client, .options = options, .plan = plan};
  turn_to(&a, step_subject(step));
  return end_part(&a, take_step(&a, step));
}

enum outcome plan_run_phase(struct client *client, const struct document_options *options,
                            const struct plan *plan, enum phase phase) {
  struct applier a = {.client = client, .options = options, .plan = plan};
  return end_part(&a, run_phase(&a, phase));
}
