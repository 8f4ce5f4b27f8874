// Loads each database into both servers, compares their answers to its reports, and measures their processor time.
// reports.py describes the method.

import { setTimeout } from 'node:timers/promises';
import { backend, geometricMean, processorMs, sql } from './postgres_calls.mjs';
import { db, exitIfNone, isChosen, printRow, printTitles, settings } from './postgres_servers.mjs';
import { makeHelpDesk } from './reports_help_desk.mjs';
import { makeWholesaler } from './reports_wholesaler.mjs';
import { loadCoracle, loadPostgres } from './typed_tables.mjs';

/** @import { Read } from './joins_rows.mjs' */
/** @import { Call, Change, Database } from './reports_reads.mjs' */
/** A flat row has names such as customer.name and sum.total. A number is its exact text, such as #12.5.
 *  @typedef {Record<string, any>} Flat */

const DATABASES = { wholesaler: makeWholesaler, 'help desk': makeHelpDesk };
const CELL_WIDTH = 10;
const NAME_WIDTH = 38;
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;
const DATE_TYPE = 1082;
const NUMBER_TYPES = [20, 21, 23, 1700]; // bigint, smallint, int and numeric

/** A refusal or a wrong answer ends only its own row. */
class Fault extends Error {}

// ---- Answers

/** @param {string} digits */
const exact = (digits) => `#${digits.includes('.') ? digits.replace(/\.?0+$/, '') : digits}`;

/** @param {string} json */
const parseExactly = (json) =>
  JSON.parse(json.replace(STRING_OR_NUMBER, (item) => (item[0] === '"' ? item : `"${exact(item)}"`)));

/** Leaves out null, since SQL cannot tell it from a missing field. The order of the rows still does.
 *  @param {any} value @param {string[]} path @returns {[string, unknown][]} */
function leavesOf(value, path = []) {
  if (value === null) return [];
  if (typeof value !== 'object') return [[path.join('.'), value]];
  return Object.entries(value).flatMap(([name, inner]) => leavesOf(inner, [...path, name]));
}

/** @param {any} value from the driver @param {number} type */
function asInCoracle(value, type) {
  if (value instanceof Date) return value.toISOString().slice(0, type === DATE_TYPE ? 10 : undefined);
  return NUMBER_TYPES.includes(type) ? exact(String(value)) : value;
}

/** Only an average has over eight decimals. The servers round it to different lengths.
 *  @param {any} ours @param {any} theirs */
function areSame(ours, theirs) {
  if (ours === theirs) return true;
  return /^#-?\d+\.\d{9}/.test(theirs) && ours?.[0] === '#' && Math.abs(ours.slice(1) / theirs.slice(1) - 1) < 1e-13;
}

/** @param {Read} read @param {Flat[]} ours @param {Flat[]} theirs */
function requireSameRows(read, ours, theirs) {
  for (let i = 0; i < Math.max(ours.length, theirs.length); i++) {
    const [got, wanted] = [ours[i], theirs[i]];
    if (got && wanted && Object.keys({ ...got, ...wanted }).every((name) => areSame(got[name], wanted[name]))) continue;
    const shown = (/** @type {Flat[]} */ rows) => `${rows.length} rows; row ${i} is ${JSON.stringify(rows[i])}`;
    const lines = [JSON.stringify(read), `Coracle:    ${shown(ours)}`, `PostgreSQL: ${shown(theirs)}`];
    throw new Fault(`The answers differ for ${lines.join('\n  ')}`);
  }
}

// ---- Asking

/** Returns the response's text, since the client would round long numbers. @param {Read} read */
async function sendRead(read) {
  const [headers, body] = [{ 'Content-Type': 'application/json' }, JSON.stringify({ reads: [read] })];
  const response = await fetch(`${settings.url}/v1/reads`, { method: 'POST', headers, body });
  const text = await response.text();
  if (!response.ok) throw new Fault(`The node answers ${response.status}: ${JSON.parse(text).detail}`);
  return text;
}

/** Like the SQL, a page counts all matches only if the read says so. @param {Call} call */
async function askCoracle({ read, pages = 1 }) {
  const isGrouped = ['group', 'sum', 'avg', 'min', 'max', 'count_distinct'].some((name) => name in read);
  const rows = [];
  let page = isGrouped ? read : { count: false, ...read };
  for (let i = 0; i < pages && page.after !== null; i++) {
    const [{ documents, count, next }] = parseExactly(await sendRead(page)).results;
    const matches = read.count ? count : null;
    for (const { group, ...rest } of documents) rows.push(Object.fromEntries(leavesOf({ ...group, ...rest, matches })));
    page = { ...page, after: next };
  }
  return rows;
}

/** For further pages, PostgreSQL gets an offset. @param {Call} call */
async function askPostgres({ read, statement: { text, values }, pages = 1 }) {
  const rows = [];
  for (let i = 0; i < pages; i++) {
    const found = await sql.unsafe(i === 0 ? text : `${text} offset ${i * read.limit}`, values, { prepare: true });
    for (const row of found) {
      const columns = [...found.columns].filter(({ name }) => row[name] !== null);
      rows.push(Object.fromEntries(columns.map(({ name, type }) => [name, asInCoracle(row[name], type)])));
    }
  }
  return rows;
}

