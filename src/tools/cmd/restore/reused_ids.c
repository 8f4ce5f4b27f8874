#include "cmd/restore/reused_ids.h"

#include "base/hash_table.h"
#include "client/reply.h"
#include "cmd/backup_text.h"
#include "cmd/restore/identity.h"
#include "cmd/restore/preview.h"
#include "http/response.h"
#include "requests/references.h"
#include "schema/extensions.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <unistd.h>

enum {
  LOOKUP_MS = 3000, /* for each request; the restore does not depend on them */
  READ_BYTES = 64 * 1024,
  BATCH_DOCUMENTS_MAX = 1000, /* the limit of POST /v1/reads */
  BATCH_BYTES = 1024 * 1024,  /* a batch is sent once its documents have so many */
  REUSED_IDS_MAX = 750000,    /* their table then has 16 MiB */
  PIPE_MIB_MAX = 16,
  SHOWN_MAX = 20,   /* documents that the warning names */
  LISTED_MAX = 1000 /* documents that the JSON names */
};

/* A serial table of the cluster to which restored documents may refer. */
struct parent_table {
  char name[COLLECTION_BYTES_MAX + 1];
  bool is_compared; /* it has rows, and fields that identify them */
  uint64_t id_max;  /* none of its rows has a greater serial id */
  struct identity identity;
};

struct reused_id {
  uint64_t hash;      /* of the table's name and the id */
  uint64_t differing; /* a result of identity_compare() */
};
#define REUSED_IDS HASH_LAYOUT(struct reused_id)

/* A document of the backup that waits for its lookup in the cluster. */
struct waiting_document {
  struct bytes id, text; /* owned */
};

struct check {
  const struct reused_ids *state;
  struct client client; /* a copy, so that no failure changes the restore's node, response or error */
  struct document_options requests;
  uint8_t seed[JSON_SEED_BYTES];
  int fd; /* of a file */

  enum { READS_DECLARATIONS, READS_PARENTS, READS_CHILDREN } stage;
  bool is_over; /* no further line can change the result */
  struct restore_options all_tables;
  struct restore_preview backup;    /* has the backup's declarations, also those that --tables leaves out */
  struct reference_set *references; /* owned; those of the restored collections */
  ARRAY_OF(struct parent_table) parents;

  /* The waiting documents are all of one collection. */
  char collection[COLLECTION_BYTES_MAX + 1];
  struct parent_table *parent; /* that collection, if its rows are compared; else NULL */
  ARRAY_OF(struct waiting_document) batch;
  size_t batch_bytes;

  struct hash_table reused;
  uint64_t children_n;        /* restored documents that refer to a reused id */
  struct bytes lines, listed; /* the first of them, as text and as the elements of a JSON array; owned */
  struct bytes gap;           /* why the check is incomplete; empty if it is complete; owned */
};

/* Only the first reason is told. */
static void note_gap(struct check *c, const char *reason) {
  if (c->gap.n == 0) bytes_append_string(&c->gap, reason);
}

/* A token may lack the right to one collection. After any other failure, each further request would only make
 * the user wait. */
static void note_failure(struct check *c, enum outcome outcome) {
  note_gap(c, c->client.error);
  if (outcome != OUTCOME_DENIED) c->is_over = true;
}

/* ---- The parents' declarations ---- */

static bool is_restored(const struct check *c, struct slice collection) {
  const char *tables = c->state->options->tables;
  return tables == NULL || past_list_has(slice_of(tables), collection);
}

static struct parent_table *find_parent(const struct check *c, struct slice name) {
  for (size_t i = 0; i < c->parents.n; i++)
    if (slice_is(name, c->parents.at[i].name)) return &c->parents.at[i];
  return NULL;
}

static void add_reference(struct check *c, const struct reference *reference) {
  if (!is_restored(c, reference->collection)) return;
  reference_set_put(c->references, reference);
  if (find_parent(c, reference->to) != NULL) return;
  struct parent_table *parent = ARRAY_PUSH(c->parents);
  *parent = (struct parent_table){0};
  snprintf(parent->name, sizeof parent->name, "%.*s", (int)reference->to.n, reference->to.at);
}

/* Either side may know a reference that the other lacks. On the same field the cluster's wins, as in the
 * restore. */
