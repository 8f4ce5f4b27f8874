#include "reads/explain.h"

#include <inttypes.h>
#include <stdlib.h>

#include "api/call.h"
#include "base/memory.h"
#include "reads/index_advice.h"
#include "reads/related.h"
#include "reads/shapes.h"

/* Appends an index's name, percent-encoded so that no field name can end a header value or a log line. */
static void append_encoded_index_name(struct bytes *out, struct slice name) {
  for (size_t i = 0; i < name.n; i++) {
    if (name.at[i] == ',' || name.at[i] == '*')
      bytes_append(out, &name.at[i], 1);
    else
      percent_encode(out, (struct slice){&name.at[i], 1});
  }
}

/* Appends the PUT request that declares an index. */
static void append_declaration(struct bytes *out, struct slice prefix, struct slice collection,
                               const char *index, bool is_caseless) {
  bytes_append_string(out, "PUT ");
  bytes_append_slice(out, prefix);
  bytes_append_string(out, "/v1/collections/");
  percent_encode(out, collection);
  bytes_append_string(out, "/indexes/");
  append_encoded_index_name(out, slice_of(index));
  if (is_caseless) bytes_append_string(out, "?collation=caseless");
}

bool explain_prepare(const struct exchange *x, struct reading *r, struct scan *scan, bool explains,
                     size_t *budget) {
  shape_count_scan(x, scan);
  return explains ? index_advice_make(x, r, &scan->report, budget)
                  : index_advice_await_for_log(x, &scan->report, budget);
}

/* ---- Server-Timing ---- */

static void append_index_timing_entry(struct bytes *out, const char *metric, struct slice index) {
  if (index.n == 0) return;
  bytes_append_string(out, ", ");
  bytes_append_string(out, metric);
  bytes_append_string(out, ";desc=\"");
  append_encoded_index_name(out, index);
  bytes_append_string(out, "\"");
}

static void write_server_timing(struct bytes *out, uint64_t examined, uint64_t keys, struct slice index,
                                struct slice count_index) {
  struct bytes value = {0};
  bytes_append_string(&value, "examined;desc=");
  bytes_append_u64(&value, examined);
  append_index_timing_entry(&value, "index", index);
  append_index_timing_entry(&value, "count", count_index);
  if (keys > 0) bytes_printf(&value, ", keys;desc=%" PRIu64, keys);
  http_response_header(out, "Server-Timing", slice_of_bytes(&value));
  bytes_close(&value);
}

void explain_write_plain_timing(struct bytes *out, uint64_t examined) {
  write_server_timing(out, examined, 0, (struct slice){0}, (struct slice){0});
}

void explain_write_scan_timing(struct bytes *out, const struct scan_report *scan) {
  const struct source *count = scan->choice.count;
  write_server_timing(out, scan->examined, scan->keys_examined, scan->source->index,
                      count != NULL ? count->index : (struct slice){0});
}

/* ---- The plan ---- */

static const char *access_method_name(const struct scan_report *scan, const struct source *source,
                                      bool counts) {
  if (scan->choice.is_for_groups) return "groups";
  if (source->intersection != NULL) return "keys";
  if (counts && !scan->choice.counts_with_page && source->sure == source->candidates &&
      source->type != SOURCE_SEARCH)
    return "ranks";
  switch (source->type) {
  case SOURCE_COLLECTION:
    return "scan";
  case SOURCE_ID_RANGES:
  case SOURCE_ID_LIST:
    return "ids";
  case SOURCE_WORDS:
    return "words";
  case SOURCE_SEARCH:
    return "search";
  case SOURCE_INDEX:
    break;
  }
  if (source->index.n == 0) return "ids"; /* all alternatives are on the id */
  return !counts && !scan->choice.counts_with_page && source->ordered > 0 ? "walk" : "index";
}

static void append_source_field(struct bytes *out, const char *name, const struct scan_report *scan,
                                const struct source *source, bool counts) {
  if (source == NULL) {
    field_null(out, name);
    return;
  }
  field_name(out, name);
  bytes_append_string(out, "{");
  field_string(out, "method", slice_of(access_method_name(scan, source, counts)));
  if (source->index.n > 0)
    field_string(out, "index", source->index);
  else
    field_null(out, "index");
  field_u64(out, "candidates", source->candidates);
  if (source->skips) field_bool(out, "skips", true);
  bytes_append_string(out, "}");
}

static void append_intersected_indexes(struct bytes *out, const struct scan_report *scan) {
  field_open_nested(out, "intersected", "[");
  for (uint32_t left = scan->intersected_indexes; left != 0; left &= left - 1) {
    if (out->data[out->n - 1] != '[') bytes_append_string(out, ",");
    json_append_string(out, scan->indexes[__builtin_ctz(left)].name);
  }
  bytes_append_string(out, "]");
}

static void field_string_or_null(struct bytes *out, const char *name, struct slice text) {
  if (text.n > 0)
    field_string(out, name, text);
  else
    field_null(out, name);
}

