/* Takes the lines of an import (import_job.h) from its body, checks them, and gives them to the writer. */
#include "transfer/import_job.h"

#include <inttypes.h>
#include <stdio.h>

#include "api/content.h"
#include "tables/document.h"

bool import_may_continue(const struct exchange *x, const struct import *i, struct error *error) {
  if (x->call->is_stopping)
    return error_set(error, PROBLEM_NOT_READY,
                     "This line and all later ones were not stored, because the node that got them is "
                     "stopping; send them to another node, or after the restart.");
  if (!i->is_over) return true;
  if (x->view->leader != NULL)
    return error_set(
        error, PROBLEM_NOT_LEADER,
        "The line was not stored, because this node is no longer the leader; send the line to the leader.");
  return error_set(error, PROBLEM_NO_LEADER,
                   "The line was not stored, because the cluster has no leader now; send it again.");
}

/* Returns a write with all that the lines have in common. */
static struct write new_write(const struct exchange *x, const struct import *i) {
  struct write write = {.collection = slice_of_bytes(&i->collection), .lasts_ms = i->lasts_ms};
  write.draft.timestamps = i->kind == WRITE_PATCH ? TIMESTAMPS_SET : TIMESTAMPS_SET_IF_REPLACED;
  /* A line that must not replace its document is completed as a new one, and then compared with that. */
  const bool only_creates = i->kind == WRITE_CREATE && i->writer.is_by_key && i->key == NULL;
  if (x->call->keeps_timestamps || only_creates) write.draft.timestamps = TIMESTAMPS_SET_MISSING;
  write.draft.keeps_equal_times = i->key != NULL || write.draft.timestamps == TIMESTAMPS_SET_IF_REPLACED;
  return write;
}

static void add_line(struct exchange *x, struct import *i, const struct write *write) {
  struct error error;
  if (write->lacks_id || !postponed_has_id(&i->postponed, x, write->id)) {
    writer_add_copy(&i->writer, write);
  } else if (postponed_add(&i->postponed, x, write)) {
    import_numbers_note_unstored(&i->ids, write);
  } else {
    error_set(&error, PROBLEM_BUSY,
              "The line was not stored, because an earlier line with its id still waits for its parent; send "
              "it again.");
    results_add_final_failure(i, write->line, (struct shown_id){.text = write->id},
                              &error); /* a retry of the import would fail here again */
  }
}

bool lines_add_postponed(const struct exchange *x, struct import *i, size_t *budget) {
  struct write write = new_write(x, i);
  if (!postponed_next(&i->postponed, &write)) return false;
  i->has_read_all = false;
  budget_spend(budget, IMPORT_LINE_UNITS);
  writer_add_copy(&i->writer, &write);
  return true;
}

size_t lines_remembered_bytes(const struct import *i) {
  const size_t key_bytes = i->key != NULL ? import_key_memory_bytes(i->key) : 0;
  return i->seen_ids.bytes + key_bytes + (i->is_dry_run ? forecast_memory_bytes(&i->forecast) : 0);
}

/* A body has any length, and lines that store nothing never fill the store. */
static bool can_remember_line(const struct exchange *x, const struct import *i, struct error *error) {
  const bool is_limited = i->file != NO_FILE || i->is_dry_run || i->prune != NULL;
  return !is_limited || lines_remembered_bytes(i) <= job_bytes_max(x) ||
         error_set(error, PROBLEM_TABLE_TOO_LARGE,
                   "The line was not stored, because the file has more ids or keys than this node has memory "
                   "for. Import the remaining lines as another file, or give the node more memory.");
}

