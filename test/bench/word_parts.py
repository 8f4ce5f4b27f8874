#!/usr/bin/env python3
"""Searches for a part of a word with `q`, beside PostgreSQL's ILIKE with a GIN index of pg_trgm.

    make bench NAME=word_parts ARGS='--documents 30000'

- The documents are rows of a table with serial ids. Each text has three passages of Coracle's manual, so its words are
  as frequent or rare as in real prose. It ends with a random order number.
- A part is the inside of a word. Each row searches for other parts of one frequency, for the first 20 matches by id or
  for their count. The run fails if the servers' answers differ.
- A figure is the server's processor time for one search, in the median round. PostgreSQL plans each search for its
  part, and runs without parallel workers.
- The cost of writes is what the index adds to the replacement of a twentieth of the texts, in one request. PostgreSQL's
  includes emptying the index's pending list."""

import argparse
import json
import random
import re
from collections import Counter
from collections.abc import Callable
from functools import partial
from statistics import median
from typing import Any

import psycopg
from measure import DEADLINE_S, ClusterMaker, Failure, ask, in_turns, parser_of, run_benchmark, wait
from postgres import Postgres, running_postgres
from search import MANUAL

from breadth_stage import settled
from lines import NDJSON
from node import Node

NOTES = "/v1/collections/notes"
SCHEMA = {"properties": {"id": {"type": "integer", "x-serial": True}, "text": {"type": "string"}}, "required": ["text"]}
PASSAGES, PASSAGE_WORDS, PAGE = 3, 12, 20
SETTINGS = ["autovacuum=off", "max_parallel_workers=0", "checkpoint_timeout=1h"]

Texts = dict[int, str]  # by id


