/* A failure in the world of nodes is one of the test. */
#include "unit.h"
#include "world.h"

#include <stdlib.h>

void world_failed(struct world *w) {
  (void)w;
  fail();
  abort(); /* not reached */
}
