// The console's icons: lines on a grid of 16 by 16. Screen readers skip them, so a control needs a text or a label too.

import { button, draw } from './dom.js';

const PATHS = {
  activity: 'M1.5 8.5H4l2-6 3.5 11 2-5h3',
  backups: 'M2 2.5h12v3H2zM3 5.5v8h10v-8M6.5 8.5h3',
  chart: 'M3.5 13.5v-5M8 13.5v-11M12.5 13.5v-8',
  cluster: 'M6 2h4v4H6zM1.5 10h4v4h-4zM10.5 10h4v4h-4zM7 6l-3 4M9 6l3 4M5.5 12h5',
  columns: 'M2 2.5h12v11H2zM6 2.5v11M10 2.5v11',
  data: 'M2.5 4a5.5 2 0 0 0 11 0a5.5 2 0 0 0-11 0v8a5.5 2 0 0 0 11 0V4M2.5 8a5.5 2 0 0 0 11 0',
  download: 'M8 2v8M5 7l3 3 3-3M2.5 11v2.5h11V11',
  edit: 'M2.5 13.5l.5-3 8-8L13.5 5l-8 8zM9.5 4L12 6.5',
  erase: 'M6 13.5l-4-4 7-7 5 5-6 6M5 6.5l5 5M6 13.5h8',
  filter: 'M2 4h12M4.5 8h7M6.5 12h3',
  first: 'M4 4v8M12 4L8 8l4 4',
  more: 'M2.5 7.5h1v1h-1zM7.5 7.5h1v1h-1zM12.5 7.5h1v1h-1z',
  next: 'M6 4l4 4-4 4',
  plus: 'M8 3v10M3 8h10',
  previous: 'M10 4L6 8l4 4',
  search: 'M2.5 7a4.5 4.5 0 0 0 9 0a4.5 4.5 0 0 0-9 0M10.5 10.5L14 14',
  table: 'M2 2.5h12v11H2zM2 6h12M2 9.75h12M6 6v7.5',
  tokens: 'M2 11a3 3 0 0 0 6 0a3 3 0 0 0-6 0M7.2 8.8L13.5 2.5M11.5 4.5l2 2',
  trash: 'M2.5 4h11M6 4V2h4v2M4 4l.5 10h7L12 4M6.7 7v4M9.3 7v4',
  unfold: 'M5.5 5l-3 3 3 3M10.5 5l3 3-3 3',
  upload: 'M8 10V2M5 5l3-3 3 3M2.5 11v2.5h11V11',
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export const icon = (name) =>
  draw('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': true }, draw('path', { d: PATHS[name] }));

/** A button with an icon before its text. @param {IconName} name @param {Parameters<typeof button>} rest */
export function iconButton(name, ...rest) {
  const element = button(...rest);
  element.prepend(icon(name));
  return element;
}

/** The button that removes an entry of a list. @param {string} label @param {() => void} onclick */
export const removeButton = (label, onclick, key = label) =>
  iconButton('trash', '', onclick, { class: 'square danger', title: label, 'aria-label': label, 'data-key': key });
