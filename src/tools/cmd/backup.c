/* `coracle backup` saves all documents of a cluster.
 *
 * It reads from the node that the user names, leader or not: any node gives the same backup, and a follower
 * spares the leader. Looking for a follower by itself could lead to an address that cannot be reached from
 * here. The leader is asked only when the named node cannot answer now. */
#include "base/memory.h"
#include "client/client.h"
#include "cmd/backup_text.h"
#include "cmd/commands.h"
#include "disk/files.h"
#include "http/response.h"
#include "terminal/clock.h"
#include "terminal/signals.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* ---- The file ---- */

/* The file gets its name only when all of it is on the disk. Until then it has a temporary name beside it,
 * and is removed when the command fails or is ended by a signal. Only its owner may read it. */
struct file {
  int fd;
  bool overwrites;
  const char *name; /* not owned */
  char *temporary;  /* owned */
};

#define TEMPORARY_MARK ".tmp-"

static const char *volatile unfinished; /* the temporary name, for the signal handler */

static void remove_and_end(int number) {
  if (unfinished != NULL) unlink(unfinished);
  signals_die(number);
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

  signals_catch_interrupt_once(remove_and_end);
  if (asprintf(&file->temporary, "%s" TEMPORARY_MARK "XXXXXX", name) < 0) memory_exhausted();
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
  if (text->is_partial || text->version != BACKUP_VERSION_EXPIRY) return text->is_partial;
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

/* ---- Rotation: --keep ---- */

/* Appends the path of a new backup in the directory. These names sort by time. */
static void append_dated_name(struct bytes *out, const char *directory) {
  const time_t now = time(NULL);
  struct tm utc;
  char name[64];
  strftime(name, sizeof name, "coracle-%Y%m%dT%H%M%SZ.ndjson", gmtime_r(&now, &utc));
  bytes_printf(out, "%s/%s", directory, name);
}

#define TWO "[0-9][0-9]"
#define DATED_NAME "coracle-" TWO TWO TWO TWO "T" TWO TWO TWO "Z.ndjson"

/* A power cut or SIGKILL leaves the temporary file behind. */
static bool is_leftover(const struct dirent *entry) {
  return fnmatch(DATED_NAME TEMPORARY_MARK "??????", entry->d_name, 0) == 0;
}

static int has_dated_name(const struct dirent *entry) {
  return fnmatch(DATED_NAME, entry->d_name, 0) == 0 || is_leftover(entry);
}

/* After a disaster, the nightly backups of a new, empty cluster must not replace those that are needed. */
static bool replaces_older_backups(const struct backup_text *text) {
  return !text->is_partial && text->documents > 0;
}

/* Deletes the files that are older than the newest `keep` good backups. Files with a later name than
 * `new_path` are ignored: they come from a wrong clock, or from a backup that runs at the same time. */
static bool delete_old_backups(struct client *client, const char *directory, const char *new_path,
                               uint64_t keep) {
  struct dirent **entries;
  struct bytes path = {0};
  bool is_fine = true;
  uint64_t kept = 1;
  const int n = scandir(directory, &entries, has_dated_name, alphasort);
  if (n < 0) return client_fail_on_file(client, directory, "has the new backup, but cannot be listed", errno);
  for (int i = n; i-- > 0; free(entries[i])) {
    path.n = 0;
    bytes_printf(&path, "%s/%s", directory, entries[i]->d_name);
    const char *name = bytes_text(&path);
    if (strcmp(name, new_path) >= 0) continue;
    if (kept < keep) {
      const struct backup_text text = backup_file_peek(name);
      kept += !is_leftover(entries[i]) && replaces_older_backups(&text);
    } else if (unlink(name) != 0 && errno != ENOENT) {
      is_fine = client_fail_on_file(client, name, "cannot be deleted, though the new backup is saved", errno);
    }
  }
  free((void *)entries);
  bytes_close(&path);
  return is_fine;
}

/* ---- The command ---- */

struct backup_options {
  struct client_options client;
  bool overwrite;
  bool tokens;
  uint64_t keep; /* 0: not given */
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
    {
        NUMBER_OPTION("keep", "N", offsetof(struct backup_options, keep)),
        .initial_help = "no rotation",
        .min = 1,
        .max = 100000,
        .has_no_variable = true,
        .help = "Treat FILE as a directory: save the backup there as coracle-TIME.ndjson, then delete the "
                "files of such names that are older than the last N backups. A failed, partial or empty "
                "backup does not count, and deletes nothing.",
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
  progress_show(&sink->progress, sink->text.counted, sink->text.documents);
  return true;
}

static bool ask(struct client *client, struct sink *sink) {
  enum { SILENCE_MS_MAX = 30000 };
  const struct http_client_stream stream = {
      .context = sink, .accept = "application/x-ndjson", .write = write_piece};

  client->credentials.is_needed = true; /* without them the node may send only what anyone may read */
  return client_send(client, (struct http_client_call){.method = "GET",
                                                       .url = sink->path,
                                                       .headers = "Prefer: " BACKUP_CONFIRM_LATER "\r\n",
                                                       .timeout_ms = SILENCE_MS_MAX,
                                                       .stream = &stream});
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
  backup_text_end(&sink->text);
  if (sink->error != 0) return client_fail(client, "cannot write the backup: %s", strerror(sink->error));
  if (client->reply.status == 406) return client_fail_node_too_old(client, "this command");
  if (client->reply.status == 400) /* the one parameter that there can be */
    return client_fail_node_too_old(client, "--tokens; leave it out");
  if (is_answered && sink->text.verdict == BACKUP_MISMATCH)
    return client_fail(client, "the backup from %s was damaged in transit: its checksum is wrong; try again",
                       client->current);
  if (is_answered && sink->text.verdict != BACKUP_INTACT)
    return client_fail(client, "the backup from %s is incomplete; try again", client->current);
  return is_answered;
}

/* Tells the cluster that a whole backup is stored. The backup is good even if that fails. */
static void confirm(struct client *client, uint64_t begun_ms) {
  char path[64];
  snprintf(path, sizeof path, "/v1/cluster/backups?age_ms=%" PRIu64, clock_now_ms() - begun_ms);
  /* A node of 0.1.0 answers 404. */
  if (client_request(client, "POST", path, NULL) || client->reply.status == 404) return;
  fprintf(stderr, "coracle backup: the backup is saved, but the cluster has not recorded its time: %s\n",
          client->error);
}

/* `name` is NULL for standard output. */
static bool save(struct client *client, const struct backup_options *options, const char *name) {
  struct sink sink = {.fd = STDOUT_FILENO,
                      .path = options->tokens ? "/v1/collections?tokens=true" : "/v1/collections"};
  struct backup_text *text = &sink.text;
  struct file file = {.fd = -1};
  const bool to_output = name == NULL;
  if (!to_output && !open_file(client, &file, name, options->overwrite)) return false;
  if (!to_output) sink.fd = file.fd;
  const uint64_t begun_ms = clock_now_ms();
  const bool is_fetched = fetch(client, &sink);
  const bool may_be_partial = is_fetched && find_whether_partial(client, text);
  if (!is_fetched || !were_credentials_taken(client, text) ||
      (may_be_partial && file.overwrites && !may_replace(client, &file))) {
    drop_file(&file);
    return false;
  }
  const bool loses_tokens = file.overwrites && !options->tokens && backup_file_peek(file.name).has_tokens;
  if (!to_output && !keep_file(client, &file)) return false;
  if (!may_be_partial) confirm(client, begun_ms);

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
  if (options->keep == 0) return true;
  if (!may_be_partial && replaces_older_backups(text))
    return delete_old_backups(client, options->file, name, options->keep);
  fprintf(stderr, "coracle backup: no older backup is deleted, because this one %s\n",
          may_be_partial ? "may lack collections" : "has no documents");
  return true;
}

static bool run(struct client *client, const void *values) {
  const struct backup_options *options = values;
  const char *name = options->file == NULL || strcmp(options->file, "-") == 0 ? NULL : options->file;
  struct stat about;
  struct bytes path = {0};
  if (options->keep == 0) return save(client, options, name);
  if (name == NULL) return client_fail(client, "--keep needs a directory: coracle backup --keep N DIRECTORY");
  if (stat(name, &about) != 0 || !S_ISDIR(about.st_mode))
    return client_fail_on_file(client, name, "is not a directory, which --keep needs; create it first", 0);
  append_dated_name(&path, name);
  const bool is_saved = save(client, options, bytes_text(&path));
  bytes_close(&path);
  return is_saved;
}

int backup_command(int argc, char **argv) {
  return client_run_subcommand(&COMMAND, argc, argv, &(struct backup_options){0}, run);
}
