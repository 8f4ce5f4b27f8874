/* Reads a backup of any version into the plan, from a node or a file. Each line is checked here, so the later
 * steps can trust the spool. */
#include "api/content.h"
#include "cmd/backup_text.h"
#include "cmd/export/export_plan.h"
#include "filter/query.h"
#include "schema/completion.h"
#include "store/counters.h"
#include "terminal/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { READ_BYTES = 256 * 1024, LINE_BYTES_MAX = 2 * API_DOCUMENT_BYTES_LIMIT + BACKUP_FRAME_BYTES_MAX };

enum { RESTARTS_MAX = 3 }; /* of a backup that had begun; each gets a new --timeout */

struct backup_reader {
  struct export_plan *plan;
  struct backup_text text;
  struct bytes line;          /* the start of a line that continues in the next piece */
  struct bytes decoded;       /* the value of a line that has it as a string */
  struct bytes id;            /* of the current document */
  struct bytes skipped;       /* the last collection that was not chosen */
  const char *bad_line;       /* what is wrong with the last line, as the rest of a sentence; or NULL */
  bool has_stopped;           /* the rest of the input cannot help */
  struct export_table *table; /* of the last line */
  struct schema_validator *validator; /* completes the documents of unfinished tables */
};

/* ---- Lines. Each function returns NULL, or what is wrong with the line. ---- */

#define DAMAGED "is damaged"

static bool is_json(const struct backup_reader *reader, struct slice text, enum json_type type) {
  return json_check(text, reader->plan->seed, &(struct json_error){0}) && json_type(json_trim(text)) == type;
}

static bool decode_value(struct backup_reader *reader, const struct backup_line *line) {
  reader->decoded.n = 0;
  if (!is_json(reader, line->value, JSON_STRING)) return false;
  json_decode(line->value, &reader->decoded);
  return true;
}

/* Gives a document the names and defaults that the filling would. If that fails, as when a field has two
 * different values under its old and new name, the document stays as it is, and so loses nothing. */
static void complete(struct backup_reader *reader, struct slice document, struct completed_document *out) {
  const struct completion completion = {
      .timestamps = TIMESTAMPS_KEEP, .bytes_max = LINE_BYTES_MAX, .check = CHECK_NOTHING, .is_stored = true};
  enum schema_result result;
  if (reader->validator == NULL) reader->validator = schema_validator_new(reader->plan->seed);
  schema_validator_begin_completing(reader->validator, reader->table->schema, document, &completion);
  do result = schema_validator_step(reader->validator, &(size_t){UINT32_MAX});
  while (result == SCHEMA_MORE);
  if (result == SCHEMA_VALID) schema_validator_take_completed(reader->validator, out);
}

static const char *take_document(struct backup_reader *reader, const struct backup_line *line) {
  struct export_plan *plan = reader->plan;
  struct export_table *table = reader->table;
  struct slice document = line->value, id;
  if (line->kind == BACKUP_TEXT) {
    if (!decode_value(reader, line)) return DAMAGED;
    document = json_trim(slice_of_bytes(&reader->decoded));
  }
  if (!json_check_and_find(document, plan->seed, "id", &id, &(struct json_error){0})) return DAMAGED;
  if (reference_id_of_value(id, &reader->id) != REFERENCE_ID) return "has a document without a valid id";

  struct completed_document completed = {0};
  if (table->is_unfinished) complete(reader, document, &completed);
  if (completed.text.n > 0) document = slice_of_bytes(&completed.text);
  export_see_document(plan, table, document, slice_of_bytes(&reader->id));
  spool_append(&plan->spool, &table->ranges, document);
  bytes_close(&completed.text);

  uint64_t number;
  if (table->is_serial && slice_to_u64(id, &number) && number <= COUNTER_MAX && number > table->last_id)
    table->last_id = number;
  table->expiring_n += line->expires_in.n > 0;
  table->rows_n++;
  plan->rows_n++;
  return NULL;
}

