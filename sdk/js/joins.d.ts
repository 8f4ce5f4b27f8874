// The types of `join`, `compute` and `$has`. They take each level's fields from the collection that it names. A
// collection that is given by its name has any fields.
//
// A call infers the program's own literal `J`, and compares it with `ValidJoins`, which has the same keys but only right
// values. `X` is the literal of `compute`, and `D` the document that a join starts from.

import type { Collection, Numeric, Stored } from './coracle.js';
import type { UntypedFilter } from './filters.js';
import type { After, Extreme, FilterField, HasModel, ModelField, ModelFilter, NumberField, Selected } from './models.js';

type Some<V> = V | readonly V[];
type Fixed<V> = [V][V extends unknown ? 0 : never];

/** A collection, or its name. */
export type AnyCollection = string | { readonly name: string };
/** The documents of a collection, as they are read. */
export type DocumentIn<C> = C extends HasModel<infer D> ? D
  : C extends Pick<Collection<any, any>, 'getMany'> ? NonNullable<Awaited<ReturnType<C['getMany']>>[number]>
  : Stored<Record<string, any>>;

// ---- What a program writes ----

interface Link {
  /** The field that holds the id: of this document for `one`, and otherwise of the other one. With `*`, as in
   *  `'tagIds.*'`, it names an array of ids. */
  by: string;
  filter?: UntypedFilter;
}

/** The value of `$has`. A document matches if its parent (`one`), or any of its children (`many`), matches `filter`. */
export type Relation = Link & ({ one: AnyCollection } | { many: AnyCollection });

interface JoinOptions extends Link {
  fields?: Some<string> | undefined;
  sort?: Some<string> | undefined;
  nulls?: 'last' | undefined;
  /** For each parent. The default is all. */
  limit?: number | undefined;
  join?: Joins | undefined;
}

/** `one` gives the parent or `null`, `many` all children, `first` the first child or `null`, and `count` their number.
 *  `sum`, `avg`, `min`, `max` and `countDistinct` give a total of the children's field `of`, which for `sum` and `avg`
 *  may be an expression. Without children, `avg`, `min` and `max` are `null`.
 *  Write `as const` after a join that you keep in a variable, so that its fields are checked. */
export type Join = JoinOptions & (Naming<'one' | 'many' | 'first' | 'count'> | (Naming<Total> & { of: Expression }));
type Total = 'sum' | 'avg' | 'min' | 'max' | 'countDistinct';
type Naming<K extends string> = K extends unknown ? Record<K, AnyCollection> : never;
/** The results stand in the document, under these names. */
export type Joins = { readonly [name: string]: Join | false | undefined };

type Arithmetic = 'plus' | 'minus' | 'times' | 'ifNull' | 'round';
/** A number, the path of a field, or arithmetic in exact decimals. `minus` has two operands. A missing operand makes
 *  the result `null`, but `ifNull` gives its first operand that is a number. `round` takes a number and the
 *  digits to keep. `if` takes a filter without `$has`, the result if that matches, and the result otherwise. */
export type Expression = string | Numeric | (
  { readonly [Operator in Arithmetic]?: readonly Expression[] | undefined } &
  { readonly if?: readonly (UntypedFilter | Expression | null)[] | undefined }
);
/** The results stand in the document, under these names. An expression may use joins and earlier results. */
export type Compute = { readonly [name: string]: Expression | false | undefined };

// ---- Checking ----

type Kind = 'one' | 'many' | 'first' | 'count' | Total;
type Related<P> = DocumentIn<NonNullable<P[Kind & keyof P]>>;
type InnerJoins<P> = P extends { join: infer J } ? J : {};
/** A name that is only known to be a string passes. */
type Names<Given, Valid> = string extends (Given extends readonly (infer Name)[] ? Name : Given) ? Given : Valid;
type OptionOf<P> = 'by' | 'filter' | (
  P extends { count: AnyCollection } ? 'count'
    : P extends Naming<Total> ? Total | 'of'
    : P extends { one: AnyCollection } ? 'one' | 'fields' | 'limit' | 'join'
    : P extends { first: AnyCollection } ? 'first' | 'fields' | 'sort' | 'nulls' | 'join'
    : 'many' | 'fields' | 'sort' | 'nulls' | 'limit' | 'join'
);

