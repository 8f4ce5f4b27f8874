#include "tables/body_path.h"

#include "api/response.h"
#include "base/percent.h"
#include "json/text.h"

/* Percent-decodes one path segment. Returns false for an invalid escape, or an unescaped /, ? or #. */
static bool decode_segment(struct slice segment, struct bytes *out) {
  for (size_t i = 0; i < segment.n; i++)
    if (segment.at[i] == '/' || segment.at[i] == '?' || segment.at[i] == '#') return false;
  return percent_decode(segment, PLUS_IS_PLUS, out);
}

bool body_path_parse(struct slice value, struct bytes *names, struct slice *collection, struct slice *id) {
  static const char prefix[] = "/v1/collections/";
  struct bytes text = {0};
  if (value.at != NULL && json_type(value) == JSON_STRING) json_decode(value, &text);
  struct slice path = slice_of_bytes(&text);
  const char *at = path.n > 0 && path.at[0] == '/' ? memmem(path.at, path.n, prefix, strlen(prefix)) : NULL;
  if (at != NULL)
    path = (struct slice){at + strlen(prefix), path.n - (size_t)(at - path.at) - strlen(prefix)};
  const char *slash = path.n > 0 ? memchr(path.at, '/', path.n) : NULL;
  const bool has_id = slash != NULL;
  const size_t n = has_id ? (size_t)(slash - path.at) : path.n;
  bytes_reserve(names, 1); /* makes an empty name non-NULL, since NULL means absent */
  bool is_path = text.n > 0 && decode_segment((struct slice){path.at, n}, names);
  const size_t collection_bytes = names->n;
  if (is_path && has_id) is_path = decode_segment((struct slice){slash + 1, path.n - n - 1}, names);
  bytes_close(&text);
  *collection = (struct slice){(const char *)names->data, collection_bytes};
  *id = has_id ? (struct slice){collection->at + collection_bytes, names->n - collection_bytes}
               : (struct slice){0};
  return is_path;
}

bool body_path_validate(struct slice collection, struct slice id, struct error *error) {
  if (!collection_name_is_valid(collection))
    return error_set(error, PROBLEM_INVALID_COLLECTION, "%s", invalid_collection_detail);
  return id.at == NULL || document_id_is_valid(id) ||
         error_set(error, PROBLEM_INVALID_ID, "%s", invalid_id_detail);
}

void body_path_append_field(struct bytes *out, struct slice collection, struct slice id) {
  struct bytes path = {0};
  percent_encode(&path, collection);
  if (id.at != NULL) {
    bytes_append_string(&path, "/");
    percent_encode(&path, id);
  }
  field_string(out, "path", slice_of_bytes(&path));
  bytes_close(&path);
}
