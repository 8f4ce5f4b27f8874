"""Tables that spreadsheets have saved, and who sends one as it is."""

import json
import pathlib
import subprocess

from process import BINARY

TABLE = "SKU;Name;Preis;PLZ\r\nA1;Säge;1.234,50;01067\r\nA2;Ruder;9,00;80331\r\n"
DOCUMENTS = [
    {"id": "A1", "Name": "Säge", "Preis": 1234.5, "PLZ": "01067"},
    {"id": "A2", "Name": "Ruder", "Preis": 9, "PLZ": "80331"},
]


def test_the_refusal_names_the_way(shared_trio, tmp_path):
    """Goal: a node that is sent a table with another type answers with the command that imports it. That works at a
    follower too: a price can be compared then, and a postal code has its zero."""
    leader, followers = shared_trio.wait_formed()
    (tmp_path / "FILE").write_bytes(TABLE.encode("utf-16"))
    reply = leader.request("POST", "/v1/collections/tables", TABLE.encode(), {"Content-Type": "application/csv"})
    assert reply.status == 415
    command = "curl " + reply.json()["detail"].partition("curl ")[2]
    command = command.replace(str(leader.port), str(followers[0].port))
    done = subprocess.run(f"{command}?id=SKU", shell=True, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.count('"status":201') == 2
    assert leader.get("/v1/collections/tables").json() == DOCUMENTS
    assert leader.get("/v1/collections/tables?Preis:lt=20").json() == DOCUMENTS[1:]


def test_nothing_is_printed_of_half_a_table(tmp_path):
    """Goal: a table with a row that is wrong ends with its line, before the first document is out."""
    table = tmp_path / "table"
    table.write_text("id;Kg\n" + "a;1\n" * 50_000 + "b;1;2\n", encoding="utf-8")
    done = subprocess.run([BINARY, "csv", table], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "") and "line 50002 has 3 cells" in done.stderr
    done = subprocess.run([BINARY, "csv", "-"], input="id;Kg\na;1\n", capture_output=True, text=True, check=True)
    assert done.stdout == '{"id":"a","Kg":1}\n'


def test_each_form_of_a_table_is_read():
    """Goal: tables of all forms that spreadsheets save give their documents, or a question with the option that answers
    it. The console reads the same cases (test/clients/console/console_import.test.js), so both have the same rules."""
    cases = pathlib.Path(__file__).parents[2] / "csv" / "cases.json"
    for case in json.loads(cases.read_text(encoding="utf-8")):
        file = case["text"].encode() if "text" in case else case["bytes"].encode("latin-1")
        options = [f"--{name}={value}" for name, value in case.get("options", {}).items()]
        done = subprocess.run([BINARY, "csv", "-", *options], input=file, capture_output=True, check=False)
        message = done.stderr.decode()
        if "documents" in case:
            documents = [json.loads(line) for line in done.stdout.splitlines()]
            assert documents == case["documents"], (case["what"], message)
        else:
            assert (done.returncode, done.stdout) == (1, b""), case["what"]
            assert f"--{case['asks']}" in message if case["asks"] else " --" not in message, (case["what"], message)
            assert "line" not in case or f"line {case['line']} " in message, (case["what"], message)
