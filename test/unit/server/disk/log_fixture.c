#include "log_fixture.h"

struct log_case c;
struct fake_files *whole;

int set_up(void **state) {
  (void)state;
  log_case_begin(&c, 1);
  return log_case_open(&c);
}

int tear_down(void **state) {
  (void)state;
  log_case_end(&c);
  return 0;
}

void make_sample(void) {
  log_case_sample(&c);
  whole = c.disk;
}

void harm_anew(void) {
  c.disk = fake_files_copy(whole, 1);
}

void done(void) {
  log_case_close(&c);
  fake_files_free(c.disk);
  c.disk = whole;
}
