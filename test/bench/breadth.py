#!/usr/bin/env python3
"""Each feature through each interface, beside PostgreSQL through its usual driver.

    make bench NAME=breadth ARGS='--via js,py --only "^list"'
    make bench NAME=breadth ARGS=--replicated

The interfaces are plain HTTP from Node.js, both clients with and without a model, Python's async client, and the
commands. PostgreSQL's are postgres.js, psycopg 3 and psql. Where one side uses a bulk call, so does the other.

- The data are parcels in a table with serial ids (breadth_data.py). PostgreSQL has typed columns, with jsonb for the
  object and the array, and the same indexes. Both sync each commit.
- "Large" is --size rows, and "small" a tenth. For the calls on one document, "large" is a document with 100 times as
  many array elements.
- The figure is processor time: the client's, and that of all the server's threads or processes until they are idle
  again. PostgreSQL runs without parallel workers. Its VACUUM is not counted, and neither is the defragmenting that a
  node begins half a second after a large change. A backend that has ended is counted in steps of 10 ms, which makes
  the small rows of commands rough.
- With --replicated, three nodes run beside PostgreSQL with two standbys, of which any one is synchronous. All servers
  are counted. The clients ask the leader and the primary. PostgreSQL's reads are not linearizable, so a last table
  gives the servers' time for small reads with `consistency=stale` too.
- "Growth" is Coracle's cost for each unit of input, large over small. A live list's input is its changes.
- Both sides must return the same answer and leave the same sums. Otherwise the row is marked, and the run fails."""

import http.client
import json
import math
import re
import statistics
import subprocess
import sys
from pathlib import Path
from urllib.parse import quote

from measure import Failure, in_turns, parser_of, run_benchmark
from postgres import running_postgres

from breadth_commands import HOME, through_commands
from breadth_data import make_input
from breadth_stage import Stage
from process import die_with_parent

HERE = Path(__file__).resolve().parent
PACKAGES = HERE.parent / "clients"
VIAS = ["http", "js", "js+zod", "py", "py+model", "async", "async+model", "command"]
ONE = ["add", "get", "put", "patch", "where", "update", "upsert", "delete"]
MANY = ["addAll", "upsert many", "sync", "tx inserts", "tx upserts", "patchAll", "live", "index", "fill", "deleteAll"]
MANY += ["bulk compute", "bulk $has"]
READS = ["getMany", "list", "list, no index", "paginate", "count", "groups", "report", "join", "join many", "by parent"]
READS += ["distinct", "conditional", "search", "word part", "feed"]
OTHERS = ["queue", "lock"]
NEEDED = {"add", "addAll"}  # Later features work on what these have stored.
REWRITES = {"fill", "undo"}  # PostgreSQL only notes a default, and has no undo.
SETTINGS = ["max_wal_size=8GB", "checkpoint_timeout=1h", "autovacuum=off", "max_parallel_workers=0", "timezone=UTC"]


# ---- The figures


def units(stage, via, feature):
    """The size of a feature's input, by which growth is divided."""
    data = stage.data
    if feature in ONE:
        return len(json.dumps(data["singles"][:10] if via == "command" else data["singles"]))
    return {
        "lock": 1,
        "live": 1,
        "start-up": 1,
        "queue": data["jobs"],
        "tx inserts": len(data["txInserts"]),
        "tx upserts": len(data["txUpserts"]),
    }.get(feature, len(data["parcels"]))


def total(side):
    return side["client"] + side["server"]


