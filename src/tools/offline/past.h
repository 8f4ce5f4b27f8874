/* The past of a data directory: its documents at an earlier revision or time, and the changes since. They are
 * rebuilt from the node's history and log (disk/history.h). No file is changed, and the node may be running.
 *
 *     past_open(&files, &options, &past, &fault);
 *     past_find_revision(past, &moment, &subject, &revision, &fault);
 *     past_compare(past, &subject, revision, &then, &now, &fault);
 *
 * Only store_apply() knows whether an entry took effect, and that can depend on any other document. So a
 * replay applies every committed entry, from the newest snapshot that it can use. To save memory, it reads
 * the entries ahead, and its store holds only what they and the caller need (store/partial.h).
 *
 * Errors: CORACLE_ENOTFOUND if the directory does not have that revision or time, CORACLE_ELIMIT if the
 * replay needs more memory than it may take, CORACLE_EDAMAGED and CORACLE_EIO. The message says which
 * revisions it has. */
#ifndef CORACLE_OFFLINE_PAST_H
#define CORACLE_OFFLINE_PAST_H

#include "base/array.h"
#include "base/hash_table.h"
#include "disk/files.h"
#include "offline/moment.h"
#include "offline/names.h"
#include "store/store.h"

struct past;

struct past_options {
  uint8_t key[STORE_HASH_KEY_BYTES]; /* a random hash key */
  uint64_t memory_bytes;             /* the most that the documents of a replay may take */
  bool in_use;                       /* a node is running in the directory */
  uint64_t opened_ms;                /* the wall clock; the newest entries have no other time */
  uint64_t created_ms;               /* when the cluster was created, by its id; 0 if that is not known */
};

/* `files` must outlive the result. */
MUST_CHECK int past_open(const struct files *, const struct past_options *, struct past **,
                         struct disk_fault *);
void past_free(struct past *); /* accepts NULL */

/* Returns the newest revision that the directory knew to be committed when it was opened. That lags a running
 * node by a moment: open the directory again to see more. */
uint64_t past_newest(const struct past *);

/* Returns the oldest revision that the directory can rebuild, where 0 is the empty store. It reads all files.
 */
uint64_t past_oldest(struct past *);

struct coracle_raft_configuration;
/* Reads the cluster's members at past_newest(). There are none if the files do not tell them. */
void past_read_members(struct past *, struct coracle_raft_configuration *);

/* Returns the wall clock when the node first noted the revision, or 0 if that is not known. The revision was
 * written in the second before, unless the node was away then. *was_away tells that; it may be NULL. */
uint64_t past_time_of(const struct past *, uint64_t revision, bool *was_away);

/* Returns how much time has passed at least since the revision was written. Gaps in the notes do not count,
 * because the clock may have been set forward in them. */
uint64_t past_age_ms(const struct past *, uint64_t revision, uint64_t now_wall_ms);

/* One collection, or one document of it. */
struct past_subject {
  struct slice collection; /* past_visit_changes() takes an empty one for all collections and the tokens */
  struct slice id;         /* empty for the whole collection */
  const struct past_names *tables; /* without a collection: only these, unless it is NULL */
};

/* Returns true if the subject has documents of the collection. NULL stands for all. */
bool past_subject_covers(const struct past_subject *, struct slice collection);

/* Returns the revision that a moment means. For a time, that is a state from at most about a second before
 * it, and never a later one. A time at which this node did not follow its cluster is accepted only if the
 * subject was not written meanwhile; a NULL subject stands for all documents. CORACLE_EBUSY means that a
 * running node has yet to note the time of its newest writes; the next call reads the notes again. */
MUST_CHECK int past_find_revision(struct past *, const struct moment *, const struct past_subject *,
                                  uint64_t *revision, struct disk_fault *);

/* The documents of a subject at one revision. */
struct past_documents {
  struct store_record **records; /* in byte order of ids; the array and a reference to each are owned */
  size_t n;
  uint64_t revision;
  uint64_t clock_ms; /* the cluster clock as the log last carried it, for store_record_expires_ms() */
  struct store_record *schema; /* a reference to the collection's schema, or NULL */
};
void past_documents_close(struct past_documents *); /* all zero is fine; they may outlive the struct past */

/* Rebuilds the subject as of `revision`, and as of past_newest(). A document that was not written in between
 * is the same record in both. After an error both are all zero. */
MUST_CHECK int past_compare(struct past *, const struct past_subject *, uint64_t revision,
                            struct past_documents *then, struct past_documents *now, struct disk_fault *);

/* Rebuilds the whole store as of `revision`. The caller frees it. */
MUST_CHECK int past_build_store(struct past *, uint64_t revision, struct store **, struct disk_fault *);

