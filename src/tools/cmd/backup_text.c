#include "cmd/backup_text.h"

#include "api/content.h"
#include "base/text_decoder.h"
#include "json/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  LINE_BYTES_MAX = 2 * API_DOCUMENT_BYTES_LIMIT + BACKUP_FRAME_BYTES_MAX, /* no node accepts a longer line */
  READ_BYTES = 64 * 1024,
  HEADER_LINES_MAX = 100, /* a header that is not the first line is looked for in so many lines */
};

/* Reads what the first line says of the backup. */
static void read_first(struct backup_text *text, struct slice line, const struct backup_line *parsed) {
  const struct slice first = json_trim(line);
  struct slice value;
  text->documents = parsed->documents;
  text->version = parsed->version;
  if (json_member(first, "revision", &value)) slice_to_u64(value, &text->revision);
  /* The time is printed, so it may have only harmless characters. Its closing quote ends the span. */
  if (json_member(first, "time", &value) && json_type(value) == JSON_STRING)
    snprintf(text->time, sizeof text->time, "%.*s", (int)strspn(value.at + 1, "0123456789-:.TZ"),
             value.at + 1);
  if (!backup_time_read(parsed->time, &text->wall_ms)) text->wall_ms = 0;
  if (parsed->cluster.n > 0 && json_type(parsed->cluster) == JSON_STRING)
    snprintf(text->cluster, sizeof text->cluster, "%.*s", (int)parsed->cluster.n - 2, parsed->cluster.at + 1);
  text->has_tokens = text->version == BACKUP_VERSION_TOKENS ||
                     (json_member(first, "tokens", &value) && slice_is(value, "true"));
  text->is_partial = parsed->is_partial;
  text->is_of_token = json_member(first, "rights_of", &value) && !slice_is(value, "\"anyone\"");
}

bool backup_text_is_decided(const struct backup_text *text) {
  switch (text->verdict) {
  case BACKUP_COMPRESSED:
  case BACKUP_UTF_16:
  case BACKUP_TEXT_BEFORE:
  case BACKUP_TEXT_AFTER:
    return true;
  case BACKUP_NO_HEADER:
    return text->lines >= HEADER_LINES_MAX || text->bytes > LINE_BYTES_MAX;
  default:
    return false;
  }
}

static bool begins_with(struct slice line, const char two[2]) {
  return line.n >= 2 && memcmp(line.at, two, 2) == 0;
}

static void take_line(struct backup_text *text, struct slice line) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct backup_line parsed;
  line = body_without_bom(line);
  if (json_trim(line).n == 0 || backup_text_is_decided(text)) return;
  if (text->last_line != 0) {
    text->verdict = BACKUP_TEXT_AFTER;
    return;
  }
  backup_line_read(line, seed, &parsed);
  if (parsed.kind == BACKUP_FIRST && text->header_line == 0) text->header_line = text->lines + 1;
  if (text->verdict == BACKUP_NO_HEADER) {
    if (parsed.kind == BACKUP_FIRST) text->verdict = BACKUP_TEXT_BEFORE;
    return;
  }
  if (text->verdict == BACKUP_EMPTY && parsed.kind != BACKUP_FIRST) {
    text->verdict = begins_with(line, "\x1f\x8b") ? BACKUP_COMPRESSED
                    : text_is_wide(line)          ? BACKUP_UTF_16
                                                  : BACKUP_NO_HEADER;
    return;
  }
  if (text->verdict == BACKUP_EMPTY) read_first(text, line, &parsed);
  backup_verifier_take(&text->verifier, line, &parsed);
  if (text->visit != NULL) text->visit(text->context, &parsed);
  text->counted += parsed.kind == BACKUP_DOCUMENT || parsed.kind == BACKUP_TEXT;
  if (parsed.kind == BACKUP_LAST) text->last_line = text->lines + 1;
  /* A newer format may have documents in lines that this version does not know. */
  const bool is_miscounted = text->counted != parsed.documents && text->version <= BACKUP_VERSION;
  text->verdict = parsed.kind != BACKUP_LAST   ? BACKUP_TRUNCATED
                  : text->verifier.is_mismatch ? BACKUP_MISMATCH
                  : is_miscounted              ? BACKUP_MISCOUNTED
                                               : BACKUP_INTACT;
}

