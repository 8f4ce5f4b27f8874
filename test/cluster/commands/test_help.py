"""The short and the full help, and the advice for typos. No node is needed."""

import re
from pathlib import Path

import pytest
from process import run


def words_of(folder: Path, *command: str) -> list[str]:
    """Returns the words that a shell completes. They come from the tables of the parser."""
    return re.findall(r"^(\S+)\t", run(folder, *command, "--help=words", status=0).stdout, re.M)


def test_each_short_help_fits_a_screen_and_names_every_option(tmp_path: Path) -> None:
    for command in words_of(tmp_path):
        short, full = (run(tmp_path, *words, status=0).stdout for words in ([command, "--help"], ["help", command]))
        assert len(short.splitlines()) <= 50 and max(map(len, (short + full).splitlines())) <= 80, short
        assert 2 <= short.count("\n  # ") <= 4 and short.endswith(f"'coracle help {command}' has the full text.\n")

        # An option that is only mentioned in an example or in another's text does not count.
        common, _, others = short.partition("\nOther options:\n")
        named = re.findall(r"^  (--[\w-]+)", common.partition("\nOptions:\n")[2], re.M)
        named += re.findall(r"--[\w-]+", others)
        words = words_of(tmp_path, command)
        assert sorted([*named, "--help"]) == sorted(word for word in words if word.startswith("--")), command
        assert set(named) <= set(re.findall(r"--[\w-]+", full)), command

        for action in filter(str.isalpha, words):
            assert run(tmp_path, command, action, "--help", status=0).stdout == short
        assert run(tmp_path, command, "-h", status=0).stdout == short
    assert len(run(tmp_path, "help", "--help", status=0).stdout.splitlines()) <= 50


def test_the_full_help_and_the_man_page_begin_with_the_examples(tmp_path: Path) -> None:
    for command in words_of(tmp_path):
        examples = re.search(r"^Examples:\n(  .*\n)+", run(tmp_path, command, "--help").stdout, re.M)[0]
        assert run(tmp_path, "help", command).stdout.partition("\n\n")[2].startswith(examples), command

        page = run(tmp_path, command, "--help=man").stdout
        assert re.findall(r"^\.SH (.*)", page, re.M)[:4] == ["NAME", "SYNOPSIS", "EXAMPLES", "DESCRIPTION"]
        for escape, character in {r"\-": "-", r"\(aq": "'", r"\e": "\\"}.items():
            page = page.replace(escape, character)
        assert "".join(line[2:] for line in examples.splitlines(keepends=True)[1:]) in page, command


def test_the_commands_that_have_an_alias(tmp_path: Path) -> None:
    words = {command: words_of(tmp_path, command) for command in words_of(tmp_path)}

    def having(option: str) -> set[str]:
        return {command for command in words if option in words[command]}

    assert having("--tables") == {"import", "export", "restore", "undo"}
    assert having("--collections") == having("--tables") | {"token"}
    assert having("--json") == having("--output") | {"inspect"}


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
