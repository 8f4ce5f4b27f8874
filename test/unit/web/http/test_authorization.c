/* Goal: credentials are read as RFC 9110, 6750 and 7617 write them, and what is none is taken for none; a
 * proof is good for one method, target and nonce. */
#include "http/authorization.h"

#include "unit.h"

TEST(credentials) {
  static const struct {
    const char *value;
    enum http_scheme scheme;
    const char *token;
  } examples[] = {
      {"Bearer abc", HTTP_SCHEME_BEARER, "abc"},
      {"bEARER   abc  ", HTTP_SCHEME_BEARER, "abc"},
      {"Bearer a b", HTTP_SCHEME_BEARER, "a b"},
      {"Bearer", HTTP_SCHEME_NONE, ""},
      {"Bearer ", HTTP_SCHEME_BEARER, ""},
      {"Bearerabc", HTTP_SCHEME_NONE, ""},
      {"abc", HTTP_SCHEME_NONE, ""},
      {"", HTTP_SCHEME_NONE, ""},
      {"Negotiate abc", HTTP_SCHEME_NONE, ""},
      {"Coracle-Secret 00:11", HTTP_SCHEME_PROOF, "00:11"},
      {"Basic bWU6YWJj", HTTP_SCHEME_BASIC, "abc"},   /* me:abc */
      {"basic OmFiYzpk", HTTP_SCHEME_BASIC, "abc:d"}, /* :abc:d */
      {"Basic bWU6", HTTP_SCHEME_BASIC, ""},          /* me: */
      {"Basic YWJj", HTTP_SCHEME_BASIC, ""},          /* abc */
      {"Basic bWU6YWJj=", HTTP_SCHEME_BASIC, ""},
      {"Basic !", HTTP_SCHEME_BASIC, ""},
  };
  for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
    char storage[HTTP_TOKEN_BYTES_MAX];
    struct slice token;
    assert_int_equal(http_credentials(slice_of(examples[i].value), storage, &token), examples[i].scheme);
    assert_true(slice_is(token, examples[i].token));
  }
}

TEST(long_ones) {
  char value[sizeof "Bearer " + HTTP_TOKEN_BYTES_MAX + 1] = "Bearer ", storage[HTTP_TOKEN_BYTES_MAX];
  struct slice token;
  memset(value + 7, 'x', HTTP_TOKEN_BYTES_MAX + 1);
  http_credentials((struct slice){value, 7 + HTTP_TOKEN_BYTES_MAX}, storage, &token);
  assert_int_equal(token.n, HTTP_TOKEN_BYTES_MAX);
  http_credentials((struct slice){value, 7 + HTTP_TOKEN_BYTES_MAX + 1}, storage, &token);
  assert_int_equal(token.n, 0);
}

TEST(the_longest_token_is_a_password_too) {
  static const char *const ends[] = {"eA==", "eHg="}; /* x, xx */
  for (size_t more = 0; more < 2; more++) {
    struct bytes value = {0};
    char storage[HTTP_TOKEN_BYTES_MAX];
    struct slice token;
    bytes_append_string(&value, "Basic bWU6");                                              /* me: */
    for (int i = 0; i < HTTP_TOKEN_BYTES_MAX / 3; i++) bytes_append_string(&value, "eHh4"); /* xxx */
    bytes_append_string(&value, ends[more]);
    assert_int_equal(http_credentials(slice_of_bytes(&value), storage, &token), HTTP_SCHEME_BASIC);
    assert_int_equal(token.n, more ? 0 : HTTP_TOKEN_BYTES_MAX);
    bytes_close(&value);
  }
}

static void assert_other(const uint8_t key[HTTP_PROOF_KEY_BYTES], const char *method, const char *target,
                         const char *nonce, const char *proof) {
  char other[HTTP_PROOF_TEXT_BYTES];
  http_proof(key, slice_of(method), slice_of(target), slice_of(nonce), other);
  assert_string_not_equal(other, proof);
}

/* The expected texts were made with Python's hashlib. */
TEST(proofs) {
  static const char target[] = "/v1/collections/items/a?wait_ms=1";
  uint8_t secret[HTTP_SECRET_BYTES], key[HTTP_PROOF_KEY_BYTES];
  char proof[HTTP_PROOF_TEXT_BYTES];
  for (size_t i = 0; i < sizeof secret; i++) secret[i] = (uint8_t)i;
  http_proof_key(secret, key);
  assert_memory_equal(key, "\x55\xbb\x3d\x9b\x03\xad\xaf\x8e", 8);
  http_proof(key, slice_of("PUT"), slice_of(target), slice_of("00ff"), proof);
  assert_string_equal(proof, "9d28b1ee2df3962b2318fc7a0e605deeeee3b5ae72c05ea6fbe47bfd437f6e36");

  assert_other(key, "GET", target, "00ff", proof);
  assert_other(key, "PUT", "/v1/collections/items/a?wait_ms=2", "00ff", proof);
  assert_other(key, "PUT", target, "00fe", proof);
  assert_other(key, "PUT/", target + 1, "00ff", proof); /* the same characters, divided in another way */
  key[0] ^= 1;
  assert_other(key, "PUT", target, "00ff", proof);
}
