/* Builds grants from the records in the store, and finds them by the hash of a token. */
#include "auth/grants.h"
#include "base/array.h"
#include "base/codec.h"
#include "base/memory.h"

#include <sodium.h>
#include <stdlib.h>

enum { RECORD_VERSION = 1 };

struct token_entry {
  const uint8_t *hash; /* points into the grant */
  struct grant *grant;
};

const char *right_name(enum right right) {
  static const char *const names[] = {[RIGHT_NOTHING] = "nothing",
                                      [RIGHT_WATCH] = "watch",
                                      [RIGHT_READ] = "read",
                                      [RIGHT_WRITE] = "write",
                                      [RIGHT_MANAGE] = "manage"};
  return names[right];
}

/* ---- The format of tokens ---- */

enum { TOKEN_SUM_BYTES = 3 };

static void add_checksum(uint8_t bytes[TOKEN_RANDOM_BYTES + TOKEN_SUM_BYTES]) {
  uint8_t hash[crypto_generichash_BYTES_MIN];
  crypto_generichash(hash, sizeof hash, bytes, TOKEN_RANDOM_BYTES, NULL, 0);
  memcpy(bytes + TOKEN_RANDOM_BYTES, hash, TOKEN_SUM_BYTES);
}

void token_from_random_bytes(const uint8_t random[TOKEN_RANDOM_BYTES], char text[TOKEN_TEXT_BYTES]) {
  uint8_t bytes[TOKEN_RANDOM_BYTES + TOKEN_SUM_BYTES];
  memcpy(bytes, random, TOKEN_RANDOM_BYTES);
  add_checksum(bytes);
  memcpy(text, TOKEN_PREFIX, sizeof TOKEN_PREFIX);
  sodium_bin2base64(text + sizeof TOKEN_PREFIX - 1, TOKEN_TEXT_BYTES - (sizeof TOKEN_PREFIX - 1), bytes,
                    sizeof bytes, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
}

enum { PREFIX_BYTES = sizeof TOKEN_PREFIX - 1 };

bool token_has_prefix(struct slice token) {
  return token.n >= PREFIX_BYTES && memcmp(token.at, TOKEN_PREFIX, PREFIX_BYTES) == 0;
}

bool token_checksum_is_valid(struct slice token) {
  uint8_t bytes[TOKEN_RANDOM_BYTES + TOKEN_SUM_BYTES], sum[TOKEN_SUM_BYTES];
  size_t n;
  if (token.n != TOKEN_TEXT_BYTES - 1 || !token_has_prefix(token) ||
      sodium_base642bin(bytes, sizeof bytes, token.at + PREFIX_BYTES, token.n - PREFIX_BYTES, NULL, &n, NULL,
                        sodium_base64_VARIANT_URLSAFE_NO_PADDING) != 0 ||
      n != sizeof bytes)
    return false;
  memcpy(sum, bytes + TOKEN_RANDOM_BYTES, sizeof sum);
  add_checksum(bytes);
  return memcmp(sum, bytes + TOKEN_RANDOM_BYTES, sizeof sum) == 0;
}

void token_hash(struct slice token, uint8_t hash[TOKEN_HASH_BYTES]) {
  /* Tokens are long and random, so they need no slow password hash. */
  crypto_generichash(hash, TOKEN_HASH_BYTES, (const uint8_t *)token.at, token.n, NULL, 0);
}

/* ---- Nonces ----
 *
 * A nonce holds its sequence number, its creation time, and a keyed hash of both. The node thus stores only
 * one bit per nonce, which matters because any client can cause nonces to be issued. */

enum { NONCE_PLAIN_BYTES = 16, NONCE_BYTES = 32, NONCE_MS = 60000 };

void nonce_make(struct nonces *nonces, uint64_t now_ms, char text[NONCE_TEXT_BYTES]) {
  uint8_t bytes[NONCE_BYTES];
  const uint64_t position = ++nonces->made % NONCES_KEPT;
  nonces->used[position / 8] &= (uint8_t) ~(1U << position % 8);
  write_uint(write_uint(bytes, nonces->made, 8), now_ms, 8);
  crypto_generichash(bytes + NONCE_PLAIN_BYTES, NONCE_BYTES - NONCE_PLAIN_BYTES, bytes, NONCE_PLAIN_BYTES,
                     nonces->key, sizeof nonces->key);
  sodium_bin2hex(text, NONCE_TEXT_BYTES, bytes, sizeof bytes);
}

bool nonce_consume(struct nonces *nonces, struct slice text, uint64_t now_ms) {
  uint8_t bytes[NONCE_BYTES], hash[NONCE_BYTES - NONCE_PLAIN_BYTES];
  size_t n;
  if (sodium_hex2bin(bytes, sizeof bytes, text.at, text.n, NULL, &n, NULL) != 0 || n != sizeof bytes)
    return false;
  crypto_generichash(hash, sizeof hash, bytes, NONCE_PLAIN_BYTES, nonces->key, sizeof nonces->key);
  if (sodium_memcmp(hash, bytes + NONCE_PLAIN_BYTES, sizeof hash) != 0) return false;
  struct reader r = reader_of(bytes, NONCE_PLAIN_BYTES);
  const uint64_t number = get_u64(&r), made_ms = get_u64(&r);
  if (now_ms - made_ms >= NONCE_MS || nonces->made - number >= NONCES_KEPT) return false;
  uint8_t *bits = &nonces->used[number % NONCES_KEPT / 8];
  const uint8_t bit = (uint8_t)(1U << number % 8);
  if (*bits & bit) return false;
  *bits |= bit;
  return true;
}

/* ---- Names ---- */

bool token_name_is_valid(struct slice name) {
  return collection_name_is_valid(name) && name.n <= GRANT_NAME_BYTES_MAX;
}

bool collection_pattern_is_valid(struct slice pattern) {
  const bool is_prefix = pattern.n > 1 && pattern.at[pattern.n - 1] == '*';
  if (is_prefix) pattern.n--;
  return pattern.n > 0 && (collection_name_is_valid(pattern) || (is_prefix && slice_is(pattern, ".")));
}

bool collection_list_next(struct slice *list, struct slice *name) {
  while (list->n > 0 && list->at[0] == ',') *list = (struct slice){list->at + 1, list->n - 1};
  if (list->n == 0) return false;
  const char *comma = memchr(list->at, ',', list->n);
  *name = (struct slice){list->at, comma != NULL ? (size_t)(comma - list->at) : list->n};
  *list = (struct slice){list->at + name->n, list->n - name->n};
  return true;
}

/* ---- One grant ---- */

struct grant *grant_ref(struct grant *grant) {
  grant->references++;
  return grant;
}

void grant_unref(struct grant *grant) {
  if (grant == NULL || --grant->references > 0) return;
  bytes_close(&grant->collections);
  free(grant);
}

static struct grant *grant_new(const char *name, enum right may) {
  struct grant *grant = memory_zalloc(sizeof *grant);
  grant->references = 1;
  grant->may = may;
  memcpy(grant->name, name, strlen(name) + 1);
  return grant;
}

void grant_encode(const struct grant *grant, struct bytes *out) {
  put_u8(out, RECORD_VERSION);
  put_u8(out, (uint8_t)grant->may);
  put_u64(out, grant->made_ms);
  put_u16(out, (uint16_t)grant->collections.n);
  bytes_append_slice(out, slice_of_bytes(&grant->collections));
  put_u8(out, (uint8_t)grant->tokens_n);
  bytes_append(out, grant->tokens, grant->tokens_n * TOKEN_HASH_BYTES);
}

bool grant_decode(struct slice record, struct grant *grant) {
  struct reader r = reader_of(record.at, record.n);
  const bool is_known = get_u8(&r) == RECORD_VERSION;
  const uint8_t may = get_u8(&r);
  grant->made_ms = get_u64(&r);
  const size_t collections_n = get_u16(&r);
  const uint8_t *collections = get_raw(&r, collections_n);
  if (collections != NULL) bytes_append(&grant->collections, collections, collections_n);
  const size_t tokens_n = get_u8(&r);
  const uint8_t *tokens = tokens_n <= GRANT_TOKENS_MAX ? get_raw(&r, tokens_n * TOKEN_HASH_BYTES) : NULL;
  if (!is_known || !reader_ok(&r) || tokens == NULL || reader_left(&r) > 0 || may >= RIGHTS_N) return false;
  grant->may = may;
  grant->tokens_n = tokens_n;
  memcpy(grant->tokens, tokens, tokens_n * TOKEN_HASH_BYTES);
  return true;
}

struct slice grant_seek_allowed_collection(const struct grant *grant, struct slice name) {
  struct slice rest = slice_of_bytes(&grant->collections), pattern, first = {0};
  if (rest.n == 0) return name;
  while (collection_list_next(&rest, &pattern)) {
    const bool is_prefix = pattern.at[pattern.n - 1] == '*';
    if (is_prefix) pattern.n--;
    if (is_prefix && name.n >= pattern.n && memcmp(name.at, pattern.at, pattern.n) == 0) return name;
    if (slice_compare(pattern, name) >= 0 && (first.at == NULL || slice_compare(pattern, first) < 0))
      first = pattern;
  }
  return first.at != NULL && slice_equal(first, name) ? name : first;
}

/* `collection` may itself be a pattern. The grant must then allow every collection that it matches. */
bool grant_allows_collection(const struct grant *grant, struct slice collection) {
  struct slice rest = slice_of_bytes(&grant->collections), pattern;
  if (rest.n == 0) return true;
  while (collection_list_next(&rest, &pattern)) {
    const bool is_prefix = pattern.at[pattern.n - 1] == '*';
    if (is_prefix) pattern.n--;
    if ((is_prefix ? collection.n >= pattern.n : collection.n == pattern.n) &&
        memcmp(collection.at, pattern.at, pattern.n) == 0)
      return true;
  }
  return false;
}

bool grant_allows_all_of(const struct grant *grant, const struct grant *other) {
  struct slice rest = slice_of_bytes(&other->collections), pattern;
  if (grant->may < other->may || (rest.n == 0 && grant->collections.n > 0)) return false;
  while (collection_list_next(&rest, &pattern))
    if (!grant_allows_collection(grant, pattern)) return false;
  return true;
}

bool grant_allows(const struct grant *grant, enum required_right need, struct slice collection) {
  switch (need) {
  case NEED_NOTHING:
    return true;
  case NEED_STATUS:
    return grant->may >= RIGHT_WATCH;
  case NEED_WATCH:
    return grant->may >= RIGHT_WATCH && grant->collections.n == 0;
  case NEED_READ:
  case NEED_WRITE:
    return grant->may >= (need == NEED_READ ? RIGHT_READ : RIGHT_WRITE) &&
           (collection.at == NULL || grant_allows_collection(grant, collection));
  case NEED_MANAGE:
    break;
  }
  return grant->may == RIGHT_MANAGE;
}

bool grant_next_collection(const struct grant *grant, const struct store *store, struct slice after,
                           struct slice *name, uint64_t *count) {
  bool is_there = store_collection_after(store, after, name, count);
  while (is_there && !grant_allows_collection(grant, *name)) {
    struct store_record *const *records;
    const struct slice from = grant_seek_allowed_collection(grant, *name);
    is_there = from.at != NULL && store_records_after(store, from, (struct slice){0}, &records) > 0;
    if (!is_there) break;
    *name = store_record_collection(records[0]);
    *count = store_count(store, *name);
  }
  return is_there;
}

/* ---- All grants ---- */

void grants_init(struct grants *grants) {
  *grants = (struct grants){.anyone = grant_new(GRANT_ANYONE, RIGHT_MANAGE),
                            .closed = grant_new(GRANT_ANYONE, RIGHT_NOTHING),
                            .nobody = grant_new("nobody", RIGHT_NOTHING),
                            .host = grant_new("", RIGHT_MANAGE),
                            .default_right = RIGHT_MANAGE};
}

void grants_deny_by_default(struct grants *grants) {
  grants->default_right = RIGHT_NOTHING;
  grants->anyone->may = RIGHT_NOTHING;
}

static void end_grant(struct grant *grant) {
  grant->has_ended = true;
  grant_unref(grant);
}

void grants_close(struct grants *grants) {
  for (size_t i = 0; i < grants->n; i++) end_grant(grants->all[i]);
  end_grant(grants->anyone);
  end_grant(grants->closed);
  end_grant(grants->nobody);
  end_grant(grants->host);
  free(grants->all);
  free(grants->tokens);
}

static int compare_entries(const void *a, const void *b) {
  const struct token_entry *left = a, *right = b;
  return memcmp(left->hash, right->hash, TOKEN_HASH_BYTES);
}

struct grant *grants_find_by_token_hash(const struct grants *grants, const uint8_t token[TOKEN_HASH_BYTES]) {
  const struct token_entry key = {.hash = token};
  if (grants->tokens_n == 0) return NULL;
  const struct token_entry *found =
      bsearch(&key, grants->tokens, grants->tokens_n, sizeof *grants->tokens, compare_entries);
  return found != NULL ? found->grant : NULL;
}

/* Builds the grant for a record. A record of a newer version gets no rights, because it may hold restrictions
 * that this node does not understand. */
static struct grant *make_grant(const struct store_record *record) {
  char name[GRANT_NAME_BYTES_MAX + 1] = "";
  const struct slice id = store_record_id(record);
  if (id.n <= GRANT_NAME_BYTES_MAX) memcpy(name, id.at, id.n);
  struct grant *grant = grant_new(name, RIGHT_NOTHING);
  grant->revision = record->revision;
  if (grant_decode(store_record_body(record), grant)) return grant;
  grant->may = RIGHT_NOTHING;
  grant->tokens_n = 0;
  return grant;
}

bool grants_refresh(struct grants *grants, const struct store *store) {
  const struct slice collection = slice_of(TOKENS_COLLECTION);
  const struct state_hash hash = store_tokens_hash(store);
  if (state_hash_equal(hash, grants->made_of)) return false;

  /* Merge the records with the previous grants; both are sorted by name. An unchanged grant is reused, so
   * that the requests that hold it need no new check. */
  struct grant **before = grants->all, *anyone = NULL;
  const size_t before_n = grants->n, count = (size_t)store_count(store, collection);
  size_t at = 0;
  grants->made_of = hash;
  grants->all = memory_alloc((count + 1) * sizeof *grants->all);
  grants->n = 0;
  ARRAY_GROW(grants->tokens, grants->tokens_capacity, GRANT_TOKENS_MAX * count + 1);
  grants->tokens_n = 0;
  struct slice last = {0};
  for (;;) {
    const struct store_record *record = store_after(store, collection, last);
    if (record == NULL) break;
    last = store_record_id(record);
    struct grant *grant = NULL;
    /* Previous grants that sort before this record have lost their own records. */
    while (at < before_n && slice_compare(slice_of(before[at]->name), last) < 0) end_grant(before[at++]);
    if (at < before_n && slice_is(last, before[at]->name)) {
      grant = before[at++];
      if (grant->revision != record->revision) {
        end_grant(grant);
        grant = NULL;
      }
    }
    if (grant == NULL) grant = make_grant(record);
    grants->all[grants->n++] = grant;
    for (size_t i = 0; i < grant->tokens_n; i++)
      grants->tokens[grants->tokens_n++] = (struct token_entry){grant->tokens[i], grant};
    if (slice_is(last, GRANT_ANYONE)) anyone = grant;
  }
  while (at < before_n) end_grant(before[at++]);
  free(before);
  qsort(grants->tokens, grants->tokens_n, sizeof *grants->tokens, compare_entries);

  if (anyone == NULL && !grants_store_anyone(grants)) return true; /* "anyone" still has no record */
  if (anyone == grants->anyone) return true;
  /* The record of "anyone" was created, changed or deleted. Without one, the default right applies. */
  struct grant *former = grants->anyone;
  grants->anyone = anyone != NULL ? grant_ref(anyone) : grant_new(GRANT_ANYONE, grants->default_right);
  end_grant(former);
  return true;
}
