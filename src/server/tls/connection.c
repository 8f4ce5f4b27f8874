/* Handshakes, and what comes and goes behind them. OpenSSL reads from the bytes that have just come, and
 * writes to the bytes that are about to leave, so it keeps no buffers of its own beside a record's. */
#include "tls/internal.h"

#include "base/memory.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdlib.h>

enum { RECORD_BYTES_MAX = 16 * 1024 }; /* of what one record has in it */

struct tls {
  SSL *ssl; /* owned */
  enum tls_state state;
  bool is_client, sends_no_more;
  const char *why;   /* static */
  struct slice in;   /* during a call: what has come, and was not read yet */
  struct bytes *out; /* during a call: the caller's */
};

/* ---- What OpenSSL reads and writes ---- */

static int read_some(BIO *bio, char *to, int n) {
  struct tls *tls = openssl->BIO_get_data(bio);
  openssl->BIO_clear_flags(bio, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
  if (tls->in.n == 0) {
    openssl->BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY);
    return -1;
  }
  const size_t taken = smaller_of(tls->in.n, (size_t)n);
  memcpy(to, tls->in.at, taken);
  tls->in.at += taken;
  tls->in.n -= taken;
  return (int)taken;
}

static int write_all(BIO *bio, const char *data, int n) {
  struct tls *tls = openssl->BIO_get_data(bio);
  openssl->BIO_clear_flags(bio, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
  bytes_append(tls->out, data, (size_t)n);
  return n;
}

static long control(BIO *bio, int command, long number, void *pointer) {
  (void)bio, (void)number, (void)pointer;
  return command == BIO_CTRL_FLUSH; /* all else does not concern memory */
}

void connection_set_method(const struct openssl *library, BIO_METHOD *method) {
  library->BIO_meth_set_read(method, read_some);
  library->BIO_meth_set_write(method, write_all);
  library->BIO_meth_set_ctrl(method, control);
}

/* ---- Connections ---- */

static struct tls *connection_new(SSL_CTX *context) {
  struct tls *tls = memory_zalloc(sizeof *tls);
  BIO *bio = openssl->BIO_new(openssl->method);
  tls->ssl = openssl->SSL_new(context);
  if (bio == NULL || tls->ssl == NULL) {
    openssl->BIO_free(bio);
    tls->state = TLS_HAS_FAILED;
    tls->why = openssl_reason();
    return tls;
  }
  openssl->BIO_set_data(bio, tls);
  openssl->BIO_set_init(bio, 1);
  openssl->SSL_set_bio(tls->ssl, bio, bio);
  return tls;
}

struct tls *tls_accept(const struct tls_identity *identity) {
  struct tls *tls = connection_new(identity->context);
  if (tls->state != TLS_HAS_FAILED) openssl->SSL_set_accept_state(tls->ssl);
  return tls;
}

struct tls *tls_connect(const struct tls_authorities *authorities, const char *host) {
  struct tls *tls = connection_new(authorities->context);
  uint8_t address[sizeof(struct in6_addr)];
  union {
    const char *given;
    void *wanted;
  } name = {.given = host}; /* OpenSSL copies it, but has no const */
  if (tls->state == TLS_HAS_FAILED) return tls;
  tls->is_client = true;
  openssl->SSL_set_connect_state(tls->ssl);
  if (inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1) {
    openssl->X509_VERIFY_PARAM_set1_ip_asc(openssl->SSL_get0_param(tls->ssl), host);
  } else {
    openssl->X509_VERIFY_PARAM_set1_host(openssl->SSL_get0_param(tls->ssl), host, 0);
    openssl->SSL_ctrl(tls->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.wanted);
  }
  return tls;
}

void tls_connection_free(struct tls *tls) {
  if (tls == NULL) return;
  openssl->SSL_free(tls->ssl);
  free(tls);
}

enum tls_state tls_state(const struct tls *tls) {
  return tls->state;
}

const char *tls_why(const struct tls *tls) {
  return tls->why;
}

enum tls_distrust tls_distrust(const struct tls *tls) {
  if (!tls->is_client || tls->state != TLS_HAS_FAILED) return TLS_DISTRUSTS_NOTHING;
  switch (openssl->SSL_get_verify_result(tls->ssl)) {
  case X509_V_OK:
    return TLS_DISTRUSTS_NOTHING;
  case X509_V_ERR_HOSTNAME_MISMATCH:
  case X509_V_ERR_IP_ADDRESS_MISMATCH:
    return TLS_DISTRUSTS_NAME;
  case X509_V_ERR_CERT_HAS_EXPIRED:
  case X509_V_ERR_CERT_NOT_YET_VALID:
    return TLS_DISTRUSTS_TIME;
  case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
  case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
  case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
  case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
  case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
  case X509_V_ERR_CERT_SIGNATURE_FAILURE: /* another authority has the same name */
    return TLS_DISTRUSTS_AUTHORITY;
  default:
    return TLS_DISTRUSTS_NOTHING; /* tls_why() tells */
  }
}

/* ---- Input ---- */

/* Notes how a call that has returned `result` leaves the connection. False: there is nothing more to read. */
static bool goes_on(struct tls *tls, int result) {
  if (result > 0) return true;
  const int error = openssl->SSL_get_error(tls->ssl, result);
  if (error == SSL_ERROR_WANT_READ) return false;
  if (error == SSL_ERROR_ZERO_RETURN) {
    tls->state = TLS_HAS_ENDED;
    return false;
  }
  const long verified = openssl->SSL_get_verify_result(tls->ssl);
  tls->state = TLS_HAS_FAILED;
  tls->why = tls->is_client && verified != X509_V_OK ? openssl->X509_verify_cert_error_string(verified)
                                                     : openssl_reason();
  return false;
}

enum tls_state tls_receive(struct tls *tls, const void *data, size_t n, struct bytes *plain,
                           struct bytes *out) {
  tls->in = (struct slice){data, n};
  tls->out = out;
  /* The library keeps errors for each thread, and takes one of another connection for one of this. */
  openssl->ERR_clear_error();
  if (tls->state == TLS_SHAKES_HANDS && goes_on(tls, openssl->SSL_do_handshake(tls->ssl)))
    tls->state = TLS_IS_OPEN;
  while (tls->state == TLS_IS_OPEN) {
    void *to = bytes_reserve(plain, RECORD_BYTES_MAX);
    const int got = openssl->SSL_read(tls->ssl, to, RECORD_BYTES_MAX);
    if (!goes_on(tls, got)) break;
    plain->n += (size_t)got;
  }
  tls->in = (struct slice){0};
  tls->out = NULL;
  return tls->state;
}

/* ---- Output ---- */

void tls_send(struct tls *tls, const void *data, size_t n, struct bytes *out) {
  const char *at = data;
  if (tls->state != TLS_IS_OPEN && tls->state != TLS_HAS_ENDED) return;
  tls->out = out;
  openssl->ERR_clear_error();
  while (n > 0 && !tls->sends_no_more) {
    const int piece = n < INT_MAX ? (int)n : INT_MAX;
    if (openssl->SSL_write(tls->ssl, at, piece) != piece) {
      tls->state = TLS_HAS_FAILED;
      tls->why = openssl_reason();
      break;
    }
    at += piece;
    n -= (size_t)piece;
  }
  tls->out = NULL;
}

void tls_end(struct tls *tls, struct bytes *out) {
  if ((tls->state != TLS_IS_OPEN && tls->state != TLS_HAS_ENDED) || tls->sends_no_more) return;
  tls->out = out;
  tls->sends_no_more = true;
  openssl->ERR_clear_error();
  openssl->SSL_shutdown(tls->ssl);
  tls->out = NULL;
}
