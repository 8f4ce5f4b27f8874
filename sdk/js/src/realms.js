// Recognises values wherever they were made. A program may have several copies of the client, as Next.js bundles one
// for pages and one for routes. It may also have several realms, each with its own Object and Date, as under Jest.

/** Makes `instanceof` accept the instances of every copy of a class. The mark is a symbol, so no JSON can have it.
 *  Other releases of the client look for the same name. @param {Function} type @param {string} name */
export function shareClass(type, name) {
  const mark = Symbol.for(`coracle.${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    /** @this {Function} @param {any} value */
    value(value) {
      // A program's own subclass inherits this function.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value?.[mark] === true;
    },
  });
}

/** @param {any} prototype */
export const isObjectPrototype = (prototype) =>
  prototype === Object.prototype || (!Object.getPrototypeOf(prototype) && Object.hasOwn(prototype, 'isPrototypeOf'));

/** @param {unknown} value @returns {value is Date} */
export const isDate = (value) => value instanceof Date || Object.prototype.toString.call(value) === '[object Date]';

/** @param {unknown} value @returns {value is Set<unknown>} */
export const isSet = (value) => value instanceof Set || Object.prototype.toString.call(value) === '[object Set]';
