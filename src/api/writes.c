/* A write on its way into the log and back: its conditions, its idempotency key, whether there is room for
 * it, the proposal, and the answer to its result. The conditions of reads are judged here too. */
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <sodium.h>

#include "api/internal.h"
#include "http/request.h"
#include "http/response.h"

/* ---- Conditions ---- */

/* The tags of an If-Match or If-None-Match, in all lines of it.
 *
 * Nodes make no weak tags, and no tags but revisions. A proxy that compresses an answer changes its tag on
 * the way: W/"17" (nginx), "17-gzip" (Apache), "17--gzip" (Jetty). The client sends that back, and means
 * "17". So these count as "17", also where RFC 9110, 13.1.1, lets no weak tag match. */
struct tags {
  bool present;
  bool any;        /* "*" */
  bool matches;    /* some tag names the revision */
  uint64_t newest; /* the greatest revision that is named; 0: none is */
};

static bool is_tag_character(unsigned char c) {
  return c == 0x21 || (c >= 0x23 && c != 0x7f);
}

/* Returns the revision that a tag names; 0 for a tag that no node makes, such as "017" or "abc". */
static uint64_t revision_of(struct slice opaque) {
  uint64_t revision;
  size_t digits = 0;
  while (digits < opaque.n && isdigit((unsigned char)opaque.at[digits])) digits++;
  if (digits == 0 || opaque.at[0] == '0' || !slice_to_u64((struct slice){opaque.at, digits}, &revision))
    return 0;
  if (digits == opaque.n) return revision;
  /* A proxy adds its coding: "-gzip", "--gzip", ";br". */
  size_t i = digits;
  while (i < opaque.n && (opaque.at[i] == '-' || opaque.at[i] == ';')) i++;
  if (i == digits || i == opaque.n) return 0;
  while (i < opaque.n && isalpha((unsigned char)opaque.at[i])) i++;
  return i == opaque.n ? revision : 0;
}

/* Takes one entity-tag from the front of `text` (RFC 9110, 8.8.3). */
static bool take_tag(struct slice *text, uint64_t revision, struct tags *tags) {
  const char *at = text->at, *end = text->at + text->n;
  if (text->n >= 2 && at[0] == 'W' && at[1] == '/') at += 2;
  if (at == end || *at++ != '"') return false;
  const char *opaque = at;
  while (at < end && is_tag_character((unsigned char)*at)) at++;
  if (at == end || *at != '"') return false;
  const uint64_t named = revision_of((struct slice){opaque, (size_t)(at - opaque)});
  if (named != 0 && named == revision) tags->matches = true;
  if (named > tags->newest) tags->newest = named;
  at++;
  *text = (struct slice){at, (size_t)(end - at)};
  return true;
}

/* Reads one of the two headers. False: it is malformed, which is answered. */
static bool read_tags(struct exchange *x, enum http_header header, uint64_t revision, struct tags *tags) {
  const struct http_request *request = x->request;
  const size_t lines = http_request_header_count(request, header);
  *tags = (struct tags){.present = lines > 0};
  if (lines == 1 && slice_is(http_request_header(request, header), "*")) {
    tags->any = tags->matches = true;
    return true;
  }
  struct slice text;
  for (size_t i = 0; lines > 0 && http_request_next_header(request, header, &i, &text);) {
    /* A list of tags; empty elements are let through (RFC 9110, 5.6.1.2). */
    text = http_trim(text);
    while (text.n > 0) {
      const bool is_fine = *text.at == ',' || take_tag(&text, revision, tags);
      if (is_fine) text = http_trim(text);
      if (!is_fine || (text.n > 0 && *text.at != ',')) {
        const char *name = http_header_name(header);
        respond_problem(&x->response, PROBLEM_INVALID_PRECONDITION,
                        "%s takes * or ETags with their quotes, such as %s: \"17\".", name, name);
        return false;
      }
      if (text.n > 0) text = http_trim((struct slice){text.at + 1, text.n - 1});
    }
  }
  return true;
}

