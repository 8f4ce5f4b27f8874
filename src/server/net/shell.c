/* The loop around one node.
 *
 * Callbacks of libuv tell the node what happened, with shell_step(). The loop carries out the node's effects
 * once per turn: before it sleeps, and again after it woke. An effect may have consequences there and then: a
 * bind succeeds, or a write leaves at once. They are noted, and the node is told when all effects are carried
 * out. */
#include "disk/secret.h"
#include "net/internal.h"

#include "base/slab.h"
#include "node/bulk_change.h"
#include "node/node.h"

#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

enum { ROUNDS_PER_TURN_MAX = 16 }; /* of effects, and then of their consequences */

/* Turns and requests are timed by the looks at the clock that are needed anyway. */
static uint64_t look_at_clock(struct shell *shell) {
  const uint64_t now_us = uv_hrtime() / 1000;
  shell->measures.now_us = now_us;
  if (shell->turn_began_us == 0) shell->turn_began_us = now_us;
  return now_us / 1000;
}

void shell_step(struct shell *shell, struct node_event event) {
  if (shell->exiting) return;
  event.now_ms = look_at_clock(shell);
  event.wall_ms = shell_wall_ms();
  node_step(shell->node, &event);
  shell->stepped = true;
  shell->steps++;
}

/* ---- The disk ---- */

static void on_sample(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  if (!shell->exiting) disk_thread_sample(shell->disk_thread, node_fresh_ms(shell->node, shell_now_ms()));
}

/* The loop keeps two small files itself, and attends to them after each pass. The time of the last backup has
 * no checksum, so it is simply written again. */
static void take_scrub_news(struct shell *shell, struct scrub_measures scrub) {
  if (scrub.passes != shell->measures.scrub.passes && !shell->exiting) {
    fence_scrub(shell);
    shell->saved_backup = (struct last_backup){0};
  }
  scrub.repaired_n += shell->fence.repairs;
  if (shell->fence.repaired_ms > scrub.repaired_ms) scrub.repaired_ms = shell->fence.repaired_ms;
  shell->measures.scrub = scrub;
}

/* The disk has looked at its files for the stop, or is too slow for that. */
static void tell_stop(uv_timer_t *stop_look) {
  struct shell *shell = stop_look->data;
  uv_timer_stop(stop_look);
  if (shell->needs_repair) service_notify("EXTEND_TIMEOUT_USEC=60000000");
  shell_step(shell, (struct node_event){.type = NODE_STOP});
}

/* A disk that is busy with a deleted folder does not hang, and a stop without its look would lose the data.
 */
static void on_slow_look(uv_timer_t *stop_look) {
  enum { REBUILD_MS_MAX = 20000 };
  const struct shell *shell = stop_look->data;
  if (shell->is_rebuilding)
    uv_timer_start(stop_look, tell_stop, REBUILD_MS_MAX, 0);
  else
    tell_stop(stop_look);
}

