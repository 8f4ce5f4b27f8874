#include "cmd/sqlite/notes.h"

#include "terminal/terminal.h"
#include "json/text.h"

#include <stdio.h>

enum { LINE_COLUMNS = 80, NOTE_BYTES_MAX = 600 };

static const char *const TITLES[] = {
#define X(topic, title) title,
    NOTE_TOPICS(X)
#undef X
};

/* Each heading stands before its first topic. */
static const char *const HEADINGS[NOTE_TOPICS_N] = {[NOTE_RENAMED] = "Converted",
                                                    [NOTE_KEPT] = "Not converted",
                                                    [LEFT_UNIQUENESS] = "Left behind",
                                                    [NOTE_COMPLETE] = "Already in the cluster"};

void notes_add(struct notes *notes, enum note_topic topic, const char *collection, const char *format, ...) {
  char text[NOTE_BYTES_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  *ARRAY_PUSH(notes->of[topic]) = (struct note){collection, printable_copy(text)};
}

/* Neighbouring notes of one collection share their brackets. A line ends only between notes. */
static void append_topic(const char *title, const struct note *notes, size_t n, struct bytes *out) {
  struct bytes piece = {0};
  bytes_printf(out, "  %s:", title);
  size_t columns = strlen("  :") + strlen(title);
  for (size_t i = 0; i < n; i++) {
    const char *collection = notes[i].collection;
    const bool is_last = i + 1 == n;
    piece.n = 0;
    if (collection != NULL && (i == 0 || notes[i - 1].collection != collection))
      bytes_printf(&piece, "%s (", collection);
    bytes_append_string(&piece, notes[i].text);
    if (collection != NULL && (is_last || notes[i + 1].collection != collection))
      bytes_append_string(&piece, ")");
    if (!is_last) bytes_append_string(&piece, ",");

    const size_t width = terminal_width(slice_of_bytes(&piece));
    const bool fits = columns + 1 + width <= LINE_COLUMNS;
    bytes_printf(out, "%s%s", fits ? " " : "\n    ", bytes_text(&piece));
    columns = width + (fits ? columns + 1 : strlen("    "));
  }
  bytes_append_string(out, "\n");
  bytes_close(&piece);
}

void notes_append_text(const struct notes *notes, struct bytes *out) {
  const char *heading = NULL;
  for (size_t topic = 0; topic < NOTE_TOPICS_N; topic++) {
    if (HEADINGS[topic] != NULL) heading = HEADINGS[topic];
    if (notes->of[topic].n == 0) continue;
    if (heading != NULL) bytes_printf(out, "\n%s:\n", heading);
    heading = NULL;
    append_topic(TITLES[topic], notes->of[topic].at, notes->of[topic].n, out);
  }
}

void notes_append_left_behind(const struct notes *notes, struct bytes *out) {
  struct bytes text = {0};
  bytes_append_string(out, "[");
  for (size_t topic = LEFT_UNIQUENESS; topic <= LEFT_SHADOW_TABLES; topic++) {
    for (size_t i = 0; i < notes->of[topic].n; i++) {
      const struct note *note = &notes->of[topic].at[i];
      if (text.n > 0) bytes_append_string(out, ",");
      text.n = 0;
      if (note->collection != NULL)
        bytes_printf(&text, "%s: %s (%s)", TITLES[topic], note->collection, note->text);
      else
        bytes_printf(&text, "%s: %s", TITLES[topic], note->text);
      name_quote(slice_of_bytes(&text), out);
    }
  }
  bytes_append_string(out, "]");
  bytes_close(&text);
}

void notes_close(struct notes *notes) {
  for (size_t topic = 0; topic < NOTE_TOPICS_N; topic++) {
    for (size_t i = 0; i < notes->of[topic].n; i++) free(notes->of[topic].at[i].text);
    ARRAY_CLOSE(notes->of[topic]);
  }
}
