/* Repeats a read under each switch of the planner, and under all together. */
#ifndef TEST_QUERY_SWITCHES_H
#define TEST_QUERY_SWITCHES_H

#include "api_client.h"
#include "query/costs.h"
#include "unit.h"

/* Advice takes far longer than these tests' lists, so this leaves it on for only a few of their requests. */
static inline void assert_same_under_switches(struct client *c, const char *method, const char *target,
                                              const char *headers, const char *body) {
  enum { ADVICE_INTERVAL = 32 };
  static const char *const names[] = {"\nX-Total-Count:", "\nLink:"};
  static size_t calls;
  struct bytes usual = {0}, switched = {0};
  c->budget = 0;
  for (unsigned off = 0; off <= NO_ADVICE; off = off == 0 ? 1 : 2 * off) {
    struct bytes *answer = off == 0 ? &usual : &switched;
    api_disable_plans(c->api, NO_ADVICE | (off == NO_ADVICE ? NO_ADVICE - 1 : off));
    ask(c, method, target, headers, body);
    answer->n = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
      const char *line = strstr((const char *)c->answer.data, names[i]);
      if (line != NULL) bytes_append(answer, line, strcspn(line, "\r"));
    }
    bytes_append_string(answer, c->body);
    if (!slice_equal(slice_of_bytes(answer), slice_of_bytes(&usual)))
      fail_msg("switches %#x: %s\n%.400s\n%.400s", off, body != NULL ? body : target, bytes_text(&usual),
               bytes_text(answer));
  }
  api_disable_plans(c->api, ++calls % ADVICE_INTERVAL == 0 ? 0 : NO_ADVICE);
  bytes_close(&usual);
  bytes_close(&switched);
}

#endif
