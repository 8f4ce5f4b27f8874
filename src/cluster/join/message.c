/* The bytes of the handshake's messages and of members' data. The layouts are in join.h. */
#include "join/join.h"

#include "base/member_data.h"

#include <assert.h>
#include <stdlib.h>

enum {
  FLAG_ESTABLISHED = 1,
  FLAG_LEADER = 2,
  FLAG_MEMORY_STORAGE = 4,
  FLAG_WAS_MEMBER = 8,
  FLAG_WAITING = MEMBER_FLAG_WAITING,
  FLAG_TLS = 32,
  FLAG_STANDBY = MEMBER_FLAG_STANDBY,
};
enum {
  CARD_FLAGS = FLAG_ESTABLISHED | FLAG_LEADER | FLAG_MEMORY_STORAGE | FLAG_WAS_MEMBER,
  MEMBER_FLAGS = FLAG_MEMORY_STORAGE | FLAG_WAITING | FLAG_TLS | FLAG_STANDBY,
};
enum { TOKEN_NONE, TOKEN_FOLLOWS, TOKEN_OF_STANDBY };

/* ---- Messages ---- */

static void put_string8(struct bytes *out, const char *s) {
  size_t n = strlen(s);
  assert(n <= UINT8_MAX);
  put_u8(out, (uint8_t)n);
  bytes_append(out, s, n);
}

/* Texts are printed in logs and answers, so control bytes are refused. `room` counts the NUL. */
static void get_string8_into(struct reader *r, char *to, size_t room) {
  struct slice s = get_string8(r);
  if (s.n >= room) r->failed = true;
  for (size_t i = 0; i < s.n; i++)
    if ((unsigned char)s.at[i] < 0x20 || s.at[i] == 0x7f) r->failed = true;
  if (r->failed) return;
  if (s.n > 0) memcpy(to, s.at, s.n);
  to[s.n] = '\0';
}

static void put_card(struct bytes *out, const struct join_card *card) {
  put_u8(out, (uint8_t)((card->established ? FLAG_ESTABLISHED : 0) | (card->leader ? FLAG_LEADER : 0) |
                        (card->memory_storage ? FLAG_MEMORY_STORAGE : 0) |
                        (card->was_member ? FLAG_WAS_MEMBER : 0)));
  put_string8(out, card->name);
  put_address(out, &card->http);
}

static void get_card(struct reader *r, struct join_card *card) {
  uint8_t flags = get_u8(r);
  if ((flags & ~CARD_FLAGS) != 0) r->failed = true;
  card->established = (flags & FLAG_ESTABLISHED) != 0;
  card->leader = (flags & FLAG_LEADER) != 0;
  card->memory_storage = (flags & FLAG_MEMORY_STORAGE) != 0;
  card->was_member = (flags & FLAG_WAS_MEMBER) != 0;
  get_string8_into(r, card->name, sizeof card->name);
  card->http = get_address(r);
  if (card->name[0] == '\0' || card->http.family == ADDRESS_NONE || card->http.port == 0) r->failed = true;
}

static void put_host(struct bytes *out, const struct join_host *host) {
  put_string8(out, host->name);
  put_u16(out, host->port);
}

static void get_host(struct reader *r, struct join_host *host) {
  get_string8_into(r, host->name, sizeof host->name);
  host->port = get_u16(r);
  if ((host->name[0] == '\0') != (host->port == 0)) r->failed = true;
}

void join_message_encode(const struct join_message *message, struct bytes *out) {
  switch (message->type) {
  case JOIN_ACCEPT:
    put_card(out, &message->card);
    return;
  case JOIN_CREDENTIALS:
    put_card(out, &message->card);
    put_u8(out, !message->has_token ? TOKEN_NONE : message->is_standby ? TOKEN_OF_STANDBY : TOKEN_FOLLOWS);
    if (message->has_token) bytes_append(out, message->token, WRITE_TOKEN_BYTES);
    return;
  case JOIN_SAVED:
  case JOIN_REMOVED:
    return;
  case JOIN_NOT_YET:
    put_card(out, &message->card);
    put_string8(out, message->text);
    return;
  case JOIN_REFUSED:
    put_string8(out, message->text);
    return;
  case JOIN_PROBE:
  case JOIN_PROBED:
    put_card(out, &message->card);
    put_u64(out, message->round);
    put_u8(out, (uint8_t)message->peers.n);
    for (size_t i = 0; i < message->peers.n; i++) put_address(out, &message->peers.at[i]);
    return;
  case JOIN_HOST:
    put_host(out, &message->host);
    if (message->host.has_tls) put_u8(out, 1);
    return;
  case JOIN_LEADER:
    put_address(out, &message->address);
    return;
  case JOIN_FENCE:
    put_u8(out, (uint8_t)message->fence.kind);
    put_u64(out, message->fence.receiver_start);
    put_predecessor(out, &message->fence.predecessor);
    bytes_append(out, message->fence.successor, CLUSTER_ID_BYTES);
    put_u64(out, message->fence.age_ms);
    put_u64(out, message->fence.first_term);
    return;
  }
  abort();
}

