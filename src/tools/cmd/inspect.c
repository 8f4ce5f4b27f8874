/* `coracle inspect`: prints the contents of a data directory, as text or as JSON. */
#include "cmd/inspect.h"

#include "base/printable.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "join/join.h"
#include "offline/past.h"
#include "store/notes.h"
#include "terminal/options.h"
#include "terminal/terminal.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <sodium.h>

struct inspection {
  const struct inspect_options *options;
  const struct files *files;
  const struct directory_report *report;
  bool in_use; /* a process is using the directory */
};

/* ---- Shared by text and JSON output ---- */

/* Appends what a node would do at its next start, without a final full stop. */
static void append_next_start(const struct directory_report *report, struct bytes *out) {
  const struct disk_found *found = &report->start;
  if (report->start_error != 0) {
    bytes_printf(out, "would fail: %s", report->start_fault.text);
    return;
  }
  if (found->made) {
    bytes_append_string(out, "would create a new node");
    return;
  }
  bytes_printf(out, "would resume at entry %" PRIu64, found->last_index);
  if (found->snapshot.index > 0)
    bytes_printf(out, ", with the snapshot at entry %" PRIu64 " and %" PRIu64 " entries after it",
                 found->snapshot.index, found->last_index - found->snapshot.index);
  if (found->commit_index > 0)
    bytes_printf(out, "; entries up to %" PRIu64 " are known to be committed", found->commit_index);
  if (found->acknowledged.index > 0)
    bytes_printf(
        out,
        "; this directory lacks entry %" PRIu64 " of term %" PRIu64
        ", which the node had acknowledged: the node cannot become leader until it has that entry again",
        found->acknowledged.index, found->acknowledged.term);
  if (*found->cut != '\0') bytes_printf(out, "; %s", found->cut);
  if (*found->loss != '\0') bytes_printf(out, "; %s", found->loss);
}

/* Appends the member's name, or its raw data in hexadecimal if the name cannot be decoded. */
static void append_member_name(const struct coracle_raft_member *member, struct bytes *out) {
  struct join_member info;
  if (join_member_decode(member, &info) == 0)
    bytes_append_string(out, info.name);
  else
    for (size_t i = 0; i < member->data_bytes; i++) bytes_printf(out, "%02x", member->data[i]);
}

static const char *condition_name(const struct command *command) {
  switch (command->condition) {
  case COMMAND_ALWAYS:
    return "always";
  case COMMAND_IF_ABSENT:
    return "if-absent";
  case COMMAND_IF_PRESENT:
    return "if-present";
  case COMMAND_IF_REVISION:
    return "if-revision";
  case COMMAND_CREATE:
    return "create";
  case COMMAND_IF_BASE:
    return "if-base";
  case COMMAND_UNCHANGED:
    return "unchanged";
  }
  return "?";
}

/* ---- Text output ---- */

/* Prints text with '?' for each control character, because file names may contain them and the output may go
 * to a terminal. */
static void print(struct slice text, FILE *out) {
  struct bytes shown = {0};
  printable_append_slice(&shown, text);
  fputs(bytes_text(&shown), out);
  bytes_close(&shown);
}

static void print_members(const struct coracle_raft_configuration *configuration, FILE *out) {
  struct bytes name = {0};
  for (uint32_t i = 0; i < configuration->members_n; i++) {
    const struct coracle_raft_member *member = &configuration->members[i];
    name.n = 0;
    append_member_name(member, &name);
    fputs(i == 0 ? " " : ", ", out);
    print(slice_of_bytes(&name), out);
    fprintf(out, " (%016" PRIx64 "%s)", member->id,
            member->voter                    ? ""
            : join_member_is_standby(member) ? ", standby"
                                             : ", learner");
  }
  bytes_close(&name);
}

static void print_identity(const struct directory_report *report, FILE *out) {
  const struct meta *meta = &report->meta;
  const uint8_t *id = meta->stamp.cluster;
  char cluster[CLUSTER_ID_TEXT_BYTES];
  fprintf(out, "format        version %d\n", DISK_VERSION);
  if (report->meta_known) {
    fprintf(out,
            "node          %016" PRIx64 "\n"
            "cluster       %s\n"
            "generation    %" PRIu64 " (grows when the node creates, joins or recovers a cluster)\n"
            "start number  %" PRIu64 " (grows with every start of the node)\n"
            "term          %" PRIu64,
            meta->stamp.id, cluster_id_is_none(id) ? "none" : cluster_id_to_hex(id, cluster),
            meta->stamp.generation, meta->start, meta->term);
    if (meta->voted_for != 0)
      fprintf(out, ", voted for %016" PRIx64 "\n", meta->voted_for);
    else
      fputs(", voted for nobody\n", out);
  }
  fputs("\nmeta\n", out);
  for (int i = 0; i < 2; i++) {
    const struct meta_file *file = &report->metas[i];
    fprintf(out, "  %s  ", meta_name(i));
    for (int copy = 0; copy < 2 && file->exists; copy++) {
      fputs(copy == 0 ? "" : ", ", out);
      if (file->good[copy])
        fprintf(out, "sequence %" PRIu64, file->records[copy].sequence);
      else
        fputs("damaged", out);
    }
    fputs(file->exists ? "\n" : "missing\n", out);
  }
}

