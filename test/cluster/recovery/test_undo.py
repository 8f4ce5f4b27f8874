"""`coracle undo` with real nodes. CORACLE_UNDO_DOCUMENTS sets the size of the last test."""

import json
import os
import random
import re
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import document_path, wait_until
from documents import Writer
from lines import NDJSON, collection_path, curl, export_lines, import_lines, make_document, wait_settled
from process import begin, run
from terminal import Terminal

ITEMS = collection_path("items")
DOCUMENTS = int(os.environ.get("CORACLE_UNDO_DOCUMENTS", 2000))
DAY_S = 86400


def words(node, *arguments):
    return ["undo", "--node", node.address, "--data-dir", str(node.data_dir), *map(str, arguments)]


def undo(node, *arguments, status=0, **settings):
    """Returns the counts that are not zero. Those of the result replace those of the plan."""
    done = run(node.folder, *words(node, "--yes", "--output=json", *arguments), status=status, **settings)
    report = json.loads(done.stdout)
    counts = {name: n for part in ("plan", "result") for name, n in report[part].items() if n}
    return counts | ({"failures": {f["id"]: f["reason"] for f in report["failures"]}} if report["failures"] else {})


def ask_at_terminal(node, *arguments):
    terminal = Terminal(node.folder, *words(node, *arguments))
    wait_until("the undo asks", lambda: "Continue?" in terminal.read(), 300)
    return terminal


def ok(answer):
    assert answer.status // 100 == 2, answer
    return answer


def revision_before(node, method, path, body=None):
    return int(ok(node.request(method, path, body, timeout_s=120)).header("coracle-revision-before"))


def body_of(node, document_id):
    answer = node.get(document_path("items", document_id))
    return answer.body if answer.status == 200 else None


def seconds_left(node, collection, document_id):
    return int(ok(node.get(document_path(collection, document_id))).header("coracle-expires-in") or 0)


def fill(node, numbers):
    """Stores {id: n}, and returns the revision afterwards."""
    lines = "".join(json.dumps({"id": name, "n": n}) + "\n" for name, n in numbers.items())
    assert {result["status"] for result in import_lines(node, "items", lines.encode())} == {201}
    return node.view()["applied"]


def set_numbers(node, numbers):
    operations = [{"method": "put", "path": f"items/{name}", "body": {"n": n}} for name, n in numbers.items()]
    ok(node.request("POST", "/v1/transactions", json.dumps({"operations": operations})))


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().wait_leader()


def test_the_same_bytes_come_back(node):
    """Goal: also those that no transaction can hold, and under ids that need escaping. The node's log names the
    command."""
    head = '{"id":"large","x":"'
    bodies = {
        "17": '{\n\t"id" : 17,\r\n "n": [1.10, 1e999, -0, 12345678901234567890123] }',
        'a/b?c%d "\u202e\u00e9': '{"\\u0000":"\\u00e9\\/"}',
        "deep": '{"a":' * 63 + "[]" + "}" * 63,
        "large": head + "x" * (2**20 - len(head) - 2) + '"}',
    } | {f"plain{number}": "{ }" for number in range(5)}
    stored = {name: ok(node.put(name, body.encode())).body for name, body in bodies.items()}
    before = revision_before(node, "DELETE", ITEMS + "?drop=true")
    assert node.wait_logged(rf"run 'coracle undo {before + 1}'")

    shown = run(node.folder, *words(node, "items", "--to", before, "--dry-run"), status=0).stdout
    assert re.search(r"restore +9 +deleted since +17, a/b", shown) and "\u202e" not in shown, shown
    assert "--yes" in run(node.folder, *words(node, "items", "--to", before), status=1).stderr
    assert ask_at_terminal(node, "items", "--to", before).end(b"n\n")[0] == 1
    assert undo(node, "items", "17", "--to", before) == {"restore": 1, "written": 1}
    assert undo(node, "items", "--to", before) == {"restore": 8, "unchanged": 1, "written": 8}
    assert {name: body_of(node, name) for name in stored} == stored
    assert undo(node, "items", "--to", before) == {"unchanged": 9}


