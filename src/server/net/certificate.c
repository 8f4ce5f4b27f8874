/* The certificate that clients of the HTTP port see. Its files are read at the start, once a minute, and at
 * SIGHUP, so that a renewed one is used without a restart. A pair that clients would refuse changes nothing.
 * With --tls-authority, each look issues a certificate, which is used if its period or its authority is new.
 *
 * A host may get its address after the node has started, as with slow DHCP. So an issued certificate is also
 * used if it adds an address, at SIGHUP and in the first minutes. Later addresses wait for the next period,
 * since a host with containers gets new ones all the time.
 *
 * Files may take long to read, so another thread does it while the loop runs. */
#include "net/internal.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum {
  LOOK_MS = 60000,
  EARLY_MS = 10 * 60 * 1000, /* after the start, in which the host's new addresses are certified */
  EARLY_LOOK_MS = 3000,
  TOLD_AGAIN_S = 24 * 60 * 60,
};

struct certificate {
  const char *file, *key_file; /* the caller's */
  const char *host;            /* by which clients reach the node; the caller's; NULL: not known */
  bool is_issued;              /* `file` is an authority */
  struct tls_identity *identity;
  uv_timer_t timer;
  uint64_t
      early_until_ms; /* by the loop's clock; 0: that time is over, or the certificate has no addresses */

  /* A look at the files that is under way. */
  bool is_looking, is_asked; /* `is_asked`: by SIGHUP, so the log has an answer in any case */
  bool is_outdated;          /* a SIGHUP came meanwhile, so the files may have changed behind this look */
  bool wants_addresses;      /* a new address is a reason for a new certificate */
  struct tls_identity *found;
  char why[TLS_WHY_BYTES];

  char told[TLS_WHY_BYTES]; /* what the log last said against the files */
  int64_t expiry_told;      /* when it last told of the end, in seconds since 1970; 0: never */
};

/* ---- What the log says ---- */

static int64_t now_s(void) {
  return (int64_t)(shell_wall_ms() / 1000);
}

/* Warns once a day when a tenth of the certificate's time is left. */
static void tell_expiry(struct shell *shell) {
  struct certificate *c = shell->certificate;
  const int64_t now = now_s(), until = tls_identity_until(c->identity);
  if (until - now > (until - tls_identity_from(c->identity)) / 10) return;
  if (c->expiry_told != 0 && now < c->expiry_told + TOLD_AGAIN_S) return;
  c->expiry_told = now;
  if (until > now)
    log_printf(&shell->log, NODE_LOG_WARN, "certificate %s expires on %s: renew it", c->file,
               TLS_DATE(until));
  else
    log_printf(&shell->log, NODE_LOG_ERROR,
               "certificate %s expired on %s, so clients reject this node: renew it", c->file,
               TLS_DATE(until));
}

static void take(struct shell *shell, struct tls_identity *identity, const char *verb) {
  struct certificate *c = shell->certificate;
  tls_identity_free(c->identity);
  c->identity = identity;
  c->expiry_told = 0;
  shell->measures.certificate_until_s = (uint64_t)tls_identity_until(identity);
  shell->measures.certificate_life_s = (uint64_t)(tls_identity_until(identity) - tls_identity_from(identity));
  const char *date = TLS_DATE(tls_identity_until(identity));
  if (c->is_issued)
    log_printf(&shell->log, NODE_LOG_INFO, "issued a certificate from %s: valid until %s", c->file, date);
  else
    log_printf(&shell->log, NODE_LOG_INFO, "certificate %s %s: valid until %s", c->file, verb, date);
  if (c->host != NULL && !tls_identity_is_for(identity, c->host))
    log_printf(&shell->log, NODE_LOG_WARN,
               "certificate %s is not valid for this node's host name %s, so clients reject it: get a "
               "certificate for that name, or set --advertise to a name in the certificate",
               c->file, c->host);
  const struct tls_flaw *flaw = tls_identity_flaw(identity, now_s());
  if (flaw != NULL)
    log_printf(&shell->log, NODE_LOG_WARN, "certificate %s %s. %s", c->file, flaw->what, flaw->remedy);
  tell_expiry(shell);
}

/* ---- Looking again ---- */

static struct tls_identity *load(struct certificate *c) {
  if (c->is_issued) return tls_identity_issue_from_file(c->file, c->host, now_s(), c->why);
  return tls_identity_read(c->file, c->key_file, c->why);
}

