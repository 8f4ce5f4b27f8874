/* Goal: a renewal that clients would refuse does not replace a certificate that they accept, and every other
 * renewal does. Method: pairs of certificates below a root and its intermediate authorities. */
#include "certificates.h"
#include "tls/tls.h"

#include <time.h>

#include "unit.h"

/* A node's certificate, and the authority's that follows it in the file. */
struct chain {
  struct certificate_order order;
  const struct certificate *behind; /* NULL: none */
};

static struct tls_identity *identity_of(struct chain chain) {
  char why[TLS_WHY_BYTES];
  chain.order.subject = "db1";
  struct certificate own = certificate_issue(chain.order);
  if (chain.behind != NULL) bytes_append_slice(&own.text, slice_of_bytes(&chain.behind->text));
  const struct tls_text text = {"tls.pem", slice_of_bytes(&own.text)},
                        key = {"key", slice_of_bytes(&own.key)};
  struct tls_identity *identity = tls_identity_new(&text, &key, why);
  if (identity == NULL) fail_msg("%s", why);
  certificate_close(&own);
  return identity;
}

TEST(the_better_one_stays) {
  struct certificate root = certificate_issue((struct certificate_order){.subject = "root"}),
                     first = certificate_issue((struct certificate_order){.subject = "1", .issuer = &root}),
                     second = certificate_issue((struct certificate_order){.subject = "2", .issuer = &root}),
                     over = certificate_issue(
                         (struct certificate_order){.subject = "3", .issuer = &root, .until_s = -60});
  const char *db1 = "DNS:db1";
  const struct chain plain = {.order = {.names = db1, .issuer = &root}},
                     full = {{.names = db1, .issuer = &first}, &first},
                     nameless = {.order = {.issuer = &root}},
                     of_db2 = {.order = {.names = "DNS:db2,DNS:all"}},
                     of_both = {.order = {.names = "DNS:db1,DNS:all"}},
                     of_clients = {.order = {.names = db1, .usage = "clientAuth"}},
                     expired = {.order = {.names = db1, .until_s = -60}},
                     wildcard = {.order = {.names = "DNS:*.example.org"}},
                     below = {.order = {.names = "DNS:db1.example.org"}},
                     address = {.order = {.names = "IP:127.0.0.1"}};
  const struct {
    struct chain current, renewed;
    const char *host, *why; /* `why` is NULL: the renewal is taken */
  } cases[] = {
      {plain, plain, "db1", NULL},
      {plain, full, "db1", NULL},
      {plain, {.order = {.names = db1, .usage = "serverAuth"}}, "db1", NULL},
      {plain, expired, "db1", "has expired on"},
      {plain, of_clients, "db1", "is not a server certificate"},
      {plain, nameless, "db1", "has no subjectAltName"},
      {plain, {.order = {.names = db1, .curve = "secp256k1"}}, "db1", "fails the TLS handshake"},
      {of_both, of_db2, "db1", "is not valid for db1"},
      {of_both, plain, "db1", NULL},
      {plain, of_db2, NULL, "has none of the host names"},
      {address, plain, NULL, "has none of the host names"},
      {address, address, NULL, NULL},
      {wildcard, wildcard, NULL, NULL},
      {wildcard, below, NULL, NULL},
      {below, wildcard, NULL, NULL},
      {full, {{.names = db1, .issuer = &second}, &second}, "db1", NULL},
      {full, {{.names = db1, .issuer = &root}, &root}, "db1", NULL},
      {{{.names = db1, .issuer = &root}, &root}, plain, "db1", NULL},
      {full, {.order = {.names = db1, .issuer = &first}}, "db1", "lacks the intermediate"},
      {full, {{.names = db1, .issuer = &second}, &first}, "db1", "lacks the intermediate"},
      {full, {{.names = db1, .issuer = &over}, &over}, "db1", "intermediate CA certificate that has expired"},
      /* The current one is no better. */
      {nameless, nameless, "db1", NULL},
      {of_db2, plain, "db1", NULL},
      {of_db2, of_db2, "db1", NULL},
      {expired, nameless, "db1", NULL},
      {of_clients, nameless, "db1", NULL},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct tls_identity *current = identity_of(cases[i].current), *renewed = identity_of(cases[i].renewed);
    char why[TLS_WHY_BYTES] = "";
    const bool may = tls_identity_may_replace(renewed, current, "tls.pem", cases[i].host, time(NULL), why);
    if (cases[i].why == NULL ? !may : may || strstr(why, cases[i].why) == NULL)
      fail_msg("case %zu: %s", i, may ? "taken" : why);
    tls_identity_free(current);
    tls_identity_free(renewed);
  }
  certificate_close(&root);
  certificate_close(&first);
  certificate_close(&second);
  certificate_close(&over);
}
