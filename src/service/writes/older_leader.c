/* Checks whether a write means something else to a node of the last release. These checks read the body, so
 * they run only beside such a node (cluster_find_older_node()). That release differs in these ways:
 *
 *   - Its `ne null` takes a missing field, and its `ne` on the id spares only one spelling of a number.
 *   - It takes $and, $or or $not for the name of a field, if its value looks like a field's condition.
 *   - It lacks eqField and the like. Mostly it refuses them, but inside `any` it may see a field's name.
 *   - It stores a JSON patch's include or exclude as fields, if the operation lacks its array.
 *   - It replaces an array by a merge patch's object of positions, unless that has the clients' mark.
 *
 * It also accepts some merge patches that this release refuses, such as an object for a string. Only the
 * stored document tells these from ordinary patches, so they are passed on. The same goes for filters whose
 * meaning differs only for some stored values, such as times with offsets. */
#include "api/content.h"
#include "api/leader.h"
#include "api/parameters.h"
#include "reads/list_parameters.h"
#include "tables/patch.h"
#include "writes/write_endpoints.h"

/* Returns false if the body need not be checked, or is no JSON, which the leader will report. */
static bool read_body(struct exchange *x, struct slice *body) {
  struct json_error syntax;
  if (cluster_find_older_node(x->view) == NULL) return false;
  x->call->units += x->body.n;
  body_validate_and_find_id(x->api, x->body, &syntax);
  *body = json_trim(x->body);
  return syntax.fault == JSON_FINE && json_type(*body) == JSON_OBJECT;
}

static bool is_text(struct slice value, const char *quoted) {
  return json_type(value) == JSON_STRING && json_strings_equal(value, slice_of(quoted));
}

static bool find_field(struct slice object, const char *name, enum json_type type, struct slice *value) {
  return json_type(object) == JSON_OBJECT && json_member(object, name, value) && json_type(*value) == type;
}

/* ---- Filters ---- */

/* Only these operators make a condition there. Both releases take isNull, eqCaseless, inCaseless and any for
 * the names of fields in this place. */
static bool makes_condition(struct slice name) {
  static const char *const operators[] = {
      "\"eq\"",          "\"ne\"",     "\"lt\"",         "\"lte\"",      "\"gt\"",
      "\"gte\"",         "\"in\"",     "\"notIn\"",      "\"contains\"", "\"containsAny\"",
      "\"notContains\"", "\"prefix\"", "\"startsWith\"", "\"endsWith\"", "\"exists\""};
  for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
    if (is_text(name, operators[i])) return true;
  return false;
}

/* Returns true for a value such as 5 or {"exists":false}. */
static bool looks_like_condition(struct slice value) {
  if (json_type(value) != JSON_OBJECT) return json_type(value) != JSON_ARRAY;

  struct slice name, operand;
  size_t n = 0;
  for (struct json_cursor cursor = json_open(value); json_next_member(&cursor, &name, &operand); n++)
    if (!makes_condition(name) || json_type(operand) == JSON_OBJECT) return false;
  return n > 0;
}

static bool query_differs(struct slice query);

/* Takes a filter, or an array of filters. Both releases read the filter of `any` alike. */
static bool filter_differs(struct slice filter) {
  struct slice name, value;
  /* An array is the list of $and or $or. */
  if (json_type(filter) == JSON_ARRAY)
    for (struct json_cursor cursor = json_open(filter); json_next_element(&cursor, &value);)
      if (filter_differs(value)) return true;
  if (json_type(filter) != JSON_OBJECT) return false;

  for (struct json_cursor cursor = json_open(filter); json_next_member(&cursor, &name, &value);) {
    const bool is_logical =
        is_text(name, "\"$not\"") || is_text(name, "\"$and\"") || is_text(name, "\"$or\"");
    /* The last release reads such a condition as one on a field called $not, $and or $or, at any depth. */
    if (is_logical && (looks_like_condition(value) || filter_differs(value))) return true;
    /* $has holds a query of its own, with a filter and joins. */
    if (is_text(name, "\"$has\"") && query_differs(value)) return true;
  }
  return false;
}

