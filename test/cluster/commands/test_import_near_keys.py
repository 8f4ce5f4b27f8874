"""`coracle import --by` adds no twin for a key that a spreadsheet has changed, and changes no type.

Method: a real node. Where a message advises an option or a command, the test pastes it."""

import json
import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import process
import pytest
from commands.test_bulk_commands import paste_undo
from commands.test_import_by import Keyed, relay, server, table
from commands.test_import_into_tables import DATE, INTEGER, SERIAL, TEXT, as_json

pytestmark = pytest.mark.long

__all__ = ["server", "table"]
in_both_kinds = pytest.mark.parametrize("is_table", [True, False], ids=["table", "no schema"])


def stock(table: Keyed, *keys: Any, is_table: bool = False, unique: str = "true") -> Keyed:
    if is_table:
        table.declare(id=SERIAL, sku=TEXT, v=INTEGER)
    table.index("sku", unique)
    for key in keys:
        table.send("POST", sku=key, v=0)
    return table


def prices(table: Keyed) -> dict[str, int]:
    """The keys are JSON, so that their types count."""
    return {json.dumps(sku, ensure_ascii=False): v for sku, v in table.rows("sku", "v")}


def options_in(errors: str) -> list[str]:
    return [shlex.split(each)[0] for each in re.findall(r"--(?:text|numbers|rename|unix)=(?:'[^']*'|\S+)", errors)]


def paste_command(table: Keyed, errors: str, *more: str, status: int) -> Any:
    words = shlex.split(re.findall(r"^  coracle (import .*)", errors, re.M)[-1])
    return process.run(table.folder, *words, *more, cwd=table.folder, status=status)


@in_both_kinds
@pytest.mark.parametrize("stored, cell, cause", [
    ("A1", '"A1 "', "spaces"), ("A1", '"\u00a0A1"', "spaces"), ("A1", '"A1\t"', "spaces"), (" A1", "A1", "spaces"),
    ("00417", "417", "leading zeros"), ("417", "00417", "leading zeros"), ("0417", '" 00417"', "leading zeros"),
    ("'0417", "0417", "apostrophe"), ("-007", "-7", "leading zeros"), ("+4930123", "4930123", "plus"),
    ("007", "7.00", "leading zeros"), ("1418", '"1,418"', "same number"),
])
def test_a_near_key_is_refused(table: Keyed, is_table: bool, stored: str, cell: str, cause: str) -> None:
    stock(table, stored, "5", is_table=is_table)
    text = f"sku,v\n5,1\n{cell},2\n6,3\n"
    assert table.upsert(text, "sku", "--dry-run", status=1).stdout.startswith("1 created, 1 merged, 0 unchanged, 1 ref")
    errors = table.upsert(text, "sku", status=1).stderr
    assert re.search(f'line 3: the key “.*” nearly matches the stored key “{re.escape(stored)}”: .*{cause}', errors)
    wanted = {f'"{stored}"': 0, '"5"': 1, '"6"': 3}
    assert prices(table) == wanted and options_in(errors) == []

    # The printed command refuses the row again, until it is corrected.
    paste_command(table, errors, status=1)
    assert prices(table) == wanted
    if "'" not in stored:
        (table.folder / "rows.refused.csv").write_text(f'refused because,sku,v\nx,"{stored}",2\n')
        paste_command(table, errors, status=0)
        assert prices(table) == wanted | {f'"{stored}"': 2}


