// The page's modules as tsc and ESLint see them: each type is right, and no text of users becomes markup.

import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const LIMIT_MS = 300000;

/** Throws with what it printed, if it found anything. */
function run(tool, ...options) {
  const program = `${root}/test/clients/node_modules/.bin/${tool}`;
  try {
    execFileSync(program, options, { cwd: root, encoding: 'utf8', timeout: LIMIT_MS });
  } catch ({ stdout, message }) {
    throw new Error(stdout || message);
  }
}

test('types', () => run('tsc', '--project', 'test/clients/console'));
test('ESLint', () =>
  run('eslint', '--config', 'test/clients/console/eslint.config.js', '--ignore-pattern', '**/*.test.js',
    'src/web/console', 'test/clients/console'));
test('ESLint, on the tests and examples', () =>
  run('eslint', '--config', 'test/clients/eslint.config.js', 'test', 'docs/examples'));
