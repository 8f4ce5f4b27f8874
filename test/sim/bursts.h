/* The clients and faults of the workloads "references" (references.c), "serial" (serial_ids.c), "upserts"
 * (upserts.c) and "changes" (keyed_changes.c).
 *
 * Requests come in bursts, a few events apart, so they meet each other in the leader's queue and log. In the
 * middle of some bursts the leader dies, is cut off, or hands over. Some clients hang up before their
 * response. A request with an idempotency key is repeated until it is decided.
 *
 * Each written document has a new value in its field "v". An atomic request that was refused must never store
 * its values. */
#ifndef CORACLE_SIM_BURSTS_H
#define CORACLE_SIM_BURSTS_H

#include "faults.h"
#include "world_model.h"

#include <jansson.h>

#define COLLECTIONS "/v1/collections/"
#define SENDS_NDJSON "Content-Type: application/x-ndjson\r\n"

enum { BURST_CALLS_MAX = 24 };

struct burst_call {
  /* The workload sets these. */
  const char *method; /* NULL: this call is free */
  struct bytes target, headers, body;
  bool is_atomic; /* it may get an idempotency key */
  bool needs_key; /* it always gets one, although it is not atomic */
  int kind;       /* the workload's own, as are the notes; 0 for backups and restores */
  uint64_t notes[2];

  uint64_t asked_index;            /* the last committed entry when it was first sent */
  uint64_t first_value, end_value; /* of its documents */
  bool has_key, is_backup, is_restore, is_open;
  struct client client;
  uint64_t give_up_ms;
};

struct bursts {
  struct sim *sim;
  void *workload;
  void (*draw)(void *workload, struct burst_call *);
  /* Gets each response below 500. `body` is NULL unless that is one JSON value. */
  void (*check)(void *workload, struct burst_call *, int status, json_t *body);
  const char *const *refusals;  /* the problem codes that may come, up to a NULL */
  unsigned late_faults_percent; /* for long requests: faults also strike while the clients only wait */
  void (*rest)(void *workload); /* lets time pass after each burst; may be NULL */
  bool may_lack_room_for_keys;  /* a keyed write may get 503 without a fault */

  const struct model *model;
  struct burst_call calls[BURST_CALLS_MAX];
  bool is_calm;                  /* there are no faults, so every request must be decided */
  uint64_t turn_us, turns_n;     /* the time of the last turn, and how many there were at that time */
  struct bytes backup;           /* the newest that a client has got */
  struct ledger stored, refused; /* sets of values */
};

/* Forms the cluster. */
void bursts_begin(struct bursts *);
/* Sends bursts under faults, heals all, and sends some more. */
void bursts_run(struct bursts *, int bursts_n);
void bursts_close(struct bursts *);

/* Asks the leader while all is calm. Returns the body, which the caller frees. */
json_t *bursts_ask(struct bursts *, const char *method, const char *target, const char *body, int *status);
/* Draws a backup, or the restore of an earlier one. */
void bursts_draw_backup(struct bursts *, struct burst_call *);
/* Makes the call a restore. The caller adds its body. */
void bursts_set_restore(struct burst_call *);
/* Tells of a committed document with this value. */
void bursts_note_stored(struct bursts *, uint64_t value);
bool burst_call_has_code(struct burst_call *, const char *code); /* also in a nested problem or a line */
_Noreturn void burst_call_fail(struct burst_call *, const char *what);

/* Returns 0 unless the field is a number. */
static inline uint64_t number_in(json_t *object, const char *field) {
  return (uint64_t)json_number_value(json_object_get(object, field));
}

#endif
