"""Goal: the consensus core is a library that others can embed, and needs nothing of the system but memory.

    library.py TEST

where TEST is one of the functions at the end. Which programs and folders to use comes in the environment, as
CMakeLists.txt sets it. Exit status: 0 passed, 1 failed, 77 left out, with the reason.
"""

import os
import pathlib
import re
import shutil
import struct
import subprocess
import sys
import tempfile

SOURCE, BUILD = (pathlib.Path(os.environ[name]) for name in ("SOURCE", "BUILD"))
CC, CMAKE, NM, PKG_CONFIG = (os.environ[name] for name in ("CC", "CMAKE", "NM", "PKG_CONFIG"))
SANITIZE, COVERAGE = os.environ["SANITIZE"], os.environ["COVERAGE"] == "1"

HEADER = SOURCE / "include/coracle/raft.h"
EXAMPLE = SOURCE / "docs/examples/counter.c"
LEDGER = SOURCE / "docs/examples/ledger.c"
WORK = BUILD / "library"
STAGE = WORK / "stage"

# All that the core may ask of the system: memory, its bytes, and a way to end when an assertion fails.
ALLOWED = {"malloc", "calloc", "realloc", "free", "memcpy", "memmove", "memset", "memcmp", "__assert_fail"}
# What compilers and linkers put into any library: hardening, and the way it is loaded and unloaded.
ALLOWED_BY_TOOLS = {"__stack_chk_fail", "_GLOBAL_OFFSET_TABLE_"}
ALLOWED_WHEN_LOADED = {"__cxa_finalize", "__gmon_start__", "_ITM_deregisterTMCloneTable", "_ITM_registerTMCloneTable"}

LEFT_OUT = 77


def fail(text):
    sys.exit(text)


def leave_out(reason):
    print("SKIPPED [1]", reason)
    sys.exit(LEFT_OUT)


def run(*words, **environment):
    """What it prints; the test fails when it does."""
    words = [str(word) for word in words]
    done = subprocess.run(
        words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env={**os.environ, **environment}
    )
    if done.returncode != 0:
        fail(f"{' '.join(words)}\nfailed with {done.returncode}:\n{done.stdout}")
    return done.stdout


def instrumentation():
    """Whoever links an instrumented library has to link what it calls."""
    return [f"-fsanitize={SANITIZE}"] * bool(SANITIZE) + ["--coverage"] * COVERAGE


def fresh_folder(path):
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    return path


# ---- The header ----


def declarations():
    """(name, the comment right before it) of every function that raft.h declares."""
    found, comment = [], ""
    text = HEADER.read_text().partition('extern "C" {')[2]
    for match in re.finditer(r"/\*.*?\*/|^#.*?$|[^;{}/#]*\b(coracle_raft_\w+)\([^;{}/#]*\);|[;{}]", text, re.S | re.M):
        if match.group().startswith("/*"):
            comment = match.group()
        elif match.group(1):
            found.append((match.group(1), comment))
            comment = ""
        else:
            comment = ""
    return found


def names_declared():
    return {name for name, _ in declarations()}


def symbols_of(path, *options):
    """Names as nm prints them, without versions: one in the last column of each line that has columns."""
    lines = run(NM, "-P", *options, path).splitlines()
    return {line.split()[0].partition("@")[0] for line in lines if len(line.split()) > 1}


def same(what, found, expected):
    if found != expected:
        fail(f"{what}: not expected {sorted(found - expected)}, missing {sorted(expected - found)}")


# ---- The examples ----


def output_in_the_documentation():
    text = (SOURCE / "docs/reference/library.md").read_text()
    block = re.search(r"^    \$ \./counter\n((?:    .*\n)+)", text, re.M).group(1)
    return re.sub(r"^    ", "", block, flags=re.M)


def check_example(program, **environment):
    """It says what the documentation says that it does, and the same again; other seeds differ and succeed."""
    first = run(program, **environment)
    if first != output_in_the_documentation():
        fail(f"{program} printed\n{first}\nbut the manual says\n{output_in_the_documentation()}")
    seeds = [run(program, seed, **environment) for seed in range(1, 21)]
    if seeds[0] != first:
        fail(f"{program} with seed 1 is not what it is without:\n{seeds[0]}")
    if len(set(seeds)) < 2:
        fail(f"{program} does the same whatever the seed is")


def check_ledger(program, **environment):
    """The documentation's commands, typed in an empty folder, print what it says."""
    text = (SOURCE / "docs/reference/library.md").read_text()
    block = re.search(r"^    \$ \./ledger .*\n(?:    .*\n)+", text, re.M).group()
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "ledger").symlink_to(program)
        for command, output in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", re.sub(r"(?m)^    ", "", block), re.M):
            printed = run("sh", "-c", f'cd "$0" && {command}', folder, **environment)
            if printed != output:
                fail(f"{command} printed\n{printed}\nbut the manual says\n{output}")


