"""A program for mypy, which is never run. Each ignored error is a mistake that the types must catch: with --strict,
mypy complains about an ignore that is not needed."""

from typing import TypedDict

from coracle import Conflict, Coracle, increment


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

tickets.add({"subjcet": "Help"})  # type: ignore
tickets.add({"subject": 5})  # type: ignore
print(ticket["subjcet"])  # type: ignore
print(tickets.get(17)["subject"])  # type: ignore
tickets.put(17, ticket, expires=5)  # type: ignore
tickets.index("subject", unique="yes")  # type: ignore
