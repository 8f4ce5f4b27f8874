/* Finds out which revisions a data directory can rebuild, and which revision a time means. */
#include "offline/internal.h"

#include "base/array.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Revisions ---- */

void past_close_files(struct past *past) {
  history_free(past->history);
  past->history = NULL;
}

int past_read_files(struct past *past, uint64_t from, struct disk_fault *fault) {
  if (past->history != NULL && past->history_from <= from) return 0;
  past_close_files(past);
  const int error =
      history_open_part(past->files, from, past->is_part ? past->newest : UINT64_MAX, &past->history, fault);
  if (error != 0) return error;
  /* It has read the whole range that contains `from`. */
  const struct history_contents *contents = history_contents(past->history);
  past->history_from = from;
  for (size_t i = 0; i < contents->ranges_n && contents->ranges[i].first <= from; i++)
    past->history_from = contents->ranges[i].first;
  return 0;
}

static int find_newest(struct past *past, struct disk_fault *fault) {
  past_close_files(past);
  const int error = past_read_files(past, UINT64_MAX, fault);
  if (error != 0) return error;
  const struct history_contents *contents = history_contents(past->history);
  if (contents->ranges_n > 0) past->newest = contents->ranges[contents->ranges_n - 1].last;
  return 0;
}

int past_open(const struct files *files, const struct past_options *options, struct past **result,
              struct disk_fault *fault) {
  struct past *past = memory_alloc(sizeof *past);
  *past = (struct past){.files = files, .options = *options};
  int error = find_newest(past, fault);
  if (error == 0) error = history_read_notes(files, &past->notes, &past->notes_n, fault);
  if (error == 0)
    *result = past;
  else
    past_free(past);
  return error;
}

void past_free(struct past *past) {
  if (past == NULL) return;
  history_free(past->history);
  ARRAY_CLOSE(past->tagged);
  free(past->notes);
  free(past);
}

uint64_t past_newest(const struct past *past) {
  return past->newest;
}

uint64_t past_oldest(struct past *past) {
  struct disk_fault ignored; /* the next replay meets the same error */
  if (past_read_files(past, 0, &ignored) != 0) return past->newest;
  const struct history_contents *contents = history_contents(past->history);
  return contents->ranges_n > 0 ? contents->ranges[0].first : past->newest;
}

/* Appends "revisions 5 to 80 (from TIME), revisions 90 to 99 (from TIME)". */
static void append_ranges(const struct past *past, const struct history_contents *contents,
                          struct bytes *out) {
  enum { RANGES_SHOWN = 6 };
  const struct history_range *range = contents->ranges, *end = range + contents->ranges_n;
  if (range == end) bytes_append_string(out, "no revisions");
  for (size_t shown = 0; range < end && shown < RANGES_SHOWN; range++, shown++) {
    const uint64_t first = range->first > 0 ? range->first : 1, first_ms = past_time_of(past, first, NULL);
    while (range + 1 < end && range[1].first <= range->last + 1) range++;
    bytes_printf(out, "%srevisions %" PRIu64 " to %" PRIu64, shown > 0 ? ", " : "", first, range->last);
    /* The time is rounded up, so that the user can give it back. */
    if (first_ms != 0) bytes_printf(out, " (from %s)", TIME_TEXT(first_ms + 999));
  }
  if (range < end) bytes_printf(out, ", and more up to %" PRIu64, end[-1].last);
}

int past_refuse(struct past *past, struct disk_fault *fault, const char *format, ...) {
  struct disk_fault reason;
  struct bytes text = {0};
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(reason.text, sizeof reason.text, format, arguments);
  va_end(arguments);
  const int error = past_read_files(past, 0, fault);
  if (error != 0) return error;

  const struct history_contents *contents = history_contents(past->history);
  bytes_printf(&text, "%s. This directory has ", reason.text);
  append_ranges(past, contents, &text);
  if (contents->damaged_n > 0) bytes_printf(&text, ". %s", contents->damage.text);
  disk_fault_set(fault,
                 "%s. Another node may have more: 'coracle status' shows how far back each one reaches",
                 bytes_text(&text));
  bytes_close(&text);
  return CORACLE_ENOTFOUND;
}

