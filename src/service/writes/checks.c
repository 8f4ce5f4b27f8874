#include "writes/checks.h"

#include <stdlib.h>

#include "api/preconditions.h"
#include "base/array.h"
#include "base/memory.h"
#include "reads/binding.h"
#include "reads/expansion.h"
#include "reads/index_advice.h"
#include "reads/related.h"
#include "reads/result.h"
#include "tables/body_path.h"
#include "writes/footprint.h"

enum { CHECK_UNITS = 128 }; /* cost of a lookup and of the marks for one check, as bytes of JSON parsed */

struct check {
  size_t position; /* among the transaction's operations */
  struct named_read read;
  enum { WANTS_NONE, WANTS_ANY, WANTS_REVISION, WANTS_DIGEST } wants;
  uint64_t revision;
  char digest[READING_ETAG_DIGITS + 1];
  size_t list; /* the number of a list in the footprint */
};

struct checks {
  struct check *all; /* owned */
  size_t n, capacity;
  bool has_relations; /* a read has joins or $has */
  size_t reads_bytes; /* the memory that the parsed reads hold */

  /* The attempt. */
  struct reading reading; /* its view is NULL between attempts */
  uint64_t revision;      /* of the view */
  bool lacks_index;       /* checks_lack_index() when the view was taken */
  struct footprint footprint;
  size_t passed_n;            /* number of checks that are true in the view */
  struct read_result *result; /* of the next check, if it is under way; owned */
  size_t runs_bytes;          /* the memory of the runs (relation/run.h) of the passed checks */
  uint64_t examined;          /* documents that the passed checks have examined */
};

/* ---- Parsing ---- */

/* Copies the object without the fields that only a check has, which leaves a read. */
static void split_fields(struct slice object, struct bytes *read, struct slice *if_match,
                         struct slice *if_none_match) {
  enum { NAME_BYTES_MAX = 2 + 6 * (sizeof "if_none_match" - 1) }; /* with every letter escaped */
  struct slice name, value;
  bytes_reserve(read, object.n);
  bytes_append_string(read, "{");
  for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
    const bool is_short = name.n <= NAME_BYTES_MAX;
    if (is_short && json_strings_equal(name, slice_of("\"if_match\""))) {
      *if_match = value;
    } else if (is_short && json_strings_equal(name, slice_of("\"if_none_match\""))) {
      *if_none_match = value;
    } else if (!is_short || !json_strings_equal(name, slice_of("\"method\""))) {
      if (read->n > 1) bytes_append_string(read, ",");
      bytes_append_slice(read, name);
      bytes_append_string(read, ":");
      bytes_append_slice(read, value);
    }
  }
  bytes_append_string(read, "}");
}

static bool is_list(const struct check *check) {
  return check->read.id.at == NULL;
}

static const struct expansions *expansions_of(const struct check *check) {
  return check->wants == WANTS_DIGEST ? check->read.listing->expansions : NULL;
}

/* An etag of the wrong kind is rejected. It could never match, so a client would try again for ever. */
static bool read_etag(struct check *check, struct slice text, struct error *error) {
  const struct list_parameters *listing = check->read.listing;
  const bool shows_others = listing != NULL && (listing->expansions != NULL || listing->relations != NULL);
  if (!is_list(check) && !check->read.has_content_etag && !shows_others) {
    struct command command = {0};
    check->wants = WANTS_REVISION;
    if (preconditions_set_from_fields(text, (struct slice){0}, &command) == NULL)
      check->revision = command.revision;
    return check->revision != 0 ||
           error_set(error, PROBLEM_INVALID_PRECONDITION,
                     "The field if_match of this check must be \"*\" or the document's ETag, such as \"17\". "
                     "For a missing document, use \"if_none_match\":\"*\".");
  }
  if (text.n >= 2 && text.at[0] == '"' && text.at[text.n - 1] == '"')
    text = (struct slice){text.at + 1, text.n - 2};
  check->wants = WANTS_DIGEST;
  if (text.n == READING_ETAG_DIGITS) memcpy(check->digest, text.at, text.n);
  return strspn(check->digest, "0123456789abcdef") == READING_ETAG_DIGITS ||
         error_set(error, PROBLEM_INVALID_PRECONDITION,
                   "The field if_match of this check must be \"*\" or the etag that POST /v1/reads gave for "
                   "the same read, which has %d hexadecimal digits.",
                   READING_ETAG_DIGITS);
}

