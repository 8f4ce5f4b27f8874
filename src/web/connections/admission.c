/* Decides, before each step of a job, whether the job runs or waits. The rules are the same for a client's
 * own request and for one that a follower has forwarded.
 *
 * Job slots. A node runs a limited number of jobs of each kind. A scan gets its first slice without a slot,
 * so a cheap list never waits for costly ones. A read that waits for a slot holds no view.
 *
 * Memory. All jobs run while half of the memory for clients (accounts.c) is free. Beyond that, large jobs run
 * one at a time. Beyond three quarters, a job waits if its token's other requests are about to free memory.
 * A write waits for other writes from half on, since the log, the disk and each follower get a copy of them.
 * Large writes also wait for a snapshot when the node's memory is nearly short. They would lengthen the log
 * faster than the snapshot is written. A snapshot never waits for a job.
 *
 * The memory for clients has a minimum, which a small and full node does not have. So a large read gets 503
 * before a step for which the node's free memory may not suffice.
 *
 * No wait can deadlock. A job waits only for memory of jobs that do not wait here. One that has asked for a
 * latch was admitted before, and waits only for the large job, which loses that role when it stops running.
 *
 * Views. A job whose view keeps too many old documents and indexes in memory is ended (store/loans.h).
 *
 * Each token has its own queues. A request gets 503 if its queue is too long, or it has waited too long.
 *
 * A free slot goes to the token with the fewest running jobs. A token with less than a quarter of the slots
 * gets an extra one, until the node runs twice its limit. With the right to manage, it gets one even then. */
#include "connections/internal.h"

#include <inttypes.h>

enum {
  SMALL_JOB_BYTES = 128 * 1024,
  WASTED_UNITS_MAX = 64 * SLICE_UNITS, /* see needs_slot() */
  WASTED_PART = 16,
};

static const char overloaded[] =
    "This node is overloaded: too many long requests are waiting. This one had no effect; try "
    "again. `coracle top` shows what keeps the node busy.";

static const char too_full[] = "This node has too little free memory for this read at the moment. Try again, "
                               "ask for fewer documents, or give the node more memory.";

/* ---- Job slots ---- */

/* A token that has few slots gets one beyond the limit, since other tokens' exports may last for hours. */
static bool has_free_slot(const struct connections *c, const struct account *account, enum job_kind kind) {
  const size_t limit = smaller_of(kind == JOB_IMPORT ? IMPORTS_MAX : JOBS_OF_A_KIND_MAX, c->job_slots_max);
  if (c->job_slots_n[kind] < limit) return true;
  return 4 * account->job_slots_n[kind] < limit && (c->job_slots_n[kind] < 2 * limit || account->manages);
}

static void set_slot(struct connections *c, struct call *call, enum job_kind kind) {
  if (call->slot != JOB_UNLIMITED) {
    c->job_slots_n[call->slot]--;
    call->account->job_slots_n[call->slot]--;
  }
  call->slot = kind;
  if (kind == JOB_UNLIMITED) return;
  c->job_slots_n[kind]++;
  call->account->job_slots_n[kind]++;
}

/* The first slice of a scan is wasted if the scan must wait afterwards. Under overload that could take most
 * of the node's time, so a token may waste only a part of the work that its admitted jobs do. */
static bool needs_slot(const struct call *call) {
  if (!call_lacks_slot(call)) return false;
  return call->api.job_kind != JOB_SCAN || call->has_scanned ||
         call->account->wasted_units > WASTED_UNITS_MAX;
}

/* ---- Memory ---- */

static size_t free_bytes(const struct connections *c) {
  const size_t half = c->numbers.bytes_max / 2;
  return half - smaller_of(half, c->numbers.bytes + c->reserved_bytes);
}

/* The first step of a change takes a view, which keeps each document that is replaced while the change waits.
 * So it counts as large, and does not start before the large jobs of its token. */
static bool is_new_change(const struct call *call) {
  return call->api.job_kind == JOB_CHANGE && !list_is_linked(&call->admitted);
}

/* A job that streams has stopped growing, and may run for hours. So only its reservations count. */
static bool is_large(const struct connections *c, const struct call *call) {
  size_t bytes = call->api.reserved_bytes + call->api.wanted_bytes;
  if (bytes > c->reservation_bytes_max) return true;
  if (!call->api.streams) bytes += api_call_bytes(&call->api);
  return bytes > SMALL_JOB_BYTES || is_new_change(call);
}

