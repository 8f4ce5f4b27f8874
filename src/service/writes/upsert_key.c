#include "writes/upsert_key.h"

#include "store/unique_digest.h"
#include "tables/document.h"

enum { QUOTED_BYTES_MAX = 200 }; /* of a field's name in a message */

static int quoted_bytes(const struct key_field *field) {
  return (int)smaller_of(field->name.n, QUOTED_BYTES_MAX);
}

/* ---- Values in documents ---- */

static bool is_key_value(struct slice value) {
  const enum json_type type = json_type(value);
  return type != JSON_NULL && type != JSON_ARRAY && type != JSON_OBJECT;
}

static bool has_name(struct slice quoted, struct slice name) {
  if (memchr(quoted.at, '\\', quoted.n) == NULL)
    return slice_equal((struct slice){quoted.at + 1, quoted.n - 2}, name);
  struct bytes decoded = {0};
  json_decode(quoted, &decoded);
  const bool is_equal = slice_equal(slice_of_bytes(&decoded), name);
  bytes_close(&decoded);
  return is_equal;
}

/* Follows one step of a path. Returns false if it leads nowhere. */
static bool find_child(struct slice parent, const struct json_step *step, struct slice *child) {
  const enum json_type type = json_type(parent);
  if (type != JSON_OBJECT && type != JSON_ARRAY) return false;
  struct json_cursor cursor = json_open(parent);
  if (type == JSON_ARRAY) {
    for (size_t i = 0; json_next_element(&cursor, child); i++)
      if (i == step->index) return true;
    return false;
  }
  for (struct slice name; json_next_member(&cursor, &name, child);)
    if (has_name(name, step->name)) return true;
  return false;
}

struct slice key_value_at(struct slice document, const struct json_path *path) {
  struct slice value = document;
  for (size_t i = 0; i < path->n; i++)
    if (!find_child(value, &path->steps[i], &value)) return (struct slice){0};
  return is_key_value(value) ? value : (struct slice){0};
}

static bool is_same_value(struct slice a, struct slice b) {
  if (slice_equal(a, b)) return true;
  if (json_type(a) != json_type(b)) return false;
  if (json_type(a) == JSON_STRING) return json_strings_equal(a, b);
  return json_type(a) == JSON_NUMBER && json_numbers_equal(a, b);
}

/* Only the index defines which letters have a case. */
static bool is_same_caseless(const struct api *api, enum uniqueness kind, struct slice a, struct slice b) {
  const struct digest first = unique_values_digest(&a, 1, kind, api->secret);
  const struct digest second = unique_values_digest(&b, 1, kind, api->secret);
  return first.low == second.low && first.high == second.high;
}

const struct key_field *upsert_key_find_mismatch(const struct upsert_key *key, const struct api *api,
                                                 struct slice document) {
  for (const struct key_field *field = key->fields; field < key->fields + key->fields_n; field++) {
    const struct slice value = key_value_at(document, &field->path);
    if (value.at == NULL) return field;
    if (is_same_value(value, field->value)) continue;
    if (field->comparison == UNIQUE_EXACT || !is_same_caseless(api, field->comparison, value, field->value))
      return field;
  }
  return NULL;
}

/* ---- Parsing ---- */

/* Returns fields_n if the key has no such field. */
static size_t find_field(const struct upsert_key *key, const struct json_path *path) {
  size_t i = 0;
  while (i < key->fields_n && !json_path_equal(&key->fields[i].path, path)) i++;
  return i;
}

/* Sets field->path. Returns NULL, or what is wrong with the name, as the rest of a sentence. */
static const char *parse_path(struct key_field *field) {
  struct json_paths paths;
  struct bytes name = {0};
  paths.n = 0; /* the struct is large, so it is not zeroed as a whole */
  json_decode(field->name, &name);
  const char *wrong = json_paths_add(&paths, slice_of_bytes(&name));
  bytes_close(&name);
  if (wrong != NULL) return wrong;

  field->path = paths.paths[0];
  for (size_t i = 0; i < field->path.n; i++)
    if (slice_is(field->path.steps[i].name, "*")) return "has a *, but a key names single values";
  return NULL;
}

