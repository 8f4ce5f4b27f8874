#include "base/address.h"

#include <arpa/inet.h>
#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Addresses ---- */

bool address_equal(const struct address *a, const struct address *b) {
  return a->family == b->family && a->port == b->port && memcmp(a->ip, b->ip, sizeof a->ip) == 0;
}

int address_compare(const struct address *a, const struct address *b) {
  if (a->family != b->family) return a->family < b->family ? -1 : 1;
  const int ip = memcmp(a->ip, b->ip, sizeof a->ip);
  return ip != 0 ? ip : (a->port > b->port) - (a->port < b->port);
}

bool address_is_loopback(const struct address *a) {
  static const uint8_t loopback6[16] = {[15] = 1};
  return (a->family == ADDRESS_IP4 && a->ip[0] == 127) ||
         (a->family == ADDRESS_IP6 && memcmp(a->ip, loopback6, sizeof loopback6) == 0);
}

bool address_is_wildcard(const struct address *a) {
  static const uint8_t zero[16];
  return memcmp(a->ip, zero, sizeof zero) == 0;
}

bool address_is_link_local6(const struct address *a) {
  return a->family == ADDRESS_IP6 && a->ip[0] == 0xfe && (a->ip[1] & 0xc0) == 0x80;
}

bool address_is_mapped4(const struct address *a) {
  static const uint8_t prefix[12] = {[10] = 0xff, [11] = 0xff};
  return a->family == ADDRESS_IP6 && memcmp(a->ip, prefix, sizeof prefix) == 0;
}

void address_unmap4(struct address *a) {
  struct address ip4 = {.family = ADDRESS_IP4, .port = a->port};
  if (!address_is_mapped4(a)) return;
  memcpy(ip4.ip, a->ip + 12, 4);
  *a = ip4;
}

int address_parse(const char *text, struct address *address) {
  struct address result = {0};
  char host[ADDRESS_TEXT_MAX];
  const char *colon = strrchr(text, ':');
  uint64_t port;

  if (colon == NULL || (size_t)(colon - text) >= sizeof host) return CORACLE_EMALFORMED;
  if (strlen(colon + 1) > 5 || !slice_to_u64(slice_of(colon + 1), &port) || port > UINT16_MAX)
    return CORACLE_EMALFORMED;
  memcpy(host, text, (size_t)(colon - text));
  host[colon - text] = '\0';
  result.port = (uint16_t)port;

  size_t n = strlen(host);
  if (n > 2 && host[0] == '[' && host[n - 1] == ']') {
    host[n - 1] = '\0';
    if (inet_pton(AF_INET6, host + 1, result.ip) != 1) return CORACLE_EMALFORMED;
    result.family = ADDRESS_IP6;
  } else {
    if (inet_pton(AF_INET, strcmp(host, "localhost") == 0 ? "127.0.0.1" : host, result.ip) != 1)
      return CORACLE_EMALFORMED;
    result.family = ADDRESS_IP4;
  }
  *address = result;
  return 0;
}

const char *address_format(const struct address *a, char text[ADDRESS_TEXT_MAX]) {
  char host[INET6_ADDRSTRLEN] = "unknown";
  if (a->family == ADDRESS_IP4 || a->family == ADDRESS_IP6)
    inet_ntop(a->family == ADDRESS_IP4 ? AF_INET : AF_INET6, a->ip, host, sizeof host);
  snprintf(text, ADDRESS_TEXT_MAX, a->family == ADDRESS_IP6 ? "[%s]:%u" : "%s:%u", host, (unsigned)a->port);
  return text;
}

bool address_list_has(const struct address_list *list, const struct address *address) {
  for (size_t i = 0; i < list->n; i++)
    if (address_equal(&list->at[i], address)) return true;
  return false;
}

static int compare(const void *a, const void *b) {
  return address_compare(a, b);
}

void address_list_sort(struct address_list *list) {
  qsort(list->at, list->n, sizeof list->at[0], compare);
}

void put_address(struct bytes *b, const struct address *a) {
  put_u8(b, a->family);
  bytes_append(b, a->ip, sizeof a->ip);
  put_u16(b, a->port);
}

