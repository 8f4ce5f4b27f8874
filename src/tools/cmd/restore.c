/* `coracle restore` puts all documents of a backup into a cluster, or only checks the backup. */
#include "client/client.h"
#include "cmd/backup_text.h"
#include "cmd/commands.h"
#include "cmd/way_back.h"
#include "terminal/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <locale.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  ATTEMPTS_MAX = 10,     /* maximum number of uploads if the leader keeps failing */
  NEXT_LEADER_MS = 1000, /* pause before the next attempt, so that a leader can be elected */
  REJECTIONS_SHOWN_MAX = 20,
  LARGE_FILE_BYTES = 256 * 1024, /* a smaller file is simply sent twice, to learn the leader's stamp */
};

enum existing_document_policy { EXISTING_FAIL, EXISTING_REPLACE };

struct restore_options {
  struct client_options client;
  enum existing_document_policy existing;
  bool without_tokens;
  bool check;
  bool edited;
  bool yes;
  const char *file;
};

static const struct option OPTIONS[] = {
    CLIENT_OPTIONS(struct restore_options),
    {
        CHOICE_OPTION("existing", offsetof(struct restore_options, existing)),
        .choices = "fail|replace",
        .initial = "fail",
        .help = "What to do if the cluster already has documents: fail, or replace those with the same ids "
                "as in the backup and keep the others.",
    },
    {
        FLAG_OPTION("without-tokens", offsetof(struct restore_options, without_tokens)),
        .help = "Leave the cluster's tokens as they are, even if the backup has tokens.",
    },
    {
        FLAG_OPTION("check", offsetof(struct restore_options, check)),
        .has_no_variable = true,
        .help = "Only check that the backup is complete and has the right checksum, and print its time. This "
                "needs no cluster.",
    },
    {
        FLAG_OPTION("edited", offsetof(struct restore_options, edited)),
        .has_no_variable = true,
        .help = "Accept a backup that you have changed on purpose: ignore its checksum and its number of "
                "documents. It still needs its first and last lines.",
    },
    {
        FLAG_OPTION("yes", offsetof(struct restore_options, yes)),
        .help =
            "Replace documents without asking for confirmation. Without a terminal the command never asks.",
    },
};

static const struct option_command COMMAND = {
    .name = "restore",
    .summary = "Restores all documents of a backup into an empty cluster. It reads FILE, or standard input "
               "if FILE is -. A truncated or changed file is rejected before anything is stored. A pipe is "
               "checked when it ends.",
    OPTION_TABLE(OPTIONS),
    .argument = "FILE",
    .argument_offset = offsetof(struct restore_options, file),
    .takes_dash = true,
};

/* ---- Reading the backup ---- */

/* The file or pipe from which the backup is read while it is uploaded. */
struct backup_source {
  int fd;
  int error; /* errno of a failed read, or 0 */
  bool is_file, is_large_file;
  struct backup_text text;
  struct progress progress;
};

static bool rewind_backup_source(void *context) {
  struct backup_source *source = context;
  const bool is_at_begin =
      source->text.bytes == 0 || (source->is_file && lseek(source->fd, 0, SEEK_SET) == 0);
  backup_text_end(&source->text);
  source->text = (struct backup_text){0};
  return is_at_begin;
}

static ssize_t read_backup_source(void *context, void *to, size_t n) {
  struct backup_source *source = context;
  ssize_t got;
  do got = read(source->fd, to, n);
  while (got < 0 && errno == EINTR);
  if (got < 0) source->error = errno;
  if (got > 0) backup_text_feed(&source->text, (struct slice){to, (size_t)got});
  progress_show(&source->progress, source->text.counted, source->text.documents);
  return got;
}

