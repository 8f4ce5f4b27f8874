/* Creates a cluster's certificate authority, and issues the certificates of its nodes. Both have the
 * extensions that strict clients demand (RFC 5280, 4.2.1), such as Python from 3.13 on. */
#include "tls/internal.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <net/if.h>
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

/* ---- A node's certificate ---- */

/* Returns X509_V_OK, or why a client that trusts the certificates in `trusted` would reject this one. The
 * dates are left to the warnings about expiry. */
static int verify(X509 *certificate, struct slice trusted) {
  X509_STORE *store = openssl->X509_STORE_new();
  BIO *bio = openssl->BIO_new_mem_buf(trusted.at, (int)trusted.n);
  for (X509 *next; store != NULL && bio != NULL && (next = next_certificate(bio)) != NULL;
       openssl->X509_free(next))
    openssl->X509_STORE_add_cert(store, next);

  /* The whole chain comes first, since its root may have constraints too. But the file may lack the root. */
  static const unsigned long attempts[] = {0, X509_V_FLAG_PARTIAL_CHAIN};
  int result = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT;
  for (size_t i = 0; i < 2 && result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT; i++) {
    X509_STORE_CTX *context = openssl->X509_STORE_CTX_new();
    result = X509_V_ERR_OUT_OF_MEM;
    if (context != NULL && openssl->X509_STORE_CTX_init(context, store, certificate, NULL) == 1) {
      openssl->X509_STORE_CTX_set_flags(context, X509_V_FLAG_NO_CHECK_TIME | attempts[i]);
      openssl->X509_STORE_CTX_set_purpose(context, X509_PURPOSE_SSL_SERVER);
      result =
          openssl->X509_verify_cert(context) == 1 ? X509_V_OK : openssl->X509_STORE_CTX_get_error(context);
    }
    openssl->X509_STORE_CTX_free(context);
  }
  openssl->BIO_free(bio);
  openssl->X509_STORE_free(store);
  openssl->ERR_clear_error();
  return result;
}

struct issuer {
  const struct tls_text *text;
  const struct tls_identity *authority;
  int64_t until; /* of the certificates that it issues now */
};

/* Issues a certificate for `names`, such as "DNS:db1,IP:::1", and verifies it. */
static struct tls_identity *issue_for(const struct issuer *issuer, const char *names,
                                      char why[TLS_WHY_BYTES]) {
  static const struct tls_flaw unverified = {
      "issues certificates that clients reject",
      "Use an authority whose name constraints and key usages allow a server of this node's name."};
  const struct certificate_request request = {
      .title = "Coracle node",
      .from = (time_t)(issuer->until - NODE_LIFE_S),
      .until = (time_t)issuer->until,
      .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                     {NID_key_usage, "critical,digitalSignature"},
                     {NID_ext_key_usage, "serverAuth"},
                     {NID_subject_key_identifier, "hash"},
                     {NID_authority_key_identifier, "keyid,issuer"},
                     {NID_subject_alt_name, names}},
  };
  struct tls_identity *identity = NULL;
  struct bytes pem = {0};
  if (issue(&request, issuer->authority, &pem, why)) {
    tls_copy_certificates(issuer->text->text, &pem); /* the authority may be an intermediate one */
    const struct tls_text issued = {issuer->text->file, slice_of_bytes(&pem)};
    identity = tls_identity_new(&issued, &issued, why);
    explicit_bzero(pem.data, pem.n);
  }
  bytes_close(&pem);
  if (identity == NULL) return NULL;

  if (verify(openssl->SSL_CTX_get0_certificate(identity->context), issuer->text->text) != X509_V_OK)
    identity->issuer_flaw = &unverified;
  return identity;
}

/* Appends those of `names` that the authority may certify. One name that its constraints exclude would make
 * clients reject the certificate for all. */
