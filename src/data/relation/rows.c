/* Writes a document with its joins, depth first, and then its computed fields. So a page fetches little more
 * than it has space for. */
#include "filter/sieve.h"
#include "relation/internal.h"

/* One document that is being written. */
struct frame {
  struct part *part;
  const struct store_record *record;
  size_t text_from; /* where it begins in the output */
  enum {
    FRAME_COPIES,  /* its own fields */
    FRAME_STRIPS,  /* copying them again, without those that a join or a computed field replaces */
    FRAME_FETCHES, /* the result of `join` */
    FRAME_LISTS,   /* writing the documents of that result */
    FRAME_ENDS,    /* its computed fields */
  } stage;
  struct part *join;
  struct document_span result;
  size_t written_n; /* of the result */
};

struct row_writer {
  struct frame frames[1 + RELATION_LEVELS_MAX];
  size_t depth;
  uint64_t documents_n;      /* in the results of all rows */
  struct bytes copy;         /* for FRAME_STRIPS; owned */
  struct json_cursor fields; /* in `copy` */
  struct selected_row row;
};

/* The frames and most of the row stay unset until they are used. */
static struct row_writer *row_writer_new(void) {
  struct row_writer *w = memory_alloc(sizeof *w);
  w->depth = 0;
  w->documents_n = 0;
  w->copy = (struct bytes){0};
  selected_row_open(&w->row);
  return w;
}

size_t row_writer_bytes(const struct row_writer *w) {
  return w != NULL ? sizeof *w + w->copy.capacity : 0;
}

void row_writer_free(struct row_writer *w) {
  if (w != NULL) bytes_close(&w->copy);
  free(w);
}

/* Uses LEB128, since each byte costs time in the digest. Etags depend on this form, so it must never change.
 */
static void note_number(struct bytes *versions, uint64_t number) {
  enum { BYTES_MAX = 10, MORE = 0x80 };
  if (versions == NULL) return;
  uint8_t *at = bytes_reserve(versions, BYTES_MAX);
  for (; number >= MORE; number /= MORE) *at++ = (uint8_t)(number | MORE);
  *at++ = (uint8_t)number;
  versions->n = (size_t)(at - versions->data);
}

static void push_frame(struct row_writer *w, struct part *part, const struct store_record *record,
                       struct bytes *versions, const struct bytes *out) {
  assert(w->depth == part->level);
  w->frames[w->depth++] =
      (struct frame){.part = part, .record = record, .text_from = out->n, .join = part->joins};
  if (versions == NULL) return;
  note_number(versions, record->revision);
  note_number(versions, record->id_bytes);
  bytes_append_slice(versions, store_record_id(record));
}

static void begin_field(struct slice quoted_name, struct bytes *out) {
  if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
  bytes_append_slice(out, quoted_name);
  bytes_append_string(out, ":");
}

/* Only the root has computed fields. */
static size_t count_computed(const struct part *part) {
  return part->outer == NULL && part->all->derived != NULL ? part->all->derived->computed_n : 0;
}

static void write_value(struct slice value, struct bytes *versions, struct bytes *out, size_t *budget) {
  bytes_append_slice(out, value);
  note_number(versions, value.n);
  if (versions != NULL) bytes_append_slice(versions, value);
  budget_spend(budget, value.n);
}

/* ---- The document's own fields ---- */

/* Returns true if the text has an escape that may stand for a character which needs none. */
static bool has_optional_escape(struct slice text) {
  const char *end = text.at + text.n;
  for (const char *at = text.at; at + 1 < end; at += 2) {
    at = memchr(at, '\\', (size_t)(end - 1 - at));
    if (at == NULL) return false;
    if (at[1] == 'u' || at[1] == '/') return true;
  }
  return false;
}

