/* Makes texts of a fuzz target's input. A target first writes a valid text, so that random inputs get far,
 * and may then damage it. */
#ifndef CORACLE_FUZZ_TEXT_H
#define CORACLE_FUZZ_TEXT_H

#include "fuzz.h"

#include "json/text.h"

#define CHOOSE(in, choices) (choices)[fuzz_byte(in) % (sizeof(choices) / sizeof *(choices))]

/* Appends JSON that is written with ' for ". */
static inline void append_json(struct bytes *out, const char *text) {
  for (; *text != '\0'; text++) bytes_append(out, *text == '\'' ? "\"" : text, 1);
}

/* Replaces up to three bytes in a quarter of the texts, mostly with one of the `likely` bytes. Returns false
 * if it has left the text alone. */
static inline bool maybe_damage(struct fuzz_input *in, struct bytes *text, const char *likely) {
  if (fuzz_byte(in) % 4 != 3 || text->n == 0) return false;
  for (unsigned left = 1 + fuzz_byte(in) % 3u; left > 0; left--) {
    const size_t position = fuzz_u16(in) % text->n;
    const uint8_t byte = fuzz_byte(in);
    text->data[position] = fuzz_byte(in) % 4 == 3 ? byte : (uint8_t)likely[byte % strlen(likely)];
  }
  return true;
}

static inline bool is_json(struct slice text) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct json_error error;
  return json_check(text, seed, &error);
}

/* Returns the text of a field's value, which is empty if the object lacks the field. */
static inline struct slice field_of(struct slice object, const char *name) {
  struct slice value;
  return json_member(object, name, &value) ? value : slice_of("");
}

#endif
