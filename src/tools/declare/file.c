/* Reads and writes the file:
 *
 *     {"collections": {"users": {"indexes": {"email": {"unique": true}}, "schema": {...}, "search": {...}}}}
 *
 * Values stay JSON text, so a schema's numbers keep all their digits. */
#include "declare/declarations.h"
#include "requests/input.h"
#include "requests/output.h"
#include "requests/schemas.h"
#include "schema/completion.h"
#include "schema/extensions.h"
#include "schema/formats.h"
#include "search/declaration.h"
#include "store/store.h"
#include "terminal/terminal.h"
#include "json/paths.h"

#include <assert.h>
#include <sodium.h>
#include <stdio.h>

enum {
  FILE_BYTES_MAX = 256 << 20,
  OUTER_LEVELS = 3, /* the objects around a schema */
  MESSAGE_BYTES_MAX = 2000,
};

#define FILE_EXAMPLE "{\"collections\": {\"users\": {\"indexes\": {\"email\": {\"unique\": true}}}}}"
#define REFERENCES_EXAMPLE "{\"listId\": {\"to\": \"lists\", \"on_delete\": \"cascade\"}}"
#define INDEXES_EXAMPLE "{\"status,created\": {}, \"email\": {\"unique\": true}}"

/* ---- The list of declarations ---- */

struct declared *declarations_add(struct declarations *all, enum declared_kind kind, struct slice collection,
                                  struct slice name) {
  assert(collection.n <= COLLECTION_BYTES_MAX && name.n <= MEMBER_BYTES_MAX);
  struct declared *item = ARRAY_PUSH(all->items);
  *item = (struct declared){.kind = kind};
  memcpy(item->collection, collection.at, collection.n);
  memcpy(item->name, name.at, name.n);
  return item;
}

struct declared *declarations_add_copy(struct declarations *all, const struct declared *original) {
  struct declared *item = ARRAY_PUSH(all->items);
  *item = *original;
  item->json = item->warnings = (struct bytes){0};
  bytes_append_slice(&item->json, slice_of_bytes(&original->json));
  return item;
}

struct declared *declarations_add_reference(struct declarations *all, const struct reference *reference) {
  struct declared *item = declarations_add(all, DECLARED_REFERENCE, reference->collection, reference->field);
  memcpy(item->to, reference->to.at, reference->to.n);
  item->on_delete = reference->on_delete;
  item->is_unverified = reference->is_unverified;
  return item;
}

void declarations_add_collection(struct declarations *all, struct slice name) {
  if (!declarations_name_collection(all, name))
    *ARRAY_PUSH(all->collections) = memory_strndup(name.at, name.n);
}

int declared_compare(const void *first, const void *second) {
  const struct declared *a = first, *b = second;
  const int order = strcmp(a->collection, b->collection);
  if (order != 0) return order;
  return a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->name, b->name);
}

void declarations_sort(struct declarations *all) {
  if (all->items.n > 0) qsort(all->items.at, all->items.n, sizeof *all->items.at, declared_compare);
}

const struct declared *declarations_find(const struct declarations *all, const struct declared *like) {
  if (all->items.n == 0) return NULL;
  return bsearch(like, all->items.at, all->items.n, sizeof *like, declared_compare);
}

const struct declared *declarations_find_schema(const struct declarations *all, const char *collection) {
  struct declared like = {.kind = DECLARED_SCHEMA};
  snprintf(like.collection, sizeof like.collection, "%s", collection);
  return declarations_find(all, &like);
}

const struct declared *declarations_find_reference(const struct declarations *all, const char *collection,
                                                   struct slice field) {
  for (size_t i = 0; i < all->items.n; i++) {
    const struct declared *item = &all->items.at[i];
    if (item->kind == DECLARED_REFERENCE && strcmp(item->collection, collection) == 0 &&
        reference_fields_equal(slice_of(item->name), field))
      return item;
  }
  return NULL;
}

bool declarations_name_collection(const struct declarations *file, struct slice collection) {
  for (size_t i = 0; i < file->collections.n; i++)
    if (slice_is(collection, file->collections.at[i])) return true;
  return false;
}

