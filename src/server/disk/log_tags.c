/* Gathers the tags of a segment's entries, for its summary (history/history_summary.c). */
#include "disk/internal.h"

/* Truncated entries keep their tags, so the indexes of a segment may fall. */
static bool continues(const struct history_tagged *run, uint32_t tag, uint64_t index) {
  return run->tag == tag && index > run->last && index - run->first <= UINT32_MAX;
}

void log_add_tag(history_tagger *tag_of, const struct log_record *record, history_tagged_runs *runs) {
  if (record->type != LOG_ENTRY || record->entry_type != CORACLE_RAFT_COMMAND) return;
  const uint32_t tag = tag_of((const uint8_t *)record->data.at, record->data.n, record->index);
  if (tag == 0) return;

  if (runs->n > 0 && continues(&runs->at[runs->n - 1], tag, record->index))
    runs->at[runs->n - 1].last = record->index;
  else
    *ARRAY_PUSH(*runs) = (struct history_tagged){.first = record->index, .last = record->index, .tag = tag};
}

void log_tag(struct log *log, const struct log_record *record) {
  if (log->options.tag_of != NULL)
    log_add_tag(log->options.tag_of, record, &log->segments[log->segments_n - 1].tagged);
}
