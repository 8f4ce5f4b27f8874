#include "reads/foreign_query.h"

#include <ctype.h>
#include <inttypes.h>

#include "api/advice.h"
#include "api/parameters.h"
#include "filter/foreign_filters.h"
#include "reads/list_parameters.h"

#define PAGE_NAMES "page,pageNumber,page_number,pageNo,page[number],pagination[page]"
#define LIMIT_NAMES                                                                                          \
  "limit,perPage,per_page,per-page,pageSize,page_size,page[size],page[limit],pagination[pageSize],"          \
  "pagination[limit],take,top,maxResults,max_results"
#define OFFSET_NAMES "offset,skip,page[offset],pagination[start]"
#define ORDER_NAMES "sort,order,orderBy,order_by,ordering,sortBy,sort_by,sortField"
#define DIRECTION_NAMES                                                                                      \
  "sort,order,sortOrder,sort_order,direction,dir,sortDirection,sort_direction,sortDir,sort_dir"

/* ---- What a parameter is meant for ---- */

enum purpose {
  FOR_PAGE,
  FOR_LIMIT,
  FOR_OFFSET,
  FOR_END,
  FOR_ORDER,
  FOR_DIRECTION,
  FOR_FIELDS,
  FOR_NO_COUNT,
  FOR_OTHER, /* it comes last, and so is the number of the others */
};

/* OData and Feathers begin their parameters with $, and json-server with an underscore. */
static struct slice without_mark(struct slice name) {
  const bool has_mark = name.n > 0 && (name.at[0] == '$' || name.at[0] == '_');
  return has_mark ? (struct slice){name.at + 1, name.n - 1} : name;
}

static bool is_one_of(struct slice name, const char *names) {
  return word_list_has(names, without_mark(name));
}

static bool has_parameter_of(const struct exchange *x, const char *names) {
  for (size_t i = 0; i < x->request->parameters_n; i++)
    if (is_one_of(x->request->parameters[i].name, names)) return true;
  return false;
}

static bool is_direction(struct slice word) {
  return slice_is_caseless(word, "asc") || slice_is_caseless(word, "desc");
}

static bool are_directions(struct slice list) {
  for (struct slice word; query_next_item(&list, &word);)
    if (!is_direction(word)) return false;
  return true;
}

/* Returns false for PostgREST's joins, aliases and functions. */
static bool are_plain_fields(struct slice list) {
  for (size_t i = 0; i < list.n; i++)
    if (list.at[i] == '(' || list.at[i] == ':' || list.at[i] == '*' || list.at[i] == ' ') return false;
  return true;
}

static enum purpose purpose_of_number(const struct exchange *x, struct slice name) {
  if (is_one_of(name, PAGE_NAMES)) return FOR_PAGE;
  if (is_one_of(name, LIMIT_NAMES)) return FOR_LIMIT;
  if (is_one_of(name, OFFSET_NAMES) || slice_is(name, "_start")) return FOR_OFFSET;
  if (slice_is(name, "_end")) return FOR_END;

  /* These are also common names of fields, so they count only beside their partners. */
  if (!is_one_of(name, "size,start,from") || list_is_json_server_request(x)) return FOR_OTHER;
  if (slice_is(name, "size")) return has_parameter_of(x, "page,from") ? FOR_LIMIT : FOR_OTHER;
  if (slice_is(name, "from")) return has_parameter_of(x, "size") ? FOR_OFFSET : FOR_OTHER;
  return slice_is(name, "start") && has_parameter_of(x, "limit") ? FOR_OFFSET : FOR_OTHER;
}

static enum purpose purpose_of(const struct exchange *x, struct slice name, struct slice value) {
  uint64_t number;
  if (value.n == 0 || x->collection.at == NULL) return FOR_OTHER;

  /* The value decides first, since one name has several meanings: order=desc, order=price and order=7. */
  const bool has_pages = x->route->method == HTTP_GET_;
  if (has_pages && slice_is(name, "skipTotal") && is_one_of(value, "1,true")) return FOR_NO_COUNT;
  if (slice_to_u64(value, &number)) return has_pages ? purpose_of_number(x, name) : FOR_OTHER;
  if (are_directions(value)) return is_one_of(name, DIRECTION_NAMES) ? FOR_DIRECTION : FOR_OTHER;
  if (is_one_of(name, ORDER_NAMES)) return FOR_ORDER;
  const bool chooses_fields = is_one_of(name, "select") && (slice_is(value, "*") || are_plain_fields(value));
  return chooses_fields || slice_is(name, "fields") ? FOR_FIELDS : FOR_OTHER;
}

