#include "schema/completer.h"

#include <assert.h>

#include "base/calendar.h"
#include "json/same_fields.h"
#include "json/scan.h"

enum { CHANGE_UNITS = 16, COPIED_PER_UNIT = 16 };

/* A time in the stored form of its field. */
struct stored_time {
  size_t n; /* set before the text */
  char text[CONVERTED_TIME_BYTES_MAX];
};

/* ---- The new text ---- */

static void append(struct completer *c, struct slice text) {
  bytes_append_slice(&c->result.text, text);
  *c->work += text.n / COPIED_PER_UNIT;
}

static void copy_until(struct completer *c, const char *end) {
  enum { LIKELY_GROWTH_BYTES = 128 };
  assert(end >= c->copied);
  if (c->result.text.capacity == 0) bytes_reserve(&c->result.text, c->tape->text.n + LIKELY_GROWTH_BYTES);
  append(c, (struct slice){c->copied, (size_t)(end - c->copied)});
  c->copied = end;
}

static void append_time(struct completer *c, const struct stored_time *time) {
  append(c, slice_of("\""));
  append(c, (struct slice){time->text, time->n});
  append(c, slice_of("\""));
}

static bool refuse(struct completer *c, enum violation_kind kind, uint32_t value, size_t number) {
  *c->violation = (struct violation){.kind = kind, .value = value, .numbers = {(uint32_t)number}};
  return false;
}

/* A document that was stored under a higher limit may keep its size. */
static bool check_size(struct completer *c) {
  if (c->result.text.n <= c->options.bytes_max || c->result.text.n <= c->tape->text.n) return true;
  return refuse(c, VIOLATION_SIZE, 0, c->options.bytes_max);
}

/* Reports a change of the value that the levels' edges lead to. */
static void note_change(struct completer *c) {
  *c->work += CHANGE_UNITS;
  if (c->options.changes == NULL) return;
  c->scratch.n = 0;
  for (uint32_t i = 0; i < c->walk->depth && c->scratch.n <= CHANGED_PATHS_BYTES_MAX; i++) {
    const uint32_t name = c->walk->levels[i].edge.name;
    pointer_append_token(&c->scratch, name != 0 ? tape_text(&c->schema->tape, name) : slice_of("*"));
  }
  changed_paths_add(c->options.changes, slice_of_bytes(&c->scratch));
  *c->work += CHANGE_UNITS + c->scratch.n + c->options.changes->text.n / 2;
}

/* Replaces the current value, which is a string or null. */
static void replace_with_time(struct completer *c, const struct stored_time *time) {
  const struct slice old = tape_source(c->tape, c->walk->token);
  if (old.n == time->n + 2 && memcmp(old.at + 1, time->text, time->n) == 0) return;
  copy_until(c, old.at);
  append_time(c, time);
  c->copied += old.n;
  note_change(c);
}

/* ---- Timestamps ---- */

static struct stored_time empty_time_of(const struct schema *s, const struct automatic_field *field) {
  return (struct stored_time){
      .n = field_type_time_bytes(&s->field_types.at[s->edges.at[field->edge].field_type])};
}

/* The clock has milliseconds, so any further digits are zeros. */
static struct stored_time clock_time(struct completer *c, size_t time_bytes) {
  if (c->clock[0] == '\0' || c->clock_ms != c->options.wall_ms) {
    c->clock_ms = c->options.wall_ms;
    memcpy(c->clock, ISO_TEXT((int64_t)c->clock_ms), TIME_BYTES);
  }
  struct stored_time time = {.n = time_bytes};
  memcpy(time.text, time_example(time_bytes), time_bytes);
  memcpy(time.text, c->clock, TIME_BYTES - strlen("Z"));
  return time;
}

/* The base may be older than the table, so it can hold anything. */
static bool read_base_time(struct completer *c, const struct automatic_field *field,
                           struct stored_time *time) {
  if (c->options.base.n == 0) return false;
  const struct slice value = c->base.found[field->timestamp_path];
  if (value.at == NULL || json_type(value) != JSON_STRING) return false;
  *c->work += value.n / 4;
  /* Nearly every base has the stored form, which is much cheaper to recognise than to convert. */
  if (time_is_stored_as((struct slice){value.at + 1, value.n - 2}, time->n)) {
    memcpy(time->text, value.at + 1, time->n);
    return true;
  }
  c->scratch.n = 0;
  json_decode(value, &c->scratch);
  return time_convert_to(slice_of_bytes(&c->scratch), time->n, time->text) > 0;
}

