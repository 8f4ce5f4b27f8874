/* A *run* evaluates the parts of a read (relation/parts.h) on one view, in steps.
 *
 *     relations_begin(all, &options);
 *     ... scan the root's selection; its $has ask the run, and relations_narrow() improves its plan ...
 *     relations_add_row(all, record);                           // for all documents of the page, and then
 *     relations_write_row(all, &row, &out, &budget) ...         // for each
 *     relations_end(all);
 *
 * A part finds its documents by a *probe* for one id (probe.c), or by one *sweep* for all matches (sweep.c).
 * fetch.c chooses between them for a join, and has.c for a $has. In a transaction, the leader keeps a check's
 * run until it has compared the later writes with it (conflicts.c).
 *
 * Each part chooses its index once, and remembers its answers, so no work is quadratic. The results depend
 * neither on indexes nor on the size of the steps. */
#ifndef CORACLE_RELATION_RUN_H
#define CORACLE_RELATION_RUN_H

#include "query/groups.h"
#include "query/scan.h"
#include "relation/parts.h"

struct run_options {
  struct store_view *view; /* not owned */
  unsigned disabled_plans; /* see scan_goal.disabled */
  uint64_t spare_bytes;    /* for ids that only save time */
  uint64_t memory_bytes;   /* of the request; see groups_bytes_allowed() */
  bool streams;            /* rows are written without relations_add_row(), and may be any number */
  bool judges_writes;      /* relations_judge_write() will follow, so the run remembers all its lookups */
};

/* These accept NULL. A run that is under way ends first. Ending needs no view. */
void relations_begin(struct relations *, const struct run_options *);
void relations_end(struct relations *);
/* Call this in each turn before the run or the root's scan continues, since a node may replace its store. */
void relations_use_store(struct relations *, const struct store *);
uint64_t relations_examined(const struct relations *); /* documents of all parts but the root */
size_t relations_run_bytes(const struct relations *);
/* Returns why the results of the run are void, or NULL. Ask after each step, before any of them leaves. */
const char *relations_error(const struct relations *);

/* ---- The root's scan: has.c ---- */

enum narrowing {
  NARROWING_MORE,      /* the budget ran out; call again before the scan continues */
  NARROWING_NONE,      /* the scan may continue */
  NARROWING_RESTARTED, /* the scan begins again, and the caller drops its matches */
};
/* Collects the ids of each $has for which that costs less than the scan has cost, or will cost. If they are
 * few, the scan gets a new plan that starts from them. */
enum narrowing relations_narrow(struct relations *, struct scan *, size_t *budget);

/* ---- The root's scan, with all its restarts: root_scan.c ---- */

/* Replaces scan_next() for a page. If it sets *has_restarted, the caller drops its earlier matches. */
enum scan_result relations_scan_page(struct relations *, struct scan *, bool *has_restarted, size_t *budget);
/* An export calls this for each match that its offset skips. It may set the run's error. Accepts NULL. */
void relations_skip_row(struct relations *, const struct store_record *);
/* Adds all matches of a narrowed scan with a derivation to the groups. Returns true when that is done, or the
 * groups have an error. */
bool relations_scan_groups(struct relations *, struct scan *, struct groups *, size_t *budget);

/* ---- Documents with their joins: rows.c ---- */

void relations_add_row(struct relations *, const struct store_record *);

struct joined_row {
  const struct store_record *record;
  float score;           /* for with_score */
  uint64_t expires_in_s; /* for with_expiry */
  size_t out_bytes_max;
  /* Unless it is NULL, this gets the id and revision of each document, and each derived value, for an
   * etag. */
  struct bytes *versions;
};
enum row_result {
  ROW_MORE, /* call again with the same row and output */
  ROW_WRITTEN,
  /* No further row may follow these two. */
  ROW_TOO_MANY, /* with the earlier rows, it exceeds RELATION_DOCUMENTS_MAX */
  ROW_TOO_LONG, /* the output exceeds out_bytes_max */
};
enum row_result relations_write_row(struct relations *, const struct joined_row *, struct bytes *out,
                                    size_t *budget);

/* ---- Afterwards ---- */

struct part_report {
  const char *method;         /* "ids", "index", "scan" or "walk"; "none" if nothing has needed the part */
  struct slice index;         /* of its lookups, or empty; the view owns it */
  struct slice scanned_index; /* of its scan, likewise */
  uint64_t lookups, examined; /* numbers of ids and of documents */
  bool has_collected;         /* a $has has collected all related ids */
};
struct part_report part_report(const struct part *);
/* Appends the name of an index that would serve the part better, if any, and returns its collection. */
struct slice part_advise_index(const struct part *, struct bytes *name);
/* Appends a sentence without its full stop, which says to declare the first such index of any part. */
void relations_advise_index(const struct relations *, struct bytes *advice);

/* A write after the view. A missing version is empty. */
struct judged_write {
  struct slice collection, id, old_body, new_body;
};
/* Ends the reading of documents. From now on, a $has holds unless the run knows that it fails. With derived
 * fields and `judges_writes`, the root's filter tests only its conditions on stored fields. Accepts NULL. */
void relations_freeze(struct relations *);
/* Returns EVALUATION_HOLDS if the write may change what a part of the frozen run has found, or which of the
 * root's documents meet a $has. After EVALUATION_MORE, call it again with the same write. The caller
 * judges what the write does to the root's own documents. */
enum evaluation relations_judge_write(struct relations *, const struct judged_write *, size_t *budget);

#endif
