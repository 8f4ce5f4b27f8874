/* GET /v1/changes tells what changed after a position, and then each change as it comes.
 *
 * The changes come from a tail of the log (watch/tail.h). The answer has one of three forms: an event stream,
 * a line for each change, or, for a long poll, one JSON object that ends with the first news. Each event
 * stands on one line.
 *
 * A request that has told everything sleeps (watchers.h), and keeps little: no view of the store, no buffer,
 * and of its conditions only their text. While a long document leaves, the request holds a reference to it,
 * as all other requests do that send the same document.
 *
 * Between two documents, a request follows the schemas of its collections. It ends with a problem if a new
 * request would be refused, or if one of its fields was renamed or removed. */
#include <sodium.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/content.h"
#include "api/job.h"
#include "api/parameters.h"
#include "api/reads.h"
#include "base/address.h"
#include "base/codec.h"
#include "base/memory.h"
#include "endpoints/endpoints.h"
#include "query/shortlist.h"
#include "reads/feed.h"
#include "reads/shapes.h"
#include "tables/stale_names.h"
#include "watch/tail.h"
#include "watch/watchers.h"

/* A position that is ahead of this node never was, if the node is up to date SETTLED_MS after the request
 * came, or SETTLED_HEARTBEATS if that is longer. */
enum {
  QUIET_MS = 15000,     /* a stream tells its position so often while nothing changes */
  LOOK_AGAIN_MS = 1000, /* for a request that waits for this node */
  SETTLED_MS = 5000,
  SETTLED_HEARTBEATS = 40,
  CHANGE_UNITS = 64,    /* cost of a change, beside its document */
  COPIED_PER_UNIT = 16, /* bytes */
  POSITION_DIGITS = 2 * CLUSTER_ID_BYTES,
  FOLLOWED_MAX = 64, /* collections of one request */
};

/* EventSource connects again so soon after a stream has ended. */
#define RETRY "retry: 1000\n"

/* A position in the changes of a cluster. Clients keep it as CLUSTER-REVISION, with the cluster's id in
 * hexadecimal digits, since revisions begin again in another cluster.
 *
 * A reader's rights may choose its collections. A hash of them, the scope, is then mixed into the end of the
 * id. So a position of other rights gets a reset, as one of another cluster does.
 * The meaning of a filter under strict schemas (reads/feed.h) is mixed in likewise. */
enum { SCOPE_BYTES = 4, SCOPE_AT = CLUSTER_ID_BYTES - SCOPE_BYTES };

struct position {
  enum { POSITION_NOW, POSITION_START, POSITION_OF_CLUSTER } type;
  uint8_t cluster[CLUSTER_ID_BYTES]; /* only OF_CLUSTER, like the revision */
  uint64_t revision;
};

/* The state for conditions on documents, and for members of them. It is large, so no request sleeps with it.
 */
struct choice {
  struct evaluator evaluator;
  struct selected_row row;
  struct shortlist shortlist; /* lets the tail skip documents while it tells all of them */
};

struct feed {
  struct job job;
  struct api *api;
  const struct selection *selection; /* the request's filters and fields, or NULL */
  struct watcher watcher;
  struct position since;
  bool reads; /* `tail` is open */
  struct tail tail;
  uint32_t scope;          /* of what the tail has told; 0: rights leave nothing out */
  uint64_t grant_revision; /* of the grant that has this scope */

  bool is_checking;     /* the schemas may refuse the request, so it tells nothing until that is decided */
  bool is_current;      /* a linearizable read has completed */
  bool converts_values; /* the filter has times or ids that a strict schema would convert */
  struct feed_schemas schemas;
  uint32_t meaning;     /* of the filter, in what the tail has told */
  uint64_t names_index; /* up to this log index, no field of the request was renamed or removed */

  struct store_record *record; /* the document that is being sent; a reference; NULL: there is none */
  bool is_new;                 /* as in struct change */
  bool may_skip;               /* the tail may skip the documents behind it that do not match */
  bool is_unbound;             /* the filter is not prepared for its collection yet */
  bool is_begun;               /* its event is; before, the conditions are evaluated */
  size_t offset;               /* number of its bytes that were written */
  struct choice *choice;       /* owned; NULL: none is needed */

