// One document, new or old: changed as JSON or in a form, and compared with the stored version if somebody else has
// changed the same fields.

import { childrenRoute, referencesTo, showChildren } from '../relations/children.js';
import { reloadCounts } from '../shared/collections.js';
import { curl } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { allReferences } from '../shared/declarations.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make, refresh } from '../shared/dom.js';
import { onChange } from '../shared/feed.js';
import { Fields, stepsOf } from '../shared/fields.js';
import { compact, inLines, inLongLines, partAt, pointerTo, read, withField } from '../shared/json.js';
import { JsonField } from '../shared/json_field.js';
import { filterFor, rowOf } from '../shared/list.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { hasCode, leaderLink, messageOf, pathOf, Problem } from '../shared/request.js';
import { may, onRights } from '../shared/rights.js';
import { go } from '../shared/route.js';
import { remove, restore, revision, stored } from '../shared/stored.js';
import { TheirVersion } from '../shared/their_version.js';
import { token } from '../shared/token.js';
import { Undo } from '../shared/undo_line.js';
import { UndoOutlook } from '../shared/undo_outlook.js';
import { withDialogs } from '../frame/with_dialogs.js';
import { formFor, uniqueFields } from './document_form.js';
import { agreeAt, conflictsOf, editsOf, withEdits, withLineBreaks, withTheirs } from './edits.js';
import { Saver } from './saving.js';

const NEW = '{\n  \n}';
const WAITING_MS = 1500; // without a word
const ROUNDING_MS = 2000; // a node tells the time to live in whole seconds
const LARGE_LENGTH = 50000; // the form follows a longer text only after a pause in typing
const LINES_MAX = 10000; // a browser's work for each key grows with the lines of a text area
const CONFLICTS_NAMED_MAX = 5;
/** The errors that are shown at their field. */
const AT_FIELD = new Map([
  ['schema_violated', "Not saved: the document does not fit the collection's schema."],
  ['reference_missing', 'Not saved: a field refers to a document that does not exist.'],
  ['not_unique', 'Not saved: another document has the same value in a unique field.'],
  ['array_in_path', 'Not saved: a unique field has an array.'],
  ['too_many_values', 'Not saved: a unique field has too many values.'],
]);

/** @typedef {import('../shared/declarations.js').Reference} Reference */
/** @typedef {import('./document_form.js').NewChild} NewChild */

/** As it is edited. @param {string} text */
function inField(text) {
  if (text.includes('\n')) return text;
  const document = read(text);
  const usual = inLines(document);
  return usual.split('\n', LINES_MAX).length < LINES_MAX ? usual : inLongLines(document);
}

/** @param {number} ms */
const timeText = (ms) => new Date(ms).toLocaleString('en-GB');

/** Returns the JSON pointers of the fields that a refusal is about. @param {any} body of a problem
 * @returns {string[]} */
function refusedFields({ reference, index, path }) {
  if (reference) return [pointerTo(stepsOf(reference.field))];
  if (index) return index.split(',').map((/** @type {string} */ one) => pointerTo(stepsOf(one)).replace(/\/\*.*/, ''));
  return path === undefined ? [] : [path];
}

/** A bare number would read as a count: "Deleted 30." @param {string} id */
const inNotice = (id) => (/^\d+$/.test(id) ? `document ${id}` : id);

