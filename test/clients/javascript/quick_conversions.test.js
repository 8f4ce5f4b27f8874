// Goal: the client's own fast conversions of times, ids and UTF-8 agree with those of JavaScript.
// Method: random and extreme values go through both.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dateOfStoredTime, isoTextOf } from '../../../sdk/js/src/iso_times.js';
import { stringify } from '../../../sdk/js/src/json.js';
import { ResponseReader } from '../../../sdk/js/src/response.js';
import { newId } from '../../../sdk/js/src/time.js';
import { Dice, SEED } from '../lib/random.js';

test(`times, seed ${SEED}`, () => {
  const dice = new Dice(SEED);
  const edges = ['0000-01-01', '0099-12-31', '1000-01-01', '1970-01-01', '2024-03-01', '+010000-01-01'].map(Date.parse);
  const drawn = Array.from({ length: 20_000 }, () => (dice.below(4e6) - 8e5) * 86_400_000 + dice.below(86_400_000));
  for (const ms of [...edges.flatMap((edge) => [edge - 1, edge]), ...drawn, 8.64e15, NaN]) {
    const date = new Date(ms);
    assert.equal(isoTextOf(date), date.toJSON());
    const year = date.getUTCFullYear();
    assert.equal(dateOfStoredTime(date.toJSON())?.getTime(), year >= 1000 && year <= 9999 ? ms : undefined);
  }
  assert.deepEqual(dateOfStoredTime('2026-02-31T09:00:00.000Z'), new Date('2026-02-31T09:00:00.000Z'));
  for (const other of ['2026-03-01T09:00:00.000001Z', '2026-03-01T09:00:00Z', '2026-13-01T09:00:00.000Z', 7]) {
    assert.equal(dateOfStoredTime(other), undefined);
  }
});

test('Dates in documents', () => {
  const [at, own] = [new Date(0), Object.assign(new Date(0), { toISOString: () => 'its own text' })];
  for (const value of [at, { at, list: [at, -0], unset: undefined }, { at, large: 1e30 }, { own }]) {
    assert.equal(stringify(value), JSON.stringify(value));
  }
  assert.throws(() => stringify({ at: new Date(NaN) }), /The date is invalid/);
});

test('ULIDs begin with their time, and grow also while the clock stands still or goes back', (t) => {
  const time = Date.now() + 1000;
  const clock = t.mock.method(Date, 'now', () => time);
  const first = newId();
  const digits = [...first.slice(0, 10)].map((digit) => '0123456789ABCDEFGHJKMNPQRSTVWXYZ'.indexOf(digit));
  assert.equal(digits.reduce((sum, digit) => 32 * sum + digit), time);

  clock.mock.restore();
  // So many ids overflow the random part.
  for (let i = 0, last = first; i < 300_000; i++) {
    const id = newId();
    assert.ok(id > last && /^[0-9A-HJKMNP-TV-Z]{26}$/.test(id), id);
    last = id;
  }
});

test('long responses in UTF-8, also with invalid bytes', () => {
  const valid = Buffer.from('\ufeffaü€😀'.repeat(2000));
  for (const body of [valid, Buffer.concat([valid, Buffer.of(0xff, 0xe2, 0x82)])]) {
    const reader = new ResponseReader();
    reader.add(Buffer.concat([Buffer.from(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n`), body]));
    assert.equal(reader.next('GET').text, body.toString());
  }
});

test(`bodies that arrive in many pieces, seed ${SEED}`, () => {
  const dice = new Dice(SEED);
  for (const unit of ['a', 'aü€😀']) {
    const text = unit.repeat(1 + dice.below(50_000));
    const body = Buffer.from(text).toString('latin1');
    const chunks = body.match(/.{1,3001}/gs).map((chunk) => `${chunk.length.toString(16)}\r\n${chunk}\r\n`);
    const bytes = [
      `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
      `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${chunks.join('')}0\r\n\r\n`,
      `HTTP/1.1 200 OK\r\n\r\n${body}`,
    ].join('');

    const [reader, responses] = [new ResponseReader(), []];
    for (let at = 0; at < bytes.length; ) {
      reader.add(Buffer.from(bytes.slice(at, (at += 1 + dice.below(9000))), 'latin1'));
      for (let next; (next = reader.next('GET')); ) responses.push(next);
    }
    assert.deepEqual([...responses, reader.end()].map((response) => response.text === text), [true, true, true]);
  }
});
