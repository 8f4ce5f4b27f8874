#include "cmd/problems.h"

#include "base/cluster_id.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>

/* The thresholds of alerts.yml. */
enum {
  DISK_FREE_PERCENT_MIN = 10,    /* CoracleDiskFillsUp */
  MEMORY_FREE_PERCENT_MIN = 25,  /* CoracleMemoryShort */
  CERTIFICATE_S_MIN = 7 * 86400, /* CoracleCertificateExpires */
  CERTIFICATE_LIFETIME_PART = 4, /* likewise: a short-lived one may have less, until only this part is left */
  FIRST_BACKUP_MS = 26 * 3600 * 1000, /* CoracleNoBackup */
};

/* ---- One node ---- */

/* Reads a metric that has no labels. A line of help comes before it, so it never begins the text. */
static struct cluster_number metric_of(const struct survey_node *node, const char *name) {
  char key[64];
  snprintf(key, sizeof key, "\n%s ", name);
  const char *line = node->path_status == 200 ? strstr(node->path_text, key) : NULL;
  return (struct cluster_number){line != NULL, line != NULL ? strtoull(line + strlen(key), NULL, 10) : 0};
}

static bool reports(const struct survey_node *node, const char *name, const char *code) {
  for (size_t i = 0; i < node->view.findings_n; i++) {
    const struct cluster_finding *finding = &node->view.findings[i];
    if (strcmp(finding->code, code) == 0 && strcmp(finding->node, name) == 0) return true;
  }
  return false;
}

static bool is_below(struct cluster_number part, struct cluster_number whole, unsigned percent) {
  return part.known && whole.known && (double)part.n * 100 < (double)whole.n * percent;
}

/* A node's own findings begin at other thresholds. Where it has one, that has the better advice. */
static void check_space(const struct survey_node *node, const char *name, struct bytes *out) {
  const struct cluster_number disk = metric_of(node, "coracle_disk_size_bytes"),
                              free_disk = metric_of(node, "coracle_disk_free_bytes"),
                              memory = metric_of(node, "coracle_memory_limit_bytes"),
                              free_memory = metric_of(node, "coracle_memory_free_bytes");
  if (is_below(free_disk, disk, DISK_FREE_PERCENT_MIN) && !reports(node, name, "disk_nearly_full") &&
      !reports(node, name, "disk_full"))
    bytes_printf(out,
                 "Node %s has only %" PRIu64 " of %" PRIu64
                 " MiB free on its disk. Free some disk space on that node.\n",
                 name, free_disk.n >> 20, disk.n >> 20);
  if (is_below(free_memory, memory, MEMORY_FREE_PERCENT_MIN) && !reports(node, name, "memory_nearly_full"))
    bytes_printf(out,
                 "Node %s has only %" PRIu64 " of %" PRIu64
                 " MiB of memory left. Give the process more memory, or delete documents.\n",
                 name, free_memory.n >> 20, memory.n >> 20);
}

static void check_certificate(const struct survey_node *node, const char *name, struct bytes *out) {
  const struct cluster_number left_s = metric_of(node, "coracle_certificate_expires_in_seconds"),
                              lifetime_s = metric_of(node, "coracle_certificate_lifetime_seconds");
  char left[CLUSTER_TEXT_SPAN_MAX];
  if (!left_s.known || left_s.n >= CERTIFICATE_S_MIN) return;
  if (lifetime_s.known && left_s.n > lifetime_s.n / CERTIFICATE_LIFETIME_PART) return;
  cluster_text_span(left_s.n * 1000, left);
  bytes_printf(
      out,
      "The certificate of node %s %s%s. Overwrite its file with a new certificate; the node loads it "
      "within a minute.\n",
      name, left_s.n > 0 ? "expires in " : "has expired", left_s.n > 0 ? left : "");
}

/* ---- The cluster ---- */

/* A first node that was given no size waits for others, and may rightly stay alone. */
static void check_failover(const struct health *health, struct bytes *out) {
  const struct cluster_view *view = health->view;
  const struct cluster_finding *too_few = cluster_view_finding(view, "too_few_voters");
  const bool is_forming = too_few != NULL && !too_few->is_warning;
  if (health->verdict == HEALTH_NO_WRITES || health->may_fail > 0 || view->size.n < 3 || is_forming) return;
  bytes_printf(out,
               "Writes stop if one more voter fails, although the cluster's size is %" PRIu64
               ". Restart no working node until 'coracle status' says that one may fail.\n",
               view->size.n);
}

/* The leader's finding about a standby becomes a warning only after a minute. */
static void check_standbys(const struct cluster_view *view, struct bytes *out) {
  for (size_t i = 0; i < view->findings_n; i++) {
    const struct cluster_finding *finding = &view->findings[i];
    if (strcmp(finding->code, "standby_behind") == 0 && !finding->is_warning)
      bytes_printf(out, "%s\n", finding->text);
  }
}

/* The cluster's id has the time of its founding. The first release's ids are random instead, and mostly seem
 * to lie in the future; then the node's uptime must do. */
