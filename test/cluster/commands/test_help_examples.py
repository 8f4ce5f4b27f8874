"""Goal: every example in the help succeeds as it is printed, and does what its remark says.
Method: a user's terminal has real nodes and the sample shop. Each command's examples are read from its --help, and
typed in order. Those for a service or several hosts run on the hosts of machines.py."""

import json
import re
import shlex
import sqlite3
import tarfile
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest
from client import wait_until
from machines import Machines
from process import run
from sample_shop import SHOP, Session, open_session


def examples_of(folder: Path, command: str) -> list[str]:
    block = run(folder, command, "--help", status=0).stdout.partition("\nExamples:\n")[2].partition("\n\n")[0]
    return [example.strip() for example in re.split(r"^  # .*\n", block, flags=re.M)[1:]]


@dataclass
class Result:
    """What an example must do."""

    shows: str  # a regular expression for its output, followed by the output of `then`
    then: str = ""  # a command that looks at its effect
    before: str = ""  # a command for what the remark takes for granted
    is_endless: bool = False
    status: int = 0


# ---- What the examples begin with


def nothing(session: Session) -> None:
    """The command needs no node."""


def shop(session: Session) -> None:
    session.start_node("db1")
    session.load_shop()


def shop_with_customers_ordering(session: Session) -> None:
    shop(session)
    order = """coracle add orders '{"customerId": 2, "productId": 2, "quantity": 77}'"""
    session.type(f"for _ in {{1..600}}; do {order}; sleep 0.1; done </dev/null >/dev/null 2>&1 &")


def files(session: Session) -> None:
    (session.folder / "customers.csv").write_text("name,email,city\nIvy,ivy@example.org,Hull\n")
    (session.folder / "prices.csv").write_text("sku,price\nOAR-1,13.75\n")
    (session.folder / "reviews.json").write_text('[{"productId": 1, "stars": 5}]')
    with closing(sqlite3.connect(session.folder / "app.db")) as database:
        database.executescript("CREATE TABLE boats (id INTEGER PRIMARY KEY, name TEXT NOT NULL);"
                               "INSERT INTO boats VALUES (1, 'Otter')")


def shop_and_files(session: Session) -> None:
    shop(session)
    files(session)


def empty_node_and_backup(session: Session) -> None:
    session.start_node("db1")
    (session.folder / "shop.ndjson").write_bytes(SHOP.read_bytes())


def shop_with_mistakes(session: Session) -> None:
    """Change 129 deletes orders. The time zone is chosen so that the oar's price changes just after 14:30."""
    shop(session)
    revision = json.loads(session.type("coracle put filler 0 {} --json"))["revision"]
    filler = f"http://127.0.0.1:8001/v1/collections/filler/[1-{128 - revision}]"
    session.type(f"curl -fsS -X PUT -H 'Content-Type: application/json' -d {{}} '{filler}'")
    assert "coracle undo 129 " in session.type("coracle delete orders --where status:eq=open --yes")

    half_past_two = int(time.time()) + 2
    hours, seconds = divmod((half_past_two - (14 * 60 + 30) * 60) % 86400, 3600)
    session.type(f"export TZ=LOCAL+{hours}:{seconds // 60:02}:{seconds % 60:02}")
    time.sleep(max(0, half_past_two + 1.2 - time.time()))
    session.type("""coracle patch products 1 '{"price": 1}'""")


def node_of_an_older_release(session: Session) -> None:
    with tarfile.open(Path(__file__).parents[1] / "upgrade/old_data/tables.tar.xz") as archive:
        archive.extractall(session.folder / "data")
    session.start_node("db1", "--data-dir data")


def cluster(voters: int, learners: int = 0) -> Callable[[Session], None]:
    return lambda session: session.start_cluster(voters, learners)


def count(collection: str) -> str:
    return f"echo count=$(coracle count {collection})"


def stop(*nodes: str) -> str:
    """No node will take their place, so `coracle remove` need not wait for one."""
    pids = " ".join(f"$pid_of_{node}" for node in nodes)
    return f"export CORACLE_WAIT_MS=0; kill {pids}; wait {pids}"


# ---- What they must do

TRACES = "grep -rl ada@example.org .local/share/coracle"
MEMBERS = "echo members=$(coracle members | grep -c ^db)"
PRICE = "coracle list products sku:eq=OAR-1 --fields price --json"
ADD_COLOUR = """sed -i 's/"sku": {"type"/"colour": {"type": "string", "default": "red"}, &/'"""

