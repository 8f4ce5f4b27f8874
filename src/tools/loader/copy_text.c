/* Recognises JSON in the text format of PostgreSQL's COPY, which doubles each backslash. mysql does that too.
 * Such a file is often valid JSON, and may be meant as it is. So the import only warns. */
#include "loader/loader.h"

/* Appends the text without COPY's escapes. Returns false at an escape that COPY does not write for JSON. */
static bool unescape(struct slice text, struct bytes *out) {
  static const char letters[] = "\\nrt", meanings[] = "\\\n\r\t";
  for (size_t i = 0; i < text.n; i++) {
    char c = text.at[i];
    if (c == '\\') {
      i++;
      const char *letter = i < text.n ? memchr(letters, text.at[i], sizeof letters - 1) : NULL;
      if (letter == NULL) return false;
      c = meanings[letter - letters];
    }
    bytes_append(out, &c, 1);
  }
  return true;
}

bool import_is_copy_text(const struct import_source *source, struct slice text) {
  struct bytes json = {0};
  struct json_error error;
  const bool fits =
      unescape(text, &json) && json.n < text.n && json_check(slice_of_bytes(&json), source->seed, &error);
  bytes_close(&json);
  return fits;
}

void import_note_backslashes(struct import_backslashes *seen, const struct import_source *source,
                             const struct import_document *document) {
  if (seen->are_ordinary || memchr(document->source.at, '\\', document->source.n) == NULL) return;
  if (import_is_copy_text(source, document->source)) {
    if (seen->doubled_line == 0) seen->doubled_line = document->line;
  } else if (document->object.n > 0) {
    *seen = (struct import_backslashes){.are_ordinary = true};
  }
}
