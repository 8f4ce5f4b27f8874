"""Checks the structure of the source tree, and prints each violation as FILE:LINE: what is wrong.

    structure.py SOURCE BUILD

SOURCE is the project's folder, BUILD a folder in which everything is built. The rules:

- A module includes and calls only the modules that target_link_libraries() names in its CMakeLists.txt.
- A module uses no module of a higher layer. Modules do not use each other in a circle, and do not
  include each other's private headers.
- A module of service/ uses only those that come before it in SERVICE_MODULES.
- The files of a module in ORDERED_MODULES do not call each other in a circle.
- The folders of cmd/, and the files beside them, do not call or include each other in a circle.
- Neither do the files of cmd/undo/, of which only mistake.c reads the options that choose a mistake.
- A third-party library is used only by the modules that LIBRARIES names for it.
- Only the modules in SYSTEM_MODULES use files, or the C library's calendar, which reads the host's zone.
- Every source file is built, with asserts. No file names a path on one person's machine.
- No file is too long.
- The layers web/ and service/ read only the report of a scan.

Exit status: 0 if all rules hold, 1 if there are violations.
"""

import graphlib
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

Uses = dict[str, set[str]]  # for each module, the other modules that it may use
Calls = list[tuple[Path, str, Path]]  # the calling file, the symbol, and the file that defines the symbol
Links = dict[tuple[str, str], str]  # for a part and a part that it uses, one such use in words
Violations = Iterator[str]

RAFT_H = "coracle/raft.h"  # the only header of raft/ that other modules may include
VERSION_H = "coracle/version.h"  # holds only a number, so every module may include it
PRIVATE_HEADERS = {"internal.h", "core.h"}  # shared by the files of one module, and hidden from other modules

LAYERS = ["base", "data", "cluster", "web", "service", "server", "tools"]  # from the bottom up
SERVICE_MODULES = ["tables", "reads", "references", "writes", "declarations", "transfer", "endpoints"]  # likewise
ORDERED_MODULES = {"api"}  # the files of these modules call each other in one direction only
COMMANDS = Path("src/tools/cmd")
UNDO = COMMANDS / "undo"

# The modules that may include a library's header.
LIBRARIES = {
    "uv.h": {"net"},
    "jansson.h": {"client", "cmd"},
    "llhttp.h": {"http"},
    "ssl.h": {"tls"},
}

# All other modules are pure.
SYSTEM_MODULES = {"net", "disk", "tls", "cmd", "declare", "loader", "requests", "client", "terminal", "offline"}
ALLOCATOR = Path("src/base/slab.c")  # it asks /proc for free huge pages, which waits for no disk
FILE_FUNCTIONS = """fopen freopen fdopen tmpfile popen open openat creat mkstemp opendir scandir glob dlopen
    stat lstat fstat fstatat statx statvfs access faccessat readlink realpath mkdir rename unlink remove truncate
    read pread fread fgets getline write pwrite tzset localtime localtime_r mktime gmtime gmtime_r timegm""".split()
# Hardening and large files turn open() into __open_2() or open64(), for example.
FILE_SYMBOL = re.compile(rf"(?:__)?({'|'.join(FILE_FUNCTIONS)})(?:64)?(?:_2|_chk)?")

FILE_LINES_MAX = 1000  # a longer file has two subjects
SKIPPED_FOLDERS = {"build", "__pycache__", "node_modules", "CMakeFiles"}  # and hidden folders, except SHOWN_FOLDERS
SKIPPED_FILES = {".git", "CMakeCache.txt"}  # .git is a file in a work tree; a refused `cmake .` leaves its cache
SHOWN_FOLDERS = {".ci"}
SOURCE_SUFFIXES = {".c", ".h", ".in", ".py", ".sh", ".cmake"}
INCLUDE = re.compile(r'\s*#\s*include\s*(?:"([^"]+)"|<([^>]+)>)')
LINK = re.compile(r"^target_link_libraries\(([^)]*)\)", re.MULTILINE)
HOME = re.compile(r"(?<![\w.~-])/home/\w")


