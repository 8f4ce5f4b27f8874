"""A forget in a cluster mixed with 0.1.0-build3. It is run as old_nodes.py is, with that program."""

import pytest
from client import wait_until
from old_nodes import OLD_BINARY, restart_as, start_mixed
from process import BINARY, run
from recovery.test_forget import FORGET, erase_address, forget, grep, write_address


@pytest.mark.parametrize("leading", [OLD_BINARY, BINARY])
def test_forget_waits_for_the_upgrade(make_cluster, tmp_path, leading):
    """Goal: no node seems to forget while an old one cannot. After its upgrade, it erases what it wrote before."""
    cluster, _ = start_mixed(make_cluster, leading, BINARY if leading == OLD_BINARY else OLD_BINARY)
    (old,) = [node for node in cluster.nodes if node.binary == OLD_BINARY]
    write_address(old)
    erase_address(old)
    for node in cluster.nodes:
        assert node.request("POST", FORGET).code == ("not_found" if node is old else "cluster_too_old")
    assert "too old for 'coracle forget'" in run(tmp_path, "forget", "--node", old.address, status=1).stderr

    restart_as(cluster, old, BINARY)
    wait_until("all are known", lambda: old.request("POST", FORGET).status == 202)
    forget(old, "--check")
    assert [grep(node) for node in cluster.nodes] == [[], [], []]
