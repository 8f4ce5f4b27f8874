"""`coracle import`: files as people have them, what was not taken, and nodes that die meanwhile."""

import csv
import json
import os
import pty
import re
import resource
import select
import shlex
import signal
import subprocess
import zipfile

import process
import pytest
from client import DEADLINE_S, wait_until
from documents import documents
from process import BINARY, ORDINARY_DEADLINES, clean_environment

TABLE = "SKU;Name;Preis;PLZ\r\nA1;Säge;1.234,50;01067\r\nA2;Ruder;9,00;80331\r\n"
DOCUMENTS = [
    {"id": "A1", "Name": "Säge", "Preis": 1234.5, "PLZ": "01067"},
    {"id": "A2", "Name": "Ruder", "Preis": 9, "PLZ": "80331"},
]


def run(node, *arguments, **settings):
    return process.run("/nowhere", "import", "--node", node.address, *arguments, text=False, **settings)


def counts(created=0, replaced=0, unchanged=0, refused=0, word="replaced"):
    return f"{created:,} created, {replaced:,} {word}, {unchanged:,} unchanged, {refused:,} refused\n".encode()


def told_command(done):
    """The command at the end of what an import says, as it stands."""
    line = re.findall(r"^  (coracle import .*)$", done.stderr.decode(), re.MULTILINE)[-1]
    return [BINARY, *shlex.split(line)[1:]]


