/* Guesses which declarations belong to one command, by their neighbours and their times. This is only for
 * declarations without an origin, which clusters below protocol 16 have written, and for those of older
 * commands and other programs, which send no common change id. It applies no entry. */
#include "offline/internal.h"

enum {
  PAUSE_MS_MAX = 2500,       /* between the declarations of one command */
  LOAD_PAUSE_MS_MAX = 10000, /* a restore or import checks all its documents between its declarations */
};

static bool is_about_index(enum command_type type) {
  return type == COMMAND_DECLARE_INDEX || type == COMMAND_REMOVE_INDEX || type == COMMAND_DECLARE_UNIQUE ||
         type == COMMAND_DECLARE_CASELESS_ORDER;
}

static bool is_about_search(enum command_type type) {
  return type == COMMAND_DECLARE_SEARCH || type == COMMAND_REMOVE_SEARCH;
}

static bool is_about_references(enum command_type type) {
  return type == COMMAND_DECLARE_REFERENCES || type == COMMAND_REMOVE_REFERENCES;
}

bool command_begins_filling(const struct command *command) {
  return command->type == COMMAND_DECLARE_SCHEMA && stored_schema_parse(command->body).filling.n > 0;
}

static size_t count_in(struct slice text, const char *part) {
  size_t n = 0;
  for (const char *at; text.n > 0 && (at = memmem(text.at, text.n, part, strlen(part))) != NULL; n++)
    text = (struct slice){at + 1, (size_t)(text.at + text.n - at) - 1};
  return n;
}

static bool begins_verification(const struct command *command) {
  return command->type == COMMAND_DECLARE_REFERENCES && count_in(command->body, "\"unverified\":true") > 0;
}

static bool declares_interim(const struct command *command) {
  return command->type == COMMAND_DECLARE_SCHEMA &&
         count_in(command->body, "{\"" INTERIM_KEYWORD "\":{\"first\":") > 0;
}

static bool only_removes(const struct command *command) {
  return command->type == COMMAND_DROP || command->type == COMMAND_REMOVE_INDEX ||
         command->type == COMMAND_REMOVE_SCHEMA || command->type == COMMAND_REMOVE_SEARCH ||
         (is_about_references(command->type) && !begins_verification(command));
}

/* Appends a line that is the same for two entries about the same declaration. An entry has all references of
 * its collection, so only their number tells them apart. */
static void append_key(const struct command *command, struct bytes *out) {
  const struct slice collection = command->collection;
  bytes_printf(out, "\n%.*s ", (int)collection.n, collection.at);
  if (is_about_index(command->type))
    bytes_printf(out, "index %d %.*s", command->type == COMMAND_DECLARE_CASELESS_ORDER, (int)command->id.n,
                 command->id.at);
  else if (is_about_references(command->type))
    bytes_printf(out, "references %zu", count_in(command->body, "\"to\":"));
  else if (command->type != COMMAND_DROP)
    bytes_append_string(out, is_about_search(command->type) ? "search" : "schema");
  bytes_append_string(out, "\n");
}

/* ---- One series ---- */

struct series_search {
  const struct past *past;
  struct past_series *series; /* the current one */
  uint64_t given;             /* the search ends with the series that has this revision */
  uint64_t pause_ms_max;
  bool follows_load; /* the series continues a restore or import */
  bool only_adds;    /* it continues an import, which has only indexes and references left to declare */
  /* If it continues a restore: the collections that had documents before that, with commas. Else NULL. */
  const struct bytes *written;
  bool is_ended; /* no further entry joins the series */
  bool has_addition;
  bool has_foreign_addition; /* another change has declared something since the series began */
  struct bytes keys;
  struct bytes unfinished; /* the collection whose filling or verification is under way, or empty */
  bool is_filling;
  uint64_t undo_change;  /* the change id of the undo whose writes the series has */
  struct bytes interims; /* the collections that an undo has yet to give their old schemas, with commas */
};

