/* `coracle recover`: finds out what a data directory holds, tells what will be lost, asks, and puts a new
 * cluster of one voter in its place, or into another directory. */
#include "cmd/recover.h"

#include "base/memory.h"
#include "cli/options.h"
#include "cmd/commands.h"
#include "cmd/inspect.h"
#include "store/image.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/securebits.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* ---- The data that there is ---- */

/* Refuses where there is nothing to recover, or not that revision. The members say whether the node has
 * anything of its cluster's at all. */
static int refuse(const struct disk_found *found, const struct recovery_wish *wish,
                  const struct coracle_raft_configuration *configuration, struct disk_fault *fault) {
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, found->id);
  const bool is_alone = self != NULL && self->voter && coracle_raft_configuration_voters(configuration) == 1;
  const uint64_t until = wish->until, first = state_first(found);
  if (cluster_id_is_none(found->cluster)) {
    disk_fault_set(fault, "this node belongs to no cluster, and has nothing to recover: start it as it is");
  } else if (configuration->members_n == 0 && found->snapshot.index == 0) {
    disk_fault_set(fault, "this node has got nothing yet of the cluster that it joined: there is nothing to "
                          "recover here");
  } else if (is_alone && until == UINT64_MAX && !wish->apart) {
    disk_fault_set(fault, "this node is the only voter of its cluster already: start it as it is");
  } else if (until != UINT64_MAX && until > found->last_index) {
    disk_fault_set(fault, "there is no revision %" PRIu64 " yet: the newest here is %" PRIu64, until,
                   found->last_index);
  } else if (until < first) {
    disk_fault_set(fault,
                   "revision %" PRIu64
                   " is no longer here, since a snapshot has taken the place of the log: what can be had is "
                   "%" PRIu64 " to %" PRIu64
                   ". Each node takes snapshots at its own time, so another one may reach further back",
                   until, first, found->last_index);
  } else {
    return 0;
  }
  return CORACLE_ENOTFOUND;
}

struct gathered {
  struct disk *disk;
  struct store *store;
  struct store_view *view; /* as of the revision that is wanted */
};

static void release(struct gathered *gathered) {
  store_view_free(gathered->view);
  store_free(gathered->store);
  disk_free(gathered->disk);
}

/* Builds the documents of the revision that is wanted. The store then goes on to the newest revision, to tell
 * the differences. */
static int build(const struct disk_found *found, const struct recovery_wish *wish,
                 const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery *recovery,
                 struct gathered *gathered, struct disk_fault *fault) {
  int error = state_build(found, recovery->until, key, &gathered->store, fault);
  if (error != 0) return error;
  gathered->view = store_view_take(gathered->store);
  const struct store_numbers *numbers = store_view_numbers(gathered->view);
  recovery->documents = store_view_total(gathered->view);
  recovery->document_bytes = numbers->bytes;
  recovery->keys = numbers->keys;
  recovery->revision = numbers->revision;
  recovery->spoilt = state_spoilt(gathered->view, key, recovery->first_spoilt);
  recovery->rights = state_rights(gathered->store, wish->read_rights);
  if (recovery->until == recovery->last_index) return 0;
  const struct state_hash tokens = store_tokens_hash(gathered->store);
  error = state_go_on(found, gathered->store, recovery->until, recovery->last_index, fault);
  if (error != 0) return error;
  recovery->rights_go_back = !state_hash_equal(tokens, store_tokens_hash(gathered->store));
  struct store_view *newest = store_view_take(gathered->store);
  differences_find(gathered->view, newest, &recovery->differences);
  store_view_free(newest);
  return 0;
}

