/* The declaration of a collection's search: its fields, their weights, and their language.
 *
 *     {"fields":{"title":3,"body":1},"language":"english"} */
#ifndef CORACLE_SEARCH_DECLARATION_H
#define CORACLE_SEARCH_DECLARATION_H

#include "json/paths.h"

enum {
  SEARCH_DECLARATION_BYTES_MAX = 16 * 1024,
  SEARCH_FIELDS_MAX = 16,
  SEARCH_FIELD_BYTES_MAX = 255,
  SEARCH_WEIGHT_MAX = 100,
};

/* Fields are numbered by their sorted paths, whatever their order in the text. So all nodes add up a score in
 * one order, and an index serves every declaration that has its fields and its language. */
struct search_declaration {
  struct json_paths paths;                   /* each field up to its first * */
  struct json_path rests[SEARCH_FIELDS_MAX]; /* see json_path_split() */
  uint32_t weights[SEARCH_FIELDS_MAX];       /* a word in this field counts so many times */
  const char *language;                      /* the name of a stemmer, or NULL for none; static */
  struct bytes text;                         /* the declaration without white space, with its language */
};

/* Reads any text. If that is no valid declaration, appends the reason to `fault` and returns false. The
 * caller closes the declaration in both cases. */
bool search_declaration_parse(struct search_declaration *, struct slice text, struct bytes *fault);
void search_declaration_close(struct search_declaration *);

/* Returns true if they differ at most in their weights. */
bool search_declarations_share_index(const struct search_declaration *, const struct search_declaration *);
/* Returns a hash of the fields, their weights and the language. It is the same on all nodes. */
uint64_t search_declaration_hash(const struct search_declaration *);

#endif