static void print_segment(const struct scanned_segment *segment, FILE *out) {
  fprintf(out, "  %s  %" PRIu64 " bytes, %" PRIu64 " frames, %" PRIu64 " entries", segment->name,
          segment->scan.file_bytes, segment->scan.frames_n, segment->entries_n);
  if (segment->entries_n > 0)
    fprintf(out, " (%" PRIu64 " to %" PRIu64 ", terms %" PRIu64 " to %" PRIu64 ")", segment->first_index,
            segment->last_index, segment->first_term, segment->last_term);
  if (segment->truncates_n > 0) fprintf(out, ", %" PRIu64 " truncations", segment->truncates_n);
  if (segment->left_over)
    fputs("; unused, left over from before the node last created, joined or recovered a cluster\n", out);
  else if (segment->damaged)
    fputs("; DAMAGED\n", out);
  else if (segment->scan.ending == SEGMENT_TORN)
    fprintf(out, "; torn write: %" PRIu64 " bytes at offset %" PRIu64 "\n", segment->scan.torn_bytes,
            segment->scan.end);
  else
    fputs("; clean\n", out);
}

static void print_snapshot(const struct scanned_snapshot *at, FILE *out) {
  fprintf(out, "  %s  %" PRIu64 " bytes", at->name, at->file_bytes);
  if (at->header_good)
    fprintf(out, ", index %" PRIu64 ", term %" PRIu64 ", %" PRIu64 " bytes of data, tag %016" PRIx64,
            at->snapshot.index, at->snapshot.term, at->snapshot.bytes, at->snapshot.tag);
  if (at->left_over)
    fputs("; unused, left over from before the node last created, joined or recovered a cluster", out);
  if (at->damaged) fputs("; DAMAGED", out);
  fputs("\n", out);
  if (at->image_good)
    fprintf(out,
            "    %" PRIu64 " documents of %" PRIu64 " bytes, %" PRIu64 " idempotency keys, %" PRIu64
            " indexes, revision %" PRIu64 ", state hash %016" PRIx64 "%016" PRIx64 "\n",
            at->documents, at->document_bytes, at->keys, at->indexes, at->revision, at->state_hash.high,
            at->state_hash.low);
  if (at->corrupt > 0)
    fprintf(out, "    %" PRIu64 " documents are corrupt (not valid JSON); the first is %s\n", at->corrupt,
            at->first_corrupt);
  if (at->unique_indexes > 0) fprintf(out, "    %" PRIu64 " of the indexes are unique\n", at->unique_indexes);
  if (at->schemas > 0) fprintf(out, "    %" PRIu64 " collections have a schema\n", at->schemas);
  if (at->searches > 0) fprintf(out, "    %" PRIu64 " collections have a search\n", at->searches);
  if (at->referring_collections > 0)
    fprintf(out, "    %" PRIu64 " collections have references\n", at->referring_collections);
  if (at->expiring > 0) fprintf(out, "    %" PRIu64 " of the documents expire\n", at->expiring);
  if (!at->header_good) return;
  fprintf(out, "    members as of entry %" PRIu64 ":", at->snapshot.configuration_index);
  print_members(&at->snapshot.configuration, out);
  if (at->snapshot.configuration.members_n == 0)
    fputs(" the list of members is lost; the node will get it from the other nodes when it starts", out);
  fputs("\n", out);
}

/* Returns the oldest revision from which all later ones can be rebuilt. */
static uint64_t first_revision(const struct directory_report *report) {
  const struct history_contents *history = report->history != NULL ? history_contents(report->history) : NULL;
  uint64_t first = state_first_revision(&report->start);
  for (size_t i = history != NULL ? history->ranges_n : 0; i-- > 0 && history->ranges[i].last + 1 >= first;)
    first = smaller_of(first, history->ranges[i].first);
  return first > 0 ? first : 1;
}

static void print_history(const struct history_contents *history, FILE *out) {
  fprintf(out, "\nhistory\n  %" PRIu64 " bytes in %" PRIu64 " files\n", history->bytes, history->files_n);
  for (size_t i = 0; i < history->ranges_n; i++)
    fprintf(out, "  revisions %" PRIu64 " to %" PRIu64 " can be rebuilt\n", history->ranges[i].first,
            history->ranges[i].last);
}

