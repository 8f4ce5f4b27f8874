// Lets zod run the checks, refinements and normalizations of one schema, without parsing the schemas inside it.

import { unsupportedZod } from './zod.js';

/** @import { Zod } from './zod.js' */

/** Has the result of zod's safeParse(), and throws like it. @typedef {(value: unknown) => any} Checks */

/** zod's parser returns a value of these types as it is, so the schema can run its checks itself. */
const TYPES_WITHOUT_PARTS = ['string', 'number', 'bigint', 'custom'];
/** The words of zod's own error. */
export const ASYNCHRONOUS_CHECK = 'Promise during synchronous parse';

/** Returns a schema that takes any value as it is. @param {Zod} schema any of classic zod */
const identityFrom = (schema) => schema.transform((/** @type {unknown} */ value) => value)._zod.def.out;

/** zod documents checks on every schema, but does not promise that a transform gives them its very result. */
function requireChecksOnTransform(/** @type {Zod} */ identity) {
  const [given, seen] = [{ field: 1 }, new Set()];
  const { data } = identity.check((/** @type {any} */ { value }) => void seen.add(value)).safeParse(given);
  if (data !== given || !seen.has(given)) throw unsupportedZod('runs the checks of a transform');
}

/** zod/mini has no method that makes a transform, so the checks are called one by one.
 *  @param {Zod[]} checks @returns {Checks} */
const checksOfMini = (checks) => (value) => {
  const context = { value, issues: /** @type {any[]} */ ([]) };
  for (const { _zod: each } of checks) {
    if (each.def.when && !each.def.when(context)) continue;
    if (each.check(context) instanceof Promise) throw new Error(ASYNCHRONOUS_CHECK);
    const [issue] = context.issues;
    if (!issue) continue;
    const own = issue.message ?? each.def.error?.(issue);
    const message = own?.message ?? own ?? 'Invalid input';
    return { success: false, error: { issues: [{ ...issue, path: issue.path ?? [], message }] } };
  }
  return { success: true, data: context.value };
};

/** @param {Zod} schema one with checks @returns {Checks} */
export function checksOf(schema) {
  const { type, checks, error } = schema._zod.def;
  if (TYPES_WITHOUT_PARTS.includes(type)) return (value) => schema.safeParse(value);
  if (!schema.transform) return checksOfMini(checks);

  const identity = identityFrom(schema);
  requireChecksOnTransform(identity);
  const alone = identity.clone({ ...identity._zod.def, checks, error });
  return (value) => alone.safeParse(value);
}
