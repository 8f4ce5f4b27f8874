/* Parses header values, and negotiates the media types of request and response bodies. */
#include "api/content.h"

#include "base/shell_word.h"

#include <ctype.h>
#include <strings.h>

/* ---- Header values ---- */

bool header_next_item(struct slice *list, struct slice *item) {
  while (list->n > 0) {
    *item = header_split_off(list, ',');
    if (item->n > 0) return true;
  }
  return false;
}

bool header_has_item(struct slice list, struct slice name) {
  struct slice item;
  while (http_list_next(&list, &item))
    if (slice_equal_caseless(item, name)) return true;
  return false;
}

struct slice preference_value(const struct http_request *request, const char *name) {
  struct slice list, preference;
  for (size_t i = 0; http_request_next_header(request, HTTP_PREFER, &i, &list);) {
    while (header_next_item(&list, &preference)) {
      struct slice value =
          header_split_off(&preference, ';'); /* drops parameters, as in `return=minimal; foo` */
      if (!slice_is_caseless(header_split_off(&value, '='), name)) continue;
      value = http_trim(value);
      if (value.n >= 2 && value.at[0] == '"' && value.at[value.n - 1] == '"')
        value = (struct slice){value.at + 1, value.n - 2};
      return value; /* only the first of a name counts (RFC 7240, 2) */
    }
  }
  return slice_of("");
}

bool prefers_minimal(const struct http_request *request) {
  return slice_is_caseless(preference_value(request, "return"), "minimal");
}

bool prefers_folded(const struct http_request *request) {
  struct slice list;
  for (size_t i = 0; http_request_next_header(request, HTTP_PREFER, &i, &list);)
    if (header_has_item(list, slice_of("folded"))) return true;
  return false;
}

bool prefers_any_order(const struct http_request *request) {
  return slice_is_caseless(preference_value(request, "order"), "any");
}

/* ---- Accept: the media type of the response ----
 *
 * Error responses ignore Accept (RFC 9110, 12.5.1). So do responses to writes, because the write has taken
 * effect whether or not the client can read the response. */

static const struct {
  enum media media;
  const char *name;
  bool is_fallback; /* has a lower priority than every other acceptable type, whatever its q value */
} media_types[] = {
    {MEDIA_JSON, "application/json", false},
    {MEDIA_NDJSON, API_STREAMED_TYPE, false},
    {MEDIA_CSV, "text/csv", true}, /* clients that accept both CSV and JSON expect JSON */
    {MEDIA_TEXT, "text/plain", false},
    {MEDIA_EVENTS, "text/event-stream", false},
    /* Only browsers ask for application/xhtml+xml, so it selects an HTML page. text/html is only a fallback,
     * because Java and other clients list it first although they want JSON. */
    {MEDIA_PAGE, "application/xhtml+xml", false},
    {MEDIA_PAGE, "text/html", true},
};
enum { TYPES_N = sizeof media_types / sizeof *media_types };

const char *media_name(enum media media) {
  size_t i = 0;
  while (media_types[i].media != media) i++;
  return media_types[i].name;
}

/* How specifically a media range matches a type. The most specific range sets the type's q value. */
enum media_match { MATCH_NONE, MATCH_ANY, MATCH_TYPE, MATCH_EXACT };

enum { QUALITY_MAX = 1000 }; /* q=1 in thousandths; RFC 9110, 12.4.2 allows three decimals */

struct accept_preference {
  enum media_match match;
  int quality;
};

static enum media_match match_media_range(struct slice range, const char *name) {
  const size_t type_n = (size_t)(strchr(name, '/') - name) + 1;
  if (slice_is(range, "*/*")) return MATCH_ANY;
  if (slice_is_caseless(range, name)) return MATCH_EXACT;
  const bool whole_type = range.n == type_n + 1 && range.at[type_n] == '*';
  return whole_type && strncasecmp(range.at, name, type_n) == 0 ? MATCH_TYPE : MATCH_NONE;
}

/* Parses a q value into thousandths, or returns -1. Also accepts forms outside the grammar that some programs
 * send, such as ".2" and "0.8999999761581421". */
static int parse_quality(struct slice value) {
  const struct slice whole = header_split_off(&value, '.'), decimals = value;
  int quality = 0, unit = whole.n > 0 ? QUALITY_MAX : QUALITY_MAX / 10;
  if (whole.n > 1 || whole.n + decimals.n == 0) return -1;
  for (size_t i = 0; i < whole.n + decimals.n; i++) {
    const char digit = i < whole.n ? whole.at[i] : decimals.at[i - whole.n];
    if (digit < '0' || digit > '9') return -1;
    quality += (digit - '0') * unit;
    unit /= 10;
  }
  return quality <= QUALITY_MAX ? quality : -1;
}

