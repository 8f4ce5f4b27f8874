// The columns of a table: their names, and which of them are numbers, as src/csv/columns.c decides it.

import { Question, shown } from './csv_text.js';

/** The name of a column that is no part of the documents: a file with refused rows says there why each was. */
export const REFUSED = 'refused because';

const CODE = /^(?:0\d+|\d{16,})$/;
const GROUPS = /['.,\s]/g;
const MINUS = /^[-−]/; // in Sweden, Norway and Finland programs write U+2212
const SPACED = /^[1-9]\d{0,2}(?:(?: \d{3})+|(?:\u00a0\d{3})+|(?:\u202f\d{3})+)$/;
/** Numbers as people write them. A space between thousands is believed only beside a decimal sign: 555 123 456
 * may be a telephone's. @param {string} comma between thousands @param {string} point */
const formOf = (comma, point) => {
  const decimals = `\\${point}\\d+`;
  const groups = `[1-9]\\d{0,2}(?:(?:'\\d{3})+|(?:\\${comma}\\d{3})+)`;
  const spaces = `[1-9]\\d{0,2}(?:(?: \\d{3})+|(?:\u00a0\\d{3})+|(?:\u202f\\d{3})+)${decimals}`;
  const science = `\\d(?:${decimals})?E[+-]\\d{2,}`; // as spreadsheets show what is too long for them
  return new RegExp(`^[-−]?(?:(?:0|[1-9]\\d*|${groups})(?:${decimals})?|${spaces}|${science})$`);
};
const FORMS = { comma: formOf('.', ','), point: formOf(',', '.') };
/** @type {Decimal[]} */
const DECIMALS = ['comma', 'point'];

const SIGN = '[A-Z]{3}(?=.)|[ \u00a0\u202f%€$£¥₹₽₺₴₩]|kr\\.?|zł|Kč|Ft|Fr\\.|US';
const BEFORE = new RegExp(`^(?:${SIGN})+`);
const BEHIND = new RegExp(`(?:${SIGN.replace('(?=.)', '(?<=....)')})+$`);

/** The number as JSON has it, with all its digits; undefined: it is none. @param {string} text
 * @param {Decimal} decimal */
export function numberOf(text, decimal) {
  const start = text[0] === '-' || text[0] === '−' ? 1 : 0;
  const first = text.charCodeAt(start);
  if (!(first >= 48 && first <= 57) || !FORMS[decimal].test(text)) return undefined;
  if (CODE.test(text.slice(start))) return undefined;
  const point = decimal === 'comma' ? ',' : '.';
  return (start ? '-' : '') + text.slice(start).replace(GROUPS, (sign) => (sign === point ? '.' : ''));
}

/** The same without a currency's sign and the like beside it: -$9.50, 9,50 €, 12%, EUR 9.50, SAP's 9,50-, and
 * the (9.50) of accountants. Here 1 200 is a number, too. @param {string} text @param {Decimal} decimal */
function signedNumberOf(text, decimal) {
  let bare = text;
  let isNegative = false;
  for (let length = 0; length !== bare.length;) {
    ({ length } = bare);
    bare = bare.replace(BEFORE, '').replace(BEHIND, '');
    if (isNegative) continue;
    const unsigned = /^\((.*)\)$/s.exec(bare)?.[1] ?? bare.replace(/^[-−]|-$/, '');
    isNegative = unsigned !== bare;
    bare = unsigned;
  }
  if (MINUS.test(bare)) return undefined;
  const number = SPACED.test(bare) ? bare.replace(GROUPS, '') : numberOf(bare, decimal);
  return number && isNegative ? `-${number}` : number;
}

/** Whether there is a number with a sign. @param {string} text */
export const isSigned = (text) => DECIMALS.some((decimal) => signedNumberOf(text, decimal) !== undefined);

/** @param {Column} column @param {string} text @param {Decimal} decimal */
export const columnNumber = (column, text, decimal) =>
  column.hasNumbers ? signedNumberOf(text, decimal) : numberOf(text, decimal);

/** Whether the cell gives its document no member. @param {Column} column @param {string | undefined} text */
export const isLeftOut = (column, text) =>
  !text || column.isLeftOut || (column.hasNumbers && (text[0] === '#' || !/\d/.test(text)));

/** Also as spreadsheets write it in other languages. @param {string} text */
export function booleanOf(text) {
  if (/^(?:WAHR|VRAI|VERO|VERDADERO|VERDADEIRO|WAAR)$/.test(text) || /^true$/i.test(text)) return true;
  return /^(?:FALSCH|FAUX|FALSO|ONWAAR)$/.test(text) || /^false$/i.test(text) ? false : undefined;
}

/** @param {string} name @param {number} place @param {Set<string>} taken */
function newName(name, place, taken) {
  const base = name || `column ${place + 1}`;
  let unique = base;
  for (let times = 2; taken.has(unique); times++) unique = `${base} ${times}`;
  return unique;
}

/** @param {TableRow} names @param {TableOptions} options @returns {Column[]} */
export function columnsOf({ cells }, { header, numbers = [] }) {
  const taken = new Set();
  return cells.map((cell, place) => {
    const name = header ? newName(cell, place, taken) : cell; // the user has seen that line
    taken.add(name);
    return {
      ...{ name, member: name, kind: 'text', staysText: false },
      hasNumbers: numbers.includes(name),
      isLeftOut: name === REFUSED,
      ...{ filled: 0, codes: 0, booleans: 0, isFilledLast: false },
      numbers: { comma: 0, point: 0 },
      sums: { comma: 0, point: 0 },
      last: { comma: 0, point: 0 },
      ...{ only: {}, noNumber: {} },
    };
  });
}

/** Gives the columns their names in the documents. @param {Column[]} columns @param {number} line of their names
 * @param {TableOptions} options @throws {Question} */
export function nameMembers(columns, line, { id = 'id', text = [] }) {
  const members = new Set(['']);
  for (const column of columns) {
    const { name } = column;
    const isId = name !== '' && name === id;
    column.member = isId ? 'id' : name === 'id' ? 'id 2' : name;
    column.staysText = isId || text.includes(name);
    if (name !== '' && members.has(column.member)) {
      const message = `Line ${line} should have the names of the columns, and ${shown(name)} is there twice.`;
      throw new Question('header', message, [{ text: 'The second one gets a number', options: { header: line } }]);
    }
    members.add(column.member);
  }
}

/** @param {Column} column @param {number} line @param {string} text */
function lookAtNumber(column, line, text) {
  const comma = columnNumber(column, text, 'comma');
  const point = columnNumber(column, text, 'point');
  const example = { line, text };
  if (comma === undefined) column.noNumber.comma ??= example;
  if (point === undefined) column.noNumber.point ??= example;
  if (comma !== undefined) {
    column.numbers.comma++;
    column.last.comma = Number(comma);
    if (point === undefined) column.only.comma ??= example;
    else if (comma !== point) column.only.both ??= example;
  }
  if (point !== undefined) {
    column.numbers.point++;
    column.last.point = Number(point);
    if (comma === undefined) column.only.point ??= example;
  }
}

/** Looks at a cell of the next row. True: it has something. @param {Column} column @param {number} line
 * @param {string | undefined} text */
export function look(column, line, text = '') {
  for (const decimal of DECIMALS) {
    column.sums[decimal] += column.last[decimal];
    column.last[decimal] = 0;
  }
  column.isFilledLast = !isLeftOut(column, text);
  if (!column.isFilledLast || column.name === '') return column.isFilledLast;
  column.filled++;
  if (CODE.test(text)) column.codes++;
  if (booleanOf(text) !== undefined) column.booleans++;
  lookAtNumber(column, line, text);
  return true;
}

/** True if most cells are numbers, and no code is among them. @param {Column} column @param {Decimal} decimal */
const isNumeric = ({ staysText, hasNumbers, filled, codes, numbers }, decimal) =>
  !staysText && (hasNumbers ? filled > 0 : codes === 0 && numbers[decimal] * 2 > filled);

/** The first cell in a column of numbers that has only this reading, or two of them.
 * @param {Column[]} columns @param {Decimal | 'both'} reading */
function evidence(columns, reading) {
  const counts = (/** @type {Column} */ column) =>
    (reading === 'both' ? DECIMALS : [reading]).some((decimal) => isNumeric(column, decimal));
  return columns.find((column) => column.only[reading] && counts(column))?.only[reading];
}

/** @param {Column[]} columns @returns {Decimal} @throws {Question} */
function findDecimal(columns) {
  const [comma, point, both] = [...DECIMALS, /** @type {const} */ ('both')].map((one) => evidence(columns, one));
  const choose = (/** @type {string} */ one, /** @type {string} */ other) => [
    { text: one, options: { decimal: DECIMALS[0] } },
    { text: other, options: { decimal: DECIMALS[1] } },
  ];
  if (comma && point) {
    const message = `Line ${comma.line} has ${shown(comma.text)}, and line ${point.line} has ${shown(point.text)}. Which are numbers? The others stay text.`;
    throw new Question('decimal', message, choose(shown(comma.text), shown(point.text)));
  }
  if (comma || point || !both) return comma ? 'comma' : 'point';
  const message = `Which number is ${shown(both.text)} in line ${both.line}?`;
  const [one, other] = DECIMALS.map((decimal) => String(numberOf(both.text, decimal) ?? both.text));
  throw new Question('decimal', message, choose(one, other));
}

/** Settles the decimal sign and the kinds, after all rows were looked at. @param {Column[]} columns
 * @param {TableOptions} options @returns {Decimal} @throws {Question} */
export function decide(columns, { decimal: told, text = [], numbers = [] }) {
  const decimal = told ?? findDecimal(columns);
  for (const column of columns) {
    column.kind = 'text';
    if (column.staysText || column.filled === 0) continue;
    if (column.booleans === column.filled) column.kind = 'boolean';
    if (!isNumeric(column, decimal)) continue;
    const other = column.noNumber[decimal];
    if (other) {
      const { name, hasNumbers } = column;
      /** @type {Choice[]} */
      const choices = [{ text: `${shown(name)} is text`, options: { text: [...text, name] } }];
      if (!hasNumbers) choices.push({ text: 'Leave such words out', options: { numbers: [...numbers, name] } });
      const message = `Line ${other.line} has ${shown(other.text)} in the column ${shown(name)}, where ${hasNumbers ? 'all' : 'most'} are numbers.`;
      throw new Question('text', message, choices);
    }
    column.kind = 'number';
  }
  return decimal;
}
