// The window that takes a file into a collection: the file, how it is read, and what became of its documents.

import { documents, load } from '../shared/collections.js';
import { curl, quote } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make } from '../shared/dom.js';
import { Reading } from './import_reading.js';
import { ImportedRows } from './imported_rows.js';
import { Importer } from './importer.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { leaderLink, messageOf, pathOf } from '../shared/request.js';
import { queryText, withValue } from '../shared/route.js';
import { CsvFile } from './csv_file.js';
import { save } from './transfer.js';
import { written } from '../shared/written.js';

const TYPING_MS = 400;
const EXAMPLE = 'For example:\nname,price\nOar,12.50';
/** @type {Record<Existing, string>} */
const EXISTING = {
  fail: 'Reject the new document',
  replace: 'Replace the document',
  merge: 'Merge the new fields into it',
};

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
      onchange: () => this.take(this.file.files?.[0]),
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
    /** The last run, if it has left rows. @type {Importer | undefined} */
    this.unfinished = undefined;
    this.skips = make('input', { type: 'checkbox', checked: true, onchange: () => this.chooseSkipping() });
    this.skipsLabel = make('label', { class: 'check', hidden: true });
    this.state = make('p', { class: 'about', role: 'status' });
    this.bar = make('progress', { 'aria-label': 'Progress', max: 1, hidden: true });
    this.faults = make('ul', { class: 'faults', tabindex: 0, 'aria-label': 'Rejected documents', hidden: true });
    this.start = button('Import', () => this.run(), { class: 'main', disabled: true });
    this.cancel = button('Cancel', () => (this.running ? this.running.abort() : this.window.leave()));
    this.download = button('Download rejected documents', () => this.saveRefused(), { hidden: true });
    this.line = new CurlLine();
    this.name = ''; // of the file
    this.isReady = false; // it is read, and raises no question
    this.reading = new Reading(collection, (isReady) => {
      this.isReady = isReady;
      this.start.disabled = !isReady;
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
    this.window.open(
      source,
      this.bar,
      this.state,
      this.faults,
      this.skipsLabel,
      make('footer', { class: 'actions' }, this.start, this.cancel, this.download),
      this.line.element,
    );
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
    this.start.disabled = true;
    this.timer = setTimeout(() => {
      this.file.value = '';
      this.take(this.text.value.trim() ? new File([this.text.value], '') : undefined);
    }, TYPING_MS);
  }

  /** @param {File | undefined} file */
  async take(file) {
    await this.recalling;
    if (this.running) return;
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
    this.unfinished = undefined;
  }

  showImported() {
    const { length } = this.imported.hashes;
    this.skips.checked = true;
    this.skipsLabel.hidden = length === 0;
    const text = `Skip the ${documents(length)} that you have just imported from this ${this.name ? 'file' : 'text'}`;
    fill(this.skipsLabel, this.skips, text);
    this.showLine();
  }

  /** @param {number} share of the file that was read */
  showShare(share) {
    this.bar.hidden = share === 1 && !this.running;
    this.bar.value = share;
  }

  /** The same for a terminal. */
  showLine() {
    const { source } = this.reading;
    const [existing, { by }] = [this.existing.value, this.reading.options];
    const conversion = withValue(this.reading.conversion(), 'by', by);
    const query = withValue(conversion, 'existing', existing === 'fail' ? '' : existing);
    fill(this.existingLabel, `If ${by ? 'a key' : 'an id'} exists already`);
    const { encoding } = this.reading.options;
    const jsonType = `application/x-ndjson${encoding ? `; charset=${encoding}` : ''}`;
    const [path, type, options] =
      source instanceof CsvFile
        ? [source.path(Object.fromEntries(query)), 'text/csv', ['--data-binary', quote(`@${this.name || 'sheet.csv'}`)]]
        : [pathOf(this.collection) + queryText(query), jsonType, ['-T', 'documents.ndjson']];
    this.line.show(curl(here().url + path, { method: 'POST', headers: { 'Content-Type': type }, options }));
    this.line.element.hidden = this.skips.checked && !this.skipsLabel.hidden; // it would store those rows again
  }

  async run() {
    const { source, declared } = this.reading;
    if (!source) return;
    const running = new AbortController();
    const existing = /** @type {Existing} */ (this.existing.value);
    const [conversion, { by }] = [this.reading.conversion(), this.reading.options];
    if (!this.skips.checked) this.startAfresh();
    const onProgress = (/** @type {Progress} */ progress) => this.report(progress);
    const importer = new Importer(this.collection, existing, conversion, by, this.imported, onProgress);
    if (this.unfinished) importer.continueFrom(this.unfinished);
    this.running = running;
    this.importer = importer;
    this.setRunning(true);
    const { signal: closing } = this.window.closing;
    const error = await importer.take(source, declared, running.signal, closing).catch((thrown) => thrown);
    const why = error ? messageOf(error) : '';
    const wasStopped = running.signal.aborted;
    this.report(importer.progress, `${wasStopped ? 'Stopped.' : why || 'Done.'} `);
    this.tellUndo(importer, !wasStopped && !why);
    this.showImported();
    for (const warning of importer.warnings) this.state.append(make('br'), warning);
    this.state.append(leaderLink(error) ?? '');
    const isFinished = !wasStopped && !why && importer.progress.failed === 0;
    this.start.disabled = isFinished;
    this.unfinished = isFinished ? undefined : importer;
    this.imported.keep(this.collection, isFinished);
    this.running = undefined;
    this.setRunning(false);
    load();
  }

  /** @param {Importer} importer @param {boolean} isComplete it has read the whole file */
  tellUndo({ totals: { created, replaced }, existing, undo }, isComplete) {
    const changed = `${written(created)} new, ${written(replaced)} ${existing === 'merge' ? 'merged' : 'replaced'}`;
    const stored = documents(created + replaced) + (replaced > 0 ? ` (${changed})` : '');
    const text = isComplete ? `Imported ${stored}.` : `The import was stopped after storing ${stored}.`;
    if (created + replaced > 0 || undo.change.isUnsure) undo.show(text);
    else if (this.window.closing.signal.aborted) tell(text);
  }

  /** @param {boolean} isRunning */
  setRunning(isRunning) {
    for (const field of [this.file, this.text, this.existing, this.skips]) field.disabled = isRunning;
    this.reading.element.inert = this.start.hidden = isRunning;
    this.cancel.hidden = this.bar.hidden = !isRunning;
    if (isRunning) this.cancel.focus();
    this.download.hidden = isRunning || !this.importer?.progress.failed;
  }

  /** @param {Progress} progress @param {string} [before] */
  report({ share, read: count, created, replaced, unchanged, skipped, failed, faults }, before = '') {
    const parts = [
      `${written(created)} new`,
      replaced > 0 && `${written(replaced)} ${this.importer?.existing === 'merge' ? 'merged' : 'replaced'}`,
      unchanged > 0 && `${written(unchanged)} unchanged`,
      skipped > 0 && `${written(skipped)} skipped`,
      failed > 0 && `${written(failed)} rejected`,
    ];
    this.bar.value = share;
    fill(this.state, `${before}${documents(count)} read: ${parts.filter(Boolean).join(', ')}.`);
    fill(this.faults, ...faults.map((fault) => make('li', {}, fault)));
    this.faults.hidden = faults.length === 0;
  }

  saveRefused() {
    const ending = this.reading.source instanceof CsvFile ? 'csv' : 'ndjson';
    save(new Blob(this.importer?.refused), `${this.collection}.refused.${ending}`);
  }
}

