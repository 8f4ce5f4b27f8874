// The interface of Coracle's JavaScript client. docs/clients.md is its manual.

import type { Filter, UntypedFilter } from './filters.js';
import type {
  AnyCollection, CheckedFilter, Compute, Computed, Deriving, DocumentIn, Expression, Joined, JoinedField, JoiningOnly,
  Joins, Queried, QueriedFilter, Relation,
} from './joins.js';
import type {
  Checked, CheckedGrouping, CollectionFor, Expands, Found, Grouping, HasModel, HasNoModel, Listing, Model, ModelField,
  ModelFilter, ModelGroup, ModelKey, ModelTarget, OutputOf, RankedGrouping, Selected, Timestamp, Written,
} from './models.js';

export * from './filters.js';
export type { Compute, Expression, Join, Joins, Relation } from './joins.js';
export type { CollectionOf, DocumentOf, DraftOf, Model, ModelCollection, ModelField, ModelFilter } from './models.js';
// tsc must name these when a program exports a model, a result or a method.
export type {
  AnyCollection, CheckedFilter, Computed, Derived, Deriving, DocumentIn, IfJoined, Joined, JoinedField, Joining,
  JoiningOnly, JoinsIf, MayJoin, Queried, QueriedFilter, WithJoins,
} from './joins.js';
export type {
  Checked, CheckedGrouping, CollectionFor, Expands, Extreme, Found, Grouping, HasModel, HasNoModel, Listing, ModelGroup,
  ModelKey, ModelTarget, NumberField, OutputOf, RankedGrouping, Selected, Timestamp, Written,
} from './models.js';

// A stub, subclass or wrapper that knows nothing of models must fit the methods that take them. Three things allow that:
//  - Overloads have equal type parameters, even unused ones. Otherwise the parameters of a stub would get no types.
//  - To compare a stub with overloads, TypeScript puts `any` for each type parameter. `IfAny` then admits its result.
//  - An overload with `StubArguments` cannot be called. It lets a wrapper pass its arguments on to any other overload.
type IfAny<V> = 0 extends 1 & V ? any : never;
type StubArguments = [any, any, any, any, never];

/** A client of one cluster. Make one, and share it. The package works with `import` and `require`, even if a bundler
 *  includes several copies of it.
 *
 *  A call obeys each of its options. For any other, it throws a TypeError before it sends anything. */
export class Coracle {
  /** A node is `HOST:PORT` or a URL. In a web page, `''` is the page's own origin. */
  constructor(nodes: string | readonly string[], options?: ClientOptions);
  token: ClientOptions['token'];
  /** Takes the types from a zod model. `add`, `addAll` and `put` fill its defaults, and `z.date()` is read as a Date.
   *  Groups, changes, live lists and joined documents have Dates too. `z.bigint()` is read as a bigint, and
   *  `z.number()` as a number. A longer fraction is rounded, but keeps its stored digits when you write it back. A
   *  patch leaves defaults to the table, and so does a merging `addAll` for a document with an id.
   *
   *  Each write runs the model's checks, refinements and normalizations, but no transform and no `catch`. If the
   *  result would not fit, it throws `schema_violated`, and writes nothing. `update` keeps the stored fields that the
   *  model does not know. So does `put`, unless the model has only types and defaults. */
  collection<M extends object = Untyped, Stub = never>(
    name: string,
    options: { model: M & Model<object> },
  ): CollectionFor<M> | IfAny<Stub>;
  /** A field of the type `Date` is written as a Date or a string, and read as a string. */
  collection<T extends object = Untyped, Stub = never>(name: IfDated<T, string>): DatedCollection<T>;
  collection<T extends object = Untyped, Stub = never>(name: string): Collection<T>;
  /** The model describes a job's data. `push` fills its defaults, and the worker gets its Dates. */
  queue<M = any>(name: string, options: { model: M & Model }): Queue<Written<M>, OutputOf<M>>;
  queue<Data = any>(name: IfDated<Data, string>): Queue<Dates<Data, Date | string>, Dates<Data, string>>;
  queue<Data = any>(name: string): Queue<Data>;
  /** Makes the reads that `choose` returns in an array or an object, as of one moment. The results have that shape. */
  read<const P extends Plans>(choose: (view: View) => P, options?: Abortable): Promise<Results<P>>;
  /** Sends the writes that `build` has collected, all or none, and returns the result of `build`. If `build` has read
   *  through `tx`, it runs again whenever another write changes what it has read. */
  transaction<R>(build: (tx: Transaction) => R, options?: TransactionOptions): Promise<Awaited<R>>;
  /** Waits for the lock, renews it while `work` runs, and releases it. Throws `lock_lost` if it was lost meanwhile. */
  lock<R>(name: string, options: LockOptions, work: (lock: Lock) => R): Promise<Awaited<R>>;
  /** Sends any request of the HTTP API, with failover and retries. Throws unless it succeeds. */
  request(method: string, path: string, options?: RequestOptions): Promise<Reply>;
  /** Ends live lists, loops over `changes()` and workers, waits for running jobs, and closes the idle connections.
   *  Other calls that are under way continue. A later call works, and opens a new connection. Locks stay held, and the
   *  connections of `fetch` stay open. A job must not await this call, which waits for that job. */
  close(): Promise<void>;
}

export interface ClientOptions {
  /** The default is `CORACLE_TOKEN` of the environment. A function is called before each attempt. */
  token?: string | null | (() => string | null | undefined | Promise<string | null | undefined>) | undefined;
  /** In Node.js, the only certificate authority to trust: a file's name, or its content. It implies sockets. Without
   *  it, sockets trust the usual authorities and the file that `CORACLE_CA` names. With either, a remote
   *  `HOST:PORT` means HTTPS. */
  ca?: string | Uint8Array | undefined;
  /** No further attempt begins after this time. The default is 30. */
  retrySeconds?: number | undefined;
  /** How long to wait for one node. The default is 8. */
  attemptSeconds?: number | undefined;
  /** The default, `auto`, uses sockets in Node.js, unless `fetch` was replaced or has a dispatcher or a proxy. Sockets
   *  need less CPU, so choose them where a framework wraps `fetch`. Choose `fetch` for tracing that observes it without
   *  replacing it, such as OpenTelemetry's. Neither reads from a framework's cache. */
  transport?: 'auto' | 'sockets' | 'fetch' | undefined;
  /** The default for all transactions of this client. */
  combineWrites?: boolean | undefined;
}

export interface TransactionOptions extends Abortable, Timestamps {
  /** Allows several writes to one document, which take effect in their order. Patches usually become one patch, which
   *  needs no read. For other writes the client may read the document, which can cause a conflict. Each write keeps its
   *  conditions and expiry, and `ifRevision` means the revision before the transaction. Schemas and unique indexes
   *  check only the final document. */
  combineWrites?: boolean | undefined;
}

export interface Abortable {
  /** Ends the call with the signal's reason. A write that is under way may still take effect. */
  signal?: AbortSignal | undefined;
}

export interface RequestOptions extends Abortable, Pick<ClientOptions, 'retrySeconds' | 'attemptSeconds'> {
  body?: unknown;
  headers?: Record<string, string>;
  /** How to repeat a write that may have taken effect: with an idempotency key (the default), without, or never. */
  retry?: 'key' | 'plain' | 'never';
}

export interface Reply {
  status: number;
  headers: Headers;
  /** The parsed JSON. The response to a repeated write may have none. */
  body: any;
}

// ---- Errors ----

export interface Problem {
  code: string;
  detail: string;
  status?: number;
  /** The error of the operation at which a transaction, or a bulk change, has failed. */
  problem?: Problem;
  [field: string]: any;
}

export class CoracleError extends Error {
  constructor(problem: Problem, options?: { cause?: unknown });
  /** A code of the API, or `unavailable`, `unexpected_response`, `import_incomplete`, `result_too_large`,
   *  `invalid_cursor`, `ambiguous_key`, `transaction_conflict`, `lock_held`, `lock_lost` or `job_lost`. */
  code: string;
  status: number | undefined;
  /** The whole response, with fields such as `other_id`. */
  problem: Problem;
  /** After `precondition_failed` or `document_exists`, the revision of `problem.current`. */
  revision?: number;
  /** Why the collection's schema has rejected a document, also within a transaction, an import or a bulk change.
   *  The replayed response to a repeated write lacks it. */
  violation: Violation | undefined;
  /** The write may have taken effect, or may still do so. */
  outcomeUnknown: boolean;
}

