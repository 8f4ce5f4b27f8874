"""A collection as CSV, from real nodes: other readers understand it, and it imports again to the same values."""

import csv
import io
import json

from process import run

CSV = {"Accept": "text/csv"}
DOCUMENTS = [
    {"id": "=a", "text": "=1+1", "number": 1.25, "code": "01067", "any": [1, {"b": 'say "hi"'}]},
    {"id": "b", "text": 'Säge, "groß"\r\n+ zwei', "number": -9007199254740993, "code": "80331", "any": "[1]"},
    {"id": "c", "text": "'s-Hertogenbosch", "number": 1e-05, "code": "89014103211118510720", "any": True},
    {"id": "d", "text": "", "any": "true", "@name": " -5 "},
]


def test_an_export_imports_again(trio, tmp_path):
    """Goal: a follower exports for a token that may read only this collection. Python's reader finds no formula in the
    file, and `coracle import --exported` makes the same documents of it."""
    leader, (follower, _) = trio.wait_formed()
    for document in DOCUMENTS:
        assert leader.put(document["id"], json.dumps(document)).status == 201
    rights = json.dumps({"name": "shop", "may": "read", "collections": ["items"]})
    token = leader.request("POST", "/v1/tokens", rights).json()["token"]
    headers = {**CSV, "Authorization": f"Bearer {token}"}
    assert follower.get("/v1/collections/others", headers=headers).status == 403
    table = follower.get("/v1/collections/items", headers=headers).body

    rows = list(csv.DictReader(io.StringIO(table.decode("utf-8-sig"), newline=""), strict=True))
    assert [row["text"] for row in rows] == ["'=1+1", DOCUMENTS[1]["text"], "''s-Hertogenbosch", ""]
    assert not [cell for row in rows for cell in (*row, *row.values()) if cell.startswith(tuple("=+-@"))]

    (tmp_path / "copy.csv").write_bytes(table)
    run(tmp_path, "import", tmp_path / "copy.csv", "--exported", "--yes", "--node", leader.address, status=0)
    assert leader.get("/v1/collections/copy").json() == DOCUMENTS
