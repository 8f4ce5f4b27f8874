// One document, new or old: changed as JSON or in a form, saved on condition that nobody else has changed it, and
// compared if somebody has.

import { curl } from './curl.js';
import { CurlLine } from './curl_line.js';
import { Dialog } from './dialog.js';
import { button, fill, make, refresh } from './dom.js';
import { onChange } from './feed.js';
import { compact, inLines, read, withField } from './json.js';
import { JsonField } from './json_field.js';
import { differences } from './lines.js';
import { count } from './list.js';
import { here } from './nodes.js';
import { tell } from './notices.js';
import { messageOf, newKey, pathOf, Problem, write } from './request.js';
import { may, onRights } from './rights.js';
import { lifetime, remove, restore, revision, stored, unchanged } from './stored.js';
import { tellUndo } from './undo_line.js';

const NEW = '{\n  \n}';
const WAITING_MS = 1500; // without a word
/** The cluster remembers these refusals by their key, and would repeat them after their cause has gone. */
const REMEMBERED = ['document_exists', 'precondition_failed', 'not_unique', 'too_many_values', 'schema_violated'];

/** As it is edited. @param {string} text */
const inField = (text) => (text.includes('\n') ? text : inLines(read(text)));

/** Whether another write came first. @param {unknown} error */
const isClash = (error) => error instanceof Problem && error.status === 412;