CONVERTED = [
    *(("1-2", cell) for cell in ("02-Jan", "2-Jan", "Jan-02", "1-Feb", "1/2/2027", "01/02/27", "02.01.2027",
                                 "2027-01-02", "02-janv", "2-Jan-27")),
    ("1.2", "01. Feb"), ("3/4", "04. Mrz"), ("MARCH1", "1-Mar"), ("SEPT2", "Sep-02"), ("1-45", "Jan-45"),
    ("2027-01", "Jan-27"), ("1-2-3", "1/2/2003"), ("1.2.3", "01.02.2003"), ("2027-01-31", "1/31/2027"),
    ("01/02/2027", "1/2/2027"), ("2027-01-31 10:00:05", "31.01.2027 10:00"), ("3:16", "03:16:00"), ("1:2", "1:02"),
    ("13:05", "1:05:00 PM"), ("25:30", "25:30:00"), ("true", "TRUE"), ("false", "FALSCH"),
]
NOT_CONVERTED = [
    ("1-2", "2-1"), ("1-2", "3-Jan"), ("1-2", "1-2-3"), ("1.2", "1.2.30"), ("10.11", "10.11.12"), ("1.2.3", "3.2.1"),
    ("MARKET1", "1-Mar"), ("Feb-01", "Jan-02"), ("2027-01-02", "2027-02-01"), ("2027-01-02", "2028-01-02"),
    ("1927-01-02", "1/2/2027"), ("2027-01", "2027-01-27"), ("1/2/2027", "2/1/2027"), ("3:16", "3:16:01"),
    ("2027-01-31 10:00:05", "2027-01-31 10:00:00"), ("2027-01-31", "2027-01-31 10:00"), ("true", "FALSE"),
]


@in_both_kinds
def test_a_key_that_has_become_a_date_is_refused(table: Keyed, is_table: bool) -> None:
    """Method: each pair has a shop of its own, so that one file tries them all."""
    if is_table:
        table.declare(id=SERIAL, shop=TEXT, sku=TEXT, v=INTEGER)
    pairs = {f"s{n}": pair for n, pair in enumerate(CONVERTED + NOT_CONVERTED)}
    stored = [{"shop": shop, "sku": sku, "v": 0} for shop, (sku, _) in pairs.items()]
    table.index("shop,sku").upsert(as_json(stored), "shop,sku", status=0)
    text = "shop,sku,v\n" + "".join(f"{shop},{cell},1\n" for shop, (_, cell) in pairs.items())

    assert "a spreadsheet may have taken it for a date" in table.upsert(text, "shop,sku", status=1).stderr
    assert [pairs[shop] for shop, v in table.rows("shop", "v") if v == 1] == NOT_CONVERTED
    table.upsert(text, "shop,sku", "--near-keys=allow", status=0)
    assert len(table.rows("v")) == 2 * len(pairs)


def test_an_id_that_has_become_a_date_is_refused(table: Keyed) -> None:
    """Goal: also over HTTP. A file that has both spellings means two documents."""
    for name in ("1-2", "3-4"):
        table.send("POST", id=name, v=0)
    text, path = "id,v\n02-Jan,1\n3-4,1\n4-Mar,1\n", f"/v1/collections/{table.name}?existing=merge"
    first = table.node.request("POST", path, text, {"Content-Type": "text/csv"}).body.decode().splitlines()[0]
    assert "the id “02-Jan” nearly matches the stored id “1-2”" in json.loads(first)["detail"]
    assert sorted(table.rows("id", "v")) == [("1-2", 0), ("3-4", 1), ("4-Mar", 1)]


@pytest.mark.parametrize("stored, cell", [("A1", "A01"), ("0.5", ".5"), ("s-Bosch", "'s-Bosch"), ("A 1", "A1"),
                                          ("a1", "A1"), ("10", "100"), ("-7", "7"), ("+A", "A"), ("1.05", "1.5")])
def test_other_keys_are_not_near(table: Keyed, stored: str, cell: str) -> None:
    assert "nearly" not in stock(table, stored).upsert(f"sku,v\n{cell},1\nX,1\nY,1\n", "sku", status=0).stderr
    assert prices(table) == {f'"{stored}"': 0, f'"{cell}"': 1, '"X"': 1, '"Y"': 1}


@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize("stored, cells, wanted", [
    ([417, 418], ["417", "418", "419B", "420"], [417, 418, "419B", 420]),
    ([417, 1.5], ["417", "1.5", "A", "B", "C"], [417, 1.5, "A", "B", "C"]),
    (["417", "A1"], ["417", "418"], ["417", "418"]),
    (["417", "1.250"], ["417", "1.250", "419B"], ["417", "1.250", "419B"]),
    ([417, 418, "419"], ["417", "419", "420"], [417, "419", 420]),
    (["A", "B", 419], ["A", "419", "420"], ["A", 419, "420"]),
    (["true"], ["true"], ["true"]),
])
def test_a_key_of_another_type_finds_its_document(
        table: Keyed, existing: str, stored: list[Any], cells: list[str], wanted: list[Any]) -> None:
    """Goal: the document keeps its key, and a new key gets the type of most stored ones, if it can."""
    text = "sku,v\n" + "".join(f"{cell},1\n" for cell in cells)
    errors = stock(table, *stored).upsert(text, "sku", existing=existing, status=0).stderr
    assert prices(table) == {json.dumps(key): 0 for key in stored} | {json.dumps(key): 1 for key in wanted}
    assert options_in(errors) == []


