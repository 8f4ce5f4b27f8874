#include "terminal/option_names.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

static const struct option *find_in_table(const struct option_command *command, const char *name) {
  for (size_t i = 0; i < command->options_n; i++)
    if (strcmp(command->options[i].name, name) == 0) return &command->options[i];
  return NULL;
}

/* ---- Aliases ---- */

/* --tables is no alias of --collections: a token's --collections takes patterns, and grants access. */
static const struct alias {
  const char *name, *option, *implied_value, *help;
} ALIASES[OPTION_ALIASES_N] = {
    {"collections", "tables", NULL, "--collections is another name for --tables."},
    {"json", "output", "json", "--json is short for --output json."},
};

struct option_names option_names_of(const struct option_command *command) {
  struct option_names names = {0};
  assert(command->options_n <= OPTIONS_MAX);
  for (size_t i = 0; i < command->options_n; i++) {
    const struct option *option = &command->options[i];
    names.at[names.n++] = (struct option_name){.text = option->name, .option = option};
  }

  for (size_t i = 0; i < OPTION_ALIASES_N; i++) {
    const struct alias *alias = &ALIASES[i];
    const struct option *option = find_in_table(command, alias->option);
    if (option == NULL || find_in_table(command, alias->name) != NULL) continue;
    names.at[names.n++] = (struct option_name){alias->name, option, alias->implied_value, alias->help};
  }
  return names;
}

struct option_name option_names_find(const struct option_command *command, struct slice text) {
  const struct option_names names = option_names_of(command);
  for (size_t i = 0; i < names.n; i++)
    if (slice_is(text, names.at[i].text)) return names.at[i];
  return (struct option_name){0};
}

const char *option_name_value(struct option_name name) {
  if (name.implied_value != NULL || name.option->kind == OPTION_FLAG) return NULL;
  return name.option->kind == OPTION_CHOICE ? name.option->choices : name.option->value;
}

/* ---- Guesses ---- */

/* The names that other programs have for their options. A row applies to the commands that have its option,
 * and the first such row wins. The rows come before the search for a typo, which would send --port to --sort,
 * and --token to --tokens. */
