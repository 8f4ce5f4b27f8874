#include "terminal/signals.h"

#include <signal.h>
#include <stddef.h>
#include <unistd.h>

static void (*interrupt_handler)(int number);

static void set_handler(int number, void (*handler)(int number)) {
  sigaction(number, &(struct sigaction){.sa_handler = handler}, NULL);
}

_Noreturn void signals_die(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  set_handler(number, SIG_DFL);
  sigprocmask(SIG_UNBLOCK, &set, NULL);
  raise(number);
  _exit(SIGNALS_STATUS + number);
}

void signals_set_fatal(int number) {
  set_handler(number, getpid() == 1 ? signals_die : SIG_DFL);
}

static void on_interrupt(int number) {
  signals_set_fatal(number);
  interrupt_handler(number);
}

/* NULL makes the interrupts fatal. */
static void set_interrupts(void (*handler)(int number)) {
  static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
    struct sigaction before;
    if (sigaction(numbers[i], NULL, &before) != 0 || before.sa_handler == SIG_IGN) continue;
    if (handler != NULL)
      set_handler(numbers[i], handler);
    else
      signals_set_fatal(numbers[i]);
  }
}

void signals_reset_interrupts(void) {
  set_interrupts(NULL);
}

void signals_catch_interrupt_once(void (*handler)(int number)) {
  interrupt_handler = handler;
  set_interrupts(on_interrupt);
}
