/* One seed of the simulator: a cluster of whole nodes in the world of world.h, clients that write to it and
 * read from it, and faults, all drawn from the seed. First everything that may go wrong goes wrong, and
 * nothing that must always be true may be untrue (world_check.c and what it calls). Then all is healed, and
 * the nodes must become one cluster again that takes writes and answers reads everywhere, also after one of
 * them could not be heard for a while, and what the clients saw must be linearizable.
 *
 *   plan.c       what is drawn once: the size of the cluster, which faults there are and how often
 *   faults.c     the faults; those of the network (faults_network.c), old copies of disks (faults_copy.c),
 *                nodes that run and cannot serve (faults_room.c), the store's (faults_store.c), and the
 *                standby's (faults_standby.c)
 *   workload.c   the clients, and the history of what they saw; what they ask (workload_ask.c), and what they
 *                are answered (workload_answer.c)
 *   readers.c    clients that follow changes; what they are told (readers_answer.c), and what they must hold
 *                then (readers_copy.c)
 *   crowd.c      clients that all write the same few documents at once, in seeds with such a workload
 *                (crowd.h, bookings.h)
 *   late_copies.c  requests with an idempotency key that arrive again after their response
 *   locks.c      clients that take a lock in turn
 *   tokens.c     clients that change the tokens, and others that come with one or without
 *   restarts.c   a lock that is to expire in time while nodes are restarted
 *   deposed.c    reads at a leader that is cut off, while its successor takes writes
 *   machines.c    cloned and restored machines, in place of both phases
 *   repairs.c     damaged and deleted files under running nodes, in place of both phases
 *   lost_directories.c  all data directories deleted at once, in place of both phases
 *   slow_reads.c  reads of every kind that wait at a node while it empties its store, in place of both phases
 *   links.c      links that stay broken for good, in place of both phases
 *   tables.c     lists on a large table, and nodes whose memory is counted (tables.h, heap.c)
 *   bursts.c     concurrent writes with references (references.h), serial ids (serial_ids.c), upserts.c or
 *                keyed_changes.c
 *   simulated.c  the constants that a seed draws, and the marks on rare paths
 *   run.c        the two phases
 *   coracle_sim.c  the program */
#ifndef CORACLE_SIM_SIM_H
#define CORACLE_SIM_SIM_H

#include "linearize.h"
#include "world_core.h"

enum {
  SIM_MS = 60000,     /* the first phase ends after so long in the world, ... */
  SIM_EVENTS = 20000, /* ... or so many events */
  CLIENTS_MAX = 6,
  READERS_MAX = 3,
  LOCKERS_MAX = 3,
  EXPIRES_IN_MAX = 4, /* seconds that anything here lasts */
  KEYS_MAX = 8,
  TRANSACTION_MAX = 3, /* documents in one */
  PARTS_MAX = KEYS_MAX,
};

