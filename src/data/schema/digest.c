#include "schema/digest.h"

#include "schema/arithmetic.h"

#include <sodium.h>

enum { BLOCK_BYTES = 1024, HASH_UNITS = 16 };

_Static_assert((int)BLOCK_BYTES >= (int)SCHEMA_NUMBER_BYTES_MAX, "a number is one block");
_Static_assert(sizeof(struct digest) == crypto_shorthash_siphashx24_BYTES, "the output of SipHash-128");

/* The type is part of the message, so values of different types have unrelated digests. */
static struct digest hash(const struct digester *d, enum json_type type, struct digest before,
                          const void *data, size_t n, uint64_t *work) {
  uint8_t message[sizeof before + 1 + BLOCK_BYTES];
  struct digest digest;
  memcpy(message, &before, sizeof before);
  message[sizeof before] = (uint8_t)type;
  memcpy(message + sizeof before + 1, data, n);
  crypto_shorthash_siphashx24((uint8_t *)&digest, message, sizeof before + 1 + n, d->seed);
  *work += HASH_UNITS + n / 4;
  return digest;
}

static struct digest hash_number(const struct digester *d, struct slice text, uint64_t *work) {
  const struct json_number number = json_number_parts(text);
  char digits[SCHEMA_NUMBER_BYTES_MAX];
  size_t n = 0;
  for (size_t i = 0; i < number.digits.n; i++)
    if (number.digits.at[i] != '.') digits[n++] = number.digits.at[i];
  *work += text.n;
  return hash(d, JSON_NUMBER, (struct digest){{number.is_negative, (uint64_t)number.integers}}, digits, n,
              work);
}

/* Elements form a chain. Fields are added up, since their order does not matter. */
static void add_result(const struct digester *d, struct digest_level *level, uint64_t *work) {
  if (tape_type(d->tape, level->container) == JSON_ARRAY) {
    level->items = hash(d, JSON_ARRAY, level->items, &d->result, sizeof d->result, work);
    return;
  }
  if (level->has_name) {
    const struct digest field = hash(d, JSON_OBJECT, level->name, &d->result, sizeof d->result, work);
    level->items.words[0] += field.words[0];
    level->items.words[1] += field.words[1];
  } else {
    level->name = d->result;
  }
  level->has_name = !level->has_name;
}

enum digest_progress digester_step(struct digester *d, const struct tape *tape, uint32_t value,
                                   uint64_t *work) {
  static const struct digest zero;
  if (d->tape == NULL) {
    d->tape = tape;
    d->token = value;
    d->offset = 0;
    d->depth = 0;
  }
  if (d->depth > 0 && d->token == tape_next(tape, d->levels[d->depth - 1].container)) {
    const struct digest_level *level = &d->levels[--d->depth];
    d->result = hash(d, tape_type(tape, level->container), level->items, "", 0, work);
  } else if (tape_type(tape, d->token) >= JSON_ARRAY) {
    d->levels[d->depth++] = (struct digest_level){.container = d->token++};
    return DIGEST_MORE;
  } else if (tape_type(tape, d->token) == JSON_NUMBER) {
    if (!number_is_within_limits(tape_text(tape, d->token))) return DIGEST_BAD_NUMBER;
    d->result = hash_number(d, tape_text(tape, d->token++), work);
  } else {
    const struct slice text = tape_text(tape, d->token); /* It is empty for null, true and false. */
    const size_t n = smaller_of(text.n - d->offset, BLOCK_BYTES);
    d->result =
        hash(d, tape_type(tape, d->token), d->offset > 0 ? d->result : zero, text.at + d->offset, n, work);
    d->offset += (uint32_t)n;
    if (d->offset < text.n) return DIGEST_MORE;
    d->offset = 0;
    d->token++;
  }
  if (d->depth == 0) {
    d->tape = NULL;
    return DIGEST_DONE;
  }
  add_result(d, &d->levels[d->depth - 1], work);
  return DIGEST_MORE;
}

/* ---- Sets ---- */

void digest_set_begin(struct digest_set *set, uint32_t count) {
  set->digests.n = 0;
  set->slots.n = count + count / 2 + 1;
  if (set->slots.n <= set->slots.capacity) {
    memset(set->slots.at, 0, set->slots.n * sizeof *set->slots.at);
    return;
  }
  /* Fresh pages are zero already, so a large table is touched only as it fills. */
  free(set->slots.at);
  set->slots.at = memory_zalloc(set->slots.n * sizeof *set->slots.at);
  set->slots.capacity = set->slots.n;
}

bool digest_set_add(struct digest_set *set, struct digest digest, uint32_t *earlier) {
  uint32_t slot = (uint32_t)digest.words[0] % set->slots.n;
  for (; set->slots.at[slot] != 0; slot = (slot + 1) % set->slots.n) {
    *earlier = set->slots.at[slot] - 1;
    if (digest_equal(set->digests.at[*earlier], digest)) return false;
  }
  *ARRAY_PUSH(set->digests) = digest;
  set->slots.at[slot] = set->digests.n;
  return true;
}

void digest_set_close(struct digest_set *set) {
  free(set->digests.at);
  free(set->slots.at);
  *set = (struct digest_set){0};
}
