// The two ways to work a page, with the same functions, so that one test runs with each.

import assert from 'node:assert/strict';
import { button, menuItem, pick } from './browser.js';

const TABS_MAX = 150;

const mouse = (page) => ({
  pick: (name) => pick(page, name),
  use: (control) => control.click(),
  enter: (field, text) => field.fill(text),
  check: (box) => box.check(),
  select: (list, label) => list.selectOption({ label }),
});

function keyboard(page) {
  const keys = page.keyboard;
  /** Presses a key until `isThere` holds for the control. */
  const repeat = async (key, control, isThere, argument) => {
    await control.waitFor();
    for (let presses = 0; !(await control.evaluate(isThere, argument)); presses++) {
      assert.ok(presses < TABS_MAX, `${key} does not lead to ${control}`);
      await keys.press(key);
    }
  };
  // Tab stops at only one radio button of a group.
  const hasFocus = (element) =>
    element.type === 'radio' ? element.name === document.activeElement.name : element === document.activeElement;
  const reach = (control) => repeat('Tab', control, hasFocus);
  return {
    use: (control) => reach(control).then(() => keys.press('Enter')),
    async pick(name) {
      await reach(button(page, 'More actions'));
      await keys.press('Enter');
      await repeat('ArrowDown', menuItem(page, name), hasFocus);
      await keys.press('Enter');
    },
    async enter(field, text) {
      await reach(field);
      await keys.press('Control+a');
      await keys.insertText(text);
    },
    async check(box) {
      await reach(box);
      const isRadio = (await box.getAttribute('type')) === 'radio';
      await repeat(isRadio ? 'ArrowDown' : 'Space', box, (element) => element.checked);
    },
    // Typing the label would depend on the clock: a list forgets the letters after a second.
    async select(list, label) {
      await reach(list);
      const from = await list.evaluate((element) => element.selectedIndex);
      const labels = await list.evaluate((element) => [...element.options].map(({ text }) => text));
      const to = labels.indexOf(label);
      assert.ok(to >= 0, `${list} has no ${label}`);
      await repeat(to > from ? 'ArrowDown' : 'ArrowUp', list, (element, index) => element.selectedIndex === index, to);
    },
  };
}

/** By name. Each takes a page, and gives use(), enter(), check() and select(), which take locators, and pick(), which
 *  takes the name of an item in the menu. */
export const HANDS = { mouse, keyboard };
