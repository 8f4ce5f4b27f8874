// Goal: a live list keeps its order and its revisions through any changes, and one change does not grow with the list.
// Method: random changes go to the list's documents and to a Map. Work is counted as the ids that a change looks at.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { SortedDocuments } from '../../../sdk/js/src/sorted_documents.js';
import { Dice, SEED } from '../lib/random.js';

const range = (length) => Array.from({ length }, (_, i) => i);
const written = (id, revision) => ({ id, revision, document: { id, revision } });

test(`each result is sorted by bytes, and later changes leave it alone, seed ${SEED}`, () => {
  const [dice, list, stored, results] = [new Dice(SEED), new SortedDocuments(), new Map(), []];
  const ids = range(3000).map((i) => `${['', '\uffff', '😀'][i % 3]}${i}`);
  let revision = 0;
  for (const round of range(30)) {
    // The list grows, shrinks to nothing, and grows again.
    const changes = range(500).map(() => dice.one(ids)).map((id, i) => (i % 4 ? written(id, ++revision) : { id }));
    if (round === 15) changes.push(...ids.map((id) => ({ id })));
    if (round === 20) changes.splice(250, 0, { reset: true });
    for (const { id, document, reset } of changes) {
      if (document) stored.set(id, document);
      else if (reset) stored.clear();
      else stored.delete(id);
    }
    assert.ok(list.apply(changes));
    assert.ok(!list.apply([{ id: 'never stored' }]));
    results.push([list.shown(), [...stored.values()].sort((a, b) => Buffer.from(a.id).compare(Buffer.from(b.id)))]);
  }

  for (const [[documents, revisions], expected] of results) {
    const whole = new Map(expected.map(({ id, revision }) => [id, revision]));
    assert.deepEqual(documents, expected);
    assert.deepEqual(ids.map((id) => [revisions.get(id), revisions.has(id)]), ids.map((id) => [whole.get(id), whole.has(id)]));
    assert.deepEqual([revisions.size, [...revisions]], [whole.size, [...whole]]);
  }
});

test('the revisions are a Map of their own', () => {
  const list = new SortedDocuments();
  list.apply([written('a', 1), written('b', 2)]);
  const [, revisions] = list.shown();
  assert.ok(revisions instanceof Map);
  assert.equal(revisions.get(7), undefined);
  assert.equal(inspect(list.shown()[1]), "Map(2) { 'a' => 1, 'b' => 2 }");
  revisions.delete('a');
  assert.deepEqual([revisions.has('a'), revisions.get('b'), list.shown()[1].get('a')], [false, 2, 1]);
});

/** Counts the comparisons of ids, the entries put into Maps, and the elements that arrays copy or move. The one
 *  concat() that makes the program's array is left out. */
function countWork(work) {
  let count = 0;
  const costs = [
    [String.prototype, 'codePointAt', () => 1],
    [Map.prototype, 'set', () => 1],
    ...['slice', 'splice', 'sort', 'map', 'forEach'].map((name) => [Array.prototype, name, (array) => array.length]),
  ];
  const originals = costs.map(([prototype, name]) => prototype[name]);
  for (const [i, [prototype, name, costOf]] of costs.entries()) {
    prototype[name] = function counted(...given) {
      count += costOf(this);
      return originals[i].apply(this, given);
    };
  }
  try {
    work();
  } finally {
    for (const [i, [prototype, name]] of costs.entries()) prototype[name] = originals[i];
  }
  return count;
}

test('a change of a list that is 50 times as long takes about the same work', () => {
  const workAt = (size) => {
    const list = new SortedDocuments();
    list.apply(range(size).map((i) => written(`${i}`, 1)));
    list.shown();
    return countWork(() => {
      for (const i of range(300)) {
        const id = `${(i * 7919) % size}`;
        list.apply([[written(id, 2), written(`${id}+`, 2), { id }][i % 3]]);
        assert.equal(list.shown()[1].get(id), [2, 1, undefined][i % 3]);
      }
    });
  };
  const [short, long] = [workAt(1000), workAt(50_000)];
  assert.ok(short > 0 && long < 1.5 * short, `${short} and ${long}`);
});
