// Saves a table's draft. That takes several requests, so it first checks all that it can, and then asks once if
// something would be lost. After each request the draft is rebased on what is stored: a failure loses no input, and
// the next save does the rest.
//
// A save stops if somebody else has changed the declarations. It reads them again right before its first request, and
// the schema and the search are written with If-Match.

import { compact, pointerTo, read } from '../shared/json.js';
import { counted } from '../shared/written.js';
import { convertedTimes, lostRules } from './losses.js';
import { idsOf, NO_TABLE, TableDraft } from './table_draft.js';
import { finishingStep, mustFinishFirst, planOf, referencePath } from './table_plan.js';
import { CHANGED, duplicatesAt, refusalsOf, Refused, violationsIn } from './table_refusals.js';

/** It throws an error with the problem's `status`, `code` and `body`.
 * @typedef {(method: string, path: string, json?: string, headers?: Record<string, string>) =>
 *   Promise<{text: string, headers: Headers}>} Send */
/** @typedef {import('./table_draft.js').Row} Row */
/** @typedef {import('./losses.js').Consequence} Consequence */
/** @typedef {{removed_values?: Record<string, number>, moved_values?: Record<string, number>, incomplete?: number,
 *   checked?: number, filling?: string[], extended?: true, warnings?: string[]}} TableReport */

const EXAMPLES_MAX = 10;

/** @param {string} name */
const collectionPath = (name) => `/v1/collections/${encodeURIComponent(name)}`;

/** Returns a handler that swallows the errors with these codes. @param {string[]} codes */
const ignoring = (...codes) => (/** @type {any} */ error) => {
  if (!codes.includes(error.code)) throw error;
  return undefined;
};

/** @param {Send} send @param {string} path */
const getJson = async (send, path) => JSON.parse((await send('GET', path)).text);

/** @param {Send} send @param {string} name */
const getSchema = (send, name) =>
  send('GET', `${collectionPath(name)}/schema/current`).catch(ignoring('schema_not_found'));

/** @param {Send} send @param {string} name @returns {Promise<{id: unknown}[]>} */
const firstIds = (send, name) => getJson(send, `${collectionPath(name)}?fields=id&limit=2&count=false`);

/** @param {Send} send @param {string} name @returns {Promise<StoredTable>} */
export async function readTable(send, name) {
  const [schema, indexes, references, search] = await Promise.all([
    getSchema(send, name),
    getJson(send, '/v1/indexes'),
    getJson(send, '/v1/references'),
    send('GET', `${collectionPath(name)}/search/current`).catch(ignoring('search_not_found')),
  ]);
  const isOwn = (/** @type {{collection: string}} */ { collection }) => collection === name;
  const ranked = JSON.parse(search?.text ?? '{}');
  return {
    text: schema ? compact(read(schema.text)) : '',
    etag: schema?.headers.get('ETag') ?? undefined,
    isTable: schema?.headers.has('Coracle-Table') ?? false,
    isExtended: schema?.headers.has('Coracle-Extended') ?? false,
    isUnfinished: schema?.headers.get('Coracle-Table') === 'unfinished',
    indexes: /** @type {Index[]} */ (indexes).filter(isOwn)
      .map(({ member, fields, unique, collation }) => ({ member, fields, unique, collation })),
    references: references.filter(isOwn),
    search: search && { fields: ranked.fields, language: ranked.language, etag: search.headers.get('ETag') ?? '' },
  };
}

/** @param {Send} send @param {string} name @param {string} [text] a schema to begin with, in place of the stored one */
export async function loadDraft(send, name, text) {
  const [stored, ids] = await Promise.all([readTable(send, name), firstIds(send, name)]);
  return Object.assign(new TableDraft(name, stored, text), { documents: ids.length });
}

/** @param {TableDraft} draft @param {TableStep[]} plan @param {TableReport} report of the dry run
 * @returns {Generator<Consequence>} */
