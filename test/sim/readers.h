/* What the files of the readers of changes share: readers.c (who reads where, and for how long),
 * readers_answer.c (bytes to events), readers_copy.c (what a reader holds, and whether that is right). */
#ifndef CORACLE_SIM_READERS_H
#define CORACLE_SIM_READERS_H

#include "http/response.h"
#include "sim.h"
#include "world_record.h"

enum { HELD_MAX = 128, POSITION_TEXT_BYTES = 64 };

/* A document, as a program keeps it that follows changes. */
struct held {
  uint64_t name, collection; /* hashes */
  uint64_t revision, hash;   /* of its body */
};

struct copy {
  const char *collection; /* or several, with commas; NULL: of all collections */
  bool odd;               /* only documents whose value is odd */
  struct held documents[HELD_MAX];
  size_t n;
  bool is_whole; /* it began with a reset: else it knows nothing up to revision `since` */
  uint64_t since;
  uint64_t newest; /* revision that it has heard of */
  bool has_position;
  uint8_t cluster[CLUSTER_ID_BYTES]; /* of its position, as is the revision */
  uint64_t revision;
};

/* A copy at a position that the model has not come to yet. */
struct early_copy {
  int reader;
  struct copy copy;
};

struct change_reader {
  enum reader_form { READER_LINES, READER_EVENTS, READER_POLLS } form;
  bool is_careful; /* what came behind the last position it forgets when the connection ends */
  struct copy copy, at_position;
  char start[4];                      /* "0", or "": from now on */
  char position[POSITION_TEXT_BYTES]; /* where it goes on; "": it has had none since it began */
  char id[POSITION_TEXT_BYTES];       /* READER_EVENTS: of the event that is being read, ... */
  struct bytes data;                  /* ... and what is to be done when all of it has come */
  struct wire *wire;                  /* NULL: it has no connection */
  struct http_response_parser *parser;
  int node;
  uint64_t incarnation; /* of the node */
  struct bytes text;    /* of the body: what is not a whole event yet */
  uint64_t next_ms;     /* when it connects, or looks */
  uint64_t until_ms;    /* when it hangs up, ... */
  uint64_t read_ms;     /* ... or reads again; 0: it does */
};

struct change_readers {
  struct random random;
  int n;
  struct change_reader all[READERS_MAX];
  struct queue early; /* of struct early_copy */
};

/* readers_answer.c */
/* Takes what has come. False: the answer is over. */
bool reader_receive(struct sim *, struct change_reader *);

/* readers_copy.c */
/* Everything follows. */
void copy_reset(struct copy *);
void copy_put(struct sim *, struct copy *, struct slice collection, struct slice id, uint64_t revision,
              struct slice document);
void copy_remove(struct copy *, struct slice collection, struct slice id);
void copy_drop(struct copy *, struct slice collection);
/* What it holds now must be what there was at that position. */
void copy_come_to(struct sim *, struct change_reader *, struct slice position);
/* Where it is not what there is now in the cluster that counts; "": it is. */
const char *copy_find_old(const struct sim *, const struct copy *);
/* Those for which the model had to come first. */
void copies_check_early(struct sim *);

#endif
