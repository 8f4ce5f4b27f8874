#include "filter/bound.h"

#include <assert.h>

#include "base/calendar.h"
#include "filter/instants.h"

static struct slice text_of_bound(const struct condition *c) {
  return slice_of_bytes(&c->operands[0].text);
}

static bool is_upper(enum query_operator op) {
  return op == OPERATOR_LT || op == OPERATOR_LTE;
}

/* Returns false if the text does not begin with a day. Otherwise sets the first second of that day in UTC. */
static bool read_first_day(struct slice text, int64_t *seconds) {
  char midnight[] = "YYYY-MM-DDT00";
  if (text.n < ISO_DAY_BYTES) return false;
  memcpy(midnight, text.at, ISO_DAY_BYTES);
  const struct iso_time time = iso_time_read(slice_of(midnight), false);
  *seconds = time.seconds;
  return time.kind == ISO_LOCAL;
}

void condition_read_bound(struct condition *c) {
  assert(condition_is_comparison(c));
  const struct operand *o = &c->operands[0];
  c->bound = (struct bound){0};
  if (!o->is_text) return;

  c->bound.time = iso_time_read(text_of_bound(c), !o->is_quoted);
  const enum iso_kind kind = c->bound.time.kind;
  if (kind == ISO_DAY) read_first_day(text_of_bound(c), &c->bound.time.seconds);
  /* A period sorts just before its first moment, so its bytes serve lt and gte. */
  c->bound.covers_period =
      kind >= ISO_YEAR && kind <= ISO_DAY && (c->op == OPERATOR_LTE || c->op == OPERATOR_GT);
  if (o->type == JSON_NUMBER)
    c->bound.rule = BOUND_VALUE;
  else if (kind == ISO_ZONED)
    c->bound.rule = BOUND_INSTANT;
  else if (c->bound.covers_period)
    c->bound.rule = BOUND_PERIOD;
}

/* ---- One string ---- */

/* Returns the meaning of a JSON string, as far as these rules read it. It may be in `decoded`. */
static struct slice beginning_of(struct slice string, struct bytes *decoded) {
  _Static_assert((int)ISO_ZONED_BYTES_MAX < (int)FILTER_NUMBER_BYTES_MAX,
                 "a cut string is no time with a zone");
  struct slice inner = {string.at + 1, string.n - 2};
  const struct slice plain = {inner.at, (size_t)smaller_of(inner.n, FILTER_NUMBER_BYTES_MAX + 1)};
  if (memchr(plain.at, '\\', plain.n) == NULL) return plain;
  json_decode_step(&inner, FILTER_NUMBER_BYTES_MAX + 1, decoded);
  return slice_of_bytes(decoded);
}

static size_t count_digits(const char *at, const char *end) {
  size_t n = 0;
  while (at + n < end && at[n] >= '0' && at[n] <= '9') n++;
  return n;
}

/* Compares a text of only a sign, digits and a point with a JSON number. Returns false for any other text. */
static bool compare_by_value(struct slice text, struct slice number, int *difference) {
  if (text.n == 0 || text.n > FILTER_NUMBER_BYTES_MAX) return false;
  const char *at = text.at, *end = text.at + text.n;
  const bool is_negative = *at == '-';
  if (is_negative || *at == '+') at++;
  struct slice whole = {at, count_digits(at, end)};
  at += whole.n;
  if (at < end && *at == '.') at++;
  const struct slice fraction = {at, count_digits(at, end)};
  if (at + fraction.n != end || whole.n + fraction.n == 0) return false;

  /* JSON has no plus, no leading zeros, and digits on both sides of its point. */
  char json[FILTER_NUMBER_BYTES_MAX + sizeof "0.0"];
  char *to = json;
  while (whole.n > 0 && whole.at[0] == '0') whole = (struct slice){whole.at + 1, whole.n - 1};
  if (whole.n == 0) whole = slice_of("0");
  if (is_negative) *to++ = '-';
  to = mempcpy(to, whole.at, whole.n);
  if (fraction.n > 0) *to++ = '.';
  to = mempcpy(to, fraction.at, fraction.n);
  *difference = json_numbers_compare((struct slice){json, (size_t)(to - json)}, number);
  return true;
}

static bool begins_with(struct slice text, struct slice prefix) {
  return text.n >= prefix.n && memcmp(text.at, prefix.at, prefix.n) == 0;
}

/* Returns true if the text is no time, or one in the bound's own form. Its bytes then decide. */
static bool has_layout_of_bound(const struct condition *c, struct slice text) {
  return c->bound.time.form < FORM_OFFSET_0 && text.n == c->operands[0].text.n &&
         text.at[ISO_DAY_BYTES] == 'T' && text.at[text.n - 1] == 'Z';
}