static void inspect_text(const struct inspection *inspection, FILE *out) {
  const struct directory_report *report = inspection->report;
  struct bytes start = {0};
  fputs("data          ", out);
  print(slice_of(inspection->options->path), out);
  fputs("\n", out);
  if (inspection->in_use)
    fputs("in use by a running process, so a write in progress may look like damage\n", out);
  print_identity(report, out);
  fputs(report->segments_n > 0 ? "\nlog\n" : "\nlog: none yet\n", out);
  for (size_t i = 0; i < report->segments_n; i++) print_segment(&report->segments[i], out);
  fputs(report->snapshots_n > 0 ? "\nsnapshots\n" : "\nsnapshots: none yet\n", out);
  for (size_t i = 0; i < report->snapshots_n; i++) print_snapshot(&report->snapshots[i], out);
  if (report->history != NULL) print_history(history_contents(report->history), out);
  if (report->others_n > 0) fputs("\nother files\n", out);
  for (size_t i = 0; i < report->others_n; i++) {
    fputs("  ", out);
    print(slice_of(report->others[i].name), out);
    fprintf(out, "  %" PRIu64 " bytes, %s\n", report->others[i].bytes, report->others[i].description);
  }
  if (report->damage_n > 0) fputs("\nDAMAGE\n", out);
  for (size_t i = 0; i < report->damage_n; i++) {
    fputs("  ", out);
    print(slice_of(report->damage[i]), out);
    fputs("\n", out);
  }
  fprintf(out, "\ndisk usage    %" PRIu64 " bytes in %" PRIu64 " files\nnext start    ", report->bytes,
          report->files_n);
  append_next_start(report, &start);
  print(slice_of_bytes(&start), out);
  if (report->start_error == 0 && report->start.last_index > 0) {
    fprintf(out, "\nlast entry    term %" PRIu64 ", index %" PRIu64, state_last_term(&report->start),
            report->start.last_index);
    fprintf(out, "\nrevisions     %" PRIu64 " to %" PRIu64 " are available to 'coracle recover --until'",
            first_revision(report), report->start.last_index);
  }
  if (report->rights.anyone != NULL) {
    start.n = 0;
    state_rights_text(&report->rights, &start);
    fprintf(out, "\ntokens        %s", bytes_text(&start));
  }
  fprintf(out, "\n%s\n", report->damage_n == 0 ? "sound" : "DAMAGED");
  bytes_close(&start);
}

/* Prints the document or collection of an operation, and its condition. */
static void print_target(const struct command *command, FILE *out) {
  print(command->collection, out);
  if (command->id.n == 0) return;
  fputs("/", out);
  print(command->id, out);
  if (command->condition != COMMAND_ALWAYS) fprintf(out, " %s", condition_name(command));
  if (command_has_revision(command)) fprintf(out, " %" PRIu64, command->revision);
  if (command->type == COMMAND_PUT) fprintf(out, ", %zu bytes", command->body.n);
  if (command->lasts_ms == COMMAND_LASTS_AS_BEFORE)
    fputs(", expires as before", out);
  else if (command->lasts_ms == COMMAND_LASTS_KEEP)
    fputs(", must exist and keeps its expiry", out);
  else if (command->lasts_ms != 0)
    fprintf(out, ", expires in %" PRIu64 " ms%s", command->lasts_ms & ~COMMAND_LASTS_IF_NEW,
            command->lasts_ms & COMMAND_LASTS_IF_NEW ? " if it is new" : "");
}

static void print_origin(const struct command_origin *origin, FILE *out) {
  if (origin->kind == ORIGIN_NONE) return;
  fprintf(out, ", %s%s", origin_kind_name(origin->kind), origin->kind != ORIGIN_EXPIRY ? " by " : "");
  print(past_token_of(origin), out);
  if (origin->change != 0) fprintf(out, ", change %016" PRIx64, origin->change);
  if (origin->undone.until != 0)
    fprintf(out, ", takes back writes of revisions %" PRIu64 " to %" PRIu64, origin->undone.since + 1,
            origin->undone.until);
}

static void print_notes(struct slice fields, FILE *out) {
  for (struct noted_field field; notes_next_field(&fields, &field);) {
    fputs(field.is_increment ? ", increments " : ", sets ", out);
    print(field.pointer, out);
  }
}

