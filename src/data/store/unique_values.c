/* Finds the values that a document has in a unique index, and computes a digest of each.
 *
 * These rules decide what the log's commands do, so they must never change, and must not depend on the host.
 * That is why this file has its own walk over the JSON, and folds case by a fixed table. The walk accepts any
 * bytes, because version 0.1.0 could store corrupt documents. It cannot pause, so it only moves forward: its
 * time does not grow with the depth of a value.
 *
 * A digest is SipHash-2-4 with 128 bits, under the store's secret key. Nodes have different keys, but agree
 * on which values are equal: nobody can aim at a collision, and among a billion values its chance is 2^-69.
 */
#include "store/internal.h"

#include "base/case_fold.h"

#include <sodium.h>

_Static_assert(sizeof(struct digest) == crypto_shorthash_siphashx24_BYTES, "a digest is the whole hash");
_Static_assert((int)STORE_HASH_KEY_BYTES == (int)crypto_shorthash_siphashx24_KEYBYTES, "and has its key");

/* The state of a walk for one field. */
struct walk {
  const uint8_t *key;
  enum uniqueness comparison;
  bool has_unfolded;  /* as in struct unique_values */
  bool meets_array;   /* a step that is neither a * nor a position has met one */
  bool only_counts;   /* `found` stays empty */
  struct slice rest;  /* the part of the document that is not read yet */
  struct bytes *text; /* scratch space */
  size_t seen;        /* values so far, including nulls and the values inside of others */
  struct digest found[UNIQUE_VALUES_MAX];
  size_t found_n;
};

/* ---- Reading JSON ---- */

static void skip_byte(struct walk *w) {
  w->rest = (struct slice){w->rest.at + 1, w->rest.n - 1};
}

/* Moves to the next name or value. At the end of an object or array, it moves past the closing bracket and
 * returns false. */
static bool has_token(struct walk *w) {
  for (; w->rest.n > 0; skip_byte(w)) {
    const char c = w->rest.at[0];
    if (c == ']' || c == '}') {
      skip_byte(w);
      return false;
    }
    if ((uint8_t)c > ' ' && c != ',' && c != ':') return true;
  }
  return false;
}

/* Reads the name or the whole value that has_token() has found. */
static struct slice take_token(struct walk *w) {
  const char *begin = w->rest.at, *at = begin, *end = at + w->rest.n;
  struct json_skip skip = {0};
  json_skip(&skip, &at, end);
  if (at > end) at = end;
  w->rest = (struct slice){at, (size_t)(end - at)};
  return (struct slice){begin, (size_t)(at - begin)};
}

/* Moves to the next value in an object or array, and reads its name if it is in an object. */
static bool has_item(struct walk *w, bool is_object, struct slice *name) {
  if (!has_token(w)) return false;
  if (!is_object) return true;
  *name = take_token(w);
  return has_token(w);
}

static bool is_valid_json(const struct walk *w, struct slice token) {
  struct json_error error;
  return json_check(token, w->key, &error);
}

/* Returns the meaning of a string. It may lie in w->text. A corrupt string means its own bytes. */
static struct slice decode_string(struct walk *w, struct slice token) {
  if (token.n < 2 || token.at[0] != '"') return token;
  if (memchr(token.at, '\\', token.n) == NULL) return (struct slice){token.at + 1, token.n - 2};
  if (!is_valid_json(w, token)) return token;
  w->text->n = 0;
  json_decode(token, w->text);
  return slice_of_bytes(w->text);
}

/* ---- Digests ---- */

/* Each type has its own key, so values of different types differ. */
static struct digest digest_bytes(const struct walk *w, char type, const void *data, size_t n) {
  uint8_t key[STORE_HASH_KEY_BYTES];
  struct digest digest;
  memcpy(key, w->key, sizeof key);
  key[0] ^= (uint8_t)type;
  crypto_shorthash_siphashx24((uint8_t *)&digest, data, n, key);
  return digest;
}

