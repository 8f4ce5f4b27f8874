/* Finds out which declarations an undo takes back. redeclare.c makes the changes. */
#include "cmd/undo/declarations.h"

#include "cmd/undo/interim.h"
#include "schema/extensions.h"
#include "terminal/terminal.h"

/* ---- The history ---- */

static bool is_part_of_mistake(const struct undo_declarations *d, const struct past_change *change) {
  if (change->revision > d->until) return false;
  if (d->change == NULL) return true;
  /* A schema cannot be taken back past a later one that stays. */
  const struct undo_reversal *reversal = undo_reversals_find(&d->reversals, change->collection);
  const bool follows_kept_schema = command_changes_schema(change->command) && reversal != NULL &&
                                   undo_reversal_at(reversal, UINT64_MAX)->revision > reversal->last_revision;
  return !follows_kept_schema && origin_is_same_change(&change->origin, d->change);
}

static void follow_schema(struct undo_declarations *d, const struct past_change *change, bool is_mistake) {
  struct undo_reversal *reversal = undo_reversals_find(&d->reversals, change->collection);
  /* Beside one change, the old schema may be one that somebody else has declared within the range. */
  const uint64_t since = d->change != NULL ? change->revision - 1 : d->since;
  if (reversal == NULL && is_mistake) {
    reversal = *ARRAY_PUSH(d->reversals) = undo_reversal_new(change->collection, since, change->previous);
    reversal->number = d->number;
  }
  const struct slice text = change->record != NULL ? store_record_body(change->record) : slice_of("");
  if (reversal != NULL) undo_reversal_add(reversal, change->revision, text, is_mistake);
}

/* Gives the declaration that is named like `like` another state, or none. The list stays sorted. */
static void set_state(struct declarations *all, const struct declared *like, const struct declared *state) {
  const struct declared *old = declarations_find(all, like);
  if (old != NULL) {
    struct declared *place = &all->items.at[old - all->items.at];
    bytes_close(&place->json);
    *place = all->items.at[--all->items.n];
  }
  if (state != NULL) declarations_add_copy(all, state);
  declarations_sort(all);
}

/* The mistake has brought one declaration from `old` to `new`. If somebody else has changed it before, the
 * undo goes back only to that state. */
static void follow_declaration(struct undo_declarations *d, const struct declared *old,
                               const struct declared *new) {
  const struct declared *like = old != NULL ? old : new;
  if (declared_equal(old, new)) return;
  if (!declared_equal(old, declarations_find(&d->after, like))) set_state(&d->before, like, old);
  set_state(&d->after, like, new);
}

/* An entry has all references of its collection, so only its differences belong to the mistake. */
static void follow_mistake(struct undo_declarations *d, const struct past_change *change) {
  struct declarations stored = {0};
  declarations_read_stored(&stored, change->store, change->collection);
  declarations_sort(&stored);
  for (size_t i = 0; i < d->now.items.n; i++) {
    const struct declared *old = &d->now.items.at[i];
    if (slice_is(change->collection, old->collection))
      follow_declaration(d, old, declarations_find(&stored, old));
  }
  for (size_t i = 0; i < stored.items.n; i++)
    if (declarations_find(&d->now, &stored.items.at[i]) == NULL)
      follow_declaration(d, NULL, &stored.items.at[i]);
  declarations_close(&stored);
  declarations_add_collection(&d->named, change->collection);
}

static void follow_change(void *argument, const struct past_change *change) {
  struct undo_declarations *d = argument;
  /* A gap after the mistake matters only if it may hide a rename. */
  if (change->kind == PAST_UNKNOWN && d->missing_revision == 0 &&
      (change->revision <= d->until || d->reversals.n > 0))
    d->missing_revision = change->revision;
  if (change->kind == PAST_EXISTED) {
    if (!d->has_begun) {
      declarations_read_store(&d->before, change->store, d->subject);
      declarations_read_store(&d->after, change->store, d->subject);
      declarations_sort(&d->before);
      declarations_sort(&d->after);
    }
    declarations_read_store(&d->now, change->store, d->subject);
    declarations_sort(&d->now);
    d->has_begun = true;
  }
  if (change->kind != PAST_SETTING) return;

  const bool is_mistake = is_part_of_mistake(d, change);
  if (is_mistake) follow_mistake(d, change);
  declarations_read_stored(&d->now, change->store, change->collection);
  declarations_sort(&d->now);
  if (command_changes_schema(change->command)) follow_schema(d, change, is_mistake);
}

