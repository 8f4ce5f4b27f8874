"""Statuses that take more to see than a request (test_api_matrix.py has those): a limit that is met, a
leader without its followers, bodies and headers that are refused by every path. With the suites of
test/clients it sees to it that each status of openapi.json is seen (test/clients/api/statuses.js)."""

import contextlib
import functools
import itertools
import select

import pytest
from api_rows import WITH_UNFINISHED, Place
from background import Background
from client import DEADLINE_S, NETWORK_ERRORS, observe, request_bytes, wait_until

COLLECTION, DOCUMENT = "/v1/collections/statuses", "/v1/collections/statuses/d"
TRANSACTIONS = "/v1/transactions"
LEADER = "/v1/cluster/leader"
FORGET, UPGRADE, BACKUPS = "/v1/cluster/forget", "/v1/cluster/upgrade", "/v1/cluster/backups"
SIZE, MEMBERS = "/v1/cluster/size", "/v1/cluster/members/"
INDEX, INDEXES = COLLECTION + "/indexes/n", "/v1/indexes"
SCHEMA, SCHEMAS = COLLECTION + "/schema/current", "/v1/schemas"
SEARCH, FIELDS = COLLECTION + "/search/current", '{"fields":{"n":1}}'
NEXT_IDS = "/v1/collections/numbered/ids/next"
TOKENS, TOKEN = "/v1/tokens", "/v1/tokens/t"
OF_THE_NODE = ["/", "/livez", "/readyz", "/openapi.json", "/metrics", "/v1/changes"]
OF_THE_NODE += ["/v1/cluster", "/v1/cluster/events", "/v1/activity", COLLECTION + "/undo/forecast"]
OF_DATA = ["/v1/collections", COLLECTION, DOCUMENT, INDEX, INDEXES, SCHEMA, SCHEMAS, SEARCH, "/v1/searches", TOKENS]
REFERENCE = "/v1/collections/children/references/parent"
OF_DATA += [REFERENCE, "/v1/references"]
NDJSON = {"Content-Type": "application/x-ndjson"}
ALL = "/v1/collections"
BACKUP = '{"coracle_backup":1,"revision":1,"documents":1}\n{"collection":"backup","document":%s}\n'
BACKUP += '{"end":true,"documents":1}\n'
BIG = '{"v":"%s"}' % ("x" * 2000)
TRANSACTION = '{"operations":[{"method":"put","path":"statuses/%s","body":%s}]}'
WRITES = {  # some write of each kind: method, path, body
    "POST": lambda body="{}", name=None: ("POST", COLLECTION, body),
    "PUT": lambda body="{}", name="d": ("PUT", f"{COLLECTION}/{name}", body),
    "PATCH": lambda body="{}", name="d": ("PATCH", f"{COLLECTION}/{name}", body),
    "DELETE": lambda body=None, name="d": ("DELETE", f"{COLLECTION}/{name}", None),
    "drop": lambda body=None, name=None: ("DELETE", "/v1/collections/empty?drop=true", None),
    "claim": lambda body="{}", name="d": ("PATCH", f"{COLLECTION}?id={name}&limit=1", body),
    "transaction": lambda body="{}", name="d": ("POST", TRANSACTIONS, TRANSACTION % (name, body)),
}
WRITES_WITHOUT_KEYS = {
    "declaration": lambda name=None: ("PUT", INDEX, None),
    "removal": lambda name=None: ("DELETE", INDEX, None),
    "restore": lambda name=None: ("POST", ALL + "?existing=replace", BACKUP % '{"id":"r"}', NDJSON),
}
ALL_WRITES = {**WRITES, **WRITES_WITHOUT_KEYS}
CHANGES_OF_TOKENS = [  # each succeeds after those before it, and not a second time, but for PUT and PATCH
    ("POST", TOKENS, '{"name":"t","may":"read"}', 201, "token_exists"),
    ("PUT", TOKEN, '{"may":"write","collections":["items"]}', 200, None),
    ("PATCH", TOKEN, '{"may":"read"}', 200, None),
    ("POST", TOKEN, '{"expires_in":3600}', 201, "token_exists"),
    ("DELETE", TOKEN + "/latter", None, 200, "token_not_found"),
    ("POST", TOKEN, None, 201, "token_exists"),
    ("DELETE", TOKEN + "/former", None, 200, "token_not_found"),
    ("DELETE", TOKEN, None, 204, "token_not_found"),
]


