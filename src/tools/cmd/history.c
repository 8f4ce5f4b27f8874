/* `coracle history`: lists the changes of all collections or of one, or the versions of a document, from the
 * files of a node on this host. Many changes become few rows, and drops and bulk changes stand out among
 * ordinary writes. A row of a declaration says how it has changed. */
#include "api/response.h"
#include "base/memory.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "cmd/local_node.h"
#include "declare/declarations.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <stdlib.h>

struct history_options {
  struct client_options client;
  struct option_arguments arguments;
  struct local_node_options local;
  const char *since, *until, *token;
  uint64_t limit;
};

/* ---- Rows ---- */

enum row_kind { ROW_WRITES, ROW_BULK, ROW_DROP, ROW_STATE, ROW_UNKNOWN, ROW_SETTING };
static const char *const ROW_KINDS[] = {"writes", "bulk", "drop", "state", "unknown", "setting"};

enum { WRITE_KINDS = PAST_EXPIRED + 1 };
static const char *const WRITE_NAMES[WRITE_KINDS] = {"created", "replaced", "deleted", "expired"};

struct row {
  enum row_kind kind;
  uint64_t first, last;         /* revisions */
  uint64_t documents;           /* that were written or dropped, or that existed */
  uint64_t counts[WRITE_KINDS]; /* of the writes, by enum past_change_kind */
  struct bytes collection;      /* empty if the row sums up several, or is about a token */
  struct bytes id;              /* of a single write, or the name of an index or token */
  const char *setting;          /* what a ROW_SETTING did to `id` */
  struct bytes details;         /* how it changed a schema, a search or references */
  struct bytes token;           /* as past_token_of() names it; empty if the row sums up several */
  enum origin_kind request; /* ORIGIN_NONE if the log does not name it, or the row sums up several kinds */
  uint64_t change_id;       /* of a bulk change or a declaration with an origin */
  bool is_whole;            /* its revision alone names its change, with all declarations */
  bool is_sum;              /* the row sums up several requests */
  struct bytes body;        /* if it is a version of the one document that was asked for */
  bool expires;             /* that version has a time to live */
};

struct listing {
  struct past *past;
  struct past_subject subject;
  const char *token; /* NULL lists the writes of all tokens */
  size_t limit;
  struct row *rows; /* by their first revisions, but a sum by its last; room for twice the limit */
  size_t n;
  size_t current;   /* the row that took the last change */
  uint64_t omitted; /* the number of older rows that were removed */
  size_t body_bytes;
};

static void row_close(struct listing *listing, struct row *row) {
  listing->body_bytes -= row->body.n;
  bytes_close(&row->collection);
  bytes_close(&row->id);
  bytes_close(&row->details);
  bytes_close(&row->token);
  bytes_close(&row->body);
}

enum { BODY_BYTES_MAX = 16 * 1024 * 1024 }; /* of all versions that are shown */

/* One way to sum up rows. */
struct summing {
  uint64_t writes_max, bulk_max; /* the most documents in a row of ordinary writes, and in a bulk change */
  bool keeps_token, keeps_collection; /* only rows that agree in these are summed up */
};

static bool may_sum(const struct row *row, const struct summing *summing) {
  return row->kind <= ROW_BULK &&
         row->documents <= (row->kind == ROW_WRITES ? summing->writes_max : summing->bulk_max);
}

/* Returns the one of the first `n` rows to which a row can be added, or NULL. No write moves past a drop, a
 * large bulk change or a setting. */
static struct row *find_sum(struct row *rows, size_t n, const struct row *row,
                            const struct summing *summing) {
  enum { ROWS_APART_MAX = 64 }; /* bounds the search */
  for (size_t i = 1; may_sum(row, summing) && i <= smaller_of(n, ROWS_APART_MAX); i++) {
    struct row *sum = &rows[n - i];
    if (sum->kind != ROW_WRITES && (sum->kind != ROW_BULK || sum->documents >= BULK_DOCUMENTS_MIN)) break;
    if (may_sum(sum, summing) &&
        (!summing->keeps_token || slice_equal(slice_of_bytes(&sum->token), slice_of_bytes(&row->token))) &&
        (!summing->keeps_collection ||
         slice_equal(slice_of_bytes(&sum->collection), slice_of_bytes(&row->collection))))
      return sum;
  }
  return NULL;
}