/* Reads the directory and puts together what it holds. The caller releases *gathered if all is well. */
static int gather_once(const struct files *files, const struct recovery_wish *wish,
                       const struct disk_options *options, const uint8_t key[STORE_HASH_KEY_BYTES],
                       struct recovery *recovery, struct gathered *gathered, struct disk_fault *fault) {
  struct disk_found found;
  *gathered = (struct gathered){0};
  int error = disk_read(files, options, &gathered->disk, &found, fault);
  if (error != 0) return error;
  *recovery = (struct recovery){.id = found.id,
                                .term = found.raft.term,
                                .last_index = found.last_index,
                                .snapshot_index = found.snapshot.index,
                                .until = wish->until == UINT64_MAX ? found.last_index : wish->until,
                                .configuration = found.snapshot.configuration};
  memcpy(recovery->cluster, found.cluster, sizeof recovery->cluster);
  memcpy(recovery->cut, found.cut, sizeof recovery->cut);
  for (size_t i = found.entries_n; i-- > 0 && found.entries[i]->index > found.snapshot.index;) {
    const struct coracle_raft_entry *entry = found.entries[i];
    if (entry->type == CORACLE_RAFT_CONFIGURATION &&
        coracle_raft_configuration_decode(entry->data, entry->bytes, &recovery->configuration) == 0)
      break;
  }
  error = refuse(&found, wish, &recovery->configuration, fault);
  if (error == 0) error = build(&found, wish, key, recovery, gathered, fault);
  disk_found_close(&found);
  if (error != 0) release(gathered);
  return error;
}

/* A running node removes segments and snapshots that it needs no more, while others may be reading them. So
 * if something is missing there, all is read again. */
static int gather(const struct files *files, const struct recovery_wish *wish,
                  const struct disk_options *options, const uint8_t key[STORE_HASH_KEY_BYTES],
                  struct recovery *recovery, struct gathered *gathered, struct disk_fault *fault) {
  enum { TRIES = 5 };
  int error = CORACLE_EIO;
  for (int i = 0; i < (wish->in_use ? TRIES : 1); i++) {
    error = gather_once(files, wish, options, key, recovery, gathered, fault);
    if (error != CORACLE_EIO && error != CORACLE_EDAMAGED) break;
  }
  return error;
}

int recovery_look(const struct files *files, const struct recovery_wish *wish,
                  const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery *recovery,
                  struct disk_fault *fault) {
  const struct disk_options options = {.fresh_id = 1};
  struct gathered gathered;
  const int error = gather(files, wish, &options, key, recovery, &gathered, fault);
  if (error == 0) release(&gathered);
  return error;
}

/* ---- The new cluster ---- */

struct image {
  struct image_encoder *encoder;
  uint64_t offset;
};

static size_t read_image(void *argument, uint8_t *out, size_t n) {
  struct image *image = argument;
  const size_t got = image_encoder_read(image->encoder, image->offset, out, n);
  image->offset += got;
  return got;
}

/* Describes the snapshot as if the node had led the next term alone, had appended the configuration with
 * which it does, and had then taken a snapshot. Its revisions go on after all that the old cluster had:
 * clients may remember those that were left out, and they must not mean anything else. */
static struct coracle_raft_snapshot snapshot_of(const struct recovery *recovery, uint64_t id,
                                                const struct image *image) {
  const struct coracle_raft_configuration *configuration = &recovery->configuration;
  struct coracle_raft_snapshot snapshot = {.index = recovery->last_index + 1,
                                           .term = recovery->term + 1,
                                           .bytes = image_encoder_bytes(image->encoder),
                                           .tag = image_encoder_tag(image->encoder),
                                           .configuration_index = recovery->last_index + 1};
  /* The node corrects name and addresses in the member's data when it leads. If it is in no configuration (a
   * learner that was brought up to date with an earlier snapshot) it takes the data of another member; where
   * the list of members is lost there is none, and all is zero. */
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, recovery->id);
  struct coracle_raft_member *member = &snapshot.configuration.members[0];
  snapshot.configuration.members_n = 1;
  *member = self != NULL ? *self : configuration->members[0];
  member->id = id;
  member->voter = true;
  return snapshot;
}

/* Makes the new cluster in a directory of its own, as a node does that joins a cluster and gets an image from
 * its leader. */