static void print_command(const struct log_record *record, FILE *out) {
  struct command command;
  struct command_once once;
  bool has_once;
  if (command_decode(record->data.at, record->data.n, &command, &once, &has_once) != 0) {
    fprintf(out, "command      of %zu bytes, unknown to this version", record->data.n);
    return;
  }
  fprintf(out, "%-12s ", command_name(&command));
  if (command.operations_n > 0) {
    struct slice left = command.encoded_operations;
    const char *before = ": ";
    fprintf(out, "%zu operation%s", command.operations_n, command.operations_n == 1 ? "" : "s");
    size_t position = 0;
    for (struct command operation; command_next(&left, &operation); before = "; ") {
      fprintf(out, "%s%s ", before, command_name(&operation));
      print_target(&operation, out);
      print_notes(notes_of_operation(&command.notes, position++), out);
    }
  } else {
    print_target(&command, out);
    print_notes(notes_of_operation(&command.notes, 0), out);
  }
  if (command.type == COMMAND_DROP)
    fprintf(out,
            ", the whole collection ('coracle undo %" PRIu64 "' brings it back; "
            "'coracle recover --until %" PRIu64 "' takes all collections back)",
            record->index, record->index - 1);
  if (uniqueness_ignores_case(command.unique))
    fprintf(out, ", caseless (%s)", uniqueness_word(command.unique));
  if (uniqueness_refuses_arrays(command.unique)) fputs(", refuses arrays", out);
  if (command.protocol != 0) fprintf(out, "to version %" PRIu64, command.protocol);
  if (command.type == COMMAND_RAISE_COUNTER) fprintf(out, " to %" PRIu64, command.counter);
  if (command.type == COMMAND_FORGET_KEYS || command.type == COMMAND_ABANDON_CHANGE) fprintf(out, "up to revision %" PRIu64, command.revision);
  if (command.type == COMMAND_MARK) fprintf(out, "%016" PRIx64, command.mark.id);
  if (command.type == COMMAND_CLOCK)
    fprintf(out, "%" PRIu64 " ms", command.clock_ms);
  else if (command.clock_ms != 0)
    fprintf(out, ", clock %" PRIu64 " ms", command.clock_ms);
  print_origin(&command.origin, out);
  if (!has_once) return;
  fputs(", once, key ", out);
  for (size_t i = 0; i < sizeof once.key; i++) fprintf(out, "%02x", once.key[i]);
}

static void print_record(const struct log_record *record, FILE *out) {
  struct coracle_raft_configuration configuration;
  if (record->type == LOG_TRUNCATE) {
    fprintf(out, "%" PRIu64 "  and all later entries: truncated\n", record->index);
    return;
  }
  fprintf(out, "%" PRIu64 "  term %" PRIu64 "  ", record->index, record->term);
  if (record->type == LOG_SNAPSHOT) {
    fprintf(out, "snapshot; %s\n",
            record->keep ? "the log continues" : "the snapshot replaces all earlier log entries");
    return;
  }
  switch (record->entry_type) {
  case CORACLE_RAFT_NOOP:
    fputs("no-op", out);
    break;
  case CORACLE_RAFT_CONFIGURATION:
    fputs("configuration", out);
    if (coracle_raft_configuration_decode(record->data.at, record->data.n, &configuration) == 0)
      print_members(&configuration, out);
    else
      fprintf(out, " of %zu bytes, unknown to this version", record->data.n);
    break;
  case CORACLE_RAFT_COMMAND:
    print_command(record, out);
    break;
  default:
    fprintf(out, "type %d of %zu bytes, unknown to this version", record->entry_type, record->data.n);
  }
  fputs("\n", out);
}

/* ---- JSON output ----
 *
 * Ids are hexadecimal strings, because 64 bits do not fit a JSON number. */

static json_t *number(uint64_t n) {
  return json_integer((json_int_t)n);
}

static json_t *number_or_null(bool is_known, uint64_t n) {
  return is_known ? number(n) : json_null();
}

/* Makes a JSON string of any bytes. If they are not valid UTF-8, non-ASCII bytes become '?'. */
static json_t *text(const char *at, size_t n) {
  json_t *value = n > 0 ? json_stringn(at, n) : json_string("");
  if (value != NULL) return value;
  struct bytes ascii = {0};
  for (size_t i = 0; i < n; i++) bytes_append(&ascii, (unsigned char)at[i] < 0x80 ? &at[i] : "?", 1);
  value = json_stringn((const char *)ascii.data, ascii.n);
  bytes_close(&ascii);
  return value;
}

static json_t *string(const char *s) {
  return text(s, strlen(s));
}

/* Makes a JSON string of the buffer, and frees the buffer. */
static json_t *take_text(struct bytes *bytes) {
  json_t *value = text((const char *)bytes->data, bytes->n);
  bytes_close(bytes);
  return value;
}

static json_t *hex_id(uint64_t id) {
  return json_sprintf("%016" PRIx64, id);
}

static json_t *hex(const uint8_t *at, size_t n) {
  struct bytes bytes = {0};
  for (size_t i = 0; i < n; i++) bytes_printf(&bytes, "%02x", at[i]);
  return take_text(&bytes);
}

static void set(json_t *object, const char *key, json_t *value) {
  int error = json_object_set_new(object, key, value);
  assert(error == 0 && "jansson has no memory, or this is no text");
  (void)error;
}

