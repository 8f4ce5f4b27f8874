/* Patches of JSON documents, on texts: JSON Patch (RFC 6902) with the further operations "increment",
 * "include", "exclude" and "compute", and JSON Merge Patch (RFC 7396). An operation with "parents":true first
 * makes an object of each missing or null field that its path leads through.
 *
 * With json_patch_reject_mistakes(), an object of a merge patch merges only into an object, null or nothing.
 * If it has only positions, as in {"lines":{"1":{"n":3}}}, it also merges into an array's existing elements.
 * The clients send a merge patch that has an increment as operations. These have a number "merge" beside
 * "parents", and then follow the same rules: they replace an element, and never insert one.
 *
 * The parts of a document that a patch does not touch keep their bytes: spelling of numbers, escapes, order
 * of members, and white space within values. New values have the bytes that they have in the patch.
 *
 * A large patch of a large document may take seconds, so it goes in slices:
 *
 *     struct json_patch *patch = json_patch_new(JSON_PATCH, document, operations, bytes_max, seed);
 *     while (json_patch_step(patch, &budget) == JSON_PATCH_MORE) ...   // next turn: a new budget
 *     json_patch_result(patch) or json_patch_fault(patch)
 *
 * There is a result only when all operations have succeeded (RFC 6902, section 5). */
#ifndef CORACLE_JSON_PATCH_H
#define CORACLE_JSON_PATCH_H

#include "json/text.h"

enum {
  JSON_PATCH_OPERATIONS_MAX = 4096,
  /* Units for each byte of the two texts and of 64 KiB; a patch that needs more is TOO_MUCH. That is forty
   * times the work of as many operations all over an array of half a million elements. */
  JSON_PATCH_WORK_MAX = 1024,
};

/* The clients of the last release add this name, with the value null, to an object of positions. The node
 * skips it. */
#define JSON_MERGE_ELEMENTS "\"$elements\""

enum json_patch_kind { JSON_PATCH, JSON_MERGE_PATCH };

enum json_patch_fault_kind {
  JSON_PATCH_INVALID,      /* it is no patch: not an array, no "op", an invalid pointer, ... */
  JSON_PATCH_TEST_FAILED,  /* a "test" found another value */
  JSON_PATCH_NO_TARGET,    /* a path or from leads nowhere */
  JSON_PATCH_NO_NUMBER,    /* "increment" of something else, or of numbers with too many digits */
  JSON_PATCH_NO_RANGE,     /* its "min" is above its "max" */
  JSON_PATCH_OUT_OF_RANGE, /* the sum would be below its "min" or above its "max" */
  JSON_PATCH_NOT_COMPUTED, /* the evaluator of a "compute" has failed, or there is none */
  JSON_PATCH_INTO_ITSELF,  /* "move" of a value into one of its own parts */
  JSON_PATCH_TOO_LARGE,    /* the result would have more than result_bytes_max */
  JSON_PATCH_TOO_DEEP,     /* over JSON_DEPTH_MAX */
  JSON_PATCH_TOO_MANY,     /* members in one object: over JSON_MEMBERS_MAX */
  JSON_PATCH_TOO_MUCH,     /* work: operations that look at all of a large document, thousands of times */
};

struct json_patch_fault {
  enum json_patch_fault_kind kind;
  size_t operation;   /* index of the operation, of a JSON_PATCH; else 0 */
  const char *detail; /* a sentence; borrowed until the patch is freed */
  struct slice
      path; /* a borrowed string in quotes: the fault is about the value there; .n is 0: see `detail` */
  /* Of OUT_OF_RANGE: the number there (.n is 0: none yet), and the limit. Borrowed until the patch is freed.
   */
  struct slice number, limit;
  /* INVALID: the patch is a likely mistake for this document, but may be valid for another. */
  bool is_valid_elsewhere;
};

enum json_patch_progress {
  JSON_PATCH_MORE,
  JSON_PATCH_DONE,
  JSON_PATCH_FAILED,
};

struct json_patch;

/* Both texts have passed json_check(), are trimmed, and stay the caller's until json_patch_free(). The
 * document may be any value. `seed` as in json_check(); it is copied. Released with json_patch_free(). */
struct json_patch *json_patch_new(enum json_patch_kind, struct slice document, struct slice patch,
                                  size_t result_bytes_max, const uint8_t seed[JSON_SEED_BYTES]);
void json_patch_free(struct json_patch *); /* NULL is fine */
/* Makes a new patch fail as INVALID where the RFCs would do something that the sender hardly means: a
 * "remove" with a value other than the one it removes, a limit on another operation than "increment", and a
 * new field "address.city" beside an object "address". The fault shows the patch that works. An object that
 * cannot be merged into its value fails as NO_TARGET. */
void json_patch_reject_mistakes(struct json_patch *);

struct json_patch_names {
  const void *context;
  /* Returns true if the schema has a top-level field of that decoded name. Takes its work off the budget. */
  bool (*is_declared)(const void *context, struct slice name, size_t *budget);
};
/* Also rejects each dotted name at the top of a merge, unless the document has it or it is declared. */
void json_patch_reject_dotted_names(struct json_patch *, struct json_patch_names);

/* Returns true if an object of a merge patch has positions, and nothing else but JSON_MERGE_ELEMENTS. */
bool json_merge_names_positions(struct slice object, size_t *budget);

/* A table's schema changes two things about a patch. Each function gets `context` and a JSON pointer. */
struct json_patch_rules {
  const void *context;
  /* Returns true if a merge patch's null is stored in that field, and does not remove it. */
  bool (*stores_null)(const void *context, struct slice pointer);
  /* Appends the object that "parents" or a merge patch starts with there. Returns false if neither that
   * object nor any within it has fields from the start. */
  bool (*append_new_object)(const void *context, struct slice pointer, struct bytes *out);
};
/* Gives a new patch such rules. The value of each operation may then have JSON_DEPTH_MAX levels. */
void json_patch_set_rules(struct json_patch *, struct json_patch_rules);

/* This module knows no expressions, so the caller finds the values of "compute". */
struct json_patch_evaluator {
  /* Appends a number, and returns DONE. After MORE, the next call has the same texts. */
  enum json_patch_progress (*step)(struct json_patch_evaluator *, struct slice expression,
                                   struct slice document, struct bytes *number, size_t *budget);
};
/* The evaluator must outlive a new patch. */
void json_patch_set_evaluator(struct json_patch *, struct json_patch_evaluator *);

/* Does about *budget units of work and takes them off the budget, as json_checker_step() does. Called again
 * while it returns MORE; any budget but 0 makes progress. The last step may take JSON_STEP_UNITS_MAX more
 * than there were, and a few for each byte of a name, a path or a number; 0 is left then. */
enum json_patch_progress json_patch_step(struct json_patch *, size_t *budget);

/* After DONE: the text. Borrowed until the patch is freed. */
struct slice json_patch_result(const struct json_patch *);
/* After FAILED. */
struct json_patch_fault json_patch_fault(const struct json_patch *);

#endif
