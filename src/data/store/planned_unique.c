#include "store/planned_unique.h"

#include "store/index_build.h"

struct planned_unique {
  struct declaration *declaration; /* a reference */
  enum uniqueness kind;
  struct unique_forecast seen;
};

struct seen_value {
  uint64_t hash;
};

struct planned_unique *planned_unique_new(struct slice collection, struct slice name, enum uniqueness kind) {
  struct planned_unique *p = memory_zalloc(sizeof *p);
  p->declaration = declaration_new(collection, name);
  p->kind = kind;
  return p;
}

void planned_unique_free(struct planned_unique *p) {
  declaration_unref(p->declaration);
  unique_forecast_clear(&p->seen);
  free(p);
}

static struct hash_table *table_of(struct planned_unique *p, struct digest value) {
  return &p->seen.values[value.high % (sizeof p->seen.values / sizeof *p->seen.values)];
}

static bool has_seen(struct planned_unique *p, struct digest value) {
  return hash_table_find(table_of(p, value), value.low, HASH_LAYOUT(struct seen_value)) != NULL;
}

bool planned_unique_add(struct planned_unique *p, const struct store *store, struct slice body) {
  struct unique_values values;
  if (unique_values_find(&values, p->declaration, p->kind, store->table.hash_key, body) != STORE_DONE)
    return false;
  for (size_t i = 0; i < values.n; i++)
    if (has_seen(p, values.all[i])) return false;
  /* A document may repeat its own values. */
  for (size_t i = 0; i < values.n; i++)
    if (!has_seen(p, values.all[i]))
      hash_table_add(table_of(p, values.all[i]), values.all[i].low, HASH_LAYOUT(struct seen_value));
  return true;
}

struct slice planned_unique_name(const struct planned_unique *p) {
  return declaration_member(p->declaration);
}

size_t planned_unique_memory_bytes(const struct planned_unique *p) {
  return sizeof *p + unique_forecast_memory_bytes(&p->seen);
}
