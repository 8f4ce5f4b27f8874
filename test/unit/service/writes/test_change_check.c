/* Goal: a change by filter is refused before its first write, or runs to its end. A read with `guard` and a
 * dry run give the same verdict. Method: requests to a leader, in the smallest slices. */
#include <stdio.h>

#include "api_client.h"
#include "http/response.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define TICKETS                                                                                              \
  "{'id':'a','team':1,'status':'open','paid':true,'isPaid':true,'lines':[{'sku':'oar'}]}\n"                  \
  "{'id':'b','team':1,'status':'done','paid':false,'lines':[{'sku':'sail'}]}\n"                              \
  "{'id':'c','team':2,'status':'done','paid':'no','rare':1}\n"

/* Returns the text with double quotes in place of single ones. It lasts until the next call. */
__attribute__((format(printf, 1, 2))) static const char *quoted(const char *format, ...) {
  static char text[1024];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  for (char *at = text; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return text;
}

static void open_with(struct client *c, const char *lines) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, NDJSON, quoted("%s", lines));
  assert_int_equal(c->status, 200);
  c->budget = 1;
}

static void change(struct client *c, const char *filter, const char *options, const char *patch) {
  struct bytes target = {0};
  bytes_printf(&target, ITEMS "?%s&filter=", options);
  percent_encode(&target, slice_of(quoted("%s", filter)));
  ask(c, patch != NULL ? "PATCH" : "DELETE", bytes_text(&target), patch != NULL ? JSON : NULL,
      patch != NULL ? quoted("%s", patch) : NULL);
  bytes_close(&target);
}

static void assert_says(const struct client *c, const char *what, const char *words) {
  if (strstr(c->body, words) == NULL) fail_msg("%s lacks %s: %s", what, words, c->body);
}

