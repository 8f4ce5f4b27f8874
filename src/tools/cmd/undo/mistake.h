/* The mistake is what an undo takes back. The user chooses it in one of three forms:
 *
 *     coracle undo NUMBER                    one change, with its declarations
 *     coracle undo --to A --until B          a period; with --token it ends now by default
 *     coracle undo COLLECTION [ID] --to A    all that has happened since a state
 *
 * Only mistake.c reads the options that choose. The rest of the undo gets a constant struct mistake:
 *
 *     mistake_check(&options, &why);
 *     mistake_read(&mistake, &options, seed, &why);
 *     mistake_find(&mistake, past, &why);
 *
 * Nothing is guessed. A number is refused unless the log names all of its change. */
#ifndef CORACLE_CMD_UNDO_MISTAKE_H
#define CORACLE_CMD_UNDO_MISTAKE_H

#include "client/retry.h"
#include "offline/past.h"
#include "terminal/options.h"

struct query;

struct mistake_options {
  struct option_arguments arguments;
  const char *to, *until, *token, *tables, *where;
  bool declarations, keep_writes, only_bulk;
};

/* Returns true if the user has chosen nothing. */
bool mistake_is_missing(const struct mistake_options *);
/* Returns false if the undo will take back no declaration. */
bool mistake_may_have_declarations(const struct mistake_options *);
/* Returns false, and appends the first reason, if the options fit no form. */
bool mistake_check(const struct mistake_options *, struct bytes *why);

enum mistake_form { MISTAKE_CHANGE, MISTAKE_PERIOD, MISTAKE_STATE };

/* The options must outlive it, and it must not be moved. */
struct mistake {
  enum mistake_form form;
  uint64_t number;                       /* of MISTAKE_CHANGE */
  struct moment to_moment, until_moment; /* of the other forms; all zero if the option was not given */
  bool ends_now;                         /* there is neither a number nor --until */

  /* These narrow the form. */
  struct past_subject subject;
  struct past_names tables; /* of the subject; owned */
  const char *token;        /* NULL selects the writes of all tokens */
  const char *where;        /* the text of the filter, or NULL */
  struct query *filter;     /* owned; NULL selects all documents */
  bool only_bulk;

  /* mistake_find() settles these for a number. */
  bool has_declarations; /* otherwise the undo only lists them */
  bool keeps_writes;     /* it has only declarations, and their fillings */
  bool keeps_timestamps; /* its undo must not set `updated`, whatever the user's options are */
  bool is_whole_change;  /* the number alone means the same */

  /* mistake_find() sets these. */
  uint64_t to, until;                              /* the revision before the mistake, and its last one */
  uint64_t declarations_since, declarations_until; /* the same for its declarations, or 0 */
  struct past_request request;                     /* of MISTAKE_CHANGE */
  past_revisions neighbours; /* declarations that stay, but may belong to the same command */
};

/* Takes options that mistake_check() has accepted. `seed` is as for json_check(). Returns false, and appends
 * the reason, if the filter or a time is wrong. The caller closes the mistake, also after an error. */
bool mistake_read(struct mistake *, const struct mistake_options *, const uint8_t *seed, struct bytes *why);
/* Finds the mistake's revisions in a history, or appends why it cannot. It may be repeated with a newer one.
 */
enum outcome mistake_find(struct mistake *, struct past *, struct bytes *why);
void mistake_close(struct mistake *);

/* Returns the revision that a copy of a data directory must reach to have the mistake, as far as the options
 * tell. */
uint64_t mistake_least_revision(const struct mistake *);

/* Returns true if two states of one collection give the plan. Otherwise the undo must follow each write. */
static inline bool mistake_compares_states(const struct mistake *mistake) {
  return mistake->form == MISTAKE_STATE && !mistake->has_declarations && mistake->subject.tables == NULL;
}

/* Returns the origin that all its entries have, or NULL if their revisions choose them. */
static inline const struct command_origin *mistake_origin(const struct mistake *mistake) {
  return mistake->request.origin.change != 0 ? &mistake->request.origin : NULL;
}

/* Returns the last revision whose write may be a part of the mistake. */
static inline uint64_t mistake_last_write(const struct mistake *mistake) {
  return mistake->keeps_writes ? mistake->to : mistake->until;
}

/* Each of these three is narrower than the one before. The last tells whether the undo takes a write back.
 * None looks at the subject or the filter. */
bool mistake_spans(const struct mistake *, const struct past_change *);
bool mistake_has_author(const struct mistake *, const struct past_change *);
bool mistake_has_write(const struct mistake *, const struct past_change *);

/* Appends the number or the options with which another undo means the same writes, however late it runs. A
 * state becomes a period. The caller appends the collection and the id. */
void mistake_append_options(const struct mistake *, bool with_declarations, struct bytes *out);

#endif
