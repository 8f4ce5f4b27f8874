/* The state of a run, and the functions that the files of relation/ share. A function with a budget returns
 * false if that has run out, and then continues in the next call. */
#ifndef CORACLE_RELATION_INTERNAL_H
#define CORACLE_RELATION_INTERNAL_H

#include "base/list.h"
#include "relation/derived.h"
#include "relation/id_map.h"
#include "relation/run.h"

enum {
  ID_UNITS = 16,        /* for finding an id in a map */
  CANDIDATE_UNITS = 64, /* for fetching a document */
};
/* These are at the prices of query/costs.h. */
TUNABLE(COST_PROBE, 256, 16, 65536); /* looking up one id */
TUNABLE(COST_COLLECTED, 48, 1, 256); /* noting the id of a match */
TUNABLE(COST_LISTED, 400, 1, 1024);  /* planning the outer scan for one more id */

/* The total of some children. All zero is that of none. */
union total {
  struct {
    union {
      struct number sum; /* owned */
      struct distinct_count distinct;
    };
    uint64_t numbers_n;
    /* These fail the read only if it uses this total, since a sweep finds others too. */
    bool is_too_large;
    uint8_t unfit_path,
        unfit_kind; /* among the paths of the part's query; an enum unfit_kind or group_text_fault */
    const struct store_record *unfit_child; /* the view's; NULL if no child has an unfit value */
  };
  struct slice extreme; /* in a document */
};

/* The index in which a part finds the children of an id. */
struct child_index {
  struct field_index index;
  struct index_use use; /* use.index is NULL if no index fits */
  size_t fixed_n;       /* its leading fields that `by` and the filter's equalities fix */
  bool has_vague_keys;  /* some entries are candidates for many ids: of very long arrays, documents or ids */
  /* The id alone gives the range, so the general search is not needed. The fields below are then set. */
  bool is_direct;
  bool has_strings;   /* in its first field */
  struct range range; /* without its bounds */
};

/* The search for the documents of one id. */
struct probe {
  enum { PROBE_IDLE, PROBE_SEARCHES, PROBE_READS, PROBE_SORTS } stage;
  struct bytes id;
  struct operand operand;      /* the id, during the general search */
  struct index_search *search; /* fills `source`; owned, or NULL */
  struct source source;
  size_t next_range;
  bool is_reading; /* `reader` is open */
  struct range_reader reader;
  uint32_t next_link;                   /* after a scan: see struct child_link */
  struct record_map seen;               /* from ranges that may repeat a document */
  const struct store_record *candidate; /* that the evaluator is working on, or NULL */
  bool sorts;                           /* the matches come in another order, and go into `best` */
  struct best best;
  union total total; /* it lasts until the next probe begins */
  struct document_span result;
};

/* A join's scan chains the children of each id. A link is named by its position plus 1, and 0 ends a chain.
 */
struct child_link {
  const struct store_record *record;
  uint32_t next;
};

/* One scan for all matches of a part. */
struct sweep {
  struct selection selection; /* the part's, without its order; it owns nothing */
  struct scan scan;
  struct row_taker taker;
  struct part *part;
  bool is_narrowed;      /* the plan is final */
  bool is_totalling;     /* `total` lacks values of the latest match */
  union total total;     /* of the latest match alone */
  union total *counting; /* for count_distinct: that of a parent, which lacks such values; or NULL */
  bool has_match;        /* the run's `values` has more ids of the latest match */
};

struct part_run {
  bool is_planned;
  struct child_index children;
  struct probe probe;
  struct id_map answers;                       /* the results of earlier probes */
  ARRAY_OF(const struct store_record *) found; /* the documents of a join's results */
  uint64_t probing_cost;                       /* of all probes so far, with that of their inner parts */
  struct bytes asked_id, referred_id;          /* scratch space for ids in outer and in own documents */
  struct json_values values;                   /* walks through the ids of `by` */

  enum { SWEEP_NOT_BEGUN, SWEEP_UNDER_WAY, SWEEP_DONE, SWEEP_GIVEN_UP } sweep_stage;
  struct sweep *sweep;   /* owned, or NULL */
  struct id_map related; /* the ids that the sweep has found; for a join, with their chains and counts */
  ARRAY_OF(struct child_link) links;
  bool is_restricted; /* the sweep looks only for the ids that `related` has already */
  bool is_optional;   /* a join's sweep only saves time */
  bool is_too_large;  /* such a sweep was given up */

  /* For totals. */
  ARRAY_OF(union total) swept_totals, kept_totals; /* in the order of `related`, and of `answers` */
  size_t long_totals_n;                            /* of them have a struct decimal, at most */
  struct json_values of_values;                    /* walks through several values of one child */
  bool has_of_values;
  struct distinct_set counted;    /* the values of count_distinct, for the current probe or the sweep */
  struct if_progress of_progress; /* of the expression in `of`, while has_of_values is set */
  uint32_t written_total;         /* the `first` of a result whose text is in `total_text`, or 0 */
  struct slice total_text;
  char total_storage[DECIMAL_TEXT_BYTES];

