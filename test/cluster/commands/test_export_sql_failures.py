"""Goal: an export to SQL that cannot finish says why, leaves no file, and harms none."""

import os
import signal
import stat
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from subprocess import DEVNULL, CompletedProcess
from typing import Any

import mounts
import pytest
from background import Background
from client import LOOPBACK
from cluster import Cluster
from exports import Sqlite
from process import begin, free_port, is_sanitized, run
from related import Database, command
from terminal import Terminal

FORMATS = ["sqlite", "postgresql"]


def backup_with(count: int, text: str = "x", version: int = 1) -> str:
    lines = "".join(f'{{"collection":"boats","document":{{"id":"b{n}","name":"{text}"}}}}\n' for n in range(count))
    return f'{{"coracle_backup":{version},"documents":{count}}}\n{lines}{{"end":true,"documents":{count}}}\n'


def fail(folder: Path, *options: object, status: int = 1, **more: Any) -> str:
    """Runs an export in the folder, which it must leave as it is. Returns the error."""
    before = {file: file.read_bytes() for file in folder.iterdir()}
    done = run(folder, "export", *options, status=status, cwd=folder, **more)
    assert {file: file.read_bytes() for file in folder.iterdir()} == before and not done.stdout
    return done.stderr


def from_input(folder: Path, backup: str, *options: object) -> CompletedProcess[str]:
    return run(folder, "export", "--from", "-", *options, input=backup, cwd=folder, status=0)


@pytest.mark.parametrize("format_", FORMATS)
def test_a_bad_backup(tmp_path: Path, format_: str) -> None:
    good = backup_with(3)
    released = (Path(__file__).parents[1] / "upgrade/old_data/relations.backup").read_text("utf-8")
    for backup, error in [
        (good[:good.index('{"end"')], "is truncated"), (good[:100], "is truncated"), ("", "is empty"),
        (released.replace('"revision":200', '"revision":201'), "was changed or damaged"),
        (good + good, "more text after"), ('{"id":"a"}\n', "does not begin with a backup's header"),
        (backup_with(3, version=99), "newer format 99"), (backup_with(3, '"'), "line 2 of the backup"),
        (good.replace('"id":"b1"', '"id":[]'), "line 3 of the backup from standard input has a document without"),
    ]:
        assert error in fail(tmp_path, "--format", format_, "--file", "out", "--from", "-", input=backup)
    assert "is truncated" in fail(tmp_path, "--format=postgresql", "--from", "-", input=good[:100])
    assert "cannot be opened" in fail(tmp_path, "--format", format_, "--file", "out", "--from", "missing")


def test_text_that_postgresql_cannot_hold(tmp_path: Path) -> None:
    error = fail(tmp_path, "--format=postgresql", "--from", "-", input=backup_with(2, r"a\u0000"))
    assert 'U+0000, which the document "b0" of boats has in its field "name"' in error
    assert r"a\\u0000" in from_input(tmp_path, backup_with(1, r"a\\u0000"), "--format=postgresql").stdout


def test_an_existing_file(tmp_path: Path) -> None:
    (tmp_path / "backup").write_text(backup_with(2))
    file, options = tmp_path / "file:shop?.db", ["--from", "backup", "--file", "file:shop?.db"]
    file.write_text("old")
    assert "already exists; choose another name, or pass --overwrite" in fail(tmp_path, *options)
    options.append("--overwrite")
    assert "no collection baots" in fail(tmp_path, *options, "--tables=baots", status=3)
    assert "no documents" in fail(tmp_path, *options[2:], "--from", "-", input=backup_with(0), status=3)
    assert "the backup itself" in fail(tmp_path, "--format=sqlite", "--from=backup", "--file=./backup", "--overwrite")
    Path(f"{file}-wal").write_text("old")
    assert "would damage the new database" in fail(tmp_path, *options)
    Path(f"{file}-wal").unlink()

    run(tmp_path, "export", *options, "--tables=boats,new", "--allow-empty", cwd=tmp_path, status=0)
    assert Sqlite(file, {}).sql("SELECT count(*), (SELECT count(*) FROM new) FROM boats") == [(2, 0)]
    assert stat.S_IMODE(file.stat().st_mode) == 0o600 and len(list(tmp_path.iterdir())) == 2
    from_input(tmp_path, backup_with(0), "--file=empty.sqlite")
    assert (tmp_path / "empty.sqlite").read_bytes().startswith(b"SQLite format 3")


