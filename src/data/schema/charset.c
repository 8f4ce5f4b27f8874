#include "schema/charset.h"

#include <utf8proc.h>

/* A character has the bit of its general category, and one of the two highest bits. */
#define CATEGORY(name) (UINT32_C(1) << UTF8PROC_CATEGORY_##name)
#define CATEGORIES(first, last) (2 * CATEGORY(last) - CATEGORY(first))
#define PICTOGRAPHIC (UINT32_C(1) << 30)
#define NOT_PICTOGRAPHIC (UINT32_C(1) << 31)

static const struct {
  const char *abbreviation, *name;
  uint32_t bits;
} categories[] = {
    {"L", "Letter", CATEGORIES(LU, LO)},
    {"LC", "Cased_Letter", CATEGORIES(LU, LT)},
    {"Lu", "Uppercase_Letter", CATEGORY(LU)},
    {"Ll", "Lowercase_Letter", CATEGORY(LL)},
    {"Lt", "Titlecase_Letter", CATEGORY(LT)},
    {"Lm", "Modifier_Letter", CATEGORY(LM)},
    {"Lo", "Other_Letter", CATEGORY(LO)},
    {"M", "Mark", CATEGORIES(MN, ME)},
    {"Mn", "Nonspacing_Mark", CATEGORY(MN)},
    {"Mc", "Spacing_Mark", CATEGORY(MC)},
    {"Me", "Enclosing_Mark", CATEGORY(ME)},
    {"N", "Number", CATEGORIES(ND, NO)},
    {"Nd", "Decimal_Number", CATEGORY(ND)},
    {"Nl", "Letter_Number", CATEGORY(NL)},
    {"No", "Other_Number", CATEGORY(NO)},
    {"P", "Punctuation", CATEGORIES(PC, PO)},
    {"Pc", "Connector_Punctuation", CATEGORY(PC)},
    {"Pd", "Dash_Punctuation", CATEGORY(PD)},
    {"Ps", "Open_Punctuation", CATEGORY(PS)},
    {"Pe", "Close_Punctuation", CATEGORY(PE)},
    {"Pi", "Initial_Punctuation", CATEGORY(PI)},
    {"Pf", "Final_Punctuation", CATEGORY(PF)},
    {"Po", "Other_Punctuation", CATEGORY(PO)},
    {"S", "Symbol", CATEGORIES(SM, SO)},
    {"Sm", "Math_Symbol", CATEGORY(SM)},
    {"Sc", "Currency_Symbol", CATEGORY(SC)},
    {"Sk", "Modifier_Symbol", CATEGORY(SK)},
    {"So", "Other_Symbol", CATEGORY(SO)},
    {"Z", "Separator", CATEGORIES(ZS, ZP)},
    {"Zs", "Space_Separator", CATEGORY(ZS)},
    {"Zl", "Line_Separator", CATEGORY(ZL)},
    {"Zp", "Paragraph_Separator", CATEGORY(ZP)},
    {"C", "Other", CATEGORIES(CC, CO) | CATEGORY(CN)},
    {"Cc", "Control", CATEGORY(CC)},
    {"Cf", "Format", CATEGORY(CF)},
    {"Cs", "Surrogate", CATEGORY(CS)},
    {"Co", "Private_Use", CATEGORY(CO)},
    {"Cn", "Unassigned", CATEGORY(CN)},
};

/* Each list is sorted, and ends with a range whose last character is 0. */
static const struct range digits[] = {{'0', '9'}, {0}};
static const struct range word[] = {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}, {0}};
static const struct range line_ends[] = {{'\n', '\n'}, {'\r', '\r'}, {0x2028, 0x2029}, {0}};
static const struct range ascii[] = {{0, ASCII_END - 1}, {0}};
static const struct range regional_indicators[] = {{0x1f1e6, 0x1f1ff}, {0}};
static const struct range spaces[] = {{'\t', '\r'},
                                      {' ', ' '},
                                      {0xa0, 0xa0},
                                      {0x1680, 0x1680},
                                      {0x2000, 0x200a},
                                      {0x2028, 0x2029},
                                      {0x202f, 0x202f},
                                      {0x205f, 0x205f},
                                      {0x3000, 0x3000},
                                      {0xfeff, 0xfeff},
                                      {0}};
static const struct range emoji_components[] = {{'#', '#'},
                                                {'*', '*'},
                                                {'0', '9'},
                                                {0x200d, 0x200d},
                                                {0x20e3, 0x20e3},
                                                {0xfe0f, 0xfe0f},
                                                {0x1f1e6, 0x1f1ff},
                                                {0x1f3fb, 0x1f3ff},
                                                {0x1f9b0, 0x1f9b3},
                                                {0xe0020, 0xe007f},
                                                {0}};