TEST(each_way_to_ask_gives_the_same_verdict) {
  static const struct {
    const char *filter;
    int limit;
    const char *patch, *refusal; /* NULL for a delete, and if it passes */
  } rows[] = {
      {"{'stauts':{'ne':'open'}}", 9, NULL, "Did you mean status instead of stauts?"},
      {"{'Status':{'ne':'open'},'team':1}", 9, NULL, "Did you mean status"},
      {"{'is_paid':{'ne':true},'team':1}", 9, NULL, "Did you mean isPaid"},
      {"{'statu':{'notIn':['open']},'team':1}", 2, "{'seen':true}", "Did you mean status"},
      {"{'lines.skus':{'ne':'oar'},'team':1}", 9, NULL, "Did you mean sku instead of skus?"},
      {"{'$not':{'lines':{'any':{'ksu':'oar'}}},'team':1}", 9, NULL, "the field lines.*.ksu"},
      {"{'colour':{'ne':'red'}}", 9, NULL, "Stored names: id, team, status, paid, isPaid, lines, rare."},
      {"{'colour':{'ne':'red'},'team':1}", 2, NULL, "negates the field colour, which no document has"},
      {"{'lines.colour':{'ne':'red'},'team':1}", 9, NULL, "Stored names in lines: sku."},
      {"{'colour':{'ne':'red'}}", 9, "{'colour':'red'}", NULL},
      {"{'$or':[{'colour':{'isNull':true}},{'colour':{'ne':'red'}}]}", 9, NULL, NULL},
      {"{'$or':[{'stauts':{'isNull':true}},{'stauts':{'ne':'open'}}]}", 9, NULL, "Did you mean status"},
      {"{'stauts':{'ne':'open'},'team':3}", 9, NULL, NULL},
      {"{'rare':{'ne':2}}", 2, NULL, "rare is missing"},
      {"{'rare':{'ne':2,'exists':true}}", 2, NULL, NULL},
      {"{'ispaid':{'isNull':true}}", 9, NULL, "asks for the absence of the field ispaid"},
      {"{'ispaid':{'exists':false}}", 9, "{'ispaid':true}", NULL},
      {"{'rate':{'isNull':true},'team':2}", 9, NULL, "Did you mean rare"},
      {"{'colour':{'isNull':true}}", 9, NULL, NULL},
      {"{'paid':{'ne':true}}", 9, NULL, "paid is \\\"no\\\""},
      {"{'paid':{'ne':true},'team':1}", 9, NULL, NULL},
      {"{'paid':{'ne':5}}", 9, "{'paid':5}", "another type"},
      {"{'$or':[{'paid':{'ne':true}},{'team':1}]}", 2, NULL, NULL},
      {"{'status':{'neField':'stauts'},'team':1}", 9, NULL, "Did you mean status instead of stauts?"},
      {"{'colour':{'neField':'status'},'team':1}", 9, NULL, "the field colour, which no"},
      {"{'status':{'neField':'colour'},'team':1}", 2, NULL, "the field colour, which no"},
      {"{'$not':{'team':{'ltField':'colour'}},'team':1}", 9, NULL, "first store that field"},
      {"{'$not':{'lines':{'any':{'sku':{'eqField':'old'}}}},'team':1}", 9, NULL, "the field lines.*.old"},
      {"{'team':{'ltField':'colour'}}", 9, NULL, NULL},
      {"{'team':{'neField':'rare'},'id':'a'}", 9, NULL, "rare is missing"},
      {"{'colour':{'neField':'status'}}", 9, "{'colour':'red'}", NULL},
      {"{'colour':{'neField':'shade'}}", 9, "{'colour':'red'}", "the field shade"},
      {"{'status':{'neField':'colour'},'colour':{'isNull':true}}", 9, NULL, NULL},
      {"{'team':{'neField':'status'}}", 9, NULL, "team is 1, and status is \\\"open\\\""},
      {"{'team':{'neField':'status','exists':true},'status':{'exists':true}}", 9, NULL, "never meet"},
      {"{'$or':[{'team':{'neField':'status'}},{'team':{'isNull':true}},{'status':{'isNull':true}}]}", 9, NULL,
       NULL},
      {"{'paid':{'ne':true,'exists':true}}", 9, NULL, "add the alternative isNull"},
      {"{'paid':{'neField':'isPaid'}}", 9, NULL, "isPaid is missing"},
      {"{'$not':{'paid':{'ltField':'isPaid'}}}", 9, NULL, "such values never meet"},
      {"{'lines.sku':{'eqField':'status'}}", 9, NULL, "leads through an array"},
      {"{'status':{'neField':'lines.sku'}}", 9, NULL, "leads through an array"},
      {"{'rare':null}", 9, NULL, "Is a variable unset?"},
      {"{'rare':{'ne':null}}", 9, NULL, "Is a variable unset?"},
      {"{'rare':{'isNull':true}}", 9, NULL, NULL},
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    const char *filter = rows[i].filter, *patch = rows[i].patch, *refusal = rows[i].refusal;
    char options[64];
    struct client c;
    open_with(&c, TICKETS);
    const uint64_t before = replica_applied(c.replica);

    ask(&c, "POST", "/v1/reads", JSON,
        quoted("{'reads':[{'path':'items','filter':%s,'limit':%d,'guard':%s}]}", filter, rows[i].limit,
               patch != NULL ? patch : "'delete'"));
    assert_says(&c, filter, refusal != NULL ? refusal : "\"documents\"");
    snprintf(options, sizeof options, "dry_run=true&limit=%d", rows[i].limit);
    change(&c, filter, options, patch);
    assert_says(&c, filter, refusal != NULL ? refusal : "\"changed\"");

    change(&c, filter, rows[i].limit == 9 ? "limit=all" : options + strlen("dry_run=true&"), patch);
    if (c.status != (refusal != NULL ? 400 : 200)) fail_msg("%s: %s", filter, c.body);
    if (refusal != NULL) {
      assert_says(&c, filter, refusal);
      assert_int_equal(replica_applied(c.replica), before);
    }
    client_close(&c);
  }
}

