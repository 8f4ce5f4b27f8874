/* The format of backups (backup.h): reading a line, and the checksum. */
#include "transfer/backup.h"

#include <assert.h>
#include <inttypes.h>
#define XXH_STATIC_LINKING_ONLY /* declares the hash's state */
#include <xxhash.h>

#include "base/calendar.h"
#include "json/text.h"

/* ---- Lines ---- */

/* Takes the word off the front, with white space before it. Inlined, the comparisons are a few instructions.
 */
static inline bool take(struct slice *rest, const char *word) {
  const size_t n = strlen(word);
  *rest = json_trim(*rest);
  if (rest->n < n || memcmp(rest->at, word, n) != 0) return false;
  *rest = (struct slice){rest->at + n, rest->n - n};
  return true;
}

/* Takes the text before the first `end` off the front, and the end too. */
static bool take_until(struct slice *rest, char end, struct slice *text) {
  const char *at = rest->n > 0 ? memchr(rest->at, end, rest->n) : NULL;
  if (at == NULL) return false;
  *text = (struct slice){rest->at, (size_t)(at - rest->at)};
  *rest = (struct slice){at + 1, rest->n - text->n - 1};
  return true;
}

/* Takes the rest of a field that must have this value: the colon, the value and the comma. */
static bool take_value(struct slice *rest, const char *value) {
  return take(rest, ":") && take(rest, value) && take(rest, ",");
}

static bool read_schema_kind(struct slice *rest, struct backup_schema *schema) {
  if (!take(rest, "\"strict\"")) return true;
  schema->kind = SCHEMA_STRICT;
  if (!take_value(rest, "true")) return false;
  if (!take(rest, "\"table\"")) return true;
  schema->kind = SCHEMA_TABLE;
  if (!take(rest, ":")) return false;
  schema->is_unfinished = take(rest, "\"unfinished\"");
  if (!schema->is_unfinished && !take(rest, "true")) return false;
  if (!take(rest, ",")) return false;
  schema->is_extended = take(rest, "\"extended\"");
  if (schema->is_extended) {
    if (!take(rest, ":")) return false;
    schema->is_serial = take(rest, "\"serial\"");
    if ((!schema->is_serial && !take(rest, "true")) || !take(rest, ",")) return false;
  }
  schema->has_formats = take(rest, "\"formats\"");
  return !schema->has_formats || take_value(rest, "true");
}

/* Reads the value of "unique", and the field "arrays" if it follows. */
static bool read_uniqueness(struct slice *rest, enum uniqueness *kind) {
  if (!take(rest, ":")) return false;
  if (take(rest, "true"))
    *kind = UNIQUE_EXACT;
  else if (take(rest, "\"caseless\"") || take(rest, "\"ascii\""))
    *kind = UNIQUE_ASCII;
  else if (take(rest, "\"unicode\""))
    *kind = UNIQUE_UNICODE;
  if (*kind == UNIQUE_NONE || !take(rest, ",")) return false;

  if (!take(rest, "\"arrays\"")) return true;
  if (!take(rest, ":")) return false;
  if (take(rest, "\"refuse\""))
    *kind |= UNIQUE_REFUSES_ARRAYS;
  else if (!take(rest, "\"skip\""))
    return false;
  return take(rest, ",");
}

/* Reads the line of a document, index, schema or search. Its value is all before the last brace, unchecked.
 */
