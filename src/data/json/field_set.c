/* There are three ways to find a field, and each leaves to the next what it cannot decide. The *search* looks
 * for the bytes of one outermost name. The *pass* reads an object from its beginning, for all names at once.
 * The finder also decodes names.
 *
 * If an outermost field is where the previous object had it, only the text between that field and the nearer
 * end of the object is read. If the fields are many or come early, one pass from the beginning finds them
 * all. */
#include "json/field_set.h"

#include <assert.h>

#include "base/bits.h"
#include "json/blocks.h"
#include "json/scan.h"

void field_set_init(struct field_set *set) {
  set->paths.n = set->names_n = 0;
  set->outermost = 0;
  set->indexes = 0;
  set->selected = 0;
  set->reach = SIZE_MAX;
  set->can_search = true;
  set->pause = 0;
  set->next_pause = 0;
  set->variant = json_skip_best_variant();
}

/* Both quotes of such a name are in one block or in two neighbours, and it can be written without escapes. */
static bool suits_vectors(const struct json_step *step) {
  const char *end = step->name.at + step->name.n;
  return step->name.n > 0 && step->name.n <= BLOCK_BYTES - 2 && scan_unescaped(step->name.at, end) == end;
}

static bool may_follow_string(char c) {
  return scan_is_white(c) || c == ',' || c == ':' || c == ']' || c == '}';
}

static struct field_name *find_or_add_name(struct field_set *set, uint64_t *siblings,
                                           const struct json_step *step) {
  FOR_EACH_BIT (i, *siblings)
    if (slice_equal(set->names[i].name, step->name)) return &set->names[i];
  *siblings |= bit_at(set->names_n);
  if (step->index != SIZE_MAX) set->indexes |= bit_at(set->names_n);
  set->names[set->names_n] = (struct field_name){.name = step->name, .path = SIZE_MAX, .index = step->index};
  return &set->names[set->names_n++];
}

size_t field_set_add(struct field_set *set, const struct json_path *path) {
  for (size_t i = 0; i < set->paths.n; i++)
    if (json_path_equal(&set->paths.paths[i], path)) return i;
  assert(set->paths.n < JSON_PATHS_MAX && path->n > 0);
  uint64_t *siblings = &set->outermost, names = 0;
  for (size_t i = 0; i < path->n; i++) {
    const struct json_step *step = &path->steps[i];
    if (set->names_n == FIELD_SET_NAMES_MAX || !suits_vectors(step)) {
      set->variant = JSON_SKIP_PORTABLE;
      break;
    }
    struct field_name *name = find_or_add_name(set, siblings, step);
    if (i == 0 && may_follow_string(step->name.at[0])) set->can_search = false;
    if (i + 1 == path->n) name->path = set->paths.n;
    names |= bit_at((size_t)(name - set->names));
    siblings = &name->children;
  }
  set->names_of_path[set->paths.n] = names;
  set->selected |= names;
  set->paths.paths[set->paths.n] = *path;
  return set->paths.n++;
}

void field_set_select(struct field_set *set, uint64_t paths) {
  set->selected = 0;
  FOR_EACH_BIT (i, paths & bits_below(set->paths.n)) set->selected |= set->names_of_path[i];
}

/* ---- Names and values ---- */

struct pass {
  struct field_set *set;
  const char *begin, *end; /* of the text */
  const char *last;        /* where its last 64 bytes begin, or a shorter text itself */
  const char *last_block;  /* these bytes, or a padded copy of the shorter text */
  size_t passed_bytes;
  /* The objects and arrays that paths lead into. Each name adds at most one. */
  size_t containers_n;
  struct container {
    const char *at;
    uint64_t wanted;
  } containers[FIELD_SET_NAMES_MAX];
};

/* Compares the bytes behind an opening quote with a name. Only a memcmp() of constant length is inlined, and
 * a call would make the pass save its vectors. The last piece may overlap the one before it. */
FOR_EACH_VARIANT bool is_spelled(const char *at, struct slice name) {
  const size_t n = name.n;
  if (n < 4) return at[0] == name.at[0] && at[n / 2] == name.at[n / 2] && at[n - 1] == name.at[n - 1];
  if (n < 8) return memcmp(at, name.at, 4) == 0 && memcmp(at + n - 4, name.at + n - 4, 4) == 0;
  for (size_t i = 0; i + 8 < n; i += 8)
    if (memcmp(at + i, name.at + i, 8) != 0) return false;
  return memcmp(at + n - 8, name.at + n - 8, 8) == 0;
}

