/* Logs the mark of a leader's term, and lists the marks of this replica's log (store/marks.h).
 *
 * The mark is queued with the term's first command, after that command was admitted, and enters the log in
 * the same batch. So an election logs nothing for it, and no write waits for it or fails because of it. */
#include "replica/internal.h"

#include "base/memory.h"

struct coracle_raft_entry *term_marks_make_due(struct replica *r) {
  struct term_marks *m = &r->marks;
  const uint64_t term = r->expiry.leads_term;
  /* An assumed version is not enough: the raise must precede the mark in the log. */
  if (term == 0 || term == m->logged_term || m->is_queued ||
      protocol_version_from_log(r) < PROTOCOL_TERM_MARKS)
    return NULL;
  const struct command mark = {.type = COMMAND_MARK, .mark = {.term = term, .id = random_next(&m->random)}};
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&mark));
  if (entry == NULL) memory_exhausted();
  command_encode(&mark, entry->data);
  m->is_queued = true;
  return entry;
}

void term_marks_on_flushed(struct replica *r) {
  if (r->marks.is_queued) r->marks.logged_term = r->expiry.leads_term;
  r->marks.is_queued = false;
}

static struct marks applied_marks(const struct replica *r) {
  if (!r->is_emptied) return store_marks(r->store);
  return (struct marks){slice_of_bytes(&r->marks.saved_list), r->marks.saved_revision};
}

void term_marks_save(struct replica *r) {
  const struct marks marks = store_marks(r->store);
  r->marks.saved_list.n = 0;
  bytes_append_slice(&r->marks.saved_list, marks.list);
  r->marks.saved_revision = marks.revision;
}

/* A restarted node may have a million entries to look at, so this reads the type before it decodes. */
static bool decode_mark(const struct coracle_raft_entry *entry, struct command *command) {
  struct command_once once;
  bool has_once;
  return entry->bytes > 0 && entry->data[0] == COMMAND_MARK &&
         command_decode(entry->data, entry->bytes, command, &once, &has_once) == 0;
}

struct marks replica_marks(const struct replica *r, enum replica_marks_extent extent, struct bytes *list) {
  const uint64_t last_index = extent == MARKS_COMMITTED ? r->committed : UINT64_MAX;
  const struct marks applied = applied_marks(r);
  uint64_t revision = applied.revision;
  list->n = 0;
  bytes_append_slice(list, applied.list);
  for (uint64_t index = r->applied + 1; index <= last_index; index++) {
    const struct coracle_raft_entry *entry = coracle_raft_entry_at(r->raft, index);
    struct command command;
    if (entry == NULL) break; /* the log ends here, since only applied entries are evicted */
    if (entry->type != CORACLE_RAFT_COMMAND) continue;
    if (decode_mark(entry, &command))
      marks_append(list, &(struct term_mark){.term = command.mark.term,
                                             .id = command.mark.id,
                                             .revision = index,
                                             .previous_revision = revision});
    revision = index;
  }
  return (struct marks){slice_of_bytes(list), revision};
}
