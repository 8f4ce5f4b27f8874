/* Keeps an import from doubling a document whose key or id a spreadsheet has changed.
 *
 * A key has two forms here. Its *text* has no type: 417 and "417" have the same. Its *bare text* also lacks
 * all that a spreadsheet, an export or a copy from a web page may add or drop. Keys are *near* if only their
 * bare texts are equal, if the row has the stored integer with all but 15 digits set to zero, or if it has
 * the stored key in a spreadsheet's scientific notation, or as its date, time or boolean (converted_keys.h).
 *
 *     a stored key has the row's text    the row gets that key's type, and so finds its document
 *     a stored key is near               the row is refused, and the reason names both keys
 *
 * If another row has that stored key exactly, the file tells the two apart on purpose, as with 1 and 01. Then
 * the row is refused only for a difference that nobody sees.
 *
 * The file's keys are kept as hashes. Of the stored keys, only one near key for each of them stays in memory.
 */
#ifndef CORACLE_CSV_NEAR_KEYS_H
#define CORACLE_CSV_NEAR_KEYS_H

#include "csv/comparison.h"

/* ---- bare_keys.c ---- */

struct csv_bare_key {
  struct slice text;             /* a number is spelled as in JSON */
  bool is_padded;                /* the key has spaces around it, or an apostrophe */
  bool is_normalised;            /* it has invisible characters, or another Unicode form of some */
  bool has_plus;                 /* in front of a digit */
  bool is_formula;               /* it is written as ="00417" */
  size_t scientific_digits_n;    /* 3 for 1.20E+04; 0 for a key in any other notation */
  size_t apostrophes_n, zeros_n; /* in front of it */
};

/* Appends the bare text, and points to it. 1.500 becomes 1500 with `prefers_thousands`, and otherwise 1.5. */
struct csv_bare_key csv_bare_key(struct slice key, bool prefers_thousands, struct bytes *out);
/* Rewrites the bare text at the end of the buffer, from `begin` on, in scientific notation with that many
 * digits. It does so only where a spreadsheet would: for a text such as 12E3, and for a long integer. */
void csv_make_scientific(struct bytes *text, size_t begin, size_t digits_n);

/* ---- near_keys.c ---- */

/* The caller sets the fields up to `seed`, and zeroes the rest. */
struct near_keys {
  size_t columns[CSV_KEY_FIELDS_MAX]; /* the index of each field's column */
  size_t fields_n;
  bool ignores_case;
  bool refuses_near; /* otherwise only equal texts count */
  uint8_t seed[JSON_SEED_BYTES];

  struct hash_table forms;     /* the texts and bare texts of the file's keys */
  uint64_t unmatched_n;        /* texts of the file that no stored key has had so far */
  uint64_t hash;               /* of the text of the latest row's or stored key; 0: it was incomplete */
  unsigned scientific_lengths; /* has bit n if a row has a key in scientific notation with n digits */
  bool has_converted_key;      /* a row's key may be a spreadsheet's date, time or boolean */
  unsigned matched_kinds[CSV_KEY_FIELDS_MAX]; /* of the stored keys that have such a text */
  struct bytes near;                          /* owned; stored keys, each a JSON array */
  struct bytes refusal;                       /* owned; see csv_refusal() */
  struct bytes own, other, form; /* owned; scratch buffers for a row's texts, a stored key's, and a hash */
};

/* Appends the text of a key's cell. */
void csv_append_key_text(const struct csv *, const struct csv_column *, const struct csv_cell *,
                         struct bytes *out);
/* Sets the texts of the key of csv->row, which live until the next call. Returns false if one is empty. */
bool near_keys_find_texts(struct near_keys *, const struct csv *, struct slice texts[]);

/* Makes room for that many rows at once, so that no step has to move a large table. */
void near_keys_reserve(struct near_keys *, uint64_t rows_n);
/* Remembers the key of csv->row. Returns false if an earlier row had it. */
bool near_keys_add_row(struct near_keys *, const struct csv *);
/* Takes a stored key, after the last row. A value that the document lacks is empty. Returns true if a row has
 * that key. */
bool near_keys_add_stored(struct near_keys *, const struct slice values[]);
/* Sets `refusal` for csv->row, and `key_kind` of its columns. */
void near_keys_judge_row(struct near_keys *, struct csv *);
void near_keys_close(struct near_keys *);

#endif
