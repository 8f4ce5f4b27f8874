"""`coracle members`, `remove` and `resize`: what they ask of the nodes, where they go for it, and what they say.

The nodes are mostly this test's own, so that each answer is known; their cluster changes with each look that is taken
at it, and not with time. One test has real ones."""

import json

import pytest
from fake_node import VIEW, check, each_look, member, ok, problem
from process import free_port, run
from terminal import Terminal


@pytest.fixture
def a(fake_node):
    return fake_node("a")


@pytest.fixture
def b(fake_node):
    return fake_node("b")


# ---- members


@pytest.mark.limit_s(60)
def test_two_nodes(make_cluster, tmp_path):
    cluster = make_cluster(2).start()
    leader, (follower,) = cluster.wait_formed()
    for node in (leader, follower):
        done = run(tmp_path, "members", "--node", node.address)
        assert (done.returncode, done.stderr) == (0, "")
        head, *rows, summary = done.stdout.splitlines()
        assert head.split() == ["NAME", "ID", "ROLE", "HTTP", "CONTACT", "LOG"]
        assert {tuple(row.split()[:5]) for row in rows} == {
            (leader.name, leader.about()["id"], "leader", leader.address, "up"),
            (follower.name, follower.about()["id"], "voter", follower.address, "up"),
        }
        assert summary.endswith("2 voters; none may fail")


def test_the_leader_is_asked(a, b, tmp_path):
    a.replies["GET", VIEW] = ok(a.view([a.member(), b.member(up=None)], leader=b))
    b.replies["GET", VIEW] = ok(b.view([a.member(), b.member()], size=3))
    done = run(tmp_path, "members", CORACLE_NODE=a.address)
    assert done.stdout.splitlines()[-1] == "size 3, 2 voters; none may fail"
    done = run(tmp_path, "members", "--node", a.address, "--output", "json")
    assert (done.returncode, json.loads(done.stdout)) == (0, b.view([a.member(), b.member()], size=3))


def test_another_cluster_at_the_leaders_address(a, b, tmp_path):
    """As behind a tunnel, where 127.0.0.1 is another host."""
    a.replies["GET", VIEW] = ok(a.view([a.member(), b.member()], leader=b))
    b.replies["GET", VIEW] = ok(b.view([b.member()], cluster_id="d" * 32))
    done = run(tmp_path, "members", "--node", a.address)
    assert done.stdout.splitlines()[-1].startswith("this is the cluster as seen by the node a; the leader b")


def test_a_leader_that_cannot_be_reached(a, b, tmp_path):
    a.replies["GET", VIEW] = ok(a.view([a.member(), b.member()], leader=b))
    b.close()
    done = run(tmp_path, "members", "--node", a.address)
    assert done.returncode == 0
    assert done.stdout.splitlines()[-1].startswith("this is the cluster as seen by the node a; the leader b")


def test_nobody_answers(tmp_path):
    address = f"127.0.0.1:{free_port()}"
    for command in (["members"], ["remove", "c"], ["resize", "3"]):
        done = run(tmp_path, *command, "--node", address)
        check(done, 1, "", f"coracle {command[0]}: cannot connect to {address}: Connection refused\n")


def test_names_cannot_harm_a_terminal(a, tmp_path):
    a.replies["GET", VIEW] = ok(a.view([a.member(name="a\x1b[2J\x9b2J\n")]))
    for output in ("text", "json"):
        done = run(tmp_path, "members", "--node", a.address, "--output", output)
        assert done.returncode == 0
        assert all(c == "\n" or " " <= c <= "~" for c in done.stdout), done.stdout


# ---- resize


def test_growth_step_by_step(a, b, tmp_path):
    """The leader that was found has handed on by the time of the write, and sends it on to the next."""
    old = [a.member(), b.member(), member("c"), member("d", "learner"), member("e", "learner")]
    one_more = [*old[:3], member("d"), old[4]]
    new = [*old[:3], member("d"), member("e")]
    a.replies["GET", VIEW] = ok(a.view(old, size=3))
    a.replies["PUT", "/v1/cluster/size"] = 307, "", {"Location": f"{b.url}/v1/cluster/size"}
    b.replies["PUT", "/v1/cluster/size"] = ok(b.view(old, size=5))
    b.replies["GET", VIEW] = each_look(*(b.view(members, size=5) for members in (old, one_more, one_more, new)))
    done = run(tmp_path, "resize", "5", "--node", a.address)
    check(
        done,
        0,
        "size 5, was 3\n"
        "waiting for 2 more voters (d, e)\n"
        "d is now a voter\n"
        "waiting for 1 more voter (e)\n"
        "e is now a voter\n"
        "size 5, 5 voters; 2 may fail\n",
    )
    assert b.asked == ['PUT /v1/cluster/size {"size":5}'] + [f"GET {VIEW}"] * 4


