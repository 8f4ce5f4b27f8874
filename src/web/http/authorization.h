/* The credentials in a request's Authorization (RFC 9110, 11.6.2), and the proof by which a command on a
 * node's host shows that it can read the cluster's secret.
 *
 * The node names a nonce with its 401:
 *
 *     WWW-Authenticate: Coracle-Secret nonce="NONCE"
 *
 * The command sends the request again with `Authorization: Coracle-Secret NONCE:PROOF`. The proof is a keyed
 * hash of the method, the target and the nonce, so it is good for this request alone, and tells nothing of
 * the secret.
 *
 * The proof covers the body too if the command puts NONCE.DIGEST in place of the nonce. A streamed body is
 * not known in advance, and has no digest. */
#ifndef CORACLE_HTTP_AUTHORIZATION_H
#define CORACLE_HTTP_AUTHORIZATION_H

#include "base/bytes.h"

enum {
  HTTP_SECRET_BYTES = 32,
  HTTP_TOKEN_BYTES_MIN = 32, /* of a token that a user has made: a shorter one may be guessed */
  HTTP_TOKEN_BYTES_MAX = 256,
  HTTP_PROOF_KEY_BYTES = 32,
  HTTP_PROOF_TEXT_BYTES = 64 + 1, /* hexadecimal digits, with the NUL */
};

/* Those of a bearer token: RFC 6750, 2.1. */
#define HTTP_TOKEN_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~+/="

#define HTTP_PROOF_SCHEME "Coracle-Secret"

enum http_scheme {
  HTTP_SCHEME_NONE,   /* there are no credentials, or some of another scheme */
  HTTP_SCHEME_BEARER, /* RFC 6750: the token */
  HTTP_SCHEME_BASIC,  /* RFC 7617: the password, whatever the name */
  HTTP_SCHEME_PROOF,  /* NONCE:PROOF */
};

/* Reads the value of Authorization. *token points into the value, or into `storage` for BASIC. A token that
 * is longer than HTTP_TOKEN_BYTES_MAX, or a password that is no text, is empty. */
enum http_scheme http_credentials(struct slice value, char storage[HTTP_TOKEN_BYTES_MAX],
                                  struct slice *token);

/* Derives the key of the proofs from the cluster's secret. It opens nothing else. */
void http_proof_key(const uint8_t secret[HTTP_SECRET_BYTES], uint8_t key[HTTP_PROOF_KEY_BYTES]);
void http_proof(const uint8_t key[HTTP_PROOF_KEY_BYTES], struct slice method, struct slice target,
                struct slice nonce, char text[HTTP_PROOF_TEXT_BYTES]);
void http_proof_digest(struct slice body, char text[HTTP_PROOF_TEXT_BYTES]);

#endif
