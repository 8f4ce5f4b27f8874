/* Credentials, and requests that change tokens, made of what they are made of, right or wrong, and then
 * changed byte by byte. What is refused has changed nothing. What is stored is a record that every node
 * reads, with a right, names and patterns that there are; and the list of tokens stays JSON. */
#include "fuzz_api.h"

#include "http/authorization.h"
#include "json/text.h"

enum { REQUESTS_MAX = 12, TEXT_BYTES_MAX = 600 };

#define N(texts) (sizeof(texts) / sizeof *(texts))
#define ELSEWHERE "made-elsewhere-and-long-enough-0"

/* Appends one of the texts, and sometimes changes one of its bytes. */
static void add(struct fuzz_input *in, const char *const *texts, size_t texts_n, struct bytes *out) {
  const size_t from = out->n;
  const uint8_t choice = fuzz_byte(in);
  bytes_append_string(out, texts[choice % texts_n]);
  if (choice < 240 || out->n == from) return;
  uint8_t *at = &out->data[from + fuzz_byte(in) % (out->n - from)];
  *at = fuzz_byte(in);
  if (*at == '\r' || *at == '\n' || *at == '\0') *at = ' ';
}

/* ---- Credentials ---- */

static void write_credentials(struct fuzz_input *in, struct bytes *out) {
  static const char *const schemes[] = {"", "Bearer ", "Basic ", "Coracle-Secret ", "bearer  ", "Negotiate "};
  static const char *const tokens[] = {ELSEWHERE,
                                       (ELSEWHERE "1"),
                                       "bWU6bWFkZS1lbHNld2hlcmUtYW5kLWxvbmctZW5vdWdoLTA=", /* me:ELSEWHERE */
                                       "bWU6",
                                       "00ff:00ff",
                                       ":",
                                       "cor_",
                                       ""};
  add(in, schemes, N(schemes), out);
  add(in, tokens, N(tokens), out);
}

static void check_credentials(struct slice value) {
  char storage[HTTP_TOKEN_BYTES_MAX];
  struct slice token;
  const enum http_scheme scheme = http_credentials(value, storage, &token);
  FUZZ_CHECK(scheme <= HTTP_SCHEME_PROOF && token.n <= HTTP_TOKEN_BYTES_MAX);
  if (scheme == HTTP_SCHEME_NONE) FUZZ_CHECK(token.n == 0);
  if (token.n == 0) return;
  const char *from = scheme == HTTP_SCHEME_BASIC ? storage : value.at;
  const size_t n = scheme == HTTP_SCHEME_BASIC ? sizeof storage : value.n;
  FUZZ_CHECK(token.at >= from && token.at + token.n <= from + n);
}

/* ---- Requests ---- */

/* Mostly with the members that a request to that path has. */
static void write_body(struct fuzz_input *in, bool has_name, bool has_right, struct bytes *out) {
  static const char *const names[] = {"\"name\":\"a\"", "\"name\":\"b.c\"", "\"name\":\"\\u0061\"",
                                      "\"name\":\"\""};
  static const char *const rights[] = {"\"may\":\"read\"",    "\"may\":\"write\"",      "\"may\":\"manage\"",
                                       "\"may\":\"nothing\"", "\"may\":\"re\\u0061d\"", "\"may\":7"};
  static const char *const others[] = {"\"collections\":[\"items\",\"carts-*\"]",
                                       "\"collections\":[\"*\"]",
                                       "\"collections\":[\".*\",\"..\",\"a,b\"]",
                                       "\"collections\":null",
                                       "\"expires_in\":60",
                                       "\"expires_in\":0",
                                       "\"expires_in\":null",
                                       "\"token\":\"" ELSEWHERE "\"",
                                       "\"token\":\"" ELSEWHERE "1\"",
                                       "\"token\":\"cor_" ELSEWHERE "\""};
  const uint8_t choice = fuzz_byte(in);
  const char *separator = "";
  bytes_append_string(out, "{");
  if (has_name != (choice >= 250)) {
    add(in, names, N(names), out);
    separator = ",";
  }
  if (has_right != (choice % 25 == 0)) {
    bytes_append_string(out, separator);
    add(in, rights, N(rights), out);
    separator = ",";
  }
  for (unsigned n = choice % 3; n > 0; n--) {
    bytes_append_string(out, separator);
    add(in, others, N(others), out);
    separator = ",";
  }
  bytes_append_string(out, "}");
}