static struct digest digest_pair(const struct walk *w, struct digest first, struct digest second) {
  const struct digest pair[] = {first, second};
  return digest_bytes(w, ',', pair, sizeof pair);
}

static struct digest digest_string(struct walk *w, struct slice token) {
  struct slice text = decode_string(w, token);
  if (w->comparison == UNIQUE_UNICODE && text.n > 0) {
    if (text.at != (const char *)w->text->data) {
      w->text->n = 0;
      bytes_append_slice(w->text, text);
    }
    case_fold(w->text, 0);
    text = slice_of_bytes(w->text);
  } else if (w->comparison == UNIQUE_ASCII && text.n > 0) {
    w->text->n = 0;
    uint8_t *lower = bytes_reserve(w->text, text.n); /* does not move a text that lies there already */
    uint8_t bits = 0;
    for (size_t i = 0; i < text.n; i++) {
      const uint8_t c = (uint8_t)text.at[i];
      bits |= c;
      lower[i] = c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
    }
    text.at = (const char *)lower;
    if (bits >= 0x80 && !case_is_folded(text)) w->has_unfolded = true;
  }
  return digest_bytes(w, '"', text.at, text.n);
}

static struct digest digest_number(struct walk *w, struct slice token) {
  enum { KEY_HEAD_BYTES = 3 }; /* the sign and the power of ten; a negative number has one more byte */
  const size_t bytes_max = token.n + KEY_HEAD_BYTES + 1;
  w->text->n = 0;
  uint8_t *key = bytes_reserve(w->text, bytes_max);
  const size_t n = json_number_key(token, key, bytes_max);
  /* The key of a number beyond 10^32766, or as close to zero, has no digits. Its spelling counts instead. */
  if (n == KEY_HEAD_BYTES + (token.at[0] == '-' ? 1u : 0u)) return digest_bytes(w, '?', token.at, token.n);
  return digest_bytes(w, '0', key, n);
}

/* Reads the next value. */
static struct digest digest_value(struct walk *w) {
  const char type = w->rest.at[0];
  if (type == '"') return digest_string(w, take_token(w));
  if (type != '[' && type != '{') {
    const struct slice value = take_token(w);
    const bool is_number =
        json_is_integer(value) || (json_type(value) == JSON_NUMBER && is_valid_json(w, value));
    return is_number ? digest_number(w, value) : digest_bytes(w, '?', value.at, value.n);
  }

  struct digest all = {0};
  struct slice name = {0};
  skip_byte(w);
  while (has_item(w, type == '{', &name) && ++w->seen <= UNIQUE_VALUES_MAX) {
    const struct digest digest = digest_value(w);
    if (type == '[') {
      all = digest_pair(w, all, digest);
      continue;
    }
    /* A sum does not depend on the order of the fields. */
    name = decode_string(w, name);
    const struct digest field = digest_pair(w, digest_bytes(w, ':', name.at, name.n), digest);
    all = (struct digest){all.low + field.low, all.high + field.high};
  }
  return digest_bytes(w, type, &all, sizeof all);
}

/* ---- The values of a field, and of an index ---- */

static void add_value(struct walk *w) {
  if (++w->seen > UNIQUE_VALUES_MAX) return;
  if (w->rest.at[0] == 'n') { /* null is no value */
    take_token(w);
    return;
  }
  if (w->only_counts)
    take_token(w);
  else
    w->found[w->found_n] = digest_value(w);
  w->found_n++;
}

/* Adds the values to which the path leads from the next value, beginning with its step number `depth`. Inside
 * an element of a *, it reads that value to its end, because the next element follows. */
