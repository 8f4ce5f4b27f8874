/* A restore stores the documents, indexes, schemas and searches of a backup (backup.h), and its tokens.
 *
 * The documents go into the log in batches, as those of an import do. But the restore has one answer for the
 * whole: when the last line has come, or at the first line that is wrong. Documents that were stored by then
 * stay, and the answer has their number. No restore deletes anything, and it may be repeated. The checksum is
 * in the last line, so a mismatch keeps only the last batch, the plain indexes, the schemas, the searches
 * and the tokens from being stored.
 *
 * If the backup takes rights from clients without a token, that is stored before its first document. So a
 * closed cluster's documents are never open, even if the restore breaks off.
 *
 * A line that conflicts with the cluster's documents or schemas does not end the restore
 * (restore_rejections.h).
 *
 * Without existing=replace nothing is overwritten. The store has to be empty at first; if others write to it
 * meanwhile, their documents stay. In either case, a document or token that has expired since the backup is
 * left out, and a token that was renewed is kept.
 *
 * Several batches are in the log at a time, since each takes as long as the disks of a majority do. Results
 * do not say which batch they are for: a batch that was applied is found by its documents. Batches that are
 * left when all results have come were refused, since too much was waiting to be committed; they are proposed
 * again. Their order does not matter, since a backup has each document once. */
#include <assert.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/content.h"
#include "api/leader.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/proposals.h"
#include "base/array.h"
#include "base/memory.h"
#include "endpoints/bulk/backup.h"
#include "endpoints/bulk/bulk.h"
#include "endpoints/bulk/import.h"
#include "endpoints/bulk/restore_rejections.h"
#include "endpoints/bulk/restore_settings.h"
#include "endpoints/write/audit.h"
#include "endpoints/write/document.h"
#include "endpoints/write/index.h"

enum {
  BATCHES_MAX = 8,
  BATCHES_BYTES_MAX = 4 * 1024 * 1024, /* in the log, beside the last batch */
  BUSY_MS = 50,                        /* pause before refused batches are proposed again */
  BUSY_ATTEMPTS = 600,                 /* so often, while no batch is applied */
  DECODED_PER_UNIT = 4,                /* bytes of a long document, whose last steps are not divided */
};

#define IF_EDITED "If you edited the backup on purpose, use edited=true."
#define WHERE_TO_GET_ONE "To make a backup, GET /v1/collections as application/x-ndjson."

/* The meaning of the next result. */
enum awaited { AWAITS_BATCHES, AWAITS_LOOK, AWAITS_ROOM, AWAITS_INDEX, AWAITS_SETTING, AWAITS_TOKENS };

enum batch_state {
  BATCH_OPEN,     /* it is empty, or is being filled */
  BATCH_DUE,      /* it is proposed as soon as its documents are checked against the schemas */
  BATCH_PROPOSED, /* until it is applied, or is due again */
};

/* What becomes of a token of the backup. Only the first two change the cluster. */
enum token_outcome { TOKEN_ADDED, TOKEN_REPLACED, TOKEN_UNCHANGED, TOKEN_RENEWED, TOKEN_EXPIRED };
static const char *const token_outcomes[] = {[TOKEN_ADDED] = "added",
                                             [TOKEN_REPLACED] = "replaced",
                                             [TOKEN_UNCHANGED] = "unchanged",
                                             [TOKEN_RENEWED] = "renewed",
                                             [TOKEN_EXPIRED] = "expired"};

struct restore {
  struct job job;
  bool replaces;     /* ?existing=replace */
  bool skips_tokens; /* ?tokens=false */
  bool is_edited;    /* ?edited=true */
  bool has_looked;   /* the store may take the backup */
  enum awaited awaited;

  /* The body. */
  struct import_reader reader;
  struct backup_verifier verifier;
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
    bool is_search, is_strict;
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
  size_t filled;              /* the batch that documents go to; it is open */
  bool was_rejected;          /* a batch was: no other is proposed until it is in the log */
  unsigned attempts;          /* to propose refused batches again */
  uint64_t created, replaced; /* documents that were stored */
  uint64_t expired;           /* documents that were left out, because their time to live is over */
  struct rejections rejections;

  /* Plain indexes are declared when all documents are stored, one after the other. A unique index is declared
   * at its line, before the documents, so that they need no check at the end. If the cluster's documents have
   * duplicates then, it is declared again at the end, when the backup may have replaced them. */
  struct restored_index {
    struct bytes collection, member; /* owned */
    enum uniqueness unique;
    bool has_caseless_order;
    uint64_t line;
  } * indexes; /* owned */
  size_t indexes_n, indexes_capacity, declared_n;
  struct index_declaration declaration; /* the one that is under way; all zero: none is */

  struct restored_settings settings;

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
  bool closes_first;                   /* "anyone" has yet to be stored, before the documents */
  size_t anyone_at;                    /* its position in `tokens` */
  bool has_own_grant;                  /* the client has no token, and keeps its rights for this restore */
  uint64_t closed_revision;            /* of "anyone", once it is stored */
  bool is_at_tokens;                   /* all else is stored */

  /* The restore ends early, once the batches in the log have their results. */
  bool is_over;
  uint64_t error_line; /* 0: no line is to blame */
  struct error error;
};

/* ---- The end ---- */