static void clear_unless_equal(struct bytes *text, struct slice other) {
  if (!slice_equal(slice_of_bytes(text), other)) text->n = 0;
}

/* Sums up rows from the oldest on, until they fit the limit. The newest row keeps its number. */
static void sum_up(struct listing *listing, const struct summing *summing) {
  struct row *rows = listing->rows;
  size_t kept = 0;
  for (size_t i = 0; i < listing->n; i++) {
    const bool is_too_long = listing->n - (i - kept) > listing->limit;
    struct row *sum = is_too_long && i + 1 < listing->n ? find_sum(rows, kept, &rows[i], summing) : NULL;
    if (sum == NULL) {
      rows[kept++] = rows[i];
      continue;
    }
    sum->kind = ROW_WRITES;
    sum->is_sum = true;
    if (rows[i].last > sum->last) sum->last = rows[i].last;
    if (rows[i].request != sum->request) sum->request = ORIGIN_NONE;
    clear_unless_equal(&sum->collection, slice_of_bytes(&rows[i].collection));
    clear_unless_equal(&sum->token, slice_of_bytes(&rows[i].token));
    sum->documents += rows[i].documents;
    for (size_t k = 0; k < WRITE_KINDS; k++) sum->counts[k] += rows[i].counts[k];
    row_close(listing, &rows[i]);

    /* The sum takes the row's place. Otherwise an older change would stand below it, and seem newer. */
    const struct row moved = *sum;
    memmove(sum, sum + 1, (size_t)(&rows[kept - 1] - sum) * sizeof *sum);
    rows[kept - 1] = moved;
  }
  listing->n = kept;
}

/* Makes the rows fit the limit. It first sums up small changes, so that they do not push drops and large
 * changes out. Tokens are mixed last, so that a job's many single writes keep their own row. Only then does
 * it remove the oldest rows. */
static void shorten(struct listing *listing) {
  enum { SMALL = BULK_DOCUMENTS_MIN - 1 };
  static const struct summing summings[] = {
      {UINT64_MAX, 0, .keeps_token = true, .keeps_collection = true},
      {SMALL, 0, .keeps_token = true},
      {SMALL, 0, .keeps_token = false},
      {UINT64_MAX, SMALL, .keeps_token = true, .keeps_collection = true},
      {UINT64_MAX, SMALL, .keeps_token = true},
      {UINT64_MAX, SMALL, .keeps_token = false},
  };
  for (size_t i = 0; listing->subject.id.n == 0 && i < sizeof summings / sizeof *summings; i++)
    sum_up(listing, &summings[i]);
  struct row *rows = listing->rows;
  size_t removed = 0;
  while (listing->n - removed > listing->limit || listing->body_bytes > BODY_BYTES_MAX)
    row_close(listing, &rows[removed++]);
  listing->omitted += removed;
  listing->n -= removed;
  memmove(rows, rows + removed, listing->n * sizeof *rows);
}

static struct row *find_row_of_change(const struct listing *listing, const struct command_origin *origin) {
  enum { ROWS_APART_MAX = 4096 }; /* bounds the search; beyond it, a change only gets a second row */
  for (size_t i = 1; origin->change != 0 && i <= smaller_of(listing->n, ROWS_APART_MAX); i++) {
    struct row *row = &listing->rows[listing->n - i];
    if (row->change_id == origin->change && row->kind == ROW_BULK &&
        slice_equal(slice_of_bytes(&row->token), past_token_of(origin)))
      return row;
  }
  return NULL;
}