/* A job that holds working memory goes on, to release it. */
static bool waits_for_snapshot(const struct connections *c, const struct call *call) {
  return c->awaits_snapshot && call->is_write && call->api.reserved_bytes == 0 &&
         call->bytes + call->api.wanted_bytes > SMALL_JOB_BYTES;
}

/* Returns true if the call will go on while `waiter` waits. Only imports wait for the client of an import. */
static bool is_under_way(const struct connections *c, const struct call *call, const struct call *waiter) {
  if (call_is_queued(call)) return waits_for_snapshot(c, call);
  if (call->state == CALL_STARVES && waiter->body_streams) return true;
  if (call->state == CALL_WORKS && client_first_call(call->client) == call) return true; /* when it is read */
  return list_is_linked(&call->runnable) || call_is_in(call, CALL_WAITING_STATES) || call->api.blocks_others;
}

/* Returns true if jobs under way and unread responses of the call's token hold much memory. Above the bound,
 * a large job waits for those of other tokens too. */
static bool others_will_free_memory(const struct connections *c, const struct call *call) {
  const size_t little = c->numbers.bytes_max / SMALL_ACCOUNT_PART;
  const bool counts_all_tokens = c->numbers.bytes > c->numbers.bytes_max && is_large(c, call);
  size_t bytes = call->account->output_bytes;
  if (call->client->account == call->account) bytes -= call->client->output_bytes;
  LIST_FOR_EACH (const struct call, other, &c->admitted, admitted) {
    if (bytes > little) break;
    if (!other->is_write && !accounts_are_nearly_full(c)) continue;
    const bool counts = other->account == call->account || counts_all_tokens;
    if (other != call && counts && is_under_way(c, other, call)) bytes += other->bytes;
  }
  return bytes > little;
}

/* Returns true if the call has the memory for its next step. It may become the large job for that. */
static bool take_memory(struct connections *c, struct call *call) {
  if (c->large_job == call) return true;
  if (waits_for_snapshot(c, call)) return false;
  const bool follows_large_jobs =
      is_new_change(call) && !list_is_empty(&call->account->queues[QUEUE_OF_LARGE_JOBS]);
  /* A small reservation that fits into the free memory needs no further check. */
  if (call->api.wanted_bytes < smaller_of(free_bytes(c), c->reservation_bytes_max) && !follows_large_jobs)
    return true;
  /* A call that has its memory and wants no more continues, so that it can release it. */
  if (call->api.reserved_bytes > 0 && call->api.wanted_bytes == 0) return true;
  /* Only one call at a time is the large job. */
  if (is_large(c, call) && c->large_job != NULL) return false;
  /* Waiting for memory helps only if other calls will free some, and do not wait for this one. */
  const bool is_short = call->is_write ? accounts_are_tight(c) : accounts_are_nearly_full(c);
  if (is_short && !call->api.blocks_others && others_will_free_memory(c, call)) return false;
  if (is_large(c, call)) c->large_job = call;
  return true;
}

static bool may_exhaust_memory(const struct connections *c, const struct call *call) {
  const size_t growth_bytes = api_call_growth_bytes(&call->api);
  return !call->is_write && !call->api.is_watching && call->bytes + growth_bytes > SMALL_JOB_BYTES &&
         c->numbers.bytes + growth_bytes > c->available_bytes;
}

size_t admission_largest_job_bytes(const struct connections *c) {
  size_t bytes = 0;
  LIST_FOR_EACH (const struct call, call, &c->admitted, admitted)
    if (call->bytes > bytes) bytes = call->bytes;
  return bytes;
}

/* ---- The queues ---- */

static struct call *first_in(const struct list *queue) {
  return list_is_empty(queue) ? NULL : CONTAINER_OF(list_first(queue), struct call, queued);
}

/* The oldest request goes first. If jobs took turns instead, all would hold their memory until the end. */
static void enqueue(struct connections *c, struct call *call, struct list *queue) {
  struct list_link *before = queue->ends.previous;
  while (before != &queue->ends && CONTAINER_OF(before, struct call, queued)->job_number > call->job_number)
    before = before->previous;
  list_insert_before(before->next, &call->queued);
  if (call->queued_ms == 0) call->queued_ms = c->outbox->now_ms;
  c->numbers.queued++;
}

void admission_dequeue(struct connections *c, struct call *call) {
  if (!call_is_queued(call)) return;
  list_remove(&call->queued);
  c->numbers.queued--;
}

