"""Goal: an undo finishes while the application writes, and keeps each of its writes.
Method: one real node. The application writes while the undo waits for its confirmation, which is after the count."""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Callable
from itertools import count

import pytest
from background import Background
from client import DEADLINE_S
from cluster import Cluster
from commands.test_bulk_commands import Proxy
from commands.test_table_commands import CONFLICT
from node import Node
from process import BINARY, clean_environment
from recovery.test_undo import ask_at_terminal, undo, words
from related import Database, command, documents_of, indexes_of
from shop import declarations_of, declare_table
from shop_mistakes import is_short, printed_undos
from storage.test_scrub import metric

pytestmark = pytest.mark.long

VIEW = [{"op": "increment", "path": "/views", "value": 1, "from": 0}]
ORDER = {
    "id": {"type": "integer", "x-serial": True},
    "total": {"type": "number", "minimum": 0},
    "state": {"enum": ["open", "paid"], "default": "open"},
    "note": {"type": "string", "maxLength": 5, "default": ""},
}


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().wait_leader()


def write(node, method, path, body=None):
    """Returns the revision of the write."""
    answer = Database(node).send(method, path, body)
    assert answer.status // 100 == 2, answer
    return node.view()["applied"]


def confirm(terminal):
    return terminal.end(b"y\n")[0]


def printed_undo(node, *mistake):
    report = json.loads(command(node, *mistake, "--yes", "--output=json").stdout)
    return [*shlex.split(report["undo"])[1:], "--data-dir", node.data_dir, "--yes"]


def paste(node, line):
    """Runs a printed line in a shell, and confirms its delete."""
    script = 'coracle() { "$PROGRAM" "$@"; }; ' + line
    environment = clean_environment(node.folder) | {"PROGRAM": os.fspath(BINARY)}
    done = subprocess.run(["sh", "-c", script], cwd=node.folder, env=environment, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=DEADLINE_S, check=False)
    assert done.returncode == 0, done


# ---- Busy documents


def test_a_busy_document_gets_its_fields_back(node):
    good = {"id": "a", "price": 10, "gone": None, "size": {"w": 1, "h": 2}, "a/b~": [1], "": 1}
    write(node, "PUT", "items/a", good)
    mistake = write(node, "PUT", "items/a", {"price": 0, "new": {}, "size": {"w": 5, "h": 2}, "a/b~": [1, 2]})

    terminal = ask_at_terminal(node, mistake)
    write(node, "PATCH", "items/a", {"views": 1, "size": {"h": 3}})
    assert confirm(terminal) == 0 and "written again" not in terminal.text, terminal.text
    assert Database(node).get("items/a") == good | {"views": 1, "size": {"w": 1, "h": 3}}
    assert undo(node, mistake) == {"unchanged": 1}


def test_a_later_write_to_a_reverted_field_stays(node):
    """Goal: also in a field that the mistake has removed, whatever value that write has stored."""
    values = {f"d{n}": value for n, value in enumerate([None, 0, 7, [], [0], {}, "", False])}
    Database(node).load("items", [{"id": name, "f": "good"} for name in [*values, "changed", "busy"]])
    to = node.view()["applied"]
    write(node, "PATCH", "items?id:exists=true&limit=all", {"f": None})
    until = write(node, "PATCH", "items/changed", {"f": "wrong"})

    terminal = ask_at_terminal(node, "items", "--to", to, "--until", until)
    later = {name: {"id": name, "f": value} for name, value in (values | {"changed": "mine"}).items()}
    for name, document in later.items():
        write(node, "PUT", f"items/{name}", document)
    write(node, "PATCH", "items/busy", VIEW)
    assert confirm(terminal) == CONFLICT and "Written: 1 of 10." in terminal.text, terminal.text
    later["busy"] = {"id": "busy", "f": "good", "views": 1}
    assert documents_of(node) == {f"items/{name}": document for name, document in later.items()}


