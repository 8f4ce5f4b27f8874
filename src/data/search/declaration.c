#include "search/declaration.h"

#include "base/codec.h"
#include "json/values.h"

#include <libstemmer.h>
#include <sodium.h>

#define EXAMPLE "{\"fields\":{\"title\":3,\"body\":1},\"language\":\"english\"}"

/* Adds a field's path. Returns NULL, or what is wrong with it, as the rest of a sentence. */
static const char *add_path(struct json_paths *paths, struct slice name) {
  _Static_assert(SEARCH_FIELD_BYTES_MAX == 255, "the message names it");
  if (name.n > SEARCH_FIELD_BYTES_MAX) return "is longer than 255 bytes";
  if (json_path_looks_like_expression(name))
    return "is not the path of a field, such as title, author.name or comments.*.text. If a field has this "
           "very name, put a slash before it";
  const char *error = json_paths_add(paths, name);
  for (size_t i = 0; error == NULL && i + 1 < paths->n; i++)
    if (json_path_equal(&paths->paths[i], &paths->paths[paths->n - 1])) error = "is named twice";
  return error;
}

static bool add_field(struct search_declaration *d, struct slice quoted, struct slice weight,
                      struct bytes *fault) {
  if (d->paths.n == SEARCH_FIELDS_MAX) {
    bytes_printf(fault, "A search can have at most %d fields.", SEARCH_FIELDS_MAX);
    return false;
  }
  struct bytes name = {0};
  json_decode(quoted, &name);
  const char *error = add_path(&d->paths, slice_of_bytes(&name));
  name_quote(slice_of_bytes(&name), &d->text);
  bytes_close(&name);
  if (error != NULL) {
    bytes_printf(fault, "The field %.*s %s.", (int)quoted.n, quoted.at, error);
    return false;
  }
  for (uint32_t n = 1; json_type(weight) == JSON_NUMBER && n <= SEARCH_WEIGHT_MAX; n++) {
    char digits[U64_DIGITS_MAX];
    if (weight.n > sizeof digits || !json_numbers_equal(weight, slice_of_u64(n, digits))) continue;
    d->weights[d->paths.n - 1] = n;
    bytes_printf(&d->text, ":%u", n);
    return true;
  }
  bytes_printf(fault, "The weight of %.*s must be a whole number from 1 to %d.", (int)quoted.n, quoted.at,
               SEARCH_WEIGHT_MAX);
  return false;
}

static int compare_paths(const struct json_path *a, const struct json_path *b) {
  for (size_t i = 0; i < a->n && i < b->n; i++) {
    const int order = slice_compare(a->steps[i].name, b->steps[i].name);
    if (order != 0) return order;
  }
  return (a->n > b->n) - (a->n < b->n);
}

/* Moves the last field to its place among the others, which are sorted. */
static void sort_last_field(struct search_declaration *d) {
  size_t at = d->paths.n - 1;
  const struct json_path path = d->paths.paths[at];
  const uint32_t weight = d->weights[at];
  for (; at > 0 && compare_paths(&d->paths.paths[at - 1], &path) > 0; at--) {
    d->paths.paths[at] = d->paths.paths[at - 1];
    d->weights[at] = d->weights[at - 1];
  }
  d->paths.paths[at] = path;
  d->weights[at] = weight;
}

static bool set_language(struct search_declaration *d, struct slice value, struct bytes *fault) {
  struct bytes name = {0};
  if (json_type(value) == JSON_STRING) json_decode(value, &name);
  for (const char **known = sb_stemmer_list(); *known != NULL; known++)
    if (slice_is(slice_of_bytes(&name), *known)) d->language = *known;
  const bool is_known = d->language != NULL || slice_is(slice_of_bytes(&name), "none");
  bytes_printf(&d->text, "\"language\":\"%s\"", bytes_text(&name));
  bytes_close(&name);
  if (is_known) return true;

  bytes_append_string(fault, "The language is unknown. Use one of these: none");
  for (const char **known = sb_stemmer_list(); *known != NULL; known++) bytes_printf(fault, ", %s", *known);
  bytes_append_string(fault, ". With none, words of any language are found, but only in the same form.");
  return false;
}

