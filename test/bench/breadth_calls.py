"""The Python part of breadth.py: the client and psycopg, blocking or async, with or without a model. Each order is a
line on standard input.

One text serves both kinds: `await of(call)` waits for an async call, and passes on the result of a blocking one."""

import asyncio
import contextlib
import gc
import hashlib
import importlib
import json
import sys
import time
from datetime import datetime, timezone

import psycopg
from psycopg.rows import dict_row, tuple_row
from psycopg.types.json import Jsonb
from pydantic import BaseModel

via, folder, postgres_port = sys.argv[1:]
sys.path.insert(0, folder)
coracle = importlib.import_module("coracle")  # as the node serves it

IS_ASYNC, HAS_MODEL = via.startswith("async"), via.endswith("model")
FIELDS = ["code", "depot", "state", "weight", "fragile", "tries", "sent", "note", "address", "scans"]
STATES = ["new", "road", "held", "done"]
NOT_DONE = {"state": coracle.is_in(["new", "road", "held"])}
NAMES, MARKS, ZIPS = ",".join(FIELDS), ",".join(["%s"] * len(FIELDS)), "01234"
WITH_HOME = "select p.*, to_json(d) as home from parcels p left join depots d on d.id = p.depot"
HOME = {"home": {"one": "depots", "by": "depot"}}
HEAVY = {"heavy": {"if": [{"fragile": True, "weight": coracle.gt(4500)}, 1, 0]}}
BY_WEIGHT = {"tries": coracle.compute({"round": [{"times": ["weight", 1.1]}, 0]})}
AT_SOME_HUBS = {"$has": {"one": "hubs", "by": "depot", "filter": {"name": coracle.lt("m")}}}


class Address(BaseModel):
    street: str
    city: str
    zip: str


class Scan(BaseModel):
    at: datetime
    place: str
    temp: float


class Parcel(BaseModel):
    id: coracle.Serial = None
    code: str
    depot: int
    state: str
    weight: float
    fragile: bool
    tries: int
    sent: datetime
    note: str
    address: Address
    scans: list[Scan]


class Depot(BaseModel):
    id: int
    name: str


class ParcelWithHome(Parcel):
    home: Depot


class DepotWithNewest(Depot):
    newest: list[Parcel]


async def of(result):
    return await result if IS_ASYNC else result


async def gathered(rows):
    return [row async for row in rows] if IS_ASYNC else list(rows)


async def each(items, work):
    return [await work(item, n) for n, item in enumerate(items, 1)]


@contextlib.asynccontextmanager
async def within(manager):
    if IS_ASYNC:
        async with manager as value:
            yield value
    else:
        with manager as value:
            yield value


field = getattr if HAS_MODEL else dict.__getitem__


def changed(row, **new):
    return row.model_copy(update=new) if HAS_MODEL else {**row, **new}


def by_id(rows):
    return sorted(rows, key=lambda row: field(row, "id"))


def brief(rows):
    """New ids may differ, since both sides leave gaps."""
    return [(field(row, "code"), field(row, "tries")) for row in rows]


def typed(rows, model=Parcel):
    return [model.model_validate(row) for row in rows] if HAS_MODEL else rows


def key(row):
    return {"code": field(row, "code")}


def into(model):
    return {"into": model} if HAS_MODEL else {}


async def next_of(items):
    return await anext(items) if IS_ASYNC else next(items)