  /* For a join with derived fields: the values of its documents, by the ids that were looked up. */
  struct id_map documents;
  ARRAY_OF(struct slice) cells;

  /* For $has. */
  bool has_estimate;
  double sweep_cost, expected_matches;
  bool can_narrow;        /* the outer collection can be searched by the tested field */
  struct operand *listed; /* the related ids, once the condition lists them; owned, or NULL */

  /* For joins. */
  ARRAY_OF(const struct store_record *) rows; /* all its documents on the page, if an inner part needs them */
  size_t gathered_n, wanted_n; /* of the outer rows: those done for `rows`, and for `related` */
  bool has_too_many_rows;
  struct json_finder *finder;           /* for the part's parent_paths; owned, or NULL */
  const struct store_record *finder_at; /* its document */
  struct id_map arrays;                 /* for `one` with *: the results, by the id of the outer document */
  struct document_span array;           /* the result under way */
  enum { ARRAY_IDLE, ARRAY_MOVES, ARRAY_PROBES } array_stage;

  uint64_t lookups, examined;
  const char *scan_method; /* of the sweep, as in struct part_report */
  struct slice scanned_index;

  struct evaluator evaluator; /* a run clears only the fields above, and opens this */
};

struct relation_run {
  struct run_options options;
  const struct store *store;
  uint64_t cost;             /* of all probes so far */
  struct row_writer *writer; /* owned, or NULL */
  struct write_judge *judge; /* owned; NULL until the run is frozen */
  struct deriver *deriver;   /* owned; NULL without derived fields */
  struct parent_walk *walk;  /* owned, or NULL */
  bool has_considered_walk;
  bool counts;          /* the root's scan counts all matches */
  bool skips_failure;   /* its offset has skipped a document with a deferred error; see derive.c */
  bool is_grouping;     /* the groups have begun with the scan's latest match */
  uint32_t checks_in;   /* so many documents pass before relations_limit_memory() looks again */
  uint32_t work_factor; /* the root's scan will take about so many times its work so far; at least 1 */
  struct bytes error;
  struct part_run parts[];
};

/* Returns true if the part finds its documents by their own ids. */
static inline bool part_is_by_id(const struct part *part) {
  return part->refers.condition == NULL;
}

static inline bool part_has_filter(const struct part *part) {
  const struct filter *filter = part->selection->query.filter;
  return filter != NULL && filter->conditions_n > (part_is_by_id(part) ? 0 : 1);
}

static inline bool part_returns_documents(const struct part *part) {
  return !part->is_has && part->kind < PART_COUNT;
}

static inline enum evaluation evaluation_from(bool holds) {
  return holds ? EVALUATION_HOLDS : EVALUATION_FAILS;
}

/* ---- run.c ---- */

/* Returns the id of a JSON value that has the id's own text, as most do, or else an empty text. An invalid id
 * does no harm, since no document has it. */
static inline struct slice id_spelled_by(struct slice value) {
  if (value.at == NULL || value.n > DOCUMENT_ID_BYTES_MAX) return (struct slice){0};
  if (document_id_spells_integer(value)) return value;
  const bool is_plain = value.at[0] == '"' && memchr(value.at, '\\', value.n) == NULL;
  return is_plain ? (struct slice){value.at + 1, value.n - 2} : (struct slice){0};
}
/* Returns the id that any JSON value names, or an empty text. It may be in `scratch`. */
struct slice id_named_by(struct slice value, struct bytes *scratch);
/* Returns an operand that equals all values which name the id. It points to the id. */
struct operand operand_for_id(struct slice id);
/* Returns true if a map that only saves time may grow further. */
bool part_may_remember(const struct part *, const struct id_map *);

/* Call this between two documents of a long scan or export. If the joins remember too much, they forget all
 * that they can find again. Their earlier results are then invalid. */
void relations_limit_memory(struct relations *);

/* ---- child_index.c ---- */

/* Chooses the part's index on first use. Returns true if it can look up single ids. */
bool part_can_probe(struct part *, size_t *budget);
/* Fills the probe's source with the candidates for its id. */
bool child_index_search(struct part *, size_t *budget);
/* Returns true if the part's collection can be searched by the field of a test of ids in its filter. */
bool part_index_serves(const struct part *, const struct id_test *);
/* Returns the values of an index that begins with that field, or NULL. */
const struct field_tree *part_find_tree(const struct part *, const struct id_test *);
/* Counts the entries of such a tree that have the id in its usual type. */
uint64_t tree_estimate_children(const struct field_tree *, struct slice id);
/* Turns such a test into a list of these ids, which come from operand_for_id(). */
void part_list_ids(const struct part *, struct id_test *, struct operand *ids, size_t n);

/* ---- probe.c ---- */

/* Finds the part's documents for an id, up to its limit. A call for another id abandons an unfinished one.
 * The documents are in run->found, if the part returns them and they are within RELATION_DOCUMENTS_MAX. */
bool probe_step(struct part *, struct slice id, struct document_span *, size_t *budget);
void probe_reset(struct part *);

/* ---- sweep.c ---- */

