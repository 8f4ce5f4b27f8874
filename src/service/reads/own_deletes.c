#include "reads/own_deletes.h"

#include "api/access.h"
#include "reads/expansion.h"
#include "reads/related.h"
#include "store/command.h"
#include "store/references.h"

enum {
  DELETED_MAX = COMMAND_TRANSACTION_MAX, /* a transaction has no more writes */
  NAME_UNITS = 4,                        /* cost of comparing two names, as bytes of JSON parsed */
};

static const struct delete_path *find_path(const struct delete_paths *paths, struct slice parents,
                                           size_t *budget) {
  budget_spend(budget, NAME_UNITS * paths->all.n);
  for (size_t i = 0; i < paths->all.n; i++)
    if (slice_equal(paths->all.at[i].parents, parents)) return &paths->all.at[i];
  return NULL;
}

/* Adds the parents of the collection's references that have this action. `shown` is the path's end. */
static void add_parents(struct delete_paths *paths, const struct reference_set *references,
                        struct slice collection, enum on_delete action, struct slice shown, size_t *budget) {
  const struct reference_list list = references_from(references, collection);
  for (size_t i = 0; i < list.n; i++)
    if (list.at[i]->on_delete == action && find_path(paths, list.at[i]->to, budget) == NULL)
      *ARRAY_PUSH(paths->all) = (struct delete_path){list.at[i]->to, shown};
}

static void add_shown(struct delete_paths *paths, const struct reference_set *references, struct slice shown,
                      size_t *budget) {
  add_parents(paths, references, shown, ON_DELETE_CASCADE, shown, budget);
  add_parents(paths, references, shown, ON_DELETE_NULL, shown, budget);
}

void delete_paths_find(struct delete_paths *paths, const struct named_read *read, const struct exchange *x,
                       size_t *budget) {
  const struct reference_set *references = replica_newest_references(x->replica);
  const struct expansions *expansions = read->listing != NULL ? read->listing->expansions : NULL;
  const struct relations *related = related_parts(read->listing);
  *paths = (struct delete_paths){0};

  add_shown(paths, references, read->collection, budget);
  for (size_t i = 0; expansions != NULL && i < expansions->n; i++)
    add_shown(paths, references, slice_of_bytes(&expansions->all[i].collection), budget);
  for (size_t i = 1; related != NULL && i < related->n; i++)
    add_shown(paths, references, part_collection(related->parts[i]), budget);

  /* A null deletes nothing, so only cascades lead further up. The array grows meanwhile. */
  for (size_t i = 0; i < paths->all.n; i++) {
    const struct delete_path path = paths->all.at[i];
    add_parents(paths, references, path.parents, ON_DELETE_CASCADE, path.children, budget);
  }
}

bool delete_paths_require_none(const struct delete_paths *paths, struct slice collection, size_t *budget,
                               struct error *error) {
  const struct delete_path *path = find_path(paths, collection, budget);
  return path == NULL ||
         error_set(error, PROBLEM_INVALID_READ,
                   "The transaction has deleted from \"%.*s\", and references carry that on to \"%.*s\" only "
                   "at the commit, so this read would not show it. Read before the delete, and leave its "
                   "children out with a filter.",
                   (int)collection.n, collection.at, (int)path->children.n, path->children.at);
}

void delete_paths_close(struct delete_paths *paths) {
  ARRAY_CLOSE(paths->all);
}

static bool reject_form(struct error *error) {
  return error_set(error, PROBLEM_INVALID_READ,
                   "The field deleted of a read must be an array with the names of at most %s collections, "
                   "such as [\"albums\"].",
                   GROUPED(DELETED_MAX));
}

bool own_deletes_check(const struct named_read *read, const struct exchange *x, struct slice deleted,
                       size_t *budget, struct error *error) {
  struct delete_paths paths;
  struct bytes name = {0};
  struct slice item;
  struct error denied;
  bool is_fine = true;
  if (json_type(deleted) != JSON_ARRAY) return reject_form(error);

  delete_paths_find(&paths, read, x, budget);
  struct json_cursor cursor = json_open(deleted);
  for (size_t n = 0; is_fine && json_next_element(&cursor, &item); n++) {
    if (n == DELETED_MAX || json_type(item) != JSON_STRING) {
      is_fine = reject_form(error);
      break;
    }
    name.n = 0;
    json_decode(item, &name);
    /* A refusal would reveal the references of a collection in which this client cannot even delete. */
    if (!access_check(x, NEED_READ, slice_of_bytes(&name), &denied)) continue;
    is_fine = delete_paths_require_none(&paths, slice_of_bytes(&name), budget, error);
  }
  bytes_close(&name);
  delete_paths_close(&paths);
  return is_fine;
}