enum past_change_kind {
  PAST_CREATED,
  PAST_REPLACED,
  PAST_DELETED,
  PAST_EXPIRED, /* deleted by the leader, because its time to live was over */
  PAST_DROPPED,
  PAST_EXISTED, /* no change, but the state at which a range of changes begins */
  PAST_UNKNOWN, /* the changes from `revision` up to the next PAST_EXISTED are missing or damaged */
  PAST_SETTING, /* a declaration was made or removed; not if the subject is one document */
};

struct past_change {
  enum past_change_kind kind;
  uint64_t revision;
  uint64_t documents; /* the number of the subject's documents that it concerns */
  struct command_origin origin;
  struct slice notes; /* the fields of the document's patch (store/notes.h); `at` is NULL if there are none */
  size_t operations_n; /* of the whole entry; 0 if it is a single command */
  bool is_partial;     /* the entry is a transaction that also writes outside the subject */
  bool is_bulk;        /* it is part of a bulk change, or a large transaction */
  bool is_drop;        /* the entry is a drop, whose deletions are reported one by one too */
  struct slice collection;
  struct slice id;               /* the document that was written, or the name of the index; else empty */
  const char *setting;           /* PAST_SETTING: what has happened, such as "removed the unique index" */
  struct store_record *record;   /* the version from now on, if versions are reported; or NULL */
  struct store_record *previous; /* likewise the version before the entry */
  /* A PAST_SETTING has the two versions of the schema, the search or the references, as this type says. */
  enum command_type command;
  /* A partial store after the entry, with the subject's declarations; NULL for PAST_UNKNOWN. */
  const struct store *store;
};

/* Returns true if the change is a part of an import, a restore, a change by filter, a drop, or of requests
 * that share a change id. Unlike `is_bulk`, this leaves out an application's large transactions. */
static inline bool past_is_bulk_change(const struct past_change *change) {
  return change->is_drop || change->origin.change != 0;
}

/* Returns true if the change is a part of one document's delete, to which references have added writes. */
static inline bool past_is_cascade(const struct past_change *change) {
  const enum origin_kind kind = change->origin.kind;
  return (kind == ORIGIN_WRITE || kind == ORIGIN_CLAIM) && change->operations_n > 1;
}

/* Returns true if the log names all that the change's command has done, so that its revision is enough for an
 * undo. Below protocol 16 declarations have no origin, and below protocol 12 no entry has one. */
static inline bool past_names_whole_change(const struct past_change *change) {
  if (change->kind == PAST_SETTING) return change->origin.names_declarations;
  if (change->origin.kind == ORIGIN_NONE) return change->operations_n == 0;
  return origin_names_whole_change(&change->origin);
}

/* The documents that some entries write. The caller sets the fields before `read_until`, and calls
 * past_select(). */
struct past_selection {
  const struct past_subject *subject;
  uint64_t since, until;               /* the revision before the entries, and that of the last */
  const struct command_origin *change; /* if not NULL, only the entries with its change id count */
  const char *token;                   /* otherwise, if not NULL, only those of this token */
  /* All documents of a table count too, if its filling begins in this range of revisions. */
  uint64_t fillings_since, fillings_until;
  uint64_t read_until; /* less than `until` if the history lacks the next entry */
  bool has_puts;       /* some of the entries store a document */
  uint64_t seed;
  struct hash_table names; /* of 32-bit hashes, so a few other documents pass too; the caller closes it */
};

/* Returns the revision before the first entry that counts. */
static inline uint64_t past_selection_since(const struct past_selection *selection) {
  const bool fills_earlier = selection->fillings_until != 0 && selection->fillings_since < selection->since;
  return fills_earlier ? selection->fillings_since : selection->since;
}

struct past_visitor {
  void (*change)(void *argument, const struct past_change *); /* which is borrowed during the call */
  void *argument;
  /* Versions are reported for a whole collection too, and a drop first reports the deletion of each document.
   */
  bool wants_versions;
  /* Writes of documents need not be reported, and the store may lack them. */
  bool wants_only_settings;
  /* If not NULL, the versions of other documents may be stubs, and a drop may not report their deletion. */
  const struct past_selection *selection;
  uint64_t held_bytes; /* the visitor's own memory, which counts towards the limit */
};

/* Reports the changes of the subject after revision `since` and up to `until`, in order. Writes that were
 * rejected or repeated changed nothing, and are left out. Damage is no error here: the fault then names the
 * first damage, and is otherwise empty. */
MUST_CHECK int past_visit_changes(struct past *, const struct past_subject *, uint64_t since, uint64_t until,
                                  const struct past_visitor *, struct disk_fault *);

