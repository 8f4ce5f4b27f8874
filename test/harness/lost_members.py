"""What version 0.1.0 did to some snapshots: see docs/internals/disk-format.md, "Snapshots"."""

import json
import struct

from checksums import BLOCK, u32, xxh3
from client import wait_until

MEMBERS_AT = 84


def numbered(node, folder):
    """The snapshots or the segments, oldest first. A file that is being written, or is spare, has a word for a name."""
    return sorted((node.data_dir / folder).glob("[0-9a-f]" * 16))


def lose_members(node):
    """Of every snapshot. A node that ends soon after it wrote one still has the older one, with the members."""
    for path in numbered(node, "snapshot"):
        path.write_bytes(without_members(path.read_bytes()))


def without_members(data):
    at = MEMBERS_AT + u32(data, MEMBERS_AT - 4) + 8
    other = data[0:80] + struct.pack("<I", 21) + b'{"of a command": 17.0'
    seed = xxh3(other)
    other += struct.pack("<Q", seed)
    for number, begin in enumerate(range(at, len(data), BLOCK + 8)):
        end = min(begin + BLOCK, len(data) - 8)
        block = data[begin:end]
        other += block + struct.pack("<Q", xxh3(block, seed + number))
    return other


def write_a_segment(leader, nodes):
    """Writes more than a segment of the log has, and waits until a snapshot has replaced the segments of before on each
    node. The entries with the members are gone then."""
    before = [segment for node in nodes for segment in numbered(node, "log")]
    large = json.dumps({"filler": "x" * 900_000})
    with leader.connect() as connection:
        puts = [("PUT", f"/v1/collections/items/{i % 20}", large if i % 10 == 0 else "{}", {}) for i in range(250)]
        # A response repeats its document, and a node stops reading while a large response is unread. So only one
        # large request is under way.
        for start in range(0, len(puts), 10):
            assert {answer.status for answer in connection.pipeline(puts[start:start + 10])} <= {200, 201}
    wait_until("the earlier segments are gone", lambda: not any(segment.exists() for segment in before))
