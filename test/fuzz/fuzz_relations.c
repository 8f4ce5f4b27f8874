/* Reads with joins, $has and computed fields, made of the input and sometimes damaged. Each gets 200 or 400,
 * and has the same result in slices of any size, and after indexes are declared. */
#include "fuzz_request.h"

enum { DOCUMENTS = 90, DEPTH_MAX = 3 }; /* so many documents make a $has collect and list its ids */

static void write_filter(struct fuzz_input *, unsigned depth, struct bytes *out);

static void write_link(struct fuzz_input *in, const char *kind, unsigned depth, struct bytes *out) {
  static const char *const fields[] = {"r", "r", "n", "l.*", "/l/*/r", "l.0", "id"};
  bytes_printf(out, "{\"%s\":\"c\",\"by\":\"%s\"", kind, CHOOSE(in, fields));
  if (fuzz_byte(in) % 2 == 0) return;
  append_json(out, ",'filter':");
  write_filter(in, depth + 1, out);
}

static void write_filter(struct fuzz_input *in, unsigned depth, struct bytes *out) {
  static const char *const plain[] = {
      "{'n':1}",   "{'n':{'lt':3}}", "{'id':{'in':[1,5]}}", "{'r':{'ne':2}}",       "{'$has':1}",
      "{'l.*':3}", "{'j':null}",     "{'j.n':2}",           "{'j.j.l.r':{'lt':9}}", "{'k':{'gtField':'x'}}"};
  const unsigned choice = depth < DEPTH_MAX ? fuzz_byte(in) % 8U : 0;
  if (choice < 2) {
    append_json(out, CHOOSE(in, plain));
  } else if (choice < 5) {
    append_json(out, "{'$has':");
    write_link(in, fuzz_byte(in) % 2 == 0 ? "one" : "many", depth, out);
    append_json(out, "}}");
  } else if (choice == 5) {
    append_json(out, "{'$not':");
    write_filter(in, depth + 1, out);
    append_json(out, "}");
  } else {
    append_json(out, choice == 6 ? "{'$or':[" : "{'$and':[");
    write_filter(in, depth + 1, out);
    append_json(out, ",");
    write_filter(in, depth + 1, out);
    append_json(out, "]}");
  }
}

static void write_joins(struct fuzz_input *in, unsigned depth, struct bytes *out) {
  static const char *const kinds[] = {"count", "one", "first", "many"}, *const totals[] = {"sum", "avg",
                                                                                           "min", "max",
                                                                                           "count_distinct"};
  static const char *const totalled[] = {",'of':'n'",
                                         ",'of':'l'",
                                         ",'of':'l.r'",
                                         ",'of':'/l/0'",
                                         ",'of':{'if':[{'r':{'prefix':'1'}},'n',null]}",
                                         ",'of':{'if':[{'l.r':{'lt':9}},1,'n']}"};
  static const char *const options[] = {"", ",'fields':['id','j','k.n']", ",'sort':'-n'",
                                        ",'sort':'n,id','nulls':'last','limit':2"};
  const unsigned n = depth < DEPTH_MAX ? fuzz_byte(in) % 3U : 0;
  append_json(out, ",'join':{");
  for (unsigned i = 0; i < n; i++) {
    const unsigned kind = fuzz_byte(in) % 4U;
    append_json(out, i == 0 ? "'j':" : ",'\\u006b':");
    const bool is_total = kind == 0 && fuzz_byte(in) % 4 > 0;
    write_link(in, is_total ? CHOOSE(in, totals) : kinds[kind], depth, out);
    if (is_total) append_json(out, CHOOSE(in, totalled));
    append_json(out, options[fuzz_byte(in) % (kind + 1)]); /* each kind takes one more of them */
    if (kind > 0) write_joins(in, depth + 1, out);
    append_json(out, "}");
  }
  append_json(out, "}");
}

static void write_expression(struct fuzz_input *in, unsigned depth, struct bytes *out) {
  static const char *const operands[] = {"'n'", "'r'", "'l.0'", "'j.n'", "'k'", "2", "-0.5", "1e-30"};
  static const char *const operators[] = {"{'plus':[", "{'minus':[", "{'times':[", "{'ifNull':["};
  if (depth == DEPTH_MAX || fuzz_byte(in) % 2 == 0) {
    append_json(out, CHOOSE(in, operands));
    return;
  }
  const unsigned choice = fuzz_byte(in) % 6U;
  append_json(out, choice == 0 ? "{'if':[" : choice == 1 ? "{'round':[" : CHOOSE(in, operators));
  if (choice == 0) {
    write_filter(in, DEPTH_MAX - 1, out);
    append_json(out, ",");
  }
  write_expression(in, depth + 1, out);
  append_json(out, ",");
  if (choice == 1)
    bytes_printf(out, "%d", fuzz_byte(in) % 96 - 48);
  else
    write_expression(in, depth + 1, out);
  append_json(out, "]}");
}

