/* Goal: a search gives the matches and BM25 scores of its view, whatever happens before and meanwhile.
 * Method: random writes, drops, restarts, moves and shortages of memory come between the slices of several
 * searches. A model computes each result from lists of words, and a newly built index must give the very same
 * scores. */
#include "base/random.h"
#include "search_case.h"
#include "store/account.h"
#include "store/defragment.h"

#include <math.h>

#define DECLARATION "{\"fields\":{\"title\":3,\"body\":1,\"notes.*.text\":2},\"language\":\"english\"}"
enum { FIELDS = 3, FIELD_WORDS_MAX = 6, QUERY_WORDS = 3, SEARCHES = 3 };
static const double weights[FIELDS] = {3, 1, 2};

static const struct {
  const char *written, *folded, *stem;
} vocabulary[] = {{"boat", "boat", "boat"},
                  {"Boats", "boats", "boat"},
                  {"row", "row", "row"},
                  {"rowing", "rowing", "row"},
                  {"rowan", "rowan", "rowan"},
                  {"café", "cafe", "cafe"},
                  {"boathook", "boathook", "boathook"},
                  {"CAFE", "cafe", "cafe"},
                  {"the", "the", "the"},
                  {"7", "7", "7"}};
enum { VOCABULARY = sizeof vocabulary / sizeof *vocabulary };

struct document {
  bool exists;
  size_t lengths[FIELDS], words[FIELDS][FIELD_WORDS_MAX];
};

struct query {
  enum match_mode mode;
  size_t n, words[QUERY_WORDS];
  bool has_phrase; /* of the first two words */
};

struct scene {
  uint64_t seed;
  struct random random;
  struct store *store;
  struct document documents[SCORED_DOCUMENTS];
  struct running_search searches[SEARCHES], of_new_index[SEARCHES];
  size_t compared_n;
};

static size_t below(struct scene *s, size_t limit) {
  return (size_t)random_below(&s->random, limit);
}

/* ---- The model ---- */

static bool have_same_stem(size_t a, size_t b) {
  return strcmp(vocabulary[a].stem, vocabulary[b].stem) == 0;
}

static bool have_same_form(size_t a, size_t b) {
  return strcmp(vocabulary[a].folded, vocabulary[b].folded) == 0;
}

static double frequency_of_like(const struct document *d, bool (*is_like)(size_t, size_t), size_t word,
                                const double *averages) {
  double sum = 0;
  for (size_t f = 0; f < FIELDS; f++)
    for (size_t i = 0; i < d->lengths[f]; i++)
      if (is_like(d->words[f][i], word))
        sum += weights[f] / (0.25 + 0.75 * (double)d->lengths[f] / averages[f]);
  return sum;
}

static double frequency_of(const struct document *d, const struct query *q, size_t i,
                           const double *averages) {
  const char *typed = vocabulary[q->words[i]].folded;
  double most = frequency_of_like(d, have_same_stem, q->words[i], averages);
  if (q->mode != MATCH_TYPING || i + 1 < q->n || (q->has_phrase && i < 2)) return most;
  for (size_t word = 0; word < VOCABULARY; word++)
    if (strncmp(vocabulary[word].folded, typed, strlen(typed)) == 0)
      most = fmax(most, frequency_of_like(d, have_same_form, word, averages));
  return most;
}

static bool has_phrase(const struct document *d, const struct query *q) {
  for (size_t f = 0; f < FIELDS; f++)
    for (size_t i = 1; i < d->lengths[f]; i++)
      if (have_same_stem(d->words[f][i - 1], q->words[0]) && have_same_stem(d->words[f][i], q->words[1]))
        return true;
  return false;
}

static bool is_in_field_of_length(const struct document *d, size_t word, size_t length) {
  for (size_t f = 0; f < FIELDS; f++)
    for (size_t i = 0; i < d->lengths[f]; i++)
      if (d->lengths[f] == length && have_same_form(d->words[f][i], word)) return true;
  return false;
}

static void compare_with_model(const struct scene *s, const struct query *q, const float *scores) {
  const struct document *all = s->documents, *end = all + SCORED_DOCUMENTS;
  double documents = 0, averages[FIELDS] = {0}, with[QUERY_WORDS] = {0};
  for (size_t f = 0; f < FIELDS; f++) {
    double texts = 0;
    for (const struct document *d = all; d < end; d++) {
      averages[f] += (double)d->lengths[f];
      texts += d->lengths[f] > 0;
    }
    averages[f] /= fmax(texts, 1);
  }
  for (const struct document *d = all; d < end; d++) {
    documents += d->exists;
    for (size_t i = 0; i < q->n; i++) with[i] += frequency_of(d, q, i, averages) > 0;
  }
  for (const struct document *d = all; d < end; d++) {
    double score = 0;
    size_t met = 0, whole = 0;
    for (size_t i = 0; i < q->n; i++) {
      const double frequency = frequency_of(d, q, i, averages);
      const double typed = frequency_of_like(d, have_same_form, q->words[i], averages);
      const double share = q->mode == MATCH_ANY ? 0.15 : 0.5;
      score += log(1 + (documents - with[i] + 0.5) / (with[i] + 0.5)) *
               ((1 - share) * frequency / (frequency + 1.2) + share * typed / (typed + 1.2));
      whole += is_in_field_of_length(d, q->words[i], q->n);
      met += q->has_phrase && i < 2 ? has_phrase(d, q) : frequency > 0;
    }
    if (whole == q->n) score *= 1.5;
    if (met < (q->mode == MATCH_ANY ? 1 : q->n)) score = 0;
    if (fabs(score - scores[d - all]) > 1e-5 * score)
      fail_msg("seed %d: document %td has the score %f, not %f", (int)s->seed, d - all, scores[d - all],
               score);
  }
}

