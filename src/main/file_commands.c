/* The subcommands that work on files, without a running node: csv, inspect, recover and secret. */
#include "main/commands.h"

#include "api/access.h"
#include "cli/manual.h"
#include "cli/options.h"
#include "cli/table_options.h"
#include "csv/csv.h"
#include "disk/secret.h"
#include "join/join.h"
#include "offline/offline.h"

#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- csv ---- */

enum { BLOCK_BYTES = 64 * 1024 };

struct csv_values {
  struct csv_options csv;
  const char *file;
};

/* Prints why the file cannot be used, and returns the exit status. */
static int refuse_csv(const char *file, const char *why) {
  struct bytes name = {0};
  options_show(strcmp(file, "-") == 0 ? "standard input" : file, &name);
  fprintf(stderr, "coracle csv: %.*s: %s\n", (int)name.n, (const char *)name.data, why);
  bytes_close(&name);
  return 1;
}

/* False with errno. */
static bool read_all(const char *path, struct bytes *out) {
  FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rb");
  size_t n;
  if (file == NULL) return false;
  while ((n = fread(bytes_reserve(out, BLOCK_BYTES), 1, BLOCK_BYTES, file)) > 0) out->n += n;
  const int error = ferror(file) ? errno : 0;
  if (file != stdin) fclose(file);
  errno = error;
  return error == 0;
}

int csv_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          .name = "id",
          .kind = OPTION_TEXT,
          .offset = offsetof(struct csv_values, csv.id),
          .value = "COLUMN",
          .initial_help = "the one named id; without one each document gets a new id",
          .min = 1,
          .max = 1024,
          .help = "The column whose cells are the documents' ids, such as an article number. With it a "
                  "second import finds the same documents.",
      },
      TABLE_OPTIONS(struct csv_values),
  };
  static const struct option_command command = {
      .name = "csv",
      .summary =
          "Prints the rows of a table as JSON documents, a line each, fit for an import. The table is a CSV "
          "file as spreadsheets and databases save it; with - it comes from standard input. Where it can be "
          "read in two ways, nothing is printed, and a message says which option decides.",
      .options = table,
      .options_n = sizeof table / sizeof table[0],
      .argument = "FILE",
      .argument_offset = offsetof(struct csv_values, file),
      .takes_dash = true,
  };
  struct csv_values values = {0};
  struct bytes file = {0}, text = {0}, out = {0};
  struct csv csv;
  int status = options_read(&command, argc, argv, &values);
  if (status != OPTIONS_GO_ON) return status;
  if (strcmp(values.file, "-") == 0 && isatty(STDIN_FILENO))
    return refuse_csv(values.file, "this is the terminal; name a file, or pipe one in");
  if (!read_all(values.file, &file)) {
    status = refuse_csv(values.file, strerror(errno));
    bytes_close(&file);
    return status;
  }
  const bool is_open = csv_read(&csv, slice_of_bytes(&file), &values.csv);
  (is_open ? csv_describe : csv_explain)(&csv, &text);
  bytes_append(&text, "", 1);
  if (!is_open) {
    status = refuse_csv(values.file, (const char *)text.data);
    goto done;
  }

  bool is_written = true;
  while (is_written && csv_next(&csv, &out, &(size_t){SIZE_MAX}) == CSV_DOCUMENT) {
    if (out.n < BLOCK_BYTES) continue;
    is_written = fwrite(out.data, out.n, 1, stdout) == 1;
    out.n = 0;
  }
  if (is_written && out.n > 0) is_written = fwrite(out.data, out.n, 1, stdout) == 1;
  if (fflush(stdout) == 0 && is_written) {
    fprintf(stderr, "%s\n", (const char *)text.data);
    status = 0;
  } else {
    perror("coracle csv: cannot write the documents");
    status = 1;
  }
done:
  csv_close(&csv);
  bytes_close(&file);
  bytes_close(&text);
  bytes_close(&out);
  return status;
}

/* ---- inspect and recover ---- */

/* Appends the name of a member: join/ knows how it is encoded. */
static bool name_member(const struct coracle_raft_member *member, struct bytes *name) {
  struct join_member info;
  if (join_member_decode(member, &info) != 0) return false;
  bytes_append_string(name, info.name);
  return true;
}

static struct store_rights read_rights(const struct store *store) {
  struct grants grants;
  grants_init(&grants);
  grants_refresh(&grants, store);
  const struct store_rights rights = {.tokens_n = grants.n - (grants.anyone->revision > 0),
                                      .anyone = right_name(grants.anyone->may)};
  grants_close(&grants);
  return rights;
}

static bool check_inspect(const void *values, struct bytes *why) {
  const struct inspect_options *options = values;
  if (options->from <= options->to) return true;
  bytes_printf(why, "--from %" PRIu64 " is after --to %" PRIu64, options->from, options->to);
  return false;
}

