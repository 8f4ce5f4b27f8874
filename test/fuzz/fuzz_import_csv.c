/* Posts a table with parameters, both made of the input. However the body is cut into pieces and the work
 * into slices, the response is the same, and each of its lines is JSON. A dry run stores nothing. The import
 * is refused if the dry run has questions; else it stores what an import of the dry run's documents does. */
#include "fuzz_api.h"

#include "json/text.h"

#define COLLECTION "/v1/collections/c"

enum { DOCUMENT_BYTES_MAX = 1 << 20, WHOLE = 1 << 20 };

static void write_target(struct fuzz_input *in, struct bytes *out) {
  static const char *const parameters[] = {"id=a",
                                           "id=",
                                           "id=%232",
                                           "text=a,b",
                                           "exported=true",
                                           "numbers=b",
                                           "columns=a,,%22b",
                                           "columns=id,b",
                                           "nulls=store",
                                           "numbers=a,%23",
                                           "missing=N/A,-",
                                           "decimal=comma",
                                           "decimal=point",
                                           "header=1",
                                           "header=3",
                                           "last=2",
                                           "last=0",
                                           "separator=semicolon",
                                           "quotes=none",
                                           "quotes=double",
                                           "existing=merge",
                                           "existing=replace",
                                           "encoding=windows-1252",
                                           "encoding=utf-16le",
                                           "encoding=shift_jis",
                                           "encoding=%ff",
                                           "text=%ff"};
  bytes_append_string(out, COLLECTION "?summary=true");
  for (unsigned n = fuzz_byte(in) % 4; n > 0; n--)
    bytes_printf(out, "&%s", parameters[fuzz_byte(in) % (sizeof parameters / sizeof *parameters)]);
}

/* Random bytes are hardly ever a table, so most inputs choose its cells from a list. */
static void write_table(struct fuzz_input *in, struct bytes *out) {
  static const char *const cells[] = {
      "",      "1",   "2",           "1.250",      "1,5", "\"a,\"\"b\n\"", "N/A",  "true",
      "$9.5",  "007", "4.00638E+12", "x",          "\"",  "\xe8",          "\x01", "é",
      "total", ".5",  "\"'=1\"",     "\"[1,\n2]\""};
  const unsigned form = fuzz_byte(in), columns = 1 + form % 3;
  const char separator = ",;\t|"[form / 4 % 4];
  if (form >= 192) {
    bytes_append(out, in->at, (size_t)(in->end - in->at));
    return;
  }
  for (unsigned i = 0; i < columns; i++)
    bytes_printf(out, "%s%c", i == 2 ? "id" : i == 1 ? "b" : "a", i + 1 < columns ? separator : '\n');
  for (unsigned i = 1; in->at < in->end; i++) {
    const unsigned which = fuzz_byte(in);
    bytes_printf(out, "%s%c", cells[which % (sizeof cells / sizeof *cells)],
                 i % columns == 0 || which == 255 ? '\n' : separator);
  }
}

/* Returns the status. `body` gets a NUL behind. */
static int post_table(struct node *node, const struct bytes *target, const char *more,
                      const struct bytes *table, size_t step, struct bytes *body) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct bytes url = {0}, out = {0};
  struct json_error error;
  bytes_printf(&url, "%.*s%s%c", (int)target->n, (const char *)target->data, more, '\0');
  post_as(API_CSV_TYPE, node, (const char *)url.data, slice_of_bytes(table), step, step, &out);
  bytes_append(&out, "", 1);
  const int status = (int)strtol((const char *)out.data + strlen("HTTP/1.1 "), NULL, 10);
  if (status == 200)
    put_together(&out, body);
  else
    bytes_printf(body, "%s\n%c", strstr((const char *)out.data, "\r\n\r\n") + 4, '\0');
  for (const char *at = (const char *)body->data, *end; (end = strchr(at, '\n')) != NULL; at = end + 1)
    FUZZ_CHECK(end == at || json_check((struct slice){at, (size_t)(end - at)}, seed, &error));
  bytes_close(&url);
  bytes_close(&out);
  return status;
}

static void append_documents(const char *dry_run, struct bytes *lines) {
  static const char name[] = ",\"document\":";
  bytes_append_string(lines, "\n"); /* a first line could be taken for that of a backup */
  for (const char *at = strchr(dry_run, '\n'); (at = strstr(at, name)) != NULL; at = strchr(at, '\n')) {
    at += strlen(name);
    bytes_printf(lines, "%.*s\n", (int)(strchr(at, '\n') - at - 1), at);
  }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static const char dry_run[] = "&dry_run=true&rows=1000000";
  struct fuzz_input in = {data, data + size};
  struct bytes target = {0}, table = {0}, whole = {0}, sliced = {0}, results = {0}, lines = {0};
  struct node node, other;
  const size_t step = 1 + (size_t)fuzz_byte(&in) * 4;
  write_target(&in, &target);
  write_table(&in, &table);
  node_open(&node, DOCUMENT_BYTES_MAX);
  node_open(&other, DOCUMENT_BYTES_MAX);

  const int status = post_table(&node, &target, dry_run, &table, WHOLE, &whole);
  FUZZ_CHECK(status == 200 || status == 400);
  FUZZ_CHECK(post_table(&node, &target, dry_run, &table, step, &sliced) == status);
  FUZZ_CHECK(slice_equal(slice_of_bytes(&whole), slice_of_bytes(&sliced)));
  FUZZ_CHECK(store_documents(replica_store(node.replica)) == 0);

  /* The dry runs have used up generated ids, which both nodes must have alike. */
  node_close(&node);
  node_open(&node, DOCUMENT_BYTES_MAX);
  const bool is_clear = strstr((const char *)whole.data, ",\"questions\":[]}\n") != NULL;
  FUZZ_CHECK(post_table(&node, &target, "", &table, step, &results) == (is_clear ? 200 : 400));
  if (is_clear) {
    bytes_append(&target, "", 1);
    const char *url = (const char *)target.data;
    append_documents((const char *)whole.data, &lines);
    results.n = 0;
    post_lines(&other,
               strstr(url, "=merge") != NULL     ? COLLECTION "?existing=merge"
               : strstr(url, "=replace") != NULL ? COLLECTION "?existing=replace"
                                                 : COLLECTION,
               slice_of_bytes(&lines), WHOLE, WHOLE, &results);
  }
  check_same(&node, &other);

  node_close(&node);
  node_close(&other);
  struct bytes *all[] = {&target, &table, &whole, &sliced, &results, &lines};
  for (size_t i = 0; i < sizeof all / sizeof *all; i++) bytes_close(all[i]);
  return 0;
}