TEST(two_times_are_refused_only_where_their_forms_decide) {
  static const char *const rows[][4] = {
      {"2026-01-31", "2026-01-31T10:00:00Z", "ltField", "a time within it"},
      {"2026-01-31T10:00:00Z", "2026-01-31", "lteField", "a time within it"},
      {"2026-01-31", "2026-01-31T10:00:00Z", "lteField", "\"changed\":1"},
      {"2026-01-30", "2026-01-31T10:00:00Z", "ltField", "\"changed\":1"},
      {"2026-01-31T12:00", "2026-01-31T10:00-08:00", "gtField", "one has no zone"},
      {"2026-01-31T22:00", "2026-01-31T10:00-08:00", "gtField", "\"changed\":1"},
      {"2026-01-31T12:00Z", "2026-01-31T10:00-08:00", "gtField", "\"changed\":0"},
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    char text[128];
    struct client c;
    snprintf(text, sizeof text, "{'id':'x','a':'%s','b':'%s'}\n", rows[i][0], rows[i][1]);
    open_with(&c, text);
    snprintf(text, sizeof text, "{'a':{'%s':'b'}}", rows[i][2]);
    change(&c, text, "limit=all", NULL);
    assert_says(&c, text, rows[i][3]);
    client_close(&c);
  }
}

TEST(a_claim_takes_a_field_that_no_document_has) {
  struct client c;
  open_with(&c, TICKETS);
  change(&c, "{'locked':{'ne':true}}", "limit=1", NULL);
  assert_says(&c, "the claim", "\"changed\":1");
  client_close(&c);
}

TEST(a_claim_is_refused_at_its_first_match) {
  struct client c;
  open_with(&c, "{'id':'a','owner':7}\n{'id':'b','owner':'bo'}\n");
  change(&c, "{'owner':{'ne':'ada'}}", "limit=1", "{'owner':'ada'}");
  assert_says(&c, "the claim", "owner is 7");
  change(&c, "{'owner':{'ne':'ada'}}", "limit=1&sort=-id", "{'owner':'ada'}");
  assert_says(&c, "the claim", "\"id\":\"b\"");
  client_close(&c);
}

TEST(a_day_includes_its_times_unless_a_document_has_just_that_day) {
  static const char *const rows[][3] = {
      {"{'id':'c','at':'2026-01-30'}", "{'at':{'lte':'2026-01-31'}}", "\"changed\":2"},
      {"{'id':'c','at':'2026-01-30'}", "{'at':{'gt':'2026-01-31'}}", "\"changed\":1"},
      {"{'id':'c','at':'2026-01-31'}", "{'at':{'lte':'2026-01-31'}}", "has the bound itself"},
      {"{'id':'c','at':'2026-01-31'}", "{'at':{'lte':'2026-01'}}", "\"changed\":2"},
      {"{'id':'c','at':'2026-01'}", "{'$not':{'at':{'gt':'2026-01'}}}", "has the bound itself"},
      /* The harmless period hides no other ambiguity of the same document. */
      {"{'id':'c','at':'2026-01-30','n':1}", "{'at':{'lte':'2026-01-31'},'n':{'ne':2}}", "n is missing"},
      /* Nor does it make another one count, if the document matches without that one. */
      {"{'id':'c','at':'2026-01-30','n':1}",
       "{'id':{'ne':'b'},'$or':[{'at':{'lte':'2026-01-31'}},{'n':{'ne':2}}]}", "\"changed\":2"},
      {"{'id':'c','at':'2026-01-30','n':1}",
       "{'id':{'ne':'b'},'$or':[{'n':{'ne':2}},{'at':{'lte':'2026-01-31'}}]}", "\"changed\":2"},
      {"{'id':'c','at':'2026-01-31','n':1}",
       "{'id':{'ne':'b'},'$or':[{'at':{'lte':'2026-01-31'}},{'n':{'ne':2}}]}", "has the bound itself"},
  };
  static const char *const limits[] = {"limit=all", "limit=9", "limit=all&sort=at"};
  for (size_t i = 0; i < COUNT(rows) * COUNT(limits); i++) {
    const char *const *row = rows[i / COUNT(limits)];
    char lines[256];
    struct client c;
    snprintf(lines, sizeof lines,
             "{'id':'a','at':'2026-01-31T10:00Z'}\n{'id':'b','at':'2026-02-01T00:00Z'}\n%s\n", row[0]);
    open_with(&c, lines);
    change(&c, row[1], limits[i % COUNT(limits)], NULL);
    assert_says(&c, row[1], row[2]);
    client_close(&c);
  }
}

