/* Tells what an undo in the history has to do with the mistake. Values cannot show that for a sum: after the
 * mistake was subtracted, the field has a value that it never had. So an undo's entries name the writes that
 * it takes back (struct undone_writes), and a repeat does not subtract them again.
 *
 * Their `choice` is part of the history's format:
 *
 *     0              all writes of those revisions
 *     1              the one entry of a request without a change id
 *     from 2^62 on   the entries with this change id
 *     otherwise      some writes; the number is a hash of the options that have chosen them
 *
 * So is the bit 2^62 of a `counted` below 2^63. It says that no option has left a document out. Such an undo
 * also takes back the writes that changed nothing, although it does not write their documents. */
#ifndef CORACLE_CMD_UNDO_EARLIER_UNDOS_H
#define CORACLE_CMD_UNDO_EARLIER_UNDOS_H

#include "base/array.h"
#include "cmd/undo/mistake.h"

struct undone_writes undone_writes_of(const struct mistake *);
/* Returns `counted` for an undo that has judged all writes up to the revision, which may be UINT64_MAX. */
uint64_t undone_make_counted(uint64_t revision, bool has_all_documents);
uint64_t undone_counted_revision(struct undone_writes);

enum undo_relation {
  RELATION_NONE,    /* it is no undo, or it has taken back only other writes */
  RELATION_WITHIN,  /* it has taken back only writes of the mistake, or such undos */
  RELATION_UNCLEAR, /* it may have taken back both */
};

struct earlier_undo {
  struct undone_writes own;    /* its entries so far */
  struct undone_writes undone; /* those that it has taken back */
  enum undo_relation relation;
  bool is_mistake, is_marked; /* see timeline.h */
};

/* The caller sets the first two fields. */
struct earlier_undos {
  struct undone_writes mistake;
  uint64_t own_change; /* the change id of the running undo, once it has written; otherwise 0 */
  ARRAY_OF(struct earlier_undo) all;
  ARRAY_OF(struct undone_writes) taken_back; /* in all documents, by undos that still stand */
};

/* Sets `taken_back`, from all undos since the mistake. */
void earlier_undos_find_taken_back(struct earlier_undos *, const struct past_undos *);
bool earlier_undos_have_taken_back(const struct earlier_undos *, const struct past_change *);

/* Takes the entries of undos in order, also those of the mistake itself. */
enum undo_relation earlier_undos_follow(struct earlier_undos *, const struct command_origin *,
                                        uint64_t revision, bool is_mistake, bool is_marked);
void earlier_undos_close(struct earlier_undos *);

#endif
