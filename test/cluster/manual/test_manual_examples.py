"""The examples of the pages about the API: each command line is run, in order, on a cluster of three at the pages'
ports, and prints what is shown. The guide's pages share the quickstart's cluster and shell, in the order of the index.
Each page of the reference has an empty cluster. To run one page alone, add `-k guide-api` or `-k reference-errors`."""

import re
import socket
from pathlib import Path

import pytest
from client import LOOPBACK, wait_until
from pages import commands_of, open_terminal, run_page, taken
from process import free_port

ROOT = Path(__file__).resolve().parents[3]
QUICKSTART = ROOT / "docs/quickstart.md"
START = [
    "coracle serve --name a --http 127.0.0.1:8001 2>a.log &",
    "curl -fs -o /dev/null --retry 20 --retry-connrefused http://127.0.0.1:8001/readyz",
    "coracle serve --name b --http 127.0.0.1:8002 2>b.log &",
    "coracle serve --name c --http 127.0.0.1:8003 2>c.log &",
    """until [ "$(curl -s http://127.0.0.1:8001/v1/cluster | grep -o '"voter"' | wc -l)" = 3 ]; do :; done""",
    "curl -fs -o /dev/null --retry 20 http://127.0.0.1:8002/readyz http://127.0.0.1:8003/readyz",
]
# The pages under docs/, and the least number of commands that must be found in each.
GUIDE = {
    "api.md": 33,
    "queries.md": 20,
    "relations.md": 5,
    "reports.md": 12,
    "sql.md": 7,
    "search.md": 8,
    "changes.md": 5,
    "tables.md": 27,
    "import-export.md": 11,
    "transactions.md": 8,
    "recipes.md": 5,
    "terminal.md": 9,
}
REFERENCE = {
    "reference/cluster-api.md": 14,
    "reference/consistency.md": 3,
    "reference/documents.md": 16,
    "reference/errors.md": 4,
    "reference/imports.md": 12,
    "reference/limits.md": 8,
    "reference/memory.md": 1,
    "reference/moving-data.md": 31,
    "reference/options.md": 3,
    "reference/queries.md": 47,
    "reference/references.md": 13,
    "reference/schemas.md": 40,
    "reference/transactions.md": 24,
}
INDEX = re.findall(r"\]\(([\w-]+\.md)\)", (ROOT / "docs/README.md").read_text())
CASES = [
    *(pytest.param("used", page, GUIDE[page], id=f"guide-{page}") for page in sorted(GUIDE, key=INDEX.index)),
    *(pytest.param(page, page, least, id=page.replace("/", "-")) for page, least in REFERENCE.items()),
]


def follow_the_quickstart(terminal):
    """Leaves its nodes running, as a reader does who goes on to the next page."""
    end = QUICKSTART.read_text().splitlines().index("## Start over")
    run_page(terminal, [shown for shown in commands_of(QUICKSTART) if shown.number < end])


@pytest.fixture(scope="module")
def reader(request, tmp_path_factory):
    """A terminal with three nodes. Consecutive cases with the same parameter share it."""
    folder = tmp_path_factory.mktemp("pages") / "here"
    with open_terminal(folder) as terminal:
        (folder / "docs").symlink_to(ROOT / "docs")  # for the sample shop, as in the quickstart's first line
        if request.param == "used":
            assert not hasattr(request.node, "has_used_cluster"), "the guide's pages must share one cluster"
            request.node.has_used_cluster = True
            follow_the_quickstart(terminal)
        else:
            for command in START:
                terminal.run(command)
        yield terminal


def test_the_background_between_two_commands(tmp_path):
    """What a node in the background logs while nobody types is no output of the command before, nor of the next."""
    with open_terminal(tmp_path / "here") as terminal:
        assert terminal.run("until [ -e go ]; do sleep 0.01; done && echo late && touch gone &") == ("", 0)
        (tmp_path / "here/go").touch()
        wait_until("it is said", (tmp_path / "here/gone").exists)
        assert terminal.run("echo next; false") == ("next\n", 1)


def test_a_closed_connection_does_not_take_a_port():
    """Without network namespaces, each page follows the connections of the last one, which are still in TIME-WAIT."""
    with socket.create_server((LOOPBACK, free_port())) as server, socket.create_connection(server.getsockname()):
        port = server.getsockname()[1]
        assert taken(port)
        server.accept()[0].close()
    assert not taken(port)


# This test comes last, because its last cluster keeps the pages' ports until the module ends.
@pytest.mark.parametrize(("reader", "page", "least"), CASES, indirect=["reader"], scope="module")
def test_page(reader, page, least):
    """Goal: whoever types what a page about the API says sees what it shows, with `a` as the leader."""
    shown = commands_of(ROOT / "docs" / page)
    assert len(shown) >= least
    run_page(reader, shown)
