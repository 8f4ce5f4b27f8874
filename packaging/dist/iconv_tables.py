"""Writes the tables of iconv.c: iconv_tables.py HEADER

They come from the iconv(3) of this machine's glibc, so the static program reads a file as the ordinary one does."""

import ctypes
import errno
import sys
from pathlib import Path

# The names of each encoding, without punctuation; glibc knows the first.
ENCODINGS = [
    "cp874 windows874", "cp852 ibm852", "macintosh mac macroman", "cp932 windows31j ms932",
    "gbk cp936", "big5 cp950 bigfive",
]  # fmt: skip
INVALID, LEAD = 0xFFFF, 0xFFFE

libc = ctypes.CDLL(None, use_errno=True)
libc.iconv_open.restype = ctypes.c_void_p


def decode(converter: ctypes.c_void_p, *text: int) -> int:
    """Returns the code point of these bytes, INVALID, or LEAD if a further byte must follow."""
    output = ctypes.create_string_buffer(2)
    source, target = ctypes.c_char_p(bytes(text)), ctypes.cast(output, ctypes.c_char_p)
    sizes = ctypes.c_size_t(len(text)), ctypes.c_size_t(len(output))
    if libc.iconv(converter, *map(ctypes.byref, (source, sizes[0], target, sizes[1]))) == -1:
        return {errno.EINVAL: LEAD, errno.EILSEQ: INVALID}[ctypes.get_errno()]
    return int.from_bytes(output.raw, "big")


def table(names: list[str]) -> str:
    converter = ctypes.c_void_p(libc.iconv_open(b"UTF-16BE", names[0].encode()))
    if converter.value == ctypes.c_void_p(-1).value:
        sys.exit(f"This machine's iconv lacks the encoding {names[0]}. Install glibc's gconv modules.")
    codes = [decode(converter, byte) for byte in range(256)]
    if LEAD in codes:
        for lead in range(128, 256):
            codes += [decode(converter, lead, byte) if codes[lead] == LEAD else INVALID for byte in range(256)]
    return f'  {{" {" ".join(names)} ", (const uint16_t[]){{{",".join(map(str, codes))}}}}},\n'


tables = "".join(table(names.split()) for names in ENCODINGS)
Path(sys.argv[1]).write_text(f"static const struct table TABLES[] = {{\n{tables}}};\n")