static bool open_backup_source(struct client *client, const char *file, struct backup_source *source) {
  struct stat status;
  *source = (struct backup_source){.fd = STDIN_FILENO};
  if (strcmp(file, "-") == 0)
    return !isatty(STDIN_FILENO) ||
           client_fail(client, "standard input is a terminal; give a file name, or pipe a backup in");
  source->fd = open(file, O_RDONLY | O_CLOEXEC);
  if (source->fd < 0 || fstat(source->fd, &status) != 0)
    return client_fail_on_file(client, file, "cannot be read", errno);
  if (S_ISDIR(status.st_mode))
    return client_fail_on_file(client, file, "is a directory, not a backup file", 0);
  source->is_file = S_ISREG(status.st_mode);
  source->is_large_file = source->is_file && status.st_size >= LARGE_FILE_BYTES;
  return true;
}

static bool is_acceptable(const struct backup_text *text, const struct restore_options *options) {
  const bool is_changed = text->verdict == BACKUP_MISMATCH || text->verdict == BACKUP_MISCOUNTED;
  return text->verdict == BACKUP_INTACT || (is_changed && options->edited);
}

static bool fail_on_source(struct client *client, const char *file, const char *text, int error) {
  return client_fail_on_file(client, strcmp(file, "-") == 0 ? "standard input" : file, text, error);
}

static bool fail_on_text(struct client *client, const char *file, const struct backup_text *text) {
  const struct backup_fault fault = backup_text_fault(text);
  return fail_on_source(client, file, fault.text, 0);
}

/* Reads a file once before it is sent, so that nothing of a damaged one is stored. A pipe cannot be read
 * twice. A truncated file is accepted on standard input, which is the way to rescue its documents. */
static bool check_in_advance(struct client *client, const struct backup_source *source,
                             const struct restore_options *options) {
  struct backup_text text = {0};
  struct stat status;
  if (fstat(source->fd, &status) != 0 || !S_ISREG(status.st_mode)) return true;
  const off_t start = lseek(source->fd, 0, SEEK_CUR);
  int error = backup_text_read(&text, source->fd, UINT64_MAX);
  if (error == 0 && lseek(source->fd, start, SEEK_SET) < 0) error = errno;
  if (error != 0) return fail_on_source(client, options->file, "cannot be read", error);
  if (is_acceptable(&text, options) || (!source->is_file && text.verdict == BACKUP_TRUNCATED)) return true;
  return fail_on_text(client, options->file, &text);
}

/* --check */
static bool check_only(struct client *client, struct backup_source *source,
                       const struct restore_options *options) {
  const struct backup_text *text = &source->text;
  const int error = backup_text_read(&source->text, source->fd, UINT64_MAX);
  if (error != 0) return fail_on_source(client, options->file, "cannot be read", error);
  if (!is_acceptable(text, options)) return fail_on_text(client, options->file, text);
  if (text->version > BACKUP_VERSION)
    return fail_on_source(client, options->file,
                          "was made by a newer version of Coracle; check it with that version", 0);
  const bool is_verified = text->verifier.has_checksum && text->verdict == BACKUP_INTACT;
  const bool has_time = text->time[0] != '\0';
  if (options->client.output == CLIENT_JSON) {
    const char *quote = has_time ? "\"" : "";
    printf("{\"documents\":%" PRIu64 ",\"revision\":%" PRIu64
           ",\"time\":%s%s%s,\"tokens\":%s,\"partial\":%s,\"checksum_verified\":%s}\n",
           text->counted, text->revision, quote, has_time ? text->time : "null", quote,
           text->has_tokens ? "true" : "false", text->is_partial ? "true" : "false",
           is_verified ? "true" : "false");
    return true;
  }
  printf("The %sbackup has %s document%s as of revision %" PRIu64 "%s%s, %s tokens. %s\n",
         text->is_partial ? "partial " : "", GROUPED(text->counted), text->counted == 1 ? "" : "s",
         text->revision, has_time ? " at " : "", text->time, text->has_tokens ? "and the" : "but no",
         is_verified                      ? "Its checksum is right."
         : text->verdict == BACKUP_INTACT ? "It has no checksum, so only the number of documents was checked."
                                          : "It was edited.");
  return true;
}

/* ---- Sending the backup to the cluster ---- */