def test_a_document_that_is_too_large_now(node):
    before = fill(node, {"a": 1, "b": "x" * 5000, "c": 1})
    ok(node.request("DELETE", ITEMS + "?drop=true"))
    node.stop()
    node.options.append("--max-document-bytes=4096")
    node.start().wait_ready()
    counts = undo(node, "items", "--to", before, status=4)
    assert counts["written"] == 2 and re.search("4,?096", counts["failures"]["b"]), counts


def test_a_schema_stops_only_its_violators(make_cluster):
    """Goal: the replay reads a schema from the log and from a snapshot."""
    node = make_cluster(1, ["--compact-bytes=4096"]).start().wait_leader()
    fill(node, {"a": 1, "b": "x", "c": 1})
    schema = '{"properties":{"n":{"type":"integer"}}}'
    ok(node.request("PUT", ITEMS + "/schema/current?existing=keep", schema))
    wait_until("a snapshot", lambda: ok(node.put("a", schema, "other")) and any(node.data_dir.glob("snapshot/[0-9]*")))
    before = revision_before(node, "DELETE", ITEMS + "?drop=true")
    counts = undo(node, "items", "--to", before, "--until", before + 1, status=4)
    assert (counts["written"], counts["rejected"], list(counts["failures"])) == (2, 1, ["b"]), counts

    ok(node.request("DELETE", ITEMS + "/schema/current"))
    assert undo(node, "items", "--to", before, "--until", before + 1) == {"restore": 1, "unchanged": 2, "written": 1}
    text = run(node.folder, "history", "--data-dir", node.data_dir, status=0).stdout
    assert re.findall(r"items +(.* schema)", text) == ["declared a schema", "removed the schema"], text


def test_an_undo_waits_for_space(make_cluster):
    node = make_cluster(1, ["--max-data-bytes=100000"]).start().wait_leader()
    fill(node, {f"d{n}": "x" * 200 for n in range(300)})
    before = revision_before(node, "DELETE", ITEMS + "?drop=true")
    ok(node.put("large", json.dumps({"x": "x" * 60000}), "other"))
    terminal = Terminal(node.folder, *words(node, "items", "--to", before, "--yes", "--timeout=1h"))
    wait_until("the undo waits", lambda: "waiting for space" in terminal.read())
    ok(node.request("DELETE", collection_path("other") + "?drop=true"))
    assert terminal.end(b"")[0] == 0 and "Written: 300 of 300." in terminal.text, terminal.text


def test_later_writes_stay_unless_asked(node):
    """Goal: a write between the count and the undo is never overwritten, whatever numbers its document has."""
    before = fill(node, dict.fromkeys("abcde", 1))
    set_numbers(node, dict.fromkeys("abcxy", 2))
    assert revision_before(node, "DELETE", ITEMS + "?n:eq=1&limit=all") == before + 1
    assert undo(node, "items", "--to", before, "--keep-changed", "--dry-run") == {
        "restore": 2, "keep_changed": 3, "keep_new": 2,
    }  # fmt: skip

    terminal = ask_at_terminal(node, "items", "--to", before, "--delete-new")
    late = {name: ok(node.put(name, '{"n":1e999}')).body for name in "bdy"}
    assert terminal.end(b"y\n")[0] == 4
    assert "Written: 4 of 7." in terminal.text
    assert sorted(re.findall(r"(\w): it was written or deleted after the count", terminal.text)) == list(late)
    expected = {name: b'{"id": "%s", "n": 1}' % name.encode() for name in "ace"} | late | {"x": None}
    assert {name: body_of(node, name) for name in expected} == expected

    ok(node.request("DELETE", ITEMS + "/e"))
    advice = re.search(r"  coracle undo (.*) --node .* items", terminal.text)[1].split()
    assert undo(node, "items", *advice, status=4) == {"unchanged": 4, "keep_later": 3}
    assert {name: body_of(node, name) for name in expected} == expected | {"e": None}


