/* What long requests take of a turn of the loop: a whole node in one process, with a million documents, and
 * each kind of request that is much work. For each it prints
 *
 *     units      of the turn that took most of them: what node_turn_units() counts, the same on every machine
 *     longest    turn, in processor time
 *     ns/unit    of all turns together: units are honest where these are alike
 *
 * Only units are judged: exit status 1 when a turn takes more of them than it may, or an export more memory.
 *
 *     coracle-bench-turns [DOCUMENTS [RUNS [WHAT]]]
 *
 * Of RUNS runs that with the shortest longest turn is told: others use the machine too. WHAT: only the kinds
 * whose names have that in them. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/api.h"
#include "host.h"
#include "http/response.h"

enum {
  IMPORTED = 200000, /* lines, at most */
  BODY_BYTES = 1000 * 1000,
  GROWTH_MIB_MAX = 16,
  MANY = 16, /* clients with a large request each */
  CLIENTS = 60,
  PIPELINED = 100, /* with small ones */
  FORM_TURNS_MAX = 5000,
  ANSWER_TURNS_MAX = 2 * 1000 * 1000,
  ANSWER_BYTES_MAX = 64 * 1024 * 1024,
};

#define POST_LINES(collection)                                                                               \
  "POST /v1/collections/" collection " HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\n"        \
  "Prefer: return=minimal\r\nTransfer-Encoding: chunked\r\n\r\n"
#define RESTORE                                                                                              \
  "POST /v1/collections?existing=replace HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\n"      \
  "Transfer-Encoding: chunked\r\n\r\n"
#define EXPORT(collection)                                                                                   \
  "GET /v1/collections/" collection " HTTP/1.1\r\nHost: x\r\nAccept: application/x-ndjson\r\n\r\n"

struct bench {
  struct host host;
  struct host_end *client;
  struct bytes sent; /* what is being made of a request */
  size_t documents;
  unsigned runs;
  bool second_is_full; /* the collection "d"; the first is "c" */
  bool good;
};

struct kind {
  const char *name;
  void (*prepare)(struct bench *); /* what is not measured; NULL: nothing */
  void (*run)(struct bench *);
};

/* ---- Measuring ---- */

static double resident_mib(void) {
  unsigned long size = 0, resident = 0;
  FILE *file = fopen("/proc/self/statm", "r");
  if (file == NULL || fscanf(file, "%lu %lu", &size, &resident) != 2) resident = 0;
  if (file != NULL) fclose(file);
  return (double)resident * (double)sysconf(_SC_PAGESIZE) / (1024 * 1024);
}

static void report(struct bench *b, const char *what, const struct host_turns *t) {
  const bool fits = t->most_units <= NODE_TURN_UNITS_MAX;
  printf("%-46s %8llu units, longest %7.3f ms, %5.1f ns/unit, %7.1f ms in %5llu turns%s\n", what,
         (unsigned long long)t->most_units, (double)t->longest_ns / 1e6,
         t->units > 0 ? (double)t->ns / (double)t->units : 0.0, (double)t->ns / 1e6, (unsigned long long)t->n,
         fits ? "" : "  TOO MANY");
  if (!fits) b->good = false;
}

static void measure(struct bench *b, const struct kind *kind) {
  struct host_turns best = {.longest_ns = UINT64_MAX};
  for (unsigned i = 0; i < b->runs; i++) {
    if (kind->prepare != NULL) kind->prepare(b);
    host_measure(&b->host);
    kind->run(b);
    for (int idle = 0; idle < 20; idle++) host_turn(&b->host);
    if (b->host.nodes[0].turns.longest_ns < best.longest_ns) best = b->host.nodes[0].turns;
  }
  report(b, kind->name, &best);
}

/* ---- Asking ---- */

static void connect_anew(struct bench *b) {
  b->client = host_connect(&b->host, 0);
}

__attribute__((noreturn)) static void fail(const char *what, const struct bytes *in) {
  fprintf(stderr, "%s: %.*s\n", what, in->n < 2000 ? (int)in->n : 2000, (const char *)in->data);
  exit(1);
}

static void send_now(struct bench *b) {
  host_send(b->client, b->sent.data, b->sent.n);
  b->sent.n = 0;
}

/* The answer to the only request under way; its status must be of that class, unless that is 0. Returns the
 * status. */
static int take_answer(struct bench *b, int status) {
  struct http_response_parser *parser = http_response_parser_new(ANSWER_BYTES_MAX);
  struct http_response response;
  struct bytes *in = &b->client->in;
  int got = 0;
  for (int i = 0; got == 0; i++) {
    size_t consumed = 0;
    if (i == ANSWER_TURNS_MAX) fail("there is no answer", in);
    if (i > 0 || in->n == 0) host_turn(&b->host);
    if (in->n == 0) continue;
    got = http_response_parser_execute(parser, in->data, in->n, &consumed, &response);
    if (got == 1 && status != 0 && response.status / 100 != status / 100) fail("another answer", in);
    bytes_consume(in, consumed);
  }
  if (got < 0) fail("no HTTP", in);
  status = response.status;
  http_response_close(&response);
  http_response_parser_free(parser);
  return status;
}

static int ask(struct bench *b, const char *head, struct slice body, int status) {
  bytes_printf(&b->sent, "%s HTTP/1.1\r\nHost: x\r\n", head);
  if (body.at != NULL)
    bytes_printf(&b->sent, "Content-Type: application/json\r\nContent-Length: %zu\r\n", body.n);
  bytes_append_string(&b->sent, "\r\n");
  bytes_append_slice(&b->sent, body);
  send_now(b);
  return take_answer(b, status);
}

