/* Finds the addresses of host names that the options have: --peers, --election and --advertise.
 *
 * Names are looked up on other threads, so that a slow name server delays nothing. They are looked up again
 * and again, since a host that comes back may have another address. The node is told each new address
 * (NODE_RESOLVED). A name that cannot be resolved is logged once, and once more when it can; meanwhile it
 * keeps its last address.
 *
 * This node's own names are special: on its host they may lead to a loopback address (Debian has 127.0.1.1 in
 * /etc/hosts), which is useless to other hosts. Then they get the address that this host has for its
 * peers. */
#include "net/internal.h"

#include "base/address.h"
#include "base/memory.h"

#include <netdb.h>
#include <unistd.h>

enum {
  SOON_MS = 1000,      /* between look-ups of a name without an address, or of a node that fell silent ... */
  SILENT_MS = 1000,    /* ... for so long, ... */
  GIVEN_UP_MS = 60000, /* ... but not for longer than this */
  BEAT_MS = 10000,     /* between look-ups of any other */
  END_MS = 100,        /* for look-ups to end when the process does */
};

static const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM};

/* One name. */
struct lookup {
  struct resolver *resolver;
  struct address name;     /* its key */
  const char *text;        /* without the port; borrowed from the settings */
  struct address resolved; /* family NONE: never */
  struct address told;     /* to the node; family NONE: nothing yet */
  bool is_own, is_http;    /* this node's election address; its HTTP port */
  bool is_running;
  bool is_failing;              /* that was logged */
  uint64_t looked_ms, heard_ms; /* 0: never */
  struct addrinfo *found;       /* owned; this and `error` belong to the thread while it runs */
  int error;                    /* of getaddrinfo() */
};

struct resolver {
  struct shell *shell;
  const struct node_settings *settings; /* the caller's */
  struct address http;                  /* as bound */
  uv_timer_t timer;
  bool is_ending;
  size_t n;
  struct lookup lookups[HOST_NAMES_MAX];
};

/* ---- This host ---- */

/* Returns the address from which this host sends to the peer. Nothing is sent for that. */
static struct address source_towards(const struct address *peer) {
  struct sockaddr_storage sockaddr;
  struct address source = {0};
  socklen_t n = sockaddr_from_address(peer, &sockaddr);
  const int fd = socket(sockaddr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return source;
  if (connect(fd, (const struct sockaddr *)&sockaddr, n) == 0) {
    n = sizeof sockaddr;
    if (getsockname(fd, (struct sockaddr *)&sockaddr, &n) == 0)
      source = sockaddr_to_address((const struct sockaddr *)&sockaddr);
  }
  close(fd);
  return source;
}

/* Returns the address of another node: on another host, if one is known. NULL: no address is known. */
static const struct address *find_peer(const struct resolver *r) {
  const struct address_list *peers = &r->settings->peers;
  const struct address *found = NULL;
  for (size_t i = 0; i < r->n + peers->n; i++) {
    const struct address *peer = i < r->n ? &r->lookups[i].resolved : &peers->at[i - r->n];
    const bool is_own = i < r->n ? r->lookups[i].is_own || r->lookups[i].is_http
                                 : address_is_name(peer) || address_equal(peer, &r->settings->election);
    if (is_own || peer->family == ADDRESS_NONE) continue;
    if (found == NULL || address_is_loopback(found)) found = peer;
  }
  return found;
}

struct address resolver_own(const struct shell *shell, uint16_t port) {
  const struct resolver *r = shell->resolver;
  const struct address *election = &r->settings->election, *peer = find_peer(r);
  struct address own = {0};
  uv_interface_address_t *all = NULL;
  int n;
  if (!address_is_name(election))
    own = *election;
  else if (peer != NULL)
    own = source_towards(peer);
  if (own.family == ADDRESS_NONE) {
    own = (struct address){.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}};
    if (uv_interface_addresses(&all, &n) != 0) n = 0;
    for (int i = n - 1; i >= 0; i--) {
      const struct address address = sockaddr_to_address((const struct sockaddr *)&all[i].address);
      const bool is_better = address.family == ADDRESS_IP4 || address_is_loopback(&own);
      if (!all[i].is_internal && !address_is_link_local6(&address) && is_better) own = address;
    }
    if (n > 0) uv_free_interface_addresses(all, n);
  }
  own.port = port;
  return own;
}

