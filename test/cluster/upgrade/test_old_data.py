"""Data directories of an older version (old_data/make.py) are read whole, and gone on with."""

import itertools
import json
import re
import tarfile
from functools import partial
from pathlib import Path

import pytest
from certificates import Authority
from client import LOOPBACK, document_path, wait_until
from documents import documents, wait_same
from lines import export_lines
from node import Node
from old_data import progress
from old_data.make import ARTICLES, BINS, MANAGER, ON_DELETE, SCHEMA, SHIP_SCHEMA, STRICT_SCHEMA, TABLE_SCHEMA, TOKEN
from old_data.make import CREW, CREW_MISTAKES, CREW_SCHEMA, OWNER, POSITIONS, TAKEN, UNIQUE_KINDS, WITH_EVERY_FEATURE
from old_data.make import add_standby, documents_of, matches, send
from process import BINARY, run
from recovery.test_undo import undo
from related import Database
from releases import LAST_RELEASE, protocol_of

FOLDER = Path(__file__).parent / "old_data"
RAISED_PROTOCOL = LAST_RELEASE.protocol  # a leader raises an older cluster to this by itself, and no further
CUT = "2026-03-01T09:00:00.123Z"  # TAKEN without its microseconds


def noted_of(name):
    return json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))


def unpack(name, folder):
    """Returns what was noted of the data then, and its documents as documents() gives them."""
    with tarfile.open(FOLDER / f"{name}.tar.xz") as archive:
        archive.extractall(folder)
    then = noted_of(name)
    return then, documents_of(then["documents"])


def wait_raised(cluster):
    """Waits until the running nodes are ready, and have raised their cluster's protocol version. Returns the leader."""

    def have_risen():
        cluster.check_alive()
        return all(node.view()["protocol_version"] >= RAISED_PROTOCOL for node in cluster.running)

    wait_until("the cluster has risen", have_risen)
    for node in cluster.running:
        assert node.wait_ready().view()["protocol_version"] == RAISED_PROTOCOL
    return cluster.wait_leader()


def inspect(node):
    return json.loads(run(node.folder, "inspect", "--json", node.data_dir, status=0).stdout)


def check_keys(node, keyed):
    """Each write is answered as it was then, and takes no effect; another one with its key is refused."""
    for was in keyed:
        answer = send(node, was["write"], was["key"])
        told = {name: answer.header(name) for name in ("etag", "location")} | {"code": answer.code}
        if was["write"][1] == "/v1/transactions" and was["etag"] is None:
            del told["etag"]  # that of a transaction came later
        assert (answer.status, told) == (was["status"], {name: was[name] for name in told}), was
        assert answer.header("idempotency-replayed") == "true", was
    other = ("PUT", document_path("items", "other"), "{}", {})
    assert send(node, other, keyed[0]["key"]).code == "idempotency_key_reused"


def check_first_features(node, name):
    """Checks that the data of 0.1.0 with this name has its index, times to live or tokens, and nothing else."""
    assert [index["member"] for index in node.get("/v1/indexes").json()] == ["changed"] * (name == "indexes")
    session = node.get("/v1/collections/sessions/0")
    assert (int(session.header("coracle-expires-in") or 0) > 0) == (name == "expiring")
    entries = json.loads(node.get("/v1/tokens").body)["tokens"]
    assert [e["name"] for e in entries] == ["anyone"] + ["other", "shop"] * (name == "tokens")
    if name == "tokens":
        mine = {"Authorization": f"Bearer {TOKEN}"}
        statuses = [node.get(f"/v1/collections/{c}/x", headers=mine).status for c in ("items", "imported")]
        assert statuses == [404, 403]