static bool read_document(struct slice text, struct backup_line *line) {
  struct slice rest = text;
  if (!take(&rest, "{") || !take(&rest, "\"collection\"") || !take(&rest, ":") || !take(&rest, "\"") ||
      !take_until(&rest, '"', &line->collection) || !take(&rest, ","))
    return false;
  /* The optional fields must come in this order. A failed take() removes only white space. */
  if (take(&rest, "\"expires_in\"")) {
    if (!take(&rest, ":") || !take_until(&rest, ',', &line->expires_in)) return false;
    line->expires_in = json_trim(line->expires_in);
    if (line->expires_in.n == 0) return false;
  }
  if (take(&rest, "\"unique\"") && !read_uniqueness(&rest, &line->unique)) return false;
  line->has_caseless_order = take(&rest, "\"collation\"");
  if (line->has_caseless_order && !take_value(&rest, "\"caseless\"")) return false;
  if (!read_schema_kind(&rest, &line->schema)) return false;

  /* The last field's name gives the kind of the line, which must suit the optional fields. */
  const bool expires = line->expires_in.n > 0;
  const bool must_be_index = line->unique != UNIQUE_NONE || line->has_caseless_order;
  if (!must_be_index && take(&rest, "\"document\""))
    line->kind = BACKUP_DOCUMENT;
  else if (!must_be_index && take(&rest, "\"text\""))
    line->kind = BACKUP_TEXT;
  else if (!expires && take(&rest, "\"index\""))
    line->kind = BACKUP_INDEX;
  else if (!expires && !must_be_index && take(&rest, "\"schema\""))
    line->kind = BACKUP_SCHEMA;
  else if (!expires && !must_be_index && take(&rest, "\"search\""))
    line->kind = BACKUP_SEARCH;
  else if (!expires && !must_be_index && take(&rest, "\"counter\""))
    line->kind = BACKUP_COUNTER;
  else if (!expires && !must_be_index && take(&rest, "\"references\""))
    line->kind = BACKUP_REFERENCES;
  else
    return false;
  if (!take(&rest, ":") || (line->schema.kind != SCHEMA_PLAIN && line->kind != BACKUP_SCHEMA)) return false;
  rest = json_trim(rest);
  if (rest.n < 2 || rest.at[rest.n - 1] != '}') return false;
  line->value = json_trim((struct slice){rest.at, rest.n - 1});
  line->value_at = (size_t)(line->value.at - text.at);
  return line->value.n > 0;
}

static bool says_true(struct slice object, const char *name) {
  struct slice value;
  return json_member(object, name, &value) && slice_is(value, "true");
}

void backup_line_read(struct slice text, const uint8_t *seed, struct backup_line *line) {
  enum { SHORT_BYTES = 16 * 1024 }; /* the first line, the last, and those of tokens are shorter */
  struct json_error syntax;
  struct slice value;
  *line = (struct backup_line){0};
  if (read_document(text, line)) return;
  /* Discard that attempt's fields. Other lines are parsed as JSON, with their fields in any order. */
  *line = (struct backup_line){.kind = BACKUP_UNKNOWN};
  if (text.n > SHORT_BYTES || !json_check(text, seed, &syntax)) return;
  const struct slice object = json_trim(text);
  if (json_type(object) != JSON_OBJECT) return;
  if (json_member(object, "token", &line->name) && json_member(object, "record", &line->value)) {
    if (!json_member(object, "expires_in", &line->expires_in)) line->expires_in = (struct slice){0};
    if (line->expires_in.n > 0 && json_member(object, "expires_at_ms", &value) &&
        !slice_to_u64(value, &line->expires_at_ms))
      return;
    line->kind = BACKUP_TOKEN;
    return;
  }
  if (json_member(object, "documents", &value)) slice_to_u64(value, &line->documents);
  if (json_member(object, "time", &value)) line->time = value;
  line->has_checksum = json_member(object, "checksum", &value);
  if (json_member(object, "coracle_backup", &value) && slice_to_u64(value, &line->version)) {
    line->kind = BACKUP_FIRST;
    line->has_parts = says_true(object, "parts");
    line->is_partial = says_true(object, "partial");
    line->has_tokens = says_true(object, "tokens");
    if (json_member(object, "cluster", &value)) line->cluster = value;
  } else if (says_true(object, "end")) {
    line->kind = BACKUP_LAST;
  } else if (json_member(object, "part", &value)) {
    line->kind = BACKUP_PART;
  }
}

bool backup_time_read(struct slice time, uint64_t *wall_ms) {
  struct tm utc = {0};
  const char *at = time.at;
  /* The slice has no NUL, so its length and its end are checked first. */
  if (time.n != strlen("\"2026-12-24T13:30:05.000Z\"") || memcmp(at + time.n - 2, "Z\"", 2) != 0 ||
      !calendar_take(&at, "\"YYYY-MM-DDThh:mm:ss.", &utc))
    return false;
  const time_t wall_s = calendar_seconds(&utc);
  *wall_ms = (uint64_t)wall_s * 1000 + calendar_take_fraction_ms(&at);
  return wall_s >= 0 && at == time.at + time.n - 2;
}