static void end_wait(const struct connections *c, struct call *call) {
  if (call->queued_ms == 0) return;
  const uint64_t waited_us = (c->outbox->now_ms - call->queued_ms) * 1000;
  call->queued_us += waited_us;
  call->api.usage.waited_us += waited_us;
  call->queued_ms = 0;
}

static bool can_be_shed(const struct call *call) {
  return !call_has_begun(call) && api_job_has_no_effect(&call->api);
}

/* Answers with 503. This may free the call, and others of its connection. */
static void shed(struct connections *c, struct call *call, const char *detail) {
  assert(can_be_shed(call));
  end_wait(c, call);
  call->answer.n = 0;
  if (call->client->receiving == call) call->api.keep_alive = false;
  api_shed_job(c->api, c->view, c->replica, &call->api, detail, &call->answer);
  admission_release(c, call);
  call_complete(c, call);
}

static bool queue_is_too_long(const struct connections *c, const struct call *call) {
  const struct call *oldest = first_in(&call->account->queues[call->api.job_kind]);
  return oldest != NULL && c->outbox->now_ms - oldest->queued_ms >= QUEUE_TOO_LONG_MS;
}

/* Only one first slice overtakes for each slice of the token's admitted scans, so no job starves. */
bool admission_overtakes(const struct connections *c, const struct call *call) {
  if (!call_lacks_slot(call) || !queue_is_too_long(c, call)) return false;
  if (needs_slot(call)) return true;
  if (call->account->has_overtaken) return false;
  call->account->has_overtaken = true;
  return true;
}

static void wait_for_slot(struct connections *c, struct call *call) {
  struct list *queue = &call->account->queues[call->api.job_kind];
  assert(!call->api.blocks_others && !call_has_begun(call));
  if (call->has_scanned) call->account->wasted_units += SLICE_UNITS;
  if (queue_is_too_long(c, call) && can_be_shed(call)) {
    shed(c, call, overloaded);
    return;
  }
  api_postpone_job(c->api, c->view, c->replica, &call->api, call, &call->answer);
  accounts_count_call(c, call);
  admission_release(c, call);
  end_wait(c, call);
  enqueue(c, call, queue);
}

static void wait_for_memory(struct connections *c, struct call *call) {
  size_t queue = is_large(c, call) ? QUEUE_OF_LARGE_JOBS : QUEUE_OF_SMALL_JOBS;
  /* A job that a snapshot has interrupted continues first, or another would grow beside it. */
  if (waits_for_snapshot(c, call)) queue = QUEUE_FOR_SNAPSHOT;
  if (call->api.blocks_others) queue = QUEUE_OF_BLOCKING_JOBS;
  enqueue(c, call, &call->account->queues[queue]);
}

bool admission_begin_step(struct connections *c, struct call *call) {
  const enum job_kind kind = call->api.job_kind;
  assert(!call_is_queued(call));
  if (call->job_number == 0) call->job_number = ++c->jobs_begun;
  if (needs_slot(call)) {
    if (!list_is_empty(&call->account->queues[kind]) || !has_free_slot(c, call->account, kind)) {
      wait_for_slot(c, call);
      return false;
    }
    set_slot(c, call, kind);
  }
  if (!take_memory(c, call)) {
    wait_for_memory(c, call);
    return false;
  }
  if (may_exhaust_memory(c, call) && can_be_shed(call)) {
    shed(c, call, too_full);
    return false;
  }
  end_wait(c, call);
  if (!list_is_linked(&call->admitted)) list_append(&c->admitted, &call->admitted);
  call->api.wanted_bytes = 0;
  call->api.reservable_bytes = smaller_of(free_bytes(c) + SMALL_JOB_BYTES, c->reservation_bytes_max);
  if (c->large_job == call) call->api.reservable_bytes = SIZE_MAX;
  return true;
}

void admission_end_step(struct connections *c, struct call *call, size_t units) {
  if (call->slot == JOB_SCAN) {
    budget_spend(&call->account->wasted_units, units / WASTED_PART);
    call->account->has_overtaken = false;
  }
  call->has_scanned = call->api.job_kind == JOB_SCAN;
  if (call->slot != call->api.job_kind) set_slot(c, call, JOB_UNLIMITED);
  /* Thousands of requests may sleep until a change, and must not lengthen the list of admitted jobs. */
  if (call->state == CALL_IS_DONE || call->api.is_watching) admission_release(c, call);
}

