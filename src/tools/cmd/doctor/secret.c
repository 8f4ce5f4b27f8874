#include "cmd/doctor/doctor.h"

#include "base/memory.h"
#include "client/client.h"
#include "disk/files.h"
#include "disk/secret.h"
#include "terminal/clock.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

enum {
  WHY_BYTES = 8 * 1024,
  LOOK_MS = 200,
  LOOKS_MS = 3000,  /* a node without a leader calls the others once a second */
  CLOCKS_MAY_S = 2, /* a file's time and the clock differ by less */
};

/* Looks at the node that runs here until it gets another datagram that another secret has sealed. A count
 * from long ago may be of a secret that was changed since. */
static bool gets_unopened(const struct examination *e, const struct survey_node *node) {
  const uint64_t until_ms = clock_now_ms() + (uint64_t)clock_stretch_ms(LOOKS_MS);
  struct client client;
  bool is_more = false;
  const struct client_options options = {node->address.text, e->ca, e->secret_file, CLIENT_TEXT};
  client_open(&client, "doctor", &options);
  while (!is_more && clock_now_ms() < until_ms) {
    struct cluster_view view;
    clock_pause_ms(LOOK_MS);
    is_more = client_request_cluster_view(&client, "GET", "/v1/cluster", NULL, &view) &&
              view.unopened.n > node->view.unopened.n && view.uptime_ms.n >= node->view.uptime_ms.n;
    cluster_view_close(&view);
  }
  client_close(&client);
  return is_more;
}

/* Compares the secret that the node here uses with that of the nodes around it, and with the file. */
static void check_node(struct examination *e, const char *file) {
  const struct survey_node *node = &e->survey.nodes[0];
  struct stat about;
  if (e->survey.n == 0 || node->fault != NULL) return;
  const time_t start = time(NULL) - (time_t)(node->view.uptime_ms.n / 1000);
  if (node->view.uptime_ms.known && stat(file, &about) == 0 && about.st_mtime > start + CLOCKS_MAY_S)
    findings_add(&e->findings, VERDICT_LOOK, "secret",
                 "If the secret has changed, send the node SIGHUP (systemctl reload coracle).",
                 "%s was modified after the node started; the node may still be using the old secret", file);
  if (node->view.unopened.n == 0 || !gets_unopened(e, node)) return;
  const bool has_leader = node->view.leader[0] != '\0';
  findings_add(
      &e->findings, has_leader ? VERDICT_LOOK : VERDICT_WRONG, "secret",
      "Give all hosts the same secret file, and restart the nodes whose file you changed.", "%s",
      has_leader
          ? "the node follows its leader, but also receives messages from a node with a different secret"
          : "the node cannot decrypt the messages of other nodes: they use a different secret");
}

void check_secret(struct examination *e) {
  uint8_t secret[SECRET_FILE_BYTES];
  char why[WHY_BYTES];
  if (e->secret_file == NULL && is_remote(e)) {
    findings_add(
        &e->findings, VERDICT_WRONG, "secret",
        "Create a secret with 'coracle secret generate PATH', copy it to all hosts, and pass --secret-file.",
        "no --secret-file is given, but nodes on several hosts need a shared secret");
    return;
  }
  char *file = e->secret_file != NULL ? memory_strndup(e->secret_file, strlen(e->secret_file))
                                      : files_default_path("XDG_CONFIG_HOME", "/.config", "/secret");
  if (file == NULL) {
    findings_add(&e->findings, VERDICT_WRONG, "secret", "Pass --secret-file, or set HOME.",
                 "cannot locate the secret file: neither XDG_CONFIG_HOME nor HOME is set");
    return;
  }
  const int error = secret_read(file, secret, why, sizeof why);
  explicit_bzero(secret, sizeof secret);
  if (error == 0)
    findings_add(&e->findings, VERDICT_OK, "secret", NULL,
                 "the secret file %s is valid; all nodes need the same secret", file);
  else if (error == CORACLE_ENOTFOUND && e->secret_file == NULL)
    findings_add(&e->findings, VERDICT_OK, "secret", NULL, "the first node to start will create %s", file);
  else
    findings_add(&e->findings, VERDICT_WRONG, "secret", NULL, "%s", why);
  check_node(e, file);
  free(file);
}
