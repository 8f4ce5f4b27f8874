/* The settings of a backup's collections: schemas and search declarations. A restore declares them behind all
 * documents, and checks no stored document. So a backup can be restored even if it has documents from before
 * its schema. Only a strict schema checks their names, types and times, as with existing=keep.
 * A table that was unfinished is restored so, unless all documents are complete. */
#ifndef CORACLE_TRANSFER_RESTORE_SETTINGS_H
#define CORACLE_TRANSFER_RESTORE_SETTINGS_H

#include "declarations/inspection.h"
#include "transfer/backup.h"
#include "transfer/restore_migration.h"
#include "transfer/restore_rejections.h"

struct restored_settings {
  struct queue waiting;         /* the settings that have no outcome yet */
  size_t text_bytes;            /* memory of their texts */
  struct schema *compiling;     /* the first of them, while it is compiled as a schema; owned */
  struct inspection inspection; /* for that schema, if it is strict */
  struct bytes schema_outcomes, search_outcomes; /* the fields of JSON objects; owned */
  struct bytes unfinished_tables;                /* the items of a JSON array; owned */
  struct restore_migration migration;
};

void restored_settings_init(struct restored_settings *);
void restored_settings_close(struct restored_settings *, struct replica *);
size_t restored_settings_memory_bytes(const struct restored_settings *);

/* Keeps a copy of a setting, which is trimmed and valid JSON. Returns false if no cluster can have had it. */
bool restored_settings_add(struct restored_settings *, uint64_t line, bool is_search, struct backup_schema,
                           struct slice collection, struct slice text, struct error *);
/* Moves the setting that was added last to the front, if the documents of a replacing restore need it. */
void restored_settings_advance_last(struct restored_settings *, const struct exchange *);
/* Returns true if the first waiting setting must be declared before the next document. */
bool restored_settings_are_due(const struct restored_settings *);
/* Continues with the first waiting setting. If that is proposed, the job's result goes to
 * restored_settings_take_result(); if the proposal is refused, the next step repeats it. The job may also
 * await a log entry. Returns false if the restore must end. */
bool restored_settings_step(struct restored_settings *, struct exchange *, struct job *, bool replaces,
                            struct rejections *, size_t *budget, struct error *);
void restored_settings_take_result(struct restored_settings *, const struct exchange *, enum store_outcome);
/* Appends the fields "schema_outcomes", "search_outcomes" and "unfinished_tables", unless they are empty. */
void restored_settings_append_fields(const struct restored_settings *, struct bytes *out);

#endif
