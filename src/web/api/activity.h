/* A node's table of request shapes, for GET /v1/activity, and the log lines that come from it.
 *
 * A shape is a token's name, a route, a collection, and the fields and operators of a list. It has no values
 * and no ids. A name may still be personal data, so a forget empties the table.
 *
 * A browser's preflight from an allowed origin is left out. It never has a token, so it would look like
 * another client.
 *
 * A request gathers its cost in call->usage. That is added to the table when the request ends, and now and
 * then while a long request runs. Requests hold no pointer to a row, so any row can be evicted at any time.
 *
 * The table is a set-associative cache. A new shape evicts the row of its set that has had the least work
 * lately, so a flood of shapes costs little and does not hide the costly ones.
 *
 * Work is estimated from the bytes read, without replication and disk writes. A transaction without lists
 * counts under its first collection. A field name that looks like an id is hidden: `likes.u20417` becomes
 * `likes.?`. A row names a missing index only if its lists each examine 100 documents or more, and together
 * 32,768, or as many as the collection has. A busy node logs its costliest shape at most once a minute.
 *
 * A request is slow after 2 seconds or 40 heartbeats, whichever is longer, except for imports, exports and
 * reads that wait for a revision. At most five are logged a minute. The line names an index if the request
 * has examined 1,000 documents or 16,000 index entries.
 *
 * --log-requests skips successful probes of /livez and /readyz, and a follower's writes until it has caught
 * up. An id or name that contains a token is logged as `...`. Control characters and direction marks are
 * escaped or replaced by `?`, as everywhere in the log. */
#ifndef CORACLE_API_ACTIVITY_H
#define CORACLE_API_ACTIVITY_H

#include "api/route.h"
#include "base/hash_table.h"

enum {
  ACTIVITY_ROWS_MAX = 512,
  ACTIVITY_PERIOD_S = 5,
  ACTIVITY_RECENT_S = 60, /* the periods of this time are kept apart */
  ACTIVITY_PERIODS = ACTIVITY_RECENT_S / ACTIVITY_PERIOD_S + 1,
  ACTIVITY_FLUSH_UNITS = 64 * 1024,
};

struct activity_counts {
  uint64_t calls, errors, conflicts;
  uint64_t units; /* of work, as for api_step_job() */
  uint64_t took_us, waited_us, slowest_us;
  uint64_t examined, keys_examined, texts_examined, returned;
};

struct activity_row {
  const struct route *route; /* NULL if none matched */
  char token[GRANT_NAME_BYTES_MAX + 1];
  char collection[COLLECTION_BYTES_MAX + 1], query[SHAPE_QUERY_BYTES_MAX + 1]; /* each may be empty */
  char index[MEMBER_BYTES_MAX + 1]; /* the last index that was advised, or empty */
  bool needs_caseless_order;        /* it was advised with ?collation=caseless */
  uint64_t weight;                  /* the work, of which each period forgets a part */
  uint32_t used_periods;            /* a bit for each of `periods` that is not all zero */
  struct activity_counts older;     /* from before the periods */
  struct activity_counts periods[ACTIVITY_PERIODS];
};

struct activity {
  bool logs_requests;
  struct bytes line; /* the latest line for the log; owned */
  uint64_t seed;
  uint64_t hashes[ACTIVITY_ROWS_MAX];           /* a shape is known only by its hash; 0: the row is NULL */
  struct activity_row *rows[ACTIVITY_ROWS_MAX]; /* owned */
  struct activity_row evicted;                  /* the sum of all evicted rows */
  struct list running;                          /* of struct usage, oldest first */
  uint64_t forget_revision;                     /* of the forget that last emptied the table */
  uint64_t since_ms;                            /* when the table was last empty */

  size_t period;           /* the current one, as an index into activity_row.periods */
  uint64_t period_end_ms;  /* 0 before the first turn */
  uint64_t turns_us;       /* the time that the event loop had worked before this period */
  unsigned load_percent;   /* the part of the last period in which the event loop worked */
  uint64_t quiet_until_ms; /* until then the log does not repeat that the node is busy */

  struct hash_table index_ages; /* when each declared index was first seen */
  size_t indexes_n, searches_n;
};

struct activity *activity_new(uint64_t seed, bool logs_requests);
void activity_free(struct activity *);
/* Call this at the start of each turn. Returns NULL, or a line for the log that says that the node is busy.
 */
const char *activity_poll(struct api *, const struct api_view *, const struct store *);

/* Returns true if a user has put an access token into that name or id, which a log must then leave out. */
bool activity_contains_token(struct slice);

/* ---- The life of a request ---- */

void activity_begin(const struct exchange *);
/* Adds a collection to the request's line in the log. Only for --log-requests. */
void activity_log_collection(struct api_call *, struct slice name);
/* Adds the code of an error response, which has a head and a body, to that line if there is one. */
void activity_log_error(struct api_call *, struct slice response);
/* Names the request's collection, unless it has one. The name must be valid, or empty. */
static inline void activity_name_collection(struct api_call *call, struct slice name) {
  struct usage *usage = &call->usage;
  if (usage->logged != NULL) activity_log_collection(call, name);
  if (usage->collection_bytes > 0 || name.n == 0) return;
  assert(name.n <= sizeof usage->collection);
  usage->collection_bytes = (uint8_t)name.n;
  memcpy(usage->collection, name.at, name.n);
}
/* Gives the request the shape of another list, which the caller fills in. An empty `collection` keeps the
 * request's. If the previous list has a row already, the request counts as a call there too. */
struct listed_shape *activity_change_list(struct api_call *, struct slice collection);
/* Identifies the row of the request's current shape. */
uint64_t activity_row_hash(const struct api_call *);
/* Notes the index that would help a row's lists, if the row is still there. An empty name changes nothing. */
void activity_advise(struct activity *, uint64_t row_hash, const char *index, bool needs_caseless_order);
/* Adds the request's cost so far to the table. */
void activity_flush(struct api_call *);
static inline void activity_spend(struct api_call *call, size_t units) {
  call->usage.units += units;
  if (call->usage.units >= ACTIVITY_FLUSH_UNITS) activity_flush(call);
}
/* Counts the request, unless that was done. A request that is restarted is closed without this call. `status`
 * is 0 if the connection has ended first, and `arrived_us` is 0 if unknown. Returns true if call->notice has
 * a line for the log. */
bool activity_end(struct api *, struct api_call *, int status, uint64_t arrived_us, uint64_t now_us);
void activity_close(struct api_call *);

/* ---- Reading the table ---- */

bool activity_is_busy(const struct activity *);
/* Both cover the current period, and enough earlier ones for `seconds`. 0 seconds mean all time. */
struct activity_counts activity_sum(const struct activity *, const struct activity_row *, uint64_t seconds);
uint64_t activity_span_ms(const struct activity *, uint64_t seconds, uint64_t now_ms);
/* Returns the index that would help the row's lists, or NULL if there is none or it is declared by now. */
const char *activity_missing_index(const struct activity_row *, const struct store *);
/* Returns true if the index was declared too recently to tell whether lists use it. The name of a
 * search is empty. */
bool activity_index_is_new(const struct activity *, struct slice collection, struct slice name,
                           const struct api_view *);
/* Returns the name under which the request's token is shown. */
const char *activity_token_name(const struct api_call *);

#endif
