/* Goal: the plan of a ranked search never changes its answer. Method: two nodes get the same documents and
 * writes. One has indexes on fields, and a search index of several segments with removed documents. The other
 * has only a search index, which it builds again now and then. Both answer the same random searches, page by
 * page, while writes go on between the slices. Searches for plain words are also compared with `q`, which
 * needs no index.
 *
 * CORACLE_TEST_SEEDS=N runs the seeds from 1 to N. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "base/random.h"
#include "churn.h"
#include "store/search.h"
#include "switches.h"

#define DECLARATION "{\"fields\":{\"title\":3,\"notes\":1},\"language\":\"english\"}"
#define PICK(w, from) (from)[below(w, sizeof(from) / sizeof *(from))]

enum { SEEDS = SEEDS_TO_RUN(2), DOCUMENTS = 2400, SEARCHES = 400, PAGES_MAX = 3, REBUILD_EVERY = 100 };
enum { PLAIN, INDEXED, NODES };

enum way {
  LOCATED_FIRST, /* the filter's documents have narrowed the candidates */
  LOCATED_LATER,
  INTERSECTED,
  INTERSECTED_TWO,
  SAVED_TEXTS,
  WALKED,
  WALKED_WITH_COUNT,
  WALKED_WITH_PHRASE,
  WALK_ABANDONED,
  WAYS
};
static size_t ways_taken[WAYS];

struct world {
  uint64_t seed;
  struct random random;
  struct client readers[NODES];
  struct churn churn;
};

/* Earlier words are more common. None is a part of another, except for those with one stem. */
static const char *const words[] = {"the",  "of",   "boat", "red",  "wood", "boats",
                                    "sail", "keel", "bow",  "mast", "helm"};
enum { WORDS = sizeof words / sizeof *words };

static size_t below(struct world *w, size_t limit) {
  return (size_t)random_below(&w->random, limit);
}

static bool one_in(struct world *w, size_t n) {
  return below(w, n) == 0;
}

static const char *pick_word(struct world *w) {
  return words[below(w, 1 + below(w, 1 + below(w, WORDS)))];
}

static struct store *store_of(struct world *w, size_t node) {
  return (struct store *)(uintptr_t)replica_store(w->readers[node].replica);
}

/* ---- Writes ---- */

static void write_both(struct world *w, enum command_type type, size_t number, struct slice body) {
  char id[24];
  snprintf(id, sizeof id, "d%zu", number);
  const struct command command = {
      .type = type, .collection = slice_of("items"), .id = slice_of(id), .body = body};
  for (size_t i = 0; i < NODES; i++) fake_replica_write(w->readers[i].replica, &command);
}

/* The word "early" comes only with a small n, so a walk from the other end meets it late. */
static void put_document(struct world *w, size_t number) {
  static const char *const kinds[] = {"\"a\"", "\"a\"", "\"b\"", "\"b\"", "\"c\"", "null", "7", "[\"a\"]"};
  const size_t n = below(w, 1000);
  struct bytes body = {0};
  bytes_printf(&body, "{\"id\":\"d%zu\",\"owner\":%zu,\"kind\":%s,", number, below(w, 1 + below(w, 150)),
               PICK(w, kinds));
  if (!one_in(w, 20)) bytes_printf(&body, "\"n\":%zu%s,", n, one_in(w, 9) ? ".00000000000000000000001" : "");
  bytes_printf(&body, "\"name\":\"%0*d\",\"tags\":[", one_in(w, 4) ? 200 : 1, (int)below(w, 4));
  for (size_t i = below(w, one_in(w, 100) ? 50 : 4); i > 0; i--) bytes_printf(&body, "%zu,", below(w, 40));
  bytes_printf(&body, "40],\"title\":\"%s", n < 150 ? "early" : "");
  for (size_t i = below(w, 4); i > 0; i--) bytes_printf(&body, " %s", pick_word(w));
  bytes_append_string(&body, "\",\"notes\":[\"");
  for (size_t i = below(w, 9); i > 0; i--)
    bytes_printf(&body, "%s%s", pick_word(w), one_in(w, 5) ? "\",\"" : " ");
  bytes_append_string(&body, "\"]}");
  write_both(w, COMMAND_PUT, number, slice_of_bytes(&body));
  bytes_close(&body);
}