void admission_release(struct connections *c, struct call *call) {
  admission_dequeue(c, call);
  unlink_if_linked(&call->admitted);
  set_slot(c, call, JOB_UNLIMITED);
  if (c->large_job == call) c->large_job = NULL;
  if (c->numbers.queued > 0) c->may_resume = true;
}

/* ---- Ending the waits ---- */

/* Returns the next call to get a slot: the first one of the token that has the fewest. */
static struct call *next_for_slot(const struct connections *c, enum job_kind kind) {
  struct call *next = NULL;
  LIST_FOR_EACH (const struct account, account, &c->accounts, link) {
    if (list_is_empty(&account->queues[kind]) || !has_free_slot(c, account, kind)) continue;
    if (next == NULL || account->job_slots_n[kind] < next->account->job_slots_n[kind])
      next = first_in(&account->queues[kind]);
  }
  return next;
}

/* Wakes only one call, because its step changes the free memory. Tokens take turns. */
static void resume_for_memory(struct connections *c) {
  LIST_FOR_EACH (struct account, account, &c->accounts, link) {
    for (size_t queue = QUEUE_OF_BLOCKING_JOBS; queue < QUEUES_N; queue++) {
      struct call *call = first_in(&account->queues[queue]);
      if (call == NULL || !take_memory(c, call)) continue;
      admission_dequeue(c, call);
      call_wake(c, call);
      list_remove(&account->link);
      list_append(&c->accounts, &account->link);
      c->may_resume = true;
      return;
    }
  }
}

void admission_resume(struct connections *c) {
  const struct call *large = c->large_job;
  if (large != NULL && (!list_is_linked(&large->runnable) || !is_large(c, large))) c->large_job = NULL;
  if (c->numbers.queued == 0) return;
  for (enum job_kind kind = JOB_SCAN; kind < JOB_KINDS_N; kind++) {
    for (struct call *call; (call = next_for_slot(c, kind)) != NULL;) {
      admission_dequeue(c, call);
      set_slot(c, call, kind);
      call_wake(c, call);
    }
  }
  resume_for_memory(c);
}

static struct call *find_overdue(const struct connections *c, const struct client *client) {
  LIST_FOR_EACH (struct call, call, &client->calls, link) {
    if (call_is_queued(call) && c->outbox->now_ms - call->queued_ms >= QUEUE_DEADLINE_MS && can_be_shed(call))
      return call;
  }
  return NULL;
}

void admission_check_deadline(struct connections *c, struct client *client) {
  for (struct call *call; c->numbers.queued > 0 && (call = find_overdue(c, client)) != NULL;)
    shed(c, call, overloaded);
}

bool admission_shed_newest(struct connections *c, const struct account *account) {
  for (size_t queue = QUEUES_N; queue-- > 0;) {
    struct list_link *last = list_last(&account->queues[queue]);
    if (last == NULL || !can_be_shed(CONTAINER_OF(last, struct call, queued))) continue;
    shed(c, CONTAINER_OF(last, struct call, queued), overloaded);
    return true;
  }
  return false;
}

/* ---- Old views ---- */

static void end_for_view(struct connections *c, struct call *call) {
  static const char detail[] =
      "This node is short of memory, and this request kept the old versions of too many documents that have "
      "changed since it began. It had no effect. Try again when there are fewer writes, ask for less, or "
      "give the node more memory.";
  if (can_be_shed(call) && call_is_in(call, CALL_JOB_STATES | STATE(CALL_WAITS)))
    shed(c, call, detail);
  else
    client_evict(c, call->client, detail);
}

void admission_end_costly_views(struct connections *c) {
  enum { ENDED_MAX = 8 }; /* one turn has time to look for so many */
  for (size_t i = 0; c->checks_views && i < ENDED_MAX; i++) {
    const struct costly_loan loan = api_find_costly_view(c->api, c->replica);
    struct call *call = loan.borrower;
    c->checks_views = call != NULL;
    if (call == NULL) return;
    const char *method, *pattern;
    api_call_get_route(&call->api, &method, &pattern);
    outbox_log(c->outbox, NODE_LOG_WARN,
               "memory is low: ending %s %s after %" PRIu64 " ms, because it keeps about %" PRIu64
               " KiB of outdated documents and indexes. Its client can try again when there are fewer "
               "writes; or add memory",
               method, pattern, (timing_now_us(c) - call->begun_us) / 1000, loan.bytes / 1024);
    end_for_view(c, call);
  }
}
