/* Goal: the disk thread makes everything durable in order, in as few writes as the disk is slow; it waits for
 * room on a full disk and says so; it ends in order, and a failed write ends the process. Method: the real
 * thread on a real loop, over a disk that is played here and does what the test says. */
#include "disk/scrub.h"
#include "net/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "unit.h"

enum { WRITES_MAX = 2048, WAIT_MS = 10000, CHUNK_BYTES = 1024 * 1024 };

/* ---- The disk ---- */

static struct {
  uv_mutex_t mutex;
  uv_cond_t changed;
  bool held;                    /* writes wait */
  unsigned let_through;         /* so many do not */
  unsigned entered;             /* calls of disk_write() */
  int write_error, tidy_error;  /* what these return, until set to 0 */
  enum disk_look look;          /* what disk_look() returns */
  bool refuses_image;           /* with the next write */
  uint64_t written[WRITES_MAX]; /* the sequence of each batch */
  unsigned written_n, tidied_n;
  uint64_t commit_index;     /* noted last */
  unsigned commit_written_n; /* so many batches were written then */
} played;

static int note_fault(struct disk_fault *fault, int error) {
  if (error != 0) snprintf(fault->text, sizeof fault->text, "cannot write log/1: a played fault");
  return error;
}

int disk_write(struct disk *disk, struct batch *batch, struct disk_fault *fault) {
  (void)disk;
  uv_mutex_lock(&played.mutex);
  played.entered++;
  uv_cond_broadcast(&played.changed);
  while (played.held && played.let_through == 0) uv_cond_wait(&played.changed, &played.mutex);
  if (played.held) played.let_through--;
  const int error = played.write_error;
  if (error == 0) {
    assert_true(played.written_n < WRITES_MAX);
    played.written[played.written_n++] = batch_sequence(batch);
  }
  uv_mutex_unlock(&played.mutex);
  return note_fault(fault, error);
}

int disk_tidy(struct disk *disk, struct disk_fault *fault) {
  (void)disk;
  uv_mutex_lock(&played.mutex);
  played.tidied_n++;
  const int error = played.tidy_error;
  uv_mutex_unlock(&played.mutex);
  return note_fault(fault, error);
}

int disk_tidy_step(struct disk *disk, uint64_t bytes, bool *is_done, struct disk_fault *fault) {
  (void)bytes;
  *is_done = true;
  return disk_tidy(disk, fault);
}

int disk_note_commit(struct disk *disk, const struct disk_commit *commit, struct disk_fault *fault) {
  (void)disk;
  (void)fault;
  uv_mutex_lock(&played.mutex);
  played.commit_index = commit->index;
  played.commit_written_n = played.written_n;
  uv_mutex_unlock(&played.mutex);
  return 0;
}

void disk_note_time(struct disk *disk, const struct disk_note *note) {
  (void)disk;
  (void)note;
}

bool disk_notes_name(const struct disk *disk, char name[FILES_NAME_BYTES_MAX]) {
  (void)disk;
  name[0] = '\0';
  return false;
}

bool disk_maintain_history(struct disk *disk, const struct disk_sample *sample,
                           struct history_measures *measures, struct disk_fault *warning) {
  (void)disk;
  (void)sample;
  *measures = (struct history_measures){0};
  warning->text[0] = '\0';
  return false;
}

enum forget_remainder disk_forget_remainder(struct disk *disk) {
  (void)disk;
  return FORGET_REMAINDER_NONE;
}

struct disk_space disk_get_space(const struct disk *disk) {
  (void)disk;
  return (struct disk_space){0};
}

bool disk_image_refused(struct disk *disk) {
  (void)disk;
  const bool refused = played.refuses_image;
  played.refuses_image = false;
  return refused;
}

/* The records of a load are its first index, as digits. */
int disk_load(struct disk *disk, struct coracle_raft_position first, size_t bytes_max, struct bytes *loaded,
              struct disk_fault *fault) {
  (void)disk;
  if (bytes_max == 0) return note_fault(fault, CORACLE_EIO);
  bytes_append_u64(loaded, first.index);
  return 0;
}

enum disk_look disk_look(struct disk *disk) {
  (void)disk;
  uv_mutex_lock(&played.mutex);
  const enum disk_look look = played.look;
  uv_mutex_unlock(&played.mutex);
  return look;
}

enum disk_look disk_look_at_once(struct disk *disk) {
  return disk_look(disk);
}

void disk_await_folders(struct disk *disk, const struct disk_fault *fault) {
  (void)disk;
  (void)fault;
}

