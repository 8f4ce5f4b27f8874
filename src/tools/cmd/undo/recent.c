/* `coracle undo` alone lists the last bulk changes, cascades and declarations, each with its number. */
#include "cmd/undo/undo.h"

#include "api/response.h"
#include "declare/declarations.h"
#include "filter/query.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  CHANGES_SHOWN = 10,
  CHANGES_KEPT = 256, /* a change that continues after so many others gets a second line */
  NAMES_COLUMNS = 30,
  NAMES_BYTES_KEPT = 1000,
  DECLARATION_COLUMNS = 70,
};

enum { WRITE_KINDS = PAST_DELETED + 1 };
static const char *const WRITE_NAMES[WRITE_KINDS] = {
    [PAST_CREATED] = "created", [PAST_REPLACED] = "replaced", [PAST_DELETED] = "deleted"};

struct recent_change {
  uint64_t number, last; /* revisions; the first is the one that the response has named */
  uint64_t id;           /* the change id, or 0 */
  enum origin_kind kind;
  bool stores_documents; /* one of its entries begins with a put; those behind a delete are a reference's
                            nulls */
  struct bytes token;
  struct past_names collections;
  uint64_t counts[WRITE_KINDS]; /* of documents, by enum past_change_kind */
  uint64_t declarations_n;
  bool has_only_id_index;
  struct bytes declaration; /* what the first one has done */
};

struct recent_changes {
  struct recent_change at[CHANGES_KEPT]; /* in the order of their last revisions */
  size_t n;
};

static void close_change(struct recent_change *change) {
  bytes_close(&change->token);
  past_names_close(&change->collections);
  bytes_close(&change->declaration);
}

/* ---- The history ---- */

static bool is_listed(const struct past_change *change) {
  if (change->kind == PAST_SETTING) return change->command != COMMAND_CHECK_UNIQUE;
  if (change->kind == PAST_DROPPED) return true;
  /* A filling is a part of its table's declaration, and an undo never changes tokens. */
  if (change->kind > PAST_DELETED || change->origin.kind == ORIGIN_FILL ||
      collection_is_hidden(change->collection))
    return false;
  return change->is_bulk || past_is_cascade(change);
}

static bool belongs_to(const struct recent_change *listed, const struct past_change *change) {
  const struct command_origin *origin = &change->origin;
  if (listed->last == change->revision) return true;
  return origin->change != 0 && listed->id == origin->change &&
         slice_equal(slice_of_bytes(&listed->token), past_token_of(origin));
}

/* Moves the change's line to the end, or adds one there. */
static struct recent_change *line_of(struct recent_changes *all, const struct past_change *change) {
  size_t after = all->n; /* the position behind its line; 0 if it has none */
  while (after > 0 && !belongs_to(&all->at[after - 1], change)) after--;
  if (after > 0 && after == all->n) return &all->at[after - 1];

  struct recent_change line = {
      .number = change->revision, .id = change->origin.change, .kind = change->origin.kind};
  if (after > 0) {
    line = all->at[after - 1];
  } else {
    bytes_append_slice(&line.token, past_token_of(&change->origin));
    if (all->n == CHANGES_KEPT) {
      close_change(&all->at[0]);
      after = 1;
    }
  }
  if (after > 0) {
    memmove(&all->at[after - 1], &all->at[after], (all->n - after) * sizeof line);
    all->n--;
  }
  all->at[all->n] = line;
  return &all->at[all->n++];
}

