/* Parses If-Match and If-None-Match, and turns them into conditions of commands. */
#include "api/preconditions.h"

#include <ctype.h>

/* The parsed ETags from all lines of an If-Match or If-None-Match header.
 *
 * Nodes only send strong ETags that hold a revision. But a proxy that compresses a response changes the tag,
 * to W/"17" (nginx), "17-gzip" (Apache) or "17--gzip" (Jetty), and the client sends that back. All of these
 * count as "17", although RFC 9110, 13.1.1, says that a weak tag never matches. */
struct etag_list {
  bool present;
  bool any;
  bool matches;    /* one of the tags is the document's revision */
  uint64_t newest; /* the highest revision in any tag, or 0 */
};

static bool is_etag_character(unsigned char c) {
  return c == 0x21 || (c >= 0x23 && c != 0x7f);
}

/* Returns the revision in an ETag's text, or 0 for a tag that no node would send, such as "017" or "abc". */
static uint64_t revision_of_etag(struct slice opaque) {
  uint64_t revision;
  size_t digits = 0;
  while (digits < opaque.n && isdigit((unsigned char)opaque.at[digits])) digits++;
  if (digits == 0 || opaque.at[0] == '0' || !slice_to_u64((struct slice){opaque.at, digits}, &revision))
    return 0;
  if (digits == opaque.n) return revision;
  /* Accept a suffix that a proxy has added: "-gzip", "--gzip" or ";br". */
  size_t i = digits;
  while (i < opaque.n && (opaque.at[i] == '-' || opaque.at[i] == ';')) i++;
  if (i == digits || i == opaque.n) return 0;
  while (i < opaque.n && isalpha((unsigned char)opaque.at[i])) i++;
  return i == opaque.n ? revision : 0;
}

/* Parses one ETag from the start of *text (RFC 9110, 8.8.3). Returns false if it is malformed. */
static bool parse_next_etag(struct slice *text, uint64_t revision, struct etag_list *tags) {
  const char *at = text->at, *end = text->at + text->n;
  /* A weak tag counts like a strong one, since a proxy that compresses a response may weaken its tag. */
  if (text->n >= 2 && at[0] == 'W' && at[1] == '/') at += 2;
  if (at == end || *at != '"') return false;
  at++;
  const char *opaque = at;
  while (at < end && is_etag_character((unsigned char)*at)) at++;
  if (at == end || *at != '"') return false;
  const uint64_t named = revision_of_etag((struct slice){opaque, (size_t)(at - opaque)});
  if (named != 0 && named == revision) tags->matches = true;
  if (named > tags->newest) tags->newest = named;
  at++;
  *text = (struct slice){at, (size_t)(end - at)};
  return true;
}

/* Parses If-Match or If-None-Match, and rejects the request if the header is malformed. */
static bool parse_etags(struct exchange *x, enum http_header header, uint64_t revision,
                        struct etag_list *tags) {
  const struct http_request *request = x->request;
  const size_t lines = http_request_header_count(request, header);
  *tags = (struct etag_list){.present = lines > 0};
  if (lines == 1 && slice_is(http_request_header(request, header), "*")) {
    tags->any = true;
    tags->matches = true;
    return true;
  }
  struct slice text;
  for (size_t i = 0; lines > 0 && http_request_next_header(request, header, &i, &text);) {
    /* The value is a list of tags, in which empty items are allowed (RFC 9110, 5.6.1.2). */
    text = http_trim(text);
    while (text.n > 0) {
      const bool is_valid = *text.at == ',' || parse_next_etag(&text, revision, tags);
      if (is_valid) text = http_trim(text);
      if (!is_valid || (text.n > 0 && *text.at != ',')) {
        const char *name = http_header_name(header);
        return reject_request(
            x, PROBLEM_INVALID_PRECONDITION,
            "The header %s must be * or a list of ETags with their quotes, such as %s: \"17\".", name, name);
      }
      if (text.n > 0) text = http_trim((struct slice){text.at + 1, text.n - 1});
    }
  }
  return true;
}

/* If-Match is evaluated before If-None-Match, as RFC 9110, 13.2.2 demands. */
enum preconditions preconditions_evaluate_for_read(struct exchange *x, uint64_t revision) {
  struct etag_list match, none_match;
  if (!parse_etags(x, HTTP_IF_MATCH, revision, &match) ||
      !parse_etags(x, HTTP_IF_NONE_MATCH, revision, &none_match))
    return PRECONDITIONS_INVALID;
  if (match.present && !match.matches) return PRECONDITIONS_FAILED;
  if (none_match.present && none_match.matches) return PRECONDITIONS_NOT_MODIFIED;
  return PRECONDITIONS_HOLD;
}

/* Combines both headers into the command's condition. `revision` is the document's current revision. */
static void set_command_condition(struct command *command, uint64_t revision, const struct etag_list *match,
                                  const struct etag_list *none_match) {
  const bool creates = command->condition == COMMAND_CREATE;
  if (match->present && (none_match->present || creates)) {
    /* No document can satisfy If-Match and also be absent, so require revision 0, which always fails. The
     * command is still proposed, so that the 412 shows the document as it is at that point in the log. */
    command->condition = COMMAND_IF_REVISION;
    command->revision = 0;
  } else if (none_match->present) {
    command->condition = COMMAND_IF_ABSENT;
  } else if (match->any) {
    command->condition = COMMAND_IF_PRESENT;
  } else if (match->present) {
    /* A command can require only one revision. Use the current one if an ETag names it, else the highest. */
    command->condition = COMMAND_IF_REVISION;
    command->revision = match->matches ? revision : match->newest;
  }
}

