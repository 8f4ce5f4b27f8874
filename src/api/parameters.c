/* Query parameters: each is known, given once, and within its range, or the request is refused. "_" is
 * ignored. Those that choose among the documents of a list are gathered in the call's selection. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/internal.h"
#include "base/bytes.h"
#include "base/memory.h"

/* `allowed` ends the sentence about a wrong value: "count is "x"; it can be true (the default) or false."
 * Where it is NULL, all values are right, or their mistakes have sentences of their own. */
static const struct {
  const char *name;
  enum parameter bit;
  const char *allowed;
} parameters[] = {
    {"consistency", PARAMETER_CONSISTENCY, "linearizable (the default) or stale"},
    {"limit", PARAMETER_LIMIT, "a number from 1 to 1000"},
    {"after", PARAMETER_AFTER, NULL},
    {"max_stale_ms", PARAMETER_MAX_STALE, "a number of milliseconds"},
    {"min_revision", PARAMETER_MIN_REVISION, "a number, such as that of an ETag without its quotes"},
    {"wait_ms", PARAMETER_WAIT, "a number of milliseconds from 0 to 60000"},
    {"existing", PARAMETER_EXISTING, "fail (the default), replace or merge"},
    {"summary", PARAMETER_SUMMARY, "true or false"},
    {"expires_in", PARAMETER_EXPIRES_IN, EXPIRES_IN_ALLOWED},
    {"create", PARAMETER_CREATE, "true or false"},
    {"tokens", PARAMETER_TOKENS, "true or false"},
    {"dry_run", PARAMETER_DRY_RUN, "true or false"},
    {"rows", PARAMETER_ROWS, "a number from 0 on"},
    {"id", PARAMETER_TABLE, NULL},
    {"text", PARAMETER_TABLE, NULL},
    {"numbers", PARAMETER_TABLE, NULL},
    {"missing", PARAMETER_TABLE, NULL},
    {"decimal", PARAMETER_TABLE, NULL},
    {"separator", PARAMETER_TABLE, NULL},
    {"quotes", PARAMETER_TABLE, NULL},
    {"short", PARAMETER_TABLE, NULL},
    {"header", PARAMETER_TABLE, NULL},
    {"last", PARAMETER_TABLE, NULL},
    {"encoding", PARAMETER_TABLE, NULL},
    {"exported", PARAMETER_TABLE, NULL},
    {"sort", PARAMETER_SORT, NULL},
    {"offset", PARAMETER_OFFSET, "a number from 0 on"},
    {"fields", PARAMETER_FIELDS, NULL},
    {"q", PARAMETER_SEARCH, NULL},
    {"count", PARAMETER_COUNT, "true (the default) or false"},
    {"with", PARAMETER_WITH, "revision"},
    {"since", PARAMETER_SINCE, NULL},
    {"collection", PARAMETER_COLLECTION, NULL},
    {"_sort", PARAMETER_PLAIN_SORT, NULL},
    {"_order", PARAMETER_PLAIN_ORDER, NULL},
    {"_start", PARAMETER_PLAIN_START, NULL},
    {"_end", PARAMETER_PLAIN_END, NULL},
    {"_page", PARAMETER_PLAIN_PAGE, NULL},
    {"_limit", PARAMETER_PLAIN_LIMIT, NULL},
};
enum { PARAMETERS_N = sizeof parameters / sizeof *parameters };
_Static_assert(LIST_LIMIT_MAX == 1000 && WAIT_MAX_MS == 60000, "as the table says");

static const unsigned OF_TABLE = PARAMETER_DRY_RUN | PARAMETER_ROWS | PARAMETER_TABLE;
/* Routes that take one of these take conditions on members, too. */
static const unsigned SELECTING = PARAMETER_SORT | PARAMETER_SINCE;
static const unsigned PLAIN_PAGE =
    PARAMETER_PLAIN_START | PARAMETER_PLAIN_END | PARAMETER_PLAIN_PAGE | PARAMETER_PLAIN_LIMIT;

static bool reject(struct exchange *x, const char *sentence) {
  respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%s", sentence);
  return false;
}