def module_folders(source: Path) -> dict[str, Path]:
    """The folder of each module, relative to src/: base, or LAYER/MODULE."""
    src = source / "src"
    return {path.parent.name: path.parent.relative_to(src) for path in src.glob("*/**/CMakeLists.txt")}


def declared_uses(source: Path) -> Uses:
    """Reads the names Coracle::MODULE that each module links. A module that only a neighbour links does not count."""
    uses = {}
    for module, folder in module_folders(source).items():
        linked = " ".join(LINK.findall(re.sub(r"#.*", "", (source / "src" / folder / "CMakeLists.txt").read_text())))
        uses[module] = set(re.findall(r"Coracle::(\w+)", linked)) - {module}
    return uses


def module_of(path: Path) -> str:
    """The module of a path that is relative to the source folder; "public" for include/."""
    if path.parts[0] == "include":
        return "public"
    return path.parts[2] if len(path.parts) > 3 else path.parts[1]


def library_violation(module: str, header: str) -> str | None:
    library = Path(header).name
    if module in LIBRARIES.get(library, {module}):
        return None
    return f"{module}/ must not include <{library}>: only {', '.join(sorted(LIBRARIES[library]))} may"


def include_violation(uses: Uses, module: str, header: str) -> str | None:
    """Says what is wrong with the line #include "header" in a source of the module."""
    target, _, file = ("raft", "", header) if header == RAFT_H else header.partition("/")
    if header == VERSION_H or (target == module and file):
        return None
    if target not in uses or not file:
        return f'"{header}" is neither MODULE/FILE.h nor a public header'
    if file in PRIVATE_HEADERS or header.startswith("raft/"):
        return f'{module}/ must not include "{header}", which is private'
    if target not in uses.get(module, ()):
        return f'{module}/ includes "{header}", but does not link Coracle::{target}'
    return None


def left_by_tools(folder: Path) -> bool:
    hidden = folder.name.startswith(".") and folder.name not in SHOWN_FOLDERS
    is_build = (folder / "CMakeCache.txt").exists() or folder.suffix == ".egg-info"  # of CMake, or of pip
    return hidden or is_build or folder.name in SKIPPED_FOLDERS


def files_of(source: Path) -> Iterator[Path]:
    """Every file of the project, without what tools and builds leave in the tree, and without symbolic links."""
    for path in sorted(source.iterdir()):
        if path.is_symlink():
            continue
        if path.is_dir() and not left_by_tools(path):
            yield from files_of(path)
        elif path.is_file() and path.name not in SKIPPED_FILES:
            yield path


def check_layers(source: Path, uses: Uses) -> Violations:
    folders = module_folders(source)
    for module, folder in sorted(folders.items()):
        for used in sorted(uses[module]):
            if LAYERS.index(folders[used].parts[0]) > LAYERS.index(folder.parts[0]):
                yield f"src/{folder}/: must not use {folders[used]}/, which is in a higher layer"


def check_service_order(source: Path, uses: Uses) -> Violations:
    for module, folder in sorted(module_folders(source).items()):
        if folder.parts[0] != "service":
            continue
        if module not in SERVICE_MODULES:
            yield f"src/{folder}/: has no place in SERVICE_MODULES"
            continue
        for used in sorted(uses[module] & set(SERVICE_MODULES[SERVICE_MODULES.index(module):])):
            yield f"src/{folder}/: must not use service/{used}/, which is above it"


def check_include_lines(source: Path, uses: Uses) -> Violations:
    for folder in ("src", "include"):
        for path in files_of(source / folder):
            if not path.name.endswith((".c", ".h", ".h.in")):
                continue
            name = path.relative_to(source)
            module = module_of(name)
            for number, line in enumerate(path.read_text().splitlines(), 1):
                match = INCLUDE.match(line)
                if not match:
                    continue
                quoted, system = match.groups()
                wrong = include_violation(uses, module, quoted) if quoted else library_violation(module, system)
                if wrong:
                    yield f"{name}:{number}: {wrong}"


