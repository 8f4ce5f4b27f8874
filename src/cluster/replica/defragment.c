/* Decides when the store moves its records out of sparse slabs (store/defragment.h).
 *
 * Views keep the old copies of moved records. When these have used up a reserve, and at its end, a pass waits
 * until the views of that moment are freed. It ignores later views, so steady lists only slow it down. */
#include "replica/internal.h"

#include "base/simulated.h"
#include "store/field_index.h"

enum {
  LOOK_MS = 100,
  CALM_MS = 500,               /* a change is under way if the free bytes grow within this time ... */
  GROWTH_SHARE = 16,           /* ... by this share, which even an endless one does only for eight seconds */
  FUTILE_PASS_PAUSE_MS = 5000, /* slow clients may hold the last records of the draining slabs */
  RESERVE_BYTES_MIN = 1024 * 1024,
  RESERVE_BYTES_MAX = 16 * 1024 * 1024,
  RESERVE_SHARE = 8, /* of the memory that is free before writes are rejected */
};

/* Whether memory is about to be freed anyway, or lies where a pass cannot free it: in a second store, or in
 * the copy that an index is built from. A start builds no index before it has applied its log. */
static bool must_wait(const struct replica *r) {
  const bool is_starting = r->applied < r->restored_index && replica_is_behind(r);
  return store_has_marked_views(r->store) || store_is_busy(r->store) || r->snapshots.incoming != NULL ||
         r->snapshots.retired_stores.n > 0 || (!is_starting && store_count_index_builds(r->store) > 0);
}

/* A pass during a large change would move documents that are about to go, and another would have to follow.
 */
static bool awaits_end_of_change(struct replica *r) {
  struct defragmenter *d = &r->defragmenter;
  const uint64_t free_bytes = slab_resident_free_bytes();
  const bool has_grown = free_bytes > d->free_bytes + d->free_bytes / GROWTH_SHARE;
  if (has_grown) d->calm_ms = r->now_ms + CALM_MS;
  if (has_grown || free_bytes < d->free_bytes) d->free_bytes = free_bytes;
  return r->now_ms < d->calm_ms && !r->limits.is_short;
}

size_t defragment_step(struct replica *r, size_t operations) {
  struct defragmenter *d = &r->defragmenter;
  const uint64_t reserve_bytes =
      smaller_of(RESERVE_BYTES_MIN + store_account(r->store)->left[MEMORY_FOR_BUILDS] / RESERVE_SHARE,
                 RESERVE_BYTES_MAX);
  if (!d->is_running && r->now_ms >= d->next_look_ms) {
    d->next_look_ms = r->now_ms + LOOK_MS;
    d->mover.moved = d->kept_bytes = 0;
    /* Entries do not move, but newer ones soon replace them. */
    slab_drain_sparse(SLAB_LOG, reserve_bytes, r->limits.is_short);
    d->is_running = !awaits_end_of_change(r) && !must_wait(r) &&
                    slab_drain_sparse(SLAB_DOCUMENTS, reserve_bytes, r->limits.is_short);
  }
  d->has_work = d->is_running && !must_wait(r);
  if (!d->has_work) return 0;

  const uint64_t left_bytes = reserve_bytes - smaller_of(reserve_bytes, d->kept_bytes);
  const uint64_t moved_before = d->mover.moved;
  const struct defragment_result step = store_defragment_step(r->store, &d->mover, operations, left_bytes);
  r->moved_n += d->mover.moved - moved_before;
  d->has_work = step.work > 0;
  RARE_IF(step.kept_bytes > 0, "a view keeps records that have moved");
  d->kept_bytes += step.kept_bytes;
  if (step.ends_pass || d->kept_bytes >= reserve_bytes) {
    store_mark_views(r->store);
    d->kept_bytes = 0;
  }
  if (step.ends_pass) {
    d->is_running = false;
    d->next_look_ms = r->now_ms + (d->mover.moved > 0 ? LOOK_MS : FUTILE_PASS_PAUSE_MS);
  }
  return step.work;
}

uint64_t replica_moved_count(const struct replica *r) {
  return r->moved_n;
}

bool defragment_is_hindered_by_views(const struct replica *r) {
  return r->defragmenter.is_running || store_has_marked_views(r->store);
}