def test_some_writes_need_the_whole_revision(node):
    for path in ("items/deleted", "items/expiring?expires_in=9999", "items/gone"):
        to = write(node, "PUT", path, {"n": 1})
    write(node, "DELETE", "items/deleted")
    write(node, "PUT", "items/created", {"n": 2})
    write(node, "PATCH", "items/expiring", {"n": 2})
    until = write(node, "PATCH", "items/gone", {"n": 2})

    terminal = ask_at_terminal(node, "items", "--to", to, "--until", until, "--include-expiring")
    for name in ("deleted", "created", "expiring"):
        write(node, "PATCH", f"items/{name}?create=true", VIEW)
    write(node, "DELETE", "items/gone")
    written = documents_of(node)
    assert confirm(terminal) == CONFLICT and "Written: 0 of 4." in terminal.text, terminal.text
    assert documents_of(node) == written


def test_a_single_restoration_keeps_a_new_document(node):
    """Goal: one write is a plain request, which has its condition in a header."""
    write(node, "PUT", "items/a", {"n": 1})
    terminal = ask_at_terminal(node, write(node, "DELETE", "items/a"))
    write(node, "PUT", "items/a", {"n": 2})
    assert confirm(terminal) == CONFLICT
    assert Database(node).get("items/a") == {"id": "a", "n": 2}


def test_to_alone_leaves_a_busy_document(node):
    to = write(node, "PUT", "items/a", {"n": 1})
    write(node, "PATCH", "items/a", {"n": 2})
    terminal = ask_at_terminal(node, "items", "--to", to)
    write(node, "PATCH", "items/a", VIEW)
    assert confirm(terminal) == CONFLICT
    assert Database(node).get("items/a") == {"id": "a", "n": 2, "views": 1}


@pytest.mark.parametrize("is_in_parts", [False, True])
@pytest.mark.parametrize("field, status", [("views", 0), ("n", CONFLICT)])
def test_a_transaction_with_a_busy_document_stays_whole(node, is_in_parts, field, status):
    db, names = Database(node), "abc"
    padding = "x" * (500_000 if is_in_parts else 1)
    db.load("items", [{"id": name, "n": 1, "padding": padding} for name in names])
    assert db.transact(*[("patch", f"items/{name}", {"n": 2}) for name in names]).status == 200

    terminal = ask_at_terminal(node, node.view()["applied"])
    write(node, "PATCH", "items/b", {field: 9})
    assert confirm(terminal) == status and ("written in parts" in terminal.text) == is_in_parts, terminal.text
    assert [db.get(f"items/{name}")["n"] for name in names] == ([1, 1, 1] if status == 0 else [2, 9, 2])
    assert db.get("items/b")[field] == 9


def test_a_table_keeps_the_timestamps_of_a_busy_document(node, fake_node):
    """Method: a proxy writes the document before each of the undo's writes."""
    stamp = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
    declare_table(node, "items", {"n": {"type": "integer"}, "views": {"default": 0}, "seen": stamp})
    write(node, "PUT", "items/a", {"n": 1})
    mistake, db, fake, versions = write(node, "PATCH", "items/a", {"n": 2}), Database(node), fake_node("p"), []

    class Racer(Proxy):
        def get(self, request, default):
            if request[0] != "GET":
                versions.append(db.send("PATCH", "items/a", VIEW).json())
            return super().get(request, default)

    Racer(fake, node, lambda _: False)
    done = command(node, "undo", mistake, "--keep-timestamps", "--yes", "--output=json",
                   "--data-dir", node.data_dir, "--node", fake.address)
    assert json.loads(done.stdout)["later_writes"] == []
    assert db.get("items/a") == versions[-1] | {"n": 1}