type ValidPart<D, P, Option = OptionOf<P>> = {
  [K in keyof P]: K extends Option
    ? K extends 'by' ? Names<P[K], ModelField<P extends { one: AnyCollection } ? D : Related<P>>>
      : K extends 'of' ? ValidTotal<P, P[K]>
      : K extends 'fields' ? Names<P[K], Some<ModelField<Related<P>> | JoinedField<InnerJoins<P>>> | undefined>
      : K extends 'sort' ? Names<P[K], Some<`${'' | '-'}${ModelField<Related<P>>}`> | undefined>
      : K extends 'filter' ? ValidFilter<Related<P>, P[K]>
      : K extends 'join' ? ValidJoins<Related<P>, P[K]>
      : P[K]
    : undefined;
};
type ValidTotal<P, Of> = P extends Naming<'sum' | 'avg'> ? ValidExpression<Related<P>, NumberField<Related<P>>, Of>
  : Names<Of, ModelField<Related<P>>>;
type ValidRelation<D, H> = ValidPart<D, H, 'one' | 'many' | 'by' | 'filter'>;
type ValidFilters<D, List> = { [I in keyof List]: ValidFilter<D, List[I]> };
type ValidFilter<D, W> = string extends keyof NonNullable<W> ? W : {
  [K in keyof W]: K extends '$has' ? Relation & ValidRelation<D, W[K]>
    : K extends '$not' ? ValidFilter<D, W[K]>
    : K extends '$and' | '$or' ? ValidFilters<D, W[K]>
    : K extends keyof ModelFilter<D> ? ModelFilter<D>[K]
    : never;
};
type ValidJoins<D, J> = string extends keyof J ? J : { [K in keyof J]: K extends 'id' ? never : ValidPart<D, J[K]> };

/** The option `join`. A wrong one is compared with its valid form, so that the error points at the mistake. */
export type Joining<D, J> = {
  join?: (string extends keyof J ? J : J extends ValidJoins<D, J> ? J : Fixed<ValidJoins<D, J>>) | undefined;
};
type ValidOperands<D, Name, List> = { [I in keyof List]: ValidExpression<D, Name, List[I]> };
/** Without `as const`, a variable's operands are no tuple, so nothing tells which of them is the filter. */
type ValidIf<D, Name, List> = List extends readonly [infer W, infer Then, infer Else]
  ? readonly [ValidFilter<D, W> & { $has?: never }, ValidExpression<D, Name, Then> | null, ValidExpression<D, Name, Else> | null]
  : List extends { length: infer Length } ? (number extends Length ? List : never)
  : List;
/** `D` is the document that the filter of an `if` tests, and `Name` has the fields that may be operands. */
type ValidExpression<D, Name, E> = E extends string ? Names<E, Name>
  : E extends Numeric | false | undefined ? E
  : { [K in keyof E]: K extends Arithmetic ? ValidOperands<D, Name, E[K]> : K extends 'if' ? ValidIf<D, Name, E[K]> : never };
type ValidCompute<D, X> = {
  [K in keyof X]: K extends 'id' ? never
    : ValidExpression<D & Record<Exclude<keyof X, K>, Numeric | null>, NumberField<D> | Exclude<keyof X, K>, X[K]>;
};
type CheckedCompute<D, X> = X extends ValidCompute<D, X> ? X : Fixed<ValidCompute<D, X>>;
/** The options `join` and `compute`. */
export type Deriving<D, J, X> = Joining<D, J> & {
  compute?: (string extends keyof X ? X : CheckedCompute<Queried<D, J>, X>) | undefined;
};
/** Lets a call infer that its `join` may be `undefined`, which an optional property would hide. */
export type MayJoin<U> = { join: U } | { [lacksJoin]?: undefined };
declare const lacksJoin: unique symbol;
/** The results of such a join may be missing. */
export type JoinsIf<J, U> = unknown extends U ? J : undefined extends U ? { [K in keyof J]: J[K] | undefined } : J;
/** The options of an overload that is only for joins and computed fields. Options of the type `any` do not fit. */
export type JoiningOnly<D, J, X = unknown> = ({ join: Joins } | { compute: Compute }) & Deriving<D, J, X> &
  (unknown extends J & X ? never : unknown);

/** The places of a filter from which a call infers `H`. */
interface WithRelations<H> {
  [field: string]: unknown;
  $has?: H;
  $and?: readonly WithRelations<H>[];
  $or?: readonly WithRelations<H>[];
  $not?: WithRelations<H>;
}
type Corrected<D, H> = H extends ValidRelation<D, H> ? H : Fixed<ValidRelation<D, H>>;
/** Adds nothing to a filter's type, unless a `$has` in it is wrong. Of several that are variables, it sees only one. */
type Relations<D, H> = [Relation] extends [H] ? {}
  : [H] extends [Corrected<D, H>] ? {}
  : WithRelations<Corrected<D, H>>;