/* In the order of RFC 9110, 13.2.2. */
enum preconditions preconditions_of_read(struct exchange *x, uint64_t revision) {
  struct tags match, none_match;
  if (!read_tags(x, HTTP_IF_MATCH, revision, &match) ||
      !read_tags(x, HTTP_IF_NONE_MATCH, revision, &none_match))
    return PRECONDITIONS_INVALID;
  if (match.present && !match.matches) return PRECONDITIONS_FAILED;
  if (none_match.present && none_match.matches) return PRECONDITIONS_NOT_MODIFIED;
  return PRECONDITIONS_HOLD;
}

/* Makes one condition of both headers. `revision` is the current one of the document. */
static void set_condition(struct command *command, uint64_t revision, const struct tags *match,
                          const struct tags *none_match) {
  const bool creates = command->condition == COMMAND_CREATE;
  if (match->present && (none_match->present || creates)) {
    /* This never holds, since no document has revision 0. It is judged when the command is applied all the
     * same, because the 412 is to have the document as it is then. */
    command->condition = COMMAND_IF_REVISION;
    command->revision = 0;
  } else if (none_match->present) {
    command->condition = COMMAND_IF_ABSENT;
  } else if (match->any) {
    command->condition = COMMAND_IF_PRESENT;
  } else if (match->present) {
    /* Of a list, the revision that matches now; else the newest, which a client can name only after it was
     * applied here. */
    command->condition = COMMAND_IF_REVISION;
    command->revision = match->matches ? revision : match->newest;
  }
}

void preconditions_adjust_delete(const struct exchange *x, struct command *command) {
  const struct store *store = replica_store(x->replica);
  if (command->type != COMMAND_DELETE) return;
  if (command->condition == COMMAND_IF_PRESENT) {
    command->condition = COMMAND_ALWAYS;
  } else if (command->condition == COMMAND_IF_REVISION) {
    /* A document that is not there will not be at that revision again if the revision was applied here, or is
     * not committed, so that no client has seen it. A revision between the two may have been read at a node
     * that is ahead, and is still to be applied here. */
    const bool is_settled = command->revision <= store_revision(store) || command->revision > x->view->commit;
    if (!is_settled || store_get(store, command->collection, command->id) != NULL) return;
    command->condition = COMMAND_IF_ABSENT;
    command->revision = 0;
  }
}

bool preconditions_of_write(struct exchange *x, struct command *command) {
  const struct store_record *current = store_get(replica_store(x->replica), command->collection, command->id);
  const uint64_t revision = current ? current->revision : 0;
  struct tags match, none_match;
  if (!read_tags(x, HTTP_IF_MATCH, revision, &match) ||
      !read_tags(x, HTTP_IF_NONE_MATCH, revision, &none_match))
    return false;
  if (none_match.present && !none_match.any) {
    respond_problem(&x->response, PROBLEM_INVALID_PRECONDITION,
                    "On a write If-None-Match can only be *; to replace what you have read, send If-Match "
                    "with its ETag.");
    return false;
  }
  set_condition(command, revision, &match, &none_match);
  preconditions_adjust_delete(x, command);
  return true;
}

/* Reads "*", or the text in an entity-tag's quotes, with them or without. */
static bool read_tag_or_any(struct slice text, struct tags *tags) {
  if (text.n > 2 && text.at[0] == 'W' && text.at[1] == '/') text = (struct slice){text.at + 2, text.n - 2};
  const bool is_quoted = text.n >= 2 && text.at[0] == '"' && text.at[text.n - 1] == '"';
  const struct slice opaque = is_quoted ? (struct slice){text.at + 1, text.n - 2} : text;
  *tags = (struct tags){.present = true, .any = slice_is(text, "*"), .newest = revision_of(opaque)};
  for (size_t i = 0; i < opaque.n; i++)
    if (!is_tag_character((unsigned char)opaque.at[i])) return false;
  return opaque.n > 0 || is_quoted;
}

