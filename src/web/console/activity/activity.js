// Asks every node for its activity, and merges the responses as `coracle top` does.

import { askNode, cluster } from '../shared/cluster.js';
import { isReached } from '../shared/nodes.js';

/** @typedef {Record<'token' | 'method' | 'route' | 'collection' | 'query', string | null>} RequestShape */
/** @typedef {RequestShape & {missing_index: string | null, missing_collation?: string} & Record<'calls' | 'work' |
 *   'time_us' | 'waited_us' | 'slowest_us' | 'examined' | 'returned' | 'errors' | 'conflicts', number>} ShapeRow */
/** @typedef {RequestShape & {time_us: number, node: string}} RunningRow */
/** @typedef {{collection: string, name?: string, memory_bytes: number, unused: boolean}} IndexRow */
/** @typedef {{node: string, load_percent: number, uptime_ms: number, shapes: ShapeRow[], running: RunningRow[],
 *   collections: {name: string, documents: number, bytes: number}[], more_collections: boolean,
 *   indexes: IndexRow[], searches: IndexRow[]}} NodeActivity */
/** @typedef {Awaited<ReturnType<typeof loadActivity>>} Activity */

const IDENTITY = ['token', 'method', 'route', 'collection', 'query', 'name'];

/** @param {string} field @param {any} one @param {any} other */
function mergedField(field, one, other) {
  if (field === 'slowest_us' || field === 'memory_bytes') return Math.max(one, other);
  if (field === 'unused') return one && other;
  return typeof one === 'number' ? one + other : (one ?? other);
}

/** Returns one row for each shape or index. @template {Record<string, any>} T @param {T[]} rows @returns {T[]} */
function mergedRows(rows) {
  const known = new Map();
  for (const row of rows) {
    const identity = JSON.stringify(IDENTITY.map((field) => row[field]));
    const sum = known.get(identity);
    if (sum) for (const field of Object.keys(row)) sum[field] = mergedField(field, sum[field], row[field]);
    else known.set(identity, { ...row });
  }
  return [...known.values()];
}

/** @param {boolean} isRecent only the requests of the last minute count */
export async function loadActivity(isRecent) {
  const { members, leader } = cluster();
  const path = isRecent ? '/v1/activity?seconds=60' : '/v1/activity';
  const answers = await Promise.all(members.map(({ url }) => (isReached(url) ? askNode(url, path) : undefined)));
  /** @type {NodeActivity[]} */
  const nodes = [];
  const faults = [];
  for (const [n, { name }] of members.entries()) {
    // Behind a proxy, another node may have answered than the one that was asked.
    const body = answers.find((answer) => answer?.body?.shapes && answer.body.node === name)?.body;
    if (body) nodes.push(body);
    else faults.push(`Node ${name} is left out: ${answers[n]?.body?.detail ?? 'the console cannot reach it.'}`);
  }
  const running = nodes.flatMap(({ node, running: rows }) => rows.map((row) => ({ ...row, node })));
  const newest = nodes.find(({ node }) => node === leader?.name) ?? nodes.at(0);
  // A search is an index without a name.
  const searches = nodes.flatMap((node) => node.searches);
  return {
    nodes,
    faults,
    shapes: mergedRows(nodes.flatMap(({ shapes }) => shapes)).sort((a, b) => b.work - a.work),
    running: running.sort((a, b) => b.time_us - a.time_us),
    indexes: mergedRows([...nodes.flatMap(({ indexes }) => indexes), ...searches]),
    collections: newest?.collections.sort((a, b) => b.bytes - a.bytes) ?? [],
    hasMoreCollections: newest?.more_collections,
  };
}
