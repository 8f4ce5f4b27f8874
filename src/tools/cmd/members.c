/* The commands for the members of a cluster: `coracle members`, `remove` and `resize`. */
#include "client/client.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "cmd/lead.h"
#include "http/response.h"
#include "terminal/clock.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
  VOTERS_MAX = 16,
  POLL_INTERVAL_MS = 100,      /* time between two requests for the progress of a change */
  NO_CANDIDATE_WAIT_MS = 2000, /* how long to wait for a node to join if no learner can be promoted */
};

struct membership_options {
  struct client_options client;
  uint64_t wait_ms;
  bool yes;
  const char *argument;          /* the size, or the member that is being removed */
  struct option_arguments names; /* of all members to remove */
  bool has_more;                 /* another removal follows, so this one prints no result */
};

/* ---- coracle members ---- */

static bool list_members(struct client *client, const void *values) {
  const struct membership_options *options = values;
  struct cluster_view view;
  struct bytes text = {0};
  const bool has_view = client_find_leader(client, &view);
  if (has_view && options->client.output == CLIENT_JSON)
    client_print_json(slice_of_bytes(&view.body));
  else if (has_view)
    cluster_text_members(&view, &text);
  client_print(&text);
  bytes_close(&text);
  cluster_view_close(&view);
  return has_view;
}

int members_command(int argc, char **argv) {
  static const struct option table[] = {CLIENT_OPTIONS(struct membership_options)};
  static const struct option_command command = {
      .name = "members",
      .help = &MEMBERS_HELP,
      .summary =
          "Lists the members of a cluster: name, id, role, HTTP address, contact with the leader, and last "
          "log entry. A summary follows: the configured number of voters, the actual number, and how many "
          "voters may fail before writes stop. For the cluster's health, see 'coracle status'.",
      OPTION_TABLE(table),
  };
  return client_run_subcommand(&command, argc, argv, &(struct membership_options){0}, list_members);
}

/* ---- coracle remove and coracle resize ---- */

static const struct option CHANGE_OPTIONS[] = {
    CLIENT_OPTIONS(struct membership_options),
    {
        NUMBER_OPTION("wait-ms", "MS", offsetof(struct membership_options, wait_ms)),
        .initial = "30000",
        .max = 3600000,
        .help = "How long to wait until the number of voters reaches the configured cluster size, in "
                "milliseconds. If no node is available to become a voter, the command waits at most two "
                "seconds. Ctrl-C stops the waiting, but not the change.",
    },
    {
        FLAG_OPTION("yes", offsetof(struct membership_options, yes)),
        .help = "Do not ask for confirmation. Without a terminal the command never asks.",
    },
};

struct membership_change {
  const struct membership_options *options;
  struct cluster_view view; /* the most recently fetched cluster status */
  struct bytes awaited;     /* the last line printed about pending promotions and demotions */
};

/* Prints how the newer cluster status `view` differs from change->view and what is still pending, so that a
 * user who interrupts the command knows how far it got. Then moves `view` into change->view. */
static void print_progress(struct membership_change *change, struct cluster_view *view) {
  struct bytes text = {0}, awaited = {0};
  cluster_text_changes(&change->view, view, &text);
  cluster_text_awaited(view, &awaited);
  if (!slice_equal(slice_of_bytes(&awaited), slice_of_bytes(&change->awaited)))
    bytes_append(&text, awaited.data, awaited.n);
  if (change->options->client.output == CLIENT_TEXT) client_print(&text);
  bytes_close(&text);
  bytes_close(&change->awaited);
  change->awaited = awaited;
  cluster_view_close(&change->view);
  change->view = *view;
}

/* Waits until the cluster has its target number of voters, and returns false on timeout. A failed poll is
 * retried, because the change may demote the leader itself. */
