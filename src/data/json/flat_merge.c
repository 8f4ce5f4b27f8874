#include "json/flat_merge.h"

#include "json/same_fields.h"

enum { FIELDS_MAX = 64 };

struct given_field {
  struct slice name, value;
};

/* A value of the document, and the one that takes its place. */
struct replacement {
  struct slice old, new;
};

static bool is_container(struct slice value) {
  return value.at[0] == '{' || value.at[0] == '[';
}

/* For a short text, memmem() takes longer to prepare than to search. */
bool json_may_have_null(struct slice container) {
  const char *end = container.at + container.n;
  for (const char *u = container.at + 1; (u = memchr(u, 'u', (size_t)(end - u))) != NULL; u++)
    if (end - u > 2 && memcmp(u - 1, "null", strlen("null")) == 0) return true;
  return false;
}

/* A patch may repeat a value of the document, in another spelling. This chooses the spelling to store. */
enum repeated_value {
  REPEATED_IS_REPLACED, /* the patch's spelling wins */
  REPEATED_STAYS,       /* unless it is null */
  REPEATED_NULL_STAYS,  /* any other one stays too */
};

static enum json_flat_merge merge(struct slice document, struct slice patch, enum repeated_value repeated,
                                  struct bytes *out) {
  struct given_field given[FIELDS_MAX];
  struct slice name, value;
  size_t given_n = 0;
  for (struct json_cursor cursor = json_open(patch); json_next_member(&cursor, &name, &value);) {
    /* An object with a null would remove a field even from an equal object. */
    if (given_n == FIELDS_MAX || (value.at[0] == '{' && json_may_have_null(value))) return JSON_NOT_FLAT;
    if (repeated == REPEATED_IS_REPLACED && (is_container(value) || value.at[0] == 'n')) return JSON_NOT_FLAT;
    given[given_n++] = (struct given_field){name, value};
  }

  /* Each search begins behind the last match, since the two mostly have their fields in the same order. */
  struct replacement replacements[FIELDS_MAX];
  size_t replaced_n = 0, matched_n = 0, next = 0;
  for (struct json_cursor cursor = json_open(document);
       matched_n < given_n && json_next_member(&cursor, &name, &value);) {
    size_t tried_n = 0;
    for (; tried_n < given_n && !slice_equal(given[next].name, name); tried_n++)
      next = next + 1 < given_n ? next + 1 : 0;
    if (tried_n == given_n) continue;
    const struct slice new = given[next].value;
    next = next + 1 < given_n ? next + 1 : 0;
    matched_n++;

    const bool is_null = new.at[0] == 'n';
    const bool may_stay = repeated == REPEATED_NULL_STAYS || (repeated == REPEATED_STAYS && !is_null);
    if (may_stay && json_is_same_value(value, new)) continue;
    if (is_null || is_container(new) || is_container(value)) return JSON_NOT_FLAT;
    replacements[replaced_n++] = (struct replacement){value, new};
  }
  if (matched_n < given_n) return JSON_NOT_FLAT;
  if (replaced_n == 0) return JSON_FLAT_UNCHANGED;

  const char *copied = document.at;
  bytes_reserve(out, document.n);
  for (const struct replacement *each = replacements; each < replacements + replaced_n; each++) {
    bytes_append(out, copied, (size_t)(each->old.at - copied));
    bytes_append_slice(out, each->new);
    copied = each->old.at + each->old.n;
  }
  bytes_append(out, copied, (size_t)(document.at + document.n - copied));
  return JSON_FLAT_MERGED;
}

enum json_flat_merge json_merge_flat(struct slice document, struct slice patch, bool keeps_nulls,
                                     struct bytes *out) {
  return merge(document, patch, keeps_nulls ? REPEATED_NULL_STAYS : REPEATED_STAYS, out);
}

bool json_replace_scalars(struct slice document, struct slice patch, struct bytes *out) {
  return merge(document, patch, REPEATED_IS_REPLACED, out) == JSON_FLAT_MERGED;
}

bool json_merge_is_document(struct slice patch) {
  return !json_may_have_null(patch);
}
