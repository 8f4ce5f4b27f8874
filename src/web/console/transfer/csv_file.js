// The documents of a CSV file. A node reads the file in a dry run, which stores nothing. The console then imports
// them like any others, so it can skip rows that are stored already, and collect the rejected ones.

import { ask, pathOf } from '../shared/request.js';
import { asksForEncoding, encodingOf, encodingQuestion } from './encodings.js';

const BYTES_MAX = 16 << 20; // the node's limit
const ALL_ROWS = BYTES_MAX;
const TRIES = 3;
const LINES_OFFERED = 12;
const DOCUMENT = ',"document":';

/** A row in the node's response. The document stays text, so that numbers keep their digits. @param {string} line
 * @returns {Item} */
function itemOf(line) {
  const at = line.indexOf(DOCUMENT);
  const { line: number, cells, refused } = JSON.parse(`${line.slice(0, at)}}`);
  return { text: line.slice(at + DOCUMENT.length, -1), number, source: cells, refused };
}

/** Adds the browser's time zone to the choices of a question for one. @param {Choice[]} choices */
function offerOwnZone(choices) {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  if (choices[0]?.parameter !== 'timezone' || timeZone === 'UTC') return;
  choices.unshift({ label: `the times are in ${timeZone}`, parameter: 'timezone', value: timeZone });
}

export class CsvFile {
  /** @param {Blob} file @param {string} collection */
  constructor(file, collection) {
    this.file = file;
    this.collection = collection;
    this.format = 'csv';
    this.unit = 'Line';
    /** @type {ReadingOptions} */
    this.options = {};
    /** What the node has found out. @type {CsvReport} */
    this.report = {};
    /** Without answers to these, only some rows are refused. @type {Question[]} */
    this.optionalQuestions = [];
    /** @type {Item[]} */
    this.items = [];
  }

  /** The request that imports the file. @param {Record<string, string>} [more] parameters */
  path(more = {}) {
    const query = new URLSearchParams(more);
    for (const [name, value] of Object.entries(this.options)) if (value !== undefined) query.set(name, value);
    return pathOf(this.collection) + (query.size > 0 ? `?${query}` : '');
  }

  /** The whole response, asked for again if it breaks off. @param {number} rows @param {AbortSignal} signal */
  async dryRun(rows, signal) {
    const request = { method: 'POST', headers: { 'Content-Type': 'text/csv' }, body: this.file, signal };
    for (let turn = 1; ; turn++) {
      const response = await ask(this.path({ dry_run: 'true', rows: String(rows) }), request);
      try {
        return await response.blob();
      } catch (error) {
        if (signal.aborted || turn === TRIES) throw error;
      }
    }
  }

  /** @param {ReadingOptions} options @param {number} count @param {AbortSignal} signal */
  async open(options, count, signal) {
    this.options = options;
    if (this.file.size > BYTES_MAX)
      throw new Error(`The console imports CSV files up to ${BYTES_MAX >> 20} MiB. Use “coracle import” instead.`);
    // A browser reports a file that has changed like a lost node, unless the file is read here first.
    this.file = new Blob([await this.file.arrayBuffer()]);
    const [first, ...lines] = (await (await this.dryRun(count, signal)).text()).trimEnd().split('\n');
    /** @type {{table: CsvReport, questions: Question[], optional_questions?: Question[]}} */
    const { table: report, questions, optional_questions: optional = [] } = JSON.parse(first);
    const asksForLine = (/** @type {Choice} */ { parameter, value }) => parameter === 'header' && !value;
    const asking = questions.filter(({ choices }) => choices.some(asksForLine));
    for (const question of asking) question.choices = question.choices.filter((choice) => !asksForLine(choice));
    asking[0]?.choices.push(...(await this.linesBelow(report)));
    for (const { choices } of [...questions, ...optional]) offerOwnZone(choices);
    signal.throwIfAborted();
    this.report = report;
    this.optionalQuestions = optional;
    this.items = lines.map(itemOf);
    // The node's own advice is about a header of the request.
    return questions.map((one) => (asksForEncoding(one) ? encodingQuestion(`Line ${one.line}`, options.encoding) : one));
  }

  /** The lines that could have the names of the columns. @param {CsvReport} report @returns {Promise<Choice[]>} */
  async linesBelow({ header = 0 }) {
    const decoder = new TextDecoder(await encodingOf(this.file, this.options.encoding));
    const lines = decoder.decode(await this.file.slice(0, 1 << 16).arrayBuffer()).split(/\r\n?|\n/);
    return lines
      .map((text, i) => ({ text: text.slice(0, 50), value: String(i + 1) }))
      .filter(({ text }, i) => i >= header && /[\p{L}\d]/u.test(text))
      .slice(0, LINES_OFFERED)
      .map(({ text, value }) => ({ label: `Use line ${value} as header: ${text}`, parameter: 'header', value }));
  }

  /** @param {AbortSignal} signal @param {(share: number) => void} onProgress
   * @returns {AsyncGenerator<Item[], void>} */
  async *documents(signal, onProgress) {
    const reader = (await this.dryRun(ALL_ROWS, signal)).stream().pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    let count = 0;
    for (let piece; !(piece = await reader.read()).done; ) {
      const lines = (rest + piece.value).split('\n');
      rest = lines.pop() ?? '';
      // Another writer may have stored something since the preview that the file does not fit.
      const [question] = lines[0]?.startsWith('{"table":') ? JSON.parse(lines[0]).questions : [];
      if (question) throw new Error(question.detail);
      const items = lines.filter((line) => line.startsWith('{"line":')).map(itemOf);
      count += items.length;
      onProgress(count / (this.report.rows || 1));
      yield items;
    }
  }

  /** @param {Item} item */
  documentOf({ text }) {
    return text;
  }

  /** A row for a file with those that were refused. @param {string} cells @param {string} why */
  refusal(cells, why) {
    const reason = this.report.escapes === 'backslash' ? why.replaceAll('\\', '\\\\') : why;
    return `"${reason.replaceAll('"', '""')}"${cells}\n`;
  }

  /** Its first line, with the mark by which spreadsheets know UTF-8. */
  refusalHead() {
    return `\ufeff${this.report.cells}`;
  }
}
