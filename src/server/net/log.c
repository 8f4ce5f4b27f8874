/* The log on stderr. A line comes in one of three formats:
 *
 *     2026-11-23T06:10:39.123Z INFO  a: leading term 4
 *     time=2026-11-23T06:10:39.123Z level=info node=a term=4 msg="leading term 4"
 *     {"time":"2026-11-23T06:10:39.123Z","level":"info","node":"a","term":4,"msg":"leading term 4"}
 *
 * The text comes last, and is cut between two characters if there is too little room: the line stays valid,
 * and keeps its fields. The two formats for machines are UTF-8 whatever the text has in it: each byte that is
 * not becomes U+FFFD, and control characters (utf8_is_control()) are escaped. In text for people those become
 * '?'. */
#include "base/calendar.h"
#include "base/utf8.h"
#include "net/internal.h"

#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  FAILURE_BYTES_MAX = 16 * 1024, /* a sentence with two paths */
  JOURNAL_STREAM_BYTES = 48,     /* two numbers of 64 bits */
};

/* ---- Writing a line ---- */

/* The line that is being written. A piece that does not fit is left out whole. */
struct room {
  char *at;
  size_t n, max;
};

static bool put(struct room *room, const char *piece, size_t n) {
  if (n > room->max - room->n) return false;
  memcpy(room->at + room->n, piece, n);
  room->n += n;
  return true;
}

static bool put_string(struct room *room, const char *s) {
  return put(room, s, strlen(s));
}

/* Puts a text for people, or as much of it as there is room for. */
static void put_text(struct room *room, const char *text) {
  for (bool fits = true; fits && *text != '\0';) {
    bool is_valid;
    const size_t n = utf8_take(text, strnlen(text, 4), &is_valid);
    /* Bytes that are not UTF-8 stay, as in a file's name, unless Latin-1 has them as control characters. */
    fits = utf8_is_control(is_valid ? utf8_code_point(text, n) : (uint8_t)*text) ? put_string(room, "?")
                                                                                 : put(room, text, n);
    text += n;
  }
}

/* Puts the text with JSON's escapes, which readers of logfmt understand too. */
static bool put_characters(struct room *room, const char *text) {
  char escape[8];
  bool fits = true;
  for (const unsigned char *at = (const unsigned char *)text; fits && *at != '\0';) {
    bool is_valid;
    const size_t n = utf8_take((const char *)at, strnlen((const char *)at, 4), &is_valid);
    const uint32_t character = is_valid ? utf8_code_point((const char *)at, n) : 0;
    if (!is_valid) {
      fits = put_string(room, "\xef\xbf\xbd"); /* U+FFFD */
    } else if (utf8_is_control(character) || *at == '"' || *at == '\\') {
      if (*at == '"' || *at == '\\')
        snprintf(escape, sizeof escape, "\\%c", *at);
      else if (*at == '\n' || *at == '\r' || *at == '\t')
        snprintf(escape, sizeof escape, "\\%c", *at == '\n' ? 'n' : *at == '\r' ? 'r' : 't');
      else
        snprintf(escape, sizeof escape, "\\u%04x", (unsigned)(uint16_t)character);
      fits = put_string(room, escape);
    } else {
      fits = put(room, (const char *)at, n);
    }
    at += is_valid ? n : 1;
  }
  return fits;
}

/* Puts a key with its value, or neither. In logfmt a value needs no quotes if all of it is plain. */
static void put_pair(struct room *room, enum log_format format, const char *key, const char *value,
                     bool is_number) {
  const size_t before = room->n;
  const bool is_json = format == LOG_JSON;
  bool is_bare = !is_json && *value != '\0';
  for (const char *c = value; *c != '\0'; c++)
    if (*c <= ' ' || *c >= 0x7f || *c == '"' || *c == '=' || *c == '\\') is_bare = false;
  bool fits = put_string(room, is_json ? ",\"" : " ") && put_string(room, key) &&
              put_string(room, is_json ? "\":" : "=");
  if (is_bare || is_number)
    fits = fits && put_string(room, value);
  else
    fits = fits && put_string(room, "\"") && put_characters(room, value) && put_string(room, "\"");
  if (!fits) room->n = before;
}

size_t log_line_put(const struct log_line *line, enum log_format format, char *out, size_t n) {
  static const char *const levels[] = {"error", "warn", "info", "debug"};
  static const char *const wide_levels[] = {"ERROR", "WARN ", "INFO ", "DEBUG"};
  struct room room = {.at = out, .max = n - 1};
  const char *time = ISO_TEXT((int64_t)line->wall_ms);
  char begin[128];
  assert(n >= LOG_LINE_BYTES_MIN);

  if (format == LOG_TEXT) {
    snprintf(begin, sizeof begin, " %s %s: ", wide_levels[line->level], line->node);
    put_string(&room, time);
    put_text(&room, begin);
    put_text(&room, line->text);
    out[room.n++] = '\n';
    return room.n;
  }

  const char *message = format == LOG_JSON ? ",\"msg\":\"" : " msg=\"";
  const char *end = format == LOG_JSON ? "\"}" : "\"";
  put_string(&room, format == LOG_JSON ? "{\"time\":\"" : "time=");
  put_string(&room, time);
  if (format == LOG_JSON) put_string(&room, "\"");
  put_pair(&room, format, "level", levels[line->level], false);
  if (*line->node != '\0') put_pair(&room, format, "node", line->node, false);
  room.max -= strlen(",\"msg\":\"") + strlen(end); /* kept free for the text */
  for (const char *field = line->fields; field != NULL && *field != '\0';) {
    const char *key = field + 1, *value = key + strlen(key) + 1;
    put_pair(&room, format, key, value, *field == NODE_FIELD_NUMBER);
    field = value + strlen(value) + 1;
  }
  room.max += strlen(",\"msg\":\"");
  put_string(&room, message);
  put_characters(&room, line->text);
  room.max += strlen(end);
  put_string(&room, end);
  out[room.n++] = '\n';
  return room.n;
}

