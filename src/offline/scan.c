/* Reads every file of a data directory by itself, and then all of it as a start would. */
#include "offline/offline.h"

#include "base/memory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* A report under way. */
struct look {
  const struct files *files;
  const uint8_t *key;
  struct directory_report *report;
};

/* Several checks may find the same damage: it is listed once. */
static void add_damage(struct directory_report *report, const char *sentence) {
  for (size_t i = 0; i < report->damage_n; i++)
    if (strcmp(report->damage[i], sentence) == 0) return;
  report->damage = memory_realloc(report->damage, (report->damage_n + 1) * sizeof report->damage[0]);
  report->damage[report->damage_n++] = memory_strndup(sentence, strlen(sentence));
}

/* ---- Names ---- */

struct names {
  char (*at)[FILES_NAME_BYTES_MAX];
  size_t n;
  const char *folder;
};

static int add_name(void *argument, const char *name) {
  enum { NAMES_MAX = 100000 };
  struct names *names = argument;
  if (names->n == NAMES_MAX) return -EMFILE;
  names->at = memory_realloc(names->at, (names->n + 1) * sizeof names->at[0]);
  const bool in_folder = *names->folder != '\0';
  snprintf(names->at[names->n++], FILES_NAME_BYTES_MAX, "%s%s%s", names->folder, in_folder ? "/" : "", name);
  return 0;
}

static int compare_names(const void *a, const void *b) {
  return strcmp(a, b);
}

/* Lists the names in order. A folder that is missing has none: a start makes it. */
static int list(const struct look *look, const char *folder, struct names *names, struct disk_fault *fault) {
  *names = (struct names){.folder = folder};
  int error = look->files->list(look->files->context, folder, add_name, names);
  if (names->n > 0) qsort(names->at, names->n, sizeof names->at[0], compare_names);
  if (error == 0 || (error == -ENOENT && *folder != '\0')) return 0;
  disk_fault_set(fault, "cannot list %s: %s", *folder == '\0' ? "the directory" : folder, strerror(-error));
  return CORACLE_EIO;
}

/* Adds the file to the totals, and returns its size; 0 where it cannot be opened, which later checks report
 * if they need the file. */
static uint64_t count_file(const struct look *look, const char *name) {
  const struct files *files = look->files;
  const int file = files->open(files->context, name, FILES_READ);
  if (file < 0) return 0;
  const int64_t size = files->size(files->context, file);
  files->close(files->context, file);
  look->report->files_n++;
  if (size < 0) return 0;
  look->report->bytes += (uint64_t)size;
  return (uint64_t)size;
}

static void add_other(const struct look *look, const char *name, const char *what) {
  struct directory_report *report = look->report;
  report->others = memory_realloc(report->others, (report->others_n + 1) * sizeof report->others[0]);
  struct scanned_other *other = &report->others[report->others_n++];
  *other = (struct scanned_other){.bytes = count_file(look, name), .what = what};
  strcpy(other->name, name);
}

/* ---- Meta ---- */

static void look_at_metas(const struct look *look) {
  struct directory_report *report = look->report;
  struct disk_fault fault;
  bool readable = true;
  int harmless_n; /* told one by one below */
  for (int i = 0; i < 2; i++) {
    int error = meta_look(look->files, i, &report->metas[i], &fault);
    if (report->metas[i].exists) count_file(look, meta_name(i));
    if (error == 0) continue;
    readable = false;
    add_damage(report, fault.text);
  }
  if (!readable) return;
  int error = meta_newest(report->metas, &report->meta, &harmless_n, &fault);
  report->meta_known = error == 0;
  if (error != 0 && error != CORACLE_ENOTFOUND) add_damage(report, fault.text);
  for (int i = 0; i < 2; i++) {
    for (int copy = 0; copy < 2 && report->meta_known; copy++) {
      if (report->metas[i].good[copy]) continue;
      disk_fault_set(
          &fault,
          "%s is damaged at offset %d. It does no harm: the same stands in its other copy, and the "
          "next start writes both",
          meta_name(i), copy * META_BLOCK_BYTES);
      add_damage(report, fault.text);
    }
  }
}

/* Files of an earlier generation are left over; so is a snapshot of the next one, from a recovery that was
 * cut short. */
static bool is_left_over(const struct directory_report *report, const struct stamp *stamp) {
  return report->meta_known && stamp->generation != report->meta.stamp.generation;
}

/* ---- The log ---- */

struct segment_look {
  const struct look *look;
  struct scanned_segment *segment;
};

static int look_at_record(void *argument, const struct log_record *record, uint64_t offset) {
  const struct segment_look *at = argument;
  struct scanned_segment *segment = at->segment;
  if (record->type == LOG_TRUNCATE) segment->truncates_n++;
  if (record->type != LOG_ENTRY) return 0;
  if (segment->entries_n++ == 0) {
    segment->first_index = record->index;
    segment->first_term = record->term;
  }
  segment->last_index = record->index;
  segment->last_term = record->term;
  const char *refused = state_refuses(record->entry_type, record->data.at, record->data.n);
  if (refused == NULL) return 0;
  struct disk_fault fault;
  disk_fault_set(&fault, "%s: entry %" PRIu64 ", in the frame at offset %" PRIu64 ", %s", segment->name,
                 record->index, offset, refused);
  segment->damaged = true;
  add_damage(at->look->report, fault.text);
  return 0;
}

