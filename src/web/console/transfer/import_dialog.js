// The window that takes a file into a collection: the file, how it is read, and what became of its documents.

import { documents, load } from '../shared/collections.js';
import { curl, quote } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make } from '../shared/dom.js';
import { Reading } from './import_reading.js';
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
    this.state = make('p', { class: 'about', role: 'status' });
    this.bar = make('progress', { 'aria-label': 'Progress', max: 1, hidden: true });
    this.faults = make('ul', { class: 'faults', tabindex: 0, 'aria-label': 'Rejected documents', hidden: true });
    this.start = button('Import', () => this.run(), { class: 'main', disabled: true });
    this.cancel = button('Cancel', () => (this.running ? this.running.abort() : this.window.leave()));
    this.download = button('Download rejected documents', () => this.saveRefused(), { hidden: true });
    this.line = new CurlLine();
    this.name = ''; // of the file
    this.reading = new Reading(collection, (isReady) => {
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
      make('footer', { class: 'actions' }, this.start, this.cancel, this.download),
      this.line.element,
    );
  }

  chooseExisting() {
    this.reading.setMerging(this.existing.value === 'merge');
    this.showLine();
  }

  type() {
    clearTimeout(this.timer);
    this.start.disabled = true;
    this.timer = setTimeout(() => {
      this.file.value = '';
      this.take(this.text.value.trim() ? new File([this.text.value], '') : undefined);
    }, TYPING_MS);
  }

  /** @param {File | undefined} file */
  take(file) {
    if (this.running) return;
    this.name = file?.name ?? '';
    this.text.placeholder = file ? '' : EXAMPLE; // it could be taken for the file's content
    this.faults.hidden = this.download.hidden = true;
    fill(this.state);
    this.reading.take(file);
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
  }

  async run() {
    const { source, declared } = this.reading;
    if (!source) return;
    const running = new AbortController();
    const existing = /** @type {Existing} */ (this.existing.value);
    const [conversion, { by }] = [this.reading.conversion(), this.reading.options];
    const importer = new Importer(this.collection, existing, conversion, by, (progress) => this.report(progress));
    this.running = running;
    this.importer = importer;
    this.setRunning(true);
    const { signal: closing } = this.window.closing;
    const error = await importer.take(source, declared, running.signal, closing).catch((thrown) => thrown);
    const why = error ? messageOf(error) : '';
    const { created, replaced, failed } = importer.progress;
    const wasStopped = running.signal.aborted;
    if (closing.aborted) tell(`The import was stopped after storing ${documents(created + replaced)}.`);
    else this.report(importer.progress, `${wasStopped ? 'Stopped.' : why || 'Done.'} `);
    for (const warning of importer.warnings) this.state.append(make('br'), warning);
    this.state.append(leaderLink(error) ?? '');
    this.start.disabled = !wasStopped && !why && failed === 0; // twice would be one time too many
    this.running = undefined;
    this.setRunning(false);
    load();
  }

  /** @param {boolean} isRunning */
  setRunning(isRunning) {
    for (const field of [this.file, this.text, this.existing]) field.disabled = isRunning;
    this.reading.element.inert = this.start.hidden = isRunning;
    this.cancel.hidden = this.bar.hidden = !isRunning;
    if (isRunning) this.cancel.focus();
    this.download.hidden = isRunning || !this.importer?.progress.failed;
  }

  /** @param {Progress} progress @param {string} [before] */
  report({ share, read: count, created, replaced, unchanged, failed, faults }, before = '') {
    const parts = [
      `${written(created)} new`,
      replaced > 0 && `${written(replaced)} ${this.importer?.existing === 'merge' ? 'merged' : 'replaced'}`,
      unchanged > 0 && `${written(unchanged)} unchanged`,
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

