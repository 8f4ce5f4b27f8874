/* Sets the spare_bytes of every run. A node never gives a run so little that small collections exceed it. */
#ifndef TEST_SPARE_MEMORY_H
#define TEST_SPARE_MEMORY_H

#include <stdint.h>

extern uint64_t spare_memory_bytes;

#endif
