#include "json/paths.h"

#include "base/memory.h"
#include "json/internal.h"
#include "json/skip.h"

#include <assert.h>
#include <stdlib.h>

/* ---- JSON pointers ---- */

bool pointer_is_valid(struct slice pointer) {
  if (pointer.n == 0) return true;
  if (pointer.at[0] != '/') return false;
  for (size_t i = 0; i < pointer.n; i++)
    if (pointer.at[i] == '~' &&
        (i + 1 == pointer.n || (pointer.at[i + 1] != '0' && pointer.at[i + 1] != '1')))
      return false;
  return true;
}

void pointer_next_token(struct slice *rest, struct bytes *token) {
  const char *at = rest->at + 1, *end = rest->at + rest->n;
  token->n = 0;
  for (;;) {
    const char *plain = at;
    while (at < end && *at != '/' && *at != '~') at++;
    bytes_append(token, plain, (size_t)(at - plain));
    if (at == end || *at == '/') break;
    bytes_append(token, at[1] == '0' ? "~" : "/", 1);
    at += 2;
  }
  *rest = (struct slice){at, (size_t)(end - at)};
}

void pointer_append_token(struct bytes *pointer, struct slice token) {
  bytes_append_string(pointer, "/");
  for (size_t i = 0; i < token.n; i++) {
    if (token.at[i] == '~' || token.at[i] == '/')
      bytes_append_string(pointer, token.at[i] == '~' ? "~0" : "~1");
    else
      bytes_append(pointer, &token.at[i], 1);
  }
}

bool pointer_token_index(struct slice token, size_t *index) {
  uint64_t value;
  if (!slice_to_u64(token, &value) || value > SIZE_MAX) return false;
  *index = (size_t)value;
  return token.n == 1 || token.at[0] != '0';
}

/* ---- Paths ---- */

const char *json_paths_add(struct json_paths *paths, struct slice text) {
  const bool is_pointer = text.n > 0 && text.at[0] == '/';
  /* A pointer has a slash before each step. Other paths have dots between their steps. */
  const char separator = is_pointer ? '/' : '.';
  size_t n = is_pointer ? 0 : 1;
  bool has_adjacent_separators = false;
  for (size_t i = 0; i < text.n; i++) {
    if (text.at[i] != separator) continue;
    n++;
    if (i > 0 && text.at[i - 1] == separator) has_adjacent_separators = true;
  }
  if (is_pointer && !pointer_is_valid(text)) return "has a ~ that is not followed by 0 or 1";
  if (!is_pointer &&
      (text.n == 0 || text.at[0] == '.' || text.at[text.n - 1] == '.' || has_adjacent_separators))
    return "has an empty field name";
  if (n > JSON_DEPTH_MAX) return "is nested deeper than a document can be";
  if (paths->n == JSON_PATHS_MAX) return "exceeds the number of field paths allowed in a request";

  struct json_path *path = &paths->paths[paths->n++];
  struct bytes token = {0};
  path->n = n;
  /* One allocation holds the steps and then their names, which together are no longer than the text. */
  path->steps = memory_alloc(n * sizeof *path->steps + text.n);
  char *to = (char *)&path->steps[n];
  for (size_t i = 0; i < n; i++) {
    struct json_step *step = &path->steps[i];
    struct slice name = text;
    if (is_pointer) {
      pointer_next_token(&text, &token);
      name = slice_of_bytes(&token);
    } else if (i + 1 < n) {
      name.n = (size_t)((const char *)memchr(text.at, '.', text.n) - text.at);
      text = (struct slice){text.at + name.n + 1, text.n - name.n - 1};
    }
    if (name.n > 0) memcpy(to, name.at, name.n);
    step->name = (struct slice){to, name.n};
    if (!pointer_token_index(step->name, &step->index)) step->index = SIZE_MAX;
    to += name.n;
  }
  bytes_close(&token);
  return NULL;
}

static bool is_one_of(char c, const char *characters) {
  return c != '\0' && strchr(characters, c) != NULL;
}

