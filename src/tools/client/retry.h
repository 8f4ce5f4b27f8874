/* Requests that survive the loss of a node: they are repeated at the other addresses of --node.
 *
 *     const struct http_client_call call = {.method = "GET", .url = path, .timeout_ms = RETRY_ATTEMPT_MS};
 *     if (retry_request(client, call, 30000) == OUTCOME_MISSING) ...
 *
 * A write must be safe to repeat, as it is with an Idempotency-Key. client_send() keeps an earlier attempt
 * from taking effect after a later one. */
#ifndef CORACLE_CLIENT_RETRY_H
#define CORACLE_CLIENT_RETRY_H

#include "client/client.h"

#include <inttypes.h>

enum {
  RETRY_ATTEMPT_MS = 8000, /* a node answers within five seconds even during an election, unless it hangs */
  RETRY_KEY_BYTES = 33,    /* with the NUL */
};

/* A format for the header Prefer. With the revision at which a command has begun, a node refuses the request
 * if one of its fields was renamed or removed since then. 0 sets no condition. */
#define FIELDS_SINCE_FORMAT "fields-since=%" PRIu64

/* The values are exit statuses, so they must not change. Unless a request is done, client->error says why. */
enum outcome {
  OUTCOME_DONE = 0,
  OUTCOME_FAILED = 1,
  OUTCOME_INVALID = 2,     /* the request is wrong */
  OUTCOME_MISSING = 3,     /* the document does not exist */
  OUTCOME_CONFLICT = 4,    /* a condition does not hold, or a unique index rejects the document */
  OUTCOME_UNAVAILABLE = 5, /* no node has served the request in time; a write may have taken effect */
  OUTCOME_DENIED = 6,      /* the token is missing or has expired, or lacks the right */
};

/* Sends the request until a node serves or rejects it, for up to `total_ms`. `call.url` is a path, and
 * `call.timeout_ms` limits each attempt, which ends sooner if its node fails a probe. The last response is in
 * client->reply. */
enum outcome retry_request(struct client *, struct http_client_call call, uint64_t total_ms);
/* Like retry_request(), for a caller that can ask for less. It returns at once if a node is busy, unless an
 * earlier attempt may have taken effect. */
enum outcome retry_request_unless_busy(struct client *, struct http_client_call call, uint64_t total_ms);

/* Like retry_request(), for a request that may take any time, and that continues its work when it is
 * repeated. An attempt lasts as long as its node answers probes, and `outage_ms` limits the retries after
 * each interruption. Sets *was_interrupted if a failed attempt may have done a part of the work. */
enum outcome retry_long_request(struct client *, struct http_client_call call, uint64_t outage_ms,
                                bool *was_interrupted);

/* Makes one attempt of such a request, for a caller that chooses the nodes itself. It ends once its node has
 * answered no probe for `silence_max_ms`, or at once if another node does. It also ends soon after
 * `is_cancelled` returns true, unless that is NULL. */
bool retry_send_long(struct client *, struct http_client_call call, uint64_t silence_max_ms,
                     bool (*is_cancelled)(void));

/* The state of a series of attempts, for callers whose request changes between them. */
struct retry {
  uint64_t until_ms; /* by clock_now_ms() */
  size_t failures_n; /* attempts so far */
  size_t unusable_n; /* the last attempts that waiting cannot help, as with a wrong certificate */
};

/* Evaluates a failed client_send(). Returns true, after a pause, if the caller should try again. Otherwise it
 * sets *outcome. */
bool retry_after_failure(struct client *, struct retry *, enum outcome *outcome);

/* Makes a random idempotency key. */
void retry_make_key(char key[RETRY_KEY_BYTES]);

#endif
