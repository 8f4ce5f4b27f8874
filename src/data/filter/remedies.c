#include "filter/remedies.h"

#include "filter/ambiguity.h"
#include "filter/internal.h"

#define STORED_NULL "{\"isNull\":true,\"exists\":true}"

enum {
  ARRAY_FORMS_MAX = 3,       /* a message has no room for more */
  CONDITION_BYTES_MAX = 300, /* likewise */
};

/* Appends a field as a key of a JSON filter, with its colon. */
static void append_key(struct json_path field, struct bytes *out) {
  struct bytes text = {0};
  const struct slice first = field.steps[0].name;
  if (field.n == 1 && (slice_is(first, "$and") || slice_is(first, "$or") || slice_is(first, "$not")))
    bytes_append_string(&text, "/");
  json_path_append(&field, 0, &text);
  name_quote(slice_of_bytes(&text), out);
  bytes_append_string(out, ":");
  bytes_close(&text);
}

/* Appends a filter with one condition. `operators` is its JSON. */
static void append_filter(struct json_path field, const char *operators, struct bytes *out) {
  bytes_append_string(out, "{");
  append_key(field, out);
  bytes_printf(out, "%s}", operators);
}

/* ---- Null ---- */

/* Appends the filter for an array that has null, either as an element or in an element's field. */
static void append_null_in_array(struct json_path array, struct json_path field, struct bytes *out) {
  bytes_append_string(out, "{");
  append_key(array, out);
  bytes_append_string(out, "{\"any\":");
  if (field.n > 0)
    append_filter(field, STORED_NULL, out);
  else
    bytes_append_string(out, "{\"isNull\":true}");
  bytes_append_string(out, "}}");
}

/* Appends the equal filter for eq or ne, if the first `array_n` steps of the path lead to an array. */
static void append_form_for_array(const struct condition *c, size_t array_n, struct bytes *out) {
  const size_t field_from = slice_is(c->field.steps[array_n].name, "*") ? array_n + 1 : array_n;
  const bool is_ne = operator_has(c->row, OP_NEGATES);
  if (is_ne) {
    bytes_append_string(out, "{");
    append_key(c->field, out);
    bytes_append_string(out, "{\"exists\":true},\"$not\":");
  }
  append_null_in_array((struct json_path){c->field.steps, array_n},
                       (struct json_path){c->field.steps + field_from, c->field.n - field_from}, out);
  if (is_ne) bytes_append_string(out, "}");
}

/* Appends the equal filter for eq or ne, if the path meets no array. */
static void append_form_for_value(const struct condition *c, struct bytes *out) {
  const bool is_ne = operator_has(c->row, OP_NEGATES);
  /* Only a URL has a null that is text too. It has no room for two conditions in one alternative. */
  const bool fits_url = c->operands_n == 1 && c->operands[0].is_text && c->within->choice == NULL;
  if (c->field.n == 0) {
    bytes_printf(out, "{\"isNull\":%s}", is_ne ? "false" : "true");
  } else if (!fits_url) {
    append_filter(c->field, is_ne ? "{\"isNull\":false}" : STORED_NULL, out);
  } else {
    condition_append_field(c, out);
    bytes_append_string(out, is_ne ? ":isNull=false" : ":isNull=true&");
    if (!is_ne) condition_append_field(c, out);
    if (!is_ne) bytes_append_string(out, ":exists=true");
  }
}

static void append_forms_for_equality(const struct condition *c, bool may_enter_arrays, struct bytes *out) {
  size_t last_star = 0;
  for (size_t i = 1; may_enter_arrays && i < c->field.n; i++)
    if (slice_is(c->field.steps[i].name, "*")) last_star = i;
  if (last_star > 0) {
    append_form_for_array(c, last_star, out);
    return;
  }

  /* Only the documents tell where a path of names meets an array. */
  append_form_for_value(c, out);
  for (size_t i = 1; may_enter_arrays && i < c->field.n && i <= ARRAY_FORMS_MAX; i++) {
    if (!json_step_is_name(&c->field.steps[i])) continue;
    bytes_append_string(out, ". But if ");
    json_path_append(&(struct json_path){c->field.steps, i}, 0, out);
    bytes_append_string(out, " is an array, write ");
    append_form_for_array(c, i, out);
  }
}

static bool has_null_as_text(const struct condition *c) {
  for (size_t i = 0; i < c->operands_n; i++)
    if (c->operands[i].type == JSON_NULL && c->operands[i].is_text) return true;
  return false;
}

