"""What the files of `make dist` contain. Method: other people's tools read them."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]
LICENSES = {
    "jansson", "libsodium", "libuv1", "llhttp", "musl", "openssl", "snowball", "sqlite3", "utf8proc", "xxhash",
    "Apache-2.0",
}
both = pytest.mark.parametrize("architecture", ["amd64", "arm64"])


def output(*command, **settings):
    return subprocess.check_output(command, text=True, **settings)


def test_checksums():
    folder = Path(os.environ["CORACLE_DIST"])
    checked = output("sha256sum", "--check", *folder.glob("*.sha256"), cwd=folder).splitlines()
    assert sorted(checked) == sorted(f"{path.name}: OK" for path in folder.iterdir() if path.suffix != ".sha256") != []


@both
def test_archive(unpack, architecture, tmp_path):
    """Goal: the program is static and hardened, and comes with its licences, manual pages and unit."""
    elf = output("readelf", "--wide", "--file-header", "--segments", "--dynamic", unpack(architecture, tmp_path))
    assert {"amd64": "X86-64", "arm64": "AArch64"}[architecture] in elf
    assert "INTERP" not in elf and "NEEDED" not in elf
    assert re.search(r"Type: +DYN", elf) and "GNU_RELRO" in elf and re.search(r"GNU_STACK.* RW ", elf)
    assert {path.name for path in (tmp_path / "share/doc/coracle/licenses").iterdir()} == {*LICENSES, "versions.txt"}
    assert (tmp_path / "share/doc/coracle/LICENSE").read_text() == (SOURCE / "LICENSE").read_text()
    assert (tmp_path / "share/man/man1/coracle-serve.1").read_text().startswith(".TH ")
    assert "ExecStart=/usr/local/bin/coracle serve\n" in (tmp_path / "lib/systemd/system/coracle.service").read_text()
    assert (tmp_path / "lib/systemd/system/coracle-backup.timer").is_file()
    assert (tmp_path / "share/coracle/from-postgres.sql").is_file()
    assert not (tmp_path / "etc").exists(), "an upgrade would replace the configuration"


@both
def test_package_and_image_have_that_program(product, unpack, architecture, tmp_path):
    program = unpack(architecture, tmp_path / "archive").read_bytes()
    package, image = product(f"*_{architecture}.deb"), product(f"*-image-{architecture}.tar")
    assert output("dpkg-deb", "--field", package, "Architecture").strip() == architecture
    assert "lib" not in output("dpkg-deb", "--field", package, "Depends")
    output("dpkg-deb", "--extract", package, tmp_path / "package")
    assert (tmp_path / "package/usr/bin/coracle").read_bytes() == program
    assert LICENSES < {path.name for path in (tmp_path / "package/usr/share/doc/coracle/licenses").iterdir()}

    for kind in ("oci-archive", "docker-archive"):  # container engines read the one or the other
        layout, bundle = f"{tmp_path / kind}:copy", tmp_path / f"{kind}-bundle"
        source = f"{kind}:{image}:localhost/coracle:latest"
        output("skopeo", "--insecure-policy", "copy", source, f"oci:{layout}")
        config = json.loads(output("skopeo", "inspect", "--config", "--raw", source))
        assert (config["architecture"], config["config"]["User"]) == (architecture, "800:800")
        assert config["config"]["Healthcheck"]["StartPeriod"] == 60 * 10**9
        output("umoci", "unpack", "--image", layout, bundle)
        (file,) = (path for path in (bundle / "rootfs").rglob("*") if not path.is_dir())
        assert file == bundle / "rootfs/usr/bin/coracle" and file.read_bytes() == program
        assert (bundle / "rootfs/tmp").stat().st_mode & 0o7777 == 0o1777


def request_encodings():
    listed = re.search(r"REQUEST_ENCODINGS\[\] =([^;]*);", (SOURCE / "src/data/csv/questions.c").read_text())[1]
    return re.findall(r"[\w-]+", listed)


@pytest.mark.parametrize("encoding", request_encodings())
def test_encodings(unpack, own, encoding, tmp_path_factory):
    """Goal: each encoding that a request may name gives the letters that glibc's iconv gives."""
    program = tmp_path_factory.getbasetemp() / "encodings/bin/coracle"
    if not program.exists():
        unpack(own, program.parents[1])

    def convert(text, source, target):
        command = ["iconv", "-c", "-f", source, "-t", target]
        return subprocess.run(command, input=text, stdout=subprocess.PIPE, check=False).stdout

    # Of the Hebrew block only the letters: glibc joins them with points that follow. The editions of GB 18030
    # disagree about U+1E3F. U+0A00 is no character, and the program takes it for a line break with swapped bytes.
    codes = [*range(0xA1, 0x590), *range(0x5D0, 0x1E3F), *range(0x1E40, 0x9FA6), *range(0xAC00, 0xD7A4)]
    codes.remove(0xA00)
    meant = "cp949" if encoding == "euc-kr" else encoding  # as in Windows and in browsers
    file = convert(("letter\n" + "".join(f"x{chr(code)}x\n" for code in codes)).encode(), "utf-8", meant)
    if encoding == "euc-jp":  # musl rejects the rare letters that take three bytes
        file = re.sub(rb"\x8f..", b"", file)
    done = subprocess.run([program, "csv", "-", f"--encoding={encoding}", "--separator=tab"], input=file,
                          stdout=subprocess.PIPE, check=True)  # fmt: skip
    cells = [cell for line in done.stdout.splitlines() for cell in json.loads(line).values()]
    expected = convert(file, meant, "utf-8").decode().split("\n")[1:-1]
    assert [pair for pair in zip(cells, expected) if pair[0] != pair[1]] == []
    assert len(cells) == len(expected) and len(set(cells)) > 40
