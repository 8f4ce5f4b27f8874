#include "cmd/undo/cut_times.h"

#include "declare/declarations.h"

/* The version must be a JSON object, or none. */
static struct slice find_value(struct undo_version version, struct slice quoted) {
  return version.body.at != NULL ? find_rule(json_trim(version.body), quoted) : (struct slice){0};
}

static bool has_fields(const struct undo_rules *rules, struct undo_version version) {
  return version.body.at != NULL && undo_is_json(rules, version.body) &&
         json_type(json_trim(version.body)) == JSON_OBJECT;
}

/* A time that the document has today was cut by the table's filling, and not by the undo. */
static bool writes_one_of(const struct undo_rules *rules, const struct undo_write *write,
                          struct slice fields) {
  if (!has_fields(rules, write->wanted)) return false;
  const struct undo_version now =
      has_fields(rules, undo_version_of(write->now)) ? undo_version_of(write->now) : (struct undo_version){0};
  struct slice quoted, ignored;
  for (struct json_cursor rest = json_open(fields); json_next_member(&rest, &quoted, &ignored);) {
    const struct slice wanted = find_value(write->wanted, quoted);
    if (wanted.n > 0 && !slice_equal(wanted, find_value(now, quoted))) return true;
  }
  return false;
}

void undo_list_cut_times(struct undo_plan *plan, const struct undo_rules *rules) {
  if (plan->writes_n == 0 || undo_tables_cut_version_at(rules->tables, 0) == NULL) return;

  /* A document may have several such versions, and the list is in the order of the writes. */
  bool *is_cut = memory_zalloc(plan->writes_n);
  const struct undo_cut_version *version;
  for (size_t i = 0; (version = undo_tables_cut_version_at(rules->tables, i)) != NULL; i++) {
    const struct undo_write *write =
        undo_plan_find(plan, (struct undo_name){version->collection, slice_of(version->id)});
    if (write != NULL && writes_one_of(rules, write, version->fields)) is_cut[write - plan->writes] = true;
  }

  for (size_t i = 0; i < plan->writes_n; i++)
    if (is_cut[i])
      undo_plan_note(plan, UNDO_CUT_TIMES,
                     (struct undo_note){plan->writes[i].name, "a time has more digits than the table keeps"});
  free(is_cut);
}
