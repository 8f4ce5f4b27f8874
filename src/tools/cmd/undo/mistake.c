#include "cmd/undo/mistake.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "cmd/local_node.h"
#include "filter/ambiguity.h"
#include "filter/overreach.h"
#include "requests/command.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"
#include "json/text.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* ---- The three forms ---- */

/* Returns 0 unless the first argument is a change's number. Beside --to, it is a collection's name. */
static uint64_t read_number(const struct mistake_options *options) {
  uint64_t number;
  if (options->to != NULL || options->arguments.n == 0) return 0;
  return slice_to_u64(slice_of(options->arguments.at[0]), &number) && number <= INT64_MAX ? number : 0;
}

static enum mistake_form read_form(const struct mistake_options *options) {
  if (read_number(options) != 0) return MISTAKE_CHANGE;
  return options->until != NULL || options->token != NULL ? MISTAKE_PERIOD : MISTAKE_STATE;
}

bool mistake_is_missing(const struct mistake_options *options) {
  return options->arguments.n == 0 && options->to == NULL && options->until == NULL &&
         options->token == NULL && options->tables == NULL && options->where == NULL &&
         !options->declarations && !options->keep_writes && !options->only_bulk;
}

/* A declaration concerns all documents, so a filter leaves a change's declarations out. */
bool mistake_may_have_declarations(const struct mistake_options *options) {
  return options->declarations || (read_form(options) == MISTAKE_CHANGE && options->where == NULL);
}

/* Returns NULL if the other options fit a number. */
static const char *find_fault_of_number(const struct mistake_options *options) {
  if (options->arguments.n > 1)
    return "a NUMBER takes no id. To narrow its change, use --tables and --where id:eq=ID. If it is a "
           "collection's name, add --to";
  if (options->until != NULL || options->token != NULL || options->only_bulk)
    return "a NUMBER finds its change by itself, so leave out --until, --token and --only-bulk. If it is a "
           "collection's name, add --to";
  if (options->where != NULL && (options->declarations || options->keep_writes))
    return "--where takes back only documents, so it excludes --declarations and --keep-writes";
  return NULL;
}

/* Returns NULL if the other options fit --to. */
static const char *find_fault_of_moments(const struct mistake_options *options) {
  if (options->tables != NULL && options->arguments.n > 0)
    return "--tables takes the place of COLLECTION, so give only one of them";
  if (options->only_bulk && options->until == NULL)
    return "--only-bulk needs --until: give the last revision of the bulk change";
  if (!options->declarations) return options->keep_writes ? "--keep-writes needs --declarations" : NULL;

  if (options->token != NULL)
    return "--token takes back only writes, so --declarations excludes it. "
           "Choose the declarations with --to, --until and a collection";
  if (options->arguments.n > 1 || options->where != NULL)
    return "a declaration concerns all documents, so --declarations excludes an ID and --where";
  return NULL;
}

static void point_to_history(const struct option_arguments *arguments, struct bytes *why) {
  /* The manual and the list of changes write this placeholder, and readers paste it. */
  if (arguments->n > 0 && strcmp(arguments->at[0], "NUMBER") == 0) {
    bytes_append_string(why,
                        "replace NUMBER by the number that the mistaken command has printed. To list the "
                        "last changes with their numbers, run: coracle undo");
    return;
  }

  bytes_append_string(why, "a NUMBER or --to is missing. For --to, give " MOMENT_FORMS
                           ". To see the changes and their revisions, run: coracle history");
  /* The advised command repeats COLLECTION and ID. After "--", one that begins with a hyphen is no option. */
  if (arguments->n > 0 && (arguments->at[0][0] == '-' || arguments->at[arguments->n - 1][0] == '-'))
    bytes_append_string(why, " --");
  for (size_t i = 0; i < arguments->n; i++) shell_argument_append(why, slice_of(arguments->at[i]));
}

bool mistake_check(const struct mistake_options *options, struct bytes *why) {
  const enum mistake_form form = read_form(options);
  if (options->tables != NULL && !check_collection_list(options->tables, why)) return false;

  if (form != MISTAKE_CHANGE) {
    /* A state of all collections would take back everybody's writes everywhere, up to now. */
    const bool needs_collection = form == MISTAKE_STATE && options->to != NULL && options->tables == NULL &&
                                  !(options->declarations && options->keep_writes);
    if ((options->arguments.n > 0 || needs_collection) &&
        !local_node_read_subject(&options->arguments, &(struct past_subject){0}, why))
      return false;
    if (options->to == NULL) {
      point_to_history(&options->arguments, why);
      return false;
    }
  }

  const char *fault = form == MISTAKE_CHANGE ? find_fault_of_number(options) : find_fault_of_moments(options);
  if (fault != NULL) bytes_append_string(why, fault);
  return fault == NULL;
}

/* ---- Reading the options ---- */

/* Parses the value of --where into the query: a filter in JSON, or one condition FIELD:OPERATOR=VALUE.
 * Returns false, and appends the reason, if it is neither. The caller closes the query, also after an
 * error. */