static struct schema *new_schema(struct backup_schema kind, struct slice json) {
  return schema_new_stored((struct stored_schema){
      .kind = kind.kind, .is_extended = kind.is_extended, .has_formats = kind.has_formats, .json = json});
}

static const char *take_schema(struct backup_reader *reader, const struct backup_line *line) {
  struct export_table *table = reader->table;
  if (table->schema != NULL || table->rows_n > 0) return "has a schema after another one, or after documents";
  if (!decode_value(reader, line)) return DAMAGED;
  const struct slice json = json_trim(slice_of_bytes(&reader->decoded));
  if (!json_check(json, reader->plan->seed, &(struct json_error){0})) return DAMAGED;
  struct schema *schema = new_schema(line->schema, json);
  enum schema_result result;
  do result = schema_compile(schema, &(size_t){UINT32_MAX});
  while (result == SCHEMA_MORE);
  if (result == SCHEMA_INVALID) {
    export_note(&reader->plan->left_behind, table, "the schema, which this version cannot read");
    schema_release(schema);
    return NULL;
  }
  table->schema = schema;
  table->is_serial = schema_is_serial(schema);
  table->is_unfinished = line->schema.is_unfinished;
  if (table->is_unfinished)
    export_note(&reader->plan->converted, table,
                "the table is unfinished, so the export has filled its rows");
  export_read_schema(reader->plan, table, json);
  return NULL;
}

static const char *take_index(struct backup_reader *reader, const struct backup_line *line) {
  if (!decode_value(reader, line) || !index_member_is_valid(slice_of_bytes(&reader->decoded))) return DAMAGED;
  *ARRAY_PUSH(reader->table->declared_indexes) =
      (struct declared_index){memory_strndup(bytes_text(&reader->decoded), reader->decoded.n), line->unique,
                              line->has_caseless_order};
  return NULL;
}

static const char *take_counter(struct export_table *table, const struct backup_line *line) {
  uint64_t counter;
  if (!slice_to_u64(line->value, &counter) || counter > COUNTER_MAX) return DAMAGED;
  if (table != NULL && counter > table->last_id) table->last_id = counter;
  return NULL;
}

static bool is_chosen(struct backup_reader *reader, struct slice collection) {
  const struct export_plan *plan = reader->plan;
  if (plan->chosen == NULL) return true;
  if (slice_equal(slice_of_bytes(&reader->skipped), collection)) return false;
  for (struct slice list = slice_of(plan->chosen), name; query_next_item(&list, &name);)
    if (plan->is_for_query ? slice_equal_caseless(name, collection) : slice_equal(name, collection))
      return true;
  reader->skipped.n = 0;
  bytes_append_slice(&reader->skipped, collection);
  return false;
}

static const char *take_parsed_line(struct backup_reader *reader, const struct backup_line *line) {
  struct export_plan *plan = reader->plan;
  if (line->kind == BACKUP_TOKEN || line->kind == BACKUP_PART) return NULL;
  if (line->kind == BACKUP_UNKNOWN || line->kind == BACKUP_FIRST) return DAMAGED;
  if (reader->table == NULL || !slice_equal(slice_of_bytes(&reader->table->collection), line->collection)) {
    if (collection_is_hidden(line->collection) || !is_chosen(reader, line->collection)) return NULL;
    if (!collection_name_is_valid(line->collection)) return DAMAGED;
    /* A counter outlives its table, and is no reason to make one. It follows the table's schema. */
    if (line->kind == BACKUP_COUNTER) return take_counter(export_find_table(plan, line->collection), line);
    reader->table = export_add_table(plan, line->collection);
  }
  switch (line->kind) {
  case BACKUP_SCHEMA:
    return take_schema(reader, line);
  case BACKUP_INDEX:
    return take_index(reader, line);
  case BACKUP_COUNTER:
    return take_counter(reader->table, line);
  case BACKUP_REFERENCES:
    if (!is_json(reader, line->value, JSON_OBJECT)) return DAMAGED;
    return reference_set_read(plan->references, line->collection, line->value) ? NULL : DAMAGED;
  case BACKUP_SEARCH:
    export_note(&plan->left_behind, reader->table, "the ranked search");
    return NULL;
  default:
    return take_document(reader, line);
  }
}