  enum media media;
  bool is_stream;             /* else it is a long poll, whose media type is JSON */
  bool has_begun;             /* an event was told */
  bool has_news;              /* one was told since the last position */
  bool has_position;          /* a position was told */
  uint64_t began_ms, told_ms; /* when the request came, and when the last position was told */
  uint64_t until_ms;          /* the end of a long poll; UINT64_MAX: it is a stream */
  struct bytes followed;      /* names of collections, as in watchers.h; empty: all */
};

const struct parameter changes_parameters[] = {
    {"since", .kind = PARAMETER_TEXT},
    {"collection", PARAMETER_LIST, .allowed = "cards,columns"},
    {0},
};

static size_t *streams_counter(struct api *api) {
  static const struct endpoint_state_type type = {.bytes = sizeof(size_t)};
  return api_endpoint_state(api, &type);
}

size_t changes_count_open_streams(struct api *api) {
  return *streams_counter(api);
}

/* ---- Rights ---- */

/* The scope is the same on every node, and for every order of the grant's collections. */
static uint32_t scope_of(const struct grant *grant) {
  struct slice rest = slice_of_bytes(&grant->collections), pattern;
  uint32_t scope = 0;
  if (rest.n == 0) return 0;
  while (collection_list_next(&rest, &pattern)) {
    uint8_t hash[crypto_generichash_BYTES_MIN];
    crypto_generichash(hash, sizeof hash, (const uint8_t *)pattern.at, pattern.n, NULL, 0);
    struct reader r = reader_of(hash, sizeof hash);
    scope += get_u32(&r);
  }
  return scope != 0 ? scope : 1;
}

static const uint8_t *scoped_id(const struct api_view *view, uint32_t scope, uint8_t id[CLUSTER_ID_BYTES]) {
  memcpy(id, view->cluster, CLUSTER_ID_BYTES);
  for (size_t i = 0; i < SCOPE_BYTES; i++) id[SCOPE_AT + i] ^= (uint8_t)(scope >> 8 * i);
  return id;
}

/* The position is of this cluster, and the reader sees the collections that it saw there. */
static bool may_continue(const struct exchange *x, const struct feed *f) {
  const struct grant *grant = x->call->grant;
  uint8_t id[CLUSTER_ID_BYTES];
  if (memcmp(f->since.cluster, scoped_id(x->view, scope_of(grant) ^ f->meaning, id), sizeof id) == 0)
    return true;
  /* Readers of named collections have positions without a scope. */
  return memcmp(f->since.cluster, scoped_id(x->view, f->meaning, id), sizeof id) == 0 &&
         (f->followed.n > 0 || f->since.revision >= grant->revision);
}

/* Gives the tail the reader's grant. If that has other collections now, all documents are told again. */
static void follow_grant(const struct exchange *x, struct feed *f) {
  f->tail.grant = x->call->grant;
  if (f->followed.n > 0 || f->grant_revision == f->tail.grant->revision) return;
  const uint32_t scope = scope_of(f->tail.grant);
  if (scope != f->scope) tail_reset(&f->tail);
  f->scope = scope;
  f->grant_revision = f->tail.grant->revision;
}

/* ---- Events ---- */

/* Begins an event; the caller writes its members (field_string() and the like), and ends it. */
static void begin_event(struct feed *f, struct bytes *out) {
  if (f->media == MEDIA_EVENTS)
    bytes_append_string(out, f->has_begun ? "data: {" : RETRY "data: {");
  else if (f->media == MEDIA_NDJSON)
    bytes_append_string(out, "{");
  else
    bytes_append_string(out, f->has_begun ? ",{" : "{\"changes\":[{");
  f->has_begun = true;
  f->has_news = true;
}

static void end_event(const struct feed *f, struct bytes *out) {
  if (f->media == MEDIA_EVENTS)
    bytes_append_string(out, "}\n\n");
  else if (f->media == MEDIA_NDJSON)
    bytes_append_string(out, "}\n");
  else
    bytes_append_string(out, "}");
}

