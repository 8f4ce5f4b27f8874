/* A value has three forms here. The *value* is compared as the index does. Its *text* has no type: 417 and
 * "417" have the same. Its *bare text* is that of csv_bare_key(). Only keys whose bare texts are equal can be
 * near. A cell such as 1.500 has two, since it may be a spreadsheet's spelling of 1.5 or of 1500. */
#include "loader/near_keys.h"

#include "client/reply.h"

#include <inttypes.h>
#include <stdio.h>

enum { PAGE_KEYS = 10000, WARNINGS_MAX = 10 };

/* ---- The forms of a key ---- */

enum form { FORM_TEXT, FORM_BARE_TEXT, FORM_BARE_THOUSANDS };

/* The result lives in near->text. */
static struct slice text_of_value(struct near_keys *near, struct slice value) {
  near->text.n = 0;
  if (json_type(value) == JSON_STRING)
    json_decode(value, &near->text);
  else
    bytes_append_slice(&near->text, csv_without_zero_fraction(value));
  return slice_of_bytes(&near->text);
}

/* The hash ignores case if the index does. */
static uint64_t hash_key(struct near_keys *near, const struct import_key *key, const struct slice values[],
                         enum form form) {
  struct slice forms[INDEX_FIELDS_MAX];
  near->quoted.n = 0;
  for (size_t i = 0; i < key->paths.n; i++) {
    const size_t begin = near->quoted.n;
    struct slice text = text_of_value(near, values[i]);
    if (form != FORM_TEXT && key->fields[i].time_bytes == 0)
      text = csv_bare_key(text, form == FORM_BARE_THOUSANDS, &near->bare).text;
    name_quote(text, &near->quoted);
    forms[i].n = near->quoted.n - begin;
  }

  /* The buffer may have moved while it grew. */
  const char *at = (const char *)near->quoted.data;
  for (size_t i = 0; i < key->paths.n; i++) {
    forms[i].at = at;
    at += forms[i].n;
  }
  return import_key_digest(key, forms).low;
}

/* Sets the hashes of a row's bare texts, and returns their number. */
static size_t hash_bare_texts(struct near_keys *near, const struct import_key *key,
                              const struct slice values[], uint64_t hashes[2]) {
  hashes[0] = hash_key(near, key, values, FORM_BARE_TEXT);
  /* Most keys cannot have a second one, which saves them the work. */
  bool has_zero = false;
  for (size_t i = 0; i < key->paths.n; i++) {
    const char *point = memchr(values[i].at, '.', values[i].n);
    if (point != NULL && memchr(point, '0', (size_t)(values[i].at + values[i].n - point)) != NULL)
      has_zero = true;
  }
  if (!has_zero) return 1;

  hashes[1] = hash_key(near, key, values, FORM_BARE_THOUSANDS);
  return hashes[1] == hashes[0] ? 1 : 2;
}

/* Returns false if --by cannot find this document. */
static bool find_usable_key(const struct import_key *key, struct slice document, struct slice values[]) {
  import_key_find_values(key, document, values);
  for (size_t i = 0; i < key->paths.n; i++)
    if (!import_key_value_is_usable(values[i])) return false;
  return true;
}

/* ---- The keys of the file ---- */

/* The short hashes only have to tell apart the few keys that have the same bare text. */
struct file_key {
  uint64_t hash; /* of the bare text */
  uint32_t text_hash, value_hash;
};

static struct file_key make_file_key(struct near_keys *near, const struct import_key *key,
                                     const struct slice values[], uint64_t bare_hash) {
  return (struct file_key){.hash = bare_hash,
                           .text_hash = (uint32_t)hash_key(near, key, values, FORM_TEXT),
                           .value_hash = (uint32_t)import_key_digest(key, values).low};
}

/* A repeated key gets no second entry, since each search would have to pass them all. */
static void add_file_key(struct hash_table *file_keys, struct file_key added) {
  HASH_FOR_EACH (struct file_key, entry, file_keys, added.hash)
    if (entry->value_hash == added.value_hash) return;

  struct file_key *entry = hash_table_add(file_keys, added.hash, HASH_LAYOUT(struct file_key));
  entry->text_hash = added.text_hash;
  entry->value_hash = added.value_hash;
}