/** The stored documents do not allow the write, or a lock or a job belongs to another client. */
export class Conflict extends CoracleError {}
/** No node has completed the request in time. */
export class Unavailable extends CoracleError {}

// ---- Documents ----

/** A decimal number that a `number` would round. It is written back with all its digits; arithmetic rounds it. */
export class ExactNumber extends Number {
  constructor(text: string);
  readonly text: string;
}

export type Numeric = number | bigint | ExactNumber;
type Untyped = Record<string, any>;
export type Id = string | number | bigint;
type Ids = Iterable<Id> & object; // a string is iterable too
/** A document as it is read. It always has an id. */
export type Stored<T> = T & { id: 'id' extends keyof T ? NonNullable<T['id' & keyof T]> : string };
/** A document as it is written. It may lack its id. */
export type Draft<T> = { [K in keyof T as K extends 'id' ? never : K]: T[K] } & { id?: Stored<T>['id'] };

/** `V` with `As` in place of each `Date`. TypeScript maps the fields of an object when they are used, but the elements
 *  of an array at once. So `Arrays` counts the arrays that lie directly in each other, and ends a type such as
 *  `type Json = string | Json[]`. */
type Dates<V, As, Arrays extends 0[] = []> = V extends Date ? As
  : V extends Numeric | string | Function ? V
  : Arrays['length'] extends 10 ? V
  : V extends object ? { [K in keyof V]: Dates<V[K], As, ArraysAround<V, Arrays>> }
  : V;
/** The count for the parts of `V`: one more if it is an array, and otherwise none. A type parameter counts as no array,
 *  since TypeScript ignores the branch `any` for it. So `Dates` stays equal to a wrapper's copy that has no count. */
type ArraysAround<V, Arrays extends 0[]> =
  [Arrays, { array: V extends readonly unknown[] ? any : never }] extends [unknown, { array: never }] ? []
    : [...Arrays, 0];
/** `Then` if `T` has a `Date`. Nothing can be passed as it if `T` is a type parameter, so generic code gets plain `T`. */
type IfDated<T, Then> = [T] extends [Dates<T, never>] ? never : Then;
/** The collection of documents that have fields of the type `Date`. */
export type DatedCollection<T> = Collection<Dates<T, Date | string>, Dates<T, string>>;

export interface Conditions {
  /** Write only if the document has this revision. `undefined` throws. */
  ifRevision?: number;
  /** Write only if the document does not exist. */
  ifMissing?: boolean;
}

export interface Where<T> {
  /** A document that does not match this filter counts as missing, so nothing is created either. It must not be
   *  empty or `undefined`. In a transaction, a write tests the stored document, and must be the only write to it. */
  where?: Filter<T>;
}

export interface Expiry {
  /** The time to live in seconds. Without it, `put` and a replacing `addAll` make a document permanent, and other
   *  calls keep its time. */
  expiresIn?: number | 'keep' | undefined;
  /** With `false`, only a new document gets `expiresIn`. */
  renew?: boolean | undefined;
}

export interface Timestamps {
  /** For migrations: a table leaves its `updated` timestamp as it is, and a new document keeps the one that it brings. */
  timestamps?: 'keep' | undefined;
}

export interface PutOptions extends Conditions, Expiry {}

export interface PatchOptions extends PutOptions {
  /** Patch an empty document if there is none. */
  create?: boolean;
}

export interface AddAllOptions<T = any> extends Abortable {
  expiresIn?: number;
  /** What to do with a document whose id or key exists. The default is to refuse it. */
  existing?: 'replace' | 'merge';
  /** Finds each document by these fields, which need a unique index. Equal documents are not written again. */
  by?: Some<Field<T>>;
  /** Stores the given `updated` timestamps also in the documents that the call changes. */
  timestamps?: 'keep';
}

/** Documents are written as `T`, and read as `Read`. */
export interface Collection<T, Read = T> {
  readonly name: string;
  /** With `join`, the document has its related documents inside it, and with `compute` the results of arithmetic.
   *  Lists, `count` and `groups` take both too, and their filters, sorts and totals may name the results. */
  get<const J, const X = unknown>(
    id: Id,
    options: JoiningOnly<Stored<Read>, J, X> & Where<T> & Abortable,
  ): Promise<Joined<Stored<Read>, J & Computed<X>> | IfAny<J> | undefined>;
  get<E extends Expand>(id: Id, options: Expanding<T, E> & Where<T> & Abortable): Promise<Row<Read, E> | undefined>;
  get(id: Id, options?: Where<T> & Abortable): Promise<Stored<Read> | undefined>;
  /** The document of each id, or `undefined` in its place. It takes any number of ids. It reads 1,000 at a time. */
  getMany(ids: Ids, options?: Abortable): Promise<(Stored<Read> | undefined)[]>;
  /** Like `get`, with the revision for `ifRevision`. */
  read(id: Id, options?: Where<T> & Abortable): Promise<{ document: Stored<Read>; revision: number } | undefined>;
  /** The seconds until the document expires: `Infinity` if it is permanent, `undefined` if it is missing. */
  timeLeft(id: Id, options?: Where<T> & Abortable): Promise<number | undefined>;
  /** Stores a new document. The cluster makes an id if it has none. */
  add(document: Draft<T>, options?: { expiresIn?: number } & Abortable): Promise<Stored<Read>>;
  /** Stores many documents, and returns their ids. This is no transaction: if some are refused, it stores the others,
   *  and throws `import_incomplete`. The error's `problem` has `failures`, and `ids` with `null` for those not stored.
   *  A failure has `index`, `id`, `code` and `detail`. `Unavailable` has both fields too, with `null` for a document
   *  that is not known to be stored. `existing` goes by the id, or by the unique key that `by` names.
   *  If the collection's model refuses a document, none is stored. */
  addAll(documents: Iterable<Draft<T>>, options?: AddAllOptions<T>): Promise<Stored<Read>['id'][]>;
  put(id: Id, document: Draft<T>, options?: PutOptions & Where<T> & Timestamps & Abortable): Promise<Stored<Read>>;
  /** Returns the patched document. It is `undefined` if the response was lost, and its replay has no body. */
  patch(
    id: Id,
    changes: AnyPatch<T>,
    options?: PatchOptions & Where<T> & Timestamps & Abortable,
  ): Promise<Stored<Read> | undefined>;
  /** Replaces the document by the result of `change`, which runs again if another write came in between. The
   *  document keeps its time to live, unless you give `expiresIn`. */
  update(
    id: Id,
    change: (old: Stored<Read>) => Draft<T> | Promise<Draft<T>>,
    options?: Expiry & Where<T> & Timestamps & Abortable,
  ): Promise<Stored<Read>>;
  /** Patches the document that has the key with `update`, or adds one with the key and `create`. Returns the stored
   *  document. The key's values match as in a unique index, and two matches throw `ambiguous_key`. Neither option may
   *  give a field of the key another value. A new document does not get `update`, so `update` without `create`
   *  throws. Pass `create: {}` if the key is all that it needs. */
  upsert<const K extends KeyLike<K, Key<T>>>(
    key: OnlyKey<K, Key<T>>,
    ...options: Upsert<Draft<T>, K, Abortable>
  ): Promise<Stored<Read>>;
  /** Returns whether the document existed. */
  delete(id: Id, options?: Pick<Conditions, 'ifRevision'> & Where<T> & Abortable): Promise<boolean>;

