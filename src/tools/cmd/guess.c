#include "cmd/guess.h"

#include <ctype.h>
#include <strings.h>

enum {
  ABBREVIATION_LETTERS_MIN = 3,
  MISTYPED_LETTERS_MIN = 5, /* one other letter turns a shorter word into a different word: load, lead */
};

static const char HOW_TO_CONNECT[] = "each command takes a node's address in --node or CORACLE_NODE, as in "
                                     "'coracle list --node 127.0.0.1:8001'";

/* The names that other programs have for their commands. A harmless word is never sent to a command that
 * destroys data: "compact" does not lead to forget. */
static const struct {
  const char *words; /* separated by spaces */
  const char *advice;
} hints[] = {
    /* Documents */
    {"set replace upsert write hset", "'coracle put' creates or replaces a document"},
    {"insert post new insertOne", "'coracle add' adds a document, which also creates its collection"},
    {"create",
     "'coracle add' adds a document, which also creates its collection. 'coracle schema' declares a "
     "table, and 'coracle index' an index"},
    {"update edit merge incr increment updateOne updateMany", "'coracle patch' changes a part of a document"},
    {"read cat fetch exists hget hgetall", "'coracle get' prints a document"},
    {"show", "'coracle list' lists the collections, and 'coracle get' prints a document"},
    {"ls find findOne query search scan keys doc docs documents",
     "'coracle list' lists collections, and finds documents"},
    {"aggregate group sum", "'coracle list COLLECTION --group FIELD' counts by a field, and --sum adds up"},
    {"rm deleteOne deleteMany", "'coracle delete' deletes a document, or with --where all that match"},
    {"expire ttl lease setex", "'coracle put' and 'coracle patch' take a time to live in --expires-in"},
    {"unlock release", "'coracle lock' releases its lock when its command ends"},
    {"tail follow subscribe changes listen monitor", "'coracle watch' prints changes as they happen"},

    /* SQL and shells */
    {"select psql sqlite sqlite3",
     "'coracle sql' answers a SELECT, and 'coracle export --file copy.db' makes a database for SQLite"},
    {"shell repl cli client mongosh",
     "Coracle has no shell of its own: run commands such as 'coracle list', or open the console at "
     "http://127.0.0.1:8001/"},
    {"console ui gui web dashboard",
     "each node serves the console: open its address in a browser, such as http://127.0.0.1:8001/"},
    {"begin commit txn transaction multi",
     "transactions need a client library or HTTP; the command line has none"},
    {"rollback revert", "'coracle undo' lists the last changes, and takes one back by its number"},

    /* Collections */
    {"tables table collections collection dbsize dt \\dt .tables", "'coracle list' lists the collections"},
    {"databases dbs use \\l .databases",
     "a cluster is one database, and 'coracle list' lists its collections"},
    {"describe desc columns \\d .schema", "'coracle schema COLLECTION' prints a collection's schema, and "
                                          "--propose derives one from its documents"},
    {"alter migrate",
     "'coracle schema' changes one table, and 'coracle declarations' applies a file of many"},
    {"truncate clear flushdb flushall", "'coracle drop' deletes all documents of a collection"},
    {"indexes indices createIndex \\di .indexes", "'coracle index' lists the indexes, and adds one"},
    {"explain", "'coracle list COLLECTION --explain' shows a query's plan"},
    {"dump save bgsave snapshot .dump .backup",
     "'coracle backup' saves all collections, and 'coracle export' one"},
    {"load .import .restore",
     "'coracle import' stores the documents of a file, and 'coracle restore' those of a backup"},
    {"copy \\copy", "'coracle import' reads a file into a collection, and 'coracle export' writes one"},

    /* The cluster */
    {"start run up init", "'coracle serve' runs a node"},
    {"join",
     "'coracle serve' runs a node, which joins those of its host. In a query, 'coracle list' takes --join"},
    {"stop shutdown", "a node stops at Ctrl-C or SIGTERM"},
    {"health info ping leader nodes cluster endpoint",
     "'coracle status' shows the nodes, their leader and their health"},
    {"move-leader failover stepdown", "'coracle lead' transfers leadership"},
    {"user users role auth acl grant revoke login",
     "'coracle token' manages tokens and their permissions, and commands read theirs from CORACLE_TOKEN"},
    {"compact compaction defrag vacuum", "nodes compact their log and their memory by themselves"},
    {"connect remote localhost", HOW_TO_CONNECT},
    {"-v -version", "'coracle version' prints the version"},
};

static const char *find_hint(const char *word) {
  /* A whole statement may be one argument: "SELECT * FROM orders". */
  const size_t first_n = strcspn(word, " ");
  for (size_t i = 0; i < sizeof hints / sizeof *hints; i++) {
    for (const char *at = hints[i].words; *at != '\0'; at += strspn(at, " ")) {
      const size_t n = strcspn(at, " ");
      if (n == first_n && strncasecmp(at, word, n) == 0) return hints[i].advice;
      at += n;
    }
  }

  if (word[0] == '-')
    return "the command comes before its options, as in 'coracle list --node 127.0.0.1:8001'";
  const bool looks_like_address = strchr(word, ':') != NULL || isdigit((unsigned char)word[0]);
  return looks_like_address ? HOW_TO_CONNECT : NULL;
}

/* A typo has two letters swapped, or one left out, added or mistyped. A new first letter makes a new word. */
static bool is_typo(const char *word, const char *command) {
  size_t same = 0;
  while (word[same] != '\0' && strncasecmp(word + same, command + same, 1) == 0) same++;
  const char *typed = word + same, *right = command + same;
  if (*typed == '\0') return same >= ABBREVIATION_LETTERS_MIN;
  if (*right == '\0') return typed[1] == '\0';
  if (typed[0] == right[1] && typed[1] == right[0] && strcmp(typed + 2, right + 2) == 0) return true;
  if (same == 0) return false;
  return strcmp(typed, right + 1) == 0 || strcmp(typed + 1, right) == 0 ||
         (strlen(command) >= MISTYPED_LETTERS_MIN && strcmp(typed + 1, right + 1) == 0);
}

void guess_append_advice(const char *word, const char *const *commands, size_t n, struct bytes *out) {
  const char *hint = find_hint(word), *meant = NULL;
  size_t meant_n = 0;
  for (size_t i = 0; i < n; i++) {
    if (!is_typo(word, commands[i])) continue;
    meant = commands[i];
    meant_n++;
  }
  if (hint == NULL && meant_n == 1)
    bytes_printf(out, "did you mean %s?", meant);
  else
    bytes_append_string(out, hint != NULL ? hint : "see 'coracle help'");
}
