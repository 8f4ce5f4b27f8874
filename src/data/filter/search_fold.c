/* Folds a text for a search, so that case, accents and the spellings of a character do not matter. */
#include "filter/caseless.h"
#include "filter/internal.h"

#include <utf8proc.h>

/* Returns the common spelling of a character that Unicode does not decompose, and that keyboards type in
 * several ways; NULL: there is none. */
static const char *plain_spelling(utf8proc_int32_t character) {
  switch (character) {
  case 0xe6: /* ae */
    return "ae";
  case 0xf0: /* eth */
  case 0x111:
    return "d";
  case 0xf8:
    return "o";
  case 0x127:
    return "h";
  case 0x131: /* without its dot */
    return "i";
  case 0x142:
    return "l";
  case 0x153: /* oe */
    return "oe";
  case 0x167:
    return "t";
  case 0x2bb: /* apostrophes and single quotes */
  case 0x2bc:
  case 0x2018:
  case 0x2019:
  case 0x201a:
  case 0x2032:
    return "'";
  case 0x201c: /* double quotes */
  case 0x201d:
  case 0x201e:
    return "\"";
  case 0x2010: /* hyphen, dashes and minus */
  case 0x2012:
  case 0x2013:
  case 0x2014:
  case 0x2212:
    return "-";
  case 0x640: /* tatweel only stretches an Arabic word */
    return "";
  case 0x649: /* alef maksura and Persian yeh: Arabic yeh */
  case 0x6cc:
    return "\xd9\x8a";
  case 0x6a9: /* Persian kaf: Arabic kaf */
    return "\xd9\x83";
  default:
    return NULL;
  }
}

/* True for accents, points and vowel signs that may be left out, and not for marks that make another letter,
 * as in Japanese and Hindi. The numbers are Unicode's canonical combining classes. */
static bool is_accent(utf8proc_propval_t class) {
  return (class >= 10 && class <= 36) || class >= 200;
}

/* Appends a character. A mark or a part of a Hangul syllable joins the character before it, where Unicode has
 * one character for both. So a letter is the same however it was written, and differs from the letter without
 * the mark. */
static void append_composed(utf8proc_int32_t character, bool may_join, struct bytes *out) {
  if (may_join && out->n > 0) {
    size_t last = out->n - 1;
    while (last > 0 && (out->data[last] & 0xc0) == 0x80) last--;
    utf8proc_int32_t pair[] = {0, character};
    if (utf8proc_iterate(out->data + last, (utf8proc_ssize_t)(out->n - last), &pair[0]) > 0 &&
        utf8proc_normalize_utf32(pair, 2, UTF8PROC_COMPOSE | UTF8PROC_STABLE) == 1) {
      out->n = last;
      character = pair[0];
    }
  }
  out->n += (size_t)utf8proc_encode_char(character, bytes_reserve(out, CHARACTER_BYTES_MAX));
}

/* True for Hangul syllables, which would only be composed again, and for Hangul letters and kana marks that
 * stand alone, which must not join their neighbours. */
static bool stays_whole(utf8proc_int32_t c) {
  return (c >= 0xac00 && c <= 0xd7a3) || (c >= 0x3131 && c <= 0x318e) || (c >= 0xffa0 && c <= 0xffdc) ||
         c == 0x309b || c == 0x309c;
}

/* The range has the vowels and the final consonants. */
static bool continues_hangul_syllable(utf8proc_int32_t character) {
  return character >= 0x1161 && character <= 0x11c2;
}