@pytest.mark.parametrize("path", OF_THE_NODE + OF_DATA)
def test_what_every_path_refuses(shared_trio, path):
    """Goal: unknown parameters, hosts, and types are refused alike everywhere."""
    leader, _ = shared_trio.wait_formed()
    leader.put("d", "{}", "statuses")
    assert leader.request("PUT", INDEX).status in (200, 201)
    assert leader.request("PUT", SCHEMA, "true").status in (200, 201)
    assert leader.request("PUT", SEARCH, FIELDS).status in (200, 201)
    assert leader.request("PUT", REFERENCE + "?to=parents").status in (200, 201)
    for method in ("GET", "HEAD"):
        assert leader.request(method, path).status == 200
        assert leader.request(method, path + "?unknown=1").status == 400
        assert leader.request(method, path, headers={"Host": "example.org"}).status == 403
        assert leader.request(method, path, headers={"Accept": "image/png"}).status == 406
    assert leader.request("OPTIONS", path).status == 204
    for every in (path, TRANSACTIONS):
        assert leader.request("OPTIONS", every, headers={"Host": "example.org"}).status == 403


@pytest.mark.parametrize("path", ["/", "/page/style.css", "/client.js", "/client.py"])
def test_what_a_page_is_answered(shared_trio, path):
    """Goal: a browser that has the page or a file of it gets 304; what is refused is refused as everywhere."""
    node, _ = shared_trio.wait_formed()
    page = {"Accept": "text/html"}
    for method in ("GET", "HEAD"):
        known = {"If-None-Match": node.request(method, path, headers=page).header("etag")}
        assert node.request(method, path, headers=page | known).status == 304
        assert node.request(method, path + "?unknown=1").status == 400
        assert node.request(method, path, headers={"Host": "example.org"}).status == 403
        assert node.request(method, "/page/nothing.css").status == 404
    assert node.request("OPTIONS", path).status == 204
    assert node.request("OPTIONS", path, headers={"Host": "example.org"}).status == 403


def test_what_a_restore_refuses(shared_trio):
    leader, _ = shared_trio.wait_formed()
    assert leader.request("POST", ALL, BACKUP % "{}", {**NDJSON, "Origin": "https://example.org"}).status == 403
    assert leader.request("POST", ALL, BACKUP % "{}", {**NDJSON, "If-Match": "*"}).code == "invalid_precondition"
    keyed = leader.request("POST", ALL, BACKUP % "{}", {**NDJSON, "Idempotency-Key": "k"})
    assert keyed.code == "invalid_idempotency_key"


def test_conditions_of_reads(shared_trio):
    leader, _ = shared_trio.wait_formed()
    leader.put("d", "{}", "statuses")
    for method in ("GET", "HEAD"):
        assert leader.request(method, DOCUMENT, headers={"If-None-Match": "*"}).status == 304
        assert leader.request(method, DOCUMENT, headers={"If-Match": '"1"'}).status == 412
        assert leader.request(method, COLLECTION + "/none").status == 404


def test_what_changes_of_indexes_refuse(shared_trio):
    leader, _ = shared_trio.wait_formed()
    for method in ("GET", "HEAD", "DELETE"):
        assert leader.request(method, COLLECTION + "/indexes/none").status == 404
    for method in ("PUT", "DELETE"):
        assert leader.request(method, INDEX + "?unknown=1").status == 400
    declared = [leader.request("PUT", f"/v1/collections/many/indexes/m{n}") for n in range(17)]
    assert [answer.status for answer in declared] == 16 * [201] + [409] and declared[-1].code == "too_many_indexes"
    for n in range(16):
        assert leader.request("DELETE", f"/v1/collections/many/indexes/m{n}").status == 204


