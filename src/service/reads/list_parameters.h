/* The parameters of lists: filters, the order, fields, joins and paging. */
#ifndef CORACLE_READS_LIST_PARAMETERS_H
#define CORACLE_READS_LIST_PARAMETERS_H

#include "api/call.h"
#include "api/job.h"
#include "query/selection.h"

enum { MEDIA_EXPORTS = MEDIA_NDJSON | MEDIA_CSV }; /* lists in these formats are streamed, not paged */

enum { LIST_LIMIT_DEFAULT = 100, JSON_SERVER_LIMIT_DEFAULT = 10 };
enum { LIST_LIMIT_MAX = 1000 };                             /* most documents in a page */
enum { LINK_BYTES_MAX = HTTP_REQUEST_LINE_BYTES_MAX - 32 }; /* longest URL that a node accepts */

extern const struct parameter paging_parameters[], order_parameters[], change_parameters[],
    filter_parameters[];

/* The parsed query of a list request. It exists only if the request filters, sorts or selects fields. */
struct list_parameters {
  struct attachment attachment;
  struct selection selection;
  struct expansions *expansions;  /* the value of ?expand= (expansion.h); owned, or NULL */
  struct binding *binding;        /* to a strict schema (binding.h); owned, or NULL */
  struct relations *relations;    /* its joins and $has (related.h); owned, or NULL */
  const struct part *part;        /* the one of them that `selection` belongs to, or NULL */
  struct binding **part_bindings; /* for each of them; owned, or NULL */
  struct bytes link;         /* the request's URL without its paging parameters, for the Link header; owned */
  uint64_t search_hash;      /* of a ranked list's collection and words */
  uint64_t fingerprint;      /* from the cursor of a ranked list */
  bool has_json_server_page; /* the request uses json-server's paging: _start, _end, _page or _limit */
  bool explains;             /* respond with the query plan instead of the documents */
  bool prefers_count;        /* the header Prefer says that the client needs no document */
  bool has_valid_json;       /* the filter and the joins are parts of a body that json_check() has accepted */
  bool has_checked_references; /* see mismatches.h */
  bool is_shared; /* an advisor needs the selection too, so only the second release frees the struct */
};

/* Reads a parameter that no parameter table names. It is a filter if it has an operator, as in price:lt=5, or
 * is "id". */
bool list_read_filter(struct exchange *, struct slice name, struct slice value);
/* Rejects conflicting list parameters, and stores the paging and sort order in the struct list_parameters. */
bool list_parse_parameters(struct exchange *);
/* Returns the request's parsed filters, sort order and fields, or NULL if it has no such parameters. */
const struct list_parameters *list_parameters_of(const struct exchange *);
/* Returns the struct for the request's parsed list parameters, and creates it on first use. */
struct list_parameters *ensure_list_parameters(struct exchange *);
/* Returns true if the request has json-server's paging or sorting. Any field name is then a filter. */
bool list_is_json_server_request(const struct exchange *);
/* Returns true for the options that no parameter table has, because json-server takes them for fields. */
bool list_has_option(struct slice name);
/* Returns true for ?filter=body, with which a change by filter has its filter in the request's body. */
bool list_has_filter_in_body(const struct exchange *);
/* Adds that filter, which is valid JSON, to the parsed parameters, or rejects the request. */
bool list_add_filter_of_body(struct exchange *, struct slice filter);
/* Returns the value of ?limit=, or its default for the response's media type. */
uint64_t list_max_documents(const struct exchange *);

#endif
