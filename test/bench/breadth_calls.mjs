// The JavaScript part of breadth.py: plain HTTP, the client, and postgres.js. Each order is a line on standard input.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const [via, folder, postgresPort] = process.argv.slice(2);
const require = createRequire(new URL('../clients/', import.meta.url));
const served = await import(`${folder}/coracle.mjs`); // as the node serves it
const { Coracle, compute, gt, gte, increment, isIn, lt, serial } = served;
const loaded = require('postgres');
const postgres = loaded.default ?? loaded;
const { z } = require('zod');
const hasModel = via === 'js+zod';
const Parcel = z.object({
  id: serial(z.int()),
  code: z.string(),
  depot: z.int(),
  state: z.string(),
  weight: z.number(),
  fragile: z.boolean(),
  tries: z.int(),
  sent: z.date(),
  note: z.string(),
  address: z.object({ street: z.string(), city: z.string(), zip: z.string() }),
  scans: z.array(z.object({ at: z.date(), place: z.string(), temp: z.number() })),
});

async function each(items, work) {
  const results = [];
  for (const [i, item] of items.entries()) results.push(await work(item, i + 1));
  return results;
}
const range = (n) => Array.from({ length: n }, (_, i) => i);
const chunks = (items, n) => range(Math.ceil(items.length / n)).map((i) => items.slice(i * n, i * n + n));
const byId = (rows) => rows.sort((a, b) => a.id - b.id);
// New ids may differ, since both sides leave gaps.
const brief = (rows) => rows.map(({ code, tries }) => [code, tries]);
const without = ({ code, ...rest }) => rest;
const NOT_DONE = { state: isIn(['new', 'road', 'held']) },
  CITIES = ['address.city'],
  ZIPS = ['0', '1', '2', '3', '4'];
const STATES = ['new', 'road', 'held', 'done'];
const HOME = { home: { one: 'depots', by: 'depot' } };
const LOAD = { load: { times: ['depot', 'home.id'] } };
const loads = (groups) => groups.map((g) => [g.group['home.name'], g.count, g.sum.load]).sort();
const NEWEST = { many: 'parcels', by: 'depot', sort: '-sent', limit: 10 };
const HEAVY = { heavy: { if: [{ fragile: true, weight: gt(4500) }, 1, 0] } };
const heavyOnes = (groups) => groups.map((g) => [g.group.depot, g.count, g.sum.heavy]).sort();
const BY_WEIGHT = { round: [{ times: ['weight', 1.1] }, 0] };
const AT_SOME_HUBS = { $has: { one: 'hubs', by: 'depot', filter: { name: lt('m') } } };

/** Prepares the bulk changes that follow the delete, for plain HTTP too. Each gets all parcels again. */
function reloading({ db, data, table }, computeAll, patchRelated) {
  const [c, hubs] = [db.collection(table), db.collection('hubs')];
  const reload = () => c.drop().then(() => c.addAll(data.parcels));
  return {
    'prepare_bulk compute': () => reload().then(() => computeAll),
    async 'prepare_bulk $has'() {
      await reload();
      await hubs.schema(data.hubs, { table: true });
      await hubs.addAll(data.depots, { existing: 'replace' });
      await c.reference('depot', hubs);
      return patchRelated;
    },
  };
}

