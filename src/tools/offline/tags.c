/* Finds changes by the tags of their entries (store/command.h), so that the rest of the history stays unread.
 * The tags only say where to read. A wrong guess costs time, and changes no result. */
#include "offline/internal.h"

#include <stdlib.h>

static int compare_ends(const void *one, const void *other) {
  const struct history_tagged *a = one, *b = other;
  return (a->last > b->last) - (a->last < b->last);
}

/* Returns false if the directory cannot be listed. Any entry may then have any tag. */
static bool read_tags(struct past *past) {
  if (past->tagged_until >= past->newest) return true;
  struct disk_fault ignored;
  past->tagged.n = 0;
  past->tagged_until = 0;
  if (history_read_tags(past->files, command_tag, &past->tagged, &ignored) != 0) return false;
  if (past->tagged.n > 0) qsort(past->tagged.at, past->tagged.n, sizeof *past->tagged.at, compare_ends);
  past->tagged_until = past->newest;
  return true;
}

struct start_search {
  const struct command_origin *origin;
  uint64_t start;
};

static void note_since(void *argument, uint64_t revision, struct entry_writes writes) {
  struct start_search *search = argument;
  (void)revision;
  if (origin_is_same_change(&writes.command.origin, search->origin))
    search->start = smaller_of(search->start, writes.command.origin.since);
}

/* An origin's `since` alone is too late if the change began under an earlier leader, or if the leader has
 * forgotten its id in between. */
uint64_t tags_find_start(struct past *past, const struct command_origin *origin) {
  if (!read_tags(past)) return 0;
  uint64_t start = origin->since;
  for (size_t i = 0; i < past->tagged.n; i++)
    if (past->tagged.at[i].tag == origin_tag(origin)) start = smaller_of(start, past->tagged.at[i].first - 1);

  /* The earlier entries have an earlier `since` too. The history may lack some of the change after that. */
  struct start_search search = {origin, start};
  if (start < origin->since) visit_entries(past, start, origin->since, note_since, &search);
  return search.start;
}

/* ---- The last changes ---- */

struct chosen_tag {
  uint64_t hash;
};
#define CHOSEN_TAG HASH_LAYOUT(struct chosen_tag)

/* The factor is 2^64 divided by the golden ratio. It is odd, so no two tags get the same hash. */
static uint64_t hash_of(uint32_t tag) {
  return tag * UINT64_C(0x9e3779b97f4a7c15);
}

static int compare_starts(const void *one, const void *other) {
  const struct past_part *a = one, *b = other;
  return (a->since > b->since) - (a->since < b->since);
}

/* Returns the index of the snapshot at which a replay to that revision begins, or 0. */
static uint64_t base_of(const struct history_contents *contents, uint64_t revision) {
  const size_t after = FIRST_WHERE(i, 0, contents->bases_n, contents->bases[i] > revision);
  return after > 0 ? contents->bases[after - 1] : 0;
}

/* Joins each part to the one before if its own replay would repeat some entries of that. */
static void join_parts(const struct history_contents *contents, struct past_parts *parts) {
  struct past_part *all = parts->all.at;
  if (parts->all.n == 0) return;
  qsort(all, parts->all.n, sizeof *all, compare_starts);
  uint32_t last = 0;
  for (size_t i = 1; i < parts->all.n; i++) {
    if (base_of(contents, all[i].since) > all[last].until)
      all[++last] = all[i];
    else if (all[i].until > all[last].until)
      all[last].until = all[i].until;
  }
  parts->all.n = last + 1;
}

void past_find_last_changes(struct past *past, size_t changes_n, struct past_parts *parts) {
  struct disk_fault ignored; /* the replay meets the same error */
  *parts = (struct past_parts){0};
  if (!read_tags(past) || past_read_files(past, past->newest, &ignored) != 0) {
    *ARRAY_PUSH(parts->all) = (struct past_part){0, past->newest};
    return;
  }

  /* From the newest run on, the first tags are chosen. Of the older runs, only theirs count. */
  struct hash_table chosen = {0};
  for (size_t i = past->tagged.n; i-- > 0;) {
    const struct history_tagged *run = &past->tagged.at[i];
    if (run->first > past->newest) continue;
    if (chosen.n < changes_n) hash_table_find_or_add(&chosen, hash_of(run->tag), CHOSEN_TAG);
    if (hash_table_find(&chosen, hash_of(run->tag), CHOSEN_TAG) != NULL)
      *ARRAY_PUSH(parts->all) = (struct past_part){run->first - 1, smaller_of(run->last, past->newest)};
    else if (parts->complete_after == 0)
      parts->complete_after = run->last;
  }
  hash_table_close(&chosen);
  join_parts(history_contents(past->history), parts);
}

int past_visit_parts(struct past *past, const struct past_subject *subject, const struct past_parts *parts,
                     const struct past_visitor *visitor, struct disk_fault *fault) {
  struct disk_fault damage = {0};
  for (const struct past_part *part = parts->all.at; part < parts->all.at + parts->all.n; part++) {
    /* A part before the open files gets a reader of its own, which stops behind it. */
    struct past older = {.files = past->files,
                         .options = past->options,
                         .newest = part->until,
                         .is_part = true,
                         .notes = past->notes,
                         .notes_n = past->notes_n};
    const bool is_open = past->history != NULL && past->history_from <= part->since;
    const int error =
        past_visit_changes(is_open ? past : &older, subject, part->since, part->until, visitor, fault);
    past_close_files(&older);
    if (error != 0) return error;
    if (*damage.text == '\0') damage = *fault;
  }
  *fault = damage;
  return 0;
}