def test_a_range_is_shown_and_taken_back(node):
    """Goal: the text names each change and each write that stays, also one that arrives after the count."""
    before = fill(node, dict.fromkeys("abcd", 1))
    last = ok(node.request("PATCH", ITEMS + "?n:eq=1&limit=all&expires_in=900", '{"n":0,"x":{"y":"\\u009b"}}'))
    span = ["items", "--to", before, "--until", last.header("coracle-revision")]
    ok(node.request("PATCH", ITEMS + "/a", '{"n":5}'))
    terminal = ask_at_terminal(node, *span, "--diff", "--where", "id:ne=d")
    ok(node.request("PATCH", ITEMS + "/b", '{"paid":true}'))
    assert terminal.end(b"y\n")[0] == 4
    for line in ("revert b", "  n: 0 -> 1", '  x: {"y":"\\u009b"} -> (none)', "  a: the field n was changed since"):
        assert line in terminal.text.splitlines(), terminal.text
    assert re.search(r"\(time to live\): \d+ s -> \(none\)", terminal.text) and "where id:ne=d " in terminal.text

    assert undo(node, *span, status=4)["written"] == 2
    assert [(row["document"], row["expires_in"]) for row in node.get(ITEMS + "?with=expires_in").json()] == [
        ({"id": "a", "n": 5}, None), ({"id": "b", "n": 1, "paid": True}, None),
        ({"id": "c", "n": 1}, None), ({"id": "d", "n": 1}, None),
    ]  # fmt: skip
    for wrong in (["--until", before], ["--where", "n=1"], ["--where", "n:near=1"], ["--where", "{"], ["--only-bulk"]):
        assert wrong[0] in run(node.folder, *words(node, "items", "--to", before, *wrong), status=2).stderr


@pytest.mark.parametrize("indexes", [0, 1, 8])
def test_only_the_bulk_change_is_taken_back(node, indexes):
    """Goal: also its last small entry, and under a unique index its transactions. Payments and claims stay, both those
    that race with it and those that come after it in the range."""
    for name in ["n?unique=true", *"abcdefg"][:indexes]:
        ok(node.request("PUT", f"{ITEMS}/indexes/{name}"))
    before = fill(node, {f"d{n:04}": n for n in range(1793)})  # one more than a multiple of each size of a batch
    paid = []
    with ThreadPoolExecutor(1) as pool:
        mistake = pool.submit(revision_before, node, "PATCH", ITEMS + "?n:gte=0&limit=all", '{"wrong":true}')
        while not paid or not mistake.done():
            paid.append(f"d{len(paid) * 97 % 1793:04}")
            ok(node.request("PATCH", f"{ITEMS}/{paid[-1]}", '{"paid":true}'))
        assert mistake.result() >= before
    last = ok(node.request("PATCH", ITEMS + "?id:eq=d0001&limit=1", '{"paid":true}')).header("coracle-revision")
    assert undo(node, "items", "--to", before, "--until", last, "--only-bulk") == {"revert": 1793, "written": 1793}
    assert not export_lines(node, "items", "wrong:exists=true")
    found = export_lines(node, "items", "paid:eq=true").splitlines()
    assert {json.loads(line)["id"] for line in found} == {*paid, "d0001"}


@pytest.mark.parametrize("index, size", [("n?unique=true", 2), ("n", 40)])
def test_a_write_that_looks_like_the_bulk_change_stays(node, index, size):
    """Method: the patch ends with a full entry. A transaction follows, on the next ids."""
    ok(node.request("PUT", f"{ITEMS}/indexes/{index}"))
    before = fill(node, {f"d{n:04}": n for n in range(256 + size)})
    ok(node.request("PATCH", ITEMS + "?id:lt=d0256&limit=all", '{"wrong":true}'))
    payments = [{"method": "patch", "path": f"items/d{256 + n:04}", "body": {"paid": True}} for n in range(size)]
    last = ok(node.request("POST", "/v1/transactions", json.dumps({"operations": payments}))).header("coracle-revision")
    assert undo(node, "items", "--to", before, "--until", last, "--only-bulk") == {"revert": 256, "written": 256}
    assert len(export_lines(node, "items", "paid:eq=true").splitlines()) == size