struct repair_state disk_repair_state(const struct disk *disk) {
  (void)disk;
  return (struct repair_state){0};
}

struct scrub_measures disk_scrub_measures(const struct disk *disk) {
  (void)disk;
  return (struct scrub_measures){0};
}

uint64_t disk_scrub_due_ms(const struct disk *disk) {
  (void)disk;
  return UINT64_MAX;
}

struct scrub_measures disk_scrub_step(struct disk *disk, uint64_t now_ms) {
  (void)disk;
  (void)now_ms;
  return (struct scrub_measures){0};
}

bool disk_scrub_next_line(struct disk *disk, struct disk_fault *line) {
  (void)disk;
  (void)line;
  return false;
}

bool disk_may_rebuild(struct disk *disk) {
  (void)disk;
  return false;
}

size_t disk_count_missing_files(const struct disk *disk) {
  (void)disk;
  return 0;
}

void disk_watch_open_segment(struct disk *disk) {
  (void)disk;
}

bool disk_log_is_replaced(const struct disk *disk) {
  (void)disk;
  return false;
}

int disk_move_replaced_log(struct disk *disk, char name[FILES_NAME_BYTES_MAX], struct disk_fault *fault) {
  (void)disk;
  name[0] = '\0';
  return note_fault(fault, CORACLE_EIO);
}

int disk_make_folder_again(struct disk *disk, const char *name, struct disk_fault *fault) {
  (void)disk;
  (void)name;
  return note_fault(fault, CORACLE_EIO);
}

struct scrub_measures disk_scrub_count_repair(struct disk *disk, uint64_t now_ms) {
  (void)disk;
  (void)now_ms;
  return (struct scrub_measures){0};
}

static void play(bool held, int write_error, int tidy_error) {
  uv_mutex_lock(&played.mutex);
  played.held = held;
  played.write_error = write_error;
  played.tidy_error = tidy_error;
  uv_cond_broadcast(&played.changed);
  uv_mutex_unlock(&played.mutex);
}

static void let_one_through(void) {
  uv_mutex_lock(&played.mutex);
  played.let_through++;
  uv_cond_broadcast(&played.changed);
  uv_mutex_unlock(&played.mutex);
}

static void wait_entered(unsigned calls) {
  uv_mutex_lock(&played.mutex);
  while (played.entered < calls) uv_cond_wait(&played.changed, &played.mutex);
  uv_mutex_unlock(&played.mutex);
}

static unsigned tidied(void) {
  uv_mutex_lock(&played.mutex);
  const unsigned n = played.tidied_n;
  uv_mutex_unlock(&played.mutex);
  return n;
}

/* ---- The loop ---- */

struct scene {
  uv_loop_t loop;
  struct disk_thread *thread;
  struct disk_news news; /* the newest */
  struct histogram writes;
  char why[1024];
  unsigned refused_n; /* how often an image was told to be refused */
  uint64_t sequence;  /* added last */
  unsigned loads_n;   /* that were told */
  uint64_t loaded;    /* the first index of the last one; 0: it has failed */
};

static void on_news(void *argument, const struct disk_news *news) {
  struct scene *scene = argument;
  assert_false(scene->news.ended);
  assert_true(news->persisted >= scene->news.persisted && news->persisted <= scene->sequence);
  scene->news = *news;
  scene->writes = *news->writes;
  snprintf(scene->why, sizeof scene->why, "%s", news->why);
  if (news->image_refused) scene->refused_n++;
  scene->loads_n += news->has_loaded;
  if (news->has_loaded && !slice_to_u64(news->loaded, &scene->loaded)) scene->loaded = 0;
}

static struct scene *begin(void) {
  struct scene *scene = calloc(1, sizeof *scene);
  struct log log = {.fd = STDERR_FILENO, .level = NODE_LOG_INFO, .name = "a"};
  memset(&played, 0, sizeof played);
  assert_int_equal(uv_mutex_init(&played.mutex), 0);
  assert_int_equal(uv_cond_init(&played.changed), 0);
  assert_int_equal(uv_loop_init(&scene->loop), 0);
  scene->thread = disk_thread_start(&scene->loop, NULL, &log, on_news, scene);
  assert_non_null(scene->thread);
  return scene;
}

static void add(struct scene *scene) {
  const struct coracle_raft_persist vote = {.vote_changed = true, .term = 1};
  const struct node_persist wish = {.sequence = ++scene->sequence, .raft = &vote};
  disk_thread_add(scene->thread, &wish);
}

