// Finds paths such as "address.city" that a patch uses as the name of a field.
//
// A node refuses them in a merge patch. But a patch with increment(), include() or exclude() is sent as a JSON patch,
// in which any name is allowed. Only the stored document tells a path from a name such as "example.com", so the
// client reads it first, and applies the node's rule.

import { JsonPatch } from './encode.js';
import { hasCode } from './errors.js';
import { bothFilters, encodeFilter } from './filter.js';
import { fetchPage } from './matches.js';
import { exists } from './operators.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Matches } from './matches.js' */

const DOTTED = /^([^.[\]]+)[.[\]]+([^.[\]])/;
const FIELDS_TEXT_MAX = 300; // so there are fewer names than the 64 that a node takes

/** @param {api.Operation} operation */
const isDotted = ({ path }) => path.includes('.') || path.includes('[');

/** @param {unknown} changes @param {any} patch the result of encodePatch() @returns {boolean} */
export const hasDottedName = (changes, patch) =>
  Array.isArray(patch) && !(changes instanceof JsonPatch) && patch.some(isDotted);

/** Returns the parameter `fields` with the id and all that rejectPaths() looks at, or nothing if it cannot name them.
 *  @param {api.Operation[]} patch */
export function fieldsForPaths(patch) {
  const steps = patch.filter(isDotted).map(({ path }) => path.split('/')[1]);
  const names = new Set(['id', ...steps.flatMap((step) => [step, DOTTED.exec(step)?.[1] ?? step])]);
  const fields = Array.from(names, (name) => JSON.stringify(`/${name}`)).join();
  return names.has('*') || names.has('') || fields.length > FIELDS_TEXT_MAX ? undefined : fields;
}

/** @param {any} document @param {api.Operation[]} patch */
export function rejectPaths(document, patch) {
  for (const { path } of patch.filter(isDotted)) {
    let object = document;
    for (const step of path.split('/').slice(1)) {
      if (typeof object !== 'object' || object === null) break;
      const name = step.replaceAll('~1', '/').replaceAll('~0', '~');
      const [, first, next] = DOTTED.exec(name) ?? [];
      const inner = first && !Object.hasOwn(object, name) && Object.hasOwn(object, first) && object[first];
      if (Array.isArray(inner) ? /\d/.test(next) : inner && Object.getPrototypeOf(inner) === Object.prototype) {
        const remedy = Array.isArray(inner) ? `{ "${first}": { 0: … } }` : `{ "${first}": { … } }`;
        throw new TypeError(`"${name}" is the name of a field, not a path. To change "${first}", write ${remedy}.`);
      }
      object = Object.hasOwn(object, name) ? object[name] : undefined;
    }
  }
}

/** @param {Coracle} db @param {string} path of a document @param {api.Operation[]} patch
 *  @param {AbortSignal} [signal] */
export async function rejectPathsInDocument(db, path, patch, signal) {
  try {
    rejectPaths((await db.request('GET', path, { signal })).body, patch);
  } catch (error) {
    if (!hasCode(error, 'document_not_found')) throw error;
  }
}

/** Looks at one page of the matches that have the field with which a path would begin.
 *  @param {Coracle} db @param {Matches} matches @param {api.Operation[]} patch
 *  @param {api.RequestOptions} options */
export async function rejectPathsInMatches(db, matches, patch, options) {
  const pointers = patch.filter(isDotted).map((operation) => operation.path.replace(/[.[].*/s, ''));
  for (const pointer of new Set(pointers)) {
    const selection = bothFilters(matches.selection, encodeFilter({ [pointer]: exists() }));
    const { q, search } = matches.parameters;
    const page = { ...matches, ...options, selection, parameters: { q, search, count: false } };
    try {
      for (const document of (await fetchPage(db, page)).documents) rejectPaths(document, patch);
    } catch (error) {
      if (!hasCode(error, 'invalid_field')) throw error; // Under a strict schema, no document has such a field.
    }
  }
}
