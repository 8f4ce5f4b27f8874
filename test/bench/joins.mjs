// Loads the databases of joins_rows.mjs into both servers, compares their answers, and measures their processor time.
// joins.py describes the method.

import { setTimeout } from 'node:timers/promises';
import { DATABASES } from './joins_rows.mjs';
import { Statement } from './joins_sql.mjs';
import { backend, geometricMean, processorMs, sql, waitUntilIdle } from './postgres_calls.mjs';
import { db, exitIfNone, isChosen, printRow, printTitles, settings } from './postgres_servers.mjs';
import { isTime, loadCoracle, loadPostgres } from './typed_tables.mjs';

/** @import { Database, Read } from './joins_rows.mjs' */
/** @import { Size } from './random_rows.mjs' */

const CELL_WIDTH = 10;
const COPIES = 10;

// ---- Asking

/** Like the SQL, a page does not count all matches. @param {Read} read */
async function sendRead(read) {
  const isPage = !read.path.includes('/') && read.limit !== 0;
  const body = { reads: [isPage ? { ...read, count: false } : read] };
  return (await db.request('POST', '/v1/reads', { body, retry: 'plain' })).body.results[0];
}

/** Returns the result in the form of PostgreSQL's rows. @param {Read} read */
async function askCoracle(read) {
  const result = await sendRead(read);
  if (read.limit === 0) return [{ count: result.count }];
  if (read.group) return Array.from(result.documents, ({ group, count }) => ({ ...group, count }));
  return result.documents ?? [result.document];
}

/** Returns JSON with sorted fields, times in one spelling, and children in some order unless they have `sort`.
 *  @param {any} value @param {Read} [part] @returns {string} */
function comparable(value, part = {}) {
  if (value instanceof Date || isTime(value)) return JSON.stringify(new Date(value));
  if (value === null || typeof value !== 'object') return JSON.stringify(value);
  if (!Array.isArray(value)) {
    return `{${Object.keys(value).sort().map((name) => `"${name}":${comparable(value[name], part.join?.[name])}`)}}`;
  }
  const elements = Array.from(value, (element) => comparable(element, part));
  return `[${part.many && !part.sort ? elements.sort() : elements}]`;
}

/** @param {Read[]} reads @param {unknown[]} ours @param {unknown[]} theirs */
function reportFirstDifference(reads, ours, theirs) {
  for (const [i, read] of reads.entries()) {
    const [got, wanted] = [comparable(ours[i], read), comparable(theirs[i], read)];
    if (got === wanted) continue;
    const start = Math.max(0, [...got].findIndex((letter, at) => letter !== wanted[at]) - 60);
    console.error(`The answers differ for ${JSON.stringify(read)}`);
    console.error(`  Coracle:    ${got.slice(start, start + 160)}\n  PostgreSQL: ${wanted.slice(start, start + 160)}`);
    process.exitCode = 1;
    return;
  }
}

/** @param {Read} read @param {Statement} statement */
async function printPlans(read, { text, values }) {
  const ours = read.path.includes('/') ? [] : [JSON.stringify((await sendRead({ ...read, explain: true })).plan)];
  const theirs = await sql.unsafe(`EXPLAIN (ANALYZE, COSTS OFF) ${text}`, values).values();
  console.log(['', JSON.stringify(read), ...ours, text, ...theirs].join('\n'));
}

// ---- Measuring

/** Returns the last answers, and the process's microseconds for one question in the best round.
 *  @template Q @param {number} pid @param {Q[]} questions @param {(question: Q) => Promise<unknown>} ask */
async function measure(pid, questions, ask) {
  const answers = [];
  let us = Infinity;
  for (let round = 0; round <= settings.rounds; round++) {
    const before = processorMs(pid);
    for (const [i, question] of questions.entries()) answers[i] = await ask(question);
    await setTimeout(2); // the kernel adds a thread's time when the thread sleeps
    if (round > 0) us = Math.min(us, ((processorMs(pid) - before) * 1000) / questions.length);
  }
  return { answers, us };
}

