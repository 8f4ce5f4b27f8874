#include "api/activity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#define XXH_INLINE_ALL /* every request hashes a short name */
#include <xxhash.h>

#include "api/content.h"
#include "api/exchange.h"
#include "base/memory.h"
#include "store/search.h"

enum { SET_ROWS = 8, PERIOD_MS = 1000 * ACTIVITY_PERIOD_S };

/* ---- Rows ---- */

static void add_counts(struct activity_counts *sum, const struct activity_counts *part) {
  sum->calls += part->calls;
  sum->errors += part->errors;
  sum->conflicts += part->conflicts;
  sum->units += part->units;
  sum->took_us += part->took_us;
  sum->waited_us += part->waited_us;
  sum->examined += part->examined;
  sum->keys_examined += part->keys_examined;
  sum->texts_examined += part->texts_examined;
  sum->returned += part->returned;
  if (part->slowest_us > sum->slowest_us) sum->slowest_us = part->slowest_us;
}

static void move_counts(struct activity_counts *to, struct activity_counts *from) {
  add_counts(to, from);
  *from = (struct activity_counts){0};
}

static void remove_all_rows(struct activity *a) {
  for (size_t i = 0; i < ACTIVITY_ROWS_MAX; i++) {
    free(a->rows[i]);
    a->rows[i] = NULL;
    a->hashes[i] = 0;
  }
  a->evicted = (struct activity_row){0};
}

struct activity *activity_new(uint64_t seed, bool logs_requests) {
  struct activity *a = memory_zalloc(sizeof *a);
  a->seed = seed;
  a->logs_requests = logs_requests;
  list_init(&a->running);
  return a;
}

void activity_free(struct activity *a) {
  remove_all_rows(a);
  bytes_close(&a->line);
  hash_table_close(&a->index_ages);
  free(a);
}

const char *activity_token_name(const struct api_call *call) {
  return call->grant->name[0] != '\0' ? call->grant->name : "(host)";
}

static void copy_text(char *to, struct slice text) {
  memcpy(to, text.at, text.n);
  to[text.n] = '\0';
}

/* Puts the request's shape into the set that begins at row `first`. The new row keeps the weight of the row
 * that it evicts, as in the Space-Saving algorithm. Otherwise it would always be the next to go. */
static struct activity_row *add_row(struct activity *a, size_t first, uint64_t hash,
                                    const struct api_call *call) {
  const struct usage *usage = &call->usage;
  size_t at = first;
  for (size_t i = first + 1; i < first + SET_ROWS && a->rows[at] != NULL; i++)
    if (a->rows[i] == NULL || a->rows[i]->weight < a->rows[at]->weight) at = i;
  if (a->rows[at] == NULL) a->rows[at] = memory_zalloc(sizeof(struct activity_row));
  a->hashes[at] = hash;

  struct activity_row *row = a->rows[at];
  move_counts(&a->evicted.older, &row->older);
  for (; row->used_periods != 0; row->used_periods &= row->used_periods - 1) {
    const int period = __builtin_ctz(row->used_periods);
    move_counts(&a->evicted.periods[period], &row->periods[period]);
  }
  row->route = call->route;
  row->query[0] = row->index[0] = '\0';
  copy_text(row->token, slice_of(activity_token_name(call)));
  copy_text(row->collection, (struct slice){usage->collection, usage->collection_bytes});
  if (usage->list != NULL) copy_text(row->query, slice_of(usage->list->query));
  return row;
}

uint64_t activity_row_hash(const struct api_call *call) {
  const struct usage *usage = &call->usage;
  struct grant *grant = call->grant;
  if (grant->name_hash == 0) grant->name_hash = XXH3_64bits(grant->name, strlen(grant->name));
  uint64_t hash = usage->api->activity->seed ^ grant->name_hash;
  if (call->route != NULL) hash += 1 + (uint64_t)(call->route - usage->api->routes->all);
  hash = XXH3_64bits_withSeed(usage->collection, usage->collection_bytes, hash);
  if (usage->list != NULL && usage->list->query[0] != '\0')
    hash = XXH3_64bits_withSeed(usage->list->query, strlen(usage->list->query), hash);
  return hash | 1;
}

/* A missing row is added for `call`, unless that is NULL. */
static struct activity_row *find_row(struct activity *a, uint64_t hash, const struct api_call *call) {
  const size_t first = hash % ACTIVITY_ROWS_MAX / SET_ROWS * SET_ROWS;
  for (size_t i = first; i < first + SET_ROWS; i++)
    if (a->hashes[i] == hash) return a->rows[i];
  return call != NULL ? add_row(a, first, hash, call) : NULL;
}

