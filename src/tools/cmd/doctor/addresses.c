#include "cmd/doctor/doctor.h"

#include <arpa/inet.h>
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum { LISTENS = 0x0a /* TCP_LISTEN in /proc/net/tcp */, PRIVILEGED = 1024 };

/* ---- An address ---- */

bool place_read(struct place *place, const char *option, const char *text, size_t n, bool needs_port) {
  struct http_url parsed;
  char url[sizeof "http://" + HTTP_URL_AUTHORITY_MAX];
  *place = (struct place){.option = option};
  if (n >= sizeof place->text) return false;
  memcpy(place->text, text, n);
  place->text[n] = '\0';
  const bool has_any_port = n > 2 && strcmp(place->text + n - 2, ":0") == 0;
  snprintf(url, sizeof url, "http://%.*s", (int)(has_any_port ? n - 2 : n), place->text);
  if (http_url_parse(url, &parsed) != 0 || parsed.target.n > 0) return false;
  memcpy(place->host, parsed.host, sizeof place->host);
  /* A URL without a port means port 80, but an address without one has none. */
  const char *colon = strrchr(parsed.authority, ':');
  if (has_any_port)
    snprintf(place->port, sizeof place->port, "0");
  else if (colon != NULL && strcmp(colon + 1, parsed.port) == 0)
    memcpy(place->port, parsed.port, sizeof place->port);
  /* 'coracle serve' reads it like this, whatever address this host has first for the name. */
  if (strcmp(place->host, "localhost") == 0) snprintf(place->host, sizeof place->host, "127.0.0.1");
  return place->port[0] != '\0' || !needs_port;
}

static bool is_name(const struct place *place) {
  struct in6_addr ip;
  return inet_pton(AF_INET, place->host, &ip) != 1 && inet_pton(AF_INET6, place->host, &ip) != 1;
}

static void *resolve(void *argument) {
  struct place *place = argument;
  const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
  place->error = getaddrinfo(place->host, place->port[0] != '\0' ? place->port : NULL, &hints, &place->found);
  if (place->found != NULL) place->address = sockaddr_to_address(place->found->ai_addr);
  return NULL;
}

void places_resolve(struct place *places, size_t n) {
  pthread_t threads[PLACES_MAX];
  bool is_started[PLACES_MAX];
  assert(n <= PLACES_MAX);
  for (size_t i = 0; i < n; i++) {
    is_started[i] = is_name(&places[i]) && pthread_create(&threads[i], NULL, resolve, &places[i]) == 0;
    if (!is_started[i]) resolve(&places[i]);
  }
  for (size_t i = 0; i < n; i++)
    if (is_started[i]) pthread_join(threads[i], NULL);
}

static bool is_loopback(const struct place *place) {
  return address_is_loopback(&place->address);
}

static bool is_wildcard(const struct place *place) {
  return place->found != NULL && address_is_wildcard(&place->address);
}

/* "192.0.2.1" of the first address that was found, or "?" */
static const char *place_ip(const struct place *place, char text[NI_MAXHOST]) {
  if (place->found == NULL || getnameinfo(place->found->ai_addr, place->found->ai_addrlen, text, NI_MAXHOST,
                                          NULL, 0, NI_NUMERICHOST) != 0)
    snprintf(text, NI_MAXHOST, "?");
  return text;
}

bool place_is_for_others(const struct place *place) {
  return is_name(place) || !(is_loopback(place) || is_wildcard(place));
}

bool is_remote(const struct examination *e) {
  return is_name(e->election) || !is_loopback(e->election);
}

/* Whether other hosts are named: all names of a test on one host may be loopback addresses. */
static bool is_across_hosts(const struct examination *e) {
  for (size_t i = 0; i <= e->peers_n; i++) {
    const struct place *place = i < e->peers_n ? &e->peers[i] : e->election;
    if (place->found != NULL && !is_loopback(place) && !is_wildcard(place)) return true;
  }
  return false;
}

