/* `coracle lock NAME -- COMMAND` runs a command while it holds a lock. The lock's document and its timing are
 * those of all clients: docs/internals/clients.md, "A lock". */
#include "base/utf8.h"
#include "client/reply.h"
#include "client/retry.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "cmd/lock/guard.h"
#include "http/response.h"
#include "requests/timeout_option.h"
#include "terminal/clock.h"
#include "terminal/signals.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
  POLL_INTERVAL_MS = 200, /* while another process holds the lock */
  /* The exit statuses avoid the small numbers, which commands use. */
  STATUS_TAKEN = 121,
  STATUS_LOST = 122,
  STATUS_UNAVAILABLE = 123,
  STATUS_FAILED = 125,
};

struct lock_options {
  struct client_options client;
  struct option_arguments arguments;
  uint64_t ttl_ms, wait_ms, timeout_ms; /* wait_ms is UINT64_MAX without --wait */
};

struct lock {
  struct client client;
  const char *name;
  struct bytes path, expiring_path; /* of the document; the second has `expires_in` */
  uint64_t ttl_ms, timeout_ms;
  char holder[RETRY_KEY_BYTES];
  uint64_t revision; /* of the last write that is known to have succeeded */
  uint64_t sent_ms;  /* when that write was first sent, by guard_now_ms() */
};

static uint64_t renewal_ms(const struct lock *lock) {
  return lock->sent_ms + lock->ttl_ms / 4;
}

/* From this time on the lock counts as lost. */
static uint64_t deadline_ms(const struct lock *lock) {
  return lock->sent_ms + lock->ttl_ms * 4 / 5;
}

static enum outcome request(struct lock *lock, struct http_client_call call, uint64_t total_ms) {
  call.timeout_ms = (long)smaller_of(lock->ttl_ms / 5, RETRY_ATTEMPT_MS);
  return retry_request(&lock->client, call, total_ms);
}

/* Sends a write that starts the time to live again. */
static enum outcome extend(struct lock *lock, struct http_client_call call, uint64_t total_ms) {
  const uint64_t sent_ms = guard_now_ms();
  call.url = bytes_text(&lock->expiring_path);
  const enum outcome outcome = request(lock, call, total_ms);
  if (outcome != OUTCOME_DONE) return outcome;
  lock->sent_ms = sent_ms;
  lock->revision = reply_etag_revision(&lock->client.reply);
  return OUTCOME_DONE;
}

/* Tries to renew the lock until its deadline. Returns OUTCOME_MISSING if the lock is lost. */
static enum outcome renew(struct lock *lock) {
  char patch[128];
  const uint64_t now_ms = guard_now_ms(), until_ms = deadline_ms(lock);
  if (now_ms >= until_ms) return OUTCOME_MISSING;
  snprintf(patch, sizeof patch, "[{\"op\":\"test\",\"path\":\"/holder\",\"value\":\"%s\"}]", lock->holder);
  const enum outcome outcome =
      extend(lock, (struct http_client_call){.method = "PATCH", .json = patch}, until_ms - now_ms);
  if (outcome != OUTCOME_MISSING && lock->client.reply.status != 422) return outcome;
  client_fail(&lock->client, "its document was deleted or replaced");
  return OUTCOME_MISSING;
}

/* Tries once to take the lock, and puts its fencing token into the environment. */
static enum outcome take(struct lock *lock) {
  char headers[128], host[256] = "", token[U64_DIGITS_MAX + 1];
  retry_make_key(lock->holder);
  gethostname(host, sizeof host - 1);
  snprintf(headers, sizeof headers, "If-None-Match: *\r\nIdempotency-Key: %s\r\n", lock->holder);

  struct bytes document = {0};
  bytes_printf(&document, "{\"holder\":\"%s\",", lock->holder);
  if (utf8_is_valid(host, strlen(host))) {
    bytes_append_string(&document, "\"host\":");
    name_quote(slice_of(host), &document);
    bytes_append_string(&document, ",");
  }
  bytes_printf(&document, "\"pid\":%d}", (int)getpid());
  const struct http_client_call call = {.method = "PUT", .json = bytes_text(&document), .headers = headers};
  const enum outcome outcome = extend(lock, call, lock->timeout_ms);
  bytes_close(&document);

  if (outcome != OUTCOME_DONE) return outcome;
  if (lock->revision == 0) {
    client_fail(&lock->client, "the response from %s has no ETag; check --node", lock->client.current);
    return OUTCOME_FAILED;
  }
  snprintf(token, sizeof token, "%" PRIu64, lock->revision);
  setenv("CORACLE_FENCING_TOKEN", token, 1);
  return guard_now_ms() < renewal_ms(lock) ? OUTCOME_DONE : renew(lock);
}

