/* Goal: whatever a table has in its texts, a page shows exactly that, and no roff request comes of it; and
 * words are one a line. Method: a table of texts that roff and shells would take for their own. */
#include "terminal/manual.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

struct values {
  unsigned mode;
  bool quick;
  const char *argument;
};

static const struct option table[] = {
    {.name = "mode",
     .kind = OPTION_CHOICE,
     .offset = offsetof(struct values, mode),
     .choices = "a|b",
     .help = ".so /etc/passwd 'quoted' `run` \\fBbold ~ ^. See --quick-now."},
    {.name = "quick-now",
     .kind = OPTION_FLAG,
     .offset = offsetof(struct values, quick),
     .help = "One\ttab,\nnone such. And $(more)."},
};

static const struct option_command command = {
    .name = "try",
    .summary = "'tis a trial. .TH too",
    .options = table,
    .options_n = sizeof table / sizeof *table,
    .argument = "FILE",
    .argument_offset = offsetof(struct values, argument),
};

static void check_has(struct bytes *text, const char *wanted) {
  bytes_append(text, "", 1);
  text->n--;
  if (strstr((const char *)text->data, wanted) == NULL)
    fail_msg("there is no '%s' in:\n%s", wanted, (const char *)text->data);
}

TEST(test_a_page_has_no_requests_of_its_texts) {
  struct bytes page = {0};
  manual_command_head(&(struct manual_command){"try", "it's - a try"}, &page);
  manual_page(&command, &page);
  check_has(&page, "coracle\\-try \\- it\\(aqs \\- a try\n");
  check_has(&page, "\n\\(aqtis a trial.");
  check_has(&page, "\n\\&.so /etc/passwd \\(aqquoted\\(aq \\(garun\\(ga \\efBbold \\(ti \\(ha.\n");
  check_has(&page, "See \\fB\\-\\-quick\\-now\\fR");
  check_has(&page, "\\fBCORACLE_QUICK_NOW\\fR");
  const char *const requests[] = {".TH ", ".SH ", ".TP\n", ".nh\n"};
  for (const char *line = (const char *)page.data; line != NULL; line = strchr(line, '\n')) {
    line += *line == '\n';
    bool known = *line != '.' && *line != '\'';
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
      known = known || strncmp(line, requests[i], strlen(requests[i])) == 0;
    if (!known) fail_msg("a request: %s", line);
  }
  bytes_close(&page);
}

TEST(test_words_are_one_a_line) {
  struct bytes words = {0};
  manual_words(&command, &words);
  bytes_append(&words, "", 1);
  assert_string_equal((const char *)words.data, "--mode\ta|b\t.so /etc/passwd 'quoted' `run` \\fBbold ~ ^\n"
                                                "--quick-now\t-\tOne tab, none such\n"
                                                "--help\t-\tDescribe the command and its options\n"
                                                "-\tFILE\t'tis a trial\n");
  bytes_close(&words);
}

TEST(test_a_word_before_the_argument) {
  const struct option_command secret = {
      .name = "secret", .summary = "Makes one.", .argument = "generate [PATH]"};
  struct bytes words = {0};
  manual_words(&secret, &words);
  check_has(&words, "\ngenerate\t[PATH]\tMakes one\n");
  bytes_close(&words);
}

TEST(test_actions) {
  static const struct option_action actions[] = {{"list", "", "Shows all. Really."},
                                                 {"add", "NAME --may X", "Adds one."}};
  const struct option_command token = {
      .name = "token", .summary = "Says.", .actions = actions, .actions_n = 2, .argument = "[NAME]"};
  struct bytes words = {0}, page = {0};
  manual_words(&token, &words);
  bytes_append(&words, "", 1);
  assert_string_equal((const char *)words.data, "--help\t-\tDescribe the command and its options\n"
                                                "list\t-\tShows all\nadd\t-\tAdds one\n");
  manual_page(&token, &page);
  check_has(&page, "\n\\fBcoracle token\\fR \\fI[list|add] [NAME]\\fR\n");
  check_has(&page,
            "\n.TP\n\\fBlist\\fR\nShows all.\nReally.\n.TP\n\\fBadd\\fR NAME \\-\\-may X\nAdds one.\n");
  bytes_close(&words);
  bytes_close(&page);
}
