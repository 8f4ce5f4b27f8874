#include "raft/log.h"

#include "base/array.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
  CAPACITY_MIN = 256,
  RELEASED_MIN = 1024,
  COPIED_MIN = 64, /* and eight for each entry that there is to be room for */
  GIVEN_BACK = 8192,
  ROOMY_CAPACITY = 64 * 1024, /* slots; so many are given up when an eighth of them is in use */
};

static size_t end_of(const struct raft_log *log) {
  return log->begin + log->n;
}

/* Some of what was dropped from the front. */
static void release(struct raft_log *log, size_t n) {
  for (; n > 0 && log->swept < log->begin; n--) coracle_raft_entry_unref(log->slots.entries[log->swept++]);
}

static void slots_close(struct raft_log_slots *slots) {
  free(slots->entries);
  free(slots->bytes_through);
  *slots = (struct raft_log_slots){0};
}

void raft_log_init(struct raft_log *log) {
  *log = (struct raft_log){.first_index = 1, .resident_index = 1};
}

void raft_log_close(struct raft_log *log) {
  raft_log_compact(log, raft_log_last_index(log));
  release(log, log->begin);
  free(log->stretches);
  slots_close(&log->slots);
  slots_close(&log->next);
  slots_close(&log->old);
}

uint64_t raft_log_last_index(const struct raft_log *log) {
  return log->resident_index + log->n - 1;
}

static bool is_evicted(const struct raft_log *log, uint64_t index) {
  return index >= log->first_index && index < log->resident_index;
}

/* How many stretches end at that index or before it. */
static size_t stretches_through(const struct raft_log *log, uint64_t index) {
  return FIRST_WHERE(i, 0, log->stretches_n, log->stretches[i].last_index > index);
}

static const struct raft_stretch *stretch_of(const struct raft_log *log, uint64_t evicted_index) {
  return &log->stretches[stretches_through(log, evicted_index - 1)];
}

struct coracle_raft_entry *raft_log_at(const struct raft_log *log, uint64_t index) {
  if (is_evicted(log, index)) {
    const struct raft_stretch *stretch = stretch_of(log, index);
    return stretch->last_index == index ? stretch->configuration : NULL;
  }
  if (index < log->resident_index || index - log->resident_index >= log->n) return NULL;
  return log->slots.entries[log->begin + (index - log->resident_index)];
}

uint64_t raft_log_term(const struct raft_log *log, uint64_t index) {
  if (is_evicted(log, index)) return stretch_of(log, index)->term;
  const struct coracle_raft_entry *entry = raft_log_at(log, index);
  if (entry != NULL) return entry->term;
  return index + 1 == log->first_index ? log->before_term : 0;
}

uint64_t raft_log_last_term(const struct raft_log *log) {
  return raft_log_term(log, raft_log_last_index(log));
}

struct coracle_raft_entry **raft_log_run(const struct raft_log *log, uint64_t index) {
  assert(index >= log->resident_index && index - log->resident_index <= log->n);
  return log->slots.entries + log->begin + (index - log->resident_index);
}

static uint64_t bytes_through(const struct raft_log *log, uint64_t index) {
  if (index < log->resident_index) {
    const size_t n = index + 1 == log->resident_index ? log->stretches_n : stretches_through(log, index);
    return n > 0 ? log->stretches[n - 1].bytes_through : log->bytes_before;
  }
  assert(index - log->resident_index < log->n);
  return log->slots.bytes_through[log->begin + (index - log->resident_index)];
}

uint64_t raft_log_bytes_between(const struct raft_log *log, uint64_t index, uint64_t last) {
  assert(index <= last);
  return bytes_through(log, last) - bytes_through(log, index);
}

uint64_t raft_log_bytes(const struct raft_log *log) {
  return bytes_through(log, raft_log_last_index(log)) - log->bytes_before;
}

uint64_t raft_log_first_within(const struct raft_log *log, uint64_t index, uint64_t bytes) {
  assert(index >= log->first_index && index <= raft_log_last_index(log));
  return FIRST_WHERE(i, log->first_index, index + 1, raft_log_bytes_between(log, i - 1, index) <= bytes);
}

/* The entries up to and with `index` leave the slots, and wait to be released. */
static void pass(struct raft_log *log, uint64_t index) {
  if (index < log->resident_index) return;
  const size_t n = (size_t)(index + 1 - log->resident_index);
  log->resident_index = index + 1;
  log->begin += n;
  log->n -= n;
}

void raft_log_compact(struct raft_log *log, uint64_t index) {
  assert(index + 1 >= log->first_index && index <= raft_log_last_index(log));
  log->before_term = raft_log_term(log, index);
  log->bytes_before = bytes_through(log, index);
  log->first_index = index + 1;
  pass(log, index);

  const size_t dropped = stretches_through(log, index);
  if (dropped == 0) return;
  for (size_t i = 0; i < dropped; i++)
    if (log->stretches[i].configuration != NULL) coracle_raft_entry_unref(log->stretches[i].configuration);
  log->stretches_n -= dropped;
  memmove(log->stretches, log->stretches + dropped, log->stretches_n * sizeof *log->stretches);
}

void raft_log_begin_after(struct raft_log *log, uint64_t index, uint64_t term) {
  raft_log_compact(log, raft_log_last_index(log));
  log->first_index = log->resident_index = index + 1;
  log->before_term = term;
}

/* ---- Evicting ---- */