@pytest.mark.parametrize("name", ["log", "snapshot", "indexes", "expiring", "tokens"])
def test_a_directory_of_an_older_version(make_cluster, name):
    """Goal: every document with its bytes and its ETag, and what every idempotency key was answered. The
    node goes on writing, and finds all of it again at its next start."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    then, expected = unpack(name, node.data_dir)

    found = inspect(node)
    if name != "log":
        (snapshot,) = found["snapshots"]
        assert snapshot["keys"] > 0 and snapshot["index"] < found["next_start"]["last_index"]
        assert (snapshot["indexes"], snapshot["expiring"]) == (name == "indexes", 3 * (name == "expiring"))
    wait_raised(cluster.start())
    assert documents(node) == expected
    check_keys(node, then["keyed"])
    assert documents(node) == expected
    check_first_features(node, name)

    answer = node.put("new", '{"id":"new"}')
    assert answer.status == 201
    expected["items", "new"] = (b'{"id":"new"}', answer.header("etag"))
    assert node.stop() == 0
    inspect(node)
    node.start()
    cluster.wait_formed()
    assert documents(node) == expected
    check_keys(node, then["keyed"])


def check_unique_index(node):
    for name in ("ada", "grace"):
        refused = node.put("other", json.dumps({"mail": f"{name.upper()}@example.org"}), "users")
        assert (refused.code, refused.json()["other_id"]) == ("not_unique", name)


def folding_of_mail(node):
    return node.get("/v1/collections/users/indexes/mail").json()["folding"]


def test_a_directory_with_a_history(make_cluster):
    """Goal: the unique index holds, claims are replayed, and a drop that only the history has is listed and undone."""
    cluster = make_cluster(1, ["--history", "3650d"])
    (node,) = cluster.nodes
    then, expected = unpack("history", node.data_dir)
    wait_raised(cluster.start())
    assert documents(node) == expected
    check_keys(node, then["keyed"])
    check_unique_index(node)
    assert folding_of_mail(node) == "ascii"

    listed = run(node.folder, "history", "--data-dir", node.data_dir, "--output=json", "dropped-first", status=0)
    *_, drop = json.loads(listed.stdout)["changes"]
    assert (drop["kind"], drop["documents"]) == ("drop", 2)
    assert undo(node, "dropped-first", "--to", drop["revision"] - 1) == {"restore": 2, "written": 2}
    assert node.get(document_path("dropped-first", "a")).body == b'{"id":"a", "kept":\t1e400, "changed": 1 }'


def check_schemas(node):
    for name in ("boats", "oars"):
        assert node.get(f"/v1/collections/{name}/schema/current").json() == json.loads(SCHEMA)
        assert [node.put("b", f'{{"price": {price}}}', name).status for price in ("0.09", "0.1")] == [422, 201]


def test_a_voter_and_its_standby_with_schemas(make_cluster, tmp_path):
    """Goal: the schemas of the snapshot and of the log hold, and the standby continues to copy, without a vote."""
    cluster = make_cluster(1)
    add_standby(cluster)
    then, expected = unpack("standby", tmp_path / "old")
    for node in cluster.nodes:
        (tmp_path / "old" / node.name).rename(node.data_dir)
        assert inspect(node)["snapshots"]
    leader = wait_raised(cluster.start())
    assert wait_same(cluster.nodes) == expected
    check_keys(leader, then["keyed"])
    check_schemas(leader)
    assert wait_same(cluster.nodes).keys() - expected.keys() == {("boats", "b"), ("oars", "b")}
    view = leader.view()
    assert {m["name"]: m.get("standby", False) for m in view["members"]} == {"a": False, "s": True}
    assert view["protocol_version"] == RAISED_PROTOCOL


def comparable(found):
    """Since 0.5.0, "boat" ranks before "boats". The other searches have the same order in all versions."""
    return found | {"match=boat": sorted(found["match=boat"])}


def check_searches(node, parts):
    """Checks the searches and the indexes of use_every_feature(), which has returned `parts`."""
    for noted in parts:
        articles, bins = (f"/v1/collections/{name}-{noted['part']}" for name in ("articles", "bins"))
        assert comparable(matches(node, noted["part"])) == comparable(noted["matches"]) != comparable(noted["intact"])
        assert node.get(f"{articles}/indexes/title").json()["collation"] == "caseless"
        assert {node.get(f"{bins}/indexes/{field}").status for field in "abcdefghn"} == {200}
        assert node.get(f"{bins}/search/current").status == 404


def check_declarations(node, parts):
    check_searches(node, parts)
    check_unique_index(node)
    check_schemas(node)


def undo_period(node, revision):
    """Takes back a change by its number. Below protocol 16 the log may not name all of it, and the refusal then names
    its period."""
    tried = run(node.folder, "undo", revision, "--dry-run", "--node", node.address)
    if tried.returncode == 0:
        return undo(node, revision)
    to, until = re.search(r"Undo its period instead.* after revision (\d+), up to (\d+)", tried.stderr).groups()
    return undo(node, "--to", to, "--until", until)


def undo_mistakes(node, parts):
    """Takes back the mistakes of use_every_feature(): the large transaction by its revision, the rest by token."""
    for noted in parts:
        part = noted["part"]
        assert undo(node, noted["emptied"]) == {"restore": BINS, "written": BINS}
        assert {json.loads(line)["n"] for line in export_lines(node, f"bins-{part}").splitlines()} == set(range(BINS))
        assert undo(node, "--token", f"intern-{part}", "--to", noted["before"])["written"] == 4
        assert export_lines(node, f"articles-{part}").decode().splitlines() == ARTICLES
        assert comparable(matches(node, part)) == comparable(noted["intact"])


@pytest.mark.parametrize("name", WITH_EVERY_FEATURE)
def test_a_directory_with_searches_and_origins(make_cluster, name):
    """Goal: searches find what they found then, and mistakes are undone from the history and from the log."""
    cluster = make_cluster(1, ["--history", "3650d"])
    (node,) = cluster.nodes
    then, expected = unpack(name, node.data_dir)
    first, second = then["parts"]
    found = inspect(node)
    assert first["emptied"] < found["segments"][0]["first_index"] <= found["snapshots"][0]["index"] < second["before"]
    wait_raised(cluster.start())
    assert documents(node) == expected
    check_keys(node, then["keyed"])
    check_declarations(node, then["parts"])
    assert folding_of_mail(node) == ("unicode" if name == "sums" else "ascii")
    undo_mistakes(node, then["parts"])
    assert node.view()["protocol_version"] == RAISED_PROTOCOL


@pytest.mark.parametrize("name", ["undos", "repaired", "upserts", "sums"])
def test_a_directory_with_undos(make_cluster, name):
    """Goal: the mistakes that the release has undone count as undone, and its undo can be undone."""
    cluster = make_cluster(1, ["--history", "3650d"])
    (node,) = cluster.nodes
    imported, dropped = unpack(name, node.data_dir)[0]["undone"]
    wait_raised(cluster.start())
    assert [undo_period(node, each["mistake"]) for each in (dropped, imported)] == [{"unchanged": 2}] * 2
    assert undo_period(node, imported["undo"]) == {"restore": 2, "written": 2}


def check_strict_schemas(node: Node) -> None:
    """Checks both collections of declare_strict_schema()."""
    for name in ("bills-first", "bills-second"):
        bills = f"/v1/collections/{name}"
        assert node.get(f"{bills}/schema/current").json() == STRICT_SCHEMA
        assert node.get(f"{bills}?due:gt=2026-03-01T12:00%2B03&fields=id").json() == [{"id": "late"}]
        assert node.get(f"{bills}?lines.*.day:lt=2026-03&fields=id").json() == [{"id": "early"}]
        assert node.get(f"{bills}?stat:ne=paid").code == "invalid_field"
        assert node.put("new", '{"stat": "paid"}', name).code == "schema_violated"
        assert node.put("new", "{}", name).json() == {"id": "new"}


def test_a_directory_with_strict_schemas(make_cluster):
    """Goal: the schemas of the snapshot and of the log are still strict."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    unpack("strict", node.data_dir)
    wait_raised(cluster.start())
    check_strict_schemas(node)


