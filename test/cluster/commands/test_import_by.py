"""`coracle import --by` finds documents by a unique key, also while other writers change them and leaders die.

Method: real nodes. A relay lets another writer act just before a chosen request, or loses its response."""

import contextlib
import json
import re
import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import process
import pytest
from client import DEADLINE_S, wait_until
from cluster import Maker
from commands.test_import_into_tables import INTEGER, MOMENT, SERIAL, TEXT, TIME, Table, as_json, server
from recovery.test_history_command import numbers

__all__ = ["server"]
WRITE = b"&existing="


class Keyed(Table):
    def index(self, fields: str, unique: str = "true") -> "Keyed":
        assert self.node.request("PUT", f"{self.path}/indexes/{fields}?unique={unique}").status == 201
        return self

    def send(self, method: str, path: str = "", **document: Any) -> None:
        answer = self.node.request(method, self.path + path, json.dumps(document) if document else None)
        assert answer.status // 100 == 2, answer

    def upsert(self, text: str, by: str, *words: str, existing: str = "merge", **settings: Any) -> Any:
        (self.folder / "rows").write_text(text)
        address = settings.pop("address", self.node.address)
        return process.run(self.folder, "import", "rows", f"--collection={self.name}", f"--by={by}",
                           f"--node={address}", f"--existing={existing}", *words, cwd=self.folder, **settings)

    def rows(self, *fields: str) -> list[tuple[Any, ...]]:
        lines = self.node.request("GET", self.path, headers={"Accept": "application/x-ndjson"}).body.splitlines()
        return [tuple(map(json.loads(line).get, fields)) for line in lines]


@pytest.fixture
def table(server: Any, tmp_path: Path) -> Keyed:
    return Keyed(server, tmp_path)


def products(table: Keyed) -> Keyed:
    table.declare("no", id=SERIAL, no=INTEGER, price=INTEGER, unit=TEXT | {"default": "piece"})
    table.index("no").send("POST", no=2, price=10, unit="pair")
    table.send("POST", no=1, price=20)
    return table


@contextlib.contextmanager
def relay(node: Any, marker: bytes, action: Callable[[], None], loses: bool = False) -> Iterator[str]:
    """Yields an address that leads to the node. The action runs before the first request with the marker, or if it
    `loses` the response, instead of that."""
    pending = [action]

    def copy(source: socket.socket, target: socket.socket, held: list[Callable[[], None]], is_request: bool) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if is_request and marker in data and pending:
                    held.append(pending.pop())
                    if not loses:
                        held.pop()()
                elif not is_request and held and data.startswith(b"HTTP/1.1 2"):
                    held.pop()()
                    break
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
        source.close()

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                client = listener.accept()[0]
                if not node.is_running:
                    client.close()
                    continue
                ends = client, socket.create_connection(("127.0.0.1", node.port))
                held: list[Callable[[], None]] = []
                for arguments in ((*ends, held, True), (*ends[::-1], held, False)):
                    threading.Thread(target=copy, args=arguments, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)
    assert not pending


@pytest.mark.parametrize("text", ["No;price\n2;11\n3;31\n", '{"No":2.0,"price":11}\n{"No":3,"price":31}\n'])
def test_merge_and_replace(table: Keyed, text: str) -> None:
    before = products(table).documents()
    assert table.upsert(text, "No", "--dry-run", status=0).stdout.startswith("1 created, 1 merged")
    assert table.documents() == before
    assert table.upsert(text, "No", status=0).stdout == "1 created, 1 merged, 0 unchanged, 0 refused\n"
    assert table.rows("id", "no", "price", "unit") == [(1, 2, 11, "pair"), (2, 1, 20, "piece"), (3, 3, 31, "piece")]
    table.upsert(text, "no", existing="replace", status=0)
    assert table.rows("id", "no", "price", "unit") == [(1, 2, 11, "piece"), (2, 1, 20, "piece"), (3, 3, 31, "piece")]


def test_keys_match_as_in_the_index(table: Keyed) -> None:
    table.index("key", "ascii")
    for number, key in enumerate(["Ada", "É", 7, "8", True]):
        table.send("POST", id=number, key=key)
    text = as_json([{"id": None, "key": key, "v": 1} for key in ("ADA", "é", 7.0, "7", 8, True)])
    assert table.upsert(text, "key", status=0).stdout.startswith("3 created, 3 merged")
    assert table.rows("key", "v") == [
        ("Ada", 1), ("é", 1), ("7", 1), (8, 1), ("É", None), (7, 1), ("8", None), (True, 1)]
    for outcome in ("0 created, 1 replaced", "0 created, 0 replaced, 1 unchanged"):
        assert table.upsert('{"key":"ADA"}\n', "key", existing="replace", status=0).stdout.startswith(outcome)
    assert table.documents()[0] == {"id": 0, "key": "ADA"}


