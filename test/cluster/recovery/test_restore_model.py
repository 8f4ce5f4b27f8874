"""Goal: no restore lets a permission grow, leaves an orphan, or stores a damaged document; and the ways back from a
disaster end with the backup's data, however often they are interrupted.
Method: seeded data and tokens on two real nodes. Whole and damaged backups of the one are restored into the other,
from files, from pipes and over HTTP."""

import json
import random
import signal
from collections.abc import Callable
from typing import Any

import pytest
from client import DEADLINE_S, request_bytes, wait_until
from cluster import Cluster
from node import Node
from process import begin
from related import Database, backup_of, command
from shop import ID, declare_table

NDJSON = {"Content-Type": "application/x-ndjson"}
ADMIN_TOKEN = "an-admin-token-of-these-tests-0123456789"
ADMIN = {"Authorization": f"Bearer {ADMIN_TOKEN}"}
RIGHTS = ["nothing", "watch", "read", "write", "manage"]
# Children come before and after their parents in a backup, and within their own collection.
REFERENCES = [("lines", "order", "orders"), ("orders", "user", "users"), ("users", "boss", "users"),
              ("visits", "user", "users"), ("carts", "user", "users"), ("items", "cart", "carts")]  # fmt: skip
COLLECTIONS = [collection for collection, _, _ in REFERENCES]
MakeCluster = Callable[..., Cluster]
Documents = dict[str, Any]


def start(make_cluster: MakeCluster, *options: str) -> Node:
    node = make_cluster(1, list(options)).start().nodes[0]
    wait_until("it serves", lambda: node.get("/readyz").status == 200)
    return node


def manage(node: Node, method: str, path: str, body: Any = None) -> Any:
    answer = node.request(method, path, None if body is None else json.dumps(body), ADMIN)
    assert answer.status < 300, answer.body
    return answer.json() if answer.body else None


def lines_of(node: Node) -> list[Any]:
    backup = node.get("/v1/collections", headers=ADMIN | {"Accept": "application/x-ndjson"})
    return [json.loads(line) for line in backup.body.splitlines()]


def documents_in(lines: list[Any]) -> Documents:
    return {f"{line['collection']}/{line['document']['id']}": line["document"] for line in lines if "document" in line}


def permissions_of(node: Node) -> set[tuple[str, str, str]]:
    """Returns each name with each permission that it has on each collection."""
    tokens = manage(node, "GET", "/v1/tokens")["tokens"]
    return {(token["name"], may, collection) for token in tokens for may in RIGHTS[1:RIGHTS.index(token["may"]) + 1]
            for collection in token.get("collections", [*COLLECTIONS, "all others"])}


def draw_permissions(rng: random.Random) -> dict[str, Any]:
    may = rng.choice(RIGHTS)
    is_limited = may in ("read", "write") and rng.random() < 0.6
    return {"may": may, "collections": rng.sample(COLLECTIONS, 2) if is_limited else None}


def populate(node: Node, rng: random.Random, origin: str, users_n: int) -> None:
    """Each row but a cart says where it was made. Some emails collide with those of another origin, one of them
    in a long chain or cycle of bosses."""
    admin = {"name": "admin", "may": "manage", "token": ADMIN_TOKEN}
    assert node.request("POST", "/v1/tokens", json.dumps(admin)).status == 201
    declare_table(node, "users", {"id": ID, "email": {"type": "string"}, "boss": {"type": ["integer", "null"]},
                                  "origin": {"type": "string"}})  # fmt: skip
    db, numbers = Database(node, ADMIN), range(1, users_n + 1)
    db.put("users/indexes/email?unique=true")
    emails = dict(zip(numbers, rng.sample(range(1, 200), users_n))) | {rng.choice(numbers[-5:]): 0}
    bosses = {n: rng.choice([None, rng.choice(numbers)]) if n < 15 else n + 1 for n in numbers}
    bosses[users_n] = rng.choice([None, min(15, users_n)])
    db.load("users", ({"id": n, "email": f"{emails[n]}@example.com", "origin": origin, "boss": bosses[n]}
                      for n in numbers))  # fmt: skip
    declare_table(node, "carts", {"id": ID, "user": {"type": "integer"}})
    db.load("carts", ({"id": n, "user": n} for n in numbers))
    db.load("items", ({"id": f"{origin}{n}", "cart": n, "origin": origin} for n in numbers))
    for collection in ("orders", "visits"):
        db.load(collection, ({"id": f"{origin}{n}", "user": rng.choice(numbers), "origin": origin,
                              "text": "x" * rng.randrange(2000)} for n in range(100)))  # fmt: skip
    db.load("lines", ({"id": f"{origin}{n}", "order": f"{origin}{n}", "origin": origin} for n in range(100)))
    for collection, field, to in REFERENCES:
        db.refer(collection, field, to, "refuse")
    for name in rng.sample(["shop", "till", "report"], 2):
        manage(node, "POST", "/v1/tokens", {"name": name, "may": rng.choice(["read", "write"])})
    manage(node, "PUT", "/v1/tokens/anyone", draw_permissions(rng))


