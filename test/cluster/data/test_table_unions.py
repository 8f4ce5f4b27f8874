"""A patch's null within the unions of a table."""

import json
from typing import Any

TEXT, NULLABLE = {"type": "string"}, {"type": ["string", "null"], "default": "x"}
CAT = {"properties": {"kind": {"const": "cat"}, "note": NULLABLE, "name": TEXT}}
DOG = {"kind": {"const": "dog"}}
FIELDS = {
    "one": {"oneOf": [CAT, {"properties": DOG}]},
    "both": {"anyOf": [CAT, {"properties": DOG | {"note": NULLABLE}}, {"type": "null"}]},
    "mixed": {"oneOf": [{"properties": DOG | {"note": TEXT}}, CAT]},
    "open": {"oneOf": [CAT, {"properties": DOG, "additionalProperties": True}]},
    "forbidden": {"allOf": [CAT, {"properties": {"note": TEXT}}]},
    "map": {"propertyNames": {"enum": ["kind", "note", "name"]}, "additionalProperties": {"type": ["string", "null"]}},
}


def test_null_is_stored_if_an_alternative_is_nullable(trio: Any) -> None:
    node = trio.wait_leader()
    document = dict.fromkeys(FIELDS, {"kind": "cat", "note": "a", "name": "b"})
    merge = dict.fromkeys(FIELDS, {"note": None, "name": None})
    operations = [{"op": op, "path": f"/{field}/{name}", "value": None}
                  for field in FIELDS for name in ("note", "name") for op in ("add", "remove")]
    removed: dict[str, Any] = {"id": "a", **dict.fromkeys(FIELDS, {"kind": "cat"})}
    completed = removed | dict.fromkeys(["one", "both", "mixed", "open"], {"kind": "cat", "note": None})
    completed["forbidden"] = {"kind": "cat", "note": "x"}
    for kind, expected in (("strict", removed), ("table", completed)):
        path = f"/v1/collections/{kind}"
        declared = node.request("PUT", f"{path}/schema/current?{kind}=true", json.dumps({"properties": FIELDS}))
        assert declared.status == 201
        for patch in (merge, operations):
            assert node.request("PUT", f"{path}/a", json.dumps(document)).status in (200, 201)
            assert node.request("PATCH", f"{path}/a", json.dumps(patch)).json() == expected