/* How often each comes, and how hard the network and the disks are, is drawn in plan.c. */
enum fault {
  FAULT_KILL,      /* of a process; in the middle of writing a batch, perhaps, or of reading its files */
  FAULT_POWER,     /* likewise: of what was not synced any part is lost, and peers see no connection end */
  FAULT_TERMINATE, /* SIGTERM */
  FAULT_PAUSE,     /* SIGSTOP, for 0.1 to 30 s */
  FAULT_HANG,      /* of a disk */
  FAULT_PARTITION, /* split or isolation, one-way or not, ring, bridge; of datagrams, of streams, or both */
  FAULT_CUT,       /* of a stream */
  FAULT_STORM,     /* every node is restarted three times within an election timeout */
  FAULT_WIPE,      /* a disk is lost: its node joins as a new one */
  FAULT_FOREIGN,   /* a node gets the disk of another cluster's */
  FAULT_WEATHER,   /* other losses, copies and delays on the network */
  FAULT_TRANSFER,  /* of leadership */
  FAULT_REMOVE,    /* of a member, the leader perhaps */
  FAULT_FULL,      /* no room on a disk, for up to 30 s */
  FAULT_IO,        /* an operation fails, and ends its process; what a failed sync left unwritten stays so */
  FAULT_DAMAGE,    /* of a disk at rest: a bit to 4 KiB are others, or a file is cut short or gone */
  FAULT_SLOW,      /* a link: its streams carry some thousand bytes a second, for up to 30 s */
  FAULT_STRANGER,  /* another program takes the election address and hangs, for up to 30 s, or to the end */
  FAULT_VISITOR,   /* one more node comes, and goes for good */
  FAULT_RESIZE,    /* somebody changes how many are to vote */
  FAULT_AGAIN,     /* a leader proposes a command with a key once more */
  FAULT_MEMBERS,   /* a snapshot at rest has lost the list of members, and is right in all else */
  FAULT_COPY,      /* a disk is copied, and the copy takes its place later */
  FAULT_MEMORY,    /* a process has little memory left, for up to 30 s */
  FAULT_PORT,      /* an HTTP port takes no new connections, for up to 30 s */
  FAULT_INDEX,     /* an index is declared or removed, and a process may have little memory for it */
  FAULT_DROP,      /* a collection beside that of the clients is dropped, and filled again */
  FAULT_SENDER,    /* a leader is lost while it sends a snapshot to a follower without memory */
  FAULT_FORGET,    /* every node is to delete its past */
  FAULT_STANDBY,   /* the standby ends, stops, lacks room, is cut off, or loses its disk */
  FAULT_LOSS,      /* a disk loses the end of its log, but keeps its commit file */
  FAULTS_N,
};

/* A workload is the mix of requests that the clients of a seed send. The crowd runs those from
 * WORKLOAD_STOCK to WORKLOAD_SCHEMAS. */
enum workload {
  WORKLOAD_MIXED,      /* reads and writes of every kind, readers of changes, locks and tokens */
  WORKLOAD_STOCK,      /* patches and transactions on one or two documents */
  WORKLOAD_JOBS,       /* claims, changes and deletions by filter, beside edits */
  WORKLOAD_SIGNUPS,    /* few addresses, and a unique index that comes and goes */
  WORKLOAD_BOOKINGS,   /* reads, and transactions that check them, beside writes of every kind */
  WORKLOAD_SCHEMAS,    /* writes of every kind, and a schema that keeps changing */
  WORKLOAD_READS,      /* pipelined reads of slow clients, at nodes that lack the memory for two stores */
  WORKLOAD_MACHINES,   /* plain writes, while whole disks are cloned and restored */
  WORKLOAD_LINKS,      /* plain writes, while the links of a minority stay broken */
  WORKLOAD_TABLES,     /* lists, counts, groups and searches on a messy table, beside writes */
  WORKLOAD_MEMORY,     /* the same with large indexes and writes, on nodes with little memory */
  WORKLOAD_REFERENCES, /* writes of every route to parents and children, beside declarations and restores */
  WORKLOAD_SERIAL,     /* every way to get or give an id in a table with serial ids */
  WORKLOAD_REPAIRS, /* plain writes, while files are damaged under running nodes, and repairs are hindered */
  WORKLOAD_UPSERTS, /* upserts of a few keys, beside patches, deletes and changes of the key */
  WORKLOAD_CHANGES, /* bulk changes and imports with idempotency keys, which retries continue */
  WORKLOAD_FORGETTING, /* keyed writes over minutes, with room for few keys */
  WORKLOAD_DIRECTORIES, /* the data directories of all nodes are deleted at once */
  WORKLOADS_N,
};

