// A program that uses the client of @hey-api/openapi-ts. generated.test.js makes ./hey.

import * as api from './hey';
import { client } from './hey/client.gen';

export async function shop(baseUrl: string, token: string, collection: string) {
  client.setConfig({ baseUrl, auth: token, throwOnError: true });
  const path = { collection };
  const oar = { collection, id: 'oar' };
  await api.createDocument({ path, body: { id: 'sail', price: 80, left: 0 } });
  await api.putDocument({ path: oar, body: { price: 12, left: 3 } });
  await api.patchDocument({ path: oar, body: { name: 'Oar & paddle' } });
  await api.patchDocument({ path: oar, body: [{ op: 'increment', path: '/left', value: -1, min: 0 }] });
  await api.runTransaction({
    body: { operations: [{ method: 'put', path: `${collection}/rope`, body: { price: 9, left: 7 } }] },
  });

  const where = ['price:lt=20', 'name:contains=r & p'];
  const cheap = await api.listDocuments({ path, query: { where, fields: 'id,left,name' } });
  const feed = await api.followChanges({ query: { collection, since: '0', where: ['left:gt=5'] } });
  const table = await api.listDocuments({
    path,
    query: { fields: 'id,price', sort: '-price' },
    headers: { Accept: 'text/csv' },
  });
  const totals = await api.listDocuments({ path, query: { sum: 'price' } });
  await api.declareIndex({ path: { collection, member: 'price' }, query: { unique: 'true' } });
  const duplicate = await api.createDocument({ path, body: { price: 9 }, throwOnError: false });
  const missing = await api.getDocument({ path: { collection, id: 'mast' }, throwOnError: false });
  return {
    cheap: cheap.data,
    changed: feed.data?.changes.filter((change) => 'document' in change).map((change) => change.id),
    totals: totals.data,
    duplicate: duplicate.error?.other_id,
    table: table.data,
    missing: missing.error?.code,
  };
}