int past_seek(struct past *past, uint64_t revision, struct snapshot_reader **image,
              struct disk_fault *fault) {
  enum { TRIES = 3 };
  int error = 0;
  for (int i = 0; i < TRIES; i++) {
    error = past_read_files(past, revision, fault);
    if (error == 0) error = history_seek(past->history, revision, image, fault);
    if (error != CORACLE_EDAMAGED && error != CORACLE_EIO) break;
    past_close_files(past);
  }
  return error;
}

bool past_seek_entries(struct past *past, uint64_t revision) {
  struct disk_fault ignored;
  return past_read_files(past, revision, &ignored) == 0 &&
         history_seek_entries(past->history, revision, &ignored) == 0;
}

uint64_t past_next_range(struct past *past, uint64_t revision) {
  struct disk_fault ignored; /* there is no range to continue with then */
  if (past_read_files(past, revision, &ignored) != 0) return UINT64_MAX;
  const struct history_contents *contents = history_contents(past->history);
  for (size_t i = 0; i < contents->ranges_n; i++)
    if (contents->ranges[i].first > revision) return contents->ranges[i].first;
  return UINT64_MAX;
}

void past_read_members(struct past *past, struct coracle_raft_configuration *members) {
  struct disk_fault ignored;
  struct snapshot_reader *image;
  struct log_record entry;
  members->members_n = 0;
  if (past_seek(past, past->newest, &image, &ignored) != 0) return;
  if (image != NULL) *members = snapshot_reader_of(image)->configuration;
  snapshot_reader_free(image);
  while (history_next(past->history, &entry, &ignored) == 0 && entry.index != 0)
    if (entry.entry_type == CORACLE_RAFT_CONFIGURATION &&
        coracle_raft_configuration_decode(entry.data.at, entry.data.n, members) != 0)
      members->members_n = 0;
}

/* ---- Writes ---- */

bool past_subject_covers(const struct past_subject *subject, struct slice collection) {
  if (subject == NULL) return true;
  if (subject->collection.n > 0) return slice_equal(subject->collection, collection);
  return subject->tables == NULL || past_names_have(subject->tables, collection);
}

bool subject_is_target(const struct past_subject *subject, const struct command *write) {
  if (!past_subject_covers(subject, write->collection)) return false;
  return subject == NULL || subject->id.n == 0 || write->type == COMMAND_DROP ||
         slice_equal(subject->id, write->id);
}

struct entry_writes entry_writes_of(const struct log_record *entry) {
  struct entry_writes writes = {0};
  struct command_once once;
  bool has_once;
  if (entry->entry_type != CORACLE_RAFT_COMMAND ||
      command_decode(entry->data.at, entry->data.n, &writes.command, &once, &has_once) != 0)
    return (struct entry_writes){0};
  return writes;
}

bool entry_writes_next(struct entry_writes *writes, struct command *write) {
  const enum command_type type = writes->command.type;
  if (writes->command.operations_n > 0) return command_next(&writes->command.encoded_operations, write);
  if (writes->is_taken || (type != COMMAND_PUT && type != COMMAND_DELETE && type != COMMAND_DROP))
    return false;
  *write = writes->command;
  writes->is_taken = true;
  return true;
}

/* Returns true if no entry after `first` and up to `last` even tries to write the subject. */
static bool is_untouched(struct past *past, const struct past_subject *subject, uint64_t first,
                         uint64_t last) {
  struct disk_fault ignored; /* entries that cannot be read may have written anything */
  struct log_record entry = {.index = first};
  if (!past_seek_entries(past, first)) return false;
  while (entry.index < last) {
    if (history_next(past->history, &entry, &ignored) != 0 || entry.index == 0) return false;
    struct entry_writes writes = entry_writes_of(&entry);
    for (struct command write; entry_writes_next(&writes, &write);)
      if (subject_is_target(subject, &write)) return false;
  }
  return true;
}

