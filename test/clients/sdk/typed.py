"""A program for mypy, which is never run. Each ignored error is a mistake that the types must catch: with --strict,
mypy complains about an ignore that is not needed."""

from decimal import Decimal
from typing import TypedDict

from coracle import AsyncCoracle, AsyncJob, Conflict, Coracle, Document, Job, increment


class Ticket(TypedDict, total=False):
    id: str
    subject: str
    replies: int


db = Coracle(["db1:8001", "db2:8001", "db3:8001"])
db["sessions"].put("7f3a", {"user": 17}, expires_in=1800)
tickets = db.collection("tickets", Ticket)
ticket = tickets.add({"subject": "Help"})
tickets.patch(ticket["id"], {"replies": increment(1)})
subjects: list[str] = [found["subject"] for found in tickets.list({"replies": {"gt": 0}}, sort="-replies")]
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


db.queue("mail").work(send, concurrency=4)

tickets.add({"subjcet": "Help"})  # type: ignore
tickets.add({"subject": 5})  # type: ignore
print(ticket["subjcet"])  # type: ignore
print(tickets.get(17)["subject"])  # type: ignore
tickets.put(17, ticket, expires=5)  # type: ignore
tickets.index("subject", unique="yes")  # type: ignore
print(page.documents[0]["subjcet"])  # type: ignore
db.queue("mail").work(send_later)  # type: ignore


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

        await later.add({"subjcet": "Help"})  # type: ignore
        await later.put(17, ticket, expires=5)  # type: ignore
        later.delete(17)  # type: ignore
        await tickets.get(17)  # type: ignore
        list(later.list())  # type: ignore
        with db.lock("scheduler"):  # type: ignore
            pass
