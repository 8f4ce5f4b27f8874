// The dialog that changes or deletes the chosen rows, or all documents that match. It shows their count first. Its
// filters are fixed when it opens, so the count, the curl line and the request always have the same ones. It keeps the
// ids that it has counted, and changes no other document.
// A delete also says what references take with it.

import { Naming } from '../relations/names.js';
import { countOf, documents, reloadCounts } from '../shared/collections.js';
import { CurlLine } from '../shared/curl_line.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make, say, set } from '../shared/dom.js';
import { count } from '../shared/list.js';
import { tell } from '../shared/notices.js';
import { hasCode, leaderLink, mayHaveHappened, messageOf, Problem } from '../shared/request.js';
import { hasJoin } from '../shared/search.js';
import { Undo } from '../shared/undo_line.js';
import { UndoOutlook } from '../shared/undo_outlook.js';
import { written } from '../shared/written.js';
import { curlByFilter, curlForRows, FilterRequests, matchingIds, takesFilters, Transactions } from './bulk_writes.js';
import { DeleteEffects } from './delete_effects.js';
import { PatchForm } from './patch_form.js';

const NAMED_MAX = 8; // ids in a sentence
const LOST_FIELD = ['invalid_field', 'schema_replaced']; // no repetition helps after these
const START_AGAIN = 'Close this dialog, and check the list before you change the rest.';

/** @param {string[]} ids */
const named = (ids) =>
  ids.slice(0, NAMED_MAX).join(', ') + (ids.length > NAMED_MAX ? ` and ${written(ids.length - NAMED_MAX)} more` : '');

/** If the error is that of the node's trial, this says for which documents the patch fails, and why.
 * @param {unknown} error */
function throwFailures(error) {
  if (!(error instanceof Problem) || !error.body.failures) return;
  const { failed, failures } = error.body;
  const reasons = failures.map((/** @type {any} */ { id, detail }) => `The document ${id}: ${detail}`);
  if (failed > reasons.length) reasons.push(`And ${written(failed - reasons.length)} more.`);
  const heading = `Nothing was changed, because the change does not fit ${documents(failed)}.`;
  throw new Error([heading, ...reasons].join('\n'));
}

