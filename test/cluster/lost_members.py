"""What version 0.1.0 did to some snapshots: see docs/internals/disk-format.md, "Snapshots"."""

import json
import struct

from checksums import BLOCK, u32, xxh3

MEMBERS_AT = 84


def lose_members(node):
    """Of the newest snapshot."""
    path = max((node.data_dir / "snapshot").iterdir())
    data = path.read_bytes()
    at = MEMBERS_AT + u32(data, MEMBERS_AT - 4) + 8
    other = data[0:80] + struct.pack("<I", 21) + b'{"of a command": 17.0'
    seed = xxh3(other)
    other += struct.pack("<Q", seed)
    for number, begin in enumerate(range(at, len(data), BLOCK + 8)):
        end = min(begin + BLOCK, len(data) - 8)
        block = data[begin:end]
        other += block + struct.pack("<Q", xxh3(block, seed + number))
    path.write_bytes(other)


def write_a_segment(leader):
    """More than a segment of the log has: the first entries, with the members, are gone then."""
    large = json.dumps({"filler": "x" * 900_000})
    with leader.connect() as connection:
        puts = [("PUT", f"/v1/collections/items/{i % 20}", large if i % 10 == 0 else "{}", {}) for i in range(250)]
        assert {answer.status for answer in connection.pipeline(puts)} <= {200, 201}