struct plan {
  uint64_t seed;
  enum workload workload;
  unsigned rush_ms;   /* between two rushes of the crowd, on average */
  int busy_documents; /* WORKLOAD_STOCK: one or two */
  unsigned unchecked_percent; /* WORKLOAD_BOOKINGS: the share of writes without checks */
  bool has_indexes;           /* WORKLOAD_BOOKINGS: its collections get indexes */
  unsigned slice_units;       /* for one step of a job; 0: as by default */
  bool draws_constants;       /* those of base/simulated.h */
  int nodes;
  bool durable, peers, names;
  bool standby;    /* one more node runs as a standby */
  unsigned older;  /* a bit for each node that begins as one of the release before ... */
  bool upgrades;   /* ... and is of today when it is started again */
  unsigned tls;    /* a bit for each node that begins with a certificate; 0: they never have any */
  unsigned expect; /* 0: as many as there are peers, or three */
  enum api_follower_writes follower_writes;
  unsigned disk_us;
  unsigned loss_percent, double_percent, late_percent, late_ms, delay_us; /* at most; the weather changes */
  int drift_ppm[WORLD_NODES_MAX];
  unsigned every_ms[FAULTS_N]; /* on average; 0: never */
  unsigned long_percent;       /* of the power cuts, and of the partitions of streams alone: up to 40 s */
  int clients, keys;
  int readers;            /* of changes */
  unsigned resident_bytes; /* of the applied log in memory; 0: as by default, which is all */
  unsigned deletions_max; /* that nodes remember for them; 0: as by default, which is all */
  unsigned keyed_percent; /* of the writes: they have an idempotency key */
  unsigned transactions_percent, patches_percent, drops_percent;
  unsigned expiring_percent; /* of the documents written */
  int lockers;
  bool tokens;                             /* the cluster gets some */
  bool limited; /* clients write with a limited token, so their keys raise the cluster's protocol version */
  unsigned operations_per_turn;            /* that a node applies; 0: as by default, which is all of them */
  unsigned think_ms;                       /* between two requests of a client, on average */
  unsigned compact_bytes, chunk_bytes_max; /* of logs and images; 0: as by default, which is never here */
  unsigned segment_bytes;                  /* of logs on disks */
};

/* Returns the workload that a seed has unless another is asked for. */
enum workload workload_of_seed(uint64_t seed);
const char *workload_name(enum workload);
void plan_draw(struct plan *, uint64_t seed, enum workload);
const char *fault_text(enum fault);
void plan_print(const struct plan *, struct bytes *out);

/* Of a request: what it does to one document. */
struct asked_part {
  int document;  /* its number */
  char name[32]; /* as in the history */
  struct client_operation operation;
  unsigned expires_in; /* seconds; 0: it does not expire, or as before */
  size_t recorded;     /* in the history */
};

struct worker {
  struct client client;
  bool open, asking;
  struct asked_part parts[PARTS_MAX];
  size_t parts_n;
  bool is_transaction, is_drop, has_key;
  bool is_limited; /* the request brings LIMITED_TOKEN */
  bool in_doubt; /* it was sent, and may have had an effect: to be sent again, with its key */
  bool again;    /* it is to be sent again */
  const char *method;
  char target[96];
  struct bytes headers, body;
  uint64_t asked_ms, patience_ms, next_ms;
};

