/* The settings of ThreadSanitizer in every program that is built with it (CoracleSanitizers.cmake). */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

const char *__tsan_default_options(void);

/* The first finding ends the process, so no test can pass over one. A process that ends at once, since its
 * disk hangs or has failed, waits for no thread. */
const char *__tsan_default_options(void) {
  return "halt_on_error=1:report_thread_leaks=0";
}

/* libuv closes descriptors with syscall(2), of which the sanitizer hears nothing. When another thread gets
 * the same number next, that would look like a race. So this stands in for the C library's function, and
 * closes them with close(2). */
long syscall(long number, ...) {
  static long (*next)(long, ...);
  long arguments[6];
  va_list given;
  va_start(given, number);
  for (int i = 0; i < 6; i++) arguments[i] = va_arg(given, long);
  va_end(given);
  if (number == SYS_close) return close((int)arguments[0]);
  if (next == NULL) next = (long (*)(long, ...))dlsym(RTLD_NEXT, "syscall");
  return next(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]);
}
