"""`coracle history`, and `coracle recover --until` with a time: what a person sees after a mistake."""

import json
import re
import time

import pytest
from client import wait_until
from lines import NDJSON
from process import ORDINARY_DEADLINES, run

ITEMS = "/v1/collections/items"


def history(node, *arguments, status=0, **settings):
    return run(node.folder, "history", "--data-dir", node.data_dir, *arguments, status=status, **settings)


def changes(node, *arguments):
    return json.loads(history(node, "--output", "json", *arguments).stdout)["changes"]


def numbers(node, *arguments):
    """Returns the numbers of the rows that an undo can take back, once the history has the node's last write."""
    last = node.view()["applied"]
    wait_until("the history has all", lambda: history(node, "--until", last, status=None).returncode == 0)
    return [row["number"] for row in changes(node, *arguments) if "number" in row]


def wait_noted(node, collection, revision):
    """Waits until the node has noted the time of that revision, which is the collection's last change."""

    def is_noted():
        last = changes(node, collection)[-1]
        return last["revision"] == revision and last.keys() & {"unix_ms", "by_unix_ms"}

    wait_until(f"the time of revision {revision}", is_noted)


def test_many_changes_are_few_rows(make_cluster):
    """Goal: an import, a change by filter and a drop are a row each, and later writes do not push them out. Each
    row that is one change has its number."""
    node = make_cluster(1).start().wait_leader()
    lines = "".join(f'{{"id":"d{number}","price":1}}\n' for number in range(1000))
    assert node.request("POST", ITEMS, lines, {"Content-Type": NDJSON}).status == 200
    assert node.request("PATCH", f"{ITEMS}?price:eq=1&limit=all", '{"price":0}').json() == {"changed": 1000}
    drop = int(node.request("DELETE", ITEMS + "?drop=true").header("coracle-revision"))
    last = [node.put(f"n{number}", "{}").revision for number in range(30)][-1]
    wait_noted(node, "items", last)

    text = history(node, "items", "--limit", 6, TZ="EAST-5:30").stdout
    assert re.findall(r"\+05:30 +[\d-]+ +\S+ +\S+ +(.*)", text) == [
        "had 0 documents", "IN BULK: 1,000 created", "IN BULK: 1,000 replaced", "DROPPED with 1,000 documents",
        "29 created", "created n29",
    ], text  # fmt: skip
    assert text.endswith(f"  coracle undo NUMBER --node {node.address} --data-dir {node.data_dir}\n")
    column = re.findall(r"(?m)^ *(\S+) .*\+05:30", text)
    assert (column[0], column[3:]) == ("-", [str(drop), "-", str(last)])
    assert [str(number) for number in numbers(node, "items", "--limit", 6)] == [n for n in column if n != "-"]
    assert f"pass --until {drop - 1}." in history(node, "items", "--limit", 3).stdout
    rows = changes(node, "items", "--since", drop - 1, "--until", drop)
    assert [(row["kind"], row["documents"]) for row in rows] == [("state", 1000), ("drop", 1000)]


def test_a_short_history_keeps_its_order(make_cluster):
    """Goal: no row stands below a newer write, and the last row has the number of the newest change."""
    node = make_cluster(1).start().wait_leader()
    for number in range(8):
        line = f'{{"id":"bulk{number}"}}\n'
        assert node.request("POST", ITEMS, line, {"Content-Type": NDJSON}).status == 200
        newest = node.put(f"single{number}", "{}").revision
    wait_noted(node, "items", newest)
    for limit in 1, 2, 5, 12:
        rows = changes(node, "items", "--limit", limit)
        ends = [row["last_revision"] for row in rows]
        assert ends == sorted(ends) and rows[-1]["number"] == newest, rows


def test_all_collections_are_listed(make_cluster):
    """Goal: indexes and tokens have rows too. The number of a bulk change takes it back, with the last
    document that had an entry of its own, and no write before, during or after it."""
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()

    def load(numbers, change):
        lines = "".join(f'{{"id":"d{number}","price":1}}\n' for number in numbers)
        assert node.request("POST", ITEMS, lines, {"Content-Type": NDJSON, "Prefer": f"change={change}"}).status == 200

    load(range(3), "good")
    assert node.request("PATCH", f"{ITEMS}?price:eq=1&limit=all", '{"price":2}').status == 200
    load(range(3, 6), "bad")
    assert node.request("PATCH", f"{ITEMS}/d0", '{"price":3}').status == 200
    load([6], "bad")
    assert node.request("PUT", "/v1/collections/users/indexes/mail?unique=true").status == 201
    assert node.request("DELETE", "/v1/collections/users/indexes/mail").status == 204
    secret = {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}
    run(node.folder, "token", "add", "shop", "--may", "read", "--yes", "--node", node.address, status=0, **secret)
    assert node.put("ada", "{}", "users").status == 201
    wait_until("the last write", lambda: changes(node)[-1].get("id") == "ada")

    text = history(node).stdout
    assert [" ".join(row.split()) for row in re.findall(r"(?m)^ *\S+  .*? [\d-]*\d  (\D.*)$", text)] == [
        "- - - had 0 documents", "anyone import items IN BULK: 3 created",
        "anyone patch-by-filter items IN BULK: 3 replaced", "anyone import items IN BULK: 4 created",
        "anyone write items replaced d0", "anyone declaration users asked for the unique index mail",
        "anyone declaration users removed the unique index mail", "- - - added the token shop",
        "anyone write users created ada",
    ], text  # fmt: skip
    assert changes(node)[-3].items() >= {"kind": "setting", "collection": "users", "name": "mail"}.items()
    (number,) = re.findall(r"(?m)^ *(\d+) .* IN BULK: 4 created", text)
    run(node.folder, *text.splitlines()[-1].replace("NUMBER", number).split()[1:], "--yes", status=0, **secret)
    assert [document["price"] for document in node.get(ITEMS).json()] == [3, 2, 2]