/* Remembers the id of a line. Returns false if the line must fail for it. */
static bool take_id(const struct exchange *x, struct import *i, const struct new_document *document,
                    struct error *error) {
  if (document->has_generated_id)
    return i->prune == NULL ||
           error_set(error, PROBLEM_KEY_MISSING,
                     "The line has no id, so prune cannot tell which document it stands for. Give each line "
                     "its id, or find the documents by a unique field with by=FIELD.");
  if (!import_remembers_ids(i)) return true;
  const uint64_t earlier_line = seen_keys_add(&i->seen_ids, digest_of_id(x, document->id), i->number);

  /* A retry reads an unfinished line twice. */
  if (earlier_line == 0 || earlier_line == i->number || !import_has_distinct_ids(i)) return true;
  error_set(error, PROBLEM_KEY_REPEATED,
            "Line %" PRIu64 " has the same id, so this line was not stored. Keep one of the two.",
            earlier_line);
  error->other_line = earlier_line;
  return false;
}

static enum write_kind kind_of_write(const struct import *i, const struct new_document *document) {
  if (import_numbers_contain(&i->ids, document->id)) return WRITE_CREATE;
  if (document->has_generated_id && (i->kind == WRITE_PATCH || i->writer.is_by_key)) return WRITE_CREATE;
  /* A line of a file is first compared with its document, even if it must not replace that. */
  return i->writer.is_by_key ? WRITE_REPLACE_BASE : i->kind;
}

/* Gives a document to the writer. `text` is the line as it was sent; `own_id` and
 * `syntax` are the result of its check. */
static void take_document(struct exchange *x, struct import *i, struct slice text, struct slice own_id,
                          const struct json_error *syntax) {
  const struct slice json = body_without_bom(text);
  struct new_document document;
  struct error error;
  if (syntax->fault != JSON_FINE) {
    body_describe_syntax_error(syntax, &error);
    error.offset += text.n - json.n; /* of the byte order mark */
    if (syntax->fault == JSON_UTF8)
      snprintf(error.detail, sizeof error.detail,
               "The JSON has invalid UTF-8 at the given offset, so the file is damaged, or has another "
               "encoding. Save it as UTF-8, or name its encoding with " IMPORT_CHARSET_OPTION ".");
    results_fail_line(i, &error);
    return;
  }
  if (i->converter != NULL && i->line_state == LINE_AS_SENT && json_type(json_trim(json)) == JSON_OBJECT) {
    import_json_begin_line(i->converter, json_trim(json), i->number);
    i->line_state = LINE_CONVERTING;
    return;
  }

  if (!can_remember_line(x, i, &error)) {
    results_fail_line(i, &error);
    return;
  }

  struct write write = new_write(x, i);
  write.line = i->number;
  if (i->key != NULL) {
    write.kind = i->kind == WRITE_PATCH ? WRITE_PATCH : WRITE_REPLACE_BASE;
    write.text = json_trim(json);
    if (!import_key_take_line(i->key, x, &write, own_id, &error))
      results_fail_line(i, &error);
    else if (i->phase != IMPORT_COMPARING)
      add_line(x, i, &write);
    return;
  }

  if (!new_document_prepare(x, json_trim(json), own_id, write.collection, (struct slice){0}, &document,
                            &error)) {
    if (i->phase != IMPORT_COMPARING)
      results_add_failure(i, i->number, (struct shown_id){.text = document.id}, &error);
  } else if (!take_id(x, i, &document, &error)) {
    results_fail_line(i, &error);
  } else if (i->phase != IMPORT_COMPARING) {
    write.kind = kind_of_write(i, &document);
    write.id = document.id;
    write.text = document.text;
    write.has_generated_id = document.has_generated_id;
    add_line(x, i, &write);
  }
  new_document_close(&document);
}

void lines_check(struct exchange *x, struct import *i, struct slice text, size_t *budget) {
  struct json_error syntax;
  if (text.n > BODY_SMALL_BYTES) {
    i->large.n = 0;
    bytes_append_slice(&i->large, text);
    i->checker = body_checker_new(x->api, body_without_bom(slice_of_bytes(&i->large)));
  } else {
    budget_spend(budget, text.n);
    const struct slice own_id = body_validate_and_find_id(x->api, body_without_bom(text), &syntax);
    take_document(x, i, text, own_id, &syntax);
  }
}

