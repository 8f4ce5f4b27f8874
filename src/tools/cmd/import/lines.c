/* Turns the documents of the file into the lines of the request, one line for each. The file is read several
 * times: for each attempt, and once more for the rejected documents, which therefore need no memory. */
#include "cmd/import/command.h"

#include "store/seen_keys.h"

#include <inttypes.h>

enum { FIRST_LINES = 1000, SHOWN_COLUMNS_MAX = 40 };

/* One document, as it is read. All zero at first. */
struct line {
  struct import_document document;
  struct bytes id;  /* decoded; empty if the node makes it; owned */
  struct bytes why; /* it cannot be sent; owned; empty if it can */
};

static void line_close(struct line *line) {
  bytes_close(&line->id);
  bytes_close(&line->why);
}

/* ---- Reading ---- */

bool import_next_document(struct import *import, struct import_document *document, struct bytes *why) {
  if (!import_next(&import->source, document, why)) return false;
  if (import->source.form == IMPORT_CSV) return true;
  import_note_backslashes(&import->backslashes, &import->source, document);
  if (document->object.n > 0)
    import->wrappers |= import_find_wrappers(document->object, slice_of_bytes(&import->ids.member));
  return true;
}

/* Appends the next document with its id. Returns false at the end of the file. */
static bool read_line(struct import *import, struct line *line, struct bytes *out) {
  line->id.n = line->why.n = 0;
  if (!import_next_document(import, &line->document, &line->why)) return false;
  /* The node rejects such a line too, so it counts that, and prunes nothing. */
  if (line->document.object.n == 0 ||
      !import_identify(&import->ids, &line->document, &line->id, out, &line->why))
    bytes_append_string(out, "null");
  return true;
}

/* Each pass generates the same ids, and counts its warnings from zero. */
static void rewind_lines(void *context) {
  struct import *import = context;
  struct bytes ignored = {0};
  import->ids = import->first_ids;
  import_rewind(&import->source);
  if (import->source.converts_json) import_convert_json(&import->source, &ignored);
  bytes_close(&ignored);
}

static enum import_next next_line(void *context, struct bytes *out) {
  struct import *import = context;
  struct line line = {.id = import->scratch};
  const bool has_line = read_line(import, &line, out);
  import->scratch = line.id;
  bytes_close(&line.why);
  if (has_line) return IMPORT_NEXT_LINE;
  return text_file_has_failed(&import->source.file) ? IMPORT_NEXT_FAILED : IMPORT_NEXT_END;
}

struct import_lines import_lines_of(struct import *import) {
  return (struct import_lines){import, rewind_lines, next_line};
}

/* ---- Repeated ids and keys ---- */

/* Sets line->id to the document's key instead, if the import has one. Returns false if that is empty. */
static bool find_key(const struct import *import, struct line *line, struct slice json) {
  if (import->target.key == NULL) return true;
  line->id.n = 0;
  return import_key_append_values(&import->key, json, &line->id);
}

static void explain_repetition(const struct import *import, struct line *line, uint64_t earlier_line) {
  const bool has_key = import->target.key != NULL;
  bytes_append_string(&line->why, has_key ? "the key " : "the id ");
  terminal_show(slice_of_bytes(&line->id), SHOWN_COLUMNS_MAX, &line->why);
  bytes_printf(&line->why, " is already used in line %" PRIu64, earlier_line);
  if (has_key && uniqueness_ignores_case(import->key.uniqueness))
    bytes_append_string(&line->why, "; the index ignores case");
  if (!has_key)
    bytes_append_string(&line->why,
                        ". If these are not the documents' ids, name the right column or field with "
                        "--id, or rename this one with --rename and pass --new-ids");
}

/* ---- The first lines ---- */

/* Returns false, with the reason in line->why, if the id or key is empty, or is spelled like an earlier one.
 * That only tells a wrong column. The node decides which lines are repeated. */
static bool has_new_key(const struct import *import, struct line *line, struct slice json,
                        struct seen_keys *seen) {
  if (!find_key(import, line, json)) {
    bytes_append_string(&line->why, "the key is empty, so --by cannot find a document");
    return false;
  }
  const uint64_t earlier_line =
      seen_keys_add(seen, import_id_digest(slice_of_bytes(&line->id)), line->document.line);
  if (earlier_line == 0 || (import->ids.may_repeat && import->target.key == NULL)) return true;
  explain_repetition(import, line, earlier_line);
  return false;
}

