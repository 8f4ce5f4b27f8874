/* The option --timeout of the commands that retry their requests (client/retry.h). */
#ifndef CORACLE_REQUESTS_TIMEOUT_OPTION_H
#define CORACLE_REQUESTS_TIMEOUT_OPTION_H

#include "terminal/options.h"

#define TIMEOUT_OPTION(offset)                                                                               \
  {                                                                                                          \
    DURATION_OPTION("timeout", offset),                                                                      \
        .initial = "30s", .min = 100, .max = DAY_MS,                                                         \
        .help = "How long to retry a request while the cluster is unavailable.",                             \
  }

#endif