static void append(json_t *array, json_t *value) {
  int error = json_array_append_new(array, value);
  assert(error == 0);
  (void)error;
}

static void dump(json_t *value, size_t flags, FILE *out) {
  json_dumpf(value, out, flags);
  fputs("\n", out);
  json_decref(value);
}

static json_t *segment_object(const struct scanned_segment *segment) {
  const struct segment_scan *scan = &segment->scan;
  const bool has_entries = segment->entries_n > 0;
  const char *end = segment->damaged ? "damaged" : scan->ending == SEGMENT_TORN ? "torn" : "clean";
  json_t *object = json_object();
  set(object, "file", string(segment->name));
  set(object, "number", number_or_null(scan->header_good, scan->header.number));
  set(object, "bytes", number(scan->file_bytes));
  set(object, "frames", number(scan->frames_n));
  set(object, "entries", number(segment->entries_n));
  set(object, "first_index", number_or_null(has_entries, segment->first_index));
  set(object, "last_index", number_or_null(has_entries, segment->last_index));
  set(object, "first_term", number_or_null(has_entries, segment->first_term));
  set(object, "last_term", number_or_null(has_entries, segment->last_term));
  set(object, "truncations", number(segment->truncates_n));
  set(object, "left_over", json_boolean(segment->left_over));
  set(object, "end", string(end));
  set(object, "end_offset", number(scan->end));
  set(object, "torn_bytes", number(scan->torn_bytes));
  return object;
}

static json_t *members(const struct coracle_raft_configuration *configuration) {
  json_t *array = json_array();
  for (uint32_t i = 0; i < configuration->members_n; i++) {
    const struct coracle_raft_member *member = &configuration->members[i];
    struct bytes name = {0};
    json_t *object = json_object();
    append_member_name(member, &name);
    set(object, "node", hex_id(member->id));
    set(object, "name", take_text(&name));
    set(object, "voter", json_boolean(member->voter));
    if (join_member_is_standby(member)) set(object, "standby", json_true());
    append(array, object);
  }
  return array;
}

static json_t *snapshot_object(const struct scanned_snapshot *at) {
  const bool has_header = at->header_good, has_image = at->image_good;
  const bool has_members = has_header && at->snapshot.configuration.members_n > 0;
  json_t *object = json_object();
  set(object, "file", string(at->name));
  set(object, "file_bytes", number(at->file_bytes));
  set(object, "index", number_or_null(has_header, at->snapshot.index));
  set(object, "term", number_or_null(has_header, at->snapshot.term));
  set(object, "bytes", number_or_null(has_header, at->snapshot.bytes));
  set(object, "tag", has_header ? hex_id(at->snapshot.tag) : json_null());
  set(object, "documents", number_or_null(has_image, at->documents));
  set(object, "document_bytes", number_or_null(has_image, at->document_bytes));
  set(object, "keys", number_or_null(has_image, at->keys));
  set(object, "indexes", number_or_null(has_image, at->indexes));
  set(object, "unique_indexes", number_or_null(has_image, at->unique_indexes));
  set(object, "schemas", number_or_null(has_image, at->schemas));
  set(object, "searches", number_or_null(has_image, at->searches));
  if (at->referring_collections > 0)
    set(object, "referring_collections", number_or_null(has_image, at->referring_collections));
  set(object, "expiring", number_or_null(has_image, at->expiring));
  set(object, "spoilt_documents", number_or_null(has_image, at->corrupt));
  set(object, "revision", number_or_null(has_image, at->revision));
  set(object, "state_hash",
      has_image ? json_sprintf("%016" PRIx64 "%016" PRIx64, at->state_hash.high, at->state_hash.low)
                : json_null());
  set(object, "configuration_index", number_or_null(has_header, at->snapshot.configuration_index));
  set(object, "members", has_members ? members(&at->snapshot.configuration) : json_null());
  set(object, "left_over", json_boolean(at->left_over));
  set(object, "damaged", json_boolean(at->damaged));
  return object;
}

static json_t *next_start(const struct directory_report *report) {
  const struct disk_found *start = &report->start;
  const struct coracle_raft_position *acknowledged = &start->acknowledged;
  const bool starts = report->start_error == 0;
  struct bytes sentence = {0};
  json_t *object = json_object();
  append_next_start(report, &sentence);
  set(object, "refused", json_boolean(!starts));
  set(object, "new", json_boolean(starts && start->made));
  set(object, "cuts_torn_frame", json_boolean(*start->cut != '\0'));
  set(object, "last_index", number_or_null(starts, start->last_index));
  set(object, "last_term", starts ? number(state_last_term(start)) : json_null());
  set(object, "first_revision", number_or_null(starts && start->last_index > 0, first_revision(report)));
  set(object, "commit_index", number_or_null(start->commit_index > 0, start->commit_index));
  set(object, "acknowledged_index", number_or_null(acknowledged->index > 0, acknowledged->index));
  set(object, "acknowledged_term", number_or_null(acknowledged->index > 0, acknowledged->term));
  set(object, "sentence", take_text(&sentence));
  return object;
}