def check_tables(node: Node) -> None:
    """Checks both collections of declare_table()."""
    for name in ("tasks-first", "tasks-second"):
        tasks = f"/v1/collections/{name}"
        assert node.get(f"{tasks}/schema/current").json() == TABLE_SCHEMA
        filled, written = node.get(tasks).json()
        assert filled == {"id": 1, "status": "late", "due": "2026-03-01T11:00:00.000Z", "state": "open",
                          "created": None, "updated": None}
        assert node.get(f"{tasks}?state:ne=opne").code == "invalid_field"
        assert node.request("POST", tasks, "{}").code == "schema_violated"
        replaced = node.put("2", '{"status": "new"}', name).json()
        assert replaced == written | {"status": "new", "state": "open", "updated": replaced["updated"]}
        assert replaced["updated"] >= written["updated"] >= written["created"]


def test_a_directory_with_tables(make_cluster):
    """Goal: the tables of the snapshot and of the log keep their meaning, also when the upgrade is finished."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    unpack("tables", node.data_dir)
    wait_raised(cluster.start())
    check_tables(node)
    run(node.folder, "upgrade", "--finish", "--node", node.address, status=0)
    check_tables(node)

    # Their newer keywords also stay notes through a file of declarations, and through a backup.
    def command(*words: str, **more: str) -> str:
        return run(node.folder, *words, "--node", node.address, status=0, **more).stdout

    for words, text in ((["declarations", "apply", "-", "--fill"], command("declarations", "dump")),
                        (["restore", "-", "--existing", "replace"], command("backup", "-"))):
        command("schema", "tasks-first", "--remove")
        command(*words, input=text)
        check_tables(node)


def check_relations(node: Node) -> None:
    """Checks both parts of declare_relations(), and leaves their documents as they were."""
    db = Database(node)
    for ships, voyages in (("ships-first", "voyages-first"), ("ships-second", "voyages-second")):
        assert db.get(f"{ships}/schema/current") == SHIP_SCHEMA
        assert db.get(ships) == [{"id": number, "name": f"No. {number}", "since": None} for number in (1, 2, 10)]
        references = [each for each in node.get("/v1/references").json() if each["collection"] == voyages]
        assert references == [
            {"collection": voyages, "field": field, "to": ships, "on_delete": action}
            for field, action in ON_DELETE.items()
        ]
        assert db.send("POST", ships, {"title": "old name"}).code == "schema_violated"
        assert db.send("POST", voyages, {"ship": 11}).code == "reference_missing"
        assert db.delete(f"{ships}/2").code == "still_referenced"

        ship = db.send("POST", ships, {}).json()
        assert ship["id"] > 11 and ship["since"]
        assert db.send("POST", voyages, {"ship": ship["id"]}).json()["id"] > 2
        assert db.send("PATCH", f"{voyages}/1", {"escort": ship["id"]}).status == 200
        assert db.delete(f"{ships}/{ship['id']}").status == 204
        assert db.get(voyages) == [{"id": 1, "ship": 1, "escort": None, "tug": 2}]


def test_a_directory_with_relations(make_cluster):
    """Goal: the references, counters and extended tables of the snapshot and of the log still act."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    unpack("relations", node.data_dir)
    wait_raised(cluster.start())
    check_relations(node)


