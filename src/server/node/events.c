/* The recent cluster events of this node, which GET /v1/cluster/events shows.
 *
 * Every log line that has an event kind (base/event.h) is copied into a ring buffer, whatever the log level.
 * The Raft library logs nothing, so this file also logs election events, which it derives from vote
 * messages. */
#include "base/memory.h"
#include "node/internal.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- The ring buffer ---- */

static void event_free_strings(struct api_event *event) {
  free(event->text);
  free(event->peer);
}

void events_close(struct events *events) {
  for (size_t i = 0; i < API_EVENTS_MAX; i++) event_free_strings(&events->shown.ring[i]);
}

static const char *find_log_field(const struct node_effect *line, const char *name) {
  for (const char *field = line->fields; *field != '\0';) {
    const char *key = field + 1, *value = key + strlen(key) + 1;
    if (strcmp(key, name) == 0) return value;
    field = value + strlen(value) + 1;
  }
  return NULL;
}

void events_record_log_line(struct node *node, const struct node_effect *line) {
  const char *term = find_log_field(line, "term");
  const char *peer = find_log_field(line, line->event == EVENT_FOLLOWING ? "leader" : "peer");
  /* The election is over, so the next pre-vote is logged even if it is for the same term. */
  if (line->event == EVENT_LEADING || line->event == EVENT_FOLLOWING) node->events.pre_vote_term = 0;

  struct api_events *events = &node->events.shown;
  const uint64_t last_number = events->n > 0 ? events->ring[(events->n - 1) % API_EVENTS_MAX].number : 0;
  struct api_event *event = &events->ring[events->n++ % API_EVENTS_MAX];
  event_free_strings(event);
  *event = (struct api_event){.number = node->wall_ms > last_number ? node->wall_ms : last_number + 1,
                              .wall_ms = node->wall_ms,
                              .name = event_name(line->event),
                              .term = term != NULL ? strtoull(term, NULL, 10) : 0,
                              .peer = peer != NULL ? memory_strndup(peer, strlen(peer)) : NULL,
                              .text = memory_strndup(line->text, strlen(line->text))};
}

/* ---- Elections ---- */

/* Logs a vote reply once per peer and term. A candidate repeats its request, and so gets several replies. */
static void log_vote_reply(struct node *node, enum event_kind kind, const char *action, uint64_t peer_id,
                           uint64_t term) {
  struct join_member info;
  const char *peer = peers_member_name(node->peers, peer_id, &info);
  if (peer == NULL) return;
  for (size_t i = 0; i < API_EVENTS_MAX; i++) {
    const struct api_event *event = &node->events.shown.ring[i];
    if (event->term != term || event->peer == NULL || strcmp(event->name, event_name(kind)) != 0) continue;
    if (strcmp(event->peer, peer) == 0) return;
  }
  outbox_event(&node->outbox, kind, NODE_LOG_DEBUG, "%s %s in term %" PRIu64, action, peer, term);
  outbox_log_number(&node->outbox, "term", term);
  outbox_log_text(&node->outbox, "peer", peer);
}

void events_on_receive(struct node *node, const struct coracle_raft_message *message) {
  if (message->type == CORACLE_RAFT_VOTE_REPLY && !message->vote_reply.pre && message->vote_reply.granted)
    log_vote_reply(node, EVENT_GOT_VOTE, "got the vote of", message->from, message->term);
}

void events_on_send(struct node *node, const struct coracle_raft_message *message) {
  if (message->type == CORACLE_RAFT_VOTE_REPLY && !message->vote_reply.pre) {
    if (message->vote_reply.granted)
      log_vote_reply(node, EVENT_VOTED, "voted for", message->to, message->term);
    else
      log_vote_reply(node, EVENT_REFUSED_VOTE, "did not vote for", message->to, message->term);
  } else if (message->type == CORACLE_RAFT_VOTE_REQUEST) {
    /* A vote request goes to every voter and is repeated until they reply. Only the first one is logged. */
    const bool is_pre_vote = message->vote_request.pre;
    uint64_t *logged_term = is_pre_vote ? &node->events.pre_vote_term : &node->events.candidate_term;
    if (*logged_term == message->term) return;
    *logged_term = message->term;
    outbox_event(
        &node->outbox, is_pre_vote ? EVENT_PRE_VOTE : EVENT_CANDIDATE, NODE_LOG_DEBUG, "%s in term %" PRIu64,
        is_pre_vote ? "pre-vote: checking whether a majority would elect this node" : "asking for votes",
        message->term);
    outbox_log_number(&node->outbox, "term", message->term);
  }
}
