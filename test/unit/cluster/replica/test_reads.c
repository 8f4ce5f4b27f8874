/* Goal: each read that waits gets exactly one result, when what it waits for has come or its time is up, and
 * none after it was cancelled; what fails on the way is asked for again; and there is a limit to them. The
 * events of the core are played by hand. */
#include "replica/internal.h"

#include "base/random.h"
#include "unit.h"

struct scene {
  struct replica replica;
  struct replica_read read[8];
};

static void add(struct scene *s, size_t i, struct replica_read read, uint64_t applied) {
  s->read[i] = read;
  s->read[i].waiter = &s->read[i];
  if (s->read[i].deadline_ms == 0) s->read[i].deadline_ms = 1000;
  s->replica.applied = applied;
  replica_read(&s->replica, &s->read[i]);
}

static void outcome(struct scene *s, uint64_t number, uint64_t index, bool failed, uint64_t applied) {
  s->replica.applied = applied;
  reads_outcome(&s->replica, &(struct coracle_raft_read){.read = number, .index = index, .failed = failed});
}

static void apply(struct scene *s, uint64_t applied) {
  s->replica.applied = applied;
  reads_applied(&s->replica);
}

static void assert_done(struct scene *s, size_t i, enum replica_verdict verdict) {
  struct replica_read *done = reads_take(&s->replica);
  assert_ptr_equal(done, &s->read[i]);
  assert_int_equal(done->verdict, verdict);
}

static void assert_none_done(struct scene *s) {
  assert_null(reads_take(&s->replica));
}

static const struct replica_read linearizable = {.linearizable = true};

TEST(reads_of_one_turn_share_a_question) {
  struct scene s = {0};
  reads_init(&s.replica);
  assert_false(replica_has_reads(&s.replica, 0));
  add(&s, 0, linearizable, 10);
  add(&s, 1, linearizable, 10);
  assert_true(replica_has_reads(&s.replica, 0));
  reads_asked(&s.replica, 1);
  assert_false(replica_has_reads(&s.replica, 0));
  add(&s, 2, linearizable, 10);
  reads_asked(&s.replica, 2);
  assert_none_done(&s);
  outcome(&s, 1, 10, false, 10);
  assert_done(&s, 0, REPLICA_READABLE);
  assert_done(&s, 1, REPLICA_READABLE);
  assert_none_done(&s);
  outcome(&s, 2, 9, false, 10);
  assert_done(&s, 2, REPLICA_READABLE);
  assert_int_equal(s.replica.reads.waiting, 0);
}

TEST(the_index_is_waited_for) {
  struct scene s = {0};
  reads_init(&s.replica);
  for (size_t i = 0; i < 3; i++) {
    add(&s, i, linearizable, 10);
    reads_asked(&s.replica, i + 1);
  }
  outcome(&s, 1, 13, false, 10);
  outcome(&s, 2, 12, false, 10);
  outcome(&s, 3, 11, false, 10);
  assert_none_done(&s);
  apply(&s, 11);
  assert_done(&s, 2, REPLICA_READABLE);
  assert_none_done(&s);
  apply(&s, 13);
  assert_done(&s, 0, REPLICA_READABLE);
  assert_done(&s, 1, REPLICA_READABLE);
}

TEST(a_revision_is_waited_for_with_or_without_an_index) {
  struct scene s = {0};
  reads_init(&s.replica);
  add(&s, 0, (struct replica_read){.min_revision = 10}, 10);
  assert_done(&s, 0, REPLICA_READABLE);
  add(&s, 0, (struct replica_read){.min_revision = 12}, 10);
  add(&s, 1, (struct replica_read){.linearizable = true, .min_revision = 14}, 10);
  assert_true(replica_has_reads(&s.replica, 0));
  reads_asked(&s.replica, 1);
  apply(&s, 12);
  assert_done(&s, 0, REPLICA_READABLE);
  outcome(&s, 1, 13, false, 12);
  apply(&s, 13);
  assert_none_done(&s); /* that was its index, not its revision */
  apply(&s, 14);
  assert_done(&s, 1, REPLICA_READABLE);

  add(&s, 2, (struct replica_read){.linearizable = true, .min_revision = 15}, 14);
  reads_asked(&s.replica, 2);
  apply(&s, 15); /* its revision is here, but nobody has confirmed it */
  assert_none_done(&s);
  outcome(&s, 2, 15, false, 15);
  assert_done(&s, 2, REPLICA_READABLE);
}

