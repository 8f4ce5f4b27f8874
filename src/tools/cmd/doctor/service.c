/* The user that runs the node, and what its systemd unit allows. Root may do more than a node, and a unit
 * less than its user, so neither can be left out. */
#include "cmd/doctor/doctor.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- The unit ---- */

/* "coracle.service", or "coracle@b.service" for the data in /var/lib/coracle/b */
static void name_unit(struct examination *e) {
  static const char folder[] = "/var/lib/coracle/";
  const char *name = e->data_path + sizeof folder - 1;
  const bool is_below = strncmp(e->data_path, folder, sizeof folder - 1) == 0;
  const size_t n =
      is_below ? strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") : 0;
  if (n > 0 && name[n] == '\0' && n < sizeof e->unit_name / 2 && strcmp(name, "main") != 0)
    snprintf(e->unit_name, sizeof e->unit_name, "coracle@%s.service", name);
  else
    snprintf(e->unit_name, sizeof e->unit_name, "coracle.service");
}

static bool is_installed(const char *unit_name) {
  static const char *const folders[] = {"/etc/systemd/system", "/usr/local/lib/systemd/system",
                                        "/usr/lib/systemd/system", "/lib/systemd/system"};
  const bool is_instance = strchr(unit_name, '@') != NULL;
  char path[100];
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
    snprintf(path, sizeof path, "%s/%s", folders[i], is_instance ? "coracle@.service" : "coracle.service");
    if (access(path, F_OK) == 0) return true;
  }
  return false;
}

/* Asks systemd for the unit; e->unit stays NULL if there is none. */
static void read_unit(struct examination *e) {
  char command[200], line[8 * 1024];
  name_unit(e);
  /* The name has no character that a shell would take for anything else. */
  snprintf(command, sizeof command, "systemctl show %s 2>/dev/null", e->unit_name);
  FILE *answer = popen(command, "re");
  if (answer == NULL) return;
  e->unit = json_object();
  while (fgets(line, sizeof line, answer) != NULL) {
    char *equals = strchr(line, '=');
    if (equals == NULL) continue;
    *equals = '\0';
    equals[1 + strcspn(equals + 1, "\n")] = '\0';
    json_object_set_new(e->unit, line, json_string(equals + 1));
  }
  const bool is_answered = pclose(answer) == 0;
  if (!is_answered && is_installed(e->unit_name))
    findings_add(&e->findings, VERDICT_LOOK, "service",
                 "Run this command again on a host where systemd is running.",
                 "%s is installed, but systemd is not running, so the unit's restrictions were not checked",
                 e->unit_name);
  if (is_answered && strcmp(string_field(e->unit, "LoadState"), "loaded") == 0) return;
  json_decref(e->unit);
  e->unit = NULL;
}

/* ---- The user ---- */

void user_name(unsigned long uid, char text[USER_TEXT_MAX]) {
  const struct passwd *user = getpwuid((uid_t)uid);
  if (user != NULL)
    snprintf(text, USER_TEXT_MAX, "%s", user->pw_name);
  else
    snprintf(text, USER_TEXT_MAX, "user %lu", uid);
}

/* Finds the user that the unit names, by name or number; root if it names none. False: there is no such user,
 * and that is reported. */
static bool find_service_user(struct examination *e, uid_t *uid) {
  const char *name = string_field(e->unit, "User");
  char *end;
  const unsigned long number = strtoul(name, &end, 10);
  const struct passwd *user = *end == '\0' ? getpwuid((uid_t)number) : getpwnam(name);
  if (user != NULL)
    *uid = user->pw_uid;
  else
    findings_add(&e->findings, VERDICT_WRONG, "service",
                 "Create the missing user, or set another User= in the systemd unit.",
                 "%s runs as %s, and there is no such user", e->unit_name, name);
  return user != NULL;
}