/* Plans the sweep. Returns NULL if the budget ran out. */
const struct plan *sweep_prepare(struct part *, size_t *budget);
/* Fills run->related. A part that can do without gives up if that needs too much memory. */
bool sweep_step(struct part *, size_t *budget);
void sweep_close(struct part *);

/* ---- has.c ---- */

enum evaluation has_evaluate(struct id_test *, struct slice value, size_t *budget);
/* As relations_narrow(), for a scan of any part that has cost `spent` so far. */
enum narrowing part_narrow(struct part *, struct scan *, double spent, size_t *budget);

/* ---- fetch.c ---- */

/* Finds a join's result for one document of its outer part. Call it with the same document until it is done.
 */
bool join_fetch(struct part *, const struct store_record *outer, struct document_span *, size_t *budget);

/* The same for a derived field. The id is that in `by` for a parent, and else that of the outer document. */
bool join_fetch_by_id(struct part *, struct slice id, struct document_span *, size_t *budget);

/* ---- totals.c ---- */

/* Adds the values of a match. The evaluator has its fields, but lacks its text if columns have decided it. */
bool total_add_match(struct part *, union total *, const struct evaluator *, const struct store_record *match,
                     size_t *budget);
/* Adds a child by a value that is fit, or by the result of its expression. The total is no min or max. */
void total_add_value(struct part *, union total *, struct slice value, size_t *budget);
void total_add_number(struct part *, union total *, const struct number *, size_t *budget);
/* Different values do not add up, so a count_distinct must have none yet. */
void total_add(struct part *, union total *, const union total *other, size_t *budget);
void total_close(const struct part *, union total *);
/* Returns the JSON of the total that the latest probe has found. A number lasts until the next probe. The
 * text is missing if the total has no value, and part_explain_total() then appends the error. */
struct slice part_total_text(struct part *, struct document_span result, size_t *budget);
void part_explain_total(const struct part *, struct document_span result, struct bytes *error);
void part_close_totals(const struct part *, union total *, size_t n);

/* ---- cells.c ---- */

/* A cell is a value. It has no text but a length if its path has met an array; see struct json_finder. */
static inline struct slice cell_of_path(const struct json_finder *finder, size_t path) {
  return (finder->in_arrays & bit_at(path)) != 0 ? (struct slice){NULL, 1} : finder->found[path];
}

struct cell_search {
  struct slice document; /* that the finder is working on; the caller clears it before a new search */
  struct json_finder finder;
};
/* Finds the cells of a join's document for an id. The result has their position in run->cells, and n is 0 if
 * there is no document. */
bool cells_find(struct part *, struct slice id, struct cell_search *, struct document_span *, size_t *budget);
/* Fetches those parents that the values of `by` name, and that are easy to get. Returns the number of new
 * ones, and puts the positions of their cells into `added`. */
size_t cells_fetch_ahead(struct part *, const struct slice values[], size_t n, struct json_finder *,
                         uint32_t added[], size_t *budget);

/* ---- derive.c ---- */

struct deriver *deriver_new(struct derived *);
size_t deriver_bytes(const struct deriver *); /* accepts NULL */
void deriver_free(struct deriver *);          /* accepts NULL */
/* Gives the groups the scan's latest match, which has this id. */
void deriver_begin_grouping(struct deriver *, struct groups *, struct slice id);
/* Returns a taker that tests and groups simple rows without their documents, or NULL if the read allows none.
 * The scan counts the rows that fail here as given too. */
struct row_taker *deriver_row_taker(struct deriver *, struct groups *);
/* Returns true if the scan has deferred an error for this match. It knows that only with an offset. */
bool deriver_has_deferred(const struct deriver *, const struct store_record *);
/* Fails the run with the first deferred error. */
void deriver_raise_deferred(const struct deriver *);
/* Finds the computed fields of a document. Call it with the same document until it is done. */
bool deriver_compute_row(struct deriver *, const struct store_record *, size_t *budget);
/* Returns one of them as JSON. */
struct slice deriver_computed_value(const struct deriver *, const struct computed_field *);

/* ---- parent_walk.c ---- */

/* Call this before the root's scan continues. It decides on the walk, and lists the next parents. */
enum narrowing parent_walk_step(struct relations *, struct scan *, size_t *budget);
/* Call this at the end of the scan. Returns false if the page needs more parents, and the scan must wait for
 * parent_walk_step(). */
bool parent_walk_accept(struct relations *, struct scan *);
/* Adds the walk's work to the report of its join. */
void parent_walk_report(const struct part *, struct part_report *);
/* Returns the field of an index that would make the join's walk possible or cheaper, and sets its part. It
 * has no steps if there is none. */
struct json_path parent_walk_advise(const struct part *join, const struct part **indexed);
/* Takes the listed parents out of the root's filter, once the scan has ended. */
void parent_walk_withdraw(struct relations *);
size_t parent_walk_bytes(const struct parent_walk *); /* accepts NULL */
void parent_walk_free(struct relations *);

/* ---- rows.c ---- */

size_t row_writer_bytes(const struct row_writer *); /* accepts NULL */
void row_writer_free(struct row_writer *);          /* accepts NULL */

#endif
