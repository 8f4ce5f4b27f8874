/* The hosts of a cluster, and which of them this host is. */
#include "cmd/setup/setup.h"

#include "base/node.h"
#include "cmd/doctor/doctor.h"

#include <ifaddrs.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

/* Checks a name or an IP address, and spells it as nodes do. */
static bool read_host(const char *text, char host[HOST_TEXT_MAX]) {
  struct host_names names = {0};
  struct address address;
  struct bytes with_port = {0}, shown = {0};
  const char *fault = NULL;
  const bool needs_brackets = text[0] != '[' && strchr(text, ':') != NULL;
  bytes_printf(&with_port, needs_brackets ? "[%s]" ELECTION_PORT : "%s" ELECTION_PORT, text);
  options_show(text, &shown);
  bool is_valid = address_parse(bytes_text(&with_port), &address) == 0 ||
                  host_name_parse(bytes_text(&with_port), &names, &address, &fault) == 0;
  if (!is_valid)
    setup_fail("%s is not a host name or an IP address: name the hosts without ports or commas, as in "
               "'coracle setup db1 db2 db3'",
               bytes_text(&shown));
  else if (address_is_loopback(&address) || address_is_wildcard(&address) || address_is_link_local6(&address))
    is_valid = setup_fail("other hosts cannot reach %s: give the host's name or its address in the network",
                          bytes_text(&shown));
  if (is_valid) {
    host_name_format(&names, &address, host);
    *strrchr(host, ':') = '\0';
  }
  bytes_close(&with_port);
  bytes_close(&shown);
  return is_valid;
}

bool hosts_have(const struct setup *setup, const char *host) {
  for (size_t i = 0; i < setup->hosts_n; i++)
    if (strcmp(setup->hosts[i], host) == 0) return true;
  return false;
}

bool hosts_add(struct setup *setup, const char *text) {
  /* The list of nodes for backups has one more address: loopback. */
  if (setup->hosts_n == CLIENT_NODES_MAX - 1)
    return setup_fail("name at most %d hosts", CLIENT_NODES_MAX - 1);
  char *host = setup->hosts[setup->hosts_n];
  if (!read_host(text, host)) return false;
  if (hosts_have(setup, host))
    return setup_fail("%s is named twice: each node needs a host of its own", host);
  setup->hosts_n++;
  return true;
}

bool hosts_add_peers(struct setup *setup, const char *peers) {
  char list[SETUP_VALUE_MAX], *rest = list;
  snprintf(list, sizeof list, "%s", peers);
  for (char *peer; (peer = strsep(&rest, ",")) != NULL;) {
    char *port = strrchr(peer, ':');
    if (port == NULL || strcmp(port, ELECTION_PORT) != 0)
      return setup_fail(
          "the cluster's CORACLE_PEERS has other ports than 8000, so its hosts must be set up by hand");
    *port = '\0';
    if (!hosts_add(setup, peer)) return false;
  }
  return true;
}

void hosts_format(const struct setup *setup, const char *prefix, const char *port, struct bytes *out) {
  for (size_t i = 0; i < setup->hosts_n; i++)
    bytes_printf(out, "%s%s%s%s", i > 0 ? "," : "", prefix, setup->hosts[i], port);
}

void host_node_name(const char *host, struct bytes *out) {
  for (size_t i = 0; host[i] != '\0' && i < NODE_NAME_BYTES_MAX; i++)
    if (host[i] != '[' && host[i] != ']') bytes_append(out, host[i] == ':' ? "-" : &host[i], 1);
}

/* ---- What the names stand for ---- */

struct host_addresses {
  bool has_ip4, has_ip6; /* other than loopback */
  bool is_local;         /* one of these belongs to this host */
};

static struct host_addresses look_up(const char *host) {
  struct host_addresses result = {0};
  struct place place;
  struct ifaddrs *interfaces = NULL;
  if (!place_read(&place, "", host, strlen(host), false) || getifaddrs(&interfaces) != 0) return result;
  places_resolve(&place, 1);
  for (const struct addrinfo *found = place.found; found != NULL; found = found->ai_next) {
    const struct address address = sockaddr_to_address(found->ai_addr);
    if (address_is_loopback(&address)) continue;
    result.has_ip4 |= address.family == ADDRESS_IP4;
    result.has_ip6 |= address.family == ADDRESS_IP6;
    for (const struct ifaddrs *at = interfaces; at != NULL; at = at->ifa_next) {
      if (at->ifa_addr == NULL) continue;
      const struct address own = sockaddr_to_address(at->ifa_addr);
      result.is_local |= address_equal(&own, &address);
    }
  }
  if (place.found != NULL) freeaddrinfo(place.found);
  freeifaddrs(interfaces);
  return result;
}

bool host_is_local(const char *host) {
  return look_up(host).is_local;
}

bool host_is_only_loopback(const char *host) {
  const struct host_addresses addresses = look_up(host);
  return !addresses.has_ip4 && !addresses.has_ip6;
}

bool hosts_need_ip6(const struct setup *setup) {
  for (size_t i = 0; i < setup->hosts_n; i++) {
    const struct host_addresses addresses = look_up(setup->hosts[i]);
    if (addresses.has_ip6 && !addresses.has_ip4) return true;
  }
  return false;
}

/* "db1" and "db1.example.org" are the same host, but "db1.east" and "db1.west" are not. */
static bool is_same_name(const char *a, const char *b) {
  const size_t n = smaller_of(strlen(a), strlen(b));
  return strncasecmp(a, b, n) == 0 && (a[n] == b[n] || a[n] == '.' || b[n] == '.');
}

const char *hosts_previous(struct setup *setup, char host[SETUP_VALUE_MAX]) {
  char *port = strrchr(setting_get(&setup->files[FILE_SETTINGS].found, "CORACLE_ELECTION", host), ':');
  *(setup->is_repeated && port != NULL ? port : host) = '\0';
  return host;
}

bool hosts_find_own(struct setup *setup) {
  char name[SETUP_VALUE_MAX] = "";
  if (setup->options.host != NULL) return read_host(setup->options.host, setup->host);
  if (*hosts_previous(setup, name) != '\0') return read_host(name, setup->host);

  gethostname(name, HOST_TEXT_MAX);
  for (size_t i = 0; i < setup->hosts_n; i++) {
    const char *host = setup->hosts[i];
    if (!is_same_name(host, name) && !host_is_local(host)) continue;
    if (setup->host[0] != '\0')
      return setup_fail("both %s and %s seem to be this host: correct the list, or choose one with --host",
                        setup->host, host);
    memmove(setup->host, host, sizeof setup->host);
  }
  if (setup->host[0] != '\0') return true;
  if (!read_host(name, setup->host)) return false;
  /* If the others go by addresses or full names, clients probably cannot resolve a short name. */
  if (strpbrk(setup->hosts[0], ".:") == NULL || strchr(name, '.') != NULL) return true;
  return setup_fail(
      "this host, %s, is not among the cluster's hosts: give its full name or its address with --host",
      setup->host);
}