static bool read_filter(const char *text, const uint8_t *seed, struct query *query, struct bytes *why) {
  const struct slice trimmed = json_trim(slice_of(text));
  const char *equals = strchr(text, '=');
  const struct slice name = {text, equals != NULL ? (size_t)(equals - text) : 0};
  const bool looks_like_json = trimmed.n > 0 && trimmed.at[0] == '{';
  const bool is_condition = !looks_like_json && equals != NULL && memchr(name.at, ':', name.n) != NULL;
  if (is_condition) {
    /* A second condition, as in a URL, would become part of the value, and select the wrong documents. */
    const struct slice value = slice_of(equals + 1);
    if (query_value_has_filter(value)) {
      bytes_append_string(why,
                          "& does not join filters here. Write several in JSON, as in {\"a\":1,\"b\":2}. "
                          "If the & is a part of the value, put the value in double quotes");
      return false;
    }
    if (!query_add_condition(query, name, value, why)) return false;
  } else if (looks_like_json && json_check(trimmed, seed, &(struct json_error){0})) {
    if (!query_add_json(query, trimmed, why)) return false;
  } else {
    bytes_append_string(why, "write FIELD:OPERATOR=VALUE, such as plan:eq=pro, or a filter in valid JSON");
    return false;
  }
  /* Like a bulk update, an undo guards against a filter that selects too much. A likely mistake in a value is
   * refused now. A match by accident shows only when a document is tested. */
  query_finish(query, seed);
  query_mark_ambiguities(query, (struct slice){0});
  /* The filter only narrows a mistake down, so it may take any version that lacks a field. */
  query_drop_ambiguities(query, NULL, AMBIGUITIES_OF_MISSING_FIELDS | AMBIGUITIES_OF_COLLECTIONS);
  return !query_has_mistaken_value(query, why);
}

/* The times were checked with the options, so this fails only if the host's clock was set since. */
static bool read_moment(const char *option, const char *text, struct moment *moment, struct bytes *why) {
  struct disk_fault fault;
  if (text == NULL || moment_parse(text, clock_wall_ms(), moment, &fault) == 0) return true;
  bytes_printf(why, "%s %s", option, fault.text);
  return false;
}

bool mistake_read(struct mistake *mistake, const struct mistake_options *options, const uint8_t *seed,
                  struct bytes *why) {
  const enum mistake_form form = read_form(options);
  *mistake = (struct mistake){
      .form = form,
      .number = read_number(options),
      .ends_now = form != MISTAKE_CHANGE && options->until == NULL,
      .token = options->token,
      .where = options->where,
      .only_bulk = options->only_bulk,
      .has_declarations = mistake_may_have_declarations(options),
      .keeps_writes = options->keep_writes,
      .keeps_timestamps = options->keep_writes, /* a filling keeps them, and so does its undo */
      .is_whole_change = form == MISTAKE_CHANGE && options->tables == NULL && options->where == NULL &&
                         !options->keep_writes,
  };
  if (form != MISTAKE_CHANGE && options->arguments.n > 0) {
    const bool is_valid = local_node_read_subject(&options->arguments, &mistake->subject, why);
    assert(is_valid);
  }
  if (options->tables != NULL) {
    past_names_add_list(&mistake->tables, slice_of(options->tables));
    mistake->subject.tables = &mistake->tables;
  }
  if (!read_moment("--to", options->to, &mistake->to_moment, why) ||
      !read_moment("--until", options->until, &mistake->until_moment, why))
    return false;
  if (options->where == NULL) return true;

  /* The reason for a refusal quotes the user's text, so it is escaped for the terminal. */
  struct bytes reason = {0};
  mistake->filter = memory_zalloc(sizeof *mistake->filter);
  const bool is_filter = read_filter(options->where, seed, mistake->filter, &reason);
  if (!is_filter) bytes_append_string(why, "--where is not a filter: ");
  if (!is_filter) terminal_show(slice_of_bytes(&reason), SIZE_MAX, why);
  bytes_close(&reason);
  return is_filter;
}

void mistake_close(struct mistake *mistake) {
  if (mistake->filter != NULL) query_close(mistake->filter);
  free(mistake->filter);
  past_request_close(&mistake->request);
  past_names_close(&mistake->tables);
  ARRAY_CLOSE(mistake->neighbours);
}

uint64_t mistake_least_revision(const struct mistake *mistake) {
  if (mistake->form == MISTAKE_CHANGE) return mistake->number;
  return mistake->ends_now ? mistake->to_moment.revision + 1 : mistake->until_moment.revision;
}

/* ---- Finding the revisions ---- */

static enum outcome fail(const struct disk_fault *fault, struct bytes *why) {
  bytes_append_string(why, fault->text);
  return OUTCOME_FAILED;
}