/* ---- Looking up ---- */

/* Chooses one of the addresses that were found: the one that the name had, or else one that means the same on
 * every host, if possible of the family that the others have. */
static struct address choose(const struct addrinfo *found, const struct address *before, uint8_t family,
                             uint16_t port) {
  struct address best = {0};
  int best_rank = 0;
  for (; found != NULL; found = found->ai_next) {
    struct address address = sockaddr_to_address(found->ai_addr);
    address.port = port;
    if (address.family == ADDRESS_NONE || address_is_link_local6(&address) || address_is_mapped4(&address))
      continue;
    /* Each preference outweighs all later ones together. */
    int rank = 1;
    if (address_equal(&address, before)) rank += 4;
    if (!address_is_loopback(&address)) rank += 2;
    if (address.family == family) rank += 1;
    if (rank <= best_rank) continue;
    best_rank = rank;
    best = address;
  }
  return best;
}

/* Tells the node every name that has a new address. One look-up may change several, since this host's own
 * address depends on those of its peers. */
static void tell(struct resolver *r) {
  for (size_t i = 0; i < r->n; i++) {
    struct lookup *lookup = &r->lookups[i];
    const struct address *peer = find_peer(r);
    const bool is_this_host = lookup->is_own || lookup->is_http;
    struct address address = lookup->resolved;
    if (is_this_host && (address.family == ADDRESS_NONE || address_is_loopback(&address))) {
      /* A loopback address will do only for other nodes on this host. */
      const bool are_peers_local = peer != NULL && address_is_loopback(peer);
      if (address.family == ADDRESS_NONE || !are_peers_local)
        address = resolver_own(r->shell, lookup->is_http ? r->http.port : lookup->name.port);
      else if (lookup->is_http && address_is_loopback(&r->http))
        address = r->http;
    }
    if (address.family == ADDRESS_NONE || address_equal(&address, &lookup->told)) continue;
    lookup->told = address;
    shell_step(r->shell, (struct node_event){.type = NODE_RESOLVED, .name = lookup->name, .from = address});
  }
}

/* Takes the addresses that were found. If there are none, `why` is the reason. */
static void take_result(struct lookup *lookup, const struct addrinfo *found, const char *why) {
  struct resolver *r = lookup->resolver;
  struct log *log = &r->shell->log;
  const struct address *election = &r->settings->election, before = lookup->resolved;
  char text[ADDRESS_TEXT_MAX];
  const uint8_t family = address_is_name(election) ? ADDRESS_IP4 : election->family;
  const struct address now = choose(found, &before, family, lookup->name.port);
  if (now.family != ADDRESS_NONE) {
    if (lookup->is_failing || (before.family != ADDRESS_NONE && !address_equal(&now, &before)))
      log_printf(log, NODE_LOG_INFO, "the name %s now resolves to %s", lookup->text,
                 address_format(&now, text));
    lookup->is_failing = false;
    lookup->resolved = now;
  } else if (!lookup->is_failing) {
    lookup->is_failing = true;
    if (before.family == ADDRESS_NONE)
      log_printf(log, NODE_LOG_WARN, "cannot resolve the name %s yet: %s. Trying again every second",
                 lookup->text, why);
    else
      log_printf(log, NODE_LOG_WARN, "cannot resolve the name %s any more: %s. Still using %s", lookup->text,
                 why, address_format(&before, text));
  }
  tell(r);
}

static void resolve(void *argument) {
  struct lookup *lookup = argument;
  lookup->found = NULL;
  lookup->error = getaddrinfo(lookup->text, NULL, &hints, &lookup->found);
}

