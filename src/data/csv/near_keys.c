#include "csv/near_keys.h"

#include "base/case_fold.h"
#include "csv/converted_keys.h"
#include "csv/internal.h"

#include <sodium.h>

enum { OFFSET_BITS = 48 }; /* more than any memory needs */

/* One text that keys of the file have, or have as their bare text. Most keys are bare, and need one entry. */
struct key_form {
  uint64_t hash;
  uint64_t near_end : OFFSET_BITS; /* the offset behind a near key's first bracket; 0: none is near */
  uint64_t as_text
      : CSV_KEY_FIELDS_MAX; /* has a bit for each field in which a stored key has it as a string */
  uint64_t as_number : CSV_KEY_FIELDS_MAX; /* likewise as a number */
  uint64_t is_text : 1, is_bare_text : 1;  /* of a row */
  uint64_t has_unseen_change : 1;          /* such a row differs from it in a way that nobody sees */
  uint64_t is_stored : 1;                  /* a stored key has this text */
  uint64_t is_near_key_in_file : 1;        /* another row has the near key exactly */
};

/* ---- The forms of a key ---- */

enum form {
  FORM_TEXT,
  FORM_BARE,
  FORM_THOUSANDS,  /* a row's 1.500 may be a spreadsheet's spelling of 1500, and not only of 1.5 */
  FORM_CONVERTED,  /* that of converted_keys.h, in the fields that have one */
  FORM_YEARLESS,   /* likewise, for a row whose dates may have gained their year */
  FORM_CUT,        /* a stored integer with zeros behind its first 15 digits */
  FORM_ROUNDED,    /* likewise, but rounded up */
  FORM_SCIENTIFIC, /* a stored key in scientific notation with one digit; each later value has one more */
};

static bool is_converted_form(enum form form) {
  return form == FORM_CONVERTED || form == FORM_YEARLESS;
}

void csv_append_key_text(const struct csv *csv, const struct csv_column *column, const struct csv_cell *cell,
                         struct bytes *out) {
  struct csv_cell unmarked = *cell;
  if (csv->options.exported && cell->text.n > 0 && *cell->text.at == '\'')
    unmarked.text = (struct slice){cell->text.at + 1, cell->text.n - 1};

  /* A date has many spellings, but only one is stored. */
  struct bytes date = {0};
  const bool is_date = (column->kind == CSV_DATES || column->kind == CSV_TIMES) && unmarked.text.n > 0 &&
                       csv_append_converted(csv, column, unmarked.text, &date);
  if (is_date)
    json_decode(slice_of_bytes(&date), out);
  else
    csv_cell_append(&unmarked, out);
  bytes_close(&date);
}

/* Points the texts, which have their lengths, into the buffer. It may have moved while it grew. */
static void place_texts(const struct near_keys *keys, const struct bytes *buffer, struct slice texts[]) {
  const char *at = (const char *)buffer->data;
  for (size_t i = 0; i < keys->fields_n; i++) {
    texts[i].at = at;
    at += texts[i].n;
  }
}

bool near_keys_find_texts(struct near_keys *keys, const struct csv *csv, struct slice texts[]) {
  keys->own.n = 0;
  for (size_t i = 0; i < keys->fields_n; i++) {
    const size_t column = keys->columns[i], begin = keys->own.n;
    if (column >= csv->row.cells_n || csv_is_null(csv, &csv->row.cells[column])) return false;
    csv_append_key_text(csv, &csv->columns.all[column], &csv->row.cells[column], &keys->own);
    texts[i].n = keys->own.n - begin;
    if (texts[i].n == 0) return false;
  }
  place_texts(keys, &keys->own, texts);
  return true;
}

/* Likewise for the JSON values of a stored key. */
static bool find_stored_texts(struct near_keys *keys, const struct slice values[], struct slice texts[]) {
  keys->other.n = 0;
  for (size_t i = 0; i < keys->fields_n; i++) {
    if (values[i].n == 0) return false;
    const size_t begin = keys->other.n;
    const enum json_type type = json_type(values[i]);
    if (type == JSON_STRING)
      json_decode(values[i], &keys->other);
    else if (type != JSON_NULL && type != JSON_ARRAY && type != JSON_OBJECT)
      bytes_append_slice(&keys->other, csv_without_zero_fraction(values[i]));
    texts[i].n = keys->other.n - begin;
    if (texts[i].n == 0) return false;
  }
  place_texts(keys, &keys->other, texts);
  return true;
}

