/* Restoring backups made of the input. However the body is cut into pieces and the work into slices, and
 * whatever batches are refused at first, the answer counts what is stored, and 200 says that all of it is:
 * each document of the backup, with its own bytes.
 *
 * An input is a list of lines, right or wrong, chosen by its bytes, mostly between the first and the last
 * line of a backup, and then some bytes of the text are changed. */
#include "fuzz_api.h"

#include <inttypes.h>

#define ALL "/v1/collections"

enum { LINES_MAX = 64, DOCUMENT_BYTES_MAX = 200 };

static struct fuzz_input verdicts;

static enum replica_verdict next_verdict(void) {
  return fuzz_byte(&verdicts) % 4 == 1 ? REPLICA_BUSY : REPLICA_APPLIED;
}

/* ---- The text ---- */

static void write_line(struct fuzz_input *in, struct bytes *out) {
  static const char *const lines[] = {"{\"collection\":\"c\",\"document\":{\"id\":\"a\"}}",
                                      "{\"collection\":\"c\",\"document\":[]}",
                                      "{\"collection\":\"c/\",\"document\":{}}",
                                      "{\"collection\":\"c\",\"text\":{}}",
                                      "{\"collection\":\"c\",\"expires_in\":9,\"document\":{\"id\":\"e\"}}",
                                      "{\"collection\":\"c\",\"expires_in\":,\"document\":{\"id\":\"e\"}}",
                                      "{\"collection\":\"c\",\"text\":\"{\\\"id\\\":\\\"b\\\"\\n}\"}",
                                      "{\"collection\":\"c\",\"text\":\"\"}",
                                      "{\"collection\":\"c\",\"document\":}",
                                      "{\"collection\":\"c\"}",
                                      "{\"collection\":\"empty\",\"unique\":true,\"index\":\"a,b\"}",
                                      "{\"collection\":\"c\",\"schema\":\"{\\\"required\\\":[\\\"y\\\"]}\"}",
                                      "{\"collection\":\"d\",\"schema\":\"{\\\"type\\\":7}\"}",
                                      "{\"coracle_backup\":1}",
                                      "{\"end\":true}",
                                      "{}",
                                      "",
                                      "x"};
  const unsigned which = fuzz_byte(in), id = fuzz_u16(in);
  if (which < sizeof lines / sizeof *lines)
    bytes_append_string(out, lines[which]);
  else if (which < 64)
    bytes_printf(out, "{\"collection\":\"t\",\"text\":\"{\\n\\\"id\\\":%u}\"}", id);
  else
    bytes_printf(out, "{\"collection\":\"%c\",\"document\":{\"id\":%u,\"x\":\"%0*u\"}}", "cde"[which % 3], id,
                 (int)which / 2, 0);
  bytes_append_string(out, which % 5 == 0 ? "\r\n" : "\n");
}

static void write_backup(struct fuzz_input *in, struct bytes *out) {
  const unsigned n = fuzz_byte(in) % LINES_MAX, changes = fuzz_byte(in);
  if (changes != 1) bytes_printf(out, "{\"coracle_backup\":1,\"documents\":%u}\n", n);
  for (unsigned i = 0; i < n; i++) write_line(in, out);
  if (changes != 2) bytes_printf(out, "{\"end\":true,\"documents\":%u}\n", n);
  for (unsigned i = 0; out->n > 0 && changes >= 192 && i < changes % 4; i++)
    out->data[fuzz_u16(in) % out->n] = (uint8_t) "\"\\{}[],:\n\r7 \xff\0"[fuzz_byte(in) % 14];
}

/* ---- What is to hold ---- */

static uint64_t number_of(const struct bytes *answer, const char *name) {
  char member[32];
  uint64_t number = 0;
  snprintf(member, sizeof member, "\"%s\":", name);
  const char *at = memmem(answer->data, answer->n, member, strlen(member));
  if (at != NULL) FUZZ_CHECK(sscanf(at + strlen(member), "%" SCNu64, &number) == 1);
  return number;
}

static bool is_restored(const struct bytes *answer) {
  return memcmp(answer->data, "HTTP/1.1 200 ", 13) == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1u + fuzz_byte(&in) * 32u, piece_bytes = 1u + fuzz_byte(&in) * 4u;
  struct bytes backup = {0}, answer = {0}, whole = {0};
  struct node one, other;
  node_open(&one, DOCUMENT_BYTES_MAX);
  node_open(&other, DOCUMENT_BYTES_MAX);
  write_backup(&in, &backup);
  verdicts = in;
  one.verdict = next_verdict;
  post_lines(&one, ALL, slice_of_bytes(&backup), piece_bytes, slice_units, &answer);
  const uint64_t stored = number_of(&answer, is_restored(&answer) ? "created" : "stored");
  FUZZ_CHECK(store_client_documents(replica_store(one.replica)) == stored);
  if (is_restored(&answer)) {
    FUZZ_CHECK(number_of(&answer, "documents") == stored);
    post_lines(&other, ALL, slice_of_bytes(&backup), SIZE_MAX, SIZE_MAX, &whole);
    FUZZ_CHECK(is_restored(&whole));
    check_same(&one, &other);
  }
  node_close(&one);
  node_close(&other);
  bytes_close(&backup);
  bytes_close(&answer);
  bytes_close(&whole);
  return 0;
}
