#include "endpoints/wrong_paths.h"

#include <ctype.h>

#include "api/advice.h"
#include "api/content.h"
#include "api/parameters.h"

static bool is_one_of(struct slice word, const char *words) {
  /* Elasticsearch and CouchDB begin the names of their endpoints with an underscore. */
  if (word.n > 1 && word.at[0] == '_') word = (struct slice){word.at + 1, word.n - 1};
  return word_list_has(words, word);
}

static enum http_method method_of(const struct exchange *x) {
  return x->request->method == HTTP_HEAD_ ? HTTP_GET_ : x->request->method;
}

/* A read that has waited for the store has its route, but no longer its method. */
static struct slice method_name_of(const struct exchange *x) {
  if (x->route != NULL) return slice_of(route_method_name(x->route, false));
  return method_of(x) == HTTP_GET_ ? slice_of("GET") : x->request->method_name;
}

/* ---- Mistaken ids ---- */

#define SCHEMA_WORDS "schema,schemas,mapping"
#define INDEX_WORDS "indexes,index,indices"
#define REFERENCE_WORDS "references,reference"
#define DOCUMENTS_WORDS "documents,records,rows,docs,doc,all_docs"

struct mistaken_id {
  const char *words;   /* comma-separated */
  const char *methods; /* of the requests that get this advice; comma-separated */
  const char *purpose; /* completes "Do you want ...?" */
  const char *method;  /* of the advised request; NULL: that of the client's request */
  const char *path;    /* it follows the collection's path, unless it begins with /v1 */
  bool keeps_query;
  const char *remark; /* follows the advised request, if that may lack something that the client's had */
};

/* clang-format off */
static const struct mistaken_id mistaken_ids[] = {
    {SCHEMA_WORDS, "GET,DELETE", "the collection's schema", NULL, "/schema/current", true, ""},
    {SCHEMA_WORDS, "PUT,POST", "to declare a schema or a table", "PUT", "/schema/current", true, ""},
    {"search", "PUT,DELETE", "the declaration of a search", NULL, "/search/current", true, ""},
    {"search,query,find", "GET", "a query of the collection", NULL, "", true, ""},
    {"search", "POST", "to search for words", "GET", "?q=WORDS", false,
     " To compare a field, write FIELD:eq=VALUE in place of q."},
    {"query,find", "POST", "a query of the collection", "GET", "?FIELD:eq=VALUE", false,
     " Write such a filter for each condition, with & between them. To search for words, write q=WORDS."},
    {INDEX_WORDS, "GET", "the list of indexes", NULL, "/v1/indexes", false, ""},
    {INDEX_WORDS, "PUT,POST", "to declare an index", "PUT", "/indexes/FIELD", false,
     " It takes no body. For a unique index, add ?unique=true."},
    {REFERENCE_WORDS, "GET", "the list of references", NULL, "/v1/references", false, ""},
    {REFERENCE_WORDS, "PUT,POST", "to declare a reference", "PUT", "/references/FIELD?to=COLLECTION", false,
     " It takes no body. Its other options are parameters too, such as on_delete=cascade."},
    {DOCUMENTS_WORDS, "GET,POST", "the collection's documents", NULL, "", true, ""},
    {"count", "GET", "the number of documents, which the header X-Total-Count has", NULL, "", true, ""},
};
/* clang-format on */

static const struct mistaken_id *find_mistaken_id(const struct exchange *x, struct slice id) {
  /* A missing document is an everyday answer. Most ids have a digit, and no word of the table has one. */
  for (size_t i = 0; i < id.n; i++)
    if (isdigit((unsigned char)id.at[i])) return NULL;

  for (size_t i = 0; i < sizeof mistaken_ids / sizeof *mistaken_ids; i++) {
    const struct mistaken_id *row = &mistaken_ids[i];
    if (is_one_of(id, row->words) && is_one_of(method_name_of(x), row->methods)) return row;
  }
  return NULL;
}

