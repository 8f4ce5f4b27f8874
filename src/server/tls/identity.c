/* Certificates with their keys, for servers, and the authorities that clients trust. */
#include "tls/internal.h"

#include "base/memory.h"
#include "base/text_decoder.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* Makes a context with the settings that both sides have. NULL: `why` is a sentence. */
static SSL_CTX *context_new(const SSL_METHOD *method, char why[TLS_WHY_BYTES]) {
  openssl->ERR_clear_error();
  SSL_CTX *context = openssl->SSL_CTX_new(method);
  if (context == NULL) {
    snprintf(why, TLS_WHY_BYTES, "OpenSSL cannot set up TLS (%s): see its configuration file, openssl.cnf",
             openssl_reason());
    return NULL;
  }
  openssl->SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  /* The host's openssl.cnf may demand a newer version. */
  if (openssl->SSL_CTX_ctrl(context, SSL_CTRL_GET_MIN_PROTO_VERSION, 0, NULL) < TLS1_2_VERSION)
    openssl->SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_2_VERSION, NULL);
  /* Of TLS 1.2, what protects recorded connections from a key that is stolen later, and has no padding to
   * guess at. */
  openssl->SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20");
  /* Thousands of connections may be idle, so each gives its buffers back. */
  openssl->SSL_CTX_ctrl(context, SSL_CTRL_MODE, SSL_MODE_RELEASE_BUFFERS, NULL);
  /* Clients come back by tickets, which they keep themselves. */
  openssl->SSL_CTX_ctrl(context, SSL_CTRL_SET_SESS_CACHE_MODE, SSL_SESS_CACHE_OFF, NULL);
  return context;
}

/* ---- A server's ---- */

/* Of the protocols that the client offers there is one that this server speaks. */
static int choose_protocol(SSL *ssl, const unsigned char **chosen, unsigned char *chosen_n,
                           const unsigned char *offered, unsigned offered_n, void *argument) {
  static const char http[] = "http/1.1";
  (void)ssl, (void)argument;
  for (unsigned at = 0; at < offered_n && offered[at] < offered_n - at; at += 1u + offered[at]) {
    *chosen = offered + at + 1;
    *chosen_n = offered[at];
    if (slice_is((struct slice){(const char *)*chosen, *chosen_n}, http)) return SSL_TLSEXT_ERR_OK;
  }
  return SSL_TLSEXT_ERR_NOACK; /* the client decides whether it goes on */
}

/* The library asks for a passphrase; a terminal may be there, but nobody who expects that. */
static int refuse_passphrase(char *to, int n, int is_writing, void *was_asked) {
  (void)to, (void)n, (void)is_writing;
  *(bool *)was_asked = true;
  return -1;
}

static int64_t seconds_of(const ASN1_TIME *time) {
  struct tm tm = {0};
  return openssl->ASN1_TIME_to_tm(time, &tm) == 1 ? calendar_seconds(&tm) : 0;
}

bool text_contains(struct slice text, const char *part) {
  return text.n > 0 && memmem(text.at, text.n, part, strlen(part)) != NULL;
}

/* Names the mistake in a file in which OpenSSL finds no certificate, or no key. */
static const char *find_mistake(struct slice text, bool is_key) {
  static const struct {
    const char *sign, *mistake;
  } signs[] = {
      {"----------BEGIN", "a line break is missing between an END line and the next BEGIN line"},
      {"-----\\n", "the file's line breaks are written as \\n; replace them by real ones"},
      {" -----BEGIN", "the file's lines are indented; remove the spaces"},
      {"LS0tLS1CRUdJTi", "the whole file is base64-encoded; decode it with 'base64 -d'"},
      {"CERTIFICATE REQUEST-----",
       "the file is a certificate signing request; use the issued certificate and its key"},
      {"BEGIN PKCS7", "the file is PKCS #7; convert it with 'openssl pkcs7 -print_certs'"},
      {"BEGIN OPENSSH", "the file is an SSH key; use a TLS certificate and key"},
      {"PUBLIC KEY-----", "the file is a public key; use the certificate and its private key"},
  };
  const char *const wanted = is_key ? "PRIVATE KEY-----" : "CERTIFICATE-----";
  if (text.n == 0) return "the file is empty";
  if (text_is_wide(text)) return "the file is in UTF-16; save it as ASCII";
  if (text.at[0] == '0' && memchr(text.at, '\x02', text.n) != NULL) /* an ASN.1 sequence with an integer */
    return "the file is binary (DER or PKCS #12); convert it to PEM with 'openssl x509', 'openssl pkey' or "
           "'openssl pkcs12'";
  for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++)
    if (text_contains(text, signs[i].sign)) return signs[i].mistake;
  if (text_contains(text, wanted)) return "the file is truncated or damaged; copy it again";
  if (text_contains(text, is_key ? "CERTIFICATE-----" : "PRIVATE KEY-----"))
    return is_key ? "the file has only certificates; pass the key file as --tls-key"
                  : "the file has only a key; pass the certificate file as --tls-cert";
  return is_key ? "the file must be in PEM format, which begins with -----BEGIN PRIVATE KEY-----"
                : "the file must be in PEM format, which begins with -----BEGIN CERTIFICATE-----";
}