/* Whether the name is this host's own: by that of its election address, or of --advertise. */
static bool is_own_name(const struct examination *e, const struct place *place) {
  return strcasecmp(place->host, e->election->host) == 0 ||
         (e->advertise != NULL && strcasecmp(place->host, e->advertise->host) == 0);
}

/* ---- Names and rules ---- */

void check_names(struct examination *e) {
  for (size_t i = 0; i < e->places_n; i++) {
    const struct place *place = &e->places[i];
    char ip[NI_MAXHOST];
    if (!is_name(place)) continue;
    const bool is_own = e->peers_n > 0 && place != e->http && is_own_name(e, place);
    if (place->error != 0 && is_own)
      findings_add(&e->findings, VERDICT_LOOK, "name",
                   "Add the name to /etc/hosts if clients run on this host too.",
                   "%s %s: this host cannot resolve its own name %s (the node works without it): %s",
                   place->option, place->text, place->host, gai_strerror(place->error));
    else if (place->error != 0)
      findings_add(&e->findings, VERDICT_WRONG, "name",
                   "Put the name into DNS or /etc/hosts, or give the IP address.",
                   "%s %s: cannot resolve the name %s: %s", place->option, place->text, place->host,
                   gai_strerror(place->error));
    else if (is_loopback(place) && is_own)
      /* As on Debian. A node with --peers binds all addresses, and finds its own by the way to the others. */
      findings_add(
          &e->findings, VERDICT_OK, "name", NULL,
          "%s %s: %s is this host's own name and resolves to loopback (%s), so the node gives other hosts "
          "the address of its network interface. That works unless this host is behind NAT",
          place->option, place->text, place->host, place_ip(place, ip));
    else if (is_loopback(place) && is_across_hosts(e) && place != e->http)
      findings_add(
          &e->findings, VERDICT_LOOK, "name",
          "If the name belongs to another host, map the name to that host's IP address in /etc/hosts.",
          "%s %s: %s resolves to the loopback address %s, so the node would look for that peer on this host",
          place->option, place->text, place->host, place_ip(place, ip));
    else
      findings_add(&e->findings, VERDICT_OK, "name", NULL, "%s %s: %s resolves to %s", place->option,
                   place->text, place->host, place_ip(place, ip));
  }
}

void check_nat(struct examination *e, const struct cluster_view *view) {
  const struct place *own = e->advertise;
  if (own == NULL || !is_name(own) || (own->error == 0 && !is_loopback(own)) || !is_across_hosts(e)) return;
  const struct cluster_member *self = cluster_view_member(view, e->survey.nodes[0].view.self);
  if (self != NULL && self->contact != CLUSTER_CONTACT_SILENT) return;
  findings_add(&e->findings, VERDICT_LOOK, "name", NAT_REMEDY,
               "no leader reaches this node, which gives other hosts the address of its network interface "
               "for the name %s",
               own->host);
}

/* 'coracle serve' compares names as written, whatever they stand for on this host. */
static bool is_same(const struct place *a, const struct place *b) {
  char ip[NI_MAXHOST], other[NI_MAXHOST];
  if (strcmp(a->port, b->port) != 0) return false;
  if (is_name(a) || is_name(b)) return strcasecmp(a->host, b->host) == 0;
  return strcmp(place_ip(a, ip), place_ip(b, other)) == 0;
}

static bool is_ip6_alone(const struct place *place) {
  for (const struct addrinfo *found = place->found; found != NULL; found = found->ai_next)
    if (found->ai_family != AF_INET6) return false;
  return place->found != NULL;
}