/* Reads the whole file, since a later row may have a stored key exactly. Keeps the reader's position. */
static void collect_file_keys(struct near_keys *near, const struct import_key *key,
                              struct hash_table *file_keys) {
  enum { SPARE_SLOTS = 16 };
  struct csv *csv = near->csv;
  const uint64_t capacity = csv->documents + csv->documents / 3 + SPARE_SLOTS;
  hash_table_resize(file_keys, smaller_of(capacity, UINT32_MAX), HASH_LAYOUT(struct file_key));

  const struct csv_reader position = csv->reader;
  struct bytes document = {0};
  csv_rewind(csv);
  for (; csv_next(csv, &document, &(size_t){SIZE_MAX}) == CSV_DOCUMENT; document.n = 0) {
    struct slice values[INDEX_FIELDS_MAX];
    if (!find_usable_key(key, json_trim(slice_of_bytes(&document)), values)) continue;
    uint64_t hashes[2];
    const size_t hashes_n = hash_bare_texts(near, key, values, hashes);
    for (size_t i = 0; i < hashes_n; i++)
      add_file_key(file_keys, make_file_key(near, key, values, hashes[i]));
  }
  csv->reader = position;
  bytes_close(&document);
}

/* ---- The stored keys ---- */

struct __attribute__((packed)) stored_key {
  uint64_t hash;  /* of the bare text */
  size_t at;      /* of its array in near->values */
  bool has_text;  /* the file has its text, so it belongs to that row */
  bool has_value; /* the file even has it with its type */
};

static void keep_if_near(struct near_keys *near, const struct import_key *key,
                         const struct hash_table *file_keys, struct slice document) {
  struct slice values[INDEX_FIELDS_MAX];
  if (!find_usable_key(key, document, values)) return;
  const uint64_t bare_hash = hash_key(near, key, values, FORM_BARE_TEXT);
  if (hash_table_find(file_keys, bare_hash, HASH_LAYOUT(struct file_key)) == NULL) return;

  const struct file_key own = make_file_key(near, key, values, bare_hash);
  bool has_text = false, has_value = false, has_other_key = false;
  HASH_FOR_EACH (struct file_key, entry, file_keys, bare_hash) {
    if (entry->text_hash == own.text_hash) has_text = true;
    if (entry->value_hash == own.value_hash)
      has_value = true;
    else
      has_other_key = true;
  }
  if (!has_other_key) return;

  struct stored_key *kept = hash_table_add(&near->stored, bare_hash, HASH_LAYOUT(struct stored_key));
  kept->at = near->values.n;
  kept->has_text = has_text || has_value;
  kept->has_value = has_value;
  for (size_t i = 0; i < key->paths.n; i++) {
    bytes_append_string(&near->values, i == 0 ? "[" : ",");
    bytes_append_slice(&near->values, values[i]);
  }
  bytes_append_string(&near->values, "]");
}

static void find_stored_values(const struct near_keys *near, const struct stored_key *stored,
                               struct slice values[]) {
  const char *begin = (const char *)near->values.data + stored->at, *end = begin;
  json_skip(&(struct json_skip){0}, &end, (const char *)near->values.data + near->values.n);

  struct json_cursor elements = json_open((struct slice){begin, (size_t)(end - begin)});
  struct slice value;
  for (size_t i = 0; json_next_element(&elements, &value); i++) values[i] = value;
}

/* Returns the page of keys behind the cursor `after`, or null if the read fails. */
static struct slice read_page(struct import_target *target, struct slice after) {
  const struct import_key *key = target->key;
  struct bytes read = {0};
  bytes_printf(&read, "\"limit\":%d,", PAGE_KEYS);
  if (after.n > 0) bytes_printf(&read, "\"after\":%.*s,", (int)after.n, after.at);
  for (size_t i = 0; i < key->paths.n; i++) {
    bytes_append_string(&read, i == 0 ? "\"fields\":[" : ",");
    bytes_append_slice(&read, slice_of_bytes(&key->fields[i].quoted));
  }
  bytes_append_string(&read, "]");

  const struct slice page = import_read_list(target, slice_of_bytes(&read));
  bytes_close(&read);
  return page;
}

static void read_stored_keys(struct near_keys *near, struct import_target *target) {
  struct hash_table file_keys = {0};
  struct bytes after = {0};
  struct slice page;
  do {
    page = read_page(target, slice_of_bytes(&after));
    struct slice document;
    for (struct json_cursor rest = elements_of(page, "documents"); json_next_element(&rest, &document);) {
      /* An empty collection costs no pass over the file. */
      if (file_keys.capacity == 0) collect_file_keys(near, target->key, &file_keys);
      if (json_type(document) == JSON_OBJECT) keep_if_near(near, target->key, &file_keys, document);
    }

    const struct slice next = field_of(page, "next");
    after.n = 0;
    if (json_type(next) == JSON_STRING) bytes_append_slice(&after, next);
  } while (after.n > 0);
  hash_table_close(&file_keys);
  bytes_close(&after);
  if (json_type(page) != JSON_NULL) return;

  /* A proxy may refuse a list without a filter, and still pass the import's other requests on. */
  progress_end(&target->progress);
  fprintf(stderr,
          "coracle import: warning: the stored keys could not be read, so a row is added even if its key "
          "differs from a stored one only in its type, spaces, leading zeros or an apostrophe: %s\n",
          target->client->error);
  target->client->error[0] = '\0';
}