def test_what_changes_of_schemas_refuse(shared_trio):
    leader, _ = shared_trio.wait_formed()
    for method in ("GET", "HEAD", "DELETE"):
        assert leader.request(method, "/v1/collections/none/schema/current").status == 404
    for method, body in (("PUT", "true"), ("DELETE", None)):
        assert leader.request(method, SCHEMA, body, {"If-Match": "1"}).code == "invalid_precondition"
        assert leader.request(method, SCHEMA, body, {"Origin": "https://example.org"}).status == 403
    assert leader.request("PUT", SCHEMA + "?dry_run=true", "false").status == 200
    assert leader.request("PUT", SCHEMA, '{"title":"%s"}' % ("x" * 65536)).code == "invalid_schema"
    assert leader.request("PUT", SCHEMA, '{"title":"%s"}' % ("x" * 1048576)).status == 413
    assert leader.request("PUT", SCHEMA, "true", {"Content-Type": "text/plain"}).status == 415


def test_what_changes_of_references_refuse(shared_trio):
    leader, _ = shared_trio.wait_formed()
    assert leader.request("HEAD", "/v1/collections/none/references/parent").status == 404
    for method, path in (("PUT", REFERENCE + "?to=parents"), ("DELETE", REFERENCE)):
        assert leader.request(method, path, None, {"If-Match": '"1"'}).code == "invalid_precondition"
        assert leader.request(method, path, None, {"Origin": "https://example.org"}).status == 403


def test_what_changes_of_searches_refuse(shared_trio):
    leader, _ = shared_trio.wait_formed()
    assert leader.request("HEAD", "/v1/collections/none/search/current").status == 404
    for method, body in (("PUT", FIELDS), ("DELETE", None)):
        assert leader.request(method, SEARCH, body, {"If-Match": "1"}).code == "invalid_precondition"
        assert leader.request(method, SEARCH, body, {"Origin": "https://example.org"}).status == 403
    assert leader.request("PUT", SEARCH, '{"language":"%s"}' % ("x" * 1048576)).status == 413
    assert leader.request("PUT", SEARCH, FIELDS, {"Content-Type": "text/plain"}).status == 415


@pytest.mark.parametrize("path", OF_DATA)
def test_a_revision_that_does_not_come(shared_trio, path):
    leader, _ = shared_trio.wait_formed()
    for method in ("GET", "HEAD"):
        answer = leader.request(method, path + "?min_revision=1000000000&wait_ms=0")
        assert answer.status == 504 and (method == "HEAD" or answer.code == "revision_not_reached")


def test_replication_is_for_nodes(shared_trio):
    leader, _ = shared_trio.wait_formed()
    upgrade = {"Connection": "Upgrade", "Upgrade": "coracle-replication/1"}
    path = "/v1/replication"
    for method in ("GET", "HEAD"):
        assert leader.request(method, path).status == 426
        assert leader.request(method, path, headers={"Host": "example.org"}).status == 403
        assert leader.request(method, path + "?unknown=1").status == 400
    assert leader.request("GET", path, headers=upgrade).code == "token_missing"
    wrong = {"Authorization": "Bearer " + "0" * 64}
    assert leader.request("GET", path, headers={**upgrade, **wrong}).code == "token_wrong"
    assert leader.request("OPTIONS", path).status == 204
    assert leader.request("OPTIONS", path, headers={"Host": "example.org"}).status == 403


@pytest.mark.parametrize("write", WRITES)
def test_what_every_write_refuses(shared_trio, write):
    """Goal: a wrong parameter, a page of another origin, and the key of another request."""
    leader, _ = shared_trio.wait_formed()
    leader.put("d", "{}", "statuses")
    method, path, body = WRITES[write]()
    assert leader.request(method, path + "?unknown=1", body).status == 400
    assert leader.request(method, path, body, {"Origin": "https://example.org"}).status == 403
    key = {"Idempotency-Key": f"{write}-refused"}
    assert leader.request("PUT", "/v1/collections/keys/k", "{}", key).status in (200, 201)
    reused = leader.request(method, path, body, key)
    assert (reused.status, reused.code) == (422, "idempotency_key_reused")
    if body is not None:
        assert leader.request(method, path, body, {"Content-Type": "text/plain"}).status == 415


