"""The loads of the part "checks" of `make bench`: transactions whose checks all hold, so a refusal is a false conflict.

They use the documents of Contestant.fill() in the collection `b`, and a collection `bookings`."""

import itertools
import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from measure import Pipe, ask, put_request, wait

from background import Background
from contestants import DOCUMENT, JSON_HEADER, Coracle
from load_clients import Load, wrk
from report import BUSY_WRITES, CONNECTIONS

PAIRS = 4 * CONNECTIONS  # of accounts; a pair has one transfer under way
ROOMS = 100
BURST = 50  # writes that the steady writer sends at once
HOURS = itertools.count(0, 10**7)  # the first hour of each round of bookings


def transaction(*operations: str) -> str:
    """Returns a Lua string, as a pattern for string.format()."""
    return f"""'{{"operations":[{",".join(operations)}]}}'"""


CHECK_ACCOUNT = '{"method":"check","path":"b/%d","if_match":"%s"}'
PUT_ACCOUNT = f'{{"method":"put","path":"b/%d","body":{DOCUMENT}}}'
CHECK_FREE = '{"method":"check","path":"%s","filter":{"room":%d,"start":{"lt":%d},"end":{"gt":%d}},"if_none_match":"*"}'
PUT_BOOKING = '{"method":"put","path":"%s/%d","body":{"room":%d,"start":%d,"end":%d}}'

# Each script defines body(n). A transfer checks the revision that the pair's last transfer has reported.
TRANSFER = f"""
local free, revisions, first, last = {{}}, {{}}, 1, {PAIRS}
for i = 1, last do free[i] = 2 * i - 2 end
body = function()
  local a = free[first]
  free[first], first = nil, first + 1
  local revision = revisions[a] or "*"
  return string.format({transaction(CHECK_ACCOUNT, CHECK_ACCOUNT, PUT_ACCOUNT, PUT_ACCOUNT)},
    a, revision, a + 1, revision, a, a + 1)
end
response = function(status, headers, text)
  local a = tonumber(text:match('"path":"b/(%d+)"'))
  if status == 200 then last = last + 1; free[last], revisions[a] = a, headers.ETag:sub(2, -2) end
end
"""
# All rooms are booked for one hour, and then for the next. Old bookings are overwritten.
BOOKING = f"""
local count = 0
body = function(n)
  local room, hour = count % {ROOMS}, first_hour + math.floor(count / {ROOMS})
  count = count + 1
  return string.format({transaction(CHECK_FREE, PUT_BOOKING)},
    searched, room, hour + 1, hour, written, n, room, hour, hour + 1)
end
"""


def prepare(coracle: Coracle, documents: int) -> None:
    coracle.fill(max(documents, 2 * PAIRS))
    leader, index = coracle.roles("write")[0], "/v1/collections/bookings/indexes/room,end"
    ask(leader, "PUT", index)
    wait("the index is ready", lambda: ask(leader, "GET", index)["state"] == "ready")


def load(coracle: Coracle, kind: str, connections: int, seconds: float) -> Load:
    """A scan is a booking whose check reads all of `b`, which has no index."""
    if kind == "plain put":
        return coracle.load("put", connections, seconds)
    searched, written = ("bookings", "bookings") if kind == "booking" else ("b", "scanned")
    names = f"local first_hour, searched, written = {next(HOURS)}, {json.dumps(searched)}, {json.dumps(written)}"
    return wrk(
        coracle.folder, coracle.roles("write")[0].port, f'"POST", "/v1/transactions", {JSON_HEADER}, body(n)',
        coracle.documents, connections, seconds, setup=TRANSFER if kind == "transfer" else names + BOOKING,
        expects_refusals=False if kind == "transfer" else None,
    )  # fmt: skip


@contextmanager
def steady_writes(coracle: Coracle) -> Iterator[Callable[[], float]]:
    """Rewrites the documents of `b`, up to BUSY_WRITES a second. Yields a function for the rate so far."""
    pipe, began, sent = Pipe(coracle.roles("write")[0].port), time.perf_counter(), 0

    def write() -> None:
        nonlocal sent
        due = min(10 * BURST, max(BURST, int((time.perf_counter() - began) * BUSY_WRITES) - sent))
        pipe.send([put_request(f"b/{n % coracle.documents}", DOCUMENT) for n in range(sent, sent + due)])
        pipe.finish()
        sent += due
        time.sleep(max(0, began + sent / BUSY_WRITES - time.perf_counter()))

    with pipe.socket, Background([write]):
        yield lambda: sent / (time.perf_counter() - began)
