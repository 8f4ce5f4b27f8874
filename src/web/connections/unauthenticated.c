/* Clients without a token that is good, by their addresses, while the cluster takes tokens.
 *
 * Behind a proxy many clients have one address, so an address is never held against a client that shows a
 * good token. It counts for two decisions alone:
 *
 * - Requests that were refused for want of a token (401). An address has REFUSED_MAX of them in
 *   REFUSED_SPAN_MS. Further ones are turned away (429) before anything is done for them, and their
 *   connections end: each guess then takes a new connection.
 * - Connections that have never shown a good token. When slots are short, the address that has most of them
 *   makes room (connection_slots.c).
 *
 * The table is small. An address that finds no room in it is not counted. */
#include "connections/internal.h"
#include "http/authorization.h"

/* Behind one IPv6 router there may be any number of addresses, all with the same first half. */
static struct address network_of(const struct address *address) {
  struct address network = *address;
  network.port = 0;
  if (network.family == ADDRESS_IP6) memset(network.ip + 8, 0, 8);
  return network;
}

static struct source *find(struct connections *c, const struct address *address) {
  const struct address network = network_of(address);
  for (size_t i = 0; i < c->sources_n; i++)
    if (address_equal(&c->sources[i].network, &network)) return &c->sources[i];
  return NULL;
}

/* Finds the address, or makes an entry for it, in place of the one with the fewest refusals if need be. NULL:
 * all entries have connections, or the address is not known. */
static struct source *find_or_make(struct connections *c, const struct address *address) {
  if (address->family == ADDRESS_NONE) return NULL;
  struct source *s = find(c, address);
  if (s != NULL) return s;
  if (c->sources_n < SOURCES_MAX) {
    s = &c->sources[c->sources_n++];
  } else {
    for (struct source *each = c->sources; each < c->sources + SOURCES_MAX; each++)
      if (each->clients_n == 0 && (s == NULL || each->forgotten_ms < s->forgotten_ms)) s = each;
    if (s == NULL) return NULL;
  }
  *s = (struct source){.network = network_of(address)};
  list_init(&s->clients);
  return s;
}

/* ---- Connections ---- */

void unauthenticated_add(struct connections *c, struct client *client) {
  struct source *s = api_is_closed(c->api) ? find_or_make(c, &client->stream->client) : NULL;
  if (s == NULL) return;
  client->source = s;
  list_append(&s->clients, &client->of_source);
  s->clients_n++;
}

void unauthenticated_remove(struct client *client) {
  if (client->source == NULL) return;
  list_remove(&client->of_source);
  client->source->clients_n--;
  client->source = NULL;
}

struct client *unauthenticated_find(struct connections *c) {
  enum {
    CROWD = 16, /* fewer connections from one source are usual */
    LOOKS = 64, /* connections that are examined; this is enough, since few are busy */
  };
  struct source *most = NULL;
  for (struct source *each = c->sources; each < c->sources + c->sources_n; each++)
    if (each->clients_n >= CROWD && (most == NULL || each->clients_n > most->clients_n)) most = each;
  if (most == NULL) return NULL;
  struct list_link *at = list_first(&most->clients), *next;
  for (int i = 0; i < LOOKS && at != NULL; i++, at = next) {
    struct client *client = CONTAINER_OF(at, struct client, of_source);
    const struct node_stream *stream = client->stream;
    /* A client that does not read its responses counts as idle, even if it has calls. */
    const bool reads = stream->undrained_bytes == 0, is_busy = client->calls_n > 0 || stream->out.n > 0;
    const uint64_t since_ms = reads ? client->idle_since_ms : stream->undrained_since_ms;
    next = list_next(&most->clients, at);
    if (stream->closing)
      unauthenticated_remove(client);
    else if (!is_guest(client) && !(reads && is_busy) && c->outbox->now_ms - since_ms >= ASKS_AGAIN_MS)
      return client;
  }
  return NULL;
}

/* ---- Requests ---- */

/* A command on this host asks without a token, and is given a nonce with the 401. Then it proves that it has
 * read the secret. Such requests do not count, and are never turned away. */
static bool is_command(const struct client *client) {
  const struct http_request *request = client->request;
  char storage[HTTP_TOKEN_BYTES_MAX];
  struct slice proof;
  const struct slice value = http_request_header(request, HTTP_AUTHORIZATION);
  return address_is_loopback(&client->stream->client) && !http_request_is_of_proxy(request) &&
         (value.at == NULL || http_credentials(value, storage, &proof) == HTTP_SCHEME_PROOF);
}

bool unauthenticated_are_turned_away(struct connections *c, const struct client *client) {
  const uint64_t now_ms = c->outbox->now_ms;
  if (now_ms >= c->turned_away_ms) return false; /* no address has had too many */
  const struct source *s = find(c, &client->stream->client);
  return s != NULL && s->forgotten_ms >= now_ms + REFUSED_SPAN_MS && !is_command(client);
}

void unauthenticated_note(struct connections *c, struct client *client, const struct call *call) {
  enum {
    EACH_MS = REFUSED_SPAN_MS / REFUSED_MAX,
    HOLDS_REQUEST = STATE(CLIENT_IS_REFUSED) | STATE(CLIENT_HAS_BEGUN) | STATE(CLIENT_RETRIES) |
                    STATE(CLIENT_AWAITS_RELAY),
  };
  const uint64_t now_ms = c->outbox->now_ms;
  if (client->is_follower) return;
  if (api_call_has_token(&call->api)) {
    client->has_token = true;
    unauthenticated_remove(client);
  }
  /* Many more may follow, so the connection does not wait for the client to close it. */
  if (call->status == 429) client->stream->ends_at_once = !call->body_streams;
  if (call->status != 401 || (client_is_in(client, HOLDS_REQUEST) && is_command(client))) return;
  struct source *s = find_or_make(c, &client->stream->client);
  if (s == NULL) return;
  /* Each refusal adds EACH_MS to a debt that time pays back. The source is rate-limited while that debt is at
   * least REFUSED_SPAN_MS. */
  if (s->forgotten_ms < now_ms) s->forgotten_ms = now_ms;
  s->forgotten_ms += EACH_MS;
  if (s->forgotten_ms < now_ms + REFUSED_SPAN_MS) return;
  const uint64_t until_ms = s->forgotten_ms - REFUSED_SPAN_MS + 1;
  if (c->turned_away_ms < until_ms) c->turned_away_ms = until_ms;
  if (c->turned_away_told_ms != 0 && now_ms < c->turned_away_told_ms + REFUSALS_LOG_MS) return;
  c->turned_away_told_ms = now_ms;
  char text[ADDRESS_TEXT_MAX];
  *strrchr(address_format(&client->stream->client, text), ':') = '\0'; /* no port */
  outbox_log(c->outbox, NODE_LOG_WARN,
             "requests from %s are now rate-limited: %d requests within %d s had no valid token", text,
             REFUSED_MAX, REFUSED_SPAN_MS / 1000);
}
