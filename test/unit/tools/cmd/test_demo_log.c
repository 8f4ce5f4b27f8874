/* Goal: the demo shows its nodes' lines in the order in which things happened, the ones that matter, and
 * nothing that could harm a terminal; and it remembers the last lines of each node. Method: bytes in, as
 * pipes give them, and a clock that is a number. */
#include "cmd/demo/demo.h"

#include <stdio.h>

#include "unit.h"

static struct demo_log demo_log; /* fresh for each test */

static int open_log(void **state) {
  (void)state;
  demo_log = (struct demo_log){0};
  return 0;
}

static int close_log(void **state) {
  (void)state;
  demo_log_close(&demo_log);
  return 0;
}

static void feed(size_t node, const char *bytes, uint64_t now_ms) {
  demo_log_feed(&demo_log, node, bytes, strlen(bytes), now_ms);
}

/* Feeds a JSON log record whose timestamp ends in `ms`. */
static void feed_record(size_t node, int ms, const char *level, const char *event, const char *text) {
  char line[200];
  snprintf(line, sizeof line,
           "{\"time\":\"2026-11-23T06:10:39.%03dZ\",\"level\":\"%s\",\"event\":\"%s\",\"msg\":\"%s\"}\n", ms,
           level, event, text);
  feed(node, line, 0);
}

static void assert_line(struct demo_line *line, const char *text) {
  assert_non_null(line);
  assert_string_equal(line->text, text);
  demo_line_free(line);
}

static void assert_next(const char *text) {
  assert_line(demo_log_next(&demo_log, DEMO_NEWS_HOLD_MS), text);
}

static void assert_none(uint64_t now_ms) {
  assert_null(demo_log_next(&demo_log, now_ms));
}

TEST_WITH(a_record_is_decoded_from_pieces, open_log, close_log) {
  feed(1, "{\"time\":\"2026-11-23T06:10:39.123Z\",\"level\":\"info\",\"eve", 0);
  feed(1, "nt\":\"step_4\",\"msg\":\"any words\"}\n", 0);
  struct demo_line *line = demo_log_next(&demo_log, DEMO_NEWS_HOLD_MS);
  assert_true(line != NULL && line->node == 1 && line->event == EVENT_STEP_4 && !line->is_warning);
  assert_line(line, "any words");
  assert_string_equal(demo_log_tail(&demo_log, 1, 0), "2026-11-23T06:10:39.123Z any words");
}

TEST_WITH(lines_are_chosen_by_event_and_level, open_log, close_log) {
  feed_record(0, 101, "info", "", "step 1: the text decides nothing");
  feed_record(0, 102, "debug", "voted", "voted");
  feed_record(0, 103, "info", "members", "members");
  feed_record(0, 104, "warn", "", "the disk is slow");
  feed_record(0, 105, "error", "", "\\u001b[2Jgone\\r");
  feed(0, "a program's own\033 words\n\n", 0);
  feed_record(0, 106, "info", "step_9", "there is none");
  assert_next("members");
  assert_next("the disk is slow");
  assert_next(" [2Jgone ");
  assert_next("a program's own  words");
  assert_none(DEMO_NEWS_HOLD_MS);
}

TEST_WITH(lines_come_out_by_time_and_step, open_log, close_log) {
  feed_record(0, 125, "info", "step_5", "answered b");
  feed_record(1, 124, "info", "step_3", "taken");
  feed_record(1, 125, "info", "step_4", "sent");
  feed_record(2, 123, "info", "step_3", "taken too");
  demo_log.news[0]->received_ms = 2; /* a line that came late is shown with the lines that it precedes */
  assert_none(DEMO_NEWS_HOLD_MS - 1);
  assert_int_equal(demo_log_wait_ms(&demo_log, 0), DEMO_NEWS_HOLD_MS);
  assert_next("taken too");
  assert_next("taken");
  assert_next("sent");
  assert_next("answered b");
  assert_int_equal(demo_log_wait_ms(&demo_log, 0), -1);
}

TEST_WITH(a_node_keeps_its_order, open_log, close_log) {
  feed_record(0, 125, "info", "step_3", "taken");
  feed_record(0, 125, "info", "step_2", "won");
  feed_record(0, 125, "info", "leading", "leading");
  feed_record(1, 125, "info", "following", "following");
  assert_next("taken");
  assert_next("won");
  assert_next("leading");
  assert_next("following");
}

TEST_WITH(lines_of_one_step_are_taken_at_once, open_log, close_log) {
  feed_record(0, 124, "info", "step_1", "trying");
  feed_record(0, 125, "info", "step_2", "won");
  feed_record(1, 126, "info", "step_1", "trying too");
  assert_line(demo_log_take_step(&demo_log, 1), "trying");
  assert_line(demo_log_take_step(&demo_log, 1), "trying too");
  assert_null(demo_log_take_step(&demo_log, 1));
  assert_null(demo_log_take_step(&demo_log, 0));
  assert_next("won");
}

TEST_WITH(a_long_line_is_cut, open_log, close_log) {
  for (size_t i = 0; i < 3 * DEMO_LINE_BYTES_MAX; i++) feed(0, "x", 0);
  feed(0, "\nshort\n", 0);
  struct demo_line *line = demo_log_next(&demo_log, DEMO_NEWS_HOLD_MS);
  assert_non_null(line);
  assert_int_equal(strlen(line->text), DEMO_LINE_BYTES_MAX);
  demo_line_free(line);
  assert_next("short");
  assert_none(DEMO_NEWS_HOLD_MS);
}

TEST_WITH(news_are_bounded, open_log, close_log) {
  for (int i = 0; i < DEMO_NEWS_MAX + 5; i++)
    feed_record(0, 125, "info", "step_1", i == 5 ? "sixth" : "other");
  assert_int_equal(demo_log.dropped, 5);
  assert_next("sixth");
}

TEST_WITH(the_last_lines_are_remembered, open_log, close_log) {
  char text[80];
  assert_null(demo_log_tail(&demo_log, 0, 0));
  feed(0, "first\n", 0);
  assert_string_equal(demo_log_tail(&demo_log, 0, 0), "first");
  assert_null(demo_log_tail(&demo_log, 0, 1));
  for (int i = 0; i < DEMO_TAIL_LINES; i++) {
    snprintf(text, sizeof text, "line %d\n", i);
    feed(0, text, 0);
  }
  assert_string_equal(demo_log_tail(&demo_log, 0, 0), "line 0");
  snprintf(text, sizeof text, "line %d", DEMO_TAIL_LINES - 1);
  assert_string_equal(demo_log_tail(&demo_log, 0, DEMO_TAIL_LINES - 1), text);
  assert_null(demo_log_tail(&demo_log, 0, DEMO_TAIL_LINES));
  assert_null(demo_log_tail(&demo_log, 1, 0));
}
