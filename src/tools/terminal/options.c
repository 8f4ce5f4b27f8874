#include "terminal/options.h"

#include "base/address.h"
#include "base/memory.h"
#include "base/printable.h"
#include "terminal/help.h"
#include "terminal/manual.h"
#include "terminal/option_names.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
  NAME_BYTES_MAX = 40,  /* of an option */
  SHOWN_BYTES_MAX = 80, /* of a bad value in an error */
  PATH_BYTES_MAX = 4000,
  ENVIRONMENT_BYTES_MAX = sizeof "CORACLE_" + NAME_BYTES_MAX,
};

void options_hide_tokens(char *text) {
  enum { RANDOM_BYTES = 36 }; /* of base64url, behind the prefix (auth/grants.h) */
  for (char *at = text; (at = strstr(at, "cor_")) != NULL;) {
    size_t n = 0;
    at += strlen("cor_");
    while (isalnum((unsigned char)at[n]) || at[n] == '-' || at[n] == '_') n++;
    if (n != RANDOM_BYTES) continue;
    memset(at, '.', 3);
    memmove(at + 3, at + n, strlen(at + n) + 1);
  }
}

/* An error is one line, whatever bytes the value has. */
void options_show(const char *given, struct bytes *out) {
  char *value = memory_strndup(given, strlen(given));
  options_hide_tokens(value);
  size_t n = strlen(value);
  if (n == 0) bytes_append_string(out, "''");
  size_t shown_n = smaller_of(n, SHOWN_BYTES_MAX);
  while (shown_n > 0 && ((uint8_t)value[shown_n] & 0xC0) == 0x80) shown_n--; /* cuts between characters */
  printable_append_slice(out, (struct slice){value, shown_n});
  if (n > SHOWN_BYTES_MAX) bytes_append_string(out, "...");
  free(value);
}

/* heartbeat-ms: CORACLE_HEARTBEAT_MS */
static void environment_name(const struct option *option, char name[ENVIRONMENT_BYTES_MAX]) {
  char *end = stpcpy(name, "CORACLE_");
  assert(strlen(option->name) <= NAME_BYTES_MAX);
  for (const char *at = option->name; *at != '\0'; at++)
    *end++ = *at == '-' ? '_' : (char)toupper((unsigned char)*at);
  *end = '\0';
}

/* ---- Values ---- */

static const char *host_kinds(const struct option *option) {
  return option->names != 0 ? "a name or an IP address" : "an IP address";
}

/* "a number from 1 to 10000" */
static void append_allowed(struct bytes *out, const struct option *option) {
  switch (option->kind) {
  case OPTION_FLAG:
    bytes_append_string(out, "1 or 0");
    break;
  case OPTION_NUMBER:
    bytes_printf(out, "a number from %" PRIu64 " to %" PRIu64, option->min, option->max);
    break;
  case OPTION_SIZE:
    bytes_printf(out,
                 "a size from %" PRIu64 " to %" PRIu64
                 " bytes, as a whole number with an optional unit: K, M, G or T for powers of 1024, or kB, "
                 "MB, GB or TB for powers of 1000",
                 option->min, option->max);
    break;
  case OPTION_DURATION:
    bytes_append_string(out, "a duration from ");
    duration_append(out, option->min);
    bytes_append_string(out, " to ");
    duration_append(out, option->max);
    bytes_append_string(out, ", such as 90s, 30m or 24h; a number without a unit means seconds");
    break;
  case OPTION_TEXT:
  case OPTION_TEXTS:
    if (option->allowed != NULL)
      bytes_append_string(out, option->allowed);
    else
      bytes_printf(out, "%" PRIu64 " to %" PRIu64 " bytes", option->min, option->max);
    break;
  case OPTION_PATH:
    bytes_printf(out, "1 to %d bytes", PATH_BYTES_MAX);
    break;
  case OPTION_NAME:
    bytes_printf(out, "%" PRIu64 " to %" PRIu64 " letters, digits, '-', '_' and '.'", option->min,
                 option->max);
    break;
  case OPTION_ADDRESS:
    bytes_printf(out, "%s and a port from %" PRIu64 " to %" PRIu64, host_kinds(option), option->min,
                 option->max);
    bytes_printf(out, ", such as %s127.0.0.1:8000 or [::1]:8000",
                 option->names != 0 ? "a.example:8000, " : "");
    break;
  case OPTION_HOST:
    bytes_printf(out, "%s, with an optional port, such as %s192.0.2.1, [2001:db8::1] or 192.0.2.1:8001",
                 host_kinds(option), option->names != 0 ? "a.example, " : "");
    break;
  case OPTION_ADDRESSES:
    bytes_printf(out, "1 to %d %s with ports from %" PRIu64 " to %" PRIu64, (int)ADDRESS_LIST_MAX,
                 option->names != 0 ? "names or IP addresses" : "IP addresses", option->min, option->max);
    bytes_printf(out, ", such as %s192.0.2.1:8000,192.0.2.2:8000",
                 option->names != 0 ? "a.example:8000,b.example:8000 or " : "");
    break;
  case OPTION_CHOICE:
    bytes_append_string(out, "one of ");
    bytes_append_string(out, option->choices);
    break;
  }
}