/* Answers a restore that ends early. The rest of the body is not read. */
static enum api_action respond_over(struct exchange *x, const struct restore *r) {
  const struct error *error = &r->error;
  const uint64_t stored = r->created + r->replaced;
  struct bytes body = {0};
  char where[40] = "", what_is_stored[160] = " Nothing was stored.";
  if (r->error_line > 0) snprintf(where, sizeof where, "Line %" PRIu64 ": ", r->error_line);
  const char *repeat = r->replaces ? "" : "; to repeat the restore, use existing=replace";
  const char *rights = "";
  if (r->closed_revision != 0 && !r->is_at_tokens)
    rights = " Clients without a token now have only the backup's rights, so you may need 'sudo coracle "
             "restore' on a node's host.";
  if (stored > 0)
    snprintf(what_is_stored, sizeof what_is_stored, " %" PRIu64 " documents are stored%s.", stored, repeat);
  else if (error->problem == PROBLEM_OUTCOME_UNKNOWN)
    snprintf(what_is_stored, sizeof what_is_stored, " Some documents may be stored%s.", repeat);
  else if (r->closed_revision != 0)
    snprintf(what_is_stored, sizeof what_is_stored, " No document was stored%s.", repeat);
  x->call->keep_alive = x->response.keep_alive = x->call->keep_alive && x->call->body_ended;
  problem_begin_body(&body, error->problem, "%s%s%s%s", where, error->detail, what_is_stored, rights);
  if (r->error_line > 0) field_u64(&body, "line", r->error_line);
  if (error->has_offset) field_u64(&body, "offset", error->offset);
  field_u64(&body, "stored", stored);
  error_append_violation(error, &body);
  return respond_problem_body(&x->response, error->problem, &body);
}

/* Ends the restore early. The answer has the first fault. `line` 0: no line is to blame. */
static enum api_action stop(struct exchange *x, struct restore *r, uint64_t line, const struct error *error) {
  if (!r->is_over) {
    r->error = *error;
    r->error_line = line;
  }
  r->is_over = true;
  return r->job.proposals_n > 0 ? API_WAITING : respond_over(x, r);
}

/* Returns false. */
static bool reject(struct error *error, const char *detail) {
  return error_set(error, PROBLEM_INVALID_BACKUP, "%s", detail);
}

/* The client may store tokens, and all members of the cluster know them. */
static bool takes_tokens(const struct exchange *x, struct error *error) {
  return access_check(x, NEED_MANAGE, (struct slice){0}, error) &&
         require_protocol_version(x, PROTOCOL_TOKENS, error);
}

/* The cluster's token is newer than the backup's, or a renewal that was under way then has ended since. */
static bool was_renewed(const struct store_record *current, const struct restored_token *token) {
  struct grant now = {0}, then = {0};
  const bool is_known =
      grant_decode(store_record_body(current), &now) && grant_decode(slice_of_bytes(&token->record), &then);
  bytes_close(&now.collections);
  bytes_close(&then.collections);
  return is_known &&
         (now.made_ms > then.made_ms || (now.made_ms == then.made_ms && now.tokens_n < then.tokens_n));
}

/* Decides what becomes of a token, and shortens its lifetime by the age of the backup. `current`: the
 * cluster's record of that name, or NULL. */
static enum token_outcome decide_token(const struct exchange *x, struct restored_token *token,
                                       const struct store_record *current) {
  const uint64_t wall_ms = x->view->wall_ms, saved_ms = token->lasts_ms;
  if (current != NULL && was_renewed(current, token)) return TOKEN_RENEWED;
  if (token->expires_at_ms != 0) {
    if (token->expires_at_ms <= wall_ms) return current != NULL ? TOKEN_RENEWED : TOKEN_EXPIRED;
    if (token->expires_at_ms - wall_ms < token->lasts_ms) token->lasts_ms = token->expires_at_ms - wall_ms;
  }
  if (current == NULL) return TOKEN_ADDED;
  /* Lifetimes are in whole seconds, and the cluster's clock falls a little behind the time of day. */
  const uint64_t slack_ms = 2000 + (saved_ms - token->lasts_ms) / 100;
  const uint64_t left_ms = seconds_until_expiry(current, x->response.clock_ms) * 1000;
  const bool expires_alike = (left_ms == 0) == (token->lasts_ms == 0) &&
                             left_ms < token->lasts_ms + slack_ms && token->lasts_ms < left_ms + slack_ms;
  return expires_alike && slice_equal(store_record_body(current), slice_of_bytes(&token->record))
             ? TOKEN_UNCHANGED
             : TOKEN_REPLACED;
}

/* Decides on the tokens up to `end`, and proposes those that change, as many as an entry takes. API_WORKING:
 * none of the remaining ones changes. */
static enum api_action propose_tokens(struct exchange *x, struct restore *r, size_t end) {
  const struct slice collection = slice_of(TOKENS_COLLECTION);
  struct command commands[COMMAND_BATCH_MAX];
  struct error error;
  size_t n = 0, bytes = 0;
  for (r->tokens_proposed = r->tokens_done;
       r->tokens_proposed < end && n < COMMAND_BATCH_MAX && bytes < WRITER_BATCH_BYTES;) {
    struct restored_token *token = &r->tokens[r->tokens_proposed++];
    if (r->closed_revision != 0 && token == &r->tokens[r->anyone_at]) continue;
    const struct slice name = slice_of_bytes(&token->name);
    const struct store_record *current =
        r->replaces ? store_get(replica_store(x->replica), collection, name) : NULL;
    token->outcome = decide_token(x, token, current);
    if (token->outcome != TOKEN_ADDED && token->outcome != TOKEN_REPLACED) continue;
    bytes += token->record.n;
    commands[n++] = (struct command){.type = COMMAND_PUT,
                                     .condition = current != NULL ? COMMAND_IF_REVISION : COMMAND_CREATE,
                                     .revision = current != NULL ? current->revision : 0,
                                     .collection = collection,
                                     .id = name,
                                     .body = slice_of_bytes(&token->record),
                                     .lasts_ms = token->lasts_ms};
  }
  if (n == 0) return API_WORKING;
  const struct command all = {.type = COMMAND_BATCH, .operations = commands, .operations_n = n};
  const bool is_fine = leader_can_write(x->view, &error) && job_try_propose(x, &r->job, &all, 0, &error);
  if (!is_fine) return stop(x, r, 0, &error);
  r->awaited = AWAITS_TOKENS;
  return API_WAITING;
}

/* Stores the rights of clients without a token. */
static enum api_action close_cluster(struct exchange *x, struct restore *r) {
  if (r->job.proposals_n > 0) return API_WAITING;
  r->tokens_done = r->anyone_at;
  const enum api_action action = propose_tokens(x, r, r->anyone_at + 1);
  if (action == API_WORKING) r->closes_first = false;
  return action;
}