/* Answers with the mistake that the query room has found, if any. Releases the sentence. */
static bool reject_unless(struct exchange *x, bool is_right, struct bytes *error) {
  if (!is_right)
    respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%.*s", (int)error->n,
                    (const char *)error->data);
  bytes_close(error);
  return is_right;
}

/* ---- One parameter ---- */

bool expiry_read(struct slice text, uint64_t *lasts_ms) {
  enum { MS_PER_S = 1000 };
  uint64_t seconds;
  if (!slice_to_u64(text, &seconds) || seconds < 1 || seconds > EXPIRES_IN_MAX_S) return false;
  *lasts_ms = seconds * MS_PER_S;
  return true;
}

static bool is_of_import(struct exchange *x, const char *name, const char *advice) {
  if (content_is(x->request, API_STREAMED_TYPE) || content_is(x->request, API_TABLE_TYPE)) return true;
  respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                  "%s comes with an import only (Content-Type: " API_STREAMED_TYPE "); %s.", name, advice);
  return false;
}

const char *parameters_table_option(struct slice name) {
  for (size_t p = 0; p < PARAMETERS_N; p++)
    if (parameters[p].bit == PARAMETER_TABLE && slice_is(name, parameters[p].name)) return parameters[p].name;
  return NULL;
}

/* Returns the call's selection, made when the first parameter needs it. */
static struct selection *selection_of(struct exchange *x) {
  if (x->call->selection == NULL) x->call->selection = memory_zalloc(sizeof *x->call->selection);
  return x->call->selection;
}

static bool read_parameter(struct exchange *x, size_t p, struct slice value) {
  struct consistency *wanted = &x->consistency;
  const char *allowed = parameters[p].allowed;
  struct bytes error = {0};
  bool is_right = true;
  switch (parameters[p].bit) {
  case PARAMETER_CONSISTENCY:
    wanted->stale = slice_is(value, "stale");
    is_right = wanted->stale || slice_is(value, "linearizable");
    break;
  case PARAMETER_MAX_STALE:
    wanted->bounded = true;
    is_right = slice_to_u64(value, &wanted->stale_ms_max);
    break;
  case PARAMETER_MIN_REVISION:
    is_right = slice_to_u64(value, &wanted->min_revision);
    break;
  case PARAMETER_WAIT:
    wanted->has_wait_ms = true;
    is_right = slice_to_u64(value, &wanted->wait_ms) && wanted->wait_ms <= WAIT_MAX_MS;
    break;
  case PARAMETER_LIMIT:
    is_right = slice_to_u64(value, &x->limit) && x->limit >= 1;
    if (x->media & MEDIA_EXPORTS) /* an export is sent while it is gathered, so it may have any length */
      allowed = "a number from 1 on";
    else
      is_right = is_right && x->limit <= LIST_LIMIT_MAX;
    break;
  case PARAMETER_AFTER:
    x->after = value;
    break;
  case PARAMETER_SINCE:
    x->since = value;
    break;
  case PARAMETER_COLLECTION:
    x->followed = value;
    break;
  case PARAMETER_SUMMARY:
    if (!is_of_import(x, "summary", "leave it out")) return false;
    x->summarizes = slice_is(value, "true");
    is_right = x->summarizes || slice_is(value, "false");
    break;
  case PARAMETER_EXISTING:
    if (!is_of_import(x, "existing", "to replace a document, PUT it")) return false;
    x->replaces = slice_is(value, "replace");
    x->merges = slice_is(value, "merge") && x->collection.n > 0;
    is_right = x->replaces || x->merges || slice_is(value, "fail");
    if (x->collection.n == 0) allowed = "fail (the default) or replace";
    break;
  case PARAMETER_EXPIRES_IN:
    is_right = expiry_read(value, &x->lasts_ms);
    break;
  case PARAMETER_CREATE:
    x->creates = slice_is(value, "true");
    is_right = x->creates || slice_is(value, "false");
    break;
  case PARAMETER_TOKENS:
    if (x->route->responder == BY_READER && x->media != MEDIA_NDJSON)
      return reject(x, "tokens comes with a backup only (Accept: " API_STREAMED_TYPE "); leave it out.");
    x->with_tokens = slice_is(value, "true");
    is_right = x->with_tokens || slice_is(value, "false");
    break;
  case PARAMETER_DRY_RUN:
    x->is_dry_run = slice_is(value, "true");
    is_right = x->is_dry_run || slice_is(value, "false");
    break;
  case PARAMETER_ROWS:
    x->has_rows = true;
    is_right = slice_to_u64(value, &x->rows);
    break;
  case PARAMETER_TABLE: /* import_table_new() reads it */
    break;
  case PARAMETER_SORT:
    return reject_unless(x, query_set_order(&selection_of(x)->query, value, &error), &error);
  case PARAMETER_FIELDS:
    return reject_unless(x, query_set_fields(&selection_of(x)->query, value, &error), &error);
  case PARAMETER_SEARCH:
    return reject_unless(x, query_set_search(&selection_of(x)->query, value, &error), &error);
  case PARAMETER_OFFSET:
    is_right = slice_to_u64(value, &selection_of(x)->offset);
    break;
  case PARAMETER_COUNT:
    selection_of(x)->is_uncounted = slice_is(value, "false");
    is_right = slice_is(value, "false") || slice_is(value, "true");
    break;
  case PARAMETER_WITH:
    selection_of(x)->with_revision = true;
    is_right = slice_is(value, "revision");
    break;
  case PARAMETER_PLAIN_SORT:
  case PARAMETER_PLAIN_ORDER:
  case PARAMETER_PLAIN_START:
  case PARAMETER_PLAIN_END:
  case PARAMETER_PLAIN_PAGE:
  case PARAMETER_PLAIN_LIMIT:
    selection_of(x); /* finish_selection() reads them when all are there */
    break;
  }
  if (!is_right)
    respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%s is \"%.*s\"; it can be %s.",
                    parameters[p].name, (int)value.n, value.at, allowed);
  return is_right;
}

