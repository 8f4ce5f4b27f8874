"""Goal: the plan of a SQLite import shows what it assumes, and each option that it advises works when it is pasted.

Method: each case makes its database. They share one node, so their tables have different names."""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from cluster import Maker
from node import Node
from process import run
from sqlite_move import OPTION, Move, advised_options, evidence, questions
from terminal import Terminal

NOON, NOON_S = "2026-03-01T12:00:00.000Z", 1772366400
NEVER, NEVER_S = "9999-12-31T23:59:59.000Z", 253402300799
EPOCH = "1970-01-01T00:00:00.000Z"
TICKS = 638448912001234567
DOCUMENT_BYTES_MAX = 100_000


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("plans"))
    yield maker(1, ["--expect=1", f"--max-document-bytes={DOCUMENT_BYTES_MAX}"]).start().wait_leader()
    maker.close()


@pytest.fixture
def move(node: Node, tmp_path: Path) -> Move:
    return Move(node, tmp_path)


def suggestion_for(plan: str, column: str) -> str:
    """Returns the sentence above the option that names the column, or an empty text."""
    before, found, _ = " ".join(plan.partition("Please check:")[2].split()).partition(f".{column} ")
    return [part for part in OPTION.split(before) if part.strip()][-1] if found else ""


# A column's declaration, its two values, their times unless they stay numbers, and words of the plan's suggestion.
NUMBERS = [
    ("plain TIMESTAMP", [NOON_S, 0], [NOON, EPOCH], ""),
    ("never TIMESTAMP", [NOON_S, NEVER_S], [NOON, NEVER], '"never"'),
    ("never_ms TIMESTAMP", [NOON_S * 1000, NEVER_S * 1000], [NOON, NEVER], '"never"'),
    ("never_us TIMESTAMP", [NOON_S * 10**6, NEVER_S * 10**6 + 999000], [NOON, NEVER.replace("000", "999")], '"never"'),
    ("only_never TIMESTAMP", [0, NEVER_S], [EPOCH, NEVER], '"never"'),
    ("noons DATETIME", [2461101, 2461101], [NOON, NOON], ""),
    ("named_at integer", [NOON_S, NOON_S], [NOON, NOON], "not declared as times"),
    ("expires_at integer", [NOON_S, NEVER_S], None, "look like recent times"),
    ("mixed TIMESTAMP", [NOON_S, NOON_S * 1000], None, "mix units"),
    ("mixed_at integer", [NOON_S * 1000, NOON_S * 10**6], None, "mix units"),
    ("greatest TIMESTAMP", [NOON_S, 2**63 - 1], None, "mix units"),
    ("days_and_seconds DATETIME", [2461101.25, NOON_S], None, "mix units"),
    ("CreatedAt bigint", [TICKS, 0], None, "ticks"),
    ("last_tick DATETIME", [TICKS, 3155378975999999999], None, "ticks"),
    ("sheet DATETIME", [45352, 45352.5], None, "spreadsheet"),
    ("digits DATETIME", [20240301, 99991231], None, "YYYYMMDD"),
    ("more_digits DATETIME", [20240301120000, 0], None, "YYYYMMDD"),
    ("day DATE", [20240301, 20240229], None, "YYYYMMDD"),
    ("julian DATETIME NOT NULL", [2461101.25, 0], None, "Julian day"),
    ("amount integer", [20240301, 20240302], None, ""),
]


def test_numbers_become_times_unless_those_would_be_wrong(move: Move) -> None:
    rows = ", ".join(str(tuple(case[1][n] for case in NUMBERS)) for n in range(2))
    move.sql(f"CREATE TABLE clocks ({', '.join(case[0] for case in NUMBERS)}); INSERT INTO clocks VALUES {rows}")
    plan = move.paste("")
    stored = move.rows("clocks")
    for declaration, values, times, words in NUMBERS:
        name = declaration.split()[0]
        assert [row[name] for row in stored] == (times or values), name
        assert words in suggestion_for(plan, name) and bool(words) == bool(suggestion_for(plan, name)), name
    assert evidence(plan)["clocks.never"] == ["seconds", "2026-03-01 12:00", "9999-12-31 23:59", str(NEVER_S)]