enum own_value { OWN_NOTHING, OWN_ALLOWED_NULL, OWN_STRING };
enum time_source { FROM_DOCUMENT, FROM_BASE, FROM_CLOCK };

/* Applies enum timestamp_rule. Sets `time`, unless the document keeps what it has. */
static enum time_source choose_timestamp(struct completer *c, const struct automatic_field *field,
                                         enum own_value own, struct stored_time *time) {
  enum timestamp_rule rule = c->options.timestamps;
  if (field->timestamp == TIMESTAMP_DEFAULT) {
    /* A stored version that is filled, restored or brought back gets no invented time. */
    if (rule == TIMESTAMPS_KEEP || rule == TIMESTAMPS_SET_UPDATED || rule == TIMESTAMPS_UPDATED_OF_BASE)
      return FROM_DOCUMENT;
    *time = clock_time(c, time->n);
    return FROM_CLOCK;
  }
  if (rule == TIMESTAMPS_UPDATED_OF_BASE)
    rule = field->timestamp == TIMESTAMP_CREATED ? TIMESTAMPS_KEEP : TIMESTAMPS_OF_BASE;
  if (rule == TIMESTAMPS_SET_IF_REPLACED) {
    const bool is_update = field->timestamp == TIMESTAMP_UPDATED && c->options.base.n > 0;
    rule = is_update ? TIMESTAMPS_SET : TIMESTAMPS_SET_MISSING;
  }
  if (rule == TIMESTAMPS_OF_BASE && c->options.base.n == 0) rule = TIMESTAMPS_SET_MISSING;
  if (field->timestamp == TIMESTAMP_NONE || rule == TIMESTAMPS_KEEP) return FROM_DOCUMENT;
  if (rule == TIMESTAMPS_SET_MISSING && own != OWN_NOTHING) return FROM_DOCUMENT;
  const bool base_has_time = read_base_time(c, field, time);
  if (rule == TIMESTAMPS_OF_BASE) return base_has_time ? FROM_BASE : FROM_DOCUMENT;
  if (field->timestamp == TIMESTAMP_CREATED) {
    if (rule == TIMESTAMPS_SET_UPDATED) return FROM_DOCUMENT;
    if (base_has_time) return FROM_BASE;
    if (own == OWN_STRING || c->options.base.n > 0) return FROM_DOCUMENT;
  }
  /* A base that is ahead of the clock stands in for it. */
  const struct stored_time now = clock_time(c, time->n);
  if (!base_has_time || memcmp(time->text, now.text, now.n) < 0) *time = now;
  return FROM_CLOCK;
}

/* Notes that a time of the clock will be written at this place of the old text. */
static void note_clock(struct completer *c, const char *place) {
  struct completed_document *result = &c->result;
  assert(result->clock_offsets_n < SCHEMA_TIMESTAMPS_MAX);
  const size_t quote = result->text.n + (size_t)(place - c->copied);
  result->clock_offsets[result->clock_offsets_n++] = (uint32_t)quote + 1;
}

/* Returns false if the current value stays the document's own. */
static bool overwrite_timestamp(struct completer *c, const struct automatic_field *field) {
  const enum json_type type = tape_type(c->tape, c->walk->token);
  if (field->timestamp == TIMESTAMP_DEFAULT || (type != JSON_STRING && type != JSON_NULL)) return false;
  enum own_value own = OWN_STRING;
  if (type == JSON_NULL) own = (c->walk->field_type->kinds & KIND_NULL) != 0 ? OWN_ALLOWED_NULL : OWN_NOTHING;
  struct stored_time time = empty_time_of(c->schema, field);
  const enum time_source source = choose_timestamp(c, field, own, &time);
  if (source == FROM_DOCUMENT) return false;
  if (source == FROM_CLOCK) note_clock(c, tape_source(c->tape, c->walk->token).at);
  replace_with_time(c, &time);
  return true;
}

/* Returns the value of a top-level field. Its .at is NULL if the field is missing. */
static struct slice find_value(struct slice document, struct slice quoted_name) {
  struct slice name, value;
  for (struct json_cursor cursor = json_open(document); json_next_member(&cursor, &name, &value);)
    if (json_strings_equal(name, quoted_name)) return value;
  return (struct slice){0};
}

/* Returns false if the document has no time in that top-level field. */
static bool find_time(struct slice document, struct slice quoted_name, struct stored_time *time) {
  const struct slice value = find_value(document, quoted_name);
  if (value.at == NULL || json_type(value) != JSON_STRING) return false;
  struct bytes text = {0};
  json_decode(value, &text);
  const bool is_time = time_convert_to(slice_of_bytes(&text), time->n, time->text) > 0;
  bytes_close(&text);
  return is_time;
}