static void write_document(struct world *w) {
  if (one_in(w, 4))
    write_both(w, COMMAND_DELETE, below(w, DOCUMENTS), (struct slice){0});
  else
    put_document(w, below(w, DOCUMENTS));
}

static void finish_indexing(struct world *w) {
  for (size_t i = 0; i < NODES; i++) {
    while (store_build_indexes_step(store_of(w, i), DOCUMENTS) > 0) continue;
    while (store_has_search_work(store_of(w, i))) store_search_step(store_of(w, i), DOCUMENTS);
  }
}

static void change_indexes(struct world *w, enum command_type type) {
  static const char *const indexes[] = {"n", "owner", "kind,n", "name", "tags"};
  for (size_t i = 0; i < NODES; i++) {
    for (size_t k = 0; k < sizeof indexes / sizeof *indexes; k++) {
      const struct command command = {
          .type = type, .collection = slice_of(i == PLAIN ? "others" : "items"), .id = slice_of(indexes[k])};
      fake_replica_write(w->readers[i].replica, &command);
    }
  }
}

static void renumber_documents(struct world *w) {
  change_indexes(w, COMMAND_REMOVE_INDEX);
  finish_indexing(w);
  change_indexes(w, COMMAND_DECLARE_INDEX);
  finish_indexing(w);
}

/* The other node repeats its declaration, so that both have the same revisions. */
static void rebuild_plain_search(struct world *w) {
  for (size_t i = 0; i < NODES; i++) {
    const char *const declarations[] = {i == PLAIN ? "{\"fields\":{\"none\":1}}" : DECLARATION, DECLARATION};
    for (size_t k = 0; k < 2; k++)
      fake_replica_write(w->readers[i].replica, &(struct command){.type = COMMAND_DECLARE_SEARCH,
                                                                  .collection = slice_of("items"),
                                                                  .body = slice_of(declarations[k])});
  }
  finish_indexing(w);
}

/* ---- Searches ---- */

static void add_match(struct world *w, struct bytes *target) {
  static const char *const modes[] = {"all", "all", "any", "typing"};
  const char *mode = PICK(w, modes);
  bytes_printf(target, "&words=%s&match=", mode);
  if (one_in(w, 4)) bytes_append_string(target, "early+");
  if (one_in(w, 4)) bytes_printf(target, "%%22%s+%s%%22+", pick_word(w), pick_word(w));
  if (target->data[target->n - 1] == '=' || one_in(w, 3)) bytes_printf(target, "%s+", pick_word(w));
  if (one_in(w, 3)) bytes_printf(target, "%.*s", mode[0] == 't' ? 2 : 9, PICK(w, words));
}

static void add_filter(struct world *w, struct bytes *target) {
  static const char *const fixed[] = {
      "kind:eq=a",       "kind:ne=a",     "kind:in=b,c",    "name:eq=1",
      "name:gt=%220%22", "name:lt=00001", "n:exists=false", "id:in=d1,d2,d30,d400,d2000",
      "id:prefix=d11",   "q=oa"};
  const size_t n = below(w, 1000), few = below(w, 40);
  switch (below(w, 8)) {
  case 0:
  case 1:
    bytes_printf(target, "&owner:eq=%zu", n % 150);
    break;
  case 2:
    bytes_printf(target, "&n:gt=%zu&n:lte=%zu", n, n + (one_in(w, 2) ? few : 20 * few));
    break;
  case 3:
    bytes_printf(target, "&tags:containsAny=%zu,%zu", few, n % 41);
    break;
  case 4:
    bytes_printf(target, "&filter={%%22$or%%22:[{%%22owner%%22:%zu},{%%22n%%22:{%%22lt%%22:%zu}}]}", n % 150,
                 few * few / 2);
    break;
  default:
    bytes_printf(target, "&%s", PICK(w, fixed));
  }
}

