/* Prints the warnings that a node sends in the header Coracle-Warning. */
#ifndef CORACLE_CLIENT_WARNINGS_H
#define CORACLE_CLIENT_WARNINGS_H

#include "client/http_client.h"

/* Prints them on stderr. Each page of a list repeats them, so a process prints each text only once. */
void warnings_print(const char *command, const struct http_client_reply *);

#endif
