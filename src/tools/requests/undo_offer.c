#include "requests/undo_offer.h"

#include "offline/past.h"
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

void undo_offer_add_table(struct bytes *tables, struct slice name) {
  if (past_list_has(slice_of_bytes(tables), name)) return;
  bytes_printf(tables, "%s%.*s", tables->n > 0 ? "," : "", (int)name.n, name.at);
}

void undo_offer_append_options(uint64_t before, uint64_t after, struct slice tables, enum undo_scope scope,
                               struct bytes *out) {
  /* With the equals sign, a name that begins with a hyphen is no option. No name needs quotes. */
  bytes_printf(out, " --declarations --to %" PRIu64 " --until %" PRIu64 " --tables=%.*s %s", before, after,
               (int)tables.n, tables.at, scope == UNDO_WITH_BULK ? "--only-bulk" : "--keep-writes");
}

void undo_offer_print(struct client *client, uint64_t before, struct slice tables, enum undo_scope scope) {
  const uint64_t after = before != 0 ? undo_offer_read_revision(client) : 0;
  if (after <= before || !ask_briefly(client, "/v1/cluster")) return;
  struct cluster_view view = {0};
  if (cluster_view_parse(&view, slice_of_bytes(&client->reply.body)) == 0 && !view.has_history_off) {
    struct bytes text = {0};
    undo_offer_append_options(before, after, tables, scope, &text);
    append_connection_options(client, &view, &text);
    fflush(stdout); /* the result comes first */
    fprintf(stderr, "To undo this, run on a node's host:\n  coracle undo%s\n", bytes_text(&text));
    if (cluster_view_has_full_disk(&view)) fputs(UNDO_FULL_DISK_WARNING, stderr);
    bytes_close(&text);
  }
  cluster_view_close(&view);
}
