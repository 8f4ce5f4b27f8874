// Which lines two texts do not share.

const CELLS_MAX = 4e6; // of the table by which they are matched in order; larger texts are compared as sets

/** @param {string[]} lines @param {string[]} others @returns {number[]} */
function missing(lines, others) {
  const known = new Set(others);
  return lines.flatMap((line, n) => (known.has(line) ? [] : [n]));
}

/** How many lines the rests of both share, from each pair of places on. @param {string[]} a
 * @param {string[]} b */
function shared(a, b) {
  const rows = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      rows[i][j] = a[i] === b[j] ? rows[i + 1][j + 1] + 1 : Math.max(rows[i + 1][j], rows[i][j + 1]);
  return rows;
}

/** The numbers of the lines that the other text does not have, from 0. @param {string[]} a
 * @param {string[]} b */
export function differences(a, b) {
  if (a.length * b.length > CELLS_MAX) return [missing(a, b), missing(b, a)];
  const rows = shared(a, b);
  /** @type {[number[], number[]]} */
  const different = [[], []];
  let [i, j] = [0, 0];
  while (i < a.length && j < b.length) {
    if (a[i] === b[j]) [i, j] = [i + 1, j + 1];
    else if (rows[i + 1][j] >= rows[i][j + 1]) different[0].push(i++);
    else different[1].push(j++);
  }
  while (i < a.length) different[0].push(i++);
  while (j < b.length) different[1].push(j++);
  return different;
}