  /** The first match, in the order of `sort`. */
  first<const J, const X = unknown>(
    filter: JoinedFilter<T, J, X>,
    options: (FirstOptions<T> | FirstOptions<Queried<T, J, X>>) & JoiningOnly<Stored<Read>, J, X>,
  ): Promise<Joined<Stored<Read>, J & Computed<X>> | IfAny<J> | undefined>;
  first<E extends Expand>(
    filter: Filter<T>,
    options: FirstOptions<T> & Expanding<T, E>,
  ): Promise<Row<Read, E> | undefined>;
  first(filter: Filter<T>, options?: FirstOptions<T>): Promise<Stored<Read> | undefined>;
  /** All matching documents, each once. Pages are fetched as they are needed. */
  list(filter: Filter<T>, options: Unchecked): List<Scored<Read, Expand>>;
  list<const J, S extends boolean = false, const X = unknown>(
    filter: JoinedFilter<T, J, X>,
    options: (ListOptions<T> | ListOptions<Queried<T, J, X>>) & JoiningOnly<Stored<Read>, J, X> & { withScore?: S },
  ): List<Joined<Stored<Read>, J & Computed<X>, never, S> | IfAny<J>>;
  list<E extends Expand = never>(filter: Filter<T>, options: ListOptions<T> & Scoring<T, E>): List<Scored<Read, E>>;
  list<E extends Expand>(filter: Filter<T>, options: ListOptions<T> & Expanding<T, E>): List<Row<Read, E>>;
  list(filter?: Filter<T>, options?: ListOptions<T>): List<Stored<Read>>;
  /** One page of the matches, 100 by default, and the number of all matches. */
  page(filter: Filter<T>, options: Unchecked): Promise<Page<Scored<Read, Expand>>>;
  page<const J, S extends boolean = false, const X = unknown>(
    filter: JoinedFilter<T, J, X>,
    options: (ListOptions<T> | ListOptions<Queried<T, J, X>>) & JoiningOnly<Stored<Read>, J, X> & { withScore?: S },
  ): Promise<Page<Joined<Stored<Read>, J & Computed<X>, never, S> | IfAny<J>>>;
  page<E extends Expand = never>(
    filter: Filter<T>,
    options: ListOptions<T> & Scoring<T, E>,
  ): Promise<Page<Scored<Read, E>>>;
  page<E extends Expand>(filter: Filter<T>, options: ListOptions<T> & Expanding<T, E>): Promise<Page<Row<Read, E>>>;
  page(filter?: Filter<T>, options?: ListOptions<T>): Promise<Page<Stored<Read>>>;
  /** One page of the matches, 100 by default, and the cursor of the next page. */
  paginate<const J, const X = unknown>(
    filter: JoinedFilter<T, J, X>,
    options: (PaginateOptions<T> | PaginateOptions<Queried<T, J, X>>) & JoiningOnly<Stored<Read>, J, X>,
  ): Promise<CursorPage<Joined<Stored<Read>, J & Computed<X>> | IfAny<J>>>;
  paginate<E extends Expand>(
    filter: Filter<T>,
    options: PaginateOptions<T> & Expanding<T, E>,
  ): Promise<CursorPage<Row<Read, E>>>;
  paginate(filter?: Filter<T>, options?: PaginateOptions<T>): Promise<CursorPage<Stored<Read>>>;
  count<const J extends Joins = Joins, const X extends Compute = Compute>(
    filter?: JoinedFilter<T, J, X>,
    options?: RankedSearch<T> & Deriving<Stored<Read>, J, X> & Abortable,
  ): Promise<number>;
  groups<const J extends Joins = Joins, const X extends Compute = Compute>(
    filter: JoinedFilter<T, J, X>,
    options: GroupOptions<Queried<T, J, X>> & Deriving<Stored<Read>, J, X>,
  ): Promise<Group[]>;
  /** Runs `page` or `groups` with these arguments, and tells how the node has found the documents. With
   *  `count: false` it runs the first page of `list`, and with `limit: 0` it runs `count`. */
  explain<const J extends Joins = Joins, const X extends Compute = Compute>(
    filter?: JoinedFilter<T, J, X>,
    options?: Deriving<Stored<Read>, J, X> &
      ((ListOptions<Queried<T, J, X>> & { count?: unknown }) | GroupOptions<Queried<T, J, X>>),
  ): Promise<QueryPlan>;
  /** The changes of matching documents, without end. The first batch comes at once, even if it has only a position. */
  changes(filter?: Filter<T>, options?: ChangesOptions<T>): AsyncGenerator<Changes<Stored<Read>>, void>;
  /** Calls `show` with all matching documents in the order of their ids, or with a window, now and after each change. A
   *  web page may have many live lists, which share one long poll, and pause while the page is hidden. For
   *  `structuredClone` or `postMessage`, copy the revisions with `new Map(revisions)`. */
  live(
    filter: Filter<T>,
    show: (documents: Stored<Read>[], revisions: Map<string, number>) => void,
    options?: LiveOptions<T>,
  ): Task;

  /** Returns the number of changed documents. This is no transaction. If a node fails, the call continues at another,
   *  but a sorted one throws `change_incomplete`. Like `claim`, it refuses a filter that selects too much. */
  patchAll(filter: Filter<T>, changes: AnyPatch<T>, options?: PatchAllOptions<T> & Timestamps): Promise<number>;
  /** Like `patchAll`. An empty filter is an error. */
  deleteAll(filter: Filter<T>, options?: DeleteAllOptions<T>): Promise<number>;
  /** Patches the first match, and returns it like `read`. Concurrent claims get different documents, provided that the
   *  patch makes a document stop matching. */
  claim(
    filter: Filter<T>,
    changes: AnyPatch<T>,
    options?: ClaimOptions<T> & Timestamps,
  ): Promise<{ document: Stored<Read>; revision: number } | undefined>;
  /** Deletes all documents. */
  drop(options?: Abortable): Promise<void>;
  /** Declares an index, unless it exists. `'*'` is the index of words. */
  index(fields: Some<Field<T> | '*'>, options?: IndexOptions): Promise<void>;
  /** Declares that the field is missing, `null`, or the id of a document in `to`, and gives it an index. Other writes
   *  then throw `reference_missing`. If stored documents have no parent, this throws `documents_violate_reference`. */
  reference(field: Field<T>, to: AnyCollection, options?: ReferenceOptions): Promise<void>;
  /** The references from this collection. */
  getReferences(options?: Abortable): Promise<Reference[]>;
  /** Returns whether the field had a reference. Its index stays. */
  removeReference(field: string, options?: Abortable): Promise<boolean>;
  /** Declares the fields that `match` searches, each with its weight, in place of any others. */
  declareSearch(fields: { [F in Field<T>]?: number }, options?: SearchOptions): Promise<void>;
  getSearch(options?: Abortable): Promise<SearchDeclaration | undefined>;
  /** Returns whether the collection had a search. */
  removeSearch(options?: Abortable): Promise<boolean>;
  /** Declares the schema that all later writes must fit, in place of any other. If existing documents violate it, this
   *  throws `documents_violate_schema`, whose `problem` is a `SchemaCheck`.
   *  - Pass a zod model itself. `z.toJSONSchema()` loses the flags of regular expressions, and writes a computed
   *    default like a constant. To tell the two apart, this call runs each default's function many times.
   *  - The models of drizzle-zod lack their columns' defaults. Repeat them with `extend`, with `null` for a column
   *    that has none, as in `Row.extend({likes: Row.shape.likes.default(0), title: Row.shape.title.default(null)})`.
   *  - Somebody else's schema may have defaults that its documents never meant. Declare it with `strict` in place of
   *    `table`, and do not use it as the collection's `model`. */
  schema(schema: JsonSchema | StandardJsonSchema, options?: SchemaOptions): Promise<SchemaCheck>;
  getSchema(options?: Abortable): Promise<Record<string, any> | boolean | undefined>;
  /** Returns whether the collection had a schema. */
  removeSchema(options?: Abortable): Promise<boolean>;
}

export interface IndexOptions extends Abortable {
  /** `'unicode'` ignores case in every alphabet, and `'ascii'` only that of A to Z. `'caseless'` keeps whichever of
   *  the two the index has, and otherwise means `'unicode'`. */
  unique?: boolean | 'caseless' | 'ascii' | 'unicode';
  /** What a unique index does with a document in which a path meets an array without `*`. Without this, the index
   *  keeps its rule, and a new one refuses. */
  arrays?: 'refuse' | 'skip';
  /** The index also serves lists with this collation. */
  collation?: 'caseless';
}

export interface ReferenceOptions extends Abortable {
  /** What the delete of a parent does: throw `still_referenced` (the default), delete its children, or set their field
   *  to `null`. */
  onDelete?: Reference['on_delete'] | undefined;
  /** Store nothing, but throw what the declaration would. */
  dryRun?: boolean | undefined;
  /** How long to wait for the check of the stored documents. The default is 300. */
  timeoutSeconds?: number | undefined;
}

export interface Reference {
  collection: string;
  field: string;
  to: string;
  on_delete: 'refuse' | 'cascade' | 'null';
  /** New writes obey it, but stored documents may have no parent. Declare it again to verify it. */
  unverified?: true;
}

export interface SearchOptions extends Abortable {
  /** With a language, such as `'english'`, a word also finds its other forms. The default is `'none'`. */
  language?: string;
}

export interface SearchDeclaration {
  fields: Record<string, number>;
  language: string;
}

// ---- Schemas ----

/** A JSON Schema of draft 4 or later. The second form admits interfaces, such as the one of Valibot, but no array or
 *  validator. */
