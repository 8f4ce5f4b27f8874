/* Counts the values that clients have written into the fields which an undo removes. The undo deletes those
 * with their field, so the user must know of them. A value that a table has filled in is no loss.
 *
 * A document does not tell who wrote a value, but the history does. So this replays the collection from the
 * mistake on, and follows each document from the first write in which a client sets a new field. The values
 * in the newest versions of those documents are the count.
 *
 * The times that the old table would cut are counted in the same way. */
#include "cmd/undo/undo.h"

#include "cmd/undo/fields.h"
#include "cmd/undo/interim.h"
#include "cmd/undo/tables.h"
#include "schema/completion.h"

#include <assert.h>
#include <search.h>

/* A document in which a client has changed a new field, or has stored a time that would be cut. */
struct written_document {
  struct slice id;             /* its text follows the struct */
  struct store_record *newest; /* a reference, or NULL after a deletion */
  bool has_new_value, has_exact_time;
};

struct value_count {
  const struct undo *undo;
  const struct undo_reversal *reversal;
  struct schema_validator *validator; /* owned; NULL unless the old table has times */
  void *tree;                         /* of the documents, for tsearch() */
  ARRAY_OF(struct written_document *) documents;
  struct past_visitor visitor;
};

static int compare_documents(const void *a, const void *b) {
  return slice_compare(((const struct written_document *)a)->id, ((const struct written_document *)b)->id);
}

/* Returns the value of a top-level field, or an empty slice. The record may be NULL. */
static struct slice find_value(const struct undo *undo, const struct store_record *record,
                               struct slice name) {
  /* The body comes from the history's files, so it is checked before it is parsed. */
  const struct slice body = undo_version_of(record).body;
  if (body.at == NULL || !undo_is_json(&undo->rules, body)) return (struct slice){0};
  if (json_type(json_trim(body)) != JSON_OBJECT) return (struct slice){0};

  struct bytes quoted = {0};
  name_quote(name, &quoted);
  const struct slice value = find_rule(json_trim(body), slice_of_bytes(&quoted));
  bytes_close(&quoted);
  return value;
}

/* Returns a new field's value. It is empty if there is none, or the table would have given the same. */
static struct slice own_value(const struct value_count *count, const struct store_record *record,
                              const struct reversed_field *field) {
  /* The field has the name that it has had when the record was written. */
  const struct reversed_schema *schema =
      record != NULL ? undo_reversal_at(count->reversal, record->revision) : NULL;
  struct slice value = {0}, none = {0};
  for (size_t i = 0; schema != NULL && i < schema->places.n; i++)
    if (schema->places.at[i].field == field)
      value = find_value(count->undo, record, schema->places.at[i].name);
  if (value.n == 0) return none;

  /* The table sets these timestamps by itself. */
  const struct slice rules = slice_of_bytes(&field->rules);
  const struct slice timestamp = field_of(rules, "x-timestamp");
  if (slice_is(timestamp, "\"created\"") || slice_is(timestamp, "\"updated\"")) return none;

  /* A missing "default" reads as null, which is also what a table fills in then. */
  return fields_are_equal(value, field_of(rules, "default")) ? none : value;
}

/* A write that leaves a value as it was does not count, since that may be a value of the mistake. */
static bool sets_new_field(const struct value_count *count, const struct past_change *change) {
  const field_places *added = &count->reversal->stored_added;
  for (size_t i = 0; i < added->n; i++) {
    const struct slice value = own_value(count, change->record, added->at[i].field);
    if (value.n > 0 && !slice_equal(value, own_value(count, change->previous, added->at[i].field)))
      return true;
  }
  return false;
}

/* Returns the number of times that would lose digits in the old table. The record may be NULL. */
static uint64_t count_cut_times(const struct value_count *count, const struct store_record *record) {
  const struct slice body = undo_version_of(record).body;
  if (count->validator == NULL || body.at == NULL || !undo_is_json(&count->undo->rules, body)) return 0;
  if (json_type(json_trim(body)) != JSON_OBJECT) return 0;

  const struct completion completion = {
      .timestamps = TIMESTAMPS_KEEP, .bytes_max = COMPLETED_BYTES_MAX, .check = CHECK_NOTHING};
  struct bytes text = {0};
  struct completed_document completed = {0};
  undo_reversal_append_document(count->reversal, record, &text);
  schema_validator_begin_completing(count->validator, count->reversal->old, json_trim(slice_of_bytes(&text)),
                                    &completion);
  if (schema_validator_step(count->validator, &(size_t){SIZE_MAX}) == SCHEMA_VALID)
    schema_validator_take_completed(count->validator, &completed);
  bytes_close(&completed.text);
  bytes_close(&text);
  return completed.cut_times_n;
}

/* Returns true for a client's write that the undo keeps. The user expects to lose all other values. */
static bool is_later_write(const struct undo *undo, const struct past_change *change) {
  /* A filling is the table's own write. */
  if (change->origin.kind == ORIGIN_FILL) return false;

  /* The mistake may be an undo that has brought the field back. The values that it restored belong to the
   * mistake then, even if the undo keeps its writes. */
  if (past_is_undo(change->origin.kind) && change->revision <= undo->declarations.until) return false;
  return !mistake_has_write(undo->mistake, change);
}

