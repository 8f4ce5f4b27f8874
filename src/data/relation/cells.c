/* A join with derived fields remembers the *cells* of each document that it has looked up: the document's
 * text, and then its values at part->derived_paths. So each parent is fetched and parsed once. */
#include "relation/internal.h"

enum { PARSED_BYTES_MAX = 2048 }; /* of a document that is fetched ahead, since that cannot pause */

/* Remembers the result of a lookup. The finder has ended with the document, unless that is missing. */
static struct document_span remember(struct part *join, struct slice id, struct slice document,
                                     const struct json_finder *finder) {
  struct part_run *run = join->run;
  const struct document_span cells = {.first = run->cells.n, .n = document.at != NULL};
  if (cells.n > 0) {
    *ARRAY_PUSH(run->cells) = document;
    for (size_t i = 0; join->derived_paths != NULL && i < join->derived_paths->n; i++)
      *ARRAY_PUSH(run->cells) = cell_of_path(finder, i);
  }
  return *id_map_add(&run->documents, id) = cells;
}

bool cells_find(struct part *join, struct slice id, struct cell_search *search, struct document_span *cells,
                size_t *budget) {
  /* The map is charged at the end. Otherwise a small budget would never reach an unfinished step. */
  if (search->document.at == NULL) {
    const struct document_span *known = id_map_find(&join->run->documents, id);
    struct document_span found;
    if (known != NULL) {
      *cells = *known;
      budget_spend(budget, ID_UNITS + id.n);
      return true;
    }
    if (!join_fetch_by_id(join, id, &found, budget)) return false;
    if (found.n > 0) search->document = store_record_body(join->run->found.at[found.first]);
    if (found.n > 0 && join->derived_paths != NULL)
      json_finder_begin(&search->finder, join->derived_paths, search->document);
  }
  if (search->document.at != NULL && join->derived_paths != NULL &&
      !json_finder_step(&search->finder, budget))
    return false;
  *cells = remember(join, id, search->document, &search->finder);
  search->document = (struct slice){0};
  budget_spend(budget, ID_UNITS + id.n);
  return true;
}

/* ---- Fetching ahead ----
 *
 * A lookup mostly waits for memory: for the map, the store's table, and the document. Each loop here does one
 * of these steps for many ids, so that the waits overlap. */

/* Keeps the ids that the join does not know, and prefetches the values of the others. */
static size_t keep_unknown_ids(const struct part *join, struct slice ids[], size_t n) {
  const struct part_run *run = join->run;
  const struct slice *known[COLUMN_ROWS_MAX];
  size_t unknown_n = 0, known_n = 0;
  const struct document_span *found[COLUMN_ROWS_MAX];
  id_map_find_several(&run->documents, ids, n, found);
  for (size_t i = 0; i < n; i++) {
    const struct document_span *cells = found[i];
    if (cells == NULL) ids[unknown_n++] = ids[i];
    if (cells != NULL && cells->n > 0)
      __builtin_prefetch(known[known_n++] = run->cells.at + cells->first + 1);
  }
  for (size_t i = 0; i < known_n && join->derived_paths != NULL; i++) __builtin_prefetch(known[i]->at);
  return unknown_n;
}

static void get_documents(const struct part *join, const struct slice ids[], size_t n,
                          const struct store_record *found[]) {
  const struct relation_run *all = join->all->run;
  for (size_t at = 0; at < n; at += STORE_LOOKUPS_MAX) {
    const size_t some = (size_t)smaller_of(n - at, STORE_LOOKUPS_MAX);
    /* After a write, only the view's tree has the right documents. */
    if (!store_view_get_several(all->options.view, all->store, part_collection(join), ids + at, some,
                                found + at))
      for (size_t i = at; i < at + some; i++)
        found[i] = store_view_get(all->options.view, all->store, part_collection(join), ids[i]);
  }
  for (size_t i = 0; i < n; i++)
    if (found[i] != NULL) reader_prefetch(found[i]);
}

size_t cells_fetch_ahead(struct part *join, const struct slice values[], size_t n, struct json_finder *finder,
                         uint32_t added[], size_t *budget) {
  struct part_run *run = join->run;
  struct slice ids[COLUMN_ROWS_MAX];
  size_t ids_n = 0, added_n = 0;
  assert(n <= COLUMN_ROWS_MAX);
  if (join->kind != PART_ONE || part_has_filter(join)) return 0;

  /* The children of one parent often follow each other. */
  for (size_t i = 0; i < n; i++) {
    ids[ids_n] = id_spelled_by(values[i]);
    if (ids[ids_n].n > 0 && (ids_n == 0 || !slice_equal(ids[ids_n], ids[ids_n - 1]))) ids_n++;
  }
  budget_spend(budget, n * ID_UNITS);
  if (ids_n == 0) return 0;
  ids_n = keep_unknown_ids(join, ids, ids_n);

  const struct store_record *found[COLUMN_ROWS_MAX];
  get_documents(join, ids, ids_n, found);
  budget_spend(budget, ids_n * TREE_SEARCH_UNITS);
  for (size_t i = 0; i<ids_n && * budget> 0; i++) {
    if (found[i] == NULL || found[i]->body_bytes > PARSED_BYTES_MAX) continue;
    if (id_map_find(&run->documents, ids[i]) != NULL) continue; /* it has come twice */
    size_t left = SIZE_MAX;
    if (join->derived_paths != NULL) {
      json_finder_begin(finder, join->derived_paths, store_record_body(found[i]));
      json_finder_step(finder, &left);
    }
    budget_spend(budget, SIZE_MAX - left);
    added[added_n++] = remember(join, ids[i], store_record_body(found[i]), finder).first;
  }
  run->lookups += added_n;
  run->examined += added_n;
  join->all->run->cost += added_n * COST_DOCUMENT;
  return added_n;
}
