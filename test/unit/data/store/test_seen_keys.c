/* Goal: a repeated key gives its first line, and no single table grows large, since growing it cannot pause.
 */
#include "store/seen_keys.h"

#include "unit.h"

TEST(the_digests_of_ids_spread_over_all_tables) {
  enum { KEYS = 100 * SEEN_KEYS_TABLES };
  const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
  struct seen_keys seen = {0};
  for (uint64_t line = 1; line <= KEYS; line++)
    assert_int_equal(seen_keys_add(&seen, (struct digest){.low = line * golden_ratio}, line), 0);
  for (uint64_t line = 1; line <= KEYS; line++)
    assert_int_equal(seen_keys_add(&seen, (struct digest){.low = line * golden_ratio}, KEYS + line), line);
  for (size_t i = 0; i < SEEN_KEYS_TABLES; i++) assert_true(seen.tables[i].n <= 2 * KEYS / SEEN_KEYS_TABLES);
  seen_keys_close(&seen);
}
