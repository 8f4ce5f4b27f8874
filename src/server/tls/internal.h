/* The files of tls/ share this header.
 *
 *   library.c        loads OpenSSL
 *   identity.c       certificates, keys and authorities
 *   identity_read.c  the files of a certificate and its key
 *   authority.c      a cluster's own authority, and the certificates that it issues
 *   flaws.c          why clients would refuse a certificate, or its renewal
 *   connection.c     handshakes, and what comes and goes behind them */
#ifndef CORACLE_TLS_INTERNAL_H
#define CORACLE_TLS_INTERNAL_H

#include "tls/tls.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

/* Each function of the library that this module calls, as `openssl->NAME()`. */
#define OPENSSL_FUNCTIONS(X)                                                                                 \
  X(ASN1_INTEGER_set_uint64)                                                                                 \
  X(ASN1_STRING_get0_data)                                                                                   \
  X(ASN1_STRING_length)                                                                                      \
  X(ASN1_TIME_set)                                                                                           \
  X(ASN1_TIME_to_tm)                                                                                         \
  X(BIO_clear_flags)                                                                                         \
  X(BIO_ctrl)                                                                                                \
  X(BIO_free)                                                                                                \
  X(BIO_get_data)                                                                                            \
  X(BIO_meth_new)                                                                                            \
  X(BIO_meth_set_ctrl)                                                                                       \
  X(BIO_meth_set_read)                                                                                       \
  X(BIO_meth_set_write)                                                                                      \
  X(BIO_new)                                                                                                 \
  X(BIO_new_mem_buf)                                                                                         \
  X(BIO_s_mem)                                                                                               \
  X(BIO_set_data)                                                                                            \
  X(BIO_set_flags)                                                                                           \
  X(BIO_set_init)                                                                                            \
  X(ERR_clear_error)                                                                                         \
  X(ERR_peek_last_error)                                                                                     \
  X(ERR_reason_error_string)                                                                                 \
  X(EVP_PKEY_Q_keygen)                                                                                       \
  X(EVP_PKEY_free)                                                                                           \
  X(GENERAL_NAMES_free)                                                                                      \
  X(OPENSSL_init_ssl)                                                                                        \
  X(OPENSSL_sk_num)                                                                                          \
  X(OPENSSL_sk_value)                                                                                        \
  X(PEM_read_bio_PrivateKey)                                                                                 \
  X(PEM_read_bio_X509)                                                                                       \
  X(PEM_write_bio_PrivateKey)                                                                                \
  X(PEM_write_bio_X509)                                                                                      \
  X(RAND_bytes)                                                                                              \
  X(SHA256)                                                                                                  \
  X(SSL_CTX_ctrl)                                                                                            \
  X(SSL_CTX_free)                                                                                            \
  X(SSL_CTX_get0_certificate)                                                                                \
  X(SSL_CTX_get0_privatekey)                                                                                 \
  X(SSL_CTX_load_verify_file)                                                                                \
  X(SSL_CTX_new)                                                                                             \
  X(SSL_CTX_set_alpn_select_cb)                                                                              \
  X(SSL_CTX_set_cipher_list)                                                                                 \
  X(SSL_CTX_set_default_verify_paths)                                                                        \
  X(SSL_CTX_set_options)                                                                                     \
  X(SSL_CTX_set_verify)                                                                                      \
  X(SSL_CTX_use_PrivateKey)                                                                                  \
  X(SSL_CTX_use_certificate)                                                                                 \
  X(SSL_ctrl)                                                                                                \
  X(SSL_do_handshake)                                                                                        \
  X(SSL_free)                                                                                                \
  X(SSL_get0_param)                                                                                          \
  X(SSL_get_error)                                                                                           \
  X(SSL_get_verify_result)                                                                                   \
  X(SSL_new)                                                                                                 \
  X(SSL_read)                                                                                                \
  X(SSL_set_accept_state)                                                                                    \
  X(SSL_set_bio)                                                                                             \
  X(SSL_set_connect_state)                                                                                   \
  X(SSL_shutdown)                                                                                            \
  X(SSL_write)                                                                                               \
  X(TLS_client_method)                                                                                       \
  X(TLS_server_method)                                                                                       \
  X(X509V3_EXT_nconf_nid)                                                                                    \
  X(X509V3_set_ctx)                                                                                          \
  X(X509_EXTENSION_free)                                                                                     \
  X(X509_NAME_add_entry_by_txt)                                                                              \
  X(X509_STORE_CTX_free)                                                                                     \
  X(X509_STORE_CTX_get_error)                                                                                \
  X(X509_STORE_CTX_init)                                                                                     \
  X(X509_STORE_CTX_new)                                                                                      \
  X(X509_STORE_CTX_set_flags)                                                                                \
  X(X509_STORE_CTX_set_purpose)                                                                              \
  X(X509_STORE_add_cert)                                                                                     \
  X(X509_STORE_free)                                                                                         \
  X(X509_STORE_new)                                                                                          \
  X(X509_VERIFY_PARAM_set1_host)                                                                             \
  X(X509_VERIFY_PARAM_set1_ip_asc)                                                                           \
  X(X509_add_ext)                                                                                            \
  X(X509_check_ca)                                                                                           \
  X(X509_check_host)                                                                                         \
  X(X509_check_ip)                                                                                           \
  X(X509_check_ip_asc)                                                                                       \
  X(X509_check_issued)                                                                                       \
  X(X509_check_private_key)                                                                                  \
  X(X509_check_purpose)                                                                                      \
  X(X509_free)                                                                                               \
  X(X509_get0_notAfter)                                                                                      \
  X(X509_get0_notBefore)                                                                                     \
  X(X509_get_ext_by_NID)                                                                                     \
  X(X509_get_ext_d2i)                                                                                        \
  X(X509_get_extension_flags)                                                                                \
  X(X509_get_serialNumber)                                                                                   \
  X(X509_get_subject_name)                                                                                   \
  X(X509_getm_notAfter)                                                                                      \
  X(X509_getm_notBefore)                                                                                     \
  X(X509_new)                                                                                                \
  X(X509_set_issuer_name)                                                                                    \
  X(X509_set_pubkey)                                                                                         \
  X(X509_set_version)                                                                                        \
  X(X509_sign)                                                                                               \
  X(X509_verify_cert)                                                                                        \
  X(X509_verify_cert_error_string)