static json_t *history_object(const struct history_contents *history) {
  json_t *object = json_object(), *ranges = json_array();
  for (size_t i = 0; i < history->ranges_n; i++) {
    json_t *range = json_object();
    set(range, "first", number(history->ranges[i].first));
    set(range, "last", number(history->ranges[i].last));
    append(ranges, range);
  }
  set(object, "files", number(history->files_n));
  set(object, "bytes", number(history->bytes));
  set(object, "revisions", ranges);
  return object;
}

static void inspect_json(const struct inspection *inspection, FILE *out) {
  const struct directory_report *report = inspection->report;
  const struct meta *meta = &report->meta;
  const bool is_known = report->meta_known, in_cluster = is_known && !cluster_id_is_none(meta->stamp.cluster);
  json_t *object = json_object(), *metas = json_array(), *segments = json_array(), *snapshots = json_array(),
         *others = json_array(), *damage = json_array();
  set(object, "data", string(inspection->options->path));
  set(object, "in_use", json_boolean(inspection->in_use));
  set(object, "format_version", number(DISK_VERSION));
  set(object, "node", is_known ? hex_id(meta->stamp.id) : json_null());
  set(object, "cluster", in_cluster ? hex(meta->stamp.cluster, CLUSTER_ID_BYTES) : json_null());
  set(object, "generation", number_or_null(is_known, meta->stamp.generation));
  set(object, "start_number", number_or_null(is_known, meta->start));
  set(object, "term", number_or_null(is_known, meta->term));
  set(object, "voted_for", is_known && meta->voted_for != 0 ? hex_id(meta->voted_for) : json_null());
  for (int i = 0; i < 2; i++) {
    const struct meta_file *file = &report->metas[i];
    json_t *about = json_object(), *copies = json_array();
    for (int copy = 0; copy < 2 && file->exists; copy++)
      append(copies, number_or_null(file->good[copy], file->records[copy].sequence));
    set(about, "file", string(meta_name(i)));
    set(about, "exists", json_boolean(file->exists));
    set(about, "sequences", copies);
    append(metas, about);
  }
  for (size_t i = 0; i < report->segments_n; i++) append(segments, segment_object(&report->segments[i]));
  for (size_t i = 0; i < report->snapshots_n; i++) append(snapshots, snapshot_object(&report->snapshots[i]));
  for (size_t i = 0; i < report->others_n; i++) {
    json_t *other = json_object();
    set(other, "file", string(report->others[i].name));
    set(other, "bytes", number(report->others[i].bytes));
    set(other, "what", string(report->others[i].description));
    append(others, other);
  }
  for (size_t i = 0; i < report->damage_n; i++) append(damage, string(report->damage[i]));
  set(object, "meta", metas);
  set(object, "segments", segments);
  set(object, "snapshots", snapshots);
  set(object, "history",
      report->history != NULL ? history_object(history_contents(report->history)) : json_null());
  set(object, "other_files", others);
  set(object, "files", number(report->files_n));
  set(object, "bytes", number(report->bytes));
  set(object, "next_start", next_start(report));
  set(object, "tokens", number_or_null(report->rights.anyone != NULL, report->rights.tokens_n));
  set(object, "anyone", report->rights.anyone != NULL ? string(report->rights.anyone) : json_null());
  set(object, "damage", damage);
  set(object, "sound", json_boolean(report->damage_n == 0));
  dump(object, JSON_INDENT(2), out);
}

static void set_operation(json_t *object, const struct command *command) {
  set(object, "operation", string(command_name(command)));
  if (command->collection.n > 0)
    set(object, "collection", text(command->collection.at, command->collection.n));
  if (command->id.n == 0) return;
  set(object, "id", text(command->id.at, command->id.n));
  set(object, "condition", string(condition_name(command)));
  if (command_has_revision(command)) set(object, "revision", number(command->revision));
  if (command->type == COMMAND_PUT) set(object, "body_bytes", number(command->body.n));
  if (command->lasts_ms == COMMAND_LASTS_AS_BEFORE)
    set(object, "expires_in_ms", string("as-before"));
  else if (command->lasts_ms == COMMAND_LASTS_KEEP)
    set(object, "expires_in_ms", string("keep"));
  else if (command->lasts_ms != 0)
    set(object, command->lasts_ms & COMMAND_LASTS_IF_NEW ? "expires_in_ms_if_new" : "expires_in_ms",
        number(command->lasts_ms & ~COMMAND_LASTS_IF_NEW));
}

