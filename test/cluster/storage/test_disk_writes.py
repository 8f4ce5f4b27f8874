"""A bulk change reaches the disk once. The kernel counts the bytes that the node writes."""

import json
import re
from pathlib import Path

from lines import check_created, collection_path, import_lines

DOCUMENTS = 4000


def written_bytes(node):
    return int(re.search(r"wchar: (\d+)", Path(f"/proc/{node.pid}/io").read_text())[1])


def test_a_bulk_patch_writes_little_more_than_its_documents(make_cluster):
    node = make_cluster(1).start().wait_leader()
    parcels = collection_path("parcels")
    documents = ({"id": str(n), "code": f"c{n}", "tries": 0, "note": "x" * 640} for n in range(DOCUMENTS))
    lines = "".join(json.dumps(document) + "\n" for document in documents).encode()
    assert node.request("PUT", f"{parcels}/indexes/code?unique=true").status == 201
    check_created(import_lines(node, "parcels", lines), DOCUMENTS)

    before = written_bytes(node)
    answer = node.request("PATCH", f"{parcels}?tries:eq=0&limit=all", '{"tries":7}')
    assert answer.json()["changed"] == DOCUMENTS
    assert 0.9 < (written_bytes(node) - before) / len(lines) < 1.3