static void advise_for_id(const struct exchange *x, const struct mistaken_id *row, struct slice collection,
                          struct bytes *message) {
  const struct slice method = row->method != NULL ? slice_of(row->method) : method_name_of(x);
  struct bytes target = {0};
  if (strncmp(row->path, "/v1", strlen("/v1")) != 0)
    bytes_printf(&target, "/v1/collections/%.*s", (int)collection.n, collection.at);
  bytes_append_string(&target, row->path);
  const int path_bytes = (int)target.n;
  if (row->keeps_query) advice_append_query(&target, x->request);

  bytes_printf(message, " Do you want %s?", row->purpose);
  if (!advice_append_request(x, method, slice_of_bytes(&target), message))
    bytes_printf(message, " Send the same query to %.*s.", path_bytes, bytes_text(&target));
  bytes_append_string(message, row->remark);
  bytes_close(&target);
}

bool wrong_path_advise_for_document(const struct exchange *x, struct slice collection, struct slice id,
                                    struct bytes *message) {
  const struct mistaken_id *row = find_mistaken_id(x, id);
  if (row == NULL) return false;
  bytes_printf(message, " This path is that of a document with the id \"%.*s\".", (int)id.n, id.at);
  advise_for_id(x, row, collection, message);
  return true;
}

/* Paths such as /v1/cluster/leader can only be changed. A client that wants to read one must not be told to
 * use POST or DELETE. */
static bool advise_for_read(const struct exchange *x, struct bytes *message) {
  const struct slice subject = x->request->segments[1];
  if (slice_is(subject, "cluster"))
    return advice_append_request(x, slice_of("GET"), slice_of("/v1/cluster"), message);
  if (slice_is(subject, "tokens"))
    return advice_append_request(x, slice_of("GET"), slice_of("/v1/tokens"), message);
  return false;
}

bool wrong_path_advise(const struct exchange *x, struct bytes *message) {
  const struct slice *segments = x->request->segments;
  const size_t n = x->request->segments_n;
  if (n < 3) return false;
  const bool is_refused_read = x->route == NULL && method_of(x) == HTTP_GET_;
  if (is_refused_read) return advise_for_read(x, message);
  if (!slice_is(segments[1], "collections") || !collection_name_is_valid(segments[2])) return false;

  if (n == 3 && method_of(x) == HTTP_PUT_) {
    bytes_printf(message,
                 " A collection needs no creating: its first document makes it. POST adds a document. To "
                 "declare a table, PUT its schema to %.*s/v1/collections/%.*s/schema/current?table=true",
                 (int)x->response.prefix.n, x->response.prefix.at, (int)segments[2].n, segments[2].at);
    return true;
  }

  return n == 4 && wrong_path_advise_for_document(x, segments[2], segments[3], message);
}

static bool has_field(struct slice object, const char *name) {
  struct slice value;
  return json_member(object, name, &value);
}

bool wrong_path_check_put(const struct exchange *x) {
  const bool is_schema = slice_is(x->id, "schema"), is_search = slice_is(x->id, "search");
  if (!is_schema && !is_search) return true;

  /* Looking into a large body would delay other requests. */
  const struct slice body = json_trim(x->body);
  if (body.n > BODY_SMALL_BYTES || json_type(body) != JSON_OBJECT) return true;
  const bool looks_declared =
      is_schema ? has_field(body, "properties") || has_field(body, "required") || has_field(body, "$schema")
                : has_field(body, "fields");

  /* A document is meant if the body has its id, as in an undo, or if it is stored already. */
  if (!looks_declared || has_field(body, "id") ||
      store_get(replica_store(x->replica), x->collection, x->id) != NULL)
    return true;

  struct bytes advice = {0};
  wrong_path_advise_for_document(x, x->collection, x->id, &advice);
  reject_request(
      x, PROBLEM_INVALID_ID,
      "Nothing was stored or declared.%s To store such a document, add \"id\":\"%.*s\" to the body.",
      bytes_text(&advice), (int)x->id.n, x->id.at);
  bytes_close(&advice);
  return false;
}

