/* What a seed draws once. */
#include "sim.h"

#include <inttypes.h>

enum { TAMED = 100 }; /* divides the drift of clocks where documents expire */
enum { CROWD_SEED_MIN = 1000000, READS_SEED_MIN = 3000000 };

static bool one_in(struct random *random, unsigned n) {
  return random_below(random, n) == 0;
}

static unsigned between(struct random *random, unsigned least, unsigned most) {
  return least + (unsigned)random_below(random, most - least + 1);
}

/* Most seeds have some of the faults, each rare in some and frequent in others. */
static unsigned draw_rate(struct random *random, unsigned least_ms, unsigned most_ms) {
  if (one_in(random, 2)) return 0;
  const unsigned span = most_ms / least_ms;
  return least_ms * between(random, 1, one_in(random, 3) ? 2 : span);
}

static void draw_faults(struct plan *plan, struct random *random) {
  plan->every_ms[FAULT_KILL] = draw_rate(random, 1000, 20000);
  plan->every_ms[FAULT_POWER] = draw_rate(random, 2000, 30000);
  plan->every_ms[FAULT_TERMINATE] = draw_rate(random, 4000, 30000);
  plan->every_ms[FAULT_PAUSE] = draw_rate(random, 1500, 20000);
  plan->every_ms[FAULT_PARTITION] = draw_rate(random, 1500, 20000);
  plan->every_ms[FAULT_CUT] = draw_rate(random, 500, 10000);
  plan->every_ms[FAULT_TRANSFER] = draw_rate(random, 500, 20000);
  plan->every_ms[FAULT_WEATHER] = draw_rate(random, 1000, 20000);
  if (plan->durable) plan->every_ms[FAULT_HANG] = draw_rate(random, 5000, 40000);
  if (plan->durable) plan->every_ms[FAULT_STORM] = draw_rate(random, 10000, 60000);
  if (plan->durable && plan->nodes > 2) plan->every_ms[FAULT_REMOVE] = draw_rate(random, 2000, 30000);
  if (plan->durable && plan->nodes > 2) plan->every_ms[FAULT_WIPE] = draw_rate(random, 3000, 30000);
  if (plan->durable && plan->nodes > 2 && one_in(random, 3))
    plan->every_ms[FAULT_FOREIGN] = draw_rate(random, 5000, 40000);
}

static void draw_weather(struct plan *plan, struct random *random) {
  static const unsigned delays_us[] = {0, 0, 0, 200, 2000, 30000, 100000};
  if (one_in(random, 2)) plan->loss_percent = between(random, 0, 30);
  if (one_in(random, 2)) plan->double_percent = between(random, 0, 50);
  if (one_in(random, 2)) plan->late_percent = between(random, 0, 10);
  plan->late_ms = one_in(random, 4) ? 10 * ELECTION_TIMEOUT_MS : between(random, 1, 200);
  plan->delay_us = delays_us[random_below(random, sizeof delays_us / sizeof delays_us[0])];
}

/* A snapshot every ten to a hundred entries, of some chunks, in most seeds. */
static void draw_snapshots(struct plan *plan, struct random *random) {
  if (one_in(random, 4)) return;
  plan->compact_bytes = between(random, 100, 3000);
  plan->chunk_bytes_max = between(random, 40, 1000);
}

static void draw_disks(struct plan *plan, struct random *random) {
  static const unsigned segments_bytes[] = {2048, 4096, 16384, 65536};
  if (!plan->durable) return;
  plan->segment_bytes =
      segments_bytes[random_below(random, sizeof segments_bytes / sizeof segments_bytes[0])];
  plan->every_ms[FAULT_FULL] = draw_rate(random, 3000, 30000);
  plan->every_ms[FAULT_IO] = draw_rate(random, 2000, 30000);
  if (plan->nodes > 2) plan->every_ms[FAULT_DAMAGE] = draw_rate(random, 3000, 30000);
}

/* Likewise. */
static void draw_links(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xa0761d6478bd642fu + 1};
  plan->every_ms[FAULT_SLOW] = draw_rate(&random, 2000, 30000);
  plan->long_percent = one_in(&random, 3) ? between(&random, 10, 50) : 0;
}

