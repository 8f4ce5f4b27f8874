/* Goal: the clients of one token take no more than their bound of memory, whatever they send or leave unread,
 * and no more than their share of connections and long requests. Other tokens and the operator are served
 * meanwhile. Method: one_node.h, with the heap measured by malloc's own count. */
#include "one_node.h"

#include <malloc.h>

#define SHOP "shop-0123456789abcdefghijklmnopqrstuvwxyz"
#define BLOG "blog-0123456789abcdefghijklmnopqrstuvwxyz"
#define WITH(token) "Authorization: Bearer " token "\r\n"
#define HEAD(line, headers) line " HTTP/1.1\r\nHost: localhost\r\n" headers "\r\n"
#define JSON "Content-Type: application/json\r\n"
#define LINES "Accept: application/x-ndjson\r\n"
#define CHUNKS "Transfer-Encoding: chunked\r\n"
#define UPLOAD(path, headers) HEAD("PUT /v1/collections/" path, JSON "Content-Length: 1000000\r\n" headers)
#define SMALL_WRITE(path, headers)                                                                           \
  HEAD("PUT /v1/collections/" path, JSON "Content-Length: 2\r\n" headers) "{}"
#define SMALL_PATCH(path, headers)                                                                           \
  HEAD("PATCH /v1/collections/" path, JSON "Content-Length: 2\r\n" headers) "{}"
#define ANY_ORDER "Prefer: order=any\r\n"
#define IMPORT(path, token)                                                                                  \
  HEAD("POST /v1/collections/" path, "Content-Type: application/x-ndjson\r\n" CHUNKS WITH(token))
#define TABLE(path, token) HEAD("POST /v1/collections/" path, "Content-Type: text/csv\r\n" CHUNKS WITH(token))

enum {
  MIB = 1024 * 1024,
  MEMORY = 256 * MIB,
  BOUND = MEMORY / API_CLIENTS_MEMORY_PART,
  BODY_BYTES = 1000 * 1000
};

static char document[BODY_BYTES + 1];

static void tell_memory(uint64_t max_bytes, uint64_t left_bytes) {
  node_step(node,
            &(struct node_event){
                .type = NODE_MEMORY, .now_ms = now_ms, .max_bytes = max_bytes, .left_bytes = left_bytes});
}

/* Sends bytes as the shell does: a buffer at a time, while the connection is read. Returns how many. */
static size_t send_some(struct connection *c, const char *text, size_t n) {
  enum { BUFFER_BYTES = 64 * 1024 };
  size_t sent = 0;
  while (sent < n && is_open(c) && !c->stream->paused) {
    const size_t piece = n - sent < BUFFER_BYTES ? n - sent : BUFFER_BYTES;
    node_step(node, &(struct node_event){.type = NODE_RECEIVED,
                                         .now_ms = now_ms,
                                         .stream = c->stream,
                                         .data = (const uint8_t *)text + sent,
                                         .n = piece});
    end_turn();
    sent += piece;
  }
  return sent;
}

/* Lets the node finish what takes several turns, while no time passes. */
static void settle(void) {
  for (int i = 0; i < 50; i++) {
    tell(NODE_TICK, NULL, NULL);
    end_turn();
  }
}

static int upload(const char *head) {
  struct connection *c = come();
  ask(c, head);
  assert_int_equal(send_some(c, document, BODY_BYTES), BODY_BYTES);
  settle();
  return c->status;
}

/* The tokens "shop" and "blog" may write their collections. blog/large has a megabyte. */
static void start_shared(size_t places) {
  start_closed(places);
  tell_memory(MEMORY, MEMORY / 2);
  change_tokens("POST", "",
                "{\"name\":\"s\",\"may\":\"write\",\"collections\":[\"shop*\"],\"token\":\"" SHOP "\"}");
  change_tokens("POST", "",
                "{\"name\":\"b\",\"may\":\"write\",\"collections\":[\"blog*\"],\"token\":\"" BLOG "\"}");
  snprintf(document, sizeof document, "{\"text\":\"%*s\"}", BODY_BYTES - (int)strlen("{'text':''}"), "");
  assert_int_equal(upload(UPLOAD("blog/large", WITH(BLOG))), 201);
  now_ms += ASKS_AGAIN_MS;
}

/* The heap, and the output that a shell would keep. Sanitizers have a heap of their own, and count none. */
static size_t used_bytes(void) {
  const struct mallinfo2 heap = mallinfo2();
  size_t bytes = heap.uordblks + heap.hblkhd;
  for (int i = 0; i < connections_n; i++)
    if (is_open(&connections[i])) bytes += connections[i].stream->undrained_bytes;
  return bytes;
}