static void on_disk_news(void *argument, const struct disk_news *news) {
  struct shell *shell = argument;
  shell->measures.disk_writes = *news->writes;
  if (news->history.seconds > 0 && shell->measures.history.seconds == 0 && !shell->exiting)
    uv_timer_start(&shell->sample, on_sample, HISTORY_SAMPLE_MS, HISTORY_SAMPLE_MS);
  shell->measures.history = news->history;
  take_scrub_news(shell, news->scrub);
  shell->measures.disk_bytes = news->disk_bytes;
  shell->measures.disk_free_bytes = news->disk_free_bytes;
  if (!shell->exiting) node_set_disk_space(shell->node, &news->space);
  if (!shell->exiting) node_set_repair_state(shell->node, &news->repair);
  shell->needs_repair = news->repair.is_needed;
  shell->is_rebuilding = news->is_rebuilding;

  if (news->persisted != shell->persisted) {
    shell->persisted = news->persisted;
    shell_step(shell, (struct node_event){.type = NODE_PERSISTED,
                                          .sequence = news->persisted,
                                          .image_refused = news->image_refused,
                                          .forget_remainder = news->forget_remainder});
  }
  if (news->has_loaded) {
    size_t n;
    struct coracle_raft_entry **entries = disk_loaded_entries(news->loaded, &n);
    shell_step(shell, (struct node_event){.type = NODE_LOADED, .entries = entries, .n = n});
    for (size_t i = 0; i < n; i++) coracle_raft_entry_unref(entries[i]);
    free(entries);
  }
  if (news->full != shell->disk_full) {
    shell->disk_full = news->full;
    if (news->full && news->repair.disk_fails)
      log_printf(&shell->log, NODE_LOG_ERROR, "the disk takes no writes: %s", news->why);
    else if (news->full)
      log_printf(&shell->log, NODE_LOG_WARN, "the disk is full: %s%s", news->why,
                 news->space.lacks_inodes ? " (the file system has no free inodes)" : "");
    else
      log_printf(&shell->log, NODE_LOG_INFO, "the disk has free space again");
    shell_step(shell, (struct node_event){.type = NODE_STORAGE, .full = news->full});
  }
  if (news->gone != shell->folder_gone) {
    shell->folder_gone = news->gone;
    if (news->gone && !shell->exiting)
      log_printf(&shell->log, NODE_LOG_ERROR,
                 "the data directory %s was deleted, moved or unmounted: this node's data will be lost when "
                 "the process exits",
                 shell->data_dir);
    shell_step(shell, (struct node_event){.type = NODE_FOLDER, .gone = news->gone});
  }
  if (news->has_looked_for_stop && uv_is_active((uv_handle_t *)&shell->stop_look))
    tell_stop(&shell->stop_look);
  if (!news->ended) return;

  /* The node has ended too. Writes that are missing were never acknowledged to a client. */
  if (news->persisted < shell->persist_asked)
    log_printf(&shell->log, NODE_LOG_WARN,
               "the disk %s: this node stops without storing its newest writes. The node has not "
               "acknowledged those writes",
               news->repair.disk_fails ? "takes no writes" : "is full");
  uv_timer_stop(&shell->disk_deadline);
  uv_stop(&shell->loop);
}

int shell_start_disk(struct shell *shell, struct disk *disk, const char *data_dir, struct data_dir *lock) {
  shell->data_dir = data_dir;
  shell->data_lock = lock;
  last_backup_load(shell);
  fence_load(shell, disk);
  shell->disk_thread = disk_thread_start(&shell->loop, disk, &shell->log, on_disk_news, shell);
  if (shell->disk_thread == NULL) return CORACLE_EIO;
  disk_thread_look(shell->disk_thread, data_dir, lock);
  return 0;
}

/* For an exit that has no time to read the directory. */
static void warn_of_unfinished_repair(struct shell *shell) {
  if (!shell->needs_repair) return;
  log_printf(&shell->log, NODE_LOG_ERROR,
             "exiting before the damaged files are repaired, so this node may not start again. 'coracle "
             "inspect' checks its data directory");
}

/* The disk's thread hangs in the system, and cannot be waited for. */
static void on_disk_deadline(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  log_printf(&shell->log, NODE_LOG_ERROR,
             "exiting: the disk has not finished its pending writes within %d s. The newest writes may not "
             "be on disk; this node has not acknowledged them",
             shell->disk_end_ms / 1000);
  warn_of_unfinished_repair(shell);
  _exit(1);
}

/* Lets the disk write what the node has asked for in this turn. After NODE_EXIT the loop stops when
 * everything is durable; if the disk does not get there in a few seconds, the process ends with status 1. */
static void hand_over_to_disk(struct shell *shell) {
  struct node_commit commit;
  if (shell->disk_thread == NULL) {
    if (shell->exiting) uv_stop(&shell->loop);
    return;
  }
  disk_thread_hand_over(shell->disk_thread);
  last_backup_save(shell);
  fence_save(shell);
  if (node_committed(shell->node, &commit)) {
    struct disk_commit note = {.id = commit.id, .index = commit.index, .term = commit.term};
    memcpy(note.cluster, commit.cluster, sizeof note.cluster);
    disk_thread_note_commit(shell->disk_thread, &note);
  }
  if (!shell->exiting) return;
  disk_thread_end(shell->disk_thread);
  uv_timer_start(&shell->disk_deadline, on_disk_deadline, (uint64_t)shell->disk_end_ms, 0);
}

/* ---- Turns ---- */

static void arm_wake(struct shell *shell);

/* The loop's clock may be a coarse one, so that a timer is a millisecond early. The node is never told
 * early. */
static void on_wake(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  if (shell_now_ms() < shell->wake_ms)
    arm_wake(shell);
  else
    shell_step(shell, (struct node_event){.type = NODE_TICK});
}

static void arm_wake(struct shell *shell) {
  const uint64_t now_ms = shell_now_ms();
  uv_update_time(&shell->loop); /* timers count from the time that the loop last read */
  uv_timer_start(&shell->wake, on_wake, shell->wake_ms > now_ms ? shell->wake_ms - now_ms : 0, 0);
}