function* consequencesOf(draft, plan, report) {
  const removed = new Map(Object.entries(report.removed_values ?? {}));
  const moved = new Map(Object.entries(report.moved_values ?? {}));
  const deleted = (count = 0) => (count > 0 ? `This deletes ${counted(count, 'value')}.` : 'No document has a value.');
  for (const row of draft.rows) {
    const [old, { name }] = [row.stored?.name, row.input];
    if (old !== undefined && row.isRemoved) {
      const losses = plan.flatMap((step) => (step.row === row && step.loss) || []);
      const also = losses.length > 0 ? ` Removed with the field: ${losses.join('; ')}.` : '';
      yield { title: `Remove ${old}`, text: deleted(removed.get(old)) + also, verb: 'Remove' };
      removed.delete(old);
    } else if (old !== undefined && old !== name) {
      const text = `This moves ${counted(moved.get(old) ?? 0, 'value')}, and loses none. Indexes and references ` +
        'follow. Programs that use the old name must be changed.';
      yield { title: `Rename ${old} to ${name}`, text };
    }
    if (!row.isRemoved && draft.reusesName(row)) {
      const text = 'An older backup or an undo would put the values of the former field into this one.';
      yield { title: `Use the name ${name} again`, text };
    }
  }
  // The schema that the draft began with may remove fields too.
  for (const [name, count] of removed) yield { title: `Remove ${name}`, text: deleted(count), verb: 'Remove' };

  const oldNameOf = (/** @type {string} */ name) => {
    const row = draft.fields.find(({ input, interimName }) => name === (interimName || input.name));
    return row?.stored?.name ?? (row?.input.default ? undefined : name); // a new field is filled with its default
  };
  const { isTable, text } = draft.stored;
  const schema = plan.find(({ kind }) => kind === 'schema')?.json;
  if (schema) yield* convertedTimes(isTable ? text : '', schema, report.filling ?? [], oldNameOf);
  yield* lostRules(draft);
}

export class TableSaving {
  /** @param {Send} send @param {TableDraft} draft */
  constructor(send, draft) {
    this.send = send;
    this.draft = draft;
    /** The subjects of the steps that have succeeded, in all saves. @type {string[]} */
    this.done = [];
    /** What an interrupted save has left to tidy up. @type {TableStep[]} */
    this.cleanup = [];
    /** The name and schema that were last sent to create the table. The response may have been lost. */
    this.creation = '';
    /** Of the schema's dry run, and later of its declaration. @type {TableReport} */
    this.report = {};
  }

  get path() {
    return collectionPath(this.draft.name);
  }

  /** Returns false if the user has declined.
   * @param {(consequences: Consequence[]) => Promise<boolean>} confirm is called after the checks, also without any
   * @param {(step: TableStep) => void} onStep
   * @returns {Promise<boolean>} @throws {Refused} or the error of a read */
  async save(confirm, onStep) {
    const { draft } = this;
    if (draft.isNew && !/^(?!\.\.?$)[\w.-]{1,128}$/.test(draft.name))
      throw new Refused({ place: 'name', text: 'Enter a name of letters, digits, hyphens, underscores and dots.' });
    if (!draft.isDirty && planOf(draft).length + this.cleanup.length === 0) return true;

    await this.checkUnchanged();
    const linked = draft.fields.filter((row) => row.parent && row.hasChanged('to'));
    await Promise.all(linked.map((row) => this.learnType(row)));
    const mistakes = draft.mistakes();
    if (mistakes.length > 0) throw new Refused(...mistakes);
    await this.run(this.cleanup, onStep);
    if (mustFinishFirst(draft)) await this.run([finishingStep(draft)], onStep);

    const plan = planOf(draft);
    await this.check(plan);
    if (!(await confirm([...consequencesOf(draft, plan, this.report), ...(await this.filledDefaults())]))) return false;
    await this.checkUnchanged();
    if (await this.runIfStillEmpty(plan, onStep)) return true;
    return this.save(confirm, onStep);
  }

  /** Returns the optional fields whose default would be written into stored documents.
   * @returns {Promise<Consequence[]>} */
  async filledDefaults() {
    const { filling = [], checked = 0 } = this.report;
    const rows = this.draft.fields.filter((row) =>
      !row.input.isRequired && row.input.default && row.hasChanged('default') &&
      !['created', 'updated'].includes(row.timestamp) &&
      filling.includes(pointerTo([row.interimName || row.input.name])));
    const consequences = [];
    for (const { stored, input } of rows) {
      const path = `${this.path}?${encodeURIComponent(stored?.name ?? '')}:exists=false&fields=id&limit=1`;
      const lacking = stored && (await this.send('GET', path).catch(ignoring('field_being_filled', 'invalid_field')));
      const count = lacking ? Number(lacking.headers.get('X-Total-Count')) : checked;
      const text = `This writes it into ${counted(count, 'stored document')} without a value, as well as into new ones.`;
      if (count > 0) consequences.push({ title: `Give ${input.name} a default`, text });
    }
    return consequences;
  }