struct slice schema_find_changed_creation(const struct schema *s, struct slice before, struct slice after) {
  if (!schema_has_timestamps(s)) return (struct slice){0};
  const struct field_type *document = schema_document_type(s);
  for (uint32_t i = 0; i < document->n_automatic; i++) {
    const struct automatic_field *field = &s->automatic.at[document->first_automatic + i];
    if (field->timestamp != TIMESTAMP_CREATED) continue;
    const struct slice name = tape_source(&s->tape, field->name);
    struct stored_time old = empty_time_of(s, field), new = old;
    if (find_time(before, name, &old) && find_time(after, name, &new) &&
        memcmp(old.text, new.text, old.n) != 0)
      return name;
  }
  return (struct slice){0};
}

/* Gives one field of the document back the time that it had before the clock's. */
static void take_time_back(struct bytes *document, const struct schema *s,
                           const struct automatic_field *field, enum timestamp_rule rule, struct slice sent,
                           struct slice base) {
  const struct slice name = tape_source(&s->tape, field->name), text = slice_of_bytes(document);
  /* A line that leaves the field out asks for a new time. */
  if (rule == TIMESTAMPS_SET_IF_REPLACED && find_value(sent, name).at == NULL) return;
  const struct slice current = find_value(text, name);
  const size_t at = (size_t)(current.at - text.at);

  struct stored_time time = empty_time_of(s, field), own = time;
  const bool has_stored = find_time(base, name, &time);
  const bool takes_own = (!has_stored || rule == TIMESTAMPS_SET_IF_REPLACED) && find_time(sent, name, &own) &&
                         (!has_stored || memcmp(own.text, time.text, own.n) > 0);
  if (takes_own) time = own;
  if (has_stored || takes_own) {
    assert(current.n == time.n + 2);
    memcpy(document->data + at + 1, time.text, time.n);
    return;
  }

  /* A document that is older than its timestamp has null there. */
  const struct slice null = find_value(base, name);
  if (!slice_is(null, "null")) return;
  memcpy(document->data + at, null.at, null.n);
  memmove(document->data + at + null.n, current.at + current.n, text.n - at - current.n);
  document->n -= current.n - null.n;
}

void completed_document_keep_times(struct completed_document *document, const struct schema *s,
                                   enum timestamp_rule rule, struct slice sent, struct slice base) {
  if (document->clock_offsets_n == 0 || document->text.n == 0 || base.n == 0) return;
  const struct field_type *type = schema_document_type(s);
  const struct automatic_field *fields[SCHEMA_TIMESTAMPS_MAX];
  struct slice names[SCHEMA_TIMESTAMPS_MAX];
  size_t n = 0;
  for (uint32_t i = 0; i < type->n_automatic; i++) {
    const struct automatic_field *field = &s->automatic.at[type->first_automatic + i];
    const struct slice name = tape_source(&s->tape, field->name);
    /* A time that only defaults to the clock's is ordinary data if the document brings it. */
    const bool is_data = field->timestamp == TIMESTAMP_NONE ||
                         (field->timestamp == TIMESTAMP_DEFAULT && find_value(sent, name).at != NULL);
    if (is_data) continue;
    assert(n < SCHEMA_TIMESTAMPS_MAX);
    fields[n] = field;
    names[n++] = name;
  }
  if (!json_have_same_fields(slice_of_bytes(&document->text), base, names, n)) return;

  /* Taking a time back may move the text behind it, so the last one comes first. */
  for (uint32_t clock = document->clock_offsets_n; clock-- > 0;) {
    const char *quote = (const char *)document->text.data + document->clock_offsets[clock] - 1;
    size_t i = 0;
    while (i < n && find_value(slice_of_bytes(&document->text), names[i]).at != quote) i++;
    if (i < n) take_time_back(&document->text, s, fields[i], rule, sent, base);
  }
  document->clock_offsets_n = 0;
}

/* ---- Missing fields ---- */

/* Writes the name of a new last field of the object. White space before the closing brace stays there. */
static void begin_field(struct completer *c, uint32_t object, const struct automatic_field *field) {
  const char *end = c->tape->text.at + c->tape->tokens.at[object].offset;
  if (c->extended_object != end) {
    c->extended_object = end;
    while (scan_is_white(end[-1])) end--;
    copy_until(c, end);
  }
  if (c->result.text.data[c->result.text.n - 1] != '{') append(c, slice_of(","));
  append(c, tape_source(&c->schema->tape, field->name));
  append(c, slice_of(":"));
}