/* Appends nothing for a value that is neither a string nor an integer. */
static void decode_id(struct slice value, struct bytes *id) {
  struct parsed_document parsed;
  struct error ignored;
  document_parse(slice_of("{}"), value, &parsed, &ignored);
  *id = parsed.id;
}

bool upsert_key_parse(struct upsert_key *key, struct slice object, struct error *error) {
  struct json_cursor cursor = {0};
  const bool is_object = object.at != NULL && json_type(object) == JSON_OBJECT;
  if (is_object) cursor = json_open(object);

  /* Each field must be one that a unique index could have. */
  for (struct slice name, value; is_object && json_next_member(&cursor, &name, &value);) {
    if (key->fields_n == INDEX_FIELDS_MAX)
      return error_set(error, PROBLEM_UNIQUE_INDEX_NEEDED,
                       "The key of an upsert needs a unique index, which has at most %d fields. Move the "
                       "other fields into create.",
                       INDEX_FIELDS_MAX);
    struct key_field *field = &key->fields[key->fields_n++];
    *field = (struct key_field){.name = name, .given = value, .value = value, .comparison = UNIQUE_EXACT};
    const char *wrong = parse_path(field);
    if (wrong == NULL && find_field(key, &field->path) < key->fields_n - 1) wrong = "is named twice";
    if (wrong == NULL && !is_key_value(value))
      wrong = "must be a string, a number or a boolean. Name a nested field by its path, such as "
              "\"address.city\"";
    if (wrong != NULL)
      return error_set(error, PROBLEM_INVALID_TRANSACTION, "The field %.*s of the key %s.",
                       quoted_bytes(field), name.at, wrong);
  }

  /* The key is missing, empty or no object. It would match every document. */
  if (key->fields_n == 0)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "An upsert operation needs a key: an object with at least one field, such as "
                     "{\"email\":\"ada@example.org\"}.");

  /* The key `id` alone needs no index. It names the document itself, so it must be a valid id. */
  const struct json_path *first = &key->fields[0].path;
  const bool is_id = key->fields_n == 1 && first->n == 1 && slice_is(first->steps[0].name, "id");
  if (!is_id) return true;
  decode_id(key->fields[0].given, &key->id);
  return document_id_is_valid(slice_of_bytes(&key->id)) ||
         error_set(error, PROBLEM_INVALID_ID, "%s", invalid_id_detail);
}

void upsert_key_close(struct upsert_key *key) {
  for (size_t i = 0; i < key->fields_n; i++) free(key->fields[i].path.steps);
  bytes_close(&key->id);
  held_schema_release(&key->held);
}

/* ---- The new document ---- */

/* The ids 7 and "7" name one document. */
static bool is_value_of_key(const struct upsert_key *key, const struct key_field *field, struct slice value) {
  if (!upsert_key_is_id(key)) return is_same_value(value, field->given);
  struct bytes id = {0};
  decode_id(value, &id);
  const bool is_equal = slice_equal(slice_of_bytes(&id), slice_of_bytes(&key->id));
  bytes_close(&id);
  return is_equal;
}

/* Appends the field's value inside an object for each step from `depth` on. */
static void append_nested(const struct key_field *field, size_t depth, struct bytes *out) {
  for (size_t i = depth; i < field->path.n; i++) {
    bytes_append_string(out, "{");
    name_quote(field->path.steps[i].name, out);
    bytes_append_string(out, ":");
  }
  bytes_append_slice(out, field->given);
  for (size_t i = depth; i < field->path.n; i++) bytes_append_string(out, "}");
}

