/* Commands of the store as bytes in log entries, in the layout of command.h. */
#include "store/command.h"

#include "base/codec.h"
#include "base/utf8.h"
#include "store/field_index.h"
#include "json/paths.h"

#include <assert.h>

enum {
  EXPECTS_CREATION = 0x80,                  /* a bit beside the condition of a PUT */
  DOCUMENT_FIXED_BYTES = 1 + 1 + 8 + 1 + 2, /* all but the collection, the id and the body */
  SEVERAL_FIXED_BYTES = 1 + 2,
  OPERATION_FIXED_BYTES = 4,
  ONCE_BYTES = 1 + 3 * COMMAND_DIGEST_BYTES,
  LASTING_BYTES = 1 + 8,
  CLOCK_BYTES = 1 + 8,
  MARK_COMMAND_BYTES = 1 + 8 + 8,
  REVISION_COMMAND_BYTES = 1 + 8,
  ORIGIN_FIXED_BYTES = 1 + 1 + 1,
  CHANGE_BYTES = 8 + 8,
  UNDOES_BYTES = 1 + 4 * 8,
  NOTES_FIXED_BYTES = 1 + 4,
  PROGRESS_FIXED_BYTES = 1 + 4,
  DELETED_FIXED_BYTES = 8,
};
/* The byte with the kind of an origin. */
enum { KIND_MASK = 0x1f, KEEPS_TIMESTAMPS = 0x20, NAMES_DECLARATIONS = 0x40, HAS_CHANGE = 0x80 };
_Static_assert(sizeof(struct command_once) == ONCE_BYTES - 1, "it is copied as a whole");

/* ---- The table of types ---- */

enum layout {
  LAYOUT_PREFIX,
  LAYOUT_DOCUMENT,
  LAYOUT_OPERATIONS,
  LAYOUT_COLLECTION,
  LAYOUT_INDEX,
  LAYOUT_UNIQUE,
  LAYOUT_SETTING,
  LAYOUT_COUNTER,
  LAYOUT_PROTOCOL,
  LAYOUT_MARK,
  LAYOUT_REVISION,
  LAYOUT_BARE
};

/* Any byte of a log entry can index this table. Unknown types get LAYOUT_PREFIX, which is no whole command.
 */
static const struct {
  enum layout layout;
  const char *name;
} types[UINT8_MAX + 1] = {
#define X(type, number, layout, name) [number] = {layout, name},
    COMMAND_TYPES(X)
#undef X
};

const char *command_name(const struct command *c) {
  return types[c->type].name;
}

const char *origin_kind_name(enum origin_kind kind) {
#define X(kind, number, name) [number] = (name),
  static const char *const names[] = {ORIGIN_KINDS(X)};
#undef X
  return kind < sizeof names / sizeof *names ? names[kind] : NULL;
}

bool origin_names_whole_change(const struct command_origin *origin) {
  if (origin->names_declarations) return true;
  /* A drop has a change id only as a part of a larger removal. */
  if (origin->kind == ORIGIN_DROP) return origin->change == 0;
  return origin->kind != ORIGIN_IMPORT && origin->kind != ORIGIN_RESTORE && origin->kind != ORIGIN_FILL &&
         origin->kind != ORIGIN_UNDO && origin->kind != ORIGIN_UNDO_TRANSACTION;
}

bool origin_is_lone_declaration(const struct command_origin *origin) {
  return origin->names_declarations && (origin->change & CHANGE_ID_USUAL_BIT) == 0;
}

bool command_is_declaration(unsigned type) {
  assert(type <= UINT8_MAX);
  const enum layout layout = types[type].layout;
  return layout == LAYOUT_INDEX || layout == LAYOUT_SETTING || type == COMMAND_DECLARE_UNIQUE;
}

bool command_writes_documents(const struct command *c) {
  const enum layout layout = types[c->type].layout;
  return layout == LAYOUT_DOCUMENT || layout == LAYOUT_OPERATIONS || layout == LAYOUT_COLLECTION;
}