/* Reduces a list to the question whether anything matches. */
static bool ask_for_first_match(struct check *check, struct error *error) {
  struct list_parameters *listing = check->read.listing;
  struct selection *s = &listing->selection;
  if (check->read.covers_schema)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "Only an etag can cover the schema. Leave the field schema out, or give the read's etag "
                     "in if_match.");
  if (s->offset > 0 || s->after.n > 0 || s->grouping != NULL)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "A check with \"*\" asks whether any document matches, so it takes no after, offset or "
                     "groups. Leave them out, or give the read's etag in if_match.");
  expansions_free(listing->expansions);
  listing->expansions = NULL;
  if (listing->relations != NULL) listing->relations->parts[0]->joins = NULL;
  check->read.only_counts = false;
  s->is_uncounted = true;
  s->limit = 1;
  return true;
}

static bool read_condition(struct check *check, struct slice if_match, struct slice if_none_match,
                           struct error *error) {
  const struct slice value = if_match.at != NULL ? if_match : if_none_match;
  struct bytes text = {0};
  bool is_valid;
  if ((if_match.at != NULL) == (if_none_match.at != NULL))
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "A check needs either if_match with the etag of its read, or \"if_none_match\":\"*\".");
  if (is_list(check) && check->read.listing->explains)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "A check takes no explain; send that read to POST /v1/reads.");
  bytes_reserve(&text, 1); /* makes an empty text non-NULL */
  if (json_type(value) == JSON_STRING) json_decode(value, &text);
  if (slice_is(slice_of_bytes(&text), "*")) {
    check->wants = if_match.at != NULL ? WANTS_ANY : WANTS_NONE;
    is_valid = !is_list(check) || ask_for_first_match(check, error);
  } else if (if_match.at != NULL) {
    is_valid = read_etag(check, slice_of_bytes(&text), error);
  } else {
    is_valid = error_set(error, PROBLEM_INVALID_PRECONDITION,
                         "The field if_none_match can only be \"*\". To check that a read is unchanged, give "
                         "its etag in if_match.");
  }
  bytes_close(&text);
  return is_valid;
}

bool checks_add(struct checks **checks, const struct exchange *x, struct slice object, size_t position,
                size_t *budget, struct error *error) {
  struct slice if_match = {0}, if_none_match = {0};
  struct bytes read = {0};
  if (*checks == NULL) *checks = memory_zalloc(sizeof **checks);
  struct checks *k = *checks;
  struct check *check = ARRAY_APPEND(k->all, k->n, k->capacity);
  *check = (struct check){.position = position};
  split_fields(object, &read, &if_match, &if_none_match);
  const bool is_valid = named_read_parse(&check->read, x, slice_of_bytes(&read), budget, error) &&
                        read_condition(check, if_match, if_none_match, error);
  k->reads_bytes += check->read.bytes;
  if (related_parts(check->read.listing) != NULL) k->has_relations = true;
  bytes_close(&read);
  if (is_valid && check->read.overlay.at != NULL)
    return error_set(error, PROBLEM_INVALID_READ,
                     "A check takes no overlay. Send the checks that the result of that read has.");
  if (is_valid && named_read_has_match(&check->read))
    return error_set(error, PROBLEM_INVALID_READ,
                     "A check cannot have match, since nodes of different builds may stem words differently. "
                     "Search before the transaction, and check the documents that were found.");
  return is_valid;
}

void checks_append_result(const struct checks *k, size_t number, struct bytes *out) {
  assert(number < k->n);
  const struct named_read *read = &k->all[number].read;
  array_begin_object(out);
  field_u64(out, "status", 200);
  body_path_append_field(out, read->collection, read->id);
  bytes_append_string(out, "}");
}