/* ---- Imports ---- */

static void append_document(struct bytes *lines, size_t i) {
  bytes_printf(lines,
               "{\"id\":\"d%07zu\",\"n\":%zu,\"name\":\"A name of some length, number "
               "%zu\",\"tags\":[\"a\",\"b\"],"
               "\"price\":%zu.25,\"in_stock\":true}",
               i, i, i, i % 1000);
}

/* `n` documents of some 130 bytes, as fast as the node reads them: an import, or all of a backup. */
static void send_documents(struct bench *b, const char *head, size_t n, bool is_backup) {
  struct bytes lines = {0};
  bytes_append_string(&b->sent, head);
  for (size_t i = 0; i < n;) {
    lines.n = 0;
    if (is_backup && i == 0) bytes_printf(&lines, "{\"coracle_backup\":1,\"documents\":%zu}\n", n);
    for (; i < n && lines.n < 60000; i++) {
      if (is_backup) bytes_append_string(&lines, "{\"collection\":\"d\",\"document\":");
      append_document(&lines, i);
      bytes_append_string(&lines, is_backup ? "}\n" : "\n");
    }
    if (is_backup && i == n) bytes_printf(&lines, "{\"end\":true,\"documents\":%zu}\n", n);
    bytes_printf(&b->sent, "%zx\r\n", lines.n);
    bytes_append(&b->sent, lines.data, lines.n);
    bytes_append_string(&b->sent, "\r\n");
    send_now(b);
    host_turn(&b->host);
    while (host_unread(b->client) > 4 * HOST_READ_BYTES) host_turn(&b->host);
  }
  bytes_append_string(&b->sent, "0\r\n\r\n");
  send_now(b);
  take_answer(b, 200);
  bytes_close(&lines);
}

static void import(struct bench *b, const char *head, size_t n) {
  send_documents(b, head, n, false);
}

static size_t imported(const struct bench *b) {
  return b->documents < IMPORTED ? b->documents : IMPORTED;
}

static void empty_second(struct bench *b) {
  if (b->second_is_full) ask(b, "DELETE /v1/collections/d?drop=true", (struct slice){0}, 204);
  for (int i = 0; b->second_is_full && i < 5000; i++) host_turn(&b->host);
  b->second_is_full = false;
}

static void import_second(struct bench *b) {
  import(b, POST_LINES("d"), imported(b));
  b->second_is_full = true;
}

static void restore_second(struct bench *b) {
  send_documents(b, RESTORE, imported(b), true);
  b->second_is_full = true;
}

/* Each byte of it is escaped, in a string that is escaped once more. */
static void restore_text(struct bench *b) {
  struct bytes lines = {0};
  bytes_append_string(&lines, "{\"coracle_backup\":1,\"documents\":1}\n"
                              "{\"collection\":\"big\",\"text\":\"{\\\"id\\\":\\\"a\\\",\\\"x\\\":\\\"");
  while (lines.n < 2 * BODY_BYTES) bytes_append_string(&lines, "\\\\\\\\");
  bytes_append_string(&lines, "\\\"}\"}\n{\"end\":true,\"documents\":1}\n");
  bytes_printf(&b->sent, RESTORE "%zx\r\n", lines.n);
  bytes_append_slice(&b->sent, slice_of_bytes(&lines));
  bytes_append_string(&b->sent, "\r\n0\r\n\r\n");
  send_now(b);
  take_answer(b, 200);
  bytes_close(&lines);
}

/* Posts a table of as many rows as the limit allows; a run with few documents has a smaller one. */
static void post_table(struct bench *b, const char *query, const char *names, const char *row) {
  struct bytes table = {0};
  bytes_append_string(&table, names);
  const size_t bytes = b->documents < API_CSV_BYTES_MAX / 128 ? b->documents * 128 : API_CSV_BYTES_MAX;
  do bytes_append_string(&table, row);
  while (table.n + strlen(row) <= bytes);
  bytes_printf(&b->sent,
               "POST /v1/collections/d%s HTTP/1.1\r\nHost: x\r\nContent-Type: text/csv\r\n"
               "Prefer: return=minimal\r\nContent-Length: %zu\r\n\r\n",
               query, table.n);
  bytes_append_slice(&b->sent, slice_of_bytes(&table));
  send_now(b);
  take_answer(b, 200);
  bytes_close(&table);
}

static void import_csv(struct bench *b) {
  post_table(b, "?encoding=windows-1252", "name;price;in stock;note\n",
             "S\xe4ge of some length;1.234,50;WAHR;\"A note; with \"\"quotes\"\" in it\"\n");
  b->second_is_full = true;
}

static void check_wide_table(struct bench *b) {
  enum { COLUMNS = 1000 };
  struct bytes names = {0}, row = {0};
  for (int i = 1; i <= COLUMNS; i++) {
    bytes_printf(&names, "%064d%c", i, i < COLUMNS ? ',' : '\n');
    bytes_printf(&row, "%01000d%c", i, i < COLUMNS ? ',' : '\n');
  }
  bytes_append(&names, "", 1);
  bytes_append(&row, "", 1);
  post_table(b, "?dry_run=true&header=1", (const char *)names.data, (const char *)row.data);
  bytes_close(&names);
  bytes_close(&row);
}

