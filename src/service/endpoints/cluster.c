/* The status endpoints: GET /, /v1/cluster, /v1/cluster/events, /livez and /readyz. */
#include <inttypes.h>
#include <stdio.h>

#include "api/access.h"
#include "api/activity.h"
#include "api/last_backup.h"
#include "api/leader.h"
#include "api/parameters.h"
#include "api/proposals.h"
#include "api/reads.h"
#include "base/commit.h"
#include "coracle/version.h"
#include "endpoints/endpoints.h"
#include "endpoints/undo_forecast.h"
#include "store/field_index.h"
#include "store/references.h"
#include "store/search.h"

enum api_action root_get(struct exchange *x) {
  static const struct {
    const char *name, *path;
  } links[] = {{"collections", "/v1/collections"},
               {"cluster", "/v1/cluster"},
               {"livez", "/livez"},
               {"readyz", "/readyz"},
               {"openapi", "/openapi.json"}};
  struct bytes body = {0};
  if (x->media == MEDIA_PAGE) return page_get(x);
  bytes_append_string(&body, "{");
  field_text(&body, "name", "coracle");
  field_text(&body, "version", CORACLE_VERSION);
  field_text(&body, "commit", CORACLE_COMMIT[0] != '\0' ? CORACLE_COMMIT : NULL);
  field_u64(&body, "protocol_version", x->api->level);
  field_text(&body, "node", x->api->name);
  field_node_id(&body, "id", x->view->id);
  field_role(&body, x->view);
  field_u64(&body, "term", x->view->term);
  field_leader(&body, x->view);
  field_open_nested(&body, "links", "{");
  for (size_t i = 0; i < sizeof links / sizeof *links; i++) {
    struct bytes path = {0};
    bytes_append_slice(&path, x->response.prefix);
    bytes_append_string(&path, links[i].path);
    field_string(&body, links[i].name, slice_of_bytes(&path));
    bytes_close(&path);
  }
  bytes_append_string(&body, "}}");
  return respond_json(&x->response, 200, &body);
}

/* ---- JSON fields that are null if their value is unknown ---- */

static void field_u64_or_null(struct bytes *out, const char *name, bool is_known, uint64_t value) {
  if (is_known)
    field_u64(out, name, value);
  else
    field_null(out, name);
}

static void field_bool_or_null(struct bytes *out, const char *name, bool is_known, bool value) {
  field_name(out, name);
  if (is_known)
    bytes_append_string(out, value ? "true" : "false");
  else
    bytes_append_string(out, "null");
}

static void append_storage_fields(struct bytes *out, enum storage_condition storage,
                                  enum files_condition files) {
  static const char *const texts[] = {
      [STORAGE_FINE] = "ok",         [STORAGE_FULL] = "full",      [STORAGE_HANGS] = "hangs",
      [STORAGE_MEMORY_SHORT] = "ok", [STORAGE_MEMORY_FULL] = "ok", [STORAGE_MEMORY_OUT] = "ok",
      [STORAGE_IN_MEMORY] = "memory"};
  field_text(out, "storage", storage != STORAGE_UNKNOWN ? texts[storage] : NULL);
  /* Programs know the values of `storage`, so these two have a field of their own. */
  if (files != FILES_USABLE) field_text(out, "files", files == FILES_GONE ? "gone" : "damaged");
}

/* ---- GET /v1/cluster ---- */

static void append_member(struct bytes *out, const struct api_member *member, const char *voteless) {
  const enum api_voter_state state = member->voter_state;
  array_begin_object(out);
  field_node_id(out, "id", member->id);
  field_text(out, "name", member->name);
  field_url(out, "http", member);
  field_text(out, "role", member->voter ? "voter" : "learner");
  if (member->standby) {
    field_bool(out, "standby", true);
    field_u64_or_null(out, "lag_ms", member->lag_known, member->lag_ms);
  } else if (!member->voter && voteless != NULL) {
    field_text(out, "waits_for", voteless);
  }
  if (member->level != 0) field_u64(out, "protocol_version", member->level);
  field_u64_or_null(out, "match", member->match_known, member->match);
  field_u64_or_null(out, "last_contact_ms", member->contact_known, member->last_contact_ms);
  field_bool_or_null(out, "up", member->up_known, member->up);
  append_storage_fields(out, member->storage, member->files);
  field_bool_or_null(out, "counts", state != API_VOTER_UNKNOWN, state == API_VOTER_COUNTS);
  if (state != API_VOTER_UNKNOWN && state != API_VOTER_COUNTS)
    field_text(out, "why_not", health_problem_code(state));
  bytes_append_string(out, "}");
}

