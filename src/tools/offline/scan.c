/* Checks each file of a data directory separately, and then reads the directory as a starting node would. */
#include "offline/offline.h"

#include "base/array.h"
#include "base/memory.h"
#include "store/unique.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>

struct scanner {
  const struct files *files;
  const uint8_t *key;
  struct directory_report *report;
};

/* Adds a description of damage to the report, unless an earlier check has already added the same one. */
static void report_damage(struct directory_report *report, const char *sentence) {
  for (size_t i = 0; i < report->damage_n; i++)
    if (strcmp(report->damage[i], sentence) == 0) return;
  *ARRAY_APPEND(report->damage, report->damage_n, report->damage_capacity) =
      memory_strndup(sentence, strlen(sentence));
}

/* ---- Listing files ---- */

struct file_names {
  char (*at)[FILES_NAME_BYTES_MAX];
  size_t n, capacity;
  const char *folder;
};

static int collect_file_name(void *argument, const char *name) {
  enum { NAMES_MAX = 100000 };
  struct file_names *names = argument;
  if (names->n == NAMES_MAX) return -EMFILE;
  char *path = *ARRAY_APPEND(names->at, names->n, names->capacity);
  const bool in_folder = *names->folder != '\0';
  snprintf(path, FILES_NAME_BYTES_MAX, "%s%s%s", names->folder, in_folder ? "/" : "", name);
  return 0;
}

static int compare_names(const void *a, const void *b) {
  return strcmp(a, b);
}

/* Lists the files in a folder, sorted by name. A missing subfolder counts as empty, because a starting node
 * creates it. */
static int list_folder(const struct scanner *scanner, const char *folder, struct file_names *names,
                       struct disk_fault *fault) {
  *names = (struct file_names){.folder = folder};
  int error = scanner->files->list(scanner->files->context, folder, collect_file_name, names);
  if (names->n > 0) qsort(names->at, names->n, sizeof names->at[0], compare_names);
  if (error == 0 || (error == -ENOENT && *folder != '\0')) return 0;
  disk_fault_set(fault, "cannot list %s: %s", *folder == '\0' ? "the directory" : folder, strerror(-error));
  return CORACLE_EIO;
}

/* Adds the file to the report's totals and returns its size. Returns 0 if the file cannot be opened; the
 * checks that need the file report that. */
static uint64_t add_file_to_totals(const struct scanner *scanner, const char *name) {
  const struct files *files = scanner->files;
  const int file = files->open(files->context, name, FILES_READ);
  if (file < 0) return 0;
  const int64_t size = files->size(files->context, file);
  files->close(files->context, file);
  scanner->report->files_n++;
  if (size < 0) return 0;
  scanner->report->bytes += (uint64_t)size;
  return (uint64_t)size;
}

static void add_unknown_file(const struct scanner *scanner, const char *name, const char *description) {
  struct directory_report *report = scanner->report;
  struct scanned_other *other = ARRAY_APPEND(report->others, report->others_n, report->others_capacity);
  *other = (struct scanned_other){.bytes = add_file_to_totals(scanner, name), .description = description};
  strcpy(other->name, name);
}

/* ---- The metadata files, meta-1 and meta-2 ---- */

static void scan_meta_files(const struct scanner *scanner) {
  struct directory_report *report = scanner->report;
  struct disk_fault fault;
  bool readable = true;
  int harmless_n; /* required by meta_newest() but unused: damaged copies are reported below */
  for (int i = 0; i < 2; i++) {
    int error = meta_look(scanner->files, i, &report->metas[i], &fault);
    if (report->metas[i].exists) add_file_to_totals(scanner, meta_name(i));
    if (error == 0) continue;
    readable = false;
    report_damage(report, fault.text);
  }
  if (!readable) return;
  int error = meta_newest(report->metas, &report->meta, &harmless_n, &fault);
  report->meta_known = error == 0;
  if (error != 0 && error != CORACLE_ENOTFOUND) report_damage(report, fault.text);
  for (int i = 0; i < 2; i++) {
    for (int copy = 0; copy < 2 && report->meta_known; copy++) {
      if (report->metas[i].good[copy]) continue;
      disk_fault_set(&fault,
                     "%s is damaged at offset %d. This is harmless: the other copy of the record is intact, "
                     "and the next start of the node rewrites both copies",
                     meta_name(i), copy * META_BLOCK_BYTES);
      report_damage(report, fault.text);
    }
  }
}

/* Returns true if the file is not of the directory's current generation, so a node would not use it. It dates
 * from before a recovery, or is the snapshot of a recovery that was interrupted. */
