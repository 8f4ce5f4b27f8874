#include "cmd/schema/proposal.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "schema/times.h"
#include "terminal/terminal.h"
#include "json/text.h"

#include <stdio.h>
#include <stdlib.h>

enum {
  LEVELS_MAX = 12,        /* objects and arrays below this level are described only by their type */
  FIELDS_MAX = 200,       /* of one object */
  TEXT_BYTES_MAX = 60000, /* of the schema, which leaves a margin to what a node takes */
  SHAPE_BYTES = 160,      /* the most text that one shape needs, apart from its name and the shapes in it */
};

enum type { STRING, INTEGER, NUMBER, BOOLEAN, ARRAY, OBJECT, NOTHING, TYPES };

static const char *const type_names[TYPES] = {"string", "integer", "number", "boolean",
                                              "array",  "object",  "null"};

/* All the values that were seen at one path. */
struct shape {
  struct bytes name; /* of the field, as JSON with quotes; empty for the documents and for elements */
  bool has_type[TYPES];
  uint64_t values_n, objects_n, strings_n, times_n, dates_n;
  uint64_t zoned_n, local_n; /* times in any spelling that a table takes, and those that lack only a zone */
  struct shape *fields;      /* the first field of the objects */
  struct shape *next;        /* the next field of the parent */
  struct shape *elements;    /* of the arrays; NULL if they are not described */
  bool has_any_fields;       /* the objects have fields that are not described */
  bool has_any_elements;     /* the arrays have elements that are not described */
};

struct proposal {
  struct shape documents;
  size_t text_bytes; /* the most that all shapes need in the schema */
};

/* A field's name may stand in the schema twice, in "properties" and in "required". Characters that a terminal
 * cannot show are printed as escapes. */
static size_t text_bytes_of(struct slice name) {
  size_t bytes = SHAPE_BYTES;
  for (size_t i = 0; i < name.n; i++) bytes += 2 * ((uint8_t)name.at[i] < 0x7f ? 1 : strlen("\\u007f"));
  return bytes;
}

/* Returns NULL if the schema has no space for another shape. */
static struct shape *shape_new(struct proposal *proposal, struct slice name, unsigned level) {
  if (level > LEVELS_MAX || proposal->text_bytes + text_bytes_of(name) > TEXT_BYTES_MAX) return NULL;
  struct shape *shape = memory_zalloc(sizeof *shape);
  bytes_append_slice(&shape->name, name);
  proposal->text_bytes += text_bytes_of(name);
  return shape;
}

/* Frees a shape and those that follow it. */
static void shapes_free(struct proposal *proposal, struct shape *shape) {
  for (struct shape *next; shape != NULL; shape = next) {
    next = shape->next;
    shapes_free(proposal, shape->fields);
    shapes_free(proposal, shape->elements);
    proposal->text_bytes -= text_bytes_of(slice_of_bytes(&shape->name));
    bytes_close(&shape->name);
    free(shape);
  }
}

struct proposal *proposal_new(void) {
  return memory_zalloc(sizeof(struct proposal));
}

void proposal_free(struct proposal *proposal) {
  shapes_free(proposal, proposal->documents.fields);
  free(proposal);
}

/* ---- Adding documents ---- */

static enum type type_of(struct slice value) {
  static const enum type types[] = {
      [JSON_NULL] = NOTHING,  [JSON_FALSE] = BOOLEAN, [JSON_TRUE] = BOOLEAN, [JSON_NUMBER] = NUMBER,
      [JSON_STRING] = STRING, [JSON_ARRAY] = ARRAY,   [JSON_OBJECT] = OBJECT};
  const enum type type = types[json_type(value)];
  return type == NUMBER && json_is_integer(value) ? INTEGER : type;
}

/* Returns the field's shape, or NULL if it is not described. Documents mostly have their fields in one order,
 * so the field after `previous` is tried first. */
static struct shape *find_field(struct proposal *proposal, struct shape *object, const struct shape *previous,
                                struct slice name, unsigned level) {
  struct shape **link = &object->fields;
  size_t n = 0;
  if (previous != NULL && previous->next != NULL && slice_equal(slice_of_bytes(&previous->next->name), name))
    return previous->next;
  for (; *link != NULL; link = &(*link)->next, n++)
    if (json_strings_equal(slice_of_bytes(&(*link)->name), name)) return *link;
  /* A field that was left out once stays out, since its shape would lack those values. */
  if (!object->has_any_fields && n < FIELDS_MAX) *link = shape_new(proposal, name, level);
  object->has_any_fields |= *link == NULL;
  return *link;
}