/* Begins the event of a change. An empty id: the collection was dropped. */
static void begin_change(struct feed *f, struct slice collection, struct slice id, uint64_t revision,
                         struct bytes *out) {
  begin_event(f, out);
  field_string(out, "collection", collection);
  if (id.n > 0) field_string(out, "id", id);
  field_u64(out, "revision", revision);
}

/* Tells a position: as an event, or as the end of a long poll's object. In an event stream the position is
 * the event's id too. Firefox and Safari forget the id of an event without data. */
static void tell_position(struct feed *f, const uint8_t cluster[CLUSTER_ID_BYTES], uint64_t revision,
                          struct bytes *out) {
  char text[CLUSTER_ID_TEXT_BYTES];
  struct bytes position = {0};
  bytes_append_string(&position, cluster_id_to_hex(cluster, text));
  bytes_append_string(&position, "-");
  bytes_append_u64(&position, revision);
  if (f->media == MEDIA_EVENTS) {
    bytes_append_string(out, "id: ");
    bytes_append_slice(out, slice_of_bytes(&position));
    bytes_append_string(out, "\n");
  }
  if (f->media == MEDIA_JSON) {
    bytes_append_string(out, f->has_begun ? "]" : "{\"changes\":[]");
    field_string(out, "position", slice_of_bytes(&position));
    bytes_append_string(out, "}");
  } else {
    begin_event(f, out);
    field_string(out, "position", slice_of_bytes(&position));
    end_event(f, out);
  }
  bytes_close(&position);
}

/* ---- Changes ---- */

static void end_document(struct feed *f) {
  store_record_unref(f->record);
  f->record = NULL;
  f->is_new = false;
  f->is_begun = false;
  f->offset = 0;
}

/* Evaluates f->record, and then writes its event, with at most `room` bytes of a whole document. If the
 * document does not match and the reader may have an older version, the event says that it has left. */
static void write_document(struct feed *f, const struct selection *s, struct bytes *out, size_t room,
                           size_t *budget) {
  const struct store_record *record = f->record;
  bool is_done;
  if (!f->is_begun) {
    enum evaluation evaluation = EVALUATION_HOLDS;
    if (s != NULL && query_selects(&s->query)) evaluation = evaluator_step(&f->choice->evaluator, budget);
    if (evaluation == EVALUATION_MORE) return;
    if (evaluation == EVALUATION_FAILS && f->is_new) {
      end_document(f);
      return;
    }
    begin_change(f, store_record_collection(record), store_record_id(record), record->revision, out);
    if (evaluation == EVALUATION_FAILS) {
      field_bool(out, "left", true);
      end_event(f, out);
      end_document(f);
      return;
    }
    field_name(out, "document");
    f->is_begun = true;
  }
  const size_t before = out->n;
  if (s != NULL && s->query.fields.n > 0) {
    is_done = selected_row_write(&f->choice->row, s, record, 0, out, budget);
  } else {
    const struct slice body = store_record_body(record);
    const size_t rest = body.n - f->offset, n = rest < room ? rest : room;
    bytes_append(out, body.at + f->offset, n);
    f->offset += n;
    budget_spend(budget, n / COPIED_PER_UNIT);
    is_done = f->offset == body.n;
  }
  if (out->n > before) json_replace_line_breaks(out->data + before, out->n - before);
  if (!is_done) return;
  end_event(f, out);
  end_document(f);
}

static void close_shortlist(struct replica *replica, struct feed *f) {
  struct store_view *view = f->choice != NULL ? shortlist_close(&f->choice->shortlist) : NULL;
  if (view != NULL) job_free_store_view(replica, view);
}

static void close_choice(struct replica *replica, struct feed *f) {
  close_shortlist(replica, f);
  if (f->choice != NULL) evaluator_close(&f->choice->evaluator);
  free(f->choice);
  f->choice = NULL;
}

static void count_scan(void *x, struct scan *scan) {
  shape_count_scan(x, scan);
}

