#include "disk/zone_file.h"

#include <stdio.h>

void zone_file_read_path(const char *path, struct bytes *out) {
  enum { ZONE_FILE_BYTES_MAX = 16 * 1024 };
  FILE *file = fopen(path, "rbe");
  if (file == NULL) return;
  const size_t n = fread(bytes_reserve(out, ZONE_FILE_BYTES_MAX), 1, ZONE_FILE_BYTES_MAX, file);
  out->n += n;
  fclose(file);
}

void zone_file_read(const char *name, struct bytes *out) {
  static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-";
  /* The names of zones begin with a capital. "localtime" would differ from node to node. A name
   * has no dot, so it cannot leave the database. */
  if (*name < 'A' || *name > 'Z' || name[strspn(name, allowed)] != '\0') return;
  struct bytes path = {0};
  bytes_printf(&path, ZONE_FOLDER "/%s", name);
  zone_file_read_path(bytes_text(&path), out);
  bytes_close(&path);
}
