// The operators of filters, and the conditions that a field takes.
//
// The type of a chain lists its operands: gte(10).lt(20) is a `Chain<{ gte: 10 } | { lt: 20 }>`. A field takes the chains
// whose operands all fit its `Operands`.

import type { Field, Numeric, Path, Stored } from './coracle.js';
import type { Relation } from './joins.js';

type Value = string | Numeric | boolean | Date;
type Limit = string | Numeric | Date;
type Several<V> = readonly V[] | ReadonlySet<V>;
/** Any array or object. As a constraint, it keeps the literals inside it, which the values of an enum need. */
type Container = [] | (Value | null | Container)[] | { [field: string]: Value | null | Container } | object;
/** These keys are always operators. A field of such a name needs a JSON pointer, such as `/$not`. */
export type Junction = '$and' | '$or' | '$not';
/** The fields that the filter of `some` names. An inferred type is not checked for unknown fields in any other way. */
type FieldsIn<F, Depth extends 0[] = []> = 0 extends 1 & F ? never
  : Depth['length'] extends 4 ? never
  : F extends Chain<unknown> | undefined ? never
  : F extends readonly (infer Each)[] ? FieldsIn<Each, Depth>
  : string extends keyof F ? never
  : Exclude<keyof F, Junction> | FieldsIn<F[Junction & keyof F], [...Depth, 0]>;

declare const operands: unique symbol;
/** Conditions on one field, which must all hold. Each method returns a longer chain, and leaves this one as it is.
 *  `null` and `undefined` are no values, and throw a TypeError. */
export interface Chain<out C> {
  readonly [operands]: C;
  /** Arrays and objects are compared whole. */
  eq<V extends Value | Container>(value: V): Chain<C | { eq: V }>;
  /** Also matches a missing field. A bulk update or delete takes no array here. */
  ne<V extends Value | Container>(value: V): Chain<C | { ne: V }>;
  lt<V extends Limit>(bound: V): Chain<C | { lt: V }>;
  lte<V extends Limit>(bound: V): Chain<C | { lte: V }>;
  gt<V extends Limit>(bound: V): Chain<C | { gt: V }>;
  gte<V extends Limit>(bound: V): Chain<C | { gte: V }>;
  isIn<V extends Value>(values: Several<V>): Chain<C | { in: V }>;
  notIn<V extends Value>(values: Several<V>): Chain<C | { notIn: V }>;
  /** Equal but for case, in every alphabet. Accents count. */
  eqCaseless(text: string): Chain<C | { eqCaseless: string }>;
  inCaseless(texts: Several<string>): Chain<C | { inCaseless: string }>;
  /** A string that has this text, ignoring case and accents; or an array that has this element. */
  contains<V extends Value>(part: V): Chain<C | { contains: V }>;
  containsAny<V extends Value>(parts: Several<V>): Chain<C | { containsAny: V }>;
  notContains<V extends Value>(part: V): Chain<C | { notContains: V }>;
  /** A string that begins with exactly this text. */
  prefix(text: string): Chain<C | { prefix: string }>;
  /** These two ignore case. */
  startsWith(text: string): Chain<C | { startsWith: string }>;
  endsWith(text: string): Chain<C | { endsWith: string }>;
  /** The field is present; with `false`, it is missing. */
  exists(...flag: [] | [isPresent: boolean]): Chain<C | { exists: boolean }>;
  /** Null or missing. For a stored null alone, write `exists().isNull()`. */
  isNull(): Chain<C | { isNull: boolean }>;
  isNotNull(): Chain<C | { isNull: boolean }>;
  /** One element of the array meets this whole filter, as in `some({ sku: 'oar', n: gt(1) })`. Operators without a
   *  field test the element itself, as in `some(gt(5))`. */
  some<const F extends object>(filter: F): Chain<C | { any: { filter: F; fields: FieldsIn<F> } }>;
  /** These compare with another field of the document. If either is missing or null, only `neField` matches. */
  eqField<F extends string>(other: F): Chain<C | { eqField: F }>;
  neField<F extends string>(other: F): Chain<C | { neField: F }>;
  ltField<F extends string>(other: F): Chain<C | { ltField: F }>;
  lteField<F extends string>(other: F): Chain<C | { lteField: F }>;
  gtField<F extends string>(other: F): Chain<C | { gtField: F }>;
  gteField<F extends string>(other: F): Chain<C | { gteField: F }>;
}

