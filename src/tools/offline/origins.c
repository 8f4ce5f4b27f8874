/* Finds the entries of a request or a token by their origins, without a replay. */
#include "offline/internal.h"

#include "base/array.h"

#include <inttypes.h>
#include <stdlib.h>

struct slice past_token_of(const struct command_origin *origin) {
  if (origin->token.n > 0) return origin->token;
  return slice_of(origin->kind == ORIGIN_NONE || origin->kind == ORIGIN_EXPIRY ? "" : PAST_HOST);
}

/* Names with the same hash only cost memory. */
static uint64_t add_to_hash(uint64_t hash, struct slice text) {
  for (size_t i = 0; i < text.n; i++) hash = (hash ^ (uint8_t)text.at[i]) * UINT64_C(1099511628211);
  return hash;
}

/* Returns true for a delete to which references have added writes. Among a client's own independent writes,
 * only another collection shows them. */
static bool is_cascade(struct entry_writes writes) {
  const enum origin_kind kind = writes.command.origin.kind;
  struct command first, write;
  if (origin_is_undo(kind) || !entry_writes_next(&writes, &first) || first.type != COMMAND_DELETE)
    return false;
  if (kind == ORIGIN_WRITE || kind == ORIGIN_CLAIM) return true;
  while (entry_writes_next(&writes, &write))
    if (!slice_equal(write.collection, first.collection)) return true;
  return false;
}

bool subject_splits_transaction(const struct past_subject *subject, struct entry_writes writes) {
  const enum origin_kind kind = writes.command.origin.kind;
  if (writes.command.type != COMMAND_TRANSACTION) return false;
  if (kind != ORIGIN_NONE && !past_is_atomic(kind) && !is_cascade(writes)) return false;
  size_t inside_n = 0;
  for (struct command write; entry_writes_next(&writes, &write);)
    inside_n += subject_is_target(subject, &write);
  return inside_n > 0 && inside_n < writes.command.operations_n;
}

void visit_entries(struct past *past, uint64_t since, uint64_t until, entry_visitor *visit, void *argument) {
  struct disk_fault ignored;
  while (since < until) {
    struct log_record entry;
    uint64_t visited = since;
    if (past_seek_entries(past, since)) {
      while (history_next(past->history, &entry, &ignored) == 0 && entry.index != 0) {
        visited = entry.index;
        visit(argument, visited, entry_writes_of(&entry));
        if (visited == until) return;
      }
    }
    since =
        past_next_range(past, visited > since ? visited - 1 : since); /* it may begin where this one ends */
  }
}

/* ---- One request ---- */

struct request_search {
  struct past_request *request;
  const char *obstacle; /* why the given revision names no request, or NULL */
  uint64_t visited;     /* the last revision that was read */
  uint64_t unknown;     /* the last revision that is missing, or may be part of a request without saying so */
};

static const char *find_obstacle(const struct command *command) {
  if (command->origin.kind == ORIGIN_EXPIRY) return "deleted expired documents, and those do not come back";
  const bool is_write = command_writes_documents(command) && !collection_is_hidden(command->collection);
  if (is_write || command_is_declaration(command->type) || command->origin.names_declarations) return NULL;
  return "has changed neither a document nor a declaration";
}

static bool names_whole_change(const struct command *command) {
  return past_names_whole_change(
      &(struct past_change){.kind = command_writes_documents(command) ? PAST_REPLACED : PAST_SETTING,
                            .origin = command->origin,
                            .operations_n = command->operations_n});
}

static void read_given_entry(void *argument, uint64_t revision, struct entry_writes writes) {
  struct request_search *search = argument;
  struct past_request *request = search->request;
  const struct slice token = writes.command.origin.token;
  request->first = request->last = revision;
  request->origin = writes.command.origin;
  request->origin.token.at = request->token;
  if (token.n > 0) memcpy(request->token, token.at, token.n);
  request->is_whole = names_whole_change(&writes.command);
  search->obstacle = find_obstacle(&writes.command);
}

static void add_writes(struct past_request *request, uint64_t revision, struct entry_writes writes) {
  const struct command_origin *origin = &writes.command.origin;
  if (request->first_write == 0) request->first_write = revision;
  if (origin->keeps_timestamps) request->keeps_timestamps = true;

  /* A put behind a delete is the null of a reference, except in a client's own transaction. */
  struct slice previous = {0};
  for (struct command write; entry_writes_next(&writes, &write); previous = write.collection) {
    const bool is_first = previous.n == 0;
    if (write.type == COMMAND_PUT && (is_first || past_is_atomic(origin->kind)))
      request->stores_documents = true;
    if (!slice_equal(write.collection, previous) && !collection_is_hidden(write.collection))
      past_names_add(&request->collections, write.collection);
  }
}

