"""Goal: a window shows one moment at any size, a write wakes only the live lists that it concerns, and calls go to the
leader. Method: proxies count the requests, and write between a client's requests."""

import itertools
import json
import os
import random
import threading
from contextlib import ExitStack, contextmanager
from datetime import datetime, timedelta

import pytest
from client import wait_until
from conftest import Proxy, ProxyHandler
from operators import op
from test_reads import fill


class Interrupting(ProxyHandler):
    def handle_any(self):
        self.server.before(f"{self.command} {self.path}")
        super().handle_any()

    do_GET = do_PUT = do_POST = do_DELETE = handle_any


@contextmanager
def proxy_of(node, before=lambda request: None):
    """`before` is called ahead of each request."""
    with Proxy(node) as proxy:
        proxy.socket.listen(128)  # Many lists connect at once.
        proxy.RequestHandlerClass, proxy.before = Interrupting, before
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.closed.set()
            proxy.shutdown()


def read(node, name, **parameters):
    answer = node.request("POST", "/v1/reads", json.dumps({"reads": [{"path": name, **parameters}]}))
    [result] = answer.json()["results"]
    assert result["next"] is None or len(result["documents"]) == parameters["limit"]
    return result["documents"]


def write(node, name, documents):
    """Writes in one transaction. None deletes."""
    operations = [
        {"path": f"{name}/{id}", **({"method": "put", "body": body} if body else {"method": "delete"})}
        for id, body in documents.items()
    ]
    answer = node.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
    assert answer.status == 200, answer.body


# ---- Windows

VALUES = [None, False, True, -1, 2.5, 10, 2**63, 2**63 + 1, "", "10", "a", "B", "É", "z", "\uffff", "😀", [1], {"a": 1}]


def without_padding(documents):
    return [{name: value for name, value in each.items() if name != "padding"} for each in documents]


@pytest.mark.parametrize("window, fields", [
    ({"sort": "-v.1,n"}, "id,v.*.a,padding"),
    ({"sort": "v.1", "collation": "caseless", "limit": 70}, "id,n,v.a,padding"),
    ({"limit": 70}, None),
    ({"sort": "n,v.1", "nulls": "last"}, None),
], ids=["all", "caseless", "by_id", "nulls"])
def test_a_long_window_shows_one_moment(connect, cluster, name, window, fields):
    """A page has about 50 documents. Before each request, a transaction moves, adds and removes some."""
    node, chance, numbers, writing = cluster.leader, random.Random(1), itertools.count(120), threading.Lock()

    def document():
        values = [{"a": 1, "b": 2}, chance.choice(VALUES)][:chance.choice([1, 2, 2, 2])]
        n = chance.choice([0, 1, None])
        return {"v": values, "n": n, "open": chance.random() < 0.9, "padding": "x" * 40_000}

    def note_state():
        short = fields.replace(",padding", "") if fields else "id,v,n,open"
        states.append(read(node, name, filter={"open": True}, fields=short, **{"limit": 1000, **window}))

    def change(_):
        with writing:
            if not is_steady:
                return
            chosen = chance.sample(sorted(present), 12)
            documents = {id: document() for id in [*chosen[2:], next(numbers), next(numbers)]}
            write(node, name, {**documents, chosen[0]: None, chosen[1]: None})
            present.update(documents)
            present.difference_update(chosen[:2])
            note_state()

    present, states, is_steady = set(range(120)), [], True
    fill(node, name, [{"id": str(id), **document()} for id in sorted(present)])
    with proxy_of(node, change) as proxy:
        client = connect([proxy]).begin("live", name, {"open": True}, window=window, fields=fields)

        def shown():
            documents = without_padding(client.event()["shown"])
            return json.loads(json.dumps(documents), object_hook=lambda o: int(o["$exact"]) if "$exact" in o else o)

        for _ in range(2):
            documents = shown()
            with writing:
                assert documents in states
        with writing:
            is_steady = False
        while documents != states[-1]:
            documents = shown()
            assert documents in states


@pytest.mark.parametrize("is_dropped", [False, True])
def test_a_long_window_is_filled_up(connect, cluster, name, is_dropped):
    """Most documents that were read are gone before the client asks for the changes."""
    node, done = cluster.leader, []
    fill(node, name, [{"id": f"{n:03}", "padding": "x" * 40_000} for n in range(150)])

    def remove(request):
        if "since=" in request and not done:
            done.append(request)
            if is_dropped:
                node.request("DELETE", f"/v1/collections/{name}?drop=true")
            else:
                write(node, name, {f"{n:03}": None for n in range(70)})
            node.put("999", "{}", name)

    with proxy_of(node, remove) as proxy:
        shown = connect([proxy]).begin("live", name, {}, window={"limit": 60}).event()["shown"]
    assert [each["id"] for each in shown] == (["999"] if is_dropped else [f"{n:03}" for n in range(70, 130)])


