/* Deletes the matches of a bulk delete together with their actions, or counts them for a dry run.
 *
 * Each match is atomic. Neighbouring matches share a transaction as long as they pass together. Otherwise
 * their number is halved, so a refusal is always about the first match, and those before it are done. A dry
 * run takes the same steps, and remembers the documents that it would have deleted. */
#ifndef CORACLE_WRITES_BULK_DELETE_H
#define CORACLE_WRITES_BULK_DELETE_H

#include "references/integrity.h"
#include "writes/writer.h"

struct action_count {
  struct bytes collection; /* owned */
  enum target_fate fate;
  uint64_t n;
};

struct action_counts {
  ARRAY_OF(struct action_count) all;
};

/* The caller sets the first four fields, and zeroes the others. */
struct bulk_delete {
  bool allows_parts; /* atomic=false */
  bool is_dry_run;
  bool spares_own_collection; /* a cascade that would delete more of the matches' collection refuses */
  /* If set, it is asked in the step of each proposal, also in a dry run. False gives the entry up. */
  bool (*confirms)(struct bulk_delete *, struct exchange *);

  struct integrity integrity;
  /* the first writes of the batch, while their entry is under way; else empty */
  ARRAY_OF(struct command) matches;
  unsigned halvings; /* of the number of matches that share an entry */
  bool has_needed_parts;
  struct hash_table deleted; /* of struct ignored_document: what the dry run has deleted */
  struct action_counts counts;
};

static inline bool bulk_delete_is_under_way(const struct bulk_delete *d) {
  return d->matches.n > 0;
}
/* Returns true if the next entry would not take more matches than these. */
bool bulk_delete_has_enough(const struct bulk_delete *, size_t matches_n);

/* Begins an entry for the writer's first writes. */
void bulk_delete_begin_entry(struct bulk_delete *, const struct bulk_writer *);
/* Continues to prepare that entry. After INTEGRITY_HOLDS it is proposed, unless this is a dry run. If it is
 * no longer under way, the writer has been restarted. */
enum integrity_verdict bulk_delete_step(struct bulk_delete *, struct bulk_writer *, struct exchange *,
                                        size_t *budget, struct error *);
/* Counts the entry, which has taken effect. Returns the number of matches that it has deleted. */
size_t bulk_delete_finish_entry(struct bulk_delete *, const struct exchange *);
/* For a replay: counts the encoded operations that follow the matches in a log entry. */
void bulk_delete_count_logged_actions(struct bulk_delete *, struct slice actions);
/* Forgets an entry that has not taken effect. */
void bulk_delete_abandon_entry(struct bulk_delete *, struct replica *);

/* Makes the dry run's references ignore a stored document from now on. */
void bulk_delete_ignore(struct bulk_delete *, const struct api *, struct slice collection, struct slice id);
/* Returns true if the dry run has deleted this document already, or ignores it. */
bool bulk_delete_has_counted(const struct bulk_delete *, const struct exchange *, struct slice collection,
                             struct slice id);
/* Appends the fields "cascaded" and "nulled", as far as they apply. The second function adds "dry_run" and
 * "too_large". */
void bulk_delete_append_counts(const struct bulk_delete *, struct bytes *out);
void bulk_delete_append_fields(const struct bulk_delete *, struct bytes *out);
/* Appends the counts of the actions, with those of the entry that is being proposed. Each is 1 byte that is
 * 1 for nulls and 0 for cascades, the collection behind a length of 1 byte, and a number in 8 bytes. */
void bulk_delete_write_counts(const struct bulk_delete *, struct bytes *out);
/* Adds such counts of an earlier attempt. */
void bulk_delete_read_counts(struct bulk_delete *, struct slice counts);
size_t bulk_delete_memory_bytes(const struct bulk_delete *);
void bulk_delete_close(struct bulk_delete *, struct replica *);

#endif
