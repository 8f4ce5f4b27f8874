/* The demo's terminal output. The nodes write JSON logs. This file selects their lines by event kind and by
 * level, sorts them, and prints them between the demo's own text. */
#include "cmd/demo/demo.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "terminal/terminal.h"

#include <assert.h>
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define BOLD "1"
#define DIM "2"
#define RED "31"
#define GREEN "32"
#define BLUE "1;34"

/* ---- The nodes' log lines ---- */

void demo_line_free(struct demo_line *line) {
  if (line != NULL) free(line->text);
  free(line);
}

void demo_log_close(struct demo_log *log) {
  for (size_t i = 0; i < log->news_n; i++) demo_line_free(log->news[i]);
  for (size_t node = 0; node < DEMO_NODES_MAX; node++) {
    for (size_t i = 0; i < DEMO_TAIL_LINES; i++) free(log->tails[node][i]);
    bytes_close(&log->partial[node]);
  }
  *log = (struct demo_log){0};
}

/* Decodes one line of a node's output. Output that is not a log record, such as a sanitizer's report, is
 * kept as it is and treated as a warning. */
static struct demo_line *decode_line(struct slice output) {
  struct demo_line *line = memory_zalloc(sizeof *line);
  json_t *record = json_loadb(output.at, output.n, 0, NULL);
  const char *time = string_field(record, "time"), *level = string_field(record, "level");
  if (strlen(time) == sizeof line->time - 1) {
    memcpy(line->time, time, sizeof line->time);
    output = slice_of(string_field(record, "msg"));
  }
  line->is_warning = strcmp(level, "info") != 0 && strcmp(level, "debug") != 0;
  for (enum event_kind kind = 0; kind < EVENT_KINDS_COUNT; kind++)
    if (strcmp(string_field(record, "event"), event_name(kind)) == 0) line->event = kind;
  struct bytes text = {0};
  terminal_show(output, SIZE_MAX, &text);
  line->text = bytes_text(&text);
  json_decref(record);
  return line;
}

/* Returns the election step that the line belongs to, from 1 to DEMO_STEPS, or 0 for any other line. */
static int step_of(const struct demo_line *line) {
  return line->event <= EVENT_STEP_8 ? (int)line->event : 0;
}

/* The demo shows warnings, the eight steps, and changes of the leader or the members. */
static bool is_shown(const struct demo_line *line) {
  const enum event_kind event = line->event;
  return line->is_warning || step_of(line) > 0 || event == EVENT_MEMBERS || event == EVENT_LEADING ||
         event == EVENT_STEPPED_DOWN || event == EVENT_FOLLOWING || event == EVENT_FOLLOWER_LOST;
}

/* Returns true if `line` must be shown before `other`, although it was received later. */
static bool happened_before(const struct demo_line *line, const struct demo_line *other) {
  /* Lines of one node keep their order, and so do lines without a timestamp. */
  if (line->node == other->node || line->time[0] == '\0' || other->time[0] == '\0') return false;
  const int by_time = strcmp(line->time, other->time);
  return by_time < 0 || (by_time == 0 && step_of(line) > 0 && step_of(line) < step_of(other));
}

static struct demo_line *take_at(struct demo_log *log, size_t i) {
  struct demo_line *line = log->news[i];
  log->news_n--;
  memmove(&log->news[i], &log->news[i + 1], (log->news_n - i) * sizeof log->news[0]);
  return line;
}

/* Adds a complete line to the node's last lines, and queues it for display if the demo shows such lines. */
static void add_line(struct demo_log *log, size_t node, uint64_t now_ms) {
  if (log->partial[node].n == 0) return;
  struct demo_line *line = decode_line(slice_of_bytes(&log->partial[node]));
  line->node = node;
  line->received_ms = now_ms;
  log->partial[node].n = 0;

  char **slot = &log->tails[node][log->tails_next[node]];
  free(*slot);
  if (asprintf(slot, "%s%s%s", line->time, line->time[0] != '\0' ? " " : "", line->text) < 0)
    memory_exhausted();
  log->tails_next[node] = (log->tails_next[node] + 1) % DEMO_TAIL_LINES;
  if (!is_shown(line)) {
    demo_line_free(line);
    return;
  }
  if (log->news_n == DEMO_NEWS_MAX) {
    demo_line_free(take_at(log, 0));
    log->dropped++;
  }
  size_t i = log->news_n;
  while (i > 0 && happened_before(line, log->news[i - 1])) i--;
  memmove(&log->news[i + 1], &log->news[i], (log->news_n - i) * sizeof log->news[0]);
  log->news[i] = line;
  log->news_n++;
}

