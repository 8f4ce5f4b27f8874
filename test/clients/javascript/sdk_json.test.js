// The JSON of the JavaScript client: numbers keep their digits, and no value is lost in silence. Random numbers are
// read in many surroundings, since parse() takes short cuts that depend on them.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ExactNumber, parse, stringify } from '../../../sdk/js/src/json.js';

/** Returns the digits and the exponent of a number, in one form for each value. */
function normalForm(text) {
  const [, whole, fraction = '', exponent = 0] = /^(-?\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(text);
  let [digits, power] = [BigInt(whole + fraction), exponent - fraction.length];
  for (; digits !== 0n && digits % 10n === 0n; digits /= 10n) power++;
  return digits === 0n ? '0' : `${digits}e${power}`;
}

function expected(text) {
  const number = Number(text);
  if (/^-?\d+$/.test(text)) return Number.isSafeInteger(number) ? number : BigInt(text);
  return Number.isFinite(number) && normalForm(text) === normalForm(`${number}`) ? number : new ExactNumber(text);
}

test('a number is a double only if that keeps it', () => {
  const double = fc.double({ noNaN: true, noDefaultInfinity: true });
  const number = fc.oneof(
    double.map(String),
    double.map((value) => value.toPrecision(17)),
    fc.stringMatching(/^-?(0|[1-9]\d{0,20})(\.\d{1,20})?([eE][+-]?\d{1,3})?$/),
    fc.constantFrom('9007199254740992', '100000000000000000000', '1e-05', '1.50', '1e999', '1e-999'),
  );
  const property = fc.property(fc.array(number, { minLength: 1 }), fc.constantFrom(',', ', '), (numbers, comma) => {
    const list = numbers.join(comma);
    // JavaScript puts the field "1" first, so the string takes the position of the numbers.
    const text = `{"list":[${list}]${comma}"1":"[${list}]\\"","last":${numbers[0]}}`;
    assert.deepEqual(parse(text), { list: numbers.map(expected), 1: `[${list}]"`, last: expected(numbers[0]) });
  });
  fc.assert(property, { numRuns: 1000 });
});

test('one long number is found among look-alikes, and among few or many numbers that fit', () => {
  const number = fc.oneof(
    fc.stringMatching(/^-?[1-9]\d{13,17}$/),
    fc.stringMatching(/^-?[1-9]\d{0,8}\.\d{7,16}([eE][+-]?\d\d)?$/),
    fc.stringMatching(/^-?\d(\.\d{1,14})?[eE][+-]?0{0,2}[1-4]\d\d$/),
  );
  const space = fc.constantFrom('', ' ', '\r\n\t');
  const property = fc.property(number, space, fc.nat(20), fc.constantFrom('a', ':'), (text, gap, count, start) => {
    const others = { alike: start + text, fit: Array.from({ length: count }, (_, i) => 1 / (i + 3) / 7) };
    const read = parse(`[${JSON.stringify(others)},{"__proto__":${gap}${text}${gap}}]`);
    assert.deepEqual(read, [others, { ['__proto__']: expected(text) }]);
    assert.deepEqual(parse(`[${gap}${text}]`), [expected(text)]);
  });
  fc.assert(property, { numRuns: 2000 });
});

test('values that JSON would lose are refused', () => {
  class Private {
    #n = 1;
    get n() {
      return this.#n;
    }
  }
  const circle = {};
  circle.next = circle;
  const values = [
    ...[NaN, Infinity, Object(NaN), new Date(NaN), () => 1, Symbol('a'), [undefined], new Array(1), circle],
    ...[new Set([1]), new Map(), new WeakMap(), Promise.resolve(), { then() {} }, /a/, new Error('a'), new Private()],
    ...[new Float32Array(1), new ArrayBuffer(1), new Blob(['a']), [1].values(), new URLSearchParams('a=1')],
    structuredClone(new ExactNumber('12345678901234567890.5')),
    Object.defineProperty({}, 'toJSON', { value: () => NaN }),
  ];
  for (const [i, value] of values.entries()) {
    for (const whole of [value, { a: value }, { a: [value], n: 1n }]) {
      assert.throws(() => stringify(whole), TypeError, `value ${i}`);
    }
  }
  assert.throws(() => stringify({ tags: new Set() }), { message: '"tags": JSON has no Set. Use Array.from().' });
});

test('other values are written as JSON.stringify() writes them', () => {
  class Cart {
    items = [1];
    clear = () => {};
    *[Symbol.iterator]() {}
  }
  const values = [new Cart(), new (class {})(), new Date(0), new URL('http://a/'), Buffer.from('a'), Object('a')];
  for (const value of [...values, undefined, null, { toJSON: () => null }, Object.create(null), '\ud800']) {
    assert.equal(stringify({ value }), JSON.stringify({ value }));
  }
  assert.equal(stringify([2n ** 64n, new ExactNumber('0.10')]), '[18446744073709551616,0.10]');
});
