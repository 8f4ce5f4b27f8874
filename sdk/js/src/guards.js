// Looks for conditions that would make a change by filter select more documents than its caller means.
//
// Only a condition that is never right is refused. The others get a warning, since migrations use them.

import { warnOnce } from './errors.js';
import { conditionsOf, isContainer } from './filter.js';

const WARNINGS = {
  whole: 'is compared with a whole array or object. For several values use notIn, and for a reference its id.',
  nullList: 'has null in place of a list, so only null is excluded. Is a variable unset?',
  blank: 'has gt: "", which matches every string that is not empty. Is a variable unset?',
  negation:
    'is negated. ne, notIn and $not also match a missing field, and any array. In place of ne: null, use ' +
    'isNull: false. To test the elements of an array, use notContains.',
};

/** @param {'deleteAll' | 'patchAll' | 'claim'} call @param {string} collection @param {object} filter a valid one */
export function guardChange(call, collection, filter) {
  for (const { field, operator, operand, isNegated } of conditionsOf(filter)) {
    const warn = (/** @type {string} */ warning) =>
      warnOnce(`${call}() in "${collection}": "${field}" ${warning}`, warning);
    const isId = field === 'id' || field === '/id';
    const excludesValue = operator === (isNegated ? 'eq' : 'ne');
    const excludesList = operator === (isNegated ? 'in' : 'notIn');

    if (excludesValue && isContainer(operand)) {
      if (isId) {
        throw new TypeError(
          'The filter compares "id" with a whole array or object, which no id equals, so it would exclude nothing. ' +
            'For several ids, use notIn.',
        );
      }
      warn(WARNINGS.whole);
    } else if (excludesList && operand === null) {
      warn(WARNINGS.nullList);
    } else if (operator === 'gt' && operand === '' && !isNegated) {
      warn(WARNINGS.blank);
    } else if ((excludesValue || excludesList) && call === 'deleteAll' && !isId) {
      warn(WARNINGS.negation); // an id is never missing, and never an array
    }
  }
}
