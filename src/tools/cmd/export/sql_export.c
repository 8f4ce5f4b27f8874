/* Runs the steps of an export to SQL, and prints its report. */
#include "cmd/export/sql_export.h"

#include "cmd/export/export_plan.h"
#include "cmd/sqlite/library.h"
#include "cmd/whole_file.h"
#include "filter/query.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

struct sql_export {
  struct client *client;
  const struct document_options *options;
  enum export_target target;
  const char *file; /* NULL: standard output */
  struct export_plan plan;
};

/* ---- The file ---- */

/* SQLite would apply the log of the former database to the new one, and so damage it. */
static bool check_logs(const struct sql_export *e) {
  static const char *const endings[] = {"-wal", "-journal"};
  struct bytes path = {0};
  bool is_fine = true;
  for (size_t i = 0; is_fine && e->target == TARGET_SQLITE && i < sizeof endings / sizeof *endings; i++) {
    path.n = 0;
    bytes_printf(&path, "%s%s", e->file, endings[i]);
    if (access(bytes_text(&path), F_OK) == 0)
      is_fine = client_fail_on_file(e->client, bytes_text(&path),
                                    "exists, and would damage the new database. Close the program that uses "
                                    "the old one, or delete that file, or choose another name",
                                    0);
  }
  bytes_close(&path);
  return is_fine;
}

static bool check_not_the_backup(const struct sql_export *e) {
  const char *backup = e->options->backup;
  struct stat input, output;
  if (backup == NULL ||
      (strcmp(backup, "-") == 0 ? fstat(STDIN_FILENO, &input) : stat(backup, &input)) != 0 ||
      stat(e->file, &output) != 0 || input.st_dev != output.st_dev || input.st_ino != output.st_ino)
    return true;
  return client_fail_on_file(e->client, e->file, "is the backup itself; choose another name", 0);
}

/* ---- The plan ---- */

/* --allow-empty must not take a collection that the token may not read for an empty one. */
static enum outcome require_permissions(struct sql_export *e) {
  if (e->plan.chosen == NULL || e->options->backup != NULL) return OUTCOME_DONE;
  enum outcome outcome = OUTCOME_DONE;
  for (struct slice list = slice_of(e->plan.chosen), name;
       outcome == OUTCOME_DONE && query_next_item(&list, &name);)
    outcome = export_require_permission(&e->plan, e->options, name);
  return outcome;
}

/* A misspelt name, or the wrong cluster, must not give an empty export in silence. */
static bool check_collections(struct sql_export *e) {
  struct export_plan *plan = &e->plan;
  const char *among = plan->is_partial ? " among those that the token may read" : "";
  struct slice list = slice_of(plan->chosen != NULL ? plan->chosen : ""), name;
  while (plan->chosen != NULL && query_next_item(&list, &name)) {
    if (e->options->allow_empty) export_add_table(plan, name);
    if (export_find_table(plan, name) == NULL)
      return client_fail(e->client,
                         "there is no collection %.*s%s. Check the name, or add --allow-empty to get an "
                         "empty table",
                         (int)name.n, name.at, among);
  }
  if (plan->rows_n > 0 || e->options->allow_empty || e->file == NULL || access(e->file, F_OK) != 0)
    return true;
  return client_fail(e->client, "there are no documents%s. To replace the file anyway, add --allow-empty",
                     among);
}

static int compare_tables(const void *a, const void *b) {
  const struct export_table *const *x = a, *const *y = b;
  return slice_compare(slice_of_bytes(&(*x)->collection), slice_of_bytes(&(*y)->collection));
}

static bool complete_plan(struct export_plan *plan) {
  if (plan->tables.n > 0)
    qsort((void *)plan->tables.at, plan->tables.n, ARRAY_ITEM_BYTES(plan->tables.at), compare_tables);
  for (size_t i = 0; i < plan->tables.n; i++) {
    struct export_table *table = plan->tables.at[i];
    export_mark_keys(plan, table);
    if (!export_choose_columns(plan, table)) return false;
    if (table->expiring_n > 0)
      export_note(&plan->left_behind, table, "the time to live of %s document%s", GROUPED(table->expiring_n),
                  table->expiring_n == 1 ? "" : "s");
  }
  export_choose_keys(plan);
  export_choose_names(plan);
  return true;
}

static enum outcome make_plan(struct sql_export *e) {
  if (!export_check_spool(&e->plan)) return OUTCOME_FAILED;
  enum outcome outcome;
  if (e->options->backup == NULL)
    outcome = export_read_cluster(&e->plan, e->options);
  else
    outcome = export_read_file(&e->plan, e->options->backup) ? OUTCOME_DONE : OUTCOME_FAILED;
  /* A full spool stops the reading, so its error replaces that of a truncated backup. */
  if (!export_check_spool(&e->plan)) return OUTCOME_FAILED;
  if (outcome == OUTCOME_DONE) outcome = require_permissions(e);
  if (outcome != OUTCOME_DONE) return outcome;
  if (!check_collections(e)) return OUTCOME_MISSING;
  return complete_plan(&e->plan) && export_check_spool(&e->plan) ? OUTCOME_DONE : OUTCOME_FAILED;
}

