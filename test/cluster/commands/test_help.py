"""`coracle help`, and the advice for words that are not commands. No node is needed."""

import re
from pathlib import Path

import pytest
from process import run


def test_help_describes_each_command(tmp_path):
    overview = run(tmp_path, "help", status=0).stdout
    assert "\nDocuments:\n  get " in overview
    for name in set(re.findall(r"^  (\w+) ", overview, re.M)) - {"help", "version"}:
        text = run(tmp_path, "help", name, status=0).stdout
        assert text.startswith(f"usage: coracle {name} ") and " SECONDS\n" not in text
    assert "did you mean list?" in run(tmp_path, "help", "lsit", status=2).stderr


def test_the_help_of_list_has_every_operator(tmp_path: Path) -> None:
    source = (Path(__file__).parents[3] / "src/data/filter/operators.c").read_text()
    operators = set(re.findall(r'{"(\w+)", OPERATOR_(?!ANY)', source))
    text = run(tmp_path, "help", "list", status=0).stdout
    table = text.partition("Operators:")[2].partition("Options:")[0]
    assert {"eq", "isNull"} <= operators <= set(re.findall(r"\w+", table))
    assert "4000 bytes" not in text and max(map(len, text.splitlines())) <= 80


@pytest.mark.parametrize(
    "words, advice",
    [
        ("sevre serv server srve serce", "did you mean serve?"),
        ("gte GET", "did you mean get?"),
        ("del", "did you mean delete?"),
        ("set", "'coracle put' creates"),
        ("ls find doc", "'coracle list' lists"),
        ("unlock", "releases its lock when"),
        ("truncate", "'coracle drop' deletes"),
        ("load", "'coracle import' stores"),
        ("clock match head last redo store report res x", "see 'coracle help'"),
    ],
)
def test_only_a_typo_is_sent_to_a_similar_command(tmp_path, words, advice):
    for word in words.split():
        assert advice in run(tmp_path, word, status=2).stderr
