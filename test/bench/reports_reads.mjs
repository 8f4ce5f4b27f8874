// The form in which the databases of reports.mjs write their reads.

/** @import { Read } from './joins_rows.mjs' */
/** A read, and a statement that names its columns as the read does. Further `pages` follow the read's `next`.
 *  @typedef {{read: Read, statement: {text: string, values: unknown[]}, pages?: number}} Call */
/** `make` returns one of the row's `calls`. @typedef {{make: () => Call, calls?: number}} Row */
/** @typedef {[table: string, document: any, field: string, value: unknown]} Change */
/** `changes` returns the writes before a round.
 *  @typedef {import('./typed_tables.mjs').Tables & {rows: Record<string, Row>, changes: () => Change[]}} Database */

/** A tag for a statement whose values are parameters. @param {TemplateStringsArray} parts @param {unknown[]} values */
export const sql = (parts, ...values) => ({ text: parts.reduce((text, part, i) => `${text}$${i}${part}`), values });

/** Returns the join of a parent. @param {string} table @param {string} by @param {Read} [join] */
export const one = (table, by, join) => ({ one: table, by, ...(join && { join }) });
