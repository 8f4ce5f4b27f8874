#include "api/advice.h"

bool advice_append_request(const struct exchange *x, struct slice method, struct slice target,
                           struct bytes *out) {
  enum { SENTENCE_BYTES = 32 }; /* the method, and the words around the request */
  const struct slice prefix = x->response.prefix;
  if (out->n + prefix.n + target.n + SENTENCE_BYTES > PROBLEM_DETAIL_BYTES_MAX) return false;

  /* HEAD must announce the length of the body that GET gets. */
  if (slice_is(method, "HEAD")) method = slice_of("GET");
  bytes_printf(out, " Send %.*s ", (int)method.n, method.at);
  bytes_append_slice(out, prefix);
  bytes_append_slice(out, target);
  bytes_append_string(out, " instead.");
  return true;
}

void advice_append_encoded(struct bytes *out, struct slice text) {
  for (size_t i = 0; i < text.n; i++) {
    const char c = text.at[i];
    if (c == ' ')
      bytes_append_string(out, "+");
    else if (c != '\0' && strchr(",:/*@", c) != NULL)
      bytes_append(out, &c, 1);
    else
      percent_encode(out, (struct slice){&c, 1});
  }
}

void advice_append_query(struct bytes *out, const struct http_request *request) {
  for (size_t i = 0; i < request->parameters_n; i++) {
    bytes_append_string(out, i == 0 ? "?" : "&");
    advice_append_encoded(out, request->parameters[i].name);
    if (request->parameters[i].value.n > 0) bytes_append_string(out, "=");
    advice_append_encoded(out, request->parameters[i].value);
  }
}
