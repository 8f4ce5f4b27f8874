/* Keeps the $has of a change by filter (change.h) true until a batch is in the log. A write's condition
 * covers only its own document, so a member who books after the scan would be deleted all the same.
 *
 * A batch is confirmed in the step of its proposal, as a transaction's checks are (footprint.h):
 *
 * - While no entry since the scan's view writes to a related collection, the scan's matches are *trusted*.
 * - After such an entry, each batch evaluates its candidates again, on a view of its own. It is confirmed if
 *   no later entry concerns the ids that it has looked up. Otherwise it starts again with half as many.
 *
 * The filter has one run (relation/run.h) at a time. So the change collects the matches of a view first, and
 * writes all of them before the next scan. reads/related_change.h says which $has a change may have. */
#include "writes/change.h"

#include "base/memory.h"
#include "base/node.h"
#include "reads/related.h"
#include "writes/footprint.h"

#include <stdlib.h>

enum {
  CONFLICTS_MAX = 32,                   /* in a row; the first ten may only halve the batch */
  FOLLOWED_UNITS = 4 * NODE_TURN_UNITS, /* more than the largest entry takes */
};

struct change_related {
  /* The change's filter, as a read of no collection. The writes' own conditions cover the candidates. */
  struct named_read read;
  bool trusts_scan;
  struct store_view *view;    /* of the batch's run; owned; NULL until a candidate is evaluated */
  struct footprint footprint; /* of the trusted scan, or else of that run */
  uint64_t blocking_index;    /* the next batch begins when this entry is applied */
  unsigned conflicts_n;       /* since the last batch that was confirmed */
};

static struct relations *parts_of(const struct change_job *c) {
  return c->related->read.listing->relations;
}

static bool confirm_deletion(struct bulk_delete *d, struct exchange *x) {
  return change_confirm_batch(x, CONTAINER_OF(d, struct change_job, deletion));
}

void change_use_related(struct change_job *c, struct list_parameters *listing) {
  c->related = memory_zalloc(sizeof *c->related);
  c->related->read = (struct named_read){.collection = slice_of(""), .listing = listing};
  c->deletion.confirms = confirm_deletion;
}

void change_close_related(struct replica *replica, struct change_job *c) {
  if (c->related == NULL) return;
  change_forget_evaluations(replica, c);
  footprint_close(&c->related->footprint);
  free(c->related);
  c->related = NULL;
}

size_t change_related_memory_bytes(const struct change_job *c) {
  if (c->related == NULL) return 0;
  return sizeof *c->related + footprint_memory_bytes(&c->related->footprint) +
         relations_run_bytes(parts_of(c));
}

/* ---- Runs ---- */

static void end_batch_run(struct replica *replica, struct change_job *c) {
  struct change_related *r = c->related;
  if (r->view == NULL) return;
  if (!r->trusts_scan) footprint_close(&r->footprint);
  relations_end(parts_of(c));
  job_free_store_view(replica, r->view);
  r->view = NULL;
}

void change_forget_evaluations(struct replica *replica, struct change_job *c) {
  if (c->related == NULL || c->related->view == NULL) return;
  end_batch_run(replica, c);
  writer_restart(&c->writer);
}

void change_begin_scan_run(struct exchange *x, struct change_job *c, struct store_view *view) {
  if (c->related == NULL) return;
  assert(c->writer.n == 0);
  end_batch_run(x->replica, c);
  related_begin(c->related->read.listing, x, view,
                &(struct reading){.disabled_plans = x->api->disabled_plans});
}

void change_end_scan_run(struct change_job *c) {
  if (c->related != NULL) relations_end(parts_of(c));
}

void change_begin_trust(struct exchange *x, struct change_job *c) {
  struct change_related *r = c->related;
  if (r == NULL) return;
  assert(r->view == NULL && c->matches.n == 0);
  footprint_close(&r->footprint);
  footprint_open(&r->footprint, x, NULL);
  for (size_t i = 1; i < parts_of(c)->n; i++)
    footprint_add_collection(&r->footprint, part_collection(parts_of(c)->parts[i]));
  r->trusts_scan = true;
}