/* A client that reads nothing. */
static struct connection *hold(const char *request) {
  struct connection *c = come();
  end_turn();
  c->reads = false;
  c->is_cut = true;
  send_some(c, request, strlen(request));
  return c;
}

static void expect_shop_served(void) {
  assert_in_range(upload(UPLOAD("shop/large", WITH(SHOP))), 200, 201);
  const struct connection *reader = ask_anew(HEAD("GET /v1/collections/shop/large", WITH(SHOP)));
  settle();
  assert_int_equal(reader->status, 200);
}

/* ---- Memory ---- */

TEST(memory_has_one_bound) {
  static const struct {
    const char *request;
    int pipelined;
    size_t body_bytes;
  } ways[] = {
      {UPLOAD("blog/x", WITH(BLOG)), 1, BODY_BYTES - 1},
      {UPLOAD("blog/x", WITH(TOKEN)), 1, 0},
      {HEAD("PUT /v1/collections/blog/x", JSON CHUNKS WITH(BLOG)) "f4240\r\n", 1, BODY_BYTES - 1},
      {HEAD("GET /v1/collections/blog/large", WITH(BLOG)), 1, 0},
      {HEAD("GET /v1/collections/blog?consistency=stale", WITH(BLOG)), 20, 0},
      {HEAD("GET /v1/collections/blog/x?min_revision=999999&wait_ms=60000", WITH(BLOG)), PIPELINE_MAX, 0},
      {SMALL_WRITE("blog/large", "If-Match: \"1\"\r\n" WITH(BLOG)), 100, 0}, /* 412, with the document */
      {SMALL_PATCH("blog/large", "If-Match: \"1\"\r\n" ANY_ORDER WITH(BLOG)), 100, 0},
      {HEAD("GET /v1/changes?since=0", LINES WITH(BLOG)), 1, 0},
      {IMPORT("blog", BLOG) "f4240\r\n", 1, BODY_BYTES - 1},
  };
  enum { CLIENTS = 300, BESIDE = CLIENTS * 16 * 1024 + 4 * MIB };
  for (size_t way = 0; way < sizeof ways / sizeof *ways; way++) {
    struct bytes requests = {0};
    for (int i = 0; i < ways[way].pipelined; i++) bytes_append_string(&requests, ways[way].request);
    bytes_append(&requests, "", 1);
    start_shared(CONNECTIONS_MAX);
    const size_t before = used_bytes();
    for (int i = 0; i < CLIENTS; i++) {
      send_some(hold((const char *)requests.data), document, ways[way].body_bytes);
      if (i % 10 != 9) continue;
      settle();
      if (used_bytes() > before + BOUND + BESIDE)
        fail_msg("%s: %zu bytes", ways[way].request, used_bytes() - before);
    }
    expect_shop_served();
    bytes_close(&requests);
    node_free(node);
  }
}

static struct connection *hold_patches(int n) {
  struct bytes requests = {0};
  for (int i = 0; i < n; i++) bytes_append_string(&requests, SMALL_PATCH("blog/large", ANY_ORDER WITH(BLOG)));
  struct connection *c = hold(bytes_text(&requests));
  bytes_close(&requests);
  return c;
}

static void expect_answers(const struct connection *c, int n) {
  for (int i = 0; i < 1000 && c->answers_n < n; i++) settle();
  assert_int_equal(c->answers_n, n);
  assert_int_equal(c->status, 200);
}

/* Memory is ample, so admission holds nothing back. */
TEST(unread_responses_stop_the_jobs_of_their_connection) {
  enum { PATCHES = 24 };
  start_shared(PLACES);
  tell_memory(UINT64_C(16) * MEMORY, UINT64_C(16) * MEMORY);
  const struct connection *unread = hold_patches(PATCHES);
  for (int i = 0; i < 20; i++) settle();
  assert_in_range(unread->answers_n, 1, PATCHES / 2);
  node_free(node);
}

/* Each response has a megabyte, and all patches need the latch of the same document. */
TEST(unread_patches_of_any_order_wait_and_block_nobody) {
  enum { PATCHES = 24 };
  start_shared(PLACES);
  struct connection *unread = hold_patches(PATCHES), *leaving = hold_patches(PATCHES);
  for (int i = 0; i < 20; i++) settle();
  assert_in_range(unread->answers_n, 1, PATCHES / 2);
  assert_true(is_open(unread) && is_open(leaving));
  tell(NODE_CLOSED, leaving->stream, NULL);
  leaving->stream = NULL;
  expect_answers(ask_anew(SMALL_PATCH("blog/large", WITH(BLOG))), 1);
  unread->reads = true;
  expect_answers(unread, PATCHES);
  node_free(node);
}

