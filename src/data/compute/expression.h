/* The expressions of computed fields and of sums, such as {"times":["quantity",{"minus":[1,"discount"]}]}.
 *
 * An operand is a path, a number or an expression. The arithmetic is that of compute/number.h. An operand
 * that is null or missing makes the result null, except in ifNull, which takes its first other operand. Any
 * other value that is no number is unfit (compute/unfit.h). Operands behind the one that decides are not
 * read. */
#ifndef CORACLE_COMPUTE_EXPRESSION_H
#define CORACLE_COMPUTE_EXPRESSION_H

#include "compute/number.h"
#include "compute/unfit.h"
#include "json/paths.h"

enum { EXPRESSION_OPERANDS_MAX = 64 }; /* in all expressions of a read, at any depth */

struct expression {
  /* The operators come first. */
  enum {
    EXPRESSION_PLUS,
    EXPRESSION_MINUS,
    EXPRESSION_TIMES,
    EXPRESSION_IF_NULL,
    EXPRESSION_NUMBER,
    EXPRESSION_FIELD
  } kind;
  struct number number;                     /* owned */
  size_t field;                             /* as the reader has numbered it */
  const struct expression *operands, *next; /* its first operand, and the next one of its own operator */
};

/* The memory of a read's expressions. */
struct expressions;
struct expressions *expressions_new(void);
size_t expressions_bytes(void);
void expressions_free(struct expressions *); /* accepts NULL */

/* Returns true for a path such as price*count or total - paid. A JSON pointer is never a formula. */
bool path_looks_like_formula(struct slice path);

struct path_reader {
  /* Numbers the field at a path, whose steps live as long as the expressions. Returns false after a fault. */
  bool (*read)(struct path_reader *, struct json_path, size_t *field, struct bytes *fault);
};

/* Takes JSON that json_check() has accepted. Returns NULL, and appends a sentence, if it is wrong. */
const struct expression *expression_read(struct expressions *, struct slice json, struct path_reader *,
                                         struct bytes *fault);

/* The values of the fields for one document. Each is parsed at most once. Set the first three first. */
struct operand_values {
  const struct slice *texts; /* JSON, by the number of the field; .at is NULL for a missing one; not owned */
  uint64_t in_arrays;        /* bits: the fields whose paths lead through an array */
  uint64_t parsed;           /* bits: the fields that `numbers` has */
  size_t unfit_field;        /* set with RESULT_IS_UNFIT, as is the next */
  enum unfit_kind unfit_kind;
  struct number numbers[64]; /* owned */
};
void operand_values_clear(struct operand_values *);

enum expression_result { RESULT_IS_NUMBER, RESULT_IS_NULL, RESULT_IS_TOO_LARGE, RESULT_IS_UNFIT };
/* Sets *result, which the caller closes, only for RESULT_IS_NUMBER. */
enum expression_result expression_evaluate(const struct expression *, struct operand_values *,
                                           struct number *result, size_t *budget);

#endif