def test_a_key_of_several_fields_with_a_time(table: Keyed) -> None:
    table.declare(id=SERIAL, room=TEXT, at=TIME, v=INTEGER, place={"properties": {"city": TEXT}})
    table.index("room,at", "caseless").index("place.city").send("POST", room="Blue", at=MOMENT, place={"city": "Rome"})
    table.upsert("at,room,v\n1.3.2026 12:00,blue,1\n1.3.2026 12:00,red,2\n", "at,room", "--timezone=+01:00", status=0)
    assert table.rows("room", "at", "v") == [("Blue", MOMENT, 1), ("red", MOMENT, 2)]
    table.upsert(as_json([{"room": "RED", "at": "2026-03-01T13:00:00.0001+02:00", "v": 3}]), "room,at", status=0)
    table.upsert(as_json([{"place": {"city": "Rome"}, "v": 4}]), "place.city", status=0)
    assert table.values() == [4, 3]


def test_refused_rows(table: Keyed) -> None:
    """Goal: a bad row costs only itself, and is named by its line."""
    rows = [{"no": 2, "price": 11}, {"no": 2.0}, {"no": None}, {"no": ""}, {"no": [1]}, {"no": "x"},
            {"no": 1, "price": "y"}, {"no": 5, "price": "y"}, {"no": 6, "id": 1}, {"no": 7, "price": 70}]
    done = products(table).upsert(as_json(rows), "no", status=1)
    reasons = ["is already used in line 1", "is empty", "is empty", "an array", "must be a number", "must be a number",
               "must be a number", "another key has this id"]
    for line, reason in enumerate(reasons, 2):
        assert re.search(f"line {line}: .*{reason}", done.stderr), done.stderr
    assert table.rows("no", "price") == [(2, 11), (1, 20), (7, 70)]

    text = "id,no,price\n9,2,12\n,,13\n2,1,21\n"
    assert "line 3: the key" in table.upsert(text, "#2", "--dry-run", status=1).stderr
    assert not (table.folder / "rows.refused.csv").exists()
    done = table.upsert(text, "#2", status=1)
    assert "line 2: the document with this key has the id 1" in done.stderr and " --by=no" in done.stderr
    assert table.rows("no", "price") == [(2, 11), (1, 21), (7, 70)]


def test_mistakes_change_nothing(table: Keyed) -> None:
    table.index("code").send("POST", code="7")
    assert "needs --existing=merge" in table.upsert("code\n7\n", "code", existing="fail", status=2).stderr
    assert "no such column" in table.upsert("code\n7\n", "cod", status=1).stderr
    assert "needs a unique index" in table.upsert("code,v\n7,1\n", "code,v", status=1).stderr
    assert table.values() == [None]


def test_references(table: Keyed) -> None:
    table.declare(id=SERIAL, name=TEXT, boss=INTEGER)
    table.index("name").send("POST", name="ann")
    table.run("reference", table.name, "boss", "--to", table.name, status=0)
    done = table.upsert("id,name,boss\n,ann,5\n5,bo,1\n,cy,99\n", "name", status=1)
    assert "line 4: " in done.stderr and table.rows("name", "boss") == [("ann", 5), ("bo", 1)]


def test_large_documents_and_small_requests(make_cluster: Maker, tmp_path: Path) -> None:
    """Goal: a batch may be far larger than the node's limit for a document."""
    table = Keyed(make_cluster(1, ["--max-document-bytes", "60000"]).start().wait_leader(), tmp_path).index("no")
    for outcome, letter in (("60 created", "a"), ("0 created, 60 replaced", "b")):
        text = as_json([{"no": number, "v": letter * 50_000} for number in range(60)])
        assert table.upsert(text, "no", existing="replace", status=0).stdout.startswith(outcome)


@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize("text", ["no,price\n2,11\n3,31\n", '{"no":2,"price":11}\n{"no":3,"price":31}\n'])
def test_an_unchanged_file_writes_nothing(table: Keyed, existing: str, text: str) -> None:
    table.declare(id=SERIAL, no=INTEGER, price=INTEGER, updated=TIME | {"x-timestamp": "updated"}).index("no")
    table.upsert(text, "no", existing=existing, status=0)
    stored = table.documents("with=revision")
    for words in (["--dry-run"], []):
        done = table.upsert(text, "no", *words, existing=existing, status=0)
        assert ", 2 unchanged" in done.stdout and "undo" not in done.stderr
    assert table.documents("with=revision") == stored

    changed = as_json([{"no": 2, "price": 12, "updated": MOMENT}])
    table.upsert(changed, "no", "--keep-timestamps", existing=existing, status=0)
    assert table.rows("price", "updated")[0] == (12, MOMENT)


def test_a_limited_token_and_the_undo(table: Keyed) -> None:
    before = products(table).documents()
    secret = ("--secret-file", table.node.folder.parent / "secret")
    token = table.run("token", "add", "prices", "--may=write", "--collections", table.name, *secret).stdout.strip()
    reader = table.run("token", "add", "reader", "--may=read", "--collections", table.name, *secret).stdout.strip()
    table.upsert("no,price\n2,11\n3,31\n", "no", "--dry-run", CORACLE_TOKEN=reader, status=0)
    table.upsert("no,price\n2,11\n3,31\n", "no", CORACLE_TOKEN=token, status=0)
    table.run("undo", numbers(table.node, table.name)[-1], "--yes", CORACLE_TOKEN=token, status=0)
    assert table.documents() == before