@pytest.mark.parametrize("stored, cell, other", [
    *((stored, cell, other) for other in ("9", "9B") for stored, cell in [
        ("417", "417.0"), ("417", "417,00"), ("1418", "1,418"), ("1000", "1.000"),
        ("-1418", "-1,418.00"), ("2.5", "2,5")]),
    (417, "0417", "9B"), (417, "417.0", "9B"), (1500, "1.500", "9B"), (1418, "1,418", "9B"), (-7, "-007", "9B"),
    (1418, "1\u00a0418", "9B"), (4006381, "4.006.381", "9B"), (1418, "1'418", "9B"), (1.5, "1.50", "9B"),
])
def test_another_spelling_of_a_number_is_refused(table: Keyed, stored: Any, cell: str, other: str) -> None:
    assert "nearly matches" in stock(table, stored).upsert(f"sku;v\n{cell};1\n{other};1\n", "sku", status=1).stderr
    assert prices(table) == {json.dumps(stored): 0, f'"{other}"': 1}


@in_both_kinds
@pytest.mark.parametrize("other", ["9", "9B"])
@pytest.mark.parametrize("stored, cell", [("1.10", "1.1"), ("1.1", "1.10"), ("1.5", "1.500"), ("1500", "1.500")])
def test_keys_that_may_be_versions(table: Keyed, is_table: bool, stored: str, cell: str, other: str) -> None:
    text = f"sku,v\n{cell},1\n{other},1\n"
    errors = stock(table, stored, is_table=is_table).upsert(text, "sku", status=1).stderr
    assert f"the key “{cell}” nearly matches the stored key “{stored}”: they spell" in errors
    assert prices(table) == {f'"{stored}"': 0, f'"{other}"': 1}
    paste_command(table, errors, "--near-keys=allow", status=0)
    assert prices(table) == {f'"{stored}"': 0, f'"{cell}"': 1, f'"{other}"': 1}


def test_different_numbers_are_not_near(table: Keyed) -> None:
    assert "nearly" not in stock(table, 1.125).upsert("sku,v\n1125,1\n", "sku", status=0).stderr
    assert prices(table) == {"1.125": 0, "1125": 1}


@pytest.mark.parametrize("is_table, variant", [(True, "0417 "), (False, "0417 "), (False, "04\u200b17")])
def test_padded_variants_of_a_key_of_the_file_are_refused(table: Keyed, is_table: bool, variant: str) -> None:
    text = f'sku,v\n" 0417",1\n0417,2\n"{variant}",3\n417,4\n'
    errors = stock(table, "0417", is_table=is_table).upsert(text, "sku", status=1).stderr
    assert re.findall(r"line \d: the key “(.*)” nearly matches the stored key “0417”", errors) == [" 0417", variant]
    assert prices(table) == {'"0417"': 2, '"417"': 4}


@pytest.mark.parametrize("is_table, stored, cell", [
    (False, 4006381333931, "4.00638E+12"), (False, "4006381333931", "4.00638E+12"), (False, 1250, "1.250"),
    (True, "4006381333931", "4.00638E+12"), (True, "0417", "'0417"),
])
def test_no_question_offers_to_make_keys_exact(table: Keyed, is_table: bool, stored: Any, cell: str) -> None:
    errors = stock(table, stored, is_table=is_table).upsert(f"sku;v\n{cell};1\n", "sku", status=1).stderr
    assert cell in errors and options_in(errors) == [] and prices(table) == {json.dumps(stored): 0}