static void find_references(struct check *c) {
  const struct declarations *backup = &c->backup.backup;
  for (size_t i = 0; i < backup->items.n; i++) {
    const struct declared *item = &backup->items.at[i];
    if (item->kind != DECLARED_REFERENCE) continue;
    add_reference(c, &(struct reference){.collection = slice_of(item->collection),
                                         .field = slice_of(item->name),
                                         .to = slice_of(item->to)});
  }

  struct reference_set *present = reference_set_new();
  const enum outcome outcome = request_references(&c->client, c->requests.timeout_ms, present);
  /* Without any known reference there is no sign of a danger, and so nothing to tell. */
  if (outcome != OUTCOME_DONE && c->parents.n > 0) note_gap(c, c->client.error);
  for (size_t i = 0; i < references_all(present).n; i++) add_reference(c, references_all(present).at[i]);
  reference_set_release(present);
}

/* Sets `is_compared` if the parent is a serial table with rows. Other ids are not given out twice. */
static enum outcome read_parent(struct check *c, struct parent_table *parent) {
  struct client *client = &c->client;
  enum outcome outcome = request_schema(client, parent->name, c->requests.timeout_ms, "GET", "", NULL);
  if (outcome == OUTCOME_MISSING) return OUTCOME_DONE;
  if (outcome != OUTCOME_DONE) return outcome;
  const struct slice schema = response_of(client, JSON_OBJECT);
  const struct slice id_rules = field_of(schema_properties(schema), "id");
  if (json_type(field_of(id_rules, SERIAL_KEYWORD)) != JSON_TRUE) return OUTCOME_DONE;
  identity_add_creation_time(&parent->identity, schema);
  identity_follow_table(&parent->identity, schema);

  /* A new cluster has few rows, so its greatest id spares nearly all lookups. */
  struct bytes path = {0};
  bytes_printf(&path, "/v1/collections/%s?sort=-id&limit=1&count=false&fields=id", parent->name);
  outcome = get_path(client, &c->requests, bytes_text(&path));
  bytes_close(&path);
  if (outcome != OUTCOME_DONE) return outcome;
  const struct slice page = response_of(client, JSON_ARRAY);
  if (json_type(page) != JSON_ARRAY) return fail_on_response(client);

  struct json_cursor rows = json_open(page);
  struct slice last_row;
  parent->is_compared = json_next_element(&rows, &last_row);
  /* A row from before the table was declared may have a text as its id. */
  if (parent->is_compared && !find_number(last_row, "id", &parent->id_max)) parent->id_max = UINT64_MAX;
  return OUTCOME_DONE;
}

static void take_index_of_cluster(struct index_list *list, struct slice index) {
  struct bytes collection = {0}, name = {0};
  struct parent_table *parent = find_parent(list->context, text_of(index, "collection", &collection));
  const struct slice member = text_of(index, "member", &name);
  const enum uniqueness unique = uniqueness_of_listed(index);
  if (parent != NULL && unique != UNIQUE_NONE && index_member_is_valid(member))
    identity_add_unique_index(&parent->identity, member, unique);
  bytes_close(&collection);
  bytes_close(&name);
}

/* An application that starts on a new cluster may not have declared everything yet. */
static void add_fields_of_backup(struct check *c) {
  const struct declarations *backup = &c->backup.backup;
  for (size_t i = 0; i < backup->items.n; i++) {
    const struct declared *item = &backup->items.at[i];
    struct parent_table *parent = find_parent(c, slice_of(item->collection));
    if (parent == NULL) continue;
    if (item->kind == DECLARED_SCHEMA && item->is_table)
      identity_add_creation_time(&parent->identity, slice_of_bytes(&item->json));
    if (item->kind == DECLARED_INDEX && item->unique != UNIQUE_NONE)
      identity_add_unique_index(&parent->identity, slice_of(item->name), item->unique);
  }
}

static bool compares_any_parent(const struct check *c) {
  for (size_t i = 0; i < c->parents.n; i++)
    if (c->parents.at[i].is_compared) return true;
  return false;
}

static void choose_parents(struct check *c) {
  find_references(c);
  for (size_t i = 0; i < c->parents.n && !c->is_over; i++) {
    const enum outcome outcome = read_parent(c, &c->parents.at[i]);
    if (outcome != OUTCOME_DONE) note_failure(c, outcome);
  }

  if (!c->is_over && compares_any_parent(c)) {
    struct index_list list = {&c->client, &c->requests, take_index_of_cluster, c};
    const enum outcome outcome = list_array_at(&list, "/v1/indexes");
    if (outcome != OUTCOME_DONE) note_failure(c, outcome);
    add_fields_of_backup(c);
  }

  for (size_t i = 0; i < c->parents.n; i++)
    if (c->parents.at[i].identity.paths.n == 0) c->parents.at[i].is_compared = false;
  if (!compares_any_parent(c)) c->is_over = true;
}

