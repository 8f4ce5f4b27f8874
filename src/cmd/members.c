/* The commands for the members of a cluster: `coracle members`, `remove` and `resize`. */
#include "cli/clock.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "http/response.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  VOTERS_MAX = 16,
  LOOK_MS = 100,    /* between two looks at the progress of a change */
  NOBODY_MS = 2000, /* for a node that is just joining, where no other could get a vote */
};

struct membership_options {
  struct client_options client;
  enum client_output output;
  uint64_t wait_ms;
  bool yes;
  const char *argument;
};

/* ---- members ---- */

int members_command(int argc, char **argv) {
  static const struct option table[] = {
      CLIENT_OPTIONS(struct membership_options),
      CLIENT_OPTION_OUTPUT(struct membership_options),
  };
  static const struct option_command command = {
      .name = "members",
      .summary = "Shows who is in a cluster: each member's name, id, role and HTTP address, whether the "
                 "leader hears it, and the last entry of the log that it has. Below: how many members are to "
                 "vote, how many do, and how many of those may fail before writes stop. How they do is told "
                 "by 'coracle status'.",
      .options = table,
      .options_n = sizeof table / sizeof *table,
  };
  struct membership_options options = {0};
  int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;

  struct client client;
  struct cluster_view view;
  struct bytes text = {0};
  client_open(&client, command.name, &options.client);
  if (!client_look(&client, &view)) {
    status = client_refused(&client);
  } else {
    if (options.output == CLIENT_JSON) {
      client_print_json(slice_of_bytes(&view.body));
    } else {
      cluster_text_members(&view, &text);
      client_print(&text);
    }
    status = client_finish(&client);
  }
  bytes_close(&text);
  cluster_view_close(&view);
  client_close(&client);
  return status;
}

/* ---- Changes ---- */

static const struct option CHANGE_OPTIONS[] = {
    CLIENT_OPTIONS(struct membership_options),
    CLIENT_OPTION_OUTPUT(struct membership_options),
    {
        .name = "wait-ms",
        .kind = OPTION_NUMBER,
        .offset = offsetof(struct membership_options, wait_ms),
        .value = "MS",
        .initial = "30000",
        .max = 3600000,
        .help = "How long to wait until as many members vote as the size says, in milliseconds; two seconds "
                "at the most while there is no node that could get a vote. Ctrl-C ends the waiting alone.",
    },
    {
        .name = "yes",
        .kind = OPTION_FLAG,
        .offset = offsetof(struct membership_options, yes),
        .help = "Do not ask. Without a terminal nothing is asked either.",
    },
};

enum { CHANGE_OPTIONS_N = sizeof CHANGE_OPTIONS / sizeof *CHANGE_OPTIONS };

/* A change that is on its way. */
struct change {
  const struct membership_options *options;
  struct cluster_view view; /* the last one */
  struct bytes awaited;     /* the last text about votes to come */
};

/* Replaces the view by a newer one, and prints the difference and the votes to come. So a user who ends the
 * command early knows what is still to come. */
static void update(struct change *change, struct cluster_view *view) {
  struct bytes text = {0}, awaited = {0};
  cluster_text_changes(&change->view, view, &text);
  cluster_text_awaited(view, &awaited);
  if (!slice_equal(slice_of_bytes(&awaited), slice_of_bytes(&change->awaited)))
    bytes_append(&text, awaited.data, awaited.n);
  if (change->options->output == CLIENT_TEXT) client_print(&text);
  bytes_close(&text);
  bytes_close(&change->awaited);
  change->awaited = awaited;
  cluster_view_close(&change->view);
  change->view = *view;
}

/* Waits until as many members vote as the size says. A node that does not answer is asked again: the change
 * may take its vote from the leader. */
static bool wait_for_votes(struct client *client, struct change *change) {
  const uint64_t begin_ms = clock_now_ms(), wait_ms = change->options->wait_ms;
  while (change->awaited.n > 0) {
    const bool is_brief = !cluster_text_is_under_way(&change->view) && wait_ms > NOBODY_MS;
    struct cluster_view view;
    if (clock_now_ms() - begin_ms >= (is_brief ? NOBODY_MS : wait_ms)) return false;
    clock_pause_ms(LOOK_MS);
    /* Another node may answer now, and be behind: its view would show old changes as new ones. */
    if (client_look(client, &view) && view.commit.n >= change->view.commit.n)
      update(change, &view);
    else
      cluster_view_close(&view);
  }
  return true;
}

/* Appends what the change takes from nodes that run, for the user to decide; nothing if it takes nothing.
 * False: the change cannot be, and client->why says why. */
typedef bool judge_change(struct client *, const struct membership_options *, const struct cluster_view *,
                          struct bytes *text);

/* Sends a request that changes the members, and waits until the votes have followed. */
static int change_members(const char *command, const struct membership_options *options, judge_change *judge,
                          const char *method, const char *path, const char *json) {
  struct client client;
  struct cluster_view view = {0};
  struct change change = {.options = options};
  struct bytes text = {0};
  int status;
  client_open(&client, command, &options->client);
  /* The difference is told from a view before the change. */
  const bool is_possible = client_look(&client, &change.view) && judge(&client, options, &change.view, &text);
  if (is_possible && text.n > 0 && !options->yes && !client_may_go_on(&client, &text)) {
    status = 1;
  } else if (!is_possible || !client_ask_view(&client, method, path, json, &view)) {
    status = client_refused(&client);
  } else {
    text.n = 0;
    update(&change, &view);
    const bool is_done = wait_for_votes(&client, &change);
    if (options->output == CLIENT_JSON)
      client_print_json(slice_of_bytes(&change.view.body));
    else if (is_done)
      cluster_text_summary(&change.view, &text);
    else if (cluster_text_is_under_way(&change.view))
      bytes_append_string(&text, "The cluster goes on with it by itself; see 'coracle members'.\n");
    client_print(&text);
    status = client_finish(&client);
  }
  bytes_close(&text);
  cluster_view_close(&change.view);
  bytes_close(&change.awaited);
  client_close(&client);
  return status;
}

