/* Goal: a server that had better not lead, since it has no room for entries, say, leaves leading to others
 * that can, and leads where nobody else can. */
#include "raft_cluster.h"

#include "unit.h"

/* It has no room for entries, say. Another one can lead here, and does so before it asks. */
TEST(who_holds_back_leaves_leading_to_others) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct cluster *c = cluster_of(3, seed);
    coracle_raft_hold_back(cluster_server(c, 2)->raft, true);
    cluster_run(c, ELECTION_TIMEOUT_MS); /* its time-outs are drawn anew */
    cluster_crash(c, 1);
    while (!leads(c, 2) && !leads(c, 3)) cluster_run(c, 1);
    assert_true(leads(c, 3));
    cluster_free(c);
  }
}

/* Nobody else has the whole log, so it leads in the end, though not at once. */
TEST(who_holds_back_leads_where_nobody_else_can) {
  struct cluster *c = cluster_of(3, 1);
  assert_int_equal(cluster_propose(c, 1, 10), 0);
  cluster_deliver(c, 1, 2, CORACLE_RAFT_APPEND);
  coracle_raft_hold_back(cluster_server(c, 2)->raft, true);
  cluster_crash(c, 1);
  cluster_tell(c, 1, 2, AT_FOLLOWER);
  cluster_cut(c, 1, 3); /* with the append that was underway */
  cluster_tell(c, 1, 3, AT_FOLLOWER);
  assert_int_equal(cluster_campaign(c, 3), 0);
  cluster_settle(c);
  assert_false(leads(c, 2) || leads(c, 3));
  assert_int_equal(cluster_converge(c, 10), 2);
  cluster_free(c);
}