function client({ db, data, table }) {
  const c = db.collection(table, hasModel ? { model: Parcel } : {}),
    { singles } = data;
  const change = (row) => [{ code: row.code }, { create: without(row), update: { tries: increment(1) } }];
  return {
    add: () => each(singles, (row) => c.add(row)),
    get: () => each(singles, (_, id) => c.get(id)),
    put: () => each(singles, (row, id) => c.put(id, { ...row, tries: 1 })),
    patch: () => each(singles, (_, id) => c.patch(id, { tries: increment(1) })),
    where: () => each(singles, ({ depot }, id) => c.patch(id, { tries: increment(1) }, { where: { depot } })),
    sync: async () => (await c.addAll(data.syncs, { by: 'code', existing: 'merge' })).length,
    report: async () => loads(await c.groups(NOT_DONE, { join: HOME, compute: LOAD, by: ['home.name'], sum: 'load' })),
    'by parent': () =>
      each(STATES, (state) => c.list({ state }, { join: HOME, sort: ['home.name', 'code'], limit: 50 }).toArray()),
    update: () => each(singles, (_, id) => c.update(id, (old) => ({ ...old, tries: old.tries + 1 }))),
    upsert: () => each(singles, (row) => c.upsert(...change(row))),
    delete: () => each(singles, (_, id) => c.delete(id)),
    addAll: async () => (await c.addAll(data.parcels)).length,
    'upsert many': async () => brief(await Promise.all(data.upserts.map((row) => c.upsert(...change(row))))),
    'tx inserts': async () =>
      brief(await db.transaction((tx) => Promise.all(data.txInserts.map((row) => tx.insert(c, row))))),
    'tx upserts': async () =>
      brief(await db.transaction((tx) => Promise.all(data.txUpserts.map((row) => tx.upsert(c, ...change(row)))))),
    patchAll: () => c.patchAll(NOT_DONE, { tries: 7 }),
    async prepare_live() {
      let shown, wake;
      const next = () =>
        new Promise((resolve) => {
          wake = resolve;
        });
      const list = c.live({ fragile: true }, (rows) => {
        shown = rows;
        wake();
      });
      await next();
      return async () => {
        await each(data.watched, (id) => Promise.all([next(), c.patch(id, { tries: 99 })]));
        list.stop();
        return [shown.length, shown.filter((row) => row.tries === 99).length];
      };
    },
    index: async () => {
      await c.index(['state', 'weight']);
    },
    fill: async () => {
      await c.schema(data.wider, { existing: 'fill' });
    },
    deleteAll: () => c.deleteAll(NOT_DONE),
    ...reloading(
      { db, data, table },
      () => c.patchAll(NOT_DONE, { tries: compute(BY_WEIGHT) }),
      () => c.patchAll(AT_SOME_HUBS, { tries: 8 }),
    ),
    distinct: async () =>
      (await c.groups({}, { by: 'state', countDistinct: 'depot' }))
        .map((g) => [g.group.state, g.countDistinct.depot])
        .sort(),
    conditional: async () => heavyOnes(await c.groups({}, { compute: HEAVY, by: 'depot', sum: 'heavy' })),
    getMany: () => c.getMany(data.ids),
    list: () => c.list({}, { sort: 'sent' }).toArray(),
    'list, no index': () => c.list({}, { sort: ['weight', 'code'] }).toArray(),
    async paginate() {
      const rows = [];
      for (let cursor; cursor !== null;) {
        const page = await c.paginate({}, { sort: 'sent', limit: 100, cursor });
        rows.push(...page.documents);
        cursor = page.next;
      }
      return rows;
    },
    count: () => each(ZIPS, (zip) => c.count({ 'address.zip': gte(zip) })),
    groups: async () =>
      (await c.groups({}, { by: CITIES, sum: 'depot' }))
        .map((g) => [g.group['address.city'], g.count, g.sum.depot])
        .sort(),
    join: () => c.list({}, { join: HOME }).toArray(),
    'join many': async () =>
      byId(
        await db
          .collection('depots')
          .list({}, { join: { newest: { ...NEWEST, many: c } } })
          .toArray(),
      ),
    search: () => each(data.phrases, async (match) => byId(await c.list({}, { match }).toArray())),
    'word part': () => each(data.parts, (q) => c.list({}, { q, search: 'note', limit: 20 }).toArray()),
    async feed() {
      const rows = [];
      for await (const { changes } of c.changes({}, { since: '0' })) {
        for (const { document } of changes) if (document) rows.push(document);
        if (rows.length >= data.parcels.length) return byId(rows);
      }
    },
    async queue() {
      const queue = db.queue('mail'),
        seen = [];
      await each(range(data.jobs), (n) => queue.push({ n }));
      const worker = queue.work(({ n }) => {
        if (seen.push(n) === data.jobs) worker.stop();
      });
      await worker.done;
      return seen.sort();
    },
    lock: () => each(range(50), (n) => db.lock('a', {}, () => n)),
  };
}

