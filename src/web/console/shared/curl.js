// The line for a terminal that does what the page does, and the way to the clipboard.

import { token } from './token.js';

const ARGUMENT_MAX = 100000; // bytes that a shell passes on in one argument, with room to spare

// Between single quotes, only fish takes a backslash as an escape. It is safe there before a letter, a digit or ".
const SPECIAL = /'|\\(?![A-Za-z\d"])/g;
// Line breaks and tabs stay, so that JSON keeps its layout.
const CONTROL = /(?![\n\t])[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** The shells have no escape for control characters in common, so printf writes them. @param {string} character */
function byPrintf(character) {
  const octal = [...new TextEncoder().encode(character)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return `'"$(printf '${octal.join('')}')"'`;
}

/** Returns the text as one word for sh, bash, zsh and fish, like base/shell_word.c. @param {string} text */
export function quote(text) {
  if (/^(?![=%])[\w@%+=:,./-]+$/.test(text)) return text;
  return `'${text.replace(SPECIAL, "'\\$&'").replace(CONTROL, byPrintf)}'`;
}

/**
 * @param {string} url
 * @param {{method?: string, json?: string, headers?: Record<string, string>, options?: string[]}} [request]
 */
export function curl(url, { method = 'GET', json, headers = {}, options = [] } = {}) {
  const words = ['curl'];
  if (method !== 'GET') words.push('-L');
  if (json !== undefined) words.push('--json', json.length > ARGUMENT_MAX ? '@document.json' : quote(json));
  const usual = json === undefined ? 'GET' : 'POST';
  if (method !== usual) words.push('-X', method);
  if (token()) words.push('-H "Authorization: Bearer $CORACLE_TOKEN"'); // the line is there to be seen
  for (const [name, value] of Object.entries(headers)) words.push('-H', quote(`${name}: ${value}`));
  // Nobody could read a filter as JSON in a URL, so curl does the escaping.
  const [path, query = ''] = url.split('?');
  const filter = json === undefined && query.split('&').find((parameter) => parameter.startsWith('filter='));
  if (!filter) return [...words, ...options, quote(url)].join(' ');
  const rest = query.split('&').filter((parameter) => parameter !== filter).join('&');
  const target = quote(rest ? `${path}?${rest}` : path);
  return [...words, ...options, '-G', target, '--data-urlencode', quote(decodeURIComponent(filter))].join(' ');
}

/** Pages that came from another host over plain HTTP have no navigator.clipboard. @param {string} text */
export async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const field = document.createElement('textarea');
  const focused = /** @type {HTMLElement | null} */ (document.activeElement);
  field.value = text;
  (document.querySelector('dialog[open]') ?? document.body).append(field);
  field.select();
  const done = document.execCommand('copy');
  field.remove();
  focused?.focus();
  if (!done) throw new Error('The browser denied access to the clipboard');
}
