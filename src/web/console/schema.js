// The schema of a collection. A changed one is declared only after a dry run has shown how the documents fit it.

import { ActionDialog } from './action_dialog.js';
import { curl } from './curl.js';
import { CurlLine } from './curl_line.js';
import { Dialog } from './dialog.js';
import { button, fill, make, say, set } from './dom.js';
import { compact, inLines, read } from './json.js';
import { JsonField } from './json_field.js';
import { here } from './nodes.js';
import { tell } from './notices.js';
import { askText, hasCode, messageOf, pathOf, Problem, write } from './request.js';
import { may } from './rights.js';
import { hashOf } from './route.js';
import { TheirVersion } from './their_version.js';
import { counted, written } from './written.js';

const EMPTY_SCHEMA = '{\n  "type": "object",\n  "properties": {},\n  "required": []\n}';
const STRICT = 'Strict: refuse unknown fields, also in queries, and compare times as times';
const CHECK = 'Check the documents';

export class SchemaDialog {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.path = `${pathOf(collection)}/schema/current`;
    this.opened = '';
    /** The stored schema that the user has seen last; '' for none. */
    this.seen = '';
    this.isBusy = false;
    /** The query with which the button sends the schema. */
    this.query = '?dry_run=true';
    this.window = new Dialog(`Schema of ${collection}`, 'editor');
    this.window.mayLeave = () => this.mayLeave();
    this.window.hasUnsaved = () => this.field.value !== this.opened;
    this.about = make('p', { class: 'about', role: 'status' });
    this.field = new JsonField('The schema as JSON', () => this.look(), read);
    this.theirs = new TheirVersion('The schema as it is now', this.field);
    this.field.text.readOnly = true;
    this.field.text.addEventListener('input', () => this.offer(CHECK, '?dry_run=true'));
    this.nullable = make('input', { type: 'checkbox', onchange: () => this.checkAgain() });
    this.nullableLabel = make('label', { hidden: true }, this.nullable, ' Allow null where the schema says "nullable"');
    /** Whether the stored schema is strict. Older nodes refuse that parameter, so it is sent only where it matters. */
    this.wasStrict = false;
    this.strict = make('input', { type: 'checkbox', onchange: () => this.checkAgain() });
    this.strictLabel = make('label', { hidden: true }, this.strict, ` ${STRICT}`);
    this.result = make('div', { class: 'faults', role: 'status' });
    this.send = button(CHECK, () => this.act(() => this.put()), { class: 'main' });
    this.remove = button('Remove', () => this.openRemoval(), { hidden: true });
    this.actions = make('footer', { class: 'actions', hidden: true }, this.send, this.remove);
    this.curl = new CurlLine();
    const sides = make('div', { class: 'sides' }, this.field.element, this.theirs.element);
    const options = [this.strictLabel, this.nullableLabel];
    this.window.open(this.about, sides, this.result, ...options, this.actions, this.curl.element);
    this.showCurl();
    this.act(() => this.load());
  }

  /** @param {() => Promise<void>} work */
  async act(work) {
    if (this.isBusy) return;
    this.isBusy = this.strict.disabled = this.nullable.disabled = true;
    set(this.send, { 'aria-disabled': true });
    await work().catch((error) => {
      // Only an older node has no such route.
      const text = hasCode(error, 'not_found') ? 'Schemas need Coracle 0.3. Upgrade all nodes.' : messageOf(error);
      if (this.window.closing.signal.aborted) tell(text);
      fill(this.result, make('p', { class: 'wrong' }, text));
    });
    set(this.send, { 'aria-disabled': undefined });
    this.isBusy = this.strict.disabled = this.nullable.disabled = false;
  }

  /** Returns the stored schema in lines; '' if there is none. */
  async current() {
    const found = await askText(this.path).catch((error) => {
      if (!hasCode(error, 'schema_not_found')) throw error;
    });
    return found ? inLines(read(found.text)) : '';
  }

  /** Shows the stored schema if somebody else has changed it. A node takes no condition for a schema, so this comes
   * right before each write. @param {string} wanted what the write would leave, as an earlier try may have done */
  async isOutdated(wanted) {
    const now = await this.current();
    if (now === this.seen || now === wanted) return false;
    this.seen = now;
    this.remove.hidden = !now;
    const take = button('take theirs', () => this.act(() => this.load()), { class: 'link' });
    const text = `Somebody else has ${now ? 'changed' : 'removed'} the schema, so nothing was written. `;
    fill(this.about, text, 'Merge their changes into your version, or ', take, '.');
    this.offer(CHECK, '?dry_run=true');
    this.theirs.show('Theirs', now || 'No schema');
    return true;
  }

  async load() {
    const { collection, field } = this;
    const found = (this.seen = await this.current());
    /** @type {{collection: string, strict?: boolean}[]} */
    const all = found ? JSON.parse((await askText('/v1/schemas')).text) : [];
    this.strict.checked = this.wasStrict = all.some((one) => one.collection === collection && one.strict);
    const mayWrite = may('write', collection);
    this.opened = field.value = found || EMPTY_SCHEMA;
    this.theirs.hide();
    this.offer(CHECK, '?dry_run=true');
    field.element.hidden = !found && !mayWrite;
    field.text.readOnly = this.strictLabel.hidden = this.actions.hidden = !mayWrite;
    this.remove.hidden = !found;
    field.text.setSelectionRange(0, 0);
    field.text.focus();
    if (this.wasStrict) return say(this.about, 'Every write and every query must fit this strict JSON Schema.');
    if (found) return say(this.about, 'Every write must fit this JSON Schema.');
    const proposal = ['To start from its documents, run ', make('code', {}, `coracle schema ${collection} --propose`)];
    return fill(this.about, 'This collection has no schema. ', ...(mayWrite ? proposal : []));
  }

  /** Sets what the button does next. @param {string} verb @param {string} query @param {Child[]} result */
  offer(verb, query, ...result) {
    this.query = query;
    say(this.send, verb);
    fill(this.result, ...result);
  }

  fullQuery() {
    const query = new URLSearchParams(this.query);
    if (this.strict.checked || this.wasStrict) query.set('strict', `${this.strict.checked}`);
    if (this.nullable.checked) query.set('nullable', 'true');
    return `${query}` && `?${query}`;
  }

  json() {
    const schema = this.field.document();
    return schema && compact(schema);
  }

  look() {
    this.showCurl();
    this.theirs.mark();
  }

  showCurl() {
    const isUnchanged = this.field.value === this.opened && this.strict.checked === this.wasStrict;
    const json = isUnchanged ? undefined : this.json();
    const url = here().url + this.path;
    this.curl.show(json === undefined ? curl(url) : curl(url + this.fullQuery(), { method: 'PUT', json }));
  }

  async put() {
    const [json, text, query, fullQuery] = [this.json(), this.field.value, this.query, this.fullQuery()];
    if (json === undefined) return this.field.goToMistake();
    fill(this.result, 'Checking the documents…');
    if (query !== '?dry_run=true' && (await this.isOutdated(inLines(read(json))))) return undefined;
    try {
      const check = await (await write('PUT', this.path + fullQuery, { json })).json();
      if (query !== '?dry_run=true') return this.end(`Declared the schema of ${this.collection}.`);
      if (text === this.field.value) this.showCheck(check);
    } catch (error) {
      if (!(error instanceof Problem) || text !== this.field.value || this.window.closing.signal.aborted) throw error;
      // A document may have been written since the dry run.
      if (error.code === 'documents_violate_schema') return this.showCheck(error.body);
      if (error.code !== 'invalid_schema' || error.body.path === undefined) throw error;
      fill(this.result);
      this.field.showRefusal(error.body.path, error.message);
    }
    return undefined;
  }

  /** @param {{checked: number, violations: number, documents: {id: string, detail: string}[],
   *    ignored?: string[], warnings?: string[]}} check */
  showCheck({ checked, violations, documents, ignored = [], warnings = [] }) {
    const { collection } = this;
    const all = counted(checked, 'document');
    // Another window keeps the schema that is being edited. With an opener it inherits the token.
    const link = (/** @type {string} */ id) =>
      make('a', { href: hashOf({ collection, id, query: [] }), target: '_blank', rel: 'opener' }, id);
    if (violations === 0) this.offer('Declare it', '', `It fits the ${all}. It is not declared yet.`);
    else {
      const advice = this.strict.checked
        ? 'You can declare it anyway if their names, types and times fit. The other rules then apply to the next write.'
        : 'If you declare it anyway, they stay, and each must fit when it is next written.';
      const list = make('ul', {}, ...documents.map(({ id, detail }) => make('li', {}, link(id), ` ${detail}`)));
      const again = button('Check again', () => this.checkAgain(), { class: 'link' });
      const summary = make('p', { class: 'wrong' }, `It rejects ${written(violations)} of ${all}. ${advice} `, again);
      this.offer('Declare it anyway', '?existing=keep', summary, list);
    }
    this.result.prepend(...warnings.map((warning) => make('p', { class: 'warning' }, warning)));
    if (ignored.some((path) => path.endsWith('/nullable'))) this.nullableLabel.hidden = false;
    this.showCurl();
  }

  checkAgain() {
    this.offer(CHECK, '?dry_run=true');
    this.send.focus();
    this.send.click();
  }

  openRemoval() {
    new ActionDialog('Remove the schema', 'Remove it', {
      isDanger: true,
      line: () => curl(here().url + this.path, { method: 'DELETE' }),
      act: async (dialog) => {
        if (await this.isOutdated('')) return dialog.close();
        await write('DELETE', this.path).catch((error) => {
          if (!hasCode(error, 'schema_not_found')) throw error; // the response to an earlier try may have been lost
        });
        dialog.close();
        return this.end(`Removed the schema of ${this.collection}.`);
      },
    }).open(make('p', {}, `Without its schema, ${this.collection} takes any document.`));
  }

  /** @param {string} news */
  end(news) {
    this.window.close();
    tell(news);
  }

  mayLeave() {
    return this.field.value === this.opened || this.window.askToDiscard(this.about);
  }
}