/** @param {Change} change */
async function writeToBoth([table, { id }, field, value]) {
  await sql.unsafe(`UPDATE "${table}" SET "${field}" = $1 WHERE id = $2`, [value, id]);
  await db.collection(table).patch(id, { [field]: value });
}

/** @param {Call} call */
async function printPlans({ read, statement: { text, values } }) {
  const theirs = await sql.unsafe(`EXPLAIN (ANALYZE, TIMING OFF, COSTS OFF) ${text}`, values).values();
  console.log(['', JSON.stringify(read), text, ...theirs].join('\n'));
  console.log(JSON.stringify(JSON.parse(await sendRead({ ...read, explain: true })).results[0].plan));
}

// ---- Measuring

/** Makes each call once. Returns the answers, and the process's milliseconds for one call.
 *  @param {number} pid @param {Call[]} calls @param {(call: Call) => Promise<Flat[]>} ask */
async function timeCalls(pid, calls, ask) {
  const [before, answers] = [processorMs(pid), /** @type {Flat[][]} */ ([])];
  for (const call of calls) answers.push(await ask(call));
  await setTimeout(2); // the kernel adds a thread's time when the thread sleeps
  return { answers, ms: (processorMs(pid) - before) / calls.length };
}

/** Returns the milliseconds of Coracle, and of each of PostgreSQL's plans.
 *  @param {Call[]} calls @param {Change[]} changes @param {string[]} plans */
async function runRound(calls, changes, plans) {
  for (const change of changes) await writeToBoth(change);
  const ours = await timeCalls(settings.pid, calls, askCoracle);
  /** @type {Record<string, number>} */
  const byPlan = {};
  for (const plan of plans) {
    await sql.unsafe(`SET plan_cache_mode = force_${plan}_plan`);
    const theirs = await timeCalls(backend, calls, askPostgres);
    for (const [i, { read }] of calls.entries()) requireSameRows(read, ours.answers[i], theirs.answers[i]);
    byPlan[plan] = theirs.ms;
  }
  const returned = ours.answers.flat().length / calls.length;
  return { returned, ours: ours.ms, theirs: Math.min(...Object.values(byPlan)), byPlan };
}

/** Prints a row, and returns its two ratios. @param {string} name @param {Call[]} calls @param {Change[][]} changes */
async function measureRow(name, calls, changes) {
  const first = await runRound(calls.slice(0, 1), changes[0], ['custom']);
  const best = { ours: Infinity, theirs: Infinity };
  let [plans, returned] = [['custom', 'generic'], 0];
  for (let i = 1; i <= settings.rounds; i++) {
    const round = await runRound(calls, changes[i % changes.length], plans);
    best.ours = Math.min(best.ours, round.ours);
    best.theirs = Math.min(best.theirs, round.theirs);
    plans = plans.filter((plan) => round.byPlan[plan] <= 2 * round.theirs); // a bad plan may take very long
    returned = round.returned;
  }
  // In a small database, a selective read may rightly find nothing.
  if (returned === 0 && settings.scale >= 1) throw new Fault('The read finds nothing, and so proves nothing.');

  const figures = [first, best].flatMap(({ ours, theirs }) => [ours, theirs, ours / theirs]);
  printRow(name.padEnd(NAME_WIDTH), [returned.toFixed(0), ...figures.map((each) => each.toFixed(2))], CELL_WIDTH);
  return { first: first.ours / first.theirs, repeated: best.ours / best.theirs };
}

/** @param {string} title @param {number[]} ratios */
function printSummary(title, ratios) {
  const [mean, worst] = [geometricMean(ratios).toFixed(2), Math.max(...ratios).toFixed(2)];
  if (ratios.length > 0) console.log(`${title}: geometric mean ${mean}; the worst row has ${worst}`);
}

/** @param {string} title @param {Database} database */
async function compare(title, database) {
  await Promise.all([loadCoracle(database), loadPostgres(database)]);
  const { length } = Object.values(database.tables).flat();
  console.log(`\n${title}: ${length} documents. Milliseconds of the server's processor time for one read.\n`);
  const columns = ['first', 'repeated'].flatMap((figure) => [figure, 'PostgreSQL', 'ratio']);
  printTitles(['returned', ...columns], CELL_WIDTH, NAME_WIDTH);

  const ratios = [];
  for (const [name, { make, calls: count = 2 }] of Object.entries(database.rows)) {
    // These come first, so that --only changes no value.
    const calls = Array.from({ length: count }, () => make());
    const changes = Array.from({ length: 4 }, database.changes);
    if (!isChosen(title, name)) continue;
    try {
      ratios.push(await measureRow(name, calls, changes));
      if (settings.plans) await printPlans(calls[0]);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      console.error(`${name}: ${error.message}`);
      process.exitCode = 1;
    }
  }

  console.log();
  printSummary(`${title}, first calls`, ratios.map(({ first }) => first));
  printSummary(`${title}, repeated`, ratios.map(({ repeated }) => repeated));
}

const chosen = Object.entries(DATABASES).filter(([title, make]) =>
  Object.keys(make(0).rows).some((name) => isChosen(title, name)),
);
exitIfNone(chosen);
for (const [title, make] of chosen) await compare(title, make(settings.scale));
await sql.end();
