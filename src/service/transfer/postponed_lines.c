#include "transfer/postponed_lines.h"

enum { KEPT_LINES_BYTES_MAX = 64 * 1024 * 1024, LINE_OVERHEAD_BYTES = 96 };

struct postponed_line {
  enum { LINE_WAITING, LINE_BEGUN, LINE_DONE } state;
  enum write_kind kind;
  bool has_generated_id, lacks_id, is_without_id_field;
  uint64_t number;
  struct postponed_line *next; /* with the same id */
  size_t id_bytes, text_bytes;
  char data[]; /* the id, and then the text */
};

/* Ids with the same hash count as one, which can only delay a line. */
struct lines_of_id {
  uint64_t hash;
  struct postponed_line *first, *last;
};

static struct lines_of_id *find_id(const struct postponed_lines *p, const struct exchange *x,
                                   struct slice id) {
  if (p->ids.n == 0) return NULL;
  return hash_table_find(&p->ids, api_keyed_hash(x->api, id.at, id.n), HASH_LAYOUT(struct lines_of_id));
}

bool postponed_has_id(const struct postponed_lines *p, const struct exchange *x, struct slice id) {
  return find_id(p, x, id) != NULL;
}

bool postponed_add(struct postponed_lines *p, const struct exchange *x, const struct write *write) {
  const size_t bytes = sizeof(struct postponed_line) + write->id.n + write->text.n;
  if (p->bytes + bytes > smaller_of(KEPT_LINES_BYTES_MAX, job_bytes_max(x) / 4)) return false;
  p->bytes += bytes + LINE_OVERHEAD_BYTES;
  struct postponed_line *line = memory_alloc(bytes);
  *line = (struct postponed_line){.kind = write->kind,
                                  .lacks_id = write->lacks_id,
                                  .is_without_id_field = write->is_without_id_field,
                                  .has_generated_id = write->has_generated_id,
                                  .number = write->line,
                                  .id_bytes = write->id.n,
                                  .text_bytes = write->text.n};
  memcpy(line->data, write->id.at, write->id.n);
  memcpy(line->data + write->id.n, write->text.at, write->text.n);
  *ARRAY_PUSH(p->lines) = line;

  struct lines_of_id *same = hash_table_find_or_add(
      &p->ids, api_keyed_hash(x->api, write->id.at, write->id.n), HASH_LAYOUT(struct lines_of_id));
  if (same->first == NULL)
    same->first = line;
  else
    same->last->next = line;
  same->last = line;
  return true;
}

bool postponed_take_failure(struct postponed_lines *p, const struct exchange *x, const struct write *write,
                            const struct error *error) {
  if (error->problem != PROBLEM_REFERENCE_MISSING || error->other_id[0] == '\0' ||
      !slice_is(write->collection, error->reference.to))
    return false;
  if (!p->is_replaying) return postponed_add(p, x, write);

  struct lines_of_id *parent = find_id(p, x, slice_of(error->other_id));
  if (parent == NULL || p->current == NULL || p->current->number != write->line) return false;
  while (parent->first != NULL && parent->first->state == LINE_DONE) parent->first = parent->first->next;
  /* A parent that is begun waits for this very line: the two are in a cycle. */
  if (parent->first == NULL || parent->first->state == LINE_BEGUN) return false;
  *ARRAY_PUSH(p->stack) = p->current;
  *ARRAY_PUSH(p->stack) = parent->first;
  p->current = NULL;
  return true;
}

bool postponed_next_kept(const struct postponed_lines *p, size_t *position, uint64_t *number) {
  while (*position < p->lines.n) {
    const struct postponed_line *line = p->lines.at[(*position)++];
    if (line->state == LINE_DONE || line == p->current) continue;
    *number = line->number;
    return true;
  }
  return false;
}

bool postponed_next(struct postponed_lines *p, struct write *write) {
  p->is_replaying = true;
  if (p->current != NULL) p->current->state = LINE_DONE;
  p->current = NULL;
  while (p->replayed_n < p->lines.n && p->lines.at[p->replayed_n]->state != LINE_WAITING) p->replayed_n++;
  if (p->stack.n == 0 && p->replayed_n == p->lines.n) return false;

  struct postponed_line *line = p->stack.n > 0 ? p->stack.at[--p->stack.n] : p->lines.at[p->replayed_n];
  line->state = LINE_BEGUN;
  p->current = line;
  write->kind = line->kind;
  write->id = (struct slice){line->data, line->id_bytes};
  write->text = (struct slice){line->data + line->id_bytes, line->text_bytes};
  write->has_generated_id = line->has_generated_id;
  write->line = line->number;
  write->lacks_id = line->lacks_id;
  write->is_without_id_field = line->is_without_id_field;
  return true;
}

void postponed_close(struct postponed_lines *p) {
  for (size_t i = 0; i < p->lines.n; i++) free(p->lines.at[i]);
  ARRAY_CLOSE(p->lines);
  ARRAY_CLOSE(p->stack);
  hash_table_close(&p->ids);
}