/* Returns false if the text cannot be compared with the bound. */
static bool compare_text(const struct condition *c, struct slice text, int *difference) {
  const struct bound *bound = &c->bound;
  if (bound->rule == BOUND_VALUE) {
    if (compare_by_value(text, c->operands[0].scalar, difference)) return true;
    if (bound->time.kind != ISO_YEAR) return false;
  }
  *difference = slice_compare(text, text_of_bound(c));
  if (bound->rule == BOUND_INSTANT && has_layout_of_bound(c, text)) return true;

  const struct iso_time time = iso_time_read(text, false);
  if (bound->rule == BOUND_INSTANT && time.kind == ISO_ZONED)
    *difference = iso_time_compare(&time, &bound->time);
  if (bound->covers_period && iso_time_is_date(&time) && begins_with(text, text_of_bound(c))) *difference = 0;
  return bound->rule != BOUND_VALUE || iso_time_is_date(&time);
}

bool bound_is_met(const struct condition *c, struct slice string) {
  assert(c->bound.rule != BOUND_BYTES);
  struct bytes decoded = {0};
  int difference;
  const bool is_met =
      compare_text(c, beginning_of(string, &decoded), &difference) && comparison_holds(c->op, difference);
  if (decoded.data != NULL) bytes_close(&decoded);
  return is_met;
}

/* Two times compare by their bytes if one has no zone. That may disregard the other one's offset, the hours
 * behind a space, or zeros at the end. */
static bool differs_in_utc(const struct condition *c, struct slice text, const struct iso_time *time) {
  const bool compares_bytes =
      time->kind == ISO_LOCAL || (time->kind == ISO_ZONED && c->bound.time.kind == ISO_LOCAL);
  return compares_bytes && comparison_holds(c->op, slice_compare(text, text_of_bound(c))) !=
                               comparison_holds(c->op, iso_time_compare(time, &c->bound.time));
}

/* A year alone sorts among the dates, and so does a key such as 2026-03-01-b. */
static bool begins_like_date(struct slice text) {
  const struct slice month = {text.at, (size_t)smaller_of(text.n, ISO_MONTH_BYTES)};
  return iso_time_read(month, false).kind != ISO_NONE;
}

/* Returns true if the text begins with the bound's day in UTC, or with the day before or after it. No offset
 * could move any other time past the bound. */
static bool begins_near_bound(const struct condition *c, struct slice text) {
  int64_t start;
  if (!read_first_day(text, &start)) return false;
  const int64_t distance = c->bound.time.seconds - start;
  return distance >= -CALENDAR_DAY_S && distance < 2 * (int64_t)CALENDAR_DAY_S;
}

/* Returns true if the range lets the text's document match, though a sort puts it beyond the bound. A change
 * up to the last value of a page would then take a document that the page lacks. */
static bool sorts_beyond_bound(const struct condition *c, struct slice text, const struct iso_time *time) {
  /* Two times with zones sort as they compare, apart from the spellings of one instant. */
  if (time->kind == ISO_ZONED && c->bound.time.kind == ISO_ZONED) return false;
  int in_range;
  if (!compare_text(c, text, &in_range) || comparison_holds(c->op, in_range) == c->excludes) return false;

  struct value_key value, bound;
  if (!value_key_of_instant(&value, text, time)) value_key_of_text(&value, text);
  if (!value_key_of_instant(&bound, text_of_bound(c), &c->bound.time))
    value_key_of_text(&bound, text_of_bound(c));
  return comparison_holds(c->op, slice_compare(value_key_slice(&value), value_key_slice(&bound))) ==
         c->excludes;
}

static enum ambiguity ambiguity_of_text(const struct condition *c, struct slice text) {
  const struct slice bound = text_of_bound(c);
  int by_value;
  if ((c->ambiguities & AMBIGUITY_NUMBER) != 0 && compare_by_value(text, json_trim(bound), &by_value)) {
    const bool differs =
        comparison_holds(c->op, by_value) != comparison_holds(c->op, slice_compare(text, bound));
    return differs ? AMBIGUITY_NUMBER : 0;
  }