def test_a_copy_of_the_data_directory_is_enough(node, tmp_path):
    before = fill(node, {"a": 1, "b": 1})
    ok(node.request("DELETE", ITEMS + "?drop=true"))
    node.stop()
    shutil.copytree(node.data_dir, tmp_path / "copy")
    node.start()
    wait_until("the node leads", lambda: node.view()["writes_taken"])
    late = ok(node.put("b", "{}")).body
    command = ["undo", "items", "--to", before, "--yes", "--node", node.address, "--data-dir", tmp_path / "copy"]
    assert "Written: 1 of 2." in run(node.folder, *command, status=4).stdout
    assert (body_of(node, "a"), body_of(node, "b")) == (b'{"id": "a", "n": 1}', late)


def test_deadlines_are_absolute(node):
    """Goal: time passes for deleted documents too, though the log then carries no clock."""
    for name, seconds in (("short", 1), ("long", 1000), ("lock", 1000)):
        ok(node.request("PUT", f"{ITEMS}/{name}?expires_in={seconds}", "{}"))
    written_ms = node.view()["clock_ms"]
    before = revision_before(node, "DELETE", ITEMS + "?drop=true")
    wait_until("the clock has advanced", lambda: node.view()["clock_ms"] > written_ms + 2100)
    held = ok(node.request("PUT", f"{ITEMS}/lock?expires_in=5000", '{"holder":"other"}')).body

    counts = undo(node, "items", "--to", before)
    counts.pop("expired", None)  # on a slow machine, it has expired before the drop
    assert counts == {"restore": 1, "keep_expiring": 1, "written": 1}
    assert (body_of(node, "short"), body_of(node, "lock")) == (None, held)
    assert 900 < seconds_left(node, "items", "long") < 1000
    undo(node, "items", "lock", "--to", before, "--include-expiring")
    assert body_of(node, "lock") == b'{"id":"lock"}' and 900 < seconds_left(node, "items", "lock") < 1000


def test_a_restart_revives_no_expired_document(node):
    """Goal: the cluster clock loses the time since the drop, and the node's notes make up for it."""
    ok(node.request("PUT", f"{ITEMS}/long?expires_in=1000", "{}"))
    before = ok(node.request("PUT", f"{ITEMS}/short?expires_in=2", "{}")).header("coracle-revision")
    ok(node.request("DELETE", ITEMS + "?drop=true"))

    def is_overdue():
        """The node takes notes only while there are writes, and does not count a time in which it stood still."""
        ok(node.put("a", "{}", "other"))
        done = run(node.folder, "history", "other", "--data-dir", node.data_dir, "--output=json", "--limit=9999")
        times = [row.get("unix_ms") for row in json.loads(done.stdout)["changes"][1:]]
        time.sleep(0.1)
        return sum(b - a for a, b in zip(times, times[1:]) if a and b) > 2100

    wait_until("the node has seen the deadline pass", is_overdue)
    node.kill()
    node.start()
    wait_until("the node leads", lambda: node.view()["writes_taken"])
    assert undo(node, "items", "--to", before) == {"restore": 1, "expired": 1, "written": 1}
    assert 900 < seconds_left(node, "items", "long") < 1000


def test_unique_values_that_have_moved(node):
    """Goal: chains and circles come back in whatever order they were written. A value that another document keeps
    stops only its own document."""
    names = [f"d{number:03}" for number in range(300)]
    random.Random(1).shuffle(names)
    ok(node.request("PUT", ITEMS + "/indexes/n?unique=true"))
    before = fill(node, {name: n for n, name in enumerate(names)})
    original = export_lines(node, "items")
    ok(node.request("PATCH", ITEMS + "?n:gte=100&sort=-n&limit=all", '[{"op":"increment","path":"/n","value":1}]'))
    set_numbers(node, {names[n]: (n + 1) % 20 for n in range(20)})
    set_numbers(node, {names[30]: 31, names[31]: 30})
    set_numbers(node, {names[50]: -1, "thief": 50})
    ok(node.request("PATCH", ITEMS + f"?id:lt={sorted(names)[150]}&limit=all", '{"touched":true}'))

    counts = undo(node, "items", "--to", before, status=4)
    assert counts["failures"] == {names[50]: "the document thief has the same value in the unique index n"}
    assert counts["written"] == counts["revert"] - 1
    assert undo(node, "items", "--to", before, "--delete-new")["written"] == 2
    assert export_lines(node, "items") == original


