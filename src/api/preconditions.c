/* Parses If-Match and If-None-Match, and turns them into conditions of commands. */
#include <ctype.h>

#include "api/writes.h"

/* The tags of an If-Match or If-None-Match, in all lines of it.
 *
 * Nodes make no weak tags, and no tags but revisions. A proxy that compresses an answer changes its tag on
 * the way: W/"17" (nginx), "17-gzip" (Apache), "17--gzip" (Jetty). The client sends that back, and means
 * "17". So these count as "17", also where RFC 9110, 13.1.1, lets no weak tag match. */
struct tags {
  bool present;
  bool any;        /* "*" */
  bool matches;    /* some tag names the revision */
  uint64_t newest; /* the greatest revision that is named; 0: none is */
};

static bool is_tag_character(unsigned char c) {
  return c == 0x21 || (c >= 0x23 && c != 0x7f);
}

/* Returns the revision that a tag names; 0 for a tag that no node makes, such as "017" or "abc". */
static uint64_t revision_of(struct slice opaque) {
  uint64_t revision;
  size_t digits = 0;
  while (digits < opaque.n && isdigit((unsigned char)opaque.at[digits])) digits++;
  if (digits == 0 || opaque.at[0] == '0' || !slice_to_u64((struct slice){opaque.at, digits}, &revision))
    return 0;
  if (digits == opaque.n) return revision;
  /* A proxy adds its coding: "-gzip", "--gzip", ";br". */
  size_t i = digits;
  while (i < opaque.n && (opaque.at[i] == '-' || opaque.at[i] == ';')) i++;
  if (i == digits || i == opaque.n) return 0;
  while (i < opaque.n && isalpha((unsigned char)opaque.at[i])) i++;
  return i == opaque.n ? revision : 0;
}

/* Takes one entity-tag from the front of `text` (RFC 9110, 8.8.3). */
static bool take_tag(struct slice *text, uint64_t revision, struct tags *tags) {
  const char *at = text->at, *end = text->at + text->n;
  if (text->n >= 2 && at[0] == 'W' && at[1] == '/') at += 2;
  if (at == end || *at++ != '"') return false;
  const char *opaque = at;
  while (at < end && is_tag_character((unsigned char)*at)) at++;
  if (at == end || *at != '"') return false;
  const uint64_t named = revision_of((struct slice){opaque, (size_t)(at - opaque)});
  if (named != 0 && named == revision) tags->matches = true;
  if (named > tags->newest) tags->newest = named;
  at++;
  *text = (struct slice){at, (size_t)(end - at)};
  return true;
}

/* Reads one of the two headers. False: it is malformed, which is answered. */
static bool read_tags(struct exchange *x, enum http_header header, uint64_t revision, struct tags *tags) {
  const struct http_request *request = x->request;
  const size_t lines = http_request_header_count(request, header);
  *tags = (struct tags){.present = lines > 0};
  if (lines == 1 && slice_is(http_request_header(request, header), "*")) {
    tags->any = tags->matches = true;
    return true;
  }
  struct slice text;
  for (size_t i = 0; lines > 0 && http_request_next_header(request, header, &i, &text);) {
    /* A list of tags; empty elements are let through (RFC 9110, 5.6.1.2). */
    text = http_trim(text);
    while (text.n > 0) {
      const bool is_fine = *text.at == ',' || take_tag(&text, revision, tags);
      if (is_fine) text = http_trim(text);
      if (!is_fine || (text.n > 0 && *text.at != ',')) {
        const char *name = http_header_name(header);
        return reject_request(x, PROBLEM_INVALID_PRECONDITION,
                              "%s takes * or ETags with their quotes, such as %s: \"17\".", name, name);
      }
      if (text.n > 0) text = http_trim((struct slice){text.at + 1, text.n - 1});
    }
  }
  return true;
}

/* In the order of RFC 9110, 13.2.2. */
enum preconditions preconditions_of_read(struct exchange *x, uint64_t revision) {
  struct tags match, none_match;
  if (!read_tags(x, HTTP_IF_MATCH, revision, &match) ||
      !read_tags(x, HTTP_IF_NONE_MATCH, revision, &none_match))
    return PRECONDITIONS_INVALID;
  if (match.present && !match.matches) return PRECONDITIONS_FAILED;
  if (none_match.present && none_match.matches) return PRECONDITIONS_NOT_MODIFIED;
  return PRECONDITIONS_HOLD;
}

