"""`coracle import --prune` deletes the documents that a file lacks, and no others.

Method: real nodes. A bare connection holds an import open while another client writes. PostgreSQL's MERGE judges a
large sync, during which the leader is killed."""

import json
import os
import random
import re
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import process
import pytest
from client import DEADLINE_S, wait_until
from cluster import Maker
from commands.test_import_by import Keyed, relay, server, table
from commands.test_import_command import converse
from commands.test_import_into_tables import INTEGER, SERIAL, TEXT, as_json
from databases import Sql, postgres
from lines import ChunkedAnswer, chunk, import_head, results_of

__all__ = ["postgres", "server", "table"]


def feed(keys: Any, prefix: str = "p", price: int = 1) -> str:
    return "sku,price\n" + "".join(f"{prefix}{key},{price}\n" for key in keys)


def products(table: Keyed, count: int = 10) -> Keyed:
    table.declare(id=SERIAL, sku=TEXT, price=INTEGER, shop=TEXT, part_of=INTEGER).index("sku")
    table.upsert(feed(range(count)), "sku", status=0)
    return table


def skus(table: Keyed) -> list[Any]:
    return [sku for sku, in table.rows("sku")]


def undo(table: Keyed, told: str) -> None:
    number = re.findall(r"coracle undo (\d+)", told)[-1]
    table.run("undo", number, "--data-dir", table.node.data_dir, "--yes", status=0)


def test_a_sync_is_one_change(table: Keyed) -> None:
    products(table).send("POST", price=5)
    before, text = table.documents(), feed([0, 1, 2, 3, 4]) + "p5,2\np10,1\n"
    counts = "1 created, 1 merged, 5 unchanged, 0 refused, 4 deleted"
    assert table.upsert(text, "sku", "--prune", "--dry-run", status=0).stdout.startswith(counts)
    assert table.documents() == before
    done = table.upsert(text, "sku", "--prune", status=0)
    assert done.stdout == counts + "\n" and skus(table) == [*(f"p{n}" for n in range(6)), None, "p10"]
    undo(table, done.stderr)
    assert table.documents() == before


@pytest.mark.parametrize("existing", ["fail", "replace", "merge"])
def test_by_ids(table: Keyed, existing: str) -> None:
    table.load(as_json([{"id": n} for n in range(4)]))
    first = {"id": "0" if existing == "merge" else 0}
    (table.folder / "rows").write_text(as_json([first, {"id": 1}, {"id": 9}]))
    words = "import", table.folder / "rows", "--collection", table.name, "--prune", f"--existing={existing}"
    assert json.loads(table.run(*words, "--output=json", status=0).stdout)["deleted"] == 2
    assert table.rows("id") == [(0,), (1,), (9,)]

    (table.folder / "rows").write_text(as_json([{"n": 1}]))
    assert "no id" in table.run(*words, status=1).stderr
    assert "own ids" in table.run(*words[:-1], "--new-ids", status=2).stderr
    assert table.post('{"n":1}\n', {"prune": "true", "max_delete": 9})[0]["code"] == "key_missing"
    assert table.rows("id") == [(0,), (1,), (9,)]


def test_keys_match_as_in_the_index(table: Keyed) -> None:
    table.index("shop,code", "caseless")
    for number, code in enumerate(["Ada", 7, "8", "", "gone"]):
        table.send("POST", id=number, shop="a", code=code)
    text = as_json([{"shop": "A", "code": code} for code in ("ADA", 7.0, "8")])
    assert "1 deleted" in table.upsert(text, "code,shop", "--prune", status=0).stdout
    assert table.rows("code") == [("Ada",), (7,), ("8",), ("",)]


