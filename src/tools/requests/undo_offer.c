#include "requests/undo_offer.h"

#include "base/protocol.h"
#include "terminal/clock.h"

#include <inttypes.h>
#include <stdio.h>

enum { REQUEST_MS = 2000 };

static bool ask_briefly(struct client *client, const char *path) {
  return client_ask_briefly(client, path, clock_stretch_ms(REQUEST_MS));
}

uint64_t undo_offer_read_revision(struct client *client) {
  /* A list is a linearizable read, and needs no right to any one collection. */
  return ask_briefly(client, "/v1/collections?limit=1") ? client->reply.revision : 0;
}

void undo_offer_append_options(uint64_t before, uint64_t after, struct slice tables, enum undo_scope scope,
                               struct bytes *out) {
  /* With the equals sign, a name that begins with a hyphen is no option. No name needs quotes. */
  bytes_printf(out, " --declarations --to %" PRIu64 " --until %" PRIu64 " --tables=%.*s %s", before, after,
               (int)tables.n, tables.at, scope == UNDO_WITH_BULK ? "--only-bulk" : "--keep-writes");
}

void undo_offer_append_series(const struct past_series *series, uint64_t revision, struct bytes *out) {
  const struct slice tables = slice_of_bytes(&series->collections);
  if (series->is_load) {
    bytes_printf(out,
                 " --change %" PRIu64 " --declarations --to %" PRIu64 " --until %" PRIu64 " --tables=%.*s",
                 revision, series->since, series->until, (int)tables.n, tables.at);
    return;
  }
  const bool has_writes = series->has_drop || series->has_undo_writes;
  undo_offer_append_options(series->since, series->until, tables,
                            has_writes ? UNDO_WITH_BULK : UNDO_ONLY_DECLARATIONS, out);
}

/* Returns false if the cluster does not answer, or keeps no history. The caller closes the view. */
static bool has_history(struct client *client, struct cluster_view *view) {
  return ask_briefly(client, "/v1/cluster") &&
         cluster_view_parse(view, slice_of_bytes(&client->reply.body)) == 0 && !view->has_history_off;
}

static void print_command(const struct client *client, const struct cluster_view *view, struct bytes *words) {
  append_connection_options(client, view, words);
  fflush(stdout); /* the result comes first */
  fprintf(stderr, "To undo this, run on a node's host:\n  coracle undo%s\n", bytes_text(words));
  if (cluster_view_has_full_disk(view)) fputs(UNDO_FULL_DISK_WARNING, stderr);
}

void undo_offer_print(struct client *client, uint64_t before, struct slice tables, enum undo_scope scope) {
  if (before == 0) return;
  struct bytes words = {0};
  if (client->change.revision != 0) {
    bytes_printf(&words, " %" PRIu64, client->change.revision);
  } else {
    const uint64_t after = undo_offer_read_revision(client);
    if (after <= before) return;
    undo_offer_append_options(before, after, tables, scope, &words);
  }

  struct cluster_view view = {0};
  if (has_history(client, &view)) print_command(client, &view, &words);
  cluster_view_close(&view);
  bytes_close(&words);
}

void undo_offer_print_write(struct client *client, uint64_t revision) {
  struct cluster_view view = {0};
  struct bytes words = {0};
  if (has_history(client, &view) && view.protocol.n >= PROTOCOL_ORIGINS) {
    /* An older log cannot tell this import from one that has declared its tables. */
    const bool is_short = view.protocol.n >= PROTOCOL_WHOLE_CHANGES;
    bytes_printf(&words, " %s%" PRIu64, is_short ? "" : "--change ", revision);
    print_command(client, &view, &words);
  }
  cluster_view_close(&view);
  bytes_close(&words);
}
