/* Goal: addresses are read from exactly the texts that address.h names, print as they were written, and in
 * bytes have one spelling only: two that are the same place compare equal. */
#include "base/address.h"
#include "base/cluster_id.h"

#include "golden.h"
#include "unit.h"

#include <string.h>

TEST(texts_and_back) {
  static const struct {
    const char *text;
    const char *printed;
    enum address_family family;
    bool loopback, wildcard;
  } rows[] = {
      {"127.0.0.1:8000", "127.0.0.1:8000", ADDRESS_IP4, true, false},
      {"localhost:8000", "127.0.0.1:8000", ADDRESS_IP4, true, false},
      {"127.255.0.9:1", "127.255.0.9:1", ADDRESS_IP4, true, false},
      {"0.0.0.0:0", "0.0.0.0:0", ADDRESS_IP4, false, true},
      {"192.168.255.1:65535", "192.168.255.1:65535", ADDRESS_IP4, false, false},
      {"255.255.255.255:00080", "255.255.255.255:80", ADDRESS_IP4, false, false},
      {"[::1]:8000", "[::1]:8000", ADDRESS_IP6, true, false},
      {"[::]:65535", "[::]:65535", ADDRESS_IP6, false, true},
      {"[2001:DB8:0:0:0:0:0:1]:9", "[2001:db8::1]:9", ADDRESS_IP6, false, false},
      {"[ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255]:65535",
       "[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535", ADDRESS_IP6, false, false},
      {"[::ffff:127.0.0.1]:8000", "[::ffff:127.0.0.1]:8000", ADDRESS_IP6, false, false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct address address, again;
    char text[ADDRESS_TEXT_MAX];
    if (address_parse(rows[i].text, &address) != 0) fail_msg("\"%s\" was refused", rows[i].text);
    assert_int_equal(address.family, rows[i].family);
    assert_int_equal(address_is_loopback(&address), rows[i].loopback);
    assert_int_equal(address_is_wildcard(&address), rows[i].wildcard);
    assert_ptr_equal(address_format(&address, text), text);
    assert_string_equal(text, rows[i].printed);
    assert_int_equal(address_parse(text, &again), 0);
    assert_true(address_equal(&address, &again));
  }
}

TEST(bad_texts) {
  static const char *const bad[] = {
      "",
      ":",
      ":80",
      "127.0.0.1",
      "127.0.0.1:",
      "8000",
      "localhost",
      "localhost:",
      "localhost :80",
      "127.0.0.1:65536",
      "127.0.0.1:99999",
      "127.0.0.1:000080",
      "127.0.0.1:100000",
      "127.0.0.1:18446744073709551696", /* 80 modulo 2 to the 64 */
      "127.0.0.1:-1",
      "127.0.0.1:+1",
      "127.0.0.1: 80",
      "127.0.0.1:80 ",
      "127.0.0.1:80x",
      "127.0.0.1:0x50",
      " 127.0.0.1:80",
      "127.0.0.1 :80",
      "127.1:80",
      "127.0.0.256:80",
      "127.0.0.1.1:80",
      "127.0.0.:80",
      "0x7f.0.0.1:80",
      "::1:80",
      "[::1]",
      "[::1]:",
      "[::1]80",
      "[::1:80",
      "::1]:80",
      "[]:80",
      "[:]:80",
      "[::1%lo]:80",
      "[fe80::1%1]:80",
      "[127.0.0.1]:80",
      "[[::1]]:80",
      "[::g]:80",
      "[1:2:3:4:5:6:7:8:9]:80",
      "example.com:80",
      "LOCALHOST:80",
      "http://127.0.0.1:80",
      "127.0.0.1:80:80",
      "127.0.0.1:80/",
      "[ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255 and more than fits]:80",
      "this is a name that is longer than any address that could ever be written down in a text:80",
  };
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
    char *copy = (char *)exact_copy(bad[i], strlen(bad[i]) + 1);
    struct address address = {.family = ADDRESS_IP4, .ip = {1, 2, 3, 4}, .port = 5}, before = address;
    if (address_parse(copy, &address) != CORACLE_EMALFORMED) fail_msg("\"%s\" was taken", bad[i]);
    assert_true(address_equal(&address, &before));
    free(copy);
  }
}