/* The units are those of GNU's tools: 1K and 1KiB are 1024 bytes, and 1kB is 1000. Kubernetes writes 1Ki. */
static bool size_parse(const char *text, uint64_t *bytes) {
  static const char prefixes[] = "KMGT";
  const size_t digits_n = strspn(text, "0123456789");
  const char *unit = text + digits_n;
  if (!slice_to_u64((struct slice){text, digits_n}, bytes)) return false;
  if (*unit == '\0') return true;
  const char *prefix = strchr(prefixes, toupper((unsigned char)*unit));
  const struct slice rest = slice_of(unit + 1);
  const bool is_binary = rest.n == 0 || slice_is_caseless(rest, "i") || slice_is_caseless(rest, "ib");
  if (prefix == NULL || (!is_binary && !slice_is_caseless(rest, "b"))) return false;
  for (const char *power = prefixes; power <= prefix; power++)
    if (__builtin_mul_overflow(*bytes, is_binary ? 1024U : 1000U, bytes)) return false;
  return true;
}

static bool parse_number(enum option_kind kind, const char *text, uint64_t *number) {
  if (kind == OPTION_SIZE) return size_parse(text, number);
  if (kind == OPTION_DURATION) return duration_parse(text, number);
  return slice_to_u64(slice_of(text), number);
}

/* Reads an address, or a name where the option takes names; a name becomes its key in `names`. `why` may get
 * the reason for a refusal, to stand behind the value. */
static bool store_address(const struct option *option, const char *text, struct host_names *names,
                          struct address *field, struct bytes *why) {
  struct address address;
  const char *fault = NULL;
  if (strchr(text, '%') != NULL) {
    bytes_append_string(
        why, " has an IPv6 scope (%...), which other nodes cannot use: give an address without a scope");
    return false;
  }
  if (address_parse(text, &address) != 0) {
    if (option->names == 0) return false;
    if (host_name_parse(text, names, &address, &fault) != 0) {
      if (fault == NULL) return false;
      bytes_printf(why, " %s; allowed: ", fault);
      append_allowed(why, option);
      return false;
    }
  }
  if (address.port < option->min || address.port > option->max) return false;
  *field = address;
  return true;
}

/* Reads a list with commas. An error names the one address that is wrong, not the whole list. */
static bool store_addresses(const struct option *option, const char *text, struct host_names *names,
                            struct address_list *field, struct bytes *why) {
  struct address_list list = {0};
  for (const char *at = text;; at++) {
    struct address address;
    const size_t n = strcspn(at, ",");
    if (list.n == ADDRESS_LIST_MAX) {
      bytes_printf(why, " has more than %d addresses", (int)ADDRESS_LIST_MAX);
      return false;
    }
    char *one = memory_strndup(at, n);
    const bool is_parsed = store_address(option, one, names, &address, why);
    if (!is_parsed || address_list_has(&list, &address)) {
      struct bytes what = {0};
      bytes_append_string(&what, ": ");
      options_show(one, &what);
      if (is_parsed)
        bytes_append_string(&what, " is listed twice");
      else if (why->n == 0)
        bytes_printf(&what, " is not %s with a port from %" PRIu64 " to %" PRIu64, host_kinds(option),
                     option->min, option->max);
      bytes_append(&what, why->data, why->n);
      bytes_close(why);
      *why = what;
      free(one);
      return false;
    }
    free(one);
    list.at[list.n++] = address;
    at += n;
    if (*at == '\0') break;
  }
  *field = list;
  return true;
}