static void add_change(void *all, const struct past_change *change) {
  if (!is_listed(change)) return;
  struct recent_change *line = line_of(all, change);
  if (change->revision != line->last && change->kind < PAST_DELETED) line->stores_documents = true;
  line->last = change->revision;
  /* A restore may have thousands of collections, so only the first are kept. */
  if (line->collections.list.n <= NAMES_BYTES_KEPT) past_names_add(&line->collections, change->collection);

  /* A table with serial ids first gets an index on them, but its response names the table's own revision. */
  if (line->has_only_id_index && command_changes_schema(change->command)) {
    line->number = change->revision;
    line->declarations_n = line->declaration.n = 0;
  }
  line->has_only_id_index = line->number == change->revision && change->command == COMMAND_DECLARE_INDEX &&
                            slice_is(change->id, "id");

  if (change->kind != PAST_SETTING) {
    if (line->kind == ORIGIN_DECLARATION) line->kind = change->origin.kind;
    line->counts[change->kind == PAST_DROPPED ? PAST_DELETED : change->kind] += change->documents;
    return;
  }
  if (line->declarations_n++ > 0) return;
  struct bytes details = {0};
  declaration_append_change(change, &details);
  bytes_append_string(&line->declaration, change->setting);
  if (change->id.n > 0) bytes_printf(&line->declaration, " %.*s", (int)change->id.n, change->id.at);
  if (details.n > 0) bytes_printf(&line->declaration, ": %s", bytes_text(&details));
  bytes_close(&details);
}

static void close_changes(struct recent_changes *all) {
  while (all->n > 0) close_change(&all->at[--all->n]);
}

/* Replays only the parts of the history that have the last changes. Some of those may turn out to have
 * changed nothing, and the search then goes further back. On success the fault names damage, or is empty. */
static int find_changes(struct past *past, struct recent_changes *all, struct disk_fault *fault) {
  const struct past_visitor visitor = {.change = add_change, .argument = all};
  for (size_t wanted = CHANGES_SHOWN;; wanted *= 4) {
    struct past_parts parts;
    past_find_last_changes(past, wanted, &parts);
    const int error = past_visit_parts(past, &(struct past_subject){0}, &parts, &visitor, fault);
    ARRAY_CLOSE(parts.all);

    const bool has_enough =
        all->n >= CHANGES_SHOWN && all->at[all->n - CHANGES_SHOWN].last > parts.complete_after;
    if (error != 0 || has_enough || parts.complete_after == 0) return error;
    close_changes(all);
  }
}

/* ---- The list ---- */

/* Returns the kind of request, or NULL if the log does not name it. The commands and the console send their
 * bulk changes as batches, and a cascade is one write, so those get the name that the user knows. */
static const char *request_name(const struct recent_change *line) {
  const bool is_unspecific =
      line->kind == ORIGIN_BATCH || line->kind == ORIGIN_WRITE || line->kind == ORIGIN_CLAIM;
  if (is_unspecific && !line->stores_documents) return "delete";
  if (line->kind == ORIGIN_BATCH && line->counts[PAST_CREATED] + line->counts[PAST_DELETED] == 0)
    return "update";
  return origin_kind_name(line->kind);
}

static void append_effect(const struct recent_change *line, struct bytes *out) {
  for (size_t kind = 0; kind < WRITE_KINDS; kind++)
    if (line->counts[kind] > 0)
      bytes_printf(out, "%s%s %s", out->n > 0 ? ", " : "", GROUPED(line->counts[kind]), WRITE_NAMES[kind]);
  if (line->declarations_n == 0) return;

  if (out->n > 0) {
    bytes_printf(out, ", %s declaration%s", GROUPED(line->declarations_n),
                 line->declarations_n == 1 ? "" : "s");
    return;
  }
  terminal_show(slice_of_bytes(&line->declaration), DECLARATION_COLUMNS, out);
  if (line->declarations_n > 1) bytes_printf(out, ", and %s more", GROUPED(line->declarations_n - 1));
}

static void print_changes(const struct past *past, const struct recent_changes *all) {
  static const char *const headings[] = {"NUMBER", "TIME", "TOKEN", "REQUEST", "COLLECTION", "CHANGE"};
  struct table table = {.columns = sizeof headings / sizeof *headings, .right = "100000"};
  struct bytes effect = {0}, out = {0};
  for (size_t i = 0; i < table.columns; i++) table_cell(&table, "%s", headings[i]);

  for (size_t i = all->n - smaller_of(all->n, CHANGES_SHOWN); i < all->n; i++) {
    const struct recent_change *line = &all->at[i];
    /* The node has not yet noted the time of its last second of entries. */
    bool was_away;
    const uint64_t wall_ms = past_time_of(past, line->number, &was_away);
    table_cell(&table, "%" PRIu64, line->number);
    table_cell(&table, "%s%s", wall_ms != 0 && was_away ? "by " : "",
               wall_ms != 0 ? TIME_TEXT(wall_ms) : "just now");
    table_text(&table, line->token.n > 0 ? slice_of_bytes(&line->token) : slice_of("-"), SIZE_MAX);
    table_cell(&table, "%s", request_name(line) != NULL ? request_name(line) : "-");
    table_text(&table, slice_of_bytes(&line->collections.list), NAMES_COLUMNS);
    effect.n = 0;
    append_effect(line, &effect);
    table_text(&table, slice_of_bytes(&effect), SIZE_MAX);
  }
  table_end(&table, &out);
  client_print(&out);
  bytes_close(&effect);
  bytes_close(&out);
}

