// Goal: the client changes nothing in zod, uses no private name unchecked, and refuses a zod that behaves otherwise.
// Method: the tests read the client's sources, and give it schemas whose behaviour they have changed.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { z } from 'zod';
import { Coracle, jsonSchema } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const UNSUPPORTED = { name: 'TypeError', message: /This version of zod .* supports zod 4\.2 to 4\.7/ };

test("the sources name none of zod's private fields", () => {
  const folder = new URL('../../../sdk/js/src/', import.meta.url);
  for (const file of readdirSync(folder)) {
    const source = readFileSync(new URL(file, folder), 'utf8');
    assert.deepEqual(source.match(/_zod\??\.(?!def\b|toJSONSchema\b)\w+|\b(optin|optout|constr|propValues)\b/g), null, file);
  }
});

test('a zod that copies or skips the value of a check is refused before the first write', async () => {
  const db = new Coracle(cluster.leader.url);
  const doctors = [
    () => z.any().pipe(z.transform(() => ({}))),
    () => z.any().pipe(Object.defineProperty(z.transform((value) => value), 'check', { value: () => z.any() })),
  ];
  for (const transform of doctors) {
    const model = Object.defineProperty(z.object({ n: z.int() }).refine(() => true), 'transform', { value: transform });
    await assert.rejects(db.collection('doctored', { model }).add({ id: 'a', n: 1 }), UNSUPPORTED);
  }
  assert.equal(await db.collection('doctored').count(), 0);
});

test("a zod that ignores a type's own JSON Schema is refused", () => {
  const money = z.custom();
  money._zod.toJSONSchema = () => ({ type: 'string' });
  assert.deepEqual(jsonSchema(z.object({ money })).properties.money, { type: 'string' });

  const output = ({ libraryOptions }) => libraryOptions.override({ zodSchema: money, jsonSchema: {}, path: [] });
  const doctored = { _zod: z.object({ money })._zod, '~standard': { vendor: 'zod', jsonSchema: { output } } };
  assert.throws(() => jsonSchema(doctored), UNSUPPORTED);
});
