/* The requests that list and declare references. */
#ifndef CORACLE_REQUESTS_REFERENCES_H
#define CORACLE_REQUESTS_REFERENCES_H

#include "client/retry.h"
#include "store/references.h"

/* Adds the references that the token may see to the set. */
enum outcome request_references(struct client *, uint64_t timeout_ms, struct reference_set *);
/* Declares the reference, and waits until it is verified. It prints the first orphans, if there are any. A
 * reference that was stored before skips the checks of new declarations. */
enum outcome declare_reference(struct client *, uint64_t timeout_ms, const struct reference *,
                               bool was_stored, bool is_dry_run);
/* Prints the warnings of the response that has declared a reference. */
void print_reference_warnings(const struct client *);
void append_reference_path(struct slice collection, struct slice field, struct bytes *out);

#endif
