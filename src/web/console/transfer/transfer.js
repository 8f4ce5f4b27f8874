// The windows for what concerns a whole collection: import and export.

import { withDialogs } from '../frame/with_dialogs.js';
import { csvQueries } from '../relations/parent_fields.js';
import { curl } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make } from '../shared/dom.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { ask, messageOf, pathOf } from '../shared/request.js';
import { queryText } from '../shared/route.js';
import { hasMatch } from '../shared/search.js';
import { sizeOf } from '../shared/written.js';

export const NDJSON = 'application/x-ndjson';
const CSV = 'text/csv';
const PROGRESS_MS = 500;

/** @param {string} collection */
export const openImport = (collection) => withDialogs(({ ImportDialog }) => new ImportDialog(collection).open());

/** @param {string} name @param {string} text @param {Child} start @param {CurlLine} line @param {Child} [option] */
function formatCard(name, text, start, line, option) {
  const about = make('div', {}, make('h3', {}, name), make('small', {}, text), option);
  return make('div', { class: 'card format' }, about, start, line.element);
}

/** NDJSON has whole documents, so that it can be imported again. CSV is for reading, and follows the table.
 * @param {import('../shared/fields.js').Fields} fields @param {ExportedView} view */
export function openExport(fields, view) {
  const { collection } = fields;
  const { filters, areChosen } = view;
  const window = new Dialog(`Export ${collection}`, 'transfer');
  const state = make('p', { class: 'about', role: 'status' });
  // The default columns come from one page, so they may lack fields of other documents.
  const asShown = make('input', { type: 'checkbox', checked: areChosen, onchange: () => showLines() });
  const wholePath = pathOf(collection) + queryText(filters);
  const queries = csvQueries(fields, view, window.closing.signal);
  const tablePath = async () => pathOf(collection) + queryText((await queries)[asShown.checked ? 'asShown' : 'whole']);
  const [wholeLine, tableLine] = [new CurlLine(), new CurlLine('The CSV export with curl')];
  const showLines = async () => {
    wholeLine.show(curl(here().url + wholePath, { headers: { Accept: NDJSON }, options: ['-o', 'documents.ndjson'] }));
    const url = here().url + (await tablePath());
    tableLine.show(curl(url, { headers: { Accept: CSV }, options: ['-o', 'documents.csv'] }));
  };
  /** @param {string | Promise<string>} path @param {string} type @param {string} name */
  const download = async (path, type, name) => {
    for (const start of starts) start.disabled = true;
    try {
      save(await fetched(await path, type, window.closing.signal, (text) => fill(state, text)), name);
      window.close();
      tell(`Downloading ${name}.`);
    } catch (error) {
      fill(state, messageOf(error));
      for (const start of starts) start.disabled = false;
    }
  };
  const starts = [
    button('Download as NDJSON', () => download(wholePath, NDJSON, `${collection}.ndjson`), { class: 'main' }),
    button('Download as CSV', () => download(tablePath(), CSV, `${collection}.csv`)),
  ];
  const option = make('label', { class: 'check' }, asShown, 'Only the columns of the table');
  const sequence = hasMatch(filters) ? 'the best match first' : 'in the order of their ids';
  showLines();
  window.open(
    make('p', {}, `The file has all documents${filters.length > 0 ? ' that match the filters' : ''}, as of one moment.`),
    formatCard('NDJSON', `Whole documents, one per line, ${sequence}.`, starts[0], wholeLine),
    formatCard('CSV', 'For spreadsheets, sorted like the table.', starts[1], tableLine, option),
    state,
  );
}

/** All of an answer; from the beginning again if its node is lost. The browser keeps a blob outside the page's memory,
 * and a large one on disk. @param {string} path @param {string} type
 * @param {AbortSignal} signal @param {(text: string) => void} say @param {Record<string, string>} [headers]
 * @returns {Promise<Blob>} */
export async function fetched(path, type, signal, say, headers = {}) {
  for (let turn = 1, fieldsSince = 0; ; turn++) {
    const response = await ask(path, { headers: { ...headers, Accept: type }, signal, fieldsSince });
    fieldsSince ||= Number(response.headers.get('Coracle-Revision'));
    let bytes = 0;
    const counter = new TransformStream({
      transform(piece, output) {
        bytes += piece.length;
        output.enqueue(piece);
      },
    });
    const progress = setInterval(() => say(`${sizeOf(bytes)} received.`), PROGRESS_MS);
    try {
      return await new Response(response.body?.pipeThrough(counter), { headers: { 'Content-Type': type } }).blob();
    } catch {
      signal.throwIfAborted();
      if (turn === 3) throw new Error('The download broke off three times, so nothing was saved.');
    } finally {
      clearInterval(progress);
    }
  }
}

/** @param {Blob} blob @param {string} name */
export function save(blob, name) {
  const url = URL.createObjectURL(blob);
  make('a', { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000);
}
