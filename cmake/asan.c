/* Linked into every program that is built with AddressSanitizer. A job that keeps the address of a local
 * variable until its next slice is found only with this option, which gcc leaves off. */
const char *__asan_default_options(void);
const char *__asan_default_options(void) {
  return "detect_stack_use_after_return=1";
}
