/* Tokens, and the rights that they grant.
 *
 * The store keeps one record for each token name, with the name's rights and the hashes of up to two tokens.
 * A request without a token has the rights of the name "anyone". While that name has no record, each node
 * decides by itself: an open node gives it full rights, and a closed node gives it none.
 *
 * Each node caches the records as grants, and rebuilds the cache when they change. A request holds a
 * reference to its grant. If that grant ends, because the token was removed, expired or changed, the request
 * continues only if the new grant allows at least as much.
 *
 * Rights are checked before a command is proposed, never when it is applied, so that nodes cannot diverge. A
 * follower may not know a new token yet. For a read it then catches up first; for a write it forwards the
 * token's hash, and the leader decides. */
#ifndef CORACLE_AUTH_GRANTS_H
#define CORACLE_AUTH_GRANTS_H

#include "store/store.h"

enum {
  GRANTS_MAX = 1000,
  GRANT_NAME_BYTES_MAX = 64,
  GRANT_COLLECTIONS_MAX = 64,
  GRANT_TOKENS_MAX = 2, /* the old and the new token are both valid during a renewal */
  TOKEN_HASH_BYTES = 32,
  TOKEN_RANDOM_BYTES = 24,
};
#define GRANT_ANYONE "anyone"

enum right { RIGHT_NOTHING, RIGHT_WATCH, RIGHT_READ, RIGHT_WRITE, RIGHT_MANAGE, RIGHTS_N };
const char *right_name(enum right);

/* The right that a route needs. */
enum required_right {
  NEED_NOTHING,
  NEED_STATUS, /* any right except RIGHT_NOTHING */
  NEED_WATCH,  /* at least RIGHT_WATCH, and not limited to some collections */
  NEED_READ,   /* read access to the collection in the URL; without one, the endpoint checks access */
  NEED_WRITE,  /* like NEED_READ, but for writing */
  NEED_MANAGE,
};

/* A grant is a cached copy of one revision of a token's record: its name, rights and token hashes. */
struct grant {
  uint32_t references;
  bool has_ended;
  enum right may;
  char name[GRANT_NAME_BYTES_MAX + 1]; /* empty for a client that used the cluster secret */
  struct bytes collections; /* allowed collections, such as "items,carts-*"; empty means all; owned */
  uint64_t made_ms;         /* Unix time at which the newest token was created */
  uint64_t revision;        /* revision of the record, or 0 if there is none */
  uint8_t tokens[GRANT_TOKENS_MAX][TOKEN_HASH_BYTES]; /* token hashes, oldest first */
  size_t tokens_n;
  uint64_t name_hash; /* the table of request shapes caches its hash of `name` here; 0 until then */

  /* Rejected requests are logged at a limited rate per token name, so one client cannot flood the log. */
  uint64_t logged_until_ms; /* rate limit: each log line adds a minute; logging pauses if far in the future */
  uint64_t unlogged_n;      /* number of rejections left unlogged since the last logged one */
  uint64_t exposed_ms;      /* time of the last warning that the token was sent without TLS, or 0 */
};

struct grant *grant_ref(struct grant *);
void grant_unref(struct grant *); /* accepts NULL */

/* Encodes a grant as its record in the store: u8 format version, u8 `may`, u64 made_ms, u16 length of
 * `collections`, their text, u8 tokens_n, the token hashes. The record can expire like a document. */
void grant_encode(const struct grant *, struct bytes *out);
/* Returns false if the record is malformed or of a newer format. Always close grant->collections after. */
MUST_CHECK bool grant_decode(struct slice record, struct grant *);

/* Returns true if the grant is unrestricted, or one of its collection patterns matches `collection`. */
bool grant_allows_collection(const struct grant *, struct slice collection);
/* Returns the smallest string >= `name` that the grant allows as a collection name, so that a scan can skip
 * forbidden collections. The result's .at is NULL if there is none. */
