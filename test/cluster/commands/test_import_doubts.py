"""A doubt about a file's structure stops an import before its first write, and each option that it names works."""

import itertools
import json
import re
import shlex

import process
import pytest

COLLECTIONS = (f"doubts{i}" for i in itertools.count())


@pytest.fixture
def run(shared_trio, tmp_path):
    address = shared_trio.wait_leader().address
    return lambda *words, status: process.run(tmp_path, *words, "--node", address, status=status)


def rows_in(run, collection):
    lines = run("export", collection, "--allow-empty", status=0).stdout.splitlines()
    return [{name: value for name, value in json.loads(line).items() if name != "id"} for line in lines]


@pytest.mark.parametrize("ending, text, results", [
    ("csv", "L (cm, in);B (cm, in)\n120,5;50,3\n", {
        "--separator=comma": [{"L (cm": 120, "in);B (cm": "5;50", "in)": 3}],
        "--separator=semicolon": [{"L (cm, in)": 120.5, "B (cm, in)": 50.3}]}),
    ("tsv", "name,n\nOar,1\n", {
        "--separator=comma": [{"name": "Oar", "n": 1}], "--separator=tab": [{"name,n": "Oar,1"}]}),
    ("csv", "Ada,2026-01-02\nBo,2026-01-03\n", {"--header=1": [{"Ada": "Bo", "2026-01-02": "2026-01-03"}]}),
    ("csv", "word\nbird\nword\n", {"--header=1": [{"word": "bird"}, {"word": "word"}]}),
    ("csv", '"tel","zip code"\n"\'+49 30","\'01067"\n', {
        "--exported": [{"tel": "+49 30", "zip code": "01067"}],
        "--text='tel,zip code'": [{"tel": "'+49 30", "zip code": "'01067"}]}),
    ("tsv", 'v\tn\n"Ahoy"\t1\nTide\t2\n', {
        "--quotes=none": [{"v": '"Ahoy"', "n": 1}, {"v": "Tide", "n": 2}],
        "--quotes=double": [{"v": "Ahoy", "n": 1}, {"v": "Tide", "n": 2}]}),
    ("csv", "", {"--allow-empty": []}),
    ("csv", "```csv\nname,n\nOar,1\n```\n", {}),
])
def test_each_advised_option_works_when_pasted(run, tmp_path, ending, text, results):
    file, collection = tmp_path / f"rows.{ending}", next(COLLECTIONS)
    file.write_text(text)
    errors = run("import", file, "--new-ids", "--collection", collection, status=1).stderr
    advised = re.findall(r"(?:^  |pass )(--[\w-]+(?:='[^']*'|=\S+)?)", errors, re.M)
    assert [option for option in advised if option not in ("--header=LINE", "--columns=NAME,...")] == list(results)
    assert rows_in(run, collection) == []

    for option, rows in results.items():
        collection = next(COLLECTIONS)
        errors = run("import", file, "--new-ids", "--collection", collection, *shlex.split(option), status=0).stderr
        assert rows_in(run, collection) == rows and "warning" not in errors


@pytest.mark.parametrize("ending, text", [
    ("csv", "\ufeffid,n\r\na,1\r\n\ufeffid,n\r\nb,2\r\n"),
    ("ndjson", '\ufeff{"id":"a","n":1}\n\ufeff{"id":"b","n":2}\n'),
    ("ndjson", '{"id":"a","n":1}\r{"id":"b","n":2}\r'),
])
def test_joined_files_and_old_line_ends_raise_no_doubt(run, tmp_path, ending, text):
    collection = next(COLLECTIONS)
    (tmp_path / f"{collection}.{ending}").write_bytes(text.encode())
    run("import", tmp_path / f"{collection}.{ending}", status=0)
    assert rows_in(run, collection) == [{"n": 1}, {"n": 2}]


def test_a_refused_row_keeps_the_types_of_its_file(run, tmp_path):
    run("put", "mixed", "b", "{}", status=0)
    (tmp_path / "mixed.csv").write_text('id,price,section,n\na,1,"1.1",1\nb,"2","1.10",2\n')
    errors = run("import", tmp_path / "mixed.csv", status=1).stderr
    process.run(tmp_path, *shlex.split(errors.splitlines()[-1])[1:], "--existing=replace", status=0)
    assert rows_in(run, "mixed") == [{"price": 1, "section": "1.1", "n": 1}, {"price": 2, "section": "1.10", "n": 2}]
