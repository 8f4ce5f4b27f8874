#include "cmd/sql/slips.h"

#include <ctype.h>

#include "cmd/sql/functions.h"
#include "cmd/sqlite/sql_tokens.h"
#include "json/text.h"

struct token {
  struct slice text;
  size_t opening; /* the position of the parenthesis that it closes or stands in; 0 outside of any */
};

struct left_operand {
  enum { OPERAND_OTHER, OPERAND_NAME, OPERAND_TIME, OPERAND_FORMATTED } kind;
  struct slice name;
};

struct alias {
  char *name; /* owned */
  struct left_operand operand;
};

struct scan {
  struct sql_statement *statement;
  ARRAY_OF(struct token) tokens; /* the first is the statement's keyword */
  ARRAY_OF(struct alias) aliases;
};

static struct slice text_at(const struct scan *s, size_t at) {
  return at < s->tokens.n ? s->tokens.at[at].text : slice_of("");
}

/* Returns the name of the function whose parenthesis the token closes or stands in, or some other token. */
static struct slice function_around(const struct scan *s, size_t at) {
  const size_t opening = s->tokens.at[at].opening;
  return opening > 0 ? text_at(s, opening - 1) : slice_of("");
}

/* Returns the literal or parameter that begins at this token. It is empty for any other token. */
static struct sql_constant constant_at(const struct scan *s, size_t at) {
  const bool is_parameter = slice_is(text_at(s, at), ":");
  return statement_read_constant(s->statement, is_parameter, text_at(s, at + is_parameter));
}

/* ---- Operands ---- */

static struct left_operand operand_before(const struct scan *s, size_t at) {
  /* The least and the greatest value have the type of their field. */
  do at--;
  while (slice_is(text_at(s, at), ")") && SQL_ONE_OF(function_around(s, at), "min", "max"));

  const struct slice token = text_at(s, at);
  if (slice_is(token, ")")) {
    const struct slice function = function_around(s, at);
    if (SQL_ONE_OF(function, "date", "datetime")) return (struct left_operand){.kind = OPERAND_TIME};
    return (struct left_operand){.kind =
                                     SQL_ONE_OF(function, "strftime") ? OPERAND_FORMATTED : OPERAND_OTHER};
  }
  const bool is_parameter = at > 0 && slice_is(text_at(s, at - 1), ":");
  if (SQL_ONE_OF(token, "CURRENT_DATE", "CURRENT_TIMESTAMP") ||
      sql_is_time(constant_at(s, at - is_parameter).text))
    return (struct left_operand){.kind = OPERAND_TIME};
  return (struct left_operand){sql_is_word(token) && !is_parameter ? OPERAND_NAME : OPERAND_OTHER, token};
}

/* Notes the token if it names a result column that is one operand, as in SELECT date(added) AS day. */
static void note_alias(struct scan *s, size_t at) {
  if (!sql_is_word(text_at(s, at)) || !SQL_ONE_OF(text_at(s, at + 1), ",", "FROM", ")")) return;
  const size_t end = at - SQL_ONE_OF(text_at(s, at - 1), "AS");
  size_t begin = slice_is(text_at(s, end - 1), ")") ? s->tokens.at[end - 1].opening - 1 : end - 1;
  while (slice_is(text_at(s, begin - 1), ".")) begin -= 2;
  begin -= slice_is(text_at(s, begin - 1), ":");
  if (SQL_ONE_OF(text_at(s, begin - 1), "SELECT", "DISTINCT", ","))
    *ARRAY_PUSH(s->aliases) = (struct alias){sql_unquote(text_at(s, at)), operand_before(s, end)};
}

/* Returns what the name stands for, or OPERAND_OTHER if it is no alias. */
static struct left_operand find_alias(const struct scan *s, const char *name) {
  for (size_t i = 0; i < s->aliases.n; i++)
    if (strcasecmp(s->aliases.at[i].name, name) == 0) return s->aliases.at[i].operand;
  return (struct left_operand){.kind = OPERAND_OTHER};
}

/* Returns the operand behind all aliases. Scopes are not known, so each name on the way may be a field. */
static struct left_operand follow_aliases(struct scan *s, struct left_operand operand,
                                          const enum sql_use_kind *use) {
  enum { DEPTH_MAX = 8 }; /* aliases can form a circle, as in SELECT day AS day */
  for (size_t depth = 0; operand.kind == OPERAND_NAME && depth < DEPTH_MAX; depth++) {
    char *name = sql_unquote(operand.name);
    operand = find_alias(s, name);
    if (use != NULL)
      *ARRAY_PUSH(s->statement->uses) = (struct sql_use){name, *use};
    else
      free(name);
  }
  return operand;
}

static struct left_operand add_use(struct scan *s, struct left_operand operand, enum sql_use_kind kind) {
  return follow_aliases(s, operand, &kind);
}

/* ---- The forms ---- */

/* SQLite would compute with the year alone. */
static bool check_addition(struct scan *s, size_t at) {
  return add_use(s, operand_before(s, at), SQL_ADDED).kind != OPERAND_TIME ||
         client_fail(s->statement->client,
                     "SQLite cannot add to a time, or subtract from it. " SQL_TIME_ARITHMETIC);
}

