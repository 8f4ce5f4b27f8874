// Goal: TypeScript that compiles with a release's declarations also compiles with today's.
//
//     node check.mjs NEW RELEASE...     each is a commit, or the folder of a source tree
//
// Method: uses.mjs instantiates, calls, wraps, stubs and overrides every export of the release's packed package, and
// shapes.mjs adds uses with many types of documents. The uses that compile with the release, under the options of
// `tsc --init`, must compile with NEW. It needs `npm ci` in test/clients.
// Once they all do, tsc also reports each exported result whose type it cannot name.
//
// A later release may add:
//  - Exports, and methods. The stubs replace one method at a time, as with Pick<Collection<T>, 'get'>.
//  - Optional parameters at the end, optional options, and further values of an option.
//  - Optional fields of a result. A required field would break a stub that builds the result.
//  - Type parameters at the end, with defaults.
//  - An overload, but only of a method that has several: with a second one, the parameters of a stub lose their types.
//    Keep the last overload last, since ReturnType and Parameters use it. The new one must take the same type arguments
//    as the others, and their stubs must fit it. `collection` in coracle.d.ts shows how; a new method is simpler.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { LimitError, compile, initProject } from '../../clients/lib/typescript.js';
import { Declarations } from './declarations.mjs';
import { generateShapeUses } from './shapes.mjs';
import { SAMPLES, generateUses } from './uses.mjs';

// These uses of a release are left out, mostly since a later release contradicts them.
const LEFT_OUT = {
  '0.6.0': [
    // Since 0.7.0, Expand also holds collections with a model.
    /^Expand: read/,
    // With a model, the second type argument is a field. `typeof tx.get<A, B>` must fit every overload; a call need not.
    /^(Transaction\.(get|getMany|first|list)|View\.page): (instantiate|forward) .*typeof self\.\w+<\w+, /,
    // The overload of 0.7.0 has other type parameters, so a stub must annotate its parameters.
    /^(Transaction|View)\.groups: delegate/,
  ],
  '0.7.0': [
    // Generic code may write Draft<T> and Stored<T>['id'], as in 0.6.0. These uses spell both with a private type of 0.7.0.
    /^Transaction\.add: wrap function wrap<T, N>/,
    /^Transaction\.(add|put): stub const/,
  ],
};
const isLeftOut = (version, { subject, kind, code }) =>
  LEFT_OUT[version]?.some((pattern) => pattern.test(`${subject}: ${kind} ${code}`));

const [newTree, ...releases] = process.argv.slice(2);
if (!releases.length) {
  console.error('usage: node check.mjs NEW RELEASE...');
  process.exit(2);
}
const scratch = mkdtempSync(join(tmpdir(), 'coracle-typescript-'));
process.on('exit', () => rmSync(scratch, { recursive: true }));

function projectWith(tree) {
  let source = resolve(tree);
  if (!existsSync(source)) {
    source = mkdtempSync(join(scratch, 'source-'));
    execFileSync('git', ['archive', `--output=${source}/js.tar`, tree, 'sdk/js'], { cwd: new URL('../../..', import.meta.url) });
    execFileSync('tar', ['-xf', 'js.tar'], { cwd: source });
  }
  const project = mkdtempSync(join(scratch, 'project-'));
  initProject(project, join(source, 'sdk/js'));
  return project;
}

/** Returns a map from each use that does not compile to its error. */
function failuresOf(project, preamble, uses) {
  const lines = [...preamble, ...uses.map(({ code }, index) => `export namespace use${index} { ${code} }`)];
  writeFileSync(join(project, 'uses.ts'), lines.join('\n'));
  return new Map(compile(project).map(({ file, line, text }) => {
    const use = file === 'uses.ts' && uses[line - 1 - preamble.length];
    assert.ok(use, `${file}:${line}: ${text}`); // For example, an export is gone.
    return [use, text];
  }));
}

/** Like failuresOf, but a use also fails if it takes tsc to a limit. The search ends at the first such use. */
function failuresWithinLimits(project, preamble, uses) {
  try {
    return failuresOf(project, preamble, uses);
  } catch (error) {
    if (!(error instanceof LimitError)) throw error;
    if (uses.length === 1) return new Map([[uses[0], error.message]]);
    console.log(`${error.message} Trying each half of ${uses.length} uses.`);
    const middle = Math.floor(uses.length / 2);
    for (const half of [uses.slice(0, middle), uses.slice(middle)]) {
      const failures = failuresWithinLimits(project, preamble, half);
      if (failures.size) return failures;
    }
    throw error; // No single use causes it, so the limit is too low.
  }
}

/** Returns the uses that compile with the release itself. */
function validUses(project, preamble, uses) {
  // After a syntax error, tsc checks no types. This wrong use proves that it has.
  const wrong = { code: 'new Coracle(1);' };
  const invalid = failuresOf(project, preamble, [...uses, wrong]);
  assert.ok(invalid.has(wrong), `A use has a syntax error: ${[...invalid.keys()][0]?.code}`);
  const valid = uses.filter((use) => !invalid.has(use));
  const unused = new Set(uses.map(({ subject }) => subject));
  for (const { subject } of valid) unused.delete(subject);
  assert.deepEqual([...unused], [], 'No use of these compiles. They may need a sample in uses.mjs.');
  return valid;
}

const newProject = projectWith(newTree);
for (const release of releases) {
  const project = projectWith(release);
  const declarations = new Declarations(join(project, 'node_modules/coracle'));
  const preamble = [...SAMPLES, ...declarations.preamble()];
  const generated = [...generateUses(declarations), ...generateShapeUses()].filter((use) => !isLeftOut(declarations.version, use));
  const uses = validUses(project, preamble, generated);
  const failures = failuresWithinLimits(newProject, preamble, uses);
  // One example of each kind of use is enough.
  const examples = new Map([...failures].reverse().map(([use, error]) => [`${use.subject}: ${use.kind}`, [use.code, error]]));
  for (const [title, [code, error]] of examples) console.log(`BROKEN ${title}\n  ${code}\n  ${error}\n`);
  console.log(`${release}: ${failures.size} of ${uses.length} uses of ${declarations.exports.length} exports are broken.`);
  if (failures.size) process.exitCode = 1;
}
