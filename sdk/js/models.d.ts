// The types of collections that have a zod model. They also check nested paths and the values of enums, and know which
// fields a result has. `D` is a document as it is read, and `N` one as it is written.
//
// Paths are checked up to five steps deep. In a call of `tx` or `view`, TypeScript may report a wrong argument as "No
// overload matches this call", and point at the collection.

import type {
  Abortable, Changes, ChangesOptions, ClaimOptions, Collection, CursorPage, DeleteAllOptions, Draft,
  Expand, FirstOptions, GroupOptions, Id, IndexOptions, KeyLike, KeyValue, List, ListOptions, LiveOptions, Numeric,
  OnlyKey, Page, PaginateOptions, PatchAllOptions, QueryPlan, RankedSearch, ReferenceOptions, Row,
  SearchOptions, Stored, Task, Timestamps, Upsert,
} from './coracle.js';
import type { Chain, Junction, Nested, OfElement, Operands, UntypedCondition, UsualName } from './filters.js';
import type {
  AnyCollection, CheckedFilter, Compute, Derived, Deriving, JoinedField, Joins, MayJoin, Queried, QueriedFilter,
  Relation,
} from './joins.js';

type Some<V> = V | readonly V[];
type Leaf = string | Numeric | boolean | Date | null | undefined;
type Flat<V> = { [K in keyof V]: V[K] } & {};
/** Keeps a wrong argument from changing what `V` is taken to be. */
type Fixed<V> = [V][V extends unknown ? 0 : never];

// ---- Documents ----

/** A schema of zod 4.2 or later. */
export interface Model<Output = unknown> {
  readonly _zod: { readonly output: Output };
}
export type OutputOf<M> = (M & Model)['_zod']['output'];

/** Marks a timestamp or a serial id, which the result of `parse()` may lack, but no stored document.
 *  It exists only as a type. */
export interface Timestamp {
  readonly '~timestamp': true;
}
type IsTimestamp<M> = M extends Timestamp ? true
  : M extends { _zod: { def: { type: 'nullable' | 'readonly'; innerType: infer Inner } } } ? IsTimestamp<Inner>
  : false;
type TimestampNames<M> = M extends { _zod: { def: infer Def } }
  ? Def extends { shape: infer Shape } ? { [K in keyof Shape]: IsTimestamp<Shape[K]> extends true ? K : never }[keyof Shape]
    : Def extends { options: readonly (infer Option)[] } ? TimestampNames<Option>
    : Def extends { left: infer Left; right: infer Right } ? TimestampNames<Left> | TimestampNames<Right>
    : Def extends { innerType: infer Inner } | { out: infer Inner } ? TimestampNames<Inner>
    : never
  : never;
type WithRequired<V, Names> = [Names] extends [never] ? V
  : V extends unknown
    ? Flat<{ [K in keyof V as Exclude<K, Names>]: V[K] } & { [K in Names & keyof V]: Exclude<V[K], undefined> }>
  : never;

/** A document as it is read. */
export type DocumentOf<M extends Model> = DocumentFor<M>;
type DocumentFor<M> = Stored<WithRequired<OutputOf<M>, TimestampNames<M>>>;
/** A document as it is written. It may lack its id, timestamps, nullable fields and fields with defaults. */
export type DraftOf<M extends Model> = WithOptionalId<Written<M>>;
type WithOptionalId<V> = V extends unknown ? Flat<Draft<V>> : never;

/** This follows the model's definition, since its output does not tell a time from any other string. */
export type Written<M> = M extends { _zod: { def: infer Def; output: infer Output } }
  ? Def extends { type: 'date' } | { format: 'datetime' } ? Date | string
    : Def extends { shape: infer Shape } ? WrittenFields<Shape> & (string extends keyof Output ? Record<string, unknown> : {})
    : Def extends { innerType: infer Inner } ? NonNullable<Written<Inner>> | Extract<Output, null | undefined> | IfUnknown<Output>
    : Def extends { element: infer Element } ? readonly Written<Element>[]
    : Def extends { type: 'record'; valueType: infer Value } ? { [K in keyof Output]: Written<Value> }
    : Def extends { options: readonly (infer Option)[] } ? Written<Option>
    : Def extends { left: infer Left; right: infer Right } ? Written<Left> & Written<Right>
    : Def extends { out: infer Out } ? Written<Out>
    : Output
  : never;
