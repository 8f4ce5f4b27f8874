/* Importing lines made of the input. However the body is cut into pieces and the work into slices, each line
 * that is not empty has one result, in order, and becomes of it what becomes of a POST of that line alone:
 * the same status, the same problem, the same document. A body that is no lines but an array, or documents
 * over several lines, has the same results and documents however it is cut.
 *
 * An input is a list of lines, right or wrong, chosen by its bytes, and then some bytes of the text are
 * changed. */
#include "fuzz_api.h"

#include <inttypes.h>

#include "json/text.h"

#define COLLECTION "/v1/collections/c"

enum { LINES_MAX = 32, DOCUMENT_BYTES_MAX = 200 };

/* ---- An import ---- */

static void import(struct node *node, struct slice lines, size_t piece_bytes, size_t slice_units,
                   struct bytes *out) {
  post_lines(node, COLLECTION, lines, piece_bytes, slice_units, out);
}

/* ---- A POST ---- */

struct outcome {
  int status;
  char code[40]; /* empty: it is no problem */
};

static void read_code(const char *text, const char *end, struct outcome *outcome) {
  static const char member[] = "\"code\":\"";
  const char *at = memmem(text, (size_t)(end - text), member, sizeof member - 1);
  outcome->code[0] = '\0';
  if (at != NULL) sscanf(at + sizeof member - 1, "%39[a-z_]", outcome->code);
}

static struct outcome post(struct node *node, struct slice line) {
  struct http_parser *parser = http_parser_new(DOCUMENT_BYTES_MAX, NULL);
  struct bytes text = {0}, out = {0};
  struct http_request request;
  struct http_error error;
  struct api_call call;
  struct outcome outcome = {.status = 413, .code = "document_too_large"};
  size_t consumed;
  bytes_printf(&text,
               "POST " COLLECTION " HTTP/1.1\r\nHost: 127.0.0.1:1\r\nContent-Type: application/json\r\n"
               "Content-Length: %zu\r\n\r\n",
               line.n);
  bytes_append_slice(&text, line);
  if (http_parser_execute(parser, text.data, text.n, &consumed, &request, &error) == HTTP_REQUEST_READY) {
    if (api_request(node->api, &node->view, node->replica, &request, &(struct api_arrival){0}, &call, &call,
                    &out) == API_WAITING)
      FUZZ_CHECK(finish(node, &call, &out) == API_RESPONDED);
    api_call_close(&call);
    bytes_append(&out, "", 1);
    FUZZ_CHECK(sscanf((char *)out.data, "HTTP/1.1 %d ", &outcome.status) == 1);
    read_code((char *)out.data, (char *)out.data + out.n, &outcome);
    if (outcome.status < 300) outcome.code[0] = '\0'; /* the document may have such a member */
  }
  http_parser_free(parser);
  bytes_close(&text);
  bytes_close(&out);
  return outcome;
}

/* ---- The text ---- */

static void write_line(struct fuzz_input *in, struct bytes *out) {
  static const char *const lines[] = {"{}",
                                      "{\"x\":1e999}",
                                      "{\"id\":\"a\"}",
                                      " {\"id\":7 } ",
                                      "{\"id\":\"\\u0062\"}",
                                      "{\"id\":null}",
                                      "{\"id\":\"\"}",
                                      "{\"id\":\"c\",\"id\":\"d\"}",
                                      "",
                                      " \t",
                                      "\r",
                                      "[]",
                                      "{",
                                      "[{\"id\":\"e\"},",
                                      "}]",
                                      "{\"x\":\"\r\"}",
                                      "\xef\xbb\xbf{}",
                                      "\"\xff\""};
  const unsigned which = fuzz_byte(in);
  if (which < 160)
    bytes_append_string(out, lines[which % (sizeof lines / sizeof *lines)]);
  else if (which < 208)
    bytes_printf(out, "{\"id\":%u,\"x\":\"%0*d\"}", which, fuzz_byte(in), 0); /* about the limit */
  else if (which < 232)
    bytes_printf(out, "{\"x\":\"%0*d\"}", fuzz_byte(in), 0);
  else
    bytes_printf(out, "{\"x\":\"%0*d\"}", fuzz_u16(in) % 2000, 0);
  bytes_append_string(out, fuzz_byte(in) % 4 == 0 ? "\r\n" : "\n");
}

static void write_lines(struct fuzz_input *in, struct bytes *out) {
  const unsigned n = fuzz_byte(in) % LINES_MAX, changes = fuzz_byte(in);
  for (unsigned i = 0; i < n; i++) write_line(in, out);
  if (out->n > 0 && changes % 3 == 0) out->n--;
  for (unsigned i = 0; out->n > 0 && changes >= 192 && i < changes % 4; i++)
    out->data[fuzz_u16(in) % out->n] = (uint8_t) "\"\\{}[],:\n\r7 \xff\0"[fuzz_byte(in) % 14];
}

