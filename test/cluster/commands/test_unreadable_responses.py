"""Goal: a command does not take a response that it cannot read for a success. Method: a fake node tells the cluster's
status, and answers all other requests with 200 and a text that is no JSON."""

import pytest
from fake_node import VIEW, ok
from process import run

FAILED = 1
FILES = {
    "schema.json": "{}",
    "declarations.json": '{"collections": {"items": {"schema": {}}}}',
}
COMMANDS = [
    "get items a", "add items {}", "list", "list items", "count items", "patch items {} --where n:eq=1 --yes",
    "index", "index add items n", "index remove items n", "schema items", "schema items --set schema.json",
    "reference", "reference items n --to items", "declarations dump", "declarations apply declarations.json",
    "token list", "token list --output=json", "token add app --may read", "forget --yes",
]  # fmt: skip


class Replies(dict):
    """Has `other` for each request that is not listed."""

    def __init__(self, other):
        super().__init__()
        self.other = other

    def get(self, request, _):
        return super().get(request, self.other)


@pytest.fixture(params=["<h1>We will be back soon.</h1>", '{"created": 1, "rejections": ['], ids=["page", "cut"])
def server(request, fake_node):
    node = fake_node("a")
    node.replies = Replies(ok(request.param))
    node.replies["GET", VIEW] = ok(node.view([node.member()]))
    return node


@pytest.mark.parametrize("command", COMMANDS)
def test_the_command_fails(tmp_path, server, command):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    done = run(tmp_path, *command.split(), "--node", server.address, cwd=tmp_path, status=FAILED)
    assert "does not respond like a Coracle node" in done.stderr and done.stdout == ""


def test_a_restore_says_that_its_result_is_unknown(tmp_path, server, shared_trio):
    leader, file = shared_trio.wait_leader(), tmp_path / "night.ndjson"
    leader.put("a", "{}")
    run(tmp_path, "backup", file, "--node", leader.address, status=0)
    for output in "text", "json":
        done = run(tmp_path, "restore", file, "--output", output, "--node", server.address, status=FAILED)
        assert "it is unknown what was restored" in done.stderr and done.stdout == ""
