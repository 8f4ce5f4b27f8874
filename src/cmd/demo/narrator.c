#include "cmd/demo/demo.h"

#include "base/memory.h"

#include <assert.h>
#include <errno.h>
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

static bool starts_with(struct slice s, const char *prefix) {
  size_t n = strlen(prefix);
  return s.n >= n && memcmp(s.at, prefix, n) == 0;
}

/* Takes the next word and the spaces after it off the front of `s`. */
static struct slice take_word(struct slice *s) {
  size_t n = 0, spaces = 0;
  while (n < s->n && s->at[n] != ' ') n++;
  while (n + spaces < s->n && s->at[n + spaces] == ' ') spaces++;
  const struct slice word = {s->at, n};
  *s = (struct slice){s->at + n + spaces, s->n - n - spaces};
  return word;
}

static struct demo_line *parse(struct slice text, size_t node, const char *name, uint64_t now_ms) {
  struct demo_line *line = memory_zalloc(sizeof *line);
  struct slice rest = text, word = take_word(&rest);
  line->node = node;
  line->received_ms = now_ms;
  /* Other output than log lines (a sanitizer's report, a loader's complaint) has no time, and is alarming. */
  line->alarming = true;
  if (word.n == sizeof line->time - 1 && word.at[10] == 'T' && word.at[word.n - 1] == 'Z') {
    const size_t name_n = strlen(name);
    memcpy(line->time, word.at, word.n);
    word = take_word(&rest);
    line->alarming = !slice_is_caseless(word, "INFO") && !slice_is_caseless(word, "DEBUG");
    text = rest;
    if (starts_with(text, name) && text.n >= name_n + 2 && memcmp(text.at + name_n, ": ", 2) == 0)
      text = (struct slice){text.at + name_n + 2, text.n - name_n - 2};
  }
  if (starts_with(text, "step ") && text.n > 6 && text.at[6] == ':') {
    const int step = text.at[5] - '0';
    if (step >= 1 && step <= DEMO_STEPS) line->step = step;
  }
  line->text = memory_strndup(text.at, text.n);
  return line;
}

/* Whether `line` is to be shown before one that was received before it. */
static bool overtakes(const struct demo_line *line, const struct demo_line *other) {
  /* A node's own lines are in order, and a line without a time stays where it was received. */
  if (line->node == other->node || line->time[0] == '\0' || other->time[0] == '\0') return false;
  int by_time = strcmp(line->time, other->time);
  return by_time < 0 || (by_time == 0 && line->step > 0 && line->step < other->step);
}

static struct demo_line *take_at(struct demo_log *log, size_t i) {
  struct demo_line *line = log->news[i];
  log->news_n--;
  memmove(&log->news[i], &log->news[i + 1], (log->news_n - i) * sizeof log->news[0]);
  return line;
}

/* Takes in a whole line. It goes to the node's last lines, and to the news if it is about the members or the
 * leader. */
static void take_line(struct demo_log *log, size_t node, const char *name, uint64_t now_ms) {
  static const char *const news[] = {"membership: ", "leading term ", "no longer leading", "following ",
                                     "lost "};
  const struct slice text = slice_of_bytes(&log->partial[node]);
  if (text.n == 0) return;
  char **slot = &log->tails[node][log->tails_next[node]];
  free(*slot);
  *slot = memory_strndup(text.at, text.n);
  log->tails_next[node] = (log->tails_next[node] + 1) % DEMO_TAIL_LINES;

  struct demo_line *line = parse(text, node, name, now_ms);
  log->partial[node].n = 0;
  bool is_news = line->step > 0 || line->alarming;
  for (size_t i = 0; i < sizeof news / sizeof news[0]; i++)
    is_news = is_news || starts_with(slice_of(line->text), news[i]);
  if (!is_news) {
    demo_line_free(line);
    return;
  }
  if (log->news_n == DEMO_NEWS_MAX) {
    demo_line_free(take_at(log, 0));
    log->dropped++;
  }
  size_t i = log->news_n;
  while (i > 0 && overtakes(line, log->news[i - 1])) i--;
  memmove(&log->news[i + 1], &log->news[i], (log->news_n - i) * sizeof log->news[0]);
  log->news[i] = line;
  log->news_n++;
}

