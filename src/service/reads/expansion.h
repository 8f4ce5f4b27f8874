/* An expansion, such as user:users, looks up the ids in a document's field in another collection. The results
 * go into the field "expanded" beside the document. Each * in a field's path gives an array with one entry
 * for each element, so that a client can match them by position. */
#ifndef CORACLE_READS_EXPANSION_H
#define CORACLE_READS_EXPANSION_H

#include "filter/query.h"
#include "reads/reading.h"

enum { EXPANSIONS_MAX = 8, EXPANSION_STARS_MAX = 4 };

struct expansion {
  struct query_field field;
  struct bytes name;       /* the field as the client wrote it, as a JSON string; owned */
  struct bytes collection; /* owned */
};

struct expansions {
  struct json_paths paths; /* the fields' paths up to their first * */
  struct expansion all[EXPANSIONS_MAX];
  size_t n;
};

/* Parses FIELD:COLLECTION,FIELD:COLLECTION. Returns NULL, and fills in the error, if the list is invalid. */
struct expansions *expansions_parse(struct slice list, struct error *);
void expansions_free(struct expansions *); /* accepts NULL */
/* Checks that the client may read all their collections. Accepts NULL. */
bool expansions_check_access(const struct expansions *, const struct exchange *, struct error *);

/* The state for expanding one document in steps. It must be all zero before the first use. */
struct expander {
  const struct expansions *expansions; /* not owned */
  bool needs_checks;                   /* with an overlay: no check of a list covers these expansions */
  size_t at;                           /* number of the current expansion */
  enum {
    EXPANDER_FINDS,   /* `finder` is looking for the fields of all expansions */
    EXPANDER_BEGINS,  /* the current expansion has written nothing yet */
    EXPANDER_ARRIVES, /* `value` is an id, or the array of a * */
    EXPANDER_MOVES,   /* the next element of the innermost array is due */
    EXPANDER_FOLLOWS, /* `within` is following the path from an element to the next * or to its end */
  } stage;
  struct json_finder *finder; /* owned; it is large, so pages without expansions have none */
  struct slice value;         /* .at is NULL if the path leads nowhere */
  size_t step;                /* how many steps of the field's rest lead to `value` */
  struct {
    struct json_values elements;
    size_t step; /* the number of the step after this array's * */
  } arrays[EXPANSION_STARS_MAX];
  size_t depth; /* number of open arrays */
  struct json_values within;
  struct bytes id; /* owned */
};

/* Begins the field "expanded" in the object that is open in the reading's text. */
void expander_begin(struct expander *, const struct expansions *, const struct store_record *,
                    struct reading *);
/* Continues that field. Returns false if the budget ran out, or if the reading has failed. */
bool expander_step(struct expander *, struct reading *, const struct exchange *, size_t *budget);
void expander_close(struct expander *);

#endif
