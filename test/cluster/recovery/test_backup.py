"""Backup and restore of whole clusters, by HTTP and by the commands: as of one revision whatever is written meanwhile,
the same documents afterwards, and never a part that passes for the whole."""

import hashlib
import json
import signal
import subprocess

import pytest
from background import Background
from client import DEADLINE_S, document_path, observe, wait_until
from documents import documents
from lines import NDJSON, check_created, chunk, curl, export_lines, import_lines, make_lines
from process import BINARY, begin, clean_environment, run

ALL = "/v1/collections"
ACCOUNTS = 40
AMOUNT = 1000


def collections_of(node):
    return {c["name"]: c["count"] for c in node.get(ALL).json()}


def hash_of(node):
    """Of all documents of all collections, as they are read one by one."""
    digest = hashlib.sha256()
    for (collection, document_id), (body, _) in sorted(documents(node).items()):
        digest.update(f"{collection} {document_id} {len(body)} ".encode() + body)
    return digest.hexdigest()


def drop(node, collection):
    assert curl("-X", "DELETE", f"{node.url}{ALL}/{collection}?drop=true") == b""


def post_backup(node, data, query=""):
    """(status, answer) of a POST of it, in chunks."""
    done = subprocess.run(
        ["curl", "-sS", "-X", "POST", "-T", "-", "-H", f"Content-Type: {NDJSON}", "-w", "\n%{http_code}",
         "--max-time", str(DEADLINE_S), node.url + ALL + query],
        input=data, capture_output=True, check=False,
    )  # fmt: skip
    assert done.returncode == 0, done
    body, _, status = done.stdout.rpartition(b"\n")
    return int(status), json.loads(body)


ODD = {
    "plain": b'{"id":"plain","n":1.10}',
    "17": b'{"id": 17 , "big":12345678901234567890.10e+400}',
    "lines": b'{\n  "id": "lines",\r\n\t"text": "a \\"word\\" \\\\ \\u00e9"\n}',
    "\u00fc/%?": '{"id":"\u00fc/%?","x":[ ]}'.encode(),
}


def test_there_and_back_under_load(make_cluster, tmp_path):
    """Goal: a backup taken while a transaction moves amounts between documents all the time has the right sum, by a
    follower too; restored into a new cluster through a follower it is the same documents, byte for byte."""
    old = make_cluster(3).start()
    leader, followers = old.wait_formed()
    for document_id, text in ODD.items():
        assert leader.put(document_id, text, collection="odd").status == 201
    check_created(import_lines(leader, "many", make_lines(10_000)), 10_000)
    for number in range(ACCOUNTS):
        assert leader.put(f"a{number:02d}", '{"amount":%d}' % AMOUNT, collection="accounts").status == 201
    amounts, moved = [AMOUNT] * ACCOUNTS, []

    def move():
        source, target = len(moved) % ACCOUNTS, len(moved) * 7 % ACCOUNTS
        if source == target:
            target = (target + 1) % ACCOUNTS
        amounts[source] -= 7
        amounts[target] += 7
        operations = [
            {"method": "put", "path": f"accounts/a{n:02d}", "body": {"amount": amounts[n]}} for n in (source, target)
        ]
        assert connection.request("POST", "/v1/transactions", json.dumps({"operations": operations})).status == 200
        moved.append(source)

    with leader.connect() as connection, Background([move]) as writer:
        for number, node in enumerate([leader, *followers]):
            writer.wait_for(20, lambda: len(moved))
            run(tmp_path, "backup", "--node", node.address, tmp_path / f"all{number}", status=0)
    sums = []
    for number in range(3):
        first, *lines, last = (tmp_path / f"all{number}").read_bytes().splitlines()
        found = [json.loads(line) for line in lines if not line.startswith(b'{"part":')]
        sums.append(sum(d["document"]["amount"] for d in found if d["collection"] == "accounts"))
        assert json.loads(first)["documents"] == json.loads(last)["documents"] == len(found)
    assert sums == [ACCOUNTS * AMOUNT] * 3
    assert (tmp_path / "all0").stat().st_mode & 0o777 == 0o600
    assert sorted(p.name for p in tmp_path.iterdir() if p.name.startswith("all")) == ["all0", "all1", "all2"]

    done = run(tmp_path, "backup", "--node", leader.address, "--output", "json", tmp_path / "last")
    assert json.loads(done.stdout)["documents"] == 10_000 + ACCOUNTS + len(ODD)
    new = make_cluster(3).start()
    _, followers = new.wait_formed()
    done = run(tmp_path, "restore", "--node", followers[0].address, tmp_path / "last")
    assert (done.returncode, done.stdout) == (0, "10,044 documents are restored.\n"), done
    for document_id, text in ODD.items():
        assert followers[1].get(document_path("odd", document_id)).body == text
    assert export_lines(followers[0], "many") == make_lines(10_000)
    assert hash_of(followers[0]) == hash_of(leader)
    # Once more the way curl does it, in chunks, at a follower.
    data = (tmp_path / "last").read_bytes()
    assert post_backup(followers[0], data)[1]["code"] == "not_empty"
    # The refused upload may have ended the follower's stream to the leader: 503 until there is a new one.
    restored = wait_until(
        "it is restored", lambda: (a := post_backup(followers[0], data, "?existing=replace"))[0] != 503 and a
    )
    assert restored == (200, {"documents": 10_044, "created": 0, "replaced": 10_044})
    wait_until("it is logged", lambda: any(node.logged("by a restore") for node in new.nodes))
    check_tokens(old.nodes, new.nodes)


