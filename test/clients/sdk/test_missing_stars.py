"""Goal: a path that leads through an array without a * changes no document by accident, and is pointed out."""

import json

import pytest
from test_cases import methods_of, stored
from test_transactions import begin, end

TEAMS = [{"id": "a", "members": [{"user": "ada", "n": 1}]}, {"id": "b", "members": []}]
WITHOUT_USERS = {"members.user": {"exists": False}}


def test_a_change_stops_and_shows_both_paths(connect, cluster, name):
    client = connect()
    call, fail = methods_of(client, name)
    call("add_all", TEAMS)
    either = {"$or": [{"members": {"exists": False}}, WITHOUT_USERS]}
    for conditions in WITHOUT_USERS, {"members.user": {"ne": "ada"}}, {"$not": {"members.n": 1}}, either:
        for method, *patch in ["delete_all"], ["patch_all", {"idle": True}], ["claim", {"idle": True}]:
            # A claim stops only if no other document matches.
            error = fail(method, {**conditions, "id": "a"} if method == "claim" else conditions, *patch)
            assert error["problem"]["id"] == "a" and "path members." in error["message"]
            assert "With members.*." in error["message"]
            if method != "claim":
                assert "members.*." in begin(client).begin("tx", method, name, conditions, *patch).error()["message"]
                assert "error" in end(client)
    assert stored(cluster, name) == TEAMS
    assert call("claim", WITHOUT_USERS, {"idle": True})[0] == {**TEAMS[1], "idle": True}
    assert call("delete_all", {"members.*.user": {"exists": False}}) == 1


@pytest.mark.parametrize("is_in_transaction", [False, True])
def test_a_migration_goes_on(connect, cluster, name, is_in_transaction):
    client = connect()
    client.collection(name, "add_all", TEAMS)

    def change(method, *values):
        if not is_in_transaction:
            return client.collection(name, method, *values)
        changed = begin(client).tx(method, name, *values)
        assert client.tx("get", f"{name}-other", "x") is None and end(client) == {"result": None}
        return changed

    assert change("patch_all", {**WITHOUT_USERS, "members.0": {"exists": True}}, {"old": True}) == 1
    member = {"user": "bo", "since": {"$date": "2026-01-01"}}
    assert change("patch_all", WITHOUT_USERS, {"members": {"$setTo": member}}) == 2
    assert [team["members"]["user"] for team in stored(cluster, name)] == ["bo", "bo"]


def test_the_guard_of_older_clients_names_no_change(cluster, name):
    cluster.leader.request("PUT", f"/v1/collections/{name}/a", json.dumps(TEAMS[0]))
    for guard, status in (True, 200), ("true", 200), (False, 200), ({"members": 1}, 200), ("delete", 400), (1, 400):
        read = {"path": name, "filter": WITHOUT_USERS, "guard": guard}
        assert cluster.leader.request("POST", "/v1/reads", json.dumps({"reads": [read]})).status == status, guard


def test_plans_indexes_and_searches_point_it_out(connect, name):
    client = connect()
    call, _ = methods_of(client, name)
    call("add_all", TEAMS[::-1])
    assert "write members.*.user." in call("explain", {"members.user": "ada"})["warning"]
    assert "write members.*.n." in call("explain", {}, sum="members.n")["warning"]
    assert "write members.*.user." in call("explain", {}, q="ada", search="members.user")["warning"]
    assert "warning" not in call("explain", {"members.*.user": "ada", "members.none": 1})
    call("index", "members.*.n")
    call("declare_search", {"members.*.user": 1})
    assert client.warnings() == []
    call("index", ["id", "members.n"], unique=True)
    call("declare_search", {"members.user": 1})
    of_index, of_search = client.warnings()
    assert "write members.*.n." in of_index and "write members.*.user." in of_search
