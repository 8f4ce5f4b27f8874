#include "store/notes.h"

#include "base/codec.h"
#include "json/paths.h"

#include <assert.h>

enum { RECORD_FIXED_BYTES = 2 + 2, FIELD_FIXED_BYTES = 1 + 2, FIELDS_BYTES_MAX = UINT16_MAX };
enum { FIELD_SET = 1, FIELD_INCREMENTED = 2 };

/* ---- Writing ---- */

struct notes_record notes_begin(struct bytes *notes, size_t position) {
  assert(position <= NOTES_ALL_OPERATIONS);
  const struct notes_record record = {.notes = notes, .offset = notes->n};
  put_u16(notes, (uint16_t)position);
  put_u16(notes, 0);
  return record;
}

static size_t fields_bytes_of(const struct notes_record *record) {
  return record->notes->n - record->offset - RECORD_FIXED_BYTES;
}

/* Returns false, and gives the record up, unless it has room for so many more bytes. */
static bool has_room(struct notes_record *record, size_t bytes) {
  if (fields_bytes_of(record) + bytes > FIELDS_BYTES_MAX || record->notes->n + bytes > NOTES_BYTES_MAX)
    record->is_incomplete = true;
  return !record->is_incomplete;
}

void notes_end(struct notes_record *record, enum notes_purpose purpose) {
  if (has_room(record, 0) && (purpose == NOTES_ALL_PATCHES || record->has_increments))
    write_uint(record->notes->data + record->offset + 2, fields_bytes_of(record), 2);
  else
    record->notes->n = record->offset;
}

void notes_join_equal_records(struct bytes *notes, size_t records_n) {
  enum { POSITION_BYTES = 2 };
  if (notes->n == 0) return;
  assert(notes->data != NULL && notes->n >= RECORD_FIXED_BYTES);
  struct reader first = reader_of(notes->data + POSITION_BYTES, notes->n - POSITION_BYTES);
  const size_t record_bytes = RECORD_FIXED_BYTES + get_u16(&first);
  if (notes->n != records_n * record_bytes) return;

  /* The comparison includes each record's length, so the next one begins where it is expected. */
  const uint8_t *fields = notes->data + POSITION_BYTES;
  for (size_t i = 1; i < records_n; i++)
    if (memcmp(fields, fields + i * record_bytes, record_bytes - POSITION_BYTES) != 0) return;
  write_uint(notes->data, NOTES_ALL_OPERATIONS, POSITION_BYTES);
  notes->n = record_bytes;
}

/* Returns the offset of a new field. The caller appends its pointer, and then calls end_pointer(). */
static size_t begin_field(struct bytes *notes, uint8_t kind) {
  put_u8(notes, kind);
  put_u16(notes, 0);
  return notes->n - FIELD_FIXED_BYTES;
}

/* A pointer that is too long for its length also overfills the record. */
static void end_pointer(struct bytes *notes, size_t field_offset) {
  write_uint(notes->data + field_offset + 1, notes->n - field_offset - FIELD_FIXED_BYTES, 2);
}

/* The names that lead to a field of a merge patch. */
struct merge_path {
  struct slice name; /* in quotes */
  const struct merge_path *outer;
};

static void append_pointer(struct bytes *notes, const struct merge_path *path) {
  if (path->outer != NULL) append_pointer(notes, path->outer);
  const struct slice name = {path->name.at + 1, path->name.n - 2};
  if (memchr(name.at, '\\', name.n) == NULL) {
    pointer_append_token(notes, name);
    return;
  }
  struct bytes decoded = {0};
  json_decode(path->name, &decoded);
  pointer_append_token(notes, slice_of_bytes(&decoded));
  bytes_close(&decoded);
}

/* Each level of the patch reads its inner objects again, so *unread_bytes limits the work. The recursion ends
 * at JSON_DEPTH_MAX. */
static void add_merged_object(struct notes_record *record, struct slice object,
                              const struct merge_path *outer, size_t *unread_bytes) {
  struct merge_path path = {.outer = outer};
  struct slice value;
  if (object.n > *unread_bytes) record->is_incomplete = true;
  budget_spend(unread_bytes, object.n);

  for (struct json_cursor cursor = json_open(object); !record->is_incomplete &&
                                                      json_next_member(&cursor, &path.name, &value) &&
                                                      has_room(record, path.name.n);) {
    /* An object is merged, so it sets only its own fields. */
    if (value.at[0] == '{') {
      add_merged_object(record, value, &path, unread_bytes);
      continue;
    }
    const size_t offset = begin_field(record->notes, FIELD_SET);
    append_pointer(record->notes, &path);
    end_pointer(record->notes, offset);
  }
}