export type CheckedFilter<D, H, J = unknown, X = unknown> = QueriedFilter<D, J, X> & Relations<D, H>;

// ---- Results ----

type Chosen<D, F> = string extends F ? Partial<D> : Selected<D, F>;
type FieldsOf<P> = P extends { fields: infer F } ? NonNullable<F extends readonly (infer Name)[] ? Name : F> : never;
type JoinedDocument<P> = WithJoins<Chosen<Related<P>, FieldsOf<P>>, WithNames<InnerJoins<P>, FieldsOf<P>>>;
type InElements<Name> = Name extends `*.${infer Rest}` ? Rest : Name;
/** Names such as `author.name` in `fields` act as the join's own `fields`. Its bare name gives whole documents. */
type WithNames<J, F> = [F] extends [never] ? J : {
  [K in keyof J]: K extends F ? J[K] : [After<F, K>] extends [never] ? J[K] : WithOwn<J[K], InElements<After<F, K>>>;
};
type WithOwn<P, Name> = P extends object ? P & { fields: Name } : P;
/** The names by which `fields` chooses among the results of the joins `J`. */
export type JoinedField<J> = string extends keyof J ? never : FilterField<WithJoins<{}, J>>;
type ToSeveral = { many: AnyCollection } | { one: AnyCollection; by: `${string}*${string}` };
type ResultOf<P> = P extends false | undefined ? undefined
  : P extends 'computed' ? Numeric | null
  : P extends Naming<'count' | 'countDistinct'> ? number
  : P extends { sum: AnyCollection } ? Numeric
  : P extends { avg: AnyCollection } ? number | null
  : P extends { of: infer Field } ? Extreme<Related<P>, Field>
  : P extends ToSeveral ? JoinedDocument<P>[]
  : JoinedDocument<P> | null;
type Flat<V> = { [K in keyof V]: V[K] } & {};
/** A join replaces a stored field of its name. */
export type WithJoins<D, J> = D extends unknown
  ? Flat<{ [K in keyof D as Exclude<K, keyof J>]: D[K] } & { -readonly [K in keyof J]: ResultOf<J[K]> }>
  : never;
/** Computed fields in the form of joins, so that `J & Computed<X>` has all that a read adds. */
export type Computed<X> = string extends keyof X ? {}
  : { [K in keyof X]: 'computed' | Extract<X[K], false | undefined> };

/** A query cannot look into a list of joined documents, at any depth. */
type Single<J> = string extends keyof J ? {} : {
  [K in keyof J as J[K] extends ToSeveral ? never : K]: WithSingle<J[K]>;
};
type WithSingle<P> = P extends { join: infer J } ? Omit<P, 'join'> & { join: Single<J> } : P;
type NamesOf<J> = string extends keyof J ? never : keyof J;
/** A document as filters, sorts and groups see it. */
export type Queried<D, J, X = unknown> = [NamesOf<J> | NamesOf<X>] extends [never] ? D
  : Fixed<WithJoins<D, Single<J> & Computed<X>>>;
/** The filter on such a document. While a call's types are unknown, TypeScript would follow a path into a recursive
 *  field without end. It does not look behind `infer`. */
export type QueriedFilter<D, J, X> = [NamesOf<J> | NamesOf<X>] extends [never] ? ModelFilter<D>
  : [Queried<D, J, X>] extends [infer Q] ? ModelFilter<Q> : never;

/** A result of a list with joins, and with the options `fields` and `withScore`. */
export type Joined<D, J, F = never, S = false> = S extends true
  ? { document: WithJoins<Selected<D, F>, WithNames<J, F>>; score: number }
  : WithJoins<Selected<D, F>, WithNames<J, F>>;

/** `Then` if a call has joins, and otherwise `Else`. For a type parameter, TypeScript looks the key up by its constraint
 *  `Joins`, and takes `Else`. So a stub that knows no joins fits, which it would not with a conditional type. */
type ByJoins<J extends Joins | Compute, Then, Else> = { joined: Then; plain: Else }[
  J extends unknown ? (string extends keyof J ? 'plain' : 'joined') : never
];
/** `Else` stands outside the lookup, so that a call can infer its type arguments from the expected result. */
export type IfJoined<J extends Joins | Compute, Then, Else> = ByJoins<J, Then, never> | (Else & ByJoins<J, never, unknown>);
/** A result of a call that may have joins and computed fields. It is `Plain` without both. */
export type Derived<D, J extends Joins, U, X extends Compute, F, S, Plain> =
  IfJoined<J, Joined<D, JoinsIf<J, U> & Computed<X>, F, S>, IfJoined<X, Joined<D, Computed<X>, F, S>, Plain>>;

export {};
