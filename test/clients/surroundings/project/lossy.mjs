import assert from 'node:assert/strict';
import { Coracle, gt, increment } from 'coracle';

const db = new Coracle(process.env.NODES, { transport: process.argv[2] });
await Promise.all(Array.from({ length: 30 }, () => db.collection('posts').patch('first', { likes: increment(1) })));
const change = db.collection('prices').patchAll({ cents: gt(0) }, { cents: increment(10) });
assert.equal(await change, 1);