@pytest.mark.parametrize("output", ["json", "text"])
def test_every_count_keeps_its_repeated_fields(node, fake_node, output):
    """Method: before the undo's first write, a proxy repeats the mistake in two documents. The undo cannot patch the
    one that expires. It patches the other, and learns from its next count that it must put the value back."""
    db, fake, names = Database(node), fake_node("p"), ["busy", "early", "expiring"]
    for name in names:
        to = write(node, "PUT", f"items/{name}" + "?expires_in=9999" * (name == "expiring"), {"n": 1})
    until = write(node, "PATCH", "items?id:exists=true&limit=all", {"n": 2})
    again = [*VIEW, {"op": "add", "path": "/n", "value": 2}]
    write(node, "PATCH", "items?id:eq=early&limit=all", again)
    races = ["busy", "expiring"]

    class Racer(Proxy):
        def get(self, request, default):
            while request[0] != "GET" and races:
                write(node, "PATCH", f"items?id:eq={races.pop()}&limit=all", again)
            return super().get(request, default)

    Racer(fake, node, lambda _: False)
    shown = command(node, "undo", "--to", to, "--until", until, "--declarations", "--include-expiring", "--yes",
                    f"--output={output}", "--data-dir", node.data_dir, "--node", fake.address, status=CONFLICT).stdout
    assert db.get("items") == [{"id": name, "n": 2, "views": 1} for name in names]
    if output == "json":
        assert sorted(document["id"] for document in json.loads(shown)["later_writes"]) == names
    else:
        assert re.findall(r"items/(\w+): the field n was set to the same", shown.partition("Written: ")[2]) == names


def test_counters_that_never_rest(node):
    db, views = Database(node), dict.fromkeys(["g0", "g777", "g1999"], 0)
    db.load("goods", [{"id": f"g{n}", "price": 10, "views": 0} for n in range(2000)])
    way_back = printed_undo(node, "patch", "goods", "--where", "id:exists=true", '{"price":0}')

    def view():
        for name in views:
            assert db.send("PATCH", f"goods/{name}", VIEW).status == 200
            views[name] += 1

    with Background([view]) as shop:
        shop.wait_for(1, lambda: views["g0"])
        command(node, *way_back)
    assert db.count("goods", "price:eq=10") == 2000
    assert {name: db.get(f"goods/{name}")["views"] for name in views} == views


def test_the_rows_of_an_import_by_a_key_are_independent(node):
    db = Database(node)
    db.load("goods", [{"id": f"g{n}", "no": f"A{n}", "price": 10} for n in range(40)])
    db.put("goods/indexes/no?unique=true")
    (node.folder / "goods.csv").write_text("no,price\n" + "".join(f"A{n},1000\n" for n in range(41)))
    command(node, "import", node.folder / "goods.csv", "--by", "no", "--existing=merge", "--yes")
    mistake = db.send("GET", "goods/g0").header("etag").strip('"')
    write(node, "PATCH", "goods/g7", {"price": 12})

    assert undo(node, mistake, status=CONFLICT) == {"revert": 39, "delete": 1, "keep_later": 1, "written": 40}
    assert (db.count("goods"), db.count("goods", "price:eq=10"), db.get("goods/g7")["price"]) == (40, 39, 12)


# ---- Tables that were gone


def lose_orders(node, mistake):
    """Returns the declarations before the mistake, and the words of its undo."""
    declare_table(node, "orders", ORDER, required=["total"])
    to = [write(node, "POST", "orders", {"total": total}) for total in (1, 2, 3)][-1]
    before = declarations_of(node)
    if mistake == "drop":
        return before, printed_undo(node, "drop", "orders", "--declarations")
    until = write(node, "DELETE", "orders/schema/current")
    return before, words(node, "--declarations", "--to", to, "--until", until, "--keep-writes", "--yes")


@pytest.mark.parametrize("mistake", ["drop", "removal"])
def test_a_table_gets_its_rules_back_beside_text_ids(node, mistake):
    (before, way_back), db = lose_orders(node, mistake), Database(node)
    added = [db.send("POST", "orders", order).json() for order in ({"total": 4}, {"total": 5, "state": "paid"})]

    shown = command(node, *way_back).stdout
    assert declarations_of(node) == before
    for order in added:
        assert f"orders/{order['id']}" in shown
        assert db.get(f"orders/{order['id']}") == {"state": "open", "note": ""} | order
    assert db.send("POST", "orders", {"total": 6}).json() == {"id": 4, "total": 6, "state": "open", "note": ""}

    (line,) = re.findall(r"^ +(coracle .*)", shown, re.M)
    paste(node, line)
    assert {order["id"]: order["total"] for order in db.get("orders")} == {1: 1, 2: 2, 3: 3, 4: 6, 5: 4, 6: 5}


