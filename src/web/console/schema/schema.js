// The Schema tab of a collection. The JSON is the draft: a proposal and the form for a field only change that text. A
// draft is declared only after a dry run has shown how the documents fit it. The heading shows any schema that is
// stored, so a filling that was interrupted stays visible until somebody finishes it. A table's fields are edited in
// the table panel, which saves them itself.

import { ActionDialog, radios } from '../shared/action_dialog.js';
import { curl } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { allReferences, announceDeclarations, onDeclarations } from '../shared/declarations.js';
import { button, fill, make, renew, say, set } from '../shared/dom.js';
import { compact, inLines, read } from '../shared/json.js';
import { JsonField } from '../shared/json_field.js';
import { Menu } from '../shared/menu.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { askText, hasCode, leaderLink, mayHaveHappened, messageOf, Problem, rest, write } from '../shared/request.js';
import { may, onRights } from '../shared/rights.js';
import { TheirVersion } from '../shared/their_version.js';
import { unchanged } from '../shared/stored.js';
import { Undo } from '../shared/undo_line.js';
import { written } from '../shared/written.js';
import { FieldDialog } from './field_dialog.js';
import { fieldList } from './field_list.js';
import { convertedTimes, lostWithTable } from './losses.js';
import { relationDiagram } from './relation_diagram.js';
import { CHECK, FILL, filledFields, KEEP, reportOf, stepAfter } from './schema_check.js';
import { withProposed } from './schema_fields.js';
import { declaredOf, proposalFor, schemaPath } from './schema_requests.js';
import { openTablePanel } from './table_panel.js';

/** @typedef {import('./schema_requests.js').Declared} Declared */
/** @typedef {import('./schema_check.js').Step} Step */

const EMPTY_SCHEMA = '{"type":"object","properties":{}}';
const LOOK_MS = 2000; // between looks at an unfinished table
/** @type {[value: string, name: string, hint: string][]} */
const KINDS = [
  ['table', 'Table', 'Strict, and adds defaults and timestamps.'],
  ['strict', 'Strict', 'Also refuses unknown fields, even in queries.'],
  ['plain', 'Plain', 'Refuses writes that break its rules.'],
];
const HEADINGS = {
  table: ['Table', 'Every write and every query must fit these fields. Missing fields get their defaults.'],
  strict: ['Strict schema', 'Every write and every query must fit this strict JSON Schema.'],
  plain: ['Plain schema', 'Every write must fit this JSON Schema.'],
  none: ['No schema', 'This collection has no schema. It takes any document.'],
  draft: ['Draft schema', 'Until you declare it, this collection takes any document.'],
};

/** By collection. A draft outlasts its tab, so that the user can look at the documents in between.
 * @type {Map<string, {text: string, kind: string, base: Declared}>} */
const drafts = new Map();
addEventListener('beforeunload', (event) => {
  if (drafts.size > 0) event.preventDefault();
});

/** @param {string} json */
const shown = (json) => json && inLines(read(json));

/** @param {{text: string, kind?: string}} one @param {{text: string, kind?: string}} other */
const isSame = (one, other) => one.kind === other.kind && shown(one.text) === shown(other.text);

export class SchemaTab {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.path = schemaPath(collection);
    /** What the cluster has told last; undefined before its first answer. @type {Declared | undefined} */
    this.declared = undefined;
    /** The declaration that the draft may replace, since the user has seen it. @type {Declared} */
    this.base = { text: '' };
    /** What the main button does. @type {Step} */
    this.step = CHECK;
    /** Whether there is a schema or a draft to show. */
    this.hasText = false;
    this.isWriting = false;
    /** Whether the table panel has taken the draft over. What it saves replaces the draft. */
    this.isInPanel = false;
    this.closing = new AbortController();
    /** Of a dry run or a proposal. Any change to the draft aborts it. */
    this.reading = new AbortController();