STORIES: dict[str, tuple[Callable[[Session], None], list[Result]]] = {
    "serve": (nothing, [
        Result(r"ready: open http://127.0.0.1:8001", is_endless=True),
        Result(r"ready: open http://127.0.0.1:8002", then="test -d data/log", is_endless=True),
        Result(r"http://127.0.0.1:\d+", is_endless=True),
    ]),
    "demo": (nothing, [
        Result("keeps running until Ctrl-C", before="export TMPDIR=$PWD", is_endless=True),
        Result("5 voters"),
    ]),
    "get": (shop, [Result("ada@example.org"), Result(r'{"revision":\d+,"document":{"id":1,"sku":"OAR-1"')]),
    "add": (shop, [
        Result('"quantity": ?2,"status":"open"', then="coracle get orders 25 --json"),
        Result("Order more oars", then="coracle list notes"),
        Result("count=1", then=count("sessions")),
    ]),
    "put": (shop, [
        Result("EUR", then="coracle get settings shop"),
        Result("percent", then="coracle get coupons SPRING"),
    ]),
    "patch": (shop, [
        Result('"price": ?14}', then=PRICE),
        Result('"stock":39', then="coracle get products 1 --json"),
        Result(r"Patched \d+ documents.*coracle undo \d+.*count=0", then=count("orders status:eq=paid")),
    ]),
    "delete": (shop, [
        Result("count=0", then=count("orders id:eq=1")),
        Result("orders.*count=2", then=count("customers city:eq=Leeds")),
        Result(r"Deleted \d+ documents.*count=0", then=count("orders status:eq=shipped")),
    ]),
    "list": (shop, [
        Result(r"Anchor[^\n]*\n[^\n]*Life jacket[^\n]*\n[^\n]*Compass[^\n]*\n$"),
        Result("customer.name.*Elsa"),
        Result(r"product.name +count +sum.revenue\s+Coracle +2 +840"),
    ]),
    "count": (shop, [Result("^24\n$"), Result("^3\n$"), Result("^4\n$")]),
    "watch": (shop_with_customers_ordering, [
        Result("orders.*77", is_endless=True),
        Result("orders.*77", is_endless=True),
        Result('"collection":"products".*OAR-1', is_endless=True),
    ]),
    "lock": (shop, [
        Result("^24\n$"),
        Result("OAR-1", then="cat nightly.ndjson"),
        Result(r"^\d+\n$"),
    ]),
    "index": (shop, [
        Result("Added the index"),
        Result("Added the index .unique"),
        Result("Paddle", then="coracle list products --match paddles"),
        Result("status,orderedAt"),
    ]),
    "schema": (shop, [
        Result('"sku"', then="cat products.json"),
        Result('"colour":"red"', before=f"{ADD_COLOUR} products.json", then="coracle get products 1 --json"),
        Result('"id":1,', then="""coracle add suppliers '{"name": "Ash"}' && coracle list suppliers --json"""),
        Result('"email"'),
    ]),
    "reference": (shop, [
        Result("orders +customerId +customers +cascade"),
        Result("reviews +productId +products +cascade", then="coracle reference"),
        Result("has no references", then="coracle reference reviews"),
    ]),
    "declarations": (shop, [
        Result('"customerId"', then="cat shop.json"),
        Result("/properties/colour", before=f"{ADD_COLOUR} shop.json", status=4),
        Result('"colour":"red"', then="coracle get products 1 --json"),
    ]),
    "import": (shop_and_files, [
        Result("count=1", then=count("customers name:eq=Ivy")),
        Result('"price":13.75}', then=PRICE),
        Result("count=1", then=count("reviews stars:eq=5")),
        Result("count=1", then=count("boats name:eq=Otter")),
    ]),
    "export": (shop, [
        Result('{"id":1,"name":"Ada"'),
        Result('customerId.*,"open",', then="cat open.csv"),
        Result("SQLite format 3", then="head -c 15 shop.db"),
        Result("CREATE TABLE.*ada@example.org", then="cat shop.sql"),
    ]),
    "sql": (shop, [Result(r"2026-05 +\d+"), Result("Ben"), Result('"OAR-1",40', then="cat stock.csv")]),
    "csv": (files, [Result('"name":"Ivy"'), Result('{"id":"OAR-1",.*"euros":13.75}')]),
    "drop": (shop, [
        Result("count=0", then=count("orders")),
        Result("No references", then="coracle reference"),
    ]),
    "status": (cluster(3), [
        Result("db1 leads"),
        Result("db1 leads", is_endless=True),
        Result("^All is well"),
    ]),
    "top": (shop_with_customers_ordering, [Result("orders[^\n]*POST", is_endless=True), Result("orders[^\n]*POST")]),
    "doctor": (nothing, [Result("127.0.0.1:8001"), Result("127.0.0.1:8002")]),
    "members": (cluster(3), [Result("db1.*db2.*db3"), Result('^{.*"db3"')]),
    "remove": (cluster(5, 1), [
        Result("members=5", before=stop("db6"), then=MEMBERS),
        Result("size 3.*members=3", before=stop("db4", "db5"), then=f"coracle status; {MEMBERS}"),
    ]),
    "resize": (cluster(3, 2), [Result("5 voters"), Result("3 voters")]),
    "lead": (cluster(3), [Result("db2 leads", then="coracle status"), Result("db[13] leads", then="coracle status")]),
    "upgrade": (node_of_an_older_release, [Result("--finish"), Result("finished")]),
    "token": (shop, [
        Result("cor_", then="cat admin.token"),
        Result("count=24", then=f"(export CORACLE_TOKEN=$(cat shop.token); {count('orders')})"),
        Result("401", then="curl -s http://127.0.0.1:8001/v1/collections/orders"),
        Result("shop +write"),
    ]),
    "secret": (nothing, [Result("[0-9a-f]{64}", then="cat secret"), Result("[0-9a-f]{64}")]),
    "backup": (shop, [
        Result("OAR-1", then="cat shop.ndjson"),
        Result("OAR-1", then="gunzip <shop.ndjson.gz"),
        Result("OAR-1", before="mkdir backups", then="cat backups/coracle-*.ndjson"),
    ]),
    "restore": (empty_node_and_backup, [
        Result("checksum is right"),
        Result("count=24", then=count("orders")),
        Result("count=24", before="coracle delete orders 1", then=count("orders")),
    ]),
    "history": (shop, [
        Result("customers"),
        Result("deleted", before="coracle delete orders 1"),
        Result("price", before="""coracle patch products 1 '{"price": 14}'"""),
    ]),
    "undo": (shop_with_mistakes, [
        Result("orders.*count=0", then=count("orders status:eq=open")),
        Result("count=24", then=count("orders")),
        Result('"price":12.50}', then=PRICE),
    ]),
    "forget": (shop, [
        Result("files=0", before=f"coracle delete customers 1 --yes && {TRACES}",
               then=f"echo files=$({TRACES} | wc -l)"),
        Result("db1"),
    ]),
}
ON_HOSTS = {"setup": 3, "serve": 1, "doctor": 1, "inspect": 2, "recover": 2}  # the last so many examples


