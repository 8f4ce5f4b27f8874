#include "store/search_queue.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

enum { BLOCK_CHANGES = 256, CHANGE_UNITS = 48 };

struct change {
  struct store_record *old, *record; /* references; either or both may be NULL */
};

static struct change *change_at(const struct search_queue *q, uint64_t position) {
  assert(position >= q->first && position < q->end);
  struct change **block = queue_at(&q->blocks, (size_t)(position / BLOCK_CHANGES - q->first / BLOCK_CHANGES));
  return *block + position % BLOCK_CHANGES;
}

static uint64_t body_bytes_of(const struct store_record *record) {
  return record != NULL ? record->body_bytes : 0;
}

static void release_record(struct store_record *record, size_t *budget) {
  enum { FREED_PER_UNIT = 32 };
  if (record != NULL && record->references == 1) budget_spend(budget, record->body_bytes / FREED_PER_UNIT);
  store_record_unref(record);
}

static void pop_block(struct search_queue *q) {
  free(*(struct change **)queue_at(&q->blocks, 0));
  queue_pop(&q->blocks);
}

static void pop_change(struct search_queue *q, size_t *budget) {
  const struct change *change = change_at(q, q->first);
  q->backlog_bytes -= body_bytes_of(change->old) + body_bytes_of(change->record);
  release_record(change->old, budget);
  release_record(change->record, budget);
  budget_spend(budget, CHANGE_UNITS);
  q->stage = CHANGE_WAITS;
  if (++q->first % BLOCK_CHANGES == 0) pop_block(q);
}

/* ---- Comparing texts ---- */

static void comparison_begin(struct text_comparison *c, const struct json_paths *paths,
                             const struct change *change) {
  json_finder_begin(&c->before, paths, store_record_body(change->old));
  json_finder_begin(&c->after, paths, store_record_body(change->record));
}

enum compared { COMPARED_MORE, COMPARED_EQUAL, COMPARED_DIFFERENT };

static enum compared comparison_step(struct text_comparison *c, size_t *budget) {
  enum { COMPARED_PER_UNIT = 64 };
  if (!json_finder_step(&c->before, budget) || !json_finder_step(&c->after, budget)) return COMPARED_MORE;
  for (size_t i = 0; i < c->before.paths->n; i++) {
    budget_spend(budget, c->before.found[i].n / COMPARED_PER_UNIT);
    if (!slice_equal(c->before.found[i], c->after.found[i])) return COMPARED_DIFFERENT;
  }
  return COMPARED_EQUAL;
}

/* ---- Changes ---- */

/* Most writes leave the text alone. They skip the queue, while their records are in the processor's cache. */
static bool repoint_at_once(struct search_queue *q, const struct change *change, size_t *budget) {
  if (change->old == NULL || change->record == NULL || search_queue_has_work(q)) return false;
  comparison_begin(&q->comparison, &q->declaration.paths, change);
  if (comparison_step(&q->comparison, budget) != COMPARED_EQUAL) return false;
  inverted_index_repoint(q->index, change->old, change->record, budget);
  return true;
}

/* Returns the position of the change that adds `old`, if that may be replaced. Otherwise returns q->end. */
static uint64_t find_replaceable_change(struct search_queue *q, const struct store_record *old) {
  uint32_t low_bits;
  if (old == NULL || !record_map_take(&q->waiting, old, &low_bits)) return q->end;
  const uint64_t position = q->first + (uint32_t)(low_bits - q->first);
  if (list_is_empty(&q->pins)) return position;
  const struct search_pin *newest = CONTAINER_OF(q->pins.ends.previous, struct search_pin, link);
  return position >= newest->position ? position : q->end;
}

void search_queue_push(struct search_queue *q, struct store_record *old, struct store_record *record,
                       size_t *budget) {
  if (repoint_at_once(q, &(struct change){old, record}, budget)) return;
  const uint64_t position = find_replaceable_change(q, old);
  if (position == q->end) {
    if (q->end++ % BLOCK_CHANGES == 0)
      *(struct change **)queue_push(&q->blocks) = memory_zalloc(BLOCK_CHANGES * sizeof(struct change));
    if (old != NULL) change_at(q, position)->old = store_record_ref(old);
    q->backlog_bytes += body_bytes_of(old);
  }
  struct change *change = change_at(q, position);
  q->backlog_bytes = q->backlog_bytes - body_bytes_of(change->record) + body_bytes_of(record);
  store_record_unref(change->record);
  change->record = record;
  if (record != NULL) record_map_set(&q->waiting, store_record_ref(record), (uint32_t)position);
  budget_spend(budget, CHANGE_UNITS);
}

