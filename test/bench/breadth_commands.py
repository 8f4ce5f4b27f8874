"""The commands of breadth.py: `coracle` beside psql and pg_dump. Each call starts a program."""

import csv
import io
import itertools
import json
import subprocess

from breadth_data import FIELDS, HUBS, SCHEMA, WIDER, ndjson, to_csv
from breadth_stage import Stage
from measure import ask
from postgres import find_postgres

NAMES = ",".join(FIELDS)
REPLACED = ",".join(f"{field} = excluded.{field}" for field in FIELDS)
FROM_JSON = f"insert into many ({NAMES}) select {NAMES} from j,"
MATCH = "to_tsvector('simple', note) @@ plainto_tsquery('simple', '{}')"
HOME = '{"home":{"one":"depots","by":"depot"}}'
HEAVY = '{"heavy":{"if":[{"fragile":true,"weight":{"gt":4500}},1,0]}}'
BY_WEIGHT = '[{"op":"compute","path":"/tries","value":{"round":[{"times":["weight",1.1]},0]}}]'
AT_SOME_HUBS = '{"$has":{"one":"hubs","by":"depot","filter":{"name":{"lt":"m"}}}}'
NUMBERS = itertools.count()


def text(value):
    return json.dumps(value, ensure_ascii=False)


def rows(output):
    return [json.loads(line) for line in output.splitlines()]


def unordered(output):
    return sorted(json.dumps(row, sort_keys=True) for row in rows(output))


def timeless(output):
    """The servers spell a time differently."""
    return [{name: value for name, value in row.items() if name != "sent"} for row in rows(output)]


def by_id(output):
    return sorted(timeless(output), key=lambda row: row["id"])


def record_of(table, row):
    return f"select {NAMES} from json_populate_record(null::{table}, $j${text(row)}$j$)"


def copy_json(file):
    return "create temp table j (j json)", f"\\copy j from {file} csv quote e'\\x01' delimiter e'\\x02'"


def until_position(stage, command):
    with subprocess.Popen(command, env=stage.environment, stdout=subprocess.PIPE) as watch:
        events = [watch.stdout.readline() for _ in range(len(stage.data["parcels"]) + 1)]
        watch.terminate()
    return b"".join(events[1:])


class Commands:
    """Makes the command lines for a stage, and measures them in pairs."""

    def __init__(self, stage, results):
        self.stage, self.results, self.programs = stage, results, find_postgres()

    def ours(self, name, *words):
        return [self.stage.program, name, "--node", self.stage.address, *words]

    def tool(self, name, *words):
        return [
            self.programs / name,
            "-h",
            "127.0.0.1",
            "-p",
            self.stage.port,
            "-U",
            "postgres",
            "-d",
            self.stage.name,
            *words,
        ]

    def psql(self, *statements):
        return self.tool(
            "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", *(word for each in statements for word in ("-c", each))
        )

    def as_json(self, query):
        return self.psql(f"select row_to_json(r) from ({query}) r")

    def pair(self, feature, mine, theirs, read=None, table=None, is_needed=False, row_of=None):
        """`is_needed` runs a feature that was not chosen, since later ones work on its result."""
        stage, is_chosen = self.stage, self.results.is_chosen(feature)
        if not is_chosen and not is_needed:
            return
        ours = stage.measure("coracle", lambda: stage.timed(mine, read))
        postgres = stage.measure("postgres", lambda: stage.timed(theirs, read))
        if is_chosen:
            self.results.note(
                row_of or stage, "command", feature, ours, postgres, not table or stage.has_same_sums(table)
            )


def single_documents(commands):
    stage, pair, ours, psql, as_json = commands.stage, commands.pair, commands.ours, commands.psql, commands.as_json
    singles = stage.data["singles"][:10]
    ids = range(1, len(singles) + 1)
    one = f"one{next(NUMBERS)}"  # A dropped table leaves its counter of ids.
    stage.create(one)
    pair(
        "add",
        [ours("add", one, text(s)) for s in singles],
        [psql(f"insert into {one} ({NAMES}) {record_of(one, s)}") for s in singles],
        table=one,
        is_needed=True,
    )
    pair(
        "get",
        [ours("get", one, n) for n in ids],
        [as_json(f"select * from {one} where id = {n}") for n in ids],
        timeless,
    )
    pair(
        "put",
        [ours("put", one, n, text({**s, "tries": 1})) for n, s in zip(ids, singles)],
        [
            psql(f"update {one} set ({NAMES}) = ({record_of(one, {**s, 'tries': 1})}) where id = {n}")
            for n, s in zip(ids, singles)
        ],
        table=one,
    )
    pair(
        "patch",
        [ours("patch", one, n, '{"tries":2}') for n in ids],
        [psql(f"update {one} set tries = 2 where id = {n}") for n in ids],
        table=one,
    )
    pair(
        "where",
        [ours("patch", one, n, '{"tries":3}', "--where", f"depot:eq={s['depot']}") for n, s in zip(ids, singles)],
        [psql(f"update {one} set tries = 3 where id = {n} and depot = {s['depot']}") for n, s in zip(ids, singles)],
        table=one,
    )
    pair(
        "delete",
        [ours("delete", one, n) for n in ids],
        [psql(f"delete from {one} where id = {n}") for n in ids],
        table=one,
    )
    pair(
        "lock",
        [ours("lock", "a", "--", "true")] * 10,
        [psql("insert into leases values ('a', now() + '30s')", "\\! true", "delete from leases where name = 'a'")]
        * 10,
    )
    stage.drop(one)