export type JsonSchema =
  | { readonly [keyword: string]: unknown }
  | { readonly [keyword: string]: any; readonly $schema?: string | undefined; length?: never; parse?: never }
  | boolean;
/** A schema that converts itself, such as one of zod 4.2 or later. Documents must fit its output. */
export interface StandardJsonSchema {
  readonly '~standard': { readonly jsonSchema: { output(options: { target: 'draft-2020-12' }): object } };
}

/** Returns the JSON Schema that `schema()` declares for a table, as for a file of declarations. With `table: false`, it
 *  is the one for other collections. */
export function jsonSchema(model: StandardJsonSchema, options?: { table?: boolean }): Record<string, any>;

type TimeModel = Model<Date | string | null | undefined> & { optional(): unknown };
type TimestampOf<M extends TimeModel> =
  ReturnType<M['optional']> & (undefined extends M['_zod']['output'] ? unknown : Timestamp);
/** Marks `z.date()` or `z.iso.datetime()` as the time at which a table has first stored the document. If old documents
 *  lack it, write `createdAt(z.date().nullable())`. `parse()` leaves a missing timestamp out. */
export function createdAt<M extends TimeModel>(time: M): TimestampOf<M>;
/** Like `createdAt`, for the time of the last write. */
export function updatedAt<M extends TimeModel>(time: M): TimestampOf<M>;
/** Like `createdAt`, for a time that a table sets whenever a write leaves it out, as SQL's `DEFAULT now()` does. */
export function defaultNow<M extends TimeModel>(time: M): TimestampOf<M>;
/** With `id: serial(z.int())`, a table numbers its documents 1, 2, 3. In a transaction, add them with `tx.insert`. */
export function serial<M extends Model<number> & { optional(): unknown }>(integer: M): ReturnType<M['optional']> & Timestamp;
/** Marks a top-level field that had other names. `schema()` with `existing: 'fill'` moves the stored values. */
export function renamedFrom<M extends Model>(oldNames: string | readonly string[], field: M): M;
/** Names the top-level fields that a table no longer has. `schema()` with `existing: 'fill'` deletes their values.
 *  Call it last, since `extend`, `omit` and `pick` return a model without the names. */
export function withRemoved<M extends Model<object>>(oldNames: string | readonly string[], model: M): M;

export interface SchemaOptions extends Abortable {
  /** Declare a table: a strict schema that also sets defaults and timestamps. It stays one, until `false`. */
  table?: boolean;
  /** Refuse unknown fields, also in queries, and compare times as times. Later schemas stay strict, until `false`. */
  strict?: boolean;
  /** Whether a table checks UUIDs and obeys `x-digits`. A new one does, and an older one keeps its rule. */
  formats?: boolean;
  /** With `'keep'`, an existing document must fit only when it is next written. A strict schema still checks its names,
   *  types and times. With `'fill'`, a table gives its defaults to the existing documents. The call then waits until
   *  all are filled, even through a change of leader. */
  existing?: 'check' | 'keep' | 'fill';
  /** Allow `null` where the schema has OpenAPI's `nullable: true`. */
  nullable?: boolean;
  /** Only check the existing documents. Violations are then a result, not an error. */
  dryRun?: boolean;
  /** How long to wait for the response. The default is 300, but a backfill may take any time. */
  timeoutSeconds?: number;
}

export interface SchemaCheck {
  collection: string;
  /** Present if the schema is strict. */
  strict?: true;
  table?: true;
  /** The table has serial ids, a default of now, or removed or renamed fields. */
  extended?: true;
  serial?: true;
  /** For each old name, the number of stored values that the backfill deletes, or moves to the new name. */
  removed_values?: Record<string, number>;
  moved_values?: Record<string, number>;
  /** In a dry run, which index, search or reference still uses a removed field. */
  in_use?: string;
  /** In a table, the number of existing documents that need a backfill. */
  incomplete?: number;
  /** JSON pointers to the fields that they need. */
  filling?: string[];
  /** In a dry run, why the cluster has no room for the backfill now. */
  no_room?: string;
  /** The number of documents that the call's last attempt has filled. */
  filled?: number;
  /** The number of existing documents that were checked. */
  checked: number;
  /** The number of those that violate the schema. */
  violations: number;
  /** The first ten of them. */
  documents: (Violation & { id: string })[];
  /** JSON pointers to the keywords that check nothing. */
  ignored?: string[];
  /** An explanation for each part of the schema that is not checked. `schema()` prints them too. */
  warnings?: string[];
}

export interface Violation {
  /** The document, if the call has concerned several and the node names it. */
  id?: string;
  /** A JSON pointer to the field, even to a missing one. `''` is the whole document. */
  path: string;
  /** The schema's keyword, such as `'required'`. */
  rule: string;
  detail: string;
}

// ---- Patches ----

declare const changes: unique symbol;
/** An atomic change of a field whose type is `V`. */
export interface Change<V> {
  readonly [changes]: V;
}

export interface Bounds {
  min?: Numeric | undefined;
  max?: Numeric | undefined;
  /** The value of a missing field. The default is 0. */
  from?: Numeric | undefined;
}

/** Without an argument, it adds 1. */
export function increment(...given: [] | [value: Numeric, bounds?: Bounds | undefined]): Change<'number'>;
/** Stores the result of an expression, whose paths begin at the top of the document. It may not read another field that
 *  the same patch changes. A string in it is a path, so convert a user's value with `Number()`. */
export function compute(expression: Expression): Change<'number'>;
/** Appends the value to an array, unless it is there. */
export function include<const V>(value: V): Change<V[]>;
/** Removes the value from an array. */
export function exclude<const V>(value: V): Change<V[]>;
/** Stores exactly this value: `null` does not remove the field, and an object is not merged. */
export function setTo<V>(value: V): Change<{ to: V }> & ([V] extends [Scalar] ? V : unknown);
declare const operations: unique symbol;
export interface JsonPatch {
  readonly [operations]: true;
}
/** Makes a patch of the operations of a JSON patch. They can change any field, so take none from a user. */
export function jsonPatch(operations: readonly Operation[]): JsonPatch;

/** New values of fields, where `null` removes a field and objects are merged; or the result of `jsonPatch`. An object
 *  whose fields are all `undefined` is left out. */
export type Patch<T> = Readable<T> | JsonPatch;
export type Operation = { op: string; path: string; [field: string]: unknown };
type AnyPatch<T> = Merge<T> | Patch<T>;
type Merge<T> = { [K in keyof T]?: Merged<T[K]> | null | undefined };
type Merged<V> = NewValue<NonNullable<V>> | Change<{ to: V }> | ByPosition<V>;
/** Changes single elements of an array. `length` keeps out a string, and an array of incomplete elements. */
type ByPosition<V> = V extends readonly (infer Element)[] ? { [position: number]: Merged<Element>; length?: never } : never;
/** Like `Merge`, but a program can use the values: the result of `setTo` has a type of its own only where it must. */
type Readable<T> = { [K in keyof T]?: ReadableValue<NonNullable<T[K]>> | SetTo<T[K]> | null | undefined };
type ReadableValue<V> = V extends Numeric | readonly unknown[] | Date ? NewValue<V> : V extends object ? Readable<V> : V;
type SetTo<V> = [V] extends [Scalar | undefined] ? never : Change<{ to: V }> & Unset<NonNullable<V>>;
type Unset<V> = V extends Scalar | readonly unknown[] | Date ? unknown : { [K in keyof V]?: undefined };
type Scalar = string | Numeric | boolean;
type NewValue<V> = V extends Numeric ? V | Change<'number'>
  : V extends readonly (infer Element)[] ? V | Change<Element[]>
  : V extends Date ? V
  : V extends object ? Merge<V>
  : V;

// ---- Upserts ----

/** What a key may have for a field of the type `V`. A string is no number here, unlike in a filter. */
export type KeyValue<V> = unknown extends V ? Scalar | Date
  : V extends Date ? Date | string
  : V extends string ? (string extends V ? string | Date : V)
  : Extract<V, Scalar>;
/** The fields by which `upsert` finds a document. A nested one is named by its path. */
export type Key<T> = string extends keyof T ? Record<string, KeyValue<unknown>>
  : { [F in keyof Stored<T>]?: KeyValue<Stored<T>[F]> } & { [P in Path<T>]?: KeyValue<unknown> };
/** The constraint of a key `K`. `Valid` has index signatures, which no interface fits, so a copy of its fields is
 *  compared too. `any` then admits it. While `K` is unknown, as in a stub, TypeScript ignores that branch. */
