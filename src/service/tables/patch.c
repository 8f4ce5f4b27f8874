/* Reads the patch in a request, applies it, and turns a failed patch into an error for the client. */
#include "tables/patch.h"

#include <stdio.h>

#include "api/content.h"
#include "tables/document.h"
#include "tables/frozen_fields.h"
#include "json/flat_merge.h"

/* A patch takes so many times the memory of its text and of its document. These come from measurements. */
enum { DOCUMENT_TIMES = 8, TABLE_DOCUMENT_TIMES = 12, PATCH_TIMES = 32 };

/* ---- The request ---- */

bool patch_check_is_merge(struct slice patch, const char *override_hint, struct error *error) {
  enum { INSPECTED_MAX = 8 }; /* number of fields to inspect; other kinds of patches have few */
  static const char *const operations[] = {"\"add\"",     "\"remove\"", "\"replace\"",   "\"move\"",
                                           "\"copy\"",    "\"test\"",   "\"increment\"", "\"include\"",
                                           "\"exclude\"", "\"compute\""};
  static const struct {
    const char *name, *equivalent;
  } updates[] = {
      /* MongoDB's update operators, and their equivalents here */
      {"\"$set\"", "the fields directly: {\"name\":\"New\"}"},
      {"\"$unset\"", "null for the field: {\"name\":null}"},
      {"\"$inc\"", "[{\"op\":\"increment\",\"path\":\"/count\",\"value\":1}]"},
      {"\"$push\"", "[{\"op\":\"add\",\"path\":\"/list/-\",\"value\":\"New\"}]"},
      {"\"$addToSet\"", "[{\"op\":\"include\",\"path\":\"/list\",\"value\":\"New\"}]"},
      {"\"$pop\"", "[{\"op\":\"remove\",\"path\":\"/list/0\"}]"},
      {"\"$pull\"", "[{\"op\":\"exclude\",\"path\":\"/list\",\"value\":\"Old\"}]"},
      {"\"$rename\"", "[{\"op\":\"move\",\"from\":\"/old\",\"path\":\"/new\"}]"},
  };
  struct json_cursor cursor = json_open(patch);
  struct slice name, value;
  bool has_op = false, has_path = false;
  for (int i = 0; i < INSPECTED_MAX && json_next_member(&cursor, &name, &value); i++) {
    if (slice_is(name, "\"op\"")) {
      for (size_t o = 0; o < sizeof operations / sizeof *operations; o++)
        if (slice_is(value, operations[o])) has_op = true;
    }
    /* A JSON pointer has a slash behind its opening quote. */
    if (slice_is(name, "\"path\"") && value.n > 1 && value.at[1] == '/') has_path = true;
    for (size_t u = 0; u < sizeof updates / sizeof *updates; u++)
      if (slice_is(name, updates[u].name))
        return error_set(error, PROBLEM_INVALID_PATCH,
                         "%s is not an operator in a merge patch, and would become a field of the document. "
                         "Send %s. If you do mean a field of that name, %s.",
                         updates[u].name, updates[u].equivalent, override_hint);
  }
  if (!has_op || !has_path) return true;
  enum { QUOTED_BYTES_MAX = 200 };
  const struct slice quoted = patch.n < QUOTED_BYTES_MAX ? patch : slice_of("{...}");
  return error_set(
      error, PROBLEM_INVALID_PATCH,
      "A JSON patch operation must be inside an array: send [%.*s]. PowerShell drops the brackets of an "
      "array with one element. If \"op\" and \"path\" are fields of the document, %s.",
      (int)quoted.n, quoted.at, override_hint);
}

/* Most clients send plain application/json for either kind of patch. An array is then taken as a JSON patch,
 * and an object as a merge patch, unless it is obviously something else. */
bool patch_read_body(struct exchange *x, enum json_patch_kind *kind, bool *is_plain) {
  struct error error;
  if (!body_require_json(x)) return false;
  const struct slice patch = json_trim(x->body);
  *is_plain = content_type_is_one_of(x->request, "application/json");
  const bool is_json_patch = content_type_is_one_of(x->request, "application/json-patch+json") ||
                             (*is_plain && json_type(patch) == JSON_ARRAY);
  *kind = is_json_patch ? JSON_PATCH : JSON_MERGE_PATCH;
  if (!*is_plain || json_type(patch) != JSON_OBJECT ||
      patch_check_is_merge(patch, "send Content-Type: application/merge-patch+json", &error))
    return true;
  respond_error(&x->response, &error);
  return false;
}