static void carry_out(struct shell *shell, const struct node_effect *effect) {
  switch (effect->type) {
  case NODE_SEND:
    udp_send(shell, &effect->to, effect->data, effect->n);
    break;
  case NODE_BIND:
    udp_bind_election(shell);
    break;
  case NODE_RELEASE:
    udp_release_election(shell);
    break;
  case NODE_OPEN_HTTP:
    listener_accept(shell);
    service_ready(shell);
    break;
  case NODE_CLOSE_HTTP:
    listener_close(shell, true);
    break;
  case NODE_CONNECT:
    stream_connect(shell, effect->stream, &effect->to);
    break;
  case NODE_WRITE:
    stream_write(effect->stream, effect->data, effect->n);
    break;
  case NODE_PAUSE:
    stream_set_paused(effect->stream, true);
    break;
  case NODE_RESUME:
    stream_set_paused(effect->stream, false);
    break;
  case NODE_CLOSE:
    stream_close(effect->stream);
    break;
  case NODE_LOG:
    log_print(&shell->log, effect->level, effect->text, effect->fields);
    break;
  case NODE_WAKE:
    shell->wake_ms = effect->at_ms;
    arm_wake(shell);
    break;
  case NODE_PERSIST:
    assert(shell->disk_thread != NULL);
    shell->persist_asked = effect->persist->sequence;
    for (size_t i = 0; effect->persist->raft != NULL && i < effect->persist->raft->entries_n; i++) {
      const struct coracle_raft_entry *entry = effect->persist->raft->entries[i];
      if (node_is_bulk_change(shell->node, entry)) disk_thread_mark_bulk(shell->disk_thread, entry->index);
    }
    disk_thread_add(shell->disk_thread, effect->persist);
    break;
  case NODE_LOAD:
    disk_thread_load(shell->disk_thread, effect->first, effect->n);
    break;
  case NODE_EXIT:
    shell->exiting = true;
    shell->exit_status = effect->status;
    listener_close(shell, false);
    break;
  }
}

static void on_again(uv_idle_t *idle) {
  (void)idle; /* an active idle handle keeps the loop from sleeping; turn() comes next */
}

/* Carries out the node's effects until there are no more. A stream that is drained as fast as the node writes
 * to it must not keep the others waiting. So after a number of rounds, or after as much work as one turn of
 * the node may take, the loop looks at its sockets before it continues. */
static void turn(struct shell *shell) {
  const struct memory_watch *memory = &shell->memory;
  size_t units = 0;
  if (!shell->exiting && node_wants_measurement(shell->node)) shell->memory.looked_ms = 0;
  if (!shell->exiting && memory_watch_look(&shell->memory, shell_now_ms())) {
    shell->measures.memory_max_bytes = memory->max_bytes;
    shell->measures.memory_left_bytes = memory->left_bytes;
    struct node_event event = {
        .type = NODE_MEMORY, .max_bytes = memory->max_bytes, .left_bytes = memory->left_bytes};
    if (shell->has_default_data_limit) event.data_bytes_max = memory_default_data_bytes(memory->limit_bytes);
    shell_step(shell, event);
  }

  for (int round = 0; round < ROUNDS_PER_TURN_MAX && units < NODE_TURN_UNITS; round++) {
    if (shell->stepped && !shell->exiting) {
      struct node_effect effect;
      shell->stepped = false;
      shell->turns++;
      while (!shell->exiting && node_next_effect(shell->node, look_at_clock(shell), &effect))
        carry_out(shell, &effect);
      hand_over_to_disk(shell);
      units += node_turn_units(shell->node);
      zones_read_wanted(shell);
    }

    const enum bind_report bind = shell->bind_report;
    shell->bind_report = BIND_NOTHING;
    if (bind != BIND_NOTHING)
      shell_step(shell, (struct node_event){.type = bind == BIND_BOUND ? NODE_BOUND : NODE_TAKEN});
    streams_tell_drained(shell);
    if (shell->exiting || !shell->stepped) break;
  }
  const bool returns_memory = slab_release_empty_slabs();
  if (!shell->exiting && (shell->stepped || returns_memory))
    uv_idle_start(&shell->again, on_again);
  else
    uv_idle_stop(&shell->again);
}

static void on_after_sleep(uv_check_t *check) {
  turn(check->data);
}