  const struct iso_time time = iso_time_read(text, false);
  const bool is_unknown = time.kind == ISO_NONE || time.kind == ISO_OTHER;
  if (is_unknown && (c->ambiguities & AMBIGUITY_TIME_FORM) != 0 && begins_near_bound(c, text))
    return AMBIGUITY_TIME_FORM;
  if ((c->ambiguities & AMBIGUITY_ID_ORDER) != 0 && time.kind == ISO_ZONED &&
      comparison_holds(c->op, slice_compare(text, bound)) !=
          comparison_holds(c->op, iso_time_compare(&time, &c->bound.time)))
    return AMBIGUITY_ID_ORDER;
  /* A bound is either a period or a time, so it has at most one of these marks. */
  const enum ambiguity of_order = c->ambiguities & (AMBIGUITY_PERIOD | AMBIGUITY_ZONE);
  if (of_order != 0 && sorts_beyond_bound(c, text, &time)) return of_order;
  if (!iso_time_is_date(&time)) {
    if ((c->ambiguities & AMBIGUITY_NO_DATE) == 0 || begins_like_date(text)) return 0;
    /* A value such as "never" does no harm where the range spares it. */
    return comparison_holds(c->op, slice_compare(text, bound)) != c->excludes ? AMBIGUITY_NO_DATE : 0;
  }
  if ((c->ambiguities & AMBIGUITY_NO_TIME) != 0) return AMBIGUITY_NO_TIME;
  return (c->ambiguities & AMBIGUITY_ZONE) != 0 && differs_in_utc(c, text, &time) ? AMBIGUITY_ZONE : 0;
}

enum ambiguity bound_find_ambiguity(const struct condition *c, struct slice string) {
  struct bytes decoded = {0};
  const enum ambiguity ambiguity = ambiguity_of_text(c, beginning_of(string, &decoded));
  if (decoded.data != NULL) bytes_close(&decoded);
  return ambiguity;
}

/* ---- Ranges of strings ---- */

static const struct text_range ALL_TEXTS = {true, {{"", 0}, CUT_BEFORE}, {{"", 0}, CUT_AFTER_PREFIX}};
static const struct text_range NUMBER_TEXTS = {true, {{"+", 1}, CUT_BEFORE}, {{"9", 1}, CUT_AFTER_PREFIX}};

/* Writes a time in such a form, with its NUL. Returns false if its year has no four digits. */
static bool write_time(int64_t seconds, const char *form, char *text) {
  memcpy(text, form, strlen(form) + 1);
  return iso_time_fill(seconds, text);
}

bool bound_write_utc_second(const struct condition *c, char *text) {
  assert(c->bound.rule == BOUND_INSTANT);
  if (c->bound.time.form >= FORM_ZONED) return write_time(c->bound.time.seconds, "YYYY-MM-DDThh:mm:ss", text);
  memcpy(text, c->operands[0].text.data, ISO_SECOND_BYTES);
  return true;
}

/* The strings of `all` on the operator's side of the cut meet it. */
static void divide_at(const struct condition *c, struct text_range all, struct text_cut cut,
                      struct text_division *d) {
  d->sure = all;
  *(is_upper(c->op) ? &d->sure.to : &d->sure.from) = cut;
}

/* Leaves the strings open that begin with `first`, with `last`, or with a text between them. */
static void divide_around(const struct condition *c, struct text_range all, struct slice first,
                          struct slice last, struct text_division *d) {
  d->open = (struct text_range){true, {first, CUT_BEFORE}, {last, CUT_AFTER_PREFIX}};
  divide_at(c, all, is_upper(c->op) ? d->open.from : d->open.to, d);
}

static struct text_cut cut_of_operator(enum query_operator op, struct slice text) {
  return (struct text_cut){text, op == OPERATOR_LT || op == OPERATOR_GTE ? CUT_BEFORE : CUT_AFTER};
}

/* All times have this form, so the bound in the same form divides them by its bytes. d->texts[0] has its
 * second. */
static void divide_in_form(const struct condition *c, unsigned form, struct text_division *d) {
  const struct slice fraction = c->bound.time.fraction;
  const size_t digits_n = form < FORM_OFFSET_0 ? form - FORM_Z : form - FORM_OFFSET_0;
  char *to = d->texts[0] + ISO_SECOND_BYTES;
  if (digits_n > 0) *to++ = '.';
  for (size_t i = 0; i < digits_n; i++) *to++ = (char)(i < fraction.n ? fraction.at[i] : '0');
  to = stpcpy(to, form < FORM_OFFSET_0 ? "Z" : "+00:00");

  /* A bound with more digits lies between two times of the form, just after this one. */
  struct text_cut cut = cut_of_operator(c->op, (struct slice){d->texts[0], (size_t)(to - d->texts[0])});
  for (size_t i = digits_n; i < fraction.n; i++)
    if (fraction.at[i] != '0') cut.side = CUT_AFTER;
  divide_at(c, ALL_TEXTS, cut, d);
}

/* No offset reaches a whole day. So the bound's own text is among the days that this leaves open. */
static void divide_around_days(const struct condition *c, struct text_division *d) {
  const int64_t seconds = c->bound.time.seconds;
  const bool has_first = write_time(seconds - CALENDAR_DAY_S, "YYYY-MM-DD", d->texts[0]);
  const bool has_last = write_time(seconds + CALENDAR_DAY_S, "YYYY-MM-DD", d->texts[1]);
  divide_around(c, ALL_TEXTS, slice_of(has_first ? d->texts[0] : "0000"),
                slice_of(has_last ? d->texts[1] : "9999"), d);
}