static bool is_repeated(const struct exchange *x, struct slice name) {
  size_t given = 0;
  for (size_t i = 0; i < x->request->parameters_n; i++)
    given += slice_equal(x->request->parameters[i].name, name);
  return given > 1;
}

/* ---- The request in Coracle's form ---- */

struct translation {
  const struct exchange *x;
  struct bytes target;              /* the path and the query so far; each parameter ends with &. Owned */
  struct slice values[FOR_OTHER];   /* the value that was given for each purpose; .at is NULL if none was */
  const struct http_field *unknown; /* a parameter whose meaning is not known, or NULL */
  struct slice field;               /* the name of a parameter that is taken for a field; may be empty */
};

static void append_parameter(struct translation *t, struct slice name, const char *op, struct slice value) {
  advice_append_encoded(&t->target, name);
  bytes_printf(&t->target, "%s=", op);
  advice_append_encoded(&t->target, value);
  bytes_append_string(&t->target, "&");
}

static bool has_comma(struct slice value) {
  return value.n > 0 && memchr(value.at, ',', value.n) != NULL;
}

/* Translates or copies a parameter that is not for paging or sorting. Returns false if it cannot. */
static bool translate_filter(struct translation *t, struct slice name, struct slice value) {
  const struct exchange *x = t->x;
  const struct filter_output output = {&t->target, advice_append_encoded};
  const bool is_id = slice_is(name, "id");
  const bool is_json_server = x->route->method == HTTP_GET_ && list_is_json_server_request(x);
  const bool is_json_filter = value.n > 0 && memchr(value.at, '{', value.n) != NULL;
  if (slice_is(name, "filter") && !is_json_server && !is_json_filter && !list_has_filter_in_body(x)) {
    const bool is_translated = foreign_filter_translate_expression(value, output);
    bytes_append_string(&t->target, "&");
    return is_translated;
  }

  const bool is_own = filter_name_has_operator(name) || slice_is(name, "_") ||
                      parameter_is_of_route(x, name) || (!is_json_server && list_has_option(name));
  if (is_own) {
    append_parameter(t, name, "", value);
    return true;
  }

  /* Other systems take a repeated name for alternatives, whereas all of Coracle's filters must match. */
  const enum foreign_filter filter = foreign_filter_translate(name, value, output);
  if (filter == FOREIGN_FILTER_UNCLEAR) return false;
  if (filter == FOREIGN_FILTER_TRANSLATED) {
    bytes_append_string(&t->target, "&");
    const bool is_postgrest_range = value.n > 2 && is_one_of((struct slice){value.at, 3}, "gt.,gte,lt.,lte");
    return is_postgrest_range || !is_repeated(x, name);
  }
  if (is_id) {
    append_parameter(t, name, "", value);
    return true;
  }

  /* The translation is no json-server request, so FIELD=VALUE needs an operator, which reads quotes. */
  const bool may_be_field =
      is_json_server || (slice_equal(name, t->field) && value.n > 0 && !has_comma(value));
  const bool is_plain_filter = may_be_field && name.n > 0 && name.at[0] != '_';
  if (!is_plain_filter || is_repeated(x, name) || (value.n > 0 && value.at[0] == '"')) return false;
  append_parameter(t, name, ":eq", value);
  return true;
}

/* Takes the direction off price.desc, price:desc or "price desc", and returns it, or an empty slice. */
static struct slice take_direction(struct slice *key) {
  size_t end = key->n;
  while (end > 0 && isalpha((unsigned char)key->at[end - 1])) end--;
  const struct slice word = {key->at + end, key->n - end};
  const bool has_separator =
      end > 1 && (key->at[end - 1] == '.' || key->at[end - 1] == ':' || key->at[end - 1] == ' ');
  if (!has_separator || !is_direction(word)) return slice_of("");
  key->n = end - 1;
  return word;
}

