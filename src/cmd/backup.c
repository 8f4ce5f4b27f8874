/* `coracle backup` saves all documents of a cluster.
 *
 * It reads from the node that the user names, leader or not: any node gives the same backup, and a follower
 * spares the leader. Looking for a follower by itself could lead to an address that cannot be reached from
 * here. The leader is asked only when the named node cannot answer now. */
#include "cmd/backup.h"
#include "base/memory.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "disk/files.h"
#include "http/response.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---- The lines of a backup ---- */

static json_t *load_line(struct slice line) {
  static const char mark[] = "\xef\xbb\xbf";
  if (line.n >= 3 && memcmp(line.at, mark, 3) == 0) line = (struct slice){line.at + 3, line.n - 3};
  return line.n > 0 ? json_loadb(line.at, line.n, 0, NULL) : NULL;
}

/* Reads what the first line says of the backup. False: this is no such line. */
static bool read_first(struct slice line, struct backup_text *text) {
  json_t *first = load_line(line);
  const bool is_first = json_object_get(first, "coracle_backup") != NULL;
  if (is_first) {
    const json_int_t documents = json_integer_value(json_object_get(first, "documents"));
    const json_int_t revision = json_integer_value(json_object_get(first, "revision"));
    const char *name = json_string_value(json_object_get(first, "rights_of"));
    text->documents = documents > 0 ? (uint64_t)documents : 0;
    text->revision = revision > 0 ? (uint64_t)revision : 0;
    text->version = (uint64_t)json_integer_value(json_object_get(first, "coracle_backup"));
    text->has_tokens =
        text->version == BACKUP_TEXT_VERSION_TOKENS || json_is_true(json_object_get(first, "tokens"));
    text->is_partial = json_is_true(json_object_get(first, "partial"));
    text->is_of_token = name != NULL && strcmp(name, "anyone") != 0;
  }
  json_decref(first);
  return is_first;
}

static bool is_last(struct slice line) {
  json_t *last = load_line(line);
  const bool is = json_is_true(json_object_get(last, "end"));
  json_decref(last);
  return is;
}

void backup_text_feed(struct backup_text *text, struct slice piece) {
  static const char last[] = "{\"end\"";
  text->bytes += piece.n;
  while (piece.n > 0) {
    const char *end = memchr(piece.at, '\n', piece.n);
    const size_t n = end != NULL ? (size_t)(end - piece.at) : piece.n, taken = end != NULL ? n + 1 : n;
    const size_t room = sizeof text->kept - text->kept_n, kept = n < room ? n : room;
    memcpy(text->kept + text->kept_n, piece.at, kept);
    text->kept_n += kept;
    piece = (struct slice){piece.at + taken, piece.n - taken};
    if (end == NULL) return;

    const struct slice line = {text->kept, text->kept_n};
    if (text->lines++ == 0) read_first(line, text);
    /* Only lines that begin like the last one are parsed. */
    text->is_whole =
        line.n >= sizeof last - 1 && memcmp(line.at, last, sizeof last - 1) == 0 && is_last(line);
    text->kept_n = 0;
  }
}

uint64_t backup_text_document_count(const struct backup_text *text) {
  const uint64_t others = 1 + text->is_whole;
  return text->lines > others ? text->lines - others : 0;
}

const char *backup_file_validate(int fd, uint64_t size) {
  char bytes[2 * BACKUP_TEXT_LINE_MAX];
  struct backup_text ignored = {0};
  const ssize_t begin_n = pread(fd, bytes, sizeof bytes, 0);
  if (begin_n <= 0) return "is empty";
  if (begin_n >= 2 && memcmp(bytes, "\x1f\x8b", 2) == 0)
    return "is compressed: restore it with gunzip -c FILE | coracle restore -";
  if (begin_n >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0))
    return "is UTF-16; save it as UTF-8";
  const char *first_end = memchr(bytes, '\n', (size_t)begin_n);
  const size_t first_n = first_end != NULL ? (size_t)(first_end - bytes) : (size_t)begin_n;
  if (!read_first((struct slice){bytes, first_n}, &ignored))
    return "is not a backup: its first line is not a backup header. To load an export of one collection, use "
           "'coracle import'; see docs/import-export.md";

  const ssize_t end_n =
      pread(fd, bytes, sizeof bytes, (off_t)(size > sizeof bytes ? size - sizeof bytes : 0));
  size_t n = end_n > 0 ? (size_t)end_n : 0;
  while (n > 0 && strchr(" \t\r\n", bytes[n - 1]) != NULL) n--;
  const char *before = n > 0 ? memrchr(bytes, '\n', n) : NULL;
  const char *last = before != NULL ? before + 1 : bytes;
  if (is_last((struct slice){last, n - (size_t)(last - bytes)})) return NULL;
  return "is truncated: its last line is missing, so documents may be missing too. Restore another backup. "
         "To restore this incomplete file anyway, run 'coracle restore - <FILE'";
}