/* Reads a value into its field. False: the value is not allowed. `why` may get the reason, which then follows
 * the value in the error. */
static bool store_value(const struct option *option, const char *text, void *field, struct bytes *why) {
  const struct slice value = slice_of(text);
  struct host_names *names = (struct host_names *)((char *)field - option->offset + option->names);
  switch (option->kind) {
  case OPTION_FLAG:
    *(bool *)field = slice_is(value, "1") || slice_is_caseless(value, "true");
    return *(bool *)field || slice_is(value, "0") || slice_is_caseless(value, "false");
  case OPTION_NUMBER:
  case OPTION_SIZE:
  case OPTION_DURATION: {
    uint64_t number;
    if (!parse_number(option->kind, text, &number) || number < option->min || number > option->max)
      return false;
    *(uint64_t *)field = number;
    return true;
  }
  case OPTION_PATH:
    *(const char **)field = text;
    return value.n >= 1 && value.n <= PATH_BYTES_MAX;
  case OPTION_TEXT:
  case OPTION_NAME:
    *(const char **)field = text;
    for (size_t i = 0; option->kind == OPTION_NAME && i < value.n; i++)
      if (!isalnum((unsigned char)text[i]) && strchr("-_.", text[i]) == NULL) return false;
    return value.n >= option->min && value.n <= option->max;
  case OPTION_TEXTS: {
    struct option_arguments *texts = field;
    if (texts->n == OPTION_ARGUMENTS_MAX) {
      bytes_printf(why, " is one too many: the option can be given %d times", OPTION_ARGUMENTS_MAX);
      return false;
    }
    texts->at[texts->n++] = text;
    return value.n > 0;
  }
  case OPTION_ADDRESS:
    return store_address(option, text, names, field, why);
  case OPTION_HOST: {
    /* A name without a colon has no port, so only the second attempt can succeed. */
    const bool is_bare_name = option->names != 0 && strchr(text, ':') == NULL;
    if (!is_bare_name && store_address(option, text, names, field, why)) return true;
    if (why->n > 0) return false;
    struct bytes with_port = {0};
    bytes_printf(&with_port, "%s:0", text);
    const bool is_stored = store_address(option, bytes_text(&with_port), names, field, why);
    bytes_close(&with_port);
    return is_stored;
  }
  case OPTION_ADDRESSES:
    return store_addresses(option, text, names, field, why);
  case OPTION_CHOICE: {
    unsigned index = 0;
    for (const char *choice = option->choices;; index++) {
      const size_t n = strcspn(choice, "|");
      if (slice_equal((struct slice){choice, n}, value)) break;
      if (choice[n] == '\0') return false;
      choice += n + 1;
    }
    *(unsigned *)field = index; /* GCC and Clang make an unsigned of an enum without negative constants */
    return true;
  }
  }
  return false;
}

const char *options_refuse_fraction(const void *field) {
  return *(const uint64_t *)field % SECOND_MS == 0 ? NULL : "is not a whole number of seconds";
}

/* Stores a value that the user has given, on the command line or in `variable` (else NULL). False: `error`
 * says what is wrong with it. */