static enum outcome find_moments(struct mistake *mistake, struct past *past, struct bytes *why) {
  struct disk_fault fault;
  if (local_node_find_revision(past, &mistake->to_moment, &mistake->subject, &mistake->to, &fault) != 0)
    return fail(&fault, why);
  mistake->until = past_newest(past);
  if (!mistake->ends_now) {
    if (local_node_find_revision(past, &mistake->until_moment, &mistake->subject, &mistake->until, &fault) !=
        0)
      return fail(&fault, why);
    if (mistake->until <= mistake->to) {
      bytes_printf(why,
                   "--until means revision %" PRIu64 ", which is not after the revision of --to, %" PRIu64
                   ". --to is the moment before the mistake; 'coracle history' shows the revisions",
                   mistake->until, mistake->to);
      return OUTCOME_INVALID;
    }
  }

  mistake->declarations_since = mistake->to;
  mistake->declarations_until = mistake->until;
  return OUTCOME_DONE;
}

static enum outcome refuse_part_of_change(const struct mistake *mistake, struct bytes *why) {
  const struct past_request *request = &mistake->request;
  bytes_printf(
      why,
      "nothing was changed, because the log does not name all of the change that wrote revision %" PRIu64
      ". Undo its period instead: give --to with the revision before the change, and --until with its "
      "last one. Add --declarations if it has made any. ",
      mistake->number);
  if (mistake_origin(mistake) != NULL)
    bytes_printf(why, "It has written its documents after revision %" PRIu64 ", up to %" PRIu64,
                 request->first - 1, request->last);
  else
    bytes_append_string(why, "'coracle history' shows the revisions");
  return OUTCOME_INVALID;
}

static enum outcome find_change(struct mistake *mistake, struct past *past, struct bytes *why) {
  const struct past_request *request = &mistake->request;
  struct disk_fault fault;
  past_request_close(&mistake->request);
  if (past_find_request(past, mistake->number, &mistake->request, &fault) != 0) return fail(&fault, why);
  if (!request->is_whole) return refuse_part_of_change(mistake, why);

  mistake->to = request->first - 1;
  mistake->until = request->last;
  if (request->first_declaration != 0) {
    mistake->declarations_since = request->first_declaration - 1;
    mistake->declarations_until = request->last_declaration;
  } else {
    /* A request without a change id makes each declaration a change of its own. The user decides about those.
     */
    mistake->neighbours.n = 0;
    past_find_neighbours(past, request, &mistake->neighbours);
  }
  mistake->has_declarations = request->first_declaration != 0 && mistake->filter == NULL;
  if (request->first_write == 0) mistake->keeps_writes = true;

  /* Deleted documents come back as they were, but the undo of a patch is a new version. The undo of an undo
   * that has put a table back does not make one either. */
  const bool is_undo_of_table = origin_is_undo(request->origin.kind) && request->first_declaration != 0;
  if (!request->stores_documents || request->keeps_timestamps || is_undo_of_table)
    mistake->keeps_timestamps = true;
  return OUTCOME_DONE;
}

enum outcome mistake_find(struct mistake *mistake, struct past *past, struct bytes *why) {
  return mistake->form == MISTAKE_CHANGE ? find_change(mistake, past, why) : find_moments(mistake, past, why);
}

/* ---- Its writes ---- */

bool mistake_spans(const struct mistake *mistake, const struct past_change *change) {
  return change->revision > mistake->to && change->revision <= mistake_last_write(mistake) &&
         change->kind != PAST_EXPIRED;
}

bool mistake_has_author(const struct mistake *mistake, const struct past_change *change) {
  return mistake_spans(mistake, change) &&
         past_selects_origin(mistake_origin(mistake), mistake->token, &change->origin);
}

bool mistake_has_write(const struct mistake *mistake, const struct past_change *change) {
  return mistake_has_author(mistake, change) && (!mistake->only_bulk || past_is_bulk_change(change));
}

/* ---- Repeating it ---- */

void mistake_append_options(const struct mistake *mistake, bool with_declarations, struct bytes *out) {
  const bool is_change = mistake->form == MISTAKE_CHANGE;
  const bool leaves_declarations = mistake->has_declarations && !with_declarations;
  assert(!leaves_declarations || !mistake->keeps_writes);

  /* A period always names its end, so that the second run takes back no write that has come since the first.
   */
  if (is_change)
    bytes_printf(out, " %" PRIu64, mistake->number);
  else
    bytes_printf(out, " --to %" PRIu64 " --until %" PRIu64, mistake->to, mistake->until);
  if (with_declarations && !is_change) bytes_append_string(out, " --declarations");
  if (mistake->keeps_writes && (!is_change || mistake->request.first_write != 0))
    bytes_append_string(out, " --keep-writes");
  if (mistake->only_bulk) bytes_append_string(out, " --only-bulk");

  /* With the equals sign, a name that begins with a hyphen is no option. No name needs quotes. */
  const struct slice tables = slice_of_bytes(&mistake->tables.list);
  if (tables.n > 0) bytes_printf(out, " --tables=%.*s", (int)tables.n, tables.at);
  shell_option_append(out, "token", mistake->token);
  /* Only a filter keeps a number from its declarations, and this one matches every document. */
  shell_option_append(out, "where", is_change && leaves_declarations ? "id:exists=true" : mistake->where);
}
