/* Passes over the JSON text that a reader does not need, with the processor's vector instructions: a whole
 * value (json_skip() in json/text.h), or the fields of an object up to a wanted one.
 *
 *     struct json_names names = {0};
 *     json_names_add(&names, slice_of("price"));
 *     struct json_skip skip = {.levels = 1};
 *     const char *at = object.at + 1;
 *     while (!json_skip_fields(&skip, &at, stop, &names)) ...   // move `stop` on
 *
 * No byte at or behind `stop` is read, so a text needs no padding. */
#ifndef CORACLE_JSON_SKIP_H
#define CORACLE_JSON_SKIP_H

#include "json/text.h"

enum { JSON_BEGINNINGS_MAX = 4 };

/* A summary of the wanted names, which rules out most others. All zero: none is wanted. */
struct json_names {
  uint64_t lengths;  /* bit n % 64: a name of n bytes is wanted */
  bool is_outermost; /* no bracket follows the object */
  size_t n;
  char beginnings[JSON_BEGINNINGS_MAX][2]; /* the bytes behind each opening quote, if all names fit here */
};

/* `name` is decoded, and has no quotes. */
static inline void json_names_add(struct json_names *names, struct slice name) {
  names->lengths |= UINT64_C(1) << name.n % 64;
  if (name.n == 0) names->n = JSON_BEGINNINGS_MAX; /* its second byte is not known */
  if (names->n < JSON_BEGINNINGS_MAX) {
    names->beginnings[names->n][0] = name.at[0];
    names->beginnings[names->n][1] = (char)(name.n > 1 ? name.at[1] : '"');
  }
  names->n++;
}

/* Begins between two fields, or continues. Returns true with *at at the opening quote of a name that may be
 * wanted, or behind the object; skip->levels is 0 then. Returns false at `stop`, or one byte further.
 * skip->levels_max has no meaning here. */
bool json_skip_fields(struct json_skip *, const char **at, const char *stop, const struct json_names *);

/* ---- For tests ---- */

enum json_skip_variant {
  JSON_SKIP_PORTABLE,
  JSON_SKIP_VECTORS, /* SSE2 or NEON, which all processors of their families have */
  JSON_SKIP_AVX2,
};
/* The processor can also run the variants before this one. */
enum json_skip_variant json_skip_best_variant(void);
/* Is json_skip_fields() with a given variant. Without names it passes a string, an object or an array. */
bool json_skip_with(enum json_skip_variant, struct json_skip *, const char **at, const char *stop,
                    const struct json_names *);

#endif
