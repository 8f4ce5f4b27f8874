/* Runs the automaton of a pattern over a text.
 *
 * A *state* is the list of instructions at which paths wait for the next character. Finding the next state
 * takes time for each path, so the steps are cached: after a few documents, a character costs one lookup. The
 * cache has a fixed size, and is emptied when it is full. */
#include "schema/pattern.h"

#include <utf8proc.h>

enum {
  STATE_DEAD = 0,                    /* No path is left. */
  NO_CHARACTER = CODE_POINT_MAX + 1, /* The pass has reached the end of the text. */
  STEP_UNITS_MAX = 2048,
};

struct transition {
  uint64_t key; /* It has the state, the context, and the character or its class. 0: the entry is empty. */
  uint32_t next;
  uint16_t units;
  bool accepts; /* A match ends before the character. */
};

struct step_cache {
  size_t bytes;
  uint32_t mask;                  /* Both tables have mask + 1 entries; a new entry replaces an old one. */
  struct transition *transitions; /* by the hash of the key */
  uint32_t *known_states;         /* by the hash of the list */
  /* A state is an index of this array, where its length and its instructions are. */
  uint16_t *states;
  uint32_t n_permanent, n_used, capacity;

  /* These are used within one step, and have an item for each instruction. */
  uint16_t *pending, *arrived;
  uint32_t *visits, *arrivals; /* They hold the last `round` that has reached the instruction. */
  uint32_t round;
};

static void *allocate(struct step_cache *cache, size_t n, size_t item_bytes) {
  cache->bytes += n * item_bytes;
  return memory_zalloc(n * item_bytes);
}

void patterns_finish(struct patterns *patterns) {
  enum { ENTRIES_MIN = 512, ENTRIES_MAX = 8192, ENTRIES_PER_INSTRUCTION = 16, WORDS_PER_ENTRY = 4 };
  const uint32_t instructions = patterns->program.n;
  if (instructions == 0) return;
  struct step_cache *cache = memory_zalloc(sizeof *cache);
  patterns->cache = cache;
  uint32_t entries = ENTRIES_MIN;
  while (entries < ENTRIES_MAX && entries < ENTRIES_PER_INSTRUCTION * instructions) entries *= 2;
  cache->bytes = sizeof *cache;
  cache->mask = entries - 1;
  cache->transitions = allocate(cache, entries, sizeof *cache->transitions);
  cache->known_states = allocate(cache, entries, sizeof *cache->known_states);
  /* The dead state takes one word. The first state of each pass takes two: its count and its only path. */
  cache->n_permanent = 1 + 2 * patterns->passes.n;
  cache->n_used = cache->n_permanent;
  cache->capacity = cache->n_permanent + WORDS_PER_ENTRY * entries + instructions;
  cache->states = allocate(cache, cache->capacity, sizeof *cache->states);
  cache->pending = allocate(cache, instructions, sizeof *cache->pending);
  cache->arrived = allocate(cache, instructions, sizeof *cache->arrived);
  cache->visits = allocate(cache, instructions, sizeof *cache->visits);
  cache->arrivals = allocate(cache, instructions, sizeof *cache->arrivals);
  for (uint32_t i = 0; i < patterns->passes.n; i++) {
    struct pass *pass = &patterns->passes.at[i];
    pass->state = 1 + 2 * i;
    cache->states[pass->state] = 1;
    cache->states[pass->state + 1] = pass->entry;
  }
}

size_t patterns_memory(const struct patterns *p) {
  return ARRAY_BYTES(p->list) + ARRAY_BYTES(p->passes) + ARRAY_BYTES(p->program) +
         ARRAY_BYTES(p->charsets.sets) + ARRAY_BYTES(p->charsets.ranges) +
         (p->cache != NULL ? p->cache->bytes : 0);
}

void patterns_close(struct patterns *p) {
  if (p->cache != NULL) {
    free(p->cache->transitions);
    free(p->cache->known_states);
    free(p->cache->states);
    free(p->cache->pending);
    free(p->cache->arrived);
    free(p->cache->visits);
    free(p->cache->arrivals);
    free(p->cache);
  }
  free(p->list.at);
  free(p->passes.at);
  free(p->program.at);
  free(p->charsets.sets.at);
  free(p->charsets.ranges.at);
}

void matcher_close(struct matcher *m) {
  free(m->paths.at);
  free(m->marks.at);
  *m = (struct matcher){0};
}

/* ---- States ---- */

