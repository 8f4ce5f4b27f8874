"""Goal: the commands for data refuse a node of an older release, and a cluster that has not finished its upgrade to
0.11.0, before they write anything. They refuse no other. Method: fake nodes answer as those releases do."""

import pytest
from fake_node import VIEW, each_look, ok, problem
from process import run

DOCUMENT = "/v1/collections/items/1"
LIST = "/v1/collections?limit=1"
FINISH = "/v1/cluster/upgrade"
FOR_DATA = [
    "get items 1", "put items 1 {}", "add items {}", "patch items 1 {}", "delete items 1", "list items", "count items",
    "delete items --where a:eq=1 --yes", "watch items", "index add items a", "schema items --remove", "reference",
    "declarations dump", "import rows.ndjson", "export items", "drop items --yes", "undo 5 --yes",
    "drop items --declarations --yes", "forget --yes",
]
FOR_OPERATORS = [
    "upgrade --finish", "lead", "backup b.ndjson", "members", "remove a --yes", "resize 1", "token list", "top",
]


def pretend(node, release, protocol, cluster_protocol, leader=None, members=None):
    """Makes the node one of that release, in a cluster of that protocol version."""
    node.own_headers = {"Coracle-Protocol": str(cluster_protocol)}
    members = members or [node.member(protocol_version=protocol)]
    view = node.view(members, leader, protocol_version=cluster_protocol, writes_taken=True, size=len(members))
    node.replies |= {
        ("GET", VIEW): ok(view),
        ("GET", "/"): ok({"name": "coracle", "version": release, "protocol_version": protocol}),
        ("GET", "/readyz"): ok({}),
        ("GET", LIST): ok([]),
        ("GET", DOCUMENT): ok({"id": "1"}),
        ("PUT", DOCUMENT): (201, {"id": "1"}, {"ETag": '"7"'}),
    }
    return node


@pytest.fixture
def coracle(tmp_path):
    def run_at(node, line, status):
        command, *arguments = line.split()
        return run(tmp_path, command, "--node", node.address, *arguments, status=status, cwd=tmp_path)

    (tmp_path / "rows.ndjson").write_text('{"id": "1"}\n')
    return run_at


def methods(node):
    return [request.split()[0] for request in node.asked]


def test_an_old_release_is_refused(fake_node, coracle):
    node = pretend(fake_node("a"), "0.10.0", 16, 16)
    for line in FOR_DATA + FOR_OPERATORS:
        done = coracle(node, line, 1)
        assert "runs Coracle 0.10.0" in done.stderr and "make a backup with the old program" in done.stderr, line
        assert "may have" not in done.stderr and done.stdout == "", line
    assert set(methods(node)) == {"GET"}
    shown = coracle(node, "status", 0).stdout
    assert "before 0.11.0, which this program does not work with: a. A cluster with" in shown


def test_the_last_release_gets_only_the_operators_commands(fake_node, coracle):
    node = pretend(fake_node("a"), "0.11.0", 17, 17)
    for line in FOR_DATA:
        done = coracle(node, line, 1)
        assert "runs Coracle 0.11.0" in done.stderr and "Upgrade that node" in done.stderr, line
        assert done.stdout == "", line
    assert set(methods(node)) == {"GET"}
    assert "leader" in coracle(node, "members", 0).stdout


def test_a_redirect_to_the_last_release_is_refused(fake_node, coracle):
    node, leader = pretend(fake_node("a"), "0.12.0", 18, 17), pretend(fake_node("b"), "0.11.0", 17, 17)
    node.replies["PUT", DOCUMENT] = (307, {}, {"Location": leader.url + DOCUMENT})
    assert f"{leader.address} runs Coracle 0.11.0" in coracle(node, "put items 1 {}", 1).stderr
    assert set(methods(leader)) == {"GET"}