@pytest.mark.parametrize("text, words, told", [
    ("sku,price\n", [], "no documents"),
    ("", ["--allow-empty"], "no documents"),
    ("sku,price\n", ["--max-delete=10"], "no documents"),
    (feed(range(8)) + "p8,\np8,1\n", [], "rejected"),
    (as_json([{"sku": f"p{n}"} for n in range(8)]) + '{"sku":"p8"\n', [], "rejected"),
    (feed(range(10), "new-"), [], "--max-delete=10"),
    (feed(range(30), "new-"), [], "--max-delete=10"),
    (feed(range(4)), [], "--max-delete=6"),
    (feed(range(9)), ["--max-delete=0"], "--max-delete=1"),
])
def test_a_doubtful_file_deletes_nothing(table: Keyed, text: str, words: list[str], told: str) -> None:
    """Goal: that also holds the next night, when the same job runs again."""
    before = skus(products(table))
    for _ in range(2):
        done = table.upsert(text, "sku", "--prune", *words, status=1)
        assert told in done.stderr and "coracle import rows.refused" not in done.stderr, done.stderr
        assert skus(table) == before


def test_another_limit(table: Keyed) -> None:
    assert "5 deleted" in products(table).upsert(feed(range(5)), "sku", "--prune", status=0).stdout
    assert "4 deleted" in table.upsert(feed([0]), "sku", "--prune", "--max-delete=4", status=0).stdout
    assert "only limit" in table.upsert(feed([0]), "sku", "--max-delete=4", status=2).stderr


def test_new_documents_do_not_raise_the_limit(table: Keyed) -> None:
    *_, last = products(table).post(feed(range(30), "new-"), {"by": "sku", "existing": "merge", "prune": "true"})
    summary = last["summary"]
    assert [summary[name] for name in ("created", "lacking", "max_delete", "deleted")] == [30, 10, 5, 0]
    assert summary["problem"]["code"] == "prune_refused" and len(skus(table)) == 40


def test_a_part_of_the_collection(table: Keyed) -> None:
    table.index("sku").load(as_json([{"id": n, "sku": f"p{n}", "shop": "ab"[n % 2], "on": True} for n in range(8)]))
    before = table.documents()
    for wrong in ("shpo:ne=b", "shop:eq=", "{}"):
        assert table.upsert(feed([0, 2], price=2), "sku", "--prune", f"--where={wrong}").returncode != 0
        assert table.documents() == before
    words = "--prune", "--where=shop:eq=a", '--where={"on":true}'
    assert "--max-delete=3" in table.upsert(feed([0]), "sku", *words, status=1).stderr
    assert "1 deleted" in table.upsert(feed([0, 2, 4]), "sku", *words, status=0).stdout
    assert skus(table) == [f"p{n}" for n in (0, 1, 2, 3, 4, 5, 7)]


def test_a_document_that_is_written_meanwhile_stays(table: Keyed) -> None:
    with products(table).node.connect() as connection:
        connection.send(import_head(table.name, query="by=sku&existing=merge&prune=true"))
        connection.send(chunk(as_json([{"sku": f"p{n}", "price": 2} for n in range(7)]).encode()))
        wait_until("the lines are stored", lambda: table.documents("price:eq=2"))
        table.send("PATCH", "/8", price=3)
        table.send("POST", sku="late")
        connection.send(chunk(b""))
        answer = ChunkedAnswer(connection.socket)
        assert answer.read_head() == 200 and results_of(answer.read_all())[-1]["summary"]["deleted"] == 2
    assert skus(table) == [*(f"p{n}" for n in range(8)), "late"]


def test_the_command_spares_what_is_written_after_its_start(table: Keyed) -> None:
    with relay(products(table).node, b"&existing=merge&prune", lambda: table.send("POST", sku="late")) as address:
        assert "1 deleted" in table.upsert(feed(range(9)), "sku", "--prune", address=address, status=0).stdout
    assert skus(table)[-1] == "late"


def test_a_body_that_breaks_off_deletes_nothing(table: Keyed) -> None:
    with products(table).node.connect() as connection:
        connection.send(import_head(table.name, query="by=sku&existing=merge&prune=true"))
        connection.send(chunk(as_json([{"sku": f"p{n}", "price": 2} for n in range(7)]).encode()))
        wait_until("the lines are stored", lambda: table.documents("price:eq=2"))
    table.send("POST", sku="late")
    assert len(skus(table)) == 11


def test_a_lost_response(table: Keyed) -> None:
    with relay(products(table).node, b"&existing=merge&prune", lambda: None, loses=True) as address:
        done = table.upsert(feed(range(7), price=2), "sku", "--prune", address=address, status=0)
    assert done.stdout == "0 created, 7 merged, 0 unchanged, 0 refused, 3 deleted\n"


