"""Configuring, installing and the tests' own set-up, as a newcomer meets them. Method: the real tools run on a copy of
the source, or with libraries hidden from pkg-config."""

import functools
import hashlib
import http.server
import os
import re
import shutil
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from test_packaging import SOURCE, run

CMAKE, CTEST, BUILD = (os.environ[name] for name in ("CMAKE", "CTEST", "BUILD"))
PARTS = ["CMakeLists.txt", "Makefile", "README.md", "CHANGELOG.md", "LICENSE", ".gitattributes", ".gitignore"]
FOLDERS = ["cmake", "docs", "include", "packaging", "sdk", "src"]
AUTHOR = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]


@pytest.fixture(autouse=True)
def no_download(monkeypatch):
    """Where llhttp is not installed, the tests take the archive that the build has downloaded."""
    monkeypatch.setenv("CORACLE_LLHTTP_URL", Path(BUILD, "llhttp.tar.gz").as_uri())


@pytest.fixture
def source(tmp_path):
    """A copy of the source, without the tests and without git's folder."""
    copy = tmp_path / "source"
    for name in FOLDERS:
        shutil.copytree(SOURCE / name, copy / name)
    for name in PARTS:
        shutil.copy(SOURCE / name, copy)
    return copy


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def commit_all(folder):
    run("git", "init", "--quiet", folder)
    run("git", "-C", folder, "add", "--all")
    run("git", "-C", folder, *AUTHOR, "commit", "--quiet", "--message", "All")
    return run("git", "-C", folder, "rev-parse", "HEAD")[:8]


def hiding(folder, *libraries):
    """The environment in which pkg-config finds all libraries but these."""
    folder.mkdir()
    places = os.environ.get("PKG_CONFIG_PATH", "") + ":" + run("pkg-config", "--variable=pc_path", "pkg-config").strip()
    for place in reversed(places.split(":")):
        for file in Path(place).glob("*.pc"):
            if file.stem not in libraries:
                shutil.copy(file, folder)
    return {"PKG_CONFIG_LIBDIR": str(folder), "PKG_CONFIG_PATH": ""}


# ---- Configuring


@pytest.mark.parametrize("place", [".", "src", "../link"])
def test_no_build_in_the_source(source, place):
    """Goal: no file changes, and only CMake's own cache is new."""
    (source.parent / "link").symlink_to(source)
    before = contents(source)
    assert "use a build folder" in " ".join(run(CMAKE, "-S", source, "-B", source / place, status=1).split())
    after = {name: text for name, text in contents(source).items() if "CMakeCache" not in name}
    assert {name: text for name, text in after.items() if "CMakeFiles" not in name} == before


@pytest.mark.long
def test_all_missing_libraries_are_named(tmp_path):
    environment = hiding(tmp_path / "libraries", "libuv", "libsodium", "libutf8proc")
    printed = run(CMAKE, "-S", SOURCE, "-B", tmp_path / "build", status=1, **environment)
    assert "sudo apt-get install libuv1-dev libsodium-dev libutf8proc-dev\n" in printed
    assert "Failed" not in printed


@pytest.mark.long
def test_without_what_the_tests_need(tmp_path):
    """Goal: the program can be built, and ctest fails with what it lacks."""
    environment = hiding(tmp_path / "libraries", "cmocka") | {"PYTHONPATH": str(tmp_path)}
    (tmp_path / "pytest.py").write_text("raise ImportError")
    run(CMAKE, "-S", SOURCE, "-B", tmp_path / "build", "-G", "Unix Makefiles", **environment)
    assert "... coracle\n" in run(CMAKE, "--build", tmp_path / "build", "--target", "help")
    printed = run(CTEST, "--test-dir", tmp_path / "build", status=8)
    assert "apt-get install python3-pytest python3-nacl python3-cryptography python3-yaml libcmocka-dev\n" in printed


