#include "declarations/tally.h"

#include <stdlib.h>

#include "api/call.h"
#include "base/memory.h"

struct entry {
  struct attachment attachment;
  struct list_link link;
  const struct api_call *call;
};

static void init_tallies(const struct api *api, void *state) {
  (void)api;
  for (size_t i = 0; i < TALLIES_N; i++) list_init((struct list *)state + i);
}

static struct list *entries_of(struct api *api, enum tally tally) {
  static const struct endpoint_state_type type = {TALLIES_N * sizeof(struct list), init_tallies, NULL};
  return (struct list *)api_endpoint_state(api, &type) + tally;
}

static void release(struct attachment *attachment) {
  struct entry *entry = CONTAINER_OF(attachment, struct entry, attachment);
  list_remove(&entry->link);
  free(entry);
}

void tally_add(const struct exchange *x, enum tally tally) {
  static const struct attachment_type type = {.release = release};
  if (attachment_find(x->call, &type) != NULL) return;
  struct entry *entry = memory_zalloc(sizeof *entry);
  entry->call = x->call;
  list_append(entries_of(x->api, tally), &entry->link);
  attachment_add(x->call, &entry->attachment, &type);
}

size_t tally_count(struct api *api, enum tally tally, const char *name) {
  const struct list *entries = entries_of(api, tally);
  size_t n = 0;
  LIST_FOR_EACH (const struct entry, entry, entries, link)
    n += name == NULL || strcmp(entry->call->grant->name, name) == 0;
  return n;
}