/* True if the texts are certainly their own bare texts, as most are. */
static bool are_plain(const struct near_keys *keys, const struct slice texts[]) {
  for (size_t i = 0; i < keys->fields_n; i++) {
    if (*texts[i].at == '0' || *texts[i].at == '-') return false;
    for (size_t j = 0; j < texts[i].n; j++) {
      const uint8_t c = (uint8_t)texts[i].at[j];
      const bool is_plain = (c >= '/' && c <= 'z') || c == '-' || (c == '.' && *texts[i].at > '9');
      if (!is_plain) return false;
    }
  }
  return true;
}

/* Does to the end of the buffer, from `begin` on, what a spreadsheet does to a long integer. */
static void cut_digits(struct bytes *text, size_t begin, bool rounds) {
  const size_t end = begin + CSV_DIGITS_MAX;
  if (text->n <= end ||
      !csv_is_long_integer((struct slice){(const char *)text->data + begin, text->n - begin}))
    return;
  bool carries = rounds && text->data[end] >= '5';
  memset(text->data + end, '0', text->n - end);
  for (size_t i = end; carries && i-- > begin;) {
    carries = text->data[i] == '9';
    text->data[i] = carries ? '0' : text->data[i] + 1;
  }
}

/* `has_unseen_change` is NULL for a stored key, and for a converted form. */
static uint64_t hash_form(struct near_keys *keys, const struct slice texts[], enum form form,
                          bool *has_unseen_change) {
  struct bytes *out = &keys->form;
  out->n = 0;
  for (size_t i = 0; i < keys->fields_n; i++) {
    if (i > 0) bytes_append(out, "", 1);
    const size_t begin = out->n;
    if (form == FORM_TEXT) {
      bytes_append_slice(out, texts[i]);
      continue;
    }
    if (is_converted_form(form) && csv_append_converted_form(texts[i], form == FORM_YEARLESS, out)) continue;
    const struct csv_bare_key bare = csv_bare_key(texts[i], form == FORM_THOUSANDS, out);
    if (has_unseen_change != NULL && (bare.is_padded || bare.is_normalised)) *has_unseen_change = true;
    if (form >= FORM_SCIENTIFIC) csv_make_scientific(out, begin, (size_t)(form - FORM_SCIENTIFIC) + 1);
    if (has_unseen_change != NULL) keys->scientific_lengths |= 1U << bare.scientific_digits_n;
    if (form == FORM_CUT || form == FORM_ROUNDED) cut_digits(out, begin, form == FORM_ROUNDED);
  }
  if (keys->ignores_case) case_fold(out, 0);

  uint64_t hash;
  crypto_shorthash((uint8_t *)&hash, out->data, out->n, keys->seed);
  return hash;
}

static struct key_form *find_form(const struct near_keys *keys, uint64_t hash) {
  return hash_table_find(&keys->forms, hash, HASH_LAYOUT(struct key_form));
}

/* ---- The keys of the file ---- */

void near_keys_reserve(struct near_keys *keys, uint64_t rows_n) {
  enum { SPARE_SLOTS = 16 };
  hash_table_resize(&keys->forms, smaller_of(rows_n + rows_n / 2 + SPARE_SLOTS, UINT32_MAX),
                    HASH_LAYOUT(struct key_form));
}

/* Returns the last form that a row's key has. Only a few keys have the converted forms. */
static enum form last_form_of_row(const struct near_keys *keys, const struct csv *csv,
                                  const struct slice texts[]) {
  enum form last = FORM_THOUSANDS;
  for (size_t i = 0; i < keys->fields_n; i++) {
    /* These columns have read a date in any spelling already. */
    const enum csv_kind kind = csv->columns.all[keys->columns[i]].kind;
    if (kind == CSV_DATES || kind == CSV_TIMES) continue;
    const enum csv_conversion conversion = csv_conversion_of(texts[i]);
    if (conversion == CSV_MAY_HAVE_GAINED_A_YEAR) return FORM_YEARLESS;
    if (conversion == CSV_MAY_BE_CONVERTED) last = FORM_CONVERTED;
  }
  return last;
}