struct address get_address(struct reader *r) {
  static const uint8_t zero[16];
  struct address a = {0};
  a.family = get_u8(r);
  const uint8_t *ip = get_raw(r, sizeof a.ip);
  if (ip != NULL) memcpy(a.ip, ip, sizeof a.ip);
  a.port = get_u16(r);

  /* The unused bytes must be zero: address_equal() compares them, so that one address has one form only. */
  size_t used;
  switch (a.family) {
  case ADDRESS_NONE:
    used = 0;
    break;
  case ADDRESS_IP4:
    used = 4;
    break;
  case ADDRESS_IP6:
    used = sizeof a.ip;
    break;
  default:
    r->failed = true;
    return a;
  }
  if (memcmp(a.ip + used, zero, sizeof a.ip - used) != 0) r->failed = true;
  return a;
}

/* ---- Host names ---- */

/* A unique local prefix (RFC 4193, 3.2.2), drawn for this purpose. Nodes of releases that know no names read
 * a list with keys in it as one of IPv6 addresses, and can tell that theirs is another. */
static const uint8_t key_prefix[8] = {0xfd, 0x4f, 0xa2, 0x67, 0xe9, 0xe9, 0, 0};

/* True for names such as 127.1 and 0x7f000001, which resolvers take for addresses; a name never ends in a
 * number. */
static bool ends_in_number(const char *name, size_t n) {
  while (n > 0 && name[n - 1] == '.') n--;
  size_t begin = n;
  while (begin > 0 && name[begin - 1] != '.') begin--;
  const bool is_hex = n - begin >= 2 && name[begin] == '0' && tolower((unsigned char)name[begin + 1]) == 'x';
  for (size_t i = begin + (is_hex ? 2 : 0); i < n; i++)
    if (is_hex ? !isxdigit((unsigned char)name[i]) : !isdigit((unsigned char)name[i])) return false;
  return n > begin;
}

/* Says why a name is none, or returns NULL. '_' is in no host name, but in the names that Docker Compose
 * gives to services. A dot at the end is fine: the resolver then tries no search domains. */
static const char *fault_of(const char *name, size_t n) {
  size_t label = 0;
  if (n - (n > 0 && name[n - 1] == '.') > HOST_NAME_BYTES_MAX)
    return "has a host name of more than 253 bytes";
  for (size_t i = 0; i < n; i++) {
    if (name[i] == '.' && label == 0)
      return "has a host name that begins with a dot, or has two dots in a row";
    if (name[i] != '.' && !isalnum((unsigned char)name[i]) && name[i] != '-' && name[i] != '_')
      return "has a character that is not allowed in a host name";
    label = name[i] == '.' ? 0 : label + 1;
    if (label > HOST_LABEL_BYTES_MAX) return "has a host name with more than 63 bytes between two dots";
  }
  return NULL;
}

int host_name_parse(const char *text, struct host_names *names, struct address *key, const char **fault) {
  char name[HOST_NAME_BYTES_MAX + 1];
  uint64_t port;
  *fault = NULL;
  if (strstr(text, "://") != NULL) {
    *fault = "begins with a scheme such as http://: give only HOST:PORT";
    return CORACLE_EMALFORMED;
  }
  const char *colon = strrchr(text, ':');
  size_t n = colon != NULL ? (size_t)(colon - text) : strlen(text);
  if (n == 0 || memchr(text, ':', n) != NULL || text[0] == '[' || ends_in_number(text, n))
    return CORACLE_EMALFORMED;
  *fault = fault_of(text, n);
  if (*fault == NULL && colon == NULL) *fault = "has no port";
  if (*fault != NULL) return CORACLE_EMALFORMED;
  if (strlen(colon + 1) > 5 || !slice_to_u64(slice_of(colon + 1), &port) || port > UINT16_MAX) {
    *fault = "has an invalid port: give a number up to 65535";
    return CORACLE_EMALFORMED;
  }
  if (n > HOST_NAME_BYTES_MAX) n--; /* the dot at the end */
  for (size_t i = 0; i < n; i++) name[i] = (char)tolower((unsigned char)text[i]);
  name[n] = '\0';

  /* FNV-1a, 64 bits: two names of one list must differ, and nobody gains by making them collide. */
  uint64_t hash = 0xcbf29ce484222325u;
  for (size_t i = 0; i < n; i++) hash = (hash ^ (uint8_t)name[i]) * 0x100000001b3u;
  *key = (struct address){.family = ADDRESS_IP6, .port = (uint16_t)port};
  memcpy(key->ip, key_prefix, sizeof key_prefix);
  for (size_t i = 0; i < 8; i++) key->ip[8 + i] = (uint8_t)(hash >> (56 - 8 * i));

  if (host_name_find(names, key) != NULL) return 0;
  if (names->n == HOST_NAMES_MAX) return CORACLE_EMALFORMED;
  struct host_name *entry = &names->at[names->n++];
  memcpy(entry->ip, key->ip, sizeof entry->ip);
  memcpy(entry->text, name, n + 1);
  return 0;
}

