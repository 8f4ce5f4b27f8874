/* The log of the test that runs, opened anew for each, and copies of a whole one to be harmed: for those
 * tests of disk/log.c that have one log each. */
#ifndef CORACLE_TEST_LOG_FIXTURE_H
#define CORACLE_TEST_LOG_FIXTURE_H

#include "log_case.h"

extern struct log_case c;
extern struct fake_files *whole; /* what is harmed copies of */

/* For cmocka. */
int set_up(void **state);
int tear_down(void **state);

/* log_case_sample(), which is the whole one from now on. */
void make_sample(void);
/* c.disk is a copy of it, until done(). */
void harm_anew(void);
void done(void);

#endif