/* Returns the row that the change belongs to, or NULL. */
static struct row *find_row(struct listing *listing, const struct past_change *change) {
  if (listing->subject.id.n > 0 || change->kind > PAST_EXPIRED || listing->n == 0) return NULL;
  struct row *row = &listing->rows[listing->current];
  const bool is_same_entry = row->last == change->revision && row->kind != ROW_SETTING;
  return is_same_entry ? row : find_row_of_change(listing, &change->origin);
}

static enum row_kind kind_of_row(const struct listing *listing, const struct past_change *change) {
  if (change->kind == PAST_DROPPED) return ROW_DROP;
  if (change->kind == PAST_EXISTED) return ROW_STATE;
  if (change->kind == PAST_UNKNOWN) return ROW_UNKNOWN;
  if (change->kind == PAST_SETTING) return ROW_SETTING;
  const bool is_large_cascade = past_is_cascade(change) && change->operations_n >= BULK_DOCUMENTS_MIN;
  return (change->is_bulk || is_large_cascade) && listing->subject.id.n == 0 ? ROW_BULK : ROW_WRITES;
}

static void add_change(void *argument, const struct past_change *reported) {
  static const char *const token_settings[WRITE_KINDS] = {"added the token", "changed the token",
                                                          "removed the token", "let expire the token"};
  struct listing *listing = argument;
  struct past_change change = *reported;
  const struct slice token = past_token_of(&change.origin);
  const bool is_boundary = change.kind == PAST_EXISTED || change.kind == PAST_UNKNOWN;
  if (listing->token != NULL && !is_boundary && !slice_is(token, listing->token)) return;
  if (change.kind == PAST_SETTING && listing->token != NULL) return;
  if (collection_is_tokens(change.collection))
    change = (struct past_change){.kind = PAST_SETTING,
                                  .revision = change.revision,
                                  .id = change.id,
                                  .setting = token_settings[change.kind]};
  struct row *row = find_row(listing, &change);
  if (row == NULL) {
    if (listing->n == 2 * listing->limit || listing->body_bytes > BODY_BYTES_MAX) shorten(listing);
    row = &listing->rows[listing->n++];
    *row = (struct row){.kind = kind_of_row(listing, &change),
                        .first = change.revision,
                        .request = change.origin.kind,
                        .change_id = change.origin.change,
                        .is_whole = past_names_whole_change(&change),
                        .setting = change.setting};
    bytes_append_slice(&row->collection, change.collection);
    bytes_append_slice(&row->id, change.id);
    bytes_append_slice(&row->token, token);
  }
  clear_unless_equal(&row->collection, change.collection);
  if (change.kind == PAST_SETTING) {
    declaration_append_change(&change, &row->details);
  } else if (change.record != NULL) {
    bytes_append_slice(&row->body, store_record_body(change.record));
    row->expires = change.record->expires;
    listing->body_bytes += row->body.n;
  }
  listing->current = (size_t)(row - listing->rows);
  row->last = change.revision;
  row->documents += change.documents;
  if (change.kind <= PAST_EXPIRED) row->counts[change.kind]++;
}

/* Returns the number with which `coracle undo` takes back the row, or 0 if the row is not one such change. */
static uint64_t row_number(const struct row *row) {
  const bool is_change = row->kind != ROW_STATE && row->kind != ROW_UNKNOWN && row->counts[PAST_EXPIRED] == 0;
  return is_change && row->is_whole && !row->is_sum ? row->first : 0;
}

/* ---- Text ---- */