/* Returns true if the certificate in use serves as well as the one that a look has found. */
static bool is_unchanged(const struct certificate *c, const struct tls_identity *found) {
  if (!tls_identity_equal(found, c->identity)) return false;
  return !c->wants_addresses || !tls_identity_adds_name(found, c->identity);
}

static void look(void *shell) {
  struct certificate *c = ((struct shell *)shell)->certificate;
  c->why[0] = '\0';
  c->found = load(c);
  /* The loop replaces c->identity only after this look. */
  if (c->found == NULL || is_unchanged(c, c->found) ||
      tls_identity_may_replace(c->found, c->identity, c->file, c->host, now_s(), c->why))
    return;
  tls_identity_free(c->found);
  c->found = NULL;
}

static void on_looked(void *argument) {
  struct shell *shell = argument;
  struct certificate *c = shell->certificate;
  struct tls_identity *found = c->found;
  const bool is_asked = c->is_asked;
  c->found = NULL;
  c->is_looking = false;
  c->is_asked = false;
  if (shell->exiting) {
    tls_identity_free(found);
    return;
  }
  if (c->is_outdated) {
    c->is_outdated = false;
    tls_identity_free(found);
    certificate_look(shell, true);
    return;
  }
  if (found != NULL && is_unchanged(c, found)) {
    if (is_asked) log_printf(&shell->log, NODE_LOG_INFO, "certificate %s is unchanged", c->file);
    c->told[0] = '\0';
  } else if (found != NULL) {
    take(shell, found, "has changed");
    c->told[0] = '\0';
    return;
  }
  tls_identity_free(found);
  if (c->why[0] != '\0' && (is_asked || strcmp(c->why, c->told) != 0)) {
    log_printf(&shell->log, NODE_LOG_ERROR, "cannot reload the certificate, so the old one stays in use: %s",
               c->why);
    memcpy(c->told, c->why, sizeof c->told);
  }
  tell_expiry(shell);
}

void certificate_look(struct shell *shell, bool is_asked) {
  struct certificate *c = shell->certificate;
  if (c == NULL) return;
  c->is_asked = c->is_asked || is_asked;
  c->is_outdated = c->is_outdated || (c->is_looking && is_asked);
  if (c->is_looking) return;
  c->is_looking = true;
  c->wants_addresses = c->is_issued && (c->is_asked || c->early_until_ms != 0);
  const int error = job_start(&shell->loop, look, on_looked, shell);
  if (error == 0) return;
  snprintf(c->why, sizeof c->why,
           "cannot start a thread to read %s (%s): raise the process's memory or task limit", c->file,
           uv_strerror(error));
  on_looked(shell);
}

static void on_timer(uv_timer_t *timer) {
  struct shell *shell = timer->loop->data;
  struct certificate *c = shell->certificate;
  certificate_look(shell, false);
  if (c->early_until_ms != 0 && uv_now(timer->loop) >= c->early_until_ms) {
    c->early_until_ms = 0;
    uv_timer_start(timer, on_timer, LOOK_MS, LOOK_MS);
  }
}

/* ---- Start and end ---- */

int certificate_open(struct shell *shell, const struct serve_options *options, const char *host, char *why,
                     size_t why_bytes) {
  struct certificate *c = memory_zalloc(sizeof *c);
  c->is_issued = options->tls_authority != NULL;
  c->file = c->is_issued ? options->tls_authority : options->tls_cert;
  c->key_file = options->tls_key;
  c->host = host;
  struct tls_identity *identity = load(c);
  if (identity == NULL) {
    snprintf(why, why_bytes, "%s", c->why);
    free(c);
    return CORACLE_EMALFORMED;
  }
  shell->certificate = c;
  take(shell, identity, "is loaded");
  uv_timer_init(&shell->loop, &c->timer);
  const bool has_addresses = c->is_issued && host != NULL;
  const uint64_t look_ms = has_addresses ? EARLY_LOOK_MS : LOOK_MS;
  c->early_until_ms = has_addresses ? uv_now(&shell->loop) + EARLY_MS : 0;
  uv_timer_start(&c->timer, on_timer, look_ms, look_ms);
  return 0;
}

const struct tls_identity *certificate_identity(const struct shell *shell) {
  return shell->certificate != NULL ? shell->certificate->identity : NULL;
}

void certificate_end(struct shell *shell) {
  struct certificate *c = shell->certificate;
  if (c == NULL) return;
  uv_close((uv_handle_t *)&c->timer, NULL);
}

void certificate_free(struct shell *shell) {
  if (shell->certificate == NULL) return;
  tls_identity_free(shell->certificate->identity);
  free(shell->certificate);
}