TEST(what_fails_is_asked_again) {
  struct scene s = {0};
  reads_init(&s.replica);
  add(&s, 0, linearizable, 10);
  reads_asked(&s.replica, 1);
  add(&s, 1, linearizable, 10);
  reads_asked(&s.replica, 2);
  outcome(&s, 1, 0, true, 10);
  assert_none_done(&s);
  assert_true(replica_has_reads(&s.replica, 500));
  reads_refused(&s.replica, 500); /* no leader is known */
  assert_false(replica_has_reads(&s.replica, 500));
  const uint64_t wakeup_ms = replica_reads_wakeup_ms(&s.replica);
  assert_in_range(wakeup_ms, 501, 550);
  assert_true(replica_has_reads(&s.replica, wakeup_ms));
  reads_asked(&s.replica, 3);
  outcome(&s, 1, 10, false, 10); /* an old number means nothing any more */
  assert_none_done(&s);
  outcome(&s, 3, 10, false, 10);
  assert_done(&s, 0, REPLICA_READABLE);
  outcome(&s, 2, 10, false, 10);
  assert_done(&s, 1, REPLICA_READABLE);
}

TEST(none_waits_longer_than_its_time) {
  struct scene s = {0};
  reads_init(&s.replica);
  assert_int_equal(replica_reads_wakeup_ms(&s.replica), UINT64_MAX);
  add(&s, 0, (struct replica_read){.min_revision = 99, .deadline_ms = 300}, 10); /* for a revision */
  add(&s, 1, (struct replica_read){.linearizable = true, .deadline_ms = 200}, 10);
  reads_asked(&s.replica, 1);
  outcome(&s, 1, 99, false, 10); /* for its index */
  add(&s, 2, (struct replica_read){.linearizable = true, .deadline_ms = 400}, 10);
  reads_asked(&s.replica, 2); /* for an answer */
  add(&s, 3, (struct replica_read){.linearizable = true, .deadline_ms = 500}, 10);
  reads_refused(&s.replica, 490); /* for a leader */
  static const size_t order[] = {1, 0, 2, 3};
  for (size_t i = 0; i < 4; i++) {
    const uint64_t deadline_ms = s.read[order[i]].deadline_ms;
    assert_int_equal(replica_reads_wakeup_ms(&s.replica), deadline_ms + 1 < 500 ? deadline_ms + 1 : 500);
    replica_expire_reads(&s.replica, deadline_ms);
    assert_none_done(&s);
    replica_expire_reads(&s.replica, deadline_ms + 1);
    assert_done(&s, order[i], REPLICA_TOO_LATE);
    assert_none_done(&s);
  }
  assert_int_equal(replica_reads_wakeup_ms(&s.replica), UINT64_MAX);
  outcome(&s, 2, 10, false, 10); /* comes after all: nobody waits for it */
  assert_none_done(&s);
}

TEST(a_cancelled_one_gets_nothing) {
  struct scene s = {0};
  reads_init(&s.replica);
  add(&s, 0, linearizable, 10);
  add(&s, 1, linearizable, 10);
  replica_cancel_read(&s.replica, &s.read[0]);
  assert_int_equal(s.replica.reads.waiting, 1);
  reads_asked(&s.replica, 1);
  outcome(&s, 1, 10, false, 10);
  replica_cancel_read(&s.replica, &s.read[1]); /* done, and not yet taken */
  assert_none_done(&s);
  assert_int_equal(s.replica.reads.waiting, 0);
}