static json_t *origin_to_json(const struct command_origin *origin) {
  json_t *object = json_object();
  set(object, "request", string(origin_kind_name(origin->kind)));
  const struct slice token = past_token_of(origin);
  if (token.n > 0) set(object, "token", text(token.at, token.n));
  if (origin->change != 0) set(object, "change", json_sprintf("%016" PRIx64, origin->change));
  if (origin->undone.until != 0) {
    json_t *undone = json_object();
    set(undone, "since", number(origin->undone.since));
    set(undone, "until", number(origin->undone.until));
    set(undone, "choice", json_sprintf("%016" PRIx64, origin->undone.choice));
    set(object, "undoes", undone);
  }
  return object;
}

/* The numbers stay text, since they may have any precision. */
static void set_notes(json_t *object, struct slice fields) {
  if (fields.at == NULL) return;
  json_t *notes = json_array();
  for (struct noted_field field; notes_next_field(&fields, &field);) {
    json_t *note = json_object();
    set(note, field.is_increment ? "increments" : "sets", text(field.pointer.at, field.pointer.n));
    if (field.from.n > 0) set(note, "from", text(field.from.at, field.from.n));
    if (field.min.n > 0) set(note, "min", text(field.min.at, field.min.n));
    if (field.max.n > 0) set(note, "max", text(field.max.at, field.max.n));
    append(notes, note);
  }
  set(object, "notes", notes);
}

static void set_command(json_t *object, const struct log_record *record) {
  struct command command;
  struct command_once once;
  bool has_once;
  set(object, "type", string("command"));
  if (command_decode(record->data.at, record->data.n, &command, &once, &has_once) != 0) {
    set(object, "unknown_bytes", number(record->data.n));
    return;
  }
  set_operation(object, &command);
  if (command.operations_n == 0) set_notes(object, notes_of_operation(&command.notes, 0));
  if (command.operations_n > 0) {
    json_t *operations = json_array();
    struct slice left = command.encoded_operations;
    for (struct command operation; command_next(&left, &operation);) {
      json_t *about = json_object();
      set_operation(about, &operation);
      set_notes(about, notes_of_operation(&command.notes, json_array_size(operations)));
      append(operations, about);
    }
    set(object, "operations", operations);
  }
  if (command.unique != UNIQUE_NONE)
    set(object, "caseless", json_boolean(uniqueness_ignores_case(command.unique)));
  if (uniqueness_ignores_case(command.unique))
    set(object, "folding", json_string(uniqueness_word(command.unique)));
  if (uniqueness_refuses_arrays(command.unique)) set(object, "arrays", json_string("refuse"));
  if (command.protocol != 0) set(object, "protocol_version", number(command.protocol));
  if (command.clock_ms != 0) set(object, "clock_ms", number(command.clock_ms));
  if (command.origin.kind != ORIGIN_NONE) set(object, "origin", origin_to_json(&command.origin));
  if (has_once) {
    json_t *about = json_object();
    set(about, "key", hex(once.key, sizeof once.key));
    set(about, "request", hex(once.request, sizeof once.request));
    set(about, "note", hex(once.note, sizeof once.note));
    set(object, "once", about);
  }
}

static void dump_record(const struct log_record *record, FILE *out) {
  struct coracle_raft_configuration configuration;
  json_t *object = json_object();
  set(object, "index", number(record->index));
  if (record->type != LOG_TRUNCATE) set(object, "term", number(record->term));
  if (record->type == LOG_TRUNCATE) {
    set(object, "type", string("truncate"));
  } else if (record->type == LOG_SNAPSHOT) {
    set(object, "type", string("snapshot"));
    set(object, "keeps_log", json_boolean(record->keep));
  } else if (record->entry_type == CORACLE_RAFT_NOOP) {
    set(object, "type", string("no-op"));
  } else if (record->entry_type == CORACLE_RAFT_COMMAND) {
    set_command(object, record);
  } else if (record->entry_type == CORACLE_RAFT_CONFIGURATION) {
    set(object, "type", string("configuration"));
    if (coracle_raft_configuration_decode(record->data.at, record->data.n, &configuration) == 0)
      set(object, "members", members(&configuration));
    else
      set(object, "unknown_bytes", number(record->data.n));
  } else {
    set(object, "type", number(record->entry_type));
    set(object, "unknown_bytes", number(record->data.n));
  }
  dump(object, JSON_COMPACT, out);
}

/* ---- The command ---- */

struct log_printer {
  const struct inspection *inspection;
  FILE *out;
};

static int visit_record(void *argument, const struct log_record *record, uint64_t offset) {
  const struct log_printer *log_printer = argument;
  const struct inspect_options *options = log_printer->inspection->options;
  (void)offset;
  if (record->index < options->from || record->index > options->to) return 0;
  if (options->json)
    dump_record(record, log_printer->out);
  else
    print_record(record, log_printer->out);
  return 0;
}