enum scan_result change_scan_next(struct exchange *x, struct change_job *c, size_t *budget) {
  if (c->related == NULL) return scan_next(&c->scan, budget);
  const struct list_parameters *listing = c->related->read.listing;
  related_resume(listing, x);
  if (!scan_plan(&c->scan, budget)) return SCAN_MORE;

  /* A $has may start the scan again with a better plan, but only until a match has been taken. */
  bool has_restarted;
  const enum scan_result found = c->scan.report.given > 0
                                     ? scan_next(&c->scan, budget)
                                     : relations_scan_page(parts_of(c), &c->scan, &has_restarted, budget);
  if (found == SCAN_END) related_count_work(listing, x);
  return found;
}

bool change_prepare_evaluation(struct exchange *x, struct change_job *c) {
  struct change_related *r = c->related;
  if (r == NULL) return true;
  assert(!c->is_scanning);
  if (r->view == NULL) {
    if (store_hides_indexes(replica_store(x->replica))) return false;
    r->view = store_view_take_documents(replica_store(x->replica));

    /* Without estimates, a $has looks up only the batch's ids. If it collected all, any write would conflict.
     */
    const struct reading reading = {.disabled_plans = x->api->disabled_plans | NO_ESTIMATES,
                                    .is_for_checks = true};
    related_begin(r->read.listing, x, r->view, &reading);
    if (!r->trusts_scan) {
      footprint_open(&r->footprint, x, r->view);
      footprint_add_read(&r->footprint, &r->read);
    }
  }
  related_resume(r->read.listing, x);
  return true;
}

void change_keep_log(struct replica *replica, const struct change_job *c) {
  if (c->related != NULL && c->related->view != NULL)
    replica_keep_entries_after(replica, c->related->footprint.log.index);
}

/* ---- Confirming ---- */

/* Returns the first entry that may change what the footprint has read, or 0. Following cannot pause, since it
 * must end in the step of the proposal. So too long a log counts as a conflict with its last entry. */
static uint64_t find_conflict(struct exchange *x, struct footprint *f) {
  size_t allowance = FOLLOWED_UNITS;
  const bool is_done = footprint_follow(f, x, true, &allowance);
  x->call->units += FOLLOWED_UNITS - allowance;
  return is_done ? f->conflict_index : replica_last_proposal(x->replica);
}

bool change_trusts_matches(const struct change_job *c) {
  return c->related == NULL || c->related->trusts_scan;
}

bool change_confirm_batch(struct exchange *x, struct change_job *c) {
  struct change_related *r = c->related;
  if (r == NULL) return true;
  assert(r->trusts_scan || r->view != NULL);
  if (!r->trusts_scan) {
    related_resume(r->read.listing, x);
    related_count_work(r->read.listing, x);
    relations_freeze(parts_of(c));
  }
  r->blocking_index = find_conflict(x, &r->footprint);
  end_batch_run(x->replica, c);
  if (r->blocking_index == 0) {
    r->conflicts_n = 0;
    c->cut_n = 0;
    return true;
  }

  /* The write that ends the trust may concern no candidate, so it does not count against the batch. */
  if (!r->trusts_scan) {
    r->conflicts_n++;
    c->cut_n = c->writer.ready_n > 1 ? c->writer.ready_n / 2 : 1;
  }
  r->trusts_scan = false;
  footprint_close(&r->footprint);
  writer_restart(&c->writer);
  return false;
}

void change_skip_own_entries(const struct exchange *x, struct change_job *c) {
  /* Only the actions of references can reach a related collection. */
  if (c->related != NULL && c->related->trusts_scan && !change_deletes_parents(x, c))
    footprint_skip_proposals(&c->related->footprint, x);
}

bool change_is_blocked(const struct exchange *x, const struct change_job *c) {
  return c->related != NULL && replica_applied(x->replica) <
                                   smaller_of(c->related->blocking_index, replica_last_proposal(x->replica));
}

bool change_may_try_again(const struct change_job *c, struct error *error) {
  return c->related == NULL || c->related->conflicts_n < CONFLICTS_MAX ||
         error_set(error, PROBLEM_WRITE_CONFLICT,
                   "Other writes kept changing the documents that $has reads. Send the change again when "
                   "they have ended, or leave their documents out with a filter.");
}