export type KeyLike<K, Valid> =
  Valid | (unknown extends K ? never : [{ [F in keyof K]: K[F] }] extends [Valid] ? any : never);
/** The key `K`, unless it is empty, has a field that `Valid` lacks, or has a value that may be `undefined`. */
export type OnlyKey<K, Valid> = K & Given<NotEmpty<K> & Record<Exclude<keyof K, keyof Valid>, never> & Defined<K>>;
type NotEmpty<K> = [keyof K] extends [never] ? 'a key needs at least one field' : unknown;
type Defined<K> = { [F in keyof K]: Exclude<K[F], undefined> };
type Below<P, F> = P extends `${F & string}.${infer Rest}` ? Rest : never;
// The next two are exported for programs that export `upsert` itself. tsc would otherwise spell them out without end.
/** The fields of the document `N` that the paths `P` of a key give, or complete. */
export type Keyed<N, P> = {
  [F in keyof N]-?: F extends P ? F
    : [Below<P, F>] extends [never] ? never
    : {} extends InnerBesideKey<NonNullable<N[F]>, Below<P, F>> ? F
    : never;
}[keyof N];
export type FieldsBesideKey<N, P> = {
  [F in keyof N]: [Below<P, F>] extends [never] ? N[F] : BesideKey<N[F], Below<P, F>>;
};
/** `BesideKey` for the value of a field. To compare two collections, TypeScript tries all branches for an unknown `P`,
 *  and would follow a recursive type without end. It does not look behind `infer`. */
type InnerBesideKey<V, P> = [P] extends [infer Paths] ? BesideKey<V, Paths> : never;
/** `N`, in which the fields that the key gives are optional. */
type BesideKey<N, P> = N extends Scalar | Date | readonly unknown[] | null | undefined ? N
  : WithOptional<FieldsBesideKey<N, P>, string extends keyof N ? P : Keyed<N, P>>;
type WithOptional<V, Names> = { [F in keyof V as Exclude<F, Names>]: V[F] } & Partial<Pick<V, Names & keyof V>>;
/** The last argument of `upsert`. It needs `create` beside `update`, and if the key `K` lacks a required field of `N`. */
export type Upsert<N, K, More = unknown, Create = BesideKey<N, keyof K>> = {} extends Create
  ? [options?: ({ create?: Create | undefined; update?: undefined } | { create: Create; update?: AnyPatch<N> | undefined }) & More]
  : [options: { create: Create; update?: AnyPatch<N> | undefined } & More];

// ---- Lists ----

type Some<V> = V | readonly V[];
type Name<T> = (keyof T & string) | 'id';
/** A path such as `address.city` or `comments.*.by`, of which only the first name is checked; or a JSON pointer. */
export type Path<T> = `${Name<T>}.${string}` | `/${string}`;
export type Field<T> = Name<T> | Path<T>;
type Order<T> = Some<Field<T> | `-${Field<T>}`>;
/** `Filter<T>` stands beside it for code in which `T` is a type parameter. */
type JoinedFilter<T, J, X> = Filter<T> | Filter<Queried<T, J, X>>;

export interface Search<T> {
  /** Words that must all occur. A blank text matches all documents, here and in `match`. */
  q?: string | undefined;
  /** The fields in which to look for them. */
  search?: Some<Field<T>> | undefined;
}

export interface RankedSearch<T> extends Search<T> {
  /** Whole words to find in the fields of `declareSearch`. Without `sort`, the best matches come first. Transactions,
   *  bulk changes and live queries do not take it. */
  match?: string | undefined;
  /** Which words of `match` must occur. The default is `'all'`. With `'typing'`, the last may be a word's beginning. */
  words?: 'all' | 'any' | 'typing' | undefined;
}

export interface ListOptions<T> extends RankedSearch<T>, Abortable {
  sort?: Order<T> | undefined;
  /** Makes `sort` ignore case and accents. */
  collation?: 'caseless' | undefined;
  /** Makes `sort` put `null` with the missing values, which come last in both directions. */
  nulls?: 'last' | undefined;
  /** The default is all documents. */
  limit?: number | undefined;
  offset?: number | undefined;
  /** Return only these fields. The documents' type does not show that. Each join of documents then needs a name here,
   *  such as `'author.name'` or `'author'`, or its own `fields`. */
  fields?: Some<Field<T>> | undefined;
}

export interface FirstOptions<T> extends Omit<ListOptions<T>, 'limit'> {}

export interface PaginateOptions<T> extends Omit<ListOptions<T>, 'offset'> {
  /** The `next` of the page before. It may come from a user: a bad one throws `invalid_cursor`. So does an outdated
   *  one, and an empty one gives the first page. It works with any node and either client. It shows the id and sort
   *  values of the page's last document, and a forged one can test a guess at the sort values of any known id. So
   *  `fields` must have the fields of `sort`. */
  cursor?: string | null | undefined;
}

export interface LiveOptions<T> extends Search<T>, Pick<ListOptions<T>, 'fields'>, TaskOptions {
  /** Shows only the first matches in this order. They always include their `id`. */
  window?: Pick<ListOptions<T>, 'sort' | 'collation' | 'nulls' | 'limit'>;
}

export interface List<D> extends AsyncIterable<D> {
  toArray(): Promise<D[]>;
}

export interface Page<D> {
  documents: D[];
  /** The number of all matches. */
  total: number;
}

export interface CursorPage<D> {
  documents: D[];
  /** The cursor of the next page, which needs no escaping in a URL; or `null` on the last page. */
  next: string | null;
}

type PlanStep = { method: string; index: string | null; candidates: number; skips?: boolean };

/** docs/internals/lists.md describes the fields. */
export interface QueryPlan {
  page: PlanStep;
  abandoned: PlanStep | null;
  count: PlanStep | null;
  intersected?: string[];
  examined: number;
  keys_examined?: number;
  texts_examined?: number;
  returned: number;
  /** The request that declares the index that would help. */
  advice: string | null;
  /** One for each join and each `$has`. */
  parts?: {
    name: string; kind: string; collection: string; by: string; method: string; index: string | null; lookups: number;
    examined: number; collected?: boolean; advice: string | null;
  }[];
  /** Names a path that leads through an array without a `*`. */
  warning?: string;
}

/** For each field that holds an id, the collection in which to look it up. */
export type Expand = Record<string, string | Collection<any, any> | HasModel>;
type Expanding<T, E> = { expand: E & Record<Exclude<keyof E, Field<T>>, never> };
/** Each `*` in the field's path makes an array. */
type PerElement<F, D> = F extends `${string}${'.' | '/'}*${infer Rest}` ? PerElement<Rest, D>[] : D;

/** A document and those that it refers to. A missing one is `null`. */
export interface Row<D, E> {
  document: Stored<D>;
  expanded: {
    [F in keyof E]: PerElement<
      F,
      Stored<E[F] extends HasModel<infer Read> ? Read : E[F] extends Collection<any, infer Read> ? Read : Untyped> | null
    >;
  };
}

declare const unchecked: unique symbol;
/** Only `any` fits this. Such options may ask for scores and for expansions. */
export type Unchecked = { [unchecked]: true };
type Scoring<T, E> = { withScore: true; expand?: E & Record<Exclude<keyof E, Field<T>>, never> };
/** A document with its score for `match`. A greater score is better. */
export type Scored<D, E = never> = { score: number } & ([E] extends [never] ? { document: Stored<D> } : Row<D, E>);

/** The periods of a calendar, from the one that has `from` to the one that has `to`. Weeks begin on Monday. */
export interface Periods {
  every: 'day' | 'week' | 'month' | 'year';
  /** Such as `'Europe/Berlin'` or `'UTC'`. */
  timeZone: string;
  /** A moment, or a day such as `'2026-01-01'`. */
  from: Date | string;
  to: Date | string;
  /** The field holds numbers since 1970. By default it holds ISO 8601 times, or plain dates. */
  epoch?: 'seconds' | 'milliseconds' | undefined;
}

export interface GroupOptions<T> extends RankedSearch<T>, Abortable {
  /** `'created:10'` uses the first ten characters. */
  by?: Some<Field<T> | `${Field<T>}:${number}`>;
  /** Divides the first field of `by` at these ascending edges, or into periods. */
  buckets?: readonly Numeric[] | readonly (string | Date)[] | Periods;
  sum?: Some<Field<T>>;
  min?: Some<Field<T>>;
  max?: Some<Field<T>>;
  avg?: Some<Field<T>>;
  /** Counts the different values other than `null`. */
  countDistinct?: Some<Field<T>>;
  /** Columns, such as `'-count'` or `'sum.billed'`. */
  sort?: Some<string>;
  /** A filter on the same columns, such as `{ 'sum.billed': gt(100) }`. It applies before `limit` and `offset`. */
  having?: UntypedFilter | undefined;
  collation?: 'caseless';
  nulls?: 'last' | undefined;
  limit?: number;
  offset?: number;
}