static void add_filters(struct world *w, struct bytes *target) {
  for (size_t i = below(w, 3); i > 0; i--) {
    const size_t before = target->n;
    add_filter(w, target);
    if (i > 1 && strchr("fq", target->data[before + 1]) != NULL) break; /* these may be given only once */
  }
}

static void assert_same_answers(struct world *w, const char *request) {
  static const char *const names[] = {"X-Total-Count", "Link"};
  struct client *plain = &w->readers[PLAIN], *indexed = &w->readers[INDEXED];
  if (plain->status != 200 || indexed->status != 200 || strcmp(plain->body, indexed->body) != 0)
    fail_msg("seed %" PRIu64 ": %s\nplain: %.400s\nindexed: %.400s", w->seed, request, plain->body,
             indexed->body);
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    const char *value = header(plain, names[i]);
    char *copy = value != NULL ? strdup(value) : NULL;
    assert_header(indexed, names[i], copy);
    free(copy);
  }
}

/* The writes come after both nodes have taken their views, and the search index follows them. */
static void compare_answers(struct world *w, const char *target, const char *headers) {
  assert_same_under_switches(&w->readers[INDEXED], "GET", target, headers, NULL);
  w->readers[PLAIN].budget = w->readers[INDEXED].budget = one_in(w, 2) ? 1 + below(w, 2000) : 0;
  for (size_t i = 0; i < NODES; i++) {
    ask_begin(&w->readers[i], "GET", target, headers, (struct slice){0});
    while (w->readers[i].slices == 0 && ask_on(&w->readers[i])) continue;
  }
  for (size_t i = one_in(w, 2) ? below(w, 20) : 0; i > 0 && ask_on(&w->readers[INDEXED]); i--) continue;
  for (size_t i = below(w, one_in(w, 10) ? 40 : 2); i > 0; i--) write_document(w);
  if (one_in(w, 20))
    churn_indexes(&w->churn, &w->random, w->readers[INDEXED].replica, w->readers[PLAIN].replica);
  if (one_in(w, 30)) renumber_documents(w);
  finish_indexing(w);
  w->readers[PLAIN].budget = 0;
  for (size_t i = 0; i < NODES; i++) {
    while (ask_on(&w->readers[i])) continue;
    ask_end(&w->readers[i]);
  }
  assert_same_answers(w, target);
}

static uint64_t number_after(const char *plan, const char *name) {
  const char *at = strstr(plan, name);
  return at != NULL ? strtoull(at + strlen(name), NULL, 10) : 0;
}

static void count_ways(struct world *w, const char *target) {
  struct bytes explained = {0};
  bytes_printf(&explained, "%s&explain=true", target);
  for (size_t i = 0; i < NODES; i++) ask(&w->readers[i], "GET", bytes_text(&explained), NULL, NULL);
  const char *plain = w->readers[PLAIN].body, *plan = w->readers[INDEXED].body;
  const uint64_t texts = number_after(plan, "\"texts_examined\":"),
                 keys = number_after(plan, "\"keys_examined\":");
  if (strstr(plan, "\"page\":{\"method\":\"walk\"") != NULL) {
    ways_taken[WALKED]++;
    ways_taken[WALKED_WITH_COUNT] += strstr(plan, "\"count\":null") == NULL;
    ways_taken[WALKED_WITH_PHRASE] += texts > 0;
  } else if (strstr(plan, "\"abandoned\":null") == NULL) {
    ways_taken[WALK_ABANDONED]++;
  } else if (keys > 0) {
    const bool is_first = number_after(plan, "\"candidates\":") < number_after(plain, "\"candidates\":");
    const char *indexes = strstr(plan, "\"intersected\":[");
    if (indexes == NULL)
      ways_taken[is_first ? LOCATED_FIRST : LOCATED_LATER]++;
    else
      ways_taken[strstr(indexes, "\",\"") != NULL && strstr(indexes, "\",\"") < strchr(indexes, ']')
                     ? INTERSECTED_TWO
                     : INTERSECTED]++;
    ways_taken[SAVED_TEXTS] += 10 * texts < number_after(plain, "\"texts_examined\":");
  }
  bytes_close(&explained);
}

