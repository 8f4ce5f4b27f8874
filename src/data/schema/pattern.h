/* Regular expressions of ECMAScript with the flag u, without backreferences. A search takes time linear in
 * the text, and goes in slices.
 *
 * pattern.c compiles a pattern into a nondeterministic automaton. matcher.c follows all its paths at once,
 * and caches the steps. Each lookahead or lookbehind is a *pass* of its own over the text, which marks the
 * positions where it holds. The last pass is the pattern itself, and reads those marks.
 *
 * A cached step counts as the same work as any other. Classes such as \p{L} follow utf8proc's version of
 * Unicode, which is 15.0 on Debian 12. Extended_Pictographic also matches the code points reserved for later
 * emoji. */
#ifndef CORACLE_SCHEMA_PATTERN_H
#define CORACLE_SCHEMA_PATTERN_H

#include "schema/charset.h"

/* A position's *context* has a bit for each lookaround that holds there, from bit 0 up, and these bits. */
enum { CONTEXT_BEGIN = 13, CONTEXT_END, CONTEXT_BOUNDARY };

struct instruction {
  enum __attribute__((packed)) operation {
    OPERATION_READ,   /* The next character must be in the set `argument`. */
    OPERATION_FORK,   /* Another path continues at `argument`. */
    OPERATION_IF,     /* The context must have the bit `argument`. */
    OPERATION_UNLESS, /* The context must lack that bit. */
    OPERATION_ACCEPT,
  } operation;
  uint16_t argument, next;
};

struct pass {
  uint16_t entry;   /* the first instruction */
  bool is_backward; /* A lookahead reads from the end of the text, to find where its matches begin. */
  uint32_t state;   /* the first state, in the cache */
};

struct pattern {
  uint32_t first_pass, n_lookarounds;
  bool has_boundary;          /* It uses \b or \B. */
  uint8_t classes[ASCII_END]; /* No set tells two characters of one class apart. */
};

/* The patterns of one schema. All zero: none. */
struct patterns {
  ARRAY_OF(struct pattern) list;
  ARRAY_OF(struct pass) passes;
  ARRAY_OF(struct instruction) program;
  struct charsets charsets;
  struct step_cache *cache; /* owned; matchers change it */
};

/* Compiles the next pattern of the list, and adds the units of that work to *work. If it cannot, it appends
 * the reason to `problem` as the rest of a sentence, and returns false. Then only closing is left. */
bool patterns_add(struct patterns *, struct slice source, struct bytes *problem, uint64_t *work);
/* Prepares for matching, after the last pattern was added. */
void patterns_finish(struct patterns *);
size_t patterns_memory(const struct patterns *);
void patterns_close(struct patterns *);

/* All zero before the first use. */
struct matcher {
  bool is_running; /* Clear it to abandon a search. */
  uint32_t pass, position;
  ARRAY_OF(uint16_t) paths; /* The state is kept here between steps, since others may empty the cache. */
  ARRAY_OF(uint16_t) marks; /* Each position has the bits of its lookarounds. */
};

enum match { MATCH_MORE, MATCH_FOUND, MATCH_NONE };

/* Does a short piece of the search for a pattern anywhere in a UTF-8 text. The first call begins the search.
 * The units that it adds to *work do not depend on the cache. */
enum match matcher_step(struct matcher *, const struct patterns *, uint32_t pattern, struct slice text,
                        uint64_t *work);
void matcher_close(struct matcher *);

#endif
