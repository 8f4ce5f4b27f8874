/* Fetches the stored documents that a CSV file is compared with (csv/comparison.h), before the first write.
 *
 * A file that is about as large as its collection takes one pass over the collection. A smaller one looks its
 * own documents up, and reads all keys only if a row is new. */
#ifndef CORACLE_LOADER_STORED_DOCUMENTS_H
#define CORACLE_LOADER_STORED_DOCUMENTS_H

#include "loader/loader.h"

/* Compares the file, whose check has ended, and finishes any new check that this needs. `key` is NULL if the
 * rows have ids. False: client->error has the reason. */
bool import_compare_with_stored(struct import_source *, struct import_target *, const struct import_key *key);

#endif
