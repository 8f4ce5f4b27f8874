"""Holds the tree against the rules of the house, and prints each violation as FILE:LINE: what is wrong.

    house.py SOURCE BUILD

SOURCE is the project's folder, BUILD a folder in which everything is built. The rules: a room includes and calls only the
rooms that its row of MAY_USE names, read from the #include lines and from the built objects; each library has its rooms;
every source file is built, with asserts; no file is too long; nothing names a place on one person's machine.
Exit status: 0 all is well, 1 violations.
"""

import graphlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

RAFT_H = "coracle/raft.h"  # raft's public types and functions
VERSION_H = "coracle/version.h"  # nothing but a number; every room may name it

# Which rooms, and which public headers, a room may use beside its own.
MAY_USE = {
    "base": set(),
    "raft": {"base", RAFT_H},
    "json": {"base"},
    "http": {"base"},
    "console": {"base"},
    "store": {"json", "base"},
    "disk": {"base", RAFT_H},
    "join": {"base", RAFT_H},
    "outbox": {"base", RAFT_H},
    "replica": {"raft", RAFT_H, "store", "disk", "base"},
    "peers": {"outbox", "join", "replica", "base", RAFT_H},
    "api": {"csv", "http", "json", "console", "replica", "store", "base", RAFT_H},
    "clients": {"outbox", "api", "http", "replica", "base"},
    "node": {"clients", "peers", "outbox", "api", "join", "replica", "store", "base", RAFT_H},
    "tls": {"disk", "base"},
    "net": {"node", "outbox", "disk", "tls", "base", RAFT_H},
    "offline": {"disk", "store", "json", "base", RAFT_H},
    "csv": {"json", "base"},
    "cli": {"base"},
    "client": {"cli", "http", "disk", "tls", "base"},
    "cmd": {"client", "cli", "offline", "net", "api", "join", "store", "http", "disk", "csv", "json", "tls", "base", RAFT_H},
}
INTERNAL_HEADERS = {"internal.h", "core.h"}  # what the files of one room share, and no other room sees

# Which rooms may include a library's header.
LIBRARIES = {
    "uv.h": {"net"},
    "jansson.h": {"client", "cmd"},
    "llhttp.h": {"http"},
    "ssl.h": {"tls"},
}

FILE_LINES_MAX = 1000  # a file that is longer has two subjects
SKIPPED_FOLDERS = {"build", "__pycache__", "node_modules", "CMakeFiles"}  # and hidden ones, but for SHOWN_FOLDERS
SKIPPED_FILES = {".git", "CMakeCache.txt"}  # .git is a file in a work tree; a refused `cmake .` leaves its cache
SHOWN_FOLDERS = {".ci"}
SOURCE_SUFFIXES = {".c", ".h", ".in", ".py", ".sh", ".cmake"}
INCLUDE = re.compile(r'\s*#\s*include\s*(?:"([^"]+)"|<([^>]+)>)')
HOME = re.compile(r"(?<![\w.~-])/home/\w")


def room_of(path):
    """The room of a path relative to the source folder: "store", "main" for the program itself, "public" for include/."""
    if path.parts[0] == "include":
        return "public"
    return path.parts[1] if len(path.parts) > 2 else path.stem


def library_violation(room, header):
    library = pathlib.PurePath(header).name
    if room == "main" or room in LIBRARIES.get(library, {room}):
        return None
    return f"{room}/ must not include <{library}>: only {', '.join(sorted(LIBRARIES[library]))} may"


def include_violation(room, header):
    """What is wrong with the line #include "header" in a source of that room, or None."""
    target, _, file = header.partition("/")
    if target == "coracle":
        target = header
    elif target not in {room, *MAY_USE} or not file:
        return f'"{header}" is neither ROOM/FILE.h nor a public header'
    if room == "main" or target in (room, VERSION_H):
        return None
    if target in MAY_USE.get(room, set()) and file not in INTERNAL_HEADERS:
        return None
    return f'{room}/ must not include "{header}"'


