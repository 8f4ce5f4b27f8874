/* Opens a SQLite file without changing it or its folder. The offsets are those of SQLite's file format. */
#include "cmd/sqlite/database.h"

#include "base/text_decoder.h"
#include "cmd/sqlite/sqlite.h"
#include "http/response.h"
#include "loader/loader.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#define MAGIC "SQLite format 3"
#define COPY_IT "Make a writable copy of the database and its -wal file, in a folder of your own"
#define DAMAGED "the database is truncated or damaged. Copy it again, with: sqlite3 ORIGINAL '.backup COPY'"

enum {
  HEAD_BYTES = 1024,
  PAGE_BYTES_MIN = 512,
  READ_VERSION_AT = 19,
  READ_VERSION_WAL = 2,
  LOCKS_AT = 1 << 30, /* each connection to a database with a write-ahead log locks some of these bytes */
  LOCKS_BYTES = 512,
  LOCK_WAIT_MS = 3000,
};

/* ---- Recognising the file ---- */

/* It opens only a regular file, since reading a pipe would take its data away. */
static bool read_head(const char *path, struct stat *status, uint8_t head[HEAD_BYTES]) {
  memset(head, 0, HEAD_BYTES);
  if (stat(path, status) != 0 || !S_ISREG(status->st_mode)) return false;
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool is_read = read(fd, head, HEAD_BYTES) >= (ssize_t)sizeof MAGIC;
  close(fd);
  return is_read;
}

/* Random bytes have nearly all 32 control characters. Among texts, only UTF-16 can have many. */
static bool looks_random(const uint8_t head[HEAD_BYTES]) {
  enum { CONTROLS_MIN = 24 };
  if (text_is_wide((struct slice){(const char *)head, HEAD_BYTES})) return false;
  int controls_n = 0;
  for (int c = 0; c < ' '; c++) controls_n += memchr(head, c, HEAD_BYTES) != NULL;
  return controls_n >= CONTROLS_MIN;
}

bool sqlite_is_database(const char *path) {
  struct stat status;
  uint8_t head[HEAD_BYTES];
  if (strcmp(path, "-") == 0 || !read_head(path, &status, head)) return false;
  if (memcmp(head, MAGIC, sizeof MAGIC) == 0) return true;
  const char *ending = strrchr(path, '.');
  return ending != NULL && (strcasestr(ending, "db") != NULL || strcasestr(ending, "sqlite") != NULL) &&
         status.st_size % PAGE_BYTES_MIN == 0 && looks_random(head);
}

/* ---- Errors ---- */

bool database_fail(struct database *db, const char *format, ...) {
  if (db->error.n > 0) return false;
  char *text;
  va_list arguments;
  va_start(arguments, format);
  const int n = vasprintf(&text, format, arguments);
  va_end(arguments);
  if (n < 0) memory_exhausted();
  bytes_append_string(&db->error, text);
  free(text);
  return false;
}

static bool fail_as_library(struct database *db) {
  const int code = sqlite.extended_errcode(db->connection);
  const char *message = sqlite.errmsg(db->connection);
  if (code == SQLITE_READONLY_ROLLBACK)
    return database_fail(
        db, "a crash has left a transaction unfinished. Roll it back with: sqlite3 FILE .tables");
  switch (code & UINT8_MAX) {
  case SQLITE_BUSY:
    return database_fail(db,
                         "another program has locked the database. Stop that program, or try again later");
  case SQLITE_NOTADB:
    return database_fail(db, "the file is encrypted, or is no SQLite database. Import a decrypted copy");
  case SQLITE_CORRUPT:
    return database_fail(db, DAMAGED " (SQLite says: %s)", message);
  case SQLITE_CANTOPEN:
  case SQLITE_READONLY:
    return database_fail(db, "%s. " COPY_IT, message);
  default:
    return database_fail(db, "SQLite cannot read it: %s", message);
  }
}