bool backup_file_has_tokens(const char *name) {
  char line[BACKUP_TEXT_LINE_MAX] = "";
  struct backup_text text = {0};
  struct stat about;
  FILE *file = stat(name, &about) == 0 && S_ISREG(about.st_mode) ? fopen(name, "re") : NULL;
  if (file == NULL) return false;
  if (fgets(line, sizeof line, file) != NULL) read_first(slice_of(line), &text);
  fclose(file);
  return text.has_tokens;
}

/* ---- The file ---- */

/* The file gets its name only when all of it is on the disk. Until then it has a temporary name beside it,
 * and is removed when the command fails or is ended by a signal. Only its owner may read it. */
struct file {
  int fd;
  bool overwrites;
  const char *name; /* not owned */
  char *temporary;  /* owned */
};

static const char *volatile unfinished; /* the temporary name, for the signal handler */

static void remove_and_end(int number) {
  if (unfinished != NULL) unlink(unfinished);
  raise(number); /* by its default: SA_RESETHAND */
}

static void drop_file(struct file *file) {
  if (file->fd >= 0) close(file->fd);
  if (unfinished != NULL) unlink(unfinished);
  unfinished = NULL;
  free(file->temporary);
  *file = (struct file){.fd = -1};
}

static bool open_file(struct client *client, struct file *file, const char *name, bool overwrites) {
  struct stat there;
  *file = (struct file){.fd = -1, .overwrites = overwrites, .name = name};
  if (lstat(name, &there) != 0) {
    if (errno != ENOENT) return client_fail_on_file(client, name, "cannot be accessed", errno);
  } else if (!S_ISREG(there.st_mode)) {
    return client_fail_on_file(
        client, name, "exists and is not a regular file; choose another name, or write to standard output",
        0);
  } else if (!overwrites) {
    return client_fail_on_file(client, name, "already exists; choose another name, or pass --overwrite", 0);
  }

  catch_interrupt_once(remove_and_end);
  if (asprintf(&file->temporary, "%s.XXXXXX", name) < 0) memory_exhausted();
  file->fd = mkostemp(file->temporary, O_CLOEXEC); /* mode 0600 */
  if (file->fd < 0) {
    client_fail_on_file(client, name, "cannot be written", errno);
    drop_file(file);
    return false;
  }
  unfinished = file->temporary;
  return true;
}

/* Renames the file unless the new name exists. Not every file system can do that in one step. */
static bool rename_to_free(const char *from, const char *to) {
  enum { NO_REPLACE = 1 }; /* RENAME_NOREPLACE; musl has neither that name nor renameat2() */
  if (syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, NO_REPLACE) == 0) return true;
  if (errno != EINVAL && errno != ENOSYS) return false;
  if (access(to, F_OK) == 0) {
    errno = EEXIST;
    return false;
  }
  return rename(from, to) == 0;
}

/* Gives the complete file its name. */
static bool keep_file(struct client *client, struct file *file) {
  bool is_kept = fsync(file->fd) == 0;
  if (close(file->fd) != 0) is_kept = false;
  file->fd = -1;
  is_kept = is_kept && (file->overwrites ? rename(file->temporary, file->name) == 0
                                         : rename_to_free(file->temporary, file->name));
  if (is_kept) unfinished = NULL;
  const int error = is_kept ? files_sync_directory_of(file->name) : errno;
  is_kept = is_kept && (error == 0 || error == EINVAL); /* some file systems cannot sync a directory */
  if (!is_kept) client_fail_on_file(client, file->name, "cannot be written", error);
  drop_file(file);
  return is_kept;
}

/* ---- Partial backups ---- */