def median(sides):
    return sorted(sides, key=total)[len(sides) // 2]


def mean(rows, key):
    return math.exp(sum(math.log(row[key]) for row in rows) / len(rows))


def worst(rows, key):
    """Names the five worst features, each with its worst row."""
    worst_of = {row["feature"]: row for row in sorted((r for r in rows if r[key]), key=lambda r: r[key])}
    five = sorted(worst_of.values(), key=lambda row: -row[key])[:5]
    return "; ".join(f"{row['feature']} ({row['via']}, {row['size']}) {row[key]:.1f}" for row in five)


def milliseconds(side):
    return "".join(f"{side[part] * 1000:8.1f}" for part in ("client", "server", "wall"))


class Results:
    def __init__(self, only):
        self.only, self.samples, self.rows = only, {}, []

    def is_chosen(self, feature):
        return re.search(self.only, feature)

    def note(self, stage, via, feature, ours, theirs, has_same_sums=True):
        is_same = has_same_sums and ours["answer"] == theirs["answer"]
        self.samples.setdefault((stage, via, feature), []).append((ours, theirs, is_same))

    def print_medians(self):
        for (stage, via, feature), rounds in self.samples.items():
            ours, theirs, same = zip(*rounds)
            self.add_row(stage, via, feature, median(ours), median(theirs), all(same))
        self.samples.clear()

    def rows_of(self, feature, via):
        return [row for row in self.rows if (row["feature"], row["via"]) == (feature, via)]

    def add_row(self, stage, via, feature, ours, theirs, is_same):
        row = {"feature": feature, "via": via, "size": stage.name, "ours": ours, "theirs": theirs, "same": is_same}
        row |= {"ratio": total(ours) / total(theirs), "wall": ours["wall"] / theirs["wall"]}
        row["each"] = total(ours) / units(stage, via, feature)
        small = self.rows_of(feature, via)
        row["growth"] = row["each"] / small[0]["each"] if small else None
        self.rows.append(row)

        ratios = "".join(f"{row[key]:7.2f}" for key in ("ratio", "wall", "growth") if row[key])
        sides = f"{milliseconds(ours)}{ours['requests']:6} |{milliseconds(theirs)}"
        mark = "" if is_same else "  THE ANSWERS DIFFER"
        print(f"{feature:15}{via:12}{stage.name:6}{sides} |{ratios}{mark}", flush=True)

    def summarize(self):
        rows = self.rows
        vias = [via for via in VIAS if any(row["via"] == via for row in rows)]
        print(f"\nprocessor time over PostgreSQL's, small and large\n{'':15}" + "".join(f"{via:>13}" for via in vias))
        for feature in dict.fromkeys(row["feature"] for row in rows):
            cells = (" ".join(f"{row['ratio']:.1f}" for row in self.rows_of(feature, via)) for via in vias)
            print(f"{feature:15}" + "".join(f"{cell:>13}" for cell in cells))
        for key, name in ("ratio", "mean"), ("wall", "mean of wall"):
            means = (mean([row for row in rows if row["via"] == via], key) for via in vias)
            print(f"{name:15}" + "".join(f"{each:13.2f}" for each in means))

        print(f"\n{sum(not row['same'] for row in rows)} of {len(rows)} rows differ in their answers")
        print(f"steepest growth: {worst(rows, 'growth')}")
        print(f"wall time: geometric mean {mean(rows, 'wall'):.2f}; the worst: {worst(rows, 'wall')}")
        others = [row for row in rows if row["feature"] not in REWRITES]
        for name, some in ("processor time", rows), ("without fill and undo", others):
            if some:
                over = ", ".join(f"{sum(row['ratio'] > limit for row in some)} rows over {limit}" for limit in (2, 2.5))
                print(f"{name}: geometric mean {mean(some, 'ratio'):.2f}; {over}; the worst: {worst(some, 'ratio')}")


# ---- The clients


class Caller:
    """A program that calls both servers: breadth_calls.mjs or breadth_calls.py."""

    def __init__(self, via, stage):
        self.is_javascript = via in ("http", "js", "js+zod")
        program = (
            ["node", HERE / "breadth_calls.mjs"] if self.is_javascript else [sys.executable, HERE / "breadth_calls.py"]
        )
        self.process = subprocess.Popen(
            [*program, via, stage.folder, str(stage.port)], env=stage.environment, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent,
        )  # fmt: skip

    def tell(self, message):
        print(json.dumps(message), file=self.process.stdin, flush=True)
        if not (line := self.process.stdout.readline()):
            raise Failure("the calls have failed; see the messages above")
        return json.loads(line)

    def pair(self, stage, feature, table):
        """Returns the figures of both sides, or None if the interface lacks the feature."""
        order = {"feature": feature, "table": table, "address": stage.address, "database": stage.name}
        sides = []
        for side in "coracle", "postgres":
            if not self.tell(order | {"side": side, "file": str(stage.file)}):
                return None
            sides.append(stage.measure(side, lambda: self.tell("go")))
        return sides

    def close(self):
        self.process.stdin.close()
        self.process.wait()


def through_client(via, stages, results, rounds):
    caller, (small, large) = Caller(via, stages[0]), stages
    everything = ONE, MANY, READS, OTHERS
    warm_up = [(small, everything, False)] if caller.is_javascript else []  # for the compiler
    # The small calls on many rows are so short that they get three samples in each round.
    one_round = [(small, everything, True), *[(small, (MANY, READS), True)] * 2, (large, everything, True)]
    for turn, (stage, groups, counts) in enumerate(warm_up + one_round * rounds):
        for features in groups:
            chosen = [feature for feature in features if results.is_chosen(feature)]
            is_write = features in (ONE, MANY)
            if not chosen:
                continue
            table = re.sub(r"\W", "", f"{via}_{features[0]}_{turn}").lower() if is_write else "parcels"
            if is_write:
                stage.create(table)
            for feature in (feature for feature in features if feature in chosen or feature in NEEDED):
                sides = caller.pair(stage, feature, table)
                if sides and counts and feature in chosen:
                    results.note(stage, via, feature, *sides, not is_write or stage.has_same_sums(table))
                if feature in ("addAll", "patchAll"):
                    stage.sql(f"vacuum analyze {table}")
            if is_write:
                stage.drop(table)
    caller.close()


def start_programs(via, stage, results):
    """Each program loads its client, and reads one document."""
    url, query = f"postgres://postgres@127.0.0.1:{stage.port}/{stage.name}", "select * from parcels where id = 1"
    if via == "js":
        interpreter = ["node", "--input-type=module", "-e"]
        ours = f"""import {{ Coracle }} from './coracle.mjs';
            console.log((await new Coracle('{stage.address}').collection('parcels').get(1)).code)"""
        theirs = f"""import {{ createRequire }} from 'node:module';
            const driver = createRequire('{PACKAGES}/')('postgres'), sql = (driver.default ?? driver)('{url}');
            console.log((await sql`{query}`)[0].code); await sql.end()"""
    else:
        interpreter = [sys.executable, "-c"]
        ours = f"import coracle; print(coracle.Coracle('{stage.address}')['parcels'].get(1)['code'])"
        theirs = f"import psycopg; print(psycopg.connect('{url}').execute('{query}').fetchone()[1])"

    programs = {"coracle": [*interpreter, ours], "postgres": [*interpreter, theirs]}
    stage.timed(programs.values())  # Python compiles the client once.
    sides = (stage.measure(side, lambda: stage.timed([program] * 3, str)) for side, program in programs.items())
    results.note(stage, via, "start-up", *sides)


def compare_small_reads(stage: Stage, rounds: int) -> str:
    """Returns a table of the servers' time for small reads on one connection: linearizable, stale, and PostgreSQL's."""
    ids, connection = range(1, 501), http.client.HTTPConnection(stage.address)
    page = "from parcels p left join depots d on d.id = p.depot where p.id >= %s order by p.id limit 5"
    reads = {
        "one document": ("/{}?", "select * from parcels where id = %s"),
        "five with a join": (f"?id:gte={{}}&limit=5&count=false&join={quote(HOME)}&", f"select p.*, to_json(d) {page}"),
    }

    def ours(path: str) -> None:
        connection.request("GET", f"/v1/collections/parcels{path}")
        response = connection.getresponse()
        if (body := response.read()) and response.status != 200:
            raise Failure(f"{path}: {body.decode()}")

    lines = [f"{'µs of all servers for a read':30}{'linearizable':>16}{'stale':>16}{'PostgreSQL':>16}"]
    for name, (path, query) in reads.items():
        kinds = [
            ("coracle", lambda id: ours(path.format(id).rstrip("?&"))),
            ("coracle", lambda id: ours(path.format(id) + "consistency=stale")),
            ("postgres", lambda id: stage.sql(query, [id], prepare=True).fetchall()),
        ]
        seconds = {kind: [] for kind in kinds}
        for side, read in in_turns(kinds, 3 * rounds):
            seconds[side, read].append(stage.measure(side, lambda: (0, 0, list(map(read, ids))))["server"])
        medians = [statistics.median(each) / len(ids) * 1e6 for each in seconds.values()]
        lines.append(f"{name:30}" + "".join(f"{each:9.0f} ({each / medians[-1]:4.2f})" for each in medians))
    connection.close()
    return "\n".join(lines)


def measure(make_cluster, options):
    results, standbys = Results(options.only), 2 if options.replicated else 0
    # A password would cost each psql more than a start of `coracle`.
    with running_postgres(SETTINGS, locale="C.UTF-8", authentication="trust", standbys=standbys) as postgres:
        stages = [Stage(name, make_cluster, postgres) for name in ("small", "large")]
        for stage, rows in zip(stages, (options.size // 10, options.size)):
            stage.load(make_input(options.seed, rows, stage.name == "large"))
        for name, path in ("coracle.mjs", "/client.js"), ("coracle.py", "/client.py"):
            (make_cluster.folder / name).write_bytes(stages[0].node.get(path).body)

        print(f"{options.size} rows, seed {options.seed}, {1 + standbys} of each server; milliseconds")
        print(f"{'':33}{'Coracle':>8}{'':22} |{'PostgreSQL':>12}{'':12} |{'ratios':>7}")
        print(f"{'':33}  client  server    wall  reqs |  client  server    wall |    cpu   wall growth")
        for via in options.via.split(","):
            if via == "command":
                for stage in stages * options.rounds:
                    through_commands(stage, results)
            else:
                through_client(via, stages, results, options.rounds)
            if via in ("js", "py") and results.is_chosen("start-up"):
                start_programs(via, stages[0], results)
            results.print_medians()

        if not results.rows:
            raise Failure("--only matches no feature")
        results.summarize()
        if options.replicated:
            print(f"\n{compare_small_reads(stages[1], options.rounds)}")

    if options.json:
        options.json.write_text(json.dumps(results.rows))
    if not all(row["same"] for row in results.rows):
        raise Failure("the answers differ")


if __name__ == "__main__":
    parser = parser_of(__doc__, size=10000, seed=1, rounds=1, via=",".join(VIAS))
    parser.add_argument("--only", default="", help="a regular expression for features")
    parser.add_argument("--replicated", action="store_true", help="three nodes beside PostgreSQL with two standbys")
    parser.add_argument("--json", type=Path, help="also save the rows in this file")
    chosen = parser.parse_args()
    if chosen.size < 1000 or chosen.rounds < 1 or not set(chosen.via.split(",")) <= set(VIAS):
        parser.error(f"--size must be at least 1000, --rounds at least 1, and --via a list of {', '.join(VIAS)}")
    run_benchmark(measure, chosen)
