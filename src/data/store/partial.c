/* Decides what a partial store holds, and makes and reads its stubs. partial.h has the rules. */
#include "store/partial.h"

#include "base/array.h"
#include "store/index_build.h"
#include "store/internal.h"
#include "store/progress.h"

#include <xxhash.h>

/* An index that is unique at some time of the replay. */
struct unique_rule {
  struct declaration *declaration; /* a reference */
  enum uniqueness kind;
};

struct partial_collection {
  uint64_t omitted;     /* documents */
  uint64_t declared_at; /* the revision of the last declaration of a unique index in the log, or 0 */
  ARRAY_OF(struct unique_rule) rules;
  char name[]; /* with a NUL */
};

/* A Bloom filter that has all bits of an item in one word. */
struct bloom_filter {
  uint64_t *words; /* owned */
  size_t words_n, items_n;
};

struct partial {
  struct partial_options options;
  uint8_t hash_key[STORE_HASH_KEY_BYTES];
  uint64_t seed;
  uint64_t start, end; /* the revisions of the first state, and of the last command that was foreseen */
  ARRAY_OF(struct bloom_filter) mentions; /* each has twice the size of the one before */
  uint64_t mentions_bytes;
  struct hash_table collections; /* of links to struct partial_collection, which it owns */
  uint64_t omitted;              /* documents of all collections */
  uint64_t keys_n;               /* so many keys were added, with the omitted ones */
  struct queue key_numbers;      /* of uint64_t: for each key in the store, how many came before it */
};

/* ---- Mentions ----
 *
 * The set has the hash of each mention, and a second hash for one that is repeated. It may seem to have
 * others too, which only costs memory. */

static uint64_t hash_of(const struct partial *p, const void *data, size_t n) {
  return XXH3_64bits_withSeed(data, n, p->seed);
}

static uint64_t hash_of_name(const struct partial *p, struct slice collection, struct slice id) {
  return XXH3_64bits_withSeed(id.at, id.n, hash_of(p, collection.at, collection.n));
}

static uint64_t *word_of(const struct bloom_filter *filter, uint64_t hash) {
  return &filter->words[(hash >> 32) * filter->words_n >> 32];
}

static uint64_t bits_of(uint64_t hash) {
  uint64_t bits = 0;
  for (int shift = 0; shift < 30; shift += 6) bits |= UINT64_C(1) << (hash >> shift & 63);
  return bits;
}

static bool has_hash(const struct partial *p, uint64_t hash) {
  const uint64_t bits = bits_of(hash);
  for (size_t i = 0; i < p->mentions.n; i++)
    if ((*word_of(&p->mentions.at[i], hash) & bits) == bits) return true;
  return false;
}

static void add_filter(struct partial *p, size_t words_n) {
  *ARRAY_PUSH(p->mentions) = (struct bloom_filter){memory_zalloc(words_n * sizeof(uint64_t)), words_n, 0};
  p->mentions_bytes += words_n * sizeof(uint64_t);
}

/* Returns false if the set had the hash already. */
static bool add_hash(struct partial *p, uint64_t hash) {
  enum { ITEMS_PER_WORD = 4 }; /* a full filter is wrong about one hash in 200 */
  if (has_hash(p, hash)) return false;
  struct bloom_filter *last = &p->mentions.at[p->mentions.n - 1];
  *word_of(last, hash) |= bits_of(hash);
  if (++last->items_n == ITEMS_PER_WORD * last->words_n &&
      p->mentions_bytes + 2 * last->words_n * sizeof(uint64_t) <= p->options.mentions_bytes_max)
    add_filter(p, 2 * last->words_n);
  return true;
}

static void mention(struct partial *p, uint64_t hash) {
  if (!add_hash(p, hash)) add_hash(p, hash_of(p, &hash, sizeof hash));
}

/* Returns false if no command mentions the hash, apart from the one at that revision. */
static bool is_mentioned_elsewhere(const struct partial *p, uint64_t hash, uint64_t revision) {
  return has_hash(p, revision <= p->start ? hash : hash_of(p, &hash, sizeof hash));
}

/* ---- Collections ---- */

