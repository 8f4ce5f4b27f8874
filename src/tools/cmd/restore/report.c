/* Prints the response to a restore: the counts, the outcomes of declarations and tokens, and the warnings. */
#include "base/shell_word.h"
#include "client/reply.h"
#include "cmd/restore/restore.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <stdio.h>

enum { REJECTIONS_SHOWN_MAX = 20 };

/* How to report the tokens, schemas or searches that have one outcome. A list ends with a NULL outcome. */
struct outcome_text {
  const char *outcome; /* as JSON */
  const char *heading, *advice;
};

static const struct outcome_text TOKEN_TEXTS[] = {
    {"\"added\"", "Tokens added",
     "If you removed one of these since the backup, it works again; run 'coracle token remove NAME'.\n"},
    {"\"replaced\"", "Tokens replaced by those of the backup", ""},
    {"\"renewed\"", "Tokens kept, because they are newer than the backup", ""},
    {"\"expired\"", "Tokens skipped, because they have expired", ""},
    {0},
};

static const struct outcome_text SCHEMA_TEXTS[] = {
    {"\"added\"", "Schemas added", ""},
    {"\"replaced\"", "Schemas replaced by those of the backup", ""},
    {"\"kept\"", "Schemas kept, although the backup has others",
     "To replace them, use --existing replace.\n"},
    {0},
};

static const struct outcome_text SEARCH_TEXTS[] = {
    {"\"added\"", "Searches added", ""},
    {"\"replaced\"", "Searches replaced by those of the backup", ""},
    {"\"kept\"", "Searches kept, although the backup has others",
     "To replace them, use --existing replace.\n"},
    {0},
};

static const struct outcome_text REFERENCE_TEXTS[] = {
    {"\"added\"", "References added", ""},
    {"\"replaced\"", "References replaced by those of the backup", ""},
    {"\"kept\"", "References kept, although the backup has others",
     "To replace them, use --existing replace.\n"},
    {0},
};

void restore_append_with_options(const char *text, struct bytes *out) {
  static const struct {
    const char *parameter, *option;
  } names[] = {
      {"use existing=replace", "use --existing replace"},
      {"use existing=keep", "use --existing keep"},
      {"leave out tokens=true", "leave out --tokens"},
      {"use same_ids=true", "use --same-ids"},
      {"use edited=true", "use --edited"},
  };
  const size_t names_n = sizeof names / sizeof *names;
  while (*text != '\0') {
    size_t i = 0;
    while (i < names_n && strncmp(text, names[i].parameter, strlen(names[i].parameter)) != 0) i++;
    if (i < names_n) {
      bytes_append_string(out, names[i].option);
      text += strlen(names[i].parameter);
    } else {
      bytes_append(out, text++, 1);
    }
  }
}

static bool has_name(struct json_cursor members, struct slice wanted) {
  for (struct slice name, value; json_next_member(&members, &name, &value);)
    if (json_strings_equal(name, wanted)) return true;
  return false;
}

/* Appends the content of a JSON string. */
static void append_printable(struct slice quoted, struct bytes *out) {
  struct bytes text = {0};
  json_decode(quoted, &text);
  printable_append_slice(out, slice_of_bytes(&text));
  bytes_close(&text);
}

/* Appends the content of a string field, which may have a user's text. */
static void append_field(struct slice object, const char *name, struct bytes *out) {
  struct bytes text = {0};
  terminal_show(text_of(object, name, &text), SIZE_MAX, out);
  bytes_close(&text);
}

/* Appends one line per outcome (added, replaced, ...), with the names that have it and are not `left_out`. */
static void append_outcomes(struct json_cursor outcomes, const struct outcome_text *kinds,
                            struct json_cursor left_out, struct bytes *out) {
  for (const struct outcome_text *kind = kinds; kind->outcome != NULL; kind++) {
    const size_t begin = out->n;
    struct slice name, value;
    for (struct json_cursor rest = outcomes; json_next_member(&rest, &name, &value);) {
      if (!slice_is(value, kind->outcome) || has_name(left_out, name)) continue;
      if (out->n == begin)
        bytes_printf(out, "%s: ", kind->heading);
      else
        bytes_append_string(out, ", ");
      append_printable(name, out);
    }
    if (out->n > begin) bytes_printf(out, "\n%s", kind->advice);
  }
}

static void append_rejection(struct slice rejection, struct bytes *out) {
  struct bytes id = {0}, detail = {0};
  append_field(rejection, "id", &id);
  append_field(rejection, "detail", &detail);
  bytes_printf(out, "  line %" PRIu64 ", ", number_of(rejection, "line"));
  append_field(rejection, "collection", out);
  bytes_printf(out, "%s%s: ", id.n > 0 ? "/" : "", bytes_text(&id));
  restore_append_with_options(bytes_text(&detail), out);
  bytes_append_string(out, "\n");
  bytes_close(&id);
  bytes_close(&detail);
}