size_t checks_memory_bytes(const struct checks *k) {
  if (k == NULL) return 0;
  return sizeof *k + k->capacity * sizeof *k->all + k->reads_bytes + k->runs_bytes +
         reading_memory_bytes(&k->reading) + footprint_memory_bytes(&k->footprint) +
         (k->result != NULL ? read_result_memory_bytes(k->result) : 0);
}

void checks_free(struct checks *k, struct replica *replica) {
  if (k == NULL) return;
  checks_end_attempt(k, replica);
  for (size_t i = 0; i < k->n; i++) named_read_close(&k->all[i].read);
  free(k->all);
  free(k);
}

/* ---- Attempts ---- */

bool checks_have_attempt(const struct checks *k) {
  return k != NULL && k->reading.view != NULL;
}

void checks_keep_log(const struct checks *k, struct replica *replica) {
  assert(checks_have_attempt(k));
  replica_keep_entries_after(replica, k->footprint.log.index);
}

void checks_end_attempt(struct checks *k, struct replica *replica) {
  if (!checks_have_attempt(k)) return;
  read_result_free(k->result);
  k->result = NULL;
  footprint_close(&k->footprint);
  for (size_t i = 0; k->has_relations && i < k->n; i++) relations_end(related_parts(k->all[i].read.listing));
  k->runs_bytes = 0;
  reading_close(&k->reading, replica);
}

static void add_expanded_document(struct reading *reading, struct slice collection, struct slice id) {
  footprint_add_document(&CONTAINER_OF(reading, struct checks, reading)->footprint, collection, id);
}

static void add_to_footprint(struct footprint *f, struct check *check) {
  const struct named_read *read = &check->read;
  const struct expansions *expansions = expansions_of(check);
  for (size_t i = 0; expansions != NULL && i < expansions->n; i++)
    footprint_expect_documents(f, slice_of_bytes(&expansions->all[i].collection));
  if (read->covers_schema) footprint_add_document(f, slice_of(SCHEMAS_COLLECTION), read->collection);
  if (is_list(check)) {
    const struct selection *s = &read->listing->selection;
    check->list = footprint_add_read(f, read);
    /* A guard evaluates the first match, so there it matters which document that is. */
    if (check->wants == WANTS_ANY && !read->is_guarded) footprint_need_any_match(f, check->list);
    if (s->has_short_cursor) footprint_add_document(f, read->collection, s->after_place.id);
  } else if (check->wants == WANTS_ANY) {
    footprint_add_existence(f, read->collection, read->id);
  } else if (check->wants == WANTS_DIGEST && (read->has_content_etag || read->listing->relations != NULL)) {
    footprint_add_read(f, read);
  } else {
    footprint_add_document(f, read->collection, read->id);
  }
}

static bool is_building_index(const struct store *store, struct slice collection) {
  struct store_index index;
  for (size_t i = 0; store_collection_index_at(store, collection, i, &index); i++)
    if (!index.is_ready && !index.lacks_memory) return true;
  return false;
}

bool checks_lack_index(const struct checks *k, const struct store *store) {
  if (store_hides_indexes(store)) return true;
  if (store_index_work_is_done(store)) return false;
  for (const struct check *check = k->all; check < k->all + k->n; check++) {
    const struct relations *related = related_parts(check->read.listing);
    if (is_list(check) && is_building_index(store, check->read.collection)) return true;
    for (size_t i = 1; related != NULL && i < related->n; i++)
      if (is_building_index(store, part_collection(related->parts[i]))) return true;
  }
  return false;
}

static void begin_attempt(struct checks *k, const struct exchange *x, size_t *budget) {
  k->reading = (struct reading){.on_lookup = add_expanded_document, .is_for_checks = true};
  reading_open(&k->reading, x);
  k->revision = replica_applied(x->replica);
  k->lacks_index = checks_lack_index(k, replica_store(x->replica));
  k->passed_n = 0;
  k->examined = 0;
  footprint_open(&k->footprint, x, k->reading.view);
  for (size_t i = 0; i < k->n; i++) add_to_footprint(&k->footprint, &k->all[i]);
  budget_spend(budget, k->n * CHECK_UNITS);
}

