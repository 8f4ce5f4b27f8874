/* The writer puts the documents of an import, a restore, a filling or a change by filter into the log, a
 * batch at a time. It patches and completes each document, checks it against its schema, its parents and the
 * free space, and repeats a write that another one has overtaken. Its caller finds the documents, decides
 * what a failure means, and responds.
 *
 * 1. Call writer_prepare(). Whenever it returns WRITER_READY, add a write, until the batch is full.
 * 2. Call writer_propose(). Operation i of the job's result belongs to writes[i].
 * 3. Call writer_finish() for each write unless write_count_lost_race() keeps it, and then writer_restart().
 *
 * Every node applies a log entry in one turn, so an entry that changes many indexes has few writes. With
 * `spans_entries`, a batch may have several such entries, which share one sync and one round trip. They are
 * proposed in one step, so no other entry comes between them, and none is applied without those before it.
 * Each is prepared in a turn of its own, so the caller ends its step when call->ends_turn is set. It passes
 * each result to writer_gather_result().
 *
 * No function here responds: a failure fills in *error. */
#ifndef CORACLE_WRITES_WRITER_H
#define CORACLE_WRITES_WRITER_H

#include "tables/checked_documents.h"
#include "tables/patch.h"
#include "writes/latches.h"
#include "writes/serial_ids.h"
#include "writes/tried_patches.h"

enum { WRITER_BATCH_BYTES = 256 * 1024 }; /* a larger document gets a batch of its own */
enum { WRITER_ENTRIES_MAX = 16 };         /* of a batch */

enum write_kind {
  WRITE_FINISHED,
  WRITE_CREATE,
  WRITE_REPLACE,
  WRITE_REPLACE_BASE, /* the writer turns a WRITE_REPLACE into this if timestamps depend on the old version */
  WRITE_PATCH,
  WRITE_DELETE,
  WRITE_FILL, /* comes with its base, whose body is its text; the writer drops it if that is complete */
};

struct write {
  enum write_kind kind;
  unsigned lost_races;               /* number of times that another write came first */
  struct slice collection, id, text; /* `text` is the document or the patch */
  uint64_t lasts_ms;                 /* the time to live that the request asks for */
  uint64_t line;                     /* the number of its line in the body, or of its candidate */
  bool has_generated_id;             /* the line of an import has no id */
  bool has_foretold_id;              /* in a dry run, it has got a serial id that nothing reserves */
  bool lacks_id; /* likewise in an import by key, whether the write has found a document or creates one */
  bool is_without_id_field;   /* there, `text` has no field "id" so far, not even null */
  struct serial_id serial_id; /* its number in a serial table; the writer releases it */
  struct store_record *base;  /* a reference to the version that is changed; NULL: none */
  struct bytes copy, patched; /* see writer_add_copy(); the result of the patch; both owned */
  size_t copied_bytes;        /* in `copy`, or in the writer's `small_copies` */
  struct draft draft;         /* the caller sets only its rules for timestamps */
  uint64_t stamp;             /* see conformance.h */
  uint64_t references_stamp;  /* see references/parents.h */
};

/* How far the next write is. The caller takes a patch or deletion through the first two stages. */
enum write_stage {
  STAGE_NEW,
  STAGE_MATCHING,
  STAGE_HAS_BASE,
  STAGE_NEEDS_NO_PATCH /* the text is its own result */,
  STAGE_PATCHED
};

/* The end of one of a batch's log entries. Both numbers count from the start of the batch. */
struct entry_end {
  size_t writes_n;
  uint64_t growth_bytes;
};

/* An all-zero struct is an empty writer. */
struct bulk_writer {
  enum json_patch_kind patch_kind; /* set by the caller, as is `is_plain`; see struct patch_input */
  bool is_plain;
  struct slice notes;          /* set by the caller, with `has_one_patch` (store/notes.h); not owned */
  bool logs_deleted_documents; /* set by the caller, if a replay of the request is to show them */
  bool has_one_patch;          /* set by the caller, if all writes have the same */
  const struct new_fields *new_fields; /* set by a filling; not owned */
  bool only_tries;    /* set by the caller: a write that passes its schema is dropped, and joins no batch */
  bool spans_entries; /* set by the caller */
  bool is_by_key; /* set by an import that compares: no two writes have one document, and see WRITER_UNCHANGED
                   */
  /* The caller of a request with a key sets this (keyed_change.h). It gives the progress to the command of
   * each entry, which has the writes from `start` up to `end`. */
  void (*add_progress)(struct bulk_writer *, const struct exchange *, size_t start, size_t end,
                       struct command *);
  /* A restore or an import by key sets this. It is asked whenever a write's references are checked, and false
   * makes the write a WRITER_VIOLATION. */
  bool (*admits)(const struct exchange *, const struct write *, size_t *budget, struct error *);
  /* A dry run sets this. It returns true for a parent that counts as stored, whether it is or not. */
  bool (*assumes_parent)(const struct exchange *, struct slice collection, struct slice id);
  uint64_t names_index;        /* if the caller sets it, writes must pass tables/stale_names.h since then */
  struct write *writes;        /* owned */
  size_t ready_n, n, capacity; /* the first ready_n are the batch; the next one is being prepared */
  enum write_stage stage;
  size_t bytes;              /* of the batch */
  size_t cost;               /* of its last entry; a write costs 1, and 1 for each index that it may change */
  uint64_t growth_bytes;     /* how much the batch enlarges the store */
  struct bytes small_copies; /* saves an allocation for each short document; it never moves; owned */
  struct patcher patcher;
  struct repeated_patch repeated; /* with `has_one_patch` */
  struct tried_patches tried;     /* the results of `only_tries`, for the writes that have a `line` */
  uint64_t schema_hash;           /* newest_strict_schema_hash() for the patch of the next write */
  struct conformance conformance;
  uint64_t patch_stamp;    /* under the schema with this stamp, the values of the one patch are valid; or 0 */
  struct latches latches;  /* the latch of writes[0], if its document is busy */
  struct bytes latched_id; /* owned */
  uint64_t checked_index, checked_order; /* the end of the log when the first write's parents were checked */
  uint64_t give_up_ms;                   /* for integrity_settle() */