const agent = new http.Agent({ keepAlive: true });
function plain({ address, db, data, table }) {
  const send = (method, path, body, headers = {}) =>
    new Promise((resolve, reject) => {
      http
        .request(
          `http://${address}${path}`,
          { agent, method, headers: { 'Content-Type': 'application/json', ...headers } },
          (response) => {
            const parts = [];
            response
              .on('data', (part) => parts.push(part))
              .on('end', () => {
                const text = Buffer.concat(parts).toString();
                if (response.statusCode >= 300) reject(new Error(text));
                else resolve({ text, headers: response.headers });
              });
          },
        )
        .on('error', reject)
        .end(typeof body === 'object' ? JSON.stringify(body) : body);
    });
  const ask = async (...request) => JSON.parse((await send(...request)).text);
  const c = `/v1/collections/${table}`,
    { singles } = data,
    ADD_ONE = [{ op: 'increment', path: '/tries', value: 1 }];
  async function all(query, path = c) {
    const rows = [];
    for (let next = `${path}?${new URLSearchParams({ limit: 1000, count: false, ...query })}`; next;) {
      const { text, headers } = await send('GET', next);
      rows.push(...JSON.parse(text));
      next = /<([^>]*)>; rel="next"/.exec(headers.link ?? '')?.[1];
    }
    return rows;
  }
  const read = (query) => ask('GET', `${c}?${new URLSearchParams(query)}`);
  const load = (rows, query = '') =>
    ask('POST', `${c}?summary=true${query}`, rows.map((row) => JSON.stringify(row)).join('\n'), {
      'Content-Type': 'application/x-ndjson',
      Prefer: 'return=minimal',
    });
  const patchAll = async (query, patch) =>
    (await ask('PATCH', `${c}?${new URLSearchParams({ ...query, limit: 'all' })}`, patch)).changed;
  const transact = async (operations) =>
    (await ask('POST', '/v1/transactions', { operations })).results.map((result) => result.body);
  const upserts = (rows) =>
    transact(
      rows.map((row) => ({
        method: 'upsert',
        path: table,
        key: { code: row.code },
        create: without(row),
        update: ADD_ONE,
      })),
    );
  return {
    add: () => each(singles, (row) => ask('POST', c, row)),
    get: () => each(singles, (_, id) => ask('GET', `${c}/${id}`)),
    put: () => each(singles, (row, id) => ask('PUT', `${c}/${id}`, { ...row, tries: 1 })),
    patch: () => each(singles, (_, id) => ask('PATCH', `${c}/${id}`, ADD_ONE)),
    where: () => each(singles, ({ depot }, id) => ask('PATCH', `${c}/${id}?depot:eq=${depot}`, ADD_ONE)),
    sync: async () => {
      const { summary } = await load(data.syncs, '&by=code&existing=merge');
      return summary.created + summary.replaced;
    },
    report: async () =>
      loads(
        await read({
          'state:ne': 'done',
          join: JSON.stringify(HOME),
          compute: JSON.stringify(LOAD),
          group: 'home.name',
          sum: 'load',
        }),
      ),
    'by parent': () =>
      each(STATES, (state) =>
        read({ 'state:eq': state, join: JSON.stringify(HOME), sort: 'home.name,code', limit: 50, count: false }),
      ),
    update: () =>
      each(singles, async (_, id) => {
        const { text, headers } = await send('GET', `${c}/${id}`),
          old = JSON.parse(text);
        return ask('PUT', `${c}/${id}`, { ...old, tries: old.tries + 1 }, { 'If-Match': headers.etag });
      }),
    upsert: () => each(singles, async (row) => (await upserts([row]))[0]),
    delete: () => each(singles, async (_, id) => Boolean(await send('DELETE', `${c}/${id}`))),
    addAll: async () => (await load(data.parcels)).summary.created,
    'upsert many': async () => brief((await each(chunks(data.upserts, 500), upserts)).flat()),
    'tx inserts': async () =>
      brief(await transact(data.txInserts.map((body) => ({ method: 'post', path: table, body })))),
    'tx upserts': async () => brief(await upserts(data.txUpserts)),
    patchAll: () => patchAll({ 'state:ne': 'done' }, { tries: 7 }),
    index: async () => {
      await send('PUT', `${c}/indexes/state,weight`);
    },
    fill: async () => {
      await send('PUT', `${c}/schema/current?existing=fill`, data.wider);
    },
    deleteAll: async () => (await ask('DELETE', `${c}?state:ne=done&limit=all`)).changed,
    ...reloading(
      { db, data, table },
      () => patchAll({ 'state:ne': 'done' }, [{ op: 'compute', path: '/tries', value: BY_WEIGHT }]),
      () => patchAll({ filter: JSON.stringify(AT_SOME_HUBS) }, { tries: 8 }),
    ),
    distinct: async () =>
      (await read({ group: 'state', count_distinct: 'depot' })).map((g) => [g.group.state, g.count_distinct.depot]).sort(),
    conditional: async () => heavyOnes(await read({ compute: JSON.stringify(HEAVY), group: 'depot', sum: 'heavy' })),
    getMany: async () =>
      (
        await each(chunks(data.ids, 1000), (ids) =>
          ask('POST', '/v1/reads', { reads: ids.map((id) => ({ path: `${table}/${id}` })) }),
        )
      ).flatMap(({ results }) => results.map((result) => result.document)),
    list: () => all({ sort: 'sent' }),
    'list, no index': () => all({ sort: 'weight,code' }),
    paginate: () => all({ sort: 'sent', limit: 100 }),
    count: () =>
      each(
        ZIPS,
        async (zip) =>
          +(await send('GET', `${c}?address.zip:gte=%22${zip}%22&limit=1&fields=id`)).headers['x-total-count'],
      ),
    groups: async () =>
      (await ask('GET', `${c}?group=address.city&sum=depot`))
        .map((g) => [g.group['address.city'], g.count, g.sum.depot])
        .sort(),
    join: () => all({ join: JSON.stringify(HOME) }),
    'join many': async () => byId(await all({ join: JSON.stringify({ newest: NEWEST }) }, '/v1/collections/depots')),
    search: () => each(data.phrases, async (match) => byId(await all({ match }))),
    'word part': () => each(data.parts, (q) => read({ q, search: 'note', limit: 20, count: false })),
    async feed() {
      const rows = [];
      for (let since = '0'; rows.length < data.parcels.length;) {
        const { changes, position } = await ask('GET', `/v1/changes?collection=${table}&since=${since}`);
        for (const { document } of changes) if (document) rows.push(document);
        since = position;
      }
      return byId(rows);
    },
  };
}