static void check_small_cells(struct bench *b) {
  post_table(b, "?dry_run=true", "a,b,c,d\n", "1,2,3,4\n");
}

static void fill_second(struct bench *b) {
  if (!b->second_is_full) import_second(b);
}

/* ---- Exports ---- */

/* Reads it and throws it away. */
static size_t read_export(struct bench *b, double *most_mib) {
  static const char end[] = "\r\n0\r\n\r\n";
  struct bytes *in = &b->client->in;
  size_t lines = 0;
  for (int i = 0;; i++) {
    if (i == ANSWER_TURNS_MAX) fail("there is no end", in);
    host_turn(&b->host);
    const size_t n = in->n;
    if (n == 0) continue;
    if (resident_mib() > *most_mib) *most_mib = resident_mib();
    for (const uint8_t *at = in->data; (at = memmem(at, (size_t)(in->data + n - at), "}\n", 2)) != NULL; at++)
      lines++;
    const bool ended =
        n >= sizeof end - 1 && memcmp(in->data + n - (sizeof end - 1), end, sizeof end - 1) == 0;
    bytes_consume(in, n);
    if (ended) return lines;
  }
}

static void export_all(struct bench *b) {
  const double before_mib = resident_mib();
  double most_mib = before_mib;
  host_send(b->client, EXPORT("c"), sizeof EXPORT("c") - 1);
  const size_t lines = read_export(b, &most_mib);
  if (lines != b->documents) {
    fprintf(stderr, "%zu documents were exported\n", lines);
    exit(1);
  }
  const bool fits = most_mib - before_mib <= GROWTH_MIB_MAX;
  printf("%-52s memory %.0f MiB before, %.1f MiB more at most%s\n", "an export", before_mib,
         most_mib - before_mib, fits ? "" : "  TOO MUCH");
  if (!fits) b->good = false;
}

static void back_up(struct bench *b) {
  static const char request[] =
      "GET /v1/collections HTTP/1.1\r\nHost: x\r\nAccept: application/x-ndjson\r\n\r\n";
  double most_mib = 0;
  host_send(b->client, request, sizeof request - 1);
  read_export(b, &most_mib);
}

static void export_csv(struct bench *b) {
  static const char request[] =
      "GET /v1/collections/c?sort=-price&limit=50000 HTTP/1.1\r\nHost: x\r\nAccept: text/csv\r\n\r\n";
  double most_mib = 0;
  host_send(b->client, request, sizeof request - 1);
  read_export(b, &most_mib);
}

/* Half way a reader goes, while all that it was reading has been written over. */
static void leave_an_export(struct bench *b) {
  struct host_end *writer = b->client;
  connect_anew(b);
  struct host_end *reader = b->client;
  host_send(reader, EXPORT("d"), sizeof EXPORT("d") - 1);
  for (int i = 0; i < 5; i++) host_turn(&b->host);
  host_stop_reading(reader);
  b->client = writer;
  import(
      b,
      "POST /v1/collections/d?existing=replace HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\n"
      "Prefer: return=minimal\r\nTransfer-Encoding: chunked\r\n\r\n",
      imported(b));
  host_hang_up(reader);
  for (int i = 0; i < 500; i++) host_turn(&b->host);
}

static void page(struct bench *b) {
  ask(b, "GET /v1/collections/c?limit=1000", (struct slice){0}, 200);
}

static void select_some(struct bench *b) {
  ask(b, "GET /v1/collections/c?price:lt=5&name:contains=17&limit=1000", (struct slice){0}, 200);
}

static void sort_all(struct bench *b) {
  ask(b, "GET /v1/collections/c?sort=-price,name&offset=50000&limit=1000&fields=id", (struct slice){0}, 200);
}

static void search_all(struct bench *b) {
  ask(b, "GET /v1/collections/c?q=length%2C%20number%2099", (struct slice){0}, 200);
}

static void group_all(struct bench *b) {
  ask(b, "GET /v1/collections/c?group=price,tags&sum=price&avg=price&max=name&sort=-avg.price&limit=9",
      (struct slice){0}, 200);
}

/* Each document is its own parent, so no lookup repeats. The totals are kept for a million other ids. */
static void sort_by_joins(struct bench *b) {
  ask(b,
      "GET /v1/collections/c?sort=p.name,-total&limit=1000&join={\"p\":{\"one\":\"c\",\"by\":\"id\"},"
      "\"total\":{\"avg\":\"c\",\"by\":\"n\",\"of\":\"price\"}}",
      (struct slice){0}, 200);
}

static void group_by_computed(struct bench *b) {
  ask(b,
      "GET "
      "/v1/collections/"
      "c?group=p.price,p.tags&sum=x&p.n:gt=9&limit=9&join={\"p\":{\"one\":\"c\",\"by\":\"id\"}}"
      "&compute={\"x\":{\"times\":[\"p.n\",\"price\",1e-20,0.3,\"n\"]}}",
      (struct slice){0}, 200);
}

static void search_large(struct bench *b) {
  ask(b, "GET /v1/collections/many?id=0&a.*:notIn=x,y&sum=a", (struct slice){0}, 200);
  ask(b, "GET /v1/collections/many?q=x&a:contains=1&sort=a.499000&fields=a.499000", (struct slice){0}, 200);
}

static void change_by_filter(struct bench *b) {
  ask(b, "PATCH /v1/collections/d?id:exists=true&limit=all", slice_of("{\"changed\":true}"), 200);
  ask(b, "DELETE /v1/collections/d?changed:eq=true&sort=-price&limit=1000", (struct slice){0}, 200);
}