def test_the_leader_is_lost_while_votes_follow(a, b, tmp_path):
    """The node that was named first is asked again. What it has missed so far is no news."""
    before, learner = [a.member(), b.member()], member("c", "learner")
    b.replies["PUT", "/v1/cluster/size"] = ok(b.view([*before, learner], size=3, commit=9))
    b.replies["GET", VIEW] = each_look(
        b.view([*before, learner], size=2, commit=8), problem(503, "not_ready", "This node is stopping.")
    )
    a.replies["GET", VIEW] = each_look(
        a.view(before, leader=b), a.view(before, size=2, commit=7), a.view([*before, member("c")], size=3, commit=10)
    )
    check(
        run(tmp_path, "resize", "3", "--node", a.address),
        0,
        "size 3, was 2\nwaiting for 1 more voter (c)\nc is now a voter\nsize 3, 3 voters; 1 may fail\n",
    )


def test_json_has_the_end_alone(a, tmp_path):
    old, new = [a.member(), member("b", "learner")], [a.member(), member("b")]
    a.replies["PUT", "/v1/cluster/size"] = ok(a.view(old, size=2))
    a.replies["GET", VIEW] = each_look(a.view(old, size=1), a.view(old, size=2), a.view(new, size=2))
    done = run(tmp_path, "resize", "2", "--node", a.address, "--output=json")
    assert (done.returncode, done.stderr, json.loads(done.stdout)) == (0, "", a.view(new, size=2))


def test_who_stops_waiting_knows_for_what(a, tmp_path):
    learner = member("b", "learner")
    a.replies["GET", VIEW] = ok(a.view([a.member(), learner], size=1))
    a.replies["PUT", "/v1/cluster/size"] = ok(a.view([a.member(), learner], size=3))
    done = run(tmp_path, "resize", "3", "--node", a.address, "--wait-ms", "0")
    check(
        done,
        0,
        "size 3, was 1\n"
        "start 1 more node, so that the cluster can have 3 voters\n"
        "The change continues in the background; check it with 'coracle members'.\n",
    )


def test_refusals(a, tmp_path):
    a.replies["GET", VIEW] = ok(a.view([a.member()], size=1))
    refused = "b is silent,\x1b[2J so 4 voters would have no majority: start b first."
    for reply, why in (
        (problem(409, "no_majority", refused), refused.replace("\x1b", "?")),
        (problem(503, "no_leader", "need 2 of 3 voters, reached 1"), "need 2 of 3 voters, reached 1"),
        (problem(404, "not_found", "There is nothing."), "There is nothing."),
        ((502, "<html>", {}), f"{a.address} responded with status 502 Bad Gateway"),
        ((200, "[]", {}), f"the server at {a.address} does not respond like a Coracle node; check --node"),
        (
            (307, "", {"Location": "ftp://x/"}),
            f"{a.address} redirected the request to ftp://x/, which is not an http:// or https:// URL",
        ),
        ((307, "", {"Location": "/v1/cluster/size"}), f"{a.address} redirected the request again after 5 redirects"),
    ):
        a.replies["PUT", "/v1/cluster/size"] = reply
        check(run(tmp_path, "resize", "4", "--node", a.address), 1, "", f"coracle resize: {why}\n")


# ---- remove


def test_a_member_is_removed_and_another_has_its_place(a, tmp_path):
    before = [a.member(), member("b"), member("c", up=False), member("d", "learner", waits_for="c has its place.")]
    after = [a.member(), member("b"), member("d", "learner")]
    end = [a.member(), member("b"), member("d")]
    a.replies["GET", VIEW] = each_look(a.view(before, size=3), a.view(end, size=3))
    a.replies["DELETE", "/v1/cluster/members/c"] = ok(a.view(after, size=3))
    check(
        run(tmp_path, "remove", "c", "--node", a.address),
        0,
        "c (cccccccccccccccc) was removed from the cluster\n"
        "waiting for 1 more voter (d)\n"
        "d is now a voter\n"
        "size 3, 3 voters; 1 may fail\n",
    )


def test_a_node_that_runs_is_removed_only_if_people_mean_it(a, tmp_path):
    """Of three voters one may fail, and of the two that are left none. `resize` takes votes likewise."""
    before, after = [a.member(), member("b"), member("c")], [a.member(), member("c")]
    a.replies["GET", VIEW] = ok(a.view(before, size=3))
    a.replies["DELETE", "/v1/cluster/members/b"] = a.replies["PUT", "/v1/cluster/size"] = ok(a.view(after, size=2))
    node = ["--node", a.address, "--wait-ms=0"]
    for command, question in (
        (["remove", "b"], "b is running. Without it 2 voters are left, and none may fail."),
        (["resize", "1"], "This demotes 2 working voters. The cluster tolerates 1 voter failure(s) now, "
                          "and would tolerate 0 with 1 voter(s)."),
    ):
        a.asked.clear()
        terminal = Terminal(tmp_path, *command, *node)
        terminal.wait("Continue? [y/N] ")
        assert question in terminal.text
        assert terminal.end(b"n\n")[0] == 1 and "nothing was changed" in terminal.text
        assert a.asked == [f"GET {VIEW}"]
        terminal = Terminal(tmp_path, *command, *node)
        terminal.wait("Continue? [y/N] ")
        assert terminal.end(b"y\n")[0] == 0 and len(a.asked) == 3
        terminal = Terminal(tmp_path, *command, *node, "--yes")
        assert terminal.end(b"")[0] == 0 and "Continue?" not in terminal.text
    a.replies["GET", VIEW] = ok(a.view([*before, member("d", "learner", waits_for="3 of 3 members vote.")], size=3))
    terminal = Terminal(tmp_path, "remove", "b", *node)
    terminal.wait("2 voters are left, and none may fail until a learner is promoted.")
    terminal.end(b"n\n")
    a.replies["GET", VIEW] = ok(a.view([*before[:2], member("c", up=False)], size=3))
    terminal = Terminal(tmp_path, "remove", "b", *node)
    terminal.wait("2 voters are left, and too few of these voters are reachable to form a majority.")
    terminal.end(b"n\n")


