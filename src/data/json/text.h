/* JSON texts (RFC 8259): they are checked once, and values are then read from the text itself. Nothing is
 * converted, so nothing is lost: numbers, escapes and white space stay as they were sent.
 *
 *     struct json_error error;
 *     if (!json_check(text, seed, &error)) ...
 *     struct slice object = json_trim(text), price;
 *     if (json_type(object) == JSON_OBJECT && json_member(object, "price", &price)) ...
 *
 * Apart from the checks and json_trim(), all functions expect values of a text that json_check() has
 * accepted, without white space around them. The slices that they give out point into that text. */
#ifndef CORACLE_JSON_TEXT_H
#define CORACLE_JSON_TEXT_H

#include "base/bytes.h"

enum {
  JSON_DEPTH_MAX = 64,       /* objects and arrays within each other */
  JSON_MEMBERS_MAX = 100000, /* of any one object */
  JSON_SEED_BYTES = 16,
};

/* ---- Checking: check.c ---- */

enum json_fault {
  JSON_FINE,
  JSON_EMPTY,            /* nothing, or white space only */
  JSON_MARK,             /* a byte order mark in front */
  JSON_UTF16,            /* the text is UTF-16, with or without a mark */
  JSON_UNQUOTED,         /* a name or string in single or escaped quotes, or without quotes */
  JSON_SEVERAL,          /* several values, one after the other */
  JSON_SYNTAX,           /* anything else that the grammar forbids, also NUL bytes and bytes after the end */
  JSON_UTF8,             /* no UTF-8 (RFC 3629) */
  JSON_SURROGATE,        /* \uD800 to \uDFFF without a partner: no Unicode text (RFC 8259, 8.2) */
  JSON_TOO_DEEP,         /* over JSON_DEPTH_MAX */
  JSON_TOO_MANY_MEMBERS, /* over JSON_MEMBERS_MAX */
  JSON_NAME_TWICE,       /* two members of one object have the same decoded name (RFC 7493, 2.3) */
};

struct json_error {
  enum json_fault fault;
  size_t offset;      /* of the wrong byte, or of the text's end if something is missing there */
  const char *detail; /* static; the rest of a sentence, such as "a comma or } is missing" */
};

/* Accepts one value with white space around it; otherwise returns false and sets *error. Takes time linear in
 * the text, whatever is in it, and does not recurse. `seed` is secret and random: names are compared by a
 * hash that clients must not be able to predict. */
bool json_check(struct slice text, const uint8_t seed[JSON_SEED_BYTES], struct json_error *error);

/* The same check, which finds a member on its way, and so saves the walk of json_member(). `name` is as for
 * that. *value has at == NULL unless the text is right, is an object, and has the member at its top level. */
bool json_check_and_find(struct slice text, const uint8_t seed[JSON_SEED_BYTES], const char *name,
                         struct slice *value, struct json_error *error);

/* Checks a text that wraps documents, such as a response, and so may exceed a document's limits. An object
 * may have any number of members, and their names are not compared. The functions of this header can read
 * such a text; the rest of this module needs the limits. */
enum { JSON_SYNTAX_DEPTH_MAX = 2 * JSON_DEPTH_MAX };
bool json_check_syntax(struct slice text);

/* The check of json_check() in slices, since a large text takes longer than a turn may:
 *
 *     struct json_checker *checker = json_checker_new(text, seed);
 *     while (json_checker_step(checker, &budget, &error) == JSON_CHECK_MORE) ...   // next turn
 *     json_checker_free(checker);
 *
 * The text has less than 2 GiB, and stays where it is until json_checker_free(). The seed is copied. */
enum json_checking {
  JSON_CHECK_MORE, /* the budget is used up, and there is more to check */
  JSON_CHECK_RIGHT,
  JSON_CHECK_WRONG, /* *error is set */
};
struct json_checker *json_checker_new(struct slice text, const uint8_t seed[JSON_SEED_BYTES]);
void json_checker_free(struct json_checker *); /* NULL is fine */
/* Does about *budget units of work and takes them off the budget. Any budget but 0 makes progress. A unit is
 * two to four nanoseconds of work, whatever the text: about a byte of numbers or small members, or 16 bytes
 * of a long string. The last step may take up to JSON_STEP_UNITS_MAX more than there were; 0 is left then. */
enum { JSON_STEP_UNITS_MAX = 2048 };
enum json_checking json_checker_step(struct json_checker *, size_t *budget, struct json_error *error);
/* Makes a new checker find a member, as json_check_and_find() does. `name` is static. */
void json_checker_seek(struct json_checker *, const char *name);
/* Returns the value of that member, when the check is over. Takes time for the bytes of the value. */
struct slice json_checker_found(const struct json_checker *);

