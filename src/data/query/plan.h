/* The planner chooses the sources (query/source.h) from which a scan takes its candidate documents.
 *
 * A source that is already in the requested order is read only until the page is full. To estimate that cost,
 * the planner must assume that the matches are spread evenly. In case they are not, the plan has a fallback:
 * the source that is cheapest to read completely. The scan switches to it after spending the fallback's whole
 * cost on the first choice. So no list costs more than twice as much as with the better of the two.
 *
 * Each match meets one alternative of a choice. So if every alternative has a source, their smallest sources
 * together are a source for the filter that has the choice. That works at any depth.
 *
 * A third source may supply the total count. Its ranges that hold only matches are counted without being
 * read.
 *
 * Keys and numbers are far cheaper than documents. So a source tests its keys for the conditions that its
 * ranges leave open (query/key_filter.h). If many documents would still be read in vain, the plan names
 * sources to intersect (query/intersection.h). The scan builds that intersection, and the plan then chooses
 * again with its exact size. For a walk, the scan waits until it has wasted as much as the intersection
 * costs.
 *
 * Searches (query/search_reader.h) and groups (query/group_plan.h) make their own choice from these sources.
 */
#ifndef CORACLE_QUERY_PLAN_H
#define CORACLE_QUERY_PLAN_H

#include "index/word_index.h"
#include "query/costs.h"
#include "query/intersection.h"

/* A list in id order, even an export, must sort a source that is in another order. To bound the memory, it
 * makes several passes over the source and keeps at most this many documents in each. */
enum { PLAN_PASS_MAX = 16384 };
/* A scan remembers the documents of ranges that may repeat them. To limit that memory, no source is chosen
 * for reading more of their entries than this. */
enum { PLAN_REPEATABLE_MAX = 1 << 20 };

/* Describes which part of the result the caller needs. */
struct scan_goal {
  uint64_t first;     /* only this many matches after the cursor are needed; at least 1, or UINT64_MAX */
  uint64_t offset;    /* the caller ignores so many of them, so the scan may only count them in `given` */
  bool counts;        /* the total number of matches is needed, including those before the cursor */
  struct slice after; /* if not empty, start after this id instead of the cursor */
  const struct slice *after_values; /* for a sorted list, that document's QUERY_KEYS_MAX sort values */
  bool only_counts;                 /* no match is needed; only with `counts` */
  unsigned disabled;                /* a set of enum plan_switch, for a check's second try and for tests */
  bool is_unordered;      /* the matches may come in any order; only without sort keys and a cursor */
  bool defers_values;     /* a match may come without its sort values; see scan_find_values() */
  bool ends_at_ambiguity; /* the scan ends at a match by accident; only for AMBIGUITIES_OF_RANGES */
  bool is_long;           /* a sorted list of any length, which is sorted in passes; only without `counts` */
  bool notes_forms;       /* the report must show if the order may differ from that of bytes */
  size_t sorted_max;      /* usually 0; query/sorted_ahead.h may have a page sort up to so many matches */
};

/* One piece of the work of finding sources. */
struct plan_task {
  enum { TASK_SEARCH_INDEX, TASK_SEARCH_IDS, TASK_LOOK_UP, TASK_JOIN } type;
  struct index_use use;    /* use.filter is the filter that any task serves */
  struct lookup lookup;    /* for TASK_LOOK_UP */
  struct key_filter *keys; /* for TASK_SEARCH_INDEX; owned, or NULL */
};

/* Says which sources a scan reads. It owns nothing. */
struct plan_choice {
  const struct source *page;     /* the source of the page's documents */
  const struct source *count;    /* the source for counting the matches; NULL if no count is needed */
  bool counts_with_page;         /* one full pass over `page` yields both the page and the count */
  const struct source *fallback; /* replaces `page` if that is too slow; may be NULL */
  uint64_t walk_budget;          /* switch to `fallback` after spending this cost on `page` */
  uint64_t budget_per_match;     /* each match adds this, until the page is full */
  uint64_t skipped;     /* so many matches of `page` are skipped by their ranks; at most goal.offset */
  bool searches_offset; /* query/offset_search.h can skip most of goal.offset in `page` */
  bool is_for_groups;   /* `page` has only the documents that query/group_walk.h leaves to the scan */
  struct intersection *intersection; /* NULL, or one that is complete or worth building */
  uint64_t intersects_after;         /* build it after reading this many candidates of `page` in vain */
  double cost;                       /* expected, for a list */
};