int inspect_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          .name = "json",
          .kind = OPTION_FLAG,
          .offset = offsetof(struct inspect_options, json),
          .help = "One JSON object; with --log one for each entry, on a line.",
      },
      {
          .name = "log",
          .kind = OPTION_FLAG,
          .offset = offsetof(struct inspect_options, log),
          .help = "Prints the log instead, an entry a line.",
      },
      {
          .name = "from",
          .kind = OPTION_NUMBER,
          .offset = offsetof(struct inspect_options, from),
          .value = "INDEX",
          .initial = "0",
          .max = UINT64_MAX,
          .help = "The first entry that --log prints.",
      },
      {
          .name = "to",
          .kind = OPTION_NUMBER,
          .offset = offsetof(struct inspect_options, to),
          .value = "INDEX",
          .initial_help = "the last one",
          .max = UINT64_MAX,
          .help = "The last entry that --log prints.",
      },
  };
  static const struct option_command command = {
      .name = "inspect",
      .summary = "Tells what is in a node's data directory, all damage that can be found in it, and what a "
                 "start would do. It changes nothing, and may be used while a node runs. Exit status: 0 "
                 "sound, 1 damaged, 2 it could not be looked at.",
      .options = table,
      .options_n = sizeof table / sizeof table[0],
      .argument = "DATA",
      .argument_offset = offsetof(struct inspect_options, path),
      .check = check_inspect,
  };
  struct inspect_options options = {.to = UINT64_MAX, .name_member = name_member, .read_rights = read_rights};
  int status = options_read(&command, argc, argv, &options);
  return status == OPTIONS_GO_ON ? (int)inspect(&options) : status;
}

int recover_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          .name = "until",
          .kind = OPTION_NUMBER,
          .offset = offsetof(struct recover_options, until),
          .value = "REVISION",
          .initial_help = "the newest",
          .min = 1,
          .max = UINT64_MAX,
          .help = "The documents as they were at this revision: before somebody dropped a collection, for "
                  "instance. 'coracle inspect DATA --log' shows what each revision did.",
      },
      {
          .name = "into",
          .kind = OPTION_TEXT,
          .offset = offsetof(struct recover_options, into),
          .value = "DIR",
          .initial_help = "the new cluster takes the place of what is in DATA",
          .min = 1,
          .max = 4000,
          .help = "Makes the new cluster in this directory, which must be empty or missing. DATA is only "
                  "read then, and its node may run.",
      },
      {
          .name = "yes",
          .kind = OPTION_FLAG,
          .offset = offsetof(struct recover_options, yes),
          .help = "Do not ask.",
      },
  };
  static const struct option_command command = {
      .name = "recover",
      .summary = "For a node whose cluster has lost its majority for good: makes it the only voter of a new "
                 "cluster, with all documents that it has, or those that it had. The node must not be "
                 "running, unless --into is given. Tells what there is and what will be lost, and asks "
                 "before it changes anything. Exit status: 0 done, 1 not done.",
      .options = table,
      .options_n = sizeof table / sizeof table[0],
      .argument = "DATA",
      .argument_offset = offsetof(struct recover_options, path),
  };
  struct recover_options options = {
      .until = UINT64_MAX, .name_member = name_member, .read_rights = read_rights};
  int status = options_read(&command, argc, argv, &options);
  return status == OPTIONS_GO_ON ? recover(&options) : status;
}

/* ---- secret ---- */

int secret_command(int argc, char **argv) {
  static const char usage[] = "usage: coracle secret generate [PATH]\n";
  static const struct option_command command = {
      .name = "secret",
      .summary = "Makes a new cluster secret: in a file, with mode 0600, that must not exist yet; without "
                 "PATH on standard output. Give each node of a cluster the same one with --secret-file.",
      .argument = "generate [PATH]",
  };
  uint8_t secret[SECRET_FILE_BYTES];
  char text[SECRET_TEXT_BYTES], why[8 * 1024];
  int error = 0;
  if (argc == 2 && manual_is_asked(argv[1])) {
    manual_print_options(argv[1], &command);
    return 0;
  }
  if (argc >= 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
    printf("%s\n%s\n", usage, command.summary);
    return 0;
  }
  const bool is_path = argc == 3 && argv[2][0] != '-' && argv[2][0] != '\0';
  if (argc < 2 || strcmp(argv[1], "generate") != 0 || (argc != 2 && !is_path)) {
    fputs(usage, stderr);
    return 2;
  }

  if (sodium_init() < 0) {
    fprintf(stderr, "coracle secret: cannot start libsodium\n");
    return 1;
  }
  randombytes_buf(secret, sizeof secret);
  if (is_path) {
    error = secret_make(argv[2], secret, why, sizeof why);
    if (error != 0) fprintf(stderr, "coracle secret: %s\n", why);
  } else { /* the secret is shown only to a user who asked for it on standard output */
    secret_format(secret, text);
    if (fwrite(text, sizeof text, 1, stdout) != 1 || fflush(stdout) != 0) {
      perror("coracle secret: cannot write the secret");
      error = CORACLE_EIO;
    }
  }
  sodium_memzero(secret, sizeof secret);
  sodium_memzero(text, sizeof text);
  return error == 0 ? 0 : 1;
}
