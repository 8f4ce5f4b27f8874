#include "terminal/duration.h"

static const struct {
  const char *name;
  uint64_t ms;
} units[] = {{"d", DAY_MS}, {"h", 3600 * SECOND_MS}, {"m", 60 * SECOND_MS}, {"s", SECOND_MS}, {"ms", 1}};

bool duration_parse(const char *text, uint64_t *ms) {
  const size_t digits_n = strspn(text, "0123456789");
  const char *unit = text[digits_n] != '\0' ? text + digits_n : "s";
  uint64_t count;
  if (!slice_to_u64((struct slice){text, digits_n}, &count)) return false;
  for (size_t i = 0; i < sizeof units / sizeof *units; i++)
    if (strcmp(unit, units[i].name) == 0) return !__builtin_mul_overflow(count, units[i].ms, ms);
  return false;
}

void duration_append(struct bytes *out, uint64_t ms) {
  size_t i = 0;
  while (ms % units[i].ms != 0) i++;
  bytes_append_u64(out, ms / units[i].ms);
  if (ms > 0) bytes_append_string(out, units[i].name);
}
