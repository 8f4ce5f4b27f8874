/* Goal: a leader logs the notes for an undo, also before an upgrade is finished. Those of bulk changes wait
 * for that. */
#include "node_talk.h"

#include "node/internal.h"
#include "unit.h"

static struct command last_command(struct world *w) {
  const struct replica *replica = world_node(w, world_leader(w))->replica;
  const struct coracle_raft_entry *entry = replica_applied_entry(replica, replica_applied(replica));
  struct command logged;
  assert_int_equal(
      command_decode(entry->data, entry->bytes, &logged, &(struct command_once){0}, &(bool){false}), 0);
  return logged;
}

TEST(bulk_changes_have_notes_once_the_upgrade_is_finished) {
  static const struct {
    const char *method, *path, *headers;
    enum origin_kind kind;
  } requests[] = {
      {"PATCH", "/v1/collections/c?n:eq=1&limit=all", "", ORIGIN_PATCH_BY_FILTER},
      {"POST", "/v1/collections/c?existing=merge", "Content-Type: application/x-ndjson\r\n", ORIGIN_IMPORT},
  };
  for (unsigned has_older = 0; has_older < 2; has_older++) {
    struct world *w = world_new_formed(&(struct world_options){
        .seed = 1, .nodes = 3, .durable = true, .peers = true, .older = has_older << 2});
    world_run(w, ELECTION_TIMEOUT_MS);
    assert_int_equal(world_status(w, world_leader(w), "PUT", "/v1/collections/c/a", "{\"n\":1}"), 201);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
      struct client client;
      client_open(&client, w, world_leader(w));
      client_ask_if(&client, requests[i].method, requests[i].path, "{\"id\":\"a\",\"m\":1}",
                    requests[i].headers);
      world_run(w, ELECTION_TIMEOUT_MS);
      const struct command logged = last_command(w);
      assert_int_equal(logged.origin.kind, requests[i].kind);
      assert_int_equal(logged.notes.n > 0, !has_older);
      client_close(&client);
    }
    world_free(w);
  }
}

TEST(a_patch_of_an_undo_is_logged_with_its_notes) {
  for (unsigned has_older = 0; has_older < 2; has_older++) {
    struct world *w = world_new_formed(&(struct world_options){
        .seed = 1, .nodes = 3, .durable = true, .peers = true, .older = has_older << 2});
    world_run(w, ELECTION_TIMEOUT_MS);
    assert_int_equal(world_status(w, world_leader(w), "PUT", "/v1/collections/c/a", "{\"n\":1}"), 201);
    struct client client;
    client_open(&client, w, world_leader(w));
    client_ask_if(&client, "PATCH", "/v1/collections/c/a", "{\"n\":1}",
                  "Prefer: change=x, change-kind=undo, undoes=3.4.5.6\r\n");
    WORLD_UNTIL(w, client_answers(&client) > 0, 20000);

    const struct command logged = last_command(w);
    assert_int_equal(logged.origin.kind, ORIGIN_UNDO);
    assert_true(logged.notes.n > 0);
    assert_int_equal(logged.origin.undone.until, 4);
    client_close(&client);
    world_free(w);
  }
}
