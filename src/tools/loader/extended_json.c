/* MongoDB's Extended JSON wraps the types that JSON lacks in objects, such as {"$date": …}. This file turns
 * them into values that filters, sums and `expand` can use. Wrappers without such a value stay objects. */
#include "loader/loader.h"

#include "base/calendar.h"

#include <stdlib.h>

#include <sodium.h>

enum { SHORT_BYTES = 64, UUID_BYTES = 16 };

/* Copies a JSON string's decoded text, or a number's digits, as a C string. Returns false for other values,
 * and for text that is empty, too long, or has a NUL. */
static bool read_short(struct slice value, char text[SHORT_BYTES]) {
  struct bytes decoded = {0};
  if (json_type(value) == JSON_STRING) json_decode(value, &decoded);
  if (json_type(value) == JSON_NUMBER) bytes_append_slice(&decoded, value);
  const bool fits = decoded.n > 0 && decoded.n < SHORT_BYTES && strlen(bytes_text(&decoded)) == decoded.n;
  if (fits) memcpy(text, decoded.data, decoded.n + 1);
  bytes_close(&decoded);
  return fits;
}

static bool append_string(struct slice value, struct bytes *out) {
  bytes_append_slice(out, value);
  return json_type(value) == JSON_STRING;
}

static bool append_null(struct slice value, struct bytes *out) {
  bytes_append_string(out, "null");
  return json_type(value) == JSON_TRUE;
}

static bool append_number(struct slice value, struct bytes *out) {
  static const uint8_t seed[JSON_SEED_BYTES]; /* a short text needs no secret */
  char text[SHORT_BYTES];
  struct json_error error;
  if (!read_short(value, text) || !json_check(slice_of(text), seed, &error)) return false;
  const struct slice number = json_trim(slice_of(text));
  bytes_append_slice(out, number);
  return json_type(number) == JSON_NUMBER;
}

/* ---- Dates ---- */

/* Reads a time such as 2026-03-04T10:00:00.5Z. Old exports end with an offset such as +0100. */
static bool parse_time(const char *at, int64_t *ms) {
  struct tm time = {0}, offset = {0};
  if (!calendar_take(&at, "YYYY-%m-%dT%H:%M:%S", &time) && !calendar_take(&at, "YYYY-%m-%d %H:%M:%S", &time))
    return false;
  *ms = calendar_seconds(&time) * 1000;
  if (calendar_fields(*ms / 1000).tm_mday != time.tm_mday) return false; /* the month has no such day */
  if (calendar_take(&at, ".", &time)) *ms += calendar_take_fraction_ms(&at);
  /* The text must end with Z or an offset. Subtracting the offset gives UTC. */
  if (*at != '+' && *at != '-') return strcmp(at, "Z") == 0;
  const int64_t sign = *at++ == '+' ? 1 : -1;
  if (!calendar_take(&at, "hh:mm", &offset) && !calendar_take(&at, "hhmm", &offset)) return false;
  *ms -= sign * (60 * offset.tm_hour + offset.tm_min) * 60 * 1000;
  return *at == '\0' && offset.tm_hour < 24 && offset.tm_min < 60;
}

/* Appends the value of a $date in the form of JavaScript's toISOString(), so that dates sort as text. Returns
 * false if it is no valid date. */
static bool append_date(struct slice value, struct bytes *out) {
  static const int64_t year_0_ms = -62167219200000, year_10000_ms = 253402300800000;
  /* A string is an ISO time. A number, or {"$numberLong": "…"}, is whole milliseconds since 1970. */
  const bool is_text = json_type(value) == JSON_STRING;
  char text[SHORT_BYTES], *end;
  if (json_type(value) == JSON_OBJECT && !json_member(value, "$numberLong", &value)) return false;
  if (!read_short(value, text)) return false;
  int64_t ms = strtoll(text, &end, 10);
  if (is_text ? !parse_time(text, &ms) : *end != '\0') return false;
  /* The result has four digits for the year. */
  if (ms < year_0_ms || ms >= year_10000_ms) return false;
  bytes_printf(out, "\"%s\"", ISO_TEXT(ms));
  return true;
}

/* ---- Wrappers ---- */

/* Appends the value of a $binary, {"base64": …, "subType": …}, as a JSON string. Returns false if it is
 * malformed. */