const char *preconditions_of_operation(struct slice if_match, struct slice if_none_match,
                                       struct command *command) {
  struct tags match = {0}, none_match = {0};
  if (if_match.at != NULL && !read_tag_or_any(if_match, &match))
    return "if_match is \"*\" or one ETag, with its quotes or without, such as \"17\".";
  if (if_none_match.at != NULL && (!read_tag_or_any(if_none_match, &none_match) || !none_match.any))
    return "if_none_match can only be \"*\"; to replace what you have read, give its ETag in if_match.";
  set_condition(command, 0, &match, &none_match);
  return NULL;
}

bool preconditions_forbid(struct exchange *x, const char *detail) {
  if (http_request_header_count(x->request, HTTP_IF_MATCH) == 0 &&
      http_request_header_count(x->request, HTTP_IF_NONE_MATCH) == 0)
    return true;
  respond_problem(&x->response, PROBLEM_INVALID_PRECONDITION, "%s", detail);
  return false;
}

/* ---- Idempotency keys ---- */

#define KEY_HEADER "Idempotency-Key"
enum { IDEMPOTENCY_KEY_BYTES_MAX = 255 };

bool idempotency_is_asked(const struct http_request *request) {
  return http_request_header(request, HTTP_IDEMPOTENCY_KEY).at != NULL;
}

bool idempotency_forbid(struct exchange *x, const char *detail) {
  if (!idempotency_is_asked(x->request)) return true;
  respond_problem(&x->response, PROBLEM_INVALID_IDEMPOTENCY_KEY, "%s", detail);
  return false;
}

const struct command_once *idempotency_once(const struct api_call *call) {
  return list_is_linked(&call->in_flight) ? &call->once : NULL;
}

void idempotency_end(struct api_call *call) {
  if (list_is_linked(&call->in_flight)) list_remove(&call->in_flight);
  bytes_close(&call->location);
}

static bool is_printable(char c) {
  return c >= 0x20 && c <= 0x7e;
}

/* Reads a key as it is, or as a string in quotes (RFC 8941, 3.3.3). */
static bool read_key(struct slice text, struct bytes *key) {
  size_t i = 0;
  if (text.n > 0 && text.at[0] == '"') {
    for (i = 1; i < text.n && text.at[i] != '"'; i++) {
      if (text.at[i] == '\\' && (++i == text.n || (text.at[i] != '"' && text.at[i] != '\\'))) return false;
      if (!is_printable(text.at[i])) return false;
      bytes_append(key, &text.at[i], 1);
    }
    i++; /* the closing quote, which is the last byte */
  } else {
    while (i < text.n && is_printable(text.at[i])) i++;
    bytes_append_slice(key, text);
  }
  return i == text.n && key->n >= 1 && key->n <= IDEMPOTENCY_KEY_BYTES_MAX;
}

/* Each part has its length in front, so that no two requests are the same row of bytes. */
static void digest_part(crypto_generichash_state *state, struct slice part) {
  uint8_t length[8];
  for (size_t i = 0; i < sizeof length; i++) length[i] = (uint8_t)((uint64_t)part.n >> 8 * i);
  crypto_generichash_update(state, length, sizeof length);
  crypto_generichash_update(state, (const uint8_t *)part.at, part.n);
}

/* Writes a list of tags with each tag as a node has made it, whatever a proxy has made of it: a retry may
 * take another way than the first request did. */
static void append_plain_tags(struct bytes *out, struct slice value) {
  const char *at = value.at, *end = value.at + value.n;
  while (at < end) {
    const char *close = *at == '"' ? memchr(at + 1, '"', (size_t)(end - at - 1)) : NULL;
    const uint64_t revision =
        close != NULL ? revision_of((struct slice){at + 1, (size_t)(close - at - 1)}) : 0;
    if (revision != 0) {
      bytes_append_string(out, "\"");
      bytes_append_u64(out, revision);
      at = close; /* the quote after it is copied next */
    }
    if (end - at > 2 && at[0] == 'W' && at[1] == '/' && at[2] == '"') {
      at += 2;
      continue;
    }
    bytes_append(out, at++, 1);
  }
}

