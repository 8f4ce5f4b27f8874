/* Frameworks put parentheses around every part. None of the accepted forms changes its meaning by them, so
 * they are skipped. */
#include "cmd/sqlite/index_sql.h"

#include "cmd/sqlite/sql_tokens.h"

/* A stretch of SQL that ends before the end of its text. */
struct stretch {
  const char *at, *end;
};

static struct slice take_token(struct stretch *sql) {
  while (sql->at < sql->end) {
    const struct slice token = sql_take_token(&sql->at);
    if (token.at < sql->end && !slice_is(token, "(") && !slice_is(token, ")")) return token;
  }
  return slice_of("");
}

/* Takes the next token only if it is that word. */
static bool take_word(struct stretch *sql, const char *word) {
  struct stretch rest = *sql;
  if (!slice_is_caseless(take_token(&rest), word)) return false;
  *sql = rest;
  return true;
}

/* Takes `column` or `table.column`. Returns NULL for anything else. */
static struct sql_column *take_column(const struct sql_table *table, struct stretch *sql) {
  struct slice token = take_token(sql);
  while (take_word(sql, ".")) token = take_token(sql);
  if (!sql_is_word(token)) return NULL;
  char *name = sql_unquote(token);
  struct sql_column *column = catalog_find_column(table, name);
  free(name);
  return column;
}

static const char *find_keys(const char *sql) {
  struct slice token;
  do token = sql_take_token(&sql);
  while (token.n > 0 && !slice_is(token, "("));
  return sql;
}

struct sql_column *index_sql_folded_column(const struct sql_table *table, const char *sql, size_t position) {
  sql = find_keys(sql);
  for (size_t i = 0; i < position; i++) sql_skip_item(&sql);
  struct stretch key = {sql, sql};
  sql_skip_item(&key.end);

  if (!take_word(&key, "lower") && !take_word(&key, "upper")) return NULL;
  struct sql_column *column = take_column(table, &key);
  if (!take_word(&key, "ASC")) take_word(&key, "DESC");
  take_word(&key, ",");
  return take_token(&key).n == 0 ? column : NULL;
}

/* Takes `a IS NOT NULL`, `a NOT NULL`, `a NOTNULL` or `NOT a IS NULL`, and returns the column, or NULL. */
static struct sql_column *take_not_null(const struct sql_table *table, struct stretch *sql) {
  const bool is_negated = take_word(sql, "NOT");
  struct sql_column *column = take_column(table, sql);
  if (is_negated) {
    /* The reach of NOT depends on the parentheses, so no other condition may follow. */
    return take_word(sql, "IS") && take_word(sql, "NULL") && !take_word(sql, "AND") ? column : NULL;
  }
  if (take_word(sql, "NOTNULL")) return column;
  take_word(sql, "IS");
  return take_word(sql, "NOT") && take_word(sql, "NULL") ? column : NULL;
}

bool index_sql_only_skips_nulls(const struct sql_table *table, const char *sql,
                                struct sql_column *const *columns, size_t n) {
  sql = find_keys(sql);
  while (sql_skip_item(&sql)) continue;
  struct stretch condition = {sql, sql + strlen(sql)};
  if (!take_word(&condition, "WHERE")) return false;
  do {
    const struct sql_column *column = take_not_null(table, &condition);
    bool is_key = false;
    for (size_t i = 0; i < n; i++) is_key = is_key || columns[i] == column;
    if (!is_key) return false;
  } while (take_word(&condition, "AND"));
  return take_token(&condition).n == 0;
}
