/* `coracle doctor` checks here the TLS certificate and key that the node would use for HTTPS. */
#include "cmd/doctor/doctor.h"

#include "tls/tls.h"

#include <time.h>

/* Reports whether a loaded certificate is valid now, expires soon, and matches the node's host name. */
static void report_certificate(struct examination *e, const struct tls_identity *identity) {
  static const char check[] = "certificate";
  const struct place *reached = e->advertise != NULL ? e->advertise : e->http;
  const int64_t now = time(NULL), from = tls_identity_from(identity), until = tls_identity_until(identity);
  const struct tls_flaw *flaw = tls_identity_flaw(identity, now);
  if (until <= now)
    findings_add(&e->findings, VERDICT_WRONG, check,
                 "Renew the certificate: the node reloads it within a minute.",
                 "%s expired on %s, so clients will reject the node", e->tls_cert, TLS_DATE(until));
  else if (from > now)
    findings_add(&e->findings, VERDICT_WRONG, check, "Check the clock of this host.",
                 "%s is not valid before %s, so clients will reject the node", e->tls_cert, TLS_DATE(from));
  else if (flaw != NULL)
    findings_add(&e->findings, VERDICT_WRONG, check, flaw->remedy, "%s %s", e->tls_cert, flaw->what);
  else if (until - now < (until - from) / 10)
    findings_add(&e->findings, VERDICT_LOOK, check,
                 "Renew the certificate: the node reloads it within a minute.", "%s expires on %s",
                 e->tls_cert, TLS_DATE(until));
  else if (e->is_authority)
    findings_add(&e->findings, VERDICT_OK, check, NULL, "the node can issue its certificate from %s",
                 e->tls_cert);
  else
    findings_add(&e->findings, VERDICT_OK, check, NULL, "%s is valid until %s, and matches its key",
                 e->tls_cert, TLS_DATE(until));
  if (!e->is_authority && place_is_for_others(reached) && !tls_identity_is_for(identity, reached->host))
    findings_add(&e->findings, VERDICT_WRONG, check,
                 "Get a certificate for the node's advertised host name, or pass --advertise with a name "
                 "from the certificate.",
                 "%s is not valid for %s, the name by which others reach this node (%s), so clients will "
                 "reject the node",
                 e->tls_cert, reached->host, reached->option);
}

void check_certificate(struct examination *e) {
  char why[TLS_WHY_BYTES];
  if (e->tls_cert == NULL && e->tls_key != NULL)
    findings_add(&e->findings, VERDICT_WRONG, "certificate", "Pass --tls-cert, too.",
                 "--tls-key %s is given without a certificate", e->tls_key);
  if (e->tls_cert == NULL) return;
  struct tls_identity *identity = e->is_authority
                                      ? tls_identity_issue_from_file(e->tls_cert, NULL, time(NULL), why)
                                      : tls_identity_read(e->tls_cert, e->tls_key, why);
  if (identity != NULL)
    report_certificate(e, identity);
  else
    findings_add(&e->findings, VERDICT_WRONG, "certificate", NULL, "%s", why);
  tls_identity_free(identity);
}