/* Returns why this leader would reject a new document or fail to replicate it, or else NULL. */
static const char *writes_refused_reason(const struct exchange *x, struct error *error) {
  if (!leader_can_write(x->view, error)) return error->detail;
  if (write_has_space(x, 1)) return x->view->report.writes_stalled;
  write_explain_no_space(x, 1, error);
  return error->detail;
}

/* Appends the options that must match on all nodes, so that a client can compare them. --peers is left out,
 * because nodes that were added later may list more addresses. */
static void append_shared_options(struct bytes *out, const struct exchange *x) {
  const struct cors_origin_list *origins = &x->api->origins;
  const char *origin = (const char *)origins->text.data, *end = origin + origins->text.n;
  field_open_nested(out, "options", "{");
  field_u64(out, "heartbeat_ms", x->view->heartbeat_ms);
  field_u64(out, "election_timeout_ms", x->view->election_timeout_ms);
  field_u64(out, "max_document_bytes", x->api->document_bytes_max);
  field_name(out, "cors_origin");
  bytes_append_string(out, origins->any ? "[\"*\"" : "[");
  for (const char *separator = ""; origin < end; origin += strlen(origin) + 1, separator = ",") {
    bytes_append_string(out, separator);
    json_append_string(out, slice_of(origin));
  }
  bytes_append_string(out, "]}");
}

/* `measures` is NULL for a client that may not see them, as with the metrics. */
static void append_memory(struct bytes *out, const struct measures *measures) {
  const uint64_t max = measures != NULL ? measures->memory_max_bytes : 0;
  const uint64_t used = max > 0 ? max - smaller_of(max, measures->memory_left_bytes) : 0;
  field_u64_or_null(out, "memory_bytes", max > 0, used);
  field_u64_or_null(out, "memory_bytes_max", max > 0, max);
}

/* Returns the seconds until the next token expires, or 0 if no token does. */
static uint64_t next_token_expiry_s(const struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  const struct grants *grants = &x->api->grants;
  uint64_t next_s = 0;
  for (size_t i = 0; i < grants->n; i++) {
    const struct store_record *record =
        store_get(store, slice_of(TOKENS_COLLECTION), slice_of(grants->all[i]->name));
    const uint64_t left_s = record != NULL ? seconds_until_expiry(record, x->response.clock_ms) : 0;
    if (left_s > 0 && (next_s == 0 || left_s < next_s)) next_s = left_s;
  }
  return next_s;
}

static uint64_t backup_time_ms(const struct exchange *x) {
  return last_backup_time_ms(api_last_backup(x->api), x->view->cluster, x->view->wall_ms);
}

/* Returns 0 if no backup is known. */
static uint64_t backup_age_s(const struct exchange *x, uint64_t backup_ms) {
  const uint64_t now_ms = x->view->wall_ms;
  return backup_ms != 0 && now_ms > backup_ms ? (now_ms - backup_ms) / 1000 : 0;
}

static void append_last_backup(struct bytes *out, const struct exchange *x) {
  const uint64_t backup_ms = backup_time_ms(x);
  if (backup_ms == 0) {
    field_null(out, "last_backup");
    return;
  }
  field_open_nested(out, "last_backup", "{");
  field_time(out, "time", backup_ms);
  field_u64(out, "age_s", backup_age_s(x, backup_ms));
  bytes_append_string(out, "}");
}