/* The unread responses of other clients take the token's memory after the first patches have begun. */
TEST(patches_of_any_order_continue_when_memory_is_free) {
  enum { READERS = 22, PATCHES = 12 };
  struct connection *readers[READERS];
  start_shared(CONNECTIONS_MAX);
  for (int i = 0; i < READERS; i++) readers[i] = hold(HEAD("GET /v1/collections/blog/large", WITH(BLOG)));
  settle();
  struct connection *c = hold_patches(PATCHES);
  for (int i = 0; i < 10; i++) settle();
  assert_true(c->answers_n < PATCHES);
  for (int i = 0; i < READERS; i++) readers[i]->reads = true;
  c->reads = true;
  expect_answers(c, PATCHES);
  node_free(node);
}

/* The claims wait for the working memory of their patches, and for the first answer of their connection. */
TEST(large_claims_of_any_order_all_finish) {
  enum { JOBS = 12 };
  struct bytes requests = {0};
  start_shared(CONNECTIONS_MAX);
  for (int i = 0; i < JOBS; i++) {
    assert_int_equal(
        upload(HEAD("POST /v1/collections/blogs", JSON "Content-Length: 1000000\r\n" WITH(BLOG))), 201);
    bytes_append_string(&requests, HEAD("PATCH /v1/collections/blogs?a:exists=false&limit=1",
                                        JSON "Content-Length: 7\r\n" ANY_ORDER WITH(BLOG)) "{\"a\":1}");
  }
  expect_answers(ask_anew(bytes_text(&requests)), JOBS);
  bytes_close(&requests);
  node_free(node);
}

/* The token is revoked while the patch is at work. The PUT behind it has taken effect, or waits. */
TEST(only_the_last_response_says_that_the_connection_closes) {
  static const char *const requests[] = {
      SMALL_PATCH("blog/large", ANY_ORDER WITH(BLOG)) SMALL_WRITE("shop/a", ANY_ORDER WITH(SHOP)),
      SMALL_PATCH("blog/large", ANY_ORDER WITH(BLOG)) SMALL_WRITE("shop/a", WITH(SHOP))};
  for (size_t i = 0; i < 2; i++) {
    start_shared(PLACES);
    struct connection *c = come();
    ask(c, requests[i]);
    assert_int_equal(c->answers_n, 0);
    assert_int_equal(ask_anew(HEAD("DELETE /v1/tokens/b", WITH(TOKEN)))->status, 204);
    settle();
    assert_true(c->answers_n == 2 && c->closes_n == 0 && !is_open(c));
    assert_int_equal(ask_anew(HEAD("GET /v1/collections/shop/a", WITH(SHOP)))->status, 200);
    node_free(node);
  }
}

/* Parsed conditions take a hundred times their text. Streams keep them, and must not make their token wait.
 */
TEST(conditions_of_streams_count) {
  struct bytes request = {0};
  bytes_append_string(&request, "GET /v1/changes?collection=blog&n:in=0");
  for (int i = 0; i < 2000; i++) bytes_append_string(&request, ",1");
  bytes_printf(&request, HEAD("", LINES WITH(BLOG)));
  start_shared(CONNECTIONS_MAX);
  const size_t before = used_bytes();
  for (int i = 0; i < 200; i++) ask_anew((const char *)request.data);
  assert_true(used_bytes() < before + BOUND);
  assert_int_equal(ask_anew(READ_WITH(BLOG))->status, 200);
  bytes_close(&request);
  node_free(node);
}

/* The node keeps buffers for the next request only while there is room. */
TEST(idle_clients_keep_little) {
  enum { CLIENTS = 600, BYTES = 60 * 1000 };
  start_shared(CONNECTIONS_MAX);
  const size_t before = used_bytes();
  for (int i = 0; i < CLIENTS; i++) {
    struct connection *c = come();
    ask(c, HEAD("PUT /v1/collections/blog/x", JSON "Content-Length: 60000\r\n" WITH(BLOG)));
    send_some(c, document, BYTES);
    settle();
    assert_true(is_open(c) && c->status == 400);
  }
  assert_true(used_bytes() < before + BOUND / 2);
  node_free(node);
}

/* More uploads than fit come at once, and all succeed one after the other. */
TEST(uploads_wait_for_memory) {
  enum { CLIENTS = 60 };
  size_t sent[CLIENTS] = {0};
  start_shared(CONNECTIONS_MAX);
  struct connection *c = &connections[connections_n];
  for (int i = 0; i < CLIENTS; i++) ask(come(), UPLOAD("blog/large", WITH(BLOG)));
  assert_true(!c[0].stream->paused && c[CLIENTS - 1].stream->paused);
  assert_int_equal(ask_anew(SMALL_WRITE("blog/small", WITH(BLOG)))->status, 201);
  for (int round = 0; round < CLIENTS; round++) {
    for (int i = 0; i < CLIENTS; i++) sent[i] += send_some(&c[i], document + sent[i], BODY_BYTES - sent[i]);
    settle();
  }
  for (int i = 0; i < CLIENTS; i++) assert_int_equal(c[i].status, 200);
  node_free(node);
}