/* Of requests. */
enum count {
  COUNT_REQUESTS,
  COUNT_ANSWERED,      /* with what came of it */
  COUNT_KEYS,          /* idempotency keys: one each write that has one */
  COUNT_RESENT,        /* sent again with its key */
  COUNT_REPLAYED,      /* answered as one that was sent again, and had been decided before */
  COUNT_FORGOTTEN_KEYS, /* that a leader has logged */
  COUNT_LATE_COPIES,   /* late copies that got a replay */
  COUNT_LATE_BODIES,   /* late copies that got the first response's body */
  COUNT_LATE_REFUSALS, /* late copies that got the replay of a refusal */
  COUNT_TRANSACTIONS,
  COUNT_PATCHES,
  COUNT_DROPS,
  COUNT_INDEXES, /* declared or removed */
  /* Of readers of changes. */
  COUNT_POSITIONS, /* that were compared */
  COUNT_RESUMED,   /* connections that went on from one */
  COUNT_WALKS,     /* ... which was not in the log any more */
  COUNT_RESETS,
  COUNT_EXPIRED, /* documents */
  /* Of reads that were sent after a successor had acknowledged a write. */
  COUNT_DEPOSED_READS,        /* at a node that still led the term before */
  COUNT_MISLED_VOTER_READS,   /* at a voter that still followed that leader */
  COUNT_MISLED_LEARNER_READS, /* ... or at a learner or standby */
  /* The reads of the last two, by the leader's configuration. */
  COUNT_MISLED_AMONG_THREE,
  COUNT_MISLED_AMONG_FIVE,
  COUNT_MISLED_IN_A_CHANGE, /* it was not committed */
  COUNT_MISLED_BY_LEAVER,   /* ... and left the leader out */
  /* Of locks. */
  COUNT_TAKEN,
  COUNT_RENEWED,
  COUNT_RELEASED,
  COUNT_OUTLASTED, /* restarts, by a lock that went in time */
  /* Of tokens. */
  COUNT_TOKENS_CHANGED,
  COUNT_ADMITTED, /* requests of guests */
  COUNT_REFUSED,
  /* Of the crowd. */
  COUNT_CROWD_WRITES,
  COUNT_CHAINED, /* patches that were committed together with their base */
  COUNT_CROWD_REJECTIONS,
  COUNT_NOT_UNIQUE,
  COUNT_DECLARED,   /* unique indexes */
  COUNT_DUPLICATES, /* declarations that found some */
  COUNT_CLAIMS,
  COUNT_BY_FILTER, /* documents that were patched by filter, claims aside */
  COUNT_CHECKED,   /* committed transactions with checks */
  COUNT_CONFIRMED, /* successful transactions of checks alone */
  COUNT_CHECKS_REFUSED,
  COUNT_SCHEMAS,
  COUNT_CONFORMING, /* documents that were written behind a schema */
  COUNT_VIOLATIONS, /* refused writes and declarations */
  /* Of slow reads that had no response when their node emptied its store. */
  COUNT_SLOW_RIGHT,
  COUNT_SLOW_REFUSED,
  COUNT_REPAIRS,
  COUNT_REPAIRS_STUCK,
  COUNT_REPAIRS_AT_STOPS,
  COUNT_REPAIRS_ABANDONED,
  COUNT_CLONES, /* that have stopped themselves */
  COUNT_FORKS,  /* nodes that have refused to serve a second history */
  /* Of reads of a table, by what they were compared with. */
  COUNT_TWIN_READS,
  COUNT_MODEL_READS,
  /* Of references. */
  COUNT_CASCADES,    /* entries */
  COUNT_CYCLES,      /* ... in which every deleted document is the child of a deleted one */
  COUNT_CASCADED,    /* documents */
  COUNT_NULLED,      /* fields */
  COUNT_EARLY_NULLS, /* ... in a part of their own, with atomic=false */
  COUNT_PARENTS_MISSING,
  COUNT_STILL_REFERENCED,
  COUNT_VERIFIED,
  COUNT_RENAMED,       /* fields */
  COUNT_ORPHANS_FOUND, /* declarations that found some */
  COUNT_RESTORES,      /* also in the workload "serial" */
  /* Of serial ids. */
  COUNT_GENERATED_IDS,
  COUNT_RESERVED_IDS,
  COUNT_GIVEN_IDS,
  COUNTS_N,
};