/* A client without a token has just taken its own rights away. It keeps them until the restore ends. */
static void note_closed(struct exchange *x, struct restore *r, uint64_t revision) {
  r->closed_revision = revision;
  r->closes_first = false;
  r->has_own_grant = strcmp(x->call->grant->name, GRANT_ANYONE) == 0;
  if (!r->has_own_grant) return;
  struct grant *own = memory_alloc(sizeof *own);
  *own = (struct grant){.references = 1, .may = RIGHT_MANAGE, .name = GRANT_ANYONE};
  access_hold(x, own);
  grant_unref(own);
}

/* An operator can still end such a restore, by setting the rights of "anyone" again. */
static bool has_lost_own_grant(const struct exchange *x, const struct restore *r) {
  const struct grant *anyone = x->api->grants.anyone;
  return r->has_own_grant && anyone->revision > r->closed_revision && anyone->may != RIGHT_MANAGE;
}

static struct index_declaration declaration_of(const struct restore *r, const struct restored_index *index) {
  return (struct index_declaration){.collection = slice_of_bytes(&index->collection),
                                    .name = slice_of_bytes(&index->member),
                                    .unique = index->unique,
                                    .has_caseless_order = index->has_caseless_order,
                                    .may_raise = r->version >= BACKUP_VERSION_MORE_INDEXES};
}

/* Continues with the index that is being declared. API_WORKING: that is done. `of` is NULL at first. */
static enum api_action declare(struct exchange *x, struct restore *r, const struct replica_result *of) {
  struct error error;
  const enum declaration_progress progress = index_declaration_step(x, &r->job, &r->declaration, of, &error);
  if (progress == DECLARATION_FAILED && !r->declaration.has_failed) return stop(x, r, 0, &error);
  if (progress == DECLARATION_WAITS) {
    r->awaited = AWAITS_INDEX;
    return API_WAITING;
  }
  if (progress == DECLARATION_FAILED && r->has_ended)
    rejections_add(&r->rejections, r->indexes[r->declared_n].line, r->declaration.collection,
                   (struct slice){0}, &error);
  r->declared_n += r->has_ended;
  r->declaration = (struct index_declaration){0};
  return API_WORKING;
}

/* Answers a restore that has dealt with all lines. If some were rejected, the problem is that of the first.
 */
static enum api_action respond_finished(struct exchange *x, const struct restore *r) {
  const struct rejections *rejections = &r->rejections;
  const uint64_t stored = r->created + r->replaced;
  struct bytes body = {0};
  if (rejections->n == 0) {
    bytes_append_string(&body, "{");
    field_u64(&body, "documents", stored);
  } else {
    problem_begin_body(&body, rejections->first.problem,
                       "%" PRIu64 " documents are stored, but the cluster has rejected %" PRIu64
                       " of the backup's lines. Line %" PRIu64 ": %s",
                       stored, rejections->n, rejections->first_line, rejections->first.detail);
    field_u64(&body, "line", rejections->first_line);
    field_u64(&body, "stored", stored);
    error_append_violation(&rejections->first, &body);
    rejections_append_fields(rejections, &body);
  }
  field_u64(&body, "created", r->created);
  field_u64(&body, "replaced", r->replaced);
  if (r->expired > 0) field_u64(&body, "expired", r->expired);
  restored_settings_append_fields(&r->settings, &body);
  if (r->tokens_n > 0) {
    field_u64(&body, "tokens", r->tokens_n);
    field_open_nested(&body, "token_outcomes", "{");
    for (size_t i = 0; i < r->tokens_n; i++) {
      if (i > 0) bytes_append_string(&body, ",");
      json_append_string(&body, slice_of_bytes(&r->tokens[i].name));
      bytes_printf(&body, ":\"%s\"", token_outcomes[r->tokens[i].outcome]);
    }
    bytes_append_string(&body, "}");
    access_audit(x, "restores %zu tokens", r->tokens_n);
  }
  if (rejections->n > 0) return respond_problem_body(&x->response, rejections->first.problem, &body);
  bytes_append_string(&body, "}");
  return respond_json(&x->response, 200, &body);
}

/* All but the tokens is stored. */
static enum api_action finish_tokens(struct exchange *x, struct restore *r) {
  struct error error;
  if (r->tokens_n > 0 && !r->is_at_tokens && !takes_tokens(x, &error)) return stop(x, r, 0, &error);
  if (!r->is_at_tokens) r->tokens_done = 0;
  r->is_at_tokens = true;
  const enum api_action action = propose_tokens(x, r, r->tokens_n);
  return action != API_WORKING ? action : respond_finished(x, r);
}

/* The body has ended, and all batches have their results. */
static enum api_action finish(struct exchange *x, struct restore *r, size_t *budget) {
  struct error error;
  if (!r->has_begun) {
    reject(&error, "The request body is empty. " WHERE_TO_GET_ONE);
    return stop(x, r, 0, &error);
  }
  if (!r->has_ended || (r->documents != r->promised && !r->is_edited)) {
    error_set(&error, PROBLEM_INCOMPLETE_BACKUP,
              "The backup is incomplete: %s. Expected %" PRIu64 " documents, but received %" PRIu64
              ". Send the whole file, or use another backup.%s",
              r->has_ended ? "lines were removed from the file or added to it"
                           : "the file's last line is missing",
              r->promised, r->documents, r->has_ended ? " " IF_EDITED : "");
    return stop(x, r, 0, &error);
  }
  if (rejections_begin_round(&r->rejections, r->created + r->replaced)) return API_WORKING;
  if (r->declared_n < r->indexes_n) {
    r->declaration = declaration_of(r, &r->indexes[r->declared_n]);
    return declare(x, r, NULL);
  }
  if (r->settings.waiting.n == 0) return finish_tokens(x, r);
  if (*budget == 0) return API_WORKING;
  if (!restored_settings_step(&r->settings, x, &r->job, r->replaces, &r->rejections, budget, &error))
    return stop(x, r, 0, &error);
  if (r->job.proposals_n == 0 && !r->job.is_reading) return API_WORKING;
  r->awaited = r->job.is_reading ? AWAITS_ROOM : AWAITS_SETTING;
  return API_WAITING;
}

