#include "certificates.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>

/* Takes what was written to the BIO, and releases that. */
static struct bytes text_of(BIO *bio) {
  struct bytes text = {0};
  char *at;
  const long n = BIO_get_mem_data(bio, &at);
  bytes_append(&text, at, (size_t)n);
  *bytes_reserve(&text, 1) = '\0';
  BIO_free(bio);
  return text;
}

static void add_extension(X509 *x509, int nid, const char *value) {
  if (value == NULL) return;
  X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);
  assert(extension != NULL);
  X509_add_ext(x509, extension, -1);
  X509_EXTENSION_free(extension);
}

/* Returns the size of the signature. */
static int sign_by(X509 *x509, const struct certificate *issuer) {
  BIO *text = BIO_new_mem_buf(issuer->text.data, -1), *key_text = BIO_new_mem_buf(issuer->key.data, -1);
  X509 *authority = PEM_read_bio_X509(text, NULL, NULL, NULL);
  EVP_PKEY *key = PEM_read_bio_PrivateKey(key_text, NULL, NULL, NULL);
  X509_set_issuer_name(x509, X509_get_subject_name(authority));
  const int signed_n = X509_sign(x509, key, EVP_sha256());
  EVP_PKEY_free(key);
  X509_free(authority);
  BIO_free(text);
  BIO_free(key_text);
  return signed_n;
}

static struct certificate issue(struct certificate_order order, long from_s) {
  struct certificate made;
  EVP_PKEY *key = order.rsa_bits > 0
                      ? EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)order.rsa_bits)
                      : EVP_PKEY_Q_keygen(NULL, NULL, "EC", order.curve ? order.curve : "P-256");
  X509 *x509 = X509_new();
  X509_set_version(x509, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(x509), 1);
  X509_gmtime_adj(X509_getm_notBefore(x509), from_s);
  X509_gmtime_adj(X509_getm_notAfter(x509), order.until_s);
  X509_set_pubkey(x509, key);
  X509_NAME *name = X509_NAME_new();
  X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const unsigned char *)order.subject, -1, -1, 0);
  X509_set_subject_name(x509, name);
  X509_set_issuer_name(x509, name);
  X509_NAME_free(name);
  add_extension(x509, NID_subject_alt_name, order.names);
  add_extension(x509, NID_ext_key_usage, order.usage);
  const int signed_n =
      order.issuer != NULL ? sign_by(x509, order.issuer) : X509_sign(x509, key, EVP_sha256());
  assert(signed_n > 0);
  (void)signed_n;

  BIO *text = BIO_new(BIO_s_mem()), *key_text = BIO_new(BIO_s_mem());
  PEM_write_bio_X509(text, x509);
  PEM_write_bio_PrivateKey(key_text, key, NULL, NULL, 0, NULL, NULL);
  made.text = text_of(text);
  made.key = text_of(key_text);
  X509_free(x509);
  EVP_PKEY_free(key);
  return made;
}

struct certificate certificate_make(const char *host, long from_s, long until_s) {
  char names[300];
  const bool is_address = strspn(host, "0123456789.") == strlen(host) || strchr(host, ':') != NULL;
  snprintf(names, sizeof names, "%s:%s", is_address ? "IP" : "DNS", host);
  return issue((struct certificate_order){.subject = "a test", .names = names, .until_s = until_s}, from_s);
}

struct certificate certificate_issue(struct certificate_order order) {
  enum { DAY_S = 24 * 60 * 60 };
  if (order.until_s == 0) order.until_s = DAY_S;
  return issue(order, -DAY_S);
}

void certificate_close(struct certificate *certificate) {
  bytes_close(&certificate->text);
  bytes_close(&certificate->key);
}