static bool is_from_other_generation(const struct directory_report *report, const struct stamp *stamp) {
  return report->meta_known && stamp->generation != report->meta.stamp.generation;
}

/* ---- The log ---- */

struct segment_scanner {
  const struct scanner *scanner;
  struct scanned_segment *segment;
};

static int scan_record(void *argument, const struct log_record *record, uint64_t offset) {
  const struct segment_scanner *at = argument;
  struct scanned_segment *segment = at->segment;
  if (record->type == LOG_TRUNCATE) segment->truncates_n++;
  if (record->type != LOG_ENTRY) return 0;
  if (segment->entries_n++ == 0) {
    segment->first_index = record->index;
    segment->first_term = record->term;
  }
  segment->last_index = record->index;
  segment->last_term = record->term;
  const char *error = state_entry_error(record->entry_type, record->data.at, record->data.n);
  if (error == NULL) return 0;
  struct disk_fault fault;
  disk_fault_set(&fault, "%s: entry %" PRIu64 ", in the frame at offset %" PRIu64 ", %s", segment->name,
                 record->index, offset, error);
  segment->damaged = true;
  report_damage(at->scanner->report, fault.text);
  return 0;
}

static void scan_segment(const struct scanner *scanner, const char *name) {
  struct directory_report *report = scanner->report;
  struct disk_fault fault;
  struct scanned_segment *segment =
      ARRAY_APPEND(report->segments, report->segments_n, report->segments_capacity);
  *segment = (struct scanned_segment){0};
  strcpy(segment->name, name);
  struct segment_scanner at = {scanner, segment};
  add_file_to_totals(scanner, name);
  const struct segment_visitor visitor = {.record = scan_record, .argument = &at};
  int error = segment_read(scanner->files, name, &visitor, &segment->scan, &fault);
  segment->left_over =
      segment->scan.header_good && is_from_other_generation(report, &segment->scan.header.stamp);
  if (error == 0 && segment->scan.ending != SEGMENT_DAMAGED) return;
  segment->damaged = true;
  if (!segment->left_over) report_damage(report, fault.text);
}

/* ---- Snapshots ---- */

static void scan_snapshot(const struct scanner *scanner, const char *name) {
  struct directory_report *report = scanner->report;
  struct disk_fault fault;
  struct snapshot_reader *reader;
  struct store *store;
  struct scanned_snapshot *snapshot =
      ARRAY_APPEND(report->snapshots, report->snapshots_n, report->snapshots_capacity);
  *snapshot = (struct scanned_snapshot){.file_bytes = add_file_to_totals(scanner, name)};
  strcpy(snapshot->name, name);
  int error = snapshot_reader_open(scanner->files, name, &reader, &fault);
  if (error == 0) {
    snapshot->header_good = true;
    snapshot->snapshot = *snapshot_reader_of(reader);
    snapshot->left_over = is_from_other_generation(report, snapshot_reader_stamp(reader));
    error = state_read_image(reader, name, scanner->key, &store, &fault);
    snapshot_reader_free(reader);
  }
  if (error == 0) {
    snapshot->image_good = true;
    snapshot->documents = store_client_documents(store);
    snapshot->schemas = store_count(store, slice_of(SCHEMAS_COLLECTION));
    snapshot->searches = store_count(store, slice_of(SEARCHES_COLLECTION));
    snapshot->referring_collections = store_count(store, slice_of(REFERENCES_COLLECTION));
    snapshot->document_bytes = store_bytes(store);
    snapshot->keys = store_idempotency_key_count(store);
    for (struct store_index index; store_index_at(store, snapshot->indexes, &index); snapshot->indexes++)
      snapshot->unique_indexes +=
          store_find_unique(store, index.collection, index.member).enforced != UNIQUE_NONE;
    snapshot->expiring = store_expiring(store) - store_expiring_tokens(store);
    snapshot->revision = store_revision(store);
    snapshot->state_hash = store_state_hash(store);
    struct store_view *view = store_view_take(store);
    snapshot->corrupt = state_count_corrupt(view, scanner->key, snapshot->first_corrupt);
    store_view_free(view);
    store_free(store);
  }
  snapshot->damaged = error != 0;
  if (error != 0 && !snapshot->left_over) report_damage(report, fault.text);
}

/* Calls `scan_file` for each file in the folder whose name is 16 hexadecimal digits. The file named `other`
 * is listed in the report with `description`, and any remaining file as foreign. */
