/* Goal: a unique index rejects exactly the writes that would give two documents the same value, while it is
 * checked and afterwards, and a store that was made from an image decides as the original does. Method:
 * tables of values, small scripts, and random commands against a model that compares all documents. */
#include <stdio.h>

#include "base/random.h"
#include "store/account.h"
#include "store/unique.h"
#include "store_images.h"
#include "unit.h"

enum { ALL_AT_ONCE = UINT16_MAX };

static enum store_outcome run(struct store *store, struct command command) {
  return outcome(store, store_revision(store) + 1, &command);
}

static enum store_outcome write_document(struct store *store, const char *id, const char *body) {
  return run(store, put_command("c", id, body));
}

static enum store_outcome index_command(struct store *store, enum command_type type, const char *name,
                                        enum uniqueness kind, uint16_t work) {
  return run(
      store,
      (struct command){
          .type = type, .collection = slice_of("c"), .id = slice_of(name), .unique = kind, .work = work});
}

static struct store *store_with_index(const char *name, enum uniqueness kind) {
  struct store *store = store_new(test_hash_key);
  assert_int_equal(index_command(store, COMMAND_DECLARE_UNIQUE, name, kind, 0), STORE_CREATED);
  return store;
}

static struct store_unique state_of(const struct store *store) {
  return store_find_unique(store, slice_of("c"), slice_of("v"));
}

static bool has_plain_index(const struct store *store) {
  struct store_index index;
  return store_find_index(store, slice_of("c"), slice_of("v"), &index);
}

/* ---- Values ---- */

