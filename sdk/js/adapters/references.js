// Does what SQL's foreign keys do when a row is deleted. better-auth's plugins rely on that.
//
// Children go first. So a deletion that breaks off leaves no row without its parent, and can be repeated.

import { Conflict, isIn } from '../coracle.js';
import { repeatAfterFailover } from './repeat.js';

/** @import { Collection, JsonPatch } from '../coracle.js' */

/** @typedef {Record<string, any>} Row */
/** @typedef {Pick<Collection<Row>, 'name' | 'list' | 'count' | 'add' | 'claim' | 'patchAll' | 'deleteAll'>} Rows */

/** `field` of `rows` holds the `parentField` of a parent. Unless `onDelete` is "cascade", `patch` detaches a row from
 *  its parent. Without a patch, the row forbids the deletion.
 *  @typedef {{modelKey: string, rows: Rows, field: string, parentField: string, onDelete: string,
 *             patch?: JsonPatch}} Reference */

const FILTER_VALUES_MAX = 1000;

/** Returns filters that together select the rows with one of these values.
 *  @param {string} field @param {any[]} values @returns {Row[]} */
export function filtersFor(field, values) {
  const filters = [];
  for (let i = 0; i < values.length; i += FILTER_VALUES_MAX) {
    filters.push({ [field]: isIn(values.slice(i, i + FILTER_VALUES_MAX)) });
  }
  return filters;
}

/** Deletes or detaches all rows that depend on these. If one forbids the deletion, it throws before any write.
 *  @param {(modelKey: string) => Reference[]} referencesTo @param {string} rootKey @param {Row[]} roots */
export async function releaseDependents(referencesTo, rootKey, roots) {
  /** The rows that are going to be deleted. It also ends circles of references. */
  const deleted = new Set(roots.map(({ id }) => `${rootKey}/${id}`));
  /** @type {{reference: Reference, filter: Row, children: Row[]}[]} */
  const steps = [];

  /** @param {string} parentKey @param {Row[]} parents */
  async function plan(parentKey, parents) {
    for (const reference of referencesTo(parentKey)) {
      const { modelKey, rows, field, parentField, onDelete } = reference;
      const values = parents.map((parent) => parent[parentField] ?? null).filter((value) => value !== null);
      for (const filter of filtersFor(field, values)) {
        const children = (await rows.list(filter).toArray()).filter(({ id }) => !deleted.has(`${modelKey}/${id}`));
        if (children.length === 0) continue;
        if (onDelete === 'cascade') {
          for (const { id } of children) deleted.add(`${modelKey}/${id}`);
          await plan(modelKey, children);
        }
        steps.push({ reference, filter, children });
      }
    }
  }
  await plan(rootKey, roots);

  for (const { reference: { modelKey, rows, field, onDelete, patch }, children } of steps) {
    const kept = !patch && children.find(({ id }) => !deleted.has(`${modelKey}/${id}`));
    if (!kept) continue;
    const detail = `"${kept.id}" of "${rows.name}" refers to this ${rootKey} by ${field}, with onDelete "${onDelete}".`;
    throw new Conflict({ code: 'row_is_referenced', detail: `${detail} Delete that row first.` });
  }

  for (const { reference: { rows, onDelete, patch }, filter, children } of steps) {
    for (const some of filtersFor('id', children.map(({ id }) => id))) {
      const both = { $and: [some, filter] };
      if (patch) await repeatAfterFailover(() => rows.patchAll(both, patch));
      else if (onDelete === 'cascade') await repeatAfterFailover(() => rows.deleteAll(both));
    }
  }
}
