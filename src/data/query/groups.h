/* Sorts documents into groups and computes each group's totals, in slices.
 *
 *     groups_open(&groups, grouping, seed);
 *     for each document:
 *       groups_begin_document(&groups, id, text);
 *       while (!groups_add_document(&groups, &budget)) ...     // next turn; then check groups.error
 *     while (!groups_sort(&groups, &budget)) ...
 *     while ((group = group_order_take(&groups.order, &budget)) != NULL) ...
 *
 * The result does not depend on the order of the documents, so any index may supply them. The documents must
 * stay in memory until groups_close().
 *
 * query/group_walk.h also adds documents that it knows only by their keys.
 *
 * Groups are collected in a hash table. If they arrive one after another and only the first few are wanted,
 * they bypass the table: each is complete when the next one begins, and only the best are kept.
 *
 * Only the table, `chains`, decides whether a group exists. Clients choose its keys, so it needs a keyed
 * hash, which is slow. Two caches with a quick hash stand before it, and a miss in either leads to the table:
 *
 * - `cache` serves single documents and index keys. It finds a group by the values as they are spelled, which
 *   also saves building the key. 1.0 and 1 are two entries for one group, so an entry stores its spellings.
 * - `by_key` serves rows of columns, whose keys are built cheaply in bulk. It compares with the group's own
 *   key, so a slot is only a pointer.
 *
 * Both grow with the number of groups. */
#ifndef CORACLE_QUERY_GROUPS_H
#define CORACLE_QUERY_GROUPS_H

#include "compute/row_numbers.h"
#include "query/group_order.h"

enum {
  GROUPS_MAX = 100000,                           /* in a result without a limit */
  GROUPS_BYTES_MAX = 64 * 1024 * 1024,           /* without a limit, `having` and count_distinct */
  GROUPS_LIMITED_BYTES_MAX = 1024 * 1024 * 1024, /* with one; freeing more would take too long for one turn */
  GROUPS_OF_DOCUMENT_MAX = 10000,                /* combinations of the elements of one document's arrays */
};

/* Remembers the group of some values, as a document or a key spells them. */
struct group_cache_entry {
  uint64_t spellings[7]; /* each ends in NUL, and NULs fill the rest */
  struct group *group;   /* not owned; NULL if the entry is unused */
};

struct counted_value {
  struct slice value; /* in the current document */
  size_t column;
};

struct groups {
  const struct grouping *grouping; /* not owned */
  struct bytes error; /* of a limit or an unfit value; if not empty, only groups_close() may follow */
  size_t n;           /* number of groups that were made; `order` counts the result */
  /* The caller may set this while groups_keep_few(). The next documents are in one group each, and a group
   * gets no more documents once another has begun. */
  bool are_consecutive;
  /* The caller sets this for documents that it has counted and summed already. They add only to min and max.
   */
  bool has_counted;
  /* The caller sets this to take out documents that it will add later. That works only for counts and sums.
   * Counts wrap around meanwhile, and groups_sort() drops the groups that end up empty. */
  bool subtracts;

  struct group_order order; /* takes the complete groups */
  bool wants_all;           /* `order` must have space for all groups that pass `having` */
  size_t bytes, bytes_max;  /* of the groups in the table, and of those that `order` owns */
  struct group *current;    /* the latest consecutive group, unless that is in the table; owned, or NULL */

  /* The values of count_distinct. They count towards `bytes_max`. */
  struct distinct_set table_values, current_values;

  uint8_t seed[JSON_SEED_BYTES];   /* secret, so that clients cannot provoke hash collisions */
  ARRAY_OF(struct group *) chains; /* the hash table */
  ARRAY_OF(struct group *) all;    /* the groups of the table */
  size_t ended_n;                  /* number of those that groups_sort() has passed on to `order` */
  struct group_block *block;       /* the newest block of memory for groups; owned, with all older ones */

  /* Most values have come before. The cache saves their rewriting in one spelling, and the keyed hash. */
  struct group_cache_entry latest; /* of the last groups_recall(); its group may be `current` */
  bool can_remember;               /* `latest` has space for the spellings */
  struct group_cache_entry *cache; /* of groups in the table; owned; NULL until groups have come again */
  unsigned cache_bits;             /* it has 2^cache_bits slots */
  size_t repeats;                  /* number of times that a group of the table was found again */
  struct group **by_key;           /* the cache of groups_add_rows(); owned, or NULL */
  unsigned by_key_bits;            /* it has 2^by_key_bits slots */

