"""Goal: with a filter on a document's URL, another tenant's document looks like a missing one and is never written,
at the leader and at a follower, over HTTP and with the commands."""

import json
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import request_following
from cluster import Maker
from process import run

USAGE, MISSING = 2, 3
THEIRS = {"tenant": 2, "secret": "x"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("nodes"))
    cluster = maker(3, ["--follower-writes", "forward"]).start()
    cluster.leader, cluster.followers = cluster.wait_formed()
    yield cluster
    maker.close()


def send(node, method, path, body=None, headers=None):
    return request_following(node, method, path, None if body is None else json.dumps(body), headers, 30)


def test_no_write_gets_through_while_the_tenant_changes(cluster):
    """Only the mover gives the document to tenant 2, and takes it back on condition that it is unchanged."""
    path, is_done = "/v1/collections/moving/a", False

    def write(seed):
        rng, statuses = random.Random(seed), set()
        while not is_done:
            method, body = rng.choice([("PUT", {"tenant": 1}), ("PATCH", {"by": seed}), ("DELETE", None)])
            key = rng.choice([{}, {"Idempotency-Key": str(rng.random())}])
            answer = send(rng.choice(cluster.nodes), method, f"{path}?tenant:eq=1", body, key)
            assert answer.status in (200, 204, 404) and b"secret" not in answer.body, answer
            statuses.add(answer.status)
        return statuses

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, seed) for seed in range(4)]
        try:
            for _ in range(100):
                given = send(cluster.leader, "PUT", path, THEIRS)
                back = send(cluster.leader, "PUT", path, {"tenant": 1}, {"If-Match": given.header("ETag")})
                assert back.status == 200, back
        finally:
            is_done = True
        assert set().union(*(writer.result() for writer in writers)) == {200, 204, 404}


def test_a_read_of_one_document_is_not_told_to_drop_its_filter(cluster):
    def read(**fields):
        return send(cluster.leader, "POST", "/v1/reads", {"reads": [fields]})

    assert send(cluster.leader, "PUT", "/v1/collections/memos/7", THEIRS).status == 201
    for condition in ({"filter": {"tenant": 1}}, {"where": ["tenant:eq=1"]}):
        answer = read(path="memos/7", **condition)
        assert answer.status == 400 and b"Use a query with the id in its filter" in answer.body
    for tenant in (1, 2):
        answer = read(path="memos", filter={"id": 7, "tenant": tenant})
        assert answer.status == 200 and (b"secret" in answer.body) == (tenant == 2)


def test_commands(cluster, tmp_path):
    def coracle(*words, status=0):
        done = run(tmp_path, *words, status=status, CORACLE_NODE=cluster.followers[0].address)
        return done.stderr if status else done.stdout

    coracle("put", "bills", "a=", json.dumps(THEIRS))
    coracle("put", "bills", "b", json.dumps(THEIRS))
    calls = [["get"], ["put", '{"tenant":2}'], ["patch", '{"n":1}'], ["delete", "--dry-run"], ["delete"]]
    for command, *rest in calls:
        error = coracle(command, "bills", "a=", *rest, "--where", "tenant:eq=1", status=MISSING)
        assert "bills has no document a= that matches" in error
        assert "is empty" in coracle(command, "bills", "a=", *rest, "--where", "{}", status=USAGE)
        assert "not a filter" in coracle(command, "bills", "a=", *rest, "--where", "create=true", status=USAGE)
    assert json.loads(coracle("get", "bills", "a=")) == {"id": "a=", **THEIRS}
    for command, *rest in calls:
        coracle(command, "bills", "a=", *rest, "--where", "tenant:gt=1", "--where", '{"tenant":2}')
    assert coracle("count", "bills") == "1\n"

    mine = ["--where", "tenant:eq=2"]
    assert "exclude each other" in coracle("patch", "bills", "b", "{}", "--create", *mine, status=USAGE)
    assert "exclude each other" in coracle("put", "bills", "b", "{}", "--if-missing", *mine, status=USAGE)
    assert "put --where before each" in coracle("delete", "bills", *mine, "n:eq=1", "--yes", status=USAGE)
    coracle("delete", "bills", "", *mine, "--yes", status=USAGE)
    assert coracle("count", "bills") == "1\n"
    coracle("delete", "bills", "b", "--atomic=false", "--where", '{"tenant":2}')
    assert coracle("count", "bills") == "0\n"


def test_another_tenants_document_looks_missing(cluster):
    """The document has a child that would refuse its delete, which must not show either."""
    leader, invoices = cluster.leader, "/v1/collections/invoices"
    assert send(leader, "PUT", f"{invoices}/7", THEIRS).status == 201
    assert send(leader, "PUT", "/v1/collections/lines/references/invoice?to=invoices").status < 300
    assert send(leader, "POST", "/v1/collections/lines", {"invoice": "7"}).status == 201
    send(leader, "POST", "/v1/tokens", {"name": "admin", "may": "manage"})
    token = send(leader, "POST", "/v1/tokens", {"name": "shop", "may": "write", "collections": ["invoices"]}).json()
    limited = {"Authorization": f"Bearer {token['token']}"}

    def seen(answer):
        """Only the times differ between two responses."""
        return answer.status, answer.body, answer.headers | {"date": "", "server-timing": ""}

    for node in (leader, cluster.followers[0]):
        for method, body in (("GET", None), ("HEAD", None), ("PUT", {}), ("PATCH", {"n": 1}), ("DELETE", None)):
            for condition in ({}, {"If-Match": '"1"'}, {"If-None-Match": "*"}):
                other, missing = (
                    seen(send(node, method, f"{invoices}/{id}?tenant:eq=1", body, limited | condition)) for id in (7, 8)
                )
                assert other == missing and other[0] == 404
                assert b"PUT" not in other[1], "a PUT without the filter would overwrite the other tenant's document"
        assert send(node, "GET", invoices, None, limited).json() == [{"id": "7", **THEIRS}]
        assert send(node, "DELETE", f"{invoices}/7?tenant:eq=2", None, limited).code == "still_referenced"