void demo_log_feed(struct demo_log *log, size_t node, const char *data, size_t n, uint64_t now_ms) {
  assert(node < DEMO_NODES_MAX);
  for (size_t i = 0; i < n; i++) {
    bool ends = data[i] == '\n';
    if (ends || log->partial[node].n == DEMO_LINE_BYTES_MAX) {
      if (!log->cutting[node]) add_line(log, node, now_ms);
      log->cutting[node] = !ends;
    }
    if (!ends && !log->cutting[node]) bytes_append(&log->partial[node], &data[i], 1);
  }
}

int demo_log_wait_ms(const struct demo_log *log, uint64_t now_ms) {
  int wait_ms = -1;
  for (size_t i = 0; i < log->news_n; i++) {
    uint64_t due_ms = log->news[i]->received_ms + DEMO_NEWS_HOLD_MS;
    int left_ms = due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
    if (wait_ms < 0 || left_ms < wait_ms) wait_ms = left_ms;
  }
  return wait_ms;
}

/* As soon as one line has waited long enough, the lines before it are shown too. */
struct demo_line *demo_log_next(struct demo_log *log, uint64_t now_ms) {
  return demo_log_wait_ms(log, now_ms) == 0 ? take_at(log, 0) : NULL;
}

struct demo_line *demo_log_take_step(struct demo_log *log, int step) {
  for (size_t i = 0; i < log->news_n; i++)
    if (step_of(log->news[i]) == step) return take_at(log, i);
  return NULL;
}

const char *demo_log_tail(const struct demo_log *log, size_t node, size_t i) {
  if (i >= DEMO_TAIL_LINES) return NULL;
  size_t empty = 0; /* until the ring is full, its oldest slots are empty */
  while (empty < DEMO_TAIL_LINES &&
         log->tails[node][(log->tails_next[node] + empty) % DEMO_TAIL_LINES] == NULL)
    empty++;
  if (empty + i >= DEMO_TAIL_LINES) return NULL;
  return log->tails[node][(log->tails_next[node] + empty + i) % DEMO_TAIL_LINES];
}

/* ---- The text on the screen ---- */

void narrator_init(struct narrator *narrator, int fd, int stop_fd) {
  const char *no_colour = getenv("NO_COLOR");
  *narrator = (struct narrator){
      .fd = fd,
      .stop_fd = stop_fd,
      .colour = terminal_takes_codes(fd) && (no_colour == NULL || *no_colour == '\0'),
  };
}

static void write_all(struct narrator *narrator, const struct bytes *text) {
  size_t at = 0;
  while (at < text->n && !narrator->gone) {
    struct pollfd fds[] = {{.fd = narrator->fd, .events = POLLOUT},
                           {.fd = narrator->stop_fd, .events = POLLIN}};
    while (poll(fds, 2, narrator->hurried ? 0 : -1) < 0)
      if (errno != EINTR) return;
    if (fds[0].revents == 0) return; /* the user asked to stop while the output is blocked */
    /* A pipe that polls writable takes this many bytes without blocking (pipe(7)). */
    const size_t n = text->n - at < PIPE_BUF ? text->n - at : PIPE_BUF;
    const ssize_t written = write(narrator->fd, text->data + at, n);
    if (written > 0) at += (size_t)written;
    if (written < 0 && errno != EINTR && errno != EAGAIN) narrator->gone = true;
  }
}

static void append_coloured(struct bytes *out, const struct narrator *narrator, const char *colour,
                            struct slice text) {
  if (narrator->colour) bytes_printf(out, "\033[%sm", colour);
  bytes_append_slice(out, text);
  if (narrator->colour) bytes_append_string(out, "\033[0m");
}

void narrator_print(struct narrator *narrator, enum narrator_style style, const char *format, ...) {
  static const struct {
    const char *prefix, *colour; /* applied to each line of the text */
  } styles[] = {
      [NARRATOR_TEXT] = {"  ", NULL},      [NARRATOR_HEADING] = {"== ", BLUE},
      [NARRATOR_STEP] = {"  -- ", BOLD},   [NARRATOR_CHECK] = {"  ok: ", GREEN},
      [NARRATOR_PROBLEM] = {"  !! ", RED},
  };
  struct bytes out = {0};
  va_list arguments;
  char *text;
  va_start(arguments, format);
  const int length = vasprintf(&text, format, arguments);
  va_end(arguments);
  if (length < 0) return;
  if (style == NARRATOR_HEADING) bytes_append_string(&out, "\n");
  for (const char *line = text; line != NULL;) {
    const size_t n = strcspn(line, "\n");
    bytes_append_string(&out, styles[style].prefix);
    if (styles[style].colour != NULL)
      append_coloured(&out, narrator, styles[style].colour, (struct slice){line, n});
    else
      bytes_append(&out, line, n);
    bytes_append_string(&out, "\n");
    line = line[n] == '\n' ? line + n + 1 : NULL;
  }
  write_all(narrator, &out);
  free(text);
  bytes_close(&out);
}