bool command_takes_origin(const struct command *c) {
  return command_writes_documents(c) || command_is_declaration(c->type) || c->type == COMMAND_RAISE_COUNTER;
}

static enum command_type type_in_log(const struct command *c) {
  if (!command_is_large_transaction(c)) return c->type;
  return c->operations_n > COMMAND_TRANSACTION_MAX ? COMMAND_HUGE_TRANSACTION : COMMAND_LARGE_TRANSACTION;
}

/* ---- Rules: the encoder asserts them, and the decoder checks the log against them ---- */

/* `checked` is the collection of the previous operation, or empty. Most operations have the same. */
static bool document_command_is_valid(const struct command *c, struct slice checked) {
  if (c->condition > COMMAND_UNCHANGED) return false;
  if (!command_has_revision(c) && c->revision != 0) return false;
  if (c->deleted.body.n > 0 && (c->type != COMMAND_DELETE || c->condition != COMMAND_IF_REVISION))
    return false;
  if (c->type == COMMAND_PUT) {
    if (c->body.n == 0 || c->body.n > UINT32_MAX) return false;
  } else {
    if (c->type != COMMAND_DELETE || c->body.n > 0 || c->lasts_ms != 0 || c->expects_creation) return false;
    if (c->condition == COMMAND_CREATE || command_has_base(c)) return false;
  }
  const bool is_checked = checked.n > 0 && slice_equal(c->collection, checked);
  return (is_checked || collection_name_is_valid(c->collection) || collection_is_tokens(c->collection)) &&
         document_id_is_valid(c->id);
}

static bool index_command_is_valid(const struct command *c) {
  if (!collection_name_is_valid(c->collection)) return false;
  if (types[c->type].layout == LAYOUT_UNIQUE) return unique_index_is_valid(c->id, c->unique);
  if (c->type == COMMAND_DECLARE_CASELESS_ORDER) return caseless_order_is_valid(c->id);
  return index_member_is_valid(c->id);
}

static bool takes_high_limits(const struct command *c) {
  return c->type == COMMAND_DECLARE_INDEX || c->type == COMMAND_DECLARE_UNIQUE;
}

static bool setting_command_is_valid(const struct command *c) {
  const bool declares = c->type == COMMAND_DECLARE_SCHEMA || c->type == COMMAND_DECLARE_SEARCH ||
                        c->type == COMMAND_DECLARE_REFERENCES;
  return collection_name_is_valid(c->collection) && (c->body.n > 0) == declares;
}

static bool counter_command_is_valid(const struct command *c) {
  return collection_name_is_valid(c->collection) && c->counter <= COUNTER_MAX;
}

static bool count_is_valid(const struct command *c) {
  const size_t max = c->type == COMMAND_TRANSACTION ? COMMAND_CASCADE_MAX : COMMAND_BATCH_MAX;
  return c->operations_n >= 1 && c->operations_n <= max;
}

static bool origin_is_valid(const struct command *c) {
  if (c->origin.names_declarations && c->origin.change == 0) return false;
  if (c->origin.undone.until != 0 && !origin_is_undo(c->origin.kind)) return false;
  if ((c->origin.undone.until != 0 || c->notes.n > 0) && !command_writes_documents(c)) return false;
  return command_takes_origin(c) && origin_kind_name(c->origin.kind) != NULL &&
         c->origin.token.n <= ORIGIN_TOKEN_BYTES_MAX;
}

/* ---- The progress of a change ---- */

void command_progress_encode(const struct command_progress *p, struct bytes *out) {
  assert(p->batch_position <= COMMAND_BATCH_POSITION_MAX && p->counted_n <= COMMAND_CASCADE_MAX);
  put_u64(out, p->previous);
  put_u16(out, (uint16_t)p->batch_position);
  put_u8(out, p->is_last);
  put_u16(out, (uint16_t)p->counted_n);
  put_u32(out, (uint32_t)p->summary.n);
  bytes_append_slice(out, p->summary);
  bytes_append_slice(out, p->place);
}