void demo_log_feed(struct demo_log *log, size_t node, const char *name, const char *data, size_t n,
                   uint64_t now_ms) {
  assert(node < DEMO_NODES_MAX);
  for (size_t i = 0; i < n; i++) {
    bool ends = data[i] == '\n';
    if (ends || log->partial[node].n == DEMO_LINE_BYTES_MAX) {
      if (!log->cutting[node]) take_line(log, node, name, now_ms);
      log->cutting[node] = !ends;
    }
    if (ends || log->cutting[node]) continue;
    /* A control character could do anything to a terminal. */
    char c = (unsigned char)data[i] < ' ' || data[i] == 127 ? ' ' : data[i];
    bytes_append(&log->partial[node], &c, 1);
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
    if (log->news[i]->step == step) return take_at(log, i);
  return NULL;
}

const char *demo_log_tail(const struct demo_log *log, size_t node, size_t i) {
  if (i >= DEMO_TAIL_LINES) return NULL;
  size_t empty = 0; /* before the ring has gone round, its free slots are the oldest */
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
      .colour = isatty(fd) && (no_colour == NULL || *no_colour == '\0'),
  };
}

static void write_all(struct narrator *narrator, const struct bytes *text) {
  size_t at = 0;
  while (at < text->n && !narrator->gone) {
    struct pollfd fds[] = {{.fd = narrator->fd, .events = POLLOUT},
                           {.fd = narrator->stop_fd, .events = POLLIN}};
    while (poll(fds, 2, narrator->hurried ? 0 : -1) < 0)
      if (errno != EINTR) return;
    if (fds[0].revents == 0) return; /* the user wants to stop, and the reader does not read */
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
    const char *prefix, *colour; /* of each line */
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
  /* Of "2026-11-23T06:10:39.123Z" the time of day is enough. */
  const struct slice time =
      line->time[0] != '\0' ? (struct slice){line->time + 11, 12} : slice_of("            ");
  bytes_append_string(&out, "     ");
  append_coloured(&out, narrator, DIM, time);
  bytes_append_string(&out, "  ");
  append_coloured(&out, narrator, BOLD, slice_of(name));
  bytes_append_string(&out, ": ");
  if (line->alarming)
    append_coloured(&out, narrator, RED, slice_of(line->text));
  else
    bytes_append_string(&out, line->text);
  bytes_append_string(&out, "\n");
  write_all(narrator, &out);
  bytes_close(&out);
}

void narrator_exchange(struct narrator *narrator, const struct http_client_call *call,
                       const struct http_client_reply *reply) {
  struct bytes curl = {0}, out = {0};
  const bool is_obvious = strcmp(call->method, call->json != NULL ? "POST" : "GET") == 0;
  const bool is_quoted = strpbrk(call->url, "?&") != NULL; /* a shell interprets these characters */
  /* The demo's own bodies and URLs have no single quote in them. */
  bytes_append_string(&curl, "curl");
  if (!is_obvious) bytes_printf(&curl, " -X %s", call->method);
  if (call->json != NULL) bytes_printf(&curl, " --json '%s'", call->json);
  bytes_printf(&curl, is_quoted ? " '%s'" : " %s", call->url);
  bytes_append_string(&out, "  $ ");
  append_coloured(&out, narrator, BOLD, slice_of_bytes(&curl));

  if (reply->status == 0)
    bytes_printf(&out, "\n     no answer: %s\n", reply->error);
  else
    bytes_printf(&out, "\n     %d %s", reply->status, reply->reason);
  if (reply->location[0] != '\0') bytes_printf(&out, "   Location: %s", reply->location);
  if (reply->etag[0] != '\0') bytes_printf(&out, "   ETag: %s", reply->etag);
  if (reply->status != 0) bytes_append_string(&out, "\n");
  if (reply->body.n > 0) {
    const struct bytes *body = &reply->body;
    const size_t n = body->n < NARRATOR_BODY_BYTES_MAX ? body->n : NARRATOR_BODY_BYTES_MAX;
    bytes_append_string(&out, "       ");
    for (size_t i = 0; i < n; i++) {
      const bool is_control = body->data[i] < ' ' || body->data[i] == 127;
      bytes_append(&out, is_control ? " " : (const char *)&body->data[i], 1);
    }
    if (n < body->n) bytes_printf(&out, " ... (%zu bytes)", body->n);
    bytes_append_string(&out, "\n");
  }
  write_all(narrator, &out);
  bytes_close(&curl);
  bytes_close(&out);
}
