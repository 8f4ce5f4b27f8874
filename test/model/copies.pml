/* Copies of machines: the rules of src/server/node/copies.c, and those for a restored sole voter.
 *
 * Without -DRESTORED, two members and a copy of the first start and end at three addresses. With it, a sole
 * voter from an old image meets the two other voters. README.md has the claims. */

#ifndef RESTORED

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

#else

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

#endif
