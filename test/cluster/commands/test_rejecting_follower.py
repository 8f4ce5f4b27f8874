"""Goal: a command that knows only a follower with --follower-writes reject writes at the leader that it names."""

from related import command


def test_a_command_goes_to_the_leader(make_cluster):
    leader, (follower, _) = make_cluster(3, ["--follower-writes=reject", "--log-requests"]).start().wait_formed()
    command(follower, "put", "items", "oar", "{}")
    assert leader.get("/v1/collections/items/oar").status == 200
    follower.wait_logged("PUT /v1/collections/items/oar: 403")
    assert follower.log().count(": 403") == 1

    token = command(follower, "token", "add", "shop", "--may", "write").stdout.strip()
    command(follower, "token", "set", "anyone", "--may", "nothing", "--yes")
    command(follower, "import", "-", "--collection", "items", input='{"id":"rope"}\n', CORACLE_TOKEN=token)
    assert command(follower, "count", "items", CORACLE_TOKEN=token).stdout.strip() == "2"
