/* Goal: after a planned stop, a bulk write starts no further batch, and its response has the exact count.
 * Method: whole nodes with slow disks, so that the write would outlast the stop. Each kind of write goes to a
 * sole voter, a leader of three, a voting follower and a learner, which is stopped after the first batch. */
#include "node_talk.h"

#include "node_look.h"
#include "replica/replica.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

enum { DOCUMENTS = 6000, SLOW_DISK_US = 40000 };
enum place { SOLE_VOTER, LEADER, FOLLOWER, LEARNER, PLACES_N };

struct scene {
  struct world *w;
  int stopped;
  struct talk talk;
};

static void open_scene(struct scene *s, enum place place, bool has_documents) {
  static const int nodes[] = {[SOLE_VOTER] = 1, [LEADER] = 3, [FOLLOWER] = 3, [LEARNER] = 2};
  s->w = world_new_formed(&(struct world_options){.seed = 1 + place,
                                                  .nodes = nodes[place],
                                                  .expect = place == LEARNER ? 1 : 0,
                                                  .durable = true,
                                                  .disk_us = SLOW_DISK_US,
                                                  .deletes_by_filter = true,
                                                  .follower_writes = API_FORWARD_WRITES});
  if (has_documents) import(s->w, DOCUMENTS, 1);
  s->stopped = (world_leader(s->w) + (place >= FOLLOWER)) % nodes[place];
  talk_open(&s->talk, s->w, s->stopped);
}

static void send_request(struct scene *s, const char *line, const char *headers, const char *body) {
  struct bytes head = {0};
  bytes_printf(&head, "%s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n", line, headers, strlen(body));
  say(&s->talk, bytes_text(&head));
  say(&s->talk, body);
  bytes_close(&head);
}

/* Returns the number of documents that have this text at the leader. */
static uint64_t count_documents(struct scene *s, const char *text) {
  const struct store *store = replica_store(node_replica(world_node(s->w, world_leader(s->w))));
  uint64_t n = 0;
  for (const struct store_record *record = store_after(store, slice_of("c"), slice_of("")); record != NULL;
       record = store_after(store, slice_of("c"), store_record_id(record))) {
    const struct slice body = store_record_body(record);
    n += memmem(body.at, body.n, text, strlen(text)) != NULL;
  }
  return n;
}

static void stop_and_restart(struct scene *s) {
  world_terminate(s->w, s->stopped);
  WORLD_UNTIL(s->w, !world_is_running(s->w, s->stopped) && s->talk.wire->ended, STOP_MS + 100);
  world_start(s->w, s->stopped);
  WORLD_UNTIL(s->w, world_is_formed(s->w), 10000);
  world_run(s->w, 500); /* a write that wrongly goes on has time to show */
}

/* Asserts that the response has this status, and that its field has this count, which is only a part. */
static void assert_count(struct scene *s, int status, const char *field, uint64_t count) {
  assert_int_equal(heard(&s->talk), 1);
  const char *body = bytes_text(&s->talk.last.body), *found = strstr(body, field);
  if (s->talk.last.status != status || found == NULL) fail_msg("%s", body);
  assert_int_equal(strtoull(found + strlen(field), NULL, 10), count);
  assert_in_range(count, 1, DOCUMENTS - 1);
}

static void close_scene(struct scene *s) {
  talk_close(&s->talk);
  world_free(s->w);
}

TEST(a_patch_has_an_exact_count) {
  for (enum place place = 0; place < PLACES_N; place++) {
    struct scene s;
    open_scene(&s, place, true);
    send_request(&s, "PATCH /v1/collections/c?id:exists=true&limit=all", "Content-Type: application/json\r\n",
                 "{\"seen\":true}");
    while (count_documents(&s, "seen") == 0) world_run(s.w, 10);
    stop_and_restart(&s);
    assert_count(&s, 409, "\"changed\":", count_documents(&s, "seen"));
    close_scene(&s);
  }
}

TEST(a_delete_has_an_exact_count) {
  for (enum place place = 0; place < PLACES_N; place++) {
    struct scene s;
    open_scene(&s, place, true);
    send_request(&s, "DELETE /v1/collections/c?id:exists=true&limit=all", "", "");
    while (count_documents(&s, "id") == DOCUMENTS) world_run(s.w, 10);
    stop_and_restart(&s);
    assert_count(&s, 409, "\"changed\":", DOCUMENTS - count_documents(&s, "id"));
    close_scene(&s);
  }
}

