/* Goal: the notes of time tell a quiet time from one that the node cannot know, and a quiet node takes none.
 * Method: samples every 100 ms of played clocks. A note is written "TIME:INDEX", with "|" for a gap and "!"
 * for a clock that was set. */
#include "disk/disk.h"

#include "unit.h"

static struct history_sampler sampler;
static struct history_sample now;
static struct bytes text;

static int begin(void **state) {
  (void)state;
  sampler = (struct history_sampler){0};
  now = (struct history_sample){.commit = {.id = 1, .index = 1}, .now_ms = 50000, .wall_ms = 900};
  return 0;
}

static int end(void **state) {
  (void)state;
  bytes_close(&text);
  return 0;
}

enum { CUT_OFF = -1 };

/* Lets time pass, with so many entries before each sample. Returns the notes. */
static const char *pass(int ms, int entries) {
  text.n = 0;
  for (; ms > 0; ms -= HISTORY_SAMPLE_MS) {
    struct disk_note notes[HISTORY_SAMPLE_NOTES_MAX];
    now.now_ms += HISTORY_SAMPLE_MS;
    now.wall_ms += HISTORY_SAMPLE_MS;
    now.fresh_ms = entries == CUT_OFF ? 0 : now.now_ms - 10;
    now.commit.index += entries > 0 ? (uint64_t)entries : 0;
    const size_t n = history_sample(&sampler, &now, notes);
    for (size_t i = 0; i < n; i++)
      bytes_printf(&text, "%d:%d%s%s ", (int)notes[i].time_ms, (int)notes[i].commit.index,
                   notes[i].has_gap ? "|" : "", notes[i].clock_was_set ? "!" : "");
  }
  return bytes_text(&text);
}

TEST_WITH(a_burst_is_noted_each_second_and_after_its_end, begin, end) {
  assert_string_equal(pass(60000, 0), "1000:1 ");
  assert_string_equal(pass(2000, 1), "60890:1 61000:2 61900:11 62800:20 ");
  assert_string_equal(pass(60000, 0), "63700:21 ");
}

TEST_WITH(a_node_that_is_cut_off_notes_a_gap, begin, end) {
  pass(5000, 0);
  assert_string_equal(pass(5000, CUT_OFF), "5890:1| ");
  assert_string_equal(pass(300, 100), "11000:101 ");
  assert_string_equal(pass(100, CUT_OFF), "11200:301| ");
}

TEST_WITH(a_node_that_was_frozen_waits_before_it_notes, begin, end) {
  pass(1000, 0);
  now.now_ms += 10000;
  now.wall_ms += 10000;
  assert_string_equal(pass(1300, 1), "1890:1| 13200:14 ");
}

TEST_WITH(a_step_of_the_clock_is_noted_at_any_time, begin, end) {
  pass(9000, 0);
  now.wall_ms -= 5000;
  assert_string_equal(pass(1000, 0), "9890:1|! 5000:1 ");
  assert_string_equal(pass(100, CUT_OFF), "5890:1| ");
  now.wall_ms += 5000;
  assert_string_equal(pass(100, CUT_OFF), "5890:1|! ");
}
