/* Counts requests by route, method and status, with their durations. Counting takes only a few additions. */
#ifndef CORACLE_API_COUNTERS_H
#define CORACLE_API_COUNTERS_H

#include "api/route.h"

/* The HTTP statuses that have their own counter. Any other status counts as STATUS_OTHER. */
/* clang-format off */
#define STATUSES(X) \
  X(101) \
  X(200) X(201) X(202) X(204) X(206) \
  X(304) X(307) X(308) \
  X(400) X(401) X(403) X(404) X(405) X(406) X(408) X(409) X(410) X(411) X(412) X(413) X(414) X(415) X(416) \
  X(417) X(421) X(422) X(426) X(428) X(429) X(431) \
  X(500) X(501) X(502) X(503) X(504) X(505) X(507)
#define STATUS_INDEX(status) STATUS_##status,
enum status_index { STATUS_OTHER, STATUSES(STATUS_INDEX) STATUSES_N };
/* clang-format on */

struct route_counters {
  uint64_t responses[STATUSES_N];
  struct histogram durations;
};

struct api_requests {
  const struct api_routes *routes;
  uint64_t without_token; /* number of requests that were allowed without a token, although tokens exist */
  size_t rows_n;
  /* Row 0 counts requests without a route. Then each route has two rows: for its own method, and for HEAD. */
  struct route_counters rows[];
};

#endif