/* Takes each entry of the request, in order. */
static void add_entry(void *argument, uint64_t revision, struct entry_writes writes) {
  const struct request_search *search = argument;
  struct past_request *request = search->request;
  const struct command *command = &writes.command;
  const bool is_write = command_writes_documents(command);
  /* A whole change is named after its documents: a drop, say, that has first removed a reference. */
  if (is_write && request->first_write == 0) request->origin.kind = command->origin.kind;
  if (is_write) add_writes(request, revision, writes);
  if (command_is_declaration(command->type)) {
    if (request->first_declaration == 0) request->first_declaration = revision;
    request->last_declaration = revision;
    past_names_add(&request->collections, command->collection);
  }

  if (revision <= request->first) {
    request->first = revision;
    request->may_have_more = command->origin.change != 0 && command->origin.since < search->unknown;
  }
  if (revision > request->last) request->last = revision;
}

static void match_entry(void *argument, uint64_t revision, struct entry_writes writes) {
  struct request_search *search = argument;
  struct past_request *request = search->request;
  const struct command *command = &writes.command;
  if (revision != search->visited + 1) {
    search->unknown = revision - 1;
    if (revision > request->first) request->may_have_more = true;
  }
  search->visited = revision;

  /* An upgrade may have been finished in the middle of the command. */
  const bool wants_declarations = request->origin.names_declarations;
  const bool may_belong =
      command->operations_n > 0 || (wants_declarations && command_is_declaration(command->type));
  if (command->origin.kind == ORIGIN_NONE && may_belong) search->unknown = revision;
  if (origin_is_same_change(&command->origin, &request->origin)) add_entry(search, revision, writes);
}

int past_find_request(struct past *past, uint64_t revision, struct past_request *request,
                      struct disk_fault *fault) {
  struct request_search search = {.request = request};
  *request = (struct past_request){0};
  if (revision <= past->newest) visit_entries(past, revision - 1, revision, read_given_entry, &search);
  /* The origin of a filling has the revision of its schema. */
  if (request->origin.kind == ORIGIN_FILL) {
    revision = request->origin.since;
    *request = (struct past_request){0};
    if (revision != 0) visit_entries(past, revision - 1, revision, read_given_entry, &search);
  }
  if (request->first == 0)
    return past_refuse(past, fault, "revision %" PRIu64 " is not in this node's history", revision);
  if (search.obstacle != NULL) {
    disk_fault_set(fault, "revision %" PRIu64 " %s", revision, search.obstacle);
    return CORACLE_ENOTFOUND;
  }

  if (request->origin.change == 0) {
    visit_entries(past, revision - 1, revision, add_entry, &search);
    return 0;
  }
  search.visited = tags_find_start(past, &request->origin);
  visit_entries(past, search.visited, past->newest, match_entry, &search);
  if (search.visited < past->newest) request->may_have_more = true;
  return 0;
}

void past_request_close(struct past_request *request) {
  past_names_close(&request->collections);
  *request = (struct past_request){0};
}

/* ---- Undos ---- */

static uint64_t hash_name(struct slice collection, struct slice id) {
  return add_to_hash(add_to_hash(0, collection), id);
}

static void note_undo(void *argument, uint64_t revision, struct entry_writes writes) {
  struct past_undos *undos = argument;
  const struct command_origin origin = writes.command.origin;
  if (!origin_is_undo(origin.kind)) return;

  /* The declarations of an undo do not name what it takes back. */
  if (command_writes_documents(&writes.command)) {
    if (undos->entries.n == 0 || undos->entries.at[undos->entries.n - 1].change != origin.change)
      *ARRAY_PUSH(undos->entries) =
          (struct past_undo_entries){.since = revision - 1, .change = origin.change, .undone = origin.undone};
    undos->entries.at[undos->entries.n - 1].until = revision;
  }

  for (struct command write; entry_writes_next(&writes, &write);)
    *ARRAY_APPEND(undos->writes, undos->n, undos->capacity) =
        (struct past_undo_write){hash_name(write.collection, write.id), revision};
}

static int compare_undo_writes(const void *one, const void *other) {
  const struct past_undo_write *a = one, *b = other;
  if (a->hash != b->hash) return a->hash > b->hash ? 1 : -1;
  return (a->revision > b->revision) - (a->revision < b->revision);
}

