/* Loads libsqlite3 at run time, so that it takes no memory in a node. The static program can load nothing,
 * and has it linked. */
#include "cmd/sqlite/library.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <string.h>

struct sqlite_functions sqlite;

#ifdef CORACLE_STATIC

const char *sqlite_load(void) {
#define X(name) sqlite.name = sqlite3_##name;
  LIBSQLITE_FUNCTIONS(X)
#undef X
  return NULL;
}

#else

enum { VERSION_MIN = 3037000 }; /* PRAGMA table_list tells shadow tables from ordinary ones */

static bool find(void *handle, const char *name, void *function) {
  void *found = dlsym(handle, name);
  memcpy(function, &found, sizeof found); /* ISO C has no cast from an object's pointer to a function's */
  return found != NULL;
}

const char *sqlite_load(void) {
  void *handle = dlopen("libsqlite3.so.0", RTLD_NOW | RTLD_LOCAL);
  if (handle == NULL)
    return "a SQLite database needs libsqlite3.so.0, which cannot be loaded. Install Debian's "
           "package libsqlite3-0";
  bool has_all = true;
#define X(name) has_all &= find(handle, "sqlite3_" #name, &sqlite.name);
  LIBSQLITE_FUNCTIONS(X)
#undef X
  if (has_all && sqlite.libversion_number() >= VERSION_MIN) return NULL;
  return "this host's libsqlite3 is older than 3.37. Upgrade it, or use Coracle's static program";
}

#endif