@pytest.mark.parametrize("mistake", ["drop", "removal"])
def test_documents_that_break_rules_get_the_defaults(node, mistake):
    (before, way_back), db = lose_orders(node, mistake), Database(node)
    broken = [{"id": 7, "total": -1}, {"id": 8, "total": 1, "note": "too long"}, {"id": 9}]
    db.load("orders", broken)
    shown = command(node, *way_back).stdout
    assert "3 documents break a rule" in shown and "text ids" not in shown
    assert declarations_of(node) == before
    assert db.get("orders")[3:] == [{"state": "open", "note": ""} | order for order in broken]


@pytest.mark.parametrize("mistake", ["drop", "removal"])
def test_a_wrong_type_costs_only_the_rules_of_its_field(node, mistake):
    (before, way_back), db = lose_orders(node, mistake), Database(node)
    path = "orders/" + db.send("POST", "orders", {"total": "four", "extra": 1}).json()["id"]
    assert path in command(node, *way_back, status=CONFLICT).stdout
    assert db.get(path)["total"] == "four"
    assert db.send("POST", "orders", {"total": 5}).json() == {"id": 4, "total": 5, "state": "open", "note": ""}
    for wrong in ({"state": "nonsense"}, {"note": "too long"}, {"totl": 1}):
        assert db.send("POST", "orders", {"total": 1} | wrong).status == 422

    write(node, "DELETE", path)
    command(node, *way_back)
    assert declarations_of(node) == before


def test_orders_keep_coming_while_their_table_returns(node):
    (before, way_back), db, totals, orders = lose_orders(node, "drop"), Database(node), count(4), {}

    def order():
        answer = db.send("POST", "orders", {"total": next(totals)})
        assert answer.status in (201, 503), answer  # a write may meet a change of the schema
        if answer.status == 201:
            orders[f"orders/{answer.json()['id']}"] = {"state": "open", "note": ""} | answer.json()

    with Background([order]) as shop:
        shop.wait_for(1, lambda: len(orders))
        command(node, *way_back)
    assert declarations_of(node) == before
    old = {f"orders/{n}": {"id": n, "total": n, "state": "open", "note": ""} for n in (1, 2, 3)}
    assert documents_of(node) == old | orders


# ---- Removed fields


@pytest.mark.parametrize("mistake", ["PATCH", "DELETE"])
@pytest.mark.parametrize("history", ["same schema", "other schema", "later schema", "larger change"])
def test_an_undo_names_the_values_that_stay_lost(node, mistake, history):
    """Goal: the advice is a number only if that brings the values back, and does nothing else."""
    fields, db = {"room": {"type": "integer"}, "remarks": {"type": "string", "default": ""}}, Database(node)
    declare_table(node, "visits", fields)
    to = write(node, "PUT", "visits/v7", {"room": 4, "remarks": "ground floor only"})
    good = db.get("visits/v7")
    job, removal = db.having("Prefer", "change=job"), {"properties": {"room": fields["room"]}, "x-removed": ["remarks"]}
    job.put("visits/schema/current?table=true&extended=auto&existing=fill", removal)
    (job if history == "larger change" else db).put("guests/indexes/name")
    declare_table(node, "visits", fields, **({"title": "Visits"} if history == "other schema" else {}))
    if history == "later schema":
        declare_table(node, "visits", fields, title="Visits")
    write(node, mistake, "visits/v7", {"room": 9} if mistake == "PATCH" else None)

    way_back = words(node, "visits", "v7", "--to", to, "--yes")
    (field,) = json.loads(command(node, *way_back, "--dry-run", "--output=json").stdout)["removed_fields"]
    shown = command(node, *way_back, status=CONFLICT).stdout
    (advice,) = printed_undos(shown)
    assert "The field remarks of visits" in shown and field["undo"] in shown
    assert is_short(advice) == (history == "same schema")
    command(node, *way_back, "--skip-lost-values", status=CONFLICT)
    assert db.get("visits/v7") == good | {"remarks": ""}

    command(node, *advice, "--yes")
    assert indexes_of(node, "guests") == ["name"]
    assert "remarks" not in command(node, *way_back).stdout
    assert db.get("visits/v7") == good


