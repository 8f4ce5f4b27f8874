/* A source is one way to find a query's candidates: a set of documents that includes all its matches.
 *
 * Most sources are ranges of an index's tree or of the collection's tree. Trees know the rank of every entry,
 * so a source can count its candidates without reading a document. It also knows which ranges hold only
 * matches, and which can be read in the query's sort order.
 *
 * A source may skip over one field that the filter leaves open, by searching the index once for each of its
 * values. The field may have up to 4,096 values, with at least 16 entries each on average. */
#ifndef CORACLE_QUERY_SOURCE_H
#define CORACLE_QUERY_SOURCE_H

#include "query/lookup.h"
#include "store/field_index.h"

enum {
  TREE_SEARCH_UNITS = 128, /* work for each search in a tree */
  RANGE_COPY_UNITS = 4,    /* for passing a range on to another source */
};

/* The entries of a tree whose ranks are in [at, end). */
struct range {
  const struct field_tree *tree;            /* NULL for the tree of documents, and for `listed` */
  const struct store_record *const *listed; /* usually NULL; else the entries are those of a lookup */
  const struct intersection *intersection;  /* usually NULL; else its members with numbers in [at, end) */
  uint64_t at, end;
  uint64_t met;            /* the conditions that all its documents meet (query/key_filter.h) */
  struct key_filter *keys; /* NULL, or a test of its keys for other conditions; the plan owns it */
  bool is_exact;           /* exact keys bound it; otherwise `met` is empty */
  bool has_only_uncertain; /* of the intersection's members */
  bool is_sure; /* every document in the range is known to match the query, and to belong to this range */
  /* A document has an entry for each of its elements. So it may come again in this range, or in another such
   * range of the same alternative. */
  bool may_repeat;
  /* Usually NULL. The range serves this alternative, and omits documents that belong to another one. */
  const struct filter *alternative;

  /* How the order of the entries relates to the query's sort order. All zero if they are unrelated. */
  uint8_t fixed;                  /* number of leading index fields that are constant in the range */
  uint8_t levels;                 /* number of index fields after the constant ones that the query sorts by */
  uint8_t keys_n;                 /* number of leading sort keys that `fixed` and `levels` cover */
  uint8_t fields[QUERY_KEYS_MAX]; /* for each of these sort keys, its position among the index fields */
  bool decides_order;             /* entries that tie on those fields are already in the query's order, ... */
  bool ids_descend;               /* ... if they are read backwards */
};

static inline bool range_is_ordered(const struct range *range) {
  return range->levels > 0 || range->decides_order;
}

/* Returns true if the query's sort key of that number is the id, with strings in the order of their bytes. */
static inline bool query_key_is_id(const struct query *query, size_t key) {
  const struct json_path *path = &query->paths.paths[query->keys[key].path];
  return !query->is_caseless && path->n == 1 && slice_is(path->steps[0].name, "id");
}

/* Takes a field of the tree, and the query's sort key on it. Returns true if the keys have the order of their
 * values, which times in several forms do not. `beside` is a further value that must fit in, or is missing.
 */
bool tree_orders_key(const struct field_tree *, size_t field, const struct query *, size_t key,
                     struct slice beside);

enum source_type {
  SOURCE_COLLECTION, /* all documents */
  SOURCE_ID_RANGES,  /* the ranges of the collection that the filters on the id allow */
  SOURCE_ID_LIST,    /* the documents whose ids a filter lists */
  SOURCE_INDEX,      /* ranges of an index on fields, a lookup in one, or the ranges of all alternatives */
  SOURCE_WORDS,      /* the word index; it has no ranges and no order */
  SOURCE_SEARCH,     /* the matches of a ranked search; likewise */
};

struct source {
  enum source_type type;
  struct slice index;   /* the index's name, or empty; owned by the store view */
  struct range *ranges; /* owned; those of one alternative are adjacent */
  size_t ranges_n, ranges_capacity;
  uint64_t candidates;      /* number of candidates; an estimate for SOURCE_WORDS */
  uint64_t sure;            /* number of candidates that are known to match, and to come only once */
  uint64_t repeatable;      /* number of candidates in ranges that may repeat documents */
  uint64_t sure_repeatable; /* number of these that are known to match */
  uint64_t ordered;         /* number of candidates in ranges that can be read in the query's sort order */

  /* These fields hold the facts that need no document. They are all zero if there are none. */
  uint64_t met;          /* the conditions that all its exact ranges meet */
  uint64_t decided;      /* the conditions that each of those ranges meets, or decides by its keys */
  uint64_t undecided;    /* number of candidates in the other ranges */
  bool tests_keys;       /* a range has a key filter */
  double failed_share;   /* estimates the part of the candidates that keys or an intersection rule out */
  bool is_of_values;     /* its ranges ascend in one tree that has one entry for each document */
  bool has_other_ranges; /* a range is not in the tree of an index */
  bool skips;            /* see struct index_use */
  const struct intersection *intersection; /* the source is this intersection, or NULL; not owned */

  uint32_t used_indexes; /* the planner sets bit i if the source has searched plan.indexes[i] */
};
void source_close(struct source *);
/* Estimates the candidates that neither their keys nor an intersection rule out. */
static inline double source_documents(const struct source *source) {
  return (1 - source->failed_share) * (double)source->candidates;
}

/* The sources below serve the query's own filter, which may be NULL, or one of its alternatives. */

/* Returns true if source_open_collection() uses the condition. */
bool condition_narrows_ids(const struct condition *);
/* Finds the ranges of the collection that can satisfy the filter's conditions on the id. */
void source_open_collection(struct source *, const struct store_view *, struct slice collection,
                            const struct query *, const struct filter *, size_t *budget);
/* The lookup is complete, and must outlive the source. */
void source_open_lookup(struct source *, const struct lookup *, const struct query *, const struct filter *);
/* Gives the filter to those ranges of a complete search that are not sure. It must outlive the source. */
void source_test_keys(struct source *, struct key_filter *, size_t *budget);
/* Moves the ranges of `part` into `joined`, and closes `part`. */
void source_join(struct source *joined, struct source *part);
size_t source_memory_bytes(const struct source *);

/* One way to use an index for a query. */
struct index_use {
  const struct field_index *index;
  const struct condition *on_elements; /* NULL, or the condition for which the tree of elements is searched */
  size_t element_field;                /* the position of the field that has those elements */
  const struct filter
      *filter;       /* its conditions narrow the search, and so do those of the filters around it */
  bool is_caseless;  /* the caseless tree is searched */
  bool has_text_ids; /* see store_view_has_text_ids() */
  /* The search may skip from value to value of a field, so that the next field narrows or orders each. It
   * does so for at most this many values, and only while they have many entries each. */
  size_t skipped_values_max;
};

/* Returns the tree that the use searches. */
const struct field_tree *index_use_tree(const struct index_use *);

/* Finds the ranges of an index that can satisfy the query's filters. That takes steps, since a filter may
 * have thousands of values. *search is NULL before the first step and after the last, which returns true.
 * The source and the use must stay in place until then. Any budget but 0 makes progress. */
struct index_search;
bool index_search_step(struct index_search **search, struct source *, const struct index_use *,
                       const struct query *, size_t *budget);
void index_search_free(struct index_search *); /* accepts NULL */

/* Truncates a key to its first `parts` parts. */
void field_key_keep_parts(struct field_key *, size_t parts);

#endif