/* Returns a bit for each of the 64 bytes from `at` on that is within the text, and equals `byte`. */
FOR_EACH_VARIANT uint64_t find_bytes(compare_function *compare, const struct pass *p, const char *at,
                                     char byte) {
  if (at < p->last) return compare(at, 0, byte);
  return compare(p->last_block, 0, byte) >> (at - p->last);
}

/* Returns the value behind the closing quote of a name, or NULL if the string is no name. */
FOR_EACH_VARIANT const char *value_behind(const char *quote, const char *end) {
  const char *colon = quote[1] == ':' ? quote + 1 : scan_white(quote + 1, end);
  if (*colon != ':') return NULL;
  return colon[1] > ' ' ? colon + 1 : scan_white(colon + 1, end);
}

/* `closing` is the bracket of the object or array around the value. A loop over the bytes would end where the
 * processor does not expect it. */
FOR_EACH_VARIANT const char *end_of_value(compare_function *compare, struct pass *p, const char *value,
                                          char closing) {
  if (*value == '"') {
    const uint64_t quotes = find_bytes(compare, p, value, '"') & ~bit_at(0);
    if (quotes != 0 && value[lowest_bit(quotes) - 1] != '\\') return value + lowest_bit(quotes) + 1;
  } else if ((*value | CURLY_BIT) != '{') {
    const uint64_t ends = find_bytes(compare, p, value, ',') | find_bytes(compare, p, value, closing);
    if (ends != 0 && value[lowest_bit(ends) - 1] > ' ') return value + lowest_bit(ends);
  }
  const char *end = scan_value(value, p->end);
  p->passed_bytes += (size_t)(end - value);
  return end;
}

FOR_EACH_VARIANT void take_value(compare_function *compare, struct pass *p, const struct field_name *name,
                                 const char *value, char closing) {
  const uint64_t children = name->children & p->set->selected;
  if (children != 0 && (*value | CURLY_BIT) == '{')
    p->containers[p->containers_n++] = (struct container){value, children};
  if (name->path == SIZE_MAX) return;
  const char *end = end_of_value(compare, p, value, closing);
  p->set->finder.found[name->path] = (struct slice){value, (size_t)(end - value)};
}

/* ---- The search ----
 *
 * A quote without a backslash before it opens or closes a string. If the next byte cannot follow a string,
 * the quote opens one. So a name can be recognized anywhere, and only its depth needs more of the text. */

/* Returns the opening quote of a field with this name, if one is among the 64 bytes from `at` on. */
FOR_EACH_VARIANT const char *search_block(compare_function *compare, struct pass *p, const char *at,
                                          struct slice name) {
  assert(at != NULL && (size_t)(p->end - at) > BLOCK_BYTES + name.n);
  p->passed_bytes += BLOCK_BYTES;
  FOR_EACH_BIT (i, compare(at, 0, '"') & compare(at + name.n, 0, name.at[name.n - 1]) &
                       compare(at + name.n + 1, 0, '"')) {
    const char *quote = at + i;
    if (is_spelled(quote + 1, name) && quote[-1] != '\\' && value_behind(quote + name.n + 1, p->end) != NULL)
      return quote;
  }
  return NULL;
}

/* Returns the opening quote of some field with this name, at any depth, or NULL. It tries the block around
 * the name's last place, and then all blocks from that end of the text. */
FOR_EACH_VARIANT const char *search_text(compare_function *compare, struct pass *p,
                                         const struct field_name *name) {
  const size_t bytes = (size_t)(p->end - p->begin), last = bytes - BLOCK_BYTES - name->name.n - 1;
  const uint64_t expected = name->is_near_end ? bytes - smaller_of(bytes, name->distance) : name->distance;
  const uint64_t around = expected - smaller_of(expected, BLOCK_BYTES / 2);
  const char *quote = search_block(compare, p, p->begin + smaller_of(around, last), name->name);
  for (size_t done = 0; quote == NULL && done < last + BLOCK_BYTES; done += BLOCK_BYTES) {
    const uint64_t offset = name->is_near_end ? last - smaller_of(last, done) : smaller_of(done, last);
    quote = search_block(compare, p, p->begin + offset, name->name);
  }
  return quote;
}

