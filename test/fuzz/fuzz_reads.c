/* POST /v1/reads, with bodies made of the input. Each response is valid JSON, and is the same in slices of
 * any size as at once. An input is one of two kinds:
 *
 * - Reads with right and wrong fields get 200 or 400.
 * - A read with an overlay has the result that it has without one, once the overlay's writes are made. Its
 *   checks hold, and fail after another client's write has changed its result. */
#include "fuzz_request.h"

#define LIKELY_BYTES "\"\\{}[],:/%*.a7 \xff"

static void store(struct node *node, const char *id, const char *document) {
  struct bytes body = {0};
  append_json(&body, document);
  fake_replica_write(node->replica, &(struct command){.type = COMMAND_PUT,
                                                      .collection = slice_of("c"),
                                                      .id = slice_of(id),
                                                      .body = slice_of_bytes(&body)});
  bytes_close(&body);
}

/* ---- Any reads ---- */

static void write_body(struct fuzz_input *in, struct bytes *out) {
  static const char *const paths[] = {"c", "c", "c", "c", "c", "d", "c/a", "c/%37", "/v1/collections/c",
                                      "c/"};
  /* clang-format off */
  static const char *const fields[] = {
      "'limit':0", "'limit':1", "'offset':1", "'after':'7'", "'after':'[1,\\'a\\']'", "'count':false",
      "'sort':['-n','r']", "'collation':'caseless'", "'fields':'l.*.r'", "'with':'revision,expires_in'",
      "'q':'a'", "'search':['r']", "'where':['n:gt=0','id:in=a,7']", "'filter':{'$or':[{'n':1},{'r':'a'}]}",
      "'group':'l.*.r'", "'sum':'n'", "'max':[]", "'explain':true", "'\\u0061vg':null", "'min':{}",
      "'where':['n:ltField=r']", "'filter':{'l':{'any':{'r':{'neField':'n'}}}}", "'having':{'count':1}",
      "'group':'r','max':'n','having':{'$or':[{'max.n':{'gtField':'count'}},{'r':{'containsAny':['a',7]}}]}",
      "'sum':'n','having':{'$not':{'sum.n':{'in':[1,'1',null]},'count':{'eq':{}}}}",
      "'compute':{'x':{'times':['n',{'ifNull':['j',1e30]}]}}", "'sort':'-x,j'", "'compute':{'r':'l.0.r'},'group':'r'",
      "'join':{'j':{'avg':'c','by':'r','of':'n'}}", "'join':{'l':{'one':'c','by':'r'}}",
      "'nulls':'last'", "'after':'last[null,\\'a\\']'", "'count_distinct':'n,l.*.r'",
      "'expand':'r:c'", "'expand':['l.*.r:c','l.*.*:c','/l/0:d']", "'expand':'\\'a,:\\':c,l.*.r.*:c'"};
  /* clang-format on */
  const unsigned reads_n = 1 + fuzz_byte(in) % 3u;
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
  maybe_damage(in, out, LIKELY_BYTES);
}

static void fuzz_any_reads(struct fuzz_input *in, struct node *node, size_t slice_units) {
  struct bytes body = {0};
  write_body(in, &body);
  struct reply reply = post_reads(node, &body, slice_units);
  FUZZ_CHECK(reply.status == 200 || reply.status == 400);
  bytes_close(&reply.text);
  bytes_close(&body);
}

/* ---- Overlays ---- */