/* ---- Lines ---- */

static bool take_first_line(const struct exchange *x, struct restore *r, struct slice text,
                            const struct backup_line *line, struct error *error) {
  if (text.n >= 2 && memcmp(text.at, "\x1f\x8b", 2) == 0)
    return reject(error, "The backup is compressed; decompress it with gunzip first.");
  if (line->kind != BACKUP_FIRST && line->kind != BACKUP_UNKNOWN)
    return reject(
        error,
        "The beginning of the backup is missing, so documents may be missing too; send the whole file.");
  if (line->kind != BACKUP_FIRST)
    return reject(error, "The body is not a backup. " WHERE_TO_GET_ONE
                         " To import the documents of one collection, POST them to /v1/collections/NAME.");
  if (line->version > BACKUP_VERSION)
    return error_set(error, PROBLEM_INVALID_BACKUP,
                     "This backup was made by a newer version of Coracle (its format is %" PRIu64
                     ", and this node supports formats up to %d); upgrade the nodes, then restore it.",
                     line->version, BACKUP_VERSION);
  if (line->version >= BACKUP_VERSION_EXPIRY && !require_protocol_version(x, PROTOCOL_EXPIRY, error))
    return false;
  if (line->version >= BACKUP_VERSION_UNIQUE && !require_protocol_version(x, PROTOCOL_UNIQUE, error))
    return false;
  if (line->version >= BACKUP_VERSION_SCHEMAS && !require_protocol_version(x, PROTOCOL_SCHEMAS, error))
    return false;
  if (line->version >= BACKUP_VERSION_MORE_INDEXES &&
      !require_protocol_version(x, PROTOCOL_MORE_INDEXES, error))
    return false;
  if (line->version >= BACKUP_VERSION_STRICT && !require_protocol_version(x, PROTOCOL_STRICT_SCHEMAS, error))
    return false;
  if (line->time.n > 0 && !backup_time_read(line->time, &r->time_ms))
    return reject(error, "The backup's \"time\" must have the form \"2027-01-15T03:00:07.123Z\".");
  r->has_begun = true;
  r->version = line->version;
  r->promised = line->documents;
  return true;
}

/* Copies a document. continue_document() then takes it on. */
static void open_document(struct restore *r, uint64_t line, struct slice collection, struct slice text) {
  r->document.is_open = true;
  r->document.is_setting = false;
  r->document.line = line;
  r->document.collection.n = r->document.text.n = 0;
  bytes_append_slice(&r->document.collection, collection);
  bytes_append_slice(&r->document.text, text);
}

static bool take_document(const struct exchange *x, struct restore *r, const struct backup_line *line,
                          struct error *error) {
  if (!collection_name_is_valid(line->collection))
    return error_set(error, PROBLEM_INVALID_COLLECTION, "%s", invalid_collection_detail);
  if (!access_check(x, NEED_WRITE, line->collection, error)) return false;
  r->document.lasts_ms = 0;
  if (line->expires_in.n > 0 && !parse_ttl_seconds(line->expires_in, &r->document.lasts_ms))
    return reject(error, "\"expires_in\" must be " EXPIRES_IN_ALLOWED ".");
  open_document(r, r->reader.number, line->collection, line->value);
  r->document.since_ms = r->time_ms;
  r->document.is_search = line->kind == BACKUP_SEARCH;
  r->document.is_strict = line->is_strict;
  r->document.is_setting = line->kind == BACKUP_SCHEMA || line->kind == BACKUP_SEARCH;
  r->document.is_string = line->kind != BACKUP_DOCUMENT;
  r->document.text_at = line->value_at;
  r->documents += !r->document.is_setting;
  return true;
}

static void take_due_document(struct restore *r, const struct postponed_document *due) {
  open_document(r, due->line, slice_of_bytes(&due->collection), slice_of_bytes(&due->text));
  r->document.lasts_ms = due->lasts_ms;
  r->document.since_ms = due->since_ms;
  rejections_drop_due(&r->rejections);
}

static bool add_index(const struct exchange *x, struct restore *r, const struct backup_line *line,
                      struct error *error) {
  struct json_error syntax;
  if (r->indexes_n == STORE_INDEXES_MAX) return outcome_to_error(STORE_FULL, NULL, error);
  if (!access_check(x, NEED_WRITE, line->collection, error)) return false;
  struct restored_index *index = ARRAY_APPEND(r->indexes, r->indexes_n, r->indexes_capacity);
  *index = (struct restored_index){
      .unique = line->unique, .has_caseless_order = line->has_caseless_order, .line = r->reader.number};
  bool is_valid = collection_name_is_valid(line->collection) &&
                  json_check(line->value, x->api->secret, &syntax) && json_type(line->value) == JSON_STRING;
  if (is_valid) {
    json_decode(line->value, &index->member);
    const struct slice name = slice_of_bytes(&index->member);
    is_valid =
        line->unique != UNIQUE_NONE ? unique_index_is_valid(name, line->unique) : index_member_is_valid(name);
    if (line->has_caseless_order) is_valid = is_valid && caseless_order_is_valid(name);
  }
  if (!is_valid)
    return reject(
        error,
        "Invalid index in the backup: \"index\" must be the path to a field, such as \"address.city\".");
  bytes_append_slice(&index->collection, line->collection);
  const struct index_declaration declaration = declaration_of(r, index);
  if (!index_admit_declaration(x, &declaration, error)) return false;
  if (line->unique != UNIQUE_NONE) r->declaration = declaration;
  return true;
}