struct slice grant_seek_allowed_collection(const struct grant *, struct slice name);
/* Returns true if the grant allows everything that `other` allows. */
bool grant_allows_all_of(const struct grant *, const struct grant *other);
/* Returns true if the grant satisfies `need`. collection.at is NULL if the request names no collection. */
bool grant_allows(const struct grant *, enum required_right, struct slice collection);

/* Finds the next collection after `after` that the grant allows, and its number of documents. */
bool grant_next_collection(const struct grant *, const struct store *, struct slice after, struct slice *name,
                           uint64_t *count);

bool token_name_is_valid(struct slice);
/* Returns true for a collection name such as "items", or a prefix such as "carts-*". */
bool collection_pattern_is_valid(struct slice);
/* Moves the first name of the comma-separated *list into *name. Returns false if the list is empty. */
bool collection_list_next(struct slice *list, struct slice *name);

struct token_entry;

/* This node's cache of all current grants. */
struct grants {
  struct state_hash made_of; /* hash of the token records that the cache was built from */
  struct grant **all;        /* one grant per record, sorted by name; owned */
  size_t n;
  struct token_entry *tokens; /* all token hashes, sorted for binary search; owned */
  size_t tokens_n, tokens_capacity;
  struct grant *anyone;     /* the rights of requests without a token; owned */
  struct grant *closed;     /* "anyone" as a closed node has it while there is no record; owned */
  struct grant *nobody;     /* a grant without rights, used until this node has loaded the tokens; owned */
  struct grant *host;       /* the rights of a client that proved it knows the cluster secret; owned */
  enum right default_right; /* of "anyone", while the store has no record of that name */
};
void grants_init(struct grants *);
/* Gives "anyone" no rights by default. Call it before the first grants_refresh(). */
void grants_deny_by_default(struct grants *);
/* Returns true if "anyone" has a record, and so has the same rights on all nodes. */
static inline bool grants_store_anyone(const struct grants *grants) {
  return grants->anyone->revision != 0;
}
void grants_close(struct grants *);
/* Rebuilds the cache if the tokens in the store have changed. Returns true if they have. */
bool grants_refresh(struct grants *, const struct store *);
/* Returns the grant for a token's hash, or NULL. The pointer is valid until grants_refresh(). */
struct grant *grants_find_by_token_hash(const struct grants *, const uint8_t token[TOKEN_HASH_BYTES]);

/* ---- The format of tokens ----
 *
 * A token is "cor_" and 36 characters of base64url, which encode 24 random bytes and a 3-byte checksum. The
 * checksum distinguishes a truncated token from an unknown one. Tokens generated elsewhere are accepted
 * too. */
#define TOKEN_PREFIX "cor_"
enum { TOKEN_TEXT_BYTES = 4 + 36 + 1 }; /* includes the NUL */

void token_from_random_bytes(const uint8_t random[TOKEN_RANDOM_BYTES], char text[TOKEN_TEXT_BYTES]);
bool token_has_prefix(struct slice);
/* Returns true if the text is a complete Coracle token with a valid checksum. */
bool token_checksum_is_valid(struct slice);
void token_hash(struct slice token, uint8_t hash[TOKEN_HASH_BYTES]);

/* ---- Nonces, with which the CLI proves that it knows the cluster secret (http/authorization.h) ---- */

/* Each 401 response issues a nonce, which is valid once, for one minute, and only while it is among the
 * newest NONCES_KEPT. That limit is high so that other clients' 401s cannot push out an unused nonce. */
enum { NONCES_KEPT = 1 << 18, NONCE_KEY_BYTES = 32, NONCE_TEXT_BYTES = 64 + 1 };
struct nonces {
  uint8_t key[NONCE_KEY_BYTES];  /* this process's key for signing nonces */
  uint64_t made;                 /* sequence number of the newest nonce */
  uint8_t used[NONCES_KEPT / 8]; /* one bit per nonce, by its sequence number modulo NONCES_KEPT */
};
void nonce_make(struct nonces *, uint64_t now_ms, char text[NONCE_TEXT_BYTES]);
/* Marks the nonce as used. Returns false if it was used before, is too old, or is not from this node. */
bool nonce_consume(struct nonces *, struct slice text, uint64_t now_ms);

#endif
