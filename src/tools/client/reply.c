#include "client/reply.h"

/* ---- Whole texts ---- */

struct slice json_or_null(struct slice text) {
  return json_check_syntax(text) ? json_trim(text) : slice_of("null");
}

bool is_json_of_type(struct slice text, enum json_type type) {
  return json_check_syntax(text) && json_type(text) == type;
}

struct slice reply_json(const struct http_client_reply *reply) {
  return json_or_null(slice_of_bytes(&reply->body));
}

struct slice response_of(const struct client *client, enum json_type type) {
  const struct slice body = reply_json(&client->reply);
  return json_type(body) == type ? body : slice_of("null");
}

/* ---- Fields ---- */

bool find_field(struct slice object, const char *name, struct slice *value) {
  return json_type(object) == JSON_OBJECT && json_member(object, name, value);
}

bool find_number(struct slice object, const char *name, uint64_t *number) {
  struct slice value;
  return find_field(object, name, &value) && slice_to_u64(value, number);
}

struct slice field_of(struct slice object, const char *name) {
  struct slice value;
  return find_field(object, name, &value) ? value : slice_of("null");
}

uint64_t number_of(struct slice object, const char *name) {
  uint64_t number;
  return find_number(object, name, &number) ? number : 0;
}

struct slice text_of(struct slice object, const char *name, struct bytes *buffer) {
  const struct slice value = field_of(object, name);
  buffer->n = 0;
  if (json_type(value) == JSON_STRING) json_decode(value, buffer);
  return slice_of_bytes(buffer);
}

const char *string_of(struct slice object, const char *name, struct bytes *buffer) {
  text_of(object, name, buffer);
  for (size_t i = 0; i < buffer->n; i++)
    if (buffer->data[i] == '\0') buffer->data[i] = '?';
  return bytes_text(buffer);
}

bool field_is(struct slice object, const char *name, const char *content) {
  const struct slice value = field_of(object, name);
  if (json_type(value) != JSON_STRING) return false;

  struct bytes text = {0};
  json_decode(value, &text);
  const bool is_equal = slice_is(slice_of_bytes(&text), content);
  bytes_close(&text);
  return is_equal;
}

struct json_cursor elements_of(struct slice object, const char *name) {
  const struct slice value = field_of(object, name);
  return json_open(json_type(value) == JSON_ARRAY ? value : slice_of("[]"));
}

struct json_cursor members_of(struct slice object, const char *name) {
  const struct slice value = field_of(object, name);
  return json_open(json_type(value) == JSON_OBJECT ? value : slice_of("{}"));
}
