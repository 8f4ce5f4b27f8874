/* The table of all errors that the API returns as problem details (RFC 9457), and struct error, which holds
 * an error until the response is written.
 *
 * Clients distinguish problems by "code", which is stable. The text in "detail" is for people, and may
 * change. "type" is always "about:blank", since the code already identifies the problem. */
#ifndef CORACLE_API_PROBLEM_H
#define CORACLE_API_PROBLEM_H

#include "base/bytes.h"
#include "store/command.h"

struct api;
struct store_record;

/*  symbol               status  code                      title */
#define API_PROBLEMS(X)                                                                                      \
  X(MALFORMED_REQUEST, 400, "malformed_request", "The request is malformed")                                 \
  X(INVALID_JSON, 400, "invalid_json", "The body is not valid JSON")                                         \
  X(NOT_AN_OBJECT, 400, "not_an_object", "The body is not a JSON object")                                    \
  X(TOO_DEEP, 400, "too_deep", "The document is nested too deeply")                                          \
  X(TOO_MANY_KEYS, 400, "too_many_keys", "An object in the document has too many fields")                    \
  X(INVALID_COLLECTION, 400, "invalid_collection", "The collection's name is not allowed")                   \
  X(INVALID_MEMBER, 400, "invalid_member", "The field path is invalid")                                      \
  X(INVALID_FIELD, 400, "invalid_field", "A field does not fit the collection's strict schema")              \
  X(INVALID_ID, 400, "invalid_id", "The document's id is not allowed")                                       \
  X(ID_MISMATCH, 400, "id_mismatch", "The ids in the body and in the URL differ")                            \
  X(INVALID_PARAMETER, 400, "invalid_parameter", "A query parameter is invalid")                             \
  X(INVALID_PRECONDITION, 400, "invalid_precondition", "A precondition is invalid")                          \
  X(INVALID_IDEMPOTENCY_KEY, 400, "invalid_idempotency_key", "The idempotency key is invalid")               \
  X(TOKEN_MISSING, 401, "token_missing", "A write token is needed")                                          \
  X(TOKEN_WRONG, 403, "token_wrong", "The node-to-node token is not valid for this node")                    \
  X(TOKEN_NEEDED, 401, "token_needed", "A token is needed")                                                  \
  X(NOT_ALLOWED, 403, "not_allowed", "The token does not permit this request")                               \
  X(TOKEN_IN_URL, 400, "token_in_url", "There is a token in the URL")                                        \
  X(INVALID_TOKEN, 400, "invalid_token", "The token or its rights are invalid")                              \
  X(TOKEN_NOT_FOUND, 404, "token_not_found", "There is no such token")                                       \
  X(TOKEN_EXISTS, 409, "token_exists", "A token with this name already exists")                              \
  X(INVALID_TRANSACTION, 400, "invalid_transaction", "The transaction is invalid")                           \
  X(INVALID_READ, 400, "invalid_read", "A read is invalid")                                                  \
  X(DUPLICATE_OPERATION, 400, "duplicate_operation", "Two operations affect the same document")              \
  X(INVALID_PATCH, 400, "invalid_patch", "The patch is invalid")                                             \
  X(INVALID_SCHEMA, 400, "invalid_schema", "The schema is invalid or not supported")                         \
  X(INVALID_SEARCH, 400, "invalid_search", "The search declaration is invalid")                              \
  X(INVALID_TABLE, 400, "invalid_table", "The CSV file is invalid or ambiguous")                             \
  X(INVALID_BACKUP, 400, "invalid_backup", "The backup is invalid")                                          \
  X(INCOMPLETE_BACKUP, 400, "incomplete_backup", "The backup is incomplete")                                 \
  X(NOT_LEADER_REFUSED, 403, "not_leader", "This node is not the leader")                                    \
  X(NOT_LEADER_REDIRECT, 307, "not_leader", "This node is not the leader")                                   \
  X(NOT_LEADER, 503, "not_leader", "This node is not the leader")                                            \
  X(HTTPS_REQUIRED, 403, "https_required", "This node requires HTTPS")                                       \
  X(HTTPS_REDIRECT, 307, "https_required", "This node requires HTTPS")                                       \
  X(HOST_NOT_ALLOWED, 403, "host_not_allowed", "The Host header is not allowed")                             \
  X(ORIGIN_NOT_ALLOWED, 403, "origin_not_allowed", "Requests from this origin are not allowed")              \
  X(INVALID_LEADER, 400, "invalid_leader", "The name of the new leader is invalid")                          \
  X(NOT_FOUND, 404, "not_found", "There is no resource at this path")                                        \
  X(INVALID_SIZE, 400, "invalid_size", "The cluster size is invalid")                                        \
  X(MEMBER_NOT_FOUND, 404, "member_not_found", "The cluster has no such member")                             \
  X(DOCUMENT_NOT_FOUND, 404, "document_not_found", "There is no such document")                              \
  X(INDEX_NOT_FOUND, 404, "index_not_found", "There is no such index")                                       \
  X(SCHEMA_NOT_FOUND, 404, "schema_not_found", "The collection has no schema")                               \
  X(SEARCH_NOT_FOUND, 404, "search_not_found", "The collection has no search")                               \
  X(METHOD_NOT_ALLOWED, 405, "method_not_allowed", "The method is not allowed here")                         \
  X(NOT_ACCEPTABLE, 406, "not_acceptable", "No available media type matches the Accept header")              \
  X(DOCUMENT_EXISTS, 409, "document_exists", "A document with this id exists")                               \
  X(NOT_EMPTY, 409, "not_empty", "The cluster is not empty")                                                 \
  X(CANNOT_LEAD, 409, "cannot_lead", "The chosen node cannot become the leader now")                         \
  X(MEMBER_NEEDED, 409, "member_needed", "The member cannot be removed now")                                 \
  X(TOO_MANY_INDEXES, 409, "too_many_indexes", "The maximum number of indexes is reached")                   \
  X(TOO_MANY_SCHEMAS, 409, "too_many_schemas", "The maximum number of schemas is reached")                   \
  X(TOO_MANY_SEARCHES, 409, "too_many_searches", "The maximum number of searches is reached")                \
  X(NEEDS_ORDERED_WRITES, 409, "needs_ordered_writes", "The client has folded writes to a table")            \
  X(NOT_SERIAL, 409, "not_serial", "The collection has no serial ids")                                       \
  X(IDS_EXHAUSTED, 409, "ids_exhausted", "The table has no serial ids left")                                 \
  X(FIELD_IN_USE, 409, "field_in_use", "A declaration uses the removed field")                               \
  X(REFERENCE_NOT_FOUND, 404, "reference_not_found", "There is no such reference")                           \
  X(TOO_MANY_REFERENCES, 409, "too_many_references", "The maximum number of references is reached")          \
  X(DOCUMENTS_VIOLATE_REFERENCE, 409, "documents_violate_reference", "Stored documents lack their parent")   \
  X(REFERENCE_CONFLICT, 409, "reference_conflict", "The request conflicts with a reference")                 \
  X(REFERENCE_MISSING, 409, "reference_missing", "The document refers to a missing document")                \
  X(STILL_REFERENCED, 409, "still_referenced", "Another document refers to this one")                        \
  X(PARENT_CANNOT_EXPIRE, 409, "parent_cannot_expire", "Referenced documents cannot expire")                 \
  X(CASCADE_TOO_LARGE, 413, "cascade_too_large", "The delete would change too many documents")               \
  X(SCHEMA_REPLACED, 409, "schema_replaced", "Another request has changed the schema")                       \
  X(DOCUMENTS_NEED_FILLING, 409, "documents_need_filling", "The table would change stored documents")        \
  X(FIELD_BEING_FILLED, 409, "field_being_filled", "Old documents still lack the field's value")             \
  X(DOCUMENTS_VIOLATE_SCHEMA, 409, "documents_violate_schema", "Stored documents violate the schema")        \
  X(NOT_UNIQUE, 409, "not_unique", "Two documents have the same value in a unique index")                    \
  X(TOO_MANY_VALUES, 409, "too_many_values", "A document has too many values for a unique index")            \
  X(ARRAY_IN_PATH, 409, "array_in_path", "A path of a unique index meets an array")                          \
  X(CLUSTER_TOO_OLD, 409, "cluster_too_old", "A node in the cluster runs an older version")                  \
  X(IDEMPOTENCY_KEY_IN_FLIGHT, 409, "idempotency_key_in_flight",                                             \
    "A request with this idempotency key is in progress")                                                    \
  X(WRITE_CONFLICT, 409, "write_conflict", "The write conflicts with concurrent writes")                     \
  X(STALE_ATTEMPT, 409, "stale_attempt", "The attempt has an old stamp or number")                           \
  X(CHANGE_INCOMPLETE, 409, "change_incomplete", "The bulk change has stopped part of the way")         \
  X(PRUNE_REFUSED, 409, "prune_refused", "The import may not delete the documents that it lacks") \
  X(DOCUMENT_CHANGED, 409, "document_changed", "The claimed document has changed since the first request")   \
  X(TRANSACTION_FAILED, 409, "transaction_failed", "An operation failed, so the transaction had no effect")  \
  X(PRECONDITION_FAILED, 412, "precondition_failed", "The precondition does not hold")                       \
  X(DOCUMENT_TOO_LARGE, 413, "document_too_large", "The document is too large")                              \
  X(TABLE_TOO_LARGE, 413, "table_too_large", "The CSV file is too large")                                    \
  X(TRANSACTION_TOO_LARGE, 413, "transaction_too_large", "The transaction is too large")                     \
  X(UNSUPPORTED_MEDIA_TYPE, 415, "unsupported_media_type", "The Content-Type is not supported")              \
  X(UNSUPPORTED_CONTENT_ENCODING, 415, "unsupported_content_encoding",                                       \
    "The Content-Encoding is not supported")                                                                 \
  X(PATCH_TEST_FAILED, 422, "patch_test_failed", "A test operation of the JSON patch failed")                \
  X(PATCH_NOT_APPLICABLE, 422, "patch_not_applicable", "The patch cannot be applied to the document")        \
  X(INCREMENT_OUT_OF_RANGE, 422, "increment_out_of_range", "The incremented number would be out of range")   \
  X(SCHEMA_VIOLATED, 422, "schema_violated", "The document violates the collection's schema")                \
  X(KEY_MISSING, 422, "key_missing", "A line of an import has no value in a field of its key")               \
  X(KEY_REPEATED, 422, "key_repeated", "A line of an import has the key of an earlier one")                  \
  X(UNIQUE_INDEX_NEEDED, 422, "unique_index_needed", "The key of an upsert needs a unique index")            \
  X(CHECK_TOO_COSTLY, 422, "check_too_costly", "The checks examine too many documents")                      \
  X(IDEMPOTENCY_KEY_REUSED, 422, "idempotency_key_reused", "The idempotency key was already used")           \
  X(TOO_MANY_REQUESTS, 429, "too_many_requests", "Too many requests without a token come from this address") \
  X(UPGRADE_REQUIRED, 426, "upgrade_required", "This path is only for replication")                          \
  X(NO_LEADER, 503, "no_leader", "No leader is known")                                                       \
  X(LEADER_UNREACHABLE, 503, "leader_unreachable", "The leader is unreachable")                              \
  X(TOO_STALE, 503, "too_stale", "This node's data is more stale than the request allows")                   \
  X(REVISION_NOT_REACHED, 504, "revision_not_reached", "This node has not reached the requested revision")   \
  X(READ_TIMED_OUT, 504, "read_timed_out", "The leader did not confirm the read in time")                    \
  X(NOT_READY, 503, "not_ready", "This node is not ready")                                                   \
  X(WRITES_STOPPED, 503, "writes_stopped", "The leader currently does not accept writes")                    \
  X(CHANGE_INTERRUPTED, 503, "change_interrupted", "The bulk change or import was interrupted")              \
  X(BUSY, 503, "busy", "The node is too busy")                                                               \
  X(TOO_MANY_CONNECTIONS, 503, "too_many_connections", "This node has reached its connection limit")         \
  X(OUTCOME_UNKNOWN, 504, "outcome_unknown", "The outcome of the write is not known")                        \
  X(DISK_FULL, 507, "disk_full", "The disk is full")                                                         \
  X(STORE_FULL, 507, "store_full", "The store is full")