static bool translate_order(struct translation *t) {
  struct slice keys = t->values[FOR_ORDER], directions = t->values[FOR_DIRECTION];
  if (keys.at == NULL) return directions.at == NULL;
  if (memmem(keys.at, keys.n, ".nulls", strlen(".nulls")) != NULL) return false;

  bytes_append_string(&t->target, "sort=");
  for (struct slice key; query_next_item(&keys, &key);) {
    struct slice direction = take_direction(&key);
    struct slice later_keys = keys, word;
    if (query_next_item(&directions, &word)) {
      direction = word;
    } else if (query_next_item(&later_keys, &word) && is_direction(word)) { /* Spring's sort=price,desc */
      direction = word;
      keys = later_keys;
    }

    while (key.n > 0 && key.at[0] == ' ') key = (struct slice){key.at + 1, key.n - 1};
    if (key.n == 0) return false;
    if (slice_is_caseless(direction, "desc") && key.at[0] != '-') bytes_append_string(&t->target, "-");
    advice_append_encoded(&t->target, key);
    bytes_append_string(&t->target, keys.at != NULL ? "," : "&");
  }
  return true;
}

static uint64_t number_for(const struct translation *t, enum purpose purpose, uint64_t fallback) {
  uint64_t number;
  return t->values[purpose].n > 0 && slice_to_u64(t->values[purpose], &number) ? number : fallback;
}

static bool translate_paging(struct translation *t) {
  const bool has_page = t->values[FOR_PAGE].n > 0, has_limit = t->values[FOR_LIMIT].n > 0,
             has_offset = t->values[FOR_OFFSET].n > 0, has_end = t->values[FOR_END].n > 0;
  if ((has_page && (has_offset || has_end)) || (has_limit && has_end)) return false;
  const uint64_t usual_limit =
      parameter_is_given(t->x, "_page") ? JSON_SERVER_LIMIT_DEFAULT : LIST_LIMIT_DEFAULT;
  uint64_t limit = number_for(t, FOR_LIMIT, usual_limit), offset = number_for(t, FOR_OFFSET, 0);
  const uint64_t page = number_for(t, FOR_PAGE, 1), end = number_for(t, FOR_END, 0);
  if (has_end) limit = end > offset ? end - offset : 0;

  /* Most systems count pages from 1. A client that counts from 0 also begins with the first page. */
  const uint64_t limit_max = t->x->media & MEDIA_EXPORTS ? UINT32_MAX : LIST_LIMIT_MAX;
  if (limit < 1 || limit > limit_max || page > UINT32_MAX) return false;
  if (page > 1) offset = (page - 1) * limit;

  if (has_page || has_limit || has_end) bytes_printf(&t->target, "limit=%" PRIu64 "&", limit);
  if (has_page || has_offset) bytes_printf(&t->target, "offset=%" PRIu64 "&", offset);
  return true;
}

static bool translate_query(struct translation *t) {
  const struct http_request *request = t->x->request;
  bytes_append_slice(&t->target, request->path);
  bytes_append_string(&t->target, "?");

  for (size_t i = 0; i < request->parameters_n; i++) {
    const struct http_field *given = &request->parameters[i];
    const enum purpose purpose = purpose_of(t->x, given->name, given->value);
    if (purpose != FOR_OTHER) {
      if (t->values[purpose].at != NULL) return false;
      t->values[purpose] = given->value;
    } else if (!translate_filter(t, given->name, given->value)) {
      t->unknown = given;
      return false;
    }
  }

  const struct slice fields = t->values[FOR_FIELDS];
  if (fields.n > 0 && !slice_is(fields, "*")) append_parameter(t, slice_of("fields"), "", fields);
  if (t->values[FOR_NO_COUNT].n > 0) bytes_append_string(&t->target, "count=false&");
  if (!translate_order(t) || !translate_paging(t)) return false;
  t->target.n--; /* the last & or the ? */
  return true;
}

/* ---- Errors ---- */

/* Returns true for min_price, maxPrice and price_min. */
static bool is_name_of_bound(struct slice name) {
  const size_t n = strlen("min");
  if (name.n <= n + 1 || is_one_of(name, LIMIT_NAMES)) return false;
  const char *last = name.at + name.n - n;
  const bool has_first_word = name.at[n] == '_' || isupper((unsigned char)name.at[n]);
  const bool has_last_word = last[-1] == '_' || isupper((unsigned char)last[0]);
  return (has_first_word && is_one_of((struct slice){name.at, n}, "min,max")) ||
         (has_last_word && is_one_of((struct slice){last, n}, "min,max"));
}