def test_too_large(make_cluster):
    """Goal: --max-document-bytes and --max-data-bytes hold for every way of writing."""
    limits = ["--max-document-bytes", "1500", "--max-data-bytes", "4000"]
    node = make_cluster(1, limits).start().wait_leader()
    assert node.put("d", '{"v":"%s"}' % ("x" * 1000), "statuses").status == 201
    for write in ("POST", "PUT", "PATCH", "claim", "transaction"):
        answer = node.request(*WRITES[write](BIG))
        assert answer.status == 413, (write, answer)
    restored = node.request("POST", ALL + "?existing=replace", BACKUP % BIG, NDJSON)
    assert (restored.status, restored.code) == (413, "document_too_large")
    # The result alone is too large.
    half = '{"w":"%s"}' % ("x" * 700)
    assert node.request("PATCH", DOCUMENT, half).code == "document_too_large"
    number = itertools.count()
    wait_until("it is full", lambda: node.put(f"more{next(number)}", half, "statuses").status == 507)
    for write in ("POST", "PUT", "PATCH", "transaction"):
        name = "d" if write == "PATCH" else "new"
        body = '{"z":"%s"}' % ("x" * 300) if write == "PATCH" else half
        answer = node.request(*WRITES[write](body, name))
        assert (answer.status, answer.code) == (507, "store_full"), (write, answer)
    assert node.request(*WRITES["claim"]('{"z":"%s"}' % ("x" * 300))).code == "store_full"
    restored = node.request("POST", ALL + "?existing=replace", BACKUP % half, NDJSON)
    assert (restored.status, restored.code) == (507, "store_full")
    assert node.request("DELETE", DOCUMENT).status == 204


@pytest.mark.elections
@pytest.mark.long
def test_followers_that_hang(make_cluster):
    """Goal: while the followers of a leader do not answer, the same key is refused as under way; and what
    was proposed has an unknown outcome when the leader gives up."""
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    for name in ("PATCH", "claim"):
        leader.put(name, "{}", "statuses")
    seen = {write: set() for write in ALL_WRITES}

    def hammer(write, answers):
        with contextlib.suppress(*NETWORK_ERRORS):
            answers.append(leader.request(*ALL_WRITES[write](name=write)))

    for number in itertools.count():
        # Only an index that is missing is declared, and only one that is there is removed: each is rare in its turn.
        rare = "declaration" if number % 2 == 0 else "removal"
        hammers = [(write, []) for write in ALL_WRITES for _ in range(1 if write == rare else 3)]
        with Background([functools.partial(hammer, *each) for each in hammers]):
            wait_until("they are at work", lambda: all(len(answers) > 3 for _, answers in hammers))
            for follower in followers:
                follower.pause()
            wait_until("it gives up", lambda: all(answers[-1].status in (503, 504) for _, answers in hammers))
            for follower in followers:
                follower.resume()
        for write, answers in hammers:
            seen[write] |= {(answer.status, answer.code) for answer in answers}
        leader, followers = cluster.wait_formed()
        if all((504, "outcome_unknown") in found for found in seen.values()):
            break
        assert number < 100, seen  # far more than it takes


@pytest.mark.parametrize("write", WRITES)
def test_a_key_under_way(make_cluster, write):
    """Goal: the same key again, at the same node, before the first is answered: 409, whatever the write."""
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    leader.put("d", "{}", "statuses")
    for follower in followers:
        follower.pause()
    method, path, body = WRITES[write]()
    # The retry must not wait. Its default wait ends just when the stalled leader steps down and ends the first attempt.
    path += "&wait_ms=0" if "?" in path else "?wait_ms=0"
    with leader.connect() as first, leader.connect() as second:
        leader.pause()  # so that it finds both requests at once
        for connection in first, second:
            connection.send(request_bytes(method, path, body, {"Idempotency-Key": "under-way"}))
        leader.resume()

        # The node may read either request first. That one stays without a response until the followers run.
        select.select([first.socket, second.socket], [], [], DEADLINE_S)
        for follower in followers:
            follower.resume()
        answers = [first.answer(), second.answer()]

    refused = [answer for answer in answers if answer.status == 409]
    assert [answer.code for answer in refused] == ["idempotency_key_in_flight"], answers
    observe(method, path, refused[0].status)