void remedy_for_null(const struct condition *c, bool may_enter_arrays, struct bytes *message) {
  const bool is_negative = operator_has(c->row, OP_NEGATES);
  bytes_printf(message, "%s compares ", c->is_plain ? "the parameter" : c->row->name);
  condition_append_field(c, message);
  bytes_append_string(message, " with null. Is a variable unset? ");
  if (c->op == OPERATOR_CONTAINS && c->field.n == 0) {
    bytes_append_string(message, "To find null in inner arrays, end the field's path with *, and use any.");
    return;
  }

  if (c->operands_n > 1)
    bytes_printf(message, "Take null out of the list, and add with %s: ", is_negative ? "$and" : "$or");
  else
    bytes_printf(message, "To %s a stored null, write ", is_negative ? "leave out" : "find");
  if (c->op == OPERATOR_EQ) {
    append_forms_for_equality(c, may_enter_arrays, message);
  } else {
    bytes_append_string(message, is_negative ? "{\"$not\":" : "");
    append_null_in_array(c->field, (struct json_path){0}, message);
    bytes_append_string(message, is_negative ? "}" : "");
  }
  bytes_append_string(message, ".");

  if (!has_null_as_text(c)) return;
  bytes_append_string(message, is_negative ? " If the field has strings, also add "
                                           : " For the text, use double quotes, as in ");
  condition_append_field(c, message);
  const char *const names[2][2] = {{"eq", "ne"}, {"contains", "notContains"}};
  bytes_printf(message, ":%s=\"null\".", names[c->op == OPERATOR_CONTAINS][is_negative]);
}

/* ---- A missing field ---- */

/* In a URL, 5 stands for the number and for the text. JSON needs a list for that. */
static bool has_two_types(const struct operand *o) {
  return o->is_text && o->type != JSON_STRING && o->type != JSON_NULL;
}

static void append_operands(const struct condition *c, struct bytes *out) {
  for (size_t i = 0; i < c->operands_n && out->n <= CONDITION_BYTES_MAX; i++) {
    const struct operand *o = &c->operands[i];
    if (i > 0) bytes_append_string(out, ",");
    if (!o->is_text || has_two_types(o)) bytes_append_slice(out, o->scalar);
    if (has_two_types(o)) bytes_append_string(out, ",");
    if (o->is_text) name_quote(slice_of_bytes(&o->text), out);
  }
}

/* Appends a negated condition other than `any` as a JSON filter. It stops early if the text gets too long. */
static void append_negation(const struct condition *c, struct bytes *out) {
  bool has_not;
  const char *name = condition_operator_name(c, &has_not);
  bool is_list = operator_has(c->row, OP_LIST);
  if (!is_list && c->operands_n == 1 && has_two_types(c->operands)) {
    is_list = true;
    has_not = c->op == OPERATOR_CONTAINS;
    name = has_not ? "containsAny" : "notIn";
  }

  bytes_append_string(out, has_not ? "{\"$not\":{" : "{");
  append_key(c->field, out);
  bytes_printf(out, "{\"%s\":%s", name, is_list ? "[" : "");
  append_operands(c, out);
  if (c->op == OPERATOR_FIELDS) {
    append_key(c->other.field, out);
    out->n -= strlen(":");
  }
  bytes_printf(out, "%s}}%s", is_list ? "]" : "", has_not ? "}" : "");
}

void remedy_for_missing_field(const struct condition *c, struct json_path field, struct bytes *message) {
  json_path_append(&field, 0, message);
  /* The negation is that of an `any` around the condition, so a missing field already spares nothing. */
  if (!c->is_negated) {
    bytes_append_string(message,
                        " is missing in an element, so the negated any would take the document. If you "
                        "mean that, add ");
    append_filter(field, "{\"exists\":true}", message);
    bytes_append_string(message, " beside the condition.");
    return;
  }

  bytes_append_string(message,
                      " is missing, so the negation would take the document. To spare such documents, "
                      "add ");
  append_filter(field, "{\"exists\":true}", message);
  struct bytes negation = {0};
  if (c->op != OPERATOR_ANY) append_negation(c, &negation);
  const bool is_shown = negation.n > 0 && negation.n <= CONDITION_BYTES_MAX;
  bytes_append_string(message, is_shown ? ". To take them, replace the condition with {\"$or\":["
                                        : ". To take them, use $or to give the negation the alternative ");
  append_filter(field, "{\"isNull\":true}", message);
  if (is_shown) bytes_printf(message, ",%s]}", bytes_text(&negation));
  bytes_append_string(message, ".");
  bytes_close(&negation);
}
