/* Goal: a certificate that is no good is refused with the reason, and the name of the file to mend. */
#include "certificates.h"
#include "tls/tls.h"

#include <time.h>

#include "unit.h"

enum { DAY_S = 24 * 60 * 60 };

static struct tls_identity *read_pair(struct slice text, struct slice key, char why[TLS_WHY_BYTES]) {
  const struct tls_text texts[] = {{"server.pem", text}, {"server.key", key}};
  why[0] = '\0';
  return tls_identity_new(&texts[0], &texts[1], why);
}

TEST(faults) {
  struct certificate one = certificate_make("db1.test", -DAY_S, DAY_S),
                     two = certificate_make("db2.test", 0, 1);
  const struct slice text = slice_of_bytes(&one.text), key = slice_of_bytes(&one.key), none = {"", 0};
  struct bytes chain = {0};
  char why[TLS_WHY_BYTES];
  bytes_append_slice(&chain, text);
  bytes_append_slice(&chain, slice_of_bytes(&two.text));
  const struct {
    struct slice text, key;
    const char *why;
  } cases[] = {
      {text, key, ""},
      {slice_of_bytes(&chain), key, ""},
      {none, key, "server.pem contains no valid certificate"},
      {text, none, "server.key contains no valid private key"},
      {key, text, "server.pem contains no valid certificate"},
      {text, slice_of_bytes(&two.key), "the key in server.key does not match the certificate"},
      {{text.at, text.n / 2}, key, "server.pem contains no valid certificate"},
      {text, {key.at, key.n / 2}, "server.key contains no valid private key"},
      {{(const char *)chain.data, chain.n - 100},
       key,
       "server.pem contains an incomplete or damaged certificate"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct tls_identity *identity = read_pair(cases[i].text, cases[i].key, why);
    assert_true(strncmp(why, cases[i].why, strlen(cases[i].why)) == 0);
    assert_int_equal(identity != NULL, *why == '\0');
    tls_identity_free(identity);
  }
  bytes_close(&chain);
  certificate_close(&one);
  certificate_close(&two);
}

TEST(mistakes_are_named) {
  struct certificate weak = certificate_issue((struct certificate_order){.subject = "weak", .rsa_bits = 512}),
                     one = certificate_make("db1.test", -DAY_S, DAY_S),
                     two = certificate_make("db2.test", -DAY_S, DAY_S);
  const char *text = (const char *)one.text.data, *key = (const char *)one.key.data;
  const struct {
    const char *parts[2];
    size_t cut; /* bytes, from the end of the first part */
    const char *why;
  } cases[] = {
      {{text, (const char *)weak.text.data},
       0,
       "OpenSSL rejects certificate 2 in server.pem, a CA certificate"},
      {{(const char *)weak.text.data, ""}, 0, "OpenSSL rejects the certificate in server.pem"},
      {{(const char *)two.text.data, text},
       0,
       "certificate 2 in server.pem: put the node's certificate first"},
      {{text, key}, 1, "a line break is missing"},
      {{text, ""}, 50, "truncated"},
      {{"", ""}, 0, "the file is empty"},
      {{key, ""}, 0, "the file has only a key"},
      {{"  ", text}, 0, "indented"},
      {{"0\x82\x01\x7f\x02\x01", ""}, 0, "binary"},
      {{"\xff\xfe-", ""}, 0, "UTF-16"},
      {{"LS0tLS1CRUdJTiBDRVJU", ""}, 0, "base64 -d"},
      {{"-----BEGIN CERTIFICATE-----\\nMIIB", ""}, 0, "line breaks are written as"},
      {{"-----BEGIN CERTIFICATE REQUEST-----\n", ""}, 0, "signing request"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes file = {0};
    char why[TLS_WHY_BYTES];
    bytes_append_string(&file, cases[i].parts[0]);
    file.n -= cases[i].cut;
    bytes_append_string(&file, cases[i].parts[1]);
    assert_null(read_pair(slice_of_bytes(&file), slice_of(key), why));
    if (strstr(why, cases[i].why) == NULL) fail_msg("case %zu: %s", i, why);
    bytes_close(&file);
  }
  certificate_close(&weak);
  certificate_close(&one);
  certificate_close(&two);
}

/* A renewal may be read while it is written. */
TEST(every_beginning) {
  struct certificate one = certificate_make("db1.test", -DAY_S, DAY_S);
  const struct slice text = slice_of_bytes(&one.text), key = slice_of_bytes(&one.key);
  char why[TLS_WHY_BYTES];
  /* The last line end may lack. */
  for (size_t n = 0; n < text.n - 1; n++) assert_null(read_pair((struct slice){text.at, n}, key, why));
  for (size_t n = 0; n < key.n - 1; n++) assert_null(read_pair(text, (struct slice){key.at, n}, why));
  certificate_close(&one);
}

TEST(what_it_says) {
  struct certificate one = certificate_make("db1.test", -DAY_S, DAY_S), two = certificate_make("::1", 0, 1);
  const int64_t now = (int64_t)time(NULL);
  char why[TLS_WHY_BYTES];
  struct tls_identity *a = read_pair(slice_of_bytes(&one.text), slice_of_bytes(&one.key), why),
                      *b = read_pair(slice_of_bytes(&two.text), slice_of_bytes(&two.key), why),
                      *again = read_pair(slice_of_bytes(&one.text), slice_of_bytes(&one.key), why);
  assert_in_range(tls_identity_from(a), now - DAY_S - 60, now - DAY_S);
  assert_in_range(tls_identity_until(a), now + DAY_S - 60, now + DAY_S);
  assert_true(tls_identity_is_for(a, "db1.test") && !tls_identity_is_for(a, "db2.test"));
  assert_true(tls_identity_is_for(b, "::1") && !tls_identity_is_for(b, "::2"));
  assert_true(tls_identity_equal(a, again) && !tls_identity_equal(a, b));
  tls_identity_free(a);
  tls_identity_free(b);
  tls_identity_free(again);
  certificate_close(&one);
  certificate_close(&two);
}
