/* Declares a table's indexes and references, and notes those that Coracle cannot express. A collection has
 * room for few indexes, so unique ones come first, then those of references, and then the others. */
#include "cmd/sqlite/index_sql.h"
#include "cmd/sqlite/rows.h"
#include "filter/query.h"
#include "store/field_index.h"
#include "json/paths.h"

#include <stdio.h>
#include <strings.h>

#define NO_ROOM "too many indexes"
#define BAD_NAME "unusable name"
#define HOLDS_JSON "JSON"
#define EQUAL_VALUES "converted values are equal"

struct sql_index {
  struct sql_column *columns[INDEX_FIELDS_MAX];
  size_t n;
  struct bytes name;    /* owned; in the cluster */
  struct bytes title;   /* owned; in the plan */
  const char *obstacle; /* why it is left behind, or NULL */
  bool is_unique;
  bool has_id;      /* it compares the id exactly, so the ids alone keep it unique */
  bool needs_check; /* SQLite's index does not prove that the documents are unique */
  bool has_nocase, has_binary, has_other_collation; /* among the columns that can hold text */
};

struct constraints {
  struct catalog *catalog;
  const struct sql_table *table;
  ARRAY_OF(struct sql_index) indexes;
  size_t first; /* of the table's indexes and references among the declarations */
  size_t declared_indexes_n;
};

/* Appends the path of a field: its name, or a JSON pointer if the name would mean something else. Returns
 * false if it has no path. */
static bool append_path(const char *field, struct bytes *out) {
  const bool is_plain = field[0] != '\0' && field[0] != '/' &&
                        !json_path_looks_like_expression(slice_of(field)) &&
                        !query_field_has_direction(slice_of(field));
  if (!is_plain) bytes_append_string(out, "/");
  for (const char *c = field; *c != '\0'; c++) {
    if (!is_plain && (*c == '~' || *c == '/'))
      bytes_append_string(out, *c == '~' ? "~0" : "~1");
    else
      bytes_append(out, c, 1);
  }
  return strcmp(field, "*") != 0 && index_member_is_valid(slice_of_bytes(out));
}

/* ---- Reading indexes ---- */

static void add_column(struct sql_index *index, struct sql_column *column, const char *collation) {
  for (size_t i = 0; i < index->n; i++)
    if (index->columns[i] == column) return;
  index->has_id |= strcmp(column->field, "id") == 0 && strcasecmp(collation, "BINARY") == 0;
  bytes_printf(&index->title, "%s%s", index->n > 0 ? "+" : "", column->field);
  if (index->n == INDEX_FIELDS_MAX) {
    index->obstacle = "over four columns";
    return;
  }
  if (index->n > 0) bytes_append_string(&index->name, ",");
  index->columns[index->n++] = column;
  if (!append_path(column->field, &index->name)) index->obstacle = BAD_NAME;

  if (column_affinity(column) == SQL_INTEGER && !(column->seen.types & SQL_STRINGS)) return;
  if (strcasecmp(collation, "NOCASE") == 0)
    index->has_nocase = true;
  else if (strcasecmp(collation, "BINARY") == 0)
    index->has_binary = true;
  else
    index->has_other_collation = true;
}

/* Coracle's unique indexes skip nulls, and can ignore case as SQLite's lower() does. So they can stand for
 * some with a condition or an expression. `sql` is the CREATE INDEX, or empty. */