void activity_advise(struct activity *a, uint64_t row_hash, const char *index, bool needs_caseless_order) {
  struct activity_row *row = index[0] != '\0' ? find_row(a, row_hash, NULL) : NULL;
  if (row == NULL) return;
  copy_text(row->index, slice_of(index));
  row->needs_caseless_order = needs_caseless_order;
}

/* Moves the request's cost to its row, and returns the row's counts for the current period. */
static struct activity_counts *charge(struct api_call *call) {
  struct usage *usage = &call->usage;
  struct activity *a = usage->api->activity;
  const uint64_t hash = activity_row_hash(call);
  struct activity_row *row = find_row(a, hash, call);
  struct activity_counts *counts = &row->periods[a->period];
  row->used_periods |= 1U << a->period;
  row->weight += usage->units;
  counts->units += usage->units;
  counts->examined += usage->examined;
  counts->keys_examined += usage->keys_examined;
  counts->texts_examined += usage->texts_examined;
  counts->returned += usage->returned;
  counts->waited_us += usage->waited_us;
  usage->units = 0;
  usage->examined = 0;
  usage->keys_examined = 0;
  usage->texts_examined = 0;
  usage->returned = 0;
  usage->waited_us = 0;
  if (usage->list != NULL) activity_advise(a, hash, usage->list->index, usage->list->needs_caseless_order);
  return counts;
}

/* ---- The request log ---- */

bool activity_contains_token(struct slice text) {
  const size_t n = TOKEN_TEXT_BYTES - 1;
  for (size_t at = 0; at + n <= text.n; at++)
    if (token_checksum_is_valid((struct slice){text.at + at, n})) return true;
  return false;
}

/* The parts of one request's line in the log. */
struct logged_request {
  struct bytes path;        /* with the method in front */
  bool has_collection;      /* the path names one */
  struct bytes collections; /* those that the body names, each after a space */
  bool has_more;            /* there was no room for all of them */
  struct bytes error;       /* the code of the response, or empty */
};

void activity_log_collection(struct api_call *call, struct slice name) {
  enum { BYTES_MAX = 200 };
  struct logged_request *logged = call->usage.logged;
  if (name.n == 0 || logged->has_collection || logged->has_more) return;
  if (activity_contains_token(name)) name = slice_of("...");
  for (struct slice rest = slice_of_bytes(&logged->collections); rest.n > 0;)
    if (slice_equal(header_split_off(&rest, ' '), name)) return;

  logged->has_more = logged->collections.n + name.n > BYTES_MAX;
  bytes_append_string(&logged->collections, " ");
  bytes_append_slice(&logged->collections, logged->has_more ? slice_of("...") : name);
}

/* Takes the next field "code" off the front of the text, and returns its value. */
static struct slice take_code(struct slice *text) {
  static const char field[] = "\"code\":\"";
  const char *at = text->n > 0 ? memmem(text->at, text->n, field, strlen(field)) : NULL;
  if (at == NULL) return (struct slice){0};
  at += strlen(field);
  *text = (struct slice){at, text->n - (size_t)(at - text->at)};
  return header_split_off(text, '"');
}

/* The code is read from the bytes, since the response may be the leader's. It comes before any document, and
 * the quotes in a message are escaped. */
void activity_log_error(struct api_call *call, struct slice response) {
  struct logged_request *logged = call->usage.logged;
  if (logged == NULL) return;
  const struct slice code = take_code(&response);
  bytes_append_slice(&logged->error, code);
  if (!slice_is(code, problem_code(PROBLEM_TRANSACTION_FAILED))) return;

  const struct slice cause = take_code(&response);
  if (cause.n > 0) bytes_printf(&logged->error, " (%.*s)", (int)cause.n, cause.at);
}

/* Saves the method and the path. The query string is left out, since it has the values of filters. */
static void save_for_log(struct usage *usage, const struct http_request *request) {
  enum { BYTES_MAX = 200 };
  struct bytes text = {0};
  bytes_append_slice(&text, request->method_name);
  bytes_append_string(&text, request->segments_n == 0 ? " /" : " ");
  for (size_t i = 0; i < request->segments_n && text.n <= BYTES_MAX; i++) {
    const struct slice segment = request->segments[i];
    bytes_append_string(&text, "/");
    /* A user may have put a token where its name belongs. */
    if (activity_contains_token(segment) || (i == 2 && slice_is(request->segments[1], "tokens")))
      bytes_append_string(&text, "...");
    else
      percent_encode(&text, segment);
  }
  if (text.n > BYTES_MAX) {
    text.n = BYTES_MAX;
    bytes_append_string(&text, "...");
  }
  usage->logged = memory_zalloc(sizeof *usage->logged);
  usage->logged->path = text;
  usage->logged->has_collection = request->segments_n > 2 && slice_is(request->segments[1], "collections");
}