@pytest.mark.long
def test_a_circle_that_no_transaction_holds(node):
    """Goal: the undo ends, and does not lose a document."""
    ok(node.request("PUT", ITEMS + "/indexes/n?unique=true"))
    before = fill(node, {f"d{n}": n for n in range(1002)})
    set_numbers(node, {f"d{n}": n - 1 for n in range(100)})
    set_numbers(node, {f"d{n}": n - 1 for n in range(100, 1002)} | {"d0": 1001})
    assert undo(node, "items", "--to", before, status=4, timeout=240)["not_unique"] == 1002
    ok(node.request("DELETE", ITEMS + "/indexes/n"))
    assert undo(node, "items", "--to", before)["written"] == 1002


@pytest.mark.long
def test_what_stops_an_undo(make_cluster):
    """Goal: each cause has its message and exit status."""
    cluster = make_cluster(1).start()
    node, stranger = cluster.wait_leader(), make_cluster(1).start().wait_leader()
    fill(node, {f"d{n}": "x" * 1000 for n in range(1000)})
    before = revision_before(node, "DELETE", ITEMS + "?drop=true")

    def refusal(status, *arguments, **settings):
        return run(node.folder, *words(node, "--yes", *arguments), status=status, **settings).stderr

    assert "--to is missing" in refusal(2, "items")
    assert "future" in refusal(2, "items", "--to", "2999-01-01 00:00")
    assert "no such collection" in refusal(3, "itmes", "--to", before)
    elsewhere = ["undo", "items", "--to", before, "--yes", "--node", stranger.address, "--data-dir", node.data_dir]
    assert "belongs to cluster" in run(node.folder, *elsewhere, status=1).stderr

    secret = {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}

    def token(*arguments):
        return run(node.folder, "token", *arguments, "--node", node.address, status=0, **secret).stdout.strip()

    reader, writer = (token("add", may, "--may", may, "--collections", "items", "--yes") for may in ("read", "write"))
    token("set", "anyone", "--may", "nothing", "--yes")
    assert "write" in refusal(6, "items", "--to", before, CORACLE_TOKEN=reader)

    def restart(*options):
        node.stop()
        node.options += options
        node.start().wait_ready()

    restart("--max-data-bytes=500000")
    written = undo(node, "items", "--to", before, "--timeout=3", status=1, CORACLE_TOKEN=writer)["written"]
    node.options.pop()
    restart()
    assert undo(node, "items", "--to", before, **secret)["written"] == 1000 - written


@pytest.mark.long
def test_a_node_that_lags_is_not_counted(trio):
    leader, (away, _) = trio.wait_formed()
    before = fill(leader, {"a": 1})
    wait_settled(trio.nodes)
    away.stop()
    set_numbers(leader, {"a": 2})
    command = ["undo", "items", "--to", before, "--yes", "--node", leader.address, "--data-dir", away.data_dir]
    assert "let it catch up" in run(away.folder, *command, "--timeout=1", status=5).stderr
    away.start()
    assert "Written: 1 of 1." in run(away.folder, *command, status=0).stdout


# ---- The whole story


def backup_line(collection, number):
    """Every tenth document expires, and every seventh has line breaks."""
    document = make_document(number, width=7)
    expiry = b'"expires_in":%d,' % DAY_S if number % 10 == 0 else b""
    value = b'"document":' + document
    if number % 7 == 0:
        value = b'"text":' + json.dumps(document.decode().replace(",", ",\n  ")).encode()
    return b'{"collection":"%s",%s%s}\n' % (collection, expiry, value)


def saved_documents(node):
    """The part of a backup that has the two collections, without its checksums and the seconds that are left."""
    text = curl("-H", f"Accept: {NDJSON}", node.url + "/v1/collections")
    text = text.partition(b"\n")[2].partition(b'{"collection":"witness"')[0]
    text = re.sub(rb'(?m)^{"part":.*\n', b"", text)
    assert text.count(b"\n") == DOCUMENTS + DOCUMENTS // 10
    return re.sub(rb'"expires_in":\d+', b'"expires_in":1', text)