/* A name with a control character has several spellings even without optional escapes. */
static bool may_have_name(struct slice object, const struct bytes *quoted_name, size_t *budget) {
  enum { SEARCHED_PER_UNIT = 16, TRIES_MAX = 16 };
  const struct slice name = slice_of_bytes(quoted_name);
  budget_spend(budget, object.n / SEARCHED_PER_UNIT);
  if (memchr(name.at, '\\', name.n) != NULL) return true;

  /* The sieve is five times as fast as memmem(). It looks at both ends of a text, and two quotes say little.
   */
  const struct slice unopened = {name.at + 1, name.n - 1};
  if (object.n >= unopened.n + SIEVE_BYTES_MIN &&
      sieve_find_candidate(object, object.at, unopened, &(size_t){TRIES_MAX}) == NULL)
    return false;
  return memmem(object.at, object.n, name.at, name.n) != NULL;
}

/* A search of the bytes is much faster than a walk, but cannot pause, and finds only one spelling. */
static bool may_have_joined_name(const struct part *part, struct slice object, size_t *budget) {
  enum { SEARCHED_BYTES_MAX = 16 * 1024 };
  if (object.n > SEARCHED_BYTES_MAX || has_optional_escape(object)) return true;
  for (const struct part *join = part->joins; join != NULL; join = join->next_join)
    if (may_have_name(object, &join->quoted_name, budget)) return true;
  for (size_t i = 0; i < count_computed(part); i++)
    if (may_have_name(object, &part->all->derived->computed[i].quoted_name, budget)) return true;
  return false;
}

static void begin_next_join(struct frame *f) {
  f->stage = f->join != NULL ? FRAME_FETCHES : FRAME_ENDS;
}

/* Reopens the object that the output ends with, so that the joins can follow. */
static void reopen_document(struct row_writer *w, struct frame *f, struct bytes *out, size_t *budget) {
  const char *begin = (const char *)out->data + f->text_from, *end = (const char *)out->data + out->n;
  if (selection_wraps_documents(f->part->selection)) { /* the wrapper's other fields are numbers */
    begin = memchr(begin + 1, '{', (size_t)(end - begin - 1));
    end--;
  }
  const struct slice object = json_trim((struct slice){begin, (size_t)(end - begin)});
  size_t kept_bytes = json_trim((struct slice){object.at, object.n - 1}).n;
  begin_next_join(f);
  if (may_have_joined_name(f->part, object, budget)) {
    w->copy.n = 0;
    bytes_append_slice(&w->copy, object);
    w->fields = json_open(slice_of_bytes(&w->copy));
    kept_bytes = 1;
    f->stage = FRAME_STRIPS;
  }
  out->n = (size_t)(object.at - (const char *)out->data) + kept_bytes;
}

static void strip_next_field(struct row_writer *w, struct frame *f, struct bytes *out, size_t *budget) {
  enum { NAME_UNITS = 8, BYTES_PER_UNIT = 8 };
  struct slice name, value;
  if (!json_next_member(&w->fields, &name, &value)) {
    begin_next_join(f);
    return;
  }
  budget_spend(budget, (name.n + value.n) / BYTES_PER_UNIT);
  for (const struct part *join = f->part->joins; join != NULL; join = join->next_join) {
    budget_spend(budget, NAME_UNITS);
    if (json_strings_equal(name, slice_of_bytes(&join->quoted_name))) return;
  }
  for (size_t i = 0; i < count_computed(f->part); i++) {
    budget_spend(budget, NAME_UNITS);
    if (json_strings_equal(name, slice_of_bytes(&f->part->all->derived->computed[i].quoted_name))) return;
  }
  begin_field(name, out);
  bytes_append_slice(out, value);
}

/* ---- The joins ---- */

