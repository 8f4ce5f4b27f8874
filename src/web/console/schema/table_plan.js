// The requests that turn a table's stored declarations into its draft, in an order that a node accepts:
//
// 1. Remove the references, indexes and searched fields that are in the schema's way.
// 2. Declare the schema and fill the documents. The node moves the indexes and references of renamed fields.
// 3. Declare the unique indexes and the references, which need their fields.
//
// A plan has only what differs. So after a failure, a new plan does the rest.

import { TableDraft } from './table_draft.js';

/** @typedef {import('./table_draft.js').Row} Row */

/** @param {string} name */
const indexPath = (name) => `/indexes/${encodeURIComponent(name)}`;

/** @param {string} field @param {string} to @param {string} onDelete */
export const referencePath = (field, to, onDelete) =>
  `/references/${encodeURIComponent(field)}?to=${encodeURIComponent(to)}&on_delete=${onDelete}`;

/** Returns the removed row that a path leads into. @param {TableDraft} draft @param {string} path */
const removedAt = ({ rows }, path) =>
  rows.find(({ isRemoved, stored }) => isRemoved && `${path}.`.startsWith(`${stored?.name}.`));

/** @param {Row} row @param {string} field its name at that step @returns {TableStep} */
function referenceStep(row, field) {
  const path = referencePath(field, row.parent, row.input.onDelete);
  return { kind: 'reference', method: 'PUT', path, row, subject: `the reference on ${field}` };
}

/** @param {string} json @param {string} subject @returns {TableStep} */
function schemaStep(json, subject) {
  return { kind: 'schema', method: 'PUT', path: '/schema/current?table=true&existing=fill', json, subject };
}

/** One schema cannot both free a name and give it to another field, as in a swap. Such a field gets an interim name,
 * and a second schema renames it. @param {TableDraft} draft */
function schemaSteps(draft) {
  const { rows, stored, properties } = draft;
  const taken = new Set(rows.flatMap(({ input, settings }) => [input.name, ...settings.oldNames]));
  for (const name of [...properties.keys(), ...draft.removedNames]) taken.add(name);
  for (const row of rows) row.interimName = '';
  const waiting = draft.fields.filter((row) => row.hasChanged('name') && properties.has(row.input.name));
  for (const row of waiting) {
    row.interimName = row.input.name;
    while (taken.has(row.interimName)) row.interimName += '_new';
    taken.add(row.interimName);
  }

  const first = draft.schema((row) => row.interimName || row.input.name);
  if (first === stored.text && stored.isTable && !stored.isUnfinished) return [];
  if (waiting.length === 0) return [schemaStep(first, draft.isNew ? 'the table' : 'the fields')];
  const second = new TableDraft(draft.name, stored, first);
  for (const { input } of second.rows)
    input.name = waiting.find((row) => row.interimName === input.name)?.input.name ?? input.name;
  const interim = waiting.map((row) => `${row.input.name} as ${row.interimName}`).join(' and ');
  return [schemaStep(first, `the fields, with ${interim}`), schemaStep(second.schema(), 'the final names')];
}

/** Only a delete ends an index's uniqueness. It comes back as a plain one, since queries may rely on it. A reference
 * cannot be without an index, so it gets a spare one meanwhile.
 * @param {TableDraft} draft @param {Row} row @param {StoredTable['indexes'][0]} index @returns {TableStep[]} */
function allowDuplicates(draft, row, { member, collation }) {
  const [path, spare] = [indexPath(member), indexPath(`${member},id`)];
  /** @type {TableStep[]} */
  const steps = [
    { kind: 'index', method: 'DELETE', path, row, subject: `the removal of the unique index on ${member}` },
    { kind: 'index', method: 'PUT', path: collation ? `${path}?collation=${collation}` : path, row, isCleanup: true },
  ];
  if (!draft.referenceOn(member) || draft.stored.indexes.some((other) => other.member.startsWith(`${member},`)))
    return steps;
  return [
    { kind: 'index', method: 'PUT', path: spare, row },
    ...steps,
    { kind: 'index', method: 'DELETE', path: spare, row, isCleanup: true },
  ];
}

