/* GET /v1/activity shows what this node works on: its table of request shapes (api/activity.h), the long
 * requests that are running, the sizes of the collections, and the uses of the indexes. */
#include <stdlib.h>

#include "api/parameters.h"
#include "declarations/index.h"
#include "endpoints/endpoints.h"
#include "reads/shapes.h"
#include "references/requirements.h"
#include "store/stored_schema.h"
#include "store/unique.h"

const struct parameter activity_parameters[] = {
    {"seconds", PARAMETER_NUMBER, .min = 1, .max = ACTIVITY_RECENT_S,
     .allowed = "1 to 60. Leave it out for all requests since the node started"},
    {"after", .kind = PARAMETER_TEXT},
    {0},
};

static void field_unless_empty(struct bytes *out, const char *name, struct slice text) {
  if (text.n > 0)
    field_string(out, name, text);
  else
    field_null(out, name);
}

static void begin_shape(struct bytes *out, const char *token, const struct route *route,
                        struct slice collection, const char *query) {
  array_begin_object(out);
  field_text(out, "token", token);
  field_text(out, "method", route != NULL ? route_method_name(route, false) : NULL);
  field_text(out, "route", route != NULL ? route->pattern : NULL);
  field_unless_empty(out, "collection", collection);
  field_unless_empty(out, "query", slice_of(query));
}

struct ranked_row {
  const struct activity_row *row;
  uint64_t units;
};

static int by_most_work(const void *a, const void *b) {
  const struct ranked_row *one = a, *other = b;
  return (one->units < other->units) - (one->units > other->units);
}

static void append_shapes(const struct exchange *x, uint64_t seconds, struct bytes *out) {
  const struct activity *a = x->api->activity;
  struct ranked_row ranked[ACTIVITY_ROWS_MAX + 1] = {{.row = &a->evicted}};
  size_t n = 1;
  for (size_t i = 0; i < ACTIVITY_ROWS_MAX; i++)
    if (a->rows[i] != NULL) ranked[n++].row = a->rows[i];
  for (size_t i = 0; i < n; i++) ranked[i].units = activity_sum(a, ranked[i].row, seconds).units;
  qsort(ranked, n, sizeof *ranked, by_most_work);

  field_open_nested(out, "shapes", "[");
  for (size_t i = 0; i < n; i++) {
    const struct activity_row *row = ranked[i].row;
    const struct activity_counts counts = activity_sum(a, row, seconds);
    if (counts.calls == 0 && counts.units == 0) continue;
    begin_shape(out, row != &a->evicted ? row->token : NULL, row->route, slice_of(row->collection),
                row->query);
    const char *index = activity_missing_index(row, replica_store(x->replica));
    field_text(out, "missing_index", index);
    if (index != NULL && row->needs_caseless_order) field_text(out, "missing_collation", "caseless");
    field_u64(out, "calls", counts.calls);
    field_u64(out, "work", counts.units);
    field_u64(out, "time_us", counts.took_us);
    field_u64(out, "waited_us", counts.waited_us);
    field_u64(out, "slowest_us", counts.slowest_us);
    field_u64(out, "examined", counts.examined);
    field_u64(out, "keys_examined", counts.keys_examined);
    field_u64(out, "texts_examined", counts.texts_examined);
    field_u64(out, "returned", counts.returned);
    field_u64(out, "errors", counts.errors);
    field_u64(out, "conflicts", counts.conflicts);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "]");
}

static void append_running(const struct exchange *x, struct bytes *out) {
  enum { SHOWN_MAX = 32, LONG_US = 250 * 1000, CALL_UNITS = 8 };
  const struct list *running = &x->api->activity->running;
  const uint64_t now_us = measures_now_us(x->view->measures, x->view->now_ms);
  size_t n = 0;
  field_open_nested(out, "running", "[");
  for (struct list_link *at = list_first(running); at != NULL && n < SHOWN_MAX; at = list_next(running, at)) {
    const struct api_call *call = CONTAINER_OF(at, struct api_call, usage.running);
    const struct usage *usage = &call->usage;
    x->call->units += CALL_UNITS;
    if (now_us < usage->begun_us + LONG_US) break;
    if (call->is_watching || call->needs_token_check || usage->is_left_to_leader) continue;
    begin_shape(out, activity_token_name(call), call->route,
                (struct slice){usage->collection, usage->collection_bytes},
                usage->list != NULL ? usage->list->query : "");
    field_u64(out, "time_us", now_us - usage->begun_us);
    bytes_append_string(out, "}");
    n++;
  }
  bytes_append_string(out, "]");
}

