"""Goal: the program is hardened as Debian's are, and loads no library but those that it uses.

    program.py PROGRAM

Prints what is wrong. Exit status: 0 nothing is, 1 something is. `hardening-check PROGRAM` (Debian: devscripts) looks
at the same.
"""

import re
import subprocess
import sys

# docs/internals/dependencies.md tells what each is for.
LIBRARIES = {"libc", "libjansson", "libllhttp", "libsodium", "libstemmer", "libutf8proc", "libuv", "libxxhash"}


def readelf(program: str) -> str:
    words = ["readelf", "--wide", "--file-header", "--program-headers", "--dynamic", "--dyn-syms", program]
    return subprocess.run(words, check=True, capture_output=True, text=True, env={"LC_ALL": "C"}).stdout


def violations(elf: str) -> list[str]:
    """What is wrong with the program that readelf describes so."""
    found = []
    if not re.search(r"^\s*Type:\s+DYN", elf, re.M) or not re.search(r"\(FLAGS_1\).*\bPIE\b", elf):
        found.append("it always lies at the same address (-fPIE, -pie)")
    if not re.search(r"^\s*GNU_RELRO\b", elf, re.M) or not re.search(r"\(FLAGS_1\).*\bNOW\b", elf):
        found.append("the addresses of functions can be overwritten (-Wl,-z,relro,-z,now)")
    if not re.search(r"^\s*GNU_STACK\b.*\bRW\s", elf, re.M):
        found.append("its stack can be executed")
    called = set(re.findall(r"\bUND (\w+)", elf))
    if "__stack_chk_fail" not in called:
        found.append("no function notices a smashed stack (-fstack-protector-strong)")
    if not any(re.fullmatch(r"__\w+_chk", name) for name in called):
        found.append("no call of the C library is checked (-D_FORTIFY_SOURCE=2)")
    needed = set(re.findall(r"\(NEEDED\).*\[([\w-]+)", elf))
    found += [f"it loads {name}, which it has no use for" for name in sorted(needed - LIBRARIES)]
    return found


if __name__ == "__main__":
    wrong = violations(readelf(sys.argv[1]))
    print("\n".join(wrong) or "hardened, and with no library too many")
    sys.exit(1 if wrong else 0)
