/* The expressions of computed fields, sums and patches, such as
 * {"times":["quantity",{"minus":[1,"discount"]}]}.
 *
 * An operand is a path, a number or an expression. The arithmetic is that of compute/number.h. An operand
 * that is null or missing makes the result null, except in ifNull, which takes its first other operand. Any
 * other value that is no number is unfit (compute/unfit.h). Operands behind the one that decides are not
 * read, and neither is the branch that an `if` does not take. */
#ifndef CORACLE_COMPUTE_EXPRESSION_H
#define CORACLE_COMPUTE_EXPRESSION_H

#include "compute/number.h"
#include "compute/unfit.h"
#include "filter/query.h"

enum {
  EXPRESSION_OPERANDS_MAX = 64, /* in all expressions of a read or a patch, at any depth */
  EXPRESSION_FIELDS_MAX = 64,   /* a reader numbers the fields from 0 up to below this */
};

struct expression {
  /* The operators come first. */
  enum {
    EXPRESSION_PLUS,
    EXPRESSION_MINUS,
    EXPRESSION_TIMES,
    EXPRESSION_IF_NULL,
    EXPRESSION_IF,
    EXPRESSION_ROUND,
    EXPRESSION_NULL,
    EXPRESSION_NUMBER,
    EXPRESSION_FIELD
  } kind;
  struct number number;                     /* owned */
  size_t field;                             /* as the reader has numbered it */
  struct if_filter *filter;                 /* of `if`, whose operands are its two branches; owned */
  int digits;                               /* of `round`, whose only operand is its number */
  const struct expression *operands, *next; /* its first operand, and the next one of its own operator */
};

/* The memory of the expressions of a read or a patch. The seed is secret and random, and must outlive them.
 */
struct expressions;
struct expressions *expressions_new(const uint8_t seed[JSON_SEED_BYTES]);
size_t expressions_bytes(void);
void expressions_free(struct expressions *); /* accepts NULL */

/* Returns true for a path such as price*count or total - paid. A JSON pointer is never a formula. */
bool path_looks_like_formula(struct slice path);

struct path_reader {
  /* Numbers the field at a path, whose steps live as long as the expressions. Returns false after a fault. */
  bool (*read)(struct path_reader *, struct json_path, size_t *field, struct bytes *fault);
  /* Does the same for a condition of an `if` that is no choice: for its field up to the first *, and for the
   * second field of OPERATOR_FIELDS. It may point the condition to the ends of those paths. */
  bool (*read_condition)(struct path_reader *, struct condition *, size_t fields[2], struct bytes *fault);
  /* May be NULL. Checks the finished filter of an `if`, and may mark its ambiguities (filter/ambiguity.h). */
  bool (*check_filter)(struct path_reader *, struct query *, struct bytes *fault);
  size_t bytes, units; /* the memory of such filters, and the work of reading them, are added here */
};

/* Takes JSON that json_check() has accepted. Returns NULL, and appends a sentence, if it is wrong. */
const struct expression *expression_read(struct expressions *, struct slice json, struct path_reader *,
                                         struct bytes *fault);

/* How far the filters of the `if`s have come with one document. Each set has a bit for a filter. */
struct if_progress {
  uint64_t begun, decided, held;
};

/* The values of the fields for one document. Each is parsed at most once. Set the fields up to `progress`. */
struct operand_values {
  const struct slice *texts; /* JSON, by the number of the field; .at is NULL for a missing one; not owned */
  uint64_t in_arrays;        /* bits: the fields whose paths lead through an array */
  const struct slice *documents; /* of those fields, or NULL if ... */
  struct slice document;         /* ... all are in this one */
  uint64_t parsed;               /* bits: the fields that `numbers` has */
  struct if_progress progress;

  size_t field; /* the cause of RESULT_IS_UNFIT or RESULT_IS_NULL; EXPRESSION_FIELDS_MAX for a written null */
  enum unfit_kind unfit_kind;
  const struct found_ambiguity *ambiguity;      /* the cause of RESULT_IS_AMBIGUOUS; not owned */
  struct number numbers[EXPRESSION_FIELDS_MAX]; /* owned */
};
/* Makes them ready for the values of another document. */
void operand_values_clear(struct operand_values *);
/* Sets them to what a finished walk has found, whose paths the reader has numbered as the fields. */
void operand_values_of_finder(struct operand_values *, const struct json_finder *, struct slice document);

/* Applies an operator that is plus, minus or times. Returns false as compute/number.h says. */
static inline bool expression_apply(const struct expression *e, struct number *result,
                                    const struct number *operand) {
  if (e->kind == EXPRESSION_PLUS) return number_add(result, operand);
  return e->kind == EXPRESSION_MINUS ? number_subtract(result, operand) : number_multiply(result, operand);
}

enum expression_result {
  RESULT_IS_NUMBER,
  RESULT_IS_NULL,
  RESULT_IS_TOO_LARGE,
  RESULT_IS_UNFIT,
  RESULT_IS_AMBIGUOUS, /* a marked filter holds only by accident */
  RESULT_IS_PENDING,   /* the budget ran out in a filter; repeat the call with the same `progress` */
};
/* Sets *result, which the caller closes, only for RESULT_IS_NUMBER. An expression can be pending for only one
 * document at a time. */
enum expression_result expression_evaluate(const struct expression *, struct operand_values *,
                                           struct number *result, size_t *budget);

#endif