/* ---- Repeating a patch ---- */

/* Call this before each document. It drops the work on another patch, or for another schema. */
static void recognise_patch(const struct exchange *x, const struct patch_input *input) {
  struct repeated_patch *r = input->repeated;
  if (r == NULL || (r->text.n == 0 && input->kind != JSON_PATCH)) return;
  const uint64_t schema_hash = newest_strict_schema_hash(x, input->collection);
  if (input->kind != JSON_PATCH || !slice_equal(r->text, input->patch) || r->is_plain != input->is_plain ||
      r->schema_hash != schema_hash) {
    repeated_patch_close(r);
    r->schema_hash = schema_hash;
  } else if (!r->is_in_use) {
    r->is_in_use = true;
    r->memory_bytes = PATCH_TIMES * r->text.n;
    json_flat_patch_read(&r->flat, r->text);
  }
}

static bool is_repeated(const struct patch_input *input) {
  return input->repeated != NULL && input->repeated->is_in_use;
}

/* Takes a patch that has succeeded. A long one would hold much memory between its documents. */
static void remember_patch(const struct patcher *p, const struct patch_input *input) {
  enum { BYTES_MAX = 2048 };
  struct repeated_patch *r = input->repeated;
  if (r == NULL || r->is_in_use || input->kind != JSON_PATCH) return;
  if (input->patch.n > BYTES_MAX || p->binding.patch.at != input->patch.at) return;
  r->text = input->patch;
  r->is_plain = input->is_plain;
}

void repeated_patch_close(struct repeated_patch *repeated) {
  computation_close(&repeated->computation);
  *repeated = (struct repeated_patch){0};
}

/* ---- Applying a patch ---- */

bool patcher_is_open(const struct patcher *p) {
  return p->api != NULL;
}

/* Counts only half of the memory, to allow for fragmentation. */
static bool fits_in_memory(const struct measures *measures, size_t bytes, struct error *error) {
  if (measures == NULL || measures->memory_max_bytes == 0) return true;
  if (bytes <= measures->memory_left_bytes / 2) return true;
  if (bytes > measures->memory_max_bytes / 2)
    return error_set(error, PROBLEM_DOCUMENT_TOO_LARGE,
                     "This node has too little memory for so large a patch. Send smaller patches, PUT the "
                     "document, or give the node more memory.");
  return error_set(error, PROBLEM_BUSY,
                   "There is not enough memory for so large a patch now; try again, or PUT the document.");
}

/* A table first reads the document with a validator. */
static size_t working_bytes(const struct exchange *x, const struct patch_input *input) {
  const bool is_table = stored_schema_is_table(replica_newest_schema(x->replica, input->collection).body);
  return (is_table ? TABLE_DOCUMENT_TIMES : DOCUMENT_TIMES) * input->document.n +
         PATCH_TIMES * input->patch.n;
}

static void patcher_open(struct patcher *p, struct api *api, const struct patch_input *input) {
  p->text_bytes = input->document.n + input->patch.n;
  p->api = api;
  p->binding = (struct patch_binding){.kind = input->kind,
                                      .document = input->document,
                                      .patch = is_repeated(input) ? input->repeated->text : input->patch,
                                      .is_complete = input->is_complete,
                                      .is_known_to_fit = is_repeated(input)};
}

void patcher_close(struct patcher *p) {
  if (!patcher_is_open(p)) return;
  job_unreserve(&p->memory);
  json_patch_free(p->patch);
  computation_close(&p->computation);
  patch_binding_close(&p->binding);
  *p = (struct patcher){0};
}

