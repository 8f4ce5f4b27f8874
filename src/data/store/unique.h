/* Unique indexes: no two documents of a collection have the same value in the index's fields.
 *
 * store_apply() enforces this, so every node must decide alike. The indexes that lists use cannot do that:
 * each node builds them in its own time, cuts long values, and gives them up when memory is short. So a
 * unique index also has a hash table of the digests of whole values, which changes only when a command is
 * applied. Snapshots do not hold the table; it is filled again while their documents are read.
 *
 * COMMAND_DECLARE_UNIQUE begins a *check* of the documents that exist. The leader advances it with
 * COMMAND_CHECK_UNIQUE, a few documents at a time in id order, and other writes continue in between. A
 * document is in the table once the check has passed it, or once it is written again. Each write is compared
 * with the table. When all documents are in it, the index is *enforced*. If the check finds a violation, it
 * ends and leaves the indexes as they were before the declaration.
 *
 * An index that changes its kind stays enforced in the old kind until the check of the new kind is over. */
#ifndef CORACLE_STORE_UNIQUE_H
#define CORACLE_STORE_UNIQUE_H

#include "base/hash_table.h"
#include "store/view.h"

/* The uniqueness of one index. All zero for an index without any. */
struct store_unique {
  enum uniqueness enforced, checking;
  bool is_provisional;   /* the check has declared the index, and removes it if it fails */
  uint64_t unchecked;    /* documents that the check has yet to look at */
  uint64_t memory_bytes; /* of the tables */
};
struct store_unique store_find_unique(const struct store *, struct slice collection, struct slice name);
/* Returns true if an index of the collection is unique, or is being checked. */
bool store_has_unique_index(const struct store *, struct slice collection);
/* Returns the memory of the tables of all unique indexes. */
uint64_t store_unique_memory_bytes(const struct store *);
/* Estimates the table of a new unique index. */
uint64_t store_unique_table_bytes(const struct store *, struct slice collection);
/* Like store_index_fits_in_memory(), for a unique index. The plain index may exist already. */
bool store_unique_fits_in_memory(const struct store *, struct slice collection, struct slice name,
                                 uint64_t *bytes);
size_t store_count_unique_indexes(const struct store *);

enum unique_estimate {
  UNIQUE_COUNTED,               /* from the values in the documents */
  UNIQUE_BOUND,                 /* an upper bound that reads no document */
  UNIQUE_BOUND_FOR_ANY_INDEXES, /* the same, which also holds after further declarations */
};
/* Returns the memory that the tables and their journal would take for a command, decoded or not. A write that
 * frees memory counts as 0, since the others may take effect without it. */
uint64_t store_unique_growth_bytes(const struct store *, const struct command *, enum unique_estimate);

/* A forecast says whether the unique indexes would take new versions of many documents. It keeps 64 bits of
 * each new value's digest, in many small tables, so that no step moves them all. All zero at first. */
struct unique_forecast {
  struct hash_table values[64];
  /* The caller may set this if the versions will be written in the order in which it adds them. Each then
   * gives up the stored version's values. A further version of the same document is not checked. */
  bool frees_old_values;
};
/* Adds the new body of a document, which need not be stored yet. Returns false if an index would reject it.
 * The caller then owns a reference to violation->record, whose other id is empty if that is a new version
 * too. */
bool unique_forecast_add(struct unique_forecast *, const struct store *, struct slice collection,
                         struct slice id, struct slice body, struct store_operation *violation);
size_t unique_forecast_memory_bytes(const struct unique_forecast *);
void unique_forecast_clear(struct unique_forecast *);

/* An enforced caseless index, in whose table a list can look values up. One that folds only ASCII counts
 * while all its values are folded as UNIQUE_UNICODE would fold them. */
struct caseless_index {
  const struct unique_index *table; /* valid until the store changes */
  struct slice name;                /* like `fields`, it lives as long as the view */
  const struct json_path *fields;
  size_t fields_n;
};
/* Finds the collection's next such index. *position is 0 at first. Views do not share the tables, so this
 * finds none once the store's documents differ from the view's. */
bool store_next_caseless_index(const struct store *, const struct store_view *, struct slice collection,
                               size_t *position, struct caseless_index *);
/* Makes up to STORE_LOOKUPS_MAX lookups. For each, `values` has the JSON values of the index's fields, and
 * `found` gets the document that has them, or NULL. Only a folded string is sure to find all its spellings.
 */
void store_find_by_unique_values(const struct store *, const struct caseless_index *,
                                 const struct slice values[], size_t n, const struct store_record *found[]);

/* An enforced index of any kind, in which an upsert finds its document. It is valid until the store
 * changes.
 */
struct enforced_index {
  const struct unique_index *table;
  enum uniqueness kind;
  uint64_t number; /* differs for each unique index of the store */
  const struct json_path *fields;
  size_t fields_n;
};
/* Finds the collection's next such index. *position is 0 at first. */
bool store_next_enforced_index(const struct store *, struct slice collection, size_t *position,
                               struct enforced_index *);
/* Sets *id to that of the document with these JSON values in the index's fields, or to an empty slice. It is
 * borrowed until the store changes. Returns false while a staged transaction is half applied: the id may then
 * be missing, or be that of one of its writes. */
bool store_find_id_by_unique_values(const struct store *, const struct enforced_index *,
                                    const struct slice values[], struct slice *id);

/* Fills in the command that continues the oldest check, except for its `work`. Returns false if no check is
 * running. The command's names are borrowed until the next store_apply(). */
bool store_next_unique_step(const struct store *, struct command *);
/* Returns a number that changes whenever this store applies a step of a check. */
uint64_t store_unique_steps(const struct store *);

enum { UNIQUE_VIOLATIONS_MAX = 10 };

/* Why a check has failed. This is for the request that waits for it, and no part of the replicated state. */
struct unique_failure {
  uint64_t revision;          /* log index of the failed step; 0 if no check has failed */
  enum store_outcome outcome; /* of all its violations */
  struct store_record *violations[UNIQUE_VIOLATIONS_MAX]; /* see store_record_violation() */
  size_t n;
};
/* Returns the last failure. It is borrowed until the next store_apply(). */
const struct unique_failure *store_unique_failure(const struct store *);

#endif
