"""Goal: the clients and the commands work behind a proxy that does not pass /v1/schemas on, whatever it answers, and
do not take a passing failure for that. Method: a proxy answers that path itself."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import DRIVERS
from test_late_attempts import HoldingHandler, HoldingProxy, node  # noqa: F401
from test_ordered_writes import STORED, TIME

from coracle import Coracle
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
        if self.path != "/v1/schemas" or not self.server.answers:
            return self.handle_any()
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body = self.server.answers.pop()
        if status != CLOSED:
            self.send_response_only(status)
            self.send_header("Location", "/login")
            self.send_header("Content-Length", len(body))
            self.end_headers()
            self.wfile.write(body)


@pytest.fixture
def site(node: Any) -> Iterator[Any]:  # noqa: F811
    with HoldingProxy(node, lambda write: False) as proxy:
        proxy.RequestHandlerClass = HidingHandler
        yield proxy


def declare_times(site: Any, name: str) -> None:
    schema = json.dumps({"properties": {"at": TIME}})
    assert site.node.request("PUT", f"/v1/collections/{name}/schema/current?strict=true", schema).status == 201


@pytest.mark.parametrize("language", DRIVERS)
def test_imports_work(connect: Any, site: Any, name: str) -> None:
    """An import of many rows without ids asks whether they are serial."""
    client = connect([site])
    for number, answer in enumerate(ANSWERS):
        site.answers = [answer] * 10
        id = client.collection(f"{name}-{number}", "add_all", MANY_ROWS)[0]
        assert 0 < len(site.answers) < 10, answer
        assert site.node.get(f"/v1/collections/{name}-{number}/{id}").json()["n"] == 1


@pytest.mark.parametrize("combine_writes", [False, True])
@pytest.mark.parametrize("answer", [(403, PAGE), (502, PAGE)])
def test_a_with_block_inserts_into_a_table(site: Any, name: str, answer: Any, combine_writes: bool) -> None:
    """A with block cannot run again, so the first document that it gets must have the table's defaults."""
    schema = json.dumps({"properties": {"n": {"default": 0}}})
    assert site.node.request("PUT", f"/v1/collections/{name}/schema/current?table=true", schema).status == 201
    site.answers = [answer] * 10
    with Coracle(site.url, combine_writes=combine_writes) as db, db.transaction() as tx:
        inserted = tx.insert(name, {})
    assert inserted["n"] == 0 and site.node.get(f"/v1/collections/{name}").json() == [inserted]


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