static bool wait_for_target_voter_count(struct client *client, struct membership_change *change) {
  const uint64_t begin_ms = clock_now_ms(), wait_ms = change->options->wait_ms;
  while (change->awaited.n > 0) {
    const bool has_no_candidate = !cluster_text_is_under_way(&change->view) && wait_ms > NO_CANDIDATE_WAIT_MS;
    struct cluster_view view;
    if (clock_now_ms() - begin_ms >= (has_no_candidate ? NO_CANDIDATE_WAIT_MS : wait_ms)) return false;
    clock_pause_ms(POLL_INTERVAL_MS);
    /* Ignore the status from a lagging node, which would make old changes look new. */
    if (client_find_leader(client, &view) && view.commit.n >= change->view.commit.n)
      print_progress(change, &view);
    else
      cluster_view_close(&view);
  }
  return true;
}

static void print_result(const struct membership_change *change, bool is_done) {
  struct bytes text = {0};
  if (change->options->client.output == CLIENT_JSON)
    client_print_json(slice_of_bytes(&change->view.body));
  else if (is_done)
    bytes_printf(&text, "%s\n", change->view.summary);
  else if (cluster_text_is_under_way(&change->view))
    bytes_append_string(&text, "The change continues in the background; check it with 'coracle members'.\n");
  client_print(&text);
  bytes_close(&text);
}

/* Checks a membership change before it is requested. Appends a warning to `text` if the change affects
 * running nodes. Returns false and sets client->error if the change is impossible. */
typedef bool change_precheck(struct client *, const struct membership_options *, const struct cluster_view *,
                             struct bytes *text);

/* Sends a request that changes the membership, and waits until promotions and demotions are done. The caller
 * closes *last, the newest view, even after an error. */
static bool change_members(struct client *client, const struct membership_options *options,
                           change_precheck *precheck, const char *method, const char *path, const char *json,
                           struct cluster_view *last) {
  struct cluster_view view = {0};
  struct membership_change change = {.options = options};
  struct bytes text = {0};
  /* Fetch the membership before the change, so that the differences can be printed afterwards. */
  const bool is_accepted = client_find_leader(client, &change.view) &&
                           precheck(client, options, &change.view, &text) &&
                           (text.n == 0 || options->yes || client_confirm(client, bytes_text(&text))) &&
                           client_request_cluster_view(client, method, path, json, &view);
  if (is_accepted) {
    print_progress(&change, &view);
    const bool is_done = wait_for_target_voter_count(client, &change);
    if (!options->has_more) print_result(&change, is_done);
  }
  bytes_close(&text);
  *last = change.view;
  bytes_close(&change.awaited);
  return is_accepted;
}

static bool precheck_removal(struct client *client, const struct membership_options *options,
                             const struct cluster_view *view, struct bytes *text) {
  const struct cluster_member *member = client_find_member(client, view, options->argument);
  if (member == NULL) return !cluster_view_is_leaders(view); /* a follower's list may be out of date */
  if (member->leads)
    return client_fail(client, "%s is the leader. Transfer leadership first, with 'coracle lead'",
                       member->name);
  if (member->contact == CLUSTER_CONTACT_SILENT) return true;
  const uint64_t may_fail = cluster_view_may_fail(view, member), remaining = view->voters_n - member->votes;
  uint64_t reachable = 0;       /* remaining voters that are in contact with the leader */
  bool has_replacement = false; /* a learner will be promoted in the member's place */
  for (size_t i = 0; i < view->members_n; i++) {
    const struct cluster_member *other = &view->members[i];
    reachable += other != member && other->votes && other->contact != CLUSTER_CONTACT_SILENT;
    has_replacement = has_replacement || (member->votes && other != member && !other->votes &&
                                          !other->standby && other->contact != CLUSTER_CONTACT_SILENT);
  }
  bytes_printf(text, "%s %s. Without it %" PRIu64 " voter%s left, and ", member->name,
               member->contact == CLUSTER_CONTACT_UP ? "is running" : "may be running", remaining,
               remaining == 1 ? " is" : "s are");
  if (reachable <= remaining / 2)
    bytes_append_string(text, "too few of these voters are reachable to form a majority");
  else if (may_fail == 0)
    bytes_append_string(text, "none may fail");
  else
    bytes_printf(text, "%" PRIu64 " may fail", may_fail);
  if (has_replacement) bytes_append_string(text, " until a learner is promoted");
  bytes_append_string(text, ".\n"
                            "A removed node can rejoin only with an empty data directory. To restart or "
                            "upgrade a node, just stop it.\n");
  return true;
}

