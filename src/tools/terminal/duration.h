/* Durations as options take them: 500ms, 90s, 30m, 24h or 7d. A number without a unit means seconds. */
#ifndef CORACLE_TERMINAL_DURATION_H
#define CORACLE_TERMINAL_DURATION_H

#include "base/bytes.h"

#define SECOND_MS UINT64_C(1000)
#define DAY_MS (86400 * SECOND_MS)

/* Returns false if the text has another form, or if the milliseconds overflow. */
bool duration_parse(const char *text, uint64_t *ms);
/* Appends the duration in the largest unit that divides it. */
void duration_append(struct bytes *out, uint64_t ms);

#endif
