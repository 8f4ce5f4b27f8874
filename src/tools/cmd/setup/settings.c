/* Reads, edits, shows and writes the files of a node. Lines that the command does not set stay as they are.
 */
#include "cmd/setup/setup.h"

#include "cmd/whole_file.h"
#include "disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 1 << 20, PIECE_BYTES = 4096 };

bool setup_fail(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  fputs("coracle setup: ", stderr);
  vfprintf(stderr, format, arguments);
  fputs("\n", stderr);
  va_end(arguments);
  return false;
}

/* ---- Variables ---- */

static const char *next_line(const char *line) {
  const char *end = strchrnul(line, '\n');
  return end + (*end == '\n');
}

/* Returns the value if the line sets that variable. Otherwise the result's .at is NULL. */
static struct slice value_in_line(const char *line, const char *name) {
  line += strspn(line, " \t");
  if (strncmp(line, name, strlen(name)) != 0) return (struct slice){0};
  line += strlen(name);
  line += strspn(line, " \t");
  if (*line++ != '=') return (struct slice){0};
  line += strspn(line, " \t\"'");
  struct slice value = {line, strcspn(line, "\n")};
  while (value.n > 0 && strchr(" \t\r\"'", value.at[value.n - 1]) != NULL) value.n--;
  return value;
}

const char *setting_get(struct bytes *text, const char *name, char value[SETUP_VALUE_MAX]) {
  value[0] = '\0';
  for (const char *line = bytes_text(text); *line != '\0'; line = next_line(line)) {
    const struct slice found = value_in_line(line, name);
    if (found.at != NULL) snprintf(value, SETUP_VALUE_MAX, "%.*s", (int)found.n, found.at);
  }
  return value;
}

bool setting_is_on(struct bytes *text, const char *name) {
  const struct slice value = slice_of(SETTING(text, name));
  return slice_is(value, "1") || slice_is_caseless(value, "true");
}

void setting_set(struct bytes *text, const char *name, const char *value) {
  if (strcmp(SETTING(text, name), value) == 0) return;
  struct bytes edited = {0};
  for (const char *line = bytes_text(text); *line != '\0'; line = next_line(line))
    if (value_in_line(line, name).at == NULL) bytes_printf(&edited, "%.*s\n", (int)strcspn(line, "\n"), line);
  /* Both systemd and shells read the file. */
  const char *quote = strpbrk(value, " \t\"\\$`;&|<>()~") != NULL ? "'" : "";
  if (value[0] != '\0') bytes_printf(&edited, "%s=%s%s%s\n", name, quote, value, quote);
  bytes_close(text);
  *text = edited;
}

/* ---- Files ---- */

int setup_read_all(int fd, struct bytes *out) {
  while (out->n <= FILE_BYTES_MAX) {
    const ssize_t n = read(fd, bytes_reserve(out, PIECE_BYTES), PIECE_BYTES);
    if (n == 0) return 0;
    if (n < 0) return errno;
    out->n += (size_t)n;
  }
  return EFBIG;
}

bool setup_files_read(struct setup *setup, const char *folder) {
  static const char *const paths[] = {[FILE_SECRET] = SETUP_SECRET,
                                      [FILE_AUTHORITY] = SETUP_AUTHORITY,
                                      [FILE_CA] = TRANSPORT_CA,
                                      [FILE_BACKUP] = "/backup.env",
                                      [FILE_SETTINGS] = "/coracle.env"};
  for (int kind = 0; kind < SETUP_FILES_N; kind++) {
    struct setup_file *file = &setup->files[kind];
    snprintf(file->path, sizeof file->path, "%s%s", kind >= FILE_BACKUP ? folder : "", paths[kind]);
    const int fd = open(file->path, O_RDONLY | O_CLOEXEC);
    const int error = fd < 0 ? errno : setup_read_all(fd, &file->found);
    if (fd >= 0) close(fd);
    if (error != 0 && error != ENOENT) return setup_fail("cannot read %s: %s", file->path, strerror(error));
    bytes_append_slice(&file->planned, slice_of_bytes(&file->found));
  }
  return true;
}

static bool differs(const struct setup_file *file) {
  return !slice_equal(slice_of_bytes(&file->found), slice_of_bytes(&file->planned));
}

bool setup_files_differ(const struct setup *setup) {
  for (int kind = 0; kind < SETUP_FILES_N; kind++)
    if (differs(&setup->files[kind])) return true;
  return false;
}