/* No node knows which host makes the backups. A cluster with TLS may come from `coracle setup`, and so have a
 * timer that has not run yet. */
static bool may_have_nightly_backups(const struct cluster_view *view) {
  assert(view->backup_time != NULL && view->leader_url != NULL); /* the view is not empty */
  return view->backup_time[0] != '\0' || strncmp(view->leader_url, "https:", strlen("https:")) == 0;
}

/* Tells whether the members that stay can have a majority, if each learner that runs gets a vote. */
static bool leaves_majority(struct client *client, const struct option_arguments *names,
                            const struct cluster_view *view) {
  /* In a cluster of size 1, no learner gets a vote to which the leader could hand over. */
  const bool promotes = view->size.n != 1;
  size_t working = 0, silent = 0;
  for (size_t i = 0; i < view->members_n; i++) {
    const struct cluster_member *member = &view->members[i];
    bool stays = true;
    for (size_t k = 0; k < names->n; k++)
      stays = stays && client_find_member(client, view, names->at[k]) != member;
    if (!stays) continue;
    if (member->contact == CLUSTER_CONTACT_SILENT)
      silent += member->votes;
    else
      working += member->votes || (promotes && !member->standby);
  }
  return working > silent;
}

/* Lists the names in the order of their removal. The leader comes last, so that it hands over to a voter that
 * stays. */
static bool order_removals(struct client *client, const struct option_arguments *names,
                           const struct cluster_view *view, struct option_arguments *order) {
  const char *leader = NULL;
  for (size_t i = 0; i < names->n; i++) {
    const struct cluster_member *member = client_find_member(client, view, names->at[i]);
    if (member == NULL) {
      char error[sizeof client->error];
      memcpy(error, client->error, sizeof error);
      return client_fail(client, "%s. None was removed now: leave out the names that are already gone",
                         error);
    }
    for (size_t k = 0; k < i; k++)
      if (client_find_member(client, view, names->at[k]) == member)
        return client_fail(client, "%s is named twice", member->name);
    if (member->leads)
      leader = names->at[i];
    else
      order->at[order->n++] = names->at[i];
  }
  if (names->n == view->members_n) return client_fail(client, "a cluster needs a member: leave one out");
  if (!leaves_majority(client, names, view))
    return client_fail(client, "the remaining members would have no majority of running voters, so none was "
                               "removed. See 'coracle members', and first start or add a voter that stays");
  if (leader != NULL) order->at[order->n++] = leader;
  return true;
}

/* Prepares the next of several removals. `view` is the result of the one before. */
static bool prepare_removal(struct client *client, const char *name, const struct cluster_view *view) {
  if (cluster_text_is_under_way(view))
    return client_fail(client,
                       "%s was not removed, because a learner has yet to get its vote. Wait until 'coracle "
                       "members' shows that, and repeat this command with the remaining names",
                       name);
  const struct cluster_member *member = client_find_member(client, view, name);
  return member != NULL && (!member->leads || lead_hand_over(client, view));
}

static bool remove_members(struct client *client, const void *values) {
  struct membership_options options = *(const struct membership_options *)values;
  struct option_arguments order = {0};
  struct cluster_view view = {0};
  bool is_done = true;
  if (options.names.n == 1)
    order = options.names;
  else
    is_done = client_find_leader(client, &view) && order_removals(client, &options.names, &view, &order);
  for (size_t i = 0; i < order.n && is_done; i++) {
    struct bytes path = {0};
    options.argument = order.at[i];
    options.has_more = i + 1 < order.n;
    bytes_append_string(&path, "/v1/cluster/members/");
    percent_encode(&path, slice_of(options.argument));
    is_done = i == 0 || prepare_removal(client, options.argument, &view);
    cluster_view_close(&view);
    is_done = is_done &&
              change_members(client, &options, precheck_removal, "DELETE", bytes_text(&path), NULL, &view);
    bytes_close(&path);
  }
  if (is_done && may_have_nightly_backups(&view))
    fputs("If a removed host made the nightly backups, another must take over: 'sudo coracle setup HOST...' "
          "enables them on the first host of its list. Set CORACLE_THEN again in that host's backup.env, or "
          "the backups stay there.\n",
          stderr);
  cluster_view_close(&view);
  return is_done;
}