static bool options_set(struct option_name name, const char *value, const char *variable, void *values,
                        struct bytes *error) {
  const struct option *option = name.option;
  void *field = (char *)values + option->offset;
  struct bytes why = {0};
  const bool is_parsed = store_value(option, value, field, &why);
  const char *refused = is_parsed && option->refuse != NULL ? option->refuse(field) : NULL;
  if (is_parsed && refused == NULL) return true;

  if (variable != NULL)
    bytes_printf(error, "%s=", variable);
  else
    bytes_printf(error, "--%s ", name.text);
  options_show(value, error);
  if (is_parsed) {
    bytes_printf(error, " %s", refused);
  } else if (why.n > 0) {
    bytes_append(error, why.data, why.n);
  } else {
    bytes_append_string(error, " is not ");
    append_allowed(error, option);
  }
  bytes_close(&why);
  return false;
}

/* ---- The command line ---- */

/* The value is not shown, since it may be a secret that was meant for a file. */
static void unknown_option(const struct option_command *command, struct slice name, const char *argument,
                           struct bytes *error) {
  char *shown = memory_strndup(argument, strcspn(argument, "="));
  bytes_append_string(error, "unknown option ");
  options_show(shown, error);
  free(shown);
  bytes_append_string(error, "; ");
  option_names_append_advice(command, name, error);
}

/* Takes the first word of a command that has actions. */
static bool take_action(const struct option_command *command, const char *word, void *values,
                        struct bytes *error) {
  for (size_t i = 0; i < command->actions_n; i++)
    if (strcmp(command->actions[i].name, word) == 0) {
      *(size_t *)((char *)values + command->action_offset) = i;
      return true;
    }
  options_show(word, error);
  for (size_t i = 0; i < command->actions_n; i++)
    bytes_printf(error, "%s%s",
                 i == 0                       ? " is not one of "
                 : i + 1 < command->actions_n ? ", "
                                              : " and ",
                 command->actions[i].name);
  return false;
}

/* Takes what is not an option as the command's argument, once. False: `error` says why not. */
static bool take_argument(const struct option_command *command, const char *argument, void *values,
                          struct bytes *error) {
  const bool is_dash = command->takes_dash && strcmp(argument, "-") == 0;
  if (command->argument != NULL && *argument != '\0' && (*argument != '-' || is_dash)) {
    const char **field = (const char **)((char *)values + command->argument_offset);
    if (*field == NULL) {
      *field = argument;
      return true;
    }
  }
  bytes_append_string(error, "unexpected argument ");
  options_show(argument, error);
  bytes_append_string(error, "; options are written --NAME VALUE");
  return false;
}

/* Adds an argument of a command that takes several. */
static bool add_argument(const struct option_command *command, const char *argument,
                         struct option_arguments *arguments, struct bytes *error) {
  if (*argument != '\0' && arguments->n < command->arguments_max) {
    arguments->at[arguments->n++] = argument;
    return true;
  }
  bytes_append_string(error, *argument == '\0' ? "empty argument " : "unexpected argument ");
  options_show(argument, error);
  bytes_printf(error, "; usage: coracle %s", command->name);
  options_words(command, error);
  return false;
}

/* Returns the list with one more value. Like argv, it stays for the rest of the process. */
static const char *extend_list(size_t option_index, const char *list, const char *value) {
  static struct bytes lists[OPTIONS_MAX];
  struct bytes longer = {0};
  bytes_printf(&longer, "%s,%s", list, value);
  bytes_close(&lists[option_index]);
  lists[option_index] = longer;
  return bytes_text(&lists[option_index]);
}

/* Reads the option at argv[*at] and moves *at behind it and its value. `given` has, for each row of the
 * table, the name by which it was given, or all zero. */
