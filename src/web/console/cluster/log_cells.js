// The ends of the nodes' logs, one below the other, as papers on Raft draw them: a square is an entry.

import { draw } from '../shared/dom.js';

const CELLS = 8;
const STEP = 14; // from one square to the next
const SIZE = 11;

/** The entries that are shown: the last ones that any node has. @param {Cluster} cluster */
export function entriesShown({ members, commit }) {
  const last = Math.max(commit, CELLS, ...members.map(({ log }) => log ?? 0));
  return { first: last - CELLS + 1, last };
}

/** @param {number | null} log the last entry that the node has @param {number} commit
 * @param {{first: number, last: number}} shown */
export function logCells(log, commit, { first, last }) {
  const squares = [];
  for (let entry = first; entry <= last; entry++) {
    const kind = log === null || entry > log ? 'missing' : entry > commit ? 'new' : 'committed';
    squares.push(
      draw('rect', { class: kind, x: (entry - first) * STEP + 1, y: 1, width: SIZE, height: SIZE, rx: 2 }),
    );
  }
  return draw(
    'svg',
    { class: 'cells', viewBox: `0 0 ${CELLS * STEP} ${SIZE + 2}`, 'aria-hidden': true },
    ...squares,
  );
}