type IfUnknown<V> = unknown extends V ? unknown : never;
type IsOptional<M> = M extends { _zod: { def: infer Def } }
  ? Def extends { type: 'optional' | 'default' | 'prefault' | 'catch' } ? true
    : Def extends { type: 'nonoptional' } ? false
    : Def extends { innerType: infer Inner } | { in: infer Inner } | { getter: () => infer Inner } ? IsOptional<Inner>
    : Def extends { options: readonly (infer Option)[] } ? IsOptional<Option>
    : false
  : false;
type MayLack<M> = true extends IsOptional<M> ? true
  : M extends Model<infer Output> ? (unknown extends Output ? false : null extends Output ? true : false)
  : false;
type WrittenFields<Shape> = Flat<
  { -readonly [K in keyof Shape as MayLack<Shape[K]> extends true ? never : K]: Written<Shape[K]> } &
  { -readonly [K in keyof Shape as MayLack<Shape[K]> extends true ? K : never]?: Written<Shape[K]> | undefined }
>;

// ---- Paths ----

/** The paths inside `V`. Only five steps are checked, which also ends a recursive model. */
type Paths<V, Steps extends 0[] = [], EntersArrays = false> = unknown extends V ? string
  : V extends Leaf ? never
  : Steps['length'] extends 5 ? string
  : V extends readonly (infer Element)[]
    ? PathsFrom<'*' | `${bigint}`, Element, Steps, EntersArrays>
      | (EntersArrays extends true ? Paths<Exclude<Element, readonly unknown[]>, Steps, true> : never)
  : string extends keyof V ? string
  : { [K in keyof V & (string | number)]: PathsFrom<`${K}`, V[K], Steps, EntersArrays> }[keyof V & (string | number)];
type PathsFrom<Step extends string, V, Steps extends 0[], EntersArrays> =
  Step | `${Step}.${Paths<V, [...Steps, 0], EntersArrays>}`;
/** A path such as `address.city` or `comments.*.by`; or a JSON pointer, which is not checked. */
export type ModelField<D> = (Paths<D> & string) | `/${string}`;
/** In a filter, a name also looks into the elements of an array, as in `comments.by`. */
export type FilterField<D> = (Paths<D, [], true> & string) | `/${string}`;

type Child<V, Step> = unknown extends V ? unknown
  : V extends Leaf ? undefined
  : V extends readonly (infer Element)[] ? (Step extends '*' | `${bigint}` ? Element : Child<Element, Step>)
  : Step extends keyof V ? V[Step]
  : Step extends `${infer Key extends number}` ? V[Key & keyof V]
  : undefined;
type ValueAt<V, P> = string extends P ? unknown
  : P extends `/${string}` ? unknown
  : P extends `${infer Step}.${infer Rest}` ? ValueAt<Child<V, Step>, Rest>
  : Child<V, P>;
type ElementOf<V> = V extends readonly (infer Element)[] ? Element : V;

type FirstStep<P> = P extends `${infer Step}.${string}` ? Step : P;
export type After<P, Step> = P extends `${Step & string}.${infer Rest}` ? Rest : never;
type Projected<V, P> = V extends Leaf ? V
  : V extends readonly (infer Element)[] ? Selected<Element, After<P, string>>[]
  : string extends keyof V ? V
  : { [K in keyof V as K extends FirstStep<P> ? K : never]: K extends P ? V[K] : Selected<V[K], After<P, K>> };
/** What `fields` leaves of `V`. */
export type Selected<V, F> = [F] extends [never] ? V
  : unknown extends V ? V
  : [Extract<F, `/${string}`>] extends [never] ? Projected<V, F>
  : Partial<V>;

// ---- Filters ----

type Equal<V> = V extends Date ? Date | string
  : V extends string ? (string extends V ? string | Date : V)
  : V extends number | bigint ? (number extends V ? Numeric : bigint extends V ? Numeric : V)
  : Extract<V, boolean>;
type Contained<V> = V extends readonly (infer Element)[] ? NonNullable<unknown extends Element ? Leaf : Equal<Element>>
  : V extends string | Date ? string
  : never;
