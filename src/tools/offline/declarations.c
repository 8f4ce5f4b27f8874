/* Finds declarations in the log, without a replay. */
#include "offline/internal.h"

bool command_begins_filling(const struct command *command) {
  return command->type == COMMAND_DECLARE_SCHEMA && stored_schema_parse(command->body).filling.n > 0;
}

/* ---- Declarations that are changes of their own ----
 *
 * A program that sends no change id makes each declaration a change of its own. An undo leaves those, but
 * names the ones that directly surround its change. */

enum {
  PAUSE_MS_MAX = 2500,       /* between the requests of one program */
  LOAD_PAUSE_MS_MAX = 10000, /* after an import or a restore, a declaration first checks all documents */
};

static bool only_removes(const struct command *command) {
  static const char unverified[] = "\"unverified\":true";
  /* An entry has all references of its collection, and a new one begins as unverified. */
  if (command->type == COMMAND_DECLARE_REFERENCES)
    return memmem(command->body.at, command->body.n, unverified, sizeof unverified - 1) == NULL;
  return command->type == COMMAND_REMOVE_INDEX || command->type == COMMAND_REMOVE_SCHEMA ||
         command->type == COMMAND_REMOVE_SEARCH || command->type == COMMAND_REMOVE_REFERENCES;
}

static bool is_soon_after(const struct past *past, uint64_t earlier, uint64_t later, uint64_t pause_ms_max) {
  /* The node has not yet noted the time of its last second of entries. */
  const uint64_t earlier_ms = past_time_of(past, earlier, NULL), later_ms = past_time_of(past, later, NULL);
  return earlier_ms == 0 || (later_ms != 0 ? later_ms : past->options.opened_ms) <= earlier_ms + pause_ms_max;
}

struct neighbour_search {
  const struct past *past;
  const struct past_request *request;
  past_revisions *found;
  uint64_t previous; /* the last revision of the request, or of a declaration beside it */
  uint64_t change;   /* the change id of the last declaration; it may have several entries */
  bool has_begun;    /* no entry before the search can matter any more */
  bool is_ended;
};

/* Forgets the declarations before the request, or ends the search behind it. */
static void interrupt(struct neighbour_search *s, uint64_t revision) {
  if (revision <= s->request->first) {
    s->found->n = 0;
    s->has_begun = true;
  }
  if (revision > s->request->last) s->is_ended = true;
}

static bool may_share_command(const struct past_request *request, const struct command *command) {
  const struct command_origin *origin = &command->origin;
  return origin->names_declarations && origin->kind == ORIGIN_DECLARATION &&
         slice_equal(origin->token, request->origin.token) &&
         (request->origin.kind != ORIGIN_DROP || only_removes(command));
}

static void note_neighbour(void *argument, uint64_t revision, struct entry_writes writes) {
  struct neighbour_search *s = argument;
  const struct past_request *request = s->request;
  const struct past_names *collections = &request->collections;
  const struct command *command = &writes.command;
  if (s->is_ended) return;

  /* Such an entry continues a request, however long that has taken. */
  const bool continues_own =
      revision > request->first && origin_is_same_change(&command->origin, &request->origin);
  if (continues_own || command->origin.kind == ORIGIN_FILL || command->type == COMMAND_CHECK_UNIQUE ||
      (command->origin.change != 0 && command->origin.change == s->change)) {
    s->previous = revision;
    return;
  }

  const bool is_declaration =
      command_is_declaration(command->type) && past_names_have(collections, command->collection);
  if (!is_declaration && revision != request->first) {
    for (struct command write; entry_writes_next(&writes, &write);)
      if (past_names_have(collections, write.collection)) interrupt(s, revision);
    return;
  }

  const bool follows_load = request->origin.kind != ORIGIN_DROP && revision > request->last;
  if (s->previous != 0 &&
      !is_soon_after(s->past, s->previous, revision, follows_load ? LOAD_PAUSE_MS_MAX : PAUSE_MS_MAX))
    interrupt(s, revision);
  s->previous = revision;
  if (!is_declaration) return;
  s->change = command->origin.change;
  if (!may_share_command(request, command))
    interrupt(s, revision);
  else if (!s->is_ended)
    *ARRAY_PUSH(*s->found) = revision;
}

void past_find_neighbours(struct past *past, const struct past_request *request, past_revisions *found) {
  const enum origin_kind kind = request->origin.kind;
  if (kind != ORIGIN_DROP && kind != ORIGIN_IMPORT && kind != ORIGIN_RESTORE) return;

  /* The search begins ever earlier, until it meets a pause or another write before the request. The entry at
   * its start might be a declaration, so a pause counts from there. */
  struct neighbour_search search = {0};
  for (uint64_t span = 1, since = UINT64_MAX; !search.has_begun && since > 0; span *= 4) {
    since = request->first - smaller_of(request->first, span);
    search = (struct neighbour_search){.past = past, .request = request, .found = found, .previous = since};
    found->n = 0;
    visit_entries(past, since, request->first, note_neighbour, &search);
  }
  visit_entries(past, request->first, past->newest, note_neighbour, &search);
}

/* ---- Any declaration ---- */

struct declaration_search {
  const struct past_subject *subject;
  bool is_found;
};

static void note_declaration(void *argument, uint64_t revision, struct entry_writes writes) {
  struct declaration_search *search = argument;
  (void)revision;
  if (command_is_declaration(writes.command.type) &&
      past_subject_covers(search->subject, writes.command.collection))
    search->is_found = true;
}

bool past_has_declarations(struct past *past, const struct past_subject *subject, uint64_t since,
                           uint64_t until) {
  struct declaration_search search = {.subject = subject};
  visit_entries(past, since, until, note_declaration, &search);
  return search.is_found;
}
