"""Goal: the clients and the commands work behind a proxy that does not pass /v1/schemas on, whatever it answers, and
do not take a passing failure for that. Python cuts no microseconds if a table's own schema is hidden.
Method: a proxy answers those paths itself."""

import json
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from conftest import DRIVERS
from test_late_attempts import HoldingHandler, HoldingProxy, node  # noqa: F401
from test_microseconds import AT, CUT, EVENTS, Checked
from test_ordered_writes import STORED, TIME
from test_python_tables import client, run as finish  # noqa: F401

from coracle import Coracle, CoracleError
from process import run

PAGE = b"<!doctype html><title>Caf\xe9</title>"
MANY_ROWS = [{"n": 1}] * 101
CLOSED = 0  # The proxy closes the connection without a response.
ANSWERS = [
    *((200, body) for body in (PAGE, b"OK", b"", b"null", b'{"ok":true}', b'["a",null]', b'[{"strict":true}]')),
    *((status, PAGE) for status in (301, 302, 307, 401, 403, 404, 405, 500, 502, 503, CLOSED)),
    (404, b'["no route"]'), (500, b'{"code":"crash"}'),
]


class HidingHandler(HoldingHandler):
    def do_GET(self) -> None:
        if not self.path.endswith(self.server.hidden) or not self.server.answers:
            return self.handle_any()
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body = self.server.answers.pop()
        if status != CLOSED:
            self.send_response_only(status)
            self.send_header("Location", "/login")
            self.send_header("Content-Length", len(body))
            self.end_headers()
            self.wfile.write(body)

    do_POST = do_GET


@pytest.fixture
def site(node: Any) -> Iterator[Any]:  # noqa: F811
    with HoldingProxy(node, lambda write: False) as proxy:
        proxy.RequestHandlerClass, proxy.hidden = HidingHandler, "/v1/schemas"
        yield proxy


def declare_times(site: Any, name: str) -> None:
    schema = json.dumps({"properties": {"at": TIME}})
    assert site.node.request("PUT", f"/v1/collections/{name}/schema/current?strict=true", schema).status == 201


def declare_table(site: Any, name: str, schema: Any) -> None:
    path = f"/v1/collections/{name}/schema/current?table=true"
    assert site.node.request("PUT", path, json.dumps(schema)).status == 201


@pytest.mark.parametrize("language", DRIVERS)
def test_imports_work(connect: Any, site: Any, name: str) -> None:
    """An import of many rows without ids asks whether they are serial."""
    driver = connect([site])
    for number, answer in enumerate(ANSWERS):
        site.answers = [answer] * 10
        id = driver.collection(f"{name}-{number}", "add_all", MANY_ROWS)[0]
        assert 0 < len(site.answers) < 10, answer
        assert site.node.get(f"/v1/collections/{name}-{number}/{id}").json()["n"] == 1


@pytest.mark.parametrize("combine_writes", [False, True])
@pytest.mark.parametrize("answer", [(403, PAGE), (502, PAGE)])
def test_a_with_block_inserts_into_a_table(site: Any, name: str, answer: Any, combine_writes: bool) -> None:
    """A with block cannot run again, so the first document that it gets must have the table's defaults."""
    declare_table(site, name, {"properties": {"n": {"default": 0}}})
    site.answers = [answer] * 10
    with Coracle(site.url, combine_writes=combine_writes) as db, db.transaction() as tx:
        inserted = tx.insert(name, {})
    assert inserted["n"] == 0 and site.node.get(f"/v1/collections/{name}").json() == [inserted]


def test_microseconds_need_the_schema_of_a_table(site: Any, name: str) -> None:
    declare_table(site, name, EVENTS)
    site.hidden = ("/v1/schemas", "/schema/current")
    for answer in ANSWERS:
        site.answers = [answer] * 20
        with Coracle(site.url) as db:
            with pytest.raises(ValueError, match=f"GET /v1/collections/{name}/schema/current"):
                db[name].put("a", {"at": AT})
            assert db[name].put("a", {"at": AT - timedelta(microseconds=456)})["at"] == CUT.replace("Z", "000Z")
            assert db[f"{name}-free"].put("a", {"at": AT})["at"] == CUT


@pytest.mark.parametrize("hidden", ["/schema/current", ("/schema/current", "/v1/reads")])
def test_no_call_cuts_microseconds(site: Any, name: str, hidden: Any, client: Any, finish: Any) -> None:  # noqa: F811
    declare_table(site, name, EVENTS)
    site.hidden, site.answers = hidden, [(403, PAGE)] * 100
    for call in (
        lambda db: db[name].add({"at": AT}),
        lambda db: db[name].add_all([{"at": AT}]),
        lambda db: db.collection(name, model=Checked).add_all([Checked(id="a", at=AT)]),
        lambda db: db[name].count({"at": AT}),
        lambda db: db.transaction(lambda tx: tx.put(name, "a", {"at": AT})),
    ):
        db = client(site.url)
        with pytest.raises(ValueError, match="A proxy hides"):
            finish(call(db))
        finish(db.close())
    assert site.node.get(f"/v1/collections/{name}").json() == []


def test_a_wrong_token_is_no_hidden_schema(site: Any, name: str) -> None:
    site.hidden, site.answers = "", [(401, b'{"status":401,"code":"token_needed","detail":"It is unknown."}')] * 10
    with Coracle(site.url) as db, pytest.raises(CoracleError, match="It is unknown"):
        db[name].add({"at": AT})


def test_commands_work(site: Any, tmp_path: Path) -> None:
    declare_times(site, "hidden")
    for number, answer in enumerate(ANSWERS):
        site.answers = [answer] * 10
        rows = f"id,at\nr{number},{STORED}\n"
        run(tmp_path, "import", "-", "--collection=hidden", "--node", site.url, input=rows, status=0)
        assert "date-time" in run(tmp_path, "schema", "hidden", "--node", site.url, status=0).stdout
    assert len(site.node.get("/v1/collections/hidden").json()) == len(ANSWERS)


def test_a_passing_failure_hides_nothing(site: Any, name: str, tmp_path: Path) -> None:
    declare_times(site, name)
    site.answers = [(502, PAGE), (CLOSED, b"")]
    rows = "id,at\nb,1 Mar 2026 11:00Z\n"
    run(tmp_path, "import", "-", "--collection", name, "--node", site.url, input=rows, status=0)
