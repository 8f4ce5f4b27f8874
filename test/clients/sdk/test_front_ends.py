"""Goal: HTTP, the command, the console and both clients store the same documents from the same file, exactly once
although the leader is killed, and their dry runs foretell the counts.

Method: a seeded file has repeated keys, children before their parents, equal rows and rejected ones. Each front end
merges it into its own copy of a table. A model in Python says what must come of it."""

import json
import os
import random
import subprocess
import threading
import uuid
from pathlib import Path

import process
import pytest
from client import DEADLINE_S, NETWORK_ERRORS, wait_until
from conftest import Client
from lines import NDJSON, export_lines, results_of

ROWS, SEED = int(os.environ.get("CORACLE_IMPORT_ROWS", "20000")), int(os.environ.get("CORACLE_SEED", "1"))
NULLABLE = {"type": ["string", "null"], "default": None}
FIELDS = {"id": {"type": "string"}, "sku": {"type": "string"}, "part_of": NULLABLE,
          "price": {"type": "integer", "minimum": 0}, "note": NULLABLE}
COUNTS = ("created", "replaced", "unchanged", "failed")
CONSOLE = Path(__file__).parents[1] / "console/import_file.js"


def make_rows(dice):
    """Returns the stored documents, and the rows of the file."""
    stored = [{"id": f"d{n}", "sku": f"p{n}", "part_of": None, "price": 1, "note": "old"} for n in range(ROWS // 2)]
    rows = [{"id": f"d{n}", "sku": f"p{n}", "price": dice.choice([1, 2])} for n in range(ROWS)]
    for n in range(ROWS // 2, ROWS):
        if dice.random() < 0.1:
            rows[n]["part_of"] = f"d{dice.randrange(ROWS // 2, n + 1) if dice.random() < 0.95 else 'none'}"
    for row in dice.sample(rows, ROWS // 200):
        row["price"] = -1
    dice.shuffle(rows)
    for _ in range(ROWS // 200):
        at = dice.randrange(len(rows))
        rows.insert(dice.randrange(at + 1, len(rows) + 1), rows[at] | {"price": 7})
    return stored, rows


def model(stored, rows):
    documents, first = {each["id"]: each for each in stored}, {}
    for row in rows:
        first.setdefault(row["id"], row)
    counts = dict.fromkeys(COUNTS, 0)
    for row in sorted(first.values(), key=lambda each: int(each["id"][1:])):  # Parents have the lower numbers.
        parent = row.get("part_of", row["id"])
        if row["price"] < 0 or (parent != row["id"] and parent not in documents):
            continue
        old = documents.get(row["id"])
        documents[row["id"]] = (old or {"part_of": None, "note": None}) | row
        counts["created" if not old else "unchanged" if old == documents[row["id"]] else "replaced"] += 1
    return documents, counts | {"failed": len(rows) - sum(counts.values())}


def write_file(path, rows):
    if path.suffix == ".csv":
        names = ["id", "sku", "price", "part_of"]
        path.write_text("".join(",".join(map(str, cells)) + "\n" for cells in
                                [names, *([row.get(name, "") for name in names] for row in rows)]))
    else:
        path.write_text("".join(json.dumps(row) + "\n" for row in rows))
    return path


# Each front end gets the cluster, the collection, the file and its rows. It returns the counts of its dry run and of
# its import, as far as it has them.

def by_http(cluster, name, file, _):
    def send(query):
        headers = {"Content-Type": "text/csv" if file.suffix == ".csv" else NDJSON, "Prefer": "return=minimal",
                   "Idempotency-Key": str(uuid.uuid4())}

        def attempt():
            for node in cluster.nodes:
                try:
                    answer = node.request("POST", f"/v1/collections/{name}?by=sku&existing=merge&summary=true{query}",
                                          file.read_bytes(), headers)
                except NETWORK_ERRORS:
                    continue
                if answer.status == 200 and "summary" in (last := results_of(answer.body)[-1]):
                    return {count: last["summary"][count] for count in COUNTS}
            return None

        return wait_until("the import is answered", attempt)

    return [send("&dry_run=true"), send("")]


def by_command(cluster, name, file, _):
    def run(*words):
        done = process.run(file.parent, "import", file, "--collection", name, "--by=sku", "--existing=merge",
                           "--output=json", "--node", ",".join(node.address for node in cluster.nodes), *words,
                           status=1)
        counts = json.loads(done.stdout)
        return {count: counts.get(count, counts["refused"]) for count in COUNTS}

    counts = [run("--dry-run"), run()]
    refused = file.with_suffix(f".refused{file.suffix}").read_text().splitlines()
    assert len(refused) - (file.suffix == ".csv") == counts[1]["failed"]
    return counts


def by_console(cluster, name, file, _):
    command = ["node", CONSOLE, cluster.first_leader.url, file, name, "merge", "sku"]
    counts = json.loads(subprocess.run(command, stdout=subprocess.PIPE, timeout=10 * DEADLINE_S, check=True).stdout)
    return [{count: each[count] for count in COUNTS} for each in (counts["foretold"], counts)]


def by_client(language):
    def add_all(cluster, name, _, rows):
        client = cluster.clients[language]
        failures = client.begin("collection", name, "add_all", rows, by="sku", existing="merge").error()["problem"]
        return [{"failed": len(failures["failures"])}]

    return add_all


FRONT_ENDS = {"http": by_http, "command": by_command, "console": by_console, "js": by_client("js"),
              "python": by_client("python")}


@pytest.mark.elections
@pytest.mark.parametrize("ending", ["ndjson", "csv"])
def test_all_store_the_same(make_cluster, tmp_path, ending):
    print("seed", SEED)
    dice, cluster = random.Random(SEED), make_cluster(3).start()
    stored, rows = make_rows(dice)
    wanted, wanted_counts = model(stored, rows)
    file = write_file(tmp_path / f"feed.{ending}", rows)
    cluster.wait_formed()
    cluster.clients = {language: Client(language) for language in ("js", "python")}
    try:
        for client in cluster.clients.values():
            client.connect([node.url for node in cluster.nodes])
        for name, front_end in FRONT_ENDS.items():
            leader = cluster.first_leader = cluster.wait_formed()[0]
            declare(leader, name, stored)
            fatal_count = len(stored) + dice.randrange(1, ROWS // 8)
            killer = threading.Thread(target=kill_after, args=(leader, name, fatal_count))
            killer.start()
            all_counts = front_end(cluster, name, file, rows)
            killer.join()
            assert not leader.is_running
            leader.start()

            found = [json.loads(line) for line in export_lines(cluster.wait_formed()[0], name).splitlines()]
            assert {each["id"]: each for each in found} == wanted, name
            assert all(counts.items() <= wanted_counts.items() for counts in all_counts), (name, all_counts)
    finally:
        for client in cluster.clients.values():
            client.process.kill()
            client.process.wait()


def declare(node, name, stored):
    path = f"/v1/collections/{name}"
    assert node.request("PUT", f"{path}/schema/current?table=true", json.dumps({"properties": FIELDS})).status == 201
    assert node.request("PUT", f"{path}/indexes/sku?unique=true").status == 201
    assert node.request("PUT", f"{path}/references/part_of?to={name}").status == 201
    headers = {"Content-Type": NDJSON, "Prefer": "return=minimal"}
    assert node.request("POST", path, "\n".join(map(json.dumps, stored)).encode(), headers).body == b""


def kill_after(node, name, count):
    def has_so_many():
        answer = node.get(f"/v1/collections/{name}?limit=1")
        assert answer.status == 200, answer.body
        return int(answer.header("x-total-count")) >= count

    wait_until("so many documents are stored", has_so_many, 10 * DEADLINE_S, every_s=0.003)
    node.kill()