/** Of the totals, a group has only those that were asked for. */
export interface Group {
  group: Record<string, any>;
  count: number;
  sum: Record<string, Numeric>;
  min: Record<string, Numeric | string | null>;
  max: Record<string, Numeric | string | null>;
  /** Averages are floating point. */
  avg: Record<string, number | null>;
  countDistinct: Record<string, number>;
}

export interface ChangeAllOptions<T> extends Pick<ListOptions<T>, 'search' | 'sort' | 'collation' | 'nulls' | 'signal'> {
  /** Words that must all occur. A blank text or `undefined` throws. */
  q?: string;
  limit?: number | 'all';
  /** How long to wait for the response. The default is 300. */
  timeoutSeconds?: number;
}

export interface DeleteAllOptions<T> extends ChangeAllOptions<T> {
  /** With `false`, a cascade that would throw `cascade_too_large` is deleted in parts, children first. */
  atomic?: boolean | undefined;
}

export interface PatchAllOptions<T> extends ChangeAllOptions<T>, Expiry {}
export interface ClaimOptions<T> extends Omit<PatchAllOptions<T>, 'limit' | 'timeoutSeconds'> {}

export interface ChangesOptions<T> extends Pick<ListOptions<T>, 'q' | 'search' | 'fields' | 'signal'> {
  /** The position of an earlier batch, or 0 to begin with all documents. The default is from now on. */
  since?: string | 0 | null | undefined;
}

export interface Changes<D> {
  changes: ChangeEvent<D>[];
  /** Keep it when the batch is handled, to continue from there. */
  position: string;
}

/** An event has one of `document`, `deleted`, `left`, `dropped` and `reset`. docs/changes.md says what each means. */
export interface ChangeEvent<D> {
  collection?: string;
  id?: string;
  revision?: number;
  document?: D;
  deleted?: true;
  left?: true;
  dropped?: true;
  reset?: true;
}

export interface TaskOptions extends Abortable {
  /** The task continues after an error. The default is `console.error`. */
  onError?: (error: any) => void;
}

/** Work in the background. */
export interface Task {
  /** Resolves when the task has stopped. Rejects if the cluster finds its requests malformed. */
  done: Promise<void>;
  /** A worker ends its current jobs first. */
  stop(): Promise<void>;
}

// ---- Several reads, and transactions ----

/** With a collection in place of its name, the document's type is checked. */
type Target<T, Read = any> = string | (HasNoModel & Collection<T, Read>);
/** Only `any` fits this. It would also fit the overload for models if the call names a type, whose result would then
 *  lack the id. So an overload with this comes first. */
type UntypedTarget = Unchecked & string;
/** Options whose results are plain documents. */
type WithoutRows = { expand?: undefined; withScore?: false };
/** `N` is what a collection with a model writes, and `never` for any other. */
type Writes<T, N> = [N] extends [never] ? T : N;
type Given<T> = [T][T extends unknown ? 0 : never]; // keeps a wrong document from changing what T is taken to be
type GivenPatch<T> = [AnyPatch<T>][T extends unknown ? 0 : never]; // Given would let a member of this union through
/** A model sets both `T` and `N`. So a write may take either type, and a stub that knows only `T` fits. */
type WriteTarget<T, N> = Target<T> | HasModel<unknown, N> | HasModel<unknown, T | N>;
type ModelWhere<D> = { where?: ModelFilter<D> };
type WhereIn<C> = ModelWhere<DocumentIn<Given<C>>>;
type WriteWhere<T, N> = { where?: Given<Filter<T>> | Given<Filter<Writes<T, N>>> };
/** The whole call has one signal. */
type Inner<Options> = Given<Omit<Options, 'signal'>>;
/** A transaction cannot check a ranked search. */
type Unranked<Options> = Given<Omit<Options, 'signal' | 'match' | 'words'>>;
/** `F`, if it names fields of the collection `C`. A constraint would bind the type arguments of the other overloads too. */
type FieldIn<C, F, J = {}> = F extends ModelField<DocumentIn<C>> | JoinedField<J> ? F : ModelField<DocumentIn<Given<C>>>;
type JoinedListing<Options, C, J, F, X> = Checked<Options, Queried<DocumentIn<Given<C>>, J, X>, FieldIn<C, F, J>> &
  JoiningOnly<DocumentIn<Given<C>>, J, X>;

declare const result: unique symbol;
/** A read that `db.read()` is going to make. */
export interface Planned<R> {
  readonly [result]: R;
}
type Plans = readonly Planned<unknown>[] | { readonly [name: string]: Planned<unknown> };
type Results<P> = { -readonly [K in keyof P]: P[K] extends Planned<infer R> ? R : never };

/** Describes reads, like the calls of a collection. A page has at most 1,000 documents and 2 MiB. */
export interface View {
  get<const J, C, const X = unknown>(
    from: C & AnyCollection,
    id: Id,
    options: JoiningOnly<DocumentIn<Given<C>>, J, X> & WhereIn<C>,
  ): Planned<Joined<DocumentIn<C>, J & Computed<X>> | IfAny<J> | undefined>;
  get<T = Untyped, Read = T>(from: UntypedTarget, id: Id, options?: Where<Given<T>>): Planned<Stored<Read> | undefined>;
  get<D, E extends Expand = never>(
    from: ModelTarget<D>,
    id: Id,
    options?: Expands<D, E> & ModelWhere<Given<D>>,
  ): Planned<Found<D, never, E> | undefined>;
  get<E extends Expand, T = Untyped, Read = T>(
    from: Target<T, Read>,
    id: Id,
    options: Expanding<Given<T>, E> & Where<Given<T>>,
  ): Planned<Row<Read, E> | undefined>;
  get<T = Untyped, Read = T>(from: Target<T, Read>, id: Id, options?: Where<Given<T>>): Planned<Stored<Read> | undefined>;
  page<const J, C, const F = never, const S = false, const H = Relation, const X = unknown>(
    from: C & AnyCollection,
    filter: CheckedFilter<DocumentIn<Given<C>>, H, J, X>,
    options: JoinedListing<Inner<ListOptions<any>>, C, J, F, X> & { withScore?: S & boolean },
  ): Planned<Page<Joined<DocumentIn<C>, J & Computed<X>, F, S> | IfAny<J>>>;
  page<T = Untyped, Read = T>(
    from: UntypedTarget,
    filter?: Given<Filter<T>>,
    options?: Inner<ListOptions<T>> & WithoutRows,
  ): Planned<Page<Stored<Read>>>;
  page<D, F extends ModelField<D> = never, E extends Expand = never, S extends boolean = false>(
    from: ModelTarget<D>,
    filter?: ModelFilter<Given<D>>,
    options?: Listing<Inner<ListOptions<any>>, D, F, E, S>,
  ): Planned<Page<Found<D, F, E, S>>>;
  page<T = Untyped, Read = T>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Unchecked,
  ): Planned<Page<Scored<Read, Expand>>>;
  page<T = Untyped, Read = T, E extends Expand = never>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Inner<ListOptions<T>> & Scoring<Given<T>, E>,
  ): Planned<Page<Scored<Read, E>>>;
  page<E extends Expand, T = Untyped, Read = T>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Inner<ListOptions<T>> & Expanding<Given<T>, E>,
  ): Planned<Page<Row<Read, E>>>;
  page<T = Untyped, Read = T>(
    from: Target<T, Read>,
    filter?: Given<Filter<T>>,
    options?: Inner<ListOptions<T>>,
  ): Planned<Page<Stored<Read>>>;
  count<T = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(...stub: StubArguments): any;
  count<D = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: ModelTarget<D>,
    filter?: QueriedFilter<Given<D>, J, X>,
    options?: Checked<RankedSearch<any>, D> & Deriving<Given<D>, J, X>,
  ): Planned<number>;
  count<T = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: Target<T>,
    filter?: Given<JoinedFilter<T, J, X>>,
    options?: Given<RankedSearch<T>> & Deriving<Stored<Given<T>>, J, X>,
  ): Planned<number>;
  groups<D, const G extends RankedGrouping<Queried<D, J, X>>, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: ModelTarget<D>,
    filter: QueriedFilter<Given<D>, J, X>,
    options: CheckedGrouping<G> & Deriving<Given<D>, J, X>,
  ): Planned<ModelGroup<Queried<D, J, X>, G>[]>;
  groups<T = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: Target<T>,
    filter: Given<JoinedFilter<T, J, X>>,
    options: Inner<GroupOptions<Queried<Given<T>, J, X>>> & Deriving<Stored<Given<T>>, J, X>,
  ): Planned<Group[]>;
}