type TextOperator = 'prefix' | 'startsWith' | 'endsWith' | 'eqCaseless';
type SameOperator = 'lt' | 'lte' | 'gt' | 'gte' | 'exists' | 'isNull' | 'inCaseless' | TextOperator | `${Comparison}Field`;
type Comparison = 'eq' | 'ne' | 'lt' | 'lte' | 'gt' | 'gte';
interface ModelOperands<V, Other = never> extends Pick<Operands<V, Other>, SameOperator> {
  eq?: Equal<V> | Readonly<Exclude<V, Leaf>>;
  ne?: Equal<V> | Readonly<Exclude<V, Leaf>>;
  in?: Equal<V>;
  notIn?: Equal<V>;
  contains?: Contained<V>;
  notContains?: Contained<V>;
  containsAny?: Contained<V>;
  any?: V extends readonly (infer Element)[]
    ? [Element] extends [Leaf | readonly unknown[]] ? OfElement<Chain<ModelOperands<Element>>>
    : { filter: ModelFilter<Element>; fields: FilterField<Element> }
    : never;
}
type Condition<V, Other> = unknown extends V ? UntypedCondition : Equal<V> | Chain<ModelOperands<V, Other>>;
/** In a model that takes any field, only the form of a condition is checked. */
type ByName<D, Name extends string> =
  { [P in Name]?: string extends P ? unknown : Condition<ValueAt<D, P>, ModelField<D>> } &
  { [P in string extends Name ? UsualName : never]: UntypedCondition };
export type ModelFilter<D> = Nested<ByName<D, Exclude<FilterField<D>, Junction>> & { $has?: Relation }>;
export type ModelKey<D> = { [P in ModelField<D>]?: KeyValue<ValueAt<D, P>> };

// ---- Options and results ----

type Order<Column extends string> = Some<Column | `-${Column}`>;
/** The options of a call without a model, with checked paths. `F` has the paths of `fields`. */
export type Checked<Options, D, F = never> = {
  [K in keyof Options as Exclude<K, 'fields'>]: K extends 'sort' ? Order<ModelField<Fixed<D>>> | undefined
    : K extends 'search' ? Some<ModelField<Fixed<D>>> | undefined
    : K extends 'window' ? Checked<NonNullable<Options[K]>, D>
    : Options[K];
} & { fields?: F | readonly F[] | undefined };
export type Expands<D, E> = { expand?: E & Record<Exclude<keyof E, ModelField<Fixed<D>>>, never> };
/** `Q` is the document with its joined and computed fields. */
export type Listing<Options, D, F, E, S = never, Q = D> = Checked<Options, Q, F> & Expands<D, E> & { withScore?: S };

type Expanded<E> = [E] extends [never] ? unknown : Pick<Row<unknown, E>, 'expanded'>;
/** A result of a list with the options `fields`, `expand` and `withScore`. */
export type Found<D, F, E, S = false> = S extends true ? { document: Selected<D, F>; score: number } & Expanded<E>
  : [E] extends [never] ? Selected<D, F>
  : { document: Selected<D, F> } & Expanded<E>;

export type NumberField<D, P = ModelField<D>> = P extends unknown
  ? unknown extends ValueAt<D, P> ? P : [Extract<ElementOf<ValueAt<D, P>>, Numeric>] extends [never] ? never : P
  : never;
export interface Grouping<D> extends Pick<GroupOptions<any>, 'buckets' | 'collation' | 'nulls' | 'limit' | 'offset' | 'q'> {
  by?: Some<ModelField<D> | `${ModelField<D>}:${number}`>;
  sum?: Some<NumberField<D>>;
  avg?: Some<NumberField<D>>;
  min?: Some<ModelField<D>>;
  max?: Some<ModelField<D>>;
  countDistinct?: Some<ModelField<D>>;
  search?: Some<ModelField<D>> | undefined;
  sort?: Some<string>;
  having?: object | undefined;
}
export type RankedGrouping<D> = Grouping<D> & Pick<GroupOptions<any>, 'match' | 'words'>;