TEST(stalled_uploads_go_only_when_others_wait) {
  start_shared(CONNECTIONS_MAX);
  struct connection *first = come(), *last = first;
  ask(first, UPLOAD("blog/x", WITH(BLOG)));
  tick(5);
  assert_true(is_open(first));
  while (!last->stream->paused) ask(last = come(), UPLOAD("blog/x", WITH(BLOG) "Expect: 100-continue\r\n"));
  assert_int_equal(last->status, 0);
  tick(1);
  assert_true(!is_open(first) && first->status == 503);
  assert_int_equal(last->status, 100);
  node_free(node);
}

TEST(short_memory_lowers_the_bounds) {
  enum { CLIENTS = 20 };
  start_shared(CONNECTIONS_MAX);
  tell_memory(MEMORY, MEMORY / 16);
  const size_t before = used_bytes();
  for (int i = 0; i < CLIENTS; i++) hold(UPLOAD("blog/x", WITH(BLOG)));
  assert_true(used_bytes() < before + 8 * MIB);
  for (int i = 0; i < 500; i++) ask_anew(HEAD("GET /v1/changes", LINES WITH(BLOG)));
  assert_in_range(count_open(), GUESTS_MAX, 3 * GUESTS_MAX);
  node_free(node);
}

TEST(uploads_take_no_more_than_the_free_memory) {
  start_shared(CONNECTIONS_MAX);
  tell_memory(MEMORY, MIB / 2);
  struct connection *first = come(), *second = come(), *of_shop = come();
  ask(first, UPLOAD("blog/x", WITH(BLOG)));
  ask(second, UPLOAD("blog/y", WITH(BLOG)));
  assert_true(first->stream->paused && second->stream->paused);
  assert_int_equal(ask_anew(HEAD("DELETE /v1/collections/blog/large", WITH(BLOG)))->status, 204);

  tell_memory(MEMORY, MIB + MIB / 2);
  settle();
  ask(of_shop, UPLOAD("shop/x", WITH(SHOP)));
  assert_true(!first->stream->paused && second->stream->paused && of_shop->stream->paused);

  tell_memory(MEMORY, MEMORY / 2);
  settle();
  assert_true(!second->stream->paused && !of_shop->stream->paused);
  node_free(node);
}

/* Sends a table without a length, until the node answers or it has that many megabytes. */
static const struct connection *send_table(const char *head, int megabytes) {
  struct connection *c = come();
  ask(c, head);
  for (int i = 0; i < megabytes && c->status == 0; i++) {
    send_some(c, "f4240\r\n", strlen("f4240\r\n"));
    send_some(c, document, BODY_BYTES);
    send_some(c, "\r\n", 2);
  }
  settle();
  return c;
}

TEST(tables_stay_within_the_bounds) {
  start_shared(20);
  assert_int_equal(send_table(TABLE("shop", BLOG), 1)->status, 403);
  tell_memory(8 * (uint64_t)MEMORY, 4 * (uint64_t)MEMORY);
  assert_int_equal(send_table(TABLE("blog", BLOG), 17)->status, 413);
  tell_memory(MEMORY / 4, MEMORY / 8);
  assert_int_equal(send_table(TABLE("blog", BLOG), 15)->status, 503);
  expect_shop_served();
  node_free(node);
}

/* One of them is closing already, and cannot make room. */
TEST(short_memory_closes_silent_clients) {
  start_shared(CONNECTIONS_MAX);
  const struct connection *first = &connections[connections_n];
  for (int i = 0; i < 300; i++) come_from(1);
  now_ms += ASKS_AGAIN_MS;
  first->stream->closing = true;
  tell_memory(MEMORY, MEMORY / 16);
  end_turn();
  assert_in_range(count_open(), GUESTS_MAX, 3 * GUESTS_MAX);
  node_free(node);
}