def reads(commands):
    stage, pair, ours, psql, as_json = commands.stage, commands.pair, commands.ours, commands.psql, commands.as_json
    data = stage.data
    pair(
        "list",
        [ours("list", "parcels", "--sort", "sent", "--limit", 10**9)],
        [as_json("select * from parcels order by sent")],
        timeless,
    )
    pair(
        "list, no index",
        [ours("list", "parcels", "--sort", "weight,code", "--limit", 10**9)],
        [as_json("select * from parcels order by weight, code")],
        timeless,
    )
    pair(
        "count",
        [ours("count", "parcels", f'address.zip:gte="{n}"') for n in range(5)],
        [psql(f"select count(*) from parcels where address->>'zip' >= '{n}'") for n in range(5)],
        int,
    )
    pair(
        "groups",
        [ours("list", "parcels", "--group", "address.city", "--sum", "depot", "--limit", 10**9)],
        [
            as_json(
                "select json_build_object('address.city', address->>'city') as group, count(*),"
                " json_build_object('depot', sum(depot)) as sum from parcels group by address->>'city'"
            )
        ],
        unordered,
    )
    pair(
        "distinct",
        [ours("list", "parcels", "--group", "state", "--count-distinct", "depot")],
        [
            as_json(
                "select json_build_object('state', state) as group, count(*),"
                " json_build_object('depot', count(distinct depot)) as count_distinct from parcels group by state"
            )
        ],
        unordered,
    )
    pair(
        "conditional",
        [ours("list", "parcels", "--compute", HEAVY, "--group", "depot", "--sum", "heavy", "--limit", 10**9)],
        [
            as_json(
                "select json_build_object('depot', depot) as group, count(*),"
                " json_build_object('heavy', count(*) filter (where fragile and weight > 4500)) as sum"
                " from parcels group by depot"
            )
        ],
        unordered,
    )
    report = (
        "--join",
        HOME,
        "--compute",
        '{"load":{"times":["depot","home.id"]}}',
        "--group",
        "home.name",
        "--sum",
        "load",
    )
    pair(
        "report",
        [ours("list", "parcels", "state:ne=done", *report, "--limit", 10**9)],
        [
            as_json(
                "select json_build_object('home.name', d.name) as group, count(*),"
                " json_build_object('load', sum(p.depot::bigint * d.id)) as sum"
                " from parcels p left join depots d on d.id = p.depot where state <> 'done' group by d.name"
            )
        ],
        unordered,
    )
    pair(
        "join",
        [ours("list", "parcels", "--limit", 10**9, "--join", HOME)],
        [as_json("select p.*, d as home from parcels p left join depots d on d.id = p.depot order by p.id")],
        timeless,
    )
    pair(
        "search",
        [ours("list", "parcels", "--match", words) for words in data["phrases"][:5]],
        [as_json(f"select * from parcels where {MATCH.format(words)}") for words in data["phrases"][:5]],
        by_id,
    )
    pair(
        "word part",
        [ours("list", "parcels", f"note:contains={part}", "--limit", "20") for part in data["parts"][:5]],
        [
            as_json(f"select * from parcels where note ilike '%{part}%' order by id limit 20")
            for part in data["parts"][:5]
        ],
        timeless,
    )
    pair(
        "feed",
        [lambda: until_position(stage, ours("watch", "parcels", "--since", "0"))],
        [as_json("select * from parcels")],
        lambda output: sorted(row.get("document", row)["code"] for row in rows(output)),
    )
    pair("export", [ours("export", "parcels")], [as_json("select * from parcels")], by_id)
    pair(
        "export csv",
        [ours("export", "parcels", "--format", "csv")],
        [psql("copy parcels to stdout csv header")],
        lambda output: sorted(
            (row["code"].lstrip("'"), row["note"]) for row in csv.DictReader(io.StringIO(output.lstrip("\ufeff")))
        ),
    )


def backups(commands):
    stage, is_chosen = commands.stage, commands.results.is_chosen
    dump = commands.tool("pg_dump", "-f", "backup.sql")
    commands.pair(
        "backup", [commands.ours("backup", "backup.ndjson", "--overwrite")], [dump], is_needed=is_chosen("restore")
    )
    if not is_chosen("restore"):
        return

    empty = Commands(Stage(f"{stage.name}_copy", stage.make_cluster, stage.postgres), commands.results)
    load = empty.tool("psql", "-Xq", "-f", "backup.sql")
    empty.pair("restore", [empty.ours("restore", "backup.ndjson", "--yes")], [load], table="parcels", row_of=stage)
    empty.stage.close()


