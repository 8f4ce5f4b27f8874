/* Validates JSON request bodies, and explains syntax errors. */
#include <stdio.h>

#include "api/content.h"

_Static_assert((int)API_SECRET_BYTES == (int)JSON_SEED_BYTES, "the secret is a seed");

struct slice body_without_bom(struct slice sent) {
  static const char mark[] = "\xef\xbb\xbf";
  enum { MARK_BYTES = sizeof mark - 1 };
  const bool is_marked = sent.n >= MARK_BYTES && memcmp(sent.at, mark, MARK_BYTES) == 0;
  return is_marked ? (struct slice){sent.at + MARK_BYTES, sent.n - MARK_BYTES} : sent;
}

struct slice body_validate_and_find_id(const struct api *api, struct slice text, struct json_error *syntax) {
  struct slice id;
  json_check_and_find(text, api->secret, "id", &id, syntax);
  return id;
}

struct json_checker *body_checker_new(const struct api *api, struct slice text) {
  struct json_checker *checker = json_checker_new(text, api->secret);
  json_checker_seek(checker, "id");
  return checker;
}

void body_describe_syntax_error(const struct json_error *syntax, struct error *error) {
  static const char *const details[] = {
      [JSON_EMPTY] = "The text is empty, but JSON is expected.",
      [JSON_MARK] = "The JSON begins with two byte order marks; remove them.",
      [JSON_UTF16] = "The JSON is encoded in UTF-16; save the text as UTF-8 and send it again.",
      [JSON_UTF8] = "The JSON has invalid UTF-8 at the given offset; save the text as UTF-8 and "
                    "send it again.",
      [JSON_UNQUOTED] =
          "JSON needs double quotes around names and strings: {\"name\": \"value\"}. cmd.exe and PowerShell "
          "may remove these quotes. In any shell, you can save the JSON as UTF-8 in a file, and send that "
          "with curl's --data-binary \"@body.json\". On Windows, call curl as curl.exe.",
      [JSON_SEVERAL] =
          "There is extra text after the end of the JSON value. An import needs one document per line. If "
          "you send the file with curl, use --data-binary, because -d removes the line breaks.",
      [JSON_NAME_TWICE] =
          "A JSON object has two fields with the same name; the second is at the given offset. Remove one.",
  };
  if (syntax->fault == JSON_TOO_DEEP)
    error_set(error, PROBLEM_TOO_DEEP, "The document is nested too deeply; the limit is %d levels.",
              JSON_DEPTH_MAX);
  else if (syntax->fault == JSON_TOO_MANY_MEMBERS)
    error_set(error, PROBLEM_TOO_MANY_KEYS, "A JSON object has too many fields; the limit is %d.",
              JSON_MEMBERS_MAX);
  else if (syntax->fault < sizeof details / sizeof *details && details[syntax->fault] != NULL)
    error_set(error, PROBLEM_INVALID_JSON, "%s", details[syntax->fault]);
  else
    error_set(error, PROBLEM_INVALID_JSON, "Invalid JSON at the given offset: %s.", syntax->detail);
  error->has_offset = true;
  error->offset = syntax->offset;
  error->is_many = syntax->fault == JSON_SEVERAL;
}

void body_reject(struct exchange *x, struct error *error) {
  struct bytes import = {0};
  if (error->is_many && x->request->method == HTTP_POST_) {
    request_append_curl_command(x, API_STREAMED_TYPE, &import);
    snprintf(error->detail, sizeof error->detail,
             "The body must be one document, a JSON object. To import many from a file, run: %.*s",
             (int)import.n, (const char *)import.data);
    bytes_close(&import);
  }
  respond_error(&x->response, error);
}

bool body_require_json(struct exchange *x) {
  struct json_error syntax;
  struct error error;
  if (x->checked != NULL) {
    syntax = *x->checked;
  } else {
    x->body_id = body_validate_and_find_id(x->api, x->body, &syntax);
    x->call->units += x->body.n;
  }
  if (syntax.fault == JSON_FINE) return true;
  body_describe_syntax_error(&syntax, &error);
  error.offset += x->request->body.n - x->body.n; /* the reported offset must count the byte order mark */
  body_reject(x, &error);
  return false;
}

bool body_is_blank(const struct exchange *x) {
  const struct slice body = json_trim(x->body);
  if (body.n >= 2 && body.at[0] == '{' && body.at[body.n - 1] == '}')
    return json_trim((struct slice){body.at + 1, body.n - 2}).n == 0;
  return !x->request->streams && (body.n == 0 || slice_is(body, "null") || slice_is(body, "\"\""));
}
