/* Goal: a command has one spelling that never changes by accident, every command survives the way through it,
 * and bytes that are not one are refused without a read past their end. */
#include "store/command.h"

#include "base/random.h"
#include "store_commands.h"
#include "store_vectors.h"

#include <sys/mman.h>

#include "unit.h"

/* Of a command without a key. */
static int decode(const void *data, size_t n, struct command *command) {
  struct command_once once;
  bool has_once = true;
  int error = command_decode(data, n, command, &once, &has_once);
  if (error == 0) assert_false(has_once);
  return error;
}

/* A decoded command as one that can be encoded: with the operations that it has. */
struct decoded {
  struct command command, operations[COMMAND_TRANSACTION_MAX];
  struct command_once once;
};

static int decode_all(const void *data, size_t n, struct decoded *d) {
  bool has_once;
  int error = command_decode(data, n, &d->command, &d->once, &has_once);
  if (error != 0) return error;
  struct command *c = &d->command;
  assert_null(c->once);
  assert_null(c->operations);
  if (has_once) c->once = &d->once;
  if (c->type != COMMAND_TRANSACTION && c->type != COMMAND_BATCH) return 0;
  struct slice left = c->encoded_operations;
  for (size_t i = 0; i < c->operations_n; i++) assert_true(command_next(&left, &d->operations[i]));
  assert_false(command_next(&left, &d->operations[0]) || left.n > 0);
  c->operations = d->operations;
  return 0;
}

static int decode_exactly(const void *data, size_t n) {
  static struct decoded d;
  uint8_t *copy = exact_copy(data, n);
  int result = decode_all(copy, n, &d);
  free(copy);
  return result;
}

static struct bytes encoded(const struct command *command) {
  struct bytes out = {0};
  command_encode(command, bytes_reserve(&out, command_size(command)));
  out.n = command_size(command);
  return out;
}

static struct command a_put(void) {
  return (struct command){.type = COMMAND_PUT,
                          .condition = COMMAND_IF_REVISION,
                          .revision = 0x1122334455667788,
                          .collection = slice_of("items"),
                          .id = slice_of("ab\xc3\xa9"),
                          .body = slice_of("{}")};
}

static struct command a_delete(void) {
  return (struct command){.type = COMMAND_DELETE, .collection = slice_of("c"), .id = slice_of("d")};
}

/* A PUT on condition, and a DELETE. */
static const struct command *two_operations(void) {
  static struct command operations[2];
  operations[0] = put_command("c", "d", "{}");
  operations[0].condition = COMMAND_IF_BASE;
  operations[0].revision = 7;
  operations[1] = delete_command("c", "e");
  return operations;
}

static struct command a_transaction(const struct command_once *once) {
  return (struct command){
      .type = COMMAND_TRANSACTION, .operations = two_operations(), .operations_n = 2, .once = once};
}

static void assert_layout(const struct command *command, const char *hex) {
  struct bytes out = encoded(command);
  assert_golden(out.data, out.n, hex);
  bytes_close(&out);
}

TEST(layouts_are_pinned) {
  const struct command_once once = once_of(2, 1);
  struct command command = a_put();
  assert_layout(&command, VECTOR_PUT);
  command = a_delete();
  assert_layout(&command, VECTOR_DELETE);
  command = a_transaction(NULL);
  assert_layout(&command, VECTOR_TRANSACTION);
  command = a_transaction(&once);
  assert_layout(&command, VECTOR_ONCE VECTOR_TRANSACTION);
  command.type = COMMAND_BATCH;
  assert_layout(&command, VECTOR_ONCE VECTOR_BATCH);
  command = drop_command("ab");
  assert_layout(&command, VECTOR_DROP);
  command.once = &once;
  assert_layout(&command, VECTOR_ONCE VECTOR_DROP);
}

