/* Talks to systemd, through systemctl. */
#include "cmd/setup/setup.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

void systemd_read_unit(struct setup *setup, char folder[SETUP_VALUE_MAX]) {
  struct bytes unit = {0};
  snprintf(folder, SETUP_VALUE_MAX, SETUP_FOLDER);
  snprintf(setup->data_dir, sizeof setup->data_dir, "/var/lib/coracle/main");
  FILE *output = popen("systemctl show -p Environment -p EnvironmentFiles coracle.service 2>/dev/null", "re");
  if (output == NULL) return;
  setup_read_all(fileno(output), &unit);
  pclose(output);

  /* Below another prefix than /usr, the unit reads its settings from that prefix. */
  char file[SETUP_VALUE_MAX];
  const char *files = strstr(bytes_text(&unit), "EnvironmentFiles=");
  const char *data = strstr(bytes_text(&unit), "CORACLE_DATA_DIR=");
  setup->has_systemd = files != NULL && sscanf(files, "EnvironmentFiles=%4000[^ \n]", file) == 1;
  if (setup->has_systemd) snprintf(folder, SETUP_VALUE_MAX, "%s", dirname(file));
  if (data != NULL) {
    const bool is_quoted = data > bytes_text(&unit) && data[-1] == '"';
    data = strchr(data, '=') + 1;
    snprintf(setup->data_dir, sizeof setup->data_dir, "%.*s", (int)strcspn(data, is_quoted ? "\"" : " \n"),
             data);
  }
  bytes_close(&unit);
}

bool systemd_has_timer(void) {
  return system("systemctl --quiet is-enabled coracle-backup.timer >&2") == 0;
}

bool systemd_run(const struct setup *setup, const char *arguments) {
  char command[100];
  snprintf(command, sizeof command, "systemctl --quiet %s >&2", arguments);
  return !setup->has_systemd || system(command) == 0 ||
         setup_fail("'systemctl %s' failed: see 'journalctl -u coracle', and then repeat this command",
                    arguments);
}