def write_until_snapshots(leader, node, count):
    def newest():
        return max(path.name for path in node.data_dir.glob("snapshot/[0-9]*"))

    seen, filler = {newest()}, json.dumps({"x": "x" * min(20 * DOCUMENTS, 1_000_000)})
    while len(seen) <= count:
        ok(leader.put("one", filler, "zfiller"))
        seen.add(newest())


@pytest.mark.long
@pytest.mark.limit_s(900)
def test_a_drop_and_a_wrong_patch_are_undone(make_cluster, tmp_path, measured):
    """Goal: after ten snapshots and a restart, all documents come back byte for byte and with their deadlines. Other
    writes continue meanwhile. The first undo is interrupted, and the leader dies during the second."""
    cluster = make_cluster(3, [f"--compact-bytes={max(4096, 16 * DOCUMENTS)}"]).start()
    leader, (host, _) = cluster.wait_formed()
    sizes = {b"dropped": DOCUMENTS, b"patched": DOCUMENTS // 10, b"witness": 1}
    with open(tmp_path / "backup", "wb") as file:
        file.write(b'{"coracle_backup":3}\n')
        for collection, size in sizes.items():
            file.writelines(backup_line(collection, number) for number in range(size))
        file.write(b'{"end":true,"documents":%d}\n' % sum(sizes.values()))
    began = time.monotonic()
    curl("-L", "-X", "POST", "-T", tmp_path / "backup", "-H", f"Content-Type: {NDJSON}", leader.url + "/v1/collections")
    slack_s = time.monotonic() - began + 2  # the witness was written last
    original = saved_documents(leader)

    before_drop = revision_before(leader, "DELETE", collection_path("dropped") + "?drop=true")
    everything = collection_path("patched", "id:exists=true&limit=all")
    before_patch = revision_before(leader, "PATCH", everything, '{"number":0}')
    write_until_snapshots(leader, host, 10)
    for node in cluster.nodes:
        node.stop()
    leader, (host, _) = cluster.start().wait_formed()

    def count():
        return int(ok(host.get(collection_path("dropped", "limit=1&consistency=stale"))).header("x-total-count"))

    with Writer(cluster.nodes) as writer:
        terminal = ask_at_terminal(host, "dropped", "--to", before_drop)
        leader.pause()  # so the undo cannot end before the signal
        os.write(terminal.fd, b"y\n")
        wait_until("the undo writes", lambda: len(os.listdir(f"/proc/{terminal.pid}/task")) > 1)
        os.kill(terminal.pid, signal.SIGINT)
        leader.resume()
        assert terminal.end(b"")[0] == 1 and f"coracle undo --to {before_drop}" in terminal.text, terminal.text
        written = int(re.search(r"Written: (\d+) of", terminal.text)[1])

        leader, (host, _) = cluster.wait_formed()
        began = time.monotonic()
        command = begin(host.folder, *words(host, "dropped", "--to", before_drop, "--yes", "--output=json"))
        wait_until("half is written", lambda: command.poll() is not None or count() > DOCUMENTS // 2, 300)
        leader.kill()
        output, error = command.communicate()
        assert command.returncode == 0, (output, error)
        took_s = time.monotonic() - began
        assert json.loads(output)["result"]["written"] == DOCUMENTS - written
        leader.start()
        counts = undo(host, "patched", "--to", before_patch, "--include-expiring", timeout=300)
        assert counts == {"revert": DOCUMENTS // 10, "written": DOCUMENTS // 10}
        undo_s = time.monotonic() - began
        writer.wait_more()

    leader, _ = cluster.wait_formed()
    is_same = saved_documents(leader) == original  # pytest would take hours to show a difference
    assert is_same
    for collection in ("dropped", "patched"):
        most_s = seconds_left(leader, "witness", "0000000")
        left_s = seconds_left(leader, collection, "0000010")
        assert seconds_left(leader, "witness", "0000000") - slack_s - undo_s <= left_s <= most_s + undo_s + 2
    with leader.connect() as connection:
        answers = {i: connection.request("GET", document_path("written", i)) for i in writer.acknowledged}
    writer.check_kept({("written", i): (answer.body, answer.header("etag")) for i, answer in answers.items()})
    measured(f"undo: {DOCUMENTS} documents in {took_s:.1f} s, with a change of leader; {len(answers)} other writes")