TEST(layouts_of_a_deleted_version_and_of_forgotten_keys_are_pinned) {
  struct command command = {.type = COMMAND_DELETE,
                            .condition = COMMAND_IF_REVISION,
                            .revision = 7,
                            .collection = slice_of("c"),
                            .id = slice_of("d"),
                            .deleted = {slice_of("{}"), 9}};
  assert_layout(&command, "02 03 0700000000000000 01 63 0100 64 0900000000000000 7b7d ");
  command = (struct command){.type = COMMAND_FORGET_KEYS, .revision = 7};
  assert_layout(&command, "1e 0700000000000000 ");
}

enum { CLOCK_MS = 0x55, LASTS_MS = 30000 };
#define CLOCK_HEX "09 5500000000000000 "

/* Goal: what lasts says so and brings the count, once for the whole command; what does not is as ever. */
TEST(layouts_of_what_expires_are_pinned) {
  const struct command_once once = once_of(2, 1);
  struct command command = {.type = COMMAND_CLOCK, .clock_ms = 0x1122334455667788};
  assert_layout(&command, VECTOR_CLOCK);
  command = a_put();
  command.clock_ms = CLOCK_MS;
  assert_layout(&command, VECTOR_PUT);
  command.lasts_ms = LASTS_MS;
  assert_layout(&command, CLOCK_HEX VECTOR_LASTING);
  command.once = &once;
  assert_layout(&command, VECTOR_ONCE CLOCK_HEX VECTOR_LASTING);

  struct command operations[] = {a_delete(), a_put()};
  command = (struct command){
      .type = COMMAND_TRANSACTION, .operations = operations, .operations_n = 2, .clock_ms = CLOCK_MS};
  assert_layout(&command, "03 0200 0f000000 " VECTOR_DELETE "18000000 " VECTOR_PUT);
  operations[1].lasts_ms = LASTS_MS;
  assert_layout(&command, CLOCK_HEX "03 0200 0f000000 " VECTOR_DELETE "21000000 " VECTOR_LASTING);
}

static void assert_same(const struct command *a, const struct command *b) {
  assert_int_equal(a->type, b->type);
  assert_int_equal(a->condition, b->condition);
  assert_true(a->revision == b->revision);
  assert_true(slice_equal(a->collection, b->collection));
  assert_true(slice_equal(a->id, b->id));
  assert_true(slice_equal(a->body, b->body));
  assert_true(a->lasts_ms == b->lasts_ms && a->clock_ms == b->clock_ms);
  assert_int_equal(a->operations_n, b->operations_n);
  for (size_t i = 0; i < a->operations_n; i++) assert_same(&a->operations[i], &b->operations[i]);
  assert_int_equal(a->once != NULL, b->once != NULL);
  if (a->once != NULL) assert_memory_equal(a->once, b->once, sizeof *a->once);
}

static void assert_round_trip(const struct command *command) {
  static struct decoded back;
  struct bytes out = encoded(command);
  uint8_t *copy = exact_copy(out.data, out.n);
  assert_int_equal(decode_all(copy, out.n, &back), 0);
  assert_same(command, &back.command);
  free(copy);
  bytes_close(&out);
}

TEST(every_command_survives_the_round_trip) {
  static char longest[DOCUMENT_ID_BYTES_MAX];
  memset(longest, 'x', sizeof longest);
  struct slice collections[] = {{longest, 1}, {longest, COLLECTION_BYTES_MAX}};
  struct slice ids[] = {{longest, 1}, {longest, 255}, {longest, 256}, {longest, DOCUMENT_ID_BYTES_MAX}};
  struct slice body = {longest, 77};

  for (int type = COMMAND_PUT; type <= COMMAND_DELETE; type++)
    for (int condition = COMMAND_ALWAYS; condition <= COMMAND_IF_BASE; condition++)
      for (size_t i = 0; i < 2; i++)
        for (size_t j = 0; j < 4; j++) {
          if (type == COMMAND_DELETE && condition >= COMMAND_CREATE) continue;
          const bool revises = condition == COMMAND_IF_REVISION || condition == COMMAND_IF_BASE;
          struct command command = {.type = (enum command_type)type,
                                    .condition = (enum command_condition)condition,
                                    .revision = revises ? UINT64_MAX - i : 0,
                                    .collection = collections[i],
                                    .id = ids[j],
                                    .body = type == COMMAND_PUT ? body : (struct slice){0}};
          const struct command_once once = once_of(i, j);
          assert_round_trip(&command);
          command.once = &once;
          assert_round_trip(&command);
        }
}