/* The names of a map are data. Forgetting them leaves the schema's space to real fields. */
static void forget_optional_fields(struct proposal *proposal, struct shape *object) {
  for (struct shape **link = &object->fields, *field; (field = *link) != NULL;) {
    if (field->values_n == object->objects_n) {
      link = &field->next;
      continue;
    }
    *link = field->next;
    field->next = NULL;
    shapes_free(proposal, field);
  }
}

static bool is_local_time(struct slice text) {
  char zoned[2 * TIME_BYTES], converted[TIME_BYTES + 1];
  if (text.n >= sizeof zoned) return false;
  memcpy(zoned, text.at, text.n);
  zoned[text.n] = 'Z';
  return time_convert((struct slice){zoned, text.n + 1}, converted) > 0;
}

static void add_value(struct proposal *proposal, struct shape *shape, struct slice value, unsigned level) {
  const enum type type = type_of(value);
  struct slice name, part;
  shape->has_type[type] = true;
  shape->values_n++;
  if (type == STRING) {
    const struct slice text = {value.at + 1, value.n - 2};
    shape->strings_n++;
    shape->times_n += time_is_stored(text);
    shape->dates_n += time_is_date(text);
    shape->zoned_n += time_convert(text, (char[TIME_BYTES + 1]){0}) > 0;
    shape->local_n += is_local_time(text);
  }
  if (type == OBJECT) {
    struct shape *field = NULL;
    shape->objects_n++;
    for (struct json_cursor fields = json_open(value); json_next_member(&fields, &name, &part);) {
      /* A node allows the id unless the schema names it, and a new document need not have one. */
      if (level == 0 && json_strings_equal(name, slice_of("\"id\""))) continue;
      field = find_field(proposal, shape, field, name, level + 1);
      if (field != NULL) add_value(proposal, field, part, level + 1);
    }
    if (shape->has_any_fields) forget_optional_fields(proposal, shape);
  }
  if (type != ARRAY) return;
  for (struct json_cursor elements = json_open(value);
       !shape->has_any_elements && json_next_element(&elements, &part);) {
    if (shape->elements == NULL) shape->elements = shape_new(proposal, (struct slice){0}, level + 1);
    shape->has_any_elements = shape->elements == NULL;
    if (shape->elements != NULL) add_value(proposal, shape->elements, part, level + 1);
  }
}

void proposal_add(struct proposal *proposal, struct slice document) {
  add_value(proposal, &proposal->documents, document, 0);
}

/* ---- Writing the schema ---- */

static bool has_only_nulls(const struct shape *shape) {
  for (enum type type = 0; type < NOTHING; type++)
    if (shape->has_type[type]) return false;
  return true;
}

static bool has_only_times(const struct shape *shape, bool is_table) {
  return shape->strings_n > 0 && (is_table ? shape->zoned_n : shape->times_n) == shape->strings_n;
}

static void write_types(const struct shape *shape, struct bytes *out) {
  if (has_only_nulls(shape)) {
    bytes_append_string(out, "\"type\":[\"string\",\"number\",\"boolean\",\"array\",\"object\",\"null\"]");
    return;
  }
  struct bytes list = {0};
  size_t n = 0;
  for (enum type type = 0; type < TYPES; type++)
    if (shape->has_type[type] && !(type == INTEGER && shape->has_type[NUMBER]))
      bytes_printf(&list, "%s\"%s\"", n++ > 0 ? "," : "", type_names[type]);
  bytes_printf(out, n == 1 ? "\"type\":%s" : "\"type\":[%s]", bytes_text(&list));
  bytes_close(&list);
}