def check_crew(node: Node, table: str) -> None:
    """Checks that a table of use_bulk_commands() has its first rows and its rules."""
    db = Database(node)
    assert db.get(table) == CREW and db.get(f"{table}/schema/current") == CREW_SCHEMA
    assert db.send("POST", table, {"mail": CREW[0]["mail"]}).code == "not_unique"
    assert db.send("POST", table, {"male": ""}).code == "schema_violated"


def check_all_schemas(node: Node) -> None:
    check_strict_schemas(node)
    check_tables(node)
    check_relations(node)


def check_repaired(node: Node) -> None:
    check_all_schemas(node)
    for part in ("first", "second"):
        check_crew(node, f"crew-undone-{part}")
        check_crew(node, f"crew-restored-{part}")


@pytest.mark.parametrize("is_finished", [False, True], ids=["unfinished", "finished"])
def test_a_repaired_directory_with_bulk_commands(make_cluster, is_finished):
    """Goal: all kinds of declarations act, and the undos that 0.9.0 has printed still work, from the history and from
    the log. Finishing the upgrade changes neither."""
    cluster = make_cluster(1, ["--history", "3650d"])
    (node,) = cluster.nodes
    then, _ = unpack("repaired", node.data_dir)
    wait_raised(cluster.start())
    if is_finished:
        run(node.folder, "upgrade", "--finish", "--node", node.address, status=0)
    check_repaired(node)

    for noted in then["bulk"]:
        part = noted["part"]
        assert undo(node, noted["delete"][-1]) == {"restore": POSITIONS, "written": POSITIONS}
        assert Database(node).count(f"positions-{part}") == POSITIONS
        undo(node, *noted["drop"])
        check_crew(node, f"crew-dropped-{part}")
        undo_period(node, int(noted["merge"][-1]))
        check_crew(node, f"crew-merged-{part}")
    assert node.view()["protocol_version"] == (protocol_of(BINARY) if is_finished else RAISED_PROTOCOL)


def check_old_names(node: Node, noted) -> None:
    """A request that began before the field was removed must not use the new field of that name."""
    db, path = Database(node), f"contacts-{noted['part']}?fax:eq=555&limit=all"
    early, late = (db.having("Prefer", f"fields-since={noted[name]}") for name in ("before_removal", "after_removal"))
    assert early.delete(path).code == "schema_replaced"
    assert late.delete(path).json()["changed"] == 0