static void scan_folder(const struct scanner *scanner, const char *folder,
                        void (*scan_file)(const struct scanner *, const char *name), const char *other,
                        const char *description) {
  struct file_names names;
  struct disk_fault fault;
  if (list_folder(scanner, folder, &names, &fault) != 0) report_damage(scanner->report, fault.text);
  for (size_t i = 0; i < names.n; i++) {
    const char *name = names.at[i], *last = strrchr(name, '/') + 1;
    if (strlen(last) == 16 && strspn(last, "0123456789abcdef") == 16)
      scan_file(scanner, name);
    else
      add_unknown_file(scanner, name, strcmp(last, other) == 0 ? description : "not a Coracle file");
  }
  free(names.at);
}

/* ---- The history ---- */

static void scan_history(const struct scanner *scanner) {
  struct directory_report *report = scanner->report;
  struct file_names names;
  struct disk_fault fault;
  (void)!list_folder(scanner, HISTORY_FOLDER, &names, &fault); /* history_open() reports that */
  for (size_t i = 0; i < names.n; i++) add_file_to_totals(scanner, names.at[i]);
  free(names.at);
  if (history_open(scanner->files, 0, &report->history, &fault) != 0) return;

  /* Damage in the node's own log and snapshot was reported before. */
  const char *damage = history_contents(report->history)->damage.text;
  if (strncmp(damage, HISTORY_FOLDER, strlen(HISTORY_FOLDER)) != 0) return;
  disk_fault_set(
      &fault,
      "%s. This is harmless to the node and its documents, but the history may have a gap. You may "
      "delete it",
      damage);
  report_damage(report, fault.text);
}

/* ---- The directory ---- */

int directory_scan(const struct files *files, const uint8_t key[STORE_HASH_KEY_BYTES],
                   struct directory_report **result, struct disk_fault *fault) {
  struct directory_report *report = memory_zalloc(sizeof *report);
  const struct scanner scanner = {files, key, report};
  const struct disk_options options = {.fresh_id = 1};
  struct file_names root;
  struct disk *disk;
  struct store *store;
  const int error = list_folder(&scanner, "", &root, fault);
  if (error != 0) {
    free(root.at);
    directory_report_free(report);
    return error;
  }
  scan_meta_files(&scanner);
  scan_folder(&scanner, "log", scan_segment, "spare", "a preallocated file for the next log segment");
  scan_folder(&scanner, "snapshot", scan_snapshot, "incoming", "an incomplete snapshot, not in use");
  scan_history(&scanner);
  for (size_t i = 0; i < root.n; i++) {
    const char *name = root.at[i];
    if (strcmp(name, meta_name(0)) == 0 || strcmp(name, meta_name(1)) == 0 || strcmp(name, "log") == 0 ||
        strcmp(name, "snapshot") == 0 || strcmp(name, HISTORY_FOLDER) == 0)
      continue;
    if (strcmp(name, "lock") == 0 || strcmp(name, "commit") == 0 || strcmp(name, "acknowledged") == 0 ||
        strcmp(name, "last-backup") == 0 || fnmatch("fence-[0-9a-f]*", name, 0) == 0)
      add_file_to_totals(&scanner, name); /* disk_read() below checks those that a start depends on */
    else if (strcmp(name, "meta-new") == 0)
      add_unknown_file(&scanner, name, "left over from an interrupted first start");
    else if (strcmp(name, "acknowledged-new") == 0 || strcmp(name, "fence-new") == 0)
      add_unknown_file(&scanner, name, "left over from an interrupted write");
    else
      add_unknown_file(&scanner, name, "not a Coracle file");
  }
  free(root.at);

  /* disk_read() makes a starting node's checks, but changes no file. The log must also be possible to
   * apply. */
  report->start_error = disk_read(files, &options, &disk, &report->start, &report->start_fault);
  if (report->start_error == 0) {
    disk_free(disk);
    if (report->start.commit_is_damaged)
      report_damage(report,
                    "the file 'commit' is damaged. This is harmless: the node ignores the file when it "
                    "starts, and you may delete it");
    /* A crash tears no committed write. Without a torn one, the directory may just be a running node's copy.
     */
    if (*report->start.loss != '\0' && *report->start.cut != '\0') report_damage(report, report->start.loss);
    report->start_error = state_build(&report->start, UINT64_MAX, key, &store, &report->start_fault);
    if (report->start_error == 0) {
      report->rights = state_rights(store);
      store_free(store);
    }
  }
  if (report->start_error != 0) report_damage(report, report->start_fault.text);
  *result = report;
  return 0;
}

void directory_report_free(struct directory_report *report) {
  if (report == NULL) return;
  for (size_t i = 0; i < report->damage_n; i++) free(report->damage[i]);
  free(report->damage);
  free(report->segments);
  free(report->snapshots);
  free(report->others);
  history_free(report->history);
  disk_found_close(&report->start);
  free(report);
}