static void append_history(struct bytes *out, const struct exchange *x) {
  const struct measures *measures = x->view->measures;
  static const char *const limits[] = {
      [HISTORY_NOT_LIMITED] = NULL, [HISTORY_LIMITED_BY_BYTES] = "bytes", [HISTORY_LIMITED_BY_DISK] = "disk"};
  if (measures == NULL || measures->history.seconds == 0) {
    field_null(out, "history");
    return;
  }
  const struct history_measures *history = &measures->history;
  field_open_nested(out, "history", "{");
  if (history->since_ms != 0)
    field_time(out, "since", history->since_ms);
  else
    field_null(out, "since");
  field_u64(out, "reach_s", history->reach_s);
  field_u64(out, "seconds", history->seconds);
  field_u64(out, "bytes", history->bytes);
  field_u64(out, "bytes_max", history->bytes_max);
  field_text(out, "limited_by", limits[history->limit]);
  /* `coracle undo` looks for the history there, so only a client that could undo gets the path. */
  field_text(out, "data_dir", x->call->grant->may >= RIGHT_WRITE ? x->api->data_dir : NULL);
  bytes_append_string(out, "}");
}

static void find_indexes_without_memory(const struct exchange *x, bool hides,
                                        struct health_report_inputs *facts) {
  struct store_index index;
  for (size_t i = 0; store_index_at(replica_store(x->replica), i, &index); i++) {
    if (!(index.lacks_memory || index.skips_long_arrays) || (hides && !access_sees(x, index.collection)))
      continue;
    if (facts->indexes_without_memory_n == 0) facts->index_without_memory = index;
    facts->indexes_without_memory_n++;
  }
}

/* Only the beginning is read, since each request for the status looks at all schemas. */
static bool is_interim(struct slice json) {
  static const char note[] = "{\"" INTERIM_KEYWORD "\":";
  return json.n >= strlen(note) && memcmp(json.at, note, strlen(note)) == 0;
}

/* Returns the number in the note of an interim schema, or 0. */
static uint64_t number_of_undo(struct slice json) {
  struct json_cursor keywords = json_open(json);
  struct slice name, note, value;
  uint64_t number;
  if (!json_next_member(&keywords, &name, &note) || json_type(note) != JSON_OBJECT) return 0;
  for (struct json_cursor fields = json_open(note); json_next_member(&fields, &name, &value);)
    if (slice_is(name, "\"" INTERIM_NUMBER "\"") && slice_to_u64(value, &number)) return number;
  return 0;
}

/* Finds the schemas whose filling or undo is running, or was interrupted. */
static void find_unfinished_schemas(const struct exchange *x, bool hides,
                                    struct health_report_inputs *facts) {
  const struct store *store = replica_store(x->replica);
  const struct slice schemas = slice_of(SCHEMAS_COLLECTION);
  for (const struct store_record *schema = store_after(store, schemas, (struct slice){0}); schema != NULL;
       schema = store_after(store, schemas, store_record_id(schema))) {
    const struct stored_schema stored = stored_schema_parse(store_record_body(schema));
    const struct slice collection = store_record_id(schema);
    if (stored.filling.n == 0 && !is_interim(stored.json)) continue;
    if (hides && !access_sees(x, collection)) continue;

    if (stored.filling.n > 0) {
      if (facts->unfinished_tables_n == 0) facts->unfinished_table = collection;
      facts->unfinished_tables_n++;
    }
    if (is_interim(stored.json)) {
      if (facts->interim_schemas_n < HEALTH_INTERIM_SCHEMAS_MAX)
        facts->interim_schemas[facts->interim_schemas_n] =
            (struct health_interim_schema){collection, number_of_undo(stored.json)};
      facts->interim_schemas_n++;
    }
  }
}

static void find_unverified_references(const struct exchange *x, bool hides,
                                       struct health_report_inputs *facts) {
  const struct reference_list all = references_all(replica_newest_references(x->replica));
  for (size_t i = 0; i < all.n; i++) {
    if (!all.at[i]->is_unverified || (hides && !access_sees(x, all.at[i]->collection))) continue;
    if (facts->unverified_references_n == 0) facts->unverified_reference = all.at[i];
    facts->unverified_references_n++;
  }
}