static const struct {
  const char *names; /* separated by spaces */
  const char *option;
  const char *advice;
} GUESSES[] = {
    /* Running a node */
    {"port p host bind bind_ip listen address addr", "http",
     "--http takes the address with its port, as in --http 127.0.0.1:8002. Nodes on one host form one "
     "cluster, unless their --election addresses differ"},
    {"dir data datadir dbpath path D", "data-dir", "--data-dir PATH names the node's data directory"},
    {"join cluster initial-cluster replicaof replSet seeds", "peers",
     "nodes on one host find each other without an option. On several hosts, --peers lists the --election "
     "addresses of all nodes, as in 'coracle serve --help', or 'coracle setup' arranges everything"},
    {"memory in-memory dev test", "temporary",
     "--temporary runs a node for tests, which keeps nothing on disk"},
    {"v verbose debug", "log-level", "--log-level debug logs the most, and --log-requests logs each request"},
    {"config conf c f", "log-level",
     "a node reads no file of options, but each option has a variable, such as CORACLE_DATA_DIR"},
    {"daemon daemonize fork detach", "log-level",
     "a node stays in the foreground; 'coracle setup' runs it as a service"},

    /* Connecting */
    {"host port p H url uri endpoint endpoints server address addr", "node",
     "--node takes a node's host and port, as in --node 127.0.0.1:8001"},
    {"token", "tokens", "a command reads its token from CORACLE_TOKEN. --tokens saves the cluster's tokens"},
    {"token user username password pass auth U W", "node",
     "a command reads its token from CORACLE_TOKEN, or from the file in CORACLE_TOKEN_FILE"},
    {"db database dbname", "node", "a cluster is one database, so --node alone chooses it"},
    {"cacert cafile", "ca", "--ca FILE names the certificate authority"},

    /* Choosing documents */
    {"table into c", "collection",
     "--collection NAME names the collection to import into. --tables chooses tables of a SQLite database"},
    {"table tables", "collections", "--collections limits a token to some collections"},
    {"filter query", "where", "--where takes a filter, as in --where status:eq=open"},
    {"order order-by orderby sort-by", "sort",
     "--sort price orders by a field, and --sort -price in reverse"},
    {"select columns projection", "fields", "--fields chooses the fields, as in --fields id,name"},
    {"group-by groupby", "group", "--group FIELD counts the documents for each value of a field"},
    {"offset skip page", "group",
     "this command has no offset, but 'coracle list COLLECTION --limit 25 --json | tail -n +6' skips 5 "
     "documents and prints 20"},
    {"count count-only", "group", "'coracle count' counts documents"},
    {"prefix", "with-revision",
     "'coracle list COLLECTION id:prefix=TEXT' lists the documents whose ids begin with TEXT"},
    {"change revisions", "revert-repeated", "a change's number needs no option, as in 'coracle undo 42'"},

    /* Writing and printing */
    {"ttl ex expire", "expires-in", "--expires-in sets the time to live, as in --expires-in 30m"},
    {"ttl", "wait", "--seconds sets the lock's time to live"},
    {"force", "overwrite", "--overwrite replaces the file if it exists"},
    {"y force", "yes", "--yes skips the question, but overrides no check"},
    {"csv", "format", "--format csv exports CSV"},
    {"csv format", "param", "--output csv prints CSV, and --output also takes text or json"},
    {"csv", "group", "'coracle export COLLECTION --format csv' prints CSV"},
    {"o out", "file", "--file FILE names the file to write"},
    {"o out file archive", "tokens", "the file needs no option, as in 'coracle backup shop.ndjson'"},
    {"file", "collection", "the file needs no option, as in 'coracle import customers.csv'"},
    {"format type csv jsonArray", "collection", "an import recognises the file's format by itself"},
    {"format write-out", "output", "--output takes text or json"},
    {"output format", "json", "--json prints JSON"},
};

static bool list_has_word(const char *list, const char *word) {
  for (const char *at = list; *at != '\0'; at += strspn(at, " ")) {
    const struct slice one = {at, strcspn(at, " ")};
    if (slice_is(one, word)) return true;
    at += one.n;
  }
  return false;
}

static const char *find_advice_for_guess(const struct option_command *command, const char *word) {
  for (size_t i = 0; i < sizeof GUESSES / sizeof *GUESSES; i++)
    if (list_has_word(GUESSES[i].names, word) && find_in_table(command, GUESSES[i].option) != NULL)
      return GUESSES[i].advice;
  return NULL;
}

/* An alias is proposed only if no name of the table is near. */
static const char *find_nearest_name(const struct option_command *command, const char *word) {
  const struct option_names names = option_names_of(command);
  const char *texts[OPTIONS_MAX + OPTION_ALIASES_N];
  for (size_t i = 0; i < names.n; i++) texts[i] = names.at[i].text;
  const char *nearest = nearest_word(word, texts, command->options_n);
  return nearest != NULL ? nearest : nearest_word(word, texts, names.n);
}

void option_names_append_advice(const struct option_command *command, struct slice text, struct bytes *out) {
  char *word = memory_strndup(text.at, text.n);
  /* A right name is unknown if it has only one dash, as in -json. */
  const char *right = option_names_find(command, text).text;
  const char *advice = right == NULL ? find_advice_for_guess(command, word) : NULL;
  const char *nearest = right == NULL ? find_nearest_name(command, word) : right;
  free(word);

  if (advice != NULL)
    bytes_append_string(out, advice);
  else if (nearest != NULL)
    bytes_printf(out, "did you mean --%s?", nearest);
  else
    bytes_printf(out, "'coracle %s --help' lists the options", command->name);
}
