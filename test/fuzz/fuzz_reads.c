/* POST /v1/reads, with bodies made of the input. The response is 200 or 400, its body is valid JSON, and it
 * is the same in slices of any size as at once.
 *
 * An input chooses reads from right and wrong fields; then some bytes of the text are changed. */
#include "fuzz_api.h"

#include "json/text.h"

#define CHOOSE(in, texts) (texts)[fuzz_byte(in) % (sizeof(texts) / sizeof *(texts))]

/* The JSON in this file has ' for ". */
static void append_json(struct bytes *out, const char *text) {
  for (; *text != '\0'; text++) bytes_append(out, *text == '\'' ? "\"" : text, 1);
}

static void store(struct node *node, const char *id, const char *document) {
  struct bytes body = {0};
  append_json(&body, document);
  fake_replica_write(node->replica, &(struct command){.type = COMMAND_PUT,
                                                      .collection = slice_of("c"),
                                                      .id = slice_of(id),
                                                      .body = slice_of_bytes(&body)});
  bytes_close(&body);
}

static void write_body(struct fuzz_input *in, struct bytes *out) {
  static const char *const paths[] = {"c", "c", "c", "c", "c", "d", "c/a", "c/%37", "/v1/collections/c",
                                      "c/"};
  /* clang-format off */
  static const char *const fields[] = {
      "'limit':0", "'limit':1", "'offset':1", "'after':'7'", "'after':'[1,\\'a\\']'", "'count':false",
      "'sort':['-n','r']", "'collation':'caseless'", "'fields':'l.*.r'", "'with':'revision,expires_in'",
      "'q':'a'", "'search':['r']", "'where':['n:gt=0','id:in=a,7']", "'filter':{'$or':[{'n':1},{'r':'a'}]}",
      "'group':'l.*.r'", "'sum':'n'", "'max':[]", "'explain':true", "'\\u0061vg':null", "'min':{}",
      "'expand':'r:c'", "'expand':['l.*.r:c','l.*.*:c','/l/0:d']", "'expand':'\\'a,:\\':c,l.*.r.*:c'"};
  /* clang-format on */
  const unsigned reads_n = 1 + fuzz_byte(in) % 3u, changes = fuzz_byte(in);
  append_json(out, "{'reads':[");
  for (unsigned i = 0; i < reads_n; i++) {
    append_json(out, i > 0 ? ",{'path':'" : "{'path':'");
    append_json(out, CHOOSE(in, paths));
    append_json(out, "'");
    for (unsigned left = fuzz_byte(in) % 4; left > 0; left--) {
      append_json(out, ",");
      append_json(out, CHOOSE(in, fields));
    }
    append_json(out, "}");
  }
  append_json(out, "]}");
  for (unsigned i = 0; changes >= 192 && i < changes % 4; i++)
    out->data[fuzz_u16(in) % out->n] = (uint8_t) "\"\\{}[],:/%*.a7 \xff"[fuzz_byte(in) % 16];
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1u + fuzz_byte(&in);
  struct bytes body = {0}, at_once = {0}, sliced = {0};
  struct json_error error;
  struct node node;
  node_open(&node, 4096);
  store(&node, "a", "{'id':'a','n':1,'r':7,'l':[{'r':'\\u0061'},[7,'b'],{'r':['a',null]},3]}");
  store(&node, "7", "{ 'id' : 7 , 'n' : 2.5 , 'r' : 'a' , 'l' : { '*' : 'a' } , 'a,:' : 'a' }");
  store(&node, "b", "{'id':'b'}");
  write_body(&in, &body);

  post_as("application/json", &node, "/v1/reads", slice_of_bytes(&body), SIZE_MAX, SIZE_MAX / 4, &at_once);
  post_as("application/json", &node, "/v1/reads", slice_of_bytes(&body), SIZE_MAX, slice_units, &sliced);
  FUZZ_CHECK(slice_equal(slice_of_bytes(&at_once), slice_of_bytes(&sliced)));
  const char *text = bytes_text(&at_once);
  FUZZ_CHECK(strncmp(text, "HTTP/1.1 200 ", 13) == 0 || strncmp(text, "HTTP/1.1 400 ", 13) == 0);
  FUZZ_CHECK(json_check(slice_of(strstr(text, "\r\n\r\n")), seed, &error));

  node_close(&node);
  bytes_close(&body);
  bytes_close(&at_once);
  bytes_close(&sliced);
  return 0;
}
