// Makes the patterns in zod's JSON Schema match what zod accepts. A pattern has no flags, and zod just drops them.

import { rulesOf } from './zod.js';

const PATTERN_BYTES_MAX = 4096;
const LAST_CASED_CHARACTER = 0x1e943;
/** A class, an escape, the beginning of a named group, or any other character. */
const PATTERN_PART = /\[(?:\\.|[^\]\\])*\]|\\(?:[pPu]\{[^}]*\}|u[\da-fA-F]{4}|x[\da-fA-F]{2}|c?.)|\(\?<[^=!>]+>|./gsu;
/** zod parses these formats, and its patterns for them lack addresses such as ::ffff:192.0.2.1.
 *  @type {Map<unknown, string>} */
const MISSING_ALTERNATIVES = new Map([
  ['ipv6', String.raw`|^[\da-fA-F:]+:(\d{1,3}\.){3}\d{1,3}$`],
  ['cidrv6', String.raw`|^[\da-fA-F:]+:(\d{1,3}\.){3}\d{1,3}/\d{1,3}$`],
]);

/** @type {string[]} */
const casedCharacters = [];

/** The engine tells which characters the flag i adds to a part, or takes from a negated class.
 *  @param {string} part @param {string} unicode the flag u, or nothing */
function caselessPart(part, unicode) {
  if (/^([()*+?{}|^$.\]]|\\[bBk1-9])/.test(part)) return part;
  if (casedCharacters.length === 0) {
    for (let point = 0; point <= LAST_CASED_CHARACTER; point++) {
      const character = String.fromCodePoint(point);
      if (/\p{Changes_When_Casemapped}/u.test(character)) casedCharacters.push(character);
    }
  }
  const [exact, caseless] = [unicode, `${unicode}i`].map((flags) => new RegExp(`^${part}$`, flags));
  const isNegated = part.startsWith('[^');
  const others = casedCharacters.filter((each) => exact.test(each) === isNegated && caseless.test(each) !== isNegated);
  if (others.length === 0) return part;
  const [, opening = '[', inner = part] = /^(\[\^?)(.*)\]$/s.exec(part) ?? [];
  return `${opening}${others.join('')}${inner.replace(/^-/, '\\-')}]`;
}

/** Returns a pattern with the meaning of the expression, or nothing. @param {RegExp} regex */
export function patternOf({ source, flags }) {
  const unicode = flags.includes('u') ? 'u' : '';
  const parts = source.match(PATTERN_PART) ?? [];
  // Without the flag u, an emoji is two surrogates. A node sees one character.
  const takesSurrogate = (/** @type {string} */ part) => /^(?!\[\^).*\\u/.test(part) && RegExp(part).test('\ud83d');
  if (flags.includes('v') || (!unicode && parts.some(takesSurrogate))) return undefined;
  const translated = parts.map((part) => {
    if (part === '.' && flags.includes('s')) return '[^]';
    if (part === '^' && flags.includes('m')) return '(?<!.)';
    if (part === '$' && flags.includes('m')) return '(?!.)';
    return flags.includes('i') ? caselessPart(part, unicode) : part;
  });
  const pattern = flags.includes('y') ? `^(?:${translated.join('')})` : translated.join('');
  return pattern === source || new TextEncoder().encode(pattern).length <= PATTERN_BYTES_MAX ? pattern : undefined;
}

/** Corrects the patterns that zod has written for one subschema.
 *  @param {any} model @param {any} json @param {string} field names it in an error */
export function correctZodPatterns(model, json, field) {
  const withPatterns = rulesOf(model).filter((rule) => rule.pattern);
  const rules = [...new Map(withPatterns.map((rule) => [rule.pattern, rule])).values()];
  const holders = [json, ...(json.allOf ?? [])].filter((each) => each.pattern);

  for (const [i, { pattern: regex, format }] of rules.entries()) {
    // From 4.7 on, zod spells out the flag i, but still drops the others. The pattern is then found by position.
    const byPosition = regex.flags.includes('i') && holders.length === rules.length ? holders[i] : undefined;
    const holder = byPosition ?? holders.find((each) => each.pattern === regex.source);
    if (!holder) continue;

    // The position of includes() counts line ends too.
    const pattern = patternOf(format === 'includes' ? RegExp(regex, 's') : regex);
    if (!pattern) {
      const remedy = 'Rewrite it with the flag u, or move it into refine(), which only writes through the model obey.';
      throw new TypeError(`${field} has the pattern ${regex}, to which a node would give another meaning. ${remedy}`);
    }
    holder.pattern = pattern + (MISSING_ALTERNATIVES.get(format) ?? '');
  }
}