@pytest.mark.parametrize("is_finished", [False, True], ids=["unfinished", "finished"])
def test_a_directory_with_upserts_and_undo_numbers(make_cluster, is_finished):
    """Goal: the old names of fields and the statuses of a transaction are known from the snapshot and from the log, and
    the numbers that 0.10.0 has printed still take back documents and declarations."""
    cluster = make_cluster(1, ["--history", "3650d"])
    (node,) = cluster.nodes
    then, _ = unpack("upserts", node.data_dir)
    (snapshot,) = (node.data_dir / "snapshot").glob("0*")
    assert b"CRCI" + (11).to_bytes(4, "little") in snapshot.read_bytes()
    wait_raised(cluster.start())
    if is_finished:
        run(node.folder, "upgrade", "--finish", "--node", node.address, status=0)
    check_all_schemas(node)

    for noted in then["numbered"]:
        check_old_names(node, noted)
        replayed = send(node, noted["transaction"], f"upserts-{noted['part']}")
        assert replayed.header("idempotency-replayed") == "true"
        assert [result["status"] for result in replayed.json()["results"]] == noted["statuses"]
        for mistake, number in zip(CREW_MISTAKES, noted["numbers"], strict=True):
            undo(node, number)
            check_crew(node, f"crew-{mistake}-{noted['part']}")


def check_unique_kinds(node):
    for (unique, arrays), part in itertools.product(UNIQUE_KINDS, ("first", "second")):
        leads = [{"name": "Émile"}, {"name": "ÉmIlE"}, {"name": "éMile"}, {"name": "Öz"}, {"name": "öz"}, []]
        name = f"{unique}-{arrays}-{part}"
        codes = [node.put(f"new-{i}", json.dumps({"lead": lead}), name).code for i, lead in enumerate(leads)]
        in_ascii, in_unicode = ("not_unique" if holds else None for holds in (unique != "true", unique == "unicode"))
        in_path = "array_in_path" if arrays == "refuse" else None
        assert codes == ["not_unique", in_ascii, in_ascii, None, in_unicode, in_path], name


def test_a_directory_with_each_kind_of_unique_index(make_cluster):
    cluster = make_cluster(1)
    then, expected = unpack("kinds", cluster.nodes[0].data_dir)
    node, _ = cluster.start().wait_formed()
    assert documents(node) == expected
    check_keys(node, then["keyed"])
    check_unique_kinds(node)


def check_formats(node):
    db = Database(node)
    for part in ("first", "second"):
        assert db.get(f"photos-{part}?taken:eq={TAKEN}") == [{"id": "a", "owner": OWNER, "taken": TAKEN}]
        assert db.get(f"photos-{part}?taken:eq={CUT}") == []
        assert db.send("PUT", f"photos-{part}/b", {"owner": OWNER.upper()}).code == "schema_violated"


def check_sums(node):
    check_all_schemas(node)
    check_unique_kinds(node)
    check_formats(node)


def check_bulk_replays(node, keyed, noted):
    """Checks that the bulk changes of use_protocol_17() are replayed with their bodies, and change nothing."""
    writes = {each["key"]: each["write"] for each in keyed}
    assert {key: send(node, writes[key], key).json() for key in noted["replays"]} == noted["replays"]
    assert Database(node).get(f"fees-{noted['part']}") == [{"id": 1, "fee": 11}, {"id": 2, "fee": 12}]


def undo_mistakes_with_notes(node, noted, options=("--subtract=coins",)):
    """An increment is subtracted if the user asks for it, and only once. A value that a later patch has confirmed
    stays."""
    undo(node, noted["mistakes"]["undone"])
    for revision in noted["mistakes"].values():
        undo(node, revision, *options, status=None)
    coins = {purse["id"]: purse["coins"] for purse in Database(node).get(f"purses-{noted['part']}")}
    assert coins == {"incremented": 107, "confirmed": 0, "undone": 107}


@pytest.mark.parametrize("is_finished", [False, True], ids=["unfinished", "finished"])
def test_a_directory_with_keyed_changes_and_notes(make_cluster, is_finished):
    """Goal: all that protocol version 17 has brought acts, from the snapshot, the history and the log."""
    cluster = make_cluster(1, ["--history", "3650d"])
    (node,) = cluster.nodes
    then, _ = unpack("sums", node.data_dir)
    (snapshot,) = (node.data_dir / "snapshot").glob("0*")
    assert b"CRCI" + (12).to_bytes(4, "little") in snapshot.read_bytes()
    wait_raised(cluster.start())
    if is_finished:
        run(node.folder, "upgrade", "--finish", "--node", node.address, status=0)
    check_sums(node)

    for noted in then["summed"]:
        check_bulk_replays(node, then["keyed"], noted)
        undo_mistakes_with_notes(node, noted)


