/* Log entries: one allocation each, released with the last reference; and the texts of the core's error
 * codes. */
#include "raft/core.h"

#include <assert.h>
#include <stdlib.h>

const char *coracle_raft_strerror(int code) {
  switch (code) {
#define X(name, value, text)                                                                                 \
  case CORACLE_RAFT_##name:                                                                                  \
    return text;
    CORACLE_RAFT_ERRORS(X)
#undef X
  default:
    return code == 0 ? "success" : "unknown error";
  }
}

static void release_to_malloc(void *entry, size_t bytes) {
  (void)bytes;
  free(entry);
}

/* As malloc(3) is, the process's and not a server's. */
static struct {
  void *(*allocate)(size_t bytes);
  void (*release)(void *, size_t bytes);
} memory = {malloc, release_to_malloc};

void coracle_raft_entry_memory(void *(*allocate)(size_t bytes), void (*release)(void *, size_t bytes)) {
  memory.allocate = allocate;
  memory.release = release;
}

struct coracle_raft_entry *coracle_raft_entry_new(enum coracle_raft_entry_type type, size_t bytes) {
  assert(bytes <= CORACLE_RAFT_ENTRY_BYTES_MAX);
  struct coracle_raft_entry *entry = memory.allocate(sizeof *entry + bytes);
  if (entry == NULL) return NULL;
  entry->index = 0;
  entry->term = 0;
  entry->references = 1;
  entry->bytes = (uint32_t)bytes;
  entry->type = (uint8_t)type;
  return entry;
}

struct coracle_raft_entry *coracle_raft_entry_ref(struct coracle_raft_entry *entry) {
  assert(entry->references > 0 && entry->references < UINT32_MAX);
  entry->references++;
  return entry;
}

void coracle_raft_entry_unref(struct coracle_raft_entry *entry) {
  assert(entry->references > 0);
  if (--entry->references == 0) memory.release(entry, sizeof *entry + entry->bytes);
}