def test_leadership_is_refused(shared_trio):
    """Goal: what is wrong with a request to hand leadership on is said, and the leader leads on."""
    leader, followers = shared_trio.wait_formed()
    name = '{"name":"%s"}'
    assert leader.request("OPTIONS", LEADER, headers={"Host": "example.org"}).status == 403
    assert leader.request("POST", LEADER, "{}", {"Origin": "https://example.org"}).status == 403
    assert leader.request("POST", LEADER, "[]").code == "invalid_leader"
    assert leader.request("POST", LEADER, name % "nobody").code == "member_not_found"
    assert leader.request("POST", LEADER, name % ("x" * 1048576)).code == "document_too_large"
    assert leader.request("POST", LEADER, "a", {"Content-Type": "text/plain"}).status == 415
    redirected = followers[0].request("POST", LEADER)
    assert (redirected.status, redirected.header("location")) == (307, leader.url + LEADER)
    assert shared_trio.wait_formed()[0] is leader


@pytest.mark.elections
def test_leadership_without_others(make_cluster):
    """Goal: a leader that hangs and dies with the request, no leader, and one that is alone."""
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, (follower, other) = cluster.wait_formed()
    leader.pause()
    assert follower.request("POST", LEADER).code == "outcome_unknown"
    leader.kill()
    cluster.wait_leader([follower, other])
    other.kill()
    wait_until("it is alone", lambda: follower.request("POST", LEADER + "?wait_ms=0").status == 503)
    alone = make_cluster(1).start().wait_leader()
    assert alone.request("POST", LEADER).code == "cannot_lead"


def test_changes_of_members_are_refused(shared_trio):
    """Goal: what is wrong with a change of the members is said, and nothing is changed."""
    leader, followers = shared_trio.wait_formed()
    for path in (SIZE, MEMBERS + "nobody"):
        assert leader.request("OPTIONS", path).status == 204
        assert leader.request("OPTIONS", path, headers={"Host": "example.org"}).status == 403
    for method, path, body in (("PUT", SIZE, '{"size":3}'), ("DELETE", MEMBERS + followers[0].name, None)):
        assert leader.request(method, path, body, {"Origin": "https://example.org"}).status == 403
        assert leader.request(method, path + "?unknown=1", body).code == "invalid_parameter"
        redirected = followers[0].request(method, path, body)
        assert (redirected.status, redirected.header("location")) == (307, leader.url + path)
    assert leader.request("PUT", SIZE, '{"size":0}').code == "invalid_size"
    assert leader.request("PUT", SIZE, '{"size":"%s"}' % ("3" * 1048576)).code == "document_too_large"
    assert leader.request("PUT", SIZE, "3", {"Content-Type": "text/plain"}).status == 415
    assert leader.request("DELETE", MEMBERS + "nobody").code == "member_not_found"
    assert leader.request("DELETE", MEMBERS + leader.name).code == "member_needed"
    assert shared_trio.wait_formed()[0] is leader


def test_a_forget_and_an_upgrade_are_for_the_leader(shared_trio):
    leader, followers = shared_trio.wait_formed()
    for path, status in ((FORGET, 202), (UPGRADE, 200)):
        assert leader.request("OPTIONS", path).status == 204
        assert leader.request("OPTIONS", path, headers={"Host": "example.org"}).status == 403
        assert leader.request("POST", path, headers={"Origin": "https://example.org"}).status == 403
        assert leader.request("POST", path + "?collection=users").code == "invalid_parameter"
        assert leader.request("POST", path, headers={"If-Match": '"1"'}).code == "invalid_precondition"
        assert followers[0].request("POST", path).header("location") == leader.url + path
        assert leader.request("POST", path).status == status


def test_what_a_reservation_refuses(shared_trio):
    leader, followers = shared_trio.wait_formed()
    assert leader.request("POST", NEXT_IDS).code == "not_serial"
    table = '{"properties":{"id":{"type":"integer","x-serial":true}}}'
    assert leader.request("PUT", "/v1/collections/numbered/schema/current?table=true", table).status == 201
    assert leader.request("POST", NEXT_IDS, headers={"Origin": "https://example.org"}).status == 403
    assert leader.request("OPTIONS", NEXT_IDS, headers={"Host": "example.org"}).status == 403
    assert followers[0].request("POST", NEXT_IDS).status == 307
    key = {"Idempotency-Key": "numbers"}
    assert [leader.request("POST", f"{NEXT_IDS}?count={n}", None, key).status for n in range(3)] == [400, 200, 422]