/* ---- Reading: text.c ---- */

/* The text without white space around it (RFC 8259, section 2). The text need not be checked. */
struct slice json_trim(struct slice text);

enum json_type { JSON_NULL, JSON_FALSE, JSON_TRUE, JSON_NUMBER, JSON_STRING, JSON_ARRAY, JSON_OBJECT };
enum json_type json_type(struct slice value);

/* Steps over one value, in slices. All zero at first. */
struct json_skip {
  bool in_string;
  unsigned levels;     /* objects and arrays that are open */
  unsigned levels_max; /* the most that were open at once: 1 for [] */
};
/* Moves *at on until the value ends or `stop` is reached, and at most one byte further. True: the value has
 * ended, and *at is behind it. A number or word that ends with the text gives false with *at == stop. */
bool json_skip(struct json_skip *, const char **at, const char *stop);

/* Walks over an object or array. A step takes constant time, apart from the bytes that it passes. */
struct json_cursor {
  struct slice rest;
};
struct json_cursor json_open(struct slice container);
/* False at the end. `name` is as in the text, with its quotes. */
bool json_next_member(struct json_cursor *, struct slice *name, struct slice *value);
bool json_next_element(struct json_cursor *, struct slice *value);
/* Walks over the object to the member of that name; false: it has none. `name` is plain ASCII without
 * escapes; the text may spell it with escapes. */
bool json_member(struct slice object, const char *name, struct slice *value);
/* Takes the next string off the front of a text, with everything before it, at whatever depth it is. False:
 * there is none. */
bool json_next_string(struct slice *rest, struct slice *string, bool *is_name);

/* Version 0.1.0 could store corrupt strings. Returns false if decoding one could read beyond it, because of a
 * missing quote or a broken escape. Bytes that are not UTF-8 do no harm. */
bool json_can_decode(struct slice string);
/* Appends the string's meaning: UTF-8, escapes decoded, possibly with NUL. `string` has its quotes. */
void json_decode(struct slice string, struct bytes *out);
/* Decodes the beginning of a string without quotes and takes it off *rest. Appends at least `bytes`, and at
 * most three more, unless the string ends before. */
void json_decode_step(struct slice *rest, size_t bytes, struct bytes *out);
/* Compares two strings in quotes by their meaning. */
bool json_strings_equal(struct slice a, struct slice b);
/* Appends the text as a JSON string, with quotes. */
void name_quote(struct slice decoded, struct bytes *out);
/* Likewise, but with \n, \r and \t, as other programs write them. name_quote() cannot follow, since a patch
 * must give the same bytes on the nodes of every release. */
void json_quote(struct slice decoded, struct bytes *out);
/* Puts valid JSON, or a part of it, on one line. */
void json_replace_line_breaks(uint8_t *text, size_t n);

/* ---- Numbers: number.c ---- */

/* True for a number without fraction and exponent, of any length. */
bool json_is_integer(struct slice value);
/* Compares two numbers exactly, however they are spelled: <0, 0, >0. Exponents may have any length. */
int json_numbers_compare(struct slice a, struct slice b);
/* The same number, however spelled, as 1, 1.0 and 10e-1 are. */
bool json_numbers_equal(struct slice a, struct slice b);
/* The value of a number, however it is spelled: 0.DIGITS * 10^integers. */
struct json_number {
  bool is_negative;
  struct slice digits; /* no 0 at either end, so 0 has none; the decimal point may be among them */
  int64_t integers;    /* not exact beyond 10^16 in either direction */
};
struct json_number json_number_parts(struct slice value);
/* Appends the exact sum as people would write it, in the manner of `number`: 1.50 and 0.5 are 2.00, 1 and 0.5
 * are 1.5. It has an exponent only if `number` has one and the exponent saves more than six zeros. It is
 * never -0. False: one of the three, written without an exponent, has more than JSON_SUM_DIGITS_MAX digits.
 */
enum { JSON_SUM_DIGITS_MAX = 1000 };
bool json_numbers_add(struct slice number, struct slice other, struct bytes *sum);
/* Writes bytes that compare as the numbers do, and returns their count, from 1 to `bytes_max`, which is 4 or
 * more. Equal numbers have equal keys. Different numbers may share a key too: if they differ only behind the
 * digits that fit, or if both are out of all proportion, such as above 10^32766. */
size_t json_number_key(struct slice value, uint8_t *key, size_t bytes_max);
/* Appends the number of a key that no other number shares. */
void json_number_of_key(struct slice key, struct bytes *out);

#endif