bool database_is_ok(struct database *db) {
  struct stat now;
  if (db->is_unlocked && stat(db->path, &now) == 0 &&
      (now.st_mtim.tv_sec != db->opened.st_mtim.tv_sec || now.st_mtim.tv_nsec != db->opened.st_mtim.tv_nsec))
    database_fail(db, "another program has changed the database meanwhile. Stop that program, or run the "
                      "import as the database's owner");
  return db->error.n == 0;
}

/* ---- Queries ---- */

void sql_append(struct bytes *sql, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  char *part = sqlite.vmprintf(format, arguments);
  va_end(arguments);
  if (part == NULL) memory_exhausted();
  bytes_append_string(sql, part);
  sqlite.free(part);
}

sqlite3_stmt *database_query(struct database *db, const char *format, ...) {
  if (db->error.n > 0) return NULL;
  va_list arguments;
  va_start(arguments, format);
  char *sql = sqlite.vmprintf(format, arguments);
  va_end(arguments);
  if (sql == NULL) memory_exhausted();
  sqlite3_stmt *statement = NULL;
  if (sqlite.prepare_v2(db->connection, sql, -1, &statement, NULL) != SQLITE_OK) fail_as_library(db);
  sqlite.free(sql);
  return statement;
}

bool database_next(struct database *db, sqlite3_stmt **statement) {
  if (import_is_interrupted()) database_fail(db, "interrupted");
  const int result = *statement != NULL && db->error.n == 0 ? sqlite.step(*statement) : SQLITE_DONE;
  if (result == SQLITE_ROW) return true;
  if (result != SQLITE_DONE) fail_as_library(db);
  sqlite.finalize(*statement);
  *statement = NULL;
  return false;
}

int64_t database_number(struct database *db, sqlite3_stmt *statement) {
  const int64_t number = database_next(db, &statement) ? sqlite.column_int64(statement, 0) : 0;
  sqlite.finalize(statement);
  return number;
}

int64_t database_try_count(struct database *db, const char *table) {
  if (db->error.n > 0) return -1;
  const int64_t rows_n = database_number(db, database_query(db, "SELECT count(*) FROM \"%w\"", table));
  if (db->error.n == 0 || import_is_interrupted()) return rows_n;
  db->error.n = 0;
  return -1;
}

const char *database_text(sqlite3_stmt *row, int column) {
  const char *text = (const char *)sqlite.column_text(row, column);
  return text != NULL ? text : "";
}

/* ---- The application's collations ---- */

static int compare_bytes(void *context, int a_n, const void *a, int b_n, const void *b) {
  struct database *db = context;
  db->stand_in_comparisons_n++;
  return slice_compare((struct slice){a, (size_t)a_n}, (struct slice){b, (size_t)b_n});
}

/* SQLite opens no index, and no table WITHOUT ROWID, unless it knows the key's collation. The stand-in has
 * another order, so a query may scan such a key, but must not look text up in it. */
static void add_stand_in(void *db, sqlite3 *connection, int encoding, const char *name) {
  /* SQLite has these two only for UTF-8. For another encoding it asks here, before it converts the text. */
  if (strcasecmp(name, "NOCASE") == 0 || strcasecmp(name, "RTRIM") == 0) return;
  sqlite.create_collation(connection, name, encoding, db, compare_bytes);
}

/* ---- Opening and closing ---- */

/* Another user's files beside the database would lock its owner out. SQLite gives root's to the owner. */
static bool may_create_files(const struct database *db) {
  char *folder = memory_strndup(db->path, (size_t)(strrchr(db->path, '/') - db->path) + 1);
  const bool is_writable = access(folder, W_OK) == 0 && access(db->path, W_OK) == 0;
  free(folder);
  return is_writable && (geteuid() == 0 || geteuid() == db->opened.st_uid);
}

/* One definition in the syntax of a newer SQLite makes this one call the whole schema malformed. With
 * writable_schema it skips that definition, which catalog.c and constraints.c then notice. The pragma also
 * turns off the check for missing pages, so it is used only when the file has passed that check. */
