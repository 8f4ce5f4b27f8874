/* The level of a node says which messages it understands beyond those of the first release. Users know
 * it as the protocol version.
 *
 * Each side of a replication stream names its level in a header: the leader with the request for the upgrade,
 * the follower with its 101. Nodes of the first release end a stream at a frame that they do not know, but
 * ignore headers; they name none, which is level 1. So nodes can be upgraded one at a time, and back: a node
 * sends and expects newer messages only where the other side's level has them. */
#ifndef CORACLE_BASE_LEVEL_H
#define CORACLE_BASE_LEVEL_H

#include "base/bytes.h"

enum {
  LEVEL_FIRST = 1, /* the first release; nodes that name no level are of this one */

  /* The second release. Levels 2 to 5 were never released.
   *
   *   - It sends something over every open stream, each heartbeat: silence means that the node is gone.
   *   - A follower that is stopped says so before its stream ends, and a follower reports short memory.
   *   - It reads the data of a member that says how many members vote, or by which name clients reach it.
   *   - It reads commands about indexes and about documents that expire, and images with them. */
  LEVEL_SECOND = 6,

  /* The third release.
   *
   *   - The id of a cluster that it founds has its level (cluster_id_level()).
   *   - A follower passes writes on over a sealed stream that the leader has opened.
   *   - A follower tells its leader whether the leader's HTTP port can be reached.
   *   - A follower is told what it had acknowledged, in case its data directory is an old copy. */
  LEVEL_THIRD = 7,

  /* The fourth release.
   *
   *   - It reads commands about tokens, and images with them. */
  LEVEL_FOURTH = 8,

  /* The fifth release.
   *
   *   - It reads the data of a member that says that clients reach it by https. */
  LEVEL_FIFTH = 9,

  /* Version 0.2.0. The releases before it all call themselves 0.1.0. */
  LEVEL_SIXTH = 10,

  LEVEL = LEVEL_SIXTH, /* of this program */
};

#define LEVEL_HEADER "Coracle-Level"
/* A leader whose cluster has tokens says so with the request for the upgrade. The follower then tells nothing
 * of its cluster until it knows who may ask. */
#define TOKENS_HEADER "Coracle-Has-Tokens"

/* The protocols for which a leader asks a follower's HTTP port, in the header Upgrade. */
#define REPLICATION_PROTOCOL "coracle-replication/1"
#define WRITES_PROTOCOL "coracle-writes/1" /* from LEVEL_THIRD on */

/* Returns the level that a LEVEL_HEADER names. Without one (at == NULL), or with nonsense in it:
 * LEVEL_FIRST. */
static inline uint64_t level_of(struct slice header) {
  uint64_t level;
  return header.at != NULL && slice_to_u64(header, &level) && level > LEVEL_FIRST ? level : LEVEL_FIRST;
}

#endif