    this.title = make('h2', { tabindex: -1 }, 'Schema');
    this.about = make('p', { role: 'status' });
    this.finish = button('Finish backfill', () => this.writing(() => this.finishFilling()), { class: 'main' });
    this.add = button('Add field', () => this.openField(this.checkedJson()));
    this.edit = button('Edit table', () => this.openPanel().catch((error) => this.showError(error)));
    this.complete = button('Add fields from the data', () => this.proposeAndCheck());
    this.menu = new Menu('Schema actions');
    const act = () => this.openRemoval();
    this.menu.show([{ key: 'remove', text: 'Remove schema', icon: 'trash', act, isDanger: true }]);
    this.tools = make('div', { class: 'actions' }, this.finish, this.edit, this.add, this.complete, this.menu.element);
    this.head = make('div', { class: 'schema-head' }, make('div', {}, this.title, this.about), this.tools);
    this.start = make('div', { class: 'schema-start empty' },
      make('h3', {}, 'Make this collection a table'),
      make('p', {}, 'A table refuses misspelt fields and wrong types, and adds defaults and timestamps. ',
        'Coracle can propose its fields from your documents. Nothing changes until you declare it.'),
      make('div', { class: 'actions' },
        button('Propose a table', () => this.proposeAndCheck(), { class: 'main' }),
        button('Choose the fields', () => openTablePanel(collection)),
        button('Write a JSON Schema', () => this.startEmpty())));

    this.diagram = make('div', { class: 'relation-diagram', role: 'group', 'aria-label': 'Parents and children' });
    this.kinds = radios('Kind of schema', KINDS, 'table');
    set(this.kinds.element, { class: 'schema-kinds', onchange: () => this.checkChange() });
    this.list = make('div', { class: 'schema-fields', role: 'region', 'aria-label': 'Fields', tabindex: 0 });
    this.field = new JsonField('The schema as JSON', () => this.look(), read);
    this.field.text.addEventListener('input', () => this.changed());
    this.theirs = new TheirVersion('The schema as it is now', this.field);
    this.sides = make('div', { class: 'sides' }, this.list, this.field.element, this.theirs.element);

    this.result = make('div', { class: 'schema-result', role: 'status' });
    this.nullable = make('input', { type: 'checkbox', onchange: () => this.checkChange() });
    this.nullableLabel = make('label', { hidden: true }, this.nullable, ' Allow null where the schema says "nullable"');
    this.send = button(CHECK.verb, (event) => this.proceed(event), { class: 'main' });
    this.again = button('Check again', () => this.checkFromButton());
    this.actions = make('div', { class: 'actions' }, this.send, this.again, button('Discard', () => this.discard()));
    const review = make('div', { class: 'schema-review' }, this.result, this.nullableLabel, this.actions);
    this.curl = new CurlLine();
    const parts = [this.head, this.diagram, this.start, this.kinds.element, this.sides, review, this.curl.element];
    this.element = make('div', { class: 'schema' }, ...parts);