/* Likewise. Three is the size of clusters that are told nothing. */
static void draw_size(struct plan *plan) {
  struct random random = {.state = plan->seed * 0x9fb21c651e98df25u + 1};
  if (!plan->peers && plan->nodes != 3 && !one_in(&random, 3)) plan->expect = (unsigned)plan->nodes;
  if (!plan->peers) plan->every_ms[FAULT_VISITOR] = draw_rate(&random, 1000, 20000);
  if (!plan->peers && plan->durable) plan->every_ms[FAULT_STRANGER] = draw_rate(&random, 2000, 40000);
  if (plan->durable) plan->every_ms[FAULT_RESIZE] = draw_rate(&random, 1000, 20000);
}

/* Likewise. */
static void draw_names(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xe7037ed1a0b428dbu + 1};
  plan->names = plan->peers && one_in(&random, 3);
}

/* From dice of their own: what else is drawn for a seed does not depend on them. */
static void draw_writes(struct plan *plan) {
  static const unsigned keyed[] = {0, 0, 0, 50, 100}, transactions[] = {0, 0, 10, 40},
                        patches[] = {0, 0, 30, 70}, drops[] = {0, 0, 0, 1, 5}, applied[] = {0, 0, 0, 1, 2, 5};
  struct random random = {.state = plan->seed * 0xd1b54a32d192ed03u + 1};
  plan->keyed_percent = keyed[random_below(&random, sizeof keyed / sizeof keyed[0])];
  plan->transactions_percent =
      transactions[random_below(&random, sizeof transactions / sizeof transactions[0])];
  plan->patches_percent = patches[random_below(&random, sizeof patches / sizeof patches[0])];
  plan->drops_percent = drops[random_below(&random, sizeof drops / sizeof drops[0])];
  plan->operations_per_turn = applied[random_below(&random, sizeof applied / sizeof applied[0])];
  if (plan->keyed_percent > 0) plan->every_ms[FAULT_AGAIN] = draw_rate(&random, 200, 10000);
}

/* Likewise. They take some of the events that a seed may have: half of the seeds do without. */
static void draw_readers(struct plan *plan) {
  struct random random = {.state = plan->seed * 0x8ebc6af09c88c6e3u + 1};
  plan->readers = one_in(&random, 2) ? (int)between(&random, 1, READERS_MAX) : 0;
  plan->deletions_max = one_in(&random, 2) ? between(&random, 1, 30) : 0;
}

/* Likewise. As with what expires, the model must hear of every entry. */
static void draw_tokens(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xbf58476d1ce4e5b9u + 1};
  plan->tokens = one_in(&random, 4) && (plan->durable || plan->compact_bytes == 0);
  plan->limited = plan->tokens && plan->keyed_percent > 0 && !one_in(&random, 4);
}

/* Likewise. That nothing expires early holds for clocks that go wrong by a thousandth at most. */
static void draw_expiry(struct plan *plan) {
  static const unsigned expiring[] = {0, 0, 0, 20, 60};
  struct random random = {.state = plan->seed * 0x589965cc75374cc3u + 1};
  plan->expiring_percent = expiring[random_below(&random, sizeof expiring / sizeof expiring[0])];
  /* Where everything is durable at once, an entry may be compacted in the turn that applies it, and the model
   * never hears of it. */
  if (!plan->durable && plan->compact_bytes > 0) plan->expiring_percent = 0;
  plan->lockers = one_in(&random, 3) ? (int)between(&random, 2, LOCKERS_MAX) : 0;
  if (plan->expiring_percent == 0 && plan->lockers == 0 && !plan->tokens) return;
  for (int i = 0; i < plan->nodes; i++) plan->drift_ppm[i] /= TAMED;
}

/* Likewise. */
static void draw_lost_members(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xd6e8feb86659fd93u + 1};
  if (plan->durable && plan->nodes > 2) plan->every_ms[FAULT_MEMBERS] = draw_rate(&random, 3000, 30000);
}

/* Likewise. */
static void draw_versions(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xc2b2ae3d27d4eb4fu + 1};
  if (!one_in(&random, 3)) return;
  plan->older = between(&random, 1, 255);
  plan->upgrades = one_in(&random, 2);
}