def test_an_unfinished_upgrade_leaves_only_the_operators_commands(fake_node, coracle):
    leader = pretend(fake_node("b"), "0.11.0", 17, 16)
    node = fake_node("a")
    members = [node.member(protocol_version=18), leader.member(protocol_version=17)]
    pretend(leader, "0.11.0", 17, 16, leader, members)
    pretend(node, "0.12.0", 18, 16, leader, members)
    for line in FOR_DATA:
        done = coracle(node, line, 1)
        assert "protocol version 16" in done.stderr and "Run 'coracle upgrade --finish'" in done.stderr, line
        assert done.stdout == "", line
    assert set(methods(node)) == {"GET"}
    assert "leader" in coracle(node, "members", 0).stdout
    for line in ("status", "upgrade"):
        assert "Run 'coracle upgrade --finish'" in coracle(node, line, 0).stdout


def test_only_a_first_write_costs_a_request(fake_node, coracle):
    node = pretend(fake_node("a"), "0.12.0", 18, 18)
    coracle(node, "get items 1", 0)
    coracle(node, "put items 1 {}", 0)
    assert node.asked == [f"GET {DOCUMENT}", f"GET {VIEW}", f"PUT {DOCUMENT} {{}}"]


@pytest.mark.parametrize("release, protocol, status", [("0.11.0", 17, 1), ("0.12.0", 18, 0)])
def test_a_proxy_may_drop_the_header(fake_node, coracle, release, protocol, status):
    node = pretend(fake_node("a"), release, protocol, 17)
    node.own_headers = {}
    coracle(node, "get items 1", status)
    coracle(node, "put items 1 {}", status)
    assert methods(node).count("PUT") == (status == 0)


def test_a_node_may_be_behind_its_cluster(fake_node, coracle):
    node = pretend(fake_node("a"), "0.12.0", 18, 1)
    node.replies["GET", VIEW] = each_look(*(node.view([node.member()], protocol_version=n) for n in (1, 17)))
    coracle(node, "put items 1 {}", 0)

    leader = pretend(fake_node("b"), "0.12.0", 18, 17)
    pretend(node, "0.12.0", 18, 10, leader, [node.member(), leader.member(protocol_version=17)])
    coracle(node, "put items 1 {}", 0)
    assert methods(node).count("PUT") == 2


def test_without_a_leader_reads_pass_and_writes_wait(fake_node, coracle):
    node = pretend(fake_node("a"), "0.12.0", 18, 1)
    node.replies["GET", VIEW] = ok(node.view([node.member()], protocol_version=1) | {"leader": None})
    node.replies["GET", LIST] = problem(503, "no_leader", "There is no leader.")
    assert '"id"' in coracle(node, "get items 1", 0).stdout
    assert "may have" not in coracle(node, "put items 1 {} --timeout 1s", 5).stderr
    assert f"GET {LIST}" in node.asked and "PUT" not in methods(node)


@pytest.mark.parametrize("before, status", [(16, 0), (17, 1)])
def test_a_leader_of_the_last_release_finishes_only_its_own_upgrade(fake_node, coracle, before, status):
    node = pretend(fake_node("a"), "0.11.0", 17, before)
    node.replies["POST", FINISH] = ok({"protocol_version": 17})
    lines = coracle(node, "upgrade --finish", status).stdout.splitlines()
    assert ("has not risen" if status else "The upgrade to 0.11.0 is finished") in lines[0]
    assert lines[1:] == ["a has protocol version 17: upgrade it."]


@pytest.mark.parametrize("cluster_protocol, remedy", [(16, "stop all nodes"), (17, "pgrade")])
def test_the_remedy_for_an_old_member_fits_the_cluster(fake_node, coracle, cluster_protocol, remedy):
    """A cluster that has risen runs without that member, and need not stop."""
    node, old = fake_node("a"), fake_node("b")
    members = [node.member(protocol_version=18), old.member(protocol_version=16)]
    pretend(node, "0.12.0", 18, cluster_protocol, node, members)
    pretend(old, "0.10.0", 16, 16, node, members)
    for line in ("status", "upgrade"):
        shown = coracle(node, line, None).stdout
        assert remedy in shown and ("stop all nodes" in shown) == (cluster_protocol == 16), shown
        assert "--finish" not in shown, shown
