/* The text of a statement for `coracle sql`, and its parameters. Only SQLite parses it. This file looks at
 * single tokens: for the words that may name a collection, and for the few forms that SQLite would take in
 * another sense than other databases do. A function that returns false has left a message in client->error.
 */
#ifndef CORACLE_CMD_SQL_STATEMENT_H
#define CORACLE_CMD_SQL_STATEMENT_H

#include "base/array.h"
#include "client/client.h"
#include "cmd/sqlite/library.h"

/* A name before an operator, which is wrong for some types of fields; see slips.h. */
struct sql_use {
  char *name; /* owned */
  enum sql_use_kind {
    SQL_ADDED,             /* before + or - */
    SQL_DIVIDEND,          /* before % */
    SQL_BESIDE_OTHER_TIME, /* compared with a time that is not in ISO's form */
  } kind;
};

struct sql_statement {
  struct client *client;
  const char *text;                          /* not owned */
  const struct option_arguments *parameters; /* each is NAME=VALUE; not owned */

  /* The rest is set by statement_scan(). */
  ARRAY_OF(char *) words;   /* keywords and names, without their quotes; owned */
  struct bytes collections; /* the words that a collection could have as its name, with commas */
  struct bytes collated;    /* the text to run, in which each time has the collation of functions.h */
  ARRAY_OF(struct sql_use) uses;
  bool divides;
  bool quotes_boolean; /* as in paid = 'true' */
};

/* Returns false unless the text is one query. */
bool statement_scan(struct sql_statement *);
void statement_close(struct sql_statement *);

/* The first function ignores case. */
bool statement_has_word(const struct sql_statement *, struct slice);
bool statement_has_exact_word(const struct sql_statement *, struct slice);
bool statement_has_use(const struct sql_statement *, struct slice name, enum sql_use_kind);

/* A literal, or the value of a parameter. */
struct sql_constant {
  struct slice text; /* without the quotes around it */
  bool is_number;
};
/* The token is a parameter's name, or else any token. One that is no constant gives an empty text. */
struct sql_constant statement_read_constant(const struct sql_statement *, bool is_parameter,
                                            struct slice token);

/* Returns false unless each parameter has one value, and each value a parameter. */
bool statement_bind(const struct sql_statement *, sqlite3_stmt *);

#endif
