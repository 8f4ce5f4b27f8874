/* The state of a restore, and the functions that its files share. restore.c describes and runs the job. */
#ifndef CORACLE_TRANSFER_RESTORE_INTERNAL_H
#define CORACLE_TRANSFER_RESTORE_INTERNAL_H

#include "declarations/index.h"
#include "transfer/backup.h"
#include "transfer/import.h"
#include "transfer/restore_parents.h"
#include "transfer/restore_parts.h"
#include "transfer/restore_references.h"
#include "transfer/restore_rejections.h"
#include "transfer/restore_scope.h"
#include "transfer/restore_settings.h"

enum {
  BATCHES_MAX = 8,
};

#define IF_EDITED "If you edited the backup on purpose, use edited=true."
#define WRONG_CHECKSUM                                                                                       \
  "The checksum is wrong or missing, so the backup was changed or damaged. Restore another "                 \
  "backup. " IF_EDITED
#define WHERE_TO_GET_ONE "To make a backup, GET /v1/collections as application/x-ndjson."

/* The meaning of the next result. */
enum awaited {
  AWAITS_BATCHES,   /* the result of any batch that is in the log */
  AWAITS_READ,      /* the linearizable read with which the restore begins */
  AWAITS_ROOM,      /* the end of a pause, after refused proposals or for a strict schema's check */
  AWAITS_INDEX,     /* a step of `declaration` */
  AWAITS_SETTING,   /* the proposal of a schema or search */
  AWAITS_COUNTER,   /* the proposal of `counter` */
  AWAITS_REFERENCE, /* a proposal for `references` */
  AWAITS_TOKENS,    /* the proposal of tokens */
};

enum batch_state {
  BATCH_OPEN,     /* it is empty, or is being filled */
  BATCH_DUE,      /* it is proposed as soon as its documents are checked against the schemas */
  BATCH_PROPOSED, /* until it is applied, or is due again */
};

/* The outcome of restoring a token. Only the first two outcomes change the cluster. */
enum token_outcome { TOKEN_ADDED, TOKEN_REPLACED, TOKEN_UNCHANGED, TOKEN_RENEWED, TOKEN_EXPIRED };

struct restore {
  struct job job;
  bool replaces;       /* ?existing=replace */
  bool keeps;          /* ?existing=keep */
  bool is_dry_run;     /* ?dry_run=true */
  bool takes_tokens;   /* ?tokens=true */
  bool has_same_ids;   /* ?same_ids=true */
  bool is_edited;      /* ?edited=true */
  bool has_read_store; /* the store may take the backup */
  enum awaited awaited;
  struct restore_scope scope;

  /* The body. */
  struct import_reader reader;
  struct restore_parts parts;
  bool is_unended;              /* the body has ended within the last line that was taken */
  bool has_begun, has_ended;    /* the first line has come, and the last */
  uint64_t documents, promised; /* that have come, and that there are by the last line, or else the first */
  uint64_t version;             /* of the backup's format */
  uint64_t time_ms;             /* Unix time of the backup; 0 if it has none */

  /* The document of the last line, until it is in a batch. */
  struct {
    bool is_open;    /* there is one */
    bool is_string;  /* `text` still is the string that the document stands in */
    bool is_setting; /* it is no document, but the collection's schema or search */
    bool is_search;
    struct backup_schema schema;
    struct bytes collection;      /* owned */
    struct bytes text;            /* owned */
    uint64_t line;                /* its number */
    uint64_t lasts_ms;            /* as in struct command */
    uint64_t since_ms;            /* the Unix time from which `lasts_ms` counts; 0: from now */
    size_t text_at;               /* offset of `text` in the line; 0: it was taken out of its string */
    struct json_checker *checker; /* the check of a long one; owned; NULL: it has not begun */
  } document;

  struct bulk_writer batches[BATCHES_MAX];
  enum batch_state states[BATCHES_MAX];
  size_t filled;            /* the batch that documents go to; it is open */
  bool was_refused;         /* a batch was: no other is proposed until it is in the log */
  unsigned attempts;        /* to propose refused batches again */
  uint64_t revision_before; /* of the first entry that has stored a document; 0: none has */
  struct rejections rejections;

  /* Plain indexes are declared when all documents are stored, one after the other. A unique index is declared
   * at its line, before the documents, so that they need no check at the end. If the cluster's documents have
   * duplicates then, it is declared again at the end, when the backup may have replaced them.
   * With existing=keep, it is declared only at the end. */
  struct restored_index {
    struct bytes collection, member; /* owned */
    enum uniqueness unique;
    bool has_caseless_order;
    uint64_t line;
  } * indexes; /* owned */
  size_t indexes_n, indexes_capacity, declared_n;
  struct index_declaration declaration; /* the one that is under way; all zero: none is */

