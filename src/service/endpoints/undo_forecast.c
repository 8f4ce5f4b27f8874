#include "endpoints/undo_forecast.h"

#include "api/access.h"
#include "api/parameters.h"
#include "base/history_space.h"
#include "endpoints/endpoints.h"
#include "store/image.h"
#include "store/references.h"
#include "store/stored_schema.h"

enum {
  WRITE_LOG_BYTES = 96, /* a write of a bulk change logs about so much, beside its document */
  LOG_MEMORY_PART = 4,  /* a log beyond this part of the free memory may cause an early snapshot */
  TIGHT_SEGMENTS = 4,   /* the current one, the spare one, and two that the node keeps room for */
  PATCH_BYTES_MAX = 1 << 30,
};

const struct parameter undo_forecast_parameters[] = {
    {"change", PARAMETER_CHOICE, .choices = "drop,delete,patch",
     .allowed = "drop (the default), delete or patch"},
    {"documents", PARAMETER_NUMBER, 0, UINT32_MAX, .allowed = "a number from 0 to 4294967295"},
    {"patch_bytes", PARAMETER_NUMBER, 0, PATCH_BYTES_MAX, .allowed = "a number from 0 to 1073741824"},
    {"cascaded", PARAMETER_NUMBER, 0, UINT32_MAX, .allowed = "a number from 0 to 4294967295"},
    {"nulled", PARAMETER_NUMBER, 0, UINT32_MAX, .allowed = "a number from 0 to 4294967295"},
    {"batch", .kind = PARAMETER_BOOLEAN},
    {0},
};

struct planned_change {
  uint64_t log_bytes;      /* that it writes; 0 for a drop, which is one small entry */
  uint64_t snapshot_bytes; /* of all data after it */
  bool is_bulk;            /* the history may exceed --history-bytes for it (node/bulk_change.h) */
};

struct shortage {
  uint64_t disk_bytes; /* that are lacking */
  bool exceeds_bound;  /* of --history-bytes */
};

static uint64_t larger_of(uint64_t a, uint64_t b) {
  return a > b ? a : b;
}

/* The measures are zero until the node has first looked at its disk. */
static bool has_measured_history(const struct exchange *x) {
  return x->view->measures != NULL && x->view->measures->history.capacity_bytes > 0;
}

static struct shortage find_shortage(const struct exchange *x, struct planned_change change) {
  if (!has_measured_history(x)) return (struct shortage){0};
  const struct measures *measures = x->view->measures;
  const struct history_measures *history = &measures->history;
  const struct coracle_raft *raft = replica_raft(x->replica);
  struct coracle_raft_status status;
  coracle_raft_status(raft, 0, &status);

  /* A snapshot is due when the log outgrows both --compact-bytes and the data. It comes earlier if memory is
   * short, or if the disk has little more room than the snapshot needs (node/disk_space.c). */
  const uint64_t interval_bytes = larger_of(measures->compact_bytes, change.snapshot_bytes);
  const uint64_t logged_bytes = status.log_bytes + change.log_bytes;
  const uint64_t old_snapshot_bytes = coracle_raft_snapshot(raft)->bytes;
  const uint64_t midway_bytes = larger_of(replica_image_bytes(x->replica), change.snapshot_bytes);
  const bool is_memory_short =
      measures->memory_max_bytes > 0 && logged_bytes > measures->memory_left_bytes / LOG_MEMORY_PART;
  const uint64_t slack_bytes =
      saturating_sub(history->capacity_bytes, old_snapshot_bytes + logged_bytes + midway_bytes);
  const bool is_disk_tight = slack_bytes < TIGHT_SEGMENTS * history->segment_bytes + midway_bytes / 2;

  /* After a snapshot in the middle of the change, the log grows for another interval, and then two new
   * snapshots exist for a moment. */
  const bool is_due_midway =
      change.log_bytes > 0 && (logged_bytes >= interval_bytes || is_memory_short || is_disk_tight);
  const uint64_t log_bytes =
      is_due_midway ? logged_bytes + interval_bytes : larger_of(logged_bytes, interval_bytes);
  const uint64_t new_snapshots_bytes = change.snapshot_bytes + (is_due_midway ? midway_bytes : 0);

  /* The log begins and ends within a segment, and the node keeps a spare one. */
  const uint64_t kept_bytes =
      history->earlier_bytes + old_snapshot_bytes + log_bytes + 2 * history->segment_bytes;
  const uint64_t excess_bytes = saturating_sub(kept_bytes, history->bytes_max);
  const uint64_t margin_bytes = larger_of(history_margin_bytes(measures->disk_bytes),
                                          history_excess_margin_bytes(measures->disk_bytes, excess_bytes));
  const uint64_t needed_bytes = kept_bytes + new_snapshots_bytes + history->segment_bytes + margin_bytes;
  return (struct shortage){.disk_bytes = saturating_sub(needed_bytes, history->capacity_bytes),
                           .exceeds_bound = excess_bytes > 0 && !change.is_bulk};
}