def left_by_tools(folder):
    hidden = folder.name.startswith(".") and folder.name not in SHOWN_FOLDERS
    return hidden or folder.name in SKIPPED_FOLDERS or (folder / "CMakeCache.txt").exists()


def files_of(source):
    """Every file of the project, without what tools and builds leave in the tree, and without symbolic links."""
    for path in sorted(source.iterdir()):
        if path.is_symlink():
            continue
        if path.is_dir() and not left_by_tools(path):
            yield from files_of(path)
        elif path.is_file() and path.name not in SKIPPED_FILES:
            yield path


def check_include_lines(source):
    for folder in ("src", "include"):
        for path in files_of(source / folder):
            if not path.name.endswith((".c", ".h", ".h.in")):
                continue
            name = path.relative_to(source)
            room = room_of(name)
            for number, line in enumerate(path.read_text().splitlines(), 1):
                match = INCLUDE.match(line)
                if not match:
                    continue
                quoted, system = match.groups()
                wrong = include_violation(room, quoted) if quoted else library_violation(room, system)
                if wrong:
                    yield f"{name}:{number}: {wrong}"


def compile_commands(source, build):
    """(path relative to source, arguments, folder) of every source of the project that is compiled."""
    for entry in json.loads((build / "compile_commands.json").read_text()):
        folder = pathlib.Path(entry["directory"])
        path = (folder / entry["file"]).resolve()
        if path.is_relative_to(source) and not path.is_relative_to(build):
            yield path.relative_to(source), shlex.split(entry["command"]), folder


def object_of(arguments, folder):
    return (folder / arguments[arguments.index("-o") + 1]).resolve()


def check_calls(source, build):
    """A header may bring another room's functions along, so calls are read from the objects."""
    rooms = {
        object_of(arguments, folder): room_of(name)
        for name, arguments, folder in compile_commands(source, build)
        if name.parts[0] == "src"
    }
    names = {str(path): path for path in rooms}
    nm = [os.environ.get("NM", "nm"), "--extern-only", "--format=posix", "--print-file-name", *names]
    owners, calls = {}, set()
    for line in subprocess.run(nm, check=True, capture_output=True, text=True).stdout.splitlines():
        path, _, symbol = line.partition(": ")
        name, kind, *_ = symbol.split()
        room = rooms[names[path]]
        if kind == "U":
            calls.add((room, name))
        else:
            owners[name] = room
    for room, name in sorted(calls):
        owner = owners.get(name, room)
        target = RAFT_H if name.startswith("coracle_raft_") and room != "raft" else owner
        if room != "main" and owner != room and target not in MAY_USE[room]:
            yield f"src/{room}/: must not call {name}() of {owner}/"


def check_all_is_built(source, build):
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


def check_lengths(source):
    for folder in ("src", "include", "test", "cmake"):
        for path in files_of(source / folder):
            lines = path.read_bytes().count(b"\n") if path.suffix in SOURCE_SUFFIXES else 0
            if lines > FILE_LINES_MAX:
                yield f"{path.relative_to(source)}:{FILE_LINES_MAX + 1}: {lines} lines, at most {FILE_LINES_MAX}"


def check_no_personal_paths(source):
    for path in files_of(source):
        for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
            if HOME.search(line) or str(source) in line:
                yield f"{path.relative_to(source)}:{number}: a path of one machine"


def check(source, build):
    graphlib.TopologicalSorter(MAY_USE).prepare()  # raises an error if the rooms use each other in a circle
    yield from check_include_lines(source)
    yield from check_calls(source, build)
    yield from check_all_is_built(source, build)
    yield from check_lengths(source)
    yield from check_no_personal_paths(source)


def main(arguments):
    if len(arguments) != 2:
        sys.exit("usage: house.py SOURCE BUILD")
    source, build = (pathlib.Path(a).resolve() for a in arguments)
    violations = list(check(source, build))
    for violation in violations:
        print(violation)
    if violations:
        sys.exit(f"{len(violations)} violations")
    built = sum(1 for _ in compile_commands(source, build))
    print(f"{built} compiled sources keep the rules of the house")


if __name__ == "__main__":
    main(sys.argv[1:])
