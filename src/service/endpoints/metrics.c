/* GET /metrics, in the Prometheus text format 0.0.4. A test checks that docs/reference/metrics.md lists every
 * metric in this file. All values are already in memory, so a response takes microseconds. */
#include <inttypes.h>

#include "api/last_backup.h"
#include "api/reads.h"
#include "base/commit.h"
#include "base/measures.h"
#include "coracle/version.h"
#include "declarations/index.h"
#include "declarations/search.h"
#include "endpoints/endpoints.h"
#include "store/column_cache.h"
#include "store/unique.h"

/* ---- The text format ----
 *
 * A metric without labels is one call:
 *
 *     append_gauge(out, "coracle_term", "Raft's term, as this node knows it.", 7);
 *
 * A metric with labels needs a header, and then one line for each set of labels:
 *
 *     append_metric_header(out, "coracle_peer_up", "gauge", "Whether ...");
 *     append_label(&labels, "peer", name);
 *     append_integer_sample(out, "coracle_peer_up", slice_of_bytes(&labels), 1);
 *
 * Metric names and help texts are constants, so they need no escaping. */

static const struct slice no_labels;

static void append_metric_header(struct bytes *out, const char *name, const char *type, const char *help) {
  bytes_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

/* Appends name="value" to a list of labels. Quotes, backslashes and invalid UTF-8 are escaped, or Prometheus
 * would reject the whole response. JSON escaping does that correctly, since values have no control
 * characters. */
static void append_label(struct bytes *labels, const char *name, struct slice value) {
  if (labels->n > 0) bytes_append_string(labels, ",");
  bytes_append_string(labels, name);
  bytes_append_string(labels, "=");
  json_append_string(labels, value);
}

/* Appends a sample's name and labels. Only histograms use `suffix` ("_bucket") and `bound` (the le label). */
static void append_sample_name(struct bytes *out, const char *name, const char *suffix, struct slice labels,
                               struct slice bound) {
  bytes_append_string(out, name);
  bytes_append_string(out, suffix);
  if (labels.n + bound.n > 0) {
    bytes_append_string(out, "{");
    bytes_append_slice(out, labels);
    if (labels.n > 0 && bound.n > 0) bytes_append_string(out, ",");
    bytes_append_slice(out, bound);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, " ");
}

static void append_integer_sample(struct bytes *out, const char *name, struct slice labels, uint64_t value) {
  append_sample_name(out, name, "", labels, no_labels);
  bytes_append_u64(out, value);
  bytes_append_string(out, "\n");
}

static void append_us_as_seconds(struct bytes *out, uint64_t us) {
  enum { DECIMALS = 6 };
  char decimals[DECIMALS];
  size_t n = DECIMALS;
  bytes_append_u64(out, us / 1000000);
  us %= 1000000;
  for (size_t i = DECIMALS; i-- > 0; us /= 10) decimals[i] = (char)('0' + us % 10);
  while (n > 0 && decimals[n - 1] == '0') n--;
  if (n > 0) bytes_append_string(out, ".");
  bytes_append(out, decimals, n);
}

static void append_seconds_sample(struct bytes *out, const char *name, struct slice labels, uint64_t us) {
  append_sample_name(out, name, "", labels, no_labels);
  append_us_as_seconds(out, us);
  bytes_append_string(out, "\n");
}

static void append_histogram_samples(struct bytes *out, const char *name, struct slice labels,
                                     const struct histogram *histogram) {
  struct bytes bound = {0};
  uint64_t n = 0;
  for (size_t i = 0; i <= HISTOGRAM_BUCKETS; i++) {
    bound.n = 0;
    bytes_append_string(&bound, "le=\"");
    if (i < HISTOGRAM_BUCKETS)
      append_us_as_seconds(&bound, histogram_bound_us(i));
    else
      bytes_append_string(&bound, "+Inf");
    bytes_append_string(&bound, "\"");
    n += histogram->counts[i];
    append_sample_name(out, name, "_bucket", labels, slice_of_bytes(&bound));
    bytes_append_u64(out, n);
    bytes_append_string(out, "\n");
  }
  bytes_close(&bound);
  append_sample_name(out, name, "_sum", labels, no_labels);
  append_us_as_seconds(out, histogram->sum_us);
  bytes_append_string(out, "\n");
  append_sample_name(out, name, "_count", labels, no_labels);
  bytes_append_u64(out, n);
  bytes_append_string(out, "\n");
}

static void append_gauge(struct bytes *out, const char *name, const char *help, uint64_t value) {
  append_metric_header(out, name, "gauge", help);
  append_integer_sample(out, name, no_labels, value);
}

static void append_counter(struct bytes *out, const char *name, const char *help, uint64_t value) {
  append_metric_header(out, name, "counter", help);
  append_integer_sample(out, name, no_labels, value);
}

static void append_seconds_metric(struct bytes *out, const char *name, const char *type, const char *help,
                                  uint64_t us) {
  append_metric_header(out, name, type, help);
  append_seconds_sample(out, name, no_labels, us);
}

static void append_histogram_metric(struct bytes *out, const char *name, const char *help,
                                    const struct histogram *histogram) {
  append_metric_header(out, name, "histogram", help);
  append_histogram_samples(out, name, no_labels, histogram);
}

/* ---- Requests ---- */

static const char *const texts[] = {[STATUS_OTHER] = "other",
#define X(status) [STATUS_##status] = #status,
                                    STATUSES(X)
#undef X
};

/* Sets the route and method labels for counter row `i`. Returns false if the row has counted no request. */
static bool append_route_labels(const struct api_request_counters *requests, size_t i, struct bytes *labels) {
  const struct route *route = i > 0 ? &requests->routes->all[(i - 1) / 2] : NULL;
  const uint64_t *counts = requests->rows[i].durations.counts;
  size_t bucket = 0;
  while (bucket <= HISTOGRAM_BUCKETS && counts[bucket] == 0) bucket++;
  if (bucket > HISTOGRAM_BUCKETS) return false;
  labels->n = 0;
  append_label(labels, "route", slice_of(route != NULL ? route->pattern : "other"));
  append_label(labels, "method", slice_of(route != NULL ? route_method_name(route, i % 2 == 0) : "other"));
  return true;
}

static void append_request_metrics(const struct api_request_counters *requests, struct bytes *out) {
  static const char total[] = "coracle_http_requests_total";
  static const char duration[] = "coracle_http_request_duration_seconds";
  struct bytes labels = {0};
  uint64_t failed_writes = 0;
  for (size_t i = 0; i < requests->routes->n; i++) {
    const uint64_t *responses = requests->rows[1 + 2 * i].responses;
    if (requests->routes->all[i].responder == BY_WRITER)
      failed_writes += responses[STATUS_503] + responses[STATUS_504];
  }
  append_counter(out, "coracle_proposals_failed_total",
                 "Writes that this node answered with 503 or 504 because there was no leader or no majority.",
                 failed_writes);
  append_metric_header(out, total, "counter", "HTTP requests that this node has answered.");
  for (size_t i = 0; i < requests->rows_n; i++) {
    if (!append_route_labels(requests, i, &labels)) continue;
    const size_t before = labels.n;
    for (size_t status = 0; status < STATUSES_N; status++) {
      const uint64_t responses = requests->rows[i].responses[status];
      if (responses == 0) continue;
      append_label(&labels, "status", slice_of(texts[status]));
      append_integer_sample(out, total, slice_of_bytes(&labels), responses);
      labels.n = before;
    }
  }
  append_metric_header(out, duration, "histogram",
                       "Time from receiving a complete HTTP request to its response.");
  for (size_t i = 0; i < requests->rows_n; i++)
    if (append_route_labels(requests, i, &labels))
      append_histogram_samples(out, duration, slice_of_bytes(&labels), &requests->rows[i].durations);
  bytes_close(&labels);
}

/* ---- Consensus ---- */

static void append_consensus_metrics(const struct api_view *view, struct bytes *out) {
  const struct api_raft_log_stats *progress = view->report.progress;
  const uint64_t known = known_commit_index(view);
  append_gauge(out, "coracle_has_leader", "Whether this node is in contact with a leader.",
               view->leader != NULL);
  append_gauge(out, "coracle_is_leader", "Whether this node is the leader.",
               view->role == CORACLE_RAFT_LEADER);
  append_gauge(out, "coracle_term", "The current Raft term on this node.", view->term);
  if (view->report.may_fail_known)
    append_gauge(out, "coracle_voters_may_fail",
                 "Number of voters that can fail without stopping writes, as seen by this leader.",
                 view->report.may_fail);
  if (progress == NULL) return;
  append_counter(out, "coracle_leader_changes_seen_total", "Leader changes that this node has seen.",
                 progress->leaders_seen);
  append_counter(out, "coracle_proposals_committed_total", "Log entries committed.",
                 progress->committed_before + view->commit);
  append_counter(out, "coracle_proposals_applied_total", "Log entries applied to the documents of this node.",
                 progress->committed_before + view->applied);
  append_gauge(out, "coracle_proposals_pending",
               "Log entries that this leader has proposed and that are not committed yet.",
               progress->pending);
  append_gauge(out, "coracle_lag_entries", "Committed log entries that this node has not applied yet.",
               known > view->applied ? known - view->applied : 0);
  append_histogram_metric(out, "coracle_commit_duration_seconds",
                          "Time from this leader's proposal of a write until its commit.",
                          &progress->commits);
}

static void append_peer_metrics(const struct api_view *view, struct bytes *out) {
  static const char dropped[] = "coracle_datagrams_dropped_total";
  enum { PEER_UP, PEER_COUNTS, PEER_LAG, PEER_CONTACT, PEER_UNREACHABLE, PEER_METRICS_N };
  static const struct {
    const char *name, *help;
  } metrics[PEER_METRICS_N] = {
      [PEER_UP] = {"coracle_peer_up", "Whether this leader is in contact with the other member."},
      [PEER_COUNTS] = {"coracle_peer_counts", "Whether the peer is a healthy voter: reachable, keeping up, "
                                              "and with free disk space and memory."},
      [PEER_LAG] = {"coracle_peer_lag_entries",
                    "Committed log entries that the peer lacks, as seen by this leader."},
      [PEER_CONTACT] = {"coracle_peer_last_contact_seconds",
                        "Time since this node last heard from the peer."},
      [PEER_UNREACHABLE] = {"coracle_peer_unreachable",
                            "1 if this follower cannot connect to the other voter."},
  };
  struct bytes text = {0};
  for (size_t metric = 0; metric < PEER_METRICS_N; metric++) {
    const char *name = metrics[metric].name;
    append_metric_header(out, name, "gauge", metrics[metric].help);
    for (size_t i = 0; i < view->members_n; i++) {
      const struct api_member *member = &view->members[i];
      if (member->self) continue;
      text.n = 0;
      append_label(&text, "peer", slice_of(member->name));
      bytes_printf(&text, ",id=\"%016llx\"", (unsigned long long)member->id); /* two peers may share a name */
      const struct slice labels = slice_of_bytes(&text);
      if (metric == PEER_UP && member->up_known) append_integer_sample(out, name, labels, member->up);
      if (metric == PEER_COUNTS && member->voter_state != API_VOTER_UNKNOWN)
        append_integer_sample(out, name, labels, member->voter_state == API_VOTER_COUNTS);
      if (metric == PEER_LAG && member->match_known)
        append_integer_sample(out, name, labels,
                              view->commit > member->match ? view->commit - member->match : 0);
      if (metric == PEER_UNREACHABLE && member->is_unreachable) append_integer_sample(out, name, labels, 1);
      if (metric == PEER_CONTACT && member->contact_known)
        append_seconds_sample(out, name, labels, member->last_contact_ms * 1000);
    }
  }
  append_metric_header(out, dropped, "counter",
                       "Datagrams from other nodes that this node dropped, by reason.");
  for (size_t i = 0; i < view->report.drops_n; i++) {
    text.n = 0;
    append_label(&text, "reason", slice_of(view->report.drop_reasons[i]));
    append_integer_sample(out, dropped, slice_of_bytes(&text), view->report.drops[i]);
  }
  bytes_close(&text);
}

/* The leader reports every standby. A standby reports itself, which still works when the voters are gone. */
static void append_standby_metrics(const struct api_view *view, struct bytes *out) {
  static const char lag[] = "coracle_standby_lag_seconds";
  struct bytes labels = {0};
  for (size_t i = 0; i < view->members_n; i++) {
    const struct api_member *member = &view->members[i];
    if (!member->lag_known) continue;
    if (labels.n == 0)
      append_metric_header(out, lag, "gauge", "Age of the oldest committed write that the standby may lack.");
    labels.n = 0;
    append_label(&labels, "peer", slice_of(member->name));
    append_seconds_sample(out, lag, slice_of_bytes(&labels), member->lag_ms * 1000);
  }
  bytes_close(&labels);
}

/* ---- Access control ---- */

static void append_access_metrics(const struct exchange *x, struct bytes *out) {
  static const char refused[] = "coracle_requests_refused_total",
                    expires[] = "coracle_token_expires_in_seconds";
  const struct api *api = x->api;
  struct bytes labels = {0};
  append_gauge(out, "coracle_open", "Whether other hosts have full access to this node without a token.",
               api_is_open_without_token(api));
  append_metric_header(out, refused, "counter",
                       "Requests rejected because they lacked a valid token or a permission.");
  append_integer_sample(out, refused, slice_of("reason=\"token_needed\""), api->rejected_n[0]);
  append_integer_sample(out, refused, slice_of("reason=\"not_allowed\""), api->rejected_n[1]);
  append_integer_sample(out, refused, slice_of("reason=\"too_many_requests\""), api->rejected_n[2]);
  if (x->view->report.requests != NULL)
    append_counter(out, "coracle_requests_without_token_total",
                   "Requests that were allowed without a token although the cluster has tokens.",
                   x->view->report.requests->without_token);
  append_metric_header(out, expires, "gauge", "Time until the access token expires.");
  for (size_t i = 0; i < api->grants.n; i++) {
    const struct slice name = slice_of(api->grants.all[i]->name);
    const struct store_record *record =
        store_get(replica_store(x->replica), slice_of(TOKENS_COLLECTION), name);
    const uint64_t expires_in = record != NULL ? seconds_until_expiry(record, x->response.clock_ms) : 0;
    if (expires_in == 0) continue;
    labels.n = 0;
    append_label(&labels, "name", name);
    append_integer_sample(out, expires, slice_of_bytes(&labels), expires_in);
  }
  bytes_close(&labels);
}

/* ---- Documents, disk and the process ---- */

static void append_document_metrics(const struct exchange *x, struct bytes *out) {
  const struct store *store = replica_store(x->replica);
  const struct api_view *view = x->view;
  const struct measures *measures = view->measures;
  append_gauge(out, "coracle_documents", "Number of documents stored on this node.",
               store_client_documents(store));
  append_gauge(out, "coracle_documents_bytes",
               "Total size of all documents, including their ids and collection names.",
               store_data_bytes(store));
  append_gauge(out, "coracle_idempotency_keys", "Number of idempotency keys that this node remembers.",
               store_idempotency_key_count(store));
  append_gauge(out, "coracle_idempotency_key_memory_bytes", "Memory that idempotency keys take on this node.",
               store_idempotency_key_bytes(store));
  append_gauge(out, "coracle_scan_cache_bytes", "Memory of the cache of scans, which counts as free.",
               store_column_cache_bytes(store));
  append_counter(out, "coracle_memory_moves_total",
                 "Number of records and tree nodes that were moved to give memory back.",
                 replica_moved_count(x->replica));
  if (x->api->data_bytes_max > 0)
    append_gauge(out, "coracle_documents_limit_bytes",
                 "Limit on the total size of all documents (--max-data-bytes).", x->api->data_bytes_max);
  append_gauge(out, "coracle_last_backup_timestamp_seconds",
               "Unix time of the cluster's last whole backup; 0 if this node knows of none.",
               last_backup_time_ms(api_last_backup(x->api), view->cluster, view->wall_ms) / 1000);
  if (view->storage == STORAGE_IN_MEMORY) return;
  append_gauge(out, "coracle_disk_full", "Whether the disk is too full for more writes.",
               view->storage == STORAGE_FULL);
  append_gauge(out, "coracle_disk_hangs", "Whether a disk write has been stuck for several seconds.",
               view->storage == STORAGE_HANGS);
  if (measures == NULL) return;
  append_histogram_metric(out, "coracle_disk_wal_fsync_duration_seconds",
                          "Time to write a batch to the log and sync it (fdatasync).",
                          &measures->disk_writes);
  append_counter(out, "coracle_scrubs_total", "Number of times that the node has read all its files again.",
                 measures->scrub.passes);
  append_counter(out, "coracle_scrub_read_bytes_total", "Bytes that scrubs have read.",
                 measures->scrub.read_bytes);
  append_gauge(out, "coracle_disk_damaged_files", "Number of damaged files that are not repaired yet.",
               measures->scrub.damaged_n);
  append_counter(out, "coracle_disk_repairs_total", "Number of damaged files that the node has repaired.",
                 measures->scrub.repaired_n);
  if (measures->disk_bytes == 0) return;
  append_gauge(out, "coracle_disk_size_bytes", "Size of the file system that holds the data directory.",
               measures->disk_bytes);
  append_gauge(out, "coracle_disk_free_bytes", "Disk space available to this process in the data directory.",
               measures->disk_free_bytes);
  const struct history_measures *history = &measures->history;
  if (history->seconds == 0) return;
  append_gauge(out, "coracle_history_bytes", "Disk space that the node's history takes.", history->bytes);
  append_gauge(out, "coracle_history_limit_bytes", "Limit on that space (--history-bytes).",
               history->bytes_max);
  append_gauge(out, "coracle_history_reach_seconds", "How far back the node's history reaches.",
               history->reach_s);
}

/* The labels name no collection, since the right to watch does not show those. */
static void append_index_metrics(const struct exchange *x, struct bytes *out) {
  static const char count[] = "coracle_indexes", memory[] = "coracle_index_memory_bytes";
  enum { LISTS, SEARCHES, KINDS };
  static const char *const kinds[KINDS] = {[LISTS] = "kind=\"list\"", [SEARCHES] = "kind=\"search\""};
  const struct store *store = replica_store(x->replica);
  uint64_t in_state[KINDS][SEARCH_READY + 1] = {0}, bytes[KINDS] = {0};
  struct store_index index;
  struct search_status search;
  for (size_t i = 0; store_index_at(store, i, &index); i++) {
    const enum search_state unready = index.lacks_memory ? SEARCH_LACKS_MEMORY : SEARCH_BUILDING;
    in_state[LISTS][index.is_ready ? SEARCH_READY : unready]++;
    bytes[LISTS] +=
        index.memory_bytes + store_find_unique(store, index.collection, index.member).memory_bytes;
    x->call->units += LISTED_INDEX_UNITS;
  }
  for (size_t i = 0; store_search_at(store, i, &search); i++) {
    in_state[SEARCHES][search.state]++;
    bytes[SEARCHES] += search.memory_bytes;
    x->call->units += LISTED_INDEX_UNITS;
  }

  struct bytes labels = {0};
  append_metric_header(out, count, "gauge",
                       "Number of declared indexes and searches, by their state on this node.");
  for (size_t kind = 0; kind < KINDS; kind++)
    for (int state = SEARCH_UNSUPPORTED; state <= SEARCH_READY; state++) {
      if (kind == LISTS && state == SEARCH_UNSUPPORTED) continue;
      labels.n = 0;
      bytes_printf(&labels, "%s,state=\"%s\"", kinds[kind], search_state_name((enum search_state)state));
      append_integer_sample(out, count, slice_of_bytes(&labels), in_state[kind][state]);
    }
  bytes_close(&labels);
  append_metric_header(out, memory, "gauge", "Memory that indexes and searches take on this node.");
  for (size_t kind = 0; kind < KINDS; kind++)
    append_integer_sample(out, memory, slice_of(kinds[kind]), bytes[kind]);
}

/* The labels name no collection, so nothing needs to be hidden from the client's token. */
static void append_finding_metrics(const struct exchange *x, struct bytes *out) {
  static const char name[] = "coracle_findings";
  struct error error;
  const struct health_report_inputs facts = health_gather_inputs(x, false, &error);
  struct finding_list findings;
  struct bytes labels = {0};
  health_list_findings(x->view, &facts, &findings);
  append_metric_header(out, name, "gauge", "Number of findings that this node reports to 'coracle status'.");
  for (size_t i = 0; i < findings.n; i++) {
    const struct node_finding *finding = &findings.all[i];
    uint64_t n = 0;
    bool is_first = true;
    for (size_t k = 0; k < findings.n; k++) {
      const struct node_finding *other = &findings.all[k];
      if (strcmp(other->code, finding->code) != 0 || strcmp(other->severity, finding->severity) != 0)
        continue;
      is_first = is_first && k >= i;
      n++;
    }
    if (!is_first) continue;
    labels.n = 0;
    append_label(&labels, "code", slice_of(finding->code));
    append_label(&labels, "severity", slice_of(finding->severity));
    append_integer_sample(out, name, slice_of_bytes(&labels), n);
  }
  bytes_close(&labels);
  health_close_findings(&findings);
}

/* The metrics named process_* use the standard names of the Prometheus client libraries. */
static void append_process_metrics(const struct api_view *view, struct bytes *out) {
  const struct measures *measures = view->measures;
  const uint64_t now_s = view->wall_ms / 1000, until_s = measures->certificate_until_s;
  if (until_s != 0) {
    append_gauge(out, "coracle_certificate_expires_in_seconds",
                 "Time until the TLS certificate of the HTTP port expires.",
                 until_s > now_s ? until_s - now_s : 0);
    append_gauge(out, "coracle_certificate_lifetime_seconds", "Total validity period of the TLS certificate.",
                 measures->certificate_life_s);
  }
  const uint64_t *longest_us = measures->turn_longest_us;
  append_gauge(out, "coracle_memory_limit_bytes", "Memory limit of this process.",
               measures->memory_max_bytes);
  append_gauge(out, "coracle_memory_free_bytes",
               "Memory that this process can still use before it reaches its limit.",
               measures->memory_left_bytes);
  append_histogram_metric(out, "coracle_loop_turn_duration_seconds",
                          "Duration of one iteration of the event loop.", &measures->turns);
  append_seconds_metric(out, "coracle_loop_turn_longest_seconds", "gauge",
                        "Longest iteration of the event loop in the last one to two minutes.",
                        longest_us[0] > longest_us[1] ? longest_us[0] : longest_us[1]);
  append_seconds_metric(out, "process_cpu_seconds_total", "counter",
                        "User and system CPU time that this process has used.", measures->cpu_us);
  append_seconds_metric(out, "process_start_time_seconds", "gauge",
                        "Start time of the process, in seconds since the Unix epoch.",
                        measures->started_wall_ms * 1000);
  append_gauge(out, "process_resident_memory_bytes", "Resident memory size of this process.",
               measures->resident_bytes);
  append_gauge(out, "process_virtual_memory_bytes", "Virtual memory size of this process.",
               measures->virtual_bytes);
  append_gauge(out, "process_open_fds", "Number of open file descriptors, including sockets.",
               measures->open_files);
  append_gauge(out, "process_max_fds", "Maximum number of open file descriptors.", measures->open_files_max);
}

enum api_action metrics_get(struct exchange *x) {
  enum { TEXT_BYTES = 32 * 1024 }; /* initial buffer size, enough for most responses */
  const struct api_view *view = x->view;
  struct bytes text = {0};
  bytes_reserve(&text, TEXT_BYTES);
  append_metric_header(&text, "coracle_build_info", "gauge",
                       "Always 1; the labels give the version, commit and protocol version.");
  bytes_printf(&text, "coracle_build_info{version=\"%s\",commit=\"%s\",protocol_version=\"%" PRIu64 "\"} 1\n",
               CORACLE_VERSION, CORACLE_COMMIT, x->api->level);
  append_consensus_metrics(view, &text);
  append_peer_metrics(view, &text);
  append_standby_metrics(view, &text);
  append_access_metrics(x, &text);
  append_document_metrics(x, &text);
  append_index_metrics(x, &text);
  append_finding_metrics(x, &text);
  append_gauge(&text, "coracle_connections", "Number of open client connections.", view->report.connections);
  append_gauge(&text, "coracle_connections_limit",
               "Maximum number of client connections: --max-connections, or fewer if memory is low.",
               view->connections_max);
  append_gauge(&text, "coracle_change_streams", "Number of open change streams (GET /v1/changes).",
               changes_count_open_streams(x->api));
  if (view->report.requests != NULL) append_request_metrics(view->report.requests, &text);
  if (view->measures != NULL) append_process_metrics(view, &text);
  response_begin(&x->response, 200, CACHE_NO_STORE);
  http_response_end(x->response.out, "text/plain; version=0.0.4; charset=utf-8", slice_of_bytes(&text),
                    x->response.keep_alive, x->response.head_only);
  bytes_close(&text);
  return API_RESPONDED;
}
