/* TLS without a socket: bytes of one side go in, bytes for both sides come out. By OpenSSL, which is loaded
 * when the first certificate or list of authorities is read, so a process that has neither has nothing of it.
 *
 *     struct tls *tls = tls_accept(identity);
 *     state = tls_receive(tls, data, n, &plain, &out); // `plain` is from the other side, `out` is for it
 *     tls_send(tls, answer, answer_n, &out);
 *     tls_end(tls, &out);                              // before the connection is closed
 *
 * All functions are for any thread, but each connection is for one at a time. */
#ifndef CORACLE_TLS_TLS_H
#define CORACLE_TLS_TLS_H

#include "base/bytes.h"
#include "base/calendar.h"

enum {
  TLS_FIRST_BYTE = 0x16, /* of each connection that speaks TLS; no HTTP request begins with it */
  TLS_WHY_BYTES = 5000,  /* for one sentence, with a path in it */
};

/* ---- Certificates ---- */

/* A certificate, those of the authorities between it and a root, and its key. */
struct tls_identity;
/* A text in PEM, and the name of the file that it is from. */
struct tls_text {
  const char *file;
  struct slice text;
};
/* The node's own certificate comes first in its text. The key may be in the same one. NULL: `why` is a
 * sentence that names the file and the remedy. */
struct tls_identity *tls_identity_new(const struct tls_text *certificates, const struct tls_text *key,
                                      char why[TLS_WHY_BYTES]);
/* The same of files. `key_file` is NULL: the key is in `file`. Others than the key's owner and a group must
 * not know it, as with the secret file (disk/secret.h). */
struct tls_identity *tls_identity_read(const char *file, const char *key_file, char why[TLS_WHY_BYTES]);
/* Connections that were made with it may go on. NULL is fine. */
void tls_identity_free(struct tls_identity *);
/* Both were made of the same texts, or were issued by the same authority for the same period. */
bool tls_identity_equal(const struct tls_identity *, const struct tls_identity *);
/* Returns true if `renewed` has a host name or an IP address for which `current` is not valid. */
bool tls_identity_adds_name(const struct tls_identity *renewed, const struct tls_identity *current);
/* Seconds since 1970, between which the certificate is good. */
int64_t tls_identity_from(const struct tls_identity *);
int64_t tls_identity_until(const struct tls_identity *);
/* Writes such a time for people. The text lives until the end of the enclosing block. */
#define TLS_DATE(seconds) UTC_TEXT(1000 * (seconds), "YYYY-MM-DD hh:mm UTC")
/* Clients that ask for this host, a name or an IP address, accept the certificate. */
bool tls_identity_is_for(const struct tls_identity *, const char *host);

/* A reason why clients refuse a certificate, other than its dates and the hosts that it is for. */
struct tls_flaw {
  const char *what;   /* continues a sentence that begins with the file's name */
  const char *remedy; /* a sentence */
};
/* Returns a static flaw, or NULL. `now` is in seconds since 1970. It takes as long as a handshake. */
const struct tls_flaw *tls_identity_flaw(const struct tls_identity *, int64_t now);
/* False: clients would refuse the renewed certificate, which is from `file`, and are better off with the
 * current one; `why` is a sentence. They reach the node by `host`; NULL: not known. */
bool tls_identity_may_replace(const struct tls_identity *renewed, const struct tls_identity *current,
                              const char *file, const char *host, int64_t now, char why[TLS_WHY_BYTES]);

/* The authorities that a client trusts. */
struct tls_authorities;
/* `file` has them in PEM; NULL: those of the system. NULL: `why` is a sentence. */
struct tls_authorities *tls_authorities_new(const char *file, char why[TLS_WHY_BYTES]);
void tls_authorities_free(struct tls_authorities *); /* NULL is fine */

/* ---- A cluster's own authority: one text in PEM, with its certificate and its key ---- */

/* Appends a new authority. `now` is in seconds since 1970. On failure, `why` is a sentence. */
bool tls_authority_create(int64_t now, struct bytes *out, char why[TLS_WHY_BYTES]);
/* Appends the certificates of a text in PEM, without its keys. */
void tls_copy_certificates(struct slice pem, struct bytes *out);
/* Issues a certificate with a new key, for loopback and for `host`, a valid name, an IP address or NULL. With
 * a `host`, it is also for this machine's addresses. It leaves out the names that the authority may not
 * certify; tls_identity_flaw() says if clients would still reject it. It is valid for 90 days, and a new
 * period begins every 30. Returns NULL with a sentence in `why` on failure.
 */
struct tls_identity *tls_identity_issue(const struct tls_text *authority, const char *host, int64_t now,
                                        char why[TLS_WHY_BYTES]);
/* Does the same with the authority in a file, which must be as private as a key file. */
struct tls_identity *tls_identity_issue_from_file(const char *file, const char *host, int64_t now,
                                                  char why[TLS_WHY_BYTES]);

/* ---- Connections ---- */

struct tls;
/* If OpenSSL cannot make a connection, its state is TLS_HAS_FAILED from the beginning. */
struct tls *tls_accept(const struct tls_identity *);
/* The server has to prove that it is this host, a name or an IP address. The handshake begins with the first
 * tls_receive(), which may be of no bytes. */
struct tls *tls_connect(const struct tls_authorities *, const char *host);
void tls_connection_free(struct tls *); /* NULL is fine */

enum tls_state {
  TLS_SHAKES_HANDS, /* nothing can be sent yet */
  TLS_IS_OPEN,
  TLS_HAS_ENDED,  /* the other side will say no more; it may still listen */
  TLS_HAS_FAILED, /* tls_why() tells why; `out` tells it to the other side */
};
/* Takes all that has come. Appends what the other side says, and what it is to get for that. */
enum tls_state tls_receive(struct tls *, const void *data, size_t n, struct bytes *plain, struct bytes *out);
enum tls_state tls_state(const struct tls *);
/* A part of a sentence, such as "certificate has expired". */
const char *tls_why(const struct tls *);
/* Whether a client's connection has failed since it does not trust the server's certificate. */
enum tls_distrust {
  TLS_DISTRUSTS_NOTHING,   /* the reason is another one */
  TLS_DISTRUSTS_AUTHORITY, /* it is from none of the client's authorities */
  TLS_DISTRUSTS_NAME,      /* it is for other hosts */
  TLS_DISTRUSTS_TIME,      /* it has expired, or is not valid yet */
};
enum tls_distrust tls_distrust(const struct tls *);

/* Appends the data, sealed. Nothing, if the connection is not open. */
void tls_send(struct tls *, const void *data, size_t n, struct bytes *out);
/* Says that no more will come. Without it the other side could not tell an end from an attack. */
void tls_end(struct tls *, struct bytes *out);

#endif