/* Returns the first collection whose search lacks memory, or an empty name. */
static struct slice find_search_without_memory(const struct store *store) {
  struct search_status search;
  for (size_t i = 0; store_search_at(store, i, &search); i++)
    if (search.state == SEARCH_LACKS_MEMORY) return search.collection;
  return (struct slice){0};
}

struct health_report_inputs health_gather_inputs(const struct exchange *x, bool hides, struct error *error) {
  const bool sees_all = !hides || x->call->grant->collections.n == 0;
  const struct store *store = replica_store(x->replica);
  struct health_report_inputs facts = {
      .writes_refused = x->view->role == CORACLE_RAFT_LEADER ? writes_refused_reason(x, error) : NULL,
      .data_bytes = sees_all ? store_data_bytes(store) : 0,
      .data_bytes_max = x->api->data_bytes_max,
      .key_bytes = store_idempotency_key_bytes(store),
      .undo_lacks_bytes = sees_all ? undo_forecast_lacking_bytes(x) : 0,
      .token_expiry_s = next_token_expiry_s(x),
      .backup_age_s = backup_age_s(x, backup_time_ms(x)),
      .copy_age_s =
          backup_age_s(x, last_backup_copied_ms(api_last_backup(x->api), x->view->cluster, x->view->wall_ms)),
      .anyone = x->api->grants.anyone->may,
      .is_busy = activity_is_busy(x->api->activity),
      .sees_memory = sees_all,
      .sees_names = x->call->grant->may >= RIGHT_READ,
      .search_without_memory = sees_all ? find_search_without_memory(store) : (struct slice){0},
      .search_lacks_language = sees_all && store_count_searches_in_state(store, SEARCH_UNSUPPORTED) > 0,
      .is_reachable = !x->api->loopback};
  find_indexes_without_memory(x, hides, &facts);
  find_unfinished_schemas(x, hides, &facts);
  find_unverified_references(x, hides, &facts);
  return facts;
}

static void append_entry(struct bytes *out, const char *name, struct coracle_raft_position entry) {
  field_open_nested(out, name, "{");
  field_u64(out, "index", entry.index);
  field_u64(out, "term", entry.term);
  bytes_append_string(out, "}");
}

