// What a collection declares: its schema, the typed columns that follow from it, and the references between
// collections. Nothing is cached here, so each call gives what the cluster has now.

import { reloadCounts } from './collections.js';
import { pathTo } from './fields.js';
import { Rules } from './form_schema.js';
import { read } from './json.js';
import { askText, pathOf, Problem } from './request.js';

/** @typedef {{collection: string, field: string, to: string, on_delete: 'refuse' | 'cascade' | 'null',
 *   unverified?: true}} Reference */
/** A top-level field of the schema. @typedef {{name: string, path: string, rules: Rules}} Column */
/** Without a schema, `text` is '' and there are no columns. `references` lead to the collection's parents.
 * `newNames` has the new name of each renamed field, and undefined for each removed one. `revision` is the cluster's
 * when the schema was read.
 * @typedef {{text: string, isTable: boolean, isSerial: boolean, columns: Column[], references: Reference[],
 *   newNames: Map<string, string | undefined>, revision?: number}} Declarations */

/** @type {Declarations} */
export const NO_DECLARATIONS = {
  text: '',
  isTable: false,
  isSerial: false,
  columns: [],
  references: [],
  newNames: new Map(),
};

const news = new EventTarget();

/** Makes the navigation and the grid load the declarations again. */
export function announceDeclarations() {
  news.dispatchEvent(new Event('declared'));
  reloadCounts();
}

/** @param {() => void} listener @param {AbortSignal} signal */
export const onDeclarations = (listener, signal) => news.addEventListener('declared', listener, { signal });

/** Returns undefined if nothing is declared, or a proxy hides the path.
 * @param {string} path @param {Asking} [request] */
async function askIfPresent(path, request) {
  try {
    const answer = await askText(path, request);
    return answer.headers.get('Content-Type')?.includes('json') ? answer : undefined;
  } catch (error) {
    const isAbsent = error instanceof Problem && [400, 403, 404].includes(error.status);
    if (isAbsent) return undefined;
    throw error;
  }
}

/** Returns the references of all collections that the token may read, or undefined if there is no such list.
 * @param {Asking} [request] @returns {Promise<Reference[] | undefined>} */
export async function listedReferences(request) {
  const references = JSON.parse((await askIfPresent('/v1/references', request))?.text ?? 'null');
  return Array.isArray(references) ? references : undefined;
}

/** @param {Asking} [request] */
export const allReferences = async (request) => (await listedReferences(request)) ?? [];

/** @param {Value} root of an extended table's schema @returns {Declarations['newNames']} */
function newNamesIn({ members }) {
  const newNames = new Map();
  for (const old of members?.get('x-removed')?.items ?? []) newNames.set(old.text, undefined);
  for (const [name, field] of members?.get('properties')?.members ?? []) {
    const former = field.members?.get('x-renamed-from');
    if (former) for (const old of former.items ?? [former]) newNames.set(old.text, name);
  }
  return newNames;
}

/** @param {string} collection @param {Asking} [request] @returns {Promise<Declarations>} */
export async function declarationsOf(collection, request) {
  const [schema, all] = await Promise.all([
    askIfPresent(`${pathOf(collection)}/schema/current`, request),
    allReferences(request),
  ]);
  const references = all.filter((reference) => reference.collection === collection);
  if (!schema) return { ...NO_DECLARATIONS, references };
  const root = read(schema.text);
  return {
    text: schema.text,
    revision: Number(schema.headers.get('Coracle-Revision')),
    isTable: schema.headers.has('Coracle-Table'),
    isSerial: schema.headers.get('Coracle-Extended') === 'serial',
    columns: Array.from(new Rules(root, root).fields(), ([name, rules]) => ({ name, path: pathTo(name), rules })),
    references,
    newNames: schema.headers.has('Coracle-Extended') ? newNamesIn(root) : new Map(),
  };
}