def test_wrong_options(tmp_path: Path) -> None:
    for options, error in [
        ("", "COLLECTION is missing"), ("--file shop.sql", "--format postgresql"), ("--format sqlite", "needs a file"),
        ("boats --from b --file a.csv", "needs --format"), ("boats n:eq=1 --format postgresql", "whole collections"),
        ("--file a.db --limit 1", "whole collections"), ("--file a.db --tables a,", "not a list of collections"),
        ("boats --format postgresql --tables a", "list of --tables"), ("~tokens --format postgresql", "not a list"),
    ]:
        assert error in fail(tmp_path, *options.split(), status=2)


def test_a_file_has_the_format_of_its_name(shared_trio: Cluster, tmp_path: Path) -> None:
    node = shared_trio.wait_leader()
    Database(node).put("boats/1", {})
    for name in ("boats.db", "boats.sqlite"):
        command(node, "export", "boats", "--file", tmp_path / name)
        assert Sqlite(tmp_path / name, {}).sql("SELECT * FROM boats") == [("1",)]
    for name in ("boats.sql", "boats.parquet"):
        assert "--format" in fail(tmp_path, "boats", "--file", name, "--node", node.address, status=2)
        assert not (tmp_path / name).exists()
    assert command(node, "export", "boats", "--file", tmp_path / "quiet.db", "--format=ndjson").stderr == ""


@pytest.mark.parametrize("format_", FORMATS)
def test_a_full_disk(tmp_path: Path, format_: str) -> None:
    if reason := mounts.why_not():
        pytest.skip(reason)
    with mounts.Tmpfs(tmp_path / "disk", 1) as disk:
        options = "--format", format_, "--file", "out", "--from", "-"
        assert "temporary copy of the documents in .: No space left" in fail(
            disk.point, *options, input=backup_with(1500, "x" * 1000))
        error = fail(disk.point, *options, input=backup_with(700, "x" * 1000))
        assert ("disk is full. Free some space" if format_ == "sqlite" else "script: No space left") in error


def test_a_limit_on_the_size_of_files(tmp_path: Path) -> None:
    error = fail(tmp_path, "--file=a.db", "--from", "-", input=backup_with(1), wrapper=["prlimit", "--fsize=5000"])
    assert "SQLite cannot write the file: " in error


@pytest.mark.long
def test_more_keys_than_memory_takes(tmp_path: Path) -> None:
    """Goal: a table that needs several passes has each orphan and duplicate found, in bounded memory."""
    rows_n = 1_600_000
    with open(tmp_path / "backup", "w") as backup:
        print('{"coracle_backup":10}\n{"collection":"t","unique":true,"index":"n"}', file=backup)
        print('{"collection":"t","references":{"n":{"to":"t","on_delete":"refuse"}}}', file=backup)
        for n in range(rows_n):
            print(f'{{"collection":"t","document":{{"id":{n},"n":{max(n + 99, 100)}}}}}', file=backup)
        print(f'{{"end":true,"documents":{rows_n}}}', file=backup)
    done = run(tmp_path, "export", "--format=postgresql", "--from", tmp_path / "backup", stdout=DEVNULL, status=0,
               wrapper=[] if is_sanitized() else ["prlimit", f"--data={100 << 20}"], timeout=None, TMPDIR=str(tmp_path))
    assert "99 orphans" in done.stderr and "the rows have duplicates" in done.stderr