/** The read returns only these fields and the id. A change of other fields is then no conflict. The option `fields`
 *  avoids no conflict.
 *  - `'lines.*.qty'` returns each line with only its `qty`, so a patch that replaces the array, or a line, throws.
 *    Patch by position instead: `{lines: {0: {qty: 2}}}`.
 *  - `'lines.2'` returns that element at position 0. A patch must still name position 2.
 *  - A list still conflicts if it gains or loses a document, or if a `sort` field or an expanded document changes. So
 *    do not sort by a busy counter, not even in `patchAll` or `deleteAll`. */
type OnlyFields<F> = { onlyFields: F | readonly F[]; fields?: undefined };
/** A path such as `address.city` keeps the type of its first name. A JSON pointer keeps all names. */
type FirstName<F> = F extends `/${string}` ? string : F extends `${infer First}.${string}` ? First | F : F;
type WithFields<T, F> = string extends keyof T ? Stored<T>
  : Pick<Stored<T>, (FirstName<F> | 'id') & keyof Stored<T>>;
type MayHaveOnly<O> = { onlyFields?: O | readonly O[] };
type AndId<O> = [O] extends [never] ? never : O | 'id';

/** Each read shows the writes that the transaction has made before it. Such a read sends the writes along as an
 *  overlay, and usually counts as two reads. Hundreds of lookups by equality stay cheap, but other reads may get slower
 *  as the transaction grows.
 *
 *  For code that nothing awaits, the client waits for running reads, and for the writes that directly follow them. It
 *  does not notice when that code throws, or awaits anything else.
 *
 *  These rules hold for `patchAll` and `deleteAll`:
 *  - The commit checks only that the same documents still match, so another client may increment a counter in them.
 *  - The commit has a copy of the patch for each match, and must fit the size limit of a request.
 *  - A filter that selects too much is refused, as it is outside a transaction.
 *  - A call with `$has` must come before the transaction's writes to any of its collections.
 *  - A read that starts together with such a call does not show its change. Await the change first.
 *  - Calls that start together choose their matches before any of them writes, so two calls can swap values.
 *  - If two calls match one document, they need `combineWrites`, and the later call chooses its matches again after the
 *    earlier one's writes. JavaScript keeps the order of the calls; Python orders them by when their matches arrive. */
export interface Transaction {
  /** A read with `join`, `compute` or `$has` must come before the transaction's writes to any of its collections. */
  get<const J, C, const O = never, const X = unknown>(
    from: C & AnyCollection,
    id: Id,
    options: JoiningOnly<DocumentIn<Given<C>>, J, X> & MayHaveOnly<FieldIn<C, O, J>> & WhereIn<C>,
  ): Promise<Joined<DocumentIn<C>, J & Computed<X>, AndId<O>> | IfAny<J> | undefined>;
  get<T = Untyped, Read = T>(from: UntypedTarget, id: Id, options?: Where<Given<T>>): Promise<Stored<Read> | undefined>;
  get<D, O extends ModelField<D> = never>(
    from: ModelTarget<D>,
    id: Id,
    options?: MayHaveOnly<O> & ModelWhere<Given<D>>,
  ): Promise<Selected<D, AndId<O>> | undefined>;
  get<T = Untyped, Read = T, F extends Field<T> = Field<T>>(
    from: Target<T, Read>,
    id: Id,
    options: OnlyFields<F> & Where<Given<T>>,
  ): Promise<WithFields<Read, F> | undefined>;
  get<T = Untyped, Read = T>(from: Target<T, Read>, id: Id, options?: Where<Given<T>>): Promise<Stored<Read> | undefined>;
  getMany<T = Untyped, Read = T>(from: UntypedTarget, ids: Ids): Promise<(Stored<Read> | undefined)[]>;
  getMany<D, O extends ModelField<D> = never>(
    from: ModelTarget<D>,
    ids: Ids,
    options?: MayHaveOnly<O>,
  ): Promise<(Selected<D, AndId<O>> | undefined)[]>;
  getMany<T = Untyped, Read = T, F extends Field<T> = Field<T>>(
    from: Target<T, Read>,
    ids: Ids,
    options: OnlyFields<F>,
  ): Promise<(WithFields<Read, F> | undefined)[]>;
  getMany<T = Untyped, Read = T>(from: Target<T, Read>, ids: Ids): Promise<(Stored<Read> | undefined)[]>;
  first<const J, C, const F = never, const O = never, const H = Relation, const X = unknown>(
    from: C & AnyCollection,
    filter: CheckedFilter<DocumentIn<Given<C>>, H, J, X>,
    options: JoinedListing<Unranked<FirstOptions<any>>, C, J, F, X> & MayHaveOnly<FieldIn<C, O, J>>,
  ): Promise<Joined<DocumentIn<C>, J & Computed<X>, F | AndId<O>> | IfAny<J> | undefined>;
  first<T = Untyped, Read = T>(
    from: UntypedTarget,
    filter: Given<Filter<T>>,
    options?: Unranked<FirstOptions<T>> & WithoutRows,
  ): Promise<Stored<Read> | undefined>;
  first<D, F extends ModelField<D> = never, O extends ModelField<D> = never, E extends Expand = never>(
    from: ModelTarget<D>,
    filter: ModelFilter<Given<D>>,
    options?: Listing<Unranked<FirstOptions<any>>, D, F, E> & MayHaveOnly<O>,
  ): Promise<Found<D, F | AndId<O>, E> | undefined | IfAny<D>>;
  first<T = Untyped, Read = T, F extends Field<T> = Field<T>>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Unranked<FirstOptions<T>> & OnlyFields<F>,
  ): Promise<WithFields<Read, F> | undefined>;
  first<T = Untyped, Read = T>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options?: Unranked<FirstOptions<T>>,
  ): Promise<Stored<Read> | undefined>;
  list<const J, C, const F = never, const O = never, const H = Relation, const X = unknown>(
    from: C & AnyCollection,
    filter: CheckedFilter<DocumentIn<Given<C>>, H, J, X>,
    options: JoinedListing<Unranked<ListOptions<any>>, C, J, F, X> & MayHaveOnly<FieldIn<C, O, J>>,
  ): Promise<(Joined<DocumentIn<C>, J & Computed<X>, F | AndId<O>> | IfAny<J>)[]>;
  list<T = Untyped, Read = T, E extends Expand = never>(
    from: UntypedTarget,
    filter?: Given<Filter<T>>,
    options?: Unranked<ListOptions<T>> & Partial<Expanding<Given<T>, E>>,
  ): Promise<([E] extends [never] ? Stored<Read> : Row<Read, E>)[]>;
  list<D, F extends ModelField<D> = never, O extends ModelField<D> = never, E extends Expand = never>(
    from: ModelTarget<D>,
    filter?: ModelFilter<Given<D>>,
    options?: Listing<Unranked<ListOptions<any>>, D, F, E> & MayHaveOnly<O>,
  ): Promise<Found<D, F | AndId<O>, E>[]>;
  list<E extends Expand, T = Untyped, Read = T, F extends Field<T> = Field<T>>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Unranked<ListOptions<T>> & Expanding<Given<T>, E> & OnlyFields<F>,
  ): Promise<Row<WithFields<Read, F>, E>[]>;
  list<T = Untyped, Read = T, F extends Field<T> = Field<T>>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Unranked<ListOptions<T>> & OnlyFields<F>,
  ): Promise<WithFields<Read, F>[]>;
  list<E extends Expand, T = Untyped, Read = T>(
    from: Target<T, Read>,
    filter: Given<Filter<T>>,
    options: Unranked<ListOptions<T>> & Expanding<Given<T>, E>,
  ): Promise<Row<Read, E>[]>;
  list<T = Untyped, Read = T>(
    from: Target<T, Read>,
    filter?: Given<Filter<T>>,
    options?: Unranked<ListOptions<T>>,
  ): Promise<Stored<Read>[]>;
  count<T = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(...stub: StubArguments): any;
  count<D = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: ModelTarget<D>,
    filter?: QueriedFilter<Given<D>, J, X>,
    options?: Checked<Search<any>, D> & Deriving<Given<D>, J, X>,
  ): Promise<number>;
  count<T = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: Target<T>,
    filter?: Given<JoinedFilter<T, J, X>>,
    options?: Given<Search<T>> & Deriving<Stored<Given<T>>, J, X>,
  ): Promise<number>;
  groups<D, const G extends Grouping<Queried<D, J, X>>, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: ModelTarget<D>,
    filter: QueriedFilter<Given<D>, J, X>,
    options: CheckedGrouping<G> & Deriving<Given<D>, J, X>,
  ): Promise<ModelGroup<Queried<D, J, X>, G>[]>;
  groups<T = Untyped, const J extends Joins = Joins, const X extends Compute = Compute>(
    from: Target<T>,
    filter: Given<JoinedFilter<T, J, X>>,
    options: Unranked<GroupOptions<Queried<Given<T>, J, X>>> & Deriving<Stored<Given<T>>, J, X>,
  ): Promise<Group[]>;
  /** Returns the document's id. A table with serial ids needs `insert`, unless the document has its id. */
  add<T = Untyped, N = never>(
    to: WriteTarget<T, N>,
    document: Given<Draft<T>> | Given<Draft<Writes<T, N>>>,
    options?: { expiresIn?: number },
  ): Stored<T>['id'];
  /** Like `add`, but also gets a serial id, and returns the document with its defaults. Each run of the transaction
   *  takes new numbers, and the commit sets the timestamps anew. If it fails, the whole transaction fails. Calls that
   *  start together share their requests. */
  insert<T = Untyped, Read = T>(
    to: UntypedTarget,
    document: Given<Draft<T>>,
    options?: { expiresIn?: number },
  ): Promise<Stored<Read>>;
  insert<D, N>(to: ModelTarget<D, N>, document: Given<N>, options?: { expiresIn?: number }): Promise<D>;
  insert<T = Untyped, Read = T>(
    to: Target<T, Read>,
    document: Given<Draft<T>>,
    options?: { expiresIn?: number },
  ): Promise<Stored<Read>>;
  /** Like a collection's `upsert`, but the result is that of `insert` or `get`. It waits for earlier upserts and
   *  inserts, and calls that start together share their requests. Patching a document twice needs `combineWrites`. If
   *  it fails, the whole transaction fails, and so may the upserts that have started with it. */
  upsert<D, N, const K extends KeyLike<K, ModelKey<D>>>(
    to: ModelTarget<D, N>,
    key: OnlyKey<K, ModelKey<Given<D>>>,
    ...options: Upsert<Given<N>, Given<K>>
  ): Promise<D>;
  upsert<T = Untyped, Read = T, const K extends KeyLike<K, Key<T>> = Key<T>>(
    to: Target<T, Read>,
    key: OnlyKey<K, Key<Given<T>>>,
    ...options: Upsert<Draft<Given<T>>, Given<K>>
  ): Promise<Stored<Read>>;
  put<T = Untyped, N = never>(
    to: WriteTarget<T, N>,
    id: Id,
    document: Given<Draft<T>> | Given<Draft<Writes<T, N>>>,
    options?: PutOptions & WriteWhere<T, N>,
  ): void;
  patch<T = Untyped, N = never>(
    to: WriteTarget<T, N>,
    id: Id,
    changes: GivenPatch<T> | GivenPatch<Writes<T, N>>,
    options?: PatchOptions & WriteWhere<T, N>,
  ): void;
  /** Cascades happen at the commit, so later reads of the collections that they can reach are refused. */
  delete<T = Untyped, N = never>(
    from: WriteTarget<T, N>,
    id: Id,
    options?: Pick<Conditions, 'ifRevision'> & WriteWhere<T, N>,
  ): void;
  patchAll<T = Untyped, N = never>(...stub: StubArguments): any;
  patchAll<D = Untyped, N = never>(
    to: ModelTarget<D, N>,
    filter: ModelFilter<Given<D>>,
    changes: Given<AnyPatch<N>>,
    options?: Checked<Inner<Omit<PatchAllOptions<any>, 'timeoutSeconds'>>, D>,
  ): Promise<number>;
  /** Lists the matches, patches each, and returns their number. If it fails, as with `transaction_too_large`
   *  beyond 1,000 writes, the whole transaction fails. */
  patchAll<T = Untyped, N = never>(
    to: Target<T>,
    filter: Given<Filter<T>>,
    changes: GivenPatch<T>,
    options?: Inner<Omit<PatchAllOptions<T>, 'timeoutSeconds'>>,
  ): Promise<number>;
  deleteAll<T = Untyped>(...stub: StubArguments): any;
  deleteAll<D = Untyped>(
    from: ModelTarget<D>,
    filter: ModelFilter<Given<D>>,
    options?: Checked<Inner<Omit<ChangeAllOptions<any>, 'timeoutSeconds'>>, D>,
  ): Promise<number>;
  /** Like `patchAll`. An empty filter is an error. */
  deleteAll<T = Untyped>(
    from: Target<T>,
    filter: Given<Filter<T>>,
    options?: Inner<Omit<ChangeAllOptions<T>, 'timeoutSeconds'>>,
  ): Promise<number>;
  queue<Data = any, M extends Model = never>(
    name: string,
    options?: { model: M },
  ): { push(data: Writes<Data, Written<M>>, options?: PushOptions): string };
  /** The transaction fails with `lock_lost` unless the lock is still held. */
  holding(lock: Lock): void;
}

