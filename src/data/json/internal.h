/* The steps over JSON text that the files of json/ share. They expect text that json_check() has accepted,
 * unless they say otherwise. */
#ifndef CORACLE_JSON_INTERNAL_H
#define CORACLE_JSON_INTERNAL_H

#include "json/paths.h"
#include "json/scan.h"

/* ---- Strings ---- */

enum { SURROGATE_FIRST = 0xd800, SURROGATE_LOW_FIRST = 0xdc00, SURROGATE_LAST = 0xdfff };
enum { UNIT_BYTES = 6 }; /* of an escape \uXXXX */
/* The value of four hexadecimal digits; -1: they are none. The text need not be checked. */
int hex4_value(const char *at);

/* Decodes the character or escape at *at to UTF-8, moves *at behind it, and returns the number of bytes. */
size_t character_take(const char **at, uint8_t out[CHARACTER_BYTES_MAX]);

/* Compares two strings by their meaning, in steps. */
struct pair {
  const char *a, *b; /* the rest of each, with the closing quote */
  bool escaped;      /* one of them may have escapes */
  size_t left;       /* bytes of each rest, if neither has escapes */
};
enum pair_result { PAIR_MORE, PAIR_SAME, PAIR_DIFFERENT };
/* Adds its work to *units, in the units of json_checker_step(). A step is always short. */
enum pair_result pair_compare(struct pair *, size_t *units);

/* ---- Names of members ---- */

/* True if a name in quotes means `wanted`. */
bool name_is(struct slice name, struct slice wanted);

/* Hashes the decoded name. The key of the hash is secret, so clients cannot choose names that collide. `name`
 * is in quotes. */
uint32_t name_hash(struct slice name, const uint8_t seed[JSON_SEED_BYTES]);
uint32_t name_hash_decoded(struct slice name, const uint8_t seed[JSON_SEED_BYTES]);

/* The same hash a block at a time, for names of any length. */
struct name_hasher {
  const char *at, *end; /* the rest of the name, without quotes */
  bool escaped;         /* the name may have escapes */
  uint64_t hash;        /* of the blocks so far; 0 at first */
};
enum { NAME_BLOCK_BYTES = 256 };
/* False: the name is complete. */
bool name_hash_block(struct name_hasher *, const uint8_t seed[JSON_SEED_BYTES]);

/* ---- Walking in slices ---- */

/* A member or element, and its place in the text. */
struct item {
  const char *first; /* behind the bracket or comma before the item */
  struct slice name; /* in quotes; of a member */
  struct slice value;
  const char *end; /* the comma behind the item, or the end of the walk */
};

/* Walks over the members of an object or the elements of an array in slices, where one json_next_member()
 * could take too long.
 *
 *     struct walker walker = walker_of(array);
 *     while (walker_next(&walker, &budget) == WALKED_ITEM) ...  // walker.item */
struct walker {
  const char *at, *end; /* the next byte to read; the closing bracket */
  bool is_object;
  /* The next thing to read. White space may come before all of them except NAME and VALUE. */
  enum walker_place {
    WALKER_COMMA, /* or the first item */
    WALKER_ITEM,
    WALKER_NAME,
    WALKER_COLON,
    WALKER_BEHIND_COLON,
    WALKER_VALUE,
    WALKER_END, /* of the item */
  } place;
  struct json_skip skip; /* over the name or value */
  struct item item;      /* the current one */
};

struct walker walker_of(struct slice container);
/* Walks over a part of an array: elements with commas between them. */
struct walker walker_of_elements(struct slice elements);

enum walked {
  WALKED_MORE, /* the budget is used up, and there is more to do */
  WALKED_ITEM,
  WALKED_ALL, /* item.first is behind the last item */
};
/* Any budget but 0 makes progress. */
enum walked walker_next(struct walker *, size_t *budget);

/* ---- Advice for likely mistakes in patches: mistakes.c ----
 *
 * A dotted name such as "address.city" counts as a mistake only if it is a new field, and the document has an
 * object `address`. With application/json, so does `min` or `max` on an operation other than `increment`. */

/* The optional fields of an increment operation. */
enum increment_field { INCREMENT_MIN, INCREMENT_MAX, INCREMENT_FROM, INCREMENT_FIELDS };

/* Returns the field that the unknown, quoted `name` resembles, or INCREMENT_FIELDS if it resembles none. */
enum increment_field mistake_find_field(struct slice name, struct slice value, size_t *budget);
void mistake_explain_field(struct slice name, enum increment_field meant, struct bytes *advice);

/* Explains a remove operation whose value differs from the value at its decoded `path`. `is_element`
 * says that the array at the path contains the value. */
void mistake_explain_remove(struct slice path, struct slice value, bool is_element, struct bytes *advice);

/* Returns "a" for a decoded name such as "a.b" or "a[0]", or an empty slice if the name is not a path. */
struct slice mistake_first_step(struct slice name);
/* Explains a field name that looks like a path. The last walker is at that field, and the other walkers are
 * at the enclosing objects of the merge patch. */
void mistake_explain_path(const struct walker *walkers, size_t depth, struct bytes *advice);

#endif
