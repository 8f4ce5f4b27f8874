#include "csv/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/shell_word.h"
#include "base/utf8.h"

/* ---- Options ---- */

/* The iconv converters of rare encodings have had crashes, so an HTTP request can choose only these,
 * under any of their names. */
static const char REQUEST_ENCODINGS[] =
    "utf-8|utf-16le|utf-16be|utf-32le|utf-32be|windows-1250|windows-1251|windows-1252|windows-1253|"
    "windows-1254|windows-1255|windows-1256|windows-1257|windows-874|iso-8859-1|iso-8859-2|iso-8859-3|"
    "iso-8859-4|iso-8859-5|iso-8859-6|iso-8859-7|iso-8859-8|iso-8859-9|iso-8859-13|iso-8859-15|iso-8859-16|"
    "koi8-r|koi8-u|cp437|cp850|cp852|cp866|macintosh|cp932|euc-jp|gbk|gb18030|big5|cp949|euc-kr";

enum {
  MISSING_BYTES_MAX = 256, /* short, because each cell is compared with the `missing` list */
  LIST_BYTES_MAX = 64 * 1024,
};

bool csv_next_item(const char **list, struct slice *item) {
  if (*list == NULL) return false;
  *item = (struct slice){*list, strcspn(*list, ",")};
  *list = item->at[item->n] == ',' ? item->at + item->n + 1 : NULL;
  return true;
}

/* Sets *chosen to the position of the value among `choices`, such as "auto|comma|point". */
static bool choose(const char *choices, const char *value, unsigned *chosen, struct bytes *why) {
  const char *at = choices;
  for (unsigned i = 0; *at != '\0'; i++) {
    const size_t n = strcspn(at, "|");
    if (slice_equal_caseless((struct slice){at, n}, slice_of(value))) {
      *chosen = i;
      return true;
    }
    at += n;
    if (*at == '|') at++;
  }
  bytes_printf(why, "one of %s", choices);
  return false;
}

static bool set_line(uint64_t *line, const char *value, struct bytes *why) {
  if (slice_to_u64(slice_of(value), line) && *line > 0) return true;
  bytes_append_string(why, "a line number, starting at 1");
  return false;
}

static bool set_text(const char **text, const char *value, size_t bytes_max, struct bytes *why) {
  size_t commas = 0;
  for (const char *at = value; *at != '\0'; at++)
    if (*at == ',') commas++;
  *text = value;
  if (*value != '\0' && strlen(value) <= bytes_max && commas < CSV_COLUMNS_MAX) return true;
  bytes_printf(why, "a text of 1 to %zu bytes", bytes_max);
  if (commas >= CSV_COLUMNS_MAX) bytes_printf(why, " with at most %d items", CSV_COLUMNS_MAX);
  return false;
}

static bool set_century(uint64_t *year, const char *value, struct bytes *why) {
  if (slice_to_u64(slice_of(value), year) && *year >= CSV_CENTURY_MIN && *year <= CSV_CENTURY_MAX)
    return true;
  *year = 0;
  bytes_printf(why, "a year from %d to %d", CSV_CENTURY_MIN, CSV_CENTURY_MAX);
  return false;
}

