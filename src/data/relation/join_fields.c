#include "relation/join_fields.h"

static struct json_paths *fields_of(const struct part *part) {
  return &part->selection->query.fields;
}

/* ---- Passing paths down ---- */

/* Returns the steps of a path that begins with the join's name, within one of its documents. */
static struct json_path path_within(const struct part *join, struct json_path path) {
  const bool has_star = part_gives_array(join) && path.n > 1 && slice_is(path.steps[1].name, "*");
  return json_path_behind(path, has_star ? 2 : 1);
}

static bool pass_path(struct part *join, struct json_path path, struct bytes *fault) {
  if (join->kind >= PART_COUNT)
    return part_refuse(join, fault, "gives one value, so fields cannot lead into it. Write only its name.");
  if (fields_of(join)->n > 0 && !join->has_outer_fields)
    return part_refuse(
        join, fault,
        "has its own fields, and the outer fields lead into it too. Choose its fields in one of "
        "the two places.");
  if (slice_is(path.steps[0].name, "*") || (part_gives_array(join) && path.steps[0].index != SIZE_MAX))
    return part_refuse(
        join, fault,
        "takes no position or * from fields. Write its name for whole documents, or its name, a "
        "dot and a field.");
  if (join->is_named_whole) return true;

  /* The outer list has no more paths than this one can hold. */
  json_paths_include(fields_of(join), path);
  join->has_outer_fields = true;
  for (size_t i = 0; i < path.n; i++) join->all->bytes += sizeof *path.steps + path.steps[i].name.n;
  return true;
}

bool join_fields_pass_down(struct relations *all, bool names_columns, struct bytes *fault) {
  /* Each part comes after its outer part, and so has its fields by its turn. */
  for (size_t i = names_columns ? 1 : 0; i < all->n; i++) {
    const struct part *part = all->parts[i];
    const struct json_paths *fields = fields_of(part);
    const struct json_path *end = fields->paths + (part->joins != NULL ? fields->n : 0);

    /* A bare name covers the paths below it, wherever it stands in the list. */
    for (const struct json_path *path = fields->paths; path < end; path++) {
      struct part *join = part_find_join(part, path);
      if (join != NULL && path_within(join, *path).n == 0) join->is_named_whole = true;
    }
    for (const struct json_path *path = fields->paths; path < end; path++) {
      struct part *join = part_find_join(part, path);
      const struct json_path within = join != NULL ? path_within(join, *path) : (struct json_path){0};
      if (within.n > 0 && !pass_path(join, within, fault)) return false;
    }
  }
  return true;
}

/* ---- Refusing whole documents ---- */

static bool lacks_fields(const struct part *join) {
  return join->kind < PART_COUNT && fields_of(join)->n == 0 && !join->is_named_whole;
}

/* Adds a path within the documents of `part` to the list of fields that `owner` has. */
static void append_item(const struct part *owner, const struct part *part, struct json_path path,
                        struct bytes *list) {
  struct json_step steps[RELATION_LEVELS_MAX + JSON_DEPTH_MAX];
  const size_t joins_n = part->level - owner->level;
  for (size_t i = joins_n; i > 0; part = part->outer)
    steps[--i] = (struct json_step){slice_of_bytes(&part->name), SIZE_MAX};
  for (size_t i = 0; i < path.n; i++) steps[joins_n + i] = path.steps[i];

  struct bytes item = {0};
  json_path_append(&(struct json_path){steps, smaller_of(joins_n + path.n, JSON_DEPTH_MAX)}, 0, &item);
  if (list->n > 0) bytes_append_string(list, ",");
  if (strpbrk(bytes_text(&item), ",\"") != NULL)
    name_quote(slice_of_bytes(&item), list);
  else
    bytes_append_slice(list, slice_of_bytes(&item));
  bytes_close(&item);
}

/* Completes the owner's list for all joins below `part` that it governs. Each gets its bare name, or else the
 * fields that the read's filter, order and expressions need of it, and at least its id. */
static void complete_list(const struct part *owner, const struct part *part, bool is_whole,
                          struct bytes *list) {
  struct json_step id = {slice_of("id"), SIZE_MAX};
  for (const struct part *join = part->joins; join != NULL; join = join->next_join) {
    const struct json_paths *used = join->derived_paths;
    if (join->has_outer_fields) {
      complete_list(owner, join, is_whole, list);
    } else if (lacks_fields(join) && is_whole) {
      append_item(owner, join, (struct json_path){0}, list);
    } else if (lacks_fields(join)) {
      if (used == NULL) append_item(owner, join, (struct json_path){&id, 1}, list);
      for (size_t i = 0; used != NULL && i < used->n; i++) append_item(owner, join, used->paths[i], list);
      complete_list(owner, join, is_whole, list);
    }
  }
}

/* Appends the owner's option `fields` as it could be. */
static void append_suggestion(const struct part *owner, bool is_whole, struct bytes *out) {
  struct bytes list = {0};
  for (size_t i = 0; i < fields_of(owner)->n; i++)
    append_item(owner, owner, fields_of(owner)->paths[i], &list);
  complete_list(owner, owner, is_whole, &list);
  if (owner->outer == NULL) {
    bytes_printf(out, "fields=%s", bytes_text(&list));
  } else {
    bytes_append_string(out, "\"fields\":");
    name_quote(slice_of_bytes(&list), out);
  }
  bytes_close(&list);
}

static bool refuse_whole_documents(const struct part *join, struct bytes *fault) {
  const struct part *owner = join->outer; /* of the list that the client has written */
  while (owner->has_outer_fields) owner = owner->outer;
  part_refuse(join, fault, "would return whole documents, although ");
  if (owner->outer != NULL) {
    bytes_append_string(fault, "the join \"");
    part_append_label(owner, fault);
    bytes_append_string(fault, "\" has fields that do not name it. ");
  } else {
    bytes_append_string(fault, "fields does not name it. ");
  }
  bytes_append_string(fault, "Name the fields that you want, as in ");
  append_suggestion(owner, false, fault);
  bytes_append_string(fault, " or in the join's own fields. With ");
  append_suggestion(owner, true, fault);
  bytes_append_string(fault, " you get whole documents.");
  return false;
}

static bool require_within(const struct part *part, struct bytes *fault) {
  for (const struct part *join = part->joins; join != NULL; join = join->next_join) {
    if (fields_of(part)->n > 0 && lacks_fields(join)) return refuse_whole_documents(join, fault);
    if (!require_within(join, fault)) return false;
  }
  return true;
}

bool join_fields_require(const struct relations *all, bool names_columns, struct bytes *fault) {
  const struct part *root = all->parts[0];
  const struct json_paths *columns = fields_of(root);
  if (!names_columns || columns->n == 0) return require_within(root, fault);

  /* A column shows a join's document only if its path ends with that join. */
  for (size_t i = 0; i < columns->n; i++) {
    struct json_path rest = columns->paths[i];
    const struct part *part = root;
    for (const struct part *join; (join = part_find_join(part, &rest)) != NULL; part = join)
      rest = json_path_behind(rest, 1);
    if (rest.n == 0 && !require_within(part, fault)) return false;
  }
  return true;
}