type Start = Chain<never>;
export const eq: Start['eq'], ne: Start['ne'];
export const lt: Start['lt'], lte: Start['lte'], gt: Start['gt'], gte: Start['gte'];
export const isIn: Start['isIn'], notIn: Start['notIn'];
export const eqCaseless: Start['eqCaseless'], inCaseless: Start['inCaseless'];
export const contains: Start['contains'], containsAny: Start['containsAny'], notContains: Start['notContains'];
export const prefix: Start['prefix'], startsWith: Start['startsWith'], endsWith: Start['endsWith'];
export const exists: Start['exists'], isNull: Start['isNull'], isNotNull: Start['isNotNull'];
export const some: Start['some'];
export const eqField: Start['eqField'], neField: Start['neField'];
export const ltField: Start['ltField'], lteField: Start['lteField'];
export const gtField: Start['gtField'], gteField: Start['gteField'];

/** Takes a saved filter, which is parsed JSON of the HTTP API, or of `JSON.stringify(filter)`. Each object in it
 *  becomes operators, so no part of it may come from a user. */
export function trustedFilter(saved: object): any;

// ---- What a field takes ----

type Operand<V> = unknown extends V ? Value
  : V extends Numeric ? Numeric
  : V extends string | Date ? string | Date
  : Extract<V, boolean>;
type Bound<V> = Exclude<Operand<V>, boolean>;
type Part<V> = unknown extends V ? Value : V extends readonly (infer Element)[] ? Operand<Element> : string;
type Whole<V> = unknown extends V ? object : Readonly<Exclude<Extract<V, object>, Numeric | Date>>;
type ElementTest<V> = unknown extends V ? { filter: Junctions<Chain<unknown> | UntypedFilter> }
  : V extends readonly (infer Element)[]
    ? NonNullable<Element> extends Value | readonly unknown[] ? OfElement<Operators<Element>>
    : OfFields<NonNullable<Element>>
  : never;
/** The operand of a `some` that tests the element itself with the chain `C`. */
export type OfElement<C> = { filter: Junctions<C>; fields: never };
type Junctions<C> = C | { $and?: readonly Junctions<C>[]; $or?: readonly Junctions<C>[]; $not?: Junctions<C> };
type OfFields<T> = string extends keyof T ? { filter: UntypedFilter }
  : { filter: Nested<ByField<T>>; fields: keyof T | Field<T> };

/** The operand of each operator for a field of the type `V`, or the elements of its list. `Other` has the fields with
 *  which this one can be compared. */
export interface Operands<V, Other = string> {
  eq?: Operand<V> | Whole<V>;
  ne?: Operand<V> | Whole<V>;
  lt?: Bound<V>;
  lte?: Bound<V>;
  gt?: Bound<V>;
  gte?: Bound<V>;
  in?: Operand<V>;
  notIn?: Operand<V>;
  eqCaseless?: string;
  inCaseless?: string;
  contains?: Part<V>;
  containsAny?: Part<V>;
  notContains?: Part<V>;
  prefix?: string;
  startsWith?: string;
  endsWith?: string;
  exists?: boolean;
  isNull?: boolean;
  any?: ElementTest<V>;
  eqField?: Other;
  neField?: Other;
  ltField?: Other;
  lteField?: Other;
  gtField?: Other;
  gteField?: Other;
}

/** Any chain for a field of the type `V`, as in `let price: Operators<number> = gte(10)`.
 *  Mapped so, operands are compared by their fields and not by `V`. Those for a `Date` then fit `Date | string`. */
export type Operators<V, Other = never> = Chain<Partial<Required<Operands<V, Other>>>>;

// ---- Filters ----

export type Nested<F> = F & { $and?: readonly Nested<F>[]; $or?: readonly Nested<F>[]; $not?: Nested<F> };
type Condition<V, Other> = Operand<V> | Operators<V, Other>;
type ByField<T> = { [K in keyof T as Exclude<K, Junction>]?: Condition<T[K], Field<T>> }
  & { [P in Path<T>]?: Condition<unknown, Field<T>> };

type Characters<S> = S extends `${infer First}${infer Rest}` ? First | Characters<Rest> : never;
type Letter = Characters<'abcdefghijklmnopqrstuvwxyz'>;
/** TypeScript cannot say "every key but $or", so this lists how the names of fields usually begin. */
export type UsualName = `${Letter | Uppercase<Letter> | '_' | '/'}${string}`;
export type UntypedCondition = Value | Chain<unknown> | undefined;
/** The filter on documents whose fields are unknown. */
export type UntypedFilter = Nested<Record<string, unknown> & Record<UsualName, UntypedCondition> & UntypedRelation>;
type UntypedRelation = { $has?: Relation | UntypedCondition };

/** All entries must hold. A field takes a value to equal, or operators such as `gt(5)`. A plain object, an array, `null`
 *  or `undefined` throws a TypeError. `claim`, `changes` and `live` take no `$has`. */
export type Filter<T> = string extends keyof T ? UntypedFilter : Nested<ByField<Stored<T>> & { $has?: Relation }>;

export {};