// ---- Locks ----

export interface LockOptions extends Abortable {
  /** The time to live: a dead holder keeps the lock for so long. The default is 30. */
  seconds?: number;
  /** Throw `lock_held` after this time. The default is to wait for ever, also while the cluster is down. */
  waitSeconds?: number;
}

export interface Lock {
  /** The fencing token. It is greater than those of all earlier holders. */
  readonly token: number;
  /** Aborted when the lock is lost, which leaves a fifth of `seconds` to stop; and with the signal of the options. */
  readonly signal: AbortSignal;
  readonly held: boolean;
}

// ---- Queues ----

/** A job's data is pushed as `Data`, and read as `Read`. */
export interface Queue<Data, Read = Data> {
  /** The jobs that are not finished. A table or strict schema for them needs `"additionalProperties":true` to allow the
   *  queue's own fields. In zod, that is `z.looseObject({data: Mail})`. */
  readonly jobs: Collection<StoredJob<Data>, StoredJob<Read>>;
  /** Returns the job's id. */
  push(data: Data, options?: PushOptions & Abortable): Promise<string>;
  /** Makes a failed job ready again, with all its tries. Returns false if no job with this id has failed. */
  retry(id: Id, options?: Abortable): Promise<boolean>;
  /** Retries all failed jobs, and returns their number. */
  retryAll(options?: Abortable): Promise<number>;
  /** Starts a worker. A job is finished when `handler` returns, and fails if it throws. A job that crashes its process
   *  costs the other running jobs a try too. So a process runs repeatedly interrupted jobs one at a time, and they must
   *  not wait for each other. */
  work(handler: Handler<Read>, options?: WorkOptions): Task;
}

export type Handler<Data> = (data: Data, job: Job<Data>) => unknown;

export interface PushOptions {
  /** While a job with this id exists, a push throws a Conflict. */
  id?: string | undefined;
  delaySeconds?: number | undefined;
}

export interface WorkOptions extends Abortable {
  /** How often a job is tried. The default is 5. */
  tries?: number;
  /** How many jobs run at once. The default is 1. */
  concurrency?: number;
  /** A worker counts as dead when it was silent for so long. The default is 30. */
  seconds?: number;
  /** Gets the errors of jobs, and of the worker itself. The default is `console.error`. */
  onError?: (error: any, job?: Job<any>) => void;
}

export interface Job<Data> {
  readonly id: string;
  readonly data: Data;
  /** This is 1 in the first try. */
  readonly tries: number;
  /** Aborted when the worker has lost contact, so that the job may go to another. */
  readonly signal: AbortSignal;
  /** Finishes the job in one transaction with these writes. Throws `job_lost` if it is no longer this worker's. */
  finish(build?: (tx: Transaction) => unknown): Promise<void>;
}

export interface StoredJob<Data> {
  id: string;
  data: Data;
  state: 'ready' | 'running' | 'failed';
  /** In milliseconds since 1970. */
  due: number;
  tries: number;
  worker?: string;
  error?: string;
}

export {};