static void read_index(struct constraints *c, const char *name, const char *sql, bool is_unique,
                       bool is_partial) {
  enum { POSITION, COLUMN, COLLATION, IS_COLUMN };
  struct database *db = c->catalog->db;
  struct sql_index index = {.is_unique = is_unique, .needs_check = is_partial};
  const char *keys =
      "SELECT seqno, name, coll, cid >= 0 FROM pragma_index_xinfo(%Q) WHERE key ORDER BY seqno";
  for (sqlite3_stmt *row = database_query(db, keys, name); database_next(db, &row);) {
    struct sql_column *column = catalog_find_column(c->table, database_text(row, COLUMN));
    if (sqlite.column_int64(row, IS_COLUMN) != 0 && column != NULL) {
      add_column(&index, column, database_text(row, COLLATION));
      continue;
    }
    struct sql_column *folded =
        index_sql_folded_column(c->table, sql, (size_t)sqlite.column_int64(row, POSITION));
    index.needs_check = true;
    if (is_unique && folded != NULL)
      add_column(&index, folded, "NOCASE");
    else
      index.obstacle = "expression";
  }
  if (is_partial && index.obstacle == NULL &&
      !(is_unique && index_sql_only_skips_nulls(c->table, sql, index.columns, index.n)))
    index.obstacle = "partial";
  for (size_t i = 0; i < index.n; i++) {
    index.needs_check |= conversion_may_merge_values(db, index.columns[i]);
    /* Coracle would want each element of an array to be unique. */
    if (is_unique && index.obstacle == NULL && index.columns[i]->conversion.kind == CONVERT_JSON)
      index.obstacle = HOLDS_JSON;
  }
  /* The user knows an index by its name, unless SQLite has made that up. */
  if (strstr(name, "sqlite_autoindex_") != name) {
    index.title.n = 0;
    bytes_append_string(&index.title, name);
  }
  *ARRAY_PUSH(c->indexes) = index;
}

/* SQLite has skipped these (database.c). It stores the first words of each definition in capitals. */
static void read_unparsed_indexes(struct constraints *c) {
  enum { NAME, IS_UNIQUE };
  const char *sql = "SELECT name, sql GLOB 'CREATE UNIQUE*' FROM sqlite_schema WHERE type = 'index' AND "
                    "tbl_name = %Q COLLATE NOCASE AND name NOT IN (SELECT name FROM pragma_index_list(%Q))";
  struct database *db = c->catalog->db;
  if (!db->skips_definitions) return;
  for (sqlite3_stmt *row = database_query(db, sql, c->table->name, c->table->name);
       database_next(db, &row);) {
    struct sql_index *index = ARRAY_PUSH(c->indexes);
    *index = (struct sql_index){.obstacle = "needs a newer SQLite",
                                .is_unique = sqlite.column_int64(row, IS_UNIQUE) != 0};
    bytes_append_string(&index->title, database_text(row, NAME));
  }
}

/* ---- Declaring indexes ---- */

/* Returns false if there is no room. Indexes on the same fields become one, with the stricter rule. */
static bool declare_index(struct constraints *c, const char *name, enum uniqueness unique) {
  struct declarations *all = &c->catalog->declarations;
  for (size_t i = c->first; i < all->items.n; i++) {
    struct declared *item = &all->items.at[i];
    if (item->kind != DECLARED_INDEX || strcmp(item->name, name) != 0) continue;
    if (unique > item->unique) item->unique = unique;
    return true;
  }
  if (c->declared_indexes_n == STORE_INDEXES_OF_ONE_MAX) return false;
  c->declared_indexes_n++;
  declarations_add(all, DECLARED_INDEX, slice_of(c->table->collection), slice_of(name))->unique = unique;
  return true;
}

/* Returns what is lost, or NULL. */
static const char *carry_index(struct constraints *c, struct sql_index *index) {
  if (index->obstacle != NULL) return index->obstacle;
  const char *name = bytes_text(&index->name);
  const bool is_id = strcmp(name, "id") == 0;
  if (!index->is_unique) return is_id || declare_index(c, name, UNIQUE_NONE) ? NULL : NO_ROOM;

  const bool is_caseless = index->has_nocase && !index->has_binary && !index->has_other_collation;
  if (is_caseless || !is_id) {
    if (index->needs_check && has_duplicates(c->catalog->db, c->table, index->columns, index->n, is_caseless))
      return EQUAL_VALUES;
    if (!declare_index(c, name, is_caseless ? UNIQUE_ASCII : UNIQUE_EXACT)) return NO_ROOM;
  }
  return !is_caseless && (index->has_nocase || index->has_other_collation) ? "only its collation" : NULL;
}