/* Returns true for a text such as 2026-3-1 or 'now'. A year or a month compares rightly as it is. */
static bool is_time_in_other_form(struct slice text) {
  const bool is_month = text.n == strlen("2026-03") && text.at[strlen("2026")] == '-';
  if (SQL_ONE_OF(text, "now", "today", "yesterday", "tomorrow")) return true;
  return text.n > strlen("2026") && isdigit((unsigned char)text.at[0]) && !is_month && !sql_is_time(text);
}

static bool check_compared(struct scan *s, struct left_operand operand, struct sql_constant constant) {
  struct client *client = s->statement->client;
  const struct left_operand meant = follow_aliases(s, operand, NULL);
  if (constant.is_number && (meant.kind == OPERAND_TIME || meant.kind == OPERAND_FORMATTED))
    return client_fail(client,
                       "a date and the result of strftime() are text, which equals no number, and is greater "
                       "than each. Write CAST(strftime('%%Y', x) AS INTEGER), or compare with text");
  if (!is_time_in_other_form(constant.text)) return true;
  add_use(s, operand, SQL_BESIDE_OTHER_TIME);
  return meant.kind != OPERAND_TIME ||
         client_fail(client, "a time is compared with '%.*s', which is no ISO time. " SQL_TIME_FORM,
                     (int)smaller_of(constant.text.n, 40), constant.text.at);
}

static bool is_in_comparison(struct slice token) {
  return SQL_ONE_OF(token, "<", ">", "=", "!", "NOT", "BETWEEN", "IN");
}

/* Checks the constant behind the operator, and those of a list or of BETWEEN. */
static bool check_comparison(struct scan *s, size_t at) {
  const struct left_operand operand = operand_before(s, at);
  while (is_in_comparison(text_at(s, at))) at++;
  const bool is_list = SQL_ONE_OF(text_at(s, at - 1), "IN"),
             is_range = SQL_ONE_OF(text_at(s, at - 1), "BETWEEN");
  at += is_list;
  for (size_t n = 1; check_compared(s, operand, constant_at(s, at)); n++) {
    at += 1 + slice_is(text_at(s, at), ":");
    const struct slice separator = text_at(s, at++);
    if (!(is_list && slice_is(separator, ",")) && !(is_range && n == 1 && SQL_ONE_OF(separator, "AND")))
      return true;
  }
  return false;
}

/* A time function gives NULL for a modifier such as '-1 week'. */
static bool check_modifier(const struct scan *s, size_t at) {
  if (!SQL_ONE_OF(function_around(s, at), "date", "time", "datetime", "julianday", "strftime", "unixepoch"))
    return true;
  const struct slice text = constant_at(s, at).text;
  size_t n = 0;
  while (n < text.n && strchr("+-.0123456789", text.at[n]) != NULL) n++;
  if (n == 0 || n == text.n) return true;

  struct slice unit = json_trim((struct slice){text.at + n, text.n - n});
  if (unit.n == 0 || !isalpha((unsigned char)unit.at[0]) || sql_is_time(text)) return true;
  unit.n -= tolower((unsigned char)unit.at[unit.n - 1]) == 's';
  const bool has_space = text.at[n] == ' ';
  return (has_space && SQL_ONE_OF(unit, "second", "minute", "hour", "day", "month", "year")) ||
         client_fail(
             s->statement->client,
             "SQLite does not know '%.*s'. Write a number, a space, and seconds, minutes, hours, days, "
             "months or years",
             (int)smaller_of(text.n, 40), text.at);
}

static bool check_token(struct scan *s, size_t at) {
  const struct slice token = text_at(s, at);
  if (slice_is(token, "%")) add_use(s, operand_before(s, at), SQL_DIVIDEND);
  if (SQL_ONE_OF(token, "+", "-") && !slice_is(text_at(s, at + 1), ">")) return check_addition(s, at);
  if (is_in_comparison(token) && !is_in_comparison(text_at(s, at - 1))) return check_comparison(s, at);
  return !slice_is(text_at(s, at - 1), ",") || check_modifier(s, at);
}

bool slips_find(struct sql_statement *statement) {
  struct scan s = {.statement = statement};
  const char *rest = statement->text;
  size_t opening = 0;
  for (struct slice token; (token = sql_take_token(&rest)).n > 0;) {
    *ARRAY_PUSH(s.tokens) = (struct token){token, opening};
    if (slice_is(token, "(")) opening = s.tokens.n - 1;
    if (slice_is(token, ")")) opening = s.tokens.at[opening].opening;
  }

  for (size_t at = 2; at < s.tokens.n; at++) note_alias(&s, at);
  bool passes = true;
  for (size_t at = 1; at < s.tokens.n && passes; at++) passes = check_token(&s, at);
  for (size_t i = 0; i < s.aliases.n; i++) free(s.aliases.at[i].name);
  ARRAY_CLOSE(s.aliases);
  ARRAY_CLOSE(s.tokens);
  return passes;
}