def test_a_leader_is_not_removed(a, tmp_path):
    a.replies["GET", VIEW] = ok(a.view([a.member(), member("b")], size=2))
    done = run(tmp_path, "remove", "a", "--node", a.address)
    why = "a is the leader. Transfer leadership first, with 'coracle lead'"
    check(done, 1, "", f"coracle remove: {why}\n")


def test_several_members_are_checked_before_any_is_removed(a, tmp_path):
    a.replies["GET", VIEW] = ok(a.view([a.member(), member("b"), member("c")], size=3))
    for names, why in (
        ("b x", "the cluster has no member x; its members are a, b, c. "
                "None was removed now: leave out the names that are already gone"),
        ("b b", "b is named twice"),
        ("a b c", "a cluster needs a member: leave one out"),
    ):
        check(run(tmp_path, "remove", *names.split(), "--node", a.address), 1, "", f"coracle remove: {why}\n")


@pytest.mark.parametrize(
    "names, last, size",
    [
        ("a b c", member("d", "learner", standby=True), 3),
        ("a b c", member("d", "learner", up=False), 3),
        ("a b c", member("d", "learner"), 1),
        ("b c", member("d", up=False), 4),
    ],
)
def test_several_members_are_removed_only_if_a_majority_stays(names, last, size, a, tmp_path):
    role = "learner" if size == 1 else "voter"
    a.replies["GET", VIEW] = ok(a.view([a.member(), member("b", role), member("c", role), last], size=size))
    done = run(tmp_path, "remove", *names.split(), "--node", a.address)
    assert done.returncode == 1 and "no majority of running voters, so none was removed" in done.stderr
    assert a.asked == [f"GET {VIEW}"]


def test_the_next_removal_waits_for_a_promotion(a, tmp_path):
    after = [a.member(), member("c"), member("d", "learner")]
    a.replies["GET", VIEW] = ok(a.view([*after, member("b")], size=3))
    a.replies["DELETE", "/v1/cluster/members/b"] = ok(a.view(after, size=3))
    done = run(tmp_path, "remove", "a", "b", "c", "--node", a.address, "--wait-ms=0")
    assert done.returncode == 1 and "c was not removed, because a learner has yet to get its vote" in done.stderr
    assert done.stdout.startswith("b (bbbbbbbbbbbbbbbb) was removed from the cluster\n")
    assert [asked for asked in a.asked if not asked.startswith("GET")] == ["DELETE /v1/cluster/members/b"]


def test_a_member_that_is_none(a, b, tmp_path):
    """The leader knows all members, and a follower may not know the newest."""
    a.replies["GET", VIEW] = ok(a.view([a.member()], size=1))
    done = run(tmp_path, "remove", "x", "--node", a.address)
    check(done, 1, "", "coracle remove: the cluster has no member x; its members are a\n")
    a.replies["GET", VIEW] = ok(a.view([a.member()], leader=b))
    path = "/v1/cluster/members/%2Fx%20%3F%C3%A4"
    a.replies["DELETE", path] = problem(404, "member_not_found", "There is no such node.")
    done = run(tmp_path, "remove", "/x ?ä", "--node", a.address)
    check(done, 1, "", "coracle remove: There is no such node.\n")


# ---- usage


@pytest.mark.parametrize("command", ["members", "remove", "resize"])
def test_help(command, tmp_path):
    done = run(tmp_path, command, "--help")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(f"usage: coracle {command} ")
    assert f"\n  {command} " in run(tmp_path, "--help").stdout


@pytest.mark.parametrize(
    "arguments",
    [
        ["members", "a"],
        ["members", "--node", "127.0.0.1"],
        ["members", "--node", "https://127.0.0.1"],
        ["members", "--node", "127.0.0.1:8001/x"],
        ["members", "--node", ":8001"],
        ["members", "--output", "xml"],
        ["remove"],
        ["resize", "3", "4"],
        ["resize"],
        ["resize", "0"],
        ["resize", "17"],
        ["resize", "three"],
        ["resize", "3", "--wait-ms", "-1"],
    ],
    ids=" ".join,
)
def test_wrong_usage(arguments, tmp_path):
    done = run(tmp_path, *arguments)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith(f"coracle {arguments[0]}: ") and done.stderr.count("\n") == 1
