#include "terminal/help.h"

#include "terminal/option_names.h"

#include <assert.h>

enum {
  COLUMNS = 80,
  ROW_INDENT = 2,
  PARAGRAPH_INDENT = 6, /* of the text on an option or an action, in the full help */
  MEANING_COLUMN = 26,  /* where the second column of a table begins */
};

/* ---- Layout ---- */

/* Appends the text word by word, in lines that begin at the column `indent`. The first line already has
 * `column` characters. */
static void append_wrapped(struct bytes *out, struct slice text, size_t column, size_t indent) {
  for (size_t at = 0; at < text.n;) {
    size_t word_n = 0;
    while (at + word_n < text.n && text.at[at + word_n] != ' ') word_n++;
    if (column > indent && column + 1 + word_n > COLUMNS) {
      bytes_append_string(out, "\n");
      column = 0;
    }

    const size_t spaces_n = column > indent ? 1 : indent - column;
    bytes_printf(out, "%*s%.*s", (int)spaces_n, "", (int)word_n, text.at + at);
    column += spaces_n + word_n;

    at += word_n;
    while (at < text.n && text.at[at] == ' ') at++;
  }
  bytes_append_string(out, "\n");
}

static void append_paragraph(struct bytes *out, const char *text, size_t indent) {
  append_wrapped(out, slice_of(text), 0, indent);
}

/* Appends a row of a table with two columns. A name that is too wide gets a line of its own. */
static void append_row(struct bytes *out, const char *name, struct slice meaning) {
  size_t column = ROW_INDENT + strlen(name);
  bytes_printf(out, "%*s%s", ROW_INDENT, "", name);
  if (column + 2 > MEANING_COLUMN) {
    bytes_append_string(out, "\n");
    column = 0;
  }
  append_wrapped(out, meaning, column, MEANING_COLUMN);
}

/* ---- Parts of both texts ---- */

static void append_usage(const struct option_command *command, struct bytes *out) {
  static const char any_options[] = " [--OPTION VALUE]...";
  const size_t line_start = out->n;
  bytes_printf(out, "usage: coracle %s", command->name);
  if (!command->runs_program) options_words(command, out);
  if (out->n - line_start + strlen(any_options) > COLUMNS) bytes_printf(out, "\n%*s", PARAGRAPH_INDENT, "");
  if (command->options_n > 0) bytes_append_string(out, any_options);
  if (command->runs_program) options_words(command, out);
  bytes_append_string(out, "\n");
}

void help_append_examples(const struct command_help *help, int indent, struct bytes *out) {
  for (const struct help_example *example = help->examples; example->command != NULL; example++) {
    bytes_printf(out, "%*s# %s\n", indent, "", example->remark);
    for (const char *line = example->command; *line != '\0'; line += strspn(line, "\n")) {
      const size_t line_n = strcspn(line, "\n");
      bytes_printf(out, "%*s%.*s\n", indent, "", (int)line_n, line);
      line += line_n;
    }
  }
}

static void append_examples(const struct option_command *command, struct bytes *out) {
  bytes_append_string(out, "\nExamples:\n");
  help_append_examples(command->help, ROW_INDENT, out);
}

static void append_terms(const struct option_command *command, struct bytes *out) {
  if (command->terms == NULL) return;
  bytes_printf(out, "\n%s:\n", command->terms_title);
  for (const struct option_term *term = command->terms; term->name != NULL; term++)
    append_row(out, term->name, slice_of(term->meaning));
}

/* "add NAME --may PERMISSION" */
static void append_action_syntax(const struct option_action *action, struct bytes *out) {
  bytes_printf(out, "%s%s%s", action->name, action->rest[0] != '\0' ? " " : "", action->rest);
}

/* "--sort FIELD,..." */
static void append_option_syntax(struct option_name name, struct bytes *out) {
  const char *value = option_name_value(name);
  bytes_printf(out, "--%s", name.text);
  if (value != NULL) bytes_printf(out, " %s", value);
}

/* ---- The short help ---- */

