// Checks a drawn election against the protocol and the nodes' events. It shares no code with the console: it reads each
// arrow's ends from their positions on the screen, as a person does.

import assert from 'node:assert/strict';

const PORT = 'UDP port';

/** Runs in the page. Returns each arrow and each label on a lane as {y, what, from, to, lines}. */
function measure() {
  const middle = (element) => {
    const { left, right } = element.getBoundingClientRect();
    return (left + right) / 2;
  };
  const heads = [...document.querySelectorAll('.lane-heads span')];
  const laneAt = (x) => heads.find((head) => Math.abs(middle(head) - x) < 3).title;
  return [...document.querySelectorAll('.lane-arrow, .lane-note')].map((mark) => {
    const row = mark.closest('details');
    const { left, right, top } = mark.getBoundingClientRect();
    const isArrow = mark.matches('.lane-arrow');
    const ends = getComputedStyle(mark).scale.startsWith('-') ? [right, left] : [left, right];
    const [from, to] = (isArrow ? ends : [middle(mark)]).map(laneAt);
    const label = (isArrow ? row.querySelector('.lane-label') : mark).textContent;
    const what = `${row.querySelector('.step-number').textContent} ${label}`.trim();
    const lines = [...row.querySelectorAll('li')].map(({ children: [node, time, text] }) => ({
      node: node.textContent,
      time: time.dateTime,
      text: text.textContent,
    }));
    return { y: top, what, from, to, lines };
  });
}

export const readDiagram = (page) => page.evaluate(measure);

/** Such as "4 ACCEPT b>a". */
export const textOf = ({ what, from, to }) => `${what} ${from}${to ? `>${to}` : ''}`;

/** The request that each reply answers. */
const REQUESTS = {
  yes: 'vote for me',
  '5 CREDENTIALS': '4 ACCEPT',
  '6 CREDENTIALS': '5 CREDENTIALS',
  '7 SAVED': '6 CREDENTIALS',
};

/** The event that the sender of a mark logs, and the one that its receiver logs. */
const EVENTS = {
  '1 bind': ['step_1'],
  '2 bound': [undefined, 'step_2'],
  '3 in use': [undefined, 'step_3'],
  '3 follows': ['step_3'],
  'pre-vote': ['pre_vote'],
  'vote for me': ['candidate'],
  yes: ['voted', 'got_vote'],
  no: ['refused_vote'],
  leader: ['leading'],
  'steps down': ['stepped_down'],
  '4 ACCEPT': ['step_4', 'step_4'],
  '5 CREDENTIALS': ['step_5', 'step_5'],
  '6 CREDENTIALS': ['step_6', 'step_6'],
  '7 SAVED': ['step_7', 'step_7'],
};

/** The place in a node's log of its first event for a mark, or -1. */
function placeInLog(mark, node, log) {
  const side = [mark.from, mark.to].indexOf(node);
  const other = side === 0 ? mark.to : mark.from;
  return log.findIndex(
    ({ name, peer, time, text }) =>
      name === EVENTS[mark.what]?.[side] &&
      (peer ?? other) === other &&
      mark.lines.some((line) => line.node === node && line.time === time && line.text === text),
  );
}

const isHandshake = ({ what }) => /^[4-7]/.test(what);

/** Whatever a node had done or received before it acted stands above that action. */
function checkLog(marks, node, log, isLeader, check) {
  const logged = marks.map((mark) => ({ ...mark, n: placeInLog(mark, node, log) })).filter(({ n }) => n >= 0);
  // ACCEPT is repeated, so its first event is not the one that was answered.
  const actions = logged.filter(({ from, what }) => [node, PORT].includes(from) && what !== '4 ACCEPT');
  for (const action of actions)
    for (const earlier of logged.filter(({ n }) => n < action.n)) {
      if (earlier.what === '4 ACCEPT' && !isLeader) continue;
      if (action.what === '3 in use' && earlier.what === 'yes') continue; // a voter logs step 3 late, after its vote
      const isOtherFollower = isHandshake(earlier) && ![earlier.from, earlier.to].includes(action.to);
      if (isHandshake(action) && isOtherFollower) continue;
      check(earlier.y < action.y, `${node} logged ${textOf(earlier)} before ${textOf(action)}`);
    }
}

/** `logs` has the events of each node that took part, by name. `voters` is the size of the cluster. */
export function checkDiagram(marks, { leader, term, voters, logs }) {
  const check = (holds, rule) => assert.ok(holds, `term ${term}: ${rule}, in\n${marks.map(textOf).join('\n')}`);
  const above = (mark) => marks.filter(({ y }) => y < mark.y).map(textOf);
  const below = (mark) => marks.filter(({ y }) => y > mark.y).map(textOf);

  const victories = marks.filter(({ what }) => what === 'leader');
  check(victories.length === 1 && victories[0].from === leader, `only ${leader} wins`);
  const votes = new Set(above(victories[0]).filter((text) => text.startsWith('yes') && text.endsWith(`>${leader}`)));
  check(term === 1 || 2 * (votes.size + 1) > voters, 'a majority votes before the victory');

  for (const mark of marks) {
    const { what, from, to } = mark;
    if (what in REQUESTS) check(above(mark).includes(`${REQUESTS[what]} ${to}>${from}`), `${textOf(mark)} has a request`);
    if (what === '5 CREDENTIALS') check(from === leader && victories[0].y < mark.y, 'only the winner answers');
    if (what === '8 reads') check(above(mark).includes(`7 SAVED ${leader}>${from}`), `${from} serves after step 7`);
    const witnesses = [from, to].filter((node, side) => node in logs && EVENTS[what]?.[side]);
    if (what === 'vote for me' && to)
      check(['yes', 'no'].some((reply) => below(mark).includes(`${reply} ${to}>${from}`)), `a reply proves ${textOf(mark)}`);
    else if (witnesses.length > 0)
      check(witnesses.some((node) => placeInLog(mark, node, logs[node]) >= 0), `${textOf(mark)} was logged`);
  }
  for (const [node, log] of Object.entries(logs)) checkLog(marks, node, log, node === leader, check);
}
