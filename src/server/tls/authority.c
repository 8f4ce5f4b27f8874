/* Creates a cluster's certificate authority, and issues the certificates of its nodes. Both have the
 * extensions that strict clients demand (RFC 5280, 4.2.1), such as Python from 3.13 on. */
#include "tls/internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  DAY_S = 24 * 60 * 60,
  CLOCK_SKEW_S = DAY_S, /* a client's clock may be this far behind */
  AUTHORITY_LIFE_S = 20 * 365 * DAY_S,
  NODE_LIFE_S = 90 * DAY_S,
  RENEWAL_S = 30 * DAY_S,
};

struct certificate_request {
  const char *title; /* the subject's common name, before the serial number */
  time_t from, until;
  struct {
    int id;
    const char *value; /* in the syntax of x509v3_config(5); NULL ends the list */
  } extensions[7];
};

static bool add_extensions(X509 *certificate, X509 *issuer, const struct certificate_request *request) {
  X509V3_CTX context = {0};
  openssl->X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
  for (size_t i = 0; request->extensions[i].value != NULL; i++) {
    X509_EXTENSION *extension = openssl->X509V3_EXT_nconf_nid(NULL, &context, request->extensions[i].id,
                                                              request->extensions[i].value);
    const bool is_added = extension != NULL && openssl->X509_add_ext(certificate, extension, -1) == 1;
    openssl->X509_EXTENSION_free(extension);
    if (!is_added) return false;
  }
  return true;
}

/* The name includes the random serial number, because clients confuse two authorities of one name. */
static bool set_serial_and_name(X509 *certificate, const char *title) {
  uint64_t serial;
  char name[64];
  if (openssl->RAND_bytes((unsigned char *)&serial, sizeof serial) != 1) return false;
  snprintf(name, sizeof name, "%s %016" PRIx64, title, serial);
  return openssl->ASN1_INTEGER_set_uint64(openssl->X509_get_serialNumber(certificate), serial) == 1 &&
         openssl->X509_NAME_add_entry_by_txt(openssl->X509_get_subject_name(certificate), "CN", MBSTRING_ASC,
                                             (const unsigned char *)name, -1, -1, 0) == 1;
}

/* Fills in an empty certificate for `key`, and signs it. Without an `authority`, it signs itself. */
static bool certify(X509 *certificate, EVP_PKEY *key, const struct certificate_request *request,
                    const struct tls_identity *authority) {
  X509 *issuer = certificate;
  EVP_PKEY *issuer_key = key;
  if (authority != NULL) {
    issuer = openssl->SSL_CTX_get0_certificate(authority->context);
    issuer_key = openssl->SSL_CTX_get0_privatekey(authority->context);
  }
  if (openssl->X509_set_version(certificate, X509_VERSION_3) != 1) return false;

  /* The subject's name comes first, because it may be the issuer's name too. */
  if (!set_serial_and_name(certificate, request->title)) return false;
  if (openssl->X509_set_issuer_name(certificate, openssl->X509_get_subject_name(issuer)) != 1) return false;

  if (openssl->ASN1_TIME_set(openssl->X509_getm_notBefore(certificate), request->from) == NULL) return false;
  if (openssl->ASN1_TIME_set(openssl->X509_getm_notAfter(certificate), request->until) == NULL) return false;

  /* The key comes before the extensions, because one of them is its hash. */
  if (openssl->X509_set_pubkey(certificate, key) != 1) return false;
  if (!add_extensions(certificate, issuer, request)) return false;

  return openssl->X509_sign(certificate, issuer_key, NULL) > 0; /* NULL: the usual digest for that key */
}

/* Appends a new certificate and its new key, in PEM. */
static bool issue(const struct certificate_request *request, const struct tls_identity *authority,
                  struct bytes *out, char why[TLS_WHY_BYTES]) {
  X509 *certificate = openssl->X509_new();
  EVP_PKEY *key = openssl->EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
  BIO *pem = openssl->BIO_new(openssl->BIO_s_mem());
  const bool is_allocated = certificate != NULL && key != NULL && pem != NULL;
  const bool is_signed = is_allocated && certify(certificate, key, request, authority);
  const bool is_issued = is_signed && openssl->PEM_write_bio_X509(pem, certificate) == 1 &&
                         openssl->PEM_write_bio_PrivateKey(pem, key, NULL, NULL, 0, NULL, NULL) == 1;
  if (is_issued) {
    char *text;
    const long n = openssl->BIO_ctrl(pem, BIO_CTRL_INFO, 0, (void *)&text);
    bytes_append(out, text, (size_t)n);
  } else {
    snprintf(why, TLS_WHY_BYTES,
             "OpenSSL cannot issue a certificate (%s): see its configuration file, openssl.cnf",
             openssl_reason());
  }
  openssl->BIO_free(pem);
  openssl->EVP_PKEY_free(key);
  openssl->X509_free(certificate);
  return is_issued;
}