@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize(("write", "wanted"), [
    (lambda table: table.send("PATCH", "/1", no=9), [(1, 9, 10), (2, 1, 21), (3, 2, 11), (4, 3, 31)]),
    (lambda table: table.send("DELETE", "/1"), [(2, 1, 21), (3, 2, 11), (4, 3, 31)]),
    (lambda table: table.send("POST", no=3, price=0), [(1, 2, 11), (2, 1, 21), (3, 3, 31)]),
])
def test_another_writer(table: Keyed, existing: str, write: Any, wanted: list[Any]) -> None:
    """Goal: a row reaches the document that has its key at the moment of the write."""
    with relay(products(table).node, WRITE, lambda: write(table)) as address:
        table.upsert("no,price\n2,11\n1,21\n3,31\n", "no", existing=existing, address=address, status=0)
    assert sorted(table.rows("no", "price")) == sorted(row[1:] for row in wanted)
    assert [row for row in table.rows("id", "no") if row[0] < 3] == [row[:2] for row in wanted if row[0] < 3]


def test_a_lost_response(table: Keyed) -> None:
    """Goal: the retry has the counts of the first attempt."""
    with relay(products(table).node, WRITE, lambda: None, loses=True) as address:
        done = table.upsert("no,price\n2,11\n3,31\n", "no", address=address, status=0)
    assert done.stdout.startswith("1 created, 1 merged") and table.rows("no", "price") == [(2, 11), (1, 20), (3, 31)]


@pytest.mark.elections
@pytest.mark.long
@pytest.mark.parametrize("marker", [b"GET /v1/cluster", b"wait_ms=", b"GET /v1/schemas", b"/schema/current"])
def test_the_node_dies_before_the_first_row(make_cluster: Maker, tmp_path: Path, marker: bytes) -> None:
    leader, followers = make_cluster(3).start().wait_formed()
    table = products(Keyed(leader, tmp_path))
    with relay(leader, marker, leader.kill) as address:
        table.upsert("no,price\n2,11\n3,31\n", "no", address=f"{address},{followers[0].address}", status=0)
    table.node = followers[0]
    assert table.rows("no", "price") == [(2, 11), (1, 20), (3, 31)]


@pytest.mark.long
def test_the_index_is_removed_meanwhile(table: Keyed) -> None:
    text = as_json([{"no": number} for number in range(10_001)])
    with relay(products(table).node, WRITE, lambda: table.send("DELETE", "/indexes/no")) as address:
        assert "was removed or changed" in table.upsert(text, "no", address=address, status=1).stderr


@pytest.mark.elections
@pytest.mark.long
def test_no_row_is_doubled(make_cluster: Maker, tmp_path: Path) -> None:
    """Method: two imports write different fields of the same keys, half of which exist, and the leader is killed."""
    count = 40_000
    leader, followers = make_cluster(3).start().wait_formed()
    table = Keyed(leader, tmp_path)
    table.declare(id=SERIAL, email=TEXT, a=INTEGER, b=INTEGER)
    table.index("email", "caseless").upsert("email\n" + "".join(f"u{n}@x\n" for n in range(0, count, 2)), "email")
    (tmp_path / "a").write_text("email,a\n" + "".join(f"u{n}@x,{n}\n" for n in range(count)))
    (tmp_path / "b").write_text(as_json([{"email": f"U{n}@x", "b": n} for n in range(count)]))
    options = ["--collection", table.name, "--existing=merge", "--by=email", "--node", followers[0].address]
    commands = [process.begin(tmp_path, "import", file, *options) for file in "ab"]
    wait_until("rows are written", lambda: table.documents("b:gte=0&limit=1"))
    leader.kill()
    outputs = [command.communicate(timeout=DEADLINE_S) for command in commands]
    assert [command.returncode for command in commands] == [0, 0], outputs
    table.node = followers[0]
    stored = sorted((a, b, email.lower()) for a, b, email in table.rows("a", "b", "email"))
    assert stored == [(n, n, f"u{n}@x") for n in range(count)]


def test_a_merge_adds_a_column_with_a_dot(table: Keyed) -> None:
    table.index("no").send("POST", no=1)
    table.upsert('{"no":1,"Art.-Nr.":"a7"}\n', "no", status=0)
    assert table.rows("no", "Art.-Nr.") == [(1, "a7")]


def test_a_table_reads_times_with_a_decimal_comma(table: Keyed) -> None:
    text = "no;at\n1;2026-01-31 12:00:00,123\n2;2026-01-31T12:00:00,5+01:00\n"
    table.declare(id=SERIAL, no=INTEGER, at=TIME).index("no").upsert(text, "no", "--timezone=UTC", status=0)
    assert table.rows("at") == [("2026-01-31T12:00:00.123Z",), ("2026-01-31T11:00:00.500Z",)]
