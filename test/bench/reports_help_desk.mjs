// A help desk for reports.mjs: 150,000 documents in six tables, with UUIDs and text ids.
// A quarter of the tickets have no agent, a tenth of the agents no team, and a third of the people no company.

import { createHash } from 'node:crypto';
import { generator, time } from './random_rows.mjs';
import { one, sql } from './reports_reads.mjs';

/** @import { Change, Database, Row } from './reports_reads.mjs' */
/** @typedef {ReturnType<typeof generator>} Random */

const SEED = 29;
const PERIOD = 200000; // of time(), which is about two years
const MONTH = 8640;
const channels = ['chat', 'mail', 'phone', 'web'];
const tiers = ['basic', 'business', 'premium'];

/** Such ids have no order in common with their documents. @param {string} table @param {number} number */
function uuid(table, number) {
  const digits = createHash('sha256').update(`${table} ${number}`).digest('hex');
  return digits.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');
}

/** @param {Random} random */
function makeTables({ any, between, chance, often, table, words }) {
  const teams = table(12, (n) => ({ id: `team-${n}`, name: `${words(1)} desk ${n}` }));
  const agents = table(300, (n) => ({
    id: `${words(1)}.${n}`, teamId: n % 10 === 0 ? null : any(teams).id, name: `${words(2)} ${n}`,
    rate: between(60, 240) / 100, isActive: chance(0.85),
  }));
  const companies = table(1500, (n) => ({
    id: uuid('companies', n), name: `${words(2)} ${n}`, tier: any(tiers), replyMinutes: any([30, 120, 480]),
  }));
  const people = table(18000, (n) => ({
    id: uuid('people', n), companyId: n % 3 === 0 ? null : often(companies).id, name: words(2),
    email: `person${n}@example.org`,
  }));

  /** @type {any[]} */
  const entries = [];
  const tickets = table(50000, (n) => {
    const [id, opened, agentId] = [uuid('tickets', n), between(0, PERIOD), n % 4 === 0 ? null : often(agents).id];
    for (let left = agentId === null ? 0 : any([0, 1, 2, 3, 5]); left > 0; left--) {
      entries.push({
        id: uuid('entries', entries.length), ticketId: id, agentId: chance(0.8) ? agentId : any(agents).id,
        logged: time(opened + left * 200 + between(0, 199)), minutes: between(5, 180), isBillable: chance(0.6),
      });
    }
    return {
      id, personId: often(people).id, agentId, subject: words(5), channel: any(channels),
      status: chance(opened > PERIOD - 2 * MONTH ? 0.6 : 0.05) ? 'open' : 'closed', opened: time(opened),
      waitedMinutes: agentId === null ? null : between(1, 300), estimate: chance(0.5) ? between(1, 16) * 30 : null,
    };
  });
  return { teams, agents, companies, people, tickets, entries };
}

const person = one('people', 'personId', { company: one('companies', 'companyId') });

/** @typedef {(count: number) => {gte: string, lt: string}} Months */

/** @param {string} path @param {string} field @returns {Row} */
const countOfAll = (path, field) => ({
  make: () => ({
    read: { path, count_distinct: field },
    statement: {
      text: `select count(*), count(distinct "${field}") "count_distinct.${field}" from ${path}`, values: [],
    },
  }),
});

/** @param {Months} months @returns {Record<string, Row>} */
const makeDistinctRows = (months) => ({
  'distinct: few values': countOfAll('tickets', 'channel'),
  'distinct: few numbers': countOfAll('entries', 'minutes'),
  'distinct: few values in an index': countOfAll('entries', 'agentId'),
  'distinct: many values': countOfAll('tickets', 'subject'),
  'distinct: many values in an index': countOfAll('entries', 'ticketId'),
  'distinct: people of each channel': {
    make: (opened = months(12)) => ({
      read: { path: 'tickets', filter: { opened }, group: 'channel', count_distinct: 'personId' },
      statement: sql`
        select channel, count(*), count(distinct "personId") "count_distinct.personId" from tickets
        where opened >= ${opened.gte} and opened < ${opened.lt} group by 1 order by 1`,
    }),
  },
  'distinct: top tickets by agents': {
    make: () => ({
      read: {
        path: 'entries', group: 'ticketId', count_distinct: 'agentId', sort: '-count_distinct.agentId', limit: 10,
      },
      statement: sql`
        select "ticketId", count(*), count(distinct "agentId") "count_distinct.agentId" from entries
        group by 1 order by 3 desc, 1 limit 10`,
    }),
  },
  "distinct: join of an agent's people": {
    make: () => ({
      read: {
        path: 'agents', join: { served: { count_distinct: 'tickets', by: 'agentId', of: 'personId' } },
        sort: '-served,id', limit: 20, fields: 'id,served',
      },
      statement: sql`
        select a.id, count(distinct "personId") served from agents a left join tickets on "agentId" = a.id
        group by a.id order by served desc, a.id limit 20`,
    }),
  },
  'distinct: join for one page': {
    calls: 4,
    make: () => ({
      read: {
        path: 'agents', join: { served: { count_distinct: 'tickets', by: 'agentId', of: 'personId' } },
        limit: 20, fields: 'id,served',
      },
      statement: sql`
        select id, (select count(distinct "personId") from tickets where "agentId" = a.id) served
        from agents a order by id limit 20`,
    }),
  },
});

