/* Files that are part of the program, and the same on every node: the page that browsers show at /, its other
 * files below /page/, /openapi.json, and the clients of sdk/. */
#include <assert.h>
#include <sodium.h>

#include "api/content.h"
#include "console/console.h"
#include "endpoints/endpoints.h"

/* openapi.json, byte for byte, as it was at the build, which makes these two (cmake/CoracleEmbed.cmake).
 * It is written by hand; test/structure/docs.py compares it with the code, and test/clients with the answers
 * of nodes. */
extern const unsigned char openapi_json[];
extern const size_t openapi_json_bytes;

/* Behind a proxy at a path the URL of the server, which is "/" in the file, is that path. */
enum api_action openapi_get(struct exchange *x) {
  static const char server[] = "\"servers\": [\n    {\n      \"url\": \"";
  const struct slice file = {(const char *)openapi_json, openapi_json_bytes}, prefix = x->response.prefix;
  const char *at = memmem(file.at, file.n, server, strlen(server));
  assert(at != NULL && at[strlen(server)] == '/');
  const size_t before = (size_t)(at - file.at) + strlen(server), behind = before + (prefix.n > 0);
  struct bytes text = {0};
  bytes_append(&text, file.at, before);
  bytes_append_slice(&text, prefix);
  bytes_append(&text, file.at + behind, file.n - behind);
  return respond_json(&x->response, 200, &text);
}

/* The request's If-None-Match has the tag. Tags are compared weakly (RFC 9110, 13.1.2). One without quotes
 * names nothing. */
static bool is_known(const struct http_request *request, struct slice etag) {
  struct slice list, tag;
  for (size_t i = 0; http_request_next_header(request, HTTP_IF_NONE_MATCH, &i, &list);) {
    while (header_next_item(&list, &tag)) {
      if (tag.n > 2 && memcmp(tag.at, "W/", 2) == 0) tag = (struct slice){tag.at + 2, tag.n - 2};
      if (slice_is(tag, "*") || slice_equal(tag, etag)) return true;
    }
  }
  return false;
}

/* Appends the Content Security Policy (level 3). It lets the page run its own files, and ask the
 * cluster. Nothing inline runs, so a document's text could not become a script even where the page failed to
 * escape it. The style is part of the page, and named by its hash: no other one counts.
 *
 * When the node that served the page dies, the page continues with another, so it may ask all members of now.
 * A browser keeps the policy that the page was loaded with. Members that join later are out of its reach
 * until it is loaded again. The members that it knows forward its requests, so it needs no others unless all
 * of them go. To allow every address instead would let a script that had got into the page send documents
 * anywhere. */
