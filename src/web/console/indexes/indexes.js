// The indexes and the ranked search of a collection: what each node has built of them, and the dialogs for indexes.

import { ActionDialog, radios, VERBATIM } from '../shared/action_dialog.js';
import { askNode, cluster } from '../shared/cluster.js';
import { curl } from '../shared/curl.js';
import { button, make, refresh, say } from '../shared/dom.js';
import { suggestFields } from './field_suggestions.js';
import { iconButton, removeButton } from '../shared/icons.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { ask, askText, hasCode, messageOf, pathOf, Problem, rest, write } from '../shared/request.js';
import { may, onRights, rights } from '../shared/rights.js';
import { hashOf, route } from '../shared/route.js';
import { searchOf, searchPath } from '../shared/search.js';
import { openSearchDeclaration, openSearchRemoval } from './search_dialogs.js';
import { Undo } from '../shared/undo_line.js';
import { counted, sizeOf } from '../shared/written.js';

const EVERY_MS = 1000;
const WORDS = '*'; // the name of the index of words
const FIELDS_MAX = 4;
const NONE = 'This collection has no indexes, so filters, search and order read all of its documents.';
/** @type {Record<string, string>} */
const STATES = { memory_short: 'not built: memory is short', unsupported: 'not built: the language is missing' };

/** @param {string} collection @param {string} name */
const indexPath = (collection, name) => `${pathOf(collection)}/indexes/${encodeURIComponent(name)}`;

/** @param {string} name */
const titleOf = (name) => (name === WORDS ? 'the index of words' : `the index on ${name}`);

/** @param {Index} index */
function kindOf({ member, fields, unique, folding, check }) {
  if (check) return `being checked for duplicates, ${counted(check.documents_left, 'document')} left`;
  if (folding === 'ascii') return 'unique, ignoring the case of A to Z';
  if (unique) return unique === 'caseless' ? 'unique, ignoring case' : 'unique';
  if (member === WORDS) return 'words, for the search';
  return fields && fields.length > 1 ? 'compound' : 'plain';
}

/** Each node builds its indexes by itself, so each is asked. Behind a proxy or a tunnel only one answers.
 * @returns {Promise<{name: string, indexes: Index[] | undefined}[]>} */
const askEachNode = () =>
  Promise.all(
    cluster().members.map(async ({ name, url, role }) => {
      const answer = role ? await askNode(url, '/v1/indexes?consistency=stale') : undefined;
      return { name, indexes: Array.isArray(answer?.body) ? answer.body : undefined };
    }),
  );

/** @param {string} name of the node @param {Index | Search | undefined} own @param {boolean} hasAnswered */
function stateItem(name, own, hasAnswered) {
  const state = own ? (STATES[own.state] ?? own.state) : hasAnswered ? 'not there yet' : 'no answer';
  const memory = own?.memory_bytes ? `, ${sizeOf(own.memory_bytes)}` : '';
  const needsAttention = own !== undefined && own.state in STATES;
  const colour = needsAttention ? 'attention' : state === 'ready' ? 'well' : '';
  return make('li', { class: `badge ${colour}` }, name && make('b', {}, `${name}: `), state + memory);
}

/** @param {Index} index @param {{name: string, indexes: Index[] | undefined}} node */
function stateOn({ collection, member }, { name, indexes }) {
  const own = indexes?.find((other) => other.collection === collection && other.member === member);
  return stateItem(name, own, indexes !== undefined);
}

/** @param {string} collection @param {Search} search */
async function searchEntry(collection, search) {
  const states = await Promise.all(
    cluster().members.map(async ({ name, url, role }) => {
      const body = role ? (await askNode(url, `${searchPath(collection)}?consistency=stale`))?.body : undefined;
      return stateItem(name, body?.fields ? body : undefined, body?.code === 'search_not_found');
    }),
  );
  const fields = Object.entries(search.fields).map(([path, weight]) => `${path} ×${weight}`);
  const kind = search.language === 'none' ? 'ranked search' : `ranked search, ${search.language}`;
  const warning = search.warning && make('small', { class: 'attention' }, search.warning);
  return make(
    'li',
    {},
    make('div', {}, make('code', {}, fields.join(', ')), make('small', {}, kind), warning),
    make('ul', { class: 'states' }, ...(states.length > 0 ? states : [stateItem('', search, true)])),
    may('write', collection) && removeButton('Remove the ranked search', () => openSearchRemoval(collection, search)),
  );
}

