// Suggests the names of a collection's fields, for the dialogs that declare an index or a search.

import { declarationsOf } from '../shared/declarations.js';
import { fill, make } from '../shared/dom.js';
import { pathTo } from '../shared/fields.js';
import { askText, pathOf } from '../shared/request.js';

const SAMPLE = 20; // documents whose fields are suggested

/** Returns a list for the attribute `list` of inputs. It fills itself. @param {string} collection */
export function suggestFields(collection) {
  const suggestions = make('datalist', { id: 'index-fields' });
  const request = { isQuiet: true };
  const declared = declarationsOf(collection, { ...request, isOptional: true })
    .then(({ columns }) => columns.map(({ name }) => name), () => []);
  const suggest = async (/** @type {{text: string}} */ { text }) => {
    const names = new Set([...(await declared), ...JSON.parse(text).flatMap(Object.keys)]);
    fill(suggestions, ...[...names].slice(0, 200).map((name) => make('option', { value: pathTo(name) })));
  };
  askText(`${pathOf(collection)}?limit=${SAMPLE}`, request).then(suggest, () => {});
  return suggestions;
}