/* Likewise. */
static void draw_certificates(struct plan *plan) {
  struct random random = {.state = plan->seed * 0x8cb92ba72f3d8dd7u + 1};
  if (one_in(&random, 3)) plan->tls = between(&random, 1, 255);
}

/* Likewise. It takes one to copy a disk, and one to put that back. */
static void draw_copies(struct plan *plan) {
  struct random random = {.state = plan->seed * 0x9e6c63d0876a9a47u + 1};
  if (plan->durable && plan->nodes > 2) plan->every_ms[FAULT_COPY] = draw_rate(&random, 500, 10000);
}

/* Likewise. */
static void draw_losses(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xff51afd7ed558ccdu + 1};
  if (plan->durable && plan->nodes > 2 && one_in(&random, 3))
    plan->every_ms[FAULT_LOSS] = between(&random, 200, 2000);
}

/* Likewise. */
static void draw_room(struct plan *plan) {
  struct random random = {.state = plan->seed * 0xa3b195354a39b70du + 1};
  plan->every_ms[FAULT_MEMORY] = draw_rate(&random, 3000, 30000);
  if (plan->durable) plan->every_ms[FAULT_PORT] = draw_rate(&random, 3000, 30000);
}

/* Likewise. */
static void draw_eviction(struct plan *plan) {
  static const unsigned resident[] = {0, 1, 300, 3000};
  struct random random = {.state = plan->seed * 0xe7037ed1a0b428dbu + 1};
  if (plan->durable)
    plan->resident_bytes = resident[random_below(&random, sizeof resident / sizeof resident[0])];
}

/* Likewise. A snapshot is on its way for a moment only, so that fault is tried often. */
static void draw_store(struct plan *plan) {
  struct random random = {.state = plan->seed * 0x94d049bb133111ebu + 1};
  /* A forget compacts the log too, and so can hide an entry from the model: see draw_expiry(). */
  const bool may_forget = plan->durable || (plan->expiring_percent == 0 && !plan->tokens);
  if (may_forget && plan->seed % 5 == 0) plan->every_ms[FAULT_FORGET] = 300 << plan->seed / 5 % 5;
  if (!one_in(&random, 3)) return;
  plan->every_ms[FAULT_INDEX] = draw_rate(&random, 500, 5000);
  plan->every_ms[FAULT_DROP] = draw_rate(&random, 500, 5000);
  if (plan->nodes > 2 && plan->compact_bytes > 0) plan->every_ms[FAULT_SENDER] = between(&random, 5, 50);
}

/* With small slices, a scan of a few documents takes many turns, and writes arrive in between. */
static void draw_bookings(struct plan *plan, struct random *random) {
  static const unsigned slices[] = {0, 1, 100, 400, 2000};
  plan->unchecked_percent = between(random, 15, 65);
  plan->has_indexes = !one_in(random, 3);
  plan->slice_units = slices[random_below(random, sizeof slices / sizeof *slices)];
}

/* The crowd gets the events that the other clients would use. Its checks need a model that hears of every
 * entry, and clocks that are good enough for expiry. */
static void draw_crowd(struct plan *plan, struct random *random) {
  plan->rush_ms = between(random, 100, 1500);
  plan->busy_documents = (int)between(random, 1, 2);
  plan->keyed_percent = between(random, 0, 100);
  plan->clients = 1;
  plan->think_ms = 1000;
  plan->readers = plan->lockers = 0;
  plan->expiring_percent = 0;
  plan->tokens = plan->limited = false;
  if (!plan->durable) plan->compact_bytes = plan->every_ms[FAULT_SENDER] = plan->every_ms[FAULT_FORGET] = 0;
  if (one_in(random, 2)) plan->follower_writes = API_FORWARD_WRITES;
  for (int i = 0; i < plan->nodes; i++) plan->drift_ppm[i] /= TAMED;
  if (plan->workload >= WORKLOAD_BOOKINGS) draw_bookings(plan, random);
  if (plan->workload != WORKLOAD_SIGNUPS) return;
  if (!one_in(random, 4)) plan->operations_per_turn = 1; /* a declaration then takes several steps */
}

