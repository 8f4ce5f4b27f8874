"""The servers of breadth.py, and how their processor time is measured."""

import hashlib
import json
import os
import re
import resource
import subprocess
import time
from pathlib import Path

import psycopg
from breadth_data import COLUMNS, FIELDS, SCHEMA, ndjson, to_csv
from measure import Failure, ask, wait

from lines import NDJSON


def usage(root):
    """The processor seconds of a process with its threads and children, and whether any of them wants to run."""
    seconds, is_busy = 0.0, False
    try:
        children = Path(f"/proc/{root}/task/{root}/children").read_text().split()
        seconds += sum(map(int, Path(f"/proc/{root}/stat").read_text().rpartition(")")[2].split()[13:15])) / os.sysconf(
            "SC_CLK_TCK"
        )
        for task in (task for pid in [root, *children] for task in Path(f"/proc/{pid}/task").iterdir()):
            seconds += int((task / "schedstat").read_text().split()[0]) / 1e9
            is_busy |= (task / "stat").read_text().rpartition(")")[2].split()[0] in "RDZ"
    except (FileNotFoundError, ProcessLookupError):
        if not Path(f"/proc/{root}/task/{root}/children").exists():
            raise
        return usage(root)
    return seconds, is_busy


def settled(*roots):
    """Returns the processor seconds of the servers, once all are idle."""
    before = sum(usage(root)[0] for root in roots)
    while True:
        time.sleep(0.004)
        seconds, are_busy = zip(*map(usage, roots))
        now = sum(seconds)
        if not any(are_busy) and now - before < 0.0003:
            return now
        before = now


class Stage:
    """A cluster and a database of PostgreSQL, both empty at first. The cluster has a node for each of its servers."""

    def __init__(self, name, make_cluster, postgres):
        self.name, self.make_cluster, self.postgres = name, make_cluster, postgres
        self.folder, self.program, self.port = make_cluster.folder, make_cluster.binary, postgres.connection["port"]
        self.cluster = make_cluster(1 + len(postgres.standby_pids)).start()
        self.node, _ = self.cluster.wait_formed()
        nodes = self.cluster.nodes
        self.servers = {"coracle": [node.pid for node in nodes], "postgres": [postgres.pid, *postgres.standby_pids]}
        self.address = self.node.address
        variables = {k: v for k, v in os.environ.items() if not k.startswith(("CORACLE_", "PG", "PYTHONDONT"))}
        self.environment = variables | {"HOME": str(self.folder), "PGTZ": "UTC"}
        with self.connect("postgres") as admin:
            admin.execute(f"create database {name}")
        self.connection = self.connect(name)
        self.sql = self.connection.execute

    def connect(self, database):
        return psycopg.connect(host="127.0.0.1", port=self.port, user="postgres", dbname=database, autocommit=True)

    def close(self):
        self.cluster.kill_all()
        for node in self.cluster.nodes:
            node.wipe()
        self.connection.close()
        with self.connect("postgres") as admin:
            admin.execute(f"drop database {self.name}")

    def requests(self):
        metrics = self.node.get("/metrics").body.decode()
        return sum(map(int, re.findall(r'^coracle_http_requests_total\{route="/v1.* (\d+)$', metrics, re.M)))

    def create(self, table):
        ask(self.node, "PUT", f"/v1/collections/{table}/schema/current?table=true", SCHEMA)
        ask(self.node, "PUT", f"/v1/collections/{table}/indexes/code?unique=true")
        self.sql(f"create table {table} {COLUMNS}")

    def drop(self, table):
        self.run([self.program, "drop", table, "--declarations", "--yes", "--node", self.address])
        self.sql(f"drop table {table}")

    def load(self, data):
        self.data, self.file = data, self.folder / f"{self.name}.json"
        self.file.write_text(json.dumps(data))
        self.create("parcels")
        self.sql("create extension pg_trgm; create table depots (id int primary key, name text)")
        self.sql(
            "create table jobs (id int generated always as identity primary key, data jsonb,"
            " due timestamptz default now()); create index on jobs (due)"
        )
        self.sql("create table leases (name text primary key, until timestamptz)")
        for table, fields in ("parcels", FIELDS), ("depots", ["id", "name"]):
            headers = {"Content-Type": NDJSON, "Prefer": "return=minimal"}
            answer = self.node.request("POST", f"/v1/collections/{table}", ndjson(data[table]).encode(), headers, 600)
            assert answer.status == 200, answer
            with self.sql("select").copy(f"copy {table} ({','.join(fields)}) from stdin csv header") as copy:
                copy.write(to_csv(data[table], fields))

        for index in "sent", "depot,sent", "*":
            ask(self.node, "PUT", f"/v1/collections/parcels/indexes/{index}")
        ask(self.node, "PUT", "/v1/collections/parcels/search/current", {"fields": {"note": 1}})
        words, parts = "using gin (to_tsvector('simple', note))", "using gin (note gin_trgm_ops)"
        for index in "(sent)", "(depot, sent)", words, parts:
            self.sql(f"create index on parcels {index}")
        self.sql("vacuum analyze")
        for node in self.cluster.nodes:
            wait("the indexes are built", lambda: node.get("/readyz?indexes=true").status == 200, every_s=0.1)

    def has_same_sums(self, table):
        [ours] = ask(self.node, "GET", f"/v1/collections/{table}?sum=tries,depot") or [{"count": 0}]
        theirs = self.sql(f"select count(*), coalesce(sum(tries), 0), coalesce(sum(depot), 0) from {table}").fetchone()
        return theirs == (ours["count"], *(ours.get("sum", {}).get(field) or 0 for field in ("tries", "depot")))

    def measure(self, side, work):
        """`work` returns the client's seconds, the wall seconds and the answer."""
        requests = self.requests() if side == "coracle" else 0
        before = settled(*self.servers[side])
        client, wall, answer = work()
        spent = max(0, settled(*self.servers[side]) - before)
        return {
            "client": client,
            "server": spent,
            "wall": wall,
            "answer": answer,
            "requests": self.requests() - requests if side == "coracle" else 0,
        }

    def run(self, command):
        words = list(map(str, command))
        done = subprocess.run(
            words, env=self.environment, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True
        )
        if done.returncode:
            raise Failure(f"{str(words)[:300]}: {done.stderr.decode()[-1000:]}")
        return done.stdout

    def timed(self, commands, read=None):
        """Runs commands, or functions that do so. read() turns an output into what both sides must agree on."""
        before, begun = resource.getrusage(resource.RUSAGE_CHILDREN), time.perf_counter()
        outputs = [command() if callable(command) else self.run(command) for command in commands]
        wall, after = time.perf_counter() - begun, resource.getrusage(resource.RUSAGE_CHILDREN)
        answers = json.dumps([read(output.decode()) for output in outputs if read], sort_keys=True)
        seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        return seconds, wall, hashlib.sha1(answers.encode()).hexdigest()
