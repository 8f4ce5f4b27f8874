// The field that gives a JSON document its id keeps a copy if the schema requires it. The file has not asked for that
// copy. So a merge never writes it into a stored document, and a document that is refused tries again without it.
// For a CSV file, the node's dry run does the same.

import { askReads, documentsIn, idIn } from '../relations/names.js';
import { compact, readDocument } from '../shared/json.js';


const IDS_PER_READ = 200;
const ID_BYTES_MAX = 512;

export class IdCopies {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    /** The field with the copies, if there is one. @type {string | undefined} */
    this.field = undefined;
    /** Why a document was refused while it had its copy. @type {WeakMap<Item, string>} */
    this.refusals = new WeakMap();
  }

  /** Returns false if the document has no copy. @param {Item} item */
  remove(item) {
    if (this.field === undefined) return false;
    const { members } = readDocument(item.text);
    if (!members.delete(this.field)) return false;
    item.text = `{${Array.from(members, ([name, value]) => `${JSON.stringify(name)}:${compact(value)}`).join(',')}}`;
    return true;
  }

  /** @param {Item[]} items @param {AbortSignal} signal */
  async removeFromStored(items, signal) {
    if (this.field === undefined) return;
    for (let first = 0; first < items.length; first += IDS_PER_READ) {
      const some = items.slice(first, first + IDS_PER_READ);
      const ids = some.map(({ text }) => idIn(readDocument(text).members.get('id')) ?? '');
      const operands = ids
        .filter((id) => id !== '' && id.length <= ID_BYTES_MAX)
        .map((id) => (/^-?\d+$/.test(id) ? id : JSON.stringify(id)));
      if (operands.length === 0) continue;
      const read = { path: this.collection, where: [`id:in=${operands.join(',')}`], fields: 'id', limit: IDS_PER_READ };
      const [result] = await askReads([read], signal);
      const stored = new Set(documentsIn(result).map(({ members }) => idIn(members?.get('id'))));
      for (const [i, item] of some.entries()) if (stored.has(ids[i])) this.remove(item);
    }
  }

  /** Returns true if the document has lost its copy, and should be sent again.
   * @param {Item} item @param {{code: string, detail: string}} answer */
  removeFromRefused(item, { code, detail }) {
    if (code !== 'schema_violated' || !this.remove(item)) return false;
    this.refusals.set(item, detail);
    return true;
  }

  /** Returns why the document was refused. The lack of its copy is no reason that the user could mend.
   * @param {Item} item @param {{code: string, detail: string}} answer */
  detailOf(item, { code, detail }) {
    return code === 'schema_violated' ? (this.refusals.get(item) ?? detail) : detail;
  }
}
