"""Goal: all clients declare schemas alike, tell where a document violates one, and keep their queues and locks sane
in a collection that has one."""

import json

from test_cases import increment, kind, methods_of
from test_jobs import put_job, stored

PRICED = {"properties": {"price": {"type": "number", "maximum": {"$exact": "12345678901234567890.1"}}}}


def place(error):
    violation = error["violation"]
    assert "price" in violation["detail"] and violation["detail"] in error["message"]
    return error["code"], violation["path"], violation["rule"]


def test_a_collection(connect, proxy, name):
    client = connect([proxy])
    declare_read_and_remove(client, name)
    write_in_each_way(client, proxy, f"{name}-writes")


def declare_read_and_remove(client, name):
    call, fail = methods_of(client, name)
    call("add_all", [{"id": "a", "price": 1}, {"id": "b", "price": "2"}])
    check = call("schema", PRICED, dry_run=True)
    assert (check["checked"], check["violations"], [each["id"] for each in check["documents"]]) == (2, 1, ["b"])
    error = fail("schema", PRICED)
    assert kind(error) == ("Conflict", "documents_violate_schema")
    assert error["problem"]["documents"] == check["documents"]
    assert kind(fail("schema", {"type": "price"})) == ("CoracleError", "invalid_schema")
    for schema, options in ((None, {}), ("{}", {}), ([], {}), (True, {"dry": True}), (True, {"existing": "merge"})):
        assert fail("schema", schema, **options)["error"] == "misuse"
    assert (call("get_schema"), call("remove_schema")) == (None, False)

    for schema in (False, PRICED):
        assert call("schema", schema, existing="keep")["checked"] == 0
        assert call("get_schema") == schema
    assert (call("remove_schema"), call("get_schema")) == (True, None)


def write_in_each_way(client, proxy, name):
    call, fail = methods_of(client, name)
    call("schema", PRICED)
    call("put", "a", {"price": 1})
    bad = {"price": "1"}
    for method, *values in (["add", bad], ["put", "a", bad], ["patch", "a", bad], ["claim", {"price": 1}, bad]):
        assert place(fail(method, *values)) == ("schema_violated", "/price", "type")
    assert place(fail("patch", "a", {"price": increment(10**20)})) == ("schema_violated", "/price", "maximum")
    for code, error in (
        ("schema_violated", fail("patch_all", {"price": 1}, bad)),
        ("import_incomplete", fail("add_all", [{}, {"id": "a", **bad}], existing="replace")),
    ):
        assert (place(error), error["violation"]["id"]) == ((code, "/price", "type"), "a")

    # The function does not run again, although it has read.
    assert client.begin("transact").event() == {"run": 1}
    client.tx("put", name, "a", {**client.tx("get", name, "a"), **bad})
    assert place(client.begin("end").error()) == ("transaction_failed", "/price", "type")

    proxy.once("PUT", "lose")
    error = fail("put", "a", bad)
    assert (error["code"], error["unknown"]) == ("schema_violated", False)


def test_queues_and_locks(connect, cluster, name):
    client = connect()
    work_with_only_the_fields_of_a_push(client, cluster.leader, name)
    outlast_a_job_that_a_new_schema_rejects(client, cluster.leader, f"{name}-changed")
    fail_to_lock_at_once(client, name)


def work_with_only_the_fields_of_a_push(worker, node, name):
    fields = {"data": {"type": "string"}, "state": {}, "due": {}, "tries": {}}
    put_job(node, name, "a-old", data=1, due=0)
    worker.collection(name, "schema", {"properties": fields, "additionalProperties": False}, existing="keep")
    worker.collection(f"{name}.workers", "schema", False)
    assert worker.begin("push", name, 2).error()["violation"]["path"] == "/data"
    for id in "bc":
        put_job(node, name, id)
    assert worker.begin("work", name, tries=1).event() == {"job": "b", "tries": 1}
    assert worker.begin("end", fail="The schema has no place for this.").event() == {"job": "c", "tries": 1}
    worker.end(stop=True)
    assert {id: job["state"] for id, job in stored(node, name).items()} == {"a-old": "ready", "b": "failed"}


def outlast_a_job_that_a_new_schema_rejects(worker, node, name):
    for id in "ab":
        put_job(node, name, id)
    assert worker.begin("work", name).event()["job"] == "a"
    worker.collection(name, "schema", {"properties": {"data": {"const": "b"}}}, existing="keep")
    assert worker.begin("end", fail="It cannot even be put back.").event()["job"] == "b"
    worker.end(stop=True)


def fail_to_lock_at_once(client, name):
    client.collection("locks", "schema", {"properties": {"id": {"not": {"const": name}}}}, existing="keep")
    try:
        assert client.begin("lock", name).error()["code"] == "schema_violated"
    finally:
        client.collection("locks", "remove_schema")


def test_null_and_missing_objects(connect, name):
    call, fail = methods_of(connect(), name)
    schema = {"properties": {"owner": {"type": "string", "nullable": True}}, "required": ["owner"]}
    assert fail("schema", schema)["code"] == "invalid_schema"
    check = call("schema", schema, strict=False)
    assert check["ignored"] == ["/properties/owner/nullable"] and len(check["warnings"]) == 1
    assert "warnings" not in call("schema", schema, nullable=True)
    assert "setTo" not in fail("patch", "a", {"other": None}, create=True)["message"]
    made = call("patch", "a", {"owner": "x", "stats": {"views": increment(1)}, "seen": {"by": "y"}}, create=True)
    assert made == {"id": "a", "owner": "x", "stats": {"views": 1}, "seen": {"by": "y"}}
    for patch in ({"owner": None}, {"owner": None, "n": increment(1)}):
        for method, target in (("patch", "a"), ("patch_all", {"owner": "x"})):
            assert "setTo(null)" in fail(method, target, patch)["message"]
    assert call("patch", "a", {"owner": {"$setTo": None}, "seen": {"$setTo": {}}}) == dict(made, owner=None, seen={})


def test_a_table_keeps_the_keywords_that_it_has_as_notes(connect, cluster, name):
    """If x-removed began to act, a program that declares its table at each start would delete the field."""
    schema = {"properties": {"a": {}}, "additionalProperties": True, "x-removed": ["b"]}
    path = f"/v1/collections/{name}/schema/current?table=true&extended=false"
    assert cluster.leader.request("PUT", path, json.dumps(schema)).status == 201
    call, _ = methods_of(connect(), name)
    document = call("put", "d", {"a": 1, "b": 2})
    for options in {}, {"table": True}:
        assert "extended" not in call("schema", schema, existing="fill", **options)
        assert call("get", "d") == document == {"id": "d", "a": 1, "b": 2}