/* Returns how many documents the current check has examined so far. */
static uint64_t count_examined(const struct checks *k, const struct scan_report *scan) {
  const uint64_t related = relations_examined(related_parts(k->all[k->passed_n].read.listing));
  return scan != NULL ? related + scan_work_in_documents(scan) + scan->counted_runs : related;
}

static bool is_too_costly(const struct checks *k, const struct scan_report *scan) {
  return k->examined + count_examined(k, scan) > CHECKS_EXAMINED_MAX;
}

/* The field `index` of the error is for the read's own collection, so this advice is only in the text. */
static enum checks_verdict reject_related_as_too_costly(const struct relations *related,
                                                        struct error *error) {
  struct bytes remedy = {0};
  relations_advise_index(related, &remedy);
  error_set(error, PROBLEM_CHECK_TOO_COSTLY,
            "The checks of a transaction can examine at most %s documents, with their joins and $has. %s, or "
            "narrow the filters.",
            GROUPED(CHECKS_EXAMINED_MAX), bytes_text(&remedy));
  error->limit = CHECKS_EXAMINED_MAX;
  bytes_close(&remedy);
  return CHECKS_REJECTED;
}

static enum checks_verdict reject_as_too_costly(const struct exchange *x, struct reading *r,
                                                const struct scan_report *scan, size_t *budget,
                                                struct error *error) {
  if (!index_advice_make(x, r, scan, budget)) return CHECKS_EVALUATING;
  const struct advice advice = r->advice;
  const bool has_advice = advice.name[0] != '\0';
  error_set(
      error, PROBLEM_CHECK_TOO_COSTLY,
      "The checks of a transaction can examine at most %s documents. %s%s%s%s", GROUPED(CHECKS_EXAMINED_MAX),
      has_advice ? "Declare the index " : "Narrow the filter, or wait until its index is built", advice.name,
      advice.is_caseless ? "?collation=caseless" : "", has_advice ? ", or narrow the filter." : ".");
  error->limit = CHECKS_EXAMINED_MAX;
  memcpy(error->index, advice.name, strlen(advice.name));
  return CHECKS_REJECTED;
}

/* A plan that rests on estimates may be unlucky. So the checks get a second chance in the same view. */
static enum checks_verdict start_again_with_only_ranges(struct checks *k) {
  read_result_free(k->result);
  k->result = NULL;
  k->reading.disabled_plans |= ONLY_RANGES;
  k->reading.has_digest = false;
  k->runs_bytes = 0;
  k->passed_n = 0;
  k->examined = 0;
  return CHECKS_EVALUATING;
}

/* Evaluates a list, or a document whose etag is a digest, as POST /v1/reads does. */
static enum checks_verdict evaluate_read(struct checks *k, const struct check *check,
                                         const struct exchange *x, size_t *budget, struct error *error) {
  struct reading *r = &k->reading;
  struct relations *related = related_parts(check->read.listing);
  if (k->result == NULL) {
    relations_end(related); /* of the first chance */
    r->text.n = 0;
    r->etag[0] = '\0';
    k->result = read_result_new(&check->read, r, x, budget);
  }
  const struct scan_report *scan = read_result_scan(k->result);
  bool is_done = false;
  /* A read that has become too costly goes no further, though its advice may take several more slices. */
  if (!r->has_failed && !is_too_costly(k, scan)) is_done = read_result_step(k->result, r, x, budget);
  if (r->has_failed) {
    /* The read has passed its guard, so a field has changed that the etag does not cover. */
    if (check->read.has_content_etag && read_result_failed_guard(k->result)) return CHECKS_FAILED;
    *error = r->error;
    return CHECKS_REJECTED;
  }
  if (is_too_costly(k, scan)) {
    if ((r->disabled_plans & ONLY_RANGES) != ONLY_RANGES) return start_again_with_only_ranges(k);
    if (k->lacks_index) return CHECKS_LACK_INDEX;
    return related != NULL ? reject_related_as_too_costly(related, error)
                           : reject_as_too_costly(x, r, scan, budget, error);
  }
  if (!is_done) return CHECKS_EVALUATING;

  /* A check with an etag compares digests. A check with "*" asks only whether its scan has found a match. */
  bool holds = strcmp(r->etag, check->digest) == 0;
  if (scan != NULL) {
    const struct selection *s = scan->selection;
    if (check->wants != WANTS_DIGEST) holds = (scan->given > 0) == (check->wants == WANTS_ANY);
    /* The scan has ended at the first match after the page, which shows that more follows. */
    if (s->grouping == NULL && !check->read.only_counts && scan->given > s->offset + s->limit)
      footprint_end_list_at(&k->footprint, check->list, &scan->place);
  }
  k->examined += count_examined(k, scan);
  if (holds) relations_freeze(related);
  k->runs_bytes += relations_run_bytes(related);
  read_result_free(k->result);
  k->result = NULL;
  return holds ? CHECKS_HOLD : CHECKS_FAILED;
}