/* ---- The report ---- */

static int compare_lines(const void *a, const void *b) {
  return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Brings the notes on each collection together. */
static void sort_notes(struct export_notes *notes) {
  if (notes->lines.n > 0) qsort((void *)notes->lines.at, notes->lines.n, sizeof(char *), compare_lines);
}

static void append_text_notes(const char *heading, const struct export_notes *notes, struct bytes *out) {
  if (notes->lines.n > 0) bytes_printf(out, "\n%s:\n", heading);
  for (size_t i = 0; i < notes->lines.n; i++) bytes_printf(out, "  %s\n", notes->lines.at[i]);
}

static void append_json_notes(const char *name, const struct export_notes *notes, struct bytes *out) {
  bytes_printf(out, ",\"%s\":[", name);
  for (size_t i = 0; i < notes->lines.n; i++) {
    if (i > 0) bytes_append_string(out, ",");
    name_quote(slice_of(notes->lines.at[i]), out);
  }
  bytes_append_string(out, "]");
}

static void print_report(struct sql_export *e) {
  struct export_plan *plan = &e->plan;
  struct bytes out = {0};
  export_note_conversions(plan);
  sort_notes(&plan->converted);
  sort_notes(&plan->other_forms);
  sort_notes(&plan->left_behind);
  export_note(&plan->left_behind, NULL, "the cluster's tokens and its history");
  if (plan->is_partial)
    fprintf(stderr, "coracle export: this export is partial: it has only the collections that %s\n",
            e->options->backup != NULL ? "the backup's creator could read" : "you may read");
  if (e->file != NULL && e->options->client.output == CLIENT_JSON) {
    bytes_printf(&out, "{\"documents\":%" PRIu64 ",\"tables\":%" PRIu32 ",\"revision\":%" PRIu64 "%s",
                 plan->rows_n, plan->tables.n, plan->revision, plan->is_partial ? ",\"partial\":true" : "");
    append_json_notes("converted", &plan->converted, &out);
    append_json_notes("other_forms", &plan->other_forms, &out);
    append_json_notes("left_behind", &plan->left_behind, &out);
    append_json_notes("advice", &plan->advice, &out);
    bytes_append_string(&out, "}\n");
  } else {
    bytes_printf(&out, "Exported %s document%s in %s table%s, as of revision %" PRIu64 ".\n",
                 GROUPED(plan->rows_n), plan->rows_n == 1 ? "" : "s", GROUPED(plan->tables.n),
                 plan->tables.n == 1 ? "" : "s", plan->revision);
    append_text_notes("Converted", &plan->converted, &out);
    append_text_notes("In another form", &plan->other_forms, &out);
    append_text_notes("Left behind", &plan->left_behind, &out);
    append_text_notes("For your queries", &plan->advice, &out);
  }
  fputs(bytes_text(&out), e->file != NULL ? stdout : stderr);
  bytes_close(&out);
}

/* ---- The command ---- */

static bool write_output(struct sql_export *e, const struct whole_file *file) {
  bool is_written;
  if (e->target == TARGET_SQLITE)
    is_written = export_write_sqlite(&e->plan, file->fd) && check_logs(e);
  else
    is_written = export_write_script(&e->plan, e->file != NULL ? file->fd : STDOUT_FILENO);
  progress_end(&e->plan.progress);
  return is_written && export_check_spool(&e->plan);
}

enum outcome sql_export(struct client *client, const struct document_options *options,
                        enum export_format format, const char *file_name) {
  struct sql_export e = {.client = client,
                         .options = options,
                         .target = format == FORMAT_SQLITE ? TARGET_SQLITE : TARGET_POSTGRESQL,
                         .file = file_name};
  struct whole_file file = {.fd = -1};
  const char *failure = e.target == TARGET_SQLITE ? sqlite_load() : NULL;
  if (failure != NULL) {
    client_fail(client, "%s", failure);
    return OUTCOME_FAILED;
  }
  if (e.file != NULL && !(check_not_the_backup(&e) && check_logs(&e) &&
                          whole_file_open_nameless(client, &file, e.file, options->overwrite)))
    return OUTCOME_FAILED;

  signal(SIGXFSZ, SIG_IGN); /* a limit on the size of files must not leave the temporary one behind */
  const char *chosen = options->arguments.n > 0 ? options->arguments.at[0] : options->tables;
  export_plan_open(&e.plan, client, e.target, chosen, e.file);
  enum outcome outcome = make_plan(&e);
  if (outcome == OUTCOME_DONE && !write_output(&e, &file)) outcome = OUTCOME_FAILED;
  if (outcome == OUTCOME_DONE && e.file != NULL && !whole_file_keep(client, &file)) outcome = OUTCOME_FAILED;
  if (outcome == OUTCOME_DONE)
    print_report(&e);
  else
    client_fail(client, "%s: %s", e.file != NULL ? "nothing was saved" : "the export has failed",
                client->error);
  whole_file_drop(&file);
  export_plan_close(&e.plan);
  return outcome;
}
