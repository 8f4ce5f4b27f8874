// Loads the package where require() takes no ES module: in Jest, and in Node.js before 20.19. All others, bundlers
// too, get the sources themselves. Converting them here spares the package a build step, and a second copy.
//
// It knows only the forms of import and export that the sources use. Lines keep their numbers.

const { readFileSync } = require('node:fs');
const { dirname, resolve } = require('node:path');

/** @type {Map<string, object>} */
const loaded = new Map();

/** Returns the exports of a source. @param {string} name @returns {object} */
function load(name, folder = __dirname) {
  if (!name.startsWith('.')) return require(name);
  const file = resolve(folder, name);
  const known = loaded.get(file);
  if (known) return known;

  const source = String(readFileSync(file));
  const exported = source.matchAll(/^export (?:\{([^}]*)\}|(default )?(?:(?:async|function\*?|const|class) )*(\w+))/gm);
  const names = Array.from(exported, ([, list, isDefault, one]) => list ?? (isDefault ? `default: ${one}` : one));
  const body = source
    .replace(/^(?:import|export) (\{[^}]*\}) from ('[^']+')/gm, 'const $1 = require($2)')
    .replace(/^export (default )?/gm, '')
    .replaceAll(' import(', ' require(');
  // Unlike node:vm, eval() runs the source with the globals of the test that has asked for it.
  const wrapped = `(require) => { 'use strict'; ${body}\nreturn { ${names} }; }\n//# sourceURL=${encodeURI(file)}`;
  const result = (0, eval)(wrapped)((/** @type {string} */ other) => load(other, dirname(file)));
  loaded.set(file, Object.defineProperty(result, '__esModule', { value: true }));
  return result;
}

module.exports = load;
