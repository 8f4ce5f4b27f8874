/* Paths and queries as users of other systems guess them. A refusal is valid JSON, and changes nothing. If it
 * advises a request, that request is valid HTTP, and a read is never told to write. Advice never leads in a
 * circle, and never drops a collection for a request that had a query. */
#include "fuzz_request.h"

#include "http/response.h"

#define LIKELY_BYTES "<>!=[]_.,:*'()&%$- \xff"

enum { DOCUMENTS = 2, ADVICE_STEPS_MAX = 4 };

struct guess {
  struct bytes method, target;
};

/* ---- Making a guess ---- */

/* Appends a damaged text, encoded. It ends at a NUL, which the HTTP parser would refuse. */
static void append_word(struct fuzz_input *in, const char *first, const char *second, struct bytes *out) {
  struct bytes word = {0};
  bytes_printf(&word, "%s%s", first, second);
  maybe_damage(in, &word, LIKELY_BYTES);
  percent_encode(out, slice_of(bytes_text(&word)));
  bytes_close(&word);
}

static void append_parameter(struct fuzz_input *in, struct bytes *out) {
  static const char *const names[] = {
      "n",      "id",       "page",    "_page",   "perPage", "limit", "_limit",    "offset",
      "_start", "_end",     "size",    "from",    "sort",    "_sort", "_order",    "order",
      "filter", "filter[n", "where[n", "select",  "fields",  "$top",  "skipTotal", "explain",
      "where",  "group",    "table",   "dry_run", "n:eq",    "q",     ""};
  static const char *const suffixes[] = {"",    "",     "",  "",       "",     "",     ">",     ">1",   "!",
                                         "<>1", "[gt]", "]", "][_gt]", "__in", "_gte", "_like", ">1:2", ":>"};
  static const char *const values[] = {"1",
                                       "0",
                                       "20",
                                       "1001",
                                       "18446744073709551615",
                                       "",
                                       "n",
                                       "-n",
                                       "n.desc",
                                       "n,desc",
                                       "desc",
                                       "asc,desc",
                                       "gt.1",
                                       "in.(1,2)",
                                       "is.null",
                                       "like.a*",
                                       "ilike.*a*",
                                       "not.eq.1",
                                       "'a'",
                                       "=1",
                                       ">1",
                                       "*",
                                       "true",
                                       "all",
                                       "n>1",
                                       "(n>1 && id='a')",
                                       "{\"n\":1}"};
  const char *name = CHOOSE(in, names);
  append_word(in, name, CHOOSE(in, suffixes), out);
  bytes_append_string(out, "=");
  append_word(in, CHOOSE(in, values), "", out);
}

static void make_guess(struct fuzz_input *in, struct guess *guess) {
  static const char *const methods[] = {"GET", "GET", "GET", "PUT", "POST", "PATCH", "DELETE"};
  static const char *const prefixes[] = {"/v1/collections", "/v1/collections", "", "/api",
                                         "/api/collections"};
  static const char *const ends[] = {"",       "",         "",        "",        "/",          "/a",
                                     "/count", "/indexes", "/schema", "/search", "/records/a", "/index/n"};
  bytes_append_string(&guess->method, CHOOSE(in, methods));
  const char *prefix = CHOOSE(in, prefixes);
  bytes_printf(&guess->target, "%s/c%s", prefix, CHOOSE(in, ends));

  const unsigned parameters = fuzz_byte(in) % 5u;
  for (unsigned i = 0; i < parameters; i++) {
    bytes_append_string(&guess->target, i == 0 ? "?" : "&");
    append_parameter(in, &guess->target);
  }
}

/* ---- Following the advice ---- */

static uint64_t count_documents(const struct node *node) {
  return store_documents(replica_store(node->replica));
}

/* Replaces the guess by the request of the sentence "Send METHOD TARGET instead.", if the problem has one. */
static bool take_advice(const char *problem, struct guess *guess) {
  const char *end = strstr(problem, " instead.");
  const char *target = end != NULL ? memrchr(problem, ' ', (size_t)(end - problem)) : NULL;
  const char *method = target != NULL ? memrchr(problem, ' ', (size_t)(target - problem)) : NULL;
  const size_t verb_bytes = strlen("Send");
  if (method == NULL || target[1] != '/' || memcmp(method - verb_bytes, "Send", verb_bytes) != 0)
    return false;

  guess->method.n = guess->target.n = 0;
  bytes_append(&guess->method, method + 1, (size_t)(target - method - 1));
  bytes_append(&guess->target, target + 1, (size_t)(end - target - 1));
  return true;
}

/* Returns true if the guess was refused with advice, which then has taken its place. */
static bool try_guess(struct node *node, struct guess *guess) {
  const char *method = bytes_text(&guess->method);
  const bool has_body = method[0] == 'P';
  const uint64_t documents = count_documents(node);
  struct bytes response = {0};
  send_as(method, "application/json", node, bytes_text(&guess->target), slice_of(has_body ? "{}" : ""),
          SIZE_MAX, AT_ONCE, &response);

  const long status = strtol(bytes_text(&response) + strlen("HTTP/1.1 "), NULL, 10);
  const char *body = strstr(bytes_text(&response), "\r\n\r\n");
  const bool is_refused = status >= 400;
  FUZZ_CHECK(status < 500);
  if (is_refused) FUZZ_CHECK(is_json(json_trim(slice_of(body))) && count_documents(node) == documents);

  const bool is_advised = is_refused && take_advice(body, guess);
  bytes_close(&response);
  return is_advised;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const documents[DOCUMENTS] = {"{\"id\":\"a\",\"n\":1}", "{\"id\":\"b\",\"n\":2}"};
  static const char *const ids[DOCUMENTS] = {"a", "b"};
  struct node node;
  node_open(&node, 65536);
  for (size_t i = 0; i < DOCUMENTS; i++)
    fake_replica_write(node.replica, &(struct command){.type = COMMAND_PUT,
                                                       .collection = slice_of("c"),
                                                       .id = slice_of(ids[i]),
                                                       .body = slice_of(documents[i])});

  struct fuzz_input in = {data, data + n};
  struct guess guess = {0};
  make_guess(&in, &guess);
  const bool is_read = strcmp(bytes_text(&guess.method), "GET") == 0;
  const bool has_query = strchr(bytes_text(&guess.target), '?') != NULL;

  for (unsigned steps = 0; try_guess(&node, &guess); steps++) {
    FUZZ_CHECK(steps < ADVICE_STEPS_MAX);
    FUZZ_CHECK(!is_read || strcmp(bytes_text(&guess.method), "GET") == 0);
    const bool is_drop = strcmp(bytes_text(&guess.method), "DELETE") == 0 &&
                         strcmp(bytes_text(&guess.target), "/v1/collections/c") == 0;
    FUZZ_CHECK(!(is_drop && has_query));
  }

  bytes_close(&guess.method);
  bytes_close(&guess.target);
  node_close(&node);
  return 0;
}
