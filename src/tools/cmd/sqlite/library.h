/* The functions of libsqlite3, without their prefix: sqlite.step() is sqlite3_step(). */
#ifndef CORACLE_CMD_SQLITE_LIBRARY_H
#define CORACLE_CMD_SQLITE_LIBRARY_H

#include <sqlite3.h>

/* clang-format off */
#define LIBSQLITE_FUNCTIONS(X) \
  X(bind_blob) X(bind_double) X(bind_int64) X(bind_null) X(bind_text) X(exec) X(reset) X(system_errno) \
  X(bind_pointer) X(busy_timeout) X(close) X(column_int64) X(column_text) X(column_value) X(create_function) \
  X(collation_needed) X(create_collation) X(vfs_find) X(vfs_register) \
  X(errmsg) X(extended_errcode) X(finalize) X(free) X(libversion_number) X(open_v2) X(prepare_v2) \
  X(result_text) X(step) X(value_blob) X(value_bytes) X(value_double) X(value_dup) \
  X(value_free) X(value_int64) X(value_numeric_type) X(value_pointer) X(value_text) X(value_type) X(vmprintf) \
  X(aggregate_context) X(bind_parameter_count) X(bind_parameter_name) X(column_count) X(column_decltype) \
  X(column_name) X(create_window_function) X(db_config) X(result_double) X(result_error) X(result_int64) \
  X(set_authorizer) X(strlike) X(test_control)
/* clang-format on */

struct sqlite_functions {
#define X(name) __typeof__(sqlite3_##name) *(name);
  LIBSQLITE_FUNCTIONS(X)
#undef X
};

extern struct sqlite_functions sqlite;

/* Fills `sqlite`. Returns NULL, or a static message. */
const char *sqlite_load(void);

#endif
