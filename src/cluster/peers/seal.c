/* Keys, nonces and encryption, and the guard against copied datagrams. internal.h explains the scheme. */
#include "base/codec.h"
#include "peers/internal.h"

#include <assert.h>
#include <sodium.h>
#include <string.h>

static_assert(SEAL_KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES,
              "the size must match the cipher's");
static_assert(SEAL_NONCE_BYTES == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES,
              "the size must match the cipher's");
static_assert(SEAL_TAG_BYTES == crypto_aead_xchacha20poly1305_ietf_ABYTES,
              "the size must match the cipher's");

/* ---- Keys ---- */

/* Derives `out` with BLAKE2b. Its personalisation keeps keys for one purpose apart from keys for another. */
static void derive(const uint8_t key[32], const char *purpose, const void *data, size_t data_n, uint8_t *out,
                   size_t n) {
  uint8_t personal[crypto_generichash_blake2b_PERSONALBYTES] = {0};
  const struct slice name = slice_of(purpose);
  assert(name.n <= sizeof personal);
  memcpy(personal, name.at, name.n);
  int error = crypto_generichash_blake2b_salt_personal(out, n, data, data_n, key, 32, NULL, personal);
  assert(error == 0);
  (void)error;
}

void seal_keys_derive(const uint8_t secret[SECRET_BYTES], struct seal_keys *keys) {
  derive(secret, "coracle-datagram", NULL, 0, keys->datagrams, sizeof keys->datagrams);
  derive(secret, "coracle-streams", NULL, 0, keys->streams, sizeof keys->streams);
  uint8_t id[crypto_generichash_BYTES_MIN];
  derive(secret, "coracle-id", NULL, 0, id, sizeof id);
  memcpy(&keys->id, id, sizeof keys->id);
}

void seal_streams_derive(const struct seal_keys *keys, enum seal_use use,
                         const uint8_t leader_random[SEAL_RANDOM_BYTES],
                         const uint8_t follower_random[SEAL_RANDOM_BYTES], struct seal_stream *to_follower,
                         struct seal_stream *to_leader) {
  uint8_t randoms[2 * SEAL_RANDOM_BYTES], both[2 * SEAL_KEY_BYTES];
  memcpy(randoms, leader_random, SEAL_RANDOM_BYTES);
  memcpy(randoms + SEAL_RANDOM_BYTES, follower_random, SEAL_RANDOM_BYTES);
  const char *purpose = use == SEAL_WRITES ? "coracle-writes" : "coracle-stream";
  derive(keys->streams, purpose, randoms, sizeof randoms, both, sizeof both);
  *to_follower = (struct seal_stream){.frames = 0};
  *to_leader = (struct seal_stream){.frames = 0};
  memcpy(to_follower->key, both, SEAL_KEY_BYTES);
  memcpy(to_leader->key, both + SEAL_KEY_BYTES, SEAL_KEY_BYTES);
  seal_forget(both, sizeof both);
}

void seal_forget(void *data, size_t n) {
  sodium_memzero(data, n);
}

/* ---- Numbers that are used once ---- */

void seal_source_init(struct seal_source *source, const uint8_t entropy[SEAL_ENTROPY_BYTES]) {
  assert(!sodium_is_zero(entropy, SEAL_ENTROPY_BYTES)); /* the caller has to fill it in */
  *source = (struct seal_source){.nonces = 0};
  memcpy(source->entropy, entropy, sizeof source->entropy);
  derive(entropy, "coracle-nonces", NULL, 0, source->prefix, sizeof source->prefix);
}

void seal_source_nonce(struct seal_source *source, uint8_t nonce[SEAL_NONCE_BYTES]) {
  memcpy(nonce, source->prefix, sizeof source->prefix);
  write_uint(nonce + sizeof source->prefix, ++source->nonces, 8);
}