uint64_t undo_forecast_lacking_bytes(const struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  if (store_documents(store) == 0) return 0;
  const struct planned_change patch = {.log_bytes =
                                           store_bytes(store) + WRITE_LOG_BYTES * store_documents(store),
                                       .snapshot_bytes = replica_image_bytes(x->replica),
                                       .is_bulk = true};
  return find_shortage(x, patch).disk_bytes;
}

/* Returns the average size of `n` documents of the collection, or the size of all if it has fewer. */
static uint64_t bytes_of_documents(const struct store *store, struct slice collection, uint64_t n) {
  const uint64_t total_n = store_count(store, collection);
  return total_n > 0 ? store_collection_bytes(store, collection) / total_n * smaller_of(n, total_n) : 0;
}

/* A null logs its whole document. The request does not say where the nulls are, so this assumes that many in
 * each collection that can get one. A delete can change only the collections that its token sees. */
static uint64_t log_bytes_of_actions(const struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  const struct reference_list references = references_all(replica_newest_references(x->replica));
  const uint64_t nulled_n = parameter_number(x, "nulled", 0);
  uint64_t bytes = (parameter_number(x, "cascaded", 0) + nulled_n) * WRITE_LOG_BYTES;
  struct slice counted = {0}; /* the references are sorted by their collection */
  for (size_t i = 0; i < references.n; i++) {
    const struct reference *r = references.at[i];
    if (r->on_delete != ON_DELETE_NULL || slice_equal(r->collection, counted) ||
        !access_sees(x, r->collection))
      continue;
    counted = r->collection;
    bytes += bytes_of_documents(store, r->collection, nulled_n);
  }
  return bytes;
}

static struct planned_change read_change(const struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  const bool is_patch = parameter_equals(x, "change", "patch");
  const bool is_drop = !is_patch && !parameter_equals(x, "change", "delete");
  const uint64_t total_n = store_count(store, x->collection);
  const uint64_t n = is_drop ? total_n : smaller_of(parameter_number(x, "documents", total_n), total_n);
  const uint64_t documents_bytes = bytes_of_documents(store, x->collection, n);
  struct planned_change change = {.log_bytes = is_drop ? 0 : n * WRITE_LOG_BYTES,
                                  .snapshot_bytes = replica_image_bytes(x->replica),
                                  .is_bulk = is_drop || n >= BULK_DOCUMENTS_MIN ||
                                             parameter_equals(x, "batch", "true")};
  if (is_patch) {
    const uint64_t growth_bytes = n * parameter_number(x, "patch_bytes", 0);
    change.log_bytes += documents_bytes + growth_bytes;
    change.snapshot_bytes += growth_bytes;
  } else {
    change.log_bytes += log_bytes_of_actions(x);
    change.snapshot_bytes = saturating_sub(change.snapshot_bytes, documents_bytes + n * IMAGE_RECORD_BYTES);
  }
  return change;
}

/* The response has no amounts, which would tell a limited token the size of other collections. */
enum api_action undo_forecast_get(struct exchange *x) {
  static const char *const kinds[] = {
      [SCHEMA_PLAIN] = "plain", [SCHEMA_STRICT] = "strict", [SCHEMA_TABLE] = "table"};
  const struct shortage shortage = find_shortage(x, read_change(x));
  const char *limit = NULL;
  if (x->view->measures == NULL || x->view->measures->history.seconds == 0)
    limit = "off";
  else if (shortage.disk_bytes > 0 || x->view->storage == STORAGE_FULL)
    limit = "disk";
  else if (shortage.exceeds_bound)
    limit = "bytes";

  const struct store_record *schema =
      store_get(replica_store(x->replica), slice_of(SCHEMAS_COLLECTION), x->collection);
  struct bytes body = {0};
  bytes_append_string(&body, "{");
  field_text(&body, "limited_by", limit);
  field_text(&body, "schema",
             schema != NULL ? kinds[stored_schema_parse(store_record_body(schema)).kind] : NULL);
  const struct reference_list references =
      references_to(replica_newest_references(x->replica), x->collection);
  bool has_hidden = false;
  for (size_t i = 0; i < references.n; i++) has_hidden |= !access_sees(x, references.at[i]->collection);
  if (references.n > 0) field_bool(&body, "referenced", true);
  if (has_hidden) field_bool(&body, "hidden_references", true);
  bytes_append_string(&body, "}");
  return respond_json(&x->response, 200, &body);
}