/* Every second high seed with disks has a standby, in the place of the visitor. A standby's arrival
 * establishes a cluster as a write does, so it must meet neither a foreign cluster nor a founder that waits
 * for nobody. */
static void draw_standby(struct plan *plan) {
  enum { STANDBY_SEED_MIN = 2000000 };
  struct random random = {.state = plan->seed * 0xc4ceb9fe1a85ec53u + 1};
  plan->standby = plan->seed >= STANDBY_SEED_MIN && plan->seed % 2 == 0 && plan->durable;
  if (!plan->standby) return;
  plan->every_ms[FAULT_STANDBY] = between(&random, 1000, 10000);
  plan->every_ms[FAULT_VISITOR] = plan->every_ms[FAULT_FOREIGN] = 0;
  if (!plan->peers) plan->expect = (unsigned)plan->nodes;
  plan->older &= (1u << plan->nodes) - 1;
  plan->upgrades = true;
}

/* slow_reads.c makes its own faults. Small slices let a store be emptied in the middle of a job. */
static void draw_slow_reads(struct plan *plan, struct random *random) {
  static const unsigned slices[] = {0, 0, 400, 20000};
  plan->nodes = 3;
  plan->durable = true;
  plan->disk_us = 300;
  plan->chunk_bytes_max = between(random, 4000, 64000);
  plan->slice_units = slices[random_below(random, sizeof slices / sizeof *slices)];
}

/* A seed has only a few faults, since most reads should find their indexes ready. Small nodes of trees would
 * falsify the estimates of memory, so the workload "memory" keeps the usual constants. */
static void draw_tables(struct plan *plan, struct random *random) {
  static const unsigned slices[] = {0, 2000, 8000, 20000}, applied[] = {0, 0, 16, 100};
  static const enum fault faults[] = {FAULT_KILL, FAULT_POWER,    FAULT_PAUSE,  FAULT_HANG, FAULT_PARTITION,
                                      FAULT_CUT,  FAULT_TRANSFER, FAULT_FORGET, FAULT_WIPE};
  plan->nodes = one_in(random, 2) ? 1 : 3;
  plan->draws_constants = plan->workload == WORKLOAD_TABLES && !one_in(random, 5);
  plan->slice_units = slices[random_below(random, sizeof slices / sizeof *slices)];
  plan->operations_per_turn = applied[random_below(random, sizeof applied / sizeof *applied)];
  plan->compact_bytes = one_in(random, 2) ? 100000 : 0;
  plan->segment_bytes = 256 * 1024;
  for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
    plan->every_ms[faults[i]] = draw_rate(random, 4000, 16000);
}

/* bursts.c makes its own faults. Slow disks keep writes pending, and small slices let them meet jobs. */
static void draw_bursts(struct plan *plan, struct random *random) {
  static const unsigned slices[] = {0, 0, 1, 400, 2000}, applied[] = {0, 0, 1, 3};
  plan->nodes = one_in(random, 3) ? 1 : 3;
  plan->draws_constants = one_in(random, 2); /* then even a small delete with atomic=false goes in parts */
  plan->disk_us = 100u << between(random, 0, 6);
  plan->keyed_percent = between(random, 0, 100);
  plan->slice_units = slices[random_below(random, sizeof slices / sizeof *slices)];
  plan->operations_per_turn = applied[random_below(random, sizeof applied / sizeof *applied)];
  plan->compact_bytes = one_in(random, 4) ? 0 : between(random, 500, 8000);
  plan->resident_bytes = one_in(random, 3) ? 300 : 0;
}

/* repairs.c makes its own faults. Small segments give most logs an older one. */
static void draw_repairs(struct plan *plan, struct random *random) {
  plan->nodes = one_in(random, 2) ? 1 : 3;
  plan->disk_us = 100u << between(random, 0, 6);
  plan->segment_bytes = 8192u << between(random, 0, 2);
  plan->compact_bytes = one_in(random, 3) ? 0 : between(random, 4000, 40000);
  plan->resident_bytes = one_in(random, 3) ? 300 : 0;
}

