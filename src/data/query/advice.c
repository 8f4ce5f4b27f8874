#include "query/advice.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "query/proposals.h"
#include "query/sample.h"

enum {
  GAIN_MIN = 2,                     /* an index must divide the work by this */
  STEPS_MAX = 3,                    /* a list should need no more indexes than this */
  LATE_GAIN_MIN = 8,                /* for more, they must divide the work by this */
  REQUEST_UNITS = 8192,             /* the work of any request beside its scan */
  UNITS_MAX = 32 * 1024 * 1024,     /* after so much work, no further proposal is tried */
  LAST_TRIAL_UNITS = UNITS_MAX / 4, /* after so much more, the work under way is broken off */
};

struct advisor {
  enum {
    ADVISOR_COUNTS_ENTRIES, /* of each tested field, in an index on that field alone */
    ADVISOR_COPIES_INDEXES, /* the declared ones that may help, also those that are not built yet */
    ADVISOR_MEASURES,       /* the cost with these */
    ADVISOR_TRIES,          /* each proposal beside them */
    ADVISOR_FREES,
    ADVISOR_IS_DONE,
  } stage;
  size_t next;      /* number of the stage's current field, index or proposal */
  bool is_declared; /* the sample has the indexes of that one */
  uint64_t units;   /* of all work so far */
  struct advisor_options options;

  struct selection selection; /* the scan's, without its cursor; it owns nothing */
  struct scan_goal goal;
  struct sample sample;
  struct proposals proposals;
  struct store_view *view; /* of the sample, while entries are counted; owned, or NULL */
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  struct index_use use;
  struct index_search *search; /* fills `found`; owned, or NULL */
  struct source found;

  struct estimate present; /* with the declared indexes */
  double best_score;
  struct advice best;
};

bool scan_may_need_index(const struct scan_report *scan) {
  if (scan->source == NULL || scan->source->type == SOURCE_ID_LIST || scan->collection.n == 0) return false;
  if (scan->selection->grouping != NULL || scan->selection->query.has_match) return true;
  const uint64_t found = scan->given > scan->kept_n ? scan->given : scan->kept_n,
                 needed = found - smaller_of(found, scan->goal.offset);
  return scan_work_in_documents(scan) > GAIN_MIN * needed;
}

struct advisor *advisor_new(const struct scan_report *scan, const struct store *store,
                            const struct advisor_options *options) {
  const struct selection *s = scan->selection;
  struct advisor *a = memory_zalloc(sizeof *a);
  a->options = *options;
  if (options->working_n != NULL) ++*options->working_n;
  a->selection = *s;
  a->selection.after = (struct bytes){0};
  a->selection.after_id = (struct bytes){0};
  a->selection.after_place = (struct place){0};
  a->selection.has_short_cursor = false;
  a->selection.statistics = (struct ranking_statistics){0};
  a->goal = scan->goal;
  a->goal.after = (struct slice){0};
  a->goal.disabled = 0;
  sample_open(&a->sample, scan, store, options->sample_documents_max, options->seed);
  proposals_begin(&a->proposals, scan, store);
  return a;
}

/* ---- The tested fields ---- */

static void end_search(struct advisor *a) {
  index_search_free(a->search);
  source_close(&a->found);
  store_view_free(a->view);
  a->search = NULL;
  a->view = NULL;
}

static void count_entries(struct advisor *a, struct tested_field *field, size_t *budget) {
  const struct slice name = slice_of(field->index.name);
  if (!a->is_declared) {
    sample_declare_index(&a->sample, name, field->index.is_caseless);
    a->is_declared = true;
    return;
  }
  if (a->search == NULL) {
    a->view = store_view_take_documents(a->sample.store);
    const size_t n = store_view_field_indexes(a->view, a->sample.collection, a->indexes);
    assert(n == 1);
    (void)n;
    a->use = (struct index_use){.index = a->indexes,
                                .on_elements = field->on_elements,
                                .filter = field->filter,
                                .is_caseless = field->index.is_caseless};
  }
  if (!index_search_step(&a->search, &a->found, &a->use, &a->selection.query, budget)) return;
  field->entries = a->found.candidates;
  end_search(a);
  sample_remove_index(&a->sample, name);
  a->is_declared = false;
  a->next++;
}

