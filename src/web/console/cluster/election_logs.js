// The events of each node, as far as this page has seen them. A node keeps only its last 64, and none over a restart.

import { askNode, refusalOf } from '../shared/cluster.js';
import { isReached, places } from '../shared/nodes.js';

const EVENTS_MAX = 256; // of one node

export class ElectionLogs {
  constructor() {
    /** By the node's name, oldest first. @type {Map<string, NodeEvent[]>} */
    this.byNode = new Map();
    /** Each node's --follower-writes. @type {Map<string, string>} */
    this.followerWrites = new Map();
    /** Why this token gets no events; '' if it does. */
    this.refusal = '';
  }

  /** Asks the nodes that answer for new events. @returns {Promise<boolean>} whether there were any */
  async collect() {
    const reached = places().filter(({ url }) => isReached(url));
    return (await Promise.all(reached.map((place) => this.collectFrom(place)))).includes(true);
  }

  /** @param {string} node */
  lastNumber(node) {
    return this.byNode.get(node)?.at(-1)?.number ?? 0;
  }

  /** @param {Place} place */
  async collectFrom({ url, name }) {
    const after = this.lastNumber(name);
    let answer = await askNode(url, `/v1/cluster/events?after=${after}`);
    // A proxy may have chosen another node, for which that number means nothing.
    if (after > 0 && answer?.body?.events && answer.body.node !== name)
      answer = await askNode(url, '/v1/cluster/events?after=0');
    if (answer) this.refusal = refusalOf(answer)?.detail ?? '';
    if (!answer?.body?.events) return false;

    /** @type {{node: string, events: NodeEvent[], follower_writes: string}} */
    const { node, events, follower_writes: followerWrites } = answer.body;
    const added = events.filter(({ number }) => number > this.lastNumber(node)).map((event) => ({ ...event, node }));
    this.byNode.set(node, [...(this.byNode.get(node) ?? []), ...added].slice(-EVENTS_MAX));
    this.followerWrites.set(node, followerWrites);
    return added.length > 0;
  }
}