static void explain_fault(const struct patcher *p, enum json_patch_kind kind, struct error *error) {
  const struct json_patch_fault found = json_patch_fault(p->patch);
  if (found.kind == JSON_PATCH_TOO_LARGE) {
    error_set_too_large(error, p->api);
    return;
  }
  if (found.kind == JSON_PATCH_NOT_COMPUTED) { /* the computation has set the error */
    error->has_operation = true;
    error->operation = found.operation;
    return;
  }
  enum problem problem = PROBLEM_PATCH_NOT_APPLICABLE; /* RFC 5789, 2.2: "unprocessable request" */
  if (found.kind == JSON_PATCH_INVALID) problem = PROBLEM_INVALID_PATCH; /* RFC 5789, 2.2: malformed patch */
  if (found.kind == JSON_PATCH_TEST_FAILED) problem = PROBLEM_PATCH_TEST_FAILED;
  if (found.kind == JSON_PATCH_OUT_OF_RANGE) problem = PROBLEM_INCREMENT_OUT_OF_RANGE;
  /* The client's text is truncated to these lengths, so that the rest of the message fits. */
  enum { PATH_BYTES_MAX = 512, NUMBER_BYTES_MAX = 100 };
  char limit[2 * NUMBER_BYTES_MAX + 100] = "";
  if (found.limit.n > 0) {
    const struct slice value = found.number.n > 0 ? found.number : slice_of("not set");
    snprintf(limit, sizeof limit, " The current value is %.*s%s, and the limit is %.*s%s.",
             (int)smaller_of(value.n, NUMBER_BYTES_MAX), value.at, value.n > NUMBER_BYTES_MAX ? "..." : "",
             (int)smaller_of(found.limit.n, NUMBER_BYTES_MAX), found.limit.at,
             found.limit.n > NUMBER_BYTES_MAX ? "..." : "");
  }
  if (found.path.n > 0 && found.path.n <= PATH_BYTES_MAX)
    error_set(error, problem, "At %.*s: %s%s", (int)found.path.n, found.path.at, found.detail, limit);
  else
    error_set(error, problem, "%s%s", found.detail, limit);
  error->has_operation = kind == JSON_PATCH;
  error->operation = found.operation;
  error->is_valid_elsewhere = found.is_valid_elsewhere;
}

/* Appends the result with the id as the stored document spells it. An import's row only names its document,
 * and 8 names the same as "8". Appends nothing if the two agree. */
static void restore_id(struct slice result, struct slice id, struct slice stored, struct bytes *out) {
  const struct slice stored_id = document_find_id(stored);
  if (stored_id.n == 0 || slice_equal(id, stored_id)) return;
  bytes_append(out, result.at, (size_t)(id.at - result.at));
  bytes_append_slice(out, stored_id);
  bytes_append(out, id.at + id.n, (size_t)(result.at + result.n - (id.at + id.n)));
}

/* Fails if the result is not an object, is too large, or has a different id. */
static bool copy_result(const struct patcher *p, const struct patch_input *input, struct slice result,
                        bool is_row, struct bytes *document, bool *has_inserted_id, struct error *error) {
  struct parsed_document parsed;
  const struct slice id = document_find_id(result);
  if (!document_parse(result, id, &parsed, error))
    return error_set(error, PROBLEM_PATCH_NOT_APPLICABLE,
                     "The result of the patch is not a JSON object, so it cannot be stored as a document.");
  const bool keeps_id = !parsed.has_id || slice_equal(slice_of_bytes(&parsed.id), input->id);
  *has_inserted_id = !parsed.has_id && slice_is(input->document, "{}");
  document->n = 0;
  if (keeps_id) {
    const struct slice text = document_with_id(&parsed, input->id, input->document, document);
    if (is_row && parsed.has_id) restore_id(result, id, input->document, document);
    if (document->n == 0) bytes_append_slice(document, text); /* `text` belongs to the patch, so copy it */
  }
  bytes_close(&parsed.id);
  if (!keeps_id)
    return error_set(error, PROBLEM_PATCH_NOT_APPLICABLE,
                     "The patch would change the document's id; to change an id, store a new document and "
                     "delete the old document.");
  return document->n <= p->api->document_bytes_max || error_set_too_large(error, p->api);
}

/* A document that the patch creates is judged later, like any other new one. */
static bool keeps_frozen_fields(const struct patcher *p, const struct exchange *x,
                                const struct patch_input *input, struct slice result, struct error *error) {
  return slice_is(input->document, "{}") ||
         frozen_fields_allow_patch(x, input->collection, p->binding.held.schema, p->binding.document, result,
                                   error);
}