def test_the_commit_is_known(source, tmp_path):
    """Goal: a clone and an archive know their commit, a changed clone says so, and a mere copy names none."""

    def commit_in(folder):
        header = tmp_path / "commit.h"
        run(CMAKE, f"-DSOURCE={folder}", f"-DOUTPUT={header}", "-P", folder / "cmake/CoracleCommit.cmake")
        return header.read_text().split('"')[1]

    if "$Format" not in (source / "cmake/CoracleCommit.cmake").read_text():
        pytest.skip("the source is an archive, which has its commit already")
    assert commit_in(source) == ""
    commit = commit_all(source)
    assert commit_in(source) == commit
    run("git", "-C", source, "archive", "--output", tmp_path / "archive.tar", "HEAD", "cmake")
    run("tar", "-C", tmp_path, "-xf", tmp_path / "archive.tar")
    assert commit_in(tmp_path) == commit
    (source / "README.md").write_text("changed")
    assert commit_in(source) == f"{commit}-modified"


def test_without_apt(tmp_path):
    """Goal: the set-up names what is missing, with the commands of other systems, and passes once all is there."""

    def install(*programs):
        for program in programs:
            (tmp_path / program).symlink_to(shutil.which(program))

    system = {"PATH": str(tmp_path), "SETUP": "", "CC": ""}
    setup = functools.partial(run, "/bin/sh", SOURCE / "cmake/setup.sh", **system)
    install("cat", "grep", "uname", "cc", "ninja", "pkg-config", "bash", "curl")
    (tmp_path / "python3").symlink_to(sys.executable)
    printed = setup("program", status=1, **hiding(tmp_path / "libraries", "libuv"))
    assert re.search(r"missing: cmake libuv\n.*dnf install .*libuv-devel.*apk add .*libuv-dev ", printed, re.S)
    install("cmake")
    assert setup("program") == ""
    assert "missing: jq\n" in setup("tests", status=1)
    install("jq")
    assert setup("tests") == ""
    assert run(sys.executable, SOURCE / "test/programs.py", "tests", "jq", "-n", "1", **system) == "1\n"