/* The loop looks at its sockets next, so this is where its turn ends and is measured. */
static void on_before_sleep(uv_prepare_t *prepare) {
  enum { MINUTE_US = 60 * 1000 * 1000 };
  struct shell *shell = prepare->data;
  struct measures *measures = &shell->measures;
  turn(shell);
  if (ready_notice_is_due(shell)) {
    /* The node warns of open access when its next turn begins, and the URL is to be the last line. */
    shell_step(shell, (struct node_event){.type = NODE_TICK});
    turn(shell);
    ready_notice_give(shell);
  }

  if (!shell->exiting && process_watch_look(&shell->process, measures)) {
    measures->resident_bytes = shell->memory.resident_bytes;
    measures->virtual_bytes = shell->memory.virtual_bytes;
    if (shell->disk_thread != NULL) disk_thread_look(shell->disk_thread, shell->data_dir, shell->data_lock);
  }

  if (shell->turn_began_us == 0) return;
  const uint64_t took_us = measures->now_us - shell->turn_began_us, minute = measures->now_us / MINUTE_US;
  uint64_t *longest_us = measures->turn_longest_us; /* of this minute and of the one before */
  shell->turn_began_us = 0;
  histogram_add(&measures->turns, took_us, 1);
  if (minute != measures->turn_minute) {
    longest_us[1] = minute == measures->turn_minute + 1 ? longest_us[0] : 0;
    longest_us[0] = 0;
    measures->turn_minute = minute;
  }
  if (took_us > longest_us[0]) longest_us[0] = took_us;
}

/* ---- Start and end ---- */

/* The first signal lets the node end in order. A second one means that the user does not want to wait. */
static void on_signal(uv_signal_t *signal, int number) {
  enum { LOOK_MS_MAX = 250 }; /* a leader whose disk hangs must still hand over */
  struct shell *shell = signal->data;
  if (shell->stopping) {
    warn_of_unfinished_repair(shell);
    _exit(128 + number);
  }
  shell->stopping = true;
  service_notify("STOPPING=1");
  if (shell->disk_thread == NULL) {
    tell_stop(&shell->stop_look);
    return;
  }

  /* The node must know of every deleted file before it decides whether it may stop. */
  disk_thread_look_for_stop(shell->disk_thread, shell->data_dir);
  uv_timer_start(&shell->stop_look, on_slow_look, LOOK_MS_MAX, 0);
}

static bool has_terminal(void) {
  const int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  if (fd >= 0) close(fd);
  return fd >= 0;
}

/* Reads the secret file again. A file that is no good leaves the secrets as they are. */
static void reload_secrets(struct shell *shell) {
  uint8_t secrets[2 * NODE_SECRET_BYTES], *other = secrets + NODE_SECRET_BYTES;
  char why[1024];
  if (secret_read_both(shell->secret_file, secrets, other, why, sizeof why) != 0) {
    log_printf(&shell->log, NODE_LOG_ERROR,
               "cannot reload the secret file, so the old secret stays in use: %s", why);
  } else if (memcmp(secrets, shell->secrets, sizeof secrets) == 0) {
    log_printf(&shell->log, NODE_LOG_INFO,
               "reload: the secret file is unchanged; changing options needs a restart");
  } else {
    const bool has_other = !sodium_is_zero(other, NODE_SECRET_BYTES);
    memcpy(shell->secrets, secrets, sizeof secrets);
    shell_step(shell, (struct node_event){.type = NODE_SECRETS, .data = secrets, .n = sizeof secrets});
    log_printf(
        &shell->log, NODE_LOG_INFO,
        "secret file %s has changed: messages are now encrypted with the secret on the file's first line%s",
        shell->secret_file,
        has_other ? ", and messages with either of the file's two secrets are accepted" : "");
  }
  sodium_memzero(secrets, sizeof secrets);
}

/* A service manager or a person sends SIGHUP to have files read anew. But when the node's terminal was
 * closed, nobody can stop it there any more, so it stops by itself. */
static void on_hangup(uv_signal_t *signal, int number) {
  struct shell *shell = signal->data;
  if (shell->stopping) return; /* the kernel and the terminal's shell may both send one */
  if (shell->had_terminal && !has_terminal()) {
    on_signal(signal, number);
    return;
  }
  if (shell->secret_file != NULL) reload_secrets(shell);
  certificate_look(shell, true);
}

