#include "query/shortlist.h"

#include <stdlib.h>

#include "base/memory.h"

enum { IDS_MAX = 4096, IDS_BYTES_MAX = 128 * 1024 }; /* limits on the ids that one scan collects */

static struct store_view *end_scan(struct shortlist *list) {
  struct store_view *view = list->scan != NULL ? scan_close(list->scan) : NULL;
  free(list->scan);
  list->scan = NULL;
  return view;
}

/* Sets *id to the first id on the list that is greater than `after`. Returns false if there is none. */
static bool advance_to_id_after(struct shortlist *list, struct slice after, struct slice *id) {
  for (; list->at < list->ids.n; list->at += id->n + 1) {
    *id = slice_of((const char *)list->ids.data + list->at);
    if (slice_compare(*id, after) > 0) return true;
  }
  return false;
}

static void begin_scan(struct shortlist *list, const struct store *store, const struct selection *selection,
                       struct slice collection, struct slice after) {
  list->collection.n = 0;
  list->after.n = 0;
  list->ids.n = 0;
  list->at = 0;
  bytes_append_slice(&list->collection, collection);
  bytes_append_slice(&list->after, after);
  list->scan = memory_alloc(sizeof *list->scan);
  scan_open(list->scan, store, collection, selection,
            &(struct scan_goal){.first = IDS_MAX, .after = slice_of_bytes(&list->after)});
}

enum shortlist_result shortlist_next(struct shortlist *list, const struct store *store,
                                     const struct selection *selection, struct slice collection,
                                     struct slice after, size_t *budget, struct slice *id,
                                     struct store_view **retired) {
  *retired = NULL;
  if (list->scan == NULL) {
    /* The ids of the previous scan answer until they are used up. */
    if (slice_equal(slice_of_bytes(&list->collection), collection)) {
      if (list->is_useless) return SHORTLIST_USELESS;
      if (advance_to_id_after(list, after, id)) return SHORTLIST_NEXT;
      if (list->is_complete) return SHORTLIST_END;
    }
    begin_scan(list, store, selection, collection, after);
  }
  if (!scan_plan(list->scan, budget)) return SHORTLIST_MORE;
  const struct plan_choice *c = &list->scan->report.choice;
  list->is_useless = c->page->type == SOURCE_COLLECTION && c->fallback == NULL && c->intersection == NULL;
  enum scan_result result = SCAN_MATCH;
  if (!list->is_useless) {
    while (list->ids.n < IDS_BYTES_MAX) {
      result = scan_next(list->scan, budget);
      if (result != SCAN_MATCH) break;
      bytes_append_slice(&list->ids, store_record_id(list->scan->report.record));
      bytes_append(&list->ids, "", 1);
    }
  }
  if (list->on_scan_step != NULL) list->on_scan_step(list->argument, list->scan);
  if (result == SCAN_MORE) return SHORTLIST_MORE;
  /* More matches may follow if the scan has stopped at the limit of ids or of bytes. */
  list->is_complete = result == SCAN_END && list->scan->report.given < IDS_MAX;
  *retired = end_scan(list);
  if (list->is_useless) return SHORTLIST_USELESS;
  return advance_to_id_after(list, after, id) ? SHORTLIST_NEXT : SHORTLIST_END;
}

size_t shortlist_memory_bytes(const struct shortlist *list) {
  return list->ids.capacity + (list->scan != NULL ? sizeof *list->scan + scan_memory_bytes(list->scan) : 0);
}

struct store_view *shortlist_close(struct shortlist *list) {
  struct store_view *view = end_scan(list);
  bytes_close(&list->collection);
  bytes_close(&list->after);
  bytes_close(&list->ids);
  *list = (struct shortlist){0};
  return view;
}
