/* Readers of changes: each follows GET /v1/changes at some node, loses its connection or hangs up, and goes
 * on at any other node from its last position; now and then it begins anew, or does not read for a while.
 * What it holds is checked at each position (readers_copy.c). They have dice of their own, so whatever else a
 * seed does is drawn as without them. */
#include "readers.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  LOOK_MS = 50,
  LATEST_MS = 5000, /* when nothing is written any more, all have the last revision within so long */
  ANSWER_BYTES_MAX = 1024 * 1024,
};

static uint64_t dice(struct sim *s, uint64_t limit) {
  return random_below(&s->readers->random, limit);
}

void readers_begin(struct sim *s) {
  static const char *const collections[] = {"c", "c,locks", NULL};
  struct change_readers *readers = s->readers = memory_zalloc(sizeof *readers);
  readers->random.state = s->plan.seed * 0xc2b2ae3d27d4eb4fu + 1;
  readers->early = QUEUE_OF(struct early_copy);
  readers->n = s->plan.readers;
  for (int i = 0; i < readers->n; i++) {
    struct change_reader *r = &readers->all[i];
    r->form = (enum reader_form)dice(s, 3);
    r->copy.collection = collections[dice(s, sizeof collections / sizeof collections[0])];
    r->copy.odd = dice(s, 4) == 0;
    r->is_careful = dice(s, 2) == 0;
    r->next_ms = dice(s, 5000);
  }
}

/* ---- Asking ---- */

static void begin_anew(struct sim *s, struct change_reader *r) {
  r->copy = (struct copy){.collection = r->copy.collection, .odd = r->copy.odd};
  r->at_position = r->copy;
  r->position[0] = '\0';
  snprintf(r->start, sizeof r->start, "%s", dice(s, 3) == 0 ? "" : "0");
}

/* EventSource asks for the same URL each time, and says by a header where it was. */
static void ask(struct sim *s, struct change_reader *r) {
  static const char *const types[] = {[READER_LINES] = "application/x-ndjson",
                                      [READER_EVENTS] = "text/event-stream",
                                      [READER_POLLS] = "application/json"};
  const bool resumes = r->position[0] != '\0', by_header = resumes && r->form == READER_EVENTS;
  const char *since = resumes && !by_header ? r->position : r->start;
  struct bytes text = {0};
  bytes_append_string(&text, "GET /v1/changes?");
  if (r->copy.collection != NULL) bytes_printf(&text, "collection=%s&", r->copy.collection);
  if (r->copy.odd) bytes_append_string(&text, "odd:eq=true&");
  if (since[0] != '\0') bytes_printf(&text, "since=%s&", since);
  if (strcmp(resumes ? r->position : since, "0") == 0)
    r->copy.has_position = false; /* it gets what that node has, and that may be older */
  if (r->form == READER_POLLS) bytes_printf(&text, "wait_ms=%d&", (int)dice(s, 5000));
  text.n--; /* the last & or ? */
  bytes_printf(&text, " HTTP/1.1\r\nHost: x\r\nAccept: %s\r\n", types[r->form]);
  if (s->world->options.token != NULL) bytes_printf(&text, BRINGS_TOKEN, s->world->options.token);
  if (by_header) bytes_printf(&text, "Last-Event-ID: %s\r\n", r->position);
  bytes_append_string(&text, "\r\n");
  wire_send(s->world, r->wire, text.data, text.n);
  bytes_close(&text);
  r->text.n = 0;
  r->id[0] = '\0';
  r->data.n = 0;
}

/* What it asks for is not in that node's log any more. */
static bool is_behind_the_log(const struct sim *s, const struct change_reader *r) {
  const struct replica *replica = node_replica(s->world->processes[r->node].node);
  return r->copy.has_position && r->copy.revision < replica_applied(replica) &&
         coracle_raft_term_at(replica_raft(replica), r->copy.revision + 1) == 0;
}

static void connect_to(struct sim *s, struct change_reader *r, int node) {
  r->node = node;
  r->incarnation = s->world->processes[node].incarnation;
  r->wire = world_connect(s->world, node);
  r->parser = http_response_parser_new(ANSWER_BYTES_MAX);
  r->until_ms = world_now_ms(s->world) + 100 + dice(s, dice(s, 3) == 0 ? 30000 : 3000);
  if (r->position[0] == '\0' || (!s->ending && dice(s, 10) == 0)) begin_anew(s, r);
  s->counts[COUNT_RESUMED] += r->copy.has_position;
  s->counts[COUNT_WALKS] += is_behind_the_log(s, r);
  ask(s, r);
}

