/* Loads OpenSSL at run time. Linked, it would take memory in every process, of which most speak no TLS.
 * Only the static program has it linked, since that program can load nothing. */
#include "tls/internal.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

const struct openssl *openssl;

static struct openssl functions;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static char failure[TLS_WHY_BYTES];

#ifdef CORACLE_STATIC

static bool find_functions(void) {
#define X(name) functions.name = name;
  OPENSSL_FUNCTIONS(X)
#undef X
  return true;
}

#else

/* The version whose headers the program was built with. It brings libcrypto along, in which dlsym() looks
 * too. */
#define VERSION OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)
static const char library[] = "libssl.so." VERSION;

static bool find(void *handle, const char *name, void *function) {
  void *found = dlsym(handle, name);
  if (found == NULL)
    snprintf(failure, sizeof failure,
             "TLS needs OpenSSL " VERSION ", and %s here lacks %s(): install Debian's libssl" VERSION,
             library, name);
  memcpy(function, &found, sizeof found); /* ISO C has no cast from an object's pointer to a function's */
  return found != NULL;
}

static bool find_functions(void) {
  void *handle = dlopen(library, RTLD_NOW | RTLD_LOCAL);
  if (handle == NULL) {
    snprintf(failure, sizeof failure,
             "TLS needs OpenSSL " VERSION
             ", which is not installed here (%s): install Debian's libssl" VERSION,
             library);
    return false;
  }
#define X(name)                                                                                              \
  if (!find(handle, #name, &functions.name)) return false;
  OPENSSL_FUNCTIONS(X)
#undef X
  return true;
}

#endif

static void load(void) {
  if (!find_functions()) return;
  /* Threads may be busy with it when the process ends, so nothing is released then. The static program's
   * OpenSSL reads a configuration only on request, since the host's is written for the host's own version. */
  const uint64_t configures = getenv("OPENSSL_CONF") != NULL ? OPENSSL_INIT_LOAD_CONFIG : 0;
  if (functions.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT | configures, NULL) == 1)
    functions.method = functions.BIO_meth_new(BIO_TYPE_SOURCE_SINK, "coracle");
  if (functions.method == NULL) {
    snprintf(failure, sizeof failure, "cannot initialize OpenSSL: see its configuration file, openssl.cnf");
    return;
  }
  connection_set_method(&functions, functions.method);
  openssl = &functions;
}

bool openssl_load(char why[TLS_WHY_BYTES]) {
  pthread_once(&once, load);
  if (openssl == NULL) memcpy(why, failure, sizeof failure);
  return openssl != NULL;
}

const char *openssl_reason(void) {
  const char *reason = openssl->ERR_reason_error_string(openssl->ERR_peek_last_error());
  return reason != NULL ? reason : "no reason given";
}