bool json_path_looks_like_expression(struct slice path) {
  if (path.n == 0 || path.at[0] == '/') return false;
  if (is_one_of(path.at[0], "$-+*([ ") || path.at[path.n - 1] == ' ') return true;
  for (size_t i = 1; i < path.n; i++) {
    const char c = path.at[i], before = path.at[i - 1], after = i + 1 < path.n ? path.at[i + 1] : '.';
    if (is_one_of(c, "([") && before != ' ') return true;     /* "Price (EUR)" is a common name of a column */
    const bool is_whole_step = before == '.' && after == '.'; /* as the star is in tags.*.name */
    if (c == '+' || (c == '*' && !is_whole_step)) return true;
    if (c == ':' && is_one_of(after, "-0123456789")) return true;
  }
  return false;
}

size_t json_paths_include(struct json_paths *paths, struct json_path path) {
  size_t number = 0, names_bytes = 0;
  while (number < paths->n && !json_path_equal(&paths->paths[number], &path)) number++;
  if (number < paths->n || number == JSON_PATHS_MAX) return number;

  for (size_t i = 0; i < path.n; i++) names_bytes += path.steps[i].name.n;
  struct json_step *steps = memory_alloc(path.n * sizeof *steps + names_bytes);
  char *to = (char *)&steps[path.n];
  for (size_t i = 0; i < path.n; i++) {
    const struct slice name = path.steps[i].name;
    steps[i] = (struct json_step){{memcpy(to, name.at, name.n), name.n}, path.steps[i].index};
    to += name.n;
  }
  paths->paths[paths->n++] = (struct json_path){steps, path.n};
  return number;
}

void json_paths_close(struct json_paths *paths) {
  for (size_t i = 0; i < paths->n; i++) free(paths->paths[i].steps);
  paths->n = 0;
}

bool json_path_equal(const struct json_path *a, const struct json_path *b) {
  if (a->n != b->n) return false;
  for (size_t i = 0; i < a->n; i++)
    if (!slice_equal(a->steps[i].name, b->steps[i].name)) return false;
  return true;
}

bool json_path_may_enter_arrays(const struct json_path *path) {
  for (size_t i = 1; i < path->n; i++)
    if (json_step_is_name(&path->steps[i])) return true;
  return false;
}

void json_path_append(const struct json_path *path, uint64_t stars, struct bytes *out) {
  _Static_assert(JSON_DEPTH_MAX <= 64, "each step has a bit");
  bool is_pointer = false;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    is_pointer |= name.n == 0 || memchr(name.at, '.', name.n) != NULL || (i == 0 && name.at[0] == '/');
  }
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if ((stars >> i & 1) != 0) bytes_append_string(out, is_pointer ? "/*" : ".*");
    if (!is_pointer && i > 0) bytes_append_string(out, ".");
    if (is_pointer)
      pointer_append_token(out, name);
    else
      bytes_append_slice(out, name);
  }
}

/* ---- The walk ---- */

/* An array in which a copy looks for a name uses up no step, since the name applies to each element. */
static inline bool uses_up_step(const struct finder_level *level, size_t path, const struct json_step *step) {
  return (level->every >> path & 1) == 0 || !json_step_is_name(step);
}

/* Returns the step of a path that chooses among the items of the innermost level. */
static inline size_t current_step(const struct json_finder *f, size_t path) {
  if (f->repeated == 0) return f->depth - 1;
  const struct json_step *steps = f->paths->paths[path].steps;
  size_t step = 0;
  for (size_t i = 0; i + 1 < f->depth; i++) step += uses_up_step(&f->levels[i], path, &steps[step]);
  return step;
}

static inline const struct json_step *step_of(const struct json_finder *f, size_t path) {
  return &f->paths->paths[path].steps[current_step(f, path)];
}