  // ---- Checks that change nothing ----

  async checkUnchanged() {
    const { draft, send } = this;
    const [stored, ids] = await Promise.all([readTable(send, draft.name), firstIds(send, draft.name)]);
    if (draft.isNew && !this.hasCreated(stored)) {
      if (ids.length === 0 && JSON.stringify(stored) === JSON.stringify(NO_TABLE)) return;
      throw new Refused({ place: 'name', text: `${draft.name} exists already. Choose another name.` });
    }
    draft.documents = ids.length;
    if (JSON.stringify(stored) === JSON.stringify(draft.stored)) return;
    const wasNew = draft.isNew;
    draft.rebase(stored);
    if (!wasNew) throw new Refused({ text: CHANGED });
  }

  /** @param {StoredTable} stored */
  hasCreated(stored) {
    return this.creation === `${this.draft.name} ${stored.text}`;
  }

  /** Finds out what decides the type of a new reference. Without a rule for them, a collection's ids are taken to be
   * like its first one. @param {Row} row */
  async learnType(row) {
    const { draft, send } = this;
    const { parent, stored } = row;
    const ids = parent === draft.name ? draft.ids : idsOf(read((await getSchema(send, parent))?.text ?? '{}'));
    const kind = ids || typeof (await firstIds(send, parent))[0]?.id;
    if (kind !== 'undefined') draft.idTypes.set(parent, kind === 'string' ? 'string' : 'integer');
    if (!stored) return;
    const path = `${this.path}?${encodeURIComponent(stored.name)}:isNull=false&fields=id&limit=1&count=false`;
    const found = await getJson(send, path).catch(ignoring('field_being_filled', 'invalid_field'));
    row.hasValues = found?.length !== 0;
  }

  /** Finds all refusals at once. @param {TableStep[]} plan */
  async check(plan) {
    this.report = {};
    const refusals = [];
    for (const step of plan) {
      try {
        // A second schema only renames what the first one has stored.
        if (step === plan.find(({ kind }) => kind === 'schema')) await this.checkSchema(step);
        if (step.kind === 'unique') await this.checkUnique(step);
        if (step.kind === 'reference' && step.row?.parent) await this.checkReference(step.row);
      } catch (error) {
        refusals.push(...refusalsOf(this.draft, step, error));
      }
    }
    if (refusals.length > 0) throw new Refused(...refusals);
  }

  /** @param {TableStep} step */
  async checkSchema({ path, json }) {
    const { draft } = this;
    const report = JSON.parse((await this.send('PUT', `${this.path}${path}&dry_run=true`, json)).text);
    const migrates = draft.rows.some((row) => row.stored && (row.isRemoved || row.hasChanged('name')));
    const getsSerial = draft.ids === 'serial' && draft.storedIds !== 'serial';
    if ((migrates || getsSerial) && !report.extended) {
      const text = 'This table has keywords such as x-serial only as notes, so the change would not act. ' +
        'First declare it with coracle schema --extended.';
      throw new Refused({ text });
    }
    if (report.violations > 0) throw new Refused(...violationsIn(draft, report));
    if (report.no_room) throw new Refused({ text: report.no_room });
    this.report = report;
  }

  /** An index has no dry run, so this looks at the most frequent values. If the node cannot group them, the index's own
   * check decides later. @param {TableStep} step */
  async checkUnique(step) {
    const name = step.row?.stored?.name;
    if (!name || this.draft.documents < 2) return;
    const list = (/** @type {Record<string, string>} */ query) =>
      this.send('GET', `${this.path}?${new URLSearchParams(query)}`).then(({ text }) => read(text, 1).items, () => []);
    // Missing values and null are the only two groups that may be large.
    for (const { members } of (await list({ group: name, sort: '-count', limit: '3' })) ?? []) {
      const value = members?.get('group')?.members?.get(name)?.source ?? 'null';
      if (value === 'null' || members?.get('count')?.source === '1') continue;
      const filter = `{${JSON.stringify(pointerTo([name]))}:{"eq":${value}}}`;
      const found = (await list({ filter, fields: 'id', limit: String(EXAMPLES_MAX) })) ?? [];
      const [first, ...others] = found.flatMap((one) => one.members?.get('id') ?? []).map((id) => id.text ?? id.source);
      throw new Refused(duplicatesAt(step, others.map((id) => ({ id, other_id: first }))));
    }
  }