/* Moves the tail from f->record to just before the next match, where an index knows it. */
static void skip_to_match(struct exchange *x, struct feed *f, size_t *budget) {
  struct store_view *retired;
  struct slice id;
  f->choice->shortlist.on_scan_step = count_scan;
  f->choice->shortlist.argument = x;
  const bool had_view = f->choice->shortlist.scan != NULL;
  const enum shortlist_result result =
      shortlist_next(&f->choice->shortlist, replica_store(x->replica), f->selection,
                     store_record_collection(f->record), store_record_id(f->record), budget, &id, &retired);
  if (!had_view && f->choice->shortlist.scan != NULL)
    job_borrow_view(x, f->choice->shortlist.scan->report.view);
  if (retired != NULL) job_free_store_view(x->replica, retired);
  f->may_skip = result == SHORTLIST_MORE;
  if (f->tail.walk == NULL) return; /* the tail was reset meanwhile */
  if (result == SHORTLIST_NEXT) tail_skip_to_id(&f->tail, id);
  if (result == SHORTLIST_END) tail_skip_to_id(&f->tail, (struct slice){0});
}

/* Checks the request against the schemas as they are now. SCHEMA_INVALID sets *error. */
static enum schema_result check_schemas(struct exchange *x, struct feed *f, size_t *budget,
                                        struct error *error) {
  const struct slice followed = slice_of_bytes(&f->followed);
  const bool needs_binding = f->converts_values || feed_may_be_refused(x, followed);
  if (needs_binding && !feed_schemas_are_current(&f->schemas, x, followed)) {
    close_shortlist(x->replica, f);
    const enum schema_result result = feed_schemas_update(&f->schemas, x, followed, budget, error);
    if (result != SCHEMA_VALID) return result;
  }
  if (f->since.type == POSITION_START && !f->has_position && !feed_check_filling(x, followed, error))
    return SCHEMA_INVALID;
  if (!f->reads || !store_has_finished_loading(x->view)) return SCHEMA_VALID;
  if (!feed_keeps_its_names(x, followed, f->names_index, error)) return SCHEMA_INVALID;
  f->names_index = replica_applied(x->replica);
  return SCHEMA_VALID;
}

/* Call it between two documents. If the filter has another meaning now, all documents are told again. Returns
 * false if the budget runs out, or if the next step has to decide about a refusal. */
static bool follow_schemas(struct exchange *x, struct feed *f, size_t *budget) {
  struct error found_again_later;
  if (f->selection == NULL) return true;
  const enum schema_result result = check_schemas(x, f, budget, &found_again_later);
  f->is_checking = result == SCHEMA_INVALID;
  if (result != SCHEMA_VALID) return false;
  if (f->reads && f->meaning != f->schemas.meaning) tail_reset(&f->tail);
  f->meaning = f->schemas.meaning;
  return true;
}

static void bind_filter(struct exchange *x, struct feed *f, size_t *budget) {
  const struct slice collection = store_record_collection(f->record);
  if (f->converts_values && !list_is_bound(list_parameters_of(x), x, collection)) {
    close_shortlist(x->replica, f);
    if (!list_bind_leniently(ensure_list_parameters(x), x, collection, budget)) return;
  }
  f->is_unbound = false;
  evaluator_begin(&f->choice->evaluator, store_record_body(f->record));
}

/* Writes changes until all that are applied were told (END), there is no room or budget left (MORE), or the
 * next ones have to come from the disk (WAITS). */
