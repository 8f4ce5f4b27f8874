/* The order of documents: null, false, true, numbers, strings, then all arrays and objects. Documents without
 * the field are last in both directions, and equal ones are in the order of their ids. Strings sort by their
 * bytes, except that times with zones sort by their instants unless they are ids (filter/instants.h).
 *
 * Here are also the first documents of an order (`best`), and the keys for indexes. */
#ifndef CORACLE_FILTER_ORDER_H
#define CORACLE_FILTER_ORDER_H

#include "filter/query.h"

/* The place of a document in the order. */
struct place {
  struct slice id;
  struct slice
      values[QUERY_KEYS_MAX]; /* of the query's keys, as in the text; .at is NULL: the document has none */
  float score;                /* in a ranked search */
  uint32_t rank;              /* in the view's tree of documents, from 1 on; 0 unless a scan has noted it */
};

/* These return <0, 0 or >0. A missing value has .at == NULL. */
int order_compare(const struct query *, const struct place *, const struct place *);
/* Compares two values of the query's sort key with that number. */
int order_compare_key(const struct query *, size_t key, struct slice a, struct slice b);
/* The order of min and max, and of a sort key without a collation. */
int order_compare_instants(struct slice a, struct slice b, bool descends);
/* The order of ids and of grouped values, in which times sort by their bytes too. */
int order_compare_values(struct slice a, struct slice b, bool descends);
/* Likewise, but strings that search_fold() makes equal are equal here. */
int order_compare_caseless(struct slice a, struct slice b, bool descends);
/* Returns true if the values of that sort key are ids: the documents' own, or those of joined documents. */
bool order_key_has_ids(const struct query *, size_t key);
/* Returns the usual extra work of order_compare_caseless() for one of its values. */
size_t order_caseless_units(struct slice value);
/* Returns what a value sorts as. With nulls=last, null is missing, so no place ever has it. */
static inline struct slice order_sorted_value(struct slice value, bool puts_nulls_last) {
  return puts_nulls_last && value.at != NULL && json_type(value) == JSON_NULL ? (struct slice){0} : value;
}
/* Sets the values of the document that the evaluator has found to hold. The caller sets the id. */
void evaluator_place(const struct evaluator *, struct place *);

/* Appends the place as a JSON array of the values and the id, so that a list can continue behind it. An array
 * or object is written as [], and a missing value as {}. Strings are whole, so the text may be long. */
void order_write(const struct query *, const struct place *, struct bytes *out);
/* Reads such an array. The place points into the text, and for the id to `id`. False: it does not fit these
 * keys. */
bool order_read(const struct query *, struct slice text, struct place *, struct bytes *id);

/* ---- The first documents ---- */

/* The first bytes of a text that sorts as a place does. Two such heads decide most comparisons without a look
 * into the documents, which are seldom cached. They decide nothing if one begins with the other. */
struct place_head {
  uint8_t n;
  /* Usually 0. A time in UTC is not converted, and its zone begins here. The rest of the head counts only
   * beside a head whose zone begins there too. */
  uint8_t zone_at;
  uint8_t bytes[30];
};

/* Appends a sort value, as far as it fits. Returns false if other values may have the same bytes although
 * these do not fill the head. Nothing may be appended then. */
bool place_head_append(struct place_head *, struct slice value, bool descends, bool is_caseless);

struct ranked {
  struct place_head head; /* best_add() sets it in its own copy; the caller leaves it empty */
  struct place place;
  const void *document; /* the caller's */
};

/* Keeps the first documents of all that are added, so memory does not grow with their number. It is a sorted
 * array while they arrive in order, as they do from an index, and otherwise a heap with the last of them on
 * top. All zero except for the first two before the first use. */
struct best {
  const struct query *query; /* not owned */
  size_t max;                /* documents to keep, at least one */
  struct ranked *ranked;     /* owned */
  size_t n, capacity;
  bool is_heap;
};

/* Keeps the document if it is among the first. Its work comes off the budget. */
void best_add(struct best *, const struct ranked *, size_t *budget);
/* Returns the last document; there must be one. */
static inline const struct ranked *best_last(const struct best *b) {
  return &b->ranked[b->is_heap ? 0 : b->n - 1];
}
/* Takes out the last document; there must be one. */
struct ranked best_take_last(struct best *, size_t *budget);
/* Sorts `ranked` in place, while `n` counts down to 0. Returns false if the budget ran out. */
bool best_sort(struct best *, size_t *budget);
void best_close(struct best *);

/* ---- Keys for an index ----
 *
 * The keys of two values compare byte by byte as in order_compare_values(), or are equal. They are short, so
 * values that differ late have the same key, and the documents that an index finds have still to be
 * evaluated. */

enum { VALUE_KEY_BYTES_MAX = 128 };

struct value_key {
  uint8_t n; /* at least one */
  uint8_t bytes[VALUE_KEY_BYTES_MAX];
};

/* The first byte of a key. */
enum key_rank {
  KEY_DEFERRED, /* like KEY_UNKNOWN, until the index has time for the document */
  KEY_UNKNOWN,  /* the value has not been looked up, and may be any */
  KEY_NULL,
  KEY_FALSE,
  KEY_TRUE,
  KEY_NUMBER,
  KEY_STRING,
  KEY_CONTAINER, /* an array or object */
  KEY_MISSING,   /* there is no value */
};

/* Makes the first key of a rank, which is the only one except for numbers and strings. */
void value_key_first(struct value_key *, enum key_rank);
/* Makes the key of a value in a JSON text. With .at == NULL: MISSING. */
void value_key_of(struct value_key *, struct slice value);
/* The same for either order. Strings that are equal in the caseless order have the same caseless key. */
void value_key_in_order(struct value_key *, struct slice value, bool is_caseless);
/* Makes the key of a string from its meaning. */
void value_key_of_text(struct value_key *, struct slice text);
/* Makes the last key that a string with this beginning can have. */
void value_key_of_prefix_end(struct value_key *, struct slice prefix);

static inline struct slice value_key_slice(const struct value_key *key) {
  return (struct slice){(const char *)key->bytes, key->n};
}

/* True if all documents with this key have the same value, as far as their order is concerned. */
bool value_key_is_exact(struct slice key);

/* All keys between the two, both included. */
struct key_range {
  struct value_key from, to;
};

/* The numbers of a comparison's ranges. Those of strings are the two of filter/bound.h. */
enum { COMPARISON_SURE_TEXTS, COMPARISON_NUMBERS, COMPARISON_OPEN_TEXTS };

/* Returns the number of ranges that have the keys of all values that meet the condition's operator, whether
 * or not the condition is negated; 0: keys say nothing about it. */
size_t ranges_of_condition(const struct condition *);
/* Makes the i-th range, or returns false if there is none of that number. Ranges are in no order, and may be
 * the same. */
bool range_of_condition(const struct condition *, size_t i, struct key_range *);
/* Returns true if such a range of a startsWith spells the whole operand, and not only its first letters. */
bool range_spells_operand(const struct condition *, const struct key_range *);
/* The first two, for caseless keys. A range of strings also has values that do not meet the operator. */
size_t caseless_ranges_of_condition(const struct condition *);
bool caseless_range_of_condition(const struct condition *, size_t i, struct key_range *);

#endif
