#include "csv/sql_dump.h"

#include "json/text.h"

enum { BYTES_TRIED = 32 * 1024 };

static bool begins_with(struct slice text, const char *words) {
  const size_t n = strlen(words);
  return text.n >= n && slice_is_caseless((struct slice){text.at, n}, words);
}

static const char *find(struct slice text, const char *words) {
  return text.n > 0 ? memmem(text.at, text.n, words, strlen(words)) : NULL;
}

/* Returns the text from its first statement on. The commands of psql and mysql's hints count as comments. */
static struct slice skip_comments(struct slice text) {
  for (text = json_trim(text);; text = json_trim(text)) {
    const bool is_block = begins_with(text, "/*");
    if (!is_block && !begins_with(text, "--") && !begins_with(text, "\\") && !begins_with(text, ";"))
      return text;
    const char *const terminator = is_block ? "*/" : "\n", *end = find(text, terminator);
    if (end == NULL) return (struct slice){0};
    end += strlen(terminator);
    text = (struct slice){end, text.n - (size_t)(end - text.at)};
  }
}

static bool begins_statement_of_table(struct slice line) {
  return begins_with(line, "CREATE TABLE ") || begins_with(line, "CREATE VIRTUAL TABLE ") ||
         begins_with(line, "INSERT INTO ");
}

/* A header may begin like a statement too, as in "Set number;Name". So some line must also create or fill a
 * table.
 */
static bool has_statements(struct slice text) {
  static const char *const verbs[] = {"PRAGMA ", "BEGIN",   "START ", "SET ",
                                      "CREATE ", "INSERT ", "DROP ",  "USE "};
  bool has_verb = false;
  text = skip_comments(text);
  for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
    if (begins_with(text, verbs[i])) has_verb = true;
  if (!has_verb || find(text, "(") == NULL) return false;
  while (!begins_statement_of_table(text)) {
    const char *end = find(text, "\n");
    if (end == NULL) return false;
    text = (struct slice){end + 1, text.n - (size_t)(end + 1 - text.at)};
  }
  return true;
}

enum sql_dump sql_dump_recognise(struct slice file) {
  const struct slice text = {file.at, smaller_of(file.n, BYTES_TRIED)};
  /* pg_dump's formats "custom" and "tar". */
  if (begins_with(text, "PGDMP\x01") || (begins_with(text, "toc.dat") && find(text, "PGDMP\x01") != NULL))
    return SQL_DUMP_POSTGRESQL_ARCHIVE;
  /* These programs sign their dumps in the first comments. The first table may come much later. */
  const struct slice statements = skip_comments(text);
  const struct slice comments = {text.at, statements.n > 0 ? (size_t)(statements.at - text.at) : text.n};
  if (find(comments, "-- PostgreSQL database") != NULL || find(comments, SQL_DUMP_CORACLE_MARK) != NULL)
    return SQL_DUMP_POSTGRESQL;
  if (find(comments, "-- MySQL dump") != NULL || find(comments, "-- MariaDB dump") != NULL ||
      find(comments, "-- phpMyAdmin SQL Dump") != NULL)
    return SQL_DUMP_MYSQL;
  if (!has_statements(text)) return SQL_DUMP_NONE;
  if (begins_with(statements, "PRAGMA ")) return SQL_DUMP_SQLITE; /* its rows may have the words below */
  if (find(text, ") ENGINE=") != NULL) return SQL_DUMP_MYSQL;

  /* A script for psql may have lost its comments. */
  const bool has_postgresql_setting =
      begins_with(statements, "SET client_encoding") || begins_with(statements, "SET statement_timeout");
  const bool has_postgresql_table =
      find(text, "CREATE TABLE public.") != NULL || find(text, " FROM stdin;\n") != NULL;
  return has_postgresql_setting || has_postgresql_table ? SQL_DUMP_POSTGRESQL : SQL_DUMP_SQLITE;
}

bool sql_dump_is_cut_off(struct slice file) {
  enum { EDGE_BYTES = 512 };
  const size_t n = smaller_of(file.n, EDGE_BYTES);
  const struct slice head = {file.at, n}, tail = {file.at + file.n - n, n};
  /* Users may have appended statements of their own. */
  if (find(head, "-- PostgreSQL database") != NULL) return find(file, " dump complete") == NULL;
  if (find(head, SQL_DUMP_CORACLE_MARK) != NULL) return find(file, "\nCOMMIT;") == NULL;
  if (!begins_with(head, "PRAGMA foreign_keys=OFF;") || find(head, "BEGIN TRANSACTION;") == NULL)
    return false;
  return find(file, "COMMIT;") == NULL || find(tail, "\nROLLBACK; -- due to errors") != NULL;
}

bool sql_dump_lacks_tables(struct slice file) {
  for (size_t at = 0; at < file.n; at++)
    if (begins_with((struct slice){file.at + at, file.n - at}, "CREATE ")) return false;
  return true;
}