static bool check_size(size_t bytes, struct bytes *fault) {
  if (bytes <= SEARCH_DECLARATION_BYTES_MAX) return true;
  bytes_printf(fault, "A search declaration can have at most %d KiB.", SEARCH_DECLARATION_BYTES_MAX / 1024);
  return false;
}

bool search_declaration_parse(struct search_declaration *d, struct slice text, struct bytes *fault) {
  static const uint8_t no_seed[JSON_SEED_BYTES]; /* the text is short */
  struct json_error error;
  *d = (struct search_declaration){0};
  if (!check_size(text.n, fault)) return false;
  if (!json_check(text, no_seed, &error)) {
    bytes_printf(fault, "The declaration is not valid JSON at byte %zu: %s. An example is " EXAMPLE ".",
                 error.offset, error.detail);
    return false;
  }
  text = json_trim(text);
  struct slice name, value, fields, language = slice_of("\"none\"");
  if (json_type(text) != JSON_OBJECT || !json_member(text, "fields", &fields) ||
      json_type(fields) != JSON_OBJECT) {
    bytes_append_string(fault, "A search needs \"fields\" with a weight for each field, as in " EXAMPLE ".");
    return false;
  }
  for (struct json_cursor cursor = json_open(text); json_next_member(&cursor, &name, &value);) {
    if (json_strings_equal(name, slice_of("\"language\""))) {
      language = value;
    } else if (value.at != fields.at) {
      bytes_printf(fault, "A search has only \"fields\" and \"language\". Remove %.*s.", (int)name.n,
                   name.at);
      return false;
    }
  }

  /* The text is written again in a compact form. It keeps the user's order of fields, while the paths are
   * sorted. */
  bytes_append_string(&d->text, "{\"fields\":{");
  for (struct json_cursor cursor = json_open(fields); json_next_member(&cursor, &name, &value);) {
    if (d->paths.n > 0) bytes_append_string(&d->text, ",");
    if (!add_field(d, name, value, fault)) return false;
    sort_last_field(d);
  }
  if (d->paths.n == 0) {
    bytes_append_string(fault, "A search needs at least one field, as in " EXAMPLE ".");
    return false;
  }
  for (size_t i = 0; i < d->paths.n; i++) d->rests[i] = json_path_split(&d->paths.paths[i]);
  bytes_append_string(&d->text, "},");
  if (!set_language(d, language, fault)) return false;
  bytes_append_string(&d->text, "}");
  return check_size(d->text.n, fault); /* each node parses this text again */
}

void search_declaration_close(struct search_declaration *d) {
  json_paths_close(&d->paths);
  bytes_close(&d->text);
}

bool search_declarations_share_index(const struct search_declaration *a, const struct search_declaration *b) {
  if (a->language != b->language || a->paths.n != b->paths.n) return false;
  for (size_t i = 0; i < a->paths.n; i++)
    if (!json_path_equal(&a->paths.paths[i], &b->paths.paths[i]) ||
        !json_path_equal(&a->rests[i], &b->rests[i]))
      return false;
  return true;
}

uint64_t search_declaration_hash(const struct search_declaration *d) {
  static const uint8_t no_key[crypto_shorthash_KEYBYTES];
  struct bytes text = {0};
  for (size_t i = 0; i < d->paths.n; i++) {
    const struct json_path whole = {d->paths.paths[i].steps, d->paths.paths[i].n + d->rests[i].n};
    for (size_t step = 0; step < whole.n; step++) name_quote(whole.steps[step].name, &text);
    bytes_append_u64(&text, d->weights[i]);
  }
  if (d->language != NULL) bytes_append_string(&text, d->language);
  uint8_t hash[crypto_shorthash_BYTES];
  crypto_shorthash(hash, text.data, text.n, no_key);
  bytes_close(&text);
  struct reader r = reader_of(hash, sizeof hash);
  return get_u64(&r);
}
