"""Goal: references accept, refuse, cascade and set null as SQLite's deferred foreign keys do. Method: each round draws
collections and references, with cycles and diamonds. SQLite repeats each random write, and must give the same outcome
and the same rows. Where Coracle differs on purpose, the class Oracle says how it translates a request.

    CORACLE_REFERENCE_WRITES=10000    requests (400; make torture NAME=references)"""

from __future__ import annotations

import json
import os
import random
import sqlite3
from collections import Counter
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

import pytest

from client import Answer, Connection
from lines import NDJSON, results_of
from node import Node
from untidy_ids import TEXT_IDS, id_named_by, respell, to_json

WRITES = int(os.environ.get("CORACLE_REFERENCE_WRITES", 400))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
ROUND = 50  # requests on one schema
FIELDS = ["a", "b", "box.to"]
ACTIONS = {"refuse": "NO ACTION", "cascade": "CASCADE", "null": "SET NULL"}
REFUSALS = ("reference_missing", "still_referenced")

Row = dict[str, Any]
Place = tuple[str, str]  # a collection and an id
References = dict[tuple[str, str], tuple[str, str]]  # a collection and a field have `to` and `on_delete`


def row_of(document: dict) -> Row:
    """Returns the columns that the document sets. A value that is no id becomes a text that no row has."""
    values = document | {f"box.{name}": value for name, value in document.get("box", {}).items()}
    present = [field for field in FIELDS if field in values]
    return {"n": values["n"]} | {f: None if values[f] is None else id_named_by(values[f]) or "no id" for f in present}


def whole_row_of(document: dict) -> Row:
    return dict.fromkeys(FIELDS) | row_of(document)


class Oracle:
    def __init__(self, names: list[str], references: References) -> None:
        self.names, self.references = names, references
        self.sql = sqlite3.connect(":memory:", isolation_level=None).execute
        self.sql("PRAGMA foreign_keys = ON")
        for name in names:
            columns = ["id text PRIMARY KEY", "n int", *(f'"{field}" text' for field in FIELDS)]
            columns += [
                f'FOREIGN KEY ("{field}") REFERENCES {to} ON DELETE {ACTIONS[action]} DEFERRABLE INITIALLY DEFERRED'
                for (child, field), (to, action) in references.items() if child == name
            ]
            self.sql(f"CREATE TABLE {name} ({', '.join(columns)})")

    def rows(self) -> dict[Place, Row]:
        return {
            (name, id): dict(zip(["n", *FIELDS], values))
            for name in self.names for id, *values in self.sql(f"SELECT * FROM {name} ORDER BY id")
        }

    def commit(self, writes: dict[Place, Row | None]) -> bool:
        """Only the final state counts. So children move away before the deletes, and get new parents after them."""
        stored = self.rows()
        changes = [
            (f'UPDATE {name} SET "{column}" = ? WHERE id = ?', value, id)
            for (name, id), row in writes.items() for column, value in (row or {}).items()
            if value != stored.get((name, id), {}).get(column)
        ]
        self.sql("BEGIN")
        for update, _, id in changes:
            self.sql(update, (None, id))
        for name, id in [place for place, row in writes.items() if row is None]:
            self.sql(f"DELETE FROM {name} WHERE id = ?", (id,))
        for name, id in [place for place, row in writes.items() if row and place not in stored]:
            self.sql(f"INSERT INTO {name} (id) VALUES (?)", (id,))
        for update, value, id in changes:
            self.sql(update, (value, id))
        try:
            self.sql("COMMIT")
            return True
        except sqlite3.IntegrityError:
            self.sql("ROLLBACK")
            return False

    def update_matches(self, matches: list[Place], row: Row) -> bool:
        """Each match is a transaction, up to the first refusal."""
        return all(self.commit({place: row}) for place in matches)

    def delete_matches(self, matches: list[Place], refused: Place) -> bool:
        """A bulk delete succeeds if SQL's does. If not, the matches before the one that it names stay deleted."""
        if self.commit(dict.fromkeys(matches)):
            return True
        assert refused in matches, "SQLite refuses the last request"
        assert self.commit(dict.fromkeys(matches[:matches.index(refused)]))
        assert not self.commit({refused: None})
        return False

    def import_rows(self, rows: dict[Place, Row]) -> set[str]:
        """Each row is a transaction, and is tried again behind later rows. Returns the refused ids."""
        refused = {place: row for place, row in rows.items() if not self.commit({place: row})}
        return self.import_rows(refused) if len(refused) < len(rows) else {id for _, id in refused}

    def drop(self, name: str) -> bool:
        """A drop has no actions."""
        for (child, field), (to, _) in self.references.items():
            if to == name != child and self.sql(f'SELECT count("{field}") FROM {child}').fetchone()[0]:
                return False
        return self.commit({place: None for place in self.rows() if place[0] == name})