TEST(hosts_of_every_length) {
  for (size_t n = 0; n < 3 * ADDRESS_TEXT_MAX; n++) {
    struct bytes text = {0};
    struct address address;
    for (size_t i = 0; i < n; i++) bytes_append(&text, "1", 1);
    bytes_append(&text, ":80", sizeof ":80");
    assert_int_equal(address_parse((const char *)text.data, &address), CORACLE_EMALFORMED);
    bytes_close(&text);
  }
}

static struct address parsed(const char *text) {
  struct address address;
  assert_int_equal(address_parse(text, &address), 0);
  return address;
}

TEST(equality) {
  struct address all[] = {{0},
                          parsed("127.0.0.1:80"),
                          parsed("127.0.0.1:81"),
                          parsed("127.0.0.2:80"),
                          parsed("[7f00:1::]:80"), /* the same bytes in another family */
                          parsed("[::ffff:127.0.0.1]:80")};
  for (size_t i = 0; i < 6; i++)
    for (size_t j = 0; j < 6; j++) assert_int_equal(address_equal(&all[i], &all[j]), i == j);
}

TEST(the_unknown_address_prints) {
  struct address unknown = {0};
  char text[ADDRESS_TEXT_MAX];
  assert_string_equal(address_format(&unknown, text), "unknown:0");
  assert_false(address_is_loopback(&unknown));
}

TEST(layout_is_pinned) {
  struct bytes b = {0};
  struct address ip4 = parsed("127.0.0.1:8000"), ip6 = parsed("[2001:db8::1]:65535"), unknown = {0};
  put_address(&b, &ip4);
  put_address(&b, &ip6);
  put_address(&b, &unknown);
  assert_golden(b.data, b.n,
                "04 7f000001000000000000000000000000 401f"
                "06 20010db8000000000000000000000001 ffff"
                "00 00000000000000000000000000000000 0000");

  struct reader r = reader_of(b.data, b.n);
  struct address back[] = {get_address(&r), get_address(&r), get_address(&r)};
  assert_true(reader_done(&r));
  assert_true(address_equal(&back[0], &ip4));
  assert_true(address_equal(&back[1], &ip6));
  assert_true(address_equal(&back[2], &unknown));
  bytes_close(&b);
}

static bool is_read(const uint8_t *bytes, size_t n) {
  uint8_t *copy = exact_copy(bytes, n);
  struct reader r = reader_of(copy, n);
  (void)get_address(&r);
  free(copy);
  return reader_ok(&r);
}

TEST(bad_bytes) {
  for (int family = 0; family < 256; family++) {
    uint8_t bytes[19] = {(uint8_t)family};
    bool known = family == ADDRESS_NONE || family == ADDRESS_IP4 || family == ADDRESS_IP6;
    assert_int_equal(is_read(bytes, sizeof bytes), known);
    for (size_t n = 0; n < sizeof bytes; n++) assert_false(is_read(bytes, n));
    for (size_t i = 1; i <= 16; i++) { /* bytes of the IP that the family does not use */
      bytes[i] = 1;
      assert_int_equal(is_read(bytes, sizeof bytes),
                       family == ADDRESS_IP6 || (family == ADDRESS_IP4 && i <= 4));
      bytes[i] = 0;
    }
  }
}

/* The lowest of a list is the same for everybody who has it, however it was written down. */
TEST(order) {
  static const char *const ascending[] = {"9.0.0.1:9",    "10.0.0.1:1", "10.0.0.1:2",   "10.0.0.2:1",
                                          "200.0.0.1:80", "[::1]:1",    "[2001::]:256", "[2001::1]:1"};
  enum { N = sizeof ascending / sizeof *ascending };
  struct address_list list = {0};
  struct address stranger;
  for (size_t i = 0; i < N; i++) { /* from both ends to the middle */
    assert_int_equal(address_parse(ascending[i % 2 == 0 ? N - 1 - i / 2 : i / 2], &list.at[list.n]), 0);
    list.n++;
  }
  address_list_sort(&list);
  for (size_t i = 0; i < N; i++) {
    char text[ADDRESS_TEXT_MAX];
    assert_string_equal(address_format(&list.at[i], text), ascending[i]);
    assert_true(address_list_has(&list, &list.at[i]));
    for (size_t k = 0; k < N; k++) {
      const int compared = address_compare(&list.at[i], &list.at[k]);
      assert_int_equal((compared > 0) - (compared < 0), (i > k) - (i < k));
    }
  }
  assert_int_equal(address_parse("10.0.0.1:3", &stranger), 0);
  assert_false(address_list_has(&list, &stranger));
}

