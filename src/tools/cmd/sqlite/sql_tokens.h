/* Splits SQL that SQLite has accepted into words, quoted texts and single other characters. */
#ifndef CORACLE_CMD_SQLITE_SQL_TOKENS_H
#define CORACLE_CMD_SQLITE_SQL_TOKENS_H

#include "base/bytes.h"

/* Takes the next token off the text, and skips comments. The token is empty at the end. */
struct slice sql_take_token(const char **sql);
/* Returns true for a keyword or a name, also a quoted one, and false for literals and operators. */
bool sql_is_word(struct slice token);
/* Returns true if the token is in the list, in any case. The list ends with NULL. */
bool sql_is_one_of(struct slice token, const char *const *words);
#define SQL_ONE_OF(token, ...) sql_is_one_of(token, (const char *const[]){__VA_ARGS__, NULL})
/* Takes one item of a list in parentheses off the text, with the comma or the parenthesis that ends it.
 * Returns true if another item follows. */
bool sql_skip_item(const char **sql);
/* Returns the token without any quotes. The caller frees it. */
char *sql_unquote(struct slice token);

#endif