#define RAISE "[{'op':'increment','path':'/price','value':1}]"

/* Stores more products than one batch has. Each twentieth from `first_odd` on has the other price. */
static void open_with_products(struct client *c, size_t first_odd, const char *odd_price) {
  struct bytes lines = {0};
  for (size_t n = 0; n < 900; n++)
    bytes_printf(&lines, "{\"id\":\"%04zu\",\"price\":%s}\n", n,
                 n >= first_odd && n % 20 == 0 ? odd_price : "10");
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, NDJSON, bytes_text(&lines));
  assert_int_equal(c->status, 200);
  bytes_close(&lines);
  c->budget = 300;
}

TEST(a_patch_that_fails_on_late_matches_changes_nothing) {
  static const char *const options[] = {"limit=all", "limit=900", "limit=all&sort=id",
                                        "limit=all&dry_run=true"};
  for (size_t i = 0; i < COUNT(options); i++) {
    struct client c;
    open_with_products(&c, 600, "null");
    const uint64_t before = replica_applied(c.replica);
    change(&c, "{'id':{'exists':true}}", options[i], RAISE);
    assert_int_equal(c.status, 422);
    assert_says(&c, options[i], "fails for 15 of 900 matches");
    assert_says(&c, options[i], "\"id\":\"0600\",\"changed\":0,\"failed\":15");
    assert_says(&c, options[i], "\"id\":\"0780\"}]");
    assert_int_equal(replica_applied(c.replica), before);

    change(&c, "{'id':{'exists':true}}", "limit=600&dry_run=true", RAISE);
    assert_string_equal(c.body, "{\"changed\":600,\"dry_run\":true}");
    assert_int_equal(replica_applied(c.replica), before);
    client_close(&c);
  }
}

TEST(the_trial_has_the_schema) {
  static const char *const rows[][3] = {
      {"100", "", RAISE},
      {"101", "&existing=keep", "{'note':'a'}"}, /* the old document itself violates the schema */
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    char target[128];
    struct client c;
    open_with_products(&c, 880, rows[i][0]);
    snprintf(target, sizeof target, ITEMS "/schema/current?strict=false%s", rows[i][1]);
    ask(&c, "PUT", target, JSON, quoted("{'properties':{'price':{'maximum':100}}}"));
    assert_int_equal(c.status, 201);
    const uint64_t before = replica_applied(c.replica);
    change(&c, "{'id':{'exists':true}}", "limit=all", rows[i][2]);
    assert_says(&c, rows[i][2], "schema_violated");
    assert_says(&c, rows[i][2], "fails for 1 of 900 matches");
    assert_int_equal(replica_applied(c.replica), before);
    client_close(&c);
  }
}

TEST(a_strict_schema_checks_its_fields_itself) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/schema/current?strict=true", JSON,
      quoted("{'properties':{'done':{'type':'boolean'},'code':{'type':'string'},'free':{}}}"));
  ask(&c, "POST", ITEMS, NDJSON, quoted("{'id':'a','code':'10','free':[1]}\n{'id':'b'}\n"));
  static const char *const filters[][2] = {{"done:ne=true", "\"changed\":2"},
                                           {"done:isNull=true", "\"changed\":2"},
                                           {"free:ne=1", "another type"},
                                           {"free.x:ne=1", "which no document has"},
                                           {"code:lt=5", "by that string's value"}};
  for (size_t i = 0; i < COUNT(filters); i++) {
    char target[128];
    snprintf(target, sizeof target, ITEMS "?limit=all&dry_run=true&%s", filters[i][0]);
    ask(&c, "DELETE", target, NULL, NULL);
    assert_says(&c, filters[i][0], filters[i][1]);
  }
  client_close(&c);
}

