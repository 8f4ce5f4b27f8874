// The option `buckets` of groups(). Nodes have no time zones, so the client turns days and months into edges.

import { DAY_MS } from './iso_times.js';
import { ExactNumber, stringify } from './json.js';
import { TEXT, check, isPlainObject } from './options.js';
import { isDate } from './realms.js';

/** @import * as api from '../coracle.js' */
/** @import { Kind } from './options.js' */

/** The names of the periods into which a field is divided, by their edges.
 *  @typedef {{field: string, names: Map<string | number, string>}} PeriodNames */

const PERIODS_MAX = 3999;
const PERIOD_NAME_LENGTHS = { day: 10, week: 10, month: 7, year: 4 };

/** @type {Kind} */
const EDGE = {
  takes: 'a number, a string or a Date',
  test: (edge) =>
    ['string', 'bigint'].includes(typeof edge) ||
    edge instanceof ExactNumber ||
    Number.isFinite(isDate(edge) ? +edge : edge),
};
/** @type {Kind} */
const CALENDAR_DAY = {
  takes: "a Date or a day such as '2026-12-31'",
  test: (day) =>
    isDate(day)
      ? /^\d/.test(day.toJSON())
      : typeof day === 'string' && new Date(day).toJSON() === `${day}T00:00:00.000Z`,
};
/** @type {Record<string, Kind>} */
const PERIOD_OPTIONS = {
  every: { takes: "'day', 'week', 'month' or 'year'", test: (unit) => Object.keys(PERIOD_NAME_LENGTHS).includes(unit) },
  timeZone: { ...TEXT, takes: "a name such as 'Europe/Berlin' or 'UTC'" },
  from: CALENDAR_DAY,
  to: CALENDAR_DAY,
  epoch: { takes: "'seconds' or 'milliseconds'", test: (unit) => /^(milli)?seconds$/.test(unit ?? 'seconds') },
};
/** @type {Kind} */
export const BUCKETS = {
  takes: 'an array of edges such as [0, 10, 100], or { every, timeZone, from, to }',
  test: (value) => value === null || Array.isArray(value) || isPlainObject(value),
};

/** A day is given by the milliseconds at which it begins in UTC. */
class ZoneCalendar {
  #format;
  /** @type {Map<number, number>} */
  #offsets = new Map();

  /** @param {string} timeZone */
  constructor(timeZone) {
    this.#format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset', year: 'numeric' });
  }

  /** Returns the milliseconds by which the zone is ahead of UTC. @param {number} moment */
  #offsetAt(moment) {
    let offset = this.#offsets.get(moment);
    if (offset === undefined) {
      const text = this.#format.format(moment);
      const [, sign, hours = 0, minutes = 0, seconds = 0] = /(.)(\d\d):(\d\d)(?::(\d\d))?/.exec(text) ?? [];
      offset = (+hours * 3600 + +minutes * 60 + +seconds) * (sign === '+' ? 1000 : -1000);
      this.#offsets.set(moment, offset);
    }
    return offset;
  }

  /** @param {Date | string} given */
  dayOf(given) {
    return isDate(given) ? Math.floor((+given + this.#offsetAt(+given)) / DAY_MS) * DAY_MS : Date.parse(given);
  }

  /** If the clocks skip or repeat midnight, the day begins by the offset from before that. @param {number} day */
  startOf(day) {
    const [before, after] = [this.#offsetAt(day - DAY_MS), this.#offsetAt(day + DAY_MS)];
    const hasChanged = before !== after && [before, after].every((offset) => this.#offsetAt(day - offset) === after);
    return day - (hasChanged ? after : before);
  }
}

/** Returns the first day of the period that is `n` periods after that of `day`.
 *  @param {api.Periods['every']} every @param {number} day @param {number} n */
function firstDayOfPeriod(every, day, n) {
  const date = new Date(day);
  if (every === 'year') return date.setUTCFullYear(date.getUTCFullYear() + n, 0, 1);
  if (every === 'month') return date.setUTCMonth(date.getUTCMonth() + n, 1);
  if (every === 'week') return day + (7 * n - ((date.getUTCDay() + 6) % 7)) * DAY_MS;
  return day + n * DAY_MS;
}

/** Without its last zeros, a time sorts before all its spellings, such as 23:00Z and 23:00:00.000+00:00.
 *  @param {Date} moment */
const edgeOfMoment = (moment) => moment.toISOString().replace(/(((T00)?:00)?:00)?\.000Z$/, '');

/** West of Greenwich, a plain date sorts before the moment at which its day begins. The mark tells a node to count it
 *  for that day. @param {string | number} edge @param {string} day */
const markEdge = (edge, day) => (String(edge).startsWith(`${day}T`) ? `${edge} day` : edge);

/** @param {api.Periods} periods */
function namesOfPeriods(periods) {
  for (const name of Object.keys({ ...periods, ...PERIOD_OPTIONS })) {
    if (!Object.hasOwn(PERIOD_OPTIONS, name)) {
      throw new TypeError(`buckets has no option "${name}". It takes every, timeZone, from, to and epoch.`);
    }
    check(`The option ${name} of buckets`, PERIOD_OPTIONS[name], /** @type {any} */ (periods)[name]);
  }
  const { every, timeZone, from, to, epoch } = periods;
  const calendar = new ZoneCalendar(timeZone);
  const [first, last] = [calendar.dayOf(from), calendar.dayOf(to)];
  if (last < first) throw new RangeError('In buckets, `to` is before `from`.');
  /** @type {PeriodNames['names']} */
  const days = new Map();
  /** @param {[string | number, string]} entry @returns {[string | number, string]} */
  const named = ([edge, day]) => [markEdge(edge, day), day.slice(0, PERIOD_NAME_LENGTHS[every])];
  for (let n = 0; n <= PERIODS_MAX; n++) {
    const day = firstDayOfPeriod(every, first, n);
    const start = calendar.startOf(day);
    const edge = epoch ? start / { seconds: 1000, milliseconds: 1 }[epoch] : edgeOfMoment(new Date(start));
    // A day that the zone has skipped has the same edge as the next, which replaces it.
    days.set(edge, new Date(day).toISOString().slice(0, PERIOD_NAME_LENGTHS.day));
    if (day > last) return new Map(Array.from(days, named));
  }
  throw new RangeError(`buckets can have ${PERIODS_MAX} periods. Choose longer periods, or a shorter time.`);
}

/** `edges` is the parameter, as JSON.
 *  @param {api.GroupOptions<any>['buckets']} buckets @param {unknown} by
 *  @returns {{edges?: string, periods?: PeriodNames}} */
export function encodeBuckets(buckets, by) {
  if (!buckets) return {};
  const field = /^"(\\.|[^"\\])*"|^[^,]+/.exec(String(by ?? ''))?.[0];
  if (!field) throw new TypeError('The option buckets divides the first field of `by`, but `by` is missing.');
  if (Array.isArray(buckets)) {
    return { edges: stringify(Array.from(buckets, (edge) => check('An edge of buckets', EDGE, edge))) };
  }
  const names = namesOfPeriods(/** @type {api.Periods} */ (buckets));
  const periods = { field: field[0] === '"' ? JSON.parse(field) : field, names };
  return { edges: stringify([...names.keys()]), periods };
}

/** Returns the group with its period's name in place of the edge.
 *  @param {PeriodNames} periods @param {api.Group} row */
export function withPeriodName({ field, names }, row) {
  const name = names.get(row.group[field]);
  return name ? { ...row, group: { ...row.group, [field]: name } } : row;
}