TEST(several_survive_the_round_trip) {
  static struct command operations[COMMAND_BATCH_MAX];
  static const struct command_once once = {.key = "a key", .request = "a request", .note = "a note"};
  for (size_t i = 0; i < COMMAND_BATCH_MAX; i++)
    operations[i] = i % 3 == 0 ? delete_command("c", "d") : put_command("c", "d", "[1,2]");
  for (size_t n = 1; n <= COMMAND_BATCH_MAX; n++)
    for (size_t k = 0; k < 4; k++) {
      const struct command command = {.type = k / 2 == 0 ? COMMAND_TRANSACTION : COMMAND_BATCH,
                                      .operations = operations,
                                      .operations_n = n,
                                      .once = k % 2 == 0 ? &once : NULL};
      assert_round_trip(&command);
    }
  static char longest[COLLECTION_BYTES_MAX];
  memset(longest, 'x', sizeof longest);
  struct command drop = {.type = COMMAND_DROP, .collection = {longest, 1}};
  assert_round_trip(&drop);
  drop.collection.n = sizeof longest;
  drop.once = &once;
  assert_round_trip(&drop);
}

/* Whatever is taken after damage is a command in full: encoding it again gives the same bytes. */
static void assert_refused_or_canonical(const void *data, size_t n) {
  static struct decoded d;
  uint8_t *copy = exact_copy(data, n);
  if (decode_all(copy, n, &d) == 0) {
    struct bytes again = encoded(&d.command);
    assert_int_equal(again.n, n);
    assert_memory_equal(again.data, copy, n);
    bytes_close(&again);
  }
  free(copy);
}

static void assert_damage_is_seen_or_canonical(const struct command *command) {
  struct bytes out = encoded(command);
  for (size_t bit = 0; bit < 8 * out.n; bit++) {
    out.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    assert_refused_or_canonical(out.data, out.n);
    out.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
  }
  bytes_close(&out);
}

TEST(what_expires_survives_the_round_trip) {
  static const uint64_t lasting[] = {1, LASTS_MS, COMMAND_LASTS_AS_BEFORE};
  const struct command_once once = once_of(2, 1);
  for (int i = 0; i < 3; i++) {
    struct command operations[] = {put_command("c", "d", "[1,2]"), delete_command("c", "e"), a_put()};
    struct command command = operations[0];
    operations[i / 2 * 2].lasts_ms = command.lasts_ms = lasting[i];
    command.clock_ms = UINT64_MAX;
    assert_round_trip(&command);
    command.once = &once;
    assert_round_trip(&command);
    command = (struct command){
        .type = COMMAND_BATCH, .operations = operations, .operations_n = 3, .clock_ms = 1, .once = &once};
    assert_round_trip(&command);
    command.type = COMMAND_TRANSACTION;
    command.once = NULL;
    assert_round_trip(&command);
    assert_damage_is_seen_or_canonical(&command);
  }
}