/** @param {Statement[]} statements @param {'generic' | 'custom'} plan */
async function measurePostgres(statements, plan) {
  await sql.unsafe(`SET plan_cache_mode = force_${plan}_plan`);
  return measure(backend, statements, ({ text, values }) => sql.unsafe(text, values, { prepare: true }));
}

/** Makes the reads of all rows, so that --only changes no value. @param {string} title @param {Database} database */
function chosenRows(title, { rows }) {
  return Object.entries(rows)
    .map(([name, { read, calls = 50, scans }]) => ({ name, scans, reads: Array.from({ length: calls }, read) }))
    .filter(({ name }) => isChosen(title, name));
}

/** @param {string} title @param {Database} database @param {string[]} columns */
function printHeading(title, { tables }, columns) {
  const { length } = Object.values(tables).flat();
  console.log(`\n${title}: ${length} documents. Microseconds of the server's processor time for one read.\n`);
  printTitles(['returned', ...columns, 'ratio'], CELL_WIDTH);
}

/** Returns the ratio. @param {string} name @param {{answers: unknown[], us: number}} result @param {number} otherUs */
function printResult(name, { answers, us }, otherUs) {
  const returned = (JSON.stringify(answers).split('{').length - 1) / answers.length;
  printRow(name, [returned.toFixed(0), us.toFixed(0), otherUs.toFixed(0), (us / otherUs).toFixed(2)], CELL_WIDTH);
  return us / otherUs;
}

/** Returns the ratio of each row. @param {string} title @param {(size: Size) => Database} make */
async function compareWithPostgres(title, make) {
  const database = make({ scale: settings.scale });
  await Promise.all([loadCoracle(database), loadPostgres(database)]);
  printHeading(title, database, ['Coracle', 'PostgreSQL']);
  const ratios = [];
  for (const { name, reads } of chosenRows(title, database)) {
    const statements = reads.map((read) => new Statement(read, database.indexes));
    if (settings.plans) await printPlans(reads[0], statements[0]);
    const ours = await measure(settings.pid, reads, askCoracle);
    const generic = await measurePostgres(statements, 'generic');
    const custom = await measurePostgres(statements, 'custom');
    reportFirstDifference(reads, ours.answers, custom.answers);
    ratios.push(printResult(name, ours, Math.min(generic.us, custom.us)));
  }
  return ratios;
}

/** Like compareWithPostgres(). @param {string} title @param {(size: Size) => Database} make */
async function compareWithMoreData(title, make) {
  const size = { scale: settings.scale / COPIES, copies: COPIES };
  const database = make(size);
  const rows = chosenRows(title, database).filter(({ scans }) => !scans);
  await loadCoracle(database);
  const before = [];
  for (const { reads } of rows) before.push((await measure(settings.pid, reads, askCoracle)).us);

  for (let copy = 1; copy < COPIES; copy++) {
    const { tables } = make({ ...size, copy });
    for (const [table, documents] of Object.entries(tables)) await db.collection(table).addAll(documents);
  }
  await waitUntilIdle();
  printHeading(title, database, ['ten copies', 'one copy']);
  const ratios = [];
  for (const [i, { name, reads }] of rows.entries()) {
    ratios.push(printResult(name, await measure(settings.pid, reads, askCoracle), before[i]));
  }
  return ratios;
}

const parts = Object.entries(DATABASES).flatMap(([title, make]) => [
  { title, make, compare: compareWithPostgres },
  { title: `growth: ${title}`, make, compare: compareWithMoreData },
]);
const chosenParts = parts.filter(({ title, make }) =>
  Object.keys(make({ scale: 0 }).rows).some((name) => isChosen(title, name)),
);
exitIfNone(chosenParts);
for (const { title, make, compare } of chosenParts) {
  const ratios = await compare(title, make);
  const [mean, worst] = [geometricMean(ratios).toFixed(2), Math.max(...ratios).toFixed(2)];
  if (ratios.length > 0) console.log(`\n${title}: geometric mean ${mean}; the worst row has ${worst}`);
}
await sql.end();