/* Gives up root's rights for good. */
static bool become(uid_t uid, gid_t folders_gid) {
  const struct passwd *user = getpwuid(uid);
  const gid_t gid = user != NULL ? user->pw_gid : folders_gid;
  const int groups = user != NULL ? initgroups(user->pw_name, gid) : setgroups(1, &gid);
  return groups == 0 && setgid(gid) == 0 && setuid(uid) == 0;
}

/* Finds out for root which user runs the node, and becomes that user. The unit tells, if the folder is its
 * user's. Else the file `lock` does, which a node makes at its first start. */
static void leave_root(struct examination *e, uid_t service_uid) {
  char name[USER_TEXT_MAX];
  struct stat folder = {0}, lock;
  struct bytes path = {0};
  char *existing = existing_folder(e->data_path);
  bytes_printf(&path, "%s/lock", e->data_path);
  const bool has_run = lstat(bytes_text(&path), &lock) == 0;
  if (stat(existing, &folder) != 0) folder.st_uid = 0;
  bool is_known = true;
  uid_t uid = service_uid; /* root's without a unit */
  if (e->unit == NULL || folder.st_uid != service_uid) {
    if (has_run) uid = lock.st_uid;
    if (uid == 0 || !has_run) is_known = folder.st_uid == 0;
  }
  user_name(is_known ? uid : folder.st_uid, name);
  if (!is_known)
    findings_add(&e->findings, VERDICT_LOOK, "user",
                 has_run ? "If the directory's owner should run the node, give that user all files in the "
                           "directory with chown -R."
                         : "If the directory's owner should run the node, run this command as that user.",
                 "%s belongs to %s, and %s", existing, name,
                 has_run ? "a node has run in that directory as root" : "this command runs as root");
  else if (uid != 0 && !become(uid, folder.st_gid))
    findings_add(
        &e->findings, VERDICT_LOOK, "user", "Run this command as the user who runs the node.",
        "the node runs as %s, but this command cannot switch to that user, so the checks run as root: %s",
        name, strerror(errno));
  else if (uid != 0)
    findings_add(&e->findings, VERDICT_OK, "user", NULL,
                 "the node runs as %s, so the remaining checks run as that user", name);
  free(existing);
  bytes_close(&path);
}

void check_user(struct examination *e) {
  uid_t service_uid = 0;
  if (e->data_path == NULL) return;
  /* The unit always says where its data is, so without that it is another node that is meant. */
  if (e->data_dir != NULL) read_unit(e);
  const bool is_known = e->unit != NULL && find_service_user(e, &service_uid);
  if (geteuid() == 0) leave_root(e, service_uid);
  if (is_known && geteuid() == service_uid) return;
  json_decref(e->unit); /* this user's node is none of the service */
  e->unit = NULL;
}

/* ---- What the unit allows ---- */

enum permission { MAY_WRITE, MAY_WRITE_FOR_NOW, MAY_READ, MAY_NOTHING };

/* The rule for a path is that of the deepest folder above it (systemd.exec(5)); of several for one folder the
 * strictest. */
struct rule {
  size_t depth; /* bytes of the folder's path */
  enum permission permission;
  const char *property;
};

/* Applies a rule to `path` if that is below one of the folders, which have spaces between them. One with a
 * space in its name is quoted. */
static void apply(struct rule *rule, const char *path, const char *property_name, enum permission permission,
                  const char *above, const char *folders) {
  for (const char *at = folders; *at != '\0';) {
    const bool is_quoted = *at == '"';
    const char *begin = at + is_quoted;
    at = begin + strcspn(begin, is_quoted ? "\"" : " ");
    begin += strspn(begin, "-+"); /* "may be missing", "below the unit's root" */
    const char *end = memchr(begin, ':', (size_t)(at - begin)); /* options follow */
    struct bytes folder = {0};
    bytes_printf(&folder, "%s%.*s", above, (int)((end != NULL ? end : at) - begin), begin);
    char *real = realpath(bytes_text(&folder), NULL);
    const char *known = real != NULL ? real : bytes_text(&folder);
    size_t depth = strlen(known);
    while (depth > 0 && known[depth - 1] == '/') depth--;
    const bool is_above = strncmp(path, known, depth) == 0 && (path[depth] == '/' || path[depth] == '\0');
    if (is_above && (depth > rule->depth || (depth == rule->depth && permission > rule->permission)))
      *rule = (struct rule){depth, permission, property_name};
    free(real);
    bytes_close(&folder);
    at += strspn(at, "\" ");
  }
}

