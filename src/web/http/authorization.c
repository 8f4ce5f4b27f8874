#include "http/authorization.h"

#include "base/codec.h"
#include "http/request.h"

#include <assert.h>
#include <sodium.h>
#include <strings.h>

_Static_assert((int)HTTP_PROOF_KEY_BYTES == (int)crypto_generichash_KEYBYTES, "of the hash");

enum { USER_BYTES_MAX = 512 }; /* some clients send the token as the user's name too */

/* Takes the scheme off the front of the value, if it is that one. */
static bool takes_scheme(struct slice value, const char *scheme, struct slice *rest) {
  const size_t n = strlen(scheme);
  if (value.n <= n || strncasecmp(value.at, scheme, n) != 0 || value.at[n] != ' ') return false;
  *rest = http_trim((struct slice){value.at + n, value.n - n});
  return true;
}

enum http_scheme http_credentials(struct slice value, char storage[HTTP_TOKEN_BYTES_MAX],
                                  struct slice *token) {
  struct slice text;
  *token = (struct slice){0};
  if (value.at == NULL) return HTTP_SCHEME_NONE;
  const bool is_bearer = takes_scheme(value, "Bearer", &text);
  if (is_bearer || takes_scheme(value, HTTP_PROOF_SCHEME, &text)) {
    if (text.n <= HTTP_TOKEN_BYTES_MAX) *token = text;
    return is_bearer ? HTTP_SCHEME_BEARER : HTTP_SCHEME_PROOF;
  }
  if (!takes_scheme(value, "Basic", &text)) return HTTP_SCHEME_NONE;

  char pair[USER_BYTES_MAX + 1 + HTTP_TOKEN_BYTES_MAX]; /* USER:PASSWORD */
  size_t n = 0;
  const bool is_text = sodium_base642bin((uint8_t *)pair, sizeof pair, text.at, text.n, NULL, &n, NULL,
                                         sodium_base64_VARIANT_ORIGINAL) == 0;
  const char *colon = is_text ? memchr(pair, ':', n) : NULL;
  if (colon == NULL) return HTTP_SCHEME_BASIC;
  n -= (size_t)(colon + 1 - pair);
  if (n <= HTTP_TOKEN_BYTES_MAX) *token = (struct slice){memcpy(storage, colon + 1, n), n};
  return HTTP_SCHEME_BASIC;
}

void http_proof_key(const uint8_t secret[HTTP_SECRET_BYTES], uint8_t key[HTTP_PROOF_KEY_BYTES]) {
  static const uint8_t personal[crypto_generichash_blake2b_PERSONALBYTES] = "coracle-proofs";
  const int error = crypto_generichash_blake2b_salt_personal(key, HTTP_PROOF_KEY_BYTES, NULL, 0, secret,
                                                             HTTP_SECRET_BYTES, NULL, personal);
  assert(error == 0);
  (void)error;
}

void http_proof(const uint8_t key[HTTP_PROOF_KEY_BYTES], struct slice method, struct slice target,
                struct slice nonce, char text[HTTP_PROOF_TEXT_BYTES]) {
  const struct slice parts[] = {method, target, nonce};
  uint8_t length[8], hash[(HTTP_PROOF_TEXT_BYTES - 1) / 2];
  crypto_generichash_state state;
  crypto_generichash_init(&state, key, HTTP_PROOF_KEY_BYTES, sizeof hash);
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) { /* lengths keep the parts apart */
    write_uint(length, parts[i].n, sizeof length);
    crypto_generichash_update(&state, length, sizeof length);
    crypto_generichash_update(&state, (const uint8_t *)parts[i].at, parts[i].n);
  }
  crypto_generichash_final(&state, hash, sizeof hash);
  sodium_bin2hex(text, HTTP_PROOF_TEXT_BYTES, hash, sizeof hash);
}

void http_proof_digest(struct slice body, char text[HTTP_PROOF_TEXT_BYTES]) {
  uint8_t hash[(HTTP_PROOF_TEXT_BYTES - 1) / 2];
  crypto_generichash(hash, sizeof hash, (const uint8_t *)body.at, body.n, NULL, 0);
  sodium_bin2hex(text, HTTP_PROOF_TEXT_BYTES, hash, sizeof hash);
}
