#include "console/console.h"

#include <assert.h>

/* Of the endings that CMakeLists.txt looks for. */
static const char *type_of(const char *name) {
  static const struct {
    const char *ending, *type;
  } types[] = {
      {".html", "text/html; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".svg", "image/svg+xml"},
  };
  const char *ending = strrchr(name, '.');
  size_t i = 0;
  while (i < sizeof types / sizeof *types && strcmp(ending, types[i].ending) != 0) i++;
  assert(i < sizeof types / sizeof *types);
  return types[i].type;
}

bool console_file(struct slice name, struct console_file *file) {
  for (size_t i = 0; i < console_embedded_n; i++) {
    const struct console_embedded_file *e = &console_embedded[i];
    if (!slice_is(name, e->name)) continue;
    *file = (struct console_file){{(const char *)e->at, *e->n}, type_of(e->name), e->hash};
    return true;
  }
  return false;
}
