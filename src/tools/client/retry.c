#include "client/retry.h"

#include "terminal/clock.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  PAUSE_STEP_MS = 50, /* the pause grows by this much each time that all addresses have failed */
  PAUSE_MAX_MS = 500,
  PROBE_MS = 500,
  NOTICE_ROUND = 6, /* a user at a terminal is told of the delay after this many rounds */
};

void retry_make_key(char key[RETRY_KEY_BYTES]) {
  uint8_t random[RETRY_KEY_BYTES / 2];
  randombytes_buf(random, sizeof random);
  sodium_bin2hex(key, RETRY_KEY_BYTES, random, sizeof random);
}

static enum outcome outcome_of(const struct http_client_reply *reply) {
  if (reply_is_unavailable(reply)) return OUTCOME_UNAVAILABLE;
  switch (reply->status) {
  case 400:
    return OUTCOME_INVALID;
  case 401:
  case 429:
    return OUTCOME_DENIED;
  case 403:
    return reply_has_error_code(reply, "not_leader") ? OUTCOME_UNAVAILABLE : OUTCOME_DENIED;
  case 404:
    return reply_has_error_code(reply, "document_not_found") ? OUTCOME_MISSING : OUTCOME_FAILED;
  case 409:
    if (reply_has_error_code(reply, "write_conflict") || reply_has_error_code(reply, "stale_attempt") ||
        reply_has_error_code(reply, "idempotency_key_in_flight"))
      return OUTCOME_UNAVAILABLE;
    return reply_has_error_code(reply, "not_unique") ? OUTCOME_CONFLICT : OUTCOME_FAILED;
  case 412:
    return OUTCOME_CONFLICT;
  default:
    return OUTCOME_FAILED;
  }
}

/* Reads the token's file again, since a command may run longer than one token lasts. Returns true if the file
 * has a new token. */
static bool reload_token(struct client *client) {
  struct credentials fresh;
  const char *file = getenv("CORACLE_TOKEN_FILE");
  struct stat status;
  if (file == NULL || stat(file, &status) != 0 || !S_ISREG(status.st_mode)) return false;
  credentials_open(&fresh, client->options->secret_file);
  if (fresh.fault[0] != '\0' || strcmp(fresh.authorization, client->credentials.authorization) == 0)
    return false;
  client->credentials = fresh;
  return true;
}

bool retry_after_failure(struct client *client, struct retry *retry, enum outcome *outcome) {
  const bool is_unusable = client->reply.says_remedy || client->credentials.fault[0] != '\0';
  retry->unusable_n = is_unusable ? retry->unusable_n + 1 : 0;
  *outcome = retry->unusable_n == client->nodes_n ? OUTCOME_FAILED : outcome_of(&client->reply);
  if (*outcome == OUTCOME_DENIED) return reload_token(client) && clock_now_ms() < retry->until_ms;
  if (*outcome != OUTCOME_UNAVAILABLE) return false;

  client_next_node(client);
  const uint64_t now_ms = clock_now_ms();
  if (++retry->failures_n % client->nodes_n == 0 && now_ms < retry->until_ms) {
    const size_t round = retry->failures_n / client->nodes_n;
    if (round == NOTICE_ROUND && isatty(STDERR_FILENO))
      fprintf(stderr, "coracle %s: still trying: %s\n", client->command, client->error);
    clock_pause_ms(
        (long)smaller_of(smaller_of(round * PAUSE_STEP_MS, PAUSE_MAX_MS), retry->until_ms - now_ms));
  }
  return clock_now_ms() < retry->until_ms;
}

/* A frozen process or a vanished host closes no connection. Probes tell it from a slow request. */
struct probes {
  const struct client *client;
  int timeout_ms;
  int departures_n;     /* how often a node was found silent */
  size_t other_at;      /* in client->nodes: the last other node that was asked */
  bool has_found_other; /* the next attempt goes there */
};

/* Returns the status of the node's response, or 0. */
static int probe(const struct probes *probes, const char *node) {
  struct http_client *http = http_client_new(probes->client->options->ca);
  struct http_client_reply reply = {0};
  struct bytes url = {0};
  http_node_url(node, "/livez", &url);
  const struct http_client_call call = {
      .method = "GET", .url = (const char *)url.data, .timeout_ms = probes->timeout_ms};
  http_client_start(http, &call, &reply);
  while (!http_client_turn(http, NULL, 0, PROBE_MS)) continue;
  const int status = reply.status;
  http_client_reply_close(&reply);
  http_client_free(http);
  bytes_close(&url);
  return status;
}

static bool is_silent(void *context, uint64_t left_ms) {
  struct probes *probes = context;
  const struct client *client = probes->client;
  /* The probes must not outlast the attempt. */
  if (left_ms < 2 * (uint64_t)probes->timeout_ms || probe(probes, client->current) != 0) return false;
  for (size_t i = 0; i < client->nodes_n; i++) {
    probes->other_at = (probes->other_at + 1) % client->nodes_n;
    if (strcmp(client->nodes[probes->other_at], client->current) != 0) break;
  }
  const int status = probe(probes, client->nodes[probes->other_at]);
  if (status == 0 || status >= 500) return false;          /* a proxy says 502 for a node that is down */
  if (++probes->departures_n > 1) probes->timeout_ms *= 4; /* a slow link looks like silence */
  probes->has_found_other = true;
  return true;
}

/* Makes one attempt, at the node that the probes have found, if any. `watch` is as for http_client_watch().
 */