/* Cut anywhere, a delete is no command; a put is one as long as a byte of its body is left. */
TEST(truncated_anywhere) {
  struct command put = a_put(), delete = a_delete();
  struct bytes out = encoded(&put);
  for (size_t n = 0; n < out.n; n++)
    assert_int_equal(decode_exactly(out.data, n), n > out.n - put.body.n ? 0 : CORACLE_EMALFORMED);
  bytes_close(&out);
  out = encoded(&delete);
  for (size_t n = 0; n < out.n; n++) assert_int_equal(decode_exactly(out.data, n), CORACLE_EMALFORMED);
  bytes_close(&out);
  assert_int_equal(decode_exactly(NULL, 0), CORACLE_EMALFORMED);

  const struct command_once once = once_of(2, 1);
  struct command transaction = a_transaction(&once);
  out = encoded(&transaction);
  for (size_t n = 0; n < out.n; n++) assert_int_equal(decode_exactly(out.data, n), CORACLE_EMALFORMED);
  bytes_append(&out, "", 1);
  assert_int_equal(decode_exactly(out.data, out.n), CORACLE_EMALFORMED);
  bytes_close(&out);
}

TEST(damaged_anywhere) {
  const struct command_once once = once_of(2, 1);
  struct command put = a_put(), transaction = a_transaction(&once), drop = drop_command("c");
  struct random random = {.state = 1};
  assert_damage_is_seen_or_canonical(&put);
  assert_damage_is_seen_or_canonical(&transaction);
  assert_damage_is_seen_or_canonical(&drop);
  struct bytes out = encoded(&transaction);
  for (int round = 0; round < 20000; round++) { /* several bytes at a time */
    uint8_t *copy = exact_copy(out.data, out.n);
    for (size_t k = 1 + random_below(&random, 4); k > 0; k--)
      copy[49 + random_below(&random, out.n - 49)] = (uint8_t)random_below(&random, 20);
    assert_refused_or_canonical(copy, 49 + random_below(&random, out.n - 48));
    free(copy);
  }
  for (int round = 0; round < 20000; round++) {
    uint8_t noise[40];
    size_t n = random_below(&random, sizeof noise + 1);
    for (size_t i = 0; i < n; i++) noise[i] = (uint8_t)random_next(&random);
    if (n > 1) { /* or hardly any would get past the first two bytes */
      noise[0] = (uint8_t)(1 + noise[0] % 2);
      noise[1] = (uint8_t)(noise[1] % 6);
    }
    if (n > 10) noise[10] = (uint8_t)(noise[10] % 8);
    assert_refused_or_canonical(noise, n);
  }
  bytes_close(&out);
}

static void assert_refused(const char *bytes, size_t n) {
  assert_int_equal(decode_exactly(bytes, n), CORACLE_EMALFORMED);
}
#define ASSERT_REFUSED(literal) assert_refused(literal, sizeof(literal) - 1)

TEST(nothing_else_is_a_command) {
#define ZERO8 "\0\0\0\0\0\0\0\0"
  assert_int_equal(decode_exactly("\1\0" ZERO8 "\1c\1\0d{", 16), 0); /* the one that the others differ from */

  ASSERT_REFUSED("\0\0" ZERO8 "\1c\1\0d{"); /* type 0 */
  ASSERT_REFUSED("\7\0" ZERO8 "\1c\1\0d{"); /* a type to come */
  ASSERT_REFUSED("\1\6" ZERO8 "\1c\1\0d{"); /* a condition that only a transaction takes */
  ASSERT_REFUSED("\1\7" ZERO8 "\1c\1\0d{"); /* a condition to come */
  ASSERT_REFUSED("\1\xff" ZERO8 "\1c\1\0d{");
  ASSERT_REFUSED("\1\0\1\0\0\0\0\0\0\0\1c\1\0d{"); /* a revision that no condition asks for */
  ASSERT_REFUSED("\1\4\0\0\0\0\0\0\0\1\1c\1\0d{");
  ASSERT_REFUSED("\2\4" ZERO8 "\1c\1\0d");  /* a delete that creates */
  ASSERT_REFUSED("\2\5" ZERO8 "\1c\1\0d");  /* or that has a base */
  ASSERT_REFUSED("\2\0" ZERO8 "\1c\1\0d{"); /* a delete with a body */
  ASSERT_REFUSED("\1\0" ZERO8 "\1c\1\0d");  /* a put without one */
  ASSERT_REFUSED("\1\0" ZERO8 "\0\1\0d{");  /* no collection */
  ASSERT_REFUSED("\1\0" ZERO8 "\1c\0\0{");  /* no id */
  ASSERT_REFUSED("\1\0" ZERO8 "\1/\1\0d{"); /* names against the rules */
  ASSERT_REFUSED("\1\0" ZERO8 "\2..\1\0d{");
  ASSERT_REFUSED("\1\0" ZERO8 "\1c\1\0\x1f{");
  ASSERT_REFUSED("\1\0" ZERO8 "\1c\1\0\xff{");
  ASSERT_REFUSED("\1\0" ZERO8 "\1c\377\377d{"); /* lengths beyond the end */
  ASSERT_REFUSED("\1\0" ZERO8 "\377c\1\0d{");
}