/* ---- Unknown parameters ---- */

/* Names that other stores have for a header or a parameter. */
static const struct {
  const char *name, *instead;
} foreign[] = {
#define IF_MATCH "send the header If-Match: \"REVISION\" instead, with the document's ETag"
    {"cas", IF_MATCH},
    {"rev", IF_MATCH},
    {"_rev", IF_MATCH},
    {"version", IF_MATCH},
    {"if_seq_no", IF_MATCH},
    {"prevIndex", IF_MATCH},
    {"prevValue", IF_MATCH},
#undef IF_MATCH
    {"prevExist",
     "send the header If-None-Match: * instead to create a document only, or If-Match: * to replace one"},
    {"ttl", "write expires_in=SECONDS instead"},
    {"expires", "write expires_in=SECONDS instead"},
    {"lease", "write expires_in=SECONDS instead"},
};

/* A DELETE of a collection with a parameter is meant for some of its documents, and would drop them all. So
 * the advice is never to leave the parameter out. */
static void reject_partial_drop(struct exchange *x, struct slice name) {
  const struct slice id = http_request_parameter(x->request, "id");
  struct bytes path = {0};
  response_document_path(&x->response, x->collection, id.n > 0 ? id : slice_of("ID"), &path);
  if (id.n > 0)
    respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "This would delete all documents of %.*s, whatever its parameters say. One is at %.*s: DELETE that.",
        (int)x->collection.n, x->collection.at, (int)path.n, (const char *)path.data);
  else
    respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "This would delete all documents of %.*s, and %.*s chooses none of them. DELETE each at %.*s, or "
        "several in a transaction; GET /v1/collections/%.*s?MEMBER:eq=VALUE&fields=id lists their ids.",
        (int)x->collection.n, x->collection.at, (int)name.n, name.at, (int)path.n, (const char *)path.data,
        (int)x->collection.n, x->collection.at);
  bytes_close(&path);
}