/* Asks the user before documents are overwritten. */
static bool confirm_overwrite(const struct restore_options *options, struct client *client) {
  struct bytes text = {0};
  if (options->existing != EXISTING_REPLACE || options->yes || strcmp(options->file, "-") == 0) return true;
  bytes_printf(
      &text, "Documents in the cluster at %s will be overwritten by those with the same ids in the backup.\n",
      client->current);
  const struct backup_text backup = backup_file_peek(options->file);
  if (backup.version >= BACKUP_VERSION_MORE_INDEXES)
    bytes_append_string(&text,
                        "Any schemas and searches in it will replace those of the same collections.\n");
  else if (backup.version >= BACKUP_VERSION_SCHEMAS)
    bytes_append_string(&text, "The backup's schemas will replace those of the same collections.\n");
  if (!options->without_tokens && backup.has_tokens)
    bytes_append_string(
        &text, "Tokens and their rights will be overwritten too, unless you pass --without-tokens.\n");
  const bool confirm_overwrite = client_confirm(client, bytes_text(&text));
  bytes_close(&text);
  return confirm_overwrite;
}

/* Rewrites the node's advice in client->error, which names HTTP's parameters, with this command's options. */
static void advise_options(struct client *client) {
  static const struct {
    const char *parameter, *option;
  } names[] = {
      {"use existing=replace", "use --existing replace"},
      {"use tokens=false", "use --without-tokens"},
      {"use edited=true", "use --edited"},
  };
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    for (const char *at; (at = strstr(client->error, names[i].parameter)) != NULL;)
      client_fail(client, "%.*s%s%s", (int)(at - client->error), client->error, names[i].option,
                  at + strlen(names[i].parameter));
}

/* Returns true if the node has dealt with all lines, although it may have rejected some. */
static bool send_backup(struct client *client, struct backup_source *source, const char *path) {
  const struct http_client_stream stream = {.context = source,
                                            .type = "application/x-ndjson",
                                            .rewind = rewind_backup_source,
                                            .read = read_backup_source};
  /* The uploads of a file are numbered, so that an abandoned one cannot undo later writes. */
  if (source->is_large_file) client_fetch_stamp(client, path, stream.type);
  const bool is_stored = source->is_file ? client_request_streamed(client, "POST", path, &stream)
                                         : client_post_once(client, path, &stream);
  progress_end(&source->progress);
  backup_text_end(&source->text);
  if (is_stored) return true;
  advise_options(client);
  json_t *problem = json_loadb((const char *)client->reply.body.data, client->reply.body.n, 0, NULL);
  const bool is_finished = json_object_get(problem, "rejections") != NULL;
  json_decref(problem);
  return is_finished;
}

/* Sends the backup. If a leader failure interrupts the upload, sends it again where that is safe. */
static bool send_backup_with_retries(struct client *client, struct backup_source *source,
                                     const struct restore_options *options, bool is_leader_old) {
  /* A leader of 0.1.0 rejects the parameter edited, but ignores checksums anyway. */
  char path[80];
  snprintf(path, sizeof path, "/v1/collections?existing=%s%s%s",
           options->existing == EXISTING_REPLACE ? "replace" : "fail",
           options->without_tokens ? "&tokens=false" : "",
           options->edited && !is_leader_old ? "&edited=true" : "");
  /* A retry overwrites what the failed attempt stored, so it needs --existing replace and a seekable file. */
  const bool may_repeat = source->is_file && options->existing == EXISTING_REPLACE;
  bool is_stored = send_backup(client, source, path);
  for (int i = 1; !is_stored && may_repeat && source->error == 0 && i < ATTEMPTS_MAX; i++) {
    if (!reply_is_unavailable(&client->reply) && !reply_has_error_code(&client->reply, "stale_attempt"))
      break;
    fprintf(stderr, "coracle restore: %s\nSending the backup again.\n", client->error);
    clock_pause_ms(NEXT_LEADER_MS);
    if (client_find_leader(client, NULL)) is_stored = send_backup(client, source, path);
  }
  if (is_stored) return true;
  if (source->error != 0)
    return client_fail(client, "cannot read the backup: %s; some documents may already be stored",
                       strerror(source->error));
  if (client->reply.status == 405) return client_fail_node_too_old(client, "this command");
  if (options->without_tokens && reply_has_error_code(&client->reply, "invalid_parameter"))
    return client_fail(client, "the leader is too old for --without-tokens; filter the tokens out of the "
                               "backup instead: grep -v '^{\"token\"' FILE | coracle restore --edited -");
  /* A pipe was not checked in advance. For input that is no backup, the node would advise HTTP requests. */
  if (reply_has_error_code(&client->reply, "invalid_backup") && source->text.verdict < BACKUP_TRUNCATED)
    return fail_on_text(client, options->file, &source->text);
  client_print_error(client);
  if ((client->reply.status == 0 || reply_leaves_doubt(&client->reply)) && source->text.bytes > 0)
    fputs("Some documents may be stored. Restore the backup again with --existing replace.\n", stderr);
  return false;
}

