/* A sum that outlives its process: one Raft server with its log on disk, to show how coracle/raft.h is
 * persisted and restored. docs/reference/library.md shows a run; counter.c has the network.
 *
 *     ledger [NUMBER...]      adds the numbers, each from 0 to 255, and prints the sum
 *
 * The file is ledger.log in the current directory. Each persist effect is appended to it as one frame, and
 * synced before the next is written. All fields but data have 8 bytes, little-endian:
 *
 *     frame   mark, checksum of the rest, bytes of the frame, term, vote, truncate from, entries
 *     entry   index, term, type, bytes of data, data
 *
 * So a crash can tear the last frame only. That frame was never reported as durable, and a start cuts it off.
 * A bad frame with another one behind it is damage, and the server refuses to start. Damage in the last frame
 * looks like a crash here; docs/internals/disk-format.md shows how Coracle tells the two apart.
 *
 * Exit status: 0 if all numbers are committed. */
#ifndef _POSIX_C_SOURCE
#define _POSIX_C_SOURCE 200809L
#endif

#include <coracle/raft.h>

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FILE_NAME "ledger.log"
#define MARK UINT64_C(0x0a7265676465ec89) /* a frame begins with this, xor its offset in the file */

enum { ID = 1, HEARTBEAT_MS = 10, ELECTION_TIMEOUT_MS = 50 };
enum { FRAME_CHECKSUM = 8, FRAME_BYTES = 16, FRAME_TERM = 24, FRAME_VOTE = 32, FRAME_TRUNCATE = 40 };
enum { ENTRY_TERM = 8, ENTRY_TYPE = 16, ENTRY_BYTES = 24 };
enum { FRAME_HEAD = 48, ENTRY_HEAD = 32 };

static struct coracle_raft *raft;
static uint64_t wakeup_ms; /* when it wants to be stepped next */
static uint64_t applied;   /* index of the last entry that the sum has seen */
static uint64_t sum;       /* the state machine */

static int file;
static size_t file_bytes;                   /* where the next frame goes */
static uint64_t term, voted_for;            /* as the last frame has them */
static struct coracle_raft_entry **entries; /* the log that a start has read: entries[i] has index i + 1 */
static size_t entries_n, entries_max;

static _Noreturn void fail(const char *what, const char *why) {
  fprintf(stderr, "ledger: %s: %s\n", what, why);
  exit(1);
}

static void check(int error) {
  if (error != 0) fail("raft", coracle_raft_strerror(error));
}

/* A failed write or sync ends the process. A second sync could succeed although the data is lost. */
static void must(bool succeeded, const char *what) {
  if (!succeeded) fail(what, strerror(errno));
}

static void *allocated(void *memory) {
  if (memory == NULL) fail("memory", strerror(ENOMEM));
  return memory;
}

/* ---- The file ---- */

static void put(uint8_t *at, uint64_t value) {
  for (int i = 0; i < 8; i++) at[i] = (uint8_t)(value >> 8 * i);
}

static uint64_t get(const uint8_t *at) {
  uint64_t value = 0;
  for (int i = 0; i < 8; i++) value |= (uint64_t)at[i] << 8 * i;
  return value;
}

/* FNV-1a over all that follows the checksum. It is short; a real server takes CRC-32C or XXH3. */
static uint64_t checksum(const uint8_t *frame, size_t bytes) {
  uint64_t hash = UINT64_C(0xcbf29ce484222325);
  for (size_t i = FRAME_BYTES; i < bytes; i++) hash = (hash ^ frame[i]) * UINT64_C(0x100000001b3);
  return hash;
}

static void write_at(size_t offset, const uint8_t *data, size_t bytes) {
  for (size_t done = 0; done < bytes;) {
    const ssize_t n = pwrite(file, data + done, bytes - done, (off_t)(offset + done));
    must(n > 0, "write " FILE_NAME);
    done += (size_t)n;
  }
}

