/* Finds what the first request with an idempotency key has written, for the body of its replay.
 *
 * A key remembers only an outcome and a revision. A document that still has this revision comes from the
 * store, where the client may read it anyway. Any other version comes from the log entry, which may have to
 * be loaded from the disk, or from the history. Clients cannot read old versions otherwise, and tokens share
 * their keys, so these rules hold for the log:
 *
 * 1. The entry's origin must name the retry's token.
 * 2. Only the request's own writes count. The cascades and nulls behind them may be in other collections.
 * 3. A forget erases all older versions, although the log may have them for a while.
 * 4. No version counts whose own time to live is over, or may be.
 *
 * If one write is missing, the replay has no body at all. */
#ifndef CORACLE_API_REPLAYED_WRITES_H
#define CORACLE_API_REPLAYED_WRITES_H

#include "api/exchange.h"

/* One write of the request. The results are borrowed until the job's step ends. */
struct replayed_write {
  /* The caller sets these from the retry. The log entry may replace the id. */
  struct slice collection;
  struct slice id; /* empty if the retry does not tell it, as for a generated id */
  bool is_delete;
  bool needs_entry; /* it is a delete whose response shows its document, or counts its actions */
  bool may_keep;    /* it is an upsert without an update, which leaves an existing document unchanged */

  enum store_outcome outcome;        /* CREATED, REPLACED, DELETED or UNCHANGED */
  uint64_t revision;                 /* of the version in `body`; without one, that of the entry */
  struct slice body;                 /* the document as it was stored; for a delete, if the entry has it */
  uint64_t expires_ms;               /* of that version, as store_record_expires_ms() */
  struct slice actions;              /* with `needs_entry`: the encoded operations behind the write */
  const struct store_record *record; /* that document if it is unchanged; otherwise NULL */
};

/* Returns a reference to the version in write->body. It is a copy, unless the store still has it. */
struct store_record *replayed_write_to_record(const struct replayed_write *);

/* The state of one replay, which belongs to a job. */
struct replay_search;

/* `first` is the replayed outcome of a write that has succeeded, or NULL for a bulk change. */
struct replay_search *replay_search_new(const struct exchange *, const struct store_result *first);
void replay_search_free(struct replay_search *); /* accepts NULL */
const struct store_result *replay_search_outcome(const struct replay_search *);

enum replay_finding {
  REPLAY_HAS_WRITES,
  REPLAY_LACKS_WRITES,
  REPLAY_AWAITS_ENTRY, /* the job returns API_SLEEPING, and asks again in its next step */
};

/* Completes the request's writes, which are in the order of the log entry. */
enum replay_finding replay_search_step(struct replay_search *, const struct exchange *,
                                       struct replayed_write *writes, size_t n);

/* ---- For a bulk change, which has several entries ---- */

/* Finds one entry, by rule 1. The texts of *entry are borrowed until the job's step ends. */
enum replay_finding replay_search_entry(struct replay_search *, const struct exchange *, uint64_t revision,
                                        struct command *entry);
/* Fills in *write from a put or delete of that entry, but not the outcome of a put. Returns false if its
 * version cannot be shown. */
bool replayed_write_read(const struct exchange *, uint64_t revision, const struct command *entry,
                         const struct command *logged, struct replayed_write *write);

#endif