/* Reversing a rename moves the field's indexes, search and references back, so that needs no step. They are
 * compared under the names that the undo will give them. `schema` is the one under which `all` was read. */
static void give_old_names(struct declarations *all, struct undo_reversal *reversal,
                           const struct reversed_schema *schema, const renamed_fields *renames) {
  /* An unfinished table may still have them under the names that it ends. */
  if (schema != NULL && schema->is_unfinished && schema->schema != NULL && reversal->has_reused_name)
    declarations_give_new_names(all, reversal->collection, schema->schema);

  renamed_fields left = {0};
  for (size_t i = 0; i < renames->n; i++) *ARRAY_PUSH(left) = renames->at[i];
  while (left.n > 0) {
    struct interim_schema renaming = {.reversal = reversal,
                                      .renamed = undo_reversal_take_round(reversal, &left)};
    struct bytes text = {0};
    interim_schema_append(&renaming, &text);
    struct schema *table = schema_new_extended_table(slice_of_bytes(&text));
    if (schema_compile(table, &(size_t){SIZE_MAX}) == SCHEMA_VALID)
      declarations_give_new_names(all, reversal->collection, table);
    schema_release(table);
    bytes_close(&text);
    ARRAY_CLOSE(renaming.renamed);
  }
  ARRAY_CLOSE(left);
}

int undo_declarations_follow(struct undo_declarations *d, struct past *past,
                             const struct past_subject *subject, struct disk_fault *fault) {
  if (!past_has_declarations(past, subject, d->since, d->until)) return 0;
  d->subject = subject;
  const struct past_visitor visitor = {.change = follow_change, .argument = d, .wants_only_settings = true};
  const int error = past_visit_changes(past, subject, d->since, past_newest(past), &visitor, fault);
  for (size_t i = 0; i < d->reversals.n; i++) {
    struct undo_reversal *reversal = d->reversals.at[i];
    undo_reversal_end(reversal);
    const struct declared *newest = declarations_find_schema(&d->now, reversal->collection);
    if (newest != NULL) declarations_add_copy(&d->logged, newest);

    const struct reversed_schema *schema = undo_reversal_at(reversal, reversal->last_revision);
    renamed_fields renames = undo_reversal_list_renames(reversal, schema);
    give_old_names(&d->after, reversal, schema, &renames);
    ARRAY_CLOSE(renames);
  }
  declarations_sort(&d->logged);
  return error;
}

/* ---- The plan ---- */

/* The three states of one declaration. NULL stands for none. */
struct states {
  const struct declared *before, *after, *now;
};

/* Returns true if an interrupted undo may have left the declaration as it is now. It removes an index that
 * must be made anew, and a reference to the wrong parents. */
static bool is_half_done(struct states s, const struct undo_reversal *reversal) {
  if (s.now != NULL) return reversal != NULL && is_interim_schema(s.now, reversal);
  if (s.before == NULL || s.after == NULL) return false;
  if (s.before->kind == DECLARED_REFERENCE) return strcmp(s.before->to, s.after->to) != 0;
  return s.before->kind == DECLARED_INDEX &&
         ((s.before->unique == UNIQUE_NONE && s.after->unique != UNIQUE_NONE) ||
          (!s.before->has_caseless_order && s.after->has_caseless_order));
}

static void keep(struct undo_declarations *d, const struct declared *item, const char *reason) {
  bytes_printf(&d->kept, "  %s: ", item->collection);
  declared_append_title(item, &d->kept);
  bytes_printf(&d->kept, " %s\n", reason);
}

