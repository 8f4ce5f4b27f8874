// Goal: every shell reads a value in an offered command as one word with exactly that text.
// Method: the console and `coracle import` quote awkward texts, and the real shells print them back.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { test } from 'node:test';

import { quote } from '../../../src/web/console/shared/curl.js';

const SHELLS = [['sh'], ['bash'], ['zsh', '--no-rcs'], ['fish', '--no-config']];
const OFFERS_AT_ONCE = 5;
const SIGNS = ['\\', "'", '"', 'n', '\n', '\u202e'];
const TEXTS = [
  ...["a\\';echo hi;#", '=sh', '%self', '~', '*', '{a,b}', '$HOME', '$(echo)', '(echo)', '`echo`', '!!', 'a b', 'a=b'],
  ...['http://[::1]:8001/?a&b', 'größe', '\x1b[2J1', '\r\t\x7f\u009b', '\nü', '\n%s', '$&'],
  ...SIGNS.flatMap((first) => SIGNS.flatMap((second) => SIGNS.map((third) => first + second + third))),
];

/** The import offers each field of an object as the place of the documents, before it contacts a node.
 * @param {string[]} texts @returns {string[]} */
function quoteByImport(texts) {
  const words = [];
  for (let at = 0; at < texts.length; at += OFFERS_AT_ONCE) {
    const input = JSON.stringify(Object.fromEntries(texts.slice(at, at + OFFERS_AT_ONCE).map((text) => [text, [{}]])));
    const { stderr } = spawnSync(process.env.CORACLE_BIN, ['import', '-'], { input, encoding: 'utf8' });
    for (const [, word] of stderr.matchAll(/--documents=(.*?) {2}1 document/gs)) words.push(word);
  }
  return words;
}

for (const [name, words] of Object.entries({ console: TEXTS.map(quote), program: quoteByImport(TEXTS) })) {
  test(`the words of the ${name} cannot control a terminal`, () => {
    assert.doesNotMatch(words.join(), /(?![\n\t])[\p{Cc}\u202e]/u);
  });
  for (const [shell, ...options] of SHELLS) {
    test(`${shell} reads the words of the ${name}`, () => {
      const input = `printf '%s|' ${words.join(' ')}\n`;
      const env = { ...process.env, LC_ALL: 'C.UTF-8' };
      const printed = execFileSync(shell, [...options, '-c', input], { env, encoding: 'utf8' });
      assert.deepEqual(printed.split('|'), [...TEXTS, '']);
    });
  }
}