/* ---- Times ---- */

uint64_t past_time_of(const struct past *past, uint64_t revision, bool *was_away) {
  const size_t at = FIRST_WHERE(i, 0, past->notes_n, past->notes[i].index >= revision);
  if (was_away != NULL) *was_away = at == 0 || past->notes[at - 1].has_gap;
  return at < past->notes_n ? past->notes[at].time_ms : 0;
}

uint64_t past_age_ms(const struct past *past, uint64_t revision, uint64_t now_wall_ms) {
  uint64_t age_ms = 0, next_ms = past->options.in_use ? now_wall_ms : 0;
  for (size_t i = past->notes_n; i-- > 0 && past->notes[i].index >= revision;) {
    const struct history_note *note = &past->notes[i];
    if (!note->has_gap && next_ms > note->time_ms) age_ms += next_ms - note->time_ms;
    next_ms = note->time_ms;
  }
  return age_ms;
}

/* The places in the notes at which the wall clock had one reading. */
struct occurrences {
  size_t n;                         /* how often the clock showed it */
  const struct history_note *first; /* the note before the first time */
  uint64_t last_revision;           /* the newest that may have been committed by the last time */
  bool is_open;                     /* the node has not followed its cluster since that time */
  bool is_in_gap;                   /* it did not follow its cluster at that time, but did later */
  const struct history_note
      *step; /* the note before the clock was last set, unless that came earlier; or NULL */
};

static struct occurrences find_occurrences(const struct past *past, uint64_t wall_ms) {
  enum { PRECISION_MS = 1200 }; /* a little more than the time between two notes while entries come */
  struct occurrences found = {0};
  for (size_t i = 0; i < past->notes_n; i++) {
    const struct history_note *note = &past->notes[i], *next = note + 1;
    const bool is_last = i + 1 == past->notes_n, is_set_back = !is_last && next->time_ms < note->time_ms;
    /* A clock that was set back may have run on for a moment after its last note. */
    const uint64_t end_ms = is_last ? UINT64_MAX : is_set_back ? note->time_ms + PRECISION_MS : next->time_ms;
    if (note->time_ms <= wall_ms && wall_ms < end_ms) {
      if (found.n++ == 0) found.first = note;
      found.last_revision = note->index;
      const bool is_long_after = wall_ms - note->time_ms > PRECISION_MS;
      found.is_in_gap = is_long_after && !is_last && note->has_gap;
      if (found.is_in_gap) found.last_revision = next->index;
      if (is_long_after && is_last) {
        found.is_open = note->has_gap || !past->options.in_use;
        /* A node that was frozen may have caught up before it notes the gap. */
        if (past->newest > note->index) found.last_revision = past->newest;
      }
    }
    if (found.n > 0 && (note->clock_was_set || is_set_back)) found.step = note;
  }
  return found;
}

