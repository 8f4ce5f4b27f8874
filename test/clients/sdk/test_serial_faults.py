"""Goal: no serial id comes twice, and no document. Method: three clients of each language and two import commands add,
import and insert, with and without ids. Proxies lose the clients' responses, and the leader is killed.

    CORACLE_TORTURE_ROUNDS=50     kills (1 if not set; make torture NAME=serial)"""

import contextlib
import functools
import itertools
import json
import os
import random
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from background import Background
from client import wait_until
from cluster import Cluster, Maker
from conftest import ROOT, Proxy
from process import die_with_parent, run

ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", "1"))
ITEMS = "/v1/collections/items"
SCHEMA = '{"properties":{"id":{"type":"integer","x-serial":true},"name":{"type":"string"}}}'
PROGRAMS = [["node", "numbering.mjs"], [sys.executable, "-B", "numbering.py"]]
LOST = [f"POST {ITEMS}/ids/next", rf"POST {ITEMS}(\?|$)", "POST /v1/transactions"]
WAYS = ("add", "import", "insert")
GIVEN_APART = 1_000_000  # The generated ids never reach the next given one.

Documents = list[dict[str, Any]]


def through_client(process: subprocess.Popen[str], way: str, documents: Documents) -> list[int]:
    print(json.dumps([way, documents]), file=process.stdin, flush=True)
    return json.loads(process.stdout.readline())


def through_command(cluster: Cluster, _: str, documents: Documents) -> list[int]:
    words = ["import", "-", "--collection=items", "--node=" + ",".join(node.address for node in cluster.nodes)]

    def begin() -> subprocess.CompletedProcess[str] | None:
        """The command gives up, without a write, if it finds no leader at its start."""
        done = run(cluster.folder, *words, input=json.dumps(documents))
        return done if "Importing into" in done.stderr else None

    done = wait_until("the import begins", begin)
    assert done.returncode == 0, done
    numbers = itertools.count(int(re.search(r"first generated id is (\d+)", done.stderr)[1]))
    return [document.get("id") or next(numbers) for document in documents]


def test_no_id_and_no_document_comes_twice(make_cluster: Maker) -> None:
    cluster = make_cluster(3, ["--follower-writes=forward", "--compact-bytes=65536"]).start()
    assert cluster.wait_formed()[0].request("PUT", f"{ITEMS}/schema/current?table=true", SCHEMA).status == 201
    dice, batches = random.Random(os.environ.get("CORACLE_TORTURE_SEED", "1")), itertools.count(1)
    reported: list[tuple[int, str]] = []
    turns = [0] * 8

    def write(writer: int, store: Callable[[str, Documents], list[int]]) -> None:
        if turns[writer] > min(turns) + len(WAYS):  # A quick writer would take the processor from the others.
            time.sleep(0.01)
            return
        batch = next(batches)
        documents: Documents = [{"name": f"{batch}.{n}"} for n in range(4)]
        if dice.random() < 0.2:
            dice.choice(documents)["id"] = batch * GIVEN_APART
        ids = store(WAYS[turns[writer] % len(WAYS)], documents)
        reported.extend([(number, document["name"]) for number, document in zip(ids, documents)])
        turns[writer] += 1

    def wait_for_each_way() -> None:
        wanted = [n + len(WAYS) for n in turns]
        wait_until("all have written", lambda: all(n >= least for n, least in zip(turns, wanted)))

    with contextlib.ExitStack() as stack:
        stores, proxies = [functools.partial(through_command, cluster)] * 2, []
        for program in PROGRAMS * 3:
            own = [stack.enter_context(Proxy(node)) for node in dice.sample(cluster.nodes, 3)]
            for proxy in own:
                threading.Thread(target=proxy.serve_forever, args=[0.05], daemon=True).start()
                stack.callback(proxy.shutdown)
            process = stack.enter_context(subprocess.Popen(
                [*program, *(proxy.url for proxy in own)], cwd=ROOT / "test/clients/faults", text=True,
                env=os.environ | {"PYTHONPATH": str(ROOT / "sdk/python")},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent,
            ))
            stack.callback(process.kill)
            stores.append(functools.partial(through_client, process))
            proxies += own
        with Background([functools.partial(write, *each) for each in enumerate(stores)]):
            for _ in range(ROUNDS):
                for proxy in proxies:
                    proxy.once(dice.choice(LOST), "lose")
                wait_for_each_way()
                leader = cluster.wait_leader()
                leader.kill()
                wait_for_each_way()
                leader.start()
                cluster.wait_formed()

    for node in cluster.nodes:
        lines = node.get(ITEMS, headers={"Accept": "application/x-ndjson"}).body.splitlines()
        assert sorted((each["id"], each["name"]) for each in map(json.loads, lines)) == sorted(reported)
    lost = sum(ROUNDS - len(proxy.rules) for proxy in proxies)
    assert lost > 0
    print(f"{len(reported)} documents, {ROUNDS} killed leaders, {lost} lost responses")