export class Editor {
  /** @param {string} collection @param {string | undefined} id undefined: a new document
   * @param {string} [copy] the text with which a new document begins */
  constructor(collection, id, copy) {
    this.collection = collection;
    this.id = id;
    /** What the text in the field was made of. @type {Stored | undefined} */
    this.base = undefined;
    this.opened = NEW;
    /** The document in its own bytes. It is saved like this as long as the field has the text `shown`. */
    this.exact = { json: '{}', shown: NEW };
    /** The field that the form has set last, and the document before that.
     * @type {{key: string, json: string} | undefined} */
    this.lastSet = undefined;
    /** @type {import('./document_form.js').DocumentForm | undefined} */
    this.form = undefined;
    /** @type {(copy: Editor) => void} */
    this.onDuplicate = () => {};
    this.linking = new AbortController();
    this.sent = { json: '', etag: '', key: '' };
    this.window = new Dialog(id ?? 'New document', 'editor');
    this.window.mayLeave = () => this.mayLeave();
    this.window.hasUnsaved = () => this.isLoaded && this.isDirty;
    this.field = new JsonField('The document as JSON', () => this.look());
    this.field.text.addEventListener('input', () => this.showForm());
    this.links = make('ul', { class: 'links', 'aria-label': 'Documents that this one names' });
    this.about = make('p', { class: 'about', role: 'status' });
    this.theirs = make('div', {
      class: 'theirs',
      role: 'region',
      tabindex: 0,
      'aria-label': 'The document as it is now',
      hidden: true,
    });
    this.curl = new CurlLine();
    this.save = button(id === undefined ? 'Create' : 'Save', () => this.act(() => this.write()), {
      class: 'main',
    });
    this.remove = id !== undefined && button('Delete', () => this.act(() => this.delete()));
    const duplicate = id !== undefined && button('Duplicate', () => this.act(async () => this.duplicate()));
    this.actions = make('footer', { class: 'actions' }, this.save, duplicate, this.remove);
    this.isLoaded = false;
    this.window.open(
      this.about,
      make('div', { class: 'sides' }, this.field.element, this.theirs),
      this.links,
      this.actions,
      this.curl.element,
    );
    this.window.element.addEventListener('keydown', (event) => {
      if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !this.actions.hidden) this.save.click();
    });
    onChange((change) => this.hear(change), this.window.closing.signal);
    onRights(() => this.showRights(), this.window.closing.signal);
    this.act(() => this.begin(copy));
  }

  /** Changes that are not saved keep their button, which asks for another token if this one has ended. */
  showRights() {
    this.actions.hidden = !may('write', this.collection) && !(this.isLoaded && this.isDirty);
    this.field.text.readOnly = this.actions.hidden || !this.isLoaded; // what is typed too early would be lost
    if (this.form?.isReadOnly !== this.field.text.readOnly) this.form?.show();
  }

  get isDirty() {
    return this.field.value !== this.opened || Boolean(this.form?.mistyped.size);
  }

  /** Does something, and says what went wrong. @param {() => Promise<void>} work */
  async act(work) {
    if (this.isBusy) return;
    this.isBusy = true;
    const waiting = setTimeout(() => this.say('Still waiting for the cluster to respond.'), WAITING_MS);
    try {
      await work();
    } catch (error) {
      this.say(messageOf(error));
    } finally {
      clearTimeout(waiting);
      this.isBusy = false;
    }
  }

  /** @param {Child[]} children */
  say(...children) {
    fill(this.about, ...children);
  }

  /** @param {string} [copy] */
  async begin(copy) {
    this.showRights();
    const seen = this.id === undefined ? undefined : await stored(this.collection, this.id);
    this.isLoaded = true;
    if (seen) this.show(seen);
    else if (copy) {
      this.showText(copy);
      this.say('This copy is not saved yet, and has no time to live. If you leave out "id", an id is generated.');
    } else {
      this.field.value = NEW;
      this.field.text.setSelectionRange(4, 4);
      this.say(
        this.id === undefined
          ? 'If you leave out "id", an id is generated.'
          : 'This document does not exist. Save creates it.',
      );
    }
    this.showRights();
    this.field.text.focus();
    this.look();
    this.addForm().catch(() => {}); // there is no schema, or the node that served the console is down
  }

  async addForm() {
    const form = await (await import('./dialogs.js')).formFor(this);
    if (!form) return;
    const isUntouched = this.field.value === this.exact.shown;
    if (!this.base && this.field.value === NEW) this.opened = this.showText(form.template());
    form.show();
    this.form = form;
    this.field.element.before(form.element);
    if (isUntouched && matchMedia('(width < 48rem)').matches) form.element.focus(); // it is above the JSON
  }

  /** After the text has changed in another way than by the form. */
  showForm() {
    this.lastSet = undefined;
    this.form?.mistyped.clear();
    this.form?.show();
  }

  /** Returns the text as the field shows it. @param {string} json */
  showText(json) {
    this.field.value = inField(json);
    this.field.text.setSelectionRange(0, 0);
    this.exact = { json, shown: this.field.value };
    return this.field.value;
  }

  /** For the form. Each key that is typed into one input starts from the same document, so a field that was empty for a
   * moment keeps its place. @param {string[]} steps @param {string | undefined} value */
  setField(steps, value) {
    const key = JSON.stringify(steps);
    const { scrollTop } = this.field.text;
    if (this.lastSet?.key !== key) this.lastSet = { key, json: this.json() ?? '' };
    this.showText(withField(this.lastSet.json, steps, value));
    this.field.text.scrollTop = scrollTop;
    this.field.afterPause();
  }

  async showLinks() {
    this.linking.abort();
    this.linking = new AbortController();
    const signal = AbortSignal.any([this.linking.signal, this.window.closing.signal]);
    const { linksOf } = await import('./dialogs.js');
    refresh(this.links, ...(await linksOf(this.collection, read(this.field.value), signal)));
  }

  /** The copy takes the changes that are not saved, and this document stays as it is stored. */
  duplicate() {
    const json = this.checkedJson();
    if (json === undefined) return;
    this.window.close();
    this.onDuplicate(new Editor(this.collection, undefined, withField(json, ['id'], undefined)));
  }

  /** @param {Stored} seen */
  show(seen) {
    this.base = seen;
    this.opened = this.showText(seen.text);
    this.theirs.hidden = true;
    this.showForm();
    this.look();
    const end = seen.expires ? `, to be deleted at ${new Date(seen.expires).toLocaleString('en-GB')}` : '';
    this.say(`As of ${revision(seen)}${end}.`);
  }

  /** The text to store. JSON that was typed goes on one line, unless the document was in lines before. */
  json() {
    const document = this.field.document();
    if (this.field.value === this.exact.shown) return this.exact.json;
    return document && (this.base?.text.includes('\n') ? this.field.value : compact(document));
  }

  /** Returns the text to store, or goes to the mistake in the JSON or the form. */
  checkedJson() {
    const json = this.json();
    if (json === undefined) this.field.goToMistake();
    else if (this.form?.check() === false) return undefined;
    return json;
  }

  /** Where it is written. */
  path() {
    return pathOf(this.collection, this.id) + lifetime(this.base);
  }

  /** After each pause in typing. */
  look() {
    this.showCurl();
    this.showLinks().catch(() => {}); // the last links stay
    if (!this.theirs.hidden) this.markDifferences();
  }

  showCurl() {
    const isNew = this.id === undefined;
    const url = here().url + this.path();
    const json = this.isDirty ? this.json() : undefined;
    const headers = isNew ? {} : unchanged(this.base);
    this.curl.show(
      json === undefined ? curl(url) : curl(url, { method: isNew ? 'POST' : 'PUT', json, headers }),
    );
  }

  async write() {
    const json = this.checkedJson();
    if (json === undefined) return undefined;
    if (this.base && !this.isDirty) return this.done('Nothing was changed.');
    const etag = this.base?.etag ?? '';
    // Whoever presses Save again after an answer was lost means the same write.
    if (this.sent.json !== json || this.sent.etag !== etag) this.sent = { json, etag, key: newKey() };
    const isNew = this.id === undefined;
    const headers = isNew ? {} : unchanged(this.base);
    try {
      const { key } = this.sent;
      const response = await write(isNew ? 'POST' : 'PUT', this.path(), { json, headers, key });
      const name = decodeURIComponent((response.headers.get('Location') ?? '').split('/').pop() ?? '');
      this.done(isNew ? `Created ${name}.` : `Saved ${this.id}.`);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      await this.handleRefusal(error, json);
    }
  }

  /** @param {Problem} problem @param {string} json the text that was sent */
  async handleRefusal(problem, json) {
    if (REMEMBERED.includes(problem.code)) this.sent.json = '';
    if (problem.code === 'schema_violated') return this.showViolation(problem, json);
    if (problem.code === 'document_exists')
      return this.say('Not created: another document has this id. Choose a different "id", or leave it out.');
    if (this.id === undefined || !isClash(problem)) throw problem;
    return this.compare(await stored(this.collection, this.id));
  }

  /** @param {Problem} problem @param {string} json the text that the schema has rejected */
  showViolation({ body, message }, json) {
    if (body.path === undefined || json !== this.json()) return this.say(message);
    this.say("Not saved: the document does not fit the collection's schema.");
    this.field.showRefusal(body.path, message);
    const isTyped = this.field.value !== this.exact.shown;
    return isTyped ? this.form?.showError(body.path, message) : this.form?.showRefusal(body.path, message);
  }

  /** @param {string} news */
  done(news) {
    tell(news);
    this.window.close();
  }

  /** Shows what somebody else has made of the document, beside what stands in the field.
   * @param {Stored | undefined} theirs */
  compare(theirs) {
    this.base = theirs;
    this.theirs.hidden = theirs === undefined;
    this.save.textContent = 'Save mine';
    this.look();
    if (!theirs) return this.say('Somebody has deleted this document. "Save mine" creates it again.');
    this.theirs.scrollIntoView({ block: 'nearest' }); // on a phone it is below the form
    const take = button('take theirs', () => this.show(theirs), { class: 'link' });
    const text =
      'Somebody else has changed this document. Merge their changes into your version and save it, or ';
    return this.say(text, take, '.');
  }

  markDifferences() {
    if (!this.base) return;
    const lines = inField(this.base.text).split('\n');
    const [mine, theirs] = differences(this.field.value.split('\n'), lines);
    if (this.field.isRight) this.field.mark(mine, 'other');
    const title = make('h3', {}, `Theirs, ${revision(this.base)}`);
    fill(
      this.theirs,
      title,
      ...lines.map((line, n) => make('div', { class: theirs.includes(n) && 'other' }, line || ' ')),
    );
  }

  /** @param {Change} change */
  hear(change) {
    const isThis = change.dropped || (change.id === this.id && `"${change.revision}"` !== this.base?.etag);
    if (!isThis || this.isBusy || this.id === undefined) return;
    const id = this.id;
    const look = async () => {
      const now = await stored(this.collection, id);
      if (now && !this.isDirty) this.show(now);
      else this.compare(now);
    };
    this.say(
      'This document has just been changed by somebody else. ',
      button('Show it', () => this.act(look), { class: 'link' }),
    );
  }

  async delete() {
    const { id = '', base, collection } = this;
    if (!base) return this.window.close();
    // The document's own revision may be older than the history.
    const before = (await count(collection, [], {})).revision;
    try {
      await remove(collection, id, base);
    } catch (error) {
      if (!isClash(error)) throw error;
      return this.compare(await stored(collection, id));
    }
    this.window.close();
    const back = () =>
      restore(collection, id, base).then(
        () => tell(`Restored ${id}.`),
        (error) => tell(error.message),
      );
    return tellUndo(`Deleted ${id}.`, { collection, id, before, onlyMissing: true }, 'Undo', back);
  }

  mayLeave() {
    return !this.isDirty || this.window.askToDiscard(this.about);
  }
}
