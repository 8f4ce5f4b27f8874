// A schema's patterns against RegExp with the flag u: random patterns, some of them damaged, on random texts.
// CORACLE_PATTERNS sets their number.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask, each } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { Dice, SEED } from '../lib/random.js';

const PATTERNS = Number(process.env.CORACLE_PATTERNS ?? 60);
const cluster = withCluster(['--storage=memory']);
const dice = new Dice();

const CHARACTERS = [...'ababc1_ -A.\né😀Ж\u2028'];
const ATOMS = String.raw`a b a b c 1 é 😀 . \d \D \w \W \s \S \p{L} \P{Ll} \p{gc=Nd} \u00e9 \u{1F600} \ud83d\ude00
  \ud83d \x41 \n \cJ \. \p{Extended_Pictographic}`.split(/\s+/);
const CLASS_ITEMS = [...ATOMS, 'a-c', '0-é', 'b-😀', '\\b', '\\-', '^', '['];
const COUNTS = ['', '', '', '', '*', '+', '?', '{2}', '{0,2}', '{1,}', '{0}', '*?', '{2,3}?'];

const some = (most, make) => Array.from({ length: dice.below(most + 1) }, make);

function term(levels) {
  const kind = dice.below(14);
  if (kind === 0) return dice.one(['^', '$', '\\b', '\\B']);
  if (kind === 1 && levels > 0) return `${dice.one(['(?=', '(?!', '(?<=', '(?<!'])}${choice(levels - 1)})`;
  if (kind < 5 && levels > 0) return `${dice.one(['(', '(?:'])}${choice(levels - 1)})${dice.one(COUNTS)}`;
  if (kind >= 7) return dice.one(ATOMS) + dice.one(COUNTS);
  return `[${dice.one(['', '', '^'])}${some(3, () => dice.one(CLASS_ITEMS)).join('')}]${dice.one(COUNTS)}`;
}

function choice(levels) {
  const sequence = some(3, () => term(levels)).join('');
  return dice.chance(30) ? `${sequence}|${choice(levels)}` : sequence;
}

function randomCase() {
  const characters = [...(dice.chance(50) ? choice(3) : `^(?:${choice(3)})$`)];
  if (dice.chance(15)) characters.splice(dice.below(characters.length + 1), 0, dice.one([...'(){*?']));
  const texts = Array.from({ length: 12 }, () => some(6, () => dice.one(CHARACTERS)).join(''));
  return { pattern: characters.join(''), texts };
}

/** V8 also tries an empty match within a surrogate pair, which the standard does not. */
function search(sticky, text) {
  let position = 0;
  for (const character of [...text, '']) {
    sticky.lastIndex = position;
    if (sticky.test(text)) return true;
    position += character.length;
  }
  return false;
}

function compile(pattern) {
  try {
    return new RegExp(pattern, 'uy');
  } catch {
    return null;
  }
}

test(`${PATTERNS} random patterns match what they match in Node.js (seed ${SEED})`, async () => {
  const statuses = new Set();
  await each(Array.from({ length: PATTERNS }, randomCase), async ({ pattern, texts }, index) => {
    const path = `/v1/collections/c${index}`;
    const body = { properties: { text: { pattern } } };
    const declared = await ask(cluster.leader, 'PUT', `${path}/schema/current`, { body });
    const sticky = compile(pattern);
    statuses.add(declared.status);
    assert.equal(declared.status, sticky === null ? 400 : 201, `${pattern}: ${declared.text}`);
    if (sticky === null) return;
    await each(texts, async (text) => {
      const { status } = await ask(cluster.leader, 'POST', path, { body: { text } });
      statuses.add(status);
      assert.equal(status, search(sticky, text) ? 201 : 422, `${pattern} on ${JSON.stringify(text)}`);
    });
    await ask(cluster.leader, 'DELETE', `${path}/schema/current`);
  });
  assert.deepEqual([...statuses].sort(), [201, 400, 422]);
});