/* Tests and mutants name low seeds, so those keep the mixed workload. Of the others, half have a crowd of
 * the first three kinds, and every third of the rest has bookings or schemas. The later workloads take
 * some of the seeds above all that tests name. */
enum workload workload_of_seed(uint64_t seed) {
  struct random random = {.state = seed * 0xff51afd7ed558ccdu + 1};
  if (seed < CROWD_SEED_MIN) return WORKLOAD_MIXED;
  if (seed >= READS_SEED_MIN && seed % 25 == 1) return WORKLOAD_READS;
  if (seed >= READS_SEED_MIN && seed % 49 == 1) return WORKLOAD_MACHINES;
  if (seed >= READS_SEED_MIN && seed % 23 == 1) return WORKLOAD_LINKS;
  if (seed >= READS_SEED_MIN && seed % 7 < 2) return seed % 7 == 0 ? WORKLOAD_TABLES : WORKLOAD_MEMORY;
  if (seed >= READS_SEED_MIN && seed % 13 < 3) return seed % 13 == 0 ? WORKLOAD_SERIAL : WORKLOAD_REFERENCES;
  if (seed >= READS_SEED_MIN && seed % 11 == 1) return WORKLOAD_REPAIRS;
  if (seed >= READS_SEED_MIN && seed % 13 == 3) return WORKLOAD_UPSERTS;
  if (seed >= READS_SEED_MIN && seed % 13 == 4) return WORKLOAD_CHANGES;
  if (seed >= READS_SEED_MIN && seed % 13 == 5 && seed % 3 == 0) return WORKLOAD_FORGETTING;
  if (seed >= READS_SEED_MIN && seed % 13 == 5 && seed % 3 == 1) return WORKLOAD_DIRECTORIES;
  if (one_in(&random, 2))
    return one_in(&random, 3) ? (enum workload)between(&random, WORKLOAD_BOOKINGS, WORKLOAD_SCHEMAS)
                              : WORKLOAD_MIXED;
  return (enum workload)between(&random, WORKLOAD_MIXED + 1, WORKLOAD_SIGNUPS);
}

const char *workload_name(enum workload workload) {
  static const char *const names[WORKLOADS_N] = {
      [WORKLOAD_MIXED] = "mixed",     [WORKLOAD_STOCK] = "stock",       [WORKLOAD_JOBS] = "jobs",
      [WORKLOAD_SIGNUPS] = "signups", [WORKLOAD_BOOKINGS] = "bookings", [WORKLOAD_SCHEMAS] = "schemas",
      [WORKLOAD_READS] = "reads",     [WORKLOAD_MACHINES] = "machines", [WORKLOAD_LINKS] = "links",
      [WORKLOAD_TABLES] = "tables",   [WORKLOAD_MEMORY] = "memory",     [WORKLOAD_REFERENCES] = "references",
      [WORKLOAD_SERIAL] = "serial",   [WORKLOAD_REPAIRS] = "repairs",   [WORKLOAD_UPSERTS] = "upserts",
      [WORKLOAD_CHANGES] = "changes", [WORKLOAD_FORGETTING] = "forgetting",
      [WORKLOAD_DIRECTORIES] = "directories"};
  return names[workload];
}