/* Decodes the parts of the line, and tells whether a node can have made them. */
static bool read_token(const struct backup_line *line, struct restored_token *token, struct grant *grant) {
  struct bytes text = {0};
  struct slice pattern;
  size_t n = 0, patterns_n = 0;
  if (json_type(line->name) != JSON_STRING || json_type(line->value) != JSON_STRING) return false;
  if (line->expires_in.n > 0 && !parse_ttl_seconds(line->expires_in, &token->lasts_ms)) return false;
  json_decode(line->name, &token->name);
  json_decode(line->value, &text);
  bool is_valid =
      sodium_base642bin(bytes_reserve(&token->record, text.n + 1), text.n, (const char *)text.data, text.n,
                        NULL, &n, NULL, sodium_base64_VARIANT_ORIGINAL) == 0;
  token->record.n = n;
  bytes_close(&text);
  is_valid = is_valid && token_name_is_valid(slice_of_bytes(&token->name)) &&
             grant_decode(slice_of_bytes(&token->record), grant);
  struct slice patterns = slice_of_bytes(&grant->collections);
  while (is_valid && collection_list_next(&patterns, &pattern))
    is_valid = collection_pattern_is_valid(pattern) && ++patterns_n <= GRANT_COLLECTIONS_MAX;
  /* Without its record "anyone" may do everything, so it must not go by itself. */
  return is_valid && (token->lasts_ms == 0 || !slice_is(slice_of_bytes(&token->name), GRANT_ANYONE));
}

/* Keeps the token of a line for the end. */
static bool add_token(const struct exchange *x, struct restore *r, const struct backup_line *line,
                      struct error *error) {
  const struct grants *grants = &x->api->grants;
  struct grant grant = {0};
  if (!takes_tokens(x, error)) return false;
  struct restored_token *token = ARRAY_APPEND(r->tokens, r->tokens_n, r->tokens_capacity);
  *token = (struct restored_token){.expires_at_ms = line->expires_at_ms};
  const bool is_valid = read_token(line, token, &grant);
  const bool is_anyone = is_valid && slice_is(slice_of_bytes(&token->name), GRANT_ANYONE);
  const bool closes = is_anyone && !grant_allows_all_of(&grant, grants->anyone);
  const bool opens = is_anyone && !grant_allows_all_of(grants->anyone, &grant);
  bytes_close(&grant.collections);
  if (!is_valid)
    return reject(
        error, "Invalid token in the backup: the file was changed, or a newer version of Coracle wrote it.");
  if (opens && grants->default_right == RIGHT_NOTHING)
    return error_set(error, PROBLEM_TOKEN_EXISTS,
                     "This cluster runs with --closed, and the backup would give rights to clients without a "
                     "token. Use tokens=false, or first give those rights with 'coracle token set anyone'.");

  const struct slice name = slice_of_bytes(&token->name);
  const int n = (int)name.n;
  for (size_t i = 0; i + 1 < r->tokens_n; i++)
    if (slice_equal(slice_of_bytes(&r->tokens[i].name), name))
      return reject(error, "The backup contains the same token twice, so the file must have been edited.");
  const bool is_there = store_get(replica_store(x->replica), slice_of(TOKENS_COLLECTION), name) != NULL;
  if (is_there && !r->replaces)
    return error_set(
        error, PROBLEM_TOKEN_EXISTS,
        "The cluster has a token %.*s already. To restore no tokens, use tokens=false. To overwrite the "
        "cluster's tokens, except those that are newer than the backup, use existing=replace.",
        n, name.at);
  r->names_added += !is_there;
  if (grants->n + r->names_added > GRANTS_MAX)
    return error_set(error, PROBLEM_TOKEN_EXISTS,
                     "The cluster would have more than %d tokens; remove unused tokens first.", GRANTS_MAX);
  for (size_t i = 0; i < grant.tokens_n; i++) {
    const struct grant *other = grants_find_by_token_hash(grants, grant.tokens[i]);
    if (other != NULL && !slice_is(name, other->name))
      return error_set(error, PROBLEM_TOKEN_EXISTS,
                       "The backup's token %.*s already exists in this cluster under the name %s; remove "
                       "that token first.",
                       n, name.at, other->name);
  }
  if (closes) {
    r->anyone_at = r->tokens_n - 1;
    r->closes_first = true;
  }
  return true;
}

static bool take_line(const struct exchange *x, struct restore *r, struct slice text, struct error *error) {
  struct backup_line line;
  backup_line_read(text, x->api->secret, &line);
  if (!r->is_edited) backup_verifier_take(&r->verifier, text, &line);
  if (!r->has_begun) return take_first_line(x, r, text, &line, error);
  if (r->has_ended)
    return reject(error, "There is more data after the last line of the backup. If the file holds several "
                         "backups, restore each separately.");
  switch (line.kind) {
  case BACKUP_DOCUMENT:
  case BACKUP_TEXT:
  case BACKUP_SCHEMA:
  case BACKUP_SEARCH:
    return take_document(x, r, &line, error);
  case BACKUP_INDEX:
    return add_index(x, r, &line, error);
  case BACKUP_TOKEN:
    return r->skips_tokens || add_token(x, r, &line, error);
  case BACKUP_LAST:
    r->has_ended = true;
    r->promised = line.documents;
    if (!r->verifier.is_mismatch || r->documents != r->promised) return true; /* finish() reports the count */
    return reject(error, "The checksum is wrong or missing, so the backup was changed or damaged. Restore "
                         "another backup. " IF_EDITED);
  case BACKUP_FIRST:
    return reject(
        error, "The file holds an incomplete backup, followed by a second backup that begins in this line.");
  case BACKUP_UNKNOWN:
    break;
  }
  return reject(
      error,
      "Invalid line in the backup: the file was changed or damaged, or a newer version of Coracle wrote it.");
}

