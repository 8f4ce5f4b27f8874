#include "spare_memory.h"

#include "relation/run.h"

uint64_t spare_memory_bytes = UINT64_MAX;

void __real_relations_begin(struct relations *, const struct run_options *);
void __wrap_relations_begin(struct relations *, const struct run_options *);
void __wrap_relations_begin(struct relations *all, const struct run_options *options) {
  struct run_options changed = *options;
  changed.spare_bytes = spare_memory_bytes;
  __real_relations_begin(all, &changed);
}
