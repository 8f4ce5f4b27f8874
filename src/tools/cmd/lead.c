/* `coracle lead [NAME]` transfers leadership to another member, and waits until that member leads. */
#include "cmd/lead.h"

#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "terminal/clock.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  POLL_INTERVAL_MS = 100,
  NEW_LEADER_TIMEOUT_MS = 10000, /* how long to wait until a new leader is known */
};

struct lead_options {
  struct client_options client;
  const char *name; /* the name or id of the next leader; NULL lets the leader choose */
};

/* Sets *next to the member called `name`, if not NULL. Fails if leadership cannot be transferred to it. */
static bool resolve_transfer_target(struct client *client, const struct cluster_view *view, const char *name,
                                    const struct cluster_member **next) {
  if (view->leader[0] == '\0')
    return client_fail(
        client, "the cluster has no leader, so leadership cannot be transferred; see 'coracle status'");
  if (name == NULL) return true;
  *next = client_find_member(client, view, name);
  if (*next == NULL) return false;
  if (!(*next)->votes)
    return client_fail(client, "%s is a %s: only a voter can lead. %s", (*next)->name,
                       cluster_text_role(*next), (*next)->waits_for);
  return (*next)->contact != CLUSTER_CONTACT_SILENT ||
         client_fail(client, "%s is out of contact with the leader; start it, or choose another node",
                     (*next)->name);
}

/* Asks the leader to transfer leadership. Also returns true if the outcome is unknown (503 or 504), because a
 * leader that has stepped down may be unable to confirm the transfer. */
static bool request_transfer(struct client *client, const struct cluster_member *next) {
  json_t *wanted = next != NULL ? json_pack("{s:s}", "name", next->name) : NULL;
  char *json = wanted != NULL ? json_dumps(wanted, JSON_COMPACT) : NULL;
  const bool is_done = client_request(client, "POST", "/v1/cluster/leader", json);
  const int status = client->reply.status;
  free(json);
  json_decref(wanted);
  if (is_done || status == 503 || status == 504) return true;
  if (next == NULL || status != 409) return false;

  /* The target may have been too far behind to take over within an election timeout; if so, say that. */
  struct cluster_view view;
  char error[sizeof client->error];
  memcpy(error, client->error, sizeof error);
  const struct cluster_member *now =
      client_find_leader(client, &view) ? cluster_view_member(&view, next->id) : NULL;
  if (now != NULL && now->match.known && now->match.n < view.commit.n)
    client_fail(client, "%s %s is %" PRIu64 " log entries behind: try again when it has caught up.", error,
                now->name, view.commit.n - now->match.n);
  else
    client_fail(client, "%s", error);
  cluster_view_close(&view);
  return false;
}

/* Waits until the leader's id differs from `before`, and stores the cluster's new status in *view. */
static bool wait_for_new_leader(struct client *client, const char *before, struct cluster_view *view) {
  const uint64_t until_ms = clock_now_ms() + (uint64_t)clock_stretch_ms(NEW_LEADER_TIMEOUT_MS);
  for (;;) {
    const bool has_view = client_find_leader(client, view);
    if (has_view && view->leader[0] != '\0' && strcmp(view->leader, before) != 0) return true;
    if (clock_now_ms() >= until_ms)
      return client_fail(client, "no new leader was elected within %d s; see 'coracle status'",
                         clock_stretch_ms(NEW_LEADER_TIMEOUT_MS) / 1000);
    cluster_view_close(view);
    clock_pause_ms(POLL_INTERVAL_MS);
  }
}

bool lead_hand_over(struct client *client, const struct cluster_view *view) {
  struct cluster_view after = {0};
  const bool is_done = request_transfer(client, NULL) && wait_for_new_leader(client, view->leader, &after);
  cluster_view_close(&after);
  return is_done;
}

static void print_leader(const struct lead_options *options, const struct cluster_view *view,
                         uint64_t took_ms, bool is_new) {
  const struct cluster_member *leader = cluster_view_member(view, view->leader);
  const char *name = leader != NULL ? leader->name : view->leader;
  if (options->client.output == CLIENT_JSON) {
    json_t *object = json_pack("{s:s,s:I,s:I}", "leader", name, "term", (json_int_t)view->term.n, "took_ms",
                               (json_int_t)took_ms);
    json_dumpf(object, stdout, JSON_COMPACT);
    fputs("\n", stdout);
    json_decref(object);
  } else if (is_new) {
    printf("%s is now the leader, after %" PRIu64 " ms\n", name, took_ms);
  } else {
    printf("%s is already the leader\n", name);
  }
}

static bool transfer_leadership(struct client *client, const void *values) {
  const struct lead_options *options = values;
  const struct cluster_member *next = NULL;
  struct cluster_view before, after = {0};
  bool is_done =
      client_find_leader(client, &before) && resolve_transfer_target(client, &before, options->name, &next);
  if (is_done && next != NULL && next->leads) {
    print_leader(options, &before, 0, false);
  } else if (is_done) {
    const uint64_t begin_ms = clock_now_ms();
    is_done = request_transfer(client, next);
    /* Stop timing now if status 200 confirmed the transfer; otherwise stop when a new leader is seen. */
    const uint64_t confirmed_ms = client->reply.status == 200 ? clock_now_ms() : 0;
    is_done = is_done && wait_for_new_leader(client, before.leader, &after);
    if (is_done)
      print_leader(options, &after, (confirmed_ms != 0 ? confirmed_ms : clock_now_ms()) - begin_ms, true);
  }
  cluster_view_close(&before);
  cluster_view_close(&after);
  return is_done;
}

int lead_command(int argc, char **argv) {
  static const struct option table[] = {CLIENT_OPTIONS(struct lead_options)};
  static const struct option_command command = {
      .name = "lead",
      .help = &LEAD_HELP,
      .summary = "Transfers leadership to the member with the given name or id, or by default to the most "
                 "up-to-date follower, and waits until that member leads. Writes pause for a few "
                 "milliseconds. A leader that is shut down transfers leadership by itself.",
      OPTION_TABLE(table),
      .argument = "[NAME]",
      .argument_offset = offsetof(struct lead_options, name),
  };
  return client_run_subcommand(&command, argc, argv, &(struct lead_options){0}, transfer_leadership);
}