    onRights(() => (this.declared ? this.look() : this.load()), this.closing.signal);
    onRights(() => this.loadDiagram(), this.closing.signal);
    onDeclarations(() => this.reload(), this.closing.signal);
    this.look();
    this.load();
    this.loadDiagram();
    this.watchFilling();
  }

  close() {
    this.closing.abort();
    this.reading.abort();
  }

  // ---- What the cluster has stored ----

  async load() {
    try {
      const declared = await declaredOf(this.collection, { signal: this.closing.signal });
      if (this.declared) return; // another token has loaded it first
      const draft = drafts.get(this.collection);
      this.take(declared);
      if (!draft || (draft.text === this.field.value && draft.kind === declared.kind)) return;
      this.base = draft.base;
      this.setDraft(draft.text, draft.kind);
    } catch (error) {
      if (this.closing.signal.aborted || this.declared) return;
      this.showError(error, ' ', button('Try again', () => this.load(), { class: 'link' }));
    }
  }

  async loadDiagram() {
    const request = { signal: this.closing.signal, isQuiet: true };
    const references = await allReferences(request).catch(() => undefined); // load() shows the error
    if (references) renew(this.diagram, ...relationDiagram(this.collection, references));
  }

  /** Shows what the table panel has stored. */
  async reload() {
    if (this.isWriting) return;
    this.loadDiagram();
    const before = this.declared;
    const now = await declaredOf(this.collection, { signal: this.closing.signal }).catch(() => undefined);
    if (!now || this.isWriting || this.declared !== before) return;
    const isDraft = shown(now.text) === this.field.value && now.kind === this.kind; // an earlier tab has declared it
    if (!this.isDirty || isDraft || (this.isInPanel && !isSame(now, this.base))) this.take(now);
  }

  /** Shows a declaration in place of the draft. @param {Declared} declared */
  take(declared) {
    this.declared = this.base = declared;
    this.theirs.hide();
    this.nullable.checked = false;
    this.nullableLabel.hidden = true;
    this.setDraft(shown(declared.text), declared.kind ?? 'table');
  }

  discard() {
    if (this.isWriting || !this.declared) return;
    this.take(this.declared);
    this.title.focus();
  }

  /** Another client may be filling the table, or may finish it. */
  async watchFilling() {
    const { signal } = this.closing;
    while (!signal.aborted) {
      await rest(LOOK_MS);
      const before = this.declared;
      if (!before?.filling || this.isWriting) continue;
      const now = await declaredOf(this.collection, { signal, isQuiet: true }).catch(() => before);
      if (now.filling || this.isWriting || this.declared !== before) continue;
      this.declared = now;
      if (this.isDirty || document.querySelector('dialog')) this.showState();
      else this.take(now);
    }
  }

  /** Shows the stored schema if somebody else has changed it. Otherwise the next write has its ETag as condition.
   * @param {{text: string, kind?: string}} wanted what the write would leave, as an earlier try may have done */
  async isOutdated(wanted) {
    const now = (this.declared = await declaredOf(this.collection));
    if (isSame(now, this.base) || isSame(now, wanted)) return false;
    this.base = now;
    this.changed();
    const take = button('take theirs', () => this.discard(), { class: 'link' });
    const text = `Somebody else has ${now.text ? 'changed' : 'removed'} the schema, so nothing was written. `;
    this.offer(CHECK, make('p', {}, text, 'Merge their changes into your version, or ', take, '.'));
    if (this.closing.signal.aborted) tell(text);
    this.look();
    this.theirs.show(`Theirs: ${HEADINGS[now.kind ?? 'none'][0].toLowerCase()}`, shown(now.text));
    return true;
  }

  /** The headers that require the schema to be as it was last read. */
  get condition() {
    const etag = this.declared?.etag;
    return unchanged(etag ? { etag } : undefined);
  }

  // ---- The draft ----

  get kind() {
    return this.kinds.value();
  }

  get isDirty() {
    return this.hasText && (this.field.value !== shown(this.base.text) || this.kind !== this.base.kind);
  }

  /** A draft keeps its buttons, which ask for another token if this one has ended. */
  get mayEdit() {
    return this.declared !== undefined && (may('write', this.collection) || this.isDirty);
  }

  /** Returns the draft on one line, or goes to its mistake. */
  checkedJson() {
    const schema = this.field.document();
    if (!schema) this.field.goToMistake();
    return schema && compact(schema);
  }

  /** @param {string} text @param {string} kind */
  setDraft(text, kind) {
    this.hasText = text !== '';
    this.field.value = text;
    for (const radio of this.kinds.element.querySelectorAll('input')) radio.checked = radio.value === kind;
    this.changed();
    this.look();
  }

  /** What was checked is no longer the draft. */
  changed() {
    this.isInPanel = false;
    this.reading.abort();
    this.offer(CHECK, this.isDirty && make('p', {}, 'Your changes are not declared yet.'));
    if (this.closing.signal.aborted) return; // a newer tab may have a draft of its own
    if (this.isDirty) drafts.set(this.collection, { text: this.field.value, kind: this.kind, base: this.base });
    else drafts.delete(this.collection);
  }

  startEmpty() {
    this.setDraft(shown(EMPTY_SCHEMA), 'plain');
    this.field.text.focus();
  }

  startReading() {
    this.reading.abort();
    this.reading = new AbortController();
    return this.reading.signal;
  }

  /** Returns the proposal for the documents; undefined if reading them has failed or was stopped. */
  async propose() {
    const signal = this.startReading();
    const count = make('span', { 'aria-hidden': true }); // screen readers would read each number
    const stop = () => {
      this.changed();
      this.title.focus();
    };
    this.offer(CHECK, make('p', {}, 'Reading the documents… ', count, button('Stop', stop, { class: 'link' })));
    try {
      const proposal = await proposalFor(this.collection, signal, (n) => say(count, `${written(n)} so far. `));
      this.changed();
      return proposal;
    } catch (error) {
      if (!signal.aborted) this.showError(error);
      return undefined;
    }
  }

  /** A schema that exists keeps its rules and defaults, and only gets the fields that it lacks. */
  async proposeAndCheck() {
    const json = this.hasText ? this.checkedJson() : '';
    if (this.isWriting || json === undefined) return;
    const proposal = await this.propose();
    if (!proposal) return;
    if (proposal.count === 0) {
      this.offer(CHECK, make('p', {}, 'There are no documents to propose fields from. Choose the fields yourself.'));
      return;
    }
    const isTable = this.kind === 'table';
    const next = json ? withProposed(json, proposal.json(isTable)) : proposal.json(isTable);
    if (next === json) this.offer(CHECK, make('p', {}, 'The documents have no other fields at their top level.'));
    else await this.review(next);
    if (!json && this.field.value === shown(next))
      this.result.append(...proposal.warnings(isTable).map((warning) => make('p', { class: 'warning' }, warning)));
  }

  /** The panel begins with the draft, if there is one. */
  async openPanel() {
    const text = this.checkedJson();
    if (text === undefined || this.isWriting) return;
    if (this.isDirty && (await this.isOutdated({ text, kind: 'table' }))) return;
    if (document.querySelector('dialog')) return; // a double click has opened it
    this.isInPanel = true;
    await openTablePanel(this.collection, this.isDirty ? text : undefined);
  }

  /** @param {string | undefined} text @param {import('./schema_fields.js').SchemaField} [field] */
  openField(text, field) {
    if (text === undefined || this.isWriting) return;
    const dialog = new FieldDialog(text, field, async (json, place) => {
      await this.review(json);
      // Only now, since the result has made the list shorter.
      this.list.querySelector(`[data-key="${CSS.escape(place)}"]`)?.closest('tr')?.scrollIntoView({ block: 'nearest' });
    });
    dialog.open();
    const { window } = dialog;
    this.closing.signal.addEventListener('abort', () => window.close(), { signal: window.closing.signal });
  }

  /** @param {string} json */
  async review(json) {
    this.setDraft(shown(json), this.kind);
    if (this.isDirty) await this.checkFromButton();
  }

  // ---- Drawing ----

  /** After each pause in typing. While the JSON is wrong, the list shows its last fields. */
  look() {
    const schema = this.hasText ? this.field.document() : undefined;
    const text = this.field.value;
    const edit = (/** @type {import('./schema_fields.js').SchemaField} */ field) => {
      const json = this.checkedJson();
      if (text === this.field.value) this.openField(json, field);
    };
    const base = this.base.text ? read(this.base.text) : undefined;
    if (schema) renew(this.list, fieldList(schema, base, this.kind === 'table', this.mayEdit ? edit : undefined));
    this.showState();
    this.showCurl();
    this.theirs.mark();
  }

  showState() {
    const { declared, hasText, mayEdit, isWriting } = this;
    this.tools.hidden = !mayEdit;
    this.showTools();
    this.start.hidden = hasText || !mayEdit;
    this.sides.hidden = !hasText;
    this.kinds.element.hidden = !hasText || !mayEdit;
    this.actions.hidden = !this.isDirty;
    this.again.hidden = this.step !== KEEP;
    this.field.text.readOnly = isWriting || !mayEdit;
    this.kinds.element.disabled = this.nullable.disabled = isWriting;
    // A disabled button would lose the focus.
    for (const one of [this.finish, this.edit, this.add, this.complete, ...this.actions.children])
      set(one, { 'aria-disabled': isWriting });
    if (declared) this.showHeading(declared);
  }

  showTools() {
    const { declared, hasText } = this;
    this.finish.hidden = !declared?.filling;
    this.edit.hidden = !hasText || this.kind !== 'table';
    this.edit.classList.toggle('main', !this.isDirty && this.finish.hidden);
    this.add.hidden = !hasText || this.kind === 'table';
    this.complete.hidden = !hasText || (this.base.kind ?? 'plain') !== 'plain'; // a strict schema knows all fields
    this.menu.element.hidden = !declared?.text;
  }

  /** @param {Declared} declared */
  showHeading({ kind, filling }) {
    let [title, about] = HEADINGS[kind ?? (this.hasText ? 'draft' : 'none')];
    if (filling) {
      title = 'Unfinished table';
      about = `Its backfill was interrupted, or is still running. Until it ends, queries on ${filledFields(filling)} are refused.`;
    }
    this.head.classList.toggle('warning', filling !== undefined);
    say(this.title, title);
    say(this.about, about);
  }

  showCurl() {
    const schema = this.isDirty ? this.field.document() : undefined;
    if (schema) this.curl.show(curl(here().url + this.pathFor(this.step), { method: 'PUT', json: compact(schema) }));
    else this.curl.show(curl(here().url + this.path));
  }

  /** Sets what the main button does next. @param {Step} step @param {Child[]} result */
  offer(step, ...result) {
    this.step = step;
    say(this.send, step.verb);
    fill(this.result, ...result);
    set(this.result, { tabindex: this.result.hasChildNodes() ? 0 : undefined });
    this.showState();
  }

  /** @param {unknown} error @param {Child[]} more */
  showError(error, ...more) {
    if (this.closing.signal.aborted) tell(`The schema of ${this.collection}: ${messageOf(error)}`);
    this.offer(this.step, make('p', { class: 'wrong' }, messageOf(error), leaderLink(error), ...more));
  }

  /** @param {import('./schema_check.js').SchemaCheck} check of the draft */
  lossesOf({ filling = [] }) {
    const { base, field } = this;
    const times = convertedTimes(base.kind === 'table' ? base.text : '', field.value, filling);
    const ended = base.kind === 'table' && this.kind !== 'table' ? lostWithTable(base.text) : [];
    return [...times.map(({ title, text }) => `${title}: ${text}`), ...ended];
  }

  /** @param {import('./schema_check.js').SchemaCheck} check */
  showCheck(check, mayKeep = true) {
    const next = stepAfter(check, mayKeep);
    const hasRemovals = this.list.querySelector('[data-change=removed]') !== null;
    const losses = this.lossesOf(check).map((loss) => make('p', { class: 'warning' }, loss));
    this.offer(next, ...reportOf(check, next, hasRemovals), ...losses);
    if (check.ignored?.some((path) => path.endsWith('/nullable'))) this.nullableLabel.hidden = false;
    this.showCurl();
  }

  // ---- Checking and declaring ----

  /** Names the level that the user has chosen. @param {Step} step */
  pathFor(step) {
    const query = new URLSearchParams(step.query);
    if ([this.kind, this.base.kind].includes('table')) query.set('table', String(this.kind === 'table'));
    // A later plain schema stays plain without a parameter.
    if (this.kind !== 'table' && (this.kind !== 'plain' || this.base.kind !== 'plain'))
      query.set('strict', String(this.kind === 'strict'));
    if (this.nullable.checked) query.set('nullable', 'true');
    return String(query) ? `${this.path}?${query}` : this.path;
  }

  /** @param {Event} click on the main button. The second click of a double click must not take the next step. */
  proceed(click) {
    if (click instanceof MouseEvent && click.detail > 1) return;
    if (this.step === CHECK) this.checkFromButton();
    else this.writing(() => this.declare());
  }

  checkChange() {
    this.changed();
    this.look();
    if (this.isDirty) this.check();
  }

  /** The focus goes to the result and not to its button, so that a second Enter declares nothing. */
  checkFromButton() {
    this.result.focus();
    return this.check();
  }

  async check() {
    const body = this.checkedJson();
    if (body === undefined || this.isWriting) return;
    const signal = this.startReading();
    this.offer(CHECK, make('p', {}, 'Checking the documents…'));
    try {
      const headers = { 'Content-Type': 'application/json' };
      const { text } = await askText(this.pathFor(CHECK), { method: 'PUT', body, headers, signal });
      if (!signal.aborted) this.showCheck(JSON.parse(text));
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof Problem && error.code === 'invalid_schema' && error.body.path !== undefined) {
        this.offer(CHECK, make('p', { class: 'wrong' }, 'The schema has a mistake, which is marked in its JSON.'));
        this.field.showRefusal(error.body.path, error.message);
        if (error.body.path.endsWith('/nullable')) this.nullableLabel.hidden = false;
      } else this.showError(error);
    }
  }

  /** The draft cannot be changed during a write. @param {() => Promise<void>} work */
  async writing(work) {
    if (this.isWriting) return;
    this.reading.abort();
    this.isWriting = true;
    this.showState();
    await work().catch((error) => this.showError(error));
    announceDeclarations();
    this.loadDiagram();
    this.isWriting = false;
    this.showState();
  }

  async declare() {
    const { step, kind, collection } = this;
    const text = this.checkedJson();
    if (text === undefined || (await this.isOutdated({ text, kind }))) return;
    const undo = new Undo(collection);
    const replaces = Boolean(this.declared?.text);
    try {
      await this.put(this.pathFor(step), text, step === FILL, undo.change);
    } catch (error) {
      // An interrupted filling has declared the draft. Only the filling is left to do.
      if (this.declared?.filling && isSame(this.declared, { text, kind })) this.endDraft();
      // A document may have been written since the dry run.
      const hasCheck = error instanceof Problem && error.body.checked !== undefined;
      if (!hasCheck || !this.isDirty || this.closing.signal.aborted) throw error;
      this.showCheck(error.body, step !== KEEP);
      this.result.focus();
      return;
    }
    this.endDraft();
    const filled = step === FILL ? ', and filled its documents' : '';
    const news = `Declared the ${kind === 'table' ? 'table' : 'schema of'} ${collection}${filled}.`;
    if (replaces) undo.tell(news);
    else tell(news);
  }

  /** Shows what a write has left. */
  endDraft() {
    if (drafts.get(this.collection)?.text === this.field.value) drafts.delete(this.collection);
    this.take(this.declared ?? this.base);
    this.title.focus();
  }

  /** Like `coracle schema --fill`, this declares the stored schema again. A draft stays. */
  async finishFilling() {
    const { text, filling } = (this.declared = await declaredOf(this.collection));
    if (filling) {
      await this.put(`${this.path}?${FILL.query}`, text, true);
      tell(`Filled the documents of ${this.collection}.`);
    }
    if (this.isDirty) this.changed();
    else this.take(this.declared);
    this.title.focus();
  }

  /** Declares a schema, and then learns what the cluster has, whatever the outcome.
   * @param {string} path @param {string} json @param {boolean} fills @param {WholeChange} [change] */
  async put(path, json, fills, change) {
    const doing = fills ? 'Backfilling the documents… Keep this page open until that ends.' : 'Declaring the schema…';
    this.offer(this.step, make('p', {}, doing));
    try {
      const { filled } = await (await write('PUT', path, { json, headers: this.condition, change })).json();
      // Only the node's own count shows that a filling has ended.
      if (fills && typeof filled !== 'number') throw new Error('The response does not confirm the backfill.');
    } catch (error) {
      this.declared = await declaredOf(this.collection, { isQuiet: true }).catch(() => this.declared);
      if (!fills || !mayHaveHappened(error)) throw error;
      throw new Error(`The table may be unfinished, so fill it again. ${messageOf(error)}`);
    }
    this.declared = await declaredOf(this.collection);
  }

  openRemoval() {
    if (this.isWriting) return;
    const losses = this.base.kind === 'table' ? lostWithTable(this.base.text) : [];
    new ActionDialog('Remove the schema', 'Remove schema', {
      isDanger: true,
      line: () => curl(here().url + this.path, { method: 'DELETE' }),
      act: async (dialog) => {
        if (await this.isOutdated({ text: '' })) return dialog.close();
        const undo = new Undo(this.collection);
        await write('DELETE', this.path, { headers: this.condition, change: undo.change }).catch((error) => {
          if (!hasCode(error, 'schema_not_found')) throw error; // the response to an earlier try may have been lost
        });
        dialog.close();
        this.declared = { text: '' };
        this.endDraft();
        announceDeclarations();
        return undo.tell(`Removed the schema of ${this.collection}.`);
      },
    }).open(
      make('p', {}, `Without its schema, ${this.collection} takes any document. The documents stay.`),
      ...losses.map((loss) => make('p', { class: 'warning' }, loss)),
    );
  }
}
