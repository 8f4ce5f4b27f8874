#include "loader/loader.h"

#include "store/counters.h"
#include "store/seen_keys.h"

#include <sys/random.h>
#include <time.h>
#include <xxhash.h>

void import_ids_open(struct import_ids *ids, const char *member, const char *first) {
  *ids = (struct import_ids){0};
  name_quote(slice_of(member != NULL ? member : "id"), &ids->member);
  if (first != NULL) {
    ids->next_number = serial_number(slice_of(first));
    if (ids->next_number != 0) return;
    memcpy(ids->next, first, sizeof ids->next);
    ulids_continue(&ids->ulids, first);
    return;
  }
  struct timespec now;
  uint64_t seed;
  clock_gettime(CLOCK_REALTIME, &now);
  if (getrandom(&seed, sizeof seed, 0) < 0) seed = (uint64_t)now.tv_nsec;
  ulids_init(&ids->ulids, seed);
  ulids_next(&ids->ulids, (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000, ids->next);
}

void import_ids_close(struct import_ids *ids) {
  bytes_close(&ids->member);
  bytes_close(&ids->kept);
}

/* ---- Documents ---- */

bool import_member(struct slice object, struct slice quoted, struct slice *name, struct slice *value) {
  struct json_cursor cursor = json_open(object);
  while (json_next_member(&cursor, name, value))
    if (json_strings_equal(*name, quoted)) return true;
  return false;
}

/* Like import_member(), but the columns may spare the walk through a document that lacks the field. */
static bool find_field(const struct import_document *document, struct slice quoted, struct slice *name,
                       struct slice *value) {
  if (document->columns != NULL && !csv_may_have_field(document->columns, quoted)) return false;
  return import_member(document->object, quoted, name, value);
}

/* MongoDB exports ids as {"$oid": "…"} and the like. Returns the string inside, or any other value as it is.
 */
static struct slice unwrap_id(struct slice value) {
  struct slice name, inner, second;
  if (json_type(value) != JSON_OBJECT) return value;
  struct json_cursor fields = json_open(value);
  if (!json_next_member(&fields, &name, &inner) || json_type(inner) != JSON_STRING) return value;
  const bool has_wrapper_name = slice_is(name, "\"$oid\"") || slice_is(name, "\"$uuid\"") ||
                                slice_is(name, "\"$numberLong\"") || slice_is(name, "\"$numberInt\"");
  /* An object with a second field is no wrapper. */
  return has_wrapper_name && !json_next_member(&fields, &name, &second) ? inner : value;
}

/* Appends the id that the value is. False: it is none. */
static bool decode_id(struct slice value, struct bytes *id) {
  value = unwrap_id(value);
  if (json_type(value) == JSON_STRING)
    json_decode(value, id);
  else if (json_type(value) == JSON_NUMBER && json_is_integer(value))
    bytes_append_slice(id, value);
  else
    return false;
  return true;
}

struct digest import_id_digest(struct slice id) {
  return (struct digest){XXH3_64bits(id.at, id.n), 0};
}

/* True if the field could serve as the id: every document has a string or an integer there, and no two have
 * the same. Leaves the file rewound. */
bool import_field_is_unique(struct import_source *source, struct slice quoted) {
  struct import_document document;
  struct seen_keys seen = {0};
  struct bytes id = {0}, why = {0};
  bool is_key = true;
  import_rewind(source);
  while (is_key && import_next(source, &document, &why)) {
    struct slice name, value;
    id.n = why.n = 0;
    is_key = document.object.n > 0 && import_member(document.object, quoted, &name, &value) &&
             decode_id(value, &id) &&
             seen_keys_add(&seen, import_id_digest(slice_of_bytes(&id)), document.line) == 0;
  }
  seen_keys_close(&seen);
  bytes_close(&id);
  bytes_close(&why);
  import_rewind(source);
  return is_key;
}

void import_count_ids(struct import_ids *ids, struct import_source *source) {
  /* The check of a CSV file has counted its rows. */
  if (source->form == IMPORT_CSV && !csv_may_have_field(&source->csv.columns, slice_of_bytes(&ids->member))) {
    ids->missing_n = source->csv.documents;
    return;
  }

  struct import_document document;
  struct bytes id = {0}, ignored = {0};
  for (; import_next(source, &document, &ignored); id.n = ignored.n = 0) {
    struct slice name, value;
    if (document.object.n == 0) continue;
    if (!find_field(&document, slice_of_bytes(&ids->member), &name, &value) || json_type(value) == JSON_NULL)
      ids->missing_n++;
    else if (decode_id(value, &id) && serial_number(slice_of_bytes(&id)) > ids->greatest_given)
      ids->greatest_given = serial_number(slice_of_bytes(&id));
  }
  bytes_close(&id);
  bytes_close(&ignored);
  import_rewind(source);
}

/* Appends the object as one line, with the field "id". That replaces `old_field`, which is a name and its
 * value within the object. If `old_field` is empty, the id becomes the first field. */
static void append_with_id(struct slice object, struct slice old_field, struct slice id_json,
                           struct bytes *out) {
  const size_t begin = out->n;
  const size_t before_n = old_field.n > 0 ? (size_t)(old_field.at - object.at) : strlen("{");
  const struct slice after = {object.at + before_n + old_field.n, object.n - before_n - old_field.n};
  bytes_append(out, object.at, before_n);
  bytes_append_string(out, "\"id\":");
  bytes_append_slice(out, id_json);
  /* An added field needs a comma, unless only the closing brace follows. */
  if (old_field.n == 0 && json_trim(after).n > 1) bytes_append_string(out, ",");
  bytes_append_slice(out, after);
  json_replace_line_breaks(out->data + begin, out->n - begin);
}

/* Appends the object as one line, without the field of that quoted name, and without the comma for it. */
static void append_without(struct slice object, struct slice field, struct bytes *out) {
  const size_t begin = out->n;
  struct slice name, value;
  bytes_append_string(out, "{");
  for (struct json_cursor fields = json_open(object); json_next_member(&fields, &name, &value);) {
    if (json_strings_equal(name, field)) continue;
    if (out->n > begin + strlen("{")) bytes_append_string(out, ",");
    bytes_append(out, name.at, (size_t)(value.at + value.n - name.at));
  }
  bytes_append_string(out, "}");
  json_replace_line_breaks(out->data + begin, out->n - begin);
}

/* Finds or generates the document's id, and appends it to `id`. Appends the document, with that id as its
 * field "id", to `text`. Returns false, with the reason in `why`, if it has no usable id. */
bool import_identify(struct import_ids *ids, const struct import_document *document, struct bytes *id,
                     struct bytes *text, struct bytes *why) {
  const struct slice object = document->object, member = slice_of_bytes(&ids->member);
  const size_t id_at = id->n;
  struct slice name, value;
  /* `member` is the quoted name of the field with the ids. A null there counts as no id. */
  const bool has_member = find_field(document, member, &name, &value);
  const bool has_id = has_member && json_type(value) != JSON_NULL;
  if (!has_id && ids->are_optional) {
    append_without(object, member, text);
    return true;
  }
  if (!has_id && !ids->generates_ids) {
    bytes_printf(why, "the document has no id. Pass --id to name the column or field with the ids, or %s",
                 ids->cannot_be_generated ? "--by to find documents by a unique field"
                                          : "--new-ids to generate ids");
    return false;
  }
  if (!has_id && ids->are_serial) {
    if (ids->missing_n == 0) {
      bytes_append_string(why, "the file has grown during the import, so no id is reserved for the document");
      return false;
    }
    ids->missing_n--;
    bytes_append_u64(id, ids->next_number++);
  } else if (!has_id) {
    /* Generated ids count up without the clock, so a resumed import gives each document the same id again. */
    bytes_append(id, ids->next, ULID_CHARACTERS);
    ulids_next(&ids->ulids, 0, ids->next);
  } else if (!decode_id(value, id)) {
    bytes_append_string(why, "an id must be a string or an integer, but the document has ");
    terminal_show(value, 40, why);
    return false;
  }
  /* The chosen field is renamed to "id", so the document must not have that field already. */
  struct slice other_name, other;
  if (!slice_is(member, "\"id\"") && find_field(document, slice_of("\"id\""), &other_name, &other)) {
    bytes_append_string(why, "the document has an \"id\" field in addition to the field chosen with --id ");
    terminal_show(member, SIZE_MAX, why);
    return false;
  }
  const struct slice decoded = {(const char *)id->data + id_at, id->n - id_at};

  struct bytes id_json = {0};
  if (has_id)
    bytes_append_slice(&id_json, unwrap_id(value));
  else if (ids->are_serial)
    bytes_append_slice(&id_json, decoded);
  else
    name_quote(decoded, &id_json);
  const struct slice kept = slice_of_bytes(&ids->kept);
  if (has_id && kept.n > 0 &&
      (slice_equal(kept, member) || !import_member(object, kept, &other_name, &other)))
    bytes_printf(&id_json, ",%s:%.*s", bytes_text(&ids->kept), (int)value.n, value.at);
  struct slice old_field = {0};
  if (has_member) old_field = (struct slice){name.at, (size_t)(value.at + value.n - name.at)};
  append_with_id(object, old_field, slice_of_bytes(&id_json), text);
  bytes_close(&id_json);
  return true;
}