/* Writes the fields of a read whose result has no revisions, since an overlay's documents have none. */
static void write_read(struct fuzz_input *in, struct bytes *out) {
  /* clang-format off */
  static const char *const documents[] = {"'path':'c/a'", "'path':'c/new'", "'path':'c/7','expand':'r:c'"};
  static const char *const filters[] = {
      "", "", ",'where':['n:gt=1']", ",'where':['id:in=a,new']", ",'filter':{'$or':[{'n':1},{'r':'a'}]}",
      ",'q':'a'", ",'where':['l.*.r:ne=a']", ",'where':['n:gteField=r']"};
  static const char *const shapes[] = {
      "", ",'sort':'-n'", ",'sort':'r,n','collation':'caseless'", ",'after':'7'", ",'fields':'n'",
      ",'sort':'n','after':'[1,\\'a\\']'", ",'expand':'r:c,l.*.r:c'", ",'group':'r'", ",'group':'l.*.r'",
      ",'sum':'n'", ",'group':'r','avg':'n'", ",'min':'n','max':'n'", ",'count':false",
      ",'sort':'r','nulls':'last'", ",'count_distinct':'l.*.r'", ",'group':'r','count_distinct':'n'",
      ",'group':'r','having':{'count':{'gt':1}}", ",'group':'r','sum':'n','having':{'sum.n':{'gt':2}}",
      ",'group':'r','max':'n','having':{'max.n':{'lte':2.5}}", ",'avg':'n','having':{'avg.n':{'gt':1}}"};
  static const char *const pages[] = {"", "", ",'limit':0", ",'limit':1", ",'limit':2,'offset':1"};
  /* clang-format on */
  if (fuzz_byte(in) % 8 == 7) {
    append_json(out, CHOOSE(in, documents));
    return;
  }
  append_json(out, "'path':'c'");
  append_json(out, CHOOSE(in, filters));
  append_json(out, CHOOSE(in, shapes));
  append_json(out, CHOOSE(in, pages));
}

static void write_document(struct fuzz_input *in, struct bytes *out) {
  static const char *const values[] = {
      "1", "2.5", "-3", "7", "'a'", "'A'", "'new'", "null", "[{'r':'b'},{'r':7}]"};
  static const char *const names[] = {"{'n':", ",'r':", ", 'l' : "};
  for (unsigned i = 0, n = 1 + fuzz_byte(in) % 3u; i < n; i++) {
    append_json(out, names[i]);
    if (fuzz_byte(in) % 16 == 15)
      bytes_printf(out, "\"%1400s\"", "too long for a group");
    else
      append_json(out, CHOOSE(in, values));
  }
  append_json(out, "}");
}

/* Writes a valid overlay of n different documents. */
static void write_overlay(struct fuzz_input *in, size_t n, struct bytes *out) {
  static const char *const paths[] = {"c/a", "c/new", "c/%37", "/v1/collections/c/b", "c/0"};
  const size_t first = fuzz_byte(in), paths_n = sizeof paths / sizeof *paths;
  FUZZ_CHECK(n <= paths_n);
  append_json(out, "[");
  for (size_t i = 0; i < n; i++) {
    bytes_printf(out, "%s{\"path\":\"%s\",\"document\":", i > 0 ? "," : "", paths[(first + i) % paths_n]);
    if (fuzz_byte(in) % 4 == 0)
      append_json(out, "null");
    else
      write_document(in, out);
    append_json(out, fuzz_byte(in) % 4 == 0 ? ",'checked':false}" : "}");
  }
  append_json(out, "]");
}

/* Returns the status of a transaction with this array of operations. */
static long commit(struct node *node, struct slice operations) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"operations\":%.*s}", (int)operations.n, operations.at);
  struct reply reply = post_json(node, "/v1/transactions", &body, AT_ONCE);
  bytes_close(&reply.text);
  bytes_close(&body);
  return reply.status;
}

static void make_writes(struct node *node, const struct bytes *overlay) {
  struct slice entry;
  struct json_cursor entries = json_open(json_trim(slice_of_bytes(overlay)));
  while (json_next_element(&entries, &entry)) {
    const struct slice path = field_of(entry, "path"), document = field_of(entry, "document");
    const bool is_deletion = slice_is(document, "null");
    struct bytes operations = {0};
    bytes_printf(&operations, "[{\"path\":%.*s,", (int)path.n, path.at);
    if (is_deletion)
      append_json(&operations, "'method':'delete'}]");
    else
      bytes_printf(&operations, "\"method\":\"put\",\"body\":%.*s}]", (int)document.n, document.at);
    const long status = commit(node, slice_of_bytes(&operations));
    FUZZ_CHECK(status == 200 || (is_deletion && status == 409)); /* the document may be missing */
    bytes_close(&operations);
  }
}

