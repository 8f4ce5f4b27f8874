// drizzle-zod drops the defaults of its columns. A field that a write leaves out would become null or stay missing,
// where the program expects the default. Only the program knows that value, so it must repeat it.

import { cachedFor, hasDefault, isTimestamp, mayBeAbsent, namesNull, rulesOf, unwrapped } from './zod.js';

/** @import { Zod } from './zod.js' */

/** The lower and upper bounds that drizzle-zod gives to the numbers of SQL. Its models have no other mark. */
const COLUMN_BOUNDS = new Set([
  ...[16n, 24n, 32n, 48n, 64n].map((bits) => `${-(2n ** (bits - 1n))},${2n ** (bits - 1n) - 1n}`),
  `${Number.MIN_SAFE_INTEGER},${Number.MAX_SAFE_INTEGER}`,
]);

/** @param {Zod} field */
function hasColumnBounds(field) {
  const [, lower, upper] = rulesOf(unwrapped(field));
  return COLUMN_BOUNDS.has(`${lower?.value},${upper?.value}`);
}

/** Returns the names of the fields that may have lost a default. */
const columnsWithoutDefault = cachedFor((/** @type {Zod} */ model) => {
  const fields = Object.entries(model._zod.def.shape ?? {});
  if (!fields.some(([, field]) => hasColumnBounds(field))) return [];
  return fields
    .filter(([name, field]) => name !== 'id' && !hasDefault(field) && !isTimestamp(field))
    .filter(([, field]) => namesNull(field) || mayBeAbsent(field))
    .map(([name]) => name);
});

/** Throws if the document leaves out such a field. A table's declaration leaves out all.
 *  @param {Zod} model @param {Record<string, unknown>} [document] */
export function requireColumnDefaults(model, document = {}) {
  const columns = columnsWithoutDefault(model);
  const name = columns.find((each) => document[each] === undefined);
  if (name === undefined) return;
  throw new TypeError(
    `The model has the number ranges of drizzle-zod, which drops the defaults of columns. So "${name}" would get no ` +
      `value when it is left out. Repeat the default of ${columns.join(', ')}. For a column that has none, write ` +
      `Model.extend({ ${name}: Model.shape.${name}.nullable().default(null) }).`,
  );
}