/* Followers and load balancers probe a node all the time, which would drown the other lines. */
static bool is_probe(const struct route *route) {
  return route != NULL && (strcmp(route->pattern, "/livez") == 0 || strcmp(route->pattern, "/readyz") == 0);
}

static void write_log_line(struct api *api, struct api_call *call, int status, uint64_t took_us) {
  const struct usage *usage = &call->usage;
  struct logged_request *logged = usage->logged;
  char address[ADDRESS_TEXT_MAX];
  struct bytes *line = &api->activity->line;
  line->n = 0;
  bytes_append_slice(line, logged != NULL ? slice_of_bytes(&logged->path) : slice_of("a malformed request"));
  if (status != 0)
    bytes_printf(line, ": %d in", status);
  else
    bytes_append_string(line, ": cut off after");
  bytes_printf(line, " %" PRIu64 ".%" PRIu64 " ms", took_us / 1000, took_us / 100 % 10);
  if (call->client.family != ADDRESS_NONE) {
    char *port = strrchr(address_format(&call->client, address), ':');
    *port = '\0'; /* the line shows only the host */
    bytes_printf(line, ", from %s", address);
  }
  if (call->grant != NULL && strcmp(call->grant->name, GRANT_ANYONE) != 0)
    bytes_printf(line, ", token %s", activity_token_name(call));
  if (usage->is_from_follower) bytes_append_string(line, ", through a follower");
  if (usage->refusal != NULL) bytes_printf(line, ", refused: %s", usage->refusal);
  if (usage->is_left_to_leader)
    bytes_printf(line, ", %s to the leader", status == 307 ? "redirected" : "forwarded");
  /* A client may have put a token into the query, and no token may reach the log. */
  if (usage->list != NULL && usage->list->query[0] != '\0' &&
      !activity_contains_token(slice_of(usage->list->query)))
    bytes_printf(line, " (%s)", usage->list->query);
  if (logged != NULL && logged->collections.n > 0)
    bytes_printf(line, ", collections%s", bytes_text(&logged->collections));
  if (logged != NULL && logged->error.n > 0) bytes_printf(line, ", error %s", bytes_text(&logged->error));
  call->notice = bytes_text(line);
}

/* ---- The life of a request ---- */

void activity_begin(const struct exchange *x) {
  struct usage *usage = &x->call->usage;
  usage->api = x->api;
  usage->begun_us = measures_now_us(x->view->measures, x->view->now_ms);
  list_append(&x->api->activity->running, &usage->running);
  if (!x->api->activity->logs_requests) return;
  usage->is_from_follower = x->arrival->by_follower;
  save_for_log(usage, x->request);
}

struct listed_shape *activity_change_list(struct api_call *call, struct slice collection) {
  struct usage *usage = &call->usage;
  if (usage->list == NULL)
    usage->list = memory_alloc(sizeof *usage->list);
  else if (usage->has_row)
    charge(call)->calls++;
  usage->has_row = false;
  if (collection.n > 0) usage->collection_bytes = 0;
  activity_name_collection(call, collection);
  *usage->list = (struct listed_shape){0};
  return usage->list;
}

static bool is_counted(const struct usage *usage) {
  return usage->api != NULL && !usage->is_left_to_leader && !usage->is_preflight;
}

void activity_flush(struct api_call *call) {
  enum { PARSING_UNITS_MAX = 8 * 1024 * 1024 };
  struct usage *usage = &call->usage;
  if (!is_counted(usage) || call->needs_token_check) return;
  /* A large body names its collection only when it has been parsed, and that work belongs to the same row. */
  const bool has_body = call->route != NULL && call->route->body_types != NULL;
  if (has_body && usage->collection_bytes == 0 && usage->units < PARSING_UNITS_MAX) return;
  charge(call);
  usage->has_row = true;
}

