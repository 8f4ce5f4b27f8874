/* Goal: a forget makes each replica take a snapshot at once, after which it hands out nothing older: no
 * entry, no image, and no id of a deleted document. */
#include "replica_scene.h"

#include "unit.h"

static uint64_t forget(struct scene *s) {
  propose_command(s, &(struct command){.type = COMMAND_FORGET});
  for (int i = 0; i < 3; i++) turn(s, 1); /* no parcel is delivered */
  return store_forget_revision(replica_store(s->replicas[1]));
}

TEST(the_log_begins_with_the_forget) {
  struct scene *s = scene_new();
  write_many(s, 5, 5);
  for (int round = 0; round < 2; round++) {
    const uint64_t revision = forget(s);
    assert_int_equal(revision, status_of(s, 1).last_index);
    assert_int_equal(snapshot_index(s, 1), revision);
    assert_int_equal(status_of(s, 1).first_index, revision); /* a follower may lack just that entry */
  }
  scene_free(s);
}

TEST(an_older_image_is_not_sent_to_its_end) {
  struct scene *s = scene_new();
  write_many(s, 300, 40);
  join(s);
  while (s->chunks == 0) run(s, 1);
  const uint64_t revision = forget(s);
  while (replica_applied(s->replicas[2]) == 0) run(s, 1);
  assert_int_equal(snapshot_index(s, 2), revision);
  assert_int_equal(store_forget_revision(replica_store(s->replicas[2])), revision);
  assert_same_state(s, 1, 2);
  scene_free(s);
}
