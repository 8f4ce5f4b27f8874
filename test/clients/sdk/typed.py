"""A program for mypy, which is never run. Each ignored error is a mistake that the types must catch: with --strict,
mypy complains about an ignore that is not needed."""

from dataclasses import dataclass
from decimal import Decimal
from typing import TypedDict

from coracle import (
    AsyncCoracle, AsyncJob, AsyncTransaction, Conflict, Coracle, Document, Job, Page, Row, T, Transaction, increment,
)
from coracle import CreatedAt, Filter, compute, json_patch, json_schema
from coracle import eq, eq_caseless, gt, gte, is_in, is_not_null, some, trusted_filter


class Ticket(TypedDict, total=False):
    id: str
    subject: str
    replies: int


db = Coracle(["db1:8001", "db2:8001", "db3:8001"])
db["sessions"].put("7f3a", {"user": 17}, expires_in=1800)
tickets = db.collection("tickets", Ticket)
ticket = tickets.add({"subject": "Help"})
tickets.patch(ticket["id"], {"replies": increment(1)})
tickets.patch(ticket["id"], json_patch([{"op": "remove", "path": "/replies"}]))
tickets.patch(ticket["id"], [{"op": "remove", "path": "/replies"}])  # type: ignore
subjects: list[str] = [found["subject"] for found in tickets.list({"replies": gt(0)}, sort="-replies")]
try:
    with db.lock("scheduler", seconds=30) as lock, db.transaction() as tx:
        tx.holding(lock)
        tx.push("mail", {"to": "ada"})
except Conflict as error:
    code: str = error.code
for job in db.queue("mail", tries=5):
    with job:
        print(job.data)
page = tickets.page(limit=20)
found: tuple[list[Ticket], int] = page.documents, page.total
untyped: Document = Coracle("db1:8001", parse_float=Decimal)["orders"].add({"total": Decimal("19.99")})


def send(job: Job) -> None:
    job.finish()


async def send_later(job: AsyncJob) -> None:
    await job.finish()


def count_replies(tx: Transaction) -> int:
    same: list[Ticket] = tx.list(tickets, {"subject": eq_caseless("help")})
    print(tx.get(tickets, 17)["subject"])  # type: ignore
    print(tx.list(tickets, expand={"user": "users"})[0].document["subjcet"])  # type: ignore
    tx.patch(tickets, 17, {"replies": len(same)})
    print(tx.get("shops", 1, only_fields=["tax"]), tx.list("shops", only_fields="tax"))
    tx.count("replies", only_fields="id")  # type: ignore
    return tx.count("replies")


async def first_ticket(tx: AsyncTransaction) -> Ticket:
    tx.get("tickets", 17)  # type: ignore
    return (await tx.list(tickets, limit=1))[0]


db.queue("mail").work(send, concurrency=4)
replies: int = db.transaction(count_replies)
rows: Page[Row[Ticket]] = tickets.page(sort="subject", collation="caseless", expand={"user": db["users"]})
rows, total, user = db.read(lambda view: (
    view.page(tickets, expand={"user": "users"}), view.count(tickets), view.get("users", "ada"),
))
counts: list[int] = db.read(lambda view: [view.count(name) for name in ("tickets", "users")])

busy: Filter = {"replies": gte(10).lt(20), "state": is_in(["open", "paid"]), "subject": "Help", "user": is_not_null()}
tickets.count({"$or": [busy, {"user": 7}], "$not": {"user": eq(8)}, "size": eq({"x": None})})
tickets.count({"$not": busy})
tickets.count({"n": 1, "$has": {"many": "replies", "by": "ticket", "filter": {"n": gt(1)}}})
tickets.count({"lines": some({"sku": "oar", "n": gt(1)}), "tags": some({"$or": [gt(5), eq(1)]}), "sizes": some(gt(5))})
tickets.count(trusted_filter({"replies": {"gt": 0}}))
tickets.count({"replies": {"gt": 0}})  # type: ignore
tickets.count({"$or": [{"replies": {"gt": 0}}]})  # type: ignore
tickets.count({"$not": {"replies": {"gt": 0}}})  # type: ignore
tickets.count({"$has": {"many": "replies", "by": "ticket", "filter": {"n": {"gt": 1}}}})  # type: ignore
tickets.count({"lines": some({"n": {"gt": 1}})})  # type: ignore
tickets.count({"state": {"in": ["open"]}})  # type: ignore
tickets.count({"state": ["open", "paid"]})  # type: ignore
tickets.count({"user": None})  # type: ignore
tickets.count({"user": eq(None)})  # type: ignore
tickets.count({"user": is_in([1, None])})  # type: ignore
tickets.get(17, where={"user": {"ne": 1}})  # type: ignore
tickets.groups(by="user", having={"count": {"gt": 1}})  # type: ignore

tickets.add({"subjcet": "Help"})  # type: ignore
tickets.add({"subject": 5})  # type: ignore
print(ticket["subjcet"])  # type: ignore
print(tickets.get(17)["subject"])  # type: ignore
tickets.put(17, ticket, expires=5)  # type: ignore
tickets.index("subject", unique="yes")  # type: ignore
print(page.documents[0]["subjcet"])  # type: ignore
db.queue("mail").work(send_later)  # type: ignore
db.transaction(first_ticket)  # type: ignore
db.read(lambda view: view.count(tickets))  # type: ignore
total.documents  # type: ignore
print(user["name"])  # type: ignore
tickets.list(collation="german")  # type: ignore
print(next(tickets.list(expand={"user": "users"}))["subject"])  # type: ignore

