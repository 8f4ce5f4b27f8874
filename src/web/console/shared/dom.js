// Elements, made and changed. Users' text goes in as text only: nothing here parses HTML.

/**
 * An element with attributes, listeners (`onclick: …`) and children. `false` and `undefined` leave an
 * attribute out.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, any>} [attributes]
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function make(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  set(element, attributes);
  element.append(...kept(children));
  return element;
}

/** @param {Element} element @param {Record<string, any>} attributes */
export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (value === false || value === undefined || value === null) element.removeAttribute(name);
    else element.setAttribute(name, value === true && !name.startsWith('aria-') ? '' : String(value));
  }
}

/** An element of a drawing. @param {string} tag @param {Record<string, any>} attributes
 * @param {Child[]} children */
export function draw(tag, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  set(element, attributes);
  element.append(...kept(children));
  return element;
}

/** @param {Child[]} children @returns {(Node | string)[]} */
function kept(children) {
  return children
    .filter((child) => child !== null && child !== undefined && child !== false)
    .map((child) => (child instanceof Node ? child : String(child)));
}

/** Puts children in the place of those that are there. @param {Element} parent @param {Child[]} children */
export function fill(parent, ...children) {
  parent.replaceChildren(...kept(children));
}

/** The same, where one of them may have the focus: the new one with its `data-key` gets it.
 * @param {HTMLElement} parent @param {Child[]} children */
export function renew(parent, ...children) {
  keepFocus(parent, () => fill(parent, ...children));
}

/** The same for a part that is drawn again and again. Elements that look as before stay, with their listeners, so a
 * click or a selection is not disturbed. @param {HTMLElement} parent @param {Child[]} children */
export function refresh(parent, ...children) {
  keepFocus(parent, () => merge(parent, make('div', {}, ...children)));
}

/** Makes the children of `old` equal to those of `fresh`. @param {Node} old @param {Node} fresh */
function merge(old, fresh) {
  const [before, after] = [[...old.childNodes], [...fresh.childNodes]];
  for (const [n, child] of after.entries()) {
    if (!before[n]) old.appendChild(child);
    else if (before[n].cloneNode().isEqualNode(child.cloneNode())) merge(before[n], child);
    else before[n].replaceWith(child);
  }
  for (const child of before.slice(after.length)) child.remove();
}

/** @param {HTMLElement} parent @param {() => void} change */
function keepFocus(parent, change) {
  const key = parent.contains(document.activeElement) && document.activeElement?.getAttribute('data-key');
  change();
  if (typeof key !== 'string' || document.activeElement?.getAttribute('data-key') === key) return undefined;
  const same = parent.querySelector(`[data-key="${CSS.escape(key)}"]`);
  if (same instanceof HTMLElement) return same.focus();
  parent.tabIndex = -1; // the keyboard continues from here, not from the top of the page
  return parent.focus();
}

/** Changes a text only where it differs, so that screen readers and selections are left in peace.
 * @param {Element} element @param {string} text */
export function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** The element of index.html with that id. @param {string} id @returns {HTMLElement} */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`index.html has no #${id}`);
  return element;
}

/** A button. @param {string} text @param {(event: Event) => void} onclick
 * @param {Record<string, any>} [attributes] */
export function button(text, onclick, attributes = {}) {
  return make('button', { type: 'button', onclick, ...attributes }, text);
}
