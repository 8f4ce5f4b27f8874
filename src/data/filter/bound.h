/* The rules by which lt, lte, gt and gte compare a string with their bound. Most compare by bytes, except:
 *
 *   - A number in a URL compares by value with strings such as "19.90", and with no other text.
 *   - Two ISO times with zones compare by their instants.
 *   - A day, a month or a year equals each ISO date or time within it. A number of four digits is also a
 * year.
 *
 * Indexes, ids and columns order strings by their bytes. For them, bound_divide_texts() says which strings
 * meet a condition for certain, and which must be tested one by one. */
#ifndef CORACLE_FILTER_BOUND_H
#define CORACLE_FILTER_BOUND_H

#include "filter/query.h"

/* Sets the bound of a comparison from its operand. The bound points into that operand. */
void condition_read_bound(struct condition *);

/* Returns true if strings simply compare by their bytes with the operand. */
static inline bool condition_compares_bytes(const struct condition *c) {
  return c->bound.rule == BOUND_BYTES && (c->ambiguities & AMBIGUITIES_OF_RANGES) == 0;
}

/* Returns true if a value with this difference to the bound meets the operator. */
static inline bool comparison_holds(enum query_operator op, int difference) {
  if (difference == 0) return op == OPERATOR_LTE || op == OPERATOR_GTE;
  return (difference < 0) == (op == OPERATOR_LT || op == OPERATOR_LTE);
}

/* These two take a JSON string. The first is for a rule other than BOUND_BYTES. */
bool bound_is_met(const struct condition *, struct slice string);
/* Returns the one of the condition's AMBIGUITIES_OF_RANGES that the string has, or 0. */
enum ambiguity bound_find_ambiguity(const struct condition *, struct slice string);

/* ---- Ranges of strings in the order of their bytes ---- */

/* A place between two strings. */
struct text_cut {
  struct slice text;
  enum { CUT_BEFORE, CUT_AFTER, CUT_AFTER_PREFIX /* after all strings that begin with the text */ } side;
};

struct text_range {
  bool exists;
  struct text_cut from, to;
};

/* No string outside these two ranges meets the condition's operator, or is ambiguous. They do not overlap. */
struct text_division {
  struct text_range sure;                                                  /* all its strings meet it */
  struct text_range open;                                                  /* its strings must be tested */
  char texts[2][ISO_SECOND_BYTES + 1 + FORM_DIGITS_MAX + sizeof "+00:00"]; /* the cuts may point here */
};

/* `forms` has the form of each string that there may be (filter/iso_time.h). With fewer forms, less is open.
 */
void bound_divide_texts(const struct condition *, uint32_t forms, struct text_division *);

/* Writes the first ISO_SECOND_BYTES of the bound's instant in UTC. Returns false if its year has no four
 * digits there. */
bool bound_write_utc_second(const struct condition *, char *text);

#endif