def test_no_note_advises_numbers_for_keys_of_text(table: Keyed) -> None:
    assert "--numbers" not in stock(table, "+4930123").upsert("sku,v\n+4930123,1\n", "sku", status=0).stderr


@in_both_kinds
def test_an_edited_export(table: Keyed, is_table: bool) -> None:
    keys = ["2000000000015", "0417", "=A", "'0418", "B"]
    exported = stock(table, *keys, is_table=is_table).run("export", table.name, "--format=csv", "--fields=sku,v").stdout
    text = exported.replace(",0", ",1")
    errors = table.upsert(text, "sku", status=1).stderr
    assert "--exported" in errors and len(prices(table)) == len(keys)
    table.upsert(text, "sku", "--exported", status=0)
    assert prices(table) == {json.dumps(key): 1 for key in keys}


@in_both_kinds
@pytest.mark.parametrize("stored", [[], ["1"], ["01"], ["1", "01"]])
def test_a_file_with_both_keys(table: Keyed, is_table: bool, stored: list[str]) -> None:
    done = stock(table, *stored, is_table=is_table).upsert("sku,v\n1,1\n01,2\n", "sku", status=0)
    assert prices(table) == {'"1"': 1, '"01"': 2} and "warning" not in done.stderr


def test_keys_in_later_batches_and_pages(table: Keyed) -> None:
    """Goal: a stored key belongs to its row at the end of a pipe, and one on the last page is still near."""
    many = [f"k{number}" for number in range(10_500)]
    stock(table, "1").upsert(as_json([{"sku": key, "v": 0} for key in [*many, "02"]]), "sku", status=0)
    text = "sku,v\n01,1\n2,1\n" + "".join(f"{key},1\n" for key in many) + "1,1\n"
    done = table.run("import", "-", "--collection", table.name, "--by=sku", "--existing=merge", input=text,
                     cwd=table.folder, status=1)
    assert done.stdout == "1 created, 10,501 merged, 0 unchanged, 1 refused\n" and "stored key “02”" in done.stderr
    assert prices(table) == {f'"{key}"': 1 for key in [*many, "1", "01"]} | {'"02"': 0}


@pytest.mark.parametrize("stored, option", [(417, "--text=sku"), ("417", "--numbers=sku")])
def test_an_option_for_the_type_makes_no_twin(table: Keyed, stored: Any, option: str) -> None:
    errors = stock(table, stored, "0418").upsert("sku,v\n417,1\n418,1\n", "sku", option, status=1).stderr
    assert "line 3: the key “418” nearly matches" in errors and prices(table) == {json.dumps(stored): 1, '"0418"': 0}


def test_json_is_exact(table: Keyed) -> None:
    keys = [417, "0417", "417 "]
    done = stock(table, "417").upsert(as_json([{"sku": key, "v": 1} for key in keys]), "sku", status=0)
    assert prices(table) == {'"417"': 0} | {json.dumps(key): 1 for key in keys} and "warning" not in done.stderr


def test_a_caseless_index(table: Keyed) -> None:
    done = stock(table, "Ab", "Cd", unique="caseless").upsert('sku,v\n"AB ",1\nCD,2\n"cd ",3\n', "sku", status=1)
    assert "line 2: the key “AB ” nearly matches the stored key “Ab”" in done.stderr
    assert prices(table) == {'"Ab"': 0, '"Cd"': 2}


def test_a_key_of_several_fields(table: Keyed) -> None:
    table.index("shop,sku")
    for shop, sku in (("01", "A"), ("02", "07"), ("03", "B"), ("04", 8)):
        table.send("POST", shop=shop, sku=sku, v=0)
    done = table.upsert("shop,sku,v\n1,A,1\n02,7,2\n03,A,3\n04,8,4\n", "sku,shop", status=1)
    assert "line 2: the key “1”, “A” nearly" in done.stderr and "line 3: the key “02”, “7”" in done.stderr
    assert table.rows("shop", "sku", "v") == [
        ("01", "A", 0), ("02", "07", 0), ("03", "B", 0), ("04", 8, 4), ("03", "A", 3)]