static enum tail_result write_changes(struct exchange *x, struct feed *f, struct bytes *out, size_t *budget) {
  const struct selection *s = f->selection;
  const size_t before = x->response.out->n;
  struct change change;
  bool knows_schemas = false;
  while (*budget > 0 && before + out->n < API_STREAM_BYTES) {
    if (f->is_unbound) {
      bind_filter(x, f, budget);
      continue;
    }
    if (f->may_skip) {
      skip_to_match(x, f, budget);
      continue;
    }
    if (f->record != NULL) {
      write_document(f, s, out, API_STREAM_BYTES - before - out->n, budget);
      continue;
    }
    /* The previous change is complete. The schemas are looked up once a call, before the first new change. */
    if (!knows_schemas) knows_schemas = follow_schemas(x, f, budget);
    if (!knows_schemas) break;
    const enum tail_result result = tail_next(&f->tail, x->replica, budget, &change);
    if (result != TAIL_CHANGE) return result;
    switch (change.type) {
    case CHANGE_WRITTEN:
      f->record = store_record_ref(change.record);
      f->is_new = change.is_new;
      if (s == NULL) break;
      if (f->choice == NULL) f->choice = memory_zalloc(sizeof *f->choice);
      f->choice->evaluator.query = &s->query;
      f->is_unbound = query_selects(&s->query);
      f->may_skip = change.is_first && query_selects(&s->query);
      break;
    case CHANGE_RESET:
      close_shortlist(x->replica, f); /* it is older than the moment from which the log will continue */
      /* The client discards all that it knows. If its connection ends before the next position, its old one
       * would lack the rest; so it gets the position 0 here, from which everything is told again. */
      if (f->media == MEDIA_EVENTS) bytes_append_string(out, "id: 0\n");
      begin_event(f, out);
      field_bool(out, "reset", true);
      end_event(f, out);
      break;
    case CHANGE_DELETED:
    case CHANGE_DROPPED:
      begin_change(f, change.collection, change.id, change.revision, out);
      field_bool(out, change.type == CHANGE_DELETED ? "deleted" : "dropped", true);
      end_event(f, out);
    }
    budget_spend(budget, CHANGE_UNITS);
  }
  return TAIL_MORE;
}

/* ---- The answer ---- */

static void begin_response(const struct exchange *x, const struct feed *f) {
  response_begin(&x->response, 200, CACHE_NO_STORE);
  http_response_header(x->response.out, "X-Accel-Buffering", slice_of("no")); /* nginx would keep it */
  response_begin_stream(&x->response, media_name(f->media));
  x->call->streams = true;
}

/* Sends the text, and releases it. The head of a long poll's answer leaves with the first change. */
static void send_text(struct exchange *x, const struct feed *f, struct bytes *text) {
  if (text->n > 0 && !x->call->streams) begin_response(x, f);
  response_write_chunk(&x->response, text);
}

static enum api_action end_poll(struct exchange *x, struct feed *f, const uint8_t cluster[CLUSTER_ID_BYTES],
                                uint64_t revision, struct bytes *text) {
  tell_position(f, cluster, revision, text);
  if (x->call->streams) {
    send_text(x, f, text);
    return response_end_stream(&x->response);
  }
  return respond_json(&x->response, 200, text);
}

/* The client takes the connection's end for an error, since the response lacks its own end. */
static enum api_action cut_off(struct exchange *x) {
  x->call->keep_alive = false;
  return API_RESPONDED;
}

/* A stream's last event is the problem. In an event stream it has a type, so `onmessage` does not get it. A
 * long poll that has begun stays incomplete JSON, since a client would miss its position. */
static enum api_action end_with_problem(struct exchange *x, struct feed *f, const struct error *error) {
  struct bytes text = {0};
  if (!x->call->streams) return respond_error(&x->response, error);
  if (f->media == MEDIA_EVENTS) bytes_append_string(&text, "event: problem\n");
  if (f->is_stream)
    begin_event(f, &text);
  else
    bytes_append_string(&text, "]");
  field_name(&text, "problem");
  error_append_json(error, &text);
  bytes_append_string(&text, "}");
  if (f->is_stream) end_event(f, &text);
  send_text(x, f, &text);
  return f->is_stream ? response_end_stream(&x->response) : cut_off(x);
}

/* ---- The work ---- */

/* Opens the tail at the position of the request. False: the position is ahead of this node, which may not
 * know enough yet. */