void check_addresses(struct examination *e) {
  const struct place *reached = e->advertise != NULL ? e->advertise : e->http;
  const size_t wrong = e->findings.counts[VERDICT_WRONG];
  char ip[NI_MAXHOST];
  bool has_own = e->peers_n == 0;
  for (size_t i = 0; i < e->peers_n; i++) has_own = has_own || is_same(&e->peers[i], e->election);
  if (!has_own && !e->is_standby)
    findings_add(&e->findings, VERDICT_WRONG, "addresses",
                 "Give all nodes the same --peers list. On each node, set --election to that node's address, "
                 "exactly as the list spells it.",
                 "--peers does not include this node's own --election %s", e->election->text);
  if (is_wildcard(e->election))
    findings_add(&e->findings, VERDICT_WRONG, "addresses", "Give a specific address of this host.",
                 "--election %s is a wildcard address, which others cannot connect to", e->election->text);
  if (is_wildcard(reached))
    findings_add(&e->findings, VERDICT_WRONG, "addresses", "Pass --advertise with an address of this host.",
                 "%s %s is a wildcard address, which others cannot connect to", reached->option,
                 reached->text);
  else if (is_remote(e) && e->peers_n > 1 && !is_name(reached) && is_loopback(reached))
    findings_add(&e->findings, VERDICT_WRONG, "addresses",
                 "Pass --http or --advertise with an address that the other hosts can reach.",
                 "%s %s is a loopback address, but --peers lists nodes on other hosts", reached->option,
                 reached->text);
  else if (is_remote(e) && e->peers_n > 1 && is_name(e->http) && is_loopback(e->http))
    findings_add(&e->findings, VERDICT_WRONG, "addresses",
                 "Listen on all addresses with --http 0.0.0.0:PORT, and pass the host name with --advertise.",
                 "--http %s resolves to %s on this host, which other hosts cannot reach", e->http->text,
                 place_ip(e->http, ip));
  if (is_wildcard(e->http) && !is_ip6_alone(e->http) && is_ip6_alone(reached))
    findings_add(&e->findings, VERDICT_LOOK, "addresses",
                 "Listen on IPv6 too with --http [::]:PORT, unless a proxy is in front of the node.",
                 "--http %s accepts only IPv4, but %s %s has only an IPv6 address", e->http->text,
                 reached->option, reached->text);
  if (e->peers_n > 0 && e->findings.counts[VERDICT_WRONG] == wrong)
    findings_add(&e->findings, VERDICT_OK, "addresses", NULL, "--peers has %zu addresses, %s", e->peers_n,
                 has_own ? "including this node's" : "and this node is a standby");
}

/* ---- The process that has a port ---- */

/* The kernel tells in /proc which ports are taken. No port is bound to find out: a node that starts at that
 * moment would find its port taken. */
enum protocol { TCP, UDP };

struct holder {
  bool is_taken;
  long pid;         /* 0: another user's process, which only root may know */
  char program[64]; /* any bytes */
};

struct socket_row {
  bool is_ip6;
  uint32_t ip[4]; /* as the kernel has it in memory; IPv4 the first */
  unsigned port, state;
  unsigned long inode;
};

/* Whether the socket and a node at `place` exclude each other. [::] takes the IPv4 port too, as a rule. */
static bool collides(const struct socket_row *row, const struct place *place) {
  const bool is_ip6 = place->address.family == ADDRESS_IP6;
  const uint32_t any[4] = {0};
  if (row->port != (unsigned)strtoul(place->port, NULL, 10)) return false;
  if (memcmp(row->ip, any, sizeof any) == 0 && (row->is_ip6 || !is_ip6)) return true;
  if (is_wildcard(place) && (is_ip6 || !row->is_ip6)) return true;
  return is_ip6 == row->is_ip6 && memcmp(place->address.ip, row->ip, sizeof row->ip) == 0;
}