int shell_open(struct shell *shell, enum node_log_level level, const char *name, bool hangup_is_ignored) {
  int error = uv_loop_init(&shell->loop);
  if (error != 0) return error;
  /* The first signal handle opens a pipe; nothing else here can fail. */
  error = uv_signal_init(&shell->loop, &shell->sigterm);
  if (error != 0) {
    uv_loop_close(&shell->loop);
    return error;
  }
  uv_signal_init(&shell->loop, &shell->sigint);
  uv_signal_init(&shell->loop, &shell->sighup);
  uv_prepare_init(&shell->loop, &shell->before_sleep);
  uv_check_init(&shell->loop, &shell->after_sleep);
  uv_idle_init(&shell->loop, &shell->again);
  uv_timer_init(&shell->loop, &shell->wake);
  uv_timer_init(&shell->loop, &shell->accept_again);
  uv_timer_init(&shell->loop, &shell->sweep);
  uv_idle_init(&shell->loop, &shell->handshake);
  uv_timer_init(&shell->loop, &shell->disk_deadline);
  uv_timer_init(&shell->loop, &shell->sample);
  uv_timer_init(&shell->loop, &shell->stop_look);
  uv_timer_init(&shell->loop, &shell->abandoned);

  shell->loop.data = shell;
  shell->sigterm.data = shell->sigint.data = shell->sighup.data = shell;
  shell->before_sleep.data = shell->after_sleep.data = shell;
  shell->wake.data = shell->accept_again.data = shell->sweep.data = shell->disk_deadline.data = shell;
  shell->handshake.data = shell->sample.data = shell->stop_look.data = shell;
  shell->measures.started_wall_ms = shell_wall_ms();
  shell->listener = -1;
  list_init(&shell->streams);
  list_init(&shell->closing);
  list_init(&shell->drained);
  list_init(&shell->handshakes);
  log_init(&shell->log, level, name);
  /* From here on a signal is noted, and told once the loop runs. */
  uv_signal_start(&shell->sigterm, on_signal, SIGTERM);
  uv_signal_start(&shell->sigint, on_signal, SIGINT);
  shell->had_terminal = has_terminal();
  if (!hangup_is_ignored) uv_signal_start(&shell->sighup, on_hangup, SIGHUP);
  return 0;
}

int shell_run(struct shell *shell) {
  uv_prepare_start(&shell->before_sleep, on_before_sleep);
  uv_check_start(&shell->after_sleep, on_after_sleep);
  shell_step(shell, (struct node_event){.type = NODE_START});
  uv_run(&shell->loop, UV_RUN_DEFAULT);
  assert(shell->exiting);
  /* A signal may have come after the node's last step. */
  return shell->stopping && shell->exit_status == NODE_STATUS_RESTART ? 0 : shell->exit_status;
}

void shell_close(struct shell *shell, int status) {
  uv_handle_t *const handles[] = {
      (uv_handle_t *)&shell->sigterm,      (uv_handle_t *)&shell->sigint,
      (uv_handle_t *)&shell->before_sleep, (uv_handle_t *)&shell->after_sleep,
      (uv_handle_t *)&shell->again,        (uv_handle_t *)&shell->wake,
      (uv_handle_t *)&shell->accept_again, (uv_handle_t *)&shell->sweep,
      (uv_handle_t *)&shell->udp,          (uv_handle_t *)&shell->disk_deadline,
      (uv_handle_t *)&shell->sighup,       (uv_handle_t *)&shell->handshake,
      (uv_handle_t *)&shell->sample,       (uv_handle_t *)&shell->abandoned,
      (uv_handle_t *)&shell->stop_look,
  };
  shell->exiting = true;
  if (!resolver_end(shell)) {
    if (shell->disk_thread != NULL) disk_thread_close(shell->disk_thread);
    _exit(status == NODE_STATUS_RESTART ? 1 : status); /* only a look-up is left, and nothing ends that */
  }
  for (size_t i = 0; i < sizeof handles / sizeof handles[0]; i++) uv_close(handles[i], NULL);
  udp_release_election(shell);
  listener_close(shell, false);
  service_close(shell);
  streams_close(shell);
  certificate_end(shell);
  if (shell->disk_thread != NULL) disk_thread_close(shell->disk_thread);
  uv_run(&shell->loop, UV_RUN_DEFAULT); /* for the close callbacks */
  const int error = uv_loop_close(&shell->loop);
  assert(error == 0);
  (void)error;
  node_free(shell->node);
  free(shell->resolver);
  certificate_free(shell);
  bytes_close(&shell->opened);
  bytes_close(&shell->sealed);
  log_close(&shell->log);
}
