/* Says which index would make a list cheaper. */
#ifndef CORACLE_QUERY_ADVICE_H
#define CORACLE_QUERY_ADVICE_H

#include "query/scan.h"

enum advice { ADVICE_NONE, ADVICE_INDEX, ADVICE_CASELESS_INDEX /* with ?collation=caseless */ };

/* Appends the name of an index that would have saved a finished scan much of its work, such as
 * "status,created". Returns ADVICE_NONE if there is none, or the store has it already. */
enum advice advise_index(const struct scan *, const struct store *, struct bytes *name);

#endif