void plan_draw(struct plan *plan, uint64_t seed, enum workload workload) {
  static const int sizes[] = {1, 2, 3, 3, 3, 3, 5, 5, 5, 7};
  static const unsigned disks_us[] = {100, 300, 300, 1000, 5000, 20000};
  struct random random = {.state = seed * 0x9e3779b97f4a7c15u + 1};
  *plan = (struct plan){.seed = seed, .workload = workload};
  if (workload == WORKLOAD_READS) {
    draw_slow_reads(plan, &random);
    return;
  }
  if (workload == WORKLOAD_MACHINES) { /* machines.c makes its own faults, and three nodes are clones */
    plan->nodes = 6;
    plan->durable = plan->peers = true;
    plan->follower_writes = (enum api_follower_writes)random_below(&random, 3);
    plan->disk_us = disks_us[random_below(&random, sizeof disks_us / sizeof disks_us[0])];
    plan->resident_bytes = one_in(&random, 2) ? 300 : 0;
    plan->standby = one_in(&random, 2);
    draw_snapshots(plan, &random);
    return;
  }
  if (workload >= WORKLOAD_LINKS) {
    plan->nodes = one_in(&random, 3) ? 5 : 3;
    plan->durable = plan->peers = true;
    plan->follower_writes = API_FORWARD_WRITES;
    plan->disk_us = 300;
    if (workload == WORKLOAD_TABLES || workload == WORKLOAD_MEMORY) draw_tables(plan, &random);
    if (workload_has_bursts(workload)) draw_bursts(plan, &random);
    if (workload == WORKLOAD_REPAIRS) draw_repairs(plan, &random);
    return;
  }
  plan->draws_constants = seed >= READS_SEED_MIN;
  plan->nodes = sizes[random_below(&random, sizeof sizes / sizeof sizes[0])];
  plan->durable = !one_in(&random, 6);
  plan->peers = one_in(&random, 2);
  if (plan->peers && one_in(&random, 3)) plan->expect = between(&random, 1, (unsigned)plan->nodes);
  plan->follower_writes = (enum api_follower_writes)random_below(&random, 3);
  plan->disk_us = disks_us[random_below(&random, sizeof disks_us / sizeof disks_us[0])];
  draw_weather(plan, &random);
  draw_faults(plan, &random);
  for (int i = 0; i < plan->nodes; i++)
    plan->drift_ppm[i] = one_in(&random, 2) ? 0 : (int)between(&random, 0, 200000) - 100000;
  plan->clients = (int)between(&random, 1, CLIENTS_MAX);
  plan->keys = (int)between(&random, 1, KEYS_MAX);
  plan->think_ms = one_in(&random, 8) ? 2 : between(&random, 20, 1000);
  draw_snapshots(plan, &random);
  draw_disks(plan, &random);
  draw_writes(plan);
  draw_links(plan);
  draw_size(plan);
  draw_names(plan);
  draw_versions(plan);
  draw_certificates(plan);
  draw_readers(plan);
  draw_tokens(plan);
  draw_expiry(plan);
  draw_lost_members(plan);
  draw_copies(plan);
  draw_losses(plan);
  draw_room(plan);
  draw_eviction(plan);
  draw_store(plan);
  if (workload != WORKLOAD_MIXED) draw_crowd(plan, &random);
  draw_standby(plan);
}

const char *fault_text(enum fault fault) {
  static const char *const texts[FAULTS_N] = {[FAULT_KILL] = "kill",
                                              [FAULT_POWER] = "power cut",
                                              [FAULT_TERMINATE] = "terminate",
                                              [FAULT_PAUSE] = "pause",
                                              [FAULT_HANG] = "disk hang",
                                              [FAULT_PARTITION] = "partition",
                                              [FAULT_CUT] = "cut",
                                              [FAULT_STORM] = "storm",
                                              [FAULT_WIPE] = "wipe",
                                              [FAULT_FOREIGN] = "foreign",
                                              [FAULT_WEATHER] = "weather",
                                              [FAULT_TRANSFER] = "transfer",
                                              [FAULT_REMOVE] = "remove",
                                              [FAULT_FULL] = "full disk",
                                              [FAULT_IO] = "disk error",
                                              [FAULT_DAMAGE] = "damage",
                                              [FAULT_SLOW] = "slow link",
                                              [FAULT_STRANGER] = "stranger",
                                              [FAULT_VISITOR] = "visitor",
                                              [FAULT_RESIZE] = "resize",
                                              [FAULT_AGAIN] = "proposal again",
                                              [FAULT_MEMBERS] = "lost members",
                                              [FAULT_COPY] = "old copy",
                                              [FAULT_MEMORY] = "short memory",
                                              [FAULT_PORT] = "closed port",
                                              [FAULT_INDEX] = "index",
                                              [FAULT_DROP] = "drop",
                                              [FAULT_SENDER] = "lost sender",
                                              [FAULT_FORGET] = "forget",
                                              [FAULT_STANDBY] = "harmed standby",
                                              [FAULT_LOSS] = "lost end of a log"};
  return texts[fault];
}