TEST(nothing_else_is_several) {
#define ONE "\17\0\0\0\2\0" ZERO8 "\1c\1\0d" /* an operation, behind its length */
#define KEY48 ZERO8 ZERO8 ZERO8 ZERO8 ZERO8 ZERO8
  assert_int_equal(decode_exactly("\3\1\0" ONE, 22), 0); /* those that the others differ from */
  assert_int_equal(decode_exactly("\4\2\0" ONE ONE, 41), 0);
  assert_int_equal(decode_exactly("\5c", 2), 0);
  assert_int_equal(decode_exactly("\6" KEY48 "\5c", 51), 0);

  ASSERT_REFUSED("\3\0\0");                               /* of none */
  ASSERT_REFUSED("\3\0\0" ONE);                           /* one more than it says */
  ASSERT_REFUSED("\3\2\0" ONE);                           /* one less */
  ASSERT_REFUSED("\3\1\0" ONE "x");                       /* something behind them */
  ASSERT_REFUSED("\3\1\0\16\0\0\0\2\0" ZERO8 "\1c\1\0d"); /* another length */
  ASSERT_REFUSED("\3\1\0\20\0\0\0\2\0" ZERO8 "\1c\1\0d");
  ASSERT_REFUSED("\3\1\0\377\377\377\377\2\0" ZERO8 "\1c\1\0d");
  ASSERT_REFUSED("\3\1\0\0\0\0\0");
  ASSERT_REFUSED("\3\1\0\17\0\0\0\2\5" ZERO8 "\1c\1\0d"); /* an operation that is none */
  ASSERT_REFUSED("\4\1\0\26\0\0\0\3\1\0" ONE);            /* one within another */
  ASSERT_REFUSED("\4\1\0\2\0\0\0\5c");
  ASSERT_REFUSED("\4\1\0\100\0\0\0\6" KEY48 "\2\0" ZERO8 "\1c\1\0d"); /* with a key of its own */
  ASSERT_REFUSED("\5");                                               /* names against the rules */
  ASSERT_REFUSED("\5..");
  ASSERT_REFUSED("\5c/");
  ASSERT_REFUSED("\6" KEY48); /* a key to nothing */
  ASSERT_REFUSED("\6" KEY48 "\6" KEY48 "\5c");
  ASSERT_REFUSED("\6" KEY48 "\7c");
}

TEST(only_a_transaction_leaves_a_document_unchanged) {
#define UNCHANGED "\20\0\0\0\1\6" ZERO8 "\1c\1\0d{"
  assert_int_equal(decode_exactly("\3\1\0" UNCHANGED, 23), 0);
  ASSERT_REFUSED("\4\1\0" UNCHANGED);
  ASSERT_REFUSED("\3\1\0\17\0\0\0\2\6" ZERO8 "\1c\1\0d"); /* a delete */
}