/* Returns the state with these paths. If the cache has to be emptied for it, *key becomes 0. */
static uint32_t find_state(struct step_cache *cache, const uint16_t *paths, uint32_t n, uint64_t *key) {
  if (n == 0) return STATE_DEAD;
  uint32_t hash = n;
  for (uint32_t i = 0; i < n; i++) hash = (hash + paths[i]) * UINT32_C(0x9e3779b1);
  uint32_t *known = &cache->known_states[hash >> 16 & cache->mask];
  if (cache->states[*known] == n && memcmp(&cache->states[*known + 1], paths, n * sizeof *paths) == 0)
    return *known;
  if (cache->capacity - cache->n_used <= n) {
    memset(cache->transitions, 0, (cache->mask + 1) * sizeof *cache->transitions);
    memset(cache->known_states, 0, (cache->mask + 1) * sizeof *cache->known_states);
    cache->n_used = cache->n_permanent;
    *key = 0;
  }
  *known = cache->n_used;
  cache->states[*known] = (uint16_t)n;
  memcpy(&cache->states[*known + 1], paths, n * sizeof *paths);
  cache->n_used += 1 + n;
  return *known;
}

/* Adds an instruction to a list, unless this round has added it already. */
static inline void add_once(uint16_t *list, uint32_t *n, uint32_t *rounds, uint32_t round,
                            uint16_t instruction) {
  if (rounds[instruction] == round) return;
  rounds[instruction] = round;
  list[(*n)++] = instruction;
}

/* Follows each path of the state up to the next character, and over it. */
static __attribute__((noinline)) struct transition follow(const struct patterns *patterns, uint32_t state,
                                                          uint32_t context, uint32_t point, uint64_t key) {
  enum { TRANSITION_UNITS = 2, INSTRUCTION_UNITS = 2 };
  struct step_cache *cache = patterns->cache;
  /* Instructions are marked with the number of this call, so the marks need clearing only when it wraps. */
  cache->round++;
  if (cache->round == 0) {
    memset(cache->visits, 0, patterns->program.n * sizeof *cache->visits);
    memset(cache->arrivals, 0, patterns->program.n * sizeof *cache->arrivals);
    cache->round = 1;
  }
  const uint32_t round = cache->round, properties = point < ASCII_END ? 0 : character_properties(point);
  struct transition transition = {.key = key};
  uint32_t n_pending = 0, n_arrived = 0;
  for (uint32_t i = 1; i <= cache->states[state]; i++)
    add_once(cache->pending, &n_pending, cache->visits, round, cache->states[state + i]);
  /* `pending` grows during this loop by the instructions that are reached without reading. `arrived` collects
   * those behind the character, which form the next state. */
  for (uint32_t i = 0; i < n_pending; i++) {
    const struct instruction *in = &patterns->program.at[cache->pending[i]];
    switch (in->operation) {
    case OPERATION_READ:
      if (point != NO_CHARACTER && charset_has(&patterns->charsets, in->argument, point, properties))
        add_once(cache->arrived, &n_arrived, cache->arrivals, round, in->next);
      break;
    case OPERATION_FORK:
      add_once(cache->pending, &n_pending, cache->visits, round, in->argument);
      add_once(cache->pending, &n_pending, cache->visits, round, in->next);
      break;
    case OPERATION_IF:
      if ((context >> in->argument & 1) != 0)
        add_once(cache->pending, &n_pending, cache->visits, round, in->next);
      break;
    case OPERATION_UNLESS:
      if ((context >> in->argument & 1) == 0)
        add_once(cache->pending, &n_pending, cache->visits, round, in->next);
      break;
    case OPERATION_ACCEPT:
      transition.accepts = true;
      break;
    }
  }
  transition.units = (uint16_t)(TRANSITION_UNITS + INSTRUCTION_UNITS * n_pending);
  transition.next = find_state(cache, cache->arrived, n_arrived, &transition.key);
  return transition;
}

/* ---- Passes ---- */

