"""`coracle top` merges the activity of real nodes and names the cure, and --log-requests logs each request."""

import json
import re

from client import wait_until
from fake_node import ok, problem
from process import run
from terminal import Terminal

ORDERS = "/v1/collections/orders"


def add_token(node, name, may):
    return node.request("POST", "/v1/tokens", json.dumps({"name": name, "may": may})).json()["token"]


def noted_commit(node):
    found = re.search(r"up to (\d+) are known to be committed", run(node.folder, "inspect", node.data_dir).stdout)
    return int(found[1]) if found else 0


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def options(node):
    return ["--node", node.address, "--secret-file", node.options[node.options.index("--secret-file") + 1]]


def top(node, *more):
    return run(node.folder, "top", *options(node), *more, status=0).stdout


def first_row(page):
    heading, row = re.search(r"^(WORK .*)\n(.*)", page, re.M).groups()
    return dict(zip(re.split("  +", heading), re.split("  +", row.strip())))


def test_the_first_row_names_token_collection_and_cure(trio):
    leader, (follower, other) = trio.wait_formed()
    lines = "".join(json.dumps({"status": f"s{i % 100}", "total": i}) + "\n" for i in range(2000))
    assert leader.request("POST", ORDERS, lines, {"Content-Type": "application/x-ndjson"}).status == 200
    assert leader.request("PUT", ORDERS + "/indexes/note").status == 201
    shop, reports = add_token(leader, "shop", "write"), add_token(leader, "reports", "read")
    assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    for i, node in enumerate(trio.nodes * 10):
        assert node.put(f"cart{i}", "{}", "carts", headers=bearer(shop)).status == 201
        assert node.get(f"/v1/collections/carts/cart{i}", headers=bearer(shop)).status == 200
        for _ in range(10):  # together they must be more work than the import
            assert node.get(f"{ORDERS}?status:eq=s{i}&sort=-total&limit=5", headers=bearer(reports)).status == 200
    assert follower.get("/v1/collections/guessed", headers=bearer("x" * 40)).status == 401

    wait_until("all nodes have built the index", lambda: re.search(r"UNUSED INDEX .*\nnote +orders ", top(follower)))
    wait_until("the advice is made", lambda: first_row(top(follower, "--all"))["MISSING INDEX"] != "-")
    page = top(follower, "--all", "--rows", "100")
    expected = {"TOKEN": "reports", "COLLECTION": "orders", "MISSING INDEX": "status,total", "CALLS": "300"}
    assert first_row(page).items() >= (expected | {"EXAMINED": "600,000", "RETURNED": "1,500"}).items(), page
    assert re.search(r"shop +carts +- +PUT /{id} +30 ", page) and re.search(r"\norders +2,000 +\S+ KiB", page), page
    assert "guessed" not in page and "cart1" not in page
    run(leader.folder, *re.search("coracle (index add .*)", page)[1].split(), *options(leader), status=0)
    wait_until("the index is not missing", lambda: first_row(top(follower, "--all"))["MISSING INDEX"] == "-")

    refused = run(leader.folder, "top", "--node", leader.address, CORACLE_TOKEN=reports, status=1)
    assert "the right to manage" in refused.stderr and refused.stdout == ""

    terminal = Terminal(other.folder, "top", *options(other))
    terminal.wait("reports")
    other.kill()
    report = json.loads(top(follower, "--all", "--output", "json"))
    assert [node["name"] for node in report["nodes"] if "fault" in node] == [other.name]
    assert report["shapes"][0]["calls"] == 200
    assert [index["unused"] for index in report["indexes"]] == [False, False]
    terminal.wait(f"Node {other.name} is left out")
    terminal.end(b"q")


def test_the_index_of_serial_ids_is_never_unused(make_cluster):
    node = make_cluster(1).start().wait_formed()[0]
    table = json.dumps({"properties": {"id": {"type": "integer", "x-serial": True}}})
    assert node.request("PUT", "/v1/collections/boats/schema/current?table=true", table).status == 201
    assert node.request("PUT", ORDERS + "/indexes/id").status == 201
    for collection in ("boats", "orders"):
        assert node.request("POST", f"/v1/collections/{collection}", "{}").status == 201

    # The table's index is the older one, so it is no longer new either.
    assert wait_until("an index is unused", lambda: re.findall(r"(?m)^id +(\w+) ", top(node))) == ["orders"]