static struct slice read_slice(struct reader *r, size_t n) {
  const uint8_t *at = get_raw(r, n);
  return at != NULL ? (struct slice){(const char *)at, n} : (struct slice){NULL, 0};
}

static bool read_progress(struct slice encoded, struct command_progress *p) {
  struct reader r = reader_of(encoded.at, encoded.n);
  p->previous = get_u64(&r);
  p->batch_position = get_u16(&r);
  const uint8_t is_last = get_u8(&r);
  p->is_last = is_last != 0;
  p->counted_n = get_u16(&r);
  p->summary = read_slice(&r, get_u32(&r));
  p->place = read_slice(&r, reader_left(&r));
  return reader_ok(&r) && is_last <= 1 && p->batch_position <= COMMAND_BATCH_POSITION_MAX;
}

static bool progress_is_valid(const struct command *c) {
  struct command_progress p;
  if (c->type != COMMAND_PROGRESS && types[c->type].layout != LAYOUT_OPERATIONS) return false;
  return c->progress.n <= COMMAND_PROGRESS_BYTES_MAX && read_progress(c->progress, &p) &&
         p.counted_n <= c->operations_n;
}

struct command_progress command_progress_of(const struct command *c) {
  struct command_progress p;
  const bool is_valid = read_progress(c->progress, &p);
  assert(is_valid);
  return p;
}

/* ---- Encoding ---- */

static size_t document_command_size(const struct command *c) {
  const size_t lasting = c->lasts_ms != 0 ? LASTING_BYTES : 0;
  const size_t deleted = c->deleted.body.n > 0 ? DELETED_FIXED_BYTES + c->deleted.body.n : 0;
  return lasting + DOCUMENT_FIXED_BYTES + c->collection.n + c->id.n + c->body.n + deleted;
}

/* A command carries the clock if one of its documents expires. */
static bool carries_clock(const struct command *c) {
  bool lasts = c->type == COMMAND_CLOCK || c->lasts_ms != 0;
  for (size_t i = 0; i < c->operations_n && !lasts; i++) lasts = c->operations[i].lasts_ms != 0;
  return lasts;
}

size_t command_size(const struct command *c) {
  size_t size = c->once != NULL ? ONCE_BYTES : 0;
  if (c->shared_key != NULL) size += COMMAND_DIGEST_BYTES;
  if (c->progress.n > 0) size += PROGRESS_FIXED_BYTES + c->progress.n;
  if (carries_clock(c)) size += CLOCK_BYTES;
  if (c->origin.kind != ORIGIN_NONE) size += ORIGIN_FIXED_BYTES + c->origin.token.n;
  if (c->origin.change != 0) size += CHANGE_BYTES;
  if (c->origin.undone.until != 0) size += UNDOES_BYTES;
  if (c->notes.n > 0) size += NOTES_FIXED_BYTES + c->notes.n;
  if (c->has_high_limits) size++;
  switch (types[c->type].layout) {
  case LAYOUT_DOCUMENT:
    return size + document_command_size(c);
  case LAYOUT_OPERATIONS:
    size += SEVERAL_FIXED_BYTES;
    for (size_t i = 0; i < c->operations_n; i++)
      size += OPERATION_FIXED_BYTES + document_command_size(&c->operations[i]);
    return size;
  case LAYOUT_COLLECTION:
    return size + 1 + c->collection.n;
  case LAYOUT_INDEX:
    return size + 1 + 1 + c->collection.n + c->id.n;
  case LAYOUT_UNIQUE:
    return size + 1 + 1 + 2 + 1 + c->collection.n + c->id.n;
  case LAYOUT_SETTING:
    return size + 1 + 1 + c->collection.n + c->body.n;
  case LAYOUT_COUNTER:
    return size + 1 + 8 + c->collection.n;
  case LAYOUT_PROTOCOL:
    return 1 + 8;
  case LAYOUT_MARK:
    return MARK_COMMAND_BYTES;
  case LAYOUT_REVISION:
    return REVISION_COMMAND_BYTES;
  case LAYOUT_BARE:
    return 1;
  case LAYOUT_PREFIX:
    break;
  }
  return size;
}