void backup_text_feed(struct backup_text *text, struct slice piece) {
  text->bytes += piece.n;
  while (piece.n > 0) {
    const char *end = memchr(piece.at, '\n', piece.n);
    struct slice line = {piece.at, end != NULL ? (size_t)(end + 1 - piece.at) : piece.n};
    piece = (struct slice){piece.at + line.n, piece.n - line.n};
    if (end == NULL || text->line.n > 0) {
      bytes_append_slice(&text->line, line);
      if (end == NULL && text->line.n <= LINE_BYTES_MAX) return;
      line = slice_of_bytes(&text->line);
    }
    take_line(text, line);
    if (end != NULL) text->lines++;
    text->line.n = 0;
  }
}

void backup_text_end(struct backup_text *text) {
  if (text->line.n > 0) take_line(text, slice_of_bytes(&text->line));
  bytes_close(&text->line);
  text->line = (struct bytes){0};
}

int backup_text_read(struct backup_text *text, int fd, uint64_t bytes_max) {
  char piece[READ_BYTES];
  int error = 0;
  while (error == 0 && text->bytes < bytes_max && !backup_text_is_decided(text)) {
    const ssize_t n = read(fd, piece, sizeof piece);
    if (n == 0) break;
    if (n > 0) backup_text_feed(text, (struct slice){piece, (size_t)n});
    if (n < 0 && errno != EINTR) error = errno;
  }
  backup_text_end(text);
  return error;
}

struct backup_fault backup_text_fault(const struct backup_text *text) {
#define IF_EDITED "Restore another backup. If you edited this one on purpose, restore it with --edited"
  static const char *const texts[BACKUP_INTACT + 1] = {
      [BACKUP_EMPTY] = "is empty",
      [BACKUP_COMPRESSED] = "is compressed: restore it with gunzip -c FILE | coracle restore -",
      [BACKUP_UTF_16] = "is UTF-16; save it as UTF-8",
      [BACKUP_NO_HEADER] = "is not a backup: its first line is not a backup header. To load an export of one "
                           "collection, use 'coracle import'; see docs/import-export.md",
      [BACKUP_TRUNCATED] = "is truncated: its last line is missing, so documents may be missing too. Restore "
                           "another backup. To restore what is left, unchecked, run: (head -n -1 FILE; echo "
                           "'{\"end\":true}') | coracle restore --edited -",
      [BACKUP_MISMATCH] = "was changed or damaged: its checksum is wrong or missing. " IF_EDITED,
      [BACKUP_MISCOUNTED] =
          "was changed or damaged: it has more or fewer documents than its last line says. " IF_EDITED,
  };
  struct backup_fault fault = {""};
  if (text->verdict == BACKUP_TEXT_BEFORE)
    snprintf(fault.text, sizeof fault.text,
             "has other text before the backup, which begins in line %" PRIu64 ". Cut that text off with "
             "'tail -n +%" PRIu64 " FILE >NEW', and check NEW",
             text->header_line, text->header_line);
  else if (text->verdict == BACKUP_TEXT_AFTER)
    snprintf(fault.text, sizeof fault.text,
             "has more text after the end of the backup, from line %" PRIu64 " on. Cut that text off with "
             "'head -n %" PRIu64
             " FILE >NEW', and check NEW. If the text is another backup, restore it separately",
             text->last_line + 1, text->last_line);
  else if (text->verdict != BACKUP_INTACT)
    snprintf(fault.text, sizeof fault.text, "%s", texts[text->verdict]);
  return fault;
}

struct backup_text backup_file_peek(const char *name) {
  struct backup_text text = {0};
  struct stat about;
  const int fd = stat(name, &about) == 0 && S_ISREG(about.st_mode) ? open(name, O_RDONLY | O_CLOEXEC) : -1;
  if (fd < 0) return text;
  backup_text_read(&text, fd, READ_BYTES);
  close(fd);
  return text;
}