static void reject_unknown(struct exchange *x, unsigned known, struct slice name) {
  const struct response *a = &x->response;
  const int n = (int)name.n;
  if (x->request->method == HTTP_DELETE_ && x->collection.n > 0 && x->id.n == 0) {
    reject_partial_drop(x, name);
    return;
  }
  for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++) {
    if (x->route->responder != BY_WRITER || !slice_is(name, foreign[i].name)) continue;
    respond_problem(a, PROBLEM_INVALID_PARAMETER, "%.*s is not a parameter of this request; %s.", n, name.at,
                    foreign[i].instead);
    return;
  }
  const char *names[PARAMETERS_N];
  char word[24];
  size_t names_n = 0;
  for (size_t i = 0; i < PARAMETERS_N; i++)
    if (known & parameters[i].bit) names[names_n++] = parameters[i].name;
  snprintf(word, sizeof word, "%.*s", n, name.at);
  const char *nearest = name.n < sizeof word ? nearest_word(word, names, names_n) : NULL;
  if (slice_is(name, "expires_in") && !(known & SELECTING))
    respond_problem(a, PROBLEM_INVALID_PARAMETER,
                    "expires_in is allowed where documents are written (PUT, PATCH, POST to a collection), "
                    "as " EXPIRES_IN_ALLOWED "; leave it out here.");
  else if (slice_is(name, "where") && known & SELECTING)
    respond_problem(a, PROBLEM_INVALID_PARAMETER, "where takes one filter, as in where=left:lt=5.");
  else if (nearest != NULL)
    respond_problem(a, PROBLEM_INVALID_PARAMETER, "%.*s is not a parameter of this request; did you mean %s?",
                    n, name.at, nearest);
  else if (known & PARAMETER_SINCE)
    respond_problem(
        a, PROBLEM_INVALID_PARAMETER,
        "%.*s is not a parameter of this request, which takes since, collection, wait_ms, fields, q "
        "and conditions on members, such as left:lt=5.",
        n, name.at);
  else if (known & PARAMETER_SORT)
    respond_problem(
        a, PROBLEM_INVALID_PARAMETER,
        "%.*s is not a parameter of this request; leave it out, or, for a condition on the member of that "
        "name, write %.*s:eq=VALUE.",
        n, name.at, n, name.at);
  else
    respond_problem(a, PROBLEM_INVALID_PARAMETER, "%.*s is not a parameter of this request; leave it out.", n,
                    name.at);
}

/* ---- The selection as a whole ---- */

/* Reads a number of json-server 0.17's. */
static bool read_plain_number(struct exchange *x, const char *name, uint64_t *number) {
  const struct slice value = http_request_parameter(x->request, name);
  if (slice_to_u64(value, number)) return true;
  respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%s is \"%.*s\"; it can be a number from 0 on.",
                  name, (int)value.n, value.at);
  return false;
}

/* Reads _start and _end, _start and _limit, or _page and _limit, each of which may be missing. */
static bool read_plain_page(struct exchange *x, struct selection *s, unsigned seen) {
  enum { PLAIN_LIMIT = 10 };
  const bool has_page = seen & PARAMETER_PLAIN_PAGE, has_limit = seen & PARAMETER_PLAIN_LIMIT;
  uint64_t end = 0, page = 1;
  s->has_plain_page = true;
  if ((has_page && seen & (PARAMETER_PLAIN_START | PARAMETER_PLAIN_END)) ||
      (has_limit && seen & PARAMETER_PLAIN_END))
    return reject(x,
                  "A page is _start and _end, _start and _limit, or _page and _limit; leave the others out.");
  if (seen & PARAMETER_PLAIN_START && !read_plain_number(x, "_start", &s->offset)) return false;
  if (has_page && !read_plain_number(x, "_page", &page)) return false;
  if (has_page || has_limit) {
    x->limit = PLAIN_LIMIT;
    if (has_limit && !read_plain_number(x, "_limit", &x->limit)) return false;
    if (x->limit < 1 || x->limit > LIST_LIMIT_MAX || page < 1 || page > UINT32_MAX) {
      respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                      "_limit can be 1 to %d, and _page a number from 1 on.", LIST_LIMIT_MAX);
      return false;
    }
    s->offset += (page - 1) * x->limit;
  }
  if (!(seen & PARAMETER_PLAIN_END)) return true;
  if (!read_plain_number(x, "_end", &end)) return false;
  x->limit = end - s->offset;
  if (end > s->offset && (x->limit <= LIST_LIMIT_MAX || x->media & MEDIA_EXPORTS)) return true;
  respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                  "_end is %" PRIu64 "; it can be 1 to %d greater than _start, which is %" PRIu64 ".", end,
                  LIST_LIMIT_MAX, s->offset);
  return false;
}