static int make_apart(const struct files *into, const struct disk_options *options,
                      const struct coracle_raft_snapshot *snapshot, const struct recovery_identity *identity,
                      struct image *image, struct disk_fault *fault) {
  enum { PIECE_BYTES = 256 * 1024 }; /* of the image, written at a time */
  struct coracle_raft_persist persist = {
      .vote_changed = true, .term = snapshot->term, .voted_for = identity->id};
  struct disk_found found;
  struct disk *disk;
  int error = disk_open(into, options, &disk, &found, fault);
  if (error != 0) return error;
  assert(found.made);
  disk_found_close(&found);

  struct batch *batch = batch_new();
  uint8_t *piece = memory_alloc(PIECE_BYTES);
  uint64_t sequence = 1;
  batch_add_identity(batch, identity->id, identity->cluster);
  batch_add(batch, sequence, &persist, false);
  error = disk_write(disk, batch, fault);
  persist = (struct coracle_raft_persist){.chunk = {.snapshot = snapshot, .data = piece}};
  while (error == 0 && !persist.chunk.installs) {
    batch_clear(batch);
    persist.chunk.offset = image->offset;
    persist.chunk.n = read_image(image, piece, PIECE_BYTES);
    persist.chunk.installs = image->offset == snapshot->bytes;
    batch_add(batch, ++sequence, &persist, false);
    error = disk_write(disk, batch, fault);
  }
  free(piece);
  batch_free(batch);
  disk_free(disk);
  return error;
}

int recovery_carry_out(const struct files *files, const struct recovery_wish *wish,
                       const struct recovery_identity *identity, const uint8_t key[STORE_HASH_KEY_BYTES],
                       struct disk_fault *fault) {
  const struct disk_options options = {
      .fresh_id = identity->id, .salt_seed = identity->salt_seed, .start_min = identity->start_min};
  struct recovery recovery;
  struct gathered gathered;
  int error = gather(files, wish, &options, key, &recovery, &gathered, fault);
  if (error != 0) return error;
  struct image image = {.encoder = image_encoder_new(gathered.view)};
  const struct coracle_raft_snapshot snapshot = snapshot_of(&recovery, identity->id, &image);
  if (wish->apart) {
    error = make_apart(wish->into, &options, &snapshot, identity, &image, fault);
  } else {
    struct disk_replacement replacement = {.id = identity->id,
                                           .term = snapshot.term,
                                           .voted_for = identity->id,
                                           .snapshot = &snapshot,
                                           .read_image = read_image,
                                           .image = &image};
    memcpy(replacement.cluster, identity->cluster, sizeof replacement.cluster);
    error = disk_mend(gathered.disk, fault);
    if (error == 0) error = disk_replace(gathered.disk, &replacement, fault);
  }
  image_encoder_free(image.encoder);
  release(&gathered);
  if (error != 0) return error;

  /* The first start on the new files removes leftovers, and verifies all of it. */
  struct disk *disk;
  struct disk_found found;
  error = disk_open(wish->apart ? wish->into : files, &options, &disk, &found, fault);
  if (error != 0) return error;
  assert(found.id == identity->id && found.image != NULL && found.entries_n == 0);
  disk_found_close(&found);
  disk_free(disk);
  return 0;
}

/* ---- The text before the question ---- */

static void put_found(const struct recover_options *options, const struct recovery *recovery,
                      struct bytes *out) {
  const struct coracle_raft_configuration *configuration = &recovery->configuration;
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, recovery->id);
  char cluster[CLUSTER_ID_TEXT_BYTES];
  bytes_printf(out, "%s has\n  node       %016" PRIx64 " of cluster %s\n", options->path, recovery->id,
               cluster_id_text(recovery->cluster, cluster));
  for (uint32_t i = 0; i < configuration->members_n; i++) {
    const struct coracle_raft_member *member = &configuration->members[i];
    bytes_append_string(out, i == 0 ? "  members    " : "             ");
    if (options->name_member != NULL && options->name_member(member, out)) bytes_append(out, " ", 1);
    bytes_printf(out, "(%016" PRIx64 ")%s%s\n", member->id, member->voter ? "" : ", learner",
                 member->id == recovery->id ? ", this node" : "");
  }
  bytes_printf(out, "  log        up to entry %" PRIu64 ", term %" PRIu64 "\n", recovery->last_index,
               recovery->term);
  if (recovery->until < recovery->last_index)
    bytes_printf(out, "and as of revision %" PRIu64 "\n", recovery->until);
  bytes_printf(out,
               "  documents  %" PRIu64 " of %" PRIu64 " bytes, the newest of revision %" PRIu64
               "\n  keys       %" PRIu64 " idempotency keys\n",
               recovery->documents, recovery->document_bytes, recovery->revision, recovery->keys);
  if (recovery->rights.anyone != NULL) {
    bytes_append_string(out, "  tokens     ");
    state_rights_text(&recovery->rights, out);
    bytes_append_string(out, "\n");
  }
  if (recovery->spoilt > 0)
    bytes_printf(out,
                 "  %" PRIu64
                 " of the documents, %s first, hold bytes that nobody wrote, by a fault that version "
                 "0.1.0 had: write them again, or take them from another node.\n",
                 recovery->spoilt, recovery->first_spoilt);
  if (*recovery->cut != '\0') bytes_printf(out, "  %s\n", recovery->cut);
  if (configuration->members_n == 0)
    bytes_append_string(out, "  The list of members is lost. That does not matter here.\n");
  else if (self == NULL)
    bytes_append_string(out,
                        "  This node is none of the members: it was removed, or was still being added. What "
                        "it has may be old.\n");
  else if (!self->voter)
    bytes_append_string(out,
                        "  This node is a learner: it may still have been getting what the voters have.\n");
}