  /* A counter is raised at its line, before the documents, so that no other client gets one of their ids. */
  struct {
    struct bytes collection; /* owned; empty if no counter waits */
    uint64_t value;
  } counter;

  struct restored_settings settings;
  struct restored_references references;
  struct restore_parents parents;
  bool must_hold; /* the write that the writer has just refused only waits for a parent */

  /* Tokens come last, when all else is stored: the client's own rights may end with them. */
  struct restored_token {
    struct bytes name, record;  /* owned */
    uint64_t lasts_ms;          /* as in struct command */
    uint64_t expires_at_ms;     /* as in struct backup_line */
    enum token_outcome outcome; /* once it is decided */
  } * tokens;                   /* owned */
  size_t tokens_n, tokens_capacity;
  size_t tokens_done, tokens_proposed; /* done <= proposed <= n; those between wait for their result */
  size_t names_added;                  /* of tokens that are not there yet */
  size_t tokens_left_out;              /* of the backup's, without ?tokens=true */
  bool is_at_tokens;                   /* all else is stored */

  /* The backup's permissions for clients without a token. They can only narrow the cluster's. */
  struct {
    bool is_in_backup;
    bool is_ignored;     /* the backup is this cluster's own, and has no tokens */
    struct grant wanted; /* the backup's; its collections are owned */
    struct grant limit;  /* the part of the cluster's that the backup has too; likewise */
    bool is_wider;       /* the backup allows something that the cluster does not */
    bool must_store;     /* `limit` has yet to be stored, before anything else */
    uint64_t revision;   /* of `limit`, once it is stored */
    bool has_own_grant;  /* the client has no token, and keeps its rights for this restore */
  } anyone;

  /* The restore ends early, once the batches in the log have their results. */
  bool is_stopped;
  uint64_t error_line; /* 0: no line is to blame */
  struct error error;
};

/* Describes an invalid backup in *error, and returns false. */
static inline bool restore_reject(struct error *error, const char *detail) {
  return error_set(error, PROBLEM_INVALID_BACKUP, "%s", detail);
}

/* ---- restore_response.c ---- */

/* Answers a restore that ends early. The rest of the body is not read. */
enum api_action restore_respond_stopped(struct exchange *, const struct restore *);
/* Ends the restore early. The answer has the first fault. `line` 0: no line is to blame. */
enum api_action restore_stop(struct exchange *, struct restore *, uint64_t line, const struct error *);
/* Answers a restore that has dealt with all lines. The first rejected line, if any, gives the problem. */
enum api_action restore_respond_finished(struct exchange *, const struct restore *);

/* ---- restore_tokens.c ---- */

/* Keeps the token of a line for the end, or leaves it out. The line of "anyone" may set `must_store`. */
bool restore_add_token(const struct exchange *, struct restore *, const struct backup_line *line,
                       struct error *);
/* Stores the backup's limit on clients without a token. */
enum api_action restore_close_cluster(struct exchange *, struct restore *);
/* Takes the applied result of that limit, or of tokens. Returns false if the restore must end. A client
 * without a token may just have taken its own rights away, but keeps them until the restore ends. */
bool restore_take_tokens_result(struct exchange *, struct restore *, const struct replica_result *,
                                struct error *);
/* An operator can still end such a restore, by setting the rights of "anyone" again. */
bool restore_has_lost_own_grant(const struct exchange *, const struct restore *);
/* Proposes the next tokens, or responds if none is left. Everything else must be stored. */
enum api_action restore_finish_tokens(struct exchange *, struct restore *);

/* ---- restore_lines.c ---- */

/* Takes a line that is not blank. Returns false if it is wrong, as *error says. */
bool restore_take_line(const struct exchange *, struct restore *, struct slice text, struct error *);
/* Makes a copy of a postponed document the open one. */
void restore_take_due_document(struct restore *, const struct postponed_document *due);
/* Continues with the open document: checks it, takes it out of its string, checks the result, and puts it
 * into the batch. False: the document cannot be stored, as *error says. */
bool restore_continue_document(struct exchange *, struct restore *, size_t *budget, struct error *);
/* Returns true if existing=keep must not store the write, which is in a batch only to be compared. */
bool restore_only_compares(const struct exchange *, struct restore *, const struct write *);
/* Counts a document that the cluster has already, unless its collection is left out. */
void restore_count_kept(const struct exchange *, struct restore *, struct slice collection);
/* The result points into the index's names. */
struct index_declaration restore_declaration_of(const struct restored_index *index);

#endif
