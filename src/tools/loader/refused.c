#include "loader/loader.h"

#include "disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

enum {
  WRITE_BYTES = 64 * 1024, /* at a time */
  NAMES_MAX = 1000,        /* of files that are tried */
};

/* Appends the path without its extension, and without ".refused" or ".refused-2" before that. So a corrected
 * file of refused documents has the same stem as its original. */
void import_stem(const char *name, struct bytes *out) {
  static const char suffix[] = ".refused";
  const size_t suffix_n = sizeof suffix - 1;
  const char *slash = strrchr(name, '/'), *file = slash != NULL ? slash + 1 : name;
  /* The leading dot of a hidden file begins no extension. */
  const char *dot = strrchr(file, '.');
  const char *end = dot != NULL && dot > file ? dot : file + strlen(file);

  /* A number such as -2 is dropped only together with the suffix, and only if a name remains. */
  const char *digits = end;
  while (digits > file && digits[-1] >= '0' && digits[-1] <= '9') digits--;
  const bool has_number = digits < end && digits > file && digits[-1] == '-';
  const char *suffix_end = has_number ? digits - 1 : end;
  if ((size_t)(suffix_end - file) > suffix_n && memcmp(suffix_end - suffix_n, suffix, suffix_n) == 0)
    end = suffix_end - suffix_n;
  bytes_append(out, name, (size_t)(end - name));
}

/* ---- Files ---- */

/* Makes the file of that number. It must not exist. */
static bool make_file(struct import_refused *refused, struct import_file *file, const struct bytes *stem,
                      unsigned number, const char *ending) {
  struct bytes name = {0};
  bytes_append_slice(&name, slice_of_bytes(stem));
  bytes_append_string(&name, ".refused");
  if (number > 1) bytes_printf(&name, "-%u", number);
  bytes_append(&name, ending, strlen(ending) + 1);
  free(file->name);
  file->name = (char *)name.data;
  file->fd = open(file->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  refused->error = file->fd < 0 ? errno : 0;
  return file->fd >= 0;
}

static void remove_file(struct import_file *file) {
  if (file->fd < 0) return;
  close(file->fd);
  unlink(file->name);
  file->fd = -1;
}

/* Creates STEM.refused.csv, or for JSON STEM.refused.ndjson and a .txt for the reasons. No file is
 * overwritten: a name that is taken gets a number. A failure is left in refused->error. */
static void make_files(struct import_refused *refused, const struct import_source *source,
                       const char *collection) {
  struct bytes stem = {0};
  bool is_made = false;
  /* The files go beside the input. For a pipe, they go into the current directory under the collection's
   * name. */
  if (source->is_file)
    import_stem(source->name, &stem);
  else
    bytes_append_string(&stem, collection);
  for (unsigned i = 1; i <= NAMES_MAX && !is_made; i++) {
    if (source->form == IMPORT_CSV) {
      is_made = make_file(refused, &refused->documents, &stem, i, ".csv");
    } else {
      is_made = make_file(refused, &refused->documents, &stem, i, ".ndjson") &&
                make_file(refused, &refused->reasons, &stem, i, ".txt");
      /* Both files must have the same number, so the first is removed if the second fails. */
      if (!is_made) remove_file(&refused->documents);
    }
    /* Another number helps only if the name was taken. */
    if (refused->error != EEXIST) break;
  }
  bytes_close(&stem);
}

static void write_file(struct import_refused *refused, struct import_file *file) {
  if (refused->error == 0) refused->error = files_write_all(file->fd, file->text.data, file->text.n);
  file->text.n = 0;
}

/* ---- Documents ---- */

/* Adds a document and its reason to the files of refused documents. `line` is its line in the imported file.
 */
void import_refuse(struct import_refused *refused, const struct import_source *source, const char *collection,
                   uint64_t line, struct slice document, struct slice why) {
  struct bytes *text = &refused->documents.text;
  struct bytes reason = {0};
  const bool is_csv = source->form == IMPORT_CSV;
  /* The first refusal creates the files. */
  if (refused->n++ == 0) {
    make_files(refused, source, collection);
    /* The output is UTF-8. Spreadsheets need a byte order mark for that, so only input in plain UTF-8 gets
     * none. */
    if (is_csv && (source->file.decoder.has_mark || source->file.decoder.is_converted))
      bytes_append_string(text, "\xEF\xBB\xBF");
    if (is_csv) csv_append_names(&source->csv, text);
  }
  /* CSV has the reason as the first cell; the row already begins with a separator. JSON has it in a second
   * file. */
  terminal_show(why, SIZE_MAX, &reason);
  if (is_csv)
    csv_quote(&source->csv, slice_of_bytes(&reason), text);
  else
    bytes_printf(&refused->reasons.text, "line %" PRIu64 " (%" PRIu64 " in the imported file): %s\n",
                 refused->n, line, bytes_text(&reason));
  const size_t begin = text->n;
  bytes_append_slice(text, document);
  /* NDJSON needs each document in one line. A CSV cell keeps its line breaks. */
  for (size_t i = begin; i < text->n && !is_csv; i++)
    if (text->data[i] == '\n') text->data[i] = ' ';
  bytes_append_string(text, "\n");
  /* Writes are buffered. A failure is reported when the files are finished. */
  if (text->n > WRITE_BYTES) write_file(refused, &refused->documents);
  if (refused->reasons.text.n > WRITE_BYTES) write_file(refused, &refused->reasons);
  bytes_close(&reason);
}

/* Writes what is buffered, and syncs the documents. Returns false if this or any earlier write has failed. */
bool import_refused_finish(struct import_refused *refused) {
  if (refused->n == 0) return true;
  write_file(refused, &refused->documents);
  write_file(refused, &refused->reasons);
  /* EINVAL only says that the file system cannot sync. */
  if (refused->error == 0 && fsync(refused->documents.fd) != 0 && errno != EINVAL) refused->error = errno;
  return refused->error == 0;
}

/* Closes both files, and deletes them unless `keeps` is set. */
void import_refused_close(struct import_refused *refused, bool keeps) {
  struct import_file *const files[] = {&refused->documents, &refused->reasons};
  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    /* Without a name, the file was never needed. A negative descriptor means that it could not be created. */
    if (files[i]->name != NULL && files[i]->fd >= 0 && keeps) close(files[i]->fd);
    if (files[i]->name != NULL && !keeps) remove_file(files[i]);
    free(files[i]->name);
    bytes_close(&files[i]->text);
  }
}