/* Returns Coracle's form of what other systems do with a parameter of this name, or NULL. */
static const char *advice_for_name(const struct exchange *x, struct slice name) {
  static const struct {
    const char *names, *advice;
  } forms[] = {
      {"group,sum,min,max,avg,buckets,groupBy,group_by,group-by,groups,by,distinct,facet,facets,facet_by,"
       "countBy,aggregate,apply",
       "For a count of each value, write group=FIELD. Totals are sum=FIELD, and likewise min, max and avg."},
      {"count_distinct,countDistinct,distinct_count,count-distinct,cardinality,nunique",
       "For the number of different values, write count_distinct=FIELD."},
      {"nulls,nulls_last,nullsLast,nullslast",
       "To sort null behind all values, write sort=FIELD&nulls=last."},
      {"average,mean,minimum,maximum",
       "Totals are written as sum=FIELD, min=FIELD, max=FIELD and avg=FIELD."},
      {"expand,embed,include,populate,lookup,join", "To add the documents that a field refers to, write "
                                                    "expand=FIELD:COLLECTION, such as expand=user:users."},
      {"bucket,boundaries,histogram,bins", "For a histogram, write group=FIELD&buckets=0,10,100."},
      {"having", "To choose groups, write group=FIELD&having={\"count\":{\"gt\":1}}."},
      {"select", "To choose fields, write fields=a,b. For counts and totals, write group=FIELD&sum=FIELD."},
      {"or", "For alternatives, add :or to each filter, as in assignee:eq:or=u1&requester:eq:or=u1."},
      {"searchFields,search_fields,searchIn,query_by",
       "To search only some fields, write q=WORDS&search=FIELD,FIELD."},
      {"query,keyword,keywords", "To search for words, write q=WORDS."},
      {"access_token,api_key,apikey", "A token belongs in the header Authorization: Bearer TOKEN."},
  };
  const char *bracket = name.n > 0 ? memchr(name.at, '[', name.n) : NULL;
  if (bracket != NULL) name.n = (size_t)(bracket - name.at);
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
    if (is_one_of(name, forms[i].names)) return forms[i].advice;
  if (is_name_of_bound(name))
    return "For a lower or an upper bound, write FIELD:gte=VALUE or FIELD:lte=VALUE, such as price:gte=100.";

  if (x->collection.at == NULL) return NULL;
  if (is_one_of(name, ORDER_NAMES "," DIRECTION_NAMES))
    return "To sort, write sort=FIELD, or sort=-FIELD for descending order.";
  if (x->route->method != HTTP_GET_) return NULL;
  if (is_one_of(name,
                PAGE_NAMES "," LIMIT_NAMES "," OFFSET_NAMES ",pagination,cursor,pageToken,starting_after"))
    return "For pages, write limit=20 (at most 1000), and follow the Link header. Or skip documents with "
           "offset=40.";
  if (is_one_of(name, "format")) return "For another format, send Accept: text/csv or application/x-ndjson.";
  return NULL;
}

static void append_field_advice(const struct exchange *x, struct slice name, struct slice value,
                                struct bytes *out) {
  bytes_append_string(out, " To filter by a field of that name, write ");
  advice_append_encoded(out, name);
  bytes_append_string(out, is_repeated(x, name) || has_comma(value) ? ":in=VALUE,VALUE." : ":eq=VALUE.");
  if (has_comma(value))
    bytes_append_string(out, " If the comma is a part of one value, write eq in place of in.");
}

/* A read of POST /v1/reads has no URL to correct. */
static bool has_url(const struct exchange *x) {
  return x->request->target.n > 0;
}