def test_two_rows_cannot_take_one_stored_key(table: Keyed) -> None:
    table.index("a,b").send("POST", a=1, b=2, v=0)
    done = table.upsert('"a","b","v"\n"1",2,1\n1,"2",2\n', "a,b", "--exported", status=1)
    assert "line 3: the key 1, 2 is already used in line 2" in done.stderr and table.values() == [1]


@contextmanager
def refusing_lists(node: Any, refused: list[bytes]) -> Iterator[str]:
    """Yields the address of a proxy that answers 403 to each read of all keys."""
    class Handler(BaseHTTPRequestHandler):
        def pass_on(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            while self.headers.get("Transfer-Encoding") and (size := int(self.rfile.readline().strip() or b"-1", 16)):
                body += self.rfile.read(max(size, 0))
            status, headers, answer = 403, [], b""
            if self.path == "/v1/reads" and b'"fields":' in body and b'"in":' not in body:
                refused.append(body)
            else:
                connection = HTTPConnection("127.0.0.1", node.port)
                passed = {name: value for name, value in self.headers.items() if name != "Transfer-Encoding"}
                connection.request(self.command, self.path, body, passed)
                response = connection.getresponse()
                status, headers, answer = response.status, response.getheaders(), response.read()
                connection.close()
            self.send_response(status)
            for name, value in headers:
                if name.lower() not in ("transfer-encoding", "content-length"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(answer)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_POST = pass_on

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as proxy:
        Thread(target=proxy.serve_forever, args=(0.01,)).start()
        try:
            yield f"127.0.0.1:{proxy.server_port}"
        finally:
            proxy.shutdown()


def test_stored_keys_are_read_only_for_a_new_row_and_may_be_refused(table: Keyed) -> None:
    refused: list[bytes] = []
    stock(table, is_table=True).upsert(as_json([{"sku": f"k{n}", "v": 0} for n in range(200)]), "sku", status=0)
    with refusing_lists(table.node, refused) as address:
        table.upsert("sku,v\nk199,1\n", "sku", address=address, status=0)
        assert refused == []
        errors = table.upsert("sku,v\nk199,2\nB,3\n", "sku", address=address, status=1).stderr
        assert "cannot be compared" in errors and "--near-keys=allow" in errors and table.rows("v")[-1] == (1,)
        table.upsert("sku,v\nk199,2\nB,3\n", "sku", "--near-keys=allow", address=address, status=0)
    assert table.rows("v")[-2:] == [(2,), (3,)]


def test_a_limited_token_reads_the_stored_keys(table: Keyed) -> None:
    secret = ("--secret-file", stock(table, "07").node.folder.parent / "secret")
    token = table.run("token", "add", table.name, "--may=write", "--collections", table.name, *secret).stdout.strip()
    assert "nearly matches" in table.upsert("sku,v\n7,1\n", "sku", CORACLE_TOKEN=token, status=1).stderr


@pytest.mark.parametrize("stored, cell, wanted", [("80331", "80333", "80333"), ("yes", "true", "true"),
                                                  (True, "1", True)])
def test_a_rare_field_keeps_its_type(table: Keyed, stored: Any, cell: str, wanted: Any) -> None:
    """Method: only the last of many documents has the field. The file changes it, and then adds a document."""
    stock(table).upsert(as_json([{"sku": f"k{n}"} for n in range(200)] + [{"sku": "A", "new v": stored}]), "sku")
    for key in "AB":
        assert "warning" not in table.upsert(f"sku,new v\n{key},{cell}\n", "sku", status=0).stderr
    assert json.dumps(table.rows("new v")[-2:]) == json.dumps([[wanted]] * 2)


@pytest.mark.parametrize("names", [["a.b", "a", "a/b~", "0", "-c", "Größe", "x[0]", "/" * 100], ["*"], ["n" * 2000],
                                   *([f"c{i}" for i in range(n)] for n in (59, 60, 70))])
def test_any_field_keeps_its_type(table: Keyed, names: list[str]) -> None:
    """Method: the longest key, more documents than the sample has, and as many columns as a read can list, or more."""
    key = [f"k{i}" for i in range(4)]
    rows = [dict.fromkeys(key, n) | dict.fromkeys(names, "1" if n >= 100 else None) for n in range(130)]
    table.index(",".join(key)).upsert(as_json(rows), ",".join(key), status=0)
    lines = [key + names] + [[str(n)] * len(key) + ["2"] * len(names) for n in range(110, 130)]
    table.upsert("".join(",".join(line) + "\n" for line in lines), ",".join(key), "--header=1", status=0)
    assert table.rows(*names)[110:] == [("2",) * len(names)] * 20


def test_a_dry_run_checks_new_ids(table: Keyed) -> None:
    stock(table).send("POST", id="5", sku="E")
    assert "a document with another key has this id" in table.upsert("id,sku\n5,G\n", "sku", "--dry-run").stderr
    assert "1 refused" in table.upsert("id,sku\n5,G\n", "sku", status=1).stdout


@pytest.mark.parametrize("text, by", [
    ("SKU,v\nA,1\n", "sku"), ("SKU,v\nA,1\n", "SKU"), ("S K_U,v\nA,1\n", "sku"), ('{"SKU":"A","v":1}\n', "sku")])
def test_another_spelling_of_the_column(table: Keyed, text: str, by: str) -> None:
    """Goal: the advice is no index on the file's spelling, by which each row would be added again."""
    errors = stock(table, "A").upsert(text, by, status=1).stderr
    assert "index add" not in errors
    table.upsert(text, by, *options_in(errors)[:1], status=0)
    assert prices(table) == {'"A"': 1}


def test_another_spelling_in_the_option(table: Keyed) -> None:
    assert "calls that column “sku”. Spell it so" in stock(table, "A").upsert("sku,v\nA,1\n", "SKU", status=1).stderr


def test_mostly_empty_keys(table: Keyed) -> None:
    errors = stock(table, "A").upsert("sku,v\nA,1\n,2\n,3\n", "sku", status=1).stderr
    assert "Line 3" in errors and "Fill in their keys, or remove those rows" in errors and table.values() == [0]


@pytest.mark.parametrize("text", ["sku,day\nA,46082\n", '{"sku":"A","day":46082.5}\n'])
def test_a_count_of_days_gets_no_unix_option(table: Keyed, text: str) -> None:
    errors = table.declare(id=SERIAL, sku=TEXT, day=DATE).index("sku").upsert(text, "sku", status=1).stderr
    assert "count of days for 2026-03-01. Format the column" in errors and options_in(errors) == []


def nested(levels: int) -> Any:
    return json.loads("[" * levels + "]" * levels)


@pytest.mark.parametrize("existing", ["merge", "replace"])
def test_rows_near_the_limit_of_depth(table: Keyed, existing: str) -> None:
    before = stock(table, "A", "B", "C").documents()
    rows = [{"sku": "A", "v": nested(59)}, {"sku": "B", "v": 1}, {"sku": "C", "v": nested(63)}]
    done = table.upsert(as_json(rows), "sku", existing=existing, status=0)
    assert table.values() == [row["v"] for row in rows]
    paste_undo(table.node, done.stdout + done.stderr, CORACLE_NODE=table.node.address)
    assert table.documents() == before


def test_a_deep_row_whose_document_loses_its_key(table: Keyed) -> None:
    stock(table).send("POST", id="a", sku="A", v=0)
    with relay(table.node, b"&existing=", lambda: table.send("PATCH", "/a", sku="B")) as address:
        table.upsert(as_json([{"sku": "A", "v": nested(63)}]), "sku", address=address, status=0)
    assert prices(table) == {'"B"': 0, '"A"': nested(63)}


@pytest.mark.parametrize("every", [1, 2, 7, 150])
def test_rows_between_refused_ones_are_stored(table: Keyed, every: int) -> None:
    numbers = range(300)
    stock(table, is_table=True).upsert(as_json([{"sku": f"k{n}", "v": 0} for n in numbers]), "sku", status=0)
    done = table.upsert(as_json([{"sku": f"k{n}", "v": 1 if n % every else "x"} for n in numbers]), "sku", status=1)
    refused_n = len(numbers[::every])
    assert done.stdout == f"0 created, {len(numbers) - refused_n} merged, 0 unchanged, {refused_n} refused\n"
    assert prices(table) == {f'"k{n}"': 1 if n % every else 0 for n in numbers}
