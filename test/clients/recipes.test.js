// The recipe for `node --test` in docs/recipes.md passes as it stands, and leaves no node behind: a node would keep the
// runner's stderr open. Its block is marked `javascript`, since the page's `js` blocks are one other program.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { newProject } from './lib/project.js';

test('the recipe for node --test', { timeout: 60000 }, async (t) => {
  const page = readFileSync(new URL('../../docs/recipes.md', import.meta.url), 'utf8');
  const cwd = newProject(t);
  writeFileSync(join(cwd, 'shop.test.mjs'), /^```javascript\n([^]*?)^```$/m.exec(page)[1]);
  const env = { PATH: `${dirname(process.env.CORACLE_BIN)}:${process.env.PATH}` };
  const words = ['--test', 'shop.test.mjs'];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd, env, signal: t.signal });
  assert.match(stdout, /\bpass 1\n/);
});
