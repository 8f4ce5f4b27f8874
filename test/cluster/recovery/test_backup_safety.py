"""A damaged backup stores nothing, rotation keeps the good backups, and every node knows the age of the last one."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from client import wait_until
from process import BINARY, clean_environment, run

ALL = "/v1/collections"
NDJSON = {"Accept": "application/x-ndjson"}
CHANGED = "was changed or damaged"
REFUSED = f"{CHANGED}|is not a backup|is truncated|text before the backup|text after the end"


def command_at(folder, node):
    return lambda *words, **more: run(folder, *words, "--node", node.address, **more)


@pytest.fixture
def saved(make_cluster, tmp_path):
    """(a node without documents, the command for it, a backup with every kind of line)"""
    node = make_cluster(1).start().wait_leader()
    coracle = command_at(tmp_path, node)
    assert node.request("PUT", f"{ALL}/items/a?expires_in=900", '{"n":1}').status == 201
    assert node.request("PUT", f"{ALL}/items/b", '{\n"n":2}').status == 201
    assert node.request("PUT", f"{ALL}/items/indexes/n").status == 201
    assert node.request("POST", "/v1/tokens", '{"name":"shop","may":"read"}').status == 201
    coracle("backup", "--tokens", tmp_path / "all", status=0)
    assert node.request("DELETE", f"{ALL}/items?drop=true").status == 204
    return node, coracle, (tmp_path / "all").read_bytes()


def check_refused(saved, folder, files):
    node, coracle, _ = saved
    revision = node.view()["commit"]
    for data in files:
        (folder / "changed").write_bytes(data)
        done = coracle("restore", "--existing=replace", folder / "changed")
        assert done.returncode == 1 and re.search(REFUSED, done.stderr), (data, done)
    assert node.view()["commit"] == revision and node.get(ALL).json() == []


def with_changed_byte(whole, positions):
    return [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:] for at in positions]


def test_a_changed_backup_is_refused_and_nothing_is_written(saved, tmp_path):
    """Goal: that holds for a changed letter, a lost, doubled or swapped line, and a checksum that was removed."""
    whole = saved[2]
    lines = whole.splitlines(keepends=True)
    files = with_changed_byte(whole, range(2, len(whole), 97))
    for i in range(len(lines)):
        files += [b"".join(lines[:i] + lines[i + 1:]), b"".join(lines[:i + 1] + lines[i:])]
    files += [b"".join([*lines[:i], lines[i + 1], lines[i], *lines[i + 2:]]) for i in range(len(lines) - 1)]
    files += [re.sub(rb',"checksum":"%s"' % value, b"", whole) for value in (rb"[0-9a-f]{16}", rb"xxh64")]
    check_refused(saved, tmp_path, files)


@pytest.mark.long
def test_every_changed_letter_is_refused(saved, tmp_path):
    check_refused(saved, tmp_path, with_changed_byte(saved[2], range(len(saved[2]))))


def test_checking_and_editing(saved, tmp_path):
    """Goal: --check needs no cluster; an edited backup needs --edited; a pipe is checked as a file is."""
    node, coracle, whole = saved
    first = json.loads(whole.splitlines()[0])
    assert run(tmp_path, "restore", "--check", tmp_path / "all", status=0).stdout == (
        f"The backup has 2 documents as of revision {first['revision']} at {first['time']}, and the tokens. "
        "Its checksum is right.\n"
    )
    (tmp_path / "old").write_bytes(re.sub(rb',"(time|checksum)":"[^"]*"', b"", whole))
    assert json.loads(run(tmp_path, "restore", "--check", "--output=json", tmp_path / "old", status=0).stdout) == {
        "documents": 2, "revision": first["revision"], "time": None, "tokens": True, "partial": False,
        "checksum_verified": False,
    }  # fmt: skip

    edited = tmp_path / "edited"
    edited.write_bytes(b"".join(line for line in whole.splitlines(keepends=True) if b'"text"' not in line))
    assert "--edited" in run(tmp_path, "restore", "--check", edited, status=1).stderr
    with open(edited) as file:
        assert CHANGED in coracle("restore", "-", stdin=file, status=1).stderr
    assert node.get(ALL).json() == []
    with subprocess.Popen(["cat", edited], stdout=subprocess.PIPE) as cat:
        piped = coracle("restore", "-", stdin=cat.stdout, status=1)
    assert CHANGED in piped.stderr and node.get(ALL).json() == []
    assert coracle("restore", "--existing=replace", "--edited", edited, status=0).stdout.startswith("1 document is")


def size_of(descriptor):
    try:
        return descriptor.stat().st_size
    except FileNotFoundError:  # the process has closed it
        return 0


def test_a_pipe_is_copied_to_a_private_file_without_a_name(saved, tmp_path):
    node, coracle, whole = saved
    (folder := tmp_path / "temporary").mkdir()
    with subprocess.Popen([BINARY, "restore", "--node", node.address, "-"], stdin=subprocess.PIPE,
                          env=clean_environment(tmp_path) | {"TMPDIR": str(folder)}) as restoring:
        restoring.stdin.write(whole)
        restoring.stdin.flush()
        descriptors = Path(f"/proc/{restoring.pid}/fd")
        (copy,) = wait_until("it is copied", lambda: [fd for fd in descriptors.iterdir() if size_of(fd) == len(whole)])
        assert os.readlink(copy).startswith(str(folder)) and copy.stat().st_mode & 0o777 == 0o600
        assert not list(folder.iterdir()) and node.get(ALL).json() == []
    assert restoring.returncode == 0 and not list(folder.iterdir())
    failed = coracle("restore", "-", input=whole.decode(), status=1, TMPDIR=str(tmp_path / "missing"))
    assert "Set TMPDIR" in failed.stderr


def test_the_command_advises_its_own_options(saved, tmp_path):
    _, coracle, _ = saved
    advice = coracle("restore", "--tokens", tmp_path / "all", status=1).stderr
    assert "leave out --tokens" in advice and "use --existing replace" in advice
    assert "coracle import" in coracle("restore", "-", input='{"id":"a"}\n', status=1).stderr


def test_rejected_lines_are_listed(make_cluster, tmp_path):
    """Goal: the command says what it has restored and what not, fails, and prints no control character of an id."""
    node = make_cluster(1).start().wait_leader()
    coracle = command_at(tmp_path, node)
    assert node.request("PUT", f"{ALL}/items/indexes/n?unique=true").status == 201
    assert node.put("holder", '{"n":1}').status == 201
    documents = [{"id": f"\u00fc\u009b{i}", "n": 1} for i in range(22)] + [{"id": "fine"}]
    lines = [{"collection": "items", "document": document} for document in documents]
    lines += [{"collection": "items", "expires_in": 60, "document": {"id": "link"}}]
    lines = [{"coracle_backup": 3, "time": "2001-01-01T00:00:00.000Z"}, *lines, {"end": True, "documents": 24}]
    (tmp_path / "all").write_text("".join(json.dumps(line) + "\n" for line in lines))
    done = coracle("restore", "--existing=replace", tmp_path / "all", status=1, encoding="utf-8")
    assert done.stdout == "1 document is restored. 1 more have expired since the backup, and are left out.\n"
    assert len(re.findall('line \\d+, items/\u00fc \\d+: The document "holder"', done.stderr)) == 20
    assert "and 2 more" in done.stderr
    answer = json.loads(coracle("restore", "--existing=replace", "--output=json", tmp_path / "all", status=1).stdout)
    assert {rejection["id"] for rejection in answer["rejections"]} == {d["id"] for d in documents[:-1]}


def test_schemas_are_restored(make_cluster, tmp_path):
    """Goal: that holds for a schema that is larger than any document may be, and for a document that violates it."""
    old, new = (make_cluster(1, more).start().wait_leader() for more in ([], ["--max-document-bytes=1024"]))
    schema = json.dumps({"required": ["n"], "title": "x" * 60000}, indent=1)
    assert old.put("a", "{}").status == 201
    assert old.request("PUT", f"{ALL}/items/schema/current?existing=keep", schema).status == 201
    command_at(tmp_path, old)("backup", tmp_path / "all", status=0)
    coracle = command_at(tmp_path, new)
    assert coracle("restore", tmp_path / "all", status=0).stdout == "1 document is restored.\nSchemas added: items\n"
    assert new.get(f"{ALL}/items/schema/current").body.decode() == schema
    assert "line 3, items/a: " in coracle("restore", "--existing=replace", tmp_path / "all", status=1).stderr


def test_rotation(make_cluster, tmp_path):
    """Goal: only good backups count and replace older ones. Files from a clock that was ahead do not count."""
    node = make_cluster(1).start().wait_leader()
    coracle = command_at(tmp_path, node)
    whole, dated = '{"coracle_backup":1,"documents":1}\n', "coracle-{}0101T030000Z.ndjson".format
    outdated = {dated(2001): whole, dated(2002) + ".tmp-aB3xYz": whole, dated(2003): ""}
    others = {
        dated(2000) + ".sha256": whole,
        "notes": whole,
        dated(2004): whole,
        dated(2005): whole.replace("1}", "0}"),
        dated(2006): whole.replace("}", ',"partial":true}'),
        dated(2007) + ".tmp-aB3xYz": whole,
        dated(9001): whole,
    }
    everything = {*outdated, *others}

    def rotate(status=0, **variables):
        """Returns the old files that are left, and the number of new ones."""
        folder = tmp_path / f"backups-{len(os.listdir(tmp_path))}"
        folder.mkdir()
        for name, text in (outdated | others).items():
            (folder / name).write_text(text)
        coracle("backup", "--keep", "2", folder, status=status, **variables)
        left = set(os.listdir(folder))
        return left & everything, len(left - everything)

    assert rotate() == (everything, 1), "the cluster is empty"
    assert node.put("a", "{}").status == 201
    token = node.request("POST", "/v1/tokens", '{"name":"t","may":"read","collections":["items"]}').json()["token"]
    assert rotate(CORACLE_TOKEN=token) == (everything, 1), "the backup is partial"
    assert rotate() == (set(others), 1)
    assert "is not a directory" in coracle("backup", "--keep", "2", tmp_path / "missing", status=1).stderr
    node.kill()
    assert rotate(status=1) == (everything, 0)


def last_backup(node):
    return (node.view()["last_backup"] or {}).get("time")


def test_every_node_knows_the_last_backup(make_cluster, tmp_path):
    """Goal: the time reaches all nodes, outlives the node that served the backup and restarts, and is not that of a
    backup which could not be stored. A damaged or unwritable file does not stop a node."""
    cluster = make_cluster(3).start()
    leader, (asked, other) = cluster.wait_formed()
    coracle = command_at(tmp_path, asked)
    with open("/dev/full", "w") as full:
        coracle("backup", stdout=full, status=1)
    status = coracle("status", status=0).stdout
    assert status.startswith("healthy") and "\nLast backup: none known\n" in status

    coracle("backup", tmp_path / "all", status=0)
    time = last_backup(asked)
    assert time is not None
    for node in cluster.nodes:
        wait_until("the node saves the time", (node.data_dir / "last-backup").exists)
    assert re.search(rf"\nLast backup: [\d.]+s ago, at {time}\n", coracle("status").stdout)
    assert json.loads(coracle("status", "--output=json").stdout)["last_backup"]["time"] == time

    assert other.stop() == 0
    cluster.kill_all()
    (leader.data_dir / "last-backup").write_text("x" * 100)
    (asked.data_dir / "last-backup").unlink()
    (asked.data_dir / "last-backup").mkdir()
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        wait_until("the node knows the time again", lambda n=node: last_backup(n) == time)
    wait_until("the node warns", lambda: asked.logged("last-backup: "))
    cluster.wait_formed()