static struct partial_collection *find_collection(const struct partial *p, struct slice name) {
  HASH_FOR_EACH (struct hash_link, link, &p->collections, hash_of(p, name.at, name.n))
    if (slice_is(name, ((struct partial_collection *)link->item)->name)) return link->item;
  return NULL;
}

static struct partial_collection *find_or_add_collection(struct partial *p, struct slice name) {
  struct partial_collection *c = find_collection(p, name);
  if (c != NULL) return c;
  c = memory_zalloc(sizeof *c + name.n + 1);
  memcpy(c->name, name.at, name.n);
  hash_table_link(&p->collections, hash_of(p, name.at, name.n), c);
  return c;
}

/* Returns the position of the rule, or else the number of rules. */
static size_t find_rule(const struct partial_collection *c, struct slice index, enum uniqueness kind) {
  for (size_t i = 0; i < c->rules.n; i++)
    if (c->rules.at[i].kind == kind && slice_equal(declaration_member(c->rules.at[i].declaration), index))
      return i;
  return c->rules.n;
}

static void add_rule(struct partial *p, struct slice collection, struct slice index, enum uniqueness kind,
                     uint64_t declared_at) {
  if (kind == UNIQUE_NONE) return;
  struct partial_collection *c = find_or_add_collection(p, collection);
  c->declared_at = declared_at;
  if (find_rule(c, index, kind) == c->rules.n)
    *ARRAY_PUSH(c->rules) = (struct unique_rule){declaration_new(collection, index), kind};
}

/* Like unique_values_find(), but a document that the index refuses has no values. */
static enum store_outcome find_values(const struct partial *p, struct unique_rule rule, struct slice body,
                                      struct unique_values *values) {
  const enum store_outcome found = unique_values_find(values, rule.declaration, rule.kind, p->hash_key, body);
  if (found != STORE_DONE) values->n = 0;
  return found;
}

/* The same value in another collection or index is another mention. */
static uint64_t hash_of_value(const struct partial *p, struct unique_rule rule, struct digest value) {
  return value.low ^
         hash_of_name(p, declaration_collection(rule.declaration), declaration_member(rule.declaration));
}

/* ---- Before the replay ---- */

struct partial *partial_new(const struct partial_options *options, const struct store *start) {
  enum { FIRST_FILTER_BYTES = 256 * 1024 };
  struct partial *p = memory_alloc(sizeof *p);
  *p = (struct partial){.options = *options,
                        .seed = XXH3_64bits(start->table.hash_key, STORE_HASH_KEY_BYTES),
                        .start = start->revision,
                        .end = start->revision,
                        .key_numbers = QUEUE_OF(uint64_t)};
  memcpy(p->hash_key, start->table.hash_key, sizeof p->hash_key);
  add_filter(p,
             1 + (size_t)smaller_of(options->mentions_bytes_max / 8, FIRST_FILTER_BYTES) / sizeof(uint64_t));
  struct store_index index;
  for (size_t i = 0; store_index_at(start, i, &index); i++) {
    const struct store_unique unique = store_find_unique(start, index.collection, index.member);
    add_rule(p, index.collection, index.member, unique.enforced, 0);
    add_rule(p, index.collection, index.member, unique.checking, 0);
  }
  return p;
}

void partial_free(struct partial *p) {
  if (p == NULL) return;
  for (size_t i = 0; i < p->collections.capacity; i++) {
    const struct hash_link *link = hash_table_at(&p->collections, i, HASH_LAYOUT(struct hash_link));
    if (link == NULL) continue;
    struct partial_collection *c = link->item;
    for (size_t k = 0; k < c->rules.n; k++) declaration_unref(c->rules.at[k].declaration);
    ARRAY_CLOSE(c->rules);
    free(c);
  }
  hash_table_close(&p->collections);
  for (size_t i = 0; i < p->mentions.n; i++) free(p->mentions.at[i].words);
  ARRAY_CLOSE(p->mentions);
  queue_close(&p->key_numbers);
  free(p);
}

/* The rules that come later need no mentions, since no document is omitted before their checks. */
static void foresee_write(struct partial *p, const struct command *write) {
  const struct partial_collection *c = find_collection(p, write->collection);
  mention(p, hash_of_name(p, write->collection, write->id));
  for (size_t i = 0; write->type == COMMAND_PUT && c != NULL && i < c->rules.n; i++) {
    struct unique_values values;
    find_values(p, c->rules.at[i], write->body, &values);
    for (size_t k = 0; k < values.n; k++) mention(p, hash_of_value(p, c->rules.at[i], values.all[k]));
  }
}