bool declarations_imply_index(const struct declarations *all, const struct declared *index) {
  if (index->kind != DECLARED_INDEX || index->unique != UNIQUE_NONE || index->checking != UNIQUE_NONE ||
      index->has_caseless_order)
    return false;
  if (strcmp(index->name, "id") != 0)
    return declarations_find_reference(all, index->collection, slice_of(index->name)) != NULL;
  const struct declared *schema = declarations_find_schema(all, index->collection);
  return schema != NULL && schema->is_serial;
}

void declarations_close(struct declarations *all) {
  for (size_t i = 0; i < all->items.n; i++) {
    bytes_close(&all->items.at[i].json);
    bytes_close(&all->items.at[i].warnings);
  }
  for (size_t i = 0; i < all->collections.n; i++) free(all->collections.at[i]);
  ARRAY_CLOSE(all->items);
  ARRAY_CLOSE(all->collections);
  bytes_close(&all->text);
}

void declared_append_title(const struct declared *item, struct bytes *out) {
  static const char *const titles[] = {"the index ", "the schema", "the search", "the reference "};
  const char *title = titles[item->kind];
  if (item->is_strict) title = "the strict schema";
  if (item->is_table) title = "the table";
  if (item->is_unfinished) title = "the unfinished table";
  bytes_append_string(out, title);
  terminal_show(slice_of(item->name), SIZE_MAX, out);
}

/* ---- Reading ---- */

