"""Goal: upserts that start together each take effect once, and get their own results, also if they share a request.
Method: a proxy loses the response to their commit, or lets a rival write before it."""

import pytest
from test_cases import stored
from test_upsert import COUNT

COMMIT = "POST /v1/transactions"
KEYS = [{"email": f"user{n}@example.org"} for n in range(6)]


@pytest.mark.parametrize("has_index", [False, True])
def test_a_lost_response_repeats_no_upsert(connect, cluster, name, proxy, has_index):
    client = connect([proxy])
    if has_index:
        client.collection(name, "index", "email", unique=True)
    client.upserts(name, KEYS[:3], create={"n": 1}, update=COUNT)
    proxy.once(COMMIT, "lose")
    results = client.upserts(name, KEYS, create={"n": 1}, update=COUNT)
    assert [{"email": each["email"]} for each in results] == KEYS
    assert [each["n"] for each in results] == [2, 2, 2, 1, 1, 1]
    assert sorted(results, key=lambda each: each["id"]) == stored(cluster, name)


def test_a_conflict_of_one_upsert_fails_no_other(connect, cluster, name, proxy):
    client = connect([proxy])
    [first] = client.upserts(name, KEYS[:1], create={"n": 1}, update=COUNT)
    rival = f"/v1/collections/{name}/{first['id']}"
    patched = []

    def patch_after_the_first_read(request):
        if request == "POST /v1/reads" and not patched:
            patched.append(cluster.leader.request("PATCH", rival, '{"n":10}'))

    proxy.after = patch_after_the_first_read
    results = client.upserts(name, KEYS, create={"n": 1}, update=COUNT)
    assert [each["n"] for each in results[1:]] == [1] * 5
    assert sorted(each["n"] for each in stored(cluster, name)) == [1] * 5 + [11]
