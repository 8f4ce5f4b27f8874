/* The state of a patch in progress, which patch.c and patch_merge.c share. Private to json/. */
#ifndef CORACLE_JSON_PATCH_STATE_H
#define CORACLE_JSON_PATCH_STATE_H

#include "json/patch.h"
#include "json/tree.h"

enum operation_type {
  OPERATION_ADD,
  OPERATION_REMOVE,
  OPERATION_REPLACE,
  OPERATION_MOVE,
  OPERATION_COPY,
  OPERATION_TEST,
  OPERATION_INCREMENT, /* not in the RFC: adds to the number there, or to "from", within limits */
  OPERATION_INCLUDE,   /* not in the RFC: appends the value to an array, unless an element equals it */
  OPERATION_EXCLUDE,   /* not in the RFC: removes all elements of an array that equal the value */
  OPERATION_COMPUTE,   /* not in the RFC: stores the result of an expression */
};

/* An operation begins with NEXT and ends by going back to it. Each phase may take several slices. */
enum phase {
  PHASE_NEXT,        /* find the next operation in the patch */
  PHASE_COMPACT,     /* before that: make the tree text, and release what it has left behind */
  PHASE_READ,        /* read the members of the operation */
  PHASE_FIND_FROM,   /* follow the "from" of a move or copy */
  PHASE_TAKE,        /* make the value there text */
  PHASE_TAKE_ALL,    /* make the document text, for a compute */
  PHASE_EVALUATE,    /* find the value of its expression */
  PHASE_FIND_PATH,   /* follow the "path" */
  PHASE_MEASURE,     /* see how deep the new value is, then put it there */
  PHASE_TAKE_TESTED, /* make the value there text */
  PHASE_TEST,        /* compare it */
  PHASE_SEEK,        /* look for the "value" among the elements of the array there */
};

/* The state of a JSON Patch. */
struct operations {
  bool is_array;      /* the patch is one, as it has to be */
  struct walker rest; /* over the patch */
  size_t bytes_max;   /* of the document between operations: the limit, or its first size if that is larger */
  size_t texts_bytes; /* the most that the document and the result have together */
  size_t arena_bytes_max; /* the tree is compacted above that; 0: the next operation decides */
  struct arena fresh;     /* the new arena while the tree is compacted */
  enum phase phase;

  /* The current operation. */
  size_t index;
  struct walker walker; /* over its members; in PHASE_SEEK over the array */
  struct {
    struct slice op, path, from, value, min, max, parents, merge; /* .at is NULL: the operation has none */
    struct slice misnamed[INCREMENT_FIELDS]; /* a name that resembles each of these; .at is NULL: none */
  } members;
  enum operation_type type;
  bool merges;             /* it has "parents" and "merge" */
  struct bytes path, from; /* decoded; owned */
  struct slice value;      /* the new one */
  size_t levels_max;       /* of objects and arrays in the value, as far as is known without looking */
  struct json_skip skip;   /* over the value, to count its levels */
  const char *measured;    /* the end of the part that was skipped */
  struct locator locator;
  bool has_element;      /* PHASE_SEEK has found the value */
  bool is_comparing;     /* PHASE_SEEK is in the middle of an element */
  struct bytes name;     /* owned */
  struct bytes computed; /* the text of a number, or of the array that an include or exclude builds; owned */
};

/* The state of a merge patch. */
struct merger {
  struct path path;       /* the objects that are merged into, outermost first */
  struct walker *members; /* of the patch, for each of these objects */
  struct bytes name;      /* owned */
  struct value *fresh; /* an object that has just come out of the patch, and may contain nulls; NULL: none */
  bool is_seeking;     /* the element for the current member is not found yet */
  const char *null;    /* in the patch: there is no null from the last search up to here */
};

struct json_patch {
  uint8_t seed[JSON_SEED_BYTES];
  enum json_patch_kind kind;
  size_t bytes_max;
  struct tree tree;
  struct writer writer;
  struct operations operations;
  struct merger merger;
  bool changed;     /* the tree has all changes, and is being written */
  size_t work_left; /* units */
  bool rejects_mistakes;
  struct json_patch_names names;          /* all zero if any dotted name may be new */
  struct json_patch_rules rules;          /* all zero if there are none */
  struct json_patch_evaluator *evaluator; /* NULL if there is none; not owned */
  struct bytes pointer, scratch;          /* for the rules; owned */
  size_t new_object_bytes;                /* of all objects that the rules have given */
  struct json_patch_fault fault;
  struct bytes advice; /* the fault's detail or path, if that is computed; owned */

  /* These are large, and most patches use little of them. So they come last, and are not zeroed. */
  struct comparer comparer;
  struct walker merged_members[JSON_DEPTH_MAX]; /* merger.members points here */
};

static const char NULL_FOR_ELEMENT[] = "In a patch, null removes a field, but no element of an array. Use "
                                       "exclude, or the operation \"remove\" of a JSON patch.";

#define HOW_TO_REPLACE                                                                                       \
  "To replace the whole value, use the operation \"replace\" of a JSON patch, setTo() in JavaScript, or "    \
  "set_to() in Python. In an import that merges, first remove the value with null."
static const char NO_OBJECT[] = "The patch has an object for a value that is no object. " HOW_TO_REPLACE;
static const char NO_ELEMENT[] =
    "The patch has an object for an array, so it must name existing elements by their positions, as in "
    "{\"0\":...}. To append an element, use the operation \"add\" of a JSON patch. " HOW_TO_REPLACE;

/* Both set the fault, and return JSON_PATCH_FAILED. The second takes its detail from p->advice. */
enum json_patch_progress patch_fail(struct json_patch *, enum json_patch_fault_kind, const char *detail);
enum json_patch_progress patch_fail_with_advice(struct json_patch *);
/* Returns true if a name that the document lacks at its top is probably meant as a path. */
bool patch_rejects_dotted_name(const struct json_patch *, struct slice name, size_t *budget);
/* Sets *object if the rules have a new object for the pointer, which has `depth` steps. */
enum json_patch_progress patch_ask_for_object(struct json_patch *, struct slice pointer, size_t depth,
                                              struct slice *object, size_t *budget);

void patch_begin_merge(struct json_patch *, struct slice document, struct slice patch);
enum json_patch_progress patch_merge(struct json_patch *, size_t *budget);

#endif