def test_references_act_as_in_a_bulk_delete(table: Keyed) -> None:
    reviews, orders = Keyed(products(table).node, table.folder), Keyed(table.node, table.folder)
    table.run("reference", reviews.name, "of", "--to", table.name, "--on-delete=cascade", status=0)
    table.run("reference", orders.name, "of", "--to", table.name, status=0)
    reviews.load(as_json([{"id": n, "of": n} for n in (1, 9, 10)]))
    orders.send("POST", of=8)
    before = table.documents(), reviews.documents()
    for words in (["--dry-run"], []):
        done = table.upsert(feed(range(7)), "sku", "--prune", *words, status=1)
        assert f"2 deleted, 2 deleted by cascades in {reviews.name}" in done.stdout and orders.name in done.stderr
    assert len(skus(table)) == 8 and reviews.rows("of") == [(1,)]
    undo(table, done.stderr)
    assert (table.documents(), reviews.documents()) == before


@pytest.mark.parametrize("action", ["refuse", "cascade", "null"])
def test_a_dropped_branch_goes_in_any_order(table: Keyed, action: str) -> None:
    """Method: the documents form a chain, whose end the file drops. One row moves from there to the root."""
    products(table, 0).run("reference", table.name, "part_of", "--to", table.name, f"--on-delete={action}", status=0)
    ids = random.Random(1).sample(range(1, 401), 400)
    table.load(as_json([{"id": id, "sku": f"p{n}", "part_of": ids[n - 1] if n else None} for n, id in enumerate(ids)]))
    text = as_json([*({"sku": f"p{n}"} for n in range(200)), {"sku": "p399", "part_of": ids[0]}])
    for words in (["--dry-run"], []):
        assert "199 deleted" in table.upsert(text, "sku", "--prune", *words, status=0).stdout
    assert len(skus(table)) == 201


@pytest.mark.parametrize("row", [{"sku": "p2"}, {"sku": "p2", "price": 2}, {"sku": "p3", "part_of": 1}])
def test_no_cascade_takes_a_row_of_the_file(table: Keyed, row: Any) -> None:
    products(table).run("reference", table.name, "part_of", "--to", table.name, "--on-delete=cascade", status=0)
    if "part_of" not in row:
        table.send("PATCH", "/2", part_of=1)
        table.send("PATCH", "/3", part_of=2)
    rows = {f"p{n}": {"sku": f"p{n}"} for n in range(2, 9)} | {row["sku"]: row}
    deleted = 2 if "part_of" in row else 1
    for words in (["--dry-run"], []):
        done = table.upsert(as_json(list(rows.values())), "sku", "--prune", *words, status=1)
        assert f"0 refused, {deleted} deleted" in done.stdout and "cascades" not in done.stdout, done
    assert set(skus(table)) >= {"p0", *rows} and len(skus(table)) == 10 - deleted


def test_ctrl_c_deletes_nothing_and_says_how_to_go_on(table: Keyed) -> None:
    note = "x" * 2000  # so that the file does not fit into the buffers of a connection
    (products(table).folder / "rows").write_text(as_json([{"sku": f"p{n}", "shop": note} for n in range(1, 10_000)]))

    def interrupt() -> None:
        command.send_signal(signal.SIGINT)

    with relay(table.node, b"&existing=merge&prune", interrupt) as address:
        command = process.begin(table.folder, "import", "rows", "--collection", table.name, "--by=sku", "--prune",
                                "--existing=merge", "--node", address)
        _, errors = command.communicate(timeout=DEADLINE_S)
    assert command.returncode == -signal.SIGINT and "resumes it" in errors and "--prune" in errors.splitlines()[-1]
    assert "p0" in skus(table)


def test_a_token_that_reads_gets_only_the_count(table: Keyed) -> None:
    secret = "--secret-file", products(table).node.folder.parent / "secret"
    token = table.run("token", "add", "counter", "--may=read", "--collections", table.name, *secret).stdout.strip()
    assert "2 deleted" in table.upsert(feed(range(8)), "sku", "--prune", "--dry-run", CORACLE_TOKEN=token).stdout
    table.upsert(feed(range(8)), "sku", "--prune", CORACLE_TOKEN=token, status=1)
    assert len(skus(table)) == 10


