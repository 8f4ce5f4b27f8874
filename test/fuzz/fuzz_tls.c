/* A client and a server by TLS, between whom bytes are cut, changed, lost, repeated and made up. Each side
 * only ever hears the beginning of what the other has said, and all of it if nothing was done to it. Then
 * certificates and keys with changes: they are refused with a reason, or taken. */
#include "fuzz.h"

#include "certificates.h"
#include "tls/tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { STEPS_MAX = 64, SAID_BYTES_MAX = 1 << 16, YEAR_S = 365 * 24 * 60 * 60 };

struct side {
  struct tls *tls;
  struct bytes said, heard, sent;
  bool has_ended;
  bool is_spoiled; /* something was done to what it has sent */
};

static struct certificate certificate;
static struct tls_identity *identity;
static struct tls_authorities *authorities;

static void prepare(void) {
  char why[TLS_WHY_BYTES], path[] = "fuzz-tls-XXXXXX";
  certificate = certificate_make("db1.test", -YEAR_S, YEAR_S);
  const struct tls_text text = {"text", slice_of_bytes(&certificate.text)},
                        key = {"key", slice_of_bytes(&certificate.key)};
  identity = tls_identity_new(&text, &key, why);
  const int fd = mkstemp(path);
  FUZZ_CHECK(write(fd, certificate.text.data, certificate.text.n) == (ssize_t)certificate.text.n);
  authorities = tls_authorities_new(path, why);
  close(fd);
  unlink(path);
  FUZZ_CHECK(identity != NULL && authorities != NULL);
}

/* Brings the other side up to n bytes of what this one has sent. */
static void carry(struct side *from, struct side *to, size_t n) {
  n = smaller_of(n, from->sent.n);
  const enum tls_state before = tls_state(to->tls),
                       after = tls_receive(to->tls, from->sent.data, n, &to->heard, &to->sent);
  bytes_consume(&from->sent, n);
  FUZZ_CHECK(after >= before);
  FUZZ_CHECK(after != TLS_HAS_FAILED || tls_why(to->tls) != NULL);
  FUZZ_CHECK(to->heard.n == 0 ||
             (to->heard.n <= from->said.n && memcmp(to->heard.data, from->said.data, to->heard.n) == 0));
}

static void spoil(struct fuzz_input *in, struct side *side, uint8_t how) {
  struct bytes *sent = &side->sent;
  if (sent->n == 0) return;
  const size_t at = (fuzz_byte(in) | (size_t)fuzz_byte(in) << 8) % sent->n;
  const uint8_t byte = fuzz_byte(in);
  side->is_spoiled = true;
  if (how == 0) {
    sent->data[at] ^= byte;
  } else if (how == 1) {
    sent->n = at;
  } else if (how == 2 && sent->n < SAID_BYTES_MAX) {
    bytes_reserve(sent, sent->n);
    bytes_append(sent, sent->data + at, sent->n - at);
  } else {
    sent->data[at] = byte;
    for (size_t i = at + 1; i < sent->n && i < at + 8; i++) sent->data[i] = fuzz_byte(in);
  }
}

static void converse(struct fuzz_input *in) {
  static const char words[SAID_BYTES_MAX / 16] = "a word";
  struct side sides[] = {{.tls = tls_connect(authorities, "db1.test")}, {.tls = tls_accept(identity)}};
  tls_receive(sides[0].tls, NULL, 0, &sides[0].heard, &sides[0].sent);
  for (unsigned steps = 0; steps < STEPS_MAX && in->at < in->end; steps++) {
    const uint8_t choice = fuzz_byte(in);
    struct side *one = &sides[choice & 1], *other = &sides[~choice & 1];
    const size_t n = fuzz_byte(in) * (size_t)(choice >> 4);
    if (choice % 16 < 8) {
      carry(one, other, choice % 16 < 6 ? SIZE_MAX : n);
    } else if (choice % 16 < 12) {
      const size_t before = one->sent.n;
      tls_send(one->tls, words, n, &one->sent);
      if (one->sent.n > before) bytes_append(&one->said, words, n);
    } else if (choice % 16 < 14) {
      const size_t before = one->sent.n;
      if (n > 3000) tls_end(one->tls, &one->sent);
      one->has_ended = one->has_ended || one->sent.n > before;
    } else {
      spoil(in, one, choice >> 6);
    }
  }
  while (sides[0].sent.n > 0 || sides[1].sent.n > 0) {
    carry(&sides[0], &sides[1], SIZE_MAX);
    carry(&sides[1], &sides[0], SIZE_MAX);
  }
  for (int i = 0; i < 2 && !sides[0].is_spoiled && !sides[1].is_spoiled; i++) {
    FUZZ_CHECK(sides[!i].heard.n == sides[i].said.n && tls_state(sides[i].tls) != TLS_HAS_FAILED);
    FUZZ_CHECK(!sides[i].has_ended || tls_state(sides[!i].tls) == TLS_HAS_ENDED);
  }
  for (int i = 0; i < 2; i++) {
    tls_connection_free(sides[i].tls);
    bytes_close(&sides[i].said);
    bytes_close(&sides[i].heard);
    bytes_close(&sides[i].sent);
  }
}

/* Changes some bytes of the texts that make an identity. */
static void read_changed(struct fuzz_input *in) {
  struct bytes text = {0}, key = {0};
  char why[TLS_WHY_BYTES] = "";
  bytes_append_slice(&text, slice_of_bytes(&certificate.text));
  bytes_append_slice(&key, slice_of_bytes(&certificate.key));
  FUZZ_CHECK(text.n > 0 && key.n > 0);
  for (unsigned changes = fuzz_byte(in) % 4; changes > 0; changes--) {
    struct bytes *changed = fuzz_byte(in) % 2 == 0 ? &text : &key;
    const size_t at = (fuzz_byte(in) | (size_t)fuzz_byte(in) << 8) % changed->n;
    changed->data[at] = fuzz_byte(in);
  }
  const struct tls_text of_file = {"text", slice_of_bytes(&text)}, of_key = {"key", slice_of_bytes(&key)};
  struct tls_identity *changed = tls_identity_new(&of_file, &of_key, why);
  FUZZ_CHECK(changed != NULL || why[0] != '\0');
  if (changed != NULL) (void)tls_identity_is_for(changed, "db1.test");
  tls_identity_free(changed);
  bytes_close(&text);
  bytes_close(&key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  if (identity == NULL) prepare();
  if (fuzz_byte(&in) % 4 == 0)
    read_changed(&in);
  else
    converse(&in);
  return 0;
}
