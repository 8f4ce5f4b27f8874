#include "reads/feed.h"

#include <endian.h>
#include <xxhash.h>

#include "api/access.h"
#include "reads/unfinished.h"
#include "store/old_names.h"
#include "tables/conformance.h"
#include "tables/stale_names.h"

enum { LOOKUP_UNITS = 32, PART_WORDS = LIST_PARTS_MAX / 64 };

/* Goes over the followed collections that have a strict schema. */
struct strict_collections {
  struct slice rest; /* of the named ones */
  bool takes_all;
  struct slice name;
};

static struct strict_collections collections_of(struct slice followed) {
  return (struct strict_collections){.rest = followed, .takes_all = followed.n == 0};
}

static bool next_collection(struct strict_collections *c, const struct exchange *x) {
  do {
    x->call->units += LOOKUP_UNITS;
    if (c->takes_all) {
      const struct store_record *next =
          store_after(replica_store(x->replica), slice_of(SCHEMAS_COLLECTION), c->name);
      if (next == NULL) return false;
      c->name = store_record_id(next);
    } else if (!collection_list_next(&c->rest, &c->name)) {
      return false;
    }
  } while (strict_schema_revision(x, c->name) == 0 || !access_sees(x, c->name));
  return true;
}

bool feed_may_be_refused(const struct exchange *x, struct slice followed) {
  if (followed.n == 0) return false;
  for (struct slice name; collection_list_next(&followed, &name);)
    if (strict_schema_revision(x, name) == 0) return false;
  return true;
}

bool feed_check_filling(const struct exchange *x, struct slice followed, struct error *error) {
  const struct list_parameters *listing = list_parameters_of(x);
  if (listing == NULL) return true;
  for (struct strict_collections c = collections_of(followed); next_collection(&c, x);)
    if (!list_check_filling(listing, x, c.name, error)) return false;
  return true;
}

bool feed_schemas_are_current(struct feed_schemas *f, const struct exchange *x, struct slice followed) {
  struct feed_schemas now = {0};
  for (struct strict_collections c = collections_of(followed); next_collection(&c, x); now.n++) {
    const uint64_t revision = strict_schema_revision(x, c.name);
    now.fingerprint = XXH64(&revision, sizeof revision, now.fingerprint);
  }
  if (now.fingerprint != f->fingerprint) {
    *f = now;
    memset(&f->invalid_parts, UINT8_MAX, sizeof f->invalid_parts);
  }
  return f->done_n == f->n;
}

/* The meaning is the same on every node. */
static void add_collection(struct feed_schemas *f, const struct list_parameters *listing, struct slice name) {
  const struct list_parts invalid_parts = list_invalid_parts(listing),
                          converted = list_converted_parts(listing);
  for (size_t i = 0; i < PART_WORDS; i++) {
    const uint64_t bits = htole64(converted.bits[i]);
    f->invalid_parts.bits[i] &= invalid_parts.bits[i];
    if (bits != 0) f->meaning += (uint32_t)XXH64(name.at, name.n, XXH64(&bits, sizeof bits, i));
  }
  if (list_has_cut_time(listing)) f->meaning += (uint32_t)XXH64(name.at, name.n, 0);
  f->done_n++;
}

enum schema_result feed_schemas_update(struct feed_schemas *f, struct exchange *x, struct slice followed,
                                       size_t *budget, struct error *error) {
  struct list_parameters *listing = ensure_list_parameters(x);
  struct strict_collections c = collections_of(followed);
  const bool may_be_refused = feed_may_be_refused(x, followed);
  for (size_t i = 0; next_collection(&c, x); i++) {
    if (i < f->done_n) continue;
    /* The last collection refuses the parts that none of the others has taken. */
    if (may_be_refused && i + 1 == f->n) {
      const enum schema_result result = list_bind_parts(listing, x, c.name, &f->invalid_parts, budget, error);
      if (result != SCHEMA_VALID) return result;
    } else if (!list_bind_leniently(listing, x, c.name, budget)) {
      return SCHEMA_MORE;
    }
    add_collection(f, listing, c.name);
  }
  return SCHEMA_VALID;
}

static bool is_followed(struct slice followed, struct slice collection) {
  if (followed.n == 0) return true;
  for (struct slice name; collection_list_next(&followed, &name);)
    if (slice_equal(name, collection)) return true;
  return false;
}

bool feed_keeps_its_names(const struct exchange *x, struct slice followed, uint64_t since,
                          struct error *error) {
  const struct store *store = replica_store(x->replica);
  const struct query *query = &list_parameters_of(x)->selection.query;
  if (!store_may_have_old_names_after(store, since)) return true;
  /* A table may have lost its schema since, so the collections come from the store's memory. */
  struct slice name;
  for (size_t at = 0; store_next_collection_with_old_name(store, since, &at, &name);)
    if (is_followed(followed, name) && access_sees(x, name) &&
        !query_keeps_its_names(x, name, query, since, error))
      return false;
  /* That memory may have a gap. */
  for (struct strict_collections c = collections_of(followed); next_collection(&c, x);)
    if (store_has_gap_in_old_names(store, c.name, since) &&
        !query_keeps_its_names(x, c.name, query, since, error))
      return false;
  return true;
}