def compile_commands(source: Path, build: Path) -> Iterator[tuple[Path, list[str], Path]]:
    """(path relative to source, arguments, folder) of every source of the project that is compiled."""
    for entry in json.loads((build / "compile_commands.json").read_text()):
        folder = Path(entry["directory"])
        path = (folder / entry["file"]).resolve()
        if path.is_relative_to(source) and not path.is_relative_to(build):
            yield path.relative_to(source), shlex.split(entry["command"]), folder


def object_of(arguments: list[str], folder: Path) -> Path:
    return (folder / arguments[arguments.index("-o") + 1]).resolve()


def read_symbols(source: Path, build: Path) -> tuple[set[tuple[Path, str]], dict[str, Path]]:
    """Returns each file's undefined symbols, and the file that defines each of the project's symbols.

    A header may bring another module's functions along, so calls are read from the objects."""
    files = {
        str(object_of(arguments, folder)): name
        for name, arguments, folder in compile_commands(source, build)
        if name.parts[0] == "src"
    }
    nm = [os.environ.get("NM", "nm"), "--extern-only", "--format=posix", "--print-file-name", *files]
    owners, used = {}, set()
    for line in subprocess.run(nm, check=True, capture_output=True, text=True).stdout.splitlines():
        path, _, symbol = line.partition(": ")
        name, kind, *_ = symbol.split()
        if kind == "U":
            used.add((files[path], name))
        else:
            owners[name] = files[path]
    return used, owners


def check_file_access(used: set[tuple[Path, str]]) -> Violations:
    for file, name in sorted(used):
        match = FILE_SYMBOL.fullmatch(name)
        if match and module_of(file) not in SYSTEM_MODULES and file != ALLOCATOR:
            yield f"{file}:1: {module_of(file)}/ is pure, but {match[1]}() uses a file"


def find_circle(links: Links) -> str | None:
    """Returns the descriptions of the links in one circle, if there is any."""
    order: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for user, used in links:
        if user != used:
            order.add(used, user)
    try:
        order.prepare()
    except graphlib.CycleError as error:
        circle = error.args[1]
        return ", ".join(sorted(links[link] for link in zip(circle, circle[1:])))
    return None


def check_file_order(calls: Calls) -> Violations:
    """Reports one circle for each module in ORDERED_MODULES that has any."""
    for module in sorted(ORDERED_MODULES):
        links = {
            (str(caller), str(owner)): f"{caller.name} calls {name}() of {owner.name}"
            for caller, name, owner in calls
            if module_of(caller) == module == module_of(owner)
        }
        circle = find_circle(links)
        if circle:
            yield f"{module}/ has a circle: {circle}"


def part_of_commands(file: Path) -> str:
    """Returns the first folder of a relative path. A file without one is one part with its header."""
    return f"{file.parts[0]}/" if len(file.parts) > 1 else file.stem


def check_order(source: Path, calls: Calls, folder: Path) -> Violations:
    """Reports one circle among the parts of a folder of cmd/, or of cmd/ itself. Includes count too, since a type or a
    macro leaves no call."""
    name = folder.relative_to(COMMANDS.parent)
    links: Links = {}
    for path in files_of(source / folder):
        file = path.relative_to(source / folder)
        for header in re.findall(rf'^\s*#\s*include\s*"{name}/([^"]+)"', path.read_text(), re.MULTILINE):
            links[part_of_commands(file), part_of_commands(Path(header))] = f"{file} includes {header}"

    for caller, symbol, owner in calls:
        if caller.is_relative_to(folder) and owner.is_relative_to(folder):
            user, used = caller.relative_to(folder), owner.relative_to(folder)
            links[part_of_commands(user), part_of_commands(used)] = f"{user} calls {symbol}() of {used}"

    circle = find_circle(links)
    if circle:
        yield f"{name}/ has a circle: {circle}"


def check_mistake_options(source: Path) -> Violations:
    """The table of options may name their places, as offsetof() and its macros do."""
    for path in files_of(source / UNDO):
        if path.stem != "mistake" and re.search(r"(->|\.)mistake\.\w|struct mistake_options \*", path.read_text()):
            yield f"{path.relative_to(source)} reads an option that chooses the mistake; ask struct mistake instead"