static uint8_t *write_slice(uint8_t *out, struct slice s) {
  if (s.n > 0) memcpy(out, s.at, s.n);
  return out + s.n;
}

static uint8_t *write_document_command(uint8_t *out, const struct command *c) {
  if (c->lasts_ms != 0) out = write_uint(write_uint(out, COMMAND_LASTING, 1), c->lasts_ms, 8);
  out = write_uint(out, c->type, 1);
  out = write_uint(out, c->condition | (c->expects_creation ? EXPECTS_CREATION : 0), 1);
  out = write_uint(out, c->revision, 8);
  out = write_uint(out, c->collection.n, 1);
  out = write_slice(out, c->collection);
  out = write_uint(out, c->id.n, 2);
  out = write_slice(out, c->id);
  if (c->deleted.body.n > 0) return write_slice(write_uint(out, c->deleted.expires_ms, 8), c->deleted.body);
  return write_slice(out, c->body);
}

static uint8_t *write_origin(uint8_t *out, const struct command *c) {
  const struct command_origin *origin = &c->origin;
  assert(origin_is_valid(c));
  out = write_uint(out, COMMAND_ORIGIN, 1);
  unsigned kind = origin->kind;
  if (origin->change != 0) kind |= HAS_CHANGE;
  if (origin->names_declarations) kind |= NAMES_DECLARATIONS;
  if (origin->keeps_timestamps) kind |= KEEPS_TIMESTAMPS;
  out = write_uint(out, kind, 1);
  out = write_slice(write_uint(out, origin->token.n, 1), origin->token);
  if (origin->change != 0) out = write_uint(write_uint(out, origin->change, 8), origin->since, 8);

  if (origin->undone.until != 0) {
    out = write_uint(write_uint(out, COMMAND_UNDOES, 1), origin->undone.since, 8);
    out = write_uint(write_uint(out, origin->undone.until, 8), origin->undone.choice, 8);
    out = write_uint(out, origin->undone.counted, 8);
  }
  if (c->notes.n == 0) return out;
  return write_slice(write_uint(write_uint(out, COMMAND_NOTES, 1), c->notes.n, 4), c->notes);
}

