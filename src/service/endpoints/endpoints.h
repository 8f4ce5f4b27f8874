/* The endpoints, request validators and parameter tables that routes.c uses, grouped by source file. */
#ifndef CORACLE_ENDPOINTS_ENDPOINTS_H
#define CORACLE_ENDPOINTS_ENDPOINTS_H

#include "declarations/declaration_endpoints.h"
#include "reads/list_parameters.h"
#include "writes/write_endpoints.h"

/* Single documents, and dropping a collection: documents.c */
endpoint document_get, document_post, document_put, document_patch, document_delete, collection_drop;
bool document_post_validate(struct exchange *), document_delete_validate(struct exchange *);
bool collection_drop_validate(struct exchange *);
extern const struct parameter patch_parameters[], drop_guard_parameters[], drop_parameters[];

/* Lists of collections and of documents: lists.c */
endpoint collections_get, collection_get;

/* Several reads from one view: batch.c */
endpoint reads_post;
bool reads_keep_body(struct exchange *);

/* The change feed: changes.c */
endpoint changes_get;
extern const struct parameter changes_parameters[];
/* Returns the number of requests that are watching changes on this node. */
size_t changes_count_open_streams(struct api *);

/* Access tokens: tokens.c */
endpoint tokens_get, token_add, token_set, token_renew, token_remove, token_remove_former,
    token_remove_latter;

/* The status of the node and the cluster: cluster.c */
endpoint root_get, livez_get, readyz_get, cluster_get, events_get;
extern const struct parameter events_parameters[], readyz_parameters[];

/* Erasing the past: forget.c */
endpoint forget_post;
/* Appends the field `forget` of GET /v1/cluster to the JSON object that is open in `out`. */
void forget_append_json_field(struct bytes *out, const struct exchange *);

/* The requests that a node works on: activity.c */
endpoint activity_get;
extern const struct parameter activity_parameters[];

/* Finishing an upgrade: upgrade.c */
endpoint upgrade_post;
bool upgrade_validate(struct exchange *);

/* Membership changes, metrics and the web console: membership.c, metrics.c and console.c */
endpoint leader_transfer_post, member_delete, cluster_size_put, replication_upgrade_get;
endpoint metrics_get;
endpoint openapi_get, page_get, page_file_get, client_js_get, client_py_get;

/* ---- The cluster's health, for GET /v1/cluster: health.c ---- */

enum { HEALTH_INTERIM_SCHEMAS_MAX = 16 }; /* that get a finding each; the others are only counted */

/* Inputs of the health report beyond struct api_view. It quotes them, so omit what the client may not see. */
struct health_report_inputs {
  const char *writes_refused; /* why this leader rejects writes; NULL if it accepts them, or does not lead */
  uint64_t data_bytes;        /* size of all documents; 0 if the client may not see all collections */
  uint64_t data_bytes_max;    /* this node's --max-data-bytes; 0 means no limit */
  uint64_t key_bytes;         /* memory of the idempotency keys */
  uint64_t undo_lacks_bytes;  /* of disk space; 0 if the client may not see all collections */
  uint64_t token_expiry_s;    /* seconds until the next token expires; 0 if no token does */
  uint64_t backup_age_s;      /* of the last whole backup; 0 if none is known */
  uint64_t copy_age_s;        /* of the last backup that was copied to another host; likewise */
  enum right anyone;          /* the right of requests without a token */
  bool is_reachable;          /* other hosts can reach this node's HTTP port */
  bool is_busy;               /* the event loop has had almost no rest lately */
  bool sees_memory;           /* the client may know how much memory and disk space the node uses */
  bool sees_names;            /* of collections and fields; the right to watch does not show them */
  struct slice search_without_memory; /* the first such collection; empty if the client may not see all */
  bool search_lacks_language;      /* for some collection; false if the client may not see all collections */
  size_t indexes_without_memory_n; /* in the collections that the client may see */
  struct store_index index_without_memory; /* the first of them */
  size_t unfinished_tables_n;              /* in the collections that the client may see */
  struct slice unfinished_table;           /* the first of them */
  size_t unverified_references_n;          /* likewise */
  const struct reference *unverified_reference;
  size_t interim_schemas_n; /* likewise: those that an undo has declared, and has not replaced yet */
  struct health_interim_schema {
    struct slice collection;
    uint64_t number;                             /* of the undo that finishes it, or 0 if its note has none */
  } interim_schemas[HEALTH_INTERIM_SCHEMAS_MAX]; /* the first of them */
};

/* Gathers the inputs. With `hides`, it leaves out what the client's token may not see. They may point into
 * `error`. */
struct health_report_inputs health_gather_inputs(const struct exchange *, bool hides, struct error *error);

struct finding_list {
  struct node_finding {
    const char *code, *severity;
    const char *node;              /* the name of the node that it is about; NULL for the whole cluster */
    const struct api_member *peer; /* the other end of a broken link; or NULL */
    char *text;                    /* owned */
  } * all;
  size_t n, capacity;
};

/* The list points into the view, and is to be closed. */
void health_list_findings(const struct api_view *, const struct health_report_inputs *,
                          struct finding_list *);
void health_close_findings(struct finding_list *);

/* Appends the field `health` to the JSON object that is open in `out`. */
void health_append_json_field(struct bytes *out, const struct api_view *,
                              const struct health_report_inputs *);

/* Returns the API's code for a voter's state, such as "disk_full", or NULL if the state is not a problem. */
const char *health_problem_code(enum api_voter_state);

#endif