static void copy_bracket(struct json_finder *f, bool closes) {
  const bool is_object = f->levels[f->depth - 1].is_object;
  if (closes)
    bytes_append(f->copy, is_object ? "}" : "]", 1);
  else
    bytes_append(f->copy, is_object ? "{" : "[", 1);
}

/* A path into every element of an open array stays missing, since each further element may match it. */
static void stop_looking_for(struct json_finder *f, uint64_t paths) {
  f->missing &= ~paths | f->repeated;
}

/* The value from `begin` to f->at is what these paths lead to. */
static void found(struct json_finder *f, uint64_t ends, const char *begin) {
  stop_looking_for(f, ends);
  for (; ends != 0; ends &= ends - 1)
    f->found[__builtin_ctzll(ends)] = (struct slice){begin, (size_t)(f->at - begin)};
}

/* Finds the paths that have no position for the array which the walk has just entered. A copy follows them
 * into every element. */
static void note_paths_without_position(struct json_finder *f, struct finder_level *level) {
  for (uint64_t left = level->live; left != 0; left &= left - 1) {
    const struct json_step *step = step_of(f, (size_t)__builtin_ctzll(left));
    if (step->index != SIZE_MAX) continue;
    if (json_step_is_name(step)) f->in_arrays |= left & -left;
    if (f->copy != NULL) level->every |= left & -left;
  }
  f->repeated |= level->every;
}

static void enter(struct json_finder *f) {
  assert(f->depth < JSON_DEPTH_MAX);
  f->levels[f->depth++] = (struct finder_level){
      .live = f->deeper, .ends = f->ends, .begin = f->value, .is_object = *f->value == '{'};
  f->at = f->value + 1;
  f->place = FINDER_ITEM;
  if (f->copy != NULL) copy_bracket(f, false);
  if (*f->value == '[') note_paths_without_position(f, &f->levels[f->depth - 1]);
}

/* Chooses the paths that lead to the level's next item. `name` has its quotes; an array ignores it. */
static inline void choose_paths(struct json_finder *f, struct finder_level *level, struct slice name,
                                bool is_escaped) {
  uint64_t ends = 0, deeper = 0;
  for (uint64_t left = level->live & f->missing; left != 0; left &= left - 1) {
    const size_t number = (size_t)__builtin_ctzll(left), at = current_step(f, number);
    const struct json_path *path = &f->paths->paths[number];
    const struct json_step *step = &path->steps[at];
    const size_t wanted_n = step->name.n + 2; /* with quotes */
    bool leads_on;
    if (!level->is_object)
      leads_on = step->index == level->index || (level->every & left & -left) != 0;
    else if (is_escaped)
      leads_on = name_is(name, step->name);
    else
      leads_on = name.n == wanted_n && memcmp(name.at + 1, step->name.at, step->name.n) == 0;
    if (!leads_on) continue;
    if (at + 1 == path->n && uses_up_step(level, number, step))
      ends |= left & -left;
    else
      deeper |= left & -left;
  }
  f->ends = ends;
  f->deeper = deeper;
}

/* Passes a comma, leaves the object or array at its bracket, or chooses the paths that lead to the next item.
 */
static void begin_item(struct json_finder *f) {
  struct finder_level *level = &f->levels[f->depth - 1];
  if (*f->at == ',') {
    f->at++;
    return;
  }
  if (*f->at == '}' || *f->at == ']') {
    f->at++;
    if (f->copy != NULL) copy_bracket(f, true);
    f->depth--;
    if (level->every != 0) {
      f->repeated = 0;
      for (size_t i = 0; i < f->depth; i++) f->repeated |= f->levels[i].every;
    }
    stop_looking_for(f, level->live); /* names are unique, so these paths lead nowhere */
    found(f, level->ends, level->begin);
    return;
  }

  struct slice name = {f->at, 0};
  bool is_escaped = false;
  if (level->is_object) {
    const char *quote = scan_unescaped(f->at + 1, f->end);
    while (f->end - quote >= 2 && *quote == '\\') {
      is_escaped = true;
      quote = scan_unescaped(quote + 2, f->end);
    }

    /* Version 0.1.0 could store corrupt documents, so the text may end within a name. */
    if (f->end - quote < 2) {
      f->at = f->end;
      return;
    }
    name.n = (size_t)(quote + 1 - f->at);
  }
  f->item = f->at;
  choose_paths(f, level, name, is_escaped);
  f->at += name.n;
  level->index++;
  f->place = level->is_object ? FINDER_COLON : FINDER_VALUE;
}