X509 *next_certificate(BIO *bio) {
  bool is_locked; /* only a damaged certificate claims to have a passphrase */
  return openssl->PEM_read_bio_X509(bio, NULL, refuse_passphrase, &is_locked);
}

/* Notes whether `candidate` has signed the node's certificate. */
static void note_issuer(struct tls_identity *identity, X509 *candidate, X509 *own) {
  const bool is_root = (openssl->X509_get_extension_flags(candidate) & EXFLAG_SI) != 0;
  if (candidate == own ? !is_root : openssl->X509_check_issued(candidate, own) != X509_V_OK) return;
  const int64_t until = seconds_of(openssl->X509_get0_notAfter(candidate));
  identity->has_issuer = true;
  if (!is_root && until > identity->intermediate_until) identity->intermediate_until = until;
}

static const char strong_enough[] = "that uses neither SHA-1 nor RSA keys of under 2048 bits";

static bool take_certificates(struct tls_identity *identity, const struct tls_text *given,
                              char why[TLS_WHY_BYTES]) {
  BIO *bio = openssl->BIO_new_mem_buf(given->text.at, (int)given->text.n);
  X509 *first = next_certificate(bio), *next;
  bool is_taken = first != NULL && openssl->SSL_CTX_use_certificate(identity->context, first) == 1;
  if (first == NULL)
    snprintf(why, TLS_WHY_BYTES, "%s contains no valid certificate: %s", given->file,
             find_mistake(given->text, false));
  else if (!is_taken)
    snprintf(why, TLS_WHY_BYTES, "OpenSSL rejects the certificate in %s: %s; get a certificate %s",
             given->file, openssl_reason(), strong_enough);
  for (int number = 2; is_taken && (next = next_certificate(bio)) != NULL; number++) {
    note_issuer(identity, next, first);
    is_taken = openssl->SSL_CTX_ctrl(identity->context, SSL_CTRL_CHAIN_CERT, 1, next) == 1; /* 1: shared */
    if (!is_taken)
      snprintf(why, TLS_WHY_BYTES,
               "OpenSSL rejects certificate %d in %s, a CA certificate: %s; get a chain %s", number,
               given->file, openssl_reason(), strong_enough);
    openssl->X509_free(next);
  }
  /* Behind the last certificate there is no beginning of another. */
  const unsigned long error = openssl->ERR_peek_last_error();
  if (is_taken && ERR_GET_REASON(error) != PEM_R_NO_START_LINE) {
    snprintf(why, TLS_WHY_BYTES, "%s contains an incomplete or damaged certificate: %s", given->file,
             find_mistake(given->text, false));
    is_taken = false;
  }
  if (is_taken) {
    note_issuer(identity, first, first);
    identity->has_names = openssl->X509_get_ext_by_NID(first, NID_subject_alt_name, -1) >= 0;
    identity->from = seconds_of(openssl->X509_get0_notBefore(first));
    identity->until = seconds_of(openssl->X509_get0_notAfter(first));
  }
  openssl->X509_free(first);
  openssl->BIO_free(bio);
  return is_taken;
}

/* Returns the number of the certificate that the key belongs to, from 1; 0: none in this text. */
static int find_owner(struct slice text, EVP_PKEY *key) {
  BIO *bio = openssl->BIO_new_mem_buf(text.at, (int)text.n);
  X509 *certificate;
  int owner = 0;
  for (int number = 1; owner == 0 && (certificate = next_certificate(bio)) != NULL; number++) {
    if (openssl->X509_check_private_key(certificate, key) == 1) owner = number;
    openssl->X509_free(certificate);
  }
  openssl->BIO_free(bio);
  return owner;
}

static bool take_key(struct tls_identity *identity, const struct tls_text *given,
                     const struct tls_text *certificates, char why[TLS_WHY_BYTES]) {
  bool is_locked = false;
  BIO *bio = openssl->BIO_new_mem_buf(given->text.at, (int)given->text.n);
  EVP_PKEY *key = openssl->PEM_read_bio_PrivateKey(bio, NULL, refuse_passphrase, &is_locked);
  const int owner = key != NULL ? find_owner(certificates->text, key) : 0;
  bool is_taken = false;
  if (is_locked)
    snprintf(why, TLS_WHY_BYTES,
             "the key in %s has a passphrase, which is not supported: remove the passphrase with 'openssl "
             "pkey -in OLD -out NEW'",
             given->file);
  else if (key == NULL)
    snprintf(why, TLS_WHY_BYTES, "%s contains no valid private key: %s", given->file,
             find_mistake(given->text, true));
  else if (owner == 0)
    snprintf(why, TLS_WHY_BYTES,
             "the key in %s does not match the certificate: pass the key that the certificate was issued for",
             given->file);
  else if (owner > 1)
    snprintf(why, TLS_WHY_BYTES,
             "the key belongs to certificate %d in %s: put the node's certificate first, and the CA "
             "certificates after it",
             owner, certificates->file);
  else if (openssl->SSL_CTX_use_PrivateKey(identity->context, key) != 1)
    snprintf(why, TLS_WHY_BYTES, "OpenSSL rejects the key in %s: %s", given->file, openssl_reason());
  else
    is_taken = true;
  openssl->EVP_PKEY_free(key);
  openssl->BIO_free(bio);
  return is_taken;
}