/* Prints the lines of `text` that `other` lacks. */
static void show_lines(char sign, struct bytes *text, struct bytes *other) {
  for (const char *line = bytes_text(text); *line != '\0'; line = next_line(line)) {
    const struct slice own = {line, strcspn(line, "\n")};
    const char *at = bytes_text(other);
    while (*at != '\0' && !slice_equal(own, (struct slice){at, strcspn(at, "\n")})) at = next_line(at);
    if (*at == '\0') printf("  %c %.*s\n", sign, (int)own.n, own.at);
  }
}

void setup_files_show(struct setup *setup) {
  for (int kind = 0; kind < SETUP_FILES_N; kind++) {
    struct setup_file *file = &setup->files[kind];
    printf("Would %s %s\n", differs(file) ? "write" : "keep", file->path);
    if (kind < FILE_BACKUP) continue; /* keys are never shown */
    show_lines('-', &file->found, &file->planned);
    show_lines('+', &file->planned, &file->found);
  }
}

void setup_files_remove_unfinished(const struct setup *setup) {
  for (int kind = 0; kind < SETUP_FILES_N; kind++) {
    struct bytes pattern = {0};
    glob_t found;
    bytes_printf(&pattern, "%s" TEMPORARY_MARK "??????", setup->files[kind].path);
    if (glob(bytes_text(&pattern), 0, NULL, &found) == 0) {
      for (size_t i = 0; i < found.gl_pathc; i++) unlink(found.gl_pathv[i]);
      globfree(&found);
    }
    bytes_close(&pattern);
  }
}

/* The service's user may have put a link at that path, so the file is always a new one. Returns 0 or an errno
 * value. */
static int write_copy(const struct setup_file *file, const char *path) {
  struct stat old;
  if (stat(file->path, &old) != 0 || (unlink(path) != 0 && errno != ENOENT)) return errno;
  const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return errno;
  int error = files_write_all(fd, file->found.data, file->found.n);
  if (error == 0 &&
      (fchown(fd, old.st_uid, old.st_gid) != 0 || fchmod(fd, old.st_mode & 0777) != 0 || fsync(fd) != 0))
    error = errno;
  close(fd);
  return error;
}

bool setup_files_keep_keys(const struct setup *setup) {
  bool is_kept = true;
  for (int kind = FILE_SECRET; kind <= FILE_CA && is_kept; kind++) {
    const struct setup_file *file = &setup->files[kind];
    if (file->found.n == 0 || !differs(file)) continue;
    struct bytes path = {0};
    bytes_printf(&path, "%s%s", setup->data_dir, strrchr(file->path, '/'));
    const int error = write_copy(file, bytes_text(&path));
    if (error == 0)
      fprintf(stderr, "Kept a copy of the old %s with the old data.\n", file->path);
    else
      is_kept = setup_fail("cannot copy %s to %s: %s", file->path, bytes_text(&path), strerror(error));
    bytes_close(&path);
  }
  return is_kept;
}

bool setup_files_write(struct setup *setup, enum setup_file_kind first, enum setup_file_kind last) {
  struct client errors = {0};
  if (mkdir(SETUP_FOLDER, 0755) != 0 && errno != EEXIST)
    return setup_fail("cannot create " SETUP_FOLDER ": %s", strerror(errno));
  for (enum setup_file_kind kind = first; kind <= last; kind++) {
    const struct setup_file *file = &setup->files[kind];
    mode_t mode = kind == FILE_CA || kind == FILE_SETTINGS ? 0644 : 0640;
    struct stat old;
    /* Private variables stay private, since systemd reads them as root. */
    if (kind >= FILE_BACKUP && setup->has_systemd && stat(file->path, &old) == 0) mode &= old.st_mode;
    struct whole_file whole;
    /* A key that the operator has put there may not be readable for the service yet. */
    if (setup->is_repeated && !differs(file)) continue;
    if (!whole_file_open(&errors, &whole, file->path, true)) return setup_fail("%s", errors.error);
    int error = files_write_all(whole.fd, file->planned.data, file->planned.n);
    if (error == 0 && (fchown(whole.fd, 0, setup->group) != 0 || fchmod(whole.fd, mode) != 0)) error = errno;
    if (error != 0) {
      whole_file_drop(&whole);
      return setup_fail("cannot write %s: %s", file->path, strerror(error));
    }
    if (!whole_file_keep(&errors, &whole)) return setup_fail("%s", errors.error);
    fprintf(stderr, "Wrote %s\n", file->path);
  }
  return true;
}

void setup_files_close(struct setup *setup) {
  for (int kind = 0; kind < SETUP_FILES_N; kind++) {
    bytes_close(&setup->files[kind].found);
    bytes_close(&setup->files[kind].planned);
  }
}
