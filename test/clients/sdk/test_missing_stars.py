"""Goal: in filters and `fields`, a name looks into the elements of an array. Where it does not, the client says so."""

from operators import op
from test_cases import methods_of, stored

TEAMS = [{"id": "a", "members": [{"user": "ada", "n": 1}]}, {"id": "b", "members": []}]


def test_a_name_looks_into_an_array(connect, cluster, name):
    call, _ = methods_of(connect(), name)
    call("add_all", TEAMS)
    assert call("list", {"members.user": "ada"}, fields="members.n") == [{"members": [{"n": 1}]}]
    without_ada = {"$or": [{"members.user": op.is_null()}, {"members.user": op.ne("ada")}]}
    assert call("patch_all", without_ada, {"idle": True}) == 1
    assert call("delete_all", {"members.user": op.exists(False)}) == 1
    assert stored(cluster, name) == TEAMS[:1]


def test_indexes_and_searches_point_it_out(connect, name):
    client = connect()
    call, fail = methods_of(client, name)
    call("add_all", TEAMS[::-1])
    call("index", "members.*.n")
    call("declare_search", {"members.*.user": 1})
    assert client.warnings() == []
    assert fail("index", ["id", "members.n"], unique=True)["code"] == "array_in_path"
    refusal = fail("declare_search", {"members.user": 1})
    assert refusal["code"] == "invalid_search" and "write members.*.user." in str(refusal)
    assert call("count", {}, match="ada") == 1

    call("put", "c", {"members": {"user": "ada"}})
    call("declare_search", {"members.user": 1, "members.*.user": 1})
    assert call("count", {}, match="ada") == 2
