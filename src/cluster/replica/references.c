/* Keeps the references that a new proposal would stand behind. As with schemas (schemas.c), the newest change
 * in the queue or the log counts.
 *
 * Every write asks for them, and they rarely change. So they are parsed once, and dropped whenever a change
 * is added or taken back. Applying a change leaves them as they are. */
#include "store/references.h"
#include "replica/internal.h"

/* This runs for every entry, so it reads only the type. */
static bool changes_references(const struct coracle_raft_entry *entry) {
  if (entry->type != CORACLE_RAFT_COMMAND) return false;
  const unsigned type = command_declaration_type(entry->data, entry->bytes);
  return type == COMMAND_DECLARE_REFERENCES || type == COMMAND_REMOVE_REFERENCES;
}

void newest_references_drop(struct replica *r) {
  reference_set_release(r->newest_references);
  r->newest_references = NULL;
}

void newest_references_note_entry(struct replica *r, const struct coracle_raft_entry *entry) {
  if (changes_references(entry)) newest_references_drop(r);
}

/* Finds the next pending change behind *index, and moves that to it. */
static bool next_change(const struct replica *r, uint64_t *index, struct command *change) {
  struct command_once once;
  bool has_once;
  for (const struct coracle_raft_entry *entry; (entry = replica_entry_or_proposal(r, ++*index)) != NULL;)
    if (changes_references(entry) && command_decode(entry->data, entry->bytes, change, &once, &has_once) == 0)
      return true;
  return false;
}

struct reference_set *replica_newest_references(struct replica *r) {
  if (r->newest_references != NULL) return r->newest_references;
  struct command change;
  r->newest_references = reference_set_of_store(r->store);
  for (uint64_t index = r->applied; next_change(r, &index, &change);)
    reference_set_read(r->newest_references, change.collection, change.body);
  return r->newest_references;
}

bool replica_has_pending_references(const struct replica *r, struct slice collection) {
  struct command change;
  for (uint64_t index = r->applied; next_change(r, &index, &change);)
    if (slice_equal(change.collection, collection)) return true;
  return false;
}
