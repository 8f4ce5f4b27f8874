/* A tape lists the values and names of a JSON text, in their order. A schema may visit a value many times, so
 * the text is read only once: on the tape, a step over a value takes constant time, and strings are decoded.
 *
 *     {"a": [1, 2], "b": null}      0: object  1: "a"  2: array  3: 1  4: 2  5: "b"  6: null
 *
 * A token is known by its index. A field's value follows its name. */
#ifndef CORACLE_SCHEMA_TAPE_H
#define CORACLE_SCHEMA_TAPE_H

#include "base/array.h"
#include "json/text.h"

struct token {
  /* A string, number or word begins here, in the text or in tape.decoded. An array or object has its closing
   * bracket here. */
  uint32_t offset;
  uint32_t size; /* It counts the bytes of a string or number, or else the elements or fields. */
  union {
    uint32_t end;        /* An array or object ends before this token. */
    uint32_t characters; /* A string has this many code points. */
  };
  uint16_t satisfied; /* The validator remembers a subschema that the value has passed; 0: none. */
  uint8_t type;       /* enum json_type */
  bool is_decoded;
};

/* All zero before the first use. */
struct tape {
  struct slice text; /* not owned */
  ARRAY_OF(struct token) tokens;
  struct bytes decoded; /* the strings that have escapes, each behind its 32-bit offset in the text */

  const char *at;  /* Reading continues here. */
  bool is_in_text; /* The last token is a string or number whose end is still to come. */
  bool hides_id, has_hidden_id;
  uint32_t field; /* the name of the current top-level field */
  uint32_t items; /* The innermost open container has this many names and values so far. */
  uint32_t depth, open[JSON_DEPTH_MAX];
};

/* `text` has passed json_check(), and is trimmed. With `hides_id` the tape lacks the top-level field `id`. */
void tape_begin(struct tape *, struct slice text, bool hides_id);
/* Reads a short part of the text, and returns the units of that work. */
size_t tape_step(struct tape *);
void tape_close(struct tape *);

static inline bool tape_is_complete(const struct tape *tape) {
  return tape->at == tape->text.at + tape->text.n;
}

static inline size_t tape_memory(const struct tape *tape) {
  return ARRAY_BYTES(tape->tokens) + tape->decoded.capacity;
}

static inline enum json_type tape_type(const struct tape *tape, uint32_t token) {
  return (enum json_type)tape->tokens.at[token].type;
}

static inline uint32_t tape_size(const struct tape *tape, uint32_t token) {
  return tape->tokens.at[token].size;
}

/* Returns the token behind the value and all its parts. */
static inline uint32_t tape_next(const struct tape *tape, uint32_t token) {
  return tape_type(tape, token) >= JSON_ARRAY ? tape->tokens.at[token].end : token + 1;
}

/* Returns a number as it is spelled, or the meaning of a string. */
static inline struct slice tape_text(const struct tape *tape, uint32_t token) {
  const struct token *t = &tape->tokens.at[token];
  return (struct slice){(t->is_decoded ? (const char *)tape->decoded.data : tape->text.at) + t->offset,
                        t->size};
}

/* Returns an element that the array has. This takes a step for each one before it. */
static inline uint32_t tape_element(const struct tape *tape, uint32_t array, size_t index) {
  uint32_t item = array + 1;
  for (; index > 0; index--) item = tape_next(tape, item);
  return item;
}

/* Returns a string or null as it stands in the text, with any quotes and escapes. */
struct slice tape_source(const struct tape *, uint32_t token);
/* Returns the value behind that name as it stands in the text. */
struct slice tape_source_of_field(const struct tape *, uint32_t name);

/* Appends the text, or its beginning and an ellipsis if it has more than `bytes_max`. */
void text_append_cut(struct bytes *, struct slice text, size_t bytes_max);

/* The way from the top of a tape to a token. All zero before the first use. */
struct trail {
  struct bytes pointer; /* as a JSON pointer */
  struct bytes dotted;  /* as people write it, such as tags.0 */
  bool ends_at_name;    /* The token is a field's name, and not its value. */
  uint32_t target, container, item, index;
};

void trail_begin(struct trail *, uint32_t target);
/* Returns false if the budget ran out; then call it again. */
bool trail_step(struct trail *, const struct tape *, size_t *budget);
/* Adds a step. A very long name is cut. */
void trail_append(struct trail *, struct slice name);
void trail_close(struct trail *);

static inline struct slice trail_pointer(const struct trail *trail) {
  return trail->pointer.n > 0 ? slice_of_bytes(&trail->pointer) : slice_of("");
}

static inline size_t trail_memory(const struct trail *trail) {
  return trail->pointer.capacity + trail->dotted.capacity;
}

#endif
