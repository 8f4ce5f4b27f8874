#include "endpoints/index_advice.h"

#include <xxhash.h>

#include "api/call.h"
#include "api/job.h"
#include "base/hash_table.h"
#include "query/sample.h"
#include "store/account.h"

/* All but the last are numbers of examined documents, as scan_work_in_documents() counts them. */
enum {
  LIST_MIN = 100,                /* a list with fewer gets no advice for its shape */
  LOOKUP_INTERVAL = 1000,        /* a scan that is under way looks at its shape so often */
  FIRST_ADVICE = 32 * 1024,      /* of a shape before its first advice; a smaller collection counts whole */
  RENEWAL = 256 * 1024,          /* before the second; this doubles each time, ... */
  RENEWAL_MAX = 8 * 1024 * 1024, /* ... up to here */
  SLOW_LIST = 1024 * 1024,       /* a list with so many gets its own advice */
  /* Ever new shapes must not keep a node busy with advice. Each sampled document is a debt that so many
   * examined ones pay back. */
  DEBT_PER_SAMPLED = 512,
  DEBT_MAX = 32 * SAMPLE_DOCUMENTS_MAX * DEBT_PER_SAMPLED,
  SHAPES_MAX = 512, /* then all are forgotten */
};

struct advised_shape {
  uint64_t hash;     /* from key_of_shape() */
  uint64_t examined; /* since the last advice */
  uint64_t renewal;  /* new advice is due at so many; 0: there was none yet */
  struct advice advice;
};

struct advised_shapes {
  struct hash_table all;
  uint64_t debt;
  size_t working_n; /* all advisors that are not done, also those for a single list */
};

static void close_shapes(void *shapes) {
  hash_table_close(&((struct advised_shapes *)shapes)->all);
}

static const struct endpoint_state_type shapes_type = {sizeof(struct advised_shapes), NULL, close_shapes};

/* Advice takes only memory that the build of an index could take. Without that, none would be advised. */
static uint64_t free_bytes(const struct exchange *x) {
  return store_account_left_bytes(replica_store(x->replica), MEMORY_FOR_BUILDS);
}

static void give_up_without_memory(const struct exchange *x, const struct scan *scan) {
  if (free_bytes(x) == 0) advisor_give_up(scan->advisor);
}

/* Returns false if the node or the request has no room for an advisor. */
static bool begin_advisor(const struct exchange *x, struct scan *scan) {
  struct advised_shapes *shapes = api_endpoint_state(x->api, &shapes_type);
  /* The request's bytes are those of its last step. The scan may have grown since. */
  const uint64_t request_bytes = api_call_bytes(x->call) + scan_memory_bytes(scan);
  if ((shapes->working_n + 1) * (uint64_t)SAMPLE_MEMORY_BYTES_MAX > free_bytes(x) ||
      request_bytes + SAMPLE_MEMORY_BYTES_MAX > job_bytes_max(x))
    return false;
  const bool has_high_limits = replica_protocol_version(x->replica) >= PROTOCOL_MORE_INDEXES;
  const struct advisor_options options = {.sample_documents_max = SAMPLE_DOCUMENTS_MAX,
                                          .indexes_max = has_high_limits ? STORE_INDEXES_OF_ONE_MAX
                                                                         : STORE_OLD_INDEXES_OF_ONE_MAX,
                                          .seed = x->api->secret,
                                          .working_n = &shapes->working_n};
  scan->advisor = advisor_new(scan, replica_store(x->replica), &options);
  return true;
}

bool index_advice_make(const struct exchange *x, struct scan *scan, size_t *budget) {
  if (!scan_may_need_index(scan)) return true;
  if (scan->advisor == NULL && !begin_advisor(x, scan)) return true;
  give_up_without_memory(x, scan);
  return advisor_step(scan->advisor, budget);
}

struct advice index_advice_of(const struct exchange *x, const struct scan *scan) {
  return scan->advisor != NULL && advisor_is_done(scan->advisor) && scan_may_need_index(scan)
             ? advisor_result(scan->advisor, replica_store(x->replica))
             : (struct advice){0};
}

