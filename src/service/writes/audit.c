/* Writes and limits the log lines about destructive changes. */
#include "writes/audit.h"

#include <stdarg.h>
#include <stdlib.h>

#include "api/call.h"
#include "base/log_limit.h"
#include "base/memory.h"

enum { LIMITS_MAX = 256 };

struct sender_limit {
  uint64_t sender;  /* the hash of the token's name */
  const char *kind; /* compared by its address; NULL if the entry is unused */
  struct log_limit limit;
};

/* If the table is full, the entry that is closest to having rested is reused. */
static struct log_limit *find_limit(struct api *api, const char *name, const char *kind) {
  static const struct endpoint_state_type type = {.bytes = LIMITS_MAX * sizeof(struct sender_limit)};
  struct sender_limit *limits = api_endpoint_state(api, &type), *spare = limits;
  const uint64_t sender = api_keyed_hash(api, name, strlen(name));
  for (struct sender_limit *at = limits; at < limits + LIMITS_MAX; at++) {
    if (at->sender == sender && at->kind == kind) return &at->limit;
    if (at->limit.rested_ms < spare->limit.rested_ms) spare = at;
  }
  *spare = (struct sender_limit){.sender = sender, .kind = kind};
  return &spare->limit;
}

static void append_sender(const struct api_call *call, struct bytes *out) {
  const char *name = call->grant->name;
  if (name[0] == '\0')
    bytes_append_string(out, "a command on a node's host");
  else if (strcmp(name, GRANT_ANYONE) == 0)
    bytes_append_string(out, "somebody without a token");
  else
    bytes_printf(out, "the token %s", name);
}

static void log_action(struct exchange *x, const char *kind, uint64_t revision, const char *action) {
  char remark[LOG_LIMIT_REMARK_BYTES];
  struct bytes sender = {0}, end = {0};
  if (!log_limit_admit(find_limit(x->api, x->call->grant->name, kind), x->view->now_ms, remark)) return;
  append_sender(x->call, &sender);
  if (revision > 0) bytes_printf(&end, "; the revision before is %" PRIu64, revision - 1);
  bytes_append_string(&end, remark);
  /* Long names must not push the revision out of the line. */
  const int action_max = (int)(sizeof x->api->notice - sender.n - end.n - sizeof " ");
  snprintf(x->api->notice, sizeof x->api->notice, "%s %.*s%s", bytes_text(&sender), action_max, action,
           bytes_text(&end));
  x->call->notice = x->api->notice;
  bytes_close(&sender);
  bytes_close(&end);
}

void audit_change(struct exchange *x, uint64_t revision, const char *format, ...) {
  char action[WARNING_BYTES_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(action, sizeof action, format, arguments);
  va_end(arguments);
  log_action(x, format, revision, action);
}

void audit_drop(struct exchange *x, struct slice collection) {
  audit_change(x, 0, "drops the collection %.*s", (int)collection.n, collection.at);
}

/* ---- Requests that write many documents ---- */

struct tally {
  struct attachment attachment;
  uint64_t first_revision; /* the revision of the request's first entry */
  uint64_t replaced_n, deleted_n;
  bool is_logged;
};

static void release_tally(struct attachment *attachment) {
  free(CONTAINER_OF(attachment, struct tally, attachment));
}

void audit_bulk_entry(struct exchange *x, struct slice collection, const char *means, uint64_t revision,
                      const struct store_operation *operations, size_t operations_n) {
  static const struct attachment_type type = {.release = release_tally};
  if (attachment_find(x->call, &type) == NULL) {
    struct tally *first = memory_zalloc(sizeof *first);
    first->first_revision = revision;
    attachment_add(x->call, &first->attachment, &type);
  }
  struct tally *t = CONTAINER_OF(attachment_find(x->call, &type), struct tally, attachment);
  if (t->is_logged) return;
  for (size_t i = 0; i < operations_n; i++) {
    t->replaced_n += operations[i].outcome == STORE_REPLACED;
    t->deleted_n += operations[i].outcome == STORE_DELETED;
  }
  const uint64_t n = t->replaced_n + t->deleted_n;
  const bool is_half =
      n > 1 && collection.n > 0 && 2 * n >= store_count(replica_store(x->replica), collection) + t->deleted_n;
  if (n < BULK_DOCUMENTS_MIN && !is_half) return;
  t->is_logged = true;
  struct bytes action = {0};
  bytes_printf(&action, "%s at least %" PRIu64 " documents", t->deleted_n > 0 ? "deletes" : "changes", n);
  if (collection.n > 0) bytes_printf(&action, " of %.*s", (int)collection.n, collection.at);
  bytes_printf(&action, " %s", means);
  log_action(x, means, t->first_revision, bytes_text(&action));
  bytes_close(&action);
}
