/* The faults that a message's bytes can have: one line each, with the status, code and sentence that a server
 * answers. request.c makes a table of struct http_error from them. */
#ifndef CORACLE_HTTP_FAULT_H
#define CORACLE_HTTP_FAULT_H

/* X(NAME, status, code, detail); a detail that names a limit repeats a constant of request.h or
 * internal.h. */
#define HTTP_FAULTS(X)                                                                                       \
  X(LINE_END, 400, "malformed_request", "Lines must end in CR LF; a bare CR or LF is not allowed.")          \
  X(START_LINE, 400, "malformed_request", "The request line must have the form METHOD /PATH HTTP/1.1.")      \
  X(EMPTY_LINES, 400, "malformed_request", "Too many empty lines precede the request line.")                 \
  X(METHOD, 501, "not_implemented", "This server does not support the request's method.")                    \
  X(VERSION, 505, "http_version_not_supported", "This server speaks HTTP/1.1 and HTTP/1.0 only.")            \
  X(URI_TOO_LONG, 414, "uri_too_long", "The request line is longer than 8192 bytes when percent-encoded.")   \
  X(HEAD_TOO_LARGE, 431, "headers_too_large", "The request line and headers are longer than 16384 bytes.")   \
  X(HEADERS_TOO_MANY, 431, "headers_too_large", "The request has more than 100 headers.")                    \
  X(HEADER, 400, "malformed_request", "A header is not NAME: VALUE, or contains invalid bytes.")             \
  X(HEADER_FOLDED, 400, "malformed_request", "Headers folded over several lines are not supported.")         \
  X(HOST, 400, "malformed_request", "An HTTP/1.1 request needs exactly one valid Host header.")              \
  X(LENGTH, 400, "malformed_request",                                                                        \
    "Content-Length must be given once, as a plain number, and not together with Transfer-Encoding.")        \
  X(CODING, 400, "malformed_request",                                                                        \
    "Transfer-Encoding must be given once, must end in chunked, and requires HTTP/1.1.")                     \
  X(CODING_UNKNOWN, 501, "not_implemented", "The only supported Transfer-Encoding is chunked.")              \
  X(EXPECTATION, 417, "expectation_failed", "The only supported value of Expect is 100-continue.")           \
  X(CHUNK, 400, "malformed_request", "The chunked encoding of the body is malformed.")                       \
  X(TRAILERS_TOO_LARGE, 400, "malformed_request", "The trailers are longer than 4096 bytes.")                \
  X(BODY_TOO_LARGE, 413, "document_too_large", "The body is over this server's limit.")                      \
  X(TARGET, 400, "malformed_request", "The request URL must be /PATH or http://HOST/PATH.")                  \
  X(TARGET_BYTE, 400, "malformed_request", "The URL contains a byte that must be percent-encoded.")          \
  X(TARGET_ENCODING, 400, "malformed_request",                                                               \
    "The URL is not in UTF-8. Percent-encode the UTF-8 bytes of each letter, as in caf%C3%A9.")              \
  X(TARGET_ESCAPE, 400, "malformed_request",                                                                 \
    "A '%' in the URL must be followed by two hexadecimal digits other than 00.")                            \
  X(TARGET_SEGMENT, 400, "malformed_request", "The path contains an empty segment, \".\" or \"..\".")        \
  X(TARGET_SEGMENTS, 400, "malformed_request", "The path has more than 8 segments.")                         \
  X(TARGET_PARAMETERS, 400, "malformed_request", "The query has more than 256 parameters.")                  \
  X(FRAMING, 400, "malformed_request", "Ambiguous body length: check Content-Length and Transfer-Encoding.")

enum http_fault {
  HTTP_FAULT_NONE,
#define X(name, status, code, detail) HTTP_FAULT_##name,
  HTTP_FAULTS(X)
#undef X
};

#endif