uint32_t character_properties(uint32_t point) {
  const utf8proc_property_t *property = utf8proc_get_property((utf8proc_int32_t)point);
  /* Unicode reserves the free places of these blocks for emoji, so those newer than our tables count too. */
  const bool is_reserved = property->category == UTF8PROC_CATEGORY_CN &&
                           ((point >= 0x1f000 && point <= 0x1faff) || (point >= 0x1fc00 && point <= 0x1fffd));
  const bool is_pictographic =
      is_reserved || property->boundclass == UTF8PROC_BOUNDCLASS_EXTENDED_PICTOGRAPHIC;
  return UINT32_C(1) << property->category | (is_pictographic ? PICTOGRAPHIC : NOT_PICTOGRAPHIC);
}

bool charset_search(const struct charsets *all, const struct charset *set, uint32_t point,
                    uint32_t properties) {
  if ((set->properties & properties) != 0) return !set->is_negated;
  const uint32_t end = set->first_range + set->n_ranges;
  const size_t at = FIRST_WHERE(i, set->first_range, end, all->ranges.at[i].last >= point);
  return (at < end && all->ranges.at[at].first <= point) != set->is_negated;
}

/* ---- Building ---- */

static struct charset *current(struct charsets *all) {
  return &all->sets.at[all->sets.n - 1];
}

void charset_begin(struct charsets *all) {
  *ARRAY_PUSH(all->sets) = (struct charset){.first_range = all->ranges.n};
}

void charset_add_range(struct charsets *all, uint32_t first, uint32_t last) {
  for (; first <= last && first < ASCII_END; first++)
    current(all)->ascii[first / 64] |= UINT64_C(1) << first % 64;
  if (first <= last) *ARRAY_PUSH(all->ranges) = (struct range){first, last};
}

static void add_list(struct charsets *all, const struct range *list, bool is_negated) {
  uint32_t gap = 0;
  for (; list->last != 0; list++) {
    if (!is_negated)
      charset_add_range(all, list->first, list->last);
    else if (list->first > gap)
      charset_add_range(all, gap, list->first - 1);
    gap = list->last + 1;
  }
  if (is_negated) charset_add_range(all, gap, CODE_POINT_MAX);
}

void charset_add_class(struct charsets *all, char letter) {
  const struct range *list = line_ends;
  if (letter == 'd' || letter == 'D') list = digits;
  if (letter == 's' || letter == 'S') list = spaces;
  if (letter == 'w' || letter == 'W') list = word;
  /* A capital letter negates its class, and a dot matches everything but the line ends. */
  const bool is_negated = letter == '.' || (letter >= 'A' && letter <= 'Z');
  add_list(all, list, is_negated);
}

bool charset_add_property(struct charsets *all, struct slice name, bool is_negated) {
  const struct range *list = NULL;
  if (slice_is(name, "ASCII")) list = ascii;
  if (slice_is(name, "Emoji_Component")) list = emoji_components;
  if (slice_is(name, "Regional_Indicator")) list = regional_indicators;
  if (list != NULL) {
    add_list(all, list, is_negated);
    return true;
  }
  if (slice_is(name, "Extended_Pictographic")) {
    current(all)->properties |= is_negated ? NOT_PICTOGRAPHIC : PICTOGRAPHIC;
    return true;
  }
  /* Only general categories remain. \p{gc=L} is a longer way to write \p{L}. */
  const char *equals = memchr(name.at, '=', name.n);
  if (equals != NULL) {
    const struct slice key = {name.at, (size_t)(equals - name.at)};
    if (!slice_is(key, "gc") && !slice_is(key, "General_Category")) return false;
    name = (struct slice){equals + 1, name.n - key.n - 1};
  }
  for (size_t i = 0; i < sizeof categories / sizeof categories[0]; i++) {
    if (!slice_is(name, categories[i].abbreviation) && !slice_is(name, categories[i].name)) continue;
    /* Each character has exactly one category from CN to CO, so the negation is all the others. */
    current(all)->properties |= is_negated ? CATEGORIES(CN, CO) & ~categories[i].bits : categories[i].bits;
    return true;
  }
  return false;
}

static int compare_ranges(const void *a, const void *b) {
  return (int)((const struct range *)a)->first - (int)((const struct range *)b)->first;
}

uint32_t charset_end(struct charsets *all, bool is_negated) {
  struct charset *set = current(all);
  const uint32_t added = all->ranges.n - set->first_range;
  if (added > 0) {
    /* charset_search() needs sorted ranges that do not overlap. */
    struct range *ranges = all->ranges.at + set->first_range, *last = ranges;
    qsort(ranges, added, sizeof *ranges, compare_ranges);
    for (uint32_t i = 1; i < added; i++) {
      if (ranges[i].first > last->last)
        *++last = ranges[i];
      else if (ranges[i].last > last->last)
        last->last = ranges[i].last;
    }
    set->n_ranges = (uint32_t)(last - ranges) + 1;
    all->ranges.n = set->first_range + set->n_ranges;
  }
  for (uint32_t point = 0; set->properties != 0 && point < ASCII_END; point++)
    if ((character_properties(point) & set->properties) != 0) charset_add_range(all, point, point);
  set->is_negated = is_negated;
  if (is_negated) {
    set->ascii[0] = ~set->ascii[0];
    set->ascii[1] = ~set->ascii[1];
  }
  return all->sets.n - 1;
}