TEST(rights_are_checked_before_the_body) {
  static const struct {
    const char *head;
    int status;
  } cases[] = {
      {UPLOAD("blog/x", ""), 401},
      {UPLOAD("blog/x", WITH(GUESS) "Expect: 100-continue\r\n"), 401},
      {UPLOAD("blog/x", WITH(SHOP)), 403},
      {UPLOAD("blog/x", WITH(BLOG) "Origin: http://elsewhere.example\r\n"), 403},
      {HEAD("POST /v1/tokens", JSON CHUNKS WITH(BLOG)), 403},
  };
  start_shared(CONNECTIONS_MAX);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    const struct connection *c = ask_anew(cases[i].head);
    assert_true(!is_open(c) && c->answers_n == 1 && c->status == cases[i].status);
  }
  /* A small body is skipped, and the connection stays. */
  struct connection *c = come();
  assert_int_equal(ask(c, HEAD("PUT /v1/collections/blog/x", JSON "Content-Length: 2\r\n")), 401);
  assert_int_equal(ask(c, "{}" LIVEZ), 200);
  assert_int_equal(c->answers_n, 2);
  node_free(node);
}

/* ---- Connections ---- */

static int count_open_from(const struct connection *first, int n) {
  int open_n = 0;
  for (int i = 0; i < n; i++) open_n += is_open(&first[i]);
  return open_n;
}

TEST(tokens_share_the_connections) {
  enum { MANY = 10 };
  static const char *const ways[] = {
      HEAD("GET /v1/changes", LINES WITH(BLOG)),
      HEAD("GET /v1/collections/blog/x?min_revision=999999&wait_ms=60000", WITH(BLOG)),
      UPLOAD("blog/x", WITH(BLOG)),
  };
  for (size_t way = 0; way < sizeof ways / sizeof *ways; way++) {
    start_shared(MANY);
    const struct connection *blog = &connections[connections_n], *shop = blog + MANY;
    for (int i = 0; i < MANY; i++) ask_anew(ways[way]);
    for (int i = 0; i < MANY; i++) ask_anew(HEAD("GET /v1/changes", LINES WITH(SHOP)));
    assert_int_equal(count_open_from(blog, MANY), MANY / 2);
    assert_int_equal(count_open_from(shop, MANY), MANY / 2);
    assert_int_equal(shop[MANY - 1].status, 503);
    node_free(node);
  }
}

/* Also when streams of its own token have all connections. A command first needs the nonce of a 401. */
TEST(the_right_to_manage_gets_in) {
  start_shared(PLACES);
  const struct connection *streams = &connections[connections_n];
  for (int i = 0; i < PLACES; i++) ask_anew(HEAD("GET /v1/changes", LINES WITH(TOKEN)));
  assert_int_equal(ask_anew(READ_WITH(SHOP))->status, 503);
  assert_int_equal(ask_anew(HEAD("DELETE /v1/tokens/b", ""))->status, 401);
  assert_int_equal(ask_anew(HEAD("DELETE /v1/tokens/b", WITH(TOKEN)))->status, 204);
  for (int i = 0; i < 2 * RESERVED_GUESTS_MAX; i++) assert_int_equal(ask_anew(READ_WITH(TOKEN))->status, 200);
  assert_int_equal(count_open_from(streams, PLACES), PLACES);
  node_free(node);
}

TEST(streams_without_a_token_give_way) {
  start_shared(PLACES);
  change_tokens("PUT", "/anyone", "{\"may\":\"read\"}");
  now_ms += ASKS_AGAIN_MS;
  const struct connection *streams = &connections[connections_n];
  for (int i = 0; i < PLACES; i++) ask_anew(HEAD("GET /v1/changes", LINES));
  assert_int_equal(ask_anew(HEAD("GET /v1/changes", LINES))->status, 503);
  assert_int_equal(ask_anew(READ)->status, 404);
  for (int i = 1; i < PLACES; i++)
    assert_int_equal(ask_anew(HEAD("GET /v1/changes", LINES WITH(SHOP)))->status, 200);
  assert_int_equal(count_open_from(streams, PLACES), 0);
  node_free(node);
}

/* ---- Long requests ---- */

static void leave(struct connection *c) {
  tell(NODE_CLOSED, c->stream, NULL);
  c->stream = NULL;
}