static bool read_option(const struct option_command *command, int argc, char **argv, int *at,
                        struct option_name *given, void *values, struct bytes *error) {
  const char *argument = argv[(*at)++];
  const size_t dashes = argument[1] == '-' ? 2 : 1;
  const struct slice typed = {argument + dashes, strcspn(argument + dashes, "=")};
  const struct option_name name = option_names_find(command, typed);
  const struct option *option = name.option;
  if (option == NULL || dashes != 2) {
    unknown_option(command, typed, argument, error);
    return false;
  }

  const struct option_name earlier = given[option - command->options];
  const bool is_repeated = earlier.option != NULL;
  if (is_repeated && option->kind != OPTION_TEXTS && !option->is_list && !option->last_counts) {
    if (strcmp(earlier.text, name.text) == 0)
      bytes_printf(error, "--%s is given twice", name.text);
    else
      bytes_printf(error, "--%s and --%s set the same option, so give only one", earlier.text, name.text);
    return false;
  }
  given[option - command->options] = name;

  const char *value = typed.at[typed.n] == '=' ? typed.at + typed.n + 1 : NULL;
  if (option->kind == OPTION_FLAG || name.implied_value != NULL) {
    if (value != NULL) {
      bytes_printf(error, "--%s takes no value", name.text);
      return false;
    }
    value = name.implied_value != NULL ? name.implied_value : "1";
  }
  /* A value that begins with two dashes must be written with '='. Otherwise they begin the next option. */
  if (value == NULL && *at < argc && strncmp(argv[*at], "--", 2) != 0) value = argv[(*at)++];
  if (value == NULL) {
    bytes_printf(error, "--%s needs a value: ", name.text);
    append_allowed(error, option);
    return false;
  }
  if (is_repeated && option->is_list && *value != '\0')
    value = extend_list((size_t)(option - command->options),
                        *(const char **)((char *)values + option->offset), value);
  return options_set(name, value, NULL, values, error);
}

bool options_asks_for_help(const char *argument) {
  return strcmp(argument, "--help") == 0 || strcmp(argument, "-h") == 0;
}

enum options_outcome options_parse(const struct option_command *command, int argc, char **argv, void *values,
                                   struct bytes *error) {
  struct option_name given[OPTIONS_MAX] = {0};
  bool awaits_action = command->actions != NULL;
  assert(command->options_n <= OPTIONS_MAX);
  bytes_printf(error, "coracle %s: ", command->name);
  for (size_t i = 0; i < command->options_n; i++) {
    const struct option *option = &command->options[i];
    struct bytes why = {0};
    if (option->initial == NULL) continue;
    const bool is_valid = store_value(option, option->initial, (char *)values + option->offset, &why);
    assert(is_valid && "a table's default must be within its own range");
    (void)is_valid;
  }

  struct option_arguments *arguments =
      command->arguments_max > 0 ? (void *)((char *)values + command->argument_offset) : NULL;
  for (int at = 1; at < argc;) {
    const char *argument = argv[at];
    if (arguments != NULL && strcmp(argument, "--") == 0) {
      if (command->runs_program) arguments->program = argv + at + 1;
      while (!command->runs_program && ++at < argc)
        if (!add_argument(command, argv[at], arguments, error)) return OPTIONS_BAD;
      break;
    }
    if (options_asks_for_help(argument)) {
      error->n = 0;
      return OPTIONS_HELP;
    }
    if (argument[0] == '-' && argument[1] != '\0') {
      if (!read_option(command, argc, argv, &at, given, values, error)) return OPTIONS_BAD;
    } else if (arguments != NULL && !awaits_action) {
      if (!add_argument(command, argv[at++], arguments, error)) return OPTIONS_BAD;
    } else {
      if (!(awaits_action ? take_action : take_argument)(command, argument, values, error))
        return OPTIONS_BAD;
      awaits_action = false;
      at++;
    }
  }
  if (arguments == NULL && command->argument != NULL && command->argument[0] != '[' &&
      *(const char *const *)((const char *)values + command->argument_offset) == NULL) {
    bytes_printf(error, "%s is missing; see 'coracle %s --help'", command->argument, command->name);
    return OPTIONS_BAD;
  }

  for (size_t i = 0; i < command->options_n; i++) {
    const struct option *option = &command->options[i];
    char variable[ENVIRONMENT_BYTES_MAX];
    environment_name(option, variable);
    const char *value = getenv(variable);
    if (option->has_no_variable || given[i].option != NULL) continue;
    if (value == NULL || *value == '\0') continue; /* an empty variable counts as not set */
    const struct option_name name = {.text = option->name, .option = option};
    if (!options_set(name, value, variable, values, error)) return OPTIONS_BAD;
  }
  if (command->check != NULL && !command->check(values, error)) return OPTIONS_BAD;
  error->n = 0;
  return OPTIONS_OK;
}

