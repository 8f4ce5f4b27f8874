/* Assertions on schemas. In all their texts, ' stands for a double quote. */
#ifndef TEST_SCHEMA_EXPECT_H
#define TEST_SCHEMA_EXPECT_H

#include "schema_case.h"
#include "unit.h"

#define VALID NULL

static inline struct bytes with_quotes(const char *text) {
  struct bytes out = {0};
  for (; *text != '\0'; text++) bytes_append(&out, *text == '\'' ? "\"" : text, 1);
  return out;
}

/* `expected` is VALID, or the beginning of "RULE PATH: DETAIL". The smallest slices must give the same. */
static inline struct verdict expect(const char *schema, const char *document, const char *expected) {
  struct bytes texts[] = {with_quotes(schema), with_quotes(document),
                          with_quotes(expected != VALID ? expected : "")};
  struct verdict verdict = verdict_of(slice_of_bytes(&texts[0]), slice_of_bytes(&texts[1]), 1);
  if ((verdict.result == SCHEMA_VALID) != (expected == VALID) ||
      strncmp(bytes_text(&verdict.words), bytes_text(&texts[2]), texts[2].n) != 0)
    fail_msg("%.300s on %.300s gives \"%s\"", schema, document, bytes_text(&verdict.words));
  for (size_t i = 0; i < 3; i++) bytes_close(&texts[i]);
  bytes_close(&verdict.words);
  return verdict;
}

/* Returns `head`, `n` copies of `part`, and `tail`. Each @ becomes the number of its copy, and & the next
 * number. The text is valid until the fourth later call. */
static inline const char *repeated(const char *head, const char *part, size_t n, const char *tail) {
  static struct bytes texts[4];
  static size_t calls;
  struct bytes *text = &texts[calls++ % 4];
  text->n = 0;
  bytes_append_string(text, head);
  for (size_t i = 0; i < n; i++)
    for (const char *c = part; *c != '\0'; c++) {
      if (*c == '@' || *c == '&')
        bytes_append_u64(text, i + (*c == '&'));
      else
        bytes_append(text, c, 1);
    }
  bytes_append_string(text, tail);
  return bytes_text(text);
}

#endif