TEST(values_are_compared_by_their_meaning) {
  static const struct {
    const char *index, *first, *second;
    bool clashes, clashes_caseless;
  } rows[] = {
      {"v", "{\"v\":\"a\"}", " { \"w\" : [\"v\"] , \"v\" : \"a\" }", true, true},
      {"v", "{\"v\":\"aZ\"}", "{\"\\u0076\":\"\\u0061\\u005a\"}", true, true},
      {"v", "{\"v\":\"az\"}", "{\"v\":\"A\\u005a\"}", false, true},
      {"v", "{\"v\":\"\xc3\xa9\"}", "{\"v\":\"\xc3\x89\"}", false, false},
      {"v", "{\"v\":\"@[\"}", "{\"v\":\"`{\"}", false, false},
      {"v", "{\"v\":\"\"}", "{\"v\":\"\"}", true, true},
      {"v", "{\"v\":10}", "{\"v\":1.00e1}", true, true},
      {"v", "{\"v\":0}", "{\"v\":-0.0}", true, true},
      {"v", "{\"v\":10}", "{\"v\":-10}", false, false},
      {"v", "{\"v\":10}", "{\"v\":\"10\"}", false, false},
      {"v", "{\"v\":12345678901234567890123}", "{\"v\":12345678901234567890124}", false, false},
      {"v", "{\"v\":1e40000}", "{\"v\":2e40000}", false, false},
      {"v", "{\"v\":-1e40000}", "{\"v\":-2e40000}", false, false},
      {"v", "{\"v\":true}", "{\"v\":true}", true, true},
      {"v", "{\"v\":true}", "{\"v\":\"true\"}", false, false},
      {"v", "{}", "{}", false, false},
      {"v", "{\"v\":null}", "{\"v\":null}", false, false},
      {"v", "{\"v\":[]}", "{\"v\":[]}", false, false},
      {"v", "{\"v\":[null,1,1]}", "{\"v\":[null,2,2]}", false, false},
      {"v", "{\"v\":[1,\"a\"]}", "{\"v\":\"A\"}", false, true},
      {"v", "{\"v\":[[1,2]]}", "{\"v\":[[1,2.0]]}", true, true},
      {"v", "{\"v\":[[1,2]]}", "{\"v\":[[2,1],1]}", false, false},
      {"v", "{\"v\":{\"a\":1,\"b\":\"x\"}}", "{\"v\":{\"b\":\"X\",\"a\":1}}", false, true},
      {"v", "{\"v\":{\"a\":1,\"b\":2}}", "{\"v\":{\"a\":2,\"b\":1}}", false, false},
      {"v", "{\"v\":{\"a\":1}}", "{\"v\":{\"A\":1}}", false, false},
      {"v.1", "{\"v\":[1,2]}", "{\"v\":{\"1\":2}}", true, true},
      {"v.1", "{\"v\":[1,2]}", "{\"v\":[2,1]}", false, false},
      {"v.*.w", "{\"v\":[{\"w\":1},{\"w\":2}]}", "{\"v\":{\"*\":{\"w\":2}}}", true, true},
      {"v.*.w", "{\"v\":[{\"w\":1}]}", "{\"v\":{\"x\":{\"w\":1}}}", false, false},
      {"v.*.w", "{\"v\":[{\"w\":1,\"x\":{\"w\":3}},7,[],null,{\"w\":2}]}", "{\"v\":[{\"w\":2}]}", true, true},
      {"v.*.w", "{\"v\":[{\"w\":1,\"x\":{\"w\":3}}],\"y\":{\"w\":3}}", "{\"v\":[{\"w\":3}]}", false, false},
      {"v.*.0.w", "{\"v\":[[{\"w\":[{}],\"x\":1},{\"w\":3}],[{\"w\":2}]]}", "{\"v\":[[{\"w\":2}]]}", true,
       true},
      {"v.*.*", "{\"v\":[[null,[]] , [ 1 , [2] ] ]}", "{\"v\":[[2]]}", true, true},
      {"v,w", "{\"v\":1,\"w\":\"a\"}", "{\"w\":\"A\",\"v\":1}", false, true},
      {"v,w", "{\"v\":1,\"w\":2}", "{\"v\":2,\"w\":1}", false, false},
      {"v,w", "{\"v\":\"ab\",\"w\":\"c\"}", "{\"v\":\"a\",\"w\":\"bc\"}", false, false},
      {"v,w", "{\"v\":1}", "{\"v\":1,\"w\":null}", false, false},
      {"v,w", "{\"v\":[1,2,3],\"w\":[4,5]}", "{\"v\":2,\"w\":5}", true, true},
      {"v,w", "{\"v\":[1,2,3],\"w\":[4,5]}", "{\"v\":3,\"w\":4}", true, true},
      {"v", "{\"v\":\"\\u00", "{\"v\":[{\"a\":\"\\", false, false}, /* corrupt documents */
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    for (enum uniqueness kind = UNIQUE_EXACT; kind <= UNIQUE_ASCII; kind++) {
      struct store *store = store_with_index(rows[i].index, kind);
      const bool clashes = kind == UNIQUE_EXACT ? rows[i].clashes : rows[i].clashes_caseless;
      assert_int_equal(write_document(store, "a", rows[i].first), STORE_CREATED);
      if (write_document(store, "b", rows[i].second) != (clashes ? STORE_NOT_UNIQUE : STORE_CREATED))
        fail_msg("kind %d: %s and %s", kind, rows[i].first, rows[i].second);
      assert_int_equal(run(store, put_command("other", "b", rows[i].first)), STORE_CREATED);
      store_free(store);
    }
  }
}