/* ---- Reused ids, and their children ---- */

static uint64_t hash_of_id(const struct check *c, struct slice table, struct slice id) {
  uint64_t hashes[2], hash;
  crypto_shorthash((uint8_t *)&hashes[0], (const uint8_t *)table.at, table.n, c->seed);
  crypto_shorthash((uint8_t *)&hashes[1], (const uint8_t *)id.at, id.n, c->seed);
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)hashes, sizeof hashes, c->seed);
  return hash;
}

/* `result` is that of the parent's read. */
static void judge_parent(struct check *c, const struct waiting_document *parent, struct slice result) {
  const struct slice kept = field_of(result, "document");
  if (json_type(kept) != JSON_OBJECT) return; /* the restore brings the backup's own row back */
  const uint64_t differing = identity_compare(&c->parent->identity, slice_of_bytes(&parent->text), kept);
  if (differing == 0) return;

  if (c->reused.n == REUSED_IDS_MAX) {
    note_gap(c, "too many rows differ");
    return;
  }
  const uint64_t hash = hash_of_id(c, slice_of(c->collection), slice_of_bytes(&parent->id));
  struct reused_id *entry = hash_table_find_or_add(&c->reused, hash, REUSED_IDS);
  entry->differing = differing;
}

/* A reference of a child that names a reused id. */
struct wrong_link {
  const struct reference *reference;
  struct bytes parent_id; /* owned */
  uint64_t differing;
};

/* Finds the child's first such reference. The caller closes link->parent_id in any case. */
static bool find_wrong_link(const struct check *c, struct slice child, struct wrong_link *link) {
  const struct reference_list references = references_from(c->references, slice_of(c->collection));
  for (size_t i = 0; i < references.n; i++) {
    link->reference = references.at[i];
    if (reference_parent_id(link->reference, child, &link->parent_id) != REFERENCE_ID) continue;
    const uint64_t hash = hash_of_id(c, link->reference->to, slice_of_bytes(&link->parent_id));
    const struct reused_id *entry = hash_table_find(&c->reused, hash, REUSED_IDS);
    if (entry == NULL) continue;
    link->differing = entry->differing;
    return true;
  }
  return false;
}

/* Appends the names of the differing fields with commas, as JSON strings or for a terminal. */
static void append_differing(const struct check *c, const struct wrong_link *link, bool as_json,
                             struct bytes *out) {
  const struct parent_table *parent = find_parent(c, link->reference->to);
  assert(parent != NULL); /* add_reference() has added both */
  const char *separator = "";
  for (size_t i = 0; i < parent->identity.paths.n; i++) {
    if ((link->differing >> i & 1) == 0) continue;
    const struct slice name = slice_of(parent->identity.fields[i].name);
    bytes_append_string(out, separator);
    separator = ", ";
    if (as_json)
      name_quote(name, out);
    else
      terminal_show(name, SIZE_MAX, out);
  }
}

static void show_child(struct check *c, struct slice id, const struct wrong_link *link) {
  const struct slice to = link->reference->to;
  bytes_printf(&c->lines, "  %s/", c->collection);
  terminal_show(id, SIZE_MAX, &c->lines);
  bytes_append_string(&c->lines, ": ");
  terminal_show(link->reference->field, SIZE_MAX, &c->lines);
  bytes_printf(&c->lines, " refers to %.*s/", (int)to.n, to.at);
  terminal_show(slice_of_bytes(&link->parent_id), SIZE_MAX, &c->lines);
  bytes_append_string(&c->lines, ", which differs in ");
  append_differing(c, link, false, &c->lines);
  bytes_append_string(&c->lines, "\n");
}

static void list_child(struct check *c, struct slice id, const struct wrong_link *link) {
  const struct slice to = link->reference->to;
  bytes_printf(&c->listed, "%s{\"collection\":\"%s\",\"id\":", c->listed.n > 0 ? "," : "", c->collection);
  name_quote(id, &c->listed);
  bytes_append_string(&c->listed, ",\"field\":");
  name_quote(link->reference->field, &c->listed);
  bytes_printf(&c->listed, ",\"to\":\"%.*s\",\"parent_id\":", (int)to.n, to.at);
  name_quote(slice_of_bytes(&link->parent_id), &c->listed);
  bytes_append_string(&c->listed, ",\"differing\":[");
  append_differing(c, link, true, &c->listed);
  bytes_append_string(&c->listed, "]}");
}