def test_a_change_id_joins_requests_and_nothing_else_does(make_cluster):
    node = make_cluster(1).start().wait_leader()
    operations = [{"method": "put", "path": f"items/d{number}", "body": {}} for number in range(40)]
    for prefer in ("", "", "change=a", "change=b", 'return=minimal, change="a"'):
        assert node.request("POST", "/v1/transactions", json.dumps({"operations": operations})).status == 200
        assert node.request("POST", ITEMS, "{}\n{}\n", {"Content-Type": NDJSON, "Prefer": prefer}).status == 200
    node.put("last", "{}")
    wait_until("the last write", lambda: changes(node)[-1].get("id") == "last")
    imports = [row for row in changes(node) if row.get("request") == "import"]
    assert [row["created"] for row in imports] == [2, 2, 4, 2]
    assert [row["number"] for row in imports] == [row["revision"] for row in imports]


def test_large_transactions_are_one_row(make_cluster):
    node = make_cluster(1).start().wait_leader()
    operations = [{"method": "put", "path": f"items/d{number}", "body": {}} for number in range(40)]
    assert node.request("POST", "/v1/transactions", json.dumps({"operations": operations})).status == 200
    wait_until("the row", lambda: changes(node, "items")[-1].get("created") == 40)
    assert changes(node, "items")[-1]["kind"] == "bulk"


def test_the_versions_of_a_document(make_cluster):
    """Goal: each version shows with its bytes, but no rejected or repeated write. Expiry is told from a deletion. An
    id and a body cannot control the terminal."""
    node = make_cluster(1).start().wait_leader()
    name, once = "-it's $(x) \u202e", {"Idempotency-Key": "k"}
    assert node.put(name, '{"n": 1.10}', headers=once).status == 201
    assert node.put(name, '{"n": "\u009b2J"}'.encode()).status == 200
    assert node.put(name, '{"n": 1.10}', headers=once).header("idempotency-replayed")
    assert node.put(name, '{"n": 3}', headers={"If-Match": '"1"'}).status == 412
    assert node.request("PUT", f"{ITEMS}/brief?expires_in=1", "{}").status == 201
    wait_until("the expiry", lambda: changes(node, "items", "brief")[-1].get("expired"))

    _, first, second = changes(node, "--", "items", name)
    assert (first["created"], second["replaced"], second["document"]["n"]) == (1, 1, "\u009b2J")
    assert '"n": 1.10}' in history(node, "--output", "json", "--", "items", name).stdout
    text = history(node, "--", "items", name).stdout + history(node, "items").stdout
    assert not re.search("[\u009b\u202e]", text)
    assert "number" not in changes(node, "items", "brief")[-1]


def test_the_data_directory_is_found(make_cluster, tmp_path):
    """Goal: without --data-dir the command takes the running node's default directory, and says what to do if there
    is none, or if the choice is unclear."""
    share = tmp_path / ".local/share/coracle"
    nodes = [make_cluster(1).nodes[0] for _ in range(2)]
    for number, node in enumerate(nodes):
        node.data_dir = share / f"node{number}"
        node.start().wait_ready()
    refusal = run(tmp_path, "history", "items", status=1).stderr
    assert "several clusters" in refusal and str(nodes[0].data_dir) in refusal
    assert nodes[0].stop() == 0
    assert f"From the history in {nodes[1].data_dir}:" in run(tmp_path, "history", "items", status=0).stdout
    assert "not a data directory" in run(tmp_path, "history", "items", "--data-dir", share, status=1).stderr
    assert "not a collection's name" in run(tmp_path, "history", "~tokens", status=2).stderr


@pytest.mark.long
def test_recover_takes_a_time(make_cluster):
    """Goal: a time between two writes means the first one. One before the history, or in the future, is refused. A
    node that may be behind its cluster is pointed out."""
    node = make_cluster(1).start().wait_leader()
    kept = node.put("a", "{}").revision
    wait_noted(node, "items", kept)
    between = time.time()
    wait_noted(node, "items", int(node.request("DELETE", ITEMS + "?drop=true").header("coracle-revision")))

    def recover(until, status, into="to", **environment):
        words = ["recover", node.data_dir, "--until", until, "--into", node.folder / into]
        return run(node.folder, *words, status=status, **environment)

    assert "before the cluster was created" in recover("1 day ago", 1).stderr
    assert "in the future" in recover("2999-01-01 12:00", 2).stderr
    told = recover(f"@{between}", 0).stdout
    assert f" is revision {kept}.\n" in told and re.search(r"items +1 deleted", told), told
    assert "no write since" not in told

    node.pause()
    assert "has stored no write since" in recover("0 seconds ago", 0, "frozen", **ORDINARY_DEADLINES).stdout