void command_encode(const struct command *c, uint8_t *out) {
  const uint8_t *start = out;
  if (c->origin.kind != ORIGIN_NONE) out = write_origin(out, c);
  if (c->once != NULL) {
    out = write_uint(out, c->shared_key != NULL ? COMMAND_SCOPED_ONCE : COMMAND_ONCE, 1);
    out = write_slice(out, (struct slice){(const char *)c->once, sizeof *c->once});
    if (c->shared_key != NULL)
      out = write_slice(out, (struct slice){(const char *)c->shared_key, COMMAND_DIGEST_BYTES});
  }
  if (c->progress.n > 0) {
    assert(c->once != NULL && progress_is_valid(c));
    out = write_slice(write_uint(write_uint(out, COMMAND_PROGRESS, 1), c->progress.n, 4), c->progress);
  }
  if (carries_clock(c)) {
    assert(c->clock_ms != 0 && (c->type != COMMAND_CLOCK || c->once == NULL));
    out = write_uint(write_uint(out, COMMAND_CLOCK, 1), c->clock_ms, 8);
  }
  if (c->has_high_limits) {
    assert(takes_high_limits(c));
    out = write_uint(out, COMMAND_MORE_INDEXES, 1);
  }

  switch (types[c->type].layout) {
  case LAYOUT_DOCUMENT:
    assert(document_command_is_valid(c, (struct slice){0}) && c->condition != COMMAND_UNCHANGED);
    out = write_document_command(out, c);
    break;
  case LAYOUT_OPERATIONS:
    assert(count_is_valid(c));
    out = write_uint(out, type_in_log(c), 1);
    out = write_uint(out, c->operations_n, 2);
    for (size_t i = 0; i < c->operations_n; i++) {
      const struct command *operation = &c->operations[i];
      assert(document_command_is_valid(operation, i > 0 ? operation[-1].collection : (struct slice){0}));
      assert(operation->once == NULL && document_command_size(operation) <= UINT32_MAX);
      assert(operation->condition != COMMAND_UNCHANGED || c->type == COMMAND_TRANSACTION);
      out = write_uint(out, document_command_size(operation), OPERATION_FIXED_BYTES);
      out = write_document_command(out, operation);
    }
    break;
  case LAYOUT_COLLECTION:
    assert(collection_name_is_valid(c->collection));
    out = write_uint(out, c->type, 1);
    out = write_slice(out, c->collection);
    break;
  case LAYOUT_INDEX:
  case LAYOUT_UNIQUE:
    assert(c->once == NULL && index_command_is_valid(c));
    out = write_uint(out, c->type, 1);
    if (types[c->type].layout == LAYOUT_UNIQUE) out = write_uint(write_uint(out, c->unique, 1), c->work, 2);
    out = write_uint(out, c->collection.n, 1);
    out = write_slice(out, c->collection);
    out = write_slice(out, c->id);
    break;
  case LAYOUT_SETTING:
    assert(c->once == NULL && setting_command_is_valid(c));
    out = write_uint(write_uint(out, c->type, 1), c->collection.n, 1);
    out = write_slice(write_slice(out, c->collection), c->body);
    break;
  case LAYOUT_COUNTER:
    assert(counter_command_is_valid(c));
    out = write_uint(write_uint(out, c->type, 1), c->counter, 8);
    out = write_slice(out, c->collection);
    break;
  case LAYOUT_PROTOCOL:
    assert(c->once == NULL && protocol_version_is_raise_target(c->protocol));
    out = write_uint(write_uint(out, c->type, 1), c->protocol, 8);
    break;
  case LAYOUT_MARK:
    assert(c->once == NULL);
    out = write_uint(out, c->type, 1);
    out = write_uint(out, c->mark.term, 8);
    out = write_uint(out, c->mark.id, 8);
    break;
  case LAYOUT_REVISION:
    assert(c->once == NULL);
    out = write_uint(write_uint(out, c->type, 1), c->revision, 8);
    break;
  case LAYOUT_BARE:
    assert(c->once == NULL);
    out = write_uint(out, c->type, 1);
    break;
  case LAYOUT_PREFIX:
    /* Only these prefixes are commands by themselves. */
    assert(c->type == COMMAND_CLOCK || (c->type == COMMAND_PROGRESS && c->progress.n > 0));
  }
  assert((size_t)(out - start) == command_size(c));
}

/* ---- Decoding ---- */

/* Reads the type, and the time that precedes it where a document expires. */
static void read_type(struct reader *r, struct command *c) {
  c->type = get_u8(r);
  if (c->type != COMMAND_LASTING) return;
  c->lasts_ms = get_u64(r);
  c->type = get_u8(r);
  if (c->type != COMMAND_PUT || c->lasts_ms == 0) r->failed = true;
}

/* Reads all that follows the type. False: it is cut off. The caller checks the rules. */
static bool read_document_command(struct reader *r, struct command *c) {
  const uint8_t condition = get_u8(r);
  c->condition = condition & (EXPECTS_CREATION - 1);
  c->expects_creation = (condition & EXPECTS_CREATION) != 0;
  c->revision = get_u64(r);
  c->collection = get_string8(r);
  c->id = read_slice(r, get_u16(r));
  if (c->type == COMMAND_DELETE && reader_left(r) > DELETED_FIXED_BYTES) {
    c->deleted.expires_ms = get_u64(r);
    c->deleted.body = read_slice(r, reader_left(r));
  }
  c->body = read_slice(r, reader_left(r));
  return reader_ok(r);
}