def client(db, data, table):
    c, singles = db.collection(table, model=Parcel) if HAS_MODEL else db[table], data["singles"]
    ADD_ONE = {"tries": coracle.increment(1)}

    async def add_all():
        return len(await of(c.add_all(data["parcels"])))

    async def upsert_many():
        return brief(await of(c.upsert_all(data["upserts"], by="code", update=ADD_ONE)))

    async def sync():
        return len(await of(c.add_all(data["syncs"], by="code", existing="merge")))

    async def in_transaction(work):
        async with within(db.transaction()) as tx:
            return brief(await of(work(tx)))

    async def report():
        found = c.groups(
            NOT_DONE, join=HOME, compute={"load": {"times": ["depot", "home.id"]}}, by="home.name", sum="load"
        )
        return sorted((g["group"]["home.name"], g["count"], g["sum"]["load"]) for g in await of(found))

    def by_parent(n, _):
        return gathered(c.list({"state": n}, join=HOME, sort=["home.name", "code"], limit=50, **into(ParcelWithHome)))

    async def prepare_live():
        lists = c.live({"fragile": True})
        await next_of(lists)

        async def follow():
            for id in data["watched"]:
                await of(c.patch(id, {"tries": 99}))
                shown = await next_of(lists)
            await of(lists.aclose() if IS_ASYNC else lists.close())
            return len(shown), sum(field(row, "tries") == 99 for row in shown)

        return follow

    async def silently(call):
        await of(call)

    async def paginate():
        rows, cursor = [], None
        while True:
            page = await of(c.paginate({}, sort="sent", limit=100, cursor=cursor))
            rows += page.documents
            if not (cursor := page.next):
                return rows

    async def groups():
        return sorted(
            (g["group"]["address.city"], g["count"], g["sum"]["depot"])
            for g in await of(c.groups({}, by="address.city", sum="depot"))
        )

    async def distinct():
        found = await of(c.groups({}, by="state", count_distinct="depot"))
        return sorted((g["group"]["state"], g["count_distinct"]["depot"]) for g in found)

    async def conditional():
        found = await of(c.groups({}, compute=HEAVY, by="depot", sum="heavy"))
        return sorted((g["group"]["depot"], g["count"], g["sum"]["heavy"]) for g in found)

    async def reload():
        await of(c.drop())
        await add_all()

    async def prepare_compute():
        await reload()
        return lambda: of(c.patch_all(NOT_DONE, BY_WEIGHT))

    async def prepare_has():
        await reload()
        await of(db["hubs"].schema(data["hubs"], table=True))
        await of(db["hubs"].add_all(data["depots"], existing="replace"))
        await of(c.reference("depot", "hubs"))
        return lambda: of(c.patch_all(AT_SOME_HUBS, {"tries": 8}))

    async def sorted_list(rows):
        return by_id(await gathered(rows))

    async def feed():
        rows, batches = [], c.changes({}, since="0")
        while len(rows) < len(data["parcels"]):
            batch = await next_of(batches)
            rows += [event["document"] for event in batch.changes if "document" in event]
        await of(batches.aclose() if IS_ASYNC else batches.close())
        return by_id(map(Parcel.model_validate, rows) if HAS_MODEL else rows)  # Events stay dicts.

    async def queue():
        mail, seen = db.queue("mail"), []
        for n in range(data["jobs"]):
            await of(mail.push({"n": n}))

        def handle(job):
            seen.append(job.data["n"])
            if len(seen) == data["jobs"]:
                mail.stop()

        async def handle_later(job):
            handle(job)

        await of(mail.work(handle_later if IS_ASYNC else handle))
        return sorted(seen)

    async def lock(n, _):
        async with within(db.lock("a")):
            return n

    return {
        "add": lambda: each(singles, lambda row, _: of(c.add(row))),
        "get": lambda: each(singles, lambda _, id: of(c.get(id))),
        "put": lambda: each(singles, lambda row, id: of(c.put(id, changed(row, tries=1)))),
        "patch": lambda: each(singles, lambda _, id: of(c.patch(id, ADD_ONE))),
        "where": lambda: each(singles, lambda row, id: of(c.patch(id, ADD_ONE, where={"depot": field(row, "depot")}))),
        "sync": sync,
        "report": report,
        "by parent": lambda: each(STATES, by_parent),
        "update": lambda: each(
            singles, lambda _, id: of(c.update(id, lambda old: changed(old, tries=field(old, "tries") + 1)))
        ),
        "upsert": lambda: each(singles, lambda row, _: of(c.upsert(key(row), create=row, update=ADD_ONE))),
        "delete": lambda: each(singles, lambda _, id: of(c.delete(id))),
        "addAll": add_all,
        "upsert many": upsert_many,
        "prepare_live": prepare_live,
        "tx inserts": lambda: in_transaction(lambda tx: tx.insert_all(c, data["txInserts"])),
        "tx upserts": lambda: in_transaction(lambda tx: tx.upsert_all(c, data["txUpserts"], by="code", update=ADD_ONE)),
        "patchAll": lambda: of(c.patch_all(NOT_DONE, {"tries": 7})),
        "index": lambda: silently(c.index(["state", "weight"])),
        "fill": lambda: silently(c.schema(data["wider"], existing="fill")),
        "deleteAll": lambda: of(c.delete_all(NOT_DONE)),
        "getMany": lambda: of(c.get_many(data["ids"])),
        "list": lambda: gathered(c.list({}, sort="sent")),
        "list, no index": lambda: gathered(c.list({}, sort=["weight", "code"])),
        "count": lambda: each(ZIPS, lambda zip, _: of(c.count({"address.zip": coracle.gte(zip)}))),
        "join": lambda: gathered(c.list({}, join=HOME, **into(ParcelWithHome))),
        "join many": lambda: sorted_list(
            db["depots"].list(
                {}, join={"newest": {"many": c, "by": "depot", "sort": "-sent", "limit": 10}}, **into(DepotWithNewest)
            )
        ),
        "search": lambda: each(data["phrases"], lambda words, _: sorted_list(c.list({}, match=words))),
        "word part": lambda: each(data["parts"], lambda part, _: gathered(c.list({}, q=part, search="note", limit=20))),
        "paginate": paginate,
        "groups": groups,
        "distinct": distinct,
        "conditional": conditional,
        "prepare_bulk compute": prepare_compute,
        "prepare_bulk $has": prepare_has,
        "feed": feed,
        "queue": queue,
        "lock": lambda: each(range(50), lock),
    }


