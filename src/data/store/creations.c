#include "store/creations.h"

#include <assert.h>

/* The first byte of a note. Both are control characters, since keys.c takes any other note for an id. */
enum {
  NOTE_OF_CREATIONS = 0x1e,   /* bit i says that operation i has created its document; no later one has */
  NOTE_OF_WRONG_MARKS = 0x1f, /* bit i % CREATION_BITS is set if the mark of operation i is wrong */
};

void creations_write_note(const struct command *transaction, const struct store_result *result,
                          uint8_t note[COMMAND_DIGEST_BYTES]) {
  static const uint8_t empty[COMMAND_DIGEST_BYTES];
  assert(result->outcome == STORE_DONE && result->operations_n == transaction->operations_n);
  if (memcmp(note, empty, sizeof empty) != 0) return;

  /* Only a large transaction has marks, so a small one is not decoded again. */
  const bool is_large = transaction->operations_n > CREATION_BITS;
  struct slice left = transaction->encoded_operations;
  note[0] = NOTE_OF_CREATIONS;
  for (size_t i = 0; i < result->operations_n; i++) {
    struct command operation;
    const bool is_marked = is_large && command_next(&left, &operation) && operation.expects_creation;
    const bool has_created = result->operations[i].outcome == STORE_CREATED;
    if (is_marked || (has_created && i >= CREATION_BITS)) note[0] = NOTE_OF_WRONG_MARKS;
    if (has_created != is_marked) note[1 + i % CREATION_BITS / 8] |= (uint8_t)(1U << i % 8);
  }
}

bool creations_read_note(const uint8_t note[COMMAND_DIGEST_BYTES], size_t number,
                         const struct command *logged, enum store_outcome *outcome) {
  const bool is_set = (note[1 + number % CREATION_BITS / 8] & 1U << number % 8) != 0;
  if (note[0] == NOTE_OF_CREATIONS) {
    *outcome = is_set && number < CREATION_BITS ? STORE_CREATED : STORE_REPLACED;
    return true;
  }
  if (note[0] != NOTE_OF_WRONG_MARKS || logged == NULL || is_set) return false;
  *outcome = logged->expects_creation ? STORE_CREATED : STORE_REPLACED;
  return true;
}
