// Converts between Dates and the form in which a table stores times: 2026-03-01T09:00:00.000Z. Documents have many
// times, and this is several times faster than toJSON() and new Date(text), which know all forms.
//
// Also converts a time of any form into the one by which nodes sort it.

export const DAY_MS = 86_400_000;
const STORED_TIME = /^[1-9]\d{3}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])T(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d\.\d{3}Z$/;
const [ZERO, DASH, LETTER_T, COLON, POINT, LETTER_Z] = Array.from('0-T:.Z', (character) => character.charCodeAt(0));

/** Returns the code of a number's digit. @param {number} number @param {number} unit */
const digitCode = (number, unit) => ZERO + (((number / unit) | 0) % 10);

/** Returns what Date's own toJSON() does. @param {Date} date @returns {string | null} */
export function isoTextOf(date) {
  const year = date.getUTCFullYear();
  if (!(year >= 0 && year <= 9999)) return date.toJSON();
  const [month, day] = [date.getUTCMonth() + 1, date.getUTCDate()];
  const ms = (date.getTime() - Math.floor(date.getTime() / DAY_MS) * DAY_MS) | 0;
  const [hour, minute, second] = [(ms / 3_600_000) | 0, ((ms / 60_000) | 0) % 60, ((ms / 1000) | 0) % 60];
  return String.fromCharCode(
    digitCode(year, 1000), digitCode(year, 100), digitCode(year, 10), digitCode(year, 1), DASH,
    digitCode(month, 10), digitCode(month, 1), DASH, digitCode(day, 10), digitCode(day, 1), LETTER_T,
    digitCode(hour, 10), digitCode(hour, 1), COLON, digitCode(minute, 10), digitCode(minute, 1), COLON,
    digitCode(second, 10), digitCode(second, 1), POINT,
    digitCode(ms, 100), digitCode(ms, 10), digitCode(ms, 1), LETTER_Z,
  );
}

/** @param {string} text @param {number} at */
const twoDigitsAt = (text, at) => 10 * (text.charCodeAt(at) - ZERO) + text.charCodeAt(at + 1) - ZERO;

/** Returns nothing unless the value is a text of the stored form. @param {unknown} text */
export function dateOfStoredTime(text) {
  if (typeof text !== 'string' || !STORED_TIME.test(text)) return undefined;
  const year = 100 * twoDigitsAt(text, 0) + twoDigitsAt(text, 2);
  const seconds = 3600 * twoDigitsAt(text, 11) + 60 * twoDigitsAt(text, 14) + twoDigitsAt(text, 17);
  const ms = 1000 * seconds + 10 * twoDigitsAt(text, 20) + text.charCodeAt(22) - ZERO;
  return new Date(Date.UTC(year, twoDigitsAt(text, 5) - 1, twoDigitsAt(text, 8)) + ms);
}

// ---- The order of times

// The forms that a node takes for a time with a zone (filter/iso_time.h). Date.parse() takes others too.
const [HOUR, SIXTY] = [String.raw`([01]\d|2[0-3])`, String.raw`([0-5]\d)`];
const ZONE = String.raw`(?: UTC|(?:[Zz]| ?([+-])${HOUR}(?::?${SIXTY})?)(?:\[.*\])?)`;
const CLOCK = String.raw`${HOUR}:${SIXTY}(?::${SIXTY}(?:\.(\d+))?)?`;
const ANY_ZONED_TIME = new RegExp(String.raw`^(\d{4}-\d\d-\d\d)[Tt ]${CLOCK}${ZONE}$`, 's');
const ZONED_BYTES_MAX = 100;

/** Returns a time with a zone in the form 2026-03-01T09:30:00.000000000Z, and any other text as it is.
 *  @param {string} text */
export function convertToUtc(text) {
  const parts = ANY_ZONED_TIME.exec(text);
  if (!parts || new TextEncoder().encode(text).length > ZONED_BYTES_MAX) return text;
  const [, day, hour, minute, second = '00', fraction = '', sign, zoneHours = 0, zoneMinutes = 0] = parts;

  // A Date takes the 30th of February for a day in March.
  const local = new Date(`${day}T${hour}:${minute}:${second}Z`);
  if (!isoTextOf(local)?.startsWith(day)) return text;

  const offsetMinutes = (sign === '-' ? -1 : 1) * (60 * Number(zoneHours) + Number(zoneMinutes));
  const utc = String(isoTextOf(new Date(local.getTime() - offsetMinutes * 60_000)));
  // In UTC, the year may be -1 or 10000, which has a sign.
  if (!/^\d/.test(utc)) return text;
  return `${utc.slice(0, -'000Z'.length)}${fraction.slice(0, 9).padEnd(9, '0')}Z`;
}
