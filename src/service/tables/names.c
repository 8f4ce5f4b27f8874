#include "tables/names.h"

#include "search/declaration.h"
#include "store/field_index.h"

/* Raises *fate to that of this field. */
static enum field_fate append_field(const struct schema *schema, struct slice field, struct bytes *out,
                                    enum field_fate *fate, struct old_name *old) {
  struct old_name found;
  const enum field_fate own = migration_append_path(schema, field, out, &found);
  if (own > *fate) {
    *fate = own;
    *old = found;
  }
  return own;
}

enum field_fate migrate_index_name(const struct schema *schema, struct slice name, struct bytes *out,
                                   struct old_name *old) {
  struct slice fields[INDEX_FIELDS_MAX];
  const size_t n = index_name_fields(name, fields);
  enum field_fate fate = FIELD_STAYS;
  out->n = 0;
  if (n == 0) bytes_append_slice(out, name);
  for (size_t i = 0; i < n; i++) {
    if (i > 0) bytes_append_string(out, ",");
    append_field(schema, fields[i], out, &fate, old);
  }
  /* A new name may be too long, have a comma, or be another field of the same index. */
  if (fate == FIELD_REMOVED || !index_member_is_valid(slice_of_bytes(out)) ||
      index_name_fields(slice_of_bytes(out), fields) != n)
    out->n = 0;
  return fate;
}

static bool has_field(struct slice fields, struct slice quoted) {
  struct slice name, weight;
  for (struct json_cursor rest = json_open(fields); json_next_member(&rest, &name, &weight);)
    if (json_strings_equal(name, quoted)) return true;
  return false;
}

enum field_fate migrate_search_text(const struct schema *schema, struct slice text, struct bytes *out,
                                    struct old_name *old) {
  struct bytes migrated = {0}, field = {0}, renamed = {0}, quoted = {0}, fault = {0};
  struct slice fields = slice_of("{}"), language, name, weight;
  enum field_fate fate = FIELD_STAYS;
  const char *separator = "";
  json_member(text, "fields", &fields);
  bytes_append_string(&migrated, "{\"fields\":{");
  for (struct json_cursor rest = json_open(fields); json_next_member(&rest, &name, &weight);) {
    field.n = renamed.n = quoted.n = 0;
    json_decode(name, &field);
    const enum field_fate own = append_field(schema, slice_of_bytes(&field), &renamed, &fate, old);
    name_quote(slice_of_bytes(&renamed), &quoted);
    if (own == FIELD_REMOVED || (own == FIELD_RENAMED && has_field(fields, slice_of_bytes(&quoted))))
      continue;
    bytes_printf(&migrated, "%s%s:%.*s", separator, bytes_text(&quoted), (int)weight.n, weight.at);
    separator = ",";
  }
  bytes_append_string(&migrated, "}");
  if (json_member(text, "language", &language))
    bytes_printf(&migrated, ",\"language\":%.*s", (int)language.n, language.at);
  bytes_append_string(&migrated, "}");

  struct search_declaration search;
  out->n = 0;
  if (search_declaration_parse(&search, slice_of_bytes(&migrated), &fault))
    bytes_append_slice(out, slice_of_bytes(&search.text));
  search_declaration_close(&search);
  bytes_close(&migrated);
  bytes_close(&field);
  bytes_close(&renamed);
  bytes_close(&quoted);
  bytes_close(&fault);
  return fate;
}
