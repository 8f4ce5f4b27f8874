// The token with which this window asks the nodes. Only the window keeps it, and no URL ever has it.

const KEY = 'coracle token';
const news = new EventTarget();

/** Browsers that keep nothing for a page throw. */
function kept() {
  try {
    return sessionStorage.getItem(KEY) ?? '';
  } catch {
    return '';
  }
}

let current = kept();

/** '' while there is none. */
export const token = () => current;

/** @param {string} text '': forgets the one that there was */
export function keepToken(text) {
  current = text;
  try {
    sessionStorage.setItem(KEY, text);
  } catch {
    // It is gone when the page is loaded again.
  }
  news.dispatchEvent(new Event('token'));
}

/** @param {() => void} listener is called when there is another one @param {AbortSignal} [signal] */
export const onToken = (listener, signal) => news.addEventListener('token', listener, { signal });

/** Ends the use of the token. The next one may belong to somebody else, so the page forgets what this one has seen. */
export function forgetToken() {
  keepToken('');
  news.dispatchEvent(new Event('forget'));
}

/** @param {() => void} listener must drop what it remembers of the former token's work */
export const onForget = (listener) => news.addEventListener('forget', listener);

/** The headers of a request, with the token in them. @param {HeadersInit} [headers] */
export function signed(headers) {
  const all = new Headers(headers);
  if (current) all.set('Authorization', `Bearer ${current}`);
  return all;
}