/* How to report the tokens, schemas or searches that have one outcome. A list ends with a NULL outcome. */
struct outcome_text {
  const char *outcome, *heading, *advice;
};

static const struct outcome_text TOKEN_TEXTS[] = {
    {"added", "Tokens added",
     "If you removed one of these since the backup, it works again; run 'coracle token remove NAME'.\n"},
    {"replaced", "Tokens replaced by those of the backup", ""},
    {"renewed", "Tokens kept, because they are newer than the backup", ""},
    {"expired", "Tokens skipped, because they have expired", ""},
    {0},
};

static const struct outcome_text SCHEMA_TEXTS[] = {
    {"added", "Schemas added", ""},
    {"replaced", "Schemas replaced by those of the backup", ""},
    {"kept", "Schemas kept, although the backup has others", "To replace them, use --existing replace.\n"},
    {0},
};

static const struct outcome_text SEARCH_TEXTS[] = {
    {"added", "Searches added", ""},
    {"replaced", "Searches replaced by those of the backup", ""},
    {"kept", "Searches kept, although the backup has others", "To replace them, use --existing replace.\n"},
    {0},
};

static const struct outcome_text REFERENCE_TEXTS[] = {
    {"added", "References added", ""},
    {"replaced", "References replaced by those of the backup", ""},
    {"kept", "References kept, although the backup has others", "To replace them, use --existing replace.\n"},
    {0},
};

/* Appends one line per outcome (added, replaced, ...), with the names that have it. */
static void append_outcomes(json_t *outcomes, const struct outcome_text *kinds, struct bytes *out) {
  for (size_t i = 0; kinds[i].outcome != NULL; i++) {
    const size_t begin = out->n;
    const char *name;
    json_t *value;
    json_object_foreach(outcomes, name, value) {
      if (!json_is_string(value) || strcmp(json_string_value(value), kinds[i].outcome) != 0) continue;
      if (out->n == begin)
        bytes_printf(out, "%s: ", kinds[i].heading);
      else
        bytes_append_string(out, ", ");
      printable_append(out, name);
    }
    if (out->n > begin) bytes_printf(out, "\n%s", kinds[i].advice);
  }
}

/* Lists the lines that the cluster has rejected on standard error, and sets client->error. */
static void report_rejections(struct client *client, const json_t *answer) {
  const uint64_t rejected = (uint64_t)json_integer_value(json_object_get(answer, "rejected"));
  const json_t *rejections = json_object_get(answer, "rejections");
  struct bytes text = {0};
  setlocale(LC_CTYPE, "C.UTF-8"); /* for terminal_show() */
  for (size_t i = 0; i < json_array_size(rejections) && i < REJECTIONS_SHOWN_MAX; i++) {
    const json_t *rejection = json_array_get(rejections, i);
    const char *id = string_field(rejection, "id");
    bytes_printf(&text, "  line %" JSON_INTEGER_FORMAT ", ",
                 json_integer_value(json_object_get(rejection, "line")));
    printable_append(&text, string_field(rejection, "collection"));
    if (id[0] != '\0') bytes_append_string(&text, "/");
    terminal_show(slice_of(id), SIZE_MAX, &text);
    bytes_append_string(&text, ": ");
    terminal_show(slice_of(string_field(rejection, "detail")), SIZE_MAX, &text);
    bytes_append_string(&text, "\n");
  }
  if (rejected > REJECTIONS_SHOWN_MAX)
    bytes_printf(&text, "  and %s more; --output json lists %s\n", GROUPED(rejected - REJECTIONS_SHOWN_MAX),
                 GROUPED(json_array_size(rejections)));
  fprintf(stderr, "Not restored:\n%s", bytes_text(&text));
  bytes_close(&text);
  client_fail(client,
              "the cluster has rejected %s of the backup's lines; all others are restored. To restore those "
              "too, remove the causes, and restore again with --existing replace",
              GROUPED(rejected));
}

