/* Bulk updates and deletes with $has, made of the input and sometimes damaged. Each gets 200 or 400, as its
 * guarded read does, and changes as many documents as that read has counted, in slices of any size. */
#include "fuzz_request.h"

enum { DOCUMENTS = 40, DEPTH_MAX = 3 };

/* The collections a, b and c form a chain, in which the field `up` of each refers to the one before. */
static void write_filter(struct fuzz_input *in, int collection, unsigned depth, struct bytes *out) {
  static const char *const plain[] = {"{'n':1}",          "{'n':{'lt':3}}",      "{'n':{'isNull':true}}",
                                      "{'s':{'gt':'2'}}", "{'s':{'lt':'now'}}",  "{'x.y':{'ne':2}}",
                                      "{'n':{'in':[]}}",  "{'id':{'in':[1,5]}}", "{'n':{'neField':'up'}}"};
  const unsigned choice = depth < DEPTH_MAX ? fuzz_byte(in) % 8U : 0;
  if (choice < 2) {
    append_json(out, CHOOSE(in, plain));
  } else if (choice < 5) {
    const bool is_parent = collection == 'c' || (collection == 'b' && fuzz_byte(in) % 2 == 0);
    const int other = is_parent ? collection - 1 : collection + 1;
    bytes_printf(out, "{\"$has\":{\"%s\":\"%c\",\"by\":\"up\"", is_parent ? "one" : "many", other);
    if (fuzz_byte(in) % 4 != 0) {
      append_json(out, ",'filter':");
      write_filter(in, other, depth + 1, out);
    }
    append_json(out, "}}");
  } else if (choice == 5) {
    append_json(out, "{'$not':");
    write_filter(in, collection, depth + 1, out);
    append_json(out, "}");
  } else {
    append_json(out, choice == 6 ? "{'$or':[" : "{'$and':[");
    write_filter(in, collection, depth + 1, out);
    append_json(out, ",");
    write_filter(in, collection, depth + 1, out);
    append_json(out, "]}");
  }
}

static struct reply send_json(struct node *node, const char *method, const struct bytes *target,
                              struct slice body, size_t slice_units) {
  struct reply reply = {0};
  send_as(method, "application/json", node, (const char *)target->data, body, SIZE_MAX, slice_units,
          &reply.text);
  const char *text = bytes_text(&reply.text);
  reply.status = strtol(text + strlen("HTTP/1.1 "), NULL, 10);
  reply.body = json_trim(slice_of(strstr(text, "\r\n\r\n")));
  return reply;
}

static void declare(struct node *node, struct bytes *target, const char *body) {
  bytes_text(target);
  struct reply reply = send_json(node, "PUT", target, slice_of(body), AT_ONCE);
  FUZZ_CHECK(reply.status == 201);
  bytes_close(&reply.text);
  bytes_close(target);
}

static void fill(struct node *node, char name, bool cascades) {
  struct bytes text = {0};
  bytes_printf(&text, "/v1/collections/%c/schema/current?strict=true", name);
  declare(node, &text,
          "{\"properties\":{\"n\":{\"type\":[\"integer\",\"null\"]},\"s\":{\"type\":\"string\"},"
          "\"up\":{\"type\":[\"integer\",\"null\"]},\"x\":{}}}");
  if (name != 'a') {
    bytes_printf(&text, "/v1/collections/%c/references/up?to=%c&on_delete=%s", name, name - 1,
                 cascades ? "cascade" : "null");
    declare(node, &text, "");
  }

  for (unsigned i = 0; i < DOCUMENTS; i++) {
    char digits[U64_DIGITS_MAX];
    text.n = 0;
    bytes_printf(&text, "{\"id\":%u,\"n\":%u,\"s\":\"%u\",\"up\":%u,\"x\":{\"y\":%u}}", i, i % 7, i % 5,
                 i * i % DOCUMENTS, i % 3);
    fake_replica_write(node->replica, &(struct command){.type = COMMAND_PUT,
                                                        .collection = {&name, 1},
                                                        .id = slice_of_u64(i, digits),
                                                        .body = slice_of_bytes(&text)});
  }
  bytes_close(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1U + fuzz_byte(&in);
  const int collection = 'a' + fuzz_byte(&in) % 3;
  const bool deletes = fuzz_byte(&in) % 2 == 0;
  struct bytes filter = {0}, body = {0}, target = {0};
  struct node node;
  node_open(&node, 65536);
  for (const char *name = "abc"; *name != '\0'; name++) fill(&node, *name, fuzz_byte(&in) % 2 == 0);
  write_filter(&in, collection, 0, &filter);
  maybe_damage(&in, &filter, "\"\\{}[],:/*.$abc7 \xff");

  bytes_printf(&body, "{\"reads\":[{\"path\":\"%c\",\"guard\":%s,\"filter\":", collection,
               deletes ? "\"delete\"" : "{\"s\":\"new\"}");
  bytes_append_slice(&body, slice_of_bytes(&filter));
  append_json(&body, "}]}");
  struct reply read = post_json(&node, "/v1/reads", &body, slice_units);

  body.n = 0;
  append_json(&body, deletes ? "{'filter':" : "{'patch':{'s':'new'},'filter':");
  bytes_append_slice(&body, slice_of_bytes(&filter));
  append_json(&body, "}");
  bytes_printf(&target, "/v1/collections/%c?limit=all&filter=body", collection);
  bytes_text(&target);
  struct reply change =
      send_json(&node, deletes ? "DELETE" : "PATCH", &target, slice_of_bytes(&body), slice_units);

  /* Damage may have closed the filter early, and so have given the two requests different fields. */
  if (is_json(slice_of_bytes(&filter))) {
    FUZZ_CHECK(read.status == change.status && (read.status == 200 || read.status == 400));
    FUZZ_CHECK(read.status == 400 ||
               slice_equal(result_field(&read, "count"), field_of(change.body, "changed")));
  }
  struct bytes *const buffers[] = {&filter, &body, &target, &read.text, &change.text};
  for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) bytes_close(buffers[i]);
  node_close(&node);
  return 0;
}
