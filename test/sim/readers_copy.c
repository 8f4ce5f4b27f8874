/* What a reader of changes holds. At each position that must be what the cluster had at that revision, to the
 * document: nothing is missing, nothing is left over, and of a transaction all is there or nothing.
 *
 * Who takes each change as it comes, loses the connection, and goes on at a node that is behind, holds more
 * for a while than that node knows of. That is compared from the newest revision on that it has heard of. */
#include "readers.h"

#include "http/request.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- What a program does with the events ---- */

static uint64_t hash_text(uint64_t seed, struct slice text) {
  return hash_bytes(seed + text.n, text.at, text.n);
}

static uint64_t name_hash(struct slice collection, struct slice id) {
  return hash_text(hash_text(1, collection), id);
}

/* copy->n: it is not there. */
static size_t place_of(const struct copy *copy, uint64_t name) {
  size_t i = 0;
  while (i < copy->n && copy->documents[i].name != name) i++;
  return i;
}

void copy_reset(struct copy *copy) {
  copy->n = 0;
  copy->since = 0;
  copy->is_whole = true;
  copy->newest = 0;
}

void copy_put(struct sim *s, struct copy *copy, struct slice collection, struct slice id, uint64_t revision,
              struct slice document) {
  const uint64_t name = name_hash(collection, id);
  const size_t at = place_of(copy, name);
  WORLD_CHECK(s->world, at < HELD_MAX);
  if (at == copy->n) copy->n++;
  copy->documents[at] = (struct held){.name = name,
                                      .collection = hash_text(1, collection),
                                      .revision = revision,
                                      .hash = model_body_hash(document)};
}

static void remove_at(struct copy *copy, size_t i) {
  copy->documents[i] = copy->documents[--copy->n];
}

void copy_remove(struct copy *copy, struct slice collection, struct slice id) {
  const size_t at = place_of(copy, name_hash(collection, id));
  if (at < copy->n) remove_at(copy, at);
}

void copy_drop(struct copy *copy, struct slice collection) {
  for (size_t i = copy->n; i > 0; i--)
    if (copy->documents[i - 1].collection == hash_text(1, collection)) remove_at(copy, i - 1);
}

/* ---- What it must be ---- */

static bool follows(const struct copy *copy, struct slice collection) {
  if (copy->collection == NULL) return true;
  struct slice followed = slice_of(copy->collection), name;
  while (http_list_next(&followed, &name))
    if (slice_equal(name, collection)) return true;
  return false;
}

static bool is_wanted(const struct copy *copy, const struct model_look *look) {
  if (look->revision <= copy->since) return false; /* or it does not exist */
  if (!follows(copy, look->collection)) return false;
  return !copy->odd || look->value % 2 != 0;
}

/* What is wrong with it, as the document's name and what became of that; "": nothing. */
static const char *find_fault(const struct copy *copy, const struct model *m, uint64_t index) {
  static char fault[256];
  struct model_look look;
  size_t wanted_n = 0;
  for (size_t i = 0; model_document_at(m, i, index, &look); i++) {
    if (collection_is_hidden(look.collection)) continue; /* nobody follows these */
    const size_t at = place_of(copy, name_hash(look.collection, look.id));
    const struct held *held = at < copy->n ? &copy->documents[at] : NULL;
    const bool is_right = held != NULL && held->revision == look.revision && held->hash == look.hash;
    const bool wanted = is_wanted(copy, &look);
    wanted_n += wanted;
    if (wanted ? is_right : held == NULL) continue;
    snprintf(fault, sizeof fault, "%.*s/%.*s of revision %" PRIu64 ", where revision %" PRIu64 " is right",
             (int)look.collection.n, look.collection.at, (int)look.id.n, look.id.at,
             held != NULL ? held->revision : 0, wanted ? look.revision : 0);
    return fault;
  }
  return copy->n == wanted_n ? "" : "a document that there never was";
}

/* NULL: nobody has heard of that cluster. */
static struct cluster_record *cluster_of(const struct sim *s, const struct copy *copy) {
  struct cluster_record **record;
  for (size_t i = 0; (record = queue_at(&s->world->clusters, i)) != NULL; i++)
    if (memcmp((*record)->id, copy->cluster, CLUSTER_ID_BYTES) == 0) return *record;
  return NULL;
}

/* False: the model has not come so far. */
static bool check(struct sim *s, int reader, const struct copy *copy) {
  const struct cluster_record *cluster = cluster_of(s, copy);
  WORLD_CHECK(s->world, cluster != NULL && copy->revision <= cluster->committed.n);
  if (cluster->model.applied < copy->revision) return false;
  const char *fault = find_fault(copy, &cluster->model, copy->revision);
  if (fault[0] != '\0')
    world_fail(s->world, "reader %d has at position %" PRIu64 " %s", reader, copy->revision, fault);
  s->counts[COUNT_POSITIONS]++;
  return true;
}

void copies_check_early(struct sim *s) {
  struct queue *early = &s->readers->early;
  for (size_t left = early->n; left > 0; left--) {
    const struct early_copy first = *(const struct early_copy *)queue_at(early, 0);
    queue_pop(early);
    if (!check(s, first.reader, &first.copy)) *(struct early_copy *)queue_push(early) = first;
  }
}

/* ---- Positions ---- */

static bool parse(struct slice position, uint8_t cluster[CLUSTER_ID_BYTES], uint64_t *revision) {
  enum { DIGITS = 2 * CLUSTER_ID_BYTES };
  if (position.n < DIGITS + 2 || position.at[DIGITS] != '-') return false;
  for (size_t i = 0; i < CLUSTER_ID_BYTES; i++) {
    unsigned byte;
    if (sscanf((char[]){position.at[2 * i], position.at[2 * i + 1], '\0'}, "%2x", &byte) != 1) return false;
    cluster[i] = (uint8_t)byte;
  }
  return slice_to_u64((struct slice){position.at + DIGITS + 1, position.n - DIGITS - 1}, revision);
}

void copy_come_to(struct sim *s, struct change_reader *r, struct slice position) {
  struct copy *copy = &r->copy;
  const struct copy before = *copy;
  const int number = (int)(r - s->readers->all);
  if (!parse(position, copy->cluster, &copy->revision))
    world_fail(s->world, "reader %d gets a position %.*s", number, (int)position.n, position.at);
  if (before.has_position && memcmp(before.cluster, copy->cluster, CLUSTER_ID_BYTES) == 0 &&
      copy->revision < before.revision)
    world_fail(s->world, "reader %d goes back from position %" PRIu64 " to %" PRIu64, number, before.revision,
               copy->revision);
  copy->has_position = true;
  if (!copy->is_whole && !before.has_position) {
    WORLD_CHECK(s->world, copy->n == 0);
    copy->since = copy->revision;
  }
  r->at_position = *copy;
  if (copy->revision >= copy->newest && !check(s, number, copy))
    *(struct early_copy *)queue_push(&s->readers->early) =
        (struct early_copy){.reader = number, .copy = *copy};
}

const char *copy_find_old(const struct sim *s, const struct copy *copy) {
  uint8_t cluster[CLUSTER_ID_BYTES];
  if (!copy->has_position) return "no position";
  if (!sim_main(s, cluster) || memcmp(cluster, copy->cluster, sizeof cluster) != 0)
    return "a position of another cluster";
  const struct cluster_record *record = cluster_of(s, copy);
  if (record->model.applied < record->committed.n) return ""; /* nobody can tell */
  return find_fault(copy, &record->model, record->model.applied);
}
