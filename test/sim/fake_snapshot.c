#include "fake_snapshot.h"

#include "base/codec.h"

#include <xxhash.h>

/* By docs/internals/disk-format.md, not by the code under test. */
enum { LENGTH_OFFSET = 80, MEMBERS_OFFSET = 84, CHECKSUM_BYTES = 8, BLOCK_BYTES = 262144 };

bool fake_snapshot_lose_members(struct fake_files *files, const char *name, struct slice instead) {
  struct bytes whole = {0}, other = {0};
  if (!fake_files_content(files, name, &whole)) return false;
  struct reader r = reader_of(whole.data + LENGTH_OFFSET, 4);
  size_t at = MEMBERS_OFFSET + get_u32(&r) + CHECKSUM_BYTES;
  bytes_append(&other, whole.data, LENGTH_OFFSET);
  put_u32(&other, (uint32_t)instead.n);
  bytes_append_slice(&other, instead);
  const uint64_t seed = XXH3_64bits(other.data, other.n);
  put_u64(&other, seed);
  for (uint64_t number = 0; at < whole.n; number++) {
    const size_t left = whole.n - at - CHECKSUM_BYTES, n = left < BLOCK_BYTES ? left : BLOCK_BYTES;
    bytes_append(&other, whole.data + at, n);
    put_u64(&other, XXH3_64bits_withSeed(whole.data + at, n, seed + number));
    at += n + CHECKSUM_BYTES;
  }
  fake_files_put(files, name, other.data, other.n);
  bytes_close(&whole);
  bytes_close(&other);
  return true;
}