struct openssl {
#define X(name) __typeof__(name) *(name);
  OPENSSL_FUNCTIONS(X)
#undef X
  BIO_METHOD *method; /* of connections: connection.c */
};

/* library.c */
extern const struct openssl *openssl; /* NULL: openssl_load() has not succeeded yet */
/* False: `why` is a sentence. */
bool openssl_load(char why[TLS_WHY_BYTES]);
/* Returns the library's last error, as a part of a sentence. */
const char *openssl_reason(void);

/* identity.c */
bool text_contains(struct slice text, const char *part);
bool host_is_address(const char *host);
X509 *next_certificate(BIO *); /* NULL: there is no further one */

/* connection.c */
/* Fills in how connections read and write. */
void connection_set_method(const struct openssl *, BIO_METHOD *);

struct tls_identity {
  SSL_CTX *context; /* owned */
  uint8_t texts_hash[2][SHA256_DIGEST_LENGTH];
  int64_t from, until;
  const struct tls_flaw *issuer_flaw; /* why its authority could not issue a better one; or NULL */
  bool has_names;                     /* in subjectAltName */
  bool has_issuer;            /* the file has the certificate that signed the node's, or that signed itself */
  int64_t intermediate_until; /* when that issuer expires; 0: the file lacks it, or it is a root */
};

struct tls_authorities {
  SSL_CTX *context; /* owned */
};

#endif
