/* Lists of marks, and the list that the store keeps. marks.h explains their purpose. */
#include "store/marks.h"

#include "store/internal.h"

#include <assert.h>

/* ---- Lists ---- */

static size_t count_of(struct marks marks) {
  return marks.list.n / TERM_MARK_BYTES;
}

static struct term_mark mark_at(struct marks marks, size_t i) {
  assert(i < count_of(marks));
  struct reader r = reader_of(marks.list.at + i * TERM_MARK_BYTES, TERM_MARK_BYTES);
  struct term_mark mark;
  mark.term = get_u64(&r);
  mark.id = get_u64(&r);
  mark.revision = get_u64(&r);
  mark.previous_revision = get_u64(&r);
  return mark;
}

/* Returns the log index of the last command that a mark covers. */
static uint64_t end_of(struct marks marks, size_t i) {
  return i + 1 < count_of(marks) ? mark_at(marks, i + 1).previous_revision : marks.revision;
}

void marks_append(struct bytes *list, const struct term_mark *mark) {
  assert(mark->previous_revision < mark->revision);
  if (list->n / TERM_MARK_BYTES == TERM_MARKS_MAX) bytes_consume(list, TERM_MARK_BYTES);
  put_u64(list, mark->term);
  put_u64(list, mark->id);
  put_u64(list, mark->revision);
  put_u64(list, mark->previous_revision);
}

bool marks_are_valid(struct marks marks) {
  if (marks.list.n % TERM_MARK_BYTES != 0 || count_of(marks) > TERM_MARKS_MAX) return false;
  for (size_t i = 0; i < count_of(marks); i++) {
    const struct term_mark mark = mark_at(marks, i);
    if (mark.previous_revision >= mark.revision || mark.revision > end_of(marks, i)) return false;
  }
  return true;
}

uint64_t marks_term_at(struct marks marks, uint64_t revision) {
  for (size_t i = count_of(marks); i-- > 0;)
    if (mark_at(marks, i).revision <= revision) return mark_at(marks, i).term;
  return 0;
}

/* ---- Comparing ---- */

enum marks_verdict marks_compare(struct marks follower, struct marks leader) {
  if (count_of(follower) == 0) return MARKS_UNKNOWN;
  const struct term_mark newest = mark_at(follower, count_of(follower) - 1);
  for (size_t i = 0; i < count_of(leader); i++) {
    const struct term_mark mark = mark_at(leader, i);
    /* A disk that was copied in the middle of a term has the mark, but not all of its commands. */
    if (mark.id == newest.id && mark.revision == newest.revision)
      return end_of(leader, i) >= follower.revision ? MARKS_FIT : MARKS_DIFFER;
  }
  const bool may_be_dropped =
      count_of(leader) == TERM_MARKS_MAX && follower.revision <= mark_at(leader, 0).previous_revision;
  return may_be_dropped ? MARKS_UNKNOWN : MARKS_DIFFER;
}

uint64_t marks_find_repeated_term(struct marks follower, struct marks leader) {
  size_t i = 0, k = 0; /* terms rise in both lists */
  while (i < count_of(follower) && k < count_of(leader)) {
    const struct term_mark own = mark_at(follower, i), other = mark_at(leader, k);
    if (own.term == other.term && own.id != other.id) return own.revision;
    if (own.term <= other.term) i++;
    if (other.term <= own.term) k++;
  }
  return 0;
}

/* ---- The store's list ---- */

struct marks store_marks(const struct store *store) {
  return (struct marks){slice_of_bytes(&store->marks), store->revision};
}

static struct state_hash list_state_hash(const struct bytes *list) {
  return list->n > 0 ? state_hash_of(list->data, list->n) : (struct state_hash){0};
}

void store_add_mark(struct store *store, const struct command *command, uint64_t revision) {
  const struct term_mark mark = {.term = command->mark.term,
                                 .id = command->mark.id,
                                 .revision = revision,
                                 .previous_revision = store->revision};
  state_hash_subtract(&store->state_hash, list_state_hash(&store->marks));
  marks_append(&store->marks, &mark);
  state_hash_add(&store->state_hash, list_state_hash(&store->marks));
}

bool store_read_marks(struct store *store, struct reader *r, bool may_be_empty) {
  assert(store->marks.n == 0);
  const size_t bytes = (size_t)get_u16(r) * TERM_MARK_BYTES;
  const struct marks marks = {{(const char *)get_raw(r, bytes), bytes}, store->revision};
  if (bytes == 0 && !may_be_empty) return false;
  if (!reader_ok(r) || store_protocol(store) < PROTOCOL_TERM_MARKS || !marks_are_valid(marks)) return false;
  bytes_append_slice(&store->marks, marks.list);
  state_hash_add(&store->state_hash, list_state_hash(&store->marks));
  return true;
}