static void add_turn(struct scene *scene, unsigned items) {
  for (unsigned i = 0; i < items; i++) add(scene);
  disk_thread_hand_over(scene->thread);
}

static void on_timeout(uv_timer_t *timer) {
  (void)timer;
  fail_msg("nothing happened for %d ms", WAIT_MS);
}

/* One turn of the loop with something to do. */
static void turn(struct scene *scene) {
  uv_timer_t timer;
  uv_timer_init(&scene->loop, &timer);
  uv_timer_start(&timer, on_timeout, WAIT_MS, 0);
  uv_run(&scene->loop, UV_RUN_ONCE);
  uv_close((uv_handle_t *)&timer, NULL);
  uv_run(&scene->loop, UV_RUN_NOWAIT);
}

static void wait_persisted(struct scene *scene, uint64_t sequence) {
  while (scene->news.persisted < sequence) turn(scene);
}

static void wait_full(struct scene *scene, bool full) {
  while (scene->news.full != full) turn(scene);
}

static void wake(uv_handle_t *handle, void *argument) {
  (void)argument;
  if (handle->type == UV_ASYNC) uv_async_send((uv_async_t *)handle);
}

static void end(struct scene *scene) {
  disk_thread_end(scene->thread);
  while (!scene->news.ended) turn(scene);
  /* The thread's last wake-up may arrive this late. It must not report the end again. */
  uv_walk(&scene->loop, wake, NULL);
  uv_run(&scene->loop, UV_RUN_NOWAIT);
  disk_thread_close(scene->thread);
  uv_run(&scene->loop, UV_RUN_DEFAULT);
  assert_int_equal(uv_loop_close(&scene->loop), 0);
  uv_cond_destroy(&played.changed);
  uv_mutex_destroy(&played.mutex);
  free(scene);
}

/* ---- Tests ---- */

TEST(test_what_comes_meanwhile_is_one_batch) {
  struct scene *scene = begin();
  play(true, 0, 0);
  add_turn(scene, 2);
  wait_entered(1);
  for (int i = 0; i < 50; i++) add_turn(scene, 2);
  play(false, 0, 0);
  wait_persisted(scene, 102);
  assert_int_equal(played.written_n, 2);
  assert_int_equal(played.written[0], 2);
  assert_int_equal(played.written[1], 102);
  assert_false(scene->news.full);
  end(scene);
}

/* Also while there is always more to write. */
TEST(test_it_says_how_long_writes_take_and_what_room_there_is) {
  struct scene *scene = begin();
  play(true, 0, 0);
  add_turn(scene, 1);
  wait_entered(1);
  add_turn(scene, 1);
  disk_thread_look(scene->thread, "/", NULL);
  let_one_through();
  while (scene->news.disk_bytes == 0) turn(scene);
  assert_true(scene->news.disk_free_bytes <= scene->news.disk_bytes);
  play(false, 0, 0);
  wait_persisted(scene, 2);
  uint64_t n = 0;
  for (size_t i = 0; i <= HISTOGRAM_BUCKETS; i++) n += scene->writes.counts[i];
  assert_int_equal(n, 2);
  disk_thread_look(scene->thread, "/nowhere", NULL); /* what cannot be looked up is as it was */
  end(scene);
}

/* A directory that is deleted is told after a look. A write that fails for it does not end the process. */
TEST(test_the_directory_is_deleted) {
  char path[] = "/tmp/coracle-test-disk-XXXXXX", file[64];
  struct scene *scene = begin();
  assert_non_null(mkdtemp(path));
  snprintf(file, sizeof file, "%s/lock", path);
  struct data_dir lock;
  char why[200];
  assert_int_equal(data_dir_open(path, &lock, why, sizeof why), 0);
  disk_thread_look(scene->thread, path, &lock);
  while (scene->news.disk_bytes == 0) turn(scene);
  assert_false(scene->news.gone);
  assert_int_equal(unlink(file), 0);
  assert_int_equal(rmdir(path), 0);
  uv_mutex_lock(&played.mutex);
  played.look = DISK_LOOK_GONE;
  uv_mutex_unlock(&played.mutex);
  while (!scene->news.gone) {
    disk_thread_look(scene->thread, path, &lock);
    turn(scene);
  }
  play(false, CORACLE_EIO, CORACLE_EIO);
  add_turn(scene, 1);
  wait_persisted(scene, 1);
  add_turn(scene, 1);
  wait_persisted(scene, 2);
  assert_int_equal(played.entered, 1); /* nothing more is written */
  assert_true(scene->news.gone);
  end(scene);
  data_dir_close(&lock);
}