class Prose:
    """Makes random texts, and parts to search for."""

    def __init__(self, seed: int) -> None:
        manual = " ".join(file.read_text(encoding="utf-8") for file in sorted(MANUAL.rglob("*.md")))
        # The servers fold other scripts differently.
        self.words: list[str] = re.findall(r"[A-Za-z]+[,.]?", manual)
        self.draw = random.Random(seed)

    def text(self) -> str:
        starts = (self.draw.randrange(len(self.words)) for _ in range(PASSAGES))
        passages = (" ".join(self.words[start:start + PASSAGE_WORDS]) for start in starts)
        return f"{' '.join(passages)} Order {self.draw.getrandbits(40):010x}"

    def parts(self, texts: Texts, n: int) -> dict[str, list[str]]:
        """Returns n parts of each kind."""
        counts = Counter(word[1:6].lower() for word in self.words if len(word) >= 7 and word[:6].isalpha())
        ranked = [part for part, _ in counts.most_common()]
        usual = ranked[len(ranked) // 10:len(ranked) // 4]
        return {
            "frequent": self.draw.choices(ranked[:30], k=n),
            "usual": self.draw.choices(usual, k=n),
            "rare": self.draw.choices(ranked[-len(ranked) // 4:], k=n),
            "three letters": [part[:3] for part in self.draw.choices(usual, k=n)],
            "order number": [text[-8:-1] for text in self.draw.choices(list(texts.values()), k=n)],
            "missing": [f"{part}q{part[0]}" for part in self.draw.choices(usual, k=n)],
        }


class CoracleSide:
    def __init__(self, node: Node) -> None:
        self.node, self.pid = node, node.pid
        ask(node, "PUT", f"{NOTES}/schema/current?table=true", SCHEMA)

    def store(self, texts: Texts) -> None:
        lines = "".join(json.dumps({"id": id, "text": text}) + "\n" for id, text in texts.items())
        headers = {"Content-Type": NDJSON, "Prefer": "return=minimal"}
        answer = self.node.request("POST", f"{NOTES}?existing=replace", lines.encode(), headers, DEADLINE_S)
        if answer.status != 200:
            raise Failure(f"the import has failed: {answer}")

    def build_index(self) -> None:
        ask(self.node, "PUT", f"{NOTES}/indexes/*")
        wait("the index is built", lambda: self.node.get("/readyz?indexes=true").status == 200, every_s=0.1)

    def index_bytes(self) -> int:
        return int(ask(self.node, "GET", f"{NOTES}/indexes/*")["memory_bytes"])

    def read(self, part: str, **options: object) -> Any:
        read = {"path": "notes", "q": part, "search": "text", **options}
        return ask(self.node, "POST", "/v1/reads", {"reads": [read]})["results"][0]

    def page(self, part: str) -> object:
        return [(row["id"], row["text"]) for row in self.read(part, limit=PAGE, count=False)["documents"]]

    def count(self, part: str) -> object:
        return self.read(part, limit=0)["count"]


class PostgresSide:
    def __init__(self, server: Postgres) -> None:
        self.pid, self.has_index = server.pid, False
        port = server.connection["port"]
        self.sql = psycopg.connect(f"postgres://postgres@127.0.0.1:{port}/postgres", autocommit=True).execute
        self.sql("create extension pg_trgm; create table notes (id int primary key, text text not null)")
        self.sql("set plan_cache_mode = force_custom_plan")

    def store(self, texts: Texts) -> None:
        rows = "select * from unnest(%s::int[], %s::text[])"
        upsert = f"insert into notes {rows} on conflict (id) do update set text = excluded.text"
        self.sql(upsert, [list(texts), list(texts.values())])
        if self.has_index:
            self.sql("select gin_clean_pending_list('parts')")

    def build_index(self) -> None:
        self.sql("create index parts on notes using gin (text gin_trgm_ops)")
        self.has_index = True

    def index_bytes(self) -> int:
        return int(self.sql("select pg_relation_size('parts')").fetchall()[0][0])

    def page(self, part: str) -> object:
        return self.sql(f"select * from notes where text ilike %s order by id limit {PAGE}", [f"%{part}%"]).fetchall()

    def count(self, part: str) -> object:
        return self.sql("select count(*) from notes where text ilike %s", [f"%{part}%"]).fetchall()[0][0]


Side = CoracleSide | PostgresSide


def seconds_of(side: Side, work: Callable[[], object]) -> float:
    """Returns the server's processor time, until it is idle again."""
    before = settled(side.pid)
    work()
    return float(settled(side.pid) - before)


def print_row(name: str, matches: str, ours: float, theirs: float) -> None:
    ratio = f"{ours / theirs:.2f}" if theirs > 0 else ""
    print(f"| {name} | {matches} | {ours:,.2f} | {theirs:,.2f} | {ratio} |", flush=True)


def compare_searches(sides: list[Side], kind: str, parts: list[str], rounds: int) -> None:
    matches = median(int(str(sides[0].count(part))) for part in parts)
    for question in "page", "count":
        times_ms: dict[Side, list[float]] = {side: [] for side in sides}
        answers: dict[Side, list[object]] = {side: [] for side in sides}
        for side in in_turns(sides, rounds):
            searches = map(getattr(side, question), parts)
            times_ms[side].append(1000 * seconds_of(side, partial(answers[side].extend, searches)) / len(parts))
        if answers[sides[0]] != answers[sides[1]]:
            raise Failure(f"the answers differ for the {question} of one of {parts}")
        print_row(f"{kind}: {question}, ms", f"{matches:,.0f}", *map(median, times_ms.values()))


def measure(make_cluster: ClusterMaker, options: argparse.Namespace) -> None:
    prose = Prose(options.seed)
    texts = {id: prose.text() for id in range(1, options.documents + 1)}
    changed_ids = prose.draw.sample(list(texts), options.documents // 20)

    with running_postgres(SETTINGS, authentication="trust") as server:
        postgres = PostgresSide(server)
        sides: list[Side] = [CoracleSide(make_cluster(1).start().wait_leader()), postgres]

        def replace_texts() -> list[float]:
            """Returns each side's microseconds for one text."""
            changed = {id: prose.text() for id in changed_ids}
            texts.update(changed)
            return [1e6 * seconds_of(side, partial(side.store, changed)) / len(changed) for side in sides]

        for side in sides:
            side.store(texts)
        text_bytes = sum(map(len, texts.values()))
        print(f"{len(texts):,} documents with {text_bytes / 2**20:,.0f} MiB of text; processor time of the servers\n")
        print("| | matches | Coracle | PostgreSQL | ratio |\n|---|---|---|---|---|")

        plain_us = replace_texts()
        print_row("building the index, s", "", *(seconds_of(side, side.build_index) for side in sides))
        print_row("its size, MiB", "", *(side.index_bytes() / 2**20 for side in sides))
        print_row("it adds to a write, µs", "", *(us - plain for us, plain in zip(replace_texts(), plain_us)))

        postgres.sql("vacuum analyze")
        for kind, parts in prose.parts(texts, options.searches).items():
            compare_searches(sides, kind, parts, options.rounds)


if __name__ == "__main__":
    parser = parser_of(__doc__, documents=300_000, searches=10, rounds=3, seed=1)
    chosen = parser.parse_args()
    if chosen.documents < 100 or min(chosen.searches, chosen.rounds) < 1:
        parser.error("--documents must be at least 100, and --searches and --rounds at least 1")
    run_benchmark(measure, chosen)
