#include "cmd/undo/named_fields.h"

#include "cmd/undo/later_fields.h"
#include "json/paths.h"

static int compare_fields(const void *one, const void *other) {
  const struct named_field *a = one, *b = other;
  const int order = slice_compare(a->noted.pointer, b->noted.pointer);
  return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

/* Renames the first step of a field's pointer. The tables rename only documents, so this completes one that
 * has nothing but a marker in that field, and looks where the marker has gone. Returns false if it is gone.
 */
static bool follow_renames(struct named_fields *fields, const struct undo_rules *rules,
                           const struct store_record *record, struct slice *pointer) {
  static const char marker[] = "[null,true,null,false,null]";
  struct bytes name = {0}, text = {0};
  struct slice rest = *pointer, quoted, value;
  pointer_next_token(&rest, &name);
  bytes_append_string(&text, "{");
  name_quote(slice_of_bytes(&name), &text);
  bytes_printf(&text, ":%s}", marker);
  struct store_record *probe = store_record_with_body(record, slice_of_bytes(&text));
  struct store_record *completed = undo_tables_complete(rules->tables, probe);

  bool is_found = completed == probe;
  for (struct json_cursor cursor = json_open(json_trim(store_record_body(completed)));
       !is_found && json_next_member(&cursor, &quoted, &value);) {
    is_found = slice_is(value, marker);
    if (!is_found) continue;
    name.n = text.n = 0;
    json_decode(quoted, &name);
    pointer_append_token(&text, slice_of_bytes(&name));
    bytes_append_slice(&text, rest);
    *pointer = (struct slice){memory_strndup(bytes_text(&text), text.n), text.n};
    *ARRAY_PUSH(fields->texts) = (char *)(uintptr_t)pointer->at;
  }
  store_record_unref(completed);
  store_record_unref(probe);
  bytes_close(&name);
  bytes_close(&text);
  return is_found;
}

/* The store has not read the notes, so nothing has checked them. */
static bool is_number_or_empty(const struct undo_rules *rules, struct slice text) {
  return text.n == 0 || (undo_is_json(rules, text) && json_trim(text).n == text.n && sum_is_number(text));
}

struct named_fields named_fields_read(const struct undo_rules *rules, const struct store_record *record,
                                      struct slice notes) {
  struct named_fields fields = {0};
  const bool may_be_renamed = rules->tables != NULL && !undo_tables_are_older(rules->tables, record);
  for (struct noted_field noted; notes_next_field(&notes, &noted);) {
    if (!pointer_is_valid(noted.pointer)) continue;
    if (may_be_renamed && noted.pointer.n > 0 && !follow_renames(&fields, rules, record, &noted.pointer))
      continue;
    noted.is_increment = noted.is_increment && is_number_or_empty(rules, noted.from) &&
                         is_number_or_empty(rules, noted.min) && is_number_or_empty(rules, noted.max);
    const struct named_field field = {noted, fields.all.n};
    *ARRAY_PUSH(fields.all) = field;
  }
  if (fields.all.n > 1) qsort(fields.all.at, fields.all.n, sizeof *fields.all.at, compare_fields);
  return fields;
}

void named_fields_close(struct named_fields *fields) {
  for (size_t i = 0; i < fields->texts.n; i++) free(fields->texts.at[i]);
  ARRAY_CLOSE(fields->texts);
  ARRAY_CLOSE(fields->all);
}

static size_t position_of(const struct named_fields *fields, struct slice pointer) {
  return FIRST_WHERE(i, 0, fields->all.n, slice_compare(fields->all.at[i].noted.pointer, pointer) >= 0);
}

static bool has_pointer_at(const struct named_fields *fields, size_t at, struct slice pointer) {
  return at < fields->all.n && slice_equal(fields->all.at[at].noted.pointer, pointer);
}

static bool names_outer_object(const struct named_fields *fields, struct slice pointer) {
  for (struct slice outer = {pointer.at, 0}; outer.n < pointer.n; outer.n++)
    if (pointer.at[outer.n] == '/' && has_pointer_at(fields, position_of(fields, outer), outer)) return true;
  return false;
}

static bool names_part(const struct named_fields *fields, struct slice pointer) {
  struct bytes prefix = {0};
  bytes_append_slice(&prefix, pointer);
  bytes_append_string(&prefix, "/");
  const size_t at = position_of(fields, slice_of_bytes(&prefix));
  struct slice next = at < fields->all.n ? fields->all.at[at].noted.pointer : (struct slice){0};
  next.n = smaller_of(next.n, prefix.n);
  const bool is_part = slice_equal(next, slice_of_bytes(&prefix));
  bytes_close(&prefix);
  return is_part;
}

enum field_use named_fields_find(const struct named_fields *fields, struct slice pointer,
                                 struct noted_field *increment) {
  if (names_outer_object(fields, pointer) || names_part(fields, pointer)) return FIELD_SET;
  size_t at = position_of(fields, pointer);
  if (!has_pointer_at(fields, at, pointer)) return FIELD_UNNAMED;

  *increment = fields->all.at[at].noted;
  for (; has_pointer_at(fields, at, pointer); at++) {
    const struct noted_field *each = &fields->all.at[at].noted;
    if (!each->is_increment) return FIELD_SET;
    if (each->min.n > 0 && (increment->min.n == 0 || json_numbers_compare(each->min, increment->min) > 0))
      increment->min = each->min;
    if (each->max.n > 0 && (increment->max.n == 0 || json_numbers_compare(each->max, increment->max) < 0))
      increment->max = each->max;
  }
  return FIELD_INCREMENTED;
}