TEST(a_filling_has_an_exact_count) {
  for (enum place place = 0; place < PLACES_N; place++) {
    struct scene s;
    open_scene(&s, place, true);
    send_request(&s, "PUT /v1/collections/c/schema/current?table=true&existing=fill",
                 "Content-Type: application/json\r\n",
                 "{\"type\":\"object\",\"additionalProperties\":true,"
                 "\"properties\":{\"seen\":{\"type\":\"boolean\",\"default\":true}}}");
    while (count_documents(&s, "seen") == 0 && heard(&s.talk) == 0) world_run(s.w, 10);
    stop_and_restart(&s);
    assert_count(&s, 503, "\"filled\":", count_documents(&s, "seen"));
    close_scene(&s);
  }
}

TEST(an_import_answers_each_line) {
  struct bytes lines = {0};
  for (int i = 0; i < DOCUMENTS; i++) bytes_printf(&lines, "{\"id\":%d}\n", i);
  for (enum place place = 0; place < PLACES_N; place++) {
    struct scene s;
    open_scene(&s, place, false);
    send_request(&s, "POST /v1/collections/c?summary=true", "Content-Type: " NDJSON "\r\n",
                 bytes_text(&lines));
    while (count_documents(&s, "id") == 0) world_run(s.w, 10);
    stop_and_restart(&s);
    assert_count(&s, 200, "\"created\":", count_documents(&s, "id"));
    assert_int_equal(lines_of(&s.talk.last.body), DOCUMENTS + 1);
    assert_false(wire_has(s.talk.wire, "outcome_unknown"));
    close_scene(&s);
  }
  bytes_close(&lines);
}

/* With return=minimal, stored lines have no results, so no response has begun when the node stops. */
TEST(an_import_that_awaits_its_body_does_not_deny_its_lines) {
  for (enum place place = 0; place < PLACES_N; place++) {
    struct scene s;
    open_scene(&s, place, false);
    say(&s.talk, IMPORT("Prefer: return=minimal\r\n" CODING));
    say_chunk(&s.talk, "{}\n", 3);
    WORLD_UNTIL(s.w, count_documents(&s, "id") == 1, 2000);
    stop_and_restart(&s);
    assert_true(wire_has(s.talk.wire, "HTTP/1.1 200"));
    assert_int_equal(heard(&s.talk), 0);
    close_scene(&s);
  }
}

/* The backup never ends. The node is stopped while it has documents left, and while it waits for more. */
TEST(a_restore_has_an_exact_count) {
  for (int round = 0; round < 2 * PLACES_N; round++) {
    const bool starves = round >= PLACES_N;
    struct bytes lines = {0};
    struct scene s;
    bytes_printf(&lines, "{\"coracle_backup\":1,\"revision\":1,\"documents\":%d}\n", DOCUMENTS + 1);
    for (int i = 0; i < (starves ? 1 : DOCUMENTS); i++)
      bytes_printf(&lines, "{\"collection\":\"c\",\"document\":{\"id\":%d}}\n", i);
    open_scene(&s, round % PLACES_N, false);
    say(&s.talk, "POST /v1/collections HTTP/1.1\r\nHost: x\r\nContent-Type: " NDJSON "\r\n" CODING "\r\n");
    say_chunk(&s.talk, (const char *)lines.data, lines.n);
    while (count_documents(&s, "id") == 0 && heard(&s.talk) == 0) world_run(s.w, 10);
    stop_and_restart(&s);
    assert_count(&s, 503, "\"stored\":", count_documents(&s, "id"));
    close_scene(&s);
    bytes_close(&lines);
  }
}

TEST(a_bulk_write_that_comes_after_the_stop_changes_nothing) {
  for (enum place place = 0; place < PLACES_N; place++) {
    struct scene s;
    open_scene(&s, place, true);
    world_run(s.w, 10);
    world_terminate(s.w, s.stopped);
    world_run(s.w, 5);
    send_request(&s, "DELETE /v1/collections/c?id:exists=true&limit=all", "", "");
    WORLD_UNTIL(s.w, heard(&s.talk) == 1, STOP_MS);
    assert_int_equal(s.talk.last.status, 503);
    WORLD_UNTIL(s.w, !world_is_running(s.w, s.stopped), STOP_MS + 100);
    world_start(s.w, s.stopped);
    WORLD_UNTIL(s.w, world_is_formed(s.w), 10000);
    assert_int_equal(count_documents(&s, "id"), DOCUMENTS);
    close_scene(&s);
  }
}
