// The columns and the order that were last chosen for each collection in this browser.

import { valueOf, withValue } from '../shared/route.js';

export const PARAMETERS = ['sort', 'collation', 'columns'];

/** @param {string} collection @param {string} parameter of the address @param {string} [value] none forgets it */
export function remember(collection, parameter, value) {
  try {
    localStorage.removeItem(`${parameter} ${collection}`);
    if (value) localStorage.setItem(`${parameter} ${collection}`, value);
  } catch {
    // The browser keeps nothing for this page. The address still has the choice.
  }
}

/** A new collection of that name may lack the fields. @param {string} collection */
export function forgetAll(collection) {
  for (const parameter of PARAMETERS) remember(collection, parameter);
}

/** Behind a proxy, other applications may share the storage, so their keys stay. */
export function forgetEveryCollection() {
  try {
    for (const key of Object.keys(localStorage))
      if (PARAMETERS.some((parameter) => key.startsWith(`${parameter} `))) localStorage.removeItem(key);
  } catch {
    // The browser keeps nothing for this page.
  }
}

/** Adds the remembered value of a parameter, unless the query has its own.
 * @param {string} collection @param {Pairs} query @param {string} parameter */
export function withRemembered(collection, query, parameter) {
  try {
    const value = !valueOf(query, parameter) && localStorage.getItem(`${parameter} ${collection}`);
    return value ? withValue(query, parameter, value) : query;
  } catch {
    return query;
  }
}