def damage(whole: bytes, rng: random.Random) -> bytes:
    lines, at = whole.splitlines(keepends=True), rng.randrange(len(whole) - 1)
    line_at, letter_at = rng.randrange(len(lines)), whole.index(b"xx", rng.randrange(whole.rindex(b"xx")))
    return rng.choice([
        whole[:at],
        whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:],
        whole[:letter_at] + b"y" + whole[letter_at + 1:],  # it stays valid JSON
        b"".join(lines[:line_at] + lines[line_at + 1:]),
    ])  # fmt: skip


def restore(node: Node, data: bytes, way: str, existing: str, tables: str) -> bool:
    """Returns whether the restore has reported a success."""
    if way == "http":
        path = f"/v1/collections?existing={existing}" + (f"&collections={tables}" if tables else "")
        with node.connect() as connection:
            try:
                connection.send(request_bytes("POST", path, data, ADMIN | NDJSON))
                return bool(connection.answer().status == 200)
            except (BrokenPipeError, ConnectionResetError):  # the node has not read the rest of a damaged body
                return False
    (node.folder / "given").write_bytes(data)
    source, more = (["-"], {"input": data.decode()}) if way == "pipe" else ([node.folder / "given"], {})
    words = ["--existing", existing, *(["--tables", tables] if tables else [])]
    return command(node, "restore", *source, *words, status=None, CORACLE_TOKEN=ADMIN_TOKEN, **more).returncode == 0


def parents_of(path: str, document: Any) -> list[str]:
    return [f"{to}/{document[field]}" for collection, field, to in REFERENCES
            if path.startswith(collection) and document.get(field) is not None]


def origin_of(path: str, documents: Documents) -> str:
    return str(documents[path].get("origin") or origin_of(parents_of(path, documents[path])[0], documents))


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(n, marks=pytest.mark.long) for n in range(3, 41))])
def test_restores_into_a_cluster_with_other_data_and_tokens(make_cluster: MakeCluster, seed: int) -> None:
    rng = random.Random(seed)
    source, node = start(make_cluster), start(make_cluster)
    populate(source, rng, "old", users_n=40)
    populate(node, rng, "new", users_n=8)
    command(source, "backup", "--tokens", source.folder / "all", CORACLE_TOKEN=ADMIN_TOKEN)
    whole, saved = (source.folder / "all").read_bytes(), documents_in(lines_of(source))
    assert whole.count(b'\n{"part":') >= 2
    allowed_by_backup = {each for each in permissions_of(source) if each[0] == "anyone"}

    for step in range(12):
        manage(node, "PUT", "/v1/tokens/anyone", draw_permissions(rng))
        before, permissions = documents_in(lines_of(node)), permissions_of(node)
        is_damaged, way = rng.random() < 0.5, rng.choice(["file", "pipe", "http"])
        existing = "keep" if step < 8 else "replace"  # replace ends the differences, so it comes last
        tables = ",".join(rng.sample(COLLECTIONS, 2)) if rng.random() < 0.5 else ""
        has_succeeded = restore(node, damage(whole, rng) if is_damaged else whole, way, existing, tables)
        after, case = documents_in(lines_of(node)), (step, is_damaged, way, existing, tables)

        assert permissions_of(node) <= permissions, case
        if after != before:
            assert {each for each in permissions_of(node) if each[0] == "anyone"} <= allowed_by_backup, case
        assert not is_damaged or (not has_succeeded and (way == "http" or after == before)), case
        for path, document in after.items():
            assert document in (before.get(path), saved.get(path)), case
            for parent in parents_of(path, document):
                assert parent in after, (path, case)
                assert existing == "replace" or origin_of(parent, after) == origin_of(path, after), (path, case)
        if has_succeeded:
            chosen = {path for path in saved if not tables or path.partition("/")[0] in tables}
            assert chosen <= after.keys(), case

    restore(node, whole, "file", "replace", "")
    assert not any("unverified" in reference for reference in manage(node, "GET", "/v1/references"))