static void take_back(struct undo_declarations *d, struct states s) {
  if (s.now != NULL) declarations_add_copy(&d->present, s.now);
  if (s.before == NULL) return;
  struct declared *wanted = declarations_add_copy(&d->wanted, s.before);
  /* The history tells a schema's kind exactly, while a file may leave it open. */
  wanted->names_extended = wanted->names_formats = wanted->is_table;
  wanted->was_stored = true;
  wanted->ends_table = !wanted->is_table;
  wanted->is_unfinished = wanted->is_unverified = false;
}

/* A swap of two fields of one type may end with a schema that equals the old one. */
static bool has_hidden_renames(const struct undo_reversal *reversal) {
  return reversal->has_reused_name && !reversal->has_begun && reversal->to_rename.n > 0;
}

static void decide_schema(struct undo_declarations *d, struct undo_reversal *reversal) {
  const struct states s = {declarations_find_schema(&d->before, reversal->collection),
                           declarations_find_schema(&d->after, reversal->collection),
                           declarations_find_schema(&d->now, reversal->collection)};
  const bool is_back = declared_equal(s.now, s.before) && !has_hidden_renames(reversal);
  const bool is_changed = !is_back && !declared_equal(s.now, s.after) && !is_half_done(s, reversal);
  /* Only the history tells which field has a reused name, so it must have the cluster's schema. */
  const bool is_unknown = reversal->has_reused_name && !reversal->has_begun &&
                          !declared_equal(s.now, declarations_find_schema(&d->logged, reversal->collection));
  reversal->is_taken_back = !is_changed && !is_unknown;
  if (reversal->is_taken_back) {
    if (!is_back || (s.now != NULL && s.now->is_unfinished)) take_back(d, s);
    return;
  }
  const struct declared *named = s.now != NULL ? s.now : s.after != NULL ? s.after : s.before;
  if (is_unknown && (!is_changed || declared_equal(s.now, s.before)))
    keep(d, named,
         "is newer than the history that was read; repeat the undo, with a new copy if it reads one");
  else if (reversal->lost.n > 0 || (declared_equal(s.before, s.after) && removal_lacks_note(reversal)))
    keep(d, named, "was changed again, so its deleted values stay away; take back the newer change first");
  else if (!declared_equal(s.before, s.after))
    keep(d, named, "was changed again");
}

/* Decides on an index, a search or a reference. */
static void decide(struct undo_declarations *d, const struct declared *item) {
  if (item->kind == DECLARED_SCHEMA) return;
  const struct states s = {declarations_find(&d->before, item), declarations_find(&d->after, item),
                           declarations_find(&d->now, item)};
  const struct undo_reversal *reversal = undo_reversals_find(&d->reversals, slice_of(item->collection));
  const bool keeps_new_names = reversal != NULL && !reversal->is_taken_back &&
                               (reversal->to_rename.n > 0 || reversal->has_reused_name);
  /* An interrupted undo may have left a reference unverified. */
  const bool is_unverified =
      s.now != NULL && s.now->is_unverified && s.before != NULL && !s.before->is_unverified;
  if (!declarations_name_collection(&d->named, slice_of(item->collection))) return;
  if (declared_equal(s.now, s.before) ? !is_unverified : declared_equal(s.before, s.after)) return;

  if (keeps_new_names)
    keep(d, item, "stays with the table's new names");
  else if (declared_equal(s.now, s.after) || declared_equal(s.now, s.before) || is_half_done(s, NULL))
    take_back(d, s);
  else
    keep(d, item, "was changed again");
}

enum outcome undo_declarations_plan(struct undo_declarations *d, struct client *client) {
  if (d->named.collections.n == 0) return OUTCOME_DONE;
  if (client != NULL) {
    declarations_close(&d->now);
    d->now = (struct declarations){0};
    const enum outcome outcome = declarations_read_cluster(client, &d->requests, &d->named, &d->now);
    if (outcome != OUTCOME_DONE) return outcome;
  }
  declarations_close(&d->wanted);
  declarations_close(&d->present);
  d->kept.n = d->plan.steps.n = 0;