void options_read_choice(const struct option_command *command, const char *name, int argc, char **argv,
                         void *values) {
  const size_t name_n = strlen(name);
  char variable[ENVIRONMENT_BYTES_MAX];
  struct bytes why = {0};
  const struct option *option = command->options;
  while (strcmp(option->name, name) != 0) option++;
  environment_name(option, variable);
  const char *value = getenv(variable);
  for (int at = 1; at < argc; at++) {
    if (strncmp(argv[at], "--", 2) != 0 || strncmp(argv[at] + 2, name, name_n) != 0) continue;
    const char *rest = argv[at] + 2 + name_n;
    if (*rest == '=') value = rest + 1;
    if (*rest == '\0' && at + 1 < argc) value = argv[at + 1];
  }
  assert(option->kind == OPTION_CHOICE);
  if (value != NULL) (void)store_value(option, value, (char *)values + option->offset, &why);
}

/* ---- Misspelled variables ---- */

/* Kubernetes tells each container of the services of its namespace: for one called "coracle" by
 * CORACLE_SERVICE_HOST, CORACLE_SERVICE_PORT_HTTP, CORACLE_PORT=tcp://..., CORACLE_PORT_8001_TCP_ADDR.
 * Docker's links have variables like the last two. */
static bool tells_of_service(const char *name, const char *value) {
  const size_t n = strlen(name);
  if (strstr(name, "_SERVICE_HOST") != NULL || strstr(name, "_SERVICE_PORT") != NULL) return true;
  if (n > 5 && strcmp(name + n - 5, "_PORT") == 0 && strstr(value, "://") != NULL) return true;
  for (const char *port = name; (port = strstr(port, "_PORT_")) != NULL; port++)
    if (isdigit((unsigned char)port[strlen("_PORT_")])) return true;
  return false;
}

/* Whether one name is the beginning or the end of the other, or both begin with the same word: "data-path"
 * may stand for "data-dir", and "dir" too. */
static bool shares_word(const char *word, const char *option) {
  const size_t word_n = strlen(word), option_n = strlen(option), first_n = strcspn(option, "-");
  if (strncmp(word, option, first_n) == 0 && word[first_n] == '-') return true;
  return word_n >= 3 && option_n > word_n && option[option_n - word_n - 1] == '-' &&
         strcmp(option + option_n - word_n, word) == 0;
}

/* Finds the option that a variable may stand for; NULL: none. */
static const struct option *find_meant(const struct option_command *command, const char *variable,
                                       size_t variable_n, const char *const *others) {
  static const char *const prefixes[] = {"coracle"};
  const char *words[OPTIONS_MAX];
  char word[ENVIRONMENT_BYTES_MAX + 1];
  if (variable_n >= sizeof word || tolower((unsigned char)variable[0]) != 'c') return NULL;
  for (size_t i = 0; i <= variable_n; i++)
    word[i] = i == variable_n ? '\0' : variable[i] == '_' ? '-' : (char)tolower((unsigned char)variable[i]);
  char *rest = strchr(word, '-');
  if (rest == NULL) return NULL;
  *rest++ = '\0';
  if (nearest_word(word, prefixes, 1) == NULL) return NULL;

  const bool has_prefix = strcmp(word, prefixes[0]) == 0;
  for (; *others != NULL; others++)
    if (strcmp(*others, rest) == 0) return NULL;
  for (size_t i = 0; i < command->options_n; i++) words[i] = command->options[i].name;
  /* The names that other servers have for the option. */
  static const char *const synonyms[][2] = {{"port", "http"}, {"listen", "http"},  {"bind", "http"},
                                            {"host", "http"}, {"address", "http"}, {"volume", "data-dir"}};
  const char *given = rest;
  for (size_t i = 0; has_prefix && i < sizeof synonyms / sizeof *synonyms; i++)
    if (strcmp(rest, synonyms[i][0]) == 0) given = synonyms[i][1];
  for (size_t i = 0; given != rest && i < command->options_n; i++)
    if (strcmp(words[i], given) == 0) return &command->options[i];
  const char *nearest = has_prefix ? nearest_word(rest, words, command->options_n) : NULL;
  for (size_t i = 0; i < command->options_n; i++)
    if (nearest != NULL ? words[i] == nearest
                        : strcmp(words[i], rest) == 0 || (has_prefix && shares_word(rest, words[i])))
      return &command->options[i];
  return NULL;
}