static void append_short_actions(const struct option_command *command, struct bytes *out) {
  if (command->actions_n > 0) bytes_append_string(out, "\nActions:\n");
  for (size_t i = 0; i < command->actions_n; i++) {
    const char *help = command->actions[i].help, *first_stop = strstr(help, ". ");
    const struct slice first_sentence = {help,
                                         first_stop != NULL ? (size_t)(first_stop + 1 - help) : strlen(help)};
    struct bytes syntax = {0};
    append_action_syntax(&command->actions[i], &syntax);
    append_row(out, bytes_text(&syntax), first_sentence);
    bytes_close(&syntax);
  }
}

static void append_common_options(const struct option_command *command, struct bytes *out) {
  const struct option_term *common = command->help->common;
  if (common->name != NULL) bytes_append_string(out, "\nOptions:\n");
  for (; common->name != NULL; common++) {
    const struct option_name name = option_names_find(command, slice_of(common->name));
    assert(name.option != NULL && "a common option must be in the command's table");
    struct bytes syntax = {0};
    append_option_syntax(name, &syntax);
    append_row(out, bytes_text(&syntax), slice_of(common->meaning));
    bytes_close(&syntax);
  }
}

static bool is_common(const struct command_help *help, const char *name) {
  for (const struct option_term *common = help->common; common->name != NULL; common++)
    if (strcmp(common->name, name) == 0) return true;
  return false;
}

static void append_other_options(const struct option_command *command, struct bytes *out) {
  const struct option_names names = option_names_of(command);
  struct bytes list = {0};
  for (size_t i = 0; i < names.n; i++)
    if (!is_common(command->help, names.at[i].text))
      bytes_printf(&list, "%s--%s", list.n > 0 ? ", " : "", names.at[i].text);

  if (list.n > 0) {
    bytes_append_string(out, "\nOther options:\n");
    append_paragraph(out, bytes_text(&list), ROW_INDENT);
  }
  bytes_close(&list);
}

void help_append_short(const struct option_command *command, struct bytes *out) {
  assert(command->help != NULL && "each of the program's commands has examples");
  const char *about = command->help->about;
  append_usage(command, out);
  bytes_append_string(out, "\n");
  append_paragraph(out, about != NULL ? about : command->summary, 0);

  append_examples(command, out);
  append_terms(command, out);
  append_short_actions(command, out);
  append_common_options(command, out);
  append_other_options(command, out);
  bytes_printf(out, "\n'coracle help %s' has the full text.\n", command->name);
}

/* ---- The full help ---- */

void help_append_full(const struct option_command *command, struct bytes *out) {
  append_usage(command, out);
  if (command->help != NULL) append_examples(command, out);
  bytes_append_string(out, "\n");
  append_paragraph(out, command->summary, 0);
  append_terms(command, out);

  if (command->actions_n > 0) bytes_append_string(out, "\nActions:\n");
  for (size_t i = 0; i < command->actions_n; i++) {
    bytes_printf(out, "\n%*s", ROW_INDENT, "");
    append_action_syntax(&command->actions[i], out);
    bytes_append_string(out, "\n");
    append_paragraph(out, command->actions[i].help, PARAGRAPH_INDENT);
  }

  bytes_append_string(out, "\nOptions:\n");
  for (size_t i = 0; i < command->options_n; i++) {
    const struct option *option = &command->options[i];
    struct bytes text = {0};
    bytes_printf(out, "\n%*s", ROW_INDENT, "");
    append_option_syntax((struct option_name){.text = option->name, .option = option}, out);
    bytes_append_string(out, "\n");
    options_describe(command, option, &text);
    append_paragraph(out, bytes_text(&text), PARAGRAPH_INDENT);
    bytes_close(&text);
  }
  bytes_printf(out, "\n%*s--help\n", ROW_INDENT, "");
  append_paragraph(out, "Print a short help. -h does the same.", PARAGRAPH_INDENT);

  for (size_t i = 0; command->notes != NULL && command->notes[i] != NULL; i++) {
    bytes_append_string(out, i == 0 ? "\nNotes:\n\n" : "\n");
    append_paragraph(out, command->notes[i], ROW_INDENT);
  }
}