def test_a_follower_records_a_backup_but_not_for_a_foreign_page(shared_trio):
    _, (follower, _) = shared_trio.wait_formed()
    assert follower.request("OPTIONS", BACKUPS, headers={"Host": "example.org"}).status == 403
    assert follower.request("POST", BACKUPS, headers={"Origin": "https://example.org"}).status == 403
    assert follower.request("POST", BACKUPS).status == 204
    assert follower.view()["last_backup"] is not None


def test_changes_of_tokens_are_refused(shared_trio):
    """Goal: what is wrong with a change of the tokens is said, and what is right is done once."""
    leader, followers = shared_trio.wait_formed()
    for method, path, body, _, _ in CHANGES_OF_TOKENS:
        assert leader.request("OPTIONS", path).status == 204
        assert leader.request("OPTIONS", path, headers={"Host": "example.org"}).status == 403
        assert leader.request(method, path, body, {"Origin": "https://example.org"}).status == 403
        assert leader.request(method, path + "?unknown=1", body).code == "invalid_parameter"
        assert followers[0].request(method, path, body).header("location") == leader.url + path
        if path != TOKENS:
            assert leader.request(method, path, body).code == "token_not_found"
        if body is not None:
            assert leader.request(method, path, '{"may":"%s"}' % ("x" * 1048576)).code == "document_too_large"
            assert leader.request(method, path, "a", {"Content-Type": "text/plain"}).status == 415
    for method, path, body, status, again in CHANGES_OF_TOKENS:
        assert leader.request(method, path, body).status == status
        assert leader.request(method, path, body).code == again


@pytest.mark.elections
def test_members_and_tokens_without_others(make_cluster):
    """Goal: a leader that hangs and dies with the requests is taken out by the next; and then there is none."""
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, (follower, other) = cluster.wait_formed()
    changes = [("PUT", SIZE, '{"size":3}'), ("DELETE", MEMBERS + other.name, None), ("POST", FORGET, None)]
    changes += [change[:3] for change in CHANGES_OF_TOKENS] + [("DELETE", SCHEMA, None), ("POST", UPGRADE, None)]
    changes += [("DELETE", REFERENCE, None)]
    changes += [("PUT", SEARCH, FIELDS), ("DELETE", SEARCH, None), ("POST", NEXT_IDS, None)]
    assert follower.put("first", "{}").status == 201  # else some would wait for a connection, and never be sent
    leader.pause()
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(follower.connect()) for _ in changes]
        for connection, change in zip(connections, changes):
            connection.send(request_bytes(*change))
        for connection, (method, path, _) in zip(connections, changes):
            assert connection.answer().code == "outcome_unknown"
            observe(method, path, 504)
    leader.kill()
    cluster.wait_leader([follower, other])
    wait_until("it is out", lambda: follower.request("DELETE", MEMBERS + leader.name).status == 200)
    other.kill()
    wait_until("no leader", lambda: follower.request("PUT", REFERENCE + "?to=parents&wait_ms=0").status == 503)
    reads = [(method, path, None) for method in ("GET", "HEAD") for path in (TOKENS, REFERENCE, "/v1/references")]
    for method, path, body in [*changes, ("PUT", SCHEMA, "true"), *reads]:
        wait_until("no leader", lambda r=(method, path + "?wait_ms=0", body): follower.request(*r).status == 503)


def test_reads_are_refused_for_a_table_or_a_patch(make_cluster):
    leader, _ = make_cluster(1).start().wait_formed()
    method, path, backup, headers = WITH_UNFINISHED[0]
    assert leader.request(method, path, Place("items").fill(backup), headers).status == 200
    assert leader.request("POST", "/v1/reads", '{"reads":[{"path":"items","sort":"m"}]}').status == 409
    for method in ("GET", "HEAD"):
        assert leader.request(method, "/v1/collections/items?m:eq=1").status == 409
        assert leader.request(method, "/v1/changes?collection=items&since=0&m:eq=1").status == 409
    entry = '{"path":"items/a","writes":[{"method":"patch","body":[{"op":"test","path":"/m","value":2}]}]}'
    assert leader.request("POST", "/v1/reads", '{"reads":[{"path":"items","overlay":[%s]}]}' % entry).status == 422