/* Takes the lock, and waits for it as long as --wait allows. */
static enum outcome acquire(struct lock *lock, uint64_t wait_ms) {
  const uint64_t until_ms = wait_ms == UINT64_MAX ? UINT64_MAX : guard_now_ms() + wait_ms;
  const struct http_client_call look = {.method = "GET", .url = bytes_text(&lock->path)};
  bool is_taken = false, has_told = false;
  for (;;) {
    /* Reading costs the cluster less than a rejected write, whose idempotency key it has to keep. */
    enum outcome outcome = is_taken ? request(lock, look, lock->timeout_ms) : OUTCOME_MISSING;
    if (outcome == OUTCOME_DONE) outcome = OUTCOME_CONFLICT;
    if (outcome == OUTCOME_MISSING) outcome = take(lock);
    if (outcome == OUTCOME_MISSING) {
      client_fail(&lock->client, "the cluster responded too slowly for a lock of this --seconds");
      outcome = OUTCOME_UNAVAILABLE;
    }
    is_taken = outcome == OUTCOME_CONFLICT;
    if (is_taken) client_fail(&lock->client, "the lock %s is taken", lock->name);
    if ((!is_taken && outcome != OUTCOME_UNAVAILABLE) || guard_now_ms() >= until_ms) return outcome;
    if (!has_told && (!is_taken || isatty(STDERR_FILENO))) {
      fprintf(stderr, "coracle lock: waiting: %s\n", lock->client.error);
      has_told = true;
    }
    clock_pause_ms(POLL_INTERVAL_MS);
  }
}

/* Renews the lock until the command has ended or the lock is lost. */
static void hold(struct lock *lock, const struct guard *guard) {
  for (uint64_t next_ms = renewal_ms(lock); !guard_wait(guard, next_ms);) {
    const enum outcome outcome = renew(lock);
    if (outcome == OUTCOME_MISSING) {
      guard_set_deadline(guard_now_ms());
      return;
    }
    if (outcome == OUTCOME_DONE) guard_set_deadline(deadline_ms(lock));
    next_ms = outcome == OUTCOME_DONE ? renewal_ms(lock) : guard_now_ms() + lock->ttl_ms / 20;
  }
}

/* Deletes the lock's document if it is still ours. Returns false if that is not known to have happened. */
static bool release(struct lock *lock, uint64_t total_ms) {
  const struct http_client_reply *reply = &lock->client.reply;
  for (;;) {
    char header[64];
    snprintf(header, sizeof header, "If-Match: \"%" PRIu64 "\"\r\n", lock->revision);
    const enum outcome outcome = request(
        lock,
        (struct http_client_call){.method = "DELETE", .url = bytes_text(&lock->path), .headers = header},
        total_ms);
    if (outcome != OUTCOME_CONFLICT) return outcome == OUTCOME_DONE || outcome == OUTCOME_MISSING;

    /* A renewal whose response was lost has changed the ETag. */
    const bool is_ours = field_is(field_of(reply_json(reply), "current"), "holder", lock->holder);
    if (!is_ours || reply_etag_revision(reply) <= lock->revision) return !is_ours;
    lock->revision = reply_etag_revision(reply);
  }
}

/* Runs the command under the lock, releases it, and returns the exit status. */
static int run(struct lock *lock, char **command) {
  struct client *client = &lock->client;
  struct guard guard = {0};
  int status = STATUS_FAILED;
  if (!guard_start(&guard, command, deadline_ms(lock), lock->ttl_ms / 10)) {
    client_fail(client, "cannot start the command: %s", strerror(errno));
  } else {
    hold(lock, &guard);
    status = guard_finish(&guard);
    if (status == GUARD_EXPIRED)
      client_fail(client, "the lock %s was lost, so the command was ended: %s", lock->name,
                  client->error[0] != '\0' ? client->error : "it was not renewed in time");
    else if (status == GUARD_KILLED)
      client_fail(client, "the process that guards the command was killed, so the command was killed too");
    else
      client->error[0] = '\0';
  }
  client_print_error(client);

  /* Processes that were killed a moment ago may still run, so the lock is left to expire. */
  if (status == GUARD_KILLED) return STATUS_FAILED;
  const bool is_lost = status == GUARD_EXPIRED;
  if (!release(lock, smaller_of(lock->timeout_ms, is_lost ? lock->ttl_ms / 5 : lock->ttl_ms)) && !is_lost) {
    client_fail(client, "the lock %s was not released, and will expire: %s", lock->name, client->error);
    client_print_error(client);
  }
  /* bash ends a script at Ctrl-C only if the running command dies of SIGINT. */
  if (guard.is_interrupted) signals_die(SIGINT);
  return is_lost ? STATUS_LOST : status;
}