static void write_body(struct fuzz_input *in, struct bytes *out) {
  static const char *const pages[] = {",'limit':0",
                                      ",'limit':5",
                                      ",'limit':3,'offset':1,'count':false",
                                      ",'limit':4,'sort':'-n','count':false",
                                      ",'limit':2,'sort':'j.n'",
                                      ",'limit':2,'sort':'j.n','nulls':'last'",
                                      ",'limit':4,'sort':'-x,k'"};
  static const char *const groups[] = {",'group':'n'", ",'group':'j.n','sum':'x'",
                                       ",'group':'n','count_distinct':'j.n,x'",
                                       ",'max':'k','having':{'count':{'gt':1}}"};
  append_json(out, "{'reads':[{'path':'c','filter':");
  write_filter(in, 0, out);
  append_json(out, fuzz_byte(in) % 4 == 3 ? CHOOSE(in, groups) : CHOOSE(in, pages));
  write_joins(in, 0, out);
  if (fuzz_byte(in) % 2 == 1) {
    append_json(out, ",'compute':{'x':");
    write_expression(in, 0, out);
    append_json(out, "}");
  }
  append_json(out, "}]}");
  maybe_damage(in, out, "\"\\{}[],:/*.$r7 \xff");
}

static void apply(struct node *node, enum command_type type, struct slice id, struct slice body) {
  fake_replica_write(node->replica,
                     &(struct command){.type = type, .collection = slice_of("c"), .id = id, .body = body});
}

/* The header Server-Timing may differ, since a $has changes its plan between two slices. So may the document
 * that a refusal names. */
static struct reply read_twice(struct node *node, const struct bytes *body, size_t slice_units) {
  struct reply sliced = post_json(node, "/v1/reads", body, slice_units);
  const struct reply at_once = post_json(node, "/v1/reads", body, AT_ONCE);
  FUZZ_CHECK(sliced.status == at_once.status &&
             (sliced.status == 400 || slice_equal(sliced.body, at_once.body)));
  bytes_close(&sliced.text);
  return at_once;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const indexes[] = {"r", "n", "r,n", "n,r", "r,n,id", "l", "l.*.r,n", "n,l.*", "l.0"};
  static const char *const compared[] = {"documents", "count", "next", "etag"};
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1U + fuzz_byte(&in);
  const char *chosen[3];
  struct bytes body = {0};
  struct node node;
  node_open(&node, 65536);
  for (unsigned i = 0; i < DOCUMENTS; i++) {
    char digits[U64_DIGITS_MAX];
    const char *quote = i % 4 == 0 ? "\"" : "";
    bytes_printf(&body, "{\"id\":%u, \"j\":0,\"n\":%u,\"r\":%s%u%s,\"l\":[%u.0,\"%u\",{\"r\":%u}]}", i,
                 i % 17, quote, i * i % 101, quote, i / 3, i % 31, i / 2);
    apply(&node, COMMAND_PUT, slice_of_u64(i, digits), slice_of_bytes(&body));
    body.n = 0;
  }
  for (size_t i = 0; i < 3; i++) chosen[i] = CHOOSE(&in, indexes);
  write_body(&in, &body);

  struct reply scanned = read_twice(&node, &body, slice_units);
  for (size_t i = 0; i < 3; i++) apply(&node, COMMAND_DECLARE_INDEX, slice_of(chosen[i]), (struct slice){0});
  struct reply indexed = read_twice(&node, &body, slice_units);
  FUZZ_CHECK(scanned.status == indexed.status && (scanned.status == 200 || scanned.status == 400));
  for (size_t i = 0; scanned.status == 200 && i < sizeof compared / sizeof *compared; i++)
    FUZZ_CHECK(slice_equal(result_field(&scanned, compared[i]), result_field(&indexed, compared[i])));
  bytes_close(&scanned.text);
  bytes_close(&indexed.text);
  bytes_close(&body);
  node_close(&node);
  return 0;
}