def imports(commands):
    """The last import stays, as the table `many`."""
    stage, pair, ours, psql, is_chosen = (
        commands.stage,
        commands.pair,
        commands.ours,
        commands.psql,
        commands.results.is_chosen,
    )
    data = stage.data
    (stage.folder / "rows.ndjson").write_text(ndjson(data["parcels"]))
    (stage.folder / "rows.json").write_text(json.dumps(data["parcels"], ensure_ascii=False))
    (stage.folder / "rows.csv").write_text(to_csv(data["parcels"], FIELDS))
    (stage.folder / "more.csv").write_text(to_csv([{**row, "tries": 1} for row in data["upserts"]], FIELDS))
    (stage.folder / "schema.json").write_text(json.dumps(SCHEMA))
    (stage.folder / "wider.json").write_text(json.dumps(WIDER))
    for feature, file, statements in (
        ("import json", "rows.json", [*copy_json("rows.json"), f"{FROM_JSON} json_populate_recordset(null::many, j)"]),
        (
            "import ndjson",
            "rows.ndjson",
            [*copy_json("rows.ndjson"), f"{FROM_JSON} json_populate_record(null::many, j)"],
        ),
        ("import csv", "rows.csv", [f"\\copy many ({NAMES}) from rows.csv csv header"]),
    ):
        is_last = feature == "import csv"
        if is_chosen(feature) or is_last:
            stage.create("many")
            pair(
                feature,
                [ours("import", file, "--collection", "many", "--yes")],
                [psql(*statements)],
                table="many",
                is_needed=True,
            )
            if not is_last:
                stage.drop("many")


def bulk_changes(commands):
    stage, pair, ours, psql = commands.stage, commands.pair, commands.ours, commands.psql
    stage.sql("vacuum analyze many")
    pair(
        "sync",
        [ours("import", "more.csv", "--collection", "many", "--by", "code", "--existing", "merge", "--yes")],
        [
            psql(
                f"create temp table t as select {NAMES} from many limit 0",
                "\\copy t from more.csv csv header",
                f"insert into many ({NAMES}) select * from t on conflict (code) do update set {REPLACED}",
            )
        ],
        table="many",
    )
    pair(
        "patchAll",
        [ours("patch", "many", "--where", "state:ne=done", '{"tries":7}', "--yes")],
        [psql("update many set tries = 7 where state <> 'done'")],
        table="many",
    )
    stage.sql("vacuum analyze many")
    pair("index", [ours("index", "add", "many", "state,weight")], [psql("create index on many (state, weight)")])
    pair(
        "fill",
        [ours("schema", "many", "--set", "wider.json", "--fill")],
        [psql("alter table many add insured bool not null default false")],
        table="many",
    )
    stage.sql("create table saved as select * from many where state <> 'done'")
    outputs = []
    pair(
        "deleteAll",
        [lambda: outputs.append(stage.run(ours("delete", "many", "--where", "state:ne=done", "--yes"))) or b""],
        [psql("delete from many where state <> 'done'")],
        table="many",
        is_needed=True,
    )
    undo = json.loads(outputs[0])["undo"].split()[1:]  # PostgreSQL has no undo: it puts the rows back from a copy.
    put_back = psql("insert into many select * from saved")
    pair("undo", [[stage.program, *undo, "--yes"]], [put_back], table="many", is_needed=True)
    stage.sql("drop table saved")


def computed_and_related_changes(commands: Commands) -> None:
    stage, pair, ours, psql = commands.stage, commands.pair, commands.ours, commands.psql
    stage.sql("vacuum analyze many")
    pair(
        "bulk compute",
        [ours("patch", "many", "--where", "state:ne=done", BY_WEIGHT, "--yes")],
        [psql("update many set tries = round(weight::numeric * 1.1) where state <> 'done'")],
        table="many",
    )

    (stage.folder / "hubs.ndjson").write_text(ndjson(stage.data["depots"]))
    ask(stage.node, "PUT", "/v1/collections/hubs/schema/current?table=true", HUBS)
    stage.run(ours("import", "hubs.ndjson", "--collection", "hubs", "--existing", "replace", "--yes"))
    ask(stage.node, "PUT", "/v1/collections/many/references/depot?to=hubs")
    stage.sql("alter table many add foreign key (depot) references depots; create index on many (depot)")
    stage.sql("vacuum analyze many")
    pair(
        "bulk $has",
        [ours("patch", "many", "--where", AT_SOME_HUBS, '{"tries":8}', "--yes")],
        [psql("update many set tries = 8 where depot in (select id from depots where name < 'm')")],
        table="many",
    )
    stage.drop("many")


def through_commands(stage, results):
    commands = Commands(stage, results)
    for features in single_documents, reads, backups, imports, bulk_changes, computed_and_related_changes:
        features(commands)
