#include "declarations/filling_room.h"

#include <inttypes.h>

#include "api/proposals.h"
#include "api/room.h"

enum {
  MIB = 1024 * 1024,
  REPLACED_SHARE = 16, /* a nearly full node keeps replaced versions in about this part of its memory */
};

static void init_requests(const struct api *api, void *requests) {
  (void)api;
  list_init(requests);
}

static struct list *requests_of(const struct exchange *x) {
  static const struct endpoint_state_type type = {.bytes = sizeof(struct list), .init = init_requests};
  return api_endpoint_state(x->api, &type);
}

void filling_request_add(struct filling_request *request, const struct exchange *x,
                         const struct inspection *inspection, const struct filling *filling) {
  request->inspection = inspection;
  request->filling = filling;
  list_append(requests_of(x), &request->link);
}

void filling_request_remove(struct filling_request *request) {
  if (list_is_linked(&request->link)) list_remove(&request->link);
}

bool filling_is_requested(const struct exchange *x, struct slice collection, struct slice text) {
  const struct list *requests = requests_of(x);
  LIST_FOR_EACH (struct filling_request, other, requests, link) {
    if (slice_equal(other->inspection->collection, collection) && slice_equal(other->inspection->text, text))
      return true;
  }
  return false;
}

static uint64_t rest_of(uint64_t bytes, const struct inspection *s, uint64_t filled_n) {
  if (filled_n >= s->incomplete_n) return 0;
  return bytes - bytes / s->incomplete_n * filled_n;
}

struct api_view filling_view(const struct exchange *x, const struct inspection *s, uint64_t filled_n) {
  struct api_view view = *x->view;
  const bool rest_fits = rest_of(s->growth.memory_bytes, s, filled_n) < view.unique_free_bytes;
  if (rest_fits && !view.memory_full && !view.drops_log) view.memory_short = NULL;
  return view;
}

/* Adds what the accepted fillings of other tables have yet to write. One of this table would be stopped. */
static void add_other_fillings(const struct exchange *x, struct slice collection,
                               struct store_growth *growth) {
  const struct list *requests = requests_of(x);
  LIST_FOR_EACH (struct filling_request, other, requests, link) {
    const struct inspection *s = other->inspection;
    if (s->stage != INSPECTION_ENDED || slice_equal(s->collection, collection)) continue;
    growth->data_bytes += rest_of(s->growth.data_bytes, s, other->filling->filled_n);
    growth->memory_bytes += rest_of(s->growth.memory_bytes, s, other->filling->filled_n);
    growth->log_bytes += rest_of(s->growth.log_bytes, s, other->filling->filled_n);
  }
}

bool filling_has_room(const struct exchange *x, const struct inspection *inspection, uint64_t schema_bytes,
                      bool continues, struct error *error) {
  struct store_growth growth = inspection->growth;
  growth.data_bytes += schema_bytes;
  add_other_fillings(x, inspection->collection, &growth);
  const struct api_view view = continues ? filling_view(x, inspection, 0) : *x->view;
  struct exchange judged = *x;
  judged.view = &view;
  if (!write_has_space(&judged, growth.data_bytes)) {
    write_explain_no_space(&judged, growth.data_bytes, error);
    return false;
  }
  const struct api_room *room = x->view->room;
  if (room == NULL) return true;

  /* Right after an interruption, the node still holds versions that the filling has replaced. */
  const uint64_t freed_bytes = unique_forecast_memory_bytes(&inspection->forecast) +
                               (continues ? view.memory_limit_bytes / REPLACED_SHARE : 0);
  const struct api_shortage memory = room->memory_shortage(x->view->node, &growth, freed_bytes);
  if (memory.bytes > 0)
    return error_set(error, PROBLEM_STORE_FULL,
                     "The completed documents would need about %" PRIu64
                     " MiB more memory, which %s does not have. Delete documents, use shorter defaults, or "
                     "give the process more memory: about %" PRIu64 " MiB.",
                     growth.memory_bytes / MIB + 1, memory.node_name, memory.bytes / MIB + 1);

  const struct api_shortage disk = room->disk_shortage(x->view->node, &growth, inspection->collection);
  if (disk.bytes > 0)
    return error_set(
        error, PROBLEM_DISK_FULL,
        "The backfill would write about %" PRIu64
        " MiB to the log, and the disk of %s has no space for that, or for the snapshots that would "
        "replace it. Add %" PRIu64 " MiB of disk space, or delete documents.",
        growth.log_bytes / MIB + 1, disk.node_name, disk.bytes / MIB + 1);
  return true;
}

bool filling_must_pause(const struct exchange *x) {
  return x->view->room != NULL && x->view->room->is_making_room(x->view->node);
}
