#include "cmd/import/import.h"

#include "base/random.h"

#include <inttypes.h>
#include <sys/random.h>
#include <time.h>

/* ---- Ids of the file ---- */

struct seen_id {
  uint64_t hash, line;
};

/* Notes the id. Returns the line that has had it before, or 0. */
static uint64_t note(struct import_ids *ids, struct slice id, uint64_t line) {
  struct random hash = {id.n};
  for (size_t i = 0; i < id.n; i += 8) {
    uint64_t eight = 0;
    memcpy(&eight, id.at + i, smaller_of(8, id.n - i));
    hash.state = random_next(&hash) ^ eight;
  }
  struct seen_id *seen = hash_table_find_or_add(&ids->seen, random_next(&hash), HASH_LAYOUT(struct seen_id));
  if (seen->line > 0) return seen->line;
  seen->line = line;
  return 0;
}

void import_ids_open(struct import_ids *ids, const char *member, const char *first) {
  *ids = (struct import_ids){0};
  name_quote(slice_of(member != NULL ? member : "id"), &ids->member);
  if (first != NULL) {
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
  hash_table_close(&ids->seen);
  bytes_close(&ids->member);
}

/* ---- Documents ---- */

bool import_member(struct slice object, struct slice quoted, struct slice *name, struct slice *value) {
  struct json_cursor cursor = json_open(object);
  while (json_next_member(&cursor, name, value))
    if (json_strings_equal(*name, quoted)) return true;
  return false;
}

/* Returns the string within {"$oid": "…"} and the like, which is how MongoDB exports ids; else the value. */
static struct slice unwrap(struct slice value) {
  struct slice name, inner, other;
  if (json_type(value) != JSON_OBJECT) return value;
  struct json_cursor cursor = json_open(value);
  const bool is_wrapped = json_next_member(&cursor, &name, &inner) && json_type(inner) == JSON_STRING &&
                          (slice_is(name, "\"$oid\"") || slice_is(name, "\"$uuid\"") ||
                           slice_is(name, "\"$numberLong\"") || slice_is(name, "\"$numberInt\"")) &&
                          !json_next_member(&cursor, &name, &other);
  return is_wrapped ? inner : value;
}

/* Appends the id that the value is. False: it is none. */
static bool decode_id(struct slice value, struct bytes *id) {
  value = unwrap(value);
  if (json_type(value) == JSON_STRING)
    json_decode(value, id);
  else if (json_type(value) == JSON_NUMBER && json_is_integer(value))
    bytes_append_slice(id, value);
  else
    return false;
  return true;
}

bool import_is_key(struct import_source *source, struct slice quoted) {
  struct import_document document;
  struct import_ids ids = {0};
  struct bytes id = {0}, why = {0};
  bool is_key = true;
  import_rewind(source);
  while (is_key && import_next(source, &document, &why)) {
    struct slice name, value;
    id.n = why.n = 0;
    is_key = document.object.n > 0 && import_member(document.object, quoted, &name, &value) &&
             decode_id(value, &id) && note(&ids, slice_of_bytes(&id), document.line) == 0;
  }
  import_ids_close(&ids);
  bytes_close(&id);
  bytes_close(&why);
  import_rewind(source);
  return is_key;
}

bool import_identify(struct import_ids *ids, const struct import_document *document, struct bytes *id,
                     struct bytes *text, struct bytes *why) {
  const struct slice object = document->object, member = slice_of_bytes(&ids->member);
  const char *const end = object.at + object.n;
  const size_t id_at = id->n, text_at = text->n;
  struct slice name, value;
  const bool has_member = import_member(object, member, &name, &value);
  const bool has_id = has_member && json_type(value) != JSON_NULL;
  if (!has_id && !ids->makes_new) {
    bytes_append_string(why, "the document has no id. Pass --id to name the column or field with the ids, or "
                             "--new-ids to generate ids");
    return false;
  }
  if (!has_id) {
    bytes_append(id, ids->next, ULID_CHARACTERS);
    ulids_next(&ids->ulids, 0, ids->next);
  } else if (!decode_id(value, id)) {
    bytes_append_string(why, "an id must be a string or an integer, but the document has ");
    terminal_show(value, 40, why);
    return false;
  }
  struct slice other_name, other;
  if (!slice_is(member, "\"id\"") && import_member(object, slice_of("\"id\""), &other_name, &other)) {
    bytes_append_string(why, "the document has an \"id\" field in addition to the field chosen with --id ");
    terminal_show(member, SIZE_MAX, why);
    return false;
  }
  const struct slice decoded = {(const char *)id->data + id_at, id->n - id_at};
  const uint64_t before = !has_id || ids->may_repeat ? 0 : note(ids, decoded, document->line);
  if (before > 0) {
    bytes_append_string(why, "the id ");
    terminal_show(decoded, 40, why);
    bytes_printf(why, " is already used in line %" PRIu64, before);
    return false;
  }

  /* The id takes the place of the member, or stands in front. */
  const char *rest = object.at + 1;
  bytes_append_string(text, "{");
  if (has_member) {
    bytes_append(text, rest, (size_t)(name.at - rest));
    rest = value.at + value.n;
  }
  bytes_append_string(text, "\"id\":");
  if (has_id)
    bytes_append_slice(text, unwrap(value));
  else
    name_quote(decoded, text);
  if (!has_member && json_trim((struct slice){rest, (size_t)(end - rest)}).n > 1)
    bytes_append_string(text, ",");
  bytes_append(text, rest, (size_t)(end - rest));
  /* Line ends within JSON are white space. */
  for (size_t i = text_at; i < text->n; i++)
    if (text->data[i] == '\n' || text->data[i] == '\r') text->data[i] = ' ';
  return true;
}
