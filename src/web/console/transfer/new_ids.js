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
   * @param {string} collection a serial table @param {Source} source
   * @param {(item: Item) => boolean} isSkipped @param {AbortSignal} signal */
  async reserve(collection, source, isSkipped, signal) {
    let count = 0;
    let greatest = 0;
    for await (const items of source.documents(signal, () => {})) {
      for (const item of items) {
        if (isSkipped(item)) continue;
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

  /** Gives the document an id if it lacks one. @param {Item} item
   * @param {() => string | undefined} formerId returns the id that an earlier run has given it
   * @throws {import('../shared/json.js').Mistake} */
  complete(item, formerId) {
    const { text } = item;
    const given = givenId(text);
    const isMissing = given === undefined || (given === null && this.next !== undefined);
    if (!isMissing) return;

    const former = formerId();
    const id = former ?? (this.next === undefined ? `"${ulid()}"` : String(this.next++));
    const rest = text.slice(text.indexOf('{') + 1);
    item.text = given === null ? withField(text, ['id'], id) : `{"id":${id}${/^\s*\}/.test(rest) ? '' : ','}${rest}`;
    item.newId = id;
    item.isUnsure = former !== undefined;
  }
}