BACKUP_CHECKS = {
    **{name: partial(check_first_features, name=name) for name in ("log", "indexes", "expiring", "tokens")},
    "history": check_unique_index,
    "standby": check_schemas,
    "search": lambda node: check_declarations(node, noted_of("search")["parts"]),
    "undos": lambda node: check_declarations(node, noted_of("undos")["parts"]),
    "strict": check_strict_schemas,
    "tables": check_tables,
    "relations": check_relations,
    "repaired": check_repaired,
    "upserts": check_all_schemas,
    "kinds": check_unique_kinds,
    "sums": check_sums,
}


def test_every_format_has_a_backup():
    heads = [json.loads((FOLDER / f"{name}.backup").read_bytes().splitlines()[0]) for name in BACKUP_CHECKS]
    assert {head["coracle_backup"] for head in heads} == set(range(1, 12))


@pytest.mark.parametrize("name", BACKUP_CHECKS)
def test_a_backup(make_cluster, name):
    node, _ = make_cluster(1).start().wait_formed()
    run(node.folder, "restore", "--tokens", "--as-copy", "--node", node.address, FOLDER / f"{name}.backup", status=0)
    then = noted_of(name)["documents"]
    restored = {name: body.decode() for name, (body, _) in documents(node).items()}
    assert restored == {(d["collection"], d["id"]): d["body"] for d in then}
    BACKUP_CHECKS[name](node)


def test_a_backup_with_parts_and_its_cluster(make_cluster):
    """parts.backup has format 11, and was made by 0.11.0 with --tokens. Its 100 notes fill more than one part."""
    node, _ = make_cluster(1).start().wait_formed()
    whole, ndjson = (FOLDER / "parts.backup").read_text(), {"Content-Type": "application/x-ndjson"}
    damaged = node.request("POST", "/v1/collections", whole.replace('"id":"000"', '"id":"00x"'), ndjson)
    assert (damaged.code, damaged.json()["stored"]) == ("invalid_backup", 0)
    restored = node.request("POST", "/v1/collections?tokens=true", whole, ndjson).json()
    assert (restored["created"], restored["token_outcomes"]) == (100, {"shop": "added"})
    assert restored["anyone_limited"] == {"name": "anyone", "may": "read", "collections": ["notes"]}


def test_a_closed_cluster_with_certificates(make_cluster, tmp_path):
    """Goal: three directories are the same cluster again, still closed, with its tokens, index and documents."""
    cluster = make_cluster(3, Authority(tmp_path).options(LOOPBACK))
    then, expected = unpack("closed", tmp_path / "old")
    for node in cluster.nodes:
        (tmp_path / "old" / node.name).rename(node.data_dir)
        inspect(node)
    cluster.start()

    def status(node, path, token):
        return node.get(f"/v1/collections/{path}", headers={"Authorization": f"Bearer {token}"}).status

    for node in cluster.nodes:
        wait_until(f"{node} serves", lambda node=node: status(node, "items/indexes/changed", TOKEN) == 200)
        assert status(node, "imported", TOKEN) == 403 and node.get("/v1/collections/items").status == 401
    opening = ("PUT", "/v1/tokens/anyone", '{"may": "manage"}', {"Authorization": f"Bearer {MANAGER}"})
    wait_until("it is open", lambda: cluster.nodes[0].request(*opening).status == 200)
    wait_until("all know that", lambda: all(node.get("/v1/cluster").status == 200 for node in cluster.nodes))
    cluster.wait_formed()
    leader = wait_raised(cluster)
    assert wait_same(cluster.nodes) == expected
    check_keys(leader, then["keyed"])


def test_interrupted_changes_of_stored_data_continue(make_cluster):
    """Goal: the places and summaries in a snapshot of version 12, and in its log, keep their meaning."""
    cluster = make_cluster(1)
    with tarfile.open(FOLDER / "progress.tar.xz") as archive:
        archive.extractall(cluster.nodes[0].data_dir)
    node = cluster.start().wait_leader()

    assert node.request(*progress.UPDATE).json() == {"changed": progress.INVOICES}
    fees = node.get("/v1/collections/invoices?group=fee").json()
    assert fees == [{"group": {"fee": 5}, "count": progress.INVOICES}]
    for name in ("crew", "staff"):
        summary = {"created": progress.LINES, "replaced": 0, "failed": 0}
        assert node.request(*progress.import_of(name)).json() == {"summary": summary}
    replay = node.request(*progress.DELETE)
    assert (replay.json(), replay.header("idempotency-replayed")) == ({"changed": 1}, "true")