static struct rule find_rule(const struct examination *e, const char *path) {
  static const char homes[] = "/home /root /run/user";
  static const struct {
    const char *property, *value; /* NULL: the value has the folders */
    enum permission permission;
    const char *folders; /* or the folder that they are in */
  } rules[] = {
      {"ProtectSystem", "strict", MAY_READ, "/"},
      {"ProtectSystem", "strict", MAY_WRITE, "/proc /sys /dev /home /root /run/user"},
      {"ProtectSystem", "full", MAY_READ, "/usr /boot /efi /etc"},
      {"ProtectSystem", "yes", MAY_READ, "/usr /boot /efi"},
      {"ProtectHome", "yes", MAY_NOTHING, homes},
      {"ProtectHome", "read-only", MAY_READ, homes},
      {"ProtectHome", "tmpfs", MAY_WRITE_FOR_NOW, homes},
      {"PrivateTmp", "yes", MAY_WRITE_FOR_NOW, "/tmp /var/tmp"},
      {"PrivateTmp", "disconnected", MAY_WRITE_FOR_NOW, "/tmp /var/tmp"},
      {"TemporaryFileSystem", NULL, MAY_WRITE_FOR_NOW, ""},
      {"RuntimeDirectory", NULL, MAY_WRITE_FOR_NOW, "/run/"},
      {"StateDirectory", NULL, MAY_WRITE, "/var/lib/"},
      {"CacheDirectory", NULL, MAY_WRITE, "/var/cache/"},
      {"LogsDirectory", NULL, MAY_WRITE, "/var/log/"},
      {"ReadWritePaths", NULL, MAY_WRITE, ""},
      {"ReadOnlyPaths", NULL, MAY_READ, ""},
      {"InaccessiblePaths", NULL, MAY_NOTHING, ""},
  };
  struct rule rule = {0};
  for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
    const char *value = string_field(e->unit, rules[i].property);
    if (rules[i].value == NULL)
      apply(&rule, path, rules[i].property, rules[i].permission, rules[i].folders, value);
    else if (strcmp(value, rules[i].value) == 0)
      apply(&rule, path, rules[i].property, rules[i].permission, "", rules[i].folders);
  }
  return rule;
}

/* The path without symbolic links, as far as it exists. The caller's to free. */
static char *real_path(const char *path) {
  char *folder = existing_folder(path), *real = realpath(folder, NULL);
  const char *rest = path + (strncmp(path, folder, strlen(folder)) == 0 ? strlen(folder) : strlen(path));
  struct bytes whole = {0};
  bytes_printf(&whole, "%s%s%s", real != NULL ? real : folder, *rest != '\0' && *rest != '/' ? "/" : "",
               rest);
  free(folder);
  free(real);
  return bytes_text(&whole);
}

/* The ports were tried as the user of this command, and root may bind all of them. */
static void check_low_port(struct examination *e, const struct place *place) {
  const int port = atoi(place->port);
  char first_free[16] = "1024";
  FILE *file = fopen("/proc/sys/net/ipv4/ip_unprivileged_port_start", "re");
  if (file != NULL) {
    (void)!fgets(first_free, sizeof first_free, file);
    fclose(file);
  }
  if (port == 0 || port >= atoi(first_free)) return;
  if (strstr(string_field(e->unit, "CapabilityBoundingSet"), "cap_net_bind_service") != NULL &&
      (geteuid() == 0 ||
       strstr(string_field(e->unit, "AmbientCapabilities"), "cap_net_bind_service") != NULL))
    return;
  findings_add(&e->findings, VERDICT_WRONG, "service",
               "Use a port of 1024 or higher, or give the unit CAP_NET_BIND_SERVICE in both "
               "AmbientCapabilities= and CapabilityBoundingSet=.",
               "%s keeps a node from binding %s %s", e->unit_name, place->option, place->text);
}