/* Fills in the client's preference for each media type. Returns false if Accept has no valid media range. */
static bool parse_accept_header(const struct http_request *request,
                                struct accept_preference preferences[TYPES_N]) {
  bool any = false;
  struct slice list, item;
  for (size_t i = 0; http_request_next_header(request, HTTP_ACCEPT, &i, &list);) {
    while (header_next_item(&list, &item)) {
      /* An item looks like "RANGE;charset=utf-8;q=0.5". All parameters but q are ignored. */
      struct slice range = header_split_off(&item, ';');
      int quality = QUALITY_MAX;
      while (item.n > 0) {
        struct slice value = header_split_off(&item, ';');
        if (slice_is_caseless(header_split_off(&value, '='), "q")) quality = parse_quality(http_trim(value));
      }
      if (slice_is(range, "*")) range = slice_of("*/*"); /* Java up to 18 sends "*" for any type */
      if (quality < 0 || memchr(range.at, '/', range.n) == NULL) continue;
      any = true;
      for (size_t t = 0; t < TYPES_N; t++) {
        const enum media_match match = match_media_range(range, media_types[t].name);
        struct accept_preference *known = &preferences[t];
        /* The most specific range decides (RFC 9110, 12.5.1), and among equals the highest quality. */
        if (match == MATCH_NONE || match < known->match) continue;
        if (match > known->match || quality > known->quality)
          *known = (struct accept_preference){match, quality};
      }
    }
  }
  return any;
}

static void append_media_types(struct bytes *out, unsigned produced, const char *quote) {
  const char *separator = "";
  for (size_t i = 0; i < TYPES_N; i++) {
    if (!(produced & media_types[i].media)) continue;
    bytes_printf(out, "%s%s%s%s", separator, quote, media_types[i].name, quote);
    separator = ", ";
  }
}

enum media preferred_media(const struct http_request *request, unsigned produced) {
  struct accept_preference preferences[TYPES_N] = {{0}}, best = {0};
  enum media media = (enum media)0;
  const bool has_accept = parse_accept_header(request, preferences);
  for (size_t i = 0; i < TYPES_N; i++) {
    if (!(produced & media_types[i].media)) continue;
    const struct accept_preference p =
        has_accept ? preferences[i] : (struct accept_preference){MATCH_ANY, QUALITY_MAX};
    const bool is_better =
        p.quality != best.quality ? p.quality > best.quality : p.quality > 0 && p.match > best.match;
    if (!is_better || (media_types[i].is_fallback && best.quality > 0)) continue;
    best = p;
    media = media_types[i].media;
  }
  return media;
}

bool content_negotiate(struct exchange *x) {
  const unsigned produced = x->route->produces;
  struct bytes body = {0}, names = {0};
  x->media = produced != 0 ? preferred_media(x->request, produced) : (enum media)0;
  if (produced == 0 || x->media != 0) return true;
  append_media_types(&names, produced, "");
  problem_begin_body(&body, PROBLEM_NOT_ACCEPTABLE,
                     "The Accept header allows none of the media types of this resource, which are: %s.",
                     bytes_text(&names));
  field_open_nested(&body, "available", "[");
  append_media_types(&body, produced, "\"");
  bytes_append_string(&body, "]");
  respond_problem_body(&x->response, PROBLEM_NOT_ACCEPTABLE, &body);
  bytes_close(&names);
  return false;
}

/* ---- Content-Encoding and Content-Type: the media type of the request ---- */

/* Compression is not supported: documents are small, and a compressed megabyte can expand to a gigabyte. */
bool content_check_encoding(struct exchange *x) {
  const struct http_request *request = x->request;
  struct bytes body = {0};
  bool plain = true;
  struct slice list, coding;
  for (size_t i = 0; http_request_next_header(request, HTTP_CONTENT_ENCODING, &i, &list);)
    while (http_list_next(&list, &coding)) plain = plain && slice_is_caseless(coding, "identity");
  if (plain || (request->body.n == 0 && !request->streams)) return true;
  problem_begin_body(
      &body, PROBLEM_UNSUPPORTED_CONTENT_ENCODING,
      "Compressed request bodies are not supported. Send the body uncompressed, without Content-Encoding.");
  response_begin_problem(&x->response, PROBLEM_UNSUPPORTED_CONTENT_ENCODING);
  http_response_header(x->response.out, "Accept-Encoding", slice_of("identity")); /* RFC 9110, 12.5.3 */
  response_end_problem(&x->response, &body);
  return false;
}

/* Returns the request's Content-Type without parameters. It is empty if the header is missing or repeated. */
static struct slice request_media_type(const struct http_request *request) {
  struct slice value = http_request_header(request, HTTP_CONTENT_TYPE);
  return http_request_header_count(request, HTTP_CONTENT_TYPE) == 1 ? header_split_off(&value, ';')
                                                                    : (struct slice){0};
}

bool content_type_is_one_of(const struct http_request *request, const char *types) {
  return header_has_item(slice_of(types), request_media_type(request));
}