/* ---- The trials ---- */

/* Returns the cost that the sample cannot tell from 0: that of the documents between a few of its own. */
static double unresolved_units(const struct sample *sample) {
  enum { DOCUMENTS = 3, SAMPLE_UNITS = 128 };
  return DOCUMENTS * (sample_scale(sample) - 1) *
         (SAMPLE_UNITS + (double)sample->bytes / (double)sample->n / 2);
}

/* The proposal with the lowest score wins. A smaller one serves more queries, and costs writes less. So each
 * further field or index must save a part of the work. But the sort keys are worth their place, since the
 * index then stays as fast when its values get more documents. No weight reaches GAIN_MIN: the loser would be
 * the next advice. */
static double score_of(const struct advisor *a, const struct proposal *proposal, struct estimate estimate) {
  const double unresolved = unresolved_units(&a->sample);
  /* The planner counts many matches from keys alone, but reads the documents of the few in the sample. */
  const bool counts_slowly = proposal->lacks_tested && estimate.units > 4 * REQUEST_UNITS;
  const double extras =
      (double)(proposal->fields_n + proposal->n - (proposal->lacks_order || counts_slowly ? 0 : 2));
  double units = estimate.units;
  /* Values that are rare in the sample may still fill many pages. */
  if (estimate.has_few_matches && units < unresolved)
    units = proposal->has_order ? unresolved / 2 : unresolved;
  return (units + REQUEST_UNITS) * (1 + extras / (3 + extras));
}

/* A small collection will grow, so its requests' constant work counts less. */
static bool is_much_cheaper(const struct advisor *a, const struct proposal *proposal,
                            struct estimate estimate) {
  const double constant = (double)smaller_of(REQUEST_UNITS, a->sample.all_n);
  const double gain = a->present.indexes_n + proposal->n > STEPS_MAX ? LATE_GAIN_MIN : GAIN_MIN;
  return gain * (estimate.units + constant) < a->present.units + constant;
}

static bool can_be_declared(const struct advisor *a, const struct proposal *proposal) {
  size_t n = a->proposals.declared_n;
  for (size_t i = 0; i < proposal->n; i++)
    n += proposals_find_declared(&a->proposals, proposal->indexes[i].name) == NULL;
  return n == a->proposals.declared_n || n <= a->options.indexes_max;
}

/* The first call declares the proposal's indexes in the sample. Later calls measure the list with them, and
 * the last one removes them and moves on to the next proposal. */
static void try_proposal(struct advisor *a, const struct proposal *proposal, size_t *budget) {
  const struct advice *const end = proposal->indexes + proposal->n;
  struct estimate estimate;
  if (!a->is_declared) {
    /* With the indexes that the list has by now, the advice would take more than three steps. */
    const bool is_too_late = proposal->needs_many_steps && a->present.indexes_n > 0;
    a->is_declared = a->units < UNITS_MAX && !is_too_late && can_be_declared(a, proposal);
    if (!a->is_declared) {
      a->next++;
      return;
    }
    for (const struct advice *index = proposal->indexes; index < end; index++)
      sample_declare_index(&a->sample, slice_of(index->name), index->is_caseless);
    return;
  }
  if (!sample_estimate(&a->sample, &a->selection, &a->goal, &estimate, budget)) return;
  const double score = score_of(a, proposal, estimate);
  if (is_much_cheaper(a, proposal, estimate) && (a->best.name[0] == '\0' || score < a->best_score)) {
    a->best = proposal->indexes[0];
    a->best_score = score;
  }
  for (const struct advice *index = proposal->indexes; index < end; index++) {
    sample_remove_index(&a->sample, slice_of(index->name));
    /* If the trial has only added the caseless order to a declared index, that index comes back. */
    if (proposals_find_declared(&a->proposals, index->name) != NULL)
      sample_declare_index(&a->sample, slice_of(index->name), false);
  }
  a->is_declared = false;
  a->next++;
}

static void end_stage(struct advisor *a) {
  a->stage++;
  a->next = 0;
}

static void end_trials(struct advisor *a) {
  end_search(a);
  a->stage = ADVISOR_FREES;
}