/* ---- The checksum ---- */

static_assert(sizeof(XXH64_state_t) == sizeof((struct backup_checksum){0}.state), "the state must fit");

static void load_state(const struct backup_checksum *checksum, XXH64_state_t *state) {
  if (checksum->has_begun)
    memcpy(state, checksum->state, sizeof *state);
  else
    XXH64_reset(state, 0);
}

static void add(struct backup_checksum *checksum, struct slice text, bool ends_line) {
  XXH64_state_t state;
  load_state(checksum, &state);
  XXH64_update(&state, text.at, text.n);
  if (ends_line) XXH64_update(&state, "\n", 1);
  memcpy(checksum->state, &state, sizeof state);
  checksum->has_begun = true;
}

static uint64_t digest(const struct backup_checksum *checksum) {
  XXH64_state_t state;
  load_state(checksum, &state);
  return XXH64_digest(&state);
}

static void append_part_line(const struct backup_checksum *checksum, uint64_t number, struct bytes *out) {
  bytes_printf(out, "{\"part\":%" PRIu64 ",\"checksum\":\"%016" PRIx64 "\"}\n", number, digest(checksum));
}

static void append_last_line(const struct backup_checksum *checksum, uint64_t documents, struct bytes *out) {
  bytes_printf(out, "{\"end\":true,\"documents\":%" PRIu64 ",\"checksum\":\"%016" PRIx64 "\"}\n", documents,
               digest(checksum));
}

/* Returns the length of the text up to the end of the part, or 0 if the part goes on behind the text. */
static size_t find_end_of_part(const struct backup_writer *writer, struct slice text) {
  const size_t last_at =
      writer->part_bytes < BACKUP_PART_BYTES ? BACKUP_PART_BYTES - writer->part_bytes - 1 : 0;
  if (last_at >= text.n) return 0;
  const char *line_end = memchr(text.at + last_at, '\n', text.n - last_at);
  return line_end != NULL ? (size_t)(line_end + 1 - text.at) : 0;
}

void backup_writer_take(struct backup_writer *writer, struct bytes *piece) {
  for (size_t at = 0; at < piece->n;) {
    const struct slice rest = {(const char *)piece->data + at, piece->n - at};
    const size_t n = find_end_of_part(writer, rest);
    add(&writer->checksum, (struct slice){rest.at, n > 0 ? n : rest.n}, false);
    if (n == 0) {
      writer->part_bytes += rest.n;
      return;
    }

    /* The inserted line begins the next part, whose checksum thus covers it. */
    struct bytes line = {0};
    append_part_line(&writer->checksum, ++writer->parts_n, &line);
    writer->part_bytes = 0;
    at += n;
    bytes_reserve(piece, line.n);
    memmove(piece->data + at + line.n, piece->data + at, piece->n - at);
    memcpy(piece->data + at, line.data, line.n);
    piece->n += line.n;
    bytes_close(&line);
  }
}

void backup_writer_end(const struct backup_writer *writer, uint64_t documents, struct bytes *out) {
  append_last_line(&writer->checksum, documents, out);
}

void backup_verifier_take(struct backup_verifier *verifier, struct slice text,
                          const struct backup_line *line) {
  if (line->kind == BACKUP_FIRST || line->kind == BACKUP_LAST) verifier->has_checksum |= line->has_checksum;
  if (!verifier->has_checksum && verifier->checksum.has_begun) return;
  text = json_trim(text);

  /* A checksum cannot cover its own line, so that line is compared as a whole. */
  if (line->kind == BACKUP_PART || line->kind == BACKUP_LAST) {
    struct bytes expected = {0};
    if (line->kind == BACKUP_PART)
      append_part_line(&verifier->checksum, ++verifier->parts_n, &expected);
    else
      append_last_line(&verifier->checksum, line->documents, &expected);
    verifier->is_mismatch |= !slice_equal(text, json_trim(slice_of_bytes(&expected)));
    bytes_close(&expected);
  }
  if (line->kind != BACKUP_LAST) add(&verifier->checksum, text, true);
}