void options_find_misspelled(const struct option_command *command, const char *const *others,
                             struct bytes *out) {
  for (char **at = environ; *at != NULL; at++) {
    const size_t n = strcspn(*at, "=");
    const struct option *meant = find_meant(command, *at, n, others);
    char right[ENVIRONMENT_BYTES_MAX], *given = memory_strndup(*at, n);
    if (meant != NULL) environment_name(meant, right);
    if (meant != NULL && strcmp(given, right) != 0 && !tells_of_service(given, *at + n)) {
      bytes_append_string(out, "the variable ");
      options_show(given, out);
      bytes_printf(out, " is not a known setting: did you mean %s?", right);
      bytes_append(out, "", 1);
    }
    free(given);
  }
}

int options_read(const struct option_command *command, int argc, char **argv, void *values) {
  struct bytes text = {0};
  int status = OPTIONS_GO_ON;
  if (argc == 2 && manual_is_asked(argv[1])) {
    manual_print_options(argv[1], command);
    return 0;
  }
  const bool wants_full_help = argc == 2 && strcmp(argv[1], HELP_FULL_ARGUMENT) == 0;
  switch (wants_full_help ? OPTIONS_HELP : options_parse(command, argc, argv, values, &text)) {
  case OPTIONS_OK:
    break;
  case OPTIONS_HELP:
    if (wants_full_help)
      help_append_full(command, &text);
    else
      help_append_short(command, &text);
    fwrite(text.data, 1, text.n, stdout);
    status = 0;
    break;
  case OPTIONS_BAD:
    if (command->report != NULL)
      command->report(argc, argv, bytes_text(&text) + strlen("coracle : ") + strlen(command->name));
    else
      fprintf(stderr, "%s\n", bytes_text(&text));
    status = 2;
    break;
  }
  bytes_close(&text);
  return status;
}

/* ---- Help ---- */

/* The help leaves out limits that no ordinary value reaches. The error for such a value still names them. */
static bool has_notable_limits(const struct option *option) {
  if (option->kind == OPTION_TEXT) return option->allowed != NULL || option->max < PATH_BYTES_MAX;
  if (option->kind == OPTION_NUMBER) return option->min > 1 || option->max < INT64_MAX;
  return option->kind != OPTION_FLAG && option->kind != OPTION_CHOICE && option->kind != OPTION_PATH;
}

void options_describe(const struct option_command *command, const struct option *option, struct bytes *text) {
  char variable[ENVIRONMENT_BYTES_MAX];
  bytes_append_string(text, option->help);
  if (option->is_list) bytes_append_string(text, " May be repeated.");
  const char *initial = option->initial != NULL ? option->initial : option->initial_help;
  if (initial != NULL) bytes_printf(text, " Default: %s.", initial);
  if (has_notable_limits(option)) {
    bytes_append_string(text, " Allowed: ");
    append_allowed(text, option);
    bytes_append(text, ".", 1);
  }
  environment_name(option, variable);
  if (!option->has_no_variable) bytes_printf(text, " Environment: %s.", variable);

  const struct option_names names = option_names_of(command);
  for (size_t i = 0; i < names.n; i++)
    if (names.at[i].option == option && names.at[i].alias_help != NULL)
      bytes_printf(text, " %s", names.at[i].alias_help);
}

void options_words(const struct option_command *command, struct bytes *out) {
  for (size_t i = 0; i < command->actions_n; i++)
    bytes_printf(out, "%s%s", i == 0 ? " [" : "|", command->actions[i].name);
  if (command->actions_n > 0) bytes_append_string(out, "]");
  if (command->argument != NULL) bytes_printf(out, " %s", command->argument);
}