OTHER_TEXTS = [
    "2026", "2026-03", "2026-02-28", "2026-03-01", "2026-03-01T00:10:00", "2026-02-28 23:50", "2026-03-01T00Z",
    "2026-02-30T00:00:00Z", "2026-02-28T23:59:60Z", "2026-03-01T00:00:00+24:00", "2026-03-01T00:00:00 01:00",
    "9999-12-31T23:30:00-01:00", "0000-01-01T00:30:00+01:00", "", "1 March", "now",
]


def draw_text(chance):
    """Returns a text and its place in the order. A time with a zone stands where its instant in UTC does."""
    if chance.random() < 0.2:
        text = chance.choice(OTHER_TEXTS)
        return text, (text, text)
    seconds, fraction = chance.choice([("", ""), (":00", ""), (":07", ""), (":00", "000"), (":00", "5"), (":07", "25")])
    zone, east_minutes = chance.choice([
        ("Z", 0), ("z", 0), (" UTC", 0), ("+00:00", 0), ("+01", 60), ("-0330", -210), (" +0100", 60), ("-05:00", -300),
        ("+14:00", 840), ("+01:00[Europe/Paris]", 60),
    ])
    utc = datetime(2026, 3, 1) + timedelta(minutes=30 * chance.randrange(-6, 6))
    local = utc + timedelta(minutes=east_minutes)
    text = f"{local:%Y-%m-%d}{chance.choice('TTt ')}{local:%H:%M}{seconds}{'.' * bool(fraction)}{fraction}{zone}"
    return text, (f"{utc:%Y-%m-%dT%H:%M}{seconds or ':00'}.{fraction:0<9}Z", text)


@pytest.mark.parametrize("window", [
    {"sort": "at"}, {"sort": "-at", "limit": 70}, {"sort": "at", "collation": "caseless"},
], ids=["all", "latest", "caseless"])
def test_a_long_window_orders_times_by_their_instants(connect, cluster, name, window):
    """Many times change between the pages and the request for the changes, so the client must place them itself."""
    seed = int(os.environ.get("CORACLE_SEED", 1))
    print("seed", seed)
    node, chance, places, moved = cluster.leader, random.Random(seed), {}, []

    def documents(ids):
        for id in ids:
            text, places[id] = draw_text(chance)
            yield {"id": id, "at": text, "padding": "x" * 40_000}

    def move(request):
        if "since=" in request and not moved:
            moved.extend(documents(chance.sample(sorted(places), 50)))
            for start in range(0, len(moved), 10):
                write(node, name, {each["id"]: each for each in moved[start:start + 10]})

    fill(node, name, documents(f"{n:03}" for n in range(120)))
    with proxy_of(node, move) as proxy:
        shown = connect([proxy]).begin("live", name, {}, window=window).event()["shown"]
    fold = str.lower if "collation" in window else str
    ordered = sorted(sorted(places), key=lambda id: [*map(fold, places[id])], reverse=window["sort"] == "-at")
    expected = ordered[:window.get("limit")]
    assert moved and [(each["id"], each["at"]) for each in shown] == [(id, places[id][1]) for id in expected]


# ---- Which lists a write wakes


def wait_for_poll(node, proxy):
    """Waits for a poll that has seen all writes."""
    revision = node.get("/livez").headers["coracle-revision"]
    wait_until("a poll", lambda: any(f"-{revision}&" in each and "=5000" in each for each in proxy.seen[:]))


@pytest.fixture
def node(make_cluster):
    """Nothing else writes to this node, not even by expiring."""
    return make_cluster(1).start().wait_formed()[0]


def changed_lists(client, count):
    events = itertools.islice((event for event in iter(client.event, None) if "list" in event), count)
    return {event["list"]: [each["id"] for each in event["shown"]] for event in events}