/* Appends the whole request for the case that the name is a field. A write gets no such guess. */
static void append_request_with_field(const struct exchange *x, struct slice name, struct bytes *advice) {
  enum { OPENING_BYTES = 160 }; /* of the error's other words, which must not cut off the request */
  if (!has_url(x) || x->collection.at == NULL || x->route->method != HTTP_GET_) return;

  struct translation t = {.x = x, .field = name};
  const bool is_whole =
      translate_query(&t) &&
      OPENING_BYTES + name.n + advice->n + x->response.prefix.n + t.target.n <= PROBLEM_DETAIL_BYTES_MAX;
  if (is_whole) {
    bytes_append_string(advice, " Is that meant?");
    advice_append_request(x, x->request->method_name, slice_of_bytes(&t.target), advice);
  }
  bytes_close(&t.target);
}

/* Gives advice for one parameter, since the whole request cannot be translated. */
static void reject_one_parameter(const struct exchange *x, struct slice name, struct slice value) {
  const char *specific = advice_for_name(x, name);
  const bool is_filter = foreign_filter_kind(name, value) != FOREIGN_FILTER_NONE;
  struct bytes advice = {0};
  if (specific != NULL) {
    bytes_printf(&advice, " %s", specific);
  } else if (is_filter) {
    bytes_append_string(&advice, " A filter is written as FIELD:OPERATOR=VALUE, such as price:lt=5, "
                                 "status:notIn=a,b, name:contains=oar or comments.*.by:eq=u1.");
  } else if (x->collection.at == NULL) {
    bytes_append_string(&advice, " The valid parameters are since, collection, wait_ms, fields, q, search, "
                                 "filter, and filters such as price:lt=5.");
  }
  const bool may_be_field = !is_filter && name.n > 0 && slice_equal(without_mark(name), name);
  if (advice.n == 0 || (may_be_field && x->collection.at != NULL))
    append_field_advice(x, name, value, &advice);

  /* Only a name that no other system explains may be a typo for one of our own parameters. */
  if (specific == NULL && !is_filter) {
    const bool is_misspelt = parameter_similar_name(x, name, value) != NULL;
    if (may_be_field && !is_misspelt) append_request_with_field(x, name, &advice);
    parameter_reject_unknown(x, name, value, bytes_text(&advice) + 1);
  } else {
    reject_request(x, PROBLEM_INVALID_PARAMETER, "%.*s is not a parameter of this request.%s", (int)name.n,
                   name.at, bytes_text(&advice));
  }
  bytes_close(&advice);
}

/* Returns false for a name that the request may have, although its value cannot be translated. */
static bool is_refused(const struct exchange *x, struct slice name) {
  return !slice_is(name, "id") && !list_has_option(name) && !list_is_json_server_request(x);
}

bool foreign_query_advise(const struct exchange *x, struct bytes *message) {
  struct translation t = {.x = x};
  const bool is_translated =
      has_url(x) && translate_query(&t) &&
      advice_append_request(x, x->request->method_name, slice_of_bytes(&t.target), message);
  bytes_close(&t.target);
  return is_translated;
}

bool foreign_query_reject(const struct exchange *x, struct slice name, struct slice value) {
  struct translation t = {.x = x};
  struct bytes message = {0};
  bytes_printf(&message, "%.*s is not a parameter of this request.", (int)name.n, name.at);

  const bool is_translated =
      has_url(x) && translate_query(&t) &&
      advice_append_request(x, x->request->method_name, slice_of_bytes(&t.target), &message);
  if (is_translated) {
    if (t.values[FOR_PAGE].n > 0) bytes_append_string(&message, " That takes page 1 for the first page.");
    const bool may_be_field =
        foreign_filter_kind(name, value) == FOREIGN_FILTER_NONE && isalpha((unsigned char)name.at[0]);
    if (may_be_field) append_field_advice(x, name, value, &message);
    reject_request(x, PROBLEM_INVALID_PARAMETER, "%s", bytes_text(&message));
  } else if (t.unknown != NULL && is_refused(x, t.unknown->name)) {
    /* Once the client has corrected this parameter, the others can be translated. */
    reject_one_parameter(x, t.unknown->name, t.unknown->value);
  } else {
    reject_one_parameter(x, name, value);
  }
  bytes_close(&message);
  bytes_close(&t.target);
  return false;
}

/* ---- Valid parameters that probably mean something else ---- */

enum { QUOTED_BYTES_MAX = 100 }; /* of the client's text, so that the advice fits into the error */

