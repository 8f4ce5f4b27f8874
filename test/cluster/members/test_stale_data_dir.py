"""A data directory is put back from an older copy, as a snapshot of a virtual machine is, or one made with rsync."""

import shutil

from client import wait_until
from documents import wait_same


def test_a_follower_gets_what_its_copy_lacks(trio):
    """Goal: the node has everything again, without another leader, and counts in full: writes go on without the
    third."""
    leader, (follower, other) = trio.wait_formed()
    copy = follower.folder / "copy"
    assert follower.stop() == 0
    shutil.copytree(follower.data_dir, copy)
    follower.start()
    trio.wait_formed()
    for number in range(20):
        assert leader.put(f"d{number}", "{}").status == 201
    wait_same(trio.nodes)
    term = leader.about()["term"]

    assert follower.stop() == 0
    follower.wipe()
    copy.rename(follower.data_dir)
    follower.start()
    follower.wait_logged(r"WARN .*an old copy: it lacks \d+ entries that the node had acknowledged")
    follower.wait_logged("INFO .*has recovered all log entries")
    leader.wait_logged(f"WARN .*the data directory of {follower.name} is an old copy")
    assert len(wait_same(trio.nodes)) == 20
    wait_until("the same leader", lambda: trio.wait_formed()[0] is leader)
    assert leader.about()["term"] == term

    other.kill()
    assert leader.put("after", "{}").status == 201