static void write_as_another_client(struct fuzz_input *in, struct node *node) {
  struct bytes writes = {0};
  write_overlay(in, 1, &writes);
  make_writes(node, &writes);
  bytes_close(&writes);
}

static bool checks_hold(struct node *node, const struct reply *reply) {
  const struct slice checks = result_field(reply, "checks");
  return slice_is(checks, "[]") || commit(node, checks) == 200;
}

/* A short cursor refers to a stored document, so a read with an overlay keeps the long form. */
static bool cursors_agree(struct slice overlaid, struct slice other) {
  enum { LONG_CURSOR_BYTES = 2048 }; /* as in append_next_cursor() */
  const bool is_short = other.n > 2 && memcmp(other.at, "\"~", 2) == 0;
  return is_short ? overlaid.n > LONG_CURSOR_BYTES : slice_equal(overlaid, other);
}

/* The first read has an overlay. */
static bool results_equal(const struct reply *a, const struct reply *b) {
  static const char *const names[] = {"status", "document", "documents", "expanded", "count"};
  if (a->status != 200 || b->status != 200) return a->status == b->status;
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (!slice_equal(result_field(a, names[i]), result_field(b, names[i]))) return false;
  return cursors_agree(result_field(a, "next"), result_field(b, "next"));
}

static void fuzz_overlay(struct fuzz_input *in, struct node *node, size_t slice_units) {
  struct bytes plain = {0}, overlaid = {0}, overlay = {0};
  write_overlay(in, fuzz_byte(in) % 6, &overlay);
  const bool is_damaged = maybe_damage(in, &overlay, LIKELY_BYTES);
  append_json(&plain, "{'reads':[{");
  write_read(in, &plain);
  bytes_printf(&overlaid, "%s,\"overlay\":", bytes_text(&plain));
  bytes_append_slice(&overlaid, slice_of_bytes(&overlay));
  append_json(&overlaid, "}]}");
  append_json(&plain, "}]}");

  write_as_another_client(in, node);
  struct reply first = post_reads(node, &overlaid, slice_units);
  FUZZ_CHECK(first.status == 200 || first.status / 100 == 4);
  if (first.status == 200) FUZZ_CHECK(checks_hold(node, &first));

  write_as_another_client(in, node);
  struct reply second = post_reads(node, &overlaid, slice_units);
  if (first.status == 200 && !results_equal(&first, &second)) FUZZ_CHECK(!checks_hold(node, &first));

  /* The overlay's client commits. A damaged overlay is known to be valid only if the node has taken it. */
  if (!is_damaged || second.status == 200) {
    make_writes(node, &overlay);
    struct reply committed = post_reads(node, &plain, slice_units);
    FUZZ_CHECK(results_equal(&second, &committed));
    bytes_close(&committed.text);
  }

  bytes_close(&first.text);
  bytes_close(&second.text);
  bytes_close(&plain);
  bytes_close(&overlaid);
  bytes_close(&overlay);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1u + fuzz_byte(&in);
  struct node node;
  node_open(&node, 65536);
  store(&node, "a", "{'id':'a','n':1,'r':7,'l':[{'r':'\\u0061'},[7,'b'],{'r':['a',null]},3]}");
  store(&node, "7", "{ 'id' : 7 , 'n' : 2.5 , 'r' : 'a' , 'l' : { '*' : 'a' } , 'a,:' : 'a' }");
  store(&node, "b", "{'id':'b'}");
  if (fuzz_byte(&in) % 2 == 0)
    fuzz_any_reads(&in, &node, slice_units);
  else
    fuzz_overlay(&in, &node, slice_units);
  node_close(&node);
  return 0;
}