/* Takes an object that may have a filter and joins. The leader refuses a longer one of either. */
static bool query_differs(struct slice query) {
  struct slice filter, joins, name, join;
  if (find_field(query, "filter", JSON_OBJECT, &filter) && filter.n <= FILTER_BYTES_MAX &&
      filter_differs(filter))
    return true;
  if (!find_field(query, "join", JSON_OBJECT, &joins) || joins.n > FILTER_BYTES_MAX) return false;
  for (struct json_cursor cursor = json_open(joins); json_next_member(&cursor, &name, &join);)
    if (query_differs(join)) return true;
  return false;
}

static bool reject_filter(const struct exchange *x) {
  return require_current_nodes(
      x, "takes $not, $and or $or in this filter for the name of a field. Upgrade that node, or name each "
         "field's operator, as in {\"$not\":{\"exists\":{\"eq\":false}}}");
}

/* Returns true if the text has a name such as ltField. This needs no parsed filter, and also finds those of
 * joins and $has. */
static bool has_field_operator(struct slice json) {
  static const char *const operators[] = {"\"eqField\"",  "\"neField\"", "\"ltField\"",
                                          "\"lteField\"", "\"gtField\"", "\"gteField\""};
  struct slice string;
  for (bool is_name; json_next_string(&json, &string, &is_name);)
    for (size_t i = 0; is_name && i < sizeof operators / sizeof *operators; i++)
      if (is_text(string, operators[i])) return true;
  return false;
}

/* `query` is an object that may have a filter and joins, or else empty. A leader of this release evaluates
 * filters itself. */
static bool check_two_fields(const struct exchange *x, struct slice query) {
  if (x->view->role == CORACLE_RAFT_LEADER) return true;
  const struct list_parameters *url = list_parameters_of(x);
  bool compares = url != NULL && url->selection.query.compares_fields;
  struct slice part;
  if (query.n > 0 && find_field(query, "filter", JSON_OBJECT, &part)) compares |= has_field_operator(part);
  if (query.n > 0 && find_field(query, "join", JSON_OBJECT, &part)) compares |= has_field_operator(part);
  return !compares ||
         require_current_nodes(
             x, "cannot compare two fields. Upgrade that node, or query the ids first, and filter by them");
}

/* Returns true for a negated number on the id that the filter has not written in both spellings. In a URL, a
 * number without quotes is both. */
static bool negates_one_spelling(const struct condition *c) {
  if (c->op != OPERATOR_EQ || !c->is_negated || !condition_is_on_id(c)) return false;
  size_t quoted_n = 0, bare_n = 0;
  for (const struct operand *o = c->operands; o < c->operands + c->operands_n; o++) {
    quoted_n += o->has_added_type && o->is_quoted;
    bare_n += o->has_added_type && !o->is_quoted;
  }
  return quoted_n != bare_n;
}

static bool spares_fewer_there(const struct filter *filter) {
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      const bool skips_missing = c->stands_for_null && !c->is_negated;
      if (skips_missing || negates_one_spelling(c) || spares_fewer_there(c->filters)) return true;
    }
  }
  return false;
}

/* Takes the filter of the URL, or else that of the body. A leader of this release runs the change itself. */
static bool check_negations(struct exchange *x, struct slice body) {
  if (x->view->role == CORACLE_RAFT_LEADER) return true;
  struct query of_body = {0};
  struct bytes ignored = {0};
  struct slice filter;
  if (body.n > 0 && json_member(body, "filter", &filter) && query_add_json(&of_body, filter, &ignored))
    query_finish(&of_body, x->api->secret);
  const bool differs =
      spares_fewer_there(list_parameters_of(x)->selection.query.filter) || spares_fewer_there(of_body.filter);
  x->call->units += of_body.filter_units;
  query_close(&of_body);
  bytes_close(&ignored);
  return !differs ||
         require_current_nodes(
             x, "would change more documents by this filter: there, ne null takes a missing field, and "
                "17 is another id than \"17\". Upgrade that node, or write isNull=false, and each id in "
                "both spellings");
}

static bool check_change_filter(struct exchange *x) {
  struct slice body = {0};
  if (cluster_find_older_node(x->view) == NULL) return true;
  if (list_has_filter_in_body(x))
    return !read_body(x, &body) || ((!query_differs(body) || reject_filter(x)) && check_two_fields(x, body) &&
                                    check_negations(x, body));

  /* This node has parsed the filter of the URL, so that is valid JSON. */
  const struct slice filter = parameter_text(x, "filter");
  return (filter.n == 0 || !filter_differs(json_trim(filter)) || reject_filter(x)) &&
         check_two_fields(x, body) && check_negations(x, body);
}