/* Returns the inode of the socket in the kernel's table that has the port; 0: none. */
static unsigned long find_socket(const char *table, enum protocol protocol, const struct place *place) {
  char line[512], ip[33];
  unsigned long inode = 0;
  FILE *file = fopen(table, "re");
  if (file == NULL) return 0;
  while (inode == 0 && fgets(line, sizeof line, file) != NULL) {
    /* "  0: 0100007F:1F40 00000000:0000 07 00000000:00000000 00:00000000 00000000  1000 0 12345 ..." */
    struct socket_row row = {0};
    if (sscanf(line, " %*[^:]: %32[0-9A-F]:%x %*s %x %*s %*s %*s %*s %*s %lu", ip, &row.port, &row.state,
               &row.inode) != 4)
      continue;
    row.is_ip6 = strlen(ip) == 32;
    for (size_t i = 0; i < (row.is_ip6 ? 4 : 1); i++) {
      char word[9] = {0};
      memcpy(word, ip + 8 * i, 8);
      row.ip[i] = (uint32_t)strtoul(word, NULL, 16);
    }
    if ((protocol == UDP || row.state == LISTENS) && collides(&row, place)) inode = row.inode;
  }
  fclose(file);
  return inode;
}

static bool has_socket(const char *pid, unsigned long inode) {
  char wanted[40], path[300], target[40];
  struct dirent *entry;
  bool has = false;
  snprintf(wanted, sizeof wanted, "socket:[%lu]", inode);
  snprintf(path, sizeof path, "/proc/%.20s/fd", pid);
  DIR *folder = opendir(path);
  if (folder == NULL) return false;
  while (!has && (entry = readdir(folder)) != NULL) {
    const ssize_t n = readlinkat(dirfd(folder), entry->d_name, target, sizeof target - 1);
    target[n > 0 ? n : 0] = '\0';
    has = strcmp(target, wanted) == 0;
  }
  closedir(folder);
  return has;
}

static void find_holder(enum protocol protocol, const struct place *place, struct holder *holder) {
  static const char *const tables[][2] = {
      [TCP] = {"/proc/net/tcp", "/proc/net/tcp6"}, [UDP] = {"/proc/net/udp", "/proc/net/udp6"}};
  struct dirent *entry;
  char path[60];
  *holder = (struct holder){0};
  if (place->found == NULL) return;
  /* The kernel skips a line if a socket before it closes between two reads, so each table gets two looks. */
  unsigned long inode = 0;
  for (int i = 0; i < 4 && inode == 0; i++) inode = find_socket(tables[protocol][i % 2], protocol, place);
  holder->is_taken = inode != 0;
  DIR *processes = holder->is_taken ? opendir("/proc") : NULL;
  if (processes == NULL) return;
  while (holder->pid == 0 && (entry = readdir(processes)) != NULL) {
    const long pid = strtol(entry->d_name, NULL, 10);
    if (pid > 0 && has_socket(entry->d_name, inode)) holder->pid = pid;
  }
  closedir(processes);
  if (holder->pid == 0) return;

  snprintf(path, sizeof path, "/proc/%ld/comm", holder->pid);
  FILE *file = fopen(path, "re");
  if (file == NULL) return;
  if (fgets(holder->program, sizeof holder->program, file) != NULL)
    holder->program[strcspn(holder->program, "\n")] = '\0';
  fclose(file);
}

/* "python3 (process 4242)" */
static const char *describe_holder(const struct holder *holder, char text[128]) {
  if (holder->pid != 0)
    snprintf(text, 128, "%s (process %ld)", holder->program, holder->pid);
  else
    snprintf(text, 128, "another user's process");
  return text;
}

/* ---- Ports ---- */

/* Binds a socket to the address, and returns 0 or the error whatever the port is: EADDRNOTAVAIL, or EACCES
 * for a port that this user may not bind. Only the port itself can tell whether a port below 1024 is allowed.
 * Servers bind with address reuse, and this socket does not listen, so it is in no node's way. */