static struct written_document *find_document(const struct value_count *count, struct slice id) {
  struct written_document *const *found =
      tfind(&(struct written_document){.id = id}, &count->tree, compare_documents);
  return found != NULL ? *found : NULL;
}

static struct written_document *add_document(struct value_count *count, struct slice id) {
  /* The replay only lends the id, so the document gets a copy. */
  const size_t bytes = sizeof(struct written_document) + id.n;
  struct written_document *document = memory_alloc(bytes);
  char *text = (char *)(document + 1);
  memcpy(text, id.at, id.n);
  *document = (struct written_document){.id = {text, id.n}};
  count->visitor.held_bytes += bytes;

  /* The tree owns the document. The array is for the final count. */
  struct written_document *const *added = tsearch(document, &count->tree, compare_documents);
  if (added == NULL) memory_exhausted();
  assert(*added == document); /* the id was not in the tree */
  *ARRAY_PUSH(count->documents) = document;
  return document;
}

static void follow_change(void *argument, const struct past_change *change) {
  struct value_count *count = argument;

  /* The later kinds are about no single document. A drop reports the deletion of each document first. */
  if (change->kind > PAST_EXPIRED) return;

  /* A deletion sets no value. */
  const bool is_later = change->record != NULL && is_later_write(count->undo, change);
  const bool has_new_value = is_later && sets_new_field(count, change);
  const bool has_exact_time = is_later && count_cut_times(count, change->record) > 0;
  struct written_document *document = find_document(count, change->id);
  if (document == NULL && !has_new_value && !has_exact_time) return;
  if (document == NULL) document = add_document(count, change->id);
  document->has_new_value |= has_new_value;
  document->has_exact_time |= has_exact_time;

  /* From then on every write counts, whoever made it: a value that is gone again is no loss. */
  store_record_unref(document->newest);
  document->newest = change->record != NULL ? store_record_ref(change->record) : NULL;
}

static void free_document(void *argument) {
  struct written_document *document = argument;
  store_record_unref(document->newest);
  free(document);
}

static bool may_cut_times(const struct undo_reversal *reversal) {
  return reversal->old != NULL && schema_is_table(reversal->old) && schema_has_times(reversal->old);
}

static int count_in_collection(struct undo *undo, struct undo_reversal *reversal, struct past *past,
                               struct disk_fault *fault) {
  /* Only the documents that were written since the mistake need their versions in the replay. */
  const struct past_subject subject = {.collection = slice_of(reversal->collection)};
  struct past_selection selection = {
      .subject = &subject, .since = reversal->since, .until = past_newest(past)};
  struct value_count count = {
      .undo = undo,
      .reversal = reversal,
      .validator = may_cut_times(reversal) ? schema_validator_new(undo->rules.seed) : NULL,
      .visitor = {
          .change = follow_change, .argument = &count, .wants_versions = true, .selection = &selection}};
  past_select(past, &selection);
  /* Only a put can set a value. After a drop, say, the replay would be in vain. */
  const int error = !selection.has_puts ? 0
                                        : past_visit_changes(past, &subject, selection.since, selection.until,
                                                             &count.visitor, fault);

  /* A new field that a filling has removed since has no values left, so only the stored ones count. */
  for (size_t i = 0; i < reversal->stored_added.n; i++) {
    struct reversed_field *field = reversal->stored_added.at[i].field;
    for (size_t k = 0; k < count.documents.n; k++) {
      const struct slice value = own_value(&count, count.documents.at[k]->newest, field);
      if (value.n > 0 && count.documents.at[k]->has_new_value) field->later_values_n++;
    }
    undo->declarations.later_values_n += field->later_values_n;
  }

  for (size_t k = 0; k < count.documents.n; k++)
    if (count.documents.at[k]->has_exact_time)
      reversal->cut_times_n += count_cut_times(&count, count.documents.at[k]->newest);
  undo->declarations.later_values_n += reversal->cut_times_n;
  undo->declarations.cut_times_n += reversal->cut_times_n;

  schema_validator_free(count.validator);
  tdestroy(count.tree, free_document);
  ARRAY_CLOSE(count.documents);
  hash_table_close(&selection.names);
  return error;
}

int undo_count_later_values(struct undo *undo, struct past *past, struct disk_fault *fault) {
  const struct undo_declarations *d = &undo->declarations;
  int error = 0;
  for (size_t i = 0; i < d->reversals.n && error == 0; i++) {
    struct undo_reversal *reversal = d->reversals.at[i];
    /* All values stay if the undo leaves the collection's schema as it is. */
    if (!undo_declarations_change_schema(d, reversal->collection)) continue;
    if (reversal->stored_added.n > 0 || may_cut_times(reversal))
      error = count_in_collection(undo, reversal, past, fault);
  }
  return error;
}