/* ---- The stream ---- */

static void take_line(struct backup_reader *reader, struct slice text) {
  const enum backup_verdict before = reader->text.verdict;
  backup_text_feed(&reader->text, text);
  /* The verdict is "truncated" from the first line until the last. */
  const enum backup_verdict after = reader->text.verdict;
  if (before == BACKUP_TRUNCATED && after == BACKUP_TRUNCATED && json_trim(text).n > 0) {
    struct backup_line line;
    backup_line_read(text, reader->plan->seed, &line);
    reader->bad_line = take_parsed_line(reader, &line);
  }
  const bool may_be_intact = after == BACKUP_EMPTY || after == BACKUP_TRUNCATED || after == BACKUP_INTACT;
  reader->has_stopped = !may_be_intact || reader->bad_line != NULL || reader->text.version > BACKUP_VERSION ||
                        reader->plan->spool.error != 0;
}

static bool take_piece(void *context, struct slice piece) {
  struct backup_reader *reader = context;
  for (const char *end; !reader->has_stopped && piece.n > 0 && (end = memchr(piece.at, '\n', piece.n));) {
    struct slice line = {piece.at, (size_t)(end + 1 - piece.at)};
    piece = (struct slice){end + 1, piece.n - line.n};
    if (reader->line.n > 0) {
      bytes_append_slice(&reader->line, line);
      line = slice_of_bytes(&reader->line);
    }
    take_line(reader, line);
    reader->line.n = 0;
  }
  if (reader->has_stopped) return false;
  bytes_append_slice(&reader->line, piece);
  reader->has_stopped = reader->line.n > LINE_BYTES_MAX;
  progress_show(&reader->plan->progress, reader->text.counted, reader->text.documents);
  return !reader->has_stopped;
}

/* Only the backup's last line may lack its line end, and that line has nothing for the plan. */
static void close_reader(struct backup_reader *reader) {
  backup_text_feed(&reader->text, slice_of_bytes(&reader->line));
  backup_text_end(&reader->text);
  progress_end(&reader->plan->progress);
  spool_flush(&reader->plan->spool);
  reader->plan->revision = reader->text.revision;
  reader->plan->is_partial = reader->text.is_partial;
  bytes_close(&reader->line);
  bytes_close(&reader->decoded);
  bytes_close(&reader->id);
  bytes_close(&reader->skipped);
  schema_validator_free(reader->validator);
}

static const char *describe_verdict(enum backup_verdict verdict) {
  switch (verdict) {
  case BACKUP_EMPTY:
    return "is empty";
  case BACKUP_COMPRESSED:
    return "is compressed. Unpack it, or pipe it from 'gunzip -c FILE' into --from -";
  case BACKUP_UTF_16:
    return "is UTF-16; save it as UTF-8";
  case BACKUP_NO_HEADER:
  case BACKUP_TEXT_BEFORE:
    return "does not begin with a backup's header. Name a file that 'coracle backup' has written";
  case BACKUP_TRUNCATED:
    return "is truncated: its last line is missing, so documents may be missing too. Use another backup";
  case BACKUP_TEXT_AFTER:
    return "has more text after its last line. 'coracle restore --check FILE' shows how to cut that off";
  case BACKUP_MISMATCH:
  case BACKUP_MISCOUNTED:
    return "was changed or damaged: it does not match its last line. Use another backup";
  case BACKUP_INTACT:
    break;
  }
  return NULL;
}