/** @param {Index} index @param {Parameters<typeof stateOn>[1][]} nodes */
function indexEntry(index, nodes) {
  const { collection, member } = index;
  const arrays = index.arrays === 'skip' ? ', skips arrays' : '';
  const kind = kindOf(index) + arrays + (index.collation ? ', with caseless order' : '');
  // refresh() keeps a button that looks the same, so the key has all that its dialog says.
  const key = `${member} ${index.unique}`;
  return make(
    'li',
    {},
    make('div', {}, member === WORDS ? make('b', {}, 'All text') : make('code', {}, member), make('small', {}, kind)),
    make('ul', { class: 'states' }, ...nodes.map((node) => stateOn(index, node))),
    may('write', collection) && removeButton(`Remove ${titleOf(member)}`, () => openRemoval(index), key),
  );
}

export class IndexesTab {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.closing = new AbortController();
    /** @type {Search | undefined} */
    this.search = undefined;
    this.list = make('ul', { class: 'entries' });
    this.state = make('p', { class: 'empty', role: 'status' });
    // The button is hidden until the search is known, so that a new declaration never replaces one unseen.
    this.declare = button('', () => openSearchDeclaration(collection, this.search), { hidden: true });
    const create = iconButton('plus', 'New index', () => openNewIndex(collection), { class: 'main' });
    const actions = make('div', { class: 'actions', hidden: !may('write', collection) }, this.declare, create);
    const head = make('header', {}, make('p', {}, 'Indexes speed up filters, sorting and the search.'), actions);
    this.element = make('section', { class: 'indexes' }, head, this.state, this.list);
    onRights(() => (actions.hidden = !may('write', collection)), this.closing.signal);
    this.watch();
  }

  close() {
    this.closing.abort();
  }

  async watch() {
    while (!this.closing.signal.aborted) {
      // A node logs each request that it refuses, so none is sent that is known to fail.
      const mayRead = may('read', this.collection);
      if (!mayRead) {
        refresh(this.list);
        say(this.state, rights().name && 'To see the indexes, sign in with a token that may read this collection.');
      } else if (!document.hidden) await this.load().catch((error) => say(this.state, messageOf(error)));
      await rest(mayRead ? EVERY_MS : EVERY_MS / 10);
    }
  }

  async load() {
    const { collection } = this;
    const request = { signal: this.closing.signal, isQuiet: true };
    const [{ text }, nodes, search] = await Promise.all([
      askText('/v1/indexes', request),
      askEachNode(),
      searchOf(collection, request),
    ]);
    const all = /** @type {Index[]} */ (JSON.parse(text));
    const own = all.filter((index) => index.collection === collection);
    const entries = own.map((index) => indexEntry(index, nodes.length > 0 ? nodes : [{ name: '', indexes: all }]));
    if (search) entries.push(await searchEntry(collection, search));
    this.search = search;
    say(this.declare, search ? 'Change the ranked search' : 'New ranked search');
    this.declare.hidden = false;
    refresh(this.list, ...entries);
    say(this.state, entries.length > 0 ? '' : NONE);
  }
}

/** @param {Index} index */
function openRemoval({ collection, member, unique }) {
  const path = indexPath(collection, member);
  const effect = unique ? ' Documents may have duplicate values from then on.' : '';
  new ActionDialog('Remove an index', 'Remove index', {
    isDanger: true,
    line: () => curl(here().url + path, { method: 'DELETE' }),
    act: async (dialog) => {
      const undo = new Undo(collection);
      await write('DELETE', path, { change: undo.change }).catch((error) => {
        if (!hasCode(error, 'index_not_found')) throw error; // the response to an earlier try may have been lost
      });
      dialog.close();
      undo.tell(`Removed ${titleOf(member)}.`);
    },
  }).open(make('p', {}, `Without ${titleOf(member)}, queries on ${collection} may become slower.${effect}`));
}

/** The inputs for the fields of an index. The next one appears when the last one is filled.
 * @param {string} collection @param {string[]} given */
function fieldInputs(collection, given) {
  const suggestions = suggestFields(collection);
  const inputs = Array.from({ length: FIELDS_MAX }, (_, n) =>
    make('input', {
      ...{ ...VERBATIM, list: suggestions.id, value: given[n], required: n === 0 },
      ...{ 'aria-label': `Field ${n + 1}`, placeholder: n === 0 ? 'field' : 'next field' },
    }),
  );
  const reveal = () => {
    const last = inputs.findLastIndex(({ value }) => value !== '');
    for (const [n, input] of inputs.entries()) input.hidden = n > last + 1;
  };
  reveal();
  const element = make(
    'fieldset',
    { oninput: reveal },
    make('legend', {}, 'Fields'),
    make('div', { class: 'fields' }, ...inputs, suggestions),
    make('small', {}, 'Put the fields that you filter by first, and the range or the order last.'),
  );
  return { element, value: () => inputs.flatMap(({ value }) => value.trim() || []).join() };
}

