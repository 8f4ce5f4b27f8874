/* Goal: a read is refused exactly if a cascade or null of its transaction's deletes can reach it. Method: one
 * chain of references with each kind of action, and a tree. */
#include "transaction_case.h"

/* The JSON has ' for ". Returns false if the read is refused for a delete. */
static bool is_answered(struct client *c, const char *read) {
  struct bytes body = {0};
  bytes_printf(&body, "{'reads':[{%s}]}", read);
  for (size_t i = 0; i < body.n; i++)
    if (body.data[i] == '\'') body.data[i] = '"';
  ask(c, "POST", "/v1/reads", JSON, bytes_text(&body));
  bytes_close(&body);
  if (c->status == 200) return true;
  assert_problem(c, 400, "invalid_read");
  if (strstr(c->body, "Read before the delete") == NULL) fail_msg("%s: %s", read, c->body);
  return false;
}

static void open_references(struct client *c) {
  static const char *const targets[] = {
      "/v1/collections/albums/references/user?to=users&on_delete=cascade",
      "/v1/collections/photos/references/album?to=albums&on_delete=cascade",
      "/v1/collections/posts/references/photo?to=photos&on_delete=null",
      "/v1/collections/likes/references/post?to=posts&on_delete=cascade",
      "/v1/collections/bills/references/user?to=users",
      "/v1/collections/tree/references/parent?to=tree&on_delete=cascade",
  };
  client_open(c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    ask(c, "PUT", targets[i], NULL, NULL);
    assert_int_equal(c->status, 201);
  }
}

TEST(cascades_lead_on_and_nulls_do_not) {
  struct client c;
  open_references(&c);
  assert_false(is_answered(&c, "'path':'albums','deleted':['users']"));
  assert_false(is_answered(&c, "'path':'photos/1','deleted':['bills','users']"));
  assert_false(is_answered(&c, "'path':'posts','group':'photo','deleted':['users']"));
  assert_false(is_answered(&c, "'path':'tree','limit':0,'deleted':['tree']"));
  assert_true(is_answered(&c, "'path':'likes','deleted':['users','albums','photos']"));
  assert_true(is_answered(&c, "'path':'bills','deleted':['users']"));
  assert_true(is_answered(&c, "'path':'users','deleted':['users','albums','tree']"));
  assert_true(is_answered(&c, "'path':'photos','deleted':[]"));
  client_close(&c);
}

TEST(expansions_and_joins_count) {
  struct client c;
  open_references(&c);
  assert_false(is_answered(&c, "'path':'likes','expand':'post:posts','deleted':['photos']"));
  assert_false(
      is_answered(&c, "'path':'likes/1','join':{'p':{'one':'posts','by':'post'}},'deleted':['albums']"));
  assert_true(is_answered(&c, "'path':'likes','expand':'post:posts','deleted':['bills']"));
  client_close(&c);
}

TEST(the_deletions_of_an_overlay_count) {
  struct client c;
  open_references(&c);
  assert_false(is_answered(&c, "'path':'tree','overlay':[{'path':'tree/1','document':null}]"));
  assert_false(is_answered(&c, "'path':'tree/2','overlay':[{'path':'tree/1','document':null}]"));
  assert_false(is_answered(
      &c, "'path':'photos','expand':'album:albums','overlay':[{'path':'albums/1','document':null}]"));
  assert_true(is_answered(&c, "'path':'tree/1','overlay':[{'path':'tree/1','document':null}]"));
  assert_true(is_answered(&c, "'path':'tree','overlay':[{'path':'tree/1','document':{}}]"));
  assert_true(is_answered(&c, "'path':'albums','overlay':[{'path':'albums/1','document':null}]"));
  client_close(&c);
}

TEST(the_field_takes_only_names) {
  struct client c;
  open_references(&c);
  ask(&c, "POST", "/v1/reads", JSON, "{\"reads\":[{\"path\":\"photos\",\"deleted\":\"albums\"}]}");
  assert_problem(&c, 400, "invalid_read");
  ask(&c, "POST", "/v1/reads", JSON, "{\"reads\":[{\"path\":\"photos\",\"deleted\":[1]}]}");
  assert_problem(&c, 400, "invalid_read");
  client_close(&c);
}