function driver({ sql, data, table }) {
  const t = sql(table),
    { singles } = data;
  const REPLACED = Object.keys(singles[0])
    .map((name) => `${name} = excluded.${name}`)
    .join();
  const typed = (rows) => {
    // postgres.js reads a column as a Date, but not a time within jsonb.
    if (hasModel) for (const row of rows) for (const scan of row.scans) scan.at = new Date(scan.at);
    return rows;
  };
  const all = async (query) => typed(await query),
    one = async (query) => (await all(query))[0];
  const insert = (s, row) => one(s`insert into ${t} ${s(row)} returning *`);
  const upsert = (s, rows) =>
    all(s`insert into ${t} ${s(rows)} on conflict (code) do update set tries = ${t}.tries + 1 returning *`);
  async function reload() {
    await sql`truncate ${t}`;
    await each(chunks(data.parcels, 200), (rows) => sql`insert into ${t} ${sql(rows)}`);
    await sql`vacuum analyze ${t}`;
  }
  return {
    add: () => each(singles, (row) => insert(sql, row)),
    get: () => each(singles, (_, id) => one(sql`select * from ${t} where id = ${id}`)),
    put: () =>
      each(singles, (row, id) => one(sql`update ${t} set ${sql({ ...row, tries: 1 })} where id = ${id} returning *`)),
    patch: () => each(singles, (_, id) => one(sql`update ${t} set tries = tries + 1 where id = ${id} returning *`)),
    where: () =>
      each(singles, ({ depot }, id) =>
        one(sql`update ${t} set tries = tries + 1 where id = ${id} and depot = ${depot} returning *`),
      ),
    sync: async () =>
      (
        await each(
          chunks(data.syncs, 200),
          (rows) =>
            sql`insert into ${t} ${sql(rows)} on conflict (code) do update set ${sql.unsafe(REPLACED)} returning id`,
        )
      ).flat().length,
    report: async () =>
      (
        await sql`select d.name, count(*)::int, sum(p.depot::bigint * d.id)::float8
      from parcels p left join depots d on d.id = p.depot where state <> 'done' group by 1`.values()
      ).sort(),
    'by parent': () =>
      each(STATES, (state) =>
        all(sql`select p.*, to_json(d) as home
      from parcels p left join depots d on d.id = p.depot where state = ${state} order by d.name, code limit 50`),
      ),
    update: () =>
      each(singles, (_, id) =>
        sql.begin(async (tx) => {
          const old = await one(tx`select * from ${t} where id = ${id} for update`);
          return one(tx`update ${t} set ${tx({ ...old, tries: old.tries + 1 })} where id = ${id} returning *`);
        }),
      ),
    upsert: () => each(singles, async (row) => (await upsert(sql, row))[0]),
    delete: () => each(singles, async (_, id) => (await sql`delete from ${t} where id = ${id}`).count === 1),
    addAll: async () =>
      (await each(chunks(data.parcels, 200), (rows) => sql`insert into ${t} ${sql(rows)} returning id`)).flat().length,
    'upsert many': async () => brief((await each(chunks(data.upserts, 200), (rows) => upsert(sql, rows))).flat()),
    // Plain HTTP sends a transaction as one request, and the client takes its rows one by one.
    'tx inserts': async () =>
      brief(
        via === 'http'
          ? await all(sql`insert into ${t} ${sql(data.txInserts)} returning *`)
          : await sql.begin((tx) => Promise.all(data.txInserts.map((row) => insert(tx, row)))),
      ),
    'tx upserts': async () =>
      brief(
        via === 'http'
          ? await upsert(sql, data.txUpserts)
          : (await sql.begin((tx) => Promise.all(data.txUpserts.map((row) => upsert(tx, row))))).flat(),
      ),
    patchAll: async () => (await sql`update ${t} set tries = 7 where state <> 'done'`).count,
    async prepare_live() {
      // NOTIFY names the row, and the listener reads it.
      let shown, wake;
      const rows = new Map((await all(sql`select * from ${t} where fragile`)).map((row) => [row.id, row]));
      const listener = await sql.listen(table, async (id) => {
        rows.set(+id, await one(sql`select * from ${t} where id = ${id}`));
        shown = [...rows.values()];
        wake();
      });
      return async () => {
        await each(data.watched, (id) =>
          Promise.all([
            new Promise((resolve) => {
              wake = resolve;
            }),
            sql`update ${t} set tries = 99 where id = ${id} returning *, pg_notify(${table}, id::text)`,
          ]),
        );
        await listener.unlisten();
        return [shown.length, shown.filter((row) => row.tries === 99).length];
      };
    },
    index: async () => {
      await sql`create index on ${t} (state, weight)`;
    },
    fill: async () => {
      await sql`alter table ${t} add insured bool not null default false`;
    },
    deleteAll: async () => (await sql`delete from ${t} where state <> 'done'`).count,
    async 'prepare_bulk compute'() {
      await reload();
      return async () => (await sql`update ${t} set tries = round(weight::numeric * 1.1) where state <> 'done'`).count;
    },
    async 'prepare_bulk $has'() {
      await reload();
      await sql`alter table ${t} add foreign key (depot) references depots`;
      await sql`create index on ${t} (depot)`;
      return async () =>
        (await sql`update ${t} set tries = 8 where depot in (select id from depots where name < 'm')`).count;
    },
    distinct: async () => (await sql`select state, count(distinct depot)::int from parcels group by 1`.values()).sort(),
    conditional: async () =>
      (
        await sql`select depot, count(*)::int, (count(*) filter (where fragile and weight > 4500))::int
          from parcels group by 1`.values()
      ).sort(),
    async getMany() {
      const found = new Map(
        (await all(sql`select * from parcels where id = any(${data.ids})`)).map((row) => [row.id, row]),
      );
      return data.ids.map((id) => found.get(id));
    },
    list: () => all(sql`select * from parcels order by sent`),
    'list, no index': () => all(sql`select * from parcels order by weight, code`),
    async paginate() {
      const rows = [];
      for (let last = { sent: new Date(0), id: 0 }; last;) {
        const page = await all(
          sql`select * from parcels where sent >= ${last.sent} and (sent, id) > (${last.sent}, ${last.id})
            order by sent, id limit 100`,
        );
        rows.push(...page);
        last = page[99];
      }
      return rows;
    },
    count: () =>
      each(ZIPS, async (zip) => +(await sql`select count(*) from parcels where address->>'zip' >= ${zip}`)[0].count),
    groups: async () =>
      (await sql`select address->>'city', count(*)::int, sum(depot)::int from parcels group by 1`.values()).sort(),
    join: () =>
      all(sql`select p.*, to_json(d) as home from parcels p left join depots d on d.id = p.depot order by p.id`),
    async 'join many'() {
      const depots = new Map(
        (await sql`select * from depots order by id`).map((row) => [row.id, { ...row, newest: [] }]),
      );
      const rows = await all(
        sql`select p.* from depots d, lateral (select * from parcels where depot = d.id order by sent desc limit 10) p`,
      );
      for (const row of rows) depots.get(row.depot).newest.push(row);
      return [...depots.values()];
    },
    search: () =>
      each(data.phrases, async (words) =>
        byId(
          await all(sql`select p.* from parcels p, plainto_tsquery('simple', ${words}) q
      where to_tsvector('simple', note) @@ q order by ts_rank(to_tsvector('simple', note), q) desc`),
        ),
      ),
    'word part': () =>
      each(data.parts, (part) =>
        all(sql`select * from parcels where note ilike ${`%${part}%`} order by id + 0 limit 20`),
      ),
    feed: async () => byId(await all(sql`select * from parcels`)), // A feed begins with a copy.
    async queue() {
      // With leases, as Coracle has them: a push, a claim and a finish.
      await each(range(data.jobs), (n) => sql`insert into jobs (data) values (${{ n }})`);
      return (
        await each(range(data.jobs), async () => {
          const [job] = await sql`update jobs set due = now() + '30s'
          where id = (select id from jobs where due <= now() order by due limit 1 for update skip locked) returning *`;
          await sql`delete from jobs where id = ${job.id}`;
          return job.data.n;
        })
      ).sort();
    },
    lock: () =>
      each(range(50), async (n) => {
        // A lease, not an advisory lock, which is not stored.
        await sql`insert into leases values ('a', now() + '30s')
          on conflict (name) do update set until = excluded.until where leases.until < now()`;
        await sql`delete from leases where name = 'a'`;
        return n;
      }),
  };
}

