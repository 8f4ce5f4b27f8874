// Generates the documents of joins.mjs and reports.mjs.

/** All copies of a database have the same shape, and share no id.
 *  @typedef {{scale: number, copy?: number, copies?: number}} Size */

const WORDS = (
  'anchor bay cargo deck estuary ferry gull harbour island jetty keel lantern mast net oar pier quay rope sail tide'
).split(' ');

/** A permutation of the numbers below `count`. @param {number} i @param {number} count */
const scatter = (i, count) => (i * 1000003 + 17) % count;
/** @param {number} number */
export const time = (number) => new Date(Date.UTC(2025, 0) + number * 300007).toISOString();
/** @template V @param {number} length @param {() => V} make */
export const several = (length, make) => Array.from({ length }, make);

/** Returns the random choices, which are the same in each run. @param {Size} size */
export function generator({ scale, copy = 0, copies = 1 }, seed = 1) {
  let state = seed;
  const random = () => (state = (state * 48271) % 2147483647) / 2147483647;
  const threeDigits = () => Math.floor(random() * 1000);
  const any = (/** @type {any[]} */ list) => list[Math.floor(random() * list.length)];
  return {
    any,
    /** Both ends are included, and at most a million apart. @param {number} low @param {number} high */
    between: (low, high) => low + ((threeDigits() * 1000 + threeDigits()) % (high - low + 1)),
    chance: (/** @type {number} */ share) => random() < share,
    /** Prefers a few elements. @param {any[]} list */
    often: (list) => list[scatter(Math.floor(random() ** 2 * list.length), list.length)],
    words: (/** @type {number} */ count) => several(count, () => any(WORDS)).join(' '),
    /** `make` gets two unique numbers, one ascending and one scattered. Sorts use them, so ties decide nothing.
     *  @param {number} count @param {(number: number, scattered: number) => object} make @returns {any[]} */
    table(count, make) {
      const length = Math.ceil(count * scale);
      return Array.from({ length }, (_, i) => make(i * copies + copy + 1, scatter(i * 7919, length)));
    },
  };
}
