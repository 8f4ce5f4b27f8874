#include "requests/way_back.h"

#include "terminal/clock.h"

#include <stdio.h>

enum { REQUEST_MS = 1000 };

/* For each protocol version, the last release that lacks it. */
static const char *const LAST_RELEASE_WITHOUT[] = {
    [PROTOCOL_SCHEMAS] = "0.2.0", [PROTOCOL_SEARCH] = "0.3.0",     [PROTOCOL_STRICT_SCHEMAS] = "0.5.0",
    [PROTOCOL_TABLES] = "0.6.0",  [PROTOCOL_REFERENCES] = "0.7.0", [PROTOCOL_OLD_NAMES] = "0.9.0",
    [PROTOCOL_VERSION] = "0.10.0",
};
_Static_assert(sizeof LAST_RELEASE_WITHOUT / sizeof *LAST_RELEASE_WITHOUT == PROTOCOL_VERSION + 1,
               "a new protocol version needs its release here");

struct way_back way_back_of_view(const struct cluster_view *view) {
  /* A follower learns the version of a new cluster only with the first write. */
  if (view->protocol.n == PROTOCOL_OF_NEW_CLUSTERS && view->data_bytes.n == 0) return (struct way_back){0};
  struct way_back way = {.version = view->protocol.n, .version_max = PROTOCOL_VERSION};
  for (size_t i = 0; i < view->members_n; i++)
    if (view->members[i].protocol.known)
      way.version_max = smaller_of(way.version_max, view->members[i].protocol.n);
  return way;
}

struct way_back way_back_request(struct client *client) {
  struct way_back way = {0};
  if (!client_ask_briefly(client, "/v1/cluster", clock_stretch_ms(REQUEST_MS))) return way;

  struct cluster_view view;
  if (cluster_view_parse(&view, slice_of_bytes(&client->reply.body)) == 0) way = way_back_of_view(&view);
  cluster_view_close(&view);
  return way;
}

uint64_t way_back_version_of_schema(bool is_strict, bool is_table, bool is_extended) {
  if (is_extended) return PROTOCOL_EXTENDED_TABLES;
  if (is_table) return PROTOCOL_TABLES;
  return is_strict ? PROTOCOL_STRICT_SCHEMAS : PROTOCOL_SCHEMAS;
}

void way_back_append_warning(struct way_back way, uint64_t needed_version, const char *change,
                             struct bytes *out) {
  if (way.version == 0 || needed_version <= way.version || needed_version > way.version_max) return;
  if (LAST_RELEASE_WITHOUT[needed_version] == NULL) return;
  bytes_printf(out, "After this %s, the cluster cannot go back to Coracle %s\n", change,
               LAST_RELEASE_WITHOUT[needed_version]);
}

void way_back_warn(const struct client *client, struct way_back way, uint64_t needed_version) {
  struct bytes line = {0};
  way_back_append_warning(way, needed_version, "change", &line);
  fflush(stdout); /* both streams may go to one file */
  if (line.n > 0) fprintf(stderr, "coracle %s: warning: %s", client->command, bytes_text(&line));
  bytes_close(&line);
}
