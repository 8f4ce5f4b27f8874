/* A query says which documents of a collection are wanted, in which order, and which of their members.
 *
 *     struct query query = {0};
 *     query_add_condition(&query, slice_of("left:lt"), slice_of("5"), &fault);
 *     query_set_order(&query, slice_of("-price,name"), &fault);
 *     query_finish(&query);
 *
 * A judge decides whether a document meets the conditions; order.h sorts documents. Documents are texts that
 * json_check() has accepted, and they are read as they are.
 *
 * The functions that read a client's text return false when it is wrong, and append a sentence to `fault`
 * that says which text is right. */
#ifndef CORACLE_FILTER_QUERY_H
#define CORACLE_FILTER_QUERY_H

#include "json/values.h"

/* ---- Conditions ---- */

/* The value that a condition compares a member with. The client's text has no type, so the document's type
 * decides: 5 equals the number 5 and the string "5"; "5" in JSON quotes equals the string only. */
struct operand {
  struct bytes text; /* for strings; owned */
  struct bytes
      folded; /* the text in lower case as far as it is ASCII, for `contains` also without accents; owned */
  struct slice scalar; /* for numbers and words: the text without white space around it */
  enum json_type type; /* of `scalar`: NUMBER, NULL, TRUE or FALSE; STRING: it is none of these */
  bool is_quoted;      /* the client wrote it as a JSON string */
};

enum query_operator {
  OPERATOR_EQ,
  OPERATOR_NE, /* also notIn */
  OPERATOR_LT,
  OPERATOR_LTE,
  OPERATOR_GT,
  OPERATOR_GTE,
  OPERATOR_IN,
  OPERATOR_CONTAINS, /* also containsAny */
  OPERATOR_NOT_CONTAINS,
  OPERATOR_PREFIX,
  OPERATOR_STARTS_WITH,
  OPERATOR_ENDS_WITH,
  OPERATOR_EXISTS,
};

/* Lets a binary search find a value among many operands, which are then sorted by their text. */
struct operand_set {
  size_t text_bytes_max; /* length of the longest operand */
  unsigned types;        /* a bit for each enum json_type that an operand has */
  size_t numbers_n;
  struct slice numbers[]; /* the operands that are numbers, in ascending order */
};

/* FIELD:OPERATOR=VALUE. docs/lists.md says what each operator means for each type. */
struct condition {
  enum query_operator op;
  size_t path;              /* number of the field's path in query->paths */
  struct json_path rest;    /* the steps of the field from its first * on; `path` ends before them */
  struct operand *operands; /* owned; IN, NE and CONTAINS may have several, EXISTS has none, others one */
  size_t operands_n;
  struct operand_set *set; /* owned; NULL if the operands are few, and before query_finish() */
  bool exists;         /* of EXISTS: the member has to exist */
  bool is_plain;       /* of IN: it comes from MEMBER=VALUE, and the same parameter adds more operands */
  bool is_alternative; /* it ends in :or */
};

/* Returns true if one of the operands equals the JSON value. */
bool condition_has_operand(const struct condition *, struct slice value);

/* ---- Queries ---- */

enum {
  QUERY_KEYS_MAX = 4, /* members that documents are sorted by */
  QUERY_WORDS_MAX = 16,
  QUERY_SEARCHED_MAX = 16, /* fields that a search is limited to */
};

struct query_key {
  size_t path; /* number of the member's path in query->paths */
  bool descends;
};

/* A field that may have * in its path. */
struct query_field {
  size_t path;           /* number of the path up to the first * */
  struct json_path rest; /* see json_path_split() */
};

/* All zero: all documents, whole, in the order of their ids. */
struct query {
  struct json_paths paths; /* of the members in conditions and keys */
  /* Every match meets each of these with the one value at its path, so an index on the path can answer it. */
  struct condition conditions[JSON_PATHS_MAX];
  size_t conditions_n;
  /* The conditions with * in their path, and the alternatives, of which one must hold. */
  struct condition others[JSON_PATHS_MAX];
  size_t others_n;
  bool has_alternatives;
  struct query_key keys[QUERY_KEYS_MAX];
  size_t keys_n;
  struct bytes search;                 /* folded */
  struct slice words[QUERY_WORDS_MAX]; /* in `search`; each has to be in some string of the document */
  size_t words_n;
  bool has_empty_word; /* the search has a needless space, or quotes around nothing, or is empty */
  struct query_field searched[QUERY_SEARCHED_MAX]; /* the words must be in these fields; none: in any */
  size_t searched_n;
  struct json_paths fields; /* the members that are wanted of a document; none: all of it */
};
void query_close(struct query *);

/* True if the query may leave out documents. */
static inline bool query_selects(const struct query *query) {
  return query->conditions_n > 0 || query->others_n > 0 || query->words_n > 0;
}

/* Adds a condition; `name` is FIELD:OPERATOR, or FIELD:OPERATOR:or. */
bool query_add_condition(struct query *, struct slice name, struct slice value, struct bytes *fault);
/* Adds MEMBER=VALUE: the member equals one of the values that are given for it. MEMBER may end with _gte,
 * _lte, _ne or _like. */