static void change_large_by_filter(struct bench *b) {
  ask(b, "PATCH /v1/collections/many?a:exists=true&limit=2",
      slice_of("[{\"op\":\"include\",\"path\":\"/a\",\"value\":\"x\"}]"), 200);
}

/* ---- Many small requests ---- */

/* From each client so many, one behind the other, all at once. */
static void ask_pipelined(struct bench *b, const char *request, int status) {
  struct host_end *ends[CLIENTS], *first = b->client;
  for (unsigned i = 0; i < CLIENTS; i++) {
    connect_anew(b);
    ends[i] = b->client;
    for (unsigned n = 0; n < PIPELINED; n++) host_send(b->client, request, strlen(request));
  }
  for (unsigned i = 0; i < CLIENTS; i++) {
    b->client = ends[i];
    for (unsigned n = 0; n < PIPELINED; n++) take_answer(b, status);
    host_hang_up(ends[i]);
  }
  b->client = first;
}

static void read_small(struct bench *b) {
  ask_pipelined(b, "GET /v1/collections/c/d0000001 HTTP/1.1\r\nHost: x\r\n\r\n", 200);
}

static void write_small(struct bench *b) {
  ask_pipelined(b,
                "PUT /v1/collections/small/a HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
                "Content-Length: 7\r\n\r\n{\"a\":1}",
                200);
}

static void patch_small(struct bench *b) {
  ask_pipelined(b,
                "PATCH /v1/collections/small/a HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
                "Prefer: order=any\r\nContent-Length: 7\r\n\r\n{\"a\":2}",
                200);
}

/* ---- Documents that are hard to check ---- */

static void put_body(struct bench *b, struct bytes *body) {
  ask(b, "PUT /v1/collections/big/a", slice_of_bytes(body), 200);
  bytes_close(body);
}

static void repeat(struct bytes *body, const char *front, const char *text, const char *back) {
  bytes_append_string(body, front);
  bytes_append_string(body, text);
  while (body->n < BODY_BYTES) {
    bytes_append_string(body, ",");
    bytes_append_string(body, text);
  }
  bytes_append_string(body, back);
}

static void put_numbers(struct bench *b) {
  struct bytes body = {0};
  repeat(&body, "{\"a\":[", "0", "]}");
  put_body(b, &body);
}

static void put_strings(struct bench *b) {
  struct bytes body = {0};
  repeat(&body, "{\"a\":[", "\"\\u00e9\\n\xc3\xa9\\ud83d\\ude00\"", "]}");
  put_body(b, &body);
}

static void put_members(struct bench *b) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"a\":[{");
  for (size_t i = 0; body.n < BODY_BYTES; i++)
    bytes_printf(&body, "%s\"%zx\":0", i % 4096 == 0 ? i == 0 ? "" : "},{" : ",", i);
  bytes_append_string(&body, "}]}");
  put_body(b, &body);
}

static void put_nested(struct bench *b) {
  struct bytes body = {0}, one = {0};
  for (int i = 0; i < 60; i++) bytes_append_string(&one, "{\"a\":");
  bytes_append_string(&one, "0");
  for (int i = 0; i < 60; i++) bytes_append_string(&one, "}");
  bytes_append(&one, "", 1);
  repeat(&body, "{\"a\":[", (const char *)one.data, "]}");
  bytes_close(&one);
  put_body(b, &body);
}

/* From several clients at once. */
static void put_many(struct bench *b) {
  struct host_end *ends[MANY], *first = b->client;
  struct bytes body = {0};
  repeat(&body, "{\"a\":[", "0", "]}");
  for (unsigned i = 0; i < MANY; i++) {
    connect_anew(b);
    ends[i] = b->client;
    bytes_printf(&b->sent,
                 "PUT /v1/collections/many/%u HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
                 "Prefer: return=minimal\r\nContent-Length: %zu\r\n\r\n",
                 i, body.n);
    bytes_append(&b->sent, body.data, body.n);
    send_now(b);
  }
  for (unsigned i = 0; i < MANY; i++) {
    b->client = ends[i];
    take_answer(b, 204);
    host_hang_up(ends[i]);
  }
  b->client = first;
  bytes_close(&body);
}

static void page_of_large(struct bench *b) {
  ask(b, "GET /v1/collections/many?limit=1000", (struct slice){0}, 200);
}

/* Each of the 500,000 numbers is the id of a large document, or of none. Both exceed a limit. */
static void expand_large(struct bench *b) {
  ask(b, "GET /v1/collections/many?expand=a.*:many", (struct slice){0}, 400);
  ask(b, "GET /v1/collections/many?expand=a.*:c", (struct slice){0}, 400);
  ask(b, "GET /v1/collections/many?limit=1&expand=a.0:many,a.499000:many", (struct slice){0}, 200);
}

static void read_many(struct bench *b) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"reads\":[");
  for (int i = 0; i < 5; i++) bytes_printf(&body, "{\"path\":\"many/%d\"},", i);
  for (int i = 5; i < 100; i++) bytes_append_string(&body, "{\"path\":\"c\",\"expand\":\"id:c\"},");
  body.n--;
  bytes_append_string(&body, "]}");
  ask(b, "POST /v1/reads", slice_of_bytes(&body), 200);
  bytes_close(&body);
}

/* Counts or deletes by a filter of 10,000 values, which are in no order. Each is a number between two texts.
 */