static void on_resolved(void *argument) {
  struct lookup *lookup = argument;
  lookup->is_running = false;
  if (!lookup->resolver->is_ending)
    take_result(lookup, lookup->found,
                lookup->error != 0 ? gai_strerror(lookup->error)
                                   : "the name has no IP address that other hosts can use");
  if (lookup->error == 0) freeaddrinfo(lookup->found);
}

/* Looks up the names that are due. */
static void on_timer(uv_timer_t *timer) {
  struct resolver *r = timer->data;
  const uint64_t now_ms = shell_now_ms();
  for (size_t i = 0; i < r->n; i++) {
    struct lookup *lookup = &r->lookups[i];
    const uint64_t silent_ms = now_ms - lookup->heard_ms;
    const bool fell_silent = lookup->heard_ms != 0 && silent_ms >= SILENT_MS && silent_ms < GIVEN_UP_MS;
    const uint64_t wait_ms = lookup->resolved.family == ADDRESS_NONE || fell_silent ? SOON_MS : BEAT_MS;
    if (lookup->is_running || (lookup->looked_ms != 0 && now_ms < lookup->looked_ms + wait_ms)) continue;
    lookup->looked_ms = now_ms;
    lookup->is_running = job_start(&r->shell->loop, resolve, on_resolved, lookup) == 0;
    if (!lookup->is_running) take_result(lookup, NULL, "a memory or task limit prevents starting a thread");
  }
}

void resolver_heard(struct shell *shell, const struct address *from) {
  struct resolver *r = shell->resolver;
  for (size_t i = 0; r != NULL && i < r->n; i++)
    if (address_equal(&r->lookups[i].resolved, from)) r->lookups[i].heard_ms = shell_now_ms();
}

struct address resolver_wait(struct log *log, const struct host_names *names, const struct address *name) {
  const char *text = host_name_find(names, name);
  for (bool is_told = false;; is_told = true) {
    struct addrinfo *found = NULL;
    const int error = getaddrinfo(text, NULL, &hints, &found);
    const struct address address = choose(found, name, ADDRESS_IP4, name->port);
    if (error == 0) freeaddrinfo(found);
    if (address.family != ADDRESS_NONE) return address;
    if (!is_told)
      log_printf(log, NODE_LOG_WARN, "cannot resolve the name %s yet: %s. Trying again every second", text,
                 error != 0 ? gai_strerror(error) : "it has no address");
    sleep(SOON_MS / 1000);
  }
}

/* ---- Start and end ---- */

void resolver_open(struct shell *shell, const struct resolver_options *options) {
  const struct node_settings *settings = options->settings;
  struct resolver *r = memory_zalloc(sizeof *r);
  r->shell = shell;
  r->settings = settings;
  r->http = options->http;
  for (size_t i = 0; i <= settings->peers.n; i++) {
    const bool is_http = i == settings->peers.n; /* the last one */
    const struct address *name = is_http ? &options->http_name : &settings->peers.at[i];
    const char *text = host_name_find(&settings->names, name);
    if (text == NULL) continue; /* it is an address */
    r->lookups[r->n++] = (struct lookup){.resolver = r,
                                         .name = *name,
                                         .text = text,
                                         .is_own = !is_http && address_equal(name, &settings->election),
                                         .is_http = is_http};
  }
  uv_timer_init(&shell->loop, &r->timer);
  r->timer.data = r;
  shell->resolver = r;
  if (r->n == 0) return;
  uv_timer_start(&r->timer, on_timer, 0, SOON_MS / 4);
}

bool resolver_end(struct shell *shell) {
  struct resolver *r = shell->resolver;
  const uint64_t end_ms = shell_now_ms() + END_MS;
  if (r == NULL) return true;
  r->is_ending = true;
  shell->exiting = true;
  uv_close((uv_handle_t *)&r->timer, NULL);
  for (;;) {
    size_t running_n = 0;
    for (size_t i = 0; i < r->n; i++)
      if (r->lookups[i].is_running) running_n++;
    if (running_n == 0) return true;
    if (shell_now_ms() >= end_ms) return false;
    uv_run(&shell->loop, UV_RUN_NOWAIT);
    uv_sleep(1);
  }
}