/* Adds the automatic fields that the innermost object lacks. Returns false after a violation. */
static bool add_missing_fields(struct completer *c) {
  const struct schema *s = c->schema;
  struct type_level *level = &c->walk->levels[c->walk->depth - 1];
  const uint32_t object = level->container, n = level->field_type->n_automatic;
  uint32_t members = tape_size(c->tape, object);
  if (object == 0 && c->tape->has_hidden_id) members++;
  c->present.n -= n;
  *c->work += n;
  for (uint32_t i = 0; i < n; i++) {
    if (c->present.at[c->present.n + i]) continue;
    const uint32_t number = level->field_type->first_automatic + i;
    const struct automatic_field *field = &s->automatic.at[number];
    if (!field->is_ready) return refuse(c, VIOLATION_DEFAULT_NOT_READY, 0, number);

    if (field->timestamp == TIMESTAMP_DEFAULT && c->options.is_before_write) continue;
    /* A field without a time and without a value stays missing. */
    struct stored_time time = empty_time_of(s, field);
    const enum time_source source = choose_timestamp(c, field, OWN_NOTHING, &time);
    if (source == FROM_DOCUMENT && (field->value_bytes == 0 || c->options.changes_only_timestamps)) continue;
    members++;
    if (members > JSON_MEMBERS_MAX) return refuse(c, VIOLATION_MEMBERS, object, 0);
    if (c->walk->depth + field->levels > JSON_DEPTH_MAX) return refuse(c, VIOLATION_DEPTH, object, 0);

    begin_field(c, object, field);
    if (source == FROM_CLOCK) note_clock(c, c->copied);
    if (source == FROM_DOCUMENT)
      append(c, automatic_value(s, field));
    else
      append_time(c, &time);
    level->edge = s->edges.at[field->edge];
    note_change(c);
    if (!check_size(c)) return false;
  }
  return true;
}

/* ---- The walk ---- */

/* Returns false if the current value is no time that its field takes. */
static bool convert_time(struct completer *c) {
  const struct field_type *type = c->walk->field_type;
  if (c->options.changes_only_timestamps) return false;
  if ((type->kinds & KIND_TIME) == 0 || tape_type(c->tape, c->walk->token) != JSON_STRING) return false;
  struct stored_time time = {.n = field_type_time_bytes(type)};
  const struct slice text = tape_text(c->tape, c->walk->token);
  *c->work += text.n;
  const size_t n = time_convert_to(text, time.n, time.text);
  /* Only a table cuts the digits that are not stored. */
  const bool is_cut = n > time.n;
  if (n == 0 || (is_cut && (!c->schema->is_table || c->options.keeps_digits))) return false;
  if (!field_type_allows(c->schema, type, JSON_STRING, (struct slice){time.text, time.n})) return false;
  if (is_cut) c->result.cut_times_n++;
  replace_with_time(c, &time);
  return true;
}

/* Marks the current value as present, if it is an automatic field. Returns that field, or NULL. */
static const struct automatic_field *mark_present(struct completer *c) {
  if (c->walk->depth == 0) return NULL;
  const struct type_level *level = &c->walk->levels[c->walk->depth - 1];
  if (level->edge.automatic == 0) return NULL;
  const uint32_t index = level->edge.automatic - 1U;
  c->present.at[c->present.n - level->field_type->n_automatic + index] = true;
  return &c->schema->automatic.at[level->field_type->first_automatic + index];
}

/* Completes and checks the next value, without its parts. Returns false after a violation. */
static bool visit_value(struct completer *c) {
  struct type_walk *walk = c->walk;
  type_walk_arrive(walk, c->schema, c->tape, c->work);
  const struct automatic_field *field = mark_present(c);
  const bool is_overwritten =
      field != NULL && field->timestamp != TIMESTAMP_NONE && overwrite_timestamp(c, field);
  const bool fits = is_overwritten || type_walk_fits(walk, c->schema, c->tape, c->work) || convert_time(c);
  if (!fits && c->options.check != CHECK_NOTHING) {
    *c->violation = type_walk_violation(walk, c->schema, c->tape);
    c->violation->converts_times = true;
    c->violation->keeps_digits = c->options.keeps_digits;
    return false;
  }
  const enum json_type type = tape_type(c->tape, walk->token);
  const uint32_t n = walk->field_type->n_automatic;
  if (fits && type == JSON_OBJECT && n > 0) {
    ARRAY_RESERVE(c->present, c->present.n + n);
    memset(c->present.at + c->present.n, 0, n * sizeof *c->present.at);
    c->present.n += n;
  }
  type_walk_advance(walk, c->schema, c->tape, fits && type >= JSON_ARRAY);
  return true;
}

