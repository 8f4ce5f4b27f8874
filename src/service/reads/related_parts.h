/* Binds the joins and the $has of a list. Each is bound like a list of its own collection (binding.h). */
#ifndef CORACLE_READS_RELATED_PARTS_H
#define CORACLE_READS_RELATED_PARTS_H

#include "reads/list_parameters.h"
#include "tables/paths.h"

/* Checks the permissions first, since the other errors tell something about a collection. */
enum schema_result related_parts_bind(struct list_parameters *, const struct exchange *, size_t *budget,
                                      struct error *);
/* If the condition stands for a $has, or for the `by` of children, checks that its field holds ids. */
bool related_condition_fits(const struct path_check *, const struct condition *);
/* Checks that the part's schema has ids in the `by` of each `one`, and no field with a join's name. */
bool related_part_fits(const struct path_check *, const struct part *);
/* Adds the names of the part's joins and computed fields to the refusal of an unknown field. */
void related_name_added_fields(const struct part *, struct error *);
/* Frees the list's parts with their bindings, if it has any. */
void related_parts_free(struct list_parameters *);

#endif