enum problem {
#define X(symbol, status, code, title) PROBLEM_##symbol,
  API_PROBLEMS(X)
#undef X
};

int problem_status(enum problem);
const char *problem_code(enum problem);

/* The details of PROBLEM_INVALID_ID and PROBLEM_INVALID_COLLECTION. */
extern const char invalid_id_detail[], invalid_collection_detail[];

enum { PROBLEM_DETAIL_BYTES_MAX = 1024, PROBLEM_PATH_BYTES_MAX = 512 }; /* a longer detail is truncated */

/* Appends the problem as a JSON object without its closing brace, so that the caller can add fields. */
__attribute__((format(printf, 3, 4))) void problem_begin_body(struct bytes *, enum problem,
                                                              const char *detail, ...);
/* Like problem_begin_body(), for an error that is not in API_PROBLEMS, such as one of the HTTP parser. */
void problem_begin_custom_body(struct bytes *, int status, const char *code, const char *title,
                               const char *detail);

/* Describes why a request, or one write within it, has failed. */
struct error {
  enum problem problem;
  char detail[PROBLEM_DETAIL_BYTES_MAX + 1]; /* the message for the client */
  bool has_offset;                           /* `offset` is known */
  size_t offset;                             /* byte offset of the error in the text that the client sent */
  size_t limit;                              /* the limit that was exceeded, or 0 */
  bool has_current;                          /* the response has the field "current" */
  const struct store_record *current;        /* the document as it is now, or NULL; not owned */
  bool has_operation;                        /* `operation` is set */
  size_t operation;                 /* the index of the failed operation in a JSON patch or transaction */
  bool is_many;                     /* the body should be one document, but seems to hold several */
  bool is_valid_elsewhere;          /* the invalid patch may be valid for another document */
  char index[MEMBER_BYTES_MAX + 1]; /* the index that rejects the write or would help, or empty */
  char other_id[DOCUMENT_ID_BYTES_MAX + 1]; /* the document that has the value already, or empty */
  const char *rule;                         /* the schema's keyword that is violated or refused, or NULL */
  char path[PROBLEM_PATH_BYTES_MAX]; /* with `rule`: a JSON pointer to the place, without a final NUL */
  size_t path_bytes;
  uint64_t other_line;      /* of an import: the earlier line with the same id or key, or 0 */
  bool has_equal, is_equal; /* of an import's line: the document that exists is the same */
  bool has_write, has_overlay_entry;
  size_t write, overlay_entry; /* the index among ordered writes, and of their entry in an overlay */
  struct {
    char collection[COLLECTION_BYTES_MAX + 1], field[MEMBER_BYTES_MAX + 1], to[COLLECTION_BYTES_MAX + 1];
  } reference; /* the reference that refuses the write, or empty */
};

/* Fills in the error. Always returns false, so that a failing function can return the result. */
__attribute__((format(printf, 3, 4))) bool error_set(struct error *, enum problem, const char *detail, ...);
/* Like error_set(), for a document that exceeds --max-document-bytes. */
bool error_set_too_large(struct error *, const struct api *);
/* Appends the fields "index", "other_id", "path" and "rule", if the error has them. */
void error_append_violation(const struct error *, struct bytes *out);
/* Appends the error as a JSON object without its closing brace. */
void error_append_json(const struct error *, struct bytes *out);

#endif
