/* `coracle lead [NAME]` hands leadership on, and waits until the next node leads. */
#include "cli/clock.h"
#include "client/client.h"
#include "cmd/commands.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  LOOK_MS = 100,
  WAIT_MS = 10000, /* for the next leader, where the last one could not name it */
};

struct lead_options {
  struct client_options client;
  enum client_output output;
  const char *name; /* NULL: the best follower */
};

/* Finds the next leader by its name or id; *next is NULL where the leader is to choose. False: it is known
 * that the request would be in vain, and client->why says why. */
static bool choose(struct client *client, const struct cluster_view *view, const char *name,
                   const struct cluster_member **next) {
  *next = NULL;
  if (view->leader[0] == '\0')
    return client_refuse(client, "there is no leader that could hand on; 'coracle status' tells why");
  if (name == NULL) return true;
  *next = client_find_member(client, view, name);
  if (*next == NULL) return false;
  if (!(*next)->votes)
    return client_refuse(client, "%s is a learner: only a node with a vote can lead. %s", (*next)->name,
                         (*next)->waits_for);
  return (*next)->contact != CLUSTER_CONTACT_SILENT ||
         client_refuse(client, "%s is out of contact with the leader; start it, or take another",
                       (*next)->name);
}

/* Asks the leader to hand on. True when it did, or may have done so: the old leader may be unable to answer.
 */
static bool ask_to_hand_on(struct client *client, const struct cluster_member *next) {
  json_t *wanted = next != NULL ? json_pack("{s:s}", "name", next->name) : NULL;
  char *json = wanted != NULL ? json_dumps(wanted, JSON_COMPACT) : NULL;
  const bool is_done = client_ask(client, "POST", "/v1/cluster/leader", json);
  const int status = client->reply.status;
  free(json);
  json_decref(wanted);
  if (is_done || status == 503 || status == 504) return true;
  if (next == NULL || status != 409) return false;

  /* The node may have been too far behind to take over within an election timeout. */
  struct cluster_view view;
  struct bytes why = client->why;
  client->why = (struct bytes){0};
  if (client_look(client, &view)) {
    const struct cluster_member *now = cluster_view_member(&view, next->id);
    if (now != NULL && now->match.known && now->match.n < view.commit.n)
      bytes_printf(&why, " %s is %" PRIu64 " log entries behind: try again when it has caught up.", now->name,
                   view.commit.n - now->match.n);
  }
  cluster_view_close(&view);
  bytes_close(&client->why);
  client->why = why;
  return false;
}

/* Waits until another node than `before` leads. `view` is then the new leader's, or from a node that knows
 * it. */
static bool wait_for_next(struct client *client, const char *before, struct cluster_view *view) {
  const uint64_t until_ms = clock_now_ms() + WAIT_MS;
  for (;;) {
    const bool seen = client_look(client, view);
    if (seen && view->leader[0] != '\0' && strcmp(view->leader, before) != 0) return true;
    if (clock_now_ms() >= until_ms)
      return client_refuse(client, "no other node leads after %d s", WAIT_MS / 1000);
    cluster_view_close(view);
    clock_pause_ms(LOOK_MS);
  }
}

static void print_leader(const struct lead_options *options, const struct cluster_view *view,
                         uint64_t took_ms, bool is_new) {
  const struct cluster_member *leader = cluster_view_member(view, view->leader);
  const char *name = leader != NULL ? leader->name : view->leader;
  if (options->output == CLIENT_JSON) {
    json_t *object = json_pack("{s:s,s:I,s:I}", "leader", name, "term", (json_int_t)view->term.n, "took_ms",
                               (json_int_t)took_ms);
    json_dumpf(object, stdout, JSON_COMPACT);
    fputs("\n", stdout);
    json_decref(object);
  } else if (is_new) {
    printf("%s leads now, after %" PRIu64 " ms\n", name, took_ms);
  } else {
    printf("%s leads already\n", name);
  }
}

static int hand_on(struct client *client, const struct lead_options *options,
                   const struct cluster_view *view) {
  const struct cluster_member *next;
  struct cluster_view after = {0};
  if (!choose(client, view, options->name, &next)) return client_refused(client);
  if (next != NULL && next->leads) {
    print_leader(options, view, 0, false);
    return client_finish(client);
  }
  const uint64_t begin_ms = clock_now_ms();
  const bool is_asked = ask_to_hand_on(client, next), is_done = client->reply.status == 200;
  uint64_t end_ms = clock_now_ms();
  int status;
  if (is_asked && wait_for_next(client, view->leader, &after)) {
    if (!is_done) end_ms = clock_now_ms();
    print_leader(options, &after, end_ms - begin_ms, true);
    status = client_finish(client);
  } else {
    status = client_refused(client);
  }
  cluster_view_close(&after);
  return status;
}

int lead_command(int argc, char **argv) {
  static const struct option table[] = {
      CLIENT_OPTIONS(struct lead_options),
      {
          .name = "output",
          .kind = OPTION_CHOICE,
          .offset = offsetof(struct lead_options, output),
          .choices = "text|json",
          .initial = "text",
          .help = "For people, or who leads as one JSON object.",
      },
  };
  static const struct option_command command = {
      .name = "lead",
      .summary = "Hands leadership on to the member of that name or id, or without one to the follower whose "
                 "log is the most complete, and waits until it leads. Writes pause for some milliseconds "
                 "meanwhile. A leader that is stopped does the same by itself.",
      .options = table,
      .options_n = sizeof table / sizeof *table,
      .argument = "[NAME]",
      .argument_offset = offsetof(struct lead_options, name),
  };
  struct lead_options options = {0};
  struct client client;
  struct cluster_view view;
  int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  client_open(&client, command.name, &options.client);
  status = client_look(&client, &view) ? hand_on(&client, &options, &view) : client_refused(&client);
  cluster_view_close(&view);
  client_close(&client);
  return status;
}