bool near_keys_add_row(struct near_keys *keys, const struct csv *csv) {
  const struct hash_layout layout = HASH_LAYOUT(struct key_form);
  struct slice texts[CSV_KEY_FIELDS_MAX];
  keys->hash = 0;
  if (!near_keys_find_texts(keys, csv, texts)) return true;
  keys->hash = hash_form(keys, texts, FORM_TEXT, NULL);
  struct key_form *entry = hash_table_find_or_add(&keys->forms, keys->hash, layout);
  if (entry->is_text) return false;
  entry->is_text = true;
  keys->unmatched_n++;
  if (!keys->refuses_near) return true;

  const bool is_plain = are_plain(keys, texts);
  if (is_plain) entry->is_bare_text = true;
  for (enum form form = FORM_CONVERTED, last = last_form_of_row(keys, csv, texts); form <= last; form++) {
    entry = hash_table_find_or_add(&keys->forms, hash_form(keys, texts, form, NULL), layout);
    entry->is_bare_text = keys->has_converted_key = true;
  }
  if (is_plain) return true;

  const bool has_point = memchr(keys->own.data, '.', keys->own.n) != NULL;
  for (enum form form = FORM_BARE; form <= (has_point ? FORM_THOUSANDS : FORM_BARE); form++) {
    bool has_unseen_change = false;
    entry = hash_table_find_or_add(&keys->forms, hash_form(keys, texts, form, &has_unseen_change), layout);
    entry->is_bare_text = true;
    if (has_unseen_change) entry->has_unseen_change = true;
  }
  return true;
}

/* ---- The stored keys ---- */

static void note_match(struct near_keys *keys, struct key_form *entry, const struct slice values[]) {
  if (!entry->is_stored) keys->unmatched_n--;
  entry->is_stored = true;
  for (size_t i = 0; i < keys->fields_n; i++) {
    const enum json_type type = json_type(values[i]);
    keys->matched_kinds[i] |= 1U << type;
    /* The mask shows the compiler that the bits fit. */
    if (type == JSON_STRING) entry->as_text = (entry->as_text | 1U << i) & ((1U << CSV_KEY_FIELDS_MAX) - 1);
    if (type == JSON_NUMBER)
      entry->as_number = (entry->as_number | 1U << i) & ((1U << CSV_KEY_FIELDS_MAX) - 1);
  }
}

/* `entry` is that of one of the stored key's forms, or NULL. */
static void keep_if_near(struct near_keys *keys, struct key_form *entry, const struct slice values[],
                         bool is_in_file) {
  if (entry == NULL || !entry->is_bare_text || (is_in_file && !entry->has_unseen_change)) return;
  /* A key that no row has refuses more rows, so it takes the place of one that a row has. */
  if (entry->near_end != 0 && (is_in_file || !entry->is_near_key_in_file)) return;

  bytes_append_string(&keys->near, "[");
  entry->near_end = keys->near.n & ((UINT64_C(1) << OFFSET_BITS) - 1);
  entry->is_near_key_in_file = is_in_file;
  for (size_t i = 0; i < keys->fields_n; i++) {
    bytes_append_slice(&keys->near, values[i]);
    bytes_append_string(&keys->near, i + 1 < keys->fields_n ? "," : "]");
  }
}

/* Takes a stored key that no row has. Without a date, time or boolean, the form would be its bare text. */
static void keep_if_converted(struct near_keys *keys, const struct slice texts[],
                              const struct slice values[]) {
  bool has_form = false;
  keys->form.n = 0;
  for (size_t i = 0; i < keys->fields_n && !has_form; i++)
    has_form = csv_append_converted_form(texts[i], false, &keys->form);
  if (has_form)
    keep_if_near(keys, find_form(keys, hash_form(keys, texts, FORM_CONVERTED, NULL)), values, false);
}

bool near_keys_add_stored(struct near_keys *keys, const struct slice values[]) {
  struct slice texts[CSV_KEY_FIELDS_MAX];
  keys->hash = 0;
  if (!find_stored_texts(keys, values, texts)) return false;
  keys->hash = hash_form(keys, texts, FORM_TEXT, NULL);
  struct key_form *entry = find_form(keys, keys->hash);
  const bool is_in_file = entry != NULL && entry->is_text;
  if (is_in_file) note_match(keys, entry, values);
  if (!keys->refuses_near) return is_in_file;

  if (!are_plain(keys, texts)) entry = find_form(keys, hash_form(keys, texts, FORM_BARE, NULL));
  keep_if_near(keys, entry, values, is_in_file);
  if (keys->has_converted_key && !is_in_file) keep_if_converted(keys, texts, values);

  bool may_be_cut = false;
  for (size_t i = 0; i < keys->fields_n && !is_in_file; i++)
    if (texts[i].n > CSV_DIGITS_MAX && texts[i].at[CSV_DIGITS_MAX] <= '9' && *texts[i].at <= '9')
      may_be_cut = true;
  for (enum form form = FORM_CUT; may_be_cut && form <= FORM_ROUNDED; form++)
    keep_if_near(keys, find_form(keys, hash_form(keys, texts, form, NULL)), values, false);

  /* The stored key is rounded only to the lengths that the file has, which are mostly none. */
  for (unsigned n = 1; !is_in_file && keys->scientific_lengths >> n != 0; n++)
    if ((keys->scientific_lengths >> n & 1) != 0)
      keep_if_near(keys, find_form(keys, hash_form(keys, texts, FORM_SCIENTIFIC + n - 1, NULL)), values,
                   false);
  return is_in_file;
}

