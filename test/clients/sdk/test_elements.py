"""Goal: a position in a patch changes that element, and an increment does not change what the rest of a patch means.
Method: each patch is sent with and without an increment, and a transaction reads its result before the node has it."""

import json
import subprocess

import pytest
from conftest import DRIVERS, ROOT
from operators import op
from test_cases import increment, methods_of, stored
from test_reads import fill
from test_transactions import begin, end

REFUSED = "refused"
LINES = [{"sku": "oar", "n": 1}, {"sku": "sail", "n": 2}]
# Each case has a field's value, its patch, and the result.
CASES = [
    (LINES, {"1": {"n": 3}}, [LINES[0], {"sku": "sail", "n": 3}]),
    (LINES, {"1": {"n": None}, "0": 7}, [7, {"sku": "sail"}]),
    (LINES, {"0": {"$setTo": {"n": None}}}, [{"n": None}, LINES[1]]),
    (LINES, {"0": {"$setTo": None}}, [None, LINES[1]]),
    (LINES, {"1": {"n": increment(1), "sku": "jib"}}, [LINES[0], {"sku": "jib", "n": 3}]),
    (LINES, {"1": {}}, LINES),
    ([[1, 2], [3]], {"0": {"1": 5}}, [[1, 5], [3]]),
    ([None, None], {"0": {"k": 1}, "1": {"k": {"1": 2}}}, [{"k": 1}, {"k": {"1": 2}}]),
    (list(range(200)), {"199": "z", "70": "m"}, [*range(70), "m", *range(71, 199), "z"]),
    (["a", "b"], {"0": None}, REFUSED),
    ({"1": "a"}, {"1": "b", "2024": {"7": None}}, {"1": "b", "2024": {}}),
    (None, {"0": "a"}, {"0": "a"}),
    (None, {}, {}),
    ({"a": 1}, {"b": {"c": {}}}, {"a": 1, "b": {"c": {}}}),
    ([None], {"0": {"n": increment(1)}}, [{"n": 1}]),
    ("text", {"a": {"b": 1}}, REFUSED),
    ({"a": 5}, {"a": {}}, REFUSED),
    (["a"], {}, REFUSED),
    (["a"], {"0": {"k": 1}}, REFUSED),
    ([], {"2024": 5}, REFUSED),
    (["a"], {"0": "b", "name": "c"}, REFUSED),
    (["a"], {"01": "b"}, REFUSED),
    (["a"], {"0": "b", "5": "c"}, REFUSED),
    (["a"], {"1": "b"}, REFUSED),
    (["a"], {"-": "b"}, REFUSED),
    (["a"], {"$setTo": {"k": 1}}, {"k": 1}),
    (["a"], {"n": increment(1)}, REFUSED),
    (5, {"n": increment(1)}, REFUSED),
]


@pytest.mark.parametrize("beside", [{}, {"count": increment(1)}], ids=["alone", "beside-increment"])
def test_what_a_patch_means(connect, cluster, name, beside):
    fill(cluster.leader, name, [{"id": str(id), "field": old} for id, (old, *_) in enumerate(CASES)])
    client = connect()

    def outcome(*command):
        event = client.begin(*command).event()
        return event["result"]["field"] if "result" in event else event["code"] == "patch_not_applicable" and REFUSED

    for id, (old, patch, wanted) in enumerate(CASES):
        begin(client).tx("patch", name, id, {"field": patch, **beside})
        assert outcome("tx", "get", name, id) == wanted, (old, patch)
        assert end(client, fail="Undo.")["message"] == "Undo."
        assert outcome("collection", name, "patch", id, {"field": patch, **beside}) == wanted, (old, patch)


def test_every_call_with_a_patch(connect, cluster, name):
    client = connect()
    call, _ = methods_of(client, name)
    call("add_all", [{"id": "a", "tags": [0] * 4}, {"id": "b", "tags": {"x": 0}}])
    everything = {"id": op.exists()}
    call("patch_all", everything, {"tags": {"0": 1}})
    call("claim", everything, {"tags": {"1": 2}})
    begin(client).tx("patch_all", name, everything, {"tags": {"2": 3}})
    assert end(client) == {"result": None}
    begin(client).tx("patch", name, "a", {"tags": {"3": 4}})
    assert end(client) == {"result": None}
    assert [document["tags"] for document in stored(cluster, name)] == [[1, 2, 3, 4], {"x": 0, "0": 1, "2": 3}]


@pytest.mark.parametrize("beside", [{}, {"count": increment(1)}], ids=["alone", "beside-increment"])
def test_a_new_dotted_name_is_refused(connect, cluster, name, beside):
    fill(cluster.leader, name, [{"id": "a"}, {"id": "b", "address.city": "Oban"}])
    client = connect()
    patch = {"address.city": "Rye", **beside}
    assert client.begin("collection", name, "patch", "a", patch).event()["code"] == "invalid_patch"
    assert client.collection(name, "patch", "b", patch)["address.city"] == "Rye"
    assert stored(cluster, name)[0] == {"id": "a"}


def test_only_the_type_of_the_rfc_replaces_the_array(cluster, name):
    path = f"/v1/collections/{name}/a"
    for media, wanted in ("json", [LINES[0], 3]), ("merge-patch+json", {"1": 3}):
        cluster.leader.request("PUT", path, json.dumps({"lines": LINES}))
        reply = cluster.leader.request("PATCH", path, '{"lines":{"1":3}}', {"Content-Type": f"application/{media}"})
        assert reply.json()["lines"] == wanted


def test_an_undefined_element_leaves_its_array(cluster, name):
    program = f"""
        import {{ Coracle, increment }} from '{(ROOT / "sdk/js/coracle.js").as_uri()}';
        const lists = new Coracle(['{cluster.leader.url}']).collection('{name}');
        await lists.put('a', {{ y: [1, 2], z: {{ y: [[3]] }} }});
        const patch = {{ y: {{ 0: undefined }}, z: {{ y: {{ 0: {{ 0: undefined }} }} }} }};
        await lists.patch('a', patch);
        console.log(JSON.stringify(await lists.patch('a', {{ ...patch, n: increment(1) }})));
    """
    printed = subprocess.check_output([DRIVERS["js"][0], "--input-type=module", "-e", program])
    assert json.loads(printed) == {"id": "a", "y": [1, 2], "z": {"y": [[3]]}, "n": 1}


def test_an_operator_of_other_libraries_does_not_replace_a_number(connect, name):
    client = connect()
    client.collection(name, "patch", "a", {"n": 5, "increment": 1, "a": {"decrement": "Less"}}, create=True)
    for changes in ({"n": {"decrement": 1}}, {"n": {"multiply": 2}, "count": increment(1)}):
        assert client.begin("collection", name, "patch", "a", changes).error()["code"] == "patch_not_applicable"
    assert client.collection(name, "get", "a")["n"] == 5
