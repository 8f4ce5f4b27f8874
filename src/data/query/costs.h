/* The prices by which lists, searches and groups choose their plans. A cost of 1 is about a nanosecond.
 * No answer depends on them. Constants that end in _UNITS are something else: they divide work into turns. */
#ifndef CORACLE_QUERY_COSTS_H
#define CORACLE_QUERY_COSTS_H

#include "base/simulated.h"

TUNABLE(COST_SCANNED, 48, 12, 4096);    /* reading a document in a scan of the collection */
TUNABLE(COST_MEMBER, 96, 12, 4096);     /* through an intersection, whose order is mostly that of memory */
TUNABLE(COST_DOCUMENT, 144, 12, 4096);  /* through an index */
TUNABLE(COST_CANDIDATE, 256, 12, 4096); /* through a search */
TUNABLE(COST_GROUPING, 48, 1, 4096);    /* adding it to its groups */
TUNABLE(COST_SORTING, 256, 1, 4096);    /* sorting it into a page */

TUNABLE(COST_RANGE, 192, 1, 256); /* searching a tree for the start of a range */
TUNABLE(COST_KEY, 16, 1, 32);     /* testing a key against the filters */
TUNABLE(COST_ENTRY, 12, 1, 32);   /* counting or summing an entry without its document */
TUNABLE(COST_MARK, 3, 1, 8);      /* adding an entry to an intersection, or skipping it as no member */
TUNABLE(COST_BIT, 1, 1, 8);       /* counting an entry of a leaf if it is a member */

TUNABLE(COST_POSTING, 3, 1, 256); /* reading a posting of a search index */
TUNABLE(COST_SCORE, 24, 1, 64);   /* scoring a candidate, and looking it up in an intersection */
TUNABLE(COST_LOCATE, 32, 1, 256); /* finding a document in a search index */
TUNABLE(COST_WALKED, 96, 1, 256); /* the same, after taking it from a source in the list's order */
TUNABLE(COST_WORD, 32, 1, 64);    /* reading a word of a text for phrases */

TUNABLE(WASTED_DOCUMENTS_MIN, 128, 1, 128); /* a walk reads so many in vain before it starts again */
TUNABLE(SKIPPED_PERCENT, 11, 1, 100);       /* a walk counts a failed key as this part of a document */

enum {
  NUMBERS_PER_COST = 170, /* clearing and reading a bitmap for so many documents costs 1 */
  KEYS_PER_EXAMINED = 16, /* so many keys count as a document for the limit of checks; users rely on it */
};

/* Each switch turns off a technique that rests on estimates, and so may examine more documents in rare cases.
 */
enum plan_switch {
  NO_KEY_FILTER = 1 << 0,
  NO_SKIP = 1 << 1, /* from value to value of a field */
  NO_INTERSECTION = 1 << 2,
  NO_OFFSET_SEARCH = 1 << 3,
  NO_WORDS_FOR_CONTAINS = 1 << 4,
  NO_TOTALS_IN_KEYS = 1 << 5,
  NO_ESTIMATES = 1 << 6,      /* of ties, runs and independent conditions */
  ONLY_RANGES = (1 << 7) - 1, /* all of the above */
  NO_COLUMNS = 1 << 7,        /* see query/leaf_scan.h; this one changes only the time */
  NO_ADVICE = 1 << 8,         /* only for tests; it stays the last */
};

#endif