DAY_MS = 86_400_000
JANUARY_20 = 19 * DAY_MS  # as seconds, this is in 2022
BIRTHDAYS = [(101 * n - 7305) * DAY_MS for n in range(200)]  # from 1950 to 2005
RECENT = [(NOON_S - 86400 * n) * 1000 for n in range(200)]


def iso(ms: int) -> str:
    return (datetime(1970, 1, 1) + timedelta(milliseconds=ms)).isoformat(timespec="milliseconds") + "Z"


def fill(move: Move, table: str, values: list[int]) -> None:
    move.sql(f"""CREATE TABLE {table} (id INTEGER PRIMARY KEY, born DATETIME NOT NULL);
        INSERT INTO {table} (born) VALUES {", ".join(f"({value})" for value in values)}""")


# A table's values, the milliseconds of their unit unless they stay numbers, and words of the question or suggestion.
AROUND_1970 = {
    "among": (BIRTHDAYS + [JANUARY_20], 1, ""),
    "same_day": (BIRTHDAYS + [JANUARY_20] * 2 + [-1] * 50, 1, ""),
    "eldest": (BIRTHDAYS[74:] + [JANUARY_20], 1, ""),
    "dense": ([DAY_MS * n for n in range(-2000, 2000, 5)], 1, "another date"),
    "only_around_1970": ([DAY_MS * n for n in range(-300, 900, 7)], 1000, "after 2054"),
    "in_microseconds": ([1000 * ms for ms in BIRTHDAYS + [JANUARY_20]], 0.001, ""),
    "like_a_julian_day": ([ms // 1000 for ms in BIRTHDAYS] + [2461101], 1000, ""),
    "few": ([BIRTHDAYS[60], JANUARY_20, BIRTHDAYS[150]], 1, "may mix units"),
    "two": ([JANUARY_20, BIRTHDAYS[130]], 1, "may mix units"),
    "one_after_1973": ([BIRTHDAYS[70], JANUARY_20, BIRTHDAYS[90]], 1, "too few"),
    "or_never": ([JANUARY_20, BIRTHDAYS[90]], 1000, "too few"),
    "year_8000": ([NOON_S, 190288396800], 1000, "too few"),
    "seventies": ([31536000000, 252460800000], 1, "another date"),
    "since_2001": ([780000000, 781000000], 1000, "another date"),
    "since_2001_or_never": ([780000000, NEVER_S], 1000, "another date"),
    "one_in_seconds": (RECENT + [NOON_S], None, "mix units"),
    "beside_year_1": (RECENT + [NOON_S, -62135596800000, -1], None, "mix units"),
    "half_in_seconds": (BIRTHDAYS[::2] + [ms // 1000 for ms in BIRTHDAYS[1::2]], None, "mix units"),
    "some_in_seconds": (BIRTHDAYS + [ms // 1000 for ms in RECENT[:10]], None, "mix units"),
}


def test_a_time_in_january_1970_is_no_second_unit(move: Move) -> None:
    for table, (values, _, _) in AROUND_1970.items():
        fill(move, table, values)
    for table, (values, unit_ms, words) in AROUND_1970.items():
        plan = move.paste(f"--tables={table}", status=1 if words and unit_ms else 0)
        if words and unit_ms:
            (question, (times, numbers)), = questions(plan).items()
            assert words in question and move.rows(table) == [], table
            assert "\nTIMES " not in move.paste(f"--tables={table} {numbers} --dry-run")
            assert "Please check" not in move.paste(f"--tables={table} {times}")
        else:
            assert words in suggestion_for(plan, "born") and bool(words) == bool(suggestion_for(plan, "born")), table
        expected = values if unit_ms is None else [iso(round(value * unit_ms)) for value in values]
        assert [row["born"] for row in move.rows(table)] == expected, table


def test_a_terminal_asks_each_question(move: Move) -> None:
    move.sql("""CREATE TABLE walks (created_at integer, booked datetime DEFAULT CURRENT_TIMESTAMP, tags JSON UNIQUE);
        INSERT INTO walks VALUES (780000000, '2026-03-01 12:00', '[1]');
        CREATE VIRTUAL TABLE walk_notes USING fts5 (body); INSERT INTO walk_notes VALUES ('a')""")
    words = move.node.folder, "import", str(move.file), "--node", move.node.address
    terminal = Terminal(*words)
    terminal.wait("Which zone")
    assert terminal.end(b"Europe/Berlin\n1\n\n")[0] == 1 and move.rows("walks") == []
    assert "4 questions need an answer" in terminal.text

    terminal = Terminal(*words)
    terminal.wait("Which zone")
    assert terminal.end(b"Europe/Berlin\n1\n2\n1\n1\ny\n")[0] == 0
    assert move.rows("walks") == [{"id": 1, "created_at": 780000000, "booked": NOON, "tags": "[1]"}]
    assert move.indexes("walks")["tags"] is True and move.rows("walk_notes") == [{"id": 1, "body": "a"}]


def test_times_forces_a_conversion(move: Move) -> None:
    move.sql(f"""CREATE TABLE forced (julian DATETIME NOT NULL DEFAULT 0, ticks DATETIME, expires integer);
        INSERT INTO forced VALUES (2461101.0, {TICKS}, {NOON_S}), (0, NULL, {NEVER_S})""")
    plan = move.run("--times=forced.julian,forced.ticks", "--times=forced.expires")
    assert "0 to null: forced (julian)" in plan and "Please check" not in plan
    assert move.rows("forced") == [
        {"id": 1, "julian": NOON, "ticks": "1990-03-26T10:55:12.001234Z", "expires": NOON},
        {"id": 2, "julian": None, "ticks": None, "expires": NEVER}]


def test_core_data_counts_from_2001(move: Move) -> None:
    move.sql(f"""CREATE TABLE Z_PRIMARYKEY (Z_ENT integer PRIMARY KEY);
        CREATE TABLE ZTRIP (ZDATE TIMESTAMP, synced TIMESTAMP); INSERT INTO ZTRIP VALUES (730987200.5, {NOON_S})""")
    assert "Core Data" in suggestion_for(move.paste("--tables=ZTRIP"), "ZDATE")
    assert move.rows("ZTRIP") == [{"id": 1, "ZDATE": 730987200.5, "synced": NOON}]


def test_any_conversion_can_be_switched_off(move: Move) -> None:
    bare = "9b1deb4d3b7d4bad9bdd2b0d7b3dcb6d"
    move.sql(f"""CREATE TABLE kept (a text, b JSON, c DATETIME DEFAULT CURRENT_TIMESTAMP, d DATE, e char(32),
            f BOOL DEFAULT true, g TIMESTAMP, no_text DATETIME, no_number DATETIME);
        INSERT INTO kept VALUES ('[]', '[ 1 ]', '2026-03-01 12:00:00.123456', '', '{bare}', 0, {NOON_S}, NULL, NULL)""")
    assert "both --times and --text name kept.c" in move.run_without_change("--text=kept.c", "--times=kept.c")
    assert 'no column "a". Name it as TABLE.COLUMN' in move.run_without_change("--numbers=a")
    plan = move.run("--uuid-hyphens", "--text=kept.a,kept.b,kept.c", "--text=kept.d,kept.e,kept.no_text",
                    "--numbers=kept.f,kept.g,kept.no_number")
    assert "Converted" not in plan and "Please check" not in plan and "defaults: kept (c)" in plan
    assert repr(move.rows("kept")) == repr([{
        "id": 1, "a": "[]", "b": "[ 1 ]", "c": "2026-03-01 12:00:00.123456", "d": "", "e": bare, "f": 0, "g": NOON_S,
        "no_text": None, "no_number": None}])
    assert move.send("POST", "kept", {"a": "dark", "c": "soon", "no_text": "a", "no_number": 1.5}).json()["f"] == 1


VISITS = """CREATE TABLE {0} (starts datetime, booked datetime DEFAULT CURRENT_TIMESTAMP,
        paid text DEFAULT (datetime('now', 'localtime')), zoned datetime DEFAULT CURRENT_TIMESTAMP);
    INSERT INTO {0} VALUES ('2026-03-01 07:00', '2026-03-01 12:00:00', '2026-03-01 21:00:00', '2026-03-01 12:00Z')"""


def test_defaults_suggest_a_zone(move: Move) -> None:
    move.sql(VISITS.format("visits"))
    assert list(questions(move.paste("--timezone=America/New_York", status=1)).values()) == [
        ["--timezone=visits.booked=UTC", "--timezone=visits.booked=America/New_York"]]
    assert list(questions(move.paste("--timezone=Etc/UTC", status=1, TZ="Asia/Tokyo")).values()) == [
        ["--timezone=visits.paid=Asia/Tokyo", "--timezone=visits.paid=Etc/UTC"]]
    refusal = move.run_without_change("--timezone=visits.starts=UTC,visits.booked=UTC", TZ="Asia/Tokyo")
    assert "visits.paid have no zone" in refusal and "--timezone=Asia/Tokyo" in refusal

    plan = move.paste("--timezone visits.booked=UTC --timezone=-05:00 --timezone=visits.paid=Asia/Tokyo")
    assert move.rows("visits") == [{"id": 1} | dict.fromkeys(["starts", "booked", "paid", "zoned"], NOON)]
    assert [cells[0] for cells in evidence(plan).values()] == ["-05:00", "UTC", "Asia/Tokyo", "own offsets"]
    assert evidence(plan)["visits.paid"][1:] == ["2026-03-01 12:00", "2026-03-01 12:00", "2026-03-01 21:00:00"]
    assert "Please check" not in plan


def test_wrong_zones_are_refused(move: Move) -> None:
    move.sql("""CREATE TABLE zoned (n integer, at datetime, unix datetime);
        INSERT INTO zoned VALUES (1, '2026-03-01 12:00', 1700000000)""")
    for zones, status, why in [
        ("UTC +01:00", 2, "given twice"), ("zoned.at=", 2, "needs a zone"), ("zoned.at=Mars", 1, "Mars is unknown"),
        ("zoned.no=UTC", 1, 'no column "zoned.no"'), ("UTC zoned.n=UTC", 1, "does not become times"),
        ("zoned.at=UTC Zoned.at=+01:00", 1, "Choose one"), ("UTC zoned.unix=+01:00", 1, "from a moment in UTC"),
    ]:
        assert why in move.run_without_change(*(f"--timezone={zone}" for zone in zones.split()), status=status)
    move.file.write_text("id\n1\n")
    assert "only for a SQLite database" in move.run_without_change("--collection=zoned", "--timezone=zoned.at=UTC")


ODD_NAMES = ["a.b", "A_b", "a b", "it's", '"q"', "x=UTC", "a,c", "$HOME`id`", "-n", "", "é\\", "\x1b[2J", "end\n", "id"]
# A declaration and two values that the plan doubts, and the first of them under the advised option.
DOUBTED = [
    ("text", "'[]'", "'{}'", "[]"),
    ("integer", 0, 1, False),
    ("integer", NOON_S, NOON_S, NOON),
    ("DATETIME", NOON_S, NEVER_S, NOON_S),
    ("DATETIME", 2461101.25, 0, "2026-03-01T18:00:00.000Z"),
    ("text", "'2026-03-01 12:00Z'", "NULL", "2026-03-01 12:00Z"),
    ("DATETIME DEFAULT CURRENT_TIMESTAMP", "'2026-03-01 12:00'", "NULL", NOON),
]


def test_advised_options_work_for_odd_names(move: Move) -> None:
    def sql_name(name: str) -> str:
        return '"' + name.replace('"', '""') + '"'

    tables = ["odd.one", "odd two", "Odd_two", "odd's", "odd=4", "odd,5", '-odd "6"\n']
    for table, (declared, first, second, _) in zip(map(sql_name, tables), DOUBTED):
        move.sql(f"""CREATE TABLE {table} (k integer PRIMARY KEY,
                {", ".join(f"{sql_name(name)} {declared}" for name in ODD_NAMES)});
            INSERT INTO {table} VALUES (7{f", {first}" * len(ODD_NAMES)}), (8{f", {second}" * len(ODD_NAMES)})""")
    move.sql("""CREATE TABLE odd_uuids (u char(32)); INSERT INTO odd_uuids VALUES (printf('%032d', 0));
        CREATE VIRTUAL TABLE "odd $text, too" USING fts5 (body); INSERT INTO "odd $text, too" VALUES ('a')""")
    assert OPTION.findall(move.paste("", status=1)) == ["--timezone=UTC"]
    plan = move.paste("--timezone=Europe/Berlin --dry-run", status=1)
    options = advised_options(plan) + [answers[0] for answers in questions(plan).values()]
    assert len(options) == len(tables) * len(ODD_NAMES) + 2

    assert "Please check" not in move.paste(" ".join(["--timezone=Europe/Berlin", *options]))
    collections = ["odd.one", "odd_two", "Odd_two", "odd_s", "odd_4", "odd_5", "-odd__6__"]
    for collection, (*_, wanted) in zip(collections, DOUBTED):
        assert repr(list(move.rows(collection)[0].values())) == repr([7] + [wanted] * len(ODD_NAMES))
    assert move.rows("odd__text__too") == [{"id": 1, "body": "a"}]
    assert move.rows("odd_uuids")[0]["u"].count("-") == 4


def test_a_column_also_has_its_name_in_sql(move: Move) -> None:
    move.sql("""CREATE TABLE "my pairs" (k integer PRIMARY KEY, "a.b" JSON, id JSON)""")
    assert "as requested: my_pairs (a_b, id_)" in move.run("--dry-run", "--text=My pairs.a.b,my_pairs.id_")


def test_full_text_tables_with_their_own_text(move: Move) -> None:
    move.sql("""CREATE TABLE links (url text); INSERT INTO links VALUES ('a');
        CREATE VIRTUAL TABLE pages USING FTS5 (link UNINDEXED, "the body", prefix = '2,3', tokenize = 'porter');
        INSERT INTO pages (rowid, link, "the body") VALUES (5, 1, 'a'), (9, NULL, 'b');
        CREATE VIRTUAL TABLE mails USING fts4 (subject varchar(9, 1), tokenize porter, languageid="lid", [from]);
        CREATE VIRTUAL TABLE plain USING fts3;
        INSERT INTO mails VALUES ('a', 'b'); INSERT INTO plain VALUES ('c');
        CREATE VIRTUAL TABLE finder USING fts5 (url, content=links); INSERT INTO finder (finder) VALUES ('rebuild');
        CREATE VIRTUAL TABLE boxes USING rtree (id, a, b); INSERT INTO boxes VALUES (1, 2, 3);
        PRAGMA writable_schema = ON;
        UPDATE sqlite_schema SET sql = replace(sql, 'porter', 'own');
        INSERT INTO sqlite_schema VALUES ('table', 'near', 'near', 0, 'CREATE VIRTUAL TABLE near USING own (a)')""")
    plan = move.paste("--dry-run", status=1)
    (with_text, without_text), = questions(plan).values()
    assert "1 would be created" in move.paste(f"{without_text} --dry-run")
    assert "rows: 1 in boxes, 1 in mails, an unknown number in near, 2 in pages, 1 in plain" in " ".join(plan.split())
    assert 'no ordinary table "finder"' in move.run_without_change("--tables=finder")
    assert "5 in 5 tables that --tables omits" in move.run("--tables=links", "--dry-run")

    summary = json.loads(move.paste(f"{with_text} --output=json").splitlines()[-1])
    assert (summary["created"], summary["rows_left_behind"]) == (5, 1)
    assert move.rows("pages") == [{"id": 5, "link": 1, "the body": "a"}, {"id": 9, "link": None, "the body": "b"}]
    assert move.rows("mails") == [{"id": 1, "subject": "a", "from": "b"}]
    assert move.rows("plain") == [{"id": 1, "content": "c"}]
    assert move.send("POST", "pages", {}).json()["id"] == 10


@pytest.mark.parametrize("module", ["fts4", "fts5"])
def test_a_table_that_is_named_like_a_shadow_table(move: Move, module: str) -> None:
    name, no_sizes = f"page_{module}", "matchinfo=fts3" if module == "fts4" else "columnsize=0"
    move.sql(f"""CREATE TABLE {name}_Content (body text); INSERT INTO {name}_content VALUES ('the only copy');
        CREATE TABLE {name}_docsize (paper text); INSERT INTO {name}_docsize VALUES ('A4');
        CREATE VIRTUAL TABLE {name} USING {module} (body, content='{name}_content', {no_sizes});
        INSERT INTO {name} ({name}) VALUES ('rebuild');
        CREATE VIRTUAL TABLE own_{name} USING {module} (body)""")
    assert "1 would be created" in move.run(f"--tables={name}_content", "--dry-run")
    assert "2 created, 0 unchanged, in 2 tables" in move.run()
    assert move.rows(f"{name}_Content") == [{"id": 1, "body": "the only copy"}]


def test_definitions_of_a_newer_sqlite(move: Move) -> None:
    """Method: no version of SQLite can parse the words that are added here."""
    move.sql("""CREATE TABLE older (a, b); INSERT INTO older VALUES (1, 2); CREATE TABLE newer (a UNIQUE);
        CREATE VIEW new_view AS SELECT a FROM older; CREATE INDEX new_plain ON older (a);
        create unique index new_unique ON older (b);
        CREATE TRIGGER new_trigger AFTER INSERT ON older BEGIN SELECT (1); END;
        PRAGMA writable_schema = ON;
        UPDATE sqlite_schema SET sql = replace(replace(sql, ')', ' ~ ~)'), 'FROM', '~ FROM') WHERE name GLOB 'new*'""")
    assert 'cannot read the definition of the table "newer"' in move.run_without_change()
    assert "older.new_unique would be lost (needs a newer SQLite)" in move.run_without_change("--tables=older")
    with closing(sqlite3.connect(move.file)) as db:
        db.executescript("PRAGMA writable_schema = ON; DELETE FROM sqlite_schema WHERE tbl_name = 'newer'")
    plan = move.run("--allow-duplicates=older.new_unique")
    assert "triggers: 1 of older indexes: older (new_plain: needs a newer SQLite) views: new_view" in plan
    assert move.rows("older") == [{"id": 1, "a": 1, "b": 2}]

    move.file.write_bytes(move.file.read_bytes()[:-4096])
    assert "truncated" in move.run_without_change()


def test_a_database_with_only_a_full_text_table(move: Move) -> None:
    move.sql("CREATE VIRTUAL TABLE diary USING fts5 (body); INSERT INTO diary VALUES ('a')")
    assert "1 created" in move.paste(*OPTION.findall(move.paste("", status=1)))


def test_a_damaged_table_can_be_omitted(move: Move) -> None:
    move.sql("PRAGMA page_size = 4096; CREATE TABLE whole AS SELECT 1 AS a; CREATE TABLE damaged AS SELECT 1 AS a")
    move.file.write_bytes(move.file.read_bytes()[:-4096] + b"\xff" * 4096)
    assert "--tables can choose the others" in move.run_without_change()
    assert "rows: an unknown number in damaged" in move.run("--tables=whole")
    assert move.rows("whole") == [{"id": 1, "a": 1}]


def test_the_applications_own_collation(move: Move) -> None:
    with closing(sqlite3.connect(move.file)) as db:
        db.create_collation("backwards", lambda a, b: (a < b) - (a > b))
        db.executescript("""CREATE TABLE decks (name text PRIMARY KEY COLLATE backwards) WITHOUT ROWID;
            CREATE TABLE cards (deck text COLLATE backwards REFERENCES decks, n integer, face text,
                                PRIMARY KEY (deck, n DESC)) WITHOUT ROWID;
            CREATE INDEX in_order ON cards (deck, n);
            CREATE TABLE sorted (a text COLLATE backwards, is_early AS (a < 'm'));
            INSERT INTO decks VALUES ('a'), ('b'), ('c'); INSERT INTO sorted VALUES ('z');
            INSERT INTO cards SELECT name, column1, name || column1 FROM decks, (VALUES (5), (6))""")
    assert "generated column needs a collation" in move.run_without_change()
    assert "decks (id: only its collation)" in move.paste(move.answer("--tables=decks,cards"))
    assert [row["id"] for row in move.rows("decks")] == ["a", "b", "c"]
    assert sorted(row["face"] for row in move.rows("cards")) == ["a5", "a6", "b5", "b6", "c5", "c6"]
    assert move.send("POST", "cards", {"deck": "z", "n": 1}).code == "reference_missing"


# The rest of a CREATE UNIQUE INDEX, and the index that it becomes, or the reason why it stays behind.
UNIQUE_INDEXES = [
    ("(a) WHERE a IS NOT NULL", {"a": True}),
    ('("a", b) WHERE ("{}"."a" IS NOT NULL AND ([B] NOTNULL))', {"a,b": True}),
    ('(a) /* ( */ WHERE NOT ("a" IS NULL)', {"a": True}),
    ("(lower(a))", {"a": "caseless"}),
    ('(n, (UPPER("a")) DESC, lower(b)) WHERE b NOT NULL', {"n,a,b": "caseless"}),
    ("(a) WHERE b IS NOT NULL", "partial"),
    ("(a) WHERE a IS NOT NULL AND n > 0", "partial"),
    ("(a, b) WHERE a IS NOT NULL OR b IS NOT NULL", "partial"),
    ("(a, b) WHERE NOT (a IS NULL AND b IS NOT NULL)", "partial"),
    ("(a) WHERE a IS NULL", "partial"),
    ("(lower(a) || b)", "expression"),
    ("(lower(trim(a)))", "expression"),
]


def test_unique_indexes_that_skip_nulls_or_ignore_case(move: Move) -> None:
    move.sql("".join(f"CREATE TABLE u{i} (a text, b text, n integer); CREATE UNIQUE INDEX i{i} ON u{i} "
                     f"{rest.format(f'u{i}')};" for i, (rest, _) in enumerate(UNIQUE_INDEXES)))
    assert len(questions(move.paste("", status=1))) == sum(isinstance(wanted, str) for _, wanted in UNIQUE_INDEXES)
    assert move.indexes("u0") == {}
    plan = " ".join(move.paste(move.answer()).split())
    for i, (rest, wanted) in enumerate(UNIQUE_INDEXES):
        is_left = isinstance(wanted, str)
        assert move.indexes(f"u{i}") == {"id": None} | ({} if is_left else wanted), rest
        assert f"u{i} (i{i}: {wanted})" in plan if is_left else f"i{i}:" not in plan, rest


def test_each_answer_keeps_or_gives_up_a_unique_index(move: Move) -> None:
    move.sql("""CREATE TABLE "fine grain" (id integer PRIMARY KEY, "a,b" datetime UNIQUE, n datetime, tags text UNIQUE,
            UNIQUE (tags, id));
        CREATE UNIQUE INDEX "it's, odd" ON "fine grain" (n);
        INSERT INTO "fine grain" VALUES (1, '2026-03-01 12:00:00.0000001Z', 1772366400000000001, '[1]'),
                                        (2, '2026-03-01 12:00:00.0000002Z', 1772366400000000002, '[1,2]')""")
    assert [len(answers) for answers in questions(move.paste("", status=1)).values()] == [2, 2, 2]
    assert "uniqueness: fine_grain (a_b: converted" in move.paste(move.answer() + " --dry-run")
    assert "Left behind" not in move.paste(move.answer(choice=0))
    assert move.indexes("fine_grain") == {"id": None, "a_b": True, "n": True, "tags": True, "tags,id": True}


def test_values_that_only_sqlite_tells_apart(move: Move) -> None:
    move.sql(f"""PRAGMA encoding = 'UTF-16le';
        CREATE TABLE twins (id text PRIMARY KEY, n UNIQUE, b UNIQUE COLLATE NOCASE);
        INSERT INTO twins VALUES (CAST(x'00d84100' AS text), {2**62}.0, x'00ff'),
                                 (CAST(x'00d841dc' AS text), 4611686018427388000, 'ap8=')""")
    plan = move.run("--allow-duplicates=twins.id_,twins.n,twins.b")
    assert "n: converted values are equal, b: converted values are equal" in plan
    assert len(move.rows("twins")) == 2


def test_json_that_fits_a_document_but_no_schema(move: Move) -> None:
    deep = "[" * 63 + "]" * 63
    move.sql(f"""CREATE TABLE limits (deep JSON DEFAULT '{deep}', long JSON DEFAULT '[{"9" * 1001}]',
            large text DEFAULT '{"a" * 70_000}', far REAL DEFAULT 9e999);
        INSERT INTO limits DEFAULT VALUES""")
    assert "defaults: limits (deep, long, large)" in move.run()
    assert "0 created, 1 unchanged" in move.run()


def test_the_plan_and_the_node_have_the_same_limit(move: Move) -> None:
    length = DOCUMENT_BYTES_MAX - len('{"id":1,"a":""}')
    move.sql(f"CREATE TABLE largest AS SELECT printf('%.{length + 1}c', 'a') AS a")
    assert "the limit is 100,000" in move.run_without_change()
    move.sql("UPDATE largest SET a = substr(a, 2)")
    assert "1 created" in move.run()


def test_the_list_of_commands_names_sqlite(tmp_path: Path) -> None:
    lines = run(tmp_path, "help", status=0).stdout.splitlines()
    assert any("import" in line and "SQLite" in line for line in lines)