@pytest.mark.parametrize(("codename", "has_llhttp"), [("jammy", False), ("noble", False), ("plucky", True)])
def test_packages_of_ubuntu(tmp_path, codename, has_llhttp):
    """Goal: apt is not asked for a package that the release lacks. Method: the script sees another os-release."""
    (tmp_path / "os-release").write_text(f"ID=ubuntu\nUBUNTU_CODENAME={codename}\n")
    script = 'mount --bind "$0" /etc/os-release && exec "$@"'
    ubuntu = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, tmp_path / "os-release"]
    if subprocess.run([*ubuntu, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("no mount namespace of our own here")
    packages = run(*ubuntu, "sh", SOURCE / "cmake/setup.sh", "program", "--list")
    assert ("llhttp" in packages, "ca-certificates" in packages) == (has_llhttp, not has_llhttp)


@pytest.fixture
def server(tmp_path):
    """The URL of a server for the files in tmp_path."""
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as running:
        threading.Thread(target=running.serve_forever).start()
        yield f"http://127.0.0.1:{running.server_port}"
        running.shutdown()


def test_llhttp_is_downloaded(tmp_path, server):
    """Goal: a failed download says why and leaves nothing, and a good one is not repeated. The archive's files are
    empty; `make test-old-toolchain` compiles real ones."""
    build = tmp_path / "build"
    for name in ("src/api.c", "src/http.c", "src/llhttp.c", "include/llhttp.h", "LICENSE-MIT"):
        (tmp_path / "release" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "release" / name).touch()
    archive = Path(shutil.make_archive(str(tmp_path / "release"), "gztar", tmp_path, "release"))
    sha256 = hashlib.sha256(archive.read_bytes()).hexdigest()

    def configure(url, status, expected=""):
        options = ["-DBUILD_TESTING=OFF", "-DCMAKE_DISABLE_FIND_PACKAGE_Llhttp=ON"]
        environment = {"CORACLE_LLHTTP_URL": url, "CORACLE_LLHTTP_SHA256": expected, "no_proxy": "127.0.0.1"}
        return " ".join(run(CMAKE, "-S", SOURCE, "-B", build, *options, status=status, **environment).split())

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for url, cause in (
            (f"http://127.0.0.1:{closed.getsockname()[1]}/", "could not be downloaded.*connect"),
            (f"{server}/absent", "could not be downloaded.*HTTP"),
            (f"{server}/{archive.name}", f"wrong SHA-256.*received {sha256}"),
        ):
            assert re.search(f"Downloading .* from {url}.*{cause}.*export CORACLE_LLHTTP_URL=file:", configure(url, 1))
            assert not list(build.glob("llhttp*"))
    assert "Downloading" in configure(archive.as_uri(), 0, sha256)
    assert "LICENSE-MIT" in (build / "CPackConfig.cmake").read_text()
    assert "Downloading" not in configure(f"{server}/absent", 0)


# ---- Installing


@pytest.mark.long
def test_secrets_stay_in_the_source(source, tmp_path):
    """Goal: the secrets that the manual's steps make are neither committed nor installed, and all pages are."""
    for name in ("packaging/containers/.env", "docs/shop.token", "packaging/proxies/db1.key"):
        (source / name).write_text("secret")
    commit_all(source)
    folders = ("docs", "packaging/containers", "packaging/monitoring", "packaging/proxies",
               "src/service/endpoints/*.json")
    pages = re.sub("packaging|src/service/endpoints", "docs", run("git", "-C", source, "ls-files", *folders)).split()
    (source / "docs/backup.ndjson").write_text("private")
    run(CMAKE, "-S", source, "-B", tmp_path / "build", "-DCORACLE_PROGRAM=OFF")
    run(CMAKE, "--install", tmp_path / "build", "--component", "program", "--prefix", tmp_path / "prefix", DESTDIR="")
    installed = contents(tmp_path / "prefix/share/doc/coracle")
    assert b"secret" not in installed.values()
    assert set(installed) == {"README.md", "CHANGELOG.md", "LICENSE", *pages}, "packaging/docs.txt lists the pages"
    assert not [name for name, text in installed.items() if re.search(rb"\]\([./]*(packaging|src)/", text)]


@pytest.mark.parametrize("is_edited", [False, True])
def test_uninstall(tmp_path, is_edited):
    """Goal: all that was installed goes. Other programs' files, the secret and an edited configuration stay."""
    prefix = tmp_path / "a prefix"
    run(CMAKE, "--install", BUILD, "--prefix", prefix, DESTDIR="")
    kept = ["bin/other", "etc/coracle/secret", *["etc/coracle/coracle.env"] * is_edited]
    for name in kept:
        (prefix / name).write_text("mine")
    search = f"{Path(CMAKE).parent}:{os.environ['PATH']}"
    run("sh", SOURCE / "cmake/uninstall.sh", BUILD, prefix, DESTDIR="", PATH=search)
    left = {str(path.relative_to(prefix)) for path in prefix.rglob("*") if not path.is_dir() or "oracle" in path.name}
    assert left == {*kept, "etc/coracle"}


# ---- The tests' own set-up


def test_skipped_cases_are_reported(tmp_path):
    """Goal: a file that ran no case is skipped and not passed, and ctest's output has the reason. A missing program
    fails the run, if the set-up should have installed it."""
    (tmp_path / "test_none.py").write_text("import pytest\ndef test_it(): pytest.skip('not installed: oars')\n")
    (tmp_path / "CTestTestfile.cmake").write_text(
        f'add_test(none "{sys.executable}" -B "{SOURCE}/test/run_pytest.py" test_none.py)\n'
        "set_tests_properties(none PROPERTIES SKIP_RETURN_CODE 77)\n"
    )
    shutil.copy(Path(BUILD, "CTestCustom.cmake"), tmp_path)
    printed = run("env", "-u", "CORACLE_PROGRAMS", CTEST, "--test-dir", tmp_path)
    assert "***Skipped" in printed and "1  not installed: oars: none\n" in printed
    assert "does not install" in run(CTEST, "--test-dir", tmp_path, status=8, CORACLE_PROGRAMS="tests")


@pytest.mark.skipif(shutil.which("dpkg-query") is None, reason="the system has no dpkg")
def test_only_programs_of_the_setup_are_found():
    """Goal: a program that is installed here is not found, if the list of packages does not bring it."""

    def finds(packages, program):
        command = [sys.executable, SOURCE / "test/programs.py", packages, "sh", "-c", f"command -v {program}"]
        return subprocess.run(command, env=os.environ | {"SETUP": ""}, capture_output=True, check=False).returncode == 0

    assert finds("tests", "jq") and finds("program", "awk")
    assert not finds("program", "jq")