/* Hashes the parts of the request that its effect depends on. Prefer, which only the answer depends on, is
 * left out, and so is the sender: a retry may come by another node, with other headers of its own. Nodes of
 * all versions must get the same result, so a parameter that was not given adds nothing. */
static void digest_request(const struct exchange *x, uint8_t digest[COMMAND_DIGEST_BYTES]) {
  static const enum http_header headers[] = {HTTP_IF_MATCH, HTTP_IF_NONE_MATCH, HTTP_CONTENT_TYPE};
  const struct http_request *request = x->request;
  struct bytes text = {0};
  crypto_generichash_state state;
  crypto_generichash_init(&state, NULL, 0, COMMAND_DIGEST_BYTES);
  digest_part(&state, request->method_name);
  if (x->lasts_ms > 0) {
    bytes_append_u64(&text, x->lasts_ms);
    digest_part(&state, slice_of("expires_in"));
    digest_part(&state, slice_of_bytes(&text));
  }
  if (x->creates) digest_part(&state, slice_of("create"));
  for (size_t i = 0; i < request->segments_n; i++) digest_part(&state, request->segments[i]);
  for (size_t n = 0; n < sizeof headers / sizeof *headers; n++) {
    struct slice value;
    digest_part(&state, slice_of(http_header_name(headers[n])));
    for (size_t i = 0; http_request_next_header(request, headers[n], &i, &value);) {
      if (headers[n] == HTTP_IF_MATCH) {
        text.n = 0;
        append_plain_tags(&text, value);
        value = slice_of_bytes(&text);
      }
      digest_part(&state, value);
    }
  }
  digest_part(&state, request->body);
  crypto_generichash_final(&state, digest, COMMAND_DIGEST_BYTES);
  bytes_close(&text);
}

bool idempotency_begin(struct exchange *x) {
  const struct http_request *request = x->request;
  struct command_once *once = &x->call->once;
  struct bytes key = {0}, body = {0};
  if (!idempotency_is_asked(request)) return true;
  if (http_request_header_count(request, HTTP_IDEMPOTENCY_KEY) > 1 ||
      !read_key(http_request_header(request, HTTP_IDEMPOTENCY_KEY), &key)) {
    respond_problem(&x->response, PROBLEM_INVALID_IDEMPOTENCY_KEY,
                    KEY_HEADER " is one key of 1 to %d printable ASCII characters, in quotes or without.",
                    IDEMPOTENCY_KEY_BYTES_MAX);
    bytes_close(&key);
    return false;
  }
  crypto_generichash(once->key, sizeof once->key, key.data, key.n, NULL, 0);
  bytes_close(&key);

  struct list *bucket =
      &x->api->in_flight[secret_hash(x->api, once->key, sizeof once->key) % IN_FLIGHT_BUCKETS];
  for (struct list_link *link = list_first(bucket); link != NULL; link = list_next(bucket, link)) {
    const struct api_call *other = CONTAINER_OF(link, struct api_call, in_flight);
    if (memcmp(other->once.key, once->key, sizeof once->key) != 0) continue;
    problem_open(&body, PROBLEM_IDEMPOTENCY_KEY_IN_FLIGHT,
                 "A request with this " KEY_HEADER
                 " has not been answered yet; send this one again in a moment.");
    response_begin_problem(&x->response, PROBLEM_IDEMPOTENCY_KEY_IN_FLIGHT);
    http_response_header_u64(x->response.out, "Retry-After", 1);
    response_end_problem(&x->response, &body);
    return false;
  }
  digest_request(x, once->request);
  list_append(bucket, &x->call->in_flight);
  return true;
}

void idempotency_set_location(struct exchange *x, struct slice id, bool is_made) {
  struct api_call *call = x->call;
  if (idempotency_once(call) == NULL) return;
  response_document_path(&x->response, x->collection, id, &call->location);
  if (is_made) ulid_pack(id.at, call->once.note);
}

/* The call stays in the list of its first key's bucket, where nobody finds it any more. That only spares a
 * second request a 409: the log decides. */