/* Nodes of 0.1.0 do not mark a partial backup. They give it a certain version, which a whole one can have
 * too, and they hide the size of the store from a limited client. Returns whether the backup may be partial.
 */
static bool find_whether_partial(struct client *client, struct backup_text *text) {
  struct cluster_view view;
  if (text->is_partial || text->version != BACKUP_TEXT_VERSION_LIMITED) return text->is_partial;
  const bool is_answered = client_request_cluster_view(client, "GET", "/v1/cluster", NULL, &view);
  text->is_partial = is_answered && !view.data_bytes.known;
  cluster_view_close(&view);
  return text->is_partial || !is_answered;
}

/* A node may have ignored a bad token or proof, and sent what anyone may read. False: client->error says so.
 */
static bool were_credentials_taken(struct client *client, const struct backup_text *text) {
  if (!text->is_partial || text->is_of_token || !credentials_exist(&client->credentials)) return true;
  if (client_request(client, "GET", "/v1/tokens", NULL))
    return client_fail(client,
                       "the backup from %s lacks some collections, although your credentials allow reading "
                       "all collections; try again",
                       client->current);
  return client->reply.status == 403; /* the token is good, and limited */
}

/* Asks whether the client may read a collection of the file. False: client->error says that it may not. */
static bool may_read(struct client *client, const char *file, const char *collection) {
  struct bytes text = {0};
  bytes_append_string(&text, "/v1/collections/");
  percent_encode(&text, slice_of(collection));
  bytes_append(&text, "?limit=1&consistency=stale", sizeof "?limit=1&consistency=stale");
  const bool is_readable = client_request(client, "GET", (const char *)text.data, NULL);
  bytes_close(&text);
  if (client->reply.status != 401 && client->reply.status != 403) return is_readable;
  return client_fail(
      client,
      "%s contains the collection %s, which your token may not read and the new backup would lack, so the "
      "file was not overwritten. Choose another file name, or use a token for all collections",
      file, collection);
}

/* Adds the collections of a backup to `known`, an object that serves as a set. With `asks`, the client must
 * be allowed to read each one that is new to it. False: client->error says why not. */
static bool gather_collections(struct client *client, const char *name, bool asks, json_t *known) {
  char *line = NULL, collection[128 + 1];
  size_t capacity = 0;
  bool is_fine = true;
  FILE *file = fopen(name, "re");
  if (file == NULL && errno == ENOENT) return true;
  while (is_fine && file != NULL && getline(&line, &capacity, file) > 0) {
    if (sscanf(line, " { \"collection\" : \"%128[^\"]", collection) != 1) continue;
    if (json_object_get(known, collection) != NULL) continue;
    json_object_set_new_nocheck(known, collection, json_true());
    is_fine = !asks || may_read(client, name, collection);
  }
  if (is_fine && (file == NULL || !feof(file)))
    is_fine = client_fail(client, "cannot check whether overwriting %s would lose a collection: %s", name,
                          strerror(errno));
  if (file != NULL) fclose(file);
  free(line);
  return is_fine;
}

/* A partial backup may replace a file only if the collections that it lacks are gone, and not hidden. False:
 * client->error says why it may not. */
static bool may_replace(struct client *client, const struct file *file) {
  json_t *known = json_object();
  const bool is_fine = gather_collections(client, file->temporary, false, known) &&
                       gather_collections(client, file->name, true, known);
  json_decref(known);
  return is_fine;
}

/* ---- The command ---- */

struct backup_options {
  struct client_options client;
  bool overwrite;
  bool tokens;
  const char *file;
};

static const struct option OPTIONS[] = {
    CLIENT_OPTIONS(struct backup_options),
    {
        FLAG_OPTION("overwrite", offsetof(struct backup_options, overwrite)),
        .help = "Replace FILE if it exists, once the new backup is complete. FILE is kept if it contains "
                "collections that your token may not read, because the new backup would lack them.",
    },
    {
        FLAG_OPTION("tokens", offsetof(struct backup_options, tokens)),
        .help = "Also save the cluster's tokens, as hashes, so that clients can keep their tokens after a "
                "restore. This requires the 'manage' permission.",
    },
};