static void compare_pages(struct world *w, struct bytes *target) {
  static const char *const orders[] = {"n", "-n", "-n", "kind,-n", "name", "-owner,n", "-id"};
  bytes_printf(target, "&limit=%zu", 1 + below(w, one_in(w, 6) ? 100 : 8));
  if (one_in(w, 2)) bytes_append_string(target, "&count=false");
  if (one_in(w, 6)) bytes_printf(target, "&offset=%zu", below(w, 30));
  if (one_in(w, 4)) bytes_append_string(target, "&with=score");
  if (one_in(w, 2)) bytes_printf(target, "&sort=%s", PICK(w, orders));
  count_ways(w, bytes_text(target));
  for (size_t page = below(w, PAGES_MAX); page < PAGES_MAX && target->n > 0; page++) {
    compare_answers(w, bytes_text(target), NULL);
    const char *link = header(&w->readers[INDEXED], "Link");
    target->n = 0;
    if (link != NULL) bytes_append(target, link + 1, strcspn(link, ">") - 1);
  }
}

/* Only POST /v1/reads shows a list's etag, and counts without a page. */
static void compare_etags(struct world *w) {
  char body[512];
  const char *word = pick_word(w);
  snprintf(body, sizeof body,
           "{\"reads\":[{\"path\":\"items\",\"match\":\"%s\",\"limit\":3,\"sort\":\"-n\"},"
           "{\"path\":\"items\",\"match\":\"%s\",\"limit\":0,\"filter\":{\"owner\":%zu}},"
           "{\"path\":\"items\",\"match\":\"%s\",\"limit\":0,\"filter\":{\"n\":{\"gt\":%zu}}}]}",
           word, word, below(w, 150), word, below(w, 1000));
  assert_same_under_switches(&w->readers[INDEXED], "POST", "/v1/reads", JSON, body);
  for (size_t i = 0; i < NODES; i++) ask(&w->readers[i], "POST", "/v1/reads", JSON, body);
  assert_same_answers(w, body);
  assert_non_null(strstr(w->readers[INDEXED].body, "\"etag\""));
}

static void compare_with_parts_of_words(struct world *w) {
  static const char *const parts[] = {"the", "of", "boat", "keel", "helm", "early"};
  const char *first = PICK(w, parts), *second = PICK(w, parts);
  char target[128];
  for (size_t i = 0; i < NODES; i++) {
    snprintf(target, sizeof target, ITEMS "?fields=id&sort=id&limit=1000&%s=%s+%s",
             i == PLAIN ? "q" : "match", first, second);
    ask(&w->readers[i], "GET", target, NULL, NULL);
  }
  assert_string_equal(w->readers[PLAIN].body, w->readers[INDEXED].body);
  const uint64_t count = strtoull(header(&w->readers[PLAIN], "X-Total-Count"), NULL, 10);
  assert_int_equal(strtoull(header(&w->readers[INDEXED], "X-Total-Count"), NULL, 10), count);
}