owner = {"owner": {"one": db["users"], "by": "user"}}
print(next(tickets.list(join=owner))["owner"], tickets.reference("user", "users", on_delete="null")["to"].upper())
tickets.reference("user", "users", on_delete="set null")  # type: ignore
tickets.list(join="owner")  # type: ignore
tickets.patch(17, {}, timestamps=True)  # type: ignore


@dataclass
class Owned:
    owner: dict[str, str]


def owners(tx: Transaction) -> list[Owned]:
    print(tx.insert(tickets, ticket)["subjcet"])  # type: ignore
    print(tx.list(tickets, join=owner, into=Owned)[0].onwer)  # type: ignore
    return tx.list(tickets, join=owner, into=Owned)


owned: list[Owned] = tickets.page(join=owner, into=Owned).documents
owned = tickets.page(compute={"owed": {"minus": ["billed", {"ifNull": ["paid", 0]}]}}, into=Owned).documents
print(next(tickets.list(compute={"twice": {"times": ["billed", 2]}}))["twice"], tickets.count(join=owner) + 1)
print(tickets.groups(join=owner, by="owner.name", having={"count": gt(1)})[0]["count"])
tickets.list(compute={"late": {"if": [{"replies": gt(1)}, {"round": ["billed", 2]}, None]}}, sort="late", nulls="last")
tickets.groups(by="user", count_distinct=["subject"], sort="-count_distinct.subject", nulls="last")
tickets.live(window={"sort": "user", "nulls": "last"})
tickets.patch_all({"$has": {"many": "replies", "by": "ticket"}}, {"billed": compute({"times": ["billed", 1.1]})})
db.transaction(lambda tx: tx.list(tickets, sort="user", nulls="last"))
tickets.page(sort="user", nulls="first")  # type: ignore
compute(["billed", 2])  # type: ignore
tickets.list(compute="billed * 2")  # type: ignore
tickets.list(having={"count": 1})  # type: ignore


class Model:
    @classmethod
    def model_json_schema(cls, by_alias: bool = True) -> dict[str, object]:
        return {}


print(tickets.schema(Model, dry_run=True)["documents"][0]["path"].upper())
tickets.schema(tickets.get_schema() or {"type": "object"}, existing="keep")
tickets.schema(Ticket)  # type: ignore
tickets.schema({}, existing="merge")  # type: ignore
print(tickets.schema(json_schema(Model, table=True), table=True, existing="fill")["filled"] + 1)


def year_of(created: CreatedAt = None) -> int:
    print(created.year)  # type: ignore
    return created.year if created else 0


def ids_of(name: str, shape: type[T]) -> list[str]:
    return [each["id"] + each.get("suffix", "") for each in db.collection(name, shape).list()]


@dataclass
class User:
    name: str


users = db.collection("users", model=User)
ada: User = users.add(User("Ada"))
few = [users.first({"name": "Ada"}), *users.get_many([1, 2]), *users.paginate(cursor=users.paginate().next).documents]
best: User = users.page(match="ada", words="typing", with_score=True).documents[0].document
score: float = db.read(lambda view: [view.page(users, match="ada", with_score=True)])[0].documents[0].score
newest: list[User] = next(users.live(window={"sort": "name", "limit": 10}))
with db.transaction() as tx:
    tx.add(users, tx.first(users, {}) or tx.get_many(users, [1])[0] or ada)
    tx.add(users, "Ada")  # type: ignore
print(users.first({}).name)  # type: ignore
print(users.paginate().documents[0].nmae)  # type: ignore
users.live(window={"offset": 1})  # type: ignore
users.delete_all({}, match="ada")  # type: ignore
db.collection("users", User)  # type: ignore
print(users.upsert({"name": "Ada"}).nmae)  # type: ignore
print(db.transaction(lambda tx: tx.upsert(users, {"name": "Ada"})).nmae)  # type: ignore
users.upsert({"name": "Ada"}, {"age": 3})  # type: ignore
print(users.upsert_all([{"name": "Ada"}], by="name")[0].nmae)  # type: ignore
print(db.transaction(lambda tx: tx.upsert_all(users, [{"name": "Ada"}], by=["name"]))[0].nmae)  # type: ignore
print(db.transaction(lambda tx: tx.insert_all(users, [{"name": "Ada"}]))[0].nmae)  # type: ignore
users.upsert_all([{"name": "Ada"}])  # type: ignore


async def main() -> None:
    async with AsyncCoracle("db1:8001") as db:
        later = db.collection("tickets", Ticket)
        ticket: Ticket = await later.add({"subject": "Help"})
        subjects: list[str] = [found["subject"] async for found in later.list(sort="-replies")]
        async with db.lock("scheduler") as lock, db.transaction() as tx:
            tx.holding(lock)
            await lock.lost.wait()
        async for job in db.queue("mail"):
            async with job:
                await job.fail(subjects[0])
        await db.queue("mail").work(send_later, concurrency=4)
        ticket = await db.transaction(first_ticket)
        ticket = await later.upsert({"subject": "Help"}, create=ticket, update={"replies": increment()})
        async with db.transaction() as tx:
            ticket = await tx.upsert(later, {"subject": "Help"}, create={"replies": 0})
            [ticket] = await tx.upsert_all(later, await tx.insert_all(later, [ticket]), by="subject")
        page, total = await db.read(lambda view: (view.page(later), view.count(later)))

        await later.add({"subjcet": "Help"})  # type: ignore
        await later.put(17, ticket, expires=5)  # type: ignore
        print(page.documents[total]["subjcet"])  # type: ignore
        later.delete(17)  # type: ignore
        await tickets.get(17)  # type: ignore
        list(later.list())  # type: ignore
        with db.lock("scheduler"):  # type: ignore
            pass