static int try_address(const struct place *place) {
  const int yes = 1, port = atoi(place->port);
  struct sockaddr_storage address = {0};
  if (place->found == NULL) return 0;
  memcpy(&address, place->found->ai_addr, place->found->ai_addrlen);
  if (port >= PRIVILEGED) {
    /* Port 0, at the same place in both kinds of address. */
    _Static_assert(offsetof(struct sockaddr_in, sin_port) == offsetof(struct sockaddr_in6, sin6_port), "");
    memset((char *)&address + offsetof(struct sockaddr_in, sin_port), 0, sizeof(in_port_t));
  }
  const int fd = socket(place->found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return errno;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  const int error = bind(fd, (const struct sockaddr *)&address, place->found->ai_addrlen) == 0 ? 0 : errno;
  close(fd);
  return error == EADDRINUSE ? 0 : error;
}

/* False when a node could not have the address at all, and that is reported. */
static bool check_address(struct examination *e, const char *check, const struct place *place) {
  const int error = try_address(place);
  if (place->found == NULL) return false; /* check_names() has reported it */
  if (error == 0) return true;
  findings_add(&e->findings, VERDICT_WRONG, check,
               error == EADDRNOTAVAIL
                   ? "Give an IP address of this host (see 'ip address'), or a name that resolves to such an "
                     "address. Behind NAT, give the host's name in --election and --peers."
               : error == EACCES ? "Use a port of 1024 or higher, or give the service CAP_NET_BIND_SERVICE."
                                 : "Give another address.",
               "%s %s cannot be bound on this host: %s", place->option, place->text, strerror(error));
  return false;
}

/* False when the kernel's tables of ports cannot be read, and that is reported. */
static bool can_see_ports(struct examination *e, const char *check, const struct place *place) {
  if (access("/proc/net/tcp", R_OK) == 0) return true;
  findings_add(&e->findings, VERDICT_LOOK, check, "Mount /proc, and run this command again.",
               "cannot tell whether %s is free, because /proc/net cannot be read", place->text);
  return false;
}

/* A node with --peers and a name for itself binds all addresses of its host, IPv4 alone where there is no
 * IPv6. To be closed with freeaddrinfo(bound->found). */
static void read_bound(const struct place *election, struct place *bound) {
  char text[16];
  for (int i = 0; i < 2; i++) {
    snprintf(text, sizeof text, "%s:%s", i == 0 ? "[::]" : "0.0.0.0", election->port);
    (void)place_read(bound, election->option, text, strlen(text), true); /* it is right */
    resolve(bound);
    memcpy(bound->text, election->text, sizeof bound->text);
    if (i > 0 || try_address(bound) == 0) return;
    if (bound->found != NULL) freeaddrinfo(bound->found);
  }
}

void check_election_port(struct examination *e) {
  struct place bound = *e->election;
  struct holder holder;
  char text[128];
  const bool binds_all = e->peers_n > 0 && is_name(e->election);
  if (binds_all) read_bound(e->election, &bound);
  const bool is_possible =
      check_address(e, "election port", &bound) && can_see_ports(e, "election port", &bound);
  if (is_possible) find_holder(UDP, &bound, &holder);
  if (binds_all && bound.found != NULL) freeaddrinfo(bound.found);
  if (!is_possible) return;
  if (!holder.is_taken)
    findings_add(&e->findings, VERDICT_OK, "election port", NULL, "UDP %s is free", e->election->text);
  else if (strcmp(holder.program, "coracle") == 0)
    findings_add(&e->findings, VERDICT_OK, "election port", NULL, "UDP %s is in use by a Coracle node: %s",
                 e->election->text, describe_holder(&holder, text));
  else
    findings_add(&e->findings, holder.pid != 0 ? VERDICT_WRONG : VERDICT_LOOK, "election port",
                 holder.pid != 0
                     ? "Stop the program that uses the port, or give all nodes another --election address."
                     : "This is fine if the process that uses the port is a Coracle node; run this command "
                       "as root to find out.",
                 "UDP %s is taken by %s", e->election->text, describe_holder(&holder, text));
}

static void judge_http_holder(struct examination *e, const struct holder *holder) {
  const struct survey_node *node = &e->survey.nodes[0];
  const struct cluster_member *self = cluster_view_member(&node->view, node->view.self);
  char text[128];
  describe_holder(holder, text);
  if (node->fault == NULL)
    findings_add(&e->findings, VERDICT_OK, "HTTP port", NULL, "the node %s (version %s) answers at %s",
                 self != NULL ? self->name : node->view.self, node->version, e->http->text);
  else if (node->is_refused)
    findings_add(&e->findings, VERDICT_LOOK, "HTTP port", NULL,
                 "a node listens on TCP %s, but refuses to describe its cluster: %s", e->http->text,
                 node->fault);
  else if (strcmp(holder->program, "coracle") == 0)
    findings_add(&e->findings, VERDICT_LOOK, "HTTP port", "The node may still be starting: check its log.",
                 "%s listens on TCP %s but does not respond: %s", text, e->http->text, node->fault);
  else if (e->http_is_given)
    findings_add(&e->findings, VERDICT_WRONG, "HTTP port",
                 "Stop the program that uses the port, or choose another port with --http.",
                 "TCP %s is taken by %s, and no Coracle node answers there: %s", e->http->text, text,
                 node->fault);
  else
    findings_add(&e->findings, VERDICT_OK, "HTTP port", NULL,
                 "TCP %s is taken by %s; a node will use the next free port", e->http->text, text);
}

/* Names the node at that place as commands on this host do: with a certificate it wants TLS where the request
 * does not come over loopback. */
static void name_node(const struct examination *e, const struct place *place, struct survey_address *node) {
  struct bytes text = {0};
  bytes_printf(&text, "%s%s", e->tls_cert != NULL && !is_loopback(place) ? "https://" : "", place->text);
  if (place->port[0] == '\0') bytes_printf(&text, ":%s", e->http->port);
  node->text[0] = '\0'; /* there is no port 0 */
  (void)http_node_read(bytes_text(&text), node->text);
  bytes_close(&text);
}

void check_http_port(struct examination *e) {
  const struct place *http = e->http, *advertise = e->advertise;
  struct holder holder;
  struct survey_address addresses[2];
  size_t n = 1;
  if (!check_address(e, "HTTP port", http) || !can_see_ports(e, "HTTP port", http)) return;
  find_holder(TCP, http, &holder);
  if (strcmp(http->port, "0") == 0 || !holder.is_taken) {
    findings_add(&e->findings, VERDICT_OK, "HTTP port", NULL, "TCP %s is free", http->text);
    return;
  }
  /* The node is on this host, so a wildcard address is asked by the loopback address. */
  if (is_wildcard(http))
    snprintf(addresses[0].text, sizeof addresses->text, "%s:%s",
             http->found->ai_family == AF_INET6 ? "[::1]" : "127.0.0.1", http->port);
  else /* the certificate may have the other name alone */
    name_node(e, e->tls_cert != NULL && !is_loopback(http) && advertise != NULL ? advertise : http,
              addresses);
  if (advertise != NULL && advertise->port[0] != '\0' && advertise->found != NULL) {
    name_node(e, advertise, &addresses[1]);
    n += strcmp(addresses[1].text, addresses[0].text) != 0;
  }
  survey_take(&e->survey, addresses, n, -1);
  judge_http_holder(e, &holder);

  /* The address for clients and other nodes should lead to the same node. */
  const struct survey_node *own = &e->survey.nodes[0];
  const struct survey_node *there = n > 1 ? survey_at(&e->survey, addresses[1].text) : NULL;
  if (own->fault != NULL || there == NULL) return;
  if (there->fault != NULL)
    findings_add(&e->findings, VERDICT_LOOK, "HTTP port",
                 there->says_remedy
                     ? NULL
                     : "Test the address from another host with 'coracle status --node ADDRESS'.",
                 "--advertise %s is not reachable from this host: %s", advertise->text, there->fault);
  else if (strcmp(there->view.self, own->view.self) != 0)
    findings_add(&e->findings, VERDICT_WRONG, "HTTP port", "Give each node its own --advertise address.",
                 "another node answers at --advertise %s", advertise->text);
}