/** The documents that keep an index from being unique, as links.
 * @param {string} collection @param {{id: string, other_id?: string}[]} documents @param {boolean} meetsArray */
function duplicates(collection, documents, meetsArray) {
  const alone = meetsArray ? ' has an array where the path has no *, as in members.*.email' : ' has too many values';
  const { query } = route(); // the tab stays open behind the document
  const link = (/** @type {string} */ id) => make('a', { href: hashOf({ collection, id, query }) }, id);
  const items = documents.map(({ id, other_id }) =>
    make('li', {}, link(id), ...(other_id ? [' has the same value as ', link(other_id)] : [alone])),
  );
  return [
    make('p', { class: 'wrong' }, 'The index was not made. Change these documents and try again; there may be more.'),
    make('ul', {}, ...items),
  ];
}

/** Whether an index of that name refuses values that differ only in case, or will after its check.
 * @param {string} collection @param {string} name */
async function ignoresCase(collection, name) {
  try {
    /** @type {Index} */
    const index = JSON.parse((await askText(indexPath(collection, name))).text);
    return (index.check ?? index).unique === 'caseless';
  } catch (error) {
    if (hasCode(error, 'index_not_found')) return false;
    throw error;
  }
}

/** @param {string} collection @param {string} [name] of the proposed index, such as "status,created" or "*"
 * @param {() => void} [onMade] */
export function openNewIndex(collection, name = '', onMade, needsCaselessOrder = false) {
  const offered = needsCaselessOrder ? 'order' : 'plain';
  const kind = radios(
    'Kind',
    [
      ['plain', 'Plain', 'speeds up filters and order'],
      ['order', 'Caseless order', 'also speeds up sorting that ignores case and accents'],
      ['true', 'Unique', 'also refuses a second document with the same value'],
      ['caseless', 'Unique, ignoring case', 'for e-mail addresses and the like'],
      ['words', 'Words', 'speeds up the search in all text fields'],
    ],
    name === WORDS ? 'words' : offered,
  );
  const parts = name === WORDS ? [] : name.split(',');
  const fields = fieldInputs(collection, parts.length > FIELDS_MAX ? [name] : parts);
  const showFields = () => (fields.element.hidden = fields.element.disabled = kind.value() === 'words');
  kind.element.addEventListener('input', showFields);
  showFields();
  const wanted = () => (kind.value() === 'words' ? WORDS : fields.value());
  const isUnique = () => !['plain', 'order', 'words'].includes(kind.value());
  const path = () => {
    const plain = indexPath(collection, wanted() || 'FIELD');
    if (kind.value() === 'order') return `${plain}?collation=caseless`;
    return isUnique() ? `${plain}?unique=${kind.value()}` : plain;
  };

  /** @param {ActionDialog} dialog @param {string} [agreed] the request that may weaken a rule */
  const act = async (dialog, agreed) => {
    const [title, target] = [titleOf(wanted()), path()];
    // A URL would take dots as a step to the parent.
    if (/^\.*$/.test(wanted())) throw new Error('Type the name of a field, such as price or address.city.');
    // Fields have only one index, so the new rule would take the place of the stricter one.
    if (kind.value() === 'true' && target !== agreed && (await ignoresCase(collection, wanted()))) {
      const agree = () => dialog.submit(() => act(dialog, target));
      const text = `Nothing was changed: ${title} is unique already, and ignores case. ` +
        'With the new rule, "Ada" and "ada" could both be stored. ';
      const offer = button('Make it case-sensitive', agree, { class: 'link' });
      return dialog.say(make('p', { class: 'warning' }, text, offer));
    }
    if (isUnique()) dialog.say('Checking the documents for duplicates. The check continues if you close this dialog.');
    for (;;) {
      try {
        const { status } = await ask(target, { method: 'PUT' });
        dialog.close();
        onMade?.();
        return tell(status === 201 ? `Made ${title}.` : `${collection} has ${title} already.`);
      } catch (error) {
        if (hasCode(error, 'outcome_unknown')) continue; // the check takes longer than one request
        const documents = error instanceof Problem ? error.body.documents : undefined;
        if (!documents?.length || dialog.closing.signal.aborted) throw error;
        return dialog.say(...duplicates(collection, documents, hasCode(error, 'array_in_path')));
      }
    }
  };
  const line = () => curl(here().url + path(), { method: 'PUT' });
  new ActionDialog(`New index of ${collection}`, 'Make index', { line, act }).open(fields.element, kind.element);
}
