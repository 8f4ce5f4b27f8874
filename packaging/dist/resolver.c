/* musl's resolver fails for some names that the host's other programs resolve, so the static program's
 * messages say why. The linker's --wrap sends the calls of gai_strerror() here. */
#include <netdb.h>

__typeof__(gai_strerror) __real_gai_strerror, __wrap_gai_strerror;

const char *__wrap_gai_strerror(int error) {
  if (error != EAI_NONAME && error != EAI_NODATA) return __real_gai_strerror(error);
  return "Name not known (the static program adds no search domain to a name with a dot, and trusts the name "
         "server that answers first: give the full name, or put it into /etc/hosts)";
}