/* The stretch that the next evicted entry belongs to: the last one, or a new one. NULL without memory. */
static struct raft_stretch *stretch_for(struct raft_log *log, uint64_t term, uint64_t stretch_bytes) {
  const size_t n = log->stretches_n;
  if (n > 0) {
    struct raft_stretch *last = &log->stretches[n - 1];
    const uint64_t bytes = last->bytes_through - (n > 1 ? last[-1].bytes_through : log->bytes_before);
    if (last->term == term && last->configuration == NULL && bytes < stretch_bytes) return last;
  }
  if (n == log->stretches_capacity) {
    const size_t capacity = n > 0 ? 2 * n : 16;
    struct raft_stretch *stretches = realloc(log->stretches, capacity * sizeof *stretches);
    if (stretches == NULL) return NULL;
    log->stretches = stretches;
    log->stretches_capacity = capacity;
  }
  return &log->stretches[log->stretches_n++];
}

void raft_log_evict(struct raft_log *log, uint64_t index, uint64_t stretch_bytes) {
  assert(index <= raft_log_last_index(log));
  while (log->resident_index <= index) {
    struct coracle_raft_entry *entry = log->slots.entries[log->begin];
    struct raft_stretch *stretch = stretch_for(log, entry->term, stretch_bytes);
    if (stretch == NULL) return;
    *stretch = (struct raft_stretch){.last_index = entry->index,
                                     .term = entry->term,
                                     .bytes_through = log->slots.bytes_through[log->begin]};
    if (entry->type == CORACLE_RAFT_CONFIGURATION) stretch->configuration = coracle_raft_entry_ref(entry);
    pass(log, entry->index);
    release(log, 1);
  }
}

/* ---- Growing ---- */

static int begin_next(struct raft_log *log, size_t capacity) {
  struct raft_log_slots next = {.capacity = capacity > CAPACITY_MIN ? capacity : CAPACITY_MIN};
  next.entries = malloc(next.capacity * sizeof(struct coracle_raft_entry *));
  next.bytes_through = malloc(next.capacity * sizeof *next.bytes_through);
  if (next.entries == NULL || next.bytes_through == NULL) {
    slots_close(&next);
    return CORACLE_RAFT_ENOMEM;
  }
  slots_close(&log->next);
  log->next = next;
  log->next_from = log->swept;
  log->next_n = 0;
  return 0;
}

/* The system takes some microseconds for each page, so a long array would keep everybody waiting. */
static void give_back(struct raft_log_slots *old) {
  if (old->capacity <= GIVEN_BACK) {
    slots_close(old);
    return;
  }
  const size_t capacity = old->capacity - GIVEN_BACK;
  struct coracle_raft_entry **entries = realloc(old->entries, capacity * sizeof(struct coracle_raft_entry *));
  uint64_t *bytes = realloc(old->bytes_through, capacity * sizeof *bytes);
  if (entries != NULL) old->entries = entries;
  if (bytes != NULL) old->bytes_through = bytes;
  old->capacity = capacity;
}

/* Up to n more slots. When all are there, the next ones take the place of these. */
static void copy_to_next(struct raft_log *log, size_t n) {
  const struct raft_log_slots *from = &log->slots, *to = &log->next;
  const size_t at = log->next_from + log->next_n, left = end_of(log) - at, copied = n < left ? n : left;
  if (copied > 0) {
    memcpy(to->entries + log->next_n, from->entries + at, copied * sizeof(struct coracle_raft_entry *));
    memcpy(to->bytes_through + log->next_n, from->bytes_through + at, copied * sizeof *to->bytes_through);
    log->next_n += copied;
  }
  if (copied < left) return;
  slots_close(&log->old);
  log->old = log->slots;
  log->slots = log->next;
  log->next = (struct raft_log_slots){0};
  log->swept -= log->next_from;
  log->begin -= log->next_from;
  log->next_from = log->next_n = 0;
}

/* With a quarter of what is in use still free, the next slots are filled before these are full. Slots that
 * are mostly empty, as after a start with a long log, give way to fewer in the same way. */
int raft_log_reserve(struct raft_log *log, size_t n) {
  release(log, RELEASED_MIN + 2 * n); /* faster than new ones come */
  give_back(&log->old);
  const size_t used = end_of(log) - log->swept, room = log->slots.capacity - end_of(log);
  const bool is_roomy = log->slots.capacity >= ROOMY_CAPACITY && used + n < log->slots.capacity / 8;
  if (log->next.capacity == 0 && room >= n + used / 4 && !is_roomy) return 0;
  if (log->next.capacity < end_of(log) - log->next_from + n) {
    const int error = begin_next(log, 2 * (used + n));
    if (error != 0) return room >= n ? 0 : error;
  }
  copy_to_next(log, room >= n ? COPIED_MIN + 8 * n : SIZE_MAX);
  return 0;
}

void raft_log_append(struct raft_log *log, struct coracle_raft_entry *entry) {
  const size_t at = log->begin + log->n;
  assert(at < log->slots.capacity);
  assert(entry->index == log->resident_index + log->n);
  log->slots.bytes_through[at] = bytes_through(log, entry->index - 1) + entry->bytes;
  log->slots.entries[at] = entry;
  log->n++;
}

void raft_log_truncate(struct raft_log *log, uint64_t index) {
  assert(!is_evicted(log, index));
  while (log->n > 0 && raft_log_last_index(log) >= index)
    coracle_raft_entry_unref(log->slots.entries[log->begin + --log->n]);
  if (log->next_from + log->next_n > end_of(log)) log->next_n = end_of(log) - log->next_from;
}