FOR_EACH_VARIANT bool has_byte(compare_function *compare, const struct pass *p, const char *at,
                               const char *stop, char byte) {
  for (; stop - at >= BLOCK_BYTES; at += BLOCK_BYTES)
    if (compare(at, 0, byte) != 0) return true;
  return (find_bytes(compare, p, at, byte) & bits_below((size_t)(stop - at))) != 0;
}

/* Returns true if as many objects begin as end between two places, which are outside strings. */
FOR_EACH_VARIANT bool are_braces_balanced(compare_function *compare, const struct pass *p, const char *at,
                                          const char *stop) {
  uint64_t in_string = 0;
  size_t opened = 0, closed = 0;
  while (at < stop) {
    const uint64_t escapes = find_escapes(find_bytes(compare, p, at, '\\'));
    const uint64_t strings = between_quotes(find_bytes(compare, p, at, '"') & ~(escapes << 1)) ^ in_string;
    const uint64_t counted = ~strings & bits_below((size_t)(stop - at));
    opened += bits_count(find_bytes(compare, p, at, '{') & counted);
    closed += bits_count(find_bytes(compare, p, at, '}') & counted);
    if (stop - at <= BLOCK_BYTES) break;
    in_string = -(strings >> 63);
    at += BLOCK_BYTES + (escapes >> 63); /* an escaped byte is skipped with its backslash */
  }
  return opened == closed;
}

/* Returns true if the name at `quote` is a field of the outermost object. Any other object around it would
 * have a brace on each side of it, so the shorter side decides. */
FOR_EACH_VARIANT bool is_outermost_field(compare_function *compare, const struct pass *p, const char *quote,
                                         bool is_near_end) {
  const char *from = is_near_end ? quote : p->begin + 1, *stop = is_near_end ? p->end - 1 : quote;
  return !has_byte(compare, p, from, stop, is_near_end ? '}' : '{') ||
         are_braces_balanced(compare, p, from, stop);
}

/* Takes the value of an outermost name, or shows that there is none. Returns false if it gives up. */
FOR_EACH_VARIANT bool search_field(compare_function *compare, struct pass *p, struct field_name *name) {
  struct field_set *set = p->set;
  const size_t bytes = (size_t)(p->end - p->begin);
  if (bytes <= BLOCK_BYTES + name->name.n) return false; /* search_block() reads more */
  const char *quote = search_text(compare, p, name);
  if (quote == NULL) {
    set->head_bytes = bytes;
    set->reach = bytes;
    return !has_byte(compare, p, p->begin, p->end - 1, '\\'); /* an escape may hide the name */
  }

  /* Remember the place for the next object, and check its depth. */
  const size_t offset = (size_t)(quote - p->begin);
  name->is_near_end = offset > bytes / 2;
  name->distance = name->is_near_end ? bytes - offset : offset;
  if (offset > set->reach) set->reach = offset;
  p->passed_bytes += name->distance;
  if (!is_outermost_field(compare, p, quote, name->is_near_end)) return false;

  /* Take the value, and note what was read. */
  const size_t passed_before = p->passed_bytes;
  take_value(compare, p, name, value_behind(quote + name->name.n + 1, p->end), '}');
  const size_t value_bytes = BLOCK_BYTES + p->passed_bytes - passed_before;
  size_t *read_bytes = name->is_near_end ? &set->tail_bytes : &set->head_bytes;
  const size_t extent = name->distance + (name->is_near_end ? BLOCK_BYTES / 2 : value_bytes);
  if (extent > *read_bytes) *read_bytes = extent;
  return true;
}