  for (size_t i = 0; i < d->reversals.n; i++) {
    struct undo_reversal *reversal = d->reversals.at[i];
    const struct reversed_schema *newest =
        reversal->has_begun ? NULL : undo_reversal_at(reversal, UINT64_MAX);
    give_old_names(&d->now, reversal, newest, &reversal->to_rename);
    decide_schema(d, reversal);
  }
  for (size_t i = 0; i < d->before.items.n; i++) decide(d, &d->before.items.at[i]);
  for (size_t i = 0; i < d->after.items.n; i++)
    if (declarations_find(&d->before, &d->after.items.at[i]) == NULL) decide(d, &d->after.items.at[i]);

  declarations_sort(&d->wanted);
  declarations_sort(&d->present);
  /* The node warns of a reference to an empty collection, unless the plan knows that name. */
  for (size_t i = 0; i < d->wanted.items.n; i++)
    if (d->wanted.items.at[i].kind == DECLARED_REFERENCE)
      declarations_add_collection(&d->wanted, slice_of(d->wanted.items.at[i].to));
  d->plan.file = &d->wanted;
  d->plan.cluster = &d->present;
  d->plan.is_quiet = true;
  plan_compare(&d->plan);
  for (size_t i = 0; i < d->reversals.n; i++) {
    /* The planner sees no difference then, but the undo will replace the schema. */
    const struct declared *wanted = declarations_find_schema(&d->wanted, d->reversals.at[i]->collection);
    const struct declared *present = declarations_find_schema(&d->present, d->reversals.at[i]->collection);
    if (has_hidden_renames(d->reversals.at[i]) && wanted != NULL && declared_equal(wanted, present))
      *ARRAY_PUSH(d->plan.steps) = (struct step){STEP_REPLACE, PHASE_STRICT, false, wanted, present};
  }
  for (size_t i = 0; i < d->plan.steps.n; i++) d->plan.steps.at[i].needs_prune = false;
  return OUTCOME_DONE;
}

bool undo_declarations_change_schema(const struct undo_declarations *d, const char *collection) {
  return declarations_find_schema(&d->wanted, collection) != NULL ||
         declarations_find_schema(&d->present, collection) != NULL;
}

bool undo_declarations_need_note(const struct undo_declarations *d) {
  for (size_t i = 0; i < d->reversals.n; i++)
    if (d->reversals.at[i]->is_taken_back && removal_lacks_note(d->reversals.at[i])) return true;
  return false;
}

bool undo_plan_stores_in(const struct undo_plan *plan, const char *collection) {
  const struct slice name = slice_of(collection);
  size_t at = FIRST_WHERE(i, 0, plan->writes_n, slice_compare(plan->writes[i].name.collection, name) >= 0);
  for (; at < plan->writes_n && slice_equal(plan->writes[at].name.collection, name); at++)
    if (undo_write_action(&plan->writes[at]) != UNDO_DELETE) return true;
  return false;
}

static void begin_line(const struct undo_reversal *reversal, const char *words, struct slice field,
                       struct bytes *out) {
  bytes_printf(out, "  %s: %s ", reversal->collection, words);
  terminal_show(field, SIZE_MAX, out);
}

static void describe_fields(const struct undo_declarations *d, const struct undo_reversal *reversal,
                            const struct undo_plan *documents, struct bytes *out) {
  const renamed_fields *renamed = &reversal->to_rename;
  const bool changes_schema = undo_declarations_change_schema(d, reversal->collection);
  const bool writes = documents == NULL || undo_plan_stores_in(documents, reversal->collection);
  for (size_t i = 0; changes_schema && i < renamed->n; i++) {
    const bool is_new = field_names_have(&reversal->to_remove, renamed->at[i].old_name);
    begin_line(reversal, is_new ? "rename the new field" : "rename the field", renamed->at[i].new_name, out);
    bytes_append_string(out, is_new ? " to " : " back to ");
    terminal_show(renamed->at[i].old_name, SIZE_MAX, out);
    bytes_append_string(out, is_new ? ", to free its name\n" : "\n");
  }
  for (size_t i = 0; changes_schema && i < reversal->stored_added.n; i++) {
    const struct field_place added = reversal->stored_added.at[i];
    const uint64_t later_n = added.field->later_values_n;
    struct slice name = added.name;
    for (size_t k = 0; k < renamed->n; k++)
      if (slice_equal(renamed->at[k].new_name, added.name)) name = renamed->at[k].old_name;
    begin_line(reversal, "remove the field", name, out);
    bytes_append_string(out, ", and DELETE its values");
    if (later_n > 0) bytes_printf(out, ", including %s that clients have written since", GROUPED(later_n));
    bytes_append_string(out, "\n");
  }
  if (changes_schema && reversal->cut_times_n > 0)
    bytes_printf(out, "  %s: CUT the last digits of %s time%s that clients have written since\n",
                 reversal->collection, GROUPED(reversal->cut_times_n), reversal->cut_times_n == 1 ? "" : "s");
  for (size_t i = 0; writes && i < reversal->lost.n; i++) {
    begin_line(reversal, "bring back the values of", reversal->lost.at[i], out);
    bytes_append_string(out, "\n");
  }
  if (!changes_schema && !writes && removal_lacks_note(reversal))
    bytes_printf(out,
                 "  %s: take back the removal of fields, so that other undos can bring their values back\n",
                 reversal->collection);
}