void idempotency_skip_lost_create(struct exchange *x) {
  struct command_once *once = &x->call->once;
  struct store_key known;
  if (idempotency_once(x->call) == NULL) return;
  while (store_find_key(replica_store(x->replica), once->key, &known) && known.outcome == STORE_EXISTS &&
         memcmp(known.once.request, once->request, sizeof once->request) == 0) {
    uint8_t next[COMMAND_DIGEST_BYTES];
    crypto_generichash(next, sizeof next, once->key, sizeof once->key, NULL, 0);
    memcpy(once->key, next, sizeof next);
  }
}

/* ---- Answers to retries ---- */

/* Prefer: return=minimal makes 204 of a 200 with a body. 201 stays, since it says more (RFC 7240, 4.2). */
static int status_of(const struct api_call *call, int status) {
  return call->minimal && status == 200 ? 204 : status;
}

/* Repeats a success, without its body. */
static void replay_success(const struct response *a, const struct api_call *call, int status,
                           const struct store_result *first) {
  static const uint8_t none[COMMAND_DIGEST_BYTES];
  response_begin(a, status_of(call, status), CACHE_NO_STORE);
  http_response_header(a->out, "Idempotency-Replayed", slice_of("true"));
  if (status != 204 && call->minimal)
    http_response_header(a->out, "Preference-Applied", slice_of("return=minimal"));
  if (status != 204) response_etag(a, first->revision);
  if (status == 201 && call->location.n > 0) {
    struct bytes location = {0};
    char made[ULID_CHARACTERS];
    bytes_append_slice(&location, slice_of_bytes(&call->location));
    /* The id in `location` was made for the retry. The note has the one of the first request. */
    if (memcmp(first->note, none, sizeof none) != 0) {
      ulid_unpack(first->note, made);
      memcpy(&location.data[location.n - sizeof made], made, sizeof made);
    }
    http_response_header(a->out, "Location", slice_of_bytes(&location));
    bytes_close(&location);
  }
  response_end_empty(a);
}

/* Repeats a failure. The document that caused it may be gone, and the one of now did not cause it, so neither
 * is shown. */
static void replay_problem(const struct response *a, enum problem problem, const struct store_result *first) {
  struct bytes body = {0};
  struct error error;
  problem_open(
      &body, problem,
      "This is the outcome of the first request with this Idempotency-Key; to try anew, take another key.");
  if (first->outcome == STORE_REFUSED) {
    outcome_error(first->failed_outcome, NULL, &error);
    field_u64(&body, "operation", first->failed);
    field_name(&body, "problem");
    problem_open(&body, error.problem, "That was what the first time failed of.");
    bytes_append_string(&body, "}");
  }
  response_begin_problem(a, problem);
  http_response_header(a->out, "Idempotency-Replayed", slice_of("true"));
  response_end_problem(a, &body);
}

bool replay_result(const struct response *a, const struct api_call *call, const struct store_result *result) {
  if (result->outcome == STORE_KEY_REUSED) {
    respond_problem(
        a, PROBLEM_IDEMPOTENCY_KEY_REUSED,
        "Another request came with this Idempotency-Key before; take a new key for each request.");
    return true;
  }
  if (!result->replayed) return false;
  switch (result->outcome) {
  case STORE_CREATED:
    replay_success(a, call, 201, result);
    break;
  case STORE_REPLACED:
  case STORE_DONE:
    replay_success(a, call, 200, result);
    break;
  case STORE_DELETED:
  case STORE_DROPPED:
    replay_success(a, call, 204, result);
    break;
  case STORE_EXISTS:
    replay_problem(a, PROBLEM_DOCUMENT_EXISTS, result);
    break;
  case STORE_NOT_FOUND:
    replay_problem(a, PROBLEM_DOCUMENT_NOT_FOUND, result);
    break;
  case STORE_PRECONDITION_FAILED:
    replay_problem(a, PROBLEM_PRECONDITION_FAILED, result);
    break;
  case STORE_REFUSED:
    replay_problem(a, PROBLEM_TRANSACTION_FAILED, result);
    break;
  case STORE_BASE_MOVED:
  case STORE_KEY_REUSED:
  case STORE_FULL:
    assert(false && "not remembered");
  }
  return true;
}