/* Takes the next operation off the front of *encoded. False: it is cut off. The caller checks the rules.
 * *operation is all zero, or holds an earlier operation: a command is large, and clearing it takes long. */
static bool read_operation(struct slice *encoded, struct command *operation) {
  struct reader r = reader_of(encoded->at, encoded->n);
  const struct slice bytes = read_slice(&r, get_u32(&r));
  if (!reader_ok(&r)) return false;
  *encoded = read_slice(&r, reader_left(&r));
  r = reader_of(bytes.at, bytes.n);
  operation->lasts_ms = operation->deleted.expires_ms = 0;
  operation->deleted.body = (struct slice){0};
  read_type(&r, operation);
  return read_document_command(&r, operation);
}

/* Reads all that follows the type. *lasts becomes true if one of the documents expires. */
static bool read_operations(struct reader *r, struct command *c, bool *lasts) {
  const enum command_type type = c->type;
  if (type == COMMAND_LARGE_TRANSACTION || type == COMMAND_HUGE_TRANSACTION) c->type = COMMAND_TRANSACTION;
  c->operations_n = get_u16(r);
  c->encoded_operations = read_slice(r, reader_left(r));
  if (!reader_ok(r) || !count_is_valid(c) || type != type_in_log(c)) return false;
  struct slice left = c->encoded_operations, checked = {0};
  struct command operation = {0};
  for (size_t i = 0; i < c->operations_n; i++) {
    if (!read_operation(&left, &operation) || !document_command_is_valid(&operation, checked)) return false;
    checked = operation.collection;
    if (operation.condition == COMMAND_UNCHANGED && c->type != COMMAND_TRANSACTION) return false;
    if (operation.lasts_ms != 0) *lasts = true;
  }
  return left.n == 0;
}

enum origin_kind command_origin_kind(const uint8_t *data, size_t bytes) {
  return bytes > 1 && data[0] == COMMAND_ORIGIN ? data[1] & KIND_MASK : ORIGIN_NONE;
}

unsigned command_declaration_type(const uint8_t *data, size_t bytes) {
  size_t at = 0;
  if (bytes >= ORIGIN_FIXED_BYTES && data[0] == COMMAND_ORIGIN)
    at = ORIGIN_FIXED_BYTES + (size_t)data[2] + (data[1] & HAS_CHANGE ? (size_t)CHANGE_BYTES : 0);
  if (at < bytes && data[at] == COMMAND_MORE_INDEXES) at++;
  return at < bytes && command_is_declaration(data[at]) ? data[at] : 0;
}

static void read_origin(struct reader *r, struct command_origin *origin) {
  const uint8_t kind = get_u8(r);
  origin->kind = kind & KIND_MASK;
  origin->names_declarations = (kind & NAMES_DECLARATIONS) != 0;
  origin->keeps_timestamps = (kind & KEEPS_TIMESTAMPS) != 0;
  origin->token = get_string8(r);
  if (!(kind & HAS_CHANGE)) return;
  origin->change = get_u64(r);
  origin->since = get_u64(r);
  if (origin->change == 0) r->failed = true;
}

/* Reads the prefixes that may follow an origin, and the type behind them. */
static void read_notes(struct reader *r, struct command *c) {
  if (c->type == COMMAND_UNDOES) {
    c->origin.undone.since = get_u64(r);
    c->origin.undone.until = get_u64(r);
    c->origin.undone.choice = get_u64(r);
    c->origin.undone.counted = get_u64(r);
    if (c->origin.undone.until == 0) r->failed = true;
    read_type(r, c);
  }
  if (c->type == COMMAND_NOTES) {
    c->notes = read_slice(r, get_u32(r));
    if (c->notes.n == 0) r->failed = true;
    read_type(r, c);
  }
}