TEST(only_the_kind_unicode_folds_every_alphabet) {
  static const struct {
    const char *first, *second;
    bool clashes;
  } rows[] = {
      {"{\"v\":\"Émile\"}", "{\"v\":\"\\u00e9MILE\"}", true},
      {"{\"v\":\"ks\"}", "{\"v\":\"\\u212aſ\"}", true},
      {"{\"v\":[{\"w\":\"ȺȺȺΣ\"}]}", "{\"v\":{\"w\":\"ⱥⱥⱥς\"}}", true},
      {"{\"v\":\"é\"}", "{\"v\":\"e\"}", false},
      {"{\"v\":\"ß\"}", "{\"v\":\"ss\"}", false},
      {"{\"v\":\"\xc3\"}", "{\"v\":\"\xe3\"}", false}, /* corrupt documents */
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    for (enum uniqueness kind = UNIQUE_EXACT; kind <= UNIQUE_UNICODE; kind++) {
      struct store *store = store_with_index("v", kind);
      assert_int_equal(write_document(store, "a", rows[i].first), STORE_CREATED);
      assert_int_equal(write_document(store, "b", rows[i].second),
                       kind == UNIQUE_UNICODE && rows[i].clashes ? STORE_NOT_UNIQUE : STORE_CREATED);
      store_free(store);
    }
}

TEST(only_a_kind_with_the_flag_refuses_an_array_without_a_star) {
  static const struct {
    const char *index, *body;
    bool meets_array;
  } rows[] = {
      {"v.w", "{\"v\":[{\"w\":1}]}", true},
      {"v.w", "{\"v\":[]}", true},
      {"v.w", "{\"v\":{\"w\":[1,2]},\"x\":[]}", false},
      {"v.w", "{\"v\":7}", false},
      {"v.0.w", "{\"v\":[{\"w\":1},[]]}", false},
      {"v.0.w", "{\"v\":[[{\"w\":1}]]}", true},
      {"v.*.w", "{\"v\":[{\"w\":1},{\"w\":2}]}", false},
      {"v.*.w.x", "{\"v\":[{\"w\":{\"x\":1}},{\"w\":[{\"x\":2}]}]}", true},
      {"v.w,missing", "{\"v\":[]}", true},
      {"missing,v.w", "{\"v\":[]}", true},
      {"missing,v.w", "{\"v\":{\"w\":1}}", false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct store *skips = store_with_index(rows[i].index, UNIQUE_EXACT);
    struct store *refuses = store_with_index(rows[i].index, UNIQUE_EXACT | UNIQUE_REFUSES_ARRAYS);
    assert_int_equal(write_document(skips, "a", rows[i].body), STORE_CREATED);
    assert_int_equal(write_document(refuses, "a", rows[i].body),
                     rows[i].meets_array ? STORE_ARRAY_IN_PATH : STORE_CREATED);

    /* The check of the stored documents decides alike, and a failed one leaves the old kind. */
    index_command(skips, COMMAND_DECLARE_UNIQUE, rows[i].index, UNIQUE_EXACT | UNIQUE_REFUSES_ARRAYS,
                  ALL_AT_ONCE);
    const enum uniqueness kind = store_find_unique(skips, slice_of("c"), slice_of(rows[i].index)).enforced;
    assert_int_equal(kind, rows[i].meets_array ? UNIQUE_EXACT : UNIQUE_EXACT | UNIQUE_REFUSES_ARRAYS);
    store_free(skips);
    store_free(refuses);
  }
}

TEST(an_open_part_of_a_request_keeps_what_is_stored) {
  enum { REFUSES = UNIQUE_REFUSES_ARRAYS };
  static const struct {
    const char *name, *unique, *arrays;
    unsigned stored, expected;
  } rows[] = {
      {"v", "caseless", NULL, UNIQUE_NONE, UNIQUE_UNICODE},
      {"v", "caseless", NULL, UNIQUE_ASCII, UNIQUE_ASCII},
      {"v", "caseless", NULL, UNIQUE_EXACT, UNIQUE_UNICODE},
      {"v", "unicode", NULL, UNIQUE_ASCII, UNIQUE_UNICODE},
      {"v.*,w.0", "true", "refuse", UNIQUE_NONE, UNIQUE_EXACT},
      {"v.w", "true", NULL, UNIQUE_NONE, UNIQUE_EXACT | REFUSES},
      {"v.w", "ascii", NULL, UNIQUE_EXACT, UNIQUE_ASCII},
      {"v.w", "caseless", NULL, UNIQUE_ASCII | REFUSES, UNIQUE_ASCII | REFUSES},
      {"v.w", "true", "skip", UNIQUE_EXACT | REFUSES, UNIQUE_EXACT},
      {"x,v.w", "true", "refuse", UNIQUE_EXACT, UNIQUE_EXACT | REFUSES},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct unique_request request;
    assert_true(unique_request_read(&request, slice_of(rows[i].unique)));
    assert_true(rows[i].arrays == NULL || unique_request_read_arrays(&request, slice_of(rows[i].arrays)));
    assert_int_equal(unique_request_resolve(request, slice_of(rows[i].name), rows[i].stored),
                     rows[i].expected);
  }
}

TEST(whole_values_count_anywhere_in_a_document) {
  struct store *store = store_with_index("v", UNIQUE_EXACT);
  struct bytes body = {0};
  for (int i = 0; i < 3; i++) {
    body.n = 0;
    bytes_append_string(&body, "{\"before\":[");
    for (int k = 0; k < 20000; k++) bytes_append_string(&body, "1,");
    bytes_printf(&body, "1],\"v\":\"%05000d\"}", i % 2);
    assert_int_equal(write_document(store, &"abc"[i], bytes_text(&body)),
                     i < 2 ? STORE_CREATED : STORE_NOT_UNIQUE);
  }
  bytes_close(&body);
  store_free(store);
}

static enum store_outcome write_numbers(const char *index, const char *begin, int n, const char *end) {
  struct store *store = store_with_index(index, UNIQUE_EXACT);
  struct bytes body = {0};
  for (int i = 0; i < n; i++) bytes_printf(&body, "%s%d", i == 0 ? begin : ",", i);
  bytes_append_string(&body, end);
  const enum store_outcome result = write_document(store, "a", bytes_text(&body));
  bytes_close(&body);
  store_free(store);
  return result;
}

TEST(values_are_limited) {
  assert_int_equal(write_numbers("v", "{\"v\":[", UNIQUE_VALUES_MAX, "]}"), STORE_CREATED);
  assert_int_equal(write_numbers("v", "{\"v\":[", UNIQUE_VALUES_MAX + 1, "]}"), STORE_TOO_MANY_VALUES);
  assert_int_equal(write_numbers("v", "{\"v\":[[", UNIQUE_VALUES_MAX - 1, "]]}"), STORE_CREATED);
  assert_int_equal(write_numbers("v", "{\"v\":[[", UNIQUE_VALUES_MAX, "]]}"), STORE_TOO_MANY_VALUES);
  assert_int_equal(write_numbers("v,w", "{\"w\":[1,2],\"v\":[", UNIQUE_VALUES_MAX / 2, "]}"), STORE_CREATED);
  assert_int_equal(write_numbers("v,w", "{\"w\":[1,2],\"v\":[", UNIQUE_VALUES_MAX / 2 + 1, "]}"),
                   STORE_TOO_MANY_VALUES);
}

/* ---- Checks ---- */

TEST(another_kind_takes_over_only_when_it_is_checked) {
  struct store *store = store_with_index("v", UNIQUE_ASCII);
  write_document(store, "a", "{\"v\":\"x\"}");
  assert_int_equal(index_command(store, COMMAND_DECLARE_INDEX, "v", UNIQUE_NONE, 0), STORE_EXISTS);
  assert_int_equal(index_command(store, COMMAND_DECLARE_UNIQUE, "v", UNIQUE_ASCII, 0), STORE_EXISTS);
  assert_int_equal(index_command(store, COMMAND_DECLARE_UNIQUE, "v", UNIQUE_EXACT, 0), STORE_CREATED);
  assert_int_equal(write_document(store, "b", "{\"v\":\"X\"}"), STORE_NOT_UNIQUE);
  assert_int_equal(index_command(store, COMMAND_CHECK_UNIQUE, "v", UNIQUE_ASCII, 9), STORE_NOT_FOUND);
  assert_int_equal(index_command(store, COMMAND_CHECK_UNIQUE, "v", UNIQUE_EXACT, 9), STORE_DONE);
  assert_int_equal(write_document(store, "b", "{\"v\":\"X\"}"), STORE_CREATED);

  /* A failed check leaves the state as it was. */
  const struct state_hash before = store_state_hash(store);
  index_command(store, COMMAND_DECLARE_UNIQUE, "v", UNIQUE_ASCII, ALL_AT_ONCE);
  const struct unique_failure *failure = store_unique_failure(store);
  assert_true(failure->n == 1 && slice_is(store_record_id(failure->violations[0]), "b") &&
              slice_is(store_record_violation(failure->violations[0]).other_id, "a"));
  assert_true(state_hash_equal(before, store_state_hash(store)));
  assert_int_equal(write_document(store, "c", "{\"v\":\"X\"}"), STORE_NOT_UNIQUE);
  store_free(store);
}

TEST(an_image_begins_with_the_check) {
  static const char rest[] = "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0" /* no clock, no raise */
                             "\0\0\0\0\0\0\0\0"                                 /* no forget */
                             "\1\1\1cv"                                         /* one index */
                             "\1\1cv\2\1\3\0\0\0\0\0\0\0\1\0a";                 /* its check */
  struct store *store = store_new(test_hash_key);
  write_document(store, "a", "{\"v\":1}");
  write_document(store, "b", "{\"v\":2}");
  index_command(store, COMMAND_DECLARE_UNIQUE, "v", UNIQUE_ASCII, 1);
  struct bytes image = encode_store(store);
  assert_int_equal(image.data[4], IMAGE_VERSION_UNIQUE);
  assert_int_equal(image.data[52], sizeof rest - 1);
  assert_memory_equal(image.data + IMAGE_HEADER_BYTES, rest, sizeof rest - 1);

  struct store_view *view = store_view_take(store);
  struct image_encoder *encoder = image_encoder_new(view);
  for (size_t at = image.n; at-- > 0;) {
    uint8_t byte;
    assert_true(image_encoder_read(encoder, at, &byte, 1) == 1 && byte == image.data[at]);
    struct store *back = decode_pieces(&image, (size_t[]){at, image.n - at}, 2);
    assert_true(back != NULL && state_of(back).unchecked == 1);
    store_free(back);
    image.data[at] ^= 3; /* the state hash covers every byte */
    assert_null(decode_whole(&image));
    image.data[at] ^= 3;
  }
  image_encoder_free(encoder);
  store_view_free(view);
  bytes_close(&image);
  store_free(store);
}

TEST(tables_are_freed_in_steps) {
  enum { DOCUMENTS = 3000 };
  struct store *store = store_with_index("v", UNIQUE_EXACT);
  char id[16], body[32];
  for (int i = 0; i < DOCUMENTS; i++) {
    sprintf(id, "%d", i);
    sprintf(body, "{\"v\":%d}", i);
    write_document(store, id, body);
  }
  assert_in_range(store_unique_memory_bytes(store), 50 * DOCUMENTS, 70 * DOCUMENTS);
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  assert_int_equal(write_document(store, "new", "{\"v\":-1}"), STORE_CREATED);
  assert_int_equal(write_document(store, "twin", body), STORE_NOT_UNIQUE); /* no table is given up */
  index_command(store, COMMAND_REMOVE_INDEX, "v", UNIQUE_NONE, 0);
  assert_int_equal(write_document(store, "twin", body), STORE_CREATED);
  size_t steps = 1;
  while (!store_step(store, 100)) steps++;
  assert_in_range(steps, 25, 35);
  assert_false(store_is_busy(store));
  store_free(store);
}

/* ---- Random commands ---- */

enum { IDS = 8, VALUES = 24, OPERATIONS_MAX = 3 };

struct model {
  struct model_document {
    bool exists, is_checked;
    unsigned values; /* a bit for each */
  } documents[IDS];
  bool is_declared, is_checking, has_plain, is_provisional;
  int cursor; /* the first id that the check has not passed */
};

/* Returns another checked document that shares a value with this one, or -1. */
static int find_twin(const struct model *m, int id) {
  for (int other = 0; m->is_declared && other < IDS; other++)
    if (other != id && m->documents[other].is_checked && m->documents[other].values & m->documents[id].values)
      return other;
  return -1;
}

static unsigned count_unchecked(const struct model *m) {
  unsigned n = 0;
  for (int id = 0; m->is_checking && id < IDS; id++)
    n += m->documents[id].exists && !m->documents[id].is_checked;
  return n;
}

/* A step with the least work passes one document. */
static void model_step(struct model *m) {
  if (count_unchecked(m) > 0) {
    while (!m->documents[m->cursor].exists) m->cursor++;
    m->documents[m->cursor].is_checked = true;
    if (find_twin(m, m->cursor++) >= 0) {
      m->has_plain = !m->is_provisional;
      m->is_declared = m->is_checking = false;
    }
  }
  if (count_unchecked(m) == 0) m->is_checking = m->is_provisional = false;
}

static void write_randomly(struct store *store, struct model *m, struct random *random) {
  struct command operations[OPERATIONS_MAX];
  struct model_document written[OPERATIONS_MAX];
  char ids[OPERATIONS_MAX][2] = {0}, bodies[OPERATIONS_MAX][32];
  const bool is_atomic = random_below(random, 2) == 0;
  const size_t n = 1 + random_below(random, OPERATIONS_MAX), first = random_below(random, IDS);
  struct model before = *m;
  for (size_t i = 0; i < n; i++) {
    const unsigned a = (unsigned)random_below(random, VALUES), b = (unsigned)random_below(random, VALUES);
    const size_t id = (first + i) % IDS;
    const bool deletes = m->documents[id].exists && random_below(random, 4) == 0;
    ids[i][0] = (char)('0' + id);
    sprintf(bodies[i], b % 3 == 0 ? "{\"v\":[%u,%u]}" : b % 3 == 1 ? "{\"v\":%u}" : "{\"w\":%u}", a, b);
    operations[i] = deletes ? delete_command("c", ids[i]) : put_command("c", ids[i], bodies[i]);
    written[i] = (struct model_document){!deletes, true, 0};
    if (!deletes && b % 3 < 2) written[i].values = 1u << a | (b % 3 == 0 ? 1u << b : 0);
    if (is_atomic) m->documents[id].values = 0;
  }
  const struct command all = {
      .type = is_atomic ? COMMAND_TRANSACTION : COMMAND_BATCH, .operations = operations, .operations_n = n};
  struct store_result result = apply(store, store_revision(store) + 1, &all);
  for (size_t i = 0; i < n; i++) {
    const int id = ids[i][0] - '0';
    if (!is_atomic) before = *m;
    m->documents[id] = written[i];
    const bool is_rejected = find_twin(m, id) >= 0;
    assert_int_equal(result.operations[i].outcome == STORE_NOT_UNIQUE, is_rejected);
    if (!is_rejected) continue;
    const int other = store_record_violation(result.operations[i].record).other_id.at[0] - '0';
    assert_true(other != id && (m->documents[other].values & written[i].values) != 0);
    *m = before;
    if (!is_atomic) continue;
    assert_true(result.outcome == STORE_REFUSED && result.failed == i);
    break;
  }
  store_result_close(&result);
}

TEST(random_commands_agree_with_a_model) {
  struct random random = {48};
  struct store *store = store_new(test_hash_key);
  struct model m = {0};
  unsigned checks_passed = 0, checks_failed = 0;
  for (int round = 0; round < 30000; round++) {
    const uint64_t choice = random_below(&random, 100);
    const bool was_checking = m.is_checking;
    if (choice < 55) {
      write_randomly(store, &m, &random);
    } else if (choice < 80) {
      index_command(store, COMMAND_CHECK_UNIQUE, "v", UNIQUE_EXACT, 1);
      if (m.is_checking) model_step(&m);
      checks_passed += was_checking && m.is_declared && !m.is_checking;
      checks_failed += was_checking && !m.is_declared;
    } else if (choice < 88) {
      index_command(store, COMMAND_DECLARE_UNIQUE, "v", UNIQUE_EXACT, 1);
      if (m.is_declared) continue;
      for (int id = 0; id < IDS; id++) m.documents[id].is_checked = false;
      m.is_provisional = !m.has_plain;
      m.is_declared = m.is_checking = m.has_plain = true;
      m.cursor = 0;
      model_step(&m);
    } else if (choice < 92) {
      index_command(store, COMMAND_REMOVE_INDEX, "v", UNIQUE_NONE, 0);
      m.is_declared = m.is_checking = m.has_plain = false;
    } else if (choice < 94) {
      index_command(store, COMMAND_DECLARE_INDEX, "v", UNIQUE_NONE, 0);
      m.has_plain = true;
      m.is_provisional = false;
    } else if (choice < 95) {
      run(store, drop_command("c"));
      memset(m.documents, 0, sizeof m.documents);
    } else if (choice < 98) {
      store_step(store, 2);
    } else {
      struct bytes image = encode_store(store);
      store_free(store);
      assert_non_null(store = decode_whole(&image));
      bytes_close(&image);
    }
    assert_int_equal(state_of(store).checking != UNIQUE_NONE, m.is_checking);
    assert_int_equal(state_of(store).enforced != UNIQUE_NONE, m.is_declared && !m.is_checking);
    assert_int_equal(state_of(store).unchecked, count_unchecked(&m));
    assert_int_equal(has_plain_index(store), m.has_plain);
  }
  assert_true(checks_passed > 100 && checks_failed > 50);
  store_free(store);
}
