"""Goal: a user of another database who guesses a command or an option gets advice that works when it is obeyed.
Method: each guess must fail, and name the way. That way is then typed beside a real node with the sample shop."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from process import run
from sample_shop import Session, open_session

NODE = "--node 127.0.0.1:8001"
CONSOLE = "curl -s -H 'Accept: text/html' http://127.0.0.1:8001/"

# The guesses, a part of their advice, the command that obeys it, and a regular expression for that command's output.
# Each row leaves the shop as the others need it.
GUESSES = [
    (["select", "'SELECT * FROM orders'"], "'coracle sql' answers", "coracle sql 'SELECT * FROM products'", "Oar"),
    (["psql", "sqlite3 shop.db"], "'coracle export --file copy.db'",
     "coracle export --file copy.db && head -c 15 copy.db", "SQLite format 3"),
    (["shell", "console", "ui"], "http://127.0.0.1:8001/", CONSOLE, "<title>"),
    (["tables", "show tables", "show collections", r"'\dt'", ".tables", "dbsize"], "'coracle list' lists",
     "coracle list", "customers.*orders.*products"),
    (["databases", "use shop"], "'coracle list' lists", "coracle list", "customers"),
    (["describe orders", r"'\d' orders", ".schema", "help describe"], "'coracle schema COLLECTION'",
     "coracle schema orders", "customerId"),
    (["describe notes"], "--propose",
     """coracle put notes 1 '{"text": "a"}' && coracle schema notes --propose""", '"text"'),
    (["-v", "-V", "-version"], "'coracle version'", "coracle version", r"^coracle \d"),
    (["explain"], "'coracle list COLLECTION --explain'", "coracle list orders customerId:eq=1 --explain", "index"),
    (["undo NUMBER"], "run: coracle undo\n", "coracle undo 2>&1 | cat", "NUMBER +TIME"),
    (["undo --change 7", "undo --revisions 7"], "'coracle undo 42'",
     "$(coracle put slips 1 {} >/dev/null; coracle drop slips --yes 2>&1 | grep -o 'coracle undo [0-9]*') --yes; "
     "coracle count slips", "1\n$"),
    (["aggregate"], "'coracle list COLLECTION --group FIELD'", "coracle list orders --group status", "shipped"),
    (["ttl", "expire"], "--expires-in", "coracle put notes 2 {} --expires-in 1h", "created"),
    (["snapshot save", ".dump", "bgsave"], "'coracle backup'", "coracle backup | cat", "OAR-1"),
    (["endpoint health", "ping"], "'coracle status'", "coracle status", "db1 leads"),
    (["user list", "acl"], "'coracle token'", "coracle token", "anyone"),
    (["localhost", "127.0.0.1:8001", "-h localhost", "--node 127.0.0.1:8001 list", "-p 8001"], f"'coracle list {NODE}'",
     f"coracle list {NODE}", "orders"),
    (["list orders --port 8001", "list --host localhost", "list -p 8001", "list --endpoints=127.0.0.1:8001"], NODE,
     f"coracle list {NODE}", "orders"),
    (["list --token x", "list --user ada", "backup --token x"], "CORACLE_TOKEN",
     "CORACLE_TOKEN=$(coracle token add reader --may read --collections orders) coracle count orders", "24\n$"),
    (["list orders --filter x", "delete orders --query x"], "--where status:eq=open",
     "coracle count orders --where status:eq=open", "^5\n"),
    (["list products --order-by price"], "--sort -price", "coracle list products --sort -price --limit 1", "Coracle"),
    (["list products --select name"], "--fields id,name", "coracle list products --fields id,name --json", '"Oar"}'),
    (["list orders --group-by status"], "--group FIELD", "coracle list orders --group status", "shipped"),
    (["list orders --offset 5", "list orders --skip 5"], "--limit 25 --json | tail -n +6",
     "coracle list orders --limit 25 --json | tail -n +6", '^{"id":6,'),
    (["count products 'price>=100'", "count products 'price:>=100'", "list products price=gte.100",
      "delete products --where 'price[gte]=100'"], "write price:gte=100\n",
     "coracle list products price:gte=100", "Coracle"),
    (["count orders 'status!=open'"], "write status:ne=open\n", "coracle count orders status:ne=open", "^19\n"),
    (["count orders status:not_in=open"], "as in price:lt=5", "coracle count products price:lt=5", r"^\d+\n"),
    (["list orders --count"], "'coracle count'", "coracle count orders", "^24\n"),
    (["get pages a/ --prefix"], "'coracle list COLLECTION id:prefix=TEXT'",
     "for id in a1 b1; do coracle put pages $id {} >/dev/null; done; coracle list pages id:prefix=a --json",
     '^{"id":"a1"}\n$'),
    (["put notes 3 {} --ttl 60"], "--expires-in 30m", "coracle put notes 3 {} --expires-in 30m", "created"),
    (["lock job --ttl 60 -- true"], "--seconds", "coracle lock job --seconds 60 -- echo held", "held"),
    (["drop scraps -y", "drop scraps --force"], "--yes",
     "coracle put scraps 1 {} && coracle drop scraps --yes", "undo"),
    (["backup old --force"], "--overwrite", "touch old && coracle backup old --overwrite && cat old", "OAR-1"),
    (["backup --out shop.ndjson", "backup --file shop.ndjson"], "'coracle backup shop.ndjson'",
     "coracle backup shop.ndjson && cat shop.ndjson", "OAR-1"),
    (["list products --csv"], "'coracle export COLLECTION --format csv'",
     "coracle export products --format csv", '"sku",'),
    (["export products --out p.csv"], "--file FILE", "coracle export products --file p.csv && cat p.csv", '"sku",'),
    (["import - --table boats", "import - --into boats"], "--collection NAME",
     """echo '{"id": "otter"}' | coracle import - --collection boats --yes && coracle list boats""", "otter"),
    (["import data.txt --type csv"], "by itself",
     r"printf 'id,n\nx,7\n' >data.txt && coracle import data.txt --yes && coracle get data x --json", '"n":7'),
    (["status --format json"], "--output", "coracle status --output json", "^{"),
    (["inspect data --output json"], "--json", "coracle inspect .local/share/coracle/db1 --json", "^{"),
    (["token add t --may read --tables orders"], "--collections",
     "coracle token add t --may read --collections orders", "t may read in orders"),
]


@pytest.fixture(scope="module")
def session(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Session]:
    with open_session(tmp_path_factory.mktemp("guesses") / "home") as session:
        session.start_node("db1")
        session.load_shop()
        yield session


@pytest.mark.parametrize("guesses, advice, obeyed, shows", GUESSES, ids=[row[0][0] for row in GUESSES])
def test_a_guess(session: Session, guesses: list[str], advice: str, obeyed: str, shows: str) -> None:
    for guess in guesses:
        assert advice in session.type(f"coracle {guess}", status=2), guess
    assert re.search(shows, session.type(obeyed), re.S)


def test_a_filter_in_the_place_of_an_id(session: Session) -> None:
    """A script gets the hint too."""
    for guess, hint in ("delete orders {}", "--where"), ("patch orders {} {{}}", "--where"), ("get orders {}", "list"):
        for word in "quantity:gt=3", "'quantity>3'":
            assert hint in session.type(f"coracle {guess.format(word)} 2>&1 | cat")
    assert "hint" not in session.type("coracle delete orders 999", status=3)


def test_a_collection_becomes_a_table_and_gets_a_field(session: Session) -> None:
    session.type("""coracle put kites 1 '{"name": "a"}' && coracle put sails 1 '{"name": "a"}'""")
    session.type("""echo '{"properties": {"name": {"maxLength": 7}}}' | coracle schema sails --set -""")
    for name, choice in ("kites", 0), ("sails", 1):
        commands = re.findall(r"^  (coracle .*)", session.type(f"coracle schema {name} --table", status=2), re.M)
        assert f"Set the table {name}" in session.type(commands[choice])
    assert "maxLength" in session.type("coracle schema sails")

    patch = """coracle patch kites --where name:eq=a '{"same": true}'"""
    assert "add the field to the schema" in session.type(patch + " --yes", status=4)
    advice = session.type(patch, status=4)
    assert 'Did you mean "name"?' in advice
    save, declare = re.findall(r"'(coracle [^']*)'", advice)
    session.type(f"""{save} | sed 's/"properties": *{{/&"same": {{"default": false}},/' >FILE && {declare}""")
    session.type(patch)
    assert '"same":true' in session.type("coracle get kites 1 --json")


def test_guesses_for_a_second_node(session: Session) -> None:
    """The advice for --join is to give no option, and that for --port says that the node will join."""
    assert "without an option" in session.type("coracle serve --join 127.0.0.1:8001", status=2)
    assert "--data-dir PATH" in session.type("coracle serve --dir here", status=2)
    advice = session.type("coracle serve --port 8002", status=2)
    assert "--http 127.0.0.1:8002" in advice and "form one cluster" in advice

    session.start_node("db2", "--http 127.0.0.1:8002 --data-dir here", logs="step 8")
    assert session.type("test -d here/log && coracle count orders --node 127.0.0.1:8002") == "24\n"


def test_advice_names_only_commands_and_options_that_exist(tmp_path: Path) -> None:
    """This covers the rows of both tables that no case above obeys."""
    tools = Path(__file__).parents[3] / "src/tools"
    sources = (tools / "cmd/guess.c").read_text() + (tools / "terminal/option_names.c").read_text()
    advice = re.sub(r'"\s+"|/\*.*?\*/', "", sources, flags=re.S)  # joins the lines of each text, and drops comments
    commands = [*re.findall(r"^(\w+)\t", run(tmp_path, "--help=words").stdout, re.M), "version", "help"]
    options = {command: run(tmp_path, command, "--help=words").stdout for command in commands}

    for command, rest in re.findall(r"'coracle (\w+)([^']*)'", advice):
        assert all(f"{option}\t" in options[command] for option in re.findall(r"--[\w-]+", rest)), command + rest
        assert command in commands
    for option in re.findall(r"--[a-z][\w-]+", advice):
        assert f"{option}\t" in "".join(options.values()), option


def test_the_aliases(session: Session) -> None:
    assert session.type("coracle members --json").startswith("{")
    assert session.type("coracle get products 1 --json") == session.type("coracle get products 1 --output json")

    script = session.type("coracle export --format postgresql --collections products | cat")
    assert "OAR-1" in script and "ada@example.org" not in script

    session.type("coracle put memos 1 {} && coracle put drafts 1 {} && coracle backup memos.ndjson")
    session.type("coracle drop memos --yes && coracle drop drafts --yes")
    session.type("coracle restore memos.ndjson --collections memos --yes")
    assert session.type("coracle count memos && coracle count drafts --json 2>/dev/null") == "1\n0\n"