  /* The current document. Its values and totals are collected first, and then added to each of its groups. */
  struct slice id, document;
  const struct json_origin *origins;   /* see groups_begin_values(); NULL for plain documents */
  const struct number *const *numbers; /* likewise */
  uint64_t documents;                  /* number of documents so far, including this one */
  struct json_finder finder;
  struct json_values values;
  bool is_collecting;                         /* the cache lacks its group */
  size_t column;                              /* the column whose values are being collected */
  bool has_values;                            /* `values` is under way for that column */
  struct json_path arrays[GROUP_COLUMNS_MAX]; /* see array_of_value() */
  struct bytes texts[GROUP_FIELDS_MAX]; /* each field's values in one spelling, each ending in NUL; owned */
  size_t texts_n[GROUP_FIELDS_MAX];
  size_t at[GROUP_FIELDS_MAX]; /* offsets in `texts` of the next combination */
  union group_total totals[GROUP_TOTALS_MAX];
  ARRAY_OF(struct counted_value) counted; /* its values for count_distinct */
  struct group *counting; /* its latest group, which has the first `counted_n` of them; or NULL */
  size_t counted_n;
  bool has_combination; /* it has a further group */
  struct bytes scratch; /* owned */
};

/* Returns the part of `memory_bytes` that many groups or values may take. */
static inline size_t groups_bytes_allowed(uint64_t memory_bytes) {
  return memory_bytes > GROUPS_BYTES_MAX ? (size_t)smaller_of(memory_bytes, GROUPS_LIMITED_BYTES_MAX)
                                         : GROUPS_BYTES_MAX;
}

/* The struct must not move afterwards. */
void groups_open(struct groups *, const struct grouping *, const uint8_t seed[JSON_SEED_BYTES]);
/* Says which groups will be taken; `limit` may be UINT64_MAX. With a limit or `having`, there may be any
 * number of groups. They may then take groups_bytes_allowed(), and so may the values of count_distinct. */
void groups_limit(struct groups *, uint64_t offset, uint64_t limit, uint64_t memory_bytes);
static inline bool groups_keep_few(const struct groups *g) {
  return g->order.wanted <= GROUPS_MAX;
}
void groups_close(struct groups *);
/* Returns the bytes that the groups have allocated, and those that their next growth will take. */
size_t groups_memory_bytes(const struct groups *);

void groups_begin_document(struct groups *, struct slice id, struct slice document);
/* Replaces that for groups whose values come from several documents. The caller then sets them in `finder`,
 * and an origin for each path in finder.in_arrays. A sum takes a path's number in place of its text, unless
 * that is NULL. */
void groups_begin_values(struct groups *, struct slice id, const struct json_origin *origins,
                         const struct number *const *numbers);
/* Both return false if the budget ran out; then call them again. */
bool groups_add_document(struct groups *, size_t *budget);
bool groups_sort(struct groups *, size_t *budget); /* it too may set groups->error */

/* Adds the documents of those rows whose values are simple, and returns these rows. It sets no error.
 * The operands are by the paths of the grouping, and only sums and averages may have results among them. */
uint64_t groups_add_rows(struct groups *, const struct operand_columns *, uint64_t rows, size_t *budget);

/* For documents that are known only by their keys. A spelling is any text without NUL that determines a
 * field's value, and is no other value's JSON. Returns the group that groups_find() has given for them, or
 * NULL. */
struct group *groups_recall(struct groups *, const struct slice *spellings);
/* Follows a groups_recall() that has returned NULL. `values` has a scalar for each field, or .at is NULL.
 * Returns their group, which must then get documents, or NULL if it has set groups->error. The group is valid
 * until another one is found. */
struct group *groups_find(struct groups *, const struct slice *values, size_t *budget);
/* Adds `count` documents. The caller adds their numbers to the sums. */
void group_add_count(struct group *, uint64_t count);
/* `total` counts from the first column after the count. */
struct decimal *group_sum(struct group *, size_t total);
/* Adds a value to a column of count_distinct. It may set groups->error. */
void groups_count_value(struct groups *, struct group *, size_t column, struct slice value, size_t *budget);
/* Applies group_order_skip() to the next consecutive group. */
bool groups_skip(struct groups *, uint64_t count, bool is_greatest, size_t *budget);

#endif