bool activity_end(struct api *api, struct api_call *call, int status, uint64_t arrived_us, uint64_t now_us) {
  struct usage *usage = &call->usage;
  if (usage->has_ended || status == 101) return false; /* only other nodes upgrade a connection */
  usage->has_ended = true;
  if (arrived_us == 0 || arrived_us > now_us) arrived_us = now_us;
  const uint64_t took_us = now_us - arrived_us;
  /* A client without rights must not put names into the table. */
  if (status == 401 || call->needs_token_check) {
    usage->collection_bytes = 0;
    if (usage->list != NULL) *usage->list = (struct listed_shape){0};
  }
  if (is_counted(usage)) {
    struct activity_counts *counts = charge(call);
    counts->calls++;
    /* A 404 is an ordinary answer. Status 0 means cut off, which is the normal end of a watching request. */
    if (status == 409 || status == 412)
      counts->conflicts++;
    else if ((status >= 400 && status != 404) || (status == 0 && !call->is_watching))
      counts->errors++;
    if (!call->is_watching) { /* such a request lasts as long as its client wants */
      counts->took_us += took_us;
      if (usage->begun_us > arrived_us) counts->waited_us += usage->begun_us - arrived_us;
      if (took_us > counts->slowest_us) counts->slowest_us = took_us;
    }
  }
  if (!api->activity->logs_requests || (status == 200 && is_probe(call->route))) return false;
  write_log_line(api, call, status, took_us);
  return true;
}

void activity_close(struct api_call *call) {
  struct usage *usage = &call->usage;
  if (usage->api == NULL) return;
  if (usage->units > 0 && usage->has_ended) activity_flush(call);
  list_remove(&usage->running);
  usage->api = NULL;
  if (usage->list == NULL && usage->logged == NULL) return;
  free(usage->list);
  if (usage->logged != NULL) {
    bytes_close(&usage->logged->path);
    bytes_close(&usage->logged->collections);
    bytes_close(&usage->logged->error);
  }
  free(usage->logged);
  usage->list = NULL;
  usage->logged = NULL;
}

/* ---- Reading the table ---- */

static uint64_t periods_for(uint64_t seconds) {
  assert(seconds <= ACTIVITY_RECENT_S);
  return seconds == 0 ? ACTIVITY_PERIODS : 1 + (seconds + ACTIVITY_PERIOD_S - 1) / ACTIVITY_PERIOD_S;
}

struct activity_counts activity_sum(const struct activity *a, const struct activity_row *row,
                                    uint64_t seconds) {
  struct activity_counts sum = {0};
  if (seconds == 0) sum = row->older;
  for (size_t age = 0; age < periods_for(seconds); age++)
    add_counts(&sum, &row->periods[(a->period + ACTIVITY_PERIODS - age) % ACTIVITY_PERIODS]);
  return sum;
}

uint64_t activity_span_ms(const struct activity *a, uint64_t seconds, uint64_t now_ms) {
  if (seconds == 0) return now_ms - a->since_ms;
  return smaller_of(now_ms - a->since_ms, now_ms + periods_for(seconds) * PERIOD_MS - a->period_end_ms);
}

const char *activity_missing_index(const struct activity_row *row, const struct store *store) {
  struct store_index declared;
  if (row->index[0] == '\0') return NULL;
  if (!store_find_index(store, slice_of(row->collection), slice_of(row->index), &declared)) return row->index;
  return row->needs_caseless_order && !declared.has_caseless_order ? row->index : NULL;
}

/* ---- The ages of indexes ---- */

struct index_age {
  uint64_t hash; /* of the collection's and the index's name */
  uint64_t since_ms;
};

/* A search counts as an index without a name. */
static uint64_t hash_of_index(struct slice collection, struct slice name) {
  return XXH3_64bits_withSeed(name.at, name.n, XXH3_64bits(collection.at, collection.n));
}

static uint64_t first_seen_ms(const struct activity *a, uint64_t hash, uint64_t now_ms) {
  const struct index_age *age = hash_table_find(&a->index_ages, hash, HASH_LAYOUT(struct index_age));
  return age != NULL ? age->since_ms : now_ms;
}

static void keep_age(const struct activity *a, struct hash_table *ages, uint64_t hash, uint64_t now_ms) {
  struct index_age *age = hash_table_find_or_add(ages, hash, HASH_LAYOUT(struct index_age));
  age->since_ms = first_seen_ms(a, hash, now_ms);
}

/* Adds the new indexes and searches, and forgets the deleted ones. */
static void renew_index_ages(struct activity *a, const struct store *store, uint64_t now_ms) {
  struct hash_table ages = {0};
  struct store_index index;
  struct search_status search;
  for (a->indexes_n = 0; store_index_at(store, a->indexes_n, &index); a->indexes_n++)
    keep_age(a, &ages, hash_of_index(index.collection, index.member), now_ms);
  for (a->searches_n = 0; store_search_at(store, a->searches_n, &search); a->searches_n++)
    keep_age(a, &ages, hash_of_index(search.collection, slice_of("")), now_ms);
  hash_table_close(&a->index_ages);
  a->index_ages = ages;
}