static void fold_character(utf8proc_int32_t character, struct bytes *out) {
  enum { PARTS_MAX = 18 }; /* of the longest decomposition */
  utf8proc_int32_t parts[PARTS_MAX];
  int boundary = 0;
  if (character == 0xb4) character = '\''; /* the acute accent is typed for it, and decomposes to a space */
  if (stays_whole(character)) {
    append_composed(character, false, out);
    return;
  }
  const utf8proc_ssize_t n = utf8proc_decompose_char(
      character, parts, PARTS_MAX, UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE,
      &boundary);
  if (n < 0 || n > PARTS_MAX) {
    append_composed(character, false, out);
    return;
  }
  for (utf8proc_ssize_t i = 0; i < n; i++) {
    const char *plain = plain_spelling(parts[i]);
    const utf8proc_propval_t class = utf8proc_get_property(parts[i])->combining_class;
    if (plain != NULL)
      bytes_append_string(out, plain);
    else if (parts[i] >= 0x660 && parts[i] <= 0x6f9 && utf8proc_category(parts[i]) == UTF8PROC_CATEGORY_ND)
      append_composed('0' + parts[i] % 16, false, out); /* Arabic and Persian digits look alike */
    else if (!is_accent(class))
      append_composed(parts[i], class != 0 || continues_hangul_syllable(parts[i]), out);
  }
}

/* Returns the length of the character at `at` if folding leaves it as it is, or else 0. Asking Unicode's
 * tables takes ten times as long, so this knows the letters that fill most texts of four scripts. */
static size_t count_unchanged_bytes(const uint8_t *at, const uint8_t *end) {
  if (end - at < 2 || (at[1] & 0xc0) != 0x80) return 0;
  if ((at[0] & 0xe0) == 0xc0) {
    const unsigned c = (at[0] & 0x1fU) << 6 | (at[1] & 0x3fU);
    const bool is_small_greek = c >= 0x3b1 && c <= 0x3c9 && c != 0x3c2;    /* but not the final sigma */
    const bool is_small_cyrillic = c >= 0x430 && c <= 0x44f && c != 0x439; /* but not the short i */
    const bool is_hebrew = c >= 0x5d0 && c <= 0x5ea;
    return is_small_greek || is_small_cyrillic || is_hebrew ? 2 : 0;
  }
  const bool is_chinese = at[0] >= 0xe5 && at[0] <= 0xe9; /* U+5000 to U+9FFF */
  return is_chinese && end - at >= 3 && (at[2] & 0xc0) == 0x80 ? 3 : 0;
}

/* Lowercases ASCII, and passes the characters that stay. Returns the place of the first other one, or `end`.
 * Counts the characters that are not ASCII. */
static uint8_t *fold_in_place(uint8_t *at, const uint8_t *end, size_t *others) {
  while (at < end) {
    if (*at < 0x80) {
      if (*at >= 'A' && *at <= 'Z') *at |= 0x20;
      at++;
      continue;
    }
    const size_t n = count_unchanged_bytes(at, end);
    if (n == 0) break;
    at += n;
    ++*others;
  }
  return at;
}

size_t search_fold(struct bytes *text, size_t from) {
  size_t others = 0;
  if (text->n == from) return 0;
  from += case_fold_leading_ascii(text->data + from, text->n - from);
  from = (size_t)(fold_in_place(text->data + from, text->data + text->n, &others) - text->data);
  if (text->n == from) return others;

  /* The next character may change its length, so the rest is read from a copy. */
  struct bytes rest = {0};
  bytes_append(&rest, text->data + from, text->n - from);
  text->n = from;
  for (uint8_t *at = rest.data, *end = rest.data + rest.n; at < end;) {
    utf8proc_int32_t character;
    const utf8proc_ssize_t n = utf8proc_iterate(at, end - at, &character);
    if (n > 0) fold_character(character, text);
    others++;

    uint8_t *run = at + (n > 0 ? n : 1);
    at = fold_in_place(run, end, &others);
    bytes_append(text, run, (size_t)(at - run));
  }
  bytes_close(&rest);
  return others;
}

size_t text_space_bytes(struct slice text) {
  utf8proc_int32_t character;
  const utf8proc_ssize_t n = utf8proc_iterate((const uint8_t *)text.at, (utf8proc_ssize_t)text.n, &character);
  if (n <= 0) return 0;
  const utf8proc_category_t category = utf8proc_category(character);
  const bool is_space = category == UTF8PROC_CATEGORY_ZS || category == UTF8PROC_CATEGORY_ZL ||
                        category == UTF8PROC_CATEGORY_ZP || category == UTF8PROC_CATEGORY_CC;
  return is_space ? (size_t)n : 0;
}