int join_message_decode(uint8_t type, const void *body, size_t n, struct join_message *message) {
  struct reader r = reader_of(body, n);
  *message = (struct join_message){.type = (enum join_message_type)type};
  switch (type) {
  case JOIN_ACCEPT:
    get_card(&r, &message->card);
    break;
  case JOIN_CREDENTIALS: {
    get_card(&r, &message->card);
    const uint8_t kind = get_u8(&r);
    if (kind > TOKEN_OF_STANDBY) r.failed = true;
    message->has_token = kind != TOKEN_NONE;
    message->is_standby = kind == TOKEN_OF_STANDBY;
    const uint8_t *token = message->has_token ? get_raw(&r, WRITE_TOKEN_BYTES) : NULL;
    if (token != NULL) memcpy(message->token, token, WRITE_TOKEN_BYTES);
    break;
  }
  case JOIN_SAVED:
  case JOIN_REMOVED:
    break;
  case JOIN_NOT_YET:
    get_card(&r, &message->card);
    get_string8_into(&r, message->text, sizeof message->text);
    break;
  case JOIN_REFUSED:
    get_string8_into(&r, message->text, sizeof message->text);
    break;
  case JOIN_PROBE:
  case JOIN_PROBED: {
    struct address_list *list = &message->peers;
    get_card(&r, &message->card);
    message->round = get_u64(&r);
    const uint8_t list_n = get_u8(&r);
    if (list_n > ADDRESS_LIST_MAX) r.failed = true;
    for (list->n = 0; list->n < list_n && reader_ok(&r); list->n++) {
      struct address *address = &list->at[list->n];
      *address = get_address(&r);
      if (address->family == ADDRESS_NONE || address->port == 0) r.failed = true;
      /* Ascending, so that each set of addresses has one form. */
      if (list->n > 0 && address_compare(address - 1, address) >= 0) r.failed = true;
    }
    break;
  }
  case JOIN_HOST:
    get_host(&r, &message->host);
    message->host.has_tls = reader_left(&r) > 0;
    if (message->host.has_tls && get_u8(&r) != 1) r.failed = true;
    break;
  case JOIN_LEADER:
    message->address = get_address(&r);
    if (message->address.family == ADDRESS_NONE || message->address.port == 0) r.failed = true;
    break;
  case JOIN_FENCE:
    message->fence.kind = get_u8(&r);
    if (message->fence.kind < FENCE_NOTICE || message->fence.kind > FENCE_STATE) r.failed = true;
    message->fence.receiver_start = get_u64(&r);
    get_predecessor(&r, &message->fence.predecessor);
    get_cluster_id(&r, message->fence.successor);
    message->fence.age_ms = get_u64(&r);
    message->fence.first_term = get_u64(&r);
    break;
  default:
    return CORACLE_EMALFORMED;
  }
  return reader_done(&r) ? 0 : CORACLE_EMALFORMED;
}

/* ---- Members' data ---- */

/* Returns the oldest version that has room for this data. */
static uint8_t version_for(const struct join_member *info) {
  if (info->host.has_tls) return MEMBER_VERSION_WITH_TLS;
  if (info->host.name[0] != '\0') return MEMBER_VERSION_WITH_HOST;
  return info->size == 0 ? MEMBER_VERSION : MEMBER_VERSION_WITH_SIZE;
}

void join_member_encode(const struct join_member *info, struct coracle_raft_member *member) {
  struct bytes b = {0};
  const uint8_t version = version_for(info);
  put_u8(&b, version);
  put_u8(&b, (uint8_t)((info->memory_storage ? FLAG_MEMORY_STORAGE : 0) | (info->waiting ? FLAG_WAITING : 0) |
                       (info->host.has_tls ? FLAG_TLS : 0) | (info->is_standby ? FLAG_STANDBY : 0)));
  put_string8(&b, info->name);
  put_address(&b, &info->http);
  put_address(&b, &info->udp);
  if (version >= MEMBER_VERSION_WITH_HOST) put_host(&b, &info->host);
  if (version >= MEMBER_VERSION_WITH_SIZE) put_u8(&b, info->size);
  assert(b.n <= CORACLE_RAFT_MEMBER_DATA_MAX);
  memcpy(member->data, b.data, b.n);
  member->data_bytes = (uint16_t)b.n;
  bytes_close(&b);
}

int join_member_decode(const struct coracle_raft_member *member, struct join_member *info) {
  struct reader r = reader_of(member->data, member->data_bytes);
  *info = (struct join_member){0};
  if (member->data_bytes == 0)
    return 0; /* `coracle recover` did not know the data: the node tells it when it leads */
  const uint8_t version = get_u8(&r);
  if (!member_version_is_known(version)) return CORACLE_EMALFORMED;
  const uint8_t flags = get_u8(&r);
  if ((flags & ~MEMBER_FLAGS) != 0) r.failed = true;
  info->memory_storage = (flags & FLAG_MEMORY_STORAGE) != 0;
  info->waiting = (flags & FLAG_WAITING) != 0;
  info->is_standby = (flags & FLAG_STANDBY) != 0;
  get_string8_into(&r, info->name, sizeof info->name);
  info->http = get_address(&r);
  info->udp = get_address(&r);
  if (version >= MEMBER_VERSION_WITH_HOST) get_host(&r, &info->host);
  info->host.has_tls = (flags & FLAG_TLS) != 0;
  if (version >= MEMBER_VERSION_WITH_SIZE) info->size = get_u8(&r);
  if (info->size > CORACLE_RAFT_MEMBERS_MAX || version != version_for(info)) r.failed = true;
  return reader_done(&r) ? 0 : CORACLE_EMALFORMED;
}

bool join_member_waits(const struct coracle_raft_member *member) {
  return member_data_has_flag(member->data, member->data_bytes, FLAG_WAITING);
}

bool join_member_is_standby(const struct coracle_raft_member *member) {
  return member_data_has_flag(member->data, member->data_bytes, FLAG_STANDBY);
}

uint8_t join_member_size(const struct coracle_raft_member *member) {
  return member_data_cluster_size(member->data, member->data_bytes);
}

const char *join_member_name(const struct coracle_raft_member *member, struct join_member *info) {
  return join_member_decode(member, info) == 0 ? info->name : "?";
}

bool join_host_equal(const struct join_host *a, const struct join_host *b) {
  return a->port == b->port && a->has_tls == b->has_tls && strcmp(a->name, b->name) == 0;
}