static void append_part(struct bytes *out, const struct exchange *x, const struct part *part) {
  const struct part_report report = part_report(part);
  struct bytes label = {0}, index = {0}, advice = {0};
  part_append_label(part, &label);
  const struct slice indexed = part_advise_index(part, &index);
  if (index.n > 0) append_declaration(&advice, x->response.prefix, indexed, bytes_text(&index), false);
  array_begin_object(out);
  field_string(out, "name", slice_of_bytes(&label));
  field_text(out, "kind", part_kind_name(part->kind));
  field_string(out, "collection", part_collection(part));
  field_string(out, "by", slice_of_bytes(&part->by));
  field_text(out, "method", report.method);
  field_string_or_null(out, "index", report.scanned_index.n > 0 ? report.scanned_index : report.index);
  field_u64(out, "lookups", report.lookups);
  field_u64(out, "examined", report.examined);
  field_bool(out, "collected", report.has_collected);
  field_string_or_null(out, "advice", slice_of_bytes(&advice));
  bytes_append_string(out, "}");
  bytes_close(&label);
  bytes_close(&index);
  bytes_close(&advice);
}

void explain_write_plan(const struct exchange *x, const struct scan_report *scan,
                        const struct list_parameters *listing, const struct advice *index, size_t returned,
                        struct bytes *body) {
  const struct relations *related = listing->relations;
  struct bytes advice = {0};
  bytes_append_string(body, "{");
  append_source_field(body, "page", scan, scan->source, scan->goal.only_counts);
  append_source_field(body, "abandoned", scan, scan->abandoned, false);
  append_source_field(body, "count", scan, scan->choice.count, true);
  if (scan->intersected_indexes != 0) append_intersected_indexes(body, scan);
  field_u64(body, "examined", scan->examined);
  if (scan->keys_examined > 0) field_u64(body, "keys_examined", scan->keys_examined);
  const uint64_t texts = scan->texts_examined;
  if (texts > 0) field_u64(body, "texts_examined", texts);
  field_u64(body, "returned", returned);
  if (index->name[0] != '\0') {
    append_declaration(&advice, x->response.prefix, scan->collection, index->name, index->is_caseless);
    field_string(body, "advice", slice_of_bytes(&advice));
  } else {
    field_null(body, "advice");
  }
  if (related != NULL) {
    field_open_nested(body, "parts", "[");
    for (size_t i = 1; i < related->n; i++) append_part(body, x, related->parts[i]);
    bytes_append_string(body, "]");
  }
  bytes_append_string(body, "}");
  bytes_close(&advice);
}

/* The slow-request log is written after the list's job has ended, so its text is an attachment. */
struct log_advice {
  struct attachment attachment;
  struct bytes line;
};

static void log_advice_release(struct attachment *attachment) {
  struct log_advice *advice = CONTAINER_OF(attachment, struct log_advice, attachment);
  bytes_close(&advice->line);
  free(advice);
}

static struct slice log_advice_text(struct attachment *attachment) {
  return slice_of_bytes(&CONTAINER_OF(attachment, struct log_advice, attachment)->line);
}

void explain_save_log_advice(const struct exchange *x, const struct scan_report *scan) {
  enum { EXAMINED_MIN = 1000 }; /* below this, a missing index is not what makes a list slow */
  static const struct attachment_type type = {.release = log_advice_release, .explain_cost = log_advice_text};
  const bool searches = scan->selection->query.has_match;
  if (scan_work_in_documents(scan) < EXAMINED_MIN && !searches) return;
  struct log_advice *advice = memory_zalloc(sizeof *advice);
  struct bytes *line = &advice->line;
  attachment_add(x->call, &advice->attachment, &type);
  bytes_printf(line, "it examined %" PRIu64 " documents ", scan->examined);
  if (scan->keys_examined > 0) bytes_printf(line, "and %" PRIu64 " keys ", scan->keys_examined);
  bytes_printf(line, "of %.*s ", (int)scan->collection.n, scan->collection.at);
  if (searches) {
    const uint64_t texts = scan->texts_examined;
    bytes_append_string(line, "for a search, which also waits until earlier writes are indexed");
    if (texts > 0) bytes_printf(line, "; it searched %" PRIu64 " texts for phrases", texts);
    if (scan->source != NULL && scan->source->index.n > 0) {
      bytes_append_string(line, scan->source->type == SOURCE_SEARCH ? "; its filters had the index "
                                                                    : "; it walked the index ");
      append_encoded_index_name(line, scan->source->index);
    }
  } else {
    bytes_append_string(line, scan->source->index.n > 0 ? "with the index " : "without an index");
    append_encoded_index_name(line, scan->source->index);
  }
  const struct listed_shape *list = x->call->usage.list;
  if (list->selection != scan->selection || list->index[0] == '\0') return;
  bytes_append_string(line, "; this index would help: ");
  append_declaration(line, (struct slice){0}, scan->collection, list->index, list->needs_caseless_order);
}