static bool check(const void *values, struct bytes *why) {
  const struct option_arguments *arguments = &((const struct lock_options *)values)->arguments;
  if (arguments->n == 1 && arguments->program != NULL && arguments->program[0] != NULL) return true;
  bytes_printf(why, "%s is missing; usage: coracle lock NAME -- COMMAND [ARGUMENT]...",
               arguments->n == 0 ? "NAME" : "COMMAND");
  return false;
}

int lock_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          SECONDS_OPTION("seconds", offsetof(struct lock_options, ttl_ms)),
          .initial = "30s",
          .max = DAY_MS,
          .has_no_variable = true,
          .help =
              "The lock's time to live, which is how long others wait if this host fails. The command may "
              "run longer, since the lock is renewed.",
      },
      {
          DURATION_OPTION("wait", offsetof(struct lock_options, wait_ms)),
          .initial_help = "no limit",
          .max = UINT32_MAX * SECOND_MS,
          .has_no_variable = true,
          .help = "How long to wait if the lock is taken or the cluster is unavailable. 0 gives up after one "
                  "try.",
      },
      CLIENT_CONNECTION_OPTIONS(struct lock_options),
      TIMEOUT_OPTION(offsetof(struct lock_options, timeout_ms)),
  };
  static const char *const notes[] = {
      "The lock expires --seconds after its last renewal. If renewals fail for 80% of that time, the command "
      "gets SIGTERM, and at 90% it gets SIGKILL. If somebody deletes or replaces the lock's document, the "
      "command gets SIGTERM at the next renewal.",
      "A helper process, lock-guard, ends the command on time even if 'coracle lock' hangs or is killed. If "
      "both processes are killed at once, the command dies, but its children survive.",
      "The command's children are ended before the lock is released. Daemons keep running, and so do "
      "processes that sudo runs as another user. A daemon here is a process that has its own session and "
      "whose parent has exited.",
      "SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 are forwarded to the command's process group. "
      "The command can read from the terminal. Ctrl-C works as usual, and Ctrl-Z has no effect.",
      "If a signal ends the command, the exit status is 128 plus its number. The status is 2 for a wrong "
      "argument, 126 if the command cannot be run, and 127 if it was not found. Status 123 comes after "
      "--wait and a last attempt that takes up to --timeout.",
      NULL,
  };
  static const struct option_command command = {
      .name = "lock",
      .help = &LOCK_HELP,
      .summary = "Takes the lock NAME, runs the command, and releases the lock. The command gets the fencing "
                 "token in CORACLE_FENCING_TOKEN. If the lock cannot be renewed, the command's processes "
                 "get SIGTERM and then SIGKILL before the lock expires. The exit status is the command's, or "
                 "121 if the lock is taken, 122 if it was lost, 123 if the cluster is unavailable, and 125 "
                 "after another error.",
      .notes = notes,
      OPTION_TABLE(table),
      .argument = "NAME -- COMMAND [ARGUMENT]...",
      .argument_offset = offsetof(struct lock_options, arguments),
      .arguments_max = 1,
      .runs_program = true,
      .check = check,
  };
  struct lock_options options = {.wait_ms = UINT64_MAX};
  int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;

  struct lock lock = {
      .name = options.arguments.at[0], .ttl_ms = options.ttl_ms, .timeout_ms = options.timeout_ms};
  client_open(&lock.client, command.name, &options.client);
  client_note_cluster(&lock.client);
  bytes_append_string(&lock.path, "/v1/collections/locks/");
  percent_encode(&lock.path, slice_of(lock.name));
  bytes_printf(&lock.expiring_path, "%s?expires_in=%" PRIu64, bytes_text(&lock.path),
               options.ttl_ms / SECOND_MS);
  const enum outcome outcome = acquire(&lock, options.wait_ms);
  if (outcome == OUTCOME_DONE) {
    status = run(&lock, options.arguments.program);
  } else {
    client_print_error(&lock.client);
    status = outcome == OUTCOME_CONFLICT      ? STATUS_TAKEN
             : outcome == OUTCOME_UNAVAILABLE ? STATUS_UNAVAILABLE
                                              : STATUS_FAILED;
  }
  client_close(&lock.client);
  bytes_close(&lock.path);
  bytes_close(&lock.expiring_path);
  return status;
}