/* Lists the lines that the cluster has rejected on standard error, and sets client->error. */
static void report_rejections(struct client *client, const struct restore_options *options,
                              struct slice answer) {
  const uint64_t rejected = number_of(answer, "rejected");
  struct bytes text = {0};

  size_t listed_n = 0;
  struct json_cursor rejections = elements_of(answer, "rejections");
  for (struct slice rejection; json_next_element(&rejections, &rejection); listed_n++)
    if (listed_n < REJECTIONS_SHOWN_MAX) append_rejection(rejection, &text);
  if (rejected > REJECTIONS_SHOWN_MAX)
    bytes_printf(&text, "  and %s more; --output json lists %s\n", GROUPED(rejected - REJECTIONS_SHOWN_MAX),
                 GROUPED(listed_n));
  fprintf(stderr, "%s:\n%s", options->dry_run ? "Would not be restored" : "Not restored", bytes_text(&text));
  bytes_close(&text);
  if (options->dry_run) {
    client_fail(client, "the cluster would reject %s of the backup's lines", GROUPED(rejected));
    return;
  }
  client_fail(client,
              "the cluster has rejected %s of the backup's lines; all others are restored. To restore those "
              "too, remove the causes, and restore again with --existing %s",
              GROUPED(rejected), options->existing == RESTORE_KEEP ? "keep" : "replace");
}

/* Appends a name's permissions as the options of `coracle token set`. */
static void append_permissions(struct slice permissions, struct bytes *out) {
  struct bytes list = {0};
  bytes_append_string(out, "--may ");
  append_field(permissions, "may", out);
  struct json_cursor patterns = elements_of(permissions, "collections");
  for (struct slice quoted; json_next_element(&patterns, &quoted) && json_type(quoted) == JSON_STRING;) {
    if (list.n > 0) bytes_append_string(&list, ",");
    append_printable(quoted, &list);
  }
  if (list.n > 0) {
    bytes_append_string(out, " --collections=");
    shell_word_append(out, slice_of_bytes(&list));
  }
  bytes_close(&list);
}

/* Appends what the restore has done with the backup's access rules, apart from the tokens that it has taken.
 */
static void append_access(struct slice answer, const struct restore_options *options, struct bytes *out) {
  const uint64_t left_out = number_of(answer, "tokens_left_out");
  if (left_out > 0 && !options->without_tokens)
    bytes_printf(out, "%s token%s of the backup %s left out. --tokens restores tokens, also removed ones.\n",
                 GROUPED(left_out), left_out == 1 ? "" : "s", left_out == 1 ? "is" : "are");

  const struct slice limit = field_of(answer, "anyone_limited"), skipped = field_of(answer, "anyone_skipped");
  if (json_type(limit) == JSON_OBJECT) {
    bytes_printf(out, "The backup limits clients without a token, so anyone %s: ",
                 options->dry_run ? "would have" : "now has");
    append_permissions(limit, out);
    bytes_append_string(out, "\n");
  }
  if (json_type(skipped) == JSON_OBJECT) {
    bytes_append_string(out,
                        "The backup allows clients without a token more than this cluster does, which is "
                        "skipped. To allow it, run:\n  coracle token set anyone ");
    append_permissions(skipped, out);
    bytes_append_string(out, "\n");
  }
  if (json_type(field_of(answer, "needs_token")) == JSON_TRUE)
    bytes_append_string(out,
                        "The cluster limits access, and has no token. To make one, run on a node's host:\n"
                        "  coracle token add NAME --may write\n");
}

static void add_counts(struct table *table, struct slice name, struct slice counts) {
  static const char *const outcomes[] = {"created", "replaced", "kept", "expired"};
  table_text(table, name, SIZE_MAX);
  for (size_t i = 0; i < sizeof outcomes / sizeof *outcomes; i++)
    table_cell(table, "%s", GROUPED(number_of(counts, outcomes[i])));
}

static void print_dry_run(struct slice answer, const struct restore_options *options) {
  static const char *const titles[] = {"COLLECTION", "ADDED", "REPLACED", "KEPT", "EXPIRED"};
  struct table table = {.columns = sizeof titles / sizeof *titles, .right = "01111"};
  struct bytes text = {0}, name = {0};
  for (size_t i = 0; i < table.columns; i++) table_cell(&table, "%s", titles[i]);

  size_t collections_n = 0;
  struct json_cursor collections = members_of(answer, "collections");
  for (struct slice quoted, counts; json_next_member(&collections, &quoted, &counts); collections_n++) {
    name.n = 0;
    json_decode(quoted, &name);
    add_counts(&table, slice_of_bytes(&name), counts);
  }
  if (collections_n != 1) add_counts(&table, slice_of("(all)"), answer);
  table_end(&table, &text);

  if (number_of(answer, "tokens") > 0)
    bytes_append_string(&text, "The backup's tokens would be restored too.\n");
  append_access(answer, options, &text);
  bytes_append_string(&text, "This is a dry run, so nothing was changed.\n");
  append_field(answer, "dry_run_note", &text);
  bytes_append_string(&text, "\n");
  client_print(&text);
  bytes_close(&text);
  bytes_close(&name);
}