void check_service(struct examination *e) {
  static const char *const others[] = {"RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths"};
  if (e->unit == NULL) return;
  check_low_port(e, e->election);
  check_low_port(e, e->http);
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    if (*string_field(e->unit, others[i]) == '\0') continue;
    findings_add(&e->findings, VERDICT_LOOK, "service", NULL,
                 "%s has %s=%s, so the node may see a different file system than this command does; the "
                 "node's file access was not checked",
                 e->unit_name, others[i], string_field(e->unit, others[i]));
    return;
  }

  char *data = real_path(e->data_path);
  const struct rule rule = find_rule(e, data);
  const char *value = rule.property != NULL ? string_field(e->unit, rule.property) : "";
  if (rule.permission == MAY_WRITE) {
    findings_add(&e->findings, VERDICT_OK, "service", NULL, "%s lets a node write in %s", e->unit_name, data);
  } else if (rule.permission == MAY_WRITE_FOR_NOW) {
    findings_add(&e->findings, VERDICT_WRONG, "service", "Give another --data-dir.",
                 "%s discards the contents of %s when the service stops, because the unit has %s=%s",
                 e->unit_name, data, rule.property, value);
  } else {
    char remedy[TEXT_BYTES_MAX];
    snprintf(remedy, sizeof remedy,
             "As root, run 'systemctl edit %s' and add the two lines [Service] and ReadWritePaths=%s; then "
             "restart the service.",
             e->unit_name, data);
    findings_add(&e->findings, VERDICT_WRONG, "service",
                 rule.permission == MAY_READ ? remedy : "Give another --data-dir.",
                 "%s keeps a node from %s %s, because the unit has %s=%s", e->unit_name,
                 rule.permission == MAY_READ ? "writing in" : "seeing", data, rule.property, value);
  }
  free(data);

  const char *const files[][2] = {{"the secret file", e->secret_file},
                                  {"the certificate", e->tls_cert},
                                  {"the certificate's key", e->tls_key}};
  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    char *file = files[i][1] != NULL ? real_path(files[i][1]) : NULL;
    const struct rule its = file != NULL ? find_rule(e, file) : (struct rule){0};
    /* The service gets an empty folder in place of one that it forgets, but for its RuntimeDirectory=. */
    if (its.permission == MAY_NOTHING ||
        (its.permission == MAY_WRITE_FOR_NOW && strcmp(its.property, "RuntimeDirectory") != 0))
      findings_add(&e->findings, VERDICT_WRONG, "service", "Move the file to /etc/coracle.",
                   "%s keeps a node from seeing %s %s", e->unit_name, files[i][0], file);
    free(file);
  }
}

uint64_t service_memory_max(const struct examination *e, uint64_t own) {
  static const char *const limits[] = {"MemoryMax", "MemoryHigh", "LimitDATASoft", "LimitASSoft"};
  if (e->unit == NULL) return own;
  uint64_t lowest = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE), n;
  for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
    if (slice_to_u64(slice_of(string_field(e->unit, limits[i])), &n)) lowest = smaller_of(lowest, n);
  return lowest;
}

uint64_t service_files_max(const struct examination *e, uint64_t own) {
  const char *limit = string_field(e->unit, "LimitNOFILE");
  uint64_t n;
  if (strcmp(limit, "infinity") == 0) return UINT64_MAX;
  return slice_to_u64(slice_of(limit), &n) ? n : own;
}