enum api_action cluster_get(struct exchange *x) {
  const struct api_view *view = x->view;
  struct bytes body = {0};
  char cluster[CLUSTER_ID_TEXT_BYTES];
  struct error error;
  const bool leads = view->role == CORACLE_RAFT_LEADER, sees_all = x->call->grant->collections.n == 0;
  const struct health_report_inputs facts = health_gather_inputs(x, true, &error);
  bytes_append_string(&body, "{");
  field_text(&body, "cluster_id", view->has_cluster ? cluster_id_to_hex(view->cluster, cluster) : NULL);
  field_u64(&body, "term", view->term);
  field_leader(&body, view);
  field_u64(&body, "commit", view->commit);
  field_u64(&body, "applied", view->applied);
  /* With these, a client can tell which voter can be elected. */
  if (view->has_cluster && view->leader == NULL) append_entry(&body, "last_entry", view->report.last_entry);
  if (view->report.lost_entry.index != 0) append_entry(&body, "lost_entry", view->report.lost_entry);
  field_node_id(&body, "self", view->id);
  field_u64_or_null(&body, "size", view->has_cluster, view->report.size);
  field_u64_or_null(&body, "protocol_version", view->has_cluster, replica_protocol_version(x->replica));
  field_open_nested(&body, "members", "[");
  for (size_t i = 0; i < view->members_n; i++)
    append_member(&body, &view->members[i], view->report.no_vote_reason);
  bytes_append_string(&body, "]");
  field_u64_or_null(&body, "may_fail", view->report.may_fail_known, view->report.may_fail);
  field_u64_or_null(&body, "data_bytes", sees_all, facts.data_bytes);
  field_u64_or_null(&body, "data_bytes_max", x->api->data_bytes_max > 0, x->api->data_bytes_max);
  append_memory(&body, sees_all ? view->measures : NULL);
  field_open_nested(&body, "rights", "{");
  access_append_rights(&body, x->call->grant);
  bytes_append_string(&body, "}");
  field_u64(&body, "clock_ms", x->response.clock_ms);
  field_u64(&body, "uptime_ms", view->report.uptime_ms);
  if (view->report.founded_wall_ms != 0)
    field_time(&body, "founded", view->report.founded_wall_ms);
  else
    field_null(&body, "founded");
  append_shared_options(&body, x);
  field_u64(&body, "datagrams_unopened", view->report.undecrypted_n);
  field_text(&body, "anyone", right_name(facts.anyone));
  field_bool(&body, "reachable", facts.is_reachable);
  field_u64_or_null(&body, "tokens_expire_in", facts.token_expiry_s > 0, facts.token_expiry_s);
  append_last_backup(&body, x);
  append_history(&body, x);
  forget_append_json_field(&body, x);
  health_append_json_field(&body, view, &facts);
  field_bool_or_null(&body, "writes_taken", leads, facts.writes_refused == NULL);
  if (facts.writes_refused != NULL) field_text(&body, "writes_refused", facts.writes_refused);
  if (view->report.handover_failure != NULL) field_text(&body, "stays", view->report.handover_failure);
  bytes_append_string(&body, "}");
  return respond_json(&x->response, 200, &body);
}

/* ---- GET /v1/cluster/events ---- */

const struct parameter events_parameters[] = {
    {"after", PARAMETER_NUMBER, 0, UINT64_MAX, .allowed = "the number of the last event that you received"},
    {0},
};

static const char *const follower_writes_names[] = {[API_REDIRECT] = "redirect",
                                                    [API_REJECT] = "reject",
                                                    [API_FORWARD_WRITES] = "forward",
                                                    [API_AUTO] = "auto"};

enum api_action events_get(struct exchange *x) {
  const struct api_events *events = x->view->report.events;
  const uint64_t n = events != NULL ? events->n : 0;
  struct bytes body = {0};
  const uint64_t after = parameter_number(x, "after", 0);
  bytes_append_string(&body, "{");
  field_text(&body, "node", x->api->name);
  field_open_nested(&body, "events", "[");
  for (uint64_t i = n > API_EVENTS_MAX ? n - API_EVENTS_MAX : 0; i < n; i++) {
    const struct api_event *event = &events->ring[i % API_EVENTS_MAX];
    if (event->number <= after) continue;
    array_begin_object(&body);
    field_u64(&body, "number", event->number);
    field_time(&body, "time", event->wall_ms);
    field_text(&body, "name", event->name);
    field_u64_or_null(&body, "term", event->term != 0, event->term);
    field_text(&body, "peer", event->peer);
    field_text(&body, "text", event->text);
    bytes_append_string(&body, "}");
  }
  bytes_append_string(&body, "]");
  field_text(&body, "follower_writes", follower_writes_names[x->api->follower_writes]);
  bytes_append_string(&body, "}");
  return respond_json(&x->response, 200, &body);
}

/* ---- GET /livez and GET /readyz ----
 *
 * A node is alive if it responds at all, and ready if it could serve a read now. Without ?consistency=stale,
 * /readyz performs a linearizable read and waits a few heartbeats for it. So a probe costs as much as a read,
 * and concurrent probes share one round of heartbeats. If the node already knows that the read would fail, it
 * responds at once. */

enum {
  READY_WAIT_HEARTBEATS = 4, /* how many heartbeat intervals /readyz waits for the leader's confirmation */
  READY_WAIT_MIN_MS = 200,
  READY_WAIT_MAX_MS = 800, /* stays below the one-second timeout of many health probes */
};

const struct parameter readyz_parameters[] = {
    {"indexes", PARAMETER_CHOICE, .choices = "true,false", .allowed = "true or false"},
    {0},
};