void advisor_give_up(struct advisor *a) {
  if (a->stage >= ADVISOR_FREES) return;
  a->best = (struct advice){0};
  end_trials(a);
}

/* Indexes on arrays can be far larger than their documents. The costs of different samples cannot be
 * compared, so the trials begin again. */
static void shrink_sample(struct advisor *a, size_t *budget) {
  if (!sample_shrink_step(&a->sample, budget)) return;
  if (a->stage > ADVISOR_COPIES_INDEXES) a->stage = ADVISOR_COPIES_INDEXES;
  a->next = 0;
  a->is_declared = false;
  a->best = (struct advice){0};
}

static void work(struct advisor *a, const struct store *store, size_t *budget) {
  struct proposals *p = &a->proposals;
  if (a->units > UNITS_MAX + LAST_TRIAL_UNITS) end_trials(a);
  if (a->stage != ADVISOR_FREES) {
    if (sample_is_too_large(&a->sample)) {
      shrink_sample(a, budget);
      return;
    }
    if (!sample_prepare(&a->sample, store, budget)) return;
    if (a->sample.n == 0) end_trials(a); /* no document fits */
  }
  switch (a->stage) {
  case ADVISOR_COUNTS_ENTRIES:
    if (a->next < p->tested_n) {
      count_entries(a, &p->tested[a->next], budget);
      break;
    }
    proposals_make(p, a->sample.n, a->goal.counts);
    end_stage(a);
    if (p->n == 0) a->stage = ADVISOR_FREES;
    break;
  case ADVISOR_COPIES_INDEXES: /* one by one, since each build has buffers */
    if (a->next == p->declared_n) {
      end_stage(a);
      break;
    }
    if ((p->unrelated & bit_at(a->next)) == 0)
      sample_declare_index(&a->sample, slice_of(p->declared[a->next].name), p->declared[a->next].is_caseless);
    a->next++;
    break;
  case ADVISOR_MEASURES:
    if (!sample_estimate(&a->sample, &a->selection, &a->goal, &a->present, budget)) break;
    end_stage(a);
    if (a->present.has_few_matches && a->present.units < unresolved_units(&a->sample))
      a->stage = ADVISOR_FREES;
    break;
  case ADVISOR_TRIES:
    if (a->next < p->n)
      try_proposal(a, &p->all[a->next], budget);
    else
      end_stage(a);
    break;
  case ADVISOR_FREES:
    if (sample_close_step(&a->sample, budget)) end_stage(a);
    break;
  case ADVISOR_IS_DONE:
    break;
  }
}

bool advisor_step(struct advisor *a, const struct store *store, size_t *budget) {
  enum { STAGE_UNITS = 256 };
  while (*budget > 0 && a->stage != ADVISOR_IS_DONE) {
    const size_t before = *budget;
    work(a, store, budget);
    budget_spend(budget, STAGE_UNITS);
    a->units += before - *budget;
  }
  return a->stage == ADVISOR_IS_DONE;
}

struct advice advisor_result(const struct advisor *a, const struct store *store) {
  const struct slice collection = a->sample.collection, name = slice_of(a->best.name);
  struct store_index declared;
  uint64_t bytes;
  assert(a->stage == ADVISOR_IS_DONE);
  if (name.n == 0) return a->best;
  const bool is_declared = store_find_index(store, collection, name, &declared);
  if (is_declared ? declared.has_caseless_order || !a->best.is_caseless
                  : store_index_at(store, STORE_INDEXES_MAX - 1, &declared))
    return (struct advice){0};
  const bool fits = a->best.is_caseless ? store_caseless_order_fits_in_memory(store, collection, name, &bytes)
                                        : store_index_fits_in_memory(store, collection, name, &bytes);
  return fits ? a->best : (struct advice){0};
}

size_t advisor_memory_bytes(const struct advisor *a) {
  return a != NULL ? sizeof *a + sample_memory_bytes(&a->sample) : 0;
}

void advisor_free(struct advisor *a) {
  size_t budget = SIZE_MAX;
  if (a == NULL) return;
  if (a->options.working_n != NULL) --*a->options.working_n;
  end_search(a);
  const bool is_closed = sample_close_step(&a->sample, &budget);
  assert(is_closed);
  (void)is_closed;
  free(a);
}