void plan_print(const struct plan *plan, struct bytes *out) {
  static const char *const writes[] = {
      [API_REDIRECT] = "redirect", [API_FORWARD_WRITES] = "forward", [API_REJECT] = "reject"};
  bytes_printf(out, "seed %" PRIu64 ": %d nodes, %s, follower-writes=%s, ", plan->seed, plan->nodes,
               plan->durable ? "disks" : "memory storage", writes[plan->follower_writes]);
  bytes_printf(out, "%s, expect=%u\n",
               plan->names   ? "peers by name"
               : plan->peers ? "peers"
                             : "one election address",
               plan->expect);
  for (int i = 0; i < plan->nodes; i++)
    if ((plan->older >> i & 1) != 0)
      bytes_printf(out, "  %c speaks as an older one%s\n", 'a' + i,
                   plan->upgrades ? " until it is upgraded" : "");
  for (int i = 0; i < plan->nodes; i++)
    if ((plan->tls >> i & 1) != 0) bytes_printf(out, "  %c has a certificate at first\n", 'a' + i);
  if (plan->durable)
    bytes_printf(out, "  disks take %u us; segments of %u bytes\n", plan->disk_us, plan->segment_bytes);
  bytes_printf(out, "  up to %u %% lost, %u %% doubled, %u %% late by %u ms; delay %u us\n",
               plan->loss_percent, plan->double_percent, plan->late_percent, plan->late_ms, plan->delay_us);
  bytes_printf(out, "  %d clients, %d documents, a request every %u ms; %d readers of changes\n",
               plan->clients, plan->keys, plan->think_ms, plan->readers);
  bytes_printf(out, "  of the writes %u %% have a key; %u %% transactions, %u %% patches, %u %% drops\n",
               plan->keyed_percent, plan->transactions_percent, plan->patches_percent, plan->drops_percent);
  if (plan->rush_ms > 0)
    bytes_printf(out, "  workload %s: a rush every %u ms\n", workload_name(plan->workload), plan->rush_ms);
  if (plan->workload == WORKLOAD_BOOKINGS)
    bytes_printf(out, "  %u %% of the requests have no checks; %s indexes\n", plan->unchecked_percent,
                 plan->has_indexes ? "with" : "without");
  if (plan->slice_units > 0) bytes_printf(out, "  a turn has one slice of %u units\n", plan->slice_units);
  if (plan->readers > 0 && plan->deletions_max > 0)
    bytes_printf(out, "  %u deletions are remembered\n", plan->deletions_max);
  if (plan->expiring_percent > 0 || plan->lockers > 0)
    bytes_printf(out, "  %u %% of the documents expire; %d clients take a lock\n", plan->expiring_percent,
                 plan->lockers);
  if (plan->resident_bytes > 0)
    bytes_printf(out, "  %u bytes of the applied log stay in memory\n", plan->resident_bytes);
  if (plan->standby) bytes_printf(out, "  %c is a standby\n", 'a' + plan->nodes);
  if (plan->tokens) bytes_printf(out, "  the cluster gets tokens\n");
  if (plan->limited) bytes_printf(out, "  writes with a key bring a limited token\n");
  if (plan->operations_per_turn > 0)
    bytes_printf(out, "  %u operations are applied in a turn\n", plan->operations_per_turn);
  if (plan->compact_bytes > 0)
    bytes_printf(out, "  logs of more than %u bytes are compacted; chunks of %u bytes\n", plan->compact_bytes,
                 plan->chunk_bytes_max);
  constants_print(out);
  bytes_printf(out, "  clocks:");
  for (int i = 0; i < plan->nodes; i++) bytes_printf(out, " %c %+d ppm", 'a' + i, plan->drift_ppm[i]);
  if (plan->long_percent > 0)
    bytes_printf(out, "\n  %u %% of the power cuts and of the partitions of streams are long",
                 plan->long_percent);
  bytes_printf(out, "\n  faults:");
  for (int i = 0; i < FAULTS_N; i++)
    if (plan->every_ms[i] > 0)
      bytes_printf(out, " %s every %u ms,", fault_text((enum fault)i), plan->every_ms[i]);
  bytes_printf(out, "\n");
}
