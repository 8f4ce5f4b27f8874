/* Counts the values that clients have written into the fields which an undo removes. The undo deletes those
 * with their field, so the user must know of them. A value that a table has filled in is no loss. */
#include "cmd/undo/undo.h"

#include "cmd/undo/fields.h"
#include "cmd/undo/interim.h"

#include <search.h>

/* A document in which a client has changed a new field. */
struct written_document {
  struct slice id;             /* its text follows the struct */
  struct store_record *newest; /* a reference, or NULL after a deletion */
};

struct value_count {
  const struct undo *undo;
  const struct undo_reversal *reversal;
  void *tree; /* of the documents, for tsearch() */
  ARRAY_OF(struct written_document *) documents;
  struct past_visitor visitor;
};

static int compare_documents(const void *a, const void *b) {
  return slice_compare(((const struct written_document *)a)->id, ((const struct written_document *)b)->id);
}

/* Returns the field's value, or an empty slice if the table would have given it the same. */
static struct slice own_value(const struct value_count *count, const struct store_record *record,
                              struct slice name) {
  const struct slice body = undo_version_of(record).body, none = {0};
  if (body.at == NULL || !undo_is_json(&count->undo->rules, body) ||
      json_type(json_trim(body)) != JSON_OBJECT)
    return none;
  struct bytes quoted = {0};
  name_quote(name, &quoted);
  const struct slice value = find_rule(json_trim(body), slice_of_bytes(&quoted));
  bytes_close(&quoted);
  const struct slice rules = undo_reversal_rules_of(count->reversal, name);
  const struct slice timestamp = field_of(rules, "x-timestamp");
  const bool is_stamped = slice_is(timestamp, "\"created\"") || slice_is(timestamp, "\"updated\"");
  return value.n == 0 || is_stamped || fields_are_equal(value, field_of(rules, "default")) ? none : value;
}

static bool sets_new_field(const struct value_count *count, const struct past_change *change) {
  const field_names *added = &count->reversal->added;
  for (size_t i = 0; i < added->n; i++) {
    const struct slice value = own_value(count, change->record, added->at[i]);
    if (value.n > 0 && !slice_equal(value, own_value(count, change->previous, added->at[i]))) return true;
  }
  return false;
}

/* Returns true if the write is no part of the mistake. The mistake may be an undo that has brought the field
 * back. */
static bool is_later_write(const struct undo *undo, const struct past_change *change) {
  const struct command_origin *request = &undo->request.origin;
  if (change->origin.kind == ORIGIN_FILL) return false;
  if (past_is_undo(change->origin.kind) && change->revision <= undo->declarations.until) return false;
  return undo->keeps_writes || change->revision <= undo->to || change->revision > undo->until ||
         (undo->rules.only_bulk && !change->is_bulk) ||
         !past_selects_origin(request->change != 0 ? request : NULL, NULL, &change->origin);
}

static void follow_change(void *argument, const struct past_change *change) {
  struct value_count *count = argument;
  if (change->kind > PAST_EXPIRED) return;
  struct written_document *const *found =
      tfind(&(struct written_document){.id = change->id}, &count->tree, compare_documents);
  struct written_document *document = found != NULL ? *found : NULL;
  if (document == NULL) {
    if (change->record == NULL || !is_later_write(count->undo, change) || !sets_new_field(count, change))
      return;
    document = *ARRAY_PUSH(count->documents) = memory_alloc(sizeof *document + change->id.n);
    *document =
        (struct written_document){.id = {memcpy(document + 1, change->id.at, change->id.n), change->id.n}};
    if (tsearch(document, &count->tree, compare_documents) == NULL) memory_exhausted();
    count->visitor.held_bytes += sizeof *document + change->id.n;
  }
  store_record_unref(document->newest);
  document->newest = change->record != NULL ? store_record_ref(change->record) : NULL;
}

static void free_document(void *argument) {
  struct written_document *document = argument;
  store_record_unref(document->newest);
  free(document);
}

static int count_in_collection(struct undo *undo, struct undo_reversal *reversal, struct past *past,
                               struct disk_fault *fault) {
  const struct past_subject subject = {.collection = slice_of(reversal->collection)};
  struct past_selection selection = {
      .subject = &subject, .since = reversal->since, .until = past_newest(past)};
  struct value_count count = {
      .undo = undo,
      .reversal = reversal,
      .visitor = {
          .change = follow_change, .argument = &count, .wants_versions = true, .selection = &selection}};
  past_select(past, &selection);
  const int error =
      past_visit_changes(past, &subject, selection.since, selection.until, &count.visitor, fault);
  for (size_t i = 0; i < reversal->stored_added.n; i++) {
    uint64_t values_n = 0;
    for (size_t k = 0; k < count.documents.n; k++)
      values_n += own_value(&count, count.documents.at[k]->newest, reversal->stored_added.at[i]).n > 0;
    *ARRAY_PUSH(reversal->later_values) = values_n;
    undo->declarations.later_values_n += values_n;
  }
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
    if (reversal->stored_added.n > 0 && undo_declarations_change_schema(d, reversal->collection))
      error = count_in_collection(undo, reversal, past, fault);
  }
  return error;
}