def test_a_terminal_asks(table: Keyed) -> None:
    (products(table).folder / "rows.csv").write_text(feed(range(8), price=2))
    command = [process.BINARY, "import", "rows.csv", "--collection", table.name, "--by=sku", "--existing=merge",
               "--prune", "--node", table.node.address]
    text, status = converse(command, [""], table.folder)
    assert status == 1 and "2 deleted" in text and table.rows("price") == [(1,)] * 10, text
    assert converse(command, ["y"], table.folder)[1] == 0 and table.rows("price") == [(2,)] * 8


MERGE = """MERGE INTO products p
    USING (SELECT coalesce(feed.sku, old.sku) AS sku, feed.price, feed.sku IS NULL AS is_lacking
           FROM feed FULL JOIN products old ON old.sku = feed.sku) f ON p.sku = f.sku
    WHEN MATCHED AND f.is_lacking THEN DELETE
    WHEN MATCHED THEN UPDATE SET price = f.price
    WHEN NOT MATCHED THEN INSERT (sku, price) VALUES (f.sku, f.price)"""


@pytest.mark.elections
@pytest.mark.long
@pytest.mark.limit_s(900)
def test_a_large_sync_equals_a_merge(make_cluster: Maker, tmp_path: Path, postgres: Sql) -> None:
    """Method: the leader is killed once it has applied a random share of the entries that a sync takes."""
    count, seed = int(os.environ.get("CORACLE_IMPORT_ROWS", "100000")), int(os.environ.get("CORACLE_SEED", "1"))
    dice, cluster = random.Random(seed), make_cluster(3).start()
    print("seed", seed)
    table = Keyed(cluster.wait_formed()[0], tmp_path)
    table.declare(id=SERIAL, sku=TEXT, price=INTEGER, note=TEXT).index("sku")
    table.load("sku,price,note\n" + "".join(f"p{n},1,kept\n" for n in range(count)))
    rows = [(f"p{n}", dice.choice([1, 2])) for n in dice.sample(range(count * 14 // 10), count)]
    (tmp_path / "feed.csv").write_text("sku,price\n" + "".join(f"{sku},{price}\n" for sku, price in rows))

    postgres("CREATE TABLE feed (sku text, price int); CREATE TABLE products (sku text UNIQUE, price int, note text)")
    postgres(f"INSERT INTO products SELECT 'p' || n, 1, 'kept' FROM generate_series(0, {count - 1}) n")
    postgres("INSERT INTO feed VALUES " + ",".join(map(str, rows)) + ";" + MERGE)
    wanted = sorted((row["sku"], row["price"], row["note"]) for row in postgres("SELECT * FROM products"))
    before, outputs = table.rows("id", "sku", "price", "note"), set()

    def sync(disturb: Callable[[int], None]) -> int:
        begin = table.node.view()["applied"]
        command = process.begin(tmp_path, "import", "feed.csv", "--collection", table.name, "--by=sku", "--prune",
                                "--existing=merge", "--node", ",".join(node.address for node in cluster.nodes))
        disturb(begin)
        output, errors = command.communicate(timeout=DEADLINE_S * 3)
        assert command.returncode == 0, errors
        table.node = cluster.wait_formed()[0]
        taken = int(table.node.view()["applied"]) - begin
        outputs.add(output)
        assert sorted(table.rows("sku", "price", "note")) == wanted and len(outputs) == 1, outputs
        undo(table, errors)
        assert table.rows("id", "sku", "price", "note") == before
        return taken

    def kill_leader(begin: int) -> None:
        leader = table.node
        wait_until("the sync has come so far", lambda: leader.view()["applied"] >= begin + goal, every_s=0.002)
        leader.kill()
        leader.start()

    entries = sync(lambda _: None)
    for part in range(5):  # The last parts are among the deletes.
        goal = int(entries * (part + dice.random()) / 5)
        sync(kill_leader)