function digest(answer) {
  const keys = new Set(); // Given as a list, they are written in one order at every level.
  const collect = (value) => {
    if (Array.isArray(value)) value.slice(0, 20).forEach(collect);
    else if (value && typeof value === 'object') {
      for (const key of Object.keys(value)) {
        keys.add(key);
        collect(value[key]);
      }
    }
  };
  collect(answer);
  return createHash('sha1')
    .update(JSON.stringify(answer ?? null, [...keys].sort()))
    .digest('hex');
}

const stages = new Map();
async function open({ address, database, file }) {
  const revive = (key, value) =>
    hasModel && (key === 'sent' || key === 'at') && typeof value === 'string' ? new Date(value) : value;
  const stage = {
    address,
    data: JSON.parse(readFileSync(file, 'utf8'), hasModel ? revive : undefined),
    db: new Coracle(address, { attemptSeconds: 600, retrySeconds: 600 }),
    sql: postgres({ host: '127.0.0.1', port: +postgresPort, user: 'postgres', database, max: 1, onnotice() {} }),
  };
  await Promise.all([stage.db.collection('parcels').get(1), stage.sql`select * from parcels where id = 1`]);
  return stages.set(database, stage).get(database);
}

let work;
for await (const line of createInterface({ input: process.stdin })) {
  const order = JSON.parse(line);
  if (order === 'go') {
    const before = process.cpuUsage(),
      begun = performance.now(),
      answer = await work();
    const wall = (performance.now() - begun) / 1000,
      { user, system } = process.cpuUsage(before);
    console.log(JSON.stringify([(user + system) / 1e6, wall, digest(answer)]));
  } else {
    const stage = stages.get(order.database) ?? (await open(order));
    const calls = (order.side === 'postgres' ? driver : via === 'http' ? plain : client)({
      ...stage,
      table: order.table,
    });
    work = calls[order.feature] ?? (await calls[`prepare_${order.feature}`]?.());
    console.log(JSON.stringify(Boolean(work)));
  }
}
process.exit();