def test_a_lost_node(shared_trio: Cluster, tmp_path: Path) -> None:
    """Goal: the export starts again at the next node, and keeps nothing of the first attempt."""
    node, attempts = shared_trio.wait_leader(), []
    Database(node).put("boats/1", {})

    class DyingNode(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path == "/v1/cluster":  # the command asks for the version first
                self.wfile.write(b"HTTP/1.1 204 No Content\r\nCoracle-Protocol: 18\r\nConnection: close\r\n\r\n")
                return
            attempts.append(self.path)
            half = backup_with(9, "lost")[:300].encode()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n" % (len(half), half))

    with HTTPServer((LOOPBACK, free_port()), DyingNode) as server:
        server.timeout = 0.01
        lost = f"{LOOPBACK}:{server.server_port}"
        with Background([server.handle_request]):
            error = fail(tmp_path, "--file=a.db", "--node", lost, status=5)
            assert "nothing was saved" in error and lost in error and attempts == ["/v1/collections"] * 4
            run(tmp_path, "export", "--file", tmp_path / "a.db", "--node", f"{lost},{node.address}", status=0)
    assert len(attempts) == 5 and Sqlite(tmp_path / "a.db", {}).sql("SELECT * FROM boats") == [("1",)]
    assert "nothing was saved" in fail(tmp_path, "--file=b.db", "--node", lost, "--timeout=1s", status=5)


def has_nameless_files(folder: Path) -> bool:
    try:
        os.close(os.open(folder, os.O_TMPFILE | os.O_RDWR))
    except OSError:
        return False
    return True


@pytest.mark.parametrize("format_", FORMATS)
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=["SIGTERM", "SIGKILL"])
def test_a_signal(tmp_path: Path, format_: str, number: signal.Signals) -> None:
    """The kernel ends a process by SIGKILL when memory runs out. The command opens its input after its output."""
    folder = tmp_path / "out"
    folder.mkdir()
    if number == signal.SIGKILL and not has_nameless_files(folder):
        pytest.skip("this file system has no files without a name")
    os.mkfifo(tmp_path / "pipe")
    with begin(folder, "export", "--format", format_, "--file", folder / "a", "--from", tmp_path / "pipe") as export:
        with open(tmp_path / "pipe", "w") as pipe:
            print(backup_with(3)[:100], end="", file=pipe, flush=True)  # a newline would make it a bad line
            export.send_signal(number)
            assert export.wait() == -number
    assert list(folder.iterdir()) == []


@pytest.mark.parametrize("format_", FORMATS)
@pytest.mark.parametrize("is_named", [False, True], ids=["nameless", "named"])
def test_too_little_memory(tmp_path: Path, format_: str, is_named: bool) -> None:
    """Method: without /proc, the temporary file must have a name, as on NFS."""
    if is_sanitized():
        pytest.skip("the sanitizers need more memory than the limit")
    wrapper = ["prlimit", f"--data={20 << 20}"]
    if is_named:
        if reason := mounts.why_not():
            pytest.skip(reason)
        wrapper = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh", *wrapper]
    lines = "".join(f'{{"collection":"c{n}","document":{{"id":1}}}}\n' for n in range(100_000))
    backup = f'{{"coracle_backup":1}}\n{lines}{{"end":true,"documents":100000}}\n'
    options = "--format", format_, "--file=a", "--from", "-"
    assert "out of memory" in fail(tmp_path, *options, input=backup, wrapper=wrapper)

    run(tmp_path, "export", *options, input=backup_with(1), wrapper=wrapper, cwd=tmp_path, status=0)
    assert [file.name for file in tmp_path.iterdir()] == ["a"]


def test_a_terminal(tmp_path: Path) -> None:
    """Goal: it shows a progress bar, the report, and no control character of a name or value."""
    (tmp_path / "backup").write_text(backup_with(2, r"\u001b]0;\u009b\u202e").replace("name", r"\u0000\u001b]0;"))
    terminal = Terminal(tmp_path, "export", "--format=postgresql", "--from", str(tmp_path / "backup"))
    terminal.wait("the cluster's tokens")
    assert terminal.end(b"")[0] == 0
    assert "100 %  2 of 2 documents" in terminal.text and "Exported 2 documents in 1 table" in terminal.text
    assert not any(text in terminal.text for text in ("\x1b]", "\x9b", "\u202e"))


def test_a_dumb_terminal_gets_no_progress_bar(tmp_path: Path) -> None:
    (tmp_path / "backup").write_text(backup_with(2))
    terminal = Terminal(tmp_path, "export", "--format=postgresql", "--from", str(tmp_path / "backup"), TERM="dumb")
    terminal.wait("the cluster's tokens")
    assert terminal.end(b"")[0] == 0 and "\x1b" not in terminal.text


def test_a_collection_that_the_token_may_not_read_is_not_empty(shared_trio: Cluster, tmp_path: Path) -> None:
    node = shared_trio.wait_leader()
    Database(node).put("boats/1", {})
    token = node.request("POST", "/v1/tokens", '{"name":"t","may":"read","collections":["oars"]}').json()["token"]
    options = "--file=a.db", "--allow-empty", "--node", node.address
    assert "may read in oars" in fail(tmp_path, *options, "--tables=oars,boats", status=6, CORACLE_TOKEN=token)
    run(tmp_path, "export", *options, "--tables=oars", cwd=tmp_path, status=0, CORACLE_TOKEN=token)
    assert Sqlite(tmp_path / "a.db", {}).sql("SELECT count(*) FROM oars") == [(0,)]