bool document_filter_check_leader(struct exchange *x) {
  return check_two_fields(x, (struct slice){0});
}

/* ---- Patches ---- */

/* Takes an object of a merge patch, and looks at the objects within it. */
static bool has_unmarked_positions(struct slice object, size_t *budget) {
  enum { WALKED_BYTES_PER_UNIT = 4 }; /* as in json_merge_names_positions() */
  struct slice name, value, mark;
  budget_spend(budget, object.n / WALKED_BYTES_PER_UNIT);
  for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
    if (json_type(value) != JSON_OBJECT) continue;
    if (json_merge_names_positions(value, budget) && !json_member(value, "$elements", &mark)) return true;
    if (has_unmarked_positions(value, budget)) return true;
  }
  return false;
}

/* Takes a patch that was sent as plain application/json. A leader of this release runs it itself. */
static bool check_positions(const struct exchange *x, struct slice patch) {
  if (x->view->role == CORACLE_RAFT_LEADER || json_type(patch) != JSON_OBJECT) return true;
  size_t budget = SIZE_MAX;
  const bool differs = has_unmarked_positions(patch, &budget);
  x->call->units += SIZE_MAX - budget;
  return !differs ||
         require_current_nodes(
             x,
             "would replace an array by this patch's object of positions. Upgrade that node, or send a JSON "
             "patch. If the numbers are names of fields, PATCH with Content-Type: "
             "application/merge-patch+json");
}

bool change_check_leader(struct exchange *x) {
  struct slice patch;
  if (!check_change_filter(x)) return false;
  if (x->route->method != HTTP_PATCH_ || !content_type_is_one_of(x->request, "application/json") ||
      !read_body(x, &patch))
    return true;
  return (list_has_filter_in_body(x) && !json_member(patch, "patch", &patch)) || check_positions(x, patch);
}

/* A leader of this release checks the patch when it runs it, and names its operation. */
static bool check_merge_patch(const struct exchange *x, struct slice patch) {
  struct error error;
  if (x->view->role == CORACLE_RAFT_LEADER ||
      patch_check_is_merge(patch, "add the field with a JSON patch", &error))
    return check_positions(x, patch);
  respond_error(&x->response, &error);
  return false;
}

/* This node gives the response that a leader of its own release would give. */
bool patch_check_leader(struct exchange *x) {
  enum json_patch_kind kind;
  bool is_plain;
  if (x->view->role == CORACLE_RAFT_LEADER || cluster_find_older_node(x->view) == NULL) return true;
  return patch_read_body(x, &kind, &is_plain) && (!is_plain || check_positions(x, json_trim(x->body)));
}

/* ---- Transactions ---- */

/* Takes an operation, or one of its ordered writes. */
static bool check_write(const struct exchange *x, struct slice write) {
  struct slice method, patch;
  if (find_field(write, "update", JSON_OBJECT, &patch)) return check_merge_patch(x, patch);
  const bool is_patch =
      find_field(write, "method", JSON_STRING, &method) && transaction_method_is_patch(method);
  return !is_patch || !find_field(write, "body", JSON_OBJECT, &patch) || check_merge_patch(x, patch);
}

static bool check_operation(const struct exchange *x, struct slice operation) {
  struct slice writes, write;
  if (query_differs(operation)) return reject_filter(x);
  if (!check_two_fields(x, operation)) return false;
  if (!find_field(operation, "writes", JSON_ARRAY, &writes)) return check_write(x, operation);
  for (struct json_cursor cursor = json_open(writes); json_next_element(&cursor, &write);)
    if (!check_write(x, write)) return false;
  return true;
}

bool transaction_check_leader(struct exchange *x) {
  struct slice body, operations, operation;
  if (!read_body(x, &body) || !find_field(body, "operations", JSON_ARRAY, &operations)) return true;
  for (struct json_cursor cursor = json_open(operations); json_next_element(&cursor, &operation);)
    if (!check_operation(x, operation)) return false;
  return true;
}