/* Puts the open document into the batch with the time that it has left, unless it has expired. */
static void add_document(struct exchange *x, struct restore *r, const struct new_document *document) {
  const uint64_t since_ms = r->document.since_ms, lasts_ms = r->document.lasts_ms;
  const uint64_t age_ms = since_ms > 0 && x->view->wall_ms > since_ms ? x->view->wall_ms - since_ms : 0;
  if (lasts_ms > 0 && lasts_ms <= age_ms) {
    r->expired++;
    return;
  }
  const struct write write = {.kind = r->replaces ? WRITE_REPLACE : WRITE_CREATE,
                              .collection = slice_of_bytes(&r->document.collection),
                              .id = document->id,
                              .text = document->text,
                              .lasts_ms = lasts_ms > 0 ? lasts_ms - age_ms : 0,
                              .line = r->document.line};
  writer_add_copy(&r->batches[r->filled], &write);
}

/* Continues with the open document: checks it, takes it out of its string, checks the result, and puts it
 * into the batch. False: the document cannot be stored, as *error says. */
static bool continue_document(struct exchange *x, struct restore *r, size_t *budget, struct error *error) {
  const struct slice text = slice_of_bytes(&r->document.text), json = json_trim(text);
  const struct slice collection = slice_of_bytes(&r->document.collection);
  const bool is_long = text.n > BODY_SMALL_BYTES;
  struct json_error syntax;
  struct slice own_id;
  bool is_fine = false;
  if (!is_long) {
    budget_spend(budget, text.n);
    own_id = body_validate_and_find_id(x->api, text, &syntax);
  } else {
    if (r->document.checker == NULL) r->document.checker = body_checker_new(x->api, text);
    if (json_checker_step(r->document.checker, budget, &syntax) == JSON_CHECK_MORE) return true;
    own_id = json_checker_found(r->document.checker);
    json_checker_free(r->document.checker);
    r->document.checker = NULL;
  }
  if (syntax.fault != JSON_FINE) {
    body_describe_syntax_error(&syntax, error);
    error->offset += r->document.text_at;
    error->has_offset = error->has_offset && r->document.text_at > 0;
  } else if (r->document.is_string && json_type(json) != JSON_STRING) {
    reject(error,
           "\"text\", \"schema\" or \"search\" in a backup line must be a string that contains the JSON.");
  } else if (r->document.is_string) {
    struct bytes document = {0};
    if (is_long) x->call->units += text.n / DECODED_PER_UNIT;
    json_decode(json, &document);
    bytes_close(&r->document.text);
    r->document.text = document;
    r->document.is_string = false;
    r->document.text_at = 0;
    return true;
  } else if (r->document.is_setting) {
    is_fine = restored_settings_add(&r->settings, r->document.line, r->document.is_search,
                                    r->document.is_strict, collection, json, error);
  } else {
    struct new_document document;
    if (is_long) x->call->units += text.n / DECODED_PER_UNIT;
    is_fine = new_document_prepare(x, json, own_id, collection, (struct slice){0}, &document, error);
    if (is_fine) add_document(x, r, &document);
    new_document_close(&document);
  }
  r->document.is_open = false;
  if (r->document.text.capacity > WRITER_BATCH_BYTES) bytes_close(&r->document.text); /* after a long line */
  return is_fine;
}

/* ---- Batches ---- */

/* Continues to check the batch's next document. A violation of the schema rejects only its line. */
static enum api_action prepare(struct exchange *x, struct restore *r, struct bulk_writer *batch,
                               size_t *budget) {
  const struct write *next = writer_next(batch);
  struct error error;
  const enum writer_status status = writer_prepare(batch, x, budget, &error);
  if (status == WRITER_MORE) return API_WORKING;
  if (status == WRITER_REFUSED) return stop(x, r, next->line, &error);
  assert(status == WRITER_VIOLATION);
  rejections_add(&r->rejections, next->line, next->collection, next->id, &error);
  writer_drop_next(batch);
  return API_WORKING;
}

static enum api_action propose_due(struct exchange *x, struct restore *r, size_t at, size_t *budget) {
  struct bulk_writer *batch = &r->batches[at];
  struct error error;
  if (batch->ready_n < batch->n) return prepare(x, r, batch, budget);
  if (batch->n == 0) {
    r->states[at] = BATCH_OPEN;
    return API_WORKING;
  }
  const enum writer_status status = writer_propose(batch, x, COMMAND_BATCH, &error);
  if (status == WRITER_READY) r->states[at] = BATCH_PROPOSED;
  return status == WRITER_REFUSED ? stop(x, r, 0, &error) : API_WORKING;
}

/* Makes the batch that is filled due, if there is room for it in the log, and begins another. */
static enum api_action propose(struct exchange *x, struct restore *r, size_t *budget) {
  const size_t full = r->filled;
  size_t proposed = 0, bytes = 0;
  if (r->closes_first) return close_cluster(x, r);
  for (size_t i = 0; i < BATCHES_MAX; i++) {
    if (r->states[i] == BATCH_OPEN) continue;
    proposed++;
    bytes += r->batches[i].bytes;
  }
  if (proposed + 1 == BATCHES_MAX || bytes >= BATCHES_BYTES_MAX) return API_WAITING;
  r->states[full] = BATCH_DUE;
  while (r->states[r->filled] != BATCH_OPEN) r->filled = (r->filled + 1) % BATCHES_MAX;
  return propose_due(x, r, full, budget);
}

/* The store has not taken the document of that line. */
static void take_rejection(const struct exchange *x, struct restore *r, const struct write *write,
                           const struct store_operation *operation) {
  struct error error;
  if (operation->outcome == STORE_NOT_UNIQUE && r->replaces &&
      rejections_postpone(&r->rejections, write, x->view->wall_ms))
    return;
  if (operation->outcome == STORE_EXISTS)
    error_set(&error, PROBLEM_DOCUMENT_EXISTS,
              "A document with this id already exists: another client wrote it during the restore, or the "
              "backup has it twice.");
  else
    outcome_to_error(operation->outcome, operation->record, &error);
  rejections_add(&r->rejections, write->line, write->collection, write->id, &error);
}