static void print_summary(const json_t *answer) {
  struct bytes line = {0};
  const json_int_t replaced = json_integer_value(json_object_get(answer, "replaced"));
  const json_int_t documents = json_integer_value(json_object_get(answer, "created")) + replaced;
  const json_int_t expired = json_integer_value(json_object_get(answer, "expired"));
  bytes_printf(&line, "%s %s restored", GROUPED((uint64_t)documents),
               documents == 1 ? "document is" : "documents are");
  if (replaced > 0)
    bytes_printf(&line, "; %s of them replaced existing documents", GROUPED((uint64_t)replaced));
  bytes_append_string(&line, ".");
  if (expired > 0)
    bytes_printf(&line, " %s more have expired since the backup, and are left out.",
                 GROUPED((uint64_t)expired));
  json_t *outcomes = json_object_get(answer, "token_outcomes");
  if (json_object_get(answer, "tokens") != NULL && outcomes == NULL) /* older leaders omit this field */
    bytes_append_string(&line, " Tokens and rights are restored too: 'coracle token list' shows them.");
  bytes_append_string(&line, "\n");
  /* --existing replace would not replace a migrated table, so that gets its own advice. */
  json_t *schemas = json_copy(json_object_get(answer, "schema_outcomes")), *counts;
  const char *collection;
  json_object_foreach(json_object_get(answer, "migrated_tables"), collection, counts) {
    json_object_del(schemas, collection);
  }
  append_outcomes(schemas, SCHEMA_TEXTS, &line);
  json_decref(schemas);
  append_outcomes(json_object_get(answer, "search_outcomes"), SEARCH_TEXTS, &line);
  append_outcomes(json_object_get(answer, "reference_outcomes"), REFERENCE_TEXTS, &line);
  append_outcomes(outcomes, TOKEN_TEXTS, &line);
  client_print(&line);
  bytes_close(&line);
}

static void warn_of_unfinished_tables(const json_t *tables) {
  struct bytes name = {0};
  fflush(stdout);
  for (size_t i = 0; json_is_string(json_array_get(tables, i)); i++, name.n = 0) {
    printable_append(&name, json_string_value(json_array_get(tables, i)));
    const char *text = bytes_text(&name);
    fprintf(stderr,
            "coracle restore: warning: the table %s is unfinished, so queries on its new fields are refused; "
            "run 'coracle schema --fill %s%s'\n",
            text, text[0] == '-' ? "-- " : "", text);
  }
  bytes_close(&name);
}

static void warn_of_unverified_references(const json_t *references) {
  struct bytes text = {0};
  for (size_t i = 0; i < json_array_size(references); i++) {
    const json_t *reference = json_array_get(references, i);
    const json_t *orphans = json_object_get(reference, "documents");
    bytes_append_string(&text, "coracle restore: warning: ");
    terminal_show(slice_of(string_field(reference, "detail")), SIZE_MAX, &text);
    for (size_t k = 0; k < json_array_size(orphans); k++) {
      bytes_append_string(&text, k == 0 ? " The first orphans: " : ", ");
      terminal_show(slice_of(string_field(json_array_get(orphans, k), "id")), SIZE_MAX, &text);
    }
    bytes_append_string(&text, "\n");
  }
  if (text.n > 0)
    fprintf(stderr, "%s'coracle reference --verify' checks all unverified references again.\n",
            bytes_text(&text));
  bytes_close(&text);
}

