/* The problems that `coracle status --check` reports, for operators without Prometheus.
 *
 * They are the warnings of `coracle status`, and the rules of packaging/monitoring/alerts.yml that no finding
 * of a node covers. Those rules read the metrics. They have the same thresholds
 * here, but no delays, since the command remembers nothing from one run to the next.
 *
 * The command also compares the members' clocks, which no node can see.
 *
 * An alarm that cannot see must not be silent, so a node that withholds its metrics is a problem too. */
#ifndef CORACLE_CMD_PROBLEMS_H
#define CORACLE_CMD_PROBLEMS_H

#include "client/survey.h"

/* Appends one line for each problem, with its remedy. The survey must have added the path "/metrics". */
void problems_list(const struct survey *, const struct health *, uint64_t wall_ms, struct bytes *out);

#endif