struct tls_identity *tls_identity_new(const struct tls_text *certificates, const struct tls_text *key,
                                      char why[TLS_WHY_BYTES]) {
  if (!openssl_load(why)) return NULL;
  SSL_CTX *context = context_new(openssl->TLS_server_method(), why);
  if (context == NULL) return NULL;
  struct tls_identity *identity = memory_zalloc(sizeof *identity);
  identity->context = context;
  openssl->ERR_clear_error();
  openssl->SSL_CTX_set_alpn_select_cb(identity->context, choose_protocol, NULL);
  openssl->SHA256((const uint8_t *)certificates->text.at, certificates->text.n, identity->texts_hash[0]);
  openssl->SHA256((const uint8_t *)key->text.at, key->text.n, identity->texts_hash[1]);
  const bool is_whole =
      take_certificates(identity, certificates, why) && take_key(identity, key, certificates, why);
  openssl->ERR_clear_error();
  if (is_whole) return identity;
  tls_identity_free(identity);
  return NULL;
}

void tls_identity_free(struct tls_identity *identity) {
  if (identity == NULL) return;
  openssl->SSL_CTX_free(identity->context); /* it counts the connections that have it */
  free(identity);
}

bool tls_identity_equal(const struct tls_identity *a, const struct tls_identity *b) {
  return memcmp(a->texts_hash, b->texts_hash, sizeof a->texts_hash) == 0 && a->until == b->until;
}

int64_t tls_identity_from(const struct tls_identity *identity) {
  return identity->from;
}

int64_t tls_identity_until(const struct tls_identity *identity) {
  return identity->until;
}

/* Certificates name hosts as texts or as addresses (RFC 6125, RFC 5280 4.2.1.6). */
bool host_is_address(const char *host) {
  uint8_t address[sizeof(struct in6_addr)];
  return inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
}

bool tls_identity_is_for(const struct tls_identity *identity, const char *host) {
  X509 *certificate = openssl->SSL_CTX_get0_certificate(identity->context);
  /* Beside subjectAltName, clients ignore the common name. */
  const unsigned flags = identity->has_names ? X509_CHECK_FLAG_NEVER_CHECK_SUBJECT : 0;
  return host_is_address(host) ? openssl->X509_check_ip_asc(certificate, host, 0) == 1
                               : openssl->X509_check_host(certificate, host, strlen(host), flags, NULL) == 1;
}

/* ---- A client's ---- */

/* Trusts the system's root certificates, or those that SSL_CERT_FILE and SSL_CERT_DIR name. */
static int trust_system(SSL_CTX *context) {
#ifdef CORACLE_STATIC
  /* A system's own OpenSSL knows where they are. The linked one knows only /etc/ssl/cert.pem and
   * /etc/ssl/certs/. */
  static const char *const bundles[] = {
      "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
      "/etc/pki/tls/certs/ca-bundle.crt",                  /* their older releases, Amazon Linux */
      "/etc/ssl/ca-bundle.pem",                            /* SUSE */
  };
  for (size_t i = 0; i < sizeof bundles / sizeof *bundles && getenv("SSL_CERT_FILE") == NULL; i++)
    if (openssl->SSL_CTX_load_verify_file(context, bundles[i]) == 1) break;
  openssl->ERR_clear_error();
#endif
  return openssl->SSL_CTX_set_default_verify_paths(context);
}

struct tls_authorities *tls_authorities_new(const char *file, char why[TLS_WHY_BYTES]) {
  if (!openssl_load(why)) return NULL;
  if (file != NULL && access(file, R_OK) != 0) { /* of this the library says "system lib" */
    snprintf(why, TLS_WHY_BYTES, "cannot read CA certificates in %s: %s", file, strerror(errno));
    return NULL;
  }
  SSL_CTX *context = context_new(openssl->TLS_client_method(), why);
  if (context == NULL) return NULL;
  openssl->ERR_clear_error();
  openssl->SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
  if ((file != NULL ? openssl->SSL_CTX_load_verify_file(context, file) : trust_system(context)) != 1) {
    snprintf(why, TLS_WHY_BYTES, "cannot read CA certificates in %s: %s",
             file != NULL ? file : "the system's trust store", openssl_reason());
    openssl->SSL_CTX_free(context);
    return NULL;
  }
  struct tls_authorities *authorities = memory_zalloc(sizeof *authorities);
  authorities->context = context;
  return authorities;
}

void tls_authorities_free(struct tls_authorities *authorities) {
  if (authorities == NULL) return;
  openssl->SSL_CTX_free(authorities->context);
  free(authorities);
}