/* Copies an item up to `end`. That includes a member's name and colon. */
static void copy_item(struct json_finder *f, const char *item, const char *end) {
  struct finder_level *level = &f->levels[f->depth - 1];
  if (level->has_items) bytes_append(f->copy, ",", 1);
  level->has_items = true;
  bytes_append(f->copy, item, (size_t)(end - item));
}

/* Enters the value if a path leads into it; else the value is skipped. */
static void begin_value(struct json_finder *f) {
  f->value = f->at;
  if (f->copy != NULL && f->ends != 0) { /* all of it is copied, so paths into it add nothing */
    stop_looking_for(f, f->deeper);
    f->deeper = 0;
  }
  const bool enters = f->deeper != 0 && (*f->at == '{' || *f->at == '[');
  if (f->copy != NULL && (f->ends != 0 || enters)) copy_item(f, f->item, f->value);
  if (enters) {
    enter(f);
    return;
  }
  stop_looking_for(f, f->deeper);
  f->skip = (struct json_skip){0};
  f->place = FINDER_SKIP;
}

/* Most fields have a name without escapes, and a value that is no object or array. This passes a run of such
 * fields much faster than the steps of walk(). It stops before any other, and before one that reaches `stop`.
 */
static void pass_simple_fields(struct json_finder *f, const char *stop) {
  struct finder_level *level = &f->levels[f->depth - 1];
  uint64_t lengths = 0; /* bit n % 64: a path wants a name of n bytes */
  for (uint64_t left = level->live & f->missing; left != 0; left &= left - 1)
    lengths |= UINT64_C(1) << step_of(f, (size_t)__builtin_ctzll(left))->name.n % 64;
  for (const char *at = f->at; f->missing != 0;) {
    /* f->at moves only past whole fields, so after any return walk() reads the current field again. */
    if (*at == ',') at++;
    const char *name = scan_white(at, stop);
    if (name == stop || *name != '"') return;
    const char *quote = scan_unescaped(name + 1, stop);
    if (stop - quote < 2 || quote[0] != '"' || quote[1] != ':') return;
    const char *value = scan_white(quote + 2, stop);
    if (value == stop || *value == '{' || *value == '[') return;
    if (*value == '"') {
      at = scan_unescaped(value + 1, stop);
      if (at == stop || *at != '"') return;
      at++;
    } else {
      /* One comparison finds both white space and the comma, but also a plus. */
      at = value + 1;
      while (at < stop && ',' < *at && *at != '}') at++;
    }
    if (at == stop || *at == '+') return; /* the sign of an exponent has ended that loop too early */
    f->at = at;
    if ((lengths >> (size_t)(quote - name - 1) % 64 & 1) == 0) continue;
    choose_paths(f, level, (struct slice){name, (size_t)(quote + 1 - name)}, false);
    /* The value is a scalar, so the paths into it lead nowhere. */
    stop_looking_for(f, f->deeper);
    if (f->copy != NULL && f->ends != 0) copy_item(f, name, at);
    found(f, f->ends, value);
  }
}

/* Vector code passes fields several times faster still, but takes long to start at each wanted one. */
static bool are_wanted_fields_sparse(const struct json_finder *f) {
  enum { DISTANCE_BYTES_MIN = 160 };
  ptrdiff_t bytes = f->end - f->at;
  for (uint64_t left = f->missing; left != 0 && bytes > 0; left &= left - 1) bytes -= DISTANCE_BYTES_MIN;
  return bytes > 0;
}

