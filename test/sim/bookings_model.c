/* The committed documents of the workload "bookings", and what a read must show of them. The evaluator looks
 * at every document, and writes its result as text. Two results are the same if their texts are. */
#include "bookings.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

const char *const table_names[TABLES_N] = {"bookings", "accounts", "tickets", "notes"};
const char *const shown_fields[FIELDS_N] = {"v", "missing", "room", "amount"};

struct bookings *bookings_new(void) {
  struct bookings *b = memory_zalloc(sizeof *b);
  for (int table = 0; table < TABLES_N; table++)
    for (int row = 0; row < TABLE_ROWS; row++) b->rows[table][row] = QUEUE_OF(struct row);
  return b;
}

void bookings_free(struct bookings *b) {
  for (int table = 0; table < TABLES_N && b != NULL; table++)
    for (int row = 0; row < TABLE_ROWS; row++) queue_close(&b->rows[table][row]);
  free(b);
}

struct row bookings_row_at(const struct bookings *b, enum table table, int row, uint64_t index) {
  for (size_t n = b->rows[table][row].n; n > 0; n--) {
    const struct row *state = queue_at(&b->rows[table][row], n - 1);
    if (state->index <= index) return *state;
  }
  return (struct row){0};
}

static bool allows(unsigned bits, int number) {
  return bits == 0 || (bits >> number & 1) != 0;
}

static bool matches(const struct lookup *l, int id, struct row row) {
  if (row.value == 0) return false;
  if (l->kind == LOOKUP_DOCUMENT) return id == l->row;
  return allows(l->rooms, row.room) && allows(l->guests, row.guest) &&
         (l->to == 0 || (row.from < l->to && row.to > l->from));
}

static int sort_key(const struct lookup *l, struct row row) {
  return l->order == ORDER_FROM ? row.from : l->order == ORDER_AMOUNT_DOWN ? -row.amount : 0;
}

static void append_groups(const struct row *rows, const int *ids, int n, struct bytes *out) {
  int groups = 0;
  for (int room = 0; room < ROOMS; room++) {
    int count = 0, sum = 0;
    for (int i = 0; i < n; i++) {
      count += rows[ids[i]].room == room;
      sum += rows[ids[i]].room == room ? rows[ids[i]].amount : 0;
    }
    if (count > 0) bytes_printf(out, "room %d: %d with %d, ", room, count, sum);
    groups += count > 0;
  }
  bytes_printf(out, "count %d", groups);
}

int bookings_evaluate(const struct bookings *b, const struct lookup *l, uint64_t index, struct bytes *out) {
  struct row rows[TABLE_ROWS];
  int ids[TABLE_ROWS], n = 0;
  for (int id = 0; id < TABLE_ROWS; id++) {
    rows[id] = bookings_row_at(b, l->table, id, index);
    if (!matches(l, id, rows[id])) continue;
    int at = n++;
    for (; at > 0 && sort_key(l, rows[ids[at - 1]]) > sort_key(l, rows[id]); at--) ids[at] = ids[at - 1];
    ids[at] = id;
  }
  if (l->kind == LOOKUP_GROUPS) {
    append_groups(rows, ids, n, out);
    return n;
  }
  int begin = l->offset;
  while (begin < n && ids[begin] < l->first_row) begin++;
  const int end = l->kind == LOOKUP_DOCUMENT ? 1 : begin + l->limit;
  for (int i = begin; i < n && i < end; i++) {
    const struct row *row = &rows[ids[i]];
    const uint64_t guest = l->expands ? bookings_row_at(b, TABLE_ACCOUNTS, row->guest, index).value : 0;
    const int shown[FIELDS_N] = {(int)row->value, 0, row->room, row->amount};
    bytes_printf(out, "%c: %s %d guest %.*s v %" PRIu64 ", ", 'a' + ids[i], shown_fields[l->fields],
                 shown[l->fields], guest != 0, &(char){(char)('a' + row->guest)}, guest);
  }
  if (l->kind == LOOKUP_LIST && l->limit > 0 && n > end)
    bytes_printf(out, "more after %d, ", sort_key(l, rows[ids[end - 1]]));
  if (l->kind == LOOKUP_LIST && !l->omits_count) bytes_printf(out, "count %d", n);
  return n;
}

bool bookings_check_holds(const struct bookings *b, const struct booking_check *check, uint64_t index) {
  struct bytes now = {0}, then = {0};
  const int n = bookings_evaluate(b, &check->lookup, index, &now);
  bool holds = (n == 0) == (check->expectation == EXPECT_NOTHING);
  if (check->expectation == EXPECT_REVISION)
    holds =
        n == 1 && bookings_row_at(b, check->lookup.table, check->lookup.row, index).index == check->revision;
  if (check->expectation == EXPECT_SAME) {
    bookings_evaluate(b, &check->lookup, check->revision, &then);
    holds = strcmp(bytes_text(&now), bytes_text(&then)) == 0;
  }
  bytes_close(&now);
  bytes_close(&then);
  return holds;
}
