"""Over HTTP, the lines of a whole file get the rules of `coracle import`, and a dry run foretells each result.

Method: a real node. Random lines are tried first, and then stored. Retries follow lost responses."""

import json
import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from client import wait_until
from cluster import Maker
from commands.test_import_by import Keyed, relay
from commands.test_import_into_tables import INTEGER, SERIAL, TEXT, as_json
from lines import NDJSON, chunk, import_head, results_of


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    maker = Maker(tmp_path_factory.mktemp("files"))
    yield maker(1).start().wait_leader()
    maker.close()


@pytest.fixture
def table(node: Any, tmp_path: Path) -> Keyed:
    return Keyed(node, tmp_path)


def post(table: Keyed, query: str, text: str, **headers: str) -> Any:
    headers = {"Content-Type": NDJSON if text[0] == "{" else "text/csv"} | headers
    return table.node.request("POST", f"{table.path}?{query}", text.encode(), headers)


def outcomes(answer: Any) -> Any:
    *results, last = results_of(answer.body)
    counts = {name: last["summary"].get(name) for name in ("created", "replaced", "unchanged", "failed")}
    return sorted((each["line"], each["status"], each.get("code")) for each in results if "status" in each), counts


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("query", [
    "file=json", "file=json&existing=replace", "file=csv&existing=merge", "summary=true",
    "file=json&by=code", "file=json&by=code&existing=merge", "summary=true&by=code&existing=replace"])
def test_a_dry_run_foretells_each_result(table: Keyed, query: str, seed: int) -> None:
    """Method: the lines have repeated ids and keys, take values that earlier ones free, and refer to later ones."""
    dice = random.Random(seed)
    table.declare("code", id=SERIAL, code={"type": "integer"}, seat=INTEGER, boss=INTEGER, n=INTEGER | {"minimum": 0})
    table.index("code").index("seat").run("reference", table.name, "boss", "--to", table.name, status=0)
    stored = [{"id": n, "code": n, "seat": n, "boss": None, "n": 0} for n in range(1, 200)]
    table.load(as_json(stored))

    def line() -> dict[str, Any]:
        id = dice.randrange(1, 400)
        changes = {"code": dice.randrange(600), "seat": dice.randrange(900), "boss": dice.randrange(1, 450),
                   "n": dice.randrange(-1, 3)}
        row = {"id": id, "code": id, "seat": id, "boss": None, "n": 0}
        return row | {name: value for name, value in changes.items() if dice.random() < 0.2}

    text, before = as_json([line() for _ in range(500)] + [{"code": 1000 + n} for n in range(5)]), table.documents()
    foretold = outcomes(post(table, query + "&dry_run=true", text))
    assert table.documents() == before
    real = outcomes(post(table, query, text))
    # A line with two faults may fail for either, depending on whether its id's first line is in the same batch.
    assert [(line, min(status, 400)) for line, status, _ in foretold[0]] == [
        (line, min(status, 400)) for line, status, _ in real[0]]
    assert foretold[1] == real[1] and real[1]["created"] > 0 < real[1]["failed"]


def test_a_dry_run_of_csv_counts_on_request(table: Keyed) -> None:
    table.load("id,n\na,1\nb,1\n")
    text = "id,n\na,1\nb,2\nc,3\nc,4\n"
    assert len(results_of(post(table, "dry_run=true&rows=1", text).body)) == 2
    assert outcomes(post(table, "dry_run=true&rows=1&file=csv", text)) == outcomes(post(table, "file=csv", text)) == (
        [(2, 200, None), (3, 409, "document_exists"), (4, 201, None), (5, 422, "key_repeated")],
        {"created": 1, "replaced": 0, "unchanged": 1, "failed": 2})


def test_a_token_that_reads_learns_nothing_of_another_collection(table: Keyed) -> None:
    parents, secret = Keyed(table.node, table.folder), ("--secret-file", table.node.folder.parent / "secret")
    parents.send("POST", id="known")
    table.run("reference", table.name, "of", "--to", parents.name, status=0)
    token = table.run("token", "add", "reader", "--may=read", "--collections", table.name, *secret).stdout.strip()
    text = as_json([{"of": "known"}, {"of": "unknown"}])
    assert outcomes(post(table, "file=json&dry_run=true", text))[1]["failed"] == 1
    assert outcomes(post(table, "file=json&dry_run=true", text, Authorization=f"Bearer {token}"))[1]["failed"] == 0
    assert post(table, "file=json", text, Authorization=f"Bearer {token}").status == 403


def test_a_retry_names_the_last_failed_lines(table: Keyed) -> None:
    text = as_json([{"id": n // 2} for n in range(6000)])
    with table.node.connect() as connection:
        connection.send(import_head(table.name, query="file=json", headers=["Idempotency-Key: many"]))
        connection.send(chunk(text.encode()))
        wait_until("the lines are stored", lambda: table.node.get(f"{table.path}/2999").status == 200)

    def retry() -> Any:
        answer = post(table, "file=json", text, **{"Idempotency-Key": "many"})
        return answer.status != 409 and results_of(answer.body)

    first, *rest, last = wait_until("the first attempt has ended", retry)
    lines = first["resumed"]["failed_lines"] + [each["line"] for each in rest if each["status"] == 422]
    assert len(lines) >= 2000 and lines == list(range(6002 - 2 * len(lines), 6001, 2))
    assert (last["summary"]["created"], last["summary"]["failed"]) == (3000, 3000)


def test_the_command_keeps_rejected_rows_whose_results_are_lost(table: Keyed) -> None:
    table.declare(id=SERIAL, sku=TEXT, n=INTEGER | {"minimum": 0}).index("sku")
    with relay(table.node, b"&existing=", lambda: None, loses=True) as address:
        done = table.upsert("sku,n\na,1\nb,-1\nc,1\n", "sku", address=address, status=1)
    assert done.stdout == "2 created, 0 merged, 0 unchanged, 1 refused\n"
    assert (table.folder / "rows.refused.csv").read_text().splitlines()[1].endswith(",b,-1")


def test_a_retry_of_csv_is_not_asked_what_the_first_attempt_was_not(table: Keyed) -> None:
    text, key = "ID,name\n1,Ada\n2,Ben\n", {"Idempotency-Key": "people"}
    first = outcomes(post(table, "summary=true", text, **key))[1]
    table.send("POST", ID=3, name="Cleo")
    assert post(table, "summary=true", text).status == 400
    retry = post(table, "summary=true", text, **key)
    assert retry.header("idempotency-replayed") == "true" and outcomes(retry) == ([], first)
    assert post(table, "summary=true", text + "4,Dan\n", **key).code == "idempotency_key_reused"


def test_a_repeated_id_is_named_by_its_line_in_the_file(table: Keyed) -> None:
    (table.folder / "rows.json").write_text(json.dumps([{"id": id} for id in "abcb"], indent=1))
    told = table.run("import", table.folder / "rows.json", "--collection", table.name, status=1).stderr
    assert "line 11: the id b is already used in line 5" in told and "--id" in told
