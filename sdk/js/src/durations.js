// z.iso.duration() is stored as text, in which "P10D" comes before "P2D". Only the model knows that.

import { namesIn, stepsOfPath } from './encode.js';
import { filtersIn } from './expressions.js';
import { COMPARES, operatorsIn } from './filter.js';
import { encodeDerived, locateField, someModel } from './joins.js';
import { alternativesOf, childSchema, rulesOf, searchFor } from './zod.js';

/** @import { Derived } from './joins.js' */
/** @import { Zod } from './zod.js' */

const isDuration = (/** @type {Zod} */ schema) => rulesOf(schema).some(({ format }) => format === 'duration');
const containsDuration = searchFor(isDuration);

/** @param {Zod} schema @param {string[]} steps @returns {boolean} */
const hasDurationAt = (schema, steps) =>
  alternativesOf(schema).some((each) => {
    const { def } = each._zod;
    // A path may leave out the step into an array.
    if (def.element) return hasDurationAt(def.element, /^(\*|\d+)$/.test(steps[0]) ? steps.slice(1) : steps);
    return steps.length === 0 ? isDuration(each) : hasDurationAt(childSchema(def, steps[0]), steps.slice(1));
  });

/** @param {unknown} collection @param {Derived} options @param {unknown} filter a valid one, or none
 *  @param {unknown[]} orders such as `sort` */
export function refuseOrderOfDurations(collection, options, filter, ...orders) {
  if (!someModel(collection, options.join, containsDuration)) return;
  const isRange = (/** @type {string} */ operator) => COMPARES.includes(operator.replace(/Field$/, ''));
  const expressions = Object.values(encodeDerived({ compute: options.compute }).compute ?? {});
  const filters = [filter ?? {}, ...filtersIn(expressions)];
  const ranges = [...operatorsIn({ $and: filters })].filter(({ operator }) => isRange(operator));
  const extremes = Object.entries(options.join || {}).filter(([, part]) => part?.min || part?.max);
  const sorted = orders.flatMap((order) => namesIn(order, true).map(stepsOfPath));
  const paths = [...ranges.map(({ steps }) => steps), ...sorted, ...extremes.map(([name]) => [name])];
  const duration = paths.find((path) => {
    const { model, steps } = locateField(collection, options, path);
    return containsDuration(model) && hasDurationAt(model, steps);
  });
  if (!duration) return;
  throw new TypeError(
    `The field "${duration.join('.')}" is a duration that is stored as text, so a sort or a range would put P10D ` +
      'before P2D. Store it as a number of seconds.',
  );
}