  /** The dry run meets the stored schema, which may not allow null yet, or may lack the field. With the id in the
   * field's place, it still checks the permissions and the parents' expiry. @param {Row} row */
  async checkReference(row) {
    const { draft, send } = this;
    const path = this.path + referencePath(row.stored?.name ?? 'id', row.parent, 'refuse');
    const harmless = row.stored ? ['field_being_filled', 'invalid_field'] : ['documents_violate_reference'];
    await send('PUT', `${path}&dry_run=true`).catch(ignoring(...harmless));
    const json = row.hasChanged('default') && draft.documents > 0 && row.defaultAs(draft.typeOf(row));
    if (!json) return;
    const id = read(json).text ?? json;
    await send('GET', `${collectionPath(row.parent)}/${encodeURIComponent(id)}`).catch((error) => {
      if (error.status !== 404) throw error;
      throw new Refused({ place: row, input: 'default', text: `The default must be an id of ${row.parent}.` });
    });
  }

  // ---- Storing ----

  /** Runs the plan. Returns false if a removed field has got a value since the user was told that it has none.
   * @param {TableStep[]} plan @param {(step: TableStep) => void} onStep */
  async runIfStillEmpty(plan, onStep) {
    const hasValues = (/** @type {Row} */ { stored }) =>
      Object.hasOwn(this.report.removed_values ?? {}, stored?.name ?? '');
    const empty = this.draft.rows.filter((row) => row.isRemoved && !hasValues(row));
    const step = plan.find(({ kind }) => kind === 'schema');
    if (step && empty.length > 0) {
      await this.checkSchema(step);
      if (empty.some(hasValues)) return false;
      // If nothing is to be filled, the node itself can refuse a value that comes even later.
      if (!this.report.incomplete) step.path = step.path.replace('existing=fill', 'existing=check');
    }
    try {
      await this.run(plan, onStep);
      return true;
    } catch (/** @type {any} */ error) {
      if (error.refusals?.[0].cause?.code === 'documents_need_filling') return false;
      throw error;
    }
  }

  /** @param {TableStep[]} plan @param {(step: TableStep) => void} onStep */
  async run(plan, onStep) {
    const { draft } = this;
    for (const [n, step] of plan.entries()) {
      const expected = step.kind === 'schema' ? step.json : draft.stored.text;
      if (draft.isNew) this.creation = `${draft.name} ${step.json}`;
      if (step.kind === 'index')
        this.cleanup = plan.slice(n).filter(({ isCleanup, row }) => isCleanup && row === step.row);
      onStep(step);
      try {
        await this.store(step);
      } catch (error) {
        const refusals = refusalsOf(draft, step, error);
        // An interrupted filling or a lost response may have left a change.
        const stored = await readTable(this.send, draft.name).catch(() => undefined);
        if (stored && (!draft.isNew || this.hasCreated(stored))) draft.rebase(stored);
        throw new Refused(...refusals);
      }
      if (step.subject) this.done.push(step.subject);
      this.cleanup = this.cleanup.filter((other) => other !== step);
      draft.rebase(await readTable(this.send, draft.name));
      if (step !== plan.at(-1) && draft.stored.text !== expected) throw new Refused({ text: CHANGED });
    }
  }

  /** @param {TableStep} step @returns {Promise<void>} */
  async store(step) {
    const { kind, method, path, json } = step;
    const etag = kind === 'schema' ? this.draft.stored.etag : step.etag;
    /** @type {Record<string, string>} */
    const condition = etag ? { 'If-Match': etag } : kind === 'schema' ? { 'If-None-Match': '*' } : {};
    const request = () => this.send(method, this.path + path, json, condition);
    if (method === 'DELETE') {
      await request().catch(ignoring(`${kind}_not_found`)); // the response to an earlier try may have been lost
    } else if (kind === 'schema') {
      const report = JSON.parse((await request()).text);
      // Only the node's own count shows that a filling has ended.
      const count = path.endsWith('existing=fill') ? report.filled : report.checked;
      if (typeof count !== 'number') throw new Error('The response does not confirm the backfill.');
      this.report = report;
    } else {
      await request().catch((error) => {
        if (kind !== 'unique' || error.status !== 504) throw error;
        return this.store(step); // the check for duplicates takes longer than one request
      });
    }
  }
}
