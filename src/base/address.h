/* Addresses of nodes, and the host names that may stand in their place.
 *
 * An address is an IP address and a port, for UDP and TCP alike. Its text form is 127.0.0.1:8000 or
 * [::1]:8000. */
#ifndef CORACLE_BASE_ADDRESS_H
#define CORACLE_BASE_ADDRESS_H

#include "base/codec.h"
#include "base/error.h"

enum { ADDRESS_TEXT_MAX = 56 }; /* bytes, with the NUL */

enum address_family { ADDRESS_NONE = 0, ADDRESS_IP4 = 4, ADDRESS_IP6 = 6 };

struct address {
  uint8_t family; /* enum address_family; NONE is "unknown" */
  uint8_t ip[16]; /* network order; IP4 uses the first four, the rest is zero */
  uint16_t port;  /* host order */
};

enum { ADDRESS_LIST_MAX = 16 };

struct address_list {
  size_t n;
  struct address at[ADDRESS_LIST_MAX];
};

bool address_equal(const struct address *a, const struct address *b);
/* Compares by family, then the bytes of the IP address, then the port: <0, 0, >0. */
int address_compare(const struct address *a, const struct address *b);
bool address_is_loopback(const struct address *);
bool address_is_wildcard(const struct address *);
/* fe80::/10, which names a host only together with an interface (RFC 4007). */
bool address_is_link_local6(const struct address *);
/* ::ffff:0:0/96: an IPv4 address, spelled as IPv6 (RFC 4291, 2.5.5.2). */
bool address_is_mapped4(const struct address *);
/* Spells such an address as the IPv4 address that it is; leaves any other as it is. */
void address_unmap4(struct address *);

/* Parses HOST:PORT where HOST is an IPv4 literal, a bracketed IPv6 literal or "localhost" (127.0.0.1) and
 * PORT is 0 to 65535 in digits. CORACLE_EMALFORMED otherwise; *address is then unchanged. */
MUST_CHECK int address_parse(const char *text, struct address *address);
/* Writes the text form with a NUL and returns `text`. */
const char *address_format(const struct address *, char text[ADDRESS_TEXT_MAX]);

bool address_list_has(const struct address_list *, const struct address *);
/* Sorts in ascending order: two lists of the same addresses are then equal. */
void address_list_sort(struct address_list *);

/* <sys/socket.h> is not included, so that the pure modules do not see its functions. */
struct sockaddr;
struct sockaddr_storage;
/* Fills *out and returns its length. The address must not be of family NONE. */
unsigned sockaddr_from_address(const struct address *, struct sockaddr_storage *out);
/* Returns family NONE for an address that is neither IPv4 nor IPv6. */
struct address sockaddr_to_address(const struct sockaddr *);

/* Appends 19 bytes: family, ip, port. */
void put_address(struct bytes *, const struct address *);
/* An unknown family makes the reader fail. */
struct address get_address(struct reader *);

/* ---- Host names where addresses are taken: coracle-0.coracle:8000 ----
 *
 * A name may stand for another address tomorrow, so the pure modules know it by a key: an address that no
 * host has, made of the name, with the port that was given. Keys are compared, sorted and sent like any
 * address; the texts are in a table beside them. Only net/ looks up the address of a name. */

enum {
  HOST_NAME_BYTES_MAX = 253, /* RFC 1035, 2.3.4, without the bytes that only DNS has */
  HOST_LABEL_BYTES_MAX = 63,
  HOST_TEXT_MAX = HOST_NAME_BYTES_MAX + sizeof ":65535",
  HOST_NAMES_MAX = ADDRESS_LIST_MAX + 3, /* --peers, --election, --http and --advertise */
};

struct host_names {
  size_t n;
  struct host_name {
    uint8_t ip[16];                     /* of its key */
    char text[HOST_NAME_BYTES_MAX + 1]; /* in lower case */
  } at[HOST_NAMES_MAX];
};

/* Parses NAME:PORT, enters the name in the table, and sets *key. Otherwise CORACLE_EMALFORMED, and *fault
 * says why ("has no port"), or is NULL where the text is no name at all: a mistyped IP address,
 * say. */
MUST_CHECK int host_name_parse(const char *text, struct host_names *, struct address *key,
                               const char **fault);

/* True for the key of a name. */
bool address_is_name(const struct address *);
/* Returns the name of that key. NULL: it is an IP address, or a name that the table lacks. */
const char *host_name_find(const struct host_names *, const struct address *key);
/* Writes NAME:PORT of a key, or the text form of an IP address, and returns `text`. */
const char *host_name_format(const struct host_names *, const struct address *, char text[HOST_TEXT_MAX]);
/* Compares in the order that people expect: IP addresses as address_compare() has them, then names by their
 * texts, then ports. */
int host_name_compare(const struct host_names *, const struct address *a, const struct address *b);

#endif