void request_append_url(const struct exchange *x, struct bytes *out) {
  const struct slice authority = http_request_header(x->request, HTTP_HOST); /* HTTP/1.0 may omit Host */
  struct bytes url = {0};
  bytes_append_string(&url, api_url_scheme_prefix(x->call->by_https));
  bytes_append_slice(&url, authority.n > 0 ? authority : slice_of(x->api->http_text));
  bytes_append_slice(&url, x->response.prefix);
  bytes_append_slice(&url, x->request->path);
  shell_word_append(out, slice_of_bytes(&url));
  bytes_close(&url);
}

/* A client that has sent a token needs it again. The command names it, since errors end up in logs. */
static void append_curl(const struct exchange *x, struct bytes *out) {
  bytes_append_string(out, "curl -L ");
  if (http_request_header_count(x->request, HTTP_AUTHORIZATION) > 0)
    bytes_append_string(out, "-H \"Authorization: Bearer $CORACLE_TOKEN\" ");
}

void request_append_curl_command(const struct exchange *x, const char *type, struct bytes *out) {
  append_curl(x, out);
  /* The command uses --data-binary because -d would remove the line breaks. */
  bytes_printf(out, "--data-binary @FILE -H 'Content-Type: %s' ", type);
  request_append_url(x, out);
}

/* Unsupported media types of files with many documents. For these, the 415 error explains how to import. */
static const char line_types[] =
    "application/ndjson, application/jsonl, application/x-jsonl, application/jsonlines, "
    "application/x-ldjson, application/x-jsonlines, text/x-ndjson, text/jsonl";
static const char table_types[] = "application/csv, application/vnd.ms-excel, "
                                  "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet, "
                                  "application/vnd.oasis.opendocument.spreadsheet";

/* Appends advice to a 415 error. The usual cause is `curl -d`, which sends the Content-Type of a form. */
static void append_upload_advice(const struct exchange *x, struct bytes *out) {
  const struct http_request *request = x->request;
  const struct slice accepted = slice_of(x->route->body_types);
  const struct slice method = request->method_name;
  const bool can_import = header_has_item(accepted, slice_of(API_STREAMED_TYPE));
  if (slice_is(accepted, API_STREAMED_TYPE)) {
    /* This route only restores backups, but the client may be trying to create a collection. */
    bytes_append_string(out, "To create a collection, POST its first document to /v1/collections/NAME. A "
                             "POST to this URL only restores a backup: ");
    request_append_curl_command(x, API_STREAMED_TYPE, out);
  } else if (header_has_item(accepted, slice_of("application/json-patch+json"))) {
    bytes_append_string(out, "Send the fields to change with Content-Type: application/merge-patch+json (or "
                             "application/json), or a list of operations with application/json-patch+json.");
  } else if (can_import && content_type_is_one_of(request, table_types)) {
    bytes_append_string(
        out,
        "This spreadsheet format is not supported. Save the table as CSV, and import the CSV file with: ");
    request_append_curl_command(x, API_CSV_TYPE, out);
  } else if (can_import && content_type_is_one_of(request, line_types)) {
    bytes_append_string(out, "To import many documents, one per line, run: ");
    request_append_curl_command(x, API_STREAMED_TYPE, out);
  } else {
    bytes_append_string(out, "Send Content-Type: application/json. For example: ");
    append_curl(x, out);
    bytes_append_string(out, "-H 'Content-Type: application/json' -d '{\"name\": \"value\"}' ");
    if (request->method != HTTP_POST_) bytes_printf(out, "-X %.*s ", (int)method.n, method.at);
    request_append_url(x, out);
  }
}

void content_write_accept_header(const struct route *route, struct bytes *out) {
  if (route->body_types == NULL) return;
  if (route->method == HTTP_PATCH_)
    http_response_header(out, "Accept-Patch", slice_of(route->body_types)); /* RFC 5789, 2.2 and 3.1 */
  else if (route->method == HTTP_POST_)
    http_response_header(out, "Accept-Post", slice_of(route->body_types)); /* Linked Data Platform, 7.1 */
  else
    http_response_header(out, "Accept", slice_of(route->body_types)); /* RFC 9110, 12.5.1 and 15.5.16 */
}

bool content_check_type(struct exchange *x) {
  struct bytes body = {0}, advice = {0};
  if (x->route->body_types == NULL || content_type_is_one_of(x->request, x->route->body_types)) return true;
  append_upload_advice(x, &advice);
  problem_begin_body(&body, PROBLEM_UNSUPPORTED_MEDIA_TYPE, "%.*s", (int)advice.n, (const char *)advice.data);
  response_begin_problem(&x->response, PROBLEM_UNSUPPORTED_MEDIA_TYPE);
  content_write_accept_header(x->route, x->response.out);
  response_end_problem(&x->response, &body);
  bytes_close(&advice);
  return false;
}
