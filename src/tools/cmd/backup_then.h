/* Runs the command of `coracle backup --then` with /bin/sh.
 *
 * The file's path is in a variable, and never in the command's text, so the shell cannot take it for code. It
 * is absolute, so no program takes it for an option or for HOST:PATH. */
#ifndef CORACLE_CMD_BACKUP_THEN_H
#define CORACLE_CMD_BACKUP_THEN_H

#include <stdbool.h>

#define BACKUP_FILE_VARIABLE "CORACLE_BACKUP_FILE"
enum { BACKUP_THEN_WHY_MAX = 128 };

/* Waits for the command, whose standard output goes to standard error. Unless it exits with 0, returns false
 * and writes the end of a sentence to `why`, such as "exited with status 1". An interrupt is passed on to the
 * shell, and ends this process. */
bool backup_then_run(const char *command, const char *file, char why[BACKUP_THEN_WHY_MAX]);

#endif