/* `result` is that of the child's read. */
static void judge_child(struct check *c, const struct waiting_document *child, struct slice result) {
  const bool exists = json_type(field_of(result, "document")) == JSON_OBJECT;
  /* A pipe is checked after the upload. The children that it has added then exist, with new revisions.
   * If the revision before it is not known, kept children are named too. */
  const bool is_after_writes = c->state->is_pipe && !c->state->options->dry_run;
  const bool is_added =
      is_after_writes ? exists && number_of(result, "revision") > c->state->revision_before : !exists;
  if (!is_added) return;

  struct wrong_link link = {0};
  const bool is_found = find_wrong_link(c, slice_of_bytes(&child->text), &link);
  assert(is_found); /* only such children wait for a lookup */
  c->children_n++;
  if (c->children_n <= SHOWN_MAX) show_child(c, slice_of_bytes(&child->id), &link);
  if (c->children_n <= LISTED_MAX) list_child(c, slice_of_bytes(&child->id), &link);
  bytes_close(&link.parent_id);
}

/* ---- Looking up the backup's documents in the cluster ---- */

static enum outcome request_documents(struct check *c, const struct waiting_document *documents, size_t n) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"reads\":[");
  for (size_t i = 0; i < n; i++) {
    bytes_printf(&body, "%s{\"path\":\"%s/", i > 0 ? "," : "", c->collection);
    percent_encode(&body, slice_of_bytes(&documents[i].id));
    bytes_append_string(&body, "\"}");
  }
  bytes_append_string(&body, "]}");

  const struct http_client_call call = {.method = "POST",
                                        .url = "/v1/reads",
                                        .json = bytes_text(&body),
                                        .timeout_ms = (long)c->requests.timeout_ms};
  const enum outcome outcome = retry_request(&c->client, call, c->requests.timeout_ms);
  bytes_close(&body);
  return outcome;
}

static enum outcome judge_results(struct check *c, const struct waiting_document *documents, size_t n) {
  const struct slice results = field_of(response_of(&c->client, JSON_OBJECT), "results");
  if (json_type(results) != JSON_ARRAY) return fail_on_response(&c->client);
  struct json_cursor rest = json_open(results);
  for (size_t i = 0; i < n; i++) {
    struct slice result;
    if (!json_next_element(&rest, &result)) return fail_on_response(&c->client);
    if (c->stage == READS_PARENTS)
      judge_parent(c, &documents[i], result);
    else
      judge_child(c, &documents[i], result);
  }
  return OUTCOME_DONE;
}

static void look_up_batch(struct check *c) {
  size_t request_n = c->batch.n;
  for (size_t done_n = 0; done_n < c->batch.n && !c->is_over;) {
    const struct waiting_document *documents = &c->batch.at[done_n];
    const size_t n = smaller_of(request_n, c->batch.n - done_n);
    enum outcome outcome = request_documents(c, documents, n);

    /* The request or its results may exceed a limit of the node, which fewer documents may meet. */
    const bool is_rejected = c->client.reply.status == 400 || c->client.reply.status == 413;
    if (is_rejected && n > 1) {
      request_n = n / 2;
      continue;
    }
    if (outcome == OUTCOME_DONE) outcome = judge_results(c, documents, n);
    if (outcome != OUTCOME_DONE) {
      note_failure(c, outcome);
      break;
    }
    done_n += n;
  }

  for (size_t i = 0; i < c->batch.n; i++) {
    bytes_close(&c->batch.at[i].id);
    bytes_close(&c->batch.at[i].text);
  }
  c->batch.n = 0;
  c->batch_bytes = 0;
}

/* ---- The passes over the backup ---- */

/* Returns true if the document must be looked up in the cluster. */
static bool needs_lookup(const struct check *c, struct slice document, struct slice id) {
  if (c->stage == READS_PARENTS) {
    uint64_t serial_id;
    return slice_to_u64(id, &serial_id) && serial_id <= c->parent->id_max;
  }
  struct wrong_link link = {0};
  const bool is_found = find_wrong_link(c, document, &link);
  bytes_close(&link.parent_id);
  return is_found;
}