struct past_part {
  uint64_t since, until; /* the revision before it, and its last */
};

/* The parts of the history that have its last changes with a change id, drops, cascades, large transactions
 * and declarations. Some of these may have been rejected. */
struct past_parts {
  ARRAY_OF(struct past_part) all; /* ascending; the caller closes the array */
  uint64_t complete_after; /* they have each such change that ends after this revision, whole; 0: all */
};
/* Finds the parts with that many changes, without reading the rest. */
void past_find_last_changes(struct past *, size_t changes_n, struct past_parts *);
/* Does past_visit_changes() for each part. */
MUST_CHECK int past_visit_parts(struct past *, const struct past_subject *, const struct past_parts *,
                                const struct past_visitor *, struct disk_fault *);

/* ---- Origins. These functions apply no entry, so they are fast, but count rejected writes too. ---- */

/* Returns the name under which users see the origin's token: PAST_HOST for a command that has proved the
 * cluster's secret. It is empty for expiry, and without an origin. */
#define PAST_HOST "(host)"
struct slice past_token_of(const struct command_origin *);

/* Returns true if the client needs the writes of such an entry to happen together. */
static inline bool past_is_atomic(enum origin_kind kind) {
  return kind == ORIGIN_TRANSACTION || kind == ORIGIN_UNDO_TRANSACTION;
}

/* Entries of one undo, between which no other undo has written. */
struct past_undo_entries {
  uint64_t since, until; /* the revision before the first, and that of the last */
  uint64_t change;
  struct undone_writes undone;
};

/* The writes that undos have made. */
struct past_undos {
  struct past_undo_write {
    uint64_t hash, revision; /* the hash is of the document's name */
  } * writes;                /* in that order; owned */
  size_t n, capacity;
  ARRAY_OF(struct past_undo_entries) entries; /* in the order of revisions */
};
/* Finds those after `since`. */
void past_find_undos(struct past *, uint64_t since, struct past_undos *);
void past_undos_close(struct past_undos *);
/* Returns a revision after which no undo writes the document. */
uint64_t past_last_undo(const struct past_undos *, struct slice collection, struct slice id);

struct past_schema_visitor {
  /* `text` is as in store/stored_schema.h, or empty for a removal. */
  void (*schema)(void *argument, struct slice collection, uint64_t revision, struct slice text);
  void *argument;
};
/* Reports the declarations and removals of schemas after `since`, in order. */
void past_visit_schemas(struct past *, uint64_t since, struct past_schema_visitor);

/* All entries of one request, or of the requests that share a change id. It must not be moved. */
struct past_request {
  struct command_origin origin;
  char token[ORIGIN_TOKEN_BYTES_MAX];           /* the storage of origin.token */
  uint64_t first, last;                         /* revisions */
  uint64_t first_write;                         /* the first that writes documents, or 0 */
  uint64_t first_declaration, last_declaration; /* of those that have its origin, or 0 */
  struct past_names collections;                /* that it writes or declares; owned */
  bool stores_documents; /* it does more to documents than to delete them, with the references' actions */
  bool keeps_timestamps; /* a write has had timestamps=keep */
  bool is_whole;         /* the log names all that its command has done; see past_names_whole_change() */
  bool may_have_more;    /* the history lacks entries or origins where the request may have written too */
};

/* Finds the request that wrote a revision. A filling stands for the change of its schema. Fails with
 * CORACLE_ENOTFOUND if the revision is no change that an undo could take back. The caller closes the request,
 * also after an error. */
MUST_CHECK int past_find_request(struct past *, uint64_t revision, struct past_request *,
                                 struct disk_fault *);
void past_request_close(struct past_request *);

typedef ARRAY_OF(uint64_t) past_revisions;
/* Finds the declarations that directly surround a drop, an import or a restore, and have its token and
 * collections, but other change ids. Appends one revision of each. */
void past_find_neighbours(struct past *, const struct past_request *, past_revisions *);
/* Returns true if an entry after `since` and up to `until` tries to change a declaration of the subject. */
bool past_has_declarations(struct past *, const struct past_subject *, uint64_t since, uint64_t until);

/* Tells whether an entry counts; `change` and `token` are as in struct past_selection. A filling never
 * counts. */
bool past_selects_origin(const struct command_origin *change, const char *token,
                         const struct command_origin *);
/* A collection in which the entries write is selected as a whole if they or a later entry drop it. */
void past_select(struct past *, struct past_selection *);

/* Returns the revision of the range's last transaction that writes both in and outside the subject, or 0. */
uint64_t past_find_split_transaction(struct past *, const struct past_subject *, uint64_t since,
                                     uint64_t until);

#endif