bool replay_if_known(struct exchange *x) {
  const struct command_once *once = idempotency_once(x->call);
  struct store_key key;
  if (once == NULL || !store_find_key(replica_store(x->replica), once->key, &key)) return false;
  struct store_result first = {.outcome = key.outcome,
                               .revision = key.revision,
                               .replayed = true,
                               .failed = key.failed,
                               .failed_outcome = key.failed_outcome};
  memcpy(first.note, key.once.note, sizeof first.note);
  if (memcmp(once->request, key.once.request, sizeof once->request) != 0) first.outcome = STORE_KEY_REUSED;
  return replay_result(&x->response, x->call, &first);
}

/* ---- Room ---- */

enum { REPLACEMENT_GROWTH = 1 }; /* of a replacement that is no larger, while memory is short */

/* A deletion that finds nothing frees nothing, and its idempotency key still takes memory. */
static bool only_adds_a_key(const struct exchange *x, const struct command *command) {
  const struct store *store = replica_store(x->replica);
  if (idempotency_once(x->call) == NULL) return false;
  return command->type == COMMAND_DROP ? store_count(store, command->collection) == 0
                                       : store_get(store, command->collection, command->id) == NULL;
}

uint64_t writes_growth(const struct exchange *x, const struct command *command) {
  if (command->type != COMMAND_PUT)
    return x->view->memory_full && only_adds_a_key(x, command) ? REPLACEMENT_GROWTH : 0;
  const struct store_record *current = store_get(replica_store(x->replica), command->collection, command->id);
  const uint64_t replaced = current != NULL ? current->body_bytes : 0;
  const uint64_t names = current != NULL ? 0 : command->collection.n + command->id.n;
  const uint64_t least = x->view->memory_full ? REPLACEMENT_GROWTH : 0;
  return command->body.n > replaced ? names + command->body.n - replaced : least;
}

/* The leader decides when a write comes. No node decides when it is applied, since all nodes must do the same
 * then, whatever their limits are. Writes that wait are counted as if all of them took effect, so the limit
 * may be met a little early; or a little late, where a document that waits to be deleted is written again. */
bool writes_fit(const struct exchange *x, uint64_t growth_bytes) {
  if (x->view->disk_full != NULL || (x->view->memory_short != NULL && growth_bytes > 0)) return false;
  const uint64_t bytes = store_bytes(replica_store(x->replica)) + replica_pending_bytes(x->replica);
  const uint64_t limit = x->api->data_bytes_max;
  return growth_bytes == 0 || limit == 0 || (bytes <= limit && growth_bytes <= limit - bytes);
}

void writes_space_error(const struct exchange *x, uint64_t growth_bytes, struct error *error) {
  if (x->view->disk_full != NULL)
    error_set(error, PROBLEM_DISK_FULL, "%s", x->view->disk_full);
  else if (x->view->memory_short != NULL && store_is_busy(replica_store(x->replica)))
    error_set(error, PROBLEM_BUSY,
              "A collection that was dropped is still making room for others; try again.");
  else if (x->view->memory_short != NULL)
    error_set(error,
              x->view->memory_full && growth_bytes <= REPLACEMENT_GROWTH ? PROBLEM_BUSY : PROBLEM_STORE_FULL,
              "%s", x->view->memory_short);
  else
    error_set(error, PROBLEM_STORE_FULL,
              "With this write the documents would have %" PRIu64 " bytes, and they may have %" PRIu64
              " (--max-data-bytes); delete some of them, or raise the limit.",
              store_bytes(replica_store(x->replica)) + replica_pending_bytes(x->replica) + growth_bytes,
              x->api->data_bytes_max);
}

