/* The response to a restore, which has either stopped early or dealt with all lines. */
#include <inttypes.h>
#include <stdio.h>

#include "api/access.h"
#include "transfer/restore_internal.h"

static const char *const token_outcomes[] = {[TOKEN_ADDED] = "added",
                                             [TOKEN_REPLACED] = "replaced",
                                             [TOKEN_UNCHANGED] = "unchanged",
                                             [TOKEN_RENEWED] = "renewed",
                                             [TOKEN_EXPIRED] = "expired"};

enum api_action restore_respond_stopped(struct exchange *x, const struct restore *r) {
  const struct error *error = &r->error;
  const uint64_t stored = r->is_dry_run ? 0 : restore_scope_stored(&r->scope);
  struct bytes body = {0};
  char where[40] = "", what_is_stored[160] = " Nothing was stored.";
  if (r->error_line > 0) snprintf(where, sizeof where, "Line %" PRIu64 ": ", r->error_line);
  const char *repeat = r->replaces || r->keeps ? "" : "; to repeat the restore, use existing=replace";
  const char *rights = "";
  if (r->anyone.revision != 0 && !r->is_at_tokens)
    rights = " Clients without a token now have only the backup's rights, so you may need 'sudo coracle "
             "restore' on a node's host.";
  if (stored > 0)
    snprintf(what_is_stored, sizeof what_is_stored, " %" PRIu64 " documents are stored%s.", stored, repeat);
  else if (error->problem == PROBLEM_OUTCOME_UNKNOWN)
    snprintf(what_is_stored, sizeof what_is_stored, " Some documents may be stored%s.", repeat);
  else if (r->anyone.revision != 0)
    snprintf(what_is_stored, sizeof what_is_stored, " No document was stored%s.", repeat);
  if (!x->call->body_ended) x->call->keep_alive = false;
  x->response.keep_alive = x->call->keep_alive;
  x->response.revision_before = r->revision_before;
  problem_begin_body(&body, error->problem, "%s%s%s%s", where, error->detail, what_is_stored, rights);
  if (r->error_line > 0) field_u64(&body, "line", r->error_line);
  if (error->has_offset) field_u64(&body, "offset", error->offset);
  field_u64(&body, "stored", stored);
  error_append_violation(error, &body);
  return respond_problem_body(&x->response, error->problem, &body);
}

enum api_action restore_stop(struct exchange *x, struct restore *r, uint64_t line,
                             const struct error *error) {
  if (!r->is_stopped) {
    r->error = *error;
    r->error_line = line;
  }
  r->is_stopped = true;
  return r->job.proposals_n > 0 ? API_WAITING : restore_respond_stopped(x, r);
}

static void append_permissions(const char *name, const struct grant *grant, struct bytes *out) {
  field_open_nested(out, name, "{");
  access_append_rights(out, grant);
  bytes_append_string(out, "}");
}

enum api_action restore_respond_finished(struct exchange *x, const struct restore *r) {
  const struct rejections *rejections = &r->rejections;
  const uint64_t stored = restore_scope_stored(&r->scope);
  struct bytes body = {0};
  x->response.revision_before = r->revision_before;
  if (rejections->n == 0) {
    bytes_append_string(&body, "{");
    field_u64(&body, "documents", stored);
  } else {
    problem_begin_body(&body, rejections->first.problem,
                       "%" PRIu64 " documents %s stored, but the cluster %s %" PRIu64
                       " of the backup's lines. Line %" PRIu64 ": %s",
                       stored, r->is_dry_run ? "would be" : "are",
                       r->is_dry_run ? "would reject" : "has rejected", rejections->n, rejections->first_line,
                       rejections->first.detail);
    field_u64(&body, "line", rejections->first_line);
    field_u64(&body, "stored", r->is_dry_run ? 0 : stored);
    error_append_violation(&rejections->first, &body);
    rejections_append_fields(rejections, &body);
  }
  restore_scope_append_fields(&r->scope, r->keeps, &body);
  if (r->is_dry_run) {
    field_bool(&body, "dry_run", true);
    field_text(&body, "dry_run_note",
               "Unique values, free space and the backup's declarations were not checked, so the restore "
               "may store less.");
  }
  restored_settings_append_fields(&r->settings, &body);
  restored_references_append_fields(&r->references, &body);
  if (r->anyone.must_store || r->anyone.revision != 0)
    append_permissions("anyone_limited", &r->anyone.limit, &body);
  if (r->anyone.is_wider) append_permissions("anyone_skipped", &r->anyone.wanted, &body);
  if (!r->is_dry_run && api_is_closed(x->api) && x->api->grants.tokens_n == 0)
    field_bool(&body, "needs_token", true);
  if (r->tokens_left_out > 0) field_u64(&body, "tokens_left_out", r->tokens_left_out);
  if (r->tokens_n > 0) field_u64(&body, "tokens", r->tokens_n);
  if (r->tokens_n > 0 && !r->is_dry_run) {
    field_open_nested(&body, "token_outcomes", "{");
    for (size_t i = 0; i < r->tokens_n; i++) {
      if (i > 0) bytes_append_string(&body, ",");
      json_append_string(&body, slice_of_bytes(&r->tokens[i].name));
      bytes_printf(&body, ":\"%s\"", token_outcomes[r->tokens[i].outcome]);
    }
    bytes_append_string(&body, "}");
    access_audit(x, "restores %zu token%s", r->tokens_n, r->tokens_n == 1 ? "" : "s");
  }
  if (rejections->n > 0) {
    response_begin_problem(&x->response, rejections->first.problem);
    response_end_problem(&x->response, &body);
  } else {
    bytes_append_string(&body, "}");
    response_begin(&x->response, 200, CACHE_NO_STORE);
    response_end_json(&x->response, &body);
  }
  return API_RESPONDED;
}