def test_a_table_and_its_correction(shared_trio, tmp_path):
    """Goal: a table goes in, twice without harm; rows that are not taken come back as a table that reads the same when
    it is corrected, with their reasons, and the command that is told imports it."""
    leader, followers = shared_trio.wait_formed()
    goods = tmp_path / "goods.csv"
    goods.write_bytes(TABLE.encode("utf-8-sig"))
    for expected in (counts(created=2), counts(unchanged=2)):
        done = run(followers[0], goods, "--id", "SKU")
        assert (done.returncode, done.stdout) == (0, expected), done
    refused = run(leader, goods)
    assert refused.returncode == 1 and b"--id" in refused.stderr and b"--new-ids" in refused.stderr
    assert leader.get("/v1/collections/goods").json() == DOCUMENTS

    goods.write_bytes(TABLE.replace("9,00", "1.000").encode("utf-8-sig") + b"A2;Zweites;1,00;01067\r\n")
    done = run(leader, goods, "--id", "SKU")
    assert (done.returncode, done.stdout) == (1, counts(unchanged=1, refused=2)), done
    left = tmp_path / "goods.refused.csv"
    rows = list(csv.reader(left.read_text("utf-8-sig").splitlines(), delimiter=";"))
    assert rows[0] == ["refused because", "SKU", "Name", "Preis", "PLZ"]
    assert [row[1:] for row in rows[1:]] == [["A2", "Ruder", "1.000", "80331"], ["A2", "Zweites", "1,00", "01067"]]
    assert rows[1][0].startswith("a different document") and "used in line 3" in rows[2][0]
    # Its one price has two readings now, and its postal code could be a number.
    left.write_text("".join(left.read_text().splitlines(keepends=True)[:2]))
    command = [*told_command(done), "--existing=replace"]
    done = subprocess.run(command, cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    assert done.stdout == counts(replaced=1)
    assert leader.get("/v1/collections/goods/A2").json() == {**DOCUMENTS[1], "Preis": 1000}
    done = run(leader, goods, "--id", "SKU")
    assert done.returncode == 1 and (tmp_path / "goods.refused-2.csv").exists()


def test_json_in_all_its_forms(shared_trio, tmp_path):
    """Goal: an array, one document, what jq prints, and lines are the same documents, also in UTF-16 and between the
    reasons that the console writes; a number keeps its digits."""
    leader, _ = shared_trio.wait_formed()
    first, second = b'{"id":1,"n":1.10}', b'{"id":"\xc3\xa4,\\"b","n":12345678901234567890.10}'
    forms = {
        "array.json": b"\xef\xbb\xbf[" + first + b",\n" + second + b"]",
        "misnamed.jsonl": b"[\n" + first + b",\n" + second + b"]",
        "jq.json": first.replace(b",", b",\n") + b"\n" + second,
        "lines.ndjson": first + b"\r\n\r\n" + second,
        "refused.ndjson": b"// 1 exists\n" + first + b"\n  // {\n" + second,
        "refused_json": b"// 1 exists\n" + first.replace(b",", b",\n") + b"\n// {\n" + second,
    }
    forms["wide.json"] = forms["array.json"].decode("utf-8-sig").encode("utf-16")
    forms["wide_lines"] = b"\xfe\xff" + forms["refused.ndjson"].decode().encode("utf-16-be")
    for name, text in forms.items():
        (tmp_path / name).write_bytes(text)
        done = run(leader, tmp_path / name)
        assert (done.returncode, done.stdout) == (0, counts(created=2)), done
        stored = {i: b for (c, i), (b, _) in documents(leader).items() if c == name.partition(".")[0]}
        assert {b.replace(b", ", b",") for b in stored.values()} == {first, second}
    done = run(leader, "-", "--collection", "array", "--existing=replace", cwd=tmp_path,
               input=first + b"\n" + second + b"\n[5]")  # fmt: skip
    assert (done.returncode, done.stdout) == (1, counts(unchanged=2, refused=1)), done
    assert (tmp_path / "array.refused.ndjson").read_bytes() == b"[5]\n"
    done = run(leader, "-", "--collection=array", "--existing=merge", input=b'{"id":1,"m":2}')
    assert (done.returncode, done.stdout) == (0, counts(replaced=1, word="merged"))
    assert leader.get("/v1/collections/array/1").body == b'{"id":1,"n":1.10,"m":2}'


def test_documents_within_an_object(shared_trio, tmp_path):
    """Goal: a file that wraps its documents is not stored as one; the message offers an option that imports them."""
    leader, _ = shared_trio.wait_formed()
    expected = [{"id": "a", "n": 1}, {"id": "b"}]
    keyed = {"a": {"n": 1}, "b": {}}
    cases = {
        "geo": ({"type": "FeatureCollection", "features": expected}, "features"),
        "server": ({"posts": expected, "notes": [{"id": 1}], "profile": {"name": "x"}}, "posts"),
        "search": ({"took": 1, "hits": {"total": 2, "hits": expected}}, "hits/hits"),
        "firebase": ({"users": keyed}, "users"),
        "keyed": (keyed, "."),
    }
    for i, (name, (content, path)) in enumerate(cases.items()):
        file = tmp_path / f"{name}.json"
        file.write_text(json.dumps(content, indent=i % 2 or None))
        done = run(leader, file)
        assert done.returncode == 1 and f"--documents={path}  2 documents" in done.stderr.decode(), done
        assert run(leader, file, f"--documents={path}").stdout == counts(created=2)
        assert leader.get(f"/v1/collections/{name}").json() == expected
    done = run(leader, tmp_path / "geo.json", "--documents=type")
    assert done.returncode == 1 and b"--documents=features" in done.stderr
    done = run(leader, tmp_path / "geo.json", "--new-ids")
    assert done.stdout == counts(created=1) and b"stored as one document" in done.stderr
    mongo = b'{"_id":{"$oid":"a"},"n":1}\n{"_id":{"$oid":"b"}}\n'
    assert run(leader, "-", "--collection=mongo", "--id=_id", input=mongo).stdout == counts(created=2)
    assert leader.get("/v1/collections/mongo").json() == expected


def test_offered_documents_get_their_own_collections(shared_trio, tmp_path):
    leader, file = shared_trio.wait_leader(), tmp_path / "db.json"
    one, two = [{"id": "1"}], [{"id": "1", "n": None}, {"id": "2"}]
    php = [{"type": "header", "version": "5.2.1", "comment": "Export to JSON plugin for PHPMyAdmin"}]
    for name, rows in ("geo", one), ("old", two):
        php += [{"type": "database", "name": name}, {"type": "table", "name": "towns", "database": name, "data": rows}]
    for content, names in ({"blog": one, "my tags": two}, ["blog", "my_tags"]), (php, ["towns", "old_towns"]):
        file.write_text(json.dumps(content))
        for offer in re.findall(r"^  (--.*)  \d", run(leader, file, status=1).stderr.decode(), re.M):
            run(leader, file, *shlex.split(offer), status=0)
        assert [leader.get(f"/v1/collections/{name}").json() for name in names] == [one, two]


def test_keys_are_not_lost_in_silence(shared_trio, tmp_path):
    leader, file = shared_trio.wait_leader(), tmp_path / "uids.json"
    file.write_text('{"1": {"id": 1}, "uidA": {"id": 17}, "uidB": {}}')
    told = run(leader, file, "--documents=.", status=0).stderr.decode()
    assert 'keys such as "uidA"' in told
    assert b"warning" not in run(leader, file, "--documents=.", *re.findall(r"--\w+=\w+", told), status=0).stderr
    assert {one["_key"]: one["id"] for one in leader.get("/v1/collections/uids").json()} == {
        "1": 1, "uidA": 17, "uidB": "uidB"}
    file.write_text('{"uidC": {"n": 1}}')
    assert b'"uidC" are not stored in n' in run(leader, file, "--documents=.", "--keys=n", status=0).stderr


def test_an_empty_export(shared_trio, tmp_path):
    leader = shared_trio.wait_leader()
    for name, fields, options in [("a.ndjson", [], []), ("b.csv", [], ["--exported"]),
                                  ("c.csv", ["--fields=id,n"], ["--exported"])]:
        process.run(tmp_path, "export", "nothing", "--file", tmp_path / name, *fields, "--node", leader.address,
                    "--allow-empty", status=0)
        assert run(leader, tmp_path / name, *options, "--allow-empty", status=0).stdout == counts()
    assert b"--allow-empty" in run(leader, tmp_path / "a.ndjson", status=1).stderr
    assert b"--allow-empty" in run(leader, "-", "--collection=nothing", input=b"", status=1).stderr
    assert run(leader, "-", "--collection=nothing", "--allow-empty", input=b"", status=0).stdout == counts()


def test_settings_with_words_and_carriage_returns(shared_trio):
    for value, status in ("true\r", 0), ("1\r", 0), ("False", 1), ("\r", 1), ("maybe", 2):
        run(shared_trio.wait_leader(), "-", input=b"{}", status=status,
            CORACLE_COLLECTION="crlf\r", CORACLE_NEW_IDS=value)


def test_what_is_refused_as_a_whole(shared_trio, tmp_path):
    """Goal: a file that is no table and no JSON, or is read in a wrong way, leaves nothing in the cluster, and the
    message names the remedy."""
    leader, _ = shared_trio.wait_formed()
    with zipfile.ZipFile(tmp_path / "sheet.xlsx", "w") as sheet:
        sheet.writestr("sheet", "1")
    cases = {
        "sheet.xlsx": (None, [], "save it as CSV"),
        "packed.csv": (b"\x1f\x8b\x08", [], "gunzip"),
        "folder": (None, [], "is a directory"),
        "missing.csv": (None, [], "No such file"),
        "empty.json": (b" \n", [], "is empty"),
        "backup": (b'{"coracle_backup":1,"documents":0}\n{"end":true}\n', [], "coracle restore"),
        "comma.json": (b'[{"id":1},\n{"id":2},\n{"id":3},\n{"id":4},\n{"id":5 "n":1}]', [], "line 5, character 9"),
        "thousand.csv": (b"id;n\na;1.234\n", [], "--decimal=comma"),
        "column.csv": (b"SKU,n\na,1\n", ["--id=Sku"], "\u201cSKU\u201d"),
        "kinds.csv": (b"kind,n\na,1\na,2\na,3\n", ["--id=kind"], "used in line 2"),
        "two words.csv": (b"id\na\n", [], "--collection=NAME"),
        "lines.ndjson": (b'{"id":1}', ["--header=2"], "only to CSV"),
        "escape\x1b[2J.csv": (b"id;\x1b]0,x\x07\na;1.234\n", ["--collection=escape"], "--decimal=comma"),
    }
    (tmp_path / "folder").mkdir()
    before = leader.get("/v1/collections").json()
    for name, (text, options, expected) in cases.items():
        if text is not None:
            (tmp_path / name).write_bytes(text)
        done = run(leader, tmp_path / name, *options)
        assert (done.returncode, done.stdout) == (1, b"") and expected in done.stderr.decode(), (name, done)
        assert b"\x1b" not in done.stderr
    assert leader.get("/v1/collections").json() == before
    assert not list(tmp_path.glob("*refused*"))


def test_no_room_for_the_refused(shared_trio, tmp_path):
    """Goal: if the file of refused documents cannot be written, no part of it stays, and the message says why."""
    leader, _ = shared_trio.wait_formed()
    (tmp_path / "room.ndjson").write_bytes(b'{"id":1}\n{"id":2}\n{"id":3\n')

    def allow_no_files():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))

    done = run(leader, tmp_path / "room.ndjson", preexec_fn=allow_no_files)
    assert (done.returncode, done.stdout) == (1, counts(created=2, refused=1)), done
    assert b"line 3" in done.stderr and b"cannot be written: File too large" in done.stderr
    assert [p.name for p in tmp_path.iterdir()] == ["room.ndjson"]