def check_tokens(old, new):
    """The first nodes are closed, and saved with their tokens. What is restored at a follower, which knows no tokens
    yet, closes the others in the same way."""

    def tokens(node, method="GET", path="", body=None, headers=None):
        answer = node.request(method, "/v1/tokens" + path, json.dumps(body) if body else None, headers)
        assert answer.status in (200, 201), answer
        return answer.json()

    leader = next(node for node in old if node.about()["role"] == "leader")
    follower = next(node for node in new if node.about()["role"] == "follower")
    admin = {"Authorization": "Bearer " + tokens(leader, "POST", body={"name": "admin", "may": "manage"})["token"]}
    tokens(leader, "PUT", "/anyone", {"may": "nothing"})
    saved = leader.request("GET", ALL + "?tokens=true", headers=admin | {"Accept": NDJSON})
    assert saved.status == 200 and saved.body.count(b'{"token":') == 2
    # 503 tells a client to try again; on a busy machine a follower or the leader may say so.
    query = "?existing=replace&tokens=true"
    status, answer = wait_until(
        "it is restored", lambda: (a := post_backup(follower, saved.body, query))[0] != 503 and a
    )
    assert (status, answer.get("tokens")) == (200, 1), answer
    wait_until("it is logged", lambda: any(n.logged("somebody without a token restores 1 token") for n in new))
    for node in new:
        wait_until("it is closed", lambda n=node: n.get(ALL).status == 401)
        assert node.get(ALL, headers=admin).status == 200
        assert [(t["name"], t["may"]) for t in tokens(node, headers=admin)["tokens"]] == [
            ("anyone", "nothing"), ("admin", "manage"),
        ]  # fmt: skip


def make_backup(count, filling=100):
    lines = [b'{"collection":"many","document":%s}\n' % line for line in make_lines(count, filling).splitlines()]
    first = b'{"coracle_backup":1,"revision":1,"documents":%d}\n' % count
    return [first, *lines, b'{"end":true,"documents":%d}\n' % count]


@pytest.mark.elections
def test_the_leader_is_lost_in_the_middle(make_cluster, tmp_path):
    """Goal: whoever restores by HTTP is told what to do; the command goes on by itself where it may overwrite."""
    trio = make_cluster(3).start()
    leader, followers = trio.wait_formed()
    lines = make_backup(1000)
    with leader.connect() as connection:
        connection.send(
            f"POST {ALL} HTTP/1.1\r\nHost: localhost\r\nContent-Type: {NDJSON}\r\n"
            "Transfer-Encoding: chunked\r\n\r\n".encode()
        )
        connection.send(chunk(b"".join(lines[:500])))
        wait_until("some are stored", lambda: collections_of(leader).get("many") == 499)
        for follower in followers:
            follower.pause()
        connection.send(chunk(b"".join(lines[500:])))
        answer = connection.answer()
        observe("POST", ALL, answer.status)
        assert (answer.status, answer.code) == (504, "outcome_unknown"), answer
        assert answer.json()["stored"] == 499 and "existing=replace" in answer.json()["detail"]
    for follower in followers:
        follower.resume()
    leader, followers = trio.wait_formed()
    (tmp_path / "all").write_bytes(b"".join(make_backup(60_000)))
    command = begin(tmp_path, "restore", "--node", followers[0].address, "--existing=replace", tmp_path / "all")
    wait_until("many are stored", lambda: collections_of(leader).get("many", 0) > 5000)
    leader.kill()
    output, error = command.communicate(timeout=DEADLINE_S)
    assert command.returncode == 0, error
    assert output.startswith("60,000 documents are restored") and "Sending the backup again." in error, error
    assert export_lines(followers[0], "many") == make_lines(60_000)


def test_through_gzip(make_cluster, tmp_path):
    """Goal: backup to standard output and restore from standard input, with a user's pipe between."""
    node = make_cluster(1).start().wait_leader()
    check_created(import_lines(node, "many", make_lines(5000)), 5000)
    environment = clean_environment(tmp_path) | {"BIN": BINARY, "NODE": node.address}

    def shell(command):
        done = subprocess.run(
            ["bash", "-o", "pipefail", "-c", command], cwd=tmp_path, env=environment, capture_output=True,
            timeout=DEADLINE_S, check=False,
        )  # fmt: skip
        assert (done.returncode, done.stderr) == (0, b""), done
        return done.stdout

    shell('"$BIN" backup --node "$NODE" | gzip > all.gz')
    drop(node, "many")
    assert shell('gunzip -c all.gz | "$BIN" restore --node "$NODE" -') == b"5,000 documents are restored.\n"
    assert export_lines(node, "many") == make_lines(5000)
    compressed = run(tmp_path, "restore", "--node", node.address, tmp_path / "all.gz")
    assert compressed.returncode == 1 and "gunzip" in compressed.stderr