bool writes_check_space(const struct exchange *x, uint64_t growth_bytes) {
  struct bytes body = {0};
  struct error error;
  if (writes_fit(x, growth_bytes)) return true;
  writes_space_error(x, growth_bytes, &error);
  error_write(&error, &body);
  if (error.problem == PROBLEM_STORE_FULL) {
    field_u64(&body, "data_bytes", store_bytes(replica_store(x->replica)));
    field_u64(&body, "data_bytes_max", x->api->data_bytes_max);
  }
  response_begin_problem(&x->response, error.problem);
  response_end_problem(&x->response, &body);
  return false;
}

/* Where a document expires already, all members know how. */
bool expiry_is_known(const struct exchange *x, uint64_t lasts_ms, struct error *error) {
  return lasts_ms == 0 || lasts_ms == COMMAND_LASTS_AS_BEFORE || x->view->older_members == NULL ||
         error_set(error, PROBLEM_CLUSTER_TOO_OLD, "Documents that expire %s", x->view->older_members);
}

/* ---- The proposal ---- */

bool writes_try_propose(struct exchange *x, const struct command *command, uint64_t growth_bytes) {
  struct command whole = *command;
  whole.once = idempotency_once(x->call);
  whole.clock_ms = replica_clock_ms(x->replica, x->view->now_ms);
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&whole));
  if (entry == NULL) return false;
  command_encode(&whole, entry->data);
  replica_propose(x->replica, entry, growth_bytes, x->waiter);
  return true;
}

bool writes_propose(struct exchange *x, const struct command *command, uint64_t growth_bytes) {
  if (writes_try_propose(x, command, growth_bytes)) return true;
  respond_problem(&x->response, PROBLEM_BUSY, "There is no memory for the write now; try again.");
  return false;
}

/* ---- The result ---- */

void respond_stored(const struct response *a, const struct api_call *call, int status,
                    const struct store_record *record, bool located) {
  struct bytes location = {0};
  response_begin(a, status_of(call, status), CACHE_NO_STORE);
  response_document_headers(a, record);
  if (located) {
    response_document_path(a, store_record_collection(record), store_record_id(record), &location);
    http_response_header(a->out, "Location", slice_of_bytes(&location));
    bytes_close(&location);
  }
  if (call->minimal) {
    http_response_header(a->out, "Preference-Applied", slice_of("return=minimal"));
    response_end_empty(a);
  } else {
    http_response_end(a->out, "application/json", store_record_body(record), a->keep_alive, a->head_only);
  }
}

enum store_outcome outcome_of_delete(const struct api_call *call, enum store_outcome outcome,
                                     const struct store_record *current) {
  const bool went = outcome == STORE_PRECONDITION_FAILED && current == NULL;
  return went && idempotency_once(call) == NULL ? STORE_NOT_FOUND : outcome;
}

void outcome_error(enum store_outcome outcome, const struct store_record *current, struct error *error) {
  switch (outcome) {
  case STORE_EXISTS:
    error_set(error, PROBLEM_DOCUMENT_EXISTS,
              "POST only creates; send PUT to the document's own URL to replace it, or take another id.");
    break;
  case STORE_NOT_FOUND:
    error_set(error, PROBLEM_DOCUMENT_NOT_FOUND, "There is no document of that id, so none was deleted.");
    return;
  default:
    assert(outcome == STORE_PRECONDITION_FAILED);
    error_set(error, PROBLEM_PRECONDITION_FAILED, "%s",
              current ? "The document is now as \"current\" has it, at the revision of ETag; start from that."
                      : "There is no such document, so If-Match cannot hold; leave it out.");
  }
  error->has_current = true;
  error->current = current;
}

void respond_not_applied(const struct response *a, enum replica_verdict verdict) {
  switch (verdict) {
  case REPLICA_UNKNOWN:
    respond_outcome_unknown(a);
    break;
  case REPLICA_NOT_LEADER:
    respond_not_leader(a);
    break;
  case REPLICA_APPLIED:
  case REPLICA_BUSY:
  case REPLICA_READABLE:
  case REPLICA_TOO_LATE:
    respond_problem(a, PROBLEM_BUSY,
                    "Too much is waiting to be committed, so the write was not taken; try again.");
  }
}