/* Appends the document with the field. Returns false if it has another value there, or on the way. */
static bool append_with_field(const struct upsert_key *key, const struct key_field *field,
                              struct slice document, struct bytes *out) {
  struct slice parent = document, child = {0};
  size_t depth = 0;
  bool has_child = false;
  for (; depth < field->path.n; depth++) {
    has_child = find_child(parent, &field->path.steps[depth], &child);
    if (!has_child || json_type(child) == JSON_NULL) break;
    parent = child;
  }
  if (depth == field->path.n) {
    bytes_append_slice(out, document);
    return is_value_of_key(key, field, parent);
  }
  if (json_type(parent) != JSON_OBJECT) return false;

  /* The value replaces a null, or goes before the parent's closing brace. */
  const struct slice replaced = has_child ? child : (struct slice){parent.at + parent.n - 1, 0};
  const char *after = replaced.at + replaced.n;
  bytes_append(out, document.at, (size_t)(replaced.at - document.at));
  if (!has_child) {
    const bool is_empty = json_trim((struct slice){parent.at + 1, parent.n - 2}).n == 0;
    if (!is_empty) bytes_append_string(out, ",");
    name_quote(field->path.steps[depth].name, out);
    bytes_append_string(out, ":");
  }
  append_nested(field, depth + 1, out);
  bytes_append(out, after, (size_t)(document.at + document.n - after));
  return true;
}

bool upsert_key_add_to(const struct upsert_key *key, struct slice create, struct bytes *document,
                       struct error *error) {
  for (const struct key_field *field = key->fields; field < key->fields + key->fields_n; field++) {
    struct bytes next = {0};
    const bool fits =
        append_with_field(key, field, field == key->fields ? create : slice_of_bytes(document), &next);
    bytes_close(document);
    *document = next;
    if (!fits)
      return error_set(error, PROBLEM_INVALID_TRANSACTION,
                       "The field %.*s of the key contradicts create, or another field of the key. Give it "
                       "one value.",
                       quoted_bytes(field), field->name.at);
  }
  return true;
}

/* ---- Times ---- */

/* Returns the result of time_convert_to(), which it leaves in field->time, behind the place of a quote. */
static size_t convert_time(struct key_field *field, size_t time_bytes) {
  if (json_type(field->given) != JSON_STRING) return 0;
  struct bytes text = {0};
  json_decode(field->given, &text);
  const size_t n = time_convert_to(slice_of_bytes(&text), time_bytes, field->time + 1);
  bytes_close(&text);
  return n;
}

static const struct field_type *type_of_field(const struct schema *schema, const struct json_path *path) {
  const struct field_type *type = schema_document_type(schema);
  for (size_t i = 0; i < path->n; i++) type = field_type_of_step(schema, type, &path->steps[i], false);
  return type;
}

/* Changes the value only if it is a time, and the schema declares one. */
static void use_stored_time(struct key_field *field, const struct schema *schema) {
  const struct field_type *type = type_of_field(schema, &field->path);
  if ((type->kinds & KIND_TIME) == 0) return;
  const size_t time_bytes = field_type_time_bytes(type), converted_bytes = convert_time(field, time_bytes);
  /* Only a table cuts the digits that are not stored. Elsewhere, no document can have such a time. */
  if (converted_bytes == 0 || (converted_bytes != time_bytes && !schema_is_table(schema))) return;
  field->time[0] = field->time[1 + time_bytes] = '"';
  field->value = (struct slice){field->time, time_bytes + 2};
}

const struct key_field *upsert_key_take_values(struct upsert_key *key, struct slice document,
                                               const struct schema *schema) {
  for (struct key_field *field = key->fields; field < key->fields + key->fields_n; field++) {
    field->value = field->given = key_value_at(document, &field->path);
    if (field->given.at == NULL) return field;
    if (schema != NULL && !upsert_key_is_id(key)) use_stored_time(field, schema);
  }
  if (!upsert_key_is_id(key)) return NULL;

  struct bytes id = {0};
  decode_id(key->fields[0].given, &id);
  if (id.n == 0) {
    bytes_close(&id);
    return key->fields;
  }
  bytes_close(&key->id);
  key->id = id;
  return NULL;
}