static void check_tokens(const struct store *store) {
  const struct slice collection = slice_of(TOKENS_COLLECTION);
  struct slice last = {0};
  for (struct store_record *record; (record = store_after(store, collection, last)) != NULL;) {
    struct grant grant = {0};
    last = store_record_id(record);
    FUZZ_CHECK(collection_name_is_valid(last) && last.n <= GRANT_NAME_BYTES_MAX);
    FUZZ_CHECK(grant_decode(store_record_body(record), &grant));
    struct slice rest = slice_of_bytes(&grant.collections), pattern;
    FUZZ_CHECK(rest.n == 0 || (grant.may != RIGHT_WATCH && grant.may != RIGHT_MANAGE));
    while (http_list_next(&rest, &pattern)) {
      if (pattern.at[pattern.n - 1] == '*') pattern.n--;
      FUZZ_CHECK(collection_name_is_valid(pattern) || slice_is(pattern, ".") || slice_is(pattern, ".."));
    }
    FUZZ_CHECK((grant.tokens_n == 0) == slice_is(last, GRANT_ANYONE));
    bytes_close(&grant.collections);
  }
}

/* Returns the status. */
static int send(struct node *node, const struct bytes *text, struct bytes *out) {
  struct http_parser *parser = http_parser_new(1 << 20, API_STREAMED_TYPE);
  struct http_request request;
  struct http_error error;
  struct api_call call;
  size_t consumed;
  int status = 0;
  if (http_parser_execute(parser, text->data, text->n, &consumed, &request, &error) == HTTP_REQUEST_READY) {
    enum api_action action = api_request(node->api, &node->view, node->replica, &request,
                                         &(struct api_arrival){0}, &call, &call, out);
    for (unsigned steps = 0; action != API_RESPONDED; steps++) {
      size_t budget = SIZE_MAX;
      FUZZ_CHECK(steps < STEPS_MAX && (action == API_WAITING || action == API_WORKING));
      action = action == API_WAITING
                   ? finish(node, &call, out)
                   : api_step_job(node->api, &node->view, node->replica, &call, &call, &budget, out);
    }
    api_call_close(&call);
    bytes_append(out, "", 1);
    FUZZ_CHECK(sscanf((char *)out->data, "HTTP/1.1 %d ", &status) == 1);
  }
  http_parser_free(parser);
  return status;
}

static void change(struct fuzz_input *in, struct node *node) {
  static const char *const starts[] = {
      "POST /v1/tokens",   "POST /v1/tokens",     "PUT /v1/tokens/anyone",      "PUT /v1/tokens/a",
      "POST /v1/tokens/a", "DELETE /v1/tokens/a", "DELETE /v1/tokens/a/former", "DELETE /v1/tokens/a/latter",
      "GET /v1/tokens",    "GET /v1/collections"};
  const struct store *store = replica_store(node->replica);
  struct bytes text = {0}, credentials = {0}, body = {0}, answer = {0};
  write_credentials(in, &credentials);
  check_credentials(slice_of_bytes(&credentials));
  const char *start = starts[fuzz_byte(in) % N(starts)];
  const bool has_name = strcmp(start, "POST /v1/tokens") == 0;
  write_body(in, has_name, has_name || strncmp(start, "PUT", 3) == 0, &body);
  bytes_append_string(&text, start);
  bytes_append_string(&text, " HTTP/1.1\r\nHost: 127.0.0.1:1\r\nContent-Type: application/json\r\n");
  if (credentials.n > 0) {
    bytes_append_string(&text, "Authorization: ");
    bytes_append_slice(&text, slice_of_bytes(&credentials));
    bytes_append_string(&text, "\r\n");
  }
  bytes_printf(&text, "Content-Length: %zu\r\n\r\n", body.n);
  bytes_append_slice(&text, slice_of_bytes(&body));

  const struct state_hash before = store_tokens_hash(store);
  const int status = send(node, &text, &answer);
  FUZZ_CHECK(status < 500);
  if (status == 0 || status >= 400) FUZZ_CHECK(state_hash_equal(before, store_tokens_hash(store)));
  check_tokens(store);
  bytes_close(&text);
  bytes_close(&credentials);
  bytes_close(&body);
  bytes_close(&answer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const uint8_t seed[JSON_SEED_BYTES] = {3};
  struct fuzz_input in = {data, data + n};
  struct bytes raw = {0}, answer = {0};
  struct json_error error;
  struct node node;
  bytes_append(&raw, data, n);
  check_credentials(slice_of_bytes(&raw));
  node_open(&node, TEXT_BYTES_MAX);
  for (unsigned left = fuzz_byte(&in) % REQUESTS_MAX; left > 0; left--) change(&in, &node);

  raw.n = 0;
  bytes_append_string(&raw, "GET /v1/tokens HTTP/1.1\r\nHost: 127.0.0.1:1\r\n\r\n");
  const int status = send(&node, &raw, &answer);
  FUZZ_CHECK(answer.data != NULL);
  const char *body = strstr((char *)answer.data, "\r\n\r\n");
  FUZZ_CHECK((status == 200 || status == 401) && body != NULL);
  FUZZ_CHECK(json_check(slice_of(body + 4), seed, &error));
  node_close(&node);
  bytes_close(&raw);
  bytes_close(&answer);
  return 0;
}
