/* Copies of machines: the rules of src/server/node/copies.c and forks.c.
 *
 * By default, two members and a copy of the first start and end at three addresses. With -DRESTORED, a sole
 * voter from an old image meets the two other voters. With -DHISTORIES, restored nodes compare the marks of
 * their terms. README.md has the claims. */

#if !defined(RESTORED) && !defined(HISTORIES)

#define ORIGINAL 0
#define COPY 2
#define NOBODY 3
#define ID(p) (p % 2)

mtype = { DOWN, ASKS, RUNS, MARKED };
mtype state[3] = { RUNS, RUNS, DOWN };
byte holder[3] = { 0, 1, NOBODY }; /* of each address */
byte logged[3] = { 0, 1, 0 };      /* each process's address, as its own log has it */
byte starts;
bool was_missed; /* the copy has started while its original did not run at the logged address */

#define ORIGINAL_ANSWERS (holder[logged[COPY]] == ORIGINAL && state[ORIGINAL] == RUNS)

inline begin_to_run() {
  state[_pid] = RUNS;
  assert(_pid != COPY || !ORIGINAL_ANSWERS);
  was_missed = was_missed || _pid == COPY
}

inline mark() {
  state[_pid] = MARKED;
  holder[at] = NOBODY;
  assert(_pid == COPY || was_missed)
}

active [3] proctype node() {
  byte at = _pid, there;
end:
  do
  :: atomic { state[_pid] == DOWN && starts < STARTS ->
       starts++;
       if
       :: holder[0] == NOBODY -> at = 0
       :: holder[1] == NOBODY -> at = 1
       :: holder[2] == NOBODY -> at = 2
       fi;
       holder[at] = _pid;
       if
#ifdef MUTANT_NOBODY_ASKS
       :: begin_to_run()
#endif
       :: at == logged[_pid] -> begin_to_run()
       :: state[_pid] = ASKS /* behind NAT also at its own address */
       fi }
  :: atomic { state[_pid] == ASKS ->
       there = holder[logged[_pid]];
       if
#ifdef MUTANT_ANY_ANSWER_PROVES
       :: there != NOBODY && state[there] == RUNS -> mark()
#endif
#ifdef MUTANT_ASKING_NODES_ANSWER
       :: there != NOBODY && ID(there) == ID(_pid) -> mark()
#endif
       :: there != NOBODY && state[there] == RUNS && ID(there) == ID(_pid) -> mark()
       :: else -> begin_to_run()
       fi;
       there = 0 }
  :: atomic { state[_pid] == RUNS && logged[_pid] != at -> logged[_pid] = at }
  :: atomic { state[_pid] == RUNS || state[_pid] == ASKS -> state[_pid] = DOWN; holder[at] = NOBODY }
  od
}

#elif defined(RESTORED)

bool has_leader = true; /* the two other voters have one */
bool is_removed[2];     /* they have got REMOVED from the sole voter */
bool sole_leads, sole_is_silent, sole_follows;
byte starts;

#ifdef MUTANT_REMOVED_VOTERS_REST
#define CAMPAIGNS(i) !is_removed[i]
#else
#define CAMPAIGNS(i) true
#endif
#define SOLE_SERVES (sole_leads && !sole_is_silent)

active proctype cluster() {
  do
  :: has_leader && starts < STARTS -> starts++; has_leader = false
  :: !sole_follows && starts < STARTS -> starts++; sole_is_silent = false
  :: !has_leader && (CAMPAIGNS(0) || CAMPAIGNS(1)) -> has_leader = true; is_removed[0] = 0; is_removed[1] = 0
  :: !sole_leads && !sole_follows -> sole_leads = true /* it has waited for its peers in vain */
  :: !sole_leads && !sole_follows && has_leader -> sole_follows = true
  :: SOLE_SERVES && !has_leader && !is_removed[0] -> is_removed[0] = true
  :: SOLE_SERVES && !has_leader && !is_removed[1] -> is_removed[1] = true
#ifndef MUTANT_SOLE_VOTER_IGNORES_RIVAL
  :: SOLE_SERVES && has_leader -> sole_is_silent = true
#endif
  :: else -> break
  od;
  assert(has_leader && !SOLE_SERVES)
}

#else

/* A node's committed commands. Each write has its own number, which only the claims may read once the log
 * is compacted. Places beyond the length are 0. */
typedef history {
  byte length;
  byte write[WRITES];
  byte mark[WRITES]; /* that covers the write */
  bool knows_fork
};
history nodes[3];
byte leader;
byte term_mark; /* of the leader's term; 0 before its first command */
byte writes;

#define L nodes[leader]
#define F nodes[other]
#define NEWEST (F.length - 1)

inline commit_write() {
  writes++;
#ifdef MUTANT_MARK_IS_NOT_RANDOM
  term_mark = (term_mark != 0 -> term_mark : L.length + 1);
#else
  term_mark = (term_mark != 0 -> term_mark : writes);
#endif
  L.write[L.length] = writes;
  L.mark[L.length] = term_mark;
  L.length++
}

/* The leader has compacted its log, and offers its snapshot. */
inline open_stream() {
  is_prefix = true;
  for (i : 0 .. WRITES - 1) { is_prefix = is_prefix && (i >= F.length || F.write[i] == L.write[i]) }
  fits = F.length == 0 || L.mark[NEWEST] == F.mark[NEWEST];
#ifdef MUTANT_MARK_HAS_NO_END
  for (i : 0 .. WRITES - 1) { fits = fits || (L.length >= F.length && L.mark[i] == F.mark[NEWEST]) }
#endif
#ifdef MUTANT_FIRST_SNAPSHOT_TRUSTED
  fits = fits || (L.length > F.length && !F.knows_fork);
#endif
#ifdef MUTANT_LATER_SNAPSHOTS_REFUSED
  fits = fits && !F.knows_fork;
#endif
  assert(fits == is_prefix);
  F.knows_fork = !fits;
  if
  :: fits ->
     for (i : 0 .. WRITES - 1) { F.write[i] = L.write[i]; F.mark[i] = L.mark[i] }
     F.length = L.length
  :: else
  fi;
  i = 0; fits = false; is_prefix = false
}

active proctype cluster() {
  byte other = 1, i;
  bool fits, is_prefix;
  do
  :: other = (other + 1) % 3
  :: d_step { leader = other; term_mark = 0 } /* restored voters may elect any node */
  :: d_step { writes < WRITES -> commit_write() }
  :: d_step { other != leader -> open_stream() }
  :: d_step { other != leader && F.length > 0 -> /* its disk goes back */
       F.write[NEWEST] = 0; F.mark[NEWEST] = 0; F.length--; F.knows_fork = false }
  od
}

#endif
