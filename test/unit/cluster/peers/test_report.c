/* Goal: what nodes tell each other beside Raft's messages comes back as it was; and anything that is not
 * exactly such a payload is refused. */
#include "peers/internal.h"

#include "unit.h"

static struct frame frame_of(const struct bytes *out) {
  struct frame frame;
  size_t consumed, needed;
  assert_int_equal(frame_next(out->data, out->n, &consumed, &needed, &frame), 1);
  assert_int_equal(consumed, out->n);
  return frame;
}

TEST(storage_comes_back) {
  for (enum storage_condition is = STORAGE_FINE; is <= STORAGE_HANGS; is++) {
    struct bytes out = {0};
    enum storage_condition read;
    storage_report_encode(is, &out);
    const struct frame frame = frame_of(&out);
    assert_int_equal(frame.type, FRAME_STORAGE);
    assert_int_equal(storage_report_decode(&frame, &read), 0);
    assert_int_equal(read, is);
    bytes_close(&out);
  }
}

TEST(reached_comes_back) {
  for (int is = 0; is <= 1; is++) {
    struct bytes out = {0};
    bool read = is == 0;
    flag_report_encode(FRAME_REACHED, is == 1, &out);
    const struct frame frame = frame_of(&out);
    assert_int_equal(frame.type, FRAME_REACHED);
    assert_int_equal(flag_report_decode(&frame, &read), 0);
    assert_int_equal(read, is);
    bytes_close(&out);
  }
}

TEST(states_come_back) {
  const struct state_report is = {UINT64_MAX, 1, UINT64_MAX - 1};
  struct state_report read;
  struct bytes out = {0};
  state_report_encode(&is, &out);
  const struct frame frame = frame_of(&out);
  assert_int_equal(frame.type, FRAME_STATE);
  assert_int_equal(state_report_decode(&frame, &read), 0);
  assert_memory_equal(&read, &is, sizeof is);
  bytes_close(&out);
}

/* Of every length but the right one, and with values that there are none of. */
TEST(anything_else_is_refused) {
  static const char zeros[40], unknown[] = {STORAGE_MEMORY_FULL + 1};
  enum storage_condition condition = STORAGE_HANGS;
  struct state_report report = {7, 8, 9};
  for (size_t n = 0; n <= sizeof zeros; n++) {
    const struct frame frame = {FRAME_STORAGE, {zeros, n}};
    const struct frame reached = {FRAME_REACHED, {zeros, n}};
    bool is;
    if (n != 1) assert_int_equal(storage_report_decode(&frame, &condition), CORACLE_EMALFORMED);
    if (n != 1) assert_int_equal(flag_report_decode(&reached, &is), CORACLE_EMALFORMED);
    /* The index is 0 where the length is right. */
    assert_int_equal(state_report_decode(&frame, &report), CORACLE_EMALFORMED);
  }
  const struct frame frame = {FRAME_STORAGE, {unknown, sizeof unknown}};
  assert_int_equal(storage_report_decode(&frame, &condition), CORACLE_EMALFORMED);
  assert_int_equal(condition, STORAGE_HANGS);
  assert_int_equal(report.index, 7);
}