/* Returns the outermost names that are left to the pass. */
FOR_EACH_VARIANT uint64_t search_fields(compare_function *compare, struct pass *p) {
  enum { PAUSE_MAX = 255, SPARE_BYTES = 4 * BLOCK_BYTES, BYTES_PER_NAME_MIN = 48 };
  struct field_set *set = p->set;
  uint64_t left = set->outermost & set->selected;
  const size_t bytes = (size_t)(p->end - p->begin);
  /* The pass is faster if the names come early, or close together. */
  if (!set->can_search || set->reach < bits_count(left) * BYTES_PER_NAME_MIN) return left;
  if (set->pause > 0) {
    set->pause--;
    return left;
  }
  /* Each name has a search of its own, so one pass is cheaper once they have read more than the text. */
  const size_t bytes_max = bytes + SPARE_BYTES;
  set->reach = 0;
  FOR_EACH_BIT (k, left) {
    if (p->passed_bytes > bytes_max || !search_field(compare, p, &set->names[k])) {
      set->pause = set->next_pause;
      set->next_pause = (size_t)smaller_of(2 * set->next_pause + 1, PAUSE_MAX);
      return left;
    }
    left &= ~bit_at(k);
  }
  if (set->next_pause > 0) set->next_pause--;
  return 0;
}

/* ---- The pass ---- */

/* Only braces count, since an array has no names of its own. */
struct brackets {
  int depth; /* before the block */
  uint64_t opening, closing;
};

FOR_EACH_VARIANT int depth_after(struct brackets b, uint64_t bytes) {
  return b.depth + __builtin_popcountll(b.opening & bytes) - __builtin_popcountll(b.closing & bytes);
}

/* Finds names among the fields of one object. Returns false at a name with an escape, which may be any. */
FOR_EACH_VARIANT bool find_in_object(compare_function *compare, struct pass *p, const char *at,
                                     uint64_t wanted, bool is_outermost) {
  struct brackets brackets = {0};
  uint64_t earlier_beginnings = 0, in_string = 0;
  bool is_escaped = false, has_escape = false; /* the block's first byte; the string that it is in */
  for (;; at += BLOCK_BYTES) {
    /* The last block overlaps the one before, and its masks lose the bytes that have been seen. */
    const char *block = at >= p->last ? p->last_block : at;
    const ptrdiff_t seen = at >= p->last ? at - p->last : 0;
    const uint64_t escapes = find_escapes(compare(block, 0, '\\') >> seen & ~(uint64_t)is_escaped);
    const uint64_t quotes = compare(block, 0, '"') >> seen & ~(escapes << 1 | is_escaped);
    const uint64_t strings = between_quotes(quotes) ^ in_string, beginnings = quotes & strings;
    uint64_t endings = quotes & ~strings;
    brackets.opening = compare(block, 0, '{') >> seen & ~strings;
    brackets.closing = compare(block, 0, '}') >> seen & ~strings;
    bool is_last = at >= p->last;
    p->passed_bytes += BLOCK_BYTES;
    FOR_EACH_BIT (i, is_outermost ? 0 : brackets.closing) {
      if (depth_after(brackets, bits_below(i)) > 1) continue;
      endings &= bits_below(i);
      is_last = true;
    }
    if (escapes != 0 || has_escape) {
      uint64_t sum; /* adding to a string's bits carries into its closing quote */
      has_escape = __builtin_add_overflow(strings, escapes | has_escape, &sum);
      FOR_EACH_BIT (i, sum & endings)
        if (depth_after(brackets, bits_below(i)) == 1 && value_behind(at + i, p->end) != NULL) return false;
    }

    FOR_EACH_BIT (k, wanted) {
      const struct field_name *name = &p->set->names[k];
      const size_t n = name->name.n;
      const uint64_t same_length = endings & (beginnings << (n + 1) | earlier_beginnings >> (63 - n));
      FOR_EACH_BIT (i, same_length & (compare(block, 0, name->name.at[n - 1]) >> seen << 1 | 1)) {
        if (depth_after(brackets, bits_below(i)) != 1 || !is_spelled(at + i - n, name->name)) continue;
        const char *value = value_behind(at + i, p->end);
        if (value == NULL) continue;
        take_value(compare, p, name, value, '}');
        wanted &= ~bit_at(k);
        break;
      }
    }
    if (is_last || wanted == 0) {
      if (is_outermost) p->set->reach = (size_t)(at - p->begin);
      return true;
    }
    brackets.depth = depth_after(brackets, UINT64_MAX);
    earlier_beginnings = beginnings;
    in_string = -(strings >> 63);
    is_escaped = escapes >> 63;
  }
}