enum api_action livez_get(struct exchange *x) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"status\":\"ok\"}");
  return respond_json(&x->response, 200, &body);
}

/* Responds with 200 and the storage state. A node with a full disk counts as ready, since it serves reads.
 * The indexes are looked at last, when the node has applied all their declarations. */
static enum api_action respond_ready(struct exchange *x) {
  struct bytes body = {0};
  /* A node learns only by catching up that its cluster's last upgrade is not finished. */
  if (x->view->needs_upgrade != NULL) return respond_not_ready(&x->response, x->view->needs_upgrade);
  if (parameter_equals(x, "indexes", "true") && store_count_index_builds(replica_store(x->replica)) > 0)
    return respond_not_ready(&x->response,
                             "This node is still building indexes. GET /v1/indexes shows which, and "
                             "GET /v1/collections/NAME/search/current shows the index of a search.");
  bytes_append_string(&body, "{\"status\":\"ok\"");
  append_storage_fields(&body, x->view->storage, x->view->files);
  bytes_append_string(&body, "}");
  return respond_json(&x->response, 200, &body);
}

/* Responds with 503, and says whether the node is catching up or the leader did not confirm in time. */
static enum api_action respond_node_is_lagging(const struct exchange *x) {
  const struct api_view *view = x->view;
  char why[120];
  if (view->snapshot_bytes > 0 || view->applied < known_commit_index(view))
    return respond_catching_up(&x->response, known_commit_index(view));
  snprintf(why, sizeof why, "The leader did not confirm within %" PRIu64 " ms that this node is up to date.",
           x->consistency.wait_ms);
  return respond_not_ready(&x->response, why);
}

/* Responds with 503 and returns true if this node knows, without asking the leader, that reads would fail. */
static bool reject_if_reads_would_fail(const struct exchange *x) {
  const struct api_view *view = x->view;
  if (view->replaced != NULL) return !reject_request(x, PROBLEM_NOT_READY, "%s", view->replaced);
  if (x->consistency.stale && !view->is_stopping && view->needs_upgrade == NULL) return false;
  if (view->is_stopping)
    respond_not_ready(&x->response, "This node is stopping; ask another node.");
  else if (view->needs_upgrade != NULL)
    respond_not_ready(&x->response, view->needs_upgrade);
  else if (view->missing_memory_bytes > 0)
    respond_not_ready(&x->response, "This node waits for memory, and applies no writes until it has more; "
                                    "ask another node, or give the process more memory.");
  else if (view->snapshot_bytes > 0)
    respond_node_is_lagging(x);
  else if (view->leader == NULL)
    respond_not_leader(&x->response);
  else if (view->role == CORACLE_RAFT_LEADER && !view->committed_own_term)
    respond_not_ready(
        &x->response,
        "This node was just elected and has not committed anything in its term yet; try again.");
  else if (view->role != CORACLE_RAFT_LEADER && !view->leader_linked)
    respond_not_ready(&x->response, view->no_leader_reason);
  else
    return false;
  return true;
}

static enum api_action reject_readiness_probe(const struct exchange *x, enum replica_verdict verdict) {
  if (reject_if_reads_would_fail(x)) return API_RESPONDED;
  return verdict == REPLICA_BUSY ? respond_read_failed(x, verdict) : respond_node_is_lagging(x);
}

enum api_action readyz_get(struct exchange *x) {
  const uint64_t ms = READY_WAIT_HEARTBEATS * x->view->heartbeat_ms;
  x->response.stale = x->consistency.stale;
  if (reject_if_reads_would_fail(x)) return API_RESPONDED;
  if (x->consistency.stale) return read_run_or_wait(x, respond_ready);
  x->consistency.wait_ms = ms < READY_WAIT_MIN_MS ? READY_WAIT_MIN_MS : smaller_of(ms, READY_WAIT_MAX_MS);
  return read_wait_until_current(x, respond_ready, reject_readiness_probe);
}
