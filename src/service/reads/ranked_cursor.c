/* The clients recognise these refusals by the words "parameter after". */
#include "reads/ranked_cursor.h"

#include <xxhash.h>

#include "api/parameters.h"
#include "search/cursor.h"

_Static_assert((int)API_CURSOR_KEY_BYTES == (int)SEARCH_CURSOR_KEY_BYTES, "they are the same keys");

bool ranked_cursor_read(const struct exchange *x, struct list_parameters *listing) {
  const struct slice text = parameter_text(x, "match"), after = parameter_text(x, "after");
  const enum match_mode mode = listing->selection.match->mode; /* each gives other scores */
  listing->search_hash =
      XXH3_64bits_withSeed(text.at, text.n, XXH3_64bits_withSeed(x->collection.at, x->collection.n, mode));
  if (after.n == 0) return true;

  struct search_cursor cursor;
  if (!search_cursor_read(&cursor, x->api->cursor_keys[0], after) &&
      !search_cursor_read(&cursor, x->api->cursor_keys[1], after))
    return reject_request(
        x, PROBLEM_INVALID_PARAMETER,
        "In a query with match, the parameter after must come from the previous page, and from "
        "a node with the same version and cluster secret. Request the first page without this "
        "parameter, then follow the Link header.");
  listing->fingerprint = cursor.fingerprint;
  selection_set_ranked_after(&listing->selection, &cursor);
  return true;
}

static uint64_t fingerprint_of(const struct page *p) {
  return p->listing->search_hash ^ search_declaration_hash(search_pin_declaration(p->scan.report.search_pin));
}

bool ranked_cursor_fits(const struct page *p, struct error *error) {
  return p->listing->selection.after.n == 0 || p->listing->fingerprint == fingerprint_of(p) ||
         error_set(error, PROBLEM_INVALID_PARAMETER,
                   "The list cannot continue: the parameter after is from another search, or the search's "
                   "fields, weights or language have changed since. Start again at the first page.");
}

void ranked_cursor_write(const struct exchange *x, const struct page *p, struct bytes *out) {
  const struct place *last = page_next_after(p);
  const struct search_cursor cursor = {.fingerprint = fingerprint_of(p),
                                       .statistics = *ranking_statistics_of(p->scan.report.ranking),
                                       .score = last->score,
                                       .id = last->id};
  search_cursor_write(&cursor, x->api->cursor_keys[0], out);
}