/** @param {TableDraft} draft @returns {Generator<TableStep>} */
function* referenceRemovals(draft) {
  for (const { field, to } of draft.stored.references) {
    const row = removedAt(draft, field) ?? draft.rows.find(({ stored }) => stored?.name === field);
    if (!row || row.parent) continue;
    const [path, loss] = [`/references/${encodeURIComponent(field)}`, `the reference from ${field} to ${to}`];
    yield { kind: 'reference', method: 'DELETE', path, row, loss, subject: `the removal of ${loss}` };
  }
}

/** @param {TableDraft} draft @returns {Generator<TableStep>} */
function* indexRemovals(draft) {
  for (const row of draft.fields) {
    const index = draft.indexOn(row.stored?.name);
    if (index?.unique && !row.input.isUnique) yield* allowDuplicates(draft, row, index);
  }
  for (const { member, fields = [], unique } of draft.stored.indexes) {
    const row = fields.map((path) => removedAt(draft, path)).find(Boolean);
    if (!row) continue;
    const [first] = fields;
    const servesReference = draft.referenceOn(first) && !removedAt(draft, first) && !draft.indexOn(first);
    if (servesReference) yield { kind: 'index', method: 'PUT', path: indexPath(first), row };
    const loss = `the ${unique ? 'unique ' : ''}index on ${member}`;
    yield { kind: 'index', method: 'DELETE', path: indexPath(member), row, loss, subject: `the removal of ${loss}` };
  }
}

/** @param {TableDraft} draft @returns {TableStep[]} */
function searchSteps(draft) {
  const { fields = {}, language, etag } = draft.stored.search ?? {};
  const lost = Object.keys(fields).filter((path) => removedAt(draft, path));
  if (lost.length === 0) return [];
  const kept = Object.entries(fields).filter(([path]) => !lost.includes(path));
  const loss = `the ranked search in ${lost.join(' and ')}`;
  const row = removedAt(draft, lost[0]);
  const step = { path: '/search/current', etag, row, loss, subject: `the removal of ${loss}` };
  if (kept.length === 0) return [{ ...step, kind: 'search', method: 'DELETE' }];
  const json = JSON.stringify({ fields: Object.fromEntries(kept), language });
  return [{ ...step, kind: 'search', method: 'PUT', json }];
}

/** @param {TableDraft} draft without mistakes @returns {TableStep[]} */
export function planOf(draft) {
  const verifies = (/** @type {Row} */ row) => row.verifies && draft.referenceOn(row.stored?.name)?.unverified;
  const linked = draft.fields.filter((row) => row.parent && (row.hasChanged('to', 'onDelete') || verifies(row)));
  // A schema cannot require a field while its reference sets null.
  const early = linked.filter(({ stored, input }) => stored?.onDelete === 'null' && input.isRequired);
  /** @type {TableStep[]} */
  const unique = draft.fields.filter((row) => row.input.isUnique && !row.stored?.isUnique).map((row) => {
    const { name } = row.input;
    const path = `${indexPath(name)}?unique=true`;
    return { kind: 'unique', method: 'PUT', path, row, subject: `the unique index on ${name}` };
  });
  return [
    ...referenceRemovals(draft),
    ...early.map((row) => referenceStep(row, row.stored?.name ?? '')),
    ...indexRemovals(draft),
    ...searchSteps(draft),
    ...schemaSteps(draft),
    ...unique,
    ...linked.filter((row) => !early.includes(row)).map((row) => referenceStep(row, row.input.name)),
  ];
}

/** Whether an unfinished filling must end before the draft can be checked. Until then, old names have values and
 * indexes. A field that takes such a name would inherit them, and a removal would miss them.
 * @param {TableDraft} draft */
export const mustFinishFirst = (draft) =>
  draft.stored.isUnfinished &&
  draft.rows.some((row) => (row.isRemoved ? row.settings.oldNames.length > 0 : draft.reusesName(row)));

/** @param {TableDraft} draft */
export const finishingStep = (draft) => schemaStep(draft.stored.text, 'the rest of an earlier backfill');