def converse(command, answers, cwd):
    """(what it prints at a terminal of 60 columns, its exit status) when each question gets the next answer."""
    pid, terminal = pty.fork()
    if pid == 0:
        os.chdir(cwd)
        os.execvpe("stty", ["stty", "cols", "60"], os.environ) if os.fork() == 0 else os.wait()
        os.execve(command[0], command, clean_environment("/nowhere"))
    seen, answered = b"", 0
    while True:
        assert select.select([terminal], [], [], DEADLINE_S)[0], seen
        try:
            seen += os.read(terminal, 65536)
        except OSError:  # the command has ended
            break
        if answers and re.search(rb"(\? |\]:? )$", seen[answered:]):
            answered = len(seen)
            os.write(terminal, answers.pop(0).encode() + b"\n")
    os.close(terminal)
    return seen.decode().replace("\r\n", "\n"), os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def test_at_a_terminal(shared_trio, tmp_path):
    """Goal: what the file leaves open is asked, with examples and a proposal, and the table fits the terminal."""
    leader, _ = shared_trio.wait_formed()
    long = "x" * 100
    table = f"Art;Größe;SKU;Text\na;1.234;\x1b[2JA1;{long}\na;1.234;A2;\n"
    (tmp_path / "asked.csv").write_bytes(table.encode("utf-8-sig"))
    command = [BINARY, "import", "--node", leader.address, "asked.csv"]
    text, status = converse(command, ["1", "", "n"], tmp_path)
    assert status == 1 and "nothing was stored" in text and "[SKU]" in text
    assert "“1.234” is one thousand two hundred thirty-four" in text
    assert "\x1b" not in text
    preview = text[text.index("Importing into the collection asked"):].splitlines()[1:4]
    assert all(len(line) <= 60 for line in preview) and "Größe" in preview[0] and "…" in preview[1], text
    assert leader.get("/v1/collections/asked").json() == []
    text, status = converse(command, ["2", "-", ""], tmp_path)
    assert status == 0 and "2 created" in text, text
    assert [d["Größe"] for d in leader.get("/v1/collections/asked").json()] == [1.234, 1.234]