static void print_summary(struct slice answer, const struct restore_options *options) {
  const uint64_t replaced = number_of(answer, "replaced"),
                 documents = number_of(answer, "created") + replaced;
  const uint64_t kept = number_of(answer, "kept"), expired = number_of(answer, "expired");
  struct bytes line = {0};
  bytes_printf(&line, "%s %s restored", GROUPED(documents), documents == 1 ? "document is" : "documents are");
  if (replaced > 0) bytes_printf(&line, "; %s of them replaced existing documents", GROUPED(replaced));
  bytes_append_string(&line, ".");
  if (kept > 0)
    bytes_printf(&line, " %s more %s already, and %s unchanged.", GROUPED(kept),
                 kept == 1 ? "exists" : "exist", kept == 1 ? "is" : "are");
  if (expired > 0)
    bytes_printf(&line, " %s more have expired since the backup, and are left out.", GROUPED(expired));
  bytes_append_string(&line, "\n");

  /* --existing replace would not replace a migrated table, so that gets its own advice. */
  const struct json_cursor migrated = members_of(answer, "migrated_tables"), none = json_open(slice_of("{}"));
  append_outcomes(members_of(answer, "schema_outcomes"), SCHEMA_TEXTS, migrated, &line);
  append_outcomes(members_of(answer, "search_outcomes"), SEARCH_TEXTS, none, &line);
  append_outcomes(members_of(answer, "reference_outcomes"), REFERENCE_TEXTS, none, &line);
  append_outcomes(members_of(answer, "token_outcomes"), TOKEN_TEXTS, none, &line);
  append_access(answer, options, &line);
  client_print(&line);
  bytes_close(&line);
}

static void warn_of_unfinished_tables(struct json_cursor tables) {
  struct bytes name = {0};
  fflush(stdout);
  for (struct slice quoted; json_next_element(&tables, &quoted) && json_type(quoted) == JSON_STRING;
       name.n = 0) {
    append_printable(quoted, &name);
    const char *text = bytes_text(&name);
    fprintf(stderr,
            "coracle restore: warning: the table %s is unfinished, so queries on its new fields are refused; "
            "run 'coracle schema --fill %s%s'\n",
            text, text[0] == '-' ? "-- " : "", text);
  }
  bytes_close(&name);
}

static void warn_of_unverified_references(struct json_cursor references) {
  struct bytes text = {0};
  for (struct slice reference; json_next_element(&references, &reference);) {
    bytes_append_string(&text, "coracle restore: warning: ");
    append_field(reference, "detail", &text);

    const char *separator = " The first orphans: ";
    struct json_cursor orphans = elements_of(reference, "documents");
    for (struct slice orphan; json_next_element(&orphans, &orphan); separator = ", ") {
      bytes_append_string(&text, separator);
      append_field(orphan, "id", &text);
    }
    bytes_append_string(&text, "\n");
  }
  if (text.n > 0)
    fprintf(stderr, "%s'coracle reference --verify' checks all unverified references again.\n",
            bytes_text(&text));
  bytes_close(&text);
}

static void warn_of_migrated_tables(struct json_cursor tables) {
  struct bytes name = {0};
  fflush(stdout);
  for (struct slice quoted, counts; json_next_member(&tables, &quoted, &counts); name.n = 0) {
    append_printable(quoted, &name);
    const char *text = bytes_text(&name);
    fprintf(stderr,
            "coracle restore: warning: the table %s is kept, since it removes or renames fields of the "
            "backup (values dropped: %s, moved: %s). To go back to the old fields, first run 'coracle schema "
            "--remove %s%s', and restore again\n",
            text, GROUPED(number_of(counts, "removed_values")), GROUPED(number_of(counts, "moved_values")),
            text[0] == '-' ? "-- " : "", text);
  }
  bytes_close(&name);
}

bool restore_report(struct client *client, const struct restore_options *options) {
  const struct slice answer = response_of(client, JSON_OBJECT);
  if (json_type(answer) != JSON_OBJECT) {
    client_fail_on_response(client);
    if (!options->dry_run) client_fail(client, "it is unknown what was restored: %s", client->error);
    return false;
  }

  if (options->client.output == CLIENT_JSON)
    client_print_json(answer);
  else if (options->dry_run)
    print_dry_run(answer, options);
  else
    print_summary(answer, options);

  warn_of_migrated_tables(members_of(answer, "migrated_tables"));
  warn_of_unfinished_tables(elements_of(answer, "unfinished_tables"));
  warn_of_unverified_references(elements_of(answer, "unverified_references"));

  const bool is_complete = json_type(field_of(answer, "rejections")) == JSON_NULL;
  if (!is_complete) report_rejections(client, options, answer);
  return is_complete;
}