def test_what_is_no_whole_backup(make_cluster, tmp_path):
    """Goal: a file that was cut off, or is something else, is refused by its kind, before anything is stored; by HTTP,
    where nobody can look ahead, the answer says how much was."""
    node = make_cluster(1).start().wait_leader()
    check_created(import_lines(node, "many", make_lines(1000)), 1000)
    whole = curl("-H", f"Accept: {NDJSON}", node.url + ALL)
    lines = whole.splitlines(keepends=True)
    drop(node, "many")
    cases = {
        "cut": (b"".join(lines[:-1]), "truncated"),
        "cut in a line": (whole[:-200], "truncated"),
        "export": (make_lines(10), "not a backup"),
        "array": (b'[{"id":1}]\n', "not a backup"),
        "empty": (b"", "empty"),
        "utf-16": (whole.decode().encode("utf-16"), "UTF-16"),
        "newer": (b"".join(make_backup(1)).replace(b'"coracle_backup":1', b'"coracle_backup":12'), "newer version"),
    }
    for name, (data, wanted) in cases.items():
        (tmp_path / "file").write_bytes(data)
        done = run(tmp_path, "restore", "--node", node.address, tmp_path / "file")
        assert done.returncode == 1 and wanted in done.stderr, (name, done)
        assert collections_of(node) == {}, name
    status, answer = post_backup(node, cases["cut"][0])
    tested_n = whole[:whole.rindex(b'{"part":')].count(b'"document":')
    assert (status, answer["code"], answer["stored"]) == (400, "incomplete_backup", tested_n)
    assert f"{tested_n} documents are stored" in answer["detail"] and 0 < tested_n < 1000
    # As Windows saves it: a mark in front, and other line ends.
    (tmp_path / "file").write_bytes(b"\xef\xbb\xbf" + whole.replace(b"\n", b"\r\n"))
    refused = run(tmp_path, "restore", "--node", node.address, tmp_path / "file")
    assert refused.returncode == 1 and "use --existing replace" in refused.stderr
    assert run(tmp_path, "restore", "--node", node.address, "--existing", "replace", tmp_path / "file").returncode == 0
    assert export_lines(node, "many") == make_lines(1000)

    drop(node, "many")
    (tmp_path / "FILE").write_bytes(cases["cut in a line"][0])
    rescue = run(tmp_path, "restore", "--check", tmp_path / "FILE", status=1).stderr.partition("run: ")[2]
    environment = clean_environment(tmp_path) | {"CORACLE_NODE": node.address}
    subprocess.run(rescue.replace("coracle", BINARY), shell=True, cwd=tmp_path, env=environment, check=True)
    assert collections_of(node) == {"many": whole[:-200].count(b"}}\n")}


def test_a_backup_that_does_not_get_through(make_cluster, tmp_path):
    """Goal: no file has the name of a backup that is not whole, whatever ends it: the node, a signal, or a disk that is
    full; one that exists is only overwritten when that is said."""
    node = make_cluster(1).start().wait_leader()
    check_created(import_lines(node, "many", make_lines(20_000, filling=1000)), 20_000)
    place = tmp_path / "place"
    place.mkdir()

    command = begin(tmp_path, "backup", "--node", node.address, place / "all")
    wait_until("it writes", lambda: any(p.stat().st_size > 0 for p in place.iterdir()))
    command.send_signal(signal.SIGTERM)
    command.communicate(timeout=DEADLINE_S)
    if command.returncode != 0:  # it may have been done by then
        assert command.returncode == -signal.SIGTERM and not list(place.iterdir())
    with open("/dev/full", "w") as full:
        assert "No space left" in run(tmp_path, "backup", "--node", node.address, stdout=full, status=1).stderr

    (place / "all").write_text("something else")
    exists = run(tmp_path, "backup", "--node", node.address, place / "all")
    assert exists.returncode == 1 and "--overwrite" in exists.stderr
    assert (place / "all").read_text() == "something else"
    assert run(tmp_path, "backup", "--node", node.address, "--overwrite", place / "all").returncode == 0
    assert [p.name for p in place.iterdir()] == ["all"]
    node.pause()
    (place / "all").unlink()
    command = begin(tmp_path, "backup", "--node", node.address, place / "all")
    wait_until("it has begun", lambda: list(place.iterdir()))
    node.kill()
    _, error = command.communicate(timeout=DEADLINE_S)
    assert command.returncode == 1 and error and not list(place.iterdir())
