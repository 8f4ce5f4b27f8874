"""Goal: the cost of an undo follows the mistake, and neither the older history nor the square of the collections.
Method: real nodes. The tests count the bytes that a command reads, and its instructions."""

import json
import re
import shutil
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from client import wait_until
from cluster import Maker
from node import Node
from process import is_sanitized
from related import command

MIB = 1 << 20
SEGMENT_BYTES = 16 * MIB
OPTIONS = ["--compact-bytes", str(MIB)]
JOB = {"Prefer": "change=job, change-kind=batch"}


def ask(node: Node, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
    answer = node.request(method, f"/v1/{path}", None if body is None else json.dumps(body), headers)
    assert answer.status // 100 == 2, answer
    return answer


def number_of(answer: Any) -> int:
    return int(answer.header("coracle-change"))


def local(node: Node, *words: object, **more: Any) -> Any:
    return command(node, *words, "--data-dir", node.data_dir, **more)


def catch_up(node: Node) -> int:
    last: int = node.view()["applied"]
    wait_until("the history has all", lambda: local(node, "history", "--since", last, status=None).returncode == 0)
    return last


# ---- Older history


def kept(node: Node, pattern: str) -> list[Path]:
    return sorted(Path(node.data_dir, "history").glob(pattern))


def add_segments(node: Node, n: int) -> None:
    """Replaces another collection's document until the history has that many more segments."""
    wanted = len(kept(node, "*.log")) + n
    while len(kept(node, "*.log")) < wanted:
        ask(node, "PUT", "collections/other/a", {"text": "x" * 500_000}, {"Prefer": "return=minimal"})


def bytes_read(node: Node, *words: object) -> int:
    """The count of a process includes its children that have ended."""

    def count() -> int:
        return int(Path("/proc/self/io").read_text().split()[1])

    before = count()
    local(node, *words)
    return count() - before


def measure_all_forms(node: Node) -> dict[str, int]:
    ask(node, "PUT", "collections/notes/a", {"n": 1})
    before = catch_up(node)
    # A time is refused until the node has noted a later one, and may mean a state from a second earlier.
    time.sleep(2.5)
    then = f"@{time.time():.3f}"
    deletion = number_of(ask(node, "DELETE", "collections/notes?n:eq=1&limit=all"))
    ask(node, "PUT", "collections/drafts/a", {})
    drop = number_of(ask(node, "DELETE", "collections/drafts?drop=true"))
    catch_up(node)
    forms: dict[str, list[object]] = {
        "a number": ["undo", deletion, "--dry-run"],
        "a drop": ["undo", drop, "--dry-run"],
        "a period": ["undo", "notes", "--to", before, "--until", deletion, "--dry-run"],
        "a state": ["undo", "notes", "a", "--to", before, "--dry-run"],
        "a time": ["undo", "notes", "--to", then, "--dry-run"],
        "the list": ["undo"],
        "history since a revision": ["history", "--since", before],
        "history since a time": ["history", "--since", then],
    }
    return {name: bytes_read(node, *words) for name, words in forms.items()}


def test_no_form_reads_the_older_history(make_cluster: Maker) -> None:
    """The list also shows the first changes, so it reads the segments around them, but not those in between."""
    node = make_cluster(1, OPTIONS).start().wait_leader()
    add_segments(node, 2)
    early = measure_all_forms(node)
    add_segments(node, 12)
    late = measure_all_forms(node)
    for form in early:
        allowed = 6 if form == "the list" else 3
        assert late[form] < early[form] + allowed * SEGMENT_BYTES, (form, early, late)


@pytest.mark.long
def test_summaries_change_no_result(make_cluster: Maker) -> None:
    """Goal: a job is found whole although a restart and several segments lie between its requests. The node has then
    forgotten its change id. That holds with sound, damaged and missing summaries, and the node makes them again."""
    node = make_cluster(1, OPTIONS).start().wait_leader()
    first = number_of(ask(node, "PUT", "collections/notes/a", {}, JOB))
    add_segments(node, 2)
    assert node.stop() == 0
    node.start().wait_ready()
    last = number_of(ask(node, "PUT", "collections/notes/b", {}, JOB))
    # The list needs a second search, since these have changed nothing.
    for _ in range(15):
        node.request("PUT", "/v1/collections/notes/a", "{}", {"Prefer": f"change={_}", "If-None-Match": "*"})
    catch_up(node)

    # The node would mend its own summaries in the meantime.
    copy = node.folder / "copy"
    assert node.stop() == 0
    shutil.copytree(node.data_dir, copy)
    for summary in kept(node, "summary-*"):
        summary.unlink()
    node.start().wait_ready()

    def results() -> tuple[str, str]:
        plan = command(node, "undo", last, "--dry-run", "--diff", "--data-dir", copy, status=None)
        listed = command(node, "undo", "--output=json", "--data-dir", copy)
        return plan.stdout, listed.stdout

    plan, listed = sound = results()
    assert "notes/a" in plan and "notes/b" in plan
    assert [(line["number"], line["created"]) for line in json.loads(listed)["changes"]] == [(first, 2)]
    summaries = sorted(copy.glob("history/summary-*"))
    summaries[0].write_bytes(summaries[1].read_bytes())
    assert results() == sound
    summaries[0].write_bytes(b"")
    assert results() == sound
    for summary in summaries:
        summary.unlink()
    assert results() == sound

    wait_until("the summaries are back", lambda: len(kept(node, "summary-*")) == len(kept(node, "*.log")))


# ---- Many collections


def write_everywhere(node: Node, n: int, method: str, headers: dict[str, str] | None, document: str = "a") -> int:
    body = {"body": {}} if method == "put" else {}
    for first in range(0, n, 500):
        operations = [{"method": method, "path": f"c{i}/{document}", **body} for i in range(first, first + 500)]
        answer = ask(node, "POST", "transactions", {"operations": operations}, headers)
    return number_of(answer) if headers else 0


def drop_all(node: Node, n: int, headers: dict[str, str] | None) -> int:
    with node.connect() as connection:
        answers = [connection.request("DELETE", f"/v1/collections/c{i}?drop=true", None, headers) for i in range(n)]
    return number_of(answers[-1])


def job_of_writes(node: Node, n: int) -> list[object]:
    return [write_everywhere(node, n, "put", JOB)]


def job_of_drops(node: Node, n: int) -> list[object]:
    write_everywhere(node, n, "put", None)
    return [drop_all(node, n, JOB)]


def named_collections(node: Node, n: int) -> list[object]:
    return [*job_of_writes(node, n), "--tables", ",".join(f"c{i}" for i in range(n))]


def later_drops(node: Node, n: int) -> list[object]:
    write_everywhere(node, n, "put", None)
    write_everywhere(node, n, "put", None, "b")
    number = write_everywhere(node, n, "delete", JOB)
    drop_all(node, n, None)
    return [number]


def count_instructions(node: Node, *words: object) -> int:
    counts = node.folder / "counts"
    wrapper = ["valgrind", "--quiet", "--tool=cachegrind", "--cache-sim=no", f"--cachegrind-out-file={counts}"]
    assert local(node, *words, wrapper=wrapper, status=None).returncode in (0, 4)
    return int(re.findall(r"^summary: (\d+)", counts.read_text(), re.MULTILINE)[0])


@pytest.mark.long
@pytest.mark.skipif(shutil.which("valgrind") is None or is_sanitized(), reason="needs Valgrind, and no sanitizer")
@pytest.mark.parametrize("mistake", [job_of_writes, job_of_drops, named_collections, later_drops])
def test_work_grows_like_the_collections(make_cluster: Maker, mistake: Callable[[Node, int], list[object]]) -> None:
    instructions = []
    for n in (500, 4000):
        cluster = make_cluster(1).start()
        node = cluster.wait_leader()
        words = mistake(node, n)
        catch_up(node)
        instructions.append(count_instructions(node, "undo", *words, "--dry-run"))
        make_cluster.end(cluster)
    assert instructions[1] < 8 * instructions[0], instructions
