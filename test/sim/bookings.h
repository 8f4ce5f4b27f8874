/* The workload "bookings": clients of the crowd read, and then send a transaction that checks what they have
 * read. They book rooms, transfer amounts, number tickets and remove guests, some with document locks. Other
 * requests change the same documents without checks, by every way of writing.
 *
 * The log holds no checks. But each transaction writes a number of its own into a field "v", so a committed
 * document names its request, even if the response was lost.
 *
 *   bookings_model.c    all committed states, and an evaluator of reads that shares no code with the node's
 *   bookings_request.c  draws a request, and writes it as HTTP
 *   bookings_check.c    evaluates each check at its place in the log, and each response against the log */
#ifndef CORACLE_SIM_BOOKINGS_H
#define CORACLE_SIM_BOOKINGS_H

#include "crowd.h"

enum table { TABLE_BOOKINGS, TABLE_ACCOUNTS, TABLE_TICKETS, TABLE_NOTES, TABLES_N };

/* A table's documents have the ids "a", "b", ... Rooms and guests count from 0. */
enum { TABLE_ROWS = 12, ROOMS = 3, GUESTS = 4, HOURS = 12, CHECKS_MAX = 3 };

/* A committed state of one document. The documents of all tables have the same fields. */
struct row {
  uint64_t index; /* of the entry that made it */
  uint64_t value; /* the field "v"; 0: the document does not exist */
  int room, from, to, amount;
  int guest; /* the row of an account */
};

struct bookings {
  struct queue rows[TABLES_N][TABLE_ROWS]; /* of struct row, oldest first */
};

enum lookup_kind { LOOKUP_DOCUMENT, LOOKUP_LIST, LOOKUP_GROUPS };
enum lookup_order { ORDER_ID, ORDER_FROM, ORDER_AMOUNT_DOWN, ORDERS_N };
enum lookup_fields { FIELDS_ALL, FIELDS_ID, FIELDS_ROOM, FIELDS_AMOUNT, FIELDS_N }; /* each has the id too */

/* One read, as in POST /v1/reads. */
struct lookup {
  enum lookup_kind kind;
  enum table table;
  int row;                /* LOOKUP_DOCUMENT */
  unsigned rooms, guests; /* the filter allows these, a bit for each; 0: all */
  int from, to;           /* the filter wants an overlap with these hours, unless `to` is 0 */
  enum lookup_order order;
  int limit, offset; /* a limit of 0 asks for the count alone */
  int first_row;     /* the page follows the id before this one; only in the order of ids */
  bool omits_count;
  bool expands; /* the guest's account comes with each document */
  bool has_content_etag;
  enum lookup_fields fields; /* FIELDS_ALL unless has_content_etag */
};

enum expectation {
  EXPECT_SAME,      /* the result is as it was at `revision` */
  EXPECT_NOTHING,   /* no document matches */
  EXPECT_SOMETHING, /* some document matches */
  EXPECT_REVISION,  /* the document has this revision, which the client has guessed */
};

struct booking_check {
  struct lookup lookup;
  enum expectation expectation;
  uint64_t revision;
  char etag[48]; /* EXPECT_SAME: without its quotes */
};

enum booking_purpose {
  PURPOSE_BOOK,
  PURPOSE_TRANSFER,
  PURPOSE_NUMBER,
  PURPOSE_REMOVE_GUEST,
  PURPOSE_REPORT,  /* any checks, and any write */
  PURPOSE_CONFIRM, /* checks alone */
  PURPOSE_DISTURB, /* a write without checks */
};

struct booking_request {
  enum booking_purpose purpose;
  uint64_t value;
  bool is_reading; /* the transaction is drawn when the read has its response */
  struct booking_check checks[CHECKS_MAX];
  size_t checks_n;
  size_t first_check; /* its position among the operations; the other checks follow it */
  uint64_t index;     /* of the entry in which the transaction took effect; 0: none so far */
  bool is_refused;    /* the client was told that it has no effect */
  uint64_t lock;      /* the response's number for the read's document locks; 0: it has asked for none */
  const char *method;
  struct bytes target, body; /* owned */
  uint64_t if_match;         /* a revision; 0: no condition */
  bool is_ndjson;
};

/* bookings_model.c */
extern const char *const table_names[TABLES_N];
/* The field that stands for a document in the text of a result. "v" stands for all fields. */
extern const char *const shown_fields[FIELDS_N];
struct bookings *bookings_new(void);
void bookings_free(struct bookings *);
/* Returns the document as it was after the entry at `index`. */
struct row bookings_row_at(const struct bookings *, enum table, int row, uint64_t index);
/* Appends all that the read shows after the entry at `index`. Returns how many documents match. */
int bookings_evaluate(const struct bookings *, const struct lookup *, uint64_t index, struct bytes *out);
bool bookings_check_holds(const struct bookings *, const struct booking_check *, uint64_t index);

/* bookings_request.c */
void bookings_draw(struct sim *, struct crowd_request *);
/* Replaces the read by its transaction. The checks have the read's revision and ETags. */
void bookings_draw_transaction(struct sim *, struct crowd_request *);
void bookings_send(struct client *, const struct crowd_request *, bool allows_any_order);
void booking_request_free(struct booking_request *);

/* bookings_check.c */
/* The world's observer; `sim` is the struct sim. */
void bookings_check_change(void *sim, const struct model_change *);
enum crowd_verdict bookings_check_response(struct sim *, struct crowd_request *, const struct answer_seen *);

#endif