struct sim {
  struct plan plan;
  struct random random; /* of the plan, the faults and the clients; the world has its own */
  struct world *world;
  struct client_history *history;
  struct worker workers[CLIENTS_MAX];
  struct change_readers *readers;
  struct lockers *lockers;
  struct late_copies *late_copies; /* NULL until a request is kept */
  struct crowd *crowd;          /* NULL: the workload has none */
  struct token_clients *tokens; /* NULL: the plan has none */
  uint64_t values;              /* written so far: each is another */
  uint64_t revisions[KEYS_MAX]; /* as last seen of each document, by anybody */
  uint64_t fault_ms[FAULTS_N];  /* when it is due */
  uint64_t heal_ms;             /* when the partition ends; 0: there is none */
  uint64_t restart_ms[WORLD_NODES_MAX], resume_ms[WORLD_NODES_MAX]; /* 0: not to be */
  uint64_t fast_ms;                  /* when all links are fast again; 0: they are */
  uint64_t room_ms[WORLD_NODES_MAX]; /* when somebody makes room on its disk; 0: there is */
  uint64_t memory_ms[WORLD_NODES_MAX], port_ms[WORLD_NODES_MAX]; /* likewise: in memory, to its HTTP port */
  unsigned storms_left[WORLD_NODES_MAX];
  bool written;   /* a write was acknowledged */
  bool ending;    /* nothing new is asked */
  unsigned away;  /* a bit for each node that does not come back: learners wait for its vote */
  int foreign;    /* the node with the data of another cluster; -1: none */
  int harmed;     /* the node whose disk is damaged, and which has not been started since; -1: none */
  int memberless; /* the node whose snapshot has lost the list of members; -1: none */
  int removed;    /* the node that was taken out of the cluster, and has its data yet; -1: none */
  struct world_disk *copy; /* of a disk, to be put back; NULL: there is none */
  int copied;              /* the node whose disk that is */
  bool puts_back;          /* it goes down for that, ... */
  uint64_t down_ms;        /* ... then; 0: it is */
  int starved;             /* the node that ran out of memory during a snapshot; -1: none */
  int confined;            /* the node that has an old copy, and does not know; -1: none */
  int told_by;             /* the leader that it reaches, ... */
  uint64_t told_term;      /* ... of this term */
  uint64_t resized_ms;     /* when somebody last changed how many are to vote; 0: nobody has */
  uint32_t size;           /* to how many; 0: nobody has */
  uint64_t leave_ms;       /* when the visitor goes; 0: there is none */
  uint64_t stranger_ms;    /* when the other program ends that wants the election address; 0: there is none */
  uint64_t rejoin_ms;      /* when its data is deleted, so that it can join as a new one */
  struct {
    int node;                   /* that is to lose the end of its log, ... */
    uint64_t from_ms, until_ms; /* ... in this time; 0: none is */
    struct world_disk *copy;    /* its disk goes back to this; NULL: it loses only frames */
  } loss;
  /* What happened, for the summary. */
  unsigned faults_n[FAULTS_N];
  uint64_t counts[COUNTS_N];
};

/* The nodes that are started again whenever they end: those of the plan, and its standby. */
static inline int sim_lasting_nodes(const struct sim *s) {
  return s->plan.nodes + s->plan.standby;
}

uint64_t sim_dice(struct sim *, uint64_t limit);
/* Around that, now and then much longer. */
uint64_t sim_wait_ms(struct sim *, uint64_t mean_ms);

/* strangers.c */
bool strangers_visit(struct sim *);
/* The visitor has just come, or got nothing yet, and founds a cluster of its own if it hears nobody. */
bool strangers_arrive(const struct sim *);
void strangers_leave(struct sim *);
/* Another program has the election address, as soon as it is free, and answers nobody. */
bool strangers_hold(struct sim *);
void strangers_let_go(struct sim *);

/* faults.c */
void faults_begin(struct sim *);
void faults_due(struct sim *); /* does what is due */
uint64_t faults_next_ms(const struct sim *);
void faults_end(struct sim *); /* heals everything; some minority of disks may stay away */
void faults_bring_back(struct sim *); /* starts the nodes that stayed away */
/* faults_room.c: some of the voters cannot serve, and nothing else is wrong: writes are taken all the same.
 */
void serve_with_the_rest(struct sim *);
/* The cluster that counts: the first that was established. False: there is none yet. */
bool sim_main(const struct sim *, uint8_t cluster[CLUSTER_ID_BYTES]);
/* It belongs to that, and knows that it does: it will not leave it any more. */
bool sim_in_main(const struct sim *, int node);

/* workload.c */
void workload_due(struct sim *);
/* It may be asked to write: what it is told will count. */
bool workload_may_ask(struct sim *, int node);
/* To the process that is there now. */
void workload_connect(struct sim *, struct client *, int node);
uint64_t workload_next_ms(const struct sim *);
/* Some write with a key has no answer yet, and is sent again until it has one. */
bool workload_owes(const struct sim *);
/* Those that wait for an answer get theirs, or give up. */
void workload_end(struct sim *);
void workload_check(struct sim *, const struct client_history *);

/* readers.c */
void readers_begin(struct sim *);
void readers_due(struct sim *);
uint64_t readers_next_ms(const struct sim *);
/* Nothing is written any more: all come to the last revision. */
void readers_end(struct sim *);

/* crowd.c */
void crowd_begin(struct sim *);
void crowd_due(struct sim *);
uint64_t crowd_next_ms(const struct sim *);
/* Runs a last rush in a cluster that has converged. */
void crowd_end(struct sim *);
void crowd_free(struct sim *);