def check_calls(calls: Calls, uses: Uses) -> Violations:
    for module, name, owner in sorted({(module_of(caller), name, module_of(file)) for caller, name, file in calls}):
        if owner != module and owner not in uses[module]:
            yield f"{module}/ calls {name}(), but does not link Coracle::{owner}"
        elif owner == "raft" != module and not name.startswith("coracle_raft_"):
            yield f"{module}/ must not call {name}(), which is private to raft/"


def check_all_is_built(source: Path, build: Path) -> Violations:
    """A source file that no target compiles is neither checked nor tested, and asserts must be compiled in."""
    built = {}
    for name, arguments, _ in compile_commands(source, build):
        built[name] = arguments
    for folder in ("src", "test/unit"):
        for path in files_of(source / folder):
            name = path.relative_to(source)
            if path.suffix == ".c" and name not in built:
                yield f"{name}:1: no target compiles this file"
    for name, arguments in built.items():
        last = [a for a in arguments if a in ("-DNDEBUG", "-UNDEBUG")][-1:]
        if last == ["-DNDEBUG"]:
            yield f"{name}:1: compiled without asserts"


def check_lengths(source: Path) -> Violations:
    for folder in ("src", "include", "test", "cmake"):
        for path in files_of(source / folder):
            lines = path.read_bytes().count(b"\n") if path.suffix in SOURCE_SUFFIXES else 0
            if lines > FILE_LINES_MAX:
                yield f"{path.relative_to(source)}:{FILE_LINES_MAX + 1}: {lines} lines, at most {FILE_LINES_MAX}"


def check_scan_reports(source: Path) -> Violations:
    for path in sorted(path for layer in ("web", "service") for path in (source / "src" / layer).rglob("*.c")):
        for number, line in enumerate(path.read_text().splitlines(), 1):
            if re.search(r"\bscans?(\[\w+\])?(->|\.)(plan|stage|method|reader|search|judge|best|among|units)\b", line):
                yield f"{path.relative_to(source)}:{number}: reads a scan's state; add it to struct scan_report"


def untracked_files(source: Path) -> set[Path]:
    """Returns the files that git does not know, such as a log of the demo. Outside a clone there are none."""
    if not (source / ".git").exists():
        return set()
    command = ["git", "-C", str(source), "ls-files", "-z", "--others", "--exclude-standard"]
    listed = subprocess.run(command, capture_output=True, check=False).stdout
    return {source / os.fsdecode(name) for name in listed.split(b"\0")}


def check_no_personal_paths(source: Path) -> Violations:
    for path in sorted(set(files_of(source)) - untracked_files(source)):
        for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
            if HOME.search(line) or str(source) in line:
                yield f"{path.relative_to(source)}:{number}: a path of one machine"


def check(source: Path, build: Path) -> Violations:
    uses = declared_uses(source)
    graphlib.TopologicalSorter(uses).prepare()  # raises an error if the modules use each other in a circle
    yield from check_layers(source, uses)
    yield from check_service_order(source, uses)
    yield from check_include_lines(source, uses)
    used, owners = read_symbols(source, build)
    yield from check_file_access(used)
    calls = sorted((file, name, owners[name]) for file, name in used if name in owners)
    yield from check_calls(calls, uses)
    yield from check_file_order(calls)
    yield from check_order(source, calls, COMMANDS)
    yield from check_order(source, calls, UNDO)
    yield from check_mistake_options(source)
    yield from check_all_is_built(source, build)
    yield from check_lengths(source)
    yield from check_scan_reports(source)
    yield from check_no_personal_paths(source)


def main(arguments: list[str]) -> None:
    if len(arguments) != 2:
        sys.exit("usage: structure.py SOURCE BUILD")
    source, build = (Path(a).resolve() for a in arguments)
    violations = list(check(source, build))
    for violation in violations:
        print(violation)
    if violations:
        sys.exit(f"{len(violations)} violations")
    built = sum(1 for _ in compile_commands(source, build))
    print(f"{built} compiled sources follow the rules")


if __name__ == "__main__":
    main(sys.argv[1:])