const billable = { if: [{ isBillable: true }, 'minutes', 0] };

/** @param {Months} months @returns {Record<string, Row>} */
const makeConditionalRows = (months) => ({
  'conditional: billable minutes': {
    make: () => ({
      read: { path: 'entries', compute: { billable }, sum: 'billable' },
      statement: sql`
        select count(*), sum(case when "isBillable" then minutes else 0 end) "sum.billable" from entries`,
    }),
  },
  'conditional: open and slow by channel': {
    make: (opened = months(12)) => ({
      read: {
        path: 'tickets', filter: { opened }, group: 'channel', sum: 'open,slow',
        compute: { open: { if: [{ status: 'open' }, 1, 0] }, slow: { if: [{ waitedMinutes: { gt: 120 } }, 1, 0] } },
      },
      statement: sql`
        select channel, count(*), count(*) filter (where status = 'open') "sum.open",
          count(*) filter (where "waitedMinutes" > 120) "sum.slow"
        from tickets where opened >= ${opened.gte} and opened < ${opened.lt} group by 1 order by 1`,
    }),
  },
  'conditional: join for each agent': {
    make: () => ({
      read: {
        path: 'agents', join: { billable: { sum: 'entries', by: 'agentId', of: billable } },
        sort: '-billable,id', limit: 20, fields: 'id,billable',
      },
      statement: sql`
        select a.id, coalesce(sum(minutes) filter (where "isBillable"), 0) billable
        from agents a left join entries on "agentId" = a.id group by a.id order by billable desc, a.id limit 20`,
    }),
  },
});