type Total = 'sum' | 'avg' | 'min' | 'max' | 'countDistinct';
type Listed<G, Option> = ElementOf<G[Option & keyof G]> & string;
type Uncut<P> = P extends `${infer Field}:${number}` ? Field : P;
type Column<G> = 'count' | `${'' | 'group.'}${Uncut<Listed<G, 'by'>>}` | { [T in Total]: `${T}.${Listed<G, T>}` }[Total];
type ValidHavings<Name, List> = { [I in keyof List]: ValidHaving<Name, List[I]> };
type ValidHaving<Name, W> = string extends keyof W ? W : {
  [K in keyof W]: K extends '$not' ? ValidHaving<Name, W[K]>
    : K extends '$and' | '$or' ? ValidHavings<Name, W[K]>
    : K extends Name ? (K extends 'count' | `${Exclude<Total, 'min' | 'max'>}.${string}` ? Condition<number, Name>
      : UntypedCondition)
    : never;
};
/** `G` itself, unless it has an unknown option, or names a column that the groups lack. */
export type CheckedGrouping<G> = G & Fixed<
  { sort?: Order<Column<G>>; having?: ValidHaving<Column<G>, G['having' & keyof G]> | undefined } &
  Record<Exclude<keyof G, keyof GroupOptions<any> | 'join' | 'compute'>, never>
>;
export type Extreme<D, P> = Exclude<ElementOf<ValueAt<D, P>>, undefined> | null;
type AsText<V> = V extends string | Date ? string : V;
/** Documents with an empty array form a group without the field. */
type IfEmpty<V, P> = V extends readonly unknown[] ? undefined
  : P extends `${infer Step}.${infer Rest}` ? IfEmpty<Child<V, Step>, Rest>
  : Child<V, P> extends infer Last ? (Last extends readonly unknown[] ? undefined : never) : never;
type GroupValue<D, G, P, V = ElementOf<ValueAt<D, Uncut<P>>> | IfEmpty<D, Uncut<P>>> = G extends { buckets: infer Buckets }
  ? P extends (G extends { by: readonly [infer First, ...unknown[]] } ? First : P)
    ? (Buckets extends readonly unknown[] ? V | AsText<V> : string) | undefined
    : GroupValue<D, unknown, P>
  : P extends Uncut<P> ? V : AsText<V>;
/** A group has only the fields and totals that the options `G` ask for. */
export type ModelGroup<D, G> = { count: number; group: { [P in Listed<G, 'by'> as Uncut<P>]: GroupValue<D, G, P> } } & {
  [T in Total & keyof G]: {
    [P in Listed<G, T>]: T extends 'sum' ? Numeric
      : T extends 'avg' ? number | null
      : T extends 'countDistinct' ? number
      : Extreme<D, P>;
  };
};

// ---- Collections ----

declare const types: unique symbol;
/** Tells a collection's types to transactions, views and `expand`. */
export interface HasModel<D = unknown, N = unknown> {
  readonly name: string;
  readonly [types]: { document: D; draft: N };
}
export interface HasNoModel {
  readonly [types]?: undefined;
}
/** An argument of the type `any` does not fit, so it keeps the types of a call without a model. */
export type ModelTarget<D, N = unknown> = HasModel<D, N> & (unknown extends D ? never : unknown);

type ModelPatch<N> = Parameters<Collection<N>['patch']>[1];
type SameCalls = 'getMany' | 'read' | 'timeLeft' | 'add' | 'addAll' | 'put' | 'patch' | 'update' | 'delete' | 'drop'
  | 'getSearch' | 'removeSearch' | 'schema' | 'getSchema' | 'removeSchema' | 'getReferences' | 'removeReference';

/** The type of `db.collection(name, { model })`. */
export type CollectionOf<M extends Model> = CollectionFor<M>;
/** The same without a constraint, which the overloads of `collection` cannot have. */
export type CollectionFor<M> = ModelCollection<DocumentFor<M>, WithOptionalId<Written<M>>>;