static bool append_binary(struct slice value, struct bytes *out) {
  struct slice base64, subtype;
  char text[SHORT_BYTES];
  uint8_t uuid[UUID_BYTES];
  size_t n;
  if (json_type(value) != JSON_OBJECT || !json_member(value, "base64", &base64) ||
      !json_member(value, "subType", &subtype))
    return false;
  /* Subtype 4 is a UUID, which must have 16 bytes, and gets its usual form with hyphens. Other bytes stay in
   * base64. */
  if (!slice_is(subtype, "\"04\"") && !slice_is(subtype, "\"4\"")) return append_string(base64, out);
  if (!read_short(base64, text) ||
      sodium_base642bin(uuid, sizeof uuid, text, strlen(text), NULL, &n, NULL,
                        sodium_base64_VARIANT_ORIGINAL) != 0 ||
      n != sizeof uuid)
    return false;
  sodium_bin2hex(text, sizeof text, uuid, sizeof uuid);
  bytes_printf(out, "\"%.8s-%.4s-%.4s-%.4s-%s\"", text, text + 8, text + 12, text + 16, text + 20);
  return true;
}

static const struct {
  const char *quoted;
  bool (*append)(struct slice value, struct bytes *out);
} wrappers[] = {
    {"\"$oid\"", append_string},          {"\"$date\"", append_date},
    {"\"$numberInt\"", append_number},    {"\"$numberLong\"", append_number},
    {"\"$numberDouble\"", append_number}, {"\"$numberDecimal\"", append_number},
    {"\"$binary\"", append_binary},       {"\"$uuid\"", append_string},
    {"\"$symbol\"", append_string},       {"\"$undefined\"", append_null},
};
enum { WRAPPERS_N = sizeof wrappers / sizeof *wrappers };

struct wrapped {
  size_t kind; /* an index of `wrappers` */
  struct slice whole, value;
};

/* Finds the next wrapper, such as {"$oid": "…"}, at any depth of valid JSON, and moves *rest behind it.
 * Returns false if there is none. */
static bool next_wrapped(struct slice *rest, struct wrapped *found) {
  const char *end = rest->at + rest->n;
  struct slice name;
  bool is_name;
  for (const char *from = rest->at; json_next_string(rest, &name, &is_name); from = rest->at) {
    /* The loop visits every string. One that directly follows a { is the name of an object's first field. */
    const struct slice before = json_trim((struct slice){from, (size_t)(name.at - from)});
    if (before.n == 0 || before.at[before.n - 1] != '{') continue;
    found->kind = 0;
    while (found->kind < WRAPPERS_N && !slice_is(name, wrappers[found->kind].quoted)) found->kind++;
    if (found->kind == WRAPPERS_N) continue;
    /* The name is a wrapper's, so the whole object is taken, from that brace on. */
    const char *begin = before.at + before.n - 1, *at = begin;
    json_skip(&(struct json_skip){0}, &at, end);
    found->whole = (struct slice){begin, (size_t)(at - begin)};
    struct json_cursor fields = json_open(found->whole);
    json_next_member(&fields, &name, &found->value);
    /* An object with a second field is no wrapper. The search continues inside it. */
    if (json_next_member(&fields, &name, &(struct slice){0})) continue;
    *rest = (struct slice){at, (size_t)(end - at)};
    return true;
  }
  return false;
}

bool import_unwrap(struct slice object, struct bytes *out, struct bytes *why) {
  struct slice rest = {object.at + 1, object.n - 1}; /* the document itself is no wrapper */
  const char *copied = object.at;
  for (struct wrapped found; next_wrapped(&rest, &found); copied = rest.at) {
    bytes_append(out, copied, (size_t)(found.whole.at - copied));
    if (wrappers[found.kind].append(found.value, out)) continue;
    terminal_show(found.whole, 80, why);
    bytes_append_string(why, " has no plain value in JSON. Replace it with null, a number or a string");
    return false;
  }
  bytes_append(out, copied, (size_t)(object.at + object.n - copied));
  return true;
}

/* Returns a bit for each kind of MongoDB wrapper within the document, for a warning. */
unsigned import_find_wrappers(struct slice object, struct slice id_field) {
  struct slice rest = {object.at + 1, object.n - 1}, name, id;
  unsigned kinds = 0;
  if (memchr(rest.at, '$', rest.n) == NULL) return 0;
  const bool has_id = import_member(object, id_field, &name, &id);
  for (struct wrapped found; next_wrapped(&rest, &found);)
    /* The id's wrapper does not count, since it is always removed. */
    if (!has_id || found.whole.at != id.at) kinds |= 1U << found.kind;
  return kinds;
}

void import_describe_wrappers(unsigned kinds, struct bytes *out) {
  bytes_append_string(out, "The file has wrappers of MongoDB's Extended JSON: ");
  for (size_t i = 0; i < WRAPPERS_N; i++)
    if (kinds >> i & 1) bytes_printf(out, "%s%s ", wrappers[i].quoted, kinds >> i == 1 ? "." : ",");
  bytes_append_string(
      out, "They stay objects, which filters, sums and expand do not take for values. To unwrap them, pass "
           "--extended-json, with --existing=replace for stored documents.\n");
}