/* ---- The advice for shapes ---- */

static uint64_t magnitude(uint64_t n) {
  return (uint64_t)(64 - __builtin_clzll(n | 1)) / 2;
}

/* The key has all that the advice depends on, except the values of the filters. With the token's name, no
 * client learns anything of another's lists. */
static uint64_t key_of_shape(const struct exchange *x, const struct scan *scan) {
  const struct scan_goal *goal = &scan->plan.goal;
  const uint64_t numbers[] = {goal->counts, goal->only_counts, magnitude(goal->first),
                              magnitude(store_view_count(scan->view, scan->collection))};
  const struct slice texts[] = {scan->collection, slice_of(x->call->usage.list->query),
                                slice_of(x->call->grant->name)};
  struct store_index index;
  uint64_t key = api_keyed_hash(x->api, numbers, sizeof numbers);
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    key = XXH3_64bits_withSeed(texts[i].at, texts[i].n, key);
  for (size_t i = 0; store_collection_index_at(replica_store(x->replica), scan->collection, i, &index); i++)
    key = XXH3_64bits_withSeed(index.member.at, index.member.n, key + index.has_caseless_order);
  return key | 1;
}

static struct advised_shape *find_shape(struct advised_shapes *shapes, uint64_t key) {
  if (shapes->all.n == SHAPES_MAX) hash_table_close(&shapes->all);
  return hash_table_find_or_add(&shapes->all, key, HASH_LAYOUT(struct advised_shape));
}

static void give_to_list(const struct exchange *x, const struct advice *advice) {
  struct listed_shape *list = x->call->usage.list;
  memcpy(list->index, advice->name, sizeof list->index);
  list->needs_caseless_order = advice->is_caseless;
}

static void keep_result(const struct exchange *x, struct scan *scan) {
  struct advised_shape *shape =
      find_shape(api_endpoint_state(x->api, &shapes_type), scan->reported.shape_key);
  shape->advice = advisor_result(scan->advisor, replica_store(x->replica));
  shape->examined = 0;
  shape->renewal = shape->renewal == 0 ? RENEWAL : smaller_of(2 * shape->renewal, RENEWAL_MAX);
  scan->reported.shape_key = 0;
  give_to_list(x, &shape->advice);
}

void index_advice_follow(const struct exchange *x, struct scan *scan, bool waits) {
  if (scan->advisor != NULL) {
    give_up_without_memory(x, scan);
    if (scan->reported.shape_key != 0 && advisor_is_done(scan->advisor)) keep_result(x, scan);
    return;
  }
  const uint64_t all = scan_work_in_documents(scan), before = scan->reported.advised, examined = all - before;
  const bool has_ended = scan->stage == SCAN_IS_OVER;
  if (all < LIST_MIN || !scan_may_need_index(scan)) return;
  if (!waits && before > 0 && examined < (has_ended ? 1 : LOOKUP_INTERVAL)) return;
  struct advised_shapes *shapes = api_endpoint_state(x->api, &shapes_type);
  const uint64_t key = key_of_shape(x, scan), documents = store_view_count(scan->view, scan->collection);
  struct advised_shape *shape = find_shape(shapes, key);
  scan->reported.advised = all;
  shape->examined += examined;
  shapes->debt -= smaller_of(shapes->debt, examined);
  give_to_list(x, &shape->advice);

  const uint64_t due = shape->renewal != 0 ? shape->renewal : smaller_of(documents, FIRST_ADVICE);
  if (shape->examined < due && all < SLOW_LIST) return;
  if ((has_ended && !waits) || shapes->working_n > 0 || shapes->debt > DEBT_MAX) return;
  if (!begin_advisor(x, scan)) return;
  shapes->debt += DEBT_PER_SAMPLED * smaller_of(documents, SAMPLE_DOCUMENTS_MAX);
  scan->reported.shape_key = key;
}
