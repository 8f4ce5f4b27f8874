#include "json/field_set.h"

#include <assert.h>

#include "base/bits.h"
#include "json/blocks.h"
#include "json/scan.h"

void field_set_init(struct field_set *set) {
  set->paths.n = set->names_n = 0;
  set->outermost = 0;
  set->variant = json_skip_best_variant();
}

/* Both quotes of such a name are in one block or in two neighbours, and it can be written without escapes. */
static bool suits_vectors(const struct json_step *step) {
  const char *end = step->name.at + step->name.n;
  return step->name.n > 0 && step->name.n <= BLOCK_BYTES - 2 && scan_unescaped(step->name.at, end) == end;
}

static struct field_name *find_or_add_name(struct field_set *set, uint64_t *siblings, struct slice name) {
  FOR_EACH_BIT (i, *siblings)
    if (slice_equal(set->names[i].name, name)) return &set->names[i];
  *siblings |= bit_at(set->names_n);
  set->names[set->names_n] = (struct field_name){.name = name, .path = SIZE_MAX};
  return &set->names[set->names_n++];
}

size_t field_set_add(struct field_set *set, const struct json_path *path) {
  for (size_t i = 0; i < set->paths.n; i++)
    if (json_path_equal(&set->paths.paths[i], path)) return i;
  assert(set->paths.n < JSON_PATHS_MAX && path->n > 0);
  uint64_t *siblings = &set->outermost;
  for (size_t i = 0; i < path->n; i++) {
    const struct json_step *step = &path->steps[i];
    if (set->names_n == FIELD_SET_NAMES_MAX || !suits_vectors(step) || (i > 0 && step->index != SIZE_MAX)) {
      set->variant = JSON_SKIP_PORTABLE;
      break;
    }
    struct field_name *name = find_or_add_name(set, siblings, step->name);
    if (i + 1 == path->n) name->path = set->paths.n;
    siblings = &name->children;
  }
  set->paths.paths[set->paths.n] = *path;
  return set->paths.n++;
}

/* ---- The pass ---- */

struct pass {
  struct field_set *set;
  const char *end;        /* of the text */
  const char *last;       /* where its last 64 bytes begin, or a shorter text itself */
  const char *last_block; /* these bytes, or a padded copy of the shorter text */
  size_t passed_bytes;
  /* The objects that paths lead into. Each name adds at most one. */
  size_t objects_n;
  struct inner_object {
    const char *at;
    uint64_t wanted;
  } objects[FIELD_SET_NAMES_MAX];
};

/* A call of memcmp() would make the pass save its vectors. */
FOR_EACH_VARIANT bool is_spelled(const char *at, struct slice name) {
  for (size_t i = 0; i < name.n; i++)
    if (at[i] != name.at[i]) return false;
  return true;
}

/* Returns the value behind the closing quote of a name, or NULL if the string is no name. */
FOR_EACH_VARIANT const char *value_behind(const char *quote, const char *end) {
  const char *colon = quote[1] == ':' ? quote + 1 : scan_white(quote + 1, end);
  if (*colon != ':') return NULL;
  return colon[1] > ' ' ? colon + 1 : scan_white(colon + 1, end);
}

FOR_EACH_VARIANT void take_value(struct pass *p, const struct field_name *name, const char *value) {
  if (name->children != 0 && *value == '{')
    p->objects[p->objects_n++] = (struct inner_object){value, name->children};
  if (name->path == SIZE_MAX) return;
  const char *end = value + 1;
  if (*value == '"') {
    end = scan_unescaped(end, p->end);
    end = *end == '"' ? end + 1 : scan_value(value, p->end);
  } else if ((*value | CURLY_BIT) == '{') {
    end = scan_value(value, p->end);
    p->passed_bytes += (size_t)(end - value);
  } else {
    while (*end > ' ' && *end != ',' && *end != '}') end++;
  }
  p->set->finder.found[name->path] = (struct slice){value, (size_t)(end - value)};
}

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
    brackets.opening = compare(block, CURLY_BIT, '{') >> seen & ~strings;
    brackets.closing = compare(block, CURLY_BIT, '}') >> seen & ~strings;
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
        take_value(p, name, value);
        wanted &= ~bit_at(k);
        break;
      }
    }
    if (is_last || wanted == 0) return true;
    brackets.depth = depth_after(brackets, UINT64_MAX);
    earlier_beginnings = beginnings;
    in_string = -(strings >> 63);
    is_escaped = escapes >> 63;
  }
}

/* Returns the bytes that it has passed, or 0 if the object needs the finder. */
FOR_EACH_VARIANT size_t find_in_blocks(compare_function *compare, struct field_set *set, struct slice text) {
  char padded[BLOCK_BYTES];
  struct pass p; /* clearing its array would take long */
  p.set = set;
  p.end = text.at + text.n;
  p.last = p.last_block = p.end - smaller_of(text.n, BLOCK_BYTES);
  p.passed_bytes = p.objects_n = 0;
  if (text.n < BLOCK_BYTES) p.last_block = memcpy(memset(padded, ' ', sizeof padded), text.at, text.n);
  for (size_t i = 0; i < set->paths.n; i++) set->finder.found[i].at = NULL;
  if (!find_in_object(compare, &p, text.at, set->outermost, true)) return 0;
  for (size_t i = 0; i < p.objects_n; i++)
    if (!find_in_object(compare, &p, p.objects[i].at, p.objects[i].wanted, false)) return 0;
  return p.passed_bytes;
}

/* ---- Variants ---- */

typedef size_t find_function(struct field_set *, struct slice object);

static size_t find_portably(struct field_set *set, struct slice object) {
  json_finder_begin(&set->finder, &set->paths, object);
  json_finder_step(&set->finder, &(size_t){SIZE_MAX});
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