@pytest.mark.parametrize("has_declarations", [False, True])
def test_the_way_back_from_a_disaster_may_be_interrupted(make_cluster: MakeCluster, has_declarations: bool) -> None:
    """A new cluster is closed, as `coracle setup` leaves it. The application may have declared its tables there."""
    source, node = start(make_cluster), start(make_cluster, "--closed")
    populate(source, random.Random(0), "old", users_n=40)
    manage(source, "PUT", "/v1/tokens/anyone", {"may": "read", "collections": ["orders", "u*"]})
    file = source.folder / "all"
    command(source, "backup", "--tokens", file, CORACLE_TOKEN=ADMIN_TOKEN)
    host = {"CORACLE_SECRET_FILE": str(node.folder.parent / "secret")}
    token = command(node, "token", "add", "root", "--may", "manage", **host).stdout.strip()
    root = {"Authorization": f"Bearer {token}"}
    if has_declarations:
        declarations = command(source, "declarations", CORACLE_TOKEN=ADMIN_TOKEN).stdout
        command(node, "declarations", "apply", "-", input=declarations, **host)
    db, words = Database(node, root), ("restore", "--existing", "replace", "--tokens", "--as-copy")

    # The connection breaks behind the last part but one, and the node is killed.
    request = request_bytes("POST", "/v1/collections?existing=replace&tokens=true", file.read_bytes(), root | NDJSON)
    with node.connect() as connection:
        connection.send(request[:-20])
        wait_until("a part is stored", lambda: db.count("users") > 0)
        node.kill()
    node.start()
    wait_until("it serves", lambda: node.get("/readyz").status == 200)
    assert node.get("/v1/collections/users/1").status == 401

    # The command is killed as soon as it has written something.
    def revision() -> Any:
        return node.get("/v1/collections", headers=root).header("coracle-revision")

    before = revision()
    connecting = ("--node", node.address, "--secret-file", host["CORACLE_SECRET_FILE"])
    with begin(node.folder, *words, file, *connecting) as restoring:
        wait_until("it writes", lambda: revision() != before, every_s=0.001)
        restoring.send_signal(signal.SIGKILL)
        restoring.wait(DEADLINE_S)

    # The wider permission is named in a command that works as printed.
    for _ in range(2):
        said = command(node, *words, "-", input=file.read_text(), **host).stdout
        assert lines_of_collections(lines_of(node)) == lines_of_collections(lines_of(source))
        assert node.get("/v1/collections/users/1").status == 401
    assert "\n  coracle token set anyone --may read --collections='orders,u*'\n" in said
    command(node, "token", "set", "anyone", "--may", "read", "--collections=orders,u*", **host)
    assert {each for each in permissions_of(node) if each[0] != "root"} == permissions_of(source)
    assert documents_in(backup_of(node)).keys() == {path for path in documents_in(lines_of(source)) if path[0] in "ou"}


