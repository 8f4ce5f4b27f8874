/* Goal: a node that was not told its data directory takes its own data if there is any, and never data that
 * another process uses or that is of another cluster. Method: the situations that users get into, a row each:
 * what folders there are, and which one the node gets. */
#include "net/internal.h"

#include <stdio.h>

#include "unit.h"

enum { FOLDERS_MAX = 4, USUAL = 8000, OTHER = 9000 };

struct left {
  const char *name;
  char cluster;       /* 'a', 'b'; 0: it has no data */
  const char *user;   /* the node that uses it; NULL: none does */
  uint16_t election;  /* where it was last used; 0: nobody noted it */
  uint64_t copied_of; /* the node id of this folder, from 1; 0: it is no copy */
};

struct situation {
  const char *what;
  struct left left[FOLDERS_MAX];
  const char *name;
  uint16_t election; /* 0: the usual one */
  bool port_is_given, name_is_given, forgets, is_held;
  const char *taken; /* or the new one; NULL: unclear */
  enum folders_verdict verdict;
};

static const struct situation situations[] = {
    {.what = "the first start of all", .name = "den-8001", .taken = "den-8001", .verdict = FOLDERS_MAKE},
    {.what = "again",
     .left = {{"den-8001", 'a'}, {"den-8002", 'a'}},
     .name = "den-8002",
     .taken = "den-8002"},
    {.what = "another hostname",
     .left = {{"den-8001", 'a'}, {"den-8002", 'a'}},
     .name = "cafe-8002",
     .taken = "den-8002"},
    {.what = "a hostname with a port in it",
     .left = {{"den-8001-8001", 'a'}, {"den-8002", 'a'}},
     .name = "den-8001",
     .taken = "den-8001-8001"},
    {.what = "a third port, since somebody has the first one",
     .left = {{"den-8001", 'a'}, {"den-8002", 'a', "den-8002"}, {"den-8003", 'a', "den-8003"}},
     .name = "den-8004",
     .is_held = true,
     .taken = "den-8001"},
    {.what = "a second node joins",
     .left = {{"den-8001", 'a', "den-8001"}},
     .name = "den-8002",
     .taken = "den-8002",
     .verdict = FOLDERS_MAKE},
    {.what = "the same, where the first one has another port now",
     .left = {{"den-8001", 'a', "den-8002"}},
     .name = "den-8001",
     .taken = "den-8002",
     .verdict = FOLDERS_MAKE},
    {.what = "a second node joins where another cluster has left data",
     .left = {{"den-8001", 'a', "den-8001"}, {"cafe-8001", 'b'}, {"cafe-8002", 'b'}},
     .name = "den-8002",
     .taken = "den-8002",
     .verdict = FOLDERS_MAKE},
    {.what = "nodes run here, but with data from elsewhere",
     .left = {{"cafe-8001", 'b'}},
     .name = "den-8002",
     .is_held = true,
     .taken = "den-8002",
     .verdict = FOLDERS_MAKE},
    {.what = "a copy of what a running node has",
     .left = {{"den-8001", 'a', "den-8001"}, {"den-8003", 'a', .copied_of = 1}},
     .name = "den-8002",
     .taken = "den-8002",
     .verdict = FOLDERS_MAKE},
    {.what = "a folder that was put aside",
     .left = {{"den-8001.damaged", 'a'}, {"old", 'a'}, {"den-08001", 'a'}, {"den-80010000", 'a'}},
     .name = "den-8001",
     .taken = "den-8001",
     .verdict = FOLDERS_MAKE},
    {.what = "data of two clusters",
     .left = {{"den-8001", 'a'}, {"cafe-8001", 'b'}},
     .name = "inn-8001",
     .verdict = FOLDERS_UNCLEAR},
    {.what = "data of two clusters, one of them from this host",
     .left = {{"cafe-8001", 'b'}, {"den-8001", 'a'}},
     .name = "den-8002",
     .taken = "den-8001"},
    {.what = "two members of one cluster, as good as each other",
     .left = {{"den-8003", 'a'}, {"den-8002", 'a'}},
     .name = "den-8001",
     .taken = "den-8002"},
    {.what = "the user names another port",
     .left = {{"den-8001", 'a'}},
     .name = "den-8002",
     .port_is_given = true,
     .taken = "den-8002",
     .verdict = FOLDERS_MAKE},
    {.what = "the user has named a port before",
     .left = {{"den-9001", 'a'}},
     .name = "den-8001",
     .taken = "den-8001",
     .verdict = FOLDERS_MAKE},
    {.what = "another election address",
     .left = {{"den-8001", 'a', .election = USUAL}, {"den-8002", 'b', .election = OTHER}},
     .name = "den-8001",
     .election = OTHER,
     .taken = "den-8002"},
    {.what = "a cluster moves to another election address",
     .left = {{"den-8001", 'a', .election = USUAL}, {"den-8002", 'a', .election = OTHER}},
     .name = "den-8001",
     .election = OTHER,
     .taken = "den-8001"},
    {.what = "and its first node has done so already",
     .left = {{"den-8001", 'a', "cafe-8001", OTHER}, {"den-8002", 'a', .election = USUAL}},
     .name = "cafe-8002",
     .election = OTHER,
     .taken = "den-8002"},
    {.what = "a home folder copied to another host of --peers",
     .left = {{"den-8001", 'a', .election = OTHER}},
     .name = "attic-8001",
     .port_is_given = true,
     .taken = "attic-8001",
     .verdict = FOLDERS_MAKE},
    {.what = "the process before has let go of its port, and not of its data",
     .left = {{"den-8002", 'a', "den-8001"}, {"den-8001", 'a'}},
     .name = "den-8001",
     .taken = "den-8002",
     .verdict = FOLDERS_ENDING},
    {.what = "an own folder in which there never was anything",
     .left = {{"den-8001", 0}, {"cafe-8001", 'a'}},
     .name = "den-8001",
     .taken = "cafe-8001"},
    {.what = "the same, and nothing else",
     .left = {{"den-8001", 0}},
     .name = "den-8001",
     .taken = "den-8001"},
    {.what = "a name from the user",
     .left = {{"den-8001", 'a'}, {"x", 'b', "x"}},
     .name = "x",
     .name_is_given = true,
     .taken = "x"},
    {.what = "a new name from the user",
     .left = {{"den-8001", 'a'}},
     .name = "x",
     .name_is_given = true,
     .taken = "x",
     .verdict = FOLDERS_MAKE},
    {.what = "nothing is to be kept",
     .left = {{"cafe-8001", 'a'}},
     .name = "den-8001",
     .forgets = true,
     .taken = "den-8001",
     .verdict = FOLDERS_MAKE},
};