/* Passes the fields that no path leads to, and begins the next item, unless `stop` comes first. */
static void pass_other_fields(struct json_finder *f, const char *stop) {
  struct json_names names = {.is_outermost = f->depth == 1};
  for (uint64_t left = f->levels[f->depth - 1].live & f->missing; left != 0; left &= left - 1)
    json_names_add(&names, step_of(f, (size_t)__builtin_ctzll(left))->name);
  if (!json_skip_fields(&f->skip, &f->at, stop, &names)) return;
  if (f->skip.levels == 0) f->at--; /* back to the object's bracket */
  f->place = FINDER_ITEM;
  begin_item(f);
}

/* Walks to `stop`, or a little further. */
static void walk(struct json_finder *f, const char *stop) {
  while (f->missing != 0 && f->depth > 0 && f->at < stop) {
    if (f->place == FINDER_SKIP) {
      if (!json_skip(&f->skip, &f->at, stop)) return;
      if (f->copy != NULL && f->ends != 0) bytes_append(f->copy, f->value, (size_t)(f->at - f->value));
      found(f, f->ends, f->value);
      f->place = FINDER_ITEM;
      continue;
    }
    /* Between the fields of an object, two shortcuts can pass many fields at once. */
    if (f->place == FINDER_ITEM && f->levels[f->depth - 1].is_object) {
      if (are_wanted_fields_sparse(f)) {
        f->skip = (struct json_skip){.levels = 1};
        f->place = FINDER_OTHER_FIELDS;
      } else {
        pass_simple_fields(f, stop);
        if (f->missing == 0) return;
      }
    }
    if (f->place == FINDER_OTHER_FIELDS) {
      pass_other_fields(f, stop);
      continue;
    }
    /* Everything else takes one step each for the item's beginning, a field's colon, and the value. */
    f->at = scan_white(f->at, stop);
    if (f->at == stop) return;
    if (f->place == FINDER_ITEM) {
      begin_item(f);
    } else if (f->place == FINDER_COLON) {
      f->at++;
      f->place = FINDER_VALUE;
    } else {
      begin_value(f);
    }
  }
}

void json_finder_begin(struct json_finder *f, const struct json_paths *paths, struct slice object) {
  uint64_t all = 0;
  for (size_t i = 0; i < paths->n; i++) {
    f->found[i] = (struct slice){0};
    all |= (uint64_t)(paths->paths[i].n > 0) << i;
  }
  f->paths = paths;
  f->copy = NULL;
  f->has_begun_copy = false;
  f->end = object.at + object.n;
  f->missing = all;
  f->deeper = all;
  f->depth = 0;
  f->walked_bytes = 0;
  f->ends = 0;
  f->repeated = 0;
  f->in_arrays = 0;
  f->value = object.at;
  enter(f);
}

bool json_finder_step(struct json_finder *f, size_t *budget) {
  enum { RUN_BYTES = 4096 /* in one step */, STEP_UNITS = 4, BYTES_PER_UNIT = 4 };
  /* Only a truncated text ends before its outermost bracket. */
  while (f->missing != 0 && f->depth > 0 && f->at < f->end) {
    if (*budget == 0) return false;
    const char *from = f->at;
    walk(f, f->end - from > RUN_BYTES ? from + RUN_BYTES : f->end);
    f->walked_bytes += (size_t)(f->at - from);
    budget_spend(budget, STEP_UNITS + (size_t)(f->at - from) / BYTES_PER_UNIT);
  }
  return true;
}

bool json_finder_copy(struct json_finder *f, struct bytes *out, size_t *budget) {
  f->copy = out;
  if (!f->has_begun_copy) copy_bracket(f, false);
  f->has_begun_copy = true;
  const bool is_done = json_finder_step(f, budget);
  if (is_done) {
    /* The walk ends at the last wanted value, which may leave brackets open. */
    for (; f->depth > 0; f->depth--) copy_bracket(f, true);
  }
  f->copy = NULL;
  return is_done;
}
