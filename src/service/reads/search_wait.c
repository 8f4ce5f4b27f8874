#include "reads/search_wait.h"

#include <stdlib.h>

#include "api/reads.h"
#include "base/memory.h"
#include "store/search.h"

enum search_readiness search_check_index(const struct exchange *x, struct slice collection,
                                         uint64_t deadline_ms, struct error *error) {
  const struct store *store = replica_store(x->replica);
  const struct search_status status = store_search_status(store, collection);
  switch (status.state) {
  case SEARCH_READY:
    return SEARCH_MAY_RUN;
  case SEARCH_BUILDING:
    if (x->view->now_ms < deadline_ms) return SEARCH_MUST_WAIT;
    error_set(error, PROBLEM_NOT_READY,
              "This node is still building the search index, and has %s of %s documents. Try again, wait "
              "longer with wait_ms, or ask another node.",
              GROUPED(status.documents), GROUPED(store_count(store, collection)));
    break;
  case SEARCH_LACKS_MEMORY:
    error_set(error, PROBLEM_NOT_READY,
              "This node has too little memory for the search index, and builds it when there is room. Ask "
              "another node, add memory, delete documents, or declare fewer fields.");
    break;
  case SEARCH_UNSUPPORTED:
    error_set(error, PROBLEM_NOT_READY,
              "This node's libstemmer lacks the language of the search. Ask another node, install the same "
              "build on all nodes, or declare another language.");
    break;
  case SEARCH_UNDECLARED:
    error_set(
        error, PROBLEM_INVALID_PARAMETER,
        "The parameter match needs a declared search. Send PUT /v1/collections/%.*s/search/current with "
        "a body such as {\"fields\":{\"title\":3,\"body\":1},\"language\":\"english\"}. To filter by a "
        "field of that name, write match:eq=VALUE.",
        (int)collection.n, collection.at);
    break;
  }
  return SEARCH_IS_REFUSED;
}

enum api_action search_pause(struct exchange *x, struct job *job) {
  enum { PAUSE_MS = 20 };
  x->call->job_kind = JOB_UNLIMITED;
  x->call->has_awaited_search = true;
  return job_await_next_entry(x, job, PAUSE_MS);
}

enum api_action search_end_pause(struct exchange *x, struct job *job, struct replica_result *result) {
  (void)job;
  if (result->verdict == REPLICA_READABLE || result->verdict == REPLICA_TOO_LATE) return API_WORKING;
  return job_respond_read_failed(x, result->verdict);
}

bool search_check_scan(const struct scan *scan, struct error *error) {
  return scan->report.search_pin == NULL || !search_pin_is_lost(scan->report.search_pin) ||
         error_set(error, PROBLEM_NOT_READY,
                   "This node has discarded the search index while this search waited for it: memory ran "
                   "out, or the collection or its search was replaced. Try again.");
}

bool search_require_scan(struct exchange *x, const struct scan *scan) {
  struct error error;
  if (search_check_scan(scan, &error)) return true;
  job_fail_response(x, &error);
  return false;
}

/* ---- A GET ---- */

struct waiting_get {
  struct job job;
  struct bytes collection; /* owned */
  uint64_t deadline_ms;
};

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  enum { CHECK_UNITS = 256 };
  const struct waiting_get *get = CONTAINER_OF(job, struct waiting_get, job);
  const struct slice collection = slice_of_bytes(&get->collection);
  struct error error;
  budget_spend(budget, CHECK_UNITS);
  /* The endpoint decides about any other state, since the store may have been dropped for a snapshot. */
  if (store_search_status(replica_store(x->replica), collection).state != SEARCH_BUILDING) {
    job_close(x->replica, x->call);
    return read_run_again(x);
  }
  if (search_check_index(x, collection, get->deadline_ms, &error) == SEARCH_MUST_WAIT)
    return search_pause(x, job);
  return respond_error(&x->response, &error);
}

static void release(struct job *job) {
  struct waiting_get *get = CONTAINER_OF(job, struct waiting_get, job);
  bytes_close(&get->collection);
  free(get);
}

bool search_require_index(struct exchange *x, enum api_action *action) {
  static const struct job_type type = {step, search_end_pause, release};
  const uint64_t deadline_ms = x->view->now_ms + x->consistency.wait_ms;
  struct error error;
  const enum search_readiness readiness = search_check_index(x, x->collection, deadline_ms, &error);
  if (readiness == SEARCH_IS_REFUSED) *action = respond_error(&x->response, &error);
  if (readiness == SEARCH_MUST_WAIT) {
    struct waiting_get *get = memory_zalloc(sizeof *get);
    bytes_append_slice(&get->collection, x->collection);
    get->deadline_ms = deadline_ms;
    *action = job_begin(x, &get->job, &type);
  }
  return readiness == SEARCH_MAY_RUN;
}