static void append_change(const struct listing *listing, const struct row *row, struct bytes *out) {
  enum { TEXT_COLUMNS = 60, DETAILS_COLUMNS = 120 };
  const bool is_document = listing->subject.id.n > 0;
  const char *plural = row->documents == 1 ? "" : "s";
  if (row->kind == ROW_UNKNOWN)
    bytes_append_string(out, "unknown from here on: this part of the history is missing or damaged");
  else if (row->kind == ROW_STATE && is_document)
    bytes_append_string(out, row->documents > 0 ? "was" : "did not exist");
  else if (row->kind == ROW_STATE)
    bytes_printf(out, "had %s document%s", GROUPED(row->documents), plural);
  else if (row->kind == ROW_DROP && is_document)
    bytes_append_string(out, "dropped with its collection");
  else if (row->kind == ROW_DROP)
    bytes_printf(out, "DROPPED with %s document%s", GROUPED(row->documents), plural);
  else if (row->kind == ROW_BULK)
    bytes_append_string(out, "IN BULK: ");
  else if (row->kind == ROW_SETTING)
    bytes_append_string(out, row->setting);

  const bool is_single = row->kind == ROW_WRITES && row->documents == 1;
  const char *separator = "";
  for (size_t k = 0; k < WRITE_KINDS; k++) {
    if (row->counts[k] == 0) continue;
    if (!is_single) bytes_printf(out, "%s%s ", separator, GROUPED(row->counts[k]));
    bytes_append_string(out, WRITE_NAMES[k]);
    separator = ", ";
  }
  if (row->details.n > 0) {
    bytes_append_string(out, ": ");
    terminal_show(slice_of_bytes(&row->details), DETAILS_COLUMNS, out);
  }
  if (row->expires) bytes_append_string(out, " (expiring)");
  const bool shows_id = (is_single || row->kind == ROW_SETTING) && !is_document && row->id.n > 0;
  if (row->body.n == 0 && !shows_id) return;
  bytes_append_string(out, " ");
  terminal_show(slice_of_bytes(is_document ? &row->body : &row->id), TEXT_COLUMNS, out);
}

static void add_cell(struct table *table, struct slice text, bool may_be_several) {
  if (text.n == 0) text = slice_of(may_be_several ? "(several)" : "-");
  table_text(table, text, SIZE_MAX);
}

static void add_table_row(struct table *table, const struct listing *listing, const struct row *row,
                          bool with_collection) {
  if (row_number(row) != 0)
    table_cell(table, "%" PRIu64, row_number(row));
  else
    table_cell(table, "-");

  /* A node that was away knows only when it has learned of the change. */
  bool was_away;
  const uint64_t wall_ms = past_time_of(listing->past, row->first, &was_away);
  table_cell(table, "%s%s", wall_ms != 0 && was_away ? "by " : "", wall_ms != 0 ? TIME_TEXT(wall_ms) : "-");
  if (row->first == row->last)
    table_cell(table, "%" PRIu64, row->first);
  else
    table_cell(table, "%" PRIu64 "-%" PRIu64, row->first, row->last);

  /* A row that sums up writes may have several tokens and requests. An expiry has no token. */
  add_cell(table, slice_of_bytes(&row->token), row->is_sum && row->request != ORIGIN_EXPIRY);
  add_cell(table, slice_of(row->request != ORIGIN_NONE ? origin_kind_name(row->request) : ""), row->is_sum);
  if (with_collection) add_cell(table, slice_of_bytes(&row->collection), row->kind <= ROW_BULK);

  struct bytes change = {0};
  append_change(listing, row, &change);
  table_text(table, slice_of_bytes(&change), SIZE_MAX);
  bytes_close(&change);
}

static void append_text(const struct local_node *node, const struct history_options *options,
                        const struct listing *listing, struct bytes *out) {
  const bool is_of_all = listing->subject.collection.n == 0;
  struct table table = {.columns = 6 + is_of_all, .right = is_of_all ? "1110000" : "111000"};
  bytes_append_string(out, "From the history in ");
  terminal_show(slice_of(node->path), SIZE_MAX, out);
  bytes_printf(out, "%s:\n\n", node->owner.in_use ? "" : ", whose node is not running");
  table_cell(&table, "NUMBER"), table_cell(&table, "TIME"), table_cell(&table, "REVISION");
  table_cell(&table, "TOKEN"), table_cell(&table, "REQUEST");
  if (is_of_all) table_cell(&table, "COLLECTION");
  table_cell(&table, "CHANGE");
  for (size_t i = 0; i < listing->n; i++) add_table_row(&table, listing, &listing->rows[i], is_of_all);
  table_end(&table, out);

  if (listing->omitted > 0)
    bytes_printf(out, "\nOlder changes are left out. To see them, pass --until %" PRIu64 ".\n",
                 listing->rows[0].first - (listing->rows[0].kind != ROW_STATE));
  bytes_append_string(out,
                      "\nTo take back one change, and keep all other writes, run:\n  coracle undo NUMBER");
  local_node_append_place(node, &options->local, &options->client, out);
  bytes_append_string(out, "\n");
}