static void ask_with_long_list(struct bench *b, bool deletes, const char *filter, const char *before,
                               const char *after) {
  struct bytes body = {0};
  bytes_printf(&body, "%s\"filter\":{%s:[", deletes ? "{" : "{\"reads\":[{\"path\":\"c\",\"limit\":0,",
               filter);
  for (size_t i = 0; i < 10000; i++)
    bytes_printf(&body, "%s%s%07zu%s", i > 0 ? "," : "", before, i * 7919 % b->documents, after);
  bytes_append_string(&body, deletes ? "]}}}" : "]}}}]}");
  ask(b, deletes ? "DELETE /v1/collections/none?filter=body&limit=all" : "POST /v1/reads",
      slice_of_bytes(&body), 200);
  bytes_close(&body);
}

static void list_ids(struct bench *b) {
  ask_with_long_list(b, false, "\"id\":{\"in\"", "\"d", "\"");
}

static void list_numbers(struct bench *b) {
  ask_with_long_list(b, true, "\"n\":{\"in\"", "1", "");
}

static void read_by_long_filter(struct bench *b) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"reads\":[{\"path\":\"c\",\"filter\":{\"id\":{\"in\":[\"d0000001\"");
  for (int i = 1; i < 10000; i++) bytes_printf(&body, ",\"%095d\"", i * 7919 % 10007);
  bytes_append_string(&body, "]}}}]}");
  ask(b, "POST /v1/reads", slice_of_bytes(&body), 200);
  bytes_close(&body);
}

static void many_pages(struct bench *b) {
  static const char request[] = "GET /v1/collections/many?limit=1000 HTTP/1.1\r\nHost: x\r\n\r\n";
  struct host_end *ends[MANY], *first = b->client;
  for (unsigned i = 0; i < MANY; i++) {
    connect_anew(b);
    ends[i] = b->client;
    host_send(b->client, request, sizeof request - 1);
  }
  for (unsigned i = 0; i < MANY; i++) {
    b->client = ends[i];
    take_answer(b, 200);
    host_hang_up(ends[i]);
  }
  b->client = first;
}

/* ---- Patches ---- */

static void patch(struct bench *b, const char *type, const struct bytes *operations, int status) {
  bytes_printf(
      &b->sent,
      "PATCH /v1/collections/big/a HTTP/1.1\r\nHost: x\r\nContent-Type: %s\r\nContent-Length: %zu\r\n\r\n",
      type, operations->n);
  bytes_append(&b->sent, operations->data, operations->n);
  send_now(b);
  take_answer(b, status);
}

/* Each operation is `first` or `second`, in turn; together they fill a body. */
static void patch_with(struct bench *b, const char *first, const char *second, int status) {
  struct bytes operations = {0};
  char padding[256];
  memset(padding, 'x', sizeof padding);
  for (size_t i = 0; i < 4096; i++) {
    const size_t before = operations.n;
    bytes_printf(&operations, "%c%s", i == 0 ? '[' : ',', i % 2 == 0 ? first : second);
    const size_t n = operations.n - before, room = BODY_BYTES / 4096 - 1;
    operations.n -= 1; /* over the brace */
    bytes_printf(&operations, ",\"x\":\"%.*s\"}", n + 8 < room ? (int)(room - n - 8) : 0, padding);
  }
  bytes_append_string(&operations, "]");
  patch(b, "application/json-patch+json", &operations, status);
  bytes_close(&operations);
}

static void patch_front(struct bench *b) {
  patch_with(b, "{\"op\":\"add\",\"path\":\"/a/0\",\"value\":1}", "{\"op\":\"remove\",\"path\":\"/a/0\"}",
             200);
}

static void patch_end(struct bench *b) {
  patch_with(b, "{\"op\":\"replace\",\"path\":\"/a/499000\",\"value\":[1,{\"a\":2}]}",
             "{\"op\":\"test\",\"path\":\"/a/499000\",\"value\":[1,{\"a\":2}]}", 200);
}

static void patch_copies(struct bench *b) {
  patch_with(b, "{\"op\":\"copy\",\"from\":\"/a\",\"path\":\"/b\"}", "{\"op\":\"remove\",\"path\":\"/b\"}",
             413);
}

static void patch_moves(struct bench *b) {
  patch_with(b, "{\"op\":\"move\",\"from\":\"/a\",\"path\":\"/b\"}",
             "{\"op\":\"move\",\"from\":\"/b\",\"path\":\"/a\"}", 200);
}

/* Objects of 4000 members, each removed or set. */
static void patch_merges(struct bench *b) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"a\":null,\"o\":{");
  for (size_t i = 0; body.n < BODY_BYTES; i++) {
    if (i > 0) bytes_printf(&body, i % 4000 == 0 ? "},\"o%zx\":{" : ",", i);
    bytes_printf(&body, "\"%zx\":%s", i, i % 2 == 0 ? "null" : "1");
  }
  bytes_append_string(&body, "}}");
  patch(b, "application/merge-patch+json", &body, 200);
  bytes_close(&body);
}

/* ---- Transactions ---- */

static void transact(struct bench *b) {
  struct bytes body = {0};
  char padding[7400];
  memset(padding, 'x', sizeof padding);
  bytes_append_string(&body, "{\"operations\":[");
  for (int i = 0; i < 128; i++)
    bytes_printf(&body, "%s{\"method\":\"put\",\"path\":\"t/%d\",\"body\":{\"x\":\"%.*s\"}}",
                 i == 0 ? "" : ",", i, (int)sizeof padding, padding);
  bytes_append_string(&body, "]}");
  ask(b, "POST /v1/transactions", slice_of_bytes(&body), 200);
  bytes_close(&body);
}

