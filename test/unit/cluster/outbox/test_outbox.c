/* Goal: effects leave in their order, the output of a stream leaves in one write behind them, and nothing
 * leaves for a stream that has ended. */
#include "outbox/outbox.h"
#include "unit.h"

static struct node_effect take(struct outbox *outbox, enum node_effect_type type) {
  struct node_effect effect;
  outbox_take_back(outbox);
  assert_true(outbox_next(outbox, &effect));
  assert_int_equal(effect.type, type);
  return effect;
}

static void assert_empty(struct outbox *outbox) {
  struct node_effect effect;
  outbox_take_back(outbox);
  assert_false(outbox_next(outbox, &effect));
}

static void write_text(struct outbox *outbox, struct node_stream *stream, const char *text) {
  bytes_append_string(&stream->out, text);
  outbox_stream_touch(outbox, stream);
}

TEST(output_leaves_in_one_write_behind_other_effects_and_before_the_close) {
  struct outbox outbox;
  outbox_open(&outbox, 5);
  struct node_stream *stream = outbox_stream_new(&outbox, STREAM_CLIENT, NULL);
  write_text(&outbox, stream, "one ");
  outbox_stream_close_after_flush(&outbox, stream);
  write_text(&outbox, stream, "two");
  outbox_log(&outbox, NODE_LOG_INFO, "term %d", 4);
  outbox_log_number(&outbox, "term", 4);

  const struct node_effect line = take(&outbox, NODE_LOG);
  assert_string_equal(line.text, "term 4");
  assert_memory_equal(line.fields, "#term\0004\0", sizeof "#term\0004\0");
  const struct node_effect write = take(&outbox, NODE_WRITE);
  assert_true(slice_is((struct slice){(const char *)write.data, write.n}, "one two"));
  assert_int_equal(stream->undrained_bytes, write.n);
  assert_ptr_equal(take(&outbox, NODE_CLOSE).stream, stream);
  assert_empty(&outbox);
  outbox_stream_free(&outbox, stream);
  outbox_close(&outbox);
}

TEST(the_effects_of_a_freed_stream_are_dropped) {
  struct outbox outbox;
  outbox_open(&outbox, 5);
  struct node_stream *ended = outbox_stream_new(&outbox, STREAM_CLIENT, NULL);
  struct node_stream *other = outbox_stream_new(&outbox, STREAM_CLIENT, NULL);
  outbox_stream_pause(&outbox, ended, true);
  write_text(&outbox, ended, "lost");
  outbox_stream_pause(&outbox, other, true);
  outbox_stream_free(&outbox, ended);

  assert_ptr_equal(take(&outbox, NODE_PAUSE).stream, other);
  assert_empty(&outbox);
  outbox_stream_free(&outbox, other);
  outbox_close(&outbox);
}