/* Stalled clients of the blog have all slots. Its next requests wait, and those of other tokens do not. */
TEST(tokens_share_the_long_requests) {
  static const struct {
    int max;
    const char *held, *of_blog, *of_shop;
  } kinds[] = {
      {JOBS_OF_A_KIND_MAX, HEAD("GET /v1/collections/blog", LINES WITH(BLOG)),
       HEAD("GET /v1/collections/blogs", LINES WITH(BLOG)), HEAD("GET /v1/collections", LINES WITH(SHOP))},
      {JOBS_OF_A_KIND_MAX, HEAD("GET /v1/collections/blog?text:exists=true", LINES WITH(BLOG)),
       HEAD("GET /v1/collections/blogs?consistency=stale", "Accept: text/csv\r\n" WITH(BLOG)),
       HEAD("GET /v1/collections/shop?n:eq=1", LINES WITH(SHOP))},
      {IMPORTS_MAX, IMPORT("blog", BLOG), IMPORT("blog", BLOG) "0\r\n\r\n", IMPORT("shop", SHOP) "0\r\n\r\n"},
  };
  for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++) {
    start_shared(CONNECTIONS_MAX);
    tell_memory(UINT32_MAX, UINT32_MAX);
    struct connection *held = &connections[connections_n];
    for (int i = 0; i < kinds[k].max; i++) hold(kinds[k].held);
    const struct connection *overdue = ask_anew(kinds[k].of_blog);
    expect_answers(ask_anew(kinds[k].of_shop), 1);
    tick(QUEUE_DEADLINE_MS / 1000 - 1);
    assert_int_equal(ask_anew(kinds[k].of_blog)->status, 503);
    assert_int_equal(overdue->status, 0);
    tick(2);
    assert_true(overdue->status == 503 && overdue->answers_n == 1);

    const struct connection *waiting = ask_anew(kinds[k].of_blog);
    assert_int_equal(waiting->status, 0);
    assert_int_equal(count_open_from(held, kinds[k].max), kinds[k].max);
    leave(held);
    expect_answers(waiting, 1);
    node_free(node);
  }
}

/* Sends a request on each of n new connections, all in one turn. */
static struct connection *ask_at_once(int n, const char *request) {
  struct connection *first = &connections[connections_n];
  for (int i = 0; i < n; i++) come();
  end_turn();
  for (int i = 0; i < n; i++) tell(NODE_RECEIVED, first[i].stream, request);
  end_turn();
  return first;
}

#define SLOW_LIST(query) HEAD("GET /v1/collections/blog?q=word" query, WITH(BLOG))
#define QUICK_LIST HEAD("GET /v1/collections/blogs?n:eq=1&sort=-created&limit=20", WITH(BLOG))

TEST(no_request_of_a_burst_is_refused) {
  static const struct {
    int n;
    const char *request;
  } bursts[] = {
      {CONNECTIONS_MAX - 10, QUICK_LIST},
      {CONNECTIONS_MAX - 10, SMALL_PATCH("blogs?n:eq=1&limit=all", WITH(BLOG))},
      {CONNECTIONS_MAX - 10, HEAD("GET /v1/collections/blog?sort=n&fields=n", WITH(BLOG))},
      {JOBS_OF_A_KIND_MAX + 10, SLOW_LIST("&group=n&consistency=stale")},
  };
  for (size_t b = 0; b < sizeof bursts / sizeof *bursts; b++) {
    start_shared(CONNECTIONS_MAX);
    struct bytes put = {0}; /* a scan of this document takes a few slices */
    bytes_printf(&put, HEAD("PUT /v1/collections/blog/large",
                            JSON "Content-Length: 60009\r\n" WITH(BLOG)) "{\"a\":[0");
    for (int i = 0; i < 30000; i++) bytes_append_string(&put, ",0");
    bytes_append_string(&put, "]}");
    expect_answers(ask_anew(bytes_text(&put)), 1);
    bytes_close(&put);
    tell_memory(MEMORY / 2, MEMORY / 2);
    const struct connection *c = ask_at_once(bursts[b].n, bursts[b].request);
    for (int i = 0; i < bursts[b].n; i++) expect_answers(&c[i], 1);
    node_free(node);
  }
}

TEST(a_quick_list_needs_no_slot) {
  enum { SLOW = JOBS_OF_A_KIND_MAX + 10 };
  start_shared(CONNECTIONS_MAX);
  const struct connection *slow = ask_at_once(SLOW, SLOW_LIST(""));
  settle();
  expect_answers(ask_anew(QUICK_LIST), 1);
  for (int i = 0; i < SLOW; i++) assert_int_equal(slow[i].answers_n, 0);
  node_free(node);
}

TEST(a_refusal_does_not_wait_for_the_running_scans) {
  start_shared(CONNECTIONS_MAX);
  ask_at_once(JOBS_OF_A_KIND_MAX + 10, SLOW_LIST(""));
  settle(), settle(); /* a turn has one slice, and the queue begins when all slots are taken */
  now_ms += QUEUE_TOO_LONG_MS;
  assert_int_equal(ask_anew(SLOW_LIST("&consistency=stale"))->status, 503);
  node_free(node);
}

/* The second write fails if the client has gone, and the shell then closes the connection. */
TEST(a_list_writes_to_a_client_that_has_ended_its_input) {
  start_shared(CONNECTIONS_MAX);
  struct connection *c = ask_at_once(8, SLOW_LIST("&consistency=stale"));
  assert_false(c->stream->paused);
  tell(NODE_ENDED, c->stream, NULL);
  tick(1);
  assert_string_equal(c->start, "HTT");
  for (int i = 0; i < 1000 && is_open(c); i++) settle();
  assert_string_equal(c->start, "HTTP/1.1 200 OK");
  node_free(node);
}