bool csv_set_option(struct csv_options *options, const char *name, const char *value, struct bytes *why) {
  unsigned chosen = 0;
  bool is_right = false;
  if (strcmp(name, "header") == 0) return set_line(&options->header, value, why);
  if (strcmp(name, "last") == 0) return set_line(&options->last, value, why);
  if (strcmp(name, "id") == 0) {
    /* Unlike the texts below, this one may be empty: then no column has the ids. */
    options->id = value;
    return true;
  }
  if (strcmp(name, "columns") == 0) return set_text(&options->columns, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "by") == 0) return set_text(&options->by, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "text") == 0) return set_text(&options->text, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "numbers") == 0) return set_text(&options->numbers, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "skip") == 0) return set_text(&options->skip, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "rename") == 0) return set_text(&options->rename, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "times") == 0) return set_text(&options->times, value, LIST_BYTES_MAX, why);
  if (strcmp(name, "missing") == 0) return set_text(&options->missing, value, MISSING_BYTES_MAX, why);
  if (strcmp(name, "null") == 0) return set_text(&options->null, value, MISSING_BYTES_MAX, why);
  if (strcmp(name, "timezone") == 0) return set_text(&options->timezone, value, CSV_TIMEZONE_BYTES_MAX, why);
  if (strcmp(name, "century") == 0) return set_century(&options->century, value, why);
  if (strcmp(name, "encoding") == 0) {
    is_right = !options->is_request || choose(REQUEST_ENCODINGS, text_usual_encoding(value), &chosen, why);
    if (is_right) options->encoding = value;
  } else if (strcmp(name, "separator") == 0) {
    /* From here on, the position of a choice is the value of its field. */
    is_right = choose(CSV_SEPARATORS, value, &chosen, why);
    options->separator = chosen;
  } else if (strcmp(name, "decimal") == 0) {
    is_right = choose(CSV_DECIMALS, value, &chosen, why);
    options->decimal = chosen;
  } else if (strcmp(name, "exported") == 0) {
    is_right = choose("false|true", value, &chosen, why);
    options->exported = chosen;
  } else if (strcmp(name, "new-ids") == 0) {
    is_right = choose("false|true", value, &chosen, why);
    options->new_ids = chosen;
  } else if (strcmp(name, "near_keys") == 0) {
    is_right = choose(CSV_NEAR_KEYS, value, &chosen, why);
    options->near_keys = chosen;
  } else if (strcmp(name, "nulls") == 0) {
    is_right = choose(CSV_NULLS, value, &chosen, why);
    options->nulls = chosen;
  } else if (strcmp(name, "short") == 0) {
    is_right = choose(CSV_SHORTS, value, &chosen, why);
    options->short_rows = chosen;
  } else if (strcmp(name, "quotes") == 0) {
    is_right = choose(CSV_QUOTES, value, &chosen, why);
    options->quotes = chosen;
  } else if (strcmp(name, "escapes") == 0) {
    is_right = choose(CSV_ESCAPES, value, &chosen, why);
    options->escapes = chosen;
  } else if (strcmp(name, "dates") == 0) {
    is_right = choose(CSV_DATE_ORDERS, value, &chosen, why);
    options->dates = chosen;
  } else if (strcmp(name, "unix") == 0) {
    is_right = choose(CSV_UNIX_UNITS, value, &chosen, why);
    options->unix_unit = chosen;
  }
  return is_right;
}

const char *csv_list_option(const struct csv_options *options, const char *name) {
  if (strcmp(name, "text") == 0) return options->text;
  if (strcmp(name, "numbers") == 0) return options->numbers;
  if (strcmp(name, "missing") == 0) return options->missing;
  if (strcmp(name, "skip") == 0) return options->skip;
  if (strcmp(name, "rename") == 0) return options->rename;
  if (strcmp(name, "times") == 0) return options->times;
  return NULL;
}

/* ---- Text of the file in messages ---- */

struct slice csv_shorten(struct slice text) {
  if (text.n > CSV_SHOWN_BYTES)
    for (text.n = CSV_SHOWN_BYTES; text.n > 0 && ((uint8_t)text.at[text.n] & 0xC0) == 0x80;) text.n--;
  return text;
}

struct csv_shown csv_show(struct slice whole) {
  const struct slice text = csv_shorten(whole);
  struct csv_shown shown = {"“"};
  char *to = shown.text + strlen(shown.text);
  for (size_t i = 0, n; i < text.n; i += n) {
    bool is_valid;
    n = utf8_take(text.at + i, text.n - i, &is_valid);
    if (!is_valid || utf8_is_control(utf8_code_point(text.at + i, n)))
      *to++ = is_valid ? ' ' : '?';
    else
      to = mempcpy(to, text.at + i, n);
  }
  const char *end = text.n < whole.n ? "…”" : "”";
  memcpy(to, end, strlen(end) + 1);
  return shown;
}

/* ---- Questions ---- */

__attribute__((format(printf, 2, 0))) static void append(struct bytes *out, const char *format,
                                                         va_list arguments) {
  char text[512]; /* enough, because csv_show() shortens text from the file */
  vsnprintf(text, sizeof text, format, arguments);
  bytes_append_string(out, text);
}