static void begin_result(struct row_writer *w, struct frame *f, struct bytes *versions, struct bytes *out,
                         size_t *budget) {
  begin_field(slice_of_bytes(&f->join->quoted_name), out);
  if (!part_is_total(f->join)) note_number(versions, f->result.n);
  if (part_is_total(f->join)) {
    const struct slice total = part_total_text(f->join, f->result, budget);
    struct bytes *error = &f->join->all->run->error;
    if (total.at == NULL && error->n == 0) part_explain_total(f->join, f->result, error);
    write_value(total.at != NULL ? total : slice_of("null"), versions, out, budget);
    f->result.n = 0;
  } else if (f->join->kind == PART_COUNT) {
    bytes_append_u64(out, f->result.n);
    f->result.n = 0;
  } else if (part_gives_array(f->join)) {
    bytes_append_string(out, "[");
  } else if (f->result.n == 0) {
    bytes_append_string(out, "null");
  }
  w->documents_n += f->result.n;
  f->written_n = 0;
  f->stage = FRAME_LISTS;
}

static void continue_result(struct row_writer *w, struct frame *f, struct bytes *versions,
                            struct bytes *out) {
  enum { AHEAD = 8 }; /* the documents of a long result have left the cache */
  if (f->written_n < f->result.n) {
    const struct store_record *const *next = f->join->run->found.at + f->result.first + f->written_n;
    if (f->written_n + AHEAD < f->result.n) reader_prefetch(next[AHEAD]);
    if (f->written_n++ > 0) bytes_append_string(out, ",");
    push_frame(w, f->join, *next, versions, out);
    return;
  }
  if (part_gives_array(f->join)) bytes_append_string(out, "]");
  f->join = f->join->next_join;
  begin_next_join(f);
}

static void end_document(struct row_writer *w, const struct frame *f, struct bytes *versions,
                         struct bytes *out, size_t *budget) {
  const struct relations *all = f->part->all;
  const size_t computed_n = count_computed(f->part);
  if (computed_n > 0 && !deriver_compute_row(all->run->deriver, f->record, budget)) return;
  for (size_t i = 0; i < computed_n; i++) {
    const struct computed_field *computed = &all->derived->computed[i];
    begin_field(slice_of_bytes(&computed->quoted_name), out);
    write_value(deriver_computed_value(all->run->deriver, computed), versions, out, budget);
  }
  bytes_append_string(out, selection_wraps_documents(f->part->selection) ? "}}" : "}");
  w->depth--;
}

enum row_result relations_write_row(struct relations *all, const struct joined_row *row, struct bytes *out,
                                    size_t *budget) {
  if (all->run->writer == NULL) all->run->writer = row_writer_new();
  struct row_writer *w = all->run->writer;
  w->row.score = row->score;
  if (w->depth == 0 && all->run->options.streams) { /* each row of an export has its own limit */
    relations_limit_memory(all);
    w->documents_n = 0;
  }
  if (w->depth == 0) push_frame(w, all->parts[0], row->record, row->versions, out);
  while (w->depth > 0) {
    struct frame *f = &w->frames[w->depth - 1];
    if (w->documents_n > RELATION_DOCUMENTS_MAX) return ROW_TOO_MANY;
    /* Half a copy does not count, since the result must not depend on the size of the steps. */
    if (out->n > row->out_bytes_max && !w->row.has_begun) return ROW_TOO_LONG;
    if (*budget == 0) return ROW_MORE;
    switch (f->stage) {
    case FRAME_COPIES:
      if (!selected_row_write(&w->row, f->part->selection, f->record, row->expires_in_s, out, budget)) break;
      if (row->versions != NULL)
        budget_spend(budget, ID_UNITS + 2 * (size_t)f->record->id_bytes); /* for the digest */
      if (f->join != NULL || count_computed(f->part) > 0)
        reopen_document(w, f, out, budget);
      else
        w->depth--;
      break;
    case FRAME_STRIPS:
      strip_next_field(w, f, out, budget);
      break;
    case FRAME_FETCHES:
      if (!join_fetch(f->join, f->record, &f->result, budget)) break;
      begin_result(w, f, row->versions, out, budget);
      budget_spend(budget, ID_UNITS + f->join->quoted_name.n);
      break;
    case FRAME_LISTS:
      continue_result(w, f, row->versions, out);
      break;
    case FRAME_ENDS:
      end_document(w, f, row->versions, out, budget);
      break;
    }
  }
  return ROW_WRITTEN;
}