/* ---- JSON ---- */

static void append_json_row(const struct listing *listing, const struct row *row, struct bytes *out) {
  bool was_away;
  const uint64_t wall_ms = past_time_of(listing->past, row->first, &was_away);
  array_begin_object(out);
  field_text(out, "kind", ROW_KINDS[row->kind]);
  if (row_number(row) != 0) field_u64(out, "number", row_number(row));
  field_u64(out, "revision", row->first);
  field_u64(out, "last_revision", row->last);
  if (wall_ms != 0) field_u64(out, was_away ? "by_unix_ms" : "unix_ms", wall_ms);
  if (row->token.n > 0) field_string(out, "token", slice_of_bytes(&row->token));
  if (row->request != ORIGIN_NONE) field_text(out, "request", origin_kind_name(row->request));
  if (row->kind == ROW_DROP || row->kind == ROW_STATE) field_u64(out, "documents", row->documents);
  for (size_t k = 0; k < WRITE_KINDS; k++)
    if (row->counts[k] > 0) field_u64(out, WRITE_NAMES[k], row->counts[k]);
  if (listing->subject.collection.n == 0 && row->collection.n > 0)
    field_string(out, "collection", slice_of_bytes(&row->collection));
  if (row->kind == ROW_SETTING) field_text(out, "change", row->setting);
  if (row->details.n > 0) field_string(out, "details", slice_of_bytes(&row->details));
  if (row->id.n > 0 && (row->documents == 1 || row->kind == ROW_SETTING))
    field_string(out, row->kind == ROW_SETTING ? "name" : "id", slice_of_bytes(&row->id));
  if (row->body.n > 0) {
    field_bool(out, "expires", row->expires);
    field_name(out, "document");
    /* A bug in version 0.1.0 could store documents that are not valid JSON. */
    const struct slice body = slice_of_bytes(&row->body);
    bytes_append_slice(out, json_check_syntax(body) ? body : slice_of("null"));
  }
  bytes_append_string(out, "}");
}

static void append_json(const struct listing *listing, struct bytes *out) {
  struct bytes json = {0};
  bytes_append_string(&json, "{");
  field_u64(&json, "omitted", listing->omitted);
  field_open_nested(&json, "changes", "[");
  for (size_t i = 0; i < listing->n; i++) append_json_row(listing, &listing->rows[i], &json);
  bytes_append_string(&json, "]}");
  terminal_show_json(slice_of_bytes(&json), out);
  bytes_append_string(out, "\n");
  bytes_close(&json);
}

/* ---- The command ---- */

static int find_revision(struct past *past, const char *text, const struct past_subject *subject,
                         uint64_t *revision, struct disk_fault *fault) {
  struct moment moment;
  const int error = moment_parse(text, clock_wall_ms(), &moment, fault);
  return error != 0 ? error : local_node_find_revision(past, &moment, subject, revision, fault);
}

/* On success the fault names damage in the history, or is empty. */
static int list_changes(const struct history_options *options, struct past *past, struct listing *listing,
                        struct disk_fault *fault) {
  uint64_t since = options->since == NULL ? past_oldest(past) : 0, until = past_newest(past);
  int error =
      options->since != NULL ? find_revision(past, options->since, &listing->subject, &since, fault) : 0;
  if (error == 0 && options->until != NULL)
    error = find_revision(past, options->until, &listing->subject, &until, fault);
  if (error != 0) return error;
  if (options->until == NULL) until = past_newest(past); /* the search may have seen more */
  if (since > until) {
    disk_fault_set(fault,
                   "--since means revision %" PRIu64 ", which is after the revision of --until, %" PRIu64,
                   since, until);
    return CORACLE_ENOTFOUND;
  }
  error = past_visit_changes(past, &listing->subject, since, until,
                             &(struct past_visitor){.change = add_change, .argument = listing}, fault);
  shorten(listing);
  return error;
}