/* Vote, truncation and entries go into one frame, so a crash keeps all of them or none. */
static void append_frame(const struct coracle_raft_persist *persist) {
  if (persist->vote_changed) {
    term = persist->term;
    voted_for = persist->voted_for;
  }
  size_t bytes = FRAME_HEAD;
  for (size_t i = 0; i < persist->entries_n; i++) bytes += ENTRY_HEAD + persist->entries[i]->bytes;
  uint8_t *frame = allocated(malloc(bytes));
  put(frame, MARK ^ file_bytes);
  put(frame + FRAME_BYTES, bytes);
  put(frame + FRAME_TERM, term);
  put(frame + FRAME_VOTE, voted_for);
  put(frame + FRAME_TRUNCATE, persist->truncate_from);
  uint8_t *at = frame + FRAME_HEAD;
  for (size_t i = 0; i < persist->entries_n; i++) {
    const struct coracle_raft_entry *entry = persist->entries[i];
    put(at, entry->index);
    put(at + ENTRY_TERM, entry->term);
    put(at + ENTRY_TYPE, entry->type);
    put(at + ENTRY_BYTES, entry->bytes);
    memcpy(at + ENTRY_HEAD, entry->data, entry->bytes);
    at += ENTRY_HEAD + entry->bytes;
  }
  put(frame + FRAME_CHECKSUM, checksum(frame, bytes));

  write_at(file_bytes, frame, bytes);
  must(fdatasync(file) == 0, "sync " FILE_NAME);
  file_bytes += bytes;
  free(frame);
}

/* The length of the frame at that offset of the file's content; 0 if no whole frame is there. */
static size_t whole_frame(const uint8_t *content, size_t size, size_t offset) {
  const uint8_t *frame = content + offset;
  if (size - offset < FRAME_HEAD || get(frame) != (MARK ^ offset)) return 0;
  const uint64_t bytes = get(frame + FRAME_BYTES);
  if (bytes < FRAME_HEAD || bytes > size - offset) return 0;
  return get(frame + FRAME_CHECKSUM) == checksum(frame, bytes) ? bytes : 0;
}

static void drop_entries_from(uint64_t index) {
  while (entries_n > 0 && entries_n >= index) coracle_raft_entry_unref(entries[--entries_n]);
}

/* Repeats in memory what a frame has recorded. START checks the entries' indexes and terms. */
static void replay_frame(const uint8_t *frame, size_t bytes) {
  term = get(frame + FRAME_TERM);
  voted_for = get(frame + FRAME_VOTE);
  if (get(frame + FRAME_TRUNCATE) != 0) drop_entries_from(get(frame + FRAME_TRUNCATE));
  for (size_t offset = FRAME_HEAD; offset < bytes;) {
    const uint8_t *at = frame + offset;
    if (bytes - offset < ENTRY_HEAD) fail(FILE_NAME, "an entry is cut short");
    const uint64_t n = get(at + ENTRY_BYTES), type = get(at + ENTRY_TYPE);
    if (n > bytes - offset - ENTRY_HEAD || n > CORACLE_RAFT_ENTRY_BYTES_MAX || type < CORACLE_RAFT_NOOP ||
        type > CORACLE_RAFT_COMMAND)
      fail(FILE_NAME, "an entry has an impossible length or type");
    struct coracle_raft_entry *entry =
        allocated(coracle_raft_entry_new((enum coracle_raft_entry_type)type, n));
    entry->index = get(at);
    entry->term = get(at + ENTRY_TERM);
    memcpy(entry->data, at + ENTRY_HEAD, n);
    if (entries_n == entries_max) {
      entries_max = 2 * entries_max + 16;
      entries = allocated(realloc(entries, entries_max * sizeof *entries));
    }
    entries[entries_n++] = entry;
    offset += ENTRY_HEAD + n;
  }
}