/* A batch was applied. */
static void take_batch(const struct exchange *x, struct restore *r, const struct store_result *result) {
  /* The record has the id of the operation's document, whatever the outcome. Two batches that begin with the
   * same document, as no backup has it, may be taken for each other if they have the same length. */
  const struct store_record *first = result->operations[0].record;
  size_t at = 0;
  for (; at < BATCHES_MAX; at++) {
    struct bulk_writer *batch = &r->batches[at];
    if (r->states[at] == BATCH_PROPOSED && batch->n == result->operations_n &&
        slice_equal(batch->writes[0].id, store_record_id(first)) &&
        slice_equal(batch->writes[0].collection, store_record_collection(first)))
      break;
  }
  assert(at < BATCHES_MAX && "the result is for a batch that was proposed");
  for (size_t i = 0; i < result->operations_n; i++) {
    const enum store_outcome outcome = result->operations[i].outcome;
    r->created += outcome == STORE_CREATED;
    r->replaced += outcome == STORE_REPLACED;
    if (outcome != STORE_CREATED && outcome != STORE_REPLACED)
      take_rejection(x, r, &r->batches[at].writes[i], &result->operations[i]);
  }
  writer_clear(&r->batches[at]);
  r->states[at] = BATCH_OPEN;
}

/* ---- Results ---- */

/* The store may be read: without existing=replace it has to be empty, as far as the client sees it. */
static enum api_action look(struct exchange *x, struct restore *r, enum replica_verdict verdict) {
  struct slice name;
  uint64_t count;
  if (verdict != REPLICA_READABLE) {
    x->call->keep_alive = x->response.keep_alive = false;
    return job_respond_read_failed(x, verdict);
  }
  r->has_looked = true;
  if (r->replaces ||
      !grant_next_collection(x->call->grant, replica_store(x->replica), (struct slice){0}, &name, &count))
    return API_WORKING;
  struct error error;
  error_set(&error, PROBLEM_NOT_EMPTY,
            "The cluster already has documents. Restore into an empty cluster, or use existing=replace, "
            "which overwrites documents that have the same id and deletes none.");
  return stop(x, r, 0, &error);
}

/* Takes the result of a batch, a setting or tokens, or that of an index that was not applied. False: the
 * restore is over, as *error says. */
static bool take_result(struct exchange *x, struct restore *r, enum awaited awaited,
                        const struct replica_result *of, struct error *error) {
  switch (of->verdict) {
  case REPLICA_APPLIED:
    r->attempts = 0;
    if (awaited == AWAITS_TOKENS) {
      r->tokens_done = r->tokens_proposed;
      for (size_t i = 0; i < of->store.operations_n; i++)
        if (of->store.operations[i].outcome != STORE_CREATED &&
            of->store.operations[i].outcome != STORE_REPLACED)
          return error_set(
              error, PROBLEM_TOKEN_EXISTS,
              "A token of the same name was created or changed during the restore, and was not overwritten.");
      if (!r->is_at_tokens) note_closed(x, r, of->index);
      return true;
    }
    if (awaited == AWAITS_SETTING) {
      restored_settings_take_result(&r->settings, of->store.outcome);
      return true;
    }
    audit_bulk_entry(x, (struct slice){0}, "by a restore", of->index, of->store.operations,
                     of->store.operations_n);
    take_batch(x, r, &of->store);
    return true;
  case REPLICA_UNKNOWN:
    return error_set(error, PROBLEM_OUTCOME_UNKNOWN,
                     "Contact with the leader was lost before it confirmed the last documents; send the "
                     "whole backup again.");
  case REPLICA_NOT_LEADER:
    return error_set(error, x->view->leader != NULL ? PROBLEM_NOT_LEADER : PROBLEM_NO_LEADER,
                     "The leader changed during the restore; send the whole backup again.");
  default:
    r->was_rejected = true;
    return x->view->disk_full == NULL || write_is_accepted(x, error);
  }
}

/* Once a token is stored, the client's rights may have ended, and api_step_job() would end the restore. */
static enum api_action step_after_result(struct exchange *x, struct restore *r) {
  return r->is_at_tokens ? finish_tokens(x, r) : API_WORKING;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *of) {
  struct restore *r = CONTAINER_OF(job, struct restore, job);
  const enum awaited awaited = r->awaited;
  const bool is_last = job->proposals_n == 0;
  struct error error;
  r->awaited = AWAITS_BATCHES;
  if (awaited == AWAITS_LOOK) return look(x, r, of->verdict);
  if (awaited == AWAITS_INDEX && (!r->declaration.is_proposed || of->verdict == REPLICA_APPLIED))
    return declare(x, r, of);
  if (awaited == AWAITS_ROOM) { /* there are no other results to come */
    r->was_rejected = false;
    for (size_t i = 0; i < BATCHES_MAX; i++)
      if (r->states[i] == BATCH_PROPOSED) r->states[i] = BATCH_DUE;
    return step_after_result(x, r);
  }
  if (!take_result(x, r, awaited, of, &error)) return stop(x, r, 0, &error);
  if (r->is_over) return is_last ? respond_over(x, r) : API_WAITING;
  if (!r->was_rejected) return step_after_result(x, r);
  if (!is_last) return API_WAITING;
  if (r->attempts++ < BUSY_ATTEMPTS) {
    r->awaited = AWAITS_ROOM;
    return job_await_next_entry(x, &r->job, BUSY_MS);
  }
  error_set(&error, PROBLEM_BUSY,
            "Too many writes are waiting to be committed, and the cluster is making no progress.");
  return stop(x, r, 0, &error);
}

/* ---- The work ---- */

static size_t line_bytes_max(const struct api *api) {
  const size_t text_bytes =
      api->document_bytes_max > SCHEMA_BYTES_MAX ? api->document_bytes_max : SCHEMA_BYTES_MAX;
  return 2 * text_bytes + BACKUP_FRAME_BYTES_MAX; /* all of a document or schema may be escaped */
}

