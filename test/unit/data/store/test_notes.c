/* Goal: notes name exactly the fields that a patch sets or increments, and none of the values that it stores.
 * Their bytes never change by accident, and any bytes can be read. The texts have ' for ". */
#include "store/notes.h"

#include "store/command.h"

#include <stdlib.h>

#include "golden.h"
#include "unit.h"

static void add_record(struct bytes *notes, size_t position, enum notes_purpose purpose, const char *patch) {
  struct bytes text = {0};
  for (const char *at = patch; *at != '\0'; at++) bytes_append(&text, *at == '\'' ? "\"" : at, 1);
  struct notes_record record = notes_begin(notes, position);
  notes_add_patch(&record, slice_of_bytes(&text), &(size_t){SIZE_MAX});
  notes_end(&record, purpose);
  bytes_close(&text);
}

static void describe(struct slice fields, struct bytes *out) {
  if (fields.at == NULL) bytes_append_string(out, "none");
  for (struct noted_field field; notes_next_field(&fields, &field);) {
    bytes_append_slice(out, field.pointer);
    const struct slice numbers[] = {field.from, field.min, field.max};
    for (size_t i = 0; i < 3 && field.is_increment; i++) {
      bytes_append_string(out, i == 0 ? "+" : ",");
      bytes_append_slice(out, numbers[i]);
    }
    bytes_append_string(out, ";");
  }
}

static void assert_fields(struct slice *notes, size_t position, const char *wanted) {
  struct bytes text = {0};
  describe(notes_of_operation(notes, position), &text);
  assert_string_equal(bytes_text(&text), wanted);
  bytes_close(&text);
}

