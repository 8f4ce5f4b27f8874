// The window that takes a file into a collection: the file, how it is read, and what became of its documents.

import { documents, reloadCounts } from '../shared/collections.js';
import { curl, quote } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make, say } from '../shared/dom.js';
import { Reading } from './import_reading.js';
import { ImportedRows } from './imported_rows.js';
import { Importer } from './importer.js';
import { askList } from '../shared/list.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { leaderLink, messageOf, pathOf } from '../shared/request.js';
import { queryText, withValue } from '../shared/route.js';
import { CsvFile } from './csv_file.js';
import { save } from './transfer.js';
import { onForget } from '../shared/token.js';
import { written } from '../shared/written.js';

const TYPING_MS = 400;
const EXAMPLE = 'For example:\nname,price\nOar,12.50';
/** @type {Record<Existing, string>} */
const EXISTING = {
  fail: 'Reject the new document',
  replace: 'Replace the document',
  merge: 'Merge the new fields into it',
};

const INTERRUPTED =
  'Some documents may be stored. “Continue” stores the rest, and none twice. After an undo, start over instead.';

/** By collection: the import that can be continued, also in a later dialog. @type {Map<string, Importer>} */
const interrupted = new Map();
onForget(() => interrupted.clear());

export class ImportDialog {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.window = new Dialog(`Import into ${collection}`, 'transfer import');
    this.window.hasUnsaved = () => this.running !== undefined;
    this.file = make('input', {
      type: 'file',
      accept: '.csv,.tsv,.tab,.txt,.json,.ndjson,.jsonl,text/csv,text/plain',
      'aria-label': 'File',
      onchange: () => this.takeChosen(),
      oncancel: () => this.takeChosen(), // Chromium sends this if the same path is chosen again
    });
    this.text = make('textarea', {
      ...{ rows: 3, spellcheck: 'false', 'aria-label': 'Documents' },
      placeholder: EXAMPLE,
      oninput: () => this.type(),
    });
    const ways = Object.entries(EXISTING).map(([value, text]) => make('option', { value }, text));
    this.existing = make('select', { onchange: () => this.chooseExisting() }, ...ways);
    this.existingLabel = make('span');
    /** What is stored of the file already. */
    this.imported = new ImportedRows('');
    this.recalling = ImportedRows.recall(collection).then((rows) => (this.imported = rows ?? this.imported));
    this.skips = make('input', { type: 'checkbox', checked: true, onchange: () => this.chooseSkipping() });
    this.skipsLabel = make('label', { class: 'check', hidden: true });
    this.state = make('p', { class: 'about', role: 'status' });
    this.bar = make('progress', { 'aria-label': 'Progress', max: 1, hidden: true });
    this.faults = make('ul', { class: 'faults', tabindex: 0, 'aria-label': 'Rejected documents', hidden: true });
    this.start = button('Import', () => this.run(), { class: 'main', disabled: true });
    this.dryRun = button('Dry run', () => this.foretell(), { disabled: true });
    this.resume = button('Continue', () => this.run(), { class: 'main', hidden: true });
    this.restart = button('Start over', () => this.abandon(), { hidden: true });
    this.cancel = button('Cancel', () => (this.running ? this.running.abort() : this.window.leave()));
    this.download = button('Download rejected documents', () => this.saveRefused(), { hidden: true });
    this.line = new CurlLine();
    this.name = ''; // of the file
    /** The last one from the file input. @type {File | undefined} */
    this.chosen = undefined;
    this.isReady = false; // it is read, and raises no question
    this.reading = new Reading(collection, (isReady) => {
      this.isReady = isReady;
      this.start.disabled = this.dryRun.disabled = !isReady;
      this.showLine();
    }, (share) => this.showShare(share)); // prettier-ignore
    /** @type {AbortController | undefined} */
    this.running = undefined;
    /** @type {Importer | undefined} */
    this.importer = undefined;
  }

  open() {
    const { element, closing } = this.window;
    element.addEventListener('dragover', (event) => event.preventDefault());
    element.addEventListener('drop', (event) => {
      const file = event.dataTransfer?.files[0];
      if (!file) return; // text goes into the field
      event.preventDefault();
      this.take(file);
    });
    closing.signal.addEventListener('abort', () => {
      this.running?.abort();
      this.reading.take(undefined);
    });
    this.showLine();
    const source = make(
      'div',
      { class: 'source' },
      make('p', {}, 'Choose a CSV or JSON file, or drop it here.'),
      this.file,
      make('label', {}, 'Or paste CSV or JSON here', this.text),
      this.reading.element,
      make('label', {}, this.existingLabel, this.existing),
    );
    const buttons = [this.start, this.dryRun, this.resume, this.restart, this.cancel, this.download];
    this.window.open(
      source,
      this.bar,
      this.state,
      this.faults,
      this.skipsLabel,
      make('footer', { class: 'actions' }, ...buttons),
      this.line.element,
    );
    if (!interrupted.has(this.collection)) return;
    fill(this.state, `An import was interrupted. ${INTERRUPTED}`);
    this.showButtons();
  }

  /** A finished import can be repeated only without skipping. */
  chooseSkipping() {
    if (!this.skips.checked && this.isReady) this.start.disabled = false;
    this.showLine();
  }

  chooseExisting() {
    this.reading.setExisting(/** @type {Existing} */ (this.existing.value));
    this.showLine();
  }

  type() {
    clearTimeout(this.timer);
    this.isReady = false;
    this.start.disabled = this.dryRun.disabled = true;
    this.timer = setTimeout(() => {
      this.file.value = '';
      this.take(this.text.value.trim() ? new File([this.text.value], '') : undefined);
    }, TYPING_MS);
  }

  /** A picker that the user has closed leaves the same object. */
  takeChosen() {
    const file = this.file.files?.[0];
    if (file !== this.chosen) this.take((this.chosen = file));
  }

  /** @param {File | undefined} file */
  async take(file) {
    await this.recalling;
    if (this.running || interrupted.has(this.collection)) return;
    // The same name, or pasted text again, is most likely a correction.
    this.name = file?.name ?? this.imported.name;
    if (this.name !== this.imported.name) this.startAfresh();
    this.showImported();
    this.text.placeholder = file ? '' : EXAMPLE; // it could be taken for the file's content
    this.faults.hidden = this.download.hidden = true;
    fill(this.state);
    this.reading.take(file);
  }

  startAfresh() {
    this.imported = new ImportedRows(this.name);
  }

  showImported() {
    const { count } = this.imported;
    this.skips.checked = true;
    this.skipsLabel.hidden = count === 0;
    const text = `Skip the ${documents(count)} that you have just imported from this ${this.name ? 'file' : 'text'}`;
    fill(this.skipsLabel, this.skips, text);
    this.showLine();
  }

  /** @param {number} share of the file that was read */
  showShare(share) {
    this.bar.hidden = share === 1 && !this.running;
    this.bar.value = share;
  }

  /** The parameters of the import that the user has chosen. */
  get query() {
    const { value: existing } = this.existing;
    const conversion = withValue(this.reading.conversion(), 'by', this.reading.options.by);
    return withValue(conversion, 'existing', existing === 'fail' ? '' : existing);
  }

  /** The same for a terminal. */
  showLine() {
    const { query, reading: { source } } = this;
    const { by, encoding } = this.reading.options;
    fill(this.existingLabel, `If ${by ? 'a key' : 'an id'} exists already`);
    const jsonType = `application/x-ndjson${encoding ? `; charset=${encoding}` : ''}`;
    const [path, type, options] =
      source instanceof CsvFile
        ? [source.path(Object.fromEntries(query)), 'text/csv', ['--data-binary', quote(`@${this.name || 'sheet.csv'}`)]]
        : [pathOf(this.collection) + queryText(query), jsonType, ['-T', 'documents.ndjson']];
    this.line.show(curl(here().url + path, { method: 'POST', headers: { 'Content-Type': type }, options }));
    const wouldStoreTwice = interrupted.has(this.collection) || (this.skips.checked && !this.skipsLabel.hidden);
    this.line.element.hidden = wouldStoreTwice;
  }

  /** @param {ImportedRows} imported */
  newImporter(imported) {
    const { source, declared } = this.reading;
    return new Importer(this.collection, /** @type {Source} */ (source), this.query, declared, imported);
  }

  /** Asks before rows without an id or a key join other documents, unless it has recognised the file's stored rows.
   * @param {Importer} importer @param {AbortSignal} signal aborts if the user cancels */
  async confirmNewRows({ newRows, counts }, signal) {
    if (newRows.length === 0 || counts.skipped > 0) return;
    /** @type {Pairs} */
    const query = [['limit', '1'], ['fields', 'id'], ['count', 'false']];
    const { text } = await askList(this.collection, query, { signal, isQuiet: true });
    if (JSON.parse(text).length === 0) return;

    const newCount = Object.keys(newRows).length; // the array has gaps for the rows with an id or a key
    const question =
      `The collection already has documents, and this would add ${documents(newCount)} without an id. ` +
      'If you have imported this file before, its rows will be there twice. ';
    signal.throwIfAborted();
    await new Promise((resolve, reject) => {
      signal.addEventListener('abort', reject);
      fill(this.state, question, button('Add with new ids', resolve));
    });
    fill(this.state);
    this.cancel.focus();
  }

  /** Reads the file, unless that is done, and sends it. Shows the outcome, and returns whether the summary has come.
   * @param {Importer} importer @param {'store' | 'foretell'} action @param {string} done begins the counts */
  async send(importer, action, done) {
    const { signal } = (this.running = new AbortController());
    const showing = (/** @type {string} */ verb) => (/** @type {number} */ share) => {
      this.bar.value = share;
      say(this.state, `${verb} ${documents(importer.counts.read)}…`);
    };
    this.importer = importer;
    this.faults.hidden = true;
    fill(this.state);
    this.showButtons();
    try {
      if (!importer.isInterrupted) await importer.read(signal, showing('Read'));
      if (!importer.isInterrupted && action === 'store') await this.confirmNewRows(importer, signal);
      await importer[action](signal, showing('Sending'));
      this.report(importer, done);
      return true;
    } catch (error) {
      const why = signal.aborted ? 'Stopped.' : messageOf(error);
      fill(this.state, `${why} ${importer.isInterrupted ? INTERRUPTED : 'Nothing was stored.'}`, leaderLink(error));
      return false;
    } finally {
      if (importer.isInterrupted) interrupted.set(this.collection, importer);
      else interrupted.delete(this.collection);
      this.running = undefined;
      this.showButtons();
    }
  }

  /** The user may have undone a run at a terminal, and its rows must then not be skipped. */
  async forgetUndoneRows() {
    this.start.disabled = this.dryRun.disabled = true; // a second click would begin a second run
    const wasSkipping = this.skips.checked;
    if (await this.imported.forgetUndone(this.collection)) this.showImported();
    this.skips.checked = wasSkipping;
    this.start.disabled = this.dryRun.disabled = !this.isReady;
  }

  async foretell() {
    await this.forgetUndoneRows();
    const imported = this.skips.checked ? this.imported : new ImportedRows(this.name);
    return this.send(this.newImporter(imported), 'foretell', 'Dry run, so nothing was stored.');
  }

  async run() {
    let importer = interrupted.get(this.collection);
    if (!importer) {
      await this.forgetUndoneRows();
      if (!this.skips.checked) this.startAfresh();
      importer = this.newImporter(this.imported);
    }
    const isComplete = await this.send(importer, 'store', 'Done.');

    const isFinished = isComplete && importer.counts.failed === 0;
    this.tellUndo(importer, isComplete);
    this.imported = importer.imported;
    this.imported.keep(this.collection, isFinished);
    this.showImported();
    this.start.disabled = isFinished || !this.isReady;
    reloadCounts();
  }

  /** Forgets the interrupted import. What it has stored stays. */
  abandon() {
    interrupted.delete(this.collection);
    fill(this.state);
    this.showButtons();
    this.showLine();
    this.file.focus();
  }

  /** Each run is a change of its own, since the user may have undone an earlier one.
   * @param {Importer} importer @param {boolean} isComplete */
  tellUndo({ counts: { created, replaced }, merges, undo }, isComplete) {
    const changed = `${written(created)} new, ${written(replaced)} ${merges ? 'merged' : 'replaced'}`;
    const stored = documents(created + replaced) + (replaced > 0 ? ` (${changed})` : '');
    const text = isComplete ? `Imported ${stored}.` : 'The import was stopped.';
    if (created + replaced > 0 || (undo.change.isUnsure && !isComplete)) undo.show(text);
    else if (this.window.closing.signal.aborted) tell(text);
  }

  showButtons() {
    const isRunning = this.running !== undefined;
    const isFixed = isRunning || interrupted.has(this.collection);
    for (const field of [this.file, this.text, this.existing, this.skips]) field.disabled = isFixed;
    this.reading.element.inert = this.start.hidden = this.dryRun.hidden = isFixed;
    this.resume.hidden = this.restart.hidden = isRunning || !isFixed;
    this.cancel.hidden = this.bar.hidden = !isRunning;
    if (isRunning) this.cancel.focus();
    this.download.hidden = isFixed || !this.importer?.faults.length;
  }

  /** @param {Importer} importer @param {string} before */
  report({ counts, merges, unknownFailures: unknown, faults, warnings }, before) {
    const { read: count, created, replaced, unchanged, skipped, failed } = counts;
    const parts = [
      `${written(created)} new`,
      replaced > 0 && `${written(replaced)} ${merges ? 'merged' : 'replaced'}`,
      unchanged > 0 && `${written(unchanged)} unchanged`,
      skipped > 0 && `${written(skipped)} skipped`,
      failed > 0 && `${written(failed)} rejected`,
    ];
    fill(this.state, `${before} ${documents(count)} read: ${parts.filter(Boolean).join(', ')}.`);
    const loss = `The import was interrupted, so ${written(unknown)} of the rejected rows are unknown.`;
    for (const warning of unknown > 0 ? [loss, ...warnings] : warnings) this.state.append(make('br'), warning);
    fill(this.faults, ...faults.map((fault) => make('li', {}, fault)));
    this.faults.hidden = faults.length === 0;
  }

  saveRefused() {
    const { refused, source } = /** @type {Importer} */ (this.importer);
    save(refused.blob, `${this.collection}.refused.${source instanceof CsvFile ? 'csv' : 'ndjson'}`);
  }
}