static const struct option_command COMMAND = {
    .name = "backup",
    .summary = "Saves a consistent snapshot of all documents of a cluster to FILE, or by default to standard "
               "output. FILE appears only when the backup is complete. To restore the backup, use 'coracle "
               "restore'.",
    OPTION_TABLE(OPTIONS),
    .argument = "[FILE]",
    .argument_offset = offsetof(struct backup_options, file),
    .takes_dash = true,
};

/* The backup on its way from the node to the file. */
struct sink {
  int fd;
  int error;        /* why it could not be written; 0: it could */
  const char *path; /* of the request */
  struct backup_text text;
  struct progress progress;
};

static bool write_piece(void *context, struct slice piece) {
  struct sink *sink = context;
  backup_text_feed(&sink->text, piece);
  sink->error = files_write_all(sink->fd, piece.at, piece.n);
  if (sink->error != 0) return false;
  progress_show(&sink->progress, backup_text_document_count(&sink->text), sink->text.documents);
  return true;
}

static bool ask(struct client *client, struct sink *sink) {
  const struct http_client_stream stream = {
      .context = sink, .accept = "application/x-ndjson", .write = write_piece};

  client->credentials.is_needed = true; /* without them the node may send only what anyone may read */
  return client_request_streamed(client, "GET", sink->path, &stream);
}

static bool fetch(struct client *client, struct sink *sink) {
  bool is_answered = ask(client, sink);
  if (!is_answered && client->reply.status == 503) {
    /* The node is behind, has no leader's stream, or has too much to do. Without another node to ask, its
     * refusal is the one to show. */
    char error[sizeof client->error];
    memcpy(error, client->error, sizeof error);
    const bool has_leader = client_find_leader(client, NULL) && strcmp(client->current, client->node) != 0;
    is_answered = has_leader ? ask(client, sink) : client_fail(client, "%s", error);
  }
  progress_end(&sink->progress);
  if (sink->error != 0) return client_fail(client, "cannot write the backup: %s", strerror(sink->error));
  if (client->reply.status == 406) return client_fail_node_too_old(client, "this command");
  if (client->reply.status == 400) /* the one parameter that there can be */
    return client_fail_node_too_old(client, "--tokens; leave it out");
  if (is_answered && !sink->text.is_whole)
    return client_fail(client, "the backup from %s is incomplete; try again", client->current);
  return is_answered;
}

static bool save(struct client *client, const void *values) {
  const struct backup_options *options = values;
  struct sink sink = {.fd = STDOUT_FILENO,
                      .path = options->tokens ? "/v1/collections?tokens=true" : "/v1/collections"};
  struct backup_text *text = &sink.text;
  struct file file = {.fd = -1};
  const bool to_output = options->file == NULL || strcmp(options->file, "-") == 0;
  if (!to_output && !open_file(client, &file, options->file, options->overwrite)) return false;
  if (!to_output) sink.fd = file.fd;
  const bool is_fetched = fetch(client, &sink);
  const bool may_be_partial = is_fetched && find_whether_partial(client, text);
  if (!is_fetched || !were_credentials_taken(client, text) ||
      (may_be_partial && file.overwrites && !may_replace(client, &file))) {
    drop_file(&file);
    return false;
  }
  const bool loses_tokens = file.overwrites && !options->tokens && backup_file_has_tokens(file.name);
  if (!to_output && !keep_file(client, &file)) return false;

  if (text->is_partial)
    fputs("coracle backup: this backup is partial: it has only the collections that you may read\n", stderr);
  if (loses_tokens)
    fputs("coracle backup: the overwritten file contained the cluster's tokens, but the new backup does not; "
          "pass --tokens to save them\n",
          stderr);
  FILE *out = to_output ? stderr : stdout;
  if (options->client.output == CLIENT_JSON)
    fprintf(out, "{\"documents\":%" PRIu64 ",\"revision\":%" PRIu64 ",\"bytes\":%" PRIu64 "%s}\n",
            text->documents, text->revision, text->bytes, text->is_partial ? ",\"partial\":true" : "");
  else if (!to_output || isatty(STDERR_FILENO))
    fprintf(out, "%s documents as of revision %" PRIu64 " are saved: %s bytes.\n", GROUPED(text->documents),
            text->revision, GROUPED(text->bytes));
  return true;
}

int backup_command(int argc, char **argv) {
  return client_run_subcommand(&COMMAND, argc, argv, &(struct backup_options){0}, save);
}
