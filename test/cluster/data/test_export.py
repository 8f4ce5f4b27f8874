"""Exports by real clients: what comes out goes in again, to readers fast and slow; and nobody
else notices."""

import pytest
from lines import (
    ChunkedAnswer, Watch, check_created, export_lines, import_lines, make_lines, open_export,
    wait_settled,
)  # fmt: skip
from process import is_sanitized

MANY = 30_000
LARGE = 100_000  # documents; `make bench NAME=export` has a million
# The address sanitizer keeps what was freed for a while, so that its use would be seen.
MEMORY_BYTES_MAX = 512 << 20 if is_sanitized() else 16 << 20


def test_there_and_back(stored_trio):
    """Goal: what a follower exports is imported into another collection, and exported from there it is the same, byte
    for byte: numbers as they were spelled, escapes, white space; a line break in a document became a space."""
    leader, followers = stored_trio.wait_formed()
    odd = [
        b'{"id":17,"big":12345678901234567890.10e+400,"x":0.1}',
        b'{ "id" : "\\u00e9 a/b?%" , "\\u0000" : "\\n" }',
        '{"id":"ü ☃ \U0001f600","x":[ ]}'.encode(),
    ]
    lines = b"".join(line + b"\n" for line in sorted(odd)) + make_lines(MANY)
    results = import_lines(leader, "a", lines)
    check_created(results, MANY + len(odd))
    assert leader.put("broken", '{\n  "id": "broken",\r\n  "x": 1\n}', collection="a").status == 201
    out = export_lines(followers[0], "a")
    assert sorted(out.splitlines()) == sorted([*lines.splitlines(), b'{   "id": "broken",    "x": 1 }'])
    check_created(import_lines(leader, "b", out), MANY + len(odd) + 1)
    assert export_lines(followers[1], "b") == out
    # Resumed in the middle, and bounded.
    middle = out.splitlines(keepends=True)[:-1][10_000:]
    assert export_lines(leader, "a", "after=009999&limit=100").count(b"\n") == 100
    assert b"".join(middle).startswith(export_lines(leader, "a", "after=009999&limit=100"))


@pytest.mark.long
def test_slow_readers_and_those_that_go(trio):
    """Goal: thirty readers that take almost nothing cost the server little memory and nobody else anything; some go
    in the middle; one that reads on gets all of it."""
    leader, _ = trio.wait_formed()
    lines = make_lines(LARGE)
    check_created(import_lines(leader, "items", lines), LARGE)
    wait_settled(trio.nodes)
    before = leader.memory_bytes()
    socks = [open_export(leader, "items", receive_bytes=4096) for _ in range(32)]
    answers = [ChunkedAnswer(sock) for sock in socks]
    assert all(answer.read_head() == 200 for answer in answers)
    for i in range(50):
        assert leader.put(f"new{i}", "{}").status == 201
    grown = leader.memory_bytes() - before
    assert grown < MEMORY_BYTES_MAX, grown
    for sock in socks[1:]:
        sock.close()
    assert answers[0].read_all() == lines
    socks[0].close()


def test_nobody_notices(trio, measured):
    """Goal: importing and exporting a hundred thousand documents takes little memory beyond the documents, and nobody
    is elected for it."""
    leader, followers = trio.wait_formed()
    terms = trio.leaders_of_terms()
    lines = make_lines(LARGE)
    with Watch(leader, followers) as importing:
        assert import_lines(leader, "items", lines, options=["-H", "Prefer: return=minimal"]) == []
    wait_settled(trio.nodes)
    with Watch(leader, followers) as exporting:
        assert export_lines(leader, "items") == lines
    for what, watch in (("import", importing), ("export", exporting)):
        measured(
            f"{what} of {LARGE} documents: resident memory grew by {watch.memory_growth >> 10} KiB, "
            f"state at most {max(watch.staleness_ms)} ms old in {len(watch.staleness_ms)} looks"
        )
    assert trio.leaders_of_terms() == terms
    assert exporting.memory_growth < MEMORY_BYTES_MAX
    # The documents, their log on the way to a snapshot, and what it takes.
    assert importing.memory_growth < 4 * len(lines) + MEMORY_BYTES_MAX
