// The name by which people know a document, such as its title. No schema says which fields hold it, so the console
// chooses them by their names, from the collection's first documents.

import { clusterId } from '../shared/cluster.js';
import { textOf } from '../shared/columns.js';
import { pathTo } from '../shared/fields.js';
import { read } from '../shared/json.js';
import { rowOf } from '../shared/list.js';
import { askText, Problem } from '../shared/request.js';
import { may } from '../shared/rights.js';

const SAMPLE_DOCUMENTS = 20;
const KEPT_MS = 30000;
export const WHOLE_NUMBER = /^(0|-?[1-9]\d*)$/;

/** `json` is the id as the document has it. `name` is '' if it has none.
 * @typedef {{id: string, json: string, name: string}} Named */

/** By collection. @type {Map<string, {naming: Naming, until: number}>} */
const namings = new Map();

/** Returns the results of several reads. Their values go in a body, since proxies write URLs to their logs.
 * @param {object[]} reads @param {AbortSignal} [signal] */
export async function askReads(reads, signal) {
  const request = { method: 'POST', body: JSON.stringify({ reads }), headers: { 'Content-Type': 'application/json' } };
  const { text } = await askText('/v1/reads', { ...request, signal, isQuiet: true });
  return read(text, 6).members?.get('results')?.items ?? [];
}

/** Waits until the token's permissions are known. @param {string} collection */
export async function mayRead(collection) {
  if (!may('read')) await clusterId(); // the permissions come with it
  return may('read', collection);
}

/** Returns a document's path for a read. @param {string} collection @param {string} id */
export const readPath = (collection, id) => `${collection}/${encodeURIComponent(id)}`;

/** Returns what a read of a list or of one document has found. @param {Value} result */
export function documentsIn({ members }) {
  const one = members?.get('document');
  return one?.members ? [one] : (members?.get('documents')?.items ?? []);
}

/** Returns the id that a reference's value names: 7, 7.0 and "7" name the same. @param {Value | undefined} value */
export function idIn(value) {
  if (value?.kind !== 'number') return value?.text || undefined;
  if (WHOLE_NUMBER.test(value.source)) return value.source;
  return Number.isSafeInteger(Number(value.source)) ? String(Number(value.source)) : undefined;
}

/** @param {string} name */
export const lettersOf = (name) => name.toLowerCase().replace(/[-_. ]/g, '');

/** Returns the letters of a collection's name, and of its possible singulars. @param {string} collection */
export function nounsOf(collection) {
  const plural = lettersOf(collection);
  return [plural, plural.replace(/s$/, ''), plural.replace(/es$/, ''), plural.replace(/ies$/, 'y')];
}

/** Returns the sets of fields that can make a name, the best first. A person's title is a job, so it follows the names.
 * @param {string} collection */
function usualNames(collection) {
  const nouns = nounsOf(collection);
  return [
    ['name'],
    ['displayname'],
    ['fullname'],
    ['firstname', 'givenname', 'lastname', 'familyname', 'surname'],
    ['title'],
    ...nouns.map((noun) => [`${noun}name`]),
    ...['companyname', 'username', 'label', 'subject', ...nouns, 'email'].map((name) => [name]),
  ];
}

/** How the documents of one collection are named. */
export class Naming {
  /** @param {string} collection @param {(Value | Row)[]} sample */
  constructor(collection, sample) {
    const strings = sample.flatMap(({ members }) => [...(members ?? [])]).filter(([, { kind }]) => kind === 'string');
    const byLetters = new Map(strings.map(([name]) => [lettersOf(name), name]));
    /** The first of these that has a value makes a document's name. */
    this.choices = usualNames(collection)
      .map((names) => names.flatMap((name) => byLetters.get(name) ?? []))
      .filter((names) => names.length > 0);
    this.paths = [...new Set(this.choices.flat())].map((name) => pathTo(name));
    /** The parameter `fields` of a read. */
    this.fields = ['id', ...this.paths];
    this.hasTextIds = strings.some(([name]) => name === 'id');
  }

  /** @param {Value | Row} document @returns {Named} */
  named(document) {
    const { id, members } = 'id' in document ? document : rowOf(document, 0);
    const names = this.choices.map((fields) =>
      fields.flatMap((field) => members.get(field) ?? []).filter(({ text }) => text?.trim()).map(textOf).join(' '));
    return { id, json: members.get('id')?.source ?? '', name: names.find(Boolean) ?? '' };
  }
}

/** Runs a request that needs the collection's naming.
 * @template T @param {string} collection @param {(naming: Naming) => Promise<T>} request @returns {Promise<T>} */
export async function withNaming(collection, request) {
  const kept = namings.get(collection);
  try {
    if (kept && kept.until > performance.now()) return await request(kept.naming);
  } catch (error) {
    // A table refuses a field that has been renamed or removed since.
    if (!(error instanceof Problem && error.status === 400)) throw error;
  }
  const [first] = await askReads([{ path: collection, limit: SAMPLE_DOCUMENTS, count: false }]);
  const naming = new Naming(collection, documentsIn(first));
  if (naming.paths.length > 0) namings.set(collection, { naming, until: performance.now() + KEPT_MS });
  return request(naming);
}

/** Returns a naming whose fields the collection still has. A table refuses a field that was renamed since the naming
 * was learnt, so a read tries them out. @param {string} collection @param {AbortSignal} [signal] */
export const currentNaming = (collection, signal) =>
  withNaming(collection, async (naming) => {
    await askReads([{ path: collection, fields: naming.fields, limit: 1, count: false }], signal);
    return naming;
  });