void preconditions_allow_delete_404(const struct exchange *x, struct command *command) {
  const struct store *store = replica_store(x->replica);
  if (command->type != COMMAND_DELETE) return;
  if (command->condition == COMMAND_IF_PRESENT) {
    command->condition = COMMAND_ALWAYS;
  } else if (command->condition == COMMAND_IF_REVISION) {
    /* If the document is missing on this node, change the condition to "absent", which yields 404. That is
     * safe only if the document cannot still appear with the If-Match revision. It cannot if that revision is
     * already applied here, or is uncommitted, so that no client has seen it. But a client may have read a
     * committed revision that is not applied here from a node that is further ahead. */
    const bool cannot_reappear =
        command->revision <= store_revision(store) || command->revision > x->view->commit;
    if (!cannot_reappear || store_get(store, command->collection, command->id) != NULL) return;
    command->condition = COMMAND_IF_ABSENT;
    command->revision = 0;
  }
}

static bool read_write_condition(struct exchange *x, uint64_t revision, struct command *command) {
  struct etag_list match, none_match;
  if (!parse_etags(x, HTTP_IF_MATCH, revision, &match) ||
      !parse_etags(x, HTTP_IF_NONE_MATCH, revision, &none_match))
    return false;
  if (none_match.present && !none_match.any)
    return reject_request(x, PROBLEM_INVALID_PRECONDITION,
                          "On a write, If-None-Match can only be *. To replace a document only if it is "
                          "unchanged, send If-Match with its ETag.");
  set_command_condition(command, revision, &match, &none_match);
  return true;
}

bool preconditions_set_from_headers(struct exchange *x, struct command *command) {
  const struct store_record *current = store_get(replica_store(x->replica), command->collection, command->id);
  if (!read_write_condition(x, current ? current->revision : 0, command)) return false;
  preconditions_allow_delete_404(x, command);
  return true;
}

bool declaration_condition_read(struct exchange *x, uint64_t revision,
                                struct declaration_condition *condition) {
  struct command command = {0};
  if (!read_write_condition(x, revision, &command)) return false;
  *condition = (struct declaration_condition){command.condition, command.revision};
  return true;
}

bool declaration_condition_require(struct exchange *x, struct declaration_condition condition,
                                   uint64_t revision, bool is_pending, const char *noun) {
  if (condition.kind == COMMAND_ALWAYS) return true;
  /* The pending change may still be lost, so it decides nothing yet. */
  if (is_pending)
    return reject_request(x, PROBLEM_WRITE_CONFLICT, "Another request is changing the %s; try again.", noun);
  const bool holds = revision == 0 ? condition.kind == COMMAND_IF_ABSENT
                                   : condition.kind == COMMAND_IF_PRESENT || condition.revision == revision;
  return holds || reject_request(x, PROBLEM_PRECONDITION_FAILED,
                                 "Somebody else has changed the %s, so it was left as it is. Read it again, "
                                 "and repeat your change.",
                                 noun);
}

/* Parses "*" or a single ETag, whose quotes are optional here. Returns false if it is malformed. */
static bool parse_etag_or_star(struct slice text, struct etag_list *tags) {
  if (text.n > 2 && text.at[0] == 'W' && text.at[1] == '/') text = (struct slice){text.at + 2, text.n - 2};
  const bool is_quoted = text.n >= 2 && text.at[0] == '"' && text.at[text.n - 1] == '"';
  const struct slice opaque = is_quoted ? (struct slice){text.at + 1, text.n - 2} : text;
  *tags = (struct etag_list){.present = true, .any = slice_is(text, "*"), .newest = revision_of_etag(opaque)};
  for (size_t i = 0; i < opaque.n; i++)
    if (!is_etag_character((unsigned char)opaque.at[i])) return false;
  return opaque.n > 0 || is_quoted;
}

const char *preconditions_set_from_fields(struct slice if_match, struct slice if_none_match,
                                          struct command *command) {
  struct etag_list match = {0}, none_match = {0};
  if (if_match.at != NULL && !parse_etag_or_star(if_match, &match))
    return "The field if_match must be \"*\" or one ETag, with or without its quotes, such as \"17\".";
  if (if_none_match.at != NULL && (!parse_etag_or_star(if_none_match, &none_match) || !none_match.any))
    return "The field if_none_match can only be \"*\". To replace a document only if it is unchanged, give "
           "its ETag in if_match.";
  set_command_condition(command, 0, &match, &none_match);
  return NULL;
}

bool preconditions_require_none(struct exchange *x, const char *detail) {
  if (http_request_header_count(x->request, HTTP_IF_MATCH) == 0 &&
      http_request_header_count(x->request, HTTP_IF_NONE_MATCH) == 0)
    return true;
  return reject_request(x, PROBLEM_INVALID_PRECONDITION, "%s", detail);
}

void etags_append_normalized(struct bytes *out, struct slice value) {
  const char *at = value.at, *end = value.at + value.n;
  while (at < end) {
    const char *close = *at == '"' ? memchr(at + 1, '"', (size_t)(end - at - 1)) : NULL;
    const uint64_t revision =
        close != NULL ? revision_of_etag((struct slice){at + 1, (size_t)(close - at - 1)}) : 0;
    if (revision != 0) {
      bytes_append_string(out, "\"");
      bytes_append_u64(out, revision);
      at = close; /* the next iteration copies the closing quote */
    }
    if (end - at > 2 && at[0] == 'W' && at[1] == '/' && at[2] == '"') {
      at += 2;
      continue;
    }
    bytes_append(out, at++, 1);
  }
}
