#include "store/uniqueness.h"

#include "store/internal.h"

#include <assert.h>

static const char *const words[] = {
    [UNIQUE_EXACT] = "true", [UNIQUE_ASCII] = "ascii", [UNIQUE_UNICODE] = "unicode"};

enum uniqueness uniqueness_of_both(enum uniqueness a, enum uniqueness b) {
  const enum uniqueness stricter = uniqueness_comparison(a) > uniqueness_comparison(b) ? a : b;
  return stricter | ((a | b) & UNIQUE_REFUSES_ARRAYS);
}

bool index_may_meet_arrays(struct slice name) {
  struct slice fields[INDEX_FIELDS_MAX];
  struct json_paths paths = {0};
  for (size_t i = 0, n = index_name_fields(name, fields); i < n; i++) json_paths_add(&paths, fields[i]);

  /* The first step is into the document, which is an object. */
  bool may_meet = false;
  for (const struct json_path *path = paths.paths; path < paths.paths + paths.n; path++)
    for (size_t i = 1; i < path->n; i++)
      may_meet = may_meet || (path->steps[i].index == SIZE_MAX && !slice_is(path->steps[i].name, "*"));
  json_paths_close(&paths);
  return may_meet;
}

/* ---- Declarations ---- */

bool unique_request_read(struct unique_request *request, struct slice word) {
  *request = (struct unique_request){.is_folding_open = slice_is(word, "caseless"), .are_arrays_open = true};
  if (request->is_folding_open) request->kind = UNIQUE_ASCII;
  for (enum uniqueness kind = UNIQUE_EXACT; kind <= UNIQUE_UNICODE; kind++)
    if (slice_is(word, words[kind])) request->kind = kind;
  return request->kind != UNIQUE_NONE;
}

bool unique_request_read_arrays(struct unique_request *request, struct slice word) {
  assert(request->kind != UNIQUE_NONE);
  request->are_arrays_open = false;
  if (slice_is(word, "refuse")) request->kind |= UNIQUE_REFUSES_ARRAYS;
  return slice_is(word, "refuse") || slice_is(word, "skip");
}

enum uniqueness unique_request_resolve(struct unique_request request, struct slice name,
                                       enum uniqueness stored) {
  if (request.kind == UNIQUE_NONE) return UNIQUE_NONE;

  enum uniqueness comparison = uniqueness_comparison(request.kind);
  if (request.is_folding_open && uniqueness_ignores_case(stored))
    comparison = uniqueness_comparison(stored);
  else if (request.is_folding_open)
    comparison = UNIQUE_UNICODE;

  bool refuses_arrays = uniqueness_refuses_arrays(request.kind);
  if (request.are_arrays_open) refuses_arrays = stored == UNIQUE_NONE || uniqueness_refuses_arrays(stored);
  return refuses_arrays && index_may_meet_arrays(name) ? comparison | UNIQUE_REFUSES_ARRAYS : comparison;
}

/* ---- Names ---- */

const char *uniqueness_word(enum uniqueness kind) {
  assert(uniqueness_is_valid(kind));
  return words[uniqueness_comparison(kind)];
}

const char *uniqueness_arrays_word(enum uniqueness kind, struct slice name) {
  if (kind == UNIQUE_NONE || !index_may_meet_arrays(name)) return NULL;
  return uniqueness_refuses_arrays(kind) ? "refuse" : "skip";
}

static bool has_field(struct slice object, const char *name, const char *json) {
  struct slice value;
  return json_member(object, name, &value) && slice_is(value, json);
}

enum uniqueness uniqueness_of_listed(struct slice object) {
  if (object.n == 0 || json_type(object) != JSON_OBJECT) return UNIQUE_NONE;
  enum uniqueness kind = UNIQUE_EXACT;
  if (has_field(object, "unique", "\"caseless\""))
    kind = has_field(object, "folding", "\"unicode\"") ? UNIQUE_UNICODE : UNIQUE_ASCII;
  else if (!has_field(object, "unique", "true"))
    return UNIQUE_NONE;
  return has_field(object, "arrays", "\"refuse\"") ? kind | UNIQUE_REFUSES_ARRAYS : kind;
}
