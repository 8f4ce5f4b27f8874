#include "references/delete_order.h"

static void enter(struct delete_order *o, uint32_t target) {
  *ARRAY_PUSH(o->open) = target;
  o->heights.at[target] = o->open.n;
  *ARRAY_PUSH(o->path) = (struct order_frame){.target = target, .lowest = o->open.n};
}

static void reach(struct delete_order *o, uint32_t height) {
  struct order_frame *frame = &o->path.at[o->path.n - 1];
  if (height < frame->lowest) frame->lowest = height;
}

/* A target that reaches nothing below itself completes a group, with all open targets above it. */
static void leave(struct delete_order *o) {
  const struct order_frame frame = o->path.at[--o->path.n];
  if (frame.lowest < o->heights.at[frame.target]) {
    reach(o, frame.lowest);
    return;
  }
  const uint32_t first = frame.lowest - 1;
  for (uint32_t i = first; i < o->open.n; i++) {
    *ARRAY_PUSH(o->sorted) = (struct sorted_target){o->open.at[i] & INT32_MAX, i == first};
    o->heights.at[o->open.at[i]] = UINT32_MAX;
  }
  if (o->open.n - first > o->largest_group_n) o->largest_group_n = o->open.n - first;
  o->open.n = first;
}

static void follow_next_reference(struct delete_order *o, struct cascade *c, size_t *budget) {
  struct order_frame *frame = &o->path.at[o->path.n - 1];
  const struct store_record *record = c->targets.at[frame->target].record;
  const struct reference_list references = references_from(c->references, store_record_collection(record));
  if (frame->references_at == references.n) {
    leave(o);
    return;
  }
  const struct reference *reference = references.at[frame->references_at++];
  const uint32_t parent =
      cascade_find_deleted_parent(c, reference, reference_read(reference, store_record_body(record), budget));
  if (parent == NO_TARGET) return;
  if (o->heights.at[parent] == 0)
    enter(o, parent);
  else
    reach(o, o->heights.at[parent]);
}

bool delete_order_step(struct delete_order *o, struct cascade *c, size_t *budget) {
  enum { STEP_UNITS = 8 };
  if (o->heights.at == NULL) {
    ARRAY_RESERVE(o->sorted, c->deleted_n);
    o->heights.at = memory_zalloc(c->targets.n * sizeof *o->heights.at);
    o->heights.n = o->heights.capacity = c->targets.n;
  }
  while (o->path.n > 0 || o->next_start < c->targets.n) {
    if (*budget == 0) return false;
    budget_spend(budget, STEP_UNITS);
    if (o->path.n > 0) {
      follow_next_reference(o, c, budget);
      continue;
    }
    const uint32_t start = o->next_start++;
    if (c->targets.at[start].fate == TARGET_DELETED && o->heights.at[start] == 0) enter(o, start);
  }
  return true;
}

void delete_order_close(struct delete_order *o) {
  ARRAY_CLOSE(o->sorted);
  ARRAY_CLOSE(o->heights);
  ARRAY_CLOSE(o->open);
  ARRAY_CLOSE(o->path);
  *o = (struct delete_order){0};
}

size_t delete_order_memory_bytes(const struct delete_order *o) {
  return ARRAY_BYTES(o->sorted) + ARRAY_BYTES(o->heights) + ARRAY_BYTES(o->open) + ARRAY_BYTES(o->path);
}