bool import_check_first_lines(struct import *import) {
  struct line line = {0};
  struct seen_keys seen = {0};
  struct bytes json = {0}, message = {0};
  size_t lines_n = 0, refused_n = 0, without_key_n = 0;
  rewind_lines(import);
  for (; lines_n < FIRST_LINES && read_line(import, &line, &json); lines_n++, json.n = 0) {
    if (line.why.n == 0 && has_new_key(import, &line, slice_of_bytes(&json), &seen)) continue;
    without_key_n += line.document.object.n > 0;
    if (refused_n++ > 0) continue;
    bytes_printf(&message, "nothing was stored. Line %" PRIu64 ": ", line.document.line);
    terminal_show(slice_of_bytes(&line.why), SIZE_MAX, &message);
  }
  if (import->target.key != NULL) import_update_id_advice(import);

  /* If most ids are missing, invalid or repeated, another field probably has the real ones. */
  const bool has_wrong_key = 2 * without_key_n > lines_n;
  /* A few refusals are listed one by one, even if nothing else is in the file. */
  const bool has_no_documents = refused_n == lines_n && refused_n > IMPORT_REASONS_SHOWN;
  if (has_wrong_key && import->target.key != NULL) import_advise_on_unusable_keys(import, &message);
  const bool is_plausible =
      (!has_wrong_key && !has_no_documents) || import_refuse_file(import, bytes_text(&message));
  line_close(&line);
  seen_keys_close(&seen);
  bytes_close(&json);
  bytes_close(&message);
  return is_plausible;
}

/* ---- The rejected lines ---- */

/* From this line of the request on, the file's line is greater by this number. It may wrap around. */
struct line_shift {
  uint64_t first, added;
};

static void refuse(struct import *import, const struct line *line) {
  const struct slice why = slice_of_bytes(&line->why);
  if (import->options.dry_run)
    import->refused.n++; /* without a file */
  else
    import_refuse(&import->refused, &import->source, import->target.collection, line->document.line,
                  line->document.source, why);

  /* The first few reasons are also kept for the final message. */
  if (import->refused.n > IMPORT_REASONS_SHOWN) return;
  bytes_printf(&import->reasons, "  line %" PRIu64 ": ", line->document.line);
  const size_t begin = import->reasons.n;
  terminal_show(why, SIZE_MAX, &import->reasons);
  /* If the schema wanted a string, the column was probably read as numbers or booleans. But serial ids cannot
   * be text. */
  const char *shown = bytes_text(&import->reasons) + begin;
  const bool is_about_id = strstr(shown, "an id must be") == shown;
  if (import->source.form == IMPORT_CSV && strstr(shown, "must be a string") &&
      !(is_about_id && import->ids.are_serial))
    bytes_printf(&import->reasons, "%s To read a column as text, pass --text=COLUMN.",
                 is_about_id ? "." : "");
  bytes_append_string(&import->reasons, "\n");
}

void import_collect_refused(struct import *import) {
  struct import_result *result = &import->result;
  if (result->rejections.n == 0) return;
  ARRAY_OF(struct line_shift) shifts = {0};
  struct line line = {0};
  struct bytes json = {0};
  size_t next = 0;
  rewind_lines(import);
  /* It reads to the end, since the advice on the rejected documents comes from all of them. */
  for (uint64_t number = 1; read_line(import, &line, &json); number++, json.n = 0) {
    if (shifts.n == 0 || number + shifts.at[shifts.n - 1].added != line.document.line)
      *ARRAY_PUSH(shifts) = (struct line_shift){number, line.document.line - number};
    if (next == result->rejections.n || result->rejections.at[next].line != number) continue;

    const struct import_rejection *rejection = &result->rejections.at[next++];
    if (line.why.n == 0 && rejection->other_line != 0) {
      const size_t after = FIRST_WHERE(i, 1, shifts.n, shifts.at[i].first > rejection->other_line);
      find_key(import, &line, slice_of_bytes(&json));
      explain_repetition(import, &line, rejection->other_line + shifts.at[after - 1].added);
    }
    if (line.why.n == 0) bytes_append_string(&line.why, import_reason_of(result, rejection));
    refuse(import, &line);
  }
  ARRAY_CLOSE(shifts);
  line_close(&line);
  bytes_close(&json);
}