/* ---- Printing it ---- */

/* systemd says in JOURNAL_STREAM which file its journal reads. A process that was started with another stderr
 * has inherited the variable all the same (systemd.exec(5)). */
static bool is_journal(const struct stat *status) {
  const char *stream = getenv("JOURNAL_STREAM");
  char own[JOURNAL_STREAM_BYTES];
  snprintf(own, sizeof own, "%ju:%ju", (uintmax_t)status->st_dev, (uintmax_t)status->st_ino);
  return stream != NULL && strcmp(stream, own) == 0;
}

/* Writes "<3>", with a priority of syslog(3). The journal takes it off the line again (sd-daemon(3)). Returns
 * its length. */
static size_t put_priority(enum node_log_level level, char *out) {
  static const char *const priorities[] = {"<3>", "<4>", "<6>", "<7>"};
  memcpy(out, priorities[level], 3);
  return 3;
}

/* A write to stderr may block or not, and that is a property of the open file, which this process shares with
 * the one that has started it. So a pipe or a terminal is opened once more, for this process alone. Where
 * that is not allowed, poll(2) before the write is enough. */
void log_init(struct log *log, enum node_log_level level, const char *name) {
  struct stat status;
  *log = (struct log){.fd = STDERR_FILENO, .level = level, .name = name};
  if (fstat(STDERR_FILENO, &status) != 0) return;
  log->is_socket = S_ISSOCK(status.st_mode);
  log->is_journal = is_journal(&status);
  if (!S_ISFIFO(status.st_mode) && !S_ISCHR(status.st_mode)) return;
  const int fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  if (fd < 0) return;
  log->fd = fd;
  log->owned = true;
}

void log_close(struct log *log) {
  if (log->owned) close(log->fd);
  log->owned = false;
}

/* False when stderr does not take the line at once. */
static bool print_line(const struct log *log, enum node_log_level level, const char *text,
                       const char *fields) {
  char bytes[LOG_LINE_BYTES_MAX];
  const struct log_line line = {
      .wall_ms = shell_wall_ms(), .level = level, .node = log->name, .text = text, .fields = fields};
  size_t n = log->is_journal ? put_priority(level, bytes) : 0;
  n += log_line_put(&line, log->format, bytes + n, sizeof bytes - n);
  if (log->is_socket) return send(log->fd, bytes, n, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)n;
  struct pollfd ready = {.fd = log->fd, .events = POLLOUT};
  return poll(&ready, 1, 0) == 1 && (ready.revents & POLLOUT) != 0 && write(log->fd, bytes, n) == (ssize_t)n;
}

void log_print(struct log *log, enum node_log_level level, const char *text, const char *fields) {
  char dropped[80];
  if (level > log->level) return;
  if (log->dropped > 0) { /* first, since the reader may miss one of them */
    snprintf(dropped, sizeof dropped, "%" PRIu64 " log lines dropped because stderr was blocked",
             log->dropped);
    if (print_line(log, NODE_LOG_WARN, dropped, NULL)) log->dropped = 0;
  }
  if (log->dropped > 0 || !print_line(log, level, text, fields)) log->dropped++;
}

void log_printf(struct log *log, enum node_log_level level, const char *format, ...) {
  char text[LOG_LINE_BYTES_MAX];
  va_list args;
  va_start(args, format);
  vsnprintf(text, sizeof text, format, args);
  va_end(args);
  log_print(log, level, text, NULL);
}

void log_failure(enum log_format format, const char *name, const char *why) {
  char bytes[FAILURE_BYTES_MAX];
  const struct log_line line = {
      .wall_ms = shell_wall_ms(), .level = NODE_LOG_ERROR, .node = name, .text = why};
  struct stat status;
  size_t n = fstat(STDERR_FILENO, &status) == 0 && is_journal(&status) ? put_priority(line.level, bytes) : 0;
  if (format != LOG_TEXT) {
    n += log_line_put(&line, format, bytes + n, sizeof bytes - n);
  } else {
    struct room room = {.at = bytes + n, .max = sizeof bytes - n - 1};
    put_string(&room, "coracle serve: ");
    put_text(&room, why);
    n += room.n;
    bytes[n++] = '\n';
  }
  fwrite(bytes, 1, n, stderr);
}
