"""Goal: `coracle import` names the wrappers of a file from mongoexport, and --extended-json makes plain values."""

import json
from decimal import Decimal

from process import run

OID = "65f1c2d3e4a5b60718293a4b"
VALUES = [
    ([{"$oid": OID}, {"deep": {"$numberInt": "-7"}}], [OID, {"deep": -7}]),
    ({"$numberLong": "9007199254740993"}, 9007199254740993),
    ({"$numberDecimal": "0.1000000000000000000000000000000001"}, Decimal("0.1000000000000000000000000000000001")),
    ({"$numberDouble": "1.5E+3"}, 1500),
    ({"$date": "2026-01-02T03:04:05Z"}, "2026-01-02T03:04:05.000Z"),
    ({"$date": "2026-01-02 00:04:05.5+0130"}, "2026-01-01T22:34:05.500Z"),
    ({"$date": {"$numberLong": "-1"}}, "1969-12-31T23:59:59.999Z"),
    ({"$date": 86400000}, "1970-01-02T00:00:00.000Z"),
    ({"$binary": {"base64": "AAECAwQFBgcICQoLDA0ODw==", "subType": "04"}}, "00010203-0405-0607-0809-0a0b0c0d0e0f"),
    ({"$binary": {"base64": "AAE=", "subType": "00"}}, "AAE="),
    ({"$undefined": True}, None),
    *[(same, same) for same in ({"$oid": OID, "a": 1}, {"a": 1, "$oid": OID}, '{"$oid":"a"}', {"$minKey": 1})],
]
WITHOUT_VALUE = [
    {"$numberDouble": "NaN"}, {"$numberInt": '1,"admin":true'}, {"$date": "2026-02-30T00:00:00Z"}, {"$oid": 1},
    {"$date": {"$numberLong": "9223372036854775807"}},
    {"$date": "2026-01-02T03:04:05+24:00"}, {"$date": "2026-01-02T03:04:05-0160"},
]


def test_wrappers_are_named_or_unwrapped(shared_trio, tmp_path):
    leader, file = shared_trio.wait_leader(), tmp_path / "mongo.json"

    def load(values, *options, status=0, indent=None):
        documents = [{"_id": {"$oid": f"{n:024}"}, "v": value} for n, value in enumerate(values)]
        file.write_text("\n".join(json.dumps(each, indent=indent) for each in documents))
        words = [str(file), "--id=_id", "--existing=replace", "--node", leader.address, *options]
        return run(tmp_path, "import", *words, status=status).stderr

    def stored():
        return [each["v"] for each in json.loads(leader.get("/v1/collections/mongo").body, parse_float=Decimal)]

    wrapped, plain = map(list, zip(*VALUES))
    assert "Extended JSON" not in load([1])
    said = load(wrapped)
    assert '"$oid", "$date"' in said and "--extended-json" in said and stored() == wrapped
    for indent in (None, 2):
        assert "Extended JSON" not in load(wrapped, "--extended-json", indent=indent)
        assert stored() == plain

    said = load(WITHOUT_VALUE, "--extended-json", status=1)
    assert said.count("has no plain value") == len(WITHOUT_VALUE) and " --extended-json" in said
    assert stored() == plain and '"NaN"' in (tmp_path / "mongo.refused.ndjson").read_text()