static void hang_up(struct sim *s, struct change_reader *r) {
  if (r->wire == NULL) return;
  wire_close(s->world, r->wire);
  bytes_close(&r->wire->received);
  http_response_parser_free(r->parser);
  r->wire = NULL;
  r->parser = NULL;
  r->read_ms = 0;
  if (r->is_careful) r->copy = r->at_position;
}

/* ---- Time ---- */

static void begin(struct sim *s, struct change_reader *r) {
  const int node = (int)dice(s, (uint64_t)s->plan.nodes);
  r->next_ms = world_now_ms(s->world) + LOOK_MS;
  if (world_http_is_open(s->world, node) && !world_is_paused(s->world, node)) connect_to(s, r, node);
}

/* Whatever comes meanwhile waits in the kernel's buffers, and then at the node. */
static void rest_or_read(struct sim *s, struct change_reader *r) {
  const uint64_t now_ms = world_now_ms(s->world);
  if (r->read_ms == 0 && !s->ending && dice(s, 100) == 0) {
    r->read_ms = now_ms + dice(s, 5000);
    wire_read(s->world, r->wire, false);
  } else if (r->read_ms != 0 && (s->ending || r->read_ms <= now_ms)) {
    r->read_ms = 0;
    wire_read(s->world, r->wire, true);
  }
}

/* It ends, or its connection does, in the middle of what has come. */
static void break_off(struct sim *s, struct change_reader *r) {
  struct bytes *received = &r->wire->received;
  received->n = (size_t)dice(s, received->n + 1);
  (void)reader_receive(s, r);
  hang_up(s, r);
  r->next_ms = world_now_ms(s->world) + dice(s, 500);
}

static bool is_gone(const struct sim *s, const struct change_reader *r) {
  return !world_is_running(s->world, r->node) || s->world->processes[r->node].incarnation != r->incarnation;
}

static void look(struct sim *s, struct change_reader *r) {
  const uint64_t now_ms = world_now_ms(s->world);
  rest_or_read(s, r);
  if (!s->ending && r->wire->received.n > 0 && dice(s, 20) == 0) {
    break_off(s, r);
    return;
  }
  const bool goes_on = reader_receive(s, r);
  r->next_ms = now_ms + LOOK_MS;
  if (!goes_on && r->form == READER_POLLS && !r->wire->ended && dice(s, 4) > 0) {
    ask(s, r);
    return;
  }
  if (goes_on && !r->wire->ended && (s->ending ? !is_gone(s, r) : now_ms < r->until_ms)) return;
  hang_up(s, r);
  if (!s->ending) r->next_ms = now_ms + dice(s, dice(s, 3) == 0 ? 10000 : 500);
}

void readers_due(struct sim *s) {
  if (s->readers == NULL) return;
  if (s->readers->early.n > 0) copies_check_early(s);
  for (int i = 0; i < s->readers->n; i++) {
    struct change_reader *r = &s->readers->all[i];
    if (world_now_ms(s->world) < r->next_ms) continue;
    if (r->wire != NULL)
      look(s, r);
    else
      begin(s, r);
  }
}

uint64_t readers_next_ms(const struct sim *s) {
  uint64_t next_ms = UINT64_MAX;
  for (int i = 0; i < s->readers->n; i++)
    if (s->readers->all[i].next_ms < next_ms) next_ms = s->readers->all[i].next_ms;
  return next_ms;
}

/* ---- The end ---- */

static bool is_up_to_date(struct sim *s, int reader, bool must) {
  const struct change_reader *r = &s->readers->all[reader];
  const char *fault = copy_find_old(s, &r->copy);
  if (must && fault[0] != '\0')
    world_fail(s->world, "%d ms after the last write reader %d has, at position %" PRIu64 " from %c, %s",
               LATEST_MS, reader, r->copy.revision, 'a' + r->node, fault);
  return fault[0] == '\0';
}

void readers_end(struct sim *s) {
  const uint64_t end_ms = world_now_ms(s->world) + LATEST_MS;
  for (int i = 0; i < s->readers->n; i++) s->readers->all[i].next_ms = 0; /* nobody rests any more */
  for (int i = 0; i < s->readers->n; i++) {
    while (!is_up_to_date(s, i, world_now_ms(s->world) >= end_ms)) {
      world_run(s->world, LOOK_MS);
      readers_due(s);
    }
  }
  for (int i = 0; i < s->readers->n; i++) {
    hang_up(s, &s->readers->all[i]);
    bytes_close(&s->readers->all[i].text);
    bytes_close(&s->readers->all[i].data);
  }
  queue_close(&s->readers->early);
  free(s->readers);
  s->readers = NULL;
}
