// Saves the fields that were edited, on condition that nobody else has changed these fields.
//
// The usual request is a JSON patch with tests. But a patch cannot choose the order of fields or the white space, and
// may be too large, since it has each value twice. The whole document is then sent, on condition that its revision is
// the same. If that fails, the edits are made again in the newer version.

import { conflictsOf, editsOf, patchOf, withEdits } from './edits.js';
import { read, withField } from '../shared/json.js';
import { hasCode, newKey, pathOf, Problem, write } from '../shared/request.js';
import { lifetime, stored, unchanged } from '../shared/stored.js';

const TRIES_MAX = 5;
const EDITS_TRIED_MAX = 16; // each costs a pass over the document
const OUTDATED = ['precondition_failed', 'document_not_found', 'patch_test_failed', 'patch_not_applicable'];
const BEYOND_PATCH = ['document_too_large', 'too_deep', 'invalid_patch'];

/** @typedef {{method: 'POST' | 'PUT' | 'PATCH', path: string, json: string, headers: Record<string, string>}} Save */

/** Whether a patch would store exactly this text. It would add a field at the end, and without indenting it.
 * @param {string} text as it is stored @param {string} json */
function suitsPatch(text, json) {
  const edits = editsOf(read(text), read(json));
  if (edits.length === 0 || edits.length > EDITS_TRIED_MAX || edits.some(({ before }) => !before)) return false;
  return edits.reduce((result, { steps, after }) => withField(result, steps, after?.source), text) === json;
}

export class Saver {
  /** @param {string} collection @param {string | undefined} id undefined: a new document */
  constructor(collection, id) {
    this.collection = collection;
    this.id = id;
    /** When the document was to expire, if it is gone. @type {number | undefined} */
    this.expires = undefined;
    /** The request that may have taken effect. */
    this.unsure = { request: '', key: '' };
  }

  /** @param {Stored | undefined} base the version that `json` was made from @param {string} json @returns {Save} */
  request(base, json, isPatch = base && suitsPatch(base.text, json)) {
    const path = pathOf(this.collection, this.id);
    if (this.id === undefined) return { method: 'POST', path, json, headers: {} };
    if (!base) return { method: 'PUT', path: path + lifetime(this), json, headers: unchanged(base) };
    if (!isPatch)
      return { method: 'PUT', path: base.expires ? `${path}?expires_in=keep` : path, json, headers: unchanged(base) };
    // As plain JSON, a new field with a dot in its name could be refused as a likely mistake.
    // The preference has an edited creation time ignored, as a PUT does. The editor then says so.
    const headers = { 'Content-Type': 'application/json-patch+json', Prefer: 'handling=lenient' };
    return { method: 'PATCH', path, json: patchOf(editsOf(read(base.text), read(json))), headers };
  }

  /** A second Save after a lost response means the same write, so it has the same key. After a refusal it needs a new
   * key, since the cluster would repeat the refusal although its cause has gone. @param {Save} request */
  async send(request) {
    const text = JSON.stringify(request);
    if (this.unsure.request !== text) this.unsure = { request: text, key: newKey() };
    try {
      return await write(request.method, request.path, { ...request, key: this.unsure.key });
    } catch (error) {
      const isFinal = error instanceof Problem && [404, 409, 412, 422].includes(error.status);
      if (isFinal && !hasCode(error, 'idempotency_key_in_flight')) this.unsure.request = '';
      throw error;
    }
  }

  /** Returns nothing if it has saved, and otherwise the version that is in the way.
   * @param {Stored | undefined} base @param {string} json
   * @returns {Promise<{theirs: Stored | undefined} | undefined>} */
  async save(base, json) {
    const [before, mine] = [base && read(base.text), read(json)];
    let [seen, text, request, mayPatch] = [base, json, this.request(base, json), true];
    for (let tries = 1; ; tries++) {
      const error = await this.send(request).then(() => undefined, (thrown) => thrown);
      if (!error) return undefined;
      if (request.method === 'PATCH' && BEYOND_PATCH.includes(error.code)) mayPatch = false;
      else {
        if (!OUTDATED.includes(error.code)) throw error;
        const theirs = await stored(this.collection, this.id ?? '');
        if (theirs?.etag === seen?.etag) throw error;
        if (!theirs || tries >= TRIES_MAX || editsOf(before, mine).length === 0) return { theirs };
        const now = read(theirs.text);
        if (conflictsOf(before, mine, now).length > 0) return { theirs };
        [seen, text] = [theirs, withEdits(before, mine, now) ?? ''];
        if (editsOf(now, read(text)).length === 0) return undefined; // it has these values already
      }
      request = this.request(seen, text, mayPatch);
    }
  }
}
