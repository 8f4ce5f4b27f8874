/* How signals end a subcommand.
 *
 * The kernel drops a signal for a container's first process unless that process has a handler for it
 * (pid_namespaces(7)). So subcommands use these functions in place of SIG_DFL and raise(). A first process
 * then exits with the status that a shell reports for the signal. */
#ifndef CORACLE_TERMINAL_SIGNALS_H
#define CORACLE_TERMINAL_SIGNALS_H

enum { SIGNALS_STATUS = 128 }; /* a shell reports this plus the number of the signal */

/* Ends the process by that signal. A signal handler may call it. */
_Noreturn void signals_die(int number);
/* Lets that signal end the process. */
void signals_set_fatal(int number);

/* The interrupts are SIGINT, SIGTERM and SIGHUP. One that is ignored, as under nohup(1), stays ignored. */

/* Lets the interrupts end the process. */
void signals_reset_interrupts(void);
/* Calls `handler` at the first interrupt. A second one of the same kind ends the process. */
void signals_catch_interrupt_once(void (*handler)(int number));

#endif
