// The unique key by which an import finds its documents. A node refuses a repeated key only within one request, so this
// remembers the keys of the earlier batches. Where two keys may be one for the index, the node decides.

import { stepsOf } from '../shared/fields.js';
import { readDocument } from '../shared/json.js';
import { ask, askText, pathOf } from '../shared/request.js';
import { queryText } from '../shared/route.js';

const KEY_TIME = /^\d{4}-\d\d-\d\d[t ]\d\d:/i;

/** Returns the names of the collection's unique indexes that can be a key.
 * @param {string} collection @param {AbortSignal} signal */
export async function keysOf(collection, signal) {
  /** @type {Index[]} */
  const indexes = JSON.parse((await askText('/v1/indexes', { signal, isQuiet: true })).text);
  const hasSingleValues = (/** @type {Index} */ { fields = [] }) => !fields.some((path) => stepsOf(path).includes('*'));
  return indexes
    .filter((index) => index.collection === collection && index.unique && hasSingleValues(index))
    .map(({ member }) => member);
}

/** A node takes "Boss Id" for the declared field boss_id. @param {string} name */
export const lettersOf = (name) => name.toLowerCase().replace(/[-_ ]/g, '');

/** Returns a text that two values share if an index may take them for equal. @param {Value | undefined} value */
function roughFormOf(value) {
  const text = value?.text ?? value?.source ?? '';
  return String((KEY_TIME.test(text) && Date.parse(text)) || Number(text) || text.toLowerCase().toUpperCase());
}

export class ImportKey {
  /** @param {string} collection @param {string} by @param {Pairs} conversion */
  constructor(collection, by, conversion) {
    this.path = pathOf(collection) + queryText([['by', by], ['find', 'ids'], ...conversion]); // prettier-ignore
    this.fields = by.split(',').map(stepsOf);
    /** The earlier rows, cut down to their keys, by rough keys.
     * @type {Map<string, {number: number, text: string}[]>} */
    this.earlier = new Map();
  }

  /** Returns the number of an earlier row with this one's key, if there is one.
   * @param {Item} item @param {AbortSignal} signal @returns {Promise<number | undefined> | undefined} */
  findRepeated({ number, text }, signal) {
    const members = [...readDocument(text).members];
    const tops = this.fields.map(
      ([first]) =>
        members.find(([name]) => name === first) ?? members.find(([name]) => lettersOf(name) === lettersOf(first)),
    );
    /** @type {(Value | undefined)[]} */
    const values = this.fields.map((steps, i) =>
      steps.slice(1).reduce((value, step) => value?.members?.get(step) ?? value?.items?.[Number(step)], tops[i]?.[1]),
    );
    if (values.some((value) => !value || ['null', '""'].includes(value.source))) return undefined;

    const fields = [...new Set(tops)].map((top) => `${JSON.stringify(top?.[0])}:${top?.[1].source}`);
    const row = { number, text: `{${fields.join(',').replace(/[\r\n]/g, ' ')}}` };
    const rough = values.map(roughFormOf).join('\n');
    const similar = this.earlier.get(rough);
    if (similar) return this.compare(similar, row, signal);
    this.earlier.set(rough, [row]);
    return undefined;
  }

  /** @param {{number: number, text: string}[]} similar @param {{number: number, text: string}} row
   * @param {AbortSignal} signal */
  async compare(similar, row, signal) {
    for (const other of similar) {
      if (other.text === row.text) return other.number;
      const [headers, body] = [{ 'Content-Type': 'application/x-ndjson' }, `${other.text}\n${row.text}`];
      const results = await (await ask(this.path, { method: 'POST', headers, body, signal })).text();
      if (results.includes('"code":"key_repeated"')) return other.number;
    }
    similar.push(row);
    return undefined;
  }
}