void partial_foresee(struct partial *p, uint64_t index, const void *command, size_t bytes) {
  struct command c, write;
  struct command_once once;
  bool has_once;
  assert(index > p->end);
  p->end = index;
  if (command_decode(command, bytes, &c, &once, &has_once) != 0) return; /* store_apply() will refuse it */
  if (has_once) mention(p, hash_of(p, once.key, sizeof once.key));
  if (c.shared_key != NULL) mention(p, hash_of(p, c.shared_key, sizeof once.key));
  if (c.type == COMMAND_DECLARE_UNIQUE) add_rule(p, c.collection, c.id, c.unique, index);
  if (c.type == COMMAND_PUT || c.type == COMMAND_DELETE) foresee_write(p, &c);
  while (command_next(&c.encoded_operations, &write)) foresee_write(p, &write);
}

void store_make_partial(struct store *store, struct partial *p) {
  assert(store->revision == 0 && memcmp(store->table.hash_key, p->hash_key, sizeof p->hash_key) == 0);
  store->partial = p;
}

/* ---- Omitting ---- */

static enum partial_hold wanted_of(const struct partial *p, const struct store_record *r) {
  const struct slice collection = store_record_collection(r);
  /* Writes read these documents. */
  if (slice_is(collection, COUNTERS_COLLECTION) || collection_holds_progress(collection)) return HOLD_BODY;
  return p->options.wants(p->options.argument, collection, store_record_id(r), r->revision);
}

bool partial_omit_document(struct store *store, const struct store_record *r, struct slice body) {
  struct partial *p = store->partial;
  const struct slice collection = store_record_collection(r);
  /* The commands for schemas and searches do not mention their hidden documents. */
  if (collection_is_hidden(collection) || wanted_of(p, r) != HOLD_NOTHING) return false;
  if (is_mentioned_elsewhere(p, hash_of_name(p, collection, store_record_id(r)), r->revision)) return false;
  struct partial_collection *c = find_or_add_collection(p, collection);
  if (r->revision < c->declared_at) return false;
  for (size_t i = 0; i < c->rules.n; i++) {
    const struct unique_rule rule = c->rules.at[i];
    struct unique_values values;
    if (store_find_unique(store, collection, declaration_member(rule.declaration)).checking != UNIQUE_NONE)
      return false;
    find_values(p, rule, body, &values);
    for (size_t k = 0; k < values.n; k++)
      if (is_mentioned_elsewhere(p, hash_of_value(p, rule, values.all[k]), r->revision)) return false;
  }
  c->omitted++;
  p->omitted++;
  return true;
}

static void end_write(struct store *store, const struct command *write, struct store_operation done) {
  if (done.outcome != STORE_CREATED && done.outcome != STORE_REPLACED) return;
  if (!partial_omit_document(store, done.record, write->body)) return;
  const struct unique_change change = {table_hash(&store->table, write->collection, write->id), done.record,
                                       NULL};
  const size_t accepted_n = unique_indexes_apply(store, &change, 1, &(struct store_operation){0});
  assert(accepted_n == 1);
  store_remove(store, change.hash, done.record);
}

void partial_end_command(struct store *store, const struct command *command,
                         const struct store_result *result) {
  struct partial *p = store->partial;
  struct slice left = command->encoded_operations;
  struct command write;
  assert(result->revision <= p->end);
  if (command->type == COMMAND_PUT)
    end_write(store, command, (struct store_operation){result->outcome, result->record});
  for (size_t i = 0; result->outcome == STORE_DONE && command_next(&left, &write); i++)
    end_write(store, &write, result->operations[i]);
  if (command->type == COMMAND_DROP) {
    struct partial_collection *c = find_or_add_collection(p, command->collection);
    p->omitted -= c->omitted;
    c->omitted = 0;
  }
}