def ledger_on(folder, content, *numbers, before=()):
    """Runs the ledger, on a file of that content unless it is None: exit status, output, and the file afterwards."""
    file = folder / "ledger.log"
    if content is not None:
        file.write_bytes(content)
    words = [*before, os.environ["LEDGERS"].split(":")[0], *numbers]
    done = subprocess.run(words, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout, file.read_bytes()


def ledger_frame(offset, term, truncate_from, entries):
    """A frame by the comment in ledger.c; entries are (index, number)."""
    body = b"".join(struct.pack("<4QB", index, term, 3, 1, number) for index, number in entries)
    rest = struct.pack("<4Q", 48 + len(body), term, 1, truncate_from) + body
    checksum = 0xCBF29CE484222325
    for byte in rest:
        checksum = (checksum ^ byte) * 0x100000001B3 % 2**64
    return struct.pack("<2Q", 0x0A7265676465EC89 ^ offset, checksum) + rest


# ---- The tests ----


def symbols():
    """Goal: no socket, file, clock or thread, and no names but those of the header."""
    if SANITIZE or COVERAGE:
        leave_out("an instrumented library needs what instruments it")
    archive, shared = BUILD / "lib/libcoracle_raft.a", BUILD / "lib/libcoracle_raft.so"
    for path, allowed in ((archive, set()), (shared, ALLOWED_WHEN_LOADED)):
        options = ["-D"] if path == shared else []
        beyond = symbols_of(path, "-u", *options) - ALLOWED - ALLOWED_BY_TOOLS - allowed
        if beyond:
            fail(f"{path.name} needs {', '.join(sorted(beyond))}, which is not in the list")
        same(f"{path.name} defines", symbols_of(path, "-g", "--defined-only", *options), names_declared())


def header():
    """Goal: it is plain C11 by itself, and says of each function what to know."""
    source = fresh_folder(WORK / "header") / "header.c"
    source.write_text("#include <coracle/raft.h>\n#include <coracle/raft.h>\nint main(void) { return 0; }\n")
    strict = ["-std=c11", "-pedantic-errors", "-Wall", "-Wextra", "-Wstrict-prototypes", "-Werror"]
    run(CC, *strict, f"-I{HEADER.parent.parent}", "-c", source, "-o", source.with_suffix(".o"))
    if len(declarations()) < 10:
        fail(f"found no more functions in {HEADER} than {declarations()}")
    silent = [name for name, comment in declarations() if not comment]
    if silent:
        fail(f"{HEADER} says nothing of {', '.join(silent)}")


def cplusplus():
    """Goal: the header is C++17 as well, and the library links to it."""
    compiler = shutil.which("g++") or shutil.which("clang++")
    if compiler is None:
        leave_out("not installed: g++")
    if SANITIZE or COVERAGE:
        leave_out("the C++ compiler may not be of the kind that instrumented the library")
    folder = fresh_folder(WORK / "cplusplus")
    (folder / "use.cpp").write_text(
        "#include <coracle/raft.h>\n"
        "int main() {\n"
        "  coracle_raft_options options = {};\n"
        "  coracle_raft *raft = nullptr;\n"
        "  coracle_raft_event event = {};\n"
        "  coracle_raft_effects effects = {};\n"
        "  options.id = 1;\n"
        "  options.heartbeat_ms = 20;\n"
        "  options.election_timeout_ms = 100;\n"
        "  event.type = CORACLE_RAFT_START;\n"
        "  if (coracle_raft_new(&options, &raft) != 0 || coracle_raft_step(raft, &event, &effects) != 0) return 1;\n"
        "  coracle_raft_free(raft);\n"
        "}\n"
    )
    strict = ["-std=c++17", "-Wall", "-Wextra", "-Werror", f"-I{HEADER.parent.parent}"]
    run(compiler, *strict, folder / "use.cpp", BUILD / "lib/libcoracle_raft.a", "-o", folder / "use")
    run(folder / "use")


def in_tree():
    """Goal: the examples keep their counts with both libraries as they are built."""
    for program in os.environ["EXAMPLES"].split(":"):
        check_example(program)
    for program in os.environ["LEDGERS"].split(":"):
        check_ledger(program)


def ledger_crashes():
    """Goal: the ledger loses a torn frame and nothing else, and leaves a damaged file alone. Method: its file, as a
    crash or damage would leave it."""
    folder = fresh_folder(WORK / "ledger_crashes")
    whole = ledger_on(folder, None, "1", "2", "4")[2]
    last = len(whole) - 81  # a frame with one number
    if whole[last:] != ledger_frame(last, 1, 0, [(5, 4)]):
        fail("the last frame is not as ledger.c describes it")

    def expect(what, content, total, torn):
        """With one more number, and again after a restart, which finds nothing torn."""
        for numbers, cuts in ((["8"], torn), ([], False)):
            status, output, content = ledger_on(folder, content, *numbers)
            if status != 0 or not output.endswith(f"the sum is {total + 8}\n") or ("torn" in output) != cuts:
                fail(f"{what}: status {status}, and not the sum {total + 8}:\n{output}")

    for n in (1, 8, 47, 48, 80):
        expect(f"{n} bytes of the last frame", whole[:last + n], 3, True)
    expect("zeros for the last frame", whole[:last] + bytes(81), 3, True)
    expect("zeros for its head", whole[:last] + bytes(48) + whole[last + 48:], 3, True)
    expect("zeros for its entry", whole[:last + 48] + bytes(33), 3, True)
    expect("a torn first frame", whole[:50], 0, True)
    expect("replaced entries", whole + ledger_frame(len(whole), 2, 4, [(4, 100)]), 101, False)
    for at in range(0, last, 7):
        damaged = whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:]
        status, output, after = ledger_on(folder, damaged, "8")
        if status != 1 or "damaged" not in output or after != damaged:
            fail(f"damage at {at}: status {status}, file {'kept' if after == damaged else 'changed'}:\n{output}")


