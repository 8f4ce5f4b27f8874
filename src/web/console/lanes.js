// The nodes' lives as lines from above to below, with a dot where one does something, and an arrow where it
// says something to another. Drawn row by row, beside the sentences.

import { draw, make } from './dom.js';

const DOT = 13; // from the top of a row

/** What a node is after something has happened to it. @type {Record<string, Life>} */
const LIVES = {
  leading: 'leader',
  stopping: 'away',
  candidate: 'candidate',
  pre_vote: 'candidate',
  stepped_down: 'follower',
  following: 'follower',
  voted: 'follower',
};

/** Takes a moment into the lives; a leader has fallen silent when others begin an election.
 * @param {Map<string, Life>} lives @param {Moment} moment @param {boolean} isFirst of its election */
function live(lives, { name, nodes, peer }, isFirst) {
  if (name === 'lost' && peer) lives.set(peer, 'away');
  if (name === 'following' && peer) lives.set(peer, 'leader');
  if (name === 'back' && peer) lives.set(peer, 'follower');
  if (isFirst || name === 'leading' || name === 'candidate')
    for (const [node, life] of lives) if (life === 'leader' && !nodes.includes(node)) lives.set(node, 'away');
  for (const node of nodes) {
    const life = lives.get(node);
    lives.set(node, LIVES[name] ?? (life === undefined || life === 'away' ? 'follower' : life));
  }
}

/** Its middle. @param {number} lane @param {string[]} names */
const middle = (lane, names) => `${((lane + 0.5) * 100) / names.length}%`;

/** The sender and the receiver of each message, as lanes. @param {Moment} moment @param {string[]} names
 * @param {Map<string, Life>} lives */
function ways({ nodes, peer, name }, names, lives) {
  const other = names.indexOf(peer ?? '');
  if (other < 0 || !/^step_|vote/.test(name)) return [];
  return nodes.map((node) => {
    // Both sides report a step. Steps 4 and 6 go to the leader, steps 5 and 7 to the follower.
    const received = lives.get(node) === 'leader' ? ['step_4', 'step_6'] : ['step_5', 'step_7'];
    const way = [names.indexOf(node), other];
    return name === 'got_vote' || received.includes(name) ? way.reverse() : way;
  });
}

/** @param {number[]} way @param {string[]} names */
function arrow([from, to], names) {
  const end = middle(to, names);
  const tip = draw('path', { class: 'message', d: from < to ? 'M-11-4l7 4-7 4' : 'M11-4l-7 4 7 4' });
  return [
    draw('line', { class: 'message', x1: middle(from, names), x2: end, y1: DOT, y2: DOT }),
    draw('svg', { x: end, y: DOT, overflow: 'visible' }, tip),
  ];
}

/** One drawing for each moment. @param {Moment[]} moments @param {string[]} names of the lanes
 * @param {Map<string, Life>} lives before them */
export function lanes(moments, names, lives) {
  return moments.map((moment, n) => {
    const before = new Map(lives);
    live(lives, moment, n === 0);
    const parts = names.flatMap((name, lane) => {
      const x = { x1: middle(lane, names), x2: middle(lane, names) };
      return [
        draw('line', { class: before.get(name) ?? 'away', ...x, y1: 0, y2: DOT }),
        draw('line', { class: lives.get(name) ?? 'away', ...x, y1: DOT, y2: '100%' }),
      ];
    });
    const dots = moment.nodes.map((node) =>
      draw('circle', { class: lives.get(node), cx: middle(names.indexOf(node), names), cy: DOT, r: 4.5 }),
    );
    const arrows = ways(moment, names, lives).flatMap((way) => arrow(way, names));
    return make(
      'div',
      { class: 'lanes', 'aria-hidden': true },
      draw('svg', {}, ...parts, ...arrows, ...dots),
    );
  });
}