TEST(each_patch_names_its_fields) {
  static const char *const cases[][2] = {
      {"{}", ""},
      {"{'a':1,'b':null,'c':[{'x':1}],'d':{'e':{'f':2},'g':{}},'':0}", "/a;/b;/c;/d/e/f;/;"},
      {"{'a/~':{'\\u0062\\/':1}}", "/a~1~0/b~1;"},
      {"[{'op':'test','path':'/a','value':1}]", ""},
      {"[{'op':'copy','from':'/a','path':'/b'},{'op':'move','from':'/c','path':'/d'}]", "/b;/d;/c;"},
      {"[{'op':'remove','path':'/a'},{'op':'include','path':'/b','value':1}]", "/a;/b;"},
      {"[{'op':'replace','path':'','value':{}}]", ";"},
      {"[{'max':9.5,'op':'increment','path':'/a','value':7,'from':0,'min':-1}]", "/a+0,-1,9.5;"},
      {"[{'\\u006fp':'incr\\u0065ment','path':'\\/a','value':7}]", "/a+,,;"},
      /* A change by filter makes its notes before it has tried the patch. */
      {"7", "none"},
      {"[{'op':'add'}]", "none"},
      {"[1,{'op':[1,2,3,4,5,6,7,8],'path':7}]", "none"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes notes = {0};
    add_record(&notes, 0, NOTES_ALL_PATCHES, cases[i][0]);
    assert_fields(&(struct slice){(const char *)notes.data, notes.n}, 0, cases[i][1]);
    bytes_close(&notes);
  }
}

TEST(only_equal_records_of_all_writes_are_joined) {
  static const struct {
    const char *last;
    size_t records_n;
    const char *of_first, *of_last;
  } cases[] = {
      {"{'a':3}", 3, "/a;", "/a;"},
      {"{'b':3}", 3, "none", "/b;"},
      {"{'a':3,'b':3}", 3, "none", "/a;/b;"},
      {"{'a':3}", 4, "none", "/a;"}, /* one write has no record */
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes notes = {0};
    add_record(&notes, 1, NOTES_ALL_PATCHES, "{'a':1}");
    add_record(&notes, 2, NOTES_ALL_PATCHES, "{'a':2}");
    add_record(&notes, 3, NOTES_ALL_PATCHES, cases[i].last);
    notes_join_equal_records(&notes, cases[i].records_n);
    struct slice rest = slice_of_bytes(&notes);
    assert_fields(&rest, 0, cases[i].of_first);
    assert_fields(&rest, 3, cases[i].of_last);
    bytes_close(&notes);
  }
}

TEST(each_operation_finds_its_record) {
  struct bytes notes = {0};
  add_record(&notes, 1, NOTES_ALL_PATCHES, "{'a':1}");
  add_record(&notes, 2, NOTES_ONLY_INCREMENTS, "{'b':1}");
  add_record(&notes, 3, NOTES_ONLY_INCREMENTS, "[{'op':'increment','path':'/c','value':5,'min':0}]");
  assert_golden(notes.data, notes.n, "0100 0500 01 0200 2f61 0300 0900 02 0200 2f63 00 01 30 00 ");
  struct slice rest = slice_of_bytes(&notes);
  static const char *const wanted[] = {"none", "/a;", "none", "/c+,0,;", "none"};
  for (size_t i = 0; i < 5; i++) assert_fields(&rest, i, wanted[i]);

  /* A record that is cut off is none. */
  for (size_t n = 0; n < notes.n; n++) {
    char *copy = (char *)exact_copy(notes.data, n);
    assert_fields(&(struct slice){copy, n}, 3, "none");
    free(copy);
  }

  notes.n = 0;
  add_record(&notes, NOTES_ALL_OPERATIONS, NOTES_ALL_PATCHES, "{'a':1}");
  rest = slice_of_bytes(&notes);
  for (size_t i = 0; i < 3; i++) assert_fields(&rest, i, "/a;");
  bytes_close(&notes);
}

TEST(notes_that_are_too_large_are_left_out_whole) {
  struct bytes notes = {0}, patch = {0};
  for (size_t i = 0; i < 4000; i++) bytes_printf(&patch, "%c'field-%04zu':1", i == 0 ? '{' : ',', i);
  bytes_append_string(&patch, "}");
  for (size_t i = 0; i < 20; i++) add_record(&notes, i, NOTES_ALL_PATCHES, bytes_text(&patch));
  const size_t record_bytes = 4 + 4000 * (3 + strlen("/field-0000"));
  assert_int_equal(notes.n, NOTES_BYTES_MAX / record_bytes * record_bytes);

  /* Each pointer repeats the long name around it. */
  notes.n = patch.n = 0;
  bytes_printf(&patch, "{'%040000d':{'a':1,'b':1}}", 0);
  add_record(&notes, 0, NOTES_ALL_PATCHES, bytes_text(&patch));
  assert_int_equal(notes.n, 0);
  bytes_close(&notes);
  bytes_close(&patch);
}

static int decode(const void *data, size_t n, struct command *command) {
  return command_decode(data, n, command, &(struct command_once){0}, &(bool){false});
}

TEST(the_prefixes_have_one_spelling) {
  const struct command drop = {.type = COMMAND_DROP,
                               .collection = slice_of("c"),
                               .origin = {.kind = ORIGIN_UNDO, .undone = {3, 4, 5, 6}},
                               .notes = slice_of("n")};
  uint8_t out[100];
  const size_t n = command_size(&drop);
  struct command back;
  command_encode(&drop, out);
  assert_golden(out, n,
                "12 0b 00 1f 0300000000000000 0400000000000000 0500000000000000 0600000000000000 "
                "20 01000000 6e 05 63 ");
  assert_int_equal(decode(out, n, &back), 0);
  assert_true(slice_is(back.notes, "n"));
  assert_memory_equal(&back.origin.undone, &drop.origin.undone, sizeof drop.origin.undone);
  for (size_t cut = 0; cut < n; cut++) assert_int_equal(decode(out, cut, &back), CORACLE_EMALFORMED);

  assert_int_equal(decode(out + 3, n - 3, &back), CORACLE_EMALFORMED); /* without an origin */
  out[1] = ORIGIN_WRITE;
  assert_int_equal(decode(out, n, &back), CORACLE_EMALFORMED);
  out[1] = ORIGIN_UNDO;
  out[12] = 0; /* until */
  assert_int_equal(decode(out, n, &back), CORACLE_EMALFORMED);
  assert_int_equal(decode("\x12\1\0\x20\0\0\0\0\5c", 10, &back), CORACLE_EMALFORMED);      /* empty notes */
  assert_int_equal(decode("\x12\1\0\x20\1\0\0\0n\x11\1c", 12, &back), CORACLE_EMALFORMED); /* of a schema */
}
