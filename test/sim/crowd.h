/* The crowd: clients that all write the same few documents at the same moment. The seed's workload (enum
 * workload) decides what they write.
 *
 * Each write puts a number of its own into the field "v", so a committed document names the request that made
 * it. The checks need no search for an order, as linearize.h does: the log is the order.
 *
 *   crowd.c          when the clients send, and to which node; retries; fairness
 *   crowd_request.c  draws a request, and writes it as HTTP
 *   crowd_check.c    compares each committed change with its request, and each response with the log
 *
 * The workloads of bookings.h and ceilings.h use only crowd.c. */
#ifndef CORACLE_SIM_CROWD_H
#define CORACLE_SIM_CROWD_H

#include "sim.h"
#include "world_record.h"

#define CROWD_COLLECTION "crowd" /* its documents have the ids d0, d1, ... */

enum { CROWD_CLIENTS = 8, CROWD_DOCUMENTS = 8, CROWD_WRITES_MAX = 2 };

/* A committed state of one document. */
struct crowd_state {
  uint64_t index; /* of the entry that made it */
  bool exists, expires;
  uint64_t value; /* the field "v" */
  uint64_t sum;   /* of the values of all increments since the last PUT, so that a wrong base shows */
  char email;     /* an address is one letter; 0: none */
  int64_t left;   /* items in stock; for a job, how often it may still be claimed */
};

enum crowd_method { CROWD_PUT, CROWD_POST, CROWD_DELETE, CROWD_MERGE, CROWD_INCREMENT };

/* One write of a request. It applies to one document, or to each document that matches a filter. */
struct crowd_write {
  enum crowd_method method;
  int document; /* by filter: the last one that it changed */
  uint64_t value;
  int amount;          /* PUT, POST: the new "left"; INCREMENT: added to it, with a minimum of 0 */
  char email;          /* PUT, POST, MERGE: the new address; 0: none is given */
  uint64_t tested;     /* INCREMENT: a test operation wants this "v"; 0: there is none */
  uint64_t if_match;   /* a revision; 0: no condition */
  bool creates;        /* MERGE, INCREMENT: a missing document counts as empty */
  unsigned expires_in; /* seconds; 0: not given */

  bool is_over;     /* the client was told that it has no effect, or no further one */
  unsigned changed; /* a bit for each document that it has written */
  uint64_t index;   /* of the entry in which it took effect; 0: none so far */
};

enum crowd_form {
  CROWD_SINGLE,
  CROWD_TRANSACTION,
  CROWD_IMPORT,
  CROWD_DROP,
  CROWD_BY_FILTER,
  CROWD_DECLARE_INDEX,
  CROWD_REMOVE_INDEX
};

struct crowd_request {
  enum crowd_form form;
  struct crowd_write writes[CROWD_WRITES_MAX];
  size_t writes_n;
  const char *field;      /* of the index that is declared or removed */
  enum uniqueness unique; /* CROWD_DECLARE_INDEX */
  unsigned limit;         /* CROWD_BY_FILTER: 0 means all */
  bool has_key;
  bool is_in_doubt;                 /* an earlier try may have taken effect, or may yet */
  uint64_t first_index, last_index; /* the commit index when it was first sent, and last */
  struct booking_request *booking;  /* owned; NULL in the other workloads */
};

/* In some seeds several clients pipeline their requests over one connection. */
struct crowd_connection {
  struct client client;
  bool is_open;
  uint64_t closed_n; /* how often it was closed */
};

struct crowd_client {
  bool is_waiting;
  uint64_t closed_n;             /* of its connection, when the request was sent */
  size_t position;               /* of the request among those of that connection */
  struct crowd_request *request; /* unfinished, or NULL; owned by the crowd */
  unsigned requests_left;        /* in this rush */
  uint64_t next_ms, sent_ms, patience_ms;
  uint64_t sent_writes; /* COUNT_CROWD_WRITES when the request was sent */
};

struct crowd {
  struct crowd_client clients[CROWD_CLIENTS];
  struct crowd_connection connections[CROWD_CLIENTS];
  uint64_t rush_ms;                      /* when the next rush begins */
  bool is_calm;                          /* the last rush, without faults, is under way */
  struct queue requests;                 /* of struct crowd_request *: all so far; owned */
  struct ledger writes;                  /* of a value: the position in `requests`, from 1 */
  struct queue states[CROWD_DOCUMENTS];  /* of struct crowd_state, oldest first */
  uint64_t sent_values[CROWD_DOCUMENTS]; /* the newest value that was sent for each document */
  uint64_t applied_us[CROWD_DOCUMENTS];  /* when each document last changed */
  struct bookings *bookings;             /* owned; NULL in the other workloads */
  struct ceilings *ceilings;             /* likewise */
};

/* crowd.c */
/* Returns the request that writes this value. */
struct crowd_request *crowd_request_of(struct sim *, uint64_t value);

/* crowd_request.c */
void crowd_draw(struct sim *, struct crowd_request *);
void crowd_send(struct client *, const struct crowd_request *, bool allows_any_order);

/* crowd_check.c */
/* Returns the model of the established cluster. Its `applied` is the commit index. */
const struct model *crowd_model(struct sim *);
/* Returns the document as it was after the entry at `index`. */
struct crowd_state crowd_state_at(const struct crowd *, int document, uint64_t index);
/* The world's observer; `sim` is the struct sim. */
void crowd_check_change(void *sim, const struct model_change *);
enum crowd_verdict {
  CROWD_DECIDED,     /* the response tells the outcome */
  CROWD_UNAVAILABLE, /* this try has no effect, for a reason that has nothing to do with the documents */
  CROWD_UNKNOWN,     /* this try may have taken effect, or may yet */
  CROWD_CONTINUES,   /* a read has its response, and the request is now the write that follows it */
};
/* Returns the number in a header such as ETag, or 0. */
uint64_t crowd_header_number(const struct answer_seen *, const char *name);
bool crowd_is_unavailable(const struct answer_seen *);
enum crowd_verdict crowd_check_response(struct sim *, struct crowd_request *, const struct answer_seen *);

#endif