/* Prints every record in the log's segments, including entries that were truncated later or that a snapshot
 * covers. Read errors are ignored here, because the report already lists them. */
static void inspect_log(const struct inspection *inspection, FILE *out) {
  struct log_printer log_printer = {inspection, out};
  const struct segment_visitor visitor = {.record = visit_record, .argument = &log_printer};
  for (size_t i = 0; i < inspection->report->segments_n; i++) {
    const struct scanned_segment *segment = &inspection->report->segments[i];
    struct segment_scan scan;
    struct disk_fault ignored;
    if (segment->left_over || !segment->scan.header_good) continue;
    (void)!segment_read(inspection->files, segment->name, &visitor, &scan, &ignored);
  }
}

enum inspect_status inspect_data_directory(const struct files *files, const struct inspect_options *options,
                                           bool in_use, const uint8_t key[STORE_HASH_KEY_BYTES], FILE *out,
                                           FILE *err) {
  struct directory_report *report;
  struct disk_fault fault;
  if (directory_scan(files, key, &report, &fault) != 0) {
    fprintf(err, "coracle inspect: %s\n", fault.text);
    return INSPECT_FAILED;
  }
  const struct inspection inspection = {options, files, report, in_use};
  if (options->log)
    inspect_log(&inspection, out);
  else if (options->json)
    inspect_json(&inspection, out);
  else
    inspect_text(&inspection, out);
  for (size_t i = 0; options->log && i < report->damage_n; i++) {
    fputs("coracle inspect: ", err);
    print(slice_of(report->damage[i]), err);
    fputs("\n", err);
  }
  const bool sound = report->damage_n == 0;
  directory_report_free(report);
  if (fflush(out) != 0 || ferror(out)) {
    fprintf(err, "coracle inspect: cannot write the report: %s\n", strerror(errno));
    return INSPECT_FAILED;
  }
  return sound ? INSPECT_SOUND : INSPECT_DAMAGED;
}

static enum inspect_status inspect(const struct inspect_options *options) {
  uint8_t key[STORE_HASH_KEY_BYTES];
  char message[8 * 1024];
  bool in_use, is_now_in_use;
  struct files files;
  if (sodium_init() < 0) {
    fputs("coracle inspect: cannot initialize libsodium\n", stderr);
    return INSPECT_FAILED;
  }
  randombytes_buf(key, sizeof key);
  if (data_dir_look(options->path, &in_use, message, sizeof message) != 0) {
    terminal_error("coracle inspect: %s", message);
    return INSPECT_FAILED;
  }
  int error = files_open(options->path, &files);
  if (error != 0) {
    terminal_error("coracle inspect: cannot open %s: %s", options->path, strerror(-error));
    return INSPECT_FAILED;
  }
  const enum inspect_status status = inspect_data_directory(&files, options, in_use, key, stdout, stderr);
  files_close(&files);
  if (!in_use && data_dir_look(options->path, &is_now_in_use, message, sizeof message) == 0 && is_now_in_use)
    fputs("coracle inspect: a process started using the directory during the inspection; run the command "
          "again\n",
          stderr);
  return status;
}

static bool check_inspect(const void *values, struct bytes *message) {
  const struct inspect_options *options = values;
  if (options->from <= options->to) return true;
  bytes_printf(message, "--from %" PRIu64 " is after --to %" PRIu64, options->from, options->to);
  return false;
}

int inspect_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          FLAG_OPTION("json", offsetof(struct inspect_options, json)),
          .help = "Print one JSON object; with --log, one line of JSON per entry.",
      },
      {
          FLAG_OPTION("log", offsetof(struct inspect_options, log)),
          .help = "Print the Raft log instead of the report, one entry per line.",
      },
      {
          NUMBER_OPTION("from", "INDEX", offsetof(struct inspect_options, from)),
          .initial = "0",
          .max = UINT64_MAX,
          .help = "With --log, the index of the first log entry to print.",
      },
      {
          NUMBER_OPTION("to", "INDEX", offsetof(struct inspect_options, to)),
          .initial_help = "the last entry",
          .max = UINT64_MAX,
          .help = "With --log, the index of the last log entry to print.",
      },
  };
  static const struct option_command command = {
      .name = "inspect",
      .help = &INSPECT_HELP,
      .summary = "Shows the contents of a node's data directory, any damage in it, and what the node would "
                 "do at its next start. It changes nothing, and may be used while the node runs. Exit "
                 "status: 0 no damage, 1 damaged, 2 the directory could not be read.",
      OPTION_TABLE(table),
      .argument = "DATA",
      .argument_offset = offsetof(struct inspect_options, path),
      .check = check_inspect,
  };
  struct inspect_options options = {.to = UINT64_MAX};
  int status = options_read(&command, argc, argv, &options);
  return status == OPTIONS_GO_ON ? (int)inspect(&options) : status;
}