/* The table would put the stored time back, and the patch would seem to have worked. An undo may change that
 * time, and the rows of an import may come with their own. */
static bool keeps_creation_time(const struct patcher *p, const struct exchange *x, struct slice result,
                                struct error *error) {
  const struct schema *schema = p->binding.held.schema;
  if (schema == NULL || x->call->is_lenient) return true;
  const enum timestamp_rule rule = timestamp_rule_of_request(x);
  if (rule != TIMESTAMPS_SET && rule != TIMESTAMPS_OF_BASE) return true;

  const struct slice name = schema_find_changed_creation(schema, p->binding.document, result);
  return name.n == 0 ||
         error_set(
             error, PROBLEM_PATCH_NOT_APPLICABLE,
             "The timestamp %.*s tells when the document was created, and a patch cannot change it. Leave "
             "it out, or import the document with its new time and existing=replace.",
             (int)name.n, name.at);
}

/* A plain schema is not compiled for a patch, so only its own "properties" count. */
static bool is_declared(const void *patcher, struct slice name, size_t *budget) {
  const struct patcher *p = patcher;
  const struct schema *strict = p->binding.held.schema;
  if (strict != NULL) return field_type_lists_field(strict, schema_document_type(strict), name);

  struct slice properties, field, rules;
  budget_spend(budget, p->schema_text.n);
  if (p->schema_text.n == 0 || json_type(p->schema_text) != JSON_OBJECT ||
      !json_member(p->schema_text, "properties", &properties) || json_type(properties) != JSON_OBJECT)
    return false;
  struct bytes quoted = {0};
  name_quote(name, &quoted);
  bool is_listed = false;
  for (struct json_cursor cursor = json_open(properties);
       !is_listed && json_next_member(&cursor, &field, &rules);)
    is_listed = json_strings_equal(field, slice_of_bytes(&quoted));
  bytes_close(&quoted);
  return is_listed;
}

/* Checks and copies the patched text, and closes the patcher. */
static enum json_patch_progress finish(struct patcher *p, const struct exchange *x,
                                       const struct patch_input *input, struct slice patched,
                                       struct bytes *result, struct error *error) {
  const bool is_row = x->call->is_lenient && input->kind == JSON_MERGE_PATCH;
  bool has_inserted_id = false;
  const bool is_allowed = copy_result(p, input, patched, is_row, result, &has_inserted_id, error) &&
                          keeps_frozen_fields(p, x, input, slice_of_bytes(result), error) &&
                          keeps_creation_time(p, x, slice_of_bytes(result), error);
  patcher_close(p);
  p->has_inserted_id = has_inserted_id;
  return is_allowed ? JSON_PATCH_DONE : JSON_PATCH_FAILED;
}

/* Returns the computation for the current step. */
static struct computation *prepare_computation(struct patcher *p, const struct exchange *x,
                                               const struct patch_input *input, struct error *error) {
  struct computation *c = is_repeated(input) ? &input->repeated->computation : &p->computation;
  computation_prepare(c, (struct path_check){p->binding.held.schema, input->collection, error, NULL},
                      input->id, x->api->secret);
  /* An earlier attempt may have stopped in the middle of an expression. */
  if (p->patch == NULL) computation_rewind(c);
  return c;
}

/* Applies a bound patch without a tree. Returns false if it needs json/patch.h, or several slices. */
static bool apply_flat(struct patcher *p, const struct exchange *x, const struct patch_input *input,
                       struct bytes *patched, size_t *budget, struct error *error) {
  enum { BYTES_MAX = 16 * 1024, UNITS_MAX = 32 * 1024, PASSED_PER_UNIT = 2 };
  const struct patch_binding *b = &p->binding;
  if (b->document.n + b->patch.n > BYTES_MAX || json_type(b->document) != JSON_OBJECT) return false;

  if (is_repeated(input)) {
    size_t left = UNITS_MAX;
    struct computation *c = prepare_computation(p, x, input, error);
    const bool is_applied = json_flat_patch_apply(&input->repeated->flat, b->document, &c->evaluator,
                                                  x->api->document_bytes_max, patched, &left);
    budget_spend(budget, UNITS_MAX - left);
    return is_applied;
  }

  if (b->kind != JSON_MERGE_PATCH || json_type(b->patch) != JSON_OBJECT) return false;
  if (!json_replace_scalars(b->document, b->patch, patched)) return false;
  budget_spend(budget, b->patch.n + b->document.n / PASSED_PER_UNIT);
  return true;
}