/* Nothing is written before the turn has given all it has. */
TEST(test_a_turn_is_not_split) {
  struct scene *scene = begin();
  add(scene);
  usleep(50000);
  assert_int_equal(played.entered, 0);
  add(scene);
  disk_thread_hand_over(scene->thread);
  wait_persisted(scene, 2);
  assert_int_equal(played.written_n, 1);
  disk_thread_hand_over(scene->thread); /* of nothing */
  usleep(20000);
  assert_int_equal(played.written_n, 1);
  end(scene);
}

TEST(test_a_full_disk_is_tried_again) {
  struct scene *scene = begin();
  /* The tidying at the start would report the full disk before the first batch is taken. */
  while (tidied() == 0) usleep(1000);
  play(false, CORACLE_EFULL, CORACLE_EFULL);
  add_turn(scene, 1);
  wait_full(scene, true);
  assert_string_equal(scene->why, "cannot write log/1: a played fault");
  add_turn(scene, 1); /* no reason to try sooner, nor to leave the first out */
  wait_entered(3);
  assert_int_equal(played.written_n, 0);

  /* Room for what was under way is not room for more. */
  play(false, 0, CORACLE_EFULL);
  wait_persisted(scene, 2);
  assert_int_equal(played.written[0], 1);
  assert_true(scene->news.full);
  const unsigned before = tidied();
  while (tidied() < before + 2) usleep(1000);
  assert_true(scene->news.full);
  play(false, 0, 0);
  wait_full(scene, false);
  end(scene);
}

TEST(test_a_refused_image_is_told_once) {
  struct scene *scene = begin();
  play(true, 0, 0);
  add_turn(scene, 1);
  wait_entered(1);
  played.refuses_image = true;
  play(false, 0, 0);
  wait_persisted(scene, 1);
  assert_true(scene->news.image_refused);
  add_turn(scene, 1);
  wait_persisted(scene, 2);
  assert_int_equal(scene->refused_n, 1);
  end(scene);
}

static void add_chunk(struct scene *scene, const void *data) {
  const struct coracle_raft_snapshot snapshot = {.index = 1, .term = 1, .bytes = 100ull * CHUNK_BYTES};
  const struct coracle_raft_persist persist = {
      .chunk = {.snapshot = &snapshot, .data = data, .n = CHUNK_BYTES}};
  const struct node_persist wish = {.sequence = ++scene->sequence, .raft = &persist};
  disk_thread_add(scene->thread, &wish);
  disk_thread_hand_over(scene->thread);
}

/* Under load it waits for a pause, but not for ever: 20 MiB without one are two times. */
TEST(test_tidying_waits_for_a_pause) {
  struct scene *scene = begin();
  uint8_t *chunk = calloc(1, CHUNK_BYTES);
  while (tidied() == 0) usleep(1000); /* at the start */
  play(true, 0, 0);
  add_chunk(scene, chunk);
  for (unsigned i = 1; i < 20; i++) {
    wait_entered(i);
    add_chunk(scene, chunk);
    let_one_through();
    wait_persisted(scene, i);
  }
  wait_entered(20);
  assert_int_equal(tidied(), 3);
  play(false, 0, 0);
  wait_persisted(scene, 20);
  while (tidied() < 4) usleep(1000);
  usleep(20000);
  assert_int_equal(tidied(), 4);
  free(chunk);
  end(scene);
}

static uint64_t commit_noted(void) {
  uv_mutex_lock(&played.mutex);
  const uint64_t index = played.commit_index;
  uv_mutex_unlock(&played.mutex);
  return index;
}

/* It speaks of entries that were handed over before it: these are durable first. And it does not wait for
 * more to be written, nor for a pause in that. */
TEST(test_a_commit_is_noted_when_its_entries_are_there) {
  struct scene *scene = begin();
  play(true, 0, 0);
  add_turn(scene, 1);
  wait_entered(1);
  add_turn(scene, 1);
  disk_thread_note_commit(scene->thread, &(struct disk_commit){.id = 1, .index = 2});
  let_one_through();
  wait_entered(2);
  assert_int_equal(commit_noted(), 0);
  add_turn(scene, 1); /* there is always more */
  let_one_through();
  wait_entered(3);
  assert_int_equal(commit_noted(), 2);
  assert_int_equal(played.commit_written_n, 2);
  play(false, 0, 0);
  wait_persisted(scene, 3);
  disk_thread_note_commit(scene->thread, &(struct disk_commit){.id = 1, .index = 3});
  while (commit_noted() < 3) usleep(1000);
  disk_thread_note_commit(scene->thread, &(struct disk_commit){.id = 1, .index = 4});
  end(scene);
}