/* Checks and writes 1,000 documents. Each of their fields gets a new value, and the last one is an array. */
static void transact_on_thousand(struct bench *b, const char *method, int fields, int version) {
  struct bytes body = {0};
  for (int i = 0; i < 1000; i++) {
    bytes_printf(&body, "%s{\"method\":\"check\",\"path\":\"wide/%d\",\"%s\":\"*\"},",
                 i == 0 ? "{\"operations\":[" : ",", i, version == 0 ? "if_none_match" : "if_match");
    bytes_printf(&body, "{\"method\":\"%s\",\"path\":\"wide/%d\"", method, i);
    const int value = version * 1000 + i * 7 % 1000;
    for (int f = 0; f < fields - 1; f++)
      bytes_printf(&body, "%s\"f%d\":%d,", f == 0 ? ",\"body\":{" : "", f, value);
    if (fields > 0) bytes_printf(&body, "\"f%d\":[%d,%d,%d]}", fields - 1, value, value + 1, value + 2);
    bytes_append_string(&body, "}");
  }
  bytes_append_string(&body, "]}");
  ask(b, "POST /v1/transactions", slice_of_bytes(&body), 200);
  bytes_close(&body);
}

static void transact_under_indexes(struct bench *b, int n) {
  char head[128];
  for (int f = 0; f < n; f++) {
    snprintf(head, sizeof head, "PUT /v1/collections/wide/indexes/f%d%s", f,
             f % 2 == 0 ? "?unique=caseless" : "");
    ask(b, head, (struct slice){0}, 201);
  }
  transact_on_thousand(b, "put", n, 0);
  transact_on_thousand(b, "patch", n, 1);
  transact_on_thousand(b, "delete", 0, 2);
  for (int f = 0; f < n; f++) {
    snprintf(head, sizeof head, "DELETE /v1/collections/wide/indexes/f%d", f);
    ask(b, head, (struct slice){0}, 204);
  }
}

static void transact_under_eight(struct bench *b) {
  transact_under_indexes(b, 8);
}

static void transact_under_sixteen(struct bench *b) {
  transact_under_indexes(b, 16);
}

/* ---- Builds of indexes ---- */

/* Declares the indexes, waits until they are built, and removes them. */
static void build_indexes(struct bench *b, const char *collection, const char *const *names) {
  char head[128];
  for (const char *const *name = names; *name != NULL; name++) {
    snprintf(head, sizeof head, "PUT /v1/collections/%s/indexes/%s", collection, *name);
    ask(b, head, (struct slice){0}, 201);
  }
  while (ask(b, "GET /readyz?indexes=true", (struct slice){0}, 0) == 503)
    for (int i = 0; i < 20; i++) host_turn(&b->host);
  for (const char *const *name = names; *name != NULL; name++) {
    snprintf(head, sizeof head, "DELETE /v1/collections/%s/indexes/%s", collection, *name);
    ask(b, head, (struct slice){0}, 204);
  }
}

static void build_six(struct bench *b) {
  build_indexes(b, "c", (const char *const[]){"n", "name", "tags", "price", "in_stock,price", "*", NULL});
}

/* ---- Unique indexes ---- */

/* The index is removed again, so that the other kinds run without it. */
static void declare_unique(struct bench *b) {
  ask(b, "PUT /v1/collections/d/indexes/name,tags?unique=caseless", (struct slice){0}, 201);
  ask(b, "DELETE /v1/collections/d/indexes/name,tags", (struct slice){0}, 204);
}

static void import_unique(struct bench *b) {
  ask(b, "PUT /v1/collections/d/indexes/name,tags?unique=caseless", (struct slice){0}, 201);
  import_second(b);
  ask(b, "DELETE /v1/collections/d/indexes/name,tags", (struct slice){0}, 204);
}

static void put_deep_unique(struct bench *b) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"v\":");
  for (int i = 0; i < 60; i++) bytes_append_string(&body, "[");
  while (body.n < BODY_BYTES) bytes_append_string(&body, "                ");
  for (int i = 0; i < 60; i++) bytes_append_string(&body, "]");
  bytes_append_string(&body, "}");
  ask(b, "PUT /v1/collections/big/indexes/v?unique=true", (struct slice){0}, 201);
  put_body(b, &body);
  ask(b, "DELETE /v1/collections/big/indexes/v", (struct slice){0}, 204);
}

/* ---- Entries that remove or replace many long documents ---- */

enum { TEXTS = 128, TEXT_BYTES = 64000 };

static const char vietnamese[] = "Ti\xe1\xba\xbfng Vi\xe1\xbb\x87t \xc6\xa1\xc6\xb0 ";
static const char ligature[] = "\xef\xb7\xba"; /* U+FDFA folds to 18 characters */

static void settle(struct bench *b) {
  for (int i = 0; i < 4 * TEXTS; i++) host_turn(&b->host);
}

/* The fields behind the text are the ones that indexes have to search for. */
static void append_text(struct bytes *out, int id, const char *word, size_t bytes) {
  const size_t begin = out->n;
  bytes_printf(out, "{\"id\":\"%d\",\"text\":\"", id);
  while (out->n - begin < bytes) bytes_append_string(out, word);
  bytes_printf(out, "\",\"n\":%d,\"tags\":[\"a%d\",\"b%d\",\"c%d\",\"d%d\"]}", id, id, id, id, id);
}