/* ---- A row and a stored key ---- */

/* If a row has several matches, the last of these counts. */
enum verdict { VERDICT_ADD, VERDICT_WARN, VERDICT_REFUSE, VERDICT_TAKE_KEY };

/* Two keys with the same bare texts. */
struct match {
  struct slice own[INDEX_FIELDS_MAX], stored[INDEX_FIELDS_MAX];
  bool differs[INDEX_FIELDS_MAX]; /* the field's values do */
  enum verdict verdict;
  const char *reason; /* static; why the row is refused, or why it is added with a warning */

  /* Each of these is true of some field that differs. */
  bool are_numbers;        /* both values are, so they have no other spelling */
  bool has_option;         /* its column has --text or --numbers */
  bool may_be_versions;    /* such as 1.1 and 1.10 */
  bool is_padded;          /* a value has spaces around it, or an apostrophe */
  bool may_be_from_export; /* --exported would remove an apostrophe that only the row has */
};

static void compare_field(struct near_keys *near, size_t field, struct match *match) {
  const struct csv_bare_key own = csv_bare_key(text_of_value(near, match->own[field]), false, &near->bare);
  const struct csv_bare_key stored =
      csv_bare_key(text_of_value(near, match->stored[field]), false, &near->bare);
  const bool is_padded = own.is_padded || stored.is_padded;
  const bool is_stored_number = json_type(match->stored[field]) == JSON_NUMBER;

  if (own.apostrophes_n != stored.apostrophes_n) {
    match->reason = "one has an apostrophe in front";
  } else if (own.zeros_n != stored.zeros_n) {
    match->reason = "their leading zeros differ";
  } else if (own.has_plus != stored.has_plus) {
    match->reason = "one has a plus in front";
  } else {
    match->reason = is_padded ? "the spaces around them differ" : "they spell the same number differently";
    /* A spreadsheet reformats a column that has only numbers, and no schema says that these are text. */
    const bool are_texts = !is_stored_number && !near->columns[field]->has_numeric_text;
    if (own.last_zeros_n != stored.last_zeros_n && are_texts) match->may_be_versions = true;
  }

  if (is_stored_number && json_type(match->own[field]) == JSON_NUMBER) match->are_numbers = true;
  if (csv_has_type_option(near->columns[field])) match->has_option = true;
  if (is_padded) match->is_padded = true;
  if (own.apostrophes_n > stored.apostrophes_n && !near->csv->options.exported)
    match->may_be_from_export = true;
}

static struct match make_match(struct near_keys *near, const struct import_key *key, const struct slice own[],
                               const struct stored_key *stored) {
  struct match match = {0};
  memcpy(match.own, own, key->paths.n * sizeof *own);
  find_stored_values(near, stored, match.stored);

  /* A field differs if the row's key changes with the stored value in that place. */
  const uint64_t own_hash = import_key_digest(key, own).low;
  for (size_t i = 0; i < key->paths.n; i++) {
    struct slice mixed[INDEX_FIELDS_MAX];
    memcpy(mixed, own, key->paths.n * sizeof *own);
    mixed[i] = match.stored[i];
    match.differs[i] = import_key_digest(key, mixed).low != own_hash;
    if (match.differs[i]) compare_field(near, i, &match);
  }
  /* No field differs if the document has appeared since the look-up. The unique index then stops the row. */
  if (match.reason == NULL || match.are_numbers) return match;

  const bool has_same_text =
      hash_key(near, key, match.stored, FORM_TEXT) == hash_key(near, key, own, FORM_TEXT);
  const bool belongs_to_other_row = stored->has_value || (stored->has_text && !has_same_text);
  if (belongs_to_other_row) {
    match.verdict = match.is_padded ? VERDICT_WARN : VERDICT_ADD;
    match.reason = "the file also has the stored key";
  } else if (match.has_option) {
    match.verdict = VERDICT_WARN;
    match.reason = "--text or --numbers makes keys exact";
  } else if (match.may_be_versions) {
    match.verdict = VERDICT_WARN;
    match.reason = "such texts may differ on purpose, as versions do";
  } else {
    match.verdict = has_same_text ? VERDICT_TAKE_KEY : VERDICT_REFUSE;
  }
  return match;
}