/* Opens or creates the file, replays its frames, and cuts off a torn one. */
static void recover(void) {
  file = open(FILE_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  must(file >= 0, "open " FILE_NAME);
  struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
  must(fcntl(file, F_SETLK, &lock) == 0, "lock " FILE_NAME);
  struct stat status;
  must(fstat(file, &status) == 0, "stat " FILE_NAME);
  const size_t size = (size_t)status.st_size;
  uint8_t *content = allocated(calloc(size + 1, 1));
  for (size_t done = 0; done < size;) {
    const ssize_t n = read(file, content + done, size - done);
    must(n > 0, "read " FILE_NAME);
    done += (size_t)n;
  }

  size_t last = 0; /* offset of the last whole frame */
  for (size_t bytes; (bytes = whole_frame(content, size, file_bytes)) != 0; file_bytes += bytes) {
    replay_frame(content + file_bytes, bytes);
    last = file_bytes;
  }
  /* A later frame proves that the bad one had been synced. To cut it off would lose votes or entries. */
  for (size_t offset = file_bytes + 1; offset + sizeof(uint64_t) <= size; offset++)
    if (get(content + offset) == (MARK ^ offset)) fail(FILE_NAME, "damaged before its last frame");
  if (file_bytes < size) {
    must(ftruncate(file, (off_t)file_bytes) == 0, "truncate " FILE_NAME);
    printf("cut off a torn frame\n");
  }

  /* The last process may have ended before its sync, or over a failed one. Then the last frame, and the name
   * of the file, are in the kernel's cache only. Make both durable before the core relies on them. */
  write_at(last, content + last, file_bytes - last);
  must(fsync(file) == 0, "sync " FILE_NAME);
  const int directory = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  must(directory >= 0 && fsync(directory) == 0, "sync the directory");
  close(directory);
  free(content);
}

/* ---- The server ---- */

static uint64_t now_ms(void) {
  struct timespec now;
  must(clock_gettime(CLOCK_MONOTONIC, &now) == 0, "read the clock");
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* An event goes in, and its effects are carried out. */
static void step(struct coracle_raft_event event) {
  struct coracle_raft_effects effects;
  event.now_ms = now_ms();
  check(coracle_raft_step(raft, &event, &effects));

  wakeup_ms = effects.wakeup_ms;
  if (effects.persist.sequence != 0) append_frame(&effects.persist);
  /* With other servers, effects.messages would leave here: all that they depend on is durable now. */
  while (applied < effects.commit_index) {
    const struct coracle_raft_entry *entry = coracle_raft_entry_at(raft, ++applied);
    if (entry->type == CORACLE_RAFT_COMMAND && entry->bytes == 1) sum += entry->data[0];
  }
  if (effects.persist.sequence == 0) return;
  step((struct coracle_raft_event){.type = CORACLE_RAFT_PERSISTED, .persisted = effects.persist.sequence});
}

/* Founds a cluster of one if the file has no frame; else hands the core what the file had. */
static void start(void) {
  const struct coracle_raft_options options = {
      .id = ID, .seed = now_ms(), .heartbeat_ms = HEARTBEAT_MS, .election_timeout_ms = ELECTION_TIMEOUT_MS};
  check(coracle_raft_new(&options, &raft));
  if (file_bytes == 0) {
    const struct coracle_raft_configuration alone = {1, {{.id = ID, .voter = true}}};
    step((struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = &alone}});
    printf("founded a cluster\n");
    return;
  }
  const struct coracle_raft_restored restored = {
      .term = term, .voted_for = voted_for, .entries = entries, .entries_n = entries_n};
  step((struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.restored = &restored}});
  printf("restored %zu entries\n", entries_n);
  drop_entries_from(1); /* the core has references of its own */
  free(entries);
}

/* The old entries count as committed once the leader has committed one of its own term. */
static void wait_until_leading(void) {
  for (;;) {
    struct coracle_raft_status status;
    const uint64_t now = now_ms();
    coracle_raft_status(raft, now, &status);
    if (status.role == CORACLE_RAFT_LEADER && status.committed_own_term) return;
    const uint64_t wait_ms = wakeup_ms > now ? wakeup_ms - now : 0;
    nanosleep(&(struct timespec){(time_t)(wait_ms / 1000), (long)(wait_ms % 1000) * 1000000}, NULL);
    step((struct coracle_raft_event){.type = CORACLE_RAFT_TIMEOUT});
  }
}

static uint8_t number(const char *text) {
  char *end;
  const long value = strtol(text, &end, 10);
  if (end == text || *end != '\0' || value < 0 || value > UINT8_MAX) fail(text, "not a number from 0 to 255");
  return (uint8_t)value;
}

int main(int argc, char **argv) {
  for (int i = 1; i < argc; i++) number(argv[i]); /* refuse a bad one before any is added */
  recover();
  start();
  wait_until_leading();
  for (int i = 1; i < argc; i++) {
    struct coracle_raft_entry *entry = allocated(coracle_raft_entry_new(CORACLE_RAFT_COMMAND, 1));
    entry->data[0] = number(argv[i]);
    /* The only voter is a majority: when step() returns, the entry is synced, committed and applied. */
    step((struct coracle_raft_event){.type = CORACLE_RAFT_PROPOSE, .propose = {&entry, 1}});
  }
  printf("term %" PRIu64 ": the sum is %" PRIu64 "\n", term, sum);
  coracle_raft_free(raft);
  close(file);
  return 0;
}