void completer_begin(struct completer *c, const struct schema *schema, const struct completion *options) {
  assert(c->result.text.n == 0);
  c->schema = schema;
  c->options = *options;
  c->result.clock_offsets_n = c->result.cut_times_n = 0;
  c->copied = c->tape->text.at;
  c->extended_object = NULL;
  c->present.n = 0;
  c->is_reading_base =
      schema_has_timestamps(schema) && options->timestamps != TIMESTAMPS_KEEP && options->base.n > 0;
  if (c->is_reading_base) json_finder_begin(&c->base, schema->timestamps, options->base);
}

enum schema_result completer_run(struct completer *c, uint64_t pause) {
  enum { BASE_STEP_UNITS = 1024 }; /* Steps of one size count the same work in all slices. */
  struct type_walk *walk = c->walk;
  while (c->is_reading_base) {
    if (*c->work >= pause) return SCHEMA_MORE;
    size_t budget = BASE_STEP_UNITS;
    c->is_reading_base = !json_finder_step(&c->base, &budget);
    *c->work += BASE_STEP_UNITS - budget;
  }
  /* Each round visits a value, or leaves an object or array. */
  while (walk->token < c->tape->tokens.n || walk->depth > 0) {
    if (*c->work >= pause) return SCHEMA_MORE;
    if (type_walk_is_at_end_of_level(walk, c->tape)) {
      const bool is_object = tape_type(c->tape, walk->levels[walk->depth - 1].container) == JSON_OBJECT;
      const bool is_whole = walk->depth > 1 || !c->options.is_excerpt;
      if (is_object && is_whole && !add_missing_fields(c)) return SCHEMA_INVALID;
      walk->depth--;
    } else if (!visit_value(c)) {
      return SCHEMA_INVALID;
    }
  }
  if (c->result.text.n > 0) copy_until(c, c->tape->text.at + c->tape->text.n);
  return check_size(c) ? SCHEMA_VALID : SCHEMA_INVALID;
}

/* Returns the length of the time that the clock has given at this offset. */
static size_t clock_time_bytes(struct slice text, size_t offset) {
  return text.at[offset + TIME_BYTES] == '"' ? TIME_BYTES : MICROSECOND_TIME_BYTES;
}

/* Compares byte by byte, but lets `other` have a fraction of zeros where the document has an integer. */
static bool equals_without_zero_fractions(const struct completed_document *document, struct slice other) {
  enum { ZEROS_MAX = 40 };
  const struct slice text = slice_of_bytes(&document->text);
  const char *at = other.at, *const end = other.at + other.n;
  bool is_in_string = false, is_escaped = false;
  for (size_t i = 0, times_n = 0; i < text.n; i++) {
    if (times_n < document->clock_offsets_n && i == document->clock_offsets[times_n]) {
      const size_t n = clock_time_bytes(text, i);
      if ((size_t)(end - at) < n || !time_is_stored_as((struct slice){at, n}, n)) return false;
      at += n;
      i += n;
      times_n++;
    }
    const char c = text.at[i];
    if (!is_in_string && at < end && *at == '.' && strchr(",} \t", c) != NULL) {
      const char *point = at++;
      while (at < end && *at == '0' && at - point <= ZEROS_MAX) at++;
    }
    if (at == end || *at++ != c) return false;
    if (c == '"' && !is_escaped) is_in_string = !is_in_string;
    is_escaped = c == '\\' && !is_escaped;
  }
  return at == end;
}

bool completed_document_equals(const struct completed_document *document, struct slice other) {
  const struct slice text = slice_of_bytes(&document->text);
  /* An import stores 2.0 in an integer field as 2, but must recognise a document that has 2.0. */
  if (text.n < other.n) return equals_without_zero_fractions(document, other);
  if (text.n != other.n) return false;
  size_t from = 0;
  for (uint32_t i = 0; i < document->clock_offsets_n; i++) {
    const size_t time = document->clock_offsets[i], n = clock_time_bytes(text, time);
    if (memcmp(text.at + from, other.at + from, time - from) != 0) return false;
    if (!time_is_stored_as((struct slice){other.at + time, n}, n)) return false;
    from = time + n;
  }
  return from == text.n || memcmp(text.at + from, other.at + from, text.n - from) == 0;
}