TEST(nothing_else_expires) {
#define CLOCK "\x9\1\0\0\0\0\0\0\0"
#define LASTING "\xa\1\0\0\0\0\0\0\0"
#define PUT "\1\0" ZERO8 "\1c\1\0d{"
  assert_int_equal(decode_exactly(CLOCK, 9), 0); /* those that the others differ from */
  assert_int_equal(decode_exactly(CLOCK LASTING PUT, 34), 0);
  assert_int_equal(decode_exactly(CLOCK "\3\1\0\31\0\0\0" LASTING PUT, 41), 0);

  ASSERT_REFUSED("\x9" ZERO8);                           /* no count */
  ASSERT_REFUSED("\x9" ZERO8 LASTING PUT);               /* likewise */
  ASSERT_REFUSED(CLOCK "\xa" ZERO8 PUT);                 /* nothing that lasts */
  ASSERT_REFUSED(CLOCK PUT);                             /* a count for nothing */
  ASSERT_REFUSED(CLOCK "\3\1\0\20\0\0\0" PUT);           /* likewise */
  ASSERT_REFUSED(CLOCK "\5c");                           /* likewise */
  ASSERT_REFUSED(CLOCK "\7\1cm");                        /* likewise */
  ASSERT_REFUSED(LASTING PUT);                           /* none for what lasts */
  ASSERT_REFUSED("\3\1\0\31\0\0\0" LASTING PUT);         /* likewise */
  ASSERT_REFUSED(CLOCK CLOCK LASTING PUT);               /* two of them */
  ASSERT_REFUSED(CLOCK CLOCK);                           /* likewise */
  ASSERT_REFUSED(CLOCK LASTING LASTING PUT);             /* likewise */
  ASSERT_REFUSED(CLOCK LASTING "\2\0" ZERO8 "\1c\1\0d"); /* a delete that lasts */
  ASSERT_REFUSED("\6" KEY48 CLOCK);                      /* a count once only */
  ASSERT_REFUSED(CLOCK "\6" KEY48 LASTING PUT);          /* the wrong way round */
}

/* One operation over the limit, with all of them there. */
TEST(limits_of_several_hold) {
  static const struct {
    uint8_t type;
    size_t n[2]; /* at the limit, and beyond it */
  } limits[] = {{3, {128, 129}}, {4, {256, 257}}, {23, {1000, 1001}}, {23, {129, 128}}};
  for (int over = 0; over <= 1; over++)
    for (size_t k = 0; k < sizeof limits / sizeof *limits; k++) {
      struct bytes b = {0};
      const size_t n = limits[k].n[over];
      bytes_append(&b, (uint8_t[]){limits[k].type, (uint8_t)n, (uint8_t)(n >> 8)}, 3);
      for (size_t i = 0; i < n; i++) bytes_append(&b, ONE, 19);
      assert_int_equal(decode_exactly(b.data, b.n), over ? CORACLE_EMALFORMED : 0);
      bytes_close(&b);
    }
}

/* One byte over the limits of names, with the bytes all there. */
TEST(limits_hold) {
  for (int over = 0; over <= 1; over++)
    for (int of_id = 0; of_id <= 1; of_id++) {
      struct bytes b = {0};
      size_t collection_n = COLLECTION_BYTES_MAX + (size_t)(of_id ? 0 : over);
      size_t id_n = DOCUMENT_ID_BYTES_MAX + (size_t)(of_id ? over : 0);
      bytes_append(&b, "\1\0\0\0\0\0\0\0\0\0", 10);
      bytes_append(&b, (uint8_t[]){(uint8_t)collection_n}, 1);
      for (size_t i = 0; i < collection_n; i++) bytes_append(&b, "c", 1);
      bytes_append(&b, (uint8_t[]){(uint8_t)id_n, (uint8_t)(id_n >> 8)}, 2);
      for (size_t i = 0; i < id_n; i++) bytes_append(&b, "d", 1);
      bytes_append(&b, "{", 1);
      assert_int_equal(decode_exactly(b.data, b.n), over ? CORACLE_EMALFORMED : 0);
      bytes_close(&b);
    }
}

