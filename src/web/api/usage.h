/* The shape of one request, and its cost so far. api/activity.h adds both to the node's table. */
#ifndef CORACLE_API_USAGE_H
#define CORACLE_API_USAGE_H

#include "base/list.h"
#include "store/command.h"

enum { SHAPE_QUERY_BYTES_MAX = 240 };

/* The list that gives a request its shape (reads/shapes.h). */
struct listed_shape {
  const void *selection;                 /* identifies the list; never dereferenced */
  uint64_t examined;                     /* number of documents that this list has examined */
  bool has_all_names;                    /* `query` hides no name of a field, so `index` may show them */
  char query[SHAPE_QUERY_BYTES_MAX + 1]; /* its fields and operators */
  char index[MEMBER_BYTES_MAX + 1];      /* the index that would help it, or empty */
  bool needs_caseless_order;             /* that index helps only with ?collation=caseless */
};

struct usage {
  /* Anyone may add to these. They return to 0 whenever they are added to the table. */
  uint64_t examined, returned; /* numbers of documents */
  uint64_t keys_examined;      /* number of entries of indexes */
  uint64_t texts_examined;     /* number of documents that were searched for phrases */
  uint64_t waited_us;          /* time in a queue, after api_request() */

  const char *refusal;    /* a static text that says why a follower has answered 403, or NULL */
  bool is_left_to_leader; /* the request was forwarded or redirected, so the leader counts it */
  bool is_preflight;      /* a browser asks whether it may send a request; only that request counts */

  /* The rest belongs to api/activity.c. */
  bool has_ended;
  bool is_from_follower; /* set only with --log-requests */
  bool has_row;          /* some of the work is already in the row of the current shape */
  uint8_t collection_bytes;
  uint64_t units;
  uint64_t begun_us;
  struct api *api;               /* not owned; NULL if the request was malformed */
  struct list_link running;      /* in activity->running */
  struct listed_shape *list;     /* owned, or NULL */
  struct logged_request *logged; /* with --log-requests; owned, or NULL */
  char collection[COLLECTION_BYTES_MAX];
};

#endif
