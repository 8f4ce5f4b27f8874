"""Runs a command that finds only the programs of a newcomer's machine: programs.py LIST COMMAND...

LIST names a list of packages in cmake/setup.sh. The command's PATH has the programs of those packages, of a minimal
Debian, and of all that they depend on. So a test that uses another program fails here too, where it is installed.
With SETUP=no, or without apt, the machine's own PATH stays.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

SETUP = Path(__file__).resolve().parents[1] / "cmake/setup.sh"
FOLDERS = ["/usr/bin", "/usr/sbin", "/bin", "/sbin"]
FIELDS = "${db:Status-Status}\t${binary:Package}\t${Essential} ${Priority}\t${Provides}\t${Pre-Depends},${Depends}\n"


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", check=True).stdout.splitlines()


def names_in(relation):
    """The names in a relation such as "python3:any (>= 3.9) | pypy3"."""
    return re.findall(r"(?:^|[|,])\s*([^\s:(|,]+)", relation)


def packages_of(needs):
    """The installed packages that meet the needs, with those of a minimal system. A need is a list of alternatives."""
    providers, depends = {}, {}
    for line in output_of("dpkg-query", "--show", "--showformat", FIELDS):
        status, package, rank, provides, relations = line.split("\t")
        if status != "installed":
            continue
        (name,) = names_in(package)
        providers[name] = package
        for virtual in names_in(provides):
            providers.setdefault(virtual, package)
        depends[package] = [names_in(relation) for relation in relations.split(",")]
        if {"yes", "required"} & set(rank.split()):
            needs.append([name])
    found = set()
    while needs:
        package = next((providers[name] for name in needs.pop() if name in providers), None)
        if package is not None and package not in found:
            found.add(package)
            needs += depends[package]
    return found


def link_programs(packages, folder):
    # Names such as awk and cc belong to no package: they are links to a program that does.
    files = {os.path.realpath(path) for path in output_of("dpkg-query", "--listfiles", *packages) if "bin/" in path}
    for program in (path for place in FOLDERS for path in Path(place).iterdir()):
        if os.path.realpath(program) in files and not (folder / program.name).is_symlink():
            (folder / program.name).symlink_to(program)


def main(packages, program, *arguments):
    if os.environ.get("SETUP") == "no" or not (shutil.which("apt-get") and shutil.which("dpkg-query")):
        os.execvp(program, [program, *arguments])
    needs = [line.split() for line in output_of("sh", SETUP, packages, "--list")]
    with tempfile.TemporaryDirectory(prefix="coracle-programs-") as folder:
        os.chmod(folder, 0o755)  # some tests become another user
        link_programs(packages_of(needs), Path(folder))
        environment = os.environ | {"PATH": folder, "CORACLE_PROGRAMS": packages}
        try:
            return subprocess.run([shutil.which(program), *arguments], env=environment, check=False).returncode
        except KeyboardInterrupt:
            return 130


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