/** It has the calls of `Collection`, which describes them. */
export interface ModelCollection<D, N> extends HasModel<D, N>, Pick<Collection<N, D>, SameCalls> {
  get<E extends Expand = never, const J extends Joins = Joins, const U = unknown, const X extends Compute = Compute>(
    id: Id,
    options?: Expands<D, E> & Deriving<D, J, X> & MayJoin<U> & { where?: ModelFilter<D> | undefined } & Abortable,
  ): Promise<Derived<D, J, U, X, never, false, Found<D, never, E>> | undefined>;
  upsert<const K extends KeyLike<K, ModelKey<D>>>(
    key: OnlyKey<K, ModelKey<D>>,
    ...options: Upsert<N, K, Abortable>
  ): Promise<D>;
  first<
    F extends ModelField<D> | JoinedField<J> = never, E extends Expand = never,
    const J extends Joins = Joins, const H = Relation, const U = unknown, const X extends Compute = Compute,
  >(
    filter: CheckedFilter<D, H, J, X>,
    options?: Listing<FirstOptions<any>, D, F, E, never, Queried<D, J, X>> & Deriving<D, J, X> & MayJoin<U>,
  ): Promise<Derived<D, J, U, X, F, false, Found<D, F, E>> | undefined>;
  list<
    F extends ModelField<D> | JoinedField<J> = never, E extends Expand = never, S extends boolean = false,
    const J extends Joins = Joins, const H = Relation, const U = unknown, const X extends Compute = Compute,
  >(
    filter?: CheckedFilter<D, H, J, X>,
    options?: Listing<ListOptions<any>, D, F, E, S, Queried<D, J, X>> & Deriving<D, J, X> & MayJoin<U>,
  ): List<Derived<D, J, U, X, F, S, Found<D, F, E, S>>>;
  page<
    F extends ModelField<D> | JoinedField<J> = never, E extends Expand = never, S extends boolean = false,
    const J extends Joins = Joins, const H = Relation, const U = unknown, const X extends Compute = Compute,
  >(
    filter?: CheckedFilter<D, H, J, X>,
    options?: Listing<ListOptions<any>, D, F, E, S, Queried<D, J, X>> & Deriving<D, J, X> & MayJoin<U>,
  ): Promise<Page<Derived<D, J, U, X, F, S, Found<D, F, E, S>>>>;
  paginate<
    F extends ModelField<D> | JoinedField<J> = never, E extends Expand = never,
    const J extends Joins = Joins, const H = Relation, const U = unknown, const X extends Compute = Compute,
  >(
    filter?: CheckedFilter<D, H, J, X>,
    options?: Listing<PaginateOptions<any>, D, F, E, never, Queried<D, J, X>> & Deriving<D, J, X> & MayJoin<U>,
  ): Promise<CursorPage<Derived<D, J, U, X, F, false, Found<D, F, E>>>>;
  count<const H = Relation, const J extends Joins = Joins, const X extends Compute = Compute>(
    filter?: CheckedFilter<D, H, J, X>,
    options?: Checked<RankedSearch<any> & Abortable, D> & Deriving<D, J, X>,
  ): Promise<number>;
  groups<
    const G extends RankedGrouping<Queried<D, J, X>> & Abortable, const H = Relation,
    const J extends Joins = Joins, const X extends Compute = Compute,
  >(
    filter: CheckedFilter<D, H, J, X>,
    options: CheckedGrouping<G> & Deriving<D, J, X>,
  ): Promise<ModelGroup<Queried<D, J, X>, G>[]>;
  explain<const J extends Joins = Joins, const X extends Compute = Compute>(
    filter?: QueriedFilter<D, J, X>,
    options?: Deriving<D, J, X> & (
      | Checked<ListOptions<any> & { count?: unknown }, Queried<D, J, X>, ModelField<D> | JoinedField<J>>
      | (RankedGrouping<Queried<D, J, X>> & Abortable)
    ),
  ): Promise<QueryPlan>;
  changes<F extends ModelField<D> = never>(
    filter?: ModelFilter<D>,
    options?: Checked<ChangesOptions<any>, D, F>,
  ): AsyncGenerator<Changes<Selected<D, F>>, void>;
  live<F extends ModelField<D> = never>(
    filter: ModelFilter<D>,
    show: (documents: Selected<D, Fixed<F>>[], revisions: Map<string, number>) => void,
    options?: Checked<LiveOptions<any>, D, F>,
  ): Task;
  patchAll<const H = Relation>(
    filter: CheckedFilter<D, H>,
    changes: ModelPatch<N>,
    options?: Checked<PatchAllOptions<any> & Timestamps, D>,
  ): Promise<number>;
  deleteAll<const H = Relation>(filter: CheckedFilter<D, H>, options?: Checked<DeleteAllOptions<any>, D>): Promise<number>;
  claim(
    filter: ModelFilter<D>,
    changes: ModelPatch<N>,
    options?: Checked<ClaimOptions<any> & Timestamps, D>,
  ): Promise<{ document: D; revision: number } | undefined>;
  index(fields: Some<ModelField<D> | '*'>, options?: IndexOptions): Promise<void>;
  reference(field: ModelField<D>, to: AnyCollection, options?: ReferenceOptions): Promise<void>;
  declareSearch(fields: { [F in ModelField<D>]?: number }, options?: SearchOptions): Promise<void>;
}

export {};
