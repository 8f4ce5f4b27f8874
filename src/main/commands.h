/* The subcommands that need more rooms than cli/. Each returns the exit status; argv[0] is its name. */
#ifndef CORACLE_MAIN_COMMANDS_H
#define CORACLE_MAIN_COMMANDS_H

int serve_command(int argc, char **argv); /* serve.c */
int doctor_command(int argc, char **argv);

int csv_command(int argc, char **argv); /* file_commands.c */
int inspect_command(int argc, char **argv);
int recover_command(int argc, char **argv);
int secret_command(int argc, char **argv);

#endif
