/* A hash table of a condition's operands. Unlike sorting, filling it takes linear time, so a list of 10,000
 * values fits into a turn. An operand has one entry as a text and one as a number, as far as it is either.
 * Slots of four bytes keep a set within OPERAND_SET_BYTES, and in one allocation. */
#include <sodium.h>

#include "base/memory.h"
#include "filter/internal.h"

_Static_assert((int)JSON_SEED_BYTES == (int)crypto_shorthash_KEYBYTES, "the seed is the key of SipHash-2-4");

enum { SUMMARY_BITS = 512 };

struct operand_set {
  uint8_t seed[JSON_SEED_BYTES];
  const struct operand *operands;      /* not owned */
  unsigned types;                      /* a bit for each enum json_type that an operand has */
  uint64_t summary[SUMMARY_BITS / 64]; /* of the texts; it rules out most others without the slow hash */
  size_t mask;                         /* the number of slots of each table, less one */
  uint32_t slots[]; /* the table of texts, then that of numbers; an operand's position + 1, or 0 */
};

static size_t bit_in_summary(struct slice text) {
  const uint8_t *at = (const uint8_t *)text.at;
  return text.n > 0 ? (((text.n * 31 + at[0]) * 31 + at[text.n / 2]) * 31 + at[text.n - 1]) % SUMMARY_BITS
                    : 0;
}

static uint64_t hash_text(const struct operand_set *set, struct slice text) {
  uint64_t hash;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)text.at, text.n, set->seed);
  return hash;
}

/* Equal numbers have the same hash, however they are spelled. */
static uint64_t hash_number(const struct operand_set *set, struct slice value) {
  const struct json_number number = json_number_parts(value);
  if (number.digits.n == 0) return 0;
  uint64_t state[2] = {2 * (uint64_t)number.integers + number.is_negative, 0};
  for (size_t i = 0; i < number.digits.n; i++) {
    if (number.digits.at[i] == '.') continue;
    if (state[1] >> 60 != 0) { /* the second word holds up to 16 digits, of four bits each */
      state[0] = hash_text(set, (struct slice){(const char *)state, sizeof state});
      state[1] = 0;
    }
    state[1] = state[1] << 4 | (uint64_t)(number.digits.at[i] - '0' + 1);
  }
  return hash_text(set, (struct slice){(const char *)state, sizeof state});
}

/* Returns the position of the slot that has this text or number, or else of the free slot for it. */
static size_t find_slot(const struct operand_set *set, struct slice wanted, bool is_number) {
  const size_t first = is_number ? set->mask + 1 : 0;
  for (uint64_t hash = is_number ? hash_number(set, wanted) : hash_text(set, wanted);; hash++) {
    const size_t at = first + (size_t)(hash & set->mask);
    if (set->slots[at] == 0) return at;
    const struct operand *o = &set->operands[set->slots[at] - 1];
    if (is_number ? json_numbers_equal(o->scalar, wanted) : slice_equal(slice_of_bytes(&o->text), wanted))
      return at;
  }
}

struct operand_set *operand_set_new(const struct operand *operands, size_t n,
                                    const uint8_t seed[JSON_SEED_BYTES]) {
  size_t slots = 2;
  while (slots < 2 * n) slots *= 2;
  struct operand_set *set = memory_zalloc(sizeof *set + 2 * slots * sizeof *set->slots);
  memcpy(set->seed, seed, sizeof set->seed);
  set->operands = operands;
  set->mask = slots - 1;
  for (uint32_t i = 0; i < n; i++) {
    const struct operand *o = &operands[i];
    if (o->is_text) set->slots[find_slot(set, slice_of_bytes(&o->text), false)] = i + 1;
    if (o->type == JSON_NUMBER) set->slots[find_slot(set, o->scalar, true)] = i + 1;
    set->types |= 1U << o->type;
    const size_t bit = bit_in_summary(slice_of_bytes(&o->text));
    set->summary[bit / 64] |= UINT64_C(1) << bit % 64;
  }
  return set;
}

bool operand_set_has_text(const struct operand_set *set, struct slice text) {
  const size_t bit = bit_in_summary(text);
  return (set->summary[bit / 64] >> bit % 64 & 1) != 0 && set->slots[find_slot(set, text, false)] != 0;
}

bool operand_set_has_scalar(const struct operand_set *set, struct slice value) {
  const enum json_type type = json_type(value);
  if ((set->types >> type & 1) == 0) return false;
  return type != JSON_NUMBER || set->slots[find_slot(set, value, true)] != 0;
}