@pytest.mark.parametrize("is_leader_closed", [False, True])
def test_no_node_gains_a_permission_while_each_has_its_own_default(make_cluster: MakeCluster,
                                                                   is_leader_closed: bool) -> None:  # fmt: skip
    source, cluster = start(make_cluster), make_cluster(3)
    populate(source, random.Random(0), "old", users_n=8)
    manage(source, "PUT", "/v1/tokens/anyone", {"may": "read"})
    command(source, "backup", "--tokens", source.folder / "all", CORACLE_TOKEN=ADMIN_TOKEN)
    _, (follower, other) = cluster.start().wait_formed()
    follower.stop()
    follower.options.append("--closed")
    follower.start()
    wait_until("it serves", lambda: follower.get("/readyz").status == 200)
    host = {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}
    command(other, "lead", (follower if is_leader_closed else other).name, **host)
    assert [node.get("/v1/collections/users/1").status for node in (follower, other)] == [401, 404]

    said = command(other, "restore", source.folder / "all", **host).stdout
    assert "anyone now has: --may nothing" in said and "\n  coracle token set anyone --may read\n" in said
    wait_until("the open node is closed", lambda: other.get("/v1/collections/users/1").status == 401)
    assert [node.get("/v1/collections/users/1").status for node in cluster.nodes] == [401] * 3
    command(other, "token", "set", "anyone", "--may", "read", **host)
    wait_until("the remedy works", lambda: follower.get("/v1/collections/users/1").status == 200)


def open_requests(node: Node) -> set[tuple[str, str]]:
    """Returns some requests that this node lets a client without a token make."""
    requests = [(method, f"/v1/collections/{name}/none") for method in ("GET", "DELETE") for name in COLLECTIONS]
    return {each for each in [*requests, ("GET", "/v1/tokens")] if node.request(*each).status != 401}


@pytest.mark.parametrize("seed", [1, *(pytest.param(n, marks=pytest.mark.long) for n in range(2, 21))])
def test_restores_into_open_and_closed_nodes_that_may_be_full(make_cluster: MakeCluster, seed: int) -> None:
    rng = random.Random(seed)
    source, cluster = start(make_cluster), make_cluster(3, rng.choice([[], ["--max-data-bytes", "500"]]))
    populate(source, rng, "old", users_n=8)
    command(source, "backup", "--tokens", source.folder / "all", CORACLE_TOKEN=ADMIN_TOKEN)
    for node in cluster.nodes:
        node.options += rng.choice([[], ["--closed"]])
    for node in cluster.start().nodes:
        wait_until("it serves", lambda: node.get("/readyz").status == 200)
    allowed = [open_requests(node) & open_requests(source) for node in cluster.nodes]

    host = {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}
    done = command(rng.choice(cluster.nodes), "restore", source.folder / "all", status=None, **host)
    assert done.returncode == 0 or "--max-data-bytes" in done.stderr, done.stderr
    for node, most in zip(cluster.nodes, allowed):
        wait_until("it allows no more than before, or than the backup", lambda: open_requests(node) <= most)


def test_the_limit_applies_although_the_first_document_has_no_room(make_cluster: MakeCluster) -> None:
    source, node = start(make_cluster), start(make_cluster, "--max-data-bytes", "5000")
    Database(source).put("notes/a", {"text": "x" * 6000})
    admin = {"name": "admin", "may": "manage", "token": ADMIN_TOKEN}
    assert source.request("POST", "/v1/tokens", json.dumps(admin)).status == 201
    manage(source, "PUT", "/v1/tokens/anyone", {"may": "nothing"})
    backup = command(source, "backup", "--tokens", "-", CORACLE_TOKEN=ADMIN_TOKEN).stdout
    answer = node.request("POST", "/v1/collections", backup, NDJSON)
    assert answer.status == 507 and "Clients without a token now have only" in answer.json()["detail"]
    assert Database(node).send("PUT", "notes/b", {}).status == 401


def test_a_restore_may_still_run_beside_its_repeat(make_cluster: MakeCluster) -> None:
    node = start(make_cluster)
    backup = ('{"coracle_backup":4}\n{"token":"shop","record":"AQAAAAAAAAAAAAAAAA=="}\n'
              '{"collection":"notes","document":{"id":"a"}}\n{"end":true,"documents":1}\n')  # fmt: skip
    request = request_bytes("POST", "/v1/collections?tokens=true", backup, NDJSON)
    with node.connect() as connection:
        connection.send(request[:-10])
        wait_until("the first has begun", lambda: Database(node).get("notes/a"))
        assert node.request("POST", "/v1/collections?tokens=true&existing=replace", backup, NDJSON).status == 200
        connection.send(request[-10:])
        assert connection.answer().status == 200


def lines_of_collections(lines: list[Any]) -> list[str]:
    return sorted(json.dumps(line) for line in lines if "collection" in line)