def driver(pg, data, t, connect):
    singles = data["singles"]
    INSERT = f"insert into {t} ({NAMES}) values ({MARKS})"
    UPSERT = f"{INSERT} on conflict (code) do update set tries = {t}.tries + 1 returning *"
    ADD_ONE = f"update {t} set tries = tries + 1 where id = %s"
    REPLACE = f"update {t} set ({NAMES}) = ({MARKS}) where id = %s returning *"

    def values(row):
        row = row.model_dump(mode="json") if HAS_MODEL else row
        return [*(row[name] for name in FIELDS[:-2]), Jsonb(row["address"]), Jsonb(row["scans"])]

    async def raw(query, *parameters):
        return await of((await of(pg.execute(query, parameters))).fetchall())

    async def rows(query, *parameters, model=Parcel):
        return typed(await raw(query, *parameters), model)

    async def one(query, *parameters):
        return (await rows(query, *parameters))[0]

    async def count(query, *parameters):
        return (await of(pg.execute(query, parameters))).rowcount

    async def silently(query):
        await count(query)

    async def update(_, id):
        async with within(pg.transaction()):
            old = await one(f"select * from {t} where id = %s for update", id)
            return await one(REPLACE, *values(changed(old, tries=field(old, "tries") + 1)), id)

    async def delete(_, id):
        return await count(f"delete from {t} where id = %s", id) == 1

    async def add_all():
        async with within(pg.cursor().copy(f"copy {t} ({NAMES}) from stdin")) as copy:
            for row in data["parcels"]:
                await of(copy.write_row(values(row)))
        return len(data["parcels"])

    async def many(query, items, read=lambda rows: brief(typed(rows))):
        cursor, found = pg.cursor(), []
        async with within(pg.transaction()):
            await of(cursor.executemany(query, map(values, items), returning=True))
        while True:
            found.append(await of(cursor.fetchone()))
            if not cursor.nextset():
                return read(found)

    async def sync():
        replaced = ",".join(f"{name} = excluded.{name}" for name in FIELDS)
        return len(
            await many(f"{INSERT} on conflict (code) do update set {replaced} returning id", data["syncs"], list)
        )

    async def report():
        query = (
            "select d.name, count(*), sum(p.depot::bigint * d.id)::bigint from parcels p"
            " left join depots d on d.id = p.depot where state <> 'done' group by 1"
        )
        return sorted(await of((await of(pg.cursor(row_factory=tuple_row).execute(query))).fetchall()))

    def by_parent(state, _):
        return rows(f"{WITH_HOME} where state = %s order by d.name, code limit 50", state, model=ParcelWithHome)

    async def prepare_live():  # NOTIFY names the row, and the listener reads it.
        known, listener = (
            {field(row, "id"): row for row in await rows(f"select * from {t} where fragile")},
            await connect(),
        )
        await of(listener.execute(f"listen {t}"))

        async def follow():
            notes = listener.notifies()
            for id in data["watched"]:
                await raw(f"update {t} set tries = 99 where id = %s returning *, pg_notify('{t}', id::text)", id)
                named = int((await next_of(notes)).payload)
                known[named] = await one(f"select * from {t} where id = %s", named)
                shown = list(known.values())
            await of(notes.aclose() if IS_ASYNC else notes.close())
            return len(shown), sum(field(row, "tries") == 99 for row in shown)

        listeners.append(listener)
        return follow

    async def get_many():
        found = {field(row, "id"): row for row in await rows("select * from parcels where id = any(%s)", data["ids"])}
        return [found[id] for id in data["ids"]]

    async def paginate():
        found, sent, id = [], datetime(1970, 1, 1, tzinfo=timezone.utc), 0
        while True:
            after = "sent >= %s and (sent, id) > (%s, %s)"
            page = await rows(f"select * from parcels where {after} order by sent, id limit 100", sent, sent, id)
            found += page
            if len(page) < 100:
                return found
            sent, id = field(page[-1], "sent"), field(page[-1], "id")

    async def count_from(zip, _):
        return (await raw("select count(*) from parcels where address->>'zip' >= %s", zip))[0]["count"]

    async def groups():
        cursor = await of(
            pg.cursor(row_factory=tuple_row).execute(
                "select address->>'city', count(*), sum(depot) from parcels group by 1"
            )
        )
        return sorted(await of(cursor.fetchall()))

    async def sorted_tuples(query):
        return sorted(await of((await of(pg.cursor(row_factory=tuple_row).execute(query))).fetchall()))

    async def reloaded_for(update, *declarations):
        await count(f"truncate {t}")
        await add_all()
        for statement in (*declarations, f"vacuum analyze {t}"):
            await count(statement)
        return lambda: count(update)

    async def join_many():
        depots = {row["id"]: {**row, "newest": []} for row in await raw("select * from depots order by id")}
        newest = "select * from parcels where depot = d.id order by sent desc limit 10"
        for row in await raw(f"select p.* from depots d, lateral ({newest}) p"):
            depots[row["depot"]]["newest"].append(row)
        return typed(list(depots.values()), DepotWithNewest)

    async def sorted_rows(*query):
        return by_id(await rows(*query))

    async def queue():  # With leases, as Coracle has them: a push, a claim and a finish.
        seen = []
        for n in range(data["jobs"]):
            await count("insert into jobs (data) values (%s)", Jsonb({"n": n}))
        for _ in range(data["jobs"]):
            [job] = await raw(
                "update jobs set due = now() + '30s' where id = "
                " (select id from jobs where due <= now() order by due limit 1 for update skip locked) returning *"
            )
            seen.append(job["data"]["n"])
            await count("delete from jobs where id = %s", job["id"])
        return sorted(seen)

    async def lock(n, _):  # A lease, not an advisory lock, which is not stored.
        await count(
            "insert into leases values ('a', now() + '30s')"
            " on conflict (name) do update set until = excluded.until where leases.until < now()"
        )
        await count("delete from leases where name = 'a'")
        return n

    return {
        "add": lambda: each(singles, lambda row, _: one(INSERT + " returning *", *values(row))),
        "get": lambda: each(singles, lambda _, id: one(f"select * from {t} where id = %s", id)),
        "put": lambda: each(singles, lambda row, id: one(REPLACE, *values(changed(row, tries=1)), id)),
        "patch": lambda: each(singles, lambda _, id: one(f"{ADD_ONE} returning *", id)),
        "where": lambda: each(
            singles, lambda row, id: one(f"{ADD_ONE} and depot = %s returning *", id, field(row, "depot"))
        ),
        "sync": sync,
        "report": report,
        "by parent": lambda: each(STATES, by_parent),
        "update": lambda: each(singles, update),
        "upsert": lambda: each(singles, lambda row, _: one(UPSERT, *values(row))),
        "delete": lambda: each(singles, delete),
        "addAll": add_all,
        "upsert many": lambda: many(UPSERT, data["upserts"]),
        "prepare_live": prepare_live,
        "tx inserts": lambda: many(INSERT + " returning *", data["txInserts"]),
        "tx upserts": lambda: many(UPSERT, data["txUpserts"]),
        "patchAll": lambda: count(f"update {t} set tries = 7 where state <> 'done'"),
        "index": lambda: silently(f"create index on {t} (state, weight)"),
        "fill": lambda: silently(f"alter table {t} add insured bool not null default false"),
        "deleteAll": lambda: count(f"delete from {t} where state <> 'done'"),
        "list": lambda: rows("select * from parcels order by sent"),
        "list, no index": lambda: rows("select * from parcels order by weight, code"),
        "count": lambda: each(ZIPS, count_from),
        "join": lambda: rows(f"{WITH_HOME} order by p.id", model=ParcelWithHome),
        "search": lambda: each(
            data["phrases"],
            lambda words, _: sorted_rows(
                "select p.* from parcels p, plainto_tsquery('simple', %s) q"
                " where to_tsvector('simple', note) @@ q order by ts_rank(to_tsvector('simple', note), q) desc",
                words,
            ),
        ),
        "word part": lambda: each(
            data["parts"],
            lambda part, _: rows("select * from parcels where note ilike %s order by id + 0 limit 20", f"%{part}%"),
        ),
        "feed": lambda: sorted_rows("select * from parcels"),  # A feed begins with a copy.
        "getMany": get_many,
        "paginate": paginate,
        "groups": groups,
        "distinct": lambda: sorted_tuples("select state, count(distinct depot) from parcels group by 1"),
        "conditional": lambda: sorted_tuples(
            "select depot, count(*), count(*) filter (where fragile and weight > 4500) from parcels group by 1"
        ),
        "prepare_bulk compute": lambda: reloaded_for(
            f"update {t} set tries = round(weight::numeric * 1.1) where state <> 'done'"
        ),
        "prepare_bulk $has": lambda: reloaded_for(
            f"update {t} set tries = 8 where depot in (select id from depots where name < 'm')",
            f"alter table {t} add foreign key (depot) references depots",
            f"create index on {t} (depot)",
        ),
        "join many": join_many,
        "queue": queue,
        "lock": lambda: each(range(50), lock),
    }


