/* Detects certificates that OpenSSL loads but clients would reject. A server does not know which CAs its
 * clients trust, so a renewed certificate is compared with the current one, which clients have accepted. */
#include "tls/internal.h"

#include <stdio.h>

/* ---- One certificate ---- */

/* Tries an in-memory handshake with a client that does not verify certificates. */
static bool can_shake_hands(const struct tls_identity *identity) {
  enum { FLIGHTS_MAX = 4 }; /* handshake round trips */
  const struct tls_authorities anybody = {openssl->SSL_CTX_new(openssl->TLS_client_method())};
  if (anybody.context == NULL) return true; /* this failure is not the certificate's fault */
  struct tls *client = tls_connect(&anybody, "localhost"), *server = tls_accept(identity);
  struct bytes to_server = {0}, to_client = {0}, plain = {0};
  for (int i = 0; i < FLIGHTS_MAX && tls_state(server) == TLS_SHAKES_HANDS; i++) {
    to_server.n = 0;
    tls_receive(client, to_client.data, to_client.n, &plain, &to_server);
    to_client.n = 0;
    tls_receive(server, to_server.data, to_server.n, &plain, &to_client);
  }
  const bool is_open = tls_state(server) == TLS_IS_OPEN;
  bytes_close(&to_server);
  bytes_close(&to_client);
  bytes_close(&plain);
  tls_connection_free(client);
  tls_connection_free(server);
  openssl->SSL_CTX_free(anybody.context);
  return is_open;
}

static X509 *certificate_of(const struct tls_identity *identity) {
  return openssl->SSL_CTX_get0_certificate(identity->context);
}

/* Returns a flaw that makes every client reject the certificate, or NULL. */
static const struct tls_flaw *fatal_flaw(const struct tls_identity *identity, int64_t now) {
  static const struct tls_flaw
      purpose = {"is not a server certificate",
                 "Get a certificate with extendedKeyUsage=serverAuth; a CA certificate does not work."},
      issuer = {"has an intermediate CA certificate that has expired",
                "In the certificate file, replace the expired CA certificate with the current one, after the "
                "node's certificate."},
      handshake = {"has a key type that fails the TLS handshake",
                   "Get a certificate with an RSA or a P-256 key, and check openssl.cnf."};
  if (identity->issuer_flaw != NULL) return identity->issuer_flaw;
  if (openssl->X509_check_purpose(certificate_of(identity), X509_PURPOSE_SSL_SERVER, 0) != 1) return &purpose;
  if (identity->intermediate_until != 0 && identity->intermediate_until <= now) return &issuer;
  return can_shake_hands(identity) ? NULL : &handshake;
}

/* Without subjectAltName, curl falls back on the common name, but browsers and Go do not. */
static const struct tls_flaw no_names = {"has no subjectAltName, which most clients require",
                                         "Get a certificate with the node's name in subjectAltName."};

const struct tls_flaw *tls_identity_flaw(const struct tls_identity *identity, int64_t now) {
  const struct tls_flaw *flaw = fatal_flaw(identity, now);
  return flaw != NULL || identity->has_names ? flaw : &no_names;
}

/* ---- A renewal ---- */

struct coverage {
  size_t covered_n, missing_n;
};

/* Counts the host names and IP addresses of `other` for which `identity` is valid, and is not. */
static struct coverage compare_names(const struct tls_identity *identity, const struct tls_identity *other) {
  GENERAL_NAMES *names = openssl->X509_get_ext_d2i(certificate_of(other), NID_subject_alt_name, NULL, NULL);
  const OPENSSL_STACK *stack = (const OPENSSL_STACK *)names;
  struct coverage coverage = {0};
  for (int i = 0; i < openssl->OPENSSL_sk_num(stack); i++) {
    const GENERAL_NAME *name = openssl->OPENSSL_sk_value(stack, i);
    if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
    const ASN1_STRING *value = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
    const unsigned char *at = openssl->ASN1_STRING_get0_data(value);
    const size_t n = (size_t)openssl->ASN1_STRING_length(value);
    const bool covers = name->type == GEN_DNS
                            ? openssl->X509_check_host(certificate_of(identity), (const char *)at, n,
                                                       X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1
                            : openssl->X509_check_ip(certificate_of(identity), at, n, 0) == 1;
    coverage.covered_n += covers;
    coverage.missing_n += !covers;
  }
  openssl->GENERAL_NAMES_free(names);
  return coverage;
}

static bool covers_a_name(const struct tls_identity *identity, const struct tls_identity *other) {
  return compare_names(identity, other).covered_n > 0;
}

bool tls_identity_adds_name(const struct tls_identity *renewed, const struct tls_identity *current) {
  return compare_names(current, renewed).missing_n > 0;
}

bool tls_identity_may_replace(const struct tls_identity *renewed, const struct tls_identity *current,
                              const char *file, const char *host, int64_t now, char why[TLS_WHY_BYTES]) {
  static const char restart[] = "or restart the node to use the new certificate anyway";
  if (renewed->until <= now) {
    snprintf(why, TLS_WHY_BYTES, "certificate %s has expired on %s: renew it", file,
             TLS_DATE(renewed->until));
    return false;
  }
  if (renewed->from > now) {
    snprintf(why, TLS_WHY_BYTES,
             "certificate %s is not valid before %s: install the certificate after that date, or correct "
             "this host's clock",
             file, TLS_DATE(renewed->from));
    return false;
  }
  /* If clients already reject the current certificate, replacing it cannot make things worse. */
  if (current->until <= now || current->from > now || fatal_flaw(current, now) != NULL) return true;

  /* The current certificate works, so the new one must not lack anything that clients may rely on. */
  const bool was_for_host = host != NULL && tls_identity_is_for(current, host),
             is_for_host = host != NULL && tls_identity_is_for(renewed, host);
  const struct tls_flaw *flaw = tls_identity_flaw(renewed, now);
  if (flaw != NULL && (flaw != &no_names || current->has_names))
    snprintf(why, TLS_WHY_BYTES, "%s %s. %s", file, flaw->what, flaw->remedy);
  else if (was_for_host && !is_for_host)
    snprintf(why, TLS_WHY_BYTES,
             "certificate %s is not valid for %s, this node's advertised host: get a certificate with that "
             "name, %s",
             file, host, restart);
  else if (current->has_names && !is_for_host && !covers_a_name(renewed, current) &&
           !covers_a_name(current, renewed))
    snprintf(
        why, TLS_WHY_BYTES,
        "%s has none of the host names of the certificate in use: get a certificate with those names, %s",
        file, restart);
  else if (current->intermediate_until != 0 && !renewed->has_issuer)
    snprintf(why, TLS_WHY_BYTES,
             "%s lacks the intermediate CA certificate, which the previous file had: use the full chain "
             "(fullchain.pem), %s",
             file, restart);
  else
    return true;
  return false;
}
