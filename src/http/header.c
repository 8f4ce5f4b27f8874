#include "http/header.h"

enum http_header http_header_of(struct slice name) {
  /* No table: the lengths are constants here, so the compiler goes straight to the names of the right one. */
#define X(symbol, text)                                                                                      \
  if (name.n == sizeof(text) - 1 && slice_is_caseless(name, text)) return HTTP_##symbol;
  HTTP_HEADERS(X)
#undef X
  return HTTP_OTHER_HEADER;
}

const char *http_header_name(enum http_header header) {
  static const char *const names[] = {
      [HTTP_OTHER_HEADER] = "",
#define X(symbol, name) [HTTP_##symbol] = (name),
      HTTP_HEADERS(X)
#undef X
  };
  return names[header];
}
