// The line that says when a list is slow, or in an unexpected order, and offers the index that would help.

import { button, fill, make } from '../shared/dom.js';
import { openNewIndex } from '../indexes/indexes.js';
import { askList, ROWS } from '../shared/list.js';
import { queryText } from '../shared/route.js';
import { written } from '../shared/written.js';

const SLOW_EXAMINED = 25000; // documents; it does not depend on the network, or on what else the node does

export class Advice {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.element = make('p', { class: 'advice warning', role: 'status' });
    /** The signal of the page that was last reported as slow. @type {AbortSignal | undefined} */
    this.reported = undefined;
    /** @type {{list: string, index: Promise<{index?: string, isCaseless?: boolean}>} | undefined} */
    this.plan = undefined;
    const onMade = () => {
      this.plan = undefined;
      this.say('');
    };
    const open = () => openNewIndex(collection, this.index, onMade, this.needsCaselessOrder);
    this.offer = button('Make this index', open, { class: 'link' });
  }

  /** @param {string} text @param {string} [index] the fields of the index to offer */
  say(text, index, needsCaselessOrder = false) {
    this.needsCaselessOrder = needsCaselessOrder;
    this.index = index;
    fill(this.element, text, index !== undefined && ' ', index !== undefined && this.offer);
  }

  /** @param {Page} page */
  showOrder({ order: { kind, isSmall, index }, query, rows }) {
    const isByText = kind !== 'text' && !isSmall && !query.some(([name]) => name === 'sort');
    if (!isByText || new Set(rows.map(({ id }) => id.length)).size < 2) this.say('');
    else if (kind === 'digits') this.say('The ids are strings. In a large collection they sort as text.');
    else if (index) this.say('The ids sort as text until their index is ready.');
    else this.say('The ids sort as text. An index on id would sort them as numbers.', 'id');
  }

  /** @param {Pairs} query @param {Cost} cost of its page or its count @param {AbortSignal} signal */
  async showCost(query, { examined, ms }, signal) {
    const list = queryText(query);
    if (examined < SLOW_EXAMINED || this.reported === signal || list === '') return;
    this.reported = signal;
    // Asking for the plan runs the list again, so further pages use the same advice.
    if (this.plan?.list !== list) this.plan = { list, index: this.askForIndex(query) };
    const { index, isCaseless } = await this.plan.index;
    if (signal.aborted) return;
    const text = `This query is slow: it read ${written(examined)} documents in ${written(Math.round(ms))} ms.`;
    const help = index ? ` An index ${index === '*' ? 'of words' : `on ${index}`} would help.` : '';
    this.say(text + help, index, isCaseless);
  }

  /** Returns the index that would help, if the node knows one. @param {Pairs} query */
  async askForIndex(query) {
    /** @type {Pairs} */
    const how = [['limit', String(ROWS)], ['explain', 'true']];
    const request = askList(this.collection, [...query, ...how], { isQuiet: true });
    const advice = await request.then(({ text }) => JSON.parse(text).advice).catch(() => undefined);
    if (!advice) return {};
    const [name, parameter] = advice.split('/').pop().split('?');
    return { index: decodeURIComponent(name), isCaseless: parameter === 'collation=caseless' };
  }
}