/* late_copies.c */
/* May keep the client's last request, which has an idempotency key and has just got a final response. */
void late_copies_keep(struct sim *, const struct client *);
void late_copies_due(struct sim *);
uint64_t late_copies_next_ms(const struct sim *);
/* Delivers the remaining copies, in a cluster that has converged. */
void late_copies_end(struct sim *);

/* locks.c */
void locks_begin(struct sim *);
void locks_due(struct sim *);
uint64_t locks_next_ms(const struct sim *);
void locks_end(struct sim *);

/* tokens.c */
extern const char SIM_TOKEN[]; /* may do everything */
extern const char LIMITED_TOKEN[]; /* may write to the collection of workload.c */
/* Whether the token's creation is committed. */
bool tokens_have(const struct sim *, const char *token);
void tokens_begin(struct sim *);
void tokens_due(struct sim *);
uint64_t tokens_next_ms(const struct sim *);
void tokens_end(struct sim *);

/* restarts.c: in a cluster that has converged, which it makes it do again after each */
void restarts_check(struct sim *, void (*converge)(struct sim *));

/* deposed.c: when all other clients have ended; the cluster need not converge afterwards */
void deposed_check(struct sim *, void (*converge)(struct sim *));

/* lists.c: on each node, when nothing is written any more */
void lists_check(struct sim *);
bool lists_have_indexes(struct sim *, int node); /* all its indexes and searches are ready */

/* slow_reads.c: runs a whole seed of WORKLOAD_READS */
void slow_reads_run(struct sim *);

/* machines.c: runs a whole seed of WORKLOAD_MACHINES */
void machines_run(struct sim *);

/* repairs.c: runs a whole seed of WORKLOAD_REPAIRS */
void repairs_run(struct sim *);

/* lost_directories.c: runs a whole seed of WORKLOAD_DIRECTORIES */
void lost_directories_run(struct sim *);

/* links.c: runs a whole seed of WORKLOAD_LINKS */
void links_run(struct sim *);

/* tables.c: runs a whole seed of WORKLOAD_TABLES or WORKLOAD_MEMORY */
void tables_run(struct sim *);

/* references.c: runs a whole seed of WORKLOAD_REFERENCES */
void references_run(struct sim *);

/* serial_ids.c: runs a whole seed of WORKLOAD_SERIAL */
void serial_ids_run(struct sim *);

/* upserts.c: runs a whole seed of WORKLOAD_UPSERTS */
void upserts_run(struct sim *);

/* keyed_changes.c: runs a whole seed of WORKLOAD_CHANGES */
void keyed_changes_run(struct sim *);

/* forgetting.c: runs a whole seed of WORKLOAD_FORGETTING, whose nodes have room for so many keys */
enum { FORGETTING_KEYS_MAX = 128 };
void forgetting_run(struct sim *);

static inline bool workload_has_bursts(enum workload workload) {
  return workload == WORKLOAD_REFERENCES || workload == WORKLOAD_SERIAL || workload == WORKLOAD_UPSERTS ||
         workload == WORKLOAD_CHANGES || workload == WORKLOAD_FORGETTING;
}

/* heap.c */
void heap_begin(struct world *); /* before any node starts */
void heap_end(void);             /* ends all nodes, which must free all that they have allocated */

/* simulated.c */
void constants_set(const struct plan *);
void constants_print(struct bytes *out);
void marks_begin(void); /* before the jobs are forked */
void marks_end_seed(void);
/* Prints how many seeds have reached each mark. Returns false if a mark was never reached. */
bool marks_report(void);

/* run.c */
/* After faults_end(): waits until the nodes are one cluster that takes writes and reads everywhere. */
void sim_recover(struct sim *);
/* Time passes, with all that is due in it. */
void sim_pass(struct sim *, uint64_t ms);
struct sim_result {
  uint64_t hash, events, ms;
  uint64_t counts[COUNTS_N];
  unsigned faults_n[FAULTS_N];
};
/* A failure is reported by world_failed(). */
void sim_run(uint64_t seed, enum workload, struct sim_result *);
/* Of the seed that runs now, for the report. */
const struct plan *sim_current_plan(void);
struct world *sim_current_world(void); /* NULL: none is at work */

#endif