TEST(kinds) {
  static const struct {
    const char *text;
    bool link_local6, mapped4;
  } rows[] = {
      {"127.0.0.1:1", false, false},        {"[::1]:1", false, false},
      {"[fe80::1]:1", true, false},         {"[febf::1]:1", true, false},
      {"[fec0::1]:1", false, false},        {"[fe7f::1]:1", false, false},
      {"254.128.0.1:1", false, false},      {"[::ffff:1.2.3.4]:1", false, true},
      {"[::fffe:1.2.3.4]:1", false, false}, {"[::1.2.3.4]:1", false, false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct address address;
    assert_int_equal(address_parse(rows[i].text, &address), 0);
    assert_int_equal(address_is_link_local6(&address), rows[i].link_local6);
    assert_int_equal(address_is_mapped4(&address), rows[i].mapped4);
    const struct address before = address;
    char text[ADDRESS_TEXT_MAX];
    address_unmap4(&address);
    assert_int_equal(address_equal(&address, &before), !rows[i].mapped4);
    if (rows[i].mapped4) assert_string_equal(address_format(&address, text), "1.2.3.4:1");
  }
}

/* ---- Host names ---- */

/* Goal: a name is taken as DNS, hosts files and Docker Compose have them, everything else is refused with the
 * reason, and the key that stands for a name behaves as an address does. */

#define TEN "abcdefghi."
#define SIXTY TEN TEN TEN TEN TEN TEN

static void expect(const char *text, const char *expected) {
  struct host_names names = {0};
  struct address key;
  const char *fault;
  char shown[HOST_TEXT_MAX], *copy = (char *)exact_copy(text, strlen(text) + 1);
  assert_int_equal(host_name_parse(copy, &names, &key, &fault), 0);
  free(copy);
  assert_true(address_is_name(&key));
  assert_string_equal(host_name_format(&names, &key, shown), expected);
}

TEST(names_that_are_taken) {
  expect("coracle-0.coracle:8000", "coracle-0.coracle:8000");
  expect("Coracle-0:0", "coracle-0:0");
  expect("my_service:65535", "my_service:65535");
  expect("a.example.:1", "a.example.:1");
  expect("1a.2b:1", "1a.2b:1");
  expect("0xyz:1", "0xyz:1");
  expect(SIXTY SIXTY SIXTY SIXTY TEN "abc:1", SIXTY SIXTY SIXTY SIXTY TEN "abc:1"); /* 253 bytes */
  expect(SIXTY SIXTY SIXTY SIXTY TEN "abc.:1", SIXTY SIXTY SIXTY SIXTY TEN "abc:1");
}

TEST(names_that_are_not) {
  static const struct {
    const char *text, *fault; /* its beginning; NULL: it is no name at all */
  } rows[] = {
      {"", NULL},
      {":1", NULL},
      {"::1", NULL},
      {"[::1]:1", NULL},
      {"127.0.0.256:1", NULL},
      {"127.1:1", NULL},
      {"0x7f000001:1", NULL},
      {"0x:1", NULL},
      {"12:1", NULL},
      {"a:1:1", NULL},
      {"http://a:1", "begins with a scheme"},
      {"a", "has no port"},
      {"a:", "has an invalid port"},
      {"a:65536", "has an invalid port"},
      {"a:http", "has an invalid port"},
      {"a..b:1", "has a host name that begins with a dot"},
      {".a:1", "has a host name that begins with a dot"},
      {"a b:1", "has a character"},
      {"b\xc3\xbc:1", "has a character"},
      {"a/b:1", "has a character"},
      {SIXTY SIXTY SIXTY SIXTY TEN "abcd:1", "has a host name of more than 253"},
      {"abcdefghijabcdefghijabcdefghijabcdefghijabcdefghijabcdefghijabcd:1",
       "has a host name with more than 63"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct host_names names = {0};
    struct address key = {0};
    const char *fault;
    char *copy = (char *)exact_copy(rows[i].text, strlen(rows[i].text) + 1);
    if (host_name_parse(copy, &names, &key, &fault) == 0) fail_msg("\"%s\" was taken", copy);
    free(copy);
    assert_int_equal(names.n, 0);
    if (rows[i].fault == NULL ? fault != NULL : fault == NULL || strstr(fault, rows[i].fault) != fault)
      fail_msg("\"%s\": %s", rows[i].text, fault != NULL ? fault : "no fault");
  }
}

/* Its layout is the same on all nodes, whatever their version: docs/internals/wire-format.md. */
TEST(keys) {
  struct host_names names = {0};
  struct address a, same, other_port, b, ip = {.family = ADDRESS_IP6, .ip = {0xfe}, .port = 1};
  const char *fault;
  char text[ADDRESS_TEXT_MAX];
  assert_int_equal(host_name_parse("b.test:2", &names, &b, &fault), 0);
  assert_int_equal(host_name_parse("a.test:8000", &names, &a, &fault), 0);
  assert_int_equal(host_name_parse("A.TEST:8000", &names, &same, &fault), 0);
  assert_int_equal(host_name_parse("a.test:9", &names, &other_port, &fault), 0);
  assert_int_equal(names.n, 2);
  assert_true(address_equal(&a, &same));
  assert_false(address_equal(&a, &other_port));
  assert_string_equal(address_format(&a, text), "[fd4f:a267:e9e9:0:cbd0:1523:1ca2:c74e]:8000");
  assert_string_equal(host_name_find(&names, &other_port), "a.test");
  assert_null(host_name_find(&names, &ip));
  assert_false(address_is_name(&ip));
  assert_true(host_name_compare(&names, &a, &b) < 0);
  assert_true(host_name_compare(&names, &a, &other_port) > 0);
  assert_true(host_name_compare(&names, &ip, &a) < 0);
  assert_int_equal(host_name_compare(&names, &a, &same), 0);
}

/* ---- Ids of clusters ---- */

/* Goal: a cluster's id is told as 32 hexadecimal digits, and none from one with a single bit. */

TEST(ids_print_in_hexadecimal) {
  const uint8_t id[CLUSTER_ID_BYTES] = {0x00, 0x0f, 0xf0, 0xff, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 0xab, 0xcd};
  char text[CLUSTER_ID_TEXT_BYTES];
  assert_ptr_equal(cluster_id_to_hex(id, text), text);
  assert_string_equal(text, "000ff0ff0102030405060708090aabcd");
}

TEST(one_bit_makes_an_id) {
  uint8_t id[CLUSTER_ID_BYTES] = {0};
  assert_true(cluster_id_is_none(id));
  for (int i = 0; i < CLUSTER_ID_BYTES; i++) {
    id[i] = 1;
    assert_false(cluster_id_is_none(id));
    id[i] = 0;
  }
}

/* Goal: an id says when and by which version the cluster was founded, and older versions read the time where
 * it always was. */
TEST(an_id_names_its_founder) {
  enum { WALL_MS = 1789000000123, PROTOCOL = 7 };
  uint8_t id[CLUSTER_ID_BYTES];
  memset(id, 0xab, sizeof id);
  cluster_id_set_created_ms(id, WALL_MS);
  assert_int_equal(cluster_id_protocol_version(id), 0);
  cluster_id_set_protocol_version(id, PROTOCOL);
  assert_int_equal(cluster_id_protocol_version(id), PROTOCOL);
  assert_int_equal(cluster_id_created_ms(id), WALL_MS);
  for (int i = 10; i < CLUSTER_ID_BYTES; i++) assert_int_equal(id[i], 0xab); /* as random as they were */
}
