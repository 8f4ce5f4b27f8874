#include "query/offset_search.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/simulated.h"

enum {
  TRIES_MAX = 48,
  DOCUMENTS_PER_RANGE = 3, /* finding a position in a range costs as much as reading so many documents */
  NEAR_ENOUGH = 16,        /* reading so many matches is cheaper than another try */
};
TUNABLE(TRIES_EXPECTED, 16, 1, 16);

/* Positions in one range, counted in the list's order. The offset lies between `least` and `most`. */
struct window {
  uint64_t least, most;
  uint64_t tried; /* number of entries up to the document that is being tried */
};

struct offset_search {
  const struct store_view *view;
  struct slice collection;
  const struct source *source;
  uint64_t offset;
  enum { OFFSET_CHOOSES, OFFSET_READS, OFFSET_COUNTS, OFFSET_IS_OVER } stage;
  struct offset_result result;
  struct place place; /* of the document that is being tried */
  size_t counted_n;   /* number of ranges that have their `tried` */
  struct evaluator evaluator;
  struct range_reader reader;
  struct window windows[];
};

uint64_t offset_search_cost(const struct source *source) {
  return TRIES_EXPECTED * (1 + DOCUMENTS_PER_RANGE * (uint64_t)source->ranges_n);
}

bool offset_search_helps(const struct source *source, const struct query *query, uint64_t offset) {
  if (source->ranges_n < 2 || source->sure < source->candidates || offset <= offset_search_cost(source))
    return false;
  for (const struct range *range = source->ranges; range < source->ranges + source->ranges_n; range++)
    if (range->tree == NULL || !range->decides_order || range->keys_n < query->keys_n) return false;
  return true;
}

struct offset_search *offset_search_new(const struct store_view *view, struct slice collection,
                                        const struct source *source, const struct query *query,
                                        uint64_t offset) {
  struct offset_search *s = memory_zalloc(sizeof *s + source->ranges_n * sizeof *s->windows);
  s->view = view;
  s->collection = collection;
  s->source = source;
  s->offset = offset;
  s->evaluator.query = query;
  for (size_t i = 0; i < source->ranges_n; i++)
    s->windows[i].most = source->ranges[i].end - source->ranges[i].at;
  return s;
}

static uint64_t width_of(const struct window *window) {
  return window->most > window->least ? window->most - window->least : 0;
}

/* Tries the middle of the widest window. The search ends if keys that are not exact hide its position. */
static void choose_document(struct offset_search *s, size_t *budget) {
  size_t widest = 0;
  for (size_t i = 1; i < s->source->ranges_n; i++)
    if (width_of(&s->windows[i]) > width_of(&s->windows[widest])) widest = i;
  budget_spend(budget, s->source->ranges_n);
  const struct window *window = &s->windows[widest];
  const uint64_t middle = window->least + width_of(window) / 2;
  s->stage = OFFSET_IS_OVER;
  if (width_of(window) == 0 || s->offset - s->result.skipped <= NEAR_ENOUGH ||
      s->result.examined == TRIES_MAX)
    return;
  reader_open_ordered(&s->reader, s->view, s->collection, &s->source->ranges[widest], s->evaluator.query,
                      NULL);
  if (reader_skip(&s->reader, middle) < middle || !s->reader.is_in_order) return;
  const struct store_record *record = reader_next(&s->reader);
  s->place.id = store_record_id(record);
  evaluator_begin_match(&s->evaluator, store_record_body(record));
  s->result.examined++;
  s->stage = OFFSET_READS;
}

static void narrow_windows(struct offset_search *s) {
  uint64_t skipped = 0;
  for (size_t i = 0; i < s->source->ranges_n; i++) skipped += s->windows[i].tried;
  for (struct window *w = s->windows; w < s->windows + s->source->ranges_n; w++) {
    if (skipped <= s->offset) w->least = w->tried;
    /* This also rules out the tried document itself, in whichever range it is. */
    if (skipped > s->offset && w->tried > 0) w->most = smaller_of(w->most, w->tried - 1);
  }
  if (skipped <= s->offset) {
    s->result.skipped = skipped;
    s->result.place = s->place;
  }
}

static void count_in_next_range(struct offset_search *s) {
  const struct range *range = &s->source->ranges[s->counted_n];
  uint64_t left;
  reader_open_ordered(&s->reader, s->view, s->collection, range, s->evaluator.query, &s->place);
  if (!reader_count_left(&s->reader, &left)) {
    s->stage = OFFSET_IS_OVER;
    return;
  }
  s->windows[s->counted_n].tried = range->end - range->at - left;
  if (++s->counted_n < s->source->ranges_n) return;
  narrow_windows(s);
  s->stage = OFFSET_CHOOSES;
}

const struct offset_result *offset_search_step(struct offset_search *s, size_t *budget) {
  while (s->stage != OFFSET_IS_OVER) {
    if (*budget == 0) return NULL;
    if (s->stage == OFFSET_CHOOSES) {
      choose_document(s, budget);
    } else if (s->stage == OFFSET_COUNTS) {
      count_in_next_range(s);
    } else if (evaluator_step(&s->evaluator, budget) != EVALUATION_MORE) {
      evaluator_place(&s->evaluator, &s->place);
      s->counted_n = 0;
      s->stage = OFFSET_COUNTS;
    }
    budget_spend(budget, (2 + s->reader.searches) * TREE_SEARCH_UNITS);
    s->reader.searches = 0;
  }
  return &s->result;
}

size_t offset_search_memory_bytes(const struct offset_search *s) {
  return s != NULL ? sizeof *s + s->source->ranges_n * sizeof *s->windows : 0;
}

void offset_search_free(struct offset_search *s) {
  if (s != NULL) evaluator_close(&s->evaluator);
  free(s);
}
