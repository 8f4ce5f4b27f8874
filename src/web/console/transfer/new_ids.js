// Gives an id to each imported document that lacks one: a ULID, or in a serial table a reserved number. Both keep the
// order of the file.

import { readDocument, withField } from '../shared/json.js';
import { pathOf, write } from '../shared/request.js';
import { ulid } from './ulid.js';

/** Returns the document's id, or undefined. @param {string} text @throws {import('../shared/json.js').Mistake} */
function givenId(text) {
  let document;
  try {
    document = JSON.parse(text);
  } catch {
    document = undefined;
  }
  if (!document || typeof document !== 'object' || Array.isArray(document)) readDocument(text); // says what is wrong
  return document.id;
}

export class NewIds {
  constructor() {
    /** The next reserved number. @type {number | undefined} */
    this.next = undefined;
  }

  /** Reads the whole file first, since the numbers must be greater than any id that it gives.
   * @param {string} collection a serial table @param {Source} source @param {AbortSignal} signal */
  async reserve(collection, source, signal) {
    let count = 0;
    let greatest = 0;
    for await (const items of source.documents(signal, () => {})) {
      for (const item of items) {
        try {
          const id = givenId(source.documentOf(item)) ?? null;
          if (id === null) count++;
          else if (Number.isSafeInteger(Number(id))) greatest = Math.max(greatest, Number(id));
        } catch {
          // The import reports this document when it reaches it.
        }
      }
    }
    if (count === 0 || signal.aborted) return;
    const response = await write('POST', `${pathOf(collection)}/ids/next?count=${count}&after=${greatest}`);
    this.next = (await response.json()).first;
  }

  /** Returns the document with an id. @param {string} text @throws {import('../shared/json.js').Mistake} */
  complete(text) {
    const given = givenId(text);
    if (given === null && this.next !== undefined) return withField(text, ['id'], String(this.next++));
    if (given !== undefined) return text;
    const id = this.next === undefined ? `"${ulid()}"` : this.next++;
    const rest = text.slice(text.indexOf('{') + 1);
    return `{"id":${id}${/^\s*\}/.test(rest) ? '' : ','}${rest}`;
  }
}