static uint64_t cluster_age_ms(const struct cluster_view *view, uint64_t wall_ms) {
  uint8_t id[CLUSTER_ID_BYTES];
  size_t n;
  if (sodium_hex2bin(id, sizeof id, view->cluster_id, strlen(view->cluster_id), NULL, &n, NULL) != 0 ||
      n != sizeof id || cluster_id_created_ms(id) > wall_ms)
    return view->uptime_ms.n;
  return wall_ms - cluster_id_created_ms(id);
}

/* Nodes report only a backup that has grown old. The first one is overdue when the cluster is that old. */
static void check_first_backup(const struct survey *survey, const struct cluster_view *view, uint64_t wall_ms,
                               struct bytes *out) {
  bool has_documents = false;
  for (size_t i = 0; i < view->members_n; i++) {
    const struct survey_node *node = survey_find(survey, view->members[i].id);
    if (node == NULL) continue;
    if (node->view.backup_age_s.known) return;
    has_documents |= metric_of(node, "coracle_documents").n > 0;
  }
  if (has_documents && cluster_age_ms(view, wall_ms) > FIRST_BACKUP_MS)
    bytes_append_string(out,
                        "The cluster has documents, but no backup. Run 'coracle backup FILE' now. For "
                        "nightly ones, run 'systemctl enable --now coracle-backup.timer' on one host.\n");
}

/* ---- Clocks ---- */

enum { CLOCK_DIFFERENCE_MS_MAX = 2 * 60 * 1000 };

static int compare_offsets(const void *a, const void *b) {
  const int64_t first = *(const int64_t *)a, second = *(const int64_t *)b;
  return (first > second) - (first < second);
}

/* Returns how far the median of the members' clocks is ahead of this host's. This host may be wrong too, so
 * its clock only breaks a tie, and judges a single node. */
static int64_t median_clock_ms(const struct survey *survey, const struct cluster_view *view) {
  int64_t offsets[SURVEY_NODES_MAX + 1];
  size_t n = 0;
  for (size_t i = 0; i < view->members_n && n < SURVEY_NODES_MAX; i++) {
    const struct survey_node *node = survey_find(survey, view->members[i].id);
    if (node != NULL && node->tells_time) offsets[n++] = node->clock_ahead_ms;
  }
  if (n < 2) return 0;

  if (n % 2 == 0) offsets[n++] = 0;
  qsort(offsets, n, sizeof *offsets, compare_offsets);
  return offsets[n / 2];
}

/* Any voter may become the leader, and a standby may be recovered, so every member's clock counts. */
static void check_clocks(const struct survey *survey, const struct cluster_view *view, struct bytes *out) {
  const int64_t median_ms = median_clock_ms(survey, view);
  for (size_t i = 0; i < view->members_n; i++) {
    const struct survey_node *node = survey_find(survey, view->members[i].id);
    if (node == NULL || !node->tells_time) continue;
    const int64_t ahead_ms = node->clock_ahead_ms - median_ms;
    if (llabs(ahead_ms) < CLOCK_DIFFERENCE_MS_MAX) continue;

    /* The span is cut to whole units. The added seconds keep five hours from being shown as four. */
    char span[CLUSTER_TEXT_SPAN_MAX];
    cluster_text_span((uint64_t)llabs(ahead_ms) + 10000, span);
    bytes_printf(out,
                 "The clock of node %s is %s %s %s. A leader with a wrong clock stores wrong timestamps. "
                 "Synchronize the hosts' clocks, as with 'timedatectl set-ntp true'.\n",
                 view->members[i].name, span, ahead_ms > 0 ? "ahead of" : "behind",
                 llabs(median_ms) < CLOCK_DIFFERENCE_MS_MAX ? "this host's" : "the other nodes' clocks");
  }
}

/* ---- All together ---- */

void problems_list(const struct survey *survey, const struct health *health, uint64_t wall_ms,
                   struct bytes *out) {
  const struct cluster_view *view = health->view;
  if (view == NULL) {
    bytes_append_string(out, "The cluster cannot be checked, because no node tells its state.\n");
    bytes_append_slice(out, slice_of_bytes(&health->notes));
    return;
  }
  if (health->verdict == HEALTH_NO_WRITES)
    bytes_printf(out, "The cluster accepts no writes: %.*s\n", (int)health->summary.n,
                 (const char *)health->summary.data);
  check_failover(health, out);
  bytes_append_slice(out, slice_of_bytes(&health->warnings));
  check_standbys(view, out);
  check_first_backup(survey, view, wall_ms, out);
  check_clocks(survey, view, out);

  bool is_denied = false;
  for (size_t i = 0; i < view->members_n; i++) {
    const char *name = view->members[i].name;
    const struct survey_node *node = survey_find(survey, view->members[i].id);
    if (node == NULL) continue;
    if (node->path_status == 200) {
      check_space(node, name, out);
      check_certificate(node, name, out);
    } else if (node->path_status == 401 || node->path_status == 403) {
      is_denied = true;
    } else {
      bytes_printf(out, "The disk, memory and certificate of node %s cannot be checked: %s\n", name,
                   node->path_text);
    }
  }
  if (is_denied)
    bytes_append_string(out,
                        "Disks, memory and certificates cannot be checked without the permission to watch "
                        "all collections. Run 'coracle token add check --may watch', and put the new "
                        "token into CORACLE_TOKEN.\n");
}
