// The line that says when a list is slow, or in an unexpected order, and offers the index that would help.

import { button, fill, make } from './dom.js';
import { openNewIndex } from './indexes.js';
import { askList, ROWS } from './list.js';
import { may } from './rights.js';
import { queryText } from './route.js';
import { written } from './written.js';

const SLOW_EXAMINED = 25000; // documents; it does not depend on the network, or on what else the node does

export class Advice {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.element = make('p', { class: 'advice', role: 'status' });
    /** The list whose plan was asked for. @type {AbortSignal | undefined} */
    this.explained = undefined;
  }

  /** @param {string} text @param {string} [index] the fields of the index to offer */
  say(text, index) {
    const offer = () => openNewIndex(this.collection, index, () => this.say(''));
    const mayMake = index !== undefined && may('write', this.collection);
    fill(this.element, text, mayMake && ' ', mayMake && button('Make this index', offer, { class: 'link' }));
  }

  /** @param {Page} page */
  showOrder({ order: { kind, isSmall, index }, query, rows }) {
    const isByText = kind !== 'text' && !isSmall && !query.some(([name]) => name === 'sort');
    if (!isByText || new Set(rows.map(({ id }) => id.length)).size < 2) this.say('');
    else if (kind === 'digits') this.say('The ids are strings. In a large collection they sort as text.');
    else if (index) this.say('The ids sort as text until their index is ready.');
    else this.say('The ids sort as text. An index on id would sort them as numbers.', 'id');
  }

  /** Asks for the plan of a list that has read many documents. That runs the list again, so it is done only once.
   * @param {Pairs} query @param {Cost} cost of its page or its count @param {AbortSignal} signal */
  async showCost(query, { examined, ms }, signal) {
    if (examined < SLOW_EXAMINED || this.explained === signal || queryText(query) === '') return;
    this.explained = signal;
    const text = `This list is slow: it read ${written(examined)} documents in ${written(Math.round(ms))} ms.`;
    const quietly = { signal, isQuiet: true };
    const request = askList(this.collection, [...query, ['limit', String(ROWS)], ['explain', 'true']], quietly);
    const advice = await request.then((answer) => JSON.parse(answer.text).advice).catch(() => undefined);
    if (signal.aborted) return;
    const index = advice ? decodeURIComponent(advice.split('/').pop()) : undefined;
    this.say(index ? `${text} An index ${index === '*' ? 'of words' : `on ${index}`} would help.` : text, index);
  }
}
