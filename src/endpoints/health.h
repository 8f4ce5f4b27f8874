/* Evaluates the cluster's health for GET /v1/cluster. */
#ifndef CORACLE_ENDPOINTS_HEALTH_H
#define CORACLE_ENDPOINTS_HEALTH_H

#include "api/api.h"
#include "auth/grants.h"

/* The inputs that the view lacks. Findings quote them, so they hold only values that the client may see. */
struct health_facts {
  const char *writes_refused; /* why this leader rejects writes; NULL if it accepts them, or does not lead */
  uint64_t data_bytes;        /* size of all documents; 0 if the client may not see all collections */
  uint64_t data_bytes_max;    /* this node's --max-data-bytes; 0 means no limit */
  uint64_t token_expiry_s;    /* seconds until the next token expires; 0 if no token does */
  enum right anyone;          /* the right of requests without a token */
  bool is_reachable;          /* other hosts can reach this node's HTTP port */
};

/* Appends the field `health` to the JSON object that is open in `out`. */
void health_append(struct bytes *out, const struct api_view *, const struct health_facts *);

/* Returns the public code for a voter's problem, such as "disk_full", or NULL if the state is no problem. */
const char *health_problem_code(enum api_voter_state);

#endif