/* ---- Unknown paths ---- */

/* A part of a path. Its segments are decoded. */
struct segments {
  const struct slice *at;
  size_t n;
};

static struct segments without_first(struct segments path) {
  return (struct segments){path.at + 1, path.n - 1};
}

static void append_segments(struct bytes *out, struct segments path) {
  for (size_t i = 0; i < path.n; i++) {
    bytes_append_string(out, "/");
    percent_encode(out, path.at[i]);
  }
}

/* Returns true for the segments with which APIs begin their paths, such as "api" and "v2". */
static bool is_api_prefix(struct slice segment) {
  const bool is_version = segment.n == 2 && segment.at[0] == 'v' && isdigit((unsigned char)segment.at[1]);
  return is_version || is_one_of(segment, "api,rest");
}

static bool fits_pattern(const char *pattern, const char *path) {
  while (*pattern != '\0') {
    if (*pattern == '{') {
      pattern = strchrnul(pattern, '/');
      path = strchrnul(path, '/');
    } else if (*pattern++ != *path++) {
      return false;
    }
  }
  return *path == '\0';
}

/* Returns true if a route takes the request's method at this path. Otherwise empties the path. */
static bool keep_if_routed(const struct exchange *x, struct bytes *path) {
  const struct api_routes *routes = x->api->routes;
  for (size_t i = 0; i < routes->n; i++)
    if (routes->all[i].method == method_of(x) && fits_pattern(routes->all[i].pattern, bytes_text(path)))
      return true;
  path->n = 0;
  return false;
}

/* Returns the endpoint that other servers have under this name, or NULL. */
static const char *endpoint_of_word(struct slice word) {
  static const struct {
    const char *words, *path;
  } endpoints[] = {
      {"health,healthz,healthcheck,health-check,health_check,ready,readiness,up", "/readyz"},
      {"live,liveness,alive,ping", "/livez"},
      {"status,leader,cluster,nodes,members,peers,raft,info", "/v1/cluster"},
      {"docs,api-docs,openapi,openapi.yaml,swagger,swagger.json,swagger-ui,swagger-ui.html,redoc",
       "/openapi.json"},
      {"stats,prometheus", "/metrics"},
      {"version,help,console,ui,admin,dashboard,utils,index.html", "/"},
      {"collection,tables,databases,dbs,all_dbs", "/v1/collections"},
      {"change,watch,feed", "/v1/changes"},
      {"transaction,txn,tx", "/v1/transactions"},
      {"read", "/v1/reads"},
      {"token", "/v1/tokens"},
      {"index,indices", "/v1/indexes"},
      {"schema", "/v1/schemas"},
      {"reference", "/v1/references"},
  };
  for (size_t i = 0; i < sizeof endpoints / sizeof *endpoints; i++)
    if (is_one_of(word, endpoints[i].words)) return endpoints[i].path;
  return NULL;
}

/* Sets the empty `target` to the endpoint that the path probably means. Returns false if there is none. */
static bool guess_endpoint(const struct exchange *x, struct segments path, struct bytes *target) {
  /* The path may only have a wrong prefix, as /v1/metrics and /changes do. */
  if (path.n <= 1) {
    bytes_append_string(target, "/");
    if (path.n == 1) percent_encode(target, path.at[0]);
    if (keep_if_routed(x, target)) return true;
  }
  const bool is_in_collection = path.n > 1 && slice_is(path.at[0], "collections");
  if (!is_in_collection) {
    bytes_append_string(target, "/v1");
    append_segments(target, path);
    if (keep_if_routed(x, target)) return true;
  }

  /* In /cluster/health and /health/live the last word says more, but /members/5 is a document. */
  const char *known = path.n == 1 ? endpoint_of_word(path.at[0]) : NULL;
  if (path.n == 2 && is_one_of(path.at[0], "cluster,health,healthz,actuator,status"))
    known = endpoint_of_word(path.at[1]);
  if (known != NULL) bytes_append_string(target, known);
  return known != NULL && keep_if_routed(x, target);
}

