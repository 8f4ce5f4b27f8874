// The recipe for `node --test` in docs/recipes.md passes as it stands, and leaves no node behind: a node would keep the
// runner's stderr open. Its block is marked `javascript`, since the page's `js` blocks are one other program.
// The commands that rename a collection run here on one that has every kind of declaration.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { newProject } from '../lib/project.js';

const page = readFileSync(new URL('../../../docs/recipes.md', import.meta.url), 'utf8');
const env = { PATH: `${dirname(process.env.CORACLE_BIN)}:${process.env.PATH}` };
const cluster = withCluster();

test('the recipe for node --test', { timeout: 60000 }, async (t) => {
  const cwd = newProject(t);
  writeFileSync(join(cwd, 'shop.test.mjs'), /^```javascript\n([^]*?)^```$/m.exec(page)[1]);
  const words = ['--test', 'shop.test.mjs'];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd, env, signal: t.signal });
  assert.match(stdout, /\bpass 1\n/);
});

test('a renamed collection keeps its declarations and deadlines', { timeout: 60000 }, async (t) => {
  const db = new Coracle(cluster.leader.url);
  const [jobs, work, other] = ['jobs', 'work', 'jobs2'].map((name) => db.collection(name));
  await jobs.index('title', { unique: true, collation: 'caseless' });
  await jobs.schema({ required: ['title'] });
  await jobs.declareSearch({ title: 2 }, { language: 'english' });
  await jobs.put('a', { title: 'Row', collection: 'jobs' }, { expiresIn: 3600 });
  await other.put('b', {});

  const commands = /^## Renaming a collection\n[^]*?^```\n([^]*?)^```$/m.exec(page)[1].replace(/^(\$ |…$)/gm, '');
  const options = { cwd: newProject(t), env: { ...env, CORACLE_NODE: cluster.leader.url }, signal: t.signal };
  await promisify(execFile)('sh', ['-ec', commands], options);

  assert.deepEqual(await work.list().toArray(), await jobs.list().toArray());
  assert.ok((await work.timeLeft('a')) < 4000);
  assert.deepEqual(await work.getSchema(), { required: ['title'] });
  const { fields, language } = await work.getSearch();
  assert.deepEqual([fields, language], [{ title: 2 }, 'english']);
  const index = (await db.request('GET', '/v1/indexes')).body.find(({ collection }) => collection === 'work');
  assert.equal(index.collation, 'caseless');
  await assert.rejects(work.add({ title: 'Row' }), { code: 'not_unique' });
});