bool query_add_plain(struct query *, struct slice name, struct slice value, struct bytes *fault);
/* Prepares conditions with many operands for quick evaluation. Call it once, after the last is added. */
void query_finish(struct query *);
/* `members` is a list such as -MEMBER,MEMBER. */
bool query_set_order(struct query *, struct slice members, struct bytes *fault);
/* `members` is a list, `directions` has "asc" or "desc" for each of them. The last directions may be missing.
 */
bool query_set_plain_order(struct query *, struct slice members, struct slice directions,
                           struct bytes *fault);
/* `members` is a list. */
bool query_set_fields(struct query *, struct slice members, struct bytes *fault);
/* `text` has words with spaces between them. Words in quotes belong together. */
bool query_set_search(struct query *, struct slice text, struct bytes *fault);
/* Limits the search to a list of fields, and to all that is nested in them. */
bool query_set_searched(struct query *, struct slice fields, struct bytes *fault);

/* Takes the next item off the front of a list; false at its end. An item in quotes may have commas. */
bool query_next_item(struct slice *list, struct slice *item);
/* Adds the field that such an item names to `paths`, and appends its text without quotes to `name`. */
bool query_read_field(struct json_paths *paths, const char *parameter, struct slice item,
                      struct query_field *, struct bytes *name, struct bytes *fault);

/* Returns true if a field is written with a direction, as in -created or created:desc, or with a space
 * at either end, which may be a plus in a URL. */
bool query_field_has_direction(struct slice field);

/* Returns a condition that names the ids of all documents that can meet it; NULL: there is none, and any
 * document may meet the conditions. */
const struct condition *query_ids(const struct query *);
/* Returns true if the query's path of that number leads to the document's id. */
bool query_is_about_id(const struct query *, size_t path);

/* ---- Searching a string ----
 *
 * SEARCH_ANYWHERE ignores case and accents in any script: "ollampe" is in "Öllampe". At the beginning and end
 * only the case of ASCII letters is ignored, since an index finds beginnings by their bytes. Takes time
 * linear in the string. */

/* Removes case and accents from the text behind its first `from` bytes, which is UTF-8, and spells
 * characters that look the same in one way. A mark may change the character before `from`. Returns the number
 * of characters that were not ASCII, since these take longer. */
size_t search_fold(struct bytes *text, size_t from);
/* Returns the length of the text's first character if that is white space or a control character; else 0. */
size_t text_space_bytes(struct slice text);

enum search_place { SEARCH_ANYWHERE, SEARCH_BEGINNING, SEARCH_END };
enum searched { SEARCHED_MORE, SEARCHED_FOUND, SEARCHED_NOT_FOUND };

/* All zero before the first use. */
struct search {
  enum search_place place;
  struct slice wanted;  /* not owned */
  struct slice rest;    /* of the string; not owned */
  struct bytes decoded; /* the current piece, and the end of the one before; owned */
};

/* `wanted` is folded; for SEARCH_BEGINNING and SEARCH_END it is in lower case. `string` has its quotes. */
void search_begin(struct search *, enum search_place, struct slice wanted, struct slice string);
/* Any budget but 0 makes progress. */
enum searched search_step(struct search *, size_t *budget);
void search_close(struct search *);

/* ---- Judging a document ----
 *
 * One walk over the text finds the members of all conditions and keys, in slices:
 *
 *     judge_begin(&judge, text);
 *     while ((judgement = judge_step(&judge, &budget)) == JUDGEMENT_MORE) ...   // next turn
 */

enum judgement { JUDGEMENT_MORE, JUDGEMENT_HOLDS, JUDGEMENT_FAILS };

/* All zero except for `query` before the first use. */
struct judge {
  const struct query *query; /* not owned */
  struct slice document;     /* not owned */
  struct json_finder finder; /* of the members */
  size_t next;               /* condition */
  bool is_within;            /* the judge is in the middle of a string (search) or of an array (elements) */
  struct search search;
  struct json_cursor elements;
  size_t operand;                      /* that is searched for */
  struct json_values values;           /* of a field with *, or of a searched field */
  bool has_values;                     /* `values` is under way for the current condition */
  size_t searched;                     /* number of the next field in which to look for the word */
  const struct condition *alternative; /* the first that holds, or NULL */
  size_t word;       /* the current word of the query */
  bool is_likely;    /* the word is somewhere in the document, ... */
  struct slice rest; /* ... and a string from here on may have it */
  bool is_sifted;    /* the document has passed the look at its bytes */
  uint32_t passed;   /* number of documents in a row that have passed it */
};

void judge_begin(struct judge *, struct slice document);
/* Any budget but 0 makes progress. The finder has the fields only after JUDGEMENT_HOLDS. */
enum judgement judge_step(struct judge *, size_t *budget);
void judge_close(struct judge *);

#endif
