"""Goal: a client that knows only a follower with --follower-writes reject writes at the leader that it names."""


def test_a_write_goes_to_the_leader(connect, make_cluster, name):
    leader, (follower, _) = make_cluster(3, ["--follower-writes=reject"]).start().wait_formed()
    assert connect([follower]).collection(name, "put", "a", {"n": 1}) == {"id": "a", "n": 1}
    assert leader.get(f"/v1/collections/{name}/a").status == 200