/* ---- A row and a near key ---- */

/* True if the current row has a number in that column. */
static bool has_number(struct csv *csv, size_t column) {
  struct bytes value = {0};
  csv_append_value(csv, &csv->columns.all[column], &csv->row.cells[column], &value);
  const bool is_number = json_type(slice_of_bytes(&value)) == JSON_NUMBER;
  bytes_close(&value);
  return is_number;
}

static bool are_equal(const struct near_keys *keys, struct slice a, struct slice b) {
  return keys->ignores_case ? case_fold_compare(a, b) == 0 : slice_equal(a, b);
}

/* Returns how one field of two near keys differs, as a static text. Returns NULL if it does not, or if both
 * are numbers, which have no spelling. */
static const char *find_difference(struct near_keys *keys, struct slice own, struct slice stored,
                                   bool are_numbers) {
  if (are_equal(keys, own, stored)) return NULL;
  keys->form.n = 0;
  const struct csv_bare_key a = csv_bare_key(own, false, &keys->form);
  const bool is_long = a.text.n > CSV_DIGITS_MAX && csv_is_long_integer(a.text);
  const struct csv_bare_key b = csv_bare_key(stored, false, &keys->form);
  if (a.scientific_digits_n > 0 && b.scientific_digits_n == 0)
    return "a spreadsheet has taken it for a number, and written that in scientific notation";
  if (is_long && !slice_equal((struct slice){(const char *)keys->form.data, a.text.n}, b.text))
    return "a spreadsheet keeps only 15 digits of a number";
  if (are_numbers) return NULL;

  if (a.is_formula != b.is_formula) return "one is written as a formula";
  if (a.apostrophes_n != b.apostrophes_n) return "one has an apostrophe in front";
  if (a.zeros_n != b.zeros_n) return "their leading zeros differ";
  if (a.has_plus != b.has_plus) return "one has a plus in front";
  if (a.is_padded || b.is_padded) return "the spaces around them differ";
  if (a.is_normalised || b.is_normalised)
    return "they differ in invisible characters, or in the Unicode form of some";
  return "they spell the same number differently";
}

/* Takes two keys of the same converted form. Returns what a spreadsheet may have done to the stored one, as a
 * static text; or NULL if some field has another value, or none is converted. */
static const char *find_conversion(struct near_keys *keys, const struct slice own[],
                                   const struct slice stored[], const struct slice values[]) {
  const char *conversion = NULL;
  for (size_t i = 0; i < keys->fields_n; i++) {
    /* WAHR finds a stored boolean, which has no spelling. */
    if (json_type(values[i]) == JSON_TRUE || json_type(values[i]) == JSON_FALSE) continue;
    if (are_equal(keys, own[i], stored[i])) continue;
    keys->form.n = 0;
    if (!csv_append_converted_form(own[i], false, &keys->form)) continue; /* the bare texts are equal */
    conversion = csv_find_conversion(own[i], stored[i]);
    if (conversion == NULL) return NULL;
  }
  return conversion;
}

static void show_key(const struct near_keys *keys, const struct slice texts[], struct bytes *out) {
  for (size_t i = 0; i < keys->fields_n; i++)
    bytes_printf(out, "%s%s", i > 0 ? ", " : "", csv_show(texts[i]).text);
}

