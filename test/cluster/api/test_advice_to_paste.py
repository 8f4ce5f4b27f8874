"""A node's messages quote the values of the commands that they offer, and say why a write was refused."""

from collections.abc import Callable

from cluster import Cluster


def test_brackets_are_quoted_for_zsh(make_cluster: Callable[..., Cluster]) -> None:
    node = make_cluster(1).start().wait_leader()
    answer = node.request("POST", "/v1/collections/items", "a", {"Content-Type": "text/plain", "Host": "[::1]:8001"})
    assert "'http://[::1]:8001/v1/collections/items'" in answer.json()["detail"]
    node.request("POST", "/v1/collections/items", "{}", {"Origin": "http://[2001:db8::1]"})
    node.wait_logged(r"--cors-origin 'http://\[2001:db8::1\]'")


def test_a_refused_write_is_logged_with_its_reason(make_cluster: Callable[..., Cluster]) -> None:
    _, (follower,) = make_cluster(2, ["--follower-writes=reject", "--log-requests"]).start().wait_formed()
    assert follower.put("one", "{}").status == 403
    follower.wait_logged("403 in .*refused: a follower takes writes only from the leader")
