// The manual's examples in JavaScript compile as TypeScript, with the packed client and the options of `tsc --init`.

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { PROGRAMS, programOf } from '../lib/manual.js';
import { compile, initProject } from '../lib/typescript.js';

// JavaScript has no annotations, and the examples know that their documents exist.
const ALLOWED = /^TS(7006|7031|18046|18047|18048|2531|2532):|parameter of type 'never\[\]'/;

function patchesInText() {
  const patches = readFileSync(new URL('../../../docs/clients.md', import.meta.url), 'utf8').match(/(?<=`)\{(acl|lines):[^`]+/g);
  assert.equal(patches.length, 2);
  return patches;
}

test('the examples compile', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'coracle-manual-'));
  t.after(() => rmSync(folder, { recursive: true }));
  initProject(folder, fileURLToPath(new URL('../../../sdk/js', import.meta.url)));
  const sources = {};
  for (const page of PROGRAMS.js) {
    sources[`${page.replace(/\W/g, '_')}.ts`] = programOf(page, 'js').replaceAll('./coracle.mjs', 'coracle');
  }
  // An application also exports its model, its collections and their results.
  sources['docs_clients_md.ts'] += `
    const ofModel = [await kayaks.patch('red', { seats: increment(1) }), await kayaks.paginate({})] as const;
    export { Kayak, kayaks, kayak, oar, second, ofModel };
    const orders = db.collection<{ lines: { sku: string; n: number }[]; acl: { readers: string[] } }>('orders');
    import { exclude } from 'coracle';
    ${patchesInText().map((patch) => `await orders.patch('a', ${patch});`).join('\n')}`;
  for (const [file, source] of Object.entries(sources)) writeFileSync(join(folder, file), source);
  writeFileSync(join(folder, 'node.d.ts'), "declare module 'node:*';");
  const errors = compile(folder).filter(({ text }) => !ALLOWED.test(text));
  assert.equal(errors.map(({ file, line, text }) => `${file}: ${sources[file].split('\n')[line - 1]}\n${text}`).join('\n'), '');
});