class Round:
    """Each method try_… sends one request to both databases, and returns whether they accept it."""

    def __init__(self, leader: Node, connection: Connection, number: int) -> None:
        r = self.r = random.Random(f"{SEED} {number}")
        self.leader, self.connection, self.log = leader, connection, [f"seed {SEED}, round {number}"]
        self.names = [f"c{number}_{i}" for i in range(r.randint(1, 6))]
        self.tables = [name for name in self.names if r.random() < 0.4]
        self.ids = [str(id) for id in r.sample(range(-1, 12), r.randint(3, 7))] + r.sample(TEXT_IDS, r.randrange(5))
        self.references: References = {}
        for name in self.names:
            for field in r.sample(FIELDS, r.randint(1, 3)) + ["id"] * (r.random() < 0.2):
                actions = ["refuse", *["cascade"] * 3, *["null"] * 2 * (field != "id")]
                self.references[name, field] = r.choice(self.names), r.choice(actions)
        self.oracle = Oracle(self.names, self.references)
        self.stored = self.oracle.rows()

    def send(self, method: str, path: str, body: Any = None) -> Answer:
        text = None if body is None else to_json(self.r, body)
        answer = self.connection.request(method, path if path[0] == "/" else f"/v1/collections/{path}", text)
        self.log.append(f"{method} {path} {(text or b'').decode()}\n    {answer.status} {answer.body.decode()[:600]}")
        return answer

    def declare(self) -> None:
        referring = {"type": ["number", "string", "boolean", "null"]}
        properties = {"id": {"type": ["integer", "string"]}, "n": {"type": "integer"}, "a": referring, "b": referring}
        properties["box"] = {"type": "object", "properties": {"to": referring}}
        properties["updated"] = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
        for name in self.tables:
            assert self.send("PUT", f"{name}/schema/current?table=true", {"properties": properties}).status == 201
        if self.r.random() < 0.5:
            self.try_to_fill()
        for (name, field), (to, action) in self.references.items():
            if self.r.random() < 0.4:
                index = field + self.r.choice([",n", "?collation=caseless"])
                assert self.send("PUT", f"{name}/indexes/{index}").status == 201
            assert self.send("PUT", f"{name}/references/{field}?to={to}&on_delete={action}").status == 201

    def remove(self) -> None:
        for name, field in self.references:
            assert self.send("DELETE", f"{name}/references/{field}").status == 204
        for index in self.send("GET", "/v1/indexes").json():
            assert self.send("DELETE", f"{index['collection']}/indexes/{index['member']}").status == 204

    # ---- Random documents

    def draw_place(self) -> Place:
        return self.r.choice(self.names), self.r.choice(self.ids)

    def draw_document(self, place: Place, parents: list[Place], wrong: float = 0.06, present: float = 0.7) -> dict:
        r, name = self.r, place[0]
        document: dict[str, Any] = {"n": r.randrange(8)}
        for field in (field for field in FIELDS if r.random() < present):
            to, _ = self.references.get((name, field), (name, ""))
            value = r.choice([None, *(id for collection, id in parents if collection == to)])
            if r.random() < 0.4:
                value = self.stored.get(place, {}).get(field) or value
            value = value and respell(r, value)
            if r.random() < wrong:
                value = r.choice([*self.ids, r.choice(TEXT_IDS), True, 1.5, "", *[[1]] * (name not in self.tables)])
            document |= {"box": {"to": value}} if field == "box.to" else {field: value}
        return document

    def with_id(self, id: str, document: dict) -> dict:
        value = respell(self.r, id)
        return {"id": value if isinstance(value, int) and value < 100 else id} | document

    def draw_operation(self, place: Place, parents: list[Place]) -> tuple[dict, Row | None]:
        name, id = place
        method = self.r.choice(["put", "patch", "delete"] if place in self.stored else ["put", "patch", "post"])
        operation: dict[str, Any] = {"method": method, "path": f"{name}/{quote(id, safe='')}"}
        document = self.draw_document(place, parents, present=0.3 if method == "patch" else 0.7)
        if method == "delete":
            return operation, None
        if method == "patch":
            return operation | {"body": document} | ({} if place in self.stored else {"create": True}), row_of(document)
        if method == "post":
            operation["path"] = name
        return operation | {"body": self.with_id(id, document)}, whole_row_of(document)

    # ---- Requests

    def agree(self, answer: Answer, is_accepted: bool, codes: tuple[str, ...] = REFUSALS) -> bool:
        if is_accepted:
            assert answer.status < 300, "SQLite accepts the last request"
        else:
            assert answer.status == 409, "SQLite refuses the last request"
            assert answer.json().get("problem", answer.json())["code"] in codes
        return is_accepted

    def try_to_fill(self) -> bool:
        """Creates all missing documents at once, since a cycle needs that."""
        places = [(name, id) for name in self.names for id in self.ids]
        new = {each: self.draw_document(each, places, wrong=0) for each in places if each not in self.stored}
        operations = [{"method": "post", "path": name, "body": self.with_id(id, new[name, id])} for name, id in new]
        answer = self.send("POST", "/v1/transactions", {"operations": operations})
        return self.agree(answer, self.oracle.commit({place: whole_row_of(new[place]) for place in new}))

    def try_single_write(self) -> bool:
        place = self.draw_place()
        operation, row = self.draw_operation(place, [*self.stored, place])
        path = operation["path"] + "?create=true" * ("create" in operation)
        answer = self.send(operation["method"].upper(), path, operation.get("body"))
        return self.agree(answer, self.oracle.commit({place: row}), (REFUSALS[row is None],))

    def try_transaction(self) -> bool:
        places = list(dict.fromkeys(self.draw_place() for _ in range(self.r.randint(2, 7))))
        operations, rows = zip(*(self.draw_operation(place, [*self.stored, *places]) for place in places))
        for place, operation in zip(places, operations):
            if operation["method"] == "put" and place in self.stored and self.r.random() < 0.3:
                # Unlike in SQL, this is a replacement, whose children stay.
                operation["writes"] = [{"method": "delete"}, {"method": "put", "body": operation.pop("body")}]
        answer = self.send("POST", "/v1/transactions", {"operations": operations})
        if not self.agree(answer, self.oracle.commit(dict(zip(places, rows)))):
            return False
        results = [whole_row_of(result["body"]) if "body" in result else None for result in answer.json()["results"]]
        assert results == list(map(self.oracle.rows().get, places))
        return True

    def draw_matches(self) -> tuple[str, str, list[Place]]:
        name, n = self.r.choice(self.names), self.r.randrange(4)
        matches = [place for place, row in self.stored.items() if place[0] == name and row["n"] <= n]
        limit = self.r.choice([1, 2, 100])
        return name, f"{name}?n:lte={n}&limit={limit}", matches[:limit]

    def try_bulk_update(self) -> bool:
        name, path, matches = self.draw_matches()
        patch = self.draw_document((name, ""), list(self.stored), wrong=0.2, present=0.4)
        is_accepted = self.oracle.update_matches(matches, row_of(patch))
        return self.agree(self.send("PATCH", path, patch), is_accepted)

    def try_bulk_delete(self) -> bool:
        name, path, matches = self.draw_matches()
        path += self.r.choice(["", "&atomic=false"])
        answers = [self.send("DELETE", f"{path}&dry_run=true"), self.send("DELETE", path)]
        is_accepted = self.oracle.delete_matches(matches, (name, answers[1].json().get("id")))
        left = self.oracle.rows()
        deleted = Counter(place[0] for place in self.stored if place not in left)
        nulled = Counter(place[0] for place in left if left[place] != self.stored[place])
        for answer in answers:
            if self.agree(answer, is_accepted):
                report = answer.json()
                assert Counter(report.get("cascaded")) + Counter({name: report["changed"]}) == deleted
                assert report.get("nulled", {}) == nulled
        return is_accepted

    def try_import(self) -> bool:
        name, merges = self.r.choice(self.names), self.r.random() < 0.5
        places = [(name, id) for id in self.r.sample(self.ids, self.r.randint(2, len(self.ids)))]
        documents = {place: self.draw_document(place, [*self.stored, *places]) for place in places}
        lines = b"\n".join(to_json(self.r, self.with_id(id, document)) for (_, id), document in documents.items())
        path = f"/v1/collections/{name}?existing={'merge' if merges else 'replace'}"
        answer = self.leader.request("POST", path, lines, {"Content-Type": NDJSON})
        self.log.append(f"POST {path}\n{lines.decode()}\n{answer.body.decode()}")
        refused = self.oracle.import_rows({p: (row_of if merges else whole_row_of)(documents[p]) for p in places})
        codes = [result.get("code") for result in sorted(results_of(answer.body), key=lambda each: each["line"])]
        assert codes == ["reference_missing" if id in refused else None for _, id in places]
        return not refused

    def try_drop(self) -> bool:
        name = self.r.choice(self.names)
        return self.agree(self.send("DELETE", name + "?drop=true"), self.oracle.drop(name), ("still_referenced",))

    # ---- The comparison

    def compare_rows(self) -> None:
        reads = json.dumps({"reads": [{"path": name} for name in self.names]})
        results = self.connection.request("POST", "/v1/reads", reads).json()["results"]
        rows = {
            (name, str(document["id"])): whole_row_of(document)
            for name, result in zip(self.names, results) for document in result["documents"]
        }
        assert rows == self.oracle.rows()
        self.stored = rows

    def run(self, seen: Counter) -> None:
        requests = {
            self.try_single_write: 40, self.try_transaction: 36, self.try_bulk_delete: 9, self.try_bulk_update: 4,
            self.try_import: 9, self.try_drop: 2,
        }
        self.declare()
        self.compare_rows()
        for _ in range(ROUND):
            before, request = self.stored, self.r.choices(list(requests), list(requests.values()))[0]
            if len(before) < self.r.random() * 0.6 * len(self.names) * len(self.ids):
                request = self.try_to_fill
            seen["accepted" if request() else "refused"] += 1
            self.compare_rows()
            seen["deleted rows"] += len(before.keys() - self.stored.keys())
        self.remove()


@pytest.mark.limit_s(120 + WRITES // 10)
def test_references_agree_with_sqlite(make_cluster: Callable, measured: Callable) -> None:
    leader, _ = make_cluster(1, ["--storage=memory"]).start().wait_formed()
    seen: Counter = Counter()
    with leader.connect() as connection:
        for number in range(max(1, WRITES // ROUND)):
            trial = Round(leader, connection, number)
            try:
                trial.run(seen)
            except AssertionError:
                print(trial.log[0], trial.references, *trial.stored.items(), *trial.log[-2:], sep="\n")
                raise
    measured(f"references beside SQLite, seed {SEED}: {dict(seen)}")
    assert min(seen["accepted"], seen["refused"], seen["deleted rows"]) > WRITES // 20