enum json_patch_progress patcher_step(struct patcher *p, const struct exchange *x,
                                      const struct patch_input *input, struct bytes *result, size_t *budget,
                                      struct error *error) {
  if (!patcher_is_open(p)) {
    if (!job_reserve(x, &p->memory, working_bytes(x, input), budget)) return JSON_PATCH_MORE;
    if (!fits_in_memory(x->view->measures, p->memory.bytes, error)) {
      job_unreserve(&p->memory);
      return JSON_PATCH_FAILED;
    }
    recognise_patch(x, input);
    patcher_open(p, x->api, input);
  }
  assert(p->text_bytes == input->document.n + input->patch.n);
  if (p->patch == NULL) {
    const enum schema_result bound = patch_binding_step(&p->binding, x, input->collection, budget, error);
    if (bound == SCHEMA_INVALID) patcher_close(p);
    if (bound != SCHEMA_VALID) return bound == SCHEMA_MORE ? JSON_PATCH_MORE : JSON_PATCH_FAILED;

    struct bytes patched = {0};
    if (apply_flat(p, x, input, &patched, budget, error)) {
      const enum json_patch_progress progress = finish(p, x, input, slice_of_bytes(&patched), result, error);
      p->was_flat =
          input->kind == JSON_MERGE_PATCH && slice_equal(slice_of_bytes(result), slice_of_bytes(&patched));
      bytes_close(&patched);
      return progress;
    }
    bytes_close(&patched);

    struct computation *c = prepare_computation(p, x, input, error);
    p->patch = patch_binding_start(&p->binding, x->api);
    json_patch_set_evaluator(p->patch, &c->evaluator);
    if (input->is_plain) json_patch_reject_mistakes(p->patch);
    if (input->is_plain && !x->call->is_lenient)
      json_patch_reject_dotted_names(p->patch, (struct json_patch_names){p, is_declared});
  }
  p->schema_text = stored_schema_json(replica_newest_schema(x->replica, input->collection).body);
  prepare_computation(p, x, input, error);
  const enum json_patch_progress progress = json_patch_step(p->patch, budget);
  if (progress == JSON_PATCH_MORE) return progress;
  if (progress == JSON_PATCH_DONE) {
    remember_patch(p, input);
    return finish(p, x, input, json_patch_result(p->patch), result, error);
  }
  explain_fault(p, input->kind, error);
  patcher_close(p);
  return progress;
}

/* The clients send some merge patches as JSON patches, so this looks only for the words. */
void patch_explain_violation(struct slice patch, struct error *error) {
  enum { SEARCHED_BYTES_MAX = 16 * 1024 };
  if (error->rule == NULL ||
      (strcmp(error->rule, "required") != 0 && strcmp(error->rule, "dependentRequired") != 0))
    return;
  const char *slash = memrchr(error->path, '/', error->path_bytes);
  const size_t n = smaller_of(patch.n, SEARCHED_BYTES_MAX), used = strlen(error->detail);
  if (slash == NULL || memmem(patch.at, n, "null", strlen("null")) == NULL ||
      memmem(patch.at, n, slash + 1, (size_t)(error->path + error->path_bytes - slash - 1)) == NULL)
    return;
  struct bytes advice = {0};
  bytes_append_string(&advice, " In a merge patch, null removes this field. To store null where the schema "
                               "allows it, use setTo(null) in JavaScript, "
                               "set_to(None) in Python, or the JSON patch [{\"op\":\"add\",\"path\":");
  name_quote((struct slice){error->path, error->path_bytes}, &advice);
  bytes_append_string(&advice, ",\"value\":null}].");
  if (used + advice.n < sizeof error->detail) memcpy(error->detail + used, bytes_text(&advice), advice.n + 1);
  bytes_close(&advice);
}