struct plan {
  /* The result, once plan_step() has returned true. */
  struct source *sources; /* all sources that were considered; owned */
  size_t sources_n, sources_capacity;
  struct plan_choice choice;
  struct intersection intersection;

  /* The work in progress. */
  const struct query *query;     /* not owned */
  const struct store_view *view; /* not owned */
  struct slice collection;       /* not owned */
  const struct place *after;     /* NULL, or where the page begins; the scan sets and owns it */
  struct scan_goal goal;
  double documents;   /* of the collection; 0 if a lookup is the only source and there is no ranked search */
  bool may_use_words; /* the word index is still to be considered */
  bool has_text_ids;  /* see store_view_has_text_ids() */
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  size_t indexes_n;
  struct plan_task *tasks; /* owned; the tasks of an alternative come before its TASK_JOIN */
  size_t tasks_n, tasks_capacity, done_n;
  bool has_skipping_tasks;
  struct index_search *search; /* the current search, which fills `found`; owned, or NULL */
  struct source found;
  /* The smallest source so far for each alternative, by its number; owned. The first alternative of a choice
   * then collects those of the others. */
  struct source *smallest;
  size_t smallest_n;
};

/* Begins a plan, which must not move afterwards. The store is used only during this call, and `collection`
 * must stay valid. */
void plan_open(struct plan *, const struct store_view *, const struct store *, struct slice collection,
               const struct query *, const struct scan_goal *, size_t *budget);
/* Both return false if the budget ran out; then call them again. The second also makes the choice for a list.
 */
bool plan_find_sources(struct plan *, size_t *budget);
bool plan_step(struct plan *, size_t *budget);
/* Has plan_find_sources() look for sources that skip over a field too. That takes many searches, so it spends
 * only a part of `cost`, which is that of the best plan without them. Call it once, before anything points to
 * a source. */
void plan_add_skipping(struct plan *, double cost, size_t *budget);
/* Makes a source of the complete plan->intersection, and returns a new choice. */
struct plan_choice plan_use_intersection(struct plan *, bool has_total, size_t *budget);
/* Returns false if the collection has no word index that can serve the query. */
bool plan_open_words(const struct plan *, struct word_reader *);
size_t plan_memory_bytes(const struct plan *);
void plan_close(struct plan *);

/* ---- Estimates, at the prices of query/costs.h ---- */

/* The expected size and cost of an intersection, if the conditions are independent. */
struct forecast {
  struct intersection_parts parts;
  double members, uncertain;
  uint64_t decided;           /* the conditions that it decides */
  double building_cost, cost; /* the second includes the first, and the work that is left over */
};
typedef double leftover_cost(const void *argument, const struct forecast *);
/* Returns the cheapest intersection of the plan's sources. It has no parts if none costs less than `limit`.
 */
struct forecast choose_intersection(const struct plan *, double limit, leftover_cost *, const void *argument,
                                    size_t *budget);

/* Returns the source with the least source_documents(). */
const struct source *plan_smallest_source(const struct plan *);
uint32_t cost_per_document(const struct source *);
/* Returns the cost of testing or marking so many of a source's entries. */
double cost_of_entries(const struct source *, uint64_t n);
/* Returns the cost of reading a source's unordered candidates and the fraction `share` of the others. */
double estimate_source_cost(const struct source *, const struct query *, const struct scan_goal *,
                            double share);

/* A walk that needs the fraction `share` of a source's ordered candidates also reads all that tie with the
 * last of them, unless those are in order too. But it reads no more than follows the cursor. Returns the
 * fraction that it reads, and searches the source for that. */
double estimate_walked_share(const struct plan *, const struct source *, double share, size_t *budget);

/* Returns true if the list is in id order and so are the source's candidates, so nothing is sorted. */
bool source_needs_no_sorting(const struct source *, const struct query *);

#endif
