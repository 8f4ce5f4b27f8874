/* Checks, on a follower, whether its leader knows all that a request asks for. An older leader would answer
 * 400, as if the request were wrong. These checks read the body, so they run only under such a leader.
 *
 * Two newer features are left to the leader, because subcommands act on its errors: the PATCH of a token, and
 * the parameter tokens of a restore. */
#include "api/content.h"
#include "api/leader.h"
#include "api/parameters.h"
#include "reads/list_parameters.h"
#include "relation/parts.h"
#include "writes/write_endpoints.h"

/* Returns false if the body need not be checked, or is no JSON, which the leader will report. */
static bool read_body(struct exchange *x, uint64_t newest_feature, struct slice *body) {
  struct json_error syntax;
  if (leader_may_have_version(x->view, newest_feature)) return false;
  x->call->units += x->body.n;
  body_validate_and_find_id(x->api, x->body, &syntax);
  *body = json_trim(x->body);
  return syntax.fault == JSON_FINE;
}

static bool is_text(struct slice value, const char *quoted) {
  return json_type(value) == JSON_STRING && json_strings_equal(value, slice_of(quoted));
}

static bool check_patch(const struct exchange *x, struct slice patch) {
  struct slice operation, name;
  if (json_type(patch) != JSON_ARRAY) return true;
  for (struct json_cursor cursor = json_open(patch); json_next_element(&cursor, &operation);)
    if (json_type(operation) == JSON_OBJECT && json_member(operation, "op", &name) &&
        (is_text(name, "\"include\"") || is_text(name, "\"exclude\"")))
      return require_leader_version(x, PROTOCOL_SET_OPERATIONS, "the patch operations include and exclude");
  return true;
}

bool patch_check_leader(struct exchange *x) {
  struct slice patch;
  return !read_body(x, PROTOCOL_SET_OPERATIONS, &patch) ||
         content_type_is_one_of(x->request, "application/merge-patch+json") || check_patch(x, patch);
}

/* Returns true if a filter has a $has that names a relation. An older leader takes any other for a field. */
static bool has_relation(const struct exchange *x, struct slice filter) {
  struct selection selection = {0};
  struct bytes ignored = {0};
  if (memmem(filter.at, filter.n, "$has", strlen("$has")) == NULL) return false;
  struct relations *related = relations_new(slice_of(""), &selection, x->api->secret);
  relations_add_filter(related, filter, &ignored);
  const bool has = related->n > 1;
  x->call->units += selection.query.filter_units + related->units;
  relations_free(related);
  selection_close(&selection);
  bytes_close(&ignored);
  return has;
}

static bool check_operation(const struct exchange *x, struct slice operation) {
  struct slice name, value;
  bool is_known = true;
  for (struct json_cursor cursor = json_open(operation);
       is_known && json_next_member(&cursor, &name, &value);)
    if (is_text(name, "\"body\""))
      is_known = check_patch(x, value);
    else if (is_text(name, "\"method\"") && transaction_method_is_check(value))
      is_known = require_leader_version(x, PROTOCOL_CHECKS, "check in a transaction");
    else if (is_text(name, "\"method\"") && transaction_method_is_upsert(value))
      is_known = require_leader_version(x, PROTOCOL_UPSERTS, "upsert in a transaction");
    else if (is_text(name, "\"join\"") || (is_text(name, "\"filter\"") && has_relation(x, value)))
      is_known = require_leader_version(x, PROTOCOL_JOINS, "join and $has in a transaction");
    else if (is_text(name, "\"create\""))
      is_known = require_leader_version(x, PROTOCOL_CREATE_IN_TRANSACTION, "create in a transaction");
    else if (is_text(name, "\"writes\""))
      is_known = require_leader_version(x, PROTOCOL_TABLES, "writes in a transaction's operation");
    else if (is_text(name, "\"renew\""))
      is_known = require_leader_version(x, PROTOCOL_KEPT_EXPIRY, "renew");
    else if (is_text(name, "\"expires_in\"") && is_text(value, "\"keep\""))
      is_known = require_leader_version(x, PROTOCOL_KEPT_EXPIRY, "expires_in=keep");
  return is_known;
}

bool transaction_check_leader(struct exchange *x) {
  struct slice body, operations, operation;
  /* Checks may scan, so a follower forwards each token's apart from quick writes. A wrong guess is harmless.
   */
  if (x->view->role != CORACLE_RAFT_LEADER && x->body.n > 0 &&
      memmem(x->body.at, x->body.n, "\"check\"", strlen("\"check\"")) != NULL)
    x->call->forwarding_group = api_keyed_hash(x->api, x->call->token, sizeof x->call->token) | 1;
  if (!read_body(x, PROTOCOL_UPSERTS, &body) || json_type(body) != JSON_OBJECT ||
      !json_member(body, "operations", &operations) || json_type(operations) != JSON_ARRAY)
    return true;
  size_t n = 0;
  for (struct json_cursor cursor = json_open(operations); json_next_element(&cursor, &operation); n++)
    if (json_type(operation) == JSON_OBJECT && !check_operation(x, operation)) return false;
  return n <= COMMAND_SMALL_TRANSACTION_MAX ||
         require_leader_version(x, PROTOCOL_LARGE_TRANSACTIONS, "transactions of more than 128 operations");
}

bool change_check_leader(struct exchange *x) {
  struct slice body, filter;
  if (!list_has_filter_in_body(x) || !read_body(x, PROTOCOL_JOINS, &body) || json_type(body) != JSON_OBJECT ||
      !json_member(body, "filter", &filter) || !has_relation(x, filter))
    return true;
  return list_add_filter_of_body(x, filter); /* refuses it, as a newer leader would */
}

bool restore_check_leader(struct exchange *x) {
  return !parameter_is_given(x, "edited") ||
         require_leader_version(x, PROTOCOL_BACKUP_CHECKSUMS, "the parameter edited");
}
