/* Recognises mistakes in patches that would otherwise go unnoticed, and writes advice that shows the correct
 * patch. patch.c decides when to check. */
#include "json/internal.h"
#include "json/paths.h"

#include <ctype.h>

enum { QUOTED_BYTES_MAX = 200 }; /* longest client text that is quoted, so that the advice is not truncated */

static void append_short(struct bytes *out, struct slice text) {
  bytes_append_slice(out, text.n <= QUOTED_BYTES_MAX ? text : slice_of("..."));
}

/* ---- Fields of an increment ---- */

/* Likely misspellings and synonyms of each field. The first word is the correct name; spaces surround all. */
static const char *const similar_words[INCREMENT_FIELDS] = {
    [INCREMENT_MIN] = " min mni mn minimum minimun minumum minimal minval minvalue lower lowest floor least "
                      "gte gt ",
    [INCREMENT_MAX] = " max mxa mx maximum maximun maxumum maximal maxval maxvalue upper highest ceil "
                      "ceiling most cap limit lte lt ",
    [INCREMENT_FROM] = " from form frm fom default initial init start ",
};

/* True for a number, quoted or not. A field with any other value is taken to be a client's annotation. */
static bool is_numeric(struct slice value) {
  if (json_type(value) != JSON_STRING) return json_type(value) == JSON_NUMBER;
  return value.n > 2 && value.n <= QUOTED_BYTES_MAX && strspn(value.at + 1, "-.0123456789") == value.n - 2;
}

enum increment_field mistake_find_field(struct slice name, struct slice value, size_t *budget) {
  enum { NAME_BYTES_MAX = 40, WORD_UNITS = 32 };
  if (name.n > NAME_BYTES_MAX || !is_numeric(value)) return INCREMENT_FIELDS;
  /* Each word of the name is checked: minValue, lower_bound, $max. The closing quote ends the last word. */
  for (const unsigned char *at = (const unsigned char *)name.at, *end = at + name.n; at < end;) {
    char word[NAME_BYTES_MAX + 2] = " ";
    size_t n = 1;
    while (isalpha(*at) && (n == 1 || !isupper(*at) || isupper(at[-1]))) word[n++] = (char)tolower(*at++);
    if (n == 1) {
      at++;
      continue;
    }
    word[n] = ' ';
    budget_spend(budget, WORD_UNITS);
    for (enum increment_field field = 0; field < INCREMENT_FIELDS; field++)
      if (strstr(similar_words[field], word) != NULL) return field;
  }
  return INCREMENT_FIELDS;
}

void mistake_explain_field(struct slice name, enum increment_field meant, struct bytes *advice) {
  const char *right = similar_words[meant] + 1;
  bytes_printf(advice,
               "An increment operation has no field %.*s; did you mean %.*s? \"min\" and \"max\" limit the "
               "sum, and \"from\" is the initial value if the number is missing.",
               (int)name.n, name.at, (int)strcspn(right, " "), right);
}

/* ---- A remove operation that has a value ---- */

/* Appends a JSON patch operation. An empty `value` is omitted. */
static void append_operation(struct bytes *out, const char *op, struct slice path, struct slice value) {
  bytes_printf(out, "{\"op\":\"%s\",\"path\":", op);
  name_quote(path.n <= QUOTED_BYTES_MAX ? path : slice_of("..."), out);
  if (value.n > 0) bytes_append_string(out, ",\"value\":");
  append_short(out, value);
  bytes_append_string(out, "}");
}

void mistake_explain_remove(struct slice path, struct slice value, bool is_element, struct bytes *advice) {
  bytes_append_string(advice,
                      "The remove operation ignores \"value\", and would remove everything at its path. ");
  if (!is_element) {
    bytes_append_string(advice, "The given value was not found at the path. To remove one element or field, "
                                "end the path with its index or name");
  } else {
    bytes_append_string(advice, "To remove only the array elements with this value, send [");
    append_operation(advice, "exclude", path, value);
    bytes_append_string(advice, "]");
  }
  bytes_append_string(advice, ". To remove everything at the path, leave \"value\" out.");
}

/* ---- A path used as a field name in a merge patch ---- */

/* Removes the first segment, and the punctuation after it, from a path such as a.b[0].c, and returns it. */
static struct slice take_step(struct slice *rest) {
  static const char marks[] = {'.', '[', ']'};
  size_t n = 0;
  while (n < rest->n && memchr(marks, rest->at[n], sizeof marks) == NULL) n++;
  const struct slice step = {rest->at, n};
  while (n < rest->n && memchr(marks, rest->at[n], sizeof marks) != NULL) n++;
  *rest = (struct slice){rest->at + n, rest->n - n};
  return step;
}

struct slice mistake_first_step(struct slice name) {
  if (name.n == 0 || name.n > QUOTED_BYTES_MAX) return (struct slice){0};
  const struct slice first = take_step(&name);
  return name.n > 0 ? first : (struct slice){0};
}

/* Appends a segment to both notations of a path: nested objects, and a JSON pointer. */
static void append_step(struct slice step, struct bytes *nested, struct bytes *pointer) {
  bytes_append_string(nested, "{");
  name_quote(step, nested);
  bytes_append_string(nested, ":");
  pointer_append_token(pointer, step);
}

void mistake_explain_path(const struct walker *walkers, size_t depth, struct bytes *advice) {
  const struct item *item = &walkers[depth - 1].item;
  struct bytes name = {0}, nested = {0}, pointer = {0};
  size_t steps = 0, index;
  bool has_index = false;
  for (; steps < depth - 1; steps++) {
    const struct slice around = walkers[steps].item.name;
    json_decode(around.n <= QUOTED_BYTES_MAX ? around : slice_of("\"...\""), &name);
    append_step(slice_of_bytes(&name), &nested, &pointer);
    name.n = 0;
  }
  json_decode(item->name, &name);
  for (struct slice rest = slice_of_bytes(&name); rest.n > 0; steps++) {
    const struct slice step = take_step(&rest);
    has_index = has_index || pointer_token_index(step, &index);
    append_step(step, &nested, &pointer);
  }
  append_short(advice, item->name);
  bytes_append_string(advice, " is read as the name of one field, not as a path. Send ");
  if (has_index) { /* a merge patch cannot remove an element, and would make an object of a missing array */
    const bool removes = json_type(item->value) == JSON_NULL;
    bytes_append_string(advice, "[");
    append_operation(advice, removes ? "remove" : "replace", slice_of_bytes(&pointer),
                     removes ? (struct slice){0} : item->value);
    bytes_append_string(advice, "]");
  } else {
    bytes_append_slice(advice, slice_of_bytes(&nested));
    append_short(advice, item->value);
    while (steps-- > 0) bytes_append_string(advice, "}");
  }
  bytes_append_string(advice, ". If you do mean a field of that name, add the field with a JSON patch, or "
                              "PATCH with Content-Type: application/merge-patch+json.");
  bytes_close(&name);
  bytes_close(&nested);
  bytes_close(&pointer);
}