/* Offers to keep the index's columns as they are, if only their conversion is in its way. */
static void offer_to_keep_values(struct constraints *c, const struct sql_index *index, const char *loss,
                                 struct csv_question *question) {
  struct bytes columns = {0};
  bool helps = strcmp(loss, EQUAL_VALUES) == 0 || strcmp(loss, HOLDS_JSON) == 0, has_text = false;
  for (size_t i = 0; i < index->n; i++) {
    struct sql_column kept = *index->columns[i];
    kept.conversion.kind = CONVERT_NOTHING;
    if (kept.seen.types & (SQL_BYTES | SQL_REAL))
      helps &= !conversion_may_merge_values(c->catalog->db, &kept);
    if (index->columns[i]->conversion.kind == CONVERT_NOTHING) continue;

    /* Another option already names the column, or its references would no longer match. */
    if (kept.request != REQUEST_NONE || kept.is_reference || index->columns[i] == c->table->id) helps = false;
    has_text |= !(kept.seen.types & SQL_NUMBERS);
    append_column_choice(c->table, &kept, &columns);
  }
  if (helps && columns.n > 0)
    csv_offer(question, has_text ? "text" : "numbers", CSV_ADDS, slice_of_bytes(&columns),
              "keep the values as they are, and unique");
  bytes_close(&columns);
}

static void doubt_uniqueness(struct constraints *c, struct sql_index *index, const char *loss) {
  struct bytes name = {0};
  if (!duplicates_are_allowed(c->catalog, c->table, bytes_text(&index->title), &name)) {
    struct csv_question *question =
        doubts_add(&c->catalog->doubts, "the uniqueness of %s would be lost (%s)", bytes_text(&name), loss);
    offer_to_keep_values(c, index, loss, question);
    csv_offer(question, "allow-duplicates", CSV_ADDS, slice_of_bytes(&name),
              "accept later writes that SQLite would refuse");
  }
  bytes_close(&name);
}

static void carry_indexes(struct constraints *c, bool are_unique) {
  for (size_t i = 0; i < c->indexes.n; i++) {
    struct sql_index *index = &c->indexes.at[i];
    const char *loss = index->is_unique == are_unique ? carry_index(c, index) : NULL;
    if (loss == NULL) continue;

    const bool loses_uniqueness = are_unique && !index->has_id;
    notes_add(&c->catalog->notes, loses_uniqueness ? LEFT_UNIQUENESS : LEFT_INDEXES, c->table->collection,
              "%s: %s", bytes_text(&index->title), loss);
    if (loses_uniqueness) doubt_uniqueness(c, index, loss);
  }
}

/* ---- References ---- */

/* A reference needs an index that begins with its field. Returns false if there is no room for one. */
static bool provide_index(struct constraints *c, const struct sql_column *column, const char *path) {
  const struct declarations *all = &c->catalog->declarations;
  if (column == c->table->id) return true;
  for (size_t i = c->first; i < all->items.n; i++)
    if (all->items.at[i].kind == DECLARED_INDEX &&
        reference_fits_index(slice_of(path), slice_of(all->items.at[i].name)))
      return true;
  for (size_t i = 0; i < c->indexes.n; i++) {
    struct sql_index *index = &c->indexes.at[i];
    if (index->obstacle == NULL && index->columns[0] == column)
      return declare_index(c, bytes_text(&index->name), UNIQUE_NONE);
  }
  return declare_index(c, path, UNIQUE_NONE);
}

static enum on_delete action_of(struct constraints *c, const struct sql_column *column, const char *action) {
  if (strcmp(action, "CASCADE") == 0) return ON_DELETE_CASCADE;
  if (strcmp(action, "SET DEFAULT") == 0 && column->default_kind != DEFAULT_NONE) {
    notes_add(&c->catalog->notes, LEFT_ACTIONS, c->table->collection, "%s: refuses in place of SET DEFAULT",
              column->field);
    return ON_DELETE_REFUSE;
  }
  /* SQLite also refuses a delete that would set a NOT NULL column to NULL. */
  return strstr(action, "SET ") == action && column_is_nullable(c->table, column) ? ON_DELETE_NULL
                                                                                  : ON_DELETE_REFUSE;
}

