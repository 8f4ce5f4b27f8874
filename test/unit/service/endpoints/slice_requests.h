/* The requests of test_slices.c. Together they use every route and parameter of openapi.json. */
#ifndef TEST_SLICE_REQUESTS_H
#define TEST_SLICE_REQUESTS_H

#include <stdbool.h>

/* These placeholders are replaced in the target, the headers and the body:
 *
 *     $JSON      5 KB of text for a JSON string, with escapes and characters of several bytes
 *     $CELL      5 KB of text for a quoted CSV cell
 *     $SPACE     20 KB of white space, with which a body is too large to be checked at once
 *     $ETAG      the ETag of the previous response
 *     $BODY      the body of the previous response
 *     $POSITION  a position in the changes, from before the documents were written */
struct slice_request {
  int status;
  const char *method, *target, *headers, *body;
};

/* A series of requests begins with the same documents in the collection "items", and ends with a request
 * whose status is 0. */
struct slice_series {
  const struct slice_request *requests;
  bool only_reads; /* it runs with and without indexes, and while the documents are deleted */
  bool is_batched; /* the slices decide which writes share a log entry, so revisions are not compared */
};

extern const struct slice_series slice_series[]; /* the last has no requests */

#endif