static void remove_from_list(struct bytes *list, struct slice name) {
  const struct slice all = slice_of_bytes(list);
  struct bytes rest = {0};
  for (size_t begin = 0, end = 0; begin < all.n; begin = ++end) {
    while (end < all.n && all.at[end] != ',') end++;
    const struct slice one = {all.at + begin, end - begin};
    if (!slice_equal(one, name)) past_list_add(&rest, one);
  }
  bytes_close(list);
  *list = rest;
}

static bool is_soon_after(const struct past *past, uint64_t earlier, uint64_t later, uint64_t pause_ms_max) {
  /* The node has not yet noted the time of its last second of entries. */
  const uint64_t earlier_ms = past_time_of(past, earlier, NULL), later_ms = past_time_of(past, later, NULL);
  return earlier_ms == 0 || (later_ms != 0 ? later_ms : past->options.opened_ms) <= earlier_ms + pause_ms_max;
}

static bool continues_unfinished(const struct series_search *s, const struct command *command) {
  return slice_equal(slice_of_bytes(&s->unfinished), command->collection) &&
         (s->is_filling ? !command_begins_filling(command) && command->type != COMMAND_REMOVE_SCHEMA &&
                              command->type != COMMAND_DROP
                        : command->type == COMMAND_DECLARE_REFERENCES && !begins_verification(command));
}

/* One command changes no declaration twice, and none both drops and declares. */
static bool may_join(struct series_search *s, uint64_t revision, const struct command *command,
                     struct bytes *key) {
  if (continues_unfinished(s, command)) return true;
  /* An undo declares several schemas for one collection. */
  if (command->type != COMMAND_DROP && past_list_has(slice_of_bytes(&s->interims), command->collection))
    return true;
  if (s->only_adds && (only_removes(command) || command_changes_schema(command->type))) return false;
  if (s->is_ended || !is_soon_after(s->past, s->series->until, revision, s->pause_ms_max)) return false;
  const bool follows_addition = s->has_addition || s->has_foreign_addition;
  if (command->type == COMMAND_DROP && (follows_addition || s->follows_load || s->series->is_undo))
    return false;
  const bool has_deleted = s->series->has_drop || (s->series->has_undo_writes && !s->has_addition);
  if (has_deleted && !only_removes(command)) return false;
  /* A restore verifies the references that it has suspended, and may then replace them. */
  if (s->follows_load && is_about_references(command->type)) return true;
  return strstr(bytes_text(&s->keys), bytes_text(key)) == NULL;
}

static void join(struct series_search *s, uint64_t revision, const struct command *command,
                 struct slice key) {
  struct past_series *series = s->series;
  series->until = revision;
  past_list_add(&series->collections, command->collection);
  if (declares_interim(command)) {
    series->is_undo = true;
    past_list_add(&s->interims, command->collection);
  } else if (command_changes_schema(command->type)) {
    remove_from_list(&s->interims, command->collection);
  }
  series->has_drop |= command->type == COMMAND_DROP;
  series->has_declaration |= command->type != COMMAND_DROP;
  s->has_addition |= !only_removes(command);
  /* A plan weakens an index, or frees a search's field, by removing it and declaring it again. */
  if (command->type != COMMAND_REMOVE_INDEX && command->type != COMMAND_REMOVE_SEARCH)
    bytes_append_slice(&s->keys, key);

  /* A filling moves references, so it outlasts their verification. */
  if (s->is_filling && !command_changes_schema(command->type)) return;
  s->is_filling = command_begins_filling(command);
  s->unfinished.n = 0;
  if (s->is_filling || begins_verification(command)) bytes_append_slice(&s->unfinished, command->collection);
}

static void begin_series(struct series_search *s, uint64_t revision) {
  past_series_close(s->series);
  s->series->since = revision - 1;
  s->is_ended = s->has_addition = s->has_foreign_addition = s->is_filling = false;
  s->keys.n = s->unfinished.n = s->interims.n = 0;
}

static bool only_deletes(struct entry_writes writes) {
  for (struct command write; entry_writes_next(&writes, &write);)
    if (write.type != COMMAND_DELETE) return false;
  return true;
}

/* An undo stores documents under interim schemas. One that only deletes needs none, and removes declarations
 * before and after that. */