/* A record counts its body in 32 bits. The pages behind the head are never touched, so they cost nothing. */
TEST(a_body_of_4_gib_is_refused) {
  static const char head[] = "\1\0\0\0\0\0\0\0\0\0\1c\1\0d";
  size_t head_n = sizeof head - 1, n = head_n + UINT32_MAX + (size_t)1;
  struct command command;
  uint8_t *map = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (map == MAP_FAILED) SKIP("so much memory cannot be mapped here");
  memcpy(map, head, head_n);
  assert_int_equal(decode(map, n, &command), CORACLE_EMALFORMED);
  assert_int_equal(decode(map, n - 1, &command), 0);
  munmap(map, n);
}

TEST(an_origin_has_one_spelling) {
  static const char spelled[] = "\x12\x88\x02me\7\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\5c";
  const struct command drop = {
      .type = COMMAND_DROP,
      .collection = slice_of("c"),
      .origin = {.kind = ORIGIN_DROP, .token = slice_of("me"), .change = 7, .since = 3}};
  struct bytes out = encoded(&drop);
  struct command back;
  assert_int_equal(out.n, sizeof spelled - 1);
  assert_memory_equal(out.data, spelled, out.n);
  assert_int_equal(command_origin_kind(out.data, out.n), ORIGIN_DROP);
  assert_int_equal(decode(out.data, out.n, &back), 0);
  assert_true(origin_is_same_change(&back.origin, &drop.origin) && back.origin.since == 3);
  for (size_t n = 1; n < out.n; n++) assert_int_equal(decode_exactly(out.data, n), CORACLE_EMALFORMED);
  out.data[5] = 0; /* the change id */
  assert_int_equal(decode_exactly(out.data, out.n), CORACLE_EMALFORMED);
  bytes_close(&out);

  assert_int_equal(decode_exactly("\x12\1\0\5c", 5), 0);
  assert_int_equal(decode_exactly("\x12\0\0\5c", 5), CORACLE_EMALFORMED);
  assert_int_equal(decode_exactly("\x12\x7f\0\5c", 5), CORACLE_EMALFORMED);
  assert_int_equal(decode_exactly("\x12\1\0\x12\1\0\5c", 8), CORACLE_EMALFORMED);
  assert_int_equal(decode_exactly("\x12\x41\0\5c", 5), CORACLE_EMALFORMED); /* a whole change without an id */
  assert_int_equal(decode_exactly("\x12\1\0\x0f", 4), CORACLE_EMALFORMED);  /* a forget */
}

TEST(the_origin_of_a_declaration_needs_protocol_16) {
  const struct command_origin origin = {.kind = ORIGIN_DECLARATION,
                                        .token = slice_of("me"),
                                        .change = 7,
                                        .since = 3,
                                        .names_declarations = true};
  const struct slice c = slice_of("c"), field = slice_of("f");
  const struct command declarations[] = {
      {.type = COMMAND_DECLARE_SCHEMA, .collection = c, .body = slice_of("{}")},
      {.type = COMMAND_REMOVE_REFERENCES, .collection = c},
      {.type = COMMAND_REMOVE_INDEX, .collection = c, .id = field},
      {.type = COMMAND_DECLARE_UNIQUE,
       .collection = c,
       .id = field,
       .unique = UNIQUE_EXACT,
       .has_high_limits = true},
  };
  for (size_t i = 0; i < sizeof declarations / sizeof *declarations; i++) {
    struct command named = declarations[i], back;
    named.origin = origin;

    struct bytes bare = encoded(&declarations[i]), out = encoded(&named);
    assert_int_equal(command_declaration_type(bare.data, bare.n), named.type);
    assert_int_equal(command_declaration_type(out.data, out.n), named.type);
    assert_int_equal(command_declaration_type(out.data, out.n - bare.n), 0);
    assert_int_equal(decode(out.data, out.n, &back), 0);
    assert_true(back.type == named.type && back.has_high_limits == named.has_high_limits);
    assert_true(origin_is_same_change(&back.origin, &origin) && back.origin.names_declarations);
    bytes_close(&bare);
    bytes_close(&out);
  }
}
