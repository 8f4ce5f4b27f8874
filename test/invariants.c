/* A test program that links this file checks the rules of raft/invariants.c, and aborts on a broken one. */
#include "raft/invariants.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void report_and_abort(uint64_t server, const char *rule) {
  fprintf(stderr, "server %" PRIx64 " breaks a rule of raft/invariants.c: %s\n", server, rule);
  abort();
}

__attribute__((constructor)) static void enable_invariants(void) {
  raft_enable_invariants(report_and_abort);
}