static void put_texts(struct bench *b, const char *word, size_t bytes, const char *query) {
  struct bytes body = {0};
  char head[128];
  for (int i = 0; i < TEXTS; i++) {
    body.n = 0;
    append_text(&body, i, word, bytes);
    snprintf(head, sizeof head, "PUT /v1/collections/texts/%d%s", i, query);
    ask(b, head, slice_of_bytes(&body), 200);
  }
  bytes_close(&body);
}

/* One transaction on all texts. It deletes them if `word` is NULL. */
static void transact_on_texts(struct bench *b, const char *word, size_t bytes) {
  struct bytes body = {0};
  for (int i = 0; i < TEXTS; i++) {
    bytes_printf(&body, "%s{\"method\":\"%s\",\"path\":\"texts/%d\"", i == 0 ? "{\"operations\":[" : ",",
                 word != NULL ? "put" : "delete", i);
    if (word != NULL) {
      bytes_append_string(&body, ",\"body\":");
      append_text(&body, i, word, bytes);
    }
    bytes_append_string(&body, "}");
  }
  bytes_append_string(&body, "]}");
  ask(b, "POST /v1/transactions", slice_of_bytes(&body), 200);
  settle(b);
  bytes_close(&body);
}

static void build_on_texts(struct bench *b) {
  put_texts(b, ligature, TEXT_BYTES, "");
  build_indexes(b, "texts", (const char *const[]){"n", "text,n", "tags", "tags,text", "*", NULL});
  ask(b, "DELETE /v1/collections/texts?drop=true", (struct slice){0}, 204);
}

static void remove_texts_in_every_way(struct bench *b, const char *index, const char *word, size_t bytes) {
  char head[128];
  snprintf(head, sizeof head, "PUT /v1/collections/texts/indexes/%s", index);
  ask(b, head, (struct slice){0}, 201);
  put_texts(b, word, bytes, "");
  transact_on_texts(b, NULL, 0);
  put_texts(b, word, bytes, "");
  transact_on_texts(b, word, 1);
  transact_on_texts(b, word, BODY_BYTES / TEXTS - 200);
  put_texts(b, word, bytes, "");
  ask(b, "DELETE /v1/collections/texts/0", (struct slice){0}, 204);
  ask(b, "DELETE /v1/collections/texts?id:exists=true&limit=all", (struct slice){0}, 200);

  /* The clock jumps, so that all texts expire in one entry. */
  put_texts(b, word, bytes, "?expires_in=60");
  b->host.now_ms += 61 * 1000;
  settle(b);
  connect_anew(b);
  ask(b, "GET /v1/collections/texts/127", (struct slice){0}, 404);

  put_texts(b, word, bytes, "");
  ask(b, "DELETE /v1/collections/texts?drop=true", (struct slice){0}, 204);
  snprintf(head, sizeof head, "DELETE /v1/collections/texts/indexes/%.*s", (int)strcspn(index, "?"), index);
  ask(b, head, (struct slice){0}, 204);
  settle(b);
}

static void remove_words(struct bench *b) {
  remove_texts_in_every_way(b, "*", vietnamese, TEXT_BYTES);
}

static void remove_ligatures(struct bench *b) {
  remove_texts_in_every_way(b, "*", ligature, TEXT_BYTES);
}

static void remove_fields(struct bench *b) {
  remove_texts_in_every_way(b, "n", vietnamese, TEXT_BYTES);
}

static void remove_elements(struct bench *b) {
  remove_texts_in_every_way(b, "tags", vietnamese, TEXT_BYTES);
}

static void remove_unique(struct bench *b) {
  remove_texts_in_every_way(b, "tags?unique=true", vietnamese, TEXT_BYTES);
}

static void remove_largest(struct bench *b) {
  ask(b, "PUT /v1/collections/texts/indexes/n", (struct slice){0}, 201);
  put_texts(b, "A text of some length. ", BODY_BYTES, "");
  transact_on_texts(b, NULL, 0);
  ask(b, "DELETE /v1/collections/texts/indexes/n", (struct slice){0}, 204);
}

/* ---- Ranked search ---- */

static void search_texts(struct bench *b) {
  ask(b, "GET /v1/collections/texts?match=%22w3+w0%22+w&words=typing&fields=id", (struct slice){0}, 200);
}

/* The texts repeat a few thousand words. Then one gets all different words, which makes the largest
 * dictionary. A search waits until the texts are indexed. A run with few documents has shorter texts. */
static void index_largest(struct bench *b) {
  const size_t bytes = (size_t)smaller_of(b->documents, BODY_BYTES);
  struct bytes text = {0}, body = {0};
  while (text.n < bytes / 50) bytes_printf(&text, "w%zx ", text.n);
  ask(b, "PUT /v1/collections/texts/search/current",
      slice_of("{\"fields\":{\"text\":1},\"language\":\"english\"}"), 201);
  put_texts(b, bytes_text(&text), bytes, "");
  while (text.n < bytes) bytes_printf(&text, "w%zx ", text.n);
  append_text(&body, 0, bytes_text(&text), bytes);
  ask(b, "PUT /v1/collections/texts/0", slice_of_bytes(&body), 200);
  search_texts(b);
  transact_on_texts(b, NULL, 0);
  search_texts(b);
  ask(b, "DELETE /v1/collections/texts/search/current", (struct slice){0}, 204);
  bytes_close(&text);
  bytes_close(&body);
}