static void append_collections(const struct exchange *x, struct bytes *out) {
  enum { SHOWN_MAX = 1000 };
  const struct store *store = replica_store(x->replica);
  struct slice name;
  uint64_t documents;
  bool has_more = grant_next_collection(x->call->grant, store, parameter_text(x, "after"), &name, &documents);
  field_open_nested(out, "collections", "[");
  for (size_t n = 0; has_more && n < SHOWN_MAX; n++) {
    array_begin_object(out);
    field_string(out, "name", name);
    field_u64(out, "documents", documents);
    field_u64(out, "bytes", store_collection_bytes(store, name));
    bytes_append_string(out, "}");
    has_more = grant_next_collection(x->call->grant, store, name, &name, &documents);
  }
  bytes_append_string(out, "]");
  field_bool(out, "more_collections", has_more);
}

/* The index gives a serial table its default order, and the table's next declaration would bring it back. */
static bool serves_serial_ids(const struct exchange *x, const struct store_index *index) {
  return slice_is(index->member, "id") &&
         stored_schema_parse(replica_newest_schema(x->replica, index->collection).body).is_serial;
}

static void append_indexes(const struct exchange *x, struct bytes *out) {
  const struct store *store = replica_store(x->replica);
  struct store_index index;
  field_open_nested(out, "indexes", "[");
  for (size_t i = 0; store_index_at(store, i, &index); i++) {
    const struct store_unique unique = store_find_unique(store, index.collection, index.member);
    const uint64_t uses = shape_index_uses(x->api, &index);
    struct error ignored;
    const bool is_needed = unique.enforced != UNIQUE_NONE || unique.checking != UNIQUE_NONE ||
                           serves_serial_ids(x, &index) ||
                           !references_allow_index_removal(x, index.collection, index.member, &ignored);
    /* No list can use an index that is not built, or has no documents. */
    const bool is_unused = uses == 0 && !is_needed && index.is_ready && index.documents > 0 &&
                           !activity_index_is_new(x->api->activity, index.collection, index.member, x->view);
    array_begin_object(out);
    field_string(out, "collection", index.collection);
    field_string(out, "name", index.member);
    field_u64(out, "memory_bytes", index.memory_bytes + unique.memory_bytes);
    field_u64(out, "uses", uses);
    field_bool(out, "unused", is_unused);
    bytes_append_string(out, "}");
    x->call->units += LISTED_INDEX_UNITS;
  }
  bytes_append_string(out, "]");
}

static void append_searches(const struct exchange *x, struct bytes *out) {
  struct search_status search;
  field_open_nested(out, "searches", "[");
  for (size_t i = 0; store_search_at(replica_store(x->replica), i, &search); i++) {
    const uint64_t uses = shape_search_uses(x->api, search.collection);
    array_begin_object(out);
    field_string(out, "collection", search.collection);
    field_u64(out, "memory_bytes", search.memory_bytes);
    field_u64(out, "uses", uses);
    field_bool(out, "unused",
               uses == 0 && search.state == SEARCH_READY && search.documents > 0 &&
                   !activity_index_is_new(x->api->activity, search.collection, slice_of(""), x->view));
    bytes_append_string(out, "}");
    x->call->units += LISTED_INDEX_UNITS;
  }
  bytes_append_string(out, "]");
}

enum api_action activity_get(struct exchange *x) {
  const struct activity *a = x->api->activity;
  const uint64_t seconds = parameter_number(x, "seconds", 0);
  struct bytes body = {0};
  bytes_append_string(&body, "{");
  field_text(&body, "node", x->api->name);
  field_u64(&body, "uptime_ms", x->view->report.uptime_ms);
  field_u64(&body, "load_percent", a->load_percent);
  field_u64(&body, "span_ms", activity_span_ms(a, seconds, x->view->now_ms));
  append_shapes(x, seconds, &body);
  append_running(x, &body);
  append_collections(x, &body);
  append_indexes(x, &body);
  append_searches(x, &body);
  bytes_append_string(&body, "}");
  x->call->units += body.n / 2;
  return respond_json(&x->response, 200, &body);
}