static void read_schema(struct database *db) {
  const char *sql = "SELECT count(*) FROM sqlite_schema";
  if (db->error.n > 0) return;
  database_number(db, database_query(db, sql));
  if (db->error.n == 0 || strstr(bytes_text(&db->error), "malformed database schema") == NULL) return;

  db->error.n = 0;
  db->skips_definitions = true;
  database_number(db, database_query(db, "PRAGMA writable_schema = ON"));
  database_number(db, database_query(db, sql));
}

bool database_open(struct database *db, const char *path) {
  const char *failure = sqlite_load();
  if (failure != NULL) return database_fail(db, "%s", failure);
  uint8_t head[HEAD_BYTES];
  db->path = realpath(path, NULL);
  if (db->path == NULL || !read_head(db->path, &db->opened, head))
    return database_fail(db, "cannot be read: %s", strerror(errno));
  if (db->opened.st_size < PAGE_BYTES_MIN) return database_fail(db, DAMAGED);

  /* With a write-ahead log, even a reader needs two more files for its locks. If the log is missing, nobody
   * has the database open, and it can also be read without locks. */
  if (head[READ_VERSION_AT] == READ_VERSION_WAL) {
    bytes_printf(&db->wal_path, "%s-wal", db->path);
    bytes_printf(&db->shm_path, "%s-shm", db->path);
    const bool lacks_wal = access(bytes_text(&db->wal_path), F_OK) != 0;
    const bool lacks_shm = access(bytes_text(&db->shm_path), F_OK) != 0;
    if (may_create_files(db)) {
      db->creates_wal = lacks_wal;
      db->creates_shm = lacks_shm;
    } else if (lacks_wal) {
      db->is_unlocked = true;
    } else if (lacks_shm) {
      return database_fail(db, "reading its write-ahead log needs a new file beside it. " COPY_IT);
    }
  }
  struct bytes uri = {0};
  bytes_append_string(&uri, "file:");
  percent_encode(&uri, slice_of(db->path));
  if (db->is_unlocked) bytes_append_string(&uri, "?immutable=1");
  const int flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX;
  const int result = sqlite.open_v2(bytes_text(&uri), &db->connection, flags, NULL);
  bytes_close(&uri);
  if (result != SQLITE_OK) return fail_as_library(db);
  sqlite.collation_needed(db->connection, db, add_stand_in);

  /* The transaction's first read fixes its moment. */
  sqlite.busy_timeout(db->connection, LOCK_WAIT_MS);
  database_number(db, database_query(db, "BEGIN"));
  read_schema(db);
  db->is_utf16 =
      database_number(db, database_query(db, "SELECT encoding <> 'UTF-8' FROM pragma_encoding")) != 0;
  /* SQLite notices missing pages, but fills an incomplete one with zeros. */
  const int64_t page_bytes = database_number(db, database_query(db, "PRAGMA page_size"));
  if (page_bytes > 0 && db->opened.st_size % page_bytes != 0) database_fail(db, DAMAGED);
  return database_is_ok(db);
}

/* SQLite's last connection removes the two files, but not if it is read-only. This takes the same lock,
 * which succeeds only while nobody has the database open. A log with another program's writes stays. */
static void remove_created_files(struct database *db) {
  const int fd = open(db->path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return;
  const struct flock lock = {
      .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = LOCKS_AT, .l_len = LOCKS_BYTES};
  if (fcntl(fd, F_SETLK, &lock) == 0) {
    struct stat wal;
    const char *wal_path = bytes_text(&db->wal_path);
    if (db->creates_shm) unlink(bytes_text(&db->shm_path));
    if (db->creates_wal && stat(wal_path, &wal) == 0 && wal.st_size == 0) unlink(wal_path);
  }
  close(fd);
}

void database_close(struct database *db) {
  if (db->connection != NULL) sqlite.close(db->connection);
  if (db->creates_wal || db->creates_shm) remove_created_files(db);
  free(db->path);
  bytes_close(&db->wal_path);
  bytes_close(&db->shm_path);
  bytes_close(&db->error);
}