static int find_revision_of_time(struct past *past, const struct moment *moment,
                                 const struct past_subject *subject, uint64_t *revision,
                                 struct disk_fault *fault) {
  const char *time = TIME_TEXT(moment->wall_ms);
  const struct occurrences found = find_occurrences(past, moment->wall_ms);
  if (found.n == 0 && moment->wall_ms < past->options.created_ms) {
    disk_fault_set(fault,
                   "%s is before the cluster was created, at %s. Give a later time or a revision; 'coracle "
                   "history' shows both",
                   time, TIME_TEXT(past->options.created_ms));
    return CORACLE_ENOTFOUND;
  }
  if (past->notes_n == 0) return past_refuse(past, fault, "this node has noted no times, so give a revision");
  if (found.n == 0) return past_refuse(past, fault, "%s is before this node's history", time);

  *revision = found.first->index;
  if (moment->is_relative && found.step != NULL) {
    disk_fault_set(fault,
                   "this host's clock was set after revision %" PRIu64
                   ", when it showed %s, so counting back from now is ambiguous. Give a time "
                   "of day or a revision; 'coracle history' shows both",
                   found.step->index, TIME_TEXT(found.step->time_ms));
    return CORACLE_ENOTFOUND;
  }
  if (moment->is_relative && found.is_in_gap) {
    disk_fault_set(fault,
                   "counting back from now ends after revision %" PRIu64
                   ", in a time that this node has missed and in which its clock may have been set. Give a "
                   "time of day or a revision; 'coracle history' shows both",
                   *revision);
    return CORACLE_ENOTFOUND;
  }
  if (!found.is_open &&
      (*revision == found.last_revision || is_untouched(past, subject, *revision, found.last_revision)))
    return 0;

  if (found.n == 1 && !found.is_open && found.first == &past->notes[past->notes_n - 1]) {
    disk_fault_set(fault,
                   "this node has not yet noted when revisions %" PRIu64 " to %" PRIu64
                   " were written. Repeat the command, or give a revision",
                   *revision + 1, found.last_revision);
    past->awaits_note = true;
    return CORACLE_EBUSY;
  }
  if (found.n > 1)
    disk_fault_set(fault,
                   "%s is ambiguous, because this host's clock was set back: it first meant revision %" PRIu64
                   ", and later revision %" PRIu64
                   ". Give a revision; 'coracle history' shows what each one changed",
                   time, *revision, found.last_revision);
  else if (found.is_open)
    disk_fault_set(fault,
                   "this node does not know the revision at %s: it is down or out of contact, and its last "
                   "note is from %s, at revision %" PRIu64
                   ". Give a revision or an earlier time, or run this on another node",
                   time, TIME_TEXT(found.first->time_ms), *revision);
  else
    disk_fault_set(fault,
                   "this node does not know the revision at %s: it was down, out of contact or catching up, "
                   "or its clock was set. It noted revision %" PRIu64 " at %s, and next has revision %" PRIu64
                   ". Give a revision or another time, or run this on another node",
                   time, *revision, TIME_TEXT(found.first->time_ms), found.last_revision);
  return CORACLE_ENOTFOUND;
}

int past_find_revision(struct past *past, const struct moment *moment, const struct past_subject *subject,
                       uint64_t *revision, struct disk_fault *fault) {
  *revision = moment->revision;
  int error = 0;
  if (past->awaits_note) {
    past->awaits_note = false;
    free(past->notes);
    error = history_read_notes(past->files, &past->notes, &past->notes_n, fault);
  }
  if (error == 0 && moment->is_time) error = find_revision_of_time(past, moment, subject, revision, fault);
  if (error == 0 && *revision > past->newest) error = find_newest(past, fault); /* it may be a moment old */
  if (error != 0) return error;

  if (!moment->is_time && past->notes_n > 0 && moment->wall_ms >= past->notes[0].time_ms) {
    disk_fault_set(
        fault, "%" PRIu64 " could be a revision or a Unix time: write 'revision %" PRIu64 "' or @%" PRIu64,
        *revision, *revision, *revision);
    return CORACLE_ENOTFOUND;
  }
  if (*revision > past->newest)
    return past_refuse(past, fault, "there is no revision %" PRIu64 " here yet", *revision);
  error = past_read_files(past, *revision, fault);
  if (error != 0) return error;
  const struct history_contents *contents = history_contents(past->history);
  for (size_t i = 0; i < contents->ranges_n; i++)
    if (contents->ranges[i].first <= *revision && *revision <= contents->ranges[i].last) return 0;
  if (!moment->is_time)
    return past_refuse(past, fault, "revision %" PRIu64 " is not in this node's history", *revision);
  return past_refuse(past, fault, "%s is revision %" PRIu64 ", which is not in this node's history",
                     TIME_TEXT(moment->wall_ms), *revision);
}
