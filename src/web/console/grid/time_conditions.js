// Conditions on times, as people write them. A day, a month or a year stands for all times in it.

const PERIOD = /^\d{4}(-\d\d){0,2}$/;
const WITHOUT_ZONE = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d)?(\.\d{3})?$/;
const COMPARISONS = ['eq', 'ne', 'lt', 'lte', 'gt', 'gte'];
const DAY = '2026-12-31'.length;

/** Whether the calendar has such a day, month or year. @param {string} text */
export const isPeriod = (text) => PERIOD.test(text) && Boolean(new Date(text).toJSON()?.startsWith(text));

/** Returns the condition as a node takes it. A declared time without a zone is in UTC, as the grid shows it.
 * @param {Condition} condition @param {Field | undefined} field @returns {Condition} */
export function fittedToTimes(condition, field) {
  const { operator, value } = condition;
  if (!field?.kinds.has('date') || !COMPARISONS.includes(operator)) return condition;
  const [, day, minute, second = ':00', fraction = '.000'] = WITHOUT_ZONE.exec(value) ?? [];
  if (day && field.rules?.format === 'date-time')
    return { ...condition, value: `${day}T${minute}${second}${fraction}Z` };
  const isExact = value.length === DAY && !field.hasTimes;
  return !isPeriod(value) || isExact || field.hasOtherValues ? condition : fittedToPeriod(condition);
}

/** Only a node's ranges take a period for all its times. @param {Condition} condition */
function fittedToPeriod(condition) {
  if (condition.operator === 'eq') return { ...condition, operator: 'prefix' };
  // The API has no opposite of prefix.
  return condition.operator === 'ne' ? { ...condition, operator: 'notContains' } : condition;
}

/** Returns advice if a declared date or time is compared with something else.
 * @param {Condition} condition @param {Field | undefined} field */
export function mistakeInTime({ operator, value }, field) {
  const format = field?.rules?.format;
  if (!COMPARISONS.includes(operator) || field?.hasOtherValues || /^(null$|")/.test(value)) return undefined;
  if (format === 'date' && !isPeriod(value)) return 'Write a day like 2026-12-31, a month like 2026-12, or a year.';
  if (format !== 'date-time' || isPeriod(value.replace(/[T ]\d\d:\d\d.*/, ''))) return undefined;
  return 'Write a day like 2026-12-31, or a time in UTC like 2026-12-31 18:00.';
}