def plain(value):
    return value.isoformat(timespec="milliseconds")[:23] + "Z" if isinstance(value, datetime) else value.__dict__


def digest(answer):
    return hashlib.sha1(json.dumps(answer, sort_keys=True, default=plain).encode()).hexdigest()


async def open_stage(order):
    with open(order["file"]) as file:
        data = json.load(file)
    for name in ("parcels", "singles", "upserts", "syncs", "txUpserts", "txInserts") if HAS_MODEL else ():
        data[name] = [Parcel(**row) for row in data[name]]
    gc.freeze()  # The inputs are not the collector's work.

    def connect():
        kind = psycopg.AsyncConnection if IS_ASYNC else psycopg.Connection
        place = {"host": "127.0.0.1", "port": postgres_port, "user": "postgres", "dbname": order["database"]}
        return of(kind.connect(**place, autocommit=True, row_factory=dict_row))

    db, pg = (
        (coracle.AsyncCoracle if IS_ASYNC else coracle.Coracle)(
            order["address"], attempt_seconds=600, retry_seconds=600
        ),
        await connect(),
    )
    await of(db["parcels"].get(1)), await of(pg.execute("select * from parcels where id = 1"))
    return db, pg, data, connect


async def main():
    stages, work = {}, None
    for order in map(json.loads, sys.stdin):
        if order == "go":
            before, begun = time.process_time(), time.perf_counter()
            answer = await work()
            reply = [time.process_time() - before, time.perf_counter() - begun, digest(answer)]
            del answer
        else:
            if order["database"] not in stages:
                stages[order["database"]] = await open_stage(order)
            db, pg, data, connect = stages[order["database"]]
            calls = (
                client(db, data, order["table"])
                if order["side"] == "coracle"
                else driver(pg, data, order["table"], connect)
            )
            work, reply = calls.get(order["feature"]) or await calls["prepare_" + order["feature"]](), True
        print(json.dumps(reply), flush=True)
    for connection in [*listeners, *(part for stage in stages.values() for part in stage[:2])]:
        await of(connection.close())


listeners = []
if IS_ASYNC:
    asyncio.run(main())
else:
    with contextlib.suppress(StopIteration):
        main().send(None)