void past_find_undos(struct past *past, uint64_t since, struct past_undos *undos) {
  *undos = (struct past_undos){0};
  visit_entries(past, since, past->newest, note_undo, undos);
  if (undos->n > 0) qsort(undos->writes, undos->n, sizeof *undos->writes, compare_undo_writes);
}

void past_undos_close(struct past_undos *undos) {
  free(undos->writes);
  ARRAY_CLOSE(undos->entries);
}

uint64_t past_last_undo(const struct past_undos *undos, struct slice collection, struct slice id) {
  const uint64_t hash = hash_name(collection, id);
  const size_t end = FIRST_WHERE(i, 0, undos->n, undos->writes[i].hash > hash);
  return end > 0 && undos->writes[end - 1].hash == hash ? undos->writes[end - 1].revision : 0;
}

/* ---- Schemas ---- */

static void report_schema(void *argument, uint64_t revision, struct entry_writes writes) {
  const struct past_schema_visitor *visitor = argument;
  if (command_changes_schema(writes.command.type))
    visitor->schema(visitor->argument, writes.command.collection, revision, writes.command.body);
}

void past_visit_schemas(struct past *past, uint64_t since, struct past_schema_visitor visitor) {
  visit_entries(past, since, past->newest, report_schema, &visitor);
}

/* ---- A range ---- */

struct selected_name {
  uint32_t hash;
};
#define SELECTED_NAME HASH_LAYOUT(struct selected_name)

/* No id has a control character, so these can stand for all documents of a collection, and for some. */
#define ALL_IDS slice_of("\1")
#define SOME_IDS slice_of("\2")

static uint64_t hash_in(const struct past_selection *selection, struct slice collection, struct slice id) {
  return add_to_hash(add_to_hash(selection->seed, collection), id) * UINT64_C(0x9e3779b97f4a7c15) >> 32;
}

static bool has_name(const struct past_selection *selection, struct slice collection, struct slice id) {
  return hash_table_find(&selection->names, hash_in(selection, collection, id), SELECTED_NAME) != NULL;
}

static void add_name(struct past_selection *selection, struct slice collection, struct slice id) {
  hash_table_find_or_add(&selection->names, hash_in(selection, collection, id), SELECTED_NAME);
}

bool selection_has(const struct past_selection *selection, struct slice collection, struct slice id) {
  return has_name(selection, collection, ALL_IDS) || has_name(selection, collection, id);
}

bool past_selects_origin(const struct command_origin *change, const char *token,
                         const struct command_origin *origin) {
  if (origin->kind == ORIGIN_FILL) return false;
  if (change != NULL) return origin_is_same_change(origin, change);
  return token == NULL || slice_is(past_token_of(origin), token);
}

static void select_entry(void *argument, uint64_t revision, struct entry_writes writes) {
  struct past_selection *selection = argument;
  const struct command_origin *origin = &writes.command.origin;
  const bool is_chosen = revision > selection->since && revision <= selection->until &&
                         past_selects_origin(selection->change, selection->token, origin);
  if (revision > selection->fillings_since && revision <= selection->fillings_until &&
      command_begins_filling(&writes.command))
    add_name(selection, writes.command.collection, ALL_IDS);
  if (revision == selection->read_until + 1) selection->read_until++;
  for (struct command write; entry_writes_next(&writes, &write);) {
    if (!subject_is_target(selection->subject, &write)) continue;
    if (write.type == COMMAND_DROP) {
      if (is_chosen || has_name(selection, write.collection, SOME_IDS))
        add_name(selection, write.collection, ALL_IDS);
    } else if (is_chosen) {
      add_name(selection, write.collection, SOME_IDS);
      add_name(selection, write.collection, write.id);
      if (write.type == COMMAND_PUT) selection->has_puts = true;
    }
  }
}

void past_select(struct past *past, struct past_selection *selection) {
  memcpy(&selection->seed, past->options.key, sizeof selection->seed);
  selection->read_until = selection->since;
  visit_entries(past, past_selection_since(selection), past->newest, select_entry, selection);
}

struct split_search {
  const struct past_subject *subject;
  uint64_t revision;
};

static void note_split(void *argument, uint64_t revision, struct entry_writes writes) {
  struct split_search *search = argument;
  if (subject_splits_transaction(search->subject, writes)) search->revision = revision;
}

uint64_t past_find_split_transaction(struct past *past, const struct past_subject *subject, uint64_t since,
                                     uint64_t until) {
  struct split_search search = {.subject = subject};
  visit_entries(past, since, until, note_split, &search);
  return search.revision;
}
