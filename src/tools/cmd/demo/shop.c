/* The last part of the tour: a join, a wrong delete and its undo, on the sample shop. The demo runs the
 * commands as child processes, so the user sees their real output.
 *
 * The shop is the backup docs/examples/shop.ndjson, which is compiled into the program. To change it, start
 * an empty node, restore the file, make your changes, and save it again:
 *
 *     coracle restore docs/examples/shop.ndjson
 *     coracle backup docs/examples/shop.ndjson --overwrite
 *
 * If you edit the file instead, restore it with --edited. The backup then renews its checksum. */
#include "cmd/demo/demo.h"

#include "base/shell_word.h"
#include "terminal/clock.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>

extern const unsigned char sample_shop[];
extern const size_t sample_shop_bytes;

enum {
  WORDS_MAX = 16,         /* of a command, with the program, the added options and the final NULL */
  NUMBER_DIGITS_MAX = 20, /* of a revision */
  READ_BYTES = 4096,
  POLL_PAUSE_MS = 5,
  REQUEST_TIMEOUT_MS = 5000,
};

struct shop {
  struct demo_cluster *cluster;
  size_t leader;                /* index of the node that gets all requests */
  struct bytes output;          /* of the last command; owned */
  struct demo_failure *failure; /* not owned */
};

/* Notes why the part has failed. Always false. */
static bool fail(struct shop *shop, const char *expected, const char *seen) {
  shop->failure->expected = expected;
  bytes_append_string(&shop->failure->seen, seen);
  return false;
}

/* ---- Commands ---- */

/* Runs this program with `words`, which end with NULL, and keeps its output. False unless it exits with 0. */
static bool run(struct shop *shop, const char *const words[]) {
  struct demo_cluster *cluster = shop->cluster;
  const struct demo_node *leader = &cluster->nodes[shop->leader];
  const char *argv[WORDS_MAX] = {cluster->program};
  size_t n = 1;
  for (size_t i = 0; words[i] != NULL; i++) argv[n++] = words[i];

  /* The demo's nodes do not have the default ports, and a pipe would get JSON. */
  argv[n++] = "--output=text";
  argv[n++] = "--node";
  argv[n++] = leader->url + strlen("http://");
  assert(n < WORDS_MAX);

  struct process child;
  if (process_start(&child, argv, cluster->environment) != 0)
    return fail(shop, "a command starts", strerror(errno));

  /* The command has its own timeout. Reaping comes before reading, so that its last lines are not lost. */
  shop->output.n = 0;
  for (bool has_ended = false; !has_ended && !demo_cluster_is_stopped(cluster);) {
    char data[READ_BYTES];
    has_ended = process_reap(&child);
    for (size_t got; (got = process_read(&child, data, sizeof data)) > 0;)
      bytes_append(&shop->output, data, got);
    demo_cluster_pause(cluster, POLL_PAUSE_MS);
  }
  process_close(&child);
  if (child.status == 0) return true;

  char how[PROCESS_END_TEXT_MAX];
  shop->failure->expected = "each command exits with status 0";
  bytes_printf(&shop->failure->seen, "coracle %s %s\n%s", words[0],
               process_describe_end(&child, how, sizeof how), bytes_text(&shop->output));
  return false;
}

/* Runs a command, and prints it with its output. */
static bool show(struct shop *shop, const char *const words[]) {
  if (!run(shop, words)) return false;

  struct bytes line = {0};
  bytes_append_string(&line, "coracle");
  for (size_t i = 0; words[i] != NULL; i++) shell_argument_append(&line, slice_of(words[i]));
  narrator_command(shop->cluster->narrator, slice_of_bytes(&line), slice_of_bytes(&shop->output));
  bytes_close(&line);
  return true;
}

/* ---- The shop's data ---- */

static bool load(struct shop *shop) {
  char path[DEMO_PATH_MAX + sizeof "/shop.ndjson"];
  snprintf(path, sizeof path, "%s/shop.ndjson", shop->cluster->directory);

  FILE *file = fopen(path, "we");
  if (file == NULL) return fail(shop, "the shop's backup is created", strerror(errno));
  const bool is_written = fwrite(sample_shop, 1, sample_shop_bytes, file) == sample_shop_bytes;
  const bool is_closed = fclose(file) == 0;
  if (!is_written || !is_closed) return fail(shop, "the shop's backup is written", strerror(errno));

  return run(shop, (const char *[]){"restore", path, "--tables", "customers,products,orders", NULL});
}