TEST(test_the_end_comes_after_everything) {
  struct scene *scene = begin();
  play(true, 0, 0);
  add_turn(scene, 1);
  wait_entered(1);
  add_turn(scene, 1);
  add(scene); /* in the turn that ends it */
  disk_thread_end(scene->thread);
  play(false, 0, 0);
  while (!scene->news.ended) turn(scene);
  assert_int_equal(scene->news.persisted, 3);
  end(scene);
}

TEST(test_the_end_on_a_full_disk) {
  struct scene *scene = begin();
  play(false, CORACLE_EFULL, CORACLE_EFULL);
  add_turn(scene, 1);
  wait_full(scene, true);
  add_turn(scene, 1);
  disk_thread_end(scene->thread);
  while (!scene->news.ended) turn(scene);
  assert_int_equal(scene->news.persisted, 0);
  assert_int_equal(played.written_n, 0); /* the second is not written without the first */
  end(scene);
}

/* In a child: returns what it wrote to stderr. */
static void expect_end_of_process(int write_error, int tidy_error) {
  int ends[2], status;
  char log[2048] = "";
  assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
  const pid_t pid = fork();
  assert_true(pid >= 0);
  if (pid == 0) {
    dup2(ends[1], STDERR_FILENO);
    struct scene *scene = begin();
    play(false, write_error, tidy_error);
    add_turn(scene, 1);
    for (;;) turn(scene);
  }
  close(ends[1]);
  assert_int_equal(waitpid(pid, &status, 0), pid);
  assert_true(WIFEXITED(status));
  assert_int_equal(WEXITSTATUS(status), 1);
  assert_true(read(ends[0], log, sizeof log - 1) > 0);
  assert_non_null(strstr(log, "Z ERROR a: exiting: cannot write log/1: a played fault. "));
  assert_ptr_equal(strchr(log, '\n'), log + strlen(log) - 1);
  close(ends[0]);
}

TEST(test_a_failed_write_ends_the_process) {
  expect_end_of_process(CORACLE_EIO, 0);
}

TEST(test_a_failed_tidying_ends_the_process) {
  expect_end_of_process(0, CORACLE_EIO);
  expect_end_of_process(CORACLE_EFULL, CORACLE_EIO);
}

/* Whatever the pace, every batch goes on where the one before ended. */
TEST(test_any_pace) {
  struct scene *scene = begin();
  uint64_t random = 88172645463325252ull;
  for (int i = 0; i < 1000; i++) {
    random ^= random << 13, random ^= random >> 7, random ^= random << 17;
    for (unsigned n = random % 4; n > 0; n--) add(scene);
    if (random >> 8 & 1) disk_thread_hand_over(scene->thread);
    if (random >> 9 & 1) uv_run(&scene->loop, UV_RUN_NOWAIT);
    if ((random >> 10 & 15) == 0) usleep(random >> 20 & 511);
  }
  disk_thread_hand_over(scene->thread);
  wait_persisted(scene, scene->sequence);
  for (unsigned i = 1; i < played.written_n; i++) assert_true(played.written[i] > played.written[i - 1]);
  assert_int_equal(played.written[played.written_n - 1], scene->sequence);
  end(scene);
}

static uint64_t load(struct scene *scene, uint64_t index, size_t bytes_max) {
  const unsigned before = scene->loads_n;
  disk_thread_load(scene->thread, (struct coracle_raft_position){.term = 1, .index = index}, bytes_max);
  while (scene->loads_n == before) turn(scene);
  return scene->loaded;
}

/* Between batches, on a full disk, and after one that has failed. */
TEST(test_each_load_is_told_once) {
  struct scene *scene = begin();
  for (uint64_t index = 1; index <= 100; index++) {
    add_turn(scene, 1);
    assert_int_equal(load(scene, index, 1), index);
  }
  play(false, CORACLE_EFULL, CORACLE_EFULL);
  add_turn(scene, 1);
  wait_full(scene, true);
  assert_int_equal(load(scene, 101, 1), 101);
  assert_int_equal(load(scene, 102, 0), 0);
  play(false, 0, 0);
  add_turn(scene, 1);
  wait_persisted(scene, scene->sequence);
  assert_int_equal(scene->loads_n, 102);
  end(scene);
}