@pytest.mark.parametrize("language", ["js", "async"])  # A thread polls for itself.
def test_a_write_wakes_only_its_lists(connect, node, name):
    with proxy_of(node) as proxy:
        client = connect([proxy])
        for tenant in range(200):
            is_done = {"state": op.eq_caseless("done")}
            client.begin("follow", tenant, name, {"tenant": op.is_in([tenant, "all"]), "$not": is_done})
        assert changed_lists(client, 200) == {tenant: [] for tenant in range(200)}

        # A list that has shown these writes has finished its start.
        for body, shown in (({"tenant": "all"}, ["all"]), (None, [])):
            write(node, name, {"all": body})
            assert changed_lists(client, 200) == {tenant: shown for tenant in range(200)}
        wait_for_poll(node, proxy)
        for documents, expected in [
            ({"a": {"tenant": 7}}, {7: ["a"]}),
            ({"a": {"tenant": 8}}, {7: [], 8: ["a"]}),
            ({5: {"id": 5, "tenant": 9}, "b": {"tenant": 10, "state": "DONE"}}, {9: [5]}),
            ({"b": {"tenant": 10}, 5: {"id": 5, "tenant": 9, "state": "done"}}, {9: [], 10: ["b"]}),
            ({"a": None}, {8: []}),
        ]:
            before = len(proxy.seen)
            write(node, name, documents)
            assert changed_lists(client, len(expected)) == expected
            wait_for_poll(node, proxy)
            assert len(proxy.seen) - before <= 5

        proxy.once("POST /v1/reads", 403)
        write(node, name, {"c": {"tenant": 11}})
        assert (changed_lists(client, 1), proxy.rules) == ({11: ["c"]}, [])
        node.request("PUT", f"/v1/collections/{name}/c?expires_in=1", '{"tenant":11}')
        while (lists := changed_lists(client, 1)) != {11: []}:
            assert lists == {11: ["c"]}


@pytest.mark.parametrize("language", ["js", "async"])
def test_a_list_shows_no_state_that_had_a_document_it_passed_over(connect, node, name):
    """The document x matches only until the client asks about it. Then a node answers that has not got so far."""
    is_armed = threading.Event()

    def position():
        return node.get(f"/v1/changes?collection={name}").json()["position"]

    def overtake(request):
        if request == "POST /v1/reads" and is_armed.is_set():
            is_armed.clear()
            since = position()
            write(node, name, {"y": {"tenant": 1}})
            lagging = node.get(f"/v1/changes?collection={name}&since={since}").body
            write(node, name, {"x": {"tenant": 3}, "z": {"tenant": 1}})
            proxy.once("GET /v1/changes.*tenant:eq=1", lagging)

    with proxy_of(node, overtake) as proxy:
        client = connect([proxy])
        for tenant in (1, 2):
            assert changed_lists(client.begin("follow", tenant, name, {"tenant": tenant}), 1) == {tenant: []}
        wait_until("a poll for both", lambda: any("=5000" in each and "tenant" not in each for each in proxy.seen[:]))
        write(node, name, {"b": {"tenant": 1}, "c": {"tenant": 2}})
        assert changed_lists(client, 2) == {1: ["b"], 2: ["c"]}
        wait_for_poll(node, proxy)
        is_armed.set()
        write(node, name, {"x": {"tenant": 1}})
        assert (changed_lists(client, 1), proxy.rules) == ({1: ["b", "y", "z"]}, [])


# ---- The leader


def is_sent_to(proxy, client, *call):
    before = len(proxy.seen)
    client.collection(*call)
    return any("/v1/collections" in each for each in proxy.seen[before:])


def test_calls_go_to_the_leader_and_come_back(connect, make_cluster, name):
    leader, followers = make_cluster(3).start().wait_formed()
    body = '{"name":"a","may":"manage"}'
    token = wait_until("a token", lambda: leader.request("POST", "/v1/tokens", body).json()["token"])
    admin = {"Authorization": f"Bearer {token}"}
    assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}', admin).status == 200
    wait_until("the follower knows", lambda: followers[0].get("/v1/collections").status == 401)
    with ExitStack() as stack:
        near, other, far = (stack.enter_context(proxy_of(node)) for node in (*followers, leader))
        single, client = connect([near], token=token), connect([near, other, far], token=token)
        for n in range(5):
            single.collection(name, "put", "a", {"n": n})
        assert not any("/livez" in each for each in near.seen)

        wait_until("writes go to the leader", lambda: is_sent_to(far, client, name, "put", "a", {}))
        assert is_sent_to(far, client, name, "get", "a")
        for path in (f"/v1/collections/{name}/a?consistency=stale", "/v1/cluster"):
            client.request("GET", path)
            assert near.seen[-1] == f"GET {path}"

        far.once("PUT", "lose")
        assert is_sent_to(near, client, name, "put", "a", {}) and not far.rules

        body = json.dumps({"name": followers[1].name})
        assert leader.request("POST", "/v1/cluster/leader", body, admin).status == 200
        wait_until("writes go to the new leader", lambda: is_sent_to(other, client, name, "put", "a", {}))


def test_a_live_list_has_the_order_of_a_list(connect, cluster, name):
    """UTF-16 would put the emojis before the two characters that precede them here."""
    ids = ["1", "10", "9", "a", "ab", "é", "\ue000", "！", "😀", "😀a", "😁"]
    fill(cluster.leader, name, [{"id": id} for id in reversed(ids)])
    shown = connect([cluster.leader]).begin("live", name, {}).event()["shown"]
    assert shown == read(cluster.leader, name) == [{"id": id} for id in ids]