static bool begin_reading(const struct exchange *x, struct feed *f) {
  const struct api_view *view = x->view;
  const struct position *since = &f->since;
  const uint64_t applied = replica_applied(x->replica);
  bool resets = since->type == POSITION_START;
  if (since->type == POSITION_OF_CLUSTER) {
    /* A node that is behind may not know the rights of that position yet. */
    if (memcmp(since->cluster, view->cluster, SCOPE_AT) != 0 || since->revision <= applied) {
      resets = !may_continue(x, f);
    } else {
      /* Once the node has all that was committed when the request came, the position is of no log that there
       * is. */
      uint64_t settled_ms = SETTLED_HEARTBEATS * view->heartbeat_ms;
      if (settled_ms < SETTLED_MS) settled_ms = SETTLED_MS;
      resets = view->freshness_known && view->now_ms - view->staleness_ms > f->began_ms + settled_ms;
      if (!resets) return false;
    }
  }
  tail_open(&f->tail, slice_of_bytes(&f->followed), since->type == POSITION_NOW ? applied : since->revision,
            resets);
  f->tail.watchers = f->api->watchers;
  f->tail.watcher = &f->watcher;
  f->scope = f->followed.n == 0 ? scope_of(x->call->grant) : 0;
  f->grant_revision = x->call->grant->revision;
  f->names_index = known_names_index(x, names_index_of(x, applied));
  return f->reads = true;
}

/* Waits until the node can begin to read, or read on. A long poll that has waited long enough is told to come
 * again with the position that it has. */
static enum api_action wait_for_node(struct exchange *x, struct feed *f) {
  const uint64_t now_ms = x->view->now_ms;
  const uint64_t index = f->reads || f->since.type != POSITION_OF_CLUSTER ? 0 : f->since.revision;
  uint64_t until_ms = now_ms + LOOK_AGAIN_MS;
  struct bytes text = {0};
  if (x->call->must_finish || now_ms >= f->until_ms) {
    if (x->call->streams && f->is_stream) return response_end_stream(&x->response);
    if (f->since.type == POSITION_OF_CLUSTER)
      return end_poll(x, f, f->since.cluster, f->since.revision, &text);
    return x->call->streams ? cut_off(x) : respond_store_still_loading(x);
  }
  if (until_ms > f->until_ms) until_ms = f->until_ms;
  if (f->is_stream && now_ms >= f->told_ms + QUIET_MS) {
    /* A comment shows proxies that the connection is in use. */
    if (f->media == MEDIA_EVENTS) bytes_append_string(&text, ":\n\n");
    send_text(x, f, &text);
    f->told_ms = now_ms;
  }
  f->watcher.owner = x->waiter;
  watchers_await_apply(f->api->watchers, &f->watcher, index, until_ms);
  return API_SLEEPING;
}

/* All changes up to now are told, the last of them in `text`. A stream tells its position; a long poll ends
 * if it has news. Else the request sleeps. */
static enum api_action wait_for_changes(struct exchange *x, struct feed *f, struct bytes *text) {
  const uint64_t now_ms = x->view->now_ms;
  uint64_t until_ms = f->until_ms;
  uint8_t id[CLUSTER_ID_BYTES];
  if (f->is_stream) {
    const bool is_quiet = f->has_position && !f->has_news;
    if (!is_quiet || now_ms >= f->told_ms + QUIET_MS) {
      tell_position(f, scoped_id(x->view, f->scope ^ f->meaning, id), f->tail.index, text);
      f->has_position = true;
      f->has_news = false;
      f->told_ms = now_ms;
    }
    send_text(x, f, text);
    if (x->call->must_finish) return response_end_stream(&x->response);
    until_ms = f->told_ms + QUIET_MS;
  } else if (f->has_news || f->since.type == POSITION_NOW || x->call->must_finish || now_ms >= until_ms)
    return end_poll(x, f, scoped_id(x->view, f->scope ^ f->meaning, id), f->tail.index, text);
  close_choice(x->replica, f);
  f->watcher.owner = x->waiter;
  watchers_await_change(f->api->watchers, &f->watcher, f->tail.collections, f->tail.index, until_ms);
  return API_SLEEPING;
}

static enum api_action begin_watching(struct exchange *x, const struct feed *f) {
  x->call->is_watching = true;
  if (f->is_stream) {
    x->call->keep_alive = false; /* the answer has no end */
    x->response.keep_alive = false;
  }
  if (f->is_stream || x->response.head_only) begin_response(x, f);
  return x->response.head_only ? API_RESPONDED : API_WORKING;
}