def test_a_node_without_an_answer_is_named_and_a_field_name_stays_text(fake_node, tmp_path):
    new, old = fake_node("a"), fake_node("b")
    for node in (new, old):
        node.replies["GET", "/v1/cluster"] = ok(node.view([new.member(), old.member()], new))
    shape = {"token": "t", "collection": "c", "missing_index": "$(id)", "query": "\x1b[2J", "work": 5}
    new.replies["GET", "/v1/activity"] = ok({"shapes": [shape], "collections": []})
    old.replies["GET", "/v1/activity"] = problem(404, "not_found", "There is nothing.")
    page = run(tmp_path, "top", "--all", "--node", old.address, status=0).stdout
    assert "Node b is left out: There is nothing." in page
    assert first_row(page)["MISSING INDEX"] == "$(id)" and "index add" not in page and "\x1b" not in page


def test_the_log_names_collections_and_error_codes(make_cluster):
    node, _ = make_cluster(1, ["--log-requests"]).start().wait_formed()
    assert node.put("oar", '{"code":"private"}').status == 201
    puts = [{"method": "put", "path": path, "body": {}, "if_none_match": "*"} for path in ("a/1", "a/2", "items/oar")]
    assert node.request("POST", "/v1/transactions", json.dumps({"operations": puts})).status == 409
    node.wait_logged(r"transactions: 409 .*, collections a items, error transaction_failed \(precondition_failed\)\n")

    reads = {"reads": [{"path": "items/oar"}, {"path": "users"}]}
    assert node.request("POST", "/v1/reads", json.dumps(reads)).status == 200
    node.wait_logged(r"POST /v1/reads: 200 .*, collections items users\n")
    assert node.request("POST", "/v1/reads", "{").status == 400
    node.wait_logged(r"POST /v1/reads: 400 .*, error invalid_json\n")
    assert not node.logged("private")


def test_requests_and_replicated_writes_are_logged(make_cluster):
    cluster = make_cluster(3, ["--log-requests", "--log-level", "warn"]).start()
    leader, (follower, other) = cluster.wait_formed()
    for node in (follower, other):
        node.wait_ready()  # A node that is still catching up logs no writes.
    token = add_token(leader, "shop", "write")
    for node in (follower, other):
        node.wait_logged(r"replicated revision \d+: created the token shop\n")
    assert follower.put("oar", '{"note":"private"}', headers=bearer(token)).status == 201
    assert leader.put("oar", "{}", headers={"If-None-Match": "*"}).status == 412
    assert leader.get("/v1/collections/items?note:eq=private").status == 200
    assert leader.get(f"/{token}/a%0Ab").status == 404
    puts = [{"method": "put", "path": f"items/{i}", "body": {}} for i in range(4)]
    operations = [{"method": "delete", "path": "items/oar"}, *puts]
    assert leader.request("POST", "/v1/transactions", json.dumps({"operations": operations})).status == 200

    put = r"PUT /v1/collections/items/oar: 201 in \d+\.\d ms, "
    follower.wait_logged(put + "from 127.0.0.1, token shop, forwarded to the leader\n")
    leader.wait_logged(put + "token shop, through a follower\n")
    leader.wait_logged(r"GET /v1/collections/items: 200 in .* \(note:eq\)\n")
    leader.wait_logged(r"GET /\.\.\./a%0Ab: 404")
    other.wait_logged("and 2 more")
    writes = ["created items/oar", "deleted items/oar, created items/0, created items/1, and 2 more"]
    assert re.findall(r"replicated revision \d+: (.*)", other.log())[1:] == writes
    for path in (f"items/{token}", f"items/session-{token}", f"{token}/oar"):
        assert leader.request("PUT", f"/v1/collections/{path}", "{}").status == 201
    assert leader.get(f"/v1/collections/items?{token}:eq=1&a%E2%80%AEb:eq=1").status == 200
    assert leader.get("/v1/collections/items?a%E2%80%AEb:eq=1").status == 200
    leader.wait_logged(r"\(a\?b:eq\)")
    other.wait_logged(r"created items/\.\.\.\n.*created items/\.\.\.\n.*created \.\.\./oar")
    assert not any(node.logged(f"private|{token}|/readyz: 200") for node in cluster.nodes)
    assert not leader.logged("replicated rev")

    # The commit file lags behind, and a killed node logs the writes after it again.
    last = leader.view()["commit"]
    wait_until("the commit file has the last write", lambda: noted_commit(other) >= last)
    other.kill()
    other.start().wait_ready()
    assert leader.request("DELETE", "/v1/collections/items/0").status == 204
    other.wait_logged("deleted items/0")
    assert other.log().count("replicated revision") == 1