/* Keeps the request's URL without the parameters that say which page it is. The pieces of the query are the
 * parameters, in their order; empty pieces are none. */
static void keep_link(const struct http_request *request, struct selection *s) {
  static const char *const of_page[] = {"limit", "offset", "_start", "_end", "_page", "_limit", "_"};
  const char *at = request->target.at + request->path.n + 1, *end = request->target.at + request->target.n;
  bytes_append_slice(&s->link, request->path);
  bytes_append_string(&s->link, "?");
  for (size_t i = 0; i < request->parameters_n;) {
    const char *behind = memchr(at, '&', (size_t)(end - at));
    const struct slice piece = {at, (size_t)((behind != NULL ? behind : end) - at)};
    at = behind != NULL ? behind + 1 : end;
    if (piece.n == 0) continue;
    const struct slice name = request->parameters[i++].name;
    struct bytes *out = slice_is(name, "after") ? &s->link_after : &s->link;
    size_t p = 0;
    while (p < sizeof of_page / sizeof *of_page && !slice_is(name, of_page[p])) p++;
    if (p < sizeof of_page / sizeof *of_page) continue;
    for (size_t c = 0; c < piece.n;
         c++) { /* as sent, but for characters that would end the URL in the header */
      if (strchr("<>\"", piece.at[c]) == NULL)
        bytes_append(out, &piece.at[c], 1);
      else
        bytes_printf(out, "%%%02X", (unsigned)piece.at[c]);
    }
    bytes_append_string(out, "&");
  }
}

/* All parameters were read. `seen` has their bits. */
static bool finish_selection(struct exchange *x, struct selection *s, unsigned seen) {
  if (seen & PLAIN_PAGE && seen & (PARAMETER_LIMIT | PARAMETER_OFFSET | PARAMETER_AFTER))
    return reject(x,
                  "_start, _end, _page and _limit say which page it is; leave out limit, offset and after.");
  if (seen & PARAMETER_PLAIN_SORT && seen & PARAMETER_SORT)
    return reject(x, "sort and _sort say the same in two ways; leave one of them out.");
  if (seen & PARAMETER_PLAIN_ORDER && !(seen & PARAMETER_PLAIN_SORT))
    return reject(x, "_order comes with _sort only, as in _sort=price&_order=desc.");
  if (seen & PARAMETER_PLAIN_SORT) {
    struct bytes error = {0};
    const struct slice members = http_request_parameter(x->request, "_sort"),
                       directions = http_request_parameter(x->request, "_order");
    if (!reject_unless(x, query_set_plain_order(&s->query, members, directions, &error), &error))
      return false;
  }
  if (seen & PLAIN_PAGE && !read_plain_page(x, s, seen)) return false;
  if (x->media == MEDIA_NDJSON && s->query.keys_n > 0)
    return reject(
        x, "An export is in the order of ids; leave out sort, or ask for pages (Accept: application/json).");
  if (!(seen & (PARAMETER_LIMIT | PLAIN_PAGE)) && !(x->media & MEDIA_EXPORTS) && query_ids(&s->query) != NULL)
    x->limit = LIST_LIMIT_MAX; /* a request that names documents wants all of them */
  bytes_append_slice(&s->after, x->after);
  if (s->query.keys_n == 0 || x->after.n == 0)
    s->after_place.id = slice_of_bytes(&s->after);
  else if (!order_read(&s->query, slice_of_bytes(&s->after), &s->after_place, &s->after_id))
    return reject(
        x, "With sort, after is the place of a document in the order, as Link has it: the values that it is "
           "sorted by and its id, such as after=[12.5,\"grace\"]. Begin without it, and follow Link.");
  keep_link(x->request, s);
  return true;
}

void selection_free(struct selection *s) {
  query_close(&s->query);
  bytes_close(&s->after);
  bytes_close(&s->after_id);
  bytes_close(&s->link);
  bytes_close(&s->link_after);
  free(s);
}

enum api_action selection_get(struct exchange *x) {
  if (x->media == MEDIA_CSV) return csv_export(x);
  if (!slot_take(x, SLOT_FILTERED_LIST)) return API_RESPONDED;
  return x->media == MEDIA_NDJSON ? selection_export(x) : selection_page(x);
}