/* This node may lack the newest schema, so a refusal needs a linearizable read. */
static enum api_action check_fields(struct exchange *x, struct feed *f, size_t *budget) {
  struct error error;
  const enum schema_result result = check_schemas(x, f, budget, &error);
  if (result == SCHEMA_INVALID)
    return f->is_current ? end_with_problem(x, f, &error) : job_await_linearizable_read(x, &f->job);
  f->is_checking = result == SCHEMA_MORE;
  return f->is_checking || x->call->is_watching ? API_WORKING : begin_watching(x, f);
}

static enum api_action take_read(struct exchange *x, struct job *job, struct replica_result *of) {
  struct feed *f = CONTAINER_OF(job, struct feed, job);
  f->is_current = of->verdict == REPLICA_READABLE;
  if (f->is_current) return API_WORKING;
  if (!x->call->streams) return job_respond_read_failed(x, of->verdict);
  /* This node cannot decide, so the client has to ask another one. */
  return f->is_stream ? response_end_stream(&x->response) : cut_off(x);
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct feed *f = CONTAINER_OF(job, struct feed, job);
  struct bytes text = {0};
  if (f->is_checking) return check_fields(x, f, budget);
  /* A call that must finish gets a step although its watcher still waits. */
  if (watcher_is_queued(&f->watcher)) watchers_cancel_wait(f->api->watchers, &f->watcher);
  if (x->view->is_stopping && f->is_stream) return response_end_stream(&x->response);
  /* The store may be emptied in the middle of a document, where no position or comment may stand. */
  if (!store_has_finished_loading(x->view) && f->is_begun) {
    write_document(f, f->selection, &text, API_STREAM_BYTES, budget);
    send_text(x, f, &text);
    return API_WORKING;
  }
  if (!store_has_finished_loading(x->view)) return wait_for_node(x, f);
  if (!f->reads && !follow_schemas(x, f, budget)) return API_WORKING;
  if (!f->reads && !begin_reading(x, f)) return wait_for_node(x, f);
  follow_grant(x, f);
  const enum tail_result result = write_changes(x, f, &text, budget);
  tail_drop_pointers(&f->tail);
  job->bytes = f->choice != NULL && result != TAIL_END ? shortlist_memory_bytes(&f->choice->shortlist) : 0;
  if (result == TAIL_END) return wait_for_changes(x, f, &text);
  send_text(x, f, &text);
  if (result == TAIL_MORE) return API_WORKING;
  /* The changes are there, so a long poll waits for them even if its time is up. */
  replica_want_entry(x->replica, f->tail.index + 1);
  f->watcher.owner = x->waiter;
  watchers_await_log_load(f->api->watchers, &f->watcher, x->view->now_ms + LOOK_AGAIN_MS);
  return API_SLEEPING;
}

static void release(struct job *job) {
  struct feed *f = CONTAINER_OF(job, struct feed, job);
  if (watcher_is_queued(&f->watcher)) watchers_cancel_wait(f->api->watchers, &f->watcher);
  watchers_unregister(f->api->watchers, &f->watcher);
  if (f->reads) tail_close(&f->tail);
  end_document(f);
  close_choice(job->replica, f);
  bytes_close(&f->followed);
  --*streams_counter(f->api);
  free(f);
}

/* ---- The request ---- */

static bool parse_position(struct slice text, struct position *position) {
  *position = (struct position){.type = POSITION_START};
  if (slice_is(text, "0")) return true;
  if (text.n < POSITION_DIGITS + 2 || text.at[POSITION_DIGITS] != '-' ||
      sodium_hex2bin(position->cluster, CLUSTER_ID_BYTES, text.at, POSITION_DIGITS, NULL, NULL, NULL) != 0)
    return false;
  position->type = POSITION_OF_CLUSTER;
  return slice_to_u64((struct slice){text.at + POSITION_DIGITS + 1, text.n - POSITION_DIGITS - 1},
                      &position->revision);
}