enum schema_result upsert_key_bind(struct upsert_key *key, const struct exchange *x, struct slice collection,
                                   size_t *budget, struct error *error) {
  const uint64_t schema_hash = newest_strict_schema_hash(x, collection);
  if (schema_hash == key->schema_hash && key->held.schema == NULL) return SCHEMA_VALID;
  if (schema_hash != key->schema_hash) held_schema_release(&key->held);
  key->schema_hash = schema_hash;

  for (struct key_field *field = key->fields; field < key->fields + key->fields_n; field++) {
    field->value = field->given;
    if (schema_hash == 0 || upsert_key_is_id(key) || convert_time(field, TIME_BYTES) == 0) continue;
    const enum schema_result loaded = newest_strict_schema_load(&key->held, x, collection, budget, error);
    if (loaded != SCHEMA_VALID) return loaded;

    use_stored_time(field, key->held.schema);
  }
  held_schema_release(&key->held);
  return SCHEMA_VALID;
}

/* ---- The index ---- */

static bool is_within_key(const struct upsert_key *key, const struct enforced_index *index) {
  for (size_t i = 0; i < index->fields_n; i++)
    if (find_field(key, &index->fields[i]) == key->fields_n) return false;
  return true;
}

static bool explain_missing_index(const struct upsert_key *key, struct slice collection,
                                  struct error *error) {
  struct bytes name = {0}, escaped = {0};
  assert(key->fields_n > 0);
  for (size_t i = 0; i < key->fields_n; i++) {
    if (i > 0) bytes_append_string(&name, ",");
    json_decode(key->fields[i].name, &name);
  }
  struct slice fields[INDEX_FIELDS_MAX];
  const struct slice index = slice_of_bytes(&name);
  if (unique_index_is_valid(index, UNIQUE_EXACT) && index_name_fields(index, fields) == key->fields_n) {
    percent_encode(&escaped, index);
    error_set(error, PROBLEM_UNIQUE_INDEX_NEEDED,
              "The key of an upsert must be id alone, or have exactly the fields of a unique index. Declare "
              "the index with PUT /v1/collections/%.*s/indexes/%s?unique=true, and wait for its response.",
              (int)collection.n, collection.at, bytes_text(&escaped));
    memcpy(error->index, bytes_text(&name), name.n);
  } else {
    error_set(error, PROBLEM_UNIQUE_INDEX_NEEDED,
              "The key of an upsert needs a unique index, but no index can have these fields. Their names "
              "must have no commas or control characters, and at most %d bytes together.",
              MEMBER_BYTES_MAX);
  }
  bytes_close(&name);
  bytes_close(&escaped);
  return false;
}

bool upsert_key_choose_index(struct upsert_key *key, const struct store *store, struct slice collection,
                             struct enforced_index *chosen, struct slice values[INDEX_FIELDS_MAX],
                             struct error *error) {
  bool has_whole_index = false;
  enum uniqueness widest = UNIQUE_EXACT;
  struct enforced_index index;
  for (size_t i = 0; i < key->fields_n; i++) key->fields[i].comparison = UNIQUE_EXACT;
  for (size_t position = 0; store_next_enforced_index(store, collection, &position, &index);) {
    if (!is_within_key(key, &index)) continue;
    has_whole_index = has_whole_index || index.fields_n == key->fields_n;

    const enum uniqueness comparison = uniqueness_comparison(index.kind);
    for (size_t i = 0; i < index.fields_n; i++) {
      struct key_field *field = &key->fields[find_field(key, &index.fields[i])];
      field->comparison = uniqueness_of_both(field->comparison, comparison);
    }

    /* An index that folds fewer letters than another would miss spellings. A caseless one that folds the most
     * finds each match, even if it has only some of the fields. */
    if (comparison < widest || (comparison == UNIQUE_EXACT && index.fields_n < key->fields_n)) continue;
    widest = comparison;
    *chosen = index;
  }
  if (!has_whole_index) return explain_missing_index(key, collection, error);

  for (size_t i = 0; i < chosen->fields_n; i++)
    values[i] = key->fields[find_field(key, &chosen->fields[i])].value;
  return true;
}
