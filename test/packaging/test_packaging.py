"""What a service is installed with. Method: everything is installed into a folder of the test's; there, and in the
Containerfile, each option is looked up in what the program says of itself."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]
PROGRAM = os.environ["CORACLE_BIN"]
CONTAINERS = SOURCE / "packaging/containers"


def run(*words, status=0, **environment):
    """What it printed, on either output."""
    done = subprocess.run(
        [str(word) for word in words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
        env=os.environ | environment,
    )  # fmt: skip
    assert done.returncode == status, done.stdout
    return done.stdout


def words_of(*command):
    """{word: what has to follow it}"""
    rows = [line.split("\t") for line in run(PROGRAM, *command, "--help=words").splitlines()]
    return {word: value for word, value, _ in rows}


def commands():
    """Those that tell their options."""
    helps = {name: subprocess.run([PROGRAM, name, "--help"], capture_output=True, check=False) for name in words_of()}
    return [name for name, shown in helps.items() if shown.returncode == 0]


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    """All of it, as packages are made."""
    folder = tmp_path_factory.mktemp("stage")
    run(os.environ["CMAKE"], "--install", os.environ["BUILD"], "--prefix", "/usr", DESTDIR=str(folder))
    return folder


# ---- The manual


def test_every_command_has_a_page_that_renders(stage):
    """Goal: man(1) shows a page for the program and for each command, with all options, and complains of nothing."""
    pages = stage / "usr/share/man/man1"
    assert {page.name for page in pages.iterdir()} == {"coracle.1", *(f"coracle-{name}.1" for name in commands())}
    if shutil.which("groff") is None:
        pytest.skip("not installed: groff")
    for page in pages.iterdir():
        done = subprocess.run(["groff", "-ww", "-man", "-Tascii", "-P-cbou", page], capture_output=True, text=True)
        assert done.returncode == 0 and done.stderr == "", done.stderr
        text = done.stdout
        name = page.stem.partition("-")[2]
        wanted = [word for word in words_of(*filter(None, [name])) if word not in ("-", "--help")]
        assert [word for word in wanted if word not in text] == []


def test_no_link_of_the_installed_manual_is_dead(tmp_path):
    """Goal: the manual passes the check of links as it is installed, and after the changes for the Debian package."""
    cmake, stage = os.environ["CMAKE"], tmp_path / "program"
    run(cmake, "--install", os.environ["BUILD"], "--component", "program", "--prefix", "/usr", DESTDIR=str(stage))
    manual = stage / "usr/share/doc/coracle"
    check = [sys.executable, "-B", SOURCE / "test/structure/links.py", manual]
    run(*check)
    assert "`test/tools.md` in the source tree" in (manual / "docs/internals/dependencies.md").read_text()
    run(cmake, f"-DCPACK_TEMPORARY_INSTALL_DIRECTORY={tmp_path}", "-P", SOURCE / "cmake/DebianFiles.cmake")
    assert not (manual / "LICENSE").exists()
    run(*check)


# ---- Completion


@pytest.mark.parametrize(
    ("line", "found"),
    [
        (["ser"], "serve"),
        (["serve", "--stor"], "--storage"),
        (["serve", "--storage", ""], "disk memory"),
        (["serve", "--storage", "=", "m"], "memory"),
        (["serve", "--secret-file", f"{SOURCE}/LICEN"], f"{SOURCE}/LICENSE"),
        (["serve", "--http", ""], ""),
        (["inspect", f"{SOURCE}/LICEN"], f"{SOURCE}/LICENSE"),
        (["inspect", "--js"], "--json"),
        (["list", "--js"], "--json"),
        (["restore", "--coll"], "--collections"),
        (["token", "--ta"], ""),
        (["secret", "g"], "generate"),
        (["list", "items", "--gr"], "--group"),
        (["lock", "a", "--", "cat", f"{SOURCE}/LICEN"], f"{SOURCE}/LICENSE"),
        (["nonsense", ""], ""),
    ],
    ids=lambda words: " ".join(words[:2]) if isinstance(words, list) else "",
)
def test_bash_completes(stage, line, found):
    """Goal: commands, options, choices and files are found."""
    script = stage / "usr/share/bash-completion/completions/coracle"
    run("bash", "-n", script)
    code = (
        f'. {script}; COMP_WORDS=(coracle "$@"); COMP_CWORD=$#; set -- coracle "$@";'
        '_coracle coracle "${@: -1}" "${@: -2:1}"; echo "${COMPREPLY[*]}"'
    )
    path = f"{Path(PROGRAM).parent}:{os.environ['PATH']}"
    assert run("bash", "--norc", "-c", code, "bash", *line, PATH=path) == f"{found}\n"


# ---- Installing


def test_all_is_there(stage):
    """Goal: what a service needs is where GNUInstallDirs and systemd have it."""
    for name in (
        "etc/coracle/coracle.env",
        "etc/needrestart/conf.d/coracle.conf",
        "usr/bin/coracle",
        "usr/lib/systemd/system/coracle.service",
        "usr/lib/systemd/system/coracle@.service",
        "usr/lib/systemd/system/coracle-backup.service",
        "usr/lib/systemd/system/coracle-backup.timer",
        "usr/lib/sysusers.d/coracle.conf",
        "usr/share/bash-completion/completions/coracle",
        "usr/share/coracle/from-postgres.sql",
        "usr/share/doc/coracle/LICENSE",
        "usr/share/fish/vendor_completions.d/coracle.fish",
        "usr/share/man/man1/coracle-serve.1",
    ):
        assert (stage / name).is_file(), name
    assert list(stage.glob("usr/share/zsh/*/_coracle"))


def test_needrestart_leaves_the_nodes_alone(stage):
    """Method: Perl reads the file, and matches its patterns against units as needrestart does."""
    code = 'do shift; for $unit (@ARGV) { $unit =~ /$_/ and print "$unit " for keys %{$nrconf{override_rc}} }'
    units = "coracle.service", "coracle@b.service", "other-coracle.service"
    assert run("perl", "-e", code, stage / "etc/needrestart/conf.d/coracle.conf", *units).split() == list(units[:2])


def test_another_prefix_and_a_second_time(tmp_path):
    """Goal: the units name the program and its configuration where they are; what was written into that stays."""
    prefix = tmp_path / "prefix"
    install = [os.environ["CMAKE"], "--install", os.environ["BUILD"], "--component", "program", "--prefix", prefix]
    run(*install, DESTDIR="")
    unit = (prefix / "lib/systemd/system/coracle.service").read_text()
    assert f"\nExecStart={prefix}/bin/coracle serve\n" in unit
    assert f"\nEnvironmentFile=-{prefix}/etc/coracle/coracle.env\n" in unit
    (prefix / "etc/coracle/coracle.env").write_text("CORACLE_NAME=mine\n")
    run(*install, DESTDIR="")
    assert (prefix / "etc/coracle/coracle.env").read_text() == "CORACLE_NAME=mine\n"


@pytest.mark.long
def test_systemd_takes_the_units(stage, tmp_path):
    """Goal: systemd knows every line of them, and finds little that they could still do."""
    if shutil.which("systemd-analyze") is None:
        pytest.skip("not installed: systemd-analyze")
    backup = "coracle-backup.service", "coracle-backup.timer"
    for name in ("coracle.service", "coracle@.service", *backup):
        text = (stage / "usr/lib/systemd/system" / name).read_text()
        (tmp_path / name).write_text(text.replace("/usr/bin/coracle", PROGRAM))
    for name in ("coracle.service", "coracle@b.service", *backup):
        assert run("systemd-analyze", "verify", "--man=no", tmp_path / name) == ""
    for name in ("coracle.service", "coracle-backup.service"):
        run("systemd-analyze", "security", "--offline=true", "--threshold=15", "--no-pager", tmp_path / name)


@pytest.mark.long
def test_the_timer_skips_no_night():
    """Goal: its time exists on the night that daylight saving time begins, whichever hour a zone skips."""
    if shutil.which("systemd-analyze") is None:
        pytest.skip("not installed: systemd-analyze")
    (when,) = re.findall("^OnCalendar=(.*)$", (SOURCE / "packaging/systemd/coracle-backup.timer").read_text(), re.M)
    for hour in (0, 1, 2, 3, 23):
        words = "calendar", "--base-time=2027-03-26 12:00", "--iterations=3", when
        shown = run("systemd-analyze", *words, TZ=f"AAA0BBB,M3.5.0/{hour},M10.5.0")
        assert re.findall(r"2027-03-(\d+) \S+ (?:AAA|BBB)", shown) == ["27", "28", "29"], shown


# ---- Options that are written down


def check_values(values):
    """`values` has (option, value) pairs; a value that is made of others is not looked at."""
    known = words_of("serve")
    values = list(values)
    assert values
    for option, value in values:
        assert option in known, f"coracle serve has no {option}"
        if "|" in known[option]:
            assert value in known[option].split("|"), f"{option} {value}"


def of_variables(pairs):
    for name, value in pairs:
        if name.startswith("CORACLE_"):
            yield "--" + name.removeprefix("CORACLE_").lower().replace("_", "-"), value


def test_services_set_options_that_there_are(stage):
    """Goal: a variable of the nodes' units or of their configuration is an option of `coracle serve`."""
    units = stage / "usr/lib/systemd/system"
    text = "".join((units / name).read_text() for name in ("coracle.service", "coracle@.service"))
    lines = re.findall("^Environment=(.*)$", text, re.M)
    check_values(of_variables(word.split("=", 1) for line in lines for word in shlex.split(line)))
    text = (stage / "etc/coracle/coracle.env").read_text()
    check_values(of_variables(re.findall(r"^#?(CORACLE_\w+)=(.*)$", text, re.M)))


def test_the_containerfile(stage):
    """Goal: it copies what there is, and its variables are options."""
    text = (CONTAINERS / "Containerfile").read_text().replace("\\\n", " ")
    for line in re.findall("^COPY (?!--from)(.*)$", text, re.M):
        assert [name for name in line.split()[:-1] if not (SOURCE / name).exists()] == []
    (line,) = re.findall("^ENV (.*)$", text, re.M)
    check_values(of_variables(word.split("=", 1) for word in shlex.split(line)))
