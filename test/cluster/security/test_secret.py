"""The cluster's secret is replaced while clients write."""

import functools
import os
import re
import signal

import kernel
from background import Background
from client import wait_until
from documents import Writer, wait_same


def reload(node):
    """Returns when the node has said what came of SIGHUP."""

    def reads():
        return len(re.findall("are now encrypted with|the secret file is unchanged", node.log()))

    before = reads()
    node.send_signal(signal.SIGHUP)
    wait_until(f"{node} has read it", lambda: reads() > before)


def test_the_secret_is_replaced_without_a_pause(trio):
    """Goal: no write fails, no leader changes, and the old secret is worth nothing in the end. Method: each node is
    told in turn, by SIGHUP, that its file has the new secret as its second line, then as its first, then alone. Between
    two nodes one is killed and started, so that streams open between nodes with different lines."""
    leader, followers = trio.wait_formed()
    path = trio.folder / "secret"
    old = path.read_text()
    new = os.urandom(32).hex() + "\n"

    def write(text):
        path.write_text(text)
        for count, node in enumerate(trio.nodes):
            reload(node)
            if count == 1:
                followers[0].kill()
                followers[0].start()
                followers[0].wait_ready()

    with Writer([leader]) as writer:
        path.write_text(old + new + old)
        leader.send_signal(signal.SIGHUP)
        wait_until("three lines are refused", lambda: "the old secret stays in use: " in leader.log())
        for text in (old + new, new + old, new):
            write(text)
        stranger = trio.new_node("x")
        path.write_text(old)
        stranger.start()
        wait_until("the others cannot open what it says", lambda: leader.view()["datagrams_unopened"] > 0)
    assert trio.wait_formed(trio.nodes)[0] is leader
    assert not writer.unexpected and len(writer.acknowledged) > 10
    assert len(trio.leaders_of_terms()) == 1
    wait_same(trio.nodes)


def test_streams_end_with_their_secret(trio):
    """Goal: a node that has only the old secret gets no further documents. The others move to new streams before that
    secret is dropped, so no forwarded write fails, and the leader stays."""
    leader, followers = trio.wait_formed()
    path, kept = trio.folder / "secret", trio.folder / "kept"
    old, new = path.read_text(), os.urandom(32).hex() + "\n"
    kept.touch(0o600)
    kept.write_text(old)
    outsider = trio.new_node("x")
    outsider.options = [str(kept) if word == str(path) else word for word in outsider.options]
    trio.nodes.append(outsider.start())
    outsider.wait_logged("following ")
    by_a_proxy = {"Via": "1.1 proxy", "Content-Type": "application/json"}

    def streams():
        """The leader's ends of them, for the two followers."""
        return {port for node in followers for port in kernel.ports_connected_to(leader.pid, node.port)}

    def replace(text):
        path.write_text(text)
        for node in (leader, *followers):
            reload(node)

    def write(connection):
        assert connection.request("PUT", "/v1/collections/items/a", b"{}", by_a_proxy).status == 200

    assert leader.put("a", "{}").status == 201
    with Background([functools.partial(write, node.connect()) for node in 2 * followers]):
        wait_until("each has a stream for the log, one for writes and a spare", lambda: len(streams()) == 6)
        former = streams()
        replace(old + new)
        replace(new + old)
        wait_until("all streams are new", lambda: len(streams()) == 6 and not streams() & former)
        replace(new)

    assert leader.put("later", "{}").status == 201
    wait_until("it has no stream", lambda: not kernel.ports_connected_to(leader.pid, outsider.port))
    assert outsider.get("/v1/collections/items/later?consistency=stale").status == 404
    assert len(trio.leaders_of_terms()) == 1