/* Takes the oldest change one stage further. The index is idle. */
static void continue_change(struct search_queue *q, size_t *budget) {
  const struct change *change = change_at(q, q->first);
  uint32_t position;
  switch (q->stage) {
  case CHANGE_WAITS:
    /* From now on, a later write of the document cannot replace this change. */
    if (change->record != NULL) record_map_take(&q->waiting, change->record, &position);
    if (change->old != NULL && change->record != NULL) {
      comparison_begin(&q->comparison, &q->declaration.paths, change);
      q->stage = CHANGE_COMPARES;
    } else {
      q->stage = CHANGE_REMOVES;
    }
    break;
  case CHANGE_COMPARES: {
    const enum compared result = comparison_step(&q->comparison, budget);
    if (result == COMPARED_DIFFERENT) {
      q->stage = CHANGE_REMOVES;
    } else if (result == COMPARED_EQUAL) {
      /* The searched fields are unchanged, so the postings stay. */
      inverted_index_repoint(q->index, change->old, change->record, budget);
      q->stage = CHANGE_ENDS;
    }
    break;
  }
  case CHANGE_REMOVES:
    if (change->old != NULL) inverted_index_remove(q->index, change->old, budget);
    q->stage = CHANGE_ADDS;
    break;
  case CHANGE_ADDS:
    if (change->record != NULL) inverted_index_add(q->index, change->record);
    q->stage = CHANGE_ENDS;
    break;
  case CHANGE_ENDS:
    pop_change(q, budget);
    if (q->first == q->end) inverted_index_trim(q->index);
    break;
  }
}

bool search_queue_has_work(const struct search_queue *q) {
  return q->first < q->end || !list_is_empty(&q->pins) || !inverted_index_is_idle(q->index);
}

void search_queue_step(struct search_queue *q, size_t *budget) {
  if (!inverted_index_step(q->index, budget)) return;
  struct search_pin *pin = NULL;
  if (!list_is_empty(&q->pins)) pin = CONTAINER_OF(list_first(&q->pins), struct search_pin, link);
  if (pin == NULL || pin->position > q->first) {
    if (q->first < q->end) continue_change(q, budget);
    return;
  }
  assert(pin->position == q->first && q->stage == CHANGE_WAITS);
  inverted_index_flush(q->index);
  if (!inverted_index_is_idle(q->index)) return;
  pin->version = inverted_index_share(q->index, budget);
  pin->version.declaration = &pin->declaration;
  list_remove(&pin->link);
}

/* ---- Pins ---- */

struct search_pin *search_pin_new(struct search_queue *q) {
  struct search_pin *pin = memory_alloc(sizeof *pin);
  *pin = (struct search_pin){.queue = q, .position = q->end, .declaration = q->declaration};
  q->references++;
  list_append(&q->pins, &pin->link);
  return pin;
}

const struct search_declaration *search_pin_declaration(const struct search_pin *pin) {
  return &pin->declaration;
}

bool search_pin_is_lost(const struct search_pin *pin) {
  return list_is_linked(&pin->link) && search_queue_bytes(pin->queue) > pin->queue->bytes_max;
}

const struct index_version *search_pin_step(struct search_pin *pin, size_t *budget) {
  while (list_is_linked(&pin->link)) {
    if (search_pin_is_lost(pin)) *budget = 0;
    if (*budget == 0) return NULL;
    search_queue_step(pin->queue, budget);
  }
  return &pin->version;
}

bool search_pin_free_step(struct search_pin *pin, size_t *budget) {
  if (list_is_linked(&pin->link)) list_remove(&pin->link);
  if (!index_version_free_step(&pin->version, budget)) return false;
  if (!search_queue_unref_step(pin->queue, budget)) return false;
  free(pin);
  return true;
}

/* ---- The whole queue ---- */

struct search_queue *search_queue_new(struct slice declaration, const uint8_t seed[JSON_SEED_BYTES]) {
  struct search_queue *q = memory_zalloc(sizeof *q);
  struct bytes fault = {0};
  if (!search_declaration_parse(&q->declaration, declaration, &fault)) {
    bytes_close(&fault);
    search_declaration_close(&q->declaration);
    free(q);
    return NULL;
  }
  bytes_close(&q->declaration.text);
  q->references = 1;
  q->bytes_max = UINT64_MAX;
  q->index = inverted_index_new(&q->declaration, seed);
  q->blocks = QUEUE_OF(struct change *);
  list_init(&q->pins);
  return q;
}

bool search_queue_unref_step(struct search_queue *q, size_t *budget) {
  if (q->references > 1) {
    q->references--;
    return true;
  }
  while (q->first < q->end) {
    if (*budget == 0) return false;
    pop_change(q, budget);
  }
  if (!record_map_free_step(&q->waiting, budget) || !inverted_index_free_step(q->index, budget)) return false;
  if (q->blocks.n > 0) pop_block(q);
  queue_close(&q->blocks);
  search_declaration_close(&q->declaration);
  free(q);
  return true;
}

uint64_t search_queue_bytes(const struct search_queue *q) {
  return sizeof *q + q->blocks.n * BLOCK_CHANGES * sizeof(struct change) + record_map_bytes(&q->waiting) +
         inverted_index_bytes(q->index);
}
