/* `coracle csv`: prints the rows of a CSV file as JSON documents. */
#include "cmd/commands.h"
#include "cmd/csv_options.h"
#include "cmd/help/texts.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { BLOCK_BYTES = 64 * 1024 };

struct csv_command_options {
  struct csv_options csv;
  const char *file;
};

static int print_file_error(const char *file, const char *message) {
  struct bytes name = {0};
  options_show(strcmp(file, "-") == 0 ? "standard input" : file, &name);
  fprintf(stderr, "coracle csv: %s: %s\n", bytes_text(&name), message);
  bytes_close(&name);
  return 1;
}

/* Appends the file's text, and notes its encoding in the options. Returns false after a message. */
static bool read_whole_file(struct csv_command_options *values, struct bytes *text) {
  struct text_file file;
  struct bytes why = {0};
  text_file_open(&file, values->file, values->csv.encoding);
  const bool is_read = text_file_read_all(&file, SIZE_MAX, text);
  values->csv.decoded_from = file.decoder.encoding;
  text_file_explain(&file, TEXT_FILE_OPTION, &why);
  if (!is_read) print_file_error(values->file, bytes_text(&why));
  bytes_close(&why);
  text_file_close(&file);
  return is_read;
}

int csv_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          TEXT_OPTION("id", "COLUMN", offsetof(struct csv_command_options, csv.id)),
          .initial_help = "the column named id; if there is no such column, ids are generated",
          .max = 1024,
          .help = "The column that holds the document ids, such as an article number. With stable ids, "
                  "importing the file again creates no duplicates.",
      },
      CSV_OPTIONS(struct csv_command_options),
  };
  static const struct option_command command = {
      .name = "csv",
      .help = &CSV_HELP,
      .summary = "Converts the rows of a CSV file to JSON documents, one per line, ready for import. If FILE "
                 "is -, standard input is read. If the file's format is ambiguous, nothing is printed, and a "
                 "message names the option that resolves the ambiguity.",
      OPTION_TABLE(table),
      .argument = "FILE",
      .argument_offset = offsetof(struct csv_command_options, file),
      .takes_dash = true,
  };
  struct csv_command_options values = {0};
  struct bytes file = {0}, description = {0}, out = {0};
  struct csv csv;
  int status = options_read(&command, argc, argv, &values);
  if (status != OPTIONS_GO_ON) return status;
  if (strcmp(values.file, "-") == 0 && isatty(STDIN_FILENO))
    return print_file_error(values.file,
                            "a terminal is not accepted as input; give a file name, or pipe a file in");
  if (!read_whole_file(&values, &file)) {
    bytes_close(&file);
    return 1;
  }
  const bool is_parsed = csv_read(&csv, slice_of_bytes(&file), &values.csv);
  if (is_parsed)
    csv_describe(&csv, &description);
  else
    csv_explain(&csv, &description);
  if (!is_parsed) {
    status = print_file_error(values.file, bytes_text(&description));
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
    fprintf(stderr, "%s\n", bytes_text(&description));
    status = 0;
  } else {
    perror("coracle csv: cannot write the documents");
    status = 1;
  }
done:
  csv_close(&csv);
  bytes_close(&file);
  bytes_close(&description);
  bytes_close(&out);
  return status;
}
