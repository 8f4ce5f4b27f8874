/* What the tests of joins and reports share. All JSON that these functions take has ' for ". */
#ifndef TEST_RELATION_CASE_H
#define TEST_RELATION_CASE_H

#include "api_client.h"

#define COLLECTIONS "/v1/collections/"
#define COUNT(array) (sizeof(array) / sizeof *(array))

/* Returns the text with " for '. It lives until the second next call. */
__attribute__((format(printf, 1, 2))) const char *quoted(const char *format, ...);

/* The id is the document's first field. */
void store(struct client *, const char *collection, const char *document);
void declare_index(struct client *, const char *collection, const char *name);
void declare_table(struct client *, const char *name, const char *properties);

/* Takes the fields of one read of POST /v1/reads. */
void send_read(struct client *, const char *read);
/* The response must have the status, and contain the text. */
void assert_answer(struct client *, int status, const char *text);

#endif
