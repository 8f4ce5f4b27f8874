"""Goal: concurrent upserts agree with PostgreSQL's ON CONFLICT, beside patches, deletes and changes of the key, while
leaders are killed. Method: clients write a few keys at once, each request with an idempotency key. Each success names
its place in the log. PostgreSQL, which `make setup-all` installs, then repeats the successes in that order. It must
return the same rows, and end with the same table. No upsert may fail.

    CORACLE_TORTURE_ROUNDS=20    killed leaders (2; make torture NAME=upserts)"""

import functools
import json
import os
import random
import uuid

import pytest

from background import Background
from client import DEADLINE_S, NETWORK_ERRORS, wait_until
from databases import postgres  # noqa: F401

# flake8 takes the imported fixture for a name that a test redefines.
# flake8: noqa: F811

pytestmark = [pytest.mark.long, pytest.mark.elections]

ROUNDS = int(os.environ.get("CORACLE_TORTURE_ROUNDS", 2))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
CLIENTS, TEAMS, NICKS, WRITES_IN_ROUND = 8, 2, 4, 400
USERS = "/v1/collections/users"
CONFLICT = "ON CONFLICT (team, lower(nick)) DO UPDATE SET"


def draw_key(dice):
    return {"team": dice.randrange(TEAMS), "nick": f"{dice.choice(['ada', 'ADA'])}{dice.randrange(NICKS)}"}


def draw_write(dice, ids):
    """Returns an operation, and the same in SQL. Both name a new document's id, so that the rows are comparable."""
    key, n, id = draw_key(dice), dice.randrange(100), dice.choice(ids[-8:] or ["none"])
    add = [{"op": "increment", "path": "/n", "value": n}]
    kind = dice.choices(["add", "set", "keep", "patch", "move", "delete"], [30, 10, 15, 15, 15, 15])[0]
    path, where = f"users/{id}", f"WHERE id = '{id}'"
    if kind == "patch":
        return {"method": "patch", "path": path, "body": add}, f"UPDATE users SET n = n + {n} {where}"
    if kind == "move":
        values = f"team = {key['team']}, nick = '{key['nick']}'"
        return {"method": "patch", "path": path, "body": key}, f"UPDATE users SET {values} {where}"
    if kind == "delete":
        return {"method": "delete", "path": path}, f"DELETE FROM users {where}"

    create = {"id": uuid.uuid4().hex, "n": dice.randrange(100)}
    update, value = {"add": (add, f"users.n + {n}"), "set": ({"n": n}, n), "keep": (None, "users.n")}[kind]
    insert = f"INSERT INTO users VALUES ('{create['id']}', {key['team']}, '{key['nick']}', {create['n']})"
    operation = {"method": "upsert", "path": "users", "key": key, "create": create, "update": update}
    return operation, f"{insert} {CONFLICT} n = {value}"


def send_until_decided(cluster, dice, operation):
    body, headers = json.dumps({"operations": [operation]}), {"Idempotency-Key": uuid.uuid4().hex}

    def attempt():
        try:
            answer = dice.choice(cluster.nodes).request("POST", "/v1/transactions", body, headers, DEADLINE_S)
        except NETWORK_ERRORS:
            return None
        return answer.status < 500 and not answer.header("Retry-After") and answer

    return wait_until("a write is decided", attempt)


def test_upserts_agree_with_on_conflict(make_cluster, postgres):
    cluster = make_cluster(3, ["--follower-writes", "forward"]).start()
    leader, _ = cluster.wait_formed()
    assert leader.request("PUT", f"{USERS}/indexes/team,nick?unique=caseless").status == 201
    ids, successes = [], []

    def write(dice):
        operation, statement = draw_write(dice, ids)
        answer = send_until_decided(cluster, dice, operation)
        if answer.status != 200:
            assert operation["method"] != "upsert" and answer.code == "transaction_failed", answer
            return
        (result,) = answer.json()["results"]
        successes.append((int(answer.header("ETag").strip('"')), statement, operation, result))
        if result["status"] == 201:
            ids.append(result["body"]["id"])

    with Background([functools.partial(write, random.Random(f"{SEED} {n}")) for n in range(CLIENTS)]) as clients:
        for _ in range(ROUNDS):
            clients.wait_for(WRITES_IN_ROUND, lambda: len(successes))
            leader = cluster.wait_leader()
            leader.kill()
            clients.wait_for(CLIENTS * 5, lambda: len(successes))
            leader.start()
            cluster.wait_formed()

    postgres("CREATE TABLE users (id text PRIMARY KEY, team int, nick text, n int)")
    postgres("CREATE UNIQUE INDEX ON users (team, lower(nick))")
    for revision, statement, operation, result in sorted(successes, key=lambda each: each[0]):
        postgres(f"CREATE TEMP TABLE written AS WITH w AS ({statement} RETURNING *) SELECT * FROM w")
        (row,) = postgres("SELECT * FROM written")
        postgres("DROP TABLE written")
        told = f"seed {SEED}, revision {revision}: {operation}"
        assert result.get("body", row) == row and result["path"] == f"users/{row['id']}", told
        if operation["method"] == "upsert":
            assert result["status"] == (201 if row["id"] == operation["create"]["id"] else 200), told
    assert cluster.wait_leader().get(USERS).json() == postgres("SELECT * FROM users ORDER BY id")
    assert len(ids) > TEAMS * NICKS, "no key has lost its document"
