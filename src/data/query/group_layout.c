#include "query/group_layout.h"

#include "filter/instants.h"
#include "index/field_entries.h"

/* Returns fields_n if the index lacks the field, or `field` is NULL. */
static size_t find_part(const struct json_path *fields, size_t fields_n, const struct json_path *field) {
  size_t part = 0;
  while (part < fields_n && (field == NULL || !json_path_equal(&fields[part], field))) part++;
  return part;
}

static bool place_grouped_fields(struct group_layout *l, const struct grouping *g,
                                 const struct json_path *fields, size_t fields_n) {
  for (size_t i = 0; i < g->fields_n; i++) {
    const size_t part = l->part_of[i] = find_part(fields, fields_n, grouping_plain_field(g, i));
    if (part == fields_n || l->grouped >> part & 1) return false;
    l->grouped |= 1U << part;
    if (part < l->parts_n) {
      l->ascends = false;
      continue;
    }
    l->parts_n = part + 1;
    l->characters = g->columns[i].characters;
    l->has_buckets = i == 0 && g->edges_n > 0;
  }
  for (size_t i = 0; i < g->fields_n; i++)
    if (g->columns[i].characters > 0 && l->part_of[i] + 1 < l->parts_n) l->is_consecutive = false;
  return true;
}

static enum group_totals place_totals(struct group_layout *l, const struct grouping *g,
                                      const struct json_path *fields, size_t fields_n,
                                      const uint32_t forms[]) {
  for (size_t i = g->fields_n + 1; i < g->columns_n; i++) {
    const size_t part = l->part_of[i] = find_part(fields, fields_n, grouping_plain_field(g, i));
    if (part == fields_n) return TOTALS_IN_DOCUMENTS;
    l->totalled |= 1U << part;
    if (g->columns[i].kind == COLUMN_COUNT_DISTINCT && part >= l->counted_n) l->counted_n = part + 1;
    if (!group_column_is_extreme(&g->columns[i])) continue;
    /* The least and greatest keys of times in several forms need not be the earliest and latest. */
    if (!g->columns[i].is_id && !forms_sort_by_instants(forms[part])) return TOTALS_IN_DOCUMENTS;
    /* If all entries of a run have the same value, each of them may have the spelling that is returned. */
    if (part + (l->characters > 0 || l->has_buckets) < l->parts_n) return TOTALS_IN_DOCUMENTS;
    l->has_extremes = true;
  }
  return l->totalled != 0 ? TOTALS_IN_KEYS : TOTALS_NONE;
}

static void count_leading_parts(struct group_layout *l) {
  l->leading_n = l->parts_n;
  while (l->leading_n > 0 && l->grouped >> (l->leading_n - 1) & 1) l->leading_n--;
}

bool group_layout_of(struct group_layout *l, const struct grouping *g, const struct json_path *fields,
                     size_t fields_n, const uint32_t forms[]) {
  *l = (struct group_layout){.is_consecutive = g->edges_n == 0, .ascends = true};
  for (size_t i = 0; i < fields_n; i++)
    if (field_wildcard_steps(fields[i]).n > 0) return false;
  if (!place_grouped_fields(l, g, fields, fields_n)) return false;
  /* The keys of such times are not in the order of their buckets. */
  if (g->edges_n > 0 && (g->converted_forms & forms[l->part_of[0]]) != 0) return false;
  l->totals = place_totals(l, g, fields, fields_n, forms);
  count_leading_parts(l);
  return l->totals != TOTALS_IN_DOCUMENTS || g->fields_n > 0;
}

bool group_layout_use_ends(struct group_layout *l, const struct grouping *g) {
  const struct json_path *extreme;
  if (l->totals != TOTALS_IN_KEYS || !grouping_has_indexable_totals(g, &extreme)) return false;
  l->totals = TOTALS_AT_ENDS;
  l->parts_n = l->part_of[g->fields_n + 1];
  count_leading_parts(l);
  return true;
}

/* Several elements of one document may be in one bucket, or begin alike. It would count for each of them. */
bool group_layout_of_elements(struct group_layout *l, const struct grouping *g,
                              const struct json_path *fields, size_t fields_n) {
  const struct group_column *column = &g->columns[0];
  *l = (struct group_layout){.grouped = 1, .parts_n = 1, .is_consecutive = true, .ascends = true};
  if (g->fields_n != 1 || g->columns_n != 2 || column->characters > 0 || g->edges_n > 0) return false;
  struct json_path array = fields[0];
  const struct json_path rest = json_path_split(&array);
  return field_of_elements(fields, fields_n) == 0 && json_path_equal(&rest, &column->field.rest) &&
         json_path_equal(&array, &g->paths.paths[column->field.path]);
}
