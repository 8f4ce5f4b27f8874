// The sequence diagram: a lane for each node, and rows of arrows between the lanes. A row opens to its log lines.

import { make } from '../shared/dom.js';
import { ACTIONS, PORT } from './election_steps.js';
import { listed } from './election_text.js';
import { byName, timeOf } from '../shared/written.js';

const LANES_ROOMY = 5; // more need smaller labels

/** How a node's lane looks below its action. @type {Partial<Record<ActionKind, string>>} */
const STATE_AFTER = {
  gone: 'away',
  silent: 'away',
  transfer: 'running',
  founds: 'leading',
  leads: 'leading',
  resigned: 'running',
  request: 'running',
  vote: 'running',
  step_4: 'running',
};

/** The part of each name in which all differ: nodes are called HOST-8001 and HOST-8002 unless somebody names them.
 * @param {string[]} names */
function shortNames(names) {
  const parts = names.map((name) => name.split(/[-._]/));
  for (let n = 1; names.length > 1 && parts.every((own) => own.length >= n); n++) {
    const own = parts.map((all) => all[all.length - n]);
    if (new Set(own).size === names.length) return own;
  }
  return names;
}

/** Log lines, node by node. @param {NodeEvent[]} events @param {string[]} senders whose lines come first */
export function logLines(events, senders) {
  const rank = (/** @type {NodeEvent} */ { node }) => (senders.includes(node) ? 0 : 1);
  const sorted = events.toSorted(
    (a, b) => rank(a) - rank(b) || byName({ name: a.node }, { name: b.node }) || a.number - b.number,
  );
  const lines = sorted.map(({ node, time, text }) => {
    const date = new Date(time);
    const clock = `${timeOf(date)}.${String(date.getMilliseconds()).padStart(3, '0')}`;
    return make('li', {}, make('b', {}, node), make('time', { datetime: time }, clock), make('span', {}, text));
  });
  return lines.length > 0 && make('ul', { class: 'log-lines' }, ...lines);
}

/** An element that reaches from the middle of one lane to that of another. The page's policy allows no style attribute.
 * @param {string} classes @param {number[]} lanes @param {string} [text] */
function placed(classes, lanes, text) {
  const element = make('span', { class: classes }, text);
  element.style.setProperty('--first', String(Math.min(...lanes)));
  element.style.setProperty('--last', String(Math.max(...lanes)));
  return element;
}

/** The arrows of a row with their label, or a label on the lane of each node that acts.
 * @param {DiagramRow} row @param {string[]} lanes @param {string} leader */
function drawActions(row, lanes, leader) {
  const { kind } = row[0];
  const { label } = ACTIONS[kind];
  const arrows = row.flatMap(({ from, to }) => to.map((receiver) => [lanes.indexOf(from), lanes.indexOf(receiver)]));
  if (arrows.length === 0)
    return row.map(({ from }) => {
      if (kind === 'serves' && from === leader) return placed('lane-note leading', [lanes.indexOf(from)], 'writes');
      return placed(`lane-note ${STATE_AFTER[kind] ?? ''}`, [lanes.indexOf(from)], label);
    });

  // The label stands in the gap beside the lane that all arrows share, so that no lane crosses it.
  const [from, to] = arrows[0];
  const isFromLeader = lanes[from] === leader || lanes[from] === PORT;
  const sharesSender = arrows.length > 1 ? arrows[1][0] === from : isFromLeader;
  const hub = sharesSender ? from : to;
  const isLeft = arrows.flat().every((lane) => lane <= hub);
  return [
    ...arrows.map((ends) => placed(ends[0] < ends[1] ? 'lane-arrow' : 'lane-arrow leftward', ends)),
    placed(isLeft ? 'lane-label leftward' : 'lane-label', [hub], label),
  ];
}

/** What a screen reader says in place of the drawing. @param {DiagramRow} row */
function spoken(row) {
  const senders = listed(row.map(({ from }) => from));
  const receivers = listed(row.flatMap(({ to }) => to));
  return receivers ? `${ACTIONS[row[0].kind].label}, from ${senders} to ${receivers}` : senders;
}

/** @param {string[]} lanes @param {string} leader */
function laneHeads(lanes, leader) {
  const nodes = lanes.filter((lane) => lane !== PORT);
  const labels = shortNames(nodes);
  const heads = nodes.map((name, n) => make('span', { class: name === leader && 'leading', title: name }, labels[n]));
  const port = lanes.includes(PORT) && make('span', { class: 'port', title: PORT }, PORT);
  return make('div', { class: 'lane-heads', 'aria-hidden': true }, port, ...heads);
}

/** @param {Episode} episode @param {DiagramRow[]} rows
 * @param {Set<string>} opened the keys of the rows that the user has opened; the rows keep it up to date */
export function diagram(episode, rows, opened) {
  const { leader, joiner } = episode;
  const names = new Set(rows.flat().flatMap(({ from, to }) => [from, ...to]));
  const nodes = [...names].filter((name) => name !== PORT).sort((a, b) => byName({ name: a }, { name: b }));
  const lanes = names.has(PORT) ? [PORT, ...nodes] : nodes;
  const states = new Map(lanes.map((lane) => [lane, joiner && lane === leader ? 'leading' : 'running']));
  for (const { kind, from } of rows.flat())
    if (['gone', 'silent', 'transfer', 'resigned'].includes(kind)) states.set(from, 'leading');
  const lifelines = (/** @type {string} */ half) =>
    lanes.map((lane, n) => placed(`lifeline ${half} ${states.get(lane)}`, [n]));

  const items = rows.map((row) => {
    const { kind, term, from: firstSender } = row[0];
    const { step, title, help } = ACTIONS[kind];
    const above = lifelines('upper');
    for (const { from } of row) states.set(from, STATE_AFTER[kind] ?? states.get(from) ?? '');
    const key = `${episode.key} ${term} ${kind} ${firstSender} ${row[0].to[0]}`;
    const heading = kind === 'request' ? `${title} in term ${term}` : title;
    const drawing = [...above, ...lifelines('lower'), ...drawActions(row, lanes, leader)];
    const summary = make(
      'summary',
      { 'data-key': key },
      make('span', { class: 'step-number', title: step > 0 && `Step ${step}` }, step > 0 && step),
      make('span', { class: 'step-title' }, heading),
      make('span', { class: 'lanes', role: 'img', 'aria-label': spoken(row) }, ...drawing),
    );
    const lines = logLines(row.flatMap(({ events }) => events), row.map(({ from }) => from));
    const text = make('div', { class: 'step-text' }, make('p', {}, help), lines);
    const details = make('details', { open: opened.has(key) }, summary, text);
    // The event "toggle" comes later, perhaps after the row was drawn again.
    summary.addEventListener('click', () => (details.open ? opened.delete(key) : opened.add(key)));
    return make('li', { 'data-kind': kind }, details);
  });

  const element = make(
    'div',
    { class: lanes.length > LANES_ROOMY ? 'sequence crowded' : 'sequence' },
    laneHeads(lanes, leader),
    make('ol', { 'aria-label': 'The steps, in causal order' }, ...items),
  );
  element.style.setProperty('--lanes', String(lanes.length));
  element.style.setProperty('--rows', String(rows.length));
  return element;
}
