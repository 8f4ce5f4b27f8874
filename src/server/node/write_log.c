#include "node/write_log.h"

#include "api/activity.h"
#include "node/internal.h"

#include <inttypes.h>

static bool has_effect(enum store_outcome outcome) {
  return outcome == STORE_CREATED || outcome == STORE_REPLACED || outcome == STORE_DELETED ||
         outcome == STORE_DROPPED || outcome == STORE_DONE;
}

static struct slice without_token(struct slice name) {
  return activity_contains_token(name) ? slice_of("...") : name;
}

static void append_write(const struct command *write, enum store_outcome outcome, struct bytes *line) {
  enum { ID_BYTES_MAX = 80 };
  static const char *const verbs[] = {
      [STORE_CREATED] = "created", [STORE_REPLACED] = "changed", [STORE_DELETED] = "deleted"};
  const struct slice collection = without_token(write->collection), id = without_token(write->id);
  assert(outcome <= STORE_DELETED);
  if (collection_is_tokens(write->collection))
    bytes_printf(line, "%s the token ", verbs[outcome]);
  else
    bytes_printf(line, "%s %.*s/", verbs[outcome], (int)collection.n, collection.at);
  /* An id must not control a terminal, or pass for more words of the line. */
  for (size_t i = 0; i < id.n && i < ID_BYTES_MAX; i++) {
    const uint8_t c = (uint8_t)id.at[i];
    if (c > ' ' && c <= '~')
      bytes_append(line, &c, 1);
    else
      bytes_printf(line, "%%%02X", c);
  }
  if (id.n > ID_BYTES_MAX) bytes_append_string(line, "...");
}

static void append_writes(const struct command *command, const struct store_result *result,
                          struct bytes *line) {
  enum { NAMED_MAX = 3 };
  struct slice rest = command->encoded_operations;
  struct command write;
  size_t n = 0;
  for (size_t i = 0; i < result->operations_n && command_next(&rest, &write); i++) {
    if (!has_effect(result->operations[i].outcome) || ++n > NAMED_MAX) continue;
    if (n > 1) bytes_append_string(line, ", ");
    append_write(&write, result->operations[i].outcome, line);
  }
  if (n > NAMED_MAX) bytes_printf(line, ", and %zu more", n - NAMED_MAX);
}

/* Appends nothing for the commands with which the nodes keep their own state, such as the clock. */
static void append_command(const struct command *command, const struct store_result *result,
                           struct bytes *line) {
  static const char *const deeds[] = {[COMMAND_DROP] = "dropped",
                                      [COMMAND_DECLARE_INDEX] = "declared an index of",
                                      [COMMAND_DECLARE_UNIQUE] = "declared a unique index of",
                                      [COMMAND_REMOVE_INDEX] = "removed an index of",
                                      [COMMAND_DECLARE_SCHEMA] = "set the schema of",
                                      [COMMAND_REMOVE_SCHEMA] = "removed the schema of",
                                      [COMMAND_DECLARE_CASELESS_ORDER] = "declared a caseless index of",
                                      [COMMAND_DECLARE_SEARCH] = "set the search fields of",
                                      [COMMAND_REMOVE_SEARCH] = "removed the search fields of",
                                      [COMMAND_RAISE_COUNTER] = "raised the counter of",
                                      [COMMAND_DECLARE_REFERENCES] = "set the references of",
                                      [COMMAND_REMOVE_REFERENCES] = "removed the references of"};
  const struct slice collection = without_token(command->collection);
  if (command->type == COMMAND_PUT || command->type == COMMAND_DELETE)
    append_write(command, result->outcome, line);
  else if (command->type == COMMAND_TRANSACTION || command->type == COMMAND_BATCH)
    append_writes(command, result, line);
  else if (command->type < sizeof deeds / sizeof *deeds && deeds[command->type] != NULL)
    bytes_printf(line, "%s %.*s", deeds[command->type], (int)collection.n, collection.at);
}

void write_log_on_applied(void *argument, const struct coracle_raft_entry *entry,
                          const struct store_result *result) {
  struct node *node = argument;
  struct command command;
  struct command_once once;
  struct bytes line = {0};
  bool has_once;
  /* The leader logs the request instead. A node that is starting would repeat its whole log. */
  if (node->view.role == CORACLE_RAFT_LEADER || !store_has_finished_loading(&node->view)) return;
  if (result->replayed || !has_effect(result->outcome)) return;
  if (command_decode(entry->data, entry->bytes, &command, &once, &has_once) != 0) return;
  append_command(&command, result, &line);
  if (line.n > 0) {
    outbox_log(&node->outbox, NODE_LOG_INFO, "replicated revision %" PRIu64 ": %s", entry->index,
               bytes_text(&line));
    outbox_log_number(&node->outbox, "revision", entry->index);
  }
  bytes_close(&line);
}
