#include "api/zones.h"

#include "api/job.h"

static void init_waiting(const struct api *api, void *list) {
  (void)api;
  list_init(list);
}

static struct list *waiting_requests(struct api *api) {
  static const struct endpoint_state_type type = {.bytes = sizeof(struct list), .init = init_waiting};
  return api_endpoint_state(api, &type);
}

bool zone_request_step(struct zone_request *request, struct api *api, struct job *job, const char *name) {
  if (request->name != NULL) return !list_is_linked(&request->link);
  request->name = name;
  request->job = job;
  list_append(waiting_requests(api), &request->link);
  return false;
}

void zone_request_close(struct zone_request *request) {
  if (list_is_linked(&request->link)) list_remove(&request->link);
  bytes_close(&request->file);
}

const char *api_wanted_zone(struct api *api) {
  const struct zone_request *oldest = LIST_ITEM(list_first(waiting_requests(api)), struct zone_request, link);
  return oldest != NULL ? oldest->name : NULL;
}

void api_deliver_zone(struct api *api, const char *name, struct slice file) {
  struct list *waiting = waiting_requests(api);
  for (struct list_link *link = list_first(waiting); link != NULL;) {
    struct zone_request *request = CONTAINER_OF(link, struct zone_request, link);
    link = list_next(waiting, link);
    if (strcmp(request->name, name) != 0) continue;
    list_remove(&request->link);
    bytes_append_slice(&request->file, file);
    job_wake(api, request->job);
  }
}
