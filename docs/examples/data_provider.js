// A data provider for react-admin: <Admin dataProvider={dataProvider}>. It works through any node that has the page's
// origin in --cors-origin. It is ra-data-json-server with two changes:
//
// - `update` sends only the members that were changed in a form. ra-data-json-server sends all of them, and so undoes
//   what others have changed since the form was opened. To remove a member in a `transform`, set it to null: a member
//   that is left out stays.
// - `httpClient` puts an empty object where an answer has no body. Without it react-admin reports that deleting several
//   documents has failed, though they are gone.

import { fetchUtils } from 'react-admin';
import jsonServerProvider from 'ra-data-json-server';

const url = 'http://127.0.0.1:8001/v1/collections';
const httpClient = (...request) =>
  fetchUtils.fetchJson(...request).then((answer) => ({ ...answer, json: answer.json ?? {} }));

const text = (value) => JSON.stringify(value) ?? '';
const isObject = (value) => text(value).startsWith('{');
// The merge patch that makes `now` of `old`.
function changes(old, now) {
  if (!isObject(old) || !isObject(now)) return now ?? null;
  const names = Object.keys({ ...old, ...now }).filter((name) => text(old[name]) !== text(now[name]));
  return Object.fromEntries(names.map((name) => [name, changes(old[name], now[name])]));
}
async function update(resource, { id, data, previousData }) {
  const { json } = await httpClient(`${url}/${resource}/${encodeURIComponent(id)}`, {
    method: 'PATCH',
    headers: { 'Content-Type': 'application/merge-patch+json' },
    body: text(changes(previousData, { ...previousData, ...JSON.parse(text(data)) })),
  });
  return { data: json };
}
async function updateMany(resource, { ids, data }) {
  await Promise.all(ids.map((id) => update(resource, { id, data })));
  return { data: ids };
}
export const dataProvider = { ...jsonServerProvider(url, httpClient), update, updateMany };