static struct address election_at(uint16_t port) {
  return (struct address){
      .family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = port == 0 ? (uint16_t)USUAL : port};
}

static size_t lay_out(const struct left *left, struct folder folders[FOLDERS_MAX]) {
  size_t n = 0;
  for (; n < FOLDERS_MAX && left[n].name != NULL; n++) {
    struct folder *folder = &folders[n];
    *folder = (struct folder){
        .in_use = left[n].user != NULL,
        .id = left[n].copied_of != 0 ? left[n].copied_of : n + 1,
        .cluster = {(uint8_t)left[n].cluster},
        .election_is_known = left[n].election != 0,
        .election = election_at(left[n].election),
    };
    snprintf(folder->name, sizeof folder->name, "%s", left[n].name);
    snprintf(folder->user, sizeof folder->user, "%s", left[n].user != NULL ? left[n].user : left[n].name);
  }
  return n;
}

TEST(test_situations) {
  for (size_t i = 0; i < sizeof situations / sizeof situations[0]; i++) {
    const struct situation *s = &situations[i];
    struct folder folders[FOLDERS_MAX];
    const struct folder *taken;
    char name[NODE_NAME_BYTES_MAX + 1];
    const size_t n = lay_out(s->left, folders);
    const struct folders_wish wish = {s->name,     s->name_is_given,         s->port_is_given,
                                      !s->forgets, election_at(s->election), s->is_held};
    const enum folders_verdict verdict = folders_choose(folders, n, &wish, &taken);
    if (taken != NULL)
      snprintf(name, sizeof name, "%s", taken->name);
    else
      folders_new_name(folders, n, &wish, name);
    if (verdict != s->verdict || (s->taken != NULL && strcmp(name, s->taken) != 0))
      fail_msg("%s: verdict %d, %s", s->what, (int)verdict, name);
  }
}