static void describe_match(const struct import_key *key, const struct match *match, struct bytes *out) {
  bytes_append_string(out, "the key ");
  import_key_show(key, match->own, out);
  bytes_append_string(out, " nearly matches the stored key ");
  import_key_show(key, match->stored, out);
}

static void warn_of_row(struct near_keys *near, const struct import_key *key, const struct import_item *row,
                        const struct match *match) {
  near->tolerated_n++;
  if (near->tolerated_n > WARNINGS_MAX) return;
  bytes_printf(&near->warnings, "line %" PRIu64 ": ", row->line);
  describe_match(key, match, &near->warnings);
  bytes_printf(&near->warnings, ". The row counts as a new document, since %s\n", match->reason);
}

static void refuse_row(struct import_target *target, struct import_item *row, const struct match *match) {
  struct bytes why = {0};
  describe_match(target->key, match, &why);
  bytes_printf(&why, ": %s. Write the stored key. ", match->reason);
  /* The option changes how all other cells are read, which is wrong for a file in another format. */
  if (match->may_be_from_export)
    bytes_append_string(&why, "If Coracle has exported the file, pass --exported instead, at first with "
                              "--dry-run, which warns of changed types. ");
  bytes_append_string(&why, "If it is another document, use 'coracle add'");
  import_refuse_item(target, row, slice_of_bytes(&why));
  bytes_close(&why);
}

/* Gives the row the stored values where its own differ. It is refused if an earlier row has taken them. */
static void take_stored_key(struct import_target *target, struct import_item *row,
                            const struct match *match) {
  struct slice values[INDEX_FIELDS_MAX];
  for (size_t i = 0; i < target->key->paths.n; i++)
    values[i] = match->differs[i] ? match->stored[i] : match->own[i];

  struct bytes text = {0}, why = {0};
  import_key_replace_values(target->key, import_slice(target->batch, row->text), values, &text);
  row->text = import_batch_keep(target->batch, slice_of_bytes(&text));
  if (!import_key_take(target->key, slice_of_bytes(&text), row->line, &row->key, &why))
    import_refuse_item(target, row, slice_of_bytes(&why));
  bytes_close(&text);
  bytes_close(&why);
}

/* Returns true if the row has taken a stored key. */
static bool check_row(struct near_keys *near, struct import_target *target, struct import_item *row) {
  struct slice own[INDEX_FIELDS_MAX];
  import_key_find_values(target->key, import_slice(target->batch, row->text), own);
  uint64_t hashes[2];
  const size_t hashes_n = hash_bare_texts(near, target->key, own, hashes);
  struct match nearest = {.verdict = VERDICT_ADD};
  for (size_t i = 0; i < hashes_n; i++) {
    HASH_FOR_EACH (struct stored_key, stored, &near->stored, hashes[i]) {
      const struct match match = make_match(near, target->key, own, stored);
      if (match.verdict > nearest.verdict) nearest = match;
    }
  }

  if (nearest.verdict == VERDICT_WARN) warn_of_row(near, target->key, row, &nearest);
  if (nearest.verdict == VERDICT_REFUSE) refuse_row(target, row, &nearest);
  if (nearest.verdict == VERDICT_TAKE_KEY) take_stored_key(target, row, &nearest);
  return nearest.verdict == VERDICT_TAKE_KEY;
}

bool near_keys_check_batch(struct near_keys *near, struct import_target *target) {
  bool has_new_keys = false;
  for (size_t i = 0; i < target->batch->n; i++) {
    struct import_item *row = &target->batch->items[i];
    if (row->outcome != IMPORT_WAITS || row->exists || row->is_checked_for_near_keys) continue;
    if (!near->has_read) read_stored_keys(near, target);
    near->has_read = true;

    row->is_checked_for_near_keys = true;
    if (near->stored.n > 0 && check_row(near, target, row)) has_new_keys = true;
  }
  return has_new_keys;
}

void near_keys_append_warning(const struct near_keys *near, struct bytes *out) {
  bytes_append_slice(out, slice_of_bytes(&near->warnings));
  if (near->tolerated_n > WARNINGS_MAX)
    bytes_printf(out, "in all, %s rows count as new documents although their keys nearly match stored ones\n",
                 GROUPED(near->tolerated_n));
}

void near_keys_close(struct near_keys *near) {
  hash_table_close(&near->stored);
  bytes_close(&near->values);
  bytes_close(&near->text);
  bytes_close(&near->bare);
  bytes_close(&near->quoted);
  bytes_close(&near->warnings);
}