TEST(all_can_be_abandoned) {
  struct scene s = {0};
  reads_init(&s.replica);
  add(&s, 0, (struct replica_read){.min_revision = 99}, 10);
  add(&s, 1, linearizable, 10);
  reads_asked(&s.replica, 1);
  outcome(&s, 1, 99, false, 10);
  add(&s, 2, linearizable, 10);
  reads_asked(&s.replica, 2);
  add(&s, 3, linearizable, 10);
  reads_abandon(&s.replica);
  unsigned seen = 0;
  for (struct replica_read *read; (read = reads_take(&s.replica)) != NULL;) {
    assert_int_equal(read->verdict, REPLICA_NOT_LEADER);
    seen |= 1u << (read - s.read);
  }
  assert_int_equal(seen, 0xf);
  reads_abandon(&s.replica);
  assert_none_done(&s);
}

TEST(there_is_a_limit) {
  static struct replica_read many[REPLICA_READS_MAX + 2];
  struct replica replica = {.applied = 10};
  reads_init(&replica);
  for (size_t i = 0; i < REPLICA_READS_MAX; i++) {
    many[i] = (struct replica_read){.linearizable = i % 2 == 0, .min_revision = 99, .deadline_ms = 1000};
    replica_read(&replica, &many[i]);
  }
  assert_null(reads_take(&replica));
  for (size_t i = REPLICA_READS_MAX; i < REPLICA_READS_MAX + 2; i++) {
    many[i] = many[0];
    many[i].link = (struct list_link){0};
    replica_read(&replica, &many[i]);
    assert_ptr_equal(reads_take(&replica), &many[i]);
    assert_int_equal(many[i].verdict, REPLICA_BUSY);
  }
  replica_cancel_read(&replica, &many[5]);
  many[REPLICA_READS_MAX] = (struct replica_read){.linearizable = true, .deadline_ms = 1000};
  replica_read(&replica, &many[REPLICA_READS_MAX]);
  assert_null(reads_take(&replica));
  assert_int_equal(replica.reads.waiting, REPLICA_READS_MAX);
}

/* Everything at random, from seeds: each one result, of the right kind. */
TEST(at_random) {
  enum { READS = 3000 };
  static struct replica_read reads_of_all[READS];
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct random random = {.state = seed};
    struct replica replica = {.applied = 1};
    uint64_t now_ms = 1, index = 1, number = 0, oldest = 1, results = 0, cancelled = 0, added = 0;
    reads_init(&replica);
    while (added < READS || replica.reads.waiting > 0) {
      switch (random_below(&random, 6)) {
      case 0:
        if (added == READS) break;
        reads_of_all[added] = (struct replica_read){
            .waiter = &reads_of_all[added],
            .linearizable = random_below(&random, 2) == 0,
            .min_revision = random_below(&random, 2) == 0 ? replica.applied + random_below(&random, 10) : 0,
            .deadline_ms = now_ms + random_below(&random, 100),
        };
        replica_read(&replica, &reads_of_all[added++]);
        break;
      case 1:
        if (!replica_has_reads(&replica, now_ms)) break;
        if (random_below(&random, 3) == 0)
          reads_refused(&replica, now_ms);
        else
          reads_asked(&replica, ++number);
        break;
      case 2:
        if (oldest > number) break;
        reads_outcome(&replica, &(struct coracle_raft_read){.read = oldest++,
                                                            .index = index,
                                                            .failed = random_below(&random, 3) == 0});
        break;
      case 3:
        now_ms += random_below(&random, 5);
        replica_expire_reads(&replica, now_ms);
        break;
      case 4:
        index += random_below(&random, 3);
        if (replica.applied < index) replica.applied++;
        reads_applied(&replica);
        break;
      case 5:
        if (added == 0 || random_below(&random, 10) != 0) break;
        struct replica_read *victim = &reads_of_all[random_below(&random, added)];
        if (!list_is_linked(&victim->link)) break;
        replica_cancel_read(&replica, victim);
        cancelled++;
        break;
      }
      for (struct replica_read *read; (read = reads_take(&replica)) != NULL; results++) {
        assert_true(read->waiter != NULL);
        read->waiter = NULL; /* once */
        if (read->verdict == REPLICA_READABLE)
          assert_true(replica.applied >= read->min_revision && (!read->linearizable || read->number > 0));
        else
          assert_true(read->verdict == REPLICA_TOO_LATE && read->deadline_ms < now_ms);
      }
    }
    assert_int_equal(results + cancelled, READS);
  }
}