static void put_differences(const struct recovery *recovery, struct bytes *out) {
  const struct differences *differences = &recovery->differences;
  if (recovery->until == recovery->last_index) return;
  if (recovery->rights_go_back)
    bytes_append_string(out,
                        "\nTokens, and what anyone may do, were changed since. They will be as they were "
                        "then: a token that was\nremoved is good again. 'coracle token list' shows all.\n");
  if (differences->n == 0) {
    bytes_printf(out, "\nNo document has changed since revision %" PRIu64 ".\n", recovery->until);
    return;
  }
  bytes_printf(out, "\nSince revision %" PRIu64 " there were\n", recovery->until);
  for (size_t i = 0; i < differences->n; i++) {
    const struct difference *difference = &differences->all[i];
    bytes_printf(out, "  %-24s %" PRIu64 " deleted, %" PRIu64 " changed, %" PRIu64 " created\n",
                 difference->collection, difference->deleted, difference->changed, difference->created);
  }
  if (differences->others_n > 0)
    bytes_printf(out, "  and more in %" PRIu64 " other collections\n", differences->others_n);
  bytes_append_string(out, "What was deleted or changed will be as it was then, and what was created since "
                           "will not be there.\n");
}

static void put_consequences(const struct recovery *recovery, struct bytes *out) {
  bytes_append_string(out, "\nThis makes it the only voter of a new cluster that has what is listed above.");
  if (coracle_raft_configuration_voters(&recovery->configuration) != 1)
    bytes_append_string(
        out,
        " Do it only when a\n"
        "majority of the voters is lost for good, and on one node only: the one whose log goes furthest.\n"
        "  - What the lost nodes had acknowledged and this one never got is lost. Nobody can tell what it "
        "is.\n"
        "  - Writes at the end of its log, of which no client was told that they succeeded, may be kept.\n"
        "  - Other nodes of the old cluster are strangers to the new one, and never mix with it: empty their "
        "data\n"
        "    directories, and start them as new nodes.\n");
  else
    bytes_append_string(out, "\n");
  if (recovery->until < recovery->last_index)
    bytes_printf(out, "  - All that was written after revision %" PRIu64 " is removed from this directory.\n",
                 recovery->until);
  bytes_append_string(
      out,
      "  - There is no way back, but for a copy of this directory made before. With --into DIR it stays\n"
      "    as it is, and the new cluster is made in DIR.\n");
}

void recovery_text(const struct recover_options *options, const struct recovery *recovery,
                   struct bytes *out) {
  put_found(options, recovery, out);
  put_differences(recovery, out);
  if (options->into == NULL)
    put_consequences(recovery, out);
  else
    bytes_printf(out, "\n%s stays as it is. What is listed above goes to %s.\n", options->path,
                 options->into);
}

/* ---- The command ---- */

enum { WHY_BYTES_MAX = 8 * 1024 };

static void print(struct bytes *text) {
  fwrite(text->data, 1, text->n, stdout);
  fflush(stdout);
  text->n = 0;
}

static bool may_go_on(const struct recover_options *options) {
  char answer[16];
  if (options->yes || options->into != NULL) return true; /* nothing that exists is changed */
  if (!isatty(STDIN_FILENO)) {
    fputs(
        "coracle recover: nobody can be asked, since standard input is no terminal: pass --yes. Nothing was "
        "changed\n",
        stderr);
    return false;
  }
  fputs("\nType yes to go on: ", stdout);
  fflush(stdout);
  if (fgets(answer, sizeof answer, stdin) == NULL) {
    fputs("\n", stdout);
  } else if (strcmp(answer, "yes\n") == 0) {
    return true;
  }
  fputs("Nothing was changed.\n", stdout);
  return false;
}

