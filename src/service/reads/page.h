/* Builds one page of a list in steps: of documents, or of groups. GET of a collection and POST /v1/reads both
 * use it.
 *
 *     page_open(&page, &reading, x, collection, listing);
 *     while (!page_find(&page, &reading, &budget) || !page_write(&page, &reading, x, &budget)) ...
 *
 * A step returns false if the budget ran out, or if the reading has failed. The structs need no clearing
 * before they are opened, and must not move afterwards. */
#ifndef CORACLE_READS_PAGE_H
#define CORACLE_READS_PAGE_H

#include "query/group_walk.h"
#include "reads/expansion.h"
#include "reads/list_parameters.h"
#include "reads/related.h"

enum {
  PAGE_BYTES_MAX = 2 * 1024 * 1024, /* a page ends early when it reaches this size */
  ENTRY_UNITS = 64,                 /* cost of listing one item, as bytes of JSON parsed */
};

/* ---- Documents ---- */

struct page_row {
  const struct store_record *document;
  float score;
  bool lacks_values; /* see scan_find_values() */
};

struct page {
  const struct list_parameters *listing; /* not owned */
  bool has_rows;                         /* the scan has ended */
  struct page_row *rows;                 /* up to `limit`; owned */
  struct slice *values;                  /* the sort values of all rows, one row after the other; owned */
  struct place last;                     /* of the last row that was written, if a page follows */
  size_t rows_n, written_n;
  size_t text_from;  /* the offset in the reading's text at which the page begins */
  bool is_expanding; /* the current row has its document, but not all its expansions */
  struct expander expander;
  struct related_row joined;
  bool has_tried_joins; /* for explain */

  const struct overlay *overlay; /* the reading's when the page was opened, or NULL */
  size_t own_n, hidden_n; /* number of its rows that are merged, and of its hidden matches that are skipped */

  /* Opening clears only the fields above. These are large, and have their own functions for that. */
  struct scan scan;
  struct selected_row row;
};

void page_open(struct page *, struct reading *, const struct exchange *, struct slice collection,
               const struct list_parameters *);
/* Opens a page that has only the count of the matches. */
void page_open_count(struct page *, struct reading *, const struct exchange *, struct slice collection,
                     const struct list_parameters *);
/* Finds the rows and counts the matches. */
bool page_find(struct page *, struct reading *, const struct exchange *, size_t *budget);
/* Appends the rows to the reading's text, as a JSON array. */
bool page_write(struct page *, struct reading *, const struct exchange *, size_t *budget);
/* Returns the number of all matches, if the selection counts them. */
uint64_t page_total(const struct page *);
/* Returns the position of the last row that was written, or NULL if no page follows. */
const struct place *page_next_after(const struct page *);
/* Appends that position as a value of ?after=. A page must follow. */
void page_write_cursor(const struct exchange *, const struct page *, struct bytes *out);
/* The same in the short form of query/selection.h. The page must have sort keys. */
void page_write_short_cursor(const struct exchange *, const struct page *, struct bytes *out);
size_t page_memory_bytes(const struct page *);
/* Returns what the next step may allocate in large pieces, beside the reading's text. */
size_t page_growth_bytes(const struct page *);
void page_close(struct page *);

/* ---- Groups ---- */

struct group_page {
  const struct list_parameters *listing; /* not owned */
  bool is_narrowed;                      /* no $has changes the plan any more */
  struct group_walk *walk;               /* owned; NULL if the groups have derived fields */
  bool is_computed;                      /* the groups are complete and sorted */
  uint64_t first, end;                   /* the page has the groups from number `first` until before `end` */
  uint64_t taken;                        /* number of groups that were skipped or returned */
  size_t overlaid_n;                     /* number of an overlay's matches that are added or subtracted */
  bool is_within;                        /* the budget ran out in the middle of the next one */

  /* As in struct page, opening clears only the fields above. */
  struct scan scan;
  struct groups groups;
};

void group_page_open(struct group_page *, struct reading *, const struct exchange *, struct slice collection,
                     const struct list_parameters *);
/* Computes and sorts the groups, and sets `first` and `end`. */
bool group_page_find(struct group_page *, struct reading *, const struct exchange *, size_t *budget);
/* Takes the next group, while `taken` is below `end`. Returns NULL for a group before the page. */
const struct group *group_page_take(struct group_page *, size_t *budget);
/* Appends {"group":{...},"count":3,"sum":{...}}. A missing field is left out, and a missing total is null. */
void group_append_json(const struct groups *, const struct group *, struct bytes *out);
size_t group_page_memory_bytes(const struct group_page *);
void group_page_close(struct group_page *);

#endif