/* Appends all documents of the two tables that the delete changes. */
static bool read_documents(struct shop *shop, struct bytes *out) {
  static const char *const tables[] = {"customers", "orders"};
  struct http_client_reply reply = {0};
  bool is_read = true;
  for (size_t i = 0; i < sizeof tables / sizeof tables[0] && is_read; i++) {
    char url[sizeof shop->cluster->nodes[0].url + sizeof "/v1/collections/customers"];
    snprintf(url, sizeof url, "%s/v1/collections/%s", shop->cluster->nodes[shop->leader].url, tables[i]);
    const struct http_client_call call = {
        .method = "GET", .url = url, .timeout_ms = clock_stretch_ms(REQUEST_TIMEOUT_MS)};
    is_read = demo_cluster_request(shop->cluster, shop->leader, &call, &reply) && reply.status == 200;
    bytes_append_slice(out, slice_of_bytes(&reply.body));
  }

  if (!is_read)
    (void)fail(shop, "the leader lists the shop's tables",
               reply.status == 0 ? reply.error : bytes_text(&reply.body));
  http_client_reply_close(&reply);
  return is_read;
}

/* ---- The story ---- */

static bool show_join(struct shop *shop) {
  static const char join[] = "{\"orders\":{\"count\":\"orders\",\"by\":\"customerId\"}}";
  narrator_print(shop->cluster->narrator, NARRATOR_TEXT,
                 "It has customers, products and orders. A join counts each customer's orders:");
  return show(shop, (const char *[]){"list", "customers", "city:eq=Leeds", "--join", join, NULL});
}

static bool show_delete(struct shop *shop) {
  narrator_print(shop->cluster->narrator, NARRATOR_TEXT,
                 "We mean to delete Ada, but the filter also matches Dev. Their orders go too:");
  return show(shop, (const char *[]){"delete", "customers", "--where", "city:eq=Leeds", "--yes", NULL});
}

/* Takes the number from the output of the last command, as a user does. */
static bool show_undo(struct shop *shop) {
  static const char command[] = "coracle undo ";
  const char *printed = strstr(bytes_text(&shop->output), command);
  const char *digits = printed != NULL ? printed + strlen(command) : "";
  const size_t digits_n = strspn(digits, "0123456789");
  if (digits_n == 0 || digits_n > NUMBER_DIGITS_MAX)
    return fail(shop, "the delete prints the number that undoes it", bytes_text(&shop->output));

  char number[NUMBER_DIGITS_MAX + 1];
  snprintf(number, sizeof number, "%.*s", (int)digits_n, digits);
  narrator_print(shop->cluster->narrator, NARRATOR_TEXT, "The printed number takes the whole mistake back:");
  return show(shop, (const char *[]){"undo", number, "--yes", NULL});
}

bool demo_shop_show(struct demo_cluster *cluster, size_t leader, int pause_ms, struct demo_failure *failure) {
  struct shop shop = {.cluster = cluster, .leader = leader, .failure = failure};
  struct bytes original = {0}, damaged = {0}, restored = {0};
  bool is_fine = false;

  if (!load(&shop) || !read_documents(&shop, &original) || !show_join(&shop)) goto done;
  demo_cluster_pause(cluster, pause_ms);
  if (!show_delete(&shop) || !read_documents(&shop, &damaged)) goto done;
  demo_cluster_pause(cluster, pause_ms);
  if (!show_undo(&shop) || !read_documents(&shop, &restored)) goto done;

  if (damaged.n >= original.n)
    (void)fail(&shop, "the delete removes documents", "the tables are as large as before");
  else if (!slice_equal(slice_of_bytes(&restored), slice_of_bytes(&original)))
    (void)fail(&shop, "the undo brings back every document as it was", bytes_text(&restored));
  else
    is_fine = true;

done:
  bytes_close(&original);
  bytes_close(&damaged);
  bytes_close(&restored);
  bytes_close(&shop.output);
  return is_fine;
}