static struct recovery_identity new_identity(void) {
  struct recovery_identity identity;
  struct timespec now;
  do randombytes_buf(&identity.id, sizeof identity.id);
  while (identity.id == 0);
  randombytes_buf(identity.cluster, sizeof identity.cluster);
  /* With the time in its id the cluster awaits others, as a new one does. */
  cluster_id_stamp(identity.cluster, (uint64_t)time(NULL) * 1000);
  randombytes_buf(&identity.salt_seed, sizeof identity.salt_seed);
  clock_gettime(CLOCK_REALTIME, &now);
  identity.start_min = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
  return identity;
}

/* Makes the new cluster in options->into, which holds a part of it at most where this fails. */
static int make_into(const struct files *files, struct recovery_wish *wish,
                     const struct recover_options *options, const struct recovery_identity *identity,
                     const uint8_t key[STORE_HASH_KEY_BYTES], struct disk_fault *fault) {
  char why[WHY_BYTES_MAX];
  struct files into;
  const int lock = data_dir_open(options->into, why, sizeof why);
  if (lock < 0) {
    disk_fault_set(fault, "%s", why);
    return lock;
  }
  int error = files_open(options->into, &into);
  if (error == 0) {
    wish->into = &into;
    error = recovery_carry_out(files, wish, identity, key, fault);
    files_close(&into);
  } else {
    disk_fault_set(fault, "cannot open %s: %s", options->into, strerror(-error));
  }
  data_dir_close(lock);
  if (error != 0) {
    const struct disk_fault cause = *fault;
    disk_fault_set(fault, "%s. %s is not complete: remove it", cause.text, options->into);
  }
  return error;
}

/* Tells, asks, and does it. Returns the exit status. */
static int recover_from(const struct files *files, const struct recover_options *options) {
  struct recovery_wish wish = {
      .until = options->until, .apart = options->into != NULL, .read_rights = options->read_rights};
  uint8_t key[STORE_HASH_KEY_BYTES];
  char cluster[CLUSTER_ID_TEXT_BYTES], why[WHY_BYTES_MAX];
  struct disk_fault fault = {0};
  struct bytes text = {0};
  struct recovery recovery;
  int status = 1;
  randombytes_buf(key, sizeof key);
  if (wish.apart && data_dir_look(options->path, &wish.in_use, why, sizeof why) != 0) wish.in_use = false;
  int error = recovery_look(files, &wish, key, &recovery, &fault);
  if (error != 0) goto done;
  recovery_text(options, &recovery, &text);
  print(&text);
  if (!may_go_on(options)) goto done; /* it has said why */

  const struct recovery_identity identity = new_identity();
  error = wish.apart ? make_into(files, &wish, options, &identity, key, &fault)
                     : recovery_carry_out(files, &wish, &identity, key, &fault);
  if (error != 0) goto done;
  bytes_printf(&text, "\nNode %016" PRIx64 " is the only voter of cluster %s.\n", identity.id,
               cluster_id_text(identity.cluster, cluster));
  if (options->into == NULL)
    bytes_printf(&text, "Start it: coracle serve --data-dir %s, with the options it had.\n", options->path);
  else
    bytes_printf(&text,
                 "Start it beside the other cluster, with addresses of its own:\n"
                 "  coracle serve --data-dir %s --election 127.0.0.1:9000 --http 127.0.0.1:9001\n",
                 options->into);
  print(&text);
  status = 0;
done:
  if (error != 0 && *fault.text != '\0') fprintf(stderr, "coracle recover: %s\n", fault.text);
  bytes_close(&text);
  return status;
}

static int found_entry(void *argument, const char *name) {
  (void)argument;
  return !files_is_system_name(name);
}

/* Tells whether the directory is missing or empty: the new node's files must not be mixed with others. */
static bool can_be_made(const char *path) {
  struct files files;
  int error = files_open(path, &files);
  if (error == -ENOENT) return true;
  if (error == 0) {
    error = files.list(files.context, "", found_entry, NULL);
    files_close(&files);
  }
  if (error == 0) return true;
  if (error > 0)
    fprintf(stderr, "coracle recover: --into %s is not empty: name a directory that is not there yet\n",
            path);
  else
    fprintf(stderr, "coracle recover: cannot use --into %s: %s\n", path, strerror(-error));
  return false;
}