/* Each validator takes about ten times the document's megabyte. */
TEST(validators_wait_for_memory) {
  enum { DOCUMENTS = 6 };
  struct connection *patchers[DOCUMENTS];
  char request[300];
  start_shared(CONNECTIONS_MAX);
  for (int i = (int)strlen("{'text':"); i < BODY_BYTES - 2; i++) document[i] = i % 2 == 0 ? ',' : '0';
  document[strlen("{'text':")] = '[';
  document[BODY_BYTES - 2] = ']';
  for (int i = 0; i < DOCUMENTS; i++) {
    snprintf(request, sizeof request, UPLOAD("shop/%d", WITH(SHOP)), i);
    upload(request);
  }
  ask_anew(
      HEAD("PUT /v1/collections/shop/schema/current?existing=keep", JSON
           "Content-Length: 47\r\n" WITH(SHOP)) "{\"properties\":{\"text\":{\"items\":{\"minimum\":1}}}}");
  tick(1);
  const size_t before = used_bytes();
  for (int i = 0; i < DOCUMENTS; i++) {
    snprintf(request, sizeof request, SMALL_PATCH("shop/%d", WITH(SHOP)), i);
    ask(patchers[i] = come(), request);
  }
  for (int i = 0; i < DOCUMENTS; i++) {
    for (int turns = 0; turns < 1000 && patchers[i]->answers_n == 0; turns++) {
      settle();
      assert_true(used_bytes() < before + BOUND);
    }
    assert_int_equal(patchers[i]->status, 422);
  }
  node_free(node);
}

enum { INDEXES_LEFT = 64 };

/* Asks for that many indexes in one turn, and returns how many were declared. */
static int declare_indexes(const char *collection, const char *token) {
  const struct connection *c = &connections[connections_n];
  int declared_n = 0;
  for (int i = 0; i < INDEXES_LEFT; i++) {
    char request[200];
    snprintf(request, sizeof request, HEAD("PUT /v1/collections/%s%d/indexes/n", WITH("%s")), collection, i,
             token);
    tell(NODE_RECEIVED, come()->stream, request);
  }
  tick(1);
  for (int i = 0; i < INDEXES_LEFT; i++) {
    assert_true(c[i].status == 201 || c[i].status == 409);
    declared_n += c[i].status == 201;
  }
  return declared_n;
}

TEST(tokens_share_the_indexes) {
  start_shared(CONNECTIONS_MAX);
  const struct connection *filler = come();
  for (int i = 0; i < STORE_INDEXES_MAX - INDEXES_LEFT; i++) {
    char request[200];
    snprintf(request, sizeof request, HEAD("PUT /v1/collections/other%d/indexes/n", WITH(TOKEN)), i);
    tell(NODE_RECEIVED, filler->stream, request);
    tick(1);
  }
  assert_int_equal(declare_indexes("blog", BLOG), 32);
  assert_int_equal(declare_indexes("shop", SHOP), 16);
  assert_int_equal(declare_indexes("c", TOKEN), 16);
  node_free(node);
}

/* Each small patch has a response of a megabyte. Patches wait until there is memory for it. */
TEST(patches_of_a_large_document_wait_for_memory) {
  enum { CLIENTS = 40 };
  struct connection *patchers[CLIENTS];
  int answered_n = 0;
  start_shared(CONNECTIONS_MAX);
  for (int i = 0; i < CLIENTS; i++) {
    patchers[i] = come();
    patchers[i]->reads = false;
    patchers[i]->is_cut = true;
  }
  end_turn();
  for (int i = 0; i < CLIENTS; i++)
    tell(NODE_RECEIVED, patchers[i]->stream,
         HEAD("PATCH /v1/collections/blog/large", JSON "Content-Length: 2\r\n" WITH(BLOG)) "{}");
  for (int i = 0; i < 20; i++) settle();
  for (int i = 0; i < CLIENTS; i++) answered_n += patchers[i]->answers_n;
  assert_in_range(answered_n, 1, BOUND / BODY_BYTES);
  for (int i = 0; i < CLIENTS; i++) patchers[i]->reads = true;
  for (int i = 0; i < CLIENTS; i++) {
    for (int turns = 0; turns < 100 && patchers[i]->answers_n == 0; turns++) settle();
    assert_int_equal(patchers[i]->status, 200);
  }
  node_free(node);
}

/* ---- Memory that views keep ---- */

