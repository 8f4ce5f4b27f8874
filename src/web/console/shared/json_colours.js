// Colours for a line of JSON. No token spans two lines, so a line needs no context, and its text may be wrong.

import { make } from './dom.js';

/** A longer line gets no colours, since drawing it would slow down typing. */
export const COLOURED_LENGTH_MAX = 10000;

const TOKEN = /"(?:[^"\\]|\\.)*"?|[{}[\],:]|\s+|[^\s"{}[\],:]+/gs;

/** @param {string} token @param {string} rest what follows it in its line */
function classOf(token, rest) {
  if (token.startsWith('"')) return /^\s*:/.test(rest) ? 'json-name' : 'json-string';
  if (/^-?\d/.test(token)) return 'json-number';
  return /^(true|false|null)$/.test(token) ? 'json-word' : undefined;
}

/** Returns the line in coloured parts. The token at the offset `wrong` is underlined.
 * @param {string} line @returns {Child[]} */
export function coloured(line, wrong = -1) {
  if (line.length > COLOURED_LENGTH_MAX) return [line];
  const parts = Array.from(line.matchAll(TOKEN), ({ 0: token, index }) => {
    const end = index + token.length;
    const kind = index <= wrong && wrong < end ? 'json-wrong' : classOf(token, line.slice(end));
    return kind ? make('span', { class: kind }, token) : token;
  });
  if (wrong === line.length) parts.push(make('span', { class: 'json-wrong' }, ' ')); // something is missing there
  return parts;
}