/* The files are enough, so a node is asked only to find them. */
static int open_node(const struct history_options *options, struct local_node *node,
                     struct disk_fault *fault) {
  struct client client;
  uint8_t cluster[CLUSTER_ID_BYTES];
  client_open(&client, "history", &options->client);
  const bool knows_cluster = options->local.data_dir == NULL && options->client.node != NULL &&
                             local_node_ask_cluster(&client, cluster);
  const int error = local_node_open(node, &options->local, &client, knows_cluster ? cluster : NULL, fault);
  client_close(&client);
  return error;
}

static int show_history(const struct history_options *options) {
  struct disk_fault fault = {0};
  struct local_node node;
  struct bytes out = {0};
  int error = open_node(options, &node, &fault);
  if (error == 0) {
    struct listing listing = {.past = node.past,
                              .token = options->token,
                              .limit = options->limit,
                              .rows = memory_alloc(2 * options->limit * sizeof(struct row))};
    /* check_options() has accepted the arguments. */
    if (options->arguments.n > 0) (void)local_node_read_subject(&options->arguments, &listing.subject, NULL);
    error = list_changes(options, node.past, &listing, &fault);
    if (error == 0 && options->client.output == CLIENT_JSON)
      append_json(&listing, &out);
    else if (error == 0)
      append_text(&node, options, &listing, &out);
    for (size_t i = 0; i < listing.n; i++) row_close(&listing, &listing.rows[i]);
    free(listing.rows);
    local_node_close(&node);
  }
  client_print(&out);
  bytes_close(&out);
  if (error == 0 && ferror(stdout)) {
    disk_fault_set(&fault, "cannot write to standard output");
    error = CORACLE_EIO;
  }
  if (*fault.text != '\0')
    fprintf(stderr, "coracle history: %s%s\n", error == 0 ? "warning: " : "", fault.text);
  return error == 0 ? 0 : 1;
}

static bool check_options(const void *values, struct bytes *why) {
  const struct history_options *options = values;
  struct past_subject subject;
  return options->arguments.n == 0 || local_node_read_subject(&options->arguments, &subject, why);
}

int history_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          MOMENT_OPTION("since", offsetof(struct history_options, since)),
          .initial_help = "the oldest revision in the history",
          .help = "Show only changes after this revision or time. That is faster if the history is long.",
          .has_no_variable = true,
      },
      {
          MOMENT_OPTION("until", offsetof(struct history_options, until)),
          .initial_help = "the newest revision",
          .help = "Show only changes up to this revision or time.",
          .has_no_variable = true,
      },
      {
          TOKEN_NAME_OPTION(offsetof(struct history_options, token)),
          .help = "Show only the writes of the token with this name.",
      },
      {
          NUMBER_OPTION("limit", "ROWS", offsetof(struct history_options, limit)),
          .initial = "20",
          .min = 1,
          .max = 100000,
          .help = "The most rows to show. Older ordinary writes are summed up before any row is left out.",
          .has_no_variable = true,
      },
      LOCAL_NODE_OPTIONS(struct history_options),
      CLIENT_OPTIONS(struct history_options),
  };
  static const struct option_command command = {
      .name = "history",
      .help = &HISTORY_HELP,
      .summary = "Shows the changes of all collections and tokens, those of one collection, or the versions "
                 "of one document, with their times, revisions, tokens and kinds of requests. "
                 "It reads the files of a node on this host, and changes nothing. Writes that "
                 "were rejected are not shown.",
      OPTION_TABLE(table),
      .argument = "[COLLECTION [ID]]",
      .argument_offset = offsetof(struct history_options, arguments),
      .arguments_max = 2,
      .check = check_options,
  };
  struct history_options options = {0};
  const int status = options_read(&command, argc, argv, &options);
  return status == OPTIONS_GO_ON ? show_history(&options) : status;
}
