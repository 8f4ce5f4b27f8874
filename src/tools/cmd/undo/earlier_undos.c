#include "cmd/undo/earlier_undos.h"

#include "api/proposals.h"

/* The id of a lone declaration has this bit in place of the usual one. */
#define CHANGE_ID_MIN (CHANGE_ID_USUAL_BIT >> 1)

enum { CHOICE_ALL = 0, CHOICE_ONE_ENTRY = 1, CHOICE_HASH_BIT = 2 };

static uint64_t choice_of(const struct mistake *mistake) {
  if (mistake_origin(mistake) != NULL) return mistake_origin(mistake)->change;
  if (mistake->form == MISTAKE_CHANGE) return CHOICE_ONE_ENTRY;
  if (mistake->token == NULL && !mistake->only_bulk && !mistake->keeps_writes) return CHOICE_ALL;

  struct bytes text = {0};
  bytes_printf(&text, "%d %d %s", mistake->only_bulk, mistake->keeps_writes,
               mistake->token != NULL ? mistake->token : "");
  const uint64_t hash = write_hash_change_id(slice_of_bytes(&text));
  bytes_close(&text);
  return hash % CHANGE_ID_MIN | CHOICE_HASH_BIT;
}

struct undone_writes undone_writes_of(const struct mistake *mistake) {
  return (struct undone_writes){mistake->to, mistake->until, .choice = choice_of(mistake)};
}

#define COUNTED_ALL_DOCUMENTS (UINT64_C(1) << 62)

uint64_t undone_make_counted(uint64_t revision, bool has_all_documents) {
  return has_all_documents ? COUNTED_ALL_DOCUMENTS | smaller_of(revision, COUNTED_ALL_DOCUMENTS - 1)
                           : revision;
}

uint64_t undone_counted_revision(struct undone_writes undone) {
  return undone.counted & (COUNTED_ALL_DOCUMENTS - 1);
}

static bool is_one_change(struct undone_writes writes) {
  return writes.choice == CHOICE_ONE_ENTRY || writes.choice >= CHANGE_ID_MIN;
}

/* Returns true if each of the inner writes is surely one of the outer. */
static bool contains(struct undone_writes outer, struct undone_writes inner) {
  if (outer.choice >= CHANGE_ID_MIN) return inner.choice == outer.choice;
  return (outer.choice == CHOICE_ALL || outer.choice == inner.choice) && inner.since >= outer.since &&
         inner.until <= outer.until;
}

static bool may_share_writes(struct undone_writes a, struct undone_writes b) {
  if (a.until == 0 || b.until == 0) return true; /* an undo from before PROTOCOL_NOTES names nothing */
  if (is_one_change(a) && is_one_change(b) && a.choice != b.choice) return false;
  return a.since < b.until && b.since < a.until;
}

static enum undo_relation relation_of(const struct earlier_undos *undos, struct undone_writes undone) {
  if (undone.until != 0 && contains(undos->mistake, undone)) return RELATION_WITHIN;
  if (may_share_writes(undos->mistake, undone)) return RELATION_UNCLEAR;

  /* The undo of an undo concerns the same writes as that one. */
  enum undo_relation relation = RELATION_NONE;
  for (const struct earlier_undo *other = undos->all.at; other < undos->all.at + undos->all.n; other++) {
    if (contains(other->own, undone) && other->relation != RELATION_NONE) return other->relation;
    if (may_share_writes(other->own, undone) && other->relation != RELATION_NONE) relation = RELATION_UNCLEAR;

    /* The mistake is an undo, and this one takes back something older. If that is where the mistake's chain
     * of undos has begun, it has set the mistake right without naming it. */
    if (other->is_mistake && undone.since < other->own.since &&
        (!other->is_marked || may_share_writes(other->undone, undone)))
      relation = RELATION_UNCLEAR;
  }
  return relation;
}

enum undo_relation earlier_undos_follow(struct earlier_undos *undos, const struct command_origin *origin,
                                        uint64_t revision, bool is_mistake, bool is_marked) {
  for (size_t i = undos->all.n; i-- > 0;) {
    struct earlier_undo *known = &undos->all.at[i];
    if (known->own.choice != origin->change || known->is_mistake != is_mistake) continue;
    known->own.until = revision;
    return known->relation;
  }
  const struct earlier_undo undo = {.own = {revision - 1, revision, .choice = origin->change},
                                    .undone = origin->undone,
                                    .relation =
                                        is_mistake ? RELATION_WITHIN : relation_of(undos, origin->undone),
                                    .is_mistake = is_mistake,
                                    .is_marked = is_marked};
  *ARRAY_PUSH(undos->all) = undo;
  return undo.relation;
}

void earlier_undos_find_taken_back(struct earlier_undos *undos, const struct past_undos *past) {
  const struct past_undo_entries *all = past->entries.at;
  for (size_t i = 0; i < past->entries.n; i++) {
    if (all[i].undone.counted / COUNTED_ALL_DOCUMENTS != 1) continue;

    /* If an undo may have been taken back itself, the writes that it names count again. */
    const struct undone_writes own = {all[i].since, all[i].until, .choice = all[i].change};
    bool stands = !may_share_writes(own, undos->mistake);
    for (size_t k = i + 1; stands && k < past->entries.n; k++) stands = !may_share_writes(own, all[k].undone);
    if (stands) *ARRAY_PUSH(undos->taken_back) = all[i].undone;
  }
}

bool earlier_undos_have_taken_back(const struct earlier_undos *undos, const struct past_change *change) {
  for (size_t i = 0; i < undos->taken_back.n; i++) {
    const struct undone_writes undone = undos->taken_back.at[i];
    const bool is_chosen = undone.choice <= CHOICE_ONE_ENTRY || undone.choice == change->origin.change;
    if (is_chosen && change->revision > undone.since && change->revision <= undone.until) return true;
  }
  return false;
}

void earlier_undos_close(struct earlier_undos *undos) {
  ARRAY_CLOSE(undos->taken_back);
  ARRAY_CLOSE(undos->all);
}
