/* The frames of a stream between nodes, such as the sample of a leader's log. A frame that is read is written
 * in the same bytes again. A sample is read exactly if it has the right length. */
#include "fuzz.h"

#include "base/memory.h"
#include "peers/internal.h"

enum { SAMPLE_BYTES = 8 * (3 + 2 * LOG_SAMPLE_ENTRIES) };

/* Appends the frame as a node would write it, or nothing if its payload is refused. */
static void decode_and_encode(const struct frame *frame, struct bytes *out) {
  struct hello hello;
  struct log_sample sample;
  struct marks_report marks;
  struct state_report state;
  enum storage_condition condition;
  enum files_condition files;
  struct coracle_raft_message message;
  bool flag;
  switch (frame->type) {
  case FRAME_HELLO:
    if (hello_decode(frame, &hello) == 0) hello_encode(&hello, out);
    break;
  case FRAME_SAMPLE:
    if (log_sample_decode(frame, &sample) == 0) log_sample_encode(&sample, out);
    FUZZ_CHECK((out->n > 0) == (frame->payload.n == SAMPLE_BYTES));
    break;
  case FRAME_MARKS:
    if (marks_report_decode(frame, &marks) == 0) marks_report_encode(&marks, out);
    break;
  case FRAME_STATE:
    if (state_report_decode(frame, &state) == 0) state_report_encode(&state, out);
    break;
  case FRAME_STORAGE:
    if (storage_report_decode(frame, &condition) == 0) storage_report_encode(condition, out);
    break;
  case FRAME_FILES:
    if (files_report_decode(frame, &files) == 0) files_report_encode(files, out);
    break;
  case FRAME_REACHED:
  case FRAME_WAITING:
  case FRAME_INDEXING:
  case FRAME_EXIT_WISH:
    if (flag_report_decode(frame, &flag) == 0) flag_report_encode(frame->type, flag, out);
    break;
  default:
    if (raft_message_from_frame(frame, 1, 2, &message) != 0) break;
    raft_message_put_frame(out, &message);
    raft_message_close(&message);
  }
}

static void check_frame(const uint8_t *data, size_t n) {
  struct frame frame;
  size_t consumed, needed;
  const int result = frame_next(data, n, &consumed, &needed, &frame);
  if (result == 0) FUZZ_CHECK(needed > n);
  if (result != 1) return;
  FUZZ_CHECK(consumed <= n);
  struct bytes again = {0};
  decode_and_encode(&frame, &again);
  FUZZ_CHECK(again.n == 0 || (again.n == consumed && memcmp(again.data, data, consumed) == 0));
  bytes_close(&again);
}

/* Random bytes hardly ever have a valid header, so this gives them one. */
static void check_payload(enum frame_type type, const uint8_t *payload, size_t n) {
  struct bytes frame = {0};
  const size_t frame_offset = frame_begin(&frame, type);
  bytes_append(&frame, payload, n);
  frame_end(&frame, frame_offset);
  /* The copy has no spare bytes, so that the sanitizer notices a read behind it. */
  uint8_t *copy = memcpy(memory_alloc(frame.n), frame.data, frame.n);
  check_frame(copy, frame.n);
  free(copy);
  bytes_close(&frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  enum { TYPES = 32 }; /* more than there are */
  if (n == 0) return 0;
  check_frame(data, n);
  check_payload(data[0] % TYPES, data + 1, n - 1);
  check_payload(FRAME_SAMPLE, data, smaller_of(n, SAMPLE_BYTES));
  return 0;
}