/* Rejects the request with the message and the translated request, and releases the message. */
static bool reject_with_translation(const struct exchange *x, struct bytes *message) {
  if (!foreign_query_advise(x, message))
    bytes_append_string(message,
                        " Otherwise write filters and options as in price:gt=20&sort=-price&limit=20.");
  reject_request(x, PROBLEM_INVALID_PARAMETER, "%s", bytes_text(message));
  bytes_close(message);
  return false;
}

/* Returns true for price_gte and the like, which a json-server request reads as they are meant. */
static bool has_json_server_suffix(struct slice name) {
  const char *underscore = memrchr(name.at, '_', name.n);
  if (underscore == NULL || underscore == name.at || underscore[-1] == '_') return false;
  return is_one_of((struct slice){underscore, (size_t)(name.at + name.n - underscore)}, "gte,lte,ne,like");
}

bool foreign_query_check_filter(const struct exchange *x, struct slice name, struct slice value) {
  if (has_json_server_suffix(name)) return true;
  const bool is_option = !slice_is(name, "id") && purpose_of(x, name, value) != FOR_OTHER;
  if (!is_option && foreign_filter_kind(name, value) == FOREIGN_FILTER_NONE) return true;

  struct bytes message = {0};
  bytes_printf(&message, "The parameter %.*s would compare a field of that name with \"%.*s\".",
               (int)smaller_of(name.n, QUOTED_BYTES_MAX), name.at, (int)smaller_of(value.n, QUOTED_BYTES_MAX),
               value.n > 0 ? value.at : "");
  bytes_append_string(&message, " If that is meant, add :eq to the name.");
  return reject_with_translation(x, &message);
}

/* Takes PostgREST's .nullslast or SQL's NULLS FIRST off a sort key. Returns false if it has none. */
static bool take_place_of_nulls(struct slice *key) {
  static const char *const endings[] = {".nullsfirst", ".nullslast", " nulls first", " nulls last"};
  for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
    const size_t n = strlen(endings[i]);
    if (key->n <= n || !slice_is_caseless((struct slice){key->at + key->n - n, n}, endings[i])) continue;
    key->n -= n;
    return true;
  }
  return false;
}

/* `field` is the key without the place of nulls. */
static bool reject_place_of_nulls(const struct exchange *x, struct slice name, struct slice key,
                                  struct slice field) {
  const bool descends = slice_is_caseless(take_direction(&field), "desc") && field.at[0] != '-';
  const bool wants_last = slice_is_caseless((struct slice){key.at + key.n - 4, 4}, "last");
  return reject_request(x, PROBLEM_INVALID_PARAMETER,
                        "The parameter %.*s would sort by a field called \"%.*s\". %s Write sort=%s%.*s%s "
                        "for that order. To sort by a field of that name, write its path as a JSON pointer.",
                        (int)name.n, name.at, (int)smaller_of(key.n, QUOTED_BYTES_MAX), key.at,
                        wants_last ? "Another parameter puts null last, in all fields of the sort."
                                   : "Null is the least value, and documents without the field come last.",
                        descends ? "-" : "", (int)smaller_of(field.n, QUOTED_BYTES_MAX), field.at,
                        wants_last ? "&nulls=last" : "");
}

bool foreign_query_check_order(const struct exchange *x, struct slice name, struct slice value) {
  const bool reads_minus = slice_is(name, "sort");
  bool is_first = true;
  for (struct slice key; query_next_item(&value, &key); is_first = false) {
    struct slice field = key;
    const bool is_pointer = key.n > 0 && key.at[reads_minus && key.n > 1 && key.at[0] == '-'] == '/';
    if (is_pointer) continue;
    if (take_place_of_nulls(&field)) return reject_place_of_nulls(x, name, key, field);
    const bool has_unread_minus = !reads_minus && key.n > 0 && key.at[0] == '-';
    const bool has_direction = take_direction(&field).n > 0 || (!is_first && is_direction(key));
    if (!has_unread_minus && !has_direction) continue;

    struct bytes message = {0};
    bytes_printf(
        &message,
        "The parameter %.*s would sort by a field called \"%.*s\". If that is meant, write its path as a "
        "JSON pointer, such as /item/desc.",
        (int)name.n, name.at, (int)smaller_of(key.n, QUOTED_BYTES_MAX), key.at);
    return reject_with_translation(x, &message);
  }
  return true;
}