def test_no_example_is_left_out(tmp_path: Path) -> None:
    for command in re.findall(r"^(\w+)\t", run(tmp_path, "--help=words").stdout, re.M):
        results = STORIES[command][1] if command in STORIES else []
        assert len(examples_of(tmp_path, command)) == len(results) + ON_HOSTS.get(command, 0), command


MARKS = {"demo": [pytest.mark.long, pytest.mark.elections]}


@pytest.mark.parametrize("command", [pytest.param(command, marks=MARKS.get(command, [])) for command in STORIES])
def test_examples(tmp_path: Path, command: str) -> None:
    prepare, results = STORIES[command]
    with open_session(tmp_path / "home") as session:
        prepare(session)
        for example, result in zip(examples_of(tmp_path, command), results):
            session.type(result.before or ":")
            if result.is_endless:
                output = session.type_and_interrupt(example, f"(?s){result.shows}")
            else:
                output = session.type(f"(set -e -o pipefail\n{example}\n)", result.status)
            output += session.type(result.then or ":")
            assert re.search(result.shows, output, re.S), f"{example}\n{output}"


# ---- On hosts


@pytest.mark.long
@pytest.mark.elections
def test_examples_for_the_service(tmp_path: Path) -> None:
    with Machines(tmp_path, 4) as machines:
        for name in ("db1", "db2", "db3", "db4"):
            machines[name].type("apt install ./coracle_*.deb")
        db1 = machines["db1"]

        begin, add_hosts, add_standby = examples_of(tmp_path, "setup")
        assert "cor_" in db1.type(begin)
        db1.type(add_hosts)
        wait_until("three nodes vote", lambda: "3 voters" in db1.type("coracle members"))
        db1.type(add_standby)
        assert re.search("db4.*standby", db1.type("coracle members"))
        db1.type("coracle restore - --tables customers,products,orders", stdin=SHOP.read_text())

        assert "db1" in db1.type(examples_of(tmp_path, "doctor")[-1])

        report, entries = examples_of(tmp_path, "inspect")
        assert "last entry" in db1.type(report)
        assert re.search(r"^ *10 ", db1.type(entries), re.M)

        drill, recovery = examples_of(tmp_path, "recover")
        db1.type(drill)
        assert "last entry" in db1.type("coracle inspect /var/lib/coracle/drill")
        for name in ("db2", "db3", "db4"):
            machines[name].type("systemctl stop coracle")
        stop_node, recover, start_node = recovery.splitlines()
        db1.type(stop_node)
        db1.type(f"script -qec {shlex.quote(recover)} /dev/null", stdin="yes\n")  # It asks only at a terminal.
        db1.type(start_node)
        db1.type("coracle delete orders 1")
        assert db1.type("coracle count orders") == "23\n"


@pytest.mark.long
def test_the_example_for_nodes_on_three_hosts(tmp_path: Path) -> None:
    example = examples_of(tmp_path, "serve")[-1]
    secret = run(tmp_path, "secret", "generate", status=0).stdout
    with Machines(tmp_path, 3) as machines:
        for name in ("db1", "db2", "db3"):
            machines[name].type("umask 077; cat >secret", stdin=secret)
            command = re.sub(r"(--election|--advertise) db1", rf"\1 {name}", example)
            machines[name].type(f"{command} </dev/null >log 2>&1 &")
        status = "coracle status --secret-file secret"
        wait_until("three nodes vote", lambda: "3 voters; 1 may fail" in machines["db1"].run(status).stdout)