static size_t written_at_slice;

static void write_text_once(struct client *c) {
  const struct command put = {.type = COMMAND_PUT,
                              .collection = slice_of("items"),
                              .id = slice_of("b"),
                              .body = slice_of("{\"id\":\"b\",\"paid\":\"yes\"}")};
  if (c->slices == written_at_slice) fake_replica_write(c->replica, &put);
}

TEST(a_document_that_becomes_ambiguous_is_spared_at_any_moment) {
  size_t spared_n = 0;
  for (written_at_slice = 0;; written_at_slice++) {
    struct client c;
    open_with(&c, "{'id':'a','paid':false}\n{'id':'b','paid':false}\n{'id':'c','paid':false}\n");
    c.between = write_text_once;
    change(&c, "{'paid':{'ne':true}}", "limit=all", NULL);
    const uint64_t left_n = store_count(replica_store(c.replica), slice_of("items"));
    const bool has_text = store_get(replica_store(c.replica), slice_of("items"), slice_of("b")) != NULL;
    const int status = c.status;
    client_close(&c);
    if (!has_text) break; /* the write came too late */
    assert_int_equal(left_n, status == 400 ? 3 : 1);
    spared_n += status == 200;
  }
  assert_true(spared_n > 3);
}

/* ---- The results of the trial ---- */

static struct command overtaking;
static bool has_overtaken;

static const struct store_record *stored_b(const struct client *c) {
  return store_get(replica_store(c->replica), slice_of("items"), slice_of("b"));
}

static void overtake_once(struct client *c) {
  if (c->slices != written_at_slice || !slice_is(store_record_body(stored_b(c)), "{\"id\":\"b\",\"n\":5}"))
    return;
  fake_replica_write(c->replica, &overtaking);
  has_overtaken = true;
}

/* Increments two documents, with the command at each moment before the second one is written. */
static void assert_overtaken(struct command command, const char *expected) {
  overtaking = command;
  for (written_at_slice = 0, has_overtaken = true; has_overtaken; written_at_slice++) {
    struct client c;
    open_with(&c, "");
    ask(&c, "PUT", ITEMS "/schema/current", JSON, quoted("{'properties':{'n':{'maximum':99}}}"));
    ask(&c, "POST", ITEMS, NDJSON, quoted("{'id':'a','n':1}\n{'id':'b','n':5}\n"));
    has_overtaken = false;
    c.between = overtake_once;
    change(&c, "{'n':{'gt':0}}", "limit=all", "[{'op':'increment','path':'/n','value':1}]");
    if (has_overtaken) assert_true(slice_is(store_record_body(stored_b(&c)), quoted("%s", expected)));
    client_close(&c);
  }
  assert_true(written_at_slice > 3);
}

TEST(a_document_that_is_written_after_its_trial_is_patched_again) {
  assert_overtaken((struct command){.type = COMMAND_PUT,
                                    .collection = slice_of("items"),
                                    .id = slice_of("b"),
                                    .body = slice_of("{\"id\":\"b\",\"n\":7}")},
                   "{'id':'b','n':8}");
}

TEST(a_schema_that_is_declared_after_the_trial_counts) {
  assert_overtaken((struct command){.type = COMMAND_DECLARE_SCHEMA,
                                    .collection = slice_of("items"),
                                    .body = slice_of("{\"properties\":{\"n\":{\"maximum\":5}}}")},
                   "{'id':'b','n':5}");
}