void narrator_node_line(struct narrator *narrator, const char *name, const struct demo_line *line) {
  struct bytes out = {0};
  /* Only the time of day of "2026-11-23T06:10:39.123Z" is printed. */
  const struct slice time =
      line->time[0] != '\0' ? (struct slice){line->time + 11, 12} : slice_of("            ");
  bytes_append_string(&out, "     ");
  append_coloured(&out, narrator, DIM, time);
  bytes_append_string(&out, "  ");
  append_coloured(&out, narrator, BOLD, slice_of(name));
  bytes_append_string(&out, ": ");
  if (line->is_warning)
    append_coloured(&out, narrator, RED, slice_of(line->text));
  else
    bytes_append_string(&out, line->text);
  bytes_append_string(&out, "\n");
  write_all(narrator, &out);
  bytes_close(&out);
}

/* A problem's whole body would take several lines of a terminal, so only its code is shown. */
static void append_body(struct bytes *out, const struct http_client_reply *reply) {
  const struct bytes *body = &reply->body;
  if (body->n == 0) return;
  json_t *problem = reply->status >= 300 ? json_loadb((const char *)body->data, body->n, 0, NULL) : NULL;
  const char *code = string_field(problem, "code");
  if (code[0] != '\0') {
    bytes_append_string(out, "   code: ");
    terminal_show(slice_of(code), SIZE_MAX, out);
  } else {
    const size_t n = body->n < NARRATOR_BODY_BYTES_MAX ? body->n : NARRATOR_BODY_BYTES_MAX;
    bytes_append_string(out, "   ");
    terminal_show((struct slice){(const char *)body->data, n}, SIZE_MAX, out);
    if (n < body->n) bytes_printf(out, " ... (%zu bytes)", body->n);
  }
  json_decref(problem);
}

void narrator_exchange(struct narrator *narrator, const struct http_client_call *call,
                       const struct http_client_reply *reply) {
  struct bytes curl = {0}, out = {0};
  const bool is_default_method = strcmp(call->method, call->json != NULL ? "POST" : "GET") == 0;
  bytes_append_string(&curl, "curl");
  if (!is_default_method) bytes_printf(&curl, " -X %s", call->method);
  if (call->json != NULL) {
    bytes_append_string(&curl, " -H 'Content-Type: application/json' -d");
    shell_argument_append(&curl, slice_of(call->json));
  }
  shell_argument_append(&curl, slice_of(call->url));
  bytes_append_string(&out, "  $ ");
  append_coloured(&out, narrator, BOLD, slice_of_bytes(&curl));

  if (reply->status == 0)
    bytes_printf(&out, "\n     no response: %s\n", reply->error);
  else
    bytes_printf(&out, "\n     %d %s", reply->status, reply->reason);
  if (reply->status / 100 == 3) bytes_printf(&out, "   Location: %s", reply->location);
  if (reply->etag[0] != '\0') bytes_printf(&out, "   ETag: %s", reply->etag);
  if (reply->status != 0) {
    append_body(&out, reply);
    bytes_append_string(&out, "\n");
  }
  write_all(narrator, &out);
  bytes_close(&curl);
  bytes_close(&out);
}

void narrator_command(struct narrator *narrator, struct slice command, struct slice output) {
  struct bytes out = {0};
  bytes_append_string(&out, "  $ ");
  append_coloured(&out, narrator, BOLD, command);
  bytes_append_string(&out, "\n");

  while (output.n > 0) {
    const char *end = memchr(output.at, '\n', output.n);
    const size_t n = end != NULL ? (size_t)(end - output.at) : output.n;
    if (n > 0) {
      bytes_append_string(&out, "     ");
      terminal_show((struct slice){output.at, n}, SIZE_MAX, &out);
      bytes_append_string(&out, "\n");
    }
    const size_t skipped = end != NULL ? n + 1 : n;
    output = (struct slice){output.at + skipped, output.n - skipped};
  }
  write_all(narrator, &out);
  bytes_close(&out);
}
