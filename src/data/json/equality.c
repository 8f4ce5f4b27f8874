#include "json/equality.h"

#include <stdlib.h>

#include "base/memory.h"
#include "json/tree.h"

struct json_equality {
  struct comparer comparer;
  struct tree tree; /* holds the opened objects of the wanted value */
};

struct json_equality *json_equality_new(void) {
  static const uint8_t no_seed[JSON_SEED_BYTES];
  struct json_equality *e = memory_zalloc(sizeof *e);
  e->tree.seed = no_seed;
  return e;
}

void json_equality_free(struct json_equality *e) {
  if (e == NULL) return;
  arena_close(&e->tree.arena);
  bytes_close(&e->comparer.name);
  free(e);
}

void json_equality_set_seed(struct json_equality *e, const uint8_t seed[JSON_SEED_BYTES]) {
  e->tree.seed = seed;
}

void json_equality_begin(struct json_equality *e, struct slice value, struct slice wanted) {
  arena_close(&e->tree.arena);
  e->tree = (struct tree){.seed = e->tree.seed};
  e->comparer.strings.a = NULL;
  comparer_begin(&e->comparer, value, wanted);
}

bool json_equality_step(struct json_equality *e, size_t *budget, bool *is_equal) {
  const enum compared compared = comparer_step(&e->comparer, &e->tree, budget);
  *is_equal = compared == COMPARED_EQUAL;
  return compared != COMPARED_MORE;
}