static bool validate_names(const void *values, struct bytes *why) {
  const struct membership_options *options = values;
  if (options->names.n == 0) bytes_append_string(why, "name the member to remove");
  return options->names.n > 0;
}

int remove_command(int argc, char **argv) {
  static const struct option_command command = {
      .name = "remove",
      .help = &REMOVE_HELP,
      .summary = "Removes a member, given by name or id, from the cluster, so that it no longer counts "
                 "towards the majority. A waiting learner is then promoted to voter. Asks for confirmation "
                 "if the member is running. Fails if the cluster would lose its majority. Several members "
                 "are removed one at a time. A leader that is named with others hands over and is removed "
                 "last. To remove only the leader, first use 'coracle lead'.",
      OPTION_TABLE(CHANGE_OPTIONS),
      .argument = "NAME_OR_ID...",
      .argument_offset = offsetof(struct membership_options, names),
      .arguments_max = OPTION_ARGUMENTS_MAX,
      .check = validate_names,
  };
  return client_run_subcommand(&command, argc, argv, &(struct membership_options){0}, remove_members);
}

static bool parse_cluster_size(const char *text, uint64_t *size) {
  return slice_to_u64(slice_of(text), size) && *size >= 1 && *size <= VOTERS_MAX;
}

static bool validate_resize_argument(const void *values, struct bytes *why) {
  const struct membership_options *options = values;
  uint64_t size;
  if (parse_cluster_size(options->argument, &size)) return true;
  options_show(options->argument, why);
  bytes_printf(why, " is not a number from 1 to %d", VOTERS_MAX);
  return false;
}

static bool precheck_resize(struct client *client, const struct membership_options *options,
                            const struct cluster_view *view, struct bytes *text) {
  uint64_t size = 0, working = 0;
  (void)client;
  for (size_t i = 0; i < view->members_n; i++) working += view->members[i].counts;
  if (!parse_cluster_size(options->argument, &size) || size >= working) return true;
  const uint64_t demoted = working - size, may_fail = (size - 1) / 2;
  bytes_printf(text,
               "This demotes %" PRIu64 " working voter%s. The cluster tolerates %" PRIu64
               " voter failure(s) now, and would tolerate %" PRIu64 " with %" PRIu64 " voter(s).\n",
               demoted, demoted == 1 ? "" : "s", view->may_fail, may_fail, size);
  return true;
}

static bool resize(struct client *client, const void *values) {
  const struct membership_options *options = values;
  uint64_t size = 0;
  struct cluster_view view;
  char json[40];
  (void)parse_cluster_size(options->argument, &size); /* cannot fail: the argument was validated */
  snprintf(json, sizeof json, "{\"size\":%" PRIu64 "}", size);
  const bool is_done =
      change_members(client, options, precheck_resize, "PUT", "/v1/cluster/size", json, &view);
  cluster_view_close(&view);
  return is_done;
}

int resize_command(int argc, char **argv) {
  static const struct option_command command = {
      .name = "resize",
      .help = &RESIZE_HELP,
      .summary =
          "Sets the number of voting members, from 1 to 16. The cluster accepts writes while more than half "
          "of the voters are up: 3 or 4 voters tolerate one failure, and 5 voters tolerate two. Further "
          "nodes are learners, which have all documents but no vote. Asks for confirmation if working voters "
          "would be demoted. Fails if the cluster would lose its majority.",
      OPTION_TABLE(CHANGE_OPTIONS),
      .argument = "N",
      .argument_offset = offsetof(struct membership_options, argument),
      .check = validate_resize_argument,
  };
  return client_run_subcommand(&command, argc, argv, &(struct membership_options){0}, resize);
}