export class Editor {
  /** @param {string} collection @param {string | undefined} id undefined: a new document
   * @param {{copy?: string, child?: NewChild}} start a new document begins as this text, or with this parent */
  constructor(collection, id, { copy, child } = {}) {
    this.collection = collection;
    this.id = id;
    /** What the text in the field was made of. @type {Stored | undefined} */
    this.base = undefined;
    this.opened = NEW;
    /** The fields in which the user has yet to choose between two values. @type {string[][]} */
    this.conflicts = [];
    /** The document in its own bytes. It is saved like this as long as the field has the text `shown`. */
    this.exact = { json: '{}', shown: NEW };
    /** The field that the form has set last, and the document before that.
     * @type {{key: string, json: string} | undefined} */
    this.lastSet = undefined;
    /** @type {import('./document_form.js').DocumentForm | undefined} */
    this.form = undefined;
    /** Is told of an editor that takes this one's place. @type {(next: Editor) => void} */
    this.onOpen = () => {};
    /** From this collection to its parents. @type {Reference[]} */
    this.references = [];
    /** From its children. @type {Reference[]} */
    this.referrers = [];
    this.linking = new AbortController();
    this.saver = new Saver(collection, id);
    this.window = new Dialog(id === undefined ? `New document in ${collection}` : `${collection} / ${id}`, 'editor');
    this.window.mayLeave = () => this.mayLeave();
    this.window.hasUnsaved = () => this.isDirty;
    this.field = new JsonField('The document as JSON', () => this.look());
    this.field.text.addEventListener('input', () => this.followTyping());
    this.isFormBehind = false;
    this.parents = make('ul', { class: 'links', 'aria-label': 'Parents of this document' });
    this.links = make('ul', { class: 'links', 'aria-label': 'Documents that this one names' });
    this.children = make('section', { class: 'children', hidden: true });
    this.about = make('p', { class: 'about', role: 'status' });
    /** Apart from `about`, since a busy document would replace each message there at once. */
    this.news = make('p', { role: 'status' });
    this.theirs = new TheirVersion('The document as it is now', this.field);
    this.curl = new CurlLine();
    this.save = button(id === undefined ? 'Create' : 'Save', () => this.act(() => this.write()), {
      class: 'main',
    });
    this.remove = id !== undefined && button('Delete', () => this.act(() => this.delete()), {
      class: 'danger',
    });
    const duplicate = id !== undefined && button('Duplicate', () => this.act(() => this.duplicate()));
    const cancel = this.window.cancelButton();
    this.actions = make('footer', { class: 'actions' }, this.save, cancel, duplicate, this.remove);
    this.isLoaded = false;
    this.window.open(
      this.about,
      this.news,
      make('div', { class: 'sides' }, this.field.element, this.theirs.element),
      this.parents,
      this.links,
      this.children,
      this.actions,
      this.curl.element,
    );
    this.window.element.addEventListener('keydown', (event) => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey) || this.actions.hidden) return;
      event.preventDefault();
      // Pressing the shortcut twice must not overrule somebody else's write.
      if (['Save', 'Create'].includes(this.save.textContent ?? '')) this.save.click();
      else this.save.focus();
    });
    onChange((change) => this.hear(change), this.window.closing.signal);
    onRights(() => this.showRights(), this.window.closing.signal);
    onRights(() => this.showRelations(), this.window.closing.signal);
    this.referencesLoaded = this.loadReferences();
    this.act(() => this.begin(copy, child));
  }

  /** The document can be edited without them. */
  async loadReferences() {
    const all = await allReferences({ signal: this.window.closing.signal, isQuiet: true }).catch(() => []);
    this.references = all.filter(({ collection }) => collection === this.collection);
    this.referrers = all.filter(({ to }) => to === this.collection);
  }

  /** Draws the parts that depend on the permissions for other collections. */
  showRelations() {
    if (!this.isLoaded) return;
    if (this.references.length > 0) this.form?.show();
    this.showChildren();
    this.look();
  }

  showChildren() {
    const referrers = this.base ? this.referrers : [];
    showChildren(this.children, referrers, this.id ?? '', (one) => this.addChild(one), this.window.closing.signal);
  }

  /** The new document opens over the list of its siblings, where it then appears. @param {Reference} reference */
  addChild(reference) {
    const { id = '', base } = this;
    if (!base || !this.mayLeave()) return;
    const parent = { id, json: partAt(read(base.text), ['id'])?.source ?? JSON.stringify(id) };
    go(childrenRoute(reference, id));
    this.window.close();
    this.onOpen(new Editor(reference.collection, undefined, { child: { field: reference.field, parent } }));
  }

  get idAdvice() {
    if (this.form?.referenceAt(['id'])) return 'Its id is that of its parent.';
    return this.form?.isSerial ? 'It gets the next number as its id.' : 'If you leave out "id", an id is generated.';
  }

  /** Changes that are not saved keep their button, which asks for another token if this one has ended. */
  showRights() {
    this.actions.hidden = !may('write', this.collection) && !this.isDirty;
    this.field.text.readOnly = this.actions.hidden || !this.isLoaded; // what is typed too early would be lost
    if (this.form?.isReadOnly !== this.field.text.readOnly) this.form?.show();
  }

  get isDirty() {
    return this.isLoaded && (this.field.value !== this.opened || Boolean(this.form?.mistyped.size));
  }

  /** Does something, and says what went wrong. @param {() => Promise<void>} work */
  async act(work) {
    if (this.isBusy) return;
    this.isBusy = true;
    const waiting = setTimeout(() => this.say('Still waiting for the cluster to respond.'), WAITING_MS);
    try {
      await work();
    } catch (error) {
      this.say(messageOf(error), leaderLink(error));
    } finally {
      clearTimeout(waiting);
      this.isBusy = false;
    }
  }

  /** @param {Child[]} children */
  say(...children) {
    fill(this.about, ...children);
  }

  /** @param {string} [copy] @param {NewChild} [child] */
  async begin(copy, child) {
    this.showCurl();
    this.showRights();
    const loading = this.id === undefined ? Promise.resolve(undefined) : stored(this.collection, this.id);
    const opened = loading.then((found) => found?.text ?? copy, () => undefined);
    const [seen, form] = await Promise.all([loading, this.loadForm(opened)]);
    const unique = form && !seen && !copy ? await uniqueFields(this).catch(() => []) : [];
    this.form = form;
    if (form) this.field.element.before(form.element);
    this.isLoaded = true;
    if (seen) this.show(seen);
    else if (copy) {
      this.showText(form?.withoutTimestamps(copy) ?? copy);
      this.say('This copy is not saved yet, and has no time to live. ', this.idAdvice);
    } else this.showNew(unique, child);
    this.showRights();
    this.showForm();
    this.firstFocus().focus();
    this.look();
  }

  /** The JSON can be edited without a form. Only the document's request asks for a token, so the other requests are
   * repeated if the user has signed in meanwhile. @param {Promise<string | undefined>} opened the document's text */
  async loadForm(opened) {
    const used = token();
    const [form] = await Promise.all([formFor(this, opened).catch(() => undefined), opened]);
    if (token() === used) return form;
    this.referencesLoaded = this.loadReferences();
    return formFor(this, opened).catch(() => undefined);
  }

  /** With a schema, a new document is typed into the form, which has all its fields. */
  firstFocus() {
    const { form } = this;
    if (form && matchMedia('(width < 48rem)').matches) return form.element; // it is above the JSON
    if (!form || form.origin === 'sample' || this.base) return this.field.text;
    const inputs = Array.from(form.inputs.values(), ({ input }) => input);
    return inputs.find((input) => input.dataset.key !== '/id' || input.ariaRequired === 'true') ?? this.field.text;
  }

  /** @param {string[][]} unique the steps to each field of a unique index @param {NewChild} [child] */
  showNew(unique, child) {
    let template = this.form?.template(unique) ?? '{}';
    if (this.form && child) template = this.form.withParent(template, child);
    if (template === '{}') this.field.value = NEW;
    else this.opened = this.showText(template);
    // The caret waits in the first empty string, or else before the first field.
    const empty = this.opened.indexOf(': ""');
    const caret = empty >= 0 ? empty + ': "'.length : '{\n  '.length;
    this.field.text.setSelectionRange(caret, caret);
    const isGuessed = this.form?.origin === 'sample' && this.form.sample.length > 0;
    const fields = isGuessed && 'These fields come from other documents. ';
    if (this.id === undefined) this.say(fields, this.idAdvice);
    else this.say('This document does not exist. Save creates it.');
  }

  followTyping() {
    if (!this.form || this.field.value.length <= LARGE_LENGTH) return this.showForm();
    this.isFormBehind = true;
    this.form.mistyped.clear();
    this.form.fields.disabled = true; // it must not write its old values into the text
    return undefined;
  }

  /** After the text has changed in another way than by the form. */
  showForm() {
    this.isFormBehind = false;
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
    const { declaredLinks, guessedLinks } = await import('../dialogs.js');
    const [document, { references, form }] = [this.field.read(), this];
    fill(this.parents, ...declaredLinks(document, references.filter((one) => !form?.linked.has(one))));
    refresh(this.links, ...(await guessedLinks(this.collection, document, references, signal)));
  }

  /** The copy takes the changes that are not saved, and this document stays as it is stored. */
  async duplicate() {
    await this.form?.finishSearches();
    const json = this.checkedJson();
    if (json === undefined) return;
    this.window.close();
    this.onOpen(new Editor(this.collection, undefined, { copy: withField(json, ['id'], undefined) }));
  }

  /** @param {Stored} seen @param {string} json that version, perhaps with the user's edits */
  show(seen, json = seen.text) {
    this.base = seen;
    this.conflicts = [];
    this.opened = this.showText(seen.text);
    if (json !== seen.text) this.showText(json);
    this.theirs.hide();
    this.save.textContent = 'Save';
    fill(this.news);
    this.showForm();
    this.showChildren();
    this.look();
    const end = seen.expires ? `, to be deleted at ${timeText(seen.expires)}` : '';
    this.say(`As of ${revision(seen)}${end}.${this.isDirty ? ' Your changes are not saved yet.' : ''}`);
  }

  /** The text to store. What was not edited keeps its bytes, so a document that was on one line stays on one. */
  json() {
    const document = this.field.document();
    const { json, shown } = this.exact;
    if (this.field.value === shown) return json;
    if (document && json.includes('\n')) return withLineBreaks(json, this.field.value);
    const before = read(json);
    return document && withEdits(before, read(compact(document)), before);
  }

  /** Returns the text to store, or goes to the mistake in the JSON or the form. */
  checkedJson() {
    const json = this.json();
    if (json === undefined) this.field.goToMistake();
    else if (this.form?.check() === false) return undefined;
    return json;
  }

  /** After each pause in typing. */
  look() {
    if (this.isFormBehind) this.showForm();
    this.showCurl();
    this.showLinks().catch(() => {}); // the last links stay
    this.theirs.mark();
  }

  showCurl() {
    const json = this.isDirty || (this.isLoaded && this.id === undefined) ? this.json() : undefined;
    const request = json === undefined ? undefined : this.saver.request(this.base, json);
    this.curl.show(curl(here().url + (request?.path ?? pathOf(this.collection, this.id)), request));
  }

  async write() {
    await this.form?.finishSearches();
    const json = this.checkedJson();
    if (json === undefined) return undefined;
    if (this.base && (!this.isDirty || json === this.base.text)) return this.done('Nothing was changed.');
    try {
      if (this.id === undefined) {
        const { headers } = await this.saver.send(this.saver.request(undefined, json));
        const id = decodeURIComponent((headers.get('Location') ?? '').split('/').pop() ?? '');
        reloadCounts();
        return this.done(`Created ${inNotice(id)}.`);
      }
      const clash = await this.saver.save(this.base, json);
      if (clash) return this.compare(clash.theirs, 'Not saved. ');
      return this.done(`Saved ${inNotice(this.id)}.${this.ignored(json)}`);
    } catch (error) {
      if (error instanceof Problem && AT_FIELD.has(error.code)) return this.showViolation(error, json);
      if (!hasCode(error, 'document_exists')) throw error;
      this.say('Not created: another document has this id. Choose a different "id", or leave it out.');
      return void this.markFields(['/id'], 'Another document has this id.', json);
    }
  }

  /** Returns a sentence about edited timestamps, which a table does not take. @param {string} json */
  ignored(json) {
    const { base, form } = this;
    if (!base || !form?.timestamps.length) return '';
    const edits = editsOf(read(base.text), read(json)).filter(({ steps, after }) => after && form.isFixed(steps[0]));
    if (edits.length === 0) return '';
    return ` Your change to ${edits.map(({ steps }) => steps[0]).join(' and ')} was ignored: the table sets that time.`;
  }

  /** @param {Problem} problem @param {string} json the text that the node has rejected */
  showViolation({ body, code, message }, json) {
    this.say(this.markFields(refusedFields(body), message, json) ? AT_FIELD.get(code) : message);
  }

  /** Shows a refusal at its fields, unless the text has changed since. Returns whether it has shown it.
   * @param {string[]} pointers @param {string} message @param {string} json the text that the node has rejected */
  markFields(pointers, message, json) {
    const [first] = pointers;
    if (first === undefined || json !== this.json()) return false;
    this.field.showRefusal(first, message);
    this.form?.showErrors(pointers, message);
    const isTyped = this.field.value !== this.exact.shown;
    if (!isTyped) this.form?.showRefusal(first, message);
    return true;
  }

  /** @param {string} news */
  done(news) {
    tell(news);
    this.window.close();
  }

  /** Moves the user's edits into a newer version. If that has other values in the same fields, it is shown beside them.
   * @param {Stored | undefined} theirs @param {string} outcome of the request that has found it */
  compare(theirs, outcome = '') {
    if (!theirs) return this.showMissing();
    const json = this.isDirty ? this.checkedJson() : theirs.text;
    if (json === undefined) return this.say('Somebody else has changed this document. Correct your mistake first.');
    const [before, mine, now] = [this.base && read(this.base.text), read(json), read(theirs.text)];
    // A second write of somebody else settles no conflict with the first.
    const open = [...this.conflicts.filter((steps) => !agreeAt(mine, now, steps)), ...conflictsOf(before, mine, now)];
    const conflicts = this.isDirty ? [...new Map(open.map((steps) => [pointerTo(steps), steps])).values()] : [];
    this.show(theirs, this.isDirty ? withEdits(before, mine, now) : json);
    if (conflicts.length === 0)
      return outcome ? this.say(outcome, 'Somebody else has changed this document.') : undefined;
    this.conflicts = conflicts;
    this.save.textContent = 'Save mine';
    this.theirs.show(`Theirs, ${revision(theirs)}`, inField(theirs.text));
    const names = conflicts.slice(0, CONFLICTS_NAMED_MAX).map((steps) => steps.join('.') || 'this document');
    if (conflicts.length > names.length) names.push('…');
    const take = button('take theirs', () => this.takeTheirs(theirs), { class: 'link' });
    const text = `Somebody else has also changed ${names.join(', ')}. Save your version, or `;
    return this.say(outcome, text, take, conflicts[0].length > 0 ? '. Your other changes stay either way.' : '.');
  }

  /** Ends the conflicts with the values of the stored version. @param {Stored} theirs */
  takeTheirs(theirs) {
    const json = this.checkedJson();
    if (json !== undefined) this.show(theirs, withTheirs(json, read(theirs.text), this.conflicts));
  }

  /** Says whether the document would expire if it were created again. */
  showMissing() {
    const expires = this.base ? this.base.expires : this.saver.expires;
    const hasExpired = expires !== undefined && expires < Date.now() + ROUNDING_MS;
    this.saver.expires = hasExpired ? undefined : expires;
    this.base = undefined;
    this.conflicts = [];
    this.showChildren();
    this.theirs.hide();
    fill(this.news);
    this.save.textContent = hasExpired ? 'Save as permanent' : 'Save mine';
    this.look();
    this.field.text.focus(); // so that a second Enter does not create it
    const cause = hasExpired ? 'This document has expired' : 'Somebody has deleted this document';
    const end = expires && !hasExpired ? `to be deleted at ${timeText(expires)}` : 'without a time to live';
    this.say(`${cause}. "${this.save.textContent}" creates it again, ${end}.`);
  }

  /** @param {Change} change */
  hear(change) {
    const { id } = this;
    const isThis = change.dropped || (change.id === id && `"${change.revision}"` !== this.base?.etag);
    if (!isThis || this.isBusy || id === undefined || this.news.hasChildNodes()) return;
    const look = async () => this.compare(await stored(this.collection, id));
    const show = button('Show it', () => this.act(look), { class: 'link' });
    fill(this.news, 'This document has changed since you opened it. ', show);
  }

  /** @param {boolean} isForced also deletes a version that the user has not seen, as a busy document needs */
  async delete(isForced = false) {
    const { base, collection } = this;
    if (!base) return this.window.close();
    const { signal } = this.window.closing;
    const referrers = await referencesTo(collection, signal);
    if (referrers) return referrers.length > 0 ? this.deleteParent(base, isForced) : this.deleteNow(base, isForced);
    const { UNCOUNTED, wouldCascade } = await import('../dialogs.js');
    const cascades = await wouldCascade(collection, rowOf(read(base.text), 0), signal);
    if (cascades !== undefined) return cascades ? this.deleteParent(base, isForced) : this.deleteNow(base, isForced);
    const confirm = () => this.act(() => this.deleteNow(base, isForced, true));
    return this.say(UNCOUNTED, ' ', button('Delete it anyway', confirm, { class: 'link' }));
  }

  /** @param {Stored} base @param {boolean} isForced */
  async deleteNow(base, isForced, mayCascade = false) {
    const { id = '', collection } = this;
    const outlook = new UndoOutlook(collection, 'delete');
    await outlook.update({ count: 1 });
    const undo = new Undo(collection, outlook);
    try {
      await remove(collection, id, isForced ? undefined : base, undo.change);
    } catch (error) {
      if (!(error instanceof Problem && error.status === 412)) throw error;
      return this.offerForcedDelete(await stored(collection, id));
    }
    this.window.close();
    reloadCounts();
    const back = () =>
      restore(collection, id, base, outlook.keepsTimestamps).then(
        () => tell(`Restored ${inNotice(id)}.`),
        (error) => tell(error.message),
      );
    // The button could bring back only the version that was shown, and no children.
    return undo.show(`Deleted ${inNotice(id)}.`, { action: isForced || mayCascade ? '' : 'Undo', act: back, mayCascade });
  }

  /** @param {Stored | undefined} theirs the version that has kept the document from being deleted */
  offerForcedDelete(theirs) {
    const force = button('Delete it anyway', () => this.act(() => this.delete(true)), { class: 'link' });
    this.field.text.focus(); // so that a second Enter does not delete it
    this.compare(theirs, 'Not deleted. ');
    if (this.base) this.about.append(' ', force);
  }

  /** A child may come at any moment, and an Undo button would leave it out. So the delete of any possible parent asks
   * first, and shows the command that undoes it. @param {Stored} base @param {boolean} isForced */
  deleteParent(base, isForced) {
    const row = rowOf(read(base.text), Number(base.etag.replace(/\D/g, '')));
    const target = isForced ? { filters: [filterFor([row])] } : { rows: [row] };
    const end = () => this.act(async () => {
      const now = await stored(this.collection, row.id);
      if (!now) this.window.close();
      else if (now.etag === base.etag) this.showChildren();
      else this.offerForcedDelete(now);
    });
    const fields = new Fields(this.collection);
    return withDialogs(({ ChangeDialog }) => new ChangeDialog(fields, 'delete', target, { begin: () => {}, end }));
  }

  mayLeave() {
    return !this.isDirty || this.window.askToDiscard(this.about);
  }
}