/* Sets the empty `target` to the path in a collection that NAME/... probably means. Returns false if there is
 * none. */
static bool guess_in_collection(const struct exchange *x, struct segments path, struct bytes *target) {
  const struct slice sent = x->request->path;
  struct segments rest = without_first(path);
  bytes_append_string(target, "/v1/collections");
  append_segments(target, (struct segments){path.at, 1});

  if (rest.n == 2 && is_one_of(rest.at[0], DOCUMENTS_WORDS)) {
    rest = without_first(rest);
  } else if (rest.n == 2 && is_one_of(rest.at[0], INDEX_WORDS "," REFERENCE_WORDS)) {
    bytes_append_string(target, is_one_of(rest.at[0], INDEX_WORDS) ? "/indexes" : "/references");
    rest = without_first(rest);
  }
  append_segments(target, rest);

  /* DELETE /items/ has lost its id, and is not meant to drop the collection. */
  const bool lacks_id = rest.n == 0 && sent.at[sent.n - 1] == '/';
  const bool changes_all = method_of(x) == HTTP_DELETE_ || method_of(x) == HTTP_PATCH_;
  return !(lacks_id && changes_all) && keep_if_routed(x, target);
}

static void advise_for_target(const struct exchange *x, struct bytes *target, struct bytes *message) {
  const int path_bytes = (int)target->n;
  advice_append_query(target, x->request);
  const bool is_whole = advice_append_request(x, method_name_of(x), slice_of_bytes(target), message);
  if (!is_whole && x->request->parameters_n > 0)
    bytes_printf(message, " Send the same query to %.*s.", path_bytes, bytes_text(target));
}

/* Other servers keep collections at /NAME, /api/NAME or /api/collections/NAME/records. */
static void advise_for_collection(const struct exchange *x, struct segments path, struct bytes *message) {
  if (path.n > 1 && is_one_of(path.at[0], "collections,collection,tables"))
    path = without_first(path);
  else if (path.n == 0 || is_one_of(path.at[0], "cluster,collections"))
    return;
  const struct slice name = path.at[0];
  const bool is_file = memchr(name.at, '.', name.n) != NULL; /* such as favicon.ico */
  if (!collection_name_is_valid(name) || is_file) return;

  const struct mistaken_id *row = path.n == 2 ? find_mistaken_id(x, path.at[1]) : NULL;
  struct bytes target = {0};
  if (row != NULL) {
    advise_for_id(x, row, name, message);
  } else if (guess_in_collection(x, path, &target)) {
    bytes_printf(message, " Do you want the collection %.*s?", (int)name.n, name.at);
    advise_for_target(x, &target, message);
  }
  bytes_close(&target);
}

enum api_action wrong_path_respond(struct exchange *x) {
  const struct http_request *request = x->request;
  struct segments path = {request->segments, request->segments_n};
  while (path.n > 0 && is_api_prefix(path.at[0])) path = without_first(path);

  struct bytes message = {0}, target = {0};
  bytes_printf(&message, "There is nothing at %.*s.", (int)request->path.n, request->path.at);
  if (guess_endpoint(x, path, &target)) {
    advise_for_target(x, &target, &message);
    bytes_printf(&message, " Your own collections are at %.*s/v1/collections/NAME.",
                 (int)x->response.prefix.n, x->response.prefix.at);
  } else {
    advise_for_collection(x, path, &message);
  }
  respond_problem(&x->response, PROBLEM_NOT_FOUND, "%s GET / lists the main endpoints.",
                  bytes_text(&message));
  bytes_close(&message);
  bytes_close(&target);
  return API_RESPONDED;
}
