// The fields of a schema as a table, with marks on those that differ from the declared schema.

import { button, make } from '../shared/dom.js';
import { compact, partAt, pointerTo } from '../shared/json.js';
import { coloured } from '../shared/json_colours.js';
import { TIMESTAMPS } from './field_settings.js';
import { fieldsOf, stepsTo } from './schema_fields.js';

/** @typedef {import('./schema_fields.js').SchemaField} SchemaField */

/** Returns by each field's place the field, and a text that changes with its rules. @param {Value | undefined} root */
function versionsOf(root) {
  return new Map((root ? fieldsOf(root).fields : []).map((field) => {
    const schema = /** @type {Value} */ (partAt(root, stepsTo(field)));
    return [pointerTo(stepsTo(field)), { field, version: `${field.isRequired} ${compact(schema)}` }];
  }));
}

/** @param {SchemaField} field @param {string} change @param {boolean} isTable
 * @param {(field: SchemaField) => void} [onEdit] */
function rowOf(field, change, isTable, onEdit) {
  const { parent, settings, label } = field;
  const name = field.name.trim() ? field.name : JSON.stringify(field.name);
  const prefix = parent.path.map((step) => `${step}.`).join('');
  const isRequired = field.isRequired && !(isTable && settings.isNullable); // a table supplies the null
  const nullable = settings.isNullable && (isTable ? 'optional' : 'nullable');
  const rules = [isRequired && 'required', nullable].filter(Boolean).join(', ');
  const timestamp = isTable && TIMESTAMPS.get(settings.timestamp);
  const about = { class: 'link', 'aria-label': `Edit ${prefix}${name}`, 'data-key': pointerTo(stepsTo(field)) };
  const isInPanel = isTable && parent.path.length === 0;
  const badge = change && make('span', { class: 'badge' }, change);
  return make('tr', { 'data-change': change || undefined },
    make('th', { scope: 'row' }, make('code', {}, make('span', {}, prefix), name), ' ', badge),
    make('td', {}, label, ' ', make('small', {}, rules)),
    make('td', {}, timestamp || make('code', {}, ...coloured(settings.default ?? ''))),
    make('td', {}, onEdit && !isInPanel && button('Edit', () => onEdit(field), about)));
}

/** @param {Value} schema @param {Value | undefined} declared @param {boolean} isTable
 * @param {(field: SchemaField) => void} [onEdit] is missing for a reader */
export function fieldList(schema, declared, isTable, onEdit) {
  const [now, before] = [versionsOf(schema), versionsOf(declared)];
  const rows = Array.from(now, ([place, { field, version }]) => {
    if (!declared || before.get(place)?.version === version) return rowOf(field, '', isTable, onEdit);
    return rowOf(field, before.has(place) ? 'changed' : 'new', isTable, onEdit);
  });
  for (const [place, { field }] of before) if (!now.has(place)) rows.push(rowOf(field, 'removed', isTable));
  if (rows.length === 0) return make('p', {}, 'This schema lists no fields. Every document has an id.');
  const heads = ['Field', 'Type', 'Default'].map((name) => make('th', { scope: 'col' }, name));
  return make('table', {}, make('thead', {}, make('tr', {}, ...heads, make('td'))), make('tbody', {}, ...rows));
}
