/* The credentials of a command: a token from the environment, or else the proof that the command can read the
 * cluster's secret (http/authorization.h). No option takes a token, since everybody can read command lines.
 *
 *     credentials_open(&credentials, options.secret_file);
 *     credentials_ask(&credentials, http, &call, &reply);
 *
 * Most clusters need neither for most requests, so a proof is given when a node asks for one. It is good for
 * one request at one node.
 *
 * A token goes to nodes of other hosts without TLS only if they speak none: else those on the way could read
 * it, for a request that is refused. If a node demands TLS, the request is sent again with TLS. */
#ifndef CORACLE_CLIENT_CREDENTIALS_H
#define CORACLE_CLIENT_CREDENTIALS_H

#include "client/http_client.h"
#include "http/authorization.h"

enum {
  CREDENTIALS_SECRETS_MAX = 2, /* that of this host's services, and the user's own */
  CREDENTIALS_TEXT_MAX = 700,
};

/* It has no pointers, so each thread can have a copy. */
struct credentials {
  char authorization[sizeof "Bearer " + HTTP_TOKEN_BYTES_MAX]; /* empty: there is no token */
  char unencrypted[HTTP_NODE_MAX];   /* the last node of another host that takes tokens without TLS */
  char encrypted[HTTP_NODE_MAX];     /* the last node that was named without https://, and demanded TLS */
  char fault[HTTP_CLIENT_ERROR_MAX]; /* why the token of the environment cannot be used; or empty */
  uint8_t keys[CREDENTIALS_SECRETS_MAX][HTTP_PROOF_KEY_BYTES]; /* of the secrets, for proofs */
  size_t keys_n, key_at;                                       /* the next proof is made with key_at */
  bool is_proven;                                              /* a node has taken a proof with that key */
  bool is_needed; /* a node has refused a request without credentials, or may answer it in part */
  char advice[CREDENTIALS_TEXT_MAX]; /* for a user whose request was refused */
};

/* Takes the token of CORACLE_TOKEN, or of the file that CORACLE_TOKEN_FILE names. Without them it looks for
 * the cluster's secret: in `secret_file`, or if that is NULL in /etc/coracle/secret and in the user's own
 * file. */
void credentials_open(struct credentials *, const char *secret_file);

/* There is a token, or a secret to prove. */
static inline bool credentials_exist(const struct credentials *credentials) {
  return credentials->authorization[0] != '\0' || credentials->keys_n > 0;
}

/* Sends a request, and waits for the reply. As http_client_start(), with the credentials that the node asks
 * for; `call` has none. */
void credentials_ask(struct credentials *, struct http_client *, const struct http_client_call *call,
                     struct http_client_reply *reply);

/* The first line of the file, or with "-" of standard input. False: `why` gets the end of a sentence about
 * the option or variable that names the file: "PATH cannot be read: ..." */
bool credentials_read_token(const char *path, char token[HTTP_TOKEN_BYTES_MAX + 1], struct bytes *why);

#endif
