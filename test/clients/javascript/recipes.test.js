// The recipe for `node --test` in docs/recipes.md passes as it stands, and leaves no node behind: a node would keep the
// runner's stderr open. Its block is marked `javascript`, since the page's `js` blocks are one other program.
// The commands that rename a collection run here on one that has every kind of declaration.
// The reference's recipe that renames a field runs while two versions of a program write.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { Coracle, exists, increment, jsonPatch } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { newProject } from '../lib/project.js';

const page = readFileSync(new URL('../../../docs/recipes.md', import.meta.url), 'utf8');
const env = { PATH: `${dirname(process.env.CORACLE_BIN)}:${process.env.PATH}` };
const cluster = withCluster();

test('the recipe for node --test', { timeout: 60000 }, async (t) => {
  const cwd = newProject(t);
  writeFileSync(join(cwd, 'coracle.json'), /^```json\n([^]*?)^```$/m.exec(page)[1]);
  writeFileSync(join(cwd, 'shop.test.mjs'), /^```javascript\n([^]*?)^```$/m.exec(page)[1]);
  const words = ['--test', 'shop.test.mjs'];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd, env, signal: t.signal });
  assert.match(stdout, /\bpass 1\n/);
});

test('a renamed collection keeps its declarations and deadlines', { timeout: 60000 }, async (t) => {
  const db = new Coracle(cluster.leader.url);
  const [errands, duties, other] = ['errands', 'duties', 'errands2'].map((name) => db.collection(name));
  await errands.index('title', { unique: true, collation: 'caseless' });
  await errands.schema({ required: ['title'] });
  await errands.declareSearch({ title: 2 }, { language: 'english' });
  await errands.put('a', { title: 'Row', collection: 'errands' }, { expiresIn: 3600 });
  await other.put('b', {});

  const block = /^## Migration: rename a collection\n[^]*?^```\n([^]*?)^```$/m.exec(page)[1];
  const commands = block.replace(/^(\$ |…$)/gm, '');
  const options = { cwd: newProject(t), env: { ...env, CORACLE_NODE: cluster.leader.url }, signal: t.signal };
  await promisify(execFile)('sh', ['-ec', commands], options);

  assert.deepEqual(await duties.list().toArray(), await errands.list().toArray());
  assert.ok((await duties.timeLeft('a')) < 4000);
  assert.deepEqual(await duties.getSchema(), { required: ['title'] });
  const { fields, language } = await duties.getSearch();
  assert.deepEqual([fields, language], [{ title: 2 }, 'english']);
  const index = (await db.request('GET', '/v1/indexes')).body.find(({ collection }) => collection === 'duties');
  assert.equal(index.collation, 'caseless');
  await assert.rejects(duties.add({ title: 'Row' }), { code: 'not_unique' });
});

test('a field is renamed while old and new programs write', { timeout: 60000 }, async () => {
  const db = new Coracle(cluster.leader.url);
  const wallets = db.collection('wallets');
  const [OLD, NEW] = [['points', 'mail'], ['credit', 'email']];
  // For each version: the names that it reads, and those that it also writes.
  const VERSIONS = [undefined, [OLD], [OLD, NEW], [NEW, OLD], [NEW]];
  const expected = new Map(['a', 'b', 'c'].map((id) => [id, { credit: 500, email: id }]));
  await wallets.addAll(Array.from(expected.keys(), (id) => ({ id, points: 500, mail: id })));

  let [running, turn, hasEnded, onRound] = [[1], 0, false, () => {}];
  const fields = (version, amount, address) =>
    Object.assign({}, ...VERSIONS[version].map(([a, b]) => ({ [a]: amount, [b]: address })));
  /** Each turn gives a wallet a new address. A new wallet then takes the old one, which must be free. */
  async function act(version, id) {
    const [[amount, address]] = VERSIONS[version];
    const [wallet, stored] = [expected.get(id), await wallets.get(id)];
    assert.deepEqual([stored[amount], stored[address]], [wallet.credit, wallet.email], `version ${version}`);
    const [step, freed, taken] = [turn % 2 ? 10 : -7, wallet.email, `mail-${++turn}`];
    await wallets.patch(id, fields(version, increment(step), taken));
    expected.set(id, { credit: wallet.credit + step, email: taken });
    await wallets.add({ id: taken, ...fields(running.at(-1), 1, freed) });
    expected.set(taken, { credit: 1, email: freed });
  }
  const rounds = async (n) => {
    while (n-- > 0) await new Promise((resolve) => (onRound = resolve));
  };
  async function runPrograms() {
    for (; !hasEnded; onRound()) {
      const now = running;
      for (const id of 'abc') for (const version of now) await act(version, id);
    }
  }
  async function deploy(version) {
    running = [version - 1, version];
    await rounds(3);
    for (const each of running) await assert.rejects(wallets.add(fields(each, 1, 'a')), { code: 'not_unique' });
    running = [version];
    await rounds(2);
  }
  const reference = readFileSync(new URL('../../../docs/reference/schemas.md', import.meta.url), 'utf8');
  const recipe = /^## Rename a field without downtime\n[^]*?^```js\n([^]*?)^```$/m.exec(reference)[1];
  const steps = recipe.replace(/^\/\/ Deploy version (\d).*/gm, 'await deploy($1);');
  const migrate = new (async () => {}).constructor('db', 'deploy', 'exists', 'jsonPatch', steps);
  await Promise.all([runPrograms(), migrate(db, deploy, exists, jsonPatch).finally(() => (hasEnded = true))]);

  const stored = await wallets.list().toArray();
  assert.deepEqual(new Map(stored.map(({ id, ...wallet }) => [id, wallet])), expected);
  await assert.rejects(wallets.patch('a', { credit: -1 }), { code: 'schema_violated' });
});
