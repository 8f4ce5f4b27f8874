/* The rights of those who ask.
 *
 * The cluster's tokens are records in the store's collection of tokens, one for each name. A record has the
 * rights of the name, and hashes of up to two tokens. Whoever comes without a token has the rights of the
 * name "anyone", which may do everything until somebody says otherwise.
 *
 * Each node keeps the records as grants, and makes them anew when they have changed. A request holds the
 * grant that it was let in with. When that has ended, because the token was removed, has expired or may do
 * something else, the request goes on with the grant of now, if that allows as much, and else ends.
 *
 * Rights are judged before a command is proposed, and never when it is applied, so nodes cannot differ. A
 * follower may not know a new token yet. It then asks the leader how far the log is, as for any read, or
 * sends the write on with the hash of the token, and the leader judges. */
#ifndef CORACLE_AUTH_GRANTS_H
#define CORACLE_AUTH_GRANTS_H

#include "store/store.h"

enum {
  GRANTS_MAX = 1000,
  GRANT_NAME_BYTES_MAX = 64,
  GRANT_COLLECTIONS_MAX = 64,
  GRANT_TOKENS_MAX = 2, /* while a token is being replaced */
  TOKEN_HASH_BYTES = 32,
  TOKEN_RANDOM_BYTES = 24,
};
#define GRANT_ANYONE "anyone"

enum right { RIGHT_NOTHING, RIGHT_WATCH, RIGHT_READ, RIGHT_WRITE, RIGHT_MANAGE, RIGHTS_N };
const char *right_name(enum right);

/* The right that a route needs. */
enum need {
  NEED_NOTHING,
  NEED_STATUS, /* any right */
  NEED_WATCH,  /* WATCH; a grant for some collections does not have it */
  NEED_READ,   /* in the collection, if the path names one; else the endpoint shows what the grant sees */
  NEED_WRITE,  /* likewise */
  NEED_MANAGE,
};

/* The rights of a name, as of one revision. */
struct grant {
  uint32_t references;
  bool has_ended;
  enum right may;
  char name[GRANT_NAME_BYTES_MAX + 1]; /* empty: a command on the host of a node */
  struct bytes collections;            /* "items,carts-*", for READ and WRITE; empty: all; owned */
  uint64_t made_ms;                    /* since 1970 */
  uint64_t revision;                   /* 0: there is no record */
  uint8_t tokens[GRANT_TOKENS_MAX][TOKEN_HASH_BYTES]; /* the older one first */
  size_t tokens_n;

  /* Each name has its own share of this node's log, so that no client can crowd out another. */
  uint64_t logged_until_ms; /* each logged refusal moves it on */
  uint64_t unlogged_n;      /* refusals since the last one that was logged */
  uint64_t exposed_ms;      /* when the log last said that the token came unencrypted; 0: never */
};

struct grant *grant_ref(struct grant *);
void grant_unref(struct grant *); /* NULL is fine */

/* The record of a name, in the store: u8 1, u8 may, u64 made_ms, u16 n and the collections, u8 n and the
 * hashes. It expires as documents do. */
void grant_encode(const struct grant *, struct bytes *out);
/* False: a newer version made it. The caller closes grant->collections in either case. */
MUST_CHECK bool grant_decode(struct slice record, struct grant *);

/* The grant is for all collections, or has a pattern for this one. */
bool grant_sees(const struct grant *, struct slice collection);
/* Returns the first name from `name` on that the grant may see, or with which such names begin; .at == NULL:
 * there is none. */
struct slice grant_from(const struct grant *, struct slice name);
/* The grant allows all that the other one does. */
bool grant_covers(const struct grant *, const struct grant *other);
/* `collection`: .at == NULL: none is named. */
bool grant_allows(const struct grant *, enum need, struct slice collection);

/* Like store_collection_after(), but skips the collections that the grant does not see. */
bool grant_next_collection(const struct grant *, const struct store *, struct slice after, struct slice *name,
                           uint64_t *count);

bool token_name_is_valid(struct slice);
/* Returns true for a collection name such as "items", or a prefix such as "carts-*". */
bool token_pattern_is_valid(struct slice);
/* Removes the next name from a comma-separated list of collections. Returns false at the end of the list. */
bool names_next(struct slice *list, struct slice *name);

struct token_place;

/* All grants of now. */
struct grants {
  struct state_hash made_of; /* store_tokens_hash() */
  struct grant **all;        /* of the names, in their order; owned */
  size_t n;
  struct token_place *tokens; /* of all tokens, in the order of their hashes; owned */
  size_t tokens_n;
  struct grant *anyone; /* owned, as are the next two */
  struct grant *nobody; /* may do nothing: while this node does not know the tokens */
  struct grant *host;   /* of a command that has read the cluster's secret */
};
void grants_init(struct grants *);
void grants_close(struct grants *);
/* Makes the grants anew if the tokens have changed. Returns whether they have. */
bool grants_refresh(struct grants *, const struct store *);
/* Returns the grant of that token, or NULL; borrowed until grants_refresh(). */
struct grant *grants_find(const struct grants *, const uint8_t token[TOKEN_HASH_BYTES]);

/* ---- The texts of tokens ----
 *
 * A token is "cor_" and 36 characters of base64url: 24 random bytes, and 3 of their hash. So a token that was
 * cut off is told from one that is unknown. A cluster also takes tokens that were made elsewhere. */
#define TOKEN_PREFIX "cor_"
enum { TOKEN_TEXT_BYTES = 4 + 36 + 1 }; /* with the NUL */

void token_write(const uint8_t random[TOKEN_RANDOM_BYTES], char text[TOKEN_TEXT_BYTES]);
/* It begins as a token does. */
bool token_is_ours(struct slice);
/* It is one, and its hash is right. */
bool token_is_whole(struct slice);
void token_hash(struct slice token, uint8_t hash[TOKEN_HASH_BYTES]);

/* ---- Commands on the host of a node ---- */

/* Nonces that this node has given out (http/authorization.h). Each is good once, for a minute, and while it
 * is among the last NONCES_KEPT. A 401 costs one, so clients would have to cause so many between two requests
 * of a command. */
enum { NONCES_KEPT = 1 << 18, NONCE_KEY_BYTES = 32, NONCE_TEXT_BYTES = 64 + 1 };
struct nonces {
  uint8_t key[NONCE_KEY_BYTES];      /* of this process */
  uint64_t made;                     /* number of the last one */
  uint8_t used[NONCES_KEPT / 8];     /* a bit for each, at its number modulo NONCES_KEPT */
};
void nonce_make(struct nonces *, uint64_t now_ms, char text[NONCE_TEXT_BYTES]);
/* This node has given out the nonce less than a minute ago, and it was not used yet. */
bool nonce_use(struct nonces *, struct slice text, uint64_t now_ms);

#endif
