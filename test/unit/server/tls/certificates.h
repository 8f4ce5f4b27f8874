/* Certificates for tests, made anew in each run. */
#ifndef CERTIFICATES_H
#define CERTIFICATES_H

#include "base/bytes.h"

/* A certificate with its key, in PEM. It is good for its own authority too. */
struct certificate {
  struct bytes text, key; /* each with a NUL behind it, which does not count */
};

/* For a host, a name or an address, from so many seconds from now until so many. */
struct certificate certificate_make(const char *host, long from_s, long until_s);

/* Any other certificate. It is valid from yesterday on. */
struct certificate_order {
  const char *subject;              /* the common name */
  const char *names;                /* subjectAltName, such as "DNS:db1,IP:::1"; NULL: none */
  const char *usage;                /* extendedKeyUsage; NULL: none */
  const struct certificate *issuer; /* NULL: it signs itself */
  long until_s;                     /* from now; 0: a day */
  const char *curve;                /* of its key; NULL: P-256 */
  unsigned rsa_bits;                /* 0: the key is on that curve */
};
struct certificate certificate_issue(struct certificate_order);
void certificate_close(struct certificate *);

#endif