bool lines_continue(struct exchange *x, struct import *i, size_t *budget) {
  if (i->line_state == LINE_CONVERTING) {
    struct slice text;
    if (!import_json_convert_line(i->converter, budget, &text)) return true;
    i->line_state = LINE_CONVERTED;
    lines_check(x, i, text, budget);
    return true;
  }
  if (i->checker == NULL) return false;
  struct json_error syntax;
  if (json_checker_step(i->checker, budget, &syntax) == JSON_CHECK_MORE) return true;
  const struct slice own_id = json_checker_found(i->checker);
  json_checker_free(i->checker);
  i->checker = NULL;
  take_document(x, i, slice_of_bytes(&i->large), own_id, &syntax);
  return true;
}

enum import_found lines_peek(struct exchange *x, struct import *i, size_t *budget, struct slice *text) {
  const size_t bytes_max = x->api->document_bytes_max;
  return i->csv != NULL ? import_csv_peek_row(i->csv, bytes_max, budget, text)
                        : import_reader_next(&i->reader, x->call, bytes_max, budget, text);
}

void lines_consume(struct exchange *x, struct import *i, enum import_found found, struct slice text) {
  if (i->csv == NULL) import_reader_take(&i->reader);
  i->number = i->csv != NULL ? import_csv_consume_row(i->csv) : i->reader.number;
  if (!i->progress.key.has_key) return;

  /* A row's JSON depends on the schema, so the hash has the whole CSV file instead. How much of a line that
   * is too long has come depends on the network. */
  struct slice hashed = found == IMPORT_DOCUMENT ? text : (struct slice){0};
  if (i->csv != NULL)
    hashed = i->progress.read.lines_n == 0 ? slice_of_bytes(&x->call->body) : (struct slice){0};
  import_progress_count_line(&i->progress, hashed);
}

void lines_describe_encoding_fault(const struct import *i, const char *effect, struct error *error) {
  struct bytes why = {0};
  text_decoder_explain(&i->decoding.decoder, IMPORT_CHARSET_OPTION, &why);
  error_set(error, PROBLEM_INVALID_JSON, "%s: %s.", effect, bytes_text(&why));
  bytes_close(&why);
}

void lines_take(struct exchange *x, struct import *i, enum import_found found, struct slice text,
                size_t *budget) {
  const struct slice json = body_without_bom(text);
  struct error error;
  lines_consume(x, i, found, text);
  if (found == IMPORT_LONG && i->csv != NULL) {
    error_set_too_large(&error, x->api);
    results_fail_line(i, &error);
  } else if (found == IMPORT_LONG) {
    error_set(&error, PROBLEM_DOCUMENT_TOO_LARGE,
              "A document can have at most %zu bytes, its id included; split it. If these are several "
              "documents, put each on its own line, and use curl's --data-binary: -d removes line breaks.",
              x->api->document_bytes_max);
    results_fail_line(i, &error);
  } else if (found == IMPORT_NOT_TEXT) {
    lines_describe_encoding_fault(i, "This document and all later ones were not stored", &error);
    results_fail_line(i, &error);
  } else if (found == IMPORT_OPEN_END) {
    error_set(
        &error, PROBLEM_INVALID_JSON,
        "The array of documents has no closing bracket, so documents may be missing; send the whole file.");
    results_fail_line(i, &error);
  } else if (json_trim(json).n == 0) {
    return; /* a blank line has no result, but counts */
  } else if ((i->csv != NULL && import_csv_refuses_row(i->csv, &error)) ||
             !import_may_continue(x, i, &error)) {
    results_fail_line(i, &error);
  } else {
    i->line_state = LINE_AS_SENT;
    lines_check(x, i, text, budget);
  }
}
