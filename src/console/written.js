// Numbers, times and names as people write them. Intl does the same, but its first use would hold up the first
// view.

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;

/** 1234567 as "1,234,567". @param {number} n not below 0, whole */
export const written = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, ',');

/** @param {Date} date @returns {string} "14:05:09" */
export const timeOf = (date) => date.toTimeString().slice(0, 8);

/** @param {string} name */
const key = (name) => name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(20, '0'));

/** For sort(): n2 before n10. @param {{name: string}} a @param {{name: string}} b */
export const byName = (a, b) => Number(key(a.name) > key(b.name)) - Number(key(a.name) < key(b.name));
