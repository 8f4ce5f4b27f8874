/* Each part of a key is an encoded value followed by PART_END. PART_END and ESCAPE are
 * escaped inside a part, so a value sorts before any longer value that starts with it, whatever follows. */
#include "index/field_key.h"

#include "filter/instants.h"

enum { PART_END = 0, ESCAPE = 1 }; /* inside a part, such a byte b is written as ESCAPE, b + 1 */

/* Returns true if any of the eight bytes is at most ESCAPE. */
static bool needs_escape(uint64_t word) {
  const uint64_t ones = UINT64_MAX / UINT8_MAX;
  return ((word - ones * (ESCAPE + 1)) & ~word & ones << 7) != 0;
}

void field_key_append(struct field_key *key, const struct value_key *part) {
  if (!key->is_exact) return;
  uint8_t *to = key->bytes + key->n;
  const size_t n = part->n;
  size_t i = 0;
  for (uint64_t word; i + sizeof word <= n; i += sizeof word, to += sizeof word) {
    memcpy(&word, part->bytes + i, sizeof word);
    if (needs_escape(word)) break;
    memcpy(to, &word, sizeof word);
  }
  for (; i < n; i++) {
    const uint8_t byte = part->bytes[i];
    if (byte <= ESCAPE) *to++ = ESCAPE;
    *to++ = byte <= ESCAPE ? (uint8_t)(byte + 1) : byte;
  }
  *to++ = PART_END;
  key->n = (uint16_t)(to - key->bytes);
  key->is_exact = value_key_is_exact(value_key_slice(part));
}

size_t field_key_prefix_bytes(struct slice key, size_t parts) {
  size_t n = 0;
  for (; parts > 0 && n < key.n; parts--) {
    const char *end = memchr(key.at + n, PART_END, key.n - n);
    n = end != NULL ? (size_t)(end - key.at) + 1 : key.n;
  }
  return n;
}

bool field_key_is_exact(struct slice key) {
  const char *before = memrchr(key.at, PART_END, key.n - 1);
  if (before != NULL) key = (struct slice){before + 1, (size_t)(key.at + key.n - before - 1)};
  if (key.at[0] == KEY_STRING && key.n <= VALUE_KEY_BYTES_MAX) return true;
  struct value_key part;
  return field_key_take_part(&key, &part) && value_key_is_exact(value_key_slice(&part));
}

/* Gives a folded text that may be a time its capitals back, in `storage`. Its form depends on them. */
static struct slice unfold_time(struct slice text, char storage[ISO_ZONED_BYTES_MAX]) {
  if (text.n <= ISO_DAY_BYTES || text.n > ISO_ZONED_BYTES_MAX || text.at[ISO_YEAR_BYTES] != '-') return text;
  for (size_t i = 0; i < text.n; i++)
    storage[i] = (char)(text.at[i] >= 'a' && text.at[i] <= 'z' ? text.at[i] - 'a' + 'A' : text.at[i]);
  return (struct slice){storage, text.n};
}

/* An escape stands for a control character, which has the same effect on the form. */
void field_key_note_types(struct slice key, bool is_caseless, uint32_t forms[INDEX_FIELDS_MAX],
                          uint32_t layouts[INDEX_FIELDS_MAX], struct part_types *types) {
  if (key.n > 0 && key.at[0] == ESCAPE) return; /* the key is unknown, so its document is read anyway */
  unsigned summable = 0;
  for (size_t i = 0; key.n > 0; i++) {
    const size_t n = field_key_prefix_bytes(key, 1);
    if (key.at[0] == KEY_STRING) {
      char storage[ISO_ZONED_BYTES_MAX];
      const struct slice text = {key.at + 1, n - 2};
      text_add_form(is_caseless ? unfold_time(text, storage) : text, &forms[i], &layouts[i]);
    }
    if (key_rank_is_summable((uint8_t)key.at[0])) summable |= 1U << i;
    if (key.at[0] == KEY_CONTAINER) types->containers |= 1U << i;
    key = (struct slice){key.at + n, key.n - n};
  }
  types->unsummable |= ~summable;
}

bool field_key_take_part(struct slice *rest, struct value_key *part) {
  if (rest->n == 0) return false;
  const uint8_t *bytes = (const uint8_t *)rest->at;
  size_t i = 0, n = 0;
  for (; bytes[i] != PART_END; i++)
    part->bytes[n++] = bytes[i] == ESCAPE ? (uint8_t)(bytes[++i] - 1) : bytes[i];
  part->n = (uint8_t)n;
  *rest = (struct slice){rest->at + i + 1, rest->n - i - 1};
  return true;
}