static bool send_watched(struct client *client, struct http_client_call call, struct probes *probes,
                         bool (*watch)(void *context, uint64_t left_ms), void *context) {
  while (probes->has_found_other && client->node_at != probes->other_at) client_next_node(client);
  probes->has_found_other = false;
  http_client_watch(client->http, watch, context);
  const bool is_done = client_send(client, call);
  http_client_watch(client->http, NULL, NULL);
  if (is_done) client->error[0] = '\0';
  return is_done;
}

static enum outcome send_with_retries(struct client *client, struct http_client_call call, uint64_t total_ms,
                                      bool waits_while_busy) {
  struct retry retry = {.until_ms = clock_now_ms() + total_ms};
  const struct http_client_reply *reply = &client->reply;
  /* A node that hangs must leave time for the other addresses. */
  const uint64_t attempt_ms =
      smaller_of((uint64_t)call.timeout_ms, total_ms / smaller_of(client->nodes_n, 3) + 1);
  enum outcome outcome;
  bool is_in_doubt = false;
  struct probes probes = {.client = client, .timeout_ms = clock_stretch_ms(PROBE_MS)};
  do {
    const uint64_t now_ms = clock_now_ms();
    call.timeout_ms = (long)smaller_of(attempt_ms, retry.until_ms > now_ms ? retry.until_ms - now_ms : 1);
    if (send_watched(client, call, &probes, client->nodes_n > 1 ? is_silent : NULL, &probes))
      return OUTCOME_DONE;
    is_in_doubt |= reply_leaves_doubt(reply);
    if (!waits_while_busy && !is_in_doubt && reply_has_error_code(reply, "busy")) return OUTCOME_UNAVAILABLE;
  } while (retry_after_failure(client, &retry, &outcome));

  const bool has_key = call.headers != NULL && strstr(call.headers, "Idempotency-Key") != NULL;
  if (is_in_doubt && has_key &&
      (outcome == OUTCOME_UNAVAILABLE || outcome == OUTCOME_DENIED || reply_leaves_doubt(reply)))
    client_fail(client, "the write may have taken effect: %s", client->error);
  return outcome;
}

enum outcome retry_request(struct client *client, struct http_client_call call, uint64_t total_ms) {
  return send_with_retries(client, call, total_ms, true);
}

enum outcome retry_request_unless_busy(struct client *client, struct http_client_call call,
                                       uint64_t total_ms) {
  return send_with_retries(client, call, total_ms, false);
}

/* ---- Long requests ---- */

struct long_attempt {
  struct probes probes;
  uint64_t silence_max_ms;
  uint64_t alive_ms; /* when the attempt began, or its node last answered a probe */
  bool has_timed_out;
  bool (*is_cancelled)(void); /* may be NULL */
};

static bool has_lost_node(void *context, uint64_t left_ms) {
  struct long_attempt *attempt = context;
  const struct client *client = attempt->probes.client;
  if (attempt->is_cancelled != NULL && attempt->is_cancelled()) return true;
  if (probe(&attempt->probes, client->current) != 0) {
    attempt->alive_ms = clock_now_ms();
    return false;
  }
  if (client->nodes_n > 1 && is_silent(&attempt->probes, left_ms)) return true;
  attempt->has_timed_out = clock_now_ms() - attempt->alive_ms >= attempt->silence_max_ms;
  /* A slow link looks like silence, so the next probe gets more time. */
  if (attempt->probes.timeout_ms < RETRY_ATTEMPT_MS) attempt->probes.timeout_ms *= 2;
  return attempt->has_timed_out;
}

static bool send_long(struct client *client, struct http_client_call call, struct long_attempt *attempt) {
  call.timeout_ms = DAY_MS;
  attempt->alive_ms = clock_now_ms();
  attempt->has_timed_out = false;
  if (send_watched(client, call, &attempt->probes, has_lost_node, attempt)) return true;
  return attempt->has_timed_out && client_fail(client, "%s has stopped responding", client->current);
}

bool retry_send_long(struct client *client, struct http_client_call call, uint64_t silence_max_ms,
                     bool (*is_cancelled)(void)) {
  struct long_attempt attempt = {.probes = {.client = client, .timeout_ms = clock_stretch_ms(PROBE_MS)},
                                 .silence_max_ms = silence_max_ms,
                                 .is_cancelled = is_cancelled};
  return send_long(client, call, &attempt);
}

enum outcome retry_long_request(struct client *client, struct http_client_call call, uint64_t outage_ms,
                                bool *was_interrupted) {
  enum { OUTAGES_MAX = 20 }; /* a proxy may cut every attempt off before it has achieved anything */
  struct long_attempt attempt = {.probes = {.client = client, .timeout_ms = clock_stretch_ms(PROBE_MS)},
                                 .silence_max_ms = outage_ms};
  struct retry retry = {0};
  size_t outages_n = 0;
  enum outcome outcome;
  do {
    const uint64_t begin_ms = clock_now_ms();
    if (send_long(client, call, &attempt)) return OUTCOME_DONE;
    if (reply_leaves_doubt(&client->reply)) *was_interrupted = true;

    /* A node that only waits for a leader responds sooner. So this one has worked, and a new outage begins.
     */
    const bool has_worked = attempt.alive_ms - begin_ms >= RETRY_ATTEMPT_MS;
    if (outages_n == 0 || (has_worked && outages_n < OUTAGES_MAX)) {
      retry.until_ms = attempt.alive_ms + outage_ms;
      outages_n++;
    }
  } while (retry_after_failure(client, &retry, &outcome));
  return outcome;
}