  struct entry_end ends[WRITER_ENTRIES_MAX]; /* of the entries that take no further write */
  size_t ends_n;
  struct replica_result gathered; /* the results that have come for those entries; owned */
};

enum writer_status {
  WRITER_MORE,   /* call writer_prepare() again, while there is budget */
  WRITER_READY,  /* all writes are in the batch; from writer_propose(): it is proposed */
  WRITER_FULL,   /* the batch must be proposed first */
  WRITER_SLEEPS, /* the job must return API_SLEEPING */
  WRITER_WAITS,  /* the job must wait for the next log entry, as after INTEGRITY_WAITS; never in a restore */
  WRITER_NEEDS_BASE, /* call writer_load_base(), and set STAGE_HAS_BASE or drop the write */
  WRITER_UNCHANGED,  /* with `is_by_key`: the next write would leave its base as it is, so drop it */
  WRITER_BAD_PATCH,  /* the next write's patch fails */
  WRITER_VIOLATION,  /* the next write violates its schema or a reference, or has a stale name */
  WRITER_REFUSED,    /* the leader cannot take the next write, or the batch */
};

/* Returns true if a further document of this size belongs in the next batch. */
bool writer_is_full(const struct bulk_writer *, size_t document_bytes);
/* Adds a write, once all others are ready. Only the second function copies its collection, id and text. */
void writer_add(struct bulk_writer *, const struct write *);
void writer_add_copy(struct bulk_writer *, const struct write *);

/* Gives the write another id and text. `copy` has its collection, an id of this length, and the text. The
 * write takes it over. */
void write_take_copy(struct write *, struct bytes copy, size_t id_bytes);

/* With `has_one_patch`: returns true if an earlier write has shown that the patch's values are valid in this
 * document too. */
bool writer_knows_values_fit(const struct bulk_writer *, const struct exchange *,
                             const struct store_record *);

/* Continues to prepare the next write. */
enum writer_status writer_prepare(struct bulk_writer *, struct exchange *, size_t *budget, struct error *);
struct write *writer_next(const struct bulk_writer *);
/* Returns the text of the next write, which came by writer_add_copy(), so that the caller can shorten it. */
uint8_t *writer_next_copied_text(struct bulk_writer *);
/* Makes the stored document the base of the next write. Returns that document, or NULL. */
const struct store_record *writer_load_base(struct bulk_writer *, const struct exchange *);
/* Prepares the next write from the start, after the caller has changed its text. */
void writer_restart_next(struct bulk_writer *);
void writer_drop_next(struct bulk_writer *);

/* Proposes the batch as a COMMAND_BATCH or COMMAND_TRANSACTION, or with any other type its only write.
 * Returns WRITER_READY, WRITER_REFUSED, or WRITER_MORE if a schema or parent has changed and the writes are
 * prepared again. It may shorten the batch, and leave the other writes for the next one. */
enum writer_status writer_propose(struct bulk_writer *, struct exchange *, enum command_type, struct error *);
/* Returns false while further results are to come. Otherwise it turns *result into that of the whole batch.
 * If its verdict is not REPLICA_APPLIED, it still has the operations of the entries that were applied. */
bool writer_gather_result(struct bulk_writer *, const struct job *, struct replica_result *result);
/* Returns true if the write depends on the stored document, so that another write can overtake it. */
bool write_needs_base(const struct write *);
/* Returns true if the write, which has a base, leaves its expiry as it is. */
bool write_keeps_expiry(const struct write *);
/* Returns true for an outcome by which such a write learns that it was overtaken. */
bool outcome_is_overtaken(enum store_outcome);
/* Returns true if the outcome says that the write's base has changed, and the write is to be tried again. */
bool write_count_lost_race(struct write *, enum store_outcome);
void writer_finish(struct bulk_writer *, struct write *);
/* Removes the finished writes, and prepares all others again. */
void writer_restart(struct bulk_writer *);

size_t writer_memory_bytes(const struct bulk_writer *);
/* Frees all writes. The writer can be used again. */
void writer_clear(struct bulk_writer *);
/* With `logs_deleted_documents`, gives the command of the batch's write i the version that it deletes. */
void writer_add_deleted_document(const struct bulk_writer *, size_t i, struct command *);

#endif