static enum checks_verdict evaluate(struct checks *k, const struct check *check, const struct exchange *x,
                                    size_t *budget, struct error *error) {
  if (is_list(check) || check->wants == WANTS_DIGEST)
    return *budget > 0 ? evaluate_read(k, check, x, budget, error) : CHECKS_EVALUATING;
  const struct store_record *record =
      store_view_get(k->reading.view, replica_store(x->replica), check->read.collection, check->read.id);
  const bool holds = record == NULL ? check->wants == WANTS_NONE
                                    : check->wants == WANTS_ANY || record->revision == check->revision;
  return holds ? CHECKS_HOLD : CHECKS_FAILED;
}

static void describe_failure(const struct check *check, struct error *error) {
  static const struct {
    const char *of_document, *of_result;
  } details[] = {[WANTS_NONE] = {"The document exists.", "A document matches."},
                 [WANTS_ANY] = {"The document does not exist.", "No document matches."},
                 [WANTS_REVISION] = {"The document has changed or was deleted.", NULL},
                 [WANTS_DIGEST] = {"The document or its expansions have changed.",
                                   "The result of the read has changed."}};
  const bool is_about_result =
      is_list(check) || (check->wants == WANTS_DIGEST &&
                         (check->read.has_content_etag || check->read.listing->relations != NULL));
  error_set(error, PROBLEM_PRECONDITION_FAILED, "%s Read again, and send a new transaction.",
            is_about_result ? details[check->wants].of_result : details[check->wants].of_document);
}

enum checks_verdict checks_step(struct checks *k, const struct exchange *x, bool has_writes, size_t *budget,
                                struct checks_outcome *outcome) {
  struct footprint *f = &k->footprint;
  if (!checks_have_attempt(k)) {
    /* The view is taken in the step in which all reads fit their current strict schemas. */
    for (size_t i = 0; i < k->n; i++) {
      const struct named_read *read = &k->all[i].read;
      const enum schema_result bound = list_bind(read->listing, x, read->collection, budget, &outcome->error);
      outcome->position = k->all[i].position;
      if (bound != SCHEMA_VALID) return bound == SCHEMA_MORE ? CHECKS_EVALUATING : CHECKS_FAILED;
    }
    begin_attempt(k, x, budget);
  }
  assert(k->passed_n <= k->n);
  /* Applied entries take memory, so a long scan must keep up with them. A conflict does not end the
   * scan: it may yet find that a check is false, which needs no further attempt. Joins and $has can judge a
   * write only once they know all their ids. */
  if (has_writes && !k->has_relations && k->passed_n < k->n && !footprint_follow(f, x, false, budget))
    return CHECKS_FOLLOWING;
  for (; k->passed_n < k->n; k->passed_n++) {
    const struct check *check = &k->all[k->passed_n];
    const enum checks_verdict verdict = evaluate(k, check, x, budget, &outcome->error);
    outcome->position = check->position;
    if (verdict == CHECKS_FAILED) describe_failure(check, &outcome->error);
    if (verdict != CHECKS_HOLD) return verdict;
  }
  bytes_close(&k->reading.text);
  /* All checks hold in the view. They must also hold behind the last proposal, where the writes go. */
  if (has_writes && !footprint_follow(f, x, true, budget)) return CHECKS_FOLLOWING;
  outcome->index = f->conflict_index != 0 ? f->conflict_index : k->revision;
  return f->conflict_index != 0 ? CHECKS_BLOCKED : CHECKS_HOLD;
}
