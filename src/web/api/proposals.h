/* Checks that the store has space for a write, and proposes the write to Raft. */
#ifndef CORACLE_API_PROPOSALS_H
#define CORACLE_API_PROPOSALS_H

#include "api/exchange.h"
#include "store/notes.h"

/* No document has revision 0, so a PUT with that condition can never succeed. The record of a refusal is one.
 */
static inline bool write_may_store_document(const struct command *c) {
  if (c->condition == COMMAND_UNCHANGED) return false;
  return c->type == COMMAND_PUT && !(c->condition == COMMAND_IF_REVISION && c->revision == 0);
}

/* The low bits of a command's references_stamp. */
enum { REFERENCES_STAMP_PRESENT = 1, REFERENCES_STAMP_ACTION = 2, REFERENCES_STAMP_FLAG_BITS = 2 };

/* Returns true for a put that only sets references to null, as part of a delete. */
static inline bool write_is_action(const struct command *c) {
  return (c->references_stamp & REFERENCES_STAMP_ACTION) != 0;
}

/* The part of a full disk's reserve that a command may use (node/disk_space.c). */
enum disk_reserve { RESERVE_NONE, RESERVE_FOR_DELETES, RESERVE_FOR_DROPS, RESERVE_FOR_TOKENS };
enum disk_reserve reserve_of_command(const struct command *);

/* Returns the number of bytes by which the command would grow the store. While memory is full, it returns at
 * least 1 for a PUT, so that the PUT is rejected: a replaced document stays in memory for a while. */
uint64_t write_store_growth_bytes(const struct exchange *, const struct command *);
/* Returns true if the disk, the memory and --max-data-bytes let the store grow by `growth_bytes`. This is for
 * writes that may use no reserve. */
bool write_has_space(const struct exchange *, uint64_t growth_bytes);
/* Describes why write_has_space() returned false. */
void write_explain_no_space(const struct exchange *, uint64_t growth_bytes, struct error *);
/* As leader_can_write(), but says how much space is missing. On a full disk, it leaves a request that may
 * only delete to writes_try_propose(). */
bool write_is_accepted(const struct exchange *, struct error *);
/* Rejects the request if the store has no room for `growth_bytes`: with 507, or 503 if it will have soon. */
bool write_require_space(const struct exchange *, enum disk_reserve, uint64_t growth_bytes);
/* Describes that unique indexes would grow beyond view->unique_free_bytes. Returns false. */
bool write_explain_unique_too_large(const struct exchange *, uint64_t needed_bytes, struct error *);
/* Returns true if a change by filter is a claim, which writes one log entry. */
bool change_is_claim(const struct exchange *);
/* Sets the call's origins for a request that has reached the leader. */
void write_note_origin(struct exchange *);
/* Returns which of the request's patches get notes in the log. */
enum notes_purpose write_notes_purpose(const struct exchange *);
/* Takes each result of a call, to learn the revision by which `coracle undo` finds its whole change. */
void write_note_result(struct api_call *, const struct replica_result *);
/* Gives the replay of a success the headers Coracle-Change and Coracle-Actions of the first response. */
void write_name_replayed_change(const struct api_call *, const struct store_result *first, struct response *);
/* Returns the change id that the log has for the header Prefer: change=TEXT. */
uint64_t write_hash_change_id(struct slice text);
/* Proposes the command with the request's idempotency key and origin. Rejects the request if a member is too
 * old for the command, if the disk is too full for it, if its unique values do not fit, or if memory runs
 * out. */
bool writes_propose(struct exchange *, const struct command *, uint64_t growth_bytes);
/* Like writes_propose(), but writes no response on failure. */
bool writes_try_propose(struct exchange *, const struct command *, uint64_t growth_bytes, struct error *);

#endif