bool declarations_complain(const struct declarations *file, const char *at, const char *format, ...) {
  char message[MESSAGE_BYTES_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(message, sizeof message, format, arguments);
  va_end(arguments);
  size_t line = 1;
  for (const char *c = (const char *)file->text.data; c < at; c++)
    line += *c == '\n' || (*c == '\r' && c[1] != '\n');
  struct bytes text = {0};
  terminal_show(slice_of(strcmp(file->path, "-") == 0 ? "standard input" : file->path), SIZE_MAX, &text);
  bytes_printf(&text, ", line %zu: ", line);
  terminal_show(slice_of(message), SIZE_MAX, &text);
  fprintf(stderr, "coracle declarations: %s\n", bytes_text(&text));
  bytes_close(&text);
  return false;
}

/* A schema may be as deep as any JSON, and the file adds levels around it. So this checks each value at that
 * depth by itself, and then a copy of the file in which these values are empty. */
static bool check_in_parts(struct slice text, const uint8_t *seed, struct json_error *error) {
  struct bytes outer = {0};
  bytes_append_slice(&outer, text);
  bool is_valid = true, is_in_string = false;
  for (size_t at = 0, begin = 0, depth = 0; at < text.n && is_valid; at++) {
    const char c = text.at[at];
    if (c == '"') is_in_string = !is_in_string;
    if (is_in_string) {
      at += c == '\\';
    } else if (c == '{' || c == '[') {
      if (depth++ == OUTER_LEVELS) begin = at;
    } else if ((c == '}' || c == ']') && --depth == OUTER_LEVELS) {
      is_valid = json_check((struct slice){text.at + begin, at + 1 - begin}, seed, error);
      if (!is_valid) error->offset += begin;
      memset(outer.data + begin + 1, ' ', at - begin - 1);
    }
  }
  is_valid = is_valid && json_check(slice_of_bytes(&outer), seed, error);
  bytes_close(&outer);
  return is_valid;
}

static bool check_syntax(const struct declarations *file, struct slice text) {
  uint8_t seed[JSON_SEED_BYTES];
  struct json_error error;
  randombytes_buf(seed, sizeof seed);
  if (json_check(text, seed, &error)) return true;
  if (error.fault == JSON_TOO_DEEP && check_in_parts(text, seed, &error)) return true;
  struct slice rest = {text.at + error.offset, text.n - error.offset}, name;
  const char *at = rest.at;
  bool is_name;
  if (error.fault == JSON_EMPTY)
    return declarations_complain(file, at, "The file is empty. An example is " FILE_EXAMPLE ".");
  if (error.fault == JSON_NAME_TWICE && json_next_string(&rest, &name, &is_name))
    return declarations_complain(file, at, "%.*s appears twice in one object.", (int)name.n, name.at);
  return declarations_complain(file, at, "This is not valid JSON: %s.", error.detail);
}

/* Like json_next_member(), but skips the notes for people and editors. An index of such a name is an object.
 */
static bool next_field(struct json_cursor *fields, struct slice *name, struct slice *value) {
  while (json_next_member(fields, name, value))
    if (json_type(*value) == JSON_OBJECT ||
        !(slice_is(*name, "\"$comment\"") || slice_is(*name, "\"$schema\"")))
      return true;
  return false;
}

/* `names` are the fields that the object may have, each in quotes. */
static bool check_object(const struct declarations *file, struct slice object, const char *what,
                         const char *names) {
  struct slice name, value;
  struct bytes decoded = {0}, plain = {0};
  bool is_valid = json_type(object) == JSON_OBJECT;
  if (!is_valid)
    return declarations_complain(file, object.at, "%s is an object that may have %s.", what, names);
  for (struct json_cursor fields = json_open(object); is_valid && next_field(&fields, &name, &value);) {
    decoded.n = plain.n = 0;
    json_decode(name, &decoded);
    name_quote(slice_of_bytes(&decoded), &plain);
    const char *found = strstr(names, bytes_text(&plain));
    is_valid = found != NULL && (found == names || found[-1] == ' ');
    if (!is_valid)
      declarations_complain(file, name.at, "%.*s is unknown here. %s has only %s.", (int)name.n, name.at,
                            what, names);
  }
  bytes_close(&decoded);
  bytes_close(&plain);
  return is_valid;
}

static bool is_caseless(struct slice value) {
  return json_type(value) == JSON_STRING && json_strings_equal(value, slice_of("\"caseless\""));
}

static bool read_uniqueness(const struct declarations *file, struct slice settings, struct declared *index) {
  struct slice unique, arrays;
  const bool has_arrays = json_member(settings, "arrays", &arrays);
  if (!json_member(settings, "unique", &unique) || json_type(unique) == JSON_FALSE)
    return !has_arrays || declarations_complain(file, arrays.at, "\"arrays\" needs \"unique\".");

  struct unique_request request;
  struct bytes text = {0};
  const bool is_true = json_type(unique) == JSON_TRUE;
  const bool is_kind = unique_request_read(&request, is_true ? unique : text_of(settings, "unique", &text)) &&
                       (is_true || uniqueness_ignores_case(request.kind));
  const bool is_rule =
      is_kind && (!has_arrays || unique_request_read_arrays(&request, text_of(settings, "arrays", &text)));
  bytes_close(&text);
  if (!is_kind)
    return declarations_complain(file, unique.at,
                                 "\"unique\" must be true, false, \"caseless\", \"ascii\" or \"unicode\".");
  if (!is_rule)
    return declarations_complain(file, arrays.at,
                                 "\"arrays\" must be \"refuse\" or \"skip\", or be left out.");
  if (!unique_index_is_valid(slice_of(index->name), request.kind))
    return declarations_complain(file, unique.at,
                                 "A unique index has one to four different fields, and cannot be *.");
  index->unique = request.kind;
  index->is_folding_open = request.is_folding_open;
  index->are_arrays_open = request.are_arrays_open;
  return true;
}

static bool read_index(struct declarations *file, const char *collection, struct slice quoted,
                       struct slice settings) {
  struct bytes name = {0};
  struct declared *index = NULL;
  json_decode(quoted, &name);
  if (index_member_is_valid(slice_of_bytes(&name)))
    index = declarations_add(file, DECLARED_INDEX, slice_of(collection), slice_of_bytes(&name));
  bytes_close(&name);
  if (index == NULL)
    return declarations_complain(
        file, quoted.at,
        "%.*s is not the name of an index. That is a path such as address.city, several "
        "paths with commas between them, or *. It has at most %d bytes.",
        (int)quoted.n, quoted.at, MEMBER_BYTES_MAX);
  index->at = quoted.at;
  if (!check_object(file, settings, "An index", "\"unique\", \"arrays\" and \"collation\"")) return false;

  if (!read_uniqueness(file, settings, index)) return false;
  struct slice value;
  if (json_member(settings, "collation", &value)) {
    if (!is_caseless(value))
      return declarations_complain(file, value.at, "\"collation\" must be \"caseless\", or be left out.");
    if (!caseless_order_is_valid(slice_of(index->name)))
      return declarations_complain(file, value.at,
                                   "The index of words (*) has no order; leave \"collation\" out.");
    index->has_caseless_order = true;
  }
  if (!is_list_of_fields(index->name)) /* a node accepts it, so a dump may have it */
    declarations_complain(file, quoted.at,
                          "warning: %.*s is not a list of up to four different fields, so it means one field "
                          "with commas in its name.",
                          (int)quoted.n, quoted.at);
  return true;
}

static bool read_indexes(struct declarations *file, const char *collection, struct slice indexes) {
  struct slice name, settings;
  size_t n = 0;
  if (json_type(indexes) != JSON_OBJECT)
    return declarations_complain(file, indexes.at,
                                 "\"indexes\" must be an object, such as " INDEXES_EXAMPLE ".");
  for (struct json_cursor fields = json_open(indexes); next_field(&fields, &name, &settings);) {
    if (++n > STORE_INDEXES_OF_ONE_MAX)
      return declarations_complain(file, name.at, "A collection can have at most %d indexes.",
                                   STORE_INDEXES_OF_ONE_MAX);
    if (!read_index(file, collection, name, settings)) return false;
  }
  return true;
}

static bool read_reference(struct declarations *file, const char *collection, struct slice quoted,
                           struct slice settings) {
  if (!check_object(file, settings, "A reference", "\"to\" and \"on_delete\"")) return false;
  struct bytes name = {0}, to = {0}, action = {0};
  struct slice given_action;
  enum on_delete on_delete = ON_DELETE_REFUSE;
  json_decode(quoted, &name);
  const struct slice field = {bytes_text(&name), name.n};
  const char *fault = reference_field_fault(field);
  if (fault == NULL && declarations_find_reference(file, collection, field) != NULL) fault = "appears twice";
  if (fault == NULL && !collection_name_is_valid(text_of(settings, "to", &to)))
    fault = "needs \"to\", with the name of a collection";
  if (fault == NULL && json_member(settings, "on_delete", &given_action) &&
      !on_delete_parse(text_of(settings, "on_delete", &action), &on_delete))
    fault = "has an unknown \"on_delete\": write \"refuse\", \"cascade\" or \"null\", in quotes";
  if (fault == NULL && on_delete == ON_DELETE_NULL && reference_fields_equal(field, slice_of("id")))
    fault = "cannot become null";
  if (fault == NULL) {
    struct declared *item = declarations_add(file, DECLARED_REFERENCE, slice_of(collection), field);
    snprintf(item->to, sizeof item->to, "%s", bytes_text(&to));
    item->on_delete = on_delete;
    item->at = quoted.at;
  }
  bytes_close(&name);
  bytes_close(&to);
  bytes_close(&action);
  return fault == NULL ||
         declarations_complain(file, quoted.at, "The reference %.*s %s.", (int)quoted.n, quoted.at, fault);
}

static bool read_references(struct declarations *file, const char *collection, struct slice references) {
  struct slice name, settings;
  if (json_type(references) != JSON_OBJECT)
    return declarations_complain(file, references.at,
                                 "\"references\" must be an object, such as " REFERENCES_EXAMPLE ".");
  for (struct json_cursor fields = json_open(references); next_field(&fields, &name, &settings);)
    if (!read_reference(file, collection, name, settings)) return false;
  return true;
}

/* Returns the place of the value that the JSON pointer names, or of the last value on its way that exists. */
static const char *locate(struct slice value, struct slice pointer) {
  struct bytes text = {0};
  struct json_paths paths = {0};
  const bool is_path = pointer.n > 0 && json_paths_add(&paths, pointer) == NULL;
  for (size_t i = 0; is_path && i < paths.paths[0].n && json_type(value) >= JSON_ARRAY; i++) {
    const bool is_object = json_type(value) == JSON_OBJECT;
    struct json_cursor parts = json_open(value);
    struct slice name, part;
    bool is_found = false;
    for (uint64_t position = 0;
         !is_found && (is_object ? json_next_member(&parts, &name, &part) : json_next_element(&parts, &part));
         position++) {
      text.n = 0;
      if (is_object)
        json_decode(name, &text);
      else
        bytes_append_u64(&text, position);
      is_found = slice_equal(slice_of_bytes(&text), paths.paths[0].steps[i].name);
    }
    if (!is_found) break;
    value = part;
  }
  json_paths_close(&paths);
  bytes_close(&text);
  return value.at;
}

/* `value` is the schema in the file's text. */
static bool compile_or_complain(const struct declarations *file, struct schema *schema, struct slice value) {
  if (schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID) return true;
  const struct schema_fault fault = schema_refusal(schema);
  return declarations_complain(file, locate(value, fault.path), "%.*s", (int)fault.detail.n, fault.detail.at);
}

struct schema *declared_new_schema(const struct declared *item) {
  struct stored_schema stored = {.kind = item->is_strict ? SCHEMA_STRICT : SCHEMA_PLAIN,
                                 .is_extended = item->is_extended,
                                 .has_formats = item->has_formats,
                                 .json = slice_of_bytes(&item->json)};
  if (item->is_table) stored.kind = SCHEMA_TABLE;
  return schema_new_stored(stored);
}

struct schema *declarations_compile_table(const struct declarations *file, const struct declared *item) {
  struct declared as_table = *item; /* a file may leave open that its schema stays a table */
  as_table.is_table = true;
  struct schema *table = declared_new_schema(&as_table);
  if (compile_or_complain(file, table, item->source)) return table;
  schema_release(table);
  return NULL;
}

/* `object` is the collection's, and has a schema. */
static bool read_schema(struct declarations *file, const char *collection, struct slice object) {
  const struct slice value = field_of(object, "schema"), strict = field_of(object, "strict");
  struct declared *item = declarations_add(file, DECLARED_SCHEMA, slice_of(collection), slice_of(""));
  item->is_table = slice_is(field_of(object, "table"), "true");
  item->ends_table = slice_is(field_of(object, "table"), "false");
  item->is_strict = item->is_table || slice_is(strict, "true");
  item->names_plain = slice_is(strict, "false");
  if (item->is_table && slice_is(strict, "false"))
    return declarations_complain(file, strict.at, "A table is always strict; leave \"strict\" out.");
  const struct slice extended = field_of(object, "extended");
  item->names_extended = json_type(extended) != JSON_NULL;
  item->is_extended = json_type(extended) == JSON_TRUE;
  item->source = value;
  if (item->names_extended && !item->is_table)
    return declarations_complain(file, extended.at, "\"extended\" needs \"table\": true.");
  const struct slice formats = field_of(object, "formats");
  item->names_formats = json_type(formats) != JSON_NULL;
  item->has_formats = json_type(formats) == JSON_TRUE;
  if (item->names_formats && !item->is_table)
    return declarations_complain(file, formats.at, "\"formats\" needs \"table\": true.");

  /* Translate the schema, as a node would. */
  output_append_json(value, -1, &item->json);
  struct schema *schema =
      schema_new_translating(slice_of_bytes(&item->json), slice_is(field_of(object, "nullable"), "true"));
  bool is_valid = compile_or_complain(file, schema, value);
  struct slice path, detail;
  for (size_t i = 0; is_valid && schema_warning(schema, i, &path, &detail); i++)
    if (path.n > 0 || !item->is_strict)
      declarations_complain(file, locate(value, path), "warning: %.*s", (int)detail.n, detail.at);
  if (is_valid && schema_translation(schema).n > 0) {
    item->json.n = 0;
    bytes_append_slice(&item->json, schema_translation(schema));
  }
  schema_release(schema);

  /* Check a table's defaults and timestamps. If it has newer keywords, their meaning depends on the cluster.
   */
  if (is_valid && item->is_table && !schema_text_has_extensions(slice_of_bytes(&item->json))) {
    item->is_extended = false;
    struct schema *table = declarations_compile_table(file, item);
    is_valid = table != NULL;
    schema_release(table);
  }
  return is_valid;
}

static bool read_search(struct declarations *file, const char *collection, struct slice value) {
  if (!check_object(file, value, "A search", "\"fields\" and \"language\"")) return false;
  struct declared *item = declarations_add(file, DECLARED_SEARCH, slice_of(collection), slice_of(""));
  item->at = value.at;
  struct search_declaration search;
  struct bytes fault = {0}, plain = {0};
  struct slice name, part;
  bytes_append_string(&plain, "{");
  for (struct json_cursor fields = json_open(value); next_field(&fields, &name, &part);)
    bytes_printf(&plain, "%s%.*s:%.*s", plain.n > 1 ? "," : "", (int)name.n, name.at, (int)part.n, part.at);
  bytes_append_string(&plain, "}");
  const bool is_valid = search_declaration_parse(&search, slice_of_bytes(&plain), &fault);
  if (is_valid)
    bytes_append_slice(&item->json, slice_of_bytes(&search.text));
  else
    declarations_complain(file, value.at, "%s", bytes_text(&fault));
  search_declaration_close(&search);
  bytes_close(&fault);
  bytes_close(&plain);
  return is_valid;
}

static bool read_collection(struct declarations *file, struct slice quoted, struct slice object) {
  struct bytes name = {0};
  json_decode(quoted, &name);
  const char *collection = *ARRAY_PUSH(file->collections) = bytes_text(&name);
  if (!collection_name_is_valid(slice_of_bytes(&name)))
    return declarations_complain(
        file, quoted.at,
        "%.*s is not a collection's name, which has up to %d letters, digits, '-', '_' and '.'.",
        (int)quoted.n, quoted.at, COLLECTION_BYTES_MAX);
  if (!check_object(file, object, "A collection",
                    "\"indexes\", \"schema\", \"table\", \"strict\", \"nullable\", \"extended\", "
                    "\"formats\", \"references\" and \"search\""))
    return false;
  static const char *const flags[] = {"nullable", "strict", "table", "extended", "formats"};
  struct slice value, flag;
  for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
    if (json_member(object, flags[i], &flag) &&
        (!json_member(object, "schema", &value) || !(slice_is(flag, "true") || slice_is(flag, "false"))))
      return declarations_complain(file, flag.at, "\"%s\" must be true or false, and needs a \"schema\".",
                                   flags[i]);
  if (json_member(object, "indexes", &value) && !read_indexes(file, collection, value)) return false;
  if (json_member(object, "schema", &value) && !read_schema(file, collection, object)) return false;
  if (json_member(object, "references", &value) && !read_references(file, collection, value)) return false;
  return !json_member(object, "search", &value) || read_search(file, collection, value);
}

enum outcome declarations_read_file(struct client *client, const char *path, const char *encoding,
                                    struct declarations *file) {
  file->path = path;
  const enum outcome outcome =
      read_input(client, (struct input){path, encoding, "list of declarations", FILE_BYTES_MAX}, &file->text);
  if (outcome != OUTCOME_DONE) return outcome;
  const struct slice text = {bytes_text(&file->text), file->text.n}, root = json_trim(text);
  if (!check_syntax(file, text) || !check_object(file, root, "The file", "\"collections\""))
    return OUTCOME_INVALID;

  struct slice collections = field_of(root, "collections"), name, object;
  if (json_type(collections) != JSON_OBJECT) {
    declarations_complain(file, locate(root, slice_of("/collections")),
                          "The file needs the object \"collections\", as in " FILE_EXAMPLE ".");
    return OUTCOME_INVALID;
  }
  for (struct json_cursor fields = json_open(collections); next_field(&fields, &name, &object);)
    if (!read_collection(file, name, object)) return OUTCOME_INVALID;
  declarations_sort(file);
  return OUTCOME_DONE;
}

/* ---- Writing ---- */

/* Appends a field's name, after a comma unless it is the first of its object. */
static void append_name(struct bytes *out, const char *name) {
  if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
  name_quote(slice_of(name), out);
  bytes_append_string(out, ":");
}

static void append_index(const struct declared *index, struct bytes *out) {
  append_name(out, index->name);
  bytes_append_string(out, "{");
  const char *arrays =
      index->are_arrays_open ? NULL : uniqueness_arrays_word(index->unique, slice_of(index->name));
  if (arrays != NULL) bytes_printf(out, "\"arrays\":\"%s\"", arrays);
  if (index->has_caseless_order) {
    append_name(out, "collation");
    bytes_append_string(out, "\"caseless\"");
  }
  if (index->unique != UNIQUE_NONE) {
    const char *word = index->is_folding_open ? "caseless" : uniqueness_word(index->unique);
    append_name(out, "unique");
    bytes_printf(out, uniqueness_ignores_case(index->unique) ? "\"%s\"" : "%s", word);
  }
  bytes_append_string(out, "}");
}

/* Returns true if applying the other declarations brings this index. A reference brings none if another index
 * begins with its field. */
static bool is_implied(const struct declarations *all, const struct declared *index) {
  if (!declarations_imply_index(all, index)) return false;
  for (const struct declared *other = all->items.at; other < all->items.at + all->items.n; other++)
    if (other != index && other->kind == DECLARED_INDEX &&
        strcmp(other->collection, index->collection) == 0 &&
        reference_fits_index(slice_of(index->name), slice_of(other->name)))
      return false;
  return true;
}

/* Returns true if a cluster without the schema would ask for its level. */
static bool needs_level(const struct declared *item) {
  struct schema *schema = schema_new_translating(slice_of_bytes(&item->json), false);
  const bool is_needed =
      schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID && schema_needs_level(schema);
  schema_release(schema);
  return is_needed;
}

static void append_setting(const struct declared *item, struct bytes *out) {
  if (item->is_strict) {
    append_name(out, item->is_table ? "table" : "strict");
    bytes_append_string(out, "true");
  } else if (item->kind == DECLARED_SCHEMA && needs_level(item)) {
    append_name(out, "strict");
    bytes_append_string(out, "false");
  }
  if (item->is_table && schema_text_has_extensions(slice_of_bytes(&item->json))) {
    append_name(out, "extended");
    bytes_append_string(out, item->is_extended ? "true" : "false");
  }
  if (item->is_table && schema_text_has_formats(slice_of_bytes(&item->json))) {
    append_name(out, "formats");
    bytes_append_string(out, item->has_formats ? "true" : "false");
  }
  append_name(out, item->kind == DECLARED_SCHEMA ? "schema" : "search");
  bytes_append_slice(out, slice_of_bytes(&item->json));
}

static void append_reference(const struct declared *item, struct bytes *out) {
  append_name(out, item->name);
  bytes_printf(out, "{\"to\":\"%s\",\"on_delete\":\"%s\"}", item->to, on_delete_name(item->on_delete));
}

void declarations_append_file(const struct declarations *all, struct bytes *out) {
  const struct declared *items = all->items.at;
  struct bytes json = {0};
  bytes_append_string(&json, "{\"collections\":{");
  for (size_t i = 0, end = 0; i < all->items.n;) {
    while (end < all->items.n && strcmp(items[end].collection, items[i].collection) == 0) end++;
    append_name(&json, items[i].collection);
    bytes_append_string(&json, "{");
    while (is_implied(all, &items[i])) i++; /* the declaration that implies it comes later */
    if (items[i].kind == DECLARED_INDEX) {
      bytes_append_string(&json, "\"indexes\":{");
      for (; i < end && items[i].kind == DECLARED_INDEX; i++)
        if (!is_implied(all, &items[i])) append_index(&items[i], &json);
      bytes_append_string(&json, "}");
    }
    for (; i < end && items[i].kind != DECLARED_REFERENCE; i++) append_setting(&items[i], &json);
    if (i < end) {
      append_name(&json, "references");
      bytes_append_string(&json, "{");
      for (; i < end; i++) append_reference(&items[i], &json);
      bytes_append_string(&json, "}");
    }
    bytes_append_string(&json, "}");
  }
  bytes_append_string(&json, "}}");
  output_append_json(slice_of_bytes(&json), 0, out);
  bytes_append_string(out, "\n");
  bytes_close(&json);
}