struct csv_question *csv_ask(struct csv *csv, uint64_t line, const char *format, ...) {
  /* Questions beyond the limit go into a spare element that is never read. */
  if (csv->questions == NULL)
    csv->questions = memory_zalloc((CSV_QUESTIONS_MAX + 1) * sizeof *csv->questions);
  struct csv_question *question = &csv->questions[csv->questions_n];
  if (csv->questions_n < CSV_QUESTIONS_MAX) csv->questions_n++;
  csv_question_close(question);
  question->line = line;
  if (line > 0) bytes_printf(&question->sentence, "line %" PRIu64 " ", line);
  va_list arguments;
  va_start(arguments, format);
  append(&question->sentence, format, arguments);
  va_end(arguments);
  return question;
}

struct csv_answer *csv_offer(struct csv_question *question, const char *option, enum csv_answer_kind kind,
                             struct slice value, const char *format, ...) {
  struct csv_answer *answer = &question->answers[question->answers_n++];
  answer->option = option;
  answer->kind = kind;
  bytes_append_slice(&answer->value, value);
  va_list arguments;
  va_start(arguments, format);
  append(&answer->effect, format, arguments);
  va_end(arguments);
  return answer;
}

void csv_offer_column(const struct csv *csv, struct csv_question *question, const char *option, size_t i,
                      const char *effect) {
  struct csv_answer *answer = csv_offer(question, option, CSV_ADDS, (struct slice){0}, "%s", effect);
  csv_append_column_name(csv, i, &answer->value);
}

void csv_offer_escapes(struct csv_question *question) {
  csv_offer(question, "escapes", CSV_SETS, slice_of("backslash"),
            "a backslash escapes the next character, as MySQL and PostgreSQL's COPY write it");
}

bool csv_answer_is_flag(const struct csv_answer *answer) {
  return strcmp(answer->option, "exported") == 0 || strcmp(answer->option, "new-ids") == 0;
}

void csv_question_close(struct csv_question *question) {
  bytes_close(&question->column);
  bytes_close(&question->value);
  bytes_close(&question->sentence);
  for (size_t i = 0; i < question->answers_n; i++) {
    bytes_close(&question->answers[i].value);
    bytes_close(&question->answers[i].effect);
  }
  question->answers_n = 0;
}

void csv_question_append(const struct csv_question *question, bool is_request, struct bytes *out) {
  enum { OPTION_COLUMNS = 26 };
  bytes_append_slice(out, slice_of_bytes(&question->sentence));
  for (size_t i = 0; i < question->answers_n; i++) {
    const struct csv_answer *answer = &question->answers[i];
    const size_t begin = out->n;
    bytes_printf(out, "\n  %s%s", is_request ? "" : "--", answer->option);
    if (is_request) {
      bytes_append_string(out, "=");
      bytes_append_slice(out, slice_of_bytes(&answer->value));
    } else if (!csv_answer_is_flag(answer)) {
      bytes_append_string(out, "=");
      shell_word_append(out, slice_of_bytes(&answer->value));
    }
    bytes_printf(out, "  %*s", (int)(OPTION_COLUMNS - smaller_of(out->n - begin, OPTION_COLUMNS)), "");
    bytes_append_slice(out, slice_of_bytes(&answer->effect));
  }
}

void csv_explain(const struct csv *csv, struct bytes *out) {
  const bool is_request = csv->options.is_request;
  size_t additions = 0;
  if (csv->questions_n > 1)
    bytes_printf(out, "%s%zu questions about how to read the CSV file need an answer.\n",
                 csv->questions_n == CSV_QUESTIONS_MAX ? "at least " : "", csv->questions_n);
  for (size_t i = 0; i < csv_count_all_questions(csv); i++) {
    const struct csv_question *question = &csv->questions[i];
    bool adds = false;
    if (i > 0) bytes_append_string(out, "\n");
    csv_question_append(question, is_request, out);
    for (size_t j = 0; j < question->answers_n; j++) adds = adds || question->answers[j].kind == CSV_ADDS;
    if (adds) additions++;
  }
  const bool has_list = csv->options.text != NULL || csv->options.numbers != NULL ||
                        csv->options.missing != NULL || csv->options.skip != NULL ||
                        csv->options.rename != NULL;
  /* A command may repeat these options. */
  if (is_request && (additions > 1 || (additions == 1 && has_list)))
    bytes_append_string(out, "\n"
                             "Give each option only once; separate several values with commas.");
}