static void take_undo_writes(struct series_search *s, uint64_t revision, struct entry_writes writes) {
  struct past_series *series = s->series;
  const uint64_t change = writes.command.origin.change;
  const bool deletes = only_deletes(writes);
  const bool follows_removals =
      !s->is_ended && !s->has_addition && !series->has_drop &&
      (series->has_undo_writes ? change == s->undo_change
                               : is_soon_after(s->past, series->until, revision, s->pause_ms_max));
  if (s->interims.n == 0 && !(deletes && follows_removals)) {
    s->is_ended = true;
    if (!deletes || revision > s->given) return;
    begin_series(s, revision);
  }
  series->is_undo = series->has_undo_writes = true;
  series->until = revision;
  s->undo_change = change;
  for (struct command write; entry_writes_next(&writes, &write);)
    past_list_add(&series->collections, write.collection);
}

/* A client's write to one of its collections ends a series, unless a long request is still at work. */
static void take_writes(struct series_search *s, uint64_t revision, struct entry_writes writes) {
  if (past_is_undo(writes.command.origin.kind) && !s->follows_load) {
    take_undo_writes(s, revision, writes);
    return;
  }
  const struct slice collections = slice_of_bytes(&s->series->collections);
  const bool is_own_work =
      writes.command.origin.kind == ORIGIN_FILL || writes.command.type == COMMAND_CHECK_UNIQUE;
  if (is_own_work && !s->is_ended && (s->is_filling || past_list_has(collections, writes.command.collection)))
    s->series->until = revision;
  if (past_is_undo(writes.command.origin.kind)) s->is_ended = true;
  if (is_own_work || s->follows_load || s->series->is_undo || s->unfinished.n > 0) return;
  for (struct command write; !s->is_ended && entry_writes_next(&writes, &write);)
    s->is_ended = past_list_has(collections, write.collection);
}

/* Returns true if the declaration may be the load's own. In any other collection it is somebody else's. */
static bool may_be_of_load(const struct series_search *s, const struct command *command) {
  if (past_list_has(slice_of_bytes(&s->series->collections), command->collection)) return true;

  /* A restore declares all but unique indexes after its documents, also in the collections that have none. */
  if (s->written == NULL || command->type == COMMAND_DECLARE_UNIQUE) return false;
  const bool is_addition = !only_removes(command) || command->type == COMMAND_DECLARE_REFERENCES;
  return is_addition && !past_list_has(slice_of_bytes(s->written), command->collection);
}

static void take_entry(void *argument, uint64_t revision, struct entry_writes writes) {
  struct series_search *s = argument;
  const struct command *command = &writes.command;
  if (revision > s->given && s->is_ended) return;
  /* A declaration with a client's change id belongs to that change, and so to no series. */
  const bool has_own_change =
      command->origin.names_declarations && !origin_is_lone_declaration(&command->origin);
  if (has_own_change && !command_writes_documents(command)) {
    /* A later drop would otherwise take the declarations before that change for its own. */
    s->has_foreign_addition |= command_is_declaration(command->type) && !only_removes(command);
    return;
  }
  if (!command_is_declaration(command->type) && command->type != COMMAND_DROP) {
    take_writes(s, revision, writes);
    return;
  }
  if (s->follows_load && !may_be_of_load(s, command)) return;

  struct bytes key = {0};
  append_key(command, &key);
  const bool joins = may_join(s, revision, command, &key);
  if (!joins && revision <= s->given) begin_series(s, revision);
  if (joins || revision <= s->given)
    join(s, revision, command, slice_of_bytes(&key));
  else
    s->is_ended = true;
  bytes_close(&key);
}

static void run_search(struct past *past, struct series_search *s, uint64_t since, uint64_t until) {
  visit_entries(past, since, until, take_entry, s);
  bytes_close(&s->keys);
  bytes_close(&s->unfinished);
  bytes_close(&s->interims);
}

