/* Finds the document that will have an upsert's key once the leader's pending writes are applied.
 *
 * A unique index knows only the applied documents. So this also reads each unapplied entry once, and notes
 * the unique values of its puts. Concurrent upserts of a new key thus build on the first one's write.
 *
 * A found document is a prediction (replica/pending.h), and the caller writes on condition of its revision.
 * KEY_IS_FREE rests on no prediction: neither the store nor any unapplied put has the key. It holds for a
 * proposal in the same step. So a new document that a unique index rejects has not lost a race. */
#ifndef CORACLE_WRITES_KEY_LOOKUP_H
#define CORACLE_WRITES_KEY_LOOKUP_H

#include "writes/upsert_key.h"

enum key_lookup_result {
  KEY_IS_FOUND,
  KEY_IS_FREE,
  KEY_IS_UNSETTLED, /* an unapplied write may give the key up, or may fail; look again after the next entry */
  KEY_LACKS_INDEX,  /* sets *error */
};

struct key_holder {
  struct slice id; /* borrowed until the next lookup, or the replica's next step */
  size_t body_bytes;
  bool is_pending; /* an unapplied write has this version */
};

/* The key is bound. With `is_stored_only`, pending writes are ignored. KEY_IS_FOUND sets *holder. */
enum key_lookup_result key_look_up(const struct exchange *, struct upsert_key *, struct slice collection,
                                   bool is_stored_only, struct key_holder *holder, struct error *);

#endif