static bool is_word(struct slice text, size_t position) {
  if (position >= text.n) return false;
  const char c = text.at[position];
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

/* Returns the character behind or before the position, and moves the position over it. */
static uint32_t take_character(struct slice text, uint32_t *position, bool is_backward) {
  const uint8_t *bytes = (const uint8_t *)text.at;
  if (bytes[*position - is_backward] < ASCII_END)
    return is_backward ? bytes[--*position] : bytes[(*position)++];
  utf8proc_int32_t point;
  if (is_backward) {
    do --*position;
    while ((bytes[*position] & 0xc0) == 0x80);
  }
  const utf8proc_ssize_t n =
      utf8proc_iterate(bytes + *position, (utf8proc_ssize_t)(text.n - *position), &point);
  if (!is_backward) *position += (uint32_t)n;
  return (uint32_t)point;
}

static inline uint64_t key_of(uint32_t state, uint32_t context, uint32_t symbol) {
  return (uint64_t)state << 40 | (uint64_t)context << 24 | symbol;
}

/* The transitions of a state lie side by side, so those of a small automaton rarely replace each other. */
static inline uint32_t hash_of(uint32_t state, uint32_t context, uint32_t symbol) {
  return state * 9 + (context * UINT32_C(0x9e3779b1) >> 16) + symbol;
}

/* A place in a pass. */
struct run {
  uint32_t state, position, units;
};

/* Passes the characters that need nothing but a lookup: ASCII away from the ends of the text, with a cached
 * transition that does not end the pass. This is only a shortcut for run_pass(). */
static inline __attribute__((always_inline)) struct run
run_cached(struct run run, const struct matcher *m, const struct step_cache *cache,
           const struct pattern *pattern, struct slice text, bool is_lookaround, bool is_backward) {
  const struct transition *transitions = cache->transitions;
  const uint32_t mask = cache->mask, pass = m->pass, last = is_backward ? 0 : (uint32_t)text.n;
  uint16_t *marks = m->marks.at;
  while (run.position != last && run.units < STEP_UNITS_MAX) {
    const uint8_t byte = (uint8_t)text.at[run.position - is_backward];
    if (byte >= ASCII_END) break;
    const uint32_t context = pass > 0 ? marks[run.position] : 0, symbol = pattern->classes[byte];
    const struct transition *step = &transitions[hash_of(run.state, context, symbol) & mask];
    if (step->key != key_of(run.state, context, symbol)) break;
    if (is_lookaround)
      marks[run.position] = (uint16_t)(context | (uint32_t)step->accepts << pass);
    else if (step->accepts || step->next == STATE_DEAD)
      break;
    run =
        (struct run){step->next, is_backward ? run.position - 1 : run.position + 1, run.units + step->units};
  }
  return run;
}

/* Continues the current pass until it ends, or the units reach STEP_UNITS_MAX. A lookaround ends with
 * MATCH_NONE. */
static enum match run_pass(struct run *run, struct matcher *m, const struct patterns *patterns,
                           const struct pattern *pattern, struct slice text, bool is_backward) {
  const struct step_cache *cache = patterns->cache;
  const bool is_lookaround = m->pass < pattern->n_lookarounds;
  while (run->units < STEP_UNITS_MAX) {
    const uint32_t here = run->position, marked = m->pass > 0 ? m->marks.at[here] : 0;
    uint32_t context = marked, point = NO_CHARACTER;
    if (here == 0) context |= 1U << CONTEXT_BEGIN;
    if (here == text.n) context |= 1U << CONTEXT_END;
    if (pattern->has_boundary) {
      const bool follows_word = here > 0 && is_word(text, here - 1);
      if (follows_word != is_word(text, here)) context |= 1U << CONTEXT_BOUNDARY;
    }
    /* The last step of a pass reads NO_CHARACTER, which leads to the dead state. */
    if (here != (is_backward ? 0 : text.n)) point = take_character(text, &run->position, is_backward);

    const uint32_t symbol = point < ASCII_END ? pattern->classes[point] : point;
    const uint64_t key = key_of(run->state, context, symbol);
    struct transition *step = &cache->transitions[hash_of(run->state, context, symbol) & cache->mask];
    if (step->key != key) *step = follow(patterns, run->state, context, point, key);
    run->state = step->next;
    run->units += step->units;
    /* A lookaround marks every position where it holds. The pattern itself stops at its first match. */
    if (is_lookaround) m->marks.at[here] = (uint16_t)(marked | (uint32_t)step->accepts << m->pass);
    if (!is_lookaround && step->accepts) return MATCH_FOUND;
    if (run->state == STATE_DEAD) return MATCH_NONE;

    if (pattern->has_boundary) continue;
    /* Constant flags give each kind of pass a tight loop. */
    if (!is_lookaround)
      *run = run_cached(*run, m, cache, pattern, text, false, false);
    else if (is_backward)
      *run = run_cached(*run, m, cache, pattern, text, true, true);
    else
      *run = run_cached(*run, m, cache, pattern, text, true, false);
  }
  return MATCH_MORE;
}

enum match matcher_step(struct matcher *m, const struct patterns *patterns, uint32_t index, struct slice text,
                        uint64_t *work) {
  const struct pattern *pattern = &patterns->list.at[index];
  const struct pass *passes = &patterns->passes.at[pattern->first_pass];
  struct run run = {.state = STATE_DEAD, .position = m->position};
  uint64_t unused_key;
  if (m->is_running) {
    run.state = find_state(patterns->cache, m->paths.at, m->paths.n, &unused_key);
  } else {
    m->pass = 0;
    if (pattern->n_lookarounds > 0) ARRAY_RESERVE(m->marks, text.n + 1);
  }
  enum match match;
  for (;; m->pass++) {
    const struct pass *pass = &passes[m->pass];
    if (run.state == STATE_DEAD)
      run = (struct run){pass->state, pass->is_backward ? (uint32_t)text.n : 0, run.units};
    match = run_pass(&run, m, patterns, pattern, text, pass->is_backward);
    if (match == MATCH_MORE || m->pass == pattern->n_lookarounds) break;
  }
  *work += run.units;
  m->is_running = match == MATCH_MORE;
  if (m->is_running) {
    m->position = run.position;
    m->paths.n = patterns->cache->states[run.state];
    ARRAY_RESERVE(m->paths, m->paths.n);
    memcpy(m->paths.at, &patterns->cache->states[run.state + 1], m->paths.n * sizeof *m->paths.at);
  }
  return match;
}
