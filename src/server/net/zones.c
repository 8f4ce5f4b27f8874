/* Reads the files of time zones for which imports wait (api/zones.h), one at a time, on a thread. */
#include "net/internal.h"

#include "base/memory.h"
#include "disk/zone_file.h"

#include <stdlib.h>

struct zone_reading {
  struct shell *shell; /* not for the thread */
  char *name;          /* owned, since the request may end meanwhile */
  struct bytes file;
};

static void read_file(void *argument) {
  struct zone_reading *reading = argument;
  zone_file_read(reading->name, &reading->file);
}

static void on_read(void *argument) {
  struct zone_reading *reading = argument;
  struct shell *shell = reading->shell;
  if (!shell->exiting) node_deliver_zone(shell->node, reading->name, slice_of_bytes(&reading->file));
  shell_step(shell, (struct node_event){.type = NODE_TICK});
  shell->is_reading_zone = false;
  bytes_close(&reading->file);
  free(reading->name);
  free(reading);
}

void zones_read_wanted(struct shell *shell) {
  if (shell->exiting || shell->is_reading_zone) return;
  const char *name = node_wanted_zone(shell->node);
  if (name == NULL) return;
  struct zone_reading *reading = memory_alloc(sizeof *reading);
  *reading = (struct zone_reading){.shell = shell, .name = memory_strndup(name, strlen(name))};
  shell->is_reading_zone = true;
  if (job_start(&shell->loop, read_file, on_read, reading) == 0) return;
  /* A limit allows no further thread. A short delay of the loop is then better than a failed import. */
  read_file(reading);
  on_read(reading);
}
