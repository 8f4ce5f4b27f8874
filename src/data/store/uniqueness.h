/* The kinds of unique indexes: which values are the same, and what happens if a path meets an array.
 *
 * A stored index keeps its kind. So a declaration that leaves a part open gets that part from the stored
 * index, and only a new index gets the newest rule. Backups, dumps and undos leave nothing open. */
#ifndef CORACLE_STORE_UNIQUENESS_H
#define CORACLE_STORE_UNIQUENESS_H

#include "base/bytes.h"

/* The numbers stand in the log and in images. A kind is one of the three comparisons, in which each finds the
 * duplicates of those before it, and may have the flag. */
enum uniqueness {
  UNIQUE_NONE = 0,
  UNIQUE_EXACT = 1,
  UNIQUE_ASCII = 2,   /* ignores the case of ASCII letters */
  UNIQUE_UNICODE = 3, /* ignores case as base/case_fold.h does */
  /* The index refuses a document in which a path meets an array without a *. Otherwise the path finds no
   * value there, and the index skips the document. */
  UNIQUE_REFUSES_ARRAYS = 4,
};

/* Returns the kind without its flag. */
static inline enum uniqueness uniqueness_comparison(enum uniqueness kind) {
  return kind & ~(unsigned)UNIQUE_REFUSES_ARRAYS;
}

static inline bool uniqueness_ignores_case(enum uniqueness kind) {
  return uniqueness_comparison(kind) >= UNIQUE_ASCII;
}

static inline bool uniqueness_refuses_arrays(enum uniqueness kind) {
  return (kind & UNIQUE_REFUSES_ARRAYS) != 0;
}

static inline bool uniqueness_is_valid(unsigned kind) {
  return kind <= (UNIQUE_UNICODE | UNIQUE_REFUSES_ARRAYS) && uniqueness_comparison(kind) != UNIQUE_NONE;
}

/* Returns true if the kind needs PROTOCOL_UNIQUE_KINDS. */
static inline bool uniqueness_is_new(enum uniqueness kind) {
  return kind > UNIQUE_ASCII;
}

/* Returns the weakest kind that refuses all that either of the two refuses. */
enum uniqueness uniqueness_of_both(enum uniqueness, enum uniqueness);

/* Returns true if `kind` refuses all that `other` refuses. */
static inline bool uniqueness_includes(enum uniqueness kind, enum uniqueness other) {
  return uniqueness_of_both(kind, other) == kind;
}

/* Returns true if a path of the index with this name has a step that an array could stop: one after the
 * first that is neither a * nor a position. No other index needs the flag. */
bool index_may_meet_arrays(struct slice name);

/* ---- Declarations ---- */

/* The uniqueness that a request or a file of declarations asks for. All zero means none. */
struct unique_request {
  enum uniqueness kind; /* with UNIQUE_ASCII, and without the flag, where these are open */
  bool is_folding_open; /* "caseless" */
  bool are_arrays_open;
};

/* Takes the word of `unique`: true, caseless, ascii or unicode. Returns false for any other. */
bool unique_request_read(struct unique_request *, struct slice word);
/* Then takes the word of `arrays`: skip or refuse. Returns false for any other. */
bool unique_request_read_arrays(struct unique_request *, struct slice word);
/* Returns the kind that the request means for an index. `stored` is its present kind, if it has one. */
enum uniqueness unique_request_resolve(struct unique_request, struct slice name, enum uniqueness stored);

/* ---- Names ---- */

/* Returns the word of `unique` that names the comparison exactly: true, ascii or unicode. */
const char *uniqueness_word(enum uniqueness);
/* Returns the word of `arrays` for the index with this name, or NULL if it makes no difference there. */
const char *uniqueness_arrays_word(enum uniqueness, struct slice name);
/* Reads the kind from an index, or from its "check", as GET /v1/indexes shows them. */
enum uniqueness uniqueness_of_listed(struct slice object);

#endif
