// The first line of every view tells the cluster's health, and the lines below it what is to be done. While no node
// answers, the foot of the page says how old the view is.

import { onCluster } from './cluster.js';
import { byId, fill, make, say, set } from './dom.js';
import { here, isReached, places } from './nodes.js';
import { timeOf } from './written.js';

/** @param {Cluster} cluster */
function show({ health, answers, at }) {
  const { verdict, summary, notes } = health;
  const line = byId('headline');
  if (line.textContent !== `${verdict}: ${summary}`)
    fill(line, make('b', {}, verdict), make('span', {}, `: ${summary}`));
  document.body.dataset.health = verdict;
  const list = byId('notes');
  if (list.textContent !== notes.join('')) fill(list, ...notes.map((note) => make('li', {}, note)));
  list.hidden = byId('remedy').hidden = notes.length === 0;
  const isChoice = places().filter(({ url }) => isReached(url)).length > 1;
  say(byId('through'), isChoice ? `connected to ${here().name}` : '');
  say(
    byId('since'),
    answers ? '' : `No node answers. This data is from ${timeOf(new Date(at))}. The console keeps trying to reconnect.`,
  );
}

export const showHealth = () => onCluster(show);

/** Makes the first line the heading of a view that has no other. @param {boolean} isHeading */
export const headHealth = (isHeading) => set(byId('headline'), { role: isHeading ? undefined : 'none' });