enum { SHORT_LEFT = MEMORY / 32 * 3, LARGE_N = 8 }; /* views may keep a 64th of the memory */

static void write_large_documents(void) {
  for (int i = 0; i < LARGE_N; i++) {
    char head[300];
    snprintf(head, sizeof head, UPLOAD("blog/%d", WITH(BLOG)), i);
    assert_in_range(upload(head), 200, 201);
  }
}

/* The last request has a view too, but waits behind the unread response before it. */
TEST(readers_are_ended_only_if_their_views_keep_too_much) {
  static const char *const requests[] = {
      HEAD("GET /v1/collections", LINES WITH(TOKEN)), HEAD("GET /v1/collections/blog", LINES WITH(BLOG)),
      HEAD("GET /v1/collections/blog?text:exists=true", LINES WITH(BLOG)),
      HEAD("GET /v1/collections/blog", "Accept: text/csv\r\n" WITH(BLOG)),
      HEAD("GET /v1/collections/blog/large", WITH(BLOG))
          HEAD("GET /v1/collections/blog?sort=n&limit=1&consistency=stale", WITH(BLOG))};
  enum { READERS = sizeof requests / sizeof *requests };
  struct connection *readers[READERS];
  start_shared(CONNECTIONS_MAX);
  write_large_documents();
  for (int i = 0; i < READERS; i++) readers[i] = hold(requests[i]);
  for (int i = 0; i < 10; i++) settle();
  tell_memory(MEMORY, SHORT_LEFT);
  settle();
  tell_memory(MEMORY, MEMORY / 2);
  write_large_documents();
  tell_memory(MEMORY, MEMORY / 2);
  settle();
  for (int i = 0; i < READERS; i++) assert_true(is_open(readers[i]) && readers[i]->answers_n == 1);

  const struct connection *newer = hold(requests[0]);
  tell_memory(MEMORY, SHORT_LEFT);
  settle();
  for (int i = 0; i < READERS - 1; i++) assert_false(is_open(readers[i]));
  assert_true(is_open(newer));
  readers[READERS - 1]->reads = true;
  settle();
  assert_true(readers[READERS - 1]->answers_n == 2 && readers[READERS - 1]->status == 503);
  node_free(node);
}

TEST(lists_wait_for_a_transaction_that_has_no_copy_of_the_indexes) {
  struct bytes body = {0}, request = {0};
  start_shared(CONNECTIONS_MAX);
  assert_int_equal(ask_anew(HEAD("PUT /v1/collections/blogs/indexes/n", WITH(BLOG)))->status, 201);
  for (int deletes = 0; deletes <= 1; deletes++) {
    body.n = request.n = 0;
    for (int i = 0; i < COMMAND_TRANSACTION_MAX; i++)
      bytes_printf(&body, "%s{\"path\":\"blogs/%d\",\"method\":%s}", i == 0 ? "{\"operations\":[" : ",", i,
                   deletes ? "\"delete\"" : "\"put\",\"body\":{\"n\":1}");
    bytes_printf(&request, HEAD("POST /v1/transactions", JSON "Content-Length: %zu\r\n" WITH(BLOG)) "%s]}",
                 body.n + 2, bytes_text(&body));
    if (deletes) tell_memory(MEMORY, MEMORY / 16);
    struct connection *writer = come(), *reader = come();
    int waits_n = 0;
    send_some(writer, bytes_text(&request), request.n);
    for (int i = 0; i < 1000 && writer->answers_n == 0; i++) {
      const int answers_n = reader->answers_n;
      ask(reader, HEAD("GET /v1/collections/blogs?n:eq=1&limit=1&consistency=stale", WITH(BLOG)));
      if (reader->answers_n > answers_n) continue;
      waits_n++;
      expect_answers(reader, answers_n + 1);
      assert_int_equal(writer->answers_n, 1);
    }
    expect_answers(writer, 1);
    assert_int_equal(waits_n, deletes);
  }
  bytes_close(&body);
  bytes_close(&request);
  node_free(node);
}

TEST(the_status_of_the_node_does_not_wait_for_memory) {
  static const char *const requests[] = {
      HEAD("GET /v1/activity", WITH(TOKEN)), HEAD("GET /metrics", WITH(TOKEN)),
      HEAD("GET /v1/cluster", WITH(TOKEN)), HEAD("GET /readyz", WITH(TOKEN))};
  start_shared(CONNECTIONS_MAX);
  for (int i = 0; i < 40; i++) hold(HEAD("GET /v1/collections/blog/large", WITH(TOKEN)));
  settle();
  assert_int_equal(ask_anew(READ_WITH(TOKEN))->answers_n, 0);
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
    assert_int_equal(ask_anew(requests[i])->status, 200);
  node_free(node);
}