/* Finds indexes among the elements of one array. */
FOR_EACH_VARIANT void find_in_array(compare_function *compare, struct pass *p, const char *at,
                                    uint64_t wanted) {
  enum { ELEMENT_BYTES = BLOCK_BYTES / 2 }; /* passing so many takes about as long as a short element */
  /* Each round begins at the opening bracket or at a comma. */
  for (size_t index = 0; wanted != 0 && *at != ']'; index++) {
    const char *element = scan_white(at + 1, p->end);
    if (*element == ']') return;
    p->passed_bytes += ELEMENT_BYTES + (size_t)(element - at);
    FOR_EACH_BIT (k, wanted) {
      if (p->set->names[k].index != index) continue;
      take_value(compare, p, &p->set->names[k], element, ']');
      wanted &= ~bit_at(k);
    }
    if (wanted == 0) return;
    const char *end = end_of_value(compare, p, element, ']');
    at = scan_white(end, p->end);
    p->passed_bytes += (size_t)(at - end);
  }
}

/* Notes the paths whose next step is one of these names, which have met an array. */
static void note_paths_in_array(struct field_set *set, uint64_t names) {
  FOR_EACH_BIT (k, names) {
    if (slice_is(set->names[k].name, "*")) continue;
    for (size_t i = 0; i < set->paths.n; i++)
      if ((set->names_of_path[i] & bit_at(k)) != 0) set->finder.in_arrays |= bit_at(i);
  }
}

/* Returns the bytes that it has passed, or 0 if the object needs the finder. */
FOR_EACH_VARIANT size_t find_in_blocks(compare_function *compare, struct field_set *set, struct slice text) {
  char padded[BLOCK_BYTES];
  struct pass p; /* clearing its array would take long */
  p.set = set;
  p.begin = text.at;
  p.end = text.at + text.n;
  p.last = p.last_block = p.end - smaller_of(text.n, BLOCK_BYTES);
  p.passed_bytes = p.containers_n = 0;
  if (text.n < BLOCK_BYTES) p.last_block = memcpy(memset(padded, ' ', sizeof padded), text.at, text.n);
  for (size_t i = 0; i < set->paths.n; i++) set->finder.found[i].at = NULL;
  set->finder.in_arrays = 0;
  set->head_bytes = 0;
  set->tail_bytes = 0;

  /* Find the outermost names. */
  const uint64_t left = search_fields(compare, &p);
  if (left != 0) {
    if (!find_in_object(compare, &p, text.at, left, true)) return 0;
    set->head_bytes = p.passed_bytes;
  }

  /* Follow the paths into their values, which may add further containers. */
  const size_t outer_bytes = p.passed_bytes;
  for (size_t i = 0; i < p.containers_n; i++) {
    const struct container inner = p.containers[i];
    if (*inner.at == '[') {
      note_paths_in_array(set, inner.wanted & ~set->indexes);
      find_in_array(compare, &p, inner.at, inner.wanted & set->indexes);
    } else if (!find_in_object(compare, &p, inner.at, inner.wanted, false)) {
      return 0;
    }
  }
  set->head_bytes += p.passed_bytes - outer_bytes;
  return p.passed_bytes;
}

/* ---- Variants ---- */

typedef size_t find_function(struct field_set *, struct slice object);

static size_t find_portably(struct field_set *set, struct slice object) {
  json_finder_begin(&set->finder, &set->paths, object);
  json_finder_step(&set->finder, &(size_t){SIZE_MAX});
  set->head_bytes = set->finder.walked_bytes;
  set->tail_bytes = 0;
  return 1 + set->finder.walked_bytes;
}

#if defined(__x86_64__)

static size_t find_sse2(struct field_set *set, struct slice object) {
  return find_in_blocks(compare_sse2, set, object);
}

WITH_AVX2 static size_t find_avx2(struct field_set *set, struct slice object) {
  return find_in_blocks(compare_avx2, set, object);
}

static find_function *const VARIANTS[] = {find_portably, find_sse2, find_avx2};

#elif defined(__AARCH64EL__)

static size_t find_neon(struct field_set *set, struct slice object) {
  return find_in_blocks(compare_neon, set, object);
}

static find_function *const VARIANTS[] = {find_portably, find_neon};

#else

static find_function *const VARIANTS[] = {find_portably};

#endif

size_t field_set_find(struct field_set *set, struct slice object) {
  const size_t bytes = VARIANTS[set->variant](set, object);
  if (bytes > 0) return bytes;
  set->variant = JSON_SKIP_PORTABLE; /* the next objects probably have the same names */
  return find_portably(set, object);
}