static void select_permitted(const struct issuer *issuer, const char *names, struct bytes *out) {
  char why[TLS_WHY_BYTES];
  struct bytes copy = {0};
  bytes_append_string(&copy, names);
  for (char *rest = bytes_text(&copy), *name; (name = strsep(&rest, ",")) != NULL;) {
    struct tls_identity *trial = issue_for(issuer, name, why);
    if (trial != NULL && trial->issuer_flaw == NULL) bytes_printf(out, "%s%s", out->n > 0 ? "," : "", name);
    tls_identity_free(trial);
  }
  bytes_close(&copy);
}

/* Appends ",IP:ADDRESS" for each address at which other hosts may reach this one. */
static void append_own_addresses(struct bytes *names) {
  enum { ADDRESSES_MAX = 16 };
  struct ifaddrs *interfaces;
  size_t n = 0;
  if (getifaddrs(&interfaces) != 0) return;
  for (const struct ifaddrs *i = interfaces; i != NULL && n < ADDRESSES_MAX; i = i->ifa_next) {
    char text[INET6_ADDRSTRLEN];
    if (i->ifa_addr == NULL || (i->ifa_flags & IFF_LOOPBACK) != 0) continue;
    const struct sockaddr_in *ip4 = (const void *)i->ifa_addr;
    const struct sockaddr_in6 *ip6 = (const void *)i->ifa_addr;
    if (i->ifa_addr->sa_family == AF_INET)
      inet_ntop(AF_INET, &ip4->sin_addr, text, sizeof text);
    else if (i->ifa_addr->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&ip6->sin6_addr))
      inet_ntop(AF_INET6, &ip6->sin6_addr, text, sizeof text);
    else
      continue;
    bytes_printf(names, ",IP:%s", text);
    n++;
  }
  freeifaddrs(interfaces);
}

struct tls_identity *tls_identity_issue(const struct tls_text *text, const char *host, int64_t now,
                                        char why[TLS_WHY_BYTES]) {
  static const struct tls_flaw excludes_host = {
      "has name constraints that exclude this node's host name",
      "Set --advertise to a name that the authority permits, or use another authority."};
  struct tls_identity *authority = load_authority(text, why);
  if (authority == NULL) return NULL;
  struct bytes names = {0}, permitted = {0};
  if (host != NULL) bytes_printf(&names, "%s:%s,", host_is_address(host) ? "IP" : "DNS", host);
  /* nginx verifies all nodes of an upstream by one name, so they share the name "coracle". */
  bytes_append_string(&names, "DNS:coracle,DNS:localhost,IP:127.0.0.1,IP:::1");
  if (host != NULL) append_own_addresses(&names);

  /* The dates depend only on the current period, so they are right again after any jump of the clock. The
   * certificate ends with its authority at the latest, so the warnings about its expiry cover both. */
  struct issuer issuer = {text, authority, now - now % RENEWAL_S - CLOCK_SKEW_S + NODE_LIFE_S};
  if (issuer.until > authority->until) issuer.until = authority->until;
  struct tls_identity *identity = issue_for(&issuer, bytes_text(&names), why);
  /* If clients would reject that certificate, it is issued again with only the names that the authority
   * permits. */
  if (identity != NULL && identity->issuer_flaw != NULL)
    select_permitted(&issuer, bytes_text(&names), &permitted);
  if (permitted.n > 0) {
    tls_identity_free(identity);
    identity = issue_for(&issuer, bytes_text(&permitted), why);
    if (identity != NULL && host != NULL && !tls_identity_is_for(identity, host))
      identity->issuer_flaw = &excludes_host;
  }
  /* Each certificate has a new key. It differs from the last one only if its authority or its host does.
   * The addresses do not count, since those of containers come and go: see tls_identity_adds_name(). */
  if (identity != NULL) {
    const char *name = host != NULL ? host : "";
    memcpy(identity->texts_hash[0], authority->texts_hash[0], sizeof identity->texts_hash[0]);
    openssl->SHA256((const uint8_t *)name, strlen(name), identity->texts_hash[1]);
  }
  bytes_close(&permitted);
  bytes_close(&names);
  tls_identity_free(authority);
  return identity;
}