uint32_t command_tag(const uint8_t *data, size_t bytes, uint64_t index) {
  /* The tags of change ids are odd, and all others are even. */
  const uint32_t own = (uint32_t)index << 2 | 2;
  struct command c = {0};
  struct reader r = reader_of(data, bytes);
  if (get_u8(&r) == COMMAND_ORIGIN) read_origin(&r, &c.origin);
  const enum origin_kind kind = c.origin.kind;
  if (kind == ORIGIN_FILL || kind == ORIGIN_EXPIRY) return 0;
  if (c.origin.change != 0) return origin_tag(&c.origin);

  struct command_once once;
  bool has_once;
  c.type = get_u8(&r);
  read_notes(&r, &c);
  const bool is_put = kind != ORIGIN_NONE && c.type == COMMAND_PUT; /* most entries need no decoding */
  if (is_put || command_decode(data, bytes, &c, &once, &has_once) != 0) return 0;
  if (c.type == COMMAND_DROP || command_is_declaration(c.type)) return own;
  const bool may_cascade = kind == ORIGIN_WRITE || kind == ORIGIN_CLAIM;
  return c.operations_n >= (may_cascade ? 2 : BULK_DOCUMENTS_MIN) ? own : 0;
}

int command_decode(const void *data, size_t bytes, struct command *command, struct command_once *once,
                   bool *has_once) {
  struct reader r = reader_of(data, bytes);
  struct command c = {0};
  const uint8_t *digests = NULL; /* of a command that takes effect once */
  bool is_valid = false;

  read_type(&r, &c);
  const bool has_origin = c.type == COMMAND_ORIGIN;
  if (has_origin) {
    read_origin(&r, &c.origin);
    read_type(&r, &c);
    read_notes(&r, &c);
  }
  if (c.type == COMMAND_MORE_INDEXES) {
    c.has_high_limits = true;
    read_type(&r, &c);
    if (!takes_high_limits(&c)) return CORACLE_EMALFORMED;
  }
  const bool is_once = c.type == COMMAND_ONCE || c.type == COMMAND_SCOPED_ONCE;
  if (is_once) {
    digests = get_raw(&r, sizeof *once);
    if (c.type == COMMAND_SCOPED_ONCE) c.shared_key = get_raw(&r, COMMAND_DIGEST_BYTES);
    read_type(&r, &c);
  }
  const bool has_progress = c.type == COMMAND_PROGRESS;
  if (has_progress) {
    c.progress = read_slice(&r, get_u32(&r));
    if (!is_once) return CORACLE_EMALFORMED;
    if (reader_left(&r) == 0)
      is_valid = true; /* the entry writes nothing */
    else
      read_type(&r, &c);
  }
  if (c.type == COMMAND_CLOCK) {
    c.clock_ms = get_u64(&r);
    if (c.clock_ms == 0) return CORACLE_EMALFORMED;
    if (reader_left(&r) == 0)
      is_valid = !is_once; /* the count is all that it has */
    else
      read_type(&r, &c);
  }

  /* A command carries the clock if a document expires, and only then. */
  const bool has_clock = c.clock_ms != 0;
  bool lasts = c.lasts_ms != 0;
  switch (types[c.type].layout) {
  case LAYOUT_DOCUMENT:
    is_valid = read_document_command(&r, &c) && document_command_is_valid(&c, (struct slice){0}) &&
               lasts == has_clock && c.condition != COMMAND_UNCHANGED;
    break;
  case LAYOUT_OPERATIONS:
    is_valid = read_operations(&r, &c, &lasts) && lasts == has_clock;
    break;
  case LAYOUT_COLLECTION:
    c.collection = read_slice(&r, reader_left(&r));
    is_valid = !has_clock && collection_name_is_valid(c.collection);
    break;
  case LAYOUT_UNIQUE:
    c.unique = get_u8(&r);
    c.work = get_u16(&r);
    /* fallthrough */
  case LAYOUT_INDEX:
    c.collection = get_string8(&r);
    c.id = read_slice(&r, reader_left(&r));
    is_valid = !is_once && !has_clock && index_command_is_valid(&c);
    break;
  case LAYOUT_SETTING:
    c.collection = get_string8(&r);
    c.body = read_slice(&r, reader_left(&r));
    is_valid = !is_once && !has_clock && setting_command_is_valid(&c);
    break;
  case LAYOUT_COUNTER:
    c.counter = get_u64(&r);
    c.collection = read_slice(&r, reader_left(&r));
    is_valid = !has_clock && counter_command_is_valid(&c);
    break;
  case LAYOUT_PROTOCOL:
    c.protocol = get_u64(&r);
    is_valid = !is_once && !has_clock && reader_left(&r) == 0 && protocol_version_is_raise_target(c.protocol);
    break;
  case LAYOUT_MARK:
    c.mark.term = get_u64(&r);
    c.mark.id = get_u64(&r);
    is_valid = bytes == MARK_COMMAND_BYTES; /* which leaves no room for a prefix */
    break;
  case LAYOUT_REVISION:
    c.revision = get_u64(&r);
    is_valid = bytes == REVISION_COMMAND_BYTES;
    break;
  case LAYOUT_BARE:
    is_valid = bytes == 1;
    break;
  case LAYOUT_PREFIX:
    break;
  }
  if (!reader_ok(&r) || !is_valid || (has_origin && !origin_is_valid(&c))) return CORACLE_EMALFORMED;
  if (has_progress && !progress_is_valid(&c)) return CORACLE_EMALFORMED;

  *command = c;
  *has_once = is_once;
  if (is_once) memcpy(once, digests, sizeof *once);
  return 0;
}