/* ---- Drops ---- */

static void drop_all(struct bench *b) {
  host_measure(&b->host);
  ask(b, "DELETE /v1/collections/c?drop=true", (struct slice){0}, 204);
  for (int i = 0; i < 5000; i++) host_turn(&b->host);
  report(b, "dropping the first collection", &b->host.nodes[0].turns);
}

static const struct kind kinds[] = {
    {"a page of 1000 documents", NULL, page},
    {"an export", NULL, export_all},
    {"a sorted export as CSV", NULL, export_csv},
    {"a list with two conditions", NULL, select_some},
    {"a sorted list, at its document 50,000", NULL, sort_all},
    {"a filter of 10,000 ids", NULL, list_ids},
    {"a filter of 10,000 numbers, in a delete", NULL, list_numbers},
    {"a search of all strings", NULL, search_all},
    {"a read with 10,000 ids, a megabyte", NULL, read_by_long_filter},
    {"groups with totals", NULL, group_all},
    {"a report, sorted by joins", NULL, sort_by_joins},
    {"a report with groups and long decimals", NULL, group_by_computed},
    {"an import of up to 200,000 lines", empty_second, import_second},
    {"a table of up to 16 MiB, imported", empty_second, import_csv},
    {"such a table with rows of a megabyte, dry run", NULL, check_wide_table},
    {"such a table with cells of a digit, dry run", NULL, check_small_cells},
    {"a backup", NULL, back_up},
    {"a restore of up to 200,000 documents", empty_second, restore_second},
    {"a restore of a megabyte of escapes", NULL, restore_text},
    {"an export broken off, all of it written over", fill_second, leave_an_export},
    {"6000 small reads at once", NULL, read_small},
    {"6000 small writes at once", NULL, write_small},
    {"6000 small patches at once, in any order", NULL, patch_small},
    {"a document of 500,000 numbers", NULL, put_numbers},
    {"a document of escaped strings", NULL, put_strings},
    {"a document of objects with 4096 members", NULL, put_members},
    {"a document of deep objects", NULL, put_nested},
    {"16 documents of 500,000 numbers at once", NULL, put_many},
    {"a page of those", put_many, page_of_large},
    {"16 pages of those at once", put_many, many_pages},
    {"expansions of those", put_many, expand_large},
    {"100 reads, some of those", put_many, read_many},
    {"conditions and an order on those", put_many, search_large},
    {"a JSON patch of 4096 at the front of an array", put_numbers, patch_front},
    {"a JSON patch of 4096 at the end of an array", put_numbers, patch_end},
    {"a JSON patch of 4096 that copies all", put_numbers, patch_copies},
    {"a JSON patch of 4096 that moves all", put_members, patch_moves},
    {"a merge patch of a megabyte", put_members, patch_merges},
    {"a transaction of 128 operations, a megabyte", NULL, transact},
    {"transactions of 1,000 writes, 8 indexes", NULL, transact_under_eight},
    {"transactions of 1,000 writes, 16 indexes", NULL, transact_under_sixteen},
    {"a change by filter of up to 200,000 documents", fill_second, change_by_filter},
    {"a change by filter of large documents", put_many, change_large_by_filter},
    {"six indexes, built on all documents", NULL, build_six},
    {"five indexes, built on 128 costly texts", NULL, build_on_texts},
    {"an import with a unique index", empty_second, import_unique},
    {"a unique index on up to 200,000 documents", fill_second, declare_unique},
    {"a unique value of a megabyte, 60 levels deep", NULL, put_deep_unique},
    {"128 texts removed, with an index of words", NULL, remove_words},
    {"128 texts removed that are costly to fold", NULL, remove_ligatures},
    {"128 texts removed, with an index on a field", NULL, remove_fields},
    {"128 texts removed, with an index on an array", NULL, remove_elements},
    {"128 texts removed, with a unique index", NULL, remove_unique},
    {"128 texts of a megabyte removed, with an index", NULL, remove_largest},
    {"128 texts of a megabyte, with a ranked search", NULL, index_largest},
    {"dropping up to 200,000 documents", fill_second, empty_second},
};

static void begin(struct bench *b) {
  host_open(&b->host);
  host_start(&b->host, 0, 0);
  for (int i = 0; i < FORM_TURNS_MAX; i++) host_turn(&b->host);
  connect_anew(b);
  ask(b, "PUT /v1/collections/big/a", slice_of("{}"), 201);
  host_measure(&b->host);
  import(b, POST_LINES("c"), b->documents);
  report(b, "importing all documents, once", &b->host.nodes[0].turns);
}

int main(int argc, char **argv) {
  struct bench b = {.documents = argc > 1 ? strtoul(argv[1], NULL, 10) : 1000000,
                    .runs = argc > 2 ? (unsigned)strtoul(argv[2], NULL, 10) : 3,
                    .good = true};
  const char *what = argc > 3 ? argv[3] : "";
  if (b.documents < 1000 || b.runs == 0) {
    fprintf(stderr, "usage: coracle-bench-turns [DOCUMENTS [RUNS [WHAT]]]\n");
    return 2;
  }
  setvbuf(stdout, NULL, _IOLBF, 0);
  begin(&b);
  for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
    if (strstr(kinds[i].name, what) != NULL) measure(&b, &kinds[i]);
  drop_all(&b);
  bytes_close(&b.sent);
  host_close(&b.host);
  return b.good ? 0 : 1;
}
