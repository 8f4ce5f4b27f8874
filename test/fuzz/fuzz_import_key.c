/* Imports by a unique key. However the body is cut into pieces and the work into slices, each line has one
 * result, and the documents are the same. No line meets the unique index, since each finds its document
 * first. A lookup with find= and a repetition of the import both write nothing.
 *
 * An input chooses the index, and two feeds of rows whose keys and ids often collide. */
#include "fuzz_api.h"

enum { LINES_MAX = 24, DOCUMENT_BYTES_MAX = 160 };

#define CHOOSE(in, list) (list)[fuzz_byte(in) % (sizeof(list) / sizeof *(list))]

static void open_with_index(struct node *node, const char *fields, enum uniqueness kind) {
  const struct command declare = {.type = COMMAND_DECLARE_UNIQUE,
                                  .collection = slice_of("c"),
                                  .id = slice_of(fields),
                                  .unique = kind,
                                  .work = 100};
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&declare));
  struct replica_result result;
  node_open(node, DOCUMENT_BYTES_MAX);
  command_encode(&declare, entry->data);
  replica_propose(node->replica, entry, 0, node);
  FUZZ_CHECK(fake_replica_finish(node->replica, REPLICA_APPLIED, &result));
  store_result_close(&result.store);
}

static void write_row(struct fuzz_input *in, struct bytes *out) {
  static const char *const keys[] = {"\"a\"", "\"A\"", "\"\\u0061\"", "\"é\"", "\"É\"", "7",  "7.0",
                                     "\"7\"", "true",  "null",        "\"\"",  "{}",    "[]", "1e999"};
  static const char *const ids[] = {"", "", "", "\"id\":null,", "\"id\":1,", "\"id\":\"1\",", "\"id\":[],"};
  static const char *const rests[] = {"}",  " }", ",\"v\":1}", ",\"v\":null}", ",\"w\":{\"x\":null}}",
                                      ",}", ""};
  const char *id = CHOOSE(in, ids), *key = CHOOSE(in, keys), *nested_key = CHOOSE(in, keys);
  bytes_printf(out, "{%s\"k\":%s,\"n\":{\"k\":%s}", id, key, nested_key);
  if (fuzz_byte(in) % 8 == 0) bytes_printf(out, ",\"long\":\"%0*d\"", fuzz_byte(in) % DOCUMENT_BYTES_MAX, 0);
  bytes_printf(out, "%s\n", CHOOSE(in, rests));
}

/* Checks the results. Returns true if a line has written its document. */
static bool import(struct node *node, const char *by, const char *parameter, struct slice lines,
                   size_t piece_bytes, size_t slice_units) {
  struct bytes target = {0}, answer = {0}, results = {0};
  const struct state_hash before = store_state_hash(replica_store(node->replica));
  bytes_printf(&target, "/v1/collections/c?by=%s&%s", by, parameter);
  post_lines(node, bytes_text(&target), lines, piece_bytes, slice_units, &answer);
  put_together(&answer, &results);

  size_t lines_n = 0, results_n = 0;
  for (size_t i = 0; i < lines.n; i++) lines_n += lines.at[i] == '\n';
  for (size_t i = 0; i < results.n; i++) results_n += results.data[i] == '\n';
  FUZZ_CHECK(results_n == lines_n && strstr((const char *)results.data, "not_unique") == NULL);
  bytes_close(&target);
  bytes_close(&answer);
  bytes_close(&results);

  const struct state_hash after = store_state_hash(replica_store(node->replica));
  return memcmp(&before, &after, sizeof before) != 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const indexes[] = {"k", "n.k", "k,n.k"};
  static const enum uniqueness kinds[] = {UNIQUE_EXACT, UNIQUE_ASCII, UNIQUE_UNICODE};
  static const char *const ways[] = {"existing=merge", "existing=replace", "existing=fail"};
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1u + fuzz_byte(&in) * 32u, piece_bytes = 1u + fuzz_byte(&in) * 4u;
  const char *by = CHOOSE(&in, indexes);
  const enum uniqueness kind = CHOOSE(&in, kinds);
  struct node cut, whole;
  open_with_index(&cut, by, kind);
  open_with_index(&whole, by, kind);

  for (int feed = 0; feed < 2; feed++) {
    const char *way = CHOOSE(&in, ways);
    struct bytes text = {0};
    for (unsigned i = 1 + fuzz_byte(&in) % LINES_MAX; i > 0; i--) write_row(&in, &text);
    const struct slice lines = slice_of_bytes(&text);
    import(&cut, by, way, lines, piece_bytes, slice_units);
    import(&whole, by, way, lines, SIZE_MAX, SIZE_MAX);
    check_same(&cut, &whole);

    /* Both nodes get the same requests, so that they go on to generate the same ids. */
    for (struct node *node = &cut; node != NULL; node = node == &cut ? &whole : NULL) {
      FUZZ_CHECK(!import(node, by, "find=documents", lines, piece_bytes, slice_units));
      FUZZ_CHECK(!import(node, by, way, lines, piece_bytes, slice_units));
    }
    bytes_close(&text);
  }
  node_close(&cut);
  node_close(&whole);
  return 0;
}