/* `string` is a JSON pointer in quotes, unless the patch is invalid. */
static void add_field(struct notes_record *record, uint8_t kind, struct slice string) {
  if (string.n == 0 || json_type(string) != JSON_STRING) record->is_incomplete = true;
  if (!has_room(record, string.n)) return;
  const size_t offset = begin_field(record->notes, kind);
  json_decode(string, record->notes);
  end_pointer(record->notes, offset);
}

/* Names and operations are hardly ever spelled with escapes, so this decodes them only then. It is inline so
 * that the compiler knows the length of `quoted`. */
static inline bool is_word(struct slice string, const char *quoted) {
  const struct slice word = slice_of(quoted);
  if (string.n <= word.n) return slice_equal(string, word);
  return string.at[0] == '"' && memchr(string.at, '\\', string.n) != NULL && json_strings_equal(string, word);
}

static void add_operation(struct notes_record *record, struct slice operation) {
  struct slice name, value, op = {0}, path = {0}, from = {0}, min = {0}, max = {0};
  for (struct json_cursor cursor = json_open(operation); json_next_member(&cursor, &name, &value);) {
    if (is_word(name, "\"op\""))
      op = value;
    else if (is_word(name, "\"path\""))
      path = value;
    else if (is_word(name, "\"from\""))
      from = value;
    else if (is_word(name, "\"min\""))
      min = value;
    else if (is_word(name, "\"max\""))
      max = value;
  }

  /* An increment whose numbers are too long for a note counts as any other write of its field. */
  const struct slice numbers[] = {from, min, max};
  if (is_word(op, "\"increment\"") && from.n <= UINT8_MAX && min.n <= UINT8_MAX && max.n <= UINT8_MAX) {
    record->has_increments = true;
    add_field(record, FIELD_INCREMENTED, path);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
      put_u8(record->notes, (uint8_t)numbers[i].n);
      bytes_append_slice(record->notes, numbers[i]);
    }
  } else if (!is_word(op, "\"test\"")) {
    add_field(record, FIELD_SET, path);
    if (is_word(op, "\"move\"")) add_field(record, FIELD_SET, from);
  }
}

void notes_add_patch(struct notes_record *record, struct slice patch, size_t *budget) {
  /* The work must not grow with the square of a patch's depth. So a large patch gets no record if it needs
   * more than a few passes. */
  enum { PASSES_MAX = 4, SMALL_BYTES = 64 * 1024, READ_PER_UNIT = 4 };
  const size_t bytes_max = PASSES_MAX * patch.n + SMALL_BYTES;
  size_t unread_bytes = bytes_max;
  if (json_type(patch) == JSON_OBJECT) {
    add_merged_object(record, patch, NULL, &unread_bytes);
  } else if (json_type(patch) == JSON_ARRAY) {
    struct slice operation;
    for (struct json_cursor cursor = json_open(patch);
         has_room(record, 0) && json_next_element(&cursor, &operation);)
      if (json_type(operation) == JSON_OBJECT) add_operation(record, operation);
    unread_bytes -= 2 * patch.n;
  } else {
    record->is_incomplete = true;
  }
  budget_spend(budget, (bytes_max - unread_bytes) / READ_PER_UNIT);
}

/* ---- Reading ---- */

static struct slice read_string16(struct reader *r) {
  const size_t n = get_u16(r);
  const uint8_t *at = get_raw(r, n);
  return (struct slice){(const char *)at, at != NULL ? n : 0};
}

static struct slice rest_of(const struct reader *r) {
  return (struct slice){(const char *)r->at, reader_left(r)};
}

struct slice notes_of_operation(struct slice *notes, size_t position) {
  while (notes->n > 0) {
    struct reader r = reader_of(notes->at, notes->n);
    const size_t noted = get_u16(&r);
    const struct slice fields = read_string16(&r);
    if (noted == position || noted == NOTES_ALL_OPERATIONS) return fields;
    if (noted > position || !reader_ok(&r)) break;
    *notes = rest_of(&r);
  }
  return (struct slice){0};
}

bool notes_next_field(struct slice *fields, struct noted_field *field) {
  struct reader r = reader_of(fields->at, fields->n);
  *field = (struct noted_field){.is_increment = get_u8(&r) == FIELD_INCREMENTED};
  field->pointer = read_string16(&r);
  if (field->is_increment) {
    field->from = get_string8(&r);
    field->min = get_string8(&r);
    field->max = get_string8(&r);
  }
  *fields = rest_of(&r);
  return reader_ok(&r);
}
