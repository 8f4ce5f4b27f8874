/* Finds the values that a document has in a unique index, and computes a digest of each.
 *
 * These rules decide what the log's commands do, so they must never change, and must not depend on the host.
 * That is why this file has its own walk over the JSON, and folds ASCII letters only. The walk accepts any
 * bytes, because version 0.1.0 could store corrupt documents.
 *
 * A digest is SipHash-2-4 with 128 bits, under the store's secret key. Nodes have different keys, but agree
 * on which values are equal: nobody can aim at a collision, and among a billion values its chance is 2^-69.
 */
#include "store/internal.h"

#include <sodium.h>

_Static_assert(sizeof(struct digest) == crypto_shorthash_siphashx24_BYTES, "a digest is the whole hash");
_Static_assert((int)STORE_HASH_KEY_BYTES == (int)crypto_shorthash_siphashx24_KEYBYTES, "and has its key");

/* The state of a walk for one field. */
struct walk {
  const uint8_t *key;
  bool is_caseless;
  struct bytes *text; /* scratch space */
  size_t seen;        /* values so far, including nulls and the values inside of others */
  struct digest found[UNIQUE_VALUES_MAX];
  size_t found_n;
};

/* ---- Reading JSON ---- */

/* Returns the part of an object or array behind its opening bracket. */
static struct slice inside_of(struct slice container) {
  return (struct slice){container.at + 1, container.n - 1};
}

/* Takes the next name or value off the front of *rest. Returns false at the closing bracket. */
static bool take_token(struct slice *rest, struct slice *token) {
  const char *at = rest->at, *end = at + rest->n;
  struct json_skip skip = {0};
  while (at < end && ((uint8_t)*at <= ' ' || *at == ',' || *at == ':')) at++;
  const char *begin = at;
  json_skip(&skip, &at, end);
  if (at > end) at = end;
  *token = (struct slice){begin, (size_t)(at - begin)};
  *rest = (struct slice){at, (size_t)(end - at)};
  return token->n > 0;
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
  if (w->is_caseless && text.n > 0) {
    w->text->n = 0;
    uint8_t *lower = bytes_reserve(w->text, text.n); /* does not move a text that lies there already */
    for (size_t i = 0; i < text.n; i++) {
      const uint8_t c = (uint8_t)text.at[i];
      lower[i] = c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
    }
    text.at = (const char *)lower;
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

static struct digest digest_value(struct walk *w, struct slice value) {
  const char type = value.at[0];
  if (type == '"') return digest_string(w, value);
  if (type != '[' && type != '{') {
    const bool is_number =
        json_is_integer(value) || (json_type(value) == JSON_NUMBER && is_valid_json(w, value));
    return is_number ? digest_number(w, value) : digest_bytes(w, '?', value.at, value.n);
  }

  struct digest all = {0};
  struct slice rest = inside_of(value), name = {0}, item;
  while ((type == '[' || take_token(&rest, &name)) && take_token(&rest, &item) &&
         ++w->seen <= UNIQUE_VALUES_MAX) {
    const struct digest digest = digest_value(w, item);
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

static void add_value(struct walk *w, struct slice value) {
  if (++w->seen > UNIQUE_VALUES_MAX || slice_is(value, "null")) return;
  const struct digest digest = digest_value(w, value);
  w->found[w->found_n++] = digest;
}

/* Adds the values to which the path leads from `value`, beginning with its step number `depth`. */
static void follow_path(struct walk *w, struct slice value, const struct json_path *path, size_t depth) {
  const bool is_array = value.at[0] == '[', is_end = depth == path->n;
  struct slice rest = inside_of(value), name, item;
  if (is_end && !is_array) {
    add_value(w, value);
  } else if (is_array) {
    for (size_t i = 0; w->seen <= UNIQUE_VALUES_MAX && take_token(&rest, &item); i++) {
      if (is_end)
        add_value(w, item);
      else if (path->steps[depth].index == i || slice_is(path->steps[depth].name, "*"))
        follow_path(w, item, path, depth + 1);
    }
  } else if (value.at[0] == '{') {
    while (take_token(&rest, &name) && take_token(&rest, &item)) {
      if (!slice_equal(decode_string(w, name), path->steps[depth].name)) continue;
      follow_path(w, item, path, depth + 1);
      return;
    }
  }
}

bool unique_values_find(struct unique_values *values, const struct declaration *index, enum uniqueness kind,
                        const uint8_t key[STORE_HASH_KEY_BYTES], struct slice document) {
  struct bytes text = {0};
  struct walk w; /* not zeroed as a whole, since it is large */
  bool is_within_limit = true;
  w.key = key;
  w.is_caseless = kind == UNIQUE_CASELESS;
  w.text = &text;
  values->n = 0;
  document = json_trim(document);
  for (size_t field = 0; field < index->fields_n && document.n > 0; field++) {
    w.seen = w.found_n = 0;
    follow_path(&w, document, &index->fields[field], 0);
    const size_t n = field == 0 ? w.found_n : values->n * w.found_n;
    is_within_limit = w.seen <= UNIQUE_VALUES_MAX && n <= UNIQUE_VALUES_MAX;
    if (!is_within_limit) break;
    /* Combine each value so far with each value of this field. Going backwards overwrites none too early. */
    for (size_t i = n; i-- > 0;)
      values->all[i] =
          field == 0 ? w.found[i] : digest_pair(&w, values->all[i / w.found_n], w.found[i % w.found_n]);
    values->n = n;
    if (n == 0) break;
  }
  bytes_close(&text);
  return is_within_limit;
}
