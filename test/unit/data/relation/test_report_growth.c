/* Goal: ten times the documents cost a report at most twelve times the work and memory, with indexes and
 * without. Method: the work is the number of equal slices, and the memory is the most that the request
 * reports between two of them. The benchmark `turns` shows that the units of a slice are honest. */
#include "relation_case.h"

#define CUSTOMER "join={'customer':{'one':'customers','by':'customerId'"
#define ORDERS(kind, more) "join={'j':{'" kind "':'orders','by':'customerId'" more "}}"
#define CSV "Accept: text/csv\r\n"

enum { SMALL = 2000, ORDERS_OF_ONE = 5, SLICE_UNITS = 4000 };

static const char *const reports[][2] = {
    {"orders?sort=customer.name&" CUSTOMER "}}"},
    {"orders?sort=-customer.name&state:eq=1&count=false&" CUSTOMER "}}"},
    {"orders?customer.region:eq=3&group=state&" CUSTOMER "}}"},
    {"orders?total:gtField=customer.region&" CUSTOMER "}}"},
    {"orders?group=customer.name&sum=x&sort=-sum.x&limit=9&compute={'x':{'times':['total',1e-20]}}&" CUSTOMER
     "}}"},
    {"orders?sort=customer.n&" CUSTOMER ",'join':{'n':{'count':'orders','by':'customerId'}}}}"},
    {"orders?max=region.n&join={'region':{'one':'customers','by':'state','join':{'n':{'avg':'orders','by':'"
     "state','of':'total'}}}}"},
    {"orders?sort=x&compute={'x':{'minus':[0,'total']}}"},
    {"customers?sort=-j&" ORDERS("sum", ",'of':'total'")},
    {"customers?sort=-j&" ORDERS("count_distinct", ",'of':'total'")},
    {"orders?group=customer.region&count_distinct=id,customerId&" CUSTOMER "}}"},
    {"customers?group=j.state&" ORDERS("first", ",'sort':'-total'")},
    {"customers?j:gt=5&" ORDERS("max", ",'of':'total','filter':{'state':1}")},
    {"customers?" ORDERS("avg", ",'of':'total'"), "Accept: application/x-ndjson\r\n"},
    {"orders?" CUSTOMER "}}", CSV},
    {"orders?sort=customer.name&fields=id,customer.name&" CUSTOMER "}}", CSV},
};

struct cost {
  size_t slices, bytes;
};

static struct cost cost_of(struct client *c, const char *const report[2]) {
  struct cost cost = {0};
  ask_begin(c, "GET", quoted(COLLECTIONS "%s", report[0]), report[1], (struct slice){0});
  while (ask_on(c))
    if (api_call_bytes(&c->call) > cost.bytes) cost.bytes = api_call_bytes(&c->call);
  cost.slices = c->slices;
  ask_end(c);
  assert_answer(c, 200, "");
  return cost;
}

static void open_shop(struct client *c, size_t orders_n) {
  const size_t customers_n = orders_n / ORDERS_OF_ONE;
  client_open(c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < customers_n; i++)
    store(c, "customers",
          quoted("{'id':%zu,'name':'n%07zu','region':%zu}", i, i * 7919 % customers_n, i % 7));
  for (size_t i = 0; i < orders_n; i++)
    store(c, "orders",
          quoted("{'id':%zu,'customerId':%zu,'state':%zu,'total':%zu.25}", i, i * 31 % customers_n, i % 3,
                 i % 997));
  c->budget = SLICE_UNITS;
}

TEST(reports_grow_no_faster_than_their_documents) {
  struct client small, large;
  open_shop(&small, SMALL);
  open_shop(&large, 10 * SMALL);
  for (int has_indexes = 0; has_indexes < 2; has_indexes++) {
    for (size_t i = 0; i < COUNT(reports); i++) {
      const struct cost a = cost_of(&small, reports[i]), b = cost_of(&large, reports[i]);
      if (a.bytes == 0 || b.slices > 12 * a.slices || b.bytes > 12 * a.bytes)
        fail_msg("from %zu to %zu slices, and from %zu to %zu bytes: %s", a.slices, b.slices, a.bytes,
                 b.bytes, reports[i][0]);
    }
    for (struct client *c = &small; c != NULL; c = c == &small ? &large : NULL) {
      declare_index(c, "orders", "customerId");
      declare_index(c, "orders", "state");
      declare_index(c, "customers", "name");
    }
  }
  client_close(&small);
  client_close(&large);
}
