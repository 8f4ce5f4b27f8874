"""Goal: the scrub reads the disk, also on file systems that accept O_DIRECT and ignore it.
Method: a bit flips in the image of a file system, below the page cache that holds the node's snapshot."""

import mmap
import os

import mounts
import pytest
from storage.test_scrub import SCRUBS, newest, take_snapshot, wait_repaired

pytestmark = pytest.mark.long


def flip_all(image, mark):
    """A journal may have a second copy."""
    with open(image, "r+b") as file, mmap.mmap(file.fileno(), 0) as disk:
        assert disk.find(mark) >= 0
        at = 0
        while (at := disk.find(mark, at)) >= 0:
            disk[at] ^= 1


@pytest.mark.parametrize(
    "kind, option, why_not",
    [(mounts.Ext4, "data=journal", mounts.why_not), (mounts.Btrfs, "compress-force=lzo", mounts.why_no_btrfs)],
    ids=["ext4", "btrfs"],
)
def test_rot_below_the_cache_is_found(make_cluster, tmp_path, kind, option, why_not):
    if why := why_not():
        pytest.skip(why)
    mounts.enter_namespace()
    disk = kind(tmp_path / "disk", 256)
    disk.mount_options = [option]
    cluster = make_cluster(1, SCRUBS)
    (node,) = cluster.nodes
    node.data_dir = disk.point / "data"
    mark = os.urandom(32).hex()  # LZO compresses the padding, and leaves this as it is
    with disk:
        try:
            assert cluster.start().wait_leader().put("a", f'{{"mark":"{mark}","pad":"{"x" * 50000}"}}').status == 201
            take_snapshot(cluster, node)
            snapshot = newest(node, "snapshot/0*")
            if kind is mounts.Btrfs:  # it compresses an allocated file only when it rewrites that
                mounts.command("btrfs", "filesystem", "defragment", "-f", "-clzo", snapshot)
            mounts.command("sync", "--file-system", disk.point)
            assert mark.encode() in snapshot.read_bytes()  # now the cache has it
            flip_all(disk.image, mark[16:32].encode())
            wait_repaired(node, snapshot)
        finally:
            node.stop()
