#include "cmd/import/import.h"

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

/* Appends the import's name without ".csv" and the like, and without ".refused" or ".refused-2": such a file
 * is imported again when it was corrected. */
void import_stem(const char *name, struct bytes *out) {
  static const char refused[] = ".refused";
  const char *slash = strrchr(name, '/'), *file = slash != NULL ? slash + 1 : name, *dot = strrchr(file, '.');
  size_t n = dot != NULL && dot > file ? (size_t)(dot - name) : strlen(name);
  size_t end = n;
  while (end > 0 && name[end - 1] >= '0' && name[end - 1] <= '9') end--;
  if (end == n || end == 0 || name[--end] != '-') end = n;
  if (end > (size_t)(file - name) + sizeof refused - 1 &&
      memcmp(name + end - (sizeof refused - 1), refused, sizeof refused - 1) == 0)
    n = end - (sizeof refused - 1);
  bytes_append(out, name, n);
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

/* Makes the files under the first names that are free. */
static void make_files(struct import_refused *refused, const struct import_source *source,
                       const char *collection) {
  struct bytes stem = {0};
  bool is_made = false;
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
      if (!is_made) remove_file(&refused->documents);
    }
    if (refused->error != EEXIST) break;
  }
  bytes_close(&stem);
}

static void write_file(struct import_refused *refused, struct import_file *file) {
  if (refused->error == 0) refused->error = files_write_all(file->fd, file->text.data, file->text.n);
  file->text.n = 0;
}

/* ---- Documents ---- */

void import_refuse(struct import_refused *refused, const struct import_source *source, const char *collection,
                   uint64_t line, struct slice document, struct slice why) {
  struct bytes *text = &refused->documents.text;
  struct bytes reason = {0};
  const bool is_csv = source->form == IMPORT_CSV;
  if (refused->n++ == 0) {
    make_files(refused, source, collection);
    /* Spreadsheets take UTF-8 for something else if it has no mark. */
    if (is_csv && (source->has_mark || !slice_is(slice_of_bytes(&source->csv.encoding), "utf-8")))
      bytes_append_string(text, "\xEF\xBB\xBF");
    if (is_csv) csv_append_names(&source->csv, text);
  }
  terminal_show(why, SIZE_MAX, &reason);
  if (is_csv)
    csv_quote(&source->csv, slice_of_bytes(&reason), text);
  else
    bytes_printf(&refused->reasons.text, "line %" PRIu64 " (%" PRIu64 " in the imported file): %s\n",
                 refused->n, line, bytes_text(&reason));
  const size_t begin = text->n;
  bytes_append_slice(text, document);
  for (size_t i = begin; i < text->n && !is_csv; i++)
    if (text->data[i] == '\n') text->data[i] = ' ';
  bytes_append_string(text, "\n");
  if (text->n > WRITE_BYTES) write_file(refused, &refused->documents);
  if (refused->reasons.text.n > WRITE_BYTES) write_file(refused, &refused->reasons);
  bytes_close(&reason);
}

bool import_refused_finish(struct import_refused *refused) {
  if (refused->n == 0) return true;
  write_file(refused, &refused->documents);
  write_file(refused, &refused->reasons);
  if (refused->error == 0 && fsync(refused->documents.fd) != 0 && errno != EINVAL) refused->error = errno;
  return refused->error == 0;
}

void import_refused_close(struct import_refused *refused, bool keeps) {
  struct import_file *const files[] = {&refused->documents, &refused->reasons};
  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    if (files[i]->name != NULL && files[i]->fd >= 0 && keeps) close(files[i]->fd);
    if (files[i]->name != NULL && !keeps) remove_file(files[i]);
    free(files[i]->name);
    bytes_close(&files[i]->text);
  }
}