/* ---- Events ---- */

static void write_random_document(struct scene *s) {
  static const char *const before[FIELDS] = {"\"title\":\"", "\",\"body\":\"",
                                             "\",\"notes\":[{\"by\":\"row\"},{\"text\":\""};
  const size_t number = below(s, 1 + below(s, SCORED_DOCUMENTS)), kind = below(s, 5);
  struct document *d = &s->documents[number];
  if (kind == 0) {
    *d = (struct document){0};
    write_document(s->store, number, NULL);
    return;
  }
  struct bytes body = {0};
  bytes_printf(&body, "{\"n\":%zu,", below(s, 200));
  for (size_t f = 0; f < FIELDS; f++) {
    const bool changes = kind > 1 && below(s, 2) == 0;
    if (changes) d->lengths[f] = below(s, FIELD_WORDS_MAX + 1);
    bytes_append_string(&body, before[f]);
    for (size_t i = 0; i < d->lengths[f]; i++) {
      if (changes) d->words[f][i] = below(s, 1 + below(s, VOCABULARY));
      bytes_printf(&body, "%s ", vocabulary[d->words[f][i]].written);
    }
  }
  bytes_append_string(&body, "\"}]}");
  d->exists = true;
  write_document(s->store, number, bytes_text(&body));
  bytes_close(&body);
}

static struct store *load_snapshot_of(const struct store *store) {
  struct bytes image = encode_store(store);
  struct store *loaded = decode_whole(&image);
  bytes_close(&image);
  return loaded;
}

static void start_random_search(struct scene *s, size_t slot) {
  struct query q = {.mode = (enum match_mode)below(s, 3)};
  struct bytes text = {0};
  q.n = 1 + below(s, QUERY_WORDS);
  q.has_phrase = q.n > 1 && below(s, 2) == 0;
  if (q.has_phrase) bytes_append_string(&text, "\"");
  for (size_t i = 0; i < q.n; i++) {
    q.words[i] = below(s, VOCABULARY);
    bytes_printf(&text, "%s%c", vocabulary[q.words[i]].written, q.has_phrase && i == 1 ? '"' : ' ');
  }
  start_search(&s->searches[slot], s->store, bytes_text(&text), q.mode);

  struct store *other = load_snapshot_of(s->store);
  finish_indexing(other);
  start_search(&s->of_new_index[slot], other, bytes_text(&text), q.mode);
  assert_true(continue_search(&s->of_new_index[slot], SIZE_MAX));
  compare_with_model(s, &q, s->of_new_index[slot].scores);
  store_free(other);
  bytes_close(&text);
}

static void advance_random_search(struct scene *s) {
  const size_t slot = below(s, SEARCHES);
  struct running_search *search = &s->searches[slot];
  if (search->view == NULL) {
    if (status_of(s->store).state == SEARCH_READY && below(s, 4) == 0) start_random_search(s, slot);
    return;
  }
  for (size_t slices = below(s, 400); slices > 0; slices--) {
    if (!continue_search(search, 1)) continue;
    for (size_t i = 0; i < SCORED_DOCUMENTS; i++)
      if (search->scores[i] != s->of_new_index[slot].scores[i])
        fail_msg("seed %d: a new index gives document %zu another score", (int)s->seed, i);
    s->compared_n += search->matches_n > 0;
    return;
  }
  if (below(s, 40) == 0) stop_search(search); /* its client has gone */
}

static void disturb(struct scene *s) {
  const size_t kind = below(s, 4);
  if (kind == 0) {
    write_command(s->store, drop_command("c"));
    store_step(s->store, below(s, 100));
    memset(s->documents, 0, sizeof s->documents);
  } else if (kind == 1) {
    struct store *restarted = load_snapshot_of(s->store);
    while (!store_free_step(s->store, 1)) continue;
    s->store = restarted;
  } else if (kind == 2) {
    write_command(s->store, (struct command){.type = COMMAND_REMOVE_SEARCH, .collection = slice_of("c")});
  } else {
    declare_search(s->store, "{\"fields\":{\"title\":1}}");
    store_set_account(s->store, memory_account_of(below(s, 64000), UINT64_MAX, UINT64_MAX));
    store_search_step(s->store, 200);
    store_set_account(s->store, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
  }
  declare_search(s->store, DECLARATION);
}

TEST(searches_agree_with_a_model_and_with_a_new_index) {
  const char *more = getenv("SEARCH_SEEDS");
  const uint64_t seeds = more != NULL ? strtoull(more, NULL, 10) : SEEDS_TO_RUN(8);
  for (uint64_t seed = 1; seed <= seeds; seed++) {
    struct scene s = {.seed = seed, .random = {seed}, .store = store_with_search(DECLARATION)};
    for (size_t i = 0; i < 4000; i++) {
      const size_t event = below(&s, 400);
      if (event == 0)
        disturb(&s);
      else if (event < 10)
        store_defragment_step(s.store, &(struct slab_mover){.moves_all = true}, 8, UINT32_MAX);
      else if (event < 150)
        write_random_document(&s);
      else if (event < 250)
        store_search_step(s.store, 1 + below(&s, 1 + 8 * (seed % 4)));
      else
        advance_random_search(&s);
    }
    assert_true(s.compared_n > 0);
    store_free(s.store);
    for (size_t i = 0; i < SEARCHES; i++)
      if (s.searches[i].view != NULL) stop_search(&s.searches[i]);
  }
}