/* ---- What is to hold ---- */

static bool is_blank(struct slice line) {
  const bool is_marked = line.n >= 3 && memcmp(line.at, "\xef\xbb\xbf", 3) == 0;
  return json_trim(is_marked ? (struct slice){line.at + 3, line.n - 3} : line).n == 0;
}

/* Posts each line, and finds its result next in *results. */
static void check_lines(struct node *node, struct slice lines, const char *results) {
  for (uint64_t number = 1; lines.n > 0; number++) {
    const char *end = memchr(lines.at, '\n', lines.n);
    const size_t taken = end != NULL ? (size_t)(end - lines.at) + 1 : lines.n;
    struct slice line = {lines.at, end != NULL ? taken - 1 : taken};
    lines = (struct slice){lines.at + taken, lines.n - taken};
    if (line.n > 0 && line.at[line.n - 1] == '\r') line.n--;
    if (is_blank(line) && line.n <= DOCUMENT_BYTES_MAX) continue;
    const struct outcome wanted = post(node, line);
    struct outcome found;
    uint64_t found_number;
    FUZZ_CHECK(sscanf(results, "{\"line\":%" SCNu64 ",\"status\":%d", &found_number, &found.status) == 2);
    end = strchr(results, '\n');
    FUZZ_CHECK(end != NULL);
    read_code(results, end, &found);
    FUZZ_CHECK(found_number == number && found.status == wanted.status &&
               strcmp(found.code, wanted.code) == 0);
    results = end + 1;
  }
  FUZZ_CHECK(*results == '\0');
}

/* Else it is an array, documents over several lines, or no text at all: transfer/import_reader.h. */
static bool is_lines(struct slice text) {
  size_t i = 0;
  if (text.n >= 2 && (text.at[0] == '\0' || text.at[1] == '\0')) return false;
  if (text.n >= 3 && memcmp(text.at, "\xef\xbb\xbf", 3) == 0) i = 3;
  for (; i < text.n && strchr(" \t\r\n", text.at[i]) != NULL && text.at[i] != '\0'; i++)
    if (text.at[i] == '\n' && text.n - i > 3 && memcmp(text.at + i + 1, "\xef\xbb\xbf", 3) == 0) i += 3;
  if (i == text.n || text.at[i] == '[') return i == text.n;
  if (text.at[i] != '{') return true;
  for (i++; i < text.n && text.at[i] != '\n' && text.at[i] != '\0' && strchr(" \t\r", text.at[i]) != NULL;)
    i++;
  return i == text.n || text.at[i] != '\n';
}

static size_t count_lines(const struct bytes *text) {
  size_t n = 0;
  for (size_t i = 0; i < text->n; i++) n += text->data[i] == '\n';
  return n;
}

/* The same in one piece. */
static void check_whole(struct node *node, struct slice text, const struct bytes *answer) {
  struct bytes whole = {0}, results[2] = {{0}, {0}};
  import(node, text, SIZE_MAX, SIZE_MAX, &whole);
  FUZZ_CHECK(memcmp(answer->data, whole.data, 13) == 0); /* the status */
  if (memcmp(whole.data, "HTTP/1.1 200 ", 13) == 0) {
    put_together(answer, &results[0]);
    put_together(&whole, &results[1]);
    FUZZ_CHECK(count_lines(&results[0]) == count_lines(&results[1]));
  }
  bytes_close(&results[0]);
  bytes_close(&results[1]);
  bytes_close(&whole);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1u + fuzz_byte(&in) * 32u, piece_bytes = 1u + fuzz_byte(&in) * 4u;
  struct bytes lines = {0}, answer = {0}, results = {0};
  struct node one, other;
  node_open(&one, DOCUMENT_BYTES_MAX);
  node_open(&other, DOCUMENT_BYTES_MAX);
  write_lines(&in, &lines);
  import(&one, slice_of_bytes(&lines), piece_bytes, slice_units, &answer);
  if (is_lines(slice_of_bytes(&lines))) {
    put_together(&answer, &results);
    check_lines(&other, slice_of_bytes(&lines), (const char *)results.data);
  } else {
    check_whole(&other, slice_of_bytes(&lines), &answer);
  }
  check_same(&one, &other);
  node_close(&one);
  node_close(&other);
  bytes_close(&lines);
  bytes_close(&answer);
  bytes_close(&results);
  return 0;
}
