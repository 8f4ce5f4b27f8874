/* The validator's walk over the field types, when it also completes the document (completion.h). Changes are
 * met in the order of the text, so the new text is written on the way. It stays empty without a change.
 *
 * Writing stops as soon as the text passes a limit. Missing fields go to the end of their object, in the
 * schema's order. Only a changed document is read onto a second tape for the rules. */
#ifndef CORACLE_SCHEMA_COMPLETER_H
#define CORACLE_SCHEMA_COMPLETER_H

#include "schema/internal.h"
#include "schema/times.h"

/* All zero before the first use, but for the first four pointers. They lead into the validator. */
struct completer {
  const struct tape *tape;
  struct type_walk *walk;
  uint64_t *work;
  struct violation *violation;

  const struct schema *schema;
  struct completion options;
  struct completed_document result;
  const char *copied;          /* The result has all of the old text up to here. */
  const char *extended_object; /* the closing brace of the last object that got a field */
  ARRAY_OF(bool) present;      /* for the automatic fields of each open object, outermost first */
  struct bytes scratch;        /* owned */
  bool is_reading_base;
  struct json_finder base; /* finds its timestamps */
  uint64_t clock_ms;       /* Many writes share a millisecond, so its text is kept. */
  char clock[TIME_BYTES];
};

void completer_begin(struct completer *, const struct schema *, const struct completion *);
/* Continues until *work reaches `pause`. The tape is complete. SCHEMA_INVALID sets *violation. */
enum schema_result completer_run(struct completer *, uint64_t pause);

#endif