static bool judge_removal(struct client *client, const struct membership_options *options,
                          const struct cluster_view *view, struct bytes *text) {
  const struct cluster_member *member = client_find_member(client, view, options->argument);
  if (member == NULL) return !cluster_view_is_leaders(view); /* others may not know it yet */
  if (member->leads)
    return client_refuse(client, "%s leads the cluster. Have another node lead first, with 'coracle lead'",
                         member->name);
  if (member->contact == CLUSTER_CONTACT_SILENT) return true;
  const uint64_t may_fail = cluster_view_may_fail(view, member), left = view->voters_n - member->votes;
  uint64_t heard = 0;    /* of the voters that are left */
  bool has_next = false; /* a node that waits gets the vote */
  for (size_t i = 0; i < view->members_n; i++) {
    const struct cluster_member *other = &view->members[i];
    heard += other != member && other->votes && other->contact != CLUSTER_CONTACT_SILENT;
    has_next = has_next || (member->votes && other != member && !other->votes &&
                            other->contact != CLUSTER_CONTACT_SILENT);
  }
  bytes_printf(text, "%s %s. Without it %" PRIu64 " voter%s left, and ", member->name,
               member->contact == CLUSTER_CONTACT_UP ? "is running" : "may be running", left,
               left == 1 ? " is" : "s are");
  if (heard <= left / 2)
    bytes_append_string(text, "too few of them answer for a majority");
  else if (may_fail == 0)
    bytes_append_string(text, "none may fail");
  else
    bytes_printf(text, "%" PRIu64 " may fail", may_fail);
  if (has_next) bytes_append_string(text, " until another node has its vote");
  bytes_append_string(text, ".\nIt stays out until it is started with an empty data directory. To restart or "
                            "upgrade a node, just stop it.\n");
  return true;
}

int remove_command(int argc, char **argv) {
  static const struct option_command command = {
      .name = "remove",
      .summary = "Takes a member that is gone for good out of the cluster, by its name or id, so that it "
                 "counts for no majority any more. A node that waits for its place then gets its vote. "
                 "Asks first if the member is running. Refused where the cluster would lose its majority.",
      .options = CHANGE_OPTIONS,
      .options_n = CHANGE_OPTIONS_N,
      .argument = "NAME_OR_ID",
      .argument_offset = offsetof(struct membership_options, argument),
  };
  struct membership_options options = {0};
  struct bytes path = {0};
  int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  bytes_append_string(&path, "/v1/cluster/members/");
  percent_encode(&path, slice_of(options.argument));
  bytes_append(&path, "", 1);
  status = change_members(command.name, &options, judge_removal, "DELETE", (const char *)path.data, NULL);
  bytes_close(&path);
  return status;
}

static bool read_size(const char *text, uint64_t *size) {
  return slice_to_u64(slice_of(text), size) && *size >= 1 && *size <= VOTERS_MAX;
}

static bool check_resize(const void *values, struct bytes *why) {
  const struct membership_options *options = values;
  uint64_t size;
  if (read_size(options->argument, &size)) return true;
  options_show(options->argument, why);
  bytes_printf(why, " is not a number from 1 to %d", VOTERS_MAX);
  return false;
}

static bool judge_resize(struct client *client, const struct membership_options *options,
                         const struct cluster_view *view, struct bytes *text) {
  uint64_t size = 0, counting = 0;
  (void)client;
  for (size_t i = 0; i < view->members_n; i++) counting += view->members[i].counts;
  if (!read_size(options->argument, &size) || size >= counting) return true;
  const uint64_t fewer = counting - size, may_fail = (size - 1) / 2;
  bytes_printf(text,
               "This takes the vote%s of %" PRIu64 " node%s that work%s. %" PRIu64
               " may fail now, and %" PRIu64 " with a size of %" PRIu64 ".\n",
               fewer == 1 ? "" : "s", fewer, fewer == 1 ? "" : "s", fewer == 1 ? "s" : "", view->may_fail,
               may_fail, size);
  return true;
}

int resize_command(int argc, char **argv) {
  static const struct option_command command = {
      .name = "resize",
      .summary =
          "Sets how many members vote, from 1 to 16. Writes go on while more than half of the voters "
          "are there: of 3 one may fail, of 4 also one, of 5 two. Nodes beyond that number have all "
          "documents too, and wait for a vote. Asks first if nodes that work lose theirs. Refused where "
          "the cluster would lose its majority.",
      .options = CHANGE_OPTIONS,
      .options_n = CHANGE_OPTIONS_N,
      .argument = "N",
      .argument_offset = offsetof(struct membership_options, argument),
      .check = check_resize,
  };
  struct membership_options options = {0};
  uint64_t size;
  char json[40];
  int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON || !read_size(options.argument, &size)) return status;
  snprintf(json, sizeof json, "{\"size\":%" PRIu64 "}", size);
  return change_members(command.name, &options, judge_resize, "PUT", "/v1/cluster/size", json);
}
