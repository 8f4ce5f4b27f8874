/* Goal: drops and writes that may destroy many documents are recognised in the log, and everyday writes are
 * not. Method: real requests to a node, whose new entries are then classified. */
#include "node_talk.h"

#include "node/bulk_change.h"
#include "world_core.h"

#include "unit.h"

#define C "/v1/collections/c"

static bool last_is_bulk(struct world *w) {
  const struct replica *replica = node_replica(world_node(w, 0));
  return node_is_bulk_change(world_node(w, 0),
                             coracle_raft_entry_at(replica_raft(replica), replica_applied(replica)));
}

TEST(changes_by_filter_and_drops_are_bulk_changes) {
  struct world *w = formed(1, 1);
  import(w, 100, 50);
  assert_false(last_is_bulk(w)); /* it only creates */
  assert_answer(w, 0, "PATCH", C "?id:exists=true&limit=24", "{\"n\":1}", 200, NULL);
  assert_false(last_is_bulk(w));
  assert_answer(w, 0, "PATCH", C "?id:exists=true&limit=25", "{\"n\":2}", 200, NULL);
  assert_true(last_is_bulk(w));
  assert_answer(w, 0, "DELETE", C "?id:exists=true&limit=25", NULL, 200, NULL);
  assert_true(last_is_bulk(w));
  assert_answer(w, 0, "DELETE", C "?drop=true", NULL, 204, NULL);
  assert_true(last_is_bulk(w));

  import(w, 3, 50);
  struct bytes large = {0};
  bytes_printf(&large, "{\"text\":\"%050000d\"}", 0);
  assert_answer(w, 0, "PATCH", C "?id:exists=true&limit=all", bytes_text(&large), 200, NULL);
  assert_true(last_is_bulk(w)); /* few documents, but a full batch */
  bytes_close(&large);
  world_free(w);
}

TEST(the_deletion_of_expired_documents_is_none) {
  enum { DOCUMENTS = 30 };
  struct world *w = formed(1, 1);
  struct store_record *documents[DOCUMENTS];
  struct command deletions[DOCUMENTS];
  import(w, DOCUMENTS, 50);
  assert_answer(w, 0, "PATCH", C "?id:exists=true&limit=all&expires_in=1", "{\"n\":1}", 200, NULL);
  const struct store *store = replica_store(node_replica(world_node(w, 0)));
  assert_int_equal(store_expired(store, UINT64_MAX, documents, DOCUMENTS), DOCUMENTS);
  for (size_t i = 0; i < DOCUMENTS; i++)
    deletions[i] = (struct command){
        .type = COMMAND_DELETE, .collection = slice_of("c"), .id = store_record_id(documents[i])};
  const struct command batch = {.type = COMMAND_BATCH, .operations = deletions, .operations_n = DOCUMENTS};
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&batch));
  command_encode(&batch, entry->data);
  assert_false(node_is_bulk_change(world_node(w, 0), entry));
  coracle_raft_entry_unref(entry);
  world_free(w);
}