def remove_and_declare_again(node: Node, mistake: dict[str, int | None] | None, has_other: bool) -> list[str]:
    """Patches or deletes r/1, and then removes its field b for a while. Returns the undo of that mistake."""
    number = {"type": "number"}
    declare_table(node, "r", {"a": number, "b": number})
    for name in ("1", "2") if has_other else ("1",):
        write(node, "PUT", f"r/{name}", {"a": 1, "b": 2})
    change = write(node, "DELETE" if mistake is None else "PATCH", "r/1", mistake)
    declare_table(node, "r", {"a": number}, **{"x-removed": ["b"]})
    declare_table(node, "r", {"a": number, "b": number})
    return words(node, change, "--yes")


@pytest.mark.parametrize("mistake", [None, {"b": None}, {"a": 9, "b": 7}], ids=["delete", "null", "patch"])
@pytest.mark.parametrize("has_other", [False, True], ids=["alone", "beside another"])
@pytest.mark.parametrize("skips_first", [False, True], ids=["at once", "after skipping"])
def test_the_advice_brings_lost_values_back(node: Node, mistake: dict[str, int | None] | None, has_other: bool,
                                            skips_first: bool) -> None:
    way_back = remove_and_declare_again(node, mistake, has_other)
    declarations = declarations_of(node)
    if skips_first:
        assert not printed_undos(command(node, *way_back, "--skip-lost-values", status=CONFLICT).stdout)
        assert documents_of(node)["r/1"] == {"id": "1", "a": 1}

    documents = documents_of(node)
    refused = command(node, *way_back, status=CONFLICT)
    assert documents_of(node) == documents
    assert ("--skip-lost-values" in refused.stderr) == (not skips_first and mistake != {"b": None})

    for advice in printed_undos(refused.stdout):
        command(node, *advice, "--yes")
    assert "There is nothing to write" in command(node, *advice, "--yes").stdout
    assert "stay lost" not in command(node, *way_back).stdout
    assert [(each["a"], each["b"]) for each in documents_of(node).values()] == [(1, 2)] * (1 + has_other)
    assert declarations_of(node) == declarations


def test_a_terminal_asks_before_values_stay_lost(node: Node) -> None:
    number = remove_and_declare_again(node, None, False)[-2]
    terminal = ask_at_terminal(node, number)
    assert confirm(terminal) == CONFLICT
    assert documents_of(node) == {"r/1": {"id": "1", "a": 1}}


def test_a_removed_field_does_not_stop_the_undo_of_another(node: Node) -> None:
    assert "stay lost" not in command(node, *remove_and_declare_again(node, {"a": 9}, False)).stdout
    assert documents_of(node) == {"r/1": {"id": "1", "a": 1}}


def test_an_undo_says_that_spare_names_need_space(make_cluster: Callable[..., Cluster]) -> None:
    node = make_cluster(1).start().wait_leader()
    db, number = Database(node), {"type": "number"}
    declare_table(node, "r", {"a": number, "b": number})
    db.load("r", ({"id": str(n), "a": 1, "b": 2} for n in range(300)))
    documents, to = documents_of(node), node.view()["applied"]
    for old, new, other in ("a", "c", "b"), ("b", "a", "c"), ("c", "b", "a"):
        declare_table(node, "r", {new: number | {"x-renamed-from": old}, other: number})
    way_back = ["--declarations", "--to", to, "--until", node.view()["applied"], "--yes"]
    size = metric(node, "coracle_documents_bytes")

    def restart(share: float) -> None:
        node.stop()
        node.options.append(f"--max-data-bytes={int(size / share)}")
        node.start().wait_ready()
        node.options.pop()

    restart(0.96)
    stopped = command(node, *words(node, *way_back), status=1)
    assert re.search(r"longer name [ab]_undo_\d+", stopped.stderr) and "raise the limit" in stopped.stderr

    restart(0.5)
    command(node, *printed_undos(stopped.stdout)[0])
    assert documents_of(node) == documents