bool command_next(struct slice *encoded, struct command *operation) {
  if (encoded->n == 0) return false;
  *operation = (struct command){0};
  bool good = read_operation(encoded, operation);
  assert(good && "command_decode() has checked it");
  (void)good;
  return true;
}

/* ---- Names ---- */

static bool is_dots(struct slice s) {
  return slice_is(s, ".") || slice_is(s, ".."); /* these have a meaning of their own in paths */
}

bool collection_name_is_valid(struct slice name) {
  if (name.n == 0 || name.n > COLLECTION_BYTES_MAX || is_dots(name)) return false;
  for (size_t i = 0; i < name.n; i++) {
    char c = name.at[i];
    bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    bool digit = c >= '0' && c <= '9';
    if (!letter && !digit && c != '-' && c != '_' && c != '.') return false;
  }
  return true;
}

bool document_id_is_valid(struct slice id) {
  if (id.n == 0 || id.n > DOCUMENT_ID_BYTES_MAX || is_dots(id)) return false;
  while (id.n > 0) {
    uint8_t c = (uint8_t)id.at[0];
    bool valid = true;
    const size_t n = c < 0x80 ? 1 : utf8_take(id.at, id.n, &valid);
    if (!valid || c < 0x20 || c == 0x7f) return false;
    id.at += n;
    id.n -= n;
  }
  return true;
}

bool index_member_is_valid(struct slice member) {
  struct json_paths paths = {0};
  if (member.n > MEMBER_BYTES_MAX || !document_id_is_valid(member)) return false;
  const bool is_path = json_paths_add(&paths, member) == NULL;
  json_paths_close(&paths);
  return is_path;
}

bool caseless_order_is_valid(struct slice member) {
  return index_member_is_valid(member) && !slice_is(member, "*");
}

bool unique_index_is_valid(struct slice member, unsigned kind) {
  struct slice fields[INDEX_FIELDS_MAX];
  if (!uniqueness_is_valid(kind) || !index_member_is_valid(member)) return false;
  /* A name with commas that is no valid compound would mean one field, which no document has. */
  const size_t n = index_name_fields(member, fields);
  return n > 1 || (n == 1 && memchr(member.at, ',', member.n) == NULL);
}