static void print_text(const struct local_node *node, const struct local_node_options *local,
                       const struct client_options *client, const struct recent_changes *all) {
  if (all->n > 0)
    print_changes(node->past, all);
  else
    fputs("The history has no bulk change, cascade or declaration.\n", stderr);

  struct bytes place = {0};
  local_node_append_place(node, local, client, &place);
  fprintf(stderr,
          "\nNothing was changed. To take back one change, run:\n  coracle undo NUMBER%s\n"
          "'coracle history' also shows the numbers of single writes.\n",
          bytes_text(&place));
  bytes_close(&place);
}

static void append_json_change(const struct past *past, const struct recent_change *line, struct bytes *out) {
  bool was_away;
  const uint64_t wall_ms = past_time_of(past, line->number, &was_away);
  array_begin_object(out);
  field_u64(out, "number", line->number);
  if (wall_ms != 0) field_u64(out, was_away ? "by_unix_ms" : "unix_ms", wall_ms);
  if (line->token.n > 0) field_string(out, "token", slice_of_bytes(&line->token));
  if (request_name(line) != NULL) field_text(out, "request", request_name(line));

  field_open_nested(out, "collections", "[");
  struct slice rest = slice_of_bytes(&line->collections.list), name;
  for (const char *comma = ""; rest.n > 0 && query_next_item(&rest, &name); comma = ",") {
    bytes_append_string(out, comma);
    json_append_string(out, name);
  }
  bytes_append_string(out, "]");
  for (size_t kind = 0; kind < WRITE_KINDS; kind++)
    if (line->counts[kind] > 0) field_u64(out, WRITE_NAMES[kind], line->counts[kind]);
  if (line->declarations_n > 0) field_u64(out, "declarations", line->declarations_n);
  bytes_append_string(out, "}");
}

static void print_json(const struct past *past, const struct recent_changes *all) {
  struct bytes json = {0};
  bytes_append_string(&json, "{");
  field_open_nested(&json, "changes", "[");
  for (size_t i = all->n - smaller_of(all->n, CHANGES_SHOWN); i < all->n; i++)
    append_json_change(past, &all->at[i], &json);
  bytes_append_string(&json, "]}");
  client_print_json(slice_of_bytes(&json));
  bytes_close(&json);
}

enum outcome undo_list_recent(struct client *client, const struct local_node_options *local) {
  struct local_node node;
  struct disk_fault fault = {0};
  /* A host may have nodes of several clusters, and a number means another change in each. */
  uint8_t cluster[CLUSTER_ID_BYTES];
  const bool knows_cluster = local->data_dir == NULL && local_node_ask_cluster(client, cluster);
  if (local_node_open(&node, local, client, knows_cluster ? cluster : NULL, &fault) != 0) {
    client_fail(client, "the last changes cannot be listed: %s", fault.text);
    return OUTCOME_FAILED;
  }

  struct recent_changes all = {0};
  const int error = find_changes(node.past, &all, &fault);
  if (error != 0) {
    client_fail(client, "the last changes cannot be listed: %s", fault.text);
  } else {
    if (fault.text[0] != '\0') fprintf(stderr, "coracle undo: warning: %s\n", fault.text);
    if (client->options->output == CLIENT_JSON)
      print_json(node.past, &all);
    else
      print_text(&node, local, client->options, &all);
  }

  close_changes(&all);
  local_node_close(&node);
  return error == 0 ? OUTCOME_DONE : OUTCOME_FAILED;
}