def ledger_syncs():
    """Goal: the ledger syncs file and directory at its start, and each frame before the next; it ends at a sync that
    fails. Method: strace."""
    folder = fresh_folder(WORK / "ledger_syncs")
    if SANITIZE:
        leave_out("sanitizers do not work under strace")
    strace = ["strace", "-o", str(folder / "trace"), "-e", "trace=pwrite64,fsync,fdatasync"]
    if shutil.which("strace") is None:
        leave_out("not installed: strace")
    if subprocess.run([*strace, "true"]).returncode != 0:
        leave_out("strace may not trace here")
    ledger_on(folder, None, "1")
    status, output, _ = ledger_on(folder, None, "2", before=strace)
    calls = " ".join(re.findall(r"^(\w+)\(", (folder / "trace").read_text(), re.M))
    if status != 0 or not re.fullmatch(r"pwrite64 fsync fsync( pwrite64 fdatasync){2,}", calls):
        fail(f"status {status} after {calls}:\n{output}")
    status, output, _ = ledger_on(folder, None, "4", before=[*strace, "-e", "inject=fdatasync:error=EIO:when=1"])
    if status != 1 or "the sum" in output:
        fail(f"status {status} after a sync that failed:\n{output}")


def install():
    """Goal: what is installed is all there, and none of the modules. Leaves the stage to the tests after it."""
    fresh_folder(STAGE)
    run(CMAKE, "--install", BUILD, "--prefix", STAGE, DESTDIR="")
    run(STAGE / "bin/coracle", "--version")
    headers = {str(path.relative_to(STAGE)) for path in STAGE.rglob("*.h")}
    same("headers installed", headers, {"include/coracle/raft.h", "include/coracle/version.h"})
    libraries = {path.name.partition(".so.")[0] for path in STAGE.rglob("lib*.*") if path.suffix != ".md"}
    same("libraries installed", libraries, {"libcoracle_raft.a", "libcoracle_raft.so", "libcoracle_raft"})
    for name in ("README.md", "LICENSE", "reference/library.md", "counter.c", "ledger.c"):
        if not list((STAGE / "share/doc").rglob(name)):
            fail(f"{name} was not installed")


def pkg_config():
    """Goal: cc and pkg-config are enough, with the shared library and with the static one."""
    (pc,) = STAGE.rglob("coracle-raft.pc")
    folder = fresh_folder(WORK / "pkg_config")

    def ask(what):
        return run(PKG_CONFIG, what, "coracle-raft", PKG_CONFIG_PATH=str(pc.parent)).split()

    libdir = ask("--variable=libdir")[0]
    for name, libraries in (("shared", ask("--libs")), ("static", [f"{libdir}/libcoracle_raft.a"])):
        run(CC, *ask("--cflags"), *instrumentation(), EXAMPLE, "-o", folder / name, *libraries)
        check_example(folder / name, LD_LIBRARY_PATH=libdir)
        run(CC, *ask("--cflags"), *instrumentation(), LEDGER, "-o", folder / f"ledger_{name}", *libraries)
        check_ledger(folder / f"ledger_{name}", LD_LIBRARY_PATH=libdir)