bool tls_authority_create(int64_t now, struct bytes *out, char why[TLS_WHY_BYTES]) {
  const struct certificate_request request = {
      .title = "Coracle authority",
      .from = (time_t)(now - CLOCK_SKEW_S),
      .until = (time_t)(now + AUTHORITY_LIFE_S),
      .extensions = {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                     {NID_key_usage, "critical,keyCertSign"},
                     {NID_subject_key_identifier, "hash"}},
  };
  return openssl_load(why) && issue(&request, NULL, out, why);
}

void tls_copy_certificates(struct slice pem, struct bytes *out) {
  static const char begin[] = "-----BEGIN CERTIFICATE-----", end[] = "-----END CERTIFICATE-----";
  while (text_contains(pem, begin)) {
    const char *first = memmem(pem.at, pem.n, begin, strlen(begin)), *limit = pem.at + pem.n;
    const char *last = memmem(first, (size_t)(limit - first), end, strlen(end));
    if (last == NULL) return;
    bytes_printf(out, "%.*s%s\n", (int)(last - first), first, end);
    pem = (struct slice){last, (size_t)(limit - last)};
  }
}

static struct tls_identity *load_authority(const struct tls_text *text, char why[TLS_WHY_BYTES]) {
  if (text_contains(text->text, "CERTIFICATE-----") != text_contains(text->text, "PRIVATE KEY-----")) {
    snprintf(why, TLS_WHY_BYTES,
             "the authority %s needs both its certificate and its private key: put both into that file",
             text->file);
    return NULL;
  }
  struct tls_identity *authority = tls_identity_new(text, text, why);
  if (authority == NULL || openssl->X509_check_ca(openssl->SSL_CTX_get0_certificate(authority->context)) == 1)
    return authority;
  snprintf(why, TLS_WHY_BYTES,
           "%s is not a certificate authority: it needs CA:TRUE and keyCertSign. Pass a node's own "
           "certificate as --tls-cert",
           text->file);
  tls_identity_free(authority);
  return NULL;
}

struct tls_identity *tls_identity_issue(const struct tls_text *text, const char *host, int64_t now,
                                        char why[TLS_WHY_BYTES]) {
  struct tls_identity *authority = load_authority(text, why), *identity = NULL;
  if (authority == NULL) return NULL;
  struct bytes names = {0}, pem = {0};
  if (host != NULL) bytes_printf(&names, "%s:%s,", host_is_address(host) ? "IP" : "DNS", host);
  /* nginx verifies all nodes of an upstream by one name, so they share the name "coracle". */
  bytes_append_string(&names, "DNS:coracle,DNS:localhost,IP:127.0.0.1,IP:::1");

  /* The dates depend only on the current period, so they are right again after any jump of the clock. The
   * certificate ends with its authority at the latest, so the warnings about its expiry cover both. */
  int64_t until = now - now % RENEWAL_S - CLOCK_SKEW_S + NODE_LIFE_S;
  if (until > authority->until) until = authority->until;
  const struct certificate_request request = {
      .title = "Coracle node",
      .from = (time_t)(until - NODE_LIFE_S),
      .until = (time_t)until,
      .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                     {NID_key_usage, "critical,digitalSignature"},
                     {NID_ext_key_usage, "serverAuth"},
                     {NID_subject_key_identifier, "hash"},
                     {NID_authority_key_identifier, "keyid,issuer"},
                     {NID_subject_alt_name, bytes_text(&names)}},
  };
  if (issue(&request, authority, &pem, why)) {
    tls_copy_certificates(text->text, &pem); /* the authority may be an intermediate one */
    const struct tls_text issued = {text->file, slice_of_bytes(&pem)};
    identity = tls_identity_new(&issued, &issued, why);
    explicit_bzero(pem.data, pem.n);
  }
  if (identity != NULL) memcpy(identity->texts_hash, authority->texts_hash, sizeof identity->texts_hash);
  bytes_close(&pem);
  bytes_close(&names);
  tls_identity_free(authority);
  return identity;
}