static void look_at_segment(const struct look *look, const char *name) {
  struct directory_report *report = look->report;
  struct disk_fault fault;
  report->segments = memory_realloc(report->segments, (report->segments_n + 1) * sizeof report->segments[0]);
  struct scanned_segment *segment = &report->segments[report->segments_n++];
  *segment = (struct scanned_segment){0};
  strcpy(segment->name, name);
  struct segment_look at = {look, segment};
  count_file(look, name);
  const struct segment_visitor visitor = {.record = look_at_record, .argument = &at};
  int error = segment_read(look->files, name, &visitor, &segment->scan, &fault);
  segment->left_over = segment->scan.header_good && is_left_over(report, &segment->scan.header.stamp);
  if (error == 0 && segment->scan.ending != SEGMENT_DAMAGED) return;
  segment->damaged = true;
  if (!segment->left_over) add_damage(report, fault.text);
}

/* ---- Snapshots ---- */

static void look_at_snapshot(const struct look *look, const char *name) {
  struct directory_report *report = look->report;
  struct disk_fault fault;
  struct snapshot_reader *reader;
  struct store *store;
  report->snapshots =
      memory_realloc(report->snapshots, (report->snapshots_n + 1) * sizeof report->snapshots[0]);
  struct scanned_snapshot *snapshot = &report->snapshots[report->snapshots_n++];
  *snapshot = (struct scanned_snapshot){.file_bytes = count_file(look, name)};
  strcpy(snapshot->name, name);
  int error = snapshot_reader_open(look->files, name, &reader, &fault);
  if (error == 0) {
    snapshot->header_good = true;
    snapshot->snapshot = *snapshot_reader_of(reader);
    snapshot->left_over = is_left_over(report, snapshot_reader_stamp(reader));
    error = state_read_image(reader, name, look->key, &store, &fault);
    snapshot_reader_free(reader);
  }
  if (error == 0) {
    snapshot->image_good = true;
    snapshot->documents = store_documents(store) - store_count(store, slice_of(TOKENS_COLLECTION));
    snapshot->document_bytes = store_bytes(store);
    snapshot->keys = store_keys(store);
    for (struct store_index index; store_index_at(store, snapshot->indexes, &index);) snapshot->indexes++;
    snapshot->expiring = store_expiring(store) - store_expiring_tokens(store);
    snapshot->revision = store_revision(store);
    snapshot->state_hash = store_state_hash(store);
    struct store_view *view = store_view_take(store);
    snapshot->spoilt = state_spoilt(view, look->key, snapshot->first_spoilt);
    store_view_free(view);
    store_free(store);
  }
  snapshot->damaged = error != 0;
  if (error != 0 && !snapshot->left_over) add_damage(report, fault.text);
}

/* Looks at each file in log/ or snapshot/. Those whose names are 16 hexadecimal digits are the node's. */
static void look_at_folder(const struct look *look, const char *folder,
                           void (*look_at)(const struct look *, const char *name), const char *other,
                           const char *what) {
  struct names names;
  struct disk_fault fault;
  if (list(look, folder, &names, &fault) != 0) add_damage(look->report, fault.text);
  for (size_t i = 0; i < names.n; i++) {
    const char *name = names.at[i], *last = strrchr(name, '/') + 1;
    if (strlen(last) == 16 && strspn(last, "0123456789abcdef") == 16)
      look_at(look, name);
    else
      add_other(look, name, strcmp(last, other) == 0 ? what : "none of Coracle's");
  }
  free(names.at);
}

/* ---- The whole ---- */

int directory_scan(const struct files *files, const uint8_t key[STORE_HASH_KEY_BYTES],
                   rights_reader *read_rights, struct directory_report **made, struct disk_fault *fault) {
  struct directory_report *report = memory_zalloc(sizeof *report);
  const struct look look = {files, key, report};
  const struct disk_options options = {.fresh_id = 1};
  struct names root;
  struct disk *disk;
  struct store *store;
  const int error = list(&look, "", &root, fault);
  if (error != 0) {
    free(root.at);
    directory_report_free(report);
    return error;
  }
  look_at_metas(&look);
  look_at_folder(&look, "log", look_at_segment, "spare", "the next segment, made in advance");
  look_at_folder(&look, "snapshot", look_at_snapshot, "incoming", "an image on its way, not in force");
  for (size_t i = 0; i < root.n; i++) {
    const char *name = root.at[i];
    if (strcmp(name, meta_name(0)) == 0 || strcmp(name, meta_name(1)) == 0 || strcmp(name, "log") == 0 ||
        strcmp(name, "snapshot") == 0)
      continue;
    if (strcmp(name, "lock") == 0 || strcmp(name, "commit") == 0 || strcmp(name, "acknowledged") == 0)
      count_file(&look, name); /* their content is part of the next start */
    else if (strcmp(name, "meta-new") == 0)
      add_other(&look, name, "left over from a first start that was cut short");
    else if (strcmp(name, "acknowledged-new") == 0)
      add_other(&look, name, "left over from a write that was cut short");
    else
      add_other(&look, name, "none of Coracle's");
  }
  free(root.at);

  /* A start reads and judges all of this before it changes anything. Then the node must be able to use it. */
  report->start_error = disk_read(files, &options, &disk, &report->start, &report->start_fault);
  if (report->start_error == 0) {
    disk_free(disk);
    if (report->start.commit_is_damaged)
      add_damage(report,
                 "commit is damaged. It does no harm: a start ignores the file, and you may delete it");
    report->start_error = state_build(&report->start, UINT64_MAX, key, &store, &report->start_fault);
    if (report->start_error == 0) {
      report->rights = state_rights(store, read_rights);
      store_free(store);
    }
  }
  if (report->start_error != 0) add_damage(report, report->start_fault.text);
  *made = report;
  return 0;
}

void directory_report_free(struct directory_report *report) {
  if (report == NULL) return;
  for (size_t i = 0; i < report->damage_n; i++) free(report->damage[i]);
  free(report->damage);
  free(report->segments);
  free(report->snapshots);
  free(report->others);
  disk_found_close(&report->start);
  free(report);
}