/* An edited backup may have any text. The node rejects the lines that are skipped here. */
static void take_document(struct check *c, struct slice text) {
  struct slice id_value;
  if (!json_check_and_find(text, c->seed, "id", &id_value, &(struct json_error){0})) return;
  const struct slice document = json_trim(text);
  struct waiting_document waiting = {0};
  const bool has_id = reference_id_of_value(id_value, &waiting.id) == REFERENCE_ID;
  if (!has_id || !needs_lookup(c, document, slice_of_bytes(&waiting.id))) {
    bytes_close(&waiting.id);
    return;
  }

  bytes_append_slice(&waiting.text, document);
  *ARRAY_PUSH(c->batch) = waiting;
  c->batch_bytes += document.n;
  if (c->batch.n == BATCH_DOCUMENTS_MAX || c->batch_bytes >= BATCH_BYTES) look_up_batch(c);
}

static void begin_collection(struct check *c, struct slice name) {
  look_up_batch(c);
  snprintf(c->collection, sizeof c->collection, "%.*s", (int)name.n, name.at);
  struct parent_table *parent = find_parent(c, name);
  c->parent = parent != NULL && parent->is_compared ? parent : NULL;
}

static void take_line(void *check, const struct backup_line *line) {
  struct check *c = check;
  const bool is_document = line->kind == BACKUP_DOCUMENT || line->kind == BACKUP_TEXT;

  /* A backup has all its declarations before its first document. */
  if (c->stage == READS_DECLARATIONS && !is_document) restore_preview_take_line(&c->backup, line);
  if (c->stage == READS_DECLARATIONS && is_document) {
    choose_parents(c);
    c->stage = READS_PARENTS;
  }
  if (c->is_over || !is_document || !collection_name_is_valid(line->collection)) return;

  if (!slice_is(line->collection, c->collection)) begin_collection(c, line->collection);
  const bool is_wanted =
      c->stage == READS_PARENTS ? c->parent != NULL : references_from(c->references, line->collection).n > 0;
  if (!is_wanted) return;

  if (line->kind == BACKUP_DOCUMENT) {
    take_document(c, line->value);
  } else if (is_json_of_type(line->value, JSON_STRING)) { /* a document with line breaks is in a string */
    struct bytes text = {0};
    json_decode(line->value, &text);
    take_document(c, slice_of_bytes(&text));
    bytes_close(&text);
  }
}

/* The upload will read from the file's offset, so that must stay. */
static void feed_file(struct check *c, struct backup_text *text) {
  char piece[READ_BYTES];
  const off_t start = lseek(c->fd, 0, SEEK_CUR);
  while (!c->is_over) {
    const ssize_t n = pread(c->fd, piece, sizeof piece, start + (off_t)text->bytes);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) note_gap(c, "the backup cannot be read");
    if (n <= 0) return;
    backup_text_feed(text, (struct slice){piece, (size_t)n});
  }
}

static void pass_over_backup(struct check *c) {
  struct backup_text text = {.visit = take_line, .context = c};
  if (c->state->is_pipe)
    backup_text_feed(&text, slice_of_bytes(&c->state->beginning));
  else
    feed_file(c, &text);
  backup_text_end(&text);
  look_up_batch(c);
}

/* ---- The warning ---- */

static void warn_of_children(const struct check *c) {
  const bool is_one = c->children_n == 1;
  fprintf(stderr,
          "coracle restore: warning: %s restored document%s to a kept serial id whose row differs from the "
          "backup's:\n%.*s",
          GROUPED(c->children_n), is_one ? " refers" : "s refer", (int)c->lines.n,
          (const char *)c->lines.data);
  if (c->children_n > SHOWN_MAX)
    fprintf(stderr, "  and %s more; --output json lists %s\n", GROUPED(c->children_n - SHOWN_MAX),
            GROUPED(smaller_of(c->children_n, LISTED_MAX)));
  fprintf(stderr,
          "If a table has given its ids out again, as in a new cluster, these documents belong to the wrong "
          "rows.\n%s copy the cluster's new rows, restore with --existing replace, and add them again with "
          "new ids.\n",
          c->state->is_pipe ? "Then" : "Then do not keep them:");
}