/* Makes one condition of both headers. `revision` is the current one of the document. */
static void set_condition(struct command *command, uint64_t revision, const struct tags *match,
                          const struct tags *none_match) {
  const bool creates = command->condition == COMMAND_CREATE;
  if (match->present && (none_match->present || creates)) {
    /* This never holds, since no document has revision 0. It is judged when the command is applied all the
     * same, because the 412 is to have the document as it is then. */
    command->condition = COMMAND_IF_REVISION;
    command->revision = 0;
  } else if (none_match->present) {
    command->condition = COMMAND_IF_ABSENT;
  } else if (match->any) {
    command->condition = COMMAND_IF_PRESENT;
  } else if (match->present) {
    /* Of a list, the revision that matches now; else the newest, which a client can name only after it was
     * applied here. */
    command->condition = COMMAND_IF_REVISION;
    command->revision = match->matches ? revision : match->newest;
  }
}

void preconditions_adjust_delete(const struct exchange *x, struct command *command) {
  const struct store *store = replica_store(x->replica);
  if (command->type != COMMAND_DELETE) return;
  if (command->condition == COMMAND_IF_PRESENT) {
    command->condition = COMMAND_ALWAYS;
  } else if (command->condition == COMMAND_IF_REVISION) {
    /* A document that is not there will not be at that revision again if the revision was applied here, or is
     * not committed, so that no client has seen it. A revision between the two may have been read at a node
     * that is ahead, and is still to be applied here. */
    const bool is_settled = command->revision <= store_revision(store) || command->revision > x->view->commit;
    if (!is_settled || store_get(store, command->collection, command->id) != NULL) return;
    command->condition = COMMAND_IF_ABSENT;
    command->revision = 0;
  }
}

bool preconditions_of_write(struct exchange *x, struct command *command) {
  const struct store_record *current = store_get(replica_store(x->replica), command->collection, command->id);
  const uint64_t revision = current ? current->revision : 0;
  struct tags match, none_match;
  if (!read_tags(x, HTTP_IF_MATCH, revision, &match) ||
      !read_tags(x, HTTP_IF_NONE_MATCH, revision, &none_match))
    return false;
  if (none_match.present && !none_match.any)
    return reject_request(
        x, PROBLEM_INVALID_PRECONDITION,
        "On a write If-None-Match can only be *; to replace what you have read, send If-Match "
        "with its ETag.");
  set_condition(command, revision, &match, &none_match);
  preconditions_adjust_delete(x, command);
  return true;
}

/* Reads "*", or the text in an entity-tag's quotes, with them or without. */
static bool read_tag_or_any(struct slice text, struct tags *tags) {
  if (text.n > 2 && text.at[0] == 'W' && text.at[1] == '/') text = (struct slice){text.at + 2, text.n - 2};
  const bool is_quoted = text.n >= 2 && text.at[0] == '"' && text.at[text.n - 1] == '"';
  const struct slice opaque = is_quoted ? (struct slice){text.at + 1, text.n - 2} : text;
  *tags = (struct tags){.present = true, .any = slice_is(text, "*"), .newest = revision_of(opaque)};
  for (size_t i = 0; i < opaque.n; i++)
    if (!is_tag_character((unsigned char)opaque.at[i])) return false;
  return opaque.n > 0 || is_quoted;
}

const char *preconditions_of_operation(struct slice if_match, struct slice if_none_match,
                                       struct command *command) {
  struct tags match = {0}, none_match = {0};
  if (if_match.at != NULL && !read_tag_or_any(if_match, &match))
    return "if_match is \"*\" or one ETag, with its quotes or without, such as \"17\".";
  if (if_none_match.at != NULL && (!read_tag_or_any(if_none_match, &none_match) || !none_match.any))
    return "if_none_match can only be \"*\"; to replace what you have read, give its ETag in if_match.";
  set_condition(command, 0, &match, &none_match);
  return NULL;
}

bool preconditions_forbid(struct exchange *x, const char *detail) {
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
        close != NULL ? revision_of((struct slice){at + 1, (size_t)(close - at - 1)}) : 0;
    if (revision != 0) {
      bytes_append_string(out, "\"");
      bytes_append_u64(out, revision);
      at = close; /* the quote after it is copied next */
    }
    if (end - at > 2 && at[0] == 'W' && at[1] == '/' && at[2] == '"') {
      at += 2;
      continue;
    }
    bytes_append(out, at++, 1);
  }
}