static void divide_instants(const struct condition *c, uint32_t forms, struct text_division *d) {
  forms &= ~(UINT32_C(1) << FORM_WORD); /* these lie outside of all times */
  /* Ids must also be compared by their text, which the bound's offset may put on another day. */
  if ((c->ambiguities & AMBIGUITY_ID_ORDER) != 0) forms |= UINT32_C(1) << FORM_ZONED;
  if ((forms & ~(uint32_t)FORMS_UTC) != 0 || !bound_write_utc_second(c, d->texts[0])) {
    divide_around_days(c, d);
    return;
  }

  /* Times in UTC whose fractions differ in length are out of order only within their second. */
  const struct slice second = {d->texts[0], ISO_SECOND_BYTES};
  if ((forms & (forms - 1)) == 0)
    divide_in_form(c, (unsigned)__builtin_ctz(forms), d);
  else
    divide_around(c, ALL_TEXTS, second, second, d);
}

/* Leaves each string open that would let its document match, since it may be no date. */
static void open_matches(const struct condition *c, struct text_division *d) {
  const struct text_range last = d->open.exists ? d->open : d->sure;
  d->open = ALL_TEXTS;
  d->sure.exists = false;
  if (c->excludes) return;
  if (is_upper(c->op))
    d->open.to = last.to;
  else
    d->open.from = last.from;
}

void bound_divide_texts(const struct condition *c, uint32_t forms, struct text_division *d) {
  const struct bound *bound = &c->bound;
  const struct slice text = text_of_bound(c);
  const bool is_by_value = bound->rule == BOUND_VALUE, has_dates = (forms & FORMS_ISO) != 0;
  const bool has_others = (forms >> FORM_NO_TIME & 1) != 0;
  const bool refuses_dates = has_dates && (c->ambiguities & AMBIGUITY_NO_TIME) != 0;
  d->sure.exists = d->open.exists = false;
  if (!c->operands[0].is_text) return;

  /* Numbers in strings have no order of bytes. Without them, only a year can match any string. */
  if (is_by_value && (has_others || refuses_dates)) {
    d->open = NUMBER_TEXTS;
    return;
  }
  if (is_by_value && (bound->time.kind != ISO_YEAR || !has_dates)) return;
  const struct text_range all = is_by_value ? NUMBER_TEXTS : ALL_TEXTS;

  const bool may_have_unknown_times = has_others || (forms >> FORM_UNZONED & 1) != 0;
  const bool is_by_instant = bound->rule == BOUND_INSTANT && (forms & FORMS_ZONED) != 0;
  const bool is_by_period = bound->covers_period && has_dates;
  const bool may_lack_zone = has_dates && (c->ambiguities & AMBIGUITY_ZONE) != 0;
  if ((may_have_unknown_times && (c->ambiguities & AMBIGUITY_TIME_FORM) != 0) ||
      (may_lack_zone && !is_by_instant && !is_by_period)) {
    divide_around_days(c, d);
  } else if (is_by_instant) {
    divide_instants(c, forms, d);
  } else if (is_by_period) {
    /* Only dates are within the period. A text such as 2026-03-01-b merely begins like it. */
    if (has_others || (c->ambiguities & AMBIGUITY_PERIOD) != 0)
      divide_around(c, all, text, text, d);
    else
      divide_at(c, all, (struct text_cut){text, CUT_AFTER_PREFIX}, d);
  } else {
    divide_at(c, all, cut_of_operator(c->op, text), d);
  }
  /* An offset may move a time across the edge of a period. */
  const bool may_cross_period = (c->ambiguities & AMBIGUITY_PERIOD) != 0 && (forms >> FORM_ZONED & 1) != 0;
  const bool may_be_no_date =
      (c->ambiguities & AMBIGUITY_NO_DATE) != 0 && (forms & ~(uint32_t)FORMS_ISO) != 0;
  if (may_cross_period || may_be_no_date) open_matches(c, d);

  /* A date or a number may be ambiguous wherever the bound is. One open range then has them and all matches.
   */
  if (refuses_dates || (has_others && (c->ambiguities & AMBIGUITY_NUMBER) != 0)) {
    const uint8_t first = text.n > 0 ? (uint8_t)text.at[0] : 0;
    d->open = ALL_TEXTS;
    d->sure.exists = false;
    if (is_upper(c->op))
      d->open.to = first > '9' ? cut_of_operator(c->op, text) : NUMBER_TEXTS.to;
    else
      d->open.from = first < '+' ? cut_of_operator(c->op, text) : NUMBER_TEXTS.from;
  }
}