@pytest.mark.elections
@pytest.mark.long
def test_the_leader_is_lost_and_the_user_stops(make_cluster, tmp_path):
    """Goal: documents without ids are stored once, though the leader is killed meanwhile, and though the user ends the
    import and goes on with the command that it tells."""
    count = 20_000
    trio = make_cluster(3).start()
    leader, followers = trio.wait_formed()
    note = "x" * 1000  # so that the file does not fit into the buffers of a connection
    (tmp_path / "ticks.ndjson").write_text("".join(f'{{"tick":{i},"note":"{note}"}}\n' for i in range(count)))

    def begin(node, collection):
        options = ["--node", node.address, "--new-ids", "--collection", collection]
        command = process.begin(tmp_path, "import", "ticks.ndjson", *options)
        stored = {}
        wait_until(
            "many are stored",
            lambda: stored.update((c["name"], c["count"]) for c in node.get("/v1/collections").json())
            or stored.get(collection, 0) > 1000,
        )
        return command

    def ticks(collection):
        lines = followers[0].request(
            "GET", f"/v1/collections/{collection}", headers={"Accept": "application/x-ndjson"}
        ).body  # fmt: skip
        return [json.loads(line)["tick"] for line in lines.splitlines()]

    command = begin(leader, "killed")
    leader.kill()
    output, error = command.communicate(timeout=DEADLINE_S)
    assert (command.returncode, output) == (0, counts(created=count).decode()), error
    assert ticks("killed") == list(range(count))

    for ended in (f"ended{i}" for i in range(10)):  # on a busy machine the import may be faster than this test
        command = begin(followers[0], ended)
        command.send_signal(signal.SIGINT)
        output, error = command.communicate(timeout=DEADLINE_S)
        if len(ticks(ended)) < count:
            break
    assert command.returncode == -signal.SIGINT and len(ticks(ended)) < count
    done = subprocess.CompletedProcess([], 0, output, error.encode())
    subprocess.run(told_command(done), cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    assert ticks(ended) == list(range(count))

    followers[1].kill()
    done = run(followers[0], tmp_path / "ticks.ndjson", "--new-ids", "--collection=none", **ORDINARY_DEADLINES)
    assert done.returncode == 1 and b"need 2 of 3 voters" in done.stderr