/* The body has no further line: it is wrong as a whole, or has ended, or more has to come. */
static enum api_action end_lines(struct exchange *x, struct restore *r, enum import_found found,
                                 size_t *budget) {
  struct error error;
  if (found == IMPORT_PART) return API_NEEDS_BODY;
  if (found == IMPORT_LONG && r->has_begun) {
    error_set_too_large(&error, x->api);
    return stop(x, r, r->reader.number + 1, &error);
  }
  if (found == IMPORT_UTF_16)
    reject(&error, "The backup is UTF-16; save the file as UTF-8 and restore it again.");
  else if (found == IMPORT_LONG || r->reader.form == IMPORT_VALUES)
    reject(&error, "The body is JSON, but not a backup. " WHERE_TO_GET_ONE);
  else
    return r->job.proposals_n > 0 ? API_WAITING : finish(x, r, budget);
  return stop(x, r, 0, &error);
}

static enum api_action take_lines(struct exchange *x, struct restore *r, size_t *budget) {
  for (size_t i = 0; i < BATCHES_MAX; i++)
    if (r->states[i] == BATCH_DUE) return propose_due(x, r, i, budget);
  while (*budget > 0) {
    struct error error;
    struct bulk_writer *batch = &r->batches[r->filled];
    const struct postponed_document *due = rejections_peek_due(&r->rejections);
    bool is_fine = true;
    if (r->declaration.name.n > 0) return r->job.proposals_n > 0 ? API_WAITING : declare(x, r, NULL);
    if (batch->ready_n < batch->n) {
      const enum api_action action = prepare(x, r, batch, budget);
      if (action != API_WORKING) return action;
    } else if (r->document.is_open) {
      is_fine = continue_document(x, r, budget, &error);
      if (!is_fine && !r->document.is_setting) r->documents--;
    } else if (due != NULL) {
      if (writer_is_full(batch, due->text.n)) return propose(x, r, budget);
      budget_spend(budget, IMPORT_LINE_UNITS);
      take_due_document(r, due);
    } else {
      struct slice text;
      const enum import_found found =
          import_reader_next(&r->reader, x->call, line_bytes_max(x->api), budget, &text);
      if (found == IMPORT_MORE) break;
      /* Where more of the body has to come, a batch waits for further lines as long as others are in the log.
       */
      if (batch->n > 0 && (found == IMPORT_DOCUMENT ? writer_is_full(batch, text.n)
                                                    : found != IMPORT_PART || r->job.proposals_n == 0))
        return propose(x, r, budget);
      if (found != IMPORT_DOCUMENT || r->reader.form == IMPORT_VALUES) return end_lines(x, r, found, budget);
      budget_spend(budget, IMPORT_LINE_UNITS + text.n / BACKUP_CHECKSUM_BYTES_PER_UNIT);
      r->is_unended = r->reader.bytes == r->reader.text_bytes;
      import_reader_take(&r->reader);
      text = body_without_bom(text);
      const size_t indexes_n = r->indexes_n;
      is_fine = json_trim(text).n == 0 || take_line(x, r, text, &error);
      if (r->indexes_n > indexes_n) *budget = 0; /* checking a token's share reads all indexes */
    }
    /* A line that was cut off is no mistake of its own: finish() says what is missing. */
    const bool is_cut_off = r->is_unended && r->has_begun && !r->has_ended;
    if (!is_fine && !is_cut_off)
      return stop(x, r, r->rejections.rounds > 0 ? r->document.line : r->reader.number, &error);
  }
  return API_WORKING;
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct restore *r = CONTAINER_OF(job, struct restore, job);
  if (!r->has_looked) {
    r->awaited = AWAITS_LOOK;
    return job_await_linearizable_read(x, job);
  }
  if (has_lost_own_grant(x, r)) {
    x->call->grant->has_ended = true; /* api_step_job() now ends the restore */
    return API_WORKING;
  }
  const enum api_action action = take_lines(x, r, budget);
  import_reader_make_room(&r->reader, x->call, action == API_NEEDS_BODY);
  job->bytes = r->document.text.capacity + r->rejections.held_bytes + r->rejections.list.capacity +
               restored_settings_memory_bytes(&r->settings);
  for (size_t i = 0; i < BATCHES_MAX; i++) job->bytes += writer_memory_bytes(&r->batches[i]);
  return action;
}

static void release(struct job *job) {
  struct restore *r = CONTAINER_OF(job, struct restore, job);
  bytes_close(&r->document.collection);
  bytes_close(&r->document.text);
  json_checker_free(r->document.checker);
  rejections_close(&r->rejections);
  restored_settings_close(&r->settings, job->replica);
  for (size_t i = 0; i < BATCHES_MAX; i++) writer_clear(&r->batches[i]);
  for (size_t i = 0; i < r->indexes_n; i++) {
    bytes_close(&r->indexes[i].collection);
    bytes_close(&r->indexes[i].member);
  }
  for (size_t i = 0; i < r->tokens_n; i++) {
    bytes_close(&r->tokens[i].name);
    bytes_close(&r->tokens[i].record);
  }
  free(r->indexes);
  free(r->tokens);
  free(r);
}

const struct parameter restore_parameters[] = {
    {"existing", PARAMETER_CHOICE, .choices = "fail,replace", .allowed = "fail (the default) or replace",
     .body_types = API_STREAMED_TYPES, .wrong_type = ONLY_FOR_IMPORTS},
    {"tokens", .kind = PARAMETER_BOOLEAN},
    {"edited", .kind = PARAMETER_BOOLEAN},
    {0},
};

enum api_action backup_post(struct exchange *x) {
  static const struct job_type type = {step, result, release};
  if (!import_admit_request(x, line_bytes_max(x->api))) return API_RESPONDED;
  struct restore *r = memory_zalloc(sizeof *r);
  rejections_init(&r->rejections);
  restored_settings_init(&r->settings);
  r->replaces = parameter_equals(x, "existing", "replace");
  r->skips_tokens = parameter_equals(x, "tokens", "false");
  r->is_edited = parameter_equals(x, "edited", "true");
  return job_begin(x, &r->job, &type);
}