def find_package():
    """Goal: the example's own project finds the package, of this version and no later one, either kind of it."""
    flags = " ".join(instrumentation())
    for kind in ("OFF", "ON"):
        folder = fresh_folder(WORK / f"find_package_{kind}")
        run(CMAKE, "-S", EXAMPLE.parent, "-B", folder, f"-DCMAKE_PREFIX_PATH={STAGE}", f"-DCMAKE_C_COMPILER={CC}",
            f"-DCMAKE_C_FLAGS={flags}", f"-DCoracleRaft_USE_STATIC_LIBS={kind}")  # fmt: skip
        run(CMAKE, "--build", folder)
        check_example(folder / "counter")
        check_ledger(folder / "ledger")
        if ("libcoracle_raft.so" in run("readelf", "-d", folder / "counter")) != (kind == "OFF"):
            fail(f"CoracleRaft_USE_STATIC_LIBS={kind} was not heard")


# The library alone must not ask for what only the program and its tests need.
WITHOUT_THE_PROGRAM = ["-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=ON", "-DCMAKE_DISABLE_FIND_PACKAGE_Llhttp=ON"]


def embed(name, lines):
    """A project with tests of its own takes the source in by those lines, and links either kind of library."""
    folder = fresh_folder(WORK / name)
    shutil.copy(EXAMPLE, folder)
    (folder / "version.c").write_text(
        "#include <coracle/raft.h>\n#include <coracle/version.h>\n#include <stdio.h>\n"
        "int main(void) { return puts(CORACLE_VERSION) < 0; }\n"
    )
    (folder / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 3.22)\nproject(Embedder LANGUAGES C)\ninclude(CTest)\n"
        + lines
        + "foreach(program counter version)\n"
        "  add_executable(${program} ${program}.c)\n"
        "  target_link_libraries(${program} PRIVATE CoracleRaft::raft)\n"
        "endforeach()\n"
        "install(TARGETS counter)\n"
    )
    for options in ([], ["-DCoracleRaft_USE_STATIC_LIBS=OFF"]):
        build = folder / f"build{len(options)}"
        with_ninja = ["-G", "Ninja"]  # it takes two thirds of the time that make does, which the other projects use
        run(CMAKE, *with_ninja, "-S", folder, "-B", build, f"-DCMAKE_C_COMPILER={CC}", *WITHOUT_THE_PROGRAM, *options)
        run(CMAKE, "--build", build)
        check_example(build / "counter")
        if run(build / "version").strip() != run(BUILD / "coracle", "--version").split()[1]:
            fail("coracle/version.h has another version than the program")
        if ("libcoracle_raft.so" in run("readelf", "-d", build / "counter")) != bool(options):
            fail(f"not the kind of library that {options or 'no option'} asks for")
        run(CMAKE, "--install", build, "--prefix", build / "stage", DESTDIR="")
        installed = {path.name for path in (build / "stage").rglob("*") if path.is_file()}
        same("a project that embeds the library installs", installed, {"counter"})


def add_subdirectory():
    """Goal: the source is part of another project, which gets the library, its headers and nothing else."""
    embed("add_subdirectory", f"add_subdirectory({SOURCE} coracle)\n")


def fetch_content():
    """Goal: the same with FetchContent, after which find_package() is content too."""
    embed(
        "fetch_content",
        "include(FetchContent)\n"
        f"FetchContent_Declare(CoracleRaft SOURCE_DIR {SOURCE} OVERRIDE_FIND_PACKAGE)\n"
        "find_package(CoracleRaft 0.1 REQUIRED)\n",
    )


def alone():
    """Goal: without the program the library is built under its own name, and installed with its headers."""
    folder = fresh_folder(WORK / "alone")
    run(CMAKE, "-S", SOURCE, "-B", folder, f"-DCMAKE_C_COMPILER={CC}", "-DCORACLE_PROGRAM=OFF", *WITHOUT_THE_PROGRAM)
    run(CMAKE, "--build", folder, "--target", "coracle_raft")
    run(CMAKE, "--install", folder, "--prefix", folder / "stage", DESTDIR="")
    libraries = {path.name for path in (folder / "stage").rglob("libcoracle_raft.*")}
    if not {"libcoracle_raft.a", "libcoracle_raft.so"} <= libraries or (folder / "stage/bin").exists():
        fail(f"installed {libraries}, and {list((folder / 'stage').glob('bin/*'))}")


if __name__ == "__main__":
    tests = (symbols, header, cplusplus, in_tree, ledger_crashes, ledger_syncs, install, pkg_config, find_package)
    tests += (add_subdirectory, fetch_content, alone)
    {f.__name__: f for f in tests}[sys.argv[1]]()