bool address_is_name(const struct address *a) {
  return a->family == ADDRESS_IP6 && memcmp(a->ip, key_prefix, sizeof key_prefix) == 0;
}

const char *host_name_find(const struct host_names *names, const struct address *key) {
  for (size_t i = 0; i < names->n; i++)
    if (key->family == ADDRESS_IP6 && memcmp(names->at[i].ip, key->ip, sizeof key->ip) == 0)
      return names->at[i].text;
  return NULL;
}

const char *host_name_format(const struct host_names *names, const struct address *address,
                             char text[HOST_TEXT_MAX]) {
  const char *name = host_name_find(names, address);
  _Static_assert((int)HOST_TEXT_MAX >= (int)ADDRESS_TEXT_MAX, "room for either");
  if (name == NULL) return address_format(address, text);
  snprintf(text, HOST_TEXT_MAX, "%s:%u", name, (unsigned)address->port);
  return text;
}

int host_name_compare(const struct host_names *names, const struct address *a, const struct address *b) {
  const char *name_a = host_name_find(names, a), *name_b = host_name_find(names, b);
  if (name_a == NULL && name_b == NULL) return address_compare(a, b);
  if (name_a == NULL || name_b == NULL) return name_a == NULL ? -1 : 1;
  const int order = strcmp(name_a, name_b);
  return order != 0 ? order : (a->port > b->port) - (a->port < b->port);
}

/* ---- The system's form of addresses ---- */

unsigned sockaddr_from_address(const struct address *address, struct sockaddr_storage *out) {
  assert(address->family == ADDRESS_IP4 || address->family == ADDRESS_IP6);
  *out = (struct sockaddr_storage){0};
  if (address->family == ADDRESS_IP4) {
    struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = htons(address->port)};
    memcpy(&in.sin_addr, address->ip, sizeof in.sin_addr);
    memcpy(out, &in, sizeof in);
    return sizeof in;
  }
  struct sockaddr_in6 in6 = {.sin6_family = AF_INET6, .sin6_port = htons(address->port)};
  memcpy(&in6.sin6_addr, address->ip, sizeof in6.sin6_addr);
  memcpy(out, &in6, sizeof in6);
  return sizeof in6;
}

struct address sockaddr_to_address(const struct sockaddr *sockaddr) {
  struct address address = {0};
  if (sockaddr->sa_family == AF_INET) {
    struct sockaddr_in in;
    memcpy(&in, sockaddr, sizeof in);
    address.family = ADDRESS_IP4;
    address.port = ntohs(in.sin_port);
    memcpy(address.ip, &in.sin_addr, sizeof in.sin_addr);
  } else if (sockaddr->sa_family == AF_INET6) {
    struct sockaddr_in6 in6;
    memcpy(&in6, sockaddr, sizeof in6);
    address.family = ADDRESS_IP6;
    address.port = ntohs(in6.sin6_port);
    memcpy(address.ip, &in6.sin6_addr, sizeof in6.sin6_addr);
  }
  return address;
}