static void warn_of_migrated_tables(json_t *tables) {
  struct bytes name = {0};
  const char *collection;
  json_t *counts;
  fflush(stdout);
  json_object_foreach(tables, collection, counts) {
    name.n = 0;
    printable_append(&name, collection);
    const char *text = bytes_text(&name);
    fprintf(stderr,
            "coracle restore: warning: the table %s is kept, since it removes or renames fields of the "
            "backup (values dropped: %s, moved: %s). To go back to the old fields, first run 'coracle schema "
            "--remove %s%s', and restore again\n",
            text, GROUPED((uint64_t)json_integer_value(json_object_get(counts, "removed_values"))),
            GROUPED((uint64_t)json_integer_value(json_object_get(counts, "moved_values"))),
            text[0] == '-' ? "-- " : "", text);
  }
  bytes_close(&name);
}

/* Prints the node's response. Returns false if it has rejected lines. */
static bool report(struct client *client, enum client_output output) {
  const struct slice body = slice_of_bytes(&client->reply.body);
  json_t *answer = json_loadb(body.at, body.n, 0, NULL);
  const bool is_complete = json_object_get(answer, "rejections") == NULL;
  if (output == CLIENT_JSON)
    client_print_json(body);
  else
    print_summary(answer);
  warn_of_migrated_tables(json_object_get(answer, "migrated_tables"));
  warn_of_unfinished_tables(json_object_get(answer, "unfinished_tables"));
  warn_of_unverified_references(json_object_get(answer, "unverified_references"));
  if (!is_complete) report_rejections(client, answer);
  json_decref(answer);
  return is_complete;
}

/* Returns the protocol version that the contents of a backup need. */
static uint64_t protocol_version_of(const struct backup_text *backup) {
  if (backup->version >= BACKUP_VERSION_RELATIONS) return PROTOCOL_REFERENCES;
  if (backup->version >= BACKUP_VERSION_TABLES) return PROTOCOL_TABLES;
  if (backup->version >= BACKUP_VERSION_STRICT) return PROTOCOL_STRICT_SCHEMAS;
  if (backup->version >= BACKUP_VERSION_MORE_INDEXES) return PROTOCOL_MORE_INDEXES;
  return backup->version >= BACKUP_VERSION_SCHEMAS ? PROTOCOL_SCHEMAS : PROTOCOL_FIRST;
}

static bool restore(struct client *client, const void *values) {
  const struct restore_options *options = values;
  struct backup_source source;
  struct cluster_view view;
  if (!open_backup_source(client, options->file, &source)) return false;
  if (options->check) return check_only(client, &source, options);
  if (!check_in_advance(client, &source, options)) return false;
  const bool has_leader = client_find_leader(client, &view);
  const bool is_leader_old = has_leader && view.summary[0] == '\0';
  const struct way_back way_back = way_back_of_view(&view);
  cluster_view_close(&view);
  if (!has_leader) return false;
  if (source.is_file) {
    const struct backup_text header = backup_file_peek(options->file);
    way_back_warn(client, way_back, protocol_version_of(&header));
  }
  if (!confirm_overwrite(options, client) ||
      !send_backup_with_retries(client, &source, options, is_leader_old))
    return false;
  /* The first line of a pipe is known only once it has been sent. */
  if (!source.is_file) way_back_warn(client, way_back, protocol_version_of(&source.text));
  if (!is_acceptable(&source.text, options)) { /* a leader of 0.1.0 has accepted a wrong checksum */
    report(client, options->client.output);
    return fail_on_text(client, options->file, &source.text);
  }
  if (source.text.is_partial)
    fputs("coracle restore: this backup is partial: it has only the collections that the token used for the "
          "backup could read\n",
          stderr);
  return report(client, options->client.output);
}

int restore_command(int argc, char **argv) {
  return client_run_subcommand(&COMMAND, argc, argv, &(struct restore_options){0}, restore);
}