void seal_source_random(struct seal_source *source, uint8_t random[SEAL_RANDOM_BYTES]) {
  uint8_t number[8];
  write_uint(number, ++source->randoms, 8);
  derive(source->entropy, "coracle-randoms", number, sizeof number, random, SEAL_RANDOM_BYTES);
}

/* ---- The seal ---- */

void seal_in_place(const uint8_t key[SEAL_KEY_BYTES], const uint8_t nonce[SEAL_NONCE_BYTES],
                   const void *clear, size_t clear_n, uint8_t *data, size_t n, uint8_t tag[SEAL_TAG_BYTES]) {
  crypto_aead_xchacha20poly1305_ietf_encrypt_detached(data, tag, NULL, data, n, clear, clear_n, NULL, nonce,
                                                      key);
}

bool seal_open_in_place(const uint8_t key[SEAL_KEY_BYTES], const uint8_t nonce[SEAL_NONCE_BYTES],
                        const void *clear, size_t clear_n, uint8_t *data, size_t n,
                        const uint8_t tag[SEAL_TAG_BYTES]) {
  return crypto_aead_xchacha20poly1305_ietf_decrypt_detached(data, NULL, data, n, tag, clear, clear_n, nonce,
                                                             key) == 0;
}

/* ---- Copied datagrams ---- */

bool replay_window_take(struct replay_window *window, uint64_t start, uint64_t counter) {
  const bool is_empty = window->seen == 0;
  if (is_empty || start > window->start) {
    *window = (struct replay_window){.start = start, .counter = counter, .seen = 1};
    return true;
  }
  if (start < window->start) return false;
  if (counter > window->counter) {
    const uint64_t ahead = counter - window->counter;
    window->seen = ahead < REPLAY_WINDOW ? window->seen << ahead | 1 : 1;
    window->counter = counter;
    return true;
  }
  const uint64_t behind = window->counter - counter;
  if (behind >= REPLAY_WINDOW || (window->seen >> behind & 1) != 0) return false;
  window->seen |= UINT64_C(1) << behind;
  return true;
}

/* Returns the place of that sender. A new one gets a free place, or that of the sender silent for longest
 * that is no member. */
static struct sender *find_sender(struct senders *senders, const struct coracle_raft_configuration *members,
                                  uint64_t id) {
  struct sender *place = NULL;
  static_assert((int)SENDERS_MAX > (int)CORACLE_RAFT_MEMBERS_MAX, "the sender table must hold all members");
  for (size_t i = 0; i < SENDERS_MAX; i++)
    if (senders->all[i].id == id) return &senders->all[i];
  for (size_t i = 0; i < SENDERS_MAX && (place == NULL || place->id != 0); i++) {
    struct sender *sender = &senders->all[i];
    bool is_member = false;
    for (uint32_t k = 0; k < members->members_n; k++) is_member |= members->members[k].id == sender->id;
    if (sender->id != 0 && is_member) continue;
    if (sender->id == 0 || place == NULL || sender->heard_ms < place->heard_ms) place = sender;
  }
  *place = (struct sender){.id = id};
  return place;
}

enum sender_verdict senders_take(struct senders *senders, const struct coracle_raft_configuration *members,
                                 uint64_t id, uint64_t start, uint64_t counter, uint64_t now_ms) {
  enum { OLDER_MS = 2000, OLDER_N = 10 }; /* late datagrams are older too, but they are few, and soon over */
  struct sender *sender = find_sender(senders, members, id);
  const bool is_older = sender->window.seen != 0 && start < sender->window.start;
  if (is_older && now_ms - sender->heard_ms >= SENDER_SILENT_MS) *sender = (struct sender){.id = id};
  if (replay_window_take(&sender->window, start, counter)) {
    sender->heard_ms = now_ms;
    return SENDER_FIRST;
  }
  if (!is_older) return SENDER_AGAIN;
  if (sender->older_ms == 0) sender->older_ms = now_ms;
  return ++sender->older_n >= OLDER_N && now_ms - sender->older_ms >= OLDER_MS ? SENDER_DOUBLED
                                                                               : SENDER_AGAIN;
}