/* Declares the reference, or appends why it is left behind. */
static void carry_reference(struct constraints *c, struct sql_column *column, const struct sql_table *parent,
                            const char *action, struct bytes *why) {
  struct declarations *all = &c->catalog->declarations;
  const uint64_t orphans_n = count_orphans(c->catalog->db, c->table, column, parent);
  struct bytes path = {0};
  if (orphans_n > 0) {
    bytes_printf(why, "%s orphan%s", GROUPED(orphans_n), orphans_n == 1 ? "" : "s");
  } else if (!append_path(column->field, &path)) {
    bytes_append_string(why, BAD_NAME);
  } else if (declarations_find_reference(all, c->table->collection, slice_of_bytes(&path)) != NULL) {
    bytes_printf(why, "its second one, to %s", parent->collection);
  } else if (!provide_index(c, column, bytes_text(&path))) {
    bytes_append_string(why, NO_ROOM);
  } else {
    struct declared *item =
        declarations_add(all, DECLARED_REFERENCE, slice_of(c->table->collection), slice_of_bytes(&path));
    snprintf(item->to, sizeof item->to, "%s", parent->collection);
    item->on_delete = action_of(c, column, action);
  }
  bytes_close(&path);
}

/* A foreign key without a column means the primary key. */
static bool names_id(const struct sql_table *parent, const char *column) {
  if (parent->id == NULL) return false;
  return column[0] == '\0' ? parent->id->key_position > 0 : catalog_find_column(parent, column) == parent->id;
}

static void carry_references(struct constraints *c) {
  enum { COLUMNS_N, FROM, PARENT, TO, ACTION };
  const char *sql = "SELECT count(*), group_concat(\"from\", '+'), \"table\", \"to\", on_delete "
                    "FROM pragma_foreign_key_list(%Q) GROUP BY id ORDER BY id DESC";
  struct database *db = c->catalog->db;
  struct bytes why = {0};
  for (sqlite3_stmt *row = database_query(db, sql, c->table->name); database_next(db, &row); why.n = 0) {
    struct sql_column *column = catalog_find_column(c->table, database_text(row, FROM));
    const struct sql_table *parent = catalog_find_table(c->catalog, database_text(row, PARENT));
    if (sqlite.column_int64(row, COLUMNS_N) > 1 || column == NULL)
      bytes_append_string(&why, "several columns");
    else if (parent == NULL)
      bytes_printf(&why, "%s is not imported", database_text(row, PARENT));
    else if (!names_id(parent, database_text(row, TO)))
      bytes_printf(&why, "names no id of %s", parent->collection);
    else
      carry_reference(c, column, parent, database_text(row, ACTION), &why);
    if (why.n > 0)
      notes_add(&c->catalog->notes, LEFT_REFERENCES, c->table->collection, "%s: %s", database_text(row, FROM),
                bytes_text(&why));
  }
  bytes_close(&why);
}

void add_constraints(struct catalog *catalog, struct sql_table *table) {
  struct constraints c = {.catalog = catalog, .table = table, .first = catalog->declarations.items.n};
  enum { NAME, SQL, IS_UNIQUE, IS_PARTIAL };
  const char *sql = "SELECT list.name, sql, \"unique\", partial FROM pragma_index_list(%Q) AS list "
                    "LEFT JOIN sqlite_schema AS stored ON stored.type = 'index' AND stored.name = list.name "
                    "ORDER BY origin <> 'pk', seq DESC";
  for (sqlite3_stmt *row = database_query(catalog->db, sql, table->name); database_next(catalog->db, &row);)
    read_index(&c, database_text(row, NAME), database_text(row, SQL),
               sqlite.column_int64(row, IS_UNIQUE) != 0, sqlite.column_int64(row, IS_PARTIAL) != 0);
  read_unparsed_indexes(&c);
  /* Serial ids and references would bring their indexes anyway. Here they count towards the limits. */
  if (table->is_serial) declare_index(&c, "id", UNIQUE_NONE);
  carry_indexes(&c, true);
  carry_references(&c);
  carry_indexes(&c, false);
  for (size_t i = 0; i < c.indexes.n; i++) {
    bytes_close(&c.indexes.at[i].name);
    bytes_close(&c.indexes.at[i].title);
  }
  ARRAY_CLOSE(c.indexes);
}
