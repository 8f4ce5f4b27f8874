// Numbers, times and names as people write them. Intl does the same, but its first use would hold up the first
// view.

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const DAY_S = 86400;

/** 1234567 as "1,234,567". @param {number} n not below 0, whole */
export const written = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, ',');

/** Such as "1 day" or "1,500 documents". @param {number} n @param {string} noun */
export const counted = (n, noun) => `${written(n)} ${noun}${n === 1 ? '' : 's'}`;

/** Such as "980 bytes", "1.5 MiB" or "15 GiB"; a line does not break in it. @param {number} bytes */
export function sizeOf(bytes) {
  if (bytes < 1024) return counted(bytes, 'byte');
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  const n = bytes / 1024 ** power;
  return `${n < 10 ? Number(n.toFixed(1)) : written(Math.round(n))}\u00a0${'KMGT'[power - 1]}iB`;
}

/** Such as "under a minute", "23 hours" or "90 days". @param {number} seconds */
export function spanOf(seconds) {
  if (seconds < 60) return 'under a minute';
  if (seconds < 3600) return counted(Math.round(seconds / 60), 'minute');
  if (seconds < 2 * DAY_S) return counted(Math.round(seconds / 3600), 'hour');
  return counted(Math.round(seconds / DAY_S), 'day');
}

/** What follows "may", such as "write in items, carts-*". @param {Grant} grant */
export function rightsText({ name, may, collections }) {
  if (may === 'nothing') return 'do nothing';
  if (may === 'manage' && name === 'anyone') return 'do everything';
  return collections ? `${may} in ${collections.join(', ')}` : may;
}

/** @param {Date} date @returns {string} "14:05:09" */
export const timeOf = (date) => date.toTimeString().slice(0, 8);

/** @param {string} name */
const key = (name) => name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(20, '0'));

/** For sort(): n2 before n10. @param {{name: string}} a @param {{name: string}} b */
export const byName = (a, b) => Number(key(a.name) > key(b.name)) - Number(key(a.name) < key(b.name));
