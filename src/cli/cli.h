/* The commands for people at a terminal. They ask a running cluster, or look at this host; `coracle serve` is
 * in net/.
 *
 * argv[0] is the command's name. Each returns the exit status: 0 when its work was done, 1 after a sentence
 * on standard error when it was not, 2 for a bad option. */
#ifndef CORACLE_CLI_CLI_H
#define CORACLE_CLI_CLI_H

/* Shows a cluster's health, once or every second. Status 0 means that writes are taken. */
int status_command(int argc, char **argv);

/* Show the members of a cluster, remove one, and set how many vote. */
int members_command(int argc, char **argv);
int remove_command(int argc, char **argv);
int resize_command(int argc, char **argv);

/* Hands leadership on, and waits until the next node leads. Status 0 also if that node has led already. */
int lead_command(int argc, char **argv);

/* Shows and changes who may do what in a cluster. A new token is the only text on standard output. */
int token_command(int argc, char **argv);

/* Save all documents of a cluster to a file, and put them back. */
int backup_command(int argc, char **argv);
int restore_command(int argc, char **argv);

/* Stores the documents of a CSV, JSON or NDJSON file. Status 1 also if some were not taken. */
int import_command(int argc, char **argv);

/* Judges the environment as `coracle serve` does. Appends why a node would not start, and a sentence for each
 * variable that sets nothing; each text with a NUL. */
struct bytes;
typedef void doctor_judge_variables(struct bytes *refusal, struct bytes *warnings);

/* Looks for everything that keeps a node from working, and names the remedies. It takes the options and the
 * environment of `coracle serve` that say where a node is. Status 0 means that nothing is wrong. */
int doctor(int argc, char **argv, doctor_judge_variables *);

/* Runs a cluster of several nodes on this host, and shows and checks it from its election to the loss and the
 * return of its leader. The README starts with it, so it has to work without any set-up, and leaves nothing
 * behind however it ends. Status 1: a part of the tour failed; 128 and the signal's number: it was stopped
 * before the end of the tour. */
int demo(int argc, char **argv);

#endif
