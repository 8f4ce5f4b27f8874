/* A JSON value that a patch changes. It stays text until something within it is looked for; then it is
 * opened, which gives it parts. Private to json/.
 *
 *     {"a": 1, "b": [1,2,3]}                      one value, its text
 *     { ["a": 1] [ "b": [1,2,3]] }                opened: a part for each member
 *     { ["a": 1] [ "b": [ [1,2,3] ] ] }           "b" opened: up to RUN_VALUES elements share a part, a run
 *     { ["a": 1] [ "b": [ [1] [2] [3] ] ] }       its second element found
 *
 * Parts keep the white space around them, so a value that was opened and not changed is written with its old
 * bytes. Everything is in the tree's arena, or in texts of the caller's. Work that may take long goes in
 * slices: such functions take a budget (see patch.h), and return false while there is more to do. */
#ifndef CORACLE_JSON_TREE_H
#define CORACLE_JSON_TREE_H

#include "base/list.h"
#include "json/internal.h"

/* ---- Memory that is released all at once ---- */

/* All zero: empty. */
struct arena {
  struct arena_chunk *newest; /* owned, with those before it */
  size_t bytes;               /* handed out */
};

/* The memory is aligned for pointers, and uninitialised. */
void *arena_alloc(struct arena *, size_t bytes);
void arena_close(struct arena *);

/* ---- The tree ---- */

enum { RUN_VALUES = 64 };

struct value {
  struct slice text;   /* unless the value is opened */
  struct parts *parts; /* NULL: it is not opened */
};

struct part {
  struct list_link link; /* in parts->list */
  uint32_t values;       /* elements or members in it */
  bool is_run; /* `value` is the text of elements with commas between them, and `before` and `after` are empty
                */
  struct slice before; /* white space; of a member also its name and colon */
  struct value value;
  struct slice after; /* white space */

  /* Of a member: */
  bool removed;
  uint32_t hash;            /* of its name */
  struct part *children[4]; /* in the tree of names */
};

static inline struct part *part_of(struct list_link *link) {
  return CONTAINER_OF(link, struct part, link);
}

struct parts {
  bool is_object;
  struct list list;
  size_t n;         /* parts */
  size_t values;    /* elements or members */
  size_t bytes;     /* of all parts as text, without the commas between them */
  struct slice end; /* white space before the closing bracket */

  /* The members of an object as a tree by name. Each level uses the next two bits of the hash, so adding a
   * member is short work however many there are. A removed member stays as a way to others, until a new one
   * takes its place. */
  struct part *members;
};

struct tree {
  const uint8_t *seed; /* not owned */
  struct arena arena;
  struct value root;
  struct walker walker;  /* over the value being opened, or the run being cut */
  struct parts *opening; /* of the value being opened; NULL: none is */
  /* The search for an element. */
  struct part *cut;  /* the element is in this part or behind it; NULL: there is no search */
  size_t cut_index;  /* of the element, counted from that part */
  bool is_cutting;   /* the element is in this part */
  size_t cut_passed; /* elements of the part that the walker has passed */
};

enum json_type value_type(const struct value *);
size_t value_bytes(const struct value *); /* of its text, if it were written now */
/* Opens an object or array, unless it is open. Only one value can be in the middle of it. */
bool value_open(struct tree *, struct value *, size_t *budget);

/* Returns the member with that decoded name; NULL: there is none. */
struct part *parts_member(const struct parts *, struct slice name, uint32_t hash, size_t *budget);
/* Returns the part of element `index`, which exists, and makes it a part of its own. NULL: there is more to
 * do. Only one element can be searched at a time. */
struct part *parts_element(struct tree *, struct parts *, size_t index, size_t *budget);

/* Adds a member at the end. `name` is in quotes, and new to the object. */
struct part *parts_append_member(struct tree *, struct parts *, struct slice name, uint32_t hash,
                                 struct slice value, size_t *budget);
/* Adds an element before `next`; NULL: at the end. */
void parts_insert_element(struct tree *, struct parts *, struct part *next, struct slice value);
void parts_replace(struct parts *, struct part *, struct slice value);
void parts_remove(struct parts *, struct part *);

/* The opened values around a place, outermost first. */
struct path {
  struct value *values[JSON_DEPTH_MAX];
  size_t depth;
};
/* The value at that depth had `bytes_before`. Corrects the sizes of the values around it. */
void path_resized(const struct path *, size_t depth, size_t bytes_before);

/* ---- Following a JSON pointer ---- */

enum found {
  FOUND_MORE,    /* the budget is used up, and there is more to do */
  FOUND_VALUE,   /* locator.value */
  FOUND_FREE,    /* there is nothing, but the innermost value of the path has a place for it */
  FOUND_NOWHERE, /* there is no such place */
};

/* All zero before the first use. */
struct locator {
  struct slice rest;   /* of the pointer */
  struct bytes token;  /* the current one, decoded */
  bool looks;          /* the current token has still to be found in `value` */
  struct value *value; /* where the pointer has led so far */
  struct part *part;   /* that holds the value; NULL: the value is the root */
  struct path path;    /* around the value, or around the place for it */
  const char *detail;  /* of FOUND_NOWHERE: a sentence */
};

/* `pointer` is valid, and stays until the locator is done with it. */
void locator_begin(struct locator *, struct tree *, struct slice pointer);
enum found locator_step(struct locator *, struct tree *, size_t *budget);

/* ---- Writing ---- */

struct writer_level {
  struct parts *parts;
  struct list_link *at;                                     /* the next part, or the list's end */
  enum { WRITER_BEFORE, WRITER_VALUE, WRITER_AFTER } piece; /* the next one of that part, or of the end */
};

/* All zero before and after. */
struct writer {
  char *text, *end;  /* the new text; where its next byte goes. NULL: writing has not begun */
  struct slice rest; /* of the current piece */
  struct writer_level levels[JSON_DEPTH_MAX];
  size_t depth;
};

/* Makes an opened value text again, in that arena. */
bool writer_step(struct writer *, struct value *, struct arena *, size_t *budget);
/* Does the same, and also copies a value that is text into that arena. */
bool writer_move(struct writer *, struct value *, struct arena *, size_t *budget);

/* ---- Comparing ---- */

/* Are two texts the same value (RFC 6902, 4.6)? Numbers are compared as numbers, strings by their meaning,
 * and objects regardless of the order of their members. */
struct comparer {
  struct comparer_level {
    struct walker a, b;  /* `b` of an array */
    struct value object; /* b, if it is an object */
    size_t members;      /* of a that were compared */
    enum walked next_a;  /* the result for a, while b's is to come; WALKED_MORE: a's is to come too */
  } levels[JSON_DEPTH_MAX];
  size_t depth;
  struct pair strings; /* .a is NULL: no strings are being compared */
  bool different;
  struct bytes name; /* owned */
};
enum compared { COMPARED_MORE, COMPARED_EQUAL, COMPARED_DIFFERENT };

/* Prepares a comparer for its first use, unless it is all zero. It leaves the large array as it is. */
void comparer_init(struct comparer *);
void comparer_begin(struct comparer *, struct slice a, struct slice b);
/* Makes parts in the tree's arena. */
enum compared comparer_step(struct comparer *, struct tree *, size_t *budget);

#endif