static void follow_path(struct walk *w, const struct json_path *path, size_t depth, bool is_in_element) {
  const bool is_array = w->rest.at[0] == '[', is_object = w->rest.at[0] == '{';
  struct slice name = {0};
  if (depth == path->n && !is_array) {
    add_value(w);
    return;
  }
  if (!is_array && !is_object) {
    take_token(w);
    return;
  }
  if (is_array && depth < path->n && path->steps[depth].index == SIZE_MAX &&
      !slice_is(path->steps[depth].name, "*"))
    w->meets_array = true;
  skip_byte(w);
  bool is_found = false;
  for (size_t i = 0; w->seen <= UNIQUE_VALUES_MAX && has_item(w, is_object, &name); i++) {
    const struct json_step *step = &path->steps[depth];
    if (depth == path->n) {
      /* The path ends at an array, so each element is a value. */
      add_value(w);
    } else if (is_array && slice_is(step->name, "*")) {
      follow_path(w, path, depth + 1, true);
    } else if (!is_found && (is_array ? step->index == i : slice_equal(decode_string(w, name), step->name))) {
      /* If an object repeats the name, only the first field counts. */
      is_found = true;
      follow_path(w, path, depth + 1, is_in_element);
      if (!is_in_element) return;
    } else {
      take_token(w);
    }
  }
}

struct digest unique_values_digest(const struct slice values[], size_t n, enum uniqueness kind,
                                   const uint8_t key[STORE_HASH_KEY_BYTES]) {
  struct bytes text = {0};
  struct digest all = {0};
  struct walk w; /* not zeroed as a whole, since it is large */
  w.key = key;
  w.comparison = uniqueness_comparison(kind);
  w.text = &text;
  for (size_t field = 0; field < n; field++) {
    w.seen = 0;
    w.rest = values[field];
    const struct digest digest = digest_value(&w);
    all = field == 0 ? digest : digest_pair(&w, all, digest);
  }
  bytes_close(&text);
  return all;
}

enum store_outcome unique_values_find(struct unique_values *values, const struct declaration *index,
                                      enum uniqueness kind, const uint8_t key[STORE_HASH_KEY_BYTES],
                                      struct slice document) {
  struct bytes text = {0};
  struct walk w; /* not zeroed as a whole, since it is large */
  bool is_within_limit = true;
  w.key = key;
  w.comparison = uniqueness_comparison(kind);
  w.only_counts = false;
  w.meets_array = false;
  w.has_unfolded = false;
  w.text = &text;
  values->n = 0;
  for (size_t field = 0; field < index->fields_n; field++) {
    w.seen = 0;
    w.found_n = 0;
    w.rest = document;
    if (has_token(&w)) follow_path(&w, &index->fields[field], 0, false);
    /* An earlier field has no value, so the document has none. The walk only looked for arrays. */
    if (field > 0 && values->n == 0) continue;
    const size_t n = field == 0 ? w.found_n : values->n * w.found_n;
    is_within_limit = w.seen <= UNIQUE_VALUES_MAX && n <= UNIQUE_VALUES_MAX;
    if (!is_within_limit) break;
    /* Combine each value so far with each value of this field. Going backwards overwrites none too early. */
    for (size_t i = n; i-- > 0;)
      values->all[i] =
          field == 0 ? w.found[i] : digest_pair(&w, values->all[i / w.found_n], w.found[i % w.found_n]);
    values->n = n;
    if (n == 0 && !uniqueness_refuses_arrays(kind)) break;
  }
  bytes_close(&text);
  values->has_unfolded = w.has_unfolded;
  if (!is_within_limit) return STORE_TOO_MANY_VALUES;
  return w.meets_array && uniqueness_refuses_arrays(kind) ? STORE_ARRAY_IN_PATH : STORE_DONE;
}

size_t unique_values_count(const struct declaration *index, const uint8_t key[STORE_HASH_KEY_BYTES],
                           struct slice document) {
  struct bytes text = {0};
  struct walk w; /* not zeroed as a whole, since it is large */
  size_t n = 1;
  w.key = key;
  w.only_counts = true;
  w.text = &text;
  for (size_t field = 0; field < index->fields_n && n > 0; field++) {
    w.seen = 0;
    w.found_n = 0;
    w.rest = document;
    if (has_token(&w)) follow_path(&w, &index->fields[field], 0, false);
    n *= w.found_n;
    if (w.seen > UNIQUE_VALUES_MAX || n > UNIQUE_VALUES_MAX) n = 0;
  }
  bytes_close(&text);
  return n;
}