/* Reads ?collection= as watchers.h wants it. False: answered. */
static bool read_followed(struct exchange *x, struct bytes *followed) {
  struct slice names[FOLLOWED_MAX], rest = parameter_text(x, "collection");
  size_t n = 0;
  for (bool has_more = rest.at != NULL; has_more;) {
    const char *comma = memchr(rest.at, ',', rest.n);
    const struct slice name = {rest.at, comma != NULL ? (size_t)(comma - rest.at) : rest.n};
    has_more = comma != NULL;
    if (has_more) rest = (struct slice){comma + 1, rest.n - name.n - 1};
    if (!collection_name_is_valid(name))
      return reject_request(x, PROBLEM_INVALID_COLLECTION,
                            "The parameter collection must be a name, or several names separated by commas: "
                            "collection=cards,columns. %s",
                            invalid_collection_detail);
    struct error error;
    if (!access_check(x, NEED_READ, name, &error)) {
      respond_error(&x->response, &error);
      return false;
    }
    /* The names are kept sorted, and each only once. */
    size_t place = n;
    while (place > 0 && slice_compare(names[place - 1], name) > 0) place--;
    if (place > 0 && slice_equal(names[place - 1], name)) continue;
    if (n == FOLLOWED_MAX)
      return reject_request(
          x, PROBLEM_INVALID_PARAMETER,
          "The parameter collection has more than %d names; leave it out to follow all collections.",
          FOLLOWED_MAX);
    memmove(names + place + 1, names + place, (n - place) * sizeof *names);
    names[place] = name;
    n++;
  }
  if (n > 0) activity_name_collection(x->call, names[0]);
  for (size_t i = 0; i < n; i++) {
    if (i > 0) bytes_append_string(followed, ",");
    bytes_append_slice(followed, names[i]);
  }
  return true;
}

enum api_action changes_get(struct exchange *x) {
  static const struct job_type type = {step, take_read, release};
  if (x->consistency.has_wait_ms && x->media != MEDIA_JSON)
    return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                           "wait_ms applies only with Accept: application/json. With %s, changes are "
                           "streamed until the client disconnects; leave wait_ms out.",
                           media_name(x->media));
  /* EventSource sends the last position when it connects again, to the same URL. */
  const struct slice last = http_request_header(x->request, HTTP_LAST_EVENT_ID);
  const bool resumes = last.n > 0;
  const struct slice text = resumes ? last : parameter_text(x, "since");
  struct position since = {.type = POSITION_NOW};
  if (text.at != NULL && !parse_position(text, &since))
    return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                           "%s is \"%.*s\"; it must be a position in the change feed, exactly as GET "
                           "/v1/changes returned it, or 0 to start with all existing documents.%s",
                           resumes ? "Last-Event-ID" : "since", (int)text.n, text.at,
                           resumes ? "" : " Leave the parameter out to follow only new changes.");
  struct bytes followed = {0};
  if (!read_followed(x, &followed)) return API_RESPONDED;
  struct error error;
  if (since.type == POSITION_START && !feed_check_filling(x, slice_of_bytes(&followed), &error)) {
    bytes_close(&followed);
    return respond_error(&x->response, &error);
  }
  struct feed *f = memory_zalloc(sizeof *f);
  f->api = x->api;
  ++*streams_counter(f->api);
  f->selection = list_parameters_of(x) != NULL ? &list_parameters_of(x)->selection : NULL;
  /* GET /v1/activity counts the request under the shape of its query. */
  if (f->selection != NULL) shape_name_list(x, f->selection);
  f->since = since;
  f->media = x->media;
  f->is_stream = x->media != MEDIA_JSON;
  f->began_ms = x->view->now_ms;
  f->told_ms = x->view->now_ms;
  f->until_ms = f->is_stream ? UINT64_MAX : x->view->now_ms + x->consistency.wait_ms;
  f->followed = followed;
  f->converts_values = f->selection != NULL && filter_has_convertible_value(f->selection->query.filter);
  f->is_checking = f->selection != NULL && feed_may_be_refused(x, slice_of_bytes(&followed));
  if (f->is_checking) return job_begin(x, &f->job, &type);
  if (begin_watching(x, f) == API_WORKING) return job_begin(x, &f->job, &type);
  release(&f->job);
  return API_RESPONDED;
}