static bool has_added_index(const struct activity *a, const struct store *store) {
  return store_index_at(store, a->indexes_n, &(struct store_index){0}) ||
         store_search_at(store, a->searches_n, &(struct search_status){0});
}

/* An index that has been there for most of the node's life is as old as the node can know. */
bool activity_index_is_new(const struct activity *a, struct slice collection, struct slice name,
                           const struct api_view *view) {
  enum { NEW_MS = 60 * 60 * 1000 };
  return view->now_ms - first_seen_ms(a, hash_of_index(collection, name), view->now_ms) <
         smaller_of(NEW_MS, view->report.uptime_ms / 2);
}

/* ---- Periods, and the node's load ---- */

bool activity_is_busy(const struct activity *a) {
  enum { BUSY_PERCENT = 80 };
  return a->load_percent >= BUSY_PERCENT;
}

/* Names the shape with the most work in the period that is ending. */
static void explain_load(const struct activity *a, struct bytes *line) {
  enum { UNITS_MIN = 10 * 1000 * 1000 }; /* about a hundredth of what a node can do in a period */
  const struct activity_row *top = NULL;
  uint64_t units = a->evicted.periods[a->period].units;
  for (size_t i = 0; i < ACTIVITY_ROWS_MAX; i++) {
    const struct activity_row *row = a->rows[i];
    if (row == NULL) continue;
    units += row->periods[a->period].units;
    if (top == NULL || row->periods[a->period].units > top->periods[a->period].units) top = row;
  }
  bytes_printf(line, "this node is busy %u %% of the time", a->load_percent);
  if (top == NULL || units < UNITS_MIN) {
    bytes_append_string(line, ", but serves few requests itself. It may be replicating or forwarding writes, "
                              "building indexes, or short of processor time");
    return;
  }
  bytes_printf(line, "; %" PRIu64 " %% of its work for clients is ",
               100 * top->periods[a->period].units / units);
  if (top->route != NULL)
    bytes_printf(line, "%s %s", route_method_name(top->route, false), top->route->pattern);
  else
    bytes_append_string(line, "for unknown paths");
  if (top->collection[0] != '\0') bytes_printf(line, " on %s", top->collection);
  if (top->query[0] != '\0') bytes_printf(line, " (%s)", top->query);
  if (strcmp(top->token, GRANT_ANYONE) == 0)
    bytes_append_string(line, ", without a token");
  else
    bytes_printf(line, ", with the token %s", top->token);
  bytes_append_string(line, ". Run 'coracle top' to see more");
}

static void begin_period(struct activity *a) {
  enum { FORGOTTEN_PART = 16 }; /* of a row's weight, which so halves in about a minute */
  a->period = (a->period + 1) % ACTIVITY_PERIODS;
  move_counts(&a->evicted.older, &a->evicted.periods[a->period]);
  for (size_t i = 0; i < ACTIVITY_ROWS_MAX; i++) {
    struct activity_row *row = a->rows[i];
    if (row == NULL) continue;
    move_counts(&row->older, &row->periods[a->period]);
    row->used_periods &= ~(1U << a->period);
    row->weight -= row->weight / FORGOTTEN_PART;
  }
}

const char *activity_poll(struct api *api, const struct api_view *view, const struct store *store) {
  enum { QUIET_MS = 60000 };
  struct activity *a = api->activity;
  const uint64_t now_ms = view->now_ms;
  if (store_forget_revision(store) != a->forget_revision) {
    a->forget_revision = store_forget_revision(store);
    a->since_ms = now_ms;
    remove_all_rows(a);
  }
  if (now_ms >= a->period_end_ms || has_added_index(a, store)) renew_index_ages(a, store, now_ms);
  if (now_ms < a->period_end_ms) return NULL;

  a->line.n = 0;
  const uint64_t turns_us = view->measures != NULL ? view->measures->turns.sum_us : 0;
  if (a->period_end_ms == 0) {
    a->since_ms = now_ms;
  } else {
    const uint64_t took_ms = now_ms + PERIOD_MS - a->period_end_ms;
    a->load_percent = (unsigned)smaller_of(100, (turns_us - a->turns_us) / 10 / took_ms);
    if (activity_is_busy(a) && now_ms >= a->quiet_until_ms) {
      a->quiet_until_ms = now_ms + QUIET_MS;
      explain_load(a, &a->line);
    }
    for (uint64_t n = smaller_of(took_ms / PERIOD_MS, ACTIVITY_PERIODS); n > 0; n--) begin_period(a);
  }
  a->turns_us = turns_us;
  a->period_end_ms = now_ms + PERIOD_MS;
  return a->line.n > 0 ? bytes_text(&a->line) : NULL;
}