/** @param {Random} random @returns {Record<string, Row>} */
function makeRows({ any, between }) {
  const months = (/** @type {number} */ count, first = between(0, PERIOD - count * MONTH)) => ({
    gte: time(first), lt: time(first + count * MONTH),
  });
  return {
    "each team's tickets and waits": {
      make: (opened = months(6)) => ({
        read: {
          path: 'tickets', join: { agent: one('agents', 'agentId', { team: one('teams', 'teamId') }) },
          filter: { opened }, group: 'agent.team.name,status', avg: 'waitedMinutes',
        },
        statement: sql`
          select m.name "agent.team.name", status, count(*), avg("waitedMinutes") "avg.waitedMinutes"
          from tickets left join agents a on a.id = "agentId" left join teams m on m.id = "teamId"
          where opened >= ${opened.gte} and opened < ${opened.lt} group by 1, 2 order by 1, 2`,
      }),
    },
    "open tickets by the company's name": {
      calls: 6,
      make: (channel = any(channels)) => ({
        pages: 2,
        read: {
          path: 'tickets', filter: { status: 'open', channel }, sort: '-person.company.name,id', limit: 40,
          fields: 'id,subject',
          join: {
            person: {
              one: 'people', by: 'personId', fields: 'email',
              join: { company: { one: 'companies', by: 'companyId', fields: 'name' } },
            },
          },
        },
        statement: sql`
          select t.id, subject, email "person.email", c.name "person.company.name"
          from tickets t join people p on p.id = "personId" left join companies c on c.id = "companyId"
          where status = 'open' and channel = ${channel} order by c.name desc nulls last, t.id limit 40`,
      }),
    },
    'replies later than promised': {
      make: (opened = months(12)) => ({
        read: {
          path: 'tickets', join: { person },
          filter: { opened, waitedMinutes: { gtField: 'person.company.replyMinutes' } },
          group: 'person.company.tier,channel', max: 'waitedMinutes',
        },
        statement: sql`
          select tier "person.company.tier", channel, count(*), max("waitedMinutes") "max.waitedMinutes"
          from tickets join people p on p.id = "personId" join companies c on c.id = "companyId"
          where opened >= ${opened.gte} and opened < ${opened.lt} and "waitedMinutes" > "replyMinutes"
          group by 1, 2 order by 1, 2`,
      }),
    },
    'what to bill each company': {
      make: (logged = months(3), least = between(500, 900)) => ({
        read: {
          path: 'entries', join: { agent: one('agents', 'agentId'), ticket: one('tickets', 'ticketId', { person }) },
          compute: { fee: { times: ['minutes', 'agent.rate'] } }, filter: { logged, isBillable: true },
          group: 'ticket.person.company.name', sum: 'fee', having: { 'sum.fee': { gte: least } },
        },
        statement: sql`
          select c.name "ticket.person.company.name", count(*), sum(minutes * rate) "sum.fee"
          from entries e join agents a on a.id = e."agentId" join tickets t on t.id = "ticketId"
            join people p on p.id = "personId" left join companies c on c.id = "companyId"
          where logged >= ${logged.gte} and logged < ${logged.lt} and "isBillable"
          group by 1 having sum(minutes * rate) >= ${least} order by 1`,
      }),
    },
    'agents by their open tickets': {
      calls: 4,
      make: (limit = between(20, 40)) => ({
        read: {
          path: 'agents', filter: { isActive: true }, sort: '-open,id', limit, fields: 'id,name',
          join: {
            open: { count: 'tickets', by: 'agentId', filter: { status: 'open' } },
            lastWorked: { max: 'entries', by: 'agentId', of: 'logged' },
          },
        },
        statement: sql`
          select id, name, (select count(*) from tickets where "agentId" = a.id and status = 'open') open,
            (select max(logged) from entries where "agentId" = a.id) "lastWorked"
          from agents a where "isActive" order by open desc, id limit ${limit}`,
      }),
    },
    'tickets far over their estimate': {
      make: (opened = months(4), least = between(300, 400)) => ({
        read: {
          path: 'tickets', join: { spent: { sum: 'entries', by: 'ticketId', of: 'minutes' } },
          compute: { excess: { minus: ['spent', { ifNull: ['estimate', 60] }] } },
          filter: { opened, excess: { gt: least } }, sort: '-excess,id', limit: 30, fields: 'id,estimate',
        },
        statement: sql`
          select t.id, estimate, sum(minutes) spent, sum(minutes) - coalesce(estimate, 60) excess
          from tickets t join entries on "ticketId" = t.id where opened >= ${opened.gte} and opened < ${opened.lt}
          group by t.id having sum(minutes) - coalesce(estimate, 60) > ${least} order by excess desc, t.id limit 30`,
      }),
    },
    'open tickets without an active agent': {
      calls: 4,
      make: (channel = any(channels)) => ({
        read: {
          path: 'tickets',
          join: { agent: { one: 'agents', by: 'agentId', filter: { isActive: true }, fields: 'name' } },
          filter: { status: 'open', channel, 'agent.name': { isNull: true } },
          sort: 'opened,id', limit: 25, fields: 'id,opened', count: true,
        },
        statement: sql`
          select t.id, opened, count(*) over () matches
          from tickets t left join agents a on a.id = "agentId" and "isActive"
          where status = 'open' and channel = ${channel} and a.id is null order by opened, t.id limit 25`,
      }),
    },
    'who last worked on open tickets': {
      make: (before = time(PERIOD - between(0, MONTH))) => ({
        read: {
          path: 'tickets', join: { last: { first: 'entries', by: 'ticketId', sort: '-logged' } },
          filter: { status: 'open', opened: { lt: before } },
          group: 'last.agentId', sort: '-count,last.agentId', limit: 15,
        },
        statement: sql`
          select (select e."agentId" from entries e where "ticketId" = t.id order by logged desc limit 1)
            as "last.agentId", count(*)
          from tickets t where status = 'open' and opened < ${before} group by 1 order by 2 desc, 1 limit 15`,
      }),
    },
    'people who write again and again': {
      make: (opened = months(18), least = between(5, 8)) => ({
        read: {
          path: 'tickets', filter: { opened }, group: 'personId', sum: 'waitedMinutes',
          having: { count: { gte: least } }, sort: '-sum.waitedMinutes,personId',
        },
        statement: sql`
          select "personId", count(*), coalesce(sum("waitedMinutes"), 0) "sum.waitedMinutes" from tickets
          where opened >= ${opened.gte} and opened < ${opened.lt} group by 1 having count(*) >= ${least}
          order by 3 desc, 1`,
      }),
    },
    ...makeDistinctRows(months),
    ...makeConditionalRows(months),
  };
}

/** @param {number} scale @returns {Database} */
export function makeHelpDesk(scale) {
  const random = generator({ scale }, SEED);
  const { any, between } = random;
  const tables = makeTables(random);
  const indexes = {
    people: ['companyId'],
    tickets: ['personId', 'agentId', 'opened', 'status,opened'],
    entries: ['ticketId', 'agentId', 'logged'],
  };
  /** @returns {Change[]} */
  const changes = () => [
    ['agents', any(tables.agents), 'rate', between(60, 240) / 100],
    ['companies', any(tables.companies), 'tier', any(tiers)],
    ['tickets', any(tables.tickets), 'status', any(['open', 'closed'])],
    ['entries', any(tables.entries), 'minutes', between(5, 180)],
  ];
  return { tables, indexes, changes, rows: makeRows(random) };
}