/* A directory that a running node uses may be read, but not changed. */
static int recover_in(const struct files *files, const struct recover_options *options) {
  char why[WHY_BYTES_MAX];
  bool has_meta = false;
  for (int i = 0; i < 2 && !has_meta; i++) {
    const int file = files->open(files->context, meta_name(i), FILES_READ);
    if (file >= 0) files->close(files->context, file);
    has_meta = file != -ENOENT;
  }
  if (!has_meta) { /* no node ever was here, so not even a lock is made */
    fprintf(stderr, "coracle recover: %s holds no node's data: there is no meta-1, and no meta-2\n",
            options->path);
    return 1;
  }
  if (options->into != NULL) return can_be_made(options->into) ? recover_from(files, options) : 1;
  const int lock = data_dir_open(options->path, why, sizeof why);
  if (lock < 0) {
    fprintf(stderr, "coracle recover: %s%s\n", why,
            lock == CORACLE_EBUSY ? ": stop it, or pass --into DIR, which leaves all here as it is" : "");
    return 1;
  }
  const int status = recover_from(files, options);
  data_dir_close(lock);
  return status;
}

/* Lets root make files that belong to the owner of the data directory, whose node is to read them. Root's
 * rights stay, which setfsuid(2) would take away without the secure bit. A directory for --into that is not
 * there yet gets the owner of the old one. */
static void make_files_as_owner(const struct recover_options *options) {
  struct stat about;
  const int bits = prctl(PR_GET_SECUREBITS);
  if (geteuid() != 0 || bits < 0) return;
  if ((options->into == NULL || stat(options->into, &about) != 0) && stat(options->path, &about) != 0) return;
  if (prctl(PR_SET_SECUREBITS, (unsigned long)bits | SECBIT_NO_SETUID_FIXUP) != 0) return;
  setfsgid(about.st_gid);
  setfsuid(about.st_uid);
}

static int recover(const struct recover_options *options) {
  struct files files;
  if (sodium_init() < 0) {
    fputs("coracle recover: cannot start libsodium\n", stderr);
    return 1;
  }
  const int error = files_open(options->path, &files);
  if (error != 0) {
    fprintf(stderr, "coracle recover: cannot open %s: %s\n", options->path, strerror(-error));
    return 1;
  }
  make_files_as_owner(options);
  const int status = recover_in(&files, options);
  files_close(&files);
  return status;
}

int recover_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          .name = "until",
          .kind = OPTION_NUMBER,
          .offset = offsetof(struct recover_options, until),
          .value = "REVISION",
          .initial_help = "the newest",
          .min = 1,
          .max = UINT64_MAX,
          .help = "The documents as they were at this revision: before somebody dropped a collection, for "
                  "instance. 'coracle inspect DATA --log' shows what each revision did.",
      },
      {
          .name = "into",
          .kind = OPTION_PATH,
          .offset = offsetof(struct recover_options, into),
          .value = "DIR",
          .initial_help = "the new cluster takes the place of what is in DATA",
          .help = "Makes the new cluster in this directory, which must be empty or missing. DATA is only "
                  "read then, and its node may run.",
      },
      {
          .name = "yes",
          .kind = OPTION_FLAG,
          .offset = offsetof(struct recover_options, yes),
          .help = "Do not ask.",
      },
  };
  static const struct option_command command = {
      .name = "recover",
      .summary = "For a node whose cluster has lost its majority for good: makes it the only voter of a new "
                 "cluster, with all documents that it has, or those that it had. The node must not be "
                 "running, unless --into is given. Tells what there is and what will be lost, and asks "
                 "before it changes anything. Exit status: 0 done, 1 not done.",
      OPTION_TABLE(table),
      .argument = "DATA",
      .argument_offset = offsetof(struct recover_options, path),
  };
  struct recover_options options = {
      .until = UINT64_MAX, .name_member = inspect_member_name, .read_rights = inspect_rights};
  int status = options_read(&command, argc, argv, &options);
  return status == OPTIONS_GO_ON ? recover(&options) : status;
}
