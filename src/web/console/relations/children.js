// The documents that refer to an open document: for each reference their count, the first few, and a way to add one.

import { documents } from '../shared/collections.js';
import { listedReferences } from '../shared/declarations.js';
import { fill, make } from '../shared/dom.js';
import { labelOf, operandOf } from '../shared/fields.js';
import { iconButton } from '../shared/icons.js';
import { partAt, read } from '../shared/json.js';
import { messageOf } from '../shared/request.js';
import { may } from '../shared/rights.js';
import { hashOf } from '../shared/route.js';
import { askReads, readPath, WHOLE_NUMBER, withNaming } from './names.js';
import { documentLink } from './parent_names.js';

/** @typedef {import('../shared/declarations.js').Reference} Reference */

const SHOWN_MAX = 5; // children of one reference
/** A join must not have the name of a field. */
const [COUNT, FIRST] = ['~count of children', '~first children'];

/** Returns undefined if a proxy may be hiding some. @param {string} collection @param {AbortSignal} signal */
export async function referencesTo(collection, signal) {
  const all = await listedReferences({ signal });
  return all?.filter(({ to }) => to === collection);
}

/** Returns the list of one parent's children. In a URL, 7 also matches "7".
 * @param {Pick<Reference, 'collection' | 'field'>} reference @param {string} id @returns {Route} */
export function childrenRoute({ collection, field }, id) {
  const operand = WHOLE_NUMBER.test(id) ? id : operandOf(read(JSON.stringify(id)));
  return { collection, query: [[`${field}:eq`, operand]] };
}

/** @param {Reference} reference @param {string} id @param {AbortSignal} signal */
const askChildren = ({ collection, field, to }, id, signal) =>
  withNaming(collection, async (naming) => {
    const join = {
      [COUNT]: { count: collection, by: field },
      [FIRST]: { many: collection, by: field, fields: naming.fields, limit: SHOWN_MAX },
    };
    const [result] = await askReads([{ path: readPath(to, id), fields: 'id', join }], signal);
    const first = partAt(result, ['document', FIRST])?.items?.map((child) => naming.named(child)) ?? [];
    return { count: Number(partAt(result, ['document', COUNT])?.source ?? 0), first };
  });

/** @param {Reference} reference @param {string} id @param {() => void} add @param {AbortSignal} signal */
function lineOf(reference, id, add, signal) {
  const { collection } = reference;
  const by = ` by ${labelOf(reference.field)}`;
  const all = make('a', { href: hashOf(childrenRoute(reference, id)) }, 'Show all');
  const links = make('div', { class: 'first' });
  askChildren(reference, id, signal).then(
    ({ count, first }) => {
      fill(all, documents(count));
      fill(links, ...first.map((child) => documentLink(collection, child.id, child.name)), count > first.length && '…');
    },
    (error) => fill(links, make('small', {}, messageOf(error))),
  );
  const about = { class: 'quiet', 'aria-label': `Add to ${collection}${by}` };
  const title = make('span', {}, make('b', {}, collection), make('small', {}, by));
  return make('li', {}, title, all, links, may('write', collection) && iconButton('plus', 'Add', add, about));
}

/** @param {HTMLElement} section @param {Reference[]} references to the document's collection @param {string} id
 * @param {(reference: Reference) => void} add @param {AbortSignal} signal */
export function showChildren(section, references, id, add, signal) {
  const lines = references.map((reference) => lineOf(reference, id, () => add(reference), signal));
  section.hidden = lines.length === 0;
  fill(section, make('h3', {}, 'Documents that refer to this one'), make('ul', {}, ...lines));
}
