/* A source is one way to find the candidates of a query: documents among which all its matches are.
 *
 * Most sources are ranges of a tree, either of an index or of the collection itself. Trees know the rank of
 * every entry, so a source knows how many candidates it has without reading a document. It also knows which
 * ranges hold nothing but matches, and which ones can be read in the order of the list. */
#ifndef CORACLE_QUERY_SOURCE_H
#define CORACLE_QUERY_SOURCE_H

#include "store/field_index.h"

/* The entries of a tree from rank `at` to before `end`. */
struct range {
  const struct field_tree *tree; /* NULL for the tree of documents */
  uint64_t at, end;
  bool is_sure; /* all its documents match */
  /* This `contains` filter has a string and another value as its operand, and this range is for the other
   * value. An array that has the string too belongs to an earlier range. Usually NULL. */
  const struct condition *yields_to;

  /* How the order of the entries relates to the order of the list. All zero if it does not. */
  uint8_t fixed;                  /* number of leading fields that have one value in the whole range */
  uint8_t levels;                 /* number of fields after those that the list is sorted by */
  uint8_t keys_n;                 /* number of leading sort keys that are among all these fields */
  uint8_t fields[QUERY_KEYS_MAX]; /* for each of these sort keys, the number of its field */
  bool decides_order;             /* entries that are equal in these fields are in the order of the list */
};

static inline bool range_is_ordered(const struct range *range) {
  return range->levels > 0 || range->decides_order;
}

enum source_type {
  SOURCE_COLLECTION, /* all documents */
  SOURCE_ID_RANGES,  /* parts of the collection, by filters on the id */
  SOURCE_ID_LIST,    /* the documents whose ids a filter lists; it has no ranges */
  SOURCE_INDEX,      /* ranges of an index on fields */
  SOURCE_WORDS,      /* the index of words; it has no ranges, and no order */
};

struct source {
  enum source_type type;
  struct slice index;   /* the index's name, or empty; belongs to the view */
  struct range *ranges; /* owned; no document is a candidate twice, but see `yields_to` */
  size_t ranges_n;
  uint64_t candidates; /* their number; an estimate for SOURCE_WORDS */
  uint64_t sure;       /* number of candidates that are known to match */
  uint64_t ordered;    /* number of candidates in ranges that can be read in the order of the list */
  size_t searches;     /* number of searches in trees that finding the ranges took */
};
void source_close(struct source *);

/* Finds the ranges of the collection that the filters on the id leave. */
void source_of_collection(struct source *, const struct store_view *, struct slice collection,
                          const struct query *);
/* Finds the ranges of an index that the filters on its fields leave. With a `contains` filter on the first
 * field it uses the entries for array elements; `contains` may be NULL. */
void source_of_index(struct source *, const struct field_index *, const struct query *,
                     const struct condition *contains);

/* Returns true if a range with `yields_to` must leave out the document that the judge has accepted. */
bool range_yields(const struct range *, const struct judge *);
/* Keeps the first parts of a key. */
void field_key_cut(struct field_key *, size_t parts);

#endif