/* Sets the refusal if the entry's near key differs from the row's. */
static void compare_with_near(struct near_keys *keys, struct csv *csv, const struct slice own[],
                              const struct key_form *entry, enum form form) {
  const char *begin = (const char *)keys->near.data + entry->near_end - strlen("["), *end = begin;
  json_skip(&(struct json_skip){0}, &end, (const char *)keys->near.data + keys->near.n);
  struct json_cursor elements = json_open((struct slice){begin, (size_t)(end - begin)});
  struct slice values[CSV_KEY_FIELDS_MAX] = {0}, stored[CSV_KEY_FIELDS_MAX];
  for (size_t i = 0; i < keys->fields_n; i++) json_next_element(&elements, &values[i]);
  if (!find_stored_texts(keys, values, stored)) return;

  const bool is_converted = is_converted_form(form);
  const char *difference = is_converted ? find_conversion(keys, own, stored, values) : NULL;
  bool may_be_export = false;
  for (size_t i = 0; i < keys->fields_n && difference == NULL && !is_converted; i++) {
    const bool are_numbers = json_type(values[i]) == JSON_NUMBER && has_number(csv, keys->columns[i]);
    difference = find_difference(keys, own[i], stored[i], are_numbers);
    may_be_export = !csv->options.exported && csv_has_export_mark(own[i]);
  }
  if (difference == NULL) return;

  const bool is_request = csv->options.is_request;
  const char *noun = keys->fields_n == 1 && csv->columns.all[keys->columns[0]].is_id ? "id" : "key";
  struct bytes *out = &keys->refusal;
  bytes_printf(out, "the %s ", noun);
  show_key(keys, own, out);
  bytes_printf(out, " nearly matches the stored %s ", noun);
  show_key(keys, stored, out);
  /* 2-Jan may come from 1-2 or from 2-1, so only the original file is certain. */
  if (is_converted)
    bytes_printf(out, ": %s. Write the original %s, in a column that has the type text. ", difference, noun);
  else
    bytes_printf(out, ": %s. Write the stored %s. ", difference, noun);
  if (may_be_export)
    bytes_printf(out, "If Coracle has exported the file, pass %s instead. ",
                 is_request ? "exported=true" : "--exported");
  bytes_printf(out, "If it is another document, pass %s",
               is_request ? "near_keys=allow" : "--near-keys=allow");
}

/* True if a row's value in that field might have another type than its stored key. */
static bool may_differ_in_type(const struct near_keys *keys, const struct csv *csv, size_t field) {
  const struct csv_column *column = &csv->columns.all[keys->columns[field]];
  /* With an option or an export, a replacement may give an id another type on purpose. */
  if (column->is_declared || (column->is_id && column->stored_kinds == 0)) return false;
  const bool is_always_text = column->stored_kinds == KIND_TEXT || column->stays_text;
  return (keys->matched_kinds[field] & (is_always_text ? KIND_NUMBER : KIND_NUMBER | KIND_TEXT)) != 0;
}

void near_keys_judge_row(struct near_keys *keys, struct csv *csv) {
  keys->refusal.n = 0;
  bool needs_look_up = keys->near.n > 0;
  for (size_t i = 0; i < keys->fields_n; i++) {
    csv->columns.all[keys->columns[i]].key_kind = 0;
    if (may_differ_in_type(keys, csv, i)) needs_look_up = true;
  }
  struct slice texts[CSV_KEY_FIELDS_MAX];
  if (!needs_look_up || !near_keys_find_texts(keys, csv, texts)) return;

  const struct key_form *entry = find_form(keys, hash_form(keys, texts, FORM_TEXT, NULL));
  if (entry != NULL && entry->is_stored) {
    for (size_t i = 0; i < keys->fields_n; i++) {
      /* Beside both 417 and "417", the column's own type decides. */
      const bool is_text = (entry->as_text >> i & 1) != 0, is_number = (entry->as_number >> i & 1) != 0;
      if (is_text != is_number && may_differ_in_type(keys, csv, i))
        csv->columns.all[keys->columns[i]].key_kind = is_text ? KIND_TEXT : KIND_NUMBER;
    }
    return;
  }

  if (keys->near.n == 0) return;
  const enum form last = last_form_of_row(keys, csv, texts);
  for (enum form form = FORM_BARE; form <= last && keys->refusal.n == 0; form++) {
    bool has_unseen_change = false;
    entry = find_form(keys, hash_form(keys, texts, form, &has_unseen_change));
    if (entry != NULL && entry->near_end != 0 && (has_unseen_change || !entry->is_near_key_in_file))
      compare_with_near(keys, csv, texts, entry, form);
  }
}

void near_keys_close(struct near_keys *keys) {
  hash_table_close(&keys->forms);
  bytes_close(&keys->near);
  bytes_close(&keys->refusal);
  bytes_close(&keys->own);
  bytes_close(&keys->other);
  bytes_close(&keys->form);
}