static void report(const struct check *c, struct bytes *json) {
  if (c->children_n > 0) warn_of_children(c);
  if (c->gap.n > 0)
    fprintf(stderr,
            "coracle restore: warning: not all kept serial ids were compared with the backup's: %.*s\n",
            (int)c->gap.n, (const char *)c->gap.data);
  if (c->children_n == 0 && c->gap.n == 0) return;

  bytes_printf(json, "{\"count\":%" PRIu64 ",\"complete\":%s,\"documents\":[", c->children_n,
               c->gap.n == 0 ? "true" : "false");
  bytes_append_slice(json, slice_of_bytes(&c->listed));
  bytes_append_string(json, "]}");
}

/* ---- The steps ---- */

/* The copy shares the connection. The caller closes its reply. */
static struct client copy_of(const struct client *client) {
  struct client copy = *client;
  copy.reply = (struct http_client_reply){0};
  copy.attempts = (struct client_attempts){0}; /* its reads must not use up the numbers of the uploads */
  return copy;
}

static void close_check(struct check *c) {
  http_client_reply_close(&c->client.reply);
  restore_preview_close(&c->backup);
  reference_set_release(c->references);
  for (size_t i = 0; i < c->parents.n; i++) identity_close(&c->parents.at[i].identity);
  ARRAY_CLOSE(c->parents);
  ARRAY_CLOSE(c->batch);
  hash_table_close(&c->reused);
  bytes_close(&c->lines);
  bytes_close(&c->listed);
  bytes_close(&c->gap);
}

static void run_check(struct reused_ids *state, const struct client *client, int fd) {
  struct check c = {.state = state,
                    .client = copy_of(client),
                    .requests.timeout_ms = (uint64_t)clock_stretch_ms(LOOKUP_MS),
                    .fd = fd,
                    .all_tables.file = state->options->file,
                    .references = reference_set_new()};
  randombytes_buf(c.seed, sizeof c.seed);
  restore_preview_open(&c.backup, &c.all_tables);

  pass_over_backup(&c);
  if (state->is_cut && compares_any_parent(&c) && c.gap.n == 0)
    bytes_printf(&c.gap, "only the first %d MiB of a pipe are checked. Restore from a file to check all",
                 PIPE_MIB_MAX);

  /* Children may come before their parents, so they need a pass of their own. */
  if (c.reused.n > 0 && !c.is_over) {
    c.stage = READS_CHILDREN;
    pass_over_backup(&c);
  }
  report(&c, &state->json);
  close_check(&c);
}

void reused_ids_before_upload(struct reused_ids *state, const struct client *client, int fd) {
  enum { REVISION_MS = 2000 };
  if (state->options->existing != RESTORE_KEEP) return;
  state->is_pipe = fd < 0;
  if (!state->is_pipe) {
    run_check(state, client, fd);
    return;
  }
  struct client copy = copy_of(client);
  /* A list is a linearizable read, and needs no right to any one collection. */
  if (client_ask_briefly(&copy, "/v1/collections?limit=1", clock_stretch_ms(REVISION_MS)))
    state->revision_before = copy.reply.revision;
  http_client_reply_close(&copy.reply);
}

void reused_ids_take_piece(struct reused_ids *state, struct slice piece) {
  if (!state->is_pipe) return;
  const size_t room = (size_t)PIPE_MIB_MAX * 1024 * 1024 - state->beginning.n;
  bytes_append(&state->beginning, piece.at, smaller_of(piece.n, room));
  state->is_cut |= piece.n > room;
}

void reused_ids_after_upload(struct reused_ids *state, struct client *client) {
  if (state->options->existing != RESTORE_KEEP) return;
  const struct slice response = response_of(client, JSON_OBJECT);
  /* The response does not count the kept rows of the parents that --tables leaves out. */
  const bool may_keep_parents = number_of(response, "kept") > 0 || state->options->tables != NULL;
  if (state->is_pipe && may_keep_parents) run_check(state, client, -1);

  const bool has_fields = json_type(response) == JSON_OBJECT && json_open(response).rest.n > 0;
  if (state->json.n == 0 || !has_fields) return;
  struct bytes *body = &client->reply.body;
  body->n = (size_t)(response.at + response.n - 1 - (const char *)body->data); /* without the closing brace */
  bytes_printf(body, ",\"reused_ids\":%s}", bytes_text(&state->json));
}

void reused_ids_close(struct reused_ids *state) {
  bytes_close(&state->json);
  bytes_close(&state->beginning);
}