/* `name` is that of the file or the node. */
static bool check_backup(const struct backup_reader *reader, const char *name) {
  struct client *client = reader->plan->client;
  const char *fault = describe_verdict(reader->text.verdict);
  if (reader->text.version > BACKUP_VERSION)
    return client_fail(client, "the backup from %s has the newer format %" PRIu64 ". Use a newer coracle",
                       name, reader->text.version);
  if (reader->bad_line != NULL)
    return client_fail(client, "line %" PRIu64 " of the backup from %s %s. Use another backup",
                       reader->text.lines, name, reader->bad_line);
  return fault == NULL || client_fail(client, "the backup from %s %s", name, fault);
}

bool export_read_file(struct export_plan *plan, const char *name) {
  const bool is_input = strcmp(name, "-") == 0;
  const int fd = is_input ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return client_fail_on_file(plan->client, name, "cannot be opened", errno);
  struct backup_reader reader = {.plan = plan};
  char *piece = memory_alloc(READ_BYTES);
  ssize_t n;
  do n = read(fd, piece, READ_BYTES);
  while (n > 0 ? take_piece(&reader, (struct slice){piece, (size_t)n}) : n < 0 && errno == EINTR);
  const int error = n < 0 ? errno : 0;
  free(piece);
  if (!is_input) close(fd);
  close_reader(&reader);
  if (error != 0) return client_fail_on_file(plan->client, name, "cannot be read", error);
  return check_backup(&reader, is_input ? "standard input" : name);
}

/* Makes one attempt, and returns true if the whole backup has come. Otherwise *is_final says that another
 * attempt cannot help, and *has_begun that the plan is spoilt by a part of the backup. */
static bool request_backup(struct export_plan *plan, long timeout_ms, bool *has_begun, bool *is_final) {
  struct client *client = plan->client;
  struct backup_reader reader = {.plan = plan};
  const struct http_client_stream stream = {
      .context = &reader, .accept = "application/x-ndjson", .write = take_piece};
  client->credentials.is_needed = true; /* without them the node may send only what anyone may read */
  /* No confirmation follows, so the cluster does not take the export for its last backup. */
  const struct http_client_call call = {.method = "GET",
                                        .url = "/v1/collections",
                                        .headers = "Prefer: " BACKUP_CONFIRM_LATER "\r\n",
                                        .timeout_ms = timeout_ms,
                                        .stream = &stream};
  const bool has_ended = client_send(client, call);
  *is_final = has_ended || reader.has_stopped;
  close_reader(&reader);
  *has_begun = reader.text.bytes > 0;
  return *is_final && check_backup(&reader, client->current);
}

/* Another node would continue at a later moment, so a backup that breaks off starts again. */
enum outcome export_read_cluster(struct export_plan *plan, const struct document_options *options) {
  const uint64_t timeout_ms = options->timeout_ms;
  const long attempt_ms = (long)smaller_of((uint64_t)scan_attempt_ms(options), timeout_ms);
  struct retry retry = {.until_ms = clock_now_ms() + timeout_ms};
  enum outcome outcome;
  size_t restarts_n = 0;
  do {
    bool has_begun, is_final;
    if (request_backup(plan, attempt_ms, &has_begun, &is_final)) return OUTCOME_DONE;
    if (is_final) return OUTCOME_FAILED;
    if (!has_begun) continue;
    if (restarts_n++ == RESTARTS_MAX) return OUTCOME_UNAVAILABLE;
    export_plan_restart(plan);
    retry = (struct retry){.until_ms = clock_now_ms() + timeout_ms};
  } while (retry_after_failure(plan->client, &retry, &outcome));
  return outcome;
}

enum outcome export_require_permission(struct export_plan *plan, const struct document_options *options,
                                       struct slice name) {
  if (!plan->is_partial || export_find_table(plan, name) != NULL) return OUTCOME_DONE;
  char *collection = memory_strndup(name.at, name.n);
  const struct document_options whole = {.arguments = {.at = {collection}, .n = 1},
                                         .timeout_ms = options->timeout_ms};
  const enum outcome outcome = request_count(plan->client, &whole, &(uint64_t){0});
  free(collection);
  return outcome;
}