static void write_shape(const struct shape *shape, bool is_table, bool is_required, struct bytes *out) {
  struct bytes required = {0};
  bytes_append_string(out, "{");
  write_types(shape, out);
  /* A table gives null to a missing required field by itself, but not to one that allows every type. */
  if (is_table && is_required && has_only_nulls(shape)) bytes_append_string(out, ",\"default\":null");
  if (has_only_times(shape, is_table)) bytes_append_string(out, ",\"format\":\"date-time\"");
  if (shape->strings_n > 0 && shape->dates_n == shape->strings_n)
    bytes_append_string(out, ",\"format\":\"date\"");
  if (shape->elements != NULL) {
    bytes_append_string(out, ",\"items\":");
    write_shape(shape->elements, is_table, false, out);
  }
  for (const struct shape *field = shape->fields; field != NULL; field = field->next) {
    bytes_append_string(out, field == shape->fields ? ",\"properties\":{" : ",");
    bytes_append_slice(out, slice_of_bytes(&field->name));
    bytes_append_string(out, ":");
    const bool is_in_all = field->values_n >= shape->objects_n;
    write_shape(field, is_table, is_in_all, out);
    if (field->next == NULL) bytes_append_string(out, "}");
    if (!is_in_all) continue;
    if (required.n > 0) bytes_append_string(&required, ",");
    bytes_append_slice(&required, slice_of_bytes(&field->name));
  }
  if (required.n > 0) bytes_printf(out, ",\"required\":[%s]", bytes_text(&required));
  /* Objects that were always empty say nothing about their fields. */
  if (shape->fields != NULL)
    bytes_printf(out, ",\"additionalProperties\":%s", shape->has_any_fields ? "true" : "false");
  bytes_append_string(out, "}");
  bytes_close(&required);
}

void proposal_write(const struct proposal *proposal, bool is_table, struct bytes *out) {
  write_shape(&proposal->documents, is_table, false, out);
}

/* ---- Warnings ---- */

struct review {
  bool is_table;
  const char *collection;
  struct bytes path; /* of the current shape, with dots; owned */
};

static void advise_on_times(struct review *review, const struct shape *shape, unsigned level,
                            struct bytes *out) {
  bytes_append_string(out, " has times that would be compared as text");
  if (has_only_times(shape, true)) {
    bytes_append_string(out, ". To convert them, use --propose --table, and then --set with --table --fill.");
  } else if (shape->zoned_n + shape->local_n < shape->strings_n) {
    bytes_append_string(out, ", since some of its strings are no times. Correct those, and propose again.");
  } else if (level > 1 || strpbrk(bytes_text(&review->path), ".,") != NULL) {
    bytes_append_string(out, ", since they have no zone. Add Z or an offset, and propose again.");
  } else {
    struct bytes field = {0};
    shell_word_append(&field, slice_of_bytes(&review->path));
    const char *word = bytes_text(&field);
    bytes_printf(
        out,
        ", since they have no zone. Stop your writers, run this with the times' zone, and propose again:\n"
        "  coracle export %s --fields=id,%s | coracle import - --collection=%s --existing=merge --times=%s "
        "--timezone=ZONE",
        review->collection, word, review->collection, word);
    bytes_close(&field);
  }
}

static void review_shape(struct review *review, const struct shape *shape, unsigned level) {
  struct bytes *path = &review->path, name = {0}, advice = {0};
  const size_t parent_n = path->n;
  if (level > 1) bytes_append_string(path, ".");
  json_decode(shape->name.n > 0 ? slice_of_bytes(&shape->name) : slice_of("\"*\""), &name);
  terminal_show(slice_of_bytes(&name), SIZE_MAX, path);
  const char *shown = bytes_text(path);

  if (has_only_nulls(shape))
    bytes_append_string(
        &advice, " has only been null, so the proposal allows any type. Narrow it to the one that you mean.");
  else if (2 * (shape->zoned_n + shape->local_n) > shape->strings_n &&
           !has_only_times(shape, review->is_table))
    advise_on_times(review, shape, level, &advice);
  if (advice.n > 0) fprintf(stderr, "coracle schema: warning: the field %s%s\n", shown, bytes_text(&advice));
  bytes_close(&name);
  bytes_close(&advice);

  if (shape->elements != NULL) review_shape(review, shape->elements, level + 1);
  for (const struct shape *field = shape->fields; field != NULL; field = field->next)
    review_shape(review, field, level + 1);
  path->n = parent_n;
}

void proposal_warn(const struct proposal *proposal, bool is_table, const char *collection) {
  struct review review = {.is_table = is_table, .collection = collection};
  for (const struct shape *field = proposal->documents.fields; field != NULL; field = field->next)
    review_shape(&review, field, 1);
  bytes_close(&review.path);
}