bool partial_add_key(struct store *store, const struct store_key *key, uint64_t keys_max, bool *evicts) {
  struct partial *p = store->partial;
  const uint64_t number = p->keys_n++, *oldest = queue_at(&p->key_numbers, 0);
  *evicts = oldest != NULL && number - *oldest == keys_max;
  if (*evicts) queue_pop(&p->key_numbers);
  /* The progress of a change must go when its key does. */
  if (key->outcome != STORE_CHANGE_ENDED &&
      !is_mentioned_elsewhere(p, hash_of(p, key->once.key, sizeof key->once.key), key->revision))
    return false;
  *(uint64_t *)queue_push(&p->key_numbers) = number;
  return true;
}

void partial_forget_key(struct store *store) {
  queue_pop(&store->partial->key_numbers);
}

uint64_t store_count_omitted(const struct store *store, struct slice collection) {
  if (store->partial == NULL) return 0;
  if (collection.n == 0) return store->partial->omitted;
  const struct partial_collection *c = find_collection(store->partial, collection);
  return c != NULL ? c->omitted : 0;
}

uint64_t store_partial_memory_bytes(const struct store *store) {
  enum { COLLECTION_BYTES = 128, KEY_NUMBER_BYTES = 16 }; /* with the free space of their containers */
  const struct partial *p = store->partial;
  if (p == NULL) return 0;
  return p->mentions_bytes + (uint64_t)p->collections.n * COLLECTION_BYTES +
         p->key_numbers.n * KEY_NUMBER_BYTES;
}

/* ---- Stubs ----
 *
 * If its collection has rules, a stub's body begins with the real length, in 4 bytes. For each rule follow
 * a byte that is 1 if the document is within the limit on values, a byte with their number, and the digests.
 */

struct store_record *partial_reduce(const struct store *store, struct store_record *whole) {
  const struct partial *p = store->partial;
  if (wanted_of(p, whole) == HOLD_BODY) return whole;
  const struct partial_collection *c = find_collection(p, store_record_collection(whole));
  struct bytes body = {0};
  for (size_t i = 0; c != NULL && i < c->rules.n; i++) {
    struct unique_values values;
    if (i == 0) put_u32(&body, whole->body_bytes);
    put_u8(&body, (uint8_t)find_values(p, c->rules.at[i], store_record_body(whole), &values));
    put_u8(&body, (uint8_t)values.n);
    bytes_append(&body, values.all, values.n * sizeof *values.all);
  }
  const size_t names_bytes = (size_t)whole->collection_bytes + whole->id_bytes;
  struct store_record *stub = record_new(whole->collection_bytes, whole->id_bytes, body.n, whole->expires);
  stub->revision = whole->revision;
  stub->is_new = whole->is_new;
  memcpy(stub->data, whole->data, names_bytes);
  if (body.n > 0) memcpy(stub->data + names_bytes, body.data, body.n);
  if (whole->expires)
    write_uint((uint8_t *)stub->data + names_bytes + body.n, store_record_expires_ms(whole), EXPIRY_BYTES);
  bytes_close(&body);
  store_record_unref(whole);
  return stub;
}

size_t partial_body_bytes(const struct store *store, const struct store_record *record) {
  struct reader r = reader_of(store_record_body(record).at, record->body_bytes);
  return wanted_of(store->partial, record) == HOLD_BODY ? record->body_bytes : get_u32(&r);
}

enum store_outcome partial_unique_values(const struct store *store, const struct store_record *record,
                                         const struct declaration *index, enum uniqueness kind,
                                         struct unique_values *values) {
  const struct partial *p = store->partial;
  const struct slice body = store_record_body(record);
  if (wanted_of(p, record) == HOLD_BODY) return unique_values_find(values, index, kind, p->hash_key, body);
  const struct partial_collection *c = find_collection(p, store_record_collection(record));
  struct reader r = reader_of(body.at, body.n);
  get_u32(&r);
  assert(c != NULL);
  for (size_t rules_before = find_rule(c, declaration_member(index), kind);; rules_before--) {
    const enum store_outcome found = get_u8(&r);
    values->n = get_u8(&r);
    values->has_unfolded = true; /* a stub does not say, and a partial store serves no filters */
    const uint8_t *digests = get_raw(&r, values->n * sizeof *values->all);
    assert(reader_ok(&r)); /* the index was foreseen */
    if (rules_before > 0) continue;
    memcpy(values->all, digests, values->n * sizeof *values->all);
    return found;
  }
}
