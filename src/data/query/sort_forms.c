#include "query/sort_forms.h"

#include "filter/instants.h"

bool sort_forms_have_one_order(const struct scan_report *report) {
  for (size_t i = 0; i < report->selection->query.keys_n; i++)
    if (!forms_and_layouts_sort_by_instants(report->forms[i], report->layouts[i])) return false;
  return report->goal.notes_forms;
}

static void note_forms(struct scan_report *report, const struct place *place) {
  const struct query *query = &report->selection->query;
  for (size_t i = 0; i < query->keys_n; i++)
    if (!order_key_has_ids(query, i))
      value_add_form(place->values[i], &report->forms[i], &report->layouts[i]);
}

bool sort_forms_note_match(struct scan *scan, const struct place *place) {
  note_forms(&scan->report, place);
  if (!scan->checks_cursor || sort_forms_have_one_order(&scan->report)) return true;

  scan->report.error =
      "The parameter after may come from an older node, which sorts times by their text. The "
      "sorted field has times in several forms, so the next page could repeat or miss "
      "documents. Start again at the first page, and follow its cursor.";
  scan->stage = SCAN_FINISHED;
  return false;
}

void sort_forms_note_cursor(struct scan *scan) {
  const struct selection *s = scan->report.selection;
  if (s->after.n == 0 || !place_may_be_among_times(&s->query, &scan->report.place)) return;
  scan->checks_cursor = !s->has_marked_cursor;
  if (scan->checks_cursor) scan->report.goal.notes_forms = true;
  if (scan->report.goal.notes_forms) note_forms(&scan->report, &scan->report.place);
}
