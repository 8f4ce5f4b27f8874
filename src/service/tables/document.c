/* Checks a document's id, and inserts the id where it is missing. */
#include "tables/document.h"

struct slice document_find_id(struct slice value) {
  struct slice id;
  return json_type(value) == JSON_OBJECT && json_member(value, "id", &id) ? id : (struct slice){0};
}

bool document_parse(struct slice value, struct slice raw_id, struct parsed_document *parsed,
                    struct error *error) {
  *parsed = (struct parsed_document){.object = value};
  if (json_type(value) != JSON_OBJECT) {
    error_set(error, PROBLEM_NOT_AN_OBJECT, "A document must be a JSON object: {...}.");
    error->is_many = json_type(value) == JSON_ARRAY;
    return false;
  }
  if (raw_id.at == NULL) return true;
  if (json_type(raw_id) == JSON_NULL) { /* typed clients send null for a field that is not set */
    parsed->null = raw_id;
    return true;
  }
  parsed->has_id = true;
  /* An integer id is stored as its digits. -0 is rejected, because most programs would turn it into 0. */
  if (json_type(raw_id) == JSON_STRING)
    json_decode(raw_id, &parsed->id);
  else if (json_type(raw_id) == JSON_NUMBER && json_is_integer(raw_id) && !slice_is(raw_id, "-0"))
    bytes_append_slice(&parsed->id, raw_id);
  return true;
}

static void append_id(struct bytes *out, struct slice id, struct slice current) {
  struct slice current_id;
  if (current.n > 0 && json_member(current, "id", &current_id) && json_type(current_id) == JSON_NUMBER)
    bytes_append_slice(out, current_id);
  else
    json_append_string(out, id);
}

struct slice document_with_id(const struct parsed_document *parsed, struct slice id, struct slice current,
                              struct bytes *storage) {
  const struct slice object = parsed->object;
  if (parsed->has_id) return object;
  if (parsed->null.at != NULL) {
    const char *after = parsed->null.at + parsed->null.n;
    bytes_append(storage, object.at, (size_t)(parsed->null.at - object.at));
    append_id(storage, id, current);
    bytes_append(storage, after, (size_t)(object.at + object.n - after));
    return slice_of_bytes(storage);
  }
  const struct slice rest = {object.at + 1, object.n - 1};         /* everything after the opening brace */
  bytes_reserve(storage, sizeof "\"id\":\"\"," + id.n + object.n); /* usually large enough for the result */
  bytes_append_string(storage, "{\"id\":");
  append_id(storage, id, current);
  if (*json_trim(rest).at != '}') bytes_append_string(storage, ",");
  bytes_append_slice(storage, rest);
  return slice_of_bytes(storage);
}

bool new_document_prepare(struct exchange *x, struct slice value, struct slice raw_id,
                          struct slice collection, struct slice id, struct new_document *d,
                          struct error *error) {
  struct parsed_document parsed;
  bool has_valid_id = true;
  *d = (struct new_document){0};
  if (!document_parse(value, raw_id, &parsed, error)) return false;
  if (id.at != NULL) {
    d->id = id;
    if (parsed.has_id && !slice_equal(slice_of_bytes(&parsed.id), id))
      has_valid_id = error_set(error, PROBLEM_ID_MISMATCH,
                               "The document's \"id\" field must equal the id in the path, as a string or an "
                               "integer. Correct it, or leave the field out.");
  } else {
    if (parsed.has_id) {
      d->own_id = parsed.id;
      parsed.id = (struct bytes){0};
    } else {
      d->has_generated_id = true;
      new_id_generate(x, collection, (char *)bytes_reserve(&d->own_id, ULID_CHARACTERS));
      d->own_id.n = ULID_CHARACTERS;
    }
    if (document_id_is_valid(slice_of_bytes(&d->own_id)))
      d->id = slice_of_bytes(&d->own_id);
    else
      has_valid_id = error_set(error, PROBLEM_INVALID_ID, "%s", invalid_id_detail);
  }
  if (has_valid_id) {
    /* The stored document is needed only to decide whether an inserted id is an integer or a string. */
    const struct store_record *current =
        parsed.has_id ? NULL : store_get(replica_store(x->replica), collection, d->id);
    d->text = document_with_id(&parsed, d->id, current ? store_record_body(current) : (struct slice){0},
                               &d->storage);
  }
  bytes_close(&parsed.id);
  if (!has_valid_id) return false;
  return d->text.n <= x->api->document_bytes_max || error_set_too_large(error, x->api);
}

void new_document_set_number(struct new_document *d, uint64_t number) {
  struct bytes numbered = {0};
  assert(d->has_generated_id);
  d->own_id.n = 0;
  bytes_append_u64(&d->own_id, number);
  d->id = slice_of_bytes(&d->own_id);
  document_append_with_integer_id(&numbered, d->text, d->id);
  bytes_close(&d->storage);
  d->storage = numbered;
  d->text = slice_of_bytes(&d->storage);
}

void new_document_close(struct new_document *d) {
  bytes_close(&d->own_id);
  bytes_close(&d->storage);
}

void document_append_with_integer_id(struct bytes *out, struct slice document, struct slice id) {
  const struct slice old = document_find_id(document);
  assert(old.at != NULL);
  const size_t before = (size_t)(old.at - document.at);
  bytes_reserve(out, document.n);
  bytes_append(out, document.at, before);
  bytes_append_slice(out, id);
  bytes_append(out, old.at + old.n, document.n - before - old.n);
}

uint64_t patched_document_ttl(uint64_t lasts_ms, bool exists, bool expires) {
  const bool renews = lasts_ms != 0 && !(lasts_ms & COMMAND_LASTS_IF_NEW);
  if (renews || !exists) return lasts_ms & ~COMMAND_LASTS_IF_NEW;
  return expires ? COMMAND_LASTS_AS_BEFORE : 0;
}