static void append_policy(struct bytes *out, const struct api_view *view, struct slice page) {
  static const char begin[] = "<style>", end[] = "</style>";
  const char *from = memmem(page.at, page.n, begin, strlen(begin));
  bytes_append_string(out, "default-src 'none'; script-src 'self'; style-src ");
  if (from == NULL) {
    bytes_append_string(out, "'none'");
  } else {
    uint8_t hash[crypto_hash_sha256_BYTES];
    char text[sodium_base64_ENCODED_LEN(sizeof hash, sodium_base64_VARIANT_ORIGINAL)];
    from += strlen(begin);
    const char *to = memmem(from, (size_t)(page.at + page.n - from), end, strlen(end));
    assert(to != NULL);
    crypto_hash_sha256(hash, (const uint8_t *)from, (size_t)(to - from));
    sodium_bin2base64(text, sizeof text, hash, sizeof hash, sodium_base64_VARIANT_ORIGINAL);
    bytes_printf(out, "'sha256-%s'", text);
  }
  bytes_append_string(out, "; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                           "connect-src 'self'");
  for (size_t i = 0; i < view->members_n; i++) {
    const char *scheme = api_url_scheme_prefix(view->members[i].has_tls), *http = view->members[i].http;
    /* A policy cannot name an IPv6 address, so the port has to do. */
    if (*http == '[')
      bytes_printf(out, " %s*%s", scheme, strrchr(http, ':'));
    else
      bytes_printf(out, " %s%s", scheme, http);
  }
}

/* `headline` is the text that was written into the file. */
static enum api_action respond_file(const struct exchange *x, const struct console_file *file,
                                    struct slice headline) {
  const struct response *a = &x->response;
  struct bytes policy = {0}, etag = {0};
  append_policy(&policy, x->view, file->bytes);

  /* The tag covers the file and all that is added to it. So a browser that has the page from before other
   * members came gets it anew, since some browsers do not take a new policy from a 304. */
  uint8_t hash[crypto_generichash_BYTES_MIN];
  crypto_generichash_state state;
  crypto_generichash_init(&state, NULL, 0, sizeof hash);
  crypto_generichash_update(&state, policy.data, policy.n);
  crypto_generichash_update(&state, (const uint8_t *)headline.at, headline.n);
  crypto_generichash_final(&state, hash, sizeof hash);
  bytes_printf(&etag, "\"%s-", file->hash);
  for (size_t i = 0; i < sizeof hash; i++) bytes_printf(&etag, "%02x", hash[i]);
  bytes_append_string(&etag, "\"");

  const bool is_new = !is_known(x->request, slice_of_bytes(&etag));
  response_begin(a, is_new ? 200 : 304, CACHE_NO_CACHE);
  if (x->media == MEDIA_PAGE) http_response_header(a->out, "Vary", slice_of("Accept"));
  http_response_header(a->out, "ETag", slice_of_bytes(&etag));
  http_response_header(a->out, "Content-Security-Policy", slice_of_bytes(&policy));
  http_response_header(a->out, "X-Content-Type-Options", slice_of("nosniff"));
  http_response_header(a->out, "Referrer-Policy", slice_of("no-referrer"));
  if (is_new)
    http_response_end(a->out, file->type, file->bytes, a->keep_alive, a->head_only);
  else
    response_end_empty(a);
  bytes_close(&policy);
  bytes_close(&etag);
  return API_RESPONDED;
}

/* The page begins with the name of the leader, so that there is something to read before its scripts run, and
 * without them. Whoever needs a token first is not told it. */
enum api_action page_get(struct exchange *x) {
  static const char place[] = "</h1>";
  struct console_file file;
  struct bytes headline = {0}, whole = {0};
  const bool is_there = console_file(slice_of(CONSOLE_INDEX), &file);
  assert(is_there);
  const bool has_leader = x->view->leader != NULL && !x->response.hides_node_details;
  const char *name = has_leader ? x->view->leader->name : "";
  for (; *name != '\0'; name++) {
    if (*name == '<')
      bytes_append_string(&headline, "&lt;");
    else if (*name == '&')
      bytes_append_string(&headline, "&amp;");
    else
      bytes_append(&headline, name, 1);
  }
  if (has_leader)
    bytes_append_string(&headline, " leads");
  else
    bytes_append_string(&headline, x->response.hides_node_details ? "Coracle" : "No leader");
  const char *at = memmem(file.bytes.at, file.bytes.n, place, strlen(place));
  assert(at != NULL);
  const size_t before = (size_t)(at - file.bytes.at);
  bytes_append(&whole, file.bytes.at, before);
  bytes_append_slice(&whole, slice_of_bytes(&headline));
  bytes_append(&whole, at, file.bytes.n - before);
  file.bytes = slice_of_bytes(&whole);
  const enum api_action action = respond_file(x, &file, slice_of_bytes(&headline));
  bytes_close(&headline);
  bytes_close(&whole);
  return action;
}

enum api_action page_file_get(struct exchange *x) {
  struct console_file file;
  if (console_file(x->id, &file)) return respond_file(x, &file, (struct slice){0});
  return respond_problem(&x->response, PROBLEM_NOT_FOUND, "The console has no file of that name.");
}

/* The clients' sources, with their comments, since people download and read them. */
extern const unsigned char client_js[], client_py[];
extern const size_t client_js_bytes, client_py_bytes;
extern const char client_js_hash[], client_py_hash[];

enum api_action client_js_get(struct exchange *x) {
  const struct console_file file = {
      {(const char *)client_js, client_js_bytes}, "text/javascript; charset=utf-8", client_js_hash};
  return respond_file(x, &file, (struct slice){0});
}

enum api_action client_py_get(struct exchange *x) {
  const struct console_file file = {
      {(const char *)client_py, client_py_bytes}, "text/plain; charset=utf-8", client_py_hash};
  return respond_file(x, &file, (struct slice){0});
}