static void compare_search(struct world *w) {
  struct bytes target = {0};
  bytes_append_string(&target, ITEMS "?consistency=stale");
  add_match(w, &target);
  add_filters(w, &target);
  if (one_in(w, 8)) {
    bytes_append_string(&target, "&group=kind&sum=n");
    compare_answers(w, bytes_text(&target), NULL);
  } else if (one_in(w, 12)) {
    bytes_append_string(&target, one_in(w, 2) ? "&fields=id" : "&fields=id&sort=-n&limit=20");
    compare_answers(w, bytes_text(&target), "Accept: text/csv\r\n");
  } else {
    bytes_append_string(&target, "&fields=id");
    compare_pages(w, &target);
  }
  bytes_close(&target);
}

/* ---- The tests ---- */

static void open_world(struct world *w) {
  for (size_t i = 0; i < NODES; i++) {
    client_open(&w->readers[i], LEADER, API_REDIRECT);
    api_disable_plans(w->readers[i].api, NO_ADVICE);
  }
  change_indexes(w, COMMAND_DECLARE_INDEX);
  rebuild_plain_search(w);
  /* A search ends the open segment, and segments of such different sizes are not merged. */
  for (size_t number = 0; number < DOCUMENTS; number++) {
    put_document(w, number);
    if (number == DOCUMENTS * 7 / 10 || number == DOCUMENTS * 19 / 20)
      ask(&w->readers[INDEXED], "GET", ITEMS "?match=a", NULL, NULL);
  }
  finish_indexing(w);
}

TEST(no_plan_changes_the_answer_of_a_search) {
  const char *wanted = getenv("CORACLE_TEST_SEEDS");
  const uint64_t seeds = wanted != NULL ? strtoull(wanted, NULL, 10) : SEEDS;
  for (uint64_t seed = 1; seed <= seeds; seed++) {
    struct world w = {.seed = seed, .random = {seed}};
    open_world(&w);
    for (size_t i = 1; i <= SEARCHES; i++) {
      if (i % REBUILD_EVERY == 0) rebuild_plain_search(&w);
      if (one_in(&w, 20)) compare_etags(&w);
      if (one_in(&w, 20)) compare_with_parts_of_words(&w);
      compare_search(&w);
    }
    for (size_t i = 0; i < NODES; i++) client_close(&w.readers[i]);
  }
  for (size_t way = 0; way < WAYS; way++)
    if (ways_taken[way] == 0) fail_msg("no search has taken way %zu", way);
}

/* Writes each document again with another text, so that the search index has none of the view's records. */
static void rewrite_documents(struct world *w) {
  for (size_t number = 0; number < DOCUMENTS; number++) put_document(w, number);
  finish_indexing(w);
}

TEST(an_old_view_finds_documents_that_have_moved_or_have_new_numbers) {
  static const struct {
    const char *parameters, *plan;
    void (*disturb)(struct world *);
  } cases[] = {{"match=the&n:gt=200", "\"intersected\":[", renumber_documents},
               {"match=the&owner:eq=3", "\"method\":\"search\",\"index\":\"owner\"", rewrite_documents},
               {"match=the&sort=-n", "\"abandoned\":{\"method\":\"walk\"", rewrite_documents}};
  struct world w = {.random = {1}};
  open_world(&w);
  for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
    const bool explains = i % 2 == 1;
    char target[128];
    snprintf(target, sizeof target, ITEMS "?%s&limit=9&explain=%s", cases[i / 2].parameters,
             explains ? "true" : "false");
    struct client *c = &w.readers[INDEXED];
    ask(&w.readers[PLAIN], "GET", target, NULL, NULL);
    c->budget = 1;
    ask_begin(c, "GET", target, NULL, (struct slice){0});
    while (c->slices == 0) assert_true(ask_on(c));
    cases[i / 2].disturb(&w);
    while (ask_on(c)) continue;
    ask_end(c);
    if (explains)
      assert_non_null(strstr(c->body, cases[i / 2].plan));
    else
      assert_same_answers(&w, target);
  }
  for (size_t i = 0; i < NODES; i++) client_close(&w.readers[i]);
}
