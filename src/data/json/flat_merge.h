/* Applies the simplest kind of merge patch in one pass: it only gives some top-level fields other strings,
 * numbers or booleans, and may repeat the document's arrays and objects. The rows of a feed are mostly such
 * patches, and json/patch.h would take ten times as long for them. */
#ifndef CORACLE_JSON_FLAT_MERGE_H
#define CORACLE_JSON_FLAT_MERGE_H

#include "json/text.h"

enum json_flat_merge {
  JSON_NOT_FLAT,       /* the patch needs json/patch.h */
  JSON_FLAT_UNCHANGED, /* the document has all its values, as json_is_same_value() judges */
  JSON_FLAT_MERGED,
};

/* Both are valid, trimmed objects. With `keeps_nulls`, the patch may also repeat a null of the document. Only
 * JSON_FLAT_MERGED appends to `out`. */
enum json_flat_merge json_merge_flat(struct slice document, struct slice patch, bool keeps_nulls,
                                     struct bytes *out);
/* Likewise, but appends just the bytes that json/patch.h gives, also if nothing changes. Returns false, and
 * appends nothing, if the patch needs json/patch.h. */
bool json_replace_scalars(struct slice document, struct slice patch, struct bytes *out);
/* Returns true if an object or array has the letters of null, which may also be in a string. */
bool json_may_have_null(struct slice container);
/* Returns true if merging the patch into an empty object gives the patch itself. It may miss such a patch. */
bool json_merge_is_document(struct slice patch);

#endif