void past_find_series(struct past *past, uint64_t revision, struct past_series *series) {
  *series = (struct past_series){0};
  struct series_search search = {
      .past = past, .series = series, .given = revision, .pause_ms_max = PAUSE_MS_MAX, .is_ended = true};
  run_search(past, &search, 0, past->newest);
  if (series->since >= revision || series->until < revision) past_series_close(series);
}

/* An import of a database declares its tables right before its rows. Returns the revision before them, or
 * UINT64_MAX if the import has no such declarations. */
static uint64_t find_start_of_import(struct past *past, const struct past_request *request) {
  struct past_series before = {0};
  struct series_search search = {
      .past = past, .series = &before, .given = UINT64_MAX, .pause_ms_max = PAUSE_MS_MAX, .is_ended = true};
  run_search(past, &search, 0, request->first - 1);
  const bool declares = search.has_addition && !search.is_ended &&
                        is_soon_after(past, before.until, request->first, PAUSE_MS_MAX);
  const uint64_t since = declares ? before.since : UINT64_MAX;
  past_series_close(&before);
  return since;
}

static void add_declared_collection(void *collections, uint64_t revision, struct entry_writes writes) {
  (void)revision;
  if (command_is_declaration(writes.command.type)) past_list_add(collections, writes.command.collection);
}

static void add_written_collections(void *collections, uint64_t revision, struct entry_writes writes) {
  (void)revision;
  struct slice previous = {0};
  for (struct command write; entry_writes_next(&writes, &write); previous = write.collection)
    if (write.type == COMMAND_PUT && !slice_equal(write.collection, previous))
      past_list_add(collections, write.collection);
}

void past_find_series_of_load(struct past *past, const struct past_request *request,
                              struct past_series *series) {
  /* A restore makes its first declarations itself, after the leader has noted `since`. */
  const uint64_t since = request->origin.kind == ORIGIN_RESTORE
                             ? smaller_of(request->origin.since, request->first - 1)
                             : find_start_of_import(past, request);
  *series = (struct past_series){0};
  if (since == UINT64_MAX) return;
  /* An import declares its tables before its last document, so it touches empty ones only in that way. */
  *series = (struct past_series){.since = since, .until = request->last, .is_load = true};
  bytes_append_slice(&series->collections, slice_of_bytes(&request->collections));
  visit_entries(past, since, request->last, add_declared_collection, &series->collections);

  const bool is_restore = request->origin.kind == ORIGIN_RESTORE;
  struct bytes written = {0};
  if (is_restore) visit_entries(past, 0, request->last, add_written_collections, &written);

  struct series_search search = {.past = past,
                                 .series = series,
                                 .pause_ms_max = LOAD_PAUSE_MS_MAX,
                                 .follows_load = true,
                                 .only_adds = !is_restore,
                                 .written = is_restore ? &written : NULL};
  run_search(past, &search, request->last, past->newest);
  bytes_close(&written);

  const struct past_subject touched = {.tables = slice_of_bytes(&series->collections)};
  series->has_declaration = past_has_declarations(past, &touched, series->since, series->until);
}

void past_series_close(struct past_series *series) {
  bytes_close(&series->collections);
  *series = (struct past_series){0};
}

/* ---- Declarations that are changes of their own ---- */

struct neighbour_search {
  const struct past *past;
  const struct past_request *request;
  past_revisions *found;
  uint64_t previous; /* the last revision of the request, or of a declaration beside it */
  uint64_t change;   /* the change id of the last declaration; it may have several entries */
  bool is_ended;
};

/* Forgets the declarations before the request, or ends the search behind it. */
static void interrupt(struct neighbour_search *s, uint64_t revision) {
  if (revision <= s->request->first) s->found->n = 0;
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
  const struct slice collections = slice_of_bytes(&request->collections);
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
      command_is_declaration(command->type) && past_list_has(collections, command->collection);
  if (!is_declaration && revision != request->first) {
    for (struct command write; entry_writes_next(&writes, &write);)
      if (past_list_has(collections, write.collection)) interrupt(s, revision);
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
  struct neighbour_search search = {.past = past, .request = request, .found = found};
  visit_entries(past, 0, past->newest, note_neighbour, &search);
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