/* ---- All parameters ---- */

/* The name of a parameter that the route does not have stands for a condition if it has an operator, or is
 * "id", or is a member's in a request with parameters of json-server 0.17. */
static bool is_condition(const struct http_request *request, struct slice name) {
  static const char *const plain[] = {"_start", "_end", "_sort", "_page", "_limit"};
  if (name.n == 0) return false;
  if (memchr(name.at, ':', name.n) != NULL || slice_is(name, "id")) return true;
  for (size_t i = 0; i < sizeof plain / sizeof *plain && name.at[0] != '_'; i++)
    if (http_request_parameter(request, plain[i]).at != NULL) return true;
  return false;
}

/* Splits where=left:lt=5 into the name and value of left:lt=5. Generated clients need this form, since they
 * send only parameters with fixed names. Any other value stays, as a field may be called "where". */
static void unwrap_filter(struct slice *name, struct slice *value) {
  const char *equals = value->n > 0 ? memchr(value->at, '=', value->n) : NULL, *op = equals;
  if (equals == NULL) return;
  while (op > value->at && isalpha((unsigned char)op[-1])) op--;
  if (op == value->at || op[-1] != ':') return;
  *name = (struct slice){value->at, (size_t)(equals - value->at)};
  *value = (struct slice){equals + 1, value->n - name->n - 1};
}

bool parameters_read(struct exchange *x, unsigned known) {
  unsigned seen = 0;
  bool is_given[PARAMETERS_N] = {0};
  const bool lacks_table = known & OF_TABLE && !content_is(x->request, API_TABLE_TYPE);
  for (size_t i = 0; i < x->request->parameters_n; i++) {
    struct slice name = x->request->parameters[i].name, value = x->request->parameters[i].value;
    size_t p = 0;
    if (known & SELECTING && slice_is(name, "where")) unwrap_filter(&name, &value);
    if (slice_is(name, "_")) continue; /* jQuery and others put the time there, so that no cache answers */
    while (p < PARAMETERS_N && !(known & parameters[p].bit && slice_is(name, parameters[p].name))) p++;
    if (p == PARAMETERS_N && known & SELECTING && is_condition(x->request, name)) {
      struct query *query = &selection_of(x)->query;
      struct bytes error = {0};
      const bool has_operator = memchr(name.at, ':', name.n) != NULL;
      const bool is_right = has_operator ? query_add_condition(query, name, value, &error)
                                         : query_add_plain(query, name, value, &error);
      if (!reject_unless(x, is_right, &error)) return false;
      continue;
    }
    if (p == PARAMETERS_N) {
      reject_unknown(x, lacks_table ? known & ~OF_TABLE : known, name);
      return false;
    }
    if (lacks_table && parameters[p].bit & OF_TABLE) {
      respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                      "%s comes with a table only (Content-Type: " API_TABLE_TYPE
                      "), and nothing was stored.",
                      parameters[p].name);
      return false;
    }
    if (is_given[p]) {
      const char *twice = parameters[p].name;
      if (parameters[p].bit & (PARAMETER_SORT | PARAMETER_FIELDS | PARAMETER_PLAIN_SORT))
        respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                        "%s is given twice; give it once, with commas: %s=price,name.", twice, twice);
      else if (parameters[p].bit == PARAMETER_COLLECTION)
        reject(x, "collection is given twice; give it once, with commas: collection=cards,columns.");
      else
        respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%s is given twice; give it once.", twice);
      return false;
    }
    seen |= parameters[p].bit;
    is_given[p] = true;
    if (!read_parameter(x, p, value)) return false;
  }
  if (x->has_rows && !x->is_dry_run)
    return reject(x, "rows comes with dry_run=true only; last=LINE ends a table early.");
  if (x->consistency.bounded && !x->consistency.stale)
    return reject(x, "max_stale_ms comes with consistency=stale only: no other read is stale at all.");
  if (x->media == MEDIA_CSV) selection_of(x); /* csv_export() needs one, even if it is empty */
  return x->call->selection == NULL || finish_selection(x, x->call->selection, seen);
}
