// A program that uses openapi-fetch, with the types of openapi-typescript. generated.test.js makes ./paths.

import createClient from 'openapi-fetch';
import type { paths } from './paths';

const COLLECTION = '/v1/collections/{collection}';
const DOCUMENT = '/v1/collections/{collection}/{id}';

export async function shop(baseUrl: string, token: string, collection: string) {
  const api = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });
  const path = { collection };
  const params = { path: { collection, id: 'oar' } };
  await api.POST(COLLECTION, { params: { path }, body: { id: 'sail', price: 80, left: 0 } });
  await api.PUT(DOCUMENT, { params, body: { price: 12, left: 3 } });
  await api.PATCH(DOCUMENT, { params, body: { name: 'Oar & paddle' } });
  await api.PATCH(DOCUMENT, { params, body: [{ op: 'increment', path: '/left', value: -1, min: 0 }] });
  await api.POST('/v1/transactions', {
    body: { operations: [{ method: 'put', path: `${collection}/rope`, body: { price: 9, left: 7 } }] },
  });

  const where = ['price:lt=20', 'name:contains=r & p'];
  const cheap = await api.GET(COLLECTION, { params: { path, query: { where, fields: 'id,left,name' } } });
  const feed = await api.GET('/v1/changes', { params: { query: { collection, since: '0', where: ['left:gt=5'] } } });
  const table = await api.GET(COLLECTION, {
    params: { path, query: { fields: 'id,price', sort: '-price' } },
    headers: { Accept: 'text/csv' },
    parseAs: 'text',
  });
  const totals = await api.GET(COLLECTION, { params: { path, query: { sum: 'price' } } });
  await api.PUT(`${COLLECTION}/indexes/{member}`, {
    params: { path: { collection, member: 'price' }, query: { unique: 'true' } },
  });
  const duplicate = await api.POST(COLLECTION, { params: { path }, body: { price: 9 } });
  const missing = await api.GET(DOCUMENT, { params: { path: { collection, id: 'mast' } } });
  if (typeof feed.data === 'string') throw new Error('a stream came in place of JSON');
  return {
    cheap: cheap.data,
    changed: feed.data?.changes.filter((change) => 'document' in change).map((change) => change.id),
    totals: totals.data,
    duplicate: duplicate.error?.other_id,
    table: table.data,
    missing: missing.error?.code,
  };
}