/* The history cannot tell a default from the same value in a client's request, so those values stay. */
static void warn_of_changed_defaults(struct undo_declarations *d, const struct undo_reversal *reversal) {
  const struct declared *now = declarations_find_schema(&d->present, reversal->collection);
  const struct slice old = properties_of(declarations_find_schema(&d->wanted, reversal->collection));
  if (now == NULL || !now->is_table) return;
  struct bytes name = {0}, old_quoted = {0};
  struct slice quoted, rules;
  for (struct json_cursor rest = json_open(properties_of(now)); json_next_member(&rest, &quoted, &rules);) {
    /* The name may belong to another field in the old schema. */
    name.n = old_quoted.n = 0;
    json_decode(quoted, &name);
    const struct field_place *place =
        reversed_schema_find(undo_reversal_at(reversal, UINT64_MAX), slice_of_bytes(&name));
    if (place != NULL && place->field->is_new) continue;
    name_quote(place != NULL ? place->field->old_name : slice_of_bytes(&name), &old_quoted);

    const struct slice old_rules = find_rule(old, slice_of_bytes(&old_quoted)),
                       value = field_of(rules, "default");
    if (old_rules.n == 0 || json_type(value) == JSON_NULL ||
        schemas_are_equal(value, field_of(old_rules, "default")))
      continue;
    bytes_printf(&d->warnings, "  %s: documents that were written meanwhile keep the default ",
                 reversal->collection);
    terminal_show_json(value, &d->warnings);
    bytes_append_string(&d->warnings, " of the field ");
    terminal_show_json(slice_of_bytes(&old_quoted), &d->warnings);
    bytes_append_string(&d->warnings, "\n");
  }
  bytes_close(&name);
  bytes_close(&old_quoted);
}

void undo_declarations_describe(struct undo_declarations *d, const struct undo_plan *documents) {
  for (size_t i = 0; i < d->reversals.n; i++) {
    if (!d->reversals.at[i]->is_taken_back) continue;
    describe_fields(d, d->reversals.at[i], documents, &d->changes);
    if (documents != NULL) warn_of_changed_defaults(d, d->reversals.at[i]);
  }
  for (enum phase phase = 0; phase <= PHASE_NEVER; phase++)
    for (size_t i = 0; i < d->plan.steps.n; i++)
      if (d->plan.steps.at[i].phase == phase) step_append(&d->plan.steps.at[i], &d->changes);
}

void undo_declarations_close(struct undo_declarations *d) {
  struct declarations *const lists[] = {&d->named,  &d->before, &d->after,  &d->now,
                                        &d->logged, &d->wanted, &d->present};
  for (size_t i = 0; i < sizeof lists / sizeof(struct declarations *); i++) declarations_close(lists[i]);
  for (size_t i = 0; i < d->reversals.n; i++) undo_reversal_free(d->reversals.at[i]);
  ARRAY_CLOSE(d->reversals);
  ARRAY_CLOSE(d->plan.steps);
  bytes_close(&d->changes);
  bytes_close(&d->kept);
  bytes_close(&d->warnings);
  bytes_close(&d->failures);
  *d = (struct undo_declarations){0};
}