export class ChangeDialog {
  /**
   * @param {import('../shared/fields.js').Fields} fields
   * @param {'change' | 'delete'} action
   * @param {Target} target
   * @param {{begin: () => void, end: (skipped: string[], rest: Row[]) => void}} [listener] is told of the first
   *   write, and later that the dialog has closed, with the chosen rows that were left out or not reached
   */
  constructor(fields, action, target, listener) {
    this.collection = fields.collection;
    this.target = target;
    this.listener = listener;
    this.form = action === 'change' ? new PatchForm(fields) : undefined;
    this.verb = this.form ? 'Change' : 'Delete';
    this.done = this.form ? 'changed' : 'deleted';
    this.outlook = new UndoOutlook(this.collection, this.form ? 'patch' : 'delete');
    /** The count that the user sees. */
    this.count = target.rows?.length;
    /** The ids of the matches in that count, as JSON. @type {string[]} */
    this.ids = [];
    /** A change by filter takes the target's filters. */
    this.takesFilters = false;
    /** The number of matches beyond that count. */
    this.excess = 0;
    this.undo = new Undo(this.collection, this.outlook);
    /** @type {FilterRequests | undefined} */
    this.requests = undefined;
    /** @type {Transactions | undefined} */
    this.transactions = undefined;
    this.hasRecounted = this.hasBegun = this.isInterrupted = this.isBusy = this.shallStop = false;

    this.window = new Dialog(`${this.verb} documents in ${this.collection}`, 'change');
    this.window.mayLeave = () => !this.isBusy;
    this.window.hasUnsaved = () => this.isBusy;
    const { signal } = this.window.closing;
    this.effects = new DeleteEffects(this.collection, this.window, () => this.show());
    this.hasRecountedEffects = false;
    this.scope = make('p', { role: 'status' });
    this.state = make('p', { class: 'about', role: 'status' });
    this.submit = make('button', { class: this.form ? 'main' : 'danger' });
    this.stop = button('Stop', () => (this.shallStop = true), { hidden: true });
    this.cancel = this.window.cancelButton();
    this.line = new CurlLine();
    const chips = (target.clauses ?? []).map((clause) => make('li', {}, make('span', {}, clause)));
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      this.act(() => this.confirm());
    };
    const footer = make('footer', { class: 'actions' }, this.submit, this.stop, this.cancel);
    this.window.open(
      this.scope,
      chips.length > 0 && make('ul', { class: 'chips', 'aria-label': 'The filters' }, ...chips),
      this.effects.element,
      this.outlook.element,
      make('form', { onsubmit, oninput: () => this.preview() }, this.form?.element, this.state, footer),
      this.line.element,
    );
    // A browser can close a busy dialog by force. The work then stops, and act() reports it.
    signal.addEventListener('abort', () => (this.isBusy ? (this.shallStop = true) : this.end()));
    this.preview();
    /** Resolves when the first count is shown. */
    this.counting = target.filters ? this.recount() : Promise.resolve();
    this.counting.then(() => this.countEffects(), (error) => say(this.state, messageOf(error)));
  }

  /** The API takes no change without a filter. @returns {Pairs} */
  get filters() {
    return this.target.filters?.length ? this.target.filters : [['id:exists', 'true']];
  }

  /** @returns {Edit} @throws {Error} if the form is incomplete */
  edit() {
    const { mayCascade, mayTakeOwnRows, isInParts } = this.effects;
    return this.form?.read() ?? { isRepeatable: true, words: '', mayCascade, mayTakeOwnRows, isInParts };
  }

  /** Whether requests by filter make the change, and not a series of transactions. */
  isByFilter() {
    return this.fitsOneRequest() && this.edit().isRepeatable;
  }

  /** A delete in parts takes no `$has`. */
  fitsOneRequest() {
    return this.takesFilters && !(hasJoin(this.filters) && this.effects.isInParts);
  }

  get asking() {
    return { signal: this.window.closing.signal, fieldsSince: this.target.fieldsSince };
  }

  async recount() {
    const ids = await matchingIds(this.collection, this.filters, this.asking);
    this.takesFilters = await takesFilters(this.collection, this.filters, ids, !this.form);
    this.ids = ids;
    this.count = this.ids.length;
    this.requests = undefined;
    this.show();
  }

  /** Returns whether the user has agreed to the count. If not, it shows the current one.
   * @param {number | undefined} seen the count at the click */
  async agreesToCount(seen) {
    await this.counting.catch(() => {}); // it must not replace the ids later
    const { total } = await count(this.collection, this.filters, this.asking);
    // The count of a busy collection never stands still, so the dialog asks only once.
    if (seen && total > 0 && (total === seen || this.hasRecounted)) {
      this.excess = Math.max(0, total - seen);
      return true;
    }
    await this.recount();
    this.hasRecounted ||= seen !== undefined;
    const now = this.count ?? 0;
    if (now === 0) say(this.state, 'No document matches.');
    else if (seen === undefined) say(this.state, 'Check the count, and confirm.');
    else say(this.state, `The count has changed from ${written(seen)} to ${written(now)}. Confirm again.`);
    return false;
  }

  async countEffects() {
    if (this.form) return;
    const rows = this.target.rows && (this.transactions?.queue ?? this.target.rows);
    await this.effects.update(rows, this.filters, rows?.length ?? this.count ?? 0);
  }

  /** Counts again what goes with a delete, and returns whether the user has agreed to that. */
  async agreesToEffects() {
    const { effects } = this;
    const seen = effects.shown;
    await this.countEffects();
    if (!effects.allowsDelete) {
      say(this.state, effects.error ? '' : 'Choose "Delete in parts" first.');
      return false;
    }
    // Busy children never stand still either.
    if (effects.shown === seen || (seen !== '' && (this.hasRecountedEffects || this.isInterrupted))) return true;
    this.hasRecountedEffects = true;
    say(this.state, 'The count of other documents has changed. Check it, and confirm again.');
    return false;
  }

  /** Says what the form would do. */
  preview() {
    this.transactions = this.requests = undefined;
    this.show();
    try {
      say(this.state, this.edit().words);
    } catch (error) {
      say(this.state, messageOf(error));
    }
  }

  /** @throws {Error} if the form is incomplete */
  updateOutlook() {
    if (!this.count || this.hasBegun) return;
    const total = this.count + this.effects.count;
    this.outlook.update({ count: total, isBatch: !this.isByFilter(), patch: this.edit().json });
  }

  /** A parent is known by its name elsewhere, so its delete shows that too. @param {Row[]} rows */
  labelsOf(rows) {
    if (!this.effects.mayCascade) return rows.map(({ id }) => id);
    const naming = new Naming(this.collection, rows);
    return rows.map((row) => naming.named(row)).map(({ id, name }) => (name ? `${name} (${id})` : id));
  }

  show() {
    const { collection, count: n, target } = this;
    const number = make('b', {}, documents(n ?? 0));
    if (target.rows) fill(this.scope, number, ` chosen: ${named(this.labelsOf(target.rows))}`);
    else if (n === undefined) fill(this.scope, 'Counting the documents…');
    else if (n > 0 && n === countOf(collection)) fill(this.scope, number, ': the whole collection');
    else fill(this.scope, number, n === 1 ? ' matches:' : ' match:');
    say(this.submit, this.isInterrupted ? 'Continue' : `${this.verb} ${n === undefined ? 'documents' : documents(n)}`);
    // A disabled button would lose the focus.
    set(this.submit, { 'aria-disabled': this.isBusy || !n || this.effects.isBlocked });
    this.cancel.hidden = this.isBusy || this.isInterrupted; // it would take no write back
    if (this.form) this.form.element.disabled = this.isInterrupted;
    this.showLine();
  }

  showLine() {
    const { collection, count: n, target } = this;
    const isClaim = n === 1 && hasJoin(this.filters); // limit=1 makes a claim, which takes no $has
    let line = '';
    try {
      this.updateOutlook();
      if (target.rows) line = curlForRows(collection, target.rows, this.edit());
      else if (n && this.fitsOneRequest() && !isClaim) line = curlByFilter(collection, this.filters, n, this.edit());
    } catch {
      // The form is incomplete, which preview() says.
    }
    // Running an increment's line after an interruption would count twice.
    this.line.element.hidden = line === '' || (this.isInterrupted && this.transactions !== undefined);
    this.line.show(line);
  }

  /** @param {() => Promise<void>} work */
  async act(work) {
    if (this.isBusy) return;
    this.isBusy = true;
    this.show();
    await work().catch((error) => fill(this.state, messageOf(error), leaderLink(error)));
    if (this.form) this.form.element.inert = false;
    this.isBusy = false;
    if (this.window.closing.signal.aborted) this.end();
    else this.show();
  }

  async confirm() {
    const seen = this.count; // a count that arrives after the click is not confirmed
    if (!this.form && !(await this.agreesToEffects())) return undefined;
    const edit = this.edit();
    this.submit.focus();
    if (this.form) this.form.element.inert = true;
    await this.outlook.ready;
    const isSettled = this.transactions || this.isInterrupted || this.target.rows;
    if (!isSettled && !(await this.agreesToCount(seen))) return undefined;
    return this.isByFilter() ? this.runByFilter(edit) : this.runTransactions(edit);
  }

  begin() {
    if (!this.hasBegun) this.listener?.begin();
    this.hasBegun = true;
  }

  /** @param {Edit} edit */
  async runByFilter(edit) {
    const { collection, filters, ids, undo, target: { fieldsSince } } = this;
    const isContinued = this.isInterrupted;
    this.begin();
    const job = (this.requests ??= new FilterRequests(collection, { filters, fieldsSince }, ids, undo.change));
    const before = job.changed;
    try {
      while (!job.isDone) {
        say(this.state, `Waiting until ${documents(ids.length - job.sent)} are ${this.done}…`);
        this.window.closing.signal.throwIfAborted();
        await job.step(edit);
      }
    } catch (error) {
      return this.explainFailure(error, job, edit);
    }
    // A cascade may take a match along, and a removal skips documents that lack the field.
    const mayLeaveOut = isContinued || this.effects.mayCascade || edit.needs;
    const lost = mayLeaveOut ? 0 : ids.length - job.changed;
    this.outcome = `${this.verb}d ${documents(job.changed - before)}${isContinued ? ' after the interruption' : ''}.`;
    if (lost > 0) this.outcome += ` Of the ${written(ids.length)} counted, ${written(lost)} no longer matched.`;
    return this.window.close();
  }

  /** @param {unknown} error of a request by filter @param {FilterRequests} job @param {Edit} edit */
  async explainFailure(error, job, edit) {
    const problem = error instanceof Problem ? error : new Problem(0, '');
    const { changed = 0, id, problem: cause } = problem.body;
    const isUnknown = mayHaveHappened(problem);
    if (job.changed === 0) throwFailures(problem);
    const reason = (id === undefined ? '' : `The document ${id}: `) + (cause?.detail ?? messageOf(problem));
    job.changed += changed;
    // A delete in parts may have deleted only children so far.
    const hasWritten = job.changed > 0 || (edit.isInParts && this.undo.hasChanged);
    if (!isUnknown && !hasWritten) throw id === undefined ? problem : new Error(`Nothing was changed. ${reason}`);
    this.isInterrupted = true;
    this.outcome = `The request was interrupted. Some documents may be ${this.done}.`;
    const news = isUnknown ? 'The request was interrupted, because a node was lost.' : reason;
    say(this.state, `${news} Some documents may be ${this.done}.`);
    say(this.state, `${news} ${await this.adviceAfter(problem, job, edit)}`);
  }

  /** Says how far an interrupted change has come, and what to do next.
   * @param {Problem} problem @param {FilterRequests} job @param {Edit} edit */
  async adviceAfter(problem, { changed, ids }, { json, pending }) {
    const atLeast = `${this.verb}d at least ${written(changed)} of ${documents(ids.length)}.`;
    if (LOST_FIELD.includes(problem.body.problem?.code ?? problem.code)) return `${atLeast} ${START_AGAIN}`;
    const advice = mayHaveHappened(problem) ? 'It is safe to continue.' : 'Correct that, and continue.';
    if (json && !pending) return `${atLeast} ${advice}`;

    const filters = pending ? [...this.filters, pending] : this.filters;
    const matches = await matchingIds(this.collection, filters, this.asking).catch(() => undefined);
    if (!matches) return `The cluster cannot count the rest yet. ${advice}`;
    const waiting = new Set(matches);
    const rest = ids.filter((id) => waiting.has(id)).length;
    const progress = `${written(ids.length - rest)} of ${documents(ids.length)} are ${this.done}`;
    return `${progress}, and ${written(rest)} remain. ${advice}`;
  }

  /** @param {Edit} edit */
  async runTransactions(edit) {
    this.begin();
    const { collection, target, ids, undo } = this;
    const job = (this.transactions ??= new Transactions(collection, target, ids, edit, undo.change));
    job.edit = edit; // the user may have allowed parts since an interruption
    const progress = () => `${this.verb}d ${written(job.changed)} of ${documents(job.total)}.`;
    /** @type {unknown} */
    let error;
    this.shallStop = this.stop.hidden = false;
    while (!job.isDone && !this.shallStop && !error) {
      say(this.state, progress());
      await job.step().catch((thrown) => (error = thrown));
    }
    this.stop.hidden = true;
    this.submit.focus();
    this.isInterrupted ||= job.changed > 0 || job.isUnsure;
    const sentences = [
      job.changed === job.total ? `${this.verb}d ${documents(job.changed)}.` : progress(),
      job.isUnsure && 'One more transaction may have taken effect.',
      job.conflicts.length > 0 && `Left out, because they have changed meanwhile: ${named(job.conflicts)}.`,
      job.isHalted && 'The other chosen rows stay too, since a cascade might take those along. Check them all again.',
      job.rejected.length > 0 && `Left out, because the change does not fit: ${named(job.rejected)}.`,
    ];
    this.outcome = sentences.filter(Boolean).join(' ');
    if (job.isDone && !error) return this.window.close();
    throwFailures(error);
    const hint = this.target.rows ? '' : 'Only this dialog can continue without changing a document twice.';
    const hasLostField = LOST_FIELD.some((code) => hasCode(error, code));
    const news = `${error ? messageOf(error) : 'Stopped.'} ${this.outcome} ${hasLostField ? START_AGAIN : hint}`;
    return fill(this.state, news, leaderLink(error));
  }

  end() {
    if (!this.hasBegun) return;
    const more = this.excess > 0 ? ` ${written(this.excess)} more had begun to match.` : '';
    const hasWritten = this.isInterrupted || Boolean(this.requests?.changed);
    if (hasWritten) this.undo.show(this.outcome + more, { mayCascade: this.effects.mayCascade });
    else if (this.outcome) tell(this.outcome + more);
    reloadCounts();
    this.tellListener();
  }

  tellListener() {
    const { target } = this;
    const job = target.rows && this.transactions;
    // Rows that may be changed already do not stay chosen, so that nobody changes them twice.
    if (job?.isUnsure) this.listener?.end([], []);
    else this.listener?.end(job ? [...job.conflicts, ...job.rejected] : [], job?.queue ?? target.rows ?? []);
  }
}
